//! Detects SQLite commits in the application's system calls, and stores each commit in the cluster before its system
//! call runs.
//!
//! Every commit takes effect at a single system call, which depends on the journal mode:
//!
//! | Journal mode | Commit point |
//! | --- | --- |
//! | WAL | the write that completes a chain of frames ending in a commit frame ([`crate::wal`]) |
//! | DELETE, TRUNCATE, PERSIST | deleting the journal, truncating it, or zeroing its header |
//! | multi-database transaction | deleting the super-journal |
//!
//! For example, in DELETE mode the tracker records which pages are written to `notes.db`. When SQLite calls
//! `unlink("notes.db-journal")`, the tracker uploads those pages and only then lets the call proceed.
//!
//! Invariant: the cluster has a commit before any local process can see it. If the committing process crashes in the
//! meantime, its system call is not executed. The next process that opens the database rolls the transaction back, and
//! that rollback is replicated like a commit.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::cluster::log_message;
use crate::copy::LocalCopy;
use crate::local::{DATABASE_MAGIC, find_databases, is_database};
use crate::owner::{Owner, OwnerError};
use crate::wal::{OverwriteKind, PendingWrite, WalTracker, read_at};

/// First bytes of a rollback journal.
const JOURNAL_MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];

/// Tolerance for a file's modification time. If a file was modified more than this long after the last intercepted
/// write, another program is assumed to have modified it.
const MTIME_MARGIN: Duration = Duration::from_secs(1);

/// Maximum number of times that a new database's first page may be written without a journal. A few such writes are
/// legitimate, e.g. from `VACUUM INTO`. More indicate that journaling is disabled.
const UNJOURNALED_HEADER_WRITES_MAX: usize = 4;

/// Page size used to store files that are not databases.
const FILE_PAGE_BYTES: u32 = 4096;
/// Chunk size for comparing two files.
const COMPARE_CHUNK_BYTES: usize = 64 * 1024;

/// How to complete an intercepted system call that modifies a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallDecision {
    /// The kernel should execute the call.
    Proceed,
    /// The tracker has already performed the operation on the application's behalf.
    Emulated,
}

/// A replication failure. The application must be killed after any of these errors.
#[derive(Debug, thiserror::Error)]
pub enum TrackerError {
    /// A commit could not be stored in the cluster or in the local copy.
    #[error(transparent)]
    Owner(#[from] OwnerError),
    /// An application file could not be read or written.
    #[error("could not access the application's files: {0}")]
    Disk(#[from] io::Error),
    /// A database is used in a way that cannot be replicated, e.g. with `journal_mode=OFF`.
    #[error("{0}")]
    Unsupported(String),
}

/// The role of a file according to SQLite's naming conventions, with the path of the database that it belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FileRole<'p> {
    Database(&'p str),
    Wal(&'p str),
    Journal(&'p str),
    SuperJournal,
    SharedMemory,
}

impl FileRole<'_> {
    fn from_path(path: &str) -> FileRole<'_> {
        if let Some(database) = path.strip_suffix("-wal") {
            FileRole::Wal(database)
        } else if let Some(database) = path.strip_suffix("-journal") {
            FileRole::Journal(database)
        } else if path.ends_with("-shm") {
            FileRole::SharedMemory
        } else if is_super_journal(path) {
            FileRole::SuperJournal
        } else {
            FileRole::Database(path)
        }
    }
}

/// Returns whether `path` is named like a SQLite super-journal: `NAME-mj` followed by nine hexadecimal digits.
fn is_super_journal(path: &str) -> bool {
    let end = path.rsplit_once("-mj").map(|(_, end)| end);
    end.is_some_and(|end| end.len() == 9 && end.chars().all(|digit| digit.is_ascii_hexdigit()))
}

/// Returns whether a file is one of SQLite's auxiliary files: a journal, WAL, super-journal or shared-memory file.
pub fn is_auxiliary_file(location: &Path) -> bool {
    let Some(path) = location.to_str() else { return false };
    match FileRole::from_path(path) {
        FileRole::Database(_) => false,
        FileRole::Wal(database) | FileRole::Journal(database) => Path::new(database).exists(),
        FileRole::SuperJournal | FileRole::SharedMemory => true,
    }
}

/// Tracking state for one of the application's databases.
#[derive(Debug)]
struct Database {
    /// File ID in the cluster, or `None` before the first commit.
    id: Option<i64>,
    /// The inode number of the database file, which is used to detect that the file has been replaced.
    inode: u64,
    page_size: u32,
    /// The open WAL file, its inode and its parsed state.
    wal: Option<(File, u64, WalTracker)>,
    /// Offsets of the pages written since the last rollback-journal commit.
    written: BTreeSet<u64>,
    /// Time of the last intercepted write. A modification more than [`MTIME_MARGIN`] later is assumed to come from
    /// another program.
    written_at: SystemTime,
    /// Whether some writes may have been missed, so that the next commit must compare every page with the local copy.
    needs_full_compare: bool,
    /// Number of times that the first page was written without a journal.
    unjournaled_header_writes: usize,
    /// Whether a program such as `cp` is overwriting the whole file without SQLite. The file is then stored when it is
    /// closed.
    is_rewritten: bool,
}

impl Database {
    fn new(id: Option<i64>, inode: u64, page_size: u32) -> Database {
        Database {
            id,
            inode,
            page_size,
            wal: None,
            written: BTreeSet::new(),
            written_at: SystemTime::now(),
            needs_full_compare: id.is_none(),
            unjournaled_header_writes: 0,
            is_rewritten: false,
        }
    }
}

/// Tracks all databases in the data directory.
pub struct Tracker {
    dir: PathBuf,
    /// Stores commits in the cluster.
    pub owner: Owner,
    databases: BTreeMap<String, Database>,
}

impl Tracker {
    /// Creates a tracker. The files in `dir` are assumed to match the cluster's files.
    pub fn new(dir: &Path, owner: Owner) -> io::Result<Tracker> {
        let mut databases = BTreeMap::new();
        for (path, id) in owner.copy.latest_files() {
            let Some(file) = owner.copy.files.get(&id).filter(|file| file.length.is_some()) else {
                continue;
            };
            if let Ok(metadata) = dir.join(&path).metadata() {
                databases.insert(path, Database::new(Some(id), metadata.ino(), file.page_size));
            }
        }
        Ok(Tracker {
            dir: dir.to_owned(),
            owner,
            databases,
        })
    }

    /// Stores all databases in the data directory as one commit, and returns the number of databases. Also removes
    /// files from the cluster that do not exist locally. Used for an application that previously ran without a cluster,
    /// and for `--import`.
    pub fn import(&mut self) -> Result<usize, TrackerError> {
        let found = find_databases(&self.dir)?;
        let paths: Vec<String> = found.into_iter().map(|found| found.path).collect();
        self.store_databases(&paths)?;
        let missing: Vec<String> = self
            .owner
            .copy
            .latest_files()
            .into_keys()
            .filter(|path| !paths.contains(path) && !self.dir.join(path).exists())
            .collect();
        self.remove_from_cluster(&missing)?;
        Ok(paths.len())
    }

    /// Handles a write of `bytes` at `offset` in the file at `path`, which is relative to the data directory. `open`
    /// opens the file that the application is writing to.
    pub fn handle_write(
        &mut self,
        path: &str,
        (bytes, offset): (&[u8], u64),
        open: impl Fn() -> io::Result<File>,
    ) -> Result<CallDecision, TrackerError> {
        match self.file_role(path) {
            FileRole::Wal(database) => self.handle_wal_write(database, (bytes, offset), open),
            FileRole::Journal(database) if offset == 0 && bytes.iter().all(|byte| *byte == 0) => {
                self.handle_journal_end(database)?;
                Ok(CallDecision::Proceed)
            }
            FileRole::Database(path) => self.handle_page_write(path, bytes, offset),
            FileRole::Journal(_) | FileRole::SuperJournal | FileRole::SharedMemory => Ok(CallDecision::Proceed),
        }
    }

    /// Handles `ftruncate` on the file at `path`.
    pub fn handle_truncate(&mut self, path: &str, length: u64) -> Result<(), TrackerError> {
        match self.file_role(path) {
            FileRole::Journal(database) if length == 0 => self.handle_journal_end(database)?,
            FileRole::Wal(database) if length == 0 => self.handle_wal_reset(database)?,
            FileRole::Database(path) => {
                if let Some(database) = self.databases.get_mut(path) {
                    database.written_at = SystemTime::now();
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Records that the file at `path` is being opened with `O_TRUNC`. SQLite never opens a database this way, so if
    /// the file is a database, another program such as `cp` is about to overwrite all of it.
    pub fn record_truncating_open(&mut self, path: &str) {
        if let Some(database) = self.databases.get_mut(path) {
            (database.is_rewritten, database.needs_full_compare) = (true, true);
        }
    }

    /// Handles the deletion of the file at `path`.
    pub fn handle_unlink(&mut self, path: &str) -> Result<CallDecision, TrackerError> {
        match self.file_role(path) {
            FileRole::Journal(database) => self.handle_journal_end(database)?,
            FileRole::SuperJournal => {
                let journals = self.databases_in_super_journal(path)?;
                self.store_journaled_commits(&journals)?;
            }
            FileRole::Wal(database) => self.handle_wal_reset(database)?,
            FileRole::Database(database) if self.databases.contains_key(database) => {
                self.remove_from_cluster(&[database.to_owned()])?;
                return match std::fs::remove_file(self.dir.join(path)) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
                    _ => Ok(CallDecision::Emulated),
                };
            }
            FileRole::Database(_) | FileRole::SharedMemory => {}
        }
        Ok(CallDecision::Proceed)
    }

    /// Returns the role of the file at `path`. A tracked database is always treated as a database, even if its own name
    /// ends in a suffix such as `-wal`.
    fn file_role<'p>(&self, path: &'p str) -> FileRole<'p> {
        if self.databases.contains_key(path) {
            FileRole::Database(path)
        } else {
            FileRole::from_path(path)
        }
    }

    /// Stores the pages written to `database`, just before its journal is deleted, truncated or zeroed. Each of these
    /// journal operations finishes either a commit or a rollback.
    fn handle_journal_end(&mut self, database: &str) -> Result<(), TrackerError> {
        if has_hot_journal(&self.dir, database) {
            self.store_journaled_commits(&[database.to_owned()])?;
        }
        Ok(())
    }

    /// Handles a completed rename: stores the databases that are now at `to` in the cluster, and removes the databases
    /// that were at `from` from the cluster. A path is `None` if it is outside the replicated part of the data
    /// directory.
    pub fn record_rename(&mut self, from: Option<&str>, to: Option<&str>) -> Result<(), TrackerError> {
        let mut added = Vec::new();
        if let Some(to) = to {
            let database = match FileRole::from_path(to) {
                FileRole::Wal(database) | FileRole::Database(database) => database,
                _ => to,
            };
            added = find_databases(&self.dir)?
                .into_iter()
                .map(|found| found.path)
                .filter(|path| is_inside(path, database))
                .collect();
        }
        let removed = |path: &&String| from.is_some_and(|from| is_inside(path, from)) && !self.dir.join(path).exists();
        let removed: Vec<String> = self.databases.keys().filter(removed).cloned().collect();
        self.store_databases(&added)?;
        self.remove_from_cluster(&removed)
    }

    /// Stores the current content of a file that was just closed. Skips databases whose commits are already replicated
    /// through intercepted system calls.
    pub fn store_closed_file(&mut self, path: &str) -> Result<(), TrackerError> {
        let is_intercepted = |database: &Database| database.id.is_some() && !database.is_rewritten;
        if self.databases.get(path).is_some_and(is_intercepted) {
            return Ok(());
        }
        if !is_database(&self.dir.join(path)) {
            return self.store_file(path);
        }
        if has_hot_journal(&self.dir, path) {
            // A transaction is in progress, and its commit will be intercepted.
            return Ok(());
        }
        let modified = self.metadata(path)?.modified()?;
        self.store_databases(&[path.to_owned()])?;
        if let Some(database) = self.databases.get_mut(path)
            && SystemTime::now() < modified + MTIME_MARGIN
        {
            // The file was modified very recently, so a program such as `cp` may still be writing it, and a different
            // process may have closed it. Store the file again the next time that it is closed.
            (database.is_rewritten, database.needs_full_compare) = (true, true);
        }
        Ok(())
    }

    /// If the file at `path` no longer exists locally, removes it from the cluster. If `path` is a directory, checks
    /// all files below it. Tracked databases are skipped, because their deletion is intercepted.
    pub fn remove_missing_files(&mut self, path: &str) -> Result<(), TrackerError> {
        let is_below = |file: &str| path.is_empty() || is_inside(file, path);
        let live = self.owner.copy.latest_files().into_keys();
        let is_gone =
            |file: &String| is_below(file) && !self.databases.contains_key(file) && !self.dir.join(file).exists();
        let gone: Vec<String> = live.filter(is_gone).collect();
        self.remove_from_cluster(&gone)
    }

    /// Stores a non-database file if it has changed.
    fn store_file(&mut self, path: &str) -> Result<(), TrackerError> {
        let location = self.dir.join(path);
        let Ok(file) = File::open(&location) else { return Ok(()) };
        let metadata = file.metadata()?;
        let length = metadata.len();
        let live = self.owner.copy.latest_files().get(path).copied();
        let is_new_and_empty = length == 0 && (live.is_none() || self.databases.contains_key(path));
        if is_new_and_empty || live.is_some_and(|id| matches_copy(&file, length, &self.owner.copy, id).unwrap_or(false))
        {
            return Ok(());
        }
        let id = self
            .owner
            .create_file(path, FILE_PAGE_BYTES, metadata.mode() & 0o7777)?;
        let mut transaction = self.owner.begin_commit();
        transaction.begin_file(id, Some(length))?;
        let mut page = vec![0; FILE_PAGE_BYTES as usize];
        for number in 0..length.div_ceil(u64::from(FILE_PAGE_BYTES)) {
            page.fill(0);
            read_at(&file, &mut page, number * u64::from(FILE_PAGE_BYTES))?;
            transaction.put_page(number as u32, &page)?;
        }
        Ok(transaction.finish()?)
    }

    /// Returns the databases whose journals are listed in a super-journal.
    fn databases_in_super_journal(&self, path: &str) -> Result<Vec<String>, TrackerError> {
        let names = match std::fs::read(self.dir.join(path)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            names => names?,
        };
        let names = names
            .split(|byte| *byte == 0)
            .filter_map(|name| std::str::from_utf8(name).ok());
        let journals = names.filter_map(|name| {
            let inside = Path::new(name).strip_prefix(&self.dir).ok()?;
            let database = inside.to_str()?.strip_suffix("-journal")?;
            Some(database.to_owned())
        });
        Ok(journals.collect())
    }

    fn metadata(&self, path: &str) -> io::Result<Metadata> {
        self.dir.join(path).metadata()
    }

    /// Returns the tracking state for `path`, and creates it if necessary. If the file's inode has changed, the file
    /// has been replaced and is treated as a new database.
    fn track_database(&mut self, path: &str) -> io::Result<&mut Database> {
        let inode = self.metadata(path)?.ino();
        let is_known = self.databases.get(path).is_some_and(|database| database.inode == inode);
        if !is_known {
            self.databases.insert(path.to_owned(), Database::new(None, inode, 0));
        }
        self.databases
            .get_mut(path)
            .ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))
    }

    /// Records a page write to a database file, made by a rollback-journal transaction or by a checkpoint.
    fn handle_page_write(&mut self, path: &str, bytes: &[u8], offset: u64) -> Result<CallDecision, TrackerError> {
        let is_new = !self.databases.contains_key(path);
        let is_header_write = offset == 0 && bytes.starts_with(DATABASE_MAGIC);
        let is_journaled = has_hot_journal(&self.dir, path) || has_wal(&self.dir, path);
        if is_new && !is_header_write && !is_journaled {
            // Nothing indicates that this file is a database.
            return Ok(CallDecision::Proceed);
        }
        let location = self.dir.join(path);
        let database = self.track_database(path)?;
        if !is_journaled && !database.is_rewritten {
            database.unjournaled_header_writes += usize::from(is_header_write);
            if database.id.is_some() || database.unjournaled_header_writes > UNJOURNALED_HEADER_WRITES_MAX {
                return Err(TrackerError::Unsupported(format!(
                    "could not replicate {path}: the database is written without a journal because PRAGMA \
                     journal_mode is OFF or MEMORY; set journal_mode to WAL or DELETE"
                )));
            }
        }
        database.detect_external_changes(&location)?;
        database.written.insert(offset);
        database.written_at = SystemTime::now();
        Ok(CallDecision::Proceed)
    }

    fn handle_wal_write(
        &mut self,
        path: &str,
        (bytes, offset): (&[u8], u64),
        open: impl Fn() -> io::Result<File>,
    ) -> Result<CallDecision, TrackerError> {
        let inode = self.metadata(&format!("{path}-wal"))?.ino();
        let database = self.track_database(path)?;
        if database.wal.as_ref().is_none_or(|(_, known, _)| *known != inode) {
            let Some(file) = open_if_alive(open)? else {
                return Ok(CallDecision::Proceed);
            };
            let wal = WalTracker::scan(&file)?;
            // Commits that are already in the WAL were not intercepted. The next commit stores them by comparing all
            // pages.
            database.needs_full_compare |= wal.has_commits();
            database.wal = Some((file, inode, wal));
        }
        let Some((file, _, wal)) = &mut database.wal else {
            return Ok(CallDecision::Proceed);
        };
        let file = file.try_clone()?;
        let pending_write = PendingWrite {
            file: &file,
            bytes,
            offset,
        };
        match wal.classify_overwrite(&pending_write)? {
            OverwriteKind::Nothing => {}
            OverwriteKind::LastCommit => self.revert_last_commit(path, &pending_write)?,
            OverwriteKind::All => self.handle_wal_reset(path)?,
            OverwriteKind::Unknown => {
                log_message(&format!(
                    "{path}: another program has written to this database; the next commit will compare the whole \
                     database with the replicated copy"
                ));
                *wal = WalTracker::scan_before(&file, offset)?;
                database.needs_full_compare = true;
            }
        }
        let mut is_commit = false;
        let mut is_found = self.with_wal(path, |wal| wal.observe_write(&pending_write))?;
        while is_found {
            is_commit = true;
            self.store_wal_commit(path, &pending_write)?;
            is_found = self.with_wal(path, |wal| {
                wal.accept_commit();
                wal.find_next_commit(&pending_write)
            })?;
        }
        if !is_commit {
            return Ok(CallDecision::Proceed);
        }
        // The cluster now has the commit. Perform the write here, so that the local WAL also gets the commit even if
        // the calling process crashes.
        file.write_all_at(bytes, offset)?;
        Ok(CallDecision::Emulated)
    }

    fn with_wal<T: Default>(
        &mut self,
        path: &str,
        work: impl FnOnce(&mut WalTracker) -> io::Result<T>,
    ) -> io::Result<T> {
        let wal = self.databases.get_mut(path).and_then(|database| database.wal.as_mut());
        wal.map_or_else(|| Ok(T::default()), |(_, _, wal)| work(wal))
    }

    /// Stores the WAL commit that `pending_write` completes.
    fn store_wal_commit(&mut self, path: &str, pending_write: &PendingWrite<'_>) -> Result<(), TrackerError> {
        let (dir, owner) = (&self.dir, &mut self.owner);
        let Some(database) = self.databases.get_mut(path) else {
            return Ok(());
        };
        database.detect_external_changes(&dir.join(path))?;
        let Some((_, _, wal)) = &database.wal else {
            return Ok(());
        };
        if database.needs_full_compare || database.page_size != wal.page_size() {
            let file = File::open(dir.join(path))?;
            let content = DatabaseView::with_wal(file, wal, pending_write, wal.valid_frames())?;
            return diff_and_commit_pages(owner, &mut [(path, database, content)], dir);
        }
        let Some(id) = database.id else { return Ok(()) };
        let mut page = vec![0; wal.page_size() as usize];
        let mut transaction = owner.begin_commit();
        transaction.begin_file(id, Some(u64::from(wal.database_pages()) * u64::from(wal.page_size())))?;
        for (number, frame) in wal
            .changed_pages()
            .into_iter()
            .filter(|(number, _)| *number <= wal.database_pages())
        {
            wal.read_page(pending_write, frame, &mut page)?;
            transaction.put_page(number - 1, &page)?;
        }
        transaction.finish()?;
        // In WAL mode, only checkpoints write to the database file, so the cluster already has the pages in `written`.
        database.written.clear();
        Ok(())
    }

    /// Reverts the last commit in the cluster. The committing process crashed before it published the commit in
    /// SQLite's WAL index, so other connections never saw the commit and are now overwriting its frames.
    fn revert_last_commit(&mut self, path: &str, pending_write: &PendingWrite<'_>) -> Result<(), TrackerError> {
        let owner = &mut self.owner;
        let Some(database) = self.databases.get_mut(path) else {
            return Ok(());
        };
        let (Some(id), Some((_, _, wal))) = (database.id, &mut database.wal) else {
            return Ok(());
        };
        let before = PendingWrite {
            bytes: &[],
            ..*pending_write
        };
        let reverted = wal.pages_in_frames(&before, wal.previous_commit_frames()..wal.committed_frames())?;
        wal.revert_last_commit();
        let file = File::open(self.dir.join(path))?;
        let content = DatabaseView::with_wal(file, wal, &before, wal.committed_frames())?;
        log_message(&format!(
            "{path}: a process crashed during a commit; reverting that commit in the cluster"
        ));
        let mut transaction = owner.begin_commit();
        transaction.begin_file(id, Some(content.length()))?;
        for page in reverted.into_keys().filter(|page| *page <= content.pages) {
            transaction.put_page(page - 1, &content.read_page(page)?)?;
        }
        Ok(transaction.finish()?)
    }

    /// Reconciles the cluster with the database file before the WAL is reset or deleted. If the process that wrote the
    /// last commit crashed before it published the commit in the WAL index, SQLite never checkpointed that commit. The
    /// commit must then be reverted in the cluster too. To do so, this method reads the pages of the last commit from
    /// the database file, and stores any that differ from the cluster's version.
    fn handle_wal_reset(&mut self, path: &str) -> Result<(), TrackerError> {
        let (dir, owner) = (&self.dir, &mut self.owner);
        let Some(database) = self.databases.get_mut(path) else {
            return Ok(());
        };
        let Some((file, _, wal)) = database.wal.take() else {
            return Ok(());
        };
        let content = DatabaseView::without_wal(File::open(dir.join(path))?)?;
        let id = match database.id {
            _ if content.page_size == 0 => return Ok(()),
            Some(id) if !database.needs_full_compare => id,
            _ => return diff_and_commit_pages(owner, &mut [(path, database, content)], dir),
        };
        if wal.has_commits() {
            let unmodified_wal = PendingWrite {
                file: &file,
                bytes: &[],
                offset: 0,
            };
            let last = wal.pages_in_frames(&unmodified_wal, wal.previous_commit_frames()..wal.committed_frames())?;
            let mut transaction = owner.begin_commit();
            transaction.begin_file(id, Some(content.length()))?;
            for page in last.into_keys().filter(|page| *page <= content.pages) {
                transaction.put_page(page - 1, &content.read_page(page)?)?;
            }
            transaction.finish()?;
        }
        Ok(())
    }

    /// Stores the transactions of the databases at `paths`, whose journals are about to be deleted, truncated or
    /// zeroed.
    fn store_journaled_commits(&mut self, paths: &[String]) -> Result<(), TrackerError> {
        let mut full_compare_paths = Vec::new();
        for path in paths {
            let location = self.dir.join(path);
            let Ok(file) = File::open(&location) else { continue };
            let content = DatabaseView::without_wal(file)?;
            let database = self.track_database(path)?;
            database.detect_external_changes(&location)?;
            if content.page_size != 0 && (database.needs_full_compare || database.page_size != content.page_size) {
                full_compare_paths.push(path.clone());
            }
        }
        self.store_databases(&full_compare_paths)?;
        let mut transaction = self.owner.begin_commit();
        for path in paths.iter().filter(|path| !full_compare_paths.contains(path)) {
            let Some(database) = self.databases.get_mut(path) else {
                continue;
            };
            let content = DatabaseView::without_wal(File::open(self.dir.join(path))?)?;
            let (Some(id), false) = (database.id, content.page_size == 0) else {
                continue;
            };
            transaction.begin_file(id, Some(content.length()))?;
            for offset in std::mem::take(&mut database.written) {
                let page = (offset / u64::from(content.page_size)) as u32 + 1;
                if page <= content.pages {
                    transaction.put_page(page - 1, &content.read_page(page)?)?;
                }
            }
        }
        Ok(transaction.finish()?)
    }

    /// Compares every page of the given databases with the local copy of the cluster's files, and stores the
    /// differences as one commit.
    fn store_databases(&mut self, paths: &[String]) -> Result<(), TrackerError> {
        for path in paths {
            self.track_database(path)?;
        }
        let mut all = Vec::new();
        for (path, database) in self.databases.iter_mut().filter(|(path, _)| paths.contains(path)) {
            let file = File::open(self.dir.join(path))?;
            let content = match File::open(self.dir.join(format!("{path}-wal"))) {
                Ok(log) => {
                    let unmodified_wal = PendingWrite {
                        file: &log,
                        bytes: &[],
                        offset: 0,
                    };
                    let wal = WalTracker::scan(&log)?;
                    DatabaseView::with_wal(file, &wal, &unmodified_wal, wal.committed_frames())?
                }
                Err(_) => DatabaseView::without_wal(file)?,
            };
            all.push((path.as_str(), database, content));
        }
        diff_and_commit_pages(&mut self.owner, &mut all, &self.dir)
    }

    fn remove_from_cluster(&mut self, paths: &[String]) -> Result<(), TrackerError> {
        let live = self.owner.copy.latest_files();
        let mut transaction = self.owner.begin_commit();
        for path in paths {
            if let Some(id) = live.get(path) {
                transaction.begin_file(*id, None)?;
            }
            self.databases.remove(path);
        }
        Ok(transaction.finish()?)
    }
}

impl Database {
    /// Makes the next commit compare all pages if an external program has written to the file.
    fn detect_external_changes(&mut self, location: &Path) -> io::Result<()> {
        let changed = location.metadata()?.modified()?;
        if self.id.is_some() && !self.needs_full_compare && changed > self.written_at + MTIME_MARGIN {
            log_message(&format!(
                "{}: another program has written to this database; the next commit will compare the whole database \
                 with the replicated copy",
                location.display()
            ));
            self.needs_full_compare = true;
        }
        Ok(())
    }
}

/// Compares every page of the databases in `all` with the local copy, and stores the differences as one commit. If a
/// database is new or its page size has changed, first creates a new file for it in the cluster.
fn diff_and_commit_pages(
    owner: &mut Owner,
    all: &mut [(&str, &mut Database, DatabaseView)],
    dir: &Path,
) -> Result<(), TrackerError> {
    for (path, database, content) in all.iter_mut() {
        if database.id.is_none() || database.page_size != content.page_size {
            let mode = dir.join(*path).metadata()?.mode() & 0o7777;
            database.id = Some(owner.create_file(path, content.page_size.max(512), mode)?);
            database.page_size = content.page_size;
        }
    }
    let mut transaction = owner.begin_commit();
    for (_, database, content) in all.iter() {
        let Some(id) = database.id else { continue };
        transaction.begin_file(id, Some(content.length()))?;
        for page in 1..=content.pages {
            transaction.put_page(page - 1, &content.read_page(page)?)?;
        }
    }
    transaction.finish()?;
    for (_, database, _) in all {
        (database.needs_full_compare, database.is_rewritten) = (false, false);
        database.written.clear();
        database.written_at = SystemTime::now();
    }
    Ok(())
}

/// A database as SQLite would read it: the main file, overlaid with the newer pages in its WAL.
struct DatabaseView {
    file: File,
    page_size: u32,
    pages: u32,
    newer: Option<WalPages>,
}

/// The pages in a WAL, including the effect of a pending write.
struct WalPages {
    wal: File,
    bytes: Vec<u8>,
    offset: u64,
    positions: BTreeMap<u32, u64>,
}

impl DatabaseView {
    /// Creates a view of the database file alone. The page size is 0 if the file is empty or is not a database.
    fn without_wal(file: File) -> io::Result<DatabaseView> {
        let mut header = [0; 18];
        let is_database = read_at(&file, &mut header, 0)? == header.len() && header.starts_with(DATABASE_MAGIC);
        let page_size = match u32::from(u16::from_be_bytes([header[16], header[17]])) {
            _ if !is_database => 0,
            1 => 65536,
            size => size,
        };
        let length = file.metadata()?.len();
        Ok(DatabaseView {
            file,
            page_size,
            pages: length.checked_div(page_size.into()).unwrap_or_default() as u32,
            newer: None,
        })
    }

    /// Creates a view of the database file overlaid with the first `frames` frames of its WAL.
    fn with_wal(
        file: File,
        wal: &WalTracker,
        pending_write: &PendingWrite<'_>,
        frames: u32,
    ) -> io::Result<DatabaseView> {
        let content = DatabaseView::without_wal(file)?;
        if frames == 0 {
            return Ok(content);
        }
        let newest = wal.pages_in_frames(pending_write, 0..frames)?.into_iter();
        Ok(DatabaseView {
            page_size: wal.page_size(),
            pages: wal.database_pages(),
            newer: Some(WalPages {
                wal: pending_write.file.try_clone()?,
                bytes: pending_write.bytes.to_vec(),
                offset: pending_write.offset,
                positions: newest.map(|(page, frame)| (page, wal.page_offset(frame))).collect(),
            }),
            ..content
        })
    }

    fn length(&self) -> u64 {
        u64::from(self.pages) * u64::from(self.page_size)
    }

    /// Reads a page, numbered from 1. A page that was never written reads as zeros.
    fn read_page(&self, number: u32) -> io::Result<Vec<u8>> {
        let mut page = vec![0; self.page_size as usize];
        let newer = self
            .newer
            .as_ref()
            .and_then(|newer| Some((newer, *newer.positions.get(&number)?)));
        if let Some((newer, position)) = newer {
            let wal = PendingWrite {
                file: &newer.wal,
                bytes: &newer.bytes,
                offset: newer.offset,
            };
            if !wal.read(&mut page, position)? {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        } else {
            read_at(&self.file, &mut page, u64::from(number - 1) * u64::from(self.page_size))?;
        }
        Ok(page)
    }
}

/// Calls `open`, which reopens the application's file through `/proc`. This must happen before the commit is stored,
/// because the tracker has to complete the commit locally even if the application's process exits afterwards. Returns
/// `None` if that process has already exited, in which case nothing has been stored.
fn open_if_alive(open: impl Fn() -> io::Result<File>) -> io::Result<Option<File>> {
    match open() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

/// Returns whether `path` is `dir` or is below it.
fn is_inside(path: &str, dir: &str) -> bool {
    path == dir || path.strip_prefix(dir).is_some_and(|rest| rest.starts_with('/'))
}

/// Returns whether `file`, which is `length` bytes long, has the same content as file `id` in the local copy.
fn matches_copy(file: &File, length: u64, copy: &LocalCopy, id: i64) -> io::Result<bool> {
    if copy.files.get(&id).and_then(|stored| stored.length) != Some(length) {
        return Ok(false);
    }
    let stored = File::open(copy.local_path(id))?;
    let (mut one, mut other) = (vec![0; COMPARE_CHUNK_BYTES], vec![0; COMPARE_CHUNK_BYTES]);
    for at in (0..length).step_by(COMPARE_CHUNK_BYTES) {
        let (first, second) = (read_at(file, &mut one, at)?, read_at(&stored, &mut other, at)?);
        if one[..first] != other[..second] {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns whether a database has a rollback journal with a valid header. Either a transaction is in progress, or a
/// crash has left a hot journal that SQLite will roll back.
pub fn has_hot_journal(dir: &Path, database: &str) -> bool {
    let mut magic = [0; 8];
    let journal = File::open(dir.join(format!("{database}-journal")));
    journal.is_ok_and(|journal| read_at(&journal, &mut magic, 0).is_ok() && magic == JOURNAL_MAGIC)
}

fn has_wal(dir: &Path, database: &str) -> bool {
    let wal = dir.join(format!("{database}-wal")).metadata();
    wal.is_ok_and(|wal| wal.len() > 0)
}

/// Returns whether `location` is a database, a WAL or a directory, so that the tracker must handle its rename.
pub fn is_relevant_rename(location: &Path) -> bool {
    location.is_dir() || location.to_str().is_some_and(|path| path.ends_with("-wal")) || is_database(location)
}
