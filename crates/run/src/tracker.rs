//! Follows the databases of the application through its system calls, and stores each commit before it is performed.
//!
//! | journal mode | the commit |
//! | --- | --- |
//! | WAL | the write that completes a chain of frames up to a commit frame ([`crate::wal`]) |
//! | DELETE, TRUNCATE, PERSIST | the removal, cut or cleared header of the journal |
//! | several databases at once | the removal of the super-journal that names their journals |
//!
//! Invariant: the cluster has a commit before anybody can see it here. If the process dies meanwhile, its call is not
//! performed. The next process that opens the database undoes what the dead one has written, which is stored like a commit.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::cluster::tell;
use crate::copy::Copy;
use crate::local::{MAGIC, databases, is_database};
use crate::owner::{Loss, Owner};
use crate::wal::{Overwrites, Upcoming, Wal, read_at};

/// First bytes of a rollback journal.
const JOURNAL_MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];

/// Time after the last write that was seen, within which the file system may still date the file.
const CLOCK_SLACK: Duration = Duration::from_secs(1);

/// First pages that a new file may get without a journal: `VACUUM INTO` writes whole databases like that.
const FIRST_PAGES_MAX: usize = 4;

/// Size of the pages in which files are stored that are no databases.
const FILE_PAGE_BYTES: u32 = 4096;
/// Bytes of two files that are compared at a time.
const COMPARED_BYTES: usize = 64 * 1024;

/// The answer to a call that changes a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The application may perform the call.
    Permit,
    /// The call has been performed in the application's place.
    Done,
}

/// A failure that ends the application.
#[derive(Debug, thiserror::Error)]
pub enum Trouble {
    /// The cluster or the local copy.
    #[error(transparent)]
    Loss(#[from] Loss),
    /// A file of the application cannot be read or written.
    #[error("files of the application: {0}")]
    Disk(#[from] io::Error),
    /// A database is used in a way that cannot be protected.
    #[error("{0}")]
    Unprotected(String),
}

/// A file whose name belongs to a database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part<'p> {
    Database(&'p str),
    Wal(&'p str),
    Journal(&'p str),
    SuperJournal,
    SharedMemory,
}

impl Part<'_> {
    fn of(path: &str) -> Part<'_> {
        if let Some(database) = path.strip_suffix("-wal") {
            Part::Wal(database)
        } else if let Some(database) = path.strip_suffix("-journal") {
            Part::Journal(database)
        } else if path.ends_with("-shm") {
            Part::SharedMemory
        } else if is_super_journal(path) {
            Part::SuperJournal
        } else {
            Part::Database(path)
        }
    }
}

/// `NAME-mjXXXXXX9XX`, as SQLite forms it.
fn is_super_journal(path: &str) -> bool {
    let end = path.rsplit_once("-mj").map(|(_, end)| end);
    end.is_some_and(|end| end.len() == 9 && end.chars().all(|digit| digit.is_ascii_hexdigit()))
}

/// Returns whether a file belongs to a database in the same folder: its journal, or its WAL.
pub fn is_part(location: &Path) -> bool {
    let Some(path) = location.to_str() else { return false };
    match Part::of(path) {
        Part::Database(_) => false,
        Part::Wal(database) | Part::Journal(database) => Path::new(database).exists(),
        Part::SuperJournal | Part::SharedMemory => true,
    }
}

/// A database of the application.
#[derive(Debug)]
struct Database {
    /// Id in the cluster; `None` before the first commit.
    id: Option<i64>,
    /// Number of the file, which changes when it is replaced.
    inode: u64,
    page_size: u32,
    /// The WAL with its number.
    wal: Option<(File, u64, Wal)>,
    /// Positions of the pages that were written since the last commit with a journal.
    written: BTreeSet<u64>,
    /// Time of the last write that was seen. A later change was made by somebody else.
    written_at: SystemTime,
    /// Whether the next commit must compare all pages.
    is_uncertain: bool,
    /// Number of times the first page was written without a journal.
    first_pages: usize,
    /// Whether the file was emptied, to be written anew without SQLite. It is stored when it is closed.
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
            is_uncertain: id.is_none(),
            first_pages: 0,
            is_rewritten: false,
        }
    }
}

/// All databases in the application's folder.
pub struct Tracker {
    folder: PathBuf,
    /// Stores the commits.
    pub owner: Owner,
    databases: BTreeMap<String, Database>,
}

impl Tracker {
    /// Creates a tracker of files that are equal to those in the cluster.
    ///
    /// # Errors
    ///
    /// A file cannot be read.
    pub fn new(folder: &Path, owner: Owner) -> io::Result<Tracker> {
        let mut databases = BTreeMap::new();
        for (path, id) in owner.copy.live() {
            let Some(file) = owner.copy.files.get(&id).filter(|file| file.length.is_some()) else {
                continue;
            };
            if let Ok(metadata) = folder.join(&path).metadata() {
                databases.insert(path, Database::new(Some(id), metadata.ino(), file.page_size));
            }
        }
        Ok(Tracker {
            folder: folder.to_owned(),
            owner,
            databases,
        })
    }

    /// Stores all databases in the folder as one commit: those of an application that has run without a cluster before.
    ///
    /// # Errors
    ///
    /// [`Trouble`].
    pub fn import(&mut self) -> Result<usize, Trouble> {
        let found = databases(&self.folder)?;
        let paths: Vec<String> = found.into_iter().map(|found| found.path).collect();
        self.store_whole(&paths)?;
        let missing: Vec<String> = self
            .owner
            .copy
            .live()
            .into_keys()
            .filter(|path| !paths.contains(path) && !self.folder.join(path).exists())
            .collect();
        self.remove(&missing)?;
        Ok(paths.len())
    }

    /// Handles a write of `bytes` at `offset` to the file at `path` inside the folder. `open` opens the same file again.
    ///
    /// # Errors
    ///
    /// [`Trouble`]; the application must be ended then.
    pub fn write(
        &mut self,
        path: &str,
        (bytes, offset): (&[u8], u64),
        open: impl Fn() -> io::Result<File>,
    ) -> Result<Verdict, Trouble> {
        match self.part(path) {
            Part::Wal(database) => self.write_wal(database, (bytes, offset), open),
            Part::Journal(database) if offset == 0 && bytes.iter().all(|byte| *byte == 0) => {
                self.end_journal(database)?;
                Ok(Verdict::Permit)
            }
            Part::Database(path) => self.write_page(path, bytes, offset),
            Part::Journal(_) | Part::SuperJournal | Part::SharedMemory => Ok(Verdict::Permit),
        }
    }

    /// Handles a change of the length of the file at `path`.
    ///
    /// # Errors
    ///
    /// [`Trouble`]; the application must be ended then.
    pub fn truncate(&mut self, path: &str, length: u64) -> Result<(), Trouble> {
        match self.part(path) {
            Part::Journal(database) if length == 0 => self.end_journal(database)?,
            Part::Wal(database) if length == 0 => self.end_wal(database)?,
            Part::Database(path) => {
                if let Some(database) = self.databases.get_mut(path) {
                    database.written_at = SystemTime::now();
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Notes that the file at `path` is emptied: a copy of another one takes its place.
    pub fn empty(&mut self, path: &str) {
        if let Some(database) = self.databases.get_mut(path) {
            (database.is_rewritten, database.is_uncertain) = (true, true);
        }
    }

    /// Handles the removal of the file at `path`.
    ///
    /// # Errors
    ///
    /// [`Trouble`]; the application must be ended then.
    pub fn unlink(&mut self, path: &str) -> Result<Verdict, Trouble> {
        match self.part(path) {
            Part::Journal(database) => self.end_journal(database)?,
            Part::SuperJournal => {
                let journals = self.journals_of(path)?;
                self.commit_journals(&journals)?;
            }
            Part::Wal(database) => self.end_wal(database)?,
            Part::Database(database) if self.databases.contains_key(database) => {
                self.remove(&[database.to_owned()])?;
                return match std::fs::remove_file(self.folder.join(path)) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
                    _ => Ok(Verdict::Done),
                };
            }
            Part::Database(_) | Part::SharedMemory => {}
        }
        Ok(Verdict::Permit)
    }

    /// Returns what the file at `path` is. Databases may have any name.
    fn part<'p>(&self, path: &'p str) -> Part<'p> {
        if self.databases.contains_key(path) {
            Part::Database(path)
        } else {
            Part::of(path)
        }
    }

    /// Stores the transaction whose journal is about to become invalid: it was committed, or undone after a process had died.
    fn end_journal(&mut self, database: &str) -> Result<(), Trouble> {
        if has_journal(&self.folder, database) {
            self.commit_journals(&[database.to_owned()])?;
        }
        Ok(())
    }

    /// Stores what a rename has brought to `to` and taken from `from`, after it was done.
    ///
    /// # Errors
    ///
    /// [`Trouble`]; the application must be ended then.
    pub fn renamed(&mut self, from: Option<&str>, to: Option<&str>) -> Result<(), Trouble> {
        let mut arrived = Vec::new();
        if let Some(to) = to {
            let database = match Part::of(to) {
                Part::Wal(database) | Part::Database(database) => database,
                _ => to,
            };
            arrived = databases(&self.folder)?
                .into_iter()
                .map(|found| found.path)
                .filter(|path| is_inside(path, database))
                .collect();
        }
        let left = |path: &&String| from.is_some_and(|from| is_inside(path, from)) && !self.folder.join(path).exists();
        let left: Vec<String> = self.databases.keys().filter(left).cloned().collect();
        self.store_whole(&arrived)?;
        self.remove(&left)
    }

    /// Stores the file at `path` as it is now. A database whose commits are held is left out.
    ///
    /// # Errors
    ///
    /// [`Trouble`]; the application must be ended then.
    pub fn store_closed(&mut self, path: &str) -> Result<(), Trouble> {
        let is_held = |database: &Database| database.id.is_some() && !database.is_rewritten;
        if self.databases.get(path).is_some_and(is_held) {
            return Ok(());
        }
        if !is_database(&self.folder.join(path)) {
            return self.store_file(path);
        }
        if has_journal(&self.folder, path) {
            // A transaction is under way, and its commit will be held.
            return Ok(());
        }
        let modified = self.metadata(path)?.modified()?;
        self.store_whole(&[path.to_owned()])?;
        if let Some(database) = self.databases.get_mut(path)
            && SystemTime::now() < modified + CLOCK_SLACK
        {
            // Perhaps it was somebody else who has closed it, and the copy goes on.
            (database.is_rewritten, database.is_uncertain) = (true, true);
        }
        Ok(())
    }

    /// Removes the file at `path`, or all files below that folder, from the cluster if they are gone here.
    ///
    /// # Errors
    ///
    /// [`Trouble`]; the application must be ended then.
    pub fn remove_missing(&mut self, path: &str) -> Result<(), Trouble> {
        let is_below = |file: &str| path.is_empty() || is_inside(file, path);
        let live = self.owner.copy.live().into_keys();
        let is_gone =
            |file: &String| is_below(file) && !self.databases.contains_key(file) && !self.folder.join(file).exists();
        let gone: Vec<String> = live.filter(is_gone).collect();
        self.remove(&gone)
    }

    /// Stores a file that is no database, if it has changed.
    fn store_file(&mut self, path: &str) -> Result<(), Trouble> {
        let location = self.folder.join(path);
        let Ok(file) = File::open(&location) else { return Ok(()) };
        let metadata = file.metadata()?;
        let length = metadata.len();
        let live = self.owner.copy.live().get(path).copied();
        let is_new = length == 0 && (live.is_none() || self.databases.contains_key(path));
        if is_new || live.is_some_and(|id| is_equal(&file, length, &self.owner.copy, id).unwrap_or(false)) {
            return Ok(());
        }
        let id = self
            .owner
            .create_file(path, FILE_PAGE_BYTES, metadata.mode() & 0o7777)?;
        let mut transaction = self.owner.begin();
        transaction.open(id, Some(length))?;
        let mut page = vec![0; FILE_PAGE_BYTES as usize];
        for number in 0..length.div_ceil(u64::from(FILE_PAGE_BYTES)) {
            page.fill(0);
            read_at(&file, &mut page, number * u64::from(FILE_PAGE_BYTES))?;
            transaction.put(number as u32, &page)?;
        }
        Ok(transaction.finish()?)
    }

    /// Returns the databases whose journals a super-journal names.
    fn journals_of(&self, path: &str) -> Result<Vec<String>, Trouble> {
        let names = match std::fs::read(self.folder.join(path)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            names => names?,
        };
        let names = names
            .split(|byte| *byte == 0)
            .filter_map(|name| std::str::from_utf8(name).ok());
        let journals = names.filter_map(|name| {
            let inside = Path::new(name).strip_prefix(&self.folder).ok()?;
            let database = inside.to_str()?.strip_suffix("-journal")?;
            Some(database.to_owned())
        });
        Ok(journals.collect())
    }

    fn metadata(&self, path: &str) -> io::Result<Metadata> {
        self.folder.join(path).metadata()
    }

    /// Returns the database at `path`. One that has taken the place of another is a new one.
    fn database(&mut self, path: &str) -> io::Result<&mut Database> {
        let inode = self.metadata(path)?.ino();
        let is_known = self.databases.get(path).is_some_and(|database| database.inode == inode);
        if !is_known {
            self.databases.insert(path.to_owned(), Database::new(None, inode, 0));
        }
        self.databases
            .get_mut(path)
            .ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))
    }

    /// Notes a page that is written into a database: by a transaction with a journal, or from the WAL.
    fn write_page(&mut self, path: &str, bytes: &[u8], offset: u64) -> Result<Verdict, Trouble> {
        let is_new = !self.databases.contains_key(path);
        let is_first = offset == 0 && bytes.starts_with(MAGIC);
        let is_safe = has_journal(&self.folder, path) || has_wal(&self.folder, path);
        if is_new && !is_first && !is_safe {
            // No database, as far as anybody can tell.
            return Ok(Verdict::Permit);
        }
        let location = self.folder.join(path);
        let database = self.database(path)?;
        if !is_safe && !database.is_rewritten {
            database.first_pages += usize::from(is_first);
            if database.id.is_some() || database.first_pages > FIRST_PAGES_MAX {
                return Err(Trouble::Unprotected(format!(
                    "{path} is written without a journal, so its commits cannot be held: PRAGMA journal_mode is OFF or MEMORY there; \
                     set it to WAL or DELETE"
                )));
            }
        }
        database.note_foreign_changes(&location)?;
        database.written.insert(offset);
        database.written_at = SystemTime::now();
        Ok(Verdict::Permit)
    }

    fn write_wal(
        &mut self,
        path: &str,
        (bytes, offset): (&[u8], u64),
        open: impl Fn() -> io::Result<File>,
    ) -> Result<Verdict, Trouble> {
        let inode = self.metadata(&format!("{path}-wal"))?.ino();
        let database = self.database(path)?;
        if database.wal.as_ref().is_none_or(|(_, known, _)| *known != inode) {
            let Some(file) = open_of_living(open)? else {
                return Ok(Verdict::Permit);
            };
            let wal = Wal::scan(&file)?;
            // Commits that nobody saw: they are stored together with the next one.
            database.is_uncertain |= wal.has_commits();
            database.wal = Some((file, inode, wal));
        }
        let Some((file, _, wal)) = &mut database.wal else {
            return Ok(Verdict::Permit);
        };
        let file = file.try_clone()?;
        let next = Upcoming {
            file: &file,
            bytes,
            offset,
        };
        match wal.overwrites(&next)? {
            Overwrites::Nothing => {}
            Overwrites::LastCommit => self.undo(path, &next)?,
            Overwrites::All => self.end_wal(path)?,
            Overwrites::Unknown => {
                tell(&format!(
                    "{path}: another program has written to this database; all of it is compared with the next commit"
                ));
                *wal = Wal::scan_before(&file, offset)?;
                database.is_uncertain = true;
            }
        }
        let mut is_commit = false;
        let mut is_found = self.with_wal(path, |wal| wal.write(&next))?;
        while is_found {
            is_commit = true;
            self.commit_wal(path, &next)?;
            is_found = self.with_wal(path, |wal| {
                wal.accept();
                wal.extend(&next)
            })?;
        }
        if !is_commit {
            return Ok(Verdict::Permit);
        }
        file.write_all_at(bytes, offset)?;
        Ok(Verdict::Done)
    }

    fn with_wal<T: Default>(&mut self, path: &str, work: impl FnOnce(&mut Wal) -> io::Result<T>) -> io::Result<T> {
        let wal = self.databases.get_mut(path).and_then(|database| database.wal.as_mut());
        wal.map_or_else(|| Ok(T::default()), |(_, _, wal)| work(wal))
    }

    /// Stores the commit that `next` completes.
    fn commit_wal(&mut self, path: &str, next: &Upcoming<'_>) -> Result<(), Trouble> {
        let (folder, owner) = (&self.folder, &mut self.owner);
        let Some(database) = self.databases.get_mut(path) else {
            return Ok(());
        };
        database.note_foreign_changes(&folder.join(path))?;
        let Some((_, _, wal)) = &database.wal else {
            return Ok(());
        };
        if database.is_uncertain || database.page_size != wal.page_size() {
            let file = File::open(folder.join(path))?;
            let content = Content::with_wal(file, wal, next, wal.upcoming())?;
            return store_all(owner, &mut [(path, database, content)], folder);
        }
        let Some(id) = database.id else { return Ok(()) };
        let mut page = vec![0; wal.page_size() as usize];
        let mut transaction = owner.begin();
        transaction.open(id, Some(u64::from(wal.pages()) * u64::from(wal.page_size())))?;
        for (number, frame) in wal.changed().into_iter().filter(|(number, _)| *number <= wal.pages()) {
            wal.read_page(next, frame, &mut page)?;
            transaction.put(number - 1, &page)?;
        }
        transaction.finish()?;
        // Checkpoints have written these.
        database.written.clear();
        Ok(())
    }

    /// Takes the last commit back in the cluster too: its process died before it told the others, and they go on without it.
    fn undo(&mut self, path: &str, next: &Upcoming<'_>) -> Result<(), Trouble> {
        let owner = &mut self.owner;
        let Some(database) = self.databases.get_mut(path) else {
            return Ok(());
        };
        let (Some(id), Some((_, _, wal))) = (database.id, &mut database.wal) else {
            return Ok(());
        };
        let before = Upcoming { bytes: &[], ..*next };
        let undone = wal.pages_in(&before, wal.before_last()..wal.committed())?;
        wal.forget_last();
        let file = File::open(self.folder.join(path))?;
        let content = Content::with_wal(file, wal, &before, wal.committed())?;
        tell(&format!(
            "{path}: a process died while it committed, and the others go on without that commit"
        ));
        let mut transaction = owner.begin();
        transaction.open(id, Some(content.length()))?;
        for page in undone.into_keys().filter(|page| *page <= content.pages) {
            transaction.put(page - 1, &content.page(page)?)?;
        }
        Ok(transaction.finish()?)
    }

    /// Checks, before a WAL begins anew or goes, that the database has its last commit.
    fn end_wal(&mut self, path: &str) -> Result<(), Trouble> {
        let (folder, owner) = (&self.folder, &mut self.owner);
        let Some(database) = self.databases.get_mut(path) else {
            return Ok(());
        };
        let Some((file, _, wal)) = database.wal.take() else {
            return Ok(());
        };
        let content = Content::of(File::open(folder.join(path))?)?;
        let id = match database.id {
            _ if content.page_size == 0 => return Ok(()),
            Some(id) if !database.is_uncertain => id,
            _ => return store_all(owner, &mut [(path, database, content)], folder),
        };
        if wal.has_commits() {
            let whole = Upcoming {
                file: &file,
                bytes: &[],
                offset: 0,
            };
            let last = wal.pages_in(&whole, wal.before_last()..wal.committed())?;
            let mut transaction = owner.begin();
            transaction.open(id, Some(content.length()))?;
            for page in last.into_keys().filter(|page| *page <= content.pages) {
                transaction.put(page - 1, &content.page(page)?)?;
            }
            transaction.finish()?;
        }
        Ok(())
    }

    /// Stores the transactions of databases whose journals are about to go.
    fn commit_journals(&mut self, paths: &[String]) -> Result<(), Trouble> {
        let mut uncertain = Vec::new();
        for path in paths {
            let location = self.folder.join(path);
            let Ok(file) = File::open(&location) else { continue };
            let content = Content::of(file)?;
            let database = self.database(path)?;
            database.note_foreign_changes(&location)?;
            if content.page_size != 0 && (database.is_uncertain || database.page_size != content.page_size) {
                uncertain.push(path.clone());
            }
        }
        self.store_whole(&uncertain)?;
        let mut transaction = self.owner.begin();
        for path in paths.iter().filter(|path| !uncertain.contains(path)) {
            let Some(database) = self.databases.get_mut(path) else {
                continue;
            };
            let content = Content::of(File::open(self.folder.join(path))?)?;
            let (Some(id), false) = (database.id, content.page_size == 0) else {
                continue;
            };
            transaction.open(id, Some(content.length()))?;
            for offset in std::mem::take(&mut database.written) {
                let page = (offset / u64::from(content.page_size)) as u32 + 1;
                if page <= content.pages {
                    transaction.put(page - 1, &content.page(page)?)?;
                }
            }
        }
        Ok(transaction.finish()?)
    }

    /// Stores all pages of databases that differ from the cluster's, as one commit.
    fn store_whole(&mut self, paths: &[String]) -> Result<(), Trouble> {
        for path in paths {
            self.database(path)?;
        }
        let mut all = Vec::new();
        for (path, database) in self.databases.iter_mut().filter(|(path, _)| paths.contains(path)) {
            let file = File::open(self.folder.join(path))?;
            let content = match File::open(self.folder.join(format!("{path}-wal"))) {
                Ok(log) => {
                    let whole = Upcoming {
                        file: &log,
                        bytes: &[],
                        offset: 0,
                    };
                    let wal = Wal::scan(&log)?;
                    Content::with_wal(file, &wal, &whole, wal.committed())?
                }
                Err(_) => Content::of(file)?,
            };
            all.push((path.as_str(), database, content));
        }
        store_all(&mut self.owner, &mut all, &self.folder)
    }

    fn remove(&mut self, paths: &[String]) -> Result<(), Trouble> {
        let live = self.owner.copy.live();
        let mut transaction = self.owner.begin();
        for path in paths {
            if let Some(id) = live.get(path) {
                transaction.open(*id, None)?;
            }
            self.databases.remove(path);
        }
        Ok(transaction.finish()?)
    }
}

impl Database {
    /// Makes the next commit compare all pages if somebody else has written to the file.
    fn note_foreign_changes(&mut self, location: &Path) -> io::Result<()> {
        let changed = location.metadata()?.modified()?;
        if self.id.is_some() && !self.is_uncertain && changed > self.written_at + CLOCK_SLACK {
            tell(&format!(
                "{}: another program has written to this database; all of it is compared with the next commit",
                location.display()
            ));
            self.is_uncertain = true;
        }
        Ok(())
    }
}

/// Stores all pages of some databases, as one commit.
fn store_all(owner: &mut Owner, all: &mut [(&str, &mut Database, Content)], folder: &Path) -> Result<(), Trouble> {
    for (path, database, content) in all.iter_mut() {
        if database.id.is_none() || database.page_size != content.page_size {
            let mode = folder.join(*path).metadata()?.mode() & 0o7777;
            database.id = Some(owner.create_file(path, content.page_size.max(512), mode)?);
            database.page_size = content.page_size;
        }
    }
    let mut transaction = owner.begin();
    for (_, database, content) in all.iter() {
        let Some(id) = database.id else { continue };
        transaction.open(id, Some(content.length()))?;
        for page in 1..=content.pages {
            transaction.put(page - 1, &content.page(page)?)?;
        }
    }
    transaction.finish()?;
    for (_, database, _) in all {
        (database.is_uncertain, database.is_rewritten) = (false, false);
        database.written.clear();
        database.written_at = SystemTime::now();
    }
    Ok(())
}

/// A database as SQLite reads it: its file, and the newer pages in its WAL.
struct Content {
    file: File,
    page_size: u32,
    pages: u32,
    newer: Option<NewerPages>,
}

/// Pages in a WAL, as it will be once a write is done.
struct NewerPages {
    wal: File,
    bytes: Vec<u8>,
    offset: u64,
    positions: BTreeMap<u32, u64>,
}

impl Content {
    /// Opens a database without a WAL. An empty file has pages of size 0.
    fn of(file: File) -> io::Result<Content> {
        let mut header = [0; 18];
        let is_database = read_at(&file, &mut header, 0)? == header.len() && header.starts_with(MAGIC);
        let page_size = match u32::from(u16::from_be_bytes([header[16], header[17]])) {
            _ if !is_database => 0,
            1 => 65536,
            size => size,
        };
        let length = file.metadata()?.len();
        Ok(Content {
            file,
            page_size,
            pages: length.checked_div(page_size.into()).unwrap_or_default() as u32,
            newer: None,
        })
    }

    /// Opens a database with the first `frames` frames of its WAL.
    fn with_wal(file: File, wal: &Wal, next: &Upcoming<'_>, frames: u32) -> io::Result<Content> {
        let content = Content::of(file)?;
        if frames == 0 {
            return Ok(content);
        }
        let newest = wal.pages_in(next, 0..frames)?.into_iter();
        Ok(Content {
            page_size: wal.page_size(),
            pages: wal.pages(),
            newer: Some(NewerPages {
                wal: next.file.try_clone()?,
                bytes: next.bytes.to_vec(),
                offset: next.offset,
                positions: newest.map(|(page, frame)| (page, wal.page_offset(frame))).collect(),
            }),
            ..content
        })
    }

    fn length(&self) -> u64 {
        u64::from(self.pages) * u64::from(self.page_size)
    }

    /// Reads a page, from 1. One that was never written is zero.
    fn page(&self, number: u32) -> io::Result<Vec<u8>> {
        let mut page = vec![0; self.page_size as usize];
        let newer = self
            .newer
            .as_ref()
            .and_then(|newer| Some((newer, *newer.positions.get(&number)?)));
        if let Some((newer, position)) = newer {
            let wal = Upcoming {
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

/// Opens the file of a caller before its commit is stored: afterwards the caller may be gone, and the commit must be carried through.
/// Returns `None` if it is gone already, and nothing has happened yet.
fn open_of_living(open: impl Fn() -> io::Result<File>) -> io::Result<Option<File>> {
    match open() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

/// Returns whether `path` is `folder` or below it.
fn is_inside(path: &str, folder: &str) -> bool {
    path == folder || path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

/// Returns whether a file equals the cluster's.
fn is_equal(file: &File, length: u64, copy: &Copy, id: i64) -> io::Result<bool> {
    if copy.files.get(&id).and_then(|stored| stored.length) != Some(length) {
        return Ok(false);
    }
    let stored = File::open(copy.location(id))?;
    let (mut one, mut other) = (vec![0; COMPARED_BYTES], vec![0; COMPARED_BYTES]);
    for at in (0..length).step_by(COMPARED_BYTES) {
        let (first, second) = (read_at(file, &mut one, at)?, read_at(&stored, &mut other, at)?);
        if one[..first] != other[..second] {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns whether a database has a journal that SQLite would play back.
pub fn has_journal(folder: &Path, database: &str) -> bool {
    let mut magic = [0; 8];
    let journal = File::open(folder.join(format!("{database}-journal")));
    journal.is_ok_and(|journal| read_at(&journal, &mut magic, 0).is_ok() && magic == JOURNAL_MAGIC)
}

fn has_wal(folder: &Path, database: &str) -> bool {
    let wal = folder.join(format!("{database}-wal")).metadata();
    wal.is_ok_and(|wal| wal.len() > 0)
}

/// Returns whether a rename of `location` moves a database, a part of one, or a folder.
pub fn is_relevant(location: &Path) -> bool {
    location.is_dir() || location.to_str().is_some_and(|path| path.ends_with("-wal")) || is_database(location)
}
