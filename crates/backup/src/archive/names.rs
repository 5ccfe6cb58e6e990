//! The names of the objects in a log archive. A listing is enough to determine what can be restored.
//!
//! ```text
//!  main.sqlite.archive/copies/00c0ffee00c0ffee-00000000000000000100-20261220T203150123456.gz    base backup
//!                             cluster ID       last index           its proposal time (UTC)
//!
//!  main.sqlite.archive/00c0ffee00c0ffee/00000000000000000230-00000000000000000101-20261220T203152000001.gz
//!                      cluster ID       last index           first index          last proposal time
//!
//!  main.sqlite.archive/clusters/00c0ffee00c0ffee-20261220T203150123456-20261224T080000000000.gz
//!                               cluster ID       archiving since       last heartbeat
//! ```
//!
//! Names sort in log order. The timestamp ensures that equal names have equal content: a cluster that was rolled back
//! to an earlier state reuses indexes for different entries, but not at the same microsecond.

use chrono::{DateTime, NaiveDateTime, Utc};

use crate::cluster_selector::parse_cluster_id;

#[cfg(test)]
mod tests {
    mod clusters;
    mod names;
}

/// The directory of base backups.
pub(super) const BASE_BACKUPS_DIR: &str = "copies";

/// The directory that records which clusters archive to this location.
pub(super) const CLUSTERS_DIR: &str = "clusters";

/// Timestamp format in object names.
const NAME_TIME_FORMAT: &str = "%Y%m%dT%H%M%S%6f";

/// The suffix of every object name.
const OBJECT_NAME_SUFFIX: &str = ".gz";

/// Maximum tolerated clock skew between a cluster and the cluster that replaces it. Two archiving periods that overlap
/// by no more than this are not considered concurrent.
const CLOCK_SKEW_MAX_US: i64 = 600_000_000;

/// Identifies a base backup, which is a copy of the whole database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BaseBackup {
    pub cluster: u64,
    /// The index of the last log entry that the base backup contains.
    pub index: u64,
    /// The proposal time of the last entry that changed the database, in microseconds since the Unix epoch. The initial
    /// base backup (index 0) contains no such entry, and has the time of the cluster's first write instead.
    pub time_us: i64,
}

/// Identifies an archived log segment, which holds the contiguous entries `first..=last`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogSegment {
    pub last: u64,
    pub first: u64,
    /// The proposal time of the most recent entry, at or before index `last`, that changed the database. The unit is
    /// microseconds since the Unix epoch.
    pub time_us: i64,
}

/// The period during which a cluster archived to this location.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ClusterSpan {
    pub cluster: u64,
    /// The time of the cluster's first heartbeat (see `record_heartbeat`), in microseconds since the Unix epoch.
    pub since_us: i64,
    /// The time of the cluster's latest heartbeat, in microseconds since the Unix epoch.
    pub until_us: i64,
}

impl BaseBackup {
    pub fn name(&self) -> String {
        format!(
            "{:016x}-{:020}-{}{OBJECT_NAME_SUFFIX}",
            self.cluster,
            self.index,
            format_name_time(self.time_us)
        )
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(name: &str) -> Option<Self> {
        let [id, index, time] = split_object_name(name)?;
        Some(Self {
            cluster: parse_cluster_id(id)?,
            index: index.parse().ok()?,
            time_us: parse_name_time(time)?,
        })
    }
}

impl LogSegment {
    pub fn name(&self) -> String {
        format!(
            "{:020}-{:020}-{}{OBJECT_NAME_SUFFIX}",
            self.last,
            self.first,
            format_name_time(self.time_us)
        )
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(name: &str) -> Option<Self> {
        let [last, first, time] = split_object_name(name)?;
        Some(Self {
            last: last.parse().ok()?,
            first: first.parse().ok()?,
            time_us: parse_name_time(time)?,
        })
    }
}

impl ClusterSpan {
    pub fn name(&self) -> String {
        let since = format_name_time(self.since_us);
        let until = format_name_time(self.until_us);
        format!("{:016x}-{since}-{until}{OBJECT_NAME_SUFFIX}", self.cluster)
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(name: &str) -> Option<Self> {
        let [id, since, until] = split_object_name(name)?;
        Some(Self {
            cluster: parse_cluster_id(id)?,
            since_us: parse_name_time(since)?,
            until_us: parse_name_time(until)?,
        })
    }

    /// Returns whether the two spans belong to different clusters and overlap by more than the tolerated clock skew.
    pub fn overlaps(&self, other: &Self) -> bool {
        let is_before = |one: &Self, other: &Self| one.until_us <= other.since_us.saturating_add(CLOCK_SKEW_MAX_US);
        self.cluster != other.cluster && !is_before(self, other) && !is_before(other, self)
    }
}

/// Returns the directory of a cluster's log segments.
pub(super) fn segments_dir(cluster: u64) -> String {
    format!("{cluster:016x}")
}

/// Returns the name at which to start a listing in order to skip all segments that end at or before `index`. The name
/// sorts after those segments and before all others.
pub(super) fn listing_offset_after(index: u64) -> String {
    // `.` sorts after the `-` that follows the index in a segment name.
    format!("{index:020}.")
}

fn split_object_name(name: &str) -> Option<[&str; 3]> {
    let mut fields = name.strip_suffix(OBJECT_NAME_SUFFIX)?.split('-');
    let parts = [fields.next()?, fields.next()?, fields.next()?];
    fields.next().is_none().then_some(parts)
}

fn format_name_time(time_us: i64) -> String {
    let time = DateTime::from_timestamp_micros(time_us).unwrap_or(DateTime::<Utc>::MAX_UTC);
    time.format(NAME_TIME_FORMAT).to_string()
}

fn parse_name_time(text: &str) -> Option<i64> {
    let time = NaiveDateTime::parse_from_str(text, NAME_TIME_FORMAT).ok()?;
    Some(time.and_utc().timestamp_micros())
}
