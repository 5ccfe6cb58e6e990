//! Detects that the data directory of a running node is gone, or has been replaced.
//!
//! After `mv data old; cp -a old data`, every path exists, but the node still writes to its open files in `old`. The next
//! start would open the copy, which lacks those writes. The node therefore compares the device and inode of its open
//! files with those of their paths.
//!
//! No check can prevent the writes between the copy and the replacement. The node marks the copy with the file
//! `replaced`, so that the next process reports the loss until an operator deletes that file.

use std::fs::{self, File, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use apply::ApplyStatus;
use common::state_file::{self, StateFileFormat};
use tracing::debug;

use crate::config::LOG_DIR;
use crate::database::Databases;
use crate::error::Error;
use crate::member::NodeId;
use crate::problems::{Finding, ProblemKind};
use crate::recovery::identity::{self, LOCK_FILE, is_data_directory};

const MARKER_FILE: &str = "replaced";
/// The file has an empty record. Only its existence matters.
pub(crate) const REPLACED_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLRPL",
    version: 1,
};

/// What the paths in the data directory lead to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DirectoryState {
    /// The files that this node has open.
    Intact,
    /// Nothing, e.g. after a deletion or below a mount.
    Missing,
    /// Other files.
    Replaced,
}

/// Compares the data directory with the files that this node has open. All methods block if the file system hangs.
pub(crate) struct DirectoryCheck {
    dir: PathBuf,
    id: NodeId,
    databases: Arc<Databases>,
    applier: Arc<ApplyStatus>,
    /// `None` in the simulator, whose log is in memory.
    log_dir: Option<PathBuf>,
    /// The lock file and the log directory.
    open_files: Vec<(PathBuf, File)>,
    /// False if the inodes already differed at startup, as they can with a FUSE driver.
    has_stable_inodes: bool,
    /// Whether this process has started from a marked directory.
    is_replacement: bool,
    /// Whether this process has written a marker.
    has_marked: AtomicBool,
}

impl DirectoryCheck {
    /// Remembers the files of the locked directory `dir`, whose database `applier` has open.
    pub(crate) fn open(
        dir: &Path,
        id: NodeId,
        databases: Arc<Databases>,
        applier: Arc<ApplyStatus>,
    ) -> Result<Self, Error> {
        let log_dir = Some(dir.join(LOG_DIR)).filter(|dir| dir.exists());
        let mut open_files = Vec::new();
        for path in log_dir.iter().cloned().chain([dir.join(LOCK_FILE)]) {
            let file = File::open(&path).map_err(Error::io(format!("could not open {}", path.display())))?;
            open_files.push((path, file));
        }
        let mut check = Self {
            dir: dir.to_owned(),
            id,
            databases,
            applier,
            log_dir,
            open_files,
            has_stable_inodes: true,
            is_replacement: dir.join(MARKER_FILE).exists(),
            has_marked: AtomicBool::new(false),
        };
        check.has_stable_inodes = check.inspect() == DirectoryState::Intact;
        Ok(check)
    }

    /// Returns the state of the directory, and marks a replacement that has this node's identity.
    pub(crate) fn run(&self) -> DirectoryState {
        let state = self.inspect();
        if let Err(error) = self.update_marker(state) {
            // The next check tries again, and the node already reports the directory.
            debug!(%error, "could not update the marker of a replaced data directory");
        }
        state
    }

    fn inspect(&self) -> DirectoryState {
        // The handle keeps a load from deleting this generation during the check.
        let generation = self.databases.current();
        let database = generation.database();
        let wal_path = database.with_extension("sqlite-wal");
        let wal = self.applier.wal_gauge().read_metadata(&database);
        let is_other_file = |path: &Path, open: &Metadata| {
            fs::metadata(path).is_ok_and(|found| (found.dev(), found.ino()) != (open.dev(), open.ino()))
        };
        // Every new connection creates a missing WAL, so an empty file does not count as a replacement.
        let has_frames = fs::metadata(&wal_path).is_ok_and(|found| found.len() > 0);
        let is_other_wal = wal.as_ref().is_some_and(|wal| is_other_file(&wal_path, wal));
        let mut is_replaced = is_other_wal && has_frames;
        for (path, file) in &self.open_files {
            is_replaced |= file.metadata().is_ok_and(|open| is_other_file(path, &open));
        }
        if is_replaced && self.has_stable_inodes {
            return DirectoryState::Replaced;
        }
        let is_wal_gone = wal.is_some_and(|wal| wal.nlink() == 0 || !wal_path.exists());
        let has_wal = !(is_wal_gone || (is_other_wal && self.has_stable_inodes));
        let has_log = self.log_dir.as_ref().is_none_or(|dir| dir.exists());
        if is_data_directory(&self.dir) && has_log && has_wal && database.exists() {
            DirectoryState::Intact
        } else {
            DirectoryState::Missing
        }
    }

    fn update_marker(&self, state: DirectoryState) -> Result<(), Error> {
        let marker = self.dir.join(MARKER_FILE);
        match state {
            DirectoryState::Replaced if !marker.exists() => {
                if identity::read(&self.dir)?.is_some_and(|found| found.id() == self.id) {
                    self.has_marked.store(true, Ordering::Relaxed);
                    REPLACED_FORMAT.write(&marker, &())?;
                }
            }
            // If only a subdirectory was replaced and is back, the marker is in this node's own directory.
            DirectoryState::Intact if self.has_marked.load(Ordering::Relaxed) && !self.is_replacement => {
                state_file::remove(&marker)?;
                self.has_marked.store(false, Ordering::Relaxed);
            }
            DirectoryState::Intact | DirectoryState::Missing | DirectoryState::Replaced => {}
        }
        Ok(())
    }

    /// Returns the problem of a directory that is in `state`, if it has one.
    pub(crate) fn describe(&self, state: DirectoryState) -> Option<Finding> {
        let dir = self.dir.display();
        let marker = self.dir.join(MARKER_FILE);
        let (kind, description) = match state {
            DirectoryState::Missing => (
                ProblemKind::DiskUnresponsive,
                format!(
                    "the files in {dir} have been deleted, moved or hidden by a mount, so a restart would lose this node's data"
                ),
            ),
            DirectoryState::Replaced => (
                ProblemKind::DiskUnresponsive,
                format!(
                    "the files in {dir} have been replaced while this node had them open, so a restart would lose this \
                     node's data; move the original files back"
                ),
            ),
            DirectoryState::Intact if self.is_replacement && marker.exists() => (
                ProblemKind::DataDirectoryReplaced,
                format!(
                    "{dir} was replaced while this node was running, so acknowledged writes may exist only in the \
                     original files; to accept the current data, delete {}",
                    marker.display()
                ),
            ),
            DirectoryState::Intact => return None,
        };
        Some(Finding::new(kind, description))
    }
}
