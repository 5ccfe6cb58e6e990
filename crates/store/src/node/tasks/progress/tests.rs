//! Tests for distinguishing a slow disk from a busy disk.

use super::*;

const TICK: Duration = Duration::from_millis(100);

/// Observes back-to-back fsyncs that take the given numbers of milliseconds, and returns whether the disk is then slow.
fn is_slow_after(fsyncs_ms: &[u64]) -> bool {
    let mut monitor = FsyncMonitor::default();
    let mut now = Instant::now();
    for (number, duration_ms) in (0..).zip(fsyncs_ms) {
        for _ in 0..duration_ms / 100 {
            monitor.observe(Some(number), now);
            now += TICK;
        }
    }
    monitor.is_slow()
}

#[test]
fn disk_is_slow_only_if_slow_fsyncs_add_up() {
    assert!(!is_slow_after(&[500; 100]), "the supported latency");
    assert!(!is_slow_after(&[100, 2_000, 100]), "one outlier");
    assert!(is_slow_after(&[1_500, 100, 1_500, 100, 1_500]), "repeated outliers");
    assert!(is_slow_after(&[100, 4_000]), "an fsync that has not returned");
}

#[test]
fn slow_disk_recovers() {
    let after_hang = |healthy_fsyncs| is_slow_after(&[&[60_000][..], &vec![500; healthy_fsyncs]].concat());
    assert!(after_hang(10));
    assert!(!after_hang(40));
}
