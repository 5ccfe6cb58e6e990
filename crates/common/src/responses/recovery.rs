//! The results of taking, listing, searching, verifying and restoring automatic backups.

use serde::{Deserialize, Serialize};

/// The result of a requested backup.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TakenBackup {
    /// The last log entry that the backup includes, or `None` if the database has never been written to.
    #[serde(deserialize_with = "Option::deserialize")]
    pub index: Option<u64>,
}

/// The result of retiring a history.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RetiredHistory {
    /// The ID of the history.
    pub history: String,
}

/// What a restore would do.
#[derive(Clone, Debug, Serialize, Deserialize)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestorePoint {
    /// The last log entry that the state includes, or 0 for a file without a manifest.
    pub index: u64,
    /// The time of the last write that the state includes, in RFC 3339.
    pub time: String,
    /// The state as `CLUSTER:INDEX`.
    pub at: String,
}

/// The result of a restore of the whole database.
#[derive(Clone, Debug, Serialize, Deserialize)]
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
    #[serde(deserialize_with = "Option::deserialize")]
    pub undo_backup: Option<String>,
    /// The problems that the restore has bypassed.
    pub warnings: Vec<String>,
}

/// The result of a table restore or its preview.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TableRestoreReport {
    /// The past state.
    pub restore_point: RestorePoint,
    /// What the restore changes.
    #[serde(flatten)]
    pub plan: TableRestorePlan,
    /// The log index of the restore, or `None` for a preview.
    #[serde(deserialize_with = "Option::deserialize")]
    pub index: Option<u64>,
}

/// What a table restore changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableRestorePlan {
    /// The tables that are restored.
    pub tables: Vec<TableChange>,
    /// The foreign keys from or to a restored table that are violated after the restore.
    pub foreign_key_violations: Vec<ForeignKeyViolations>,
    /// The tables that are not restored, although they directly or indirectly reference a restored table, and have lost
    /// rows, have changed references or have another definition. A foreign key action or a migration may have done that.
    pub child_tables: Vec<TableChange>,
    /// Other problems that remain after the restore: foreign keys without a parent key, statements that no longer
    /// compile, and stale tables that triggers maintain. Each message includes a remedy.
    pub warnings: Vec<String>,
    /// A message for each table that a restored table's triggers maintain, and that has at most gained rows since the
    /// past state, like an audit log. Each message includes a remedy.
    pub notes: Vec<String>,
}

/// What restoring one table changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableChange {
    /// The table's name.
    pub name: String,
    /// Number of rows that exist only in the past state. Rows are matched by primary key, or by rowid.
    pub rows_inserted: u64,
    /// Number of rows whose values differ.
    pub rows_updated: u64,
    /// Number of rows that exist only in the current state.
    pub rows_deleted: u64,
    /// The changes to the table's definition, indexes and triggers, e.g. `drop column email`.
    pub schema_changes: Vec<String>,
}

/// The rows that violate one foreign key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForeignKeyViolations {
    /// The table that contains the rows.
    pub table: String,
    /// The table in which their parent rows are missing.
    pub parent: String,
    /// Number of rows.
    pub rows: u64,
}

/// The result of a restore drill.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DrillReport {
    /// Whether the state was restored, and all objects that were read are intact.
    pub is_valid: bool,
    /// Why the drill failed.
    #[serde(deserialize_with = "Option::deserialize")]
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

/// Everything that can be restored from a storage location.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Listing {
    /// The storage location.
    pub destination: String,
    /// The histories, including the retired ones.
    pub histories: Vec<ListedHistory>,
    /// The backups, oldest first.
    pub backups: Vec<ListedBackup>,
    /// What a restore without arguments would choose on an empty cluster.
    #[serde(deserialize_with = "Option::deserialize")]
    pub default: Option<PlanSummary>,
    /// Why a restore without arguments would be rejected.
    pub no_default_reason: Option<String>,
    /// The listing as lines of text.
    pub summary: Vec<String>,
}

/// A history in a [`Listing`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ListedHistory {
    /// The ID that selects the history.
    pub id: String,
    /// `head` or `retired`.
    pub state: String,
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
#[derive(Clone, Debug, Serialize, Deserialize)]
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
#[derive(Clone, Debug, Serialize, Deserialize)]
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
#[derive(Clone, Debug, Serialize, Deserialize)]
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
    pub kind: String,
    /// Whether the backup may contain wrong data, because its database was corrupt or had to be repaired later.
    pub is_suspect: bool,
    /// Whether the backup's file is missing, or has the wrong size.
    pub is_missing: bool,
}

/// A write in the log archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundEntry {
    /// The entry's index.
    pub index: u64,
    /// The index in the form that selects the entry: `INDEX`, or `CLUSTER:INDEX`.
    pub position: String,
    /// When the entry was proposed according to the leader's clock, in RFC 3339.
    pub time: String,
    /// The name of the user who sent the entry, or `None` for an anonymous client.
    pub user: Option<String>,
    /// The entry's statements without parameters, or a description if it has no statements.
    pub text: String,
    /// Whether the entry or any of its statements returned an error. Other statements may still have taken effect.
    pub has_error: bool,
}

/// The result of a search of the log archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchReport {
    /// The matching writes, oldest first.
    pub entries: Vec<FoundEntry>,
    /// Whether the search stopped at the maximum number of writes.
    pub has_more: bool,
    /// The parts of the requested range that could not be searched.
    pub gaps: Vec<SearchGap>,
}

/// A range of entries whose statements could not be searched.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// A reason that only a later release knows.
    #[serde(other)]
    Unknown,
}
