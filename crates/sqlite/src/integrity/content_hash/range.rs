//! Verifies a database in bounded ranges, as Percona's `pt-table-checksum` does.
//!
//! Tables are ordered by name, and rows by key. A range starts after a given row and ends when enough bytes have been
//! hashed, so it can cover part of a large table or many small tables:
//!
//! ```text
//!  │ schema │ table a │ b │ table c                                │ d │ system tables │
//!  │◄──── range 1 ────────────►│◄──── range 2 ────►│◄──── range 3 ────────────────────►│
//!     checks a and b                                  checks c, d and the system tables
//! ```
//!
//! The end of a range depends only on the logical content, so identical replicas hash identical rows. SQLite cannot
//! check the integrity of part of a table. The range that reaches the end of a table therefore checks the whole table.

use std::sync::Arc;

use bytes::Bytes;
use protocol::entry::RangeStart;
use protocol::rows::CellRef;
use rusqlite::ffi;

use super::fts5::HashedPostings;
use super::{ContentSnapshot, HASH_FORMAT_VERSION, KeyColumn, RowHasher, RowOrderKey, Table};
use crate::connection::open;
use crate::error::Error;
use crate::ffi::statement::{SqlError, StepStatus, to_sql_error};
use crate::integrity::pages;
use crate::integrity::pages::CheckDepth;
use crate::limits::accounting;
use crate::read::reader;
use crate::schema::identifier::quote_identifier;
use crate::storage::disk;
use crate::storage::read_ahead::{ScanProgress, ScanScope};

#[cfg(test)]
mod tests;

/// A range does not end at a row whose key is larger than this, because the key is sent in log entries and health
/// reports.
const KEY_BYTES_MAX: usize = 4096;

/// Query for the user's tables, including virtual tables, from the name `?1` on. The columns are the name, whether the
/// table has its own pages, and whether it is a `WITHOUT ROWID` table.
const SELECT_TABLES_FROM: &str = "SELECT s.name, s.rootpage>0, l.wr FROM sqlite_schema AS s \
                      JOIN pragma_table_list AS l ON l.name=s.name WHERE s.type='table' AND l.schema='main' \
                      AND s.name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' AND s.name>=?1 ORDER BY s.name";

/// Query for the tables that the last range checks in addition to its own. The check of `sqlite_schema` includes the
/// freelist.
const SELECT_INTERNAL_TABLES: &str = "SELECT ?1 UNION ALL SELECT name FROM sqlite_schema \
                      WHERE type='table' AND name LIKE 'sqlite\\_quorlite%' ESCAPE '\\'";

/// Queries for the rows of the system tables, each in a deterministic order.
const SYSTEM_TABLE_QUERIES: [&str; 4] = [
    "SELECT * FROM sqlite_quorlite ORDER BY id",
    "SELECT * FROM sqlite_quorlite_keys ORDER BY idx",
    "SELECT * FROM sqlite_quorlite_windows ORDER BY incarnation, boot",
    "SELECT * FROM sqlite_quorlite_loads ORDER BY id",
];

/// The hash of one range. Replicas compare their hashes for the same log index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HashedRange {
    /// XXH3-64 of the rows in the range.
    pub hash: u64,
    /// Where the next range starts, or `None` if this is the last range.
    pub next: Option<RangeStart>,
    /// The tables that end in this range, or `None` if the range is the whole database.
    finished_tables: Option<Vec<String>>,
    /// The FTS5 tables whose names are in this range.
    fts5_tables: Vec<String>,
}

/// The result of SQLite's integrity check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IntegrityStatus {
    /// All pages and indexes are valid.
    Intact,
    /// The database is corrupt. Contains the first problem found.
    Corrupt(String),
    /// The check could not complete, for the given reason. For example, a virtual table fails to open if its shadow
    /// tables are corrupt or its module is missing on this node.
    Unknown(String),
}

impl ContentSnapshot {
    /// Hashes about `bytes_max` bytes of rows from `start` on, or from the beginning of the database if `start` is
    /// `None`. The first range includes the schema.
    ///
    /// A table whose rows cannot be found by key is never split. That applies if columns hide every name of the rowid,
    /// or if the primary key has an application-defined collation.
    ///
    /// # Errors
    ///
    /// The errors of [`Self::hash`], and [`Error::CorruptDatabase`] if corruption makes the rows unreadable.
    pub fn hash_range(
        &self,
        start: Option<&RangeStart>,
        bytes_max: u64,
        progress: &Arc<ScanProgress>,
    ) -> Result<HashedRange, Error> {
        self.run_hash_scan(progress, || {
            let mut row_hasher = RowHasher::default();
            if start.is_none() {
                self.add_schema_to_hasher(&mut row_hasher)?;
            }
            let mut finished_tables = Vec::new();
            let mut next = None;
            let all_fts5_tables = self.read_fts5_tables()?;
            let mut fts5_tables = Vec::new();
            for (name, has_pages, has_rowid) in self.list_tables_from(start.map_or("", |start| &start.table))? {
                if all_fts5_tables.contains(&name) {
                    fts5_tables.push(name.clone());
                }
                if has_pages && let Some(kind) = all_fts5_tables.classify(&name) {
                    let table = self.describe_table(name.clone(), has_rowid)?;
                    self.hash_layout_table(&table, kind, &mut row_hasher)?;
                } else if has_pages {
                    let table = self.describe_table(name.clone(), has_rowid)?;
                    let after_key = start
                        .filter(|start| start.table == name)
                        .map(|start| &start.after_key[..]);
                    let last_key = self.hash_rows(&table, after_key.unwrap_or_default(), bytes_max, &mut row_hasher)?;
                    if let Some(after_key) = last_key {
                        next = Some(RangeStart { table: name, after_key });
                        break;
                    }
                }
                finished_tables.push(name);
            }
            Ok(HashedRange {
                hash: row_hasher.hasher.digest(),
                finished_tables: (start.is_some() || next.is_some()).then_some(finished_tables),
                fts5_tables,
                next,
            })
        })
    }

    /// Checks and hashes the FTS5 indexes in `range`, or returns `None` if it has none. This reads every posting, so it is
    /// not part of [`HashedRange::hash`], which a replay of the log archive computes too. Call it before
    /// [`Self::check_range`], after which a corrupt database cannot be hashed anymore.
    ///
    /// # Errors
    ///
    /// The errors of [`Self::hash_range`]. A corrupt index is not an error, but is part of the result.
    pub fn hash_postings(
        &self,
        range: &HashedRange,
        progress: &Arc<ScanProgress>,
    ) -> Result<Option<HashedPostings>, Error> {
        self.run_hash_scan(progress, || self.hash_fts5_indexes(&range.fts5_tables))
    }

    /// Returns the XXH3-64 of the system tables, which contain the replica state, the idempotency keys and the loads in
    /// progress. Their size does not depend on the size of the database. The stored replies are omitted, because they
    /// contain error messages and query results, which can differ between builds.
    ///
    /// # Errors
    ///
    /// The errors of [`Self::hash_range`].
    pub fn hash_system_tables(&self, progress: &Arc<ScanProgress>) -> Result<u64, Error> {
        self.run_hash_scan(progress, || {
            let mut row_hasher = RowHasher::default();
            for sql in SYSTEM_TABLE_QUERIES {
                row_hasher.add_number(HASH_FORMAT_VERSION);
                self.for_each_row(sql, None, |cells| row_hasher.add_row(b'M', cells))?;
            }
            Ok(row_hasher.hasher.digest())
        })
    }

    /// Runs SQLite's integrity check on the tables that end in `range`, and on their indexes. A check that cannot
    /// complete yields [`IntegrityStatus::Unknown`] rather than an error, so that the hash can still be compared with
    /// other replicas.
    ///
    /// Only a range that is the whole database finds pages that are unused, or that belong to two tables.
    ///
    /// # Errors
    ///
    /// The errors of [`Self::hash_range`].
    pub fn check_range(&self, range: &HashedRange, progress: &Arc<ScanProgress>) -> Result<IntegrityStatus, Error> {
        let _scan_scope = ScanScope::begin(progress);
        let connection = self.snapshot_guard.connection();
        // Skip CHECK constraints. A row that violates one does not indicate corruption, because a user may have stored
        // the row deliberately.
        open::set_pragma(connection, "ignore_check_constraints", "ON")?;
        let mut tables = range.finished_tables.clone();
        if let Some(tables) = tables.as_mut()
            && range.next.is_none()
        {
            let internal = self.query_strings(SELECT_INTERNAL_TABLES, "sqlite_schema");
            tables.extend(internal.map_err(|error| self.snapshot_guard.convert_error(error))?);
        }
        let check = || {
            let checked = match &tables {
                Some(tables) => pages::check_tables(connection, tables),
                None => pages::check_integrity(connection, CheckDepth::Indexes, 1),
            };
            match checked {
                Ok(report) => Ok(match (report.corruption.into_iter().next(), report.skip_reason) {
                    (Some(problem), _) => IntegrityStatus::Corrupt(problem),
                    (None, Some(reason)) => IntegrityStatus::Unknown(reason),
                    (None, None) => IntegrityStatus::Intact,
                }),
                Err(error) => self.classify_check_error(to_sql_error(error)),
            }
        };
        accounting::run_scan("verifying the database", || {
            disk::fail_on_corrupt_page("verify the database", check)
        })
    }

    fn classify_check_error(&self, error: SqlError) -> Result<IntegrityStatus, Error> {
        self.snapshot_guard.check_limits()?;
        // `SQLITE_CORRUPT` can come from a virtual table as well as from a corrupt page. Both cases count as corruption
        // here, because the error came from the integrity check and not from a user's statement.
        if error.primary_code() == ffi::SQLITE_CORRUPT {
            return Ok(IntegrityStatus::Corrupt(error.message));
        }
        reader::node_failure(&error).map_or(Ok(IntegrityStatus::Unknown(error.message)), Err)
    }

    /// Lists the tables from `first` on, as `(name, has_pages, has_rowid)`.
    fn list_tables_from(&self, first: &str) -> Result<Vec<(String, bool, bool)>, SqlError> {
        let mut tables = Vec::new();
        self.for_each_row(SELECT_TABLES_FROM, Some(first), |cells| {
            if let [CellRef::Text(name), has_pages, CellRef::Integer(without_rowid)] = cells {
                let name = String::from_utf8_lossy(name).into_owned();
                tables.push((name, *has_pages == CellRef::Integer(1), *without_rowid == 0));
            }
        })?;
        Ok(tables)
    }

    /// Hashes the rows of `table` that follow `after_key`, until `row_hasher` has consumed `bytes_max` bytes. Returns the
    /// key of the last hashed row, or `None` if the table has ended first.
    fn hash_rows(
        &self,
        table: &Table,
        after_key: &[Bytes],
        bytes_max: u64,
        row_hasher: &mut RowHasher,
    ) -> Result<Option<Vec<Bytes>>, SqlError> {
        row_hasher.add_table(table);
        let key = table.list_search_key();
        let values: Vec<CellRef<'_>> = after_key.iter().map(|value| decode_key_value(value)).collect();
        // The length differs at the start of a table, or if the table was recreated since the previous range.
        let filters = if !key.is_empty() && values.len() == key.len() {
            (1..=key.len())
                .rev()
                .map(|length| (make_after_filter(&key[..length]), length))
                .collect()
        } else {
            vec![(String::new(), 0)]
        };
        for (filter, length) in filters {
            let (Some(mut statement), _) = self
                .snapshot_guard
                .cached_connection()
                .prepare(&table.select_sql(&filter))?
            else {
                continue;
            };
            statement.exclude_from_cache();
            let mut execution = statement.begin();
            for (index, value) in values[..length].iter().enumerate() {
                execution.bind(index + 1, *value)?;
            }
            while execution.step()? == StepStatus::Row {
                let cells = execution.row()?;
                row_hasher.add_row(b'R', cells);
                if row_hasher.bytes >= bytes_max
                    && let Some(last_key) = self.extract_key(table, &key, cells)?
                {
                    return Ok(Some(last_key));
                }
            }
        }
        Ok(None)
    }

    /// Returns the encoded `key` of the row `cells`, or `None` if the next range could not continue after this row.
    fn extract_key(
        &self,
        table: &Table,
        key: &[KeyColumn],
        cells: &[CellRef<'_>],
    ) -> Result<Option<Vec<Bytes>>, SqlError> {
        let values: Vec<CellRef<'_>> = key.iter().map(|column| cells[column.position]).collect();
        let length = |value: &CellRef<'_>| match value {
            CellRef::Text(bytes) | CellRef::Blob(bytes) => bytes.len(),
            CellRef::Null | CellRef::Integer(_) | CellRef::Real(_) => 8,
        };
        if key.is_empty() || values.iter().map(length).sum::<usize>() > KEY_BYTES_MAX {
            return Ok(None);
        }
        // SQLite converts a parameter to the type of its column. If that type has changed since the row was stored,
        // the next range would start at a different row, e.g. after 5 instead of '5', and might never get past this one.
        let terms: Vec<String> = (1..)
            .zip(key)
            .map(|(number, column)| column.compare("=", number))
            .collect();
        let name = quote_identifier(&table.name);
        let sql = format!("SELECT 1 FROM main.{name} WHERE {}", terms.join(" AND "));
        let mut is_found = false;
        let connection = self.snapshot_guard.cached_connection();
        connection.for_each_row(&sql, &values, |_| is_found = true)?;
        Ok(is_found.then(|| values.into_iter().map(encode_key_value).collect()))
    }
}

impl Table {
    /// Returns the columns by which SQLite can find a row, or an empty list if there are none.
    fn list_search_key(&self) -> Vec<KeyColumn> {
        // Any other collation may be a placeholder, with which a search depends on the layout of the pages.
        let is_built_in = |column: &KeyColumn| {
            let built_in = ["BINARY", "NOCASE", "RTRIM"];
            built_in.iter().any(|name| column.collation.eq_ignore_ascii_case(name))
        };
        match &self.key {
            RowOrderKey::Rowid(rowid) => vec![KeyColumn {
                name: (*rowid).to_owned(),
                collation: "BINARY".to_owned(),
                is_descending: false,
                position: 0,
            }],
            RowOrderKey::Primary(key) if key.iter().all(is_built_in) => key.clone(),
            RowOrderKey::Primary(_) | RowOrderKey::Shadowed => Vec::new(),
        }
    }
}

impl KeyColumn {
    /// Returns an expression that compares the column with the parameter `number`.
    fn compare(&self, operator: &str, number: usize) -> String {
        let name = quote_identifier(&self.name);
        let collation = quote_identifier(&self.collation);
        format!("{name} {operator} ?{number} COLLATE {collation}")
    }
}

/// Returns a WHERE clause for the rows that equal the parameters in all of `columns` except the last, and follow them in
/// the last.
///
/// The rows after the key `(1, 5)` are those with `a=1 AND b>5`, followed by those with `a>1`. The row value comparison
/// `(a, b) > (1, 5)` would be wrong if only one of the columns is descending.
fn make_after_filter(columns: &[KeyColumn]) -> String {
    let terms = (1..).zip(columns).map(|(number, column)| {
        if number != columns.len() {
            column.compare("=", number)
        } else if column.is_descending {
            column.compare("<", number)
        } else {
            column.compare(">", number)
        }
    });
    format!("WHERE {}", terms.collect::<Vec<_>>().join(" AND "))
}

/// Encodes an element of [`RangeStart::after_key`].
fn encode_key_value(value: CellRef<'_>) -> Bytes {
    let encode = |tag: u8, bytes: &[u8]| Bytes::from([&[tag], bytes].concat());
    match value {
        CellRef::Null => encode(0, &[]),
        CellRef::Integer(value) => encode(1, &value.to_le_bytes()),
        CellRef::Real(value) => encode(2, &value.to_le_bytes()),
        CellRef::Text(text) => encode(3, text),
        CellRef::Blob(bytes) => encode(4, bytes),
    }
}

fn decode_key_value(encoded: &[u8]) -> CellRef<'_> {
    match encoded {
        [1, bytes @ ..] => bytes
            .try_into()
            .map(i64::from_le_bytes)
            .map_or(CellRef::Null, CellRef::Integer),
        [2, bytes @ ..] => bytes
            .try_into()
            .map(f64::from_le_bytes)
            .map_or(CellRef::Null, CellRef::Real),
        [3, text @ ..] => CellRef::Text(text),
        [4, bytes @ ..] => CellRef::Blob(bytes),
        _ => CellRef::Null,
    }
}
