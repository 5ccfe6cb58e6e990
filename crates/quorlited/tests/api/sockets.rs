//! WebSockets are held to the same limits and permissions as other connections.

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::server::{PATIENCE, Server, folder};
use crate::users::quorlited;

type Socket = WebSocketStream<TcpStream>;

async fn connect(server: &Server) -> Option<Socket> {
    let socket = TcpStream::connect(&server.http).await.unwrap();
    let connected = client_async(format!("ws://{}/", server.http), socket).await;
    connected.ok().map(|(socket, _)| socket)
}

/// Sends a message, and returns the answer; `None` if the socket is closed instead.
async fn ask(socket: &mut Socket, message: &Value) -> Option<Value> {
    socket.send(Message::text(message.to_string())).await.ok()?;
    let answer = socket.next().await?.ok()?;
    serde_json::from_str(answer.to_text().ok()?).ok()
}

/// Logs in, and opens stream 1.
async fn log_in(server: &Server, token: Option<&str>) -> Socket {
    let mut socket = connect(server).await.unwrap();
    let hello = ask(&mut socket, &json!({"type": "hello", "jwt": token})).await;
    assert_eq!(hello.unwrap()["type"], "hello_ok");
    let open = json!({"type": "request", "request_id": 0, "request": {"type": "open_stream", "stream_id": 1}});
    ask(&mut socket, &open).await.unwrap();
    socket
}

fn execute(sql: &str) -> Value {
    json!({"type": "request", "request_id": 1, "request": {"type": "execute", "stream_id": 1, "stmt": {"sql": sql}}})
}

#[tokio::test]
async fn sockets_that_do_not_log_in_take_no_more_than_their_places_and_not_for_long() {
    let (_held, dir) = folder();
    let server = Server::start_after("ulimit -n 256", &[], &dir, &[]).await;
    let mut honest = log_in(&server, None).await;
    let long = json!({"type": "hello", "jwt": "x".repeat(100_000)});
    assert_eq!(ask(&mut connect(&server).await.unwrap(), &long).await, None);
    let mut silent = Vec::new();
    while let Some(socket) = tokio::time::timeout(PATIENCE, connect(&server)).await.unwrap() {
        silent.push(socket);
    }
    assert!(!server.log().contains("Too many open files"), "{}", server.log());
    for mut socket in silent {
        let next = tokio::time::timeout(PATIENCE, socket.next()).await.unwrap();
        assert!(
            !matches!(next, Some(Ok(Message::Text(_) | Message::Ping(_)))),
            "{next:?}"
        );
    }
    // Longer than a frame, in both directions.
    let text = "é".repeat(200_000);
    let answer = ask(&mut honest, &execute(&format!("SELECT '{text}' AS a")))
        .await
        .unwrap();
    assert_eq!(answer["response"]["result"]["rows"][0][0]["value"], text);
}

#[tokio::test]
async fn a_token_that_is_withdrawn_ends_on_an_open_socket_too() {
    let (held, dir) = folder();
    let file = held.path().join("users.json");
    let made = quorlited("token", "");
    let word = |name| made.lines().find_map(|line| line.strip_prefix(name)).unwrap().trim();
    let token = word("token ");
    let users = json!([{"username": "app", "token_hash": word("token_hash "), "perms": ["all"]}, {"username": "*", "perms": ["ready", "status"]}]);
    std::fs::write(&file, users.to_string()).unwrap();
    let server = Server::start(&dir, &["-auth", file.to_str().unwrap()]).await;
    let mut socket = log_in(&server, Some(token)).await;
    let create = execute("CREATE TABLE IF NOT EXISTS t(a)");
    assert_eq!(ask(&mut socket, &create).await.unwrap()["type"], "response_ok");
    std::fs::write(&file, r#"[{"username": "*", "perms": ["ready"]}]"#).unwrap();
    server.until("/status", |answer| answer.status == 401).await;
    assert_eq!(
        ask(&mut socket, &create).await.unwrap()["error"]["code"],
        "AUTH_JWT_INVALID"
    );
}
