//! [`RaftStatus`] is a copy of Raft's state, as the rest of the node sees it.

use std::collections::BTreeMap;

use protocol::Position;

use crate::error::Error;
use crate::member::Leadership;
use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::errors::convert_fatal_error;
use crate::raft::proposal::{RaftMetrics, position};
use crate::raft::{RaftNode, membership};

/// A point-in-time view of Raft on this node.
#[derive(Clone, Debug)]
pub(crate) struct RaftStatus {
    pub term: u64,
    /// Whether this node is [`Leadership::Elected`].
    pub is_elected: bool,
    /// The identity of the leader, which may be this node, unless it is presumed to have failed.
    pub leader: Option<u64>,
    /// The term of `leader`. It is later than `term` while Raft waits for this node's disk.
    pub leader_term: u64,
    pub last_log_index: Option<u64>,
    /// The highest index that the cluster is known to have committed.
    pub committed: Option<u64>,
    /// The last entry that Raft considers applied. In quarantine, the database lags behind it.
    pub applied: Option<Position>,
    /// The latest membership in the log, committed or not.
    pub membership: ClusterMembership,
    pub committed_membership: ClusterMembership,
    /// Whether a committed membership change has removed this node.
    pub is_removed: bool,
    /// On the leader, the index through which each follower's log is known to match.
    pub match_indexes: BTreeMap<u64, Option<u64>>,
}

impl RaftStatus {
    /// Returns the index through which the log of the follower `id` is known to match the leader's.
    pub(crate) fn match_index(&self, id: u64) -> Option<u64> {
        *self.match_indexes.get(&id)?
    }
}

impl RaftNode {
    /// Returns the current status. This is too slow for per-request code.
    pub(crate) fn status(&self) -> RaftStatus {
        let metrics = self.metrics();
        let followers = metrics
            .replication
            .iter()
            .flatten()
            .filter(|(id, _)| **id != metrics.id);
        RaftStatus {
            term: metrics.current_term,
            is_elected: self.has_leadership(&metrics, Leadership::Elected),
            leader: self.find_leader(&metrics),
            leader_term: metrics.current_term.max(self.last_leader_contact().term),
            last_log_index: metrics.last_log_index,
            committed: metrics.cluster_committed.map(|id| id.index),
            applied: metrics.last_applied.as_ref().map(position),
            membership: ClusterMembership(metrics.membership_config.clone()),
            committed_membership: ClusterMembership(metrics.committed_membership_config.clone()),
            is_removed: membership::is_removed(&metrics),
            match_indexes: followers.map(|(id, at)| (*id, at.map(|at| at.index))).collect(),
        }
    }

    /// Returns the latest membership in the log, committed or not.
    pub(crate) fn membership(&self) -> ClusterMembership {
        self.with_metrics(|metrics| ClusterMembership(metrics.membership_config.clone()))
    }

    pub(crate) fn term(&self) -> u64 {
        self.with_metrics(|metrics| metrics.current_term)
    }

    /// Returns whether this node is in the committed membership and, if it is configured as a voter, has been promoted.
    pub(crate) fn has_joined(&self) -> bool {
        self.with_metrics(membership::has_joined)
    }

    /// Returns [`Error::Stopped`] if Raft has stopped on this node.
    pub(crate) fn check_running(&self) -> Result<(), Error> {
        self.with_metrics(|metrics| metrics.running_state.as_ref().map_err(convert_fatal_error).copied())
    }

    /// Returns the index of the latest snapshot that Raft knows of, or 0 if there is none.
    pub(crate) fn snapshot_index(&self) -> u64 {
        self.with_metrics(|metrics| metrics.snapshot.map_or(0, |at| at.index))
    }

    /// Waits until [`Self::snapshot_index`] exceeds `index`, or fails with [`Error::Stopped`].
    pub(crate) async fn wait_for_snapshot_after(&self, index: u64) -> Result<(), Error> {
        self.wait_until(|| self.snapshot_index() > index).await
    }

    /// Waits until the log has been purged through `index`, or fails with [`Error::Stopped`].
    pub(crate) async fn wait_for_purge(&self, index: u64) -> Result<(), Error> {
        let is_purged = |metrics: &RaftMetrics| metrics.purged.is_some_and(|at| at.index >= index);
        self.wait_until(|| self.with_metrics(is_purged)).await
    }

    /// Waits until `condition` is true, or fails with [`Error::Stopped`]. The condition is checked whenever Raft's state
    /// changes, e.g. when entries are applied.
    pub(crate) async fn wait_until(&self, condition: impl Fn() -> bool) -> Result<(), Error> {
        let reached = self.wait_for_metrics(|_| condition().then_some(())).await;
        reached.ok_or_else(|| Error::Stopped("consensus has stopped".to_owned()))
    }
}
