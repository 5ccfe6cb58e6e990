//! The transaction in which the leader executes entries before it proposes them.
//!
//! Raft may never commit those entries, so the commit of a [`LeaderTransaction`] can only remain pending in the
//! [`Publisher`] (invariant D1).

use std::sync::Arc;

use memory::Share;
use prost::Message;
use protocol::entry::{Command, CommandAction, LoadFormat, SchemaPolicy};
use protocol::request::{RecordedFailure, WriteReply};
use sqlite::{
    DatabaseWriter, EntryOptions, EntryScope, Error, Finality, ReplicaState, RetryState, SavepointPolicy, SchemaGuard,
    reply_bytes,
};
use tokio::time::Instant;

use crate::entry::{Entry, EntryBody, EntryOutcome, EntryResult, as_load};
use crate::publisher::{ExecutedEntries, Publisher};
use crate::transaction::entry::apply_entry;
use crate::transaction::load::execute_tentative_load;
use crate::transaction::{ApplyTransaction, REPLIES_BYTES_MAX};

/// Maximum number of [`RecordedFailure`]s in an entry. Each one takes another attempt, and up to 300 bytes in the log.
const RECORDED_FAILURES_MAX: usize = 1024;

/// An open transaction with at least one entry that is not in the log yet. See [`Applier::execute_ahead`].
///
/// If it is dropped without a commit, the caller must call [`Applier::undo_transaction`].
///
/// [`Applier::execute_ahead`]: crate::Applier::execute_ahead
/// [`Applier::undo_transaction`]: crate::Applier::undo_transaction
pub struct LeaderTransaction<'a> {
    transaction: ApplyTransaction<'a>,
    publisher: &'a Publisher,
    executed: ExecutedEntries,
}

impl<'a> LeaderTransaction<'a> {
    /// Executes the first entry of `transaction`. Unlike a later entry, it can roll back the transaction and try again.
    pub(crate) fn start(
        mut transaction: ApplyTransaction<'a>,
        publisher: &'a Publisher,
        mut entry: Entry,
        memory_bytes_max: i64,
    ) -> Result<Self, Error> {
        let status = transaction.status;
        let scope = begin_tentative_entry(&mut transaction, &entry, memory_bytes_max);
        let guard = SchemaGuard::begin(transaction.write.writer(), entry.schema_policy())?;
        let started_at = Instant::now();
        let outcome = execute_with_retries(transaction, &mut entry);
        status.report_apply_time(started_at);
        let (transaction, reply) = outcome?;
        guard.check(transaction.write.writer())?;
        let mut leader = Self {
            transaction,
            publisher,
            executed: ExecutedEntries::default(),
        };
        leader.add_entry(entry, reply, scope);
        Ok(leader)
    }

    /// Executes another entry, with at most `memory_bytes_max` bytes of memory. The transaction must not be
    /// [full](Self::is_full).
    ///
    /// Returns `None` if the entry must be retried after a rollback, which would also discard the earlier entries. The
    /// caller must then undo the transaction, and execute the entry as the first entry of another.
    ///
    /// # Errors
    ///
    /// See [`Applier::execute_ahead`](crate::Applier::execute_ahead).
    pub fn execute(mut self, mut entry: Entry, memory_bytes_max: i64) -> Result<Option<Self>, Error> {
        // Not only in debug builds, because the load would otherwise be acknowledged without running.
        assert!(
            as_load(&entry).is_none(),
            "a load must be the only entry in its transaction"
        );
        check_extensions(self.writer(), &entry)?;
        let scope = begin_tentative_entry(&mut self.transaction, &entry, memory_bytes_max);
        let guard = SchemaGuard::begin(self.writer(), entry.schema_policy())?;
        let started_at = Instant::now();
        let outcome = attempt_entry(
            &mut self.transaction,
            &mut entry,
            SavepointPolicy::AsNeeded,
            RetryState::default(),
        );
        self.transaction.status.report_apply_time(started_at);
        let Attempt::Done(reply) = outcome? else {
            return Ok(None);
        };
        guard.check(self.writer())?;
        self.add_entry(entry, reply, scope);
        Ok(Some(self))
    }

    /// Records `entry`, which has just run in `scope`.
    fn add_entry(&mut self, entry: Entry, reply: WriteReply, scope: EntryScope) {
        let result = EntryResult {
            effect_hash: self.state().effect,
            row_hash: scope.finish(),
        };
        let executed = &mut self.executed;
        executed.reply_bytes += reply_bytes(&reply);
        if let EntryBody::Command(command) = &entry.body {
            executed.command_bytes += command.encoded_len() + command.overhead_bytes();
        }
        executed.last_result = entry.runs_client_sql().then_some(result);
        executed.entries.push(entry);
        executed.replies.push(reply);
    }

    /// Returns whether the last entry must be the last one in this transaction.
    pub fn is_full(&self) -> bool {
        self.transaction.must_commit() || self.executed.reply_bytes >= REPLIES_BYTES_MAX
    }

    /// Returns the write connection, for inspection.
    pub fn writer(&self) -> &DatabaseWriter {
        self.transaction.write.writer()
    }

    /// Returns the replica's state after the last entry.
    pub fn state(&self) -> &ReplicaState {
        self.transaction.write.state()
    }

    /// Returns the command of the last entry.
    pub fn last_command(&self) -> Option<&Arc<Command>> {
        let executed = &self.executed;
        match &executed.entries.last()?.body {
            EntryBody::Command(command) => Some(command),
            EntryBody::Blank | EntryBody::Membership(_) => None,
        }
    }

    /// Adds the hashes of its result and [`Command::has_error`] to the [last command](Self::last_command), and returns
    /// that command, which may also have gained a verdict or [`RecordedFailure`]s. The caller must propose it instead
    /// of the original, so that the commit matches the log.
    ///
    /// The command is copied unless the caller has dropped its references to it.
    pub fn complete_last_command(&mut self) -> Option<Arc<Command>> {
        let executed = &mut self.executed;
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

    /// Commits the transaction, and leaves the commit pending.
    ///
    /// Returns false if SQLite has rejected the commit, e.g. because of a virtual table. The caller must then undo the
    /// transaction, but can still propose its entries [without their hashes](Command::discard_hashes). Every node finds
    /// the responsible entry when it applies them.
    ///
    /// # Errors
    ///
    /// See [`Self::execute`]. A rejected commit is [`Error::Unrepeatable`] if a decision of the leader may depend on
    /// the responsible entry.
    pub fn commit(self) -> Result<bool, Error> {
        self.transaction.write.check_writable()?;
        match self.transaction.commit()? {
            Ok(publication) => {
                self.publisher.push(publication, self.executed);
                Ok(true)
            }
            Err(error) if has_dependent_decision(&self.executed.entries) => Err(Error::Unrepeatable(error)),
            Err(_) => Ok(false),
        }
    }

    /// Rolls back the transaction. Pending commits are kept.
    ///
    /// # Errors
    ///
    /// See [`Applier::undo_transaction`](crate::Applier::undo_transaction), which can repeat the rollback.
    pub fn rollback(self) -> Result<(), Error> {
        self.transaction.rollback()
    }
}

/// The outcome of one attempt to execute an entry.
enum Attempt {
    Done(WriteReply),
    /// The transaction must be rolled back, and the entry retried with these arguments.
    Retry(SavepointPolicy, RetryState),
}

/// Returns whether the leader has decided something about `entries` that may be wrong if one of them is skipped: that a
/// transaction commits or conflicts, or that a write does not change the schema. For example, an atomic request may
/// have failed before its DROP TABLE only because of an earlier entry's row.
fn has_dependent_decision(entries: &[Entry]) -> bool {
    let is_restricted = |entry: &Entry| entry.schema_policy() == SchemaPolicy::RejectChanges;
    entries.iter().any(|entry| entry.verdict().is_some()) || entries.iter().skip(1).any(is_restricted)
}

/// Fails if `entry` may need an extension that the cluster has enabled, but that this node does not have.
pub(crate) fn check_extensions(writer: &DatabaseWriter, entry: &Entry) -> Result<(), Error> {
    if entry.runs_client_sql() {
        writer.options().extensions.check_none_missing()?;
    }
    Ok(())
}

fn begin_tentative_entry(transaction: &mut ApplyTransaction<'_>, entry: &Entry, memory_bytes_max: i64) -> EntryScope {
    let own_limit = transaction.write.writer().options().limits.entry_memory_max;
    // The memory budget for apply (`Share::Apply`) limits only writes that can still be discarded. A committed
    // entry must be applied, so it may exceed that budget.
    let committed_limit = memory_bytes_max.min(own_limit);
    let budget_bytes = match entry.action() {
        // A table restore must also write values that exceed the budget, e.g. from a loaded file. The margin covers
        // followers that need slightly more memory, e.g. because their caches are cold.
        Some(CommandAction::Load(load)) if load.form() == LoadFormat::Tables => committed_limit / 8 * 7,
        _ => i64::try_from(Share::Apply.limit()).unwrap_or(i64::MAX),
    };
    let scope = transaction.write.begin_entry(EntryOptions {
        finality: Finality::Tentative,
        memory_bytes_max: Some(committed_limit.min(budget_bytes)),
        hashes_rows: true,
    });
    if let EntryBody::Command(command) = &entry.body
        && let Some(grants) = command.author.as_ref().and_then(|author| author.grants.as_ref())
    {
        scope.restrict_to(grants);
    }
    scope
}

/// Executes `entry` in the empty `transaction`, rolling back and retrying as needed, and returns its reply.
fn execute_with_retries<'a>(
    mut transaction: ApplyTransaction<'a>,
    entry: &mut Entry,
) -> Result<(ApplyTransaction<'a>, WriteReply), Error> {
    if let Some(load) = as_load(entry) {
        transaction
            .participants
            .loads
            .entries
            .record_final_entry(load, entry.position.index);
        return execute_tentative_load(transaction, entry, load);
    }
    let mut attempt = attempt_entry(
        &mut transaction,
        entry,
        SavepointPolicy::AsNeeded,
        RetryState::default(),
    )?;
    loop {
        let (savepoint_policy, mut retry_state) = match attempt {
            Attempt::Done(reply) => return Ok((transaction, reply)),
            Attempt::Retry(savepoint_policy, retry_state) => (savepoint_policy, retry_state),
        };
        if let Some(failure) = retry_state.take_unrepeatable_failure() {
            record_failure(entry, failure)?;
        }
        transaction = transaction.restart()?;
        attempt = attempt_entry(&mut transaction, entry, savepoint_policy, retry_state)?;
    }
}

/// Makes one attempt to execute `entry`. If it is an interactive transaction, adds the verdict to it.
fn attempt_entry(
    transaction: &mut ApplyTransaction<'_>,
    entry: &mut Entry,
    savepoint_policy: SavepointPolicy,
    retry_state: RetryState,
) -> Result<Attempt, Error> {
    let outcome = apply_entry(transaction, entry, Finality::Tentative, savepoint_policy, retry_state)?;
    Ok(match outcome {
        EntryOutcome::Applied(reply) | EntryOutcome::Dropped(reply) => Attempt::Done(reply),
        EntryOutcome::Decided(reply, verdict) => {
            if let EntryBody::Command(command) = &mut entry.body {
                Arc::make_mut(command).verdict = Some(Box::new(verdict));
            }
            Attempt::Done(reply)
        }
        EntryOutcome::Retry(savepoint_policy, retry_state) => Attempt::Retry(savepoint_policy, retry_state),
    })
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
