//! Determines from a node's own log whether the node is a cluster member.
//!
//! The log may be out of date. For example, a node that was removed while it was down still finds itself in its log.

use store::Node;
use store::member::Peer;

/// Returns whether this node is a member at its current address, according to its own log.
pub(crate) fn is_member(node: &Node) -> bool {
    node.members().iter().any(|member| member.peer == *node.peer())
}

/// Like [`is_member`], but also true if this node has moved, and waits for a leader to admit it at its new address.
pub(crate) fn is_member_at_any_address(node: &Node) -> bool {
    let is_former = |peer: &Peer| node.former_member().is_some_and(|former| former.id == peer.id);
    is_member(node) || node.members().iter().any(|member| is_former(&member.peer))
}

/// Returns whether this node is the only member of its cluster.
pub(crate) fn is_single_node(node: &Node) -> bool {
    let me = node.peer();
    let members = node.members();
    node.is_initialized() && members.iter().all(|member| member.peer.id == me.id) && !members.is_empty()
}
