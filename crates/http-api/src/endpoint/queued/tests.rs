//! Tests queued writes through the HTTP API.

use std::time::Duration;

use futures_util::future::join_all;
use service::queue::BODY_BYTES_MAX;
use test_wait::wait_until;

use crate::tests::{TestResponse, TestServer};

fn sequence_number(response: &TestResponse) -> u64 {
    let body: serde_json::Value = serde_json::from_str(&response.body).unwrap();
    body["sequence_number"].as_u64().unwrap()
}

async fn create_table(server: &TestServer) {
    let created = server
        .post("/db/execute", r#"["CREATE TABLE t(a INTEGER PRIMARY KEY, b)"]"#)
        .await;
    assert_eq!(created.status, 200);
}

/// Returns the contents of the table in insertion order.
async fn table_contents(server: &TestServer) -> String {
    let contents = server
        .get("/db/query?q=SELECT+group_concat(b,'')+FROM+(SELECT+b+FROM+t+ORDER+BY+a)")
        .await;
    let (_, values) = contents.body.split_once("\"values\":[[").unwrap();
    values.trim_matches([']', '}', '"']).to_owned()
}

#[tokio::test]
async fn queued_writes_are_batched_and_applied_in_order() {
    let server = TestServer::start_leader_with(|_, service| {
        service.queue.timeout = Duration::from_secs(3600);
        service.queue.batch_size = 5;
    })
    .await;
    create_table(&server).await;
    let mut last = 0;
    for n in 0..4 {
        let body = format!("[[\"INSERT INTO t(b) VALUES(?)\", {n}]]");
        let response = server.post("/db/execute?queue", &body).await;
        assert_eq!(response.status, 200);
        assert_eq!(response.header("x-quorlite-durable"), Some("false"));
        assert_eq!(response.header("x-rqlite-served-by"), None);
        let number = sequence_number(&response);
        assert_eq!(
            response.body,
            format!("{{\"results\":[],\"sequence_number\":{number}}}")
        );
        assert!(
            last == 0 || number == last + 1,
            "sequence number {number} does not follow {last}"
        );
        last = number;
    }
    assert_eq!(
        table_contents(&server).await,
        "null",
        "the batch was flushed before it was full"
    );
    let body = r#"[["INSERT INTO t(b) VALUES(?)", 4], "INSERT INTO t(b) VALUES('.')"]"#;
    let response = server.post("/db/execute?queue&wait", body).await;
    assert_eq!((response.status, response.header("x-quorlite-durable")), (200, None));
    assert!(response.header("x-quorlite-index").is_some());
    assert_eq!(table_contents(&server).await, "01234.");
}

#[tokio::test]
async fn pragmas_do_not_leak_to_later_requests_in_a_batch() {
    let server = TestServer::start_leader_with(|_, service| {
        service.queue.timeout = Duration::from_secs(3600);
        service.queue.batch_size = 3;
    })
    .await;
    let created = server.post(
        "/db/execute",
        r#"["CREATE TABLE t(a INTEGER PRIMARY KEY, b CHECK(b<5))"]"#,
    );
    assert_eq!(created.await.status, 200);
    for (query, body) in [
        (
            "queue",
            r#"["INSERT INTO t(b) VALUES(1); PRAGMA ignore_check_constraints=1; INSERT INTO t(b) VALUES(6)"]"#,
        ),
        ("queue", r#"["INSERT INTO t(b) VALUES(7)"]"#),
        ("queue&wait", r#"["INSERT INTO t(b) VALUES(2)"]"#),
    ] {
        assert_eq!(server.post(&format!("/db/execute?{query}"), body).await.status, 200);
    }
    assert_eq!(table_contents(&server).await, "162");
}

/// Sends `bodies` so that they share one batch, and returns the error that each request has waited for.
async fn send_batch(is_transaction: bool, bodies: &[&str]) -> (TestServer, Vec<serde_json::Value>) {
    let server = TestServer::start_leader_with(|_, service| {
        service.queue.timeout = Duration::from_secs(3600);
        service.queue.batch_size = bodies.len();
        service.queue.transaction = is_transaction;
    })
    .await;
    create_table(&server).await;
    let responses = join_all(bodies.iter().map(|body| server.post("/db/execute?queue&wait", body))).await;
    let parse = |response: TestResponse| serde_json::from_str::<serde_json::Value>(&response.body).unwrap();
    let errors = Vec::from_iter(responses.into_iter().map(|response| parse(response)["error"].clone()));
    (server, errors)
}

#[tokio::test]
async fn waiting_request_receives_only_its_own_error() {
    let (server, errors) = send_batch(
        false,
        &[
            r#"["", "INSERT INTO t VALUES(1, 'a')"]"#,
            r#"["INSERT INTO t VALUES(2, 'b')", "DELETE FROM missing"]"#,
            r#"["INSERT INTO t VALUES(3, last_insert_rowid())"]"#,
            r#"["INSERT INTO t VALUES(4, 'c')"]"#,
        ],
    )
    .await;
    assert!(errors[0].is_null() && errors[3].is_null(), "{errors:?}");
    assert_eq!(
        errors[1],
        "no such table: missing; this is the error of statement 2, and 1 of the 2 statements have succeeded"
    );
    assert!(
        errors[2]
            .as_str()
            .unwrap()
            .starts_with("last_insert_rowid() is unknown"),
        "{errors:?}"
    );
    assert_eq!(table_contents(&server).await, "abc");
}

#[tokio::test]
async fn every_request_of_a_rolled_back_batch_receives_the_cause() {
    let insert = r#"["INSERT INTO t(b) VALUES('a')"]"#;
    let (server, errors) = send_batch(true, &[insert, r#"["DELETE FROM missing"]"#, insert]).await;
    for error in errors {
        assert!(error.as_str().unwrap().starts_with("no such table: missing"), "{error}");
    }
    assert_eq!(table_contents(&server).await, "null");
}

#[tokio::test]
async fn queued_transaction_is_atomic_and_does_not_affect_other_requests() {
    let server = TestServer::start_leader().await;
    create_table(&server).await;
    for switch in ["transaction", "atomic=true"] {
        server
            .post("/db/execute?queue", r#"["INSERT INTO t(b) VALUES('a')"]"#)
            .await;
        let body = r#"["INSERT INTO t(b) VALUES('x')", "DELETE FROM missing"]"#;
        let response = server.post(&format!("/db/execute?queue&wait&{switch}"), body).await;
        assert!(
            response
                .body
                .starts_with(r#"{"results":[{"error":"no such table: missing","error_v2":{"message":"no such table: missing","sqlite":{"code":1,"extended_code":1}}}],"error":"no such table: missing","#),
            "{}",
            response.body
        );
    }
    for (statement, has_error) in [("DELETE FROM missing", true), ("SELECT 1", false)] {
        let body = format!(r#"["BEGIN", "INSERT INTO t(b) VALUES('b')", "{statement}", "COMMIT"]"#);
        let response = server.post("/db/execute?queue&wait", &body).await;
        assert_eq!(response.body.contains("error"), has_error, "{}", response.body);
    }
    assert_eq!(table_contents(&server).await, "aab");
}

#[tokio::test]
async fn empty_statement_list_is_accepted_only_with_the_wait_parameter() {
    let server = TestServer::start_leader().await;
    for body in ["[]", "null", " null\n"] {
        let response = server.post("/db/execute?queue&wait", body).await;
        assert_eq!(response.status, 200, "{}", response.body);
        assert!(sequence_number(&response) > 0);
    }
    for (body, status, text) in [
        ("[]", 400, "no statements: "),
        ("null", 400, "no statements: "),
        ("[1]", 400, "invalid request: "),
        (
            "[\"PRAGMA synchronous=OFF\"]",
            200,
            r#"{"results":[],"error":"disallowed pragma""#,
        ),
    ] {
        let response = server.post("/db/execute?queue", body).await;
        assert_eq!(response.status, status);
        assert!(response.body.starts_with(text), "{}", response.body);
    }
}

#[tokio::test]
async fn failed_batch_does_not_block_the_queue() {
    let server = TestServer::start_leader_with(|_, service| service.queue.transaction = true).await;
    create_table(&server).await;
    let twice = r#"["INSERT INTO t VALUES(1, 'a')", "INSERT INTO t VALUES(1, 'a')"]"#;
    assert_eq!(server.post("/db/execute?queue&wait", twice).await.status, 200);
    assert_eq!(
        table_contents(&server).await,
        "null",
        "each batch should be one transaction"
    );
    let response = server
        .post("/db/execute?queue&wait", r#"["INSERT INTO t VALUES(1, 'b')"]"#)
        .await;
    assert_eq!(response.status, 200);
    assert_eq!(table_contents(&server).await, "b");
}

#[tokio::test]
async fn waiting_for_a_queued_write_times_out_but_the_write_stays_queued() {
    let server = TestServer::without_leader().await;
    let response = server.post("/db/execute?queue", "[\"a\"]").await;
    assert_eq!((response.status, response.body.as_str()), (503, "leader not found\n"));
    let create = r#"["CREATE TABLE t(a INTEGER PRIMARY KEY, b)"]"#;
    let response = server
        .post("/db/execute?queue&noleader&wait&timeout=20ms", create)
        .await;
    assert_eq!((response.status, response.body.as_str()), (408, "queue wait timeout\n"));
    // The write whose request timed out is still queued, and is processed once the cluster has a leader.
    server.node.as_ref().unwrap().bootstrap().await;
    let insert = r#"["INSERT INTO t(b) VALUES('b')"]"#;
    assert_eq!(server.post("/db/execute?queue&wait", insert).await.status, 200);
    assert_eq!(table_contents(&server).await, "b");
}

#[tokio::test]
async fn full_queue_delays_and_then_rejects_requests() {
    let server = TestServer::without_leader_with(|_, service| service.queue.capacity = 1).await;
    // Without a leader, one batch is being retried and one request waits in the queue, so a third request does not fit.
    for _ in 0..2 {
        let response = server.post("/db/execute?queue&noleader&timeout=5s", "[\"a\"]").await;
        assert_eq!(response.status, 200);
    }
    let response = server.post("/db/execute?queue&noleader&timeout=20ms", "[\"b\"]").await;
    assert_eq!(response.status, 503);
    assert_eq!(response.header("retry-after"), Some("1"));
    assert_eq!(response.body, "too many queued writes; try again later\n");
}

#[tokio::test]
async fn oversized_queued_write_is_rejected() {
    let server = TestServer::without_leader().await;
    let large = format!("[\"{}\"]", "x".repeat(BODY_BYTES_MAX));
    let response = server.post("/db/execute?queue&noleader", &large).await;
    assert_eq!(response.status, 413);
}

#[tokio::test]
async fn requests_with_temp_tables_share_a_batch_but_not_the_tables() {
    for is_transaction in [false, true] {
        let server = TestServer::start_leader_with(|_, service| {
            service.queue.timeout = Duration::from_secs(3600);
            service.queue.batch_size = 3;
            service.queue.transaction = is_transaction;
        })
        .await;
        create_table(&server).await;
        for (number, query) in ["queue", "queue", "queue&wait"].into_iter().enumerate() {
            let body = format!(r#"["CREATE TEMP TABLE s AS SELECT {number} x", "INSERT INTO t(b) SELECT x FROM s"]"#);
            assert_eq!(server.post(&format!("/db/execute?{query}"), &body).await.status, 200);
        }
        assert_eq!(table_contents(&server).await, "012");
        let metrics = &server.api.ingress.metrics;
        assert_eq!(
            metrics.value("quorlite_queue_batches_total", &[("outcome", "applied")]),
            Some(1)
        );
    }
}

#[tokio::test]
async fn waiting_fails_only_if_a_write_that_was_in_the_queue_is_dropped() {
    let server = TestServer::without_leader_with(|_, service| {
        service.queue.batch_size = 1;
        service.queue.transaction = true;
    })
    .await;
    // The write stays in the queue until there is a leader, and then fails as a whole.
    let dropped = server
        .post("/db/execute?queue&noleader", r#"["BEGIN", "SELECT 1"]"#)
        .await;
    let create = r#"["CREATE TABLE t(a INTEGER PRIMARY KEY, b)", "INSERT INTO t(b) VALUES('b')"]"#;
    let elect_when_queued = async {
        let metrics = &server.api.ingress.metrics;
        wait_until("three queued requests", || {
            metrics.value("quorlite_queue_accepted_requests_total", &[]) == Some(3)
        })
        .await;
        server.node.as_ref().unwrap().bootstrap().await;
    };
    let (empty, write, ()) = tokio::join!(
        server.post("/db/execute?queue&noleader&wait", "[]"),
        server.post("/db/execute?queue&noleader&wait", create),
        elect_when_queued
    );
    for body in [&empty.body, &write.body] {
        assert!(body.contains(r#""code":"queued_write_dropped""#), "{body}");
        assert!(
            body.contains(&format!("queued write {} ", sequence_number(&dropped))),
            "{body}"
        );
    }
    assert_eq!(table_contents(&server).await, "b");
    let later = server.post("/db/execute?queue&wait", "[]").await;
    assert!(!later.body.contains("error"), "{}", later.body);
    let metrics = server.get("/metrics").await.body;
    assert!(
        metrics.contains("\nquorlite_queue_dropped_writes_total 1\n"),
        "{metrics}"
    );
}
