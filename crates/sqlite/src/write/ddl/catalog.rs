//! Reads the definitions in `sqlite_schema`, and changes the schema version.

use std::collections::BTreeMap;

use protocol::rows::CellRef;

use crate::error::Error;
use crate::ffi::statement::to_sql_error;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::schema_summary::Definition;

const SELECT_DEFINITIONS: &str =
    "SELECT rowid, lower(type), lower(name), lower(tbl_name), lower(sql) FROM main.sqlite_schema WHERE rowid>=?1";

/// `CREATE TABLE` statements by table name.
pub(crate) type TableDefinitions = BTreeMap<String, String>;

/// Returns the definition of each table by name. Reads the TEMP schema if `flags` has [`StatementFlags::TEMP`].
pub(crate) fn read_table_definitions(engine: Engine<'_>, flags: StatementFlags) -> Result<TableDefinitions, Error> {
    let sql = if flags.contains(StatementFlags::TEMP) {
        "SELECT name, sql FROM sqlite_temp_schema WHERE type='table'"
    } else {
        "SELECT name, sql FROM sqlite_schema WHERE type='table'"
    };
    let mut tables = TableDefinitions::new();
    engine.run_internal_operation("read the schema", |cached_connection| {
        cached_connection.for_each_row(sql, &[], |row| {
            if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
                tables.insert(text(name), text(sql));
            }
        })
    })?;
    Ok(tables)
}

/// Calls `on_definition` for each row of `sqlite_schema` whose rowid is at least `first_rowid`.
pub(crate) fn for_each_definition(
    engine: Engine<'_>,
    first_rowid: i64,
    mut on_definition: impl FnMut(&Definition<'_>),
) -> Result<(), Error> {
    engine.run_internal_operation("read the schema", |cached_connection| {
        cached_connection.for_each_row(SELECT_DEFINITIONS, &[CellRef::Integer(first_rowid)], |row| {
            if let &[CellRef::Integer(rowid), kind, name, table, sql] = row {
                let [kind, name, table, sql] = &[kind, name, table, sql].map(|cell| match cell {
                    CellRef::Text(text) => String::from_utf8_lossy(text),
                    _ => "".into(),
                });
                on_definition(&Definition {
                    rowid,
                    kind,
                    name,
                    table,
                    sql,
                });
            }
        })
    })
}

/// Increments the schema version, so that other connections reload the schema and the planner's statistics.
pub(crate) fn increment_schema_version(engine: Engine<'_>) -> Result<(), Error> {
    engine.set_schema_writable(true)?;
    let result = engine.run_internal_operation("increment the schema version", |cached_connection| {
        // The version is a 32-bit integer that can wrap around.
        let next = cached_connection.schema_version()?.wrapping_add(1);
        let sql = format!("PRAGMA schema_version={next}");
        engine.connection().execute_batch(&sql).map_err(to_sql_error)
    });
    engine.set_schema_writable(false).and(result)
}

/// Returns whether statements with `flags` have created a TEMP table and not dropped it.
pub(crate) fn has_temp_table(engine: Engine<'_>, flags: StatementFlags) -> Result<bool, Error> {
    if !flags.contains(StatementFlags::TEMP) || engine.is_autocommit() {
        return Ok(false);
    }
    let tables = read_table_definitions(engine, StatementFlags::TEMP)?;
    // SQLite's own tables, such as `sqlite_sequence`, cannot be dropped.
    Ok(tables.keys().any(|name| !name.starts_with("sqlite_")))
}
