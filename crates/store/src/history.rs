//! Histories: which stored states a database descends from. Every upload, deletion, listing, search and restore of a
//! backup or the log archive bases its decision on this module.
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
//!            │               └──► r: 1–15       r: a cluster that was restored from entry 70
//!            └──► x: 41–55                      x: a clone of the volume at entry 40
//! ```
//!
//! The database contains only its latest timelines ([`Lineage`]). [`Histories`] combines them with the timelines that
//! backups and the log archive record.
//!
//! Invariants:
//!
//! * If a timeline is unknown, its ancestors count as unrelated. Missing knowledge can therefore keep a backup or make a
//!   restore ask for a name, but cannot delete a backup.
//! * Only the question of whether a new cluster has superseded another one depends on clocks.

use std::collections::{BTreeMap, BTreeSet};

pub use protocol::history::{Lineage, Origin, Point, Repair, Timeline, TimelineStart};

#[cfg(test)]
mod tests;

/// A state and all of its known ancestors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// For each timeline, the last point that belongs to the history. Oldest first.
    ends: Vec<Point>,
}

impl History {
    /// Returns, for each timeline, the last point that belongs to the history. Oldest first.
    pub fn ends(&self) -> &[Point] {
        &self.ends
    }

    /// Returns the last index on `timeline` that belongs to the history.
    pub fn end_of(&self, timeline: u64) -> Option<u64> {
        let end = self.ends.iter().rfind(|end| end.timeline == timeline);
        end.map(|end| end.index)
    }

    /// Returns whether `point` is the last state of the history, or one of its ancestors.
    pub fn contains(&self, point: Point) -> bool {
        self.end_of(point.timeline).is_some_and(|end| point.index <= end)
    }
}

/// How a stored state relates to a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// An ancestor that the same cluster stored. Only such a backup may be overwritten or expired.
    Own,
    /// An ancestor that was stored by a cluster from which this cluster was restored or recovered.
    Ancestor,
    /// Not an ancestor, although it has the same cluster ID. One side is a clone, or was rolled back.
    Branch,
    /// Anything else, including a backup that records no history.
    Foreign,
}

/// A state that exists in a storage location.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredPoint {
    /// The state.
    pub point: Point,
    /// When the state was stored, in microseconds since the Unix epoch.
    pub time_us: i64,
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
        logs.into_iter().map(|ends| History { ends }).collect()
    }

    /// Returns the history of the state `head` since the latest restore.
    pub fn log(&self, head: Point) -> History {
        self.logs(head).into_iter().next().unwrap_or_default()
    }

    /// Returns the whole history of the state `head`.
    pub fn history(&self, head: Point) -> History {
        let logs = self.logs(head).into_iter().rev();
        History {
            ends: logs.flat_map(|log| log.ends).collect(),
        }
    }

    /// Returns how `point` relates to the database of `cluster`, whose history is `history`.
    pub fn relation(&self, point: Point, cluster: u64, history: &History) -> Relation {
        let is_same_cluster = self.cluster_of(point.timeline) == Some(cluster);
        match (history.contains(point), is_same_cluster) {
            (true, true) => Relation::Own,
            (true, false) => Relation::Ancestor,
            (false, true) => Relation::Branch,
            (false, false) => Relation::Foreign,
        }
    }

    /// Returns whether the node that stored `point` had to be repaired later. Its copy of the database and its hashes
    /// may then be wrong. Its log entries are not affected.
    pub fn is_suspect(&self, point: Point) -> bool {
        let node = self.timeline(point.timeline).map(|timeline| timeline.node);
        let mut repairs = self.repairs.iter().filter(|repair| Some(repair.node) == node);
        // The state at index 0 is built from the log, and not copied from a database.
        point.index > 0 && repairs.any(|repair| self.log(repair.after).contains(point))
    }

    /// Returns the `stored` states from which no other stored state descends, oldest first. Each is the end of one
    /// history, whose name is the ID of its last timeline.
    pub fn heads(&self, stored: &[StoredPoint]) -> Vec<StoredPoint> {
        let mut latest = BTreeMap::<u64, StoredPoint>::new();
        for stored in stored {
            let known = latest.entry(stored.point.timeline).or_insert(*stored);
            known.point = known.point.max(stored.point);
            known.time_us = known.time_us.max(stored.time_us);
        }
        // The last index of each timeline from which another timeline descends.
        let mut forks = BTreeMap::<u64, u64>::new();
        let mut seen = BTreeSet::new();
        for mut id in latest.keys().copied() {
            while seen.insert(id)
                && let Some(parent) = self.timeline(id).and_then(|timeline| timeline.parent)
            {
                let fork = forks.entry(parent.timeline).or_default();
                *fork = parent.index.max(*fork);
                id = parent.timeline;
            }
        }
        let mut heads: Vec<StoredPoint> = latest.into_values().collect();
        heads.retain(|head| {
            forks
                .get(&head.point.timeline)
                .is_none_or(|fork| head.point.index > *fork)
        });
        heads.sort_by_key(|head| head.time_us);
        heads
    }

    /// Returns the ends of the histories that an unattended restore could mean. With more than one, it must not guess.
    pub fn candidates(&self, stored: &[StoredPoint]) -> Vec<StoredPoint> {
        let heads = self.heads(stored);
        let mut current = heads.clone();
        current.retain(|head| !heads.iter().any(|other| self.supersedes(other, head)));
        // With wrong clocks, histories can supersede each other.
        if current.is_empty() { heads } else { current }
    }

    /// Returns the ends of the histories that match `name`, which is the ID of a cluster or of a timeline. A timeline
    /// stands for its cluster's continuation of it, so that a name remains valid after an election.
    pub fn find_named(&self, stored: &[StoredPoint], name: u64) -> Vec<StoredPoint> {
        let cluster = self.cluster_of(name).unwrap_or(name);
        let mut stored = stored.to_vec();
        stored.retain(|stored| self.cluster_of(stored.point.timeline) == Some(cluster));
        let mut heads = self.heads(&stored);
        if let Some(exact) = heads.iter().find(|head| head.point.timeline == name) {
            return vec![*exact];
        }
        heads.retain(|head| name == cluster || self.log(head.point).end_of(name).is_some());
        heads
    }

    /// Returns when `cluster` was founded, recovered or restored, in microseconds since the Unix epoch, if that is known.
    pub fn cluster_start_us(&self, cluster: u64) -> Option<i64> {
        let timelines = self.timelines.values().filter(|it| it.cluster == cluster);
        let starts = timelines.filter(|it| it.origin() != Origin::Election);
        starts.map(|it| it.started_us).min()
    }

    /// Returns whether `later` belongs to a new cluster, since whose start `earlier` has stored nothing. A clone or a
    /// rollback starts no cluster, so it supersedes nothing.
    fn supersedes(&self, later: &StoredPoint, earlier: &StoredPoint) -> bool {
        let Some(cluster) = self.cluster_of(later.point.timeline) else {
            return false;
        };
        let mut earlier_ends = self.history(earlier.point).ends.into_iter();
        self.cluster_start_us(cluster)
            .is_some_and(|start_us| earlier.time_us <= start_us)
            && earlier_ends.all(|end| self.cluster_of(end.timeline) != Some(cluster))
    }
}
