//! Commits an interactive transaction: the leader validates it, and the other replicas follow the leader's verdict.
//!
//! The leader replays the statements, and commits only if each result has the digest of the result that the client
//! received in its [fork](super::run). For example, if the client read a balance of 100 and another write has
//! since changed the balance to 90, the replayed SELECT has a different digest, and the verdict is a conflict.
//!
//! ```text
//!  leader    statements ──► digests ─┬─ all match ──► commit, and record each effect ─┬─► verdict in the log entry
//!                                    └─ mismatch ───► conflict, rolled back ──────────┘
//!  replica   verdict ─┬─ conflict ──► execute nothing
//!                     └─ commit ────► statements with an effect ─┬─ same effects ──► commit
//!                                                                └─ otherwise ─────► roll back all, and report it
//! ```
//!
//! A digest covers error messages and query results, which can differ between builds. If replicas compared digests,
//! they could drop a transaction that the leader has acknowledged.
//!
//! Invariant: whatever only the leader executes leaves no trace in its database or its connection (invariant D3).

use protocol::entry::{ConflictCause, StatementRecord, TransactionCommit, TransactionVerdict};
use protocol::fault;
use protocol::request::{REPLY_NOT_KEPT, RowidState, WriteCounters, WriteReply};
use rusqlite::ffi::{SQLITE_ABORT, SQLITE_BUSY};
use sql_syntax::Setting;

use crate::error::Error;
use crate::limits::sizes::SqlLimits;
use crate::system_tables::ReplicaState;
use crate::write::attempt::{ExecutedEntry, FinishedEntry, RetryState};
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::engine::Engine;
use crate::write::engine::authorizer_state::WriterMode;
use crate::write::engine::properties::StatementFlags;
use crate::write::interactive::run::{TimedStatement, TransactionRun};
use crate::write::statement::effect_hash::EffectHash;
use crate::write::statement::savepoint::{Savepoint, SavepointKind};
use crate::write::statement::validation::{deferred_violation_error, stop_deferring_foreign_keys};
use crate::write::transaction::WriteTransaction;

const CONFLICT_MESSAGE: &str = "database is locked: a concurrent write changed data that this transaction read, so the transaction was rolled \
     back; retry the whole transaction";
const NOT_REPRODUCED_MESSAGE: &str = "the outcome of this transaction is unknown, because the replicas disagree about it; check the data to see \
     whether it committed";

/// The outcome of [`validate_transaction`].
pub enum ValidationOutcome {
    /// The verdict has been reached. If it is a commit, the changes are part of the writer's transaction.
    Decided(ExecutedEntry, TransactionVerdict),
    /// The caller must roll back the writer's transaction, unless SQLite has already done so, and retry this entry in
    /// its own transaction, passing the [`RetryState`].
    RolledBack(RetryState),
}

/// The outcome of [`apply_verdict`].
pub enum ReplayOutcome {
    /// The entry had the same effect as on the leader.
    Reproduced(ExecutedEntry),
    /// The leader committed the transaction, but it had no effect here. Either of the two nodes has diverged.
    NotReproduced(ExecutedEntry),
    /// See [`ValidationOutcome::RolledBack`].
    RolledBack(RetryState),
}

/// Replays an interactive transaction inside `write`, and compares each result with the result
/// that the client received. If `is_unchanged` is true, the database has not changed since
/// [`TransactionCommit::base`], and the queries before the transaction's first write are skipped.
///
/// Advances the clock and counters in [`WriteTransaction::state`].
///
/// # Errors
///
/// Any error is a node failure, and the caller must stop applying entries.
pub fn validate_transaction(
    write: &mut WriteTransaction<'_>,
    transaction: &TransactionCommit,
    is_unchanged: bool,
    retry_state: RetryState,
) -> Result<ValidationOutcome, Error> {
    write.state_mut().advance_clock(transaction.clock_us);
    if let Some(finished) = retry_state.finished {
        return Ok(decide_conflict(finished.executed));
    }
    if transaction.requires_unchanged_base && !is_unchanged {
        return Ok(decide_conflict(make_conflict_result(
            write.state(),
            ConflictCause::ChangedData,
        )));
    }
    let mut replay = Replay::new(write, transaction);
    let mut statements = Vec::new();
    let is_committed = replay.run_atomically(|replay| replay.compare_digests(is_unchanged, &mut statements))?;
    let flags = replay.run.session.flags();
    if is_committed {
        let verdict = TransactionVerdict {
            is_committed,
            statements,
            has_dml: flags.contains(StatementFlags::DML),
            ..TransactionVerdict::default()
        };
        let executed = record_commit_counters(write.state_mut(), transaction, &verdict);
        return Ok(ValidationOutcome::Decided(executed, verdict));
    }
    // A virtual table can keep state in memory that a rollback to a savepoint does not reset. For example, FTS4
    // would merge segments at the next commit because of rows that no other replica has ever inserted.
    let may_leave_traces = flags.intersects(StatementFlags::VIRTUAL | StatementFlags::SCHEMA);
    let executed = make_conflict_result(write.state(), replay.conflict_cause);
    if write.writer().engine().is_autocommit() || may_leave_traces {
        return Ok(ValidationOutcome::RolledBack(make_retry_state(write.state(), executed)));
    }
    Ok(decide_conflict(executed))
}

/// Applies an interactive transaction according to the leader's `verdict`, inside `write`. Advances
/// the clock and counters in [`WriteTransaction::state`].
///
/// # Errors
///
/// Any error is a node failure, and the caller must stop applying entries.
pub fn apply_verdict(
    write: &mut WriteTransaction<'_>,
    transaction: &TransactionCommit,
    verdict: &TransactionVerdict,
    retry_state: RetryState,
) -> Result<ReplayOutcome, Error> {
    write.state_mut().advance_clock(transaction.clock_us);
    if let Some(finished) = retry_state.finished {
        return Ok(ReplayOutcome::NotReproduced(finished.executed));
    }
    if !verdict.is_committed {
        return Ok(ReplayOutcome::Reproduced(make_conflict_result(
            write.state(),
            verdict.conflict_cause(),
        )));
    }
    if Replay::new(write, transaction).run_atomically(|replay| replay.repeat_effects(&verdict.statements))? {
        return Ok(ReplayOutcome::Reproduced(record_commit_counters(
            write.state_mut(),
            transaction,
            verdict,
        )));
    }
    Ok(ReplayOutcome::RolledBack(make_retry_state(
        write.state(),
        make_unreproduced_result(write.state()),
    )))
}

/// Returns the result of a transaction that this replica could not apply as the leader did. Its effect hash differs
/// from the leader's. The result is stored only in an override or a forced restore.
pub fn make_unreproduced_result(state: &ReplicaState) -> ExecutedEntry {
    make_failed_result(
        state,
        SQLITE_ABORT,
        WriteReply::failed(NOT_REPRODUCED_MESSAGE, REPLY_NOT_KEPT),
    )
}

fn make_conflict_result(state: &ReplicaState, cause: ConflictCause) -> ExecutedEntry {
    make_failed_result(state, SQLITE_BUSY, WriteReply::failed(CONFLICT_MESSAGE, cause.code()))
}

fn make_failed_result(state: &ReplicaState, code: i32, reply: WriteReply) -> ExecutedEntry {
    let mut effect_hash = EffectHash::new(state.effect);
    effect_hash.add_error(code);
    ExecutedEntry {
        has_node_local_rows: false,
        reply,
        effect: effect_hash.finish(),
    }
}

/// Returns the state for a retry that executes nothing, and returns `executed`.
fn make_retry_state(state: &ReplicaState, executed: ExecutedEntry) -> RetryState {
    let counters = state.counters();
    RetryState {
        finished: Some(Box::new(FinishedEntry { executed, counters })),
        ..RetryState::default()
    }
}

/// Updates the replicated counters after a transaction has committed, and returns its result.
fn record_commit_counters(
    state: &mut ReplicaState,
    transaction: &TransactionCommit,
    verdict: &TransactionVerdict,
) -> ExecutedEntry {
    let before = transaction.initial_counters();
    let after = verdict.statements.last().map_or(before, |last| last.counters);
    if verdict.has_dml {
        if after.rowid_state() != RowidState::Unknown {
            state.last_rowid = after.last_insert_rowid;
        }
        state.changes = after.changes;
    }
    // Use wrapping arithmetic, because the client supplies the initial counters and they can have any value.
    let added = after.total_changes.wrapping_sub(before.total_changes);
    state.total_changes = state.total_changes.wrapping_add(added);
    let mut effect_hash = EffectHash::new(state.effect);
    effect_hash.add_changes(&WriteCounters {
        last_insert_id: after.last_insert_rowid,
        rows_affected: after.changes,
        is_rowid_withheld: false,
    });
    ExecutedEntry {
        has_node_local_rows: false,
        reply: WriteReply::default(),
        effect: effect_hash.finish(),
    }
}

/// Returns the outcome of a transaction whose result, `executed`, reports a conflict.
fn decide_conflict(executed: ExecutedEntry) -> ValidationOutcome {
    let failure = executed.reply.error.as_ref();
    let cause = failure.and_then(|failure| ConflictCause::from_code(&failure.code));
    let verdict = TransactionVerdict {
        conflict_cause: cause.unwrap_or_default().into(),
        ..TransactionVerdict::default()
    };
    ValidationOutcome::Decided(executed, verdict)
}

/// One execution of a transaction's statements on the write connection.
struct Replay<'a> {
    write: &'a WriteTransaction<'a>,
    engine: Engine<'a>,
    limits: &'a SqlLimits,
    transaction: &'a TransactionCommit,
    run: TransactionRun,
    /// The cause to report if the transaction does not commit.
    conflict_cause: ConflictCause,
}

impl<'a> Replay<'a> {
    fn new(write: &'a WriteTransaction<'a>, transaction: &'a TransactionCommit) -> Self {
        Self {
            write,
            engine: write.writer().engine(),
            limits: &write.writer().options().limits,
            transaction,
            run: TransactionRun::for_replay(transaction),
            conflict_cause: ConflictCause::ChangedData,
        }
    }

    /// Calls `execute` inside a savepoint, and keeps the changes if it returns true and the final checks pass, e.g. of
    /// deferred foreign keys. Returns whether they were kept. If not, SQLite may have rolled back the writer's whole
    /// transaction.
    fn run_atomically(&mut self, execute: impl FnOnce(&mut Self) -> Result<bool, Error>) -> Result<bool, Error> {
        let write = self.write;
        let settings = write
            .settings()
            .with(Setting::ForeignKeys, self.transaction.foreign_keys);
        write.run_client_sql(settings, |engine| {
            let authorizer = &engine.context.authorizer;
            authorizer.run_in_mode(WriterMode::Transaction(authorizer.mode().finality()), || {
                let savepoint = Savepoint::open(engine, SavepointKind::Entry)?;
                let all_match = execute(self)?;
                self.end_savepoint(savepoint, all_match)
            })
        })
    }

    fn end_savepoint(&self, savepoint: Savepoint, all_match: bool) -> Result<bool, Error> {
        let engine = self.engine;
        let flags = self.run.session.flags();
        if engine.is_autocommit() {
            return Ok(false);
        }
        let is_committed = all_match
            && deferred_violation_error(engine.connection()).is_none()
            && flush_virtual_tables(engine, flags)?.is_ok();
        if is_committed {
            savepoint.release(engine)?;
        } else {
            savepoint.rollback(engine, flags)?;
        }
        stop_deferring_foreign_keys(engine, flags)?;
        Ok(is_committed)
    }

    /// Replays statements up to the first digest mismatch, and appends a record for each. Returns whether all digests
    /// matched.
    fn compare_digests(&mut self, is_unchanged: bool, records: &mut Vec<StatementRecord>) -> Result<bool, Error> {
        // A query can be skipped only while the replay has the same data as the fork had. After a write, that is not
        // known: its digest covers the number of changed rows, but not their values.
        let mut has_base_data = is_unchanged;
        for statement in &self.transaction.statements {
            let mut effect = None;
            if !(has_base_data && statement.can_skip)
                && let Some(timed) = TimedStatement::from_entry(statement)
            {
                let outcome = self.run.execute_sql(self.engine, self.limits, &timed)?;
                let digest_matches = statement.digest == outcome.digest[..];
                fault!(NoResultComparison, let digest_matches = true);
                if outcome.ended_transaction || !digest_matches {
                    if let (Some(received), Some(replayed)) = (statement.revealed_rowid, outcome.revealed_rowid)
                        && received != replayed
                    {
                        self.conflict_cause = ConflictCause::GeneratedId;
                    }
                    return Ok(false);
                }
                has_base_data &= !outcome.has_written;
                effect = outcome.effect;
            }
            let counters = self.run.session.counters();
            records.push(StatementRecord { effect, counters });
        }
        Ok(true)
    }

    /// Executes the statements that had an effect on the leader, and returns whether each had the same effect here.
    fn repeat_effects(&mut self, records: &[StatementRecord]) -> Result<bool, Error> {
        for (statement, record) in self.transaction.statements.iter().zip(records) {
            if let Some(effect) = record.effect
                && let Some(mut timed) = TimedStatement::from_entry(statement)
            {
                timed.statements_max = Some(effect.statement_count);
                let outcome = self.run.execute_sql(self.engine, self.limits, &timed)?;
                if outcome.ended_transaction || outcome.effect.unwrap_or_default() != effect {
                    return Ok(false);
                }
            }
            // Even a skipped statement can change the counters, which later statements can store.
            self.run.session.set_counters(record.counters);
        }
        Ok(records.len() == self.transaction.statements.len())
    }
}
