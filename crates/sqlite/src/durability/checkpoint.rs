//! Fsyncs and checkpoints SQLite's write-ahead log (WAL).
//!
//! * [`Checkpointer`] copies the WAL into the database file, concurrently with the writer.
//! * [`WalFile`] fsyncs the `-wal` file, which makes the applied log entries durable.

use std::fs::File;
use std::io;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rusqlite::Connection;

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi;
use crate::ffi::connection;
use crate::ffi::connection::CheckpointProgress;
use crate::ffi::head::Head;
use crate::storage::disk;
use crate::storage::disk::FileFaults;

#[cfg(test)]
mod tests;

/// Copies the WAL into the database file, concurrently with the writer.
///
/// ```text
///  checkpointer:  ── backfill ────────────────┐        (its own connection, on any thread)
///  writer:        commit commit commit commit │ finish │ commit…   the next commit restarts the WAL
/// ```
///
/// Under a steady write load, a background checkpoint never catches up, so the WAL would never restart. A truncating
/// checkpoint would block the writer for its whole duration. The checkpointer therefore copies most frames, and the
/// writer pauses between two batches while the few remaining frames are copied. A checkpoint copies only published
/// frames.
///
/// A checkpoint does not wait for readers. While a reader needs the WAL, the WAL keeps growing and is fsynced along the
/// way. Otherwise the first checkpoint after the reader finishes would need one large fsync, which would stall the Raft
/// log's fsyncs.
pub struct Checkpointer {
    connection: Connection,
    wal: WalFile,
}

impl Checkpointer {
    /// Opens a connection to the existing database at `path`, whose write connection commits to `head`.
    pub(crate) fn open(head: Arc<Head>, path: &Path, options: &DatabaseOptions) -> Result<Self, Error> {
        let what = "open a checkpoint connection";
        disk::clear_failure();
        let opened = open::open_writer(path, options).map_err(|error| disk::corrupt_page_error_or(what, error));
        let connection = opened.map_err(|error| disk::take_exhaustion_error_or(what, error))?;
        connection::allow_checkpoints(&connection, head);
        Ok(Self {
            connection,
            wal: WalFile::for_database(path),
        })
    }

    /// Makes each checkpoint call `before_copy` after it has selected the commits to copy. An error fails the checkpoint.
    /// A call before the checkpoint would miss the commits that the writer adds in between.
    #[must_use]
    pub fn with_before_copy(self, before_copy: impl Fn() -> Result<(), Error> + Send + 'static) -> Self {
        connection::set_before_copy(&self.connection, Box::new(before_copy));
        self
    }

    /// Copies as many WAL frames into the database as open read transactions allow, and fsyncs both files. If a reader
    /// prevented some frames from being copied, those frames are still fsynced in the WAL. Blocks on disk I/O. Returns
    /// `None` if another checkpoint is running.
    ///
    /// `published_index` is the applied index of the last published commit. It is recorded in the WAL floor, so that a
    /// partially checkpointed database file is never used without its WAL.
    ///
    /// # Errors
    ///
    /// [`Error::NodeFailure`] if the disk failed, in which case the checkpoint must not be retried (invariant D5).
    /// [`Error::ResourceExhausted`] if the database file cannot grow. No data is lost in that case, because the data is
    /// still in the WAL. [`Error::CorruptDatabase`] if a frame is corrupt, in which case nothing is copied.
    pub fn backfill(&mut self, published_index: u64) -> Result<Option<CheckpointProgress>, Error> {
        let progress = self.finish(published_index)?;
        // SQLite fsyncs the database file only if the checkpoint has caught up with the writer. Otherwise all pages that
        // were copied here would be fsynced later, while the writer is paused.
        if connection::wal_state(&self.connection).is_some_and(|wal| wal.backfilled() < wal.frames()) {
            connection::sync_database_file(&self.connection);
            disk::check_failure("checkpoint")?;
        }
        if progress.is_some_and(|progress| progress.is_blocked_by_reader()) {
            self.wal.sync()?;
        }
        Ok(progress)
    }

    /// Copies the frames that [`Self::backfill`] has not copied yet, while the writer is paused. If all frames are
    /// copied and no reader still needs them, the next transaction restarts the WAL from its beginning. Returns `None`
    /// if another checkpoint is running. For `published_index`, see [`Self::backfill`].
    ///
    /// # Errors
    ///
    /// See [`Self::backfill`].
    pub fn finish(&mut self, published_index: u64) -> Result<Option<CheckpointProgress>, Error> {
        disk::clear_failure();
        disk::end_transaction();
        connection::set_floor_applied_index(&self.connection, published_index);
        let result = connection::checkpoint_passive(&self.connection);
        disk::check_failure("checkpoint")?;
        result.map_err(|code| Error::NodeFailure {
            what: "checkpoint".to_owned(),
            message: rusqlite::ffi::code_to_str(code).to_owned(),
        })
    }
}

/// Number of newly written WAL bytes that triggers asynchronous writeback. Without early writeback, the fsync before a
/// checkpoint would write megabytes and stall the Raft log's fsyncs.
pub(crate) const WRITEBACK_THRESHOLD_BYTES: u64 = 256 * 1024;

/// A database's `-wal` file, with a separate file descriptor for fsync.
///
/// With `synchronous=NORMAL`, SQLite does not fsync the WAL on commit, so Quorlite fsyncs the file itself when the
/// applied index must be durable. The descriptor stays open, so that the kernel reports writeback errors that occur
/// between two fsyncs. Closing the descriptor cannot release SQLite's POSIX locks, because SQLite locks only the
/// database and shared-memory files.
pub(crate) struct WalFile {
    pub(super) path: PathBuf,
    file: Option<File>,
    /// Whether the file's directory entry has been fsynced. SQLite creates the file without doing so.
    is_dir_synced: bool,
    /// Offset up to which writeback has been started since the WAL last restarted.
    writeback_offset: u64,
    /// The number of restarts to which `writeback_offset` refers.
    restarts: u64,
}

impl WalFile {
    /// Creates a handle for the `-wal` file of `database`. The file does not have to exist yet.
    pub(crate) fn for_database(database: &Path) -> Self {
        Self {
            path: disk::sidecar_path(database, "-wal"),
            file: None,
            is_dir_synced: false,
            writeback_offset: 0,
            restarts: 0,
        }
    }

    /// Starts asynchronous writeback once enough new data has accumulated. The WAL has restarted `restarts` times, and
    /// has `bytes` bytes now. Does not wait, and makes nothing durable.
    ///
    /// # Errors
    ///
    /// See [`Self::sync`].
    pub(crate) fn start_writeback(&mut self, restarts: u64, bytes: u64) -> Result<(), Error> {
        if restarts != self.restarts {
            self.restarts = restarts;
            self.writeback_offset = 0;
        }
        // The WAL is shorter after pending commits were discarded.
        self.writeback_offset = self.writeback_offset.min(bytes);
        let length = bytes - self.writeback_offset;
        // Writeback is only an optimization, so the next fsync reports a file that cannot be opened.
        if length < WRITEBACK_THRESHOLD_BYTES || self.open().is_err() {
            return Ok(());
        }
        let Some(file) = &self.file else { return Ok(()) };
        // A fault injector must control when data reaches the disk.
        if disk::injector_for(&self.path).is_none() {
            ffi::platform::start_writeback(file, self.writeback_offset, length).map_err(|error| self.poison(&error))?;
        }
        self.writeback_offset = bytes;
        Ok(())
    }

    /// Fsyncs the WAL. If there is no WAL file, nothing needs to be fsynced: all data is then in the database file,
    /// which was fsynced when it was last closed.
    ///
    /// # Errors
    ///
    /// [`Error::NodeFailure`] if the fsync fails, and [`Error::Poisoned`] on every later call (invariant D5).
    pub(crate) fn sync(&mut self) -> Result<(), Error> {
        if disk::is_poisoned(&self.path) {
            return Err(Error::Poisoned {
                path: self.path.clone(),
            });
        }
        let injector = disk::injector_for(&self.path);
        self.sync_data(injector.as_deref())
            .map_err(|error| self.poison(&error))?;
        if let Some(injector) = injector {
            injector.after_sync(&self.path);
        }
        Ok(())
    }

    /// Records that an fsync or writeback of the WAL failed, so that the file is never fsynced again (invariant D5),
    /// and converts `error` into a node failure.
    fn poison(&self, error: &io::Error) -> Error {
        disk::poison(&self.path);
        Error::NodeFailure {
            what: format!("sync {}", self.path.display()),
            message: error.to_string(),
        }
    }

    /// Opens the file, unless it is already open or does not exist.
    fn open(&mut self) -> io::Result<()> {
        if self.file.is_none() {
            match File::open(&self.path) {
                Ok(file) => self.file = Some(file),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn sync_data(&mut self, injector: Option<&dyn FileFaults>) -> io::Result<()> {
        self.open()?;
        if self.file.is_some() && !self.is_dir_synced {
            disk::sync_parent_dir(&self.path, injector)?;
            self.is_dir_synced = true;
        }
        let sync = || self.file.as_ref().map_or(Ok(()), File::sync_data);
        disk::with_faults(injector, |faults| faults.on_sync(&self.path), sync)
    }
}
