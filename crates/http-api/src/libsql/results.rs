//! Encodes statement results as Hrana JSON.
//!
//! A pipeline response has one JSON value per statement, which is `null` if the statement failed or was skipped. A
//! cursor response has one line per event, and no lines for a skipped statement.
//!
//! ```text
//!  pipeline  {"cols":[…],"rows":[…],"affected_row_count":1,"last_insert_rowid":"7",…}
//!  cursor    {"type":"step_begin",…} {"type":"row",…} {"type":"step_end",…}
//! ```

use std::ops::ControlFlow;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use memory::{Exhausted, OutputBuffer, Reservation, Share};
use protocol::error::{SQLITE_AUTH, SQLITE_ERROR, SQLITE_FULL, SQLITE_RANGE, SqlError, code_name};
use protocol::request::{OutcomeKind, ReplyOutcome, RequestFailure, StatementResult, WriteReply};
use protocol::rows::{CellRef, Columns, MalformedRows, ReplayProgress, ResultEnd, RowSink, replay};
use service::read::{CHUNK_BYTES, run_cpu_bound};
use service::{Error, FailureKind, ResponseBody, TruncatedBody, WriteOutcome};
use sql_syntax::StatementKind;
use tokio::sync::mpsc;

use crate::json::results::write_plain_value;
use crate::json::writer::{push_base64, push_string};
use crate::libsql::message::{BASE64, StepCondition};

/// Maximum size of the results buffered in memory for a response.
const RESULTS_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The initial size in bytes of a buffer for results, which is enough for a small row.
pub const RESULTS_CAPACITY: usize = 512;

/// The error message for results that exceed [`RESULTS_BYTES_MAX`].
const RESULTS_TOO_LARGE_MESSAGE: &str = "results exceed 64 MiB; use LIMIT and OFFSET to read fewer rows per request";

/// Why a statement's rows cannot be added to the response.
enum RowsError {
    /// The buffered results exceed [`RESULTS_BYTES_MAX`].
    TooLarge,
    OutOfMemory(Exhausted),
    Malformed(MalformedRows),
}

impl RowsError {
    /// Returns the message for a read outside a transaction, which the client can simply run again.
    fn describe_for_read(&self) -> String {
        match self {
            Self::TooLarge => RESULTS_TOO_LARGE_MESSAGE.to_owned(),
            Self::OutOfMemory(denial) => denial.to_string(),
            Self::Malformed(malformed) => malformed.to_string(),
        }
    }

    /// Returns the reason without the advice to try again, for a statement that may have written.
    fn describe_for_write(&self) -> String {
        match self {
            Self::TooLarge => "results exceed 64 MiB".to_owned(),
            Self::OutOfMemory(_) => "they need more memory than this node has left".to_owned(),
            Self::Malformed(malformed) => malformed.to_string(),
        }
    }
}

/// Error messages are truncated to this many characters when memory is low.
const TRUNCATED_ERROR_CHARS_MAX: usize = 100;

/// The extended code of every error after which the client should run its transaction again. `code` does not show this,
/// because libSQL clients expect `SQLITE_BUSY` both for a conflict and for overload. SQLite uses this code when a
/// transaction must start over on a newer snapshot.
const RESTART_TRANSACTION_CODE: &str = "SQLITE_BUSY_SNAPSHOT";

/// The reason code of a transaction that a driver can replay. Its `code` is `SQLITE_BUSY`, which the retry loops of
/// applications that were written for SQLite look for.
const TRANSACTION_LOST_CODE: &str = "TRANSACTION_LOST";

/// The reason code of a forwarded read whose leader was lost after the first rows. A driver can send the query again.
const LEADER_LOST_CODE: &str = "LEADER_LOST";

/// One chunk of a streaming response.
pub type CursorChunk = Result<Bytes, TruncatedBody>;

/// An error in the form that Hrana clients receive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HranaError {
    /// The error message. SQLite's own message is included unchanged.
    pub message: String,
    /// The machine-readable error code.
    pub code: &'static str,
    /// The name of SQLite's extended result code if a statement failed, or [`RESTART_TRANSACTION_CODE`].
    pub extended_code: Option<&'static str>,
    /// [`TRANSACTION_LOST_CODE`] or [`LEADER_LOST_CODE`], if one of them applies.
    pub reason_code: Option<&'static str>,
}

/// The change counters that are reported with a statement's result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct ResultCounters {
    /// The number of changed rows.
    rows: i64,
    /// The rowid of the last inserted row, if the statement was an INSERT and the rowid is known.
    rowid: Option<i64>,
    /// Whether the session's last rowid is withheld, so that a client must not assume the previous rowid.
    is_rowid_withheld: bool,
}

/// The output format for results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResultFormat {
    /// Comma-separated JSON values.
    Pipeline,
    /// One JSON object per line.
    Cursor,
}

/// How rows are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowEncoding {
    /// As libSQL clients expect: each value is an object. An infinity is `null`, and invalid UTF-8 becomes U+FFFD.
    Standard,
    /// Compactly and without loss, for drivers; see [`write_plain_value`]. In a cursor, a row's line is a bare array.
    Plain,
}

/// Encodes the results of a sequence of statements.
///
/// The results of reads arrive through the [`RowSink`] implementation. The results of writes are added with
/// [`add_reply`], which also reports their counters.
#[derive(Debug)]
pub struct ResultWriter {
    /// The encoded results so far.
    pub json: OutputBuffer,
    format: ResultFormat,
    /// How rows are encoded.
    pub encoding: RowEncoding,
    /// The outcome of each statement so far; `None` for a skipped statement.
    pub outcomes: Vec<Option<Result<(), HranaError>>>,
    /// The indexes, in ascending order, of statements that were applied but are reported as errors because their
    /// results were not kept, e.g. when a request is resent with the same idempotency key.
    results_not_kept: Vec<usize>,
    /// The offset in `json` of the result that is being written.
    current_start: Option<usize>,
    /// The number of rows in the result that is being written.
    rows: usize,
    /// The channel to which full chunks of `json` are sent, or `None` if the response is not streamed.
    chunks: Option<mpsc::Sender<CursorChunk>>,
    /// The memory reserved for the error messages in `outcomes`.
    errors_memory: Reservation,
}

impl HranaError {
    /// Creates an error.
    pub fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            code,
            extended_code: None,
            reason_code: None,
        }
    }

    /// Creates the error for a failed statement.
    pub fn from_sqlite(error: &SqlError) -> Self {
        let (code, prefix) = match error.primary_code() {
            // Migration tools recognize a new database by libSQL's exact error for a missing table, which has no
            // position.
            SQLITE_ERROR if error.has_position => ("SQL_INPUT_ERROR", "SQL input error"),
            SQLITE_ERROR => ("SQLITE_UNKNOWN", "SQLite error"),
            SQLITE_RANGE => ("ARGS_INVALID", "SQLite error"),
            code => (code_name(code), "SQLite error"),
        };
        Self {
            extended_code: Some(code_name(error.code)),
            ..Self::new(code, format!("{prefix}: {}", error.message))
        }
    }

    /// Appends the error as a JSON object.
    pub fn write(&self, out: &mut OutputBuffer) {
        out.extend_from_slice(b"{\"message\":");
        push_string(out, self.message.as_bytes());
        out.extend_from_slice(b",\"code\":");
        push_string(out, self.code.as_bytes());
        if let Some(code) = self.extended_code {
            out.extend_from_slice(b",\"extended_code\":");
            push_string(out, code.as_bytes());
        }
        if let Some(code) = self.reason_code {
            out.extend_from_slice(b",\"reason_code\":");
            push_string(out, code.as_bytes());
        }
        out.push(b'}');
    }
}

impl From<Exhausted> for HranaError {
    fn from(denial: Exhausted) -> Self {
        let code = if denial.is_too_large {
            "SQLITE_TOOBIG"
        } else {
            "SQLITE_BUSY"
        };
        Self::new(code, denial.to_string())
    }
}

impl From<TruncatedBody> for HranaError {
    fn from(error: TruncatedBody) -> Self {
        if error != TruncatedBody::leader_lost() {
            return Error::new(FailureKind::Failed, error.to_string()).into();
        }
        Self {
            reason_code: Some(LEADER_LOST_CODE),
            ..Self::new("SQLITE_BUSY", format!("{error}; run the query again"))
        }
    }
}

impl From<Error> for HranaError {
    fn from(error: Error) -> Self {
        let code = match error.kind() {
            FailureKind::Rejected | FailureKind::NoSuchTable | FailureKind::NoSuchNode => {
                // `sqlite_code` is 0 unless SQLite rejected the request.
                return Self::from_sqlite(&SqlError {
                    has_position: error.has_sql_position,
                    ..SqlError::with_code(error.sqlite_code.max(SQLITE_ERROR), error.message)
                });
            }
            // A full disk, a forbidden schema change, or another limit that has ended a transaction. Clients must not
            // retry automatically.
            _ if matches!(error.sqlite_code, SQLITE_FULL | SQLITE_AUTH) || error.is_transaction_over_limit() => {
                return Self::new(code_name(error.sqlite_code), error.message);
            }
            // The operation definitely had no effect, so report `SQLITE_BUSY`, which makes clients retry.
            FailureKind::NoLeader
            | FailureKind::NoRedirect
            | FailureKind::Redirect
            | FailureKind::Unreachable
            | FailureKind::NotOpen
            | FailureKind::NotReady
            | FailureKind::Busy
            | FailureKind::Stopping
            | FailureKind::WritesPaused
            | FailureKind::NotAppended => "SQLITE_BUSY",
            FailureKind::WriteTimeout
            | FailureKind::WriteDiscarded
            | FailureKind::WriteOutOfResources
            | FailureKind::WriteExceedsMemoryLimit => "SQLITE_INTERRUPT",
            FailureKind::DiskFull => "SQLITE_FULL",
            FailureKind::TooLarge => "SQLITE_TOOBIG",
            FailureKind::Unauthorized => "SQLITE_AUTH",
            // The transaction definitely had no effect and can be retried.
            FailureKind::TransactionConflict | FailureKind::TransactionLost => "SQLITE_BUSY",
            FailureKind::TransactionAborted => "TRANSACTION_TIMEOUT",
            FailureKind::Unknown | FailureKind::Conflict => "TRANSACTION_UNKNOWN",
            _ => "SQLITE_UNKNOWN",
        };
        let is_rolled_back = matches!(
            error.kind(),
            FailureKind::TransactionConflict | FailureKind::TransactionAborted | FailureKind::TransactionLost
        );
        Self {
            extended_code: is_rolled_back.then_some(RESTART_TRANSACTION_CODE),
            reason_code: (error.kind() == FailureKind::TransactionLost).then_some(TRANSACTION_LOST_CODE),
            ..Self::new(code, error.to_string())
        }
    }
}

impl ResultWriter {
    /// Creates an empty writer.
    pub fn new(format: ResultFormat) -> Self {
        Self {
            json: OutputBuffer::new(Share::Results, RESULTS_CAPACITY),
            format,
            encoding: RowEncoding::Standard,
            outcomes: Vec::new(),
            results_not_kept: Vec::new(),
            current_start: None,
            rows: 0,
            chunks: None,
            errors_memory: Reservation::new(Share::Results),
        }
    }

    /// Creates a cursor writer that sends full chunks to `chunks`. The final partial chunk remains in `json`.
    pub fn streaming(chunks: mpsc::Sender<CursorChunk>) -> Self {
        Self {
            chunks: Some(chunks),
            ..Self::new(ResultFormat::Cursor)
        }
    }

    /// If the response is streamed and `json` has reached [`CHUNK_BYTES`], sends `json` as one chunk, waiting while the
    /// channel is full. Returns false if sending fails because the client has disconnected.
    pub async fn flush(&mut self) -> bool {
        match &self.chunks {
            Some(chunks) if self.json.len() >= CHUNK_BYTES => chunks.send(Ok(self.json.take())).await.is_ok(),
            _ => true,
        }
    }

    /// Returns all results as comma-separated JSON, or the error of the first failed statement.
    pub fn into_json(self) -> Result<OutputBuffer, HranaError> {
        match self.outcomes.into_iter().flatten().find_map(Result::err) {
            Some(error) => Err(error),
            None => Ok(self.json),
        }
    }

    /// Returns whether the statement at `index` succeeded.
    pub fn is_ok(&self, index: usize) -> bool {
        matches!(self.outcomes.get(index), Some(Some(Ok(()))))
    }

    /// Returns whether the statement at `index` succeeded, even if its stored result is gone. A resent batch must take
    /// the same branch as the attempt that applied the statement.
    pub fn has_succeeded(&self, index: usize) -> bool {
        self.is_ok(index) || self.results_not_kept.binary_search(&index).is_ok()
    }

    /// Records a statement that did not run.
    pub fn record_skipped(&mut self) {
        self.push_separator();
        if self.format == ResultFormat::Pipeline {
            self.json.extend_from_slice(b"null");
        }
        self.outcomes.push(None);
    }

    /// Records statements as skipped until there are `count` outcomes.
    fn skip_until(&mut self, count: usize) {
        while self.outcomes.len() < count {
            self.record_skipped();
        }
    }

    /// Adds a result without columns.
    pub fn push_empty_result(&mut self) {
        self.begin_result(&Columns::default());
        self.complete_result(ResultCounters::default());
    }

    /// Completes the current result after its last row.
    fn complete_result(&mut self, counters: ResultCounters) {
        let (start, rowid_quote) = match self.format {
            ResultFormat::Pipeline => ("]", "\""),
            // Unlike in a pipeline, the rowid is a JSON number here.
            ResultFormat::Cursor => ("{\"type\":\"step_end\"", ""),
        };
        let mut buffer = itoa::Buffer::new();
        let rows = buffer.format(counters.rows);
        self.push(start);
        self.push(",\"affected_row_count\":");
        self.push(rows);
        self.push(",\"last_insert_rowid\":");
        match counters.rowid {
            Some(rowid) => {
                self.push(rowid_quote);
                self.push(itoa::Buffer::new().format(rowid));
                self.push(rowid_quote);
            }
            None => self.push("null"),
        }
        if counters.is_rowid_withheld {
            self.push(",\"row_id_withheld\":true");
        }
        match self.format {
            ResultFormat::Pipeline => {
                self.push(",\"replication_index\":null,\"rows_read\":0,\"rows_written\":");
                self.push(rows);
                self.push(",\"query_duration_ms\":0.0}");
            }
            ResultFormat::Cursor => self.push("}\n"),
        }
        self.current_start = None;
        self.outcomes.push(Some(Ok(())));
    }

    /// Records an error for the statement whose result is being written, or for the next statement if no result is in
    /// progress.
    pub fn record_error(&mut self, mut error: HranaError) {
        if self.errors_memory.try_grow(error.message.len()).is_err() {
            error.message = error.message.chars().take(TRUNCATED_ERROR_CHARS_MAX).collect();
        }
        match (self.format, self.current_start.take()) {
            (ResultFormat::Pipeline, Some(start)) => {
                self.json.truncate(start);
                self.push("null");
            }
            (ResultFormat::Pipeline, None) => {
                self.push_separator();
                self.push("null");
            }
            (ResultFormat::Cursor, _) => {
                let step = self.outcomes.len();
                self.push(&format!("{{\"type\":\"step_error\",\"step\":{step},\"error\":"));
                error.write(&mut self.json);
                self.push("}\n");
            }
        }
        self.outcomes.push(Some(Err(error)));
    }

    fn push(&mut self, text: &str) {
        self.json.extend_from_slice(text.as_bytes());
    }

    fn push_separator(&mut self) {
        if self.format == ResultFormat::Pipeline && !self.outcomes.is_empty() {
            self.json.push(b',');
        }
    }

    /// Calls `write`. Discards its output and fails if the output does not fit in memory or
    /// the buffered results exceed [`RESULTS_BYTES_MAX`].
    fn try_write(&mut self, write: impl FnOnce(&mut Self)) -> Result<(), RowsError> {
        if self.json.len() > RESULTS_BYTES_MAX {
            return Err(RowsError::TooLarge);
        }
        self.json.begin_attempt();
        write(self);
        self.json.end_attempt().map_err(RowsError::OutOfMemory)
    }

    /// Begins a result if there is memory for its columns. Fails like [`Self::try_write`].
    fn try_begin_result(&mut self, columns: &Columns) -> Result<(), RowsError> {
        if columns.names.is_empty() {
            self.begin_result(columns);
            return Ok(());
        }
        let begun = self.try_write(|results| results.begin_result(columns));
        begun.inspect_err(|_| self.current_start = None)
    }

    /// Appends a row if there is memory for it. Fails like [`Self::try_write`].
    fn try_push_row(&mut self, cells: &[CellRef<'_>]) -> Result<(), RowsError> {
        self.try_write(|results| results.push_row(cells))
    }

    /// If `reserved` is an error, meaning that the output exceeded the memory budget or the size limit, records it as
    /// the current statement's error and stops the read.
    fn stop_if_too_large(&mut self, reserved: Result<(), RowsError>) -> ControlFlow<()> {
        let Err(error) = reserved else {
            return ControlFlow::Continue(());
        };
        self.record_error(HranaError::new("RESPONSE_TOO_LARGE", error.describe_for_read()));
        ControlFlow::Break(())
    }

    fn begin_result(&mut self, columns: &Columns) {
        self.rows = 0;
        self.push_separator();
        self.current_start = Some(self.json.len());
        match self.format {
            ResultFormat::Pipeline => self.push("{\"cols\":["),
            ResultFormat::Cursor => {
                let step = self.outcomes.len();
                self.push(&format!("{{\"type\":\"step_begin\",\"step\":{step},\"cols\":["));
            }
        }
        write_columns(&mut self.json, &columns.names, &columns.types);
        self.push(match self.format {
            ResultFormat::Pipeline => "],\"rows\":[",
            ResultFormat::Cursor => "]}\n",
        });
    }

    fn push_row(&mut self, cells: &[CellRef<'_>]) {
        let (start, end) = match (self.format, self.encoding) {
            (ResultFormat::Pipeline, _) if self.rows == 0 => ("[", "]"),
            (ResultFormat::Pipeline, _) => (",[", "]"),
            (ResultFormat::Cursor, RowEncoding::Standard) => ("{\"type\":\"row\",\"row\":[", "]}\n"),
            (ResultFormat::Cursor, RowEncoding::Plain) => ("[", "]\n"),
        };
        self.push(start);
        for (index, cell) in cells.iter().enumerate() {
            if index > 0 {
                self.json.push(b',');
            }
            match self.encoding {
                RowEncoding::Standard => write_standard_value(&mut self.json, *cell),
                RowEncoding::Plain => write_plain_value(&mut self.json, *cell),
            }
        }
        self.push(end);
        self.rows += 1;
    }
}

impl RowSink for ResultWriter {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let reserved = self.try_begin_result(columns);
        self.stop_if_too_large(reserved)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let reserved = self.try_push_row(cells);
        self.stop_if_too_large(reserved)
    }

    fn end(&mut self, end: ResultEnd, _: Duration) -> ControlFlow<()> {
        match end {
            ResultEnd::Complete => self.complete_result(ResultCounters::default()),
            ResultEnd::Failed(error) => {
                self.record_error(HranaError::from_sqlite(&error));
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    }
}

/// Appends the result of a batch.
pub fn write_batch_result(results: &ResultWriter, out: &mut OutputBuffer) {
    out.extend_from_slice(b"{\"step_results\":[");
    out.extend_from_slice(&results.json);
    out.extend_from_slice(b"],\"step_errors\":[");
    for (index, outcome) in results.outcomes.iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        match outcome {
            Some(Err(error)) => error.write(out),
            Some(Ok(())) | None => out.extend_from_slice(b"null"),
        }
    }
    out.extend_from_slice(b"],\"replication_index\":null}");
}

/// Appends a result's columns, without the enclosing brackets.
pub fn write_columns(out: &mut OutputBuffer, names: &[String], types: &[String]) {
    for (index, name) in names.iter().enumerate() {
        out.extend_from_slice(if index > 0 { b",{\"name\":" } else { b"{\"name\":" });
        push_string(out, name.as_bytes());
        out.extend_from_slice(b",\"decltype\":");
        match types.get(index).filter(|declared| !declared.is_empty()) {
            // The service reports types in lower case. Convert them to upper case, which most schemas use.
            Some(declared) => push_string(out, declared.to_uppercase().as_bytes()),
            None => out.extend_from_slice(b"null"),
        }
        out.push(b'}');
    }
}

fn write_standard_value(out: &mut OutputBuffer, cell: CellRef<'_>) {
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
                // A whole number keeps its `.0`, which clients use to recognize a double.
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

/// What is known about the effect of statements that ran as one atomic request.
#[derive(Debug)]
pub enum GroupOutcome {
    /// All statements succeeded, even if some of their results could not be returned.
    Applied,
    /// A statement or the request failed, and the request was rolled back.
    NotApplied,
    /// The statements may have taken effect. Contains the error to report.
    Unknown(HranaError),
}

/// Decodes the row stream of `count` queries into `results`. The queries after a failed query are reported as skipped.
pub async fn add_read_results(body: ResponseBody, count: usize, results: &mut ResultWriter) -> GroupOutcome {
    let end = results.outcomes.len() + count;
    if let Err(error) = decode_rows(body, results).await
        && results.outcomes.len() < end
    {
        results.record_error(error);
    }
    results.skip_until(end);
    if results.is_ok(end - 1) {
        GroupOutcome::Applied
    } else {
        GroupOutcome::NotApplied
    }
}

/// Decodes a row stream into `results`. Fails if the stream is truncated or the read as a whole failed.
async fn decode_rows(body: ResponseBody, results: &mut ResultWriter) -> Result<(), HranaError> {
    let mut chunks = match body {
        ResponseBody::Complete(bytes) => return Ok(add_read_chunk(&bytes, results).map(drop)?),
        ResponseBody::Stream(chunks) => chunks,
    };
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk?;
        if add_read_chunk(&chunk, results)? || !results.flush().await {
            break;
        }
    }
    Ok(())
}

/// Decodes one chunk of a row stream into `results`. Returns true if the read has ended or was stopped.
fn add_read_chunk(chunk: &[u8], results: &mut ResultWriter) -> Result<bool, Error> {
    // `run_cpu_bound` runs the closure inline if the size is below a threshold. Report one eighth of the real size, so
    // that chunks of normal size are decoded inline and only a chunk that contains a large row exceeds the threshold.
    let replayed = run_cpu_bound(chunk.len() as u64 / 8, || replay(chunk, results));
    match replayed.map_err(|malformed| Error::new(FailureKind::Failed, malformed.to_string()))? {
        ReplayProgress::More => Ok(false),
        ReplayProgress::Stopped => Ok(true),
        ReplayProgress::Ended(end) => end
            .error
            .map_or(Ok(true), |error| Err(Error::new(FailureKind::Rejected, error))),
    }
}

/// Adds the statement results in `reply` to `results`. `kinds` contains the kind of each statement in the request.
pub fn add_reply(reply: &WriteReply, kinds: &[StatementKind], results: &mut ResultWriter) -> GroupOutcome {
    if let Some(failure) = &reply.error {
        return add_request_failure(failure, reply.outcome(), kinds, results);
    }
    let end = results.outcomes.len() + kinds.len();
    let is_applied = reply.outcomes.iter().all(|result| result.error().is_none());
    // A statement is not rolled back just because its result cannot be encoded, so the error message must make clear
    // that the statement was executed.
    let effect = match (kinds, is_applied) {
        ([_, _, ..], true) if reply.index > 0 => {
            "the transaction was committed, but the rows of this statement could not be returned"
        }
        _ => "the statement was executed, but its rows could not be returned",
    };
    for (result, kind) in reply.outcomes.iter().zip(kinds) {
        if let Some(error) = result.error() {
            results.record_error(HranaError::from_sqlite(error));
        } else if let Err(error) = add_rows(result, results) {
            let message = format!("{effect}: {}; do not repeat a write", error.describe_for_write());
            results.record_error(HranaError::new("RESPONSE_TOO_LARGE", message));
        } else {
            results.complete_result(reported_counters(kind, result));
        }
    }
    results.skip_until(end);
    if is_applied {
        GroupOutcome::Applied
    } else {
        GroupOutcome::NotApplied
    }
}

/// Begins a result and adds its rows. Fails like [`ResultWriter::try_write`].
fn add_rows(result: &StatementResult, results: &mut ResultWriter) -> Result<(), RowsError> {
    let Some(OutcomeKind::Rows(rows)) = &result.kind else {
        return results.try_begin_result(&Columns::default());
    };
    let (columns, mut rows) = rows.read().map_err(RowsError::Malformed)?;
    results.try_begin_result(&columns)?;
    while let Some(cells) = rows.next_row().map_err(RowsError::Malformed)? {
        results.try_push_row(cells)?;
    }
    Ok(())
}

/// Returns only the counters that this kind of statement sets. For example, after an UPDATE, SQLite's
/// `last_insert_rowid()` still has the value from an earlier INSERT.
fn reported_counters(kind: &StatementKind, result: &StatementResult) -> ResultCounters {
    match (kind, result.counters) {
        (StatementKind::Insert | StatementKind::UpdateOrDelete, Some(counters)) => ResultCounters {
            rows: counters.changes,
            rowid: counters.reported_rowid().filter(|_| *kind == StatementKind::Insert),
            is_rowid_withheld: counters.reported_rowid().is_none(),
        },
        _ => ResultCounters::default(),
    }
}

/// Adds an outcome for each statement of a request that was appended to the Raft log, but whose reply contains only
/// `failure` instead of statement results.
fn add_request_failure(
    failure: &RequestFailure,
    outcome: ReplyOutcome,
    kinds: &[StatementKind],
    results: &mut ResultWriter,
) -> GroupOutcome {
    if let Some(summary) = &failure.summary {
        let end = results.outcomes.len() + kinds.len();
        for (_, kind) in kinds
            .iter()
            .enumerate()
            .filter(|(position, _)| summary.has_succeeded(*position))
        {
            results.results_not_kept.push(results.outcomes.len());
            match kind {
                StatementKind::Control(_) => results.push_empty_result(),
                _ => results.record_error(HranaError::new("RESPONSE_TOO_LARGE", &failure.message)),
            }
        }
        let Some(error) = &summary.first_error else {
            return GroupOutcome::Applied;
        };
        results.record_error(HranaError::from_sqlite(error));
        results.skip_until(end);
        return GroupOutcome::NotApplied;
    }
    let kind = match outcome {
        ReplyOutcome::Evicted | ReplyOutcome::KeyExpired => FailureKind::Unknown,
        _ => FailureKind::Rejected,
    };
    let error = Error {
        sqlite_code: failure.sqlite_code,
        ..Error::new(kind, &failure.message)
    };
    add_request_error(error, kinds, results)
}

/// Records `error` for a request that failed as a whole. If the request may have been applied, every statement receives
/// the error. Otherwise the first statement receives it, and the others are reported as skipped.
pub fn add_request_error(error: Error, kinds: &[StatementKind], results: &mut ResultWriter) -> GroupOutcome {
    if error.outcome() == WriteOutcome::Unknown {
        // No statement may be reported as skipped, because all of them may have run.
        let error = HranaError::from(error);
        kinds.iter().for_each(|_| results.record_error(error.clone()));
        return GroupOutcome::Unknown(error);
    }
    let end = results.outcomes.len() + kinds.len();
    results.record_error(error.into());
    results.skip_until(end);
    GroupOutcome::NotApplied
}

/// Evaluates a step's condition against the outcomes of the preceding steps.
pub fn evaluate_condition(condition: &StepCondition, results: &ResultWriter, is_autocommit: bool) -> bool {
    match condition {
        StepCondition::Ok(step) => results.has_succeeded(*step),
        StepCondition::Error(step) => !results.has_succeeded(*step),
        StepCondition::Not(inner) => !evaluate_condition(inner, results, is_autocommit),
        StepCondition::And(all) => all
            .iter()
            .all(|inner| evaluate_condition(inner, results, is_autocommit)),
        StepCondition::Or(any) => any
            .iter()
            .any(|inner| evaluate_condition(inner, results, is_autocommit)),
        StepCondition::IsAutocommit => is_autocommit,
    }
}
