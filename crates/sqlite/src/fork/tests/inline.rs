//! Tests which work of a fork counts as short.

use protocol::request::{RequestKind, Statement};

use super::{CLOCK_US, TestDatabase};
use crate::fork::ForkOptions;

/// Returns whether `sql` becomes short after it has run a few times. Tries many times, because a run on a busy machine
/// can exceed the time limit.
fn becomes_short(database: &TestDatabase, sql: &str, attempts: usize) -> bool {
    let statement = Statement::new(sql);
    (0..attempts).any(|_| {
        let mut fork = database.begin_transaction().fork;
        fork.run(&statement, RequestKind::Request, CLOCK_US, 1).unwrap();
        fork.run_inline(&statement, RequestKind::Request, CLOCK_US, 1).is_some()
    })
}

#[test]
fn only_statements_without_loops_run_inline() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(id INTEGER PRIMARY KEY, name UNIQUE, n); INSERT INTO t VALUES(1, 'a', 0)");
    for sql in [
        "SELECT n FROM t WHERE id = 1",
        "UPDATE t SET n = n + 1 WHERE name = 'a'",
        "INSERT INTO t(n) VALUES(1)",
        "DELETE FROM t WHERE id = 1",
    ] {
        assert!(becomes_short(&database, sql, 1000), "{sql}");
    }
    for sql in [
        "SELECT n FROM t WHERE n = 1",
        "SELECT count(*) FROM t",
        "UPDATE t SET n = 1",
        "DELETE FROM t",
        "SELECT randomblob(n) FROM t WHERE id = 1",
        "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 3) SELECT max(i) FROM c",
        "SELECT 1; SELECT 2",
        "PRAGMA user_version",
    ] {
        assert!(!becomes_short(&database, sql, 10), "{sql}");
    }
}

#[test]
fn schema_change_ends_inline_execution() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(id INTEGER PRIMARY KEY, n)");
    let insert = "INSERT INTO t(n) VALUES(1)";
    let options = ForkOptions::default();
    assert!(becomes_short(&database, insert, 1000));
    assert!(database.pool.open_inline(&options).is_some());
    assert!(becomes_short(&database, insert, 1000));
    database.apply_write("CREATE TRIGGER renumber AFTER INSERT ON t BEGIN UPDATE t SET n = id; END");
    assert!(database.pool.open_inline(&options).is_none());
    assert!(!becomes_short(&database, insert, 10));
}

#[test]
fn statement_that_encounters_a_large_value_has_no_effect_inline() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(id INTEGER PRIMARY KEY, n UNIQUE, body); INSERT INTO t VALUES(1, 0, '')");
    let sql = "UPDATE t SET n = n + 1 WHERE id = 1";
    assert!(becomes_short(&database, sql, 1000));
    database.apply_write("UPDATE t SET body = zeroblob(100000)");
    let mut fork = database.begin_transaction().fork;
    let update = Statement::new(sql);
    assert!(fork.run_inline(&update, RequestKind::Request, CLOCK_US, 1).is_none());
    let mut changed_rows = |statement: &Statement| {
        let output = fork.run(statement, RequestKind::Request, CLOCK_US, 1).unwrap();
        assert_eq!(output.result.error(), None);
        fork.counters().total_changes
    };
    assert_eq!(changed_rows(&update), 1);
    assert_eq!(changed_rows(&Statement::new("DELETE FROM t WHERE n = 1")), 2);
}

#[test]
fn long_error_message_is_not_lost_inline() {
    for (sql, message) in [
        ("SELECT json_extract('{}', path) FROM t WHERE id = 1", "bad JSON path"),
        (
            "INSERT INTO u VALUES((SELECT n FROM t WHERE id = 1))",
            "CHECK constraint failed",
        ),
    ] {
        let mut database = TestDatabase::new();
        database.apply_write("CREATE TABLE t(id INTEGER PRIMARY KEY, n, path); INSERT INTO t VALUES(1, 0, '$')");
        database.apply_write(&format!("CREATE TABLE u(n CHECK(n /* {} */ < 9))", "x".repeat(9000)));
        assert!(becomes_short(&database, sql, 1000), "{sql}");
        // The path is within the length limit for inline statements, but an error message that quotes it is not.
        database.apply_write("UPDATE t SET n = 9, path = hex(zeroblob(4090))");
        let mut client = database.begin_transaction();
        let statement = Statement::new(sql);
        let inline = client.fork.run_inline(&statement, RequestKind::Request, CLOCK_US, 1);
        assert!(inline.is_none(), "{sql}");
        assert!(client.run(sql).contains(message), "{sql}");
    }
}
