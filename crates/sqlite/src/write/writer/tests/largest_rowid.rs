//! Tests tables that contain the largest rowid, for which SQLite picks new rowids at random.

use protocol::request::{RequestKind, SessionContext, WriteRequest};
use protocol::version::ClusterVersion;

use super::{Fixture, format_reply, make_write_request};

#[test]
fn inserts_from_new_sessions_get_the_same_unused_rowids_on_each_replica() {
    let run = |restarts_at: u64| {
        let mut db = Fixture::new();
        db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY); INSERT INTO t VALUES(9223372036854775807)");
        let mut replies = Vec::new();
        for seed in 0..1000 {
            if seed == restarts_at {
                db = db.reopen();
            }
            replies.push(format_reply(&db.apply(&WriteRequest {
                seed,
                session: Some(SessionContext::default()),
                ..make_write_request(RequestKind::Execute, false, &["INSERT INTO t VALUES(NULL)"])
            })));
        }
        assert_eq!(db.request("SELECT count(*) AS n FROM t WHERE id > 0"), "[n: 1001]");
        replies
    };
    assert_eq!(run(0), run(500));
}

#[test]
fn failed_insert_leaves_the_same_state_on_each_replica_in_version_8() {
    let [one, other] = [(); 2].map(|()| {
        let mut db = Fixture::with_version(ClusterVersion::V8);
        db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY)");
        let failed = db.execute("INSERT INTO t VALUES(9223372036854775807), (NULL), (NULL)");
        assert!(failed.contains("is not allowed"), "{failed}");
        db.request("SELECT last_insert_rowid()")
    });
    assert_eq!(one, other);
}

#[test]
fn version_8_rejects_the_largest_rowid() {
    let mut db = Fixture::with_version(ClusterVersion::V8);
    db.execute("CREATE TABLE t(a INTEGER PRIMARY KEY, b)");
    db.execute("INSERT INTO t VALUES(1, 1)");
    let rejected = "!rowid 9223372036854775807 is not allowed, because SQLite would pick subsequent rowids at random";
    assert_eq!(db.execute("INSERT INTO t VALUES(9223372036854775807, 2)"), rejected);
    assert_eq!(db.execute("UPDATE t SET a=9223372036854775807"), rejected);
    assert_eq!(db.request("SELECT a FROM t"), "[a: 1]");
}

#[test]
fn version_8_allows_the_largest_rowid_only_with_autoincrement() {
    let mut db = Fixture::with_version(ClusterVersion::V8);
    db.execute("CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT, rowid)");
    db.execute("CREATE TABLE plain(a INTEGER PRIMARY KEY, rowid)");
    db.execute("INSERT INTO t VALUES(9223372036854775807, 1)");
    assert_eq!(db.request("SELECT a FROM t"), "[a: 9223372036854775807]");

    // The next rowid does not exist. Only that statement fails.
    assert_eq!(db.execute("INSERT INTO t VALUES(NULL, 2)"), "!database or disk is full");
    db.execute("INSERT INTO t VALUES(5, 3)");
    assert_eq!(db.request("SELECT count(*) AS n FROM t"), "[n: 2]");

    for sql in [
        "INSERT INTO plain SELECT * FROM t",
        "INSERT INTO plain VALUES(9223372036854775807, 1); ALTER TABLE plain RENAME TO old; ALTER TABLE t RENAME TO plain",
        "CREATE TEMP TABLE t(a INTEGER PRIMARY KEY); INSERT INTO temp.t VALUES(9223372036854775807)",
    ] {
        let result = db.execute(sql);
        assert!(
            result.starts_with("!rowid 9223372036854775807 is not allowed"),
            "{sql}: {result}"
        );
    }
}
