//! Executes the statements of an interactive transaction, first in a fork and then again at its
//! [commit](super::replay).
//!
//! The client runs its statements in a fork (a private copy-on-write view of the database). Each execution of a
//! statement is summarized in two ways:
//!
//! * The *digest* is a hash of everything that the client receives. The leader compares its digest with the fork's.
//! * The [effect](StatementEffect) describes only what has changed. A replica compares its effect with the leader's.
//!
//! As in SQLite, a failed statement rolls back only its own changes and the transaction continues. This differs from an
//! ordinary write, where the statements in one SQL string succeed or fail together.
//!
//! Invariants:
//!
//! * A result that can differ between nodes, e.g. from EXPLAIN, is left out of the digest. The transaction can then
//!   commit only if the database has not changed since the fork was created.
//! * Everything that the client received is covered by a digest, or else the statement is marked as requiring an
//!   unchanged database.
//! * A [withheld rowid](RowidState) is left out of the result, the digest and the session.
//! * A write that has no effect has been rolled back to its savepoint, because replicas skip it.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use prost::Message;
use protocol::entry::{StatementEffect, TransactionCommit, TransactionStatement};
use protocol::request::{OutcomeKind, RequestKind, RowidState, SessionCounters, Statement as Text, StatementResult};
use xxhash_rust::xxh3::Xxh3;

use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::ffi::vfs::ClockGuard;
use crate::limits::sizes::SqlLimits;
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::ddl::catalog::has_temp_table;
use crate::write::ddl::reload::may_have_used_fts3;
use crate::write::engine::Engine;
use crate::write::engine::authorizer_state::WriterMode;
use crate::write::engine::properties::{StatementFlags, StatementProperties};
use crate::write::statement::determinism::has_hidden_schema_change;
use crate::write::statement::options::RunOptions;
use crate::write::statement::outcome::{ExecutedStatement, read_only_error};
use crate::write::statement::results::{RowPolicy, RowSpool, put_rows_hash};
use crate::write::statement::runner::{StatementRunner, StatementScope};
use crate::write::statement::savepoint::{Savepoint, SavepointKind};
use crate::write::statement::session::{NESTED_BEGIN_MESSAGE, SessionState};
use crate::write::statement::validation::{check_max_rowid, validate_success};

const COMMIT_NOT_SEPARATE_MESSAGE: &str =
    "COMMIT and ROLLBACK cannot be combined with other statements in an interactive transaction; send them separately";
/// Ends a SQL string on a replica. No client receives this error.
const SKIPPED_MESSAGE: &str = "the remaining statements had no effect on the leader";

/// The result of a statement in a fork, with the metadata needed to replay it at commit.
#[derive(Clone, Debug, PartialEq)]
pub struct ForkStatementResult {
    /// The result that the client receives.
    pub result: StatementResult,
    /// Hash of the result, for [`TransactionStatement`]. At commit, the leader replays the statement and compares its
    /// own result with this hash.
    pub digest: [u8; 16],
    /// See [`TransactionStatement::revealed_rowid`].
    pub revealed_rowid: Option<i64>,
    /// What the statement has changed, or `None` if it has certainly changed nothing.
    pub effect: Option<StatementEffect>,
    /// See [`TransactionStatement::can_skip`]. This is true for a query, but not for statements such as PRAGMA or
    /// SAVEPOINT.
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
            revealed_rowid: None,
            effect: None,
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
    /// On a replica, the [`StatementEffect::statement_count`] that the leader has recorded.
    pub(crate) statements_max: Option<u64>,
}

impl<'a> TimedStatement<'a> {
    /// Returns a statement of a log entry, or `None` if it has no text.
    pub(crate) fn from_entry(statement: &'a TransactionStatement) -> Option<Self> {
        Some(Self {
            text: statement.statement.as_ref()?,
            kind: statement.kind(),
            clock_us: statement.clock_us,
            seed: statement.seed,
            statements_max: None,
        })
    }
}

/// The state that a transaction keeps between statements.
pub(crate) struct TransactionRun {
    pub(crate) session: SessionState,
    /// See [`TransactionCommit::withholds_hidden_rowids`].
    pub(crate) withholds_hidden_rowids: bool,
    is_read_only: bool,
    /// Whether the statements count toward the statement statistics, which they do not in a replay.
    pub(crate) is_measured: bool,
    row_policy: RowPolicy,
    /// See [`Fork::set_row_spool`](crate::Fork::set_row_spool).
    pub(crate) row_spool: Option<Arc<dyn RowSpool>>,
}

/// Runs the statements in one SQL string.
struct SqlStringScope {
    is_read_only: bool,
    /// See [`TimedStatement::statements_max`].
    statements_max: Option<u64>,
    running: Option<RunningStatement>,
    summary: ExecutionSummary,
}

/// The state from the beginning of a statement to its end.
struct RunningStatement {
    /// The savepoint around the statement, if it is a write.
    savepoint: Option<Savepoint>,
    /// SQLite's `total_changes()` before the statement.
    total_changes_before: i64,
    /// The number of schema reloads before the statement.
    reloads_before: u32,
}

/// What the statements in one SQL string have done.
#[derive(Default)]
struct ExecutionSummary {
    /// Set if the SQL string must be replayed during apply even if the database is unchanged, e.g. because it writes or
    /// changes a setting.
    must_replay: bool,
    has_written: bool,
    requests_lock: bool,
    /// Set if the last statement's result can differ between nodes.
    is_node_local: bool,
    /// Set if the transaction may commit only if the database has not changed since the fork was created.
    requires_unchanged: bool,
    /// The number of statements that have begun.
    statement_count: u64,
    effect: Option<StatementEffect>,
}

impl TransactionRun {
    /// Creates the state of a transaction that has just begun.
    pub(crate) fn new(counters: SessionCounters, is_read_only: bool) -> Self {
        Self {
            session: SessionState::new(counters),
            withholds_hidden_rowids: false,
            is_read_only,
            is_measured: false,
            row_policy: RowPolicy::Require,
            row_spool: None,
        }
    }

    /// Like [`Self::new`], for a replay at commit, whose rows no client receives.
    pub(crate) fn for_replay(transaction: &TransactionCommit) -> Self {
        Self {
            row_policy: RowPolicy::Omit,
            withholds_hidden_rowids: transaction.withholds_hidden_rowids,
            ..Self::new(transaction.initial_counters(), false)
        }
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
        let counters_before = self.session.counters();
        let options = self.make_options(engine, statement.kind, limits);
        let mut scope = SqlStringScope {
            is_read_only: self.is_read_only || statement.kind == RequestKind::Query,
            statements_max: statement.statements_max,
            running: None,
            summary: ExecutionSummary::default(),
        };
        let mut runner = StatementRunner::new(engine, &options, &mut self.session, statement.seed);
        let executed = runner.run(statement.text, &mut scope)?;
        let mut summary = scope.summary;
        if let Some(spool) = &options.row_spool {
            spool.end_result();
        }
        runner.finish();
        let has_temp_table = has_temp_table(engine, self.session.flags())?;
        let is_node_local = summary.is_node_local && executed.outcome.is_ok();
        let inserted_rowid = executed.inserted_rowid;
        let mut result = StatementResult::new(executed.into_result_kind());
        let is_prepare_error = result.error().is_some_and(|error| error.is_prepare_error);
        // `PRAGMA defer_foreign_keys=ON x` takes effect before its syntax error, and an unknown collation causes a
        // reload of the schema. A replica prepares one statement more than it executes, so it must execute all earlier
        // ones.
        let has_prepare_effect = engine.context.authorizer.has_flags(StatementFlags::DEFERS_FOREIGN_KEYS)
            || engine.context.callbacks.has_missed_collation.load(Relaxed);
        if is_prepare_error && has_prepare_effect {
            summary.extend_effect();
        }
        let digest = result_digest(&result, self.session.counters(), is_node_local);
        let revealed_rowid = inserted_rowid.filter(|_| can_reveal_rowid(&result));
        result.clear_stale_counters(counters_before, self.session.counters());
        result.has_temp_table = has_temp_table;
        result.elapsed_ns = u64::try_from(started_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
        Ok(ForkStatementResult {
            revealed_rowid,
            result,
            digest,
            effect: summary.effect,
            can_skip: !summary.must_replay && !is_prepare_error,
            requires_unchanged: summary.requires_unchanged,
            has_written: summary.has_written,
            requests_lock: summary.requests_lock,
            ended_transaction: engine.is_autocommit(),
        })
    }

    fn make_options(&self, engine: Engine<'_>, kind: RequestKind, limits: &SqlLimits) -> RunOptions {
        let mut options = RunOptions {
            row_policy: self.row_policy,
            can_set_query_only: true,
            is_measured: self.is_measured,
            ..RunOptions::for_write(engine, kind, limits)
        };
        if self.withholds_hidden_rowids {
            options.hidden_rowid_state = RowidState::Withheld;
        }
        // The reply size limit bounds the work of a replay, and a read-only transaction is never replayed.
        if self.is_read_only {
            options.reply_bytes_max = u64::MAX;
            options.row_spool.clone_from(&self.row_spool);
        }
        options
    }
}

/// Returns whether the result of an insert can contain its rowid, as a counter or through `RETURNING`.
fn can_reveal_rowid(result: &StatementResult) -> bool {
    match &result.kind {
        Some(OutcomeKind::Changes(changes)) => !changes.is_rowid_withheld,
        Some(OutcomeKind::Rows(_)) => true,
        Some(OutcomeKind::Error(_)) | None => false,
    }
}

/// Hashes what the client receives for a statement: the columns and rows in order, or the error code and message, plus
/// the session's `changes()` and, unless it is withheld, `last_insert_rowid()`. If `is_node_local` is true, `result`
/// can differ between nodes and is left out of the hash.
///
/// A fork that computes another value than the leader only causes a conflict.
fn result_digest(result: &StatementResult, counters: SessionCounters, is_node_local: bool) -> [u8; 16] {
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
    if let Some(rowid) = counters.reported_rowid() {
        hash.update(&rowid.to_le_bytes());
    }
    hash.update(&counters.changes.to_le_bytes());
    hash.digest128().to_le_bytes()
}

/// In an interactive transaction, each write runs inside its own savepoint and is validated on its own.
impl StatementScope for SqlStringScope {
    /// Ignores a trailing comment, because its empty result would otherwise replace the last statement's result.
    fn has_statement(tail: &str) -> bool {
        sql_syntax::tokenize(tail).any(|word| ![";", "\0"].contains(&word))
    }

    fn begin_statement(&mut self, engine: Engine<'_>, info: StatementProperties) -> Result<Option<SqlError>, Error> {
        if self.has_reached_last_statement() {
            return Ok(Some(SqlError::new(SKIPPED_MESSAGE)));
        }
        self.summary.record_statement(info);
        if let Some(error) = disallowed_statement_error(info.flags, info.is_explain, !info.is_read && self.is_read_only)
        {
            return Ok(Some(error));
        }
        let savepoint = (!info.is_read).then(|| Savepoint::open(engine, SavepointKind::Unit));
        self.running = Some(RunningStatement {
            savepoint: savepoint.transpose()?,
            total_changes_before: engine.total_changes(),
            reloads_before: engine.context.schema.reload_count(),
        });
        Ok(None)
    }

    fn end_statement(
        &mut self,
        runner: &StatementRunner<'_>,
        info: StatementProperties,
        executed: &mut ExecutedStatement,
    ) -> Result<(), Error> {
        let engine = runner.engine();
        #[expect(clippy::expect_used, reason = "the runner calls `begin_statement` first")]
        let running = self.running.take().expect("a statement ends only after it has begun");
        // Even a SELECT can change rows or the schema, through a function or a virtual table.
        let has_changed = engine.total_changes() != running.total_changes_before
            || info.is_read && has_hidden_schema_change(engine, info.flags);
        self.summary.must_replay |= has_changed;
        self.summary.has_written |= has_changed;
        if engine.is_autocommit() {
            return Ok(());
        }
        let violation = match executed.outcome {
            // The commit would discard the changes.
            _ if has_changed && engine.context.authorizer.mode() == WriterMode::ReadOnlyTransaction => {
                Some(read_only_error())
            }
            Ok(_) => validate_success(engine, info.flags, runner.options().reload_point)?,
            Err(_) => check_max_rowid(engine),
        };
        if let Some(error) = violation {
            executed.fail(error);
        }
        let has_succeeded = executed.outcome.is_ok();
        // SQLite does not count the rows that a trigger has written before `OR FAIL` or `RAISE(FAIL)`.
        let may_have_written = has_changed || info.flags.contains(StatementFlags::TRIGGER_OR_VIEW);
        let has_effect = match running.savepoint {
            // Even with EXPLAIN, a PRAGMA can take effect.
            None => has_changed || info.flags.contains(StatementFlags::PRAGMA) || !is_query(info) && has_succeeded,
            Some(savepoint) if has_succeeded || may_have_written => {
                end_write_savepoint(runner, savepoint, info, executed)?
            }
            Some(savepoint) => {
                // Replicas may skip this statement, so do not rely on SQLite to have undone it.
                savepoint.rollback(engine, runner.flags())?;
                false
            }
        };
        // The rollback itself can leave traces, so this check must follow it.
        let has_effect = has_effect || may_have_left_traces(runner, info, running.reloads_before);
        // A replica does not decide again whether the leader's last statement had an effect.
        if has_effect || self.has_reached_last_statement() {
            self.summary.record_effect(runner.counters().changes, info, executed);
        }
        Ok(())
    }
}

impl SqlStringScope {
    fn has_reached_last_statement(&self) -> bool {
        self.statements_max == Some(self.summary.statement_count)
    }
}

/// Returns whether the statement that has just ended can affect later statements even if it has changed no row. For
/// example, FTS4 counts the pages that it has written, also those that were rolled back, in order to decide when to
/// merge its segments. A reload of the schema resets that count.
fn may_have_left_traces(runner: &StatementRunner<'_>, info: StatementProperties, reloads_before: u32) -> bool {
    let context = runner.engine().context;
    // Rolling back any write sets `has_rolled_back_fts3` if an earlier statement may have used such a table.
    let affects_virtual_table =
        info.flags.contains(StatementFlags::VIRTUAL) || may_have_used_fts3(runner.engine(), runner.flags());
    !info.is_read && affects_virtual_table
        || info
            .flags
            .intersects(StatementFlags::SCHEMA | StatementFlags::STATISTICS)
        || context.schema.reload_count() != reloads_before
        || context.callbacks.has_missed_collation.load(Relaxed)
}

/// Releases or rolls back the savepoint around a write, and returns whether it was released. Fails `executed` if a
/// virtual table cannot write its changes.
fn end_write_savepoint(
    runner: &StatementRunner<'_>,
    savepoint: Savepoint,
    info: StatementProperties,
    executed: &mut ExecutedStatement,
) -> Result<bool, Error> {
    let engine = runner.engine();
    if executed.should_keep_changes(info.flags) {
        match flush_virtual_tables(engine, info.flags)? {
            Ok(()) => return savepoint.release(engine).map(|()| true),
            Err(error) => executed.fail(error),
        }
    }
    savepoint.rollback(engine, runner.flags())?;
    Ok(false)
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
        SqlError::new(if flags.contains(StatementFlags::BEGIN) {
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
    let side_effects = StatementFlags::PRAGMA | StatementFlags::SAVEPOINT;
    is_explain || is_read && !flags.intersects(side_effects) && !flags.is_transaction_control()
}

impl ExecutionSummary {
    /// Updates the summary with the properties of a statement that is about to run.
    fn record_statement(&mut self, info: StatementProperties) {
        self.statement_count += 1;
        self.must_replay |= !is_query(info);
        self.has_written |= !info.is_read;
        self.requests_lock |= info.flags.contains(StatementFlags::WRITE_LOCK) && !info.is_explain;
        self.is_node_local = info.is_node_local();
        self.requires_unchanged |= self.is_node_local;
    }

    /// Makes replicas execute all statements so far.
    fn extend_effect(&mut self) -> &mut StatementEffect {
        let effect = self.effect.get_or_insert_default();
        effect.statement_count = self.statement_count;
        effect
    }

    /// Adds the statement that has just ended to the effect. `changes` is the value of `changes()` after it.
    fn record_effect(&mut self, changes: i64, info: StatementProperties, executed: &ExecutedStatement) {
        let effect = self.extend_effect();
        effect.error_code = executed.error().map_or(0, SqlError::primary_code);
        if !info.is_read && info.flags.contains(StatementFlags::DML) && !info.flags.contains(StatementFlags::SCHEMA) {
            effect.row_count = effect.row_count.wrapping_add_signed(changes);
        }
    }
}
