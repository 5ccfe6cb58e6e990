//! Checks the data directory of a stopped node (`quorlited check`). Verifies that each file is intact, and that the
//! files are consistent with each other.
//!
//! ```text
//!  lock ─► identity ─► log ─► generation pointer ─► quarantine ─► WAL ─► checksums ─► database ─► leftovers ─►
//!  consistency
//! ```
//!
//! The check reads the files with the same code as a normal startup, but does not modify them. It reports corruption
//! where startup would fail, and a note where startup would truncate, discard or refetch data. For example, an
//! incomplete write at the end of the log is only a note.
//!
//! Only [`accept_database`] and [`rebuild_indexes`] modify any files.

use std::io;
use std::path::Path;
use std::sync::Arc;

use protocol::Position;
use raft_log::recovery::{CheckedSegment, LogCheckItem, LogCheckReport};
use raft_log::{FsDisk, LogRecord};
use sqlite::check::{ChecksumReport, LoadFile};
use sqlite::system_tables::{ReplicaState, SystemTableStatus};
use sqlite::write::maintenance;
use sqlite::{DatabaseOptions, DatabaseWriter, Generation, GenerationStore, StoredLoad, check};

use crate::error::{DataDirError, Error};
use crate::health::corruption::{KnownCorruption, describe_checksum_failure};
use crate::health::placeholder::is_placeholder;
use crate::health::quarantine::Quarantine;
use crate::last_copy::LastCopyFile;
use crate::member::NodeId;
use crate::raft::codec;
use crate::raft::state_machine::decode_apply_entry;
use crate::recovery;
use crate::recovery::identity::{DirectoryLock, NodeIdentity};
use crate::recovery::{LogAndDatabase, identity, invalid_data_dir};

/// The log's subdirectory in the data directory.
const LOG_DIR: &str = "log";

/// Maximum number of undecodable entries to report individually.
const UNDECODABLE_ENTRIES_MAX: usize = 10;

const REJOIN_HINT: &str = "check the disk, then move the data directory to a safe place and rejoin the node with an empty one; for a \
     single-node cluster, start with an empty data directory and load a backup";
const REBUILD_INDEXES_HINT: &str = "no action is needed if other nodes are intact and not blocked, because this node \
     resyncs when a write encounters the corruption; for a single-node cluster, run `quorlited check --reindex` to \
     rebuild corrupt indexes (see docs/operations/disaster-recovery.md); a full-text index needs INSERT INTO t(t) \
     VALUES('rebuild') instead";
const CORRUPT_PAGE_HINT: &str = "no action is needed if other nodes are intact and not blocked, because this node \
     resyncs when it reads the page; for a single-node cluster, restore a backup, or copy the data directory and run \
     `quorlited check --accept` to accept the file with whatever the corrupt pages contain (see \
     docs/operations/disaster-recovery.md)";
const RESTORE_LOG_HINT: &str =
    "restore this node's own log, or move the data directory to a safe place and rejoin the node with an empty one";
const RESTORE_IDENTITY_HINT: &str =
    "restore the file from a copy, or move the data directory elsewhere and rejoin the node with an empty one";
const RESTORE_LOG_AND_DATABASE_HINT: &str = "restore the log and the database from the same point in time, or move the data directory to a safe place and \
     rejoin the node with an empty one";

/// The component of the data directory that a finding refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckedComponent {
    /// The lock file, which shows whether a process is using the directory.
    Lock,
    /// The node's identity file.
    Identity,
    /// The file that binds the node to one cluster during bootstrap.
    BootstrapReservation,
    /// The log's segments, records and vote.
    Log,
    /// The file that names the current database generation, i.e. the numbered directory that contains the database in
    /// use.
    Pointer,
    /// The file that marks the current database as corrupt or diverged.
    Quarantine,
    /// The file that records a stop that protects the last copy of a write.
    LastCopy,
    /// SQLite's WAL, which contains changes that have not been checkpointed yet.
    Wal,
    /// The checksums of the database file's pages.
    Checksums,
    /// The database file.
    Database,
    /// The consistency of the log with the database. Both must come from the same node and the same point in time.
    Consistency,
    /// Files that were left behind by an interrupted operation. The next startup removes them, or completes them from
    /// the log.
    Leftovers,
}

impl CheckedComponent {
    /// Returns the component's name as it appears in the output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Lock => "lock",
            Self::Identity => "identity",
            Self::BootstrapReservation => "bootstrap",
            Self::Log => "log",
            Self::Pointer => "pointer",
            Self::Quarantine => "quarantine",
            Self::LastCopy => "last-copy",
            Self::Wal => "wal",
            Self::Checksums => "checksums",
            Self::Database => "database",
            Self::Consistency => "consistency",
            Self::Leftovers => "leftovers",
        }
    }
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckSeverity {
    /// The component is intact.
    Intact,
    /// The finding is not corruption, e.g. a state that a crash can cause and that the next startup repairs.
    Note,
    /// The component is corrupt, and the node must not start with it.
    Corrupt,
}

/// The result of one step of the check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckFinding {
    /// The component that was checked.
    pub component: CheckedComponent,
    /// The severity of the finding.
    pub severity: CheckSeverity,
    /// A description of what was found.
    pub text: String,
    /// The path of the affected file.
    pub file: Option<String>,
    /// The file offset at which the corruption begins.
    pub offset: Option<u64>,
    /// How to recover from the corruption.
    pub remedy: Option<String>,
}

impl CheckFinding {
    /// Creates a finding without a file or a remedy. This is public because some components are checked outside this
    /// crate.
    pub fn new(component: CheckedComponent, severity: CheckSeverity, text: impl Into<String>) -> Self {
        Self {
            component,
            severity,
            text: text.into(),
            file: None,
            offset: None,
            remedy: None,
        }
    }

    /// Sets the affected file.
    #[must_use]
    pub fn with_file(self, path: &Path) -> Self {
        Self {
            file: Some(path.display().to_string()),
            ..self
        }
    }

    /// Sets the affected file and the offset within it.
    #[must_use]
    pub fn with_offset(self, path: &Path, offset: u64) -> Self {
        Self {
            offset: Some(offset),
            ..self.with_file(path)
        }
    }
}

/// Receives the findings and progress of a check. Only called from the thread that runs the check.
pub trait CheckListener: Send + Sync + 'static {
    /// Receives the result of one step.
    fn on_finding(&self, finding: CheckFinding);
    /// Reports that the check is still running. `what` describes the current step. Called frequently.
    fn on_progress(&self, what: &str);
}

/// Checks the data directory `dir` of a stopped node. Locks the directory, so that no node can start during the check.
///
/// Blocks until all files have been read.
///
/// # Errors
///
/// Corruption is reported to `listener` rather than returned. Returns [`DataDirError::Locked`] if a node is running,
/// and [`DataDirError::Invalid`] if the directory is empty, belongs to another system or was written by an incompatible
/// release. Other errors mean that the disk could not be read.
pub fn check(dir: &Path, listener: Arc<dyn CheckListener>) -> Result<(), Error> {
    if !dir.is_dir() {
        return Err(invalid_data_dir(dir, "does not exist or is not a directory"));
    }
    identity::reject_incompatible_dir(dir)?;
    let lock = identity::lock_existing_data_dir(dir)?;
    let identity = match identity::read(dir) {
        Ok(None) => return Err(invalid_data_dir(dir, "does not contain any node data")),
        Ok(identity) => identity,
        Err(Error::DataDir(DataDirError::Invalid { path, what })) => {
            let finding = corrupt_finding(CheckedComponent::Identity, what, RESTORE_IDENTITY_HINT);
            listener.on_finding(finding.with_offset(&path, 0));
            None
        }
        Err(error) => return Err(error),
    };
    let lock_status = match lock {
        Some(_) => "not in use by any process",
        None => "no lock file: no node has ever started here",
    };
    listener.on_finding(intact_finding(CheckedComponent::Lock, lock_status));
    let id = identity.as_ref().map(NodeIdentity::id);
    if let Some(id) = id {
        listener.on_finding(intact_finding(CheckedComponent::Identity, format!("node {id}")));
    }
    check_last_copy(dir, listener.as_ref())?;
    let salt = identity.map(|identity| identity.salt);
    let log = check_log(dir, salt, listener.as_ref())?;
    let state = check_database(dir, &listener)?;
    check_consistency(dir, id, &log, state.as_ref(), listener.as_ref())
}

/// Rebuilds all indexes of the database in `dir` from their tables, and keeps the result only if the database is then
/// intact. The node must be stopped.
///
/// Blocks until all indexes have been rebuilt and checked.
///
/// # Errors
///
/// Returns [`Error::Sqlite`], without changing anything, if the database cannot be opened or has other corruption. See
/// [`check()`] for the other errors.
pub fn rebuild_indexes(dir: &Path) -> Result<(), Error> {
    let (_lock, current) = open_for_repair(dir)?;
    KnownCorruption::open(dir, &current)?;
    let mut writer = DatabaseWriter::open(&current.database(), &DatabaseOptions::default())?;
    Ok(maintenance::rebuild_indexes(&mut writer)?)
}

/// Accepts the database file in `dir` as it is: computes all page checksums again, forgets the corrupt pages, marks the
/// database as unconfirmed, and ends its quarantine. The node must be stopped.
///
/// Blocks until the whole file has been read.
///
/// # Errors
///
/// Returns [`Error::Sqlite`] if the database cannot be opened even without its checksums. See [`check()`] for the other
/// errors.
pub fn accept_database(dir: &Path) -> Result<(), Error> {
    let (_lock, current) = open_for_repair(dir)?;
    if is_placeholder(&current)? {
        let what = "has only an empty placeholder for its lost database; use another node, or restore a backup";
        return Err(invalid_data_dir(dir, what));
    }
    let path = current.database();
    // Keep the checksums of a file that is unusable anyway, because they show which pages are corrupt.
    check::inspect_wal(&path)?;
    check::inspect_schema(&path)?;
    sqlite::remove_checksums(&path)?;
    KnownCorruption::forget_corrupt_pages(dir)?;
    DatabaseWriter::open(&path, &DatabaseOptions::default())?;
    if current.checksums().is_unchecked() {
        return Err(invalid_data_dir(dir, "has no disk space for the page checksums"));
    }
    Quarantine::end_offline(dir)
}

/// Locks the data directory `dir`, and returns its current database, with page checksums.
fn open_for_repair(dir: &Path) -> Result<(Option<DirectoryLock>, Generation), Error> {
    identity::reject_incompatible_dir(dir)?;
    let lock = identity::lock_existing_data_dir(dir)?;
    if !check::inspect_dir(dir)?.current.is_some_and(|(_, path)| path.exists()) {
        return Err(invalid_data_dir(dir, "does not contain a database"));
    }
    Ok((lock, GenerationStore::open(dir)?.current().clone()))
}

/// The properties of the log that the database must be consistent with.
struct CheckedLog {
    purged: Option<Position>,
    last: Option<Position>,
    /// The term of the stored vote, 0 if there is no vote, or `None` if the vote cannot be decoded.
    vote_term: Option<u64>,
    /// The position of the first record in each term.
    terms: Vec<Position>,
    is_intact: bool,
}

impl CheckedLog {
    /// Returns the term of the record at `index`.
    fn term_at(&self, index: u64) -> Option<u64> {
        if let Some(purged) = self.purged.filter(|purged| purged.index == index) {
            return Some(purged.term);
        }
        self.last.filter(|last| index <= last.index)?;
        let mut runs = self.terms.iter().rev();
        runs.find(|run| run.index <= index).map(|run| run.term)
    }
}

/// Checks the log in `dir`. `salt` is the value that this node writes into its log segments to mark them as its own, or
/// `None` if the identity file is unreadable.
fn check_log(dir: &Path, salt: Option<u64>, listener: &dyn CheckListener) -> Result<CheckedLog, Error> {
    let log_dir = dir.join(LOG_DIR);
    if !log_dir.is_dir() {
        listener.on_finding(note_finding(CheckedComponent::Log, "there is no log yet").with_file(&log_dir));
        return Ok(CheckedLog {
            purged: None,
            last: None,
            vote_term: Some(0),
            terms: Vec::new(),
            is_intact: true,
        });
    }
    let disk = FsDisk::read_only(&log_dir);
    let mut findings = Vec::new();
    let checked = raft_log::recovery::check(&disk, &mut |item| match item {
        LogCheckItem::Segment(segment) => {
            listener.on_finding(segment_finding(segment));
            findings.extend(
                salt.filter(|salt| *salt != segment.salt)
                    .map(|salt| wrong_salt_finding(segment, salt)),
            );
        }
        LogCheckItem::Record(file, offset, record) => {
            listener.on_progress("reading log entries");
            if findings.len() < UNDECODABLE_ENTRIES_MAX {
                findings.extend(check_record(file, offset, record));
            }
        }
    })?;
    findings.extend(checked.corruption.iter().map(log_error_finding));
    findings.extend(check_term_order(&checked.terms));
    let vote_term = check_vote(&checked, &mut findings);
    for torn in &checked.torn_tails {
        let text = format!(
            "incomplete write at the end of the log ({} unacknowledged records); it will be truncated at the next \
             startup",
            torn.frames
        );
        listener.on_finding(note_finding(CheckedComponent::Log, text).with_offset(Path::new(&torn.file), torn.offset));
    }
    for name in &checked.spare_segments {
        listener.on_finding(
            intact_finding(CheckedComponent::Log, "recycled segment, kept for reuse").with_file(&log_dir.join(name)),
        );
    }
    let last = checked.last.or(checked.purged);
    let at = |position: Option<Position>| position.map_or("none".to_owned(), |at| at.index.to_string());
    let text = format!(
        "{} segments; last purged index: {}, last term: {}, last index: {}, commit index: {}, term of the last vote: {}",
        checked.segments.len(),
        at(checked.purged),
        last.map_or("none".to_owned(), |at| at.term.to_string()),
        at(last),
        at(checked.committed),
        vote_term.map_or("unknown".to_owned(), |term| term.to_string())
    );
    let is_intact = findings.is_empty();
    if is_intact {
        listener.on_finding(intact_finding(CheckedComponent::Log, text).with_file(&log_dir));
    }
    findings.into_iter().for_each(|finding| listener.on_finding(finding));
    Ok(CheckedLog {
        purged: checked.purged,
        last: checked.last,
        vote_term,
        terms: checked.terms,
        is_intact,
    })
}

fn segment_finding(segment: &CheckedSegment) -> CheckFinding {
    let records = match segment.records {
        Some((first, last)) => format!("records {first} to {last}"),
        None => "no records".to_owned(),
    };
    intact_finding(CheckedComponent::Log, format!("{} bytes, {records}", segment.bytes))
        .with_file(Path::new(&segment.file))
}

fn wrong_salt_finding(segment: &CheckedSegment, salt: u64) -> CheckFinding {
    let writer = NodeId(segment.salt);
    let own = NodeId(salt);
    let text = format!("written by node {writer}, but this is node {own}");
    corrupt_finding(CheckedComponent::Log, text, RESTORE_LOG_HINT).with_offset(Path::new(&segment.file), 0)
}

fn check_record(file: &str, offset: u64, record: &LogRecord) -> Option<CheckFinding> {
    let error = decode_apply_entry(record.position, record.bytes.clone()).err()?;
    Some(
        corrupt_finding(CheckedComponent::Log, error.to_string(), raft_log::CORRUPT_LOG_HINT)
            .with_offset(Path::new(file), offset),
    )
}

fn log_error_finding(error: &raft_log::Error) -> CheckFinding {
    match error {
        raft_log::Error::Corrupt { file, offset, found } => {
            corrupt_finding(CheckedComponent::Log, found.clone(), raft_log::CORRUPT_LOG_HINT)
                .with_offset(Path::new(file), *offset)
        }
        raft_log::Error::UnsupportedFormat { file, what, remedy, .. } => {
            corrupt_finding(CheckedComponent::Log, format!("file has {what}"), remedy).with_file(Path::new(file))
        }
        raft_log::Error::Io { .. }
        | raft_log::Error::Closed
        | raft_log::Error::Failed { .. }
        | raft_log::Error::OutOfOrder { .. }
        | raft_log::Error::TooLarge { .. } => {
            CheckFinding::new(CheckedComponent::Log, CheckSeverity::Corrupt, error.to_string())
        }
    }
}

/// Returns a finding if the term decreases from one record to the next.
fn check_term_order(terms: &[Position]) -> Option<CheckFinding> {
    let pair = terms.windows(2).find(|pair| pair[1].term < pair[0].term)?;
    let text = format!(
        "record {} follows a record with a higher term ({})",
        pair[1], pair[0].term
    );
    Some(corrupt_finding(CheckedComponent::Log, text, RESTORE_LOG_HINT))
}

/// Returns the term of the vote, or `None` if the vote cannot be decoded. Adds a finding if the vote's term is lower
/// than the last record's term. A crash cannot cause that, because a term's vote is always fsynced before the term's
/// first record is written.
fn check_vote(checked: &LogCheckReport, findings: &mut Vec<CheckFinding>) -> Option<u64> {
    let vote_term = match checked.vote.as_deref().map(codec::decode_vote_term).transpose() {
        Ok(term) => term.unwrap_or(0),
        Err(error) => {
            findings.push(corrupt_finding(
                CheckedComponent::Log,
                error.to_string(),
                RESTORE_LOG_HINT,
            ));
            return None;
        }
    };
    if let Some(last) = checked.last.filter(|last| last.term > vote_term) {
        let text = format!("the last record ({last}) has a higher term than the vote (term {vote_term})");
        findings.push(corrupt_finding(CheckedComponent::Log, text, RESTORE_LOG_HINT));
    }
    Some(vote_term)
}

/// Checks the database and its related files. Returns the state stored in `sqlite_quorlite`, if it is readable.
fn check_database(dir: &Path, listener: &Arc<dyn CheckListener>) -> Result<Option<ReplicaState>, Error> {
    let Some(generations) = report_corruption(check::inspect_dir(dir), CheckedComponent::Pointer, listener.as_ref())?
    else {
        return Ok(None);
    };
    for path in &generations.leftovers {
        let text = "obsolete: the next startup removes this file";
        listener.on_finding(note_finding(CheckedComponent::Leftovers, text).with_file(path));
    }
    let Some((number, path)) = generations.current else {
        listener.on_finding(note_finding(CheckedComponent::Pointer, "there is no database yet"));
        return Ok(None);
    };
    listener.on_finding(intact_finding(
        CheckedComponent::Pointer,
        format!("database generation {number} is the current database"),
    ));
    check_quarantine(dir, number, listener.as_ref())?;
    check_wal(&path, listener.as_ref())?;
    if path.exists() {
        check_checksums(dir, &path, listener.as_ref())?;
    }
    let progress_listener = Arc::clone(listener);
    let report_progress = move || progress_listener.on_progress("running SQLite's integrity check");
    let Some(checked) = report_corruption(
        check::inspect_database(&path, report_progress),
        CheckedComponent::Database,
        listener.as_ref(),
    )?
    else {
        return Ok(None);
    };
    for problem in &checked.problems {
        let finding = corrupt_finding(
            CheckedComponent::Database,
            problem.message.clone(),
            REBUILD_INDEXES_HINT,
        )
        .with_file(&path);
        listener.on_finding(CheckFinding {
            offset: problem.offset,
            ..finding
        });
    }
    let size = format!("{} pages of {} bytes", checked.pages, checked.page_bytes);
    if checked.problems.is_empty() {
        listener.on_finding(
            intact_finding(CheckedComponent::Database, format!("{size}, integrity_check ok")).with_file(&path),
        );
    }
    report_loads(&checked.loads, &generations.loads, listener.as_ref());
    report_system_tables(
        &path,
        checked.system_tables,
        checked.problems.is_empty(),
        listener.as_ref(),
    )
}

/// Reports if the node has stopped to protect the last copy of a write.
fn check_last_copy(dir: &Path, listener: &dyn CheckListener) -> Result<(), Error> {
    let finding = match LastCopyFile::new(dir).read_message() {
        Ok(None) => return Ok(()),
        Ok(Some(message)) => note_finding(
            CheckedComponent::LastCopy,
            format!("the node does not start, because {message}"),
        ),
        Err(Error::DataDir(DataDirError::Invalid { path, what })) => {
            corrupt_finding(CheckedComponent::LastCopy, what, REJOIN_HINT).with_file(&path)
        }
        Err(error) => return Err(error),
    };
    listener.on_finding(finding);
    Ok(())
}

/// Reports what the next startup will do with the quarantine file, given the current generation `number`.
fn check_quarantine(dir: &Path, number: u64, listener: &dyn CheckListener) -> Result<(), Error> {
    let finding = match Quarantine::read_offline(dir) {
        Ok(None) => intact_finding(CheckedComponent::Quarantine, "not in quarantine"),
        Ok(Some((generation, reason))) if generation == number => {
            let text = format!(
                "database generation {number} is quarantined and serves no requests until it has resynced from the \
                 leader: {reason}"
            );
            note_finding(CheckedComponent::Quarantine, text)
        }
        Ok(Some((generation, _))) => {
            let text = format!(
                "the quarantine file refers to database generation {generation}, which has been replaced: the next \
                 startup removes the file"
            );
            note_finding(CheckedComponent::Leftovers, text)
        }
        Err(Error::DataDir(DataDirError::Invalid { path, what })) => {
            corrupt_finding(CheckedComponent::Quarantine, what, REJOIN_HINT).with_file(&path)
        }
        Err(error) => return Err(error),
    };
    listener.on_finding(finding);
    Ok(())
}

fn check_wal(database: &Path, listener: &dyn CheckListener) -> Result<(), Error> {
    let Some(wal) = report_corruption(check::inspect_wal(database), CheckedComponent::Wal, listener)? else {
        return Ok(());
    };
    let Some(wal) = wal else {
        listener.on_finding(intact_finding(
            CheckedComponent::Wal,
            "no WAL file, and none is required",
        ));
        return Ok(());
    };
    let text = format!(
        "{} bytes: frames 1 to {} are valid, {} of them committed; the first {} are required for recovery",
        wal.bytes, wal.frames, wal.committed, wal.floor
    );
    listener.on_finding(intact_finding(CheckedComponent::Wal, text).with_file(&wal.path));
    let uncommitted = wal.frames - wal.committed;
    if uncommitted > 0 || wal.trailing_frames > 0 {
        let text = format!(
            "the WAL ends with {uncommitted} frames of an uncommitted transaction and {} invalid or unverifiable \
             frames, caused by a crash, by writes that Raft had not committed, or by corruption; committed changes \
             will be replayed from the Raft log unless an inconsistency is reported below",
            wal.trailing_frames
        );
        let torn = note_finding(CheckedComponent::Wal, text);
        listener.on_finding(torn.with_offset(&wal.path, wal.valid_end));
    }
    Ok(())
}

fn check_checksums(dir: &Path, database: &Path, listener: &dyn CheckListener) -> Result<(), Error> {
    let component = CheckedComponent::Checksums;
    let inspected = check::inspect_checksums(database, || listener.on_progress("verifying the page checksums"));
    let problems = match report_corruption(inspected, component, listener)? {
        None => Vec::new(),
        Some(ChecksumReport::WillRebuild { reason, problems }) => {
            let text = format!("not fully verified, because {reason}: the next startup rebuilds the checksums");
            listener.on_finding(note_finding(component, text));
            if let Some(text) = describe_known_corruption(dir)? {
                listener.on_finding(corrupt_finding(component, text, CORRUPT_PAGE_HINT).with_file(database));
            }
            problems
        }
        Some(ChecksumReport::Compared {
            matching_count,
            unverified_count,
            problems,
        }) => {
            if problems.is_empty() {
                let text = format!("{matching_count} pages match their checksums");
                listener.on_finding(intact_finding(component, text).with_file(database));
            }
            if unverified_count > 0 {
                let text = format!(
                    "{unverified_count} pages have no valid checksum: the node rebuilds them once it has noticed"
                );
                listener.on_finding(note_finding(component, text));
            }
            problems
        }
    };
    for problem in problems {
        listener.on_finding(CheckFinding {
            offset: problem.offset,
            ..corrupt_finding(component, problem.message, CORRUPT_PAGE_HINT).with_file(database)
        });
    }
    Ok(())
}

/// Describes the pages that had failed their checksums when the node in `dir` stopped.
fn describe_known_corruption(dir: &Path) -> Result<Option<String>, Error> {
    let (Some(current), _) = GenerationStore::inspect(dir)? else {
        return Ok(None);
    };
    KnownCorruption::open(dir, &current)?;
    Ok(describe_checksum_failure(current.checksums()))
}

/// Reports the contents of `sqlite_quorlite`, and returns them if they are readable.
fn report_system_tables(
    path: &Path,
    found: SystemTableStatus,
    is_intact: bool,
    listener: &dyn CheckListener,
) -> Result<Option<ReplicaState>, Error> {
    match found {
        SystemTableStatus::Present(state) => {
            let applied = state
                .applied
                .map_or("nothing".to_owned(), |at| format!("entry {}.{}", at.term, at.index));
            listener.on_finding(intact_finding(
                CheckedComponent::Database,
                format!("applied through {applied}"),
            ));
            Ok(Some(state))
        }
        SystemTableStatus::Unsupported(version) => Err(invalid_data_dir(path, format!("has {version}"))),
        SystemTableStatus::Empty if is_intact => {
            listener.on_finding(note_finding(CheckedComponent::Database, "the database is empty").with_file(path));
            Ok(Some(ReplicaState::default()))
        }
        SystemTableStatus::Empty => Ok(None),
        SystemTableStatus::Foreign => {
            let text = "sqlite_quorlite is missing or empty: this is not a Quorlite node's database";
            listener.on_finding(corrupt_finding(CheckedComponent::Database, text, REJOIN_HINT).with_file(path));
            Ok(None)
        }
    }
}

/// Reports unfinished `/db/load` imports, comparing their records in the system tables with their staged files on disk.
fn report_loads(stored: &[StoredLoad], files: &[LoadFile], listener: &dyn CheckListener) {
    for file in files {
        let text = match stored.iter().find(|load| load.id == file.id) {
            Some(load) if file.bytes < load.bytes => format!(
                "the file of a load in progress contains only {} of the {} bytes received: the next startup \
                 restores the rest from the log",
                file.bytes, load.bytes
            ),
            Some(load) => format!(
                "load in progress with {} bytes received, last updated by entry {}",
                load.bytes, load.last_index
            ),
            None => "file does not belong to a load in progress: the next startup removes it".to_owned(),
        };
        listener.on_finding(note_finding(CheckedComponent::Leftovers, text).with_file(&file.path));
    }
    for load in stored.iter().filter(|load| files.iter().all(|file| file.id != load.id)) {
        let text = format!(
            "load {:016x} has received {} bytes but has no file: the next startup restores the file from the log",
            load.id, load.bytes
        );
        listener.on_finding(note_finding(CheckedComponent::Leftovers, text));
    }
}

/// Checks whether startup would accept this log together with this database.
fn check_consistency(
    dir: &Path,
    id: Option<NodeId>,
    log: &CheckedLog,
    state: Option<&ReplicaState>,
    listener: &dyn CheckListener,
) -> Result<(), Error> {
    let (Some(id), Some(vote_term), true) = (id, log.vote_term, log.is_intact) else {
        listener.on_finding(note_finding(
            CheckedComponent::Consistency,
            "skipped because of the corruption reported above",
        ));
        return Ok(());
    };
    let state = match state {
        Some(state) => state,
        None if log.purged.is_none() => return Ok(()),
        None => {
            listener.on_finding(note_finding(
                CheckedComponent::Consistency,
                "skipped because there is no readable database",
            ));
            return Ok(());
        }
    };
    let membership = Some(&state.membership[..]).filter(|bytes| !bytes.is_empty());
    let files = LogAndDatabase {
        id,
        purged: log.purged,
        vote_term,
        log_term: state.applied.and_then(|at| log.term_at(at.index)),
        applied: state.applied,
        membership,
    };
    let found = match recovery::find_inconsistencies(&files) {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::InvalidData => vec![error.to_string()],
        Err(source) => {
            let what = "could not read the membership".to_owned();
            return Err(Error::Io { what, source });
        }
    };
    if found.is_empty() {
        listener.on_finding(intact_finding(
            CheckedComponent::Consistency,
            describe_log_end(state.applied, log),
        ));
    }
    for text in found {
        listener.on_finding(
            corrupt_finding(CheckedComponent::Consistency, text, RESTORE_LOG_AND_DATABASE_HINT).with_file(dir),
        );
    }
    Ok(())
}

/// Describes where the log ends relative to the database.
fn describe_log_end(applied: Option<Position>, log: &CheckedLog) -> String {
    let applied = applied.unwrap_or_default();
    let last = log.last.or(log.purged).unwrap_or_default();
    if last >= applied {
        format!(
            "the log is {} entries ahead of the database; last entry: term {}, index {}",
            last.index.saturating_sub(applied.index),
            last.term,
            last.index
        )
    } else {
        format!(
            "the log ends at entry {last}, behind the database; at the next startup, the log will restart after the \
             last entry: term {}, index {}",
            applied.term, applied.index
        )
    }
}

/// Returns the value of a successful check. If the check found a corrupt or unrecognized file, reports that to
/// `listener` and returns `None`. Any other error is returned to the caller.
fn report_corruption<T>(
    result: Result<T, sqlite::Error>,
    component: CheckedComponent,
    listener: &dyn CheckListener,
) -> Result<Option<T>, Error> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(sqlite::Error::CorruptFile {
            path,
            offset,
            detail: found,
        }) => {
            listener.on_finding(corrupt_finding(component, found, REJOIN_HINT).with_offset(&path, offset));
            Ok(None)
        }
        Err(sqlite::Error::UnrecognizedFile { path, reason }) => {
            listener.on_finding(corrupt_finding(component, reason, REJOIN_HINT).with_file(&path));
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

fn intact_finding(component: CheckedComponent, text: impl Into<String>) -> CheckFinding {
    CheckFinding::new(component, CheckSeverity::Intact, text)
}

fn note_finding(component: CheckedComponent, text: impl Into<String>) -> CheckFinding {
    CheckFinding::new(component, CheckSeverity::Note, text)
}

fn corrupt_finding(component: CheckedComponent, text: impl Into<String>, remedy: &str) -> CheckFinding {
    CheckFinding {
        remedy: Some(remedy.to_owned()),
        ..CheckFinding::new(component, CheckSeverity::Corrupt, text)
    }
}

/// Returns the one remedy to recommend for all `findings`. Rebuilding the indexes is enough only if nothing else is
/// corrupt, and accepting the pages only if the other files are intact. Each other remedy includes the option to
/// replace the whole directory.
pub fn choose_remedy(findings: &[CheckFinding]) -> Option<&str> {
    let remedies = findings.iter().filter_map(|finding| finding.remedy.as_deref());
    remedies.min_by_key(|remedy| match *remedy {
        REBUILD_INDEXES_HINT => 2,
        CORRUPT_PAGE_HINT => 1,
        _ => 0,
    })
}
