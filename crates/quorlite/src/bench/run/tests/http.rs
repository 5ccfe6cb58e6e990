//! Tests request serialization and response decoding, for each way of delimiting the body and for input that is split
//! at any byte.

use super::super::*;

const CHUNKED_RESPONSE: &str =
    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n7;ext=1\r\n, world\r\n0\r\n\r\n";
const FIXED_LENGTH_RESPONSE: &str =
    "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 16\r\nX-A: b: c\r\n\r\nleader not found";

/// Feeds `text` to a decoder in two reads, split at offset `split`. Returns the decoder and the unconsumed bytes.
fn decode_in_two_reads(text: &str, split: usize) -> Result<(ResponseDecoder, Vec<u8>), BenchFailure> {
    let mut decoder = ResponseDecoder::new();
    let mut input = Vec::new();
    for part in [&text.as_bytes()[..split], &text.as_bytes()[split..]] {
        input.extend_from_slice(part);
        let used = decoder.feed(&input)?;
        input.drain(..used);
    }
    Ok((decoder, input))
}

#[test]
fn request_serialization_overwrites_the_buffer() {
    let mut out = b"left over".to_vec();
    BenchRequest {
        path: "/db/execute?queue",
        body: b"[1]".to_vec(),
    }
    .serialize("127.0.0.1:4001", "Authorization: a\r\n", &mut out);
    assert_eq!(
        String::from_utf8(out).unwrap(),
        "POST /db/execute?queue HTTP/1.1\r\nHost: 127.0.0.1:4001\r\nAuthorization: a\r\nContent-Type: application/json\r\nContent-Length: 3\r\n\r\n[1]"
    );
}

#[test]
fn responses_decode_at_every_split_point() {
    for (text, status, body) in [
        (CHUNKED_RESPONSE, 200, "hello, world"),
        (FIXED_LENGTH_RESPONSE, 503, "leader not found"),
    ] {
        for split in 0..=text.len() {
            let (decoder, rest) = decode_in_two_reads(text, split).unwrap();
            assert!(decoder.is_done() && rest.is_empty(), "{text:?} split at {split}");
            assert_eq!(
                (decoder.status(), decoder.body()),
                (status, body.as_bytes()),
                "{text:?} split at {split}"
            );
            assert!(!decoder.will_close());
        }
    }
}

#[test]
fn trailing_bytes_belong_to_the_next_response() {
    let two = format!("{FIXED_LENGTH_RESPONSE}{CHUNKED_RESPONSE}");
    let (mut decoder, mut rest) = decode_in_two_reads(&two, 10).unwrap();
    assert_eq!(rest, CHUNKED_RESPONSE.as_bytes());
    decoder.reset();
    let used = decoder.feed(&rest).unwrap();
    rest.drain(..used);
    assert_eq!((decoder.body(), rest.len()), (&b"hello, world"[..], 0));
}

#[test]
fn decodes_trailers_empty_bodies_and_interim_responses() {
    let trailer = "HTTP/1.1 200 OK\r\ntransfer-encoding: Chunked\r\n\r\n1\r\nx\r\n0\r\nX-Sum: 1\r\n\r\n";
    let empty = "HTTP/1.1 204 No Content\r\n\r\n";
    let interim = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    for (text, status, body, closes) in [
        (trailer, 200, "x", false),
        (empty, 204, "", false),
        (interim, 200, "", true),
    ] {
        let (decoder, rest) = decode_in_two_reads(text, 3).unwrap();
        assert!(decoder.is_done() && rest.is_empty(), "{text:?}");
        assert_eq!(
            (decoder.status(), decoder.body(), decoder.will_close()),
            (status, body.as_bytes(), closes)
        );
    }
}

#[test]
fn response_without_length_ends_at_eof() {
    let (mut decoder, _) = decode_in_two_reads("HTTP/1.0 200 OK\r\n\r\npartial", 20).unwrap();
    assert!(!decoder.is_done());
    decoder.handle_end_of_stream().unwrap();
    assert_eq!((decoder.body(), decoder.will_close()), (&b"partial"[..], true));
}

#[test]
fn eof_inside_a_response_is_a_lost_connection() {
    for split in [0, 5, FIXED_LENGTH_RESPONSE.len() - 1] {
        let mut decoder = ResponseDecoder::new();
        decoder.feed(&FIXED_LENGTH_RESPONSE.as_bytes()[..split]).unwrap();
        assert!(
            matches!(decoder.handle_end_of_stream(), Err(BenchFailure::ConnectionLost(_))),
            "split at {split}"
        );
    }
    let mut decoder = ResponseDecoder::new();
    decoder
        .feed(&CHUNKED_RESPONSE.as_bytes()[..CHUNKED_RESPONSE.len() - 2])
        .unwrap();
    assert!(matches!(
        decoder.handle_end_of_stream(),
        Err(BenchFailure::ConnectionLost(_))
    ));
}

#[test]
fn invalid_http_is_rejected() {
    for text in [
        "SSH-2.0-OpenSSH\r\n\r\n",
        "HTTP/1.1 abc\r\n\r\n",
        "HTTP/2 200\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n",
        "HTTP/1.1 200 OK\r\nno colon\r\n\r\n",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
    ] {
        assert!(
            matches!(decode_in_two_reads(text, text.len()), Err(BenchFailure::Protocol(_))),
            "{text:?}"
        );
    }
    let oversized = "x".repeat(HEAD_BYTES_MAX + 1);
    assert!(matches!(
        decode_in_two_reads(&oversized, 1),
        Err(BenchFailure::Protocol(_))
    ));
}
