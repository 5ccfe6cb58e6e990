//! Interprets openraft's memberships and metrics, e.g. who the voters are and whether this node has joined.

use std::collections::BTreeSet;

use openraft::ServerState;

use crate::member::{ClusterMember, NodeId, Peer};
use crate::raft::proposal::{MemberRecord, Membership, RaftMetrics};

/// Returns the members, sorted by name.
pub(super) fn members(membership: &Membership) -> Vec<ClusterMember> {
    let voters: BTreeSet<u64> = membership.voter_ids().collect();
    let mut members: Vec<ClusterMember> = membership
        .nodes()
        .map(|(id, record)| ClusterMember {
            peer: peer(*id, record),
            voter: record.voter,
            catching_up: record.voter && !voters.contains(id),
        })
        .collect();
    members.sort_by(|a, b| a.peer.name.cmp(&b.peer.name));
    members
}

/// Returns the cluster ID, or 0 if the membership is empty.
pub(super) fn cluster_id(membership: &Membership) -> u64 {
    membership.nodes().next().map_or(0, |(_, record)| record.cluster)
}

/// Builds a [`Peer`] from a member's ID and membership record.
pub(super) fn peer(id: u64, record: &MemberRecord) -> Peer {
    Peer {
        id: NodeId(id),
        name: record.name.clone(),
        address: record.address.clone(),
    }
}

/// Returns whether openraft considers this node the leader. That is less than `Leadership::Elected`.
///
/// openraft still reports a node as its own leader after the node was removed or shut down, so this function also
/// checks that the node's Raft role (openraft's server state) is leader.
pub(super) fn is_openraft_leader(metrics: &RaftMetrics) -> bool {
    metrics.current_leader == Some(metrics.id) && metrics.state == ServerState::Leader
}

/// Returns whether there are no voters other than this node.
pub(super) fn is_only_voter(metrics: &RaftMetrics) -> bool {
    // This runs for every request, so avoid `voter_ids`, which allocates a set.
    let configs = metrics.membership_config.membership().get_joint_config();
    configs.iter().flatten().all(|id| *id == metrics.id)
}

/// Returns the highest value that a quorum of voters has reached, or `None` if there are no voters.
pub(super) fn quorum_value<T: Ord>(membership: &Membership, value_of: impl Fn(u64) -> T) -> Option<T> {
    let reached_by_majority = |voters: &BTreeSet<u64>| {
        let mut values: Vec<T> = voters.iter().map(|id| value_of(*id)).collect();
        values.sort_unstable();
        values.into_iter().rev().nth(voters.len() / 2)
    };
    let configs = membership.get_joint_config();
    configs.iter().map(reached_by_majority).min().flatten()
}

/// Returns the leader according to openraft's metrics. Returns `None` if the metrics name this node but [`is_openraft_leader`]
/// is false.
pub(super) fn leader(metrics: &RaftMetrics) -> Option<Peer> {
    let id = metrics.current_leader?;
    if id == metrics.id && !is_openraft_leader(metrics) {
        return None;
    }
    let record = metrics.membership_config.membership().get_node(&id)?;
    Some(peer(id, record))
}

/// Returns the index through which a node's log is known to match the leader's.
pub(super) fn match_index(metrics: &RaftMetrics, id: u64) -> Option<u64> {
    let replication = metrics.replication.as_ref()?;
    replication.get(&id)?.as_ref().map(|at| at.index)
}

/// Returns whether this node is in the committed membership and, if it is configured as a voter, has been promoted.
pub(super) fn has_joined(metrics: &RaftMetrics) -> bool {
    let membership = metrics.committed_membership_config.membership();
    let is_voter = || {
        membership
            .get_joint_config()
            .iter()
            .all(|set| set.contains(&metrics.id))
    };
    membership
        .get_node(&metrics.id)
        .is_some_and(|record| !record.voter || is_voter())
}

/// Returns whether a committed membership change has removed this node.
pub(super) fn is_removed(metrics: &RaftMetrics) -> bool {
    let membership = metrics.committed_membership_config.membership();
    membership.nodes().next().is_some() && membership.get_node(&metrics.id).is_none()
}

/// Returns whether the latest membership in the log lists this node as a voter, or as a voter that is catching up.
pub(super) fn is_listed_as_voter(metrics: &RaftMetrics) -> bool {
    let record = metrics.membership_config.get_node(&metrics.id);
    record.is_some_and(|record| record.voter)
}
