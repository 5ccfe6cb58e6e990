//! Tests how request bodies end: normally, with a reset, or with the stall timeout.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::Empty;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::AsyncWriteExt as _;
use tokio::sync::mpsc;

use crate::body::{BodyError, RequestBody, StallTimer};
use crate::limiter::ConnectionSlot;

const STALL_TIMEOUT: Duration = Duration::from_secs(30);

fn new_stall_timer() -> StallTimer {
    StallTimer {
        stall_max: STALL_TIMEOUT,
        waited: Duration::ZERO,
        bytes: 0,
    }
}

#[test]
fn slow_but_steady_upload_never_times_out() {
    let mut timer = new_stall_timer();
    let second = Duration::from_secs(1);
    // One gigabyte at 2 kB/s.
    for _ in 0..500_000 {
        timer.record_progress(2048, second);
        assert!(timer.time_left() >= STALL_TIMEOUT - 2 * second);
    }
}

#[test]
fn body_sent_at_one_byte_per_second_times_out() {
    let mut timer = new_stall_timer();
    let received = (0..).take_while(|_| {
        timer.record_progress(1, Duration::from_secs(1));
        !timer.time_left().is_zero()
    });
    assert_eq!(received.count(), 29);
}

/// The HTTP/2 frame types and flags that the tests send (RFC 9113, §6).
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// Encodes a frame of stream 1.
fn encode_frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
    let length = u8::try_from(payload.len()).unwrap();
    [&[0, 0, length, kind, flags, 0, 0, 0, 1], payload].concat()
}

/// Sends the beginning of an HTTP/2 request body, and sends `last_frame` after the server has read that beginning.
/// Returns the result of reading the rest of the body.
async fn read_http2_body_ending_with(last_frame: Vec<u8>) -> Result<(), BodyError> {
    let (mut client, server) = tokio::io::duplex(4096);
    let (sender, mut requests) = mpsc::unbounded_channel();
    let service = service_fn(move |request: Request<Incoming>| {
        sender.send(request).unwrap();
        std::future::pending::<Result<Response<Empty<Bytes>>, !>>()
    });
    tokio::spawn(http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(server), service));
    // The connection preface with an empty SETTINGS frame, and `POST https://h/` in HPACK.
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0".to_vec();
    let head = encode_frame(HEADERS, END_HEADERS, b"\x83\x87\x84\x01\x01h");
    let beginning = [preface, head, encode_frame(DATA, 0, b"DELETE FROM t")].concat();
    client.write_all(&beginning).await.unwrap();

    let (head, incoming) = requests.recv().await.unwrap().into_parts();
    let busy = ConnectionSlot::default().state().mark_busy();
    let mut body = RequestBody::wrap(incoming, head.version, STALL_TIMEOUT, &busy).unwrap();
    assert_eq!(body.next().await.unwrap().unwrap(), "DELETE FROM t");
    client.write_all(&last_frame).await.unwrap();
    while body.next().await?.is_some() {}
    Ok(())
}

#[tokio::test]
async fn http2_body_is_incomplete_after_a_reset_with_any_code() {
    let no_error = 0_u32;
    let cancel = 8_u32;
    for code in [no_error, cancel] {
        let result = read_http2_body_ending_with(encode_frame(RST_STREAM, 0, &code.to_be_bytes())).await;
        assert!(
            matches!(result, Err(BodyError::Reset | BodyError::Broken(_))),
            "code {code}: {result:?}"
        );
    }
}

#[tokio::test]
async fn http2_body_ends_with_data_an_empty_frame_or_trailers() {
    for last_frame in [
        encode_frame(DATA, END_STREAM, b" WHERE a = 1"),
        encode_frame(DATA, END_STREAM, b""),
        encode_frame(HEADERS, END_STREAM | END_HEADERS, b"\0\x01a\x01b"),
    ] {
        read_http2_body_ending_with(last_frame).await.unwrap();
    }
}
