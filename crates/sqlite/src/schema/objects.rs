//! Reads the schemas of the databases that a table restore compares and copies.

use std::collections::BTreeMap;

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Params};

pub(crate) const SELECT_COLUMNS: &str = "SELECT name FROM pragma_table_xinfo(?1, ?2) ORDER BY cid";
pub(crate) const SELECT_STORED_COLUMNS: &str =
    "SELECT name FROM pragma_table_xinfo(?1, ?2) WHERE hidden=0 ORDER BY cid";
pub(crate) const SELECT_PRIMARY_KEY: &str = "SELECT name FROM pragma_table_xinfo(?1, ?2) WHERE pk>0 ORDER BY pk";
const SELECT_TABLE_OPTIONS: &str = "SELECT name, NOT wr, strict FROM pragma_table_list WHERE schema='main'";
const SELECT_PRIMARY_INDEX: &str = "SELECT name FROM pragma_index_list(?1, 'main') WHERE origin='pk'";

/// SQLite's limit on the columns of a table, a result and an INSERT. A table of this width cannot add its rowid.
pub(crate) const COLUMNS_MAX: usize = 2000;

/// The table in which `quorlite migrate` records the applied migrations.
pub(crate) const MIGRATIONS_TABLE: &str = "quorlite_migrations";

/// The kind of a schema object. The order is one in which objects can be created.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ObjectKind {
    Table,
    View,
    VirtualTable,
    Index,
    Trigger,
}

/// A row of `sqlite_schema`.
#[derive(PartialEq, Eq)]
pub(crate) struct SchemaObject {
    pub kind: ObjectKind,
    pub name: String,
    /// The table of an index or a trigger. Otherwise the same as `name`.
    pub table: String,
    pub sql: String,
}

/// The options that follow the columns in a table's definition.
#[derive(Clone, Copy)]
pub(crate) struct TableOptions {
    pub has_rowid: bool,
    pub is_strict: bool,
}

/// The options of all tables in the main database.
///
/// If a view does not compile, or a module is missing, each query of `pragma_table_list` tries that object again once
/// per table. One query for each table would therefore take cubic time.
pub(crate) struct TableList(BTreeMap<Vec<u8>, TableOptions>);

impl TableList {
    pub fn read(connection: &Connection) -> rusqlite::Result<Self> {
        let mut statement = connection.prepare(SELECT_TABLE_OPTIONS)?;
        let tables = statement.query_map([], |row| {
            let name = row.get_ref(0)?.as_bytes().unwrap_or_default().to_ascii_lowercase();
            let (has_rowid, is_strict) = (row.get(1)?, row.get(2)?);
            Ok((name, TableOptions { has_rowid, is_strict }))
        })?;
        tables.collect::<Result<_, _>>().map(Self)
    }

    /// Returns the options of `table`. Like SQLite, ignores the case of its name.
    pub fn find_options(&self, table: &str) -> rusqlite::Result<TableOptions> {
        let options = self.0.get(table.to_ascii_lowercase().as_bytes());
        options.copied().ok_or(rusqlite::Error::QueryReturnedNoRows)
    }
}

/// Returns the objects in the database `schema`, except for internal tables and the shadow tables of virtual tables.
pub(crate) fn list_objects(connection: &Connection, schema: &str) -> rusqlite::Result<Vec<SchemaObject>> {
    let sql = format!(
        "SELECT iif(type='table' AND rootpage=0, 'virtual', type), name, tbl_name, sql FROM {schema}.sqlite_schema \
         WHERE sql IS NOT NULL AND tbl_name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND NOT (type='table' AND name IN \
         (SELECT name FROM pragma_table_list WHERE schema=?1 AND type='shadow')) ORDER BY rowid"
    );
    let to_object = |[kind, name, table, sql]: [String; 4]| SchemaObject {
        kind: match kind.as_str() {
            "table" => ObjectKind::Table,
            "view" => ObjectKind::View,
            "virtual" => ObjectKind::VirtualTable,
            "index" => ObjectKind::Index,
            _ => ObjectKind::Trigger,
        },
        name,
        table,
        sql,
    };
    Ok(query_rows(connection, &sql, [schema])?
        .into_iter()
        .map(to_object)
        .collect())
}

/// Returns the text encoding of the main database, e.g. `UTF-16le`.
pub(crate) fn read_encoding(connection: &Connection) -> rusqlite::Result<String> {
    connection.query_row("PRAGMA encoding", [], |row| row.get(0))
}

/// Runs a query that returns one text column.
pub(crate) fn query_names(connection: &Connection, sql: &str, params: impl Params) -> rusqlite::Result<Vec<String>> {
    let rows = query_rows(connection, sql, params)?;
    Ok(rows.into_iter().map(|[name]| name).collect())
}

/// Runs a query that returns `N` text columns. NULL becomes an empty string.
pub(crate) fn query_rows<const N: usize>(
    connection: &Connection,
    sql: &str,
    params: impl Params,
) -> rusqlite::Result<Vec<[String; N]>> {
    let mut statement = connection.prepare(sql)?;
    let rows = statement.query_map(params, |row| {
        Ok(std::array::from_fn(|column| match row.get_ref(column) {
            Ok(ValueRef::Text(text)) => String::from_utf8_lossy(text).into_owned(),
            _ => String::new(),
        }))
    })?;
    rows.collect()
}

/// Returns the value of the `content` option if `sql` defines an FTS4 or FTS5 table.
pub(crate) fn find_content_table(sql: &str) -> Option<String> {
    let mut tokens = sql_syntax::tokenize(sql);
    tokens.find(|token| token.eq_ignore_ascii_case("USING"))?;
    if !tokens.accept("fts4") && !tokens.accept("fts5") {
        return None;
    }
    while let Some(token) = tokens.next() {
        if token.eq_ignore_ascii_case("content") && tokens.accept("=") {
            return tokens.next().map(sql_syntax::unescape_name);
        }
    }
    None
}

/// Returns a name of the rowid that none of `columns` hides.
pub(crate) fn find_rowid_name(columns: &[String]) -> Option<&'static str> {
    let is_hidden = |name: &str| columns.iter().any(|column| column.eq_ignore_ascii_case(name));
    ["rowid", "_rowid_", "oid"].into_iter().find(|name| !is_hidden(name))
}

/// Returns a name for the hidden rowid of `table` in the main database. Returns `None` if the table has no rowid, if a
/// column is an alias for the rowid, or if columns hide all of its names.
pub(crate) fn find_hidden_rowid(
    connection: &Connection,
    table: &str,
    options: TableOptions,
) -> rusqlite::Result<Option<&'static str>> {
    let list = |sql| query_names(connection, sql, [table, "main"]);
    let has_row = |sql| query_names(connection, sql, [table]).map(|rows| !rows.is_empty());
    // An INTEGER PRIMARY KEY, which is an alias for the rowid, is the only primary key without an index.
    let has_rowid_alias = !list(SELECT_PRIMARY_KEY)?.is_empty() && !has_row(SELECT_PRIMARY_INDEX)?;
    if has_rowid_alias || !options.has_rowid {
        return Ok(None);
    }
    Ok(find_rowid_name(&list(SELECT_COLUMNS)?))
}

pub(crate) fn contains_name(names: &[String], name: &str) -> bool {
    names.iter().any(|other| other.eq_ignore_ascii_case(name))
}

pub(crate) fn quote_string(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
