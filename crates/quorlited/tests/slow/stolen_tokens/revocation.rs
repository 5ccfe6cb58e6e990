//! Tests that a request ends when its own credentials are revoked, and only then. Without the revocation, each request
//! would outlast the test.

use futures_util::{SinkExt, StreamExt};
use serde_json::json;
use tokio_tungstenite::tungstenite::Message;

use super::{ENDLESS_QUERY, Server, make_pipeline, make_user};
use crate::support::streams::open_authenticated_stream;

/// Disables the time limits that would otherwise end the requests.
const NO_TIMEOUTS: [&str; 6] = [
    "-db-read-age-max",
    "1h",
    "-http-stall-timeout",
    "1h",
    "-db-write-timeout",
    "1h",
];

const REVOKED: &str = "revoked";

#[tokio::test]
async fn uploads_end() {
    let mut server = Server::start(&NO_TIMEOUTS).await;
    let delete = json!(["DELETE FROM orders"]).to_string();
    let mut uploads = Vec::new();
    for target in [
        "/db/execute",
        "/db/execute?queue",
        "/db/request",
        "/v2/pipeline",
        "/db/load",
        "/boot",
    ] {
        let mut upload = server.send_head("writer", target, delete.len()).await;
        upload.write(&delete[..5]).await;
        uploads.push(upload);
    }
    server.change_user("writer", None);
    for mut upload in uploads {
        upload.read_until(" 401 ").await;
    }
    assert_eq!(server.count_orders("app").await, 1);
}

#[tokio::test]
async fn reads_end_at_every_entrance() {
    let mut server = Server::start(&NO_TIMEOUTS).await;
    server.enable_capture().await;
    let mut requests = vec![
        server
            .send("thief", "/db/query", &json!([ENDLESS_QUERY, ENDLESS_QUERY]))
            .await,
        server
            .send("thief", "/db/subscribe?timeout=1h", &json!([ENDLESS_QUERY]))
            .await,
        server
            .send("thief", "/v2/pipeline", &make_pipeline(&[ENDLESS_QUERY, ENDLESS_QUERY]))
            .await,
        server.send("writer", "/db/request", &json!([ENDLESS_QUERY])).await,
        server
            .send("writer", "/v2/pipeline", &make_pipeline(&["BEGIN", ENDLESS_QUERY]))
            .await,
    ];
    let rows = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT zeroblob(9000) FROM c";
    let _stalled = server.send("thief", "/db/query", &json!([rows])).await;
    let mut socket = open_authenticated_stream(&server.node, Some("thief")).await;
    for sql in [ENDLESS_QUERY, "SELECT v FROM orders"] {
        let execute = json!({"type": "execute", "stream_id": 1, "stmt": {"sql": sql}});
        let request = json!({"type": "request", "request_id": 1, "request": execute});
        socket.send(Message::text(request.to_string())).await.unwrap();
    }
    server.wait_for_queries(7).await;
    server.change_user("thief", Some(make_user("thief", &["query"], Some(&["other"]))));
    server.change_user("writer", None);
    for request in &mut requests {
        request.read_until(REVOKED).await;
    }
    server.wait_for_queries(0).await;
    let mut responses = socket
        .map(Result::unwrap)
        .filter(|message| std::future::ready(message.is_text()));
    for expected in [REVOKED, "not authorized to read table orders"] {
        let response = responses.next().await.unwrap().to_string();
        assert!(response.contains(expected), "{response}");
    }
}

#[tokio::test]
async fn unproposed_writes_and_open_transactions_end() {
    let mut server = Server::start(&NO_TIMEOUTS).await;
    let begin = make_pipeline(&["BEGIN CONCURRENT", "DELETE FROM orders"]);
    assert!(
        !server
            .post("writer", "/v2/pipeline", &begin)
            .await
            .body
            .contains("error")
    );
    let endless = format!("INSERT INTO orders {ENDLESS_QUERY}");
    let mut running = server.send("writer", "/db/execute", &json!([endless])).await;
    server.wait_for_queries(1).await;
    server.change_user("writer", Some(make_user("writer", &["query"], None)));
    running.read_until(REVOKED).await;
    let is_closed = |response: &launcher::TestResponse| response.metric("quorlite_transactions_open") == Some(0);
    server.node.wait_for("/metrics", is_closed).await;
    assert_eq!(server.count_orders("writer").await, 1);
}

#[tokio::test]
async fn forwarded_read_ends_if_either_node_revokes_it() {
    let mut leader = Server::start(&NO_TIMEOUTS).await;
    let mut follower = leader.start_follower(&NO_TIMEOUTS).await;
    let target = "/db/query?timeout=1h";
    let mut of_thief = follower.send("thief", target, &json!([ENDLESS_QUERY])).await;
    let mut of_device = follower.send("device", target, &json!([ENDLESS_QUERY])).await;
    leader.wait_for_queries(2).await;
    leader.change_user("thief", None);
    follower.change_user("device", None);
    of_thief.read_until(REVOKED).await;
    of_device.read_until(REVOKED).await;
    leader.wait_for_queries(0).await;
}

#[tokio::test]
async fn proposed_write_reports_its_outcome() {
    let elections = ["-raft-heartbeat-timeout", "20s", "-raft-election-timeout", "20s"];
    let mut leader = Server::start(&elections).await;
    let follower = leader.start_follower(&elections).await;
    let is_voter = |response: &launcher::TestResponse| response.body.matches(r#""voter":true"#).count() == 2;
    leader.node.wait_for("/nodes", is_voter).await;
    follower.node.send_signal("STOP");
    let last_index = "/status?key=store.raft.last_log_index";
    let before = leader.node.get(last_index).await.body;
    let mut write = leader
        .send("writer", "/db/execute", &json!(["DELETE FROM orders"]))
        .await;
    leader
        .node
        .wait_for(last_index, |response| response.body != before)
        .await;
    let mut upload = leader.send_head("writer", "/db/execute", 10).await;
    leader.revoke("writer").await;
    upload.read_until(" 401 ").await;
    follower.node.send_signal("CONT");
    write.read_until(r#""rows_affected":1"#).await;
}

#[tokio::test]
async fn queued_write_completes_on_the_leader() {
    let mut leader = Server::start(&[]).await;
    let queue = ["-write-queue-timeout", "1h", "-write-queue-batch-size", "2"];
    let follower = leader.start_follower(&queue).await;
    let insert = json!(["INSERT INTO orders VALUES(2)"]);
    assert_eq!(follower.post("writer", "/db/execute?queue", &insert).await.status, 200);
    leader.revoke("writer").await;
    let flushed = follower.post("app", "/db/execute?queue&wait", &insert).await;
    assert!(!flushed.body.contains("error"), "{}", flushed.body);
    assert_eq!(leader.count_orders("app").await, 3);
    assert_eq!(follower.post("writer", "/db/execute", &insert).await.status, 401);
}

#[tokio::test]
async fn other_changes_end_nothing() {
    let mut server = Server::start(&NO_TIMEOUTS).await;
    server.enable_capture().await;
    let live_query = json!(["SELECT max(v) FROM orders"]);
    let mut of_thief = server.send("thief", "/db/subscribe", &live_query).await;
    of_thief.read_until("[[1]]").await;
    let mut of_device = server.send("device", "/db/subscribe", &live_query).await;
    of_device.read_until("[[1]]").await;
    let insert = json!(["INSERT INTO orders VALUES(77)"]).to_string();
    let mut upload = server.send_head("writer", "/db/execute", insert.len()).await;
    let _read = server.send("device", "/db/query", &json!([ENDLESS_QUERY])).await;
    server.wait_for_queries(1).await;

    server.change_user(
        "device",
        Some(make_user("device", &["query"], Some(&["more", "orders"]))),
    );
    server.change_user("writer", Some(make_user("writer", &["execute"], None)));
    server.change_user("thief", None);
    of_thief.read_until("no longer has permission").await;
    server.wait_for_queries(1).await;
    upload.write(&insert).await;
    upload.read_until("rows_affected").await;
    of_device.read_until("[[77]]").await;
}
