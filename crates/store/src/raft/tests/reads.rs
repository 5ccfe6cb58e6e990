//! Tests which voters confirm a leader, which reads share a round, and which index they wait for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::Position;

use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::floors::{Floor, Floors};
use crate::raft::messages::TermReport;
use crate::raft::proposal::{MemberRecord, Membership, StoredMembership};
use crate::raft::read::confirmation::choose_read_index;
use crate::raft::read::quorum::ReadQuorum;
use crate::raft::read::rounds::RoundAssignments;
use crate::raft::terms::TermStart;

const TERM: u64 = 5;

/// The floor of node 2.
const FLOOR: Position = Position { term: TERM, index: 40 };

const REPORT: TermReport = TermReport {
    term: TERM,
    last_log: Some(FLOOR),
    is_intact: true,
};

/// Begins a count on node 1. The members are the nodes 1 to 6, and `voters` has two sets if the membership is joint.
fn make_quorum(voters: &[&[u64]]) -> ReadQuorum {
    let voters = voters.iter().map(|ids| BTreeSet::from_iter(ids.iter().copied()));
    let nodes = BTreeMap::from_iter((1..=6).map(|id| (id, MemberRecord::default())));
    let membership = Membership::new(voters.collect(), nodes).unwrap();
    let membership = ClusterMembership(Arc::new(StoredMembership::new(None, membership)));
    let mut floors = Floors::default();
    floors.raise([Floor {
        voter: 2,
        position: FLOOR,
    }]);
    ReadQuorum::new(1, TERM, membership, floors)
}

fn is_confirmed_by(voters: &[&[u64]], members: &[u64]) -> bool {
    let mut quorum = make_quorum(voters);
    for member in members {
        quorum.record(*member, REPORT);
    }
    quorum.is_reached()
}

#[test]
fn leader_needs_a_majority_of_distinct_voters() {
    assert!(is_confirmed_by(&[&[1]], &[]));
    assert!(!is_confirmed_by(&[&[1, 2, 3]], &[]));
    assert!(is_confirmed_by(&[&[1, 2, 3]], &[2]));
    assert!(!is_confirmed_by(&[&[1, 2, 3, 4]], &[2]));
    assert!(!is_confirmed_by(&[&[1, 2, 3, 4, 5]], &[1, 2, 2]));
    assert!(is_confirmed_by(&[&[1, 2, 3, 4, 5]], &[2, 5]));
}

#[test]
fn read_replicas_strangers_and_a_removed_leader_do_not_count() {
    assert!(!is_confirmed_by(&[&[1, 2, 3]], &[4, 5, 6, 7]));
    assert!(!is_confirmed_by(&[&[2, 3, 4]], &[2]));
    assert!(is_confirmed_by(&[&[2, 3, 4]], &[2, 3]));
}

#[test]
fn joint_membership_needs_a_majority_of_both_halves() {
    let joint: &[&[u64]] = &[&[1, 2, 3], &[1, 3, 4]];
    assert!(!is_confirmed_by(joint, &[2]));
    assert!(!is_confirmed_by(joint, &[4]));
    assert!(is_confirmed_by(joint, &[2, 4]));
    assert!(is_confirmed_by(joint, &[3]));

    let mut quorum = make_quorum(joint);
    quorum.record(2, REPORT);
    let missing = quorum.list_missing_voters().into_iter().map(|voter| voter.id.0);
    assert_eq!(Vec::from_iter(missing), [3, 4]);
}

#[test]
fn voter_in_another_term_or_with_lost_data_does_not_count() {
    let mut quorum = make_quorum(&[&[1, 2, 3]]);
    for report in [
        TermReport { term: 4, ..REPORT },
        TermReport { term: 6, ..REPORT },
        TermReport {
            is_intact: false,
            ..REPORT
        },
        TermReport {
            last_log: Some(Position { index: 39, ..FLOOR }),
            ..REPORT
        },
    ] {
        assert!(!quorum.record(2, report) && !quorum.is_reached(), "{report:?}");
    }
    assert!(quorum.record(2, REPORT) && quorum.is_reached());
}

#[test]
fn round_serves_only_the_reads_that_arrived_before_it_started() {
    let mut rounds = RoundAssignments::new();
    let first = rounds.add('a').unwrap();
    assert_eq!(rounds.add('b'), None);
    rounds.start(first);
    let second = rounds.add('c').unwrap();
    rounds.start(second);
    let third = rounds.add('d').unwrap();
    // A round starts again after a panic.
    rounds.start(first);
    assert_eq!(rounds.add('e'), None);
    assert_eq!(rounds.finish(second), ['c']);
    assert_eq!(rounds.finish(first), ['a', 'b']);
    assert_eq!(rounds.finish(third), ['d', 'e']);
}

#[test]
fn read_index_is_never_below_the_first_entry_of_the_term() {
    let start = TermStart {
        term: TERM,
        leadership_id: 1,
        previous: Position { term: 4, index: 30 },
    };
    let inherited = Position { term: 4, index: 20 };
    assert_eq!(choose_read_index(TERM, inherited, Some(start)), Some(31));
    assert_eq!(choose_read_index(TERM, inherited, None), None);
    assert_eq!(choose_read_index(TERM, FLOOR, Some(start)), Some(40));
}
