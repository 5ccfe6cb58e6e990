//! Tests the measurement of write stages.

use metrics::Registry;
use tokio::time::Instant;

use super::WriteLatency;

#[test]
fn replication_latency_is_measured_from_the_local_fsync() {
    let registry = Registry::default();
    let latency = WriteLatency::register(&registry);
    let count =
        |stage| registry.samples()[&format!("quorlite_write_stage_duration_seconds_count{{stage=\"{stage}\"}}")];
    latency.record_flush(5, 7, Instant::now());
    for index in 4..=8 {
        latency.record_commit(index);
    }
    assert_eq!(count("replicate"), 3.0);
    assert_eq!(count("flush"), 1.0);
    // Record more entries than the ring buffer has slots.
    latency.record_flush(8, 100_000, Instant::now());
    latency.record_commit(8);
    latency.record_commit(100_000);
    assert_eq!(count("replicate"), 4.0);
}
