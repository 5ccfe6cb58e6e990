//! Counts reads by consistency level, and measures how long they wait for that level.

use std::time::Duration;

use metrics::{Counter, Histogram, Registry};
use protocol::request::ReadLevel;

#[cfg(test)]
mod tests;

/// Each consistency level, and the value of its `level` label.
const LEVELS: [(ReadLevel, &str); 5] = [
    (ReadLevel::None, "none"),
    (ReadLevel::Weak, "weak"),
    (ReadLevel::Linearizable, "linearizable"),
    (ReadLevel::Strong, "strong"),
    (ReadLevel::Auto, "auto"),
];

/// The metrics of reads, with one series per consistency level.
pub(crate) struct ReadMetrics([LevelMetrics; LEVELS.len()]);

struct LevelMetrics {
    level: ReadLevel,
    reads: Counter,
    wait: Histogram,
}

impl ReadMetrics {
    pub(super) fn register(registry: &Registry) -> Self {
        let reads = registry.counter_family(
            "quorlite_reads_total",
            "Total number of reads whose consistency level was checked by this node, including rejected reads.",
        );
        let waits = registry.histogram_family(
            "quorlite_read_confirm_duration_seconds",
            "Time in seconds that a read waits before it can start, by consistency level.",
        );
        Self(LEVELS.map(|(level, name)| LevelMetrics {
            level,
            reads: reads.with_labels(&[("level", name)]),
            wait: waits.with_labels(&[("level", name)]),
        }))
    }

    /// Records a read that has waited for `level`, whether or not the level was satisfied.
    pub(super) fn record(&self, level: ReadLevel, waited: Duration) {
        if let Some(metrics) = self.0.iter().find(|metrics| metrics.level == level) {
            metrics.reads.inc();
            metrics.wait.observe(waited);
        }
    }
}
