//! Tests the reservation rules individually, and together in a model with random restarts and wiped data directories.

use std::collections::BTreeMap;

use proptest::prelude::*;
use store::member::NodeId;

use crate::bootstrap::{BootstrapReservation, ReservationDecision, ReservationRecord};
use crate::message::{BootstrapAttempt, ReleaseRequest};
use crate::tests::make_peer;

fn make_attempt(number: u64, ids: &[u64]) -> BootstrapAttempt {
    let mut voters: Vec<_> = ids
        .iter()
        .map(|id| (&make_peer(*id, &format!("n{id}"), "h:1")).into())
        .collect();
    voters.sort();
    BootstrapAttempt {
        coordinator: *ids.iter().min().unwrap(),
        number,
        voters,
        secret: None,
    }
}

/// Returns the state of incarnation `me` after it has granted a reservation for `attempt`.
fn make_reserved_node(me: u64, attempt: BootstrapAttempt) -> BootstrapReservation {
    let mut reservation = BootstrapReservation::new(NodeId(me), ReservationRecord::default());
    let ReservationDecision::Grant(record) = reservation.decide_reservation(&attempt, false, None) else {
        panic!("an unreserved node must grant a reservation");
    };
    reservation.mark_written(record);
    reservation
}

fn release_request(coordinator: u64, attempt_number: u64, rival: u64) -> ReleaseRequest {
    ReleaseRequest {
        coordinator,
        attempt_number,
        rival,
    }
}

fn is_rejected(decision: &ReservationDecision) -> bool {
    matches!(decision, ReservationDecision::Reject(_))
}

#[test]
fn reservation_is_idempotent_and_exclusive() {
    let reservation = make_reserved_node(2, make_attempt(1, &[1, 2, 3]));
    assert_eq!(
        reservation.decide_reservation(&make_attempt(1, &[1, 2, 3]), false, None),
        ReservationDecision::Unchanged
    );
    assert!(is_rejected(&reservation.decide_reservation(
        &make_attempt(1, &[1, 2, 4]),
        false,
        None
    )));
    let rival = reservation.decide_reservation(&make_attempt(1, &[2, 3, 4]), false, None);
    assert_eq!(rival, ReservationDecision::CheckExisting(make_attempt(1, &[1, 2, 3])));
}

#[test]
fn later_attempt_of_same_coordinator_replaces_earlier_attempt() {
    let reservation = make_reserved_node(2, make_attempt(4, &[1, 2, 3]));
    assert!(matches!(
        reservation.decide_reservation(&make_attempt(5, &[1, 2]), false, None),
        ReservationDecision::Grant(_)
    ));
    assert!(is_rejected(&reservation.decide_reservation(
        &make_attempt(3, &[1, 2]),
        false,
        None
    )));
}

#[test]
fn release_applies_only_to_the_checked_attempt() {
    let existing = make_attempt(1, &[1, 2, 3]);
    let reservation = make_reserved_node(3, existing.clone());
    let rival = make_attempt(1, &[2, 3, 4]);
    assert!(matches!(
        reservation.decide_reservation(&rival, false, Some(&existing)),
        ReservationDecision::Grant(_)
    ));
    let other = make_attempt(2, &[1, 2, 3]);
    assert_eq!(
        reservation.decide_reservation(&rival, false, Some(&other)),
        ReservationDecision::CheckExisting(existing)
    );
}

#[test]
fn members_and_joining_nodes_grant_no_reservations() {
    let reservation = BootstrapReservation::new(NodeId(2), ReservationRecord::default());
    assert!(is_rejected(&reservation.decide_reservation(
        &make_attempt(1, &[1, 2]),
        true,
        None
    )));
    let joining = ReservationRecord {
        joining: true,
        ..ReservationRecord::default()
    };
    let reservation = BootstrapReservation::new(NodeId(2), joining);
    assert!(is_rejected(&reservation.decide_reservation(
        &make_attempt(1, &[1, 2]),
        false,
        None
    )));
}

#[test]
fn invalid_voter_set_is_rejected() {
    let reservation = BootstrapReservation::new(NodeId(2), ReservationRecord::default());
    assert!(is_rejected(&reservation.decide_reservation(
        &make_attempt(1, &[1, 3]),
        false,
        None
    )));
    let mut wrong = make_attempt(1, &[1, 2]);
    wrong.coordinator = 2;
    assert!(is_rejected(&reservation.decide_reservation(&wrong, false, None)));
}

#[test]
fn coordinator_yields_to_smaller_incarnation_unless_initializing() {
    let own = make_attempt(1, &[2, 3]);
    let mut reservation = make_reserved_node(2, own.clone());
    assert!(!reservation.decide_release(release_request(2, 1, 3), false).0);
    assert!(matches!(
        reservation.decide_release(release_request(2, 1, 1), false),
        (true, Some(_))
    ));
    assert!(matches!(
        reservation.decide_release(release_request(2, 1, 0), false),
        (true, Some(_))
    ));
    assert!(reservation.begin_initialize(&own));
    assert!(!reservation.decide_release(release_request(2, 1, 1), false).0);
    assert!(is_rejected(&reservation.decide_reservation(
        &make_attempt(1, &[1, 2]),
        false,
        None
    )));
    assert!(is_rejected(&reservation.decide_join(None)));
    reservation.abort_initialize();
    assert!(reservation.decide_release(release_request(2, 1, 1), false).0);
}

#[test]
fn abandoned_attempt_is_never_initialized() {
    let own = make_attempt(1, &[2, 3]);
    let mut reservation = make_reserved_node(2, own.clone());
    let (true, Some(record)) = reservation.decide_release(release_request(2, 1, 1), false) else {
        panic!("the coordinator must yield");
    };
    reservation.mark_written(record);
    assert!(!reservation.begin_initialize(&own));
    assert_eq!(
        reservation.decide_release(release_request(2, 1, 3), false),
        (true, None)
    );
    // The attempt stays released after the coordinator joins another cluster, so that the attempt's other voters can
    // join that cluster too.
    assert_eq!(reservation.decide_release(release_request(2, 1, 3), true), (true, None));
    assert_eq!(
        make_reserved_node(2, own.clone()).decide_release(release_request(2, 1, 1), true),
        (false, None)
    );
    assert_eq!(reservation.next_attempt_number(), 2);
    assert!(
        is_rejected(&reservation.decide_reservation(&own, false, None)),
        "an attempt number must not be reused"
    );
}

#[test]
fn coordinator_does_not_release_attempt_it_has_no_record_of() {
    let reservation = BootstrapReservation::new(NodeId(2), ReservationRecord::default());
    assert_eq!(
        reservation.decide_release(release_request(2, 1, 1), false),
        (false, None)
    );
}

#[test]
fn joining_waits_for_the_release_of_a_reservation() {
    let existing = make_attempt(1, &[1, 2]);
    let reservation = make_reserved_node(2, existing.clone());
    assert_eq!(
        reservation.decide_join(None),
        ReservationDecision::CheckExisting(existing.clone())
    );
    let ReservationDecision::Grant(record) = reservation.decide_join(Some(&existing)) else {
        panic!("a released node must be allowed to join");
    };
    assert!(record.joining && record.reservation.is_none());
}

#[test]
fn requests_are_rejected_after_reservation_file_write_fails() {
    let mut reservation = BootstrapReservation::new(NodeId(2), ReservationRecord::default());
    reservation.mark_write_failed("disk full".to_owned());
    assert!(is_rejected(&reservation.decide_reservation(
        &make_attempt(1, &[1, 2]),
        false,
        None
    )));
    assert!(is_rejected(&reservation.decide_join(None)));
}

/// A model of four nodes that bootstrap concurrently. Each node has an incarnation, a durable reservation record, and
/// volatile state that is lost on restart.
struct World {
    nodes: Vec<Incarnation>,
    next_id: u64,
    formed: Vec<BootstrapAttempt>,
}

struct Incarnation {
    id: u64,
    reservation: BootstrapReservation,
    /// The attempt that the node coordinates. Lost on restart.
    coordinating: Option<BootstrapAttempt>,
    /// The attempt that the node is about to initialize. Lost on restart.
    initializing: Option<BootstrapAttempt>,
    /// The node's cluster, as an index into [`World::formed`].
    member: Option<usize>,
}

#[derive(Clone, Debug)]
enum Step {
    /// Node `node` picks a voter set and reserves itself as its coordinator. `others` is a bit mask of the candidate
    /// nodes, of which only the nodes with a larger incarnation are included.
    Propose { node: usize, others: u8 },
    /// The coordinator `node` requests a reservation from the node at index `of`. The value 4, which is not a valid
    /// index, requests reservations from all voters.
    RequestReservation { node: usize, of: usize },
    /// The coordinator starts initializing if all voters are reserved.
    BeginInitialize { node: usize },
    /// The coordinator finishes initializing the cluster.
    FinishInitialize { node: usize },
    /// Node `node` replicates its cluster's log to node `to`, which becomes a member too if it is a voter of that
    /// cluster.
    Replicate { node: usize, to: usize },
    /// The process restarts with only its durable state.
    Restart { node: usize },
    /// The data directory is emptied.
    Wipe { node: usize },
}

impl World {
    fn new() -> Self {
        let mut world = Self {
            nodes: Vec::new(),
            next_id: 0,
            formed: Vec::new(),
        };
        for _ in 0..4 {
            let fresh = world.new_incarnation();
            world.nodes.push(fresh);
        }
        world
    }

    /// Creates a node with a new incarnation. The IDs are scrambled so that, like real random IDs, a newer ID may be
    /// smaller than an older one.
    fn new_incarnation(&mut self) -> Incarnation {
        self.next_id += 1;
        let id = (self.next_id * 37) % 101;
        Incarnation {
            id,
            reservation: BootstrapReservation::new(NodeId(id), ReservationRecord::default()),
            coordinating: None,
            initializing: None,
            member: None,
        }
    }

    fn position_of(&self, id: u64) -> Option<usize> {
        self.nodes.iter().position(|node| node.id == id)
    }

    /// Requests a reservation from `node`. This models `Bootstrap::decide_and_persist` and `Bootstrap::check_abandoned`
    /// as one atomic step.
    fn reserve(&mut self, node: usize, attempt: &BootstrapAttempt) -> bool {
        let mut released = None;
        for _ in 0..2 {
            let Incarnation {
                reservation, member, ..
            } = &mut self.nodes[node];
            match reservation.decide_reservation(attempt, member.is_some(), released.as_ref()) {
                ReservationDecision::Unchanged => return true,
                ReservationDecision::Grant(record) => {
                    reservation.mark_written(record);
                    return true;
                }
                ReservationDecision::Reject(_) => return false,
                ReservationDecision::CheckExisting(existing) => {
                    if !self.check_abandoned(&existing, attempt.coordinator) {
                        return false;
                    }
                    released = Some(existing);
                }
            }
        }
        false
    }

    fn check_abandoned(&mut self, existing: &BootstrapAttempt, rival: u64) -> bool {
        let Some(coordinator) = self.position_of(existing.coordinator) else {
            let here = existing.voters.iter().filter_map(|voter| self.position_of(voter.id));
            return here.into_iter().all(|node| self.nodes[node].member.is_none());
        };
        let Incarnation {
            reservation, member, ..
        } = &mut self.nodes[coordinator];
        let (is_abandoned, record) = reservation.decide_release(
            release_request(existing.coordinator, existing.number, rival),
            member.is_some(),
        );
        if let Some(record) = record {
            reservation.mark_written(record);
        }
        is_abandoned
    }

    fn propose(&mut self, node: usize, others: u8, granted: &mut BTreeMap<(u64, u64), Vec<u64>>) {
        let me = self.nodes[node].id;
        let chosen = self.nodes.iter().enumerate().filter(|(at, _)| others & (1 << at) != 0);
        let mut ids: Vec<u64> = chosen.map(|(_, other)| other.id).filter(|id| *id > me).collect();
        ids.push(me);
        let attempt = make_attempt(self.nodes[node].reservation.next_attempt_number(), &ids);
        if self.reserve(node, &attempt) {
            granted.insert((me, attempt.number), vec![me]);
            self.nodes[node].coordinating = Some(attempt);
        }
    }

    fn step(&mut self, step: &Step, granted: &mut BTreeMap<(u64, u64), Vec<u64>>) {
        match *step {
            Step::Propose { node, others } => self.propose(node, others, granted),
            Step::RequestReservation { node, of } => {
                let Some(attempt) = self.nodes[node].coordinating.clone() else {
                    return;
                };
                let reserved = granted.entry((attempt.coordinator, attempt.number)).or_default();
                for voter in &attempt.voters {
                    let Some(at) = self.position_of(voter.id).filter(|at| of == 4 || *at == of) else {
                        continue;
                    };
                    if self.reserve(at, &attempt) {
                        reserved.push(voter.id);
                    }
                }
            }
            Step::BeginInitialize { node } => {
                let Some(attempt) = self.nodes[node].coordinating.clone() else {
                    return;
                };
                let reserved = granted
                    .get(&(attempt.coordinator, attempt.number))
                    .cloned()
                    .unwrap_or_default();
                let all = attempt.voters.iter().all(|voter| reserved.contains(&voter.id));
                let Incarnation {
                    reservation,
                    member,
                    initializing,
                    ..
                } = &mut self.nodes[node];
                if all && member.is_none() && reservation.begin_initialize(&attempt) {
                    *initializing = Some(attempt);
                }
            }
            Step::FinishInitialize { node } => {
                let Incarnation {
                    member, initializing, ..
                } = &mut self.nodes[node];
                if let Some(attempt) = initializing.take()
                    && member.is_none()
                {
                    *member = Some(self.formed.len());
                    self.formed.push(attempt);
                }
            }
            Step::Replicate { node, to } => {
                let Some(cluster) = self.nodes[node].member else { return };
                let reached = self.nodes[to].id;
                let listed = self.formed[cluster].voters.iter().any(|voter| voter.id == reached);
                if listed && self.nodes[to].member.is_none() {
                    self.nodes[to].member = Some(cluster);
                }
            }
            Step::Restart { node } => {
                let Incarnation {
                    id,
                    reservation,
                    coordinating,
                    initializing,
                    ..
                } = &mut self.nodes[node];
                *coordinating = None;
                *initializing = None;
                *reservation = BootstrapReservation::new(NodeId(*id), reservation.record().clone());
            }
            Step::Wipe { node } => self.nodes[node] = self.new_incarnation(),
        }
    }

    /// Returns the clusters that still have at least one member.
    fn live_clusters(&self) -> Vec<&BootstrapAttempt> {
        let formed = self.formed.iter().enumerate();
        let lives = formed.filter(|(cluster, _)| self.nodes.iter().any(|node| node.member == Some(*cluster)));
        lives.map(|(_, attempt)| attempt).collect()
    }
}

fn generate_list_transaction() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        // Pick one or two nodes. Larger sets usually have the same coordinator, so they produce fewer competing
        // attempts.
        5 => (0_usize..4, prop::sample::select(vec![1_u8, 2, 4, 8, 3, 5, 6, 9, 10, 12]))
            .prop_map(|(node, others)| Step::Propose { node, others }),
        8 => (0_usize..4, 0_usize..5).prop_map(|(node, of)| Step::RequestReservation { node, of }),
        5 => (0_usize..4).prop_map(|node| Step::BeginInitialize { node }),
        5 => (0_usize..4).prop_map(|node| Step::FinishInitialize { node }),
        1 => (0_usize..4, 0_usize..4).prop_map(|(node, to)| Step::Replicate { node, to }),
        1 => (0_usize..4).prop_map(|node| Step::Restart { node }),
        1 => (0_usize..4).prop_map(|node| Step::Wipe { node }),
    ];
    prop::collection::vec(step, 1..120)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_size::choose(200, 1500)))]

    #[test]
    fn two_clusters_never_share_an_incarnation(steps in generate_list_transaction()) {
        let mut world = World::new();
        let mut granted = BTreeMap::new();
        for step in &steps {
            world.step(step, &mut granted);
            let alive = world.live_clusters();
            for (at, one) in alive.iter().enumerate() {
                for other in &alive[at + 1..] {
                    let shared = one.voters.iter().find(|voter| {
                        other.voters.contains(voter) && world.position_of(voter.id).is_some()
                    });
                    prop_assert!(shared.is_none(), "{one:?} and {other:?}");
                }
            }
        }
    }
}
