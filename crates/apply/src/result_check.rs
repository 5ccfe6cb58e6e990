//! Compares the result of each committed entry with the result that the leader has recorded in that entry.
//!
//! The log contains SQL, so a bug can make two nodes compute different results. For example, another join order assigns
//! other IDs in `INSERT … SELECT`, although the row count and the last ID are the same. The leader therefore adds two
//! hashes to each entry that runs client SQL: the running *effect hash*, which covers the counters, errors and returned
//! rows of all entries so far, and the *row hash* of the rows that this entry has changed.
//!
//! ```text
//!  run the entry ──► check ──► … ──► SQLite commits ──► report_mismatches ──► publish
//! ```
//!
//! A mismatch does not change how the entry is applied, and does not show which of the two nodes is wrong. It is
//! reported only if its transaction commits, because the entries of a transaction that is rolled back run again.

use std::mem;
use std::sync::Arc;

use sqlite::{Error, ReplicaState};

use crate::entry::{Entry, EntryResult};
use crate::hooks::{Mismatch, MismatchCause, MismatchRecorder};

/// Finds the entries that have another result than on the leader.
pub(crate) struct ResultChecker {
    /// The mismatches of the open transaction.
    uncommitted: Vec<Mismatch>,
    /// See [`Mismatch::last_matched_index`].
    last_matched_index: u64,
    recorder: Option<Arc<dyn MismatchRecorder>>,
}

impl ResultChecker {
    pub(crate) fn new(recorder: Option<Arc<dyn MismatchRecorder>>) -> Self {
        Self {
            uncommitted: Vec::new(),
            last_matched_index: 0,
            recorder,
        }
    }

    /// Forgets the mismatches of a transaction that was rolled back.
    pub(crate) fn begin_transaction(&mut self) {
        self.uncommitted.clear();
    }

    /// Compares the result of `entry` with the leader's. `state` and `row_hash` are those after the entry has run.
    pub(crate) fn check(&mut self, entry: &Entry, state: &ReplicaState, row_hash: Option<u64>) {
        let Some(leader) = entry.leader_result() else { return };
        let has_same_rows = row_hash.is_none() || row_hash == leader.row_hash;
        if state.effect == leader.effect_hash && has_same_rows {
            self.last_matched_index = entry.position.index;
            return;
        }
        let own = EntryResult {
            effect_hash: state.effect,
            row_hash,
        };
        self.add_mismatch(entry, state, MismatchCause::DifferentResult(own));
    }

    /// Records that this node has not applied `entry` as the leader did. `state` is that after the entry has run.
    pub(crate) fn add_mismatch(&mut self, entry: &Entry, state: &ReplicaState, cause: MismatchCause) {
        self.uncommitted.push(Mismatch {
            position: entry.position,
            cause,
            last_matched_index: self.last_matched_index,
            membership: state.membership.clone(),
        });
    }

    /// Passes the mismatches of the transaction that has just committed to the recorder.
    pub(crate) fn report_mismatches(&mut self) -> Result<(), Error> {
        let mismatches = mem::take(&mut self.uncommitted);
        let Some(recorder) = &self.recorder else {
            return Ok(());
        };
        mismatches
            .into_iter()
            .try_for_each(|mismatch| recorder.record_mismatch(mismatch))
    }
}
