//! Finds the reasons to fail a statement that SQLite has executed without an error.
//!
//! In autocommit mode, SQLite would report a violated deferred foreign key when the statement commits. A log entry
//! shares its transaction with other entries, so that check must run here instead. The other checks keep replicas
//! identical (invariant D3).

use std::sync::atomic::Ordering::Relaxed;

use protocol::fault;
use rusqlite::Connection;
use rusqlite::ffi::SQLITE_CONSTRAINT_FOREIGNKEY;

use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::SqlError;
use crate::system_tables;
use crate::write::ddl::checks::{
    check_layout_dependencies, check_schema, check_schema_memory, references_system_table,
};
use crate::write::engine::Engine;
use crate::write::engine::properties::{ReloadPoint, StatementFlags};

const FOREIGN_KEY_FAILED_MESSAGE: &str = "FOREIGN KEY constraint failed";
const MAX_ROWID_MESSAGE: &str =
    "rowid 9223372036854775807 is not allowed, because SQLite would pick subsequent rowids at random";

/// Validates statements with `flags` that have all succeeded. Returns an error if they must be rolled back anyway.
pub(crate) fn validate_success(
    engine: Engine<'_>,
    flags: StatementFlags,
    reload_point: ReloadPoint,
) -> Result<Option<SqlError>, Error> {
    if let Some(error) = check_max_rowid(engine) {
        return Ok(Some(error));
    }
    if flags.contains(StatementFlags::ADDS_FOREIGN_KEY) && references_system_table(engine)? {
        return Ok(Some(SqlError::new(system_tables::FOREIGN_KEY_MESSAGE)));
    }
    if let Some(error) = check_layout_dependencies(engine, flags)? {
        return Ok(Some(error));
    }
    if let Some(error) = check_schema(engine, flags)? {
        return Ok(Some(error));
    }
    // Measuring the memory visits the whole schema. During a dump, the memory limit of the write applies anyway.
    if reload_point == ReloadPoint::Statement {
        check_schema_memory(engine, flags)?;
    }
    Ok(None)
}

/// Returns an error if a row with the largest rowid has been stored. Even a failed statement can leave such a row
/// behind, e.g. with `OR FAIL`.
pub(crate) fn check_max_rowid(engine: Engine<'_>) -> Option<SqlError> {
    let is_used = engine.context.callbacks.max_rowid_used.load(Relaxed);
    is_used.then(|| SqlError::new(MAX_ROWID_MESSAGE))
}

/// Returns the error that COMMIT would fail with if a deferred foreign key is currently violated.
pub(crate) fn deferred_violation_error(connection: &Connection) -> Option<SqlError> {
    connection::has_deferred_violations(connection)
        .then(|| SqlError::with_code(SQLITE_CONSTRAINT_FOREIGNKEY, FOREIGN_KEY_FAILED_MESSAGE))
}

/// Returns an error if a request or a dump has violated a deferred foreign key.
pub(super) fn check_deferred_foreign_keys(engine: Engine<'_>) -> Option<SqlError> {
    fault!(DeferredForeignKey, return None);
    deferred_violation_error(engine.connection())
}

/// Stops deferring foreign key checks and resets SQLite's count of deferred violations, if statements with `flags` may
/// have affected either. Neither may leak into the next entry of the batch.
pub(crate) fn stop_deferring_foreign_keys(engine: Engine<'_>, flags: StatementFlags) -> Result<(), Error> {
    if flags.contains(StatementFlags::DEFERS_FOREIGN_KEYS) {
        engine.run_internal("PRAGMA defer_foreign_keys=OFF")?;
    }
    Ok(())
}
