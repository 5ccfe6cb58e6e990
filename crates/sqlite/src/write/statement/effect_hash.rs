//! Computes the effect hash, which summarizes the results that clients have received.

use protocol::request::{OutcomeKind, ResultSet, WriteCounters};
use xxhash_rust::xxh3::Xxh3Default;

use crate::write::statement::outcome::StatementOutput;
use crate::write::statement::results::put_rows_hash;

/// A running hash of the effects of all log entries, which replicas compare to detect divergence.
///
/// The hash covers affected row counts, last rowids, error codes and RETURNING rows. Error messages and query results
/// are excluded, because they can differ between replicas with identical content.
pub(crate) struct EffectHash {
    hash: Xxh3Default,
}

impl EffectHash {
    /// Starts from the hash of all previous entries.
    pub(crate) fn new(before: u64) -> Self {
        let mut hash = Xxh3Default::new();
        hash.update(&before.to_le_bytes());
        Self { hash }
    }

    /// Adds the result of a unit (one SQL string) that has succeeded.
    pub(crate) fn add_output(&mut self, output: &StatementOutput) {
        match &output.outcome {
            OutcomeKind::Changes(changes) => self.add_changes(changes),
            OutcomeKind::Rows(rows) if output.is_returning => self.add_rows(rows),
            OutcomeKind::Rows(_) | OutcomeKind::Error(_) => {}
        }
    }

    pub(crate) fn add_changes(&mut self, changes: &WriteCounters) {
        self.hash.update(b"C");
        self.hash.update(&changes.last_insert_id.to_le_bytes());
        self.hash.update(&changes.rows_affected.to_le_bytes());
    }

    /// Adds a failure, identified by SQLite's primary result code.
    pub(crate) fn add_error(&mut self, code: i32) {
        self.hash.update(b"E");
        self.hash.update(&code.to_le_bytes());
    }

    pub(crate) fn add_request_failure(&mut self) {
        self.hash.update(b"F");
    }

    /// Adds the rows of a RETURNING clause.
    fn add_rows(&mut self, rows: &ResultSet) {
        self.hash.update(b"R");
        put_rows_hash(rows, |hash| self.hash.update(hash));
    }

    /// Returns the hash of all entries up to and including this entry.
    pub(crate) fn finish(&self) -> u64 {
        self.hash.digest()
    }
}
