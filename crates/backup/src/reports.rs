//! The options, progress reports and results of the tasks in [`crate::Backups`].

use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use service::{Error, FailureKind};
use store::history::Relation;
use store::node::archive::ArchiveReplay;
use tempfile::TempDir;
use tokio::sync::OwnedSemaphorePermit;

/// What a recovery task is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Stage {
    /// Waiting for the leader, the storage service or another task.
    #[default]
    Waiting,
    /// The leader is uploading a backup.
    Uploading {
        /// Bytes uploaded so far, if this node is the leader.
        bytes: Option<u64>,
    },
    /// Downloading a backup.
    Downloading {
        /// Bytes received so far.
        bytes: u64,
        /// The stored size of the backup.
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

/// The stored backups.
#[derive(Clone, Debug)]
pub struct BackupListing {
    /// The backups, oldest first.
    pub backups: Vec<ListedBackup>,
    /// The name of the backup to restore if the user names none, or the reason why the user must name one.
    pub default: Result<String, String>,
}

/// A stored backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedBackup {
    /// The name of the object or file, without its directory.
    pub name: String,
    /// When the backup was stored.
    pub time: SystemTime,
    /// The stored size, after compression and encryption.
    pub bytes: u64,
    /// Whether the backup can be selected as the latest one. False for the backup of a corrupt database, and for a
    /// copy that preserves an overwritten backup.
    pub is_regular: bool,
    /// The ID of the cluster that stored the backup, or `None` if the backup records no history.
    pub cluster_id: Option<u64>,
    /// How the backup relates to this node's database.
    pub relation: Relation,
    /// Whether the node that stored the backup had to be repaired later, so that the backup may contain wrong data.
    pub is_suspect: bool,
}

impl ListedBackup {
    /// Returns whether this is a regular, trusted backup of an earlier state of this node's database.
    pub fn is_trusted_ancestor(&self) -> bool {
        self.is_regular && !self.is_suspect && matches!(self.relation, Relation::Own | Relation::Ancestor)
    }

    /// Returns whether `other` describes the same stored object.
    pub fn is_same_object(&self, other: &Self) -> bool {
        self.name == other.name && self.time == other.time && self.bytes == other.bytes
    }

    /// Returns the error for a restore whose backup was overwritten after the user selected it.
    pub fn to_replaced_error(&self) -> Error {
        let reason = format!(
            "backup {} was replaced after it was selected; list the backups and select one again",
            self.name
        );
        Error::new(FailureKind::Rejected, reason)
    }
}

/// A backup in a temporary SQLite file.
pub(crate) struct DownloadedBackup {
    /// The path of the file.
    pub path: PathBuf,
    /// The file's directory, which is removed when dropped.
    pub _dir: TempDir,
    /// Delays the next download until the directory has been removed.
    pub _permit: OwnedSemaphorePermit,
}

/// Which history a point-in-time recovery follows, and what it trusts.
#[derive(Clone, Debug, Default)]
pub struct RecoveryOptions {
    /// The ID of a cluster or a history. If empty, the recovery follows the history of this node's database.
    pub cluster: String,
    /// Whether to skip the comparison with the recorded hashes, and to accept a suspect base backup.
    pub is_forced: bool,
}

/// How far a replay of the whole log archive got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ArchiveRehearsal {
    /// The last entry that was replayed.
    pub index: u64,
    /// The time of the last write that was replayed.
    pub time: SystemTime,
    /// Number of the cluster's recorded hashes that the replay matched.
    pub matched_hashes: u64,
}

/// A database rebuilt as of a past point in time.
pub(crate) struct RecoveredDatabase {
    /// The rebuilt database.
    pub replay: ArchiveReplay,
    /// The database's directory, which is removed when dropped.
    pub _dir: TempDir,
}

/// Selects the log archive entries to list.
#[derive(Clone, Copy, Debug, Default)]
pub struct ArchiveFilter<'a> {
    /// The time of the earliest entry to list. If empty, defaults to one hour before the last entry.
    pub since: &'a str,
    /// The time or log index of the last entry to list. If empty, defaults to the latest archived entry.
    pub at: &'a str,
    /// A substring that the statements must contain, ignoring case, identifier quotes, schema names and spacing.
    pub contains: &'a str,
    /// The ID of the cluster or history to search. If empty, defaults to the history of this node's database.
    pub cluster: &'a str,
    /// Maximum number of entries. If more match, the latest are returned.
    pub count_max: usize,
}

/// A summary of an entry in the log archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchivedEntrySummary {
    /// The entry's index.
    pub index: u64,
    /// If the entry precedes a restore, the ID of the history to which `index` refers.
    pub history: Option<u64>,
    /// When the entry was proposed, according to the leader's clock.
    pub time: SystemTime,
    /// The entry's statements without parameters, or a description if it has no statements.
    pub text: String,
    /// Whether the entry or any of its statements returned an error. Other statements may still have taken effect.
    pub has_error: bool,
}

/// The result of a search of the log archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveListing {
    /// The matching entries, oldest first.
    pub entries: Vec<ArchivedEntrySummary>,
    /// The parts of the requested range that could not be searched.
    pub gaps: Vec<SearchGap>,
}

/// A range of entries whose statements could not be searched.
#[derive(Clone, Debug, PartialEq, Eq)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchGapKind {
    /// The entries precede the oldest base backup, e.g. because they have expired.
    BeforeArchive,
    /// The archive contains earlier and later states, but not these entries.
    Missing,
    /// The cluster has applied the entries, but has not uploaded them.
    NotArchivedYet,
    /// The first and the last entry, and possibly others between them, executed SQL dumps.
    SqlDump,
}
