//! Tracks how far each voter's log is known to have reached.
//!
//! A voter's *floor* is the position of the last committed entry that the voter has acknowledged. A voter acknowledges
//! an entry only after an fsync, and never truncates a committed entry, so its log cannot end below its floor. If it
//! does, the voter has lost data, e.g. because it was started from a volume snapshot. Raft's guarantee that every quorum
//! has every committed entry then no longer holds for a quorum that includes this voter.
//!
//! A floor remains true forever, so nodes merge floors from any source by keeping the highest. Floors are keyed by node
//! identity. A replaced node and every member of a recovered cluster have new identities, and thus start without floors.

use std::collections::BTreeMap;

use prost::Message;
use protocol::{Position, fault};

/// The floor of one voter.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Floor {
    /// The voter's identity.
    #[prost(fixed64, tag = "1")]
    pub voter: u64,
    #[prost(message, required, tag = "2")]
    pub position: Position,
}

/// The highest known floor of each voter.
#[derive(Clone, Debug, Default)]
pub(super) struct Floors(BTreeMap<u64, Position>);

impl Floors {
    /// Raises the floors to `floors`. Returns whether anything has changed.
    pub(super) fn raise(&mut self, floors: impl IntoIterator<Item = Floor>) -> bool {
        let mut has_changed = false;
        for Floor { voter, position } in floors {
            if self.0.get(&voter) < Some(&position) {
                self.0.insert(voter, position);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Forgets the floors of the nodes for which `is_member` returns false.
    pub(super) fn retain(&mut self, is_member: impl Fn(u64) -> bool) {
        self.0.retain(|voter, _| is_member(*voter));
    }

    pub(super) fn to_vec(&self) -> Vec<Floor> {
        let floors = self.0.iter();
        floors.map(|(&voter, &position)| Floor { voter, position }).collect()
    }

    /// Returns the positions of all floors, each of which is a committed entry.
    pub(super) fn positions(&self) -> impl Iterator<Item = Position> {
        self.0.values().copied()
    }

    /// Returns the floor of `voter` if a log that ends at `last_log` is below it.
    pub(super) fn find_missed(&self, voter: u64, last_log: Option<Position>) -> Option<Position> {
        fault!(NoFloorCheck, return None);
        self.0.get(&voter).copied().filter(|floor| last_log < Some(*floor))
    }

    /// Returns whether a vote counts, given where the logs of the `voter` and of the candidate end. The candidate needs
    /// every committed entry, so it must reach the floors of all voters.
    pub(super) fn counts_vote(&self, voter: u64, voter_log: Option<Position>, candidate_log: Option<Position>) -> bool {
        self.find_missed(voter, voter_log).is_none()
            && self.0.keys().all(|id| self.find_missed(*id, candidate_log).is_none())
    }
}
