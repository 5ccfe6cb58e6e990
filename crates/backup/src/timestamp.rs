//! Parses and formats the timestamps with which users choose a recovery target.

use std::ops::Range;
use std::time::{Duration, SystemTime};

use chrono::{DateTime, NaiveDate, NaiveDateTime, SecondsFormat, Utc};
use common::duration;

#[cfg(test)]
mod tests;

/// Accepted timestamp formats with a UTC offset.
const TIME_FORMATS_WITH_OFFSET: [&str; 2] = ["%Y-%m-%d %H:%M:%S%.f%:z", "%Y-%m-%d %H:%M:%S%.f %:z"];

/// Accepted timestamp formats without an offset, which are interpreted as UTC.
const TIME_FORMATS_WITHOUT_OFFSET: [&str; 3] = ["%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%d %H:%M"];

/// The units of a relative time that may be spelled out, with their lengths in seconds.
const UNITS: [(&[&str], i64); 5] = [
    (&["s", "sec", "secs", "second", "seconds"], 1),
    (&["m", "min", "mins", "minute", "minutes"], 60),
    (&["h", "hour", "hours"], 3600),
    (&["d", "day", "days"], 24 * 3600),
    (&["w", "week", "weeks"], 7 * 24 * 3600),
];

/// The precisions with which the time of a backup is shown, each with its unit in microseconds.
const PRECISIONS: [(SecondsFormat, i64); 3] = [
    (SecondsFormat::Secs, 1_000_000),
    (SecondsFormat::Millis, 1000),
    (SecondsFormat::Micros, 1),
];

/// Formats a time in RFC 3339, without fractions of a second.
pub(crate) fn format_seconds(time_us: i64) -> String {
    DateTime::from_timestamp_micros(time_us)
        .unwrap_or_default()
        .to_rfc3339_opts(SecondsFormat::Secs, true)
}

/// Formats one of `sorted_us` in RFC 3339, with as few digits as distinguish it from the others, if any do.
pub(crate) fn format_distinct(time_us: i64, sorted_us: &[i64]) -> Option<String> {
    for (format, unit_us) in PRECISIONS {
        let start_us = time_us - time_us.rem_euclid(unit_us);
        let first = sorted_us.partition_point(|other_us| *other_us < start_us);
        if sorted_us
            .get(first + 1)
            .is_none_or(|second_us| *second_us >= start_us + unit_us)
        {
            return Some(DateTime::from_timestamp_micros(time_us)?.to_rfc3339_opts(format, true));
        }
    }
    None
}

/// Returns the times that [`format_distinct`] can show as `text`.
pub(crate) fn parse_time_span(text: &str) -> Option<Range<i64>> {
    let time = DateTime::parse_from_rfc3339(text).ok()?;
    let (_, unit_us) = PRECISIONS
        .into_iter()
        .find(|(format, _)| time.to_rfc3339_opts(*format, true) == text)?;
    Some(time.timestamp_micros()..time.timestamp_micros() + unit_us)
}

/// Returns the current time in microseconds since the Unix epoch.
pub(crate) fn now_us() -> i64 {
    Utc::now().timestamp_micros()
}

pub(crate) fn to_system_time(time_us: i64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_micros(time_us.max(0).unsigned_abs())
}

/// Formats microseconds since the Unix epoch in RFC 3339. [`parse_time`] returns exactly the same time for the result.
pub(crate) fn format_rfc3339(time_us: i64) -> String {
    format!("{}Z", format_utc(time_us).replace(' ', "T"))
}

/// Formats microseconds since the Unix epoch as a UTC timestamp that [`parse_time`] accepts.
pub fn format_utc(time_us: i64) -> String {
    let time = DateTime::from_timestamp_micros(time_us).unwrap_or_default();
    time.format("%Y-%m-%d %H:%M:%S%.6f").to_string()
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
        .find_map(|pattern| DateTime::parse_from_str(text, pattern).ok());
    if let Some(time) = DateTime::parse_from_rfc3339(text).ok().or(zoned) {
        return Ok(time.timestamp_micros());
    }
    let plain = TIME_FORMATS_WITHOUT_OFFSET
        .iter()
        .find_map(|pattern| NaiveDateTime::parse_from_str(text, pattern).ok());
    let day = || NaiveDate::parse_from_str(text, "%Y-%m-%d").ok()?.and_hms_opt(0, 0, 0);
    let time = plain.or_else(day).ok_or_else(|| {
        format!(
            "invalid timestamp {text:?}; write it as \"2026-12-01 10:15:00\" for UTC, or append a UTC offset such \
             as +01:00, or write a relative time such as \"10m ago\""
        )
    })?;
    Ok(time.and_utc().timestamp_micros())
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
