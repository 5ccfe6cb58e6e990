//! Tests the HTTP client against servers with canned responses.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpListener};
use std::time::Duration;

use super::{ClientRequest, ClientResponse, HttpConnection, SendError};

const TIMEOUT: Duration = Duration::from_secs(30);

const REQUEST: ClientRequest<'_> = ClientRequest {
    method: "POST",
    path: "/db/execute",
    body: "[]",
    headers: &[("Idempotency-Key", "k")],
};

/// Starts a server that sends the next of `responses` on each new connection and then closes the connection. Returns a
/// client for that server.
fn start_canned_server(responses: &'static [&'static str]) -> HttpConnection {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let SocketAddr::V4(address) = listener.local_addr().unwrap() else {
        unreachable!("the listener is bound to an IPv4 address")
    };
    std::thread::spawn(move || {
        for canned in responses {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = vec![0; 1000];
            let length = stream.read(&mut request).unwrap();
            let text = String::from_utf8_lossy(&request[..length]).into_owned();
            assert!(
                text.starts_with("POST /db/execute HTTP/1.1\r\n") && text.contains("Idempotency-Key: k\r\n"),
                "{text}"
            );
            stream.write_all(canned.as_bytes()).unwrap();
        }
    });
    HttpConnection::new(address, None)
}

fn send_to_canned_server(canned: &'static [&'static str]) -> Result<ClientResponse, SendError> {
    start_canned_server(canned).send(REQUEST, TIMEOUT)
}

#[test]
fn reads_fixed_length_body_and_index() {
    const RESPONSE: &str = "HTTP/1.1 200 OK\r\nX-Quorlite-Index: 17\r\ncontent-length: 5\r\n\r\nhello";
    let response = send_to_canned_server(&[RESPONSE]).unwrap();
    assert_eq!((response.status, response.index), (200, Some(17)));
    assert_eq!(response.body, b"hello");
}

#[test]
fn reads_chunked_body() {
    const RESPONSE: &str =
        "HTTP/1.1 503 No\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\nA\r\n0123456789\r\n0\r\n\r\n";
    let response = send_to_canned_server(&[RESPONSE]).unwrap();
    assert_eq!((response.status, response.index), (503, None));
    assert_eq!(response.body, b"abc0123456789");
}

#[test]
fn truncated_response_is_an_error() {
    for canned in [
        &[""],
        &["HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhel"],
        &["HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n"],
    ] {
        assert!(
            matches!(send_to_canned_server(canned), Err(SendError::NoResponse)),
            "{canned:?}"
        );
    }
}

#[test]
fn failed_connect_reports_not_sent() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    drop(listener);
    let mut connection = HttpConnection::new(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port), None);
    assert!(matches!(connection.send(REQUEST, TIMEOUT), Err(SendError::NotSent)));
}

#[test]
fn reconnects_after_server_closes_connection() {
    const RESPONSE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nx";
    let mut connection = start_canned_server(&[RESPONSE, RESPONSE]);
    assert_eq!(connection.send(REQUEST, TIMEOUT).unwrap().body, b"x");
    // Wait until the close is visible, so that the next request is certain to reconnect.
    while super::is_reusable(connection.stream.as_ref().unwrap().get_ref().socket()) {
        std::thread::yield_now();
    }
    assert_eq!(connection.send(REQUEST, TIMEOUT).unwrap().body, b"x");
}
