//! The outcome of executing an entry, and what a failed attempt passes on to the next one.

use std::collections::BTreeMap;

use protocol::request::{RecordedFailure, SessionCounters, StatementResult, WriteReply};

use crate::write::engine::settings::EnabledSettings;

/// The result of an executed entry.
pub struct ExecutedEntry {
    /// The reply for the client. Its log index is not set yet.
    pub reply: WriteReply,
    /// The running hash of the results of all entries up to and including this entry. Replicas compare this hash to
    /// detect divergence.
    pub effect: u64,
    /// Whether the reply contains rows that can differ between nodes, e.g. from `PRAGMA page_count`.
    pub has_node_local_rows: bool,
}

/// The outcome of one attempt to execute an entry.
pub enum AttemptOutcome {
    /// The entry finished, and its changes are part of the current transaction.
    Done(ExecutedEntry),
    /// The caller must roll back the transaction and retry the entry with [`Always`](crate::SavepointPolicy::Always) as
    /// its savepoint policy.
    NeedsSavepoints,
    /// The caller must roll back the transaction, unless SQLite has already done so, and retry the entry in its own
    /// transaction, passing the [`RetryState`].
    RolledBack(RetryState),
}

/// Results carried over from earlier, rolled-back attempts to execute an entry. Use the default for the first attempt.
#[derive(Default)]
pub struct RetryState {
    /// Results of the units (SQL strings) that made SQLite roll back the transaction, keyed by the unit's position in
    /// the request.
    pub(super) rolled_back_units: BTreeMap<usize, RolledBackUnit>,
    /// The result of the whole entry, if it is already known. The retry then executes nothing.
    pub(super) finished: Option<Box<FinishedEntry>>,
    /// The failure that ended the last attempt, if other replicas might not reproduce it.
    pub(super) unrepeatable_failure: Option<Box<RecordedFailure>>,
}

impl RetryState {
    /// Takes the failure that ended the last attempt, if other replicas might not reproduce it. The leader must add it
    /// to [`recorded_failures`](protocol::request::WriteRequest::recorded_failures) before it proposes the request.
    pub fn take_unrepeatable_failure(&mut self) -> Option<RecordedFailure> {
        self.unrepeatable_failure.take().map(|failure| *failure)
    }
}

/// The result of a unit (one SQL string) that made SQLite roll back the transaction, and the execution state that a
/// retry resumes from.
pub(super) struct RolledBackUnit {
    pub(super) outcome: StatementResult,
    pub(super) counters: SessionCounters,
    /// Number of 32-bit words that have been consumed from the entry's random number generator.
    pub(super) random_position: u128,
    pub(super) settings: EnabledSettings,
}

/// The final result of an entry that was rolled back completely, and the change counters after that entry.
pub(super) struct FinishedEntry {
    pub(super) executed: ExecutedEntry,
    pub(super) counters: SessionCounters,
}
