//! Staging files, which collect the chunks of a load as they are applied.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{File, OpenOptions};
use std::path::{Path, PathBuf};
use std::{fs, io};

use parking_lot::{Mutex, MutexGuard};
use rusqlite::Connection;

use crate::error::Error;
use crate::ffi::platform;
use crate::storage::disk;
use crate::write::system_rows::{SELECT_LOADS, StoredLoad};

#[cfg(test)]
mod tests;

/// File name prefix for loads in progress. It is followed by the load ID in hexadecimal.
const STAGING_FILE_PREFIX: &str = "load-";

/// The number of [`LoadFileGuard`]s that exist for each staging file, by path. Each guard represents a handle to the
/// file that is open outside the applier, the component that applies log entries.
static OPEN_COUNTS: Mutex<BTreeMap<PathBuf, usize>> = Mutex::new(BTreeMap::new());

/// Marks a load staging file as in use until this guard is dropped, so that the file is copied instead of hard-linked
/// if it becomes the database in the meantime. [`LoadFiles`] explains why this is needed.
#[derive(Debug)]
pub struct LoadFileGuard {
    path: PathBuf,
}

impl LoadFileGuard {
    /// Marks the file at `path` as in use. Call this before opening the file. Blocks on a [`LoadFilesLock`],
    /// i.e. while any staging file is being installed as the database.
    pub fn acquire(path: &Path) -> Self {
        *OPEN_COUNTS.lock().entry(path.to_owned()).or_default() += 1;
        Self { path: path.to_owned() }
    }
}

impl Drop for LoadFileGuard {
    fn drop(&mut self) {
        let mut open_counts = OPEN_COUNTS.lock();
        if let Some(count) = open_counts.get_mut(&self.path) {
            *count -= 1;
            if *count == 0 {
                open_counts.remove(&self.path);
            }
        }
    }
}

/// Prevents new [`LoadFileGuard`]s from being created, until this lock is dropped.
pub struct LoadFilesLock(MutexGuard<'static, BTreeMap<PathBuf, usize>>);

impl LoadFilesLock {
    /// Takes the lock.
    pub fn acquire() -> Self {
        Self(OPEN_COUNTS.lock())
    }

    /// Returns whether a guard for the file at `path` exists.
    pub fn is_in_use(&self, path: &Path) -> bool {
        self.0.contains_key(path)
    }
}

/// The staging files in which a node collects the chunks of each load
/// (docs/internals/design-decisions.md#load-databases-through-the-log-in-chunks).
///
/// This type owns all files named `db/load-…`, regardless of their content. The database records how many bytes of each
/// file are valid ([`StoredLoad`]), in the same transaction that applies the chunk. A file may be longer than the
/// recorded length, but never shorter.
///
/// A staging file normally becomes the database through a hard link, which is safe only if the file is not open
/// anywhere else. Closing any descriptor for it would release the POSIX locks that SQLite holds in this process. All
/// components other than the applier, which applies log entries, therefore mark the files that they open with a
/// [`LoadFileGuard`].
///
/// Invariants:
///
/// * Writing a chunk is idempotent.
/// * After [`LoadFiles::sync`], all earlier writes are durable, so the log entries that contained those chunks may be
///   purged (invariant D6).
#[derive(Debug)]
pub struct LoadFiles {
    dir: PathBuf,
    /// Whether this instance belongs to the component that applies log entries. That component closes a file itself
    /// before the file becomes the database, so it needs no [`LoadFileGuard`]s.
    is_applier: bool,
    /// The open files, by load ID.
    files: BTreeMap<u64, OpenStagingFile>,
    /// Whether an fsync has failed. A second fsync could succeed although the chunks were lost.
    is_poisoned: bool,
}

/// An open staging file.
#[derive(Debug)]
struct OpenStagingFile {
    // Declared before `_guard`, so that it is closed first.
    file: File,
    is_synced: bool,
    _guard: Option<LoadFileGuard>,
}

impl LoadFiles {
    /// Creates the instance that the log applier uses to manage the staging files in the existing directory `dir`.
    pub fn new(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            is_applier: true,
            files: BTreeMap::new(),
            is_poisoned: false,
        }
    }

    /// Like [`Self::new`], but for use outside the log applier. Each file that this instance opens is marked as in use
    /// with a [`LoadFileGuard`].
    pub fn with_guards(dir: &Path) -> Self {
        Self {
            is_applier: false,
            ..Self::new(dir)
        }
    }

    /// Makes the file for `load` durable, and closes it, e.g. before the file becomes the database.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::sync`], and leaves the file open.
    pub fn close(&mut self, load: u64) -> Result<(), Error> {
        // A later sync would skip this file, but the load can still be postponed, e.g. by a full disk.
        self.sync()?;
        self.files.remove(&load);
        Ok(())
    }

    /// Returns the path of the file for `load`, which may not exist.
    pub fn path(&self, load: u64) -> PathBuf {
        staging_path(&self.dir, load)
    }

    /// Returns whether there are no staging files.
    pub fn is_empty(&self) -> Result<bool, Error> {
        Ok(self.list()?.is_empty())
    }

    /// Writes a chunk at `offset`, without making it durable.
    ///
    /// # Errors
    ///
    /// After an [`Error::Io`], the node must stop.
    pub fn write(&mut self, load: u64, offset: u64, chunk: &[u8]) -> Result<(), Error> {
        let path = self.path(load);
        let written = self.open_staging_file(load).and_then(|open| {
            open.is_synced = false;
            disk::write_at(&open.file, &path, offset, chunk)?;
            // Start writeback now, so that the next fsync is faster.
            platform::start_writeback(&open.file, offset, chunk.len() as u64)
        });
        written.map_err(Error::io(format!("write {}", path.display())))
    }

    /// Makes all earlier writes to the open staging files durable.
    ///
    /// # Errors
    ///
    /// A failed fsync is never [retryable](Error::is_retryable), even if the disk is full (invariant D5). Every later
    /// call fails with [`Error::Poisoned`].
    pub fn sync(&mut self) -> Result<(), Error> {
        if self.is_poisoned {
            return Err(Error::Poisoned { path: self.dir.clone() });
        }
        if self.files.values().all(|open| open.is_synced) {
            return Ok(());
        }
        // Running out of file descriptors is not a failed fsync.
        drop(File::open(&self.dir).map_err(Error::io(format!("open {}", self.dir.display())))?);
        let synced = self.sync_written_files();
        self.is_poisoned = synced.is_err();
        synced.map_err(Error::into_fatal)
    }

    fn sync_written_files(&mut self) -> Result<(), Error> {
        let dirty = self.files.iter_mut().filter(|(_, open)| !open.is_synced);
        let mut last_synced_path = None;
        for (load, open) in dirty {
            let path = staging_path(&self.dir, *load);
            disk::sync_with(&path, || open.file.sync_all()).map_err(Error::io("fsync a load staging file"))?;
            open.is_synced = true;
            last_synced_path = Some(path);
        }
        let Some(path) = last_synced_path else { return Ok(()) };
        disk::sync_parent_dir(&path, disk::injector_for(&path).as_deref())
            .map_err(Error::io("fsync the directory of the load staging files"))
    }

    /// Deletes the file for `load`, if it exists.
    pub fn remove(&mut self, load: u64) -> Result<(), Error> {
        self.files.remove(&load);
        let path = self.path(load);
        let mut removed = Ok(());
        let remove = || {
            removed = disk::remove_if_exists(&path);
            Ok(())
        };
        disk::with_faults(disk::injector_for(&path).as_deref(), |it| it.on_delete(&path), remove)
            .map_err(Error::io(format!("remove {}", path.display())))?;
        removed
    }

    /// Returns the IDs of the loads that have a staging file.
    pub fn list(&self) -> Result<Vec<u64>, Error> {
        let what = || format!("list {}", self.dir.display());
        let mut loads = Vec::new();
        for entry in fs::read_dir(&self.dir).map_err(Error::io(what()))? {
            let name = entry.map_err(Error::io(what()))?.file_name();
            loads.extend(parse_load_id(&name.to_string_lossy()));
        }
        Ok(loads)
    }

    /// Returns the file for `load`, opening or creating it if necessary.
    fn open_staging_file(&mut self, load: u64) -> io::Result<&mut OpenStagingFile> {
        let path = self.path(load);
        Ok(match self.files.entry(load) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(OpenStagingFile {
                _guard: (!self.is_applier).then(|| LoadFileGuard::acquire(&path)),
                file: disk::open_file(&path, OpenOptions::new().create(true).truncate(false).write(true))?,
                is_synced: false,
            }),
        })
    }
}

/// Returns the path of the file for `load` in `dir`. The file may not exist.
pub fn staging_path(dir: &Path, load: u64) -> PathBuf {
    dir.join(format!("{STAGING_FILE_PREFIX}{load:016x}"))
}

/// Returns the load ID in a staging file's name, or `None` for any other file.
pub fn parse_load_id(name: &str) -> Option<u64> {
    u64::from_str_radix(name.strip_prefix(STAGING_FILE_PREFIX)?, 16).ok()
}

/// Reads the loads in progress from a snapshot.
pub(crate) fn read_loads(snapshot: &Connection) -> Result<Vec<StoredLoad>, Error> {
    let read = || -> rusqlite::Result<Vec<StoredLoad>> {
        let mut statement = snapshot.prepare(SELECT_LOADS)?;
        let loads = statement.query_map([], |row| {
            Ok(StoredLoad {
                id: row.get::<_, i64>(0)? as u64,
                bytes: row.get::<_, i64>(1)? as u64,
                last_index: row.get::<_, i64>(2)? as u64,
            })
        });
        loads?.collect()
    };
    read().map_err(Error::sqlite("read the loads in progress"))
}
