//! Creates temporary files and directories, and deletes large files without stalling fsyncs on the same disk.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::{Deref, DerefMut};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use rustix::process::{Flock, FlockType, fcntl_getlk};

use crate::error::Error;

#[cfg(test)]
mod tests;

/// Name prefix of temporary directories, which are removed at the next startup.
pub(crate) const SCRATCH_PREFIX: &str = "scratch-";

/// Bytes truncated per step when deleting a large file. With the `discard` mount option, a disk can block for 1 ms per
/// freed MiB (docs/internals/design-decisions.md#build-network-and-file-optimizations).
pub(super) const REMOVAL_CHUNK_BYTES: u64 = 4 << 20;

/// Pause between two truncation steps.
const REMOVAL_PAUSE: Duration = Duration::from_millis(50);

/// The strategy for deleting database directories.
///
/// Deleting a 1 GB file takes a second and stalls every fsync on the disk for half a second, because the file system
/// frees all blocks in its next journal commit. A running node therefore deletes large files incrementally on a
/// background thread:
///
/// ```text
///  db/7 ──rename──► db/scratch-deleting-7 ──► truncate 4 MiB every 50 ms ──► deleted
///                          └── after a crash, startup resumes ◄──┘
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileRemover {
    /// Deletes the directory on the calling thread.
    Immediate,
    /// Renames the directory immediately, and deletes it incrementally on a background thread.
    Incremental,
}

impl FileRemover {
    /// Deletes `dir`, which must contain no open files. Failures on the background thread are only logged, because the
    /// next startup retries the deletion.
    pub(crate) fn remove(self, dir: &Path) -> io::Result<()> {
        if self == FileRemover::Immediate {
            return fs::remove_dir_all(dir);
        }
        let scratch = deletion_path(dir);
        if scratch != dir && fs::rename(dir, &scratch).is_err() {
            // The rename fails if an earlier directory with the same name is still being deleted. Fall back to deleting
            // `dir` immediately.
            return fs::remove_dir_all(dir);
        }
        let thread = thread::Builder::new().name("removal".to_owned());
        let dir_to_remove = scratch.clone();
        match thread.spawn(move || remove_incrementally(&dir_to_remove)) {
            Ok(_) => Ok(()),
            Err(_) => fs::remove_dir_all(scratch),
        }
    }
}

/// Returns the temporary path to which `dir` is renamed while it is being deleted. Its name starts with
/// [`SCRATCH_PREFIX`], so the next startup finishes an interrupted deletion.
fn deletion_path(dir: &Path) -> PathBuf {
    let name = dir.file_name().unwrap_or_default().to_string_lossy();
    if name.starts_with(SCRATCH_PREFIX) {
        return dir.to_owned();
    }
    dir.with_file_name(format!("{SCRATCH_PREFIX}deleting-{name}"))
}

fn remove_incrementally(dir: &Path) {
    let remove = || -> io::Result<()> {
        let files = fs::read_dir(dir)?.map(|entry| Ok(entry?.path()));
        let files = files.collect::<io::Result<Vec<PathBuf>>>()?;
        // Another program may still have an old database open, and would read zeros from a truncated file.
        if !files.iter().any(|file| is_locked_by_another_process(file)) {
            files.iter().try_for_each(|file| shrink_file(file))?;
        }
        fs::remove_dir_all(dir)
    };
    match remove() {
        // NotFound is fine: another node in this process may have opened the same data directory and already deleted
        // `dir`.
        Err(error) if error.kind() != ErrorKind::NotFound => {
            tracing::warn!(%error, dir = %dir.display(), "could not remove old database; removal will be retried at the next startup");
        }
        Ok(()) | Err(_) => {}
    }
}

/// Returns whether another process has a POSIX lock on the file, as every SQLite connection has on a database in WAL mode.
fn is_locked_by_another_process(path: &Path) -> bool {
    // A file with another hard link may be the current database. Closing it would release this process's own locks.
    if !fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_file() && metadata.nlink() == 1) {
        return false;
    }
    let whole_file = Flock::from(FlockType::WriteLock);
    File::open(path).is_ok_and(|file| matches!(fcntl_getlk(file, &whole_file), Ok(Some(_))))
}

/// Truncates a file in steps until at most [`REMOVAL_CHUNK_BYTES`] remain. Skips a file that has other hard links,
/// because its content is still in use under another path.
fn shrink_file(path: &Path) -> io::Result<()> {
    let metadata = fs::symlink_metadata(path)?;
    if !metadata.is_file() || metadata.nlink() > 1 || metadata.len() <= REMOVAL_CHUNK_BYTES {
        return Ok(());
    }
    truncate_incrementally(&File::options().write(true).open(path)?, metadata.len())
}

/// Truncates `file`, which is `bytes` bytes long, in steps until at most [`REMOVAL_CHUNK_BYTES`] remain. Pauses after
/// each step.
fn truncate_incrementally(file: &File, bytes: u64) -> io::Result<()> {
    let mut left = bytes;
    while left > REMOVAL_CHUNK_BYTES {
        left -= REMOVAL_CHUNK_BYTES;
        file.set_len(left)?;
        thread::sleep(REMOVAL_PAUSE);
    }
    Ok(())
}

/// A file that has been unlinked, or is about to be, so that the operating system frees its space when it is closed. On
/// drop, a large file is first truncated in steps on a background thread, as with [`FileRemover::Incremental`].
#[derive(Debug)]
pub struct TemporaryFile(File);

impl TemporaryFile {
    /// Wraps `file`, which must be open for writing.
    pub(crate) fn new(file: File) -> Self {
        Self(file)
    }
}

impl Deref for TemporaryFile {
    type Target = File;

    fn deref(&self) -> &File {
        &self.0
    }
}

impl DerefMut for TemporaryFile {
    fn deref_mut(&mut self) -> &mut File {
        &mut self.0
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        let Ok(bytes) = self.0.metadata().map(|metadata| metadata.len()) else {
            return;
        };
        if bytes <= REMOVAL_CHUNK_BYTES {
            return;
        }
        // If the handle cannot be cloned or the thread cannot start, the file is deleted in one step. The only drawback
        // is that other fsyncs stall briefly.
        if let Ok(file) = self.0.try_clone() {
            let _ = thread::Builder::new()
                .name("removal".to_owned())
                .spawn(move || truncate_incrementally(&file, bytes));
        }
    }
}

/// Creates an unlinked file in `dir`. The operating system deletes it when it is closed, even if the process crashes.
pub fn create_unlinked_file(dir: &Path) -> io::Result<TemporaryFile> {
    for number in 0_u64.. {
        let path = dir.join(format!("spill-{number}"));
        match File::options().read(true).write(true).create_new(true).open(&path) {
            Ok(file) => {
                let file = TemporaryFile::new(file);
                fs::remove_file(&path)?;
                return Ok(file);
            }
            // The name is taken. Either a concurrent call has not unlinked its file yet, or a crash left the file
            // behind.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(ErrorKind::AlreadyExists.into())
}

/// A directory for temporary files. It is removed on drop, or at the next startup after a crash.
pub(crate) struct ScratchDir {
    dir: PathBuf,
}

impl ScratchDir {
    /// Creates a scratch directory inside `dir`.
    pub(crate) fn new(dir: &Path) -> Result<Self, Error> {
        for number in 0_u64.. {
            let dir = dir.join(format!("{SCRATCH_PREFIX}{number}"));
            match fs::create_dir(&dir) {
                // The name is in use, or was left behind by a crash.
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                result => {
                    result.map_err(Error::io(format!("create {}", dir.display())))?;
                    return Ok(Self { dir });
                }
            }
        }
        Err(Error::io("create a scratch directory")(ErrorKind::AlreadyExists.into()))
    }

    /// Returns the path of the file `name` in this directory.
    pub(crate) fn file_path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.dir) {
            tracing::warn!(%error, dir = %self.dir.display(), "could not remove scratch directory");
        }
    }
}

/// Removes all scratch directories in `dir`. None of them may be in use.
pub(crate) fn remove_scratch_dirs(dir: &Path, remover: FileRemover) -> Result<(), Error> {
    let remove = || -> io::Result<()> {
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(SCRATCH_PREFIX) {
                remover.remove(&entry.path())?;
            }
        }
        Ok(())
    };
    remove().map_err(Error::io(format!("remove scratch directories in {}", dir.display())))
}
