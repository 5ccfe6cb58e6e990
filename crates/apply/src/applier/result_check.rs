//! Compares the result of each committed entry with the result that the leader has recorded in that entry.
//!
//! The log contains SQL, so a bug can make two nodes compute different results. For example, another join order assigns
//! other IDs in `INSERT … SELECT`, although the row count and the last ID are the same. The leader therefore adds two
//! hashes to each entry that runs client SQL: the running *effect hash*, which covers the counters, errors and returned
//! rows of all entries so far, and the *row hash* of the rows that this entry has changed.
//!
//! ```text
//!  begin_result ──► run the entry ──► check_result ──► … ──► SQLite commits ──► report_mismatches ──► publish
//! ```
//!
//! A mismatch does not change how the entry is applied, and does not show which of the two nodes is wrong. It is
//! reported only if its transaction commits, because the entries of a transaction that is rolled back run again.

use std::mem;

use sqlite::Error;

use crate::applier::Applier;
use crate::entry::{Entry, EntryResult};
use crate::hooks::{Mismatch, MismatchCause};

impl Applier {
    /// Prepares for [`Self::check_result`]. Rows are hashed only if the leader has hashed them too, because hashing needs
    /// memory that an earlier release did not count when it accepted the entry.
    pub(super) fn begin_result(&mut self, entry: &Entry) {
        let writer = &mut self.database.writer;
        writer.finish_row_hash();
        if entry.leader_result().is_some_and(|result| result.row_hash.is_some()) {
            writer.start_row_hash();
        }
    }

    /// Returns the result of the entry that has just run.
    pub(super) fn finish_result(&mut self) -> EntryResult {
        let writer = &mut self.database.writer;
        EntryResult {
            effect_hash: writer.state().effect,
            row_hash: writer.finish_row_hash(),
        }
    }

    /// Compares the result of `entry`, which has just run, with the leader's.
    pub(super) fn check_result(&mut self, entry: &Entry) {
        let own = self.finish_result();
        let Some(leader) = entry.leader_result() else { return };
        let has_same_rows = own.row_hash.is_none() || own.row_hash == leader.row_hash;
        if own.effect_hash == leader.effect_hash && has_same_rows {
            self.last_matched_index = entry.position.index;
        } else {
            self.add_mismatch(entry, MismatchCause::DifferentResult(own));
        }
    }

    pub(super) fn add_mismatch(&mut self, entry: &Entry, cause: MismatchCause) {
        self.uncommitted_mismatches.push(Mismatch {
            position: entry.position,
            cause,
            last_matched_index: self.last_matched_index,
            membership: self.database.writer.state().membership.clone(),
        });
    }

    /// Passes the mismatches of the transaction that has just committed to the recorder.
    pub(super) fn report_mismatches(&mut self) -> Result<(), Error> {
        let mismatches = mem::take(&mut self.uncommitted_mismatches);
        let Some(recorder) = &self.mismatch_recorder else {
            return Ok(());
        };
        mismatches
            .into_iter()
            .try_for_each(|mismatch| recorder.record_mismatch(mismatch))
    }
}
