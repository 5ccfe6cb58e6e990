//! Samples a node's metrics every few seconds, and keeps the last 15 minutes of samples for the console's charts.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use memory::ProcessMemory;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::{Value, json};
use service::node::{BUCKET_BOUNDS_US, NodeStatus, Role};
use service::{Error, Service};
use tokio::time::MissedTickBehavior;

#[cfg(test)]
mod tests;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(3);

/// Number of samples to retain, which covers 15 minutes. At about 300 bytes each, they use less than 100 kB.
pub(crate) const SAMPLES_MAX: usize = 300;

/// A node's metrics at one point in time. The fields are named after the corresponding metrics in `/metrics`, without
/// the `quorlite_` prefix.
#[derive(Clone, Debug, Serialize)]
struct MetricsSample {
    raft_is_leader: bool,
    raft_committed_index: u64,
    raft_applied_index: u64,
    applied_entries_total: u64,
    reads_total: u64,
    log_bytes: u64,
    database_bytes: u64,
    resident_memory_bytes: usize,
    /// Histogram of write durations, with the bounds in [`BUCKET_BOUNDS_US`]. The last bucket counts the writes above
    /// the highest bound.
    execute_duration_buckets: Vec<u64>,
    /// The node ID of each follower, and the number of log entries by which that follower lags behind the leader.
    follower_lag_entries: Vec<(String, u64)>,
}

/// The most recent metric samples, oldest first.
#[derive(Debug, Default)]
pub struct MetricsHistory(Mutex<VecDeque<MetricsSample>>);

impl MetricsHistory {
    /// Records a sample, unless the store is not open. This function may block, because it reads file sizes from disk.
    pub fn record_hash_sample(&self, service: &Service) {
        let Ok(sample) = MetricsSample::collect(service) else {
            return;
        };
        let mut samples = self.0.lock();
        if samples.len() == SAMPLES_MAX {
            samples.pop_front();
        }
        samples.push_back(sample);
    }

    /// Returns the body of a `/quorlite/history` response.
    pub fn to_json(&self) -> Value {
        let samples = self.0.lock();
        json!({"step_s": SAMPLE_INTERVAL.as_secs(), "bounds_us": BUCKET_BOUNDS_US, "samples": *samples})
    }

    /// Records a sample every [`SAMPLE_INTERVAL`] until the returned future is dropped.
    pub async fn sample_periodically(self: Arc<Self>, service: Service) -> Infallible {
        let mut ticks = tokio::time::interval(SAMPLE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let history = Arc::clone(&self);
            let service = service.clone();
            tokio::task::spawn_blocking(move || history.record_hash_sample(&service))
                .await
                .ok();
        }
    }
}

impl MetricsSample {
    fn collect(service: &Service) -> Result<Self, Error> {
        let status = service.status()?;
        let metrics = service.store_metrics()?;
        let lag = |matched: &u64| status.last_log.index.saturating_sub(*matched);
        let [execute, ..] = &service.metrics().durations;
        Ok(Self {
            raft_is_leader: status.role == Role::Leader,
            raft_committed_index: status.committed,
            raft_applied_index: status.applied.index,
            applied_entries_total: metrics.applied_entries.load(Ordering::Relaxed),
            reads_total: metrics.reads.iter().map(|reads| reads.load(Ordering::Relaxed)).sum(),
            log_bytes: status.log_bytes,
            database_bytes: database_file_bytes(&status, "") + database_file_bytes(&status, "-wal"),
            resident_memory_bytes: ProcessMemory::read().resident,
            execute_duration_buckets: execute.snapshot().counts.to_vec(),
            follower_lag_entries: status
                .matched
                .iter()
                .filter_map(|(name, matched)| Some((name.clone(), lag(matched.as_ref()?))))
                .collect(),
        })
    }
}

/// Returns the size of the database file, or of the file whose name has an additional `suffix` such as `-wal`. Returns 0
/// if the file does not exist.
pub(crate) fn database_file_bytes(status: &NodeStatus, suffix: &str) -> u64 {
    let mut path = status.database.clone().into_os_string();
    path.push(suffix);
    std::fs::metadata(path).map_or(0, |metadata| metadata.len())
}
