//! Tests that `'localtime'` has the cluster's time zone everywhere, whatever the zone of the node is.

use std::path::Path;

use hyper::Method;
use launcher::TestServer;
use serde_json::json;

use crate::support::server::temp_data_dir;
use crate::support::streams::JsonLineStream;

const LOCAL_NOON: &str = "time('2024-07-01 12:00', 'localtime')";

async fn start_in_zone(zone: &str, dir: &Path) -> TestServer {
    TestServer::start_in_shell(
        &format!("export TZ={zone}"),
        &[],
        dir,
        &["-node-id=n1", "-raft-adv-addr=127.0.0.1:1"],
    )
    .await
}

/// Asserts that a write, a dry run, a read and a transaction all convert noon to `expected`.
async fn assert_local_noon(node: &TestServer, expected: &str) {
    let write = json!([format!("INSERT INTO t VALUES({LOCAL_NOON}) RETURNING *")]).to_string();
    let read = json!([format!("SELECT {LOCAL_NOON}")]).to_string();
    let mut responses = vec![
        node.post("/db/execute", &write).await,
        node.post("/db/execute?dry_run", &write).await,
        node.post("/db/query", &read).await,
    ];
    for (mode, body) in [("read", &read), ("write", &write)] {
        let begun = node
            .post("/db/transaction", &json!({"mode": mode}).to_string())
            .await
            .json();
        let headers = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
        responses.push(node.send(Method::POST, "/db/request", &headers, body).await);
        let committed = node.send(Method::POST, "/db/transaction/commit", &headers, "").await;
        assert_eq!(committed.status, 200, "{}", committed.body);
    }
    for response in responses {
        assert_eq!(
            response.json()["results"][0]["values"],
            json!([[expected]]),
            "{}",
            response.body
        );
    }
}

#[tokio::test]
async fn cluster_keeps_the_zone_of_its_first_leader_until_it_is_changed() {
    let (_temp, dir) = temp_data_dir();
    let node = start_in_zone("Asia/Tokyo", &dir).await;
    node.post("/db/execute", r#"["CREATE TABLE t(noon)"]"#).await;
    assert_local_noon(&node, "21:00:00").await;
    node.stop().await;

    let node = start_in_zone("America/New_York", &dir).await;
    assert_local_noon(&node, "21:00:00").await;
    assert_eq!(node.get("/quorlite/settings").await.json()["time_zone"], "Asia/Tokyo");

    let rejected = node
        .post("/quorlite/settings", r#"{"time_zone": "Europe/Nowhere"}"#)
        .await;
    assert_eq!(rejected.status, 400, "{}", rejected.body);
    let target = "/db/subscribe?q=SELECT+time('2024-07-01+12:00','localtime')+FROM+t+LIMIT+1";
    let mut live = JsonLineStream::open(&node, target).await;
    assert_eq!(live.next().await["rows"], json!([["21:00:00"]]));
    node.post("/quorlite/settings", r#"{"time_zone": "Europe/Berlin"}"#)
        .await;
    while !live.next().await.to_string().contains("14:00:00") {}
    assert_local_noon(&node, "14:00:00").await;
}
