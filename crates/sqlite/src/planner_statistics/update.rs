//! Groups updates of the planner statistics into log entries, and generates their SQL.
//!
//! The first entry records the sizes of all tables that lack statistics, so that the planner never compares an analyzed
//! table with a table of unknown size. The second entry analyzes all small tables, because every entry makes all
//! connections reload the schema. The remaining indexes share entries of a limited size, so that other writes can run in
//! between.
//!
//! ANALYZE samples only the first entries of an index, and skips ahead if they all have the same key. For example, an index
//! on `deleted_at` looks almost unique although 99% of its entries are NULL. Each entry therefore limits what the sample
//! can claim; see [`make_sample_correction`].

use protocol::request::{SessionContext, Statement, WriteRequest};

use crate::identifier::quote_identifier;

/// The approximate number of entries that ANALYZE compares, as in SQLite's `PRAGMA optimize`.
const ANALYSIS_LIMIT: u32 = 2000;

/// A database that has only smaller tables is fast with any plan.
pub(super) const LARGE_TABLE_ROWS_MIN: u64 = 1000;

/// The smallest size that is recorded. SQLite would scan a smaller table in inner loops, which is slow once it grows.
pub(super) const RECORDED_ROWS_MIN: u64 = 30;

/// The largest number of rows per key that is recorded. A larger number would make SQLite avoid the index even for its
/// rare keys.
pub(super) const ROWS_PER_KEY_MAX: u64 = 100;

/// The indexes of large tables share an entry up to this total size, which takes milliseconds to analyze.
const SHARED_ENTRY_BYTES_MAX: u64 = 4 << 20;

/// Limits the duration of an entry with thousands of small tables, because each ANALYZE reads all of `sqlite_stat1`.
const ANALYSES_PER_ENTRY_MAX: usize = 1000;

#[derive(Clone, Debug)]
pub(super) struct Index {
    pub name: String,
    /// The name in `sqlite_stat1`. For the primary key of a WITHOUT ROWID table, this is the table's name.
    pub recorded_name: String,
    pub root_page: u32,
    pub is_partial: bool,
    pub is_unique: bool,
    pub recorded_entries: Option<u64>,
    /// Whether the index has rows in `sqlite_stat4`, which only a manual ANALYZE writes.
    pub is_analyzed_manually: bool,
    /// Whether the first column has more than [`ROWS_PER_KEY_MAX`] NULLs. Set when the entries are counted.
    pub has_many_nulls: bool,
}

#[derive(Clone, Debug)]
pub(super) enum UpdateAction {
    /// Deletes the statistics of a table or an index that no longer exists under the recorded names.
    Delete {
        index: Option<String>,
    },
    /// Replaces the row that has only the table's size.
    RecordSize {
        rows: u64,
    },
    Analyze {
        index: Index,
        table_rows: u64,
        bytes: u64,
    },
}

/// A change to one row of `sqlite_stat1`.
#[derive(Clone, Debug)]
pub struct StatisticsUpdate {
    pub(super) table: String,
    pub(super) action: UpdateAction,
}

impl StatisticsUpdate {
    pub(super) fn new(table: &str, action: UpdateAction) -> Self {
        Self {
            table: table.to_owned(),
            action,
        }
    }

    /// Returns the name of the index, or of the table if the update concerns no index.
    pub fn name(&self) -> &str {
        self.index_name().unwrap_or(&self.table)
    }

    /// Describes what is updated, e.g. `index by_owner of table job`. This also identifies the update across surveys.
    pub fn subject(&self) -> String {
        match self.index_name() {
            Some(index) => format!("index {index} of table {}", self.table),
            None => format!("table {}", self.table),
        }
    }

    /// Returns the estimated size of the pages that ANALYZE reads, in bytes.
    pub fn bytes(&self) -> u64 {
        match self.action {
            UpdateAction::Analyze { bytes, .. } => bytes,
            UpdateAction::Delete { .. } | UpdateAction::RecordSize { .. } => 0,
        }
    }

    /// Returns whether the update analyzes an index. All other updates take almost no time.
    pub fn is_analysis(&self) -> bool {
        matches!(self.action, UpdateAction::Analyze { .. })
    }

    fn index_name(&self) -> Option<&str> {
        match &self.action {
            UpdateAction::Delete { index } => index.as_deref(),
            UpdateAction::RecordSize { .. } => None,
            UpdateAction::Analyze { index, .. } => Some(&index.name),
        }
    }
}

/// Divides the `updates` of a survey into log entries, in the order in which they should be proposed.
pub fn group_into_entries(updates: Vec<StatisticsUpdate>) -> Vec<Vec<StatisticsUpdate>> {
    let mut sizes = Vec::new();
    let mut small = Vec::new();
    let mut large: Vec<Vec<StatisticsUpdate>> = Vec::new();
    for update in updates {
        match update.action {
            UpdateAction::Delete { .. } | UpdateAction::RecordSize { .. } => sizes.push(update),
            UpdateAction::Analyze { table_rows, .. } if table_rows < LARGE_TABLE_ROWS_MIN => small.push(update),
            UpdateAction::Analyze { .. } => match large.last_mut() {
                Some(entry) if can_share_entry(entry, &update) => entry.push(update),
                Some(_) | None => large.push(vec![update]),
            },
        }
    }
    let mut entries = Vec::new();
    if !sizes.is_empty() {
        entries.push(sizes);
    }
    entries.extend(small.chunks(ANALYSES_PER_ENTRY_MAX).map(<[_]>::to_vec));
    entries.extend(large);
    entries
}

fn can_share_entry(entry: &[StatisticsUpdate], update: &StatisticsUpdate) -> bool {
    let bytes: u64 = entry.iter().map(StatisticsUpdate::bytes).sum();
    entry.len() < ANALYSES_PER_ENTRY_MAX && bytes + update.bytes() <= SHARED_ENTRY_BYTES_MAX
}

/// Returns the write that carries out `updates` atomically.
pub fn make_request(updates: &[StatisticsUpdate]) -> WriteRequest {
    // This statement only creates the statistics tables.
    let mut statements = vec!["ANALYZE main.sqlite_schema".to_owned()];
    let mut sized_tables = Vec::new();
    let mut size_rows = Vec::new();
    let mut analyzed = Vec::new();
    for StatisticsUpdate { table, action } in updates {
        match action {
            UpdateAction::Delete { index } => statements.extend(make_deletes(table, index.as_deref())),
            UpdateAction::RecordSize { rows } => {
                sized_tables.push(quote_text(table));
                size_rows.push(format!("({}, NULL, '{rows}')", quote_text(table)));
            }
            UpdateAction::Analyze { index, .. } => {
                // ANALYZE looks for the old rows under the name of the index.
                if index.recorded_name != index.name {
                    statements.extend(make_deletes(table, Some(&index.recorded_name)));
                }
                statements.push(format!("ANALYZE main.{}", quote_identifier(&index.name)));
                analyzed.push(index);
            }
        }
    }
    if !size_rows.is_empty() {
        statements.push(make_size_delete(&sized_tables.join(", ")));
        statements.push(format!("INSERT INTO main.sqlite_stat1 VALUES {}", size_rows.join(", ")));
    }
    if !analyzed.is_empty() {
        statements.push(make_sample_correction(&analyzed));
        // The row of a complete index replaces the size row. There is no such row if the table has just become empty.
        analyzed.retain(|index| !index.is_partial);
        let names = list_recorded_names(&analyzed);
        statements.push(make_size_delete(&format!(
            "SELECT tbl FROM main.sqlite_stat1 WHERE idx IN ({names})"
        )));
    }
    WriteRequest {
        statements: vec![Statement::new(statements.join("; ").as_str())],
        analysis_limit: ANALYSIS_LIMIT,
        // With its own session, the write leaves the cluster's `last_insert_rowid()` and `changes()` alone.
        session: Some(SessionContext::default()),
        ..WriteRequest::default()
    }
}

/// Returns SQL that rewrites the statistics that ANALYZE has just recorded for `indexes`, one number at a time.
///
/// | Sample | Result | Reason |
/// | --- | --- | --- |
/// | `2 1` | `30 1 noskipscan` | [`RECORDED_ROWS_MIN`] |
/// | `9000 2001 7` | `9000 100 7 noskipscan` | [`ROWS_PER_KEY_MAX`] |
/// | `9000 2` | `9000 100 noskipscan` | `IS NULL` must not look selective if the column has many NULLs. |
///
/// A skip-scan is fast only if the first column has few values, which the sample cannot show.
fn make_sample_correction(indexes: &[&Index]) -> String {
    let mut with_nulls = indexes.to_vec();
    with_nulls.retain(|index| index.has_many_nulls && !index.is_unique);
    format!(
        "UPDATE main.sqlite_stat1 SET stat=(WITH RECURSIVE step(done, rest, minimum) AS (\
         SELECT max(CAST(stat AS INTEGER), {RECORDED_ROWS_MIN}), substr(stat || ' ', instr(stat, ' ') + 1), \
         iif(idx IN ({}), {ROWS_PER_KEY_MAX}, 0) \
         UNION ALL SELECT done || ' ' || max(minimum, min(CAST(rest AS INTEGER), {ROWS_PER_KEY_MAX})), \
         substr(rest, instr(rest, ' ') + 1), 0 FROM step WHERE instr(rest, ' ')>0) \
         SELECT done || ' noskipscan' FROM step WHERE instr(rest, ' ')=0) WHERE idx IN ({})",
        list_recorded_names(&with_nulls),
        list_recorded_names(indexes)
    )
}

fn make_deletes(table: &str, index: Option<&str>) -> [String; 2] {
    let table = quote_text(table);
    let index = index.map_or_else(|| "NULL".to_owned(), quote_text);
    ["sqlite_stat1", "sqlite_stat4"].map(|statistics| {
        format!("DELETE FROM main.{statistics} WHERE tbl COLLATE NOCASE={table} AND idx COLLATE NOCASE IS {index}")
    })
}

/// Returns SQL that deletes the size rows of `tables`, which is a list of literals or a query.
fn make_size_delete(tables: &str) -> String {
    format!("DELETE FROM main.sqlite_stat1 WHERE idx IS NULL AND tbl COLLATE NOCASE IN ({tables})")
}

fn list_recorded_names(indexes: &[&Index]) -> String {
    let names: Vec<String> = indexes.iter().map(|index| quote_text(&index.recorded_name)).collect();
    names.join(", ")
}

fn quote_text(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
