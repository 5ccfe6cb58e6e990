//! Tests which work of a fork counts as short.

use command::request::{RequestKind, Statement};

use super::{CLOCK_US, TestDatabase};
use crate::fork::ForkOptions;

/// Returns whether `sql` becomes short after it has run a few times. Tries many times, because a run on a busy machine
/// can exceed the time limit.
fn becomes_short(database: &TestDatabase, sql: &str, attempts: usize) -> bool {
    let statement = [Statement::new(sql)];
    (0..attempts).any(|_| {
        let mut fork = database.begin_transaction().fork;
        fork.run(&statement[0], RequestKind::Request, CLOCK_US, 1).unwrap();
        fork.can_run_inline(&statement)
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
    let (insert, options) = ("INSERT INTO t(n) VALUES(1)", ForkOptions::default());
    assert!(becomes_short(&database, insert, 1000));
    assert!(database.pool.open_inline(&options).is_some());
    assert!(becomes_short(&database, insert, 1000));
    database.apply_write("CREATE TRIGGER renumber AFTER INSERT ON t BEGIN UPDATE t SET n = id; END");
    assert!(database.pool.open_inline(&options).is_none());
    assert!(!becomes_short(&database, insert, 10));
}
