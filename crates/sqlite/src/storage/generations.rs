//! Replaces the database atomically by keeping each version in its own directory, called a generation.
//!
//! A load or a resync replaces the whole database while readers may still be using the old one. The new database is
//! therefore built in a new directory, and a small pointer file is then switched to that directory. This module owns
//! the `db` directory and does not look inside the databases.
//!
//! ```text
//!  db.sqlite         a symbolic link to the current database, for other programs
//!  db/current        the number of the current generation
//!  db/7/db.sqlite    the current database, with its -wal, its -shm and the checksums of its pages
//!  db/8/db.sqlite    a database being built, or an old database that still has readers
//!  db/incoming-ID    the part of another node's database that has been received so far
//!  db/corrupt-5      the newest corrupt or diverged database, kept for inspection
//!  db/scratch-0      temporary backup files, or an old database being deleted
//!
//!  begin ──► db/8 ──► built, validated, fsynced ──switch──► current = 8 ──► last user deletes db/7
//! ```
//!
//! After a crash, startup deletes the generation that is not current: `db/8` before the switch, and `db/7` after it.
//!
//! Invariants:
//! * `current` is a state file that is replaced atomically. It always points to a complete generation, even after a
//!   crash.
//! * `current` points to a generation only after all of that generation's files have been fsynced.
//! * Unrecognized files are never deleted. Errors about them include their path.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::{fs, io};

use common::state_file::StateFileFormat;
use parking_lot::Mutex;
use prost::Message;

use crate::error::Error;
use crate::storage::checksums::PageChecksums;
use crate::storage::disk;
use crate::storage::disk::FileRemover;
use crate::storage::generations::invalidate::invalidate_database;

mod invalidate;
mod kept;
mod link;
#[cfg(test)]
mod tests;

const DB_DIR: &str = "db";
const POINTER_FILE: &str = "current";
const DATABASE_FILE: &str = "db.sqlite";
/// Name prefix of directories whose database was corrupt or had diverged.
const CORRUPT_PREFIX: &str = "corrupt-";

/// Format of the `current` file.
const POINTER_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLDB\0",
    version: 1,
};

/// Manages the generations in one data directory. Only one `GenerationStore` may use a directory at a time.
#[derive(Debug)]
pub struct GenerationStore {
    dir: PathBuf,
    current: Generation,
    /// The number of the most recently created generation. Numbers are never reused within a process.
    last_number: u64,
    remover: FileRemover,
    /// Cloned into each [`PendingGeneration`], so that the reference count shows whether any pending generation exists.
    unfinished: Arc<()>,
    purpose: Purpose,
}

/// What the databases of a [`GenerationStore`] are for.
#[derive(Clone, Debug)]
enum Purpose {
    /// They are a node's database, and have page checksums.
    Node { mismatch_count: Arc<AtomicU64> },
    /// They are temporary, e.g. for replaying a log archive, or are only being inspected.
    Scratch,
}

/// A cheaply cloneable handle to a database directory. Every user of the database keeps a handle, which prevents the
/// directory from being deleted.
#[derive(Clone, Debug)]
pub struct Generation {
    inner: Arc<GenerationDir>,
}

/// A generation that is being built. Dropping it without [`GenerationStore::switch`] deletes its directory.
#[derive(Debug)]
pub struct PendingGeneration {
    // Declared first so that it is dropped first. The directory must be deleted before `GenerationStore::is_building`
    // returns false.
    generation: Generation,
    _unfinished: Arc<()>,
}

#[derive(Debug)]
struct GenerationDir {
    number: u64,
    dir: PathBuf,
    state: Mutex<GenerationState>,
    checksums: Arc<PageChecksums>,
    remover: FileRemover,
}

/// Determines what happens to a generation's directory when its last handle is dropped.
#[derive(Clone, Copy, Debug)]
enum GenerationState {
    /// The generation is not current yet, and is deleted.
    Pending,
    /// The generation may be current, or is kept for inspection.
    Kept,
    /// The generation has been replaced durably. It is invalidated, and then deleted.
    Replaced,
}

impl GenerationStore {
    /// Opens the current generation in `data_dir`, or durably creates an empty first generation. Also deletes all other
    /// generations and any scratch directories, which a crash may have left behind.
    ///
    /// No database in `data_dir` may be open when this is called.
    ///
    /// # Errors
    ///
    /// [`Error::UnrecognizedFile`] if a file is corrupt or was not created by Quorlite. Nothing is deleted in that
    /// case.
    pub fn open(data_dir: &Path) -> Result<Self, Error> {
        Self::open_with(data_dir, FileRemover::Immediate)
    }

    /// Like [`Self::open`], but uses `remover` to delete unused databases.
    pub fn open_with(data_dir: &Path, remover: FileRemover) -> Result<Self, Error> {
        let mismatch_count = Arc::default();
        Self::open_for(Purpose::Node { mismatch_count }, data_dir, remover)
    }

    /// Like [`Self::open_with`], for temporary databases, which have no page checksums.
    pub fn open_scratch(data_dir: &Path, remover: FileRemover) -> Result<Self, Error> {
        Self::open_for(Purpose::Scratch, data_dir, remover)
    }

    fn open_for(purpose: Purpose, data_dir: &Path, remover: FileRemover) -> Result<Self, Error> {
        reject_rqlite_dir(data_dir)?;
        let dir = data_dir.join(DB_DIR);
        fs::create_dir_all(&dir).map_err(Error::io(format!("create {}", dir.display())))?;
        sync_dir(data_dir)?;
        let found = list_generations(&dir)?;
        let number = match read_pointer(&dir.join(POINTER_FILE))? {
            Some(number) => number,
            None => {
                reject_databases_without_pointer(&dir, &found)?;
                create_generation_dir(&dir, 1)?;
                write_pointer(&dir, 1)?;
                1
            }
        };
        let current = Generation::new(&dir, number, remover, GenerationState::Kept, &purpose);
        check_dir_exists(&current)?;
        for number in found.iter().filter(|number| **number != current.number()) {
            let unused = dir.join(number.to_string());
            if *number < current.number() {
                // The previous process may have crashed before its switch was durable.
                sync_dir(&dir)?;
                invalidate_database(&unused.join(DATABASE_FILE));
            }
            remove_dir(&unused, remover)?;
        }
        current.remove_unfinished_copy()?;
        disk::remove_scratch_dirs(&dir, remover)?;
        Ok(Self {
            dir,
            last_number: number,
            current,
            remover,
            unfinished: Arc::default(),
            purpose,
        })
    }

    /// Returns the current generation, if there is one, and the directories of all other generations, which the next
    /// startup deletes. Does not modify any files.
    ///
    /// # Errors
    ///
    /// See [`Self::open`].
    pub fn inspect(data_dir: &Path) -> Result<(Option<Generation>, Vec<PathBuf>), Error> {
        reject_rqlite_dir(data_dir)?;
        let dir = data_dir.join(DB_DIR);
        if !dir.is_dir() {
            return Ok((None, Vec::new()));
        }
        let found = list_generations(&dir)?;
        let Some(number) = read_pointer(&dir.join(POINTER_FILE))? else {
            reject_databases_without_pointer(&dir, &found)?;
            return Ok((None, Vec::new()));
        };
        let current = Generation::new(
            &dir,
            number,
            FileRemover::Immediate,
            GenerationState::Kept,
            &Purpose::Scratch,
        );
        check_dir_exists(&current)?;
        let others = found.iter().filter(|other| **other != number);
        let others = others.map(|other| dir.join(other.to_string())).collect();
        Ok((Some(current), others))
    }

    /// Returns the current generation.
    pub fn current(&self) -> &Generation {
        &self.current
    }

    /// Creates an empty directory for the next database.
    pub fn begin_generation(&mut self) -> Result<PendingGeneration, Error> {
        self.last_number += 1;
        create_generation_dir(&self.dir, self.last_number)?;
        Ok(PendingGeneration {
            generation: Generation::new(
                &self.dir,
                self.last_number,
                self.remover,
                GenerationState::Pending,
                &self.purpose,
            ),
            _unfinished: self.unfinished.clone(),
        })
    }

    /// Returns whether any [`PendingGeneration`] exists. The directory of a pending generation may still be written to
    /// or deleted.
    pub fn is_building(&self) -> bool {
        Arc::strong_count(&self.unfinished) > 1
    }

    /// Fsyncs all files of `pending` and durably makes it the current generation. The database in `pending` must not be
    /// open. The previous generation is deleted when its last handle is dropped.
    ///
    /// # Errors
    ///
    /// After a [retryable](Error::is_retryable) error, `pending` has been deleted. After any other error, the `current`
    /// file may point to either generation, and only a restart can determine which.
    pub fn switch(&mut self, pending: PendingGeneration) -> Result<Generation, Error> {
        let previous = self.make_current(pending)?;
        *previous.inner.state.lock() = GenerationState::Replaced;
        Ok(self.current.clone())
    }

    /// Like [`Self::switch`], but for a previous database that could not be opened. That database is moved to a
    /// `corrupt-N` directory for inspection, and any older `corrupt-N` directory is deleted. Returns the new generation
    /// and the path of the `corrupt-N` directory.
    pub fn replace_corrupt(&mut self, pending: PendingGeneration) -> Result<(Generation, PathBuf), Error> {
        for old in list_corrupt_dirs(&self.dir)? {
            remove_dir(&old, self.remover)?;
        }
        let previous = self.make_current(pending)?;
        // If the process crashes before this rename, the next startup deletes the corrupt database instead of keeping
        // it for inspection.
        let corrupt_dir = previous.kept_dir();
        fs::rename(previous.dir(), &corrupt_dir).map_err(Error::io(format!("rename {}", previous.dir().display())))?;
        sync_dir(&self.dir)?;
        Ok((self.current.clone(), corrupt_dir))
    }

    /// Makes `pending` the current generation, and returns the previous generation.
    fn make_current(&mut self, pending: PendingGeneration) -> Result<Generation, Error> {
        let next = pending.generation;
        debug_assert_eq!(
            next.db_dir(),
            self.dir,
            "the generation belongs to another data directory"
        );
        sync_files(next.dir())?;
        sync_dir(&self.dir)?;
        let written = write_pointer(&self.dir, next.number());
        // The pointer may name `next` even after a fatal error. If it does not, startup deletes `next`.
        if !written.as_ref().is_err_and(Error::is_retryable) {
            *next.inner.state.lock() = GenerationState::Kept;
        }
        written?;
        Ok(std::mem::replace(&mut self.current, next))
    }
}

impl Generation {
    fn new(db_dir: &Path, number: u64, remover: FileRemover, state: GenerationState, purpose: &Purpose) -> Self {
        let dir = db_dir.join(number.to_string());
        let checksums = match purpose {
            Purpose::Node { mismatch_count } => {
                PageChecksums::register(&dir.join(DATABASE_FILE), mismatch_count.clone())
            }
            Purpose::Scratch => Arc::default(),
        };
        Self {
            inner: Arc::new(GenerationDir {
                number,
                dir,
                state: Mutex::new(state),
                checksums,
                remover,
            }),
        }
    }

    /// Returns the generation number, which increases with each generation.
    pub fn number(&self) -> u64 {
        self.inner.number
    }

    /// Returns the generation's directory.
    pub fn dir(&self) -> &Path {
        &self.inner.dir
    }

    /// Returns the path of the generation's database file.
    pub fn database(&self) -> PathBuf {
        self.inner.dir.join(DATABASE_FILE)
    }

    /// Returns the checksums of the generation's pages. A temporary database has none, so nothing is ever corrupt.
    pub fn checksums(&self) -> &Arc<PageChecksums> {
        &self.inner.checksums
    }

    /// Returns the parent directory of all generations. Temporary files also go there, because startup removes
    /// leftovers from that directory.
    pub fn db_dir(&self) -> &Path {
        // A generation's directory always has a parent.
        self.inner.dir.parent().unwrap_or(&self.inner.dir)
    }
}

impl PendingGeneration {
    /// Returns the parent directory of all generations.
    pub(crate) fn db_dir(&self) -> &Path {
        self.generation.db_dir()
    }

    /// Returns how the node deletes large files.
    pub(crate) fn remover(&self) -> FileRemover {
        self.generation.inner.remover
    }

    /// Returns the new generation's directory.
    pub fn dir(&self) -> &Path {
        self.generation.dir()
    }

    /// Returns the checksums of the new generation's pages.
    pub fn checksums(&self) -> &PageChecksums {
        self.generation.checksums()
    }

    /// Returns the path at which to create the new database file.
    pub fn database(&self) -> PathBuf {
        self.generation.database()
    }
}

impl Drop for GenerationDir {
    fn drop(&mut self) {
        match self.state.get_mut() {
            GenerationState::Kept => return,
            GenerationState::Replaced => invalidate_database(&self.dir.join(DATABASE_FILE)),
            GenerationState::Pending => {}
        }
        if let Err(error) = self.remover.remove(&self.dir) {
            // A warning is enough, because the next startup retries the deletion.
            tracing::warn!(%error, dir = %self.dir.display(), "could not remove old database");
        }
    }
}

/// Returns the sorted numbers of all generation directories. Ignores other entries.
fn list_generations(db_dir: &Path) -> Result<Vec<u64>, Error> {
    let what = || format!("list {}", db_dir.display());
    let mut numbers = Vec::new();
    for entry in fs::read_dir(db_dir).map_err(Error::io(what()))? {
        let entry = entry.map_err(Error::io(what()))?;
        let number = entry.file_name().to_str().and_then(|name| name.parse().ok());
        if let Some(number) = number
            && entry.path().is_dir()
        {
            numbers.push(number);
        }
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Lists the directories of databases that are kept for inspection.
fn list_corrupt_dirs(db_dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let what = || format!("list {}", db_dir.display());
    let mut dirs = Vec::new();
    for entry in fs::read_dir(db_dir).map_err(Error::io(what()))? {
        let entry = entry.map_err(Error::io(what()))?;
        if entry
            .file_name()
            .to_str()
            .is_some_and(|name| name.starts_with(CORRUPT_PREFIX))
        {
            dirs.push(entry.path());
        }
    }
    Ok(dirs)
}

/// Content of the `current` file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct Pointer {
    /// Number of the current generation, which is also its directory name.
    #[prost(uint64, tag = "1")]
    generation: u64,
}

/// Returns the current generation number, or `None` if the pointer file does not exist.
fn read_pointer(path: &Path) -> Result<Option<u64>, Error> {
    let pointer: Option<Pointer> = POINTER_FORMAT.read(path)?;
    Ok(pointer.map(|pointer| pointer.generation))
}

/// Atomically and durably replaces the pointer file.
fn write_pointer(db_dir: &Path, generation: u64) -> Result<(), Error> {
    Ok(POINTER_FORMAT.write(&db_dir.join(POINTER_FILE), &Pointer { generation })?)
}

fn create_generation_dir(db_dir: &Path, number: u64) -> Result<(), Error> {
    let dir = db_dir.join(number.to_string());
    match fs::create_dir(&dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        result => result.map_err(Error::io(format!("create {}", dir.display())))?,
    }
    sync_dir(db_dir)
}

fn remove_dir(dir: &Path, remover: FileRemover) -> Result<(), Error> {
    remover
        .remove(dir)
        .map_err(Error::io(format!("remove {}", dir.display())))
}

fn sync_files(dir: &Path) -> Result<(), Error> {
    let sync = || -> io::Result<()> {
        for entry in fs::read_dir(dir)? {
            File::open(entry?.path())?.sync_all()?;
        }
        Ok(())
    };
    sync().map_err(Error::io(format!("sync the files in {}", dir.display())))?;
    sync_dir(dir)
}

fn sync_dir(dir: &Path) -> Result<(), Error> {
    File::open(dir)
        .and_then(|dir| dir.sync_all())
        .map_err(Error::io(format!("sync directory {}", dir.display())))
}

/// Returns an error if any generation in `found` contains a nonempty database. Called when the `current` file is
/// missing, in which case there is no way to know which generation is current.
fn reject_databases_without_pointer(db_dir: &Path, found: &[u64]) -> Result<(), Error> {
    for number in found {
        let database = db_dir.join(number.to_string()).join(DATABASE_FILE);
        if fs::metadata(&database).is_ok_and(|file| file.len() > 0) {
            return Err(unrecognized_file_error(
                &database,
                "cannot identify the current database because db/current is missing; restore db/current, or move \
                 this file's directory out of the data directory",
            ));
        }
    }
    Ok(())
}

fn check_dir_exists(current: &Generation) -> Result<(), Error> {
    if current.dir().is_dir() {
        return Ok(());
    }
    let reason =
        "the current database directory is missing; restore it, or remove db/current to start with an empty database";
    Err(unrecognized_file_error(current.dir(), reason))
}

fn reject_rqlite_dir(data_dir: &Path) -> Result<(), Error> {
    let log = data_dir.join("raft.db");
    if log.exists() {
        let reason = "this is an rqlite data directory; start with an empty directory and load an rqlite backup";
        return Err(unrecognized_file_error(&log, reason));
    }
    Ok(())
}

fn unrecognized_file_error(path: &Path, reason: &str) -> Error {
    Error::UnrecognizedFile {
        path: path.to_owned(),
        reason: reason.to_owned(),
    }
}
