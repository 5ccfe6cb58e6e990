//! Executes the statements of an interactive transaction, first in a fork and then again during apply.
//!
//! The client runs its statements in a fork (a private copy-on-write view of the database), and each result is hashed
//! into a digest. COMMIT proposes the statements and their digests as one log entry. Every replica replays the
//! statements, and commits only if all digests match. For example, if the client read a balance of 100 and another
//! write has since changed the balance to 90, the replayed SELECT has a different digest and the transaction fails with
//! a conflict.
//!
//! ```text
//!  fork    statement ──► TransactionRun ──► result, digest ──► client, log entry
//!  apply   log entry ──► TransactionRun ──► digests ─┬─ all match ──► part of the writer's transaction
//!                                                    └─ mismatch ───► conflict, rolled back
//! ```
//!
//! As in SQLite, a failed statement rolls back only its own changes and the transaction continues. This differs from an
//! ordinary write, where the statements in one SQL string succeed or fail together.
//!
//! Invariants:
//!
//! * Whether a transaction commits depends only on the entry and the database (invariant D3). A result that can differ
//!   between nodes, e.g. from EXPLAIN, is left out of the digest. The transaction can then commit only if the database
//!   has not changed since the fork was created.
//! * Everything that the client received is covered by a digest, or else the statement is marked as requiring an
//!   unchanged database.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use prost::Message;
use protocol::entry::TransactionCommit;
use protocol::fault;
use protocol::request::{
    OutcomeKind, RequestKind, SessionCounters, Statement as Text, StatementResult, WriteCounters, WriteReply,
    WriteRequest,
};
use rusqlite::Connection;
use rusqlite::ffi::{SQLITE_BUSY, SQLITE_CONSTRAINT_FOREIGNKEY};
use sql_syntax::Setting;
use xxhash_rust::xxh3::Xxh3;

use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::SqlError;
use crate::ffi::vfs::ClockGuard;
use crate::limits::SqlLimits;
use crate::system_tables::ReplicaState;
use crate::write::context::{StatementFlags, WriterMode};
use crate::write::engine::Engine;
use crate::write::execute::{
    DEFER_FOREIGN_KEYS_OFF, ENTRY_SAVEPOINT, EffectHash, EntryExecutor, ExecutedEntry, FOREIGN_KEY_FAILED_MESSAGE,
    FinishedEntry, RetryState, SavepointPolicy, StatementFailure, StatementOutcome, StatementProperties,
    StatementScope, UNIT_SAVEPOINT, read_only_error,
};
use crate::write::results::{RowPolicy, RowSpool, put_rows_hash};
use crate::write::script::NESTED_BEGIN_MESSAGE;
use crate::write::writer::DatabaseWriter;

/// Error code for a transaction that failed with a conflict.
pub const CONFLICT_CODE: &str = "transaction_conflict";

const COMMIT_NOT_SEPARATE_MESSAGE: &str =
    "COMMIT and ROLLBACK cannot be combined with other statements in an interactive transaction; send them separately";
const CONFLICT_MESSAGE: &str = "database is locked: a concurrent write changed data that this transaction read, so the transaction was rolled \
     back; retry the whole transaction";

/// The result of a statement in a fork, with the metadata needed to replay it at commit.
#[derive(Clone, Debug, PartialEq)]
pub struct ForkStatementResult {
    /// The result that the client receives.
    pub result: StatementResult,
    /// Hash of the result, for [`protocol::entry::TransactionStatement`]. At commit, each replica replays the statement
    /// and compares its own result with this hash.
    pub digest: [u8; 16],
    /// Whether the replay at commit can omit this statement if the database has not changed since the fork was opened.
    /// This is true for a successful query, but not for statements such as PRAGMA or SAVEPOINT.
    pub can_skip: bool,
    /// Whether the transaction can commit only if the database has not changed since the fork was opened. This is set
    /// if the result may differ between nodes.
    pub requires_unchanged: bool,
    /// Whether the statement wrote or attempted to write.
    pub has_written: bool,
    /// Whether the statement requests the write lock with `PRAGMA write_lock`.
    pub requests_lock: bool,
    /// Whether the statement rolled back the transaction, as `OR ROLLBACK` does. The fork cannot be used afterward.
    pub ended_transaction: bool,
}

impl ForkStatementResult {
    /// Returns the result of a statement that failed with `error`, and after which the transaction cannot commit.
    pub(crate) fn ending_transaction(error: SqlError) -> Self {
        Self {
            result: StatementResult::new(OutcomeKind::Error(error)),
            digest: [0; 16],
            can_skip: false,
            requires_unchanged: true,
            has_written: false,
            ended_transaction: true,
            requests_lock: false,
        }
    }
}

/// A statement in a transaction, with the timestamp and random seed that make it deterministic.
pub(crate) struct TimedStatement<'a> {
    pub(crate) text: &'a Text,
    pub(crate) kind: RequestKind,
    pub(crate) clock_us: i64,
    pub(crate) seed: u64,
}

/// The state that a transaction keeps between statements.
#[derive(Clone)]
pub(crate) struct TransactionRun {
    /// Holds the session's change counters. The other fields of [`ReplicaState`] are unused.
    state: ReplicaState,
    /// The union of the flags of all statements so far.
    flags: StatementFlags,
    is_read_only: bool,
    /// Whether the statements count toward the statement statistics, which they do not in a replay.
    pub(crate) is_measured: bool,
    row_policy: RowPolicy,
    /// See [`Fork::set_row_spool`](crate::Fork::set_row_spool).
    pub(crate) row_spool: Option<Arc<dyn RowSpool>>,
}

/// Information collected while executing the statements in one SQL string.
#[derive(Default)]
struct ExecutionSummary {
    is_read_only: bool,
    /// Set if the SQL string must be replayed during apply even if the database is unchanged, e.g. because it writes or
    /// changes a setting.
    must_replay: bool,
    has_written: bool,
    requests_lock: bool,
    /// Set if the last statement's result can differ between nodes.
    is_node_local: bool,
    /// Set if the transaction may commit only if the database has not changed since the fork was created.
    requires_unchanged: bool,
    /// SQLite's `total_changes()` before the running statement.
    total_changes_before: i64,
}

impl TransactionRun {
    /// Creates the state of a transaction that has just begun.
    pub(crate) fn new(counters: SessionCounters, is_read_only: bool) -> Self {
        Self {
            state: ReplicaState {
                last_rowid: counters.last_insert_rowid,
                changes: counters.changes,
                total_changes: counters.total_changes,
                ..ReplicaState::default()
            },
            flags: StatementFlags::default(),
            is_read_only,
            is_measured: false,
            row_policy: RowPolicy::Require,
            row_spool: None,
        }
    }

    /// Returns the session's change counters after the last statement.
    pub(crate) fn counters(&self) -> SessionCounters {
        self.state.counters()
    }

    /// Executes one SQL string in the transaction that is open on `engine`.
    ///
    /// # Errors
    ///
    /// Any error is a node failure. A statement's failure is part of the returned outcome.
    pub(crate) fn execute_sql(
        &mut self,
        engine: Engine<'_>,
        limits: &SqlLimits,
        statement: &TimedStatement<'_>,
    ) -> Result<ForkStatementResult, Error> {
        let _clock = ClockGuard::bind(statement.clock_us);
        let started_at = Instant::now();
        let request = WriteRequest {
            kind: statement.kind.into(),
            seed: statement.seed,
            ..WriteRequest::default()
        };
        let mut executor = EntryExecutor::new(engine, &mut self.state, &request, SavepointPolicy::Always, limits);
        executor.flags = self.flags;
        executor.is_in_transaction = true;
        executor.is_measured = self.is_measured;
        executor.row_policy = self.row_policy;
        // The reply size limit bounds the work of a replay, and a read-only transaction is never replayed.
        if self.is_read_only {
            executor.reply_bytes_left = u64::MAX;
            executor.row_spool.clone_from(&self.row_spool);
        }
        let mut summary = ExecutionSummary {
            is_read_only: self.is_read_only || statement.kind == RequestKind::Query,
            ..ExecutionSummary::default()
        };
        let outcome = executor.run_statements(statement.text, &mut summary)?;
        if let Some(spool) = &executor.row_spool {
            spool.end_result();
        }
        executor.store_counters();
        self.flags = executor.flags;
        let has_temp_table = executor.has_temp_table()?;
        let is_node_local = summary.is_node_local && outcome.is_ok();
        let mut result =
            StatementResult::new(outcome.map_or_else(StatementFailure::into_outcome, |output| output.outcome));
        let is_prepare_error = result.error().is_some_and(|error| error.is_prepare_error);
        let digest = result_digest(&result, &self.state, is_node_local);
        result.has_temp_table = has_temp_table;
        result.elapsed_ns = u64::try_from(started_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
        Ok(ForkStatementResult {
            result,
            digest,
            can_skip: !summary.must_replay && !is_prepare_error,
            requires_unchanged: summary.requires_unchanged,
            has_written: summary.has_written,
            requests_lock: summary.requests_lock,
            ended_transaction: engine.is_rolled_back(),
        })
    }
}

/// Hashes what the client receives for a statement: the columns and rows in order, or the error code and message, plus
/// the session's `last_insert_rowid()` and `changes()`. If `is_node_local` is true, `result` can differ between nodes
/// and is left out of the hash.
///
/// The digest is stored in log entries, so consecutive Quorlite releases must compute the same value (invariant D11).
fn result_digest(result: &StatementResult, state: &ReplicaState, is_node_local: bool) -> [u8; 16] {
    let mut hash = Xxh3::new();
    match &result.kind {
        _ if is_node_local => {}
        Some(OutcomeKind::Rows(rows)) => {
            put_rows_hash(rows, |rows_hash| hash.update(rows_hash));
            if let Some(error) = &rows.error {
                hash.update(&error.encode_to_vec());
            }
        }
        Some(OutcomeKind::Changes(_) | OutcomeKind::Error(_)) | None => hash.update(&result.encode_to_vec()),
    }
    // `total_changes` is excluded because it includes rows changed by triggers and cascades, which the client never
    // saw.
    for counter in [state.last_rowid, state.changes] {
        hash.update(&counter.to_le_bytes());
    }
    hash.digest128().to_le_bytes()
}

/// Returns the error that COMMIT would fail with if a deferred foreign key is currently violated.
pub(crate) fn deferred_violation_error(connection: &Connection) -> Option<SqlError> {
    connection::has_deferred_violations(connection)
        .then(|| SqlError::with_code(SQLITE_CONSTRAINT_FOREIGNKEY, FOREIGN_KEY_FAILED_MESSAGE))
}

/// In an interactive transaction, each write runs inside its own savepoint and is validated on its own.
impl StatementScope for ExecutionSummary {
    /// Ignores a trailing comment, because its empty result would otherwise replace the last statement's result.
    fn has_statement(tail: &str) -> bool {
        sql_syntax::tokenize(tail).any(|word| ![";", "\0"].contains(&word))
    }

    fn begin_statement(
        &mut self,
        executor: &EntryExecutor<'_>,
        info: StatementProperties,
    ) -> Result<Option<SqlError>, Error> {
        self.record_statement(info);
        if let Some(error) = disallowed_statement_error(info.flags, info.is_explain, !info.is_read && self.is_read_only)
        {
            return Ok(Some(error));
        }
        if !info.is_read {
            executor.engine.run_internal(UNIT_SAVEPOINT.open)?;
        }
        self.total_changes_before = executor.engine.total_changes();
        Ok(None)
    }

    fn end_statement(
        &mut self,
        executor: &EntryExecutor<'_>,
        info: StatementProperties,
        outcome: StatementOutcome,
    ) -> Result<StatementOutcome, Error> {
        // Even a SELECT can write, through a function or a virtual table.
        let has_changed = executor.engine.total_changes() != self.total_changes_before;
        self.must_replay |= has_changed;
        self.has_written |= has_changed;
        if executor.engine.is_rolled_back() {
            return Ok(outcome);
        }
        let violation = match &outcome {
            Ok(_) => executor.validate_success(info.flags, true)?,
            Err(_) => executor.validate_partial_write(true),
        };
        let mut outcome = violation.map_or(outcome, |error| Err(error.into()));
        if info.is_read {
            return Ok(outcome);
        }
        if executor.should_keep_changes(&outcome, info.flags) {
            match executor.engine.flush_virtual_tables(info.flags)? {
                Ok(()) => return executor.engine.run_internal(UNIT_SAVEPOINT.release).map(|()| outcome),
                Err(error) => outcome = Err(error.into()),
            }
        }
        executor.rollback_savepoint(&UNIT_SAVEPOINT, executor.flags)?;
        Ok(outcome)
    }
}

/// Returns an error if the statement cannot be executed inside an interactive transaction. This applies to BEGIN,
/// COMMIT and ROLLBACK, and to a write in a read-only transaction, which the caller indicates by setting
/// `is_forbidden_write`.
fn disallowed_statement_error(flags: StatementFlags, is_explain: bool, is_forbidden_write: bool) -> Option<SqlError> {
    if is_forbidden_write {
        return Some(read_only_error());
    }
    let is_control = flags.is_transaction_control() && !is_explain;
    is_control.then(|| {
        SqlError::new(if flags.has(StatementFlags::BEGIN) {
            NESTED_BEGIN_MESSAGE
        } else {
            COMMIT_NOT_SEPARATE_MESSAGE
        })
    })
}

/// Returns whether a statement is a query without side effects, which need not be replayed if the database is
/// unchanged.
fn is_query(
    StatementProperties {
        flags,
        is_explain,
        is_read,
        ..
    }: StatementProperties,
) -> bool {
    let side_effects = StatementFlags::PRAGMA.union(StatementFlags::SAVEPOINT);
    is_explain || is_read && !flags.has_any(side_effects) && !flags.is_transaction_control()
}

impl ExecutionSummary {
    /// Updates the summary with the properties of a statement that is about to run.
    fn record_statement(&mut self, info: StatementProperties) {
        self.must_replay |= !is_query(info);
        self.has_written |= !info.is_read;
        self.requests_lock |= info.flags.has(StatementFlags::WRITE_LOCK) && !info.is_explain;
        self.is_node_local = info.is_node_local();
        self.requires_unchanged |= self.is_node_local;
    }
}

/// The outcome of replaying an interactive transaction.
pub enum ReplayOutcome {
    /// All results matched, and the changes are now part of the writer's transaction.
    Committed(ExecutedEntry),
    /// A replayed result differed from the result that the client received, or could not be verified, or the final
    /// checks (e.g. of deferred foreign keys) failed. The transaction had no effect.
    Conflict(ExecutedEntry),
    /// The transaction failed as with `Conflict`, but SQLite also rolled back the writer's whole transaction. The
    /// caller must reapply the preceding entries of the batch, and then retry this entry in its own transaction,
    /// passing the [`RetryState`].
    RolledBack(RetryState),
}

impl DatabaseWriter {
    /// Replays an interactive transaction inside the writer's transaction, and compares each result with the result
    /// that the client received. If `is_unchanged` is true, the database has not changed since
    /// [`TransactionCommit::base`], and queries without side effects are skipped.
    ///
    /// Advances the clock and counters in [`Self::state`].
    ///
    /// # Errors
    ///
    /// Any error is a node failure, and the caller must stop applying entries.
    pub fn run_transaction(
        &mut self,
        transaction: &TransactionCommit,
        is_unchanged: bool,
        mut retry_state: RetryState,
    ) -> Result<ReplayOutcome, Error> {
        self.state_mut().advance_clock(transaction.clock_us);
        if let Some(finished) = retry_state.finished.take() {
            return Ok(ReplayOutcome::Conflict(finished.executed));
        }
        if transaction.requires_unchanged_base && !is_unchanged {
            return Ok(ReplayOutcome::Conflict(make_conflict_result(self.state().effect)));
        }
        let before = SessionCounters {
            last_insert_rowid: transaction.last_insert_rowid,
            changes: transaction.changes,
            total_changes: transaction.total_changes,
        };
        let mut run = TransactionRun::new(before, false);
        run.row_policy = RowPolicy::Omit;
        let engine = self.engine();
        engine.apply_settings(self.settings().with(Setting::ForeignKeys, transaction.foreign_keys))?;
        let replay = || run.replay(engine, self.limits(), transaction, is_unchanged);
        let mode = WriterMode::Transaction(engine.context.mode().finality());
        let is_committed = engine.context.run_in_mode(mode, || {
            let bytes_max = self.limits().entry_memory_max;
            engine.cached_connection.with_memory_limit(bytes_max, replay)
        });
        let is_committed = self.finish_write(is_committed)?;
        let is_rolled_back = engine.is_rolled_back();
        let effect = self.state().effect;
        if is_rolled_back {
            let finished = FinishedEntry {
                executed: make_conflict_result(effect),
                counters: self.state().counters(),
            };
            return Ok(ReplayOutcome::RolledBack(RetryState {
                finished: Some(Box::new(finished)),
                ..RetryState::default()
            }));
        }
        if !is_committed {
            return Ok(ReplayOutcome::Conflict(make_conflict_result(effect)));
        }
        let after = run.counters();
        let state = self.state_mut();
        if run.flags.has(StatementFlags::DML) {
            state.last_rowid = after.last_insert_rowid;
            state.changes = after.changes;
        }
        // Use wrapping arithmetic, because the client supplies the initial counters and they can have any value.
        let added = after.total_changes.wrapping_sub(before.total_changes);
        state.total_changes = state.total_changes.wrapping_add(added);
        let mut effect_hash = EffectHash::new(effect);
        effect_hash.add_changes(&WriteCounters {
            last_insert_id: after.last_insert_rowid,
            rows_affected: after.changes,
        });
        Ok(ReplayOutcome::Committed(ExecutedEntry {
            has_node_local_rows: false,
            reply: WriteReply::default(),
            effect: effect_hash.finish(),
        }))
    }
}

/// Builds the result of a transaction that failed with a conflict. `effect` is the [`EffectHash`] value of the
/// preceding entries.
fn make_conflict_result(effect: u64) -> ExecutedEntry {
    let mut effect_hash = EffectHash::new(effect);
    effect_hash.add_error(SQLITE_BUSY);
    ExecutedEntry {
        has_node_local_rows: false,
        reply: WriteReply::failed(CONFLICT_MESSAGE, CONFLICT_CODE),
        effect: effect_hash.finish(),
    }
}

impl TransactionRun {
    /// Replays the transaction's statements inside a savepoint, and returns whether their changes were kept. A return
    /// value of `false` means that the changes have been rolled back: either this method rolled back to the savepoint,
    /// or SQLite rolled back the writer's whole transaction.
    fn replay(
        &mut self,
        engine: Engine<'_>,
        limits: &SqlLimits,
        transaction: &TransactionCommit,
        is_unchanged: bool,
    ) -> Result<bool, Error> {
        engine.run_internal(ENTRY_SAVEPOINT.open)?;
        let all_match = self.verify_results(engine, limits, transaction, is_unchanged)?;
        if engine.is_rolled_back() {
            return Ok(false);
        }
        let is_committed = all_match
            && deferred_violation_error(engine.connection()).is_none()
            && engine.flush_virtual_tables(self.flags)?.is_ok();
        if is_committed {
            engine.run_internal(ENTRY_SAVEPOINT.release)?;
        } else {
            engine.run_internal(ENTRY_SAVEPOINT.rollback)?;
            engine.run_internal(ENTRY_SAVEPOINT.release)?;
            engine.context.callbacks.max_rowid_used.store(false, Relaxed);
            engine.reload_schema_after_rollback(self.flags)?;
        }
        if self.flags.has(StatementFlags::DEFERS_FOREIGN_KEYS) {
            engine.run_internal(DEFER_FOREIGN_KEYS_OFF)?;
        }
        Ok(is_committed)
    }

    /// Replays statements up to the first digest mismatch. Returns whether all digests matched.
    fn verify_results(
        &mut self,
        engine: Engine<'_>,
        limits: &SqlLimits,
        transaction: &TransactionCommit,
        is_unchanged: bool,
    ) -> Result<bool, Error> {
        for statement in &transaction.statements {
            if is_unchanged && statement.can_skip {
                continue;
            }
            let Some(text) = statement.statement.as_ref() else {
                continue;
            };
            let timed = TimedStatement {
                text,
                kind: statement.kind(),
                clock_us: statement.clock_us,
                seed: statement.seed,
            };
            let outcome = self.execute_sql(engine, limits, &timed)?;
            let digest_matches = statement.digest == outcome.digest[..];
            fault!(NoResultComparison, let digest_matches = true);
            if outcome.ended_transaction || !digest_matches {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
