//! Runs entries in plain SQLite: one connection that lives as long as the run, one transaction for what must hold
//! together.
//!
//! Knows nothing of batches, savepoints, restarts or budgets. An atomic request is BEGIN, its statements, COMMIT; without
//! `atomic` every text commits by itself, and its own BEGIN and COMMIT are SQLite's. Settings are put back after each request. Counters are the connection's own. What a write may not say at all is refused
//! before SQLite sees it, and answered with [`REFUSED`].

use std::collections::BTreeMap;
use std::sync::Arc;

use command::request::{
    Cell, Changes, ClientKey, KeyOrigin, Kind, OutcomeKind, Parameter, Row, Rows, Statement as Text, StatementResult,
    Value, WriteReply, WriteRequest,
};
use parking_lot::Mutex;
use rusqlite::config::DbConfig;
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::ValueRef;
use rusqlite::{Batch, Connection, Statement};
use sqlite::write::values::NO_VALUES;

use crate::oracle::stream::Stream;

/// Stands for the text of any refusal: which words it has is the business of other tests.
pub const REFUSED: &str = "(refused)";

/// First words of what a write may not say.
const REFUSALS: &[&str] = &[
    "ATTACH",
    "CREATE TEMP",
    "DETACH",
    "PRAGMA JOURNAL_MODE",
    "RELEASE",
    "SAVEPOINT",
    "VACUUM INTO",
];

/// The error for a request that ends within its own transaction.
const UNFINISHED: &str = "BEGIN without COMMIT: nothing of it has taken effect; send the whole transaction as one request, or use /db/transaction";

/// The settings that a request may change, as they are between requests; `foreign_keys` is the cluster's.
const SETTINGS: &str = "PRAGMA recursive_triggers=OFF; PRAGMA ignore_check_constraints=OFF; PRAGMA legacy_alter_table=OFF; \
                        PRAGMA case_sensitive_like=OFF";

/// A connection to plain SQLite, with the clock and the random stream of the entry that runs.
pub struct Plain {
    connection: Connection,
    draws: Arc<Mutex<Stream>>,
    clock_us: i64,
    /// `changes()` after the last statement that sets it. The connection's own is also set by what modules of virtual
    /// tables do for themselves, which replies do not show (docs/reference/compatibility.md).
    changes: std::cell::Cell<i64>,
    /// Requests with a key that have run.
    keys: BTreeMap<String, u64>,
    /// Foreign keys are enforced between requests.
    foreign_keys: bool,
}

/// The result of running an entry.
pub enum Ran {
    /// The entry ran, and this is its reply.
    Answered(WriteReply),
    /// An earlier entry had the same key. The reply must be the one that was given then.
    Repeated,
}

/// A statement's failure, with what it had shown.
struct Failed {
    message: String,
    shown: Option<Rows>,
}

impl From<rusqlite::Error> for Failed {
    fn from(error: rusqlite::Error) -> Failed {
        Failed {
            message: message(error),
            shown: None,
        }
    }
}

impl Plain {
    /// An empty database.
    ///
    /// # Errors
    ///
    /// When SQLite refuses.
    pub fn new(foreign_keys: bool) -> Result<Plain, String> {
        let connection = sqlite::clock::plain_database().map_err(|error| error.to_string())?;
        let draws = Arc::new(Mutex::new(Stream::new(0)));
        let plain = Plain {
            connection,
            draws,
            clock_us: 0,
            changes: std::cell::Cell::new(0),
            keys: BTreeMap::new(),
            foreign_keys,
        };
        plain.configure(foreign_keys).map_err(message)?;
        Ok(plain)
    }

    fn configure(&self, foreign_keys: bool) -> rusqlite::Result<()> {
        self.connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, foreign_keys)?;
        self.connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
        let draws = self.draws.clone();
        self.connection
            .create_scalar_function("random", 0, flags, move |_| Ok(draws.lock().integer()))?;
        let draws = self.draws.clone();
        self.connection
            .create_scalar_function("randomblob", 1, flags, move |call: &mut Context<'_>| {
                let length = match call.get_raw(0) {
                    ValueRef::Integer(length) => usize::try_from(length.max(1)).unwrap_or(1),
                    ValueRef::Null | ValueRef::Real(_) | ValueRef::Text(_) | ValueRef::Blob(_) => 1,
                };
                Ok(draws.lock().bytes(length))
            })
    }

    /// Runs one entry.
    pub fn run(&mut self, write: &WriteRequest) -> Ran {
        if let Some(ClientKey { key, body_hash, .. }) = client_key(write) {
            if self.keys.contains_key(key) {
                return Ran::Repeated;
            }
            self.keys.insert(key.clone(), *body_hash);
        }
        self.clock_us = sqlite::clock::following(self.clock_us, write.clock_us);
        *self.draws.lock() = Stream::new(write.seed);
        let reply = sqlite::clock::at(self.clock_us, || self.request(write));
        if write.statements.iter().any(|text| text.sql.contains("PRAGMA")) {
            self.say(SETTINGS);
            self.enforce_foreign_keys(self.foreign_keys);
        }
        Ran::Answered(reply)
    }

    /// The cluster enforces foreign keys from here on, or no more.
    pub fn set_foreign_keys(&mut self, on: bool) {
        self.foreign_keys = on;
        self.enforce_foreign_keys(on);
    }

    /// Sets whether foreign keys are enforced, like the PRAGMA does where no transaction is open.
    fn enforce_foreign_keys(&self, on: bool) {
        // It fails for an unknown setting alone.
        let _ = self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, on);
    }

    fn request(&self, write: &WriteRequest) -> WriteReply {
        let texts = write.statements.iter().filter(|text| !text.sql.is_empty());
        if !write.atomic || write.statements.len() == 1 {
            let by_itself = |text| {
                let outcome = self.by_itself(text, write.kind());
                // It ends with what commits (docs/reference/compatibility.md).
                self.say("PRAGMA defer_foreign_keys = OFF");
                outcome
            };
            return reply(texts.map(by_itself).collect());
        }
        let mut outcomes = Vec::new();
        let mut is_unfinished = false;
        self.say("BEGIN");
        for text in texts {
            let outcome = if text.sql == "BEGIN" && !is_unfinished {
                is_unfinished = true;
                self.say("SAVEPOINT theirs");
                Ok(self.nothing(write.kind()))
            } else {
                self.text(text, write.kind())
            };
            let has_failed = outcome.is_err();
            outcomes.push(outcome.unwrap_or_else(told));
            if has_failed {
                self.say_rollback();
                return reply(outcomes);
            }
        }
        if is_unfinished {
            self.say_rollback();
            return WriteReply::failed(UNFINISHED, "");
        }
        match self.connection.execute_batch("COMMIT") {
            Ok(()) => reply(outcomes),
            Err(error) => {
                self.say_rollback();
                WriteReply::failed(message(error), "")
            }
        }
    }

    /// A text that commits by itself.
    fn by_itself(&self, text: &Text, kind: Kind) -> OutcomeKind {
        if !is_several(&text.sql) || text.sql.starts_with("BEGIN") {
            let outcome = self.text(text, kind);
            let is_unfinished = outcome.is_ok() && !self.connection.is_autocommit();
            self.say_rollback();
            return match is_unfinished {
                true => OutcomeKind::Error(UNFINISHED.to_owned()),
                false => outcome.unwrap_or_else(told),
            };
        }
        self.say("BEGIN");
        let outcome = self.text(text, kind);
        let committed = match &outcome {
            Ok(_) => self.connection.execute_batch("COMMIT").map_err(Failed::from),
            Err(_) => Ok(()),
        };
        self.say_rollback();
        match (outcome, committed) {
            (Ok(outcome), Ok(())) => outcome,
            (Err(failed), _) | (Ok(_), Err(failed)) => told(failed),
        }
    }

    /// Runs all statements of a text; the answer is the last one's.
    fn text(&self, text: &Text, kind: Kind) -> Result<OutcomeKind, Failed> {
        if is_refused(&text.sql) {
            return Err(Failed {
                message: REFUSED.to_owned(),
                shown: None,
            });
        }
        if text.sql == "VACUUM" {
            return self.vacuum();
        }
        let mut answer = OutcomeKind::Changes(Changes::default());
        let mut statements = Batch::new(&self.connection, &text.sql);
        // The trait of its `next` is of a crate that nothing else here needs.
        while let Some(mut statement) = next(&mut statements)? {
            bind(&mut statement, &text.parameters)?;
            let sql = statement.expanded_sql().unwrap_or_default();
            let ran = match sql.strip_prefix("DROP TABLE IF EXISTS ") {
                Some(table) if self.enforces_foreign_keys() => self.drop_table(table, &mut statement, kind),
                _ => self.statement(&mut statement, kind),
            };
            if let Some(value) = sql.strip_prefix("PRAGMA foreign_keys=") {
                self.enforce_foreign_keys(value.starts_with("ON"));
            }
            self.settle(&sql);
            answer = ran?;
        }
        Ok(if ends_with_remark(&text.sql) {
            OutcomeKind::Changes(Changes::default())
        } else {
            answer
        })
    }

    fn statement(&self, statement: &mut Statement<'_>, kind: Kind) -> Result<OutcomeKind, Failed> {
        let is_explain = statement.is_explain() != 0;
        let is_readonly = statement.readonly() || is_explain;
        let has_columns = statement.column_count() > 0;
        let mut rows = Vec::new();
        let ended = gather(statement, &mut rows);
        if !is_readonly && sets_changes(&statement.expanded_sql().unwrap_or_default()) {
            self.changes
                .set(i64::try_from(self.connection.changes()).unwrap_or(i64::MAX));
        }
        let shown = |statement: &Statement<'_>, error: Option<String>| Rows {
            names: statement.columns().map(|column| column.name().to_owned()).collect(),
            types: statement
                .columns()
                .map(|column| column.decl_type().unwrap_or_default().to_lowercase())
                .collect(),
            rows: rows.clone(),
            error,
        };
        match (ended, kind) {
            (Err(error), Kind::Request) if is_readonly && !rows.is_empty() => Err(Failed {
                shown: Some(shown(statement, Some(error.clone()))),
                message: error,
            }),
            (Err(message), _) => Err(Failed { message, shown: None }),
            (Ok(()), Kind::Request) if has_columns || is_readonly => Ok(OutcomeKind::Rows(shown(statement, None))),
            (Ok(()), Kind::Execute) if has_columns && !is_readonly => Ok(OutcomeKind::Rows(shown(statement, None))),
            (Ok(()), Kind::Request | Kind::Execute) => Ok(self.counters()),
        }
    }

    fn enforces_foreign_keys(&self) -> bool {
        let on = self.connection.db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY);
        on.unwrap_or(self.foreign_keys)
    }

    /// Drops a table, unless that changes what other tables hold (docs/reference/compatibility.md).
    fn drop_table(&self, table: &str, statement: &mut Statement<'_>, kind: Kind) -> Result<OutcomeKind, Failed> {
        // Within a transaction a refusal undoes that.
        let is_alone = self.connection.is_autocommit();
        if is_alone {
            self.say("BEGIN");
        }
        let before = self.others(table);
        let mut ran = self.statement(statement, kind);
        if ran.is_ok() && self.others(table) != before {
            ran = Err(Failed {
                message: REFUSED.to_owned(),
                shown: None,
            });
        }
        if is_alone && ran.is_ok() {
            ran = self.connection.execute_batch("COMMIT").map_err(Failed::from).and(ran);
        }
        if is_alone {
            self.say_rollback();
        }
        ran
    }

    /// Returns the rows of all tables except SQLite's own, `table`, and the tables in which `table` keeps its rows if
    /// it is a virtual one.
    fn others(&self, table: &str) -> Vec<Result<Vec<Row>, String>> {
        let names = "SELECT name FROM sqlite_schema WHERE type='table' AND name NOT LIKE 'sqlite%' ORDER BY name";
        let names = self.ask(names).unwrap_or_default();
        let shadow = format!("{table}_");
        let names = names
            .into_iter()
            .filter_map(|row| match row.cells.into_iter().next()?.value? {
                Value::Text(name) if name != table && !name.starts_with(&shadow) => Some(name),
                _ => None,
            });
        names.map(|name| self.ask(&format!("SELECT * FROM {name}"))).collect()
    }

    /// Returns the result of a statement that does nothing.
    fn nothing(&self, kind: Kind) -> OutcomeKind {
        match kind {
            Kind::Request => OutcomeKind::Rows(Rows::default()),
            Kind::Execute => self.counters(),
        }
    }

    /// Reads the schema anew if `sql` may have changed it. The planner's statistics depend on how a connection came to
    /// its schema: after ALTER TABLE, a connection lacks statistics that a connection opened later has. Results must be
    /// those of the latter.
    fn settle(&self, sql: &str) {
        if starts_with(sql, &["ALTER", "ANALYZE", "CREATE", "DROP", "REINDEX"]) {
            self.say("PRAGMA writable_schema=RESET");
        }
    }

    /// VACUUM leaves a number without meaning in `last_insert_rowid()`, which we do not show (docs/reference/compatibility.md): the
    /// one before it is put back, at the price of another in `total_changes()`.
    fn vacuum(&self) -> Result<OutcomeKind, Failed> {
        let last = self.connection.last_insert_rowid();
        self.connection.execute_batch("VACUUM")?;
        self.connection.execute_batch(&format!(
            "CREATE TEMP TABLE IF NOT EXISTS last(id INTEGER PRIMARY KEY); INSERT OR REPLACE INTO temp.last VALUES({last})"
        ))?;
        Ok(self.counters())
    }

    fn counters(&self) -> OutcomeKind {
        OutcomeKind::Changes(Changes {
            last_insert_id: self.connection.last_insert_rowid(),
            rows_affected: self.changes.get(),
        })
    }

    /// Answers a query, for a comparison of contents.
    ///
    /// # Errors
    ///
    /// SQLite's.
    pub fn ask(&self, sql: &str) -> Result<Vec<Row>, String> {
        ask(&self.connection, sql)
    }

    fn say(&self, sql: &str) {
        // BEGIN where no transaction is open does not fail.
        let _ = self.connection.execute_batch(sql);
    }

    /// Ends a transaction that SQLite has not ended itself.
    fn say_rollback(&self) {
        if !self.connection.is_autocommit() {
            self.say("ROLLBACK");
        }
    }
}

/// Answers a query on any connection.
///
/// # Errors
///
/// SQLite's.
pub fn ask(connection: &Connection, sql: &str) -> Result<Vec<Row>, String> {
    let mut rows = Vec::new();
    let mut statement = connection.prepare(sql).map_err(message)?;
    gather(&mut statement, &mut rows)?;
    Ok(rows)
}

/// The client's key of a write.
pub fn client_key(write: &WriteRequest) -> Option<&ClientKey> {
    match write.key.as_ref()?.origin.as_ref()? {
        KeyOrigin::Client(key) => Some(key),
        KeyOrigin::Forward(_) => None,
    }
}

/// Returns SQLite's message for an error.
fn message(error: rusqlite::Error) -> String {
    match error {
        rusqlite::Error::SqliteFailure(_, Some(text)) => text,
        rusqlite::Error::SqlInputError { msg, .. } => msg,
        other => other.to_string(),
    }
}

fn next<'c>(statements: &mut Batch<'c, '_>) -> Result<Option<Statement<'c>>, Failed> {
    Ok(rusqlite::fallible_iterator::FallibleIterator::next(statements)?)
}

/// Positional and named values, of a text with one statement.
fn bind(statement: &mut Statement<'_>, values: &[Parameter]) -> Result<(), Failed> {
    let wanted = statement.parameter_count();
    if values.len() < wanted {
        let advice = if values.is_empty() { NO_VALUES } else { "" };
        return Err(Failed {
            message: format!(
                "not enough args to execute query: want {wanted} got {}{advice}",
                values.len()
            ),
            shown: None,
        });
    }
    for (place, parameter) in values.iter().take(wanted).enumerate() {
        let index = match parameter.name.as_str() {
            "" => Some(place + 1),
            name => statement.parameter_index(&format!(":{name}"))?,
        };
        let Some(index) = index else { continue };
        match &parameter.value {
            None => statement.raw_bind_parameter(index, rusqlite::types::Null)?,
            Some(Value::Integer(value)) => statement.raw_bind_parameter(index, value)?,
            Some(Value::Real(value)) => statement.raw_bind_parameter(index, value)?,
            Some(Value::Text(value)) => statement.raw_bind_parameter(index, value)?,
            Some(Value::Blob(value)) => statement.raw_bind_parameter(index, value.as_ref())?,
        }
    }
    Ok(())
}

/// Steps a statement to its end.
fn gather(statement: &mut Statement<'_>, into: &mut Vec<Row>) -> Result<(), String> {
    let columns = statement.column_count();
    let mut rows = statement.raw_query();
    loop {
        match rows.next() {
            Ok(Some(row)) => {
                // SQLite may have prepared it anew for a schema that has changed.
                let columns = row.as_ref().column_count().max(columns);
                let cells = (0..columns).map(|column| row.get_ref(column).map(cell));
                into.push(Row {
                    cells: cells.collect::<rusqlite::Result<_>>().map_err(message)?,
                });
            }
            Ok(None) => return Ok(()),
            Err(error) => return Err(message(error)),
        }
    }
}

fn cell(value: ValueRef<'_>) -> Cell {
    let value = match value {
        ValueRef::Null => None,
        ValueRef::Integer(value) => Some(Value::Integer(value)),
        ValueRef::Real(value) => Some(Value::Real(value)),
        ValueRef::Text(bytes) => Some(Value::Text(String::from_utf8_lossy(bytes).into_owned())),
        ValueRef::Blob(bytes) => Some(Value::Blob(bytes.to_vec().into())),
    };
    Cell { value }
}

fn told(failed: Failed) -> OutcomeKind {
    match failed.shown {
        Some(rows) => OutcomeKind::Rows(rows),
        None => OutcomeKind::Error(failed.message),
    }
}

fn reply(outcomes: Vec<OutcomeKind>) -> WriteReply {
    WriteReply {
        outcomes: outcomes.into_iter().map(StatementResult::new).collect(),
        error: None,
        index: 0,
    }
}

/// Returns whether the statement is an INSERT, UPDATE or DELETE.
fn sets_changes(sql: &str) -> bool {
    starts_with(sql, &["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"])
}

/// Whether the first word is one of `words`.
fn starts_with(sql: &str, words: &[&str]) -> bool {
    let first = sql.split_ascii_whitespace().next().unwrap_or_default();
    words.iter().any(|word| first.eq_ignore_ascii_case(word))
}

fn is_refused(sql: &str) -> bool {
    let head = sql.trim_start().to_ascii_uppercase();
    REFUSALS.iter().any(|refused| head.starts_with(refused)) || sql.contains("9223372036854775807")
}

/// Whether something stands behind the first semicolon. A trigger's body counts, which does no harm: a text with one
/// statement means the same within a transaction of its own.
fn is_several(sql: &str) -> bool {
    let tail = sql.split_once(';').map_or("", |(_, tail)| tail);
    !tail.trim().is_empty()
}

/// The last statement of the text is a remark.
fn ends_with_remark(sql: &str) -> bool {
    let tail = sql.rsplit_once(';').map_or(sql, |(_, tail)| tail);
    tail.trim_start().starts_with("--")
}
