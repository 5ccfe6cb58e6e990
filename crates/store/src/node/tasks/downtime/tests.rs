//! Tests which time counts as the downtime of a member.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// Observes a member that is silent from the start, at each of the `(second, leader term)` pairs.
fn observe_silent_member(observations: &[(u32, u64)]) -> Downtimes {
    let start = Instant::now();
    let mut downtimes = Downtimes::new(start);
    for (second, term) in observations {
        let silence = *second * SECOND;
        downtimes.observe(start + silence, Some(*term), [(2, silence)].into_iter());
    }
    downtimes
}

#[test]
fn own_pause_does_not_count_but_the_time_around_it_does() {
    let downtimes = observe_silent_member(&[(0, 1), (1, 1), (2, 1), (60, 1), (61, 1)]);
    assert_eq!(downtimes.downtime_for_leader(2), 3 * SECOND);
}

#[test]
fn reelection_restarts_the_leaders_count() {
    let downtimes = observe_silent_member(&[(0, 1), (1, 1), (2, 3), (3, 3)]);
    assert_eq!(downtimes.downtime(2), 3 * SECOND);
    assert_eq!(downtimes.downtime_for_leader(2), SECOND);
}
