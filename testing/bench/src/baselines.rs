//! Baselines that involve no server: the disk and SQLite, each in a tight loop.
//!
//! Do not change what these baselines measure. Results are reported relative to them, so a change would make results
//! from different commits incomparable.

pub mod disk;
pub mod sqlite;

use std::time::{Duration, Instant};

/// Calls `step` repeatedly until `duration` has elapsed, and returns the number of calls per second. Stops at the first
/// error.
pub fn measure_rate(duration: Duration, mut step: impl FnMut() -> anyhow::Result<()>) -> anyhow::Result<f64> {
    let start = Instant::now();
    let mut count = 0_u64;
    while start.elapsed() < duration {
        step()?;
        count += 1;
    }
    Ok(count as f64 / start.elapsed().as_secs_f64())
}
