//! Tests what `ALTER COLUMN … TO` does to the rows.

use super::{Fixture, look};

const CHECK: &str = "SELECT * FROM pragma_integrity_check";

#[test]
fn rows_older_than_a_column_keep_its_old_default() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    it.execute("INSERT INTO t VALUES(1)");
    it.execute("ALTER TABLE t ADD COLUMN b TEXT DEFAULT 'old'");
    it.execute("CREATE INDEX i ON t(b)");
    it.execute("CREATE TRIGGER u AFTER UPDATE ON t BEGIN DELETE FROM t; END");
    it.execute("ALTER TABLE t ALTER COLUMN b TO b TEXT DEFAULT 'new'");
    it.execute("INSERT INTO t(a) VALUES(2)");
    assert_eq!(it.request("SELECT a, b FROM t ORDER BY a"), "[a,b: 1,old;2,new]");
    assert_eq!(look(&it.path(), CHECK), "Text(\"ok\")");
}

#[test]
fn values_take_a_new_type_and_order() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a TEXT)");
    it.execute("CREATE INDEX i ON t(a)");
    it.execute("CREATE INDEX j ON t(a > 5)");
    it.execute("INSERT INTO t VALUES('10'), ('9'), ('x'), (NULL)");
    it.execute("ALTER TABLE t ALTER COLUMN a TO a INTEGER");
    assert_eq!(
        it.request("SELECT typeof(a), a FROM t WHERE a = 10"),
        "[typeof(a),a: integer,10]"
    );
    assert_eq!(look(&it.path(), CHECK), "Text(\"ok\")");
    it.execute("ALTER TABLE t ALTER COLUMN a TO a TEXT COLLATE NOCASE");
    assert_eq!(
        it.request("SELECT typeof(a), a FROM t WHERE a = 'X'"),
        "[typeof(a),a: text,x]"
    );
    assert_eq!(look(&it.path(), CHECK), "Text(\"ok\")");
}

#[test]
fn rows_that_do_not_fit_stop_the_change() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a, b TEXT, c BLOB)");
    it.execute("CREATE UNIQUE INDEX i ON t(b)");
    it.execute("INSERT INTO t VALUES(NULL, 'x', 5), (1, 'X', 5)");
    for (definition, objection) in [
        ("a TO a NOT NULL", "NULL value in t.a"),
        ("c TO c BLOB CHECK(c > 7)", "CHECK constraint failed in t"),
        ("b TO b TEXT COLLATE NOCASE", "UNIQUE constraint failed: t.b"),
    ] {
        let refused = it.execute(&format!("ALTER TABLE t ALTER COLUMN {definition}"));
        assert!(refused.contains(objection), "{definition}: {refused}");
    }
    assert_eq!(it.request("SELECT count(*) FROM t WHERE b = 'x'"), "[count(*): 1]");
    assert_eq!(look(&it.path(), CHECK), "Text(\"ok\")");
}

#[test]
fn a_table_without_rowids_keeps_its_values_too() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID");
    it.execute("INSERT INTO t VALUES(1)");
    it.execute("ALTER TABLE t ADD COLUMN b TEXT NOT NULL DEFAULT 'old'");
    it.execute("CREATE INDEX i ON t(b)");
    let version = look(&it.path(), "PRAGMA schema_version");
    it.execute("ALTER TABLE t ALTER COLUMN b TO b TEXT NOT NULL");
    assert_eq!(it.request("SELECT a, b FROM t"), "[a,b: 1,old]");
    assert_eq!(look(&it.path(), CHECK), "Text(\"ok\")");
    // Other connections would go on with the old definition otherwise.
    assert_ne!(look(&it.path(), "PRAGMA schema_version"), version);
}
