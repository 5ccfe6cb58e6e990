//! Tests rqlite-compatible timestamp conversion, including edge cases.

use crate::json::writer::{TimeOutOfRange, format_integer_timestamp, format_text_timestamp};

#[test]
fn converts_text_timestamps() {
    for (stored, returned) in [
        ("2031-05-06", "2031-05-06T00:00:00Z"),
        ("2031-05-06 07:08", "2031-05-06T07:08:00Z"),
        ("2031-05-06T07:08", "2031-05-06T07:08:00Z"),
        ("2031-05-06 07:08:09", "2031-05-06T07:08:09Z"),
        ("2031-05-06 07:08:09.120000", "2031-05-06T07:08:09.12Z"),
        ("2031-05-06T07:08:09Z", "2031-05-06T07:08:09Z"),
        ("2031-05-06Z", "2031-05-06T00:00:00Z"),
        ("2031-05-06 07:08:09+02:00", "2031-05-06T07:08:09+02:00"),
        ("2031-05-06T07:08:09.5-11:30", "2031-05-06T07:08:09.5-11:30"),
        ("2031-05-06 07:08:09+00:00", "2031-05-06T07:08:09Z"),
        ("2031-05-06 07:08:09.123456789123", "2031-05-06T07:08:09.123456789Z"),
        ("2031-05-06 7:08:09", "2031-05-06T07:08:09Z"),
        ("2024-02-29", "2024-02-29T00:00:00Z"),
        ("0000-01-01", "0000-01-01T00:00:00Z"),
        ("9999-12-31 23:59:59.999999999", "9999-12-31T23:59:59.999999999Z"),
    ] {
        assert_eq!(
            format_text_timestamp(stored.as_bytes()).as_deref(),
            Some(returned),
            "{stored}"
        );
    }
}

#[test]
fn unparsable_text_is_not_converted() {
    for stored in [
        "",
        "Z",
        "next tuesday",
        "2031-5-6",
        "2031-05-06 ",
        "2031-05-06 07",
        "2031-05-06 07:08:09.",
        "2031-05-06 07:08:09 +02:00",
        "2031-05-06 07:08:09+0200",
        "2031-05-06 07:08+02:00",
        "2031-13-06",
        "2031-00-06",
        "2023-02-29",
        "2031-04-31",
        "2031-05-06 24:00",
        "2031-05-06 07:60",
        "2031-05-06 07:08:60",
        "2031-05-06 07:08:09+24:00",
        "2031-05-06ZZ",
        "12031-05-06",
        "2031/05/06",
    ] {
        assert_eq!(format_text_timestamp(stored.as_bytes()), None, "{stored}");
    }
    assert_eq!(format_text_timestamp(b"\xff"), None);
}

#[test]
fn converts_integer_timestamps() {
    for (value, returned) in [
        (0, "1970-01-01T00:00:00Z"),
        (1_900_000_000, "2030-03-17T17:46:40Z"),
        (1_900_000_000_123, "2030-03-17T17:46:40.123Z"),
        (-1, "1969-12-31T23:59:59Z"),
        (-62_167_219_200, "0000-01-01T00:00:00Z"),
        (253_402_300_799, "9999-12-31T23:59:59Z"),
        (253_402_300_799_999, "9999-12-31T23:59:59.999Z"),
        (-1_000_000_000_001, "1938-04-24T22:13:19.999Z"),
        (951_782_400, "2000-02-29T00:00:00Z"),
    ] {
        assert_eq!(format_integer_timestamp(value).unwrap(), returned, "{value}");
    }
}

#[test]
fn out_of_range_years_are_errors() {
    for value in [
        1_000_000_000_000,
        253_402_300_800,
        253_402_300_800_000,
        -62_167_219_201,
        i64::MAX,
        i64::MIN,
    ] {
        assert_eq!(format_integer_timestamp(value), Err(TimeOutOfRange), "{value}");
    }
    assert_eq!(
        TimeOutOfRange.to_string(),
        "Time.MarshalText: year outside of range [0,9999]"
    );
}
