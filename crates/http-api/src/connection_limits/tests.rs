//! Tests connection limits with real sockets. Each address in 127.0.0.0/8 acts as a separate client.

use std::net::SocketAddr;
use std::time::Duration;

use service::testing::TEST_TIMEOUT;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use crate::server::{HttpListener, ShutdownHandle, shutdown_channel};
use crate::tests::TestServer;

const SLOT_COUNT: usize = 16;

const READYZ_REQUEST: &str = "GET /readyz?noleader HTTP/1.1\r\nHost: here\r\n\r\n";

/// A request with an incomplete body.
const UNFINISHED_REQUEST: &str = "POST /db/query HTTP/1.1\r\nHost: here\r\nContent-Length: 100\r\n\r\n[";

struct TestPort {
    address: SocketAddr,
    server: TestServer,
    _shutdown: ShutdownHandle,
}

impl TestPort {
    async fn open(stall_max: Duration) -> Self {
        let server = TestServer::start_leader_with(|_, service| service.reads.stall_timeout = stall_max).await;
        let listener = HttpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (shutdown, stop) = shutdown_channel();
        let api = server.api.clone();
        tokio::spawn(listener.with_connections_max(SLOT_COUNT).serve(api, stop));
        Self {
            address,
            server,
            _shutdown: shutdown,
        }
    }

    /// Connects from 127.0.0.`client` and sends `text`.
    async fn connect_and_send(&self, client: u8, text: &str) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, client], 0).into()).unwrap();
        let mut stream = socket.connect(self.address).await.unwrap();
        stream.write_all(text.as_bytes()).await.unwrap();
        stream
    }

    /// Waits until `count` requests have reached their endpoint and are waiting for the rest of their body.
    async fn wait_for_partial_bodies(&self, count: usize) {
        let queries = &self.server.api.service.counters().requests.queries;
        self.server
            .wait_until(|_| queries.load(std::sync::atomic::Ordering::Relaxed) == count as u64)
            .await;
    }

    /// Sends a request and waits for the response, which leaves the connection idle.
    async fn open_idle_connection(&self, client: u8) -> TcpStream {
        let mut stream = self.connect_and_send(client, READYZ_REQUEST).await;
        assert!(responds_with(&mut stream, "200").await);
        stream
    }
}

/// Checks whether the next response has `status`. Returns false if the connection closes.
async fn responds_with(stream: &mut TcpStream, status: &str) -> bool {
    let mut response = [0; 2048];
    let count = timeout(TEST_TIMEOUT, stream.read(&mut response))
        .await
        .unwrap()
        .unwrap_or(0);
    let response = String::from_utf8_lossy(&response[..count]);
    response.starts_with(&format!("HTTP/1.1 {status}"))
}

/// Checks whether the connection still serves requests.
async fn is_open(stream: &mut TcpStream) -> bool {
    stream.write_all(READYZ_REQUEST.as_bytes()).await.is_ok() && responds_with(stream, "200").await
}

#[tokio::test]
async fn eviction_targets_the_client_with_the_most_connections() {
    let port = TestPort::open(TEST_TIMEOUT).await;
    let mut many = Vec::new();
    for _ in 0..10 {
        many.push(port.open_idle_connection(2).await);
    }
    let mut few = Vec::new();
    for _ in 10..SLOT_COUNT {
        few.push(port.open_idle_connection(3).await);
    }
    let mut others = Vec::new();
    for client in 4..8 {
        others.push(port.open_idle_connection(client).await);
    }
    for stream in few.iter_mut().chain(&mut others) {
        assert!(is_open(stream).await);
    }
    let mut open = 0;
    for stream in &mut many {
        open += usize::from(is_open(stream).await);
    }
    assert_eq!(open, 6);
}

#[tokio::test]
async fn busy_connection_is_not_evicted() {
    let port = TestPort::open(TEST_TIMEOUT).await;
    let mut busy = Vec::new();
    for slot in 0..SLOT_COUNT {
        busy.push(
            port.connect_and_send(2 + u8::try_from(slot % 2).unwrap(), UNFINISHED_REQUEST)
                .await,
        );
    }
    port.wait_for_partial_bodies(SLOT_COUNT).await;
    let mut rejected = port.connect_and_send(9, READYZ_REQUEST).await;
    assert!(responds_with(&mut rejected, "503").await);
    for stream in &mut busy {
        let rest = format!("{}]", " ".repeat(98));
        stream.write_all(rest.as_bytes()).await.unwrap();
        // The completed body is an empty statement list, which is invalid. Receiving status 400 shows that the
        // connection was not evicted.
        assert!(responds_with(stream, "400").await);
    }
}

#[tokio::test]
async fn one_client_cannot_take_all_slots() {
    let port = TestPort::open(TEST_TIMEOUT).await;
    let mut busy = Vec::new();
    for count in 1..=SLOT_COUNT - SLOT_COUNT / 8 {
        busy.push(port.connect_and_send(2, UNFINISHED_REQUEST).await);
        port.wait_for_partial_bodies(count).await;
    }
    assert!(responds_with(&mut port.connect_and_send(2, READYZ_REQUEST).await, "503").await);
    assert!(responds_with(&mut port.connect_and_send(3, READYZ_REQUEST).await, "200").await);
}

#[tokio::test]
async fn stalled_request_headers_and_bodies_time_out() {
    let port = TestPort::open(Duration::from_secs(1)).await;
    let mut head = port.connect_and_send(2, "GET /readyz HTTP/1.1\r\nHost: he").await;
    let mut body = port.connect_and_send(2, UNFINISHED_REQUEST).await;
    let mut idle = port.open_idle_connection(2).await;
    assert!(!responds_with(&mut head, "").await);
    assert!(responds_with(&mut body, "408").await);
    assert!(is_open(&mut idle).await);
}
