//! Tests the metrics history of a real node.

use crate::history::SAMPLES_MAX;
use crate::tests::TestServer;

#[tokio::test]
async fn history_retains_at_most_the_maximum_number_of_samples() {
    let server = TestServer::start_leader().await;
    let created = server.post("/db/execute", "[\"CREATE TABLE t(a)\"]").await;
    assert_eq!(created.status, 200);
    for _ in 0..SAMPLES_MAX + 2 {
        server.api.history.record_hash_sample(&server.api.service);
    }
    let response = server.get("/quorlite/history").await;
    let history: serde_json::Value = serde_json::from_str(&response.body).unwrap();
    let samples = history["samples"].as_array().unwrap();
    assert_eq!(samples.len(), SAMPLES_MAX);
    let last = samples.last().unwrap();
    assert_eq!(last["raft_is_leader"], true);
    assert!(last["applied_entries_total"].as_u64() > Some(0), "{last}");
    let buckets = last["execute_duration_buckets"].as_array().unwrap();
    assert_eq!(buckets.len(), history["bounds_us"].as_array().unwrap().len() + 1);
    assert_eq!(buckets.iter().filter_map(serde_json::Value::as_u64).sum::<u64>(), 1);
}

#[tokio::test]
async fn history_is_empty_until_the_store_is_open() {
    let server = TestServer::with_unopened_store();
    server.api.history.record_hash_sample(&server.api.service);
    let response = server.get("/quorlite/history").await;
    assert!(response.body.contains("\"samples\":[]"), "{}", response.body);
}
