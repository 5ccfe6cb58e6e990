//! Tests for choosing a process's identity from the contents of its data directory.

use std::path::PathBuf;

use super::*;
use crate::member::ClusterMember;

fn make_identity(id: u64, address: &str, former: Option<u64>) -> NodeIdentity {
    NodeIdentity {
        id,
        address: address.to_owned(),
        salt: 1,
        former: former.map(|id| FormerIdentity {
            id,
            name: "n1".to_owned(),
            address: "old".to_owned(),
        }),
        former_clusters: Vec::new(),
    }
}

/// Builds a membership from IDs and addresses. The first `voters` members are voters, and node 1 is named `n1`.
fn make_membership(members: &[(u64, &str)], voters: usize) -> ClusterMembership {
    let member = |(place, (id, address)): (usize, &(u64, &str))| ClusterMember {
        peer: Peer {
            id: NodeId(*id),
            name: format!("n{id}"),
            address: (*address).to_owned(),
        },
        voter: place < voters,
        catching_up: false,
    };
    let members: Vec<ClusterMember> = members.iter().enumerate().map(member).collect();
    ClusterMembership::new(0, &members).expect("there is a voter")
}

fn decide_identity_for(
    identity: &NodeIdentity,
    membership: Option<&ClusterMembership>,
    name: &str,
    address: &str,
) -> IdentityDecision {
    let config = Config::new(PathBuf::new(), name.to_owned(), address.to_owned());
    decide_identity(identity, membership, &config)
}

#[test]
fn member_keeps_its_identity_only_at_the_same_address() {
    let three = make_membership(&[(1, "old"), (2, "b"), (3, "c")], 3);
    let before = FormerIdentity {
        id: 1,
        name: "n1".to_owned(),
        address: "old".to_owned(),
    };
    let first = make_identity(1, "old", None);
    assert_eq!(
        decide_identity_for(&first, Some(&three), "n1", "old"),
        IdentityDecision::Member(1)
    );
    let copied = decide_identity_for(&first, Some(&three), "n1", "new");
    assert_eq!(copied, IdentityDecision::New(Some(before.clone())));
    assert_eq!(
        decide_identity_for(&first, Some(&three), "n9", "new"),
        copied,
        "the name makes no difference"
    );
    assert_eq!(
        decide_identity_for(&first, Some(&three), "n9", "old"),
        IdentityDecision::Renamed("n1".to_owned())
    );

    // The node has generated a new identity, but has not joined with it yet.
    let generated = make_identity(9, "new", Some(1));
    assert_eq!(
        decide_identity_for(&generated, Some(&three), "n1", "new"),
        IdentityDecision::NotJoined
    );
    assert_eq!(
        decide_identity_for(&generated, Some(&three), "n1", "old"),
        IdentityDecision::Member(1),
        "back at the old address"
    );
    assert_eq!(
        decide_identity_for(&generated, Some(&three), "n1", "third"),
        IdentityDecision::New(Some(before))
    );
    // The node has joined with its new identity.
    let replaced = make_membership(&[(2, "b"), (3, "c"), (9, "new")], 3);
    assert_eq!(
        decide_identity_for(&generated, Some(&replaced), "n9", "new"),
        IdentityDecision::Member(9)
    );
    assert!(matches!(
        decide_identity_for(&generated, Some(&replaced), "n9", "old"),
        IdentityDecision::New(Some(_))
    ));
}

#[test]
fn sole_voter_can_change_its_address_and_name() {
    let single_voter = make_membership(&[(1, "old"), (2, "replica")], 1);
    let first = make_identity(1, "old", None);
    let moved = decide_identity_for(&first, Some(&single_voter), "n9", "new");
    assert!(matches!(moved, IdentityDecision::Moved(before) if before.address == "old"));
    assert_eq!(
        decide_identity_for(&first, Some(&single_voter), "n9", "old"),
        IdentityDecision::Member(1)
    );
    // Only a cluster's sole voter keeps its identity at a new address. The read replica gets a new identity.
    assert!(matches!(
        decide_identity_for(&make_identity(2, "replica", None), Some(&single_voter), "n2", "new"),
        IdentityDecision::New(Some(_))
    ));
}

#[test]
fn non_member_identity_is_also_bound_to_its_address() {
    // The identity is bound to its address even before the node is a member, because the node may already have agreed
    // to bootstrap a cluster with this identity.
    let first = make_identity(1, "old", None);
    assert_eq!(
        decide_identity_for(&first, None, "n1", "old"),
        IdentityDecision::NotJoined
    );
    assert_eq!(
        decide_identity_for(&first, None, "n1", "new"),
        IdentityDecision::New(None)
    );
}
