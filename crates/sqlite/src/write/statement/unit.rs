//! Executes a *unit*: one SQL string of a request or a dump, whose statements succeed or fail together.
//!
//! A savepoint costs time, so a unit with one ordinary statement normally has none, and relies on SQLite's automatic
//! rollback of a failed statement. Sometimes that turns out to be insufficient, e.g. because the statement has
//! succeeded but violates a deferred foreign key. The whole entry must then be rolled back, and retried with
//! savepoints.

use protocol::request::Statement;
use rusqlite::ffi::SQLITE_CONSTRAINT_FOREIGNKEY;

use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::write::ddl::checks::check_layout_dependencies;
use crate::write::engine::Engine;
use crate::write::engine::properties::{StatementFlags, StatementProperties};
use crate::write::statement::outcome::ExecutedStatement;
use crate::write::statement::runner::{StatementRunner, StatementScope};
use crate::write::statement::savepoint::{Savepoint, SavepointKind};
use crate::write::statement::validation::{
    check_deferred_foreign_keys, check_max_rowid, stop_deferring_foreign_keys, validate_success,
};

/// The error for an SQL string or atomic request that ends with its transaction still open.
pub(crate) const MISSING_COMMIT_MESSAGE: &str = "BEGIN without COMMIT: the transaction was rolled back; send the whole transaction in one request, or use \
     /db/transaction";

/// Determines which units (the SQL strings of a request) are wrapped in a savepoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SavepointPolicy {
    /// Only the units that are known in advance to need a savepoint.
    AsNeeded,
    /// Every unit.
    Always,
}

/// Which savepoint rolls back a unit that fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnitSavepoint {
    /// The caller has opened a savepoint, and must roll back to it if the unit fails.
    Enclosing,
    /// The unit is independent of other units, and opens its own savepoint according to the policy.
    Own(SavepointPolicy),
}

/// The outcome of executing a unit.
pub(crate) enum UnitOutcome {
    /// The unit has succeeded or failed, and the transaction is still open.
    Finished(ExecutedStatement),
    /// The unit has left changes that only a rollback of the whole transaction can undo. This requires
    /// [`SavepointPolicy::AsNeeded`].
    NeedsSavepoints,
    /// The unit has failed, and SQLite has rolled back the whole transaction.
    RolledBack(ExecutedStatement),
}

/// Opens the savepoint around a unit, once a statement needs it.
struct UnitScope {
    mode: UnitSavepoint,
    savepoint: Option<Savepoint>,
    /// Set if the unit has multiple statements, in which case a failure rolls back all of them.
    is_multi_statement: bool,
    /// The union of the flags of the unit's statements.
    flags: StatementFlags,
}

impl StatementScope for UnitScope {
    /// A trailing comment counts as a statement with an empty result. The service removes it, but older entries have it.
    fn has_statement(tail: &str) -> bool {
        !tail.trim_matches(is_blank).is_empty()
    }

    fn begin_statement(&mut self, engine: Engine<'_>, info: StatementProperties) -> Result<Option<SqlError>, Error> {
        self.flags |= info.flags;
        self.is_multi_statement |= info.has_more;
        let is_needed = match self.mode {
            UnitSavepoint::Enclosing => false,
            UnitSavepoint::Own(SavepointPolicy::Always) => true,
            UnitSavepoint::Own(SavepointPolicy::AsNeeded) => info.flags.needs_savepoint() || info.has_more,
        };
        if is_needed && self.savepoint.is_none() {
            self.savepoint = Some(Savepoint::open(engine, SavepointKind::Unit)?);
        }
        Ok(None)
    }

    fn end_statement(
        &mut self,
        runner: &StatementRunner<'_>,
        info: StatementProperties,
        executed: &mut ExecutedStatement,
    ) -> Result<(), Error> {
        // The unit is validated at its end, but its later statements could use a foreign key and then drop it.
        if info.has_more
            && executed.outcome.is_ok()
            && let Some(error) = check_layout_dependencies(runner.engine(), info.flags)?
        {
            executed.fail(error);
        }
        Ok(())
    }
}

/// Executes the unit `text`, validates it, and rolls it back if it fails and has its own savepoint.
pub(crate) fn run_unit(
    runner: &mut StatementRunner<'_>,
    text: &Statement,
    mode: UnitSavepoint,
) -> Result<UnitOutcome, Error> {
    let engine = runner.engine();
    let mut scope = UnitScope {
        mode,
        savepoint: None,
        is_multi_statement: false,
        flags: StatementFlags::empty(),
    };
    let mut executed = runner.run(text, &mut scope)?;
    let has_failed = executed.outcome.is_err();
    if has_failed && engine.is_autocommit() {
        return Ok(UnitOutcome::RolledBack(executed));
    }
    let violation = match (mode, &executed.outcome) {
        (UnitSavepoint::Enclosing, Ok(_)) => validate_success(engine, scope.flags, runner.options().reload_point)?,
        (UnitSavepoint::Enclosing, Err(_)) => check_max_rowid(engine),
        (UnitSavepoint::Own(_), Ok(_)) => validate_complete_write(runner, scope.flags)?,
        (UnitSavepoint::Own(_), Err(_)) => check_max_rowid(engine).or_else(|| check_deferred_foreign_keys(engine)),
    };

    // If the unit failed validation or its rows exceeded the reply size limit, SQLite has still kept its changes. A
    // failed statement may also have left rows behind; see `should_keep_changes`.
    let should_keep_changes = executed.should_keep_changes(scope.flags);
    if let Some(savepoint) = scope.savepoint {
        let is_incomplete = has_failed && scope.is_multi_statement;
        if !should_keep_changes || is_incomplete || violation.is_some() {
            savepoint.rollback(engine, runner.flags())?;
        } else if let Some(error) = savepoint.release_if_valid(engine, runner.flags())?
            && !has_failed
        {
            executed.fail(error);
        }
    } else if mode == UnitSavepoint::Own(SavepointPolicy::AsNeeded) {
        let is_dml = scope.flags.contains(StatementFlags::DML) && !scope.flags.contains(StatementFlags::SCHEMA);
        if violation.is_some() || executed.is_reply_truncated || is_dml && !should_keep_changes {
            return Ok(UnitOutcome::NeedsSavepoints);
        }
    }

    if let Some(error) = violation {
        // Match SQLite in autocommit mode, where a single statement that violates a deferred foreign key fails at
        // commit. The foreign key error then replaces any other error from the statement.
        let fails_at_commit = error.code == SQLITE_CONSTRAINT_FOREIGNKEY && !scope.is_multi_statement;
        if fails_at_commit {
            runner.revert_change_count(scope.flags);
        }
        if !has_failed || fails_at_commit {
            executed.fail(error);
        }
    }
    if mode != UnitSavepoint::Enclosing {
        runner.forget_transaction();
        stop_deferring_foreign_keys(engine, runner.flags())?;
    }
    Ok(UnitOutcome::Finished(executed))
}

/// Validates successful statements with `flags` that no later statement can complete or repair. Returns an error if
/// they must be rolled back, e.g. because they have violated a deferred foreign key.
pub(crate) fn validate_complete_write(
    runner: &StatementRunner<'_>,
    flags: StatementFlags,
) -> Result<Option<SqlError>, Error> {
    if let Some(error) = validate_success(runner.engine(), flags, runner.options().reload_point)? {
        return Ok(Some(error));
    }
    if runner.has_open_transaction() {
        return Ok(Some(SqlError::new(MISSING_COMMIT_MESSAGE)));
    }
    Ok(check_deferred_foreign_keys(runner.engine()))
}

/// Returns whether `character` is whitespace or NUL. SQL that consists only of such characters contains no statement.
fn is_blank(character: char) -> bool {
    character.is_whitespace() || character == '\0'
}
