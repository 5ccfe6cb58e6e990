//! Tests that a token cannot keep a node's connections, whatever its client does.

use futures_util::{SinkExt, StreamExt};
use serde_json::json;
use test_wait::{TEST_TIMEOUT, Wait};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Message;

use super::{OpenRequest, Server};
use crate::support::streams::{Socket, connect_websocket, open_authenticated_stream, send_and_receive};

fn make_execute_message(sql: &str) -> serde_json::Value {
    json!({"type": "request", "request_id": 1, "request": {"type": "execute", "stream_id": 1, "stmt": {"sql": sql}}})
}

/// Sends a request as `thief`, on a connection that stays open.
async fn send_keeping_alive(server: &Server, target: &str, sql: &str) -> OpenRequest {
    let body = json!([sql]).to_string();
    let mut request = OpenRequest(TcpStream::connect(&server.node.http).await.unwrap());
    let head = format!("POST {target} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer thief\r\n");
    request
        .write(&format!("{head}Content-Length: {}\r\n\r\n{body}", body.len()))
        .await;
    request
}

/// Waits until the node has closed `stream`. Reading would be cooperation, so this writes until the node resets it.
async fn wait_for_reset(stream: &mut TcpStream) {
    let wait = Wait::start();
    // An empty WebSocket pong.
    while stream.write_all(b"\x8a\x80\0\0\0\0").await.is_ok() {
        wait.pause("the end of the connection").await;
    }
}

async fn read_message(socket: &mut Socket) -> Message {
    loop {
        let message = tokio::time::timeout(TEST_TIMEOUT, socket.next()).await;
        let message = message.unwrap().unwrap().unwrap();
        if !message.is_ping() {
            return message;
        }
    }
}

#[tokio::test]
async fn revocation_closes_idle_and_stalled_connections() {
    let mut server = Server::start(&["-db-read-age-max", "1h", "-http-stall-timeout", "1h"]).await;
    let mut idle = send_keeping_alive(&server, "/db/query", "SELECT 1").await;
    idle.read_until("[[1]]").await;
    let rows = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT zeroblob(9000) FROM c";
    let mut stalled = send_keeping_alive(&server, "/db/query", rows).await;
    stalled.read_until("values").await;
    let mut idle_socket = open_authenticated_stream(&server.node, Some("thief")).await;
    let mut stalled_socket = open_authenticated_stream(&server.node, Some("thief")).await;
    let large = make_execute_message("SELECT zeroblob(1000000)").to_string();
    for _ in 0..20 {
        stalled_socket.send(Message::text(large.clone())).await.unwrap();
    }
    let mut other_socket = open_authenticated_stream(&server.node, Some("device")).await;
    let mut renewed_socket = open_authenticated_stream(&server.node, Some("thief")).await;
    send_and_receive(&mut renewed_socket, &json!({"type": "hello", "jwt": "device"})).await;

    server.change_user("thief", None);
    let closed = read_message(&mut idle_socket).await;
    assert!(
        closed.is_close() && closed.to_string().contains("revoked"),
        "{closed:?}"
    );
    wait_for_reset(idle_socket.get_mut()).await;
    wait_for_reset(stalled_socket.get_mut()).await;
    wait_for_reset(&mut stalled.0).await;
    let ended = tokio::time::timeout(TEST_TIMEOUT, idle.0.read_to_end(&mut Vec::new())).await;
    ended.unwrap().unwrap();
    for socket in [&mut other_socket, &mut renewed_socket] {
        let response = send_and_receive(socket, &make_execute_message("SELECT 1")).await;
        assert_eq!(response.unwrap()["type"], "response_ok");
    }
}

#[tokio::test]
async fn proposed_writes_respond_before_their_connections_close() {
    let elections = ["-raft-heartbeat-timeout", "60s", "-raft-election-timeout", "60s"];
    let mut leader = Server::start(&elections).await;
    let follower = leader.start_follower(&elections).await;
    let is_voter = |response: &launcher::TestResponse| response.body.matches(r#""voter":true"#).count() == 2;
    leader.node.wait_for("/nodes", is_voter).await;
    let mut idle_socket = open_authenticated_stream(&leader.node, Some("writer")).await;
    let mut socket = open_authenticated_stream(&leader.node, Some("writer")).await;
    let insert = "INSERT INTO orders VALUES(2)";
    send_and_receive(&mut socket, &make_execute_message(insert)).await;
    follower.node.send_signal("STOP");
    let last_index = "/status?key=store.raft.last_log_index";
    let before = leader.node.get(last_index).await.body;
    let message = Message::text(make_execute_message(insert).to_string());
    socket.send(message).await.unwrap();
    let proposed = leader
        .node
        .wait_for(last_index, |response| response.body != before)
        .await;
    let mut write = leader.send("writer", "/db/execute", &json!([insert])).await;
    leader
        .node
        .wait_for(last_index, |response| response.body != proposed.body)
        .await;

    leader.change_user("writer", None);
    assert!(read_message(&mut idle_socket).await.is_close());
    follower.node.send_signal("CONT");
    write.read_until(r#""rows_affected":1"#).await;
    let response = read_message(&mut socket).await.to_string();
    assert!(response.contains(r#""affected_row_count":1"#), "{response}");
    assert!(read_message(&mut socket).await.is_close());
}

#[tokio::test]
async fn restricted_user_holds_at_most_half_of_the_connections() {
    // This memory limit allows 512 connections.
    let server = Server::start(&["-memory-limit", "64MiB"]).await;
    let mut sockets = Vec::new();
    let rejected = loop {
        let mut socket = connect_websocket(&server.node).await.unwrap();
        let response = send_and_receive(&mut socket, &json!({"type": "hello", "jwt": "thief"})).await;
        let response = response.unwrap();
        if response["type"] != "hello_ok" {
            assert!(read_message(&mut socket).await.is_close());
            break response;
        }
        sockets.push(socket);
    };
    assert_eq!(rejected["error"]["code"], "CONNECTIONS_TOO_MANY");
    assert!((100..=256).contains(&sockets.len()), "{}", sockets.len());
    let mut request = send_keeping_alive(&server, "/db/query", "SELECT 1").await;
    let mut response = String::new();
    request.0.read_to_string(&mut response).await.unwrap();
    assert!(
        response.contains(" 503 ") && response.contains("for this user"),
        "{response}"
    );
    server.node.wait_for_log("reached its connection limit").await;
    assert!(server.node.log().contains("thief"));
    assert_eq!(server.count_orders("device").await, 1);

    sockets.pop();
    let wait = Wait::start();
    while server.post("thief", "/db/query", &json!(["SELECT 1"])).await.status != 200 {
        wait.pause("the release of the connection").await;
    }
}
