//! Tests statement splitting and classification.

use super::{BeginMode, ReportedCounters, StatementClass, classify_sql};

#[test]
fn statements_are_classified_by_keyword() {
    use StatementClass::{Begin, Commit, Get, Ignored, Read, Release, Rollback, RollbackTo, Savepoint, Set, Write};
    let name = || "sp 0".to_owned();
    for (text, class) in [
        ("/* */ select 1", Read),
        ("EXPLAIN DELETE FROM t", Read),
        ("with a as (select 1) select * from a", Read),
        (
            "WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a",
            Write(ReportedCounters::RowsAndRowid),
        ),
        ("replace into t values(1)", Write(ReportedCounters::RowsAndRowid)),
        ("UPDATE t SET a=1", Write(ReportedCounters::Rows)),
        ("CREATE TABLE t(a)", Write(ReportedCounters::Nothing)),
        ("BEGIN", Begin(BeginMode::Deferred)),
        ("begin transaction", Begin(BeginMode::Deferred)),
        ("BEGIN IMMEDIATE TRANSACTION;", Begin(BeginMode::Write)),
        ("BEGIN READONLY", Begin(BeginMode::Read)),
        ("BEGIN TRANSACTION READONLY", Begin(BeginMode::Read)),
        ("BEGIN CONCURRENT", Begin(BeginMode::Concurrent)),
        ("end;", Commit),
        ("ROLLBACK", Rollback),
        ("SAVEPOINT \"sp 0\"", Savepoint(name())),
        ("release [SP 0];", Release(name())),
        ("rollback transaction to savepoint `Sp 0`", RollbackTo(name())),
        ("PRAGMA foreign_keys = off", Set("foreign_keys", false)),
        ("pragma main.foreign_keys(1)", Set("foreign_keys", true)),
        ("PRAGMA foreign_keys", Get("foreign_keys")),
        ("PRAGMA journal_mode=WAL", Ignored("journal_mode")),
        ("PRAGMA journal_mode", Read),
        ("PRAGMA main.table_xinfo(\"t\")", Read),
        ("PRAGMA user_version=3", Write(ReportedCounters::Nothing)),
    ] {
        assert_eq!(classify_sql(text), class, "{text}");
    }
}
