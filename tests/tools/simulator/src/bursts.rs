//! Divides the fault phase (the part of a run in which faults are injected) into bursts and quiet periods. Faults and
//! requests are frequent during a burst, and rare during a quiet period.
//!
//! ```text
//!  0 s ──quiet──┤burst├────quiet────┤burst├──quiet──┤burst├─── 60 s
//! ```
//!
//! Faults find the most bugs when they overlap with each other and with requests in flight. Slow events, such as a
//! lease expiry, a comparison of content hashes, log compaction or a late restart, need long stretches of time instead.
//! Quiet periods provide that time at little extra cost.

use std::ops::Range;
use std::time::Duration;

use crate::rng::SeededRng;

/// The factor by which pauses between faults and between requests are extended in a quiet period.
const QUIET_PAUSE_FACTOR: u32 = 16;

/// The bursts of a run, in order, as times since the start of the fault phase.
#[derive(Debug, Clone)]
pub struct BurstSchedule(Vec<Range<Duration>>);

impl BurstSchedule {
    /// Creates a schedule with a single burst that starts immediately and lasts for `length`.
    pub fn single(length: Duration) -> BurstSchedule {
        BurstSchedule(vec![Duration::ZERO..length])
    }

    /// Spreads up to four bursts, with a combined length of `burst_total`, over `fault_phase`.
    pub fn random(fault_phase: Duration, burst_total: Duration, rng: &mut SeededRng) -> BurstSchedule {
        let count = u32::try_from(rng.between(1, 5)).unwrap_or(1);
        let length = burst_total / count;
        let slot = fault_phase / count;
        let slack_ms = u64::try_from(slot.saturating_sub(length).as_millis()).unwrap_or(0);
        let bursts = (0..count).map(|number| {
            let begin = slot * number + rng.millis(0, slack_ms);
            begin..begin + length
        });
        BurstSchedule(bursts.collect())
    }

    /// Returns whether `now`, measured from the start of the fault phase, is within a burst.
    pub fn is_in_burst(&self, now: Duration) -> bool {
        self.0.iter().any(|burst| burst.contains(&now))
    }

    /// Returns the actual length of a pause that starts at `now`, measured from the start of the fault phase. In a
    /// burst, the pause is unchanged. In a quiet period, it is extended, but not past the start of the next burst.
    pub fn scale_pause(&self, pause: Duration, now: Duration) -> Duration {
        if self.is_in_burst(now) {
            return pause;
        }
        let next = self.0.iter().find(|burst| burst.start > now);
        let left = next.map_or(Duration::MAX, |burst| burst.start - now);
        (pause * QUIET_PAUSE_FACTOR).min(left.max(pause))
    }
}

#[cfg(test)]
mod tests;
