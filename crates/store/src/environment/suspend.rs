//! Measures the time in system suspend, during which the monotonic clock stands still.
//!
//! A laptop that resumes after an hour would otherwise consider the leader's last heartbeat to be 100 ms old. The wall
//! clock keeps running on every platform, and is also corrected after a virtual machine was paused. A forward step of the
//! wall clock looks the same as a suspend, which only makes the data appear older until the next heartbeat.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// A smaller difference between the clocks is attributed to scheduling, or to a correction of the wall clock.
const SUSPEND_TIME_MIN: Duration = Duration::from_secs(1);

const SUSPENSIONS_MAX: usize = 64;

/// The times at which the wall clock has moved ahead of the monotonic clock.
pub(super) struct Suspensions {
    observed_at: Instant,
    observed_us: i64,
    detected: VecDeque<Suspension>,
}

struct Suspension {
    detected_at: Instant,
    duration: Duration,
}

impl Suspensions {
    pub(super) fn new(now_us: i64) -> Self {
        Self {
            observed_at: Instant::now(),
            observed_us: now_us,
            detected: VecDeque::new(),
        }
    }

    /// Compares the progress of both clocks since the last call. `now_us` is the time of the wall clock.
    pub(super) fn observe(&mut self, now_us: i64) {
        let now = Instant::now();
        let wall_elapsed_us = u64::try_from(now_us.saturating_sub(self.observed_us)).unwrap_or(0);
        let duration = Duration::from_micros(wall_elapsed_us).saturating_sub(now - self.observed_at);
        self.observed_at = now;
        self.observed_us = now_us;
        if duration < SUSPEND_TIME_MIN {
            return;
        }
        self.detected.push_back(Suspension {
            detected_at: now,
            duration,
        });
        if self.detected.len() > SUSPENSIONS_MAX
            && let Some(oldest) = self.detected.pop_front()
        {
            // Attributing the time to a later moment can only make data appear older.
            self.detected[0].duration += oldest.duration;
        }
    }

    /// Returns the total of the suspensions that were detected during the last `elapsed` of the monotonic clock.
    pub(super) fn sum_within(&self, elapsed: Duration) -> Duration {
        let newest_first = self.detected.iter().rev();
        let recent = newest_first.take_while(|suspension| self.observed_at - suspension.detected_at <= elapsed);
        recent.map(|suspension| suspension.duration).sum()
    }
}
