//! Brings the write connection up to date after a schema statement, without parsing the whole schema if possible.
//!
//! A replica that has restarted must behave like a replica that has not (invariant D3), so the connection's parsed
//! schema must always be what a new connection would load. [`reload_schema`] guarantees that, but its cost grows with
//! the schema: creating 1,000 objects would parse half a million definitions. The reload is unnecessary in three cases.
//!
//! **A CREATE statement.** SQLite loads a schema by parsing the rows of `sqlite_schema` in rowid order. CREATE appends
//! rows, and passes them to the same parser, so the result is the same. [`needs_reload_for`] lists the exceptions.
//! In contrast, DROP and ALTER leave traces, e.g. in the order of SQLite's hash tables.
//!
//! **A statement in a dump.** No replica starts in the middle of a dump. All of them begin with the same parsed schema
//! and run the same statements, so they also have the same traces. One reload at the end of the dump removes the
//! traces. Until then, as in SQLite, rows that the dump inserts into `sqlite_stat1` do not affect query plans.
//!
//! **A TEMP table or index in the script of an undo,** which creates several for each foreign key. The script ends with
//! a reload, like a dump. Its TEMP tables have no triggers or statistics, so they change nothing that a scan of the
//! schema finds. A client's TEMP statements can be arbitrary, and are always followed by a reload.

use std::collections::BTreeSet;

use protocol::rows::CellRef;

use crate::error::Error;
use crate::system_tables;
use crate::write::ddl::catalog::{for_each_definition, increment_schema_version};
use crate::write::ddl::reload::reload_schema;
use crate::write::engine::Engine;
use crate::write::engine::properties::{ReloadPoint, StatementFlags, StatementProperties};
use crate::write::engine::schema_summary::Definition;

const SELECT_LAST_ROWID: &str = "SELECT ifnull(max(rowid), 0) FROM main.sqlite_schema";

/// For each statistics table, a query that returns a row if it mentions the lowercase name `?1` or `?2`. Users can
/// store any value in these tables, and `printf` converts a value to a name in the same way as SQLite does.
const SELECT_STATISTICS: [(&str, &str); 2] = [
    (
        "sqlite_stat1",
        "SELECT 1 FROM main.sqlite_stat1 \
         WHERE lower(printf('%s', tbl)) IN (?1, ?2) OR lower(printf('%s', idx)) IN (?1, ?2) LIMIT 1",
    ),
    (
        "sqlite_stat4",
        "SELECT 1 FROM main.sqlite_stat4 WHERE lower(printf('%s', idx)) IN (?1, ?2) LIMIT 1",
    ),
];

/// The table-valued functions, other than those for PRAGMAs, whose modules SQLite registers on first use.
const LAZY_MODULES: [&str; 5] = ["carray", "json_each", "json_tree", "jsonb_each", "jsonb_tree"];

/// A schema statement with any of these flags does more than create or drop one ordinary object.
const IRREGULAR_CHANGE: StatementFlags = StatementFlags::TEMP.union(StatementFlags::ALTER_TABLE);

/// Returns whether the lowercase `name` may be a module that a connection has only after using its table-valued
/// function.
pub(crate) fn is_lazy_module(name: &str) -> bool {
    name.starts_with("pragma_") || LAZY_MODULES.contains(&name)
}

/// Updates the connection after a statement has succeeded. Does nothing unless the statement has changed the schema
/// or the planner statistics.
pub(crate) fn update_schema(engine: Engine<'_>, info: StatementProperties, point: ReloadPoint) -> Result<(), Error> {
    let flags = info.flags;
    if !flags.intersects(StatementFlags::SCHEMA | StatementFlags::STATISTICS) {
        return Ok(());
    }
    engine.context.history.record_schema_change();
    let is_dump = point != ReloadPoint::Statement;
    let creates_temp_object = flags.contains(StatementFlags::CREATES_OBJECT | StatementFlags::TEMP);
    let is_up_to_date = if point == ReloadPoint::EndOfRestoreScript && creates_temp_object {
        clear_caches(engine);
        true
    } else if info.is_explain || flags.intersects(IRREGULAR_CHANGE) {
        false
    } else if !flags.contains(StatementFlags::SCHEMA) {
        is_dump
    } else if flags.contains(StatementFlags::CREATES_OBJECT) {
        !flags.contains(StatementFlags::STATISTICS) && add_new_definitions(engine, point)?
    } else {
        // DROP also deletes the object's statistics.
        flags.contains(StatementFlags::DROPS_OBJECT) && is_dump && forget_dropped_definitions(engine)?
    };
    if is_up_to_date {
        Ok(())
    } else {
        reload_after_statement(engine, info)
    }
}

/// Reloads the schema if the statement may have changed the schema or the planner statistics.
pub(crate) fn reload_after_statement(engine: Engine<'_>, info: StatementProperties) -> Result<(), Error> {
    // SQLite does not increment the schema version when the planner statistics change. Increment it here, because
    // other connections would otherwise keep using the old statistics.
    if info.flags.contains(StatementFlags::STATISTICS) && !info.is_read {
        increment_schema_version(engine)?;
    }
    reload_schema(engine, info.flags)
}

/// Carries out what has been postponed for the statements of a dump, which had `flags`.
pub(crate) fn finish_postponed_reload(engine: Engine<'_>, flags: StatementFlags) -> Result<(), Error> {
    if flags.contains(StatementFlags::STATISTICS) {
        increment_schema_version(engine)?;
    }
    reload_schema(engine, flags)
}

/// Discards the prepared statements and the column names, which a schema change can make invalid.
fn clear_caches(engine: Engine<'_>) {
    engine.cached_connection.clear_cache();
    engine.context.callbacks.row_changes.invalidate_columns();
}

/// Adds the definitions that a CREATE statement has appended to the summary. Returns false if the schema must be
/// reloaded instead.
fn add_new_definitions(engine: Engine<'_>, point: ReloadPoint) -> Result<bool, Error> {
    clear_caches(engine);
    let Some(first_rowid) = engine.context.schema.summary().last_rowid.checked_add(1) else {
        return Ok(false);
    };
    let mut added = Vec::new();
    for_each_definition(engine, first_rowid, |definition| {
        let Definition {
            kind, name, table, sql, ..
        } = *definition;
        added.push((definition.rowid, [kind, name, table, sql].map(str::to_owned)));
    })?;
    for &(rowid, [ref kind, ref name, ref table, ref sql]) in &added {
        let definition = Definition {
            rowid,
            kind,
            name,
            table,
            sql,
        };
        if needs_reload_for(engine, &definition, point)? {
            return Ok(false);
        }
        engine.context.schema.summary().add(&definition);
    }
    Ok(true)
}

/// Returns whether the new `definition` makes this connection differ from a new connection, or changes something that
/// [`scan_schema`] finds apart from the summary.
fn needs_reload_for(engine: Engine<'_>, definition: &Definition<'_>, point: ReloadPoint) -> Result<bool, Error> {
    let Definition {
        kind, name, table, sql, ..
    } = *definition;
    // After the largest rowid, SQLite does not append rows.
    if definition.rowid == i64::MAX || affects_authorization(engine, definition) {
        return Ok(true);
    }
    // SQLite parses `sqlite_sequence` before the table that causes it to be created, but stores it after that table.
    if kind == "table" && name.starts_with("sqlite_") {
        return Ok(true);
    }
    // A view that has read a table-valued function remembers its columns, even after a table has taken its name.
    if matches!(kind, "table" | "view") && may_hide_function(engine, name)? {
        return Ok(true);
    }
    if point != ReloadPoint::Statement || !matches!(kind, "table" | "index" | "view") {
        return Ok(false);
    }
    // SQLite estimates the selectivity of an index while parsing it, and again after loading the statistics. In
    // between, it removes repeated columns from the primary key of a WITHOUT ROWID table.
    Ok(kind == "table" && sql.contains("without") || may_have_statistics(engine, name, table))
}

/// Returns whether `definition` may change which virtual, shadow or system tables a statement can reach.
fn affects_authorization(engine: Engine<'_>, definition: &Definition<'_>) -> bool {
    let virtual_tables = engine.context.schema.virtual_tables();
    let restricted_tables = engine.context.schema.restricted_tables();
    let affects_hidden_reads = if restricted_tables.schema_may_hide_tables() {
        // A virtual table may read a view, whose program can change with any new object.
        !virtual_tables.definitions.is_empty()
    } else {
        let words = ["using", "natural", "sqlite_master", "sqlite_schema"];
        matches!(definition.kind, "view" | "trigger") && words.iter().any(|word| definition.sql.contains(word))
    };
    affects_hidden_reads
        || engine.context.schema.summary().has_unconnected_virtual_table
        || definition.sql.starts_with("create virtual table")
        || virtual_tables.may_be_shadow_table(definition.table)
        || system_tables::is_system_table(definition.table)
}

/// Returns whether the lowercase `name` may also be the name of a table-valued function.
fn may_hide_function(engine: Engine<'_>, name: &str) -> Result<bool, Error> {
    if is_lazy_module(name) {
        return Ok(true);
    }
    if let Some(modules) = &engine.context.schema.summary().modules {
        return Ok(modules.contains(name));
    }
    let mut modules = BTreeSet::new();
    engine.run_internal_operation("list the virtual table modules", |cached_connection| {
        cached_connection.for_each_row("PRAGMA module_list", &[], |row| {
            if let [CellRef::Text(module)] = row {
                modules.insert(String::from_utf8_lossy(module).to_ascii_lowercase());
            }
        })
    })?;
    Ok(engine.context.schema.summary().modules.insert(modules).contains(name))
}

/// Returns whether a new connection may load statistics for the object `name` or for its `table`. Statistics can be
/// older than their object, because users can insert them, and because RENAME leaves them under the former name.
fn may_have_statistics(engine: Engine<'_>, name: &str, table: &str) -> bool {
    // The names have been converted lossily, so they cannot be compared if they were not valid UTF-8.
    let is_comparable = ![name, table].concat().contains(char::REPLACEMENT_CHARACTER);
    let names = [name, table].map(|name| CellRef::Text(name.as_bytes()));
    SELECT_STATISTICS.into_iter().any(|(statistics_table, query)| {
        if !engine
            .context
            .schema
            .summary()
            .statistics_tables
            .contains(statistics_table)
        {
            return false;
        }
        let mut is_found = !is_comparable;
        // In a loaded file, the table can have other columns. If the cause is a node failure, the reload reports it.
        let result =
            engine.without_authorizer(|connection| connection.for_each_row(query, &names, |_| is_found = true));
        is_found || result.is_err()
    })
}

/// Updates what a DROP statement in a dump has made invalid. Returns false if the schema must be reloaded instead.
fn forget_dropped_definitions(engine: Engine<'_>) -> Result<bool, Error> {
    // Whether a dropped definition uses LIKE decides whether a later PRAGMA fails.
    if engine.context.schema.summary().uses_like || !engine.context.schema.virtual_tables().definitions.is_empty() {
        return Ok(false);
    }
    clear_caches(engine);
    engine.run_internal_operation("read the schema", |cached_connection| {
        // With `auto_vacuum`, SQLite moves the root page of another table into the freed page.
        engine
            .context
            .schema
            .restricted_tables()
            .reload_root_pages(cached_connection, system_tables::is_system_table)?;
        cached_connection.for_each_row(SELECT_LAST_ROWID, &[], |row| {
            if let [CellRef::Integer(rowid)] = row {
                engine.context.schema.summary().last_rowid = *rowid;
            }
        })
    })?;
    Ok(true)
}
