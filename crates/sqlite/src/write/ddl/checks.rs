//! Rejects statements and settings after which the schema could not be loaded, or could make replicas diverge.
//!
//! In each result, the outer error is a node failure, and a returned [`SqlError`] fails the statement.

use protocol::rows::CellRef;
use rusqlite::ffi;
use sql_syntax::Setting;

use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{SqlError, to_sql_error};
use crate::limits::accounting;
use crate::schema::fts5_layout;
use crate::system_tables;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;
use crate::write::engine::{Engine, schema_summary};

const SELECT_PARENT_TABLES: &str =
    "SELECT f.\"table\" FROM sqlite_schema AS s, pragma_foreign_key_list(s.name, 'main') AS f WHERE s.type='table'";
const SELECT_TEMP_DEFINITIONS: &str = "SELECT type, lower(sql) FROM sqlite_temp_schema";
const LIKE_IN_SCHEMA_MESSAGE: &str =
    "PRAGMA case_sensitive_like cannot be enabled, because an index or a generated column uses LIKE; use GLOB instead";

/// Returns a statement error if the `wanted` settings enable `case_sensitive_like` while the schema uses LIKE.
/// `flags` are the flags of the statements that have run so far.
///
/// `PRAGMA case_sensitive_like` replaces LIKE with a function that is not allowed in an index or a generated
/// column. SQLite would then fail to reload a schema that uses LIKE in either of them. An index that the current
/// entry has dropped still counts, because a rollback would restore the index.
pub(crate) fn check_settings(
    engine: Engine<'_>,
    wanted: EnabledSettings,
    flags: StatementFlags,
) -> Result<Option<SqlError>, Error> {
    let is_forbidden = wanted.has(Setting::CaseSensitiveLike)
        && (flags.contains(StatementFlags::CHANGES_SCHEMA_WITH_LIKE) || schema_uses_like(engine)?);
    Ok(is_forbidden.then(|| SqlError::new(LIKE_IN_SCHEMA_MESSAGE)))
}

/// Returns whether an index or a generated column may use LIKE.
pub(crate) fn schema_uses_like(engine: Engine<'_>) -> Result<bool, Error> {
    let mut uses_like = engine.context.schema.summary().uses_like;
    if engine.has_temp_database() {
        engine.run_internal_operation("read the schema", |cached_connection| {
            cached_connection.for_each_row(SELECT_TEMP_DEFINITIONS, &[], |row| {
                if let [CellRef::Text(kind), CellRef::Text(sql)] = row {
                    uses_like |=
                        schema_summary::uses_like(&String::from_utf8_lossy(kind), &String::from_utf8_lossy(sql));
                }
            })
        })?;
    }
    Ok(uses_like)
}

/// Returns whether any foreign key references a system table. Such a key could prevent Quorlite from
/// deleting rows in the referenced table.
pub(crate) fn references_system_table(engine: Engine<'_>) -> Result<bool, Error> {
    if !engine.context.schema.summary().may_reference_system_table {
        return Ok(false);
    }
    let mut found = false;
    engine.run_internal_operation("read the foreign keys", |cached_connection| {
        cached_connection.for_each_row(SELECT_PARENT_TABLES, &[], |row| {
            found |= matches!(row, [CellRef::Text(parent)] if system_tables::is_system_table(parent));
        })
    })?;
    Ok(found)
}

/// Returns a statement error if statements with `flags` have made the schema depend on the layout of an FTS5 index.
pub(crate) fn check_layout_dependencies(engine: Engine<'_>, flags: StatementFlags) -> Result<Option<SqlError>, Error> {
    if !flags.contains(StatementFlags::SCHEMA)
        || !engine.context.schema.summary().may_depend_on_layout
        || engine.context.schema.virtual_tables().fts5_tables.is_empty()
    {
        return Ok(None);
    }
    let message = engine.run_internal_operation("check the schema", |_| {
        fts5_layout::find_dependency(engine.connection()).map_err(to_sql_error)
    })?;
    // Only another definition or a reload can add a dependency, so the query need not run until then.
    engine.context.schema.summary().may_depend_on_layout = message.is_some();
    Ok(message.map(SqlError::new))
}

/// Checks the schema after statements with `flags` have run. Returns a statement error if the schema is now too
/// large, or if a new view is nested too deeply.
pub(crate) fn check_schema(engine: Engine<'_>, flags: StatementFlags) -> Result<Option<SqlError>, Error> {
    if !flags.intersects(StatementFlags::SCHEMA | StatementFlags::CREATE_VIEW | StatementFlags::STATISTICS) {
        return Ok(None);
    }
    engine.run_internal_operation("check the schema", |cached_connection| {
        let connection = cached_connection.connection();
        let cost = &mut engine.context.schema.summary().cost;
        if let Err(message) = cost.check_size(connection).map_err(to_sql_error)? {
            return Ok(Some(SqlError::new(message)));
        }
        let view = if flags.contains(StatementFlags::CREATE_VIEW) {
            cost.find_too_deep_view(connection).map_err(to_sql_error)?
        } else {
            None
        };
        let message = |view| format!("view {view} is nested too deeply: reduce the number of nested views");
        Ok(view.map(message).map(SqlError::new))
    })
}

/// Checks that this node has enough memory for the schema after statements with `flags` have run.
pub(crate) fn check_schema_memory(engine: Engine<'_>, flags: StatementFlags) -> Result<(), Error> {
    if !flags.intersects(StatementFlags::SCHEMA | StatementFlags::STATISTICS) {
        return Ok(());
    }
    engine.run_internal_operation("check the schema", |cached_connection| {
        if accounting::check_schema_memory(connection::schema_bytes(cached_connection.connection())) {
            Ok(())
        } else {
            Err(SqlError::with_code(ffi::SQLITE_NOMEM, "out of memory"))
        }
    })
}
