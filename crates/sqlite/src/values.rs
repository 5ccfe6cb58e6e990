//! Binds values to statement parameters, and buffers result rows in memory.
//!
//! An SQL string can contain several statements that share one list of values. From left to right, each statement
//! consumes one value per parameter; those values are its *window*. Named values outside the window are also bound if
//! the statement has a parameter with that name. See "Statements" in docs/reference/http-api.md for more examples.
//!
//! ```text
//!  values      7     {"a":1}   "x"   {"b":2}
//!              └── window ───┘
//!  for a statement with two parameters: 7 → first, a → :a @a $a, b → :b @b $b
//! ```

use std::sync::Arc;

use bytes::Bytes;
use protocol::request::{Cell, OutcomeKind, Parameter, ResultSet, Row, StatementResult, Value, WriteReply};
use protocol::rows::{CellRef, Columns};
use rusqlite::ffi::{SQLITE_RANGE, SQLITE_TOOBIG};

use crate::accounting;
use crate::ffi::statement::{Execution, SqlError};

#[cfg(test)]
mod tests;

/// The prefixes of named parameters.
const PARAMETER_PREFIXES: [char; 3] = [':', '@', '$'];

/// Hint appended to the "not enough args" error when the client sent no values. The usual mistake is to put the values
/// outside the statement's JSON array.
pub const NO_VALUES_HINT: &str = "; put the values in the same array as their statement: [[\"SELECT ?\", 7]]";

/// Selects the number that the "not enough args … want N got M" error reports as M. Reads and writes count differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportedCount {
    /// Report the number of values that earlier statements have not consumed. Used for reads.
    Remaining,
    /// Report the total number of values that the client supplied. Used for writes.
    Supplied,
}

/// The values for one SQL string, which its statements consume in order.
#[derive(Clone, Debug)]
pub struct Bindings<'v> {
    values: &'v [Parameter],
    /// Number of values consumed by earlier statements.
    consumed: usize,
    reported_count: ReportedCount,
}

/// A statement that values can be bound to: an [`Execution`] or a rusqlite statement.
pub trait Bind<'v> {
    /// Returns the largest parameter index.
    fn parameter_count(&self) -> usize;
    /// Returns the 1-based index of a parameter. `name` includes the prefix character.
    fn parameter_index(&self, name: &str) -> Option<usize>;
    /// Returns a parameter's name including its prefix, or an empty string for a plain `?`. `index` is 1-based.
    fn parameter_name(&self, index: usize) -> String;
    /// Binds `value` to an existing parameter.
    ///
    /// # Errors
    ///
    /// Returns SQLite's error, e.g. `string or blob too big`.
    fn bind(&mut self, index: usize, value: CellRef<'v>) -> Result<(), SqlError>;
}

impl<'v> Bindings<'v> {
    /// Creates the bindings for one SQL string, and validates the names in `values`.
    pub fn new(values: &'v [Parameter], reported_count: ReportedCount) -> Result<Self, SqlError> {
        let has_invalid_name =
            |value: &&Parameter| value.name.chars().next().is_some_and(|first| !first.is_alphabetic());
        if let Some(value) = values.iter().find(has_invalid_name) {
            return Err(SqlError::with_code(
                SQLITE_RANGE,
                format!("name {:?} does not begin with a letter", value.name),
            ));
        }
        Ok(Self {
            values,
            consumed: 0,
            reported_count,
        })
    }

    /// Binds values to the next statement. Any extra values remain for later statements.
    ///
    /// # Errors
    ///
    /// Fails if there are too few values, a parameter is left unbound, or SQLite rejects a value.
    pub fn bind<'e>(&mut self, target: &mut impl Bind<'e>) -> Result<(), SqlError>
    where
        'v: 'e,
    {
        let required = target.parameter_count();
        let left = self.values.len() - self.consumed;
        if left < required {
            let got = match self.reported_count {
                ReportedCount::Remaining => left,
                ReportedCount::Supplied => self.values.len(),
            };
            let hint = if self.values.is_empty() { NO_VALUES_HINT } else { "" };
            return Err(SqlError::with_code(
                SQLITE_RANGE,
                format!("not enough args to execute query: want {required} got {got}{hint}"),
            ));
        }
        let window = self.consumed..self.consumed + required;
        self.consumed = window.end;
        // If all values are positional, every parameter gets one, so there is no need to track which are bound.
        let has_names = self.values.iter().any(|value| !value.name.is_empty());
        let mut is_bound = vec![false; if has_names { required } else { 0 }];
        for (position, value) in self.values[window.clone()].iter().enumerate() {
            if value.name.is_empty() {
                target.bind(position + 1, parameter_as_cell(value))?;
                if has_names {
                    is_bound[position] = true;
                }
            } else {
                bind_named(target, value, &mut is_bound)?;
            }
        }
        let outside = self.values[..window.start].iter().chain(&self.values[window.end..]);
        for value in outside.filter(|value| !value.name.is_empty()) {
            bind_named(target, value, &mut is_bound)?;
        }
        match is_bound.iter().position(|is_bound| !is_bound) {
            Some(position) => Err(unbound_parameter_error(target, position + 1)),
            None => Ok(()),
        }
    }
}

impl<'v> Bind<'v> for Execution<'v> {
    fn parameter_count(&self) -> usize {
        Execution::parameter_count(self)
    }

    fn parameter_index(&self, name: &str) -> Option<usize> {
        Execution::parameter_index(self, name)
    }

    fn parameter_name(&self, index: usize) -> String {
        Execution::parameter_name(self, index)
    }

    fn bind(&mut self, index: usize, value: CellRef<'v>) -> Result<(), SqlError> {
        Execution::bind(self, index, value)
    }
}

/// Returns the value of a parameter as a cell.
pub fn parameter_as_cell(parameter: &Parameter) -> CellRef<'_> {
    match &parameter.value {
        None => CellRef::Null,
        Some(Value::Integer(value)) => CellRef::Integer(*value),
        Some(Value::Real(value)) => CellRef::Real(*value),
        Some(Value::Text(text)) => CellRef::Text(text.as_bytes()),
        Some(Value::InvalidText(bytes)) => CellRef::Text(bytes),
        Some(Value::Blob(bytes)) => CellRef::Blob(bytes),
    }
}

/// Returns the error for an unbound parameter. SQLite would silently use NULL, which would hide a mistyped name.
fn unbound_parameter_error<'v>(target: &impl Bind<'v>, index: usize) -> SqlError {
    let name = target.parameter_name(index);
    SqlError::with_code(
        SQLITE_RANGE,
        if name.starts_with(PARAMETER_PREFIXES) {
            format!("parameter {name} has no value: send null to bind NULL")
        } else {
            format!("parameter {index} has no value: positional values must come before named values")
        },
    )
}

/// Binds `value` to every parameter with its name, regardless of prefix.
fn bind_named<'v>(target: &mut impl Bind<'v>, value: &'v Parameter, is_bound: &mut [bool]) -> Result<(), SqlError> {
    let mut name = String::with_capacity(value.name.len() + 1);
    for prefix in PARAMETER_PREFIXES {
        name.clear();
        name.push(prefix);
        name.push_str(&value.name);
        if let Some(index) = target.parameter_index(&name) {
            target.bind(index, parameter_as_cell(value))?;
            is_bound[index - 1] = true;
        }
    }
    Ok(())
}

/// Memory used by a cell in addition to its text or BLOB.
const CELL_OVERHEAD_BYTES: u64 = 40;
const REPLY_TOO_LARGE_MESSAGE: &str =
    "the rows returned by this request exceed the reply size limit; read them with a query instead";

/// Buffered rows from a statement that runs on the write connection or in an interactive transaction's fork, e.g. a
/// write with RETURNING, or a read in a `/db/request` request that also writes.
#[derive(Default)]
pub(crate) struct CollectedRows {
    columns: Option<Arc<Columns>>,
    rows: Vec<Row>,
}

impl CollectedRows {
    /// Appends the current row and subtracts its size from `bytes_left`.
    ///
    /// # Errors
    ///
    /// Returns `SQLITE_TOOBIG` if the reply exceeds its size limit. In an interactive transaction's fork, the same
    /// error is also returned when the rows do not fit in memory.
    pub(crate) fn append(&mut self, execution: &mut Execution<'_>, bytes_left: &mut u64) -> Result<(), SqlError> {
        let cells = execution.row()?;
        let cost: u64 = cells.iter().map(cell_memory_bytes).sum();
        let Some(left) = bytes_left.checked_sub(cost) else {
            return Err(reply_too_large_error());
        };
        if !accounting::try_charge_result_memory(cost) {
            return Err(reply_too_large_error());
        }
        *bytes_left = left;
        self.rows.push(Row {
            cells: cells.iter().map(to_owned_cell).collect(),
        });
        Ok(())
    }

    /// Records the column names and types, which are final after the first step, and subtracts their size from
    /// `bytes_left`.
    ///
    /// # Errors
    ///
    /// Returns `SQLITE_TOOBIG` if the reply exceeds its size limit.
    pub(crate) fn set_columns(&mut self, execution: &mut Execution<'_>, bytes_left: &mut u64) -> Result<(), SqlError> {
        let text_bytes = execution.columns_bytes() as u64;
        *bytes_left = bytes_left.checked_sub(text_bytes).ok_or_else(reply_too_large_error)?;
        let columns = execution.columns();
        let overhead = columns.names.len() as u64 * CELL_OVERHEAD_BYTES;
        *bytes_left = bytes_left.checked_sub(overhead).ok_or_else(reply_too_large_error)?;
        self.columns = Some(columns);
        Ok(())
    }

    pub(crate) fn has_rows(&self) -> bool {
        !self.rows.is_empty()
    }

    /// Converts the buffered rows into a result set. `error` is a failure that occurred after these rows
    /// were returned.
    pub(crate) fn into_result_set(self, error: Option<SqlError>) -> ResultSet {
        let columns = self.columns.unwrap_or_default();
        ResultSet {
            names: columns.names.clone(),
            types: columns.types.clone(),
            rows: self.rows,
            error,
        }
    }
}

/// Truncates an error message so that all messages in one reply total about 16 MiB at most. The total is divided
/// equally among the `statements` SQL strings of the request, but each message is allowed at least 128 bytes.
///
/// Error messages need this separate limit because they can differ between replicas, and therefore cannot count toward
/// the deterministic reply size limit.
pub(crate) fn truncate_error_for_reply(error: SqlError, statements: usize) -> SqlError {
    const MESSAGES_BYTES_MAX: usize = 16 << 20;
    const MESSAGE_BYTES_MIN: usize = 128;
    error.truncated((MESSAGES_BYTES_MAX / statements.max(1)).max(MESSAGE_BYTES_MIN))
}

/// Returns the sum of [`result_bytes`] over the results of `reply`.
pub fn reply_bytes(reply: &WriteReply) -> usize {
    reply.outcomes.iter().map(result_bytes).sum()
}

/// Returns the memory used by the rows, columns and error message of `result`, in bytes.
pub fn result_bytes(result: &StatementResult) -> usize {
    let rows = match &result.kind {
        Some(OutcomeKind::Rows(rows)) => rows,
        Some(OutcomeKind::Error(error)) => return error.message.len(),
        Some(OutcomeKind::Changes(_)) | None => return 0,
    };
    let cells = rows.rows.iter().flat_map(|row| &row.cells);
    let strings = rows
        .names
        .iter()
        .chain(&rows.types)
        .chain(rows.error.iter().map(|error| &error.message));
    cells
        .map(|cell| cell_memory_bytes(&cell.into()) as usize)
        .sum::<usize>()
        + strings.map(|text| size_of::<String>() + text.len()).sum::<usize>()
}

fn reply_too_large_error() -> SqlError {
    SqlError::with_code(SQLITE_TOOBIG, REPLY_TOO_LARGE_MESSAGE)
}

fn cell_memory_bytes(cell: &CellRef<'_>) -> u64 {
    cell.bytes() as u64 + CELL_OVERHEAD_BYTES
}

fn to_owned_cell(cell: &CellRef<'_>) -> Cell {
    let value = match *cell {
        CellRef::Null => None,
        CellRef::Integer(value) => Some(Value::Integer(value)),
        CellRef::Real(value) => Some(Value::Real(value)),
        CellRef::Text(bytes) => Some(Value::from_text(bytes)),
        CellRef::Blob(bytes) => Some(Value::Blob(Bytes::copy_from_slice(bytes))),
    };
    Cell { value }
}
