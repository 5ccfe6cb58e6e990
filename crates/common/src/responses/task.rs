//! The response of a long task, which is a stream of JSON lines.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One line of a task's response. The last line is the result or the error.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum TaskLine {
    /// The task has failed.
    Error {
        /// The error message.
        error: String,
        /// `outcome_unknown` if the task may have changed the database anyway.
        #[serde(skip_serializing_if = "Option::is_none")]
        code: Option<String>,
    },
    /// The task has succeeded.
    Result {
        /// The result, whose type depends on the endpoint.
        result: Value,
    },
    /// A part of the result that is too large for one line.
    Detail {
        /// An [`UndoDetail`](super::undo::UndoDetail).
        detail: Value,
    },
    /// The task is still running.
    Progress {
        /// What it is doing.
        progress: Stage,
    },
    /// A line or a stage that only a later release knows. It must not make the shell abandon a restore.
    Unknown {},
}

/// What a recovery task is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "stage", rename_all = "lowercase")]
pub enum Stage {
    /// Waiting for the leader, the storage service or another task.
    #[default]
    Waiting,
    /// The leader is uploading a backup.
    Uploading {
        /// Bytes uploaded so far, if known.
        #[serde(skip_serializing_if = "Option::is_none")]
        bytes: Option<u64>,
    },
    /// Downloading a backup.
    Downloading {
        /// Bytes received so far.
        bytes: u64,
        /// The stored size of the backup.
        total_bytes: u64,
    },
    /// Searching the log archive.
    Searching {
        /// Size of the entries that have been searched.
        bytes: u64,
        /// Size of the entries in the requested range, at most.
        total_bytes: u64,
    },
    /// Checking the integrity of a backup.
    Checking,
    /// Rebuilding a past state from the log archive.
    Replaying {
        /// The last entry that was replayed.
        index: u64,
    },
    /// Comparing the past state with the current state.
    Comparing,
    /// Sending the restored data to all nodes.
    Replicating {
        /// Bytes sent so far.
        bytes: u64,
        /// Size of the data.
        total_bytes: u64,
    },
    /// Committing the restore.
    Applying,
    /// The restore has taken effect, and is waiting for the backup from which later writes can be restored.
    Archiving,
}
