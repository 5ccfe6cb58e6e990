//! Tests interactive transactions whose requests are sent to different nodes of a cluster.

use std::time::{Duration, Instant};

use http_wire::Request;
use hyper::Method;
use launcher::{TestResponse, TestServer};
use serde_json::json;

use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

const SELECT_BALANCES: &str = r#"["SELECT group_concat(balance) AS b FROM account"]"#;

async fn begin_transaction(node: &TestServer, mode: &str) -> String {
    let started = node.post("/db/transaction", &format!(r#"{{"mode":"{mode}"}}"#)).await;
    assert_eq!(started.status, 200, "{}", started.body);
    started.json()["transaction"].as_str().unwrap().to_owned()
}

async fn post_in_transaction(node: &TestServer, token: &str, target: &str, body: &str) -> TestResponse {
    node.send(Method::POST, target, &[("x-quorlite-transaction", token)], body)
        .await
}

async fn read_balances(node: &TestServer) -> String {
    let read = node.post("/db/query?level=linearizable", SELECT_BALANCES).await;
    read.json()["results"][0]["values"][0][0].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_of_one_transaction_can_be_sent_to_different_nodes() {
    let cluster = TestCluster::form().await;
    let [first, second, third] = &cluster.nodes[..] else {
        panic!("three nodes")
    };
    let setup = r#"["CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)", "INSERT INTO account VALUES(1,100),(2,0)"]"#;
    assert!(!first.post_text("/db/execute", setup).await.contains("error"));
    for (mode, commit) in [
        ("write", "/db/transaction/commit"),
        ("deferred", "/db/transaction/commit"),
        ("concurrent", "/db/execute"),
    ] {
        let token = begin_transaction(second, mode).await;
        let before = read_balances(first).await;
        let read = post_in_transaction(
            third,
            &token,
            "/db/query",
            r#"["SELECT balance FROM account WHERE id = 1"]"#,
        )
        .await;
        let balance = read.json()["results"][0]["values"][0][0].as_i64().unwrap();
        let update = format!(r#"[["UPDATE account SET balance = ? WHERE id = 1", {}]]"#, balance - 10);
        let written = post_in_transaction(first, &token, "/db/execute", &update).await;
        assert_eq!(
            written.json()["results"][0]["rows_affected"],
            1,
            "{mode}: {}",
            written.body
        );
        assert_eq!(read_balances(third).await, before, "{mode}");
        let committed = post_in_transaction(third, &token, commit, r#"["COMMIT;"]"#).await;
        assert_eq!(committed.status, 200, "{mode}: {}", committed.body);
        // Simulate a client that lost the response and retries on another node.
        let again = post_in_transaction(first, &token, commit, r#"["COMMIT;"]"#).await;
        assert_eq!(again.body, committed.body, "{mode}");
        assert_eq!(read_balances(second).await, format!("{},0", balance - 10), "{mode}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn transaction_is_aborted_when_its_node_fails() {
    let mut cluster = TestCluster::form().await;
    assert!(
        !cluster.nodes[0]
            .post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#)
            .await
            .contains("error")
    );
    // The transaction begins on the third node, which therefore stores its state. That node is killed before the
    // commit.
    let token = begin_transaction(&cluster.nodes[2], "concurrent").await;
    let insert = r#"["INSERT INTO t VALUES(1)"]"#;
    let inserted = post_in_transaction(&cluster.nodes[0], &token, "/db/execute", insert).await;
    assert!(inserted.body.contains("rows_affected"), "{}", inserted.body);
    drop(cluster.nodes.pop());
    let lost = post_in_transaction(&cluster.nodes[0], &token, "/db/execute", insert).await;
    assert_eq!(lost.json()["code"], "transaction_aborted", "{}", lost.body);
    for node in &cluster.nodes {
        let commit = post_in_transaction(node, &token, "/db/transaction/commit", "").await;
        assert_eq!(
            (commit.status, commit.json()["code"].as_str()),
            (409, Some("transaction_aborted"))
        );
    }
    let rollback = post_in_transaction(&cluster.nodes[1], &token, "/db/transaction/rollback", "").await;
    assert_eq!(rollback.status, 200, "{}", rollback.body);
    let count = cluster.nodes[1]
        .post("/db/query", r#"["SELECT count(*) FROM t"]"#)
        .await;
    assert_eq!(count.json()["results"][0]["values"][0][0], 0);
}

#[tokio::test]
async fn disconnect_cancels_a_slow_statement_that_was_previously_fast() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let token = begin_transaction(&node, "read").await;
    let endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) FROM c";
    let body = |is_short: u8| format!(r#"[["SELECT CASE WHEN ? THEN 1 ELSE ({endless}) END", {is_short}]]"#);
    for _ in 0..20 {
        assert_eq!(
            post_in_transaction(&node, &token, "/db/query", &body(1)).await.status,
            200
        );
    }
    let long = Request::post("/db/query?timeout=1h", body(0)).with_header("X-Quorlite-Transaction", &token);
    let socket = long.start(&node.http).unwrap();
    // Other requests in the transaction are rejected while the statement runs.
    while post_in_transaction(&node, &token, "/db/query?timeout=200ms", &body(1))
        .await
        .status
        == 200
    {}
    drop(socket);
    let next = post_in_transaction(&node, &token, "/db/query?timeout=10s", &body(1)).await;
    assert_eq!(next.json()["code"], "transaction_aborted", "{}", next.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn transaction_outcome_is_known_after_its_node_is_removed() {
    let mut cluster = TestCluster::form().await;
    cluster.nodes[0].post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let insert = r#"["INSERT INTO t VALUES(1)"]"#;
    let committed = begin_transaction(&cluster.nodes[2], "concurrent").await;
    let open = begin_transaction(&cluster.nodes[2], "concurrent").await;
    post_in_transaction(&cluster.nodes[2], &committed, "/db/execute", insert).await;
    let first = post_in_transaction(&cluster.nodes[2], &committed, "/db/transaction/commit", "").await;
    assert!(first.json()["raft_index"].is_u64(), "{}", first.body);
    drop(cluster.nodes.pop());
    let node = &cluster.nodes[0];
    let removed = node.send(Method::DELETE, "/remove", &[], r#"{"id":"n3"}"#).await;
    assert_eq!(removed.status, 200, "{}", removed.body);
    node.wait_for("/nodes", |response| !response.body.contains(r#""n3""#))
        .await;

    let again = post_in_transaction(node, &committed, "/db/transaction/commit", "").await;
    assert_eq!(again.body, first.body);
    for (token, target, code) in [
        (&committed, "/db/execute", "transaction_committed"),
        (&committed, "/db/transaction/rollback", "transaction_committed"),
        (&open, "/db/execute", "transaction_aborted"),
        (&open, "/db/transaction/commit", "transaction_aborted"),
    ] {
        let response = post_in_transaction(node, token, target, insert).await;
        assert_eq!(response.json()["code"], code, "{target}: {}", response.body);
    }
}

#[tokio::test]
async fn query_endpoint_cannot_write_inside_a_transaction() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let token = begin_transaction(&node, "write").await;
    post_in_transaction(&node, &token, "/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
    for sql in [
        "WITH x AS (SELECT 1) INSERT INTO t VALUES(5)",
        "SELECT 1; DELETE FROM t",
    ] {
        let response = post_in_transaction(&node, &token, "/db/query?sqlite_code", &format!("[\"{sql}\"]")).await;
        let code = &response.json()["results"][0]["sqlite_code"];
        assert_eq!(code, "SQLITE_READONLY", "{sql}: {}", response.body);
    }
    post_in_transaction(&node, &token, "/db/transaction/commit", "").await;
    let rows = node.post("/db/query", r#"["SELECT a FROM t"]"#).await;
    assert_eq!(rows.json()["results"][0]["values"], serde_json::json!([[1]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn libsql_error_shows_that_the_transaction_was_lost_with_its_node() {
    let mut cluster = TestCluster::form().await;
    cluster.nodes[0].post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let send = async |node: &TestServer, baton: &serde_json::Value, sql: &str| {
        let body = serde_json::json!({ "baton": baton, "requests": [{ "type": "sequence", "sql": sql }] });
        node.post("/v3/pipeline", &body.to_string()).await.json()
    };
    let script = "BEGIN CONCURRENT; INSERT INTO t VALUES(1)";
    let open = send(&cluster.nodes[2], &serde_json::Value::Null, script).await;
    drop(cluster.nodes.pop());
    for sql in ["SELECT 1", "COMMIT"] {
        let response = send(&cluster.nodes[0], &open["baton"], sql).await;
        let error = &response["results"][0]["error"];
        assert_eq!(error["code"], "SQLITE_BUSY", "{response}");
        assert_eq!(error["reason_code"], "TRANSACTION_LOST", "{response}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_are_rejected_after_a_failed_begin_until_the_driver_has_noticed() {
    let mut cluster = TestCluster::form().await;
    let node = cluster.nodes.pop().unwrap();
    cluster.nodes.clear();
    let execute = |sql: &str| serde_json::json!({ "type": "execute", "stmt": { "sql": sql } });
    let send = async |baton: &serde_json::Value, requests: serde_json::Value| {
        let body = serde_json::json!({ "baton": baton, "requests": requests });
        node.post("/v3/pipeline?timeout=200ms", &body.to_string()).await.json()
    };
    let write = execute("CREATE TABLE t(a)");
    let requests = serde_json::json!([execute("BEGIN"), write, { "type": "get_autocommit" }]);
    let failed = send(&serde_json::Value::Null, requests).await;
    assert_eq!(failed["results"][1]["error"]["code"], "SQLITE_ABORT", "{failed}");
    // This write fails only because there is no leader.
    let later = send(&failed["baton"], serde_json::json!([write])).await;
    assert_eq!(later["results"][0]["error"]["code"], "SQLITE_BUSY", "{later}");
}

#[tokio::test(flavor = "multi_thread")]
async fn qualify_columns_applies_to_queries_that_run_together_with_writes() {
    const TARGET: &str = "/db/request?qualify_columns";
    const BODY: &str = r#"["INSERT INTO b VALUES(2) RETURNING id", "SELECT *, 1 FROM a, b"]"#;
    let assert_qualified = |response: TestResponse| {
        let results = &response.json()["results"];
        assert_eq!(results[0]["columns"], json!(["id"]), "{results}");
        assert_eq!(results[1]["columns"], json!(["a.id", "b.id", "1"]), "{results}");
    };
    let cluster = TestCluster::form().await;
    let leader = &cluster.nodes[0];
    let setup = r#"["CREATE TABLE a(id)", "CREATE TABLE b(id)", "INSERT INTO a VALUES(1)"]"#;
    leader.post("/db/execute", setup).await;
    for node in &cluster.nodes[..2] {
        assert_qualified(node.post(TARGET, BODY).await);
        assert_qualified(node.post(&format!("{TARGET}&dry_run"), BODY).await);
        // The second node receives the stored response.
        assert_qualified(node.send(Method::POST, TARGET, &[("idempotency-key", "k")], BODY).await);

        let token = begin_transaction(node, "concurrent").await;
        assert_qualified(post_in_transaction(node, &token, TARGET, BODY).await);
        // After this write, the commit has to replay the query and compare its result.
        leader.post("/db/execute", r#"["UPDATE a SET id = id"]"#).await;
        let committed = post_in_transaction(node, &token, "/db/transaction/commit", "").await;
        assert!(!committed.body.contains("error"), "{}", committed.body);
    }
    let count = leader.post("/db/query", r#"["SELECT count(*) FROM b"]"#).await;
    assert_eq!(count.json()["results"][0]["values"], json!([[5]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn commit_reports_a_full_disk() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    server.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    server.stop().await;
    let server = TestServer::start(&dir, &["-disk-watermark=1000000000000000"]).await;
    let token = begin_transaction(&server, "write").await;
    post_in_transaction(
        &server,
        &token,
        "/db/execute",
        r#"["INSERT INTO t VALUES(zeroblob(50000))"]"#,
    )
    .await;
    for _ in 0..2 {
        let committed = post_in_transaction(&server, &token, "/db/transaction/commit", "").await;
        let body = committed.json();
        assert_eq!(committed.status, 409);
        assert_eq!(
            [&body["code"], &body["sqlite_code"]],
            ["write_discarded", "SQLITE_FULL"]
        );
        assert!(committed.body.contains("disk nearly full"), "{body}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_without_a_quorum_sends_its_clients_to_another_node() {
    let cluster = TestCluster::form().await;
    let leader = &cluster.nodes[0];
    leader.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let insert = r#"["INSERT INTO t VALUES(1)"]"#;
    let token = begin_transaction(leader, "concurrent").await;
    post_in_transaction(leader, &token, "/db/execute", insert).await;
    cluster.nodes[1..].iter().for_each(|node| node.send_signal("STOP"));
    let started = Instant::now();
    let keyed = [("idempotency-key", "isolated"), ("x-quorlite-attempt", "first")];
    let (written, committed) = tokio::join!(
        leader.send(Method::POST, "/db/execute", &keyed, insert),
        post_in_transaction(leader, &token, "/db/transaction/commit", "")
    );
    assert!(started.elapsed() < Duration::from_secs(10), "the timeout is 30 seconds");
    assert_eq!(written.status, 504, "{}", written.body);
    assert_eq!(committed.json()["code"], "outcome_unknown", "{}", committed.body);
    let marked = [("x-quorlite-transaction", &*token), ("x-quorlite-attempt", "first")];
    let repeated = leader.send(Method::POST, "/db/transaction/commit", &marked, "").await;
    assert_eq!(repeated.status, 504, "{}", repeated.body);
    cluster.nodes[1..].iter().for_each(|node| node.send_signal("CONT"));
}

#[tokio::test]
async fn only_a_read_only_transaction_can_read_what_differs_between_nodes() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    // A view with USING makes the authorizers inspect the bytecode of every query.
    let setup = json!([
        "CREATE TABLE t(a)",
        "CREATE VIEW pairs AS SELECT a FROM t JOIN t AS u USING(a)",
        "CREATE VIRTUAL TABLE notes USING fts5(body)",
    ]);
    assert!(
        !node
            .post_text("/db/execute", &setup.to_string())
            .await
            .contains("error")
    );
    // Later rounds reuse the connections, including their cached statements and FTS5's cached index structure.
    for mode in ["read", "write", "read", "write"] {
        node.post("/db/execute", r#"["INSERT INTO notes VALUES('word')"]"#)
            .await;
        let token = begin_transaction(&node, mode).await;
        for (sql, expected) in [
            ("PRAGMA integrity_check", json!([["ok"]])),
            ("SELECT * FROM pragma_quick_check", json!([["ok"]])),
            ("SELECT name FROM pragma_database_list WHERE seq=0", json!([["main"]])),
            (
                "SELECT page_count*page_size>0 FROM pragma_page_count, pragma_page_size",
                json!([[1]]),
            ),
            (
                "SELECT count(*) FROM dbstat WHERE name='t' OR name LIKE '%quorlite%'",
                json!([[1]]),
            ),
            ("SELECT rootpage>0 FROM sqlite_schema WHERE name='t'", json!([[1]])),
        ] {
            let statements = json!([sql]).to_string();
            let outside = node.post("/db/query", &statements).await;
            assert_eq!(
                outside.json()["results"][0]["values"],
                expected,
                "{sql}: {}",
                outside.body
            );
            let inside = post_in_transaction(&node, &token, "/db/query", &statements).await;
            if mode == "read" {
                assert_eq!(
                    inside.json()["results"][0]["values"],
                    expected,
                    "{sql}: {}",
                    inside.body
                );
            } else {
                assert!(
                    inside.json()["results"][0]["error"].is_string(),
                    "{sql}: {}",
                    inside.body
                );
            }
        }
        for sql in [
            "SELECT * FROM sqlite_quorlite_replies",
            "SELECT * FROM sqlite_dbpage",
            "SELECT * FROM pragma_optimize",
        ] {
            let denied = post_in_transaction(&node, &token, "/db/query", &json!([sql]).to_string()).await;
            assert!(
                denied.json()["results"][0]["error"].is_string(),
                "{sql}: {}",
                denied.body
            );
        }
        let search = post_in_transaction(&node, &token, "/db/query", r#"["SELECT * FROM notes('word')"]"#).await;
        assert!(search.body.contains("word"), "{}", search.body);
        post_in_transaction(&node, &token, "/db/transaction/rollback", "").await;
    }
}
