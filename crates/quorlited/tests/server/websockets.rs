//! Tests that WebSockets are subject to the same limits and permissions as other connections.

use futures_util::StreamExt;
use launcher::TestServer;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use crate::support::server::temp_data_dir;
use crate::support::streams::{connect_websocket, open_authenticated_stream, send_and_receive};

/// How long a socket that never authenticates may hold a file descriptor.
const EVICTION_TIME_MAX: std::time::Duration = std::time::Duration::from_secs(30);

fn make_execute_message(sql: &str) -> Value {
    json!({"type": "request", "request_id": 1, "request": {"type": "execute", "stream_id": 1, "stmt": {"sql": sql}}})
}

#[tokio::test]
async fn unauthenticated_sockets_are_limited_and_time_out() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start_in_shell("ulimit -n 256", &[], &dir, &[]).await;
    let mut authenticated = open_authenticated_stream(&server, None).await;
    let long = json!({"type": "hello", "jwt": "x".repeat(100_000)});
    assert_eq!(
        send_and_receive(&mut connect_websocket(&server).await.unwrap(), &long).await,
        None
    );
    let mut silent = Vec::new();
    // The node has fewer file descriptors than this, so the new sockets must evict the old ones.
    for _ in 0..300 {
        let socket = tokio::time::timeout(EVICTION_TIME_MAX, connect_websocket(&server)).await;
        silent.push(socket.unwrap().unwrap());
    }
    assert!(!server.log().contains("Too many open files"), "{}", server.log());
    for mut socket in silent {
        let next = tokio::time::timeout(EVICTION_TIME_MAX, socket.next()).await.unwrap();
        assert!(
            !matches!(next, Some(Ok(Message::Text(_) | Message::Ping(_)))),
            "{next:?}"
        );
    }
    // Send and receive a value that is larger than one WebSocket frame.
    let text = "é".repeat(200_000);
    let response = send_and_receive(
        &mut authenticated,
        &make_execute_message(&format!("SELECT '{text}' AS a")),
    )
    .await
    .unwrap();
    assert_eq!(response["response"]["result"]["rows"][0][0]["value"], text);
}

#[tokio::test]
async fn revoked_token_is_rejected_on_an_open_socket() {
    let (temp_dir, dir) = temp_data_dir();
    let file = temp_dir.path().join("users.json");
    let token = "t0ken";
    let users = json!([{"username": "app", "token_hash": auth::users::hash_token(token), "perms": ["all"]}, {"username": "*", "perms": ["ready", "status"]}]);
    std::fs::write(&file, users.to_string()).unwrap();
    let server = TestServer::start(&dir, &["-auth", file.to_str().unwrap()]).await;
    let mut socket = open_authenticated_stream(&server, Some(token)).await;
    let create = make_execute_message("CREATE TABLE IF NOT EXISTS t(a)");
    assert_eq!(
        send_and_receive(&mut socket, &create).await.unwrap()["type"],
        "response_ok"
    );
    std::fs::write(&file, r#"[{"username": "*", "perms": ["ready"]}]"#).unwrap();
    server.wait_for("/status", |response| response.status == 401).await;
    assert_eq!(
        send_and_receive(&mut socket, &create).await.unwrap()["error"]["code"],
        "AUTH_JWT_INVALID"
    );
}
