//! The [`Applier`] owns the database and the parts that must commit and roll back together with it: the change log,
//! the staged loads and the effect hashes. It is always in one `State`:
//!
//! | State | Event | Next state |
//! | --- | --- | --- |
//! | `Idle` | A transaction begins. | `Applying` for committed entries, `ExecutingAhead` for others |
//! | `Applying` | The transaction commits, and is published. | `Idle` |
//! | `ExecutingAhead` | The transaction commits, and remains pending. | `Idle` |
//! | `Applying`, `ExecutingAhead` | `Applier::undo_transaction`, e.g. after a timeout | `Undoing` |
//! | any | `Applier::discard_pending_commits`, e.g. after a leader change, or a committed entry fails | `Discarding` |
//! | `Undoing`, `Discarding` | The rollback succeeds. Otherwise it is repeated before the next transaction. | `Idle` |
//! | any | The database is replaced or reopened. | `Idle`, or `Stopped` if that fails |
//!
//! Those two methods are the only ways back.

mod batch;
mod entry;
pub(crate) mod load;
pub(crate) mod pipeline;

use std::sync::Arc;

use metrics::Counter;
use protocol::error::SqlError;
use protocol::{Position, fault};
use sqlite::{Error, Finality};

use crate::changes::ChangeWriter;
use crate::changes::capture::ChangeCapture;
use crate::checkpoint::{CheckpointOptions, Checkpoints, WalBudget};
use crate::entry::as_load;
use crate::hooks::{BatchGuard, ClockObserver, MismatchRecorder};
use crate::publisher::{ExecutedEntries, Publication, Publisher};
use crate::recovery_hints::RecoveryHints;
use crate::replica::{LastApplied, ReplicaDatabase};
use crate::result_check::ResultChecker;
use crate::staging::{GenerationSwitch, Loads};
use crate::state_hash::EffectHashes;
use crate::status::ApplyStatus;

#[cfg(test)]
mod tests;

/// Limit on the total size of buffered replies. Any entry can produce a large reply, so once this limit is reached, the
/// buffered replies are delivered before more entries are applied.
const REPLIES_BYTES_MAX: usize = 16 << 20;

/// Applies committed entries. Owns this node's write connection and the state associated with it.
pub struct Applier {
    state: State,
    database: ReplicaDatabase,
    checkpoints: Checkpoints,
    changes: ChangeCapture,
    loads: Loads,
    hashes: EffectHashes,
    publisher: Arc<Publisher>,
    status: Arc<ApplyStatus>,
    mispredicted_batches: Counter,
    recovery_hints: Option<RecoveryHints>,
    crash_guard: Option<Arc<dyn BatchGuard>>,
    results: ResultChecker,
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
    /// Records the effect hashes that replicas compare.
    pub hashes: EffectHashes,
    /// Updated after each commit.
    pub status: Arc<ApplyStatus>,
    /// Notified when write timestamps go backward.
    pub clock_observer: Option<Arc<dyn ClockObserver>>,
    /// Updated whenever the database is made durable.
    pub recovery_hints: Option<RecoveryHints>,
    /// Records which entries are being applied, and blocks entries that crash the process.
    pub crash_guard: Option<Arc<dyn BatchGuard>>,
    /// Records the entries that had another result than on the leader.
    pub mismatch_recorder: Option<Arc<dyn MismatchRecorder>>,
    /// Counts how often pending commits are discarded.
    pub mispredicted_batches: Counter,
}

/// What the write connection is doing. The module documentation lists the transitions.
enum State {
    /// No transaction is open. Commits may be pending.
    Idle,
    /// A transaction is open for entries that Raft has committed.
    Applying,
    /// A transaction is open for these entries, which the leader has not proposed yet.
    ExecutingAhead(ExecutedEntries),
    /// The open transaction must be rolled back.
    Undoing,
    /// The open transaction, if any, must be rolled back, and all pending commits must be discarded.
    Discarding,
    /// The database could not be replaced or reopened. Only [`Applier::applied`] may be called.
    Stopped,
}

/// The outcome of committing the open SQLite transaction. Unless it is `Committed`, the caller must undo the transaction.
enum SqliteCommitResult {
    Committed,
    /// SQLite rejected the commit for a reason other than a node failure.
    Failed(SqlError),
}

impl Applier {
    /// Creates the applier of `database`.
    pub fn new(database: ReplicaDatabase, parts: ApplierParts) -> Self {
        let mut applier = Self {
            state: State::Idle,
            checkpoints: Checkpoints::new(parts.checkpoints, &database.writer),
            database,
            changes: ChangeCapture::new(parts.changes),
            loads: parts.loads,
            hashes: parts.hashes,
            publisher: Arc::new(Publisher::new(parts.status.clone(), parts.clock_observer)),
            status: parts.status,
            mispredicted_batches: parts.mispredicted_batches,
            recovery_hints: parts.recovery_hints,
            crash_guard: parts.crash_guard,
            results: ResultChecker::new(parts.mismatch_recorder),
        };
        applier.changes.recover(&applier.database.writer);
        applier.announce_database();
        applier
    }

    /// Returns the database, for inspection.
    pub fn database(&self) -> &ReplicaDatabase {
        &self.database
    }

    /// Returns the write connection of a standalone applier. The caller must roll back any transaction that it begins.
    pub fn writer_mut(&mut self) -> &mut sqlite::DatabaseWriter {
        debug_assert!(matches!(self.state, State::Idle), "a transaction is still open");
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

    /// Returns whether the applier cannot be used anymore, because replacing or reopening the database has failed.
    pub fn is_stopped(&self) -> bool {
        matches!(self.state, State::Stopped)
    }
}

/// Transactions, and the two ways back.
impl Applier {
    /// Begins a transaction for entries with the given `finality`. After an error, the caller must undo it.
    fn begin_transaction(&mut self, finality: Finality) -> Result<(), Error> {
        debug_assert!(
            finality == Finality::Tentative || !self.has_pending_commits(),
            "committed entries must not run on top of pending commits (D14)"
        );
        assert!(
            matches!(self.state, State::Idle),
            "the previous transaction should have ended"
        );
        self.state = match finality {
            Finality::Committed => State::Applying,
            Finality::Tentative => State::ExecutingAhead(ExecutedEntries::default()),
        };
        self.results.begin_transaction();
        self.changes.begin(&mut self.database.writer)?;
        self.database.writer.begin()
    }

    /// Undoes the open transaction and begins another of the same kind, in order to retry an entry.
    fn restart_transaction(&mut self) -> Result<(), Error> {
        let finality = match self.state {
            State::ExecutingAhead(_) => Finality::Tentative,
            _ => Finality::Committed,
        };
        self.undo_transaction()?;
        self.begin_transaction(finality)
    }

    /// Commits and publishes a transaction whose entries Raft has committed.
    fn commit(&mut self) -> Result<SqliteCommitResult, Error> {
        debug_assert!(
            matches!(self.state, State::Applying),
            "only entries that Raft has committed may be published at once (D1)"
        );
        let publication = match self.commit_pending()? {
            Ok(publication) => publication,
            Err(error) => return Ok(SqliteCommitResult::Failed(error)),
        };
        self.results.report_mismatches()?;
        self.publisher.publish(&publication)?;
        self.status.report_applied(&self.database);
        Ok(SqliteCommitResult::Committed)
    }

    /// Commits the transaction without publishing it. After either error, the caller must undo the transaction.
    fn commit_pending(&mut self) -> Result<Result<Publication, SqlError>, Error> {
        let ReplicaDatabase { writer, keys } = &mut self.database;
        self.hashes.record_if_due(writer.state());
        keys.write_windows(writer)?;
        let previous_clock_us = writer.committed().clock_us;
        let commit = match writer.commit_pending(|writer| self.changes.prepare_commit(writer))? {
            Ok(commit) => commit,
            Err(error) => return Ok(Err(error)),
        };
        keys.on_commit();
        self.state = State::Idle;
        Ok(Ok(Publication {
            commit,
            known_keys: keys.known_keys(),
            has_changed_schema: writer.has_changed_schema(),
            previous_clock_us,
            hashes: self.hashes.commit(),
            changes: self.changes.commit(writer),
        }))
    }

    /// Undoes the open transaction, if there is one. Pending commits are kept, and their clients receive their results.
    /// Also completes an earlier rollback of either kind that has failed.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`]. If [`Error::is_retryable`] is true, the call can be repeated.
    pub fn undo_transaction(&mut self) -> Result<(), Error> {
        match self.state {
            State::Idle | State::Stopped => return Ok(()),
            State::Applying | State::ExecutingAhead(_) | State::Undoing => {
                // A failed attempt may have replaced the connection, which loses the count of its frames.
                let may_have_written_frames =
                    matches!(self.state, State::Undoing) || self.database.writer.is_large_transaction();
                self.state = State::Undoing;
                self.changes.rollback();
                self.database.rollback()?;
                if may_have_written_frames {
                    self.truncate_wal()?;
                }
            }
            State::Discarding => {
                self.changes.discard_pending();
                self.database.discard_pending_commits()?;
                self.truncate_wal()?;
            }
        }
        self.hashes.rollback();
        self.state = State::Idle;
        Ok(())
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
            self.state = State::Discarding;
            self.mispredicted_batches.inc();
        }
        self.undo_transaction()
    }

    /// Removes the frames that a rollback has left in the WAL, because they may have filled the disk.
    fn truncate_wal(&mut self) -> Result<(), Error> {
        // Truncating fsyncs the WAL; see `make_durable`.
        self.changes.flush()?;
        self.database.writer.truncate_wal()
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
        if !matches!(self.state, State::Idle) || !self.loads.has_obsolete() {
            return Ok(());
        }
        let durable = self.sync_applied()?;
        self.remove_loads_obsolete_at(durable)
    }

    /// Fsyncs the effects of the applied entries, and returns the position of the last durable entry.
    fn sync_applied(&mut self) -> Result<Option<Position>, Error> {
        // Once the database is durable, its entries are never reapplied. The load staging files and change log segments
        // that those entries wrote must therefore be fsynced first.
        self.loads.flush()?;
        self.changes.flush()?;
        self.database.writer.make_durable()
    }

    fn remove_loads_obsolete_at(&mut self, durable: Option<Position>) -> Result<(), Error> {
        // The staging file of a load is still needed if the pending commit that ends the load is discarded.
        if let Some(at) = durable
            && !self.publisher.has_pending_entry(|entry| as_load(entry).is_some())
        {
            self.loads.remove_obsolete(&self.database.writer, at.index)?;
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
        self.changes.check_sync_failure()?;
        if !matches!(self.state, State::Idle) {
            return Ok(());
        }
        self.checkpoints
            .advance(&mut self.database.writer, self.changes.log())?;
        self.status.report_wal_oversized(self.checkpoints.is_wal_held());
        Ok(())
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

    /// Treats a large WAL as if it had reached its hard limit, because a write needs its disk space. Returns whether the
    /// write should wait while [`Self::advance_checkpoint`] releases that space.
    pub fn reclaim_wal(&mut self) -> bool {
        self.checkpoints.reclaim_wal(self.database.writer.wal().position())
    }

    /// Starts a new change log segment if the active segment is old. The active segment is never deleted, so without
    /// rotation its changes would not expire on an idle node.
    pub fn rotate_change_log_if_old(&mut self, now_us: i64) {
        if matches!(self.state, State::Idle) && !self.has_pending_commits() {
            self.changes.rotate_if_old(now_us);
        } else {
            self.changes.schedule_rotation_if_old(now_us);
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
            self.state = State::Discarding;
        }
        // After a crash, the new database's applied index would make unpublished row changes look committed.
        self.changes.discard_pending();
        self.replace_database(switch)?;
        self.changes.import_received(&self.database.writer);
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
        self.changes.flush()?;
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
        self.state = State::Stopped;
        self.checkpoints.close()?;
        reopen(&mut self.database).map_err(Error::into_fatal)?;
        self.checkpoints = Checkpoints::new(self.checkpoints.options().clone(), &self.database.writer);
        self.hashes.rollback();
        self.announce_database();
        self.state = State::Idle;
        Ok(())
    }

    /// Connects the rest of the node to a database that has just been opened.
    fn announce_database(&self) {
        if let Some(forks) = &self.checkpoints.options().forks {
            forks.set_writer(&self.database.writer);
        }
        self.status.report_opened(&self.database);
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
