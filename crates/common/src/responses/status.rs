//! The sections of `/status` in which a missing field would mislead an operator.

use serde::{Deserialize, Serialize};

/// The section `auto_backups`. As in rqlite, it exists only if automatic backups are configured.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AutoBackupSection {
    /// Where the backups are stored.
    pub upload_destination: String,
    /// The interval between backups, e.g. `1h0m0s`.
    pub upload_interval: String,
    /// When the last backup was stored, in RFC 3339. The year is 1 if no backup is known.
    pub last_upload_time: String,
    /// How long that upload took.
    pub last_upload_duration: String,
    /// The log index of the last backup, in decimal.
    pub last_index: String,
    /// Whether the next backup is overdue.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overdue: bool,
    /// The progress of the running upload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uploaded_bytes: Option<u64>,
    /// Why the last backup failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The log archive, if it is enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveSection>,
}

/// The section `auto_backups.archive`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ArchiveSection {
    /// The latest time that can be restored, in RFC 3339, or `None` before the first base backup.
    #[serde(deserialize_with = "Option::deserialize")]
    pub recoverable_until: Option<String>,
    /// The ID of the database's history, in hexadecimal.
    pub history: Option<String>,
    /// The index of the last archived entry, in decimal.
    pub last_index: String,
    /// Why the last upload failed.
    pub last_error: Option<String>,
}
