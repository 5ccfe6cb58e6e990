//! Tests the writer's results for individual statements.

use std::path::Path;
use std::sync::Arc;

use protocol::request::{OutcomeKind, RequestKind, ResultSet, Statement, Value, WriteReply, WriteRequest};
use protocol::version::ClusterVersion;

use super::DatabaseWriter;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::connection;
use crate::limits::sizes::SqlLimits;
use crate::storage::checksums::PageChecksums;
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::vacuum;

mod alter_column;
mod checksums;
mod corruption;
mod determinism;
mod flush_mark;
mod fts5_layout;
mod handles;
mod hidden_tables;
mod history;
mod interrupts;
mod largest_rowid;
mod pending_commits;
mod replies;
mod restrictions;
mod row_hashes;
mod schema_updates;
mod settings;
mod table_grants;
mod temp_tables;
mod time_zone;
mod wal_floor;
mod wal_writes;

impl DatabaseWriter {
    /// Replaces the progress handler with `on_step`, which SQLite calls at every virtual machine step.
    pub(crate) fn observe_steps(&mut self, on_step: Option<impl FnMut() -> bool + Send + 'static>) {
        let connection = self.cached_connection.connection_mut();
        connection.progress_handler(1, on_step).unwrap();
    }

    /// Runs a checkpoint between two transactions.
    pub(crate) fn checkpoint(&self) -> Result<Option<connection::CheckpointProgress>, Error> {
        self.open_checkpointer()?.finish(self.published_index())
    }
}

/// A temporary directory whose `db.sqlite` has page checksums, like the database of a node.
struct DatabaseDir {
    dir: tempfile::TempDir,
    checksums: Arc<PageChecksums>,
}

impl DatabaseDir {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let checksums = PageChecksums::register(&dir.path().join("db.sqlite"), Arc::default());
        Self { dir, checksums }
    }

    fn path(&self) -> &Path {
        self.dir.path()
    }
}

/// A database in a temporary directory.
struct Fixture {
    writer: DatabaseWriter,
    dir: DatabaseDir,
    options: DatabaseOptions,
}

impl Fixture {
    fn new() -> Self {
        Self::with_options(DatabaseOptions::default())
    }

    fn with_options(options: DatabaseOptions) -> Self {
        let dir = DatabaseDir::new();
        let writer = DatabaseWriter::open(&dir.path().join("db.sqlite"), &options).unwrap();
        Self { writer, dir, options }
    }

    fn with_version(version: ClusterVersion) -> Self {
        Self::with_options(DatabaseOptions {
            initial_version: Some(version),
            ..DatabaseOptions::default()
        })
    }

    fn with_limits(limits: SqlLimits) -> Self {
        Self::with_options(DatabaseOptions {
            limits,
            ..DatabaseOptions::default()
        })
    }

    fn path(&self) -> std::path::PathBuf {
        self.dir.path().join("db.sqlite")
    }

    fn reopen(self) -> Self {
        let Self { writer, dir, options } = self;
        drop(writer);
        let writer = DatabaseWriter::open(&dir.path().join("db.sqlite"), &options).unwrap();
        Self { writer, dir, options }
    }

    /// Runs one write in its own transaction, as apply does.
    fn apply(&mut self, write: &WriteRequest) -> WriteReply {
        self.try_apply(write).unwrap()
    }

    fn try_apply(&mut self, write: &WriteRequest) -> Result<WriteReply, Error> {
        if let Some(request) = vacuum::VacuumRequest::recognize(write) {
            return Ok(vacuum::run_vacuum(&mut self.writer, request)?.executed.reply);
        }
        let mut savepoint_policy = SavepointPolicy::AsNeeded;
        let mut retry_state = RetryState::default();
        loop {
            let mut transaction = WriteTransaction::begin(&mut self.writer)?;
            match transaction.run(write, savepoint_policy, std::mem::take(&mut retry_state))? {
                AttemptOutcome::Done(executed) => {
                    transaction.state_mut().effect = executed.effect;
                    transaction.commit_and_publish()?.unwrap();
                    return Ok(executed.reply);
                }
                AttemptOutcome::NeedsSavepoints => {
                    assert_eq!(
                        savepoint_policy,
                        SavepointPolicy::AsNeeded,
                        "an attempt with savepoints cannot need more savepoints"
                    );
                    savepoint_policy = SavepointPolicy::Always;
                }
                AttemptOutcome::RolledBack(next_state) => {
                    savepoint_policy = SavepointPolicy::Always;
                    retry_state = next_state;
                }
            }
            self.writer.rollback()?;
        }
    }

    /// Runs one SQL string as `/db/execute` would, and formats its result.
    fn execute(&mut self, sql: &str) -> String {
        format_reply(&self.apply(&make_write_request(RequestKind::Execute, false, &[sql])))
    }

    /// Runs one SQL string as `/db/request` would, and formats its result.
    fn request(&mut self, sql: &str) -> String {
        format_reply(&self.apply(&make_write_request(RequestKind::Request, false, &[sql])))
    }

    /// Runs several SQL strings as one atomic request.
    fn execute_atomic(&mut self, sql: &[&str]) -> String {
        format_reply(&self.apply(&make_write_request(RequestKind::Execute, true, sql)))
    }
}

fn make_write_request(kind: RequestKind, atomic: bool, sql: &[&str]) -> WriteRequest {
    WriteRequest {
        statements: sql.iter().map(|sql| Statement::new(*sql)).collect(),
        atomic,
        kind: kind as i32,
        clock_us: 1_700_000_000_000_000,
        seed: 7,
        ..WriteRequest::default()
    }
}

/// Formats a reply on one line, with results separated by ` | `: `last_insert_id/rows_affected` for a write, `[columns:
/// rows]` for rows, `!message` for a statement error and `!!message` for a request error.
fn format_reply(reply: &WriteReply) -> String {
    if let Some(failure) = &reply.error {
        return format!("!!{}", failure.message);
    }
    let outcomes: Vec<String> = reply
        .outcomes
        .iter()
        .map(|outcome| match outcome.kind.as_ref().unwrap() {
            OutcomeKind::Changes(changes) => format!("{}/{}", changes.last_insert_id, changes.rows_affected),
            OutcomeKind::Rows(rows) => format_rows(rows),
            OutcomeKind::Error(text) => format!("!{text}"),
        })
        .collect();
    outcomes.join(" | ")
}

fn format_rows(rows: &ResultSet) -> String {
    let lines: Vec<String> = rows
        .to_rows()
        .unwrap()
        .iter()
        .map(|row| {
            let cells: Vec<String> = row
                .cells
                .iter()
                .map(|cell| match &cell.value {
                    None => "NULL".to_owned(),
                    Some(Value::Integer(value)) => value.to_string(),
                    Some(Value::Real(value)) => format!("{value:?}"),
                    Some(Value::Text(text)) => text.clone(),
                    Some(Value::Blob(bytes) | Value::InvalidText(bytes)) => format!("x{}", bytes.len()),
                })
                .collect();
            cells.join(",")
        })
        .collect();
    let error = rows
        .error
        .as_ref()
        .map(|error| format!(" !{error}"))
        .unwrap_or_default();
    format!(
        "[{}: {}{error}]",
        rows.read().unwrap().0.names.join(","),
        lines.join(";")
    )
}

/// Queries one value through a plain SQLite connection.
fn query_with_plain_sqlite(path: &Path, sql: &str) -> String {
    let connection = rusqlite::Connection::open(path).unwrap();
    connection
        .query_row(sql, [], |row| row.get::<_, rusqlite::types::Value>(0))
        .map_or_else(|error| format!("!{error}"), |value| format!("{value:?}"))
}
