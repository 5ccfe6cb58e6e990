//! The loop that executes the statements of a SQL string, for ordinary writes, dumps and interactive transactions.
//!
//! ```text
//!  prepare ──► scope: begin ──► capture, run, update the schema ──► scope: end ──► next statement
//! ```
//!
//! The callers differ only in what a failure rolls back, which their [`StatementScope`] determines. For example, if the
//! second statement of `INSERT …; UPDATE …` fails, an ordinary write also rolls back the INSERT, and an interactive
//! transaction keeps it.

use std::cell::OnceCell;
use std::time::Instant;

use protocol::request::Statement as Text;
use sql_syntax::Setting;

use crate::disk::ReadDiskScope;
use crate::error::Error;
use crate::ffi::statement::{CachedStatement, SqlError};
use crate::statistics::recorder::Sample;
use crate::values::{Bindings, ReportedCount};
use crate::write::ddl::alter_column::AlterColumn;
use crate::write::ddl::capture::{
    begin_schema_change, capture_column_names, capture_schema_change, discard_schema_change, flush_virtual_tables,
};
use crate::write::ddl::checks::{check_settings, schema_uses_like};
use crate::write::ddl::reload::{reload_schema, reload_schema_after_rollback};
use crate::write::ddl::update::{reload_after_statement, update_schema};
use crate::write::engine::authorizer::RESERVED_NAME_MESSAGE;
use crate::write::engine::context::is_reserved_name;
use crate::write::engine::properties::{StatementFlags, StatementProperties};
use crate::write::execute::{EntryExecutor, StatementFailure, StatementOutcome, StatementOutput, StatementScope};

/// A statement that is ready to run.
enum Program<'c, 'q> {
    /// The SQL contains only comments and semicolons.
    Empty,
    Sqlite(CachedStatement<'c>),
    AlterColumn(AlterColumn<'q>),
}

/// A program, its flags and the remaining SQL.
type PreparedProgram<'c, 'q> = (Program<'c, 'q>, StatementFlags, &'q str);

impl<'a> EntryExecutor<'a> {
    /// Executes the statements of `text` in order until one fails. Returns the result of the last statement executed.
    pub(in crate::write) fn run_statements<S: StatementScope>(
        &mut self,
        text: &'a Text,
        scope: &mut S,
    ) -> Result<StatementOutcome, Error> {
        let mut bindings = match Bindings::new(&text.parameters, ReportedCount::Supplied) {
            Ok(bindings) => bindings,
            Err(error) => return Ok(Err(self.count_as_invalid(error))),
        };
        self.qualifies_columns = text.qualifies_columns;
        let nul_terminated = OnceCell::new();
        // SQLite stops parsing at the first NUL.
        let mut rest = text.sql.split('\0').next().unwrap_or_default();
        loop {
            let (mut program, flags, tail) = match self.prepare_for_execution(rest)? {
                Ok(prepared) => prepared,
                Err(error) => {
                    // `PRAGMA defer_foreign_keys=ON x` takes effect before its syntax error, and must be reset too.
                    if self
                        .engine
                        .context
                        .authorizer
                        .has_flags(StatementFlags::DEFERS_FOREIGN_KEYS)
                    {
                        self.flags |= StatementFlags::DEFERS_FOREIGN_KEYS;
                    }
                    return self.classify_failure(self.count_as_invalid(error));
                }
            };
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
            let started_at = self.is_measured.then(Instant::now);
            self.has_more_statements = info.has_more;
            let rejection = match self.check_query_only(info) {
                None => scope.begin_statement(self, info)?,
                rejection => rejection,
            };
            if let Some(error) = rejection {
                self.record_sample(&mut program, started_at, Some(&error));
                return Ok(Err(error.into()));
            }
            let sql = &rest[..rest.len() - tail.len()];
            let disk_budget = self.engine.context.read_disk_budget.as_ref();
            let _disk_scope = disk_budget.filter(|_| info.is_read).map(ReadDiskScope::begin);
            let outcome = self.run_program(&mut program, info, sql, &mut bindings)?;
            self.record_sample(
                &mut program,
                started_at,
                outcome.as_ref().err().map(|failure| &failure.error),
            );
            // Return the statement to the cache now, because `scope` may roll back next, which can clear that cache.
            drop(program);
            match scope.end_statement(self, info, outcome)? {
                Err(failure) => {
                    self.count_as_failed();
                    return self.classify_failure(failure);
                }
                Ok(output) if !info.has_more => return Ok(Ok(output)),
                // NUL-terminate the remaining SQL after the first statement. Without a terminator, SQLite would copy
                // all of the remaining SQL each time it prepares a statement.
                Ok(_) if nul_terminated.get().is_none() => rest = nul_terminated.get_or_init(|| format!("{tail}\0")),
                Ok(_) => rest = tail,
            }
        }
    }

    /// Records the execution of `program` for the statement statistics, unless `started_at` is `None`.
    fn record_sample(&mut self, program: &mut Program<'_, '_>, started_at: Option<Instant>, error: Option<&SqlError>) {
        // Reset both values even if this execution is not counted, so that they are not attributed to the next one.
        let rows = std::mem::take(&mut self.statement_rows);
        let mut statement = match program {
            Program::Sqlite(statement) => Some(statement),
            Program::Empty | Program::AlterColumn(_) => None,
        };
        let is_full_scan = statement
            .as_mut()
            .is_some_and(|statement| statement.take_full_scan_flag());
        let Some(started_at) = started_at else { return };
        let sample = Sample {
            elapsed: started_at.elapsed(),
            rows: if error.is_some() { 0 } else { rows },
            is_error: error.is_some(),
            is_full_scan,
        };
        let normalized = statement.and_then(CachedStatement::normalized);
        self.engine.context.recorder.lock().record(normalized, sample);
    }

    /// Counts a statement that failed with `error` before it could run.
    fn count_as_invalid(&self, error: SqlError) -> StatementFailure {
        if self.is_measured && !self.engine.context.interrupt.is_requested() {
            self.engine.context.recorder.lock().record_invalid_statement();
        }
        error.into()
    }

    /// Counts the last statement as an error, even if SQLite has executed it successfully.
    pub(crate) fn count_as_failed(&self) {
        if self.is_measured {
            self.engine.context.recorder.lock().mark_last_as_failed();
        }
    }

    /// Like [`Self::prepare_program`], but first reloads the schema if the statement is an integrity check. The outer
    /// error is a node failure.
    fn prepare_for_execution<'q>(&self, sql: &'q str) -> Result<Result<PreparedProgram<'a, 'q>, SqlError>, Error> {
        if let Err(error) = self.reload_after_missing_collation()? {
            return Ok(Err(error));
        }
        let prepared = self.prepare_program(sql);
        if !matches!(&prepared, Ok((_, flags, _)) if flags.contains(StatementFlags::CHECKS_INTEGRITY)) {
            return Ok(prepared);
        }
        drop(prepared);
        // FTS5 would compare the table with the index structure that it cached in an earlier transaction, and report a
        // false mismatch. A reload disconnects all virtual tables, which discards that cache.
        reload_schema(self.engine, StatementFlags::SCHEMA)?;
        Ok(self.prepare_program(sql))
    }

    /// Prepares the first statement in `sql`.
    fn prepare_program<'q>(&self, sql: &'q str) -> Result<PreparedProgram<'a, 'q>, SqlError> {
        if let Some((change, tail)) = AlterColumn::parse(sql) {
            return Ok((Program::AlterColumn(change), AlterColumn::FLAGS, tail));
        }
        let (statement, flags, tail) = self.engine.prepare(sql)?;
        let flags = self.correct_flags(flags, &sql[..sql.len() - tail.len()])?;
        Ok((statement.map_or(Program::Empty, Program::Sqlite), flags, tail))
    }

    /// Runs one statement whose text is `sql`, and captures its changes. Updates the connection's schema afterward if
    /// the statement changed the schema or the planner statistics.
    fn run_program(
        &mut self,
        program: &mut Program<'_, '_>,
        info: StatementProperties,
        sql: &str,
        bindings: &mut Bindings<'a>,
    ) -> Result<StatementOutcome, Error> {
        let engine = self.engine;
        let flags = info.flags;
        self.flags |= flags;
        self.track_node_local_result(info);
        if flags.contains(StatementFlags::SCHEMA) && schema_uses_like(engine)? {
            self.flags |= StatementFlags::CHANGES_SCHEMA_WITH_LIKE;
        }
        self.reply_truncated = false;
        // Before a schema change or BEGIN, make virtual tables write out the changes that they have buffered for
        // earlier statements. Those changes must be captured under the old schema. They must also be written before the
        // next savepoint opens, so that a rollback to that savepoint does not discard them.
        if flags.intersects(StatementFlags::SCHEMA | StatementFlags::BEGIN)
            && let Err(error) = flush_virtual_tables(engine, self.flags)?
        {
            return Ok(Err(error.into()));
        }
        if let Err(error) = self.clear_history(info) {
            return Ok(Err(error.into()));
        }
        let schema_change = begin_schema_change(engine, info, sql)?;
        // A schema change may have to rewrite rows that exceed the normal length limit.
        let length_guard = flags
            .contains(StatementFlags::MAY_REWRITE_ROWS)
            .then(|| engine.allow_long_values());
        let length_guard = length_guard.transpose()?;
        let write_guard = self.guard_write(info);
        let mut outcome = match program {
            Program::Empty => Ok(StatementOutput::empty()),
            Program::AlterColumn(change) => change
                .run(engine)?
                .map(|()| StatementOutput::empty())
                .map_err(StatementFailure::from),
            Program::Sqlite(statement) if flags.contains(StatementFlags::DROP_TABLE) => {
                self.drop_table(statement, flags, bindings)
            }
            Program::Sqlite(statement) => self.run_statement(statement, flags, bindings),
        };
        drop(write_guard);
        drop(length_guard);
        if engine.is_autocommit() {
            return Ok(outcome);
        }
        match schema_change {
            Some(change) if outcome.is_ok() => {
                let tables = change.read_tables(engine)?;
                // SQLite does not pass the new name in ALTER TABLE … RENAME to the authorizer, so check for reserved
                // names here. Returning early is safe, because the caller's [`StatementScope`] reloads the schema when
                // it rolls back.
                if flags.contains(StatementFlags::ALTER_TABLE)
                    && change.new_tables(&tables).any(|(name, _)| is_reserved_name(name))
                {
                    return Ok(Err(SqlError::new(RESERVED_NAME_MESSAGE).into()));
                }
                capture_schema_change(engine, &change, &tables)?;
            }
            Some(change) => discard_schema_change(engine, &change),
            None => {}
        }
        capture_column_names(engine)?;
        if let Err(error) = self.reload_after_hidden_change(flags)? {
            outcome = Err(error.into());
        }
        if outcome.is_ok()
            && !info.is_explain
            && let Some(error) = self.emulate_statement(flags)?
        {
            outcome = Err(error.into());
        }
        self.flag_deferred_violations();
        match outcome {
            Ok(_) => update_schema(engine, info, self.reload_point)?,
            Err(_) => reload_after_statement(engine, info)?,
        }
        Ok(outcome)
    }

    /// Carries out the effects of a successful statement that are not left to SQLite. The authorizer turns BEGIN,
    /// COMMIT, ROLLBACK and PRAGMAs that change a setting into no-ops, because their effect must not outlast the log
    /// entry. Returns the error that SQLite would return, if any.
    fn emulate_statement(&mut self, flags: StatementFlags) -> Result<Option<SqlError>, Error> {
        if flags.contains(StatementFlags::CHANGES_SETTING) {
            let mut wanted = self.engine.context.authorizer.requested_settings();
            // As in SQLite, `PRAGMA foreign_keys` has no effect inside a transaction.
            if self.is_in_transaction {
                let is_enforced = self.engine.context.settings().has(Setting::ForeignKeys);
                wanted = wanted.with(Setting::ForeignKeys, is_enforced);
            }
            if let Some(error) = check_settings(self.engine, wanted, self.flags)? {
                return Ok(Some(error));
            }
            self.engine.apply_settings(wanted)?;
        }
        if flags.contains(StatementFlags::ROLLBACK_TO) {
            reload_schema_after_rollback(self.engine, self.flags)?;
        }
        if flags.is_transaction_control() {
            self.emulate_transaction_control(flags)
        } else {
            Ok(None)
        }
    }
}
