//! Executes a write request, which is the most common kind of log entry.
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
//! A batch of queued requests is also one entry. Its requests come from unrelated clients, so a TEMP table, a BEGIN or
//! a counter lasts only until the next unit that has [`Statement::begins_queued_request`] set.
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

use std::time::Instant;

use protocol::error::SQLITE_MISUSE;
use protocol::fault;
use protocol::request::{
    OutcomeKind, RecordedFailure, SessionCounters, Statement, StatementResult, WriteReply, WriteRequest,
};
use protocol::version::ClusterVersion;

use crate::connection::values::truncate_error_for_reply;
use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::limits::sizes::SqlLimits;
use crate::write::attempt::{AttemptOutcome, ExecutedEntry, FinishedEntry, RetryState, RolledBackUnit};
use crate::write::ddl::catalog::has_temp_table;
use crate::write::ddl::reload::clear_temp_schema;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;
use crate::write::statement::effect_hash::EffectHash;
use crate::write::statement::options::RunOptions;
use crate::write::statement::outcome::ExecutedStatement;
use crate::write::statement::runner::StatementRunner;
use crate::write::statement::savepoint::{Savepoint, SavepointKind};
use crate::write::statement::session::SessionState;
use crate::write::statement::unit::{MISSING_COMMIT_MESSAGE, SavepointPolicy, UnitOutcome, UnitSavepoint, run_unit};
use crate::write::statement::validation::stop_deferring_foreign_keys;

const TEMP_TABLE_LEFT_MESSAGE: &str = "request rolled back because a TEMP table cannot outlast its transaction; run BEGIN before you create the table, \
     and drop the table before COMMIT";
/// Error code for a request that was rolled back because a statement did not meet its condition on the number of
/// affected rows.
const CONDITION_FAILED: &str = "condition_failed";

/// Maximum length of the error message in a [`RecordedFailure`], which is stored in the log.
const RECORDED_MESSAGE_BYTES_MAX: usize = 256;

/// One attempt to execute a request inside an open SQLite transaction.
pub(crate) struct RequestAttempt<'a> {
    pub(crate) request: &'a WriteRequest,
    pub(crate) limits: &'a SqlLimits,
    /// `last_insert_rowid()`, `changes()` and `total_changes()` after the previous entry. A request that has a session
    /// uses the session's values instead.
    pub(crate) counters: SessionCounters,
    /// The effect hash of all previous entries.
    pub(crate) effect: u64,
    pub(crate) savepoint_policy: SavepointPolicy,
    /// The results of earlier attempts, whose units are skipped.
    pub(crate) retry_state: RetryState,
}

impl RequestAttempt<'_> {
    /// Executes the request. Also returns the counters for the next entry.
    pub(crate) fn run(self, engine: Engine<'_>) -> Result<(AttemptOutcome, SessionCounters), Error> {
        let request = self.request;
        let options = RunOptions {
            // No client receives the rows of a batch of queued requests, and collecting them would make those requests
            // share the size limit for a reply.
            discards_returned_rows: request
                .statements
                .first()
                .is_some_and(|text| text.begins_queued_request),
            can_set_query_only: request.session.is_some(),
            is_measured: engine.is_tentative(),
            ..RunOptions::for_write(engine, request.kind(), self.limits)
        };
        let mut session = SessionState::new(request.session.map_or(self.counters, |session| session.counters));
        let mut runner = StatementRunner::new(engine, &options, &mut session, request.seed);
        let run = RequestRun {
            runner: &mut runner,
            request,
            savepoint_policy: self.savepoint_policy,
            outcomes: Vec::with_capacity(request.statements.len()),
            effect_hash: EffectHash::new(self.effect),
        };
        let outcome = run.run_units(self.retry_state)?;

        let recorder = &engine.context.recorder;
        let mut counters = self.counters;
        match &outcome {
            AttemptOutcome::Done(_) if request.session.is_none() => counters = runner.counters(),
            AttemptOutcome::NeedsSavepoints => recorder.lock().restart_attempt(),
            AttemptOutcome::RolledBack(retry_state) if retry_state.finished.is_none() => {
                recorder.lock().restart_attempt_without_last_statement();
            }
            AttemptOutcome::RolledBack(_) | AttemptOutcome::Done(_) => {}
        }
        Ok((outcome, counters))
    }
}

/// A request whose units are running, and their results so far.
struct RequestRun<'r, 'a> {
    runner: &'r mut StatementRunner<'a>,
    request: &'r WriteRequest,
    savepoint_policy: SavepointPolicy,
    outcomes: Vec<StatementResult>,
    effect_hash: EffectHash,
}

/// Why an atomic request ends before its last unit.
enum AtomicFailure {
    /// A unit has failed, and its error is the last result.
    FailedUnit,
    /// A unit has not met its condition on the number of affected rows. The reply replaces all results.
    UnmetCondition(WriteReply),
}

impl RequestRun<'_, '_> {
    fn run_units(mut self, mut retry_state: RetryState) -> Result<AttemptOutcome, Error> {
        if let Some(finished) = retry_state.finished.take() {
            self.runner.set_counters(finished.counters);
            return Ok(AttemptOutcome::Done(finished.executed));
        }
        let engine = self.runner.engine();
        let units = &self.request.statements;
        let is_atomic = self.request.atomic || units.iter().any(|text| text.condition.is_some());
        fault!(NoSavepoint, let is_atomic = false);
        let savepoint = is_atomic
            .then(|| Savepoint::open(engine, SavepointKind::Entry))
            .transpose()?;
        let mode = match savepoint {
            Some(_) => UnitSavepoint::Enclosing,
            None => UnitSavepoint::Own(self.savepoint_policy),
        };
        for failure in &self.request.recorded_failures {
            self.skip_in_later_attempts(failure, &mut retry_state);
        }

        let mut failure = None;
        for (position, text) in units.iter().enumerate() {
            if text.begins_queued_request {
                if self.runner.has_open_transaction() {
                    // The previous request has a BEGIN without COMMIT, which this request must not complete.
                    break;
                }
                self.discard_temp_tables()?;
                if let Some(session) = self.request.session
                    && engine.context.callbacks.version() >= ClusterVersion::V9
                {
                    self.runner.set_counters(session.counters);
                }
            }
            if text.sql.is_empty() {
                continue;
            }
            if let Some(unit_result) = retry_state.rolled_back_units.get(&position) {
                self.restore_unit(unit_result)?;
                failure = is_atomic.then_some(AtomicFailure::FailedUnit);
            } else {
                let started_at = Instant::now();
                let executed = match run_unit(self.runner, text, mode) {
                    Ok(UnitOutcome::Finished(executed)) => executed,
                    Ok(UnitOutcome::NeedsSavepoints) => return Ok(AttemptOutcome::NeedsSavepoints),
                    Ok(UnitOutcome::RolledBack(executed)) => {
                        let unit_result = self.capture_rolled_back_unit(executed, started_at);
                        return self.record_rollback(position, unit_result, retry_state, is_atomic);
                    }
                    Err(error) => return self.record_unrepeatable_failure(position, error, retry_state),
                };
                failure = match executed.outcome {
                    Ok(_) => check_row_condition(position, text, &executed).map(AtomicFailure::UnmetCondition),
                    Err(_) => is_atomic.then_some(AtomicFailure::FailedUnit),
                };
                self.append_result(executed, started_at);
            }
            if failure.is_some() {
                break;
            }
        }

        let request_error = match savepoint {
            Some(savepoint) => self.end_atomic_request(savepoint, failure)?,
            None => None,
        };
        let is_session_open = self.request.session.is_some_and(|session| !session.is_last_request);
        if is_session_open && has_temp_table(engine, self.runner.flags())? {
            return Ok(self.reject_leftover_temp_table(is_atomic));
        }
        Ok(AttemptOutcome::Done(self.into_executed_entry(request_error)))
    }

    /// Releases or rolls back the savepoint of an atomic request. Returns the reply that replaces its results, if any.
    fn end_atomic_request(
        &self,
        savepoint: Savepoint,
        failure: Option<AtomicFailure>,
    ) -> Result<Option<WriteReply>, Error> {
        let engine = self.runner.engine();
        let flags = self.runner.flags();
        let request_error = if failure.is_none() && !self.runner.has_open_transaction() {
            savepoint.release_if_valid(engine, flags)?.map(WriteReply::from)
        } else {
            savepoint.rollback(engine, flags)?;
            match failure {
                Some(AtomicFailure::FailedUnit) => None,
                Some(AtomicFailure::UnmetCondition(reply)) => Some(reply),
                None => Some(SqlError::new(MISSING_COMMIT_MESSAGE).into()),
            }
        };
        stop_deferring_foreign_keys(engine, flags)?;
        Ok(request_error)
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
        let counters = self.runner.counters();
        let executed = self.into_executed_entry(None);
        AttemptOutcome::RolledBack(RetryState {
            finished: Some(Box::new(FinishedEntry { executed, counters })),
            ..RetryState::default()
        })
    }

    /// Discards the TEMP tables that the statements so far have created, without changing the counters.
    fn discard_temp_tables(&mut self) -> Result<(), Error> {
        if self.runner.flags().contains(StatementFlags::TEMP) {
            let counters = self.runner.counters();
            clear_temp_schema(self.runner.engine())?;
            self.runner.set_counters(counters);
        }
        Ok(())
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
            has_node_local_rows: self.runner.has_node_local_result() && reply.outcomes.iter().any(has_rows),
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
        is_atomic: bool,
    ) -> Result<AttemptOutcome, Error> {
        let counters = unit_result.counters;
        let is_only_unit = self.request.statements.len() == 1;
        // If the request is atomic or has no other unit, the whole entry has failed and has no effect. Its result is
        // therefore final, and the retry only has to return that result.
        if is_atomic || is_only_unit {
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
        // The leader discards the whole request instead, so that its successor can run it.
        if error.is_corrupt_page() {
            return Err(error);
        }
        let error = self.runner.engine().attribute_to_statement(error)?;
        let random_position = self.runner.engine().context.callbacks.random_position();
        let failure = RecordedFailure {
            position: position as u64,
            error: error.truncated(RECORDED_MESSAGE_BYTES_MAX),
            counters: self.runner.counters(),
            random_position: u64::try_from(random_position).unwrap_or(u64::MAX),
            settings: self.runner.engine().context.settings().0.into(),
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
        self.runner.set_counters(unit_result.counters);
        self.runner
            .engine()
            .context
            .callbacks
            .set_random_position(unit_result.random_position);
        self.runner.engine().apply_settings(unit_result.settings)
    }

    /// Appends a unit's result to the reply and adds it to the effect hash.
    fn append_result(&mut self, mut executed: ExecutedStatement, started_at: Instant) {
        executed.outcome = match executed.outcome {
            Ok(output) => {
                self.effect_hash.add_output(&output);
                Ok(output)
            }
            Err(mut failure) => {
                self.runner.count_as_failed();
                self.effect_hash.add_error(failure.error.primary_code());
                failure.error = truncate_error_for_reply(failure.error, self.request.statements.len());
                Err(failure)
            }
        };
        let result = self.make_result(executed, started_at);
        self.runner.add_to_reply(&result);
        self.outcomes.push(result);
    }

    /// Captures the result of a unit that rolled back the transaction, with the state that a retry resumes from.
    fn capture_rolled_back_unit(&self, executed: ExecutedStatement, started_at: Instant) -> RolledBackUnit {
        let context = self.runner.engine().context;
        RolledBackUnit {
            outcome: self.make_result(executed, started_at),
            counters: self.runner.counters(),
            random_position: context.callbacks.random_position(),
            settings: context.settings(),
        }
    }

    fn make_result(&self, executed: ExecutedStatement, started_at: Instant) -> StatementResult {
        StatementResult {
            counters: self.request.session.map(|_| self.runner.counters()),
            ..executed.into_timed_result(started_at)
        }
    }
}

/// Checks the condition on the number of affected rows for `text`, the unit at `position`, which has just succeeded.
/// Returns an error reply if the condition was not met.
fn check_row_condition(position: usize, text: &Statement, executed: &ExecutedStatement) -> Option<WriteReply> {
    let rows = u64::try_from(executed.changed_rows.unwrap_or(0)).unwrap_or_default();
    let message = text.condition?.violation_message(position + 1, rows)?;
    Some(WriteReply::failed(message, CONDITION_FAILED))
}
