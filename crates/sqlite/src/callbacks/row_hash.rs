//! Computes the *row hash* of a log entry, which summarizes the rows that the entry has changed.
//!
//! The leader adds its row hash to the entry, and every replica and every restore compares it with its own. That reveals
//! a write that stores other values or assigns other IDs, even if it changes the same number of rows. The row hash is
//! the wrapping sum, over all row changes, of
//!
//! ```text
//!  hash(table, row ID, new values) − hash(table, row ID, old values)
//! ```
//!
//! so the order of the changes does not matter. An insert has no old values, and a delete has no new values. For ordinary
//! tables, the sum is therefore the new state minus the old state, however SQLite has got there. It also includes:
//!
//! * Each successful write to a virtual table, with the values that SQL has passed to the module.
//! * Each new value of an AUTOINCREMENT counter, and the changes that statements make to `sqlite_sequence`.
//! * The new text of the schema minus the old text; see [`crate::write::ddl::schema_hash`].
//!
//! Log archives keep these hashes, so **the definition is frozen**. Another definition needs another field in
//! [`protocol::entry::Command`]. That includes the list of changes that are left out:
//!
//! * SQLite's other tables, the system tables, TEMP tables and in-place BLOB writes, as in
//!   [`crate::callbacks::row_changes`].
//! * The rows that DROP TABLE deletes, or that a top-level `DELETE` without `WHERE` truncates while change capture is
//!   off. A trigger never truncates.
//! * The values of a deleted row that exceeds [`DELETED_RECORD_BYTES_MAX`].
//! * The row IDs of `sqlite_sequence`, which depend on the order in which SQLite compiles a statement's triggers.
//! * The columns that an UPDATE of a virtual table does not assign. Whether a module fetches them depends on the query
//!   plan, and FTS5's `rank` differs between builds.
//! * A module's own writes to virtual tables. For example, FTS4 flushes itself at each savepoint.
//! * Whatever a virtual table writes during COMMIT, which can cover several entries.
//! * The shadow tables in [`is_unhashed_shadow_table`].

use std::collections::BTreeSet;

use protocol::fault;
use protocol::rows::CellRef;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The largest record of a rowid table whose values a delete hashes. A larger row is not loaded, so that it can be deleted
/// even if it does not fit in memory.
pub(crate) const DELETED_RECORD_BYTES_MAX: u32 = 1 << 20;

/// The table in which SQLite keeps the AUTOINCREMENT counters.
pub(crate) const SEQUENCE_TABLE: &[u8] = b"sqlite_sequence";

/// The hash of one version of a row, or of one write to a virtual table.
#[derive(Clone, Copy)]
pub(crate) struct RowDigest(pub(crate) u64);

impl RowDigest {
    /// Starts the hash of a row. `row_id` is 0 in a WITHOUT ROWID table.
    pub(crate) fn new(table: &[u8], row_id: i64) -> Self {
        Self(xxh3_64(table)).add_value(CellRef::Integer(row_id))
    }

    /// Adds the next stored column. Text is in the encoding of the database if the preupdate hook has reported it, and
    /// otherwise in UTF-8.
    #[inline(always)]
    pub(crate) fn add_value(self, value: CellRef<'_>) -> Self {
        match value {
            CellRef::Null => self.chain(0, &[]),
            CellRef::Integer(number) => self.chain(1, &number.to_le_bytes()),
            CellRef::Real(number) => self.chain(2, &number.to_le_bytes()),
            CellRef::Text(text) => self.chain(3, text),
            CellRef::Blob(bytes) => self.chain(4, bytes),
        }
    }

    /// Adds a column that an UPDATE of a virtual table does not assign.
    pub(crate) fn add_unassigned(self) -> Self {
        self.chain(5, &[])
    }

    /// Inlined, so that the hash of a number is specialized for its length.
    #[inline(always)]
    fn chain(self, type_code: u64, bytes: &[u8]) -> Self {
        Self(xxh3_64_with_seed(bytes, self.0.wrapping_add(type_code)))
    }
}

/// The hash of the schema's text at one `PRAGMA schema_version`.
#[derive(Clone, Copy)]
pub(crate) struct SchemaDigest {
    pub(crate) version: u32,
    pub(crate) text: RowDigest,
}

/// The row hash of the running entry, which SQLite's hooks update.
#[derive(Default)]
pub(crate) struct RowHash {
    /// `None` between entries, and while an entry runs whose row hash is not needed.
    sum: Option<u64>,
    /// The sum at the time each savepoint was opened, indexed by the savepoint's nesting depth.
    savepoints: Vec<u64>,
    /// The names of the tables for which [`is_unhashed_shadow_table`] is true.
    pub(crate) unhashed_tables: BTreeSet<Vec<u8>>,
    /// The last schema that was hashed. A rollback clears it, because another schema can then get the same version.
    pub(crate) schema: Option<SchemaDigest>,
}

impl RowHash {
    pub(crate) fn start(&mut self) {
        self.sum = Some(0);
    }

    /// Stops hashing, and returns the hash of the changes since [`Self::start`], if it was called.
    pub(crate) fn finish(&mut self) -> Option<u64> {
        self.savepoints.clear();
        self.sum.take()
    }

    pub(crate) fn is_started(&self) -> bool {
        self.sum.is_some()
    }

    /// Returns whether the changes to `table`, which is a user's table or [`SEQUENCE_TABLE`], must be added now.
    pub(crate) fn covers(&self, table: &[u8]) -> bool {
        self.is_started() && !self.unhashed_tables.contains(table)
    }

    /// Adds the version of a row that an insert or an update has stored.
    pub(crate) fn add_row(&mut self, row: RowDigest) {
        self.sum = self.sum.map(|sum| sum.wrapping_add(row.0));
    }

    /// Subtracts the version of a row that an update or a delete has removed.
    pub(crate) fn remove_row(&mut self, row: RowDigest) {
        self.sum = self.sum.map(|sum| sum.wrapping_sub(row.0));
    }

    /// Records that SQLite has opened a savepoint. `depth` is the number of savepoints that enclose it.
    pub(crate) fn open_savepoint(&mut self, depth: usize) {
        if let Some(sum) = self.sum {
            self.savepoints.truncate(depth);
            self.savepoints.resize(depth + 1, sum);
        }
    }

    /// Removes the changes made since the savepoint at `depth` was opened.
    pub(crate) fn roll_back_to(&mut self, depth: usize) {
        fault!(KeepRolledBackRowHash, return);
        if let Some(&sum) = self.savepoints.get(depth) {
            self.sum = Some(sum);
        }
    }

    /// Removes all changes after the transaction was rolled back.
    pub(crate) fn roll_back(&mut self) {
        self.schema = None;
        if self.finish().is_some() {
            self.start();
        }
    }
}

/// Returns whether the row hash leaves out the table `OWNER_suffix`, where `OWNER` is a virtual table of `module`. Both
/// arguments are lowercase.
///
/// A full-text index buffers its changes in memory, so the entry that writes them can differ between nodes. The same may
/// be true of any extension. sqlite-vec allocates each chunk with `zeroblob()`, which hashing would have to expand.
pub(crate) fn is_unhashed_shadow_table(module: &str, suffix: &str) -> bool {
    match module {
        "fts5" => matches!(suffix, "config" | "data" | "docsize" | "idx"),
        "fts3" | "fts4" => matches!(suffix, "docsize" | "segdir" | "segments" | "stat"),
        "vec0" => suffix.starts_with("vector_chunks"),
        "fts3tokenize" | "fts4aux" | "fts5vocab" | "geopoly" | "rtree" | "rtree_i32" => false,
        _ => true,
    }
}
