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
use std::io::{self, Read};

use memchr::memchr;
use serde::Deserialize;
use serde::de::{Deserializer, Error as _, IgnoredAny};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::client::ClientError;
use crate::results::stream::JsonStream;
use crate::syntax;

mod stream;
#[cfg(test)]
mod tests;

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

/// A whole response, for a request that returns few rows.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct SqlResponse<Rows: Default = Vec<Vec<Value>>> {
    pub results: Vec<StatementResult<Rows>>,
    pub error: Option<String>,
    pub code: Option<String>,
    pub sqlite_code: Option<String>,
    pub raft_index: u64,
}

/// The result of one statement, with its rows.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct StatementResult<Rows: Default = Vec<Vec<Value>>> {
    pub values: Rows,
    pub error: Option<String>,
    pub sqlite_code: Option<String>,
    pub rows_affected: u64,
    /// Execution time in seconds.
    pub time: f64,
}

/// Returns the text in column `at` of `row`, or an empty string if the value is not text.
pub fn text_at(row: &[Value], at: usize) -> &str {
    row.get(at).and_then(Value::as_str).unwrap_or_default()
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
pub fn parse_response(mut reader: impl Read, sink: &mut dyn ResultSink) -> Result<usize, ClientError> {
    let mut result_count = 0;
    // The latest result, if it has only an error. It is held back in case the top-level error is the same.
    let mut held_failure = None;
    let (mut error, mut code) = (None, None::<String>);
    let outcome = JsonStream::new(&mut reader).read_object(|json, key| match key {
        "results" => json.read_array(|json| {
            held_failure
                .take()
                .map_or(Ok(()), |previous| sink.end_result(previous))?;
            match parse_result(json, sink)? {
                summary if summary.error.is_some() && !summary.is_table => held_failure = Some(summary),
                summary => sink.end_result(summary)?,
            }
            result_count += 1;
            Ok(())
        }),
        "error" => json.read_into(&mut error),
        "code" => json.read_into(&mut code),
        _ => json.read_into(&mut IgnoredAny),
    });
    if let Some(summary) = held_failure.filter(|summary| summary.error != error) {
        sink.end_result(summary)?;
    }
    outcome?;
    match error {
        Some(error) => Err(ClientError::from_failed_request(error, code.as_deref())),
        None => Ok(result_count),
    }
}

/// Passes the rows of one result to `sink`, and returns the rest of the result.
fn parse_result(json: &mut JsonStream<'_>, sink: &mut dyn ResultSink) -> Result<ResultSummary, ClientError> {
    let mut summary = ResultSummary::default();
    json.read_object(|json, key| match key {
        "columns" => json.read_into(&mut summary.columns),
        "types" => json.read_into(&mut summary.types),
        "values" => {
            sink.begin_table(&summary)?;
            summary.is_table = true;
            json.read_array(|json| {
                json.read_value(|text| {
                    let mut rows = serde_json::Deserializer::from_slice(text).into_iter::<Vec<CellValue<'_>>>();
                    Some(rows.next()?.map(|cells| (sink.push_row(&cells), rows.byte_offset())))
                })?
                .map_err(ClientError::from)
            })
        }
        "error" => json.read_into(&mut summary.error),
        "sqlite_code" => json.read_into(&mut summary.sqlite_code),
        "rows_affected" => json.read_into(&mut summary.rows_affected),
        "last_insert_id" => json.read_into(&mut summary.last_insert_id),
        "row_id_withheld" => json.read_into(&mut summary.is_row_id_withheld),
        "time" => json.read_into(&mut summary.time),
        "warning" => json.read_into(&mut summary.warning),
        _ => json.read_into(&mut IgnoredAny),
    })?;
    if !summary.is_table && !summary.columns.is_empty() {
        summary.is_table = true;
        sink.begin_table(&summary)?;
    }
    Ok(summary)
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

impl<'de> Deserialize<'de> for CellValue<'de> {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        Self::parse(<&RawValue>::deserialize(json)?.get()).map_err(D::Error::custom)
    }
}

impl<'a> CellValue<'a> {
    /// Parses one JSON value.
    pub fn parse(json: &'a str) -> Result<CellValue<'a>, serde_json::Error> {
        Ok(match json.as_bytes().first() {
            Some(b'n') => CellValue::Null,
            Some(b't') => CellValue::Bool(true),
            Some(b'f') => CellValue::Bool(false),
            Some(b'[') => CellValue::Blob(serde_json::from_str(json)?),
            Some(b'"') if memchr(b'\\', json.as_bytes()).is_none() => {
                CellValue::Text(Cow::Borrowed(&json[1..json.len() - 1]))
            }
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
