//! Executes and commits entries on the leader before they are in the log.
//!
//! ```text
//!  begin ──► execute, execute … ──► commit ─┬─ Raft commits exactly these entries ──► publish
//!    ▲                                │     └─ anything else ──► discard, and apply the log like a follower
//!    └────────────────────────────────┘
//! ```
//!
//! The commits remain *pending* in the [`Publisher`](crate::publisher::Publisher), and the next transaction runs on top
//! of them. Nothing depends on a pending commit: readers cannot see it, it does not survive a crash, and all pending
//! commits can be discarded at any time. `store::node::proposal_queue` decides what is executed.
//!
//! Some work needs an empty pipeline, i.e. no pending commits: restarting the WAL, starting a change log segment, and
//! every command that is not [`Batching::Shared`].

use std::mem;
use std::sync::Arc;

use memory::Share;
use prost::Message;
use protocol::Position;
use protocol::entry::{Command, CommandAction, LoadFormat};
use protocol::request::{RecordedFailure, WriteReply};
use sqlite::{DatabaseWriter, Error, Finality, Interrupt, RetryState, SavepointPolicy, reply_bytes};
use tokio::time::Instant;

use crate::applier::load::LoadOutcome;
use crate::applier::{Applier, REPLIES_BYTES_MAX, State};
use crate::entry::{Entry, EntryBody, EntryOutcome, as_load, reconfigures_connection};

/// Maximum number of [`RecordedFailure`]s in an entry. Each one takes another attempt, and up to 300 bytes in the log.
const RECORDED_FAILURES_MAX: usize = 1024;

/// No transaction begins while the pending commits have this many WAL frames (16 MiB with 4 KiB pages), because a
/// checkpoint cannot copy them.
const PENDING_FRAMES_MAX: u32 = 4096;

/// No transaction begins while the pending entries and their replies have this many bytes, or a quarter of the memory
/// budget for writes. The memory that a request has reserved does not cover its reply, and is released if the request
/// times out.
const PENDING_BYTES_MAX: usize = 16 << 20;

/// How the leader handles a command before it proposes the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Batching {
    /// The command is executed before it is proposed, in a transaction that it can share with other commands.
    Shared,
    /// The command is executed before it is proposed, in its own transaction, and with an empty pipeline.
    Alone,
    /// The command is proposed without being executed first, because it has effects that cannot be rolled back, such as
    /// replacing the database. This is safe because the command contains no client SQL other than VACUUM, so it is
    /// known to terminate.
    Unexecuted,
}

/// The outcome of [`Applier::execute_ahead`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchStep {
    /// The entry was executed, and the transaction can take more entries.
    Executed,
    /// The entry was executed, and must be the last one in its transaction.
    EndsTransaction,
    /// The entry was executed, and must be the last one in its batch.
    EndsBatch,
    /// The entry must be retried after a rollback, which would also discard the earlier entries of the transaction. The
    /// caller must roll back, and execute the entry as the first entry of a new batch.
    NeedsEmptyBatch,
}

impl Batching {
    /// Returns how the leader must batch `command`.
    pub fn for_command(command: &Command) -> Self {
        match &command.action {
            Some(CommandAction::Load(load)) if matches!(load.form(), LoadFormat::Sql | LoadFormat::Tables) => {
                Self::Alone
            }
            Some(CommandAction::Load(_) | CommandAction::Chunk(_) | CommandAction::Verify(_)) => Self::Unexecuted,
            Some(CommandAction::Write(write)) if DatabaseWriter::runs_outside_transaction(write) => Self::Unexecuted,
            Some(action) if reconfigures_connection(action) => Self::Unexecuted,
            Some(_) | None => Self::Shared,
        }
    }
}

impl Applier {
    /// Returns a handle that interrupts [`Self::execute_ahead`] from any thread.
    pub fn interrupt_handle(&self) -> Interrupt {
        self.database.writer.interrupt_handle()
    }

    /// Counts the statements that [`Self::execute_ahead`] has executed since the last call in the statement statistics.
    pub fn publish_statistics(&self) {
        self.database.writer.publish_statistics();
    }

    /// Leaves those statements out of the statement statistics, because they will be executed again.
    pub fn discard_statistics(&self) {
        self.database.writer.discard_statistics();
    }

    /// Requests a verification if SQLite has reported corruption to [`Self::execute_ahead`].
    pub fn publish_corruption_flag(&self) {
        self.status.report_corruption(&self.database);
    }

    /// Returns the position of the last entry that was executed, whether or not it has been committed or published.
    pub(super) fn last_executed(&self) -> Option<Position> {
        self.database.writer.state().applied
    }

    /// Returns whether any commit has not been published yet.
    pub fn has_pending_commits(&self) -> bool {
        self.publisher.last_pending_index().is_some()
    }

    /// Prepares for executing the entries that follow `base`, the last entry in the leader's log. Returns false if the
    /// caller must first wait until the whole log has been applied.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`].
    pub fn prepare_batch(&mut self, base: Position) -> Result<bool, Error> {
        self.undo_transaction()?;
        if self.last_executed() != Some(base) {
            self.discard_pending_commits()?;
        }
        // The first entry of a term is always blank.
        if self
            .last_executed()
            .is_some_and(|last| last.index + 1 == base.index && last.term < base.term)
        {
            let blank = Entry {
                position: base,
                body: EntryBody::Blank,
            };
            let committed = self.execute_ahead(blank, i64::MAX).and_then(|_| self.commit_ahead());
            self.undo_transaction()?;
            committed?;
        }
        self.checkpoints.is_executing_ahead = true;
        self.advance_checkpoint()?;
        Ok(self.last_executed() == Some(base) && !self.needs_empty_pipeline())
    }

    /// Returns whether the pending commits must be published before the next transaction begins.
    pub fn needs_empty_pipeline(&self) -> bool {
        self.has_pending_commits()
            && (self.database.writer.wal().pending_frames() >= Some(PENDING_FRAMES_MAX)
                || self.checkpoints.needs_empty_pipeline()
                || self.changes.needs_new_segment(&self.database.writer)
                || self.publisher.pending_bytes() >= PENDING_BYTES_MAX.min(Share::Writes.limit() / 4))
    }

    /// Executes `entry`, which is not in the log yet, with at most `memory_bytes_max` bytes of memory. Begins a
    /// transaction if none is open.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`]. After an error or an interrupt, the caller must call [`Self::undo_transaction`].
    pub fn execute_ahead(&mut self, mut entry: Entry, memory_bytes_max: i64) -> Result<BatchStep, Error> {
        if entry.runs_client_sql() {
            self.database.writer.options().extensions.check_none_missing()?;
        }
        if !matches!(self.state, State::ExecutingAhead(_)) {
            self.begin_transaction(Finality::Tentative)?;
        }
        let own_limit = self.database.writer.options().limits.entry_memory_max;
        let writer = &mut self.database.writer;
        // The memory budget for apply (`Share::Apply`) limits only writes that can still be discarded. A committed
        // entry must be applied, so it may exceed that budget.
        let committed_limit = memory_bytes_max.min(own_limit);
        let budget_bytes = match entry.action() {
            // A table restore must also write values that exceed the budget, e.g. from a loaded file. The margin covers
            // followers that need slightly more memory, e.g. because their caches are cold.
            Some(CommandAction::Load(load)) if load.form() == LoadFormat::Tables => committed_limit / 8 * 7,
            _ => i64::try_from(Share::Apply.limit()).unwrap_or(i64::MAX),
        };
        writer.set_memory_limit(committed_limit.min(budget_bytes));
        writer.set_finality(Finality::Tentative);
        writer.start_row_hash();
        let started_at = Instant::now();
        let reply = self.execute_with_retries(&mut entry);
        let result = self.finish_result();
        self.status.report_apply_time(started_at);
        let writer = &mut self.database.writer;
        writer.set_finality(Finality::Committed);
        writer.set_memory_limit(own_limit);
        let Some(reply) = reply? else {
            return Ok(BatchStep::NeedsEmptyBatch);
        };
        self.hashes.record_if_due(self.database.writer.state());
        let is_last = self.database.writer.needs_own_transaction();
        let State::ExecutingAhead(executed) = &mut self.state else {
            unreachable!("an entry that has succeeded leaves its transaction open")
        };
        executed.reply_bytes += reply_bytes(&reply);
        if let EntryBody::Command(command) = &entry.body {
            executed.command_bytes += command.encoded_len() + command.overhead_bytes();
        }
        executed.last_result = entry.runs_client_sql().then_some(result);
        executed.entries.push(entry);
        executed.replies.push(reply);
        Ok(if is_last || executed.reply_bytes >= REPLIES_BYTES_MAX {
            BatchStep::EndsTransaction
        } else {
            BatchStep::Executed
        })
    }

    /// Returns the command of the last entry in the open transaction.
    pub fn last_command(&self) -> Option<&Arc<Command>> {
        let State::ExecutingAhead(executed) = &self.state else {
            return None;
        };
        match &executed.entries.last()?.body {
            EntryBody::Command(command) => Some(command),
            EntryBody::Blank | EntryBody::Membership(_) => None,
        }
    }

    /// Adds the hashes of its result and [`Command::has_error`] to the [last command](Self::last_command), and returns
    /// that command, which may also have gained a verdict or [`RecordedFailure`]s. The caller must propose it instead of
    /// the original, so that the commit matches the log.
    ///
    /// The command is copied unless the caller has dropped its references to it.
    pub fn complete_last_command(&mut self) -> Option<Arc<Command>> {
        let State::ExecutingAhead(executed) = &mut self.state else {
            return None;
        };
        let entry = executed.entries.last_mut()?;
        let reply = executed.replies.last()?;
        let EntryBody::Command(shared) = &mut entry.body else {
            return None;
        };
        let command = Arc::make_mut(shared);
        command.has_error = reply.error.is_some() || reply.outcomes.iter().any(|outcome| outcome.error().is_some());
        command.effect_hash = executed.last_result.map(|result| result.effect_hash);
        command.row_hash = executed.last_result.and_then(|result| result.row_hash);
        Some(Arc::clone(shared))
    }

    /// Executes `entry`, rolling back and retrying as needed, and returns its reply. Returns `None` if the rollback
    /// would also discard earlier entries.
    fn execute_with_retries(&mut self, entry: &mut Entry) -> Result<Option<WriteReply>, Error> {
        if let Some(load) = as_load(entry) {
            let (LoadOutcome::InTransaction(reply) | LoadOutcome::Replaced(reply)) = self.run_load(entry, load)?;
            return Ok(Some(reply));
        }
        let has_earlier_entries =
            matches!(&self.state, State::ExecutingAhead(executed) if !executed.entries.is_empty());
        let mut attempt = (SavepointPolicy::AsNeeded, RetryState::default());
        loop {
            attempt = match self.apply_entry(entry, attempt.0, attempt.1)? {
                EntryOutcome::Applied(reply) | EntryOutcome::Dropped(reply) => return Ok(Some(reply)),
                EntryOutcome::Decided(reply, verdict) => {
                    if let EntryBody::Command(command) = &mut entry.body {
                        Arc::make_mut(command).verdict = Some(Box::new(verdict));
                    }
                    return Ok(Some(reply));
                }
                EntryOutcome::Retry(..) if has_earlier_entries => return Ok(None),
                EntryOutcome::Retry(savepoint_policy, retry_state) => (savepoint_policy, retry_state),
            };
            if let Some(failure) = attempt.1.take_unrepeatable_failure() {
                record_failure(entry, failure)?;
            }
            self.restart_transaction()?;
        }
    }

    /// Commits the open transaction, if there is one, and leaves the commit pending.
    ///
    /// Returns false if SQLite has rejected the commit, e.g. because of a virtual table. The transaction has then been
    /// rolled back, but its entries can still be proposed [without their hashes](Command::discard_hashes). Every node
    /// finds the responsible entry when it applies them.
    ///
    /// # Errors
    ///
    /// See [`Self::execute_ahead`]. A rejected commit is [`Error::Unrepeatable`] if an entry has a verdict, because the
    /// verdict may depend on the responsible entry.
    pub fn commit_ahead(&mut self) -> Result<bool, Error> {
        let State::ExecutingAhead(executed) = &mut self.state else {
            return Ok(true);
        };
        let executed = mem::take(executed);
        self.database.writer.check_writable()?;
        let publication = match self.commit_pending()? {
            Ok(publication) => publication,
            Err(error) if executed.entries.iter().any(|entry| entry.verdict().is_some()) => {
                return Err(Error::Unrepeatable(error));
            }
            Err(_) => return self.undo_transaction().map(|()| false),
        };
        self.publisher.push(publication, executed);
        Ok(true)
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
