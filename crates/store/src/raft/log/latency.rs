//! Measures where a write spends its time. After a front end has parsed it, a write passes through five stages:
//!
//! ```text
//!  proposed ─queue─► appended ─flush─► fsynced locally ─replicate─► committed ─apply─► applied ─reply─► responded
//! ```

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics::{Histogram, Registry};
use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// Size of the ring buffer that stores each entry's fsync time until the entry is committed. The size normally exceeds
/// the number of entries in flight. An entry whose slot has been overwritten is left out of the `replicate` histogram.
const FLUSH_TIME_SLOTS: usize = 4096;

/// Registers the histogram for one stage of a write, e.g. `parse`.
pub fn register_write_stage(registry: &Registry, stage: &'static str) -> Histogram {
    let stages = registry.histogram_family(
        "quorlite_write_stage_duration_seconds",
        "Duration of each stage of a write in seconds; the stages are described in docs/operations/monitoring.md.",
    );
    stages.with_labels(&[("stage", stage)])
}

/// The durations of the stages of a write.
pub(in crate::raft) struct WriteLatency {
    /// Time from proposing an entry to appending it to the log, on the leader.
    pub queue: Histogram,
    /// Time from appending an entry to fsyncing it.
    flush: Histogram,
    /// Time from the local fsync to the Raft commit. Entries that are committed before the local fsync are not counted.
    replicate: Histogram,
    /// Time from the Raft commit to the SQLite commit, per entry.
    pub apply: Histogram,
    /// Time from the SQLite commit to the reply to the client.
    pub reply: Histogram,
    flush_times: FlushTimes,
}

impl WriteLatency {
    pub(in crate::raft) fn register(registry: &Registry) -> Self {
        Self {
            queue: register_write_stage(registry, "queue"),
            flush: register_write_stage(registry, "flush"),
            replicate: register_write_stage(registry, "replicate"),
            apply: register_write_stage(registry, "apply"),
            reply: register_write_stage(registry, "reply"),
            flush_times: FlushTimes::default(),
        }
    }

    /// Records the fsync of the entries in `first..=last`. `appended` is the time at which they were appended to the
    /// log.
    pub(in crate::raft) fn record_flush(&self, first: u64, last: u64, appended: Instant) {
        self.flush.observe(appended.elapsed());
        let now = self.flush_times.now_us();
        for index in first.max(last.saturating_sub(FLUSH_TIME_SLOTS as u64 - 1))..=last {
            let slot = self.flush_times.slot(index);
            slot.at_us.store(now, Ordering::Relaxed);
            slot.index.store(index, Ordering::Release);
        }
    }

    /// Records the Raft commit of the entry at `index`.
    pub(in crate::raft) fn record_commit(&self, index: u64) {
        let slot = self.flush_times.slot(index);
        if slot.index.load(Ordering::Acquire) == index {
            let since = self
                .flush_times
                .now_us()
                .saturating_sub(slot.at_us.load(Ordering::Relaxed));
            self.replicate.observe(Duration::from_micros(since));
        }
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
