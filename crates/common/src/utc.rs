//! Converts between Unix times and dates in UTC.
//!
//! `jiff::Timestamp` cannot represent the end of the year 9999, which certificates and tables use for "never". These
//! functions therefore use `jiff`'s civil types.

use std::time::SystemTime;

use jiff::SignedDuration;
use jiff::civil::{Date, DateTime};

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// Returns the time that is `since_epoch` after the Unix epoch, unless its year has more than four digits.
pub fn from_duration(since_epoch: SignedDuration) -> Option<DateTime> {
    EPOCH.checked_add(since_epoch).ok()
}

/// Converts microseconds since the Unix epoch. Returns the epoch if the year would have more than four digits.
pub fn from_micros(time_us: i64) -> DateTime {
    from_duration(SignedDuration::from_micros(time_us)).unwrap_or(EPOCH)
}

/// Like [`from_micros`], for a time of the operating system.
pub fn from_system_time(time: SystemTime) -> DateTime {
    let since_epoch = SignedDuration::system_until(SystemTime::UNIX_EPOCH, time);
    since_epoch.ok().and_then(from_duration).unwrap_or(EPOCH)
}

/// Returns the microseconds from the Unix epoch to `time`.
pub fn to_micros(time: DateTime) -> i64 {
    i64::try_from(time.duration_since(EPOCH).as_micros()).unwrap_or_default()
}

/// Returns the current time.
pub fn now() -> DateTime {
    from_system_time(SystemTime::now())
}

/// Returns the current date.
pub fn today() -> Date {
    now().date()
}

/// Formats `time` in RFC 3339, with `digits` digits for the fraction of a second.
pub fn format(time: DateTime, digits: usize) -> String {
    format!("{time:.digits$}Z")
}
