//! Tests the responses of a node that is still starting.

use hyper::Method;
use serde_json::{Value, json};
use service::testing::{SingleNode, test_options};

use crate::Phase;
use crate::tests::{TestResponse, TestServer};

const CREATE_BODY: &str = r#"["CREATE TABLE t AS SELECT 'queued'"]"#;

async fn get_json(server: &TestServer, target: &str) -> Value {
    serde_json::from_str(&server.get(target).await.body).unwrap()
}

async fn execute_in_session(server: &TestServer, session: &str, sql: &str) -> TestResponse {
    let headers = [("x-quorlite-session", session)];
    let body = json!([sql]).to_string();
    server.send(Method::POST, "/db/execute", &headers, &body).await
}

#[tokio::test]
async fn write_that_is_queued_before_the_store_opens_is_applied_afterward() {
    let mut server = TestServer::with_unopened_store();
    let rejected = server.post("/db/execute?queue", CREATE_BODY).await;
    assert_eq!((rejected.status, rejected.body.as_str()), (503, "leader not found\n"));
    let dry_run = server.post("/db/execute?queue&noleader&dry_run", CREATE_BODY).await;
    assert_eq!(dry_run.status, 503);
    let queued = server.post("/db/execute?queue&noleader", CREATE_BODY).await;
    assert_eq!(queued.status, 200, "{}", queued.body);
    assert_eq!(server.api.ingress.queue.unapplied_count(), 1);
    assert_eq!(get_json(&server, "/status").await["store"], json!({"open": false}));
    assert_eq!(server.get("/readyz").await.status, 503);

    server.open_store().await.bootstrap().await;
    assert_eq!(server.post("/db/execute?queue&wait", "[]").await.status, 200);
    let rows = get_json(&server, "/db/query?q=SELECT+*+FROM+t").await;
    assert_eq!(rows["results"][0]["values"], json!([["queued"]]));
    assert_eq!(get_json(&server, "/status").await["store"]["open"], true);
    assert_eq!(server.get("/readyz").await.status, 200);
}

#[tokio::test]
async fn node_that_is_preparing_reports_its_activity_but_serves_no_sql() {
    let server = TestServer::with_unopened_store();
    let describe_startup = async || {
        let report = get_json(&server, "/quorlite/problems").await;
        let mut problems = report["problems"].as_array().unwrap().iter();
        let problem = problems.find(|problem| problem["name"] == "not_ready").unwrap();
        format!("{} {}", problem["node"], problem["description"])
    };
    assert_eq!(
        describe_startup().await,
        r#""http://here:4001" "the node is opening its database""#
    );
    assert_eq!(server.get("/quorlite/events").await.status, 503);

    let single = SingleNode::start(test_options()).await;
    server.api.startup.enter(Phase::Preparing(single.service.clone()));
    let description = describe_startup().await;
    assert!(
        description.starts_with(r#""here" "the node is looking for its cluster"#),
        "{description}"
    );
    assert_eq!(server.get("/quorlite/events").await.status, 200);
    assert_eq!(get_json(&server, "/status").await["store"], json!({"open": false}));
    assert_eq!(server.get("/readyz").await.status, 503);
    assert_eq!(server.post("/db/execute", CREATE_BODY).await.body, "store not open\n");
}

#[tokio::test]
async fn rejection_does_not_claim_that_an_earlier_attempt_had_no_effect() {
    let server = TestServer::with_unopened_store();
    for target in ["/db/execute", "/v3/pipeline"] {
        for (attempt, status) in [("first", 503), ("resend", 504)] {
            let headers = [("idempotency-key", "a"), ("x-quorlite-attempt", attempt)];
            let response = server.send(Method::POST, target, &headers, CREATE_BODY).await;
            assert_eq!(response.status, status, "{target} {attempt}");
        }
    }
    let commit = server.post("/db/transaction/commit", "").await;
    assert!(commit.body.contains(service::OUTCOME_UNKNOWN), "{}", commit.body);
}

#[tokio::test]
async fn repeated_commit_of_a_session_has_an_unknown_outcome() {
    let mut other = TestServer::with_unopened_store();
    other.open_store().await.bootstrap().await;
    let begun = execute_in_session(&other, "new", "BEGIN").await;
    let session = begun.header("x-quorlite-session").unwrap();

    let starting = TestServer::with_unopened_store();
    for sql in ["COMMIT", "ROLLBACK"] {
        let response = execute_in_session(&starting, session, sql).await;
        assert_eq!(response.status, 504);
        assert!(response.body.contains(service::OUTCOME_UNKNOWN), "{}", response.body);
    }
    let headers = [("x-quorlite-session", session), ("content-type", "text/plain")];
    let mixed = starting
        .send(Method::POST, "/db/request", &headers, r#"["COMMIT"]"#)
        .await;
    assert_eq!(mixed.status, 504);
    assert_eq!(execute_in_session(&starting, session, "SELECT 1").await.status, 503);
    assert_eq!(execute_in_session(&starting, "new", "COMMIT").await.status, 503);
}

#[tokio::test]
async fn repeated_commit_of_a_libsql_stream_has_an_unknown_outcome() {
    let make_pipeline = |baton: &Value, sql: &str| {
        json!({"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": sql}}]}).to_string()
    };
    let mut other = TestServer::with_unopened_store();
    other.open_store().await.bootstrap().await;
    let begun = other.post("/v3/pipeline", &make_pipeline(&Value::Null, "BEGIN")).await;
    let baton = &serde_json::from_str::<Value>(&begun.body).unwrap()["baton"];

    let starting = TestServer::with_unopened_store();
    let cursor = json!({"baton": baton, "batch": {"steps": [{"stmt": {"sql": "COMMIT"}}]}}).to_string();
    for (target, body) in [("/v3/pipeline", make_pipeline(baton, "COMMIT")), ("/v3/cursor", cursor)] {
        let response = starting.post(target, &body).await;
        assert_eq!(response.status, 504, "{target}");
        assert!(response.body.contains("TRANSACTION_UNKNOWN"), "{}", response.body);
    }
    let query = starting.post("/v3/pipeline", &make_pipeline(baton, "SELECT 1")).await;
    assert_eq!(query.status, 503);
}

#[tokio::test]
async fn writes_after_a_rejected_begin_are_not_committed_individually() {
    let mut server = TestServer::with_unopened_store();
    let rejected = execute_in_session(&server, "new", "BEGIN").await;
    assert_eq!(rejected.status, 503);
    server.open_store().await.bootstrap().await;
    let session = rejected.header("x-quorlite-session").unwrap();
    let write = execute_in_session(&server, session, "CREATE TABLE t(x)").await;
    assert!(write.body.contains("run ROLLBACK"), "{}", write.body);
}

#[tokio::test]
async fn rejection_has_the_format_of_the_clients_protocol() {
    let server = TestServer::with_unopened_store();
    let pipeline = server.post("/v3/pipeline", r#"{"requests":[]}"#).await;
    let error: Value = serde_json::from_str(&pipeline.body).unwrap();
    assert_eq!((pipeline.status, &error["message"]), (503, &json!("store not open")));
    let upgrade = server.send(Method::GET, "/", &[("upgrade", "websocket")], "").await;
    assert_eq!(upgrade.status, 503);
    let headers = [("accept", "text/event-stream")];
    let feed = server.send(Method::GET, "/db/changes", &headers, "").await;
    assert_eq!((feed.status, feed.body.as_str()), (200, "retry: 1000\n\n"));
}
