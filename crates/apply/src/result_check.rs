//! Compares the result of each committed entry with the result that the leader has logged in that entry.
//!
//! The log contains SQL, so a bug can make two nodes compute different results. For example, another join order assigns
//! other IDs in `INSERT … SELECT`, although the row count and the last ID are the same. The leader therefore adds two
//! hashes to each entry that runs client SQL: the running *effect hash*, which covers the counters, errors and returned
//! rows of all entries so far, and the *row hash* of the rows that this entry has changed.
//!
//! The client has received the leader's result, so any other result is rolled back before it can be seen:
//!
//! ```text
//!  run the entry ──► compare ──► commit ──► publish
//!        ▲              │ differs
//!        │              ▼
//!        │          roll back ── for the second time ──► Error::DifferentResult
//!        │              │
//!        └── commit the earlier entries, and reopen the connection
//! ```
//!
//! The second try removes the causes that depend on the connection, such as a cached statement.

use protocol::{Position, fault};
use sqlite::{Error, ReplicaState};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::entry::Entry;

/// What an applier does with a committed entry whose result differs from the logged one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DifferencePolicy {
    /// Tries once more on a new connection, and then fails with [`Error::DifferentResult`].
    #[default]
    Retry,
    /// Fails without a second try, because the caller depends on the state of the connection.
    Refuse,
    /// Keeps its own results for the entries through this position, and drops a transaction that has other effects than
    /// on the leader. Later entries are handled as with [`Self::Retry`].
    OverrideThrough(Position),
}

/// Compares the results of entries with the logged results.
#[derive(Default)]
pub(crate) struct ResultChecker {
    pub policy: DifferencePolicy,
    /// The index of the last entry whose result has matched the logged one, or 0.
    pub last_matched_index: u64,
}

impl ResultChecker {
    /// Compares the result of `entry` with the logged one. `state` and `row_hash` describe the entry that has just run.
    ///
    /// # Errors
    ///
    /// Returns [`Error::DifferentResult`] if the results differ, unless the entry is overridden.
    pub(crate) fn check(
        &mut self,
        entry: &Entry,
        state: &mut ReplicaState,
        row_hash: Option<u64>,
    ) -> Result<(), Error> {
        fault!(NoComparison, return Ok(()));
        let Some(logged) = entry.leader_result() else {
            return Ok(());
        };
        let differing_rows = row_hash.filter(|_| row_hash != logged.row_hash);
        if state.effect == logged.effect_hash && differing_rows.is_none() {
            self.last_matched_index = entry.position.index;
            return Ok(());
        }
        self.check_overridden(entry)?;
        fault!(UnchangedRunningHash, return Ok(()));
        // The effect hash may still equal the logged one. A copy with the logged rows would then go unnoticed.
        if let Some(row_hash) = differing_rows {
            state.effect = xxh3_64_with_seed(&row_hash.to_le_bytes(), state.effect);
        }
        Ok(())
    }

    /// Fails with [`Error::DifferentResult`] unless `entry` may have another result than the logged one.
    pub(crate) fn check_overridden(&self, entry: &Entry) -> Result<(), Error> {
        let Position { term, index } = entry.position;
        match self.policy {
            // A later leader may have replaced an entry that was not committed yet.
            DifferencePolicy::OverrideThrough(last) if term <= last.term && index <= last.index => Ok(()),
            DifferencePolicy::OverrideThrough(_) | DifferencePolicy::Retry | DifferencePolicy::Refuse => {
                Err(Error::DifferentResult { index })
            }
        }
    }
}
