//! Tests extracting the key from a request body.

use super::parse_last_number;

#[test]
fn last_number_in_the_request_body_is_parsed_as_the_key() {
    assert_eq!(parse_last_number(br#"[["SELECT v FROM t1 WHERE k=?",4711]]"#), 4711);
    assert_eq!(parse_last_number(b"7"), 7);
    assert_eq!(parse_last_number(b"none"), 0);
}
