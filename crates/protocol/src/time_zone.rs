//! The time zone that SQL's `'localtime'` and `'utc'` modifiers use.
//!
//! A name such as `Europe/Berlin` would not be enough, because its rules depend on the zone files of each machine, and
//! governments change them. One node therefore reads the rules, and the log carries them to every replica and every
//! restore (invariant D3).

use serde::{Deserialize, Serialize};

/// The offsets of a time zone from UTC, from 1970 until [`Self::END_S`]. Without any periods, the offset is 0.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, prost::Message)]
pub struct TimeZone {
    /// The name to display, e.g. `Asia/Tokyo`.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The start of each period that has a constant offset, in seconds since the Unix epoch and in ascending order.
    #[prost(fixed32, repeated, tag = "2")]
    pub period_starts_s: Vec<u32>,
    /// The offset of each period, in seconds east of UTC.
    #[prost(sint32, repeated, tag = "3")]
    pub period_offsets_s: Vec<i32>,
}

impl TimeZone {
    /// The last time that needs a rule, in January 2038. SQLite maps later and earlier dates to the years 2000 to 2003.
    pub const END_S: u32 = i32::MAX.unsigned_abs();

    /// Returns the zone whose offset is always 0.
    pub fn utc() -> Self {
        Self {
            name: "UTC".to_owned(),
            ..Self::default()
        }
    }

    /// Returns the offset in seconds east of UTC, at `time_s` seconds since the Unix epoch.
    pub fn find_offset_s(&self, time_s: i64) -> i32 {
        let started_count = self
            .period_starts_s
            .partition_point(|start| i64::from(*start) <= time_s);
        let offset = self.period_offsets_s.get(started_count.saturating_sub(1));
        offset.copied().unwrap_or(0)
    }
}
