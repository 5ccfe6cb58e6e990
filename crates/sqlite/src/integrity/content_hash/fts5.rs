//! Hashes the logical content of FTS5 indexes, in place of their [layout](crate::schema::fts5_layout).
//!
//! The hash of an index covers its postings: the term, row, column and offset of each token. A scan of the postings does
//! not use every part of the index, e.g. `_idx`, so the index must also pass SQLite's integrity check.
//!
//! SQL can corrupt an index on every replica, e.g. with a `'delete'` command for text that was never inserted. Where a
//! scan then fails depends on the layout, so all corrupt indexes have the same hash.
//!
//! Source: <https://sqlite.org/fts5.html#the_fts5vocab_virtual_table_module>

use protocol::rows::CellRef;

use super::{ContentSnapshot, RowHasher, RowOrderKey, Table};
use crate::error;
use crate::ffi::statement::SqlError;
use crate::integrity::pages::FULL_TEXT_REPAIR_HINT;
use crate::schema::fts5_layout::LayoutTable;
use crate::schema::identifier::quote_identifier;

const CORRUPT_INDEX_HASH: u64 = 0;

/// The result of checking and hashing FTS5 indexes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HashedPostings {
    /// The combined hash of the indexes.
    pub hash: u64,
    /// The tables whose indexes are corrupt.
    pub corrupt_tables: Vec<String>,
}

impl HashedPostings {
    /// Describes the corruption and its repair, or returns `None` if all indexes are intact.
    pub fn describe_corruption(&self) -> Option<String> {
        let tables = self.corrupt_tables.join(", ");
        (!tables.is_empty()).then(|| format!("the FTS5 index of {tables} is corrupt; {FULL_TEXT_REPAIR_HINT}"))
    }
}

impl ContentSnapshot {
    /// Hashes the part of a layout table that is the same on every replica.
    pub(super) fn hash_layout_table(
        &self,
        table: &Table,
        kind: LayoutTable,
        row_hasher: &mut RowHasher,
    ) -> Result<(), SqlError> {
        let (LayoutTable::Data, RowOrderKey::Rowid(rowid)) = (kind, &table.key) else {
            return Ok(());
        };
        row_hasher.add_table(table);
        let sql = table.select_sql(&format!("WHERE {rowid}=1"));
        self.for_each_row(&sql, None, |cells| row_hasher.add_row(b'R', cells))
    }

    /// Checks and hashes the indexes of the FTS5 `tables`, or returns `None` if there are no tables.
    pub(super) fn hash_fts5_indexes(&self, tables: &[String]) -> Result<Option<HashedPostings>, SqlError> {
        if tables.is_empty() {
            return Ok(None);
        }
        // Create all TEMP tables first, because SQLite rejects writes once the transaction has found a corrupt page.
        // The database itself remains read-only.
        self.for_each_row("PRAGMA query_only=OFF", None, |_| {})?;
        let created = tables.iter().try_for_each(|table| self.create_postings_table(table));
        self.for_each_row("PRAGMA query_only=ON", None, |_| {}).and(created)?;
        let mut row_hasher = RowHasher::default();
        let mut corrupt_tables = Vec::new();
        for table in tables {
            let hash = match self.hash_fts5_index(table) {
                Err(error) if error::is_corruption_code(error.code) || error::is_caused_by_sql(error.code) => None,
                result => result?,
            };
            if hash.is_none() {
                corrupt_tables.push(table.clone());
            }
            row_hasher.add_number(hash.unwrap_or(CORRUPT_INDEX_HASH));
        }
        let hash = row_hasher.hasher.digest();
        Ok(Some(HashedPostings { hash, corrupt_tables }))
    }

    fn create_postings_table(&self, table: &str) -> Result<(), SqlError> {
        let sql = format!(
            "CREATE VIRTUAL TABLE IF NOT EXISTS {} USING fts5vocab(main, {}, instance)",
            name_postings_table(table),
            quote_identifier(table)
        );
        self.for_each_row(&sql, None, |_| {})
    }

    /// Returns `None` if the index fails its integrity check.
    fn hash_fts5_index(&self, table: &str) -> Result<Option<u64>, SqlError> {
        let mut is_corrupt = false;
        let check = format!("PRAGMA main.integrity_check({})", quote_identifier(table));
        match self.for_each_row(&check, None, |cells| is_corrupt |= cells != [CellRef::Text(b"ok")]) {
            // The check needs the tokenizer, which may be missing. The postings can be compared without it.
            Err(error) if error::is_caused_by_sql(error.code) => {}
            result => result?,
        }
        if is_corrupt {
            return Ok(None);
        }
        // The scan is in index order. ORDER BY would sort all postings again, in temporary files.
        let sql = format!("SELECT term, doc, col, offset FROM {}", name_postings_table(table));
        let mut row_hasher = RowHasher::default();
        self.for_each_row(&sql, None, |cells| row_hasher.add_row(b'F', cells))?;
        Ok(Some(row_hasher.hasher.digest()))
    }
}

/// Returns the qualified name of the TEMP table that lists the postings of `table`.
fn name_postings_table(table: &str) -> String {
    format!("temp.{}", quote_identifier(&format!("quorlite postings ({table})")))
}
