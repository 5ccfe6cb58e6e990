//! Table-driven tests for parsing and formatting durations.

use super::{format_ns, parse_ns};

#[test]
fn parses_valid_durations() {
    let table = [
        ("0", 0),
        ("+0", 0),
        ("-0", 0),
        ("0s", 0),
        ("300ms", 300_000_000),
        ("1.5h", 5_400_000_000_000),
        ("2m30s", 150_000_000_000),
        ("-1.5s", -1_500_000_000),
        ("+5s", 5_000_000_000),
        ("1h30m", 5_400_000_000_000),
        (".5s", 500_000_000),
        ("1.s", 1_000_000_000),
        ("1us", 1_000),
        ("1\u{b5}s", 1_000),
        ("1\u{3bc}s", 1_000),
        ("7ns", 7),
        ("0.3333333333333333333h", 1_200_000_000_000),
        ("0.18446744073709551616h", 664_082_786_653),
        ("9223372036854775807ns", i64::MAX),
        ("-9223372036854775808ns", i64::MIN),
    ];
    for (text, ns) in table {
        assert_eq!(parse_ns(text), Some(ns), "{text:?}");
    }
}

#[test]
fn rejects_invalid_durations() {
    for text in [
        "",
        "5",
        "1d",
        "-",
        "+",
        ".",
        ".s",
        "s",
        "1",
        "3000000h",
        "9223372036854775808ns",
        "1s ",
        " 1s",
        "1ss",
        "--1s",
        "1h1",
        "0x1s",
        "1e3s",
    ] {
        assert_eq!(parse_ns(text), None, "{text:?}");
    }
}

#[test]
fn formats_durations() {
    let table = [
        (0, "0s"),
        (1, "1ns"),
        (1_100, "1.1µs"),
        (412_300, "412.3µs"),
        (2_200_000, "2.2ms"),
        (3_300_000_000, "3.3s"),
        (245_000_000_000, "4m5s"),
        (245_001_000_000, "4m5.001s"),
        (18_367_001_000_000, "5h6m7.001s"),
        (86_400_000_000_000, "24h0m0s"),
        (-1_500_000_000, "-1.5s"),
        (i64::MIN, "-2562047h47m16.854775808s"),
    ];
    for (ns, text) in table {
        assert_eq!(format_ns(ns), text);
        assert_eq!(parse_ns(text), Some(ns), "{text}");
    }
}
