//! The [`Applier`] owns the database and everything that commits together with it. It makes them durable, and replaces
//! the database after a snapshot or a load.
//!
//! Entries run in transactions that borrow the applier. `batch` applies the entries that Raft has committed, and
//! `pipeline` lets the leader execute entries before it proposes them. Besides a transaction's own rollback, there are
//! two ways back: [`Applier::undo_transaction`], e.g. after a timeout, and [`Applier::discard_pending_commits`], e.g.
//! after a leader change.

mod batch;
pub(crate) mod pipeline;

use std::sync::Arc;

use metrics::Counter;
use protocol::{Position, fault};
use sqlite::Error;

use crate::changes::ChangeWriter;
use crate::changes::capture::ChangeCapture;
use crate::checkpoint::{CheckpointOptions, Checkpoints, WalBudget};
use crate::entry::as_load;
use crate::hooks::{BatchGuard, ClockObserver};
use crate::participants::Participants;
use crate::publisher::Publisher;
use crate::recovery_hints::RecoveryHints;
use crate::replay::LoadEntries;
use crate::replica::{LastApplied, ReplicaDatabase};
use crate::result_check::DifferencePolicy;
use crate::staging::{GenerationSwitch, Loads};
use crate::status::ApplyStatus;

#[cfg(test)]
mod tests;

/// Applies committed entries. Owns this node's write connection and the state associated with it.
pub struct Applier {
    database: ReplicaDatabase,
    checkpoints: Checkpoints,
    participants: Participants,
    publisher: Arc<Publisher>,
    status: Arc<ApplyStatus>,
    mispredicted_batches: Counter,
    retried_entries: Counter,
    recovery_hints: Option<RecoveryHints>,
    crash_guard: Option<Arc<dyn BatchGuard>>,
}

/// What connects an [`Applier`] to the rest of a node. The default is a standalone applier, which only changes its
/// database, e.g. to replay an archive.
#[derive(Default)]
pub struct ApplierParts {
    /// When and how the database is checkpointed.
    pub checkpoints: CheckpointOptions,
    /// The destination for captured row changes. Without it, they are discarded.
    pub changes: Option<ChangeWriter>,
    /// Stages the chunks of loads.
    pub loads: Loads,
    /// Updated after each commit.
    pub status: Arc<ApplyStatus>,
    /// Notified when write timestamps go backward.
    pub clock_observer: Option<Arc<dyn ClockObserver>>,
    /// Updated whenever the database is made durable.
    pub recovery_hints: Option<RecoveryHints>,
    /// Records which entries are being applied, and blocks entries that crash the process.
    pub crash_guard: Option<Arc<dyn BatchGuard>>,
    /// Counts how often pending commits are discarded.
    pub mispredicted_batches: Counter,
    /// Counts the entries that had the logged result only at the second try.
    pub retried_entries: Counter,
}

impl Applier {
    /// Creates the applier of `database`.
    pub fn new(database: ReplicaDatabase, parts: ApplierParts) -> Self {
        let mut applier = Self {
            checkpoints: Checkpoints::new(parts.checkpoints, &database.writer),
            database,
            participants: Participants::new(ChangeCapture::new(parts.changes), parts.loads),
            publisher: Arc::new(Publisher::new(parts.status.clone(), parts.clock_observer)),
            status: parts.status,
            mispredicted_batches: parts.mispredicted_batches,
            retried_entries: parts.retried_entries,
            recovery_hints: parts.recovery_hints,
            crash_guard: parts.crash_guard,
        };
        applier.participants.changes.recover(&applier.database.writer);
        applier.announce_database();
        applier
    }

    /// Returns the database, for inspection.
    pub fn database(&self) -> &ReplicaDatabase {
        &self.database
    }

    /// Returns the write connection of a standalone applier.
    pub fn writer_mut(&mut self) -> &mut sqlite::DatabaseWriter {
        debug_assert!(self.participants.is_idle(), "a transaction must be undone first");
        &mut self.database.writer
    }

    /// Returns the state as of the last published commit, which is not necessarily durable. If replacing the database
    /// has failed, returns the state of the old database.
    pub fn applied(&self) -> LastApplied {
        self.database.applied()
    }

    /// Returns what the applier reports about itself.
    pub fn status(&self) -> &ApplyStatus {
        &self.status
    }

    /// Returns the pending commits, which another thread can publish while the applier is busy.
    pub fn publisher(&self) -> &Arc<Publisher> {
        &self.publisher
    }

    /// Sets how the next entries are handled if their results differ from the logged ones. Installing a snapshot
    /// restores the default.
    pub fn set_difference_policy(&mut self, policy: DifferencePolicy) {
        self.participants.results.policy = policy;
    }

    /// Returns the index of the last entry whose result this applier has compared and matched, or 0.
    pub fn last_matched_index(&self) -> u64 {
        self.participants.results.last_matched_index
    }

    /// Returns whether the applier cannot be used anymore, because replacing or reopening the database has failed.
    pub fn is_stopped(&self) -> bool {
        self.participants.is_stopped()
    }
}

/// The two ways back.
impl Applier {
    /// Rolls back a transaction that has ended without a commit, if there is one. Pending commits are kept, and their
    /// clients receive their results. Also completes an earlier rollback of either kind that has failed.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`]. If [`Error::is_retryable`] is true, the call can be repeated.
    pub fn undo_transaction(&mut self) -> Result<(), Error> {
        self.participants
            .undo(&mut self.database.writer, &mut self.database.keys)
    }

    /// Like [`Self::undo_transaction`], but also discards all pending commits. If Raft commits their entries after all,
    /// the entries are executed again.
    ///
    /// # Errors
    ///
    /// See [`Self::undo_transaction`].
    pub fn discard_pending_commits(&mut self) -> Result<(), Error> {
        let pending = self.publisher.take_pending();
        fault!(
            KeepPendingCommits,
            self.database
                .publish_without_entries(pending.iter().map(|it| &it.commit))?
        );
        if !pending.is_empty() {
            self.participants.require_discard();
            self.mispredicted_batches.inc();
        }
        self.undo_transaction()
    }
}

/// Durability and maintenance.
impl Applier {
    /// Makes the applied entries durable, and returns the position of the last durable entry.
    ///
    /// # Errors
    ///
    /// A failed fsync is fatal and is never retried (invariant D5).
    pub fn make_durable(&mut self) -> Result<Option<Position>, Error> {
        let durable = self.sync_applied()?;
        if let Some(hints) = &mut self.recovery_hints {
            hints.update(&self.database.writer.published(), hints.received_snapshot_position())?;
        }
        self.remove_loads_obsolete_at(durable)?;
        Ok(durable)
    }

    /// Deletes the staging files of loads that have ended. Must be called periodically, because an idle node takes no
    /// snapshots. Unlike [`Self::make_durable`], this does not write the recovery hints, which a full disk would reject.
    ///
    /// # Errors
    ///
    /// See [`Self::make_durable`].
    pub fn remove_obsolete_loads(&mut self) -> Result<(), Error> {
        if !self.participants.is_idle() || !self.participants.loads.has_obsolete() {
            return Ok(());
        }
        let durable = self.sync_applied()?;
        self.remove_loads_obsolete_at(durable)
    }

    /// Fsyncs the effects of the applied entries, and returns the position of the last durable entry. Unlike
    /// [`Self::make_durable`], this writes no file, so it also works on a full disk.
    ///
    /// # Errors
    ///
    /// See [`Self::make_durable`].
    pub fn sync_applied(&mut self) -> Result<Option<Position>, Error> {
        // Once the database is durable, its entries are never reapplied. The load staging files and change log segments
        // that those entries wrote must therefore be fsynced first.
        self.participants.loads.flush()?;
        self.participants.changes.flush()?;
        self.database.writer.make_durable()
    }

    fn remove_loads_obsolete_at(&mut self, durable: Option<Position>) -> Result<(), Error> {
        // The staging file of a load is still needed if the pending commit that ends the load is discarded.
        if let Some(at) = durable
            && !self.publisher.has_pending_entry(|entry| as_load(entry).is_some())
        {
            self.participants
                .loads
                .remove_obsolete(&self.database.writer, at.index)?;
        }
        Ok(())
    }

    /// Advances the WAL checkpoint. [`Self::apply`] calls this method after each batch, the leader calls it before each
    /// batch, and the maintenance loop calls it so that checkpoints also finish on an idle node.
    ///
    /// # Errors
    ///
    /// Any error is fatal, because a failed fsync must never be retried (invariant D5). Running out of disk space or
    /// memory only postpones the checkpoint and is not an error.
    pub fn advance_checkpoint(&mut self) -> Result<(), Error> {
        self.participants.changes.check_sync_failure()?;
        if !self.participants.is_idle() {
            return Ok(());
        }
        self.checkpoints
            .advance(&mut self.database.writer, self.participants.changes.log())?;
        self.status.report_wal_oversized(self.checkpoints.is_wal_held());
        self.update_purge_limits();
        Ok(())
    }

    /// Copies the whole WAL into the database file, however long that takes, and restarts the WAL. Returns whether the
    /// file now has every commit, which a pending commit, a reader, a full disk or a corrupt frame prevents.
    ///
    /// # Errors
    ///
    /// See [`Self::advance_checkpoint`].
    pub fn complete_checkpoint(&mut self) -> Result<bool, Error> {
        self.participants.changes.check_sync_failure()?;
        if !self.participants.is_idle() {
            return Ok(false);
        }
        let is_complete = self
            .checkpoints
            .complete(&mut self.database.writer, self.participants.changes.log())?;
        self.update_purge_limits();
        Ok(is_complete)
    }

    fn update_purge_limits(&mut self) {
        let limits = self.participants.loads.entries.update_limits(&self.database);
        self.status.report_purge_limits(limits);
    }

    /// Updates [`ApplyStatus::is_wal_pinned`]. Must be called periodically.
    pub fn check_outside_readers(&mut self) {
        let is_pinned = self.checkpoints.check_outside_readers(&self.database.writer);
        self.status.report_wal_pinned(is_pinned);
    }

    /// Records whether the disk is close to its watermark. If so, checkpoints keep the WAL smaller.
    pub fn set_disk_space_low(&mut self, is_low: bool) {
        self.checkpoints.is_disk_space_low = is_low;
    }

    /// Sets the disk space that the WAL may use. Must be called periodically.
    pub fn set_wal_budget(&mut self, budget: WalBudget) {
        self.checkpoints.budget = budget;
    }

    /// Makes [`Self::advance_checkpoint`] restart the WAL regardless of its size, without delaying or canceling reads.
    pub fn request_wal_restart(&mut self) {
        self.checkpoints.request_restart();
    }

    /// Treats a large WAL as if it had reached its hard limit, because a write needs its disk space. Returns whether the
    /// write should wait while [`Self::advance_checkpoint`] releases that space.
    pub fn reclaim_wal(&mut self) -> bool {
        self.checkpoints.reclaim_wal(self.database.writer.wal().position())
    }

    /// Starts a new change log segment if the active segment is old. The active segment is never deleted, so without
    /// rotation its changes would not expire on an idle node.
    pub fn rotate_change_log_if_old(&mut self, now_us: i64) {
        if self.participants.is_idle() && !self.has_pending_commits() {
            self.participants.changes.rotate_if_old(now_us);
        } else {
            self.participants.changes.schedule_rotation_if_old(now_us);
        }
    }
}

/// Replacing and reopening the database.
impl Applier {
    /// Calls `switch` to make a database from another node current, and then opens it.
    ///
    /// # Errors
    ///
    /// Errors from `switch` and [`ReplicaDatabase::open`]. If `switch` runs out of resources, nothing has changed. After
    /// any other error, the node must stop.
    pub fn install_snapshot(&mut self, switch: impl FnOnce() -> Result<GenerationSwitch, Error>) -> Result<(), Error> {
        // The old database may be corrupt, so it is rolled back only if it remains in use.
        if !self.publisher.take_pending().is_empty() {
            self.participants.require_discard();
        }
        // After a crash, the new database's applied index would make unpublished row changes look committed.
        self.participants.changes.discard_pending();
        self.replace_database(switch)?;
        self.set_difference_policy(DifferencePolicy::default());
        self.participants.changes.import_received(&self.database.writer);
        Ok(())
    }

    /// Records that the current database is a snapshot from another node, covering all entries up to `at`. Must be
    /// called before the snapshot is acknowledged.
    ///
    /// # Errors
    ///
    /// If the file cannot be written. The node must then stop.
    pub fn record_received_snapshot(&mut self, at: Position) -> Result<(), Error> {
        let Some(hints) = &mut self.recovery_hints else {
            return Ok(());
        };
        hints.update(&self.database.writer.published(), Some(at))
    }

    /// Calls `switch` to make a new database generation current, and then opens it. No commit may be pending.
    fn replace_database(&mut self, switch: impl FnOnce() -> Result<GenerationSwitch, Error>) -> Result<(), Error> {
        // The switch is durable, so the entries of the old database are never applied again.
        self.participants.changes.flush()?;
        let GenerationSwitch { current, previous } = switch()?;
        self.reopen_database(|database| {
            *database = ReplicaDatabase::open(&current.database(), database.writer.options())?;
            Ok(())
        })?;
        current.update_link();
        // Dropping the handle deletes the previous generation's directory, unless readers are still using it.
        drop(previous);
        fault!(ForgetKey, self.database.delete_all_client_keys()?);
        Ok(())
    }

    /// Calls `reopen`, which closes the write connection and opens another. That also ends the open transaction.
    fn reopen_database(&mut self, reopen: impl FnOnce(&mut ReplicaDatabase) -> Result<(), Error>) -> Result<(), Error> {
        debug_assert!(!self.has_pending_commits(), "reopening would lose a pending commit");
        self.participants.stop();
        self.checkpoints.close()?;
        reopen(&mut self.database).map_err(Error::into_fatal)?;
        self.checkpoints = Checkpoints::new(self.checkpoints.options().clone(), &self.database.writer);
        self.announce_database();
        self.participants.resume();
        Ok(())
    }

    /// Connects the rest of the node to a database that has just been opened.
    fn announce_database(&mut self) {
        if let Some(forks) = &self.checkpoints.options().forks {
            forks.set_writer(&self.database.writer);
        }
        self.status.report_opened(&self.database);
        self.participants.loads.entries = LoadEntries::new(&self.database);
        self.update_purge_limits();
    }
}

impl Drop for Applier {
    fn drop(&mut self) {
        if std::thread::panicking()
            && let Some(guard) = &self.crash_guard
        {
            guard.on_panic();
        }
    }
}
