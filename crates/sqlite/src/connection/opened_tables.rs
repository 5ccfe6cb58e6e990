//! Finds the tables that a prepared statement opens, so that they can be authorized.
//!
//! SQLite's authorizer reports the columns that a statement names, but not the columns that `USING` and `NATURAL`
//! compare. For example, it reports nothing about `staff` for `SELECT guess.salary FROM guess JOIN staff
//! USING(salary)`, although the result reveals the salaries. The statement's bytecode cannot hide a table: it opens an
//! ordinary table or an index by its root page, and a virtual table by its address in memory.
//!
//! A virtual table's module prepares its own statements, whose bytecode is not available. Such a statement can contain
//! a join only through a view, e.g. with `fts5(body, content=some_view)`. Using a virtual table whose definition names
//! a view therefore counts as opening the tables of all views that are named in this way.
//!
//! Source: <https://sqlite.org/opcode.html>

use std::collections::{BTreeSet, HashMap, HashSet};

use protocol::rows::CellRef;
use rusqlite::OptionalExtension;
use rusqlite::ffi::{SQLITE_CORRUPT, SQLITE_ERROR, SQLITE_TOOBIG};

use crate::ffi::connection::has_temp_database;
use crate::ffi::statement::{CachedConnection, CachedStatement, SqlError, to_sql_error};
use crate::schema::identifier::quote_identifier;

/// Query that maps each root page to the name of its table, including the root page of the schema table itself.
const SELECT_ROOT_PAGES: &str =
    "SELECT rootpage, tbl_name FROM main.sqlite_schema WHERE rootpage>0 UNION ALL SELECT 1, 'sqlite_master'";
/// Query that returns a row if the schema may cause reads that SQLite does not report to the authorizer. It matches:
///
/// * a view or trigger whose definition contains `USING` or `NATURAL`
/// * a view, trigger or virtual table whose definition mentions the schema table
///
/// `write::ddl::update` looks for the same words in a new definition.
const SELECT_UNREPORTED_READ_SOURCE: &str = "SELECT 1 FROM (SELECT type, lower(sql) AS text FROM main.sqlite_schema \
     WHERE ifnull(rootpage, 0)=0) WHERE type<>'table' AND (instr(text, 'using') OR instr(text, 'natural')) \
     OR instr(text, 'sqlite_master') OR instr(text, 'sqlite_schema')";
/// Query that returns a row if there is a TEMP trigger, which may cause such reads too.
const SELECT_TEMP_TRIGGER: &str = "SELECT 1 FROM sqlite_temp_schema WHERE type='trigger'";
const SELECT_VIEW: &str = "SELECT 1 FROM main.sqlite_schema WHERE type='view' AND name=?1 COLLATE NOCASE";
/// Query for the definition of each virtual table and the name of each view. The schema table is listed as if it were a
/// view, so that a virtual table that reads its `rootpage` column is detected too.
const SELECT_VIRTUAL_TABLES_AND_VIEWS: &str = "SELECT type='view', name, iif(type='view', name, sql) \
     FROM main.sqlite_schema WHERE type IN ('table', 'view') AND ifnull(rootpage, 0)=0 \
     UNION ALL VALUES(1, 'sqlite_master', 'sqlite_master'), (1, 'sqlite_master', 'sqlite_schema')";

/// The root page of the schema table, in every database.
const SCHEMA_ROOT_PAGE: i64 = 1;
/// The position of `rootpage` among the columns of the schema table.
const ROOT_PAGE_COLUMN: i64 = 3;

/// Maps the identifiers that bytecode uses (the root page of an ordinary table or index, or the address of a virtual
/// table) to table names. Contains only the tables that were selected in [`TableNames::load`], and is valid until the
/// connection reloads its schema.
#[derive(Default)]
pub(crate) struct TableNames {
    by_root_page: HashMap<i64, String>,
    by_address: HashMap<Vec<u8>, String>,
    /// Whether [`SELECT_UNREPORTED_READ_SOURCE`] returned a row, i.e. whether any statement may read tables that SQLite does not
    /// report to the authorizer.
    schema_may_hide_tables: bool,
    /// The addresses of the virtual tables that may read a view. Empty unless `schema_may_hide_tables` is set.
    view_readers: HashSet<Vec<u8>>,
    /// The tables that `view_readers` may open through views.
    opened_through_views: OpenedTables,
}

/// The tables that a statement opens for reading.
#[derive(Default)]
pub(crate) struct OpenedTables {
    /// The opened tables that are among the [`TableNames`].
    pub(crate) names: BTreeSet<String>,
    /// Whether the statement opens a virtual table that is not among the [`TableNames`].
    pub(crate) has_other_virtual_table: bool,
    /// Whether the statement uses the value of `sqlite_schema.rootpage`. `EXISTS (SELECT * FROM sqlite_schema)` names
    /// that column but does not use it.
    pub(crate) reads_root_pages: bool,
    /// Whether one of the statement's triggers uses that value.
    pub(crate) trigger_reads_root_pages: bool,
}

impl OpenedTables {
    fn extend(&mut self, other: &Self) {
        self.names.extend(other.names.iter().cloned());
        self.has_other_virtual_table |= other.has_other_virtual_table;
        self.reads_root_pages |= other.reads_root_pages;
    }
}

impl TableNames {
    /// Looks up the ordinary tables for which `is_selected` is true, and those `virtual_tables` that exist. The
    /// authorizer must be disabled.
    ///
    /// As a side effect, SQLite reloads the connection's schema if it is stale.
    pub(crate) fn load(
        cached_connection: &CachedConnection,
        is_selected: impl Fn(&str) -> bool,
        virtual_tables: &[impl AsRef<str>],
    ) -> Result<Self, SqlError> {
        // Prepare these internal statements outside the statement cache. Otherwise, a client that sends the same SQL
        // could reuse a cached statement and skip authorization.
        let connection = cached_connection.connection();
        let mut names = Self::default();
        names.reload_root_pages(cached_connection, is_selected)?;
        let has_row = |sql| connection.prepare(sql)?.exists([]);
        names.schema_may_hide_tables = has_row(SELECT_UNREPORTED_READ_SOURCE).map_err(to_sql_error)?
            || has_temp_database(connection) && has_row(SELECT_TEMP_TRIGGER).map_err(to_sql_error)?;
        for name in virtual_tables.iter().map(AsRef::as_ref) {
            // Skip views. The bytecode of a view opens the virtual tables that the view reads, so `find_virtual_table_address` would
            // record one of those tables under the name of the view.
            let view = connection.query_row(SELECT_VIEW, [name], |_| Ok(())).optional();
            if view.map_err(to_sql_error)?.is_some() {
                continue;
            }
            if let Some(address) = find_virtual_table_address(cached_connection, name)? {
                names.by_address.insert(address, name.to_owned());
            }
        }
        if names.schema_may_hide_tables {
            names.load_view_readers(cached_connection)?;
        }
        Ok(names)
    }

    /// Looks up the ordinary tables for which `is_selected` is true. The authorizer must be disabled.
    pub(crate) fn reload_root_pages(
        &mut self,
        cached_connection: &CachedConnection,
        is_selected: impl Fn(&str) -> bool,
    ) -> Result<(), SqlError> {
        self.by_root_page.clear();
        let mut read_root_pages = || {
            let mut statement = cached_connection.connection().prepare(SELECT_ROOT_PAGES)?;
            let mut rows = statement.raw_query();
            while let Some(row) = rows.next()? {
                let name = String::from_utf8_lossy(row.get_ref(1)?.as_bytes().unwrap_or_default());
                if is_selected(&name)
                    && let Ok(root_page) = row.get(0)
                {
                    self.by_root_page.insert(root_page, name.into_owned());
                }
            }
            Ok(())
        };
        read_root_pages().map_err(to_sql_error)
    }

    /// Returns whether a view, a trigger or a virtual table may read tables that SQLite does not report to the authorizer.
    pub(crate) fn schema_may_hide_tables(&self) -> bool {
        self.schema_may_hide_tables
    }

    /// Finds the virtual tables whose definitions contain the name of a view, and the tables that those views open.
    fn load_view_readers(&mut self, cached_connection: &CachedConnection) -> Result<(), SqlError> {
        let connection = cached_connection.connection();
        let mut statement = connection
            .prepare(SELECT_VIRTUAL_TABLES_AND_VIEWS)
            .map_err(to_sql_error)?;
        let rows = statement.raw_query().mapped(|row| {
            let text = |column| {
                Ok::<_, rusqlite::Error>(String::from_utf8_lossy(
                    row.get_ref(column)?.as_bytes().unwrap_or_default(),
                ))
            };
            // Remove all quote characters before comparing. A quote inside a name is doubled in a definition, so the
            // name would otherwise not match.
            let unquoted = text(2)?.to_ascii_lowercase().replace(['"', '\'', '`', '[', ']'], "");
            Ok((row.get::<_, bool>(0)?, text(1)?.into_owned(), unquoted))
        });
        let rows = rows.collect::<Result<Vec<_>, _>>().map_err(to_sql_error)?;
        let (views, tables): (Vec<_>, Vec<_>) = rows.into_iter().partition(|(is_view, ..)| *is_view);
        for (_, table, definition) in &tables {
            for (_, view, _) in views.iter().filter(|(.., name)| definition.contains(name)) {
                self.view_readers
                    .extend(find_virtual_table_address(cached_connection, table)?);
                if let Some(mut statement) = prepare_scan(cached_connection, "*", view)? {
                    let opened = self.opened_by(&mut statement)?;
                    self.opened_through_views.extend(&opened);
                }
            }
        }
        Ok(())
    }

    /// Returns whether the statement `sql` may read a table that SQLite does not report to the authorizer, e.g. through
    /// `USING` or `NATURAL`. If it cannot, the caller can skip inspecting the bytecode, which can double the time to
    /// prepare a statement.
    ///
    /// A plain substring search is sufficient, because no quoting or comment can disguise a keyword.
    pub(crate) fn may_hide_tables(&self, sql: &str) -> bool {
        let text = sql.as_bytes();
        let has_word_at = |start: usize, word: &[u8]| {
            let found = text.get(start..start + word.len());
            found.is_some_and(|found| found.eq_ignore_ascii_case(word))
        };
        let may_have_join = self.schema_may_hide_tables
            || memchr::memchr2_iter(b'u', b'U', text)
                .any(|at| has_word_at(at, b"using") || has_word_at(at.saturating_sub(3), b"natural"));
        // A PRAGMA has no joins, and `PRAGMA integrity_check` must open every table.
        may_have_join && !sql_syntax::begins_with(sql, &["PRAGMA"])
    }

    /// Returns the tables that `statement` and its triggers open for reading.
    pub(crate) fn opened_by(&self, statement: &mut CachedStatement<'_>) -> Result<OpenedTables, SqlError> {
        let mut opened = OpenedTables::default();
        let mut schema_cursors = BTreeSet::new();
        // The statement's own program comes first, followed by the programs of its triggers.
        let mut program_count = 0;
        statement.for_each_instruction(|instruction| {
            // The columns are the address, the opcode and the operands P1 to P4.
            let &[
                _,
                CellRef::Text(opcode),
                CellRef::Integer(p1),
                CellRef::Integer(p2),
                CellRef::Integer(p3),
                p4,
                ..,
            ] = instruction
            else {
                return;
            };
            match (opcode, p4) {
                // P1 is the cursor, P2 is the root page, and P3 is 0 for the main database.
                (b"OpenRead" | b"ReopenIdx", _) => {
                    schema_cursors.extend((p2 == SCHEMA_ROOT_PAGE).then_some(p1));
                    if p3 == 0 {
                        opened.names.extend(self.by_root_page.get(&p2).cloned());
                    }
                }
                (b"Column", _) if p2 == ROOT_PAGE_COLUMN && schema_cursors.contains(&p1) => {
                    opened.reads_root_pages = true;
                    opened.trigger_reads_root_pages |= program_count > 1;
                }
                // `Init` starts a new program, such as a trigger's. Each program numbers its cursors separately.
                (b"Init", _) => {
                    program_count += 1;
                    schema_cursors.clear();
                }
                (b"VOpen" | b"VUpdate", CellRef::Text(address)) => {
                    if self.view_readers.contains(address) {
                        opened.extend(&self.opened_through_views);
                        opened.trigger_reads_root_pages |=
                            program_count > 1 && self.opened_through_views.reads_root_pages;
                    }
                    match self.by_address.get(address) {
                        Some(name) => drop(opened.names.insert(name.clone())),
                        None => opened.has_other_virtual_table |= opcode == b"VOpen",
                    }
                }
                _ => {}
            }
        })?;
        Ok(opened)
    }
}

/// Returns the address of the virtual table `name`, or `None` if there is no such virtual table.
fn find_virtual_table_address(cached_connection: &CachedConnection, name: &str) -> Result<Option<Vec<u8>>, SqlError> {
    let mut found = None;
    if let Some(mut statement) = prepare_scan(cached_connection, "1", name)? {
        statement.for_each_instruction(|instruction| {
            if let [_, CellRef::Text(b"VOpen"), _, _, _, CellRef::Text(address), ..] = instruction {
                found = Some(address.to_vec());
            }
        })?;
    }
    Ok(found)
}

/// Prepares a query for the `columns` of the table or view `name`. Returns `None` if the query is invalid, e.g. because
/// there is no such table.
fn prepare_scan<'c>(
    cached_connection: &'c CachedConnection,
    columns: &str,
    name: &str,
) -> Result<Option<CachedStatement<'c>>, SqlError> {
    match cached_connection.prepare(&format!("SELECT {columns} FROM main.{}", quote_identifier(name))) {
        Ok((mut statement, _)) => {
            statement.iter_mut().for_each(CachedStatement::exclude_from_cache);
            Ok(statement)
        }
        // Ignoring these errors is safe, because a client's statement on this table fails in the same way on every
        // node.
        Err(error) if [SQLITE_ERROR, SQLITE_CORRUPT, SQLITE_TOOBIG].contains(&error.primary_code()) => Ok(None),
        Err(error) => Err(error),
    }
}
