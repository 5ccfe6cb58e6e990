//! Writes and fsyncs the segment files of the change log, subject to the fault injection of [`sqlite::storage::disk`].

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use sqlite::storage::disk;

/// A segment file that is open for writing. Cheap to clone.
#[derive(Clone)]
pub(super) struct SegmentFile {
    file: Arc<File>,
    path: Arc<Path>,
}

impl SegmentFile {
    pub(super) fn open(path: PathBuf) -> io::Result<Self> {
        Ok(Self {
            file: Arc::new(disk::open_file(&path, File::options().write(true))?),
            path: path.into(),
        })
    }

    /// Creates the file, or empties it if it exists.
    pub(super) fn create(path: PathBuf) -> io::Result<Self> {
        Ok(Self {
            file: Arc::new(disk::create_file(&path)?),
            path: path.into(),
        })
    }

    pub(super) fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        disk::write_at(&self.file, &self.path, offset, bytes)
    }

    pub(super) fn truncate(&self, bytes: u64) -> io::Result<()> {
        disk::truncate_file(&self.file, &self.path, bytes)
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        disk::sync_with(&self.path, || self.file.sync_data())
    }
}

/// Runs the fsyncs of the apply thread and the checkpoint thread, and never retries one that has failed (invariant D5).
#[derive(Default)]
pub(super) struct SegmentSyncs {
    /// The file that has unsynced data. The lock is held during every fsync, because the kernel reports a failure to only
    /// one caller.
    unsynced: Mutex<Option<SegmentFile>>,
    /// The error message of the first failed fsync.
    failure: OnceLock<String>,
}

impl SegmentSyncs {
    /// Records that `file` has unsynced data. All other segments must have been fsynced.
    pub(super) fn record_write(&self, file: &SegmentFile) {
        self.unsynced.lock().get_or_insert_with(|| file.clone());
    }

    /// Fsyncs the writes that have been recorded so far. For errors, see [`Self::check_failure`].
    pub(super) fn flush(&self) -> Result<(), sqlite::Error> {
        let mut unsynced = self.unsynced.lock();
        if let Some(file) = unsynced.take() {
            // A failure is recorded, and reported below.
            self.run_sync(|| file.sync()).ok();
        }
        self.check_failure()
    }

    pub(super) fn sync_file(&self, file: &SegmentFile) -> io::Result<()> {
        let _unsynced = self.unsynced.lock();
        self.run_sync(|| file.sync())
    }

    /// Makes the content and the name of `file` durable.
    pub(super) fn sync_new_file(&self, file: &SegmentFile) -> io::Result<()> {
        self.sync_file(file)?;
        self.sync_directories(&file.path)
    }

    /// Fsyncs the directory that contains `path`. That directory may be new, so its parent is fsynced too.
    pub(super) fn sync_directories(&self, path: &Path) -> io::Result<()> {
        for entry in path.ancestors().take(2) {
            // Running out of file descriptors is not a failed fsync.
            drop(File::open(entry.parent().unwrap_or(entry))?);
            self.run_sync(|| disk::sync_dir_entry(entry))?;
        }
        Ok(())
    }

    /// Returns a fatal error if any fsync has failed.
    pub(super) fn check_failure(&self) -> Result<(), sqlite::Error> {
        self.failure.get().map_or(Ok(()), |message| {
            Err(sqlite::Error::NodeFailure {
                what: "sync the change log".to_owned(),
                message: message.clone(),
            })
        })
    }

    /// Calls `sync`, and records a failure. Fails without calling `sync` after an earlier failure.
    fn run_sync(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        self.check_failure().map_err(io::Error::other)?;
        sync().inspect_err(|error| _ = self.failure.set(error.to_string()))
    }
}
