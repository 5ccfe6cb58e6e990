//! The store's counters and histograms, and the names under which they are exported.
//!
//! To add one, add a field to [`StoreMetrics`] and list it in [`StoreMetrics::counters`] or [`StoreMetrics::histograms`].
//!
//! A write passes through five stages, each with its own histogram:
//!
//! ```text
//!  proposed ─queue─► appended ─flush─► fsynced locally ─replicate─► committed ─apply─► applied ─reply─► responded
//! ```
//!
//! All metrics are atomics, so recording never blocks. Metrics are only reported, and never affect the node's behavior.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use protocol::request::ReadLevel;

#[cfg(test)]
mod tests;

/// Inclusive upper bounds of the histogram buckets, in microseconds. An unbounded bucket follows the last one.
pub const BUCKET_BOUNDS_US: [u64; 16] = [
    50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000, 1_000_000, 5_000_000,
    30_000_000,
];

/// Size of the ring buffer that stores each entry's fsync time until the entry is committed. The size normally exceeds
/// the number of entries in flight. An entry whose slot has been overwritten is left out of the `replicate` histogram.
const FLUSH_TIME_SLOTS: usize = 4096;

/// All read consistency levels, in the order of the per-level metric arrays.
pub const READ_LEVELS: [ReadLevel; 5] = [
    ReadLevel::None,
    ReadLevel::Weak,
    ReadLevel::Linearizable,
    ReadLevel::Strong,
    ReadLevel::Auto,
];

/// The metrics of one node's store.
#[derive(Debug, Default)]
pub struct StoreMetrics {
    /// Time from proposing an entry to appending it to the log, on the leader.
    pub queue: LatencyHistogram,
    /// Time from appending an entry to fsyncing it.
    pub flush: LatencyHistogram,
    /// Time from the local fsync to the Raft commit. Entries that are committed before the local fsync are not counted.
    pub replicate: LatencyHistogram,
    /// Time from the Raft commit to the SQLite commit, per entry.
    pub apply: LatencyHistogram,
    /// Time from the SQLite commit to the reply to the client.
    pub reply: LatencyHistogram,
    /// Number of applied entries.
    pub applied_entries: AtomicU64,
    /// Number of batches in which the entries counted by `applied_entries` were applied. A batch normally uses one
    /// SQLite transaction.
    pub applied_batches: AtomicU64,
    /// Number of reads at each consistency level, indexed like [`READ_LEVELS`]. Includes reads whose level could not be
    /// satisfied.
    pub reads: [AtomicU64; READ_LEVELS.len()],
    /// Time that reads waited for their consistency level to be satisfied, indexed like [`READ_LEVELS`].
    pub consistency_wait: [LatencyHistogram; READ_LEVELS.len()],
    /// A gauge that is 1 if this process started with an existing database, or 0 for a new node.
    pub started_with_existing_database: AtomicU64,
    /// Number of times that this process replaced the membership to recover from quorum loss.
    pub recoveries: AtomicU64,
    /// Number of batches that this node executed as the leader and then had to discard, because Raft did not commit
    /// exactly those entries.
    pub mispredicted_batches: AtomicU64,
    /// Number of snapshots taken.
    pub snapshots_taken: AtomicU64,
    /// Number of snapshots from other nodes that this node has installed.
    pub snapshots_installed: AtomicU64,
    /// Number of leader changes that this node has observed.
    pub leader_changes: AtomicU64,
    /// Number of times that this node became the leader.
    pub elections_won: AtomicU64,
    /// Number of unreachable members that this node has removed.
    pub nodes_reaped: AtomicU64,
    /// Number of failed attempts to remove (reap) an unreachable member.
    pub reaps_failed: AtomicU64,
    /// Number of times that this node, as the leader, withheld an entry from a follower with too little memory.
    pub entries_withheld: AtomicU64,
    /// Number of bytes of database files that this node has sent to other nodes, before compression.
    pub transfer_sent_bytes: AtomicU64,
    /// Number of interrupted database transfers to this node that continued where they had stopped.
    pub transfers_resumed: AtomicU64,
    flush_times: FlushTimes,
}

/// The name and the value of a label, e.g. `("level", "weak")`.
pub type Label = (&'static str, &'static str);

/// The name and the description under which `/metrics` exports a counter or a histogram, and its series.
#[derive(Debug)]
pub struct MetricFamily<'m, T> {
    /// The Prometheus name, e.g. `quorlite_reads_total`.
    pub name: &'static str,
    /// The help text, which is also the description in docs/reference/metrics.md.
    pub help: &'static str,
    /// Each series, with its label if it has one.
    pub series: Vec<(Option<Label>, &'m T)>,
}

impl<'m, T> MetricFamily<'m, T> {
    fn new(metric: &'m T, name: &'static str, help: &'static str) -> Self {
        let series = vec![(None, metric)];
        Self { name, help, series }
    }

    fn with_label(
        label: &'static str,
        metrics: impl IntoIterator<Item = (&'static str, &'m T)>,
        name: &'static str,
        help: &'static str,
    ) -> Self {
        let series = metrics
            .into_iter()
            .map(|(value, metric)| (Some((label, value)), metric))
            .collect();
        Self { name, help, series }
    }
}

/// The exported metrics. A field that is not listed here appears only in `/debug/vars`.
impl StoreMetrics {
    /// Returns the counters that `/metrics` exports.
    #[rustfmt::skip]
    pub fn counters(&self) -> Vec<MetricFamily<'_, AtomicU64>> {
        let counter = MetricFamily::new;
        let levels = READ_LEVELS.map(level_name).into_iter();
        vec![
            counter(&self.applied_entries, "quorlite_applied_entries_total",
                "Total number of applied log entries."),
            counter(&self.applied_batches, "quorlite_applied_batches_total",
                "Total number of apply batches (SQLite transactions)."),
            counter(&self.mispredicted_batches, "quorlite_mispredicted_batches_total",
                "Total number of times that this node discarded writes that it had executed as the leader, because \
                 Raft did not commit exactly those entries."),
            counter(&self.snapshots_taken, "quorlite_snapshots_total",
                "Total number of Raft snapshots taken by this node."),
            counter(&self.snapshots_installed, "quorlite_snapshots_installed_total",
                "Total number of snapshots installed."),
            counter(&self.leader_changes, "quorlite_raft_leader_changes_total",
                "Total number of observed leader changes."),
            counter(&self.elections_won, "quorlite_raft_elections_won_total",
                "Total number of times that this node became the leader."),
            counter(&self.entries_withheld, "quorlite_raft_entries_withheld_total",
                "Total number of times that a log entry was too large for a follower's memory and was not sent to it."),
            counter(&self.transfer_sent_bytes, "quorlite_transfer_sent_bytes_total",
                "Total number of database bytes sent to other nodes, before compression."),
            counter(&self.transfers_resumed, "quorlite_transfers_resumed_total",
                "Total number of interrupted database transfers to this node that continued where they had stopped."),
            MetricFamily::with_label("level", levels.zip(&self.reads), "quorlite_reads_total",
                "Total number of reads whose consistency level was checked by this node, including rejected reads."),
        ]
    }

    /// Returns the histograms that `/metrics` exports. `parse` is the stage of a write that precedes the store.
    #[rustfmt::skip]
    pub fn histograms<'m>(&'m self, parse: &'m LatencyHistogram) -> Vec<MetricFamily<'m, LatencyHistogram>> {
        let stages = [
            ("parse", parse),
            ("queue", &self.queue),
            ("flush", &self.flush),
            ("replicate", &self.replicate),
            ("apply", &self.apply),
            ("reply", &self.reply),
        ];
        let waits = READ_LEVELS.map(level_name).into_iter().zip(&self.consistency_wait);
        vec![
            MetricFamily::with_label("stage", stages, "quorlite_write_stage_duration_seconds",
                "Duration of each stage of a write in seconds; the stages are described in docs/operations/monitoring.md."),
            MetricFamily::with_label("level", waits, "quorlite_read_confirm_duration_seconds",
                "Time in seconds that a read waits before it can start, by consistency level."),
        ]
    }
}

/// Recording.
impl StoreMetrics {
    /// Records a read at `level` that has waited since `started` for that consistency level, whether or not the level
    /// was satisfied.
    pub(crate) fn record_read(&self, level: ReadLevel, started: Instant) {
        let slot = READ_LEVELS.iter().position(|known| *known == level).unwrap_or(0);
        self.reads[slot].fetch_add(1, Ordering::Relaxed);
        self.consistency_wait[slot].observe(started.elapsed());
    }

    /// Records the fsync of the entries in `first..=last`. `appended` is the time at which they were appended to the
    /// log.
    pub(crate) fn record_flush(&self, first: u64, last: u64, appended: Instant) {
        self.flush.observe(appended.elapsed());
        let now = self.flush_times.now_us();
        for index in first.max(last.saturating_sub(FLUSH_TIME_SLOTS as u64 - 1))..=last {
            let slot = self.flush_times.slot(index);
            slot.at_us.store(now, Ordering::Relaxed);
            slot.index.store(index, Ordering::Release);
        }
    }

    /// Records the Raft commit of the entry at `index`.
    pub(crate) fn record_commit(&self, index: u64) {
        let slot = self.flush_times.slot(index);
        if slot.index.load(Ordering::Acquire) == index {
            let since = self
                .flush_times
                .now_us()
                .saturating_sub(slot.at_us.load(Ordering::Relaxed));
            self.replicate.observe(Duration::from_micros(since));
        }
    }

    /// Records that a batch of `entries` entries was applied. `committed` is the time at which Raft delivered the
    /// entries as committed.
    pub(crate) fn record_apply(&self, entries: usize, committed: Instant) {
        let entries = entries as u64;
        self.apply.observe_many(committed.elapsed(), entries);
        self.applied_entries.fetch_add(entries, Ordering::Relaxed);
        self.applied_batches.fetch_add(1, Ordering::Relaxed);
    }
}

/// A ring buffer with the fsync times of the most recent entries.
#[derive(Debug)]
struct FlushTimes {
    started: Instant,
    slots: Box<[FlushTime]>,
}

/// When an entry was fsynced.
#[derive(Debug, Default)]
struct FlushTime {
    index: AtomicU64,
    /// Time of the fsync, in microseconds since `FlushTimes::started`.
    at_us: AtomicU64,
}

impl Default for FlushTimes {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            slots: (0..FLUSH_TIME_SLOTS).map(|_| FlushTime::default()).collect(),
        }
    }
}

impl FlushTimes {
    fn slot(&self, index: u64) -> &FlushTime {
        &self.slots[(index % FLUSH_TIME_SLOTS as u64) as usize]
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX)
    }
}

/// Returns the user-facing name of a read consistency level.
fn level_name(level: ReadLevel) -> &'static str {
    match level {
        ReadLevel::None => "none",
        ReadLevel::Weak => "weak",
        ReadLevel::Linearizable => "linearizable",
        ReadLevel::Strong => "strong",
        ReadLevel::Auto => "auto",
    }
}

/// A histogram of durations.
#[derive(Debug, Default)]
pub struct LatencyHistogram {
    buckets: [AtomicU64; BUCKET_BOUNDS_US.len() + 1],
    sum_us: AtomicU64,
}

/// A point-in-time copy of a [`LatencyHistogram`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistogramSnapshot {
    /// Number of samples in each bucket. The counts are not cumulative.
    pub counts: [u64; BUCKET_BOUNDS_US.len() + 1],
    /// Sum of all samples, in microseconds.
    pub sum_us: u64,
}

impl LatencyHistogram {
    /// Records one sample.
    pub fn observe(&self, time: Duration) {
        self.observe_many(time, 1);
    }

    /// Records `samples` samples with the same duration.
    pub fn observe_many(&self, time: Duration, samples: u64) {
        let us = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let bucket = BUCKET_BOUNDS_US.partition_point(|bound| *bound < us);
        if let Some(bucket) = self.buckets.get(bucket) {
            bucket.fetch_add(samples, Ordering::Relaxed);
        }
        self.sum_us.fetch_add(us.saturating_mul(samples), Ordering::Relaxed);
    }

    /// Returns the samples recorded so far.
    pub fn snapshot(&self) -> HistogramSnapshot {
        let mut counts = [0; BUCKET_BOUNDS_US.len() + 1];
        for (count, bucket) in counts.iter_mut().zip(&self.buckets) {
            *count = bucket.load(Ordering::Relaxed);
        }
        HistogramSnapshot {
            counts,
            sum_us: self.sum_us.load(Ordering::Relaxed),
        }
    }
}
