//! The state that one SQL string leaves for the next string of the same request, dump or interactive transaction.

use protocol::request::SessionCounters;

use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::write::ddl::reload::reload_schema_after_rollback;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;
use crate::write::statement::savepoint::{Savepoint, SavepointKind};

// These three messages match SQLite's.
pub(crate) const NESTED_BEGIN_MESSAGE: &str = "cannot start a transaction within a transaction";
pub(crate) const NOTHING_TO_COMMIT_MESSAGE: &str = "cannot commit - no transaction is active";
pub(crate) const NOTHING_TO_ROLL_BACK_MESSAGE: &str = "cannot rollback - no transaction is active";

/// What a client can observe of its earlier statements, apart from the database and the settings.
pub(crate) struct SessionState {
    counters: SessionCounters,
    flags: StatementFlags,
    /// The savepoint that emulates the client's open transaction.
    transaction: Option<Savepoint>,
}

impl SessionState {
    pub(crate) fn new(counters: SessionCounters) -> Self {
        Self {
            counters,
            flags: StatementFlags::empty(),
            transaction: None,
        }
    }

    /// Returns a copy, which can replace this session after a statement has been rolled back. No emulated transaction
    /// may be open.
    pub(crate) fn duplicate(&self) -> Self {
        debug_assert!(self.transaction.is_none(), "a savepoint cannot be copied");
        Self {
            transaction: None,
            ..*self
        }
    }

    /// Returns `last_insert_rowid()`, `changes()` and `total_changes()` as of the last runner that has finished.
    pub(crate) fn counters(&self) -> SessionCounters {
        self.counters
    }

    pub(crate) fn set_counters(&mut self, counters: SessionCounters) {
        self.counters = counters;
    }

    /// Returns the union of the flags of all statements so far.
    pub(crate) fn flags(&self) -> StatementFlags {
        self.flags
    }

    pub(crate) fn add_flags(&mut self, flags: StatementFlags) {
        self.flags |= flags;
    }

    /// Returns whether an emulated BEGIN has not been followed by a COMMIT or ROLLBACK.
    pub(crate) fn has_open_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    /// Forgets the open transaction, after an enclosing savepoint has been rolled back.
    pub(super) fn forget_transaction(&mut self) {
        self.transaction = None;
    }

    /// Emulates BEGIN, COMMIT or ROLLBACK with a savepoint, because the log entry already runs in a transaction.
    /// `flags` identify the statement. Returns the error that SQLite would return, if any.
    ///
    /// `BEGIN; …; COMMIT` can appear in one SQL string, or span the strings of an atomic request. If any statement
    /// fails, the whole string or atomic request is rolled back.
    ///
    /// Invariant: a transaction ends in the string or atomic request where it began, so a transaction never outlives
    /// its log entry.
    pub(super) fn control_transaction(
        &mut self,
        engine: Engine<'_>,
        flags: StatementFlags,
    ) -> Result<Option<SqlError>, Error> {
        let fail = |reason: &str| Ok(Some(SqlError::new(reason)));
        if flags.contains(StatementFlags::BEGIN) {
            if self.has_open_transaction() {
                return fail(NESTED_BEGIN_MESSAGE);
            }
            self.transaction = Some(Savepoint::open(engine, SavepointKind::Transaction)?);
            return Ok(None);
        }
        let is_commit = flags.contains(StatementFlags::COMMIT);
        match self.transaction.take() {
            None if is_commit => fail(NOTHING_TO_COMMIT_MESSAGE),
            None => fail(NOTHING_TO_ROLL_BACK_MESSAGE),
            Some(savepoint) if is_commit => savepoint.release_if_valid(engine, self.flags),
            Some(savepoint) => {
                // Leave `max_rowid_used` set. The row with the maximum rowid may have been stored before this
                // transaction began, and would then survive the rollback.
                savepoint.rollback_database(engine)?;
                reload_schema_after_rollback(engine, self.flags)?;
                Ok(None)
            }
        }
    }
}
