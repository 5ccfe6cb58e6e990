//! Tests which scripts, dumps and migrations are rejected.

use super::ScriptKind::{Dump, Migration, Script};
use super::ScriptProblem::{CarriageReturns, Nul, OnlyComments, OpenComment, OpenTransaction, RolledBack};
use super::{ScriptError, ScriptKind, ScriptScanner};

/// Checks `text` in chunks of one byte.
fn check(kind: ScriptKind, text: &str) -> Result<(), ScriptError> {
    let mut scanner = ScriptScanner::default();
    text.as_bytes().chunks(1).try_for_each(|chunk| scanner.push(chunk))?;
    scanner.finish(kind)
}

#[test]
fn mistakes_are_reported_with_their_line() {
    for (kind, text, line, problem) in [
        (Script, "SELECT 1;\nDELETE FROM t\0 WHERE 0", 2, Nul),
        (Script, "/* a */\n/* b *\nSELECT 1;", 2, OpenComment),
        (Script, "SELECT 1;\r-- a\rSELECT 2;\r", 1, CarriageReturns),
        (Migration, "\nbegin;\nDELETE FROM t;", 2, OpenTransaction),
        (
            Migration,
            "BEGIN; CREATE TRIGGER r AFTER DELETE ON t BEGIN SELECT 1; END;",
            1,
            OpenTransaction,
        ),
        (
            Dump,
            "BEGIN;\nROLLBACK; -- due to errors\n;PRAGMA foreign_keys=ON;",
            2,
            RolledBack,
        ),
        (Dump, "BEGIN;\nrollback", 2, RolledBack),
        (Dump, "-- Dump CREATE TABLE t(a);", 1, OnlyComments),
    ] {
        assert_eq!(check(kind, text), Err(ScriptError { line, problem }), "{text}");
    }
}

#[test]
fn ordinary_text_passes() {
    for (kind, text) in [
        (Script, "BEGIN; DELETE FROM t; ROLLBACK;"),
        (Script, ".print it's\n.import data/*.csv t\nSELECT '/*', 4/2*1; -- /*"),
        (Script, "-- SELECT 1;\r\nSELECT 1; -- a; b\r"),
        (Migration, "-- Nothing yet\n/* BEGIN; */"),
        (Migration, "BEGIN; DELETE FROM t; END"),
        (Dump, "SAVEPOINT a; DELETE FROM t; ROLLBACK TO a;"),
        (Dump, "BEGIN; ROLLBACK; INSERT OR ROLLBACK INTO t VALUES(';ROLLBACK');"),
        (Dump, "PRAGMA user_version=7; -- done"),
    ] {
        assert_eq!(check(kind, text), Ok(()), "{text}");
    }
}
