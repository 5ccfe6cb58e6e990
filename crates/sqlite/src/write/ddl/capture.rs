//! Captures what SQLite's preupdate hook does not report: schema changes, column names, and the rows of a table that
//! `CREATE TABLE … AS` creates. They are added to the buffer in [`crate::callbacks::row_changes`], and the rows also to
//! the [row hash](crate::callbacks::row_hash).

use protocol::changes::{ChangeKind, ChangeRef};
use protocol::rows::CellRef;

use crate::callbacks::row_changes::is_captured_table;
use crate::callbacks::row_hash::RowDigest;
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::SqlError;
use crate::schema::fts5_layout::Fts5Tables;
use crate::schema::identifier::quote_identifier;
use crate::write::ddl::catalog::{TableDefinitions, read_table_definitions};
use crate::write::engine::Engine;
use crate::write::engine::properties::{StatementFlags, StatementProperties};

#[cfg(test)]
mod tests;

/// Query for the names of a table's stored columns, in order. Virtual generated columns are omitted.
const SELECT_STORED_COLUMNS: &str = "SELECT name FROM pragma_table_xinfo(?1, 'main') WHERE hidden<>2 ORDER BY cid";

/// Returns whether `sql` begins with `CREATE TABLE … AS`, which creates a table from a query.
fn is_create_table_as(sql: &str) -> bool {
    let mut words = sql_syntax::tokenize(sql);
    words.accept("CREATE")
        && words.accept("TABLE")
        && words
            .take_while(|word| !["(", ";"].contains(word))
            .any(|word| word.eq_ignore_ascii_case("AS"))
}

/// The state that is saved before a statement changes the schema, so that the statement's effects can be determined or
/// discarded afterward.
pub(crate) struct SchemaChange {
    flags: StatementFlags,
    tables_before: TableDefinitions,
    /// Whether the change feed includes the statement.
    is_captured: bool,
    is_create_table_as: bool,
    /// The size of the buffered row changes before the statement ran. If the statement fails, the buffer is truncated
    /// to this size.
    spool_bytes: u64,
}

impl SchemaChange {
    /// Returns the current definitions of the tables, for comparing them before and after the statement. Returns none
    /// for an ordinary CREATE statement, which the SQL describes completely.
    pub(crate) fn read_tables(&self, engine: Engine<'_>) -> Result<TableDefinitions, Error> {
        let only_creates =
            self.flags.contains(StatementFlags::CREATES_OBJECT) && !self.flags.contains(StatementFlags::ALTER_TABLE);
        if only_creates && !self.is_create_table_as {
            Ok(TableDefinitions::new())
        } else {
            read_table_definitions(engine, self.flags)
        }
    }

    /// Returns the names and definitions of the `tables` that did not exist before the statement.
    pub(crate) fn new_tables<'t>(
        &'t self,
        tables: &'t TableDefinitions,
    ) -> impl Iterator<Item = (&'t String, &'t String)> {
        tables
            .iter()
            .filter(|(name, _)| !self.tables_before.contains_key(*name))
    }
}

/// Must be called before the statement `sql` runs. If the statement changes the schema, it is captured now, so that
/// it precedes any rows that it writes, e.g. to the shadow tables of a new virtual table.
///
/// Returns the saved state if the statement's effect on the schema must be inspected afterward, because the
/// statement is captured, creates rows that are hashed, or is an ALTER TABLE. Returns `None` otherwise.
pub(crate) fn begin_schema_change(
    engine: Engine<'_>,
    info: StatementProperties,
    sql: &str,
) -> Result<Option<SchemaChange>, Error> {
    let row_changes = &engine.context.callbacks.row_changes;
    let flags = info.flags;
    if !flags.contains(StatementFlags::SCHEMA) || info.is_explain {
        return Ok(None);
    }
    let is_captured = row_changes.is_enabled() && !flags.contains(StatementFlags::TEMP);
    let is_create_table_as = !flags.contains(StatementFlags::TEMP) && is_create_table_as(sql);
    let is_hashed = is_create_table_as && engine.context.callbacks.row_hash.lock().is_started();
    if !is_captured && !is_hashed && !flags.contains(StatementFlags::ALTER_TABLE) {
        return Ok(None);
    }
    let mut change = SchemaChange {
        flags,
        tables_before: TableDefinitions::new(),
        is_captured,
        is_create_table_as,
        spool_bytes: row_changes.buffered_bytes(),
    };
    change.tables_before = change.read_tables(engine)?;
    if is_captured && !change.is_create_table_as {
        row_changes.add_schema_change(sql);
    }
    Ok(Some(change))
}

/// Discards what [`begin_schema_change`] recorded for a statement that failed.
pub(crate) fn discard_schema_change(engine: Engine<'_>, change: &SchemaChange) {
    engine.context.callbacks.row_changes.truncate(change.spool_bytes);
}

/// Records how a successful statement affected each table. `tables` contains the definitions after the statement.
pub(crate) fn capture_schema_change(
    engine: Engine<'_>,
    change: &SchemaChange,
    tables: &TableDefinitions,
) -> Result<(), Error> {
    if change.is_create_table_as {
        let mut new_tables = change.new_tables(tables);
        return new_tables.try_for_each(|(table, definition)| record_new_table(engine, table, definition));
    }
    if !change.is_captured {
        return Ok(());
    }
    // The context does not know the new name of a renamed table yet.
    let mut new_fts5_tables = Fts5Tables::default();
    for (table, definition) in change.new_tables(tables) {
        new_fts5_tables.add_if_fts5(table, definition);
    }
    let mark = |table: &str, kind| {
        let is_layout = engine.context.schema.is_layout_table(table) || new_fts5_tables.is_layout_table(table);
        if is_captured_table(table.as_bytes()) && !is_layout {
            engine.context.callbacks.row_changes.add_row(
                table.as_bytes(),
                ChangeRef {
                    kind,
                    ..ChangeRef::default()
                },
            );
        }
    };
    for (table, definition) in &change.tables_before {
        if tables.get(table) != Some(definition) {
            mark(table, ChangeKind::Redefined);
        }
    }
    if change.flags.contains(StatementFlags::ALTER_TABLE) {
        for (table, _) in change.new_tables(tables) {
            mark(table, ChangeKind::Renamed);
        }
    }
    Ok(())
}

/// Records the definition and rows of the table that `CREATE TABLE … AS` created.
///
/// The rows are read from the new table, because the preupdate hook does not report them. Recording only the SQL
/// would not be enough: a change feed consumer that reran the query could get different rows.
fn record_new_table(engine: Engine<'_>, table: &str, definition: &str) -> Result<(), Error> {
    let row_changes = &engine.context.callbacks.row_changes;
    row_changes.add_schema_change(definition);
    let rows = format!("SELECT * FROM main.{}", quote_identifier(table));
    // The new table's rowids count up from 1. Compute them instead of selecting `rowid`, which a column with that
    // name would shadow.
    let mut new_row_id = 0;
    engine.run_internal_operation("read the table created by CREATE TABLE AS", |cached_connection| {
        cached_connection.for_each_row(&rows, &[], |row| {
            new_row_id += 1;
            let digest = RowDigest::new(table.as_bytes(), new_row_id);
            let digest = row.iter().fold(digest, |digest, value| digest.add_value(*value));
            engine.context.callbacks.row_hash.lock().add_row(digest);
            if !row_changes.is_enabled() {
                return;
            }
            let change = ChangeRef {
                kind: ChangeKind::Insert,
                new_row_id,
                after: row,
                ..ChangeRef::default()
            };
            row_changes.add_row(table.as_bytes(), change);
        })
    })
}

/// Forces virtual tables to write out the changes that they buffer in memory, by opening a savepoint. Does nothing
/// unless `flags` show that a virtual table was used. The inner error is a virtual table's error.
pub(crate) fn flush_virtual_tables(engine: Engine<'_>, flags: StatementFlags) -> Result<Result<(), SqlError>, Error> {
    if !flags.contains(StatementFlags::VIRTUAL) {
        return Ok(Ok(()));
    }
    // FTS3 flushes with an INSERT of its own, which resets the last rowid.
    let last_rowid = engine.last_rowid();
    let result = engine.try_run_internal("SAVEPOINT quorlite_flush")?;
    connection::set_last_insert_rowid(engine.connection(), last_rowid);
    if result.is_ok() {
        engine.run_internal("RELEASE quorlite_flush")?;
        capture_column_names(engine)?;
    }
    Ok(result)
}

/// Reads the column names of newly modified tables. Must be called after rows may have changed, and before the
/// schema changes again.
pub(crate) fn capture_column_names(engine: Engine<'_>) -> Result<(), Error> {
    let row_changes = &engine.context.callbacks.row_changes;
    if !row_changes.is_enabled() {
        return Ok(());
    }
    while let Some(table) = row_changes.table_without_columns() {
        read_column_names(engine, &table)?;
    }
    Ok(())
}

/// Caches the column names of the shadow tables before COMMIT. Virtual tables can modify rows in their shadow
/// tables during COMMIT, when the schema can no longer be queried.
pub(crate) fn cache_shadow_table_columns(engine: Engine<'_>) -> Result<(), Error> {
    let row_changes = &engine.context.callbacks.row_changes;
    if !row_changes.is_enabled() {
        return Ok(());
    }
    let candidates = engine.context.schema.virtual_tables().shadow_candidates.clone();
    let tables = candidates.iter().map(String::as_bytes);
    tables
        .filter(|table| !row_changes.has_columns(table))
        .try_for_each(|table| read_column_names(engine, table))
}

fn read_column_names(engine: Engine<'_>, table: &[u8]) -> Result<(), Error> {
    let mut columns = Vec::new();
    engine.run_internal_operation("read the columns of a table", |cached_connection| {
        cached_connection.for_each_row(SELECT_STORED_COLUMNS, &[CellRef::Text(table)], |row| {
            if let [CellRef::Text(name)] = row {
                columns.push(String::from_utf8_lossy(name).into_owned());
            }
        })
    })?;
    engine.context.callbacks.row_changes.set_columns(table, columns);
    Ok(())
}
