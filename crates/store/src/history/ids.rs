//! The IDs of timelines, histories and clusters. All of them are shown as 16 hexadecimal digits.

use std::fmt;

/// The random ID of a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimelineId(pub u64);

/// The ID of a history. A timeline inherits it from its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryId(pub u64);

/// The random ID of a cluster. A restore into a new cluster and a recovery from quorum loss change it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterId(pub u64);

impl HistoryId {
    /// Returns the ID of a history that shares no part of `timeline` with another history.
    pub fn for_timeline(timeline: TimelineId) -> Self {
        Self(timeline.0)
    }

    /// Returns the ID of a history that shares `timeline` only up to the entry `last_shared_index`. It is the timeline's
    /// ID plus the first index that no other history has. Timeline IDs are random, so a collision is very unlikely.
    pub fn for_branch(timeline: TimelineId, last_shared_index: u64) -> Self {
        Self(timeline.0.wrapping_add(last_shared_index).wrapping_add(1))
    }

    /// Returns whether one of the constructors above has derived this ID from `timeline`, at or before `index`.
    pub fn branches_at_or_before(self, timeline: TimelineId, index: u64) -> bool {
        self.0.wrapping_sub(timeline.0) <= index
    }
}

impl ClusterId {
    /// Decodes a stored ID. The formats use 0 if there is no cluster.
    pub fn decode(stored: u64) -> Option<Self> {
        (stored != 0).then_some(Self(stored))
    }

    /// The inverse of [`Self::decode`].
    pub fn encode(id: Option<Self>) -> u64 {
        id.map_or(0, |id| id.0)
    }
}

impl fmt::Display for TimelineId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Display for HistoryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
