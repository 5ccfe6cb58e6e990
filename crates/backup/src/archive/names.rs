//! The names of the objects in a log archive. A listing is enough to determine what can be restored.
//!
//! ```text
//!  main.sqlite.archive/copies/00c0ffee00c0ffee-00000000000000000100-20261220T203150123456.gz    base backup
//!                             timeline ID      last index           its proposal time (UTC)
//!
//!  main.sqlite.archive/00c0ffee00c0ffee/00000000000000000230-00000000000000000101-20261220T203152000001.gz
//!                      timeline ID      last index           first index          last proposal time
//!
//!  main.sqlite.archive/timelines/00c0ffee00c0ffee-…                                             a `Record`
//! ```
//!
//! The names of a timeline's segments sort in log order. A timeline and an index identify a state, so equal names have
//! equal content.

use chrono::{DateTime, NaiveDateTime, Utc};
use store::history::{Origin, Point, Repair, Timeline};

use crate::history_selector::parse_id;

#[cfg(test)]
mod tests;

/// The directory of base backups.
pub(super) const BASE_BACKUPS_DIR: &str = "copies";

/// The directory of [`Record`]s.
pub(super) const RECORDS_DIR: &str = "timelines";

/// The words that stand for the origins of timelines in object names.
const ORIGIN_NAMES: [(Origin, &str); 4] = [
    (Origin::Election, "election"),
    (Origin::Founding, "founding"),
    (Origin::Recovery, "recovery"),
    (Origin::Restore, "restore"),
];

/// Timestamp format in object names.
const NAME_TIME_FORMAT: &str = "%Y%m%dT%H%M%S%6f";

/// The suffix of the names of base backups and segments.
const OBJECT_NAME_SUFFIX: &str = ".gz";

/// Identifies a base backup, which is a copy of the whole database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BaseBackup {
    pub timeline: u64,
    /// The index of the last log entry that the base backup contains.
    pub index: u64,
    /// The proposal time of the last entry that changed the database, in microseconds since the Unix epoch. The initial
    /// base backup (index 0) contains no such entry, and has the time of the cluster's first write instead.
    pub time_us: i64,
}

/// Identifies an archived log segment, which holds the contiguous entries `first..=last`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogSegment {
    pub timeline: u64,
    pub last: u64,
    pub first: u64,
    /// The proposal time of the most recent entry, at or before index `last`, that changed the database. The unit is
    /// microseconds since the Unix epoch.
    pub time_us: i64,
}

/// A fact about a timeline. The name of the object contains all of it, so that one listing describes every history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Record {
    /// The timeline exists. Stored before any other object of the timeline.
    Timeline(Timeline),
    /// A node was repaired, which marks its earlier base backups and hashes as suspect.
    Repair(Repair),
    /// The timeline's leader was running at the object's modification time. This lets the retention policy distinguish
    /// an idle cluster from a cluster that no longer exists.
    Heartbeat(u64),
}

impl BaseBackup {
    pub fn point(&self) -> Point {
        Point {
            timeline: self.timeline,
            index: self.index,
        }
    }

    pub fn name(&self) -> String {
        format!(
            "{:016x}-{:020}-{}{OBJECT_NAME_SUFFIX}",
            self.timeline,
            self.index,
            format_name_time(self.time_us)
        )
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(name: &str) -> Option<Self> {
        let [id, index, time] = split_object_name(name)?;
        Some(Self {
            timeline: parse_id(id)?,
            index: index.parse().ok()?,
            time_us: parse_name_time(time)?,
        })
    }
}

impl LogSegment {
    /// Returns the state after the last entry.
    pub fn point(&self) -> Point {
        Point {
            timeline: self.timeline,
            index: self.last,
        }
    }

    pub fn name(&self) -> String {
        format!(
            "{:020}-{:020}-{}{OBJECT_NAME_SUFFIX}",
            self.last,
            self.first,
            format_name_time(self.time_us)
        )
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(timeline: u64, name: &str) -> Option<Self> {
        let [last, first, time] = split_object_name(name)?;
        Some(Self {
            timeline,
            last: last.parse().ok()?,
            first: first.parse().ok()?,
            time_us: parse_name_time(time)?,
        })
    }
}

impl Record {
    /// Returns the ID of the timeline that the record is about.
    pub fn timeline(&self) -> u64 {
        match self {
            Self::Timeline(timeline) => timeline.id,
            Self::Repair(repair) => repair.after.timeline,
            Self::Heartbeat(timeline) => *timeline,
        }
    }

    pub fn name(&self) -> String {
        let fields = match self {
            Self::Timeline(timeline) => {
                let origin = ORIGIN_NAMES.iter().find(|(origin, _)| *origin == timeline.origin());
                let parent = timeline.parent.unwrap_or_default();
                format!(
                    "{}-{:016x}-{:016x}-{}-{:016x}-{}-{}",
                    origin.map_or("", |(_, name)| name),
                    timeline.cluster,
                    timeline.node,
                    timeline.term,
                    parent.timeline,
                    parent.index,
                    format_name_time(timeline.started_us)
                )
            }
            Self::Repair(repair) => format!("repair-{:016x}-{}-{}", repair.node, repair.after.index, repair.index),
            Self::Heartbeat(_) => "heartbeat".to_owned(),
        };
        format!("{:016x}-{fields}", self.timeline())
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(name: &str) -> Option<Self> {
        let parse_point = |timeline, index: &str| {
            Some(Point {
                timeline: parse_id(timeline)?,
                index: index.parse().ok()?,
            })
        };
        Some(match name.split('-').collect::<Vec<_>>()[..] {
            [id, "heartbeat"] => Self::Heartbeat(parse_id(id)?),
            [id, "repair", node, after, index] => Self::Repair(Repair {
                node: parse_id(node)?,
                after: parse_point(id, after)?,
                index: index.parse().ok()?,
            }),
            [id, origin, cluster, node, term, parent, parent_index, started] => Self::Timeline(Timeline {
                id: parse_id(id)?,
                cluster: parse_id(cluster)?,
                node: parse_id(node)?,
                term: term.parse().ok()?,
                origin: ORIGIN_NAMES.iter().find(|(_, name)| *name == origin)?.0.into(),
                parent: Some(parse_point(parent, parent_index)?).filter(|parent| parent.timeline != 0),
                started_us: parse_name_time(started)?,
            }),
            _ => return None,
        })
    }
}

/// Returns the directory of a timeline's log segments.
pub(super) fn segments_dir(timeline: u64) -> String {
    format!("{timeline:016x}")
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
