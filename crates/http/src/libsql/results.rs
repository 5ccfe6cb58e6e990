//! Writes the results of statements as JSON: as one value in a pipeline, as lines in a cursor.
//!
//! ```text
//!  pipeline  {"cols":[…],"rows":[…],"affected_row_count":1,"last_insert_rowid":"7",…}  or null
//!  cursor    {"type":"step_begin",…} {"type":"row",…} {"type":"step_end",…}            or nothing
//! ```

use std::borrow::Cow;
use std::ops::ControlFlow;
use std::time::Duration;

use bytes::Bytes;
use command::request::{Changes, OutcomeKind, Rows, StatementResult, Value};
use command::rows::{CellRef, Columns, End, Replayed, RowSink, replay};
use futures_util::StreamExt;
use service::read::{COLUMNS_FACTOR, run_long};
use service::{Body, Broken, Error, FailureKind, HeldMemory, held};
use tokio::sync::mpsc;

use crate::json::writer::{push_base64, push_string, string_bytes_max, value_bytes_max};
use crate::libsql::message::{BASE64, Condition};
use crate::libsql::statement::{Counts, StatementClass};

/// Bytes of the results in one answer, as far as they are in memory until the last statement has run.
const RESULTS_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Bytes of results from which on they are sent, if the answer may leave in parts.
const CHUNK_BYTES: usize = 64 * 1024;

/// The text for results that are too long.
const TOO_LONG: &str = "the results are longer than 64 MiB: read them in parts, with LIMIT";

/// Characters of an error that are kept when memory is short.
const SHORT_ERROR_CHARS: usize = 100;

/// A part of an answer.
pub type Chunk = Result<Bytes, Broken>;

/// The error of a statement, as programs see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatementError {
    /// The text; SQLite's own stands in it unchanged.
    pub message: String,
    /// The code, which programs compare.
    pub code: &'static str,
}

/// The counters that a result contains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// The number of changed rows.
    pub rows: i64,
    /// The last rowid, after an INSERT.
    pub rowid: Option<i64>,
}

/// The form in which results are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// Values, separated by commas.
    Pipeline,
    /// Lines, each an object.
    Cursor,
}

/// The results of statements, one after another.
///
/// As a [`RowSink`] it receives the results of reads, which have no counters: each is complete with its `end`.
#[derive(Debug)]
pub struct Results {
    /// The results so far.
    pub json: Vec<u8>,
    form: Form,
    /// The end of each statement so far: `None` for one that was skipped.
    pub ends: Vec<Option<Result<(), StatementError>>>,
    /// The start in `json` of the result that is being written.
    open_at: Option<usize>,
    /// The number of rows in the result that is being written.
    rows: usize,
    /// The number of results to come that are not the client's.
    ignored: usize,
    /// Takes the results as they grow long; `None` if they are sent as a whole.
    chunks: Option<mpsc::Sender<Chunk>>,
    /// Bytes of the messages in `ends`, as JSON.
    errors_bytes: usize,
    memory: HeldMemory,
}

impl StatementError {
    /// Creates an error.
    pub fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            code,
        }
    }

    /// Creates the error for a message of SQLite, whose code follows from the text.
    pub fn of_sqlite(text: &str) -> Self {
        const CODES: [(&str, &str); 14] = [
            ("constraint failed", "SQLITE_CONSTRAINT"),
            ("not enough args to execute query", "ARGS_INVALID"),
            ("has no value: ", "ARGS_INVALID"),
            ("syntax error", "SQL_PARSE_ERROR"),
            ("incomplete input", "SQL_PARSE_ERROR"),
            ("unrecognized token", "SQL_PARSE_ERROR"),
            ("string or blob too big", "SQLITE_TOOBIG"),
            ("datatype mismatch", "SQLITE_MISMATCH"),
            ("readonly database", "SQLITE_READONLY"),
            ("database is locked", "SQLITE_BUSY"),
            ("disk is full", "SQLITE_FULL"),
            ("interrupted", "SQLITE_INTERRUPT"),
            ("execute timeout", "SQLITE_INTERRUPT"),
            ("not authorized", "SQLITE_AUTH"),
        ];
        const AT_A_PLACE: [&str; 3] = ["no such ", "ambiguous column name", "has no column named"];
        if AT_A_PLACE.iter().any(|part| text.contains(part)) {
            return Self::new("SQL_INPUT_ERROR", format!("SQL input error: {text}"));
        }
        let code = CODES.iter().find(|(part, _)| text.contains(part));
        Self::new(
            code.map_or("SQLITE_UNKNOWN", |(_, code)| code),
            format!("SQLite error: {text}"),
        )
    }

    /// Appends the error as an object.
    pub fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"{\"message\":");
        push_string(out, self.message.as_bytes());
        out.extend_from_slice(b",\"code\":");
        push_string(out, self.code.as_bytes());
        if let Some(code) = self.extended_code() {
            out.extend_from_slice(b",\"extended_code\":");
            push_string(out, code.as_bytes());
        }
        out.push(b'}');
    }

    /// Returns SQLite's extended code, where the text leaves no doubt about it.
    fn extended_code(&self) -> Option<&'static str> {
        const CODES: [(&str, &str); 4] = [
            ("UNIQUE constraint failed", "SQLITE_CONSTRAINT_UNIQUE"),
            ("NOT NULL constraint failed", "SQLITE_CONSTRAINT_NOTNULL"),
            ("FOREIGN KEY constraint failed", "SQLITE_CONSTRAINT_FOREIGNKEY"),
            ("CHECK constraint failed", "SQLITE_CONSTRAINT_CHECK"),
        ];
        let code = CODES.iter().find(|(part, _)| self.message.contains(part));
        code.filter(|_| self.code == "SQLITE_CONSTRAINT").map(|(_, code)| *code)
    }
}

impl From<Error> for StatementError {
    fn from(error: Error) -> Self {
        let code = match error.kind() {
            FailureKind::Refused | FailureKind::NoTable => return Self::of_sqlite(&error.message),
            // Certain: nothing was done. Programs try again on this code.
            FailureKind::NoLeader
            | FailureKind::NoRedirect
            | FailureKind::Redirect
            | FailureKind::Unreachable
            | FailureKind::NotOpen
            | FailureKind::NotReady
            | FailureKind::Busy
            | FailureKind::NotAppended => "SQLITE_BUSY",
            FailureKind::DiskFull => "SQLITE_FULL",
            FailureKind::TooLarge => "SQLITE_TOOBIG",
            FailureKind::Unauthorized => "SQLITE_AUTH",
            // Certain: the transaction had no effect, and can run again.
            FailureKind::TransactionConflict => "SQLITE_BUSY",
            FailureKind::TransactionAborted => "TRANSACTION_TIMEOUT",
            FailureKind::Unknown => "TRANSACTION_UNKNOWN",
            _ => "SQLITE_UNKNOWN",
        };
        Self::new(code, error.to_string())
    }
}

impl Results {
    /// Begins without results.
    pub fn new(form: Form) -> Self {
        Self {
            json: Vec::new(),
            form,
            ends: Vec::new(),
            open_at: None,
            rows: 0,
            ignored: 0,
            chunks: None,
            errors_bytes: 0,
            memory: HeldMemory::default(),
        }
    }

    /// Begins without results. Sends them to `chunks` as they grow long, but for the last ones.
    pub fn in_chunks(chunks: mpsc::Sender<Chunk>) -> Self {
        Self {
            chunks: Some(chunks),
            ..Self::new(Form::Cursor)
        }
    }

    /// Sends the results so far if they are long, and waits until there is room for more. Returns false once the client has gone.
    pub async fn flush(&mut self) -> bool {
        match &self.chunks {
            Some(chunks) if self.json.len() >= CHUNK_BYTES => {
                self.memory.set(0);
                chunks.send(Ok(held(std::mem::take(&mut self.json)))).await.is_ok()
            }
            _ => true,
        }
    }

    /// Drops the next `count` results, which are those of statements that the client did not send.
    pub fn ignore(&mut self, count: usize) {
        self.ignored = count;
    }

    /// Returns all results as JSON, separated by commas.
    ///
    /// # Errors
    ///
    /// That of the first statement that failed.
    pub fn into_whole(self) -> Result<Vec<u8>, StatementError> {
        match self.ends.into_iter().flatten().find_map(Result::err) {
            Some(error) => Err(error),
            None => Ok(self.json),
        }
    }

    /// Checks whether the statement at `place` has succeeded.
    pub fn is_ok(&self, place: usize) -> bool {
        matches!(self.ends.get(place), Some(Some(Ok(()))))
    }

    /// Records a statement that did not run.
    pub fn skip(&mut self) {
        self.separate();
        if self.form == Form::Pipeline {
            self.json.extend_from_slice(b"null");
        }
        self.ends.push(None);
    }

    /// Adds a result without columns.
    pub fn done(&mut self, counters: Counters) {
        self.begin(&Columns::default());
        self.complete(counters);
    }

    /// Adds a result of one row with one column.
    pub fn value(&mut self, name: &str, value: CellRef<'_>) {
        let columns = Columns {
            names: vec![name.to_owned()],
            types: vec![String::new()],
            tables: Vec::new(),
        };
        self.begin(&columns);
        self.push_row(&[value]);
        self.complete(Counters::default());
    }

    /// Completes the result whose rows were received.
    pub fn complete(&mut self, counters: Counters) {
        if self.ignored > 0 {
            self.ignored -= 1;
            return;
        }
        let rowid = counters.rowid.map(|rowid| rowid.to_string());
        match self.form {
            Form::Pipeline => {
                let rowid = rowid.map_or(Cow::Borrowed("null"), |rowid| format!("\"{rowid}\"").into());
                self.push(&format!(
                    "],\"affected_row_count\":{rows},\"last_insert_rowid\":{rowid},\"replication_index\":null,\
                     \"rows_read\":0,\"rows_written\":{rows},\"query_duration_ms\":0.0}}",
                    rows = counters.rows
                ));
            }
            // Here the rowid is a number.
            Form::Cursor => self.push(&format!(
                "{{\"type\":\"step_end\",\"affected_row_count\":{},\"last_insert_rowid\":{}}}\n",
                counters.rows,
                rowid.as_deref().unwrap_or("null")
            )),
        }
        self.open_at = None;
        self.ends.push(Some(Ok(())));
    }

    /// Ends the present result, or the one that would come next, with an error.
    pub fn fail(&mut self, mut error: StatementError) {
        if self.ignored > 0 {
            self.ignored -= 1;
            return;
        }
        self.errors_bytes += string_bytes_max(error.message.as_bytes());
        if self.errors_bytes > HeldMemory::STEP_BYTES && self.count(0).is_err() {
            error.message = error.message.chars().take(SHORT_ERROR_CHARS).collect();
        }
        match (self.form, self.open_at.take()) {
            (Form::Pipeline, Some(start)) => {
                self.json.truncate(start);
                self.push("null");
            }
            (Form::Pipeline, None) => {
                self.separate();
                self.push("null");
            }
            (Form::Cursor, _) => {
                let step = self.ends.len();
                self.push(&format!("{{\"type\":\"step_error\",\"step\":{step},\"error\":"));
                error.write(&mut self.json);
                self.push("}\n");
            }
        }
        self.ends.push(Some(Err(error)));
    }

    fn push(&mut self, text: &str) {
        self.json.extend_from_slice(text.as_bytes());
    }

    fn separate(&mut self) {
        if self.form == Form::Pipeline && !self.ends.is_empty() {
            self.json.push(b',');
        }
    }

    /// Counts the results so far, and `more` bytes, among the memory for reads.
    ///
    /// # Errors
    ///
    /// The message for the client.
    fn count(&mut self, more: usize) -> Result<(), String> {
        match self.json.len() + self.errors_bytes {
            bytes if bytes > RESULTS_BYTES_MAX => Err(TOO_LONG.to_owned()),
            bytes => self.memory.try_set(bytes + more),
        }
    }

    /// Begins a result, if there is memory for its columns. Fails like [`Self::count`].
    fn try_begin(&mut self, columns: &Columns) -> Result<(), String> {
        if self.ignored == 0 && !columns.names.is_empty() {
            self.count(columns.bytes() * COLUMNS_FACTOR)?;
        }
        self.begin(columns);
        Ok(())
    }

    /// Appends a row, if there is memory for it. Fails like [`Self::count`].
    fn try_push_row(&mut self, cells: &[CellRef<'_>]) -> Result<(), String> {
        if self.ignored == 0 {
            let bytes = cells.iter().copied().map(value_bytes_max).sum();
            self.count(bytes)?;
            self.json.reserve(bytes);
        }
        self.push_row(cells);
        Ok(())
    }

    /// Ends the present result with an error if it was refused memory.
    fn stop_if_refused(&mut self, counted: Result<(), String>) -> ControlFlow<()> {
        let Err(message) = counted else {
            return ControlFlow::Continue(());
        };
        self.fail(StatementError::new("RESPONSE_TOO_LARGE", message));
        ControlFlow::Break(())
    }

    fn begin(&mut self, columns: &Columns) {
        self.rows = 0;
        if self.ignored > 0 {
            return;
        }
        self.separate();
        self.open_at = Some(self.json.len());
        match self.form {
            Form::Pipeline => self.push("{\"cols\":["),
            Form::Cursor => {
                let step = self.ends.len();
                self.push(&format!("{{\"type\":\"step_begin\",\"step\":{step},\"cols\":["));
            }
        }
        write_columns(&mut self.json, columns);
        self.push(match self.form {
            Form::Pipeline => "],\"rows\":[",
            Form::Cursor => "]}\n",
        });
    }

    fn push_row(&mut self, cells: &[CellRef<'_>]) {
        if self.ignored > 0 {
            return;
        }
        if self.form == Form::Cursor {
            self.push("{\"type\":\"row\",\"row\":");
        } else if self.rows > 0 {
            self.json.push(b',');
        }
        self.json.push(b'[');
        for (place, cell) in cells.iter().enumerate() {
            if place > 0 {
                self.json.push(b',');
            }
            write_value(&mut self.json, *cell);
        }
        self.push(if self.form == Form::Cursor { "]}\n" } else { "]" });
        self.rows += 1;
    }
}

impl RowSink for Results {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let counted = self.try_begin(columns);
        self.stop_if_refused(counted)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let counted = self.try_push_row(cells);
        self.stop_if_refused(counted)
    }

    fn end(&mut self, end: End, _: Duration) -> ControlFlow<()> {
        match end {
            End::Complete => self.complete(Counters::default()),
            End::Failed(text) => self.fail(StatementError::of_sqlite(&text)),
        }
        ControlFlow::Continue(())
    }
}

/// Appends the result of a batch.
pub fn write_batch(results: &Results, out: &mut Vec<u8>) {
    out.extend_from_slice(b"{\"step_results\":[");
    out.extend_from_slice(&results.json);
    out.extend_from_slice(b"],\"step_errors\":[");
    for (place, end) in results.ends.iter().enumerate() {
        if place > 0 {
            out.push(b',');
        }
        match end {
            Some(Err(error)) => error.write(out),
            Some(Ok(())) | None => out.extend_from_slice(b"null"),
        }
    }
    out.extend_from_slice(b"],\"replication_index\":null}");
}

/// Appends the columns of a result, without the brackets around them.
pub fn write_columns(out: &mut Vec<u8>, columns: &Columns) {
    for (place, name) in columns.names.iter().enumerate() {
        out.extend_from_slice(if place > 0 { b",{\"name\":" } else { b"{\"name\":" });
        push_string(out, name.as_bytes());
        out.extend_from_slice(b",\"decltype\":");
        match columns.types.get(place).filter(|declared| !declared.is_empty()) {
            // In capitals, as most schemas write them: the service knows them in lower case only.
            Some(declared) => push_string(out, declared.to_uppercase().as_bytes()),
            None => out.extend_from_slice(b"null"),
        }
        out.push(b'}');
    }
}

fn write_value(out: &mut Vec<u8>, cell: CellRef<'_>) {
    match cell {
        CellRef::Null => out.extend_from_slice(b"{\"type\":\"null\"}"),
        CellRef::Integer(value) => {
            out.extend_from_slice(b"{\"type\":\"integer\",\"value\":\"");
            out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
            out.extend_from_slice(b"\"}");
        }
        CellRef::Real(value) => {
            out.extend_from_slice(b"{\"type\":\"float\",\"value\":");
            if value.is_finite() {
                // A whole number keeps its `.0`, by which clients know a double.
                out.extend_from_slice(zmij::Buffer::new().format_finite(value).as_bytes());
            } else {
                out.extend_from_slice(b"null");
            }
            out.push(b'}');
        }
        CellRef::Text(text) => {
            out.extend_from_slice(b"{\"type\":\"text\",\"value\":");
            push_string(out, text);
            out.push(b'}');
        }
        CellRef::Blob(bytes) => {
            out.extend_from_slice(b"{\"type\":\"blob\",\"base64\":");
            push_base64(out, &BASE64, bytes);
            out.push(b'}');
        }
    }
}

/// Adds the results of reads.
///
/// # Errors
///
/// The answer broke off, or the last read failed.
pub async fn show(body: Body, results: &mut Results) -> Result<(), Error> {
    let mut chunks = match body {
        Body::Whole(bytes) => return show_chunk(&bytes, results).map(drop),
        Body::Stream(chunks) => chunks,
    };
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(|broken| Error::new(FailureKind::Failed, broken.to_string()))?;
        if show_chunk(&chunk, results)? || !results.flush().await {
            break;
        }
    }
    Ok(())
}

/// Shows a piece of the results of reads. Returns whether it was the last.
fn show_chunk(chunk: &[u8], results: &mut Results) -> Result<bool, Error> {
    // Only a long row makes a chunk much longer than usual.
    let replayed = run_long(chunk.len() as u64 / 8, || replay(chunk, results));
    match replayed.map_err(|malformed| Error::new(FailureKind::Failed, malformed.to_string()))? {
        Replayed::More => Ok(false),
        Replayed::Stopped => Ok(true),
        Replayed::Ended(end) => end
            .error
            .map_or(Ok(true), |error| Err(Error::new(FailureKind::Refused, error))),
    }
}

/// Returns the only value of a result, if that is an integer.
pub fn integer(outcome: &StatementResult) -> Option<i64> {
    let Some(OutcomeKind::Rows(rows)) = &outcome.kind else {
        return None;
    };
    match rows.rows.first()?.cells.first()?.value {
        Some(Value::Integer(value)) => Some(value),
        _ => None,
    }
}

/// Adds the result of a statement that went through the log or ran in a transaction. `rowid` is the last one after it, if that is
/// known.
pub fn add(outcome: &StatementResult, class: &StatementClass, rowid: Option<i64>, results: &mut Results) {
    match &outcome.kind {
        Some(OutcomeKind::Error(text)) => results.fail(StatementError::of_sqlite(text)),
        Some(OutcomeKind::Rows(rows)) => add_rows(rows, class, rowid, results),
        Some(OutcomeKind::Changes(changes)) => results.done(counters(class, *changes)),
        // This kind of result comes from a newer release.
        None => results.done(Counters::default()),
    }
}

fn add_rows(rows: &Rows, class: &StatementClass, rowid: Option<i64>, results: &mut Results) {
    let columns = Columns {
        names: rows.names.clone(),
        types: rows.types.clone(),
        tables: Vec::new(),
    };
    let mut cells = Vec::new();
    let mut counted = results.try_begin(&columns).and_then(|()| {
        rows.rows.iter().try_for_each(|row| {
            cells.clear();
            cells.extend(row.cells.iter().map(CellRef::from));
            results.try_push_row(&cells)
        })
    });
    if matches!(class, StatementClass::Write(_)) {
        counted = counted.map_err(|message| format!("the statement has run, but its rows are not returned: {message}"));
    }
    if results.stop_if_refused(counted).is_break() {
        return;
    }
    match (&rows.error, class) {
        (Some(error), _) => results.fail(StatementError::of_sqlite(error)),
        // RETURNING has a row for each row that was changed.
        (None, StatementClass::Write(counts @ (Counts::Rows | Counts::RowsAndRowid))) => results.complete(Counters {
            rows: i64::try_from(rows.rows.len()).unwrap_or(i64::MAX),
            rowid: rowid.filter(|_| *counts == Counts::RowsAndRowid),
        }),
        (None, _) => results.complete(Counters::default()),
    }
}

/// Returns the counters that belong to a statement. SQLite keeps those of an earlier one where it has none.
fn counters(class: &StatementClass, changes: Changes) -> Counters {
    match class {
        StatementClass::Write(Counts::Rows) => Counters {
            rows: changes.rows_affected,
            rowid: None,
        },
        StatementClass::Write(Counts::RowsAndRowid) => Counters {
            rows: changes.rows_affected,
            rowid: Some(changes.last_insert_id),
        },
        _ => Counters::default(),
    }
}

/// Checks whether a condition holds, as far as the steps before have run.
pub fn holds(condition: &Condition, results: &Results, is_autocommit: bool) -> bool {
    match condition {
        Condition::Ok(step) => results.is_ok(*step),
        Condition::Error(step) => !results.is_ok(*step),
        Condition::Not(inner) => !holds(inner, results, is_autocommit),
        Condition::And(all) => all.iter().all(|inner| holds(inner, results, is_autocommit)),
        Condition::Or(any) => any.iter().any(|inner| holds(inner, results, is_autocommit)),
        Condition::IsAutocommit => is_autocommit,
    }
}
