//! The state of a node's database, as the [repair rules](crate::health::rules) see it.

use std::collections::BTreeMap;

use protocol::Position;

use crate::health::blocked::BlockedEntry;
use crate::health::state_hash::{HashKind, INTACT, NO_CORRUPT_INDEX, StateHash};
use crate::member::NodeId;

/// The condition of each voter, or `None` if it has not responded.
pub(crate) type Voters = BTreeMap<NodeId, Option<Condition>>;

/// Describes the database of one node. `RaftNode::condition` returns this node's, and `HealthReport::condition` a peer's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Condition {
    pub progress: Progress,
    pub integrity: IntegrityState,
    /// False if the node has rebuilt its page checksums, and no other node has confirmed its content yet.
    pub is_confirmed: bool,
    /// The index of the last entry that the node has applied.
    pub applied: u64,
    /// The last entry in the node's log, if the node has a blocked entry.
    pub last_log: Option<Position>,
    /// True if the node is the leader, and has applied the entries of all earlier terms.
    pub is_current_leader: bool,
    /// Why the node's last attempt to copy the leader's database has failed, while it needs a copy.
    pub copy_failure: Option<CopyFailure>,
}

/// Whether a node applies the log. In every state, it still votes and appends entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    Applying,
    /// The node has stopped before an entry. Its database is correct up to that entry.
    Blocked(BlockedEntry),
    /// The node serves nothing from its database, which is about to be replaced.
    Quarantined {
        /// The entry that the node was blocked on before, and that it has not got past.
        blocked: Option<BlockedEntry>,
    },
}

/// What a node knows about corruption in its database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IntegrityState {
    /// A page has failed its checksum, or the latest verification has found corruption.
    Corrupt,
    /// No corruption is known, but the node has no recent integrity check to show.
    Unverified,
    /// The latest integrity check has passed, including that of the FTS5 indexes.
    Verified,
}

/// Why a node could not copy the leader's database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CopyFailure {
    /// The copy does not fit next to the node's own database.
    NoSpace,
    Other,
}

impl Condition {
    pub(crate) fn is_applying(&self) -> bool {
        self.progress == Progress::Applying
    }

    pub(crate) fn is_quarantined(&self) -> bool {
        matches!(self.progress, Progress::Quarantined { .. })
    }

    /// Returns the entry that the node cannot apply, even if the node is also in quarantine.
    pub(crate) fn blocked_entry(&self) -> Option<BlockedEntry> {
        match self.progress {
            Progress::Applying => None,
            Progress::Blocked(entry) => Some(entry),
            Progress::Quarantined { blocked } => blocked,
        }
    }

    pub(crate) fn blocked_index(&self) -> Option<u64> {
        self.blocked_entry().map(|entry| entry.index)
    }

    pub(crate) fn is_corrupt(&self) -> bool {
        self.integrity == IntegrityState::Corrupt
    }
}

impl Progress {
    pub(crate) fn new(is_quarantined: bool, blocked: Option<BlockedEntry>) -> Self {
        match blocked {
            _ if is_quarantined => Self::Quarantined { blocked },
            Some(entry) => Self::Blocked(entry),
            None => Self::Applying,
        }
    }
}

impl IntegrityState {
    /// Returns the state of a node with the recent `hashes`.
    pub(crate) fn new(is_corrupt: bool, hashes: &[StateHash]) -> Self {
        let find_latest = |kind| {
            let checks = hashes.iter().filter(|hash| hash.kind == kind);
            checks.max_by_key(|check| check.index).map(|check| check.hash)
        };
        let has_passed = find_latest(HashKind::IntegrityCheck) == Some(INTACT)
            && find_latest(HashKind::FullTextCheck).is_none_or(|hash| hash == NO_CORRUPT_INDEX);
        if is_corrupt {
            Self::Corrupt
        } else if has_passed {
            Self::Verified
        } else {
            Self::Unverified
        }
    }
}

#[cfg(test)]
impl Condition {
    /// Returns the condition of a follower without any defect that has applied the entries through `applied`.
    pub(crate) fn healthy(applied: u64) -> Self {
        Self {
            progress: Progress::Applying,
            integrity: IntegrityState::Verified,
            is_confirmed: true,
            applied,
            last_log: None,
            is_current_leader: false,
            copy_failure: None,
        }
    }

    /// Returns the condition of a follower that has computed another result for the entry at `index`.
    pub(crate) fn differing(index: u64) -> Self {
        let cause = crate::health::blocked::BlockCause::DifferentResult.into();
        Self {
            progress: Progress::Blocked(BlockedEntry { index, cause }),
            ..Self::healthy(index - 1)
        }
    }
}
