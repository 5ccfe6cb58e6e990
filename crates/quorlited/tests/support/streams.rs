//! Clients for the streaming endpoints: JSON lines and libSQL's WebSockets.

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use http_body_util::{BodyExt, Empty};
use hyper::Request;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use launcher::TestServer;
use serde_json::{Value, json};
use test_wait::TEST_TIMEOUT;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

/// Reads a stream of JSON lines.
pub struct JsonLineStream {
    body: Incoming,
    rest: Vec<u8>,
    has_begun: bool,
}

impl JsonLineStream {
    pub async fn open(server: &TestServer, target: &str) -> Self {
        let socket = TcpStream::connect(&server.http).await.unwrap();
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(socket))
            .await
            .unwrap();
        tokio::spawn(connection);
        let request = Request::get(target)
            .header("host", &server.http)
            .body(Empty::<Bytes>::new());
        let response = sender.send_request(request.unwrap()).await.unwrap();
        assert_eq!(response.status(), 200, "{target}");
        // Keep the sender alive, because dropping it closes the connection.
        tokio::spawn(async move {
            std::future::pending::<()>().await;
            drop(sender);
        });
        Self {
            body: response.into_body(),
            rest: Vec::new(),
            has_begun: false,
        }
    }

    /// Waits until the server ends the stream, and returns what has not been read yet.
    pub async fn read_to_end(mut self) -> String {
        let collected = tokio::time::timeout(TEST_TIMEOUT, self.body.collect()).await.unwrap();
        self.rest.extend_from_slice(&collected.unwrap().to_bytes());
        String::from_utf8(self.rest).unwrap()
    }

    /// Returns the next message. Skips all heartbeats except a change feed's first, because they depend on timing.
    pub async fn next(&mut self) -> Value {
        let deadline = tokio::time::Instant::now() + TEST_TIMEOUT;
        loop {
            if let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.rest.drain(..=end).collect();
                if line.len() > 1 {
                    let message: Value = serde_json::from_slice(&line).unwrap();
                    if !std::mem::replace(&mut self.has_begun, true) || message.get("through").is_none() {
                        return message;
                    }
                }
                continue;
            }
            let frame = tokio::time::timeout_at(deadline, self.body.frame()).await.unwrap();
            let frame = frame.unwrap().unwrap();
            self.rest.extend_from_slice(&frame.into_data().unwrap());
        }
    }
}

pub type Socket = WebSocketStream<TcpStream>;

pub async fn connect_websocket(server: &TestServer) -> Option<Socket> {
    let socket = TcpStream::connect(&server.http).await.unwrap();
    let connected = client_async(format!("ws://{}/", server.http), socket).await;
    connected.ok().map(|(socket, _)| socket)
}

/// Sends a message and returns the response, or `None` if the server closes the socket or does not respond with JSON.
pub async fn send_and_receive(socket: &mut Socket, message: &Value) -> Option<Value> {
    socket.send(Message::text(message.to_string())).await.ok()?;
    loop {
        let response = socket.next().await?.ok()?;
        if !response.is_ping() {
            return serde_json::from_str(response.to_text().ok()?).ok();
        }
    }
}

/// Opens a WebSocket, authenticates with `token`, and opens libSQL stream 1.
pub async fn open_authenticated_stream(server: &TestServer, token: Option<&str>) -> Socket {
    let mut socket = connect_websocket(server).await.unwrap();
    let hello = send_and_receive(&mut socket, &json!({"type": "hello", "jwt": token})).await;
    assert_eq!(hello.unwrap()["type"], "hello_ok");
    let open = json!({"type": "request", "request_id": 0, "request": {"type": "open_stream", "stream_id": 1}});
    send_and_receive(&mut socket, &open).await.unwrap();
    socket
}
