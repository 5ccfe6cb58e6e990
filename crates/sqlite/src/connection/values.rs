//! Binds values to statement parameters.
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

use protocol::request::Parameter;
use protocol::rows::CellRef;
use rusqlite::ffi::SQLITE_RANGE;
use sql_syntax::is_letter;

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
        let has_invalid_name = |value: &&Parameter| !value.name.is_empty() && !value.name.starts_with(is_letter);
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
                target.bind(position + 1, value.value.as_ref().into())?;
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
            target.bind(index, value.value.as_ref().into())?;
            is_bound[index - 1] = true;
        }
    }
    Ok(())
}

/// Truncates an error message so that all messages in one reply total about 1 MiB at most. The total is divided
/// equally among the `statements` SQL strings of the request, but each message is allowed at least 128 bytes.
///
/// Error messages need this separate limit because they can differ between replicas, and therefore cannot count toward
/// the deterministic reply size limit.
pub(crate) fn truncate_error_for_reply(error: SqlError, statements: usize) -> SqlError {
    const MESSAGES_BYTES_MAX: usize = 1 << 20;
    const MESSAGE_BYTES_MIN: usize = 128;
    error.truncated((MESSAGES_BYTES_MAX / statements.max(1)).max(MESSAGE_BYTES_MIN))
}
