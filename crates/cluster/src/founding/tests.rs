//! Tests which calls of another cluster count as early.

use std::time::Duration;

use tokio::time::Instant;

use super::{CallHistory, Caller, EARLY_PERIOD_US, FoundingRecord};

const SILENCE: Duration = Duration::from_secs(10);
const LATE_US: i64 = EARLY_PERIOD_US.cast_signed();

#[test]
fn early_caller_stays_early_across_pauses_and_restarts() {
    let start = Instant::now();
    let mut history = CallHistory::new(Some(FoundingRecord::default()), SILENCE, start);
    assert_eq!(history.update_caller(start), None);
    history.record_call(7, start, LATE_US - 1);
    history.record_call(8, start, LATE_US - 1);
    assert_eq!(history.update_caller(start), Some(Caller::Early(7)));

    let restart = start + 100 * SILENCE;
    let mut history = CallHistory::new(history.founding, SILENCE, restart);
    assert_eq!(history.update_caller(restart), Some(Caller::Early(7)));
    let later = restart + SILENCE;
    assert_eq!(history.update_caller(later), None);
    assert_eq!(
        CallHistory::new(history.founding, SILENCE, later).update_caller(later),
        None
    );
    history.record_call(8, later, 2 * LATE_US);
    assert_eq!(history.update_caller(later), Some(Caller::Late(8)));
    history.record_call(7, later, 2 * LATE_US);
    assert_eq!(history.update_caller(later), Some(Caller::Early(7)));
}

#[test]
fn call_is_late_after_ten_minutes_or_without_a_known_founding() {
    let now = Instant::now();
    for (founding, now_us) in [(Some(FoundingRecord::default()), LATE_US), (None, 0)] {
        let mut history = CallHistory::new(founding, SILENCE, now);
        history.record_call(7, now, now_us);
        assert_eq!(history.update_caller(now), Some(Caller::Late(7)));
        assert_eq!(history.update_caller(now + SILENCE), None);
    }
}
