//! Shows the validity period of a TLS certificate as dates.
//!
//! rustls reports an expired certificate with Unix times, which an operator would have to convert by hand. HTTP clients
//! wrap that error in private types, so this module rewrites the message instead of matching the error's type.

use jiff::SignedDuration;

use crate::utc;

/// Formats seconds since the Unix epoch, e.g. as `2030-12-31T23:59:59Z`.
pub fn format_unix_time(time_s: u64) -> String {
    let time = i64::try_from(time_s)
        .ok()
        .and_then(|s| utc::from_duration(SignedDuration::from_secs(s)));
    time.map_or_else(|| time_s.to_string(), |time| utc::format(time, 0))
}

/// Replaces the Unix times in rustls's errors about a certificate that has expired or is not valid yet. Returns any
/// other message unchanged.
pub fn replace_unix_times(mut message: String) -> String {
    while let Some(rewritten) = replace_first_error(&message) {
        message = rewritten;
    }
    message
}

/// Rewrites `verification time 9 (UNIX), but certificate is not valid after 7 (2 seconds ago)`.
fn replace_first_error(message: &str) -> Option<String> {
    let (head, tail) = message.split_once(" (UNIX), but certificate is not valid ")?;
    let (before, now_s) = head.rsplit_once("verification time ")?;
    let (preposition, tail) = tail.split_once(' ')?;
    let (limit_s, tail) = tail.split_once(" (")?;
    let (_difference, after) = tail.split_once(')')?;
    let now = format_unix_time(now_s.parse().ok()?);
    let limit = format_unix_time(limit_s.parse().ok()?);
    Some(format!(
        "{before}not valid {preposition} {limit}, and the current time is {now}{after}"
    ))
}
