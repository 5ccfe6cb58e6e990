//! Loads an SQL dump atomically.
//!
//! The whole dump runs inside one savepoint. Each statement runs like an ordinary write. The same applies to the
//! [script of a table restore](restore_script).
//!
//! Virtual tables need special handling. SQLite's shell dumps an FTS5 table by enabling `PRAGMA writable_schema`,
//! inserting the table's row directly into `sqlite_schema`, and then creating its shadow tables as ordinary tables. The
//! loader validates such rows, and inserts them when the pragma is turned off or the dump ends.
//!
//! Since version 3.51, the shell also creates `sqlite_sequence` explicitly, and `.recover` does the same for the
//! statistics tables. SQLite reserves these names, so the loader creates the tables itself.
//!
//! Invariants:
//! * A dump takes effect completely or not at all, regardless of the transactions in it. A dump that ends inside a
//!   transaction is considered truncated and has no effect.
//! * Only a dump can write to `sqlite_schema`, and only to add virtual tables. If SQLite cannot parse the resulting
//!   schema, the dump is rolled back.

use std::io::Read;
use std::time::Instant;

use protocol::request::{
    OutcomeKind, RequestKind, SessionCounters, Statement as Text, StatementResult, WriteCounters, WriteReply,
};
use protocol::rows::CellRef;
use rusqlite::ffi::{SQLITE_ERROR, SQLITE_TOOBIG};
use sql_syntax::Setting;

use crate::connection::open::DatabaseOptions;
use crate::connection::values::truncate_error_for_reply;
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{SqlError, StepStatus, to_sql_error};
use crate::limits::accounting::MemoryCharge;
use crate::limits::sizes::SQLITE_LENGTH_MAX;
use crate::schema::identifier::quote_identifier;
use crate::schema::vector_chunks;
use crate::system_tables::ReplicaState;
use crate::write::attempt::ExecutedEntry;
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::ddl::catalog::{increment_schema_version, read_table_definitions};
use crate::write::ddl::checks::{check_layout_dependencies, check_schema_memory};
use crate::write::ddl::reload::reload_schema;
use crate::write::ddl::shadow_tables::check_shadow_tables;
use crate::write::ddl::update::finish_postponed_reload;
use crate::write::engine::Engine;
use crate::write::engine::properties::{ReloadPoint, StatementFlags};
use crate::write::script::dump_parser::{DumpDirective, DumpParser, DumpReadError, SEQUENCE_TABLE, SqliteTable};
use crate::write::script::restore_script::{RestoreScriptError, RestoreScriptReader};
use crate::write::statement::effect_hash::EffectHash;
use crate::write::statement::options::RunOptions;
use crate::write::statement::runner::StatementRunner;
use crate::write::statement::savepoint::{Savepoint, SavepointKind};
use crate::write::statement::session::SessionState;
use crate::write::statement::unit::{UnitOutcome, UnitSavepoint, run_unit, validate_complete_write};
use crate::write::statement::validation::stop_deferring_foreign_keys;

mod dump_parser;
pub(crate) mod restore_script;
#[cfg(test)]
mod tests;

const TRUNCATED_DUMP_MESSAGE: &str = "the dump ends inside a transaction: it is truncated or is missing a COMMIT";
const INVALID_UTF8_MESSAGE: &str = "string field contains invalid UTF-8";
const NUL_IN_DUMP_MESSAGE: &str = "the dump contains a NUL character, which is not valid in SQL";
const STATEMENT_TOO_LONG_MESSAGE: &str = "string or blob too big";
/// The comment that SQLite's shell appends to the final `ROLLBACK;` when it dumps a corrupt database.
const CORRUPT_DUMP_MARKER: &str = "-- due to errors";
const CORRUPT_DUMP_MESSAGE: &str = "this dump was taken from a corrupt database and ends with ROLLBACK; to load the data it contains, replace its \
     last line with COMMIT";
const SCHEMA_NOT_WRITABLE_MESSAGE: &str = "table sqlite_master may not be modified";
const INVALID_SCHEMA_ROW_MESSAGE: &str = "only virtual table definitions can be inserted into sqlite_schema";
const MALFORMED_RESTORE_SCRIPT_MESSAGE: &str = "the script of the table restore is malformed";
const ENCODING_CHANGED_MESSAGE: &str = "the database was replaced during the table restore; repeat the restore";

const INSERT_SCHEMA_ROW: &str = "INSERT INTO sqlite_schema(type, name, tbl_name, rootpage, sql) \
                                 SELECT 'table', ?1, ?1, 0, ?2 \
                                 WHERE NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name=?1 COLLATE NOCASE)";
const SELECT_OBJECT: &str = "SELECT 1 FROM main.sqlite_schema WHERE name=?1 COLLATE NOCASE";
const FORCE_SCHEMA_PARSE_SQL: &str = "SELECT 1 FROM sqlite_schema LIMIT 1";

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
    session: SessionState,
    /// The effect hash before the dump.
    initial_effect: u64,
    /// The effect hash, including the statements so far.
    effect: u64,
    is_schema_writable: bool,
    /// Names and definitions of the virtual tables that have not been inserted into the schema yet.
    pending_virtual_tables: Vec<(Vec<u8>, Vec<u8>)>,
    /// Names of the virtual tables that have been inserted into the schema.
    restored_virtual_tables: Vec<String>,
    /// Covers every row that has been added to `pending_virtual_tables`.
    virtual_table_memory: MemoryCharge,
    /// The result of the last statement, which becomes the result of the dump.
    last_result: Option<StatementResult>,
}

/// The result of one step in loading a dump. The outer error is a node failure, and the inner error aborts the dump.
type DumpStepResult = Result<Result<(), SqlError>, Error>;

fn abort_dump(message: &str) -> DumpStepResult {
    Ok(Err(SqlError::new(message)))
}

impl<'a> ScriptRun<'a> {
    /// Creates a loader for the entry that follows `state`. The `n`th statement of the dump, counting from 1, uses the
    /// random seed `seed + n`.
    pub(crate) fn new(engine: Engine<'a>, state: &ReplicaState, options: &'a DatabaseOptions, seed: u64) -> Self {
        Self {
            engine,
            session: SessionState::new(state.counters()),
            effect: state.effect,
            initial_effect: state.effect,
            options,
            seed,
            is_schema_writable: false,
            pending_virtual_tables: Vec::new(),
            restored_virtual_tables: Vec::new(),
            virtual_table_memory: MemoryCharge::default(),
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
                self.take_pending_virtual_tables();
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
                    self.run_statement(&Text::new(sql))?
                }
                Some(directive) => {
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
        self.restore_virtual_tables()
    }

    fn run_restore_statements(&mut self, script: &mut dyn Read) -> Result<Result<(), SqlError>, RestoreScriptError> {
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
            self.take_pending_virtual_tables();
        }
        let options = RunOptions {
            reload_point: ReloadPoint::EndOfDump,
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
            DumpDirective::SchemaRow(values) => return self.queue_schema_row(values),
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

    /// Validates a row that the dump inserts into `sqlite_schema`, and queues it for [`Self::restore_virtual_tables`].
    fn queue_schema_row(&mut self, values: &str) -> DumpStepResult {
        let row = match self.read_schema_row(values) {
            Ok(row) => row,
            Err(error) => return self.classify_failure(error),
        };
        // The factor covers the copy below, and the spare capacity of `pending_virtual_tables`.
        self.virtual_table_memory
            .grow(2 * (size_of_val(&row) + row.0.len() + row.1.len()))?;
        // Prepare the `CREATE VIRTUAL TABLE` text without running it, to verify that the text is a single statement and
        // that the authorizer allows the module.
        let sql = String::from_utf8_lossy(&row.1).into_owned();
        match self.engine.prepare(&sql) {
            Ok((Some(mut statement), _, tail)) if tail.trim().is_empty() => statement.exclude_from_cache(),
            Ok(_) => return abort_dump(INVALID_SCHEMA_ROW_MESSAGE),
            Err(error) => return self.classify_failure(error),
        }
        let row_changes = &self.engine.context.callbacks.row_changes;
        row_changes.add_pending_virtual_table(&String::from_utf8_lossy(&row.0), &sql);
        self.pending_virtual_tables.push(row);
        Ok(Ok(()))
    }

    fn take_pending_virtual_tables(&mut self) -> Vec<(Vec<u8>, Vec<u8>)> {
        self.engine.context.callbacks.row_changes.clear_pending_virtual_tables();
        std::mem::take(&mut self.pending_virtual_tables)
    }

    /// Evaluates the `VALUES(…)` clause of an insert into `sqlite_schema`, and returns the table's name and definition.
    /// Fails unless the row describes a virtual table.
    fn read_schema_row(&self, values: &str) -> Result<(Vec<u8>, Vec<u8>), SqlError> {
        let invalid_row = || SqlError::new(INVALID_SCHEMA_ROW_MESSAGE);
        let (statement, flags, tail) = self.engine.prepare(values)?;
        let mut statement = statement.ok_or_else(invalid_row)?;
        if !tail.trim().is_empty() {
            return Err(invalid_row());
        }
        statement.exclude_from_cache();
        if !statement.is_readonly() {
            return Err(invalid_row());
        }
        let callbacks = &self.engine.context.callbacks;
        if flags.contains(StatementFlags::READS_CHANGE_COUNT) {
            return Err(invalid_row());
        }
        callbacks.seed_random(self.seed);
        connection::set_last_insert_rowid(self.engine.connection(), self.session.counters().last_insert_rowid);
        let _write_guard = callbacks.begin_write();
        let mut execution = statement.begin();
        self.engine.begin_statement();
        let status = execution.step();
        self.engine.end_statement();
        if status? != StepStatus::Row {
            return Err(invalid_row());
        }
        match execution.row()? {
            [
                CellRef::Text(b"table"),
                CellRef::Text(name),
                CellRef::Text(table),
                CellRef::Integer(0),
                CellRef::Text(sql),
            ] if name == table && defines_virtual_table(sql) && !is_reserved_name(name) => {
                Ok((name.to_vec(), sql.to_vec()))
            }
            _ => Err(invalid_row()),
        }
    }

    /// Inserts the queued virtual table definitions directly into `sqlite_schema`. Executing them as CREATE VIRTUAL
    /// TABLE statements would fail, because the dump has already created the shadow tables.
    fn restore_virtual_tables(&mut self) -> DumpStepResult {
        if self.pending_virtual_tables.is_empty() {
            return Ok(Ok(()));
        }
        if let Err(error) = self.restore_chunk_rowids()? {
            return Ok(Err(error));
        }
        let tables = self.take_pending_virtual_tables();
        self.engine.set_schema_writable(true)?;
        for (name, sql) in &tables {
            let before = self.engine.total_changes();
            let values = [CellRef::Text(name), CellRef::Text(sql)];
            self.engine.run_internal_with_values(INSERT_SCHEMA_ROW, &values)?;
            if self.engine.total_changes() == before {
                self.engine.set_schema_writable(false)?;
                return abort_dump(&format!("table {} already exists", String::from_utf8_lossy(name)));
            }
            self.engine
                .context
                .callbacks
                .row_changes
                .add_schema_change(&String::from_utf8_lossy(sql));
            self.restored_virtual_tables
                .push(String::from_utf8_lossy(name).into_owned());
        }
        self.engine.set_schema_writable(false)?;
        increment_schema_version(self.engine)?;
        self.engine.run_internal("PRAGMA writable_schema=RESET")?;
        // Force SQLite to parse the new schema. An error here is caused by the dump, not by the node.
        let read = self.engine.without_authorizer(|cached_connection| {
            cached_connection.clear_cache();
            cached_connection.run_statement(FORCE_SCHEMA_PARSE_SQL, &[])
        });
        if let Err(error) = read {
            return Ok(Err(error));
        }
        reload_schema(self.engine, StatementFlags::SCHEMA)?;
        self.session.add_flags(StatementFlags::SCHEMA);
        Ok(check_layout_dependencies(self.engine, self.session.flags())?.map_or(Ok(()), Err))
    }

    /// Restores the rowids in the [chunk tables](vector_chunks) of the queued virtual tables, because a dump from SQLite's
    /// shell or from an earlier build omits them.
    fn restore_chunk_rowids(&mut self) -> DumpStepResult {
        let last_result = self.last_result.take();
        for (table, definition) in &read_table_definitions(self.engine, StatementFlags::default())? {
            let is_queued = |owner: &str| {
                self.pending_virtual_tables
                    .iter()
                    .any(|(name, _)| name == owner.as_bytes())
            };
            if !vector_chunks::find_owner(table, definition).is_some_and(is_queued) {
                continue;
            }
            let table = quote_identifier(table);
            // Move the rows to negative rowids first, because another row may still have the correct rowid.
            for rowid in ["-rowid", "rowid"] {
                self.seed = self.seed.wrapping_add(1);
                let sql = format!("UPDATE main.{table} SET _rowid_={rowid} WHERE _rowid_<>rowid");
                if let Err(error) = self.run_statement(&Text::new(&sql))? {
                    return Ok(Err(error));
                }
            }
        }
        self.last_result = last_result;
        Ok(Ok(()))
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
            check_shadow_tables(self.engine, &self.restored_virtual_tables, self.options)?;
        }
        // The reload may have added statistics to the schema.
        check_schema_memory(self.engine, flags)?;
        Ok(Ok(()))
    }

    /// Returns the outer error if `error` is a node failure, such as a disk error (invariant D4). Otherwise aborts the
    /// dump with the statement's error, using the authorizer's denial reason as the message if there is one.
    fn classify_failure(&self, mut error: SqlError) -> DumpStepResult {
        self.engine.check_node_failure(&error)?;
        if let Some(reason) = self.engine.context.authorizer.take_denial_reason() {
            error.message = reason.to_owned();
        }
        Ok(Err(error))
    }

    fn current_counters_outcome(&self) -> OutcomeKind {
        OutcomeKind::Changes(WriteCounters::from(self.session.counters()))
    }

    fn build_result(self, result: Result<(), SqlError>) -> ExecutedEntry {
        let Err(error) = result else {
            return ExecutedEntry {
                has_node_local_rows: false,
                reply: build_reply(self.last_result),
                effect: self.effect,
            };
        };
        let mut effect_hash = EffectHash::new(self.initial_effect);
        effect_hash.add_error(error.primary_code());
        ExecutedEntry {
            has_node_local_rows: false,
            reply: build_reply(Some(StatementResult::new(OutcomeKind::Error(error)))),
            effect: effect_hash.finish(),
        }
    }
}

fn build_reply(outcome: Option<StatementResult>) -> WriteReply {
    WriteReply {
        outcomes: outcome.into_iter().collect(),
        ..WriteReply::default()
    }
}

/// Returns whether `sql`, as stored in `sqlite_schema`, defines a virtual table.
pub(crate) fn defines_virtual_table(sql: &[u8]) -> bool {
    let head = b"CREATE VIRTUAL TABLE";
    sql.get(..head.len())
        .is_some_and(|start| start.eq_ignore_ascii_case(head))
}

/// Returns whether `name` is reserved by SQLite, i.e. begins with `sqlite_`.
fn is_reserved_name(name: &[u8]) -> bool {
    let head = b"sqlite_";
    name.get(..head.len())
        .is_some_and(|start| start.eq_ignore_ascii_case(head))
}
