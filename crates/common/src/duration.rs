//! Parses and formats durations in Go's syntax, for flags, query parameters and `/status`.
//!
//! As in Go, a duration is a signed number of nanoseconds. Users can enter a negative duration, and each caller decides
//! what it means.

use std::time::Duration;

#[cfg(test)]
mod tests;

const NANOSECOND: u64 = 1;
const MICROSECOND: u64 = 1_000 * NANOSECOND;
const MILLISECOND: u64 = 1_000 * MICROSECOND;
const SECOND: u64 = 1_000 * MILLISECOND;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;

/// The largest absolute value that a duration can have, in nanoseconds. It equals the absolute value of `i64::MIN`.
const MAGNITUDE_MAX: u64 = 1 << 63;

/// Parses a duration such as `1h30m`, `-1.5s`, `300ms` or `0` into nanoseconds. Returns `None` if it is invalid or out
/// of range.
pub fn parse_ns(text: &str) -> Option<i64> {
    let (negative, body) = match text.as_bytes().first()? {
        b'-' => (true, &text[1..]),
        b'+' => (false, &text[1..]),
        _ => (false, text),
    };
    if body == "0" {
        return Some(0);
    }
    let magnitude = parse_components(body)?;
    if negative {
        0i64.checked_sub_unsigned(magnitude)
    } else {
        i64::try_from(magnitude).ok()
    }
}

/// Like [`parse_ns`], but returns a [`Duration`]. A negative duration becomes zero.
pub fn parse(text: &str) -> Option<Duration> {
    parse_ns(text).map(from_ns)
}

/// Converts nanoseconds to a [`Duration`]. A negative number becomes zero.
pub fn from_ns(ns: i64) -> Duration {
    Duration::from_nanos(u64::try_from(ns).unwrap_or(0))
}

/// Formats a duration as Go does, e.g. `1m30s`, `412.3µs` or `0s`.
pub fn format_duration(duration: Duration) -> String {
    format_ns(i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX))
}

/// Formats a signed number of nanoseconds like [`format_duration`].
pub fn format_ns(ns: i64) -> String {
    let sign = if ns < 0 { "-" } else { "" };
    let magnitude = ns.unsigned_abs();
    let body = match magnitude {
        0 => "0s".to_owned(),
        1..MICROSECOND => format!("{magnitude}ns"),
        MICROSECOND..MILLISECOND => format!("{}µs", format_decimal(magnitude, MICROSECOND)),
        MILLISECOND..SECOND => format!("{}ms", format_decimal(magnitude, MILLISECOND)),
        SECOND..MINUTE => format!("{}s", format_decimal(magnitude, SECOND)),
        MINUTE..HOUR => format!("{}m{}s", magnitude / MINUTE, format_decimal(magnitude % MINUTE, SECOND)),
        _ => format!(
            "{}h{}m{}s",
            magnitude / HOUR,
            magnitude % HOUR / MINUTE,
            format_decimal(magnitude % MINUTE, SECOND)
        ),
    };
    format!("{sign}{body}")
}

/// Parses one or more groups of a number and a unit, such as `1h30m`, and returns their sum in nanoseconds.
fn parse_components(mut rest: &str) -> Option<u64> {
    if rest.is_empty() {
        return None;
    }
    let mut total: u64 = 0;
    while !rest.is_empty() {
        let (group, tail) = parse_number_and_unit(rest)?;
        total = total.checked_add(group).filter(|sum| *sum <= MAGNITUDE_MAX)?;
        rest = tail;
    }
    Some(total)
}

/// Parses one number and its unit, such as `1.5h`. Returns the value in nanoseconds and the remaining text.
fn parse_number_and_unit(text: &str) -> Option<(u64, &str)> {
    let (whole, rest) = split_digits(text);
    let (fraction, rest) = match rest.strip_prefix('.') {
        Some(rest) => split_digits(rest),
        None => ("", rest),
    };
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let unit_end = rest
        .find(|c: char| c == '.' || c.is_ascii_digit())
        .unwrap_or(rest.len());
    let (unit, rest) = rest.split_at(unit_end);
    let unit = nanoseconds_per_unit(unit)?;
    let whole: u64 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
    let whole = whole.checked_mul(unit).filter(|ns| *ns <= MAGNITUDE_MAX)?;
    let total = whole
        .checked_add(fraction_to_ns(fraction, unit))
        .filter(|ns| *ns <= MAGNITUDE_MAX)?;
    Some((total, rest))
}

fn split_digits(text: &str) -> (&str, &str) {
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    text.split_at(end)
}

/// Converts the digits after a decimal point to nanoseconds, rounding down. For example, the `fraction` "5" with a
/// `unit` of one second yields 500,000,000. Digits beyond 63 bits of precision are ignored.
fn fraction_to_ns(fraction: &str, unit: u64) -> u64 {
    let mut value: u64 = 0;
    let mut scale = 1f64;
    for digit in fraction.bytes() {
        let Some(next_value) = value
            .checked_mul(10)
            .and_then(|value| value.checked_add(u64::from(digit - b'0')))
        else {
            break;
        };
        if next_value > MAGNITUDE_MAX {
            break;
        }
        value = next_value;
        scale *= 10.0;
    }
    (value as f64 * (unit as f64 / scale)) as u64
}

fn nanoseconds_per_unit(unit: &str) -> Option<u64> {
    match unit {
        "ns" => Some(NANOSECOND),
        // The prefix "micro" can be written with either the micro sign (U+00B5) or the Greek letter mu (U+03BC).
        "us" | "\u{b5}s" | "\u{3bc}s" => Some(MICROSECOND),
        "ms" => Some(MILLISECOND),
        "s" => Some(SECOND),
        "m" => Some(MINUTE),
        "h" => Some(HOUR),
        _ => None,
    }
}

/// Formats `value / unit` as a decimal number without trailing zeros. `unit` must be a power of ten.
fn format_decimal(value: u64, unit: u64) -> String {
    let whole = value / unit;
    let part = value % unit;
    if part == 0 {
        return whole.to_string();
    }
    let width = unit.ilog10() as usize;
    let digits = format!("{part:0width$}");
    format!("{whole}.{}", digits.trim_end_matches('0'))
}
