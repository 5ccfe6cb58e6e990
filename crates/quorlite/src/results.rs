//! A streaming parser for the JSON responses of `/db/query`, `/db/execute` and `/db/request`.
//!
//! A query result can be larger than memory, so the parser passes each row to a [`ResultSink`] as soon as it arrives.
//!
//! ```text
//!  {"results":[RESULT, …], "error":"…", …}
//!  RESULT: {"columns":[…],"types":[…],"values":[ROW, …],"error":"…","time":…}     a query
//!          {"last_insert_id":N,"rows_affected":N,"time":…}                        a write
//! ```
//!
//! If an error occurs after some rows were sent, the server closes the open arrays and appends `error`. If the whole
//! request fails, its last result may repeat the top-level `error` for rqlite's clients. The sink does not receive that
//! result.

use std::borrow::Cow;
use std::fmt;
use std::io::{self, BufReader, Read};

use serde::de::{DeserializeSeed, Deserializer, Error as _, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::client::ClientError;
use crate::syntax;

#[cfg(test)]
mod tests;

/// Size of the read buffer.
const READ_BUFFER_BYTES: usize = 64 * 1024;

/// The result of one statement, without its rows.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct ResultSummary {
    /// Whether the statement returned a result set, which may be empty.
    pub is_table: bool,
    /// Column names.
    pub columns: Vec<String>,
    /// The type of each column in lower case. An unknown type is an empty string.
    pub types: Vec<String>,
    /// The statement's error message. A statement can fail after it has already returned some rows.
    pub error: Option<String>,
    /// The name of the error's result code, e.g. `SQLITE_INTERRUPT`. Empty if the server does not report one.
    pub sqlite_code: String,
    /// Number of rows that a write changed.
    pub rows_affected: i64,
    /// Rowid of the most recently inserted row, as reported by the server.
    pub last_insert_id: i64,
    /// Whether the server has withheld `last_insert_id`, as it can in `BEGIN CONCURRENT`.
    pub is_row_id_withheld: bool,
    /// Execution time in seconds, if timings were requested.
    pub time: Option<f64>,
    /// A warning about a statement that succeeded.
    pub warning: Option<String>,
}

/// Receives results in order while a response is parsed. An error from any method stops the parser.
pub trait ResultSink {
    /// Starts a result set. `summary` contains the column names and types.
    fn begin_table(&mut self, _summary: &ResultSummary) -> io::Result<()> {
        Ok(())
    }

    /// Receives one row of the current result set.
    fn push_row(&mut self, cells: &[CellValue<'_>]) -> io::Result<()>;

    /// Ends a statement's result, whether or not it had a result set.
    fn end_result(&mut self, summary: ResultSummary) -> io::Result<()>;
}

/// Parses a whole response into `sink`, and returns the number of results.
///
/// # Errors
///
/// [`ClientError::from_failed_request`] if the whole request failed, [`ClientError::Json`] if the response is malformed,
/// or an I/O error from the sink or the connection.
pub fn parse_response(reader: impl Read, sink: &mut dyn ResultSink) -> Result<usize, ClientError> {
    let mut state = ParserState {
        sink,
        sink_error: None,
        result_count: 0,
        held_failure: None,
        error: None,
        error_code: None,
    };
    let mut json = serde_json::Deserializer::from_reader(BufReader::with_capacity(READ_BUFFER_BYTES, reader));
    let result = Seed(ResponseVisitor(&mut state)).deserialize(&mut json);
    if let Some(error) = state.sink_error {
        return Err(error.into());
    }
    if let Some(summary) = state.held_failure.filter(|summary| summary.error != state.error) {
        state.sink.end_result(summary)?;
    }
    match (result, state.error) {
        (Err(error), _) if error.is_io() => Err(io::Error::from(error).into()),
        (Err(error), _) => Err(ClientError::Json(error)),
        (Ok(()), Some(error)) => Err(ClientError::from_failed_request(error, state.error_code.as_deref())),
        (Ok(()), None) => Ok(state.result_count),
    }
}

/// Parser state, shared by the visitors at all nesting levels.
struct ParserState<'s> {
    sink: &'s mut dyn ResultSink,
    /// The error that a sink method returned, which stopped the parser. The error is stored here because a serde error
    /// can carry only a message.
    sink_error: Option<io::Error>,
    result_count: usize,
    /// The latest result, if it has only an error. It is held back in case the top-level error is the same.
    held_failure: Option<ResultSummary>,
    error: Option<String>,
    error_code: Option<String>,
}

impl ParserState<'_> {
    fn call_sink<E: serde::de::Error>(
        &mut self,
        callback: impl FnOnce(&mut dyn ResultSink) -> io::Result<()>,
    ) -> Result<(), E> {
        callback(self.sink).map_err(|error| {
            self.sink_error = Some(error);
            E::custom("parsing stopped because the results could not be processed")
        })
    }
}

/// Parses the next JSON value with a visitor that has state.
struct Seed<V>(V);

impl<'de, V: Visitor<'de>> DeserializeSeed<'de> for Seed<V> {
    type Value = V::Value;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<V::Value, D::Error> {
        json.deserialize_any(self.0)
    }
}

struct ResponseVisitor<'a, 's>(&'a mut ParserState<'s>);

impl<'de> Visitor<'de> for ResponseVisitor<'_, '_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an object with results")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(key) = map.next_key::<String>()? {
            match key.as_str() {
                "results" => map.next_value_seed(Seed(ResultsVisitor(self.0)))?,
                "error" => self.0.error = map.next_value()?,
                "code" => self.0.error_code = map.next_value()?,
                _ => {
                    map.next_value::<IgnoredAny>()?;
                }
            }
        }
        Ok(())
    }
}

struct ResultsVisitor<'a, 's>(&'a mut ParserState<'s>);

impl<'de> Visitor<'de> for ResultsVisitor<'_, '_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an array of results")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<(), A::Error> {
        while seq.next_element_seed(Seed(ResultVisitor(self.0)))?.is_some() {
            self.0.result_count += 1;
        }
        Ok(())
    }
}

struct ResultVisitor<'a, 's>(&'a mut ParserState<'s>);

impl<'de> Visitor<'de> for ResultVisitor<'_, '_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a result")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let state = self.0;
        if let Some(previous) = state.held_failure.take() {
            state.call_sink(|sink| sink.end_result(previous))?;
        }
        let mut summary = ResultSummary::default();
        let mut has_rows = false;
        while let Some(key) = map.next_key::<String>()? {
            match key.as_str() {
                "columns" => summary.columns = map.next_value()?,
                "types" => summary.types = map.next_value()?,
                "values" => {
                    state.call_sink(|sink| sink.begin_table(&summary))?;
                    has_rows = true;
                    map.next_value_seed(Seed(RowsVisitor(state)))?;
                }
                "error" => summary.error = map.next_value()?,
                "sqlite_code" => summary.sqlite_code = map.next_value()?,
                "rows_affected" => summary.rows_affected = map.next_value()?,
                "last_insert_id" => summary.last_insert_id = map.next_value()?,
                "row_id_withheld" => summary.is_row_id_withheld = map.next_value()?,
                "time" => summary.time = map.next_value()?,
                "warning" => summary.warning = map.next_value()?,
                _ => {
                    map.next_value::<IgnoredAny>()?;
                }
            }
        }
        summary.is_table = has_rows || !summary.columns.is_empty();
        if summary.is_table && !has_rows {
            state.call_sink(|sink| sink.begin_table(&summary))?;
        }
        if summary.error.is_some() && !summary.is_table {
            state.held_failure = Some(summary);
            return Ok(());
        }
        state.call_sink(|sink| sink.end_result(summary))
    }
}

struct RowsVisitor<'a, 's>(&'a mut ParserState<'s>);

impl<'de> Visitor<'de> for RowsVisitor<'_, '_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an array of rows")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<(), A::Error> {
        while let Some(row) = seq.next_element::<Box<RawValue>>()? {
            let raw: Vec<&RawValue> = serde_json::from_str(row.get()).map_err(A::Error::custom)?;
            let cells: Result<Vec<CellValue<'_>>, _> = raw.iter().map(|raw| CellValue::parse(raw.get())).collect();
            let cells = cells.map_err(A::Error::custom)?;
            self.0.call_sink(|sink| sink.push_row(&cells))?;
        }
        Ok(())
    }
}

/// A value in a result row. Numbers keep the server's original formatting.
#[derive(Debug, Clone, PartialEq)]
pub enum CellValue<'a> {
    /// NULL.
    Null,
    /// INTEGER or REAL.
    Number(&'a str),
    /// `true` or `false`, from a column declared as boolean.
    Bool(bool),
    /// TEXT, or a Base64-encoded BLOB. Only the column type distinguishes the two.
    Text(Cow<'a, str>),
    /// A BLOB that was requested as a byte array.
    Blob(Vec<u8>),
}

impl<'a> CellValue<'a> {
    /// Parses one JSON value.
    pub fn parse(json: &'a str) -> Result<CellValue<'a>, serde_json::Error> {
        Ok(match json.as_bytes().first() {
            Some(b'n') => CellValue::Null,
            Some(b't') => CellValue::Bool(true),
            Some(b'f') => CellValue::Bool(false),
            Some(b'[') => CellValue::Blob(serde_json::from_str(json)?),
            Some(b'"') if !json.contains('\\') => CellValue::Text(Cow::Borrowed(&json[1..json.len() - 1])),
            Some(b'"') => CellValue::Text(Cow::Owned(serde_json::from_str(json)?)),
            _ => CellValue::Number(json),
        })
    }

    /// Formats the value for display or CSV. NULL is formatted as `null_text`.
    pub fn to_text<'b>(&'b self, null_text: &'b str) -> Cow<'b, str> {
        match self {
            CellValue::Null => Cow::Borrowed(null_text),
            CellValue::Number(text) => Cow::Borrowed(text),
            CellValue::Bool(true) => Cow::Borrowed("true"),
            CellValue::Bool(false) => Cow::Borrowed("false"),
            CellValue::Text(text) => Cow::Borrowed(text),
            CellValue::Blob(bytes) => Cow::Owned(format!("{bytes:?}").replace(' ', "")),
        }
    }

    /// Formats the value as JSON.
    pub fn to_json(&self) -> Cow<'_, str> {
        match self {
            CellValue::Text(text) => Cow::Owned(serde_json::Value::from(text.as_ref()).to_string()),
            _ => self.to_text("null"),
        }
    }

    /// Formats the value as a SQL literal.
    pub fn to_sql(&self) -> Cow<'_, str> {
        match self {
            CellValue::Bool(value) => Cow::Borrowed(if *value { "1" } else { "0" }),
            CellValue::Text(text) => Cow::Owned(syntax::quote_literal(text)),
            CellValue::Blob(bytes) => Cow::Owned(format!("X'{}'", hex::encode_upper(bytes))),
            CellValue::Null | CellValue::Number(_) => self.to_text("NULL"),
        }
    }
}
