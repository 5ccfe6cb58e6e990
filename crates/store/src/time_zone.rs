//! Reads the rules of a [`TimeZone`] from this machine's zone files.
//!
//! Only the node that proposes a zone does so. The files are read again for each call, so that setting a zone also picks
//! up an update of `tzdata`.

use std::{env, iter};

use jiff::Timestamp;
use jiff::tz::{self, TimeZoneDatabase};
use protocol::time_zone::TimeZone;
use tracing::warn;

#[cfg(test)]
mod tests;

/// This machine has no time zone with the requested name.
#[derive(Debug, thiserror::Error)]
#[error(
    "unknown time zone \"{0}\"; use a name such as Asia/Tokyo or UTC, and check that this node has the package tzdata"
)]
pub struct UnknownTimeZone(String);

/// Reads the zone with an IANA name, such as `Asia/Tokyo`.
pub fn read_named_zone(name: &str) -> Result<TimeZone, UnknownTimeZone> {
    match TimeZoneDatabase::from_env().get(name) {
        Ok(zone) if !zone.is_unknown() => Ok(list_periods(zone.iana_name().unwrap_or(name), &zone)),
        Ok(_) | Err(_) => Err(UnknownTimeZone(name.to_owned())),
    }
}

/// Reads the zone that `TZ` or `/etc/localtime` selects. Like the C library, uses UTC if there is none.
pub fn read_system_zone() -> TimeZone {
    let variable = env::var("TZ").ok();
    match TimeZoneDatabase::from_env().try_system() {
        Ok(zone) => list_periods(zone.iana_name().or(variable.as_deref()).unwrap_or("localtime"), &zone),
        Err(error) => {
            if variable.is_some() {
                warn!(%error, "could not read the time zone that TZ selects; using UTC");
            }
            TimeZone::utc()
        }
    }
}

fn list_periods(name: &str, zone: &tz::TimeZone) -> TimeZone {
    let first = (Timestamp::UNIX_EPOCH, zone.to_offset(Timestamp::UNIX_EPOCH));
    let transitions = zone.following(Timestamp::UNIX_EPOCH);
    let later = transitions.map(|transition| (transition.timestamp(), transition.offset()));
    let mut periods = TimeZone {
        name: name.to_owned(),
        ..TimeZone::default()
    };
    for (start, offset) in iter::once(first).chain(later) {
        let Ok(start_s @ ..=TimeZone::END_S) = u32::try_from(start.as_second()) else {
            break;
        };
        periods.period_starts_s.push(start_s);
        periods.period_offsets_s.push(offset.seconds());
    }
    periods
}
