//! Tests the headers with which a node directs a driver: the next step, and whether the node is the leader.

use hyper::Method;

use crate::tests::TestServer;

const CREATE: &str = r#"["CREATE TABLE t(a)"]"#;
const TWO_WRITES: &str = r#"{"requests":[{"type":"sequence","sql":"CREATE TABLE a(a); CREATE TABLE b(b)"}]}"#;

/// Sends a request as a first attempt and as a resend. Returns the status and the next step of each response.
async fn send_attempts(server: &TestServer, target: &str, key: &str, body: &str) -> String {
    let mut outcomes = Vec::new();
    for attempt in ["first", "resend"] {
        let headers = [("idempotency-key", key), ("x-quorlite-attempt", attempt)];
        let response = server.send(Method::POST, target, &headers, body).await;
        let step = response.header("x-quorlite-next").unwrap();
        outcomes.push(format!("{} {step}", response.status));
    }
    outcomes.join(", ")
}

#[tokio::test]
async fn only_a_response_that_covers_all_attempts_is_done() {
    let server = TestServer::start_leader().await;
    for (target, key, body, expected) in [
        ("/db/execute", "a", CREATE, "200 done, 200 done"),
        ("/db/execute", "a", r#"["DROP TABLE t"]"#, "422 done, 422 done"),
        ("/db/execute", "b", "malformed", "400 done, 400 unknown"),
        ("/nowhere", "c", "", "404 done, 404 unknown"),
        ("/v3/pipeline", "d", TWO_WRITES, "200 done, 422 unknown"),
    ] {
        assert_eq!(
            send_attempts(&server, target, key, body).await,
            expected,
            "{target} {body}"
        );
    }
}

#[tokio::test]
async fn early_rejections_state_the_next_step() {
    let starting = TestServer::with_unopened_store();
    let protected = TestServer::with_users(r#"[{"username": "a", "password": "b", "perms": ["all"]}]"#);
    let limited = TestServer::start_leader_with(|options, _| options.body_bytes_max = 4).await;
    for (server, expected) in [
        (starting, "503 retry, 504 resend"),
        (protected, "401 done, 401 unknown"),
        (limited, "413 done, 413 unknown"),
    ] {
        assert_eq!(send_attempts(&server, "/db/execute", "a", CREATE).await, expected);
    }
}

#[tokio::test]
async fn only_the_leader_reports_its_url_and_only_to_drivers() {
    let marked = [("x-quorlite-attempt", "first")];
    let leader = TestServer::start_leader().await;
    let response = leader.send(Method::GET, "/version", &marked, "").await;
    assert_eq!(response.header("x-quorlite-leader"), Some("http://here:4001"));
    assert_eq!(leader.get("/version").await.header("x-quorlite-leader"), None);
    for other in [TestServer::without_leader().await, TestServer::with_unopened_store()] {
        let response = other.send(Method::GET, "/version", &marked, "").await;
        assert_eq!(response.header("x-quorlite-leader"), None);
    }
}
