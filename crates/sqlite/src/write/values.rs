//! Binds values to the parameters of statements, and collects rows in memory.
//!
//! A text may have several statements. Each takes as many values as it has parameters, from left to right. Named values
//! outside of that window are bound as well, where the statement has a parameter of that name. docs/reference/http-api.md,
//! "Statements", has examples.
//!
//! ```text
//!  values      7     {"a":1}   "x"   {"b":2}
//!              └─ window of ─┘
//!               a statement with two parameters: 7 → 1st, a → :a @a $a; b → :b @b $b
//! ```

use std::sync::Arc;

use bytes::Bytes;
use command::request::{Cell, OutcomeKind, Parameter, Row, Rows, StatementResult, Value, WriteReply};
use command::rows::{CellRef, Columns};
use rusqlite::ffi::SQLITE_TOOBIG;

use crate::ffi::statement::{Execution, StatementError};
use crate::limits;

#[cfg(test)]
mod tests;

/// The characters that may precede a parameter's name.
const PREFIXES: [char; 3] = [':', '@', '$'];

/// Advice in the error for too few values when the client has sent none. Mostly they are beside the array of the
/// statement instead of in it.
pub const NO_VALUES: &str = "; values go into one array with their statement: [[\"SELECT ?\", 7]]";

/// The values counted as `got` in the error for too few values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Got {
    /// The values that earlier statements of the text left: reads.
    Left,
    /// All values supplied: writes.
    Supplied,
}

/// The values of one text, which are bound to its statements in turn.
#[derive(Clone, Debug)]
pub struct Bindings<'v> {
    values: &'v [Parameter],
    /// Values taken by earlier statements of the text.
    taken: usize,
    got: Got,
}

/// A statement with parameters: an [`Execution`], or rusqlite's statement.
pub trait Bind<'v> {
    /// Returns the largest parameter index.
    fn parameter_count(&self) -> usize;
    /// Returns the index, from 1, of a name with its prefix character.
    fn parameter_index(&self, name: &str) -> Option<usize>;
    /// Returns the name at an index, with its prefix character; empty for a plain `?`.
    fn parameter_name(&self, index: usize) -> String;
    /// Binds `value` to a parameter that exists.
    ///
    /// # Errors
    ///
    /// SQLite's, such as `string or blob too big`.
    fn bind(&mut self, index: usize, value: CellRef<'v>) -> Result<(), StatementError>;
}

impl<'v> Bindings<'v> {
    /// Checks the names, and starts at the first value.
    ///
    /// # Errors
    ///
    /// `name ":n" does not begin with a letter`: keys are given without the prefix character.
    pub fn new(values: &'v [Parameter], got: Got) -> Result<Self, StatementError> {
        let badly_named = |value: &&Parameter| value.name.chars().next().is_some_and(|first| !first.is_alphabetic());
        if let Some(value) = values.iter().find(badly_named) {
            return Err(StatementError::new(format!(
                "name {:?} does not begin with a letter",
                value.name
            )));
        }
        Ok(Self { values, taken: 0, got })
    }

    /// Binds the next statement of the text, and takes its values.
    ///
    /// Surplus values are left for the next statement.
    ///
    /// # Errors
    ///
    /// `not enough args to execute query: want N got M`, a parameter without a value, or SQLite's, for a value that it
    /// refuses.
    pub fn bind<'e>(&mut self, target: &mut impl Bind<'e>) -> Result<(), StatementError>
    where
        'v: 'e,
    {
        let wanted = target.parameter_count();
        let left = self.values.len() - self.taken;
        if left < wanted {
            let got = match self.got {
                Got::Left => left,
                Got::Supplied => self.values.len(),
            };
            let advice = if self.values.is_empty() { NO_VALUES } else { "" };
            return Err(StatementError::new(format!(
                "not enough args to execute query: want {wanted} got {got}{advice}"
            )));
        }
        let window = self.taken..self.taken + wanted;
        self.taken = window.end;
        // Without names there is a value for each parameter, and nothing to check.
        let has_names = self.values.iter().any(|value| !value.name.is_empty());
        let mut is_bound = vec![false; if has_names { wanted } else { 0 }];
        for (position, value) in self.values[window.clone()].iter().enumerate() {
            if value.name.is_empty() {
                target.bind(position + 1, cell(value))?;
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
            Some(position) => Err(unbound(target, position + 1)),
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

    fn bind(&mut self, index: usize, value: CellRef<'v>) -> Result<(), StatementError> {
        Execution::bind(self, index, value)
    }
}

/// Returns the value of a parameter as a cell.
pub fn cell(parameter: &Parameter) -> CellRef<'_> {
    match &parameter.value {
        None => CellRef::Null,
        Some(Value::Integer(value)) => CellRef::Integer(*value),
        Some(Value::Real(value)) => CellRef::Real(*value),
        Some(Value::Text(text)) => CellRef::Text(text.as_bytes()),
        Some(Value::Blob(bytes)) => CellRef::Blob(bytes),
    }
}

/// Returns the error for a parameter without a value. Without it, a mistyped name would store NULL.
fn unbound<'v>(target: &impl Bind<'v>, index: usize) -> StatementError {
    let name = target.parameter_name(index);
    StatementError::new(if name.starts_with(PREFIXES) {
        format!("parameter {name} has no value: send null if NULL is meant")
    } else {
        format!("parameter {index} has no value: values without a name go before named ones")
    })
}

/// Binds `value` to each parameter of its name, whatever the prefix character.
fn bind_named<'v>(
    target: &mut impl Bind<'v>,
    value: &'v Parameter,
    is_bound: &mut [bool],
) -> Result<(), StatementError> {
    let mut name = String::with_capacity(value.name.len() + 1);
    for prefix in PREFIXES {
        name.clear();
        name.push(prefix);
        name.push_str(&value.name);
        if let Some(index) = target.parameter_index(&name) {
            target.bind(index, cell(value))?;
            is_bound[index - 1] = true;
        }
    }
    Ok(())
}

/// Bytes that a cell takes in memory beyond its text or BLOB.
const CELL_OVERHEAD_BYTES: u64 = 40;
const TOO_LARGE: &str = "the rows of this request are more than a reply may hold: read them by a query instead";

/// Rows collected in memory, for statements that run in apply: RETURNING, and the reads of a mixed request.
#[derive(Default)]
pub(crate) struct CollectedRows {
    columns: Option<Arc<Columns>>,
    rows: Vec<Row>,
}

impl CollectedRows {
    /// Appends the current row, and subtracts its bytes from `bytes_left`.
    ///
    /// # Errors
    ///
    /// `SQLITE_TOOBIG` when the reply has grown too large, which is the same on every replica; in a fork also when the memory for
    /// reads is used up.
    pub(crate) fn append(&mut self, execution: &mut Execution<'_>, bytes_left: &mut u64) -> Result<(), StatementError> {
        let cells = execution.row()?;
        let cost: u64 = cells.iter().map(memory_bytes).sum();
        let Some(left) = bytes_left
            .checked_sub(cost)
            .filter(|_| limits::take_result_memory(cost))
        else {
            return Err(too_large());
        };
        *bytes_left = left;
        self.rows.push(Row {
            cells: cells.iter().map(owned_cell).collect(),
        });
        Ok(())
    }

    /// Sets the names and types of the columns, which are final after the first step, and subtracts their bytes from `bytes_left`.
    ///
    /// # Errors
    ///
    /// `SQLITE_TOOBIG` when the reply has grown too large.
    pub(crate) fn set_columns(
        &mut self,
        execution: &mut Execution<'_>,
        bytes_left: &mut u64,
    ) -> Result<(), StatementError> {
        let text_bytes = execution.columns_bytes() as u64;
        *bytes_left = bytes_left.checked_sub(text_bytes).ok_or_else(too_large)?;
        let columns = execution.columns();
        let overhead = columns.names.len() as u64 * CELL_OVERHEAD_BYTES;
        *bytes_left = bytes_left.checked_sub(overhead).ok_or_else(too_large)?;
        self.columns = Some(columns);
        Ok(())
    }

    /// Checks whether there is a row.
    pub(crate) fn has_rows(&self) -> bool {
        !self.rows.is_empty()
    }

    /// Returns the result, with the error that has ended it, if any.
    pub(crate) fn into_rows(self, error: Option<String>) -> Rows {
        let columns = self.columns.unwrap_or_default();
        Rows {
            names: columns.names.clone(),
            types: columns.types.clone(),
            rows: self.rows,
            error,
        }
    }
}

/// Cuts the message of `error` to its share of the reply to so many `statements`.
///
/// Messages do not count among the bytes of a reply, since they may differ between replicas.
pub(crate) fn shorten_for_reply(error: StatementError, statements: usize) -> StatementError {
    const MESSAGES_BYTES_MAX: usize = 16 << 20;
    const MESSAGE_BYTES_MIN: usize = 128;
    error.shortened((MESSAGES_BYTES_MAX / statements.max(1)).max(MESSAGE_BYTES_MIN))
}

/// Returns the sum of [`result_bytes`] over the results of `reply`.
pub fn reply_bytes(reply: &WriteReply) -> usize {
    reply.outcomes.iter().map(result_bytes).sum()
}

/// Returns the bytes that the rows, columns and error of `result` take in memory.
pub fn result_bytes(result: &StatementResult) -> usize {
    let rows = match &result.kind {
        Some(OutcomeKind::Rows(rows)) => rows,
        Some(OutcomeKind::Error(message)) => return message.len(),
        Some(OutcomeKind::Changes(_)) | None => return 0,
    };
    let cells = rows.rows.iter().flat_map(|row| &row.cells);
    let texts = rows.names.iter().chain(&rows.types).chain(&rows.error);
    cells.map(|cell| memory_bytes(&cell.into()) as usize).sum::<usize>()
        + texts.map(|text| size_of::<String>() + text.len()).sum::<usize>()
}

fn too_large() -> StatementError {
    StatementError {
        code: SQLITE_TOOBIG,
        message: TOO_LARGE.to_owned(),
    }
}

fn memory_bytes(cell: &CellRef<'_>) -> u64 {
    cell.bytes() as u64 + CELL_OVERHEAD_BYTES
}

fn owned_cell(cell: &CellRef<'_>) -> Cell {
    let value = match *cell {
        CellRef::Null => None,
        CellRef::Integer(value) => Some(Value::Integer(value)),
        CellRef::Real(value) => Some(Value::Real(value)),
        CellRef::Text(bytes) => Some(Value::Text(String::from_utf8_lossy(bytes).into_owned())),
        CellRef::Blob(bytes) => Some(Value::Blob(Bytes::copy_from_slice(bytes))),
    };
    Cell { value }
}
