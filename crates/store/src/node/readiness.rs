//! Determines whether a node has caught up after its startup, and can serve requests.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::member::Leadership;
use crate::node::components::Components;
use crate::raft::RaftNode;
use crate::state::NodeState;

/// Remembers whether the node has become ready. Clones share that state.
#[derive(Clone)]
pub(super) struct Readiness {
    raft_node: Arc<RaftNode>,
    state: Arc<NodeState>,
    committed_at_start: u64,
    has_been_ready: Arc<AtomicBool>,
}

impl Readiness {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            state: components.state.clone(),
            committed_at_start: components.committed_at_start,
            has_been_ready: Arc::default(),
        }
    }

    /// Returns whether this node knows a leader and has applied everything that it knew to be committed at startup.
    ///
    /// A leader is ready once it is [`Leadership::Current`]. A follower is ready once it has applied the first
    /// commit index that the leader reported. A follower that joins as a voter must also have been promoted. Once ready, a
    /// node is unready only while it has no leader. Replication lag does not make the node unready.
    pub(super) fn is_ready(&self) -> bool {
        let Some(leader) = self.raft_node.leader_id() else {
            return false;
        };
        if self.has_been_ready.load(Ordering::Acquire) {
            return true;
        }
        let applied = *self.state.applied.borrow();
        let caught_up = if leader == self.raft_node.id().0 {
            self.raft_node.is_leader(Leadership::Current)
        } else {
            let contact = self.raft_node.last_leader_contact();
            contact.committed > 0 && applied >= contact.first_committed
        };
        let ready = caught_up && applied >= self.committed_at_start && self.raft_node.has_joined();
        if ready {
            self.has_been_ready.store(true, Ordering::Release);
        }
        ready
    }
}
