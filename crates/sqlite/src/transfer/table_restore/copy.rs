//! Copies tables as a sequence of statements, which recreate their definitions, rows, rowids, indexes and triggers.

use protocol::rows::CellRef;
use rusqlite::Connection;

use crate::error::Error;
use crate::ffi::statement::{CachedConnection, SqlError, StepStatus, to_sql_error};
use crate::schema::identifier::quote_identifier;
use crate::schema::objects::{
    COLUMNS_MAX, SELECT_PRIMARY_KEY, SELECT_STORED_COLUMNS, TableList, TableOptions, find_hidden_rowid, query_names,
    query_rows, quote_string,
};

/// Query for a table's definition, followed by its indexes and triggers. Their order determines the order in which the
/// triggers run.
const SELECT_DEFINITIONS: &str =
    "SELECT sql FROM sqlite_schema WHERE tbl_name=?1 COLLATE NOCASE AND sql IS NOT NULL ORDER BY type<>'table', rowid";
/// Query for the stored columns and their types. `?2` is true for a STRICT table, outside of which `ANY` would convert
/// text to numbers.
const SELECT_COLUMN_TYPES: &str =
    "SELECT name, iif(?2 AND type='ANY', '', type) FROM pragma_table_xinfo(?1, 'main') WHERE hidden=0 ORDER BY cid";
const SELECT_HAS_COUNTERS: &str = "SELECT name FROM sqlite_schema WHERE name='sqlite_sequence'";
const SELECT_COUNTER: &str = "SELECT quote(seq) FROM sqlite_sequence WHERE name=?1 AND typeof(seq)='integer'";

/// The form in which a copy passes on text values.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TextForm {
    /// The stored bytes, which must be bound as a BLOB. The destination must have the source's text encoding.
    Stored,
    /// UTF-8, which must be bound as text. SQLite converts it to the destination's encoding.
    Utf8,
}

/// Receives each statement and the values for its parameters.
pub(super) type StatementSink<'s> = &'s mut dyn FnMut(&str, &[CellRef<'_>]) -> Result<(), Error>;

/// Copies the ordinary table `table` from the main database of `source` to `sink`.
pub(super) fn copy_table(
    source: &CachedConnection,
    table_list: &TableList,
    table: &str,
    text_form: TextForm,
    sink: StatementSink<'_>,
) -> Result<(), Error> {
    let connection = source.connection();
    let definitions = list_definitions(connection, table).map_err(to_read_error)?;
    let Some((create_table, indexes_and_triggers)) = definitions.split_first() else {
        return Ok(());
    };
    sink(create_table, &[])?;
    let options = table_list.find_options(table).map_err(to_read_error)?;
    copy_rows(source, table, options, table, text_form, sink)?;
    if let Some([counter]) = read_counter(connection, table).map_err(to_read_error)? {
        let name = quote_string(table);
        sink(&format!("DELETE FROM sqlite_sequence WHERE name={name}"), &[])?;
        sink(&format!("INSERT INTO sqlite_sequence VALUES({name}, {counter})"), &[])?;
    }
    indexes_and_triggers.iter().try_for_each(|sql| sink(sql, &[]))
}

/// Copies the rows of `table` to a new table called `copy`, which has the same stored columns and primary key, and no
/// other constraints, indexes or triggers. `sink` receives text in the form [`TextForm::Stored`].
pub(super) fn copy_table_as(
    source: &CachedConnection,
    table_list: &TableList,
    table: &str,
    copy: &str,
    sink: StatementSink<'_>,
) -> Result<(), Error> {
    let options = table_list.find_options(table).map_err(to_read_error)?;
    let definition = define_copy(source.connection(), table, options, copy).map_err(to_read_error)?;
    sink(&definition, &[])?;
    copy_rows(source, table, options, copy, TextForm::Stored, sink)
}

fn define_copy(connection: &Connection, table: &str, options: TableOptions, copy: &str) -> rusqlite::Result<String> {
    let define_column = |[name, declared_type]: [String; 2]| {
        let is_plain = declared_type.chars().all(|c| c.is_ascii_alphabetic());
        let declared_type = if is_plain {
            declared_type
        } else {
            quote_identifier(&declared_type)
        };
        format!("{} {declared_type}", quote_identifier(&name))
    };
    let columns = query_rows(connection, SELECT_COLUMN_TYPES, (table, options.is_strict))?;
    let mut definitions: Vec<String> = columns.into_iter().map(define_column).collect();
    let key = query_names(connection, SELECT_PRIMARY_KEY, [table, "main"])?;
    if !key.is_empty() {
        let key: Vec<String> = key.iter().map(|name| quote_identifier(name)).collect();
        definitions.push(format!("PRIMARY KEY({})", key.join(", ")));
    }
    let options = if options.has_rowid { "" } else { " WITHOUT ROWID" };
    Ok(format!(
        "CREATE TABLE {}({}){options}",
        quote_identifier(copy),
        definitions.join(", ")
    ))
}

fn copy_rows(
    source: &CachedConnection,
    table: &str,
    options: TableOptions,
    destination: &str,
    text_form: TextForm,
    sink: StatementSink<'_>,
) -> Result<(), Error> {
    let columns = list_columns(source.connection(), table, options).map_err(to_read_error)?;
    let columns: Vec<String> = columns.iter().map(|name| quote_identifier(name)).collect();
    let columns = columns.join(",");
    let select = format!("SELECT {columns} FROM main.{} NOT INDEXED", quote_identifier(table));
    let table = quote_identifier(destination);
    let (Some(mut select), _) = source.prepare(&select).map_err(to_read_failure)? else {
        return Ok(());
    };
    // The columns whose last value, not counting NULL, was text. The INSERT changes only when this list changes.
    let mut is_cast = vec![false; select.column_count()];
    let mut insert = format_insert(&table, &columns, &is_cast);
    let mut rows = select.begin();
    while rows.step().map_err(to_read_failure)? == StepStatus::Row {
        if text_form == TextForm::Utf8 {
            sink(&insert, rows.row().map_err(to_read_failure)?)?;
            continue;
        }
        let cells = rows.row_in_database_encoding().map_err(to_read_failure)?;
        let mut has_changed = false;
        for (is_cast, cell) in is_cast.iter_mut().zip(cells) {
            if *cell != CellRef::Null && *is_cast != matches!(cell, CellRef::Text(_)) {
                *is_cast = !*is_cast;
                has_changed = true;
            }
        }
        if has_changed {
            insert = format_insert(&table, &columns, &is_cast);
        }
        sink(&insert, cells)?;
    }
    Ok(())
}

fn format_insert(table: &str, columns: &str, is_cast: &[bool]) -> String {
    let format_value = |is_cast: &bool| if *is_cast { "CAST(? AS TEXT)" } else { "?" };
    let values: Vec<&str> = is_cast.iter().map(format_value).collect();
    // OR ABORT overrides the table's conflict clauses, which could skip or change a row without an error.
    format!("INSERT OR ABORT INTO {table}({columns}) VALUES({})", values.join(","))
}

/// Fails for a definition that is not valid UTF-8, instead of changing it.
fn list_definitions(connection: &Connection, table: &str) -> rusqlite::Result<Vec<String>> {
    let mut statement = connection.prepare(SELECT_DEFINITIONS)?;
    statement.query_map([table], |row| row.get(0))?.collect()
}

/// Returns the columns to copy. If there is room, they include the rowid, to which e.g. a full-text index may refer.
fn list_columns(connection: &Connection, table: &str, options: TableOptions) -> rusqlite::Result<Vec<String>> {
    let mut columns = query_names(connection, SELECT_STORED_COLUMNS, [table, "main"])?;
    if columns.len() < COLUMNS_MAX {
        columns.extend(find_hidden_rowid(connection, table, options)?.map(str::to_owned));
    }
    Ok(columns)
}

/// Returns the table's AUTOINCREMENT counter as SQL.
fn read_counter(connection: &Connection, table: &str) -> rusqlite::Result<Option<[String; 1]>> {
    if query_names(connection, SELECT_HAS_COUNTERS, ())?.is_empty() {
        return Ok(None);
    }
    Ok(query_rows(connection, SELECT_COUNTER, [table])?.pop())
}

fn to_read_error(error: rusqlite::Error) -> Error {
    to_read_failure(to_sql_error(error))
}

fn to_read_failure(error: SqlError) -> Error {
    Error::NodeFailure {
        what: "read the past state of a table".to_owned(),
        message: error.message,
    }
}
