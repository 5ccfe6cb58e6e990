//! Tests that TEMP tables last for exactly one log entry.

use super::*;

#[test]
fn table_can_be_rebuilt_through_a_temp_table() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE c(id INTEGER PRIMARY KEY); INSERT INTO c VALUES(4)");
    let reply = db.execute_atomic(&[
        "CREATE TEMPORARY TABLE keep AS SELECT id FROM c",
        "DROP TABLE c",
        "CREATE TABLE c(id INTEGER PRIMARY KEY, mail TEXT)",
        "INSERT INTO c(id) SELECT id FROM keep",
        "DROP TABLE keep",
    ]);
    assert!(!reply.contains('!'), "{reply}");
    assert_eq!(db.request("SELECT * FROM c"), "[id,mail: 4,NULL]");
}

#[test]
fn temp_database_is_discarded_after_each_entry() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES(4)");
    for sql in [
        "CREATE TEMP TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES(9); ANALYZE temp",
        "PRAGMA temp.user_version=3",
    ] {
        db.writer.begin().unwrap();
        assert!(!db.writer.needs_own_transaction());
        let write = make_write_request(RequestKind::Execute, false, &[sql]);
        db.writer
            .run(&write, SavepointPolicy::Always, RetryState::default())
            .unwrap();
        assert!(db.writer.needs_own_transaction(), "{sql}");
        db.writer.commit().unwrap().unwrap();
        assert_eq!(db.request("SELECT id, seq FROM t, sqlite_sequence"), "[id,seq: 4,4]");
        assert_eq!(db.request("SELECT name FROM sqlite_temp_schema"), "[name: ]");
        assert_eq!(db.request("PRAGMA temp.user_version"), "[user_version: 0]");
    }
}

#[test]
fn alter_column_rejects_a_table_that_a_temp_table_hides() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    let reply = db.execute("CREATE TEMP TABLE T(a); ALTER TABLE t ALTER COLUMN a TO a INT");
    assert!(reply.starts_with("!ALTER COLUMN cannot change a TEMP table"), "{reply}");
}

#[test]
fn vacuum_ignores_the_temp_tables_of_the_previous_entry() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a); CREATE INDEX i ON t(a); CREATE TEMP TABLE t(a)");
    db.execute("VACUUM");
    assert_eq!(
        db.request("SELECT name FROM sqlite_schema WHERE tbl_name='t'"),
        "[name: t;i]"
    );
}
