//! Tests the parameters that select how the change feed and live queries encode values.

use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::server::temp_data_dir;
use crate::support::streams::JsonLineStream;

/// Enables change capture and inserts `values` into a new table. Returns the URL of a feed that starts at the insert.
async fn insert_row(node: &TestServer, values: &str) -> String {
    node.post("/db/execute", r#"["CREATE TABLE t(a, b, c)"]"#).await;
    let heartbeat = JsonLineStream::open(node, "/db/changes").await.next().await;
    let insert = json!([format!("INSERT INTO t VALUES({values})")]);
    node.post("/db/execute", &insert.to_string()).await;
    format!("/db/changes?from={}", heartbeat["id"].as_str().unwrap())
}

async fn open_feed(node: &TestServer, target: &str) -> JsonLineStream {
    let mut feed = JsonLineStream::open(node, target).await;
    assert!(feed.next().await["through"].is_u64());
    feed
}

fn inserted_values(message: &Value) -> Value {
    let row = &message["events"][0]["after"];
    json!([row["a"], row["b"], row["c"]])
}

#[tokio::test]
async fn streams_distinguish_blobs_from_text_on_request() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let feed_url = insert_row(&node, "x'616263', 'YWJj', 1.0").await;
    // The subscriptions stay open, so that a later one would share the query if the format were ignored.
    let mut subscriptions = Vec::new();
    for (parameter, expected) in [
        ("", json!(["YWJj", "YWJj", 1])),
        ("&blob_array", json!([[97, 98, 99], "YWJj", 1])),
        ("&stored_values", json!([[97, 98, 99], "YWJj", 1.0])),
    ] {
        let mut feed = open_feed(&node, &format!("{feed_url}{parameter}")).await;
        assert_eq!(inserted_values(&feed.next().await), expected, "{parameter}");
        let mut live = JsonLineStream::open(&node, &format!("/db/subscribe?q=SELECT+*+FROM+t{parameter}")).await;
        assert_eq!(live.next().await["rows"][0], expected, "{parameter}");
        subscriptions.push(live);
    }
}

#[tokio::test]
async fn live_query_with_stored_values_replaces_invalid_text_only_with_lossy_text() {
    const TARGET: &str = "/db/subscribe?q=SELECT+*+FROM+t&stored_values";
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    insert_row(&node, "CAST(x'ff' AS TEXT), x'ff', NULL").await;
    let rejected = node.get(TARGET).await;
    assert!(rejected.body.contains("lossy_text"), "{}", rejected.body);
    let mut live = JsonLineStream::open(&node, &format!("{TARGET}&lossy_text")).await;
    assert_eq!(live.next().await["rows"][0], json!(["\u{fffd}", [255], null]));
}

#[tokio::test]
async fn feed_distinguishes_invalid_texts_and_infinity() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let feed_url = insert_row(&node, "CAST(x'80' AS TEXT), CAST(x'81' AS TEXT), -9e999").await;
    let message = open_feed(&node, &feed_url).await.next().await;
    assert_eq!(inserted_values(&message), json!(["gA==", "gQ==", "-Infinity"]));
}
