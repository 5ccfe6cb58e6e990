//! Loads an SQL dump atomically.
//!
//! The whole dump runs inside one savepoint. Each statement runs like an ordinary write. The same applies to the
//! [script of a table restore](restore_script). [`virtual_tables`] handles the rows that a dump inserts into
//! `sqlite_schema`, and [`refill`] its writes to shadow tables.
//!
//! Since version 3.51, the shell also creates `sqlite_sequence` explicitly, and `.recover` does the same for the
//! statistics tables. SQLite reserves these names, so the loader creates the tables itself.
//!
//! Invariants:
//! * A dump takes effect completely or not at all, regardless of the transactions in it. A dump that ends inside a
//!   transaction is considered truncated and has no effect.
//! * Only a dump can write to `sqlite_schema`, and only to add virtual tables. If SQLite cannot parse the resulting
//!   schema, the dump is rolled back.
//! * Only a dump can write to shadow tables, and only to those of the virtual tables that it has created.

use std::io::Read;
use std::time::Instant;

use protocol::request::{
    OutcomeKind, RequestKind, SessionCounters, Statement as Text, StatementResult, WriteCounters, WriteReply,
};
use protocol::rows::CellRef;
use protocol::version::ClusterVersion;
use rusqlite::ffi::{SQLITE_ERROR, SQLITE_TOOBIG};
use sql_syntax::Setting;

use crate::connection::open::DatabaseOptions;
use crate::connection::values::truncate_error_for_reply;
use crate::error::Error;
use crate::ffi::statement::{SqlError, to_sql_error};
use crate::limits::accounting::MemoryCharge;
use crate::limits::sizes::SQLITE_LENGTH_MAX;
use crate::write::attempt::ExecutedEntry;
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::ddl::checks::{check_layout_dependencies, check_schema_memory};
use crate::write::ddl::reload::reload_schema;
use crate::write::ddl::shadow_tables::check_shadow_tables;
use crate::write::ddl::update::finish_postponed_reload;
use crate::write::engine::Engine;
use crate::write::engine::properties::{ReloadPoint, StatementFlags};
use crate::write::script::dump_parser::{DumpDirective, DumpParser, DumpReadError, SEQUENCE_TABLE, SqliteTable};
use crate::write::script::refill::ShadowRefill;
use crate::write::script::restore_script::{RestoreScriptError, RestoreScriptReader};
use crate::write::script::virtual_tables::DumpedVirtualTables;
use crate::write::statement::effect_hash::EffectHash;
use crate::write::statement::options::RunOptions;
use crate::write::statement::runner::StatementRunner;
use crate::write::statement::savepoint::{Savepoint, SavepointKind};
use crate::write::statement::session::SessionState;
use crate::write::statement::unit::{UnitOutcome, UnitSavepoint, run_unit, validate_complete_write};
use crate::write::statement::validation::stop_deferring_foreign_keys;

mod dump_parser;
mod refill;
pub(crate) mod restore_script;
#[cfg(test)]
mod tests;
pub(crate) mod virtual_tables;

const TRUNCATED_DUMP_MESSAGE: &str = "the dump ends inside a transaction: it is truncated or is missing a COMMIT";
const INVALID_UTF8_MESSAGE: &str = "string field contains invalid UTF-8";
const NUL_IN_DUMP_MESSAGE: &str = "the dump contains a NUL character, which is not valid in SQL";
const STATEMENT_TOO_LONG_MESSAGE: &str = "string or blob too big";
/// The comment that SQLite's shell appends to the final `ROLLBACK;` when it dumps a corrupt database.
const CORRUPT_DUMP_MARKER: &str = "-- due to errors";
const CORRUPT_DUMP_MESSAGE: &str = "this dump was taken from a corrupt database and ends with ROLLBACK; to load the data it contains, replace its \
     last line with COMMIT";
const SCHEMA_NOT_WRITABLE_MESSAGE: &str = "table sqlite_master may not be modified";
const MALFORMED_RESTORE_SCRIPT_MESSAGE: &str = "the script of the table restore is malformed";
const ENCODING_CHANGED_MESSAGE: &str = "the database was replaced during the table restore; repeat the restore";

const SELECT_OBJECT: &str = "SELECT 1 FROM main.sqlite_schema WHERE name=?1 COLLATE NOCASE";

/// The outcome of loading a dump.
pub enum ScriptOutcome {
    /// The dump succeeded, or it failed and was rolled back to its savepoint. The writer's transaction is still open.
    Done(ExecutedEntry),
    /// The dump failed, and SQLite rolled back the writer's whole transaction.
    RolledBack(ExecutedEntry),
}

/// The format of a script.
#[derive(Clone, Copy)]
pub(crate) enum ScriptFormat {
    Sql,
    TableRestore,
}

/// The state of a dump that is being loaded.
pub(crate) struct ScriptRun<'a> {
    engine: Engine<'a>,
    options: &'a DatabaseOptions,
    seed: u64,
    reload_point: ReloadPoint,
    session: SessionState,
    /// The effect hash before the dump.
    initial_effect: u64,
    /// The effect hash, including the statements so far.
    effect: u64,
    is_schema_writable: bool,
    virtual_tables: DumpedVirtualTables<'a>,
    refill: ShadowRefill<'a>,
    /// The result of the last statement, which becomes the result of the dump.
    last_result: Option<StatementResult>,
}

/// The result of one step in loading a dump. The outer error is a node failure, and the inner error aborts the dump.
type DumpStepResult = Result<Result<(), SqlError>, Error>;

fn abort_dump(message: &str) -> DumpStepResult {
    Ok(Err(SqlError::new(message)))
}

impl<'a> ScriptRun<'a> {
    /// Creates a loader that continues from the hash `effect` and from `counters`. The `n`th statement of the dump,
    /// counting from 1, uses the random seed `seed + n`.
    pub(crate) fn new(
        engine: Engine<'a>,
        effect: u64,
        counters: SessionCounters,
        options: &'a DatabaseOptions,
        seed: u64,
    ) -> Self {
        Self {
            engine,
            session: SessionState::new(counters),
            effect,
            initial_effect: effect,
            options,
            seed,
            reload_point: ReloadPoint::EndOfDump,
            is_schema_writable: false,
            virtual_tables: DumpedVirtualTables::new(engine),
            refill: ShadowRefill::new(engine),
            last_result: None,
        }
    }

    /// Executes all of `script` inside the writer's transaction. Also returns the counters for the next entry.
    pub(crate) fn run(
        mut self,
        script: &mut dyn Read,
        format: ScriptFormat,
    ) -> Result<(ScriptOutcome, SessionCounters), Error> {
        let savepoint = Savepoint::open(self.engine, SavepointKind::Entry)?;
        let length_guard = self.engine.allow_long_values()?;
        let result = match format {
            ScriptFormat::Sql => {
                let result = self.run_statements(script);
                // A failed dump must not affect the changes of later entries.
                self.virtual_tables.take_pending();
                result?
            }
            ScriptFormat::TableRestore => match self.run_restore_statements(script) {
                Ok(result) => result,
                Err(RestoreScriptError::Malformed) => Err(SqlError::new(MALFORMED_RESTORE_SCRIPT_MESSAGE)),
                Err(RestoreScriptError::Local(error)) => return Err(error),
            },
        };
        drop(length_guard);
        let result = match result {
            Ok(()) => self.validate_dump()?,
            Err(error) => Err(error),
        };
        let counters = self.session.counters();
        match &result {
            Ok(()) => savepoint.release(self.engine)?,
            Err(_) if self.engine.is_autocommit() => {
                return Ok((ScriptOutcome::RolledBack(self.build_result(result)), counters));
            }
            Err(_) => {
                savepoint.rollback_database(self.engine)?;
                reload_schema(self.engine, StatementFlags::SCHEMA | StatementFlags::STATISTICS)?;
            }
        }
        stop_deferring_foreign_keys(self.engine, self.session.flags())?;
        Ok((ScriptOutcome::Done(self.build_result(result)), counters))
    }

    fn run_statements(&mut self, text: &mut dyn Read) -> DumpStepResult {
        let statement_bytes_max = usize::try_from(SQLITE_LENGTH_MAX).unwrap_or(usize::MAX);
        let mut parser = DumpParser::new(text, statement_bytes_max);
        loop {
            let sql = match parser.next_statement() {
                Ok(Some(sql)) if sql.trim() == CORRUPT_DUMP_MARKER => return abort_dump(CORRUPT_DUMP_MESSAGE),
                Ok(Some(sql)) => sql,
                Ok(None) => break,
                Err(read_error) => {
                    let (code, message) = match read_error {
                        DumpReadError::Encoding => (SQLITE_ERROR, INVALID_UTF8_MESSAGE),
                        DumpReadError::Nul => (SQLITE_ERROR, NUL_IN_DUMP_MESSAGE),
                        DumpReadError::TooLong => (SQLITE_TOOBIG, STATEMENT_TOO_LONG_MESSAGE),
                        DumpReadError::Io(source) => return Err(Error::io("read the dump")(source)),
                        DumpReadError::OutOfMemory(error) => return Err(error),
                    };
                    let message = format!("{message}{}", parser.error_suffix());
                    return Ok(Err(SqlError::with_code(code, message)));
                }
            };
            self.seed = self.seed.wrapping_add(1);
            let result = match DumpDirective::parse(sql) {
                None => {
                    let mut copy_memory = MemoryCharge::default();
                    copy_memory.grow(sql.len())?;
                    self.run_dumped_statement(sql)?
                }
                Some(directive) => {
                    self.refill.finish_writes()?;
                    self.last_result = Some(StatementResult::new(self.current_counters_outcome()));
                    self.run_directive(directive, sql)?
                }
            };
            if let Err(mut error) = result {
                error.message.push_str(&parser.error_suffix());
                return Ok(Err(error));
            }
        }
        if self.session.has_open_transaction() {
            return abort_dump(TRUNCATED_DUMP_MESSAGE);
        }
        self.refill.finish_writes()?;
        self.restore_virtual_tables()
    }

    /// Executes a statement of an SQL dump that is not a directive.
    fn run_dumped_statement(&mut self, sql: &str) -> DumpStepResult {
        let text = Text::new(sql);
        if !self.refill.is_allowed_write(sql) {
            self.refill.finish_writes()?;
            let earlier_tables = self.refill.list_earlier_tables(sql);
            let result = self.run_statement(&text)?;
            self.refill.record_statement(sql, earlier_tables);
            return Ok(result);
        }
        if let Err(error) = self.refill.begin_writes(self.session.flags())? {
            return Ok(Err(error));
        }
        refill::allow_shadow_writes(self.engine, || self.run_statement(&text))
    }

    fn run_restore_statements(&mut self, script: &mut dyn Read) -> Result<Result<(), SqlError>, RestoreScriptError> {
        self.reload_point = ReloadPoint::EndOfRestoreScript;
        let (mut reader, encoding) = RestoreScriptReader::begin(script)?;
        if !self.has_encoding(&encoding).map_err(RestoreScriptError::Local)? {
            return Ok(Err(SqlError::new(ENCODING_CHANGED_MESSAGE)));
        }
        while let Some(statement) = reader.next_statement()? {
            self.seed = self.seed.wrapping_add(1);
            if let Err(error) = self.run_statement(&statement).map_err(RestoreScriptError::Local)? {
                return Ok(Err(error));
            }
        }
        if self.session.has_open_transaction() {
            return Err(RestoreScriptError::Malformed);
        }
        Ok(Ok(()))
    }

    fn has_encoding(&self, encoding: &str) -> Result<bool, Error> {
        self.engine
            .run_internal_operation("read the text encoding", |cached_connection| {
                let is_same = |row: &rusqlite::Row<'_>| Ok(row.get::<_, String>(0)? == encoding);
                let connection = cached_connection.connection();
                connection
                    .query_row("PRAGMA encoding", [], is_same)
                    .map_err(to_sql_error)
            })
    }

    /// Executes one statement as an ordinary write.
    fn run_statement(&mut self, statement: &Text) -> DumpStepResult {
        if sql_syntax::begins_with(&statement.sql, &["ROLLBACK"]) {
            self.virtual_tables.take_pending();
        }
        let options = RunOptions {
            reload_point: self.reload_point,
            ..RunOptions::for_write(self.engine, RequestKind::Execute, &self.options.limits)
        };
        let started_at = Instant::now();
        let mut runner = StatementRunner::new(self.engine, &options, &mut self.session, self.seed);
        let outcome = run_unit(&mut runner, statement, UnitSavepoint::Enclosing)?;
        runner.finish();
        let executed = match outcome {
            UnitOutcome::Finished(executed) => executed,
            UnitOutcome::RolledBack(executed) => {
                return Ok(executed.outcome.map(drop).map_err(|failure| failure.error));
            }
            UnitOutcome::NeedsSavepoints => unreachable!("the dump's savepoint encloses every statement"),
        };
        let mut effect_hash = EffectHash::new(self.effect);
        match &executed.outcome {
            Ok(output) => effect_hash.add_output(output),
            Err(failure) => return Ok(Err(truncate_error_for_reply(failure.error.clone(), 1))),
        }
        self.effect = effect_hash.finish();
        self.last_result = Some(executed.into_timed_result(started_at));
        Ok(Ok(()))
    }

    /// Handles a statement that is not passed to SQLite unchanged, e.g. `PRAGMA writable_schema`.
    fn run_directive(&mut self, directive: DumpDirective<'_>, sql: &str) -> DumpStepResult {
        match directive {
            DumpDirective::WritableSchema(true) => self.is_schema_writable = true,
            DumpDirective::WritableSchema(false) => {
                self.is_schema_writable = false;
                return self.restore_virtual_tables();
            }
            DumpDirective::StorageOnly => {}
            DumpDirective::SchemaRow(_) if !self.is_schema_writable => return abort_dump(SCHEMA_NOT_WRITABLE_MESSAGE),
            DumpDirective::SchemaRow(values) => {
                return self
                    .virtual_tables
                    .queue_row(values, self.seed, self.session.counters());
            }
            DumpDirective::CreateSqliteTable(table) => self.create_sqlite_table(table)?,
            DumpDirective::ClearSequences => {
                self.create_sqlite_table(SEQUENCE_TABLE)?;
                return self.run_statement(&Text::new(sql));
            }
            // `.recover` inserts rows in no particular order. It writes this PRAGMA after BEGIN, where the PRAGMA would
            // have no effect, and relies on foreign keys being off by default.
            DumpDirective::ForeignKeysOff if self.is_schema_writable => {
                self.session.add_flags(StatementFlags::DEFERS_FOREIGN_KEYS);
                let settings = self.engine.context.settings();
                self.engine.apply_settings(settings.with(Setting::ForeignKeys, false))?;
            }
            DumpDirective::ForeignKeysOff => return self.run_statement(&Text::new(sql)),
        }
        Ok(Ok(()))
    }

    /// Creates one of SQLite's own tables, unless it exists.
    fn create_sqlite_table(&mut self, SqliteTable { name, columns }: SqliteTable) -> Result<(), Error> {
        let engine = self.engine;
        let mut exists = false;
        engine.run_internal_operation("read the schema", |connection| {
            connection.for_each_row(SELECT_OBJECT, &[CellRef::Text(name.as_bytes())], |_| exists = true)
        })?;
        if exists {
            return Ok(());
        }
        engine.set_schema_writable(true)?;
        let created = engine.run_internal_operation(format_args!("create {name}"), |connection| {
            connection.run_statement(&format!("CREATE TABLE main.{name}({columns})"), &[])
        });
        engine.set_schema_writable(false).and(created)?;
        self.session.add_flags(StatementFlags::SCHEMA);
        reload_schema(engine, StatementFlags::SCHEMA)
    }

    /// Adds the virtual tables whose schema rows the dump has inserted.
    fn restore_virtual_tables(&mut self) -> DumpStepResult {
        if !self.virtual_tables.has_pending() {
            return Ok(Ok(()));
        }
        let last_result = self.last_result.take();
        for sql in self.virtual_tables.list_rowid_repairs()? {
            self.seed = self.seed.wrapping_add(1);
            if let Err(error) = self.run_statement(&Text::new(&sql))? {
                return Ok(Err(error));
            }
        }
        self.last_result = last_result;
        if let Err(error) = self.virtual_tables.insert_pending()? {
            return Ok(Err(error));
        }
        self.session.add_flags(StatementFlags::SCHEMA);
        Ok(check_layout_dependencies(self.engine, self.session.flags())?.map_or(Ok(()), Err))
    }

    /// Runs the end-of-write checks, e.g. for deferred foreign keys, after the dump's last statement.
    fn validate_dump(&mut self) -> DumpStepResult {
        let flags = self.session.flags();
        // The runner also resets the seed and the counters, which the writes of virtual tables can still read.
        let options = RunOptions::for_write(self.engine, RequestKind::Execute, &self.options.limits);
        let runner = StatementRunner::new(self.engine, &options, &mut self.session, 0);
        if let Some(error) = validate_complete_write(&runner, flags)? {
            return Ok(Err(error));
        }
        if let Err(error) = flush_virtual_tables(self.engine, flags)? {
            return Ok(Err(error));
        }
        finish_postponed_reload(self.engine, flags)?;
        if self.engine.is_tentative() {
            let names = self.virtual_tables.restored().iter().chain(self.refill.refilled());
            check_shadow_tables(self.engine, names, self.options)?;
        }
        // The reload may have added statistics to the schema.
        check_schema_memory(self.engine, flags)?;
        Ok(Ok(()))
    }

    fn current_counters_outcome(&self) -> OutcomeKind {
        OutcomeKind::Changes(WriteCounters::from(self.session.counters()))
    }

    fn build_result(self, result: Result<(), SqlError>) -> ExecutedEntry {
        let (mut last_result, effect) = match result {
            Ok(()) => (self.last_result, self.effect),
            Err(error) => {
                let mut effect_hash = EffectHash::new(self.initial_effect);
                effect_hash.add_error(error.primary_code());
                (
                    Some(StatementResult::new(OutcomeKind::Error(error))),
                    effect_hash.finish(),
                )
            }
        };
        // A reply can be stored with its idempotency key, so version 8 must not gain a field.
        if let Some(result) = &mut last_result
            && self.engine.context.callbacks.version() >= ClusterVersion::V9
        {
            result.counters = Some(self.session.counters());
        }
        ExecutedEntry {
            has_node_local_rows: false,
            reply: WriteReply {
                outcomes: last_result.into_iter().collect(),
                ..WriteReply::default()
            },
            effect,
        }
    }
}
