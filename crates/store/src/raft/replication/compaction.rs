//! Requests snapshots and log purges from openraft, whose own policies for both are disabled.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use crate::error::Error;
use crate::raft::errors::convert_fatal_error;
use crate::raft::node::RaftNode;
use crate::raft::proposal::RaftMetrics;
use crate::raft::snapshot::outgoing::OutgoingTransfers;

/// Compacts the log of one node.
pub(crate) struct LogCompaction {
    pub(in crate::raft) node: Arc<RaftNode>,
    /// The copies of the database that this node is sending, and the log entries that it retains for their receivers.
    pub outgoing: Arc<OutgoingTransfers>,
    /// The highest purge that was requested for disk space, for memory or explicitly, or 0. Unlike a routine purge, such
    /// a *forced* purge can include entries that a sole voter has only in its WAL.
    pub forced_through: AtomicU64,
    /// The highest forced purge after whose request a sole voter has found its WAL intact, or 0.
    pub verified_through: AtomicU64,
}

impl LogCompaction {
    /// Requests a snapshot at the applied index, without waiting for it to complete.
    pub(crate) async fn trigger_snapshot(&self) -> Result<(), Error> {
        self.node
            .raft
            .trigger()
            .snapshot()
            .await
            .map_err(|error| convert_fatal_error(&error))
    }

    /// Requests a log purge through `index`, which must be covered by a snapshot. Only `Snapshots::purge_log` may call
    /// this method, because it checks that no restart needs the entries.
    pub(crate) async fn trigger_purge(&self, index: u64) -> Result<(), Error> {
        self.node
            .raft
            .trigger()
            .purge_log(index)
            .await
            .map_err(|error| convert_fatal_error(&error))
    }

    /// Returns the index of the latest snapshot that Raft knows of, or 0 if there is none.
    pub(crate) fn snapshot_index(&self) -> u64 {
        self.node
            .with_metrics(|metrics| metrics.snapshot.map_or(0, |at| at.index))
    }

    /// Waits until [`Self::snapshot_index`] exceeds `index`, or fails with [`Error::Stopped`].
    pub(crate) async fn wait_for_snapshot_after(&self, index: u64) -> Result<(), Error> {
        self.node.wait_until(|| self.snapshot_index() > index).await
    }

    /// Waits until the log has been purged through `index`, or fails with [`Error::Stopped`].
    pub(crate) async fn wait_for_purge(&self, index: u64) -> Result<(), Error> {
        let is_purged = |metrics: &RaftMetrics| metrics.purged.is_some_and(|at| at.index >= index);
        self.node.wait_until(|| self.node.with_metrics(is_purged)).await
    }
}
