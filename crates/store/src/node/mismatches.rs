//! Passes the entries that had another result than on the leader from the applier to the node's health state.

use std::sync::{Arc, OnceLock};

use apply::{Mismatch, MismatchRecorder};

use crate::health::ReplicaHealth;
use crate::health::unreproduced::OwnMembership;
use crate::member::NodeId;
use crate::raft::ClusterMembership;

pub(super) struct NodeMismatchRecorder {
    health: Arc<ReplicaHealth>,
    id: OnceLock<NodeId>,
}

impl NodeMismatchRecorder {
    pub(super) fn new(health: Arc<ReplicaHealth>) -> Self {
        Self {
            health,
            id: OnceLock::new(),
        }
    }

    /// Sets the node's identity, which a cluster recovery changes after the applier has been created.
    pub(super) fn set_id(&self, id: NodeId) {
        self.id.get_or_init(|| id);
    }
}

impl MismatchRecorder for NodeMismatchRecorder {
    fn record_mismatch(&self, mismatch: Mismatch) -> Result<(), sqlite::Error> {
        let membership = match (ClusterMembership::decode(&mismatch.membership), self.id.get()) {
            (Ok(members), Some(id)) if !members.contains(id.0) => OwnMembership::NotYetJoined,
            _ => OwnMembership::Member,
        };
        self.health.record_mismatch(&mismatch, membership)
    }
}
