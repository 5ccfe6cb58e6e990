//! Tests listing and canceling running queries, request limits, the slow query log and metrics.

use http_wire::Request;
use hyper::Method;
use launcher::{TestResponse, TestServer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::support::server::temp_data_dir;

/// A query that runs until it is canceled, without returning a row.
const ENDLESS_QUERY: &str =
    r#"["WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) AS endless FROM c"]"#;

/// A query that returns rows forever.
const ENDLESS_ROWS_QUERY: &str =
    r#"["WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT hex(zeroblob(1000)) AS endless FROM c"]"#;

const NO_RUNNING_QUERIES: &str = r#"{"queries":[]}"#;

/// Sends a `/db/query` request with `body`, and returns the open connection without reading the response.
async fn start_query(server: &TestServer, body: &str) -> TcpStream {
    let mut socket = TcpStream::connect(&server.http).await.unwrap();
    socket
        .write_all(&Request::post("/db/query", body).encode())
        .await
        .unwrap();
    socket
}

async fn wait_until_query_is_listed(server: &TestServer) -> TestResponse {
    server
        .wait_for("/quorlite/queries", |response| response.body.contains("endless"))
        .await
}

async fn wait_until_no_query_is_running(server: &TestServer) {
    server
        .wait_for("/quorlite/queries", |response| response.body == NO_RUNNING_QUERIES)
        .await;
}

#[tokio::test]
async fn running_query_is_listed_and_can_be_canceled() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-node-id", "n1"]).await;
    assert_eq!(server.get("/quorlite/queries").await.body, NO_RUNNING_QUERIES);
    let cancel = async {
        let listed = wait_until_query_is_listed(&server).await.json();
        let query = &listed["queries"][0];
        assert!(query["age"].as_f64().unwrap() > 0.0);
        assert!(query["client"].as_str().unwrap().starts_with("127.0.0.1:"));
        assert!(query["sql"].as_str().unwrap().starts_with("WITH RECURSIVE"));
        let target = format!("/quorlite/queries?id={}", query["id"]);
        assert_eq!(server.send(Method::DELETE, &target, &[], "").await.status, 200);
        wait_until_no_query_is_running(&server).await;
        let again = server.send(Method::DELETE, &target, &[], "").await;
        assert_eq!(again.status, 404, "{}", again.body);
    };
    let (response, ()) = tokio::join!(server.post("/db/query", ENDLESS_QUERY), cancel);
    assert_eq!(
        response.body,
        r#"{"results":[{"error":"query was canceled by an operator","error_v2":{"message":"query was canceled by an operator"}}],"error":"query was canceled by an operator"}"#
    );
    let wrong = server.send(Method::DELETE, "/quorlite/queries", &[], "").await;
    assert_eq!(
        (wrong.status, wrong.body.as_str()),
        (400, "id is not a valid integer\n")
    );
}

#[tokio::test]
async fn client_disconnect_cancels_its_query() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-node-id", "n1"]).await;
    for body in [ENDLESS_QUERY, ENDLESS_ROWS_QUERY] {
        let socket = start_query(&server, body).await;
        wait_until_query_is_listed(&server).await;
        drop(socket);
        wait_until_no_query_is_running(&server).await;
    }
}

#[tokio::test]
async fn stalled_client_is_disconnected() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-node-id", "n1", "-http-stall-timeout", "300ms"]).await;
    let mut socket = start_query(&server, ENDLESS_ROWS_QUERY).await;
    // The query is listed only briefly, so detect its start by receiving the first rows.
    let mut first_rows = [0_u8; 4096];
    socket.read_exact(&mut first_rows).await.unwrap();
    wait_until_no_query_is_running(&server).await;
    drop(socket);
}

#[tokio::test]
async fn exceeding_the_body_result_or_read_limit_returns_an_error() {
    let (_temp_dir, dir) = temp_data_dir();
    let args = [
        "-node-id",
        "n1",
        "-http-body-bytes-max",
        "200",
        "-http-result-bytes-max",
        "100000",
        "-http-reads-max",
        "1",
    ];
    let server = TestServer::start(&dir, &args).await;
    let long = format!("[\"{}\"]", "x".repeat(300));
    let response = server.post("/db/execute", &long).await;
    assert_eq!(
        (response.status, response.body.as_str()),
        (413, "request body is longer than 200 bytes\n")
    );
    let socket = start_query(&server, ENDLESS_QUERY).await;
    wait_until_query_is_listed(&server).await;
    let response = server.post("/db/query", ENDLESS_QUERY).await;
    assert_eq!(
        (response.status, response.body.as_str()),
        (503, "too many reads in progress\n")
    );
    assert_eq!(response.header("retry-after"), Some("1"));
    drop(socket);
    wait_until_no_query_is_running(&server).await;
    let response = server.post("/db/query", r#"["SELECT hex(zeroblob(100000))"]"#).await;
    assert_eq!(
        response.body,
        r#"{"results":[{"error":"result exceeds the limit of 100000 bytes","error_v2":{"message":"result exceeds the limit of 100000 bytes"}}],"error":"result exceeds the limit of 100000 bytes"}"#
    );
    assert_eq!(server.post("/db/query", r#"["SELECT 1"]"#).await.status, 200);
}

#[tokio::test]
async fn slow_query_is_logged_with_its_plan() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-node-id", "n1", "-slow-query-threshold", "1ns"]).await;
    server.post_text("/db/execute", r#"["CREATE TABLE slow (a)"]"#).await;
    server
        .post_text("/db/query", r#"[["SELECT a FROM slow WHERE a = ?", "secret"]]"#)
        .await;
    server
        .post_text("/db/execute", r#"[["INSERT INTO slow VALUES(?)", "secret"]]"#)
        .await;
    server
        .post_text("/db/query", r#"["SELECT count(*) FROM slow; SELECT a FROM slow"]"#)
        .await;
    // Slow statements are logged after the response has been sent.
    for part in [
        "slow query",
        "SELECT a FROM slow WHERE a = ?",
        "SCAN slow",
        "INSERT INTO slow VALUES(?)",
        "SELECT count(*) FROM slow; SELECT a FROM slow",
    ] {
        server.wait_for_log(part).await;
    }
    let log = server.log();
    assert!(!log.contains("secret"), "{log}");
}

#[tokio::test]
async fn control_characters_in_a_log_record_are_escaped() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-slow-query-threshold", "1ns"]).await;
    server
        .post_text("/db/query", r#"["SELECT 1 AS [\u001bc]\nWHERE 1"]"#)
        .await;
    server.wait_for_log(r"[\u{1b}c]\nWHERE 1").await;
}

#[tokio::test]
async fn slow_delete_is_logged_with_the_scans_of_its_foreign_keys() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-fk", "-slow-query-threshold", "1ns"]).await;
    let schema = r#"["CREATE TABLE parent(id INTEGER PRIMARY KEY)", "CREATE TABLE child(p REFERENCES parent)"]"#;
    server.post_text("/db/execute", schema).await;
    server
        .post_text("/db/execute", r#"["DELETE FROM parent WHERE id = 1"]"#)
        .await;
    server.wait_for_log("SCAN child").await;
}

#[tokio::test]
async fn write_latency_includes_commits_but_no_reads() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    server.post_text("/db/execute", r#"["CREATE TABLE m (a)"]"#).await;
    server.post_text("/db/request", r#"["INSERT INTO m VALUES(1)"]"#).await;
    server.post_text("/db/request", r#"["SELECT a FROM m"]"#).await;
    let requests = [
        "BEGIN IMMEDIATE",
        "INSERT INTO m VALUES(2)",
        "INSERT INTO m VALUES(3)",
        "COMMIT",
    ]
    .map(|sql| serde_json::json!({"type": "execute", "stmt": {"sql": sql}}));
    let pipeline = serde_json::json!({"requests": requests}).to_string();
    server.post_text("/v2/pipeline", &pipeline).await;
    let metrics = server.get("/metrics").await;
    assert_eq!(metrics.metric("quorlite_write_duration_seconds_count"), Some(3));
    let held_s = metrics
        .body
        .lines()
        .find_map(|line| line.strip_prefix("quorlite_write_lock_held_seconds_total "));
    assert!(held_s.unwrap().parse::<f64>().unwrap() > 0.0);
}

#[tokio::test]
async fn metrics_use_the_prometheus_format() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-node-id", "n1"]).await;
    server.post_text("/db/execute", r#"["CREATE TABLE m (a)"]"#).await;
    server.post_text("/db/query", r#"["SELECT a FROM m"]"#).await;
    // Poll the metrics, because the counter of elections won is incremented shortly after the node becomes the leader.
    let won = |response: &TestResponse| response.body.contains("\nquorlite_raft_elections_won_total 1\n");
    let response = server.wait_for("/metrics", won).await;
    assert_eq!(
        response.header("content-type"),
        Some("text/plain; version=0.0.4; charset=utf-8")
    );
    for stage in ["parse", "queue", "flush", "replicate", "apply", "reply"] {
        let name = format!("quorlite_write_stage_duration_seconds_count{{stage=\"{stage}\"}} ");
        let line = response.body.lines().find(|line| line.starts_with(&name));
        let count: u64 = line
            .unwrap_or_else(|| panic!("{name}"))
            .split(' ')
            .next_back()
            .unwrap()
            .parse()
            .unwrap();
        assert!(count > 0 || stage == "replicate", "{stage} was never measured");
    }
    for line in [
        "quorlite_raft_is_leader 1",
        "quorlite_reads_total{level=\"weak\"} 1",
        "quorlite_request_duration_seconds_count{operation=\"execute\"} 1",
        "quorlite_http_requests_total{path=\"/db/execute\"} 1",
    ] {
        assert!(
            response.body.lines().any(|found| found == line),
            "{line}:\n{}",
            response.body
        );
    }
    // Every sample must appear after the `# TYPE` line of its metric family.
    let mut family = "";
    for line in response.body.lines() {
        match line.strip_prefix("# TYPE ") {
            Some(announced) => family = announced.split(' ').next().unwrap(),
            None => assert!(line.starts_with('#') || line.starts_with(family), "{line} in {family}"),
        }
    }
}
