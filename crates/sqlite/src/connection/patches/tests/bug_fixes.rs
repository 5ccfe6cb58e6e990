//! Tests the fixes of SQLite's bugs, and that cluster version 8 keeps its results.

use protocol::version::ClusterVersion;
use rusqlite::Connection;
use rusqlite::types::ValueRef;

use crate::connection::extensions::{BuiltIn, Extensions, LocalExtension};
use crate::error;
use crate::ffi::connection::set_bug_fixes;
use crate::integrity::pages::{CheckDepth, check_integrity};

const BUGS: &str = include_str!("../../../../../../tests/fixtures/sqlite-bugs.sql");
const MEMORY_ERRORS: &str = include_str!("../../../../../../tests/fixtures/sqlite-memory-errors.sql");

fn open_connection(version: ClusterVersion, encoding: &str) -> Connection {
    let mut connection = Connection::open_in_memory().unwrap();
    connection.pragma_update(None, "encoding", encoding).unwrap();
    connection.pragma_update(None, "foreign_keys", true).unwrap();
    let extensions = Extensions::new(BuiltIn::ALL.iter().copied().map(LocalExtension::BuiltIn).collect());
    extensions.install(&mut connection).unwrap();
    set_bug_fixes(&connection, version);
    connection
}

fn format_value(value: ValueRef<'_>) -> String {
    match value {
        ValueRef::Null => "NULL".to_owned(),
        ValueRef::Integer(number) => number.to_string(),
        ValueRef::Real(number) => format!("{number:?}"),
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => String::from_utf8_lossy(bytes).into_owned(),
    }
}

/// Returns the rows of `sql`, or its error.
fn run_statement(connection: &Connection, sql: &str) -> Vec<String> {
    let rows = connection.prepare(sql).and_then(|mut statement| {
        let columns = 0..statement.column_count();
        let rows = statement.query_map([], |row| {
            let values = columns.clone().map(|column| format_value(row.get_ref_unwrap(column)));
            Ok(Vec::from_iter(values).join("|"))
        });
        rows?.collect()
    });
    rows.unwrap_or_else(|error| vec![format!("error: {}", error::sqlite_message(&error))])
}

/// Runs all cases of `script`, and compares each with its line that starts with `label`.
fn check_script(connection: &Connection, script: &str, label: &str) {
    for case in script.split("\n\n").skip(1) {
        let statements = case.lines().filter(|line| !line.starts_with("--"));
        let output = Vec::from_iter(statements.flat_map(|sql| run_statement(connection, sql)));
        let expected = case.lines().find_map(|line| line.strip_prefix(label)).unwrap();
        assert_eq!(output.join(" / "), expected, "{case}");
    }
    assert_eq!(run_statement(connection, "PRAGMA integrity_check"), ["ok"]);
}

#[test]
fn frozen_format_of_the_bugs_in_version_8() {
    for script in [BUGS, MEMORY_ERRORS] {
        check_script(&open_connection(ClusterVersion::V8, "UTF-8"), script, "-- version 8: ");
    }
}

#[test]
fn version_9_gives_the_right_results() {
    for script in [BUGS, MEMORY_ERRORS] {
        check_script(&open_connection(ClusterVersion::V9, "UTF-8"), script, "-- version 9: ");
    }
}

#[test]
fn verification_finds_the_corruption_from_version_8_until_it_is_repaired() {
    let mut corrupting_cases = 0;
    for case in BUGS.split("\n\n") {
        let Some((writes, repair)) = case.split_once("PRAGMA integrity_check") else {
            continue;
        };
        let connection = open_connection(ClusterVersion::V8, "UTF-8");
        let is_intact = || {
            let report = check_integrity(&connection, CheckDepth::Indexes, 1).unwrap();
            report.corruption.is_empty()
        };
        connection.execute_batch(writes).unwrap();
        set_bug_fixes(&connection, ClusterVersion::V9);
        assert!(!is_intact(), "{case}");
        connection.execute_batch(repair.split_once(';').unwrap().1).unwrap();
        assert!(is_intact(), "{case}");
        corrupting_cases += 1;
    }
    assert_eq!(corrupting_cases, 4);
}

#[test]
fn returning_keeps_the_encoding_of_a_value_that_a_module_has_read() {
    let connection = open_connection(ClusterVersion::V9, "UTF-16le");
    run_statement(&connection, "CREATE VIRTUAL TABLE note USING fts5(body)");
    let insert = "INSERT INTO note VALUES('café') RETURNING rowid, body";
    assert_eq!(run_statement(&connection, insert), ["1|café"]);
}

#[test]
fn switch_applies_to_prepared_statements_and_to_the_column_types_of_views() {
    let connection = open_connection(ClusterVersion::V8, "UTF-8");
    let schema = "CREATE TABLE t(a INTEGER); INSERT INTO t VALUES(1), (2);
        CREATE VIEW v AS SELECT (SELECT b FROM (SELECT o.a AS b)) AS c FROM (SELECT a FROM t LIMIT 9) AS o";
    connection.execute_batch(schema).unwrap();
    let sql = "SELECT (SELECT DISTINCT a FROM t UNION ALL SELECT 0 LIMIT 1 OFFSET 9) IS NULL";
    let mut statement = connection.prepare(sql).unwrap();
    let view_type = "SELECT type FROM pragma_table_info('v')";
    for version in [ClusterVersion::V8, ClusterVersion::V9, ClusterVersion::V8] {
        set_bug_fixes(&connection, version);
        let is_fixed = statement.query_row([], |row| row.get(0));
        assert_eq!(is_fixed, Ok(version == ClusterVersion::V9));

        let restarted = open_connection(version, "UTF-8");
        restarted.execute_batch(schema).unwrap();
        assert_eq!(
            run_statement(&connection, view_type),
            run_statement(&restarted, view_type)
        );
    }
}

/// A view of each row's neighbors would otherwise search for all rows, whichever row the query selects.
#[test]
fn filter_on_another_table_still_enters_a_vector_search() {
    let connection = open_connection(ClusterVersion::V9, "UTF-8");
    let schema = "CREATE VIRTUAL TABLE item USING vec0(e float[1]);
        INSERT INTO item(e) VALUES('[1]'), ('[2]'), ('[4]');
        CREATE TABLE doc(id INTEGER PRIMARY KEY, target); INSERT INTO doc VALUES(1, '[0]'), (2, 'no vector');
        CREATE VIEW neighbor AS SELECT id, item.rowid AS item FROM doc, item WHERE e MATCH target AND k = 2";
    connection.execute_batch(schema).unwrap();
    let sql = "SELECT item FROM neighbor WHERE id = 1 AND item IN (2, 3)";
    assert_eq!(run_statement(&connection, sql), ["2"]);
}
