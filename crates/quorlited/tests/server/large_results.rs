//! Tests that a read-only transaction returns results of any size.

use std::time::Duration;

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

/// Returns a query for `count` rows, each of which has its number and `bytes` bytes of text.
fn make_query(count: usize, bytes: usize) -> String {
    format!(
        "WITH RECURSIVE n(v) AS (SELECT 1 UNION ALL SELECT v+1 FROM n WHERE v<{count}) \
         SELECT v, printf('%.*c', {bytes}, 'x') AS filler FROM n"
    )
}

#[tokio::test]
async fn large_results_equal_those_outside_a_transaction_on_every_node() {
    let cluster = TestCluster::form().await;
    let large = make_query(3000, 1000);
    let failing = format!("{large} WHERE iif(v<2000, 1, json('{{'))");
    let statements = json!([
        "SELECT 1",
        large,
        "SELECT missing",
        failing,
        format!("{large}; SELECT 2"),
        large
    ])
    .to_string();
    let expected = cluster.nodes[0].post_text("/db/query", &statements).await;
    assert!(expected.len() > 8_000_000 && expected.contains("malformed JSON"));

    let mut session = "new".to_owned();
    let mut run = async |node: &TestServer, body: &str| {
        let headers = [("x-quorlite-session", session.as_str())];
        let response = node.send(Method::POST, "/db/query", &headers, body).await;
        response.header("x-quorlite-session").unwrap().clone_into(&mut session);
        response.body
    };
    // The session's settings are sent to the transaction before its first statement.
    run(&cluster.nodes[1], r#"["PRAGMA recursive_triggers=ON"]"#).await;
    run(&cluster.nodes[1], r#"["BEGIN READONLY"]"#).await;
    for node in &cluster.nodes {
        let body = run(node, &statements).await;
        assert!(body == expected, "{} bytes instead of {}", body.len(), expected.len());
    }
    assert!(!run(&cluster.nodes[2], r#"["COMMIT"]"#).await.contains("error"));
}

#[tokio::test]
async fn read_only_transaction_has_no_reply_size_limit() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    // This exceeds both the reply size limit and the 64 MiB that a libSQL response can buffer.
    let query = make_query(700, 100_000);
    for (begin, rows) in [("BEGIN READONLY", 700), ("BEGIN", 0)] {
        let steps = [begin, &query, "COMMIT"].map(|sql| json!({"stmt": {"sql": sql}}));
        let body = server
            .post_text("/v3/cursor", &json!({"batch": {"steps": steps}}).to_string())
            .await;
        let (row_lines, others): (Vec<_>, Vec<_>) = body.lines().partition(|line| line.starts_with(r#"{"type":"row""#));
        assert_eq!(row_lines.len(), rows, "{others:?}");
        let events: Vec<Value> = others.iter().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert!(events[0]["baton"].is_string());
        let errors: Vec<_> = events
            .iter()
            .filter_map(|event| event["error"]["message"].as_str())
            .collect();
        let advice = errors.iter().filter(|error| error.ends_with("after BEGIN READONLY"));
        assert_eq!(
            (errors.len(), advice.count()),
            if rows == 0 { (1, 1) } else { (0, 0) },
            "{errors:?}"
        );
    }
}

#[tokio::test]
async fn result_size_limit_stops_an_endless_query() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-http-result-bytes-max", "1048576"]).await;
    let begun = server.post("/db/transaction", r#"{"mode":"read"}"#).await.json();
    let token = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    // After five rows, this query would run until its timeout, which is one minute.
    let statements = json!([format!("{} WHERE v<=5", make_query(usize::MAX, 2_000_000))]).to_string();
    let sending = server.send(Method::POST, "/db/query", &token, &statements);
    let response = tokio::time::timeout(Duration::from_secs(30), sending).await.unwrap();
    assert!(response.body.contains("exceeds the limit"), "{}", response.body);
}
