//! Tests the accepted timestamp formats.

use crate::timestamp::{format_rfc3339, format_utc, now_us, parse_time};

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
    assert_eq!(parse_time(&format_rfc3339(noon_us + 5)), Ok(noon_us + 5));
    assert_eq!(parse_time("2026-12-01"), Ok(noon_us - 12 * 3_600_000_000));
    for text in [
        "",
        "ago",
        "10 ago",
        "-1h ago",
        "10m",
        "yesterday",
        "12:00",
        "2026-13-01",
        "2026-12-01 12:00:00 CET",
    ] {
        assert!(parse_time(text).unwrap_err().contains("write it as"), "{text}");
    }
}

#[test]
fn relative_times_count_back_from_now() {
    for (text, minutes) in [
        ("10m ago", 10),
        ("10 minutes ago", 10),
        ("2h30m ago", 150),
        ("1.5h ago", 90),
        ("3d ago", 4320),
    ] {
        let before_us = now_us();
        let time_us = parse_time(text).unwrap() + minutes * 60_000_000;
        assert!((before_us..=now_us()).contains(&time_us), "{text}");
    }
}

#[test]
fn offset_may_omit_its_colon_and_the_year_may_end() {
    let parse = |text| super::parse_time(text).unwrap();
    assert_eq!(parse("2027-01-09 22:52:41 +0100"), parse("2027-01-09T21:52:41Z"));
    assert_eq!(parse("9999-12-31T23:59:59Z"), 253_402_300_799_000_000);
}
