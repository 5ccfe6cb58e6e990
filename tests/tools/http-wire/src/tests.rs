//! Tests the encoding of requests, and where a response ends.

use std::io::{self, Read as _};

use tokio::io::AsyncWriteExt as _;

use crate::{Request, Response};

const WITH_LENGTH: &str = "HTTP/1.1 200 OK\r\nX-Quorlite-Index: 17\r\ncontent-length: 5\r\n\r\nhello";
const CHUNKED: &str = "HTTP/1.1 503 No\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\nA\r\n0123456789\r\n0\r\n\r\n";

/// Sends `request` to a server that responds with `canned` and closes the connection.
async fn send_to_canned_server(request: Request, canned: &str) -> io::Result<Response> {
    let (client, mut server) = tokio::io::duplex(4096);
    let serve = async move {
        let received = Request::read_async(&mut server).await.unwrap();
        assert_eq!(received.headers.get("connection"), Some("close"));
        server.write_all(canned.as_bytes()).await.unwrap();
    };
    tokio::join!(request.send_on_async(client), serve).0
}

#[test]
fn only_missing_headers_are_added_to_a_request() {
    assert_eq!(
        Request::get("//a?b").encode(),
        b"GET //a?b HTTP/1.1\r\nHost: localhost\r\n\r\n"
    );
    let partial = Request::post("/", "[").with_headers([("host", "n"), ("content-length", "9")]);
    assert_eq!(
        partial.encode(),
        b"POST / HTTP/1.1\r\nhost: n\r\ncontent-length: 9\r\n\r\n["
    );
}

#[test]
fn reads_consecutive_requests() {
    let bytes = [Request::post("/a", "[]").encode(), Request::get("/b").encode()].concat();
    let stream = &mut bytes.as_slice();
    let first = Request::read(stream).unwrap();
    let second = Request::read(stream).unwrap();
    assert_eq!(
        (&*first.method, &*first.target, &*first.body),
        ("POST", "/a", &b"[]"[..])
    );
    assert_eq!((&*second.method, &*second.target), ("GET", "/b"));
    assert_eq!(Request::read(stream).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
}

#[test]
fn reads_consecutive_responses_with_each_kind_of_body() {
    let text = format!("{WITH_LENGTH}{CHUNKED}HTTP/1.1 204 No Content\r\n\r\nHTTP/1.0 200 OK\r\n\r\nrest");
    let stream = &mut text.as_bytes();
    let responses = [(); 4].map(|()| Response::read(stream).unwrap());
    assert_eq!(responses[0].headers.get("x-quorlite-index"), Some("17"));
    assert_eq!(
        responses.map(|response| response.to_string()),
        ["200 hello", "503 abc0123456789", "204 ", "200 rest"]
    );
}

#[test]
fn every_truncated_response_is_an_error() {
    for text in [WITH_LENGTH, CHUNKED] {
        for length in 0..text.len() {
            let error = Response::read(&mut &text.as_bytes()[..length]).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof, "{:?}", &text[..length]);
        }
    }
}

#[test]
fn chunk_is_available_before_the_next_one_arrives() {
    let stream = &mut CHUNKED.split_once("\r\nA").unwrap().0.as_bytes();
    let head = Response::read_head(stream).unwrap();
    let mut buffer = [0; 100];
    let count = head.body_reader(stream).unwrap().read(&mut buffer).unwrap();
    assert_eq!(&buffer[..count], b"abc");
}

#[tokio::test]
async fn bytes_after_the_last_response_are_an_error() {
    let get = || Request::get("/");
    let head = || Request::new("HEAD", "/", "");
    let without_body = WITH_LENGTH.strip_suffix("hello").unwrap();
    assert!(send_to_canned_server(get(), WITH_LENGTH).await.is_ok());
    assert!(send_to_canned_server(get(), &format!("{WITH_LENGTH}!")).await.is_err());
    assert!(send_to_canned_server(head(), without_body).await.is_ok());
    assert!(send_to_canned_server(head(), WITH_LENGTH).await.is_err());
}
