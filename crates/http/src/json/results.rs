//! Writes the answers of the data endpoints piece by piece: envelope, elements, rows.
//!
//! [`JsonRows`] is the [`Encoder`] for reads. The replies of writes go through the same [`Results`], so that a result looks
//! the same in both.
//!
//! ```text
//!  {"results":[ element, element … ],"error":…,"time":…,"sequence_number":…,"raft_index":…,"code":…}
//!               │
//!               └── begun at `columns`, rows at the first row, closed at `end`;
//!                   fails while none of it has left: rewound and written as its error alone
//!                   fails later: its arrays are closed, and its error comes after them
//! ```
//!
//! Invariants:
//! * No more than one chunk and one row is held in memory (D12).
//! * What has left is the beginning of a valid document, whatever happens next.

use std::borrow::Cow;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use base64::engine::general_purpose::STANDARD;
use command::request::{Changes, OutcomeKind, Rows, StatementResult, WriteReply};
use command::rows::{CellRef, Columns, End, ReadEnd, RowSink};
use service::read::{CHUNK_BYTES, COLUMNS_FACTOR};
use service::{Encoder, HeldMemory, Unencodable};

use crate::json::writer::{self, Mark, OutOfRange, Pretty, Writer, push_string};

#[cfg(test)]
mod tests;

/// The query for the last entry that the snapshot of a read shows.
pub const SHOWN_INDEX: &str = "SELECT idx FROM sqlite_quorlite";

/// The format of an answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Style {
    /// Indented by four blanks.
    pub pretty: bool,
    /// `time` in every element and at the top.
    pub timings: bool,
    /// Rows as objects.
    pub associative: bool,
    /// BLOBs as arrays of integers.
    pub blob_array: bool,
    /// Columns as `table.column`.
    pub qualify_columns: bool,
    /// `raft_index` at the top.
    pub raft_index: bool,
    /// Dates as they are stored, and not in rqlite's form.
    pub stored_dates: bool,
}

/// The form of the elements of failed reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// `/db/query`: always a query result.
    Query,
    /// `/db/execute`, `/db/request`: a statement that could not be prepared is an error alone.
    Mixed,
}

/// The members of an answer that follow the results.
#[derive(Clone, Debug, Default)]
pub struct Tail {
    /// The request failed as a whole.
    pub error: Option<String>,
    /// A machine-readable word for that failure.
    pub code: Option<Cow<'static, str>>,
    /// Wall time of the request; shown with `timings`.
    pub elapsed: Duration,
    /// The number of a queued write; 0 for what is not queued.
    pub sequence: u64,
    /// The log index of the request; shown with `raft_index`, unless it is 0.
    pub index: u64,
}

/// Writes one answer.
#[derive(Debug)]
pub struct Results {
    json: Writer,
    style: Style,
    form: Form,
    element: Option<Element>,
    /// Set once a part of the answer was taken.
    has_left: bool,
    /// The error for a value that JSON cannot hold.
    unencodable: Option<Unencodable>,
    /// Warnings of the next elements without rows; see [`Self::with_warnings`].
    warnings: std::vec::IntoIter<Option<String>>,
    /// The text of a reply, which is in memory as a whole.
    reply_memory: HeldMemory,
    /// Whether [`Self::reply`] has stopped because the memory for reads is used up. The answer must not be finished then.
    pub lacks_memory: bool,
}

/// Writes the answer to a read whose request came at `began`.
#[derive(Debug)]
pub struct JsonRows {
    results: Results,
    began: Instant,
    /// Whether the result of [`SHOWN_INDEX`] is still to come, before those of the client.
    awaits_index: bool,
    shown_index: Option<u64>,
}

/// The element that is being written.
#[derive(Debug)]
struct Element {
    columns: Vec<Column>,
    /// The position where the element begins; `None` once a part of the element has left.
    mark: Option<Mark>,
    has_rows: bool,
    failed: Option<String>,
}

impl Results {
    /// Begins an answer.
    pub fn new(style: Style, form: Form) -> Self {
        let mut json = Writer::new(Pretty::from(style.pretty));
        json.begin_object();
        json.key("results");
        json.begin_array();
        Self {
            json,
            style,
            form,
            element: None,
            has_left: false,
            unencodable: None,
            warnings: Vec::new().into_iter(),
            reply_memory: HeldMemory::default(),
            lacks_memory: false,
        }
    }

    /// Adds a `warning` to the elements whose statements have no rows, one after the other.
    #[must_use]
    pub fn with_warnings(self, warnings: Vec<Option<String>>) -> Self {
        let warnings = warnings.into_iter();
        Self { warnings, ..self }
    }

    /// Writes the elements of a reply.
    pub fn reply(&mut self, reply: &WriteReply) {
        for outcome in &reply.outcomes {
            if self.outcome(outcome).is_break() {
                return;
            }
        }
    }

    /// Ends the answer, and returns the part that was not taken yet.
    ///
    /// # Errors
    ///
    /// [`Unencodable`], as long as nothing was taken.
    pub fn finish(mut self, tail: &Tail) -> Result<Vec<u8>, Unencodable> {
        if let Some(unencodable) = self.unencodable.take() {
            if !self.has_left {
                return Err(unencodable);
            }
            if let Some(element) = self.element.take() {
                self.close_failed(element, &unencodable.to_string(), Duration::ZERO);
            }
        }
        self.json.end_array();
        self.write_tail(tail);
        self.json.end_object();
        Ok(self.json.out)
    }

    fn write_tail(&mut self, tail: &Tail) {
        if let Some(error) = &tail.error {
            self.json.key("error");
            self.json.string(error);
        }
        self.write_time(tail.elapsed);
        if tail.sequence > 0 {
            self.json.key("sequence_number");
            self.json.integer(tail.sequence);
        }
        if self.style.raft_index && tail.index > 0 {
            self.json.key("raft_index");
            self.json.integer(tail.index);
        }
        if let Some(code) = &tail.code {
            self.json.key("code");
            self.json.string(code.as_bytes());
        }
    }

    fn write_time(&mut self, elapsed: Duration) {
        if self.style.timings && !elapsed.is_zero() {
            self.json.key("time");
            self.json.value(|out| writer::push(out, writer::seconds(elapsed)));
        }
    }

    fn outcome(&mut self, outcome: &StatementResult) -> ControlFlow<()> {
        let elapsed = Duration::from_nanos(outcome.elapsed_ns);
        match &outcome.kind {
            Some(OutcomeKind::Changes(changes)) => self.changes(*changes, elapsed),
            Some(OutcomeKind::Rows(rows)) => self.rows(rows, elapsed),
            Some(OutcomeKind::Error(text)) => {
                self.count_reply(writer::string_bytes_max(text.as_bytes()))?;
                self.end(End::Failed(text.clone()), Duration::ZERO)
            }
            // This kind of result comes from a newer release.
            None => self.changes(Changes::default(), elapsed),
        }
    }

    fn write_warning(&mut self) {
        if let Some(warning) = self.warnings.next().flatten() {
            self.json.key("warning");
            self.json.string(warning);
        }
    }

    fn changes(&mut self, changes: Changes, elapsed: Duration) -> ControlFlow<()> {
        self.json.begin_object();
        for (key, value) in [
            ("last_insert_id", changes.last_insert_id),
            ("rows_affected", changes.rows_affected),
        ] {
            if value != 0 {
                self.json.key(key);
                self.json.integer(value);
            }
        }
        self.write_time(elapsed);
        if self.style.associative {
            self.json.key("rows");
            self.json.null();
        }
        self.write_warning();
        self.json.end_object();
        ControlFlow::Continue(())
    }

    fn rows(&mut self, rows: &Rows, elapsed: Duration) -> ControlFlow<()> {
        let columns = Columns {
            names: rows.names.clone(),
            types: rows.types.clone(),
            tables: Vec::new(),
        };
        self.count_reply(columns.bytes() * COLUMNS_FACTOR)?;
        self.columns(&columns)?;
        let mut cells = Vec::new();
        for row in &rows.rows {
            cells.clear();
            cells.extend(row.cells.iter().map(CellRef::from));
            self.count_reply(self.row_bytes_max(&cells))?;
            self.row(&cells)?;
        }
        self.end(rows.error.clone().map_or(End::Complete, End::Failed), elapsed)
    }

    /// Counts the text of a reply so far, and `more` bytes, among the memory for reads. Stops if there is too little.
    fn count_reply(&mut self, more: usize) -> ControlFlow<()> {
        self.lacks_memory = self.reply_memory.try_set(self.json.out.len() + more).is_err();
        match self.lacks_memory {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    }

    /// Returns the bytes that [`Self::write_row`] writes at most for `cells`.
    fn row_bytes_max(&self, cells: &[CellRef<'_>]) -> usize {
        // Three digits and a comma; with `pretty` on a line of its own, at a depth of six.
        let array_item_bytes = if self.style.pretty { 29 } else { 4 };
        let columns = self.element.iter().flat_map(|element| &element.columns);
        let cell_bytes = |(column, cell): (&Column, &CellRef<'_>)| {
            let key_bytes = if self.style.associative { column.key.len() } else { 0 };
            key_bytes
                + match *cell {
                    CellRef::Blob(bytes) if column.is_text => writer::value_bytes_max(CellRef::Text(bytes)),
                    CellRef::Blob(bytes) if self.style.blob_array => {
                        writer::value_bytes_max(CellRef::Null) + bytes.len() * array_item_bytes
                    }
                    cell => writer::value_bytes_max(cell),
                }
        };
        columns.zip(cells).map(cell_bytes).sum()
    }

    /// Writes columns and types, which are known once the first row is there or the result has ended without one.
    fn write_header(&mut self, columns: &[Column], first: Option<&[CellRef<'_>]>) {
        let cell = |at: usize| first.and_then(|cells| cells.get(at));
        if self.style.associative {
            if !columns.is_empty() {
                self.json.key("types");
                self.json.begin_object();
                for at in in_order(columns) {
                    self.json.rendered_key(&columns[*at].key);
                    self.json.string(columns[*at].kind(cell(*at)));
                }
                self.json.end_object();
            }
            self.json.key("rows");
            self.json.begin_array();
            return;
        }
        if !columns.is_empty() {
            self.json.key("columns");
            self.json.begin_array();
            columns.iter().for_each(|column| self.json.raw(&column.key));
            self.json.end_array();
            self.json.key("types");
            self.json.begin_array();
            for (at, column) in columns.iter().enumerate() {
                self.json.string(column.kind(cell(at)));
            }
            self.json.end_array();
        }
        if first.is_some() {
            self.json.key("values");
            self.json.begin_array();
        }
    }

    fn write_row(&mut self, columns: &[Column], cells: &[CellRef<'_>]) -> Result<(), Unwritable> {
        if self.style.associative {
            self.json.begin_object();
            for at in in_order(columns) {
                let column = &columns[*at];
                self.json.rendered_key(&column.key);
                write_cell(&mut self.json, column, cells[*at], self.style.blob_array)?;
            }
            self.json.end_object();
            return Ok(());
        }
        self.json.begin_array();
        for (column, cell) in columns.iter().zip(cells) {
            write_cell(&mut self.json, column, *cell, self.style.blob_array)?;
        }
        self.json.end_array();
        Ok(())
    }

    fn close_complete(&mut self, element: Element, elapsed: Duration) {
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

    fn close_failed(&mut self, element: Element, error: &str, elapsed: Duration) {
        match element.mark {
            Some(mark) => {
                self.json.rewind(mark);
                self.json.begin_object();
                self.write_empty_rows();
            }
            None if element.has_rows => self.json.end_array(),
            None => self.write_empty_rows(),
        }
        self.json.key("error");
        self.json.string(error);
        self.write_time(elapsed);
        self.json.end_object();
    }

    fn write_empty_rows(&mut self) {
        if self.style.associative {
            self.json.key("rows");
            self.json.begin_array();
            self.json.end_array();
        }
    }

    /// Takes the text written so far. It cannot be taken back any more.
    fn take(&mut self) -> Vec<u8> {
        if let Some(element) = &mut self.element {
            element.mark = None;
        }
        self.has_left = true;
        // The next chunk will be as long, and should not grow there step by step.
        let length = self.json.out.len().min(2 * CHUNK_BYTES);
        let next = Vec::with_capacity(length + length / 8);
        std::mem::replace(&mut self.json.out, next)
    }

    /// Writes a row, or takes back the part that was written.
    fn add_row(&mut self, element: &mut Element, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let mark = self.json.mark();
        match self.write_row(&element.columns, cells) {
            Ok(()) => {
                element.has_rows = true;
                ControlFlow::Continue(())
            }
            Err(Unwritable::Time(out_of_range)) => {
                self.json.rewind(mark);
                element.failed = Some(out_of_range.to_string());
                ControlFlow::Continue(())
            }
            Err(Unwritable::Number(value)) => {
                self.json.rewind(mark);
                self.unencodable = Some(Unencodable(format!("json: unsupported value: {value}")));
                ControlFlow::Break(())
            }
        }
    }
}

impl RowSink for Results {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let mark = Some(self.json.mark());
        self.json.begin_object();
        self.element = Some(Element {
            columns: Column::all(columns, self.style.stored_dates),
            mark,
            has_rows: false,
            failed: None,
        });
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let Some(mut element) = self.element.take() else {
            return ControlFlow::Break(());
        };
        if element.failed.is_none() {
            if !element.has_rows {
                self.write_header(&element.columns, Some(cells));
                element.has_rows = true;
            }
            let flow = self.add_row(&mut element, cells);
            self.element = Some(element);
            flow?;
            return ControlFlow::Continue(());
        }
        self.element = Some(element);
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()> {
        match (self.element.take(), end) {
            (Some(mut element), end) => match (element.failed.take(), end) {
                (None, End::Complete) => self.close_complete(element, elapsed),
                (Some(error), _) | (None, End::Failed(error)) => self.close_failed(element, &error, elapsed),
            },
            (None, end) => {
                self.json.begin_object();
                if self.form == Form::Query {
                    self.write_empty_rows();
                }
                if let End::Failed(error) = end {
                    self.json.key("error");
                    self.json.string(error);
                }
                self.json.end_object();
            }
        }
        ControlFlow::Continue(())
    }
}

impl JsonRows {
    /// Begins the answer to a read.
    pub fn new(style: Style, form: Form, began: Instant) -> Self {
        Self {
            results: Results::new(style, form),
            began,
            awaits_index: false,
            shown_index: None,
        }
    }

    /// Takes the first result as that of [`SHOWN_INDEX`], and answers it as `raft_index`.
    #[must_use]
    pub fn with_shown_index(mut self) -> Self {
        self.awaits_index = true;
        self.results.style.raft_index = true;
        self
    }

    /// Adds warnings; see [`Results::with_warnings`].
    #[must_use]
    pub fn with_warnings(self, warnings: Vec<Option<String>>) -> Self {
        let results = self.results.with_warnings(warnings);
        Self { results, ..self }
    }
}

impl RowSink for JsonRows {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        if self.awaits_index {
            return ControlFlow::Continue(());
        }
        self.results.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        if let (true, [CellRef::Integer(index)]) = (self.awaits_index, cells) {
            self.shown_index = u64::try_from(*index).ok();
            return ControlFlow::Continue(());
        }
        self.results.row(cells)
    }

    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()> {
        if std::mem::take(&mut self.awaits_index) {
            return ControlFlow::Continue(());
        }
        self.results.end(end, elapsed)
    }
}

impl Encoder for JsonRows {
    fn pending(&self) -> usize {
        self.results.json.out.len()
    }

    fn row_bytes_max(&self, cells: &[CellRef<'_>]) -> usize {
        self.results.row_bytes_max(cells)
    }

    fn reserve(&mut self, bytes: usize) {
        self.results.json.out.reserve(bytes);
    }

    fn take(&mut self) -> Vec<u8> {
        self.results.take()
    }

    fn finish(self, end: ReadEnd) -> Result<Vec<u8>, Unencodable> {
        self.results.finish(&Tail {
            error: end.error,
            elapsed: self.began.elapsed(),
            index: self.shown_index.unwrap_or(end.index),
            ..Tail::default()
        })
    }
}

/// The reason why a value cannot be written.
#[derive(Debug)]
enum Unwritable {
    /// A moment outside the calendar: its statement fails.
    Time(OutOfRange),
    /// An infinity, by its name in the message: the answer fails.
    Number(&'static str),
}

/// Writes one value as JSON: its storage class, seen through its column's declared type. After an error the writer
/// holds a part of it.
fn write_cell(json: &mut Writer, column: &Column, cell: CellRef<'_>, blob_array: bool) -> Result<(), Unwritable> {
    match cell {
        CellRef::Null => json.null(),
        CellRef::Integer(value) if column.is_boolean => json.boolean(value > 0),
        CellRef::Integer(value) if column.is_time => {
            json.string(writer::time_from_integer(value).map_err(Unwritable::Time)?);
        }
        CellRef::Integer(value) => json.integer(value),
        CellRef::Real(value) if value.is_finite() => json.value(|out| writer::push(out, value)),
        CellRef::Real(value) => return Err(Unwritable::Number(infinity(value))),
        CellRef::Text(text) if column.is_time => json.string(writer::time_from_text(text)),
        CellRef::Text(text) => json.string(text),
        CellRef::Blob(bytes) if column.is_text => json.string(bytes),
        CellRef::Blob(bytes) if blob_array => {
            json.begin_array();
            bytes.iter().for_each(|byte| json.integer(*byte));
            json.end_array();
        }
        CellRef::Blob(bytes) => json.value(|out| writer::push_base64(out, &STANDARD, bytes)),
    }
    Ok(())
}

fn infinity(value: f64) -> &'static str {
    if value > 0.0 {
        "+Inf"
    } else if value < 0.0 {
        "-Inf"
    } else {
        "NaN"
    }
}

/// A column of a result.
#[derive(Debug)]
struct Column {
    /// The column's name as JSON, qualified if that was asked for.
    key: Vec<u8>,
    /// The column's name before it became JSON.
    name: String,
    /// The column's declared type in lower case; empty where there is none.
    declared: String,
    /// Set if integers are truth values.
    is_boolean: bool,
    /// Set if integers and texts are times, which are shown in rqlite's form.
    is_time: bool,
    /// Set if BLOBs are shown as text.
    is_text: bool,
    /// Columns in the order of their keys, of several with one key the last; filled in the first column only.
    order: Vec<usize>,
}

impl Column {
    /// Returns all columns of a result. With `stored_dates` times are shown as they are stored.
    fn all(columns: &Columns, stored_dates: bool) -> Vec<Self> {
        let mut all: Vec<Self> = columns
            .names
            .iter()
            .enumerate()
            .map(|(at, name)| {
                let table = columns.tables.get(at).map_or("", String::as_str);
                let declared = columns.types.get(at).map_or("", String::as_str);
                let mut column = Self::new(name, table, declared);
                column.is_time &= !stored_dates;
                column
            })
            .collect();
        let order = sorted(&all);
        if let Some(first) = all.first_mut() {
            first.order = order;
        }
        all
    }

    /// Returns the type that is shown: the declared one, or that of the first row's value.
    fn kind(&self, first: Option<&CellRef<'_>>) -> &str {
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
        let mut key = Vec::with_capacity(name.len() + 2);
        push_string(&mut key, name.as_bytes());
        Self {
            key,
            name,
            declared: declared.to_owned(),
            is_boolean: declared == "boolean",
            is_time: matches!(declared, "date" | "datetime" | "timestamp"),
            is_text: is_text(declared),
            order: Vec::new(),
        }
    }
}

/// Returns the places of a result's columns in ascending order of their names, of several with one name the last.
fn in_order(columns: &[Column]) -> &[usize] {
    columns.first().map_or(&[], |first| &first.order)
}

fn sorted(columns: &[Column]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..columns.len()).rev().collect();
    order.sort_by(|a, b| columns[*a].name.cmp(&columns[*b].name));
    order.dedup_by(|next, kept| columns[*next].name == columns[*kept].name);
    order
}

/// Checks whether BLOBs of a declared type are shown as text.
fn is_text(declared: &str) -> bool {
    const PREFIXES: [&str; 6] = [
        "varchar",
        "varying character",
        "nchar",
        "native character",
        "nvarchar",
        "clob",
    ];
    matches!(declared, "" | "text" | "json") || PREFIXES.iter().any(|prefix| declared.starts_with(prefix))
}
