//! Tests for histograms and write latency metrics.

use std::time::Duration;

use tokio::time::Instant;

use super::{BUCKET_BOUNDS_US, LatencyHistogram, StoreMetrics};
use protocol::request::ReadLevel;

#[test]
fn bucket_upper_bounds_are_inclusive() {
    let histogram = LatencyHistogram::default();
    for us in [0, 50, 51, 100, 30_000_000, 30_000_001] {
        histogram.observe(Duration::from_micros(us));
    }
    histogram.observe_many(Duration::from_millis(1), 3);
    let observed = histogram.snapshot();
    assert_eq!(observed.counts[0], 2);
    assert_eq!(observed.counts[1], 2);
    assert_eq!(observed.counts[4], 3);
    assert_eq!(observed.counts[BUCKET_BOUNDS_US.len() - 1..], [1, 1]);
    assert_eq!(observed.sum_us, 60_003_202);
}

#[test]
fn replication_latency_is_measured_from_the_local_fsync() {
    let metrics = StoreMetrics::default();
    metrics.record_flush(5, 7, Instant::now());
    for index in 4..=8 {
        metrics.record_commit(index);
    }
    assert_eq!(metrics.replicate.snapshot().counts.iter().sum::<u64>(), 3);
    assert_eq!(metrics.flush.snapshot().counts.iter().sum::<u64>(), 1);
    // Record more entries than the ring buffer has slots.
    metrics.record_flush(8, 100_000, Instant::now());
    metrics.record_commit(8);
    metrics.record_commit(100_000);
    assert_eq!(metrics.replicate.snapshot().counts.iter().sum::<u64>(), 4);
}

#[test]
fn reads_are_counted_by_level() {
    let metrics = StoreMetrics::default();
    metrics.record_read(ReadLevel::Strong, Instant::now());
    assert_eq!(metrics.reads[3].load(std::sync::atomic::Ordering::Relaxed), 1);
    assert_eq!(metrics.consistency_wait[3].snapshot().counts.iter().sum::<u64>(), 1);
}
