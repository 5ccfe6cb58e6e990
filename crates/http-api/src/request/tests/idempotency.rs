//! Tests timestamp extraction from idempotency keys, and validation of the related headers.

use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};
use protocol::request::{ClientKey, KeyOrigin};

use crate::request::{IDEMPOTENCY_KEY_HEADER, KEY_SINCE_HEADER, key_timestamp_ms, parse_idempotency_key};

#[test]
fn timestamp_is_extracted_from_uuid_v7_and_ulid_keys() {
    for (key, ms) in [
        // The examples from RFC 9562 and the ULID specification.
        ("017F22E2-79B0-7CC3-98C4-DC0C0C07398F", Some(1_645_557_742_000)),
        ("01ARZ3NDEKTSV4RRFFQ69G5FAV", Some(1_469_922_850_259)),
        ("01arz3ndektsv4rrffq69g5fav", Some(1_469_922_850_259)),
        // UUID version 4; missing dashes; wrong variant.
        ("017F22E2-79B0-4CC3-98C4-DC0C0C07398F", None),
        ("017F22E279B07CC398C4DC0C0C07398F", None),
        ("017F22E2-79B0-7CC3-18C4-DC0C0C07398F", None),
        // Invalid character; digits only; timestamp from before ULIDs existed.
        ("01ARZ3NDEKTSV4RRFFQ69G5FAU", None),
        ("01234567890123456789012345", None),
        ("0000000000TSV4RRFFQ69G5FAV", None),
        ("order-17", None),
        ("", None),
    ] {
        assert_eq!(key_timestamp_ms(key), ms, "{key}");
    }
}

fn parse_key_headers(headers: &[(&HeaderName, &'static str)]) -> Result<Option<ClientKey>, String> {
    let value = |(name, value): &(&HeaderName, &'static str)| ((*name).clone(), HeaderValue::from_static(value));
    let headers: HeaderMap = headers.iter().map(value).collect();
    let key = parse_idempotency_key(&headers, None, || 5).map_err(|response| format!("{}", response.status))?;
    Ok(key.and_then(|key| match key.origin {
        Some(KeyOrigin::Client(key)) => Some(key),
        Some(KeyOrigin::Forward(_)) | None => None,
    }))
}

#[test]
fn key_since_header_is_parsed_and_validated() {
    let key = parse_key_headers(&[(&IDEMPOTENCY_KEY_HEADER, "k"), (&KEY_SINCE_HEADER, "17")])
        .expect("the key should be valid");
    assert_eq!(key.map(|key| (key.since_index, key.sent_us)), Some((17, 0)));
    assert_eq!(parse_key_headers(&[]), Ok(None));
    for invalid in [
        &[(&KEY_SINCE_HEADER, "17")][..],
        &[(&IDEMPOTENCY_KEY_HEADER, "k"), (&KEY_SINCE_HEADER, "-1")],
        &[(&IDEMPOTENCY_KEY_HEADER, "")],
        &[(&IDEMPOTENCY_KEY_HEADER, "k #0")],
    ] {
        assert_eq!(parse_key_headers(invalid), Err("400 Bad Request".to_owned()));
    }
}
