//! Returns the write connection to the state of a new connection, by parsing the whole schema again.
//!
//! [`super::update`] decides when a statement needs that.

use protocol::rows::CellRef;

use crate::connection::opened_tables::TableNames;
use crate::error::Error;
use crate::ffi::statement::to_sql_error;
use crate::schema::identifier::quote_identifier;
use crate::system_tables;
use crate::write::ddl::catalog::{for_each_definition, read_table_definitions};
use crate::write::engine::Engine;
use crate::write::engine::context::MODULE_PRAGMA_TABLES;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::schema_cache::VirtualTables;
use crate::write::engine::schema_summary::SchemaSummary;

// These queries must not rely on LIKE being case-insensitive, because a request can enable `case_sensitive_like`.
const SELECT_VIRTUAL_TABLES: &str = "SELECT lower(name), lower(sql) FROM sqlite_schema \
                              WHERE type='table' AND lower(substr(sql, 1, 20))='create virtual table'";
const SELECT_TABLE_NAMES: &str = "SELECT name FROM sqlite_schema WHERE type='table'";
const SELECT_SHADOW_TABLES: &str = "SELECT lower(name) FROM pragma_table_list WHERE schema='main' AND type='shadow'";

/// Reloads the schema if a statement with `flags` changed the schema or the planner statistics, so that this
/// connection has the same state as a newly opened connection. A replica that has restarted then behaves like a
/// replica that has not (invariant D3).
///
/// Without the reload, the connection could lose statistics after ALTER TABLE, or keep the statistics of a dropped
/// index. The order in which SQLite iterates over tables would also depend on how many tables existed in the past.
/// [`crate::write::ddl::update`] skips the reload where it would change nothing.
pub(crate) fn reload_schema(engine: Engine<'_>, flags: StatementFlags) -> Result<(), Error> {
    if flags.intersects(StatementFlags::SCHEMA | StatementFlags::STATISTICS) {
        engine.context.history.record_schema_change();
        engine.cached_connection.clear_cache();
        engine.context.schema.count_reload();
        engine.run_internal("PRAGMA writable_schema=RESET")?;
        scan_schema(engine)?;
    }
    Ok(())
}

/// Reloads the schema, if necessary, after a rollback to a savepoint. SQLite discards its parsed schema on such a
/// rollback if any statement in the transaction changed the schema, even a statement in an earlier log entry.
pub(crate) fn reload_schema_after_rollback(engine: Engine<'_>, flags: StatementFlags) -> Result<(), Error> {
    if may_have_used_fts3(engine, flags) {
        engine.context.history.record_fts3_rollback();
    }
    if engine.context.history.has_changed_schema() {
        reload_schema(engine, flags | StatementFlags::SCHEMA)
    } else {
        reload_schema(engine, flags)
    }
}

/// Returns whether statements with `flags` may have used an FTS3 or FTS4 table.
pub(crate) fn may_have_used_fts3(engine: Engine<'_>, flags: StatementFlags) -> bool {
    flags.contains(StatementFlags::VIRTUAL) && engine.context.schema.summary().has_fts3_or_fts4_tables
}

/// Closes the TEMP database, which discards all TEMP tables. Must be called outside a transaction.
///
/// DROP TABLE would not be enough, because it cannot remove `temp.sqlite_sequence`. That table would then hide the
/// real `sqlite_sequence` on every replica that has not restarted (invariant D3).
pub(crate) fn close_temp_database(engine: Engine<'_>) -> Result<(), Error> {
    debug_assert!(
        engine.is_autocommit() || !engine.has_temp_database(),
        "SQLite cannot close the TEMP database in a transaction"
    );
    if !engine.has_temp_database() {
        return Ok(());
    }
    engine.run_internal_operation("discard the TEMP tables", |_| {
        // SQLite closes the TEMP database whenever this setting changes.
        let sql = "PRAGMA temp_store=FILE; PRAGMA temp_store=DEFAULT";
        engine.connection().execute_batch(sql).map_err(to_sql_error)
    })?;
    reload_schema(engine, StatementFlags::SCHEMA)
}

/// Discards all TEMP tables inside a transaction, where [`close_temp_database`] cannot be used. Their pages
/// remain allocated until the TEMP database is closed.
///
/// DROP TABLE would run foreign key actions, which can fail, and cannot remove `temp.sqlite_sequence`.
pub(crate) fn clear_temp_schema(engine: Engine<'_>) -> Result<(), Error> {
    if !engine.has_temp_database() || read_table_definitions(engine, StatementFlags::TEMP)?.is_empty() {
        return Ok(());
    }
    engine.set_schema_writable(true)?;
    let deleted = engine.run_internal("DELETE FROM sqlite_temp_schema");
    engine.set_schema_writable(false).and(deleted)?;
    reload_schema(engine, StatementFlags::SCHEMA)
}

/// Summarizes the schema, scans it for virtual tables and shadow tables, and connects the virtual tables.
///
/// SQLite normally connects a virtual table on first use. The table's module prepares its own statements at that
/// point, and the authorizer would mistake those statements for part of the user's statement.
pub(crate) fn scan_schema(engine: Engine<'_>) -> Result<(), Error> {
    engine.context.callbacks.row_changes.invalidate_columns();
    *engine.context.schema.restricted_tables() = engine
        .run_internal_operation("read the schema", |cached_connection| {
            TableNames::load(cached_connection, system_tables::is_system_table, &MODULE_PRAGMA_TABLES)
        })?;
    let mut found = VirtualTables::default();
    engine.run_internal_operation("read the schema", |cached_connection| {
        cached_connection.for_each_row(SELECT_VIRTUAL_TABLES, &[], |row| {
            if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
                found.fts5_tables.add_if_fts5(&text(name), &text(sql));
                found.definitions.insert(text(name), text(sql));
            }
        })
    })?;
    let is_fts3_or_fts4 = |sql: &String| sql.contains("fts3") || sql.contains("fts4");
    let mut summary = SchemaSummary {
        last_rowid: i64::MIN,
        has_fts3_or_fts4_tables: found.definitions.values().any(is_fts3_or_fts4),
        ..SchemaSummary::default()
    };
    for_each_definition(engine, i64::MIN, |definition| summary.add(definition))?;
    engine.without_authorizer(|cached_connection| {
        for name in found.definitions.keys() {
            // Preparing a query connects the virtual table. Errors, e.g. from a missing module, can be ignored
            // here, because user statements on that table will fail too.
            let sql = format!("SELECT 1 FROM main.{}", quote_identifier(name));
            match cached_connection.prepare(&sql) {
                Ok((Some(mut statement), _)) => statement.exclude_from_cache(),
                _ => summary.has_unconnected_virtual_table = true,
            }
        }
    });
    *engine.context.schema.summary() = summary;
    if !found.definitions.is_empty() {
        engine.run_internal_operation("read the names of tables", |cached_connection| {
            cached_connection.for_each_row(SELECT_TABLE_NAMES, &[], |row| {
                if let [CellRef::Text(name)] = row {
                    let name = String::from_utf8_lossy(name);
                    if found.may_be_shadow_table(&name.to_ascii_lowercase()) {
                        found.shadow_candidates.insert(name.into_owned());
                    }
                }
            })
        })?;
    }
    if engine
        .context
        .schema
        .virtual_tables()
        .has_same_shadow_candidates(&found)
    {
        return Ok(());
    }
    if !found.shadow_candidates.is_empty() {
        // This query expands every view in the schema and can take 100 ms, so it runs only when needed.
        engine.run_internal_operation("read the shadow tables", |cached_connection| {
            cached_connection.for_each_row(SELECT_SHADOW_TABLES, &[], |row| {
                if let [CellRef::Text(name)] = row {
                    found.shadow_tables.insert(String::from_utf8_lossy(name).into_owned());
                }
            })
        })?;
    }
    engine.context.callbacks.row_hash.lock().unhashed_tables = found.list_unhashed_tables();
    *engine.context.schema.virtual_tables() = found;
    Ok(())
}
