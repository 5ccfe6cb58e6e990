//! Tests how `ALTER COLUMN … TO` affects existing rows.

use super::{Fixture, query_with_plain_sqlite};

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
