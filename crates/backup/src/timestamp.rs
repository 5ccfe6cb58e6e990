//! Parses and formats the timestamps with which users choose a recovery target.

use chrono::{DateTime, NaiveDate, NaiveDateTime};

#[cfg(test)]
mod tests;

/// Accepted timestamp formats with a UTC offset.
const TIME_FORMATS_WITH_OFFSET: [&str; 2] = ["%Y-%m-%d %H:%M:%S%.f%:z", "%Y-%m-%d %H:%M:%S%.f %:z"];

/// Accepted timestamp formats without an offset, which are interpreted as UTC.
const TIME_FORMATS_WITHOUT_OFFSET: [&str; 3] = ["%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%d %H:%M"];

/// Formats microseconds since the Unix epoch as a UTC timestamp that [`parse_time`] accepts.
pub fn format_utc(time_us: i64) -> String {
    let time = DateTime::from_timestamp_micros(time_us).unwrap_or_default();
    time.format("%Y-%m-%d %H:%M:%S%.6f").to_string()
}

/// Parses a timestamp into microseconds since the Unix epoch. The time zone is UTC unless an offset is given.
///
/// # Errors
///
/// Returns a message that shows the expected format.
pub fn parse_time(text: &str) -> Result<i64, String> {
    let text = text.trim();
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
             as +01:00"
        )
    })?;
    Ok(time.and_utc().timestamp_micros())
}
