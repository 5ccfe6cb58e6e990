//! Tests that TEMP tables last for exactly one log entry.

use super::*;
use crate::write::transaction::WriteTransaction;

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
        let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
        assert!(!transaction.must_commit());
        let write = make_write_request(RequestKind::Execute, false, &[sql]);
        transaction
            .run(&write, SavepointPolicy::Always, RetryState::default())
            .unwrap();
        assert!(transaction.must_commit(), "{sql}");
        transaction.commit_and_publish().unwrap().unwrap();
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

/// Applies `requests` as one batch of queued requests.
fn apply_queued(db: &mut Fixture, is_atomic: bool, requests: &[&[&str]]) -> String {
    let mut batch = make_write_request(RequestKind::Execute, is_atomic, &[]);
    for request in requests {
        let first = batch.statements.len();
        batch.statements.extend(request.iter().map(|sql| Statement::new(*sql)));
        batch.statements[first].begins_queued_request = true;
    }
    format_reply(&db.apply(&batch))
}

#[test]
fn queued_requests_do_not_share_temp_tables() {
    for is_atomic in [false, true] {
        let mut db = Fixture::new();
        db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, x)");
        let copy: &[&str] = &[
            "",
            "CREATE TEMP TABLE s AS SELECT 7 x",
            "INSERT INTO t(x) SELECT x FROM s",
        ];
        let hide: &[&str] = &["CREATE TEMP TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE); ANALYZE temp"];
        let read: &[&str] = &["INSERT INTO t(x) SELECT seq FROM sqlite_sequence"];
        let count: &[&str] = &["INSERT INTO t(x) VALUES(total_changes())"];
        let reply = apply_queued(&mut db, is_atomic, &[copy, copy, count, hide, read]);
        assert!(!reply.contains('!'), "{reply}");
        assert_eq!(db.request("SELECT x FROM t"), "[x: 7;7;2;3]");
    }
}

#[test]
fn queued_requests_stay_isolated_when_one_of_them_rolls_back() {
    let copy: &[&str] = &["CREATE TEMP TABLE s AS SELECT 7 x; INSERT INTO t SELECT x FROM s"];
    for failing in ["INSERT INTO t VALUES(NULL)", "INSERT OR ROLLBACK INTO t VALUES(NULL)"] {
        for (is_atomic, rows) in [(false, "[x: 7;7]"), (true, "[x: ]")] {
            let mut db = Fixture::new();
            db.execute("CREATE TABLE t(x NOT NULL)");
            apply_queued(&mut db, is_atomic, &[copy, &[failing], copy]);
            assert_eq!(db.request("SELECT x FROM t"), rows, "{failing}");
        }
    }
}

#[test]
fn queued_request_cannot_end_the_transaction_of_another() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(x)");
    let reply = apply_queued(&mut db, true, &[&["BEGIN", "INSERT INTO t VALUES(1)"], &["COMMIT"]]);
    assert!(reply.starts_with("!!BEGIN without COMMIT"), "{reply}");
    assert_eq!(db.request("SELECT x FROM t"), "[x: ]");
}

#[test]
fn queued_requests_do_not_share_the_reply_size_limit() {
    let mut db = Fixture::with_limits(SqlLimits {
        reply_bytes_max: 1500,
        ..SqlLimits::default()
    });
    db.execute("CREATE TABLE t(x)");
    let insert: &[&str] = &["INSERT INTO t VALUES(zeroblob(1000)) RETURNING x"];
    assert_eq!(apply_queued(&mut db, false, &[insert, insert]), "1/1 | 2/1");
}

#[test]
fn temp_trigger_on_a_temp_table_runs_and_ends_with_its_entry() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE log(n)");
    for create in ["CREATE TEMP TRIGGER g", "CREATE TRIGGER g", "CREATE TRIGGER temp.g"] {
        for cleanup in [
            "DROP TRIGGER g; INSERT INTO probe VALUES(2)",
            "DROP TABLE probe",
            "SELECT 1",
        ] {
            let reply = db.execute(&format!(
                "DELETE FROM log; CREATE TEMP TABLE probe(n);
                 {create} AFTER INSERT ON probe BEGIN INSERT INTO log VALUES(new.n); END;
                 INSERT INTO probe VALUES(1); {cleanup}"
            ));
            assert!(!reply.contains('!'), "{create}, {cleanup}: {reply}");
            assert_eq!(db.request("SELECT n FROM log"), "[n: 1]");
            assert_eq!(db.request("SELECT name FROM sqlite_temp_schema"), "[name: ]");
        }
    }
}

#[test]
fn temp_trigger_cannot_read_system_tables_or_root_pages() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE log(idx, rootpage)");
    for source in ["sqlite_quorlite_keys USING(idx)", "sqlite_schema USING(rootpage)"] {
        let create = format!(
            "CREATE TEMP TABLE probe(n);
             CREATE TEMP TRIGGER g AFTER INSERT ON probe BEGIN INSERT INTO log SELECT 1, 1 FROM log JOIN {source}; END"
        );
        let reply = db.execute_atomic(&[&create, "INSERT INTO probe VALUES(1)"]);
        assert!(
            reply.contains("| !") && reply.contains("in a write"),
            "{source}: {reply}"
        );
    }
}
