//! Histories: which stored states a database descends from. The planner in the `backup` crate builds on this model.
//!
//! A cluster ID and a log index do not identify a state. A clone of a volume, or a volume that was rolled back, has the
//! same cluster ID, and reuses indexes for different writes. So before a leader stores anything, it commits the start
//! of a *timeline* with a random ID, like a promoted PostgreSQL standby. The timeline ends with the leader's term. A
//! copied data directory can only continue in a new term, so a timeline and an index, a [`Point`], do identify a state.
//!
//! Timelines form a tree, and a [`History`] is the path from its root to one point:
//!
//! ```text
//!  a: 1–40 ──┬──► b: 41–90 ──┬──► c: 91–120     c: the next leader
//!            │               └──► r: 1–15       r: a cluster that was restored from b
//!            └──► x: 41–55                      x: a clone of the volume at entry 40
//! ```
//!
//! The database contains only its latest timelines ([`Lineage`]). [`Histories`] combines them with the timelines that
//! the backup repository records.

use std::collections::{BTreeMap, BTreeSet};

pub use protocol::history::{Lineage, Origin, Point, Repair, RestoreRecord, Timeline, TimelineStart};

#[cfg(test)]
mod tests;

/// A state and all of its known ancestors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// For each timeline, the last point that belongs to the history. Oldest first.
    ends: Vec<Point>,
    /// The indexes in `ends`, by timeline.
    indexes: BTreeMap<u64, u64>,
}

impl History {
    fn new(ends: Vec<Point>) -> Self {
        let indexes = ends.iter().map(|end| (end.timeline, end.index)).collect();
        Self { ends, indexes }
    }

    /// Returns, for each timeline, the last point that belongs to the history. Oldest first.
    pub fn ends(&self) -> &[Point] {
        &self.ends
    }

    /// Returns the last index on `timeline` that belongs to the history.
    pub fn end_of(&self, timeline: u64) -> Option<u64> {
        self.indexes.get(&timeline).copied()
    }

    /// Returns whether `point` is the last state of the history, or one of its ancestors.
    pub fn contains(&self, point: Point) -> bool {
        self.end_of(point.timeline).is_some_and(|end| point.index <= end)
    }
}

/// The known timelines and repairs of all clusters that use a storage location.
#[derive(Clone, Debug, Default)]
pub struct Histories {
    timelines: BTreeMap<u64, Timeline>,
    repairs: Vec<Repair>,
}

impl Histories {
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
            self.add_timeline(*timeline);
        }
        for repair in &lineage.repairs {
            self.add_repair(*repair);
        }
    }

    /// Returns the timeline with this ID, if it is known.
    pub fn timeline(&self, id: u64) -> Option<&Timeline> {
        self.timelines.get(&id)
    }

    /// Returns the known timelines.
    pub fn timelines(&self) -> impl Iterator<Item = &Timeline> {
        self.timelines.values()
    }

    /// Returns the ID of the cluster that wrote `timeline`, if the timeline is known.
    pub fn cluster_of(&self, timeline: u64) -> Option<u64> {
        Some(self.timeline(timeline)?.cluster)
    }

    /// Returns the history of the state `head`, split at each restore into *logs*, in which indexes are comparable and
    /// entries can be replayed. The latest log comes first.
    pub fn logs(&self, head: Point) -> Vec<History> {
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
        logs.into_iter().map(History::new).collect()
    }

    /// Returns the history of the state `head` since the latest restore.
    pub fn log(&self, head: Point) -> History {
        self.logs(head).into_iter().next().unwrap_or_default()
    }

    /// Returns the whole history of the state `head`.
    pub fn history(&self, head: Point) -> History {
        let logs = self.logs(head).into_iter().rev();
        History::new(logs.flat_map(|log| log.ends).collect())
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
