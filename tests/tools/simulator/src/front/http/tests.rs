//! Tests parsing responses in the formats that hyper writes.

use super::parse_response;

#[test]
fn parses_a_response_with_content_length() {
    let raw = b"HTTP/1.1 200 OK\r\nX-Quorlite-Index: 7\r\nX-Rqlite-Served-By: n2:4002\r\nContent-Length: 2\r\n\r\n{}";
    let response = parse_response(raw).unwrap();
    assert_eq!((response.status, response.index), (200, Some(7)));
    assert_eq!(
        (response.served_by.as_str(), &response.body[..]),
        ("n2:4002", &b"{}"[..])
    );
    assert!(parse_response(&raw[..raw.len() - 1]).is_none(), "the body is truncated");
}

#[test]
fn parses_a_chunked_response_only_if_complete() {
    let raw = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\nA\r\n0123456789\r\n0\r\n\r\n";
    assert_eq!(parse_response(raw).unwrap().body, b"abc0123456789");
    assert!(
        parse_response(&raw[..raw.len() - 5]).is_none(),
        "the final chunk is missing"
    );
}
