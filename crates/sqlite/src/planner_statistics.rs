//! Finds the indexes whose planner statistics (`sqlite_stat1`) are missing or out of date.
//!
//! SQLite's own `PRAGMA optimize` cannot be replicated, because it estimates sizes from the page layout, which differs
//! between nodes. Here, estimates only decide which index the leader proposes to analyze. The resulting statistics depend
//! only on the rows: with `SQLITE_ENABLE_STAT4`, ANALYZE counts them exactly even under an analysis limit.
//!
//! An estimate can be far off, e.g. after a large DELETE. [`IndexSurvey::confirm`] therefore counts the entries of an
//! index before it is analyzed, so that an unchanged index is never analyzed twice. That also reads the index into the
//! operating system's cache while no write is waiting.

mod btree;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::request::{SessionContext, Statement, WriteRequest};
use protocol::rows::CellRef;

use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::identifier::quote_identifier;
use crate::planner_statistics::btree::{count_tree, estimate_tree};
use crate::read::pool::ReaderPool;
use crate::read::snapshot::{SnapshotGuard, SnapshotLimits};

/// The approximate number of entries that ANALYZE compares, as in SQLite's `PRAGMA optimize`.
const ANALYSIS_LIMIT: u32 = 2000;

/// Smaller tables are fast with any plan, and their statistics would soon be misleading.
const TABLE_ROWS_MIN: u64 = 1000;

/// Sizes below this many entries count as equal, e.g. for a partial index on a queue that is nearly empty.
const SIGNIFICANT_ENTRIES_MIN: u64 = 100;

/// The factor by which the estimated size must differ from the statistics. It allows for an error in the estimate of a
/// tenfold change.
const ESTIMATED_CHANGE_FACTOR: u64 = 8;
/// The factor by which the exact size must differ. It is lower, so that an index is rarely counted in vain.
const COUNTED_CHANGE_FACTOR: u64 = 5;

/// An index that should be analyzed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleIndex {
    /// The name of the index.
    pub name: String,
    /// The name of its table.
    pub table: String,
    /// The estimated size of the pages that ANALYZE reads, in bytes.
    pub bytes: u64,
    root_page: u32,
    recorded_entries: Option<u64>,
    /// The SQL that replaces the statistics.
    sql: String,
}

impl StaleIndex {
    /// Returns the write that analyzes this index.
    pub fn make_request(&self) -> WriteRequest {
        WriteRequest {
            statements: vec![Statement::new(self.sql.as_str())],
            analysis_limit: ANALYSIS_LIMIT,
            // With its own session, the write leaves the cluster's `last_insert_rowid()` and `changes()` alone.
            session: Some(SessionContext::default()),
            ..WriteRequest::default()
        }
    }
}

/// A snapshot of the database in which indexes are compared with their statistics. All methods block on the disk, and
/// fail if the database cannot be read or the snapshot exceeds its limits.
pub struct IndexSurvey {
    snapshot: SnapshotGuard,
    /// The root page of each table by name, or 0 for a virtual table.
    tables: BTreeMap<String, u32>,
    /// The root page of each index by name, except for the primary keys of WITHOUT ROWID tables.
    indexes: BTreeMap<String, u32>,
    /// The number of entries according to `sqlite_stat1`, by the lowercase names of the table and the index.
    recorded_entries: BTreeMap<[String; 2], u64>,
}

impl IndexSurvey {
    /// Takes a snapshot of the database of `readers`.
    pub fn open(readers: &ReaderPool, limits: SnapshotLimits) -> Result<Self, Error> {
        let clock = Arc::clone(&readers.clock);
        let snapshot = SnapshotGuard::take(&readers.generation(), &readers.database, clock, limits)?;
        let tables = read_root_pages(&snapshot, "table")?;
        let indexes = read_root_pages(&snapshot, "index")?;
        let mut recorded_entries = BTreeMap::new();
        if tables.contains_key("sqlite_stat1") {
            let sql = "SELECT lower(tbl), lower(idx), CAST(stat AS INTEGER) FROM sqlite_stat1";
            recorded_entries = collect_rows(&snapshot, sql, |row| match row {
                [table, index, CellRef::Integer(entries)] => {
                    Some(([to_name(table)?, to_name(index)?], entries.unsigned_abs()))
                }
                _ => None,
            })?;
        }
        Ok(Self {
            snapshot,
            tables,
            indexes,
            recorded_entries,
        })
    }

    /// Returns the indexes whose statistics appear to be stale. Reads a few dozen pages of each large table and index.
    pub fn find_stale_indexes(&self) -> Result<Vec<StaleIndex>, Error> {
        let shadow_tables = self.list_shadow_tables()?;
        let mut stale = Vec::new();
        for table in self.tables.keys() {
            if !table.starts_with("sqlite_") && !shadow_tables.contains(table) {
                stale.extend(self.check_table(table)?);
            }
        }
        Ok(stale)
    }

    /// Reads the whole index that an earlier survey has `found`, and returns it if its statistics are indeed stale.
    pub fn confirm(&self, found: &StaleIndex) -> Result<Option<StaleIndex>, Error> {
        let mut stale = self.check_table(&found.table)?.into_iter();
        let Some(index) = stale.find(|index| index.name == found.name) else {
            return Ok(None);
        };
        let entries = count_tree(&self.snapshot, index.root_page)?.entries;
        Ok(is_stale(index.recorded_entries, entries, COUNTED_CHANGE_FACTOR).then_some(index))
    }

    fn list_shadow_tables(&self) -> Result<BTreeSet<String>, Error> {
        // The PRAGMA is slow, because it compiles every view.
        if self.tables.values().all(|root_page| *root_page != 0) {
            return Ok(BTreeSet::new());
        }
        collect_rows(&self.snapshot, "PRAGMA main.table_list", |row| match row {
            [_, name, CellRef::Text(b"shadow"), ..] => to_name(name),
            _ => None,
        })
    }

    fn check_table(&self, table: &str) -> Result<Vec<StaleIndex>, Error> {
        let mut stale = Vec::new();
        let Some(&table_root) = self.tables.get(table).filter(|root_page| **root_page != 0) else {
            return Ok(stale);
        };
        let sql = format!("PRAGMA main.index_list({})", quote_identifier(table));
        let names: Vec<String> = collect_rows(&self.snapshot, &sql, |row| to_name(row.get(1)?))?;
        if names.is_empty() || !self.has_enough_rows(table_root)? {
            return Ok(stale);
        }
        for name in names {
            // The primary key of a WITHOUT ROWID table is the table itself, and its statistics have the table's name.
            let (root_page, recorded_name, cleanup) = match self.indexes.get(&name) {
                Some(root_page) => (*root_page, name.as_str(), String::new()),
                None => (table_root, table, self.make_primary_key_cleanup(table)),
            };
            let key = [table, recorded_name].map(str::to_ascii_lowercase);
            let recorded_entries = self.recorded_entries.get(&key).copied();
            let size = estimate_tree(&self.snapshot, root_page)?;
            if is_stale(recorded_entries, size.entries, ESTIMATED_CHANGE_FACTOR) {
                stale.push(StaleIndex {
                    sql: format!("{cleanup}ANALYZE main.{}", quote_identifier(&name)),
                    name,
                    table: table.to_owned(),
                    bytes: size.bytes,
                    root_page,
                    recorded_entries,
                });
            }
        }
        Ok(stale)
    }

    fn has_enough_rows(&self, root_page: u32) -> Result<bool, Error> {
        let mut rows = estimate_tree(&self.snapshot, root_page)?.entries;
        if (TABLE_ROWS_MIN / 2..2 * TABLE_ROWS_MIN).contains(&rows) {
            rows = count_tree(&self.snapshot, root_page)?.entries;
        }
        Ok(rows >= TABLE_ROWS_MIN)
    }

    /// Returns SQL that deletes the statistics for the primary key of a WITHOUT ROWID table. ANALYZE would keep them,
    /// because it looks for the name of the index.
    fn make_primary_key_cleanup(&self, table: &str) -> String {
        let literal = table.replace('\'', "''");
        let mut statements = Vec::new();
        for statistics in ["sqlite_stat1", "sqlite_stat4"] {
            if self.tables.contains_key(statistics) {
                statements.push(format!("DELETE FROM main.{statistics} WHERE idx='{literal}'; "));
            }
        }
        statements.concat()
    }
}

/// Returns whether an index with `entries` has no statistics, or has grown or shrunk by `factor`.
fn is_stale(recorded_entries: Option<u64>, entries: u64, factor: u64) -> bool {
    recorded_entries.is_none_or(|recorded| {
        let smaller = recorded.min(entries).max(SIGNIFICANT_ENTRIES_MIN);
        recorded.max(entries) / smaller >= factor
    })
}

fn read_root_pages(snapshot: &SnapshotGuard, kind: &str) -> Result<BTreeMap<String, u32>, Error> {
    let sql = format!("SELECT name, rootpage FROM sqlite_schema WHERE type='{kind}'");
    collect_rows(snapshot, &sql, |row| match row {
        [name, CellRef::Integer(page)] => Some((to_name(name)?, u32::try_from(*page).ok()?)),
        _ => None,
    })
}

/// Runs `sql`, and collects the rows that `convert` accepts.
fn collect_rows<T, C: Default + Extend<T>>(
    snapshot: &SnapshotGuard,
    sql: &str,
    convert: impl Fn(&[CellRef<'_>]) -> Option<T>,
) -> Result<C, Error> {
    let mut rows = C::default();
    let visited = snapshot.for_each_row::<SqlError>(sql, None, |row| {
        rows.extend(convert(row));
        Ok(())
    });
    visited.map_err(|error| snapshot.convert_error(error))?;
    Ok(rows)
}

/// Returns `None` for a name that is not valid UTF-8, because a log entry cannot contain it.
fn to_name(cell: &CellRef<'_>) -> Option<String> {
    let CellRef::Text(bytes) = cell else { return None };
    String::from_utf8(bytes.to_vec()).ok()
}
