//! The parts of a node that commit and roll back together with its database, and the state of that rollback.
//!
//! A rollback can fail, e.g. on a full disk, and a corrupt database must not be rolled back at all. A transaction that
//! ends without a commit therefore only leaves a `State`:
//!
//! | State | Event | Next state |
//! | --- | --- | --- |
//! | `Idle` | A transaction begins. | `Uncommitted` |
//! | `Uncommitted` | The transaction commits. | `Idle` |
//! | `Uncommitted` | The rollback begins, e.g. after a timeout. | `Undoing` |
//! | any | Pending commits must be discarded, e.g. after a leader change, or a committed entry fails. | `Discarding` |
//! | `Undoing`, `Discarding` | The rollback succeeds. Otherwise it is repeated before the next transaction. | `Idle` |
//! | any | The database is replaced or reopened. | `Idle`, or `Stopped` if that fails |

use sqlite::{DatabaseWriter, Error};

use crate::changes::capture::ChangeCapture;
use crate::idempotency::IdempotencyKeys;
use crate::result_check::ResultChecker;
use crate::staging::Loads;

/// What a transaction changes besides the database and its idempotency keys.
pub(crate) struct Participants {
    state: State,
    pub changes: ChangeCapture,
    pub loads: Loads,
    pub results: ResultChecker,
}

/// What must happen before the next transaction. The module documentation lists the transitions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Nothing. Commits may be pending.
    Idle,
    /// The last transaction must be rolled back, unless it commits.
    Uncommitted,
    /// The rollback of the last transaction must be repeated.
    Undoing,
    /// The last transaction must be rolled back, and all pending commits must be discarded.
    Discarding,
    /// The database could not be replaced or reopened, so there is no next transaction.
    Stopped,
}

impl Participants {
    pub(crate) fn new(changes: ChangeCapture, loads: Loads) -> Self {
        Self {
            state: State::Idle,
            changes,
            loads,
            results: ResultChecker::default(),
        }
    }

    /// Returns whether every transaction so far has been committed or rolled back.
    pub(crate) fn is_idle(&self) -> bool {
        self.state == State::Idle
    }

    /// Returns whether replacing or reopening the database has failed.
    pub(crate) fn is_stopped(&self) -> bool {
        self.state == State::Stopped
    }

    /// Rolls back the last transaction unless it has committed, and prepares for the next one.
    pub(crate) fn begin(&mut self, writer: &mut DatabaseWriter, keys: &mut IdempotencyKeys) -> Result<(), Error> {
        assert!(!self.is_stopped(), "the applier has no database anymore");
        self.undo(writer, keys)?;
        self.state = State::Uncommitted;
        self.changes.begin(writer)
    }

    /// Records that SQLite has committed the transaction.
    pub(crate) fn record_commit(&mut self) {
        self.state = State::Idle;
    }

    /// Makes the next [`Self::undo`] discard all pending commits too.
    pub(crate) fn require_discard(&mut self) {
        self.state = State::Discarding;
    }

    /// Records that the database is being closed.
    pub(crate) fn stop(&mut self) {
        self.state = State::Stopped;
    }

    /// Records that a database has been opened. Closing the previous one has ended its transaction.
    pub(crate) fn resume(&mut self) {
        self.state = State::Idle;
    }

    /// Carries out the rollback that the state requires, if any. If [`Error::is_retryable`] is true, the call can be
    /// repeated.
    pub(crate) fn undo(&mut self, writer: &mut DatabaseWriter, keys: &mut IdempotencyKeys) -> Result<(), Error> {
        match self.state {
            State::Idle | State::Stopped => return Ok(()),
            State::Uncommitted | State::Undoing => {
                // A failed attempt may have replaced the connection, which loses the count of its frames.
                let may_have_written_frames = self.state == State::Undoing || writer.has_written_frames();
                self.state = State::Undoing;
                self.changes.rollback();
                keys.on_rollback(writer.committed().applied.map_or(0, |at| at.index));
                writer.rollback()?;
                if may_have_written_frames {
                    self.truncate_wal(writer)?;
                }
            }
            State::Discarding => {
                self.changes.discard_pending();
                writer.discard_pending_commits()?;
                keys.reload(writer)?;
                self.truncate_wal(writer)?;
            }
        }
        self.state = State::Idle;
        Ok(())
    }

    /// Removes the frames that a rollback has left in the WAL, because they may have filled the disk.
    fn truncate_wal(&self, writer: &mut DatabaseWriter) -> Result<(), Error> {
        // Truncating fsyncs the WAL, and durable entries never write their changes again.
        self.changes.flush()?;
        writer.truncate_wal()
    }
}
