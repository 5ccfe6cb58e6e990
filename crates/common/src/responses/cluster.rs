//! The responses of `/quorlite/settings` and `/quorlite/verify`.

use serde::{Deserialize, Serialize};

/// The cluster settings that a user can change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CurrentSettings {
    /// Whether foreign keys are enforced.
    pub foreign_keys: bool,
    /// Whether the leader takes automatic backups.
    pub auto_backups: bool,
    /// Whether row changes are captured.
    pub changes: bool,
    /// The captured tables, unless all or none are. A webhook's filter is written as `/PATTERN/`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes_tables: Option<Vec<String>>,
    /// The name of the time zone, or `None` before cluster version 9.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Whether writes are paused.
    pub writes: WriteMode,
}

/// The value of the cluster setting `writes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WriteMode {
    /// The cluster accepts writes.
    On,
    /// The cluster rejects writes, and clients retry them.
    Paused,
}

/// A verification pass that has been started.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StartedVerification {
    /// The log index at which the pass starts.
    pub index: u64,
    /// Where to find the results.
    pub message: String,
}
