//! The reference implementation: runs log entries on a single plain SQLite connection.
//!
//! Unlike Quorlite, the reference has no batches, restarts or timeouts. An atomic request runs between BEGIN and
//! COMMIT. In a non-atomic request, each SQL string commits on its own, and any BEGIN or COMMIT in the string goes
//! straight to SQLite. Settings are reset after each request, and counters such as `last_insert_rowid()` come from the
//! connection. Statements that Quorlite forbids in a write never reach SQLite, and fail with [`REJECTED_PLACEHOLDER`].

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use protocol::error::{SQLITE_ERROR, SQLITE_RANGE, SqlError};
use protocol::request::{
    Cell, ClientKey, KeyOrigin, OutcomeKind, Parameter, RequestKind, ResultSet, Row, Statement as Text,
    StatementResult, Value, WriteCounters, WriteReply, WriteRequest,
};
use protocol::rows::Columns;
use rusqlite::config::DbConfig;
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::ValueRef;
use rusqlite::{Batch, Connection, Statement};
use sqlite::connection::values::NO_VALUES_HINT;

use crate::oracle::contents::DatabaseContents;
use crate::oracle::model::unquote;
use crate::oracle::operation::Operation;
use crate::oracle::rng::ReferenceRng;

mod alter_column;
mod transaction;

/// The placeholder error for a statement that Quorlite forbids. The comparison accepts any error message in its place,
/// because other tests check the exact wording.
pub const REJECTED_PLACEHOLDER: &str = "(rejected)";

/// Prefixes of the statements that are forbidden in a write.
const FORBIDDEN_PREFIXES: &[&str] = &[
    "ATTACH",
    "CREATE TEMP VIEW",
    "DETACH",
    "PRAGMA JOURNAL_MODE",
    "RELEASE",
    "SAVEPOINT",
    "VACUUM INTO",
];

/// The error for a request that leaves its own transaction open.
const UNFINISHED_TRANSACTION_ERROR: &str = "BEGIN without COMMIT: the transaction was rolled back; send the whole transaction in one request, or use /db/transaction";

/// SQL that resets the settings that a request can change. `foreign_keys` is reset separately, to the cluster's
/// setting.
const RESET_SETTINGS_SQL: &str = "PRAGMA recursive_triggers=OFF; PRAGMA ignore_check_constraints=OFF; PRAGMA legacy_alter_table=OFF; \
                        PRAGMA case_sensitive_like=OFF";

/// A plain SQLite connection that uses the timestamp and RNG of the current entry.
pub struct ReferenceDatabase {
    connection: Connection,
    rng: Arc<Mutex<ReferenceRng>>,
    clock_us: i64,
    /// The value of `changes()` after the last INSERT, UPDATE or DELETE. The connection's own counter cannot be used,
    /// because it also counts the internal writes of virtual tables, which Quorlite's replies exclude (see
    /// docs/reference/compatibility.md).
    changes: std::cell::Cell<i64>,
    /// The idempotency keys seen so far, with their body hashes.
    keys: BTreeMap<String, u64>,
    /// Whether foreign keys are enforced between requests.
    foreign_keys: bool,
}

/// The result of running an entry.
pub enum EntryResult<'w> {
    /// The entry ran, and this is its reply.
    Executed(WriteReply),
    /// The entry did not run, because an earlier entry had the same idempotency key. The client must receive that
    /// earlier entry's reply.
    Duplicate,
    /// The entry is libSQL's `ALTER COLUMN … TO`, which plain SQLite does not support. If it succeeded in Quorlite, the
    /// caller must call [`ReferenceDatabase::alter_column`].
    AlterColumn(&'w WriteRequest),
}

/// A statement's error, and any rows that it returned before failing.
struct StatementError {
    error: SqlError,
    partial_rows: Option<Box<ResultSet>>,
}

impl From<rusqlite::Error> for StatementError {
    fn from(error: rusqlite::Error) -> StatementError {
        StatementError {
            error: to_sql_error(error),
            partial_rows: None,
        }
    }
}

impl ReferenceDatabase {
    /// Opens an empty database.
    pub fn new(foreign_keys: bool) -> Result<ReferenceDatabase, String> {
        let connection = sqlite::clock::open_plain_database().map_err(|error| error.to_string())?;
        let rng = Arc::new(Mutex::new(ReferenceRng::new(0)));
        let reference = ReferenceDatabase {
            connection,
            rng,
            clock_us: 0,
            changes: std::cell::Cell::new(0),
            keys: BTreeMap::new(),
            foreign_keys,
        };
        reference.configure(foreign_keys).map_err(error_message)?;
        Ok(reference)
    }

    fn configure(&self, foreign_keys: bool) -> rusqlite::Result<()> {
        self.connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, foreign_keys)?;
        self.connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
        let rng = self.rng.clone();
        self.connection
            .create_scalar_function("random", 0, flags, move |_| Ok(rng.lock().next_integer()))?;
        let rng = self.rng.clone();
        self.connection
            .create_scalar_function("randomblob", 1, flags, move |call: &mut Context<'_>| {
                let length = match call.get_raw(0) {
                    ValueRef::Integer(length) => usize::try_from(length.max(1)).unwrap_or(1),
                    ValueRef::Null | ValueRef::Real(_) | ValueRef::Text(_) | ValueRef::Blob(_) => 1,
                };
                Ok(rng.lock().next_bytes(length))
            })
    }

    /// Runs one entry.
    pub fn run<'w>(&mut self, operation: &'w Operation) -> EntryResult<'w> {
        let result = match operation {
            Operation::Request(write) => self.run_write(write),
            Operation::Transaction(transaction) => EntryResult::Executed(self.run_transaction(transaction)),
        };
        let statements = operation.statements();
        if statements.iter().any(|text| text.sql.contains("PRAGMA")) {
            self.execute_ignoring_errors(RESET_SETTINGS_SQL);
            self.enforce_foreign_keys(self.foreign_keys);
        }
        if statements.iter().any(|text| text.sql.starts_with("CREATE TEMP TABLE")) {
            // Changing this setting discards the TEMP tables.
            self.execute_ignoring_errors("PRAGMA temp_store=MEMORY; PRAGMA temp_store=DEFAULT");
        }
        result
    }

    /// Accounts for an entry with the timestamp `clock_us`.
    pub fn advance_clock(&mut self, clock_us: i64) {
        self.clock_us = sqlite::clock::next_timestamp(self.clock_us, clock_us);
    }

    fn run_write<'w>(&mut self, write: &'w WriteRequest) -> EntryResult<'w> {
        if let Some(ClientKey { key, body_hash, .. }) = client_key(write) {
            if self.keys.contains_key(key) {
                return EntryResult::Duplicate;
            }
            self.keys.insert(key.clone(), *body_hash);
        }
        self.advance_clock(write.clock_us);
        if alter_column::is_alter_column(write) {
            return EntryResult::AlterColumn(write);
        }
        *self.rng.lock() = ReferenceRng::new(write.seed);
        EntryResult::Executed(sqlite::clock::with_sqlite_clock(self.clock_us, || {
            self.run_request(write)
        }))
    }

    /// Mirrors a change of the cluster's foreign key setting. The new value applies to all later requests.
    pub fn set_foreign_keys(&mut self, on: bool, clock_us: i64) {
        if self.clock_us != 0 {
            self.advance_clock(clock_us);
        }
        self.foreign_keys = on;
        self.enforce_foreign_keys(on);
    }

    /// Sets whether foreign keys are enforced, as `PRAGMA foreign_keys` does outside a transaction.
    fn enforce_foreign_keys(&self, on: bool) {
        // Ignore the result, because this call fails only for a setting that SQLite does not recognize.
        let _ = self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, on);
    }

    fn run_request(&self, write: &WriteRequest) -> WriteReply {
        let texts = write.statements.iter().filter(|text| !text.sql.is_empty());
        if !write.atomic {
            let run_autocommit = |text| {
                let outcome = self.run_autocommit(text, write.kind());
                // Quorlite resets `defer_foreign_keys` at each commit (see docs/reference/pragmas.md), so do the
                // same here.
                self.execute_ignoring_errors("PRAGMA defer_foreign_keys = OFF");
                outcome
            };
            return make_reply(texts.map(run_autocommit).collect());
        }
        let mut outcomes = Vec::new();
        let mut is_unfinished = false;
        self.execute_ignoring_errors("BEGIN");
        for text in texts {
            let outcome = if text.sql == "BEGIN" && !is_unfinished {
                is_unfinished = true;
                self.execute_ignoring_errors("SAVEPOINT theirs");
                Ok(self.empty_result(write.kind()))
            } else {
                self.run_sql(text, write.kind())
            };
            let has_failed = outcome.is_err();
            outcomes.push(outcome.unwrap_or_else(error_outcome));
            if has_failed {
                self.roll_back();
                return make_reply(outcomes);
            }
        }
        if is_unfinished {
            self.roll_back();
            return WriteReply::failed(UNFINISHED_TRANSACTION_ERROR, "");
        }
        match self.connection.execute_batch("COMMIT") {
            Ok(()) => make_reply(outcomes),
            Err(error) => {
                self.roll_back();
                WriteReply::failed(error_message(error), "")
            }
        }
    }

    /// Runs one SQL string in its own transaction.
    fn run_autocommit(&self, text: &Text, kind: RequestKind) -> OutcomeKind {
        if !is_multi_statement(&text.sql) || text.sql.starts_with("BEGIN") {
            let outcome = self.run_sql(text, kind);
            let is_unfinished = outcome.is_ok() && !self.connection.is_autocommit();
            self.roll_back();
            return if is_unfinished {
                OutcomeKind::Error(SqlError::new(UNFINISHED_TRANSACTION_ERROR))
            } else {
                outcome.unwrap_or_else(error_outcome)
            };
        }
        self.execute_ignoring_errors("BEGIN");
        let outcome = self.run_sql(text, kind);
        let committed = match &outcome {
            Ok(_) => self.connection.execute_batch("COMMIT").map_err(StatementError::from),
            Err(_) => Ok(()),
        };
        self.roll_back();
        match (outcome, committed) {
            (Ok(outcome), Ok(())) => outcome,
            (Err(error), _) | (Ok(_), Err(error)) => error_outcome(error),
        }
    }

    /// Runs all statements in a SQL string, and returns the result of the last one.
    fn run_sql(&self, text: &Text, kind: RequestKind) -> Result<OutcomeKind, StatementError> {
        if is_forbidden(&text.sql) {
            return Err(StatementError {
                error: SqlError::new(REJECTED_PLACEHOLDER),
                partial_rows: None,
            });
        }
        if text.sql == "VACUUM" {
            return self.run_vacuum();
        }
        let mut result = OutcomeKind::Changes(WriteCounters::default());
        let mut statements = Batch::new(&self.connection, &text.sql);
        // `next_statement` wraps `Batch::next`, a trait method from a crate that is not otherwise imported.
        while let Some(mut statement) = next_statement(&mut statements)? {
            bind_parameters(&mut statement, &text.parameters)?;
            let sql = statement.expanded_sql().unwrap_or_default();
            let outcome = match sql.strip_prefix("DROP TABLE IF EXISTS ") {
                Some(table) if self.enforces_foreign_keys() => self.drop_table(unquote(table), &mut statement, kind),
                _ => self.run_statement(&mut statement, kind),
            };
            if let Some(value) = sql.strip_prefix("PRAGMA foreign_keys=") {
                self.enforce_foreign_keys(value.starts_with("ON"));
            }
            self.reload_schema_if_changed(&sql);
            result = outcome?;
        }
        Ok(if ends_with_comment(&text.sql) {
            OutcomeKind::Changes(WriteCounters::default())
        } else {
            result
        })
    }

    fn run_statement(&self, statement: &mut Statement<'_>, kind: RequestKind) -> Result<OutcomeKind, StatementError> {
        let is_explain = statement.is_explain() != 0;
        let is_readonly = statement.readonly() || is_explain;
        let has_columns = statement.column_count() > 0;
        let mut rows = Vec::new();
        let ended = collect_rows(statement, &mut rows);
        let is_dml = !is_readonly && updates_changes_counter(&statement.expanded_sql().unwrap_or_default());
        if is_dml {
            self.changes
                .set(i64::try_from(self.connection.changes()).unwrap_or(i64::MAX));
        }
        let to_rows = |statement: &Statement<'_>, error: Option<SqlError>| {
            let columns = Columns {
                names: statement.columns().map(|column| column.name().to_owned()).collect(),
                types: statement
                    .columns()
                    .map(|column| column.decl_type().unwrap_or_default().to_lowercase())
                    .collect(),
                tables: Vec::new(),
            };
            ResultSet {
                error,
                ..ResultSet::new(&columns, &rows)
            }
        };
        match (ended, kind) {
            (Err(error), RequestKind::Request) if is_readonly && !rows.is_empty() => Err(StatementError {
                partial_rows: Some(Box::new(to_rows(statement, Some(error.clone())))),
                error,
            }),
            (Err(error), _) => Err(StatementError {
                error,
                partial_rows: None,
            }),
            (Ok(()), RequestKind::Request) if has_columns || is_readonly => {
                Ok(OutcomeKind::Rows(to_rows(statement, None)))
            }
            (Ok(()), RequestKind::Execute) if has_columns && is_dml => Ok(OutcomeKind::Rows(to_rows(statement, None))),
            (Ok(()), _) => Ok(self.counters_result()),
        }
    }

    fn enforces_foreign_keys(&self) -> bool {
        let on = self.connection.db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY);
        on.unwrap_or(self.foreign_keys)
    }

    /// Runs `statement`, which drops `table`. Returns an error if that changes the content of other tables, because
    /// Quorlite rejects such a drop (docs/reference/compatibility.md).
    fn drop_table(
        &self,
        table: &str,
        statement: &mut Statement<'_>,
        kind: RequestKind,
    ) -> Result<OutcomeKind, StatementError> {
        // Use a transaction, so that a rejected drop can be rolled back.
        let is_autocommit = self.connection.is_autocommit();
        if is_autocommit {
            self.execute_ignoring_errors("BEGIN");
        }
        let before = self.other_table_rows(table);
        let mut outcome = self.run_statement(statement, kind);
        if outcome.is_ok() && self.other_table_rows(table) != before {
            outcome = Err(StatementError {
                error: SqlError::new(REJECTED_PLACEHOLDER),
                partial_rows: None,
            });
        }
        if is_autocommit && outcome.is_ok() {
            outcome = self
                .connection
                .execute_batch("COMMIT")
                .map_err(StatementError::from)
                .and(outcome);
        }
        if is_autocommit {
            self.roll_back();
        }
        outcome
    }

    /// Returns the rows of every table, except for `table`, its shadow tables and SQLite's internal tables.
    fn other_table_rows(&self, table: &str) -> Vec<Result<Vec<Row>, String>> {
        let names = "SELECT name FROM sqlite_schema WHERE type='table' AND name NOT LIKE 'sqlite%' ORDER BY name";
        let names = self.query(names).unwrap_or_default();
        let shadow = format!("{table}_");
        let names = names
            .into_iter()
            .filter_map(|row| match row.cells.into_iter().next()?.value? {
                Value::Text(name) if name != table && !name.starts_with(&shadow) => Some(name),
                _ => None,
            });
        names
            .map(|name| self.query(&format!("SELECT * FROM [{name}]")))
            .collect()
    }

    /// Returns the result of a statement that does nothing.
    fn empty_result(&self, kind: RequestKind) -> OutcomeKind {
        match kind {
            RequestKind::Request | RequestKind::Query => OutcomeKind::Rows(ResultSet::default()),
            RequestKind::Execute => self.counters_result(),
        }
    }

    /// Reloads the schema if `sql` may have changed it.
    ///
    /// The query planner's statistics depend on the connection's history: after ALTER TABLE, a connection is missing
    /// statistics that a new connection would load. The reference connection must behave like a new connection.
    fn reload_schema_if_changed(&self, sql: &str) {
        let writes_statistics = updates_changes_counter(sql) && sql.contains("sqlite_stat");
        if writes_statistics || starts_with_keyword(sql, &["ALTER", "ANALYZE", "CREATE", "DROP", "REINDEX"]) {
            self.execute_ignoring_errors("PRAGMA writable_schema=RESET");
        }
    }

    /// Runs VACUUM and restores `last_insert_rowid()`. VACUUM overwrites that value, and Quorlite hides this side
    /// effect (docs/reference/compatibility.md). Restoring the value requires an INSERT, which increments
    /// `total_changes()`.
    fn run_vacuum(&self) -> Result<OutcomeKind, StatementError> {
        let last = self.connection.last_insert_rowid();
        self.connection.execute_batch("VACUUM")?;
        self.set_last_insert_rowid(last)?;
        Ok(clear_counters(self.counters_result()))
    }

    fn set_last_insert_rowid(&self, rowid: i64) -> rusqlite::Result<()> {
        self.connection.execute_batch(&format!(
            "CREATE TEMP TABLE IF NOT EXISTS last(id INTEGER PRIMARY KEY); INSERT OR REPLACE INTO temp.last VALUES({rowid})"
        ))
    }

    fn counters_result(&self) -> OutcomeKind {
        OutcomeKind::Changes(WriteCounters {
            last_insert_id: self.connection.last_insert_rowid(),
            rows_affected: self.changes.get(),
            is_rowid_withheld: false,
        })
    }

    /// Reads the full content, for a comparison with a node's.
    pub fn read_contents(&self) -> Result<DatabaseContents, String> {
        // A CHECK constraint can raise an error for a row that was stored without it, which would end the check.
        self.execute_ignoring_errors("PRAGMA ignore_check_constraints=ON");
        let contents = DatabaseContents::read(&mut |sql| self.query(sql));
        self.execute_ignoring_errors("PRAGMA ignore_check_constraints=OFF");
        contents
    }

    fn query(&self, sql: &str) -> Result<Vec<Row>, String> {
        query(&self.connection, sql)
    }

    fn execute_ignoring_errors(&self, sql: &str) {
        // Callers pass only PRAGMAs and transaction control statements that are valid in the current state, so errors
        // are ignored.
        let _ = self.connection.execute_batch(sql);
    }

    /// Rolls back the open transaction, unless SQLite has already ended it.
    fn roll_back(&self) {
        if !self.connection.is_autocommit() {
            self.execute_ignoring_errors("ROLLBACK");
        }
    }
}

/// Runs a query on `connection` and returns its rows.
pub fn query(connection: &Connection, sql: &str) -> Result<Vec<Row>, String> {
    let mut rows = Vec::new();
    let mut statement = connection.prepare(sql).map_err(error_message)?;
    collect_rows(&mut statement, &mut rows).map_err(|error| error.message)?;
    Ok(rows)
}

/// Returns the idempotency key that the client supplied, if any.
fn client_key(write: &WriteRequest) -> Option<&ClientKey> {
    match write.key.as_ref()?.origin.as_ref()? {
        KeyOrigin::Client(key) => Some(key),
        KeyOrigin::Forward(_) => None,
    }
}

/// Returns SQLite's message for an error.
fn error_message(error: rusqlite::Error) -> String {
    match error {
        rusqlite::Error::SqliteFailure(_, Some(text)) => text,
        rusqlite::Error::SqlInputError { msg, .. } => msg,
        other => other.to_string(),
    }
}

fn to_sql_error(error: rusqlite::Error) -> SqlError {
    let code = error
        .sqlite_error()
        .map_or(SQLITE_ERROR, |error| error.extended_code.get());
    SqlError::with_code(code, error_message(error))
}

fn next_statement<'c>(statements: &mut Batch<'c, '_>) -> Result<Option<Statement<'c>>, StatementError> {
    Ok(rusqlite::fallible_iterator::FallibleIterator::next(statements)?)
}

/// Binds positional and named parameters. The SQL string must contain a single statement.
fn bind_parameters(statement: &mut Statement<'_>, values: &[Parameter]) -> Result<(), StatementError> {
    let wanted = statement.parameter_count();
    if values.len() < wanted {
        let advice = if values.is_empty() { NO_VALUES_HINT } else { "" };
        return Err(StatementError {
            error: SqlError::with_code(
                SQLITE_RANGE,
                format!(
                    "not enough args to execute query: want {wanted} got {}{advice}",
                    values.len()
                ),
            ),
            partial_rows: None,
        });
    }
    for (position, parameter) in values.iter().take(wanted).enumerate() {
        let index = match parameter.name.as_str() {
            "" => Some(position + 1),
            name => statement.parameter_index(&format!(":{name}"))?,
        };
        let Some(index) = index else { continue };
        match &parameter.value {
            None => statement.raw_bind_parameter(index, rusqlite::types::Null)?,
            Some(Value::Integer(value)) => statement.raw_bind_parameter(index, value)?,
            Some(Value::Real(value)) => statement.raw_bind_parameter(index, value)?,
            Some(Value::Text(value)) => statement.raw_bind_parameter(index, value)?,
            Some(Value::Blob(value) | Value::InvalidText(value)) => {
                statement.raw_bind_parameter(index, value.as_ref())?
            }
        }
    }
    Ok(())
}

/// Steps a statement to completion and collects its rows.
fn collect_rows(statement: &mut Statement<'_>, into: &mut Vec<Row>) -> Result<(), SqlError> {
    let columns = statement.column_count();
    let mut rows = statement.raw_query();
    loop {
        match rows.next() {
            Ok(Some(row)) => {
                // Read the column count again, because SQLite may have re-prepared the statement after a schema change.
                let columns = row.as_ref().column_count().max(columns);
                let cells = (0..columns).map(|column| row.get_ref(column).map(to_cell));
                into.push(Row {
                    cells: cells.collect::<rusqlite::Result<_>>().map_err(to_sql_error)?,
                });
            }
            Ok(None) => return Ok(()),
            Err(error) => return Err(to_sql_error(error)),
        }
    }
}

fn to_cell(value: ValueRef<'_>) -> Cell {
    let value = match value {
        ValueRef::Null => None,
        ValueRef::Integer(value) => Some(Value::Integer(value)),
        ValueRef::Real(value) => Some(Value::Real(value)),
        ValueRef::Text(bytes) => Some(Value::from_text(bytes)),
        ValueRef::Blob(bytes) => Some(Value::Blob(bytes.to_vec().into())),
    };
    Cell { value }
}

fn error_outcome(error: StatementError) -> OutcomeKind {
    match error.partial_rows {
        Some(rows) => OutcomeKind::Rows(*rows),
        None => OutcomeKind::Error(error.error),
    }
}

fn make_reply(outcomes: Vec<OutcomeKind>) -> WriteReply {
    WriteReply {
        outcomes: outcomes.into_iter().map(StatementResult::new).collect(),
        ..WriteReply::default()
    }
}

/// Returns whether the first keyword of `sql` can start an INSERT, UPDATE or DELETE. Only these statements set
/// `changes()`.
fn updates_changes_counter(sql: &str) -> bool {
    starts_with_keyword(sql, &["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"])
}

/// Returns whether the first word of `sql` is one of `words`.
fn starts_with_keyword(sql: &str, words: &[&str]) -> bool {
    let first = sql.split_ascii_whitespace().next().unwrap_or_default();
    words.iter().any(|word| first.eq_ignore_ascii_case(word))
}

fn is_forbidden(sql: &str) -> bool {
    let head = sql.trim_start().to_ascii_uppercase();
    FORBIDDEN_PREFIXES.iter().any(|prefix| head.starts_with(prefix))
}

/// Returns whether any text follows the first semicolon. A CREATE TRIGGER statement also matches. That is harmless,
/// because wrapping a single statement in a transaction does not change its behavior.
fn is_multi_statement(sql: &str) -> bool {
    let tail = sql.split_once(';').map_or("", |(_, tail)| tail);
    !tail.trim().is_empty()
}

/// Returns whether the SQL string ends with a comment after its last statement.
fn ends_with_comment(sql: &str) -> bool {
    let tail = sql.rsplit_once(';').map_or(sql, |(_, tail)| tail);
    tail.trim_start().starts_with("--")
}

/// Converts the result of a statement that has changed no row, for which SQLite reports the counters of an earlier one.
fn clear_counters(outcome: OutcomeKind) -> OutcomeKind {
    match outcome {
        OutcomeKind::Changes(_) => OutcomeKind::Changes(WriteCounters::default()),
        other => other,
    }
}
