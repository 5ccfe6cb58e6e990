//! Integrity checks: a read-only inspection of a stopped node's files, and a wrapper around SQLite's integrity check.
//!
//! ```text
//!  quorlited check ─┬─► inspect_dir        the current generation and leftover files
//!                   ├─► inspect_wal        valid frames, compared with the WAL floor
//!                   └─► inspect_database   the replica state, and ─┐
//!  loads, received databases, verification ────────────────────────┴─► check_integrity
//! ```
//!
//! `PRAGMA integrity_check` also reports problems that are not corruption, such as a NULL in a column that was later
//! declared NOT NULL. [`check_integrity`] filters those out.

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use rusqlite::{Connection, ErrorCode, OpenFlags};

use crate::disk::{self, FaultAction, FileFaults};
use crate::error::{self, Error};
use crate::ffi::{connection, vfs};
use crate::generations::GenerationStore;
use crate::open::{self, DatabaseOptions};
use crate::system_tables::{self, SystemTableStatus};
use crate::transfer::load::{self, StoredLoad};
use crate::wal::{self, WalFrameReader};
use crate::write::writer::DatabaseWriter;

#[cfg(test)]
mod tests {
    mod foreign_files;
    mod inspect;
}

/// Maximum number of problems that [`inspect_database`] collects. A longer list would not be more useful.
const PROBLEMS_MAX: usize = 100;

/// Number of VM steps, or pages, between two progress callbacks during a check.
pub(crate) const STEPS_PER_PROGRESS_CALLBACK: i32 = 100_000;

/// A listing of the `db` subdirectory of a node's data directory.
#[derive(Clone, Debug, Default)]
pub struct DirectoryReport {
    /// The generation number and path of the current database, or `None` if no database exists yet. A generation is a
    /// numbered directory that contains one copy of the database.
    pub current: Option<(u64, PathBuf)>,
    /// Files that the next startup removes: other generations, temporary backup files, and partially written files.
    pub leftovers: Vec<PathBuf>,
    /// The files that store the chunks received so far for each load (database import) in progress.
    pub loads: Vec<LoadFile>,
}

/// The file that stores the chunks received so far for a load (database import) in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadFile {
    /// ID of the load.
    pub id: u64,
    /// Path of the file.
    pub path: PathBuf,
    /// Size of the file in bytes.
    pub bytes: u64,
}

/// The result of scanning a WAL file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalReport {
    /// Path of the file.
    pub path: PathBuf,
    /// Size of the file in bytes.
    pub bytes: u64,
    /// Number of consecutive frames with valid checksums at the start of the file.
    pub frames: u32,
    /// Number of valid frames up to and including the last commit frame. SQLite ignores any later frames.
    pub committed: u32,
    /// The WAL floor: the number of frames that must be valid, because a checkpoint may have copied them to the
    /// database.
    pub floor: u32,
    /// Byte offset at which the valid frames end, or 0 if the WAL header is invalid.
    pub valid_end: u64,
    /// Number of frames from `valid_end` onward that carry the salts in the WAL header, which means that they were
    /// written since SQLite last restarted the WAL. A nonzero count indicates a torn write or corruption.
    pub trailing_frames: u32,
}

/// The result of checking a database file.
#[derive(Debug)]
pub struct DatabaseReport {
    /// Page size in bytes.
    pub page_bytes: u64,
    /// Number of pages, including pages that are only in the WAL.
    pub pages: u64,
    /// Whether the database has Quorlite's system tables and, if it does, the replica state stored in them.
    pub system_tables: SystemTableStatus,
    /// The loads in progress according to the system tables.
    pub loads: Vec<StoredLoad>,
    /// The problems found, up to `PROBLEMS_MAX`.
    pub problems: Vec<IntegrityProblem>,
}

/// A problem that the integrity check found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IntegrityProblem {
    /// File offset of the affected page, or `None` if SQLite's message names no page.
    pub offset: Option<u64>,
    /// SQLite's message.
    pub message: String,
}

/// Lists the contents of the `db` directory in `data_dir`.
///
/// # Errors
///
/// [`Error::UnrecognizedFile`] if a file is corrupt or was not created by Quorlite.
pub fn inspect_dir(data_dir: &Path) -> Result<DirectoryReport, Error> {
    let (current, leftovers) = GenerationStore::inspect(data_dir)?;
    let Some(current) = current else {
        return Ok(DirectoryReport::default());
    };
    let mut report = DirectoryReport {
        current: Some((current.number(), current.database())),
        leftovers,
        loads: Vec::new(),
    };
    let db_dir = current.db_dir();
    let what = || format!("list {}", db_dir.display());
    for entry in fs::read_dir(db_dir).map_err(Error::io(what()))? {
        let entry = entry.map_err(Error::io(what()))?;
        let (name, path) = (entry.file_name(), entry.path());
        let name = name.to_string_lossy();
        if let Some(id) = load::parse_load_id(&name) {
            let bytes = entry.metadata().map_err(Error::io(what()))?.len();
            report.loads.push(LoadFile { id, path, bytes });
        } else if name.starts_with(disk::SCRATCH_PREFIX) || name.ends_with(".new") {
            report.leftovers.push(path);
        }
    }
    report.leftovers.sort();
    report.loads.sort_by_key(|load| load.id);
    Ok(report)
}

/// Scans the WAL of `database`. Returns `None` if there is no WAL and the WAL floor does not require one.
///
/// # Errors
///
/// [`Error::CorruptFile`] if frames below the WAL floor are missing or the floor file is corrupt, and
/// [`Error::UnrecognizedFile`] if a newer version wrote the floor file.
pub fn inspect_wal(database: &Path) -> Result<Option<WalReport>, Error> {
    wal::verify_floor(database)?;
    let path = disk::sidecar_path(database, "-wal");
    let read_error = || Error::io(format!("read {}", path.display()));
    let bytes = match fs::metadata(&path) {
        Ok(metadata) => metadata.len(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(read_error()(error)),
    };
    let Some(mut frames) = WalFrameReader::open(&path).map_err(read_error())? else {
        // The WAL header is invalid, so SQLite would ignore the whole file.
        return Ok(Some(WalReport {
            path,
            bytes,
            frames: 0,
            committed: 0,
            floor: 0,
            valid_end: 0,
            trailing_frames: 0,
        }));
    };
    let floor = wal::read_floor(&disk::sidecar_path(database, wal::FLOOR_SUFFIX))?;
    let floor = floor.filter(|floor| floor.salts == frames.salts());
    let count = frames.read_valid_frames(u32::MAX).map_err(read_error())?;
    Ok(Some(WalReport {
        bytes,
        frames: count,
        committed: frames.committed_frames(),
        floor: floor.map_or(0, |floor| floor.frames),
        valid_end: frames.offset(),
        trailing_frames: frames.count_trailing_frames().map_err(read_error())?,
        path,
    }))
}

/// Runs the integrity check on the database at `path` and reads its system tables, calling `on_progress` periodically.
/// The database must not be open. A missing file counts as an empty database.
///
/// This never modifies a file. The database is opened in exclusive locking mode, so SQLite keeps the WAL index in
/// memory, and every write is rejected before it reaches the disk. A database without a WAL is opened as immutable.
///
/// # Errors
///
/// Fails only if the check cannot run. Corruption is reported in the result.
pub fn inspect_database(path: &Path, on_progress: impl FnMut() + Send + 'static) -> Result<DatabaseReport, Error> {
    let empty_report = |problems| DatabaseReport {
        page_bytes: 0,
        pages: 0,
        system_tables: SystemTableStatus::Empty,
        loads: Vec::new(),
        problems,
    };
    if !path.exists() {
        return Ok(empty_report(Vec::new()));
    }
    let dir = path.parent().unwrap_or(path).to_owned();
    disk::install_faults(&dir, Arc::new(RejectWrites));
    disk::clear_failure();
    let report = inspect_read_only(path, on_progress);
    disk::remove_faults(&dir);
    match report {
        Err(error) if error.is_corruption() => Ok(empty_report(vec![parse_problem(&error_cause(&error), 0)])),
        report => report,
    }
}

fn inspect_read_only(path: &Path, mut on_progress: impl FnMut() + Send + 'static) -> Result<DatabaseReport, Error> {
    let mut connection = open_read_only(path)?;
    connection::use_placeholder_collations(&connection);
    connection
        .progress_handler(
            STEPS_PER_PROGRESS_CALLBACK,
            Some(move || {
                on_progress();
                false
            }),
        )
        .map_err(Error::sqlite("install the progress handler"))?;
    let query_number = |sql: &str| connection.query_row(sql, [], |row| row.get::<_, i64>(0));
    let page_bytes = query_number("PRAGMA page_size").map_err(Error::sqlite("read the page size"))?;
    let page_bytes = u64::try_from(page_bytes).unwrap_or(0);
    let pages = query_number("PRAGMA page_count").map_err(Error::sqlite("read the page count"))?;
    // Skip CHECK constraints. A row that violates one does not indicate corruption, because a user may have stored the
    // row deliberately.
    open::set_pragma(&connection, "ignore_check_constraints", "ON")?;
    let mut problems = find_problems(&connection, page_bytes)?;
    let (found, loads) =
        match system_tables::read_status(&connection).and_then(|found| Ok((found, read_stored_loads(&connection)?))) {
            Err(error) if error.is_corruption() => {
                let problem = parse_problem(&error_cause(&error), page_bytes);
                if !problems.contains(&problem) {
                    problems.push(problem);
                }
                (SystemTableStatus::Empty, Vec::new())
            }
            read => read?,
        };
    Ok(DatabaseReport {
        page_bytes,
        pages: u64::try_from(pages).unwrap_or(0),
        system_tables: found,
        loads,
        problems,
    })
}

fn open_read_only(path: &Path) -> Result<Connection, Error> {
    if disk::sidecar_path(path, "-wal").exists() {
        return open::open_private(path, &DatabaseOptions::default());
    }
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX | OpenFlags::SQLITE_OPEN_URI;
    let vfs = vfs::ensure_registered(path, vfs::VfsClock::Wall)?;
    Connection::open_with_flags_and_vfs(immutable_uri(path), flags, vfs.as_c_str())
        .map_err(Error::sqlite("open a database"))
}

/// Returns the URI that opens the database at `path` as an immutable file.
fn immutable_uri(path: &Path) -> OsString {
    let mut name = b"file:".to_vec();
    for byte in path.as_os_str().as_bytes() {
        match byte {
            b'%' | b'?' | b'#' => name.extend(format!("%{byte:02x}").bytes()),
            byte => name.push(*byte),
        }
    }
    name.extend(b"?immutable=1");
    OsString::from_vec(name)
}

fn find_problems(connection: &Connection, page_bytes: u64) -> Result<Vec<IntegrityProblem>, Error> {
    let report = check_integrity(connection, CheckDepth::Indexes, PROBLEMS_MAX);
    match report.map_err(Error::sqlite("check database integrity")) {
        Err(error) if error.is_corruption() => Ok(vec![parse_problem(&error_cause(&error), page_bytes)]),
        Err(error) => Err(error),
        Ok(report) => {
            // One message can describe several problems, one per line.
            let found = report.corruption.iter().chain(&report.virtual_table_problems);
            let lines = found.flat_map(|found| found.lines());
            Ok(lines.map(|line| parse_problem(line, page_bytes)).collect())
        }
    }
}

fn read_stored_loads(connection: &Connection) -> Result<Vec<StoredLoad>, Error> {
    let table_count = connection
        .query_row(
            "SELECT count(*) FROM sqlite_schema WHERE name='sqlite_quorlite_loads'",
            [],
            |row| row.get::<_, i64>(0),
        )
        .map_err(Error::sqlite("read the schema"))?;
    if table_count == 0 {
        return Ok(Vec::new());
    }
    load::read_loads(connection)
}

/// Converts an error message from SQLite into an [`IntegrityProblem`]. If the message mentions a page number (counted
/// from 1), the result includes the file offset of that page.
fn parse_problem(text: &str, page_bytes: u64) -> IntegrityProblem {
    let lower = text.to_ascii_lowercase();
    let page = lower.split_once("page ").and_then(|(_, rest)| {
        let digits = rest.split(|character: char| !character.is_ascii_digit()).next()?;
        digits.parse::<u64>().ok()?.checked_sub(1)
    });
    IntegrityProblem {
        offset: page.and_then(|page| page.checked_mul(page_bytes)),
        message: text.to_owned(),
    }
}

/// Returns SQLite's own message, without the name of the failed operation, if `error` came from SQLite. Returns the
/// full message of any other error.
fn error_cause(error: &Error) -> String {
    match error {
        Error::Sqlite { source, .. } => error::sqlite_message(source),
        other => other.to_string(),
    }
}

/// A fault injector that makes every write, truncation and deletion fail, so that an inspection cannot modify the
/// database.
struct RejectWrites;

impl FileFaults for RejectWrites {
    fn on_write(&self, _path: &Path, _offset: u64, _data: &[u8]) -> FaultAction {
        FaultAction::Fail
    }

    fn on_truncate(&self, _path: &Path, _size: u64) -> FaultAction {
        FaultAction::Fail
    }

    fn on_delete(&self, _path: &Path) -> FaultAction {
        FaultAction::Fail
    }
}

/// Query for the quoted table names, which are needed to check one table at a time.
const SELECT_QUOTED_TABLE_NAMES: &str =
    "SELECT quote(name) FROM sqlite_schema WHERE type='table' AND rootpage>0 ORDER BY name";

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
    /// Number of reported problems that are not corruption.
    ignored_count: usize,
}

/// Runs SQLite's integrity check and separates corruption from harmless problems. Stops after `corruption_max` reports
/// of corruption.
///
/// An intact file can contain rows that its current schema would reject, such as NULL in a column that later became NOT
/// NULL, or numbers in a column that became TEXT. SQLite reports these as problems. The file can also need a collation,
/// tokenizer or function that only its original application provides, which makes the whole check fail.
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
///   replica, and `INSERT INTO t(t) VALUES('rebuild')` repairs it.
///
/// # Errors
///
/// Fails on a disk error, an interrupt, or corruption that prevents the check from running.
pub(crate) fn check_integrity(
    connection: &Connection,
    depth: CheckDepth,
    corruption_max: usize,
) -> rusqlite::Result<IntegrityReport> {
    let (pragma, ignored_suffixes) = match depth {
        CheckDepth::Indexes => ("integrity_check", list_ignored_message_suffixes(connection)?),
        CheckDepth::Pages => ("quick_check", Vec::new()),
    };
    let check = IntegrityCheck {
        connection,
        pragma,
        ignored_suffixes,
        corruption_max,
    };
    let error = match check.check_whole_database() {
        Err(error) if is_unsupported(&error) => error,
        report => return report,
    };
    // The whole-database check fails if even one table needs an unavailable feature, such as a custom tokenizer. Fall
    // back to checking the tables one by one, and skip such tables.
    let mut tables = connection.prepare(SELECT_QUOTED_TABLE_NAMES)?;
    let tables: Vec<String> = tables.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
    let mut report = IntegrityReport {
        skip_reason: Some(error::sqlite_message(&error)),
        ..IntegrityReport::default()
    };
    for table in tables {
        match check.run_pragma(&table) {
            Err(error) if is_unsupported(&error) => {}
            result => report.corruption.extend(result?.corruption),
        }
    }
    report.corruption.truncate(corruption_max);
    Ok(report)
}

/// Returns the suffixes that identify integrity check messages about an index with an unknown collation. SQLite cannot
/// search such an index, so these messages do not indicate corruption.
fn list_ignored_message_suffixes(connection: &Connection) -> rusqlite::Result<Vec<String>> {
    // Preparing the check resolves every collation, which registers a placeholder for each unknown collation. An error
    // can be ignored here, because the check itself will then fail too.
    drop(connection.prepare("PRAGMA integrity_check"));
    let mut suffixes = Vec::new();
    for collation in connection::placeholder_collations(connection)? {
        let mut statement = connection.prepare(SELECT_INDEXES_WITH_COLLATION)?;
        let mut rows = statement.query([collation])?;
        while let Some(row) = rows.next()? {
            let (index, table): (String, String) = (row.get(0)?, row.get(1)?);
            suffixes.push(format!(" index {index}"));
            suffixes.push(format!("row not in PRIMARY KEY order for {table}"));
        }
    }
    Ok(suffixes)
}

/// Returns whether `error` is the generic `SQLITE_ERROR`, which SQLite returns when a collation, tokenizer, module or
/// function is unavailable. Such an error does not mean that the file is corrupt.
fn is_unsupported(error: &rusqlite::Error) -> bool {
    error.sqlite_error_code() == Some(ErrorCode::Unknown)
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

impl IntegrityCheck<'_> {
    /// Checks the whole database.
    fn check_whole_database(&self) -> rusqlite::Result<IntegrityReport> {
        let limit = self.corruption_max.max(PROBLEM_LIMIT_MIN);
        let report = self.run_pragma(&limit.to_string())?;
        if report.ignored_count == 0 || report.corruption.len() + report.ignored_count < limit {
            return Ok(report);
        }
        // SQLite stopped at its problem limit, and some of the reported problems were harmless. SQLite reports page
        // problems first, but it may have stopped before finding index problems, so run the check again without a
        // limit.
        self.run_pragma(&i32::MAX.to_string())
    }

    /// Runs the PRAGMA with `argument`, which is a table name or a problem limit.
    fn run_pragma(&self, argument: &str) -> rusqlite::Result<IntegrityReport> {
        let mut statement = self
            .connection
            .prepare(&format!("PRAGMA {}({argument})", self.pragma))?;
        let mut rows = statement.query([])?;
        let mut report = IntegrityReport::default();
        while report.corruption.len() < self.corruption_max
            && let Some(row) = rows.next()?
        {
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
        Ok(report)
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
        "fts5: corrupt",
        "malformed inverted index for FTS",
        "unable to validate the inverted index for FTS",
        "In RTree ",
    ];
    prefixes.iter().any(|prefix| problem.starts_with(prefix))
}

/// Returns whether `problem` is about a value rather than about corruption. Either the value violates its column's
/// current definition, or an older SQLite version rounded the value differently.
///
/// Source: the messages in SQLite's `pragma.c`.
fn is_value_problem(problem: &str) -> bool {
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

impl DatabaseWriter {
    /// Rebuilds all indexes, and commits durably if the database then passes the integrity check. Blocks until done.
    ///
    /// # Errors
    ///
    /// [`Error::CorruptDatabase`] if corruption remains, or [`Error::Sqlite`]. The database is then unchanged, and the
    /// writer must not be used again.
    pub fn rebuild_indexes(&mut self) -> Result<(), Error> {
        self.begin()?;
        let rebuilt = self.without_authorizer(|connection| {
            reindex_all(connection)?;
            check_integrity(connection, CheckDepth::Indexes, 1)
        });
        let report = rebuilt.map_err(Error::sqlite("rebuild the indexes"))?;
        let failed = |message| Error::CorruptDatabase {
            what: "rebuild the indexes".to_owned(),
            message,
        };
        if let Some(problem) = report.corruption.into_iter().next() {
            return Err(failed(problem));
        }
        self.commit()?.map_err(|error| failed(error.message))?;
        self.make_durable().map(drop)
    }
}

/// Rebuilds every index whose collation is available.
fn reindex_all(connection: &Connection) -> rusqlite::Result<()> {
    let mut indexes = connection.prepare(SELECT_QUOTED_INDEX_NAMES)?;
    let indexes: Vec<String> = indexes.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
    for index in indexes {
        match connection.execute_batch(&format!("REINDEX main.{index}")) {
            // The index needs a collation that only the application that created the database provides. Skip the index:
            // SQLite rejects all writes to it, so Quorlite has never modified it.
            Err(error) if is_unsupported(&error) => {}
            rebuilt => rebuilt?,
        }
    }
    Ok(())
}
