//! Replaces this node's database with the leader's, and then resets the change feed.

use std::sync::Arc;
use std::time::Duration;

use common::Backoff;
use tracing::warn;

use crate::database::Databases;
use crate::error::error_chain;
use crate::health::ReplicaHealth;
use crate::node::admission::Admission;
use crate::node::components::Components;
use crate::raft::dialer::AbortOnDrop;
use crate::raft::replication::database_transfers::DatabaseTransfers;
use crate::raft::{RaftNode, control};

/// Initial delay after a failed resync. It doubles with each further failure.
const RESYNC_BACKOFF_MIN: Duration = Duration::from_secs(1);

const RESYNC_BACKOFF_MAX: Duration = Duration::from_secs(30);

pub(super) struct Repair {
    raft_node: Arc<RaftNode>,
    database_transfers: Arc<DatabaseTransfers>,
    health: Arc<ReplicaHealth>,
    databases: Arc<Databases>,
    admission: Admission,
    /// Ends together with this struct, because `Node::shutdown` waits for a partial database to be removed.
    resync_task: Option<AbortOnDrop<()>>,
}

impl Repair {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            database_transfers: components.consensus.database_transfers.clone(),
            health: components.health.clone(),
            databases: components.databases.clone(),
            admission: components.admission.clone(),
            resync_task: None,
        }
    }

    /// Starts a resync if this node is quarantined, or is blocked on an entry that the leader has applied.
    pub(super) fn resync_if_needed(&mut self) {
        let quarantine = &self.health.quarantine;
        if !quarantine.is_active() && !self.admission.should_step_down() {
            return;
        }
        quarantine.persist(self.databases.current().number());
        if needs_resync(&self.raft_node) && self.resync_task.as_ref().is_none_or(|task| task.0.is_finished()) {
            let task = resync(self.raft_node.clone(), self.database_transfers.clone());
            self.resync_task = Some(AbortOnDrop(tokio::spawn(task)));
        }
    }

    /// Requests that the leader reset the change feed, if this node's quarantine has ended without a reset. After a
    /// failure, the next call tries again.
    pub(super) async fn reset_feed_if_pending(&self) {
        let count = self.health.pending_feed_reset.count();
        if count == 0 || self.health.is_quarantined() {
            return;
        }
        let Some(leader) = self.raft_node.leader() else { return };
        match control::request_feed_reset(&self.raft_node, &leader).await {
            Ok(()) => self.health.pending_feed_reset.clear(count),
            Err(error) => warn!(%error, "could not reset the change feed after this node's quarantine; will retry"),
        }
    }
}

/// Returns whether this node should replace its database: either the node is quarantined, or it is blocked on an entry
/// that the leader has applied.
fn needs_resync(raft_node: &RaftNode) -> bool {
    let peers = raft_node.health.peers();
    let has_leader_applied = |index| {
        let report = raft_node.leader().and_then(|leader| peers.get(leader.id));
        report.is_some_and(|report| report.has_applied(index))
    };
    raft_node.health.is_quarantined()
        || raft_node
            .state
            .apply_wait
            .blocked_index()
            .is_some_and(has_leader_applied)
}

/// Resyncs from the leader, retrying with exponential backoff until it succeeds or is no longer needed.
async fn resync(raft_node: Arc<RaftNode>, transfers: Arc<DatabaseTransfers>) {
    let mut backoff = Backoff::new(RESYNC_BACKOFF_MIN, RESYNC_BACKOFF_MAX);
    while needs_resync(&raft_node) {
        let delay = backoff.next_delay();
        if let Some(leader) = raft_node.leader().filter(|leader| leader.id != raft_node.id()) {
            let Err(error) = transfers.resync(&leader).await else {
                return;
            };
            let error = error_chain(&error);
            warn!(leader = %leader.name, error, again_in = ?delay, "could not resync from leader");
        }
        tokio::time::sleep(delay).await;
    }
}
