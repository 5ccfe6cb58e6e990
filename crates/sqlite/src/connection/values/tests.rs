//! Tests parameter binding against real SQLite.

use bytes::Bytes;
use proptest::prelude::*;
use protocol::request::{Cell, Parameter, Value};
use protocol::rows::CellRef;
use rusqlite::Connection;

use super::{Bindings, ReportedCount};
use crate::ffi::statement::{CachedConnection, SqlError, StepStatus};

fn open_connection() -> CachedConnection {
    CachedConnection::new(Connection::open_in_memory().unwrap(), 8)
}

/// Runs every statement in `sql` and returns the first row of each statement, as text.
fn run_statements(
    cached_connection: &CachedConnection,
    sql: &str,
    values: &[Parameter],
    reported_count: ReportedCount,
) -> Result<Vec<String>, SqlError> {
    let mut bindings = Bindings::new(values, reported_count)?;
    let mut rows = Vec::new();
    let mut rest = sql;
    while let (Some(mut statement), tail) = cached_connection.prepare(rest)? {
        let mut execution = statement.begin();
        bindings.bind(&mut execution)?;
        assert_eq!(execution.step()?, StepStatus::Row);
        let cells: Vec<String> = execution.row()?.iter().map(|cell| format_cell(*cell)).collect();
        rows.push(cells.join(" "));
        rest = tail;
    }
    Ok(rows)
}

fn format_cell(cell: CellRef<'_>) -> String {
    match cell {
        CellRef::Null => "NULL".to_owned(),
        CellRef::Integer(value) => value.to_string(),
        CellRef::Real(value) => format!("{value:?}"),
        CellRef::Text(text) => format!("'{}'", String::from_utf8_lossy(text)),
        CellRef::Blob(bytes) => format!("x{bytes:02x?}"),
    }
}

/// Runs `sql` on a new connection, and returns its rows or its error message.
fn query_text(sql: &str, values: &[Parameter]) -> String {
    match run_statements(&open_connection(), sql, values, ReportedCount::Remaining) {
        Ok(rows) => rows.join(" | "),
        Err(error) => error.message,
    }
}

fn positional_int(value: i64) -> Parameter {
    Parameter::positional(Value::Integer(value))
}

fn named_int(name: &str, value: i64) -> Parameter {
    Parameter::named(name, Value::Integer(value))
}

#[test]
fn positional_values_bind_in_order_even_to_named_parameters() {
    assert_eq!(
        query_text(
            "SELECT ?, :a, ?",
            &[positional_int(1), positional_int(2), positional_int(3)]
        ),
        "1 2 3"
    );
    assert_eq!(
        query_text("SELECT ?2, ?1", &[positional_int(1), positional_int(2)]),
        "2 1"
    );
    assert_eq!(
        query_text("SELECT ?3", &[positional_int(1), positional_int(2), positional_int(3)]),
        "3"
    );
}

#[test]
fn named_value_binds_to_parameters_with_any_prefix() {
    let values = [named_int("n", 7), named_int("m", 8), named_int("k", 9)];
    assert_eq!(query_text("SELECT :n, @n, $n", &values), "7 7 7");
    assert_eq!(query_text("SELECT :n, :n", &[named_int("n", 7)]), "7 7");
    assert_eq!(query_text("SELECT :größe", &[named_int("größe", 7)]), "7");
}

#[test]
fn positional_and_named_values_can_be_mixed() {
    assert_eq!(
        query_text("SELECT ?, :b", &[positional_int(1), named_int("b", 2)]),
        "1 2"
    );
    assert_eq!(
        query_text("SELECT ?, :a", &[named_int("a", 1), positional_int(5)]),
        "parameter 1 has no value: positional values must come before named values"
    );
    assert_eq!(
        query_text("SELECT :a, :b", &[named_int("b", 2), named_int("a", 1)]),
        "1 2"
    );
}

/// Unicode has not assigned U+50000 yet. A release whose tables call it a letter must have the same result.
#[test]
fn name_may_begin_with_any_character_outside_ascii() {
    for name in ["é", "€", "\u{50000}"] {
        assert_eq!(query_text(&format!("SELECT :{name}"), &[named_int(name, 1)]), "1");
    }
}

#[test]
fn name_with_prefix_is_rejected() {
    assert_eq!(
        query_text("SELECT :n", &[named_int(":n", 1)]),
        r#"name ":n" does not begin with a letter"#
    );
    assert_eq!(
        query_text("SELECT :n", &[named_int("1n", 1)]),
        r#"name "1n" does not begin with a letter"#
    );
}

#[test]
fn too_few_values_fail_and_extra_values_are_ignored() {
    assert_eq!(
        query_text("SELECT ?, ?", &[positional_int(1)]),
        "not enough args to execute query: want 2 got 1"
    );
    assert_eq!(
        query_text("SELECT :a, :a", &[]),
        "not enough args to execute query: want 1 got 0; put the values in the same array as their statement: [[\"SELECT ?\", 7]]"
    );
    assert_eq!(query_text("SELECT ?", &[positional_int(1), positional_int(2)]), "1");
    assert_eq!(query_text("SELECT 5", &[positional_int(1), named_int("x", 2)]), "5");
}

#[test]
fn unbound_parameter_is_rejected() {
    assert_eq!(
        query_text("SELECT :a, :b", &[named_int("a", 1), named_int("c", 2)]),
        "parameter :b has no value: send null to bind NULL"
    );
    assert_eq!(
        query_text("SELECT ?1, :b", &[named_int("b", 1), named_int("c", 2)]),
        "parameter 1 has no value: positional values must come before named values"
    );
    let null = Parameter {
        value: None,
        ..named_int("b", 0)
    };
    assert_eq!(query_text("SELECT :a, :b", &[named_int("a", 1), null]), "1 NULL");
}

#[test]
fn statements_consume_values_from_left_to_right() {
    assert_eq!(
        query_text(
            "SELECT ?; SELECT ?, ?",
            &[positional_int(1), positional_int(2), positional_int(3)]
        ),
        "1 | 2 3"
    );
    assert_eq!(
        query_text("SELECT ?; SELECT 9; SELECT ?", &[positional_int(1), positional_int(2)]),
        "1 | 9 | 2"
    );
}

#[test]
fn named_values_are_shared_by_all_statements() {
    assert_eq!(
        query_text("SELECT :a; SELECT :a", &[named_int("a", 1), named_int("b", 2)]),
        "1 | 1"
    );
    assert_eq!(
        query_text("SELECT :b; SELECT :a", &[named_int("a", 1), named_int("b", 2)]),
        "2 | 1"
    );
}

#[test]
fn not_enough_args_error_reports_remaining_values_for_reads_and_all_values_for_writes() {
    let short = [named_int("a", 1)];
    let text = "SELECT :a; SELECT :a";
    let message = |reported_count| {
        run_statements(&open_connection(), text, &short, reported_count)
            .unwrap_err()
            .message
    };
    assert_eq!(
        message(ReportedCount::Remaining),
        "not enough args to execute query: want 1 got 0"
    );
    assert_eq!(
        message(ReportedCount::Supplied),
        "not enough args to execute query: want 1 got 1"
    );
}

#[test]
fn bindings_are_cleared_between_executions() {
    let cached_connection = open_connection();
    assert_eq!(
        run_statements(
            &cached_connection,
            "SELECT :a",
            &[named_int("a", 1)],
            ReportedCount::Remaining
        )
        .unwrap(),
        ["1"]
    );
    let error = run_statements(
        &cached_connection,
        "SELECT :a",
        &[named_int("b", 1)],
        ReportedCount::Remaining,
    )
    .unwrap_err();
    assert!(error.message.contains(":a has no value"), "{error}");
}

#[test]
fn bindings_of_a_leaked_execution_are_never_read() {
    let cached_connection = open_connection();
    let (statement, _) = cached_connection.prepare("SELECT :a").unwrap();
    let mut statement = statement.unwrap();
    let text = "gone".to_owned();
    let mut execution = statement.begin();
    execution.bind(1, CellRef::Text(text.as_bytes())).unwrap();
    std::mem::forget(execution);
    drop(text);
    let mut execution = statement.begin();
    assert_eq!(execution.step().unwrap(), StepStatus::Row);
    assert_eq!(execution.row().unwrap(), [CellRef::Null]);
}

#[test]
fn oversized_text_returns_sqlite_error() {
    let cached_connection = open_connection();
    cached_connection
        .connection()
        .set_limit(rusqlite::limits::Limit::SQLITE_LIMIT_LENGTH, 1000)
        .unwrap();
    let value = Parameter::positional(Value::Text("x".repeat(1001)));
    let error = run_statements(&cached_connection, "SELECT ?", &[value], ReportedCount::Remaining).unwrap_err();
    assert_eq!(error.message, "string or blob too big");
    assert_eq!(error.primary_code(), rusqlite::ffi::SQLITE_TOOBIG);
}

#[test]
fn cached_statements_survive_eviction_and_follow_schema_changes() {
    let cached_connection = open_connection();
    for number in 0..100 {
        assert_eq!(
            run_statements(
                &cached_connection,
                &format!("SELECT {number}"),
                &[],
                ReportedCount::Remaining
            )
            .unwrap(),
            [number.to_string()]
        );
    }
    cached_connection
        .connection()
        .execute_batch("CREATE TABLE t(a INT); INSERT INTO t VALUES(1)")
        .unwrap();
    let assert_column_names = |expected: &[&str]| {
        let (statement, tail) = cached_connection.prepare("SELECT * FROM t").unwrap();
        assert_eq!(tail, "");
        let mut statement = statement.unwrap();
        let mut execution = statement.begin();
        execution.step().unwrap();
        assert_eq!(execution.columns().names, expected);
        assert_eq!(execution.row().unwrap().len(), expected.len());
    };
    assert_column_names(&["a"]);
    cached_connection
        .connection()
        .execute_batch("ALTER TABLE t ADD COLUMN b")
        .unwrap();
    assert_column_names(&["a", "b"]);
    cached_connection
        .connection()
        .execute_batch("ALTER TABLE t RENAME COLUMN b TO c")
        .unwrap();
    assert_column_names(&["a", "c"]);
}

fn any_value() -> impl Strategy<Value = Option<Value>> {
    prop_oneof![
        Just(None),
        any::<i64>().prop_map(|value| Some(Value::Integer(value))),
        any::<f64>()
            .prop_filter("NaN is stored as NULL", |value| !value.is_nan())
            .prop_map(|value| Some(Value::Real(value))),
        ".*".prop_map(|text| Some(Value::Text(text))),
        any::<Vec<u8>>().prop_map(|bytes| Some(Value::Blob(Bytes::from(bytes)))),
    ]
}

proptest! {
    #[test]
    fn values_round_trip_exactly(values in proptest::collection::vec(any_value(), 1..20)) {
        let cached_connection = open_connection();
        let placeholders = vec!["?"; values.len()].join(",");
        let parameters: Vec<Parameter> = values.iter().cloned().map(Parameter::positional).collect();
        let sql = format!("SELECT {placeholders}");
        let (statement, _) = cached_connection.prepare(&sql).unwrap();
        let mut statement = statement.unwrap();
        let mut execution = statement.begin();
        Bindings::new(&parameters, ReportedCount::Remaining).unwrap().bind(&mut execution).unwrap();
        prop_assert_eq!(execution.step().unwrap(), StepStatus::Row);
        let cells: Vec<Cell> = values.into_iter().map(|value| Cell { value }).collect();
        let expected: Vec<CellRef<'_>> = cells.iter().map(CellRef::from).collect();
        prop_assert_eq!(execution.row().unwrap(), expected.as_slice());
    }
}
