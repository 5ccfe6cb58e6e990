//! Tests the responses of a node that is still starting.

use hyper::Method;
use serde_json::{Value, json};
use service::testing::{SingleNode, test_options};

use crate::Phase;
use crate::tests::TestServer;

const CREATE_BODY: &str = r#"["CREATE TABLE t AS SELECT 'queued'"]"#;

async fn get_json(server: &TestServer, target: &str) -> Value {
    serde_json::from_str(&server.get(target).await.body).unwrap()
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
