//! Hashes the logical content of a database, so that replicas can be checked for divergence.
//!
//! The hash covers everything that a user can observe: the schema SQL, `user_version`, `application_id`, and the rows
//! of all tables. That includes shadow tables and SQLite's internal tables, but not Quorlite's system tables. Physical
//! layout is irrelevant. For example, two databases with the same rows have the same hash even if the rows were
//! inserted in a different order or in different batches, or one database was vacuumed.
//!
//! ```text
//!  hash of:  format | user_version | application_id
//!            'S' type name table sql      each schema row, ordered by type and name
//!            'T' name columns             each table that has its own pages, ordered by name
//!            'R' rowid? cell…             the table's rows, in key order
//!            hash of the FTS5 indexes     only if there are any; see `fts5`
//! ```
//!
//! Of the [layout tables](crate::schema::fts5_layout) of an FTS5 index, only row 1 of `_data` is hashed.
//!
//! Only one row is in memory at a time. Fields are length-prefixed, so different contents never encode to the same
//! bytes.
//!
//! [`ContentSnapshot::hash`] hashes the whole database in one snapshot. A verification uses [`range`] instead.

use std::sync::Arc;

use protocol::Position;
use protocol::rows::CellRef;
use rusqlite::Connection;
use xxhash_rust::xxh3::Xxh3;

use crate::clock::MonotonicClock;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::statement::{SqlError, to_sql_error};
use crate::limits::accounting;
use crate::read::pool::ReaderPool;
use crate::read::snapshot::{SnapshotGuard, SnapshotLimits};
use crate::schema::fts5_layout::Fts5Tables;
use crate::schema::identifier::quote_identifier;
use crate::schema::objects::COLUMNS_MAX;
use crate::schema::virtual_tables;
use crate::storage::disk;
use crate::storage::generations::Generation;
use crate::storage::read_ahead::{ScanProgress, ScanScope};
use crate::system_tables::INITIAL_SCHEMA_VERSION;

pub(crate) mod fts5;
pub(crate) mod range;
#[cfg(test)]
mod tests;

/// Version of the hash format, which is the first input to the hash. Changing the format changes every hash, so a new
/// format must be rolled out in a way that replicas do not mistake for divergence.
const HASH_FORMAT_VERSION: u64 = 1;

/// A value that is longer than this is hashed in place instead of being copied to the row buffer.
const COPIED_VALUE_BYTES_MAX: usize = 1024;

/// The names under which SQLite exposes the rowid. If a table has a column with one of these names, that name refers to
/// the column instead of the rowid.
const ROWID_NAMES: [&str; 3] = ["rowid", "_rowid_", "oid"];

/// Query for the schema rows, excluding Quorlite's system tables.
const SELECT_SCHEMA: &str = "SELECT type, name, tbl_name, sql FROM sqlite_schema \
                      WHERE tbl_name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' ORDER BY type, name";

/// Query for the tables that have their own pages. This includes shadow tables but not virtual tables.
const SELECT_TABLES: &str = "SELECT s.name, l.wr FROM sqlite_schema AS s JOIN pragma_table_list AS l ON l.name=s.name \
                      WHERE s.type='table' AND s.rootpage>0 AND l.schema='main' \
                      AND s.name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' ORDER BY s.name";

/// Query for a table's stored columns. Virtual generated columns are omitted, because they are derived from the stored
/// columns.
const SELECT_COLUMNS: &str = "SELECT name FROM pragma_table_xinfo(?1, 'main') WHERE hidden IN (0, 3) ORDER BY cid";

/// Query for the name, the collation and the direction of each column of a table's primary key.
const SELECT_PRIMARY_KEY: &str = "SELECT x.name, x.coll, x.\"desc\" \
                           FROM pragma_index_list(?1, 'main') AS l JOIN pragma_index_xinfo(l.name, 'main') AS x \
                           WHERE l.origin='pk' AND x.key ORDER BY x.seqno";

/// Query for the size of the pages that are in use, in bytes.
const SELECT_USED_BYTES: &str =
    "SELECT (page_count-freelist_count)*page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size";

const SELECT_ANY_OBJECT: &str = "SELECT 1 FROM sqlite_schema WHERE substr(name, 1, 7)<>'sqlite_' LIMIT 1";

/// A content hash and the log index at which it was computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotHash {
    /// The applied index of the hashed snapshot, or 0 if no entry has been applied.
    pub index: u64,
    /// XXH3-64 of the content.
    pub hash: u64,
}

/// A read transaction that is kept open so that the database can be hashed at a fixed log index.
pub struct ContentSnapshot {
    snapshot_guard: SnapshotGuard,
}

/// Computes a hash incrementally, one row at a time.
#[derive(Default)]
struct RowHasher {
    hasher: Xxh3,
    /// Buffers one row, because the hasher is faster with larger inputs.
    buffer: Vec<u8>,
    /// The total size of the hashed rows.
    bytes: u64,
}

struct Table {
    name: String,
    columns: Vec<String>,
    key: RowOrderKey,
}

/// The key that determines the order of a table's rows.
enum RowOrderKey {
    /// The rowid. Contains a name from [`ROWID_NAMES`] that none of the table's columns uses.
    Rowid(&'static str),
    /// The rowid, in a table where it cannot be selected because the table has a column for every name in
    /// [`ROWID_NAMES`], or because its [`COLUMNS_MAX`] stored columns leave no room in the result.
    Shadowed,
    /// The primary key of a `WITHOUT ROWID` table.
    Primary(Vec<KeyColumn>),
}

#[derive(Clone)]
struct KeyColumn {
    name: String,
    /// The collation of the key's uniqueness constraint, under which no two rows compare equal.
    collation: String,
    is_descending: bool,
    /// The position of the column in the rows of [`Table::select_sql`].
    position: usize,
}

impl ReaderPool {
    /// Takes a snapshot of the current database on a dedicated connection, so that its content can be hashed.
    pub fn pin_content(&self, snapshot_limits: SnapshotLimits) -> Result<ContentSnapshot, Error> {
        ContentSnapshot::pin(
            &self.generation(),
            &self.database,
            Arc::clone(&self.clock),
            snapshot_limits,
        )
    }
}

impl ContentSnapshot {
    /// Opens a read transaction on the current state of the database. That state can be hashed later, on any thread,
    /// and is not affected by later writes.
    pub fn pin(
        generation: &Generation,
        options: &DatabaseOptions,
        clock: MonotonicClock,
        limits: SnapshotLimits,
    ) -> Result<Self, Error> {
        SnapshotGuard::take(generation, options, clock, limits).map(|snapshot_guard| Self { snapshot_guard })
    }

    /// Returns the position of the last entry applied in this snapshot.
    pub fn position(&self) -> Option<Position> {
        self.snapshot_guard.state().applied
    }

    /// Returns the size of the database in bytes, excluding free pages.
    pub fn used_bytes(&self) -> Result<u64, Error> {
        let mut bytes = 0;
        let read = self.for_each_row(SELECT_USED_BYTES, None, |cells| {
            if let [CellRef::Integer(used)] = cells {
                bytes = used.unsigned_abs();
            }
        });
        read.map_err(|error| self.snapshot_guard.convert_error(error))?;
        Ok(bytes)
    }

    /// Returns whether the database is empty, and shows no sign of earlier content.
    pub fn is_unused(&self) -> Result<bool, Error> {
        let mut has_objects = false;
        let read = self.for_each_row(SELECT_ANY_OBJECT, None, |_| has_objects = true);
        read.map_err(|error| self.snapshot_guard.convert_error(error))?;
        if has_objects || self.read_pragma("user_version")? != 0 || self.read_pragma("application_id")? != 0 {
            return Ok(false);
        }
        // VACUUM and ANALYZE change the schema version too, but only a dropped table also leaves these traces.
        let has_traces = self.read_pragma("freelist_count")? > 0 || self.snapshot_guard.state().total_changes > 0;
        Ok(!has_traces || self.read_pragma("schema_version")? == INITIAL_SCHEMA_VERSION)
    }

    /// Returns whether the database uses `auto_vacuum`, in either mode.
    pub fn uses_auto_vacuum(&self) -> Result<bool, Error> {
        Ok(self.read_pragma("auto_vacuum")? != 0)
    }

    fn read_pragma(&self, name: &str) -> Result<i64, Error> {
        let mut value = 0;
        let read = self.for_each_row(&format!("PRAGMA {name}"), None, |cells| {
            if let [CellRef::Integer(integer)] = cells {
                value = *integer;
            }
        });
        read.map_err(|error| self.snapshot_guard.convert_error(error))?;
        Ok(value)
    }

    /// Hashes the content. Blocks until the whole database has been read.
    ///
    /// # Errors
    ///
    /// [`Error::Interrupted`] if [`SnapshotLimits::cancel`] is triggered, and [`Error::OutOfMemory`] if a row is too
    /// large for this node.
    pub fn hash(self, progress: &Arc<ScanProgress>) -> Result<SnapshotHash, Error> {
        let hash = self.run_hash_scan(progress, || {
            let mut row_hasher = RowHasher::default();
            self.add_schema_to_hasher(&mut row_hasher)?;
            let fts5_tables = self.read_fts5_tables()?;
            for table in self.list_tables()? {
                if let Some(kind) = fts5_tables.classify(&table.name) {
                    self.hash_layout_table(&table, kind, &mut row_hasher)?;
                    continue;
                }
                row_hasher.add_table(&table);
                self.for_each_row(&table.select_sql(""), None, |cells| row_hasher.add_row(b'R', cells))?;
            }
            if let Some(postings) = self.hash_fts5_indexes(&fts5_tables.into_names())? {
                row_hasher.add_number(postings.hash);
            }
            Ok(row_hasher.hasher.digest())
        })?;
        Ok(SnapshotHash {
            index: self.position().map_or(0, |position| position.index),
            hash,
        })
    }

    /// Runs `scan` with a memory limit, and reports its reads to `progress`.
    fn run_hash_scan<T>(
        &self,
        progress: &Arc<ScanProgress>,
        scan: impl FnOnce() -> Result<T, SqlError>,
    ) -> Result<T, Error> {
        let _scan_scope = ScanScope::begin(progress);
        accounting::run_scan("hashing the database", || {
            disk::fail_on_corrupt_page("hash the database", || {
                virtual_tables::connect_in_name_order(self.snapshot_guard.connection(), "main");
                scan().map_err(|error| self.snapshot_guard.convert_error(error))
            })
        })
    }

    /// Reads the pages that have failed their checksums again, including free pages, which no hash covers. Forgets
    /// the pages that are intact now, e.g. because they have been overwritten.
    ///
    /// # Errors
    ///
    /// [`Error::CorruptDatabase`] if a page is still corrupt, and the errors of [`Self::hash`].
    pub fn recheck_corrupt_pages(&self) -> Result<(), Error> {
        self.snapshot_guard.recheck_corrupt_pages()
    }

    fn add_schema_to_hasher(&self, row_hasher: &mut RowHasher) -> Result<(), SqlError> {
        row_hasher.add_number(HASH_FORMAT_VERSION);
        for pragma in ["PRAGMA user_version", "PRAGMA application_id"] {
            self.for_each_row(pragma, None, |cells| row_hasher.add_row(b'P', cells))?;
        }
        self.for_each_row(SELECT_SCHEMA, None, |cells| row_hasher.add_row(b'S', cells))
    }

    fn read_fts5_tables(&self) -> Result<Fts5Tables, SqlError> {
        Fts5Tables::read(self.snapshot_guard.connection()).map_err(to_sql_error)
    }

    fn list_tables(&self) -> Result<Vec<Table>, SqlError> {
        let mut found = Vec::new();
        self.for_each_row(SELECT_TABLES, None, |cells| {
            if let [CellRef::Text(name), CellRef::Integer(without_rowid)] = cells {
                found.push((String::from_utf8_lossy(name).into_owned(), *without_rowid == 0));
            }
        })?;
        found
            .into_iter()
            .map(|(name, has_rowid)| self.describe_table(name, has_rowid))
            .collect()
    }

    fn describe_table(&self, name: String, has_rowid: bool) -> Result<Table, SqlError> {
        let columns = self.query_strings(SELECT_COLUMNS, &name)?;
        if has_rowid {
            let key = if columns.len() < COLUMNS_MAX {
                RowOrderKey::for_rowid(&columns)
            } else {
                RowOrderKey::Shadowed
            };
            return Ok(Table { name, columns, key });
        }
        let mut key = Vec::new();
        self.for_each_row(SELECT_PRIMARY_KEY, Some(&name), |cells| {
            if let [
                CellRef::Text(name),
                CellRef::Text(collation),
                CellRef::Integer(is_descending),
            ] = cells
                && let Some(position) = columns.iter().position(|column| column.as_bytes() == *name)
            {
                key.push(KeyColumn {
                    name: columns[position].clone(),
                    collation: String::from_utf8_lossy(collation).into_owned(),
                    is_descending: *is_descending != 0,
                    position,
                });
            }
        })?;
        let key = RowOrderKey::Primary(key);
        Ok(Table { name, columns, key })
    }

    /// Runs `sql` with `table` as its parameter, and returns the single text column of each row.
    fn query_strings(&self, sql: &str, table: &str) -> Result<Vec<String>, SqlError> {
        let mut strings = Vec::new();
        self.for_each_row(sql, Some(table), |cells| {
            if let [CellRef::Text(text)] = cells {
                strings.push(String::from_utf8_lossy(text).into_owned());
            }
        })?;
        Ok(strings)
    }

    /// Like [`SnapshotGuard::for_each_row`], but with a callback that cannot fail.
    fn for_each_row(
        &self,
        sql: &str,
        parameter: Option<&str>,
        mut on_row: impl FnMut(&[CellRef<'_>]),
    ) -> Result<(), SqlError> {
        self.snapshot_guard.for_each_row(sql, parameter, |cells| {
            on_row(cells);
            Ok(())
        })
    }
}

/// Lists the tables whose rowid can be selected. Each item is the table name and the name that selects the rowid
/// in that table, such as `rowid` or `oid`.
pub(crate) fn list_rowid_tables(connection: &Connection) -> rusqlite::Result<Vec<(String, &'static str)>> {
    let mut tables = connection.prepare(SELECT_TABLES)?;
    let found: Vec<(String, bool)> = tables
        .query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?
        .collect::<Result<_, _>>()?;
    let mut columns = connection.prepare(SELECT_COLUMNS)?;
    let mut rowid_tables = Vec::new();
    for (name, _) in found.into_iter().filter(|(_, without_rowid)| !without_rowid) {
        let columns: Vec<String> = columns
            .query_map([&name], |row| row.get(0))?
            .collect::<Result<_, _>>()?;
        if let RowOrderKey::Rowid(rowid) = RowOrderKey::for_rowid(&columns) {
            rowid_tables.push((name, rowid));
        }
    }
    Ok(rowid_tables)
}

impl RowOrderKey {
    fn for_rowid(columns: &[String]) -> Self {
        let is_unshadowed = |name: &&str| !columns.iter().any(|column| column.eq_ignore_ascii_case(name));
        ROWID_NAMES
            .into_iter()
            .find(is_unshadowed)
            .map_or(Self::Shadowed, Self::Rowid)
    }
}

impl Table {
    /// Returns a query that selects rows in key order, regardless of which indexes exist. `filter` is a WHERE clause on
    /// the key, or empty for all rows.
    fn select_sql(&self, filter: &str) -> String {
        let columns: Vec<String> = self.columns.iter().map(|column| quote_identifier(column)).collect();
        let columns = columns.join(", ");
        let name = quote_identifier(&self.name);
        match &self.key {
            RowOrderKey::Rowid(rowid) => {
                format!("SELECT {rowid}, {columns} FROM main.{name} NOT INDEXED {filter} ORDER BY {rowid}")
            }
            // A table scan returns rows in rowid order.
            RowOrderKey::Shadowed => format!("SELECT {columns} FROM main.{name} NOT INDEXED"),
            RowOrderKey::Primary(key) => {
                let terms = key.iter().map(|column| {
                    let name = quote_identifier(&column.name);
                    let collation = quote_identifier(&column.collation);
                    let direction = if column.is_descending { "DESC" } else { "ASC" };
                    format!("{name} COLLATE {collation} {direction}")
                });
                let terms = terms.collect::<Vec<_>>().join(", ");
                format!("SELECT {columns} FROM main.{name} {filter} ORDER BY {terms}")
            }
        }
    }
}

impl RowHasher {
    fn add_number(&mut self, number: u64) {
        self.hasher.update(&number.to_le_bytes());
    }

    fn add_table(&mut self, table: &Table) {
        let columns = table.columns.iter().map(|column| CellRef::Text(column.as_bytes()));
        let cells: Vec<CellRef<'_>> = [CellRef::Text(table.name.as_bytes())]
            .into_iter()
            .chain(columns)
            .collect();
        self.add_row(b'T', &cells);
    }

    fn add_row(&mut self, kind: u8, cells: &[CellRef<'_>]) {
        self.buffer.clear();
        self.buffer.push(kind);
        self.buffer.extend_from_slice(&(cells.len() as u64).to_le_bytes());
        for cell in cells {
            self.encode_cell(*cell);
        }
        self.hasher.update(&self.buffer);
        self.bytes += self.buffer.len() as u64;
    }

    fn encode_cell(&mut self, cell: CellRef<'_>) {
        match cell {
            CellRef::Null => self.buffer.push(0),
            CellRef::Integer(value) => {
                self.buffer.push(1);
                self.buffer.extend_from_slice(&value.to_le_bytes());
            }
            CellRef::Real(value) => {
                self.buffer.push(2);
                self.buffer.extend_from_slice(&value.to_bits().to_le_bytes());
            }
            CellRef::Text(text) => self.encode_bytes(3, text),
            CellRef::Blob(bytes) => self.encode_bytes(4, bytes),
        }
    }

    fn encode_bytes(&mut self, tag: u8, bytes: &[u8]) {
        self.buffer.push(tag);
        self.buffer.extend_from_slice(&(bytes.len() as u64).to_le_bytes());
        if bytes.len() <= COPIED_VALUE_BYTES_MAX {
            self.buffer.extend_from_slice(bytes);
        } else {
            self.bytes += (self.buffer.len() + bytes.len()) as u64;
            self.hasher.update(&self.buffer);
            self.buffer.clear();
            self.hasher.update(bytes);
        }
    }
}
