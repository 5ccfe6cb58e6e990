//! Tests the HTTP client against servers with canned responses.

use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpListener};
use std::time::{Duration, Instant};

use http_wire::{Request, Response};

use super::{HttpConnection, SendError};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Starts a server that sends the next of `responses` on each new connection and then closes the connection. Returns a
/// client for that server.
fn start_canned_server(responses: Vec<Vec<u8>>) -> HttpConnection {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let SocketAddr::V4(address) = listener.local_addr().unwrap() else {
        unreachable!("the listener is bound to an IPv4 address")
    };
    std::thread::spawn(move || {
        for canned in responses {
            let (mut stream, _) = listener.accept().unwrap();
            Request::read(&mut stream).unwrap();
            stream.write_all(&canned).unwrap();
        }
    });
    HttpConnection::new(address, None)
}

#[test]
fn truncated_response_reports_no_response() {
    let mut connection = start_canned_server(vec![Vec::new(), Response::new(200, "hello").encode_head()]);
    for _ in 0..2 {
        assert!(matches!(
            connection.send(Request::get("/"), TIMEOUT),
            Err(SendError::NoResponse)
        ));
    }
}

#[test]
fn stream_passes_only_complete_lines() {
    let mut connection = start_canned_server(vec![Response::new(200, "one\n\ntwo\nthr").encode()]);
    let mut lines = Vec::new();
    connection.stream_lines("/", Instant::now() + TIMEOUT, |line| {
        lines.push(line.to_vec());
        true
    });
    assert_eq!(lines, [b"one\n", b"two\n"]);
}

#[test]
fn failed_connect_reports_not_sent() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    drop(listener);
    let mut connection = HttpConnection::new(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port), None);
    assert!(matches!(
        connection.send(Request::get("/"), TIMEOUT),
        Err(SendError::NotSent)
    ));
}

#[test]
fn reconnects_after_server_closes_connection() {
    let mut connection = start_canned_server(vec![Response::new(200, "x").encode(); 2]);
    assert_eq!(connection.send(Request::get("/"), TIMEOUT).unwrap().body, b"x");
    // Wait until the close is visible, so that the next request is certain to reconnect.
    while super::is_reusable(connection.stream.as_ref().unwrap().socket()) {
        std::thread::yield_now();
    }
    assert_eq!(connection.send(Request::get("/"), TIMEOUT).unwrap().body, b"x");
}
