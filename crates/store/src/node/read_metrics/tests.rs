//! Tests the metrics of reads.

use std::time::Duration;

use metrics::Registry;
use protocol::request::ReadLevel;

use super::ReadMetrics;

#[test]
fn reads_are_counted_by_level() {
    let registry = Registry::default();
    ReadMetrics::register(&registry).record(ReadLevel::Strong, Duration::from_secs(2));
    let samples = registry.samples();
    assert_eq!(samples[r#"quorlite_reads_total{level="strong"}"#], 1.0);
    assert_eq!(samples[r#"quorlite_reads_total{level="weak"}"#], 0.0);
    assert_eq!(
        samples[r#"quorlite_read_confirm_duration_seconds_sum{level="strong"}"#],
        2.0
    );
}
