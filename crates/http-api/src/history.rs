//! Samples some of a node's metrics every few seconds, and keeps the last 15 minutes of samples for the console's
//! charts.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use metrics::Registry;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::MissedTickBehavior;

#[cfg(test)]
mod tests;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(3);

/// Number of samples to retain, which covers 15 minutes. At about 350 bytes each, they use about 100 kB.
pub(crate) const SAMPLES_MAX: usize = 300;

/// A series that exists once the store is open.
const IS_LEADER_SERIES: &str = "quorlite_raft_is_leader";

/// The series that the charts need. A series is sampled if its name and labels contain one of these strings.
const CHARTED_SERIES: [&str; 13] = [
    IS_LEADER_SERIES,
    "process_resident_memory_bytes",
    "quorlite_applied_entries_total",
    "quorlite_database_bytes",
    "quorlite_log_bytes",
    "quorlite_raft_applied_index",
    "quorlite_raft_committed_index",
    "quorlite_raft_follower_lag_entries",
    "quorlite_reads_total",
    "quorlite_transactions_total",
    "quorlite_wal_bytes",
    "quorlite_write_duration_seconds_bucket",
    "quorlite_write_lock_",
];

/// The values of the charted series at one point in time.
struct MetricsSample {
    /// The name and the labels of each series. Consecutive samples share the list unless it has changed.
    series: Arc<[String]>,
    values: Box<[f64]>,
}

/// The most recent metric samples.
pub struct MetricsHistory {
    metrics: Registry,
    /// Oldest first.
    samples: Mutex<VecDeque<MetricsSample>>,
}

impl MetricsHistory {
    pub fn new(metrics: Registry) -> Self {
        let samples = Mutex::default();
        Self { metrics, samples }
    }

    /// Records a sample, unless the store is not open. May block.
    pub fn record_sample(&self) {
        let mut current = self.metrics.samples();
        if !current.contains_key(IS_LEADER_SERIES) {
            return;
        }
        // JSON cannot represent NaN, which is the lag of a follower that has not responded yet.
        current.retain(|series, value| value.is_finite() && CHARTED_SERIES.iter().any(|part| series.contains(part)));
        let values = current.values().copied().collect();
        let mut samples = self.samples.lock();
        let series = match samples.back() {
            Some(last) if last.series.iter().eq(current.keys()) => Arc::clone(&last.series),
            _ => current.into_keys().collect(),
        };
        if samples.len() == SAMPLES_MAX {
            samples.pop_front();
        }
        samples.push_back(MetricsSample { series, values });
    }

    /// Returns the body of a `/quorlite/metrics` response.
    pub fn to_json(&self) -> Value {
        let to_object =
            |sample: &MetricsSample| -> Value { sample.series.iter().zip(sample.values.iter().copied()).collect() };
        let samples: Value = self.samples.lock().iter().map(to_object).collect();
        json!({"step_s": SAMPLE_INTERVAL.as_secs(), "samples": samples})
    }

    /// Records a sample every [`SAMPLE_INTERVAL`] until the returned future is dropped.
    pub async fn sample_periodically(self: Arc<Self>) -> ! {
        let mut ticks = tokio::time::interval(SAMPLE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let history = Arc::clone(&self);
            tokio::task::spawn_blocking(move || history.record_sample()).await.ok();
        }
    }
}
