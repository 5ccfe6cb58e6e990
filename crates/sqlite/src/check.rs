//! Inspects the files of a stopped node without modifying them.
//!
//! ```text
//!  quorlited check ─┬─► inspect_dir        the current generation and leftover files
//!                   ├─► inspect_wal        valid frames, compared with the WAL floor
//!                   ├─► inspect_checksums  the pages, compared with their checksums
//!                   └─► inspect_database   the replica state and the integrity check
//! ```

use std::fs::File;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rusqlite::Connection;

use crate::connection::open;
use crate::durability::checksums::{RebuildReason, find_state_page};
use crate::durability::database_file::{DatabaseFile, WalContent};
use crate::durability::wal_link::CopiedPages;
use crate::durability::wal_validation;
use crate::error::Error;
use crate::ffi::{connection, vfs};
use crate::integrity::pages::{
    CheckDepth, FULL_TEXT_REPAIR_HINT, STEPS_PER_PROGRESS_CALLBACK, check_integrity, is_fts5_corruption,
};
use crate::storage::checksums::describe_corrupt_page;
use crate::storage::checksums::file::{PageCheck, SumAccess, SumFile};
use crate::storage::generations::GenerationStore;
use crate::storage::wal::WalFrameReader;
use crate::storage::{disk, wal};
use crate::system_tables::SystemTableStatus;
use crate::transfer::staging;
use crate::write::system_rows::StoredLoad;
use crate::{error, system_tables};

#[cfg(test)]
mod tests {
    mod foreign_files;
    mod inspect;
}

/// Maximum number of problems that [`inspect_database`] collects. A longer list would not be more useful.
const PROBLEMS_MAX: usize = 100;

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

/// The result of comparing a database file with its page checksums.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChecksumReport {
    /// The next startup computes the checksums from the file, so they prove nothing.
    WillRebuild {
        /// Why the checksums must be rebuilt.
        reason: RebuildReason,
        /// The pages that match neither their checksums nor a WAL frame. A sole voter does not accept them.
        problems: Vec<IntegrityProblem>,
    },
    /// Every page that the WAL does not replace has been compared.
    Compared {
        /// Number of pages that match their checksums.
        matching_count: u64,
        /// Number of pages whose checksum is missing or invalid.
        unverified_count: u64,
        /// The corrupt pages, up to `PROBLEMS_MAX`.
        problems: Vec<IntegrityProblem>,
    },
}

/// A problem that the integrity check or a page checksum found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IntegrityProblem {
    /// File offset of the affected page, or `None` if SQLite's message names no page.
    pub offset: Option<u64>,
    /// Describes the problem.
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
        let name = entry.file_name();
        let path = entry.path();
        let name = name.to_string_lossy();
        if let Some(id) = staging::parse_load_id(&name) {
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

/// Scans the WAL of `database`. Returns `None` if there is no WAL and the WAL floor does not require one. The WAL floor
/// is the recorded number of frames that must be valid, because a checkpoint may have copied them to the database.
///
/// # Errors
///
/// [`Error::CorruptFile`] if frames below the WAL floor are missing or the floor file is corrupt, and
/// [`Error::UnrecognizedFile`] if a newer version wrote the floor file.
pub fn inspect_wal(database: &Path) -> Result<Option<WalReport>, Error> {
    wal_validation::verify_floor(database, wal::FileAccess::Exclusive)?;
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
    let floor = wal::read_floor(&wal::floor_path(database))?;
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

/// Checks that SQLite can read the schema of the database at `path`, ignoring the page checksums. The database must not
/// be open. This never modifies a file.
pub fn inspect_schema(path: &Path) -> Result<(), Error> {
    find_state_page(&open_read_only(path)?).map(drop)
}

/// Compares the pages of the existing database at `path` with their checksums, calling `on_progress` periodically. The
/// database must not be open. This never modifies a file.
///
/// # Errors
///
/// Fails only if the check cannot run. Corruption is reported in the result.
pub fn inspect_checksums(path: &Path, mut on_progress: impl FnMut()) -> Result<ChecksumReport, Error> {
    let sums = SumFile::open(path, SumAccess::ReadOnly)?;
    let wal = WalContent::read(path)?;
    let state_page = match open_read_only(path).and_then(|connection| find_state_page(&connection)) {
        Err(error) if error.is_unreadable() => None,
        found => found?,
    };
    // That rebuild keeps the valid sums.
    let rebuild =
        RebuildReason::find(sums.as_ref(), &wal, state_page).filter(|reason| *reason != RebuildReason::SumsIncomplete);
    let Some(sums) = sums.filter(|_| rebuild != Some(RebuildReason::SumsUnusable)) else {
        return Ok(ChecksumReport::WillRebuild {
            reason: rebuild.unwrap_or(RebuildReason::SumsUnusable),
            problems: Vec::new(),
        });
    };
    let copied = rebuild.map(|_| CopiedPages::read(path)).transpose()?;
    let page_bytes = sums.header().page_bytes;
    let content = File::open(path).map_err(Error::io(format!("open {}", path.display())))?;
    let file = DatabaseFile::through_file(&content, path, page_bytes)?;
    let pages_in_wal = wal.frames.collect_pages(1..=wal.committed_frames);
    let page_count = match rebuild {
        Some(_) => file.page_count(),
        // The sums also cover the pages that a truncated file has lost.
        None => wal.page_count.unwrap_or(file.page_count().max(sums.count_pages()?)),
    };
    let (mut matching_count, mut unverified_count, mut problems) = (0, 0, Vec::new());
    let mut content = vec![0; page_bytes];
    for page in (1..=page_count).filter(|page| !pages_in_wal.contains(*page)) {
        on_progress();
        file.read(page, &mut content)?;
        let sum = sums.read_cached(page).map_err(Error::io("read the page checksums"))?;
        match sum.check(page, &content) {
            PageCheck::Matches => matching_count += 1,
            PageCheck::HasNoSum => unverified_count += 1,
            PageCheck::Differs if copied.as_ref().is_some_and(|copied| copied.contains(page, &content)) => {}
            PageCheck::Differs if problems.len() < PROBLEMS_MAX => {
                problems.push(parse_problem(&describe_corrupt_page(page), page_bytes as u64));
            }
            PageCheck::Differs => {}
        }
    }
    if let Some(reason) = rebuild {
        return Ok(ChecksumReport::WillRebuild { reason, problems });
    }
    Ok(ChecksumReport::Compared {
        matching_count,
        unverified_count,
        problems,
    })
}

/// Runs the integrity check on the database at `path` and reads its system tables, calling `on_progress` periodically.
/// The database must not be open. A missing file counts as an empty database.
///
/// This never modifies a file. The database is opened in exclusive locking mode, so SQLite keeps the WAL index in
/// memory, and no file is opened with write access. A database without a WAL is opened as immutable.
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
    disk::clear_failure();
    match inspect_read_only(path, on_progress) {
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
        return open::open_for_inspection(path);
    }
    open::open_immutable(path, &vfs::ensure_read_only_registered(path)?)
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
            let to_problem = |line| {
                let mut problem = parse_problem(line, page_bytes);
                if is_fts5_corruption(line) {
                    problem.message = format!("{}; {FULL_TEXT_REPAIR_HINT}", problem.message);
                }
                problem
            };
            Ok(lines.map(to_problem).collect())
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
    staging::read_loads(connection)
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
