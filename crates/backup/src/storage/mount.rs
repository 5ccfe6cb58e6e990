//! Notices that the disk of a backup directory is not mounted.
//!
//! An empty mount point looks like a new location. Backups that were written there would fill the wrong disk, and would be
//! hidden as soon as the right disk is mounted. A node therefore remembers, also across restarts, that it has seen the
//! repository, `NAME.archive`. If that directory is then missing, every access fails until it exists again. To accept an
//! empty location, the operator creates it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use tracing::warn;

/// The kind of the error for a repository that has disappeared.
pub(crate) const UNMOUNTED_KIND: io::ErrorKind = io::ErrorKind::NotConnected;

pub(crate) const SEEN_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLBKD",
    version: 1,
};

/// The contents of the files `backup-directory` and `restore-directory`.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct SeenRepository {
    /// The path of the repository. A record for another path is ignored, so a new location starts empty.
    #[prost(string, tag = "1")]
    path: String,
}

/// Checks that a repository that has existed still does.
#[derive(Debug)]
pub(crate) struct MountCheck {
    /// The directory `NAME.archive`.
    pub repository: PathBuf,
    was_seen: AtomicBool,
    /// The state file that has yet to record the repository.
    unwritten_file: Mutex<Option<PathBuf>>,
}

impl MountCheck {
    pub fn new(repository: PathBuf) -> Self {
        Self {
            repository,
            was_seen: AtomicBool::new(false),
            unwritten_file: Mutex::default(),
        }
    }

    fn make_record(&self) -> SeenRepository {
        let path = self.repository.display().to_string();
        SeenRepository { path }
    }

    /// Loads the state file at `path`, and writes it once the repository has been seen. Does not access the repository.
    pub fn attach_state_file(&self, path: &Path) -> Result<(), state_file::Error> {
        let was_seen = match SEEN_FORMAT.read(path) {
            // Some repository has been seen, and it is more likely this one than not.
            Err(state_file::Error::Corrupt { .. }) => true,
            Ok(Some(record)) if self.make_record() == record => {
                self.was_seen.store(true, Ordering::Relaxed);
                return Ok(());
            }
            read => read.map(|_| false)?,
        };
        self.was_seen.store(was_seen, Ordering::Relaxed);
        *self.unwritten_file.lock() = Some(path.to_owned());
        Ok(())
    }

    /// Returns whether the repository exists. Blocks if the file system hangs.
    ///
    /// # Errors
    ///
    /// Fails with [`UNMOUNTED_KIND`] if the repository has disappeared.
    pub fn check(&self) -> io::Result<bool> {
        // Read the flag first, because another task may be creating the repository.
        let was_seen = self.was_seen.load(Ordering::Relaxed);
        match self.repository.try_exists() {
            Ok(true) => {
                self.remember();
                Ok(true)
            }
            Ok(false) if was_seen => {
                let path = self.repository.display().to_string();
                let message = format!(
                    "{path} has disappeared; mount its disk, or to accept an empty directory, run `mkdir -p '{}'` as the \
                     node's user",
                    path.replace('\'', r"'\''")
                );
                Err(io::Error::new(UNMOUNTED_KIND, message))
            }
            Err(error) if was_seen => Err(error),
            // The access that follows reports any error.
            Ok(false) | Err(_) => Ok(false),
        }
    }

    /// Keeps the attached state file unchanged, for a command that does not own the data directory.
    pub fn detach_state_file(&self) {
        *self.unwritten_file.lock() = None;
    }

    fn remember(&self) {
        self.was_seen.store(true, Ordering::Relaxed);
        let mut file = self.unwritten_file.lock();
        if let Some(path) = file.take()
            && let Err(error) = SEEN_FORMAT.write(&path, &self.make_record())
        {
            // A full data disk must not prevent a backup.
            warn!(
                error = common::error_chain(&error),
                "could not record that the backup directory is in use"
            );
        }
    }
}
