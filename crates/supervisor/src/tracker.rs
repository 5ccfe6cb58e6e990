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
//!
//! A file counts as a database from its first intercepted commit. Until then it is replicated as an ordinary file
//! ([`crate::files`]), which is all that a copy made with `cp` or `VACUUM INTO` needs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::cluster::log_message;
use crate::database::{DATABASE_MAGIC, DatabaseView, FileRole, has_database_header, has_hot_journal, has_wal};
use crate::files::FileReconciler;
use crate::manifest::EntryKind;
use crate::owner::{Owner, OwnerError};
use crate::wal::{OverwriteKind, PendingWrite, WalTracker};

/// Tolerance for a file's modification time. If a file was modified more than this long after the last intercepted
/// write, another program is assumed to have modified it.
const MTIME_MARGIN: Duration = Duration::from_secs(1);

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
    /// The arguments of a system call could not be read.
    #[error(
        "could not inspect a system call of {process}: {source}; if the application switches to another user or makes \
         itself non-dumpable, give `quorlite run` the CAP_SYS_PTRACE capability (`docker run --cap-add SYS_PTRACE`), \
         or start `quorlite run` as the application's user"
    )]
    Inspection {
        /// The name and ID of the calling process.
        process: String,
        /// The operating system error.
        source: io::Error,
    },
    /// A database is used in a way that cannot be replicated, e.g. with `journal_mode=OFF`.
    #[error("{0}")]
    Unsupported(String),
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
        }
    }
}

/// Tracks all databases in the data directory.
pub struct Tracker {
    dir: PathBuf,
    /// Stores commits in the cluster.
    pub owner: Owner,
    /// Replicates everything except the content of databases.
    pub files: FileReconciler,
    databases: BTreeMap<String, Database>,
}

impl Tracker {
    /// Creates a tracker. The databases in the data directory are assumed to match the cluster's files.
    pub fn new(owner: Owner, files: FileReconciler) -> Tracker {
        let dir = files.dir.root.clone();
        let mut databases = BTreeMap::new();
        for (path, id) in owner.copy.live_files() {
            if let Ok(metadata) = dir.join(&path).metadata()
                && !files.dir.is_excluded(Path::new(&path))
            {
                databases.insert(
                    path,
                    Database::new(Some(id), metadata.ino(), owner.copy.files[&id].page_size),
                );
            }
        }
        Tracker {
            dir,
            owner,
            files,
            databases,
        }
    }

    /// Returns the paths of the databases whose commits are replicated.
    pub fn stored_databases(&self) -> impl Iterator<Item = &String> {
        self.databases
            .keys()
            .filter(|path| is_replicated_database(&self.databases, path))
    }

    /// Stores all changes to ordinary files, except for the content of files that are deferred to a background upload.
    /// Runs before every commit.
    pub fn sync_files(&mut self) -> Result<(), TrackerError> {
        let is_database = |path: &Path| {
            path.to_str()
                .is_some_and(|path| is_replicated_database(&self.databases, path))
        };
        if !self.files.sync(&mut self.owner, &is_database)? {
            return Ok(());
        }
        // A database that was deleted or overwritten stays in the cluster until its replacement has been stored.
        let is_replaced = |path: &String| {
            let kind = self.files.entries.get(Path::new(path)).map(|entry| &entry.kind);
            !is_replicated_database(&self.databases, path)
                && !self.files.dir.is_excluded(Path::new(path))
                && !matches!(kind, Some(EntryKind::Database | EntryKind::Pending))
        };
        let replaced: Vec<String> = self.owner.copy.live_files().into_keys().filter(is_replaced).collect();
        self.remove_from_cluster(&replaced)
    }

    /// Makes the cluster match `paths` after they were changed without a commit, e.g. by a rename. The paths that are
    /// now databases are stored as one commit. The other paths are no longer treated as databases.
    pub fn reconcile_databases(&mut self, paths: Vec<String>) -> Result<(), TrackerError> {
        let is_database = |path: &String| {
            let location = self.dir.join(path);
            !location.is_symlink() && has_database_header(&location)
        };
        let (databases, others): (Vec<String>, Vec<String>) = paths.into_iter().partition(is_database);
        self.sync_files()?;
        self.store_databases(&databases)?;
        self.remove_from_cluster(&others)?;
        for path in databases {
            self.files.mark_dirty(Path::new(&path));
        }
        for path in others {
            self.forget_database(&path);
        }
        self.sync_files()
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

    /// Treats `path` as an ordinary file until its next commit. For example, SQLite never opens a database with
    /// `O_TRUNC`, so such a call means that a program like `cp` is about to overwrite the database.
    pub fn forget_database(&mut self, path: &str) {
        if self.databases.remove(path).is_some() {
            self.files.mark_dirty(Path::new(path));
        }
    }

    /// Handles the deletion of the file at `path`. `root` is the root directory of the calling process.
    ///
    /// If the file is a database, returns the paths of all its hard links. The caller must then delete the file and
    /// pass these paths to [`Tracker::reconcile_databases`], because `link` followed by `unlink` moves a file.
    pub fn handle_unlink(&mut self, path: &str, root: &Path) -> Result<Vec<String>, TrackerError> {
        match self.file_role(path) {
            FileRole::Journal(database) => self.handle_journal_end(database)?,
            FileRole::SuperJournal => {
                let journals = self.databases_in_super_journal(path, root)?;
                self.store_journaled_commits(&journals)?;
            }
            FileRole::Wal(database) => self.handle_wal_reset(database)?,
            FileRole::Database(database) if is_replicated_database(&self.databases, database) => {
                self.sync_files()?;
                let inode = self.databases.get(database).map(|database| database.inode);
                let links = self.files.entries.iter().filter(|(_, entry)| entry.link_group == inode);
                let links = links.filter_map(|(link, _)| link.to_str()).filter(|link| *link != path);
                return Ok(links.chain([path]).map(Into::into).collect());
            }
            FileRole::Database(database) => self.forget_database(database),
            FileRole::SharedMemory => {}
        }
        Ok(Vec::new())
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
        if has_hot_journal(&self.dir.join(database)) {
            self.store_journaled_commits(&[database.to_owned()])?;
        }
        Ok(())
    }

    /// Returns the old and new paths of the databases that a rename moves or replaces. `from` or `to` is `None` if it
    /// is outside the replicated part of the data directory.
    pub fn databases_affected_by_rename(&self, from: Option<&str>, to: Option<&str>) -> Vec<String> {
        let mut paths = BTreeSet::new();
        // `RENAME_EXCHANGE` moves files in both directions.
        for (source, target) in [(from, to), (to, from)] {
            let Some(source) = source else { continue };
            for database in self.stored_databases() {
                let rest = database.strip_prefix(source);
                if let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with('/')) {
                    paths.insert(database.clone());
                    paths.extend(target.map(|target| format!("{target}{rest}")));
                } else if source.strip_suffix("-wal") == Some(database) {
                    paths.insert(database.clone());
                }
            }
        }
        paths.into_iter().collect()
    }

    /// Returns the databases whose journals are listed in a super-journal. The listed paths are relative to `root`.
    fn databases_in_super_journal(&self, path: &str, root: &Path) -> Result<Vec<String>, TrackerError> {
        let names = match std::fs::read(self.dir.join(path)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            names => names?,
        };
        let names = names
            .split(|byte| *byte == 0)
            .filter_map(|name| std::str::from_utf8(name).ok());
        let journals = names.filter_map(|name| {
            let location = root.join(name.trim_start_matches('/'));
            let database = location
                .strip_prefix(&self.dir)
                .ok()?
                .to_str()?
                .strip_suffix("-journal")?;
            (!self.files.dir.is_excluded(Path::new(database))).then(|| database.to_owned())
        });
        Ok(journals.collect())
    }

    /// Prepares a commit to the database at `path`. Fails if the file has content but no SQLite header.
    fn prepare_commit(&mut self, path: &str) -> Result<(), TrackerError> {
        if is_replicated_database(&self.databases, path) {
            return self.sync_files();
        }
        if self.metadata(path).is_ok_and(|file| file.len() > 0) && !has_database_header(&self.dir.join(path)) {
            return Err(TrackerError::Unsupported(format!(
                "could not replicate {path}: the database has no SQLite header, probably because it is encrypted, \
                 e.g. with SQLCipher; use an unencrypted database, or skip it with --exclude"
            )));
        }
        self.sync_files()?;
        // After this commit, the file counts as a database, so the kind of its manifest entry must change.
        self.files.mark_dirty(Path::new(path));
        Ok(())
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
        let location = self.dir.join(path);
        if !has_hot_journal(&location) && !has_wal(&location) {
            // The file has no journal or WAL. Writing it once from start to end, as `cp` does, only creates a copy.
            // Overwriting an existing header, however, is a commit without a journal, which cannot be replicated.
            let is_commit = offset == 0 && bytes.starts_with(DATABASE_MAGIC) && has_database_header(&location);
            if is_commit || is_replicated_database(&self.databases, path) && self.track_database(path)?.id.is_some() {
                return Err(TrackerError::Unsupported(format!(
                    "could not replicate {path}: the database is written without a journal because PRAGMA \
                     journal_mode is OFF or MEMORY; set journal_mode to WAL or DELETE"
                )));
            }
            return Ok(CallDecision::Proceed);
        }
        let database = self.track_database(path)?;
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
        if !self.dir.join(path).is_file() {
            // This is an ordinary file whose name happens to end in `-wal`.
            return Ok(CallDecision::Proceed);
        }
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
            self.prepare_commit(path)?;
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
            return diff_and_commit_pages(owner, &mut [(path, database, content)]);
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
        let before = PendingWrite::empty(pending_write.file);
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
            _ => return diff_and_commit_pages(owner, &mut [(path, database, content)]),
        };
        if wal.has_commits() {
            let unmodified_wal = PendingWrite::empty(&file);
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
        let (mut non_empty_paths, mut needs_full_compare) = (Vec::new(), false);
        for path in paths {
            let location = self.dir.join(path);
            let Ok(file) = File::open(&location) else { continue };
            let content = DatabaseView::without_wal(file)?;
            self.track_database(path)?;
            self.prepare_commit(path)?;
            let database = self.track_database(path)?;
            database.detect_external_changes(&location)?;
            if content.page_size != 0 {
                needs_full_compare |= database.needs_full_compare || database.page_size != content.page_size;
                non_empty_paths.push(path.clone());
            }
        }
        if needs_full_compare {
            // Compare all of the transaction's databases, even if only one of them needs it. If the others were stored
            // in a second commit, a failover between the two commits would leave the transaction half applied.
            return self.store_databases(&non_empty_paths);
        }
        let mut transaction = self.owner.begin_commit();
        for path in paths {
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
            all.push((path.as_str(), database, DatabaseView::open(&self.dir.join(path))?));
        }
        diff_and_commit_pages(&mut self.owner, &mut all)
    }

    fn remove_from_cluster(&mut self, paths: &[String]) -> Result<(), TrackerError> {
        let live = self.owner.copy.live_files();
        let mut transaction = self.owner.begin_commit();
        for path in paths {
            if let Some(id) = live.get(path) {
                transaction.begin_file(*id, None)?;
            }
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
) -> Result<(), TrackerError> {
    for (path, database, content) in all.iter_mut() {
        if database.id.is_none() || database.page_size != content.page_size {
            database.id = Some(owner.create_file(path, content.page_size.max(512))?);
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
        database.needs_full_compare = false;
        database.written.clear();
        database.written_at = SystemTime::now();
    }
    Ok(())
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

/// Returns whether `path` is a database whose commits are replicated.
fn is_replicated_database(databases: &BTreeMap<String, Database>, path: &str) -> bool {
    databases.get(path).is_some_and(|database| database.id.is_some())
}
