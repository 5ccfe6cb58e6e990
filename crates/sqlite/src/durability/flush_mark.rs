//! Returns a database to its last fsync, so that the later entries can be applied again.
//!
//! The kernel writes files back in any order. A power loss can therefore keep commits in the WAL whose row changes never
//! reached the change log. To capture those changes again, the node drops the commits, as the power loss could have done.
//!
//! A commit that was made durable must never be dropped, because the node may have purged its log entry or deleted the
//! staging file of its load. The *flush mark* records where those commits end. It has the format of a [`WalFloor`].
//!
//! ```text
//!  WAL │ copied by a checkpoint │ made durable │ nothing depends on these commits │
//!                         floor ┘   flush mark ┘                                        in either order
//! ```
//!
//! Invariants:
//!
//! * If the file exists, it covers every commit that has been reported as durable. It is removed if it cannot be updated.
//! * Its applied index is in a frame that it covers. That is not true of the floor.
//! * No frame above the floor is in the database file, because the head blocks the checkpoints of other programs. The
//!   file is not written before they are blocked, and an orderly stop removes it.

use std::fs::File;
use std::path::{Path, PathBuf};

use crate::durability::wal_validation;
use crate::error::Error;
use crate::ffi::database_lock::DatabaseLock;
use crate::storage::wal::{FileAccess, WalFloor, WalFrameReader};
use crate::storage::{disk, wal};
use crate::system_tables::SystemTableStatus;

/// The flush mark of an open database.
pub(crate) struct FlushMark {
    path: PathBuf,
    state: MarkState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MarkState {
    /// There is no file.
    Absent,
    /// The file is from before the database was opened. Another program may have run a checkpoint since then, so it must
    /// be replaced or removed before the next commit.
    Inherited,
    /// Every fsync updates the file.
    Enabled,
}

impl FlushMark {
    pub(crate) fn for_database(database: &Path) -> Self {
        let path = mark_path(database);
        let state = match path.try_exists() {
            Ok(false) => MarkState::Absent,
            Ok(true) | Err(_) => MarkState::Inherited,
        };
        Self { path, state }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.state == MarkState::Enabled
    }

    /// Makes [`Self::update`] write the file.
    pub(crate) fn enable(&mut self) {
        self.state = MarkState::Enabled;
    }

    /// Durably removes the file, if there is one.
    pub(crate) fn disable(&mut self) -> Result<(), Error> {
        if self.state != MarkState::Absent {
            self.remove_file()?;
            self.state = MarkState::Absent;
        }
        Ok(())
    }

    /// Records that the WAL has been fsynced through `end`.
    pub(crate) fn update(&mut self, end: WalFloor) -> Result<(), Error> {
        if !self.is_enabled() {
            return self.disable();
        }
        match wal::store_floor(&self.path, end) {
            // The fsync must succeed on a full disk, because the log cannot release its space before that.
            Err(error) if error.is_retryable() => self.remove_file(),
            result => result,
        }
    }

    fn remove_file(&self) -> Result<(), Error> {
        let removed = disk::remove_file(&self.path).and_then(|()| disk::sync_dir_entry(&self.path));
        removed.map_err(|error| Error::io(format!("remove {}", self.path.display()))(error).into_fatal())
    }
}

fn mark_path(database: &Path) -> PathBuf {
    database.with_extension("flushed")
}

/// The result of [`rewind_wal`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RewindOutcome {
    /// The WAL has been truncated durably.
    Rewound,
    /// Nothing has changed, for this reason.
    Skipped(&'static str),
}

/// The indexes that limit how far [`rewind_wal`] may go back.
#[derive(Clone, Copy, Debug)]
pub struct RewindLimits {
    /// The index of the last entry that was purged from the log, or 0. The database never ends before this entry.
    pub purged_index: u64,
    /// The applied index of the database, including its WAL.
    pub applied_index: u64,
}

/// Drops the commits of `database` that were never made durable, if that is safe. This process must have validated the
/// database by opening it, and must have closed it again.
///
/// # Errors
///
/// Fails if the files cannot be locked, read, truncated or fsynced.
pub fn rewind_wal(database: &Path, limits: RewindLimits) -> Result<RewindOutcome, Error> {
    let lock = DatabaseLock::acquire(database)?;
    if lock.access() == FileAccess::Shared {
        return Ok(RewindOutcome::Skipped("another program has the database open"));
    }
    let Ok(Some(mark)) = wal::read_floor(&mark_path(database)) else {
        return Ok(RewindOutcome::Skipped("the position of the last fsync is unknown"));
    };
    if mark.applied_index < limits.purged_index {
        return Ok(RewindOutcome::Skipped("the Raft log does not reach back far enough"));
    }
    // Another program may have run a checkpoint while this node was down.
    if is_checkpointed(database, limits.applied_index)? {
        return Ok(RewindOutcome::Skipped("the entries have been checkpointed"));
    }
    let floor = wal::read_floor(&wal::floor_path(database))?;
    let path = disk::sidecar_path(database, "-wal");
    let read_error = || Error::io(format!("read {}", path.display()));
    let Some(mut frames) = WalFrameReader::open(&path).map_err(read_error())? else {
        return Ok(RewindOutcome::Skipped("the WAL is empty"));
    };
    // A position with other salts is from before the WAL restarted, so its frames are in the database file.
    let positions = [Some(mark), floor].into_iter().flatten();
    let current = positions.filter(|position| position.salts == frames.salts());
    let kept_frames = current.map(|position| position.frames).max().unwrap_or(0);
    frames.read_valid_frames(kept_frames).map_err(read_error())?;
    let kept_bytes = frames.offset();
    let ends_with_commit = frames.committed_frames() == kept_frames;
    frames.read_valid_frames(u32::MAX).map_err(read_error())?;
    if !ends_with_commit || frames.committed_frames() <= kept_frames {
        return Ok(RewindOutcome::Skipped("the entries have been made durable"));
    }
    // The next connection rebuilds the WAL index, because no other connection has it open.
    let truncated = disk::open_file(&path, File::options().write(true)).and_then(|file| {
        disk::truncate_file(&file, &path, kept_bytes)?;
        disk::sync_with(&path, || file.sync_all())
    });
    truncated.map_err(|error| Error::io(format!("truncate {}", path.display()))(error).into_fatal())?;
    Ok(RewindOutcome::Rewound)
}

/// Returns whether a checkpoint has copied the whole WAL, which ends at `applied_index`, into the file of `database`.
fn is_checkpointed(database: &Path, applied_index: u64) -> Result<bool, Error> {
    match wal_validation::read_status_without_wal(database) {
        Ok(SystemTableStatus::Present(state)) => Ok(state.applied.is_some_and(|at| at.index == applied_index)),
        // Until the first checkpoint of a loaded file, its system tables exist only in the WAL.
        Ok(SystemTableStatus::Empty | SystemTableStatus::Foreign | SystemTableStatus::Unsupported(_)) => Ok(false),
        // A partial checkpoint can leave the header and the schema inconsistent with the other pages.
        Err(error) if error.is_corruption() => Ok(false),
        Err(error) => Err(error),
    }
}
