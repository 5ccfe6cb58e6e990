//! The loop that executes the statements of a SQL string, for ordinary writes, dumps and interactive transactions.
//!
//! ```text
//!  prepare ──► scope: begin ──► capture, run, update the schema ──► scope: end ──► next statement
//! ```
//!
//! The callers differ only in what a failure rolls back, which their [`StatementScope`] determines. For example, if the
//! second statement of `INSERT …; UPDATE …` fails, an ordinary write also rolls back the INSERT, and an interactive
//! transaction keeps it.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use common::grants::TableGrants;
use protocol::fault;
use protocol::request::{SessionCounters, Statement as Text, StatementResult};
use rusqlite::ffi::SQLITE_AUTH;
use sql_syntax::Setting;

use crate::connection::values::{Bindings, ReportedCount};
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{CachedStatement, SqlError};
use crate::statistics::recorder::Sample;
use crate::storage::disk::ReadDiskScope;
use crate::write::ddl::alter_column::AlterColumn;
use crate::write::ddl::capture::{
    begin_schema_change, capture_column_names, capture_schema_change, discard_schema_change, flush_virtual_tables,
};
use crate::write::ddl::checks::{check_settings, schema_uses_like};
use crate::write::ddl::reload::{reload_schema, reload_schema_after_rollback};
use crate::write::ddl::update::{reload_after_statement, update_schema};
use crate::write::engine::Engine;
use crate::write::engine::authorizer::{DISALLOWED_PRAGMA_MESSAGE, RESERVED_NAME_MESSAGE};
use crate::write::engine::context::is_reserved_name;
use crate::write::engine::properties::{ReloadPoint, StatementFlags, StatementProperties};
use crate::write::statement::counters::ChangeCounters;
use crate::write::statement::execution::StatementExecution;
use crate::write::statement::options::RunOptions;
use crate::write::statement::outcome::{ExecutedStatement, StatementFailure, read_only_error};
use crate::write::statement::results::ReplyBudget;
use crate::write::statement::session::SessionState;
use crate::write::statement::{determinism, grants};

/// Manages the savepoints around the statements of a SQL string.
pub(crate) trait StatementScope {
    /// Returns whether `tail`, the SQL after a statement, must be executed too.
    fn has_statement(tail: &str) -> bool;

    /// Called before a statement runs. Returns an error to reject the statement, in which case [`Self::end_statement`]
    /// is not called.
    fn begin_statement(&mut self, engine: Engine<'_>, info: StatementProperties) -> Result<Option<SqlError>, Error>;

    /// Called after a statement has run. Can replace the statement's result with an error.
    fn end_statement(
        &mut self,
        runner: &StatementRunner<'_>,
        info: StatementProperties,
        executed: &mut ExecutedStatement,
    ) -> Result<(), Error>;
}

/// Executes SQL strings that share one random seed and one reply size limit, inside an open SQLite transaction.
///
/// In every method, an [`Error`] is a node failure, and a statement's own error is part of the result (invariant D4).
pub(crate) struct StatementRunner<'a> {
    engine: Engine<'a>,
    options: &'a RunOptions,
    session: &'a mut SessionState,
    counters: ChangeCounters<'a>,
    budget: ReplyBudget,
    grants: Option<Arc<TableGrants>>,
}

/// What the statements of one SQL string share.
struct SqlInput<'t> {
    bindings: Bindings<'t>,
    /// See [`Text::qualifies_columns`].
    qualifies_columns: bool,
}

/// A statement that is ready to run.
enum Program<'c, 'q> {
    /// The SQL contains only comments and semicolons.
    Empty,
    Sqlite(CachedStatement<'c>),
    AlterColumn(AlterColumn<'q>),
}

/// A program, its flags and the remaining SQL.
type PreparedProgram<'c, 'q> = (Program<'c, 'q>, StatementFlags, &'q str);

impl<'a> StatementRunner<'a> {
    /// Seeds the random number generator, and loads the counters of `session` into the connection.
    pub(crate) fn new(engine: Engine<'a>, options: &'a RunOptions, session: &'a mut SessionState, seed: u64) -> Self {
        fault!(LocalRandom, let seed = seed ^ determinism::local_random());
        engine.context.callbacks.seed_random(seed);
        engine.context.callbacks.max_rowid_used.store(false, Relaxed);
        Self {
            engine,
            options,
            counters: ChangeCounters::load(engine, session.counters()),
            session,
            budget: ReplyBudget::new(options.reply_bytes_max),
            grants: engine.context.grants.lock().clone(),
        }
    }

    /// Stores the counters in the session.
    pub(crate) fn finish(self) {
        self.session.set_counters(self.counters.read());
    }

    pub(crate) fn engine(&self) -> Engine<'a> {
        self.engine
    }

    pub(crate) fn options(&self) -> &'a RunOptions {
        self.options
    }

    /// Returns the union of the flags of the session's statements so far.
    pub(crate) fn flags(&self) -> StatementFlags {
        self.session.flags()
    }

    /// See [`SessionState::has_open_transaction`].
    pub(crate) fn has_open_transaction(&self) -> bool {
        self.session.has_open_transaction()
    }

    /// See [`SessionState::forget_transaction`].
    pub(super) fn forget_transaction(&mut self) {
        self.session.forget_transaction();
    }

    /// Returns the present values of `last_insert_rowid()`, `changes()` and `total_changes()`.
    pub(crate) fn counters(&self) -> SessionCounters {
        self.counters.read()
    }

    pub(crate) fn set_counters(&mut self, counters: SessionCounters) {
        self.counters = ChangeCounters::load(self.engine, counters);
    }

    /// See [`ChangeCounters::revert_change_count`].
    pub(super) fn revert_change_count(&mut self, flags: StatementFlags) {
        self.counters.revert_change_count(flags);
    }

    /// Records that `result` is part of the reply, so that later rows must share the memory with it.
    pub(crate) fn add_to_reply(&mut self, result: &StatementResult) {
        self.budget.add_result(result);
    }

    /// Returns whether the result of any statement so far can differ between nodes.
    pub(crate) fn has_node_local_result(&self) -> bool {
        self.budget.has_node_local_result()
    }

    /// Counts the last statement as an error in the statement statistics, even if SQLite has executed it successfully.
    pub(crate) fn count_as_failed(&self) {
        if self.options.is_measured {
            self.engine.context.recorder.lock().mark_last_as_failed();
        }
    }

    /// Executes the statements of `text` in order until one fails, and returns the last statement that was executed.
    pub(crate) fn run(&mut self, text: &Text, scope: &mut impl StatementScope) -> Result<ExecutedStatement, Error> {
        let mut input = match Bindings::new(&text.parameters, ReportedCount::Supplied) {
            Ok(bindings) => SqlInput {
                bindings,
                qualifies_columns: text.qualifies_columns,
            },
            Err(error) => return Ok(self.count_as_invalid(error)),
        };
        // SQLite stops parsing at the first NUL.
        let sql = text.sql.split('\0').next().unwrap_or_default();
        #[cfg(all(debug_assertions, feature = "mutations"))]
        {
            let path = self.engine.connection().path().unwrap_or_default();
            if let Some(seed) = mutation::differences::seed_for(path.as_ref(), sql) {
                self.engine.context.callbacks.seed_random(seed);
            }
        }
        let (mut last, tail) = self.run_first_statement(sql, &mut input, scope)?;
        // NUL-terminate the remaining SQL. Without a terminator, SQLite would copy all of the remaining SQL each time
        // it prepares a statement.
        let terminated_tail = tail.map(|tail| format!("{tail}\0"));
        let mut rest = terminated_tail.as_deref();
        while let Some(sql) = rest {
            let (mut executed, tail) = self.run_first_statement(sql, &mut input, scope)?;
            executed.follow(&last);
            last = executed;
            rest = tail;
        }
        Ok(last)
    }

    /// Executes the first statement in `sql`. Also returns the remaining SQL, if it must be executed too.
    fn run_first_statement<'q, S: StatementScope>(
        &mut self,
        sql: &'q str,
        input: &mut SqlInput<'_>,
        scope: &mut S,
    ) -> Result<(ExecutedStatement, Option<&'q str>), Error> {
        if self.grants.is_some() {
            grants::check_statement_kind(sql)?;
        }
        let (mut program, flags, tail) = match self.prepare_for_execution(sql)? {
            Ok(prepared) => prepared,
            Err(error) => return Ok((self.fail_to_prepare(error)?, None)),
        };
        self.check_grants(&mut program, false)?;
        let (is_explain, is_readonly) = match &program {
            Program::Empty => (false, true),
            Program::Sqlite(statement) => (statement.is_explain(), statement.is_readonly()),
            Program::AlterColumn(_) => (false, false),
        };
        let info = StatementProperties {
            flags,
            is_explain,
            is_read: is_explain || is_readonly,
            has_more: S::has_statement(tail),
        };
        let started_at = self.options.is_measured.then(Instant::now);
        let rejection = match self.check_query_only(info) {
            None => scope.begin_statement(self.engine, info)?,
            rejection => rejection,
        };
        if let Some(error) = rejection {
            let rejected = ExecutedStatement::failed(error);
            self.record_sample(&mut program, started_at, &rejected);
            return Ok((rejected, None));
        }

        let disk_budget = self.engine.context.read_disk_budget.as_ref();
        let _disk_scope = disk_budget.filter(|_| info.is_read).map(ReadDiskScope::begin);
        let mut executed = self.run_program(&mut program, info, &sql[..sql.len() - tail.len()], input)?;
        self.check_grants(&mut program, true)?;
        self.record_sample(&mut program, started_at, &executed);
        // Return the statement to the cache now, because `scope` may roll back next, which can clear that cache.
        drop(program);
        debug_assert!(
            !connection::has_leaked_handle(self.engine.connection()),
            "a handle has outlived its statement (D3)"
        );
        scope.end_statement(self, info, &mut executed)?;
        if executed.outcome.is_ok() {
            return Ok((executed, info.has_more.then_some(tail)));
        }
        self.count_as_failed();
        self.classify_failure(&mut executed)?;
        Ok((executed, None))
    }

    /// See [`grants::check_tables`].
    fn check_grants(&self, program: &mut Program<'_, '_>, has_run: bool) -> Result<(), Error> {
        match (&self.grants, program) {
            (Some(grants), Program::Sqlite(statement)) => grants::check_tables(grants, statement, has_run),
            _ => Ok(()),
        }
    }

    /// Like [`prepare_program`], but first reloads the schema if the statement could otherwise depend on earlier ones.
    fn prepare_for_execution<'q>(&self, sql: &'q str) -> Result<Result<PreparedProgram<'a, 'q>, SqlError>, Error> {
        if let Err(error) = determinism::reload_after_missing_collation(self.engine, self.flags())? {
            return Ok(Err(error));
        }
        let prepared = prepare_program(self.engine, sql);
        if !matches!(&prepared, Ok((_, flags, _)) if flags.contains(StatementFlags::CHECKS_INTEGRITY)) {
            return Ok(prepared);
        }
        drop(prepared);
        // FTS5 would compare the table with the index structure that it cached in an earlier transaction, and report a
        // false mismatch. A reload disconnects all virtual tables, which discards that cache.
        reload_schema(self.engine, StatementFlags::SCHEMA)?;
        Ok(prepare_program(self.engine, sql))
    }

    /// Returns the result of a statement that could not be prepared because of `error`.
    fn fail_to_prepare(&mut self, error: SqlError) -> Result<ExecutedStatement, Error> {
        // `PRAGMA defer_foreign_keys=ON x` takes effect before its syntax error, and must be reset too.
        if self
            .engine
            .context
            .authorizer
            .has_flags(StatementFlags::DEFERS_FOREIGN_KEYS)
        {
            self.session.add_flags(StatementFlags::DEFERS_FOREIGN_KEYS);
        }
        let mut failed = self.count_as_invalid(error);
        self.classify_failure(&mut failed)?;
        Ok(failed)
    }

    /// Returns an error if a statement writes although `PRAGMA query_only` is on, or may not set that PRAGMA.
    fn check_query_only(&self, info: StatementProperties) -> Option<SqlError> {
        if info.flags.contains(StatementFlags::SETS_QUERY_ONLY) && !self.options.can_set_query_only {
            return Some(SqlError::with_code(SQLITE_AUTH, DISALLOWED_PRAGMA_MESSAGE));
        }
        (!info.is_read && self.engine.context.settings().has(Setting::QueryOnly)).then(read_only_error)
    }

    /// Runs one statement whose text is `sql`, and captures its changes. Updates the connection's schema afterward if
    /// the statement changed the schema or the planner statistics.
    fn run_program(
        &mut self,
        program: &mut Program<'_, '_>,
        info: StatementProperties,
        sql: &str,
        input: &mut SqlInput<'_>,
    ) -> Result<ExecutedStatement, Error> {
        let engine = self.engine;
        if let Err(error) = self.prepare_connection(info)? {
            return Ok(ExecutedStatement::failed(error));
        }
        let schema_change = begin_schema_change(engine, info, sql)?;
        let mut executed = self.execute_program(program, info, input)?;
        if engine.is_autocommit() {
            return Ok(executed);
        }
        match schema_change {
            Some(change) if executed.outcome.is_ok() => {
                let tables = change.read_tables(engine)?;
                // SQLite does not pass the new name in ALTER TABLE … RENAME to the authorizer, so check for reserved
                // names here. Returning early is safe, because the caller's [`StatementScope`] reloads the schema when
                // it rolls back.
                if info.flags.contains(StatementFlags::ALTER_TABLE)
                    && change.new_tables(&tables).any(|(name, _)| is_reserved_name(name))
                {
                    executed.fail(SqlError::new(RESERVED_NAME_MESSAGE));
                    return Ok(executed);
                }
                capture_schema_change(engine, &change, &tables)?;
            }
            Some(change) => discard_schema_change(engine, &change),
            None => {}
        }
        capture_column_names(engine)?;
        if let Err(error) = determinism::reload_after_hidden_change(engine, info.flags, self.flags())? {
            executed.fail(error);
        }
        if executed.outcome.is_ok()
            && !info.is_explain
            && let Some(error) = self.emulate_statement(info.flags)?
        {
            executed.fail(error);
        }
        self.flag_deferred_violations();
        match executed.outcome {
            Ok(_) => update_schema(engine, info, self.options.reload_point)?,
            Err(_) => reload_after_statement(engine, info)?,
        }
        Ok(executed)
    }

    /// Records the statement that is about to run, and writes out what earlier statements have buffered, if necessary.
    /// The inner error is the statement's.
    fn prepare_connection(&mut self, info: StatementProperties) -> Result<Result<(), SqlError>, Error> {
        let engine = self.engine;
        self.session.add_flags(info.flags);
        if info.is_node_local() {
            self.budget.record_node_local_result();
        }
        // A restore script never enables `case_sensitive_like`, and the check would read all of its TEMP definitions.
        if info.flags.contains(StatementFlags::SCHEMA)
            && self.options.reload_point != ReloadPoint::EndOfRestoreScript
            && schema_uses_like(engine)?
        {
            self.session.add_flags(StatementFlags::CHANGES_SCHEMA_WITH_LIKE);
        }
        // Before a schema change or BEGIN, make virtual tables write out the changes that they have buffered for
        // earlier statements. Those changes must be captured under the old schema. They must also be written before the
        // next savepoint opens, so that a rollback to that savepoint does not discard them.
        if info.flags.intersects(StatementFlags::SCHEMA | StatementFlags::BEGIN)
            && let Err(error) = flush_virtual_tables(engine, self.flags())?
        {
            return Ok(Err(error));
        }
        Ok(Ok(()))
    }

    fn execute_program(
        &mut self,
        program: &mut Program<'_, '_>,
        info: StatementProperties,
        input: &mut SqlInput<'_>,
    ) -> Result<ExecutedStatement, Error> {
        let engine = self.engine;
        // A schema change may have to rewrite rows that exceed the normal length limit.
        let may_rewrite_rows = info.flags.contains(StatementFlags::MAY_REWRITE_ROWS);
        let _length_guard = may_rewrite_rows.then(|| engine.allow_long_values()).transpose()?;
        determinism::clear_history(engine, self.counters.changes());
        let _write_guard = determinism::guard_write(engine, info);
        Ok(match program {
            Program::Empty => ExecutedStatement::empty(),
            Program::AlterColumn(change) => match change.run(engine)? {
                Ok(()) => ExecutedStatement::empty(),
                Err(error) => ExecutedStatement::failed(error),
            },
            Program::Sqlite(statement) => {
                let execution = StatementExecution {
                    engine,
                    options: self.options,
                    counters: &mut self.counters,
                    budget: &mut self.budget,
                    info,
                    qualifies_columns: input.qualifies_columns,
                };
                execution.run(statement, &mut input.bindings)
            }
        })
    }

    /// Carries out the effects of a successful statement that are not left to SQLite. The authorizer turns BEGIN,
    /// COMMIT, ROLLBACK and PRAGMAs that change a setting into no-ops, because their effect must not outlast the log
    /// entry. Returns the error that SQLite would return, if any.
    fn emulate_statement(&mut self, flags: StatementFlags) -> Result<Option<SqlError>, Error> {
        let engine = self.engine;
        if flags.contains(StatementFlags::CHANGES_SETTING) {
            let mut wanted = engine.context.authorizer.requested_settings();
            // As in SQLite, `PRAGMA foreign_keys` has no effect inside a transaction.
            if self.has_open_transaction() || engine.context.authorizer.mode().is_interactive() {
                let is_enforced = engine.context.settings().has(Setting::ForeignKeys);
                wanted = wanted.with(Setting::ForeignKeys, is_enforced);
            }
            if let Some(error) = check_settings(engine, wanted, self.flags())? {
                return Ok(Some(error));
            }
            engine.apply_settings(wanted)?;
        }
        if flags.contains(StatementFlags::ROLLBACK_TO) {
            reload_schema_after_rollback(engine, self.flags())?;
        }
        if flags.is_transaction_control() {
            self.session.control_transaction(engine, flags)
        } else {
            Ok(None)
        }
    }

    /// Sets the `DEFERS_FOREIGN_KEYS` flag if SQLite has counted any deferred foreign key violations. The flag causes
    /// the count to be reset by the end of the entry, so that the count does not leak into the next entry of the batch.
    /// A negative count cannot be detected here; see [`WriterContext::needs_own_transaction`].
    ///
    /// [`WriterContext::needs_own_transaction`]: crate::write::engine::context::WriterContext::needs_own_transaction
    fn flag_deferred_violations(&mut self) {
        let has_deferred = connection::has_deferred_violations(self.engine.connection());
        fault!(DeferredForeignKey, let has_deferred = false);
        if has_deferred {
            self.session.add_flags(StatementFlags::DEFERS_FOREIGN_KEYS);
        }
    }

    /// Fails if the error of `executed` is a node failure, such as a disk error (invariant D4). Otherwise gives that
    /// error a more specific message if the authorizer caused it.
    fn classify_failure(&self, executed: &mut ExecutedStatement) -> Result<(), Error> {
        let Err(StatementFailure { error, .. }) = &mut executed.outcome else {
            return Ok(());
        };
        self.engine.check_node_failure(error)?;
        if executed.is_reply_truncated && self.has_node_local_result() && self.engine.is_tentative() {
            return Err(Error::Unrepeatable(error.clone()));
        }
        if let Some(reason) = self.engine.context.authorizer.take_denial_reason() {
            error.message = reason.to_owned();
        }
        #[cfg(all(debug_assertions, feature = "mutations"))]
        {
            let path = self.engine.connection().path().unwrap_or_default();
            mutation::reword_if_upgraded(path.as_ref(), &mut error.message);
        }
        Ok(())
    }

    /// Records the execution of `program` for the statement statistics, unless `started_at` is `None`.
    fn record_sample(&self, program: &mut Program<'_, '_>, started_at: Option<Instant>, executed: &ExecutedStatement) {
        let mut statement = match program {
            Program::Sqlite(statement) => Some(statement),
            Program::Empty | Program::AlterColumn(_) => None,
        };
        // Reset the flag even if this execution is not counted, so that it is not attributed to the next one.
        let is_full_scan = statement
            .as_mut()
            .is_some_and(|statement| statement.take_full_scan_flag());
        let Some(started_at) = started_at else { return };
        let is_error = executed.outcome.is_err();
        let sample = Sample {
            elapsed: started_at.elapsed(),
            rows: if is_error { 0 } else { executed.row_count },
            is_error,
            is_full_scan,
        };
        let normalized = statement.and_then(CachedStatement::normalized);
        self.engine.context.recorder.lock().record(normalized, sample);
    }

    /// Counts a statement that failed with `error` before it could run, and returns it.
    fn count_as_invalid(&self, error: SqlError) -> ExecutedStatement {
        if self.options.is_measured && !self.engine.context.interrupt.is_requested() {
            self.engine.context.recorder.lock().record_invalid_statement();
        }
        ExecutedStatement::failed(error)
    }
}

/// Prepares the first statement in `sql`.
fn prepare_program<'c, 'q>(engine: Engine<'c>, sql: &'q str) -> Result<PreparedProgram<'c, 'q>, SqlError> {
    if let Some((change, tail)) = AlterColumn::parse(sql) {
        return Ok((Program::AlterColumn(change), AlterColumn::FLAGS, tail));
    }
    let (statement, flags, tail) = engine.prepare(sql)?;
    let flags = determinism::correct_flags(flags, &sql[..sql.len() - tail.len()])?;
    Ok((statement.map_or(Program::Empty, Program::Sqlite), flags, tail))
}
