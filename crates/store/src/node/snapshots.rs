//! Takes Raft snapshots, and purges the entries that they cover from the log.
//!
//! Invariants:
//!
//! * A snapshot only makes the applied index durable. It copies no data.
//! * `Snapshots::purge_log` requests every purge, and requests none while a WAL frame is corrupt. A restart drops that
//!   frame and all later commits, which only the log can then bring back. Raft's storage cannot enforce this, because an
//!   error there stops Raft.
//! * A sole voter has no other node to copy. Its routine purges therefore keep every entry since the WAL last restarted,
//!   and the earlier chunks of loads ([`apply::PurgeLimits`]), so they need not read the WAL. Only a *forced* purge, for
//!   disk space, for memory or on request, goes further.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use net::BoxFuture;
use raft_log::Log;
use tracing::debug;

use crate::config::Config;
use crate::database::Databases;
use crate::error::Error;
use crate::member::NodeId;
use crate::node::admission::Admission;
use crate::node::checkpoints::Checkpoints;
use crate::node::components::Components;
use crate::raft::RaftNode;
use crate::raft::replication::compaction::LogCompaction;
use crate::state::NodeState;

#[cfg(test)]
mod tests;

/// Timeout for taking a snapshot, which at worst requires one fdatasync on a slow disk.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(30);

/// Delay before a snapshot is requested again, in case Raft dropped the previous request.
const SNAPSHOT_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Size limit for the trailing entries, which are kept in the log after a snapshot so that followers that lag slightly
/// can catch up. `Config::retained_log_bytes` can raise this limit.
const TRAILING_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// A snapshot is due once this much of the log cannot be purged without one. A node whose disk is too full to apply
/// entries cannot take a snapshot either, so the snapshot must already exist when the node needs the space.
const UNCOVERED_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Takes Raft snapshots on request.
#[derive(Clone)]
pub struct Snapshots {
    config: Arc<Config>,
    compaction: Arc<LogCompaction>,
    admission: Admission,
    checkpoints: Checkpoints,
    state: Arc<NodeState>,
    log: Log,
    raft_node: Arc<RaftNode>,
    databases: Arc<Databases>,
}

impl Snapshots {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            config: components.config.clone(),
            compaction: components.consensus.compaction.clone(),
            admission: components.admission.clone(),
            checkpoints: Checkpoints::new(components),
            state: components.state.clone(),
            log: components.log.clone(),
            raft_node: components.consensus.node.clone(),
            databases: components.databases.clone(),
        }
    }

    /// Returns whether enough entries have been applied since the last snapshot to take a new one.
    pub(super) fn is_due(&self) -> bool {
        let last = self.state.last_snapshot.borrow().index;
        let entries = self.state.applied.borrow().saturating_sub(last);
        let uncovered = self
            .log
            .usage()
            .full_segments
            .into_iter()
            .filter(|segment| segment.last_index > last);
        let uncovered_bytes: u64 = uncovered.map(|segment| segment.bytes).sum();
        entries >= self.config.snapshot_entries || entries > 0 && uncovered_bytes >= UNCOVERED_BYTES_MAX
    }

    /// Takes a snapshot: makes the applied entries durable in SQLite, and purges them from the log except for the last
    /// `trailing` entries (by default, the configured number, or more for a member that is behind). Entries that a running
    /// database transfer needs are kept.
    /// Returns `false` if nothing was applied since the last snapshot. An explicit `trailing` takes effect even then.
    ///
    /// # Errors
    ///
    /// With an explicit `trailing`, returns the error of [`Self::check_can_purge`]. Otherwise the purge is postponed;
    /// see `Self::continue_purge`.
    pub async fn take(&self, trailing: Option<u64>) -> Result<bool, Error> {
        let applied = *self.state.applied.borrow();
        let has_new_entries = self.state.last_snapshot.borrow().index < applied;
        let index = if has_new_entries {
            let index = self.ensure_snapshot(applied).await?;
            debug!(index, "took snapshot");
            index
        } else if trailing.is_some() {
            self.compaction.snapshot_index()
        } else {
            return Ok(false);
        };
        let outgoing = &self.compaction.outgoing;
        if let Some(trailing) = trailing {
            outgoing.stop_retaining_for_catch_up();
            self.force_purge(index.saturating_sub(trailing)).await?;
        } else {
            let retained_entries =
                trailing_entry_count(&self.config, &self.log.status()).max(self.count_entries_for_catch_up(index));
            outgoing.request_purge(index.saturating_sub(retained_entries));
            self.continue_purge().await?;
        }
        Ok(has_new_entries)
    }

    /// Returns whether no other voter has the entries that this node purges.
    fn is_sole_voter(&self) -> bool {
        !self.raft_node.membership().has_other_voters(self.raft_node.id())
    }

    /// Fails with [`Error::CorruptWal`] while the log must not be purged.
    pub fn check_can_purge(&self) -> Result<(), Error> {
        if self.databases.checksums().get().has_corrupt_frame() {
            return Err(Error::CorruptWal);
        }
        Ok(())
    }

    /// Returns how many entries through `index` to retain so that the other members can catch up from the log. Beyond the
    /// size of the database, it is cheaper to send the database. [`super::log_space`] purges these entries anyway if the
    /// node is short of disk space or memory.
    fn count_entries_for_catch_up(&self, index: u64) -> u64 {
        let Some(needed_after) = self.find_lowest_member_index() else {
            return 0;
        };
        let database_bytes = std::fs::metadata(self.databases.path()).map_or(0, |metadata| metadata.len());
        let budget_bytes = self.databases.budget.status().remaining_bytes();
        let bytes_max = database_bytes.min(budget_bytes).min(self.config.catch_up_bytes_max);
        index
            .saturating_sub(needed_after)
            .min(self.log.count_last_records(bytes_max))
    }

    /// Returns the lowest index after which another member may need this node's log. Every voter retains the log, because
    /// it may be the leader when that member returns.
    fn find_lowest_member_index(&self) -> Option<u64> {
        if self.raft_node.is_read_replica() {
            return None;
        }
        let status = self.raft_node.status();
        let peers = self.raft_node.health.peers();
        let purged = self.log.status().purged.map_or(0, |at| at.index);
        let others = status.membership.ids().filter(|id| *id != self.raft_node.id().0);
        let indexes = others.map(|id| {
            let reported = peers.get(NodeId(id)).map(|report| report.applied);
            // A member whose position is unknown may need every entry.
            status.match_index(id).or(reported).unwrap_or(purged)
        });
        // A member that is even further behind needs the database in any case.
        indexes.filter(|index| *index >= purged).min()
    }

    /// Purges the log through `index`, or as far as the latest snapshot allows. Entries that a running database transfer
    /// needs are kept. Returns the index through which the purge was requested.
    pub(super) async fn purge_covered(&self, index: u64) -> Result<u64, Error> {
        let through = index.min(self.compaction.snapshot_index());
        // Without trailing entries, the WAL would have the only copy of the latest writes. A checkpoint moves them to the
        // database file, but a reader, a pending commit or a corrupt page can prevent it.
        if through > self.forced_through().max(self.purge_limit()) {
            self.checkpoints.complete().await;
        }
        self.force_purge(through).await?;
        Ok(through)
    }

    /// Requests a forced purge through `index`, and runs [`Self::purge_log`].
    async fn force_purge(&self, index: u64) -> Result<(), Error> {
        self.compaction.forced_through.fetch_max(index, Ordering::Relaxed);
        self.compaction.outgoing.request_purge(index);
        self.purge_log().await
    }

    fn forced_through(&self) -> u64 {
        self.compaction.forced_through.load(Ordering::Relaxed)
    }

    /// Like [`Self::purge_log`], for a purge that a later call can continue. It waits while the WAL is corrupt, which the
    /// problem `database_corrupt` reports.
    pub(super) async fn continue_purge(&self) -> Result<(), Error> {
        match self.purge_log().await {
            Err(Error::CorruptWal) => Ok(()),
            purged => purged,
        }
    }

    /// Purges the log as far as has been requested, except for the entries that the receivers of transfers need.
    ///
    /// Before a forced purge passes [`Self::purge_limit`], the WAL is verified, and writes wait for that. One verification
    /// covers all earlier requests, because the purge advances in many small steps while a receiver catches up.
    ///
    /// # Errors
    ///
    /// See [`Self::check_can_purge`]. The request then remains for a later call.
    async fn purge_log(&self) -> Result<(), Error> {
        self.check_can_purge()?;
        let outgoing = &self.compaction.outgoing;
        let forced = self.forced_through();
        if forced.min(outgoing.purgeable_through()) > self.purge_limit() && self.checkpoints.verify_wal().await {
            self.check_can_purge()?;
            self.compaction.verified_through.fetch_max(forced, Ordering::Relaxed);
        }
        // Read the load limit first, because a load that ends in between moves from it to the other limit.
        match outgoing.advance_purge(self.load_limit().min(self.purge_limit())) {
            Some(through) => self.compaction.trigger_purge(through).await,
            None => Ok(()),
        }
    }

    /// Returns the index through which the log may be purged without another verification of the WAL.
    ///
    /// A checkpoint without a restart does not raise the limit, because the next startup still reads the copied frames.
    fn purge_limit(&self) -> u64 {
        if !self.is_sole_voter() {
            return u64::MAX;
        }
        let verified = self.compaction.verified_through.load(Ordering::Relaxed);
        let purged = self.compaction.outgoing.purged_through();
        self.state.applier.purge_limits().wal.max(verified).max(purged)
    }

    /// Returns the index through which unfinished loads let the log be purged. A forced purge overrides them.
    fn load_limit(&self) -> u64 {
        if !self.is_sole_voter() {
            return u64::MAX;
        }
        self.state
            .applier
            .purge_limits()
            .unfinished_loads
            .max(self.forced_through())
    }

    /// Returns whether [`Self::purge_limit`] holds back so much of the log that the WAL should restart early. Checkpoints
    /// count only WAL frames, but e.g. an upsert of 2 MB of unchanged rows adds only one frame.
    ///
    /// It should also restart if it has the only copy of a load, because a forced purge has removed the first chunks.
    pub(super) fn needs_wal_restart(&self) -> bool {
        let before_loads = self.state.applier.purge_limits().finished_loads;
        if before_loads < self.compaction.outgoing.purged_through() && self.is_sole_voter() {
            return true;
        }
        // A restart would not release the entries that an unfinished load holds.
        let releasable = self.compaction.outgoing.purgeable_through().min(self.load_limit());
        let held_indexes = self.purge_limit().saturating_add(1)..=releasable;
        let segments = self.log.usage().full_segments.into_iter();
        let held = segments.filter(|segment| held_indexes.contains(&segment.last_index));
        held.map(|segment| segment.bytes).sum::<u64>() > self.config.wal_held_log_bytes_max
    }

    /// Starts to purge the log through `index`, retaining no trailing entries. Aborts the database transfers that need
    /// them.
    pub(super) async fn purge_through(&self, index: u64) -> Result<(), Error> {
        self.ensure_snapshot(index).await?;
        let outgoing = &self.compaction.outgoing;
        outgoing.discard_all();
        outgoing.stop_retaining_for_catch_up();
        self.purge_covered(index).await.map(drop)
    }

    /// Makes the applied entries through `index` durable in SQLite, and waits until they are purged from the log, so that
    /// no node can replay them from this log. Aborts the database transfers that need them.
    ///
    /// # Errors
    ///
    /// See [`Self::check_can_purge`].
    pub fn discard_through(&self, index: u64) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.purge_through(index).await?;
            self.compaction.wait_for_purge(index).await
        })
    }

    /// Ensures that a snapshot exists at index `applied` or later, and returns the snapshot's index.
    pub(super) async fn ensure_snapshot(&self, applied: u64) -> Result<u64, Error> {
        self.admission.check_has_directory()?;
        match tokio::time::timeout(SNAPSHOT_TIMEOUT, self.request_snapshot(applied)).await {
            Ok(result) => result,
            Err(_) => Err(Error::Stopped(format!(
                "could not take a Raft snapshot at index {applied} within {SNAPSHOT_TIMEOUT:?}"
            ))),
        }
    }

    /// Requests snapshots until one covers `applied`.
    ///
    /// Raft drops a request that arrives while another snapshot is in progress, and the snapshot in progress may not cover
    /// `applied`.
    async fn request_snapshot(&self, applied: u64) -> Result<u64, Error> {
        loop {
            let before = self.compaction.snapshot_index();
            if before >= applied {
                return Ok(before);
            }
            self.compaction.trigger_snapshot().await?;
            // Raft can purge the log only after it has learned of the snapshot.
            let published = self.compaction.wait_for_snapshot_after(before);
            if let Ok(result) = tokio::time::timeout(SNAPSHOT_RETRY_INTERVAL, published).await {
                result?;
            }
        }
    }
}

/// Returns the number of trailing entries to retain after a snapshot.
fn trailing_entry_count(config: &Config, log: &raft_log::LogStatus) -> u64 {
    // A follower that lags slightly can catch up from these entries without a snapshot.
    let default_count = config.snapshot_entries.saturating_mul(5) / 4;
    let index = |at: Option<protocol::Position>| at.map_or(0, |at| at.index);
    let log_entries = u128::from(index(log.last).saturating_sub(index(log.purged)));
    // Estimates how many entries fit in `bytes`, based on their average size. If the log is smaller than `bytes`, all
    // entries fit.
    let fitting = |bytes: u64| {
        let entries = log_entries * u128::from(bytes) / u128::from(log.disk_bytes.max(bytes).max(1));
        u64::try_from(entries).unwrap_or(u64::MAX)
    };
    let trailing = if log.disk_bytes > TRAILING_BYTES_MAX {
        default_count.min(fitting(TRAILING_BYTES_MAX))
    } else {
        default_count
    };
    trailing.max(fitting(config.retained_log_bytes))
}
