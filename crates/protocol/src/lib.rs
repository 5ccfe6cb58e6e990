//! Defines and encodes statements, requests, replies, rows and log entries.
//!
//! The other crates use these types to exchange SQL and its results. This crate performs no I/O and does not depend on
//! SQLite or JSON.
//!
//! Invariants:
//!
//! * The next release can decode everything that this release encodes. Fields may be added but are never renumbered
//!   (invariant D11).
//! * In the protobuf messages, NULL is represented by the absence of a `Value`, both in memory and on the wire.

pub mod capture;
pub mod changes;
pub mod entry;
pub mod error;
pub mod history;
pub mod request;
pub mod rows;
pub mod time_zone;
pub mod version;

use std::fmt;

/// The position of an entry in the replicated log. Positions are ordered by term and then by index, which is how Raft
/// compares logs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Message)]
pub struct Position {
    /// Term of the leader that proposed the entry.
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// Log index. Consecutive entries have consecutive indexes.
    #[prost(uint64, tag = "2")]
    pub index: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.term, self.index)
    }
}

/// Marks a fault injection point: runs the given code when the simulator has disabled the named safeguard. Tests use
/// this to confirm that the simulator detects the resulting bug.
///
/// The macro expands to nothing unless the calling crate has both debug assertions and its `mutations` feature, which
/// only the simulator enables. The feature alone would not be enough, because Cargo also enables it for a server that is
/// built together with the simulator. `scripts/nomutations` checks the resulting binaries.
///
/// ```ignore
/// fault!(NoComparison, return); // returns early if the safeguard is disabled
/// fault!(LocalRandom, let seed = seed ^ local_random()); // rebinds `seed` only if the safeguard is disabled
/// fault!(is_next(&dir), let proposal = proposal.of_next_release()); // only if the predicate is true for `dir`
/// ```
#[macro_export]
macro_rules! fault {
    (@ $when:expr, let $value:ident = $other:expr) => {
        #[cfg(all(debug_assertions, feature = "mutations"))]
        let $value = if $when { $other } else { $value };
    };
    (@ $when:expr, $action:expr) => {
        #[cfg(all(debug_assertions, feature = "mutations"))]
        if $when {
            $action;
        }
    };
    ($guard:ident, $($action:tt)+) => {
        $crate::fault!(@ mutation::is_active(mutation::Mutation::$guard), $($action)+);
    };
    ($predicate:ident($dir:expr), $($action:tt)+) => {
        $crate::fault!(@ mutation::$predicate($dir), $($action)+);
    };
}
