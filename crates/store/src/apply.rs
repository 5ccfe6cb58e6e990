//! Applies committed log entries to SQLite. A batch of entries normally runs as one SQLite transaction, and each entry
//! gets a reply.
//!
//! Sharing a transaction amortizes the cost of the commit, but it must not be observable, because replicas batch the
//! same entries differently. For example, suppose that entries 7, 8 and 9 form a batch and entry 8 fires a trigger that
//! calls `RAISE(ROLLBACK)`. SQLite rolls back the whole transaction, including entry 7. The [`Applier`] therefore
//! reapplies entries 7 and 8 in separate transactions, and then continues with entry 9.
//!
//! ```text
//!  batch ──► begin ──► entry, entry, entry … ──► commit ──► replies
//!                        │ needs a rollback
//!                        ▼
//!                     rollback ──► reapply each entry so far in its own transaction
//! ```
//!
//! On the leader, the entries have usually been executed and committed in SQLite before Raft commits them, and only need
//! to be published; see [`pipeline`] and [`publisher`].
//!
//! This code is synchronous and single-threaded. The caller drives it, either on a thread or in the simulator.
//!
//! Invariants:
//!
//! * The applied index, the idempotency keys and the data commit together, so each entry takes effect exactly once
//!   (invariant D2).
//! * Replies, the effect hash ([`LastApplied::effect`]) and the database content do not depend on batch boundaries
//!   (invariant D3).
//! * Statements follow the cluster settings stored in the database, never this node's command-line flags (invariant
//!   D3).
//! * An [`Error`] is a failure of this node and stops apply. A failed statement is reported in its reply instead
//!   (invariant D4).
//! * Running out of disk space or memory is not fatal. It is not recorded as the statement's result either, because the
//!   entry may have succeeded on other replicas. The batch is rolled back and retried when resources are available.
//! * Before a transaction begins, its index range is recorded in the [`CrashGuard`], which detects entries that crash
//!   the process.

pub mod changes;
mod checkpoint;
pub(crate) mod idempotency;
pub(crate) mod load;
pub(crate) mod pipeline;
pub(crate) mod publisher;
pub(crate) mod recovery_hints;
pub mod state_hash;
pub(crate) mod thread;
pub(crate) mod transaction;
pub mod transaction_pause;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::{mem, slice};

use bytes::Bytes;
use prost::Message;
use protocol::entry::{ClusterSettings, Command, CommandAction, SettingsChange};
use protocol::error::SqlError;
use protocol::fault;
use protocol::request::{IdempotencyKey, WriteReply, WriteRequest};
use sqlite::{
    AttemptOutcome, DatabaseOptions, DatabaseWriter, ForkPool, ReaderPool, RetryState, SavepointPolicy, reply_bytes,
};
use tokio::time::Instant;

use crate::apply::changes::ChangeWriter;
use crate::apply::checkpoint::{Checkpoints, DEFAULT_THRESHOLD_FRAMES};
use crate::apply::idempotency::{IdempotencyKeys, KeyLookup};
use crate::apply::load::{Loads, as_load};
use crate::apply::publisher::{ExecutedEntries, Publication, Publisher};
use crate::apply::recovery_hints::RecoveryHints;
use crate::apply::state_hash::{StateHash, StateHashes};
use crate::apply::transaction_pause::TransactionPause;
use crate::environment::crash_guard::CrashGuard;
use crate::history;
use crate::state::{KnownKeys, NodeState};

pub use crate::apply::load::{BOOT_FILE_HINT, GenerationSwitch, Generations};
#[cfg(all(debug_assertions, feature = "mutations"))]
pub use crate::apply::thread::set_batch_listener;
pub use protocol::Position;
pub use sqlite::Error;

#[cfg(test)]
mod tests;

/// Limit on the total size of buffered replies. Any entry can produce a large reply, so once this limit is reached, the
/// buffered replies are delivered before more entries are applied.
const REPLIES_BYTES_MAX: usize = 16 << 20;

/// Applies committed entries. Owns this node's write connection and the state associated with it.
pub struct Applier {
    /// `None` only while [`Self::replace`] swaps the database, or after the swap has failed.
    open: Option<OpenDatabase>,
    /// The applied state from before the database was last replaced or reopened. [`Self::applied`] returns this state
    /// if the replacement or reopening fails.
    applied_before_reopen: LastApplied,
    options: DatabaseOptions,
    /// Records which entries are being applied, and blocks entries that crash the process.
    crash_guard: Arc<CrashGuard>,
    checkpoints_in_background: bool,
    /// `None` until [`Self::enable_loads`] is called.
    loads: Option<Loads>,
    /// Hashes of committed states, which the consistency check compares between replicas.
    state_hashes: Arc<StateHashes>,
    /// The effect hash ([`LastApplied::effect`]) is recorded at every log index that is a multiple of this number.
    hash_interval: u64,
    /// Effect hashes of the current transaction, which are published with its commit.
    pending_hashes: Vec<StateHash>,
    recovery_hints: Option<RecoveryHints>,
    publisher: Arc<Publisher>,
    /// The entries of the open transaction, if the leader is executing them before they are in the log.
    executed_ahead: Option<ExecutedEntries>,
    /// Set when a batch has failed or been discarded, e.g. because the disk is full, and its rollback has not completed
    /// yet.
    needs_rollback: bool,
    /// Set if that rollback must also discard the pending commits.
    needs_discard: bool,
    /// State that is shared with the rest of the node. `None` until [`Self::set_node_state`] is called.
    node_state: Option<Arc<NodeState>>,
    /// Writes captured row changes to the change log.
    changes: Option<ChangeWriter>,
}

/// A committed log entry.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The entry's position in the log.
    pub position: Position,
    /// The entry's payload.
    pub body: EntryBody,
}

/// The payload of an entry.
#[derive(Clone, Debug)]
pub enum EntryBody {
    /// An empty entry, which a new leader appends at the start of its term.
    Blank,
    /// A cluster membership, encoded by the Raft module.
    Membership(Bytes),
    /// A command for the state machine, e.g. a write.
    Command(Arc<Command>),
}

/// The state as of the last entry that was applied and published.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LastApplied {
    /// The position of the last applied entry, or `None` if no entry has been applied.
    pub position: Option<Position>,
    /// The latest cluster membership, encoded by the Raft module.
    pub membership: Option<Bytes>,
    /// The position of the entry that set `membership`.
    pub membership_at: Option<Position>,
    /// The cluster settings, or `None` until they are initialized.
    pub settings: Option<ClusterSettings>,
    /// The effect hash: a rolling hash over the effects of all applied entries. Replicas compare this hash to detect
    /// divergence.
    pub effect: u64,
    /// The timestamp of the latest applied write, in microseconds since the Unix epoch, or 0 if nothing has been
    /// written.
    pub clock_us: i64,
}

/// The write connection and the state that is rebuilt whenever the database is reopened.
struct OpenDatabase {
    writer: DatabaseWriter,
    keys: IdempotencyKeys,
    checkpoints: Checkpoints,
}

/// The outcome of applying an entry within a transaction.
enum EntryOutcome {
    /// The entry's effects are part of the transaction.
    Applied(WriteReply),
    /// The transaction must be rolled back, and the entry retried with this savepoint policy and retry state.
    Retry(SavepointPolicy, RetryState),
}

/// The outcome of committing the open SQLite transaction. Unless it is `Committed`, the caller must roll back the transaction.
enum SqliteCommitResult {
    Committed,
    /// SQLite rejected the commit for a reason other than a node failure.
    Failed(SqlError),
}

impl Applier {
    /// Opens the database at `path`, creating it if it does not exist.
    ///
    /// # Errors
    ///
    /// See [`DatabaseWriter::open`].
    pub fn open(path: &Path, options: &DatabaseOptions) -> Result<Self, Error> {
        Ok(Self {
            open: Some(OpenDatabase::new(
                path,
                options,
                Checkpoints::new(DEFAULT_THRESHOLD_FRAMES),
            )?),
            applied_before_reopen: LastApplied::default(),
            options: options.clone(),
            crash_guard: Arc::default(),
            checkpoints_in_background: false,
            loads: None,
            state_hashes: Arc::default(),
            hash_interval: state_hash::DEFAULT_HASH_INTERVAL,
            pending_hashes: Vec::new(),
            recovery_hints: None,
            publisher: Arc::default(),
            executed_ahead: None,
            node_state: None,
            changes: None,
            needs_rollback: false,
            needs_discard: false,
        })
    }

    pub(crate) fn set_crash_guard(&mut self, crash_guard: Arc<CrashGuard>) {
        self.crash_guard = crash_guard;
    }

    pub(crate) fn publisher(&self) -> &Arc<Publisher> {
        &self.publisher
    }

    /// Sets the WAL size, in frames, that triggers a checkpoint.
    pub fn set_checkpoint_threshold(&mut self, frames: u32) {
        self.database_mut().checkpoints.set_threshold(frames);
    }

    /// Registers the connection pools that can block a checkpoint. Checkpoints end the read transactions that idle
    /// connections in `readers` keep open. If the interactive transactions in `forks` make the WAL grow too large,
    /// checkpoints delay new transactions through `pause`, and abort old transactions.
    pub fn set_reader_pools(&mut self, readers: Arc<ReaderPool>, forks: Arc<ForkPool>, pause: Arc<TransactionPause>) {
        let open = self.database_mut();
        forks.set_writer(&open.writer);
        open.checkpoints.set_reader_pools(readers, forks, pause);
    }

    /// Records whether the disk is close to its watermark. If so, checkpoints also abort short transactions that
    /// prevent an oversized WAL from shrinking.
    pub(crate) fn set_disk_space_low(&mut self, is_low: bool) {
        if let Some(open) = &mut self.open {
            open.checkpoints.is_disk_space_low = is_low;
        }
    }

    /// Runs checkpoints on a background thread instead of inside [`Self::apply`].
    pub fn enable_background_checkpoints(&mut self) {
        self.checkpoints_in_background = true;
    }

    /// Returns the state as of the last published commit, which is not necessarily durable. If [`Self::replace`] has
    /// failed, returns the state from before the failed replacement.
    pub fn applied(&self) -> LastApplied {
        let Some(open) = &self.open else {
            return self.applied_before_reopen.clone();
        };
        let state = open.writer.published();
        LastApplied {
            position: state.applied,
            membership: (!state.membership.is_empty()).then(|| state.membership.clone()),
            membership_at: state.membership_at,
            settings: ClusterSettings::decode_stored(&state.settings),
            effect: state.effect,
            clock_us: state.clock_us,
        }
    }

    /// Returns whether the database is open. Returns false after [`Self::replace`] has failed to open the new database.
    pub(crate) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Returns whether another program may have written to the database. See
    /// [`DatabaseWriter::was_closed_by_another_program`].
    pub(crate) fn was_closed_by_another_program(&self) -> bool {
        self.database().writer.was_closed_by_another_program()
    }

    /// Returns the range of client idempotency keys that are still stored.
    pub fn known_keys(&self) -> KnownKeys {
        self.database().keys.known_keys()
    }

    /// Registers the shared state that the applier updates after each commit.
    pub(crate) fn set_node_state(&mut self, node_state: Arc<NodeState>) {
        self.publisher.set_node_state(node_state.clone());
        self.node_state = Some(node_state);
        self.publish_opened_database();
    }

    fn publish_opened_database(&self) {
        self.publish_state();
        if let Some(node_state) = &self.node_state {
            *node_state.interrupt.lock() = self.interrupt_handle();
            let index = self.applied().position.map_or(0, |at| at.index);
            node_state.opened_at_index.store(index, Ordering::Relaxed);
            node_state.schema_changed_index.store(index, Ordering::Relaxed);
        }
    }

    /// Publishes the state of the write connection. No commit may be pending.
    fn publish_state(&self) {
        if let Some(node_state) = &self.node_state {
            *node_state.applying.lock() = None;
            *node_state.known_keys.lock() = self.known_keys();
            let enforces = self.database().writer.enforces_foreign_keys();
            node_state.enforces_foreign_keys.store(enforces, Ordering::Relaxed);
            let captures = self.database().writer.captures_changes();
            node_state.captures_changes.store(captures, Ordering::Relaxed);
        }
        self.publish_corruption_flag();
    }

    /// Requests a verification if SQLite has reported corruption to a write.
    pub(crate) fn publish_corruption_flag(&self) {
        if let Some(node_state) = &self.node_state
            && self.database().writer.take_corruption_flag()
        {
            node_state.has_seen_corruption.store(true, Ordering::Relaxed);
        }
    }

    fn record_apply_time(&self, started_at: Instant) {
        if let Some(node_state) = &self.node_state {
            let elapsed_ms = started_at.elapsed().as_millis() as u64;
            node_state.apply_time_max_ms.fetch_max(elapsed_ms, Ordering::Relaxed);
        }
    }

    /// Applies `batch`, which must directly follow the last published entry, and returns one reply per entry. Any
    /// pending commits are discarded first.
    ///
    /// On return, the entries are committed in SQLite but not necessarily fsynced. They are still durable, because they
    /// can be reapplied from the Raft log. This method can block on disk I/O, e.g. for a page cache miss or a
    /// checkpoint.
    ///
    /// # Errors
    ///
    /// Any error is a failure of this node, which must stop applying. Entries before the failing entry may have been
    /// applied. To get their replies after running out of disk space or memory, use [`Self::apply_prefix`].
    ///
    /// # Panics
    ///
    /// If `batch` does not follow the last applied entry. Continuing would lose an entry, apply it twice, or let the
    /// database contradict the log.
    pub fn apply(&mut self, batch: &[Entry]) -> Result<Vec<WriteReply>, Error> {
        let mut replies = Vec::with_capacity(batch.len());
        while replies.len() < batch.len() {
            let mut prefix_replies = Vec::new();
            self.apply_prefix(&batch[replies.len()..], &mut prefix_replies)?;
            replies.append(&mut prefix_replies);
        }
        Ok(replies)
    }

    /// Like [`Self::apply`], but may apply only a prefix of `batch`: stops once the total size of the replies reaches
    /// [`REPLIES_BYTES_MAX`]. The replies are appended to `replies`, which must be empty.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`]. If [`Error::is_retryable`] is true, `replies` covers the entries that were applied. The
    /// remaining entries had no effect and can be retried.
    ///
    /// # Panics
    ///
    /// See [`Self::apply`].
    pub(crate) fn apply_prefix(&mut self, batch: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
        #[cfg(all(debug_assertions, feature = "mutations"))]
        thread::notify_batch_listener(batch);
        self.discard_pending_commits()?;
        self.publisher.take_failure().map_or(Ok(()), Err)?;
        self.database_mut().checkpoints.is_executing_ahead = false;
        let started_at = Instant::now();
        let applied = self.apply_entries(batch, replies);
        self.record_apply_time(started_at);
        if applied.is_err() {
            self.crash_guard.clear();
        }
        if applied.as_ref().is_err_and(Error::is_retryable) {
            self.rollback_for_retry()?;
            // Keep only the replies of entries that committed before the failure.
            let through = self.applied().position;
            let done = batch.iter().take_while(|entry| Some(entry.position) <= through);
            replies.truncate(done.count());
        }
        applied
    }

    fn apply_entries(&mut self, batch: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
        let mut rest = batch;
        let mut bytes = 0;
        while let Some(first) = rest.first()
            && bytes < REPLIES_BYTES_MAX
        {
            let missing_extension = self.options.extensions.check_none_missing().err();
            // While this node is missing an extension that the cluster has enabled, entries that access user data have
            // to wait, but other entries (such as a settings change that disables the extension) can proceed. Entries
            // are therefore checked one at a time.
            let count_max = if missing_extension.is_some() { 1 } else { rest.len() };
            if let Some(missing_extension) = missing_extension
                && first.runs_client_sql()
            {
                return Err(missing_extension);
            }
            // After a crash, the crash guard limits the batch size and blocks any entry that keeps crashing the
            // process.
            let admitted_count = self.crash_guard.allowed_batch_len(first.position.index, count_max)?;
            if runs_outside_transaction(first) {
                replies.push(self.apply_outside_transaction(first)?);
                rest = &rest[1..];
                continue;
            }
            let shared = rest[..admitted_count]
                .iter()
                .take_while(|entry| !runs_outside_transaction(entry));
            let shared_count = shared.count();
            let applied_count = self.apply_in_shared_transaction(&rest[..shared_count], replies)?;
            bytes += replies[replies.len() - applied_count..]
                .iter()
                .map(reply_bytes)
                .sum::<usize>();
            rest = &rest[applied_count..];
        }
        self.advance_checkpoint()
    }

    /// Advances the WAL checkpoint. [`Self::apply`] calls this method after each batch, the leader calls it before each
    /// batch, and the maintenance loop calls it so that checkpoints also finish on an idle node.
    ///
    /// # Errors
    ///
    /// Any error is fatal, because a failed fsync must never be retried (invariant D5). Running out of disk space or
    /// memory only postpones the checkpoint and is not an error.
    pub fn advance_checkpoint(&mut self) -> Result<(), Error> {
        self.changes.as_ref().map_or(Ok(()), ChangeWriter::check_sync_failure)?;
        let is_between_transactions = !self.needs_rollback && self.executed_ahead.is_none();
        if !is_between_transactions {
            return Ok(());
        }
        let Some(open) = self.open.as_mut() else {
            return Ok(());
        };
        // A checkpoint makes the applied entries durable, and durable entries are never reapplied. Their row changes in
        // the change log must therefore be fsynced first.
        if open.checkpoints.will_copy_frames(&open.writer)
            && let Some(changes) = &mut self.changes
        {
            changes.flush()?;
        }
        open.checkpoints
            .advance(&mut open.writer, &self.options, self.checkpoints_in_background)
    }

    /// Returns the number of WAL bytes in use.
    pub fn wal_bytes(&self) -> u64 {
        self.database().writer.wal_bytes()
    }

    /// Fault injection for the simulator: resets the applied position to `before`, so that the last entry counts as not
    /// applied.
    #[cfg(all(debug_assertions, feature = "mutations"))]
    pub(crate) fn rewind_applied(&mut self, before: Position) -> Result<(), Error> {
        self.begin_transaction()?;
        self.database_mut().writer.state_mut().applied = Some(before);
        self.commit().map(drop)
    }

    /// Applies a prefix of `entries`, in one transaction if possible, and returns the length of that prefix.
    fn apply_in_shared_transaction(
        &mut self,
        entries: &[Entry],
        replies: &mut Vec<WriteReply>,
    ) -> Result<usize, Error> {
        let replies_start = replies.len();
        let mut bytes = 0;
        self.record_in_crash_guard(entries);
        self.begin_transaction()?;
        for (earlier_count, entry) in entries.iter().enumerate() {
            match self.apply_entry(entry, SavepointPolicy::AsNeeded, RetryState::default())? {
                EntryOutcome::Applied(reply) => {
                    self.record_effect_hash();
                    bytes += reply_bytes(&reply);
                    replies.push(reply);
                }
                EntryOutcome::Retry(savepoint_policy, retry_state) => {
                    // The rollback also discards the earlier entries of this transaction. Reapply and commit those
                    // entries one by one, so that another rollback by the current entry cannot discard them again.
                    self.rollback()?;
                    replies.truncate(replies_start);
                    for earlier in &entries[..earlier_count] {
                        replies.push(self.apply_in_own_transaction(
                            earlier,
                            SavepointPolicy::Always,
                            RetryState::default(),
                        )?);
                    }
                    replies.push(self.apply_in_own_transaction(entry, savepoint_policy, retry_state)?);
                    return Ok(earlier_count + 1);
                }
            }
            if bytes >= REPLIES_BYTES_MAX || self.database().writer.needs_own_transaction() {
                return self.commit_shared_transaction(&entries[..=earlier_count], replies_start, replies);
            }
        }
        self.commit_shared_transaction(entries, replies_start, replies)
    }

    fn commit_shared_transaction(
        &mut self,
        entries: &[Entry],
        replies_start: usize,
        replies: &mut Vec<WriteReply>,
    ) -> Result<usize, Error> {
        let committed = self.commit()?;
        fault!(DeferredForeignKey, let committed = self.fail_whole_batch(committed, entries, replies)?);
        if matches!(committed, SqliteCommitResult::Committed) {
            return Ok(entries.len());
        }
        // Something failed only at commit time, e.g. a virtual table. Commit the entries separately to find out which
        // entry is responsible.
        self.rollback()?;
        replies.truncate(replies_start);
        for entry in entries {
            replies.push(self.apply_in_own_transaction(entry, SavepointPolicy::Always, RetryState::default())?);
        }
        Ok(entries.len())
    }

    /// Fault injection for the simulator: treats a failed commit as a failure of every entry in the batch instead of
    /// retrying them separately. The replies to `entries` must be at the end of `replies`.
    #[cfg(all(debug_assertions, feature = "mutations"))]
    fn fail_whole_batch(
        &mut self,
        outcome: SqliteCommitResult,
        entries: &[Entry],
        replies: &mut Vec<WriteReply>,
    ) -> Result<SqliteCommitResult, Error> {
        let SqliteCommitResult::Failed(error) = outcome else {
            return Ok(outcome);
        };
        replies.truncate(replies.len() - entries.len());
        for entry in entries {
            replies.push(self.apply_as_failed(entry, error.clone())?);
        }
        Ok(SqliteCommitResult::Committed)
    }

    /// Applies one entry in its own transaction, retrying until it commits.
    fn apply_in_own_transaction(
        &mut self,
        entry: &Entry,
        mut savepoint_policy: SavepointPolicy,
        mut retry_state: RetryState,
    ) -> Result<WriteReply, Error> {
        self.record_in_crash_guard(slice::from_ref(entry));
        loop {
            self.begin_transaction()?;
            match self.apply_entry(entry, savepoint_policy, retry_state)? {
                EntryOutcome::Applied(reply) => return self.commit_entry(entry, reply),
                EntryOutcome::Retry(next, next_state) => {
                    savepoint_policy = next;
                    retry_state = next_state;
                }
            }
            self.rollback()?;
        }
    }

    /// Marks an entry as applied after its transaction failed to commit. The entry has no effect, and its reply is
    /// `error`.
    fn apply_as_failed(&mut self, entry: &Entry, error: SqlError) -> Result<WriteReply, Error> {
        self.rollback()?;
        self.begin_transaction()?;
        self.set_applied(entry);
        let reply = with_entry_index(WriteReply::from(error), entry);
        match self.commit()? {
            SqliteCommitResult::Committed => Ok(reply),
            SqliteCommitResult::Failed(error) => Err(Error::NodeFailure {
                what: format!("commit entry {}", entry.position.index),
                message: error.message,
            }),
        }
    }

    /// Applies an entry that cannot share a transaction: a load, a settings change that affects the connection, or a
    /// write such as VACUUM. A VACUUM commits before the new applied index is stored, so a crash in between makes the
    /// VACUUM run twice, which is harmless.
    fn apply_outside_transaction(&mut self, entry: &Entry) -> Result<WriteReply, Error> {
        self.record_in_crash_guard(slice::from_ref(entry));
        self.publish_applying(entry);
        if let Some(load) = as_load(entry) {
            return self.apply_load(entry, load);
        }
        let Some(write) = as_write(entry) else {
            let reply = self.apply_in_own_transaction(entry, SavepointPolicy::AsNeeded, RetryState::default())?;
            self.reload_extensions()?;
            self.update_change_capture();
            return Ok(reply);
        };
        // The key lookup uses a transaction, which must end before the statement can run.
        self.begin_transaction()?;
        let lookup = self.lookup_key(entry, write.key.as_ref())?;
        self.rollback()?;
        let reply = match lookup {
            KeyLookup::Resolved(_) => {
                return self.apply_in_own_transaction(entry, SavepointPolicy::AsNeeded, RetryState::default());
            }
            KeyLookup::New => {
                let executed = self.database_mut().writer.run_outside_transaction(write)?;
                self.record_maintenance(write);
                self.begin_transaction()?;
                self.database_mut().writer.state_mut().effect = executed.effect;
                with_entry_index(executed.reply, entry)
            }
        };
        self.store_key(entry, write.key.as_ref(), &reply)?;
        self.set_applied(entry);
        self.commit_entry(entry, reply)
    }

    /// Commits a transaction that contains only `entry`.
    fn commit_entry(&mut self, entry: &Entry, reply: WriteReply) -> Result<WriteReply, Error> {
        match self.commit()? {
            SqliteCommitResult::Committed => Ok(reply),
            SqliteCommitResult::Failed(error) => self.apply_as_failed(entry, error),
        }
    }

    /// Records in the shared state that `entry` is being applied, and since when. Does nothing if the leader is
    /// executing the entry before Raft has committed it.
    fn publish_applying(&self, entry: &Entry) {
        if let Some(node_state) = self.node_state.as_ref()
            && self.executed_ahead.is_none()
        {
            let mut applying = node_state.applying.lock();
            if applying.is_none_or(|(index, _)| index != entry.position.index) {
                *applying = Some((entry.position.index, Instant::now()));
            }
        }
    }

    /// Applies one entry within the current transaction.
    fn apply_entry(
        &mut self,
        entry: &Entry,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        self.publish_applying(entry);
        self.set_applied(entry);
        let reply = match &entry.body {
            EntryBody::Blank => {
                self.end_timeline(entry);
                WriteReply::default()
            }
            EntryBody::Membership(bytes) => {
                self.end_timeline(entry);
                let state = self.database_mut().writer.state_mut();
                state.membership = bytes.clone();
                state.membership_at = Some(entry.position);
                WriteReply::default()
            }
            EntryBody::Command(command) => match &command.action {
                None | Some(CommandAction::Verify(_)) => WriteReply::default(),
                Some(CommandAction::Write(write)) => {
                    return self.apply_write(entry, write, savepoint_policy, retry_state);
                }
                Some(CommandAction::Settings(settings)) => self.apply_settings(settings)?,
                Some(CommandAction::ChangeSettings(change)) => {
                    if change.resets_change_feed {
                        self.append_reset(entry.position.index);
                    }
                    self.apply_settings_change(entry, change)?
                }
                Some(CommandAction::Chunk(chunk)) => self.apply_chunk(entry, chunk)?,
                // Unreachable, because the final entry of a load is applied by `run_load` instead.
                Some(CommandAction::Load(_)) => WriteReply::default(),
                Some(CommandAction::Transaction(transaction)) => {
                    return self.apply_transaction(entry, transaction, retry_state);
                }
                Some(CommandAction::Abort(abort)) => return self.apply_abort(entry, abort),
            },
        };
        Ok(EntryOutcome::Applied(with_entry_index(reply, entry)))
    }

    fn apply_write(
        &mut self,
        entry: &Entry,
        write: &WriteRequest,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        if let KeyLookup::Resolved(reply) = self.lookup_key(entry, write.key.as_ref())? {
            return Ok(EntryOutcome::Applied(reply));
        }
        let writer = &mut self.database_mut().writer;
        let attempt = writer.run(write, savepoint_policy, retry_state)?;
        let executed = match attempt {
            AttemptOutcome::Done(executed) => executed,
            AttemptOutcome::NeedsSavepoints => {
                return Ok(EntryOutcome::Retry(SavepointPolicy::Always, RetryState::default()));
            }
            AttemptOutcome::RolledBack(retry_state) => {
                return Ok(EntryOutcome::Retry(SavepointPolicy::Always, retry_state));
            }
        };
        writer.state_mut().effect = executed.effect;
        if self.executed_ahead.is_none() {
            self.record_maintenance(write);
        }
        let reply = with_entry_index(executed.reply, entry);
        // The reply to a client key is replicated state, so it must be the same on every node (invariant D3).
        let origin = write.key.as_ref().and_then(|key| key.origin.as_ref());
        let summary = (executed.has_node_local_rows && matches!(origin, Some(protocol::request::KeyOrigin::Client(_))))
            .then(|| reply.without_results("its results differ between nodes and are not stored for a retry"));
        self.store_key(entry, write.key.as_ref(), summary.as_ref().unwrap_or(&reply))?;
        Ok(EntryOutcome::Applied(reply))
    }

    /// Initializes the cluster settings, unless an earlier entry has done so.
    fn apply_settings(&mut self, settings: &ClusterSettings) -> Result<WriteReply, Error> {
        if self.database().writer.state().settings.is_empty() {
            self.store_settings(settings)
        } else {
            Ok(WriteReply::default())
        }
    }

    /// Updates individual settings. The new values take effect from the next entry.
    fn apply_settings_change(&mut self, entry: &Entry, change: &SettingsChange) -> Result<WriteReply, Error> {
        let stored = ClusterSettings::decode_stored(&self.database().writer.state().settings);
        // A repair is the only change that is proposed before the settings have been initialized. It must not
        // initialize them.
        if stored.is_none() && change.repaired_node.is_some() {
            return Ok(WriteReply::default());
        }
        let mut settings = stored.unwrap_or_default();
        settings.foreign_keys = change.foreign_keys.unwrap_or(settings.foreign_keys);
        if let Some(set) = &change.extensions {
            settings.extensions = set.extensions.clone();
        }
        settings.auto_backups_off = change.auto_backups.map_or(settings.auto_backups_off, |on| !on);
        settings.captures_changes = change.captures_changes.unwrap_or(settings.captures_changes);
        if let Some(start) = &change.begins_timeline {
            history::begin_timeline(settings.lineage.get_or_insert_default(), start, entry.position);
        }
        if let (Some(node), Some(lineage)) = (change.repaired_node, &mut settings.lineage) {
            history::record_repair(lineage, node, entry.position.index);
        }
        self.store_settings(&settings)
    }

    /// Ends the open timeline if `entry` begins a new term. A term begins with a blank entry, or with the membership
    /// entry of a recovery.
    fn end_timeline(&mut self, entry: &Entry) {
        let state = self.database_mut().writer.state_mut();
        if let Some(mut settings) = ClusterSettings::decode_stored(&state.settings)
            && let Some(lineage) = &mut settings.lineage
            && history::end_timeline(lineage, entry.position)
        {
            state.settings = settings.encode_to_vec().into();
        }
    }

    fn store_settings(&mut self, settings: &ClusterSettings) -> Result<WriteReply, Error> {
        let writer = &mut self.database_mut().writer;
        writer.state_mut().settings = settings.encode_to_vec().into();
        writer.set_foreign_key_enforcement(settings.foreign_keys)?;
        Ok(WriteReply::default())
    }

    /// Reopens the database if the last entry changed the enabled extensions, so that the next entry runs on a
    /// connection that has loaded exactly the new set of extensions.
    fn reload_extensions(&mut self) -> Result<(), Error> {
        let stored = ClusterSettings::decode_stored(&self.database().writer.committed().settings);
        if stored.is_none_or(|stored| stored.extensions == self.options.extensions.enabled()) {
            return Ok(());
        }
        self.reopen()
    }

    /// Records in the crash guard that `entries` are about to be applied.
    fn record_in_crash_guard(&self, entries: &[Entry]) {
        if let [first, ..] = entries
            && let [.., last] = entries
        {
            self.crash_guard.begin_batch(first.position.index, last.position.index);
        }
    }

    fn record_maintenance(&self, write: &WriteRequest) {
        if let Some(node_state) = &self.node_state {
            node_state.record_maintenance(write);
        }
    }

    /// Advances the applied position to `entry` within the current transaction. Panics unless `entry` directly follows
    /// the last applied entry.
    fn set_applied(&mut self, entry: &Entry) {
        let index = entry.position.index;
        self.collect_changes(index);
        let state = self.database_mut().writer.state_mut();
        if let Some(applied) = state.applied {
            assert!(
                index == applied.index + 1 && entry.position.term >= applied.term,
                "entry {index} of term {} does not follow the last applied entry {} of term {}",
                entry.position.term,
                applied.index,
                applied.term
            );
        }
        state.applied = Some(entry.position);
    }

    fn lookup_key(&mut self, entry: &Entry, key: Option<&IdempotencyKey>) -> Result<KeyLookup, Error> {
        let open = self.database_mut();
        open.keys.check_key(&open.writer, entry.position.index, key)
    }

    fn store_key(&mut self, entry: &Entry, key: Option<&IdempotencyKey>, reply: &WriteReply) -> Result<(), Error> {
        let open = self.database_mut();
        open.keys.store_key(&open.writer, entry.position.index, key, reply)
    }

    fn begin_transaction(&mut self) -> Result<(), Error> {
        self.begin_changes();
        self.database_mut().writer.begin()
    }

    /// Commits and publishes a transaction whose entries Raft has committed.
    fn commit(&mut self) -> Result<SqliteCommitResult, Error> {
        let publication = match self.commit_pending()? {
            Ok(publication) => publication,
            Err(error) => return Ok(SqliteCommitResult::Failed(error)),
        };
        self.publisher.publish(&publication)?;
        self.publish_state();
        Ok(SqliteCommitResult::Committed)
    }

    /// Commits the transaction without publishing it. After the inner error, the caller must roll back.
    fn commit_pending(&mut self) -> Result<Result<Publication, SqlError>, Error> {
        let through = self.database().writer.state().applied.map_or(0, |at| at.index);
        self.record_effect_hash();
        let open = self.database_mut();
        open.keys.write_windows(&open.writer)?;
        let previous_clock_us = open.writer.committed().clock_us;
        let (commit, changes) = match self.commit_with_changes(through)? {
            Ok(committed) => committed,
            Err(error) => return Ok(Err(error)),
        };
        self.database_mut().keys.on_commit();
        Ok(Ok(Publication {
            commit,
            known_keys: self.known_keys(),
            has_changed_schema: self.database().writer.has_changed_schema(),
            previous_clock_us,
            hashes: (mem::take(&mut self.pending_hashes), Arc::clone(&self.state_hashes)),
            changes,
        }))
    }

    fn rollback(&mut self) -> Result<(), Error> {
        self.pending_hashes.clear();
        self.rollback_changes();
        let open = self.database_mut();
        open.keys
            .on_rollback(open.writer.committed().applied.map_or(0, |at| at.index));
        open.writer.rollback()
    }

    /// Rolls back a batch that ran out of disk space or memory. If the rollback also runs out of resources, the
    /// rollback is retried before the next batch.
    fn rollback_for_retry(&mut self) -> Result<(), Error> {
        self.needs_rollback = true;
        // A commit is pending if it could not be published.
        self.needs_discard |= self.database().writer.pending_frames().is_some();
        match self.finish_rollback() {
            Err(error) if error.is_retryable() => Ok(()),
            result => result,
        }
    }

    fn finish_rollback(&mut self) -> Result<(), Error> {
        if !self.needs_rollback {
            return Ok(());
        }
        self.rollback()?;
        if self.needs_discard {
            self.discard_pending_changes();
            let open = self.database_mut();
            open.writer.discard_pending_commits()?;
            open.keys.reload(&open.writer)?;
            self.needs_discard = false;
        }
        self.database_mut().writer.truncate_wal()?;
        self.needs_rollback = false;
        Ok(())
    }

    #[expect(clippy::expect_used, reason = "the node stops if replacing the database fails")]
    fn database(&self) -> &OpenDatabase {
        self.open.as_ref().expect(
            "the database should be open, because the node stops applying entries if replacing the database fails",
        )
    }

    #[expect(clippy::expect_used, reason = "the node stops if replacing the database fails")]
    fn database_mut(&mut self) -> &mut OpenDatabase {
        self.open.as_mut().expect(
            "the database should be open, because the node stops applying entries if replacing the database fails",
        )
    }
}

impl Drop for Applier {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.crash_guard.record_crash();
        }
    }
}

impl OpenDatabase {
    fn new(path: &Path, options: &DatabaseOptions, checkpoints: Checkpoints) -> Result<Self, Error> {
        let mut writer = DatabaseWriter::open(path, options)?;
        if let Some(stored) = ClusterSettings::decode_stored(&writer.committed().settings) {
            writer.set_foreign_key_enforcement(stored.foreign_keys)?;
            writer.set_change_capture(stored.captures_changes);
        }
        if let Some(forks) = &checkpoints.forks {
            forks.set_writer(&writer);
        }
        Ok(Self {
            keys: IdempotencyKeys::load(&writer)?,
            checkpoints,
            writer,
        })
    }
}

impl Entry {
    /// Returns the entry's action, or `None` if the entry is not a command or the command is empty.
    pub(crate) fn action(&self) -> Option<&CommandAction> {
        match &self.body {
            EntryBody::Blank | EntryBody::Membership(_) => None,
            EntryBody::Command(command) => command.action.as_ref(),
        }
    }

    /// Returns whether the entry operates on user data, and may therefore need the cluster's extensions.
    fn runs_client_sql(&self) -> bool {
        matches!(
            self.action(),
            Some(CommandAction::Write(_) | CommandAction::Load(_) | CommandAction::Transaction(_))
        )
    }
}

fn runs_outside_transaction(entry: &Entry) -> bool {
    as_load(entry).is_some()
        || entry.action().is_some_and(reconfigures_connection)
        || as_write(entry).is_some_and(DatabaseWriter::runs_outside_transaction)
}

fn as_write(entry: &Entry) -> Option<&WriteRequest> {
    let Some(CommandAction::Write(write)) = entry.action() else {
        return None;
    };
    Some(write)
}

fn with_entry_index(mut reply: WriteReply, entry: &Entry) -> WriteReply {
    reply.index = entry.position.index;
    reply
}

/// Returns whether `action` may change the enabled extensions or turn change capture on or off.
fn reconfigures_connection(action: &CommandAction) -> bool {
    match action {
        CommandAction::Settings(_) => true,
        CommandAction::ChangeSettings(change) => change.extensions.is_some() || change.captures_changes.is_some(),
        _ => false,
    }
}
