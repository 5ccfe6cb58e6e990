//! Fuzzes parameter binding. Parameters are parsed from JSON, bound in SQLite, compared with a model of the binding
//! rules, and written back to JSON.
//!
//! The first input byte selects an SQL string from [`TEMPLATES`]. The remaining bytes are the comma-separated JSON
//! parameters that follow the SQL string in the request body, e.g. `1,"a"` in `[["SELECT ?, ?",1,"a"]]`.

use std::cell::OnceCell;
use std::ops::ControlFlow;

use http_api::json::reader;
use http_api::json::results::{ElementShape, ResponseStyle, ResponseTail, ResultsWriter};
use protocol::request::{Cell, Parameter, Statement, Value};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use rusqlite::Connection;
use sqlite::connection::values::{Bindings, NO_VALUES_HINT, ReportedCount};
use sqlite::{CachedConnection, SqlError, StepStatus};

use crate::body::is_equivalent_value;
use crate::meter::{Meter, with_memory_limit};

/// An SQL string and, for each of its statements, the names of the parameters that the statement selects. Positional
/// parameters have empty names.
struct Template {
    sql: &'static str,
    statements: &'static [&'static [&'static str]],
}

const TEMPLATES: [Template; 7] = [
    Template {
        sql: "SELECT ?",
        statements: &[&[""]],
    },
    Template {
        sql: "SELECT ?, ?, ?",
        statements: &[&["", "", ""]],
    },
    Template {
        sql: "SELECT :a",
        statements: &[&[":a"]],
    },
    Template {
        sql: "SELECT :a, @b, $c",
        statements: &[&[":a", "@b", "$c"]],
    },
    Template {
        sql: "SELECT :a, ?, @a, $é",
        statements: &[&[":a", "", "@a", "$é"]],
    },
    Template {
        sql: "SELECT ?; SELECT :a, ?; SELECT $b",
        statements: &[&[""], &[":a", ""], &["$b"]],
    },
    Template {
        sql: "SELECT 1; SELECT @a",
        statements: &[&[], &["@a"]],
    },
];

/// Size of the prepared statement cache.
const STATEMENT_CACHE_SIZE: usize = 16;

thread_local! {
    static CONNECTION: OnceCell<CachedConnection> = const { OnceCell::new() };
}

/// Parses `data` as the parameters of a template, and binds them.
pub fn run(data: &[u8], meter: &dyn Meter) {
    let Some((selector, items)) = data.split_first() else {
        return;
    };
    let template = &TEMPLATES[usize::from(*selector) % TEMPLATES.len()];
    let json = [format!("[[\"{}\",", template.sql).as_bytes(), items, b"]]"].concat();
    let parsed = with_memory_limit(meter, json.len(), || reader::parse_statements(&json));
    let Ok([statement]) = parsed.as_deref() else {
        return;
    };
    assert_eq!(statement.sql, template.sql);
    for reported_count in [ReportedCount::Remaining, ReportedCount::Supplied] {
        let actual = CONNECTION.with(|cached| {
            let cached = cached.get_or_init(|| match Connection::open_in_memory() {
                Ok(connection) => CachedConnection::new(connection, STATEMENT_CACHE_SIZE),
                Err(error) => panic!("could not open in-memory database: {error}"),
            });
            bind_and_execute(cached, statement, reported_count)
        });
        let expected = expected_rows(template, &statement.parameters, reported_count);
        match (&actual, &expected) {
            (Ok(actual), Ok(expected)) => {
                assert_eq!(actual, expected, "{statement:?}");
                actual.iter().for_each(|row| check_round_trip(row));
            }
            (Err(actual), Err(expected)) => assert_eq!(actual.to_string(), *expected, "{statement:?}"),
            _ => panic!("{statement:?}: got {actual:?}, expected {expected:?}"),
        }
    }
}

/// Runs every statement in the SQL string, and returns one row per statement.
fn bind_and_execute(
    connection: &CachedConnection,
    statement: &Statement,
    reported_count: ReportedCount,
) -> Result<Vec<Vec<Cell>>, SqlError> {
    let mut bindings = Bindings::new(&statement.parameters, reported_count)?;
    let mut rows = Vec::new();
    let mut rest = statement.sql.as_str();
    while let (Some(mut prepared), tail) = connection.prepare(rest)? {
        let mut execution = prepared.begin();
        bindings.bind(&mut execution)?;
        assert_eq!(execution.step()?, StepStatus::Row);
        rows.push(execution.row()?.iter().map(to_owned_cell).collect());
        rest = tail;
    }
    Ok(rows)
}

fn to_owned_cell(cell: &CellRef<'_>) -> Cell {
    let value = match *cell {
        CellRef::Null => None,
        CellRef::Integer(value) => Some(Value::Integer(value)),
        CellRef::Real(value) => Some(Value::Real(value)),
        CellRef::Text(text) => Some(Value::Text(String::from_utf8_lossy(text).into_owned())),
        CellRef::Blob(bytes) => Some(Value::Blob(bytes.to_vec().into())),
    };
    Cell { value }
}

/// Returns the rows or the error message expected under the rules in docs/reference/http-api.md, "Statements".
fn expected_rows(template: &Template, values: &[Parameter], got: ReportedCount) -> Result<Vec<Vec<Cell>>, String> {
    let has_invalid_name = |value: &&Parameter| {
        value
            .name
            .starts_with(|first: char| first.is_ascii() && !first.is_ascii_alphabetic())
    };
    if let Some(invalid) = values.iter().find(has_invalid_name) {
        return Err(format!("name {:?} does not begin with a letter", invalid.name));
    }
    let mut rows = Vec::new();
    let mut consumed = 0;
    for parameters in template.statements {
        let required = parameters.len();
        let remaining = values.len() - consumed;
        if remaining < required {
            let got = if got == ReportedCount::Remaining {
                remaining
            } else {
                values.len()
            };
            let hint = if values.is_empty() { NO_VALUES_HINT } else { "" };
            return Err(format!(
                "not enough args to execute query: want {required} got {got}{hint}"
            ));
        }
        rows.push(expected_row(parameters, values, consumed)?);
        consumed += required;
    }
    Ok(rows)
}

/// Returns the expected row of a statement with the given `parameters`, after earlier statements have consumed the
/// first `consumed` values.
///
/// The statement's window is the next `parameters.len()` values. The candidates for binding are the values in that
/// window, followed by the named values outside it. Each parameter takes the last matching candidate. A parameter
/// without a match is an error.
fn expected_row(parameters: &[&str], values: &[Parameter], consumed: usize) -> Result<Vec<Cell>, String> {
    if parameters.is_empty() {
        return Ok(vec![Cell {
            value: Some(Value::Integer(1)),
        }]);
    }
    let window = consumed..consumed + parameters.len();
    let is_inside = |(at, _): &(usize, &Parameter)| window.contains(at);
    let numbered = || values.iter().enumerate();
    let candidates: Vec<(usize, &Parameter)> = numbered()
        .filter(is_inside)
        .chain(numbered().filter(|value| !is_inside(value) && !value.1.name.is_empty()))
        .collect();
    let cells = parameters.iter().enumerate().map(|(position, parameter)| {
        let is_match = |(at, value): &&(usize, &Parameter)| {
            if value.name.is_empty() {
                *at == consumed + position
            } else {
                parameter.strip_prefix([':', '@', '$']) == Some(&value.name)
            }
        };
        match candidates.iter().rev().find(is_match) {
            Some((_, value)) => Ok(Cell {
                value: value.value.clone(),
            }),
            None if parameter.is_empty() => Err(format!(
                "parameter {} has no value: positional values must come before named values",
                position + 1
            )),
            None => Err(format!("parameter {parameter} has no value: send null to bind NULL")),
        }
    });
    cells.collect()
}

/// Checks that a row returned as JSON, with BLOBs as arrays, can be sent back as parameters.
fn check_round_trip(row: &[Cell]) {
    let style = ResponseStyle {
        blob_array: true,
        ..ResponseStyle::default()
    };
    let mut results = ResultsWriter::new(style, ElementShape::Query);
    let columns = Columns {
        names: (0..row.len()).map(|at| at.to_string()).collect(),
        // Declare the columns as `blob`, because BLOBs in a column without a declared type are rendered as text.
        types: vec!["blob".to_owned(); row.len()],
        tables: Vec::new(),
    };
    let cells: Vec<CellRef<'_>> = row.iter().map(CellRef::from).collect();
    let mut flow = results.columns(&columns);
    if flow.is_continue() {
        flow = results.row(&cells);
    }
    if flow.is_continue() {
        flow = results.end(ResultEnd::Complete, std::time::Duration::ZERO);
    }
    assert_eq!(flow, ControlFlow::Continue(()));
    let json = results.finish(&ResponseTail::default());
    let text = String::from_utf8_lossy(&json);
    let values = text
        .split_once("\"values\":[[")
        .and_then(|(_, rest)| rest.strip_suffix("]]}]}"));
    let Some(values) = values else {
        panic!("unexpected JSON for {row:?}: {text}");
    };
    let again = reader::parse_statements(format!("[[\"\",{values}]]").as_bytes());
    let Ok([again]) = again.as_deref() else {
        panic!("could not parse {text} as parameters: {again:?}");
    };
    assert_eq!(again.parameters.len(), row.len(), "{text}");
    for (read, written) in again.parameters.iter().zip(row) {
        assert!(
            is_equivalent_value(read.value.as_ref(), written.value.as_ref()),
            "{written:?} was read back as {read:?}: {text}"
        );
    }
}
