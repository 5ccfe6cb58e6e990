//! Tests that rejected uploads are drained.

use http_wire::Request;
use tokio::net::TcpStream;

use crate::tests::TestServer;

/// A body size that exceeds the socket buffers of both ends together, so that sending blocks unless the server reads.
const BODY_BYTES: usize = 64 * 1024 * 1024;

/// Sends the whole body before reading the response, as simple clients do.
async fn send_then_read(server: &TestServer, target: &str, first: &[u8]) -> String {
    let socket = TcpStream::connect(server.address().await).await.unwrap();
    let mut body = first.to_vec();
    body.resize(BODY_BYTES, b' ');
    let response = Request::post(target, body).send_on_async(socket).await.unwrap();
    response.text().into_owned()
}

#[tokio::test]
async fn rejected_upload_is_drained_so_the_client_receives_the_error() {
    let server = TestServer::start_leader().await;
    let response = send_then_read(&server, "/db/load", b"SELECT '\xff'").await;
    assert!(response.contains("string field contains invalid UTF-8"), "{response}");
    let leaderless = TestServer::without_leader().await;
    let response = send_then_read(&leaderless, "/boot", b"SQLite format 3\0").await;
    assert!(response.ends_with("not leader\n"), "{response}");
    let response = send_then_read(&leaderless, "/db/load", b"SELECT 1").await;
    assert!(response.ends_with("leader not found\n"), "{response}");
}
