//! Predicts from hourly samples of the free disk space whether the disk is about to fill up.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

#[cfg(test)]
mod tests;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(3600);

/// The number of hours in which the free space must have shrunk.
const TREND_HOURS: usize = 6;

/// The number of hours for which the trend is extrapolated.
const FORECAST_HOURS: u64 = 24;

/// The recent samples of the free space above the watermark, oldest first.
#[derive(Default)]
pub(super) struct DiskTrend {
    samples: VecDeque<(Instant, u64)>,
}

impl DiskTrend {
    pub(super) fn observe(&mut self, now: Instant, headroom_bytes: u64) {
        if self.samples.back().is_some_and(|(at, _)| now - *at < SAMPLE_INTERVAL) {
            return;
        }
        if self.samples.len() > TREND_HOURS {
            self.samples.pop_front();
        }
        self.samples.push_back((now, headroom_bytes));
    }

    /// Returns whether `headroom_bytes` would be used up within [`FORECAST_HOURS`]. Uses the lowest hourly growth, so
    /// that a single import does not count as a trend.
    pub(super) fn predicts_full_disk(&self, headroom_bytes: u64) -> bool {
        let pairs = self.samples.iter().zip(self.samples.iter().skip(1));
        let growths = pairs.map(|((_, before), (_, after))| before.saturating_sub(*after));
        let hourly_bytes = growths.min().unwrap_or(0);
        self.samples.len() > TREND_HOURS && hourly_bytes.saturating_mul(FORECAST_HOURS) > headroom_bytes
    }
}
