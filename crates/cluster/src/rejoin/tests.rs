//! Tests how a replica measures the outage that preceded its removal.

use std::time::Duration;

use tokio::time::Instant;

use super::RecentContacts;

/// Returns the outage in seconds, given the seconds at which the leader's requests arrived.
fn measure_outage(contact_seconds: &[u64], learned_second: u64) -> u64 {
    let start = Instant::now();
    let mut contacts = RecentContacts::new(start);
    for second in contact_seconds {
        contacts.record(Some(start + Duration::from_secs(*second)));
    }
    contacts
        .longest_gap(start + Duration::from_secs(learned_second))
        .as_secs()
}

#[test]
fn requests_that_waited_in_a_socket_do_not_hide_an_outage() {
    assert_eq!(measure_outage(&[1, 2, 3], 63), 60);
    assert_eq!(measure_outage(&[1, 2, 3, 63, 63, 63, 63, 64], 65), 60);
}

#[test]
fn sustained_contact_ends_an_outage() {
    assert_eq!(measure_outage(&[1, 61, 62, 63, 64], 65), 1);
}
