//! Finds the tables that a prepared statement opens, so that they can be authorized.
//!
//! SQLite's authorizer reports the columns that a statement names, but not the columns that `USING` and `NATURAL`
//! compare. For example, it reports nothing about `staff` for `SELECT guess.salary FROM guess JOIN staff
//! USING(salary)`, although the result reveals the salaries. The statement's bytecode cannot hide a table: it opens
//! an ordinary table or an index by its root page, and a virtual table by its address in memory.
//!
//! Source: <https://sqlite.org/opcode.html>

use std::collections::{BTreeSet, HashMap};

use command::rows::CellRef;
use rusqlite::OptionalExtension;

use crate::ffi::statement::{CachedConnection, CachedStatement, SqlError, to_sql_error};

/// Query for the table of each root page, including the root page of the schema table itself.
const SELECT_ROOT_PAGES: &str =
    "SELECT rootpage, tbl_name FROM main.sqlite_schema WHERE rootpage>0 UNION ALL SELECT 1, 'sqlite_master'";
const SELECT_IMPLICIT_JOIN: &str = "SELECT 1 FROM main.sqlite_schema WHERE type IN ('view', 'trigger') \
                                    AND (instr(lower(sql), 'using') OR instr(lower(sql), 'natural'))";
const SELECT_VIEW: &str = "SELECT 1 FROM main.sqlite_schema WHERE type='view' AND name=?1 COLLATE NOCASE";

/// The root page of the schema table, in every database.
const SCHEMA_ROOT_PAGE: i64 = 1;
/// The position of `rootpage` among the columns of the schema table.
const ROOT_PAGE_COLUMN: i64 = 3;

/// The names of selected tables, by the way in which bytecode refers to them. Valid until the connection reloads its
/// schema.
#[derive(Default)]
pub(crate) struct TableNames {
    by_root_page: HashMap<i64, String>,
    by_address: HashMap<Vec<u8>, String>,
    /// Whether a view or a trigger may contain `USING` or `NATURAL`.
    schema_may_hide_tables: bool,
}

/// The tables that a statement opens for reading.
#[derive(Default)]
pub(crate) struct OpenedTables<'n> {
    /// The opened tables that are among the [`TableNames`].
    pub(crate) names: BTreeSet<&'n str>,
    /// Whether the statement opens a virtual table that is not among the [`TableNames`].
    pub(crate) has_other_virtual_table: bool,
    /// Whether the statement uses the value of `sqlite_schema.rootpage`. `EXISTS (SELECT * FROM sqlite_schema)` names
    /// that column but does not use it.
    pub(crate) reads_root_pages: bool,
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
        // These statements bypass the cache, from which a client's statement could take them without authorization.
        let connection = cached_connection.connection();
        let mut names = Self::default();
        let mut read_root_pages = || {
            let mut statement = connection.prepare(SELECT_ROOT_PAGES)?;
            let mut rows = statement.raw_query();
            while let Some(row) = rows.next()? {
                let name = String::from_utf8_lossy(row.get_ref(1)?.as_bytes().unwrap_or_default());
                if let (true, Ok(root_page)) = (is_selected(&name), row.get(0)) {
                    names.by_root_page.insert(root_page, name.into_owned());
                }
            }
            Ok(())
        };
        read_root_pages().map_err(to_sql_error)?;
        let implicit_join = connection.query_row(SELECT_IMPLICIT_JOIN, [], |_| Ok(())).optional();
        names.schema_may_hide_tables = implicit_join.map_err(to_sql_error)?.is_some();
        for name in virtual_tables.iter().map(AsRef::as_ref) {
            // A view would lend its name to the virtual tables that it reads.
            let view = connection.query_row(SELECT_VIEW, [name], |_| Ok(())).optional();
            if view.map_err(to_sql_error)?.is_some() {
                continue;
            }
            let sql = format!("SELECT 1 FROM main.\"{}\"", name.replace('"', "\"\""));
            match cached_connection.prepare(&sql) {
                Ok((Some(mut statement), _)) => {
                    statement.exclude_from_cache();
                    statement.for_each_instruction(|instruction| {
                        if let [_, CellRef::Text(b"VOpen"), _, _, _, CellRef::Text(address), ..] = instruction {
                            names.by_address.insert(address.to_vec(), name.to_owned());
                        }
                    })?;
                }
                Err(error) if error.primary_code() != rusqlite::ffi::SQLITE_ERROR => return Err(error),
                // There is no such table.
                Ok((None, _)) | Err(_) => {}
            }
        }
        Ok(names)
    }

    /// Returns false if SQLite reports every table of the statement `sql` to the authorizer. Listing the bytecode can
    /// double the time to prepare a statement, so it is worth skipping.
    ///
    /// This is a plain substring search, because no quoting or comment can disguise a keyword.
    pub(crate) fn may_hide_tables(&self, sql: &str) -> bool {
        let text = sql.as_bytes();
        let has_word_at = |start: usize, word: &[u8]| {
            let found = text.get(start..start + word.len());
            found.is_some_and(|found| found.eq_ignore_ascii_case(word))
        };
        self.schema_may_hide_tables
            || memchr::memchr2_iter(b'u', b'U', text)
                .any(|at| has_word_at(at, b"using") || has_word_at(at.saturating_sub(3), b"natural"))
    }

    /// Returns the tables that `statement` and its triggers open for reading.
    pub(crate) fn opened_by(&self, statement: &mut CachedStatement<'_>) -> Result<OpenedTables<'_>, SqlError> {
        let mut opened = OpenedTables::default();
        let mut schema_cursors = BTreeSet::new();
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
                    let name = self.by_root_page.get(&p2).filter(|_| p3 == 0);
                    opened.names.extend(name.map(String::as_str));
                }
                (b"Column", _) => opened.reads_root_pages |= p2 == ROOT_PAGE_COLUMN && schema_cursors.contains(&p1),
                // A trigger's program follows, which numbers its cursors separately.
                (b"Init", _) => schema_cursors.clear(),
                (b"VOpen", CellRef::Text(address)) => match self.by_address.get(address) {
                    Some(name) => drop(opened.names.insert(name)),
                    None => opened.has_other_virtual_table = true,
                },
                _ => {}
            }
        })?;
        Ok(opened)
    }
}
