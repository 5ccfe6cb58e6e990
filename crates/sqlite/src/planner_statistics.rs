//! Finds the planner statistics (`sqlite_stat1`) that are missing or out of date.
//!
//! SQLite assumes that a table without statistics has a million rows. If only large tables were analyzed, a join of 20
//! rows with 200,000 rows would therefore scan the larger table. Once any table is large or has statistics, all
//! ordinary tables get them.
//!
//! SQLite's own `PRAGMA optimize` cannot be replicated, because it estimates sizes from the page layout, which differs
//! between nodes. Here, the leader logs the sizes that it has measured as literals. The statistics of an index depend
//! only on the rows: with `SQLITE_ENABLE_STAT4`, ANALYZE counts them exactly even under an analysis limit.
//!
//! An estimate can be far off, e.g. after a large DELETE. [`StatisticsSurvey::confirm`] therefore counts the entries of
//! an index before it is analyzed, so that an unchanged index is never analyzed twice. That also reads the index into
//! the operating system's cache while no write is waiting.
//!
//! A manual ANALYZE reads every entry, so its result is better than a sample, and is kept for longer.

mod btree;
mod update;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::rows::CellRef;

use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::identifier::quote_identifier;
use crate::planner_statistics::btree::{TreeSize, count_tree, estimate_tree};
use crate::planner_statistics::update::{
    Index, LARGE_TABLE_ROWS_MIN, RECORDED_ROWS_MIN, ROWS_PER_KEY_MAX, UpdateAction,
};
use crate::read::pool::ReaderPool;
use crate::read::snapshot::{SnapshotGuard, SnapshotLimits};

pub use self::update::{StatisticsUpdate, group_into_entries, make_request};

/// The size that is recorded for an empty table, which may be about to be filled.
const EMPTY_TABLE_ROWS: u64 = 1000;

/// Up to this size, statistics are stale after a change by a quarter. Above it, the factors below apply.
const COUNTED_ROWS_MAX: u64 = 100_000;
/// A survey only estimates a larger b-tree, even if it has few rows.
const COUNTED_BYTES_MAX: u64 = 64 << 20;

/// The factor by which the estimated size must differ from the statistics. It allows for an error in the estimate of a
/// tenfold change.
const ESTIMATED_CHANGE_FACTOR: u64 = 8;
/// The factor by which the exact size must differ. It is lower, so that an index is rarely counted in vain.
const COUNTED_CHANGE_FACTOR: u64 = 5;
/// The factor by which an index of any size must change before the result of a manual ANALYZE is replaced.
const MANUAL_CHANGE_FACTOR: u64 = 5;

/// A row of `sqlite_stat1`.
struct Record {
    /// The lowercase name of the index, or `None` for a *size row*, which only has the size of the table.
    index: Option<String>,
    entries: u64,
}

impl Record {
    fn describes(&self, index: &Index) -> bool {
        let name = self.index.as_ref();
        name.is_some_and(|name| name.eq_ignore_ascii_case(&index.recorded_name))
    }
}

/// The result of comparing one table with its statistics.
#[derive(Default)]
struct TableCheck {
    rows: u64,
    updates: Vec<StatisticsUpdate>,
}

/// A snapshot of the database in which tables and indexes are compared with their statistics. All methods block on the
/// disk, and fail if the database cannot be read or the snapshot exceeds its limits.
pub struct StatisticsSurvey {
    snapshot: SnapshotGuard,
    /// The root page of each table by name, or 0 for a virtual table.
    tables: BTreeMap<String, u32>,
    /// The root page of each index by name, except for the primary keys of WITHOUT ROWID tables.
    indexes: BTreeMap<String, u32>,
    /// The rows of `sqlite_stat1` by lowercase table name, newest first. SQLite loads them in rowid order, so the
    /// newest row wins.
    records: BTreeMap<String, Vec<Record>>,
    /// The lowercase names of the indexes that have rows in `sqlite_stat4`.
    manually_analyzed: BTreeSet<String>,
}

impl StatisticsSurvey {
    /// Takes a snapshot of the database of `readers`.
    pub fn open(readers: &ReaderPool, limits: SnapshotLimits) -> Result<Self, Error> {
        let clock = Arc::clone(&readers.clock);
        let snapshot = SnapshotGuard::take(&readers.generation(), &readers.database, clock, limits)?;
        let tables = read_root_pages(&snapshot, "table")?;
        let indexes = read_root_pages(&snapshot, "index")?;
        let records = if tables.contains_key("sqlite_stat1") {
            read_records(&snapshot)?
        } else {
            BTreeMap::new()
        };
        let manually_analyzed = if tables.contains_key("sqlite_stat4") {
            read_manually_analyzed(&snapshot)?
        } else {
            BTreeSet::new()
        };
        Ok(Self {
            snapshot,
            tables,
            indexes,
            records,
            manually_analyzed,
        })
    }

    /// Returns whether `sqlite_stat1` has any rows.
    pub fn has_statistics(&self) -> bool {
        !self.records.is_empty()
    }

    /// Returns the updates that appear to be needed. Reads a few dozen pages of each table whose size has not changed.
    pub fn find_updates(&self) -> Result<Vec<StatisticsUpdate>, Error> {
        let mut updates = self.find_records_without_table();
        let mut needs_statistics = !updates.is_empty();
        for (table, _) in self.list_ordinary_tables()? {
            let check = self.check_table(table)?;
            needs_statistics |= check.rows >= LARGE_TABLE_ROWS_MIN || !self.records_of(table).is_empty();
            updates.extend(check.updates);
        }
        Ok(if needs_statistics { updates } else { Vec::new() })
    }

    /// Returns only the updates that give a size to the tables without one. Reads no pages of the other tables.
    pub fn find_missing_sizes(&self) -> Result<Vec<StatisticsUpdate>, Error> {
        let mut updates = Vec::new();
        let mut needs_statistics = self.has_statistics();
        for (table, root_page) in self.list_ordinary_tables()? {
            if self
                .find_size_source(table, &self.list_indexes(table, root_page)?)
                .is_none()
            {
                let check = self.check_table(table)?;
                needs_statistics |= check.rows >= LARGE_TABLE_ROWS_MIN;
                updates.extend(check.updates.into_iter().filter(|update| !update.is_analysis()));
            }
        }
        Ok(if needs_statistics { updates } else { Vec::new() })
    }

    /// Returns the updates that an earlier survey has `found` and that are indeed needed. Reads each whole index.
    pub fn confirm(&self, found: &[StatisticsUpdate]) -> Result<Vec<StatisticsUpdate>, Error> {
        let mut confirmed = Vec::new();
        for mut update in self.find_again(found)? {
            if let UpdateAction::Analyze { index, .. } = &mut update.action {
                let size = count_tree(&self.snapshot, index.root_page)?;
                if !is_index_stale(index, size.entries, COUNTED_CHANGE_FACTOR) {
                    continue;
                }
                index.has_many_nulls = size.leading_nulls > ROWS_PER_KEY_MAX;
            }
            confirmed.push(update);
        }
        Ok(confirmed)
    }

    /// Returns the updates that an earlier survey has `confirmed`, except for those that a schema change or a manual
    /// ANALYZE has since made unnecessary. Unlike [`Self::confirm`], this reads no large index.
    pub fn discard_obsolete(&self, mut confirmed: Vec<StatisticsUpdate>) -> Result<Vec<StatisticsUpdate>, Error> {
        let needed: BTreeSet<String> = self
            .find_again(&confirmed)?
            .iter()
            .map(StatisticsUpdate::subject)
            .collect();
        confirmed.retain(|update| needed.contains(&update.subject()));
        Ok(confirmed)
    }

    /// Returns the current version of each update in `found` that still appears to be needed.
    fn find_again(&self, found: &[StatisticsUpdate]) -> Result<Vec<StatisticsUpdate>, Error> {
        let subjects: BTreeSet<String> = found.iter().map(StatisticsUpdate::subject).collect();
        let tables: BTreeSet<&str> = found.iter().map(|update| update.table.as_str()).collect();
        let mut candidates = self.find_records_without_table();
        for table in tables {
            candidates.extend(self.check_table(table)?.updates);
        }
        candidates.retain(|update| subjects.contains(&update.subject()));
        Ok(candidates)
    }

    fn records_of(&self, table: &str) -> &[Record] {
        self.records.get(&table.to_ascii_lowercase()).map_or(&[], Vec::as_slice)
    }

    /// Finds the statistics that RENAME has left behind. A new table with the old name would inherit them.
    fn find_records_without_table(&self) -> Vec<StatisticsUpdate> {
        let existing: BTreeSet<String> = self.tables.keys().map(|name| name.to_ascii_lowercase()).collect();
        let mut updates = Vec::new();
        for (table, records) in &self.records {
            if !existing.contains(table) && !table.starts_with("sqlite_") {
                for record in records {
                    let index = record.index.clone();
                    updates.push(StatisticsUpdate::new(table, UpdateAction::Delete { index }));
                }
            }
        }
        updates
    }

    /// Returns the name and the root page of each table that should have statistics.
    fn list_ordinary_tables(&self) -> Result<Vec<(&str, u32)>, Error> {
        let shadow_tables = self.list_shadow_tables()?;
        let mut tables = Vec::new();
        for (table, root_page) in &self.tables {
            if *root_page != 0 && !table.starts_with("sqlite_") && !shadow_tables.contains(table) {
                tables.push((table.as_str(), *root_page));
            }
        }
        Ok(tables)
    }

    fn list_shadow_tables(&self) -> Result<BTreeSet<String>, Error> {
        // The PRAGMA is slow, because it compiles every view.
        if self.tables.values().all(|root_page| *root_page != 0) {
            return Ok(BTreeSet::new());
        }
        let mut names: BTreeSet<String> = collect_rows(&self.snapshot, "PRAGMA main.table_list", |row| match row {
            [_, name, CellRef::Text(b"shadow"), ..] => to_name(name),
            _ => None,
        })?;
        // sqlite-vec does not declare these shadow tables.
        for name in self.tables.keys() {
            if let Some((owner, _)) = name.rsplit_once("_vector_chunks")
                && self.tables.get(owner) == Some(&0)
            {
                names.insert(name.clone());
            }
        }
        Ok(names)
    }

    fn list_indexes(&self, table: &str, table_root: u32) -> Result<Vec<Index>, Error> {
        let sql = format!("PRAGMA main.index_list({})", quote_identifier(table));
        collect_rows(&self.snapshot, &sql, |row| {
            let [_, name, CellRef::Integer(unique), _, CellRef::Integer(partial)] = row else {
                return None;
            };
            let name = to_name(name)?;
            let (root_page, recorded_name) = match self.indexes.get(&name) {
                Some(root_page) => (*root_page, name.clone()),
                None => (table_root, table.to_owned()),
            };
            let mut index = Index {
                is_analyzed_manually: self.manually_analyzed.contains(&recorded_name.to_ascii_lowercase()),
                name,
                recorded_name,
                root_page,
                is_partial: *partial != 0,
                is_unique: *unique != 0,
                recorded_entries: None,
                has_many_nulls: false,
            };
            let record = self.records_of(table).iter().find(|record| record.describes(&index));
            index.recorded_entries = record.map(|record| record.entries);
            Some(index)
        })
    }

    /// Returns the row from which SQLite takes the size of `table`: the newest size row or row of a complete index.
    fn find_size_source(&self, table: &str, indexes: &[Index]) -> Option<&Record> {
        self.records_of(table).iter().find(|record| {
            record.index.is_none() || indexes.iter().any(|index| !index.is_partial && record.describes(index))
        })
    }

    fn check_table(&self, table: &str) -> Result<TableCheck, Error> {
        let Some(&table_root) = self.tables.get(table).filter(|root_page| **root_page != 0) else {
            return Ok(TableCheck::default());
        };
        let mut indexes = self.list_indexes(table, table_root)?;
        let mut updates = Vec::new();
        let mut add_update = |action| updates.push(StatisticsUpdate::new(table, action));

        for record in self.records_of(table) {
            // Such an index belongs to a table that had this name before a RENAME.
            if record.index.is_some() && !indexes.iter().any(|index| record.describes(index)) {
                let index = record.index.clone();
                add_update(UpdateAction::Delete { index });
            }
        }
        let size_source = self.find_size_source(table, &indexes);
        let recorded_rows = size_source.map(|record| record.entries);
        // A complete index has as many entries as its table, usually on far fewer pages.
        let complete_index = indexes.iter().find(|index| !index.is_partial);
        let root_page = complete_index.map_or(table_root, |index| index.root_page);
        let rows = self.measure_tree(root_page, recorded_rows)?.entries;

        if rows == 0 {
            indexes.clear();
            if size_source.is_none() {
                add_update(UpdateAction::RecordSize { rows: EMPTY_TABLE_ROWS });
            }
        } else if size_source.is_none_or(|record| record.index.is_none())
            && is_stale(recorded_rows, rows, ESTIMATED_CHANGE_FACTOR)
        {
            let rows = rows.max(RECORDED_ROWS_MIN);
            add_update(UpdateAction::RecordSize { rows });
        }
        for index in indexes {
            let entries = if index.is_partial {
                self.measure_tree(index.root_page, index.recorded_entries)?.entries
            } else {
                rows
            };
            if is_index_stale(&index, entries, ESTIMATED_CHANGE_FACTOR) {
                add_update(UpdateAction::Analyze {
                    bytes: estimate_tree(&self.snapshot, index.root_page)?.bytes,
                    index,
                    table_rows: rows,
                });
            }
        }
        Ok(TableCheck { rows, updates })
    }

    /// Estimates the size of a b-tree. Counts it instead if that is cheap, unless the estimate is within a tenth of the
    /// `recorded` size.
    fn measure_tree(&self, root_page: u32, recorded: Option<u64>) -> Result<TreeSize, Error> {
        let estimate = estimate_tree(&self.snapshot, root_page)?;
        let is_unchanged = recorded.is_some_and(|recorded| recorded.abs_diff(estimate.entries) <= recorded / 10);
        // The margin allows for an error in the estimate.
        let is_cheap = estimate.entries <= COUNTED_ROWS_MAX / 4 * 5 && estimate.bytes <= COUNTED_BYTES_MAX;
        if estimate.is_sampled && is_cheap && !is_unchanged {
            count_tree(&self.snapshot, root_page)
        } else {
            Ok(estimate)
        }
    }
}

/// Returns whether a table or index with `entries` has no statistics, or has grown or shrunk significantly: by a
/// quarter, or by `factor` if it has more than [`COUNTED_ROWS_MAX`] entries.
fn is_stale(recorded_entries: Option<u64>, entries: u64, factor: u64) -> bool {
    let Some(recorded) = recorded_entries else {
        return true;
    };
    if entries <= COUNTED_ROWS_MAX {
        entries.max(RECORDED_ROWS_MIN).abs_diff(recorded) >= recorded.div_ceil(4)
    } else {
        compute_change_factor(recorded, entries) >= factor
    }
}

/// Like [`is_stale`], but keeps the result of a manual ANALYZE for longer.
fn is_index_stale(index: &Index, entries: u64, factor: u64) -> bool {
    match index.recorded_entries {
        Some(recorded) if index.is_analyzed_manually => {
            compute_change_factor(recorded, entries) >= MANUAL_CHANGE_FACTOR
        }
        recorded => is_stale(recorded, entries, factor),
    }
}

/// Returns the factor by which a size has grown or shrunk, rounded down.
fn compute_change_factor(before: u64, after: u64) -> u64 {
    before.max(after) / before.min(after).max(1)
}

fn read_manually_analyzed(snapshot: &SnapshotGuard) -> Result<BTreeSet<String>, Error> {
    collect_rows(snapshot, "SELECT idx FROM sqlite_stat4", |row| {
        Some(to_name(row.first()?)?.to_ascii_lowercase())
    })
}

fn read_records(snapshot: &SnapshotGuard) -> Result<BTreeMap<String, Vec<Record>>, Error> {
    let sql = "SELECT tbl, idx, CAST(stat AS INTEGER) FROM sqlite_stat1 ORDER BY rowid DESC";
    let rows: Vec<(String, Record)> = collect_rows(snapshot, sql, |row| {
        let [table, index, CellRef::Integer(entries)] = row else {
            return None;
        };
        let index = match index {
            CellRef::Null => None,
            name => Some(to_name(name)?.to_ascii_lowercase()),
        };
        let entries = entries.unsigned_abs();
        Some((to_name(table)?.to_ascii_lowercase(), Record { index, entries }))
    })?;
    let mut records = BTreeMap::<String, Vec<Record>>::new();
    for (table, record) in rows {
        records.entry(table).or_default().push(record);
    }
    Ok(records)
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

/// Returns `None` for a name that is not valid UTF-8 or contains NUL, because the SQL of a log entry cannot contain it.
fn to_name(cell: &CellRef<'_>) -> Option<String> {
    let CellRef::Text(bytes) = cell else { return None };
    String::from_utf8(bytes.to_vec())
        .ok()
        .filter(|name| !name.contains('\0'))
}
