//! Tests the coordinator's state machine.

use store::member::{NodeId, Peer};

use crate::bootstrap::{ANNOUNCEMENT_LIFETIME_ROUNDS, ANNOUNCEMENTS_MAX, BootstrapAction, BootstrapEvent, Coordinator};
use crate::secret::SecretRecord;
use crate::tests::make_peer;

fn numbered_peer(id: u64) -> Peer {
    make_peer(id, &format!("n{id}"), &format!("host{id}:4002"))
}

/// Creates the coordinator with incarnation `me`, which has received announcements from the incarnations in `others`.
fn make_coordinator(me: u64, expect: usize, others: &[u64]) -> Coordinator {
    let mut coordinator = Coordinator::new(numbered_peer(me), expect);
    for other in others {
        coordinator.step(BootstrapEvent::Announced(numbered_peer(*other)));
    }
    coordinator
}

fn start_round(coordinator: &mut Coordinator, attempt: u64) -> Vec<BootstrapAction> {
    coordinator.step(BootstrapEvent::Round {
        target_count: 3,
        attempt_number: attempt,
        secret: SecretRecord::default(),
    })
}

fn receive_reservation(coordinator: &mut Coordinator, by: u64, attempt: u64) -> Vec<BootstrapAction> {
    coordinator.step(BootstrapEvent::Reserved {
        by: NodeId(by),
        attempt_number: attempt,
    })
}

/// Returns the target incarnation and the attempt number of each reservation request.
fn reservation_requests(actions: &[BootstrapAction]) -> Vec<(u64, u64)> {
    let requests = actions.iter().map(|action| match action {
        BootstrapAction::RequestReservation(peer, attempt) => (peer.id.0, attempt.number),
        BootstrapAction::Initialize(attempt) => panic!("unexpected initialization of {attempt:?}"),
    });
    requests.collect()
}

#[test]
fn coordinator_waits_for_enough_nodes() {
    let mut coordinator = make_coordinator(1, 3, &[2]);
    assert_eq!(start_round(&mut coordinator, 1), []);
    coordinator.step(BootstrapEvent::Announced(numbered_peer(3)));
    assert_eq!(reservation_requests(&start_round(&mut coordinator, 1)), [(1, 1)]);
}

#[test]
fn number_of_announcements_is_limited() {
    let others: Vec<u64> = (2..1000).collect();
    assert_eq!(make_coordinator(1, 3, &others).announcements.len(), ANNOUNCEMENTS_MAX);
}

#[test]
fn only_smallest_incarnation_requests_reservations() {
    assert_eq!(start_round(&mut make_coordinator(2, 3, &[1, 3]), 1), []);
    assert_eq!(start_round(&mut make_coordinator(3, 3, &[1, 2]), 1), []);
    assert_eq!(
        reservation_requests(&start_round(&mut make_coordinator(1, 3, &[3, 2]), 1)),
        [(1, 1)]
    );
}

#[test]
fn coordinator_reserves_itself_first_and_initializes_last() {
    let mut coordinator = make_coordinator(1, 3, &[2, 3]);
    start_round(&mut coordinator, 5);
    assert_eq!(
        reservation_requests(&receive_reservation(&mut coordinator, 1, 5)),
        [(2, 5), (3, 5)]
    );
    assert_eq!(receive_reservation(&mut coordinator, 3, 5), []);
    assert_eq!(receive_reservation(&mut coordinator, 3, 5), []);
    let actions = receive_reservation(&mut coordinator, 2, 5);
    let [BootstrapAction::Initialize(attempt)] = &actions[..] else {
        panic!("{actions:?}");
    };
    let ids: Vec<u64> = attempt.voters.iter().map(|voter| voter.id).collect();
    assert_eq!((attempt.coordinator, attempt.number, ids), (1, 5, vec![1, 2, 3]));
}

#[test]
fn missing_reservations_are_requested_again() {
    let mut coordinator = make_coordinator(1, 3, &[2, 3]);
    start_round(&mut coordinator, 5);
    receive_reservation(&mut coordinator, 1, 5);
    receive_reservation(&mut coordinator, 2, 5);
    assert_eq!(reservation_requests(&start_round(&mut coordinator, 6)), [(3, 5)]);
}

#[test]
fn coordinator_starts_new_attempt_when_voter_is_wiped() {
    let mut coordinator = make_coordinator(1, 3, &[2, 3]);
    start_round(&mut coordinator, 5);
    receive_reservation(&mut coordinator, 1, 5);
    coordinator.step(BootstrapEvent::Announced(make_peer(30, "n3", "host3:4002")));
    assert_eq!(reservation_requests(&start_round(&mut coordinator, 6)), [(1, 6)]);
    assert_eq!(receive_reservation(&mut coordinator, 3, 5), []);
    assert_eq!(
        reservation_requests(&receive_reservation(&mut coordinator, 1, 6)),
        [(2, 6), (30, 6)]
    );
}

#[test]
fn two_announcements_from_the_same_address_count_once() {
    let mut coordinator = make_coordinator(1, 3, &[2]);
    coordinator.step(BootstrapEvent::Announced(make_peer(30, "other", "host2:4002")));
    assert_eq!(coordinator.announcement_count(), 2);
    assert_eq!(start_round(&mut coordinator, 1), []);
}

#[test]
fn announcement_with_own_name_or_address_is_ignored() {
    let mut coordinator = make_coordinator(5, 2, &[]);
    coordinator.step(BootstrapEvent::Announced(make_peer(1, "n5", "elsewhere:4002")));
    coordinator.step(BootstrapEvent::Announced(make_peer(1, "other", "host5:4002")));
    assert_eq!(coordinator.announcement_count(), 1);
}

#[test]
fn stale_announcement_expires() {
    let mut coordinator = make_coordinator(1, 2, &[2]);
    for attempt in 0..ANNOUNCEMENT_LIFETIME_ROUNDS {
        assert!(!start_round(&mut coordinator, attempt).is_empty());
    }
    assert_eq!(
        coordinator.step(BootstrapEvent::Round {
            target_count: 2,
            attempt_number: 99,
            secret: SecretRecord::default(),
        }),
        []
    );
    assert_eq!(coordinator.announcement_count(), 1);
}

#[test]
fn bootstrap_needs_more_than_half_of_the_listed_addresses() {
    let mut coordinator = make_coordinator(1, 3, &[2, 3]);
    assert_eq!(
        coordinator.step(BootstrapEvent::Round {
            target_count: 6,
            attempt_number: 1,
            secret: SecretRecord::default(),
        }),
        []
    );
    coordinator.step(BootstrapEvent::Announced(numbered_peer(4)));
    assert!(
        !coordinator
            .step(BootstrapEvent::Round {
                target_count: 6,
                attempt_number: 1,
                secret: SecretRecord::default(),
            })
            .is_empty()
    );
}

#[test]
fn abandoned_attempt_is_not_resumed() {
    let mut coordinator = make_coordinator(1, 3, &[2, 3]);
    start_round(&mut coordinator, 5);
    receive_reservation(&mut coordinator, 1, 5);
    coordinator.step(BootstrapEvent::Abandoned);
    assert_eq!(receive_reservation(&mut coordinator, 2, 5), []);
    assert_eq!(reservation_requests(&start_round(&mut coordinator, 6)), [(1, 6)]);
}
