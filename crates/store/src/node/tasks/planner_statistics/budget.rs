//! Limits the time that a node spends on planner statistics, with a token bucket.
//!
//! A queue table that fills and drains is stale at almost every check. In five minutes, the bucket provides at most
//! 1.5 + 1.2 seconds, which leaves a margin below 1% for work that takes longer than expected. A single index that takes
//! longer than the whole bucket is still analyzed, and is followed by a correspondingly long pause.

use std::time::Duration;

use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// The time that can be spent at once, e.g. after an import.
pub(super) const CAPACITY: Duration = Duration::from_millis(1500);

/// Spent time is available again after this many times as long.
const REFILL_FACTOR: u32 = 250;

/// Tables without a size may exceed the budget once in this interval.
const EXCEPTION_INTERVAL: Duration = Duration::from_secs(15);

#[derive(Clone, Copy)]
pub(super) struct TimeBudget {
    full_at: Instant,
    next_exception_at: Instant,
}

impl TimeBudget {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            full_at: now,
            next_exception_at: now,
        }
    }

    /// Returns whether work may exceed the budget now. If so, the next exception is possible only after an interval.
    pub(super) fn take_exception(&mut self, now: Instant) -> bool {
        let is_allowed = now >= self.next_exception_at;
        if is_allowed {
            self.next_exception_at = now + EXCEPTION_INTERVAL;
        }
        is_allowed
    }

    pub(super) fn spend(&mut self, cost: Duration, now: Instant) {
        self.full_at = self.full_at.max(now) + cost * REFILL_FACTOR;
    }

    /// Returns how long it takes until `cost` is available, or until the bucket is full if `cost` exceeds its capacity.
    pub(super) fn delay_for(&self, cost: Duration, now: Instant) -> Duration {
        let until_full = self.full_at.saturating_duration_since(now);
        until_full.saturating_sub(CAPACITY.saturating_sub(cost) * REFILL_FACTOR)
    }
}
