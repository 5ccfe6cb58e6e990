//! Tests the classification of statements, and compares the grammar of transaction control with SQLite's.

use proptest::prelude::*;
use rusqlite::Connection;

use super::Control::{Begin, Commit, Release, Rollback, RollbackTo, Savepoint};
use super::StatementKind::{Control, CreateTemp, Get, Insert, Other, Query, Set, Timeout, UpdateOrDelete};
use super::TimeoutPragma::{Busy, Statement};
use super::{BeginMode, Pragma, RESERVED_KEYWORDS, Setting, classify};

#[test]
fn statements_are_classified_by_their_main_verb() {
    for (text, kind) in [
        ("/* */ select 1", Query),
        ("EXPLAIN DELETE FROM t", Query),
        ("with a as (select 1) select replace(1, 2, 3) from a", Query),
        ("WITH replace(x) AS (VALUES(1)), b AS ((SELECT 1)) VALUES(1)", Query),
        ("WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a", Insert),
        ("WITH a(x) AS MATERIALIZED (SELECT 1) REPLACE INTO t VALUES(1)", Insert),
        ("WITH a AS (SELECT 1) DELETE FROM t", UpdateOrDelete),
        ("WITH a AS (SELECT 1) COMMIT", Other),
        ("replace into t values(1)", Insert),
        ("UPDATE t SET a=1", UpdateOrDelete),
        ("CREATE TABLE temp(a)", Other),
        ("CREATE TRIGGER a AFTER DELETE ON t BEGIN DELETE FROM b; END", Other),
        ("create/**/temporary view v as select 1", CreateTemp),
        ("CREATE TABLE IF NOT EXISTS \"TEMP\" . t(a)", CreateTemp),
        ("PRAGMA foreign_keys = off", Set(Setting::ForeignKeys, false)),
        ("pragma main.Foreign_Keys(1);", Set(Setting::ForeignKeys, true)),
        ("PRAGMA 'recursive_triggers'", Get(Setting::RecursiveTriggers)),
        ("PRAGMA foreign_keys=ON; DELETE FROM t", Other),
        ("PRAGMA foreign_keys=ON OFF", Other),
        ("PRAGMA foreign_keys=", Other),
        ("PRAGMA other.foreign_keys=ON", Other),
        ("PRAGMA db_timeout = 5000;", Timeout(Statement(Some(5000)))),
        ("PRAGMA db_timeout", Timeout(Statement(None))),
        ("PRAGMA busy_timeout", Timeout(Busy(None))),
        ("PRAGMA main.BUSY_TIMEOUT('300');", Timeout(Busy(Some(300)))),
        ("PRAGMA busy_timeout = 5000.0", Timeout(Busy(Some(5000)))),
        ("PRAGMA busy_timeout = -1", Timeout(Busy(Some(0)))),
        ("PRAGMA busy_timeout = 1; DELETE FROM t", Other),
        ("PRAGMA db_timeout = -1", Other),
        ("PRAGMA db_timeout = 1; DELETE FROM t", Other),
        ("PRAGMA journal_mode", Query),
        ("PRAGMA main.table_xinfo(\"t\")", Query),
        ("PRAGMA user_version=3", Other),
        ("PRAGMA optimize", Other),
        ("", Other),
    ] {
        assert_eq!(classify(text), kind, "{text}");
    }
}

#[test]
fn transaction_control_must_match_exactly() {
    for (text, control) in [
        ("begin transaction", Begin(BeginMode::Deferred)),
        ("BEGIN TRANSACTION immediate", Begin(BeginMode::Deferred)),
        ("-- now\nBEGIN EXCLUSIVE TRANSACTION;", Begin(BeginMode::Immediate)),
        ("BEGIN READONLY", Begin(BeginMode::ReadOnly)),
        ("BEGIN TRANSACTION READONLY", Begin(BeginMode::ReadOnly)),
        ("BEGIN CONCURRENT", Begin(BeginMode::Concurrent)),
        ("end;", Commit),
        ("ROLLBACK TRANSACTION move", Rollback),
        ("SAVEPOINT \"a\"\" b\"", Savepoint("a\" b".to_owned())),
        ("release [A b];", Release("A b".to_owned())),
        ("rollback transaction t to savepoint `a`", RollbackTo("a".to_owned())),
    ] {
        assert_eq!(classify(text), Control(control), "{text}");
    }
    for text in [
        "COMMIT these words",
        "COMMIT; SELECT 1",
        "COMMIT\nINSERT INTO t VALUES(2)",
        "ROLLBACK TO a DELETE FROM t",
        "BEGIN IMEDIATE",
        "SAVEPOINT a b",
        "SAVEPOINT 'a''",
        "RELEASE",
    ] {
        assert_eq!(classify(text), Other, "{text}");
    }
}

#[test]
fn reserved_keywords_are_not_names_in_sqlite() {
    let connection = Connection::open_in_memory().unwrap();
    for keyword in RESERVED_KEYWORDS {
        assert!(
            connection.prepare(&format!("SAVEPOINT {keyword}")).is_err(),
            "{keyword}"
        );
    }
}

#[test]
fn boolean_pragma_values_are_parsed_as_in_sqlite() {
    let connection = Connection::open_in_memory().unwrap();
    for value in [
        "=ON", " = 1", "(true)", "='yes'", "=+2", "=1.5", "=OFF", "=00", "(no)", "=-1", "=maybe",
    ] {
        let text = format!("PRAGMA foreign_keys{value}");
        connection.execute_batch(&text).unwrap();
        let is_on = connection.query_row("PRAGMA foreign_keys", [], |row| row.get(0));
        assert_eq!(classify(&text), Set(Setting::ForeignKeys, is_on.unwrap()), "{text}");
    }
    assert_eq!(Pragma::parse("PRAGMA cache_size=-20").unwrap().value, Some("-20"));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, cases: 1000, ..ProptestConfig::default() })]

    #[test]
    fn transaction_control_is_recognized_if_and_only_if_sqlite_accepts_it(
        text in "(BEGIN|COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE)\
                 (( |/\\*\\*/)(DEFERRED|IMMEDIATE|TRANSACTION|TRANSACTION|TO|SAVEPOINT|a|'TO'|\\[a\\]|1|\\(|SELECT)){0,5}"
    ) {
        let is_valid = Connection::open_in_memory().unwrap().prepare(&text).is_ok();
        prop_assert_eq!(matches!(classify(&text), Control(_)), is_valid, "{}", text);
    }
}
