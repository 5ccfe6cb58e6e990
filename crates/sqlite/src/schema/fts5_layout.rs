//! Identifies the *layout tables* of FTS5 indexes, whose rows are not part of the replicated state.
//!
//! The FTS5 table `notes` stores its postings in segments, in `notes_data` and `notes_idx`. Like B-tree pages, these rows
//! can differ between replicas with the same content, e.g. after a restart or during an upgrade of SQLite. All other
//! shadow tables are identical on every replica.
//!
//! Invariant: no write, hash or captured change depends on the layout (invariant D3). `fts5-layout.patch` hides it inside
//! SQLite, and `content_hash` hashes the postings instead.

use std::collections::BTreeSet;

use rusqlite::Connection;
use rusqlite::hooks::AuthAction;

/// The authorizer action code that `fts5-layout.patch` adds to SQLite.
const LAYOUT_READ_ACTION_CODE: i32 = 0x5146;

const SELECT_VIRTUAL_TABLES: &str =
    "SELECT name, sql FROM main.sqlite_schema WHERE type='table' AND ifnull(rootpage, 0)=0";

/// Query for each index, trigger and foreign key, with a table on which it depends.
const SELECT_DEPENDENCIES: &str = "\
    WITH keys AS (SELECT s.name, f.\"table\" AS parent FROM main.sqlite_schema AS s, \
      pragma_foreign_key_list(s.name, 'main') AS f WHERE s.type='table' AND instr(lower(s.sql), 'references')) \
    SELECT type || ' ' || name, tbl_name FROM main.sqlite_schema WHERE type IN ('index', 'trigger') \
    UNION ALL SELECT 'a foreign key of table ' || name, parent FROM keys \
    UNION ALL SELECT 'a foreign key', name FROM keys";

/// One of the two layout tables of an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LayoutTable {
    /// `_data`. Its row 1 is not layout, but contains the numbers of rows and tokens.
    Data,
    /// `_idx`.
    Idx,
}

/// A set of FTS5 tables, by lowercase name.
#[derive(Default)]
pub(crate) struct Fts5Tables(BTreeSet<String>);

impl Fts5Tables {
    /// Finds the FTS5 tables in the main schema.
    pub(crate) fn read(connection: &Connection) -> rusqlite::Result<Self> {
        let mut tables = Self::default();
        for [name, definition] in query_pairs(connection, SELECT_VIRTUAL_TABLES)? {
            tables.add_if_fts5(&name, &definition);
        }
        Ok(tables)
    }

    /// Adds the table `name` if its `definition` uses FTS5.
    pub(crate) fn add_if_fts5(&mut self, name: &str, definition: &str) {
        if find_module_name(definition).eq_ignore_ascii_case("fts5") {
            self.0.insert(name.to_ascii_lowercase());
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        !self.is_empty() && self.0.contains(&name.to_ascii_lowercase())
    }

    pub(crate) fn into_names(self) -> Vec<String> {
        self.0.into_iter().collect()
    }

    /// Returns which layout table `table` is, or `None` if it is any other table.
    pub(crate) fn classify(&self, table: &str) -> Option<LayoutTable> {
        let (_, suffix) = table.rsplit_once('_').filter(|(owner, _)| self.contains(owner))?;
        match suffix.to_ascii_lowercase().as_str() {
            "data" => Some(LayoutTable::Data),
            "idx" => Some(LayoutTable::Idx),
            _ => None,
        }
    }

    pub(crate) fn is_layout_table(&self, table: &str) -> bool {
        self.classify(table).is_some()
    }
}

/// Returns the module in the `definition` of a virtual table. SQLite has no interface that reports a table's module.
pub(crate) fn find_module_name(definition: &str) -> &str {
    let mut words = sql_syntax::tokenize(definition).skip_while(|word| !word.eq_ignore_ascii_case("USING"));
    sql_syntax::unquoted(words.nth(1).unwrap_or_default())
}

/// Returns whether the lowercase `sql` may name a layout table. No form of quoting can split the suffix of the name.
pub(crate) fn may_be_named_in(sql: &str) -> bool {
    sql.contains("_data") || sql.contains("_idx")
}

/// Returns whether `action` reads a layout table.
pub(crate) fn is_layout_read(action: &AuthAction<'_>) -> bool {
    matches!(action, AuthAction::Unknown { code, .. } if *code == LAYOUT_READ_ACTION_CODE)
}

/// Returns an error message if an index, a trigger or a foreign key depends on a layout table.
pub(crate) fn find_dependency(connection: &Connection) -> rusqlite::Result<Option<String>> {
    let tables = Fts5Tables::read(connection)?;
    if tables.is_empty() {
        return Ok(None);
    }
    for [object, table] in query_pairs(connection, SELECT_DEPENDENCIES)? {
        if tables.is_layout_table(&table) {
            return Ok(Some(format!(
                "{object} is not allowed on {table}, because the layout of an FTS5 index differs between nodes; \
                 remove it from the schema"
            )));
        }
    }
    Ok(None)
}

/// Returns the rows of a query that has two text columns.
fn query_pairs(connection: &Connection, sql: &str) -> rusqlite::Result<Vec<[String; 2]>> {
    let mut statement = connection.prepare(sql)?;
    let mut rows = statement.raw_query();
    let mut pairs = Vec::new();
    while let Some(row) = rows.next()? {
        let values = [row.get_ref(0)?, row.get_ref(1)?];
        pairs.push(values.map(|value| String::from_utf8_lossy(value.as_bytes().unwrap_or_default()).into_owned()));
    }
    Ok(pairs)
}
