//! Decides how long the log is retained for followers that are behind, and enforces the disk budget.
//!
//! Each snapshot requests a purge of the log. Two things can delay it:
//!
//! * The receiver of a database transfer needs the entries that follow its copy ([`crate::raft::snapshot::outgoing`]).
//! * openraft postpones a purge while it is sending any of the affected entries to a follower.
//!
//! Both delays are limited by the size of the retained entries, never by their number or their age.

use std::sync::Arc;

use raft_log::{Log, LogStatus};
use tracing::warn;

use crate::database::Databases;
use crate::health::ReplicaHealth;
use crate::node::components::Components;
use crate::raft::RaftNode;
use crate::raft::replication::compaction::LogCompaction;
use crate::raft::replication::database_transfers::DatabaseTransfers;

#[cfg(test)]
mod tests;

/// A slow follower may delay a purge by this many bytes even if the database is smaller. Beyond the size of the
/// database, it is cheaper to send the database.
const SLOW_FOLLOWER_BYTES_MIN: u64 = 256 * 1024 * 1024;

pub(super) struct Retention {
    raft_node: Arc<RaftNode>,
    compaction: Arc<LogCompaction>,
    database_transfers: Arc<DatabaseTransfers>,
    health: Arc<ReplicaHealth>,
    log: Log,
    databases: Arc<Databases>,
}

impl Retention {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            compaction: components.consensus.compaction.clone(),
            database_transfers: components.consensus.database_transfers.clone(),
            health: components.health.clone(),
            log: components.log.clone(),
            databases: components.databases.clone(),
        }
    }

    /// Releases the disk space that is no longer needed or that exceeds the budget. Called several times per second.
    pub(super) fn review(&self) {
        let databases = &self.databases;
        let log = self.log.status();
        let outgoing = &self.compaction.outgoing;
        outgoing.record_log_usage(|entries| estimate_bytes(&log, entries));
        databases.budget.enforce();
        if self.health.is_quarantined() {
            outgoing.discard_all();
        }
        outgoing.review(&self.raft_node.status(), databases);
        self.database_transfers.incoming.remove_abandoned();
        self.limit_retention_for_slow_followers(&log);
    }

    /// Stops retaining the log for followers that are too slow. Those followers receive a snapshot instead. A follower
    /// that never catches up would otherwise postpone the purge forever.
    fn limit_retention_for_slow_followers(&self, log: &LogStatus) {
        let outgoing = &self.compaction.outgoing;
        let purge_target = outgoing.purged_through();
        let purged = log.purged.map_or(0, |at| at.index);
        let bytes = estimate_bytes(log, purge_target.saturating_sub(purged));
        let bytes_max = || {
            let database_bytes = std::fs::metadata(self.databases.path()).map_or(0, |metadata| metadata.len());
            let remaining_bytes = self.databases.budget.status().remaining_bytes();
            database_bytes.max(SLOW_FOLLOWER_BYTES_MIN).min(remaining_bytes)
        };
        // A pause of all writes waits for the purge, and every voter has the entries by then.
        let is_too_slow = bytes > 0 && (self.raft_node.state.applier.pauses_writes() || bytes > bytes_max());
        if is_too_slow && outgoing.retain_from() == 0 {
            warn!(
                purge_target,
                purged,
                "a slow follower is preventing the log from being purged; the follower will receive a snapshot instead"
            );
        }
        outgoing.set_retain_from(if is_too_slow { purge_target } else { 0 });
    }
}

/// Estimates the size of a number of `entries` in the log, from their average size.
fn estimate_bytes(log: &LogStatus, entries: u64) -> u64 {
    let index = |at: Option<protocol::Position>| at.map_or(0, |at| at.index);
    let log_entries = index(log.last).saturating_sub(index(log.purged)).max(1);
    let bytes = u128::from(log.disk_bytes) * u128::from(entries.min(log_entries)) / u128::from(log_entries);
    u64::try_from(bytes).unwrap_or(u64::MAX)
}
