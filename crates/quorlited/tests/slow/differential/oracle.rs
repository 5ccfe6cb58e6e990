//! The test oracle, which produces the expected results by running each session on a plain SQLite connection. All
//! connections share one database file.

use rusqlite::types::{Value as SqliteValue, ValueRef};
use rusqlite::{Connection, ffi};
use serde_json::{Value, json};

use super::generate::{Action, Effect, Statement};
use super::{ObservedResult, Response};

/// SQL that makes a connection reload the schema and the query planner statistics. In an open transaction, it also
/// starts the transaction's read snapshot.
const REFRESH_SQL: &str = "PRAGMA writable_schema=RESET; SELECT 1 FROM sqlite_schema LIMIT 0; PRAGMA user_version";

pub struct Oracle {
    clients: Vec<OracleClient>,
    /// A connection that is never in a transaction.
    observer: Connection,
    /// The client whose transaction may hold the write lock.
    writer: Option<usize>,
    /// The number of requests so far that may have committed a write.
    version: u64,
    dir: tempfile::TempDir,
}

struct OracleClient {
    connection: Connection,
    /// The value of [`Oracle::version`] when the open transaction took its snapshot.
    snapshot: Option<u64>,
    is_read_only: bool,
}

impl Oracle {
    pub fn new(schema: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let observer = Connection::open(dir.path().join("db")).unwrap();
        observer
            .execute_batch("PRAGMA synchronous=OFF; PRAGMA journal_mode=WAL")
            .unwrap();
        observer.execute_batch(schema).unwrap();
        Self {
            clients: Vec::new(),
            observer,
            writer: None,
            version: 0,
            dir,
        }
    }

    /// Opens a connection, and returns its ID.
    pub fn connect(&mut self, enforces_foreign_keys: bool) -> usize {
        let connection = Connection::open(self.dir.path().join("db")).unwrap();
        let setup = format!("PRAGMA synchronous=OFF; PRAGMA foreign_keys={enforces_foreign_keys}");
        connection.execute_batch(&setup).unwrap();
        self.clients.push(OracleClient {
            connection,
            snapshot: None,
            is_read_only: false,
        });
        self.clients.len() - 1
    }

    pub fn is_autocommit(&self, id: usize) -> bool {
        self.clients[id].connection.is_autocommit()
    }

    /// Returns whether the client can write without `SQLITE_BUSY`.
    pub fn may_write(&self, id: usize) -> bool {
        self.writer.is_none_or(|writer| writer == id)
            && self.clients[id].snapshot.is_none_or(|version| version == self.version)
    }

    pub fn run(&mut self, id: usize, action: &Action) -> Response {
        Response::Results(match action {
            Action::Execute(statement) => vec![self.execute(id, statement)],
            Action::Begin(mode) => vec![self.begin(id, mode)],
            Action::Batch(mode, statements) => {
                let mut results = vec![self.begin(id, mode)];
                for statement in statements.iter().chain([&Statement::plain("COMMIT")]) {
                    results.push(self.execute(id, statement));
                    if results.last().unwrap().error.is_some() {
                        self.execute(id, &Statement::plain("ROLLBACK"));
                        break;
                    }
                }
                results
            }
            Action::Describe(sql) => return self.describe(id, sql),
        })
    }

    fn begin(&mut self, id: usize, mode: &str) -> ObservedResult {
        let takes_lock = ["IMMEDIATE", "EXCLUSIVE"].contains(&mode);
        let connection = &self.clients[id].connection;
        let begun = connection.execute_batch(&format!("BEGIN {}", if takes_lock { mode } else { "" }));
        self.clients[id].is_read_only |= mode == "READONLY";
        if takes_lock {
            self.writer = Some(id);
        }
        begun.map_or_else(|error| observe_error(&error), |()| ObservedResult::default())
    }

    pub fn execute(&mut self, id: usize, statement: &Statement) -> ObservedResult {
        let client = &mut self.clients[id];
        if client.snapshot.is_none() {
            client.connection.execute_batch(REFRESH_SQL).unwrap();
        }
        let is_write = || {
            client
                .connection
                .prepare(&statement.sql)
                .is_ok_and(|prepared| !prepared.readonly())
        };
        let result = if client.is_read_only && is_write() {
            let message = "attempt to write a readonly database".to_owned();
            Err(rusqlite::Error::SqliteFailure(
                ffi::Error::new(ffi::SQLITE_READONLY),
                Some(message),
            ))
        } else {
            run_statement(&client.connection, statement)
        };
        let observed = result.unwrap_or_else(|error| observe_error(&error));
        if statement.effect != Effect::None {
            self.writer = Some(id);
        }
        if !client.connection.is_autocommit() {
            if client.snapshot.is_none() {
                // The statement may have been a SAVEPOINT that began the transaction. Read from the database, so that
                // SQLite takes the transaction's snapshot now.
                client.connection.execute_batch("PRAGMA user_version").unwrap();
                client.snapshot = Some(self.version);
            }
        } else {
            client.snapshot = None;
            client.is_read_only = false;
            if self.writer.take_if(|writer| *writer == id).is_some() {
                self.version += 1;
            }
        }
        observed
    }

    fn describe(&self, id: usize, sql: &str) -> Response {
        self.observer.execute_batch(REFRESH_SQL).unwrap();
        let client = &self.clients[id];
        let connection = client.snapshot.map_or(&self.observer, |_| &client.connection);
        match connection.prepare(sql) {
            Ok(statement) => {
                let parameters = (1..=statement.parameter_count()).map(|number| statement.parameter_name(number));
                Response::Description(
                    parameters.map(|name| name.map(str::to_owned)).collect(),
                    statement.column_names().map(str::to_owned).collect(),
                    statement.readonly(),
                )
            }
            Err(error) => Response::Results(vec![observe_error(&error)]),
        }
    }

    /// Returns the committed content of the database; see [`read_content`].
    pub fn content(&self) -> Content {
        self.observer.execute_batch(REFRESH_SQL).unwrap();
        let mut content = read_content(&self.observer);
        let version = "PRAGMA user_version";
        content.push((version.to_owned(), self.query(version).unwrap()));
        content
    }

    /// Runs a query on the committed content. Returns `None` if the query fails.
    pub fn query(&self, sql: &str) -> Option<Vec<Vec<Value>>> {
        let observed = run_statement(&self.observer, &Statement::plain(sql));
        observed.ok().map(|observed| observed.rows)
    }
}

/// The content of a database, as a list of queries and the rows that each query returns.
pub type Content = Vec<(String, Vec<Vec<Value>>)>;

/// Reads the name, type and definition of each schema object, followed by the rows of each table in the same order.
pub fn read_content(connection: &Connection) -> Content {
    let read = |sql: String| {
        let observed = run_statement(connection, &Statement::plain(&sql)).unwrap();
        (sql, observed.rows)
    };
    let schema = read("SELECT name, type, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY 1".into());
    let tables = schema.1.iter().filter(|row| row[1] == "table");
    let read_table = |row: &Vec<Value>| {
        let query = format!("SELECT * FROM {}", row[0]);
        let last_key = connection.prepare(&query).unwrap().column_count().min(2);
        read(format!("{query} ORDER BY 1, {last_key}"))
    };
    let mut content: Content = tables.map(read_table).collect();
    content.insert(0, schema);
    content
}

fn run_statement(connection: &Connection, statement: &Statement) -> rusqlite::Result<ObservedResult> {
    let mut prepared = connection.prepare(&statement.sql)?;
    for (position, (_, value)) in statement.arguments.iter().enumerate() {
        let text = || SqliteValue::Text(value.as_str().unwrap().to_owned());
        prepared.raw_bind_parameter(position + 1, value.as_i64().map_or_else(text, SqliteValue::Integer))?;
    }
    let columns: Vec<String> = prepared.column_names().map(str::to_owned).collect();
    let to_json = |value: ValueRef<'_>| match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(integer) => json!(integer),
        _ => json!(value.as_str().unwrap()),
    };
    let rows = prepared
        .raw_query()
        .mapped(|row| Ok((0..columns.len()).map(|at| to_json(row.get_ref_unwrap(at))).collect()));
    let rows = rows.collect::<rusqlite::Result<_>>()?;
    let reports_changes = matches!(statement.effect, Effect::Insert | Effect::UpdateOrDelete);
    Ok(ObservedResult {
        columns,
        rows,
        changes: reports_changes.then(|| connection.changes().try_into().unwrap()),
        rowid: (statement.effect == Effect::Insert).then(|| connection.last_insert_rowid()),
        error: None,
    })
}

fn observe_error(error: &rusqlite::Error) -> ObservedResult {
    let (code, message) = match error {
        rusqlite::Error::SqliteFailure(error, Some(message)) => (error.extended_code.get(), message),
        rusqlite::Error::SqlInputError { error, msg, .. } => (error.extended_code.get(), msg),
        other => panic!("{other:?}"),
    };
    let name = match code {
        ffi::SQLITE_ERROR => "SQLITE_ERROR",
        ffi::SQLITE_MISMATCH => "SQLITE_MISMATCH",
        ffi::SQLITE_READONLY => "SQLITE_READONLY",
        ffi::SQLITE_CONSTRAINT_CHECK => "SQLITE_CONSTRAINT_CHECK",
        ffi::SQLITE_CONSTRAINT_FOREIGNKEY => "SQLITE_CONSTRAINT_FOREIGNKEY",
        ffi::SQLITE_CONSTRAINT_NOTNULL => "SQLITE_CONSTRAINT_NOTNULL",
        ffi::SQLITE_CONSTRAINT_PRIMARYKEY => "SQLITE_CONSTRAINT_PRIMARYKEY",
        ffi::SQLITE_CONSTRAINT_TRIGGER => "SQLITE_CONSTRAINT_TRIGGER",
        ffi::SQLITE_CONSTRAINT_UNIQUE => "SQLITE_CONSTRAINT_UNIQUE",
        _ => panic!("the generated sessions should not cause {error:?}"),
    };
    ObservedResult {
        error: Some((name.to_owned(), message.clone())),
        ..ObservedResult::default()
    }
}
