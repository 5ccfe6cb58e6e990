//! Keeps a connection's history and the build of SQLite out of a statement's result (invariant D3).
//!
//! The authorizer's flags describe a statement only approximately. They include the nested SQL that SQLite compiles into
//! it, and they miss what SQLite has compiled earlier or compiles later:
//!
//! | Statement | What the authorizer reports | Correction |
//! | --- | --- | --- |
//! | `ANALYZE` of a view | only a DELETE from `sqlite_stat1` | [`EntryExecutor::correct_flags`] |
//! | a write to a table with `CHECK(changes() < 5)` | no function | [`EntryExecutor::has_stale_change_count`] |
//! | a write to a table with `CHECK(sqlite_version() > '3')` | no function | [`EntryExecutor::guard_write`] |
//! | `INSERT INTO fts(fts) VALUES('automerge=2')`, which creates a table | only an INSERT | [`EntryExecutor::reload_after_hidden_change`] |

use std::sync::atomic::Ordering::Relaxed;

use crate::callback_state::{CallbackState, WriteGuard};
use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::ddl::reload::reload_schema;
use crate::write::engine::authorizer_state::WriterMode;
use crate::write::engine::properties::{StatementFlags, StatementProperties};
use crate::write::execute::EntryExecutor;

const UNREPEATABLE_CHECK_MESSAGE: &str = "ALTER TABLE cannot add a CHECK constraint that calls random(), changes(), sqlite_version() or a similar \
     function, because its result can differ between nodes";

/// SQLite's core functions that the writer replaces because their results differ between nodes.
const REPLACED_FUNCTIONS: &[&str] = &[
    "changes",
    "random",
    "randomblob",
    "sqlite_compileoption_get",
    "sqlite_compileoption_used",
    "sqlite_source_id",
    "sqlite_version",
    "total_changes",
];

impl<'a> EntryExecutor<'a> {
    /// Returns the flags of the statement `sql`, for which the authorizer has collected `flags`.
    pub(crate) fn correct_flags(&self, flags: StatementFlags, sql: &str) -> Result<StatementFlags, SqlError> {
        if flags.contains(StatementFlags::ALTER_TABLE) && has_unrepeatable_check(sql) {
            return Err(SqlError::new(UNREPEATABLE_CHECK_MESSAGE));
        }
        // SQLite reports ANALYZE once per ordinary table, and so possibly never. Only the text identifies it then.
        let verb = sql_syntax::tokenize(sql).find(|word| *word != ";");
        if verb.is_some_and(|verb| verb.eq_ignore_ascii_case("ANALYZE")) {
            // Whether SQLite clears the statistics with a nested DELETE depends on the connection's hooks.
            let flags = flags.difference(StatementFlags::DML);
            return Ok(flags | StatementFlags::SCHEMA | StatementFlags::STATISTICS);
        }
        Ok(flags)
    }

    /// Returns whether a statement could observe a `changes()` that an unrelated statement has left on the connection. A
    /// CHECK constraint, or a view that a virtual table reads, can call that function without the authorizer.
    fn has_stale_change_count(&self, info: StatementProperties) -> bool {
        let has_hidden_calls = !info.is_read || info.flags.contains(StatementFlags::VIRTUAL);
        has_hidden_calls
            && ![0, self.changes].contains(&self.engine.changes())
            && self.engine.context.authorizer.mode() != WriterMode::ReadOnlyTransaction
    }

    /// Removes what earlier statements have left on the connection, before the statement with `info` runs.
    pub(crate) fn clear_history(&self, info: StatementProperties) -> Result<(), SqlError> {
        self.engine.context.callbacks.changes.store(self.changes, Relaxed);
        // ALTER COLUMN is not prepared, which would have cleared the reason.
        self.engine.context.authorizer.take_denial_reason();
        if self.has_stale_change_count(info) {
            self.engine.reset_change_count()?;
        }
        Ok(())
    }

    /// Makes the functions and PRAGMAs that describe the build fail until the guard is dropped, unless `info` is a read.
    pub(crate) fn guard_write(&self, info: StatementProperties) -> Option<WriteGuard<'a>> {
        let callbacks: &'a CallbackState = &self.engine.context.callbacks;
        (!info.is_read).then(|| callbacks.begin_write())
    }

    /// Reloads the schema if a virtual table has changed the schema or its own configuration while the statement with
    /// `flags` ran. A later rollback then reloads it too. FTS5 would otherwise keep e.g. `secure-delete` enabled, but only
    /// until the next restart. The inner error is the statement's.
    pub(crate) fn reload_after_hidden_change(&self, flags: StatementFlags) -> Result<Result<(), SqlError>, Error> {
        if !self.has_hidden_schema_change(flags) {
            return Ok(Ok(()));
        }
        self.flush_and_reload()
    }

    /// Returns whether a function or a virtual table may have changed the schema while the statement with `flags` ran.
    pub(crate) fn has_hidden_schema_change(&self, flags: StatementFlags) -> bool {
        !flags.contains(StatementFlags::SCHEMA) && self.engine.context.authorizer.has_flags(StatementFlags::SCHEMA)
    }

    /// Reloads the schema if an earlier statement has needed an unknown collation. A view with such a collation fails only
    /// on its first use, because SQLite caches its columns in spite of the error.
    pub(crate) fn reload_after_missing_collation(&self) -> Result<Result<(), SqlError>, Error> {
        let has_missed = &self.engine.context.callbacks.has_missed_collation;
        if !has_missed.load(Relaxed) {
            return Ok(Ok(()));
        }
        let flushed = self.flush_and_reload()?;
        has_missed.store(false, Relaxed);
        Ok(flushed)
    }

    fn flush_and_reload(&self) -> Result<Result<(), SqlError>, Error> {
        let flushed = flush_virtual_tables(self.engine, self.flags)?;
        reload_schema(self.engine, StatementFlags::SCHEMA)?;
        Ok(flushed)
    }
}

/// Returns whether a CHECK constraint in `sql` calls one of the [`REPLACED_FUNCTIONS`]. The nested query with which ALTER
/// TABLE validates a constraint would call SQLite's own version. The authorizer cannot distinguish such a call from the
/// default value of a column that the query reads.
fn has_unrepeatable_check(sql: &str) -> bool {
    let mut check_depth = 0_usize;
    let mut previous = "";
    for token in sql_syntax::tokenize(sql) {
        match token {
            "(" if check_depth > 0 && sql_syntax::is_one_of(sql_syntax::unquoted(previous), REPLACED_FUNCTIONS) => {
                return true;
            }
            "(" if check_depth > 0 || previous.eq_ignore_ascii_case("CHECK") => check_depth += 1,
            ")" => check_depth = check_depth.saturating_sub(1),
            _ => {}
        }
        previous = token;
    }
    false
}
