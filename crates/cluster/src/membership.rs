//! Determines from a node's own log whether the node is a cluster member.
//!
//! The log may be out of date. For example, a node that was removed while it was down still finds itself in its log.

use service::peers::{PeerError, Standing};
use store::Node;
use store::member::Peer;

/// Returns whether this node is a member at its current address, according to its own log.
pub(crate) fn is_member(node: &Node) -> bool {
    node.membership()
        .members()
        .iter()
        .any(|member| member.peer == *node.peer())
}

/// Like [`is_member`], but also true if this node has moved, and waits for a leader to admit it at its new address.
pub(crate) fn is_member_at_any_address(node: &Node) -> bool {
    let is_former = |peer: &Peer| {
        node.membership()
            .former_member()
            .is_some_and(|former| former.id == peer.id)
    };
    is_member(node) || node.membership().members().iter().any(|member| is_former(&member.peer))
}

/// Returns whether this node is the only member of its cluster.
pub(crate) fn is_single_node(node: &Node) -> bool {
    let me = node.peer();
    let members = node.membership().members();
    node.membership().is_initialized() && members.iter().all(|member| member.peer.id == me.id) && !members.is_empty()
}

/// Returns whether this node is a voter, and no other member is.
pub(crate) fn is_only_voter(node: &Node) -> bool {
    let members = node.membership().members();
    let voters = members.iter().filter(|member| member.is_active_voter());
    voters.map(|member| member.peer.id).eq([node.peer().id])
}

/// Returns this node's place in its cluster, as it reports it to a probe.
pub(crate) fn standing(node: &Node) -> Standing {
    if is_single_node(node) {
        Standing::OnlyMember
    } else if is_member_at_any_address(node) {
        Standing::Member
    } else {
        Standing::NotMember
    }
}

/// Returns whether this node is a member, and `error` only shows that an address belongs to another cluster. A member
/// reports such an address, but keeps running.
pub(crate) fn is_foreign_to_member(node: &Node, error: &PeerError) -> bool {
    error.foreign_cluster_id().is_some() && is_member(node)
}
