//! Tests the metrics history of a real node.

use crate::history::SAMPLES_MAX;
use crate::tests::TestServer;

#[tokio::test]
async fn history_retains_at_most_the_maximum_number_of_samples() {
    let server = TestServer::start_leader().await;
    let created = server.post("/db/execute", "[\"CREATE TABLE t(a)\"]").await;
    assert_eq!(created.status, 200);
    for _ in 0..SAMPLES_MAX + 2 {
        server.api.history.record_sample();
    }
    let response = server.get("/quorlite/metrics").await;
    let history: serde_json::Value = serde_json::from_str(&response.body).unwrap();
    let samples = history["samples"].as_array().unwrap();
    assert_eq!(samples.len(), SAMPLES_MAX);
    let last = samples.last().unwrap();
    assert_eq!(last["quorlite_raft_is_leader"], 1.0);
    assert!(last["quorlite_applied_entries_total"].as_f64() > Some(0.0), "{last}");
    assert_eq!(last[r#"quorlite_write_duration_seconds_bucket{le="+Inf"}"#], 1.0);
    assert!(last["quorlite_raft_term"].is_null(), "{last}");
}

#[tokio::test]
async fn history_is_empty_until_the_store_is_open() {
    let server = TestServer::with_unopened_store();
    server.api.history.record_sample();
    let response = server.get("/quorlite/metrics").await;
    assert!(response.body.contains("\"samples\":[]"), "{}", response.body);
}
