//! Incrementally encodes statement results as JSON.
//!
//! [`JsonRowEncoder`] is the [`ResultEncoder`] for reads. It wraps a [`ResultsWriter`], which also encodes the results
//! of writes, so a result has the same format for reads and writes.
//!
//! ```text
//!  {"results":[ element, element … ],"error":…,"time":…,"sequence_number":…,"raft_index":…,"code":…}
//! ```
//!
//! Each statement produces one *element* of the `results` array. [`RowSink::columns`] opens the element, the column
//! names and types are written when the first row arrives, and [`RowSink::end`] closes the element.
//!
//! A statement can fail partway through, e.g. with an integer overflow in row 100,000. If no part of its element has
//! been sent, the writer discards the partial element and writes only the error. Otherwise the writer closes the open
//! arrays and appends the error after the rows.
//!
//! Invariants:
//!
//! * A read keeps at most one chunk of output and one row in memory (invariant D12).
//! * The output sent so far is always a prefix of a valid document, regardless of later errors.

use std::borrow::Cow;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use memory::{Exhausted, OutputBuffer, Share};
use protocol::error::{SQLITE_INTERRUPT, SQLITE_RANGE, SqlError, code_name};
use protocol::request::{OutcomeKind, ResultSet, StatementResult, WriteCounters, WriteReply};
use protocol::rows::{CellRef, Columns, MalformedRows, ReadEnd, ResultEnd, RowSink};
use service::read::CHUNK_BYTES;
use service::{EncodeError, ResultEncoder};

use crate::json::large_row::{LargeRow, ValueFormat};
use crate::json::writer::{self, JsonWriter, Mark, Pretty, push_string};

#[cfg(test)]
mod tests;

/// Response formatting options from the query string.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResponseStyle {
    /// Indent with four spaces.
    pub pretty: bool,
    /// Include `time` in every element and at the top level.
    pub timings: bool,
    /// Encode rows as objects.
    pub associative: bool,
    /// Encode BLOBs as arrays of integers.
    pub blob_array: bool,
    /// Name columns as `table.column`.
    pub qualify_columns: bool,
    /// Include `raft_index` at the top level.
    pub raft_index: bool,
    /// Return dates as stored, instead of converting them to rqlite's format.
    pub stored_dates: bool,
    /// Encode every value according to its SQLite storage class (e.g. INTEGER or BLOB) and ignore its column's declared
    /// type, so that the client can reproduce the value exactly.
    pub stored_values: bool,
    /// Replace invalid UTF-8 in text, instead of encoding it as a BLOB or, with `stored_values`, failing the statement.
    pub lossy_text: bool,
    /// Include `sqlite_code` with each SQL error. rqlite has no such field, and some of its clients reject it.
    pub sqlite_code: bool,
    /// The members of a failed statement's element.
    pub errors: ErrorMembers,
}

/// The members with which an element reports an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ErrorMembers {
    /// Only `error`, which is the message.
    V1,
    /// Only `error_v2`, which is an object with the message and SQLite's result codes.
    V2,
    /// `error` and `error_v2`.
    #[default]
    Both,
}

/// Determines the JSON shape of the `results` element for a statement that could not be prepared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElementShape {
    /// `/db/query`: the element has the shape of a query result, so it includes `"rows":[]` in the associative format.
    Query,
    /// `/db/execute` and `/db/request`: the element contains only the error.
    Mixed,
}

/// The top-level fields that follow `results` in a response.
#[derive(Clone, Debug, Default)]
pub struct ResponseTail {
    /// The error message, if the whole request failed.
    pub error: Option<String>,
    /// A machine-readable code for `error`.
    pub code: Option<Cow<'static, str>>,
    /// SQLite's extended result code if `error` is a SQL error; otherwise 0.
    pub sqlite_code: i32,
    /// Wall-clock duration of the request. It is reported as `time` if the client set the `timings` parameter.
    pub elapsed: Duration,
    /// The sequence number of a queued write, or 0 for other requests.
    pub sequence: u64,
    /// The request's log index. It is reported as `raft_index` if the client set that parameter and the index is not 0.
    pub index: u64,
}

/// Encodes the results of one request.
#[derive(Debug)]
pub struct ResultsWriter {
    json: JsonWriter,
    style: ResponseStyle,
    shape: ElementShape,
    element: Option<Element>,
    /// The warnings that have not been written yet; see [`Self::with_warnings`].
    warnings: std::vec::IntoIter<Option<String>>,
    /// The large text and BLOB values of the last row in `json`. That row contains only placeholders for them, and they
    /// are encoded one chunk at a time as the output is sent.
    large_row: Option<LargeRow>,
}

/// Encodes the response to a read as its rows arrive.
#[derive(Debug)]
pub struct JsonRowEncoder {
    results: ResultsWriter,
    began: Instant,
    /// Whether the result of the visible index query, which precedes the client's results, is still pending.
    is_visible_index_pending: bool,
    visible_index: Option<u64>,
}

/// The statement result that is being written.
#[derive(Debug)]
struct Element {
    columns: Vec<Column>,
    /// The position where the element starts, for rewinding after an error. `None` once part of the element has been
    /// sent.
    mark: Option<Mark>,
    has_rows: bool,
    /// The error for a value that cannot be encoded. It fails only this statement.
    error: Option<SqlError>,
}

impl ResultsWriter {
    /// Starts a response.
    pub fn new(style: ResponseStyle, shape: ElementShape) -> Self {
        let mut json = JsonWriter::new(Pretty::from(style.pretty));
        json.begin_object();
        json.key("results").begin_array();
        Self {
            json,
            style,
            shape,
            element: None,
            warnings: Vec::new().into_iter(),
            large_row: None,
        }
    }

    /// Sets the `warning` fields of the results. Each successful result that has no columns takes the next item of
    /// `warnings`, where `None` means no warning.
    #[must_use]
    pub fn with_warnings(self, warnings: Vec<Option<String>>) -> Self {
        let warnings = warnings.into_iter();
        Self { warnings, ..self }
    }

    /// Writes one element for each statement result in `reply`.
    ///
    /// # Errors
    ///
    /// Fails if the output does not fit in memory. The writer must then be discarded.
    pub fn write_reply(&mut self, reply: &WriteReply) -> Result<(), Exhausted> {
        self.json.out.begin_attempt();
        let _ = reply
            .outcomes
            .iter()
            .try_for_each(|outcome| self.write_outcome(outcome));
        self.json.out.end_attempt()
    }

    /// Writes the results of `count` statements that the failure of the last result in `reply` has rolled back. Every
    /// result is an error, because rqlite's clients judge each statement by its own result. Fails like
    /// [`Self::write_reply`].
    pub fn write_rolled_back_reply(&mut self, reply: &WriteReply, count: usize) -> Result<(), Exhausted> {
        let Some(cause) = reply.outcomes.last().and_then(StatementResult::error) else {
            return self.write_reply(reply);
        };
        // A timeout belongs to the request, and not to one statement.
        let is_timeout = cause.code == SQLITE_INTERRUPT;
        let consequence = cause.for_rolled_back_statement();
        self.json.out.begin_attempt();
        for number in 1..=count {
            let error = if number == reply.outcomes.len() || is_timeout {
                cause
            } else {
                &consequence
            };
            let _ = self.end(ResultEnd::Failed(error.clone()), Duration::ZERO);
        }
        self.json.out.end_attempt()
    }

    /// Adds an element that repeats the error of the whole request, because many rqlite clients check only the elements.
    pub fn repeat_request_error(&mut self, error: SqlError) {
        let _ = self.end(ResultEnd::Failed(error), Duration::ZERO);
    }

    /// Completes the response and returns the output that `Self::take_output` has not already returned.
    pub fn finish(mut self, tail: &ResponseTail) -> Bytes {
        self.json.end_array();
        self.write_trailing_fields(tail);
        self.json.end_object();
        self.json.out.take()
    }

    fn write_trailing_fields(&mut self, tail: &ResponseTail) {
        if let Some(error) = &tail.error {
            self.json.key("error").string(error);
            self.write_sqlite_code(tail.sqlite_code);
        }
        self.write_time(tail.elapsed);
        if tail.sequence > 0 {
            self.json.key("sequence_number").integer(tail.sequence);
        }
        if self.style.raft_index && tail.index > 0 {
            self.json.key("raft_index").integer(tail.index);
        }
        if let Some(code) = &tail.code {
            self.json.key("code").string(code.as_bytes());
        }
    }

    /// Writes the members of an element that report `error`.
    fn write_error(&mut self, error: &SqlError) {
        let json = &mut self.json;
        if self.style.errors != ErrorMembers::V2 {
            json.key("error").string(&error.message);
        }
        if self.style.errors != ErrorMembers::V1 {
            json.key("error_v2").begin_object();
            json.key("message").string(&error.message);
            // rqlite's clients expect no code for a timeout or a binding error.
            if !matches!(error.code, 0 | SQLITE_INTERRUPT | SQLITE_RANGE) {
                json.key("sqlite").begin_object();
                json.key("code").integer(error.primary_code());
                json.key("extended_code").integer(error.code);
                json.end_object();
            }
            json.end_object();
        }
        self.write_sqlite_code(error.code);
    }

    /// Writes the name of SQLite's result code, if the client requested it and `code` is not 0.
    fn write_sqlite_code(&mut self, code: i32) {
        if self.style.sqlite_code && code != 0 {
            self.json.key("sqlite_code").string(code_name(code));
        }
    }

    fn write_time(&mut self, elapsed: Duration) {
        if self.style.timings && !elapsed.is_zero() {
            self.json.key("time").seconds(elapsed);
        }
    }

    fn write_outcome(&mut self, result: &StatementResult) -> ControlFlow<()> {
        let elapsed = Duration::from_nanos(result.elapsed_ns);
        match &result.kind {
            Some(OutcomeKind::Changes(changes)) => self.write_change_counters(*changes, elapsed),
            Some(OutcomeKind::Rows(rows)) => self.write_rows(rows, elapsed),
            Some(OutcomeKind::Error(error)) => self.end(ResultEnd::Failed(error.clone()), Duration::ZERO),
            // The result is of a kind that only a newer Quorlite version knows. Report it as an empty result.
            None => self.write_change_counters(WriteCounters::default(), elapsed),
        }
    }

    fn write_warning(&mut self) {
        if let Some(warning) = self.warnings.next().flatten() {
            self.json.key("warning").string(warning);
        }
    }

    fn write_change_counters(&mut self, counters: WriteCounters, elapsed: Duration) -> ControlFlow<()> {
        self.json.begin_object();
        for (key, value) in [
            ("last_insert_id", counters.last_insert_id),
            ("rows_affected", counters.rows_affected),
        ] {
            if value != 0 {
                self.json.key(key).integer(value);
            }
        }
        if counters.is_rowid_withheld {
            self.json.key("row_id_withheld").boolean(true);
        }
        self.write_time(elapsed);
        if self.style.associative {
            self.json.key("rows").null();
        }
        self.write_warning();
        self.json.end_object();
        ControlFlow::Continue(())
    }

    fn write_rows(&mut self, result_set: &ResultSet, elapsed: Duration) -> ControlFlow<()> {
        let error = match self.write_columns_and_rows(result_set) {
            Ok(flow) => {
                flow?;
                result_set.error.clone()
            }
            Err(malformed) => Some(SqlError::new(format!("the statement was executed: {malformed}"))),
        };
        self.end(error.map_or(ResultEnd::Complete, ResultEnd::Failed), elapsed)
    }

    fn write_columns_and_rows(&mut self, result_set: &ResultSet) -> Result<ControlFlow<()>, MalformedRows> {
        let (columns, mut rows) = result_set.read()?;
        let mut flow = self.columns(&columns);
        while flow.is_continue()
            && let Some(cells) = rows.next_row()?
        {
            flow = self.row(cells);
        }
        Ok(flow)
    }

    /// Writes the column names and types. Call this only when the first row has arrived or the result has ended without
    /// rows, because a column without a declared type reports the type of its first value.
    fn write_header(&mut self, columns: &[Column], first: Option<&[CellRef<'_>]>) {
        let cell = |at: usize| first.and_then(|cells| cells.get(at));
        if self.style.associative {
            if !columns.is_empty() {
                self.json.key("types").begin_object();
                for at in column_order(columns) {
                    self.json.encoded_key(&columns[*at].key);
                    self.json.string(columns[*at].type_name(cell(*at)));
                }
                self.json.end_object();
            }
            self.json.key("rows").begin_array();
            return;
        }
        if !columns.is_empty() {
            self.json.key("columns").begin_array();
            columns.iter().for_each(|column| self.json.raw(&column.key));
            self.json.end_array();
            self.json.key("types").begin_array();
            for (at, column) in columns.iter().enumerate() {
                self.json.string(column.type_name(cell(at)));
            }
            self.json.end_array();
        }
        if first.is_some() {
            self.json.key("values").begin_array();
        }
    }

    fn write_row(&mut self, columns: &[Column], cells: &[CellRef<'_>]) -> Result<(), SqlError> {
        if self.style.associative {
            self.json.begin_object();
            for at in column_order(columns) {
                let column = &columns[*at];
                self.json.encoded_key(&column.key);
                self.write_cell(column, cells[*at])?;
            }
            self.json.end_object();
            return Ok(());
        }
        self.json.begin_array();
        for (column, cell) in columns.iter().zip(cells) {
            self.write_cell(column, *cell)?;
        }
        self.json.end_array();
        Ok(())
    }

    /// Writes one value according to its storage class and its column's declared type. After an error, the writer may
    /// contain partial output.
    fn write_cell(&mut self, column: &Column, cell: CellRef<'_>) -> Result<(), SqlError> {
        let json = &mut self.json;
        let style = self.style;
        let is_utf8 = |bytes| str::from_utf8(bytes).is_ok();
        match cell {
            CellRef::Null => json.null(),
            CellRef::Integer(value) if column.is_boolean => json.boolean(value > 0),
            CellRef::Integer(value)
                if column.is_time
                    && let Some(time) = writer::format_integer_timestamp(value) =>
            {
                json.string(time)
            }
            CellRef::Integer(value) => json.integer(value),
            CellRef::Real(value) if style.stored_values => json.value(|out| push_stored_real(out, value)),
            CellRef::Real(value) => json.value(|out| writer::push_float(out, value)),
            CellRef::Text(text) if style.stored_values && !style.lossy_text && !is_utf8(text) => {
                let name = &column.name;
                let hint = "cast the column to BLOB, or use a SQL dump";
                return Err(SqlError::with_code(
                    0,
                    format!("column {name} contains text that is not valid UTF-8; {hint}"),
                ));
            }
            CellRef::Text(text)
                if column.is_time
                    && let Some(time) = writer::format_text_timestamp(text) =>
            {
                json.string(time)
            }
            CellRef::Text(text) if style.lossy_text || is_utf8(text) => self.write_bytes(text, ValueFormat::String),
            CellRef::Blob(bytes) if column.is_text && is_utf8(bytes) => self.write_bytes(bytes, ValueFormat::String),
            // A JSON string would replace the invalid bytes, and could make different values equal.
            CellRef::Text(bytes) | CellRef::Blob(bytes) if style.blob_array => {
                self.write_bytes(bytes, ValueFormat::ByteArray)
            }
            CellRef::Text(bytes) | CellRef::Blob(bytes) => self.write_bytes(bytes, ValueFormat::Base64),
        }
        Ok(())
    }

    #[inline]
    fn write_bytes(&mut self, bytes: &[u8], format: ValueFormat) {
        let json = &mut self.json;
        match (&mut self.large_row, format) {
            (Some(row), _) => row.defer(json, bytes, format),
            (None, ValueFormat::String) => json.string(bytes),
            (None, ValueFormat::Base64) => json.value(|out| writer::push_base64(out, &STANDARD, bytes)),
            (None, ValueFormat::ByteArray) => {
                json.begin_array();
                bytes.iter().for_each(|byte| json.integer(*byte));
                json.end_array();
            }
        }
    }

    fn close_successful_element(&mut self, element: Element, elapsed: Duration) {
        if !element.has_rows {
            self.write_header(&element.columns, None);
        }
        if element.has_rows || self.style.associative {
            self.json.end_array();
        }
        self.write_time(elapsed);
        if element.columns.is_empty() {
            self.write_warning();
        }
        self.json.end_object();
    }

    fn close_failed_element(&mut self, element: Element, error: &SqlError, elapsed: Duration) {
        match element.mark {
            Some(mark) => {
                self.json.rewind(mark);
                self.json.begin_object();
                self.write_empty_rows();
            }
            None if element.has_rows => self.json.end_array(),
            None => self.write_empty_rows(),
        }
        self.write_error(error);
        self.write_time(elapsed);
        self.json.end_object();
    }

    fn write_empty_rows(&mut self) {
        if self.style.associative {
            self.json.key("rows").begin_array();
            self.json.end_array();
        }
    }

    /// Takes the output written so far for sending. The writer can no longer rewind into that output.
    fn take_output(&mut self) -> Bytes {
        if let Some(element) = &mut self.element {
            element.mark = None;
        }
        if let Some(row) = &mut self.large_row {
            let (chunk, is_last) = row.render_chunk(&self.json.out);
            if is_last {
                self.large_row = None;
                self.json.out.truncate(0);
            }
            return chunk;
        }
        // The next chunk is likely to be the same size, so preallocate it.
        let length = self.json.out.len().min(2 * CHUNK_BYTES);
        let next = OutputBuffer::new(Share::Results, length + length / 8);
        std::mem::replace(&mut self.json.out, next).take()
    }

    /// Writes a row. If a value cannot be encoded, discards the partially written row and records the error.
    fn add_row(&mut self, element: &mut Element, cells: &[CellRef<'_>]) {
        if !element.has_rows {
            self.write_header(&element.columns, Some(cells));
            element.has_rows = true;
        }
        let mark = self.json.mark();
        if let Err(error) = self.write_row(&element.columns, cells) {
            self.json.rewind(mark);
            self.large_row = None;
            element.error = Some(error);
        }
    }
}

impl RowSink for ResultsWriter {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let mark = Some(self.json.mark());
        self.json.begin_object();
        self.element = Some(Element {
            columns: Column::from_columns(columns, self.style),
            mark,
            has_rows: false,
            error: None,
        });
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let Some(mut element) = self.element.take() else {
            return ControlFlow::Break(());
        };
        if element.error.is_none() {
            self.add_row(&mut element, cells);
        }
        self.element = Some(element);
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        match (self.element.take(), end) {
            (Some(mut element), end) => match (element.error.take(), end) {
                (None, ResultEnd::Complete) => self.close_successful_element(element, elapsed),
                (Some(error), _) | (None, ResultEnd::Failed(error)) => {
                    self.close_failed_element(element, &error, elapsed)
                }
            },
            (None, end) => {
                self.json.begin_object();
                if self.shape == ElementShape::Query {
                    self.write_empty_rows();
                }
                if let ResultEnd::Failed(error) = end {
                    self.write_error(&error);
                }
                self.json.end_object();
            }
        }
        ControlFlow::Continue(())
    }
}

impl JsonRowEncoder {
    /// Starts the response to a read whose request arrived at `began`.
    pub fn new(style: ResponseStyle, shape: ElementShape, began: Instant) -> Self {
        Self {
            results: ResultsWriter::new(style, shape),
            began,
            is_visible_index_pending: false,
            visible_index: None,
        }
    }

    /// Makes the encoder treat the first result as the result of the visible index query. That result is omitted from
    /// `results`, and its value is reported as `raft_index`.
    #[must_use]
    pub fn with_visible_index(mut self) -> Self {
        self.is_visible_index_pending = true;
        self.results.style.raft_index = true;
        self
    }

    /// Adds warnings; see [`ResultsWriter::with_warnings`].
    #[must_use]
    pub fn with_warnings(self, warnings: Vec<Option<String>>) -> Self {
        let results = self.results.with_warnings(warnings);
        Self { results, ..self }
    }
}

impl RowSink for JsonRowEncoder {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        if self.is_visible_index_pending {
            return ControlFlow::Continue(());
        }
        self.results.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        if self.is_visible_index_pending
            && let [CellRef::Integer(index)] = cells
        {
            self.visible_index = u64::try_from(*index).ok();
            return ControlFlow::Continue(());
        }
        self.results.row(cells)
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        if std::mem::take(&mut self.is_visible_index_pending) {
            return ControlFlow::Continue(());
        }
        self.results.end(end, elapsed)
    }
}

impl ResultEncoder for JsonRowEncoder {
    fn has_full_chunk(&self) -> bool {
        self.results.json.out.len() >= CHUNK_BYTES || self.results.large_row.is_some()
    }

    fn large_row(&mut self, cells: &[CellRef<'_>], bytes: usize) -> Result<ControlFlow<()>, Exhausted> {
        // The rows that follow an encoding error are ignored.
        if self
            .results
            .element
            .as_ref()
            .is_some_and(|element| element.error.is_none())
        {
            self.results.large_row = Some(LargeRow::new(Share::Results.reserve(bytes)?));
        }
        Ok(self.row(cells))
    }

    fn take(&mut self) -> Bytes {
        self.results.take_output()
    }

    fn finish(mut self, end: ReadEnd) -> Result<Bytes, EncodeError> {
        if let Some(error) = &end.error {
            self.results.repeat_request_error(SqlError::with_code(0, error));
        }
        Ok(self.results.finish(&ResponseTail {
            error: end.error,
            elapsed: self.began.elapsed(),
            index: self.visible_index.unwrap_or(end.index),
            ..ResponseTail::default()
        }))
    }
}

/// Appends a REAL in a form that cannot be mistaken for an INTEGER. Infinity is written as in SQLite's `quote()`.
pub(super) fn push_stored_real(out: &mut OutputBuffer, value: f64) {
    if !value.is_finite() {
        return out.extend_from_slice(if value < 0.0 { b"-9.0e+999" } else { b"9.0e+999" });
    }
    let start = out.len();
    writer::push_float(out, value);
    if !out[start..].iter().any(|byte| b".e".contains(byte)) {
        out.extend_from_slice(b".0");
    }
}

/// Appends a value as plain JSON, or as an object if JSON has no exact form for it. A number is a REAL if and only if it
/// has a decimal point or an exponent.
pub(crate) fn write_plain_value(out: &mut OutputBuffer, cell: CellRef<'_>) {
    let mut write_bytes = |start: &[u8], bytes| {
        out.extend_from_slice(start);
        writer::push_base64(out, &STANDARD, bytes);
        out.push(b'}');
    };
    match cell {
        CellRef::Blob(bytes) => write_bytes(b"{\"blob\":", bytes),
        CellRef::Text(text) if str::from_utf8(text).is_err() => write_bytes(b"{\"text\":", text),
        CellRef::Text(text) => push_string(out, text),
        CellRef::Null => out.extend_from_slice(b"null"),
        CellRef::Integer(value) => out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes()),
        CellRef::Real(value) if value.is_finite() => {
            out.extend_from_slice(zmij::Buffer::new().format_finite(value).as_bytes());
        }
        // SQLite has no NaN, so the value is an infinity.
        CellRef::Real(value) if value < 0.0 => out.extend_from_slice(b"{\"real\":\"-Infinity\"}"),
        CellRef::Real(_) => out.extend_from_slice(b"{\"real\":\"Infinity\"}"),
    }
}

#[derive(Debug)]
struct Column {
    /// The column's name as a JSON string, qualified with the table name if requested.
    key: OutputBuffer,
    /// The same name as `key`, without JSON quoting and escaping.
    name: String,
    /// The declared type in lowercase, or an empty string if there is none.
    declared: String,
    /// Whether integers are encoded as booleans.
    is_boolean: bool,
    /// Whether integers and strings are converted to rqlite's timestamp format.
    is_time: bool,
    /// Whether BLOBs are encoded as text if they are valid UTF-8.
    is_text: bool,
    /// The order of all columns in the associative format; see [`column_order`]. Stored only in the first column.
    order: Vec<usize>,
}

impl Column {
    /// Builds the columns of a result, without the conversions that `style` disables.
    fn from_columns(columns: &Columns, style: ResponseStyle) -> Vec<Self> {
        let mut all: Vec<Self> = columns
            .names
            .iter()
            .enumerate()
            .map(|(at, name)| {
                let table = columns.tables.get(at).map_or("", String::as_str);
                let declared = columns.types.get(at).map_or("", String::as_str);
                let mut column = Self::new(name, table, declared);
                column.is_time &= !style.stored_dates;
                column.is_boolean &= !style.stored_values;
                column.is_text &= !style.stored_values;
                column
            })
            .collect();
        let order = positions_sorted_by_name(&all);
        if let Some(first) = all.first_mut() {
            first.order = order;
        }
        all
    }

    /// Returns the type to report: the declared type, or else the type of the value in the first row.
    fn type_name(&self, first: Option<&CellRef<'_>>) -> &str {
        if !self.declared.is_empty() {
            return &self.declared;
        }
        match first {
            Some(CellRef::Integer(_)) => "integer",
            Some(CellRef::Real(_)) => "real",
            Some(CellRef::Text(_) | CellRef::Blob(_)) => "text",
            Some(CellRef::Null) | None => "",
        }
    }

    fn new(name: &str, table: &str, declared: &str) -> Self {
        let name = match table {
            "" => name.to_owned(),
            table => format!("{table}.{name}"),
        };
        let mut key = OutputBuffer::new(Share::Results, name.len() + 2);
        push_string(&mut key, name.as_bytes());
        Self {
            key,
            name,
            declared: declared.to_owned(),
            is_boolean: declared == "boolean",
            is_time: matches!(declared, "date" | "datetime" | "timestamp"),
            is_text: is_text_type(declared),
            order: Vec::new(),
        }
    }
}

/// Returns the column positions sorted by name. For duplicate names, only the last column is included.
fn column_order(columns: &[Column]) -> &[usize] {
    columns.first().map_or(&[], |first| &first.order)
}

fn positions_sorted_by_name(columns: &[Column]) -> Vec<usize> {
    // Starting in reverse order makes the stable sort and `dedup_by` keep the last column with each name.
    let mut order: Vec<usize> = (0..columns.len()).rev().collect();
    order.sort_by(|a, b| columns[*a].name.cmp(&columns[*b].name));
    order.dedup_by(|next, kept| columns[*next].name == columns[*kept].name);
    order
}

/// Checks whether BLOBs in a column of the declared type are encoded as text.
fn is_text_type(declared: &str) -> bool {
    const TEXT_TYPE_PREFIXES: [&str; 6] = [
        "varchar",
        "varying character",
        "nchar",
        "native character",
        "nvarchar",
        "clob",
    ];
    matches!(declared, "" | "text" | "json") || TEXT_TYPE_PREFIXES.iter().any(|prefix| declared.starts_with(prefix))
}
