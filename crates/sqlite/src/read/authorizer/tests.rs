//! Tests how statements are classified.

use rusqlite::Connection;

use super::{ForbiddenStatement, ReadAuthorizer, SqlClass, classify};
use crate::ffi::statement::CachedConnection;

fn classify_sql(sql: &str) -> SqlClass {
    let mut connection = Connection::open_in_memory().unwrap();
    connection
        .execute_batch(
            "CREATE TABLE t(a UNIQUE); CREATE VIRTUAL TABLE f USING fts5(a); CREATE VIRTUAL TABLE r USING rtree(i,a,b);
             PRAGMA query_only=ON",
        )
        .unwrap();
    let authorizer = ReadAuthorizer::install(&mut connection).unwrap();
    let cached_connection = CachedConnection::new(connection, 8);
    let first = classify(&cached_connection, &authorizer, sql, || false);
    assert_eq!(
        classify(&cached_connection, &authorizer, sql, || false),
        first,
        "{sql}, when it is cached"
    );
    first
}

#[test]
fn classifies_reads() {
    for sql in [
        "SELECT * FROM t",
        "  -- note\n/* another */ select 1",
        "WITH x AS (SELECT 1) SELECT * FROM x",
        "VALUES(1)",
        "EXPLAIN INSERT INTO t VALUES(1)",
        "EXPLAIN QUERY PLAN DELETE FROM t",
        "PRAGMA journal_mode",
        "PRAGMA main.journal_mode;",
        "PRAGMA table_info(t)",
        "PRAGMA foreign_keys=ON",
        "PRAGMA synchronous",
        "PRAGMA integrity_check",
        "SELECT * FROM pragma_table_info('t')",
        "SELECT * FROM f WHERE f MATCH 'x'",
        "SELECT * FROM r",
        "PRAGMA cache_size=100",
        "PRAGMA user_version",
        "PRAGMA schema_version",
        "SELECT 1; SELECT 2; -- note",
        ";;SELECT 1",
    ] {
        assert_eq!(classify_sql(sql), SqlClass::Read, "{sql}");
    }
}

#[test]
fn classifies_writes() {
    for sql in [
        "INSERT INTO t VALUES(1)",
        "INSERT INTO t VALUES(1) RETURNING a",
        "WITH x AS (SELECT 1) INSERT INTO t SELECT * FROM x",
        "CREATE TABLE IF NOT EXISTS t(a)",
        "CREATE TEMP TABLE u(a)",
        "DROP TABLE t",
        "VACUUM",
        "vacuum into 'x'",
        "INSERT INTO f VALUES('x')",
        "INSERT INTO f(f) VALUES('optimize')",
        "INSERT INTO r VALUES(1,2,3)",
        "PRAGMA journal_mode=DELETE",
        "PRAGMA hard_heap_limit=1",
        "EXPLAIN PRAGMA hard_heap_limit=1",
        "PRAGMA user_version=3",
        "PRAGMA application_id(3)",
        "PRAGMA optimize",
        "PRAGMA \"optimize\"(0x10002)",
        "PRAGMA main . [incremental_vacuum] ",
        "PRAGMA schema_version=7",
        "SELECT 1; DELETE FROM t",
        "DELETE FROM t; SELECT 1",
        "ANALYZE",
        "REINDEX",
    ] {
        assert_eq!(classify_sql(sql), SqlClass::Write, "{sql}");
    }
}

#[test]
fn transactions_are_writes_and_attach_is_forbidden() {
    for sql in [
        "BEGIN",
        "begin immediate",
        "explain begin",
        "COMMIT",
        "END",
        "ROLLBACK TO x",
        "SAVEPOINT x",
        "RELEASE x",
        "SELECT 1; COMMIT",
        "/* x */ ; -- y\n BEGIN",
        "\u{feff}BEGIN",
    ] {
        assert_eq!(classify_sql(sql), SqlClass::Write, "{sql}");
    }
    assert_eq!(
        classify_sql("ATTACH 'x' || 1 AS y"),
        SqlClass::Forbidden(ForbiddenStatement::Attach)
    );
    assert_eq!(
        classify_sql("ATTACH 'x' AS y"),
        SqlClass::Forbidden(ForbiddenStatement::Attach)
    );
    assert_eq!(
        classify_sql("detach y"),
        SqlClass::Forbidden(ForbiddenStatement::Attach)
    );
}

#[test]
fn invalid_sql_is_distinguished_from_empty_sql() {
    for (sql, text) in [
        ("SELEC 1", r#"near "SELEC": syntax error"#),
        ("SELECT * FROM missing", "no such table: missing"),
        ("SELECT 1; SELECT * FROM missing", "no such table: missing"),
    ] {
        let SqlClass::Unprepared(error) = classify_sql(sql) else {
            panic!("{sql} was prepared");
        };
        assert_eq!(error.message, text);
    }
    assert_eq!(
        classify_sql("CREATE TABLE missing(a); SELECT * FROM missing"),
        SqlClass::Write
    );
    for sql in ["", "  ", ";", "-- note", "/* note", " ;; /* x */ ;"] {
        assert_eq!(classify_sql(sql), SqlClass::Empty, "{sql:?}");
    }
}

#[test]
fn text_after_nul_is_ignored() {
    assert_eq!(classify_sql("SELECT 1\0; SELECT 2"), SqlClass::Read);
    assert_eq!(classify_sql("\0SELECT 1"), SqlClass::Empty);
}
