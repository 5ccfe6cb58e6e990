//! Reports that the write lock limits the cluster's throughput.
//!
//! A transaction holds the lock while its client and the network work, so the lock can be saturated although every CPU
//! and disk is idle. For example, transactions that hold it for 10 ms cannot exceed 100 per second. No single transaction
//! is slow, so `blocking_writes` reports nothing.

use std::sync::Arc;
use std::time::Duration;

use crate::node::write_lock::{LockUsage, WriteLock};
use crate::problems::{Finding, ProblemKind};

/// The usage is averaged over this time. The problem is listed after several saturated intervals in a row.
const INTERVAL: Duration = Duration::from_secs(5);

/// The fraction of the time for which a saturated lock is held. It never reaches 1, because ordinary writes run between
/// two holders.
const UTILIZATION_MIN: f64 = 0.8;

/// The average number of writers that wait for a saturated lock. A single busy client, such as an import, delays nobody.
const WAITERS_MIN: f64 = 0.5;

/// State carried from one check to the next.
pub(super) struct LockSaturation {
    write_lock: Arc<WriteLock>,
    interval_start: LockUsage,
    /// Describes the last complete interval, if the lock was saturated in it.
    description: Option<String>,
}

impl LockSaturation {
    pub(super) fn new(write_lock: Arc<WriteLock>) -> Self {
        Self {
            interval_start: write_lock.measure_usage(),
            write_lock,
            description: None,
        }
    }

    pub(super) fn check(&mut self) -> Option<Finding> {
        if self.interval_start.measured_at.elapsed() >= INTERVAL {
            let usage = self.write_lock.measure_usage();
            self.description = describe_saturation(self.interval_start, usage);
            self.interval_start = usage;
        }
        let description = self.description.as_ref()?;
        // One long transaction is a different problem, with a different remedy.
        if let Some(holder) = self.write_lock.holder()
            && holder.held_for >= ProblemKind::WriteLockHeld.delay()
        {
            return None;
        }
        Some(Finding::new(ProblemKind::WriteLockSaturated, description))
    }
}

fn describe_saturation(start: LockUsage, end: LockUsage) -> Option<String> {
    let elapsed = end.measured_at - start.measured_at;
    let utilization = end.held.saturating_sub(start.held).div_duration_f64(elapsed);
    let waiters = end.waited.saturating_sub(start.waited).div_duration_f64(elapsed);
    if utilization < UTILIZATION_MIN || waiters < WAITERS_MIN {
        return None;
    }
    Some(format!(
        "transactions hold the write lock {:.0}% of the time, and an average of {waiters:.1} writers are waiting for it",
        utilization * 100.0
    ))
}
