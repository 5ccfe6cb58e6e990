//! Encodes requests and decodes responses in the JSON format of the HTTP API.

use std::collections::BTreeMap;

use protocol::request::{Statement, Value as SqlValue};
use serde_json::{Value, json};

use crate::history::Effect;
use crate::identifiers::WriteId;
use crate::workload;

/// The rows of one result.
pub type ResultRows = Vec<Vec<Value>>;

/// Encodes a SQL value, or NULL if there is none.
pub fn encode_value(value: Option<&SqlValue>) -> Value {
    match value {
        None => Value::Null,
        Some(SqlValue::Integer(value)) => json!(value),
        Some(SqlValue::Real(value)) => json!(value),
        Some(SqlValue::Text(text)) => json!(text),
        Some(SqlValue::Blob(bytes) | SqlValue::InvalidText(bytes)) => json!(bytes.to_vec()),
    }
}

/// Encodes statements as a request body.
pub fn encode_request_body(statements: &[Statement]) -> String {
    let statement = |statement: &Statement| {
        let values = statement.parameters.iter().map(|it| encode_value(it.value.as_ref()));
        Value::Array(std::iter::once(json!(statement.sql)).chain(values).collect())
    };
    Value::Array(statements.iter().map(statement).collect()).to_string()
}

/// The top-level object of a response.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct Envelope {
    /// Each statement's result.
    pub results: Vec<Value>,
    /// The error of the request as a whole.
    pub error: Option<String>,
    /// The code of the request error, which indicates whether the write may have been applied.
    pub code: Option<String>,
}

impl Envelope {
    /// Parses a response body. Returns `None` if the body is not a valid response of the HTTP API.
    pub fn parse(body: &[u8]) -> Option<Envelope> {
        let mut tree: Value = serde_json::from_slice(body).ok()?;
        let Value::Array(mut results) = tree.get_mut("results")?.take() else {
            return None;
        };
        let text = |name: &str| tree.get(name).and_then(Value::as_str).map(str::to_owned);
        // The last element may only repeat the error of the request.
        results.pop_if(|last| {
            tree.get("error")
                .is_some_and(|error| *last == json!({ "error": error }))
        });
        Some(Envelope {
            results,
            error: text("error"),
            code: text("code"),
        })
    }

    /// Returns the first statement error, if any. A result that repeats the error of the whole request does not count.
    pub fn statement_error(&self) -> Option<String> {
        let errors = self.results.iter().filter_map(|result| result.get("error"));
        let mut messages = errors.map(|error| error.as_str().unwrap_or("?").to_owned());
        messages.find(|message| self.error.as_ref() != Some(message))
    }

    /// Returns the rows of each result.
    pub fn rows(&self) -> Vec<ResultRows> {
        self.results.iter().map(parse_result_rows).collect()
    }
}

/// Returns the rows of a result. The list is empty if the result has no `values` field.
pub fn parse_result_rows(result: &Value) -> ResultRows {
    let rows = result.get("values").and_then(Value::as_array).into_iter().flatten();
    rows.map(|row| row.as_array().cloned().unwrap_or_default()).collect()
}

/// Returns the integer in `column` of `row`, or `i64::MIN` if the value is missing or not an integer.
pub fn integer_column(row: &[Value], column: usize) -> i64 {
    row.get(column).and_then(Value::as_i64).unwrap_or(i64::MIN)
}

/// Returns the non-negative integer in `column` of `row`, or `u64::MAX` if the value is missing, negative or not an
/// integer.
pub fn unsigned_column(row: &[Value], column: usize) -> u64 {
    u64::try_from(integer_column(row, column)).unwrap_or(u64::MAX)
}

/// Collects `(id, value)` rows into a map.
pub fn values_by_id(rows: &[Vec<Value>]) -> BTreeMap<u64, i64> {
    rows.iter()
        .map(|row| (unsigned_column(row, 0), integer_column(row, 1)))
        .collect()
}

/// Parses the `items` column of the `list` table. Malformed text yields `[i64::MIN]`, a value that no client appends,
/// so that the checker reports a violation.
pub fn parse_list_items(value: Option<&Value>) -> Vec<i64> {
    let text = value.and_then(Value::as_str);
    text.and_then(workload::parse_list).unwrap_or_else(|| vec![i64::MIN])
}

/// Parses a row of the `log` table.
pub fn parse_log_row(row: &[Value]) -> (WriteId, Effect) {
    let id = WriteId {
        client: unsigned_column(row, 0),
        sequence: unsigned_column(row, 1),
    };
    let a = unsigned_column(row, 3);
    let b = unsigned_column(row, 4);
    let effect = match row.get(2).and_then(Value::as_str) {
        Some("increment") => Effect::Increment { counter: a },
        Some("move") => Effect::Transfer { from: a, to: b },
        Some("failing") => Effect::Failing,
        _ => Effect::Row,
    };
    (id, effect)
}

#[cfg(test)]
mod tests;
