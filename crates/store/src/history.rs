//! Histories: which stored states a database descends from. The planner in the `backup` crate builds on this model.
//!
//! A cluster ID and a log index do not identify a state. A clone of a volume, or a volume that was rolled back, has the
//! same cluster ID, and reuses indexes for different writes. So before a leader stores anything, it commits the start
//! of a *timeline* with a random ID, like a promoted PostgreSQL standby. The timeline ends with the leader's term. A
//! copied data directory can only continue in a new term, so a timeline and an index, a [`Point`], do identify a state.
//!
//! Timelines form a tree, and a [`TimelinePath`] leads from its root to one point:
//!
//! ```text
//!  a: 1–40 ──┬──► b: 41–90 ──┬──► c: 91–120     c: the next leader
//!            │               └──► r: 1–15       r: a cluster that was restored from b
//!            └──► x: 41–55                      x: a clone of the volume at entry 40
//! ```
//!
//! The database contains only its latest timelines ([`Lineage`]). [`TimelineTree`] combines them with the timelines that
//! the backup repository records.

mod ids;

use std::collections::{BTreeMap, BTreeSet};

use protocol::history as wire;
pub use protocol::history::{Lineage, Origin, RestoreRecord};

pub use crate::history::ids::{ClusterId, HistoryId, TimelineId};

#[cfg(test)]
mod tests;

/// A state of the database: a log index on one timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    /// The timeline that contains the state, or that descends from it.
    pub timeline: TimelineId,
    /// The index of the last log entry that the state includes.
    pub index: u64,
}

impl Point {
    /// Returns a point that follows every state of `timeline`.
    pub fn end_of(timeline: TimelineId) -> Self {
        Self {
            timeline,
            index: u64::MAX,
        }
    }
}

impl From<wire::Point> for Point {
    fn from(point: wire::Point) -> Self {
        Self {
            timeline: TimelineId(point.timeline),
            index: point.index,
        }
    }
}

impl From<Point> for wire::Point {
    fn from(point: Point) -> Self {
        Self {
            timeline: point.timeline.0,
            index: point.index,
        }
    }
}

/// The part of a history that one leader wrote in one term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeline {
    /// A random number.
    pub id: TimelineId,
    /// The history of the parent.
    pub history: HistoryId,
    /// `None` if the timeline represents the files of another program.
    pub cluster: Option<ClusterId>,
    /// The identity of the leader.
    pub node: u64,
    /// The leader's Raft term.
    pub term: u64,
    /// How the timeline relates to its parent.
    pub origin: Origin,
    /// The index of the log entry that began the timeline.
    pub first_index: u64,
    /// When the timeline began, in microseconds since the Unix epoch.
    pub started_us: i64,
    /// The state that the timeline continues. `None` for [`Origin::Founding`].
    pub parent: Option<Point>,
    /// If a restore began the timeline, the state that it restored. That state is `parent` or one of its ancestors.
    pub source: Option<Point>,
}

impl Timeline {
    /// Returns a timeline that represents the files of another program.
    pub fn foreign(id: TimelineId) -> Self {
        Self {
            id,
            history: HistoryId::for_timeline(id),
            cluster: None,
            node: 0,
            term: 0,
            origin: Origin::Founding,
            first_index: 0,
            started_us: 0,
            parent: None,
            source: None,
        }
    }

    /// Returns whether the timeline continues the log indexes of its parent.
    pub fn continues_log(&self) -> bool {
        self.origin != Origin::Restore
    }

    /// Returns whether the timeline's cluster has taken over the history from another cluster.
    pub fn replaces_cluster(&self) -> bool {
        matches!(self.origin, Origin::Restore | Origin::Recovery)
    }
}

impl From<wire::Timeline> for Timeline {
    fn from(timeline: wire::Timeline) -> Self {
        Self {
            id: TimelineId(timeline.id),
            history: HistoryId(timeline.history),
            cluster: ClusterId::decode(timeline.cluster),
            node: timeline.node,
            term: timeline.term,
            origin: timeline.origin(),
            first_index: timeline.first_index,
            started_us: timeline.started_us,
            parent: timeline.parent.map(Point::from),
            source: timeline.source.map(Point::from),
        }
    }
}

/// Records that a node's database was replaced because it had diverged or was corrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repair {
    /// The identity of the repaired node.
    pub node: u64,
    /// The last state that the node can have stored before the repair.
    pub after: Point,
    /// The index of the log entry that recorded the repair.
    pub index: u64,
}

impl From<wire::Repair> for Repair {
    fn from(repair: wire::Repair) -> Self {
        Self {
            node: repair.node,
            after: repair.after.into(),
            index: repair.index,
        }
    }
}

/// A state and all of its known ancestors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimelinePath {
    /// For each timeline, the last point that belongs to the history. Oldest first.
    ends: Vec<Point>,
    /// The indexes in `ends`, by timeline.
    indexes: BTreeMap<TimelineId, u64>,
}

impl TimelinePath {
    fn new(ends: Vec<Point>) -> Self {
        let indexes = ends.iter().map(|end| (end.timeline, end.index)).collect();
        Self { ends, indexes }
    }

    /// Returns, for each timeline, the last point that belongs to the history. Oldest first.
    pub fn ends(&self) -> &[Point] {
        &self.ends
    }

    /// Returns the last index on `timeline` that belongs to the history.
    pub fn end_of(&self, timeline: TimelineId) -> Option<u64> {
        self.indexes.get(&timeline).copied()
    }

    /// Returns whether `point` is the last state of the history, or one of its ancestors.
    pub fn contains(&self, point: Point) -> bool {
        self.end_of(point.timeline).is_some_and(|end| point.index <= end)
    }
}

/// The known timelines and repairs of all clusters that use a storage location.
#[derive(Clone, Debug, Default)]
pub struct TimelineTree {
    timelines: BTreeMap<TimelineId, Timeline>,
    repairs: Vec<Repair>,
}

impl TimelineTree {
    /// Adds a timeline, unless it is already known.
    pub fn add_timeline(&mut self, timeline: Timeline) {
        self.timelines.entry(timeline.id).or_insert(timeline);
    }

    /// Adds a repair, unless it is already known.
    pub fn add_repair(&mut self, repair: Repair) {
        if !self.repairs.contains(&repair) {
            self.repairs.push(repair);
        }
    }

    /// Adds the timelines and repairs that a database or a backup records.
    pub fn add_lineage(&mut self, lineage: &Lineage) {
        for timeline in &lineage.timelines {
            self.add_timeline((*timeline).into());
        }
        for repair in &lineage.repairs {
            self.add_repair((*repair).into());
        }
    }

    /// Returns the timeline with this ID, if it is known.
    pub fn timeline(&self, id: TimelineId) -> Option<&Timeline> {
        self.timelines.get(&id)
    }

    /// Returns the known timelines.
    pub fn timelines(&self) -> impl Iterator<Item = &Timeline> {
        self.timelines.values()
    }

    /// Returns the ID of the cluster that wrote `timeline`, if the timeline is known.
    pub fn cluster_of(&self, timeline: TimelineId) -> Option<ClusterId> {
        self.timeline(timeline)?.cluster
    }

    /// Returns the history of the state `head`, split at each restore into *logs*, in which indexes are comparable and
    /// entries can be replayed. The latest log comes first.
    pub fn logs(&self, head: Point) -> Vec<TimelinePath> {
        let mut logs = Vec::new();
        let mut ends = Vec::new();
        // Corrupt records could form a cycle.
        let mut seen = BTreeSet::new();
        let mut next = Some(head);
        while let Some(end) = next.filter(|end| seen.insert(end.timeline)) {
            ends.push(end);
            let Some(timeline) = self.timeline(end.timeline) else {
                break;
            };
            next = timeline.parent;
            if !timeline.continues_log() {
                logs.push(std::mem::take(&mut ends));
            } else if let Some(parent) = &mut next {
                parent.index = parent.index.min(end.index);
            }
        }
        logs.push(ends);
        logs.retain(|ends| !ends.is_empty());
        logs.iter_mut().for_each(|ends| ends.reverse());
        logs.into_iter().map(TimelinePath::new).collect()
    }

    /// Returns the history of the state `head` since the latest restore.
    pub fn log(&self, head: Point) -> TimelinePath {
        self.logs(head).into_iter().next().unwrap_or_default()
    }

    /// Returns the whole history of the state `head`.
    pub fn path(&self, head: Point) -> TimelinePath {
        let logs = self.logs(head).into_iter().rev();
        TimelinePath::new(logs.flat_map(|log| log.ends).collect())
    }

    /// Returns whether the node that stored `point` had to be repaired later. Its copy of the database and its hashes
    /// may then be wrong. Its log entries are not affected.
    pub fn is_suspect(&self, point: Point) -> bool {
        let node = self.timeline(point.timeline).map(|timeline| timeline.node);
        let mut repairs = self.repairs.iter().filter(|repair| Some(repair.node) == node);
        // The state at index 0 is built from the log, and not copied from a database.
        point.index > 0 && repairs.any(|repair| self.log(repair.after).contains(point))
    }
}
