//! Tests the persistent schedule across restarts and clock jumps.

use std::path::Path;
use std::time::Duration;

use tokio::time::Instant;

use crate::node::tasks::schedule::PersistentSchedule;

const HOUR: Duration = Duration::from_secs(3600);
const HOUR_US: i64 = 3_600_000_000;

/// Returns whether verification is due for a process that starts at wall-clock time `hour`.
fn is_due_at_hour(hour: i64, dir: &Path, interval: Duration) -> bool {
    let now = Instant::now();
    PersistentSchedule::open(dir, "verified", interval, now, hour * HOUR_US).is_due(now)
}

#[test]
fn restarts_do_not_delay_the_next_run() {
    let dir = tempfile::tempdir().unwrap();
    let day = 24 * HOUR;
    for hour in 0..24 {
        assert!(!is_due_at_hour(hour, dir.path(), day), "{hour}");
    }
    let start = Instant::now();
    let mut schedule = PersistentSchedule::open(dir.path(), "verified", day, start, 24 * HOUR_US);
    assert!(schedule.is_due(start));
    schedule.record_run(Some(start + HOUR), 25 * HOUR_US);
    assert!(!schedule.is_due(start + day) && schedule.is_due(start + HOUR + day));
    assert!(!is_due_at_hour(48, dir.path(), day) && is_due_at_hour(49, dir.path(), day));
}

#[test]
fn elapsed_time_carries_over_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    assert!(!is_due_at_hour(0, dir.path(), 3 * HOUR));
    let start = Instant::now();
    let schedule = PersistentSchedule::open(dir.path(), "verified", 3 * HOUR, start, 2 * HOUR_US);
    assert!(!schedule.is_due(start) && schedule.is_due(start + HOUR));
    assert!(
        !is_due_at_hour(9, dir.path(), Duration::ZERO),
        "a zero interval disables the schedule"
    );
}

#[test]
fn future_timestamp_delays_the_next_run_only_once() {
    let dir = tempfile::tempdir().unwrap();
    assert!(!is_due_at_hour(1_000_000, dir.path(), 2 * HOUR));
    assert!(!is_due_at_hour(1, dir.path(), 2 * HOUR) && is_due_at_hour(3, dir.path(), 2 * HOUR));
}
