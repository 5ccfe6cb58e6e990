//! Tests live queries that read the clock, and the messages that the drivers' `watch()` depends on.

use std::time::Duration;

use launcher::TestServer;
use serde_json::json;

use crate::support::server::temp_data_dir;
use crate::support::streams::JsonLineStream;

#[tokio::test]
async fn live_query_reruns_on_a_timer_only_if_it_has_read_the_clock() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let schema = json!([
        "CREATE TABLE flag(name, starts_at)",
        "CREATE VIEW due AS SELECT name FROM flag WHERE starts_at <= unixepoch()",
        "CREATE TABLE day(text)",
        "INSERT INTO day VALUES('2026-01-02')",
    ]);
    node.post("/db/execute", &schema.to_string()).await;
    let mut due = JsonLineStream::open(&node, "/db/subscribe?q=SELECT+*+FROM+due").await;
    assert_eq!(due.next().await["rows"], json!([]));
    // Every run of this query has another result.
    let mut dated = JsonLineStream::open(&node, "/db/subscribe?q=SELECT+date(text),random()+FROM+day").await;
    assert_eq!(dated.next().await["rows"][0][0], "2026-01-02");

    let insert = json!(["INSERT INTO flag VALUES('sale', unixepoch() + 2)"]);
    node.post("/db/execute", &insert.to_string()).await;
    assert_eq!(due.next().await["added"], json!([["sale"]]));
    let rerun = tokio::time::timeout(Duration::from_millis(200), dated.next()).await;
    assert!(rerun.is_err(), "{rerun:?}");
}

#[tokio::test]
async fn first_message_has_the_cluster_id_and_a_current_index() {
    const TARGET: &str = "/db/subscribe?q=SELECT+*+FROM+t";
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post("/db/execute", r#"["CREATE TABLE t(a)", "CREATE TABLE u(a)"]"#)
        .await;
    let mut first = JsonLineStream::open(&node, TARGET).await;
    let cluster_id = node.get("/status?key=store.cluster_id").await.json();
    assert_eq!(first.next().await["cluster_id"], cluster_id);

    // The second subscriber shares a result from before this write.
    let written = node
        .post("/db/execute?raft_index", r#"["INSERT INTO u VALUES(1)"]"#)
        .await
        .json();
    let shared = JsonLineStream::open(&node, TARGET).await.next().await;
    assert!(shared["index"].as_u64() >= written["raft_index"].as_u64(), "{shared}");
}

#[tokio::test]
async fn watch_compares_positions_only_within_one_cluster() {
    const INVALID_QUERY: &str = r#"{"stmt":{"sql":"SELECT missing"}}"#;
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let cluster_id = node.get("/status?key=store.cluster_id").await.json();
    for (after, status, error) in [
        (format!("{}-999999", cluster_id.as_str().unwrap()), 503, "is behind"),
        ("1-999999".to_owned(), 400, "no such column: missing"),
        ("soon".to_owned(), 400, "the after parameter"),
    ] {
        let response = node.post(&format!("/db/watch?after={after}"), INVALID_QUERY).await;
        assert_eq!(response.status, status, "{}", response.body);
        assert!(response.body.contains(error), "{}", response.body);
    }
}
