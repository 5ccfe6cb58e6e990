//! The savepoints that roll back a failed write, without disturbing the other entries of its transaction.

use std::sync::atomic::Ordering::Relaxed;

use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::ddl::reload::reload_schema_after_rollback;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;
use crate::write::statement::validation::check_deferred_foreign_keys;

/// What a [`Savepoint`] encloses.
#[derive(Clone, Copy)]
pub(crate) enum SavepointKind {
    /// An atomic request, a dump or a replayed interactive transaction.
    Entry,
    /// One SQL string of a request, or one write of an interactive transaction.
    Unit,
    /// The statements between a client's BEGIN and COMMIT inside an entry.
    Transaction,
}

/// An open savepoint.
///
/// Dropping it runs no SQL, because SQLite may already have rolled back the whole transaction, e.g. for `INSERT OR
/// ROLLBACK`. A savepoint also ends together with any savepoint that encloses it.
#[must_use = "a savepoint must be released or rolled back"]
pub(crate) struct Savepoint {
    kind: SavepointKind,
}

impl Savepoint {
    pub(crate) fn open(engine: Engine<'_>, kind: SavepointKind) -> Result<Self, Error> {
        engine.run_internal(match kind {
            SavepointKind::Entry => "SAVEPOINT quorlite_entry",
            SavepointKind::Unit => "SAVEPOINT quorlite_unit",
            SavepointKind::Transaction => "SAVEPOINT quorlite_transaction",
        })?;
        Ok(Self { kind })
    }

    /// Keeps the changes.
    pub(crate) fn release(self, engine: Engine<'_>) -> Result<(), Error> {
        engine.run_internal(match self.kind {
            SavepointKind::Entry => "RELEASE quorlite_entry",
            SavepointKind::Unit => "RELEASE quorlite_unit",
            SavepointKind::Transaction => "RELEASE quorlite_transaction",
        })
    }

    /// Keeps the changes of statements with `flags`, as a commit would. If a deferred foreign key is violated or a
    /// virtual table cannot write its changes, rolls back instead and returns the error.
    pub(crate) fn release_if_valid(self, engine: Engine<'_>, flags: StatementFlags) -> Result<Option<SqlError>, Error> {
        let violation = match check_deferred_foreign_keys(engine) {
            Some(error) => Some(error),
            None => flush_virtual_tables(engine, flags)?.err(),
        };
        match violation {
            Some(_) => self.rollback(engine, flags)?,
            None => self.release(engine)?,
        }
        Ok(violation)
    }

    /// Rolls back the changes of statements with `flags`, and resets the state that they have left on the connection.
    pub(crate) fn rollback(self, engine: Engine<'_>, flags: StatementFlags) -> Result<(), Error> {
        self.rollback_database(engine)?;
        engine.context.callbacks.max_rowid_used.store(false, Relaxed);
        reload_schema_after_rollback(engine, flags)
    }

    /// Rolls back only the changes to the database. The caller must bring the connection's schema up to date.
    pub(crate) fn rollback_database(self, engine: Engine<'_>) -> Result<(), Error> {
        engine.run_internal(match self.kind {
            SavepointKind::Entry => "ROLLBACK TO quorlite_entry",
            SavepointKind::Unit => "ROLLBACK TO quorlite_unit",
            SavepointKind::Transaction => "ROLLBACK TO quorlite_transaction",
        })?;
        self.release(engine)
    }
}
