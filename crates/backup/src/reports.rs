//! The requests and the progress of the tasks in [`crate::Backups`] and [`crate::Offline`]. Their results are in
//! [`common::responses::recovery`].

use std::sync::Arc;

use common::responses::task::Stage;
use parking_lot::Mutex;

/// The current [`Stage`] of a task, shared between the task and its observer.
#[derive(Clone, Debug, Default)]
pub struct Progress(Arc<Mutex<Stage>>);

impl Progress {
    /// Records the current stage.
    pub fn set(&self, stage: Stage) {
        *self.0.lock() = stage;
    }

    /// Returns the current stage.
    pub fn stage(&self) -> Stage {
        *self.0.lock()
    }
}

/// The state to restore, as the user wrote it. Empty fields select the newest state of the default history.
#[derive(Clone, Debug, Default)]
pub struct RestoreRequest {
    /// The name of a backup.
    pub name: String,
    /// A time, `INDEX` or `CLUSTER:INDEX`.
    pub at: String,
    /// The ID of a history.
    pub history: String,
    /// Whether to accept suspect backups, to skip the recorded hashes, and to replace a database that cannot be stored.
    pub is_forced: bool,
}

/// How much the summary of a listing shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Times and sizes, and the IDs of the histories only if there are several.
    Brief,
    /// Also all IDs, log indexes and file names.
    Verbose,
}

/// Selects the writes to search for.
#[derive(Clone, Debug, Default)]
pub struct SearchRequest {
    /// The time of the earliest write. If empty, defaults to one hour before the last write in the range.
    pub since: String,
    /// The time or the index of the last write. If empty, defaults to the latest archived write.
    pub at: String,
    /// A substring that the statements must contain, ignoring case, identifier quotes, schema names and spacing.
    pub contains: String,
    /// The ID of the history to search. If empty, defaults to the history of this node's database.
    pub history: String,
    /// Maximum number of writes. If more match, the latest are returned.
    pub count_max: usize,
}

impl SearchRequest {
    /// Returns the last state to search.
    pub(crate) fn to_end_state(&self) -> RestoreRequest {
        RestoreRequest {
            at: self.at.clone(),
            history: self.history.clone(),
            ..RestoreRequest::default()
        }
    }
}
