//! Keeps a connection's history and the build of SQLite out of a statement's result (invariant D3).
//!
//! The authorizer's flags describe a statement only approximately. They include the nested SQL that SQLite compiles
//! into it, and they miss what SQLite has compiled earlier or compiles later:
//!
//! | Statement | What the authorizer reports | Correction |
//! | --- | --- | --- |
//! | `ANALYZE` of a view | only a DELETE from `sqlite_stat1` | [`correct_flags`] |
//! | a write to a table with `CHECK(changes() < 5)` | no function | [`clear_history`] |
//! | a write to a table with `CHECK(sqlite_version() > '3')` | no function | [`guard_write`] |
//! | `INSERT INTO fts(fts) VALUES('automerge=2')`, which creates a table | only an INSERT | [`reload_after_hidden_change`] |

use std::sync::atomic::Ordering::Relaxed;

use protocol::version::ClusterVersion;

use crate::callbacks::state::WriteGuard;
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::SqlError;
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::ddl::reload::reload_schema;
use crate::write::engine::Engine;
use crate::write::engine::properties::{StatementFlags, StatementProperties};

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

/// Returns the flags of the statement `sql`, for which the authorizer has collected `flags`.
pub(super) fn correct_flags(flags: StatementFlags, sql: &str) -> Result<StatementFlags, SqlError> {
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

/// Removes what earlier statements have left on the connection, before the next one runs. `changes` is the session's
/// value of `changes()`.
pub(super) fn clear_history(engine: Engine<'_>, changes: i64) {
    let callbacks = &engine.context.callbacks;
    connection::set_changes(engine.connection(), changes);
    let instead_of_zero = if callbacks.version() >= ClusterVersion::V9 {
        0
    } else {
        changes
    };
    callbacks.changes_instead_of_zero.store(instead_of_zero, Relaxed);
    // ALTER COLUMN is not prepared, which would have cleared the reason.
    engine.context.authorizer.take_denial_reason();
}

/// Makes the functions and PRAGMAs that describe the build fail until the guard is dropped, unless `info` is a read.
pub(super) fn guard_write(engine: Engine<'_>, info: StatementProperties) -> Option<WriteGuard<'_>> {
    (!info.is_read).then(|| engine.context.callbacks.begin_write())
}

/// Reloads the schema if a virtual table has changed the schema or its own configuration while the statement with
/// `flags` ran. A later rollback then reloads it too. FTS5 would otherwise keep e.g. `secure-delete` enabled, but only
/// until the next restart. The inner error is the statement's.
pub(super) fn reload_after_hidden_change(
    engine: Engine<'_>,
    flags: StatementFlags,
    session_flags: StatementFlags,
) -> Result<Result<(), SqlError>, Error> {
    if !has_hidden_schema_change(engine, flags) {
        return Ok(Ok(()));
    }
    flush_and_reload(engine, session_flags)
}

/// Returns whether a function or a virtual table may have changed the schema while the statement with `flags` ran.
pub(crate) fn has_hidden_schema_change(engine: Engine<'_>, flags: StatementFlags) -> bool {
    !flags.contains(StatementFlags::SCHEMA) && engine.context.authorizer.has_flags(StatementFlags::SCHEMA)
}

/// Reloads the schema if an earlier statement has needed an unknown collation. A view with such a collation fails only
/// on its first use, because SQLite caches its columns in spite of the error.
pub(super) fn reload_after_missing_collation(
    engine: Engine<'_>,
    session_flags: StatementFlags,
) -> Result<Result<(), SqlError>, Error> {
    let has_missed = &engine.context.callbacks.has_missed_collation;
    if !has_missed.load(Relaxed) {
        return Ok(Ok(()));
    }
    let flushed = flush_and_reload(engine, session_flags)?;
    has_missed.store(false, Relaxed);
    Ok(flushed)
}

fn flush_and_reload(engine: Engine<'_>, session_flags: StatementFlags) -> Result<Result<(), SqlError>, Error> {
    let flushed = flush_virtual_tables(engine, session_flags)?;
    reload_schema(engine, StatementFlags::SCHEMA)?;
    Ok(flushed)
}

/// Returns whether a CHECK constraint in `sql` calls one of the [`REPLACED_FUNCTIONS`]. The nested query with which
/// ALTER TABLE validates a constraint would call SQLite's own version. The authorizer cannot distinguish such a call
/// from the default value of a column that the query reads.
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

/// Returns a random number that is not derived from the log entry. The simulator uses it to make replicas diverge on
/// purpose, in order to verify that its checks detect the divergence.
#[cfg(all(debug_assertions, feature = "mutations"))]
pub(crate) fn local_random() -> u64 {
    use std::hash::BuildHasher as _;
    std::hash::RandomState::new().hash_one(0)
}
