//! Runs SQLite's integrity check and rebuilds indexes.
//!
//! `PRAGMA integrity_check` also reports problems that are not corruption, such as a NULL in a column that was later
//! declared NOT NULL. [`check_integrity`] filters those out.

use rusqlite::Connection;

use crate::error;
use crate::ffi::connection;
use crate::limits::accounting;
use crate::limits::accounting::ScanDenial;
use crate::schema::fts5_layout::Fts5Tables;
use crate::schema::objects::{query_names, quote_string};
use crate::schema::virtual_tables;
use crate::storage::read_ahead::ScanScope;

/// Number of VM steps, or of checked pages, between two calls of the progress handler during an integrity check.
pub(crate) const STEPS_PER_PROGRESS_CALLBACK: i32 = 100_000;

/// The advice for a corrupt full-text index.
pub(crate) const FULL_TEXT_REPAIR_HINT: &str = "to repair a full-text index, run INSERT INTO t(t) VALUES('rebuild') for its table t, or recreate a contentless table";

/// Query for the tables that are checked one at a time if the whole database cannot be checked.
const SELECT_TABLE_NAMES: &str = "SELECT name FROM sqlite_schema WHERE type='table' AND rootpage>0 ORDER BY name";

const SELECT_QUOTED_INDEX_NAMES: &str =
    "SELECT format('\"%w\"', name) FROM sqlite_schema WHERE type='index' AND rootpage>0 ORDER BY name";

/// Query for the indexes that use the collation `?1`, with their tables.
const SELECT_INDEXES_WITH_COLLATION: &str = "SELECT DISTINCT i.name, t.name FROM sqlite_schema AS t, pragma_index_list(t.name) AS i, \
                         pragma_index_xinfo(i.name) AS c WHERE t.type='table' AND t.rootpage>0 AND c.coll=?1 COLLATE NOCASE";

/// Prefix of SQLite's message for an index whose entry count differs from its table's row count.
const WRONG_ENTRY_COUNT_PREFIX: &str = "wrong # of entries in index ";

/// Lower bound for `N` in `PRAGMA integrity_check(N)`, the maximum number of problems that SQLite reports. With a lower
/// value, a few harmless problems could reach the limit, and the check would have to run a second time.
const PROBLEM_LIMIT_MIN: usize = 100;

/// The maximum number of problems that SQLite reports for a single table (`SQLITE_INTEGRITY_CHECK_ERROR_MAX`).
const TABLE_PROBLEMS_MAX: usize = 100;

/// How thorough an integrity check is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CheckDepth {
    /// Checks that every page is valid and its rows are readable (`PRAGMA quick_check`).
    Pages,
    /// Also checks that each index matches its table (`PRAGMA integrity_check`).
    Indexes,
}

/// The messages from SQLite's integrity check, grouped by whether they indicate corruption.
#[derive(Debug, Default)]
pub(crate) struct IntegrityReport {
    /// Messages that indicate corruption.
    pub(crate) corruption: Vec<String>,
    /// Messages about internally inconsistent virtual tables.
    pub(crate) virtual_table_problems: Vec<String>,
    /// The reason why part of the database could not be checked, or `None` if nothing was skipped.
    pub(crate) skip_reason: Option<String>,
    /// Whether a part was skipped because it needs more memory than [`accounting::run_scan`] allows.
    pub(crate) is_out_of_memory: bool,
    /// Number of reported problems that are not corruption.
    ignored_count: usize,
}

impl IntegrityReport {
    /// Records that the check has ended early because of `denial`.
    fn record_denial(&mut self, denial: ScanDenial) {
        let reason = match denial {
            ScanDenial::Heap => "a row or an expression needs too much memory",
            ScanDenial::Stack => "virtual tables or functions are nested too deeply",
        };
        self.skip_reason = Some(reason.to_owned());
        self.is_out_of_memory |= denial == ScanDenial::Heap;
    }
}

/// Runs SQLite's integrity check and separates corruption from harmless problems. Stops after `corruption_max` reports
/// of corruption.
///
/// An intact file can contain rows that its current schema would reject, such as NULL in a column that later became NOT
/// NULL, or numbers in a column that became TEXT. SQLite reports these as problems. The file can also need a collation,
/// tokenizer or function that only its original application provides, which makes the whole check fail. So does
/// an error in a user's expression, e.g. in a generated column that was added after the rows were stored.
///
/// ```text
///  full check ─┬─ problems ──► page and index problems are corruption; value problems are not
///              └─ fails ─────► check each table separately, and skip tables that cannot be checked
/// ```
///
/// Two more kinds of problem are not corruption:
/// * An index with an unknown collation cannot be searched, so SQLite reports its rows as missing. SQLite rejects all
///   writes to such an index.
/// * Users can make a full-text index inconsistent by writing to it. Statements on it then fail identically on every
///   replica, and `INSERT INTO t(t) VALUES('rebuild')` repairs it. Replicas vote on the condition of each FTS5 index
///   separately; see `content_hash::fts5`.
///
/// # Errors
///
/// Fails on a disk error, an interrupt, or corruption that prevents the check from running.
pub(crate) fn check_integrity(
    connection: &Connection,
    depth: CheckDepth,
    corruption_max: usize,
) -> rusqlite::Result<IntegrityReport> {
    let _scan_scope = ScanScope::begin_nested();
    virtual_tables::connect_in_name_order(connection, "main");
    let check = IntegrityCheck::new(connection, depth, corruption_max)?;
    let mut report = check.check_whole_database()?;
    if report.skip_reason.is_none() || !report.corruption.is_empty() {
        return Ok(report);
    }
    // The whole-database check fails if even one table cannot be checked. Fall back to checking the tables one by one,
    // and skip such tables.
    let mut tables = connection.prepare(SELECT_TABLE_NAMES)?;
    let tables: Vec<String> = tables.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
    for table in tables {
        let checked = check.check_table(&table)?;
        report.corruption.extend(checked.corruption);
        report.is_out_of_memory |= checked.is_out_of_memory;
    }
    for table in Fts5Tables::read(connection)?.into_names() {
        for problem in check.check_table(&table)?.virtual_table_problems {
            if is_fts5_corruption(&problem) && !report.virtual_table_problems.contains(&problem) {
                report.virtual_table_problems.push(problem);
            }
        }
    }
    report.corruption.truncate(corruption_max);
    Ok(report)
}

/// Like [`check_integrity`] with [`CheckDepth::Indexes`], but checks only `tables`, and stops at the first corruption.
pub(crate) fn check_tables(connection: &Connection, tables: &[String]) -> rusqlite::Result<IntegrityReport> {
    let mut report = IntegrityReport::default();
    if tables.is_empty() {
        return Ok(report);
    }
    let _scan_scope = ScanScope::begin_nested();
    let check = IntegrityCheck::new(connection, CheckDepth::Indexes, 1)?;
    for table in tables {
        let checked = check.check_table(table)?;
        if !checked.corruption.is_empty() {
            return Ok(checked);
        }
        report.skip_reason = report.skip_reason.or(checked.skip_reason);
    }
    Ok(report)
}

/// Returns the suffixes that identify integrity check messages about an index with an unknown collation. SQLite cannot
/// search such an index, so these messages do not indicate corruption.
fn list_ignored_message_suffixes(connection: &Connection, pragma: &str) -> rusqlite::Result<Vec<String>> {
    // Preparing the check resolves every collation, which registers a placeholder for each unknown collation.
    if connection.prepare(&format!("PRAGMA {pragma}")).is_err() {
        // SQLite has stopped, e.g. at an unknown function, but the other tables will still be checked one by one. An
        // error can be ignored here, because the check of that table will then fail too.
        for table in query_names(connection, SELECT_TABLE_NAMES, [])? {
            drop(connection.prepare(&format!("PRAGMA {pragma}({})", quote_string(&table))));
        }
    }
    let mut suffixes = Vec::new();
    for collation in connection::placeholder_collations(connection)? {
        let mut statement = connection.prepare(SELECT_INDEXES_WITH_COLLATION)?;
        let mut rows = statement.query([collation])?;
        while let Some(row) = rows.next()? {
            let index: String = row.get(0)?;
            let table: String = row.get(1)?;
            suffixes.push(format!(" index {index}"));
            suffixes.push(format!("row not in PRIMARY KEY order for {table}"));
        }
    }
    Ok(suffixes)
}

/// Returns the message of an `error` that the user's schema has caused, and that therefore does not mean that the file
/// is corrupt. Either a collation, tokenizer, module or function is unavailable, or an expression has failed.
///
/// # Errors
///
/// Returns any other `error` unchanged.
fn attribute_to_schema(error: rusqlite::Error) -> rusqlite::Result<String> {
    match error.sqlite_error() {
        Some(known) if error::is_caused_by_sql(known.extended_code.get()) => Ok(error::sqlite_message(&error)),
        Some(_) | None => Err(error),
    }
}

/// The parameters of one integrity check.
struct IntegrityCheck<'c> {
    connection: &'c Connection,
    pragma: &'static str,
    /// Messages that end with one of these suffixes concern an index with an unknown collation. See
    /// [`list_ignored_message_suffixes`].
    ignored_suffixes: Vec<String>,
    corruption_max: usize,
}

impl<'c> IntegrityCheck<'c> {
    fn new(connection: &'c Connection, depth: CheckDepth, corruption_max: usize) -> rusqlite::Result<Self> {
        let pragma = match depth {
            CheckDepth::Indexes => "integrity_check",
            CheckDepth::Pages => "quick_check",
        };
        Ok(Self {
            connection,
            pragma,
            ignored_suffixes: list_ignored_message_suffixes(connection, pragma)?,
            corruption_max,
        })
    }

    /// Checks one table and its indexes.
    fn check_table(&self, table: &str) -> rusqlite::Result<IntegrityReport> {
        let mut report = self.run_pragma(&format!("'{}'", table.replace('\'', "''")))?;
        // The PRAGMA takes either a table or a problem limit, so the limit cannot be raised.
        if report.ignored_count >= TABLE_PROBLEMS_MAX && report.skip_reason.is_none() {
            report.skip_reason = Some(format!("too many rows of table {table} do not match its definition"));
        }
        Ok(report)
    }

    /// Checks the whole database.
    fn check_whole_database(&self) -> rusqlite::Result<IntegrityReport> {
        let limit = self.corruption_max.max(PROBLEM_LIMIT_MIN);
        let report = self.run_pragma(&limit.to_string())?;
        if report.ignored_count == 0
            || report.skip_reason.is_some()
            || report.corruption.len() + report.ignored_count < limit
        {
            return Ok(report);
        }
        // SQLite stopped at its problem limit, and some of the reported problems were harmless. SQLite reports page
        // problems first, but it may have stopped before finding index problems, so run the check again without a
        // limit.
        self.run_pragma(&i32::MAX.to_string())
    }

    /// Runs the PRAGMA with `argument`, which is a table name or a problem limit. If the user's schema makes the PRAGMA
    /// fail, returns the problems that were found until then. SQLite checks all pages before it evaluates expressions.
    fn run_pragma(&self, argument: &str) -> rusqlite::Result<IntegrityReport> {
        let mut report = IntegrityReport::default();
        let collected = self.collect_problems(argument, &mut report);
        if let Some(denial) = accounting::take_scan_denial() {
            report.record_denial(denial);
        } else if let Err(error) = collected {
            report.skip_reason = Some(attribute_to_schema(error)?);
        }
        Ok(report)
    }

    fn collect_problems(&self, argument: &str, report: &mut IntegrityReport) -> rusqlite::Result<()> {
        let mut statement = self
            .connection
            .prepare(&format!("PRAGMA {}({argument})", self.pragma))?;
        let mut rows = statement.query([])?;
        while report.corruption.len() < self.corruption_max
            && let Some(row) = rows.next()?
        {
            // An expression that was denied memory may have returned a wrong value, which would not match its index.
            if let Some(denial) = accounting::take_scan_denial() {
                report.record_denial(denial);
                break;
            }
            let problem: String = row.get(0)?;
            if is_value_problem(&problem) || self.is_collation_problem(&problem) {
                report.ignored_count += 1;
            } else if is_virtual_table_problem(&problem) {
                report.ignored_count += 1;
                report.virtual_table_problems.push(problem);
            } else if problem != "ok" {
                report.corruption.push(problem);
            }
        }
        Ok(())
    }

    /// Returns whether `problem` is a false report caused by searching an index with an unknown collation. A wrong
    /// number of index entries does not depend on the collation, so that problem still counts as corruption.
    fn is_collation_problem(&self, problem: &str) -> bool {
        !problem.starts_with(WRONG_ENTRY_COUNT_PREFIX) && self.ignored_suffixes.iter().any(|end| problem.ends_with(end))
    }
}

/// Returns whether a virtual table reported `problem` about its shadow tables.
///
/// Source: the messages in SQLite's `fts3.c`, `fts5_main.c` and `rtree.c`.
fn is_virtual_table_problem(problem: &str) -> bool {
    let prefixes = [
        "fts5: checksum mismatch",
        "fts5: corrupt",
        "malformed inverted index for FTS",
        "unable to validate the inverted index for FTS",
        "In RTree ",
    ];
    prefixes.iter().any(|prefix| problem.starts_with(prefix))
}

/// Returns whether `problem` reports a corrupt FTS5 index.
pub(crate) fn is_fts5_corruption(problem: &str) -> bool {
    problem.starts_with("fts5: ") || problem.starts_with("malformed inverted index for FTS5")
}

/// Returns whether `problem` is about a value rather than about corruption. Either the value violates its column's
/// current definition, or an older SQLite version rounded the value differently.
///
/// Source: the messages in SQLite's `pragma.c`.
pub(crate) fn is_value_problem(problem: &str) -> bool {
    let is_type_mismatch = problem.starts_with("non-") && problem.contains(" value in ");
    let prefixes = [
        "NULL value in ",
        "NUMERIC value in ",
        "TEXT value in ",
        "CHECK constraint failed in ",
    ];
    is_type_mismatch
        || prefixes.iter().any(|prefix| problem.starts_with(prefix))
        || problem.contains(" stores an imprecise floating-point value ")
}

/// Rebuilds every index whose collation is available and whose expressions can be evaluated.
pub(crate) fn reindex_all(connection: &Connection) -> rusqlite::Result<()> {
    let mut indexes = connection.prepare(SELECT_QUOTED_INDEX_NAMES)?;
    let indexes: Vec<String> = indexes.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
    for index in indexes {
        if let Err(error) = connection.execute_batch(&format!("REINDEX main.{index}")) {
            let reason = attribute_to_schema(error)?;
            tracing::warn!(index, reason, "could not rebuild index");
        }
    }
    Ok(())
}
