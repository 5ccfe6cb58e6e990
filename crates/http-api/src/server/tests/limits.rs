//! Tests connection limits with real sockets. Each address in 127.0.0.0/8 acts as a separate client.

use std::net::SocketAddr;
use std::time::Duration;

use http_wire::{Request, Response};
use service::testing::TEST_TIMEOUT;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use crate::server::{HttpListener, ShutdownHandle, shutdown_channel};
use crate::tests::TestServer;

const SLOT_COUNT: usize = 16;

fn readyz_request() -> Vec<u8> {
    Request::get("/readyz?noleader").encode()
}

/// Returns a request with an incomplete body.
fn unfinished_request() -> Vec<u8> {
    Request::post("/db/query", "[")
        .with_header("Content-Length", 100)
        .encode()
}

struct TestPort {
    address: SocketAddr,
    server: TestServer,
    _shutdown: ShutdownHandle,
}

impl TestPort {
    async fn open(stall_max: Duration) -> Self {
        let server = TestServer::start_leader_with(|_, service| service.reads.stall_timeout = stall_max).await;
        Self::open_for(server).await
    }

    async fn open_for(server: TestServer) -> Self {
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

    /// Connects from 127.0.0.`client` and sends `bytes`.
    async fn connect_and_send(&self, client: u8, bytes: &[u8]) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, client], 0).into()).unwrap();
        let mut stream = socket.connect(self.address).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        stream
    }

    /// Waits until `count` requests have reached their endpoint and are waiting for the rest of their body.
    async fn wait_for_partial_bodies(&self, count: usize) {
        let metrics = &self.server.api.ingress.metrics;
        let queries = || metrics.value("quorlite_http_requests_total", &[("path", "/db/query")]);
        self.server.wait_until(|_| queries() == Some(count as u64)).await;
    }

    /// Sends a request and waits for the response, which leaves the connection idle.
    async fn open_idle_connection(&self, client: u8) -> TcpStream {
        let mut stream = self.connect_and_send(client, &readyz_request()).await;
        assert_eq!(read_status(&mut stream).await, Some(200));
        stream
    }
}

/// Returns the status of the next response, or `None` if the connection closes.
async fn read_status(stream: &mut TcpStream) -> Option<u16> {
    let response = timeout(TEST_TIMEOUT, Response::read_async(stream)).await.unwrap();
    response.ok().map(|response| response.status)
}

/// Checks whether the connection still serves requests.
async fn is_open(stream: &mut TcpStream) -> bool {
    stream.write_all(&readyz_request()).await.is_ok() && read_status(stream).await == Some(200)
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
            port.connect_and_send(2 + u8::try_from(slot % 2).unwrap(), &unfinished_request())
                .await,
        );
    }
    port.wait_for_partial_bodies(SLOT_COUNT).await;
    let mut rejected = port.connect_and_send(9, &readyz_request()).await;
    assert_eq!(read_status(&mut rejected).await, Some(503));
    for stream in &mut busy {
        let rest = format!("{}]", " ".repeat(98));
        stream.write_all(rest.as_bytes()).await.unwrap();
        // The completed body is an empty statement list, which is invalid. Receiving status 400 shows that the
        // connection was not evicted.
        assert_eq!(read_status(stream).await, Some(400));
    }
}

#[tokio::test]
async fn one_client_cannot_take_all_slots() {
    let port = TestPort::open(TEST_TIMEOUT).await;
    let mut busy = Vec::new();
    for count in 1..=SLOT_COUNT - SLOT_COUNT / 8 {
        busy.push(port.connect_and_send(2, &unfinished_request()).await);
        port.wait_for_partial_bodies(count).await;
    }
    assert_eq!(
        read_status(&mut port.connect_and_send(2, &readyz_request()).await).await,
        Some(503)
    );
    assert_eq!(
        read_status(&mut port.connect_and_send(3, &readyz_request()).await).await,
        Some(200)
    );
}

#[tokio::test]
async fn stalled_request_headers_and_bodies_time_out() {
    let port = TestPort::open(Duration::from_secs(1)).await;
    let mut head = port
        .connect_and_send(2, readyz_request().strip_suffix(b"\r\n\r\n").unwrap())
        .await;
    let mut body = port.connect_and_send(2, &unfinished_request()).await;
    let mut idle = port.open_idle_connection(2).await;
    assert_eq!(read_status(&mut head).await, None);
    assert_eq!(read_status(&mut body).await, Some(408));
    assert!(is_open(&mut idle).await);
}

#[tokio::test]
async fn connection_closes_after_a_large_head() {
    let port = TestPort::open(TEST_TIMEOUT).await;
    // Leading whitespace occupies the connection's buffer, but is not part of the parsed value.
    for padding in ["x", " "] {
        for (bytes, stays_open) in [(16_000, true), (17_000, false), (1_040_000, false)] {
            let request = Request::get("/readyz").with_header("X", padding.repeat(bytes));
            let mut stream = port.connect_and_send(2, &request.encode()).await;
            assert_eq!(read_status(&mut stream).await, Some(200));
            assert_eq!(is_open(&mut stream).await, stays_open, "{bytes} bytes of {padding:?}");
        }
    }
}

#[tokio::test]
async fn large_body_does_not_count_as_a_large_head() {
    let port = TestPort::open(TEST_TIMEOUT).await;
    let body = format!("[\"SELECT 1\"{}]", " ".repeat(200_000));
    for (target, status) in [("/db/query", 200), ("/nowhere", 404)] {
        let mut stream = port
            .connect_and_send(2, &Request::post(target, body.clone()).encode())
            .await;
        assert_eq!(read_status(&mut stream).await, Some(status));
        assert!(is_open(&mut stream).await && is_open(&mut stream).await, "{target}");
    }
}

#[tokio::test]
async fn url_parameters_are_limited() {
    let server = TestServer::with_unopened_store();
    for (count, status) in [(100, 200), (101, 400)] {
        assert_eq!(
            server.get(&format!("/health?{}", "a&".repeat(count))).await.status,
            status
        );
    }
}

#[tokio::test]
async fn anonymous_flood_does_not_displace_a_user_with_the_same_address() {
    let users = r#"[{"username":"ada","password":"s3cret","perms":["all"]}]"#;
    let port = TestPort::open_for(TestServer::with_users(users)).await;
    let request = Request::get("/status")
        .with_header("Authorization", "Basic YWRhOnMzY3JldA==")
        .encode();
    let mut old = port.connect_and_send(2, &request).await;
    assert_eq!(read_status(&mut old).await, Some(200));
    let mut flood = Vec::new();
    for _ in 0..2 * SLOT_COUNT {
        // The connection stays busy, because the node waits for the rest of the body.
        let mut stream = port.connect_and_send(2, &unfinished_request()).await;
        assert_eq!(read_status(&mut stream).await, Some(401));
        flood.push(stream);
    }
    old.write_all(&request).await.unwrap();
    assert_eq!(read_status(&mut old).await, Some(200));
    assert_eq!(
        read_status(&mut port.connect_and_send(2, &request).await).await,
        Some(200)
    );
}
