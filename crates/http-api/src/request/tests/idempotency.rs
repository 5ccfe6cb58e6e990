//! Tests the validation of the headers for idempotency keys.

use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};
use protocol::request::{ClientKey, KeyOrigin};

use crate::request::{IDEMPOTENCY_KEY_HEADER, KEY_SINCE_HEADER, parse_idempotency_key};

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
    assert_eq!(key.map(|key| key.since_index), Some(17));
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
