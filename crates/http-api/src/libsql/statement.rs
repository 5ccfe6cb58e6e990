//! Applies libSQL's rules to a statement before it is passed to the session: one statement per string, and the
//! matching of arguments to parameters.

use std::collections::HashMap;

use protocol::request::{Parameter, Statement};
use sql_syntax::{Pragma, SessionAction, StatementKind};

use crate::libsql::message::Arguments;
use crate::libsql::results::HranaError;

/// A single statement with positional parameters, and its kind.
#[derive(Clone, Debug)]
pub struct ClassifiedStatement {
    /// The statement to run.
    pub statement: Statement,
    /// The kind of the statement.
    pub kind: StatementKind,
}

impl ClassifiedStatement {
    /// Classifies `text`, which must be a single statement without parameters.
    pub fn new(text: &str) -> Self {
        let kind = match Pragma::parse(text).map(|pragma| pragma.session_action()) {
            // The session runs a read instead of this PRAGMA.
            Some(SessionAction::Replace(_)) => StatementKind::Query,
            Some(SessionAction::Run | SessionAction::Reject(_)) | None => sql_syntax::classify(text),
        };
        let statement = Statement::new(text);
        Self { statement, kind }
    }

    /// Classifies `text`, and matches `arguments` to its parameters.
    ///
    /// # Errors
    ///
    /// Fails unless `text` is exactly one statement and each of its parameters has a value.
    pub fn with_arguments(text: &str, arguments: Arguments) -> Result<Self, HranaError> {
        let mut statements = sql_syntax::split_statements(text);
        let Some(only) = statements.next() else {
            return Err(HranaError::new("SQL_NO_STATEMENT", "SQL text contains no statement"));
        };
        if statements.next().is_some() {
            return Err(HranaError::new(
                "SQL_MANY_STATEMENTS",
                "SQL text contains several statements; send them separately, or in a Hrana request of type \
                 \"sequence\"",
            ));
        }
        let mut classified = Self::new(only);
        // If a parameter number is out of range, SQLite rejects the statement before it binds any values.
        if let Some(names) = sql_syntax::parameter_names(only) {
            classified.statement.parameters = match_arguments(&names, arguments)?;
        }
        Ok(classified)
    }

    /// Returns whether the statement is expected to return rows and write nothing.
    pub fn is_query(&self) -> bool {
        matches!(self.kind, StatementKind::Query | StatementKind::Get(_))
    }
}

/// Returns one value for each of a statement's parameters, whose names are `names`.
///
/// A named argument matches the parameter with exactly its name, e.g. `:id`, or else any parameter with the same name
/// after the prefix, e.g. `@id`. One argument can fill several parameters.
fn match_arguments(names: &[&str], arguments: Arguments) -> Result<Vec<Parameter>, HranaError> {
    let Arguments { positional, named } = arguments;
    let invalid = |message: String| HranaError::new("ARGS_INVALID", message);
    if !named.is_empty() && !positional.is_empty() {
        let message = "a statement cannot have both positional and named arguments";
        return Err(HranaError::new("ARGS_BOTH_POSITIONAL_AND_NAMED", message));
    }
    let expected = names.len();
    let given = positional.len() + named.len();
    if given > expected || given < expected && named.is_empty() {
        let problem = if given < expected { "not enough" } else { "too many" };
        return Err(invalid(format!("{problem} args: expected {expected}, got {given}")));
    }
    if named.is_empty() {
        return Ok(positional.into_iter().map(Parameter::positional).collect());
    }
    let exact: HashMap<&str, _> = named.iter().map(|(name, value)| (name.as_str(), value)).collect();
    let bare: HashMap<&str, _> = named
        .iter()
        .map(|(name, value)| (strip_name_prefix(name), value))
        .collect();
    let find_value = |(position, name): (usize, &&str)| {
        if name.is_empty() {
            let number = position + 1;
            return Err(invalid(format!(
                "parameter {number} has no name, so named arguments cannot be used; send positional arguments"
            )));
        }
        match exact.get(name).or_else(|| bare.get(strip_name_prefix(name))) {
            Some(value) => Ok(Parameter::positional((*value).clone())),
            None => Err(invalid(format!(
                "parameter {name} has no value: send null to bind NULL"
            ))),
        }
    };
    names.iter().enumerate().map(find_value).collect()
}

fn strip_name_prefix(name: &str) -> &str {
    name.strip_prefix([':', '@', '$', '?']).unwrap_or(name)
}
