//! Executes one log entry: runs its statements, validates the result, and rolls back failures with savepoints.
//!
//! A write request is a list of SQL strings. Each string is a *unit*. A unit may contain several statements, which
//! succeed or fail together, and the unit's result is the result of its last statement. For example, this request has
//! two units:
//!
//! ```text
//!  ["INSERT INTO a VALUES(1); UPDATE b SET n = n + 1", "DELETE FROM c"]
//! ```
//!
//! * By default, units are independent. If the UPDATE fails, the INSERT is rolled back and the DELETE still runs.
//! * An atomic request runs inside one savepoint, and the first failure rolls back all units. A request with a
//!   condition on the number of affected rows is always atomic, and is rolled back if the condition is not met.
//!
//! A setting changed by a PRAGMA lasts until the end of the entry. BEGIN and COMMIT group statements within the entry.
//!
//! A batch of queued requests is also one entry. Its requests come from unrelated clients, so a TEMP table or a BEGIN
//! lasts only until the next unit that has [`Text::begins_queued_request`] set.
//!
//! An entry may need more than one attempt:
//!
//! * The first attempt omits savepoints where SQLite's automatic rollback of a failed statement is normally sufficient.
//!   If a savepoint was needed after all ([`AttemptOutcome::NeedsSavepoints`]), the caller rolls back the batch and
//!   retries the entry with savepoints.
//! * SQLite can roll back the whole transaction, e.g. for `INSERT OR ROLLBACK` ([`AttemptOutcome::RolledBack`]). The
//!   caller then retries the entry in its own transaction. The retry skips the failed unit and reuses its recorded
//!   result.
//! * On the leader, a unit can fail for a reason that other replicas might not reproduce, e.g. corruption. The entry is
//!   retried in the same way, and the leader also adds the result to the entry as a [`RecordedFailure`], so that every
//!   replica skips the unit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use protocol::error::SQLITE_MISUSE;
use protocol::fault;
use protocol::request::{
    OutcomeKind, RecordedFailure, RequestKind, ResultSet, RowidState, SessionCounters, Statement as Text,
    StatementResult, WriteCounters, WriteReply, WriteRequest,
};
use rusqlite::ffi::{
    SQLITE_AUTH, SQLITE_CONSTRAINT, SQLITE_CONSTRAINT_DATATYPE, SQLITE_CONSTRAINT_FOREIGNKEY, SQLITE_READONLY,
};
use sql_syntax::Setting;
use xxhash_rust::xxh3::Xxh3Default;

use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::connection::RowidKind;
use crate::ffi::statement::{CachedStatement, SqlError, StepStatus};
use crate::limits::SqlLimits;
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::values::{Bindings, truncate_error_for_reply};
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::ddl::catalog::read_table_definitions;
use crate::write::ddl::checks::{
    check_layout_dependencies, check_schema, check_schema_memory, references_system_table,
};
use crate::write::ddl::reload::{clear_temp_schema, reload_schema_after_rollback};
use crate::write::engine::Engine;
use crate::write::engine::authorizer::DISALLOWED_PRAGMA_MESSAGE;
use crate::write::engine::properties::{ReloadPoint, StatementFlags, StatementProperties};
use crate::write::engine::settings::EnabledSettings;
use crate::write::statement::results::{CollectedRows, RowPolicy, RowSpool, put_rows_hash, rows_bytes};

pub(super) const FOREIGN_KEY_FAILED_MESSAGE: &str = "FOREIGN KEY constraint failed";
const MAX_ROWID_MESSAGE: &str =
    "rowid 9223372036854775807 is not allowed, because SQLite would pick subsequent rowids at random";
const FTS_RANK_IN_WRITE_MESSAGE: &str =
    "a write cannot use FTS5 ranks, because their floating-point values can differ between CPUs";
const DROP_WOULD_CASCADE_MESSAGE: &str = "DROP TABLE would delete or change rows in other tables through foreign keys; to keep those rows, run the \
     migration on a separate connection with foreign_keys=false, or send PRAGMA foreign_keys=OFF before the \
     transaction begins (in the same request, if you use the HTTP API)";
const TEMP_TABLE_LEFT_MESSAGE: &str = "request rolled back because a TEMP table cannot outlast its transaction; run BEGIN before you create the table, \
     and drop the table before COMMIT";
/// Error code for a request that was rolled back because a statement did not meet its condition on the number of
/// affected rows.
const CONDITION_FAILED: &str = "condition_failed";
/// The error for an SQL string or atomic request that ends with its transaction still open.
pub(super) const MISSING_COMMIT_MESSAGE: &str = "BEGIN without COMMIT: the transaction was rolled back; send the whole transaction in one request, or use \
     /db/transaction";

/// Maximum length of the error message in a [`RecordedFailure`], which is stored in the log.
const RECORDED_MESSAGE_BYTES_MAX: usize = 256;

/// The result of an executed entry.
pub struct ExecutedEntry {
    /// The reply for the client. Its log index is not set yet.
    pub reply: WriteReply,
    /// The running hash of the results of all entries up to and including this entry. Replicas compare this hash to
    /// detect divergence.
    pub effect: u64,
    /// Whether the reply contains rows that can differ between nodes, e.g. from `PRAGMA page_count`.
    pub has_node_local_rows: bool,
}

/// The outcome of one attempt to execute an entry.
pub enum AttemptOutcome {
    /// The entry finished, and its changes are part of the current transaction.
    Done(ExecutedEntry),
    /// The caller must roll back the transaction and retry the entry with [`SavepointPolicy::Always`].
    NeedsSavepoints,
    /// The caller must roll back the transaction, unless SQLite has already done so, and retry the entry in its own
    /// transaction, passing the [`RetryState`].
    RolledBack(RetryState),
}

/// Determines which units (the SQL strings of a request) are wrapped in a savepoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SavepointPolicy {
    /// Only the units that are known in advance to need a savepoint.
    AsNeeded,
    /// Every unit.
    Always,
}

/// Results carried over from earlier, rolled-back attempts to execute an entry. Use the default for the first attempt.
#[derive(Default)]
pub struct RetryState {
    /// Results of the units (SQL strings) that made SQLite roll back the transaction, keyed by the unit's position in
    /// the request.
    pub(super) rolled_back_units: BTreeMap<usize, RolledBackUnit>,
    /// The result of the whole entry, if it is already known. The retry then executes nothing.
    pub(super) finished: Option<Box<FinishedEntry>>,
    /// The failure that ended the last attempt, if other replicas might not reproduce it.
    pub(super) unrepeatable_failure: Option<Box<RecordedFailure>>,
}

impl RetryState {
    /// Takes the failure that ended the last attempt, if other replicas might not reproduce it. The leader must add it
    /// to [`WriteRequest::recorded_failures`] before it proposes the request.
    pub fn take_unrepeatable_failure(&mut self) -> Option<RecordedFailure> {
        self.unrepeatable_failure.take().map(|failure| *failure)
    }
}

/// The result of a unit (one SQL string) that made SQLite roll back the transaction, and the execution state that a
/// retry resumes from.
pub(crate) struct RolledBackUnit {
    pub(crate) outcome: StatementResult,
    counters: SessionCounters,
    /// Number of 32-bit words that have been consumed from the entry's random number generator.
    random_position: u128,
    settings: EnabledSettings,
}

/// The final result of an entry that was rolled back completely, and the change counters after that entry.
pub(super) struct FinishedEntry {
    pub(super) executed: ExecutedEntry,
    pub(super) counters: SessionCounters,
}

/// One attempt to execute an entry inside the writer's transaction.
pub(crate) struct EntryExecutor<'a> {
    pub(crate) engine: Engine<'a>,
    state: &'a mut ReplicaState,
    request: &'a WriteRequest,
    kind: RequestKind,
    savepoint_policy: SavepointPolicy,
    pub(crate) outcomes: Vec<StatementResult>,
    pub(crate) effect_hash: EffectHash,
    /// The value of `changes()` that the client sees. Only INSERT, UPDATE and DELETE update this value.
    pub(super) changes: i64,
    /// Rows affected by the last INSERT, UPDATE or DELETE in the current unit, or 0 if there was none.
    changed_rows: i64,
    rowid_state: RowidState,
    /// The value of `rowid_state` after the insert of a hidden rowid.
    pub(super) hidden_rowid_state: RowidState,
    /// The last rowid that the statements so far have inserted outside of triggers.
    pub(super) inserted_rowid: Option<i64>,
    pub(super) row_policy: RowPolicy,
    /// The [`Text::qualifies_columns`] flag of the current unit.
    pub(super) qualifies_columns: bool,
    /// The memory that the rows in `outcomes` use, in bytes.
    rows_bytes: usize,
    pub(super) reply_bytes_left: u64,
    /// Receives the rows of a large result, if the running statement is the last of its SQL string.
    pub(super) row_spool: Option<Arc<dyn RowSpool>>,
    /// Whether another statement follows the running statement in its SQL string, and will replace its result.
    pub(super) has_more_statements: bool,
    /// Set while the rows of the running statement do not count toward the reply size limit.
    is_exempt_from_reply_limit: bool,
    /// Set when a result was truncated because the reply exceeded its size limit.
    pub(super) reply_truncated: bool,
    /// The union of the flags of all statements so far.
    pub(crate) flags: StatementFlags,
    /// Set between a BEGIN and its COMMIT.
    pub(crate) is_in_transaction: bool,
    /// Set if the result of any statement so far can differ between nodes.
    pub(super) is_node_local: bool,
    pub(super) reload_point: ReloadPoint,
    /// Whether the statements count toward the statement statistics. Only the node that first executes a client's
    /// statement counts it.
    pub(super) is_measured: bool,
    /// The number of rows that the running statement has returned or changed.
    pub(super) statement_rows: u64,
}

/// The result of a statement. Node failures are reported separately (invariant D4).
pub(super) type StatementOutcome = Result<StatementOutput, StatementFailure>;

/// Manages the savepoints around the statements of a SQL string.
pub(super) trait StatementScope {
    /// Returns whether `tail`, the SQL after a statement, must be executed too.
    fn has_statement(tail: &str) -> bool;

    /// Called before a statement runs. Returns an error to reject the statement, in which case [`Self::end_statement`]
    /// is not called.
    fn begin_statement(
        &mut self,
        executor: &EntryExecutor<'_>,
        info: StatementProperties,
    ) -> Result<Option<SqlError>, Error>;

    /// Called after a statement has run. Returns the statement's final result.
    fn end_statement(
        &mut self,
        executor: &EntryExecutor<'_>,
        info: StatementProperties,
        outcome: StatementOutcome,
    ) -> Result<StatementOutcome, Error>;
}

/// Tracks the savepoint around a unit (one SQL string of a request).
#[derive(Default)]
struct UnitSavepoint {
    /// Set if the caller has opened a savepoint, so that the unit needs none of its own.
    is_nested: bool,
    is_open: bool,
    /// Set if the unit has multiple statements, in which case a failure rolls back all of them.
    is_multi_statement: bool,
    /// The union of the flags of the unit's statements.
    flags: StatementFlags,
}

impl StatementScope for UnitSavepoint {
    /// As in rqlite, a trailing comment counts as a statement with an empty result.
    fn has_statement(tail: &str) -> bool {
        !tail.trim_matches(is_blank).is_empty()
    }

    fn begin_statement(
        &mut self,
        executor: &EntryExecutor<'_>,
        info: StatementProperties,
    ) -> Result<Option<SqlError>, Error> {
        self.flags |= info.flags;
        self.is_multi_statement |= info.has_more;
        let is_needed =
            executor.savepoint_policy == SavepointPolicy::Always || info.flags.needs_savepoint() || info.has_more;
        if is_needed && !self.is_nested && !self.is_open {
            executor.engine.run_internal(UNIT_SAVEPOINT.open)?;
            self.is_open = true;
        }
        Ok(None)
    }

    fn end_statement(
        &mut self,
        executor: &EntryExecutor<'_>,
        info: StatementProperties,
        outcome: StatementOutcome,
    ) -> Result<StatementOutcome, Error> {
        // The unit is validated at its end, but its later statements could use a foreign key and then drop it.
        if info.has_more
            && outcome.is_ok()
            && let Some(error) = check_layout_dependencies(executor.engine, info.flags)?
        {
            return Ok(Err(error.into()));
        }
        Ok(outcome)
    }
}

/// The outcome of executing one unit (one SQL string of a request). `NeedsSavepoints` and `RolledBack` have the same
/// meaning as in [`AttemptOutcome`].
pub(super) enum UnitOutcome {
    Done,
    Failed,
    NeedsSavepoints,
    RolledBack(Box<RolledBackUnit>),
}

/// The output of a successful statement.
pub(super) struct StatementOutput {
    pub(super) outcome: OutcomeKind,
    /// Whether the rows come from a RETURNING clause.
    is_returning: bool,
}

/// A statement's error, with any rows that it returned before failing.
pub(super) struct StatementFailure {
    pub(super) error: SqlError,
    partial_rows: Option<Box<CollectedRows>>,
}

/// The SQL that opens, rolls back and releases a savepoint.
pub(super) struct Savepoint {
    pub(super) open: &'static str,
    pub(super) rollback: &'static str,
    pub(super) release: &'static str,
}

/// The savepoint around an atomic request, a dump or a replayed interactive transaction.
pub(super) const ENTRY_SAVEPOINT: Savepoint = Savepoint {
    open: "SAVEPOINT quorlite_entry",
    rollback: "ROLLBACK TO quorlite_entry",
    release: "RELEASE quorlite_entry",
};
/// The savepoint around a unit, i.e. one SQL string of a request.
pub(super) const UNIT_SAVEPOINT: Savepoint = Savepoint {
    open: "SAVEPOINT quorlite_unit",
    rollback: "ROLLBACK TO quorlite_unit",
    release: "RELEASE quorlite_unit",
};

/// The PRAGMA that stops deferring foreign key checks and resets SQLite's count of deferred violations.
pub(super) const DEFER_FOREIGN_KEYS_OFF: &str = "PRAGMA defer_foreign_keys=OFF";

impl<'a> EntryExecutor<'a> {
    /// Prepares to execute `request`. Seeds the random number generator, and restores the values of
    /// `last_insert_rowid()`, `changes()` and `total_changes()`. These come from the request's session if it has one,
    /// and from the previous entry otherwise.
    pub(crate) fn new(
        engine: Engine<'a>,
        state: &'a mut ReplicaState,
        request: &'a WriteRequest,
        savepoint_policy: SavepointPolicy,
        limits: &SqlLimits,
    ) -> Self {
        let seed = request.seed;
        fault!(LocalRandom, let seed = seed ^ local_random());
        engine.context.callbacks.seed_random(seed);
        engine.context.callbacks.max_rowid_used.store(false, Relaxed);
        let counters = request
            .session
            .map_or_else(|| state.counters(), |session| session.counters);
        let mut executor = Self {
            engine,
            request,
            kind: request.kind(),
            savepoint_policy,
            outcomes: Vec::with_capacity(request.statements.len()),
            effect_hash: EffectHash::new(state.effect),
            changes: 0,
            changed_rows: 0,
            rowid_state: RowidState::Known,
            hidden_rowid_state: RowidState::Known,
            inserted_rowid: None,
            row_policy: if engine.is_tentative() {
                RowPolicy::Require
            } else {
                RowPolicy::KeepIfPossible
            },
            qualifies_columns: false,
            rows_bytes: 0,
            reply_bytes_left: limits.reply_bytes_max,
            row_spool: None,
            has_more_statements: false,
            is_exempt_from_reply_limit: false,
            reply_truncated: false,
            flags: StatementFlags::default(),
            is_in_transaction: false,
            is_node_local: false,
            reload_point: ReloadPoint::Statement,
            is_measured: false,
            statement_rows: 0,
            state,
        };
        executor.set_counters(counters);
        executor
    }

    /// Executes the entry, skipping any units whose results are already in `retry_state`.
    pub(crate) fn run(mut self, retry_state: RetryState) -> Result<AttemptOutcome, Error> {
        self.is_measured = self.engine.is_tentative();
        let recorder = &self.engine.context.recorder;
        let outcome = self.run_units(retry_state)?;
        match &outcome {
            AttemptOutcome::NeedsSavepoints => recorder.lock().restart_attempt(),
            AttemptOutcome::RolledBack(retry_state) if retry_state.finished.is_none() => {
                recorder.lock().restart_attempt_without_last_statement();
            }
            AttemptOutcome::RolledBack(_) | AttemptOutcome::Done(_) => {}
        }
        Ok(outcome)
    }

    fn run_units(mut self, mut retry_state: RetryState) -> Result<AttemptOutcome, Error> {
        if let Some(finished) = retry_state.finished.take() {
            self.set_counters(finished.counters);
            self.store_counters();
            return Ok(AttemptOutcome::Done(finished.executed));
        }
        let units = &self.request.statements;
        let atomic = self.request.atomic || units.iter().any(|text| text.condition.is_some());
        fault!(NoSavepoint, let atomic = false);
        if atomic {
            self.engine.run_internal(ENTRY_SAVEPOINT.open)?;
        }
        for failure in &self.request.recorded_failures {
            self.skip_in_later_attempts(failure, &mut retry_state);
        }
        let mut failed = false;
        let mut unmet_condition_reply = None;
        for (position, text) in units.iter().enumerate() {
            if text.begins_queued_request {
                if self.is_in_transaction {
                    // The previous request has a BEGIN without COMMIT, which this request must not complete.
                    break;
                }
                self.discard_temp_tables()?;
            }
            if text.sql.is_empty() {
                continue;
            }
            let outcome = match retry_state.rolled_back_units.get(&position) {
                Some(unit_result) => self.restore_unit(unit_result).map(|()| UnitOutcome::Failed)?,
                None => match self.run_unit(text, atomic) {
                    Ok(outcome) => outcome,
                    Err(error) => return self.record_unrepeatable_failure(position, error, retry_state),
                },
            };
            match outcome {
                UnitOutcome::Done => unmet_condition_reply = self.check_row_condition(position, text),
                UnitOutcome::Failed => failed = atomic,
                UnitOutcome::NeedsSavepoints => return Ok(AttemptOutcome::NeedsSavepoints),
                UnitOutcome::RolledBack(unit_result) => {
                    return self.record_rollback(position, *unit_result, retry_state, atomic);
                }
            }
            if failed || unmet_condition_reply.is_some() {
                break;
            }
        }
        let request_error = match (atomic, failed || unmet_condition_reply.is_some()) {
            (false, _) => None,
            (true, true) => {
                self.rollback_savepoint(&ENTRY_SAVEPOINT, self.flags)?;
                unmet_condition_reply
            }
            (true, false) if self.is_in_transaction => {
                self.rollback_savepoint(&ENTRY_SAVEPOINT, self.flags)?;
                Some(SqlError::new(MISSING_COMMIT_MESSAGE).into())
            }
            (true, false) => self
                .release_savepoint(&ENTRY_SAVEPOINT, self.flags)?
                .map(WriteReply::from),
        };
        if atomic && self.flags.contains(StatementFlags::DEFERS_FOREIGN_KEYS) {
            self.engine.run_internal(DEFER_FOREIGN_KEYS_OFF)?;
        }
        if self.request.session.is_some_and(|session| !session.is_last_request) && self.has_temp_table()? {
            return Ok(self.reject_leftover_temp_table(atomic));
        }
        self.store_counters();
        Ok(AttemptOutcome::Done(self.into_executed_entry(request_error)))
    }

    /// Rolls back the whole entry, because the session's next request could rely on a TEMP table that no longer exists.
    /// An atomic request fails at its last unit, which is typically COMMIT. In any other request, every unit fails.
    fn reject_leftover_temp_table(mut self, is_atomic: bool) -> AttemptOutcome {
        let failed_count = if is_atomic { 1 } else { self.outcomes.len() };
        let error = SqlError::with_code(SQLITE_MISUSE, TEMP_TABLE_LEFT_MESSAGE);
        let error = truncate_error_for_reply(error, failed_count);
        for result in self.outcomes.iter_mut().rev().take(failed_count) {
            *result = StatementResult::new(OutcomeKind::Error(error.clone()));
        }
        self.effect_hash.add_request_failure();
        let counters = self.counters();
        let executed = self.into_executed_entry(None);
        AttemptOutcome::RolledBack(RetryState {
            finished: Some(Box::new(FinishedEntry { executed, counters })),
            ..RetryState::default()
        })
    }

    /// Discards the TEMP tables that the statements so far have created, without changing the counters.
    fn discard_temp_tables(&mut self) -> Result<(), Error> {
        if self.flags.contains(StatementFlags::TEMP) {
            let counters = self.counters();
            clear_temp_schema(self.engine)?;
            self.set_counters(counters);
        }
        Ok(())
    }

    /// Returns whether the entry is a batch of queued requests. No client receives the rows of such an entry, and
    /// collecting them would make its requests share the size limit for a reply.
    fn is_queued_batch(&self) -> bool {
        let first = self.request.statements.first();
        first.is_some_and(|text| text.begins_queued_request)
    }

    /// Returns whether the statements so far have created a TEMP table and not dropped it.
    pub(super) fn has_temp_table(&self) -> Result<bool, Error> {
        if !self.flags.contains(StatementFlags::TEMP) || self.engine.is_autocommit() {
            return Ok(false);
        }
        let tables = read_table_definitions(self.engine, StatementFlags::TEMP)?;
        // SQLite's own tables, such as `sqlite_sequence`, cannot be dropped.
        Ok(tables.keys().any(|name| !name.starts_with("sqlite_")))
    }

    /// Checks the condition on the number of affected rows for `text`, which just ran. Returns an error reply if the
    /// condition was not met.
    fn check_row_condition(&self, position: usize, text: &Text) -> Option<WriteReply> {
        let rows = u64::try_from(self.changed_rows).unwrap_or_default();
        let message = text.condition?.violation_message(position + 1, rows)?;
        Some(WriteReply::failed(message, CONDITION_FAILED))
    }

    fn into_executed_entry(mut self, request_error: Option<WriteReply>) -> ExecutedEntry {
        let reply = match request_error {
            None => WriteReply {
                outcomes: self.outcomes,
                ..WriteReply::default()
            },
            Some(reply) => {
                self.effect_hash.add_request_failure();
                reply
            }
        };
        let has_rows = |result: &StatementResult| matches!(result.kind, Some(OutcomeKind::Rows(_)));
        ExecutedEntry {
            has_node_local_rows: self.is_node_local && reply.outcomes.iter().any(has_rows),
            reply,
            effect: self.effect_hash.finish(),
        }
    }

    /// Ends an attempt in which the unit at `position` made SQLite roll back the transaction.
    fn record_rollback(
        mut self,
        position: usize,
        unit_result: RolledBackUnit,
        mut retry_state: RetryState,
        atomic: bool,
    ) -> Result<AttemptOutcome, Error> {
        let counters = unit_result.counters;
        let is_only_unit = self.request.statements.len() == 1;
        // If the request is atomic or has no other unit, the whole entry has failed and has no effect. Its result is
        // therefore final, and the retry only has to return that result.
        if atomic || is_only_unit {
            self.restore_unit(&unit_result)?;
            let executed = self.into_executed_entry(None);
            retry_state.finished = Some(Box::new(FinishedEntry { executed, counters }));
        } else {
            retry_state.rolled_back_units.insert(position, unit_result);
        }
        Ok(AttemptOutcome::RolledBack(retry_state))
    }

    /// Ends an attempt in which the unit at `position` failed with `error`, or returns `error` if it is a node failure.
    fn record_unrepeatable_failure(
        &self,
        position: usize,
        error: Error,
        mut retry_state: RetryState,
    ) -> Result<AttemptOutcome, Error> {
        let error = self.engine.attribute_to_statement(error)?;
        let random_position = self.engine.context.callbacks.random_position();
        let failure = RecordedFailure {
            position: position as u64,
            error: error.truncated(RECORDED_MESSAGE_BYTES_MAX),
            counters: self.counters(),
            random_position: u64::try_from(random_position).unwrap_or(u64::MAX),
            settings: self.engine.context.settings().0.into(),
        };
        self.skip_in_later_attempts(&failure, &mut retry_state);
        retry_state.unrepeatable_failure = Some(Box::new(failure));
        Ok(AttemptOutcome::RolledBack(retry_state))
    }

    /// Makes `failure` the result of its unit, so that the unit is not executed.
    fn skip_in_later_attempts(&self, failure: &RecordedFailure, retry_state: &mut RetryState) {
        let unit_result = RolledBackUnit {
            outcome: StatementResult {
                counters: self.request.session.map(|_| failure.counters),
                ..StatementResult::new(OutcomeKind::Error(failure.error.clone()))
            },
            counters: failure.counters,
            random_position: failure.random_position.into(),
            settings: EnabledSettings(failure.settings as u8),
        };
        retry_state
            .rolled_back_units
            .insert(failure.position as usize, unit_result);
    }

    /// Restores a unit's result and execution state from an earlier attempt.
    fn restore_unit(&mut self, unit_result: &RolledBackUnit) -> Result<(), Error> {
        let code = unit_result.outcome.error().map_or(0, SqlError::primary_code);
        self.effect_hash.add_error(code);
        self.outcomes.push(unit_result.outcome.clone());
        self.set_counters(unit_result.counters);
        self.engine
            .context
            .callbacks
            .set_random_position(unit_result.random_position);
        self.engine.apply_settings(unit_result.settings)
    }

    /// Appends a unit's result to the reply and adds it to the effect hash.
    fn append_result(&mut self, result: StatementOutcome, started_at: Instant) {
        let kind = match result {
            Ok(output) => {
                match &output.outcome {
                    OutcomeKind::Changes(changes) => self.effect_hash.add_changes(changes),
                    OutcomeKind::Rows(rows) if output.is_returning => self.effect_hash.add_rows(rows),
                    OutcomeKind::Rows(_) | OutcomeKind::Error(_) => {}
                }
                output.outcome
            }
            Err(mut failure) => {
                self.count_as_failed();
                self.effect_hash.add_error(failure.error.primary_code());
                failure.error = truncate_error_for_reply(failure.error, self.request.statements.len());
                failure.into_outcome()
            }
        };
        let result = self.make_result(kind, started_at);
        self.rows_bytes += rows_bytes(&result);
        self.outcomes.push(result);
    }

    /// Captures the result of a unit that rolled back the transaction, with the state that a retry resumes from.
    fn capture_rolled_back_unit(&self, result: StatementOutcome, started_at: Instant) -> RolledBackUnit {
        let kind = result.map_or_else(StatementFailure::into_outcome, |output| output.outcome);
        RolledBackUnit {
            outcome: self.make_result(kind, started_at),
            counters: self.counters(),
            random_position: self.engine.context.callbacks.random_position(),
            settings: self.engine.context.settings(),
        }
    }

    fn make_result(&self, kind: OutcomeKind, started_at: Instant) -> StatementResult {
        StatementResult {
            kind: Some(kind),
            has_temp_table: false,
            elapsed_ns: u64::try_from(started_at.elapsed().as_nanos()).unwrap_or(u64::MAX),
            counters: self.request.session.map(|_| self.counters()),
        }
    }

    pub(super) fn counters(&self) -> SessionCounters {
        let offset = self.engine.context.callbacks.total_changes_offset.load(Relaxed);
        SessionCounters {
            last_insert_rowid: self.engine.last_rowid(),
            changes: self.changes,
            total_changes: self.engine.total_changes().wrapping_add(offset),
            rowid_state: self.rowid_state.into(),
        }
    }

    pub(super) fn set_counters(&mut self, counters: SessionCounters) {
        connection::set_last_insert_rowid(self.engine.connection(), counters.last_insert_rowid);
        self.changes = counters.changes;
        self.rowid_state = counters.rowid_state();
        let offset = counters.total_changes.wrapping_sub(self.engine.total_changes());
        self.engine
            .context
            .callbacks
            .total_changes_offset
            .store(offset, Relaxed);
    }

    /// Saves the values of `last_insert_rowid()`, `changes()` and `total_changes()` in the replicated state for the
    /// next entry, unless they belong to a client session.
    pub(crate) fn store_counters(&mut self) {
        if self.request.session.is_some() {
            return;
        }
        let counters = self.counters();
        self.state.last_rowid = counters.last_insert_rowid;
        self.state.changes = counters.changes;
        self.state.total_changes = counters.total_changes;
    }

    /// Executes one unit, i.e. one SQL string of the request. If `in_savepoint` is true, the caller has opened a
    /// savepoint and must roll back to it if the unit fails.
    pub(super) fn run_unit(&mut self, text: &'a Text, in_savepoint: bool) -> Result<UnitOutcome, Error> {
        let started_at = Instant::now();
        let mut savepoint = UnitSavepoint {
            is_nested: in_savepoint,
            ..UnitSavepoint::default()
        };
        self.reply_truncated = false;
        self.changed_rows = 0;
        let mut result = self.run_statements(text, &mut savepoint)?;
        if result.is_err() && self.engine.is_autocommit() {
            return Ok(UnitOutcome::RolledBack(Box::new(
                self.capture_rolled_back_unit(result, started_at),
            )));
        }
        let violation = match &result {
            Ok(_) => self.validate_success(savepoint.flags, in_savepoint)?,
            Err(_) => self.validate_partial_write(in_savepoint),
        };
        // If the unit failed validation or its rows exceeded the reply size limit, SQLite has still kept its changes. A
        // failed statement may also have left rows behind; see `should_keep_changes`. Without a savepoint, the only way to
        // revert them is to roll back the batch and retry.
        let should_keep_changes = self.should_keep_changes(&result, savepoint.flags);
        let is_dml = savepoint.flags.contains(StatementFlags::DML) && !savepoint.flags.contains(StatementFlags::SCHEMA);
        let has_no_savepoint =
            self.savepoint_policy == SavepointPolicy::AsNeeded && !in_savepoint && !savepoint.is_open;
        if has_no_savepoint && (violation.is_some() || self.reply_truncated || is_dml && !should_keep_changes) {
            return Ok(UnitOutcome::NeedsSavepoints);
        }
        if savepoint.is_open {
            if !should_keep_changes || result.is_err() && savepoint.is_multi_statement || violation.is_some() {
                self.rollback_savepoint(&UNIT_SAVEPOINT, self.flags)?;
            } else if let Some(error) = self.release_savepoint(&UNIT_SAVEPOINT, self.flags)?
                && result.is_ok()
            {
                result = Err(error.into());
            }
        }
        if let Some(error) = violation {
            // Match SQLite in autocommit mode, where a single statement that violates a deferred foreign key fails at
            // commit. The foreign key error then replaces any other error from the statement.
            let fails_at_commit = error.code == SQLITE_CONSTRAINT_FOREIGNKEY && !savepoint.is_multi_statement;
            if fails_at_commit {
                self.revert_change_count(savepoint.flags);
            }
            if result.is_ok() || fails_at_commit {
                result = Err(error.into());
            }
        }
        if !in_savepoint {
            self.is_in_transaction = false;
            if self.flags.contains(StatementFlags::DEFERS_FOREIGN_KEYS) {
                self.engine.run_internal(DEFER_FOREIGN_KEYS_OFF)?;
            }
        }
        let outcome = if result.is_ok() {
            UnitOutcome::Done
        } else {
            UnitOutcome::Failed
        };
        self.append_result(result, started_at);
        Ok(outcome)
    }

    /// Returns whether the changes that a statement with `flags` has left in the database should be kept after
    /// `outcome`. If not, the caller must roll them back.
    ///
    /// After most constraint violations, SQLite has already rolled back whatever must not be kept. `OR FAIL` and
    /// `RAISE(FAIL)` deliberately keep the rows written before the failing row.
    ///
    /// Any other error requires a rollback to a savepoint. Inside a transaction, SQLite can roll back a single
    /// statement only if it expected that the statement might fail. It does not expect an error from `json_each`, for
    /// example, a wrong type in a STRICT table, or a cascade that leaves a child behind.
    pub(super) fn should_keep_changes(&self, outcome: &StatementOutcome, flags: StatementFlags) -> bool {
        let may_keep_rows = |failure: &StatementFailure| {
            let error = &failure.error;
            error.primary_code() == SQLITE_CONSTRAINT
                && ![SQLITE_CONSTRAINT_DATATYPE, SQLITE_CONSTRAINT_FOREIGNKEY].contains(&error.code)
                && !flags.contains(StatementFlags::SCHEMA)
        };
        !self.reply_truncated && outcome.as_ref().err().is_none_or(may_keep_rows)
    }

    /// Executes DROP TABLE, and fails if foreign key actions modified other tables. This check protects users of
    /// migration tools. Such tools often send `PRAGMA foreign_keys=OFF` in an earlier request, where the pragma has no
    /// lasting effect, so the DROP TABLE would unexpectedly delete rows in other tables.
    pub(super) fn drop_table(
        &mut self,
        statement: &mut CachedStatement<'_>,
        flags: StatementFlags,
        bindings: &mut Bindings<'a>,
    ) -> StatementOutcome {
        let dropped = &self.engine.context.callbacks.dropped_table;
        let before = self.engine.total_changes();
        dropped.start_counting();
        let output = self.run_statement(statement, flags, bindings);
        // Count the rows changed in the dropped table itself. Use the larger of two counts, because neither is
        // complete: the update hook misses WITHOUT ROWID tables, and `changes()` misses rows changed by a
        // self-referencing foreign key.
        let own_rows = dropped.finish_counting().max(self.engine.changes());
        if output.is_ok() && self.engine.total_changes() - before > own_rows {
            return Err(SqlError::new(DROP_WOULD_CASCADE_MESSAGE).into());
        }
        output
    }

    /// Records whether the result of the statement that is about to run can differ between nodes.
    ///
    /// The size of such a result must not decide whether a statement exceeds the reply size limit on one replica but
    /// not on another (invariant D3). It therefore counts only while the write is tentative, and exceeding the limit is
    /// then [`Error::Unrepeatable`]. A statement that fitted on the leader also fits on every other replica, where at
    /// least as much of the limit is left.
    pub(super) fn track_node_local_result(&mut self, info: StatementProperties) {
        self.is_node_local |= info.is_node_local();
        self.is_exempt_from_reply_limit = info.is_node_local() && !self.engine.is_tentative();
    }

    /// Binds one statement and steps it to completion.
    pub(super) fn run_statement(
        &mut self,
        statement: &mut CachedStatement<'_>,
        flags: StatementFlags,
        bindings: &mut Bindings<'a>,
    ) -> StatementOutcome {
        if flags.contains(StatementFlags::FTS_RANK | StatementFlags::DML)
            || flags.contains(StatementFlags::FTS_RANK | StatementFlags::SCHEMA)
        {
            return Err(SqlError::new(FTS_RANK_IN_WRITE_MESSAGE).into());
        }
        if flags.contains(StatementFlags::READS_CHANGE_COUNT) {
            self.engine.reset_change_count()?;
        }
        let context = self.engine.context;
        context.callbacks.changes.store(self.changes, Relaxed);
        let explain = statement.is_explain();
        let is_dml = flags.contains(StatementFlags::DML) && !flags.contains(StatementFlags::SCHEMA) && !explain;
        let has_columns = statement.column_count() > 0;
        let collects_rows = match self.kind {
            RequestKind::Execute => is_dml && has_columns && !self.is_queued_batch(),
            RequestKind::Request | RequestKind::Query => has_columns,
        };
        let readonly = statement.is_readonly() || explain;
        let mut execution = statement.begin();
        bindings.bind(&mut execution)?;
        self.engine.begin_statement();
        connection::swap_rowid_kind(self.engine.connection(), RowidKind::before_statement(self.rowid_state));
        let mut rows = collects_rows.then(|| self.begin_rows(readonly));
        let mut unlimited = u64::MAX;
        let bytes_left = if self.is_exempt_from_reply_limit {
            &mut unlimited
        } else {
            &mut self.reply_bytes_left
        };
        let step_result = loop {
            match execution.step() {
                Ok(StepStatus::Done) => break Ok(()),
                Ok(StepStatus::Row) => {
                    self.statement_rows += 1;
                    if let Some(rows) = &mut rows
                        && let Err(error) = rows.append(&mut execution, bytes_left)
                    {
                        self.reply_truncated = true;
                        break Err(error);
                    }
                }
                Err(error) => break Err(error),
            }
        };
        self.engine.end_statement();
        let set_columns = |rows: &mut CollectedRows| rows.set_columns(&mut execution, bytes_left);
        let columns_result = rows.as_mut().map_or(Ok(()), set_columns);
        self.reply_truncated |= columns_result.is_err();
        self.update_rowid_state();
        drop(execution);
        if is_dml {
            self.changes = self.engine.changes();
            self.changed_rows = self.changes;
            self.statement_rows = self.changes.unsigned_abs();
        }
        match step_result.and(columns_result) {
            Ok(()) => Ok(StatementOutput {
                outcome: self.build_outcome(rows, readonly),
                is_returning: is_dml && has_columns,
            }),
            Err(error) => Err(StatementFailure {
                error,
                partial_rows: rows
                    .filter(|rows| readonly && rows.has_rows() && !self.reply_truncated)
                    .map(Box::new),
            }),
        }
    }

    /// Records how the statement that has just run has set the last rowid, which even a failed statement can do.
    fn update_rowid_state(&mut self) {
        self.rowid_state = match connection::swap_rowid_kind(self.engine.connection(), RowidKind::Unchanged) {
            RowidKind::Unchanged | RowidKind::Unknown => return,
            RowidKind::Visible => RowidState::Known,
            RowidKind::Hidden => self.hidden_rowid_state,
        };
        self.inserted_rowid = Some(self.engine.last_rowid());
    }

    fn begin_rows(&self, readonly: bool) -> CollectedRows {
        let mut rows = CollectedRows::new(self.row_policy, self.rows_bytes);
        // As in rqlite, the columns of a RETURNING clause are never qualified.
        rows.qualifies_columns = self.qualifies_columns && readonly;
        rows.is_in_transaction = self.is_interactive();
        if !self.has_more_statements {
            rows.spool.clone_from(&self.row_spool);
        }
        rows
    }

    /// Returns whether the statements belong to an interactive transaction.
    fn is_interactive(&self) -> bool {
        self.engine.context.authorizer.mode().is_interactive()
    }

    /// Returns an error if a statement writes although `PRAGMA query_only` is on. As in rqlite, a request without a
    /// session cannot set that PRAGMA.
    pub(super) fn check_query_only(&self, info: StatementProperties) -> Option<SqlError> {
        if info.flags.contains(StatementFlags::SETS_QUERY_ONLY)
            && self.request.session.is_none()
            && !self.is_interactive()
        {
            return Some(SqlError::with_code(SQLITE_AUTH, DISALLOWED_PRAGMA_MESSAGE));
        }
        (!info.is_read && self.engine.context.settings().has(Setting::QueryOnly)).then(read_only_error)
    }

    fn build_outcome(&self, rows: Option<CollectedRows>, readonly: bool) -> OutcomeKind {
        match (rows, self.kind) {
            (Some(rows), _) => OutcomeKind::Rows(rows.into_result_set(None)),
            (None, RequestKind::Request | RequestKind::Query) if readonly => OutcomeKind::Rows(ResultSet::default()),
            (None, _) => OutcomeKind::Changes(self.counters().into()),
        }
    }

    /// Returns the outer error if `failure` is a node failure, such as a disk error (invariant D4). Otherwise returns
    /// the statement's error, with a more specific message if the authorizer caused the failure.
    pub(super) fn classify_failure(&mut self, mut failure: StatementFailure) -> Result<StatementOutcome, Error> {
        self.engine.check_node_failure(&failure.error)?;
        if self.reply_truncated && self.is_node_local && self.engine.is_tentative() {
            return Err(Error::Unrepeatable(failure.error));
        }
        let context = self.engine.context;
        if let Some(reason) = context.authorizer.take_denial_reason() {
            failure.error.message = reason.to_owned();
        }
        #[cfg(all(debug_assertions, feature = "mutations"))]
        {
            let path = self.engine.connection().path().unwrap_or_default();
            mutation::reword_if_upgraded(path.as_ref(), &mut failure.error.message);
        }
        Ok(Err(failure))
    }

    /// Corrects the counters after a statement that violated a deferred foreign key. In autocommit mode, SQLite would
    /// fail the statement at commit and count only the rows changed by the statement's triggers.
    fn revert_change_count(&mut self, flags: StatementFlags) {
        let offset = &self.engine.context.callbacks.total_changes_offset;
        offset.fetch_sub(self.engine.changes(), Relaxed);
        // When foreign keys are enforced, DROP TABLE first deletes the table's rows and adds them to `total_changes()`.
        // Its result still reports the previous statement's `changes()`, so `self.changes` must not be reset for a
        // schema change.
        if !flags.contains(StatementFlags::SCHEMA) {
            self.changes = 0;
        }
    }

    /// Validates a unit (one SQL string) whose statements all succeeded. Returns an error if the unit must fail anyway,
    /// e.g. because it violated a deferred foreign key.
    pub(super) fn validate_success(
        &self,
        flags: StatementFlags,
        in_savepoint: bool,
    ) -> Result<Option<SqlError>, Error> {
        let context = self.engine.context;
        if context.callbacks.max_rowid_used.load(Relaxed) {
            return Ok(Some(SqlError::new(MAX_ROWID_MESSAGE)));
        }
        if flags.contains(StatementFlags::ADDS_FOREIGN_KEY) && references_system_table(self.engine)? {
            return Ok(Some(SqlError::new(system_tables::FOREIGN_KEY_MESSAGE)));
        }
        if let Some(error) = check_layout_dependencies(self.engine, flags)? {
            return Ok(Some(error));
        }
        if let Some(error) = check_schema(self.engine, flags)? {
            return Ok(Some(error));
        }
        // Measuring the memory visits the whole schema. During a dump, the memory limit of the write applies anyway.
        if self.reload_point == ReloadPoint::Statement {
            check_schema_memory(self.engine, flags)?;
        }
        if in_savepoint {
            return Ok(None);
        }
        let is_open = self.is_in_transaction;
        let unfinished = is_open.then(|| SqlError::new(MISSING_COMMIT_MESSAGE));
        Ok(unfinished.or_else(|| self.deferred_violation_error()))
    }

    /// Validates the rows that a failed statement left behind, e.g. with `OR FAIL`. Returns an error if those rows must
    /// be rolled back.
    pub(super) fn validate_partial_write(&self, in_savepoint: bool) -> Option<SqlError> {
        if self.engine.context.callbacks.max_rowid_used.load(Relaxed) {
            return Some(SqlError::new(MAX_ROWID_MESSAGE));
        }
        (!in_savepoint).then(|| self.deferred_violation_error()).flatten()
    }

    /// Sets the `DEFERS_FOREIGN_KEYS` flag if SQLite has counted any deferred foreign key violations. The flag causes
    /// the count to be reset by the end of the entry, so that the count does not leak into the next entry of the batch.
    /// A negative count cannot be detected here; see [`DatabaseWriter::needs_own_transaction`].
    ///
    /// [`DatabaseWriter::needs_own_transaction`]: crate::DatabaseWriter::needs_own_transaction
    pub(super) fn flag_deferred_violations(&mut self) {
        let has_deferred = connection::has_deferred_violations(self.engine.connection());
        fault!(DeferredForeignKey, let has_deferred = false);
        if has_deferred {
            self.flags |= StatementFlags::DEFERS_FOREIGN_KEYS;
        }
    }

    fn deferred_violation_error(&self) -> Option<SqlError> {
        fault!(DeferredForeignKey, return None);
        connection::has_deferred_violations(self.engine.connection())
            .then(|| SqlError::with_code(SQLITE_CONSTRAINT_FOREIGNKEY, FOREIGN_KEY_FAILED_MESSAGE))
    }

    /// Releases a savepoint. If a deferred foreign key is violated or a virtual table cannot write its changes, rolls
    /// back instead and returns the error.
    pub(super) fn release_savepoint(
        &self,
        savepoint: &Savepoint,
        flags: StatementFlags,
    ) -> Result<Option<SqlError>, Error> {
        let violation = match self.deferred_violation_error() {
            Some(error) => Some(error),
            None => flush_virtual_tables(self.engine, flags)?.err(),
        };
        if let Some(error) = violation {
            self.rollback_savepoint(savepoint, flags)?;
            return Ok(Some(error));
        }
        self.engine.run_internal(savepoint.release)?;
        Ok(None)
    }

    /// Rolls back to the savepoint and releases it.
    pub(super) fn rollback_savepoint(&self, savepoint: &Savepoint, flags: StatementFlags) -> Result<(), Error> {
        self.engine.run_internal(savepoint.rollback)?;
        self.engine.run_internal(savepoint.release)?;
        self.engine.context.callbacks.max_rowid_used.store(false, Relaxed);
        reload_schema_after_rollback(self.engine, flags)
    }
}

/// Returns a random number that is not derived from the log entry. The simulator uses it to make replicas diverge on
/// purpose, in order to verify that its checks detect the divergence.
#[cfg(all(debug_assertions, feature = "mutations"))]
pub(crate) fn local_random() -> u64 {
    use std::hash::BuildHasher as _;
    std::hash::RandomState::new().hash_one(0)
}

impl StatementOutput {
    /// Returns the output for SQL that contains only comments or semicolons.
    pub(super) fn empty() -> Self {
        Self {
            outcome: OutcomeKind::Changes(WriteCounters::default()),
            is_returning: false,
        }
    }
}

impl From<SqlError> for StatementFailure {
    fn from(error: SqlError) -> Self {
        Self {
            error,
            partial_rows: None,
        }
    }
}

impl StatementFailure {
    pub(super) fn into_outcome(self) -> OutcomeKind {
        match self.partial_rows {
            Some(partial_rows) => OutcomeKind::Rows(partial_rows.into_result_set(Some(self.error))),
            None => OutcomeKind::Error(self.error),
        }
    }
}

/// A running hash of the effects of all log entries, which replicas compare to detect divergence.
///
/// The hash covers affected row counts, last rowids, error codes and RETURNING rows. Error messages and query results
/// are excluded, because they can differ between replicas with identical content.
pub(crate) struct EffectHash {
    hash: Xxh3Default,
}

impl EffectHash {
    /// Starts from the hash of all previous entries.
    pub(crate) fn new(before: u64) -> Self {
        let mut hash = Xxh3Default::new();
        hash.update(&before.to_le_bytes());
        Self { hash }
    }

    pub(crate) fn add_changes(&mut self, changes: &WriteCounters) {
        self.hash.update(b"C");
        self.hash.update(&changes.last_insert_id.to_le_bytes());
        self.hash.update(&changes.rows_affected.to_le_bytes());
    }

    /// Adds a failure, identified by SQLite's primary result code.
    pub(crate) fn add_error(&mut self, code: i32) {
        self.hash.update(b"E");
        self.hash.update(&code.to_le_bytes());
    }

    fn add_request_failure(&mut self) {
        self.hash.update(b"F");
    }

    /// Adds the rows of a RETURNING clause.
    fn add_rows(&mut self, rows: &ResultSet) {
        self.hash.update(b"R");
        put_rows_hash(rows, |hash| self.hash.update(hash));
    }

    /// Returns the hash of all entries up to and including this entry.
    pub(crate) fn finish(&self) -> u64 {
        self.hash.digest()
    }
}

/// Returns SQLite's error for a write on a connection that may only read.
pub(super) fn read_only_error() -> SqlError {
    SqlError::with_code(SQLITE_READONLY, "attempt to write a readonly database")
}

/// Returns whether `character` is whitespace or NUL. SQL that consists only of such characters contains no statement.
pub(super) fn is_blank(character: char) -> bool {
    character.is_whitespace() || character == '\0'
}
