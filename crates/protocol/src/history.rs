//! The replicated record of what a database descends from. `store::history` explains the model.

use prost::Message;

use crate::time_zone::TimeZone;

/// A state of the database: the log index on one timeline.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct Point {
    /// The [`Timeline::id`].
    #[prost(fixed64, tag = "1")]
    pub timeline: u64,
    /// The index of the last log entry that the state includes.
    #[prost(uint64, tag = "2")]
    pub index: u64,
}

/// The part of a history that one leader wrote in one term.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Timeline {
    /// A random number.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The cluster ID.
    #[prost(fixed64, tag = "2")]
    pub cluster: u64,
    /// The identity of the leader.
    #[prost(fixed64, tag = "3")]
    pub node: u64,
    /// The leader's Raft term.
    #[prost(uint64, tag = "4")]
    pub term: u64,
    /// How the timeline relates to its parent, an [`Origin`].
    #[prost(enumeration = "Origin", tag = "5")]
    pub origin: i32,
    /// The state that the timeline continues. `None` for [`Origin::Founding`].
    #[prost(message, optional, tag = "6")]
    pub parent: Option<Point>,
    /// When the timeline began, in microseconds since the Unix epoch.
    #[prost(sint64, tag = "7")]
    pub started_us: i64,
    /// The index of the log entry that began the timeline.
    #[prost(uint64, tag = "8")]
    pub first_index: u64,
    /// The ID of the history, which a timeline inherits from its parent.
    #[prost(fixed64, tag = "9")]
    pub history: u64,
    /// If a restore began the timeline, the state that it restored. That state is `parent` or one of its ancestors.
    #[prost(message, optional, tag = "10")]
    pub source: Option<Point>,
    /// For [`Origin::Restore`], the end of the history that the cluster had before.
    #[prost(message, optional, tag = "11")]
    pub replaces: Option<Point>,
}

impl Timeline {
    /// Returns whether the timeline continues the log indexes of its parent.
    pub fn continues_log(&self) -> bool {
        self.origin() != Origin::Restore
    }
}

/// The event that began a [`Timeline`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum Origin {
    /// A leader continued its cluster's log.
    Election = 0,
    /// A cluster without known ancestors stored its first backup.
    Founding = 1,
    /// A recovery from quorum loss continued the parent's log under a new cluster ID.
    Recovery = 2,
    /// A cluster was restored from another cluster's history. Its log indexes are unrelated to the parent's.
    Restore = 3,
    /// A cluster was restored to an earlier state of its own history. The restore is an entry in the parent's log.
    Rewind = 4,
}

/// Records that a node's database was replaced because it had diverged or was corrupt.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Repair {
    /// The identity of the repaired node.
    #[prost(fixed64, tag = "1")]
    pub node: u64,
    /// The last state that the node can have stored before the repair.
    #[prost(message, required, tag = "2")]
    pub after: Point,
    /// The index of the log entry that recorded the repair.
    #[prost(uint64, tag = "3")]
    pub index: u64,
}

/// The latest timelines and repairs of a database. Empty until the cluster first stores a backup.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Lineage {
    /// The latest timelines, oldest first.
    #[prost(message, repeated, tag = "1")]
    pub timelines: Vec<Timeline>,
    /// The index of the last entry in the term of the last timeline, or `None` while that term lasts.
    #[prost(uint64, optional, tag = "2")]
    pub end_index: Option<u64>,
    /// The latest repair of each recently repaired node, oldest first.
    #[prost(message, repeated, tag = "3")]
    pub repairs: Vec<Repair>,
}

impl Lineage {
    /// Returns the last timeline, unless its term has ended.
    pub fn open_timeline(&self) -> Option<&Timeline> {
        match self.end_index {
            None => self.timelines.last(),
            Some(_) => None,
        }
    }

    /// Returns the end of the last timeline. The index is `u64::MAX` while the timeline is open.
    pub fn head(&self) -> Option<Point> {
        Some(Point {
            timeline: self.timelines.last()?.id,
            index: self.end_index.unwrap_or(u64::MAX),
        })
    }

    /// Returns the log index of the latest repair, or 0 if there was none.
    pub fn last_repair_index(&self) -> u64 {
        self.repairs.last().map_or(0, |repair| repair.index)
    }
}

/// A leader's request to begin a timeline.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct TimelineStart {
    /// The new timeline. Its position and its ancestry are set when the entry is applied.
    #[prost(message, required, tag = "1")]
    pub timeline: Timeline,
    /// The ID of the last timeline, or 0 if there is none. The request has no effect if another timeline has begun since.
    #[prost(fixed64, tag = "2")]
    pub follows: u64,
}

/// What a restore from a backup repository installs in the same log entry as the data.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct RestoreRecord {
    /// The timeline that the restore begins. The restore provides the origin, the history, the parent and the source.
    #[prost(message, required, tag = "1")]
    pub timeline: Timeline,
    /// Whether the restored database enforces foreign keys, or `None` if the backup does not record that.
    #[prost(bool, optional, tag = "2")]
    pub foreign_keys: Option<bool>,
    /// The time zone of the restored database, or `None` if the backup does not record one.
    #[prost(message, optional, tag = "3")]
    pub time_zone: Option<TimeZone>,
}
