//! Tests the burst schedule.

use std::time::Duration;

use super::{BurstSchedule, QUIET_PAUSE_FACTOR};
use crate::rng::SeededRng;

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn bursts_have_the_requested_length_and_fit_in_the_fault_phase() {
    for seed in 0..50 {
        let schedule = BurstSchedule::random(60 * SECOND, 9 * SECOND, &mut SeededRng::new(seed, "weather"));
        let samples = (0..60_000).filter(|ms| schedule.is_in_burst(Duration::from_millis(*ms)));
        let burst_total = Duration::from_millis(samples.count().try_into().unwrap());
        assert!(burst_total.abs_diff(9 * SECOND) < SECOND / 100, "{schedule:?}");
        assert!(schedule.0.iter().all(|burst| burst.end <= 60 * SECOND), "{schedule:?}");
    }
}

#[test]
fn pauses_are_extended_until_the_next_burst() {
    let schedule = BurstSchedule(vec![10 * SECOND..20 * SECOND]);
    assert_eq!(schedule.scale_pause(SECOND / 10, 12 * SECOND), SECOND / 10);
    assert_eq!(
        schedule.scale_pause(SECOND / 10, SECOND),
        SECOND / 10 * QUIET_PAUSE_FACTOR
    );
    assert_eq!(schedule.scale_pause(SECOND, SECOND), 9 * SECOND);
    assert_eq!(schedule.scale_pause(SECOND, 30 * SECOND), SECOND * QUIET_PAUSE_FACTOR);
}
