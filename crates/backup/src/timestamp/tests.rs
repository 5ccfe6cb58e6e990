//! Tests the accepted timestamp formats.

use crate::archive::{format_utc, parse_time};

#[test]
fn supported_timestamp_formats_are_parsed_and_others_rejected() {
    let noon_us = 1_796_126_400_000_000;
    assert_eq!(format_utc(noon_us + 5), "2026-12-01 12:00:00.000005");
    for text in [
        "2026-12-01 12:00:00",
        "2026-12-01 12:00",
        " 2026-12-01T12:00:00.000 ",
        "2026-12-01T12:00:00Z",
        "2026-12-01 13:00:00+01:00",
        "2026-12-01 07:00:00 -05:00",
    ] {
        assert_eq!(parse_time(text), Ok(noon_us), "{text}");
    }
    assert_eq!(parse_time(&format_utc(noon_us + 5)), Ok(noon_us + 5));
    assert_eq!(parse_time("2026-12-01"), Ok(noon_us - 12 * 3_600_000_000));
    for text in ["", "yesterday", "12:00", "2026-13-01", "2026-12-01 12:00:00 CET"] {
        assert!(parse_time(text).unwrap_err().contains("write it as"), "{text}");
    }
}
