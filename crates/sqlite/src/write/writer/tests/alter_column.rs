//! Tests how `ALTER COLUMN … TO` affects existing rows.

use protocol::request::RequestKind;

use super::{Fixture, make_write_request, query_with_plain_sqlite};
use crate::error::Error;

const INTEGRITY_CHECK_SQL: &str = "SELECT * FROM pragma_integrity_check";

#[test]
fn rows_written_before_add_column_keep_the_old_default() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    db.execute("INSERT INTO t VALUES(1)");
    db.execute("ALTER TABLE t ADD COLUMN b TEXT DEFAULT 'old'");
    db.execute("CREATE INDEX i ON t(b)");
    db.execute("CREATE TRIGGER u AFTER UPDATE ON t BEGIN DELETE FROM t; END");
    db.execute("ALTER TABLE t ALTER COLUMN b TO b TEXT DEFAULT 'new'");
    db.execute("INSERT INTO t(a) VALUES(2)");
    assert_eq!(db.request("SELECT a, b FROM t ORDER BY a"), "[a,b: 1,old;2,new]");
    assert_eq!(query_with_plain_sqlite(&db.path(), INTEGRITY_CHECK_SQL), "Text(\"ok\")");
}

#[test]
fn values_adopt_the_new_type_and_collation() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a TEXT)");
    db.execute("CREATE INDEX i ON t(a)");
    db.execute("CREATE INDEX j ON t(a > 5)");
    db.execute("INSERT INTO t VALUES('10'), ('9'), ('x'), (NULL)");
    db.execute("ALTER TABLE t ALTER COLUMN a TO a INTEGER");
    assert_eq!(
        db.request("SELECT typeof(a), a FROM t WHERE a = 10"),
        "[typeof(a),a: integer,10]"
    );
    assert_eq!(query_with_plain_sqlite(&db.path(), INTEGRITY_CHECK_SQL), "Text(\"ok\")");
    db.execute("ALTER TABLE t ALTER COLUMN a TO a TEXT COLLATE NOCASE");
    assert_eq!(
        db.request("SELECT typeof(a), a FROM t WHERE a = 'X'"),
        "[typeof(a),a: text,x]"
    );
    assert_eq!(query_with_plain_sqlite(&db.path(), INTEGRITY_CHECK_SQL), "Text(\"ok\")");
}

#[test]
fn alter_column_fails_if_existing_rows_violate_the_new_definition() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a, b TEXT, c BLOB)");
    db.execute("CREATE UNIQUE INDEX i ON t(b)");
    db.execute("INSERT INTO t VALUES(NULL, 'x', 5), (1, 'X', 5)");
    for (definition, expected) in [
        ("a TO a NOT NULL", "NULL value in t.a"),
        ("c TO c BLOB CHECK(c > 7)", "CHECK constraint failed in t"),
        ("b TO b TEXT COLLATE NOCASE", "UNIQUE constraint failed: t.b"),
    ] {
        let error = db.execute(&format!("ALTER TABLE t ALTER COLUMN {definition}"));
        assert!(error.contains(expected), "{definition}: {error}");
    }
    assert_eq!(db.request("SELECT count(*) FROM t WHERE b = 'x'"), "[count(*): 1]");
    assert_eq!(query_with_plain_sqlite(&db.path(), INTEGRITY_CHECK_SQL), "Text(\"ok\")");
}

#[test]
fn rows_in_a_without_rowid_table_keep_the_old_default() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID");
    db.execute("INSERT INTO t VALUES(1)");
    db.execute("ALTER TABLE t ADD COLUMN b TEXT NOT NULL DEFAULT 'old'");
    db.execute("CREATE INDEX i ON t(b)");
    let version = query_with_plain_sqlite(&db.path(), "PRAGMA schema_version");
    db.execute("ALTER TABLE t ALTER COLUMN b TO b TEXT NOT NULL");
    assert_eq!(db.request("SELECT a, b FROM t"), "[a,b: 1,old]");
    assert_eq!(query_with_plain_sqlite(&db.path(), INTEGRITY_CHECK_SQL), "Text(\"ok\")");
    // Without a new schema version, other connections would keep using the old definition.
    assert_ne!(query_with_plain_sqlite(&db.path(), "PRAGMA schema_version"), version);
}

/// Runs `setup` and then `ALTER TABLE t ALTER COLUMN {change}`. Returns the statement's result, and the rows of `t`
/// afterward. Asserts that the database is intact, also after a later update of every row.
fn alter_table(setup: &str, change: &str) -> (String, String) {
    let mut db = Fixture::new();
    assert!(!db.execute(setup).starts_with('!'), "{setup}");
    let result = db.execute(&format!("PRAGMA foreign_keys=ON; ALTER TABLE t ALTER COLUMN {change}"));
    let rows = db.request("SELECT quote(a) AS a, b FROM t ORDER BY b");
    assert!(!db.execute("UPDATE t SET b=b").starts_with('!'), "{change}");
    let integrity = query_with_plain_sqlite(&db.path(), INTEGRITY_CHECK_SQL);
    assert_eq!(integrity, "Text(\"ok\")", "{setup}: {change}");
    (result, rows)
}

#[test]
fn change_of_a_key_or_an_automatic_index_is_rejected() {
    for (table, change, expected) in [
        ("(a INTEGER NOT NULL, b, PRIMARY KEY(a))", "a BIGINT NOT NULL", "rowid"),
        ("(a BIGINT, b, PRIMARY KEY(a))", "a INTEGER", "rowid"),
        ("(a INTEGER, b, PRIMARY KEY(a), UNIQUE(a))", "a INT", "rowid"),
        ("(a INTEGER PRIMARY KEY, b)", "a INTEGER PRIMARY KEY DESC", "rowid"),
        ("(a INTEGER PRIMARY KEY, b)", "a INTEGER", "remove a PRIMARY KEY"),
        (
            "(a INTEGER PRIMARY KEY, b)",
            "a INTEGER PRIMARY KEY AUTOINCREMENT",
            "AUTOINCREMENT",
        ),
        ("(a, b)", "a UNIQUE", "UNIQUE"),
        ("(a UNIQUE, b UNIQUE)", "a", "UNIQUE"),
        (
            "(a, b, UNIQUE(a), UNIQUE(a COLLATE NOCASE))",
            "a COLLATE NOCASE",
            "collation",
        ),
        ("(a, b, PRIMARY KEY(a)) WITHOUT ROWID", "a COLLATE NOCASE", "collation"),
        ("(a INT, b, PRIMARY KEY(a)) WITHOUT ROWID", "a TEXT", "WITHOUT ROWID"),
        ("(a, b)", "a AS (b)", "GENERATED"),
        ("(a, b)", "c", "rename"),
    ] {
        let setup = format!("CREATE TABLE t{table}; INSERT INTO t VALUES(1, 1), (2, 2)");
        let (result, rows) = alter_table(&setup, &format!("a TO {change}"));
        assert!(result.starts_with("!ALTER COLUMN cannot"), "{table} {change}: {result}");
        assert!(result.contains(expected), "{table} {change}: {result}");
        assert_eq!(rows, "[a,b: 1,1;2,2]");
    }
}

#[test]
fn change_that_keeps_the_keys_is_accepted() {
    for (table, change) in [
        ("(a INTEGER, b, PRIMARY KEY(a))", "a INTEGER NOT NULL DEFAULT 5"),
        (
            "(a INTEGER PRIMARY KEY AUTOINCREMENT, b)",
            "a integer PRIMARY KEY AUTOINCREMENT NOT NULL",
        ),
        ("(a TEXT UNIQUE, b)", "a INT NOT NULL UNIQUE DEFAULT 3"),
        ("(a INT, b, PRIMARY KEY(a, b)) WITHOUT ROWID", "a BIGINT DEFAULT 1"),
        (r#"(a, b, CONSTRAINT c CHECK("t"."b" > 0))"#, "a INT CHECK(t.a > 0)"),
    ] {
        let setup = format!("CREATE TABLE t{table}; INSERT INTO t VALUES(1, 1), (2, 2)");
        let expected = ("0/0".to_owned(), "[a,b: 1,1;2,2]".to_owned());
        assert_eq!(alter_table(&setup, &format!("a TO {change}")), expected, "{table}");
    }
}

#[test]
fn conversion_keeps_values_and_indexes_consistent() {
    for (setup, change, expected) in [
        (
            "CREATE TABLE t(a REAL, b); INSERT INTO t VALUES(1, 1)",
            "a TEXT",
            "'1.0',1",
        ),
        ("CREATE TABLE t(a REAL, b); INSERT INTO t VALUES(1, 1)", "a", "1.0,1"),
        (
            "CREATE TABLE t(a, b); CREATE INDEX i ON t(typeof(a)); INSERT INTO t VALUES(2.0, 1)",
            "a INT",
            "2,1",
        ),
        (
            "CREATE TABLE t(a INT, b); CREATE INDEX i ON t(a); INSERT INTO t VALUES((1 << 53) + 1, 1)",
            "a REAL",
            "9007199254740992.0,1",
        ),
        (
            "CREATE TABLE t(a, b, c AS (a = 'X') STORED); CREATE INDEX i ON t(c); INSERT INTO t VALUES('x', 1)",
            "a COLLATE NOCASE",
            "'x',1",
        ),
        (
            "CREATE TABLE t(b); INSERT INTO t VALUES(1); ALTER TABLE t ADD COLUMN a TEXT DEFAULT 5",
            "a DEFAULT 5",
            "'5',1",
        ),
        (
            "CREATE TABLE t(a TEXT, b INT) STRICT; INSERT INTO t VALUES('1', 1)",
            "a ANY",
            "'1',1",
        ),
    ] {
        let expected = ("0/0".to_owned(), format!("[a,b: {expected}]"));
        assert_eq!(alter_table(setup, &format!("a TO {change}")), expected, "{setup}");
    }
}

#[test]
fn conversion_runs_no_conflict_clause_or_foreign_key_action() {
    let setup = "CREATE TABLE t(a TEXT, b, UNIQUE(a) ON CONFLICT REPLACE); INSERT INTO t VALUES('1', 1), ('01', 2)";
    let (result, rows) = alter_table(setup, "a TO a INT");
    assert_eq!(result, "!UNIQUE constraint failed: t.a");
    assert_eq!(rows, "[a,b: '1',1;'01',2]");

    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a TEXT UNIQUE); CREATE TABLE child(a REFERENCES t(a) ON UPDATE SET NULL)");
    db.execute("INSERT INTO t VALUES('1'); INSERT INTO child VALUES('1')");
    let request = "PRAGMA foreign_keys=ON; ALTER TABLE t ALTER COLUMN a TO a INT UNIQUE; PRAGMA foreign_keys";
    assert_eq!(db.request(request), "[foreign_keys: 1]");
    assert_eq!(db.request("SELECT quote(a) AS a FROM child"), "[a: '1']");
}

#[test]
fn errors_of_user_expressions_and_types_fail_only_the_statement() {
    for (table, change, expected) in [
        ("(a, b)", "a CHECK(json(a) <> '')", "!malformed JSON"),
        ("(a, b)", "a CHECK(datetime('now') > a)", "non-deterministic"),
        ("(a, b)", "a CHECK(missing(a))", "no such function"),
        ("(a, b)", "a COLLATE missing", "no such collation"),
        ("(a ANY, b INT) STRICT", "a BLOB", "non-BLOB value in t.a"),
    ] {
        let setup = format!("CREATE TABLE t{table}; INSERT INTO t VALUES('x', 1)");
        let (result, rows) = alter_table(&setup, &format!("a TO {change}"));
        assert!(result.contains(expected), "{change}: {result}");
        assert_eq!(rows, "[a,b: 'x',1]");
    }
}

#[test]
fn only_ordinary_tables_of_the_main_schema_can_be_altered() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT, b); CREATE VIRTUAL TABLE f USING fts5(a)");
    for (change, expected) in [
        ("sqlite_sequence ALTER seq TO seq TEXT", "may not be altered"),
        ("f ALTER a TO a TEXT", "may not be altered"),
        ("f_content ALTER c0 TO c0 INT", "may not be altered"),
        ("other.t ALTER b TO b INT", "no such table: other.t"),
        ("t ALTER c TO c INT", "no such column"),
    ] {
        let result = db.execute(&format!("ALTER TABLE {change}"));
        assert!(result.contains(expected), "{change}: {result}");
    }
}

#[test]
fn every_phase_can_be_interrupted() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a INT DEFAULT 1, b)");
    db.execute(
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 20000) INSERT INTO t SELECT x, x FROM c",
    );
    db.execute("CREATE INDEX i ON t(a); ALTER TABLE t ADD COLUMN c DEFAULT 1");
    let interrupt = db.writer.interrupt_handle();
    for change in [
        "a TO a INT DEFAULT 2",
        "c TO c DEFAULT 2",
        "a TO a INT DEFAULT 1 NOT NULL",
        "a TO a INT DEFAULT 1 CHECK(a > 0)",
        "a TO a INT DEFAULT 1 COLLATE NOCASE",
    ] {
        interrupt.request_after(5);
        let sql = format!("ALTER TABLE t ALTER COLUMN {change}");
        let result = db.try_apply(&make_write_request(RequestKind::Execute, false, &[&sql]));
        assert!(matches!(result, Err(Error::Interrupted)), "{change}: {result:?}");
        interrupt.clear();
        db.writer.rollback().unwrap();
    }
    db.execute("CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT RAISE(ABORT, 'fired'); END");
    assert_eq!(db.execute("INSERT INTO t(a) VALUES(NULL)"), "!fired");
}
