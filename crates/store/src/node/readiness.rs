//! Determines whether a node has caught up after its startup, and can serve requests.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use protocol::version::ClusterVersion;
use tokio::sync::watch;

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
    cluster_version_max: ClusterVersion,
    has_attempted_upgrade: watch::Sender<bool>,
    has_been_ready: Arc<AtomicBool>,
}

impl Readiness {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            state: components.state.clone(),
            committed_at_start: components.committed_at_start,
            cluster_version_max: components.config.cluster_version_max,
            has_attempted_upgrade: watch::Sender::new(false),
            has_been_ready: Arc::default(),
        }
    }

    /// Records that this node has tried to raise the cluster version. It becomes ready even if the attempt has failed,
    /// e.g. because another member runs the previous release, or the disk is full.
    pub(super) fn record_upgrade_attempt(&self) {
        self.has_attempted_upgrade.send_replace(true);
    }

    /// Waits until this node is ready or has stopped.
    pub(super) async fn wait(&self) {
        let mut attempts = self.has_attempted_upgrade.subscribe();
        loop {
            tokio::select! {
                biased;
                _ = self.raft_node.wait_until(|| self.is_ready()) => return,
                _ = attempts.changed() => {}
            }
        }
    }

    /// Returns whether this node knows a leader and has applied everything that it knew to be committed at startup.
    ///
    /// A leader is ready once it is [`Leadership::Current`], and has raised the cluster version if it can. A follower is
    /// ready once it has applied the first commit index that the leader reported. A follower that joins as a voter must
    /// also have been promoted. Once ready, a node is unready only while it has no leader. Replication lag does not make
    /// the node unready.
    pub(super) fn is_ready(&self) -> bool {
        let Some(leader) = self.raft_node.leader_id() else {
            return false;
        };
        if self.has_been_ready.load(Ordering::Acquire) {
            return true;
        }
        let applied = *self.state.applied.borrow();
        let caught_up = if leader == self.raft_node.id().0 {
            let is_upgraded = self.state.applier.cluster_version() >= self.cluster_version_max;
            self.raft_node.is_leader(Leadership::Current) && (is_upgraded || *self.has_attempted_upgrade.borrow())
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
