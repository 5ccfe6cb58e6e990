//! Tests which tables `/db/optimize` and `-auto-optimize-int` analyze.

use launcher::TestServer;
use serde_json::json;

use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

const NUMBERS: &str = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

async fn execute_ok(node: &TestServer, sql: &str) {
    let written = node.post_text("/db/execute", &json!([sql]).to_string()).await;
    assert!(!written.contains("error"), "{sql}: {written}");
}

/// Checks that `count` tables are outdated after `sql`, and that none is after they have been analyzed.
async fn check_outdated_after(node: &TestServer, sql: &str, count: usize) {
    execute_ok(node, sql).await;
    for count in [count, 0] {
        let response = node.post("/db/optimize", "").await;
        assert_eq!(response.body, format!("{{\"tables_optimized\":{count}}}\n"), "{sql}");
    }
}

#[tokio::test]
async fn only_outdated_tables_are_analyzed() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let insert = |count| format!("{NUMBERS} INSERT INTO t SELECT i, i FROM n LIMIT {count}");
    for (sql, count) in [
        (
            "CREATE TABLE t(a, b); CREATE INDEX t_a ON t(a); CREATE VIEW v AS SELECT 1",
            0,
        ),
        (&*insert(20), 1),
        (&insert(179), 0),
        (&insert(1), 1),
        ("CREATE INDEX t_b ON t(b)", 1),
        ("CREATE INDEX t_none ON t(b) WHERE b < 0", 1),
        ("DELETE FROM sqlite_stat4 WHERE idx = 't_a'", 1),
        ("DROP TABLE sqlite_stat4", 1),
        ("DELETE FROM t WHERE rowid > 20", 1),
        ("DELETE FROM t", 1),
        ("CREATE TABLE main AS SELECT 1; CREATE TABLE \"a'\"\"b\" AS SELECT 1", 2),
        (
            "CREATE TABLE W(a PRIMARY KEY, b UNIQUE) WITHOUT ROWID; INSERT INTO w VALUES(1, NULL)",
            1,
        ),
        (
            "CREATE TABLE big(a UNIQUE); INSERT INTO big VALUES(zeroblob(100000))",
            1,
        ),
        // Its tables `_config`, `_content` and `_docsize`.
        ("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('owl')", 3),
        (
            "CREATE VIRTUAL TABLE r USING rtree(id, a, b); INSERT INTO r VALUES(1, 2, 3)",
            2,
        ),
    ] {
        check_outdated_after(&node, sql, count).await;
    }

    let index = node.get("/status?key=store.raft.last_log_index").await.body;
    assert_eq!(node.post("/db/optimize?limit=0", "").await.status, 200);
    assert_eq!(node.get("/status?key=store.raft.last_log_index").await.body, index);
    for (limit, message) in [
        ("-1", "invalid analysis limit: -1"),
        ("x", "limit is not a valid integer"),
    ] {
        let response = node.post(&format!("/db/optimize?limit={limit}"), "").await;
        assert_eq!((response.status, response.body.trim()), (400, message));
    }
}

#[tokio::test]
async fn follower_forwards_the_request_and_every_row_is_examined() {
    let cluster = TestCluster::form().await;
    let follower = &cluster.nodes[(cluster.wait_for_leader().await + 1) % 3];
    assert_eq!(follower.post("/db/optimize?redirect", "").await.status, 301);
    let sql =
        format!("CREATE TABLE t(a); CREATE INDEX i ON t(a); {NUMBERS} INSERT INTO t SELECT i % 2 FROM n LIMIT 5000");
    check_outdated_after(follower, &sql, 1).await;
    let statistics = "/db/query?level=none&q=SELECT+stat+FROM+sqlite_stat1";
    follower
        .wait_for(statistics, |response| response.body.contains("5000 2500"))
        .await;
}

#[tokio::test]
async fn leader_optimizes_on_a_schedule() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &["-auto-optimize-int=1ms"]).await;
    execute_ok(&node, "CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES(1), (2)").await;
    node.wait_for("/db/query?q=SELECT+stat+FROM+sqlite_stat1", |response| {
        response.body.contains("2 1")
    })
    .await;
    node.wait_for("/debug/vars", |response| {
        response.json()["store"]["num_auto_optimizes"].as_u64() > Some(0)
    })
    .await;
}
