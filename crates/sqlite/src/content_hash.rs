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
//! ```
//!
//! Only one row is in memory at a time. Fields are length-prefixed, so different contents never encode to the same
//! bytes.

use std::sync::Arc;
use std::time::Duration;

use protocol::Position;
use protocol::rows::CellRef;
use rusqlite::{Connection, ffi};
use xxhash_rust::xxh3::Xxh3;

use crate::accounting;
use crate::clock::MonotonicClock;
use crate::error::Error;
use crate::ffi::statement::{SqlError, to_sql_error};
use crate::generations::Generation;
use crate::identifier::quote_identifier;
use crate::integrity::{self, CheckDepth, IntegrityReport};
use crate::open::{self, DatabaseOptions};
use crate::read::monitor::QueryCancelToken;
use crate::read::pool::ReaderPool;
use crate::read::reader;
use crate::read::snapshot::{SnapshotGuard, SnapshotLimits};

#[cfg(test)]
mod tests;

/// Version of the hash format, which is the first input to the hash. Changing the format changes every hash, so a new
/// format must be rolled out in a way that replicas do not mistake for divergence.
const HASH_FORMAT_VERSION: u64 = 1;

/// A value that is longer than this is hashed in place instead of being copied to the row buffer.
const COPIED_VALUE_BYTES_MAX: usize = 1024;

/// Maximum time that [`content_hash`] may keep its read transaction open. This is enough to read a few hundred
/// gigabytes at disk speed.
const SNAPSHOT_AGE_MAX: Duration = Duration::from_secs(600);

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

/// Queries for the rows of the system tables, each in a deterministic order.
const SYSTEM_TABLE_QUERIES: [&str; 5] = [
    "SELECT * FROM sqlite_quorlite ORDER BY id",
    "SELECT * FROM sqlite_quorlite_keys ORDER BY idx",
    "SELECT * FROM sqlite_quorlite_replies ORDER BY idx",
    "SELECT * FROM sqlite_quorlite_windows ORDER BY incarnation, boot",
    "SELECT * FROM sqlite_quorlite_loads ORDER BY id",
];

/// Query that builds the ORDER BY terms for a table's primary key. No two rows compare equal under these terms, because
/// the terms use the same collations as the key's uniqueness constraint.
const SELECT_PRIMARY_KEY_TERMS: &str = "SELECT format('\"%w\" COLLATE \"%w\" %s', x.name, x.coll, iif(x.\"desc\", 'DESC', 'ASC')) \
                           FROM pragma_index_list(?1, 'main') AS l JOIN pragma_index_xinfo(l.name, 'main') AS x \
                           WHERE l.origin='pk' AND x.key ORDER BY x.seqno";

/// A content hash and the log index at which it was computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotHash {
    /// The applied index of the hashed snapshot, or 0 if no entry has been applied.
    pub index: u64,
    /// XXH3-64 of the content.
    pub hash: u64,
}

/// The result of verifying a snapshot. Replicas compare their results for the same log index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerificationResult {
    /// The content hash.
    pub content_hash: u64,
    /// XXH3-64 of the system tables, which contain the replica state, the idempotency keys with their stored replies,
    /// and the loads in progress.
    pub system_tables_hash: u64,
    /// The result of SQLite's integrity check.
    pub integrity: IntegrityStatus,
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

/// A read transaction that is kept open so that the database can be hashed at a fixed log index.
pub struct ContentSnapshot {
    snapshot_guard: SnapshotGuard,
}

/// Computes a hash incrementally, one row at a time.
struct RowHasher<'p> {
    hasher: Xxh3,
    /// Buffers one row, because the hasher is faster with larger inputs.
    buffer: Vec<u8>,
    rows: u64,
    progress: &'p mut dyn FnMut(u64),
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
    /// [`ROWID_NAMES`].
    Shadowed,
    /// The primary key of a `WITHOUT ROWID` table, as ORDER BY terms.
    Primary(Vec<String>),
}

/// Hashes the current content of the database that the pool `readers` is connected to. Blocks until the whole database
/// has been read.
pub fn content_hash(readers: &ReaderPool) -> Result<SnapshotHash, Error> {
    let limits = SnapshotLimits {
        age_max: SNAPSHOT_AGE_MAX,
        cancel: QueryCancelToken::new(),
    };
    readers.pin_content(limits)?.hash(&mut |_| ())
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

    /// Hashes the content. Blocks until the whole database has been read. Every 1,024 rows, calls `progress` with the
    /// number of rows hashed so far.
    ///
    /// # Errors
    ///
    /// [`Error::Interrupted`] if [`SnapshotLimits::cancel`] is triggered, [`Error::SnapshotExpired`] if the snapshot
    /// exceeds its maximum age, and [`Error::OutOfMemory`] if a row is too large for this node.
    pub fn hash(self, progress: &mut dyn FnMut(u64)) -> Result<SnapshotHash, Error> {
        Ok(SnapshotHash {
            index: self.position().map_or(0, |position| position.index),
            hash: accounting::run_scan("hashing the database", || self.hash_content(progress))?,
        })
    }

    /// Hashes the content and the system tables, and runs SQLite's integrity check on every page and index. Takes
    /// several times as long as [`Self::hash`].
    ///
    /// # Errors
    ///
    /// The errors of [`Self::hash`], and [`Error::CorruptDatabase`] if corruption makes the content unreadable.
    pub fn verify(&self) -> Result<VerificationResult, Error> {
        let what = "verifying the database";
        let (content_hash, system_tables_hash) = accounting::run_scan(what, || {
            let content_hash = self.hash_content(&mut |_| ())?;
            let system_tables_hash = self.hash_system_tables();
            Ok((
                content_hash,
                system_tables_hash.map_err(|error| self.snapshot_guard.convert_error(error))?,
            ))
        })?;
        Ok(VerificationResult {
            content_hash,
            system_tables_hash,
            // A separate scan, because the check skips a table that needs too much memory, and a hash must not.
            integrity: accounting::run_scan(what, || self.check_integrity())?,
        })
    }

    fn hash_content(&self, progress: &mut dyn FnMut(u64)) -> Result<u64, Error> {
        let mut row_hasher = RowHasher::new(progress);
        self.add_content_to_hasher(&mut row_hasher)
            .map_err(|error| self.snapshot_guard.convert_error(error))?;
        Ok(row_hasher.hasher.digest())
    }

    fn hash_system_tables(&self) -> Result<u64, SqlError> {
        let mut no_progress = |_| ();
        let mut row_hasher = RowHasher::new(&mut no_progress);
        for sql in SYSTEM_TABLE_QUERIES {
            row_hasher.add_number(HASH_FORMAT_VERSION);
            self.for_each_row(sql, None, |cells| row_hasher.add_row(b'M', cells))?;
        }
        Ok(row_hasher.hasher.digest())
    }

    /// Runs SQLite's integrity check. A check that cannot complete yields [`IntegrityStatus::Unknown`] rather than an
    /// error, so that the content hash can still be compared with other replicas.
    fn check_integrity(&self) -> Result<IntegrityStatus, Error> {
        let connection = self.snapshot_guard.connection();
        // Skip CHECK constraints. A row that violates one does not indicate corruption, because a user may have stored
        // the row deliberately.
        open::set_pragma(connection, "ignore_check_constraints", "ON")?;
        match integrity::check_integrity(connection, CheckDepth::Indexes, 1) {
            Ok(IntegrityReport {
                corruption,
                skip_reason,
                ..
            }) => Ok(match (corruption.into_iter().next(), skip_reason) {
                (Some(problem), _) => IntegrityStatus::Corrupt(problem),
                (None, Some(reason)) => IntegrityStatus::Unknown(reason),
                (None, None) => IntegrityStatus::Intact,
            }),
            Err(error) => {
                self.snapshot_guard.check_limits()?;
                let error = to_sql_error(error);
                // `SQLITE_CORRUPT` can come from a virtual table as well as from a corrupt page. Both cases count as
                // corruption here, because the error came from the integrity check and not from a user's statement.
                if error.primary_code() == ffi::SQLITE_CORRUPT {
                    return Ok(IntegrityStatus::Corrupt(error.message));
                }
                reader::node_failure(&error).map_or(Ok(IntegrityStatus::Unknown(error.message)), Err)
            }
        }
    }

    fn add_content_to_hasher(&self, row_hasher: &mut RowHasher<'_>) -> Result<(), SqlError> {
        row_hasher.add_number(HASH_FORMAT_VERSION);
        for pragma in ["PRAGMA user_version", "PRAGMA application_id"] {
            self.for_each_row(pragma, None, |cells| row_hasher.add_row(b'P', cells))?;
        }
        self.for_each_row(SELECT_SCHEMA, None, |cells| row_hasher.add_row(b'S', cells))?;
        for table in self.list_tables()? {
            row_hasher.add_table(&table);
            self.for_each_row(&table.select_sql(), None, |cells| row_hasher.add_row(b'R', cells))?;
        }
        Ok(())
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
            .map(|(name, has_rowid)| {
                let columns = self.query_strings(SELECT_COLUMNS, &name)?;
                let key = if has_rowid {
                    RowOrderKey::for_rowid(&columns)
                } else {
                    RowOrderKey::Primary(self.query_strings(SELECT_PRIMARY_KEY_TERMS, &name)?)
                };
                Ok(Table { name, columns, key })
            })
            .collect()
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
    /// Returns a query that selects all rows in key order, regardless of which indexes exist.
    fn select_sql(&self) -> String {
        let columns: Vec<String> = self.columns.iter().map(|column| quote_identifier(column)).collect();
        let (columns, name) = (columns.join(", "), quote_identifier(&self.name));
        match &self.key {
            RowOrderKey::Rowid(rowid) => {
                format!("SELECT {rowid}, {columns} FROM main.{name} NOT INDEXED ORDER BY {rowid}")
            }
            // A table scan returns rows in rowid order.
            RowOrderKey::Shadowed => format!("SELECT {columns} FROM main.{name} NOT INDEXED"),
            RowOrderKey::Primary(terms) => format!("SELECT {columns} FROM main.{name} ORDER BY {}", terms.join(", ")),
        }
    }
}

impl<'p> RowHasher<'p> {
    fn new(progress: &'p mut dyn FnMut(u64)) -> Self {
        Self {
            hasher: Xxh3::new(),
            buffer: Vec::new(),
            rows: 0,
            progress,
        }
    }
}

impl RowHasher<'_> {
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
        self.rows += 1;
        if self.rows.is_multiple_of(1024) {
            (self.progress)(self.rows);
        }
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
            self.hasher.update(&self.buffer);
            self.buffer.clear();
            self.hasher.update(bytes);
        }
    }
}
