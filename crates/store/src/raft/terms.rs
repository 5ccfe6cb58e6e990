//! Describes a leader's history in a few bytes, so that a node can check that the history contains its own entries.
//!
//! Comparing log entries is not enough for that. A snapshot has no entries to compare, and a voter that starts from an
//! old copy of its data directory can lead a term for the second time, so that different entries get the same position.
//! Each leader therefore records a [`TermStart`]: a random ID, and the entry that its term continues. The starts form a
//! tree, in which the path from a term to the root is the history of that term's leader:
//!
//! ```text
//!  term 1 ──┬── after 1.40: term 2 ──── after 2.90: term 5      contains 1.40 and 2.60, but not 1.41 or 3.50
//!           └── after 1.45: term 3
//! ```
//!
//! A start remains true whether or not its entries are ever committed. A node can therefore store it at any time, and
//! forget it at any time. A history ends at the first unknown start, and says nothing about older entries.
//!
//! The timelines of [`crate::history`] describe backups in the same way, but cannot serve here. A timeline exists only
//! once a leader stores a backup and its entry is committed, whereas a node must check a leader before its first entry.

use std::collections::BTreeMap;

use prost::Message;
use protocol::Position;

/// Maximum number of term starts that a node remembers, and thus the maximum length of a history.
pub(super) const TERMS_MAX: usize = 64;

/// The beginning of one leadership.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct TermStart {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// A random number that distinguishes two leaderships with the same term.
    #[prost(fixed64, tag = "2")]
    pub leadership_id: u64,
    /// The last entry in the leader's log when it was elected.
    #[prost(message, required, tag = "3")]
    pub previous: Position,
}

impl TermStart {
    /// Returns a number that identifies this leadership among those of all terms and all histories.
    pub(super) fn key(&self) -> u64 {
        self.leadership_id ^ self.term
    }

    /// Returns the position of the leadership's first entry.
    pub(super) fn first_entry(&self) -> Position {
        Position {
            term: self.term,
            index: self.previous.index.saturating_add(1),
        }
    }
}

/// The latest term starts that a node has learned of.
#[derive(Debug, Default)]
pub(super) struct KnownTerms(BTreeMap<u64, TermStart>);

impl KnownTerms {
    /// Adds `starts`, each of which replaces any other start of its term. Returns whether anything has changed.
    pub(super) fn add(&mut self, starts: &[TermStart]) -> bool {
        let mut has_changed = false;
        for start in starts {
            has_changed |= self.0.insert(start.term, *start) != Some(*start);
        }
        while self.0.len() > TERMS_MAX {
            self.0.pop_first();
        }
        has_changed
    }

    pub(super) fn to_vec(&self) -> Vec<TermStart> {
        self.0.values().copied().collect()
    }

    /// Returns the history of the leader of `term`, newest start first.
    pub(super) fn history(&self, term: u64) -> impl Iterator<Item = TermStart> {
        let find_parent = |start: &TermStart| {
            let parent = self.0.get(&start.previous.term);
            parent.filter(|parent| parent.term < start.term).copied()
        };
        std::iter::successors(self.0.get(&term).copied(), find_parent)
    }

    /// Returns the known starts whose terms belong to other leaderships in `history`.
    pub(super) fn find_reused(&self, history: &[TermStart]) -> impl Iterator<Item = TermStart> {
        history.iter().filter_map(|theirs| {
            let own = self.0.get(&theirs.term)?;
            (own.leadership_id != theirs.leadership_id).then_some(*own)
        })
    }
}

/// Returns the start in `history` that proves that the history has no entry at the position `entry`. Returns `None` if
/// the history has such an entry, or does not reach back far enough. `entry` must not be from a later term than the
/// history.
pub(super) fn find_excluding_start(history: &[TermStart], entry: Position) -> Option<TermStart> {
    for start in history {
        let previous = start.previous;
        if entry.term == start.term {
            return (entry.index <= previous.index).then_some(*start);
        }
        // Terms never decrease along a log, so `entry` must be `previous` or precede it in both term and index.
        let precedes = entry.index < previous.index && entry.term <= previous.term;
        if !precedes && entry != previous {
            return Some(*start);
        }
    }
    None
}
