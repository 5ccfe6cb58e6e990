//! Parses and formats the timestamps with which users choose a recovery target.

use std::ops::Range;
use std::time::{Duration, SystemTime};

use common::{duration, utc};
use jiff::Timestamp;
use jiff::civil::DateTime;

#[cfg(test)]
mod tests;

/// The accepted timestamp formats with a UTC offset, besides those of RFC 3339.
const TIME_FORMATS_WITH_OFFSET: [&str; 2] = ["%Y-%m-%d %H:%M:%S%.f %:z", "%Y-%m-%d %H:%M:%S%.f %z"];

/// Accepted timestamp formats without an offset, which are interpreted as UTC.
const TIME_FORMATS_WITHOUT_OFFSET: [&str; 4] = [
    "%Y-%m-%d %H:%M:%S%.f",
    "%Y-%m-%dT%H:%M:%S%.f",
    "%Y-%m-%d %H:%M",
    "%Y-%m-%d",
];

/// The units of a relative time that may be spelled out, with their lengths in seconds.
const UNITS: [(&[&str], i64); 5] = [
    (&["s", "sec", "secs", "second", "seconds"], 1),
    (&["m", "min", "mins", "minute", "minutes"], 60),
    (&["h", "hour", "hours"], 3600),
    (&["d", "day", "days"], 24 * 3600),
    (&["w", "week", "weeks"], 7 * 24 * 3600),
];

/// The numbers of decimal places with which the time of a backup is shown, each with its unit in microseconds.
const PRECISIONS: [(usize, i64); 3] = [(0, 1_000_000), (3, 1000), (6, 1)];

/// Formats a time in RFC 3339, without fractions of a second.
pub(crate) fn format_seconds(time_us: i64) -> String {
    utc::format(utc::from_micros(time_us), 0)
}

/// Formats one of `sorted_us` in RFC 3339, with as few digits as distinguish it from the others, if any do.
pub(crate) fn format_distinct(time_us: i64, sorted_us: &[i64]) -> Option<String> {
    for (digits, unit_us) in PRECISIONS {
        let start_us = time_us - time_us.rem_euclid(unit_us);
        let first = sorted_us.partition_point(|other_us| *other_us < start_us);
        if sorted_us
            .get(first + 1)
            .is_none_or(|second_us| *second_us >= start_us + unit_us)
        {
            return Some(utc::format(utc::from_micros(time_us), digits));
        }
    }
    None
}

/// Returns the times that [`format_distinct`] can show as `text`.
pub(crate) fn parse_time_span(text: &str) -> Option<Range<i64>> {
    let time = text.strip_suffix('Z')?.parse().ok()?;
    let (_, unit_us) = PRECISIONS
        .into_iter()
        .find(|(digits, _)| utc::format(time, *digits) == text)?;
    Some(utc::to_micros(time)..utc::to_micros(time) + unit_us)
}

/// Returns the current time in microseconds since the Unix epoch.
pub(crate) fn now_us() -> i64 {
    Timestamp::now().as_microsecond()
}

pub(crate) fn to_system_time(time_us: i64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_micros(time_us.max(0).unsigned_abs())
}

/// Formats microseconds since the Unix epoch in RFC 3339. [`parse_time`] returns exactly the same time for the result.
pub(crate) fn format_rfc3339(time_us: i64) -> String {
    utc::format(utc::from_micros(time_us), 6)
}

/// Formats microseconds since the Unix epoch as a UTC timestamp that [`parse_time`] accepts.
pub fn format_utc(time_us: i64) -> String {
    utc::from_micros(time_us).strftime("%Y-%m-%d %H:%M:%S%.6f").to_string()
}

/// Parses a timestamp into microseconds since the Unix epoch. The time zone is UTC unless an offset is given.
/// A relative time such as `10m ago` refers to this machine's clock.
///
/// # Errors
///
/// Returns a message that shows the expected format.
pub fn parse_time(text: &str) -> Result<i64, String> {
    let text = text.trim();
    if let Some(age_us) = text.strip_suffix("ago").and_then(parse_age_us) {
        return Ok(now_us().saturating_sub(age_us));
    }
    let zoned = TIME_FORMATS_WITH_OFFSET
        .iter()
        .find_map(|pattern| Timestamp::strptime(pattern, text).ok());
    if let Some(time) = zoned.or_else(|| text.parse().ok()) {
        return Ok(time.as_microsecond());
    }
    let plain = TIME_FORMATS_WITHOUT_OFFSET
        .iter()
        .find_map(|pattern| DateTime::strptime(pattern, text.trim_end_matches('Z')).ok());
    let time = plain.ok_or_else(|| {
        format!(
            "invalid timestamp {text:?}; write it as \"2026-12-01 10:15:00\" for UTC, or append a UTC offset such \
             as +01:00, or write a relative time such as \"10m ago\""
        )
    })?;
    Ok(utc::to_micros(time))
}

/// Parses e.g. `2h30m`, `3d` or `10 minutes`.
fn parse_age_us(text: &str) -> Option<i64> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    match UNITS.iter().find(|(names, _)| names.contains(&unit.trim())) {
        Some((_, seconds)) => number.parse::<i64>().ok()?.checked_mul(seconds * 1_000_000),
        None => duration::parse_ns(text).filter(|ns| *ns >= 0).map(|ns| ns / 1000),
    }
}
