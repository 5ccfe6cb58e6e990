//! Tests chunked uploads: draining rejected bodies and validating UTF-8 across chunks.

use http_wire::Request;
use tokio::net::TcpStream;

use crate::request::Utf8Validator;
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

#[test]
fn utf8_character_may_span_chunks() {
    let text = "aé€😀z".as_bytes();
    for split in 0..=text.len() {
        for second in split..=text.len() {
            let mut utf8 = Utf8Validator::default();
            for chunk in [&text[..split], &text[split..second], &text[second..]] {
                assert!(utf8.validate(chunk));
            }
            assert!(utf8.is_complete());
        }
    }
    for bad in [&b"\xff"[..], b"\xc3\x28", b"\xe2\x82\x28"] {
        for split in 0..=bad.len() {
            let mut utf8 = Utf8Validator::default();
            assert!(!(utf8.validate(&bad[..split]) && utf8.validate(&bad[split..])));
        }
    }
    let mut truncated = Utf8Validator::default();
    assert!(truncated.validate(b"\xe2\x82") && !truncated.is_complete());
}
