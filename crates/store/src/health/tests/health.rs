//! Tests for the alarm history.

use crate::health::{ALARM_HISTORY_MAX, ReplicaHealth};

#[test]
fn the_latest_alarms_are_kept_in_order() {
    let health = ReplicaHealth::default();
    assert_eq!(health.summary(0).last_alarm, None);
    for number in 0..=ALARM_HISTORY_MAX {
        health.raise_alarm(number.to_string());
    }
    let summary = health.summary(0);
    assert_eq!(summary.alarms, ALARM_HISTORY_MAX as u64 + 1);
    assert_eq!(summary.last_alarm, Some(ALARM_HISTORY_MAX.to_string()));
    let earlier: Vec<String> = (1..ALARM_HISTORY_MAX).map(|number| number.to_string()).collect();
    assert_eq!(summary.earlier_alarms, earlier);
}
