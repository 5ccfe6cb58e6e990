//! Decides how long the log is retained for followers that are behind, and enforces the disk budget.
//!
//! After each snapshot, [`super::maintenance`] requests a purge of the log. Two things can delay it:
//!
//! * The receiver of a database transfer needs the entries that follow its copy ([`crate::raft::snapshot::outgoing`]).
//! * openraft postpones a purge while it is sending any of the affected entries to a follower.
//!
//! Both delays are limited by the size of the retained entries, never by their number or their age.

use std::sync::Arc;

use raft_log::LogStatus;
use tracing::{debug, warn};

use crate::node::Inner;
use crate::raft::RaftStatus;

#[cfg(test)]
mod tests;

/// A slow follower may delay a purge by this many bytes even if the database is smaller. Beyond the size of the
/// database, it is cheaper to send the database.
const SLOW_FOLLOWER_BYTES_MIN: u64 = 256 * 1024 * 1024;

/// Releases the disk space that is no longer needed or that exceeds the budget. Called several times per second.
pub(super) fn review(inner: &Inner, status: &RaftStatus) {
    let databases = &inner.databases;
    let log = inner.log.status();
    let outgoing = &inner.raft_node.outgoing;
    outgoing.record_log_usage(|entries| estimate_bytes(&log, entries));
    databases.budget.enforce();
    if inner.health.is_quarantined() {
        outgoing.discard_all();
    }
    outgoing.review(status, databases);
    inner
        .raft_node
        .incoming
        .remove_abandoned(databases, inner.environment.runner);
    limit_retention_for_slow_followers(inner, &log);
}

/// Estimates the size of a number of `entries` in the log, from their average size.
fn estimate_bytes(log: &LogStatus, entries: u64) -> u64 {
    let index = |at: Option<protocol::Position>| at.map_or(0, |at| at.index);
    let log_entries = index(log.last).saturating_sub(index(log.purged)).max(1);
    let bytes = u128::from(log.disk_bytes) * u128::from(entries.min(log_entries)) / u128::from(log_entries);
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

/// Stops retaining the log for followers that are too slow. Those followers receive a snapshot instead. A follower that
/// never catches up would otherwise postpone the purge forever.
fn limit_retention_for_slow_followers(inner: &Inner, log: &LogStatus) {
    let purge_target = inner.raft_node.outgoing.purged_through();
    let purged = log.purged.map_or(0, |at| at.index);
    let bytes = estimate_bytes(log, purge_target.saturating_sub(purged));
    let bytes_max = || {
        let database_bytes = std::fs::metadata(inner.databases.path()).map_or(0, |metadata| metadata.len());
        let remaining_bytes = inner.databases.budget.status().remaining_bytes();
        database_bytes.max(SLOW_FOLLOWER_BYTES_MIN).min(remaining_bytes)
    };
    let is_too_slow = bytes > 0 && bytes > bytes_max();
    if is_too_slow && inner.state.retain_from() == 0 {
        warn!(
            purge_target,
            purged,
            "a slow follower is preventing the log from being purged; the follower will receive a snapshot instead"
        );
    }
    inner.state.set_retain_from(if is_too_slow { purge_target } else { 0 });
}

/// Continues a purge that a transfer has delayed.
pub(super) async fn catch_up_on_purges(inner: Arc<Inner>) {
    if inner.health.is_quarantined() {
        return;
    }
    if let Err(error) = inner.snapshots.purge_log().await {
        // Raft has stopped, which `maintenance::stop_on_raft_exit` reports.
        debug!(%error, "could not purge the log");
    }
}
