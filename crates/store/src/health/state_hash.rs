//! Keeps recent hashes of this node's database, which nodes compare to detect divergence.
//!
//! All nodes hash at the same log indexes, which `Verify` entries determine. If two nodes report different hashes for
//! the same index, at least one of them has diverged.
//!
//! The hashes are kept only in memory, because after a restart they could not be trusted to describe the database on
//! disk. They are cleared when the database is replaced.
//!
//! Invariant: a hash describes the state right after the entry at its index, regardless of batch boundaries.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::Mutex;

#[cfg(test)]
mod tests;

/// A hash of the database state right after one log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateHash {
    /// Which part of the state was hashed.
    pub kind: HashKind,
    /// The log index of the entry after which the state was hashed.
    pub index: u64,
    /// The hash value.
    pub hash: u64,
}

/// What a [`StateHash`] covers. The hashes are recorded during a *verification*, in which `Verify` entries make every
/// node check one range of its database after another, each at the same index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum HashKind {
    /// The rows in the range that a `Verify` entry names.
    Range,
    /// The hashes of all ranges of a pass, which cover the entire database. Recorded at the last range.
    Content,
    /// The replicated state other than user data: idempotency keys and loads in progress. Recorded at the last
    /// range.
    InternalState,
    /// The result of SQLite's integrity checks in a pass. [`INTACT`] is recorded only at the last range. [`CORRUPT`] is
    /// recorded at the range that finds corruption, and at every later range of the pass.
    IntegrityCheck,
    /// The names of the FTS5 tables whose indexes have failed their checks in a pass so far, or [`NO_CORRUPT_INDEX`].
    /// Recorded at every range. This is separate from `IntegrityCheck`, because SQL can corrupt such an index on every
    /// replica, which must not keep the replicas from repairing each other's pages.
    FullTextCheck,
}

/// Value of [`HashKind::IntegrityCheck`] if SQLite's integrity check passed.
pub const INTACT: u64 = 1;
/// Value of [`HashKind::IntegrityCheck`] if SQLite found corrupt pages, or an index that does not match its table.
pub const CORRUPT: u64 = 0;
/// Value of [`HashKind::FullTextCheck`] if every FTS5 index so far is intact.
pub const NO_CORRUPT_INDEX: u64 = 0;

/// Number of verifications whose hashes are kept.
const VERIFICATIONS_MAX: usize = 8;

/// Number of ranges whose hashes are kept. The leader proposes at most one range per comparison.
const RANGES_MAX: usize = 16;

/// The most recent hashes of a node's database.
#[derive(Debug, Default)]
pub struct StateHashes(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Incremented whenever the database is replaced.
    epoch: u64,
    /// The recent `(index, hash)` pairs of each kind, oldest first.
    rings: BTreeMap<HashKind, VecDeque<(u64, u64)>>,
}

impl StateHashes {
    /// Records a hash, replacing any existing hash with the same kind and index.
    pub fn record(&self, state_hash: StateHash) {
        self.0.lock().record(state_hash);
    }

    /// Returns the epoch, a counter that is incremented whenever the database is replaced. Pass the epoch to
    /// [`Self::record_in_epoch`].
    pub fn epoch(&self) -> u64 {
        self.0.lock().epoch
    }

    /// Like [`Self::record`], but ignores the hash if the database has been replaced since `epoch` was obtained.
    pub fn record_in_epoch(&self, epoch: u64, state_hash: StateHash) {
        let mut state = self.0.lock();
        if state.epoch == epoch {
            state.record(state_hash);
        }
    }

    /// Clears all hashes and starts a new epoch. Called when the database is replaced.
    pub fn clear(&self) {
        let mut state = self.0.lock();
        state.epoch += 1;
        state.rings.clear();
    }

    /// Returns all retained hashes.
    pub fn all(&self) -> Vec<StateHash> {
        let state = self.0.lock();
        let state_hashes = state.rings.iter().flat_map(|(kind, ring)| {
            ring.iter().map(|(index, hash)| StateHash {
                kind: *kind,
                index: *index,
                hash: *hash,
            })
        });
        state_hashes.collect()
    }

    /// Returns the most recent hash of the given kind.
    pub fn last(&self, kind: HashKind) -> Option<StateHash> {
        let (index, hash) = *self.0.lock().rings.get(&kind)?.back()?;
        Some(StateHash { kind, index, hash })
    }
}

impl State {
    fn record(&mut self, state_hash: StateHash) {
        let StateHash { kind, index, hash } = state_hash;
        let ring = self.rings.entry(kind).or_default();
        ring.retain(|(known, _)| *known != index);
        ring.push_back((index, hash));
        let capacity = match kind {
            HashKind::Range | HashKind::IntegrityCheck | HashKind::FullTextCheck => RANGES_MAX,
            HashKind::Content | HashKind::InternalState => VERIFICATIONS_MAX,
        };
        if ring.len() > capacity {
            ring.pop_front();
        }
    }
}
