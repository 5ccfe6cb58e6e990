//! The requests, progress reports and results of the tasks in [`crate::Backups`] and [`crate::Offline`]. The results are
//! serialized as the HTTP API returns them.

use std::sync::Arc;

use parking_lot::Mutex;
use serde::Serialize;

/// What a recovery task is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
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

/// What a restore would do.
#[derive(Clone, Debug, Serialize)]
pub struct PlanSummary {
    /// The ID of the history.
    pub history: String,
    /// Whether that is the history of this node's database.
    pub is_own: bool,
    /// The target as an absolute time or as `CLUSTER:INDEX`.
    pub at: String,
    /// The name of the backup from which the restore starts.
    pub backup: String,
    /// Whether the restore replays the log archive.
    pub replays_log: bool,
    /// A description for the user.
    pub description: String,
}

/// A restored state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RestorePoint {
    /// The last log entry that the state includes, or 0 for a file without a manifest.
    pub index: u64,
    /// The time of the last write that the state includes, in RFC 3339.
    pub time: String,
    /// The state as `CLUSTER:INDEX`.
    pub at: String,
}

/// The result of a restore of the whole database.
#[derive(Clone, Debug, Serialize)]
pub struct RestoreReport {
    /// The ID of the restored history.
    pub history: String,
    /// The restored state.
    pub restore_point: RestorePoint,
    /// The name of the backup from which the restore started.
    pub backup: String,
    /// The log index of the restore.
    pub index: u64,
    /// The name of the backup of the replaced database, if one was stored.
    pub undo_backup: Option<String>,
    /// The problems that the restore has bypassed.
    pub warnings: Vec<String>,
}

/// The result of a restore drill.
#[derive(Clone, Debug, Default, Serialize)]
pub struct DrillReport {
    /// Whether the state was restored, and all objects that were read are intact.
    pub is_valid: bool,
    /// Why the drill failed.
    pub problem: Option<String>,
    /// The ID of the history.
    pub history: Option<String>,
    /// The name of the backup from which the restore started.
    pub backup: Option<String>,
    /// The restored state.
    pub restore_point: Option<RestorePoint>,
    /// Number of the cluster's recorded hashes that the replay matched.
    pub matched_hashes: u64,
    /// How long the drill took.
    pub seconds: f64,
}

/// How much [`Listing::summary`] shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Times and sizes, and the IDs of the histories only if there are several.
    Brief,
    /// Also all IDs, log indexes and file names.
    Verbose,
}

/// Everything that can be restored from a storage location.
#[derive(Clone, Debug, Serialize)]
pub struct Listing {
    /// The storage location.
    pub destination: String,
    /// The histories, including the retired ones.
    pub histories: Vec<ListedHistory>,
    /// The backups, oldest first.
    pub backups: Vec<ListedBackup>,
    /// What a restore without arguments would choose on an empty cluster.
    pub default: Option<PlanSummary>,
    /// Why a restore without arguments would be rejected.
    pub no_default_reason: Option<String>,
    /// The listing as lines of text.
    pub summary: Vec<String>,
}

/// A history in a [`Listing`].
#[derive(Clone, Debug, Serialize)]
pub struct ListedHistory {
    /// The ID that selects the history.
    pub id: String,
    /// `head` or `retired`.
    pub state: &'static str,
    /// Whether this is the history of this node's database.
    pub is_own: bool,
    /// Whether the history consists of files without a manifest.
    pub is_foreign: bool,
    /// The ID of the cluster that wrote the end of the history.
    pub cluster_id: Option<String>,
    /// The ID of the history from which this history branched off, or of the cluster that it last continued.
    pub parent: Option<String>,
    /// The stored size, including the objects that other histories share.
    pub bytes: u64,
    /// The time of the last stored write, in RFC 3339, if it is known.
    pub last_write: Option<String>,
    /// The states that can be restored.
    pub ranges: Vec<ListedRange>,
    /// The entries between and after the ranges.
    pub gaps: Vec<ListedGap>,
}

/// Consecutive states that can be restored. Indexes have the form `INDEX` or `CLUSTER:INDEX`.
#[derive(Clone, Debug, Serialize)]
pub struct ListedRange {
    /// The first index.
    pub first: String,
    /// The last index.
    pub last: String,
    /// The earliest time, in RFC 3339.
    pub from: String,
    /// The latest time.
    pub until: String,
}

/// Consecutive states that cannot be restored.
#[derive(Clone, Debug, Serialize)]
pub struct ListedGap {
    /// The first index.
    pub first: String,
    /// The last index.
    pub last: String,
    /// The last restorable time before the gap, in RFC 3339.
    pub from: String,
    /// The next restorable time, or the time of the last stored write.
    pub until: String,
}

/// A backup in a [`Listing`].
#[derive(Clone, Debug, Serialize)]
pub struct ListedBackup {
    /// The name that selects the backup.
    pub name: String,
    /// A shorter way to select the backup: its time, with as few digits as are unique, or else its name.
    pub label: String,
    /// The ID of a history that contains the backup.
    pub history: String,
    /// When the backup was taken, in RFC 3339.
    pub time: String,
    /// The last log entry that the backup includes, or 0 for a file without a manifest.
    pub index: u64,
    /// The stored size, after compression and encryption.
    pub bytes: u64,
    /// `scheduled`, `requested`, `extra`, `undo` or `foreign`.
    pub kind: &'static str,
    /// Whether the backup may contain wrong data, because its database was corrupt or had to be repaired later.
    pub is_suspect: bool,
    /// Whether the backup's file is missing, or has the wrong size.
    pub is_missing: bool,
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

/// A write in the log archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FoundEntry {
    /// The entry's index.
    pub index: u64,
    /// The index in the form that selects the entry: `INDEX`, or `CLUSTER:INDEX`.
    pub position: String,
    /// When the entry was proposed according to the leader's clock, in RFC 3339.
    pub time: String,
    /// The entry's statements without parameters, or a description if it has no statements.
    pub text: String,
    /// Whether the entry or any of its statements returned an error. Other statements may still have taken effect.
    pub has_error: bool,
}

/// The result of a search of the log archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SearchReport {
    /// The matching writes, oldest first.
    pub entries: Vec<FoundEntry>,
    /// Whether the search stopped at the maximum number of writes.
    pub has_more: bool,
    /// The parts of the requested range that could not be searched.
    pub gaps: Vec<SearchGap>,
}

/// A range of entries whose statements could not be searched.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SearchGap {
    /// Why the entries could not be searched.
    pub kind: SearchGapKind,
    /// The index of the first entry.
    pub first_index: u64,
    /// The index of the last entry.
    pub last_index: u64,
    /// A description for the user.
    pub message: String,
}

/// Why a range of entries could not be searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SearchGapKind {
    /// The entries precede the oldest segment, e.g. because they have expired.
    BeforeArchive,
    /// The archive contains earlier and later states, but not these entries.
    Missing,
    /// The cluster has applied the entries, but has not uploaded them.
    NotArchivedYet,
    /// The first and the last entry, and possibly others between them, executed SQL dumps.
    SqlDump,
}
