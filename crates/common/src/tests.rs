//! Tests backoff and suggestions.

use std::time::Duration;

use super::{Backoff, closest_match};

#[test]
fn backoff_doubles_up_to_the_maximum() {
    let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
    assert_eq!([(); 5].map(|()| backoff.next_delay().as_secs()), [1, 2, 4, 5, 5]);
    let mut backoff = Backoff::new(Duration::MAX, Duration::MAX);
    assert_eq!([(); 2].map(|()| backoff.next_delay()), [Duration::MAX; 2]);
}

#[test]
fn suggests_the_closest_name() {
    let names = ["pet", "owner", "flights", "perms"];
    for (typed, suggestion) in [
        ("pets", Some("pet")),
        ("Flihgts", Some("flights")),
        ("permissions", Some("perms")),
        ("invoice", None),
    ] {
        assert_eq!(closest_match(typed, names), suggestion, "{typed}");
    }
}
