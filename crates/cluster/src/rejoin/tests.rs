//! Tests how a replica measures the outage that preceded its removal.

use std::time::Duration;

use super::{RecentContacts, Timestamp};

/// Returns the outage in seconds, given the seconds at which the leader's requests arrived.
fn measure_outage(contact_seconds: &[u64], learned_second: u64) -> u64 {
    let start = Timestamp::now();
    let after = |seconds| Timestamp {
        monotonic: start.monotonic + Duration::from_secs(seconds),
        ..start
    };
    let mut contacts = RecentContacts::new(start);
    for second in contact_seconds {
        contacts.record(Some(after(*second)));
    }
    contacts.longest_gap(after(learned_second)).as_secs()
}

#[test]
fn requests_that_waited_in_a_socket_do_not_hide_an_outage() {
    assert_eq!(measure_outage(&[1, 2, 3], 63), 60);
    assert_eq!(measure_outage(&[1, 2, 3, 63, 63, 63, 63, 64], 65), 60);
}

#[test]
fn system_suspend_counts_as_an_outage() {
    let night = Duration::from_hours(8);
    let suspended_at = Timestamp::now();
    let resumed_at = Timestamp {
        wall: suspended_at.wall + night,
        ..suspended_at
    };
    assert_eq!(RecentContacts::new(suspended_at).longest_gap(resumed_at), night);
}

#[test]
fn sustained_contact_ends_an_outage() {
    assert_eq!(measure_outage(&[1, 61, 62, 63, 64], 65), 1);
}
