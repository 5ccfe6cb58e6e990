//! Executes entries on the leader before they are in the log, and leaves their SQLite transaction open.
//!
//! ```text
//!  begin ──► execute, execute … ──► suspend ─┬─ Raft commits exactly these entries ──► COMMIT
//!                                            └─ anything else ──► roll back, and apply the log like a follower
//! ```
//!
//! The open transaction only saves the leader from executing each write twice. Nothing depends on it: readers cannot
//! see it, and it can be rolled back at any time. [`crate::node::write_queue`] decides what is executed.
//!
//! Invariant: the transaction commits only after Raft has committed every entry in it (invariant D1).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use memory::Share;
use protocol::entry::{Command, CommandAction, LoadFormat};
use protocol::request::{RecordedFailure, WriteReply};
use protocol::{Position, fault};
use sqlite::{DatabaseWriter, Error, Interrupt, RetryState, SavepointPolicy, reply_bytes};
use tokio::time::Instant;

use crate::apply::load::{LoadOutcome, as_load};
use crate::apply::{
    Applier, CommitOutcome, Entry, EntryBody, EntryOutcome, REPLIES_BYTES_MAX, as_write, reconfigures_connection,
};

/// Maximum number of [`RecordedFailure`]s in an entry. Each one takes another attempt, and up to 300 bytes in the log.
const RECORDED_FAILURES_MAX: usize = 1024;

/// The entries whose effects are in the open SQLite transaction, and their replies.
#[derive(Default)]
pub(super) struct OpenBatch {
    entries: Vec<Entry>,
    replies: Vec<WriteReply>,
    reply_bytes: usize,
}

/// How the leader handles a command before it proposes the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Batching {
    /// The command is executed before it is proposed, in a transaction that it can share with other commands.
    Shared,
    /// The command is executed before it is proposed, in its own transaction.
    Alone,
    /// The command is proposed without being executed first, because it has effects that cannot be rolled back, such as
    /// replacing the database. This is safe because the command contains no client SQL other than VACUUM, so it is
    /// known to terminate.
    Unexecuted,
}

/// The outcome of [`Applier::execute_ahead`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BatchStep {
    /// The entry was executed, and the batch can take more entries.
    Executed,
    /// The entry was executed, and must be the last one in the batch.
    ExecutedLast,
    /// The entry must be retried after a rollback, which would also discard the earlier entries. The caller must
    /// discard this batch and execute the entry as the first entry of a new batch.
    NeedsEmptyBatch,
}

impl Batching {
    pub(crate) fn for_command(command: &Command) -> Self {
        match &command.action {
            Some(CommandAction::Load(load)) if load.form() == LoadFormat::Sql => Self::Alone,
            Some(CommandAction::Load(_) | CommandAction::Chunk(_) | CommandAction::Verify(_)) => Self::Unexecuted,
            Some(CommandAction::Write(write)) if DatabaseWriter::runs_outside_transaction(write) => Self::Unexecuted,
            Some(action) if reconfigures_connection(action) => Self::Unexecuted,
            Some(_) | None => Self::Shared,
        }
    }
}

impl Applier {
    /// Returns a handle that interrupts [`Self::execute_ahead`] from any thread.
    pub(crate) fn interrupt_handle(&self) -> Interrupt {
        self.database().writer.interrupt_handle()
    }

    /// Returns the position of the next entry of the open batch, or of the entry after the last applied one if no batch
    /// is open. Returns `None` if this node has applied an entry from a later term than `term`.
    pub(crate) fn next_position(&self, term: u64) -> Option<Position> {
        let last = self.database().writer.state().applied?;
        (last.term <= term).then_some(Position {
            term,
            index: last.index + 1,
        })
    }

    /// Returns the size of the database, including the changes of the open batch, in bytes.
    pub(crate) fn file_bytes(&self) -> Result<u64, Error> {
        self.database().writer.file_bytes()
    }

    /// Returns the size of the database without its free pages, in bytes.
    pub(crate) fn used_bytes(&self) -> Result<u64, Error> {
        self.database().writer.used_bytes()
    }

    /// Executes `entry`, which is not in the log yet, with at most `memory_bytes_max` bytes of memory. Begins a batch
    /// if none is open.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`]. After an error or an interrupt, the caller must discard the batch.
    pub(crate) fn execute_ahead(&mut self, mut entry: Entry, memory_bytes_max: i64) -> Result<BatchStep, Error> {
        if entry.runs_client_sql() {
            self.options.extensions.check_none_missing()?;
        }
        let is_first = self.open_batch.is_none();
        if is_first {
            self.open_batch = Some(OpenBatch::default());
            self.begin_transaction()?;
        }
        let own_limit = self.options.limits.entry_memory_max;
        let writer = &mut self.database_mut().writer;
        // The memory budget for apply (`Share::Apply`) limits only writes that can still be discarded. A committed
        // entry must be applied, so it may exceed that budget.
        let share_bytes = i64::try_from(Share::Apply.limit()).unwrap_or(i64::MAX);
        writer.set_memory_limit(memory_bytes_max.min(own_limit).min(share_bytes));
        writer.set_tentative(true);
        let started_at = Instant::now();
        let reply = self.execute_with_retries(&mut entry);
        self.record_apply_time(started_at);
        let writer = &mut self.database_mut().writer;
        writer.set_tentative(false);
        writer.set_memory_limit(own_limit);
        let Some(reply) = reply? else {
            return Ok(BatchStep::NeedsEmptyBatch);
        };
        self.record_effect_hash();
        let is_last = self.database().writer.needs_own_transaction();
        let batch = self.open_batch.get_or_insert_default();
        batch.reply_bytes += reply_bytes(&reply);
        batch.entries.push(entry);
        batch.replies.push(reply);
        Ok(match is_last || batch.reply_bytes >= REPLIES_BYTES_MAX {
            true => BatchStep::ExecutedLast,
            false => BatchStep::Executed,
        })
    }

    /// Sets [`Command::has_error`] in the last entry of the open batch if that entry returned an error. Returns the
    /// entry's command, which may also have gained [`RecordedFailure`]s. The caller must propose it instead of the
    /// original, so that the batch matches the log.
    pub(crate) fn mark_last_entry_if_failed(&mut self) -> Option<Arc<Command>> {
        let batch = self.open_batch.as_mut()?;
        let (EntryBody::Command(command), reply) = (&mut batch.entries.last_mut()?.body, batch.replies.last()?) else {
            return None;
        };
        let has_error = reply.error.is_some() || reply.outcomes.iter().any(|outcome| outcome.error().is_some());
        if has_error {
            Arc::make_mut(command).has_error = true;
        }
        Some(Arc::clone(command))
    }

    /// Executes `entry`, rolling back and retrying as needed, and returns its reply. Returns `None` if the rollback
    /// would also discard earlier entries.
    fn execute_with_retries(&mut self, entry: &mut Entry) -> Result<Option<WriteReply>, Error> {
        if let Some(load) = as_load(entry) {
            let (LoadOutcome::InTransaction(reply) | LoadOutcome::Replaced(reply)) = self.run_load(entry, load)?;
            return Ok(Some(reply));
        }
        let has_earlier_entries = self.open_batch.as_ref().is_some_and(|batch| !batch.entries.is_empty());
        let mut attempt = (SavepointPolicy::AsNeeded, RetryState::default());
        loop {
            attempt = match self.apply_entry(entry, attempt.0, attempt.1)? {
                EntryOutcome::Applied(reply) => return Ok(Some(reply)),
                EntryOutcome::Retry(..) if has_earlier_entries => return Ok(None),
                EntryOutcome::Retry(savepoint_policy, retry_state) => (savepoint_policy, retry_state),
            };
            if let Some(failure) = attempt.1.take_unrepeatable_failure() {
                record_failure(entry, failure)?;
            }
            self.rollback()?;
            self.begin_transaction()?;
        }
    }

    /// Prepares the open batch for waiting until Raft commits its entries. Writes the pages of a large transaction to
    /// the WAL, so that a full disk is detected before the entries are proposed.
    ///
    /// # Errors
    ///
    /// See [`Self::execute_ahead`].
    pub(crate) fn suspend_open_batch(&mut self) -> Result<(), Error> {
        if self.open_batch.is_none() {
            return Ok(());
        }
        fault!(PublishBeforeQuorum, self.commit_and_begin()?);
        self.database().writer.check_writable()?;
        self.database().writer.flush_large_transaction()
    }

    /// Rolls back the open batch, if there is one, and completes any earlier rollback that failed.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`].
    pub(crate) fn discard_open_batch(&mut self) -> Result<(), Error> {
        if self.open_batch.take().is_none() {
            return self.finish_rollback();
        }
        self.database().writer.resume();
        // A runaway write may have filled the disk with uncommitted WAL frames. For a large transaction, use
        // `finish_rollback`, which also truncates the WAL.
        self.needs_rollback = true;
        if self.database().writer.is_large_transaction() {
            return self.finish_rollback();
        }
        self.rollback()?;
        self.needs_rollback = false;
        Ok(())
    }

    /// Returns whether the open batch contains the final entry of a load. The load's staging file is still needed if
    /// the batch is rolled back.
    pub(super) fn has_uncommitted_load(&self) -> bool {
        let mut entries = self.open_batch.iter().flat_map(|batch| &batch.entries);
        entries.any(|entry| as_load(entry).is_some())
    }

    /// Commits the open batch if the entries in `committed` begin with its entries, and appends their replies to
    /// `replies`. Otherwise rolls the batch back.
    pub(super) fn commit_or_discard_open_batch(
        &mut self,
        committed: &[Entry],
        replies: &mut Vec<WriteReply>,
    ) -> Result<(), Error> {
        let Some(batch) = &self.open_batch else {
            return Ok(());
        };
        let count = batch.entries.len();
        // Never commit a batch without entries, because its transaction may contain part of a request that failed.
        if (1..=committed.len()).contains(&count) && batch.entries.iter().zip(committed).all(is_same_entry) {
            self.record_in_crash_guard(&committed[..count]);
            self.database().writer.resume();
            // If the COMMIT fails, the batch is discarded below. The caller then applies the entries as a follower
            // would, which identifies the entry that caused the failure.
            if let CommitOutcome::Committed = self.commit()? {
                replies.extend(self.open_batch.take().into_iter().flat_map(|batch| batch.replies));
                let writes = committed[..count].iter().filter_map(as_write);
                writes.for_each(|write| self.record_maintenance(write));
                return Ok(());
            }
        }
        if let Some(published) = &self.published {
            published.mispredicted_batches.fetch_add(1, Ordering::Relaxed);
        }
        fault!(KeepPendingCommits, self.commit_without_entries()?);
        self.discard_open_batch()
    }

    /// Fault injection for the simulator: commits the open transaction and begins an empty one.
    #[cfg(debug_assertions)]
    fn commit_and_begin(&mut self) -> Result<(), Error> {
        self.commit()?;
        self.begin_transaction()
    }

    /// Fault injection for the simulator: keeps the data of entries that Raft did not commit.
    #[cfg(debug_assertions)]
    fn commit_without_entries(&mut self) -> Result<(), Error> {
        self.pending_hashes.clear();
        let writer = &mut self.database_mut().writer;
        *writer.state_mut() = writer.committed().clone();
        writer.commit().map(drop)
    }
}

/// Adds `failure` to the write in `entry`. Fails the whole write if it has too many failures.
fn record_failure(entry: &mut Entry, failure: RecordedFailure) -> Result<(), Error> {
    if let EntryBody::Command(command) = &mut entry.body
        && let Some(CommandAction::Write(write)) = &mut Arc::make_mut(command).action
        && write.recorded_failures.len() < RECORDED_FAILURES_MAX
    {
        write.recorded_failures.push(failure);
        return Ok(());
    }
    Err(Error::Unrepeatable(failure.error))
}

fn is_same_entry((executed, committed): (&Entry, &Entry)) -> bool {
    let (EntryBody::Command(one), EntryBody::Command(other)) = (&executed.body, &committed.body) else {
        return false;
    };
    executed.position == committed.position && (Arc::ptr_eq(one, other) || one == other)
}
