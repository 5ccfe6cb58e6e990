//! Tests that WebSockets are subject to the same limits and permissions as other connections.

use futures_util::{SinkExt, StreamExt};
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

#[tokio::test]
async fn client_learns_why_its_request_was_too_large() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-memory-limit", "128MB"]).await;
    for (message, reason) in [
        ("a".repeat(15_000_000), "needs more memory"),
        ("a".repeat(20_000_000), "exceeds the size limit"),
        (",".repeat(500_000), "needs more memory"),
    ] {
        // Like most clients, read only after the whole message has been sent.
        let mut socket = open_authenticated_stream(&server, None).await;
        socket.send(Message::text(message.as_str())).await.unwrap();
        let Some(Ok(Message::Close(Some(close)))) = socket.next().await else {
            panic!("no reason for {} bytes", message.len());
        };
        assert_eq!(u16::from(close.code), 1009);
        assert!(close.reason.contains(reason), "{close}");

        let response = server.post("/v2/pipeline", &message).await;
        assert_eq!(response.status, 413);
        assert_eq!(response.header("content-type"), Some("application/json"));
        assert_eq!(response.json()["code"], "SQLITE_TOOBIG");
        assert!(response.json()["message"].as_str().unwrap().contains("request"));
    }
}
