//! The status of automatic backups and the log archive, as `/status` and `/metrics` report it.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;

/// The shared status of automatic backups, which is empty if they are not configured. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct BackupStatus(Arc<Mutex<Option<AutoBackupState>>>);

impl BackupStatus {
    /// Sets the initial status when automatic backups start.
    pub(crate) fn set_initial_state(&self, auto_backup: AutoBackupState) {
        *self.0.lock() = Some(auto_backup);
    }

    /// Updates the status, if automatic backups have started.
    pub(crate) fn update(&self, change: impl FnOnce(&mut AutoBackupState)) {
        if let Some(auto_backup) = &mut *self.0.lock() {
            change(auto_backup);
        }
    }

    /// Returns the current status; `None` if automatic backups are not configured on this node.
    pub fn current_state(&self) -> Option<AutoBackupState> {
        self.0.lock().clone()
    }
}

/// The current state of automatic backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutoBackupState {
    /// The destination of the backups, as a path or a URL.
    pub destination: String,
    /// The destination in the notation of `/status`, e.g. `dir:/backups, file:main.sqlite`.
    pub status_destination: String,
    /// Interval between checks for new changes.
    pub interval: Duration,
    /// The cluster's latest backup.
    pub last: Option<CompletedBackup>,
    /// The earliest time at which a change that is not in the latest backup can have been made. `None` if this node
    /// knows of no such change.
    pub changed_since: Option<SystemTime>,
    /// Bytes uploaded so far for the backup in progress, or `None` if no upload is in progress.
    pub uploaded_bytes: Option<u64>,
    /// The error from the last attempt, if it failed.
    pub error: Option<String>,
    /// The log archive's status, while this node is the leader and archiving is enabled.
    pub archive: Option<LogArchiveStatus>,
}

impl AutoBackupState {
    /// Returns whether a change has gone without a backup for two intervals.
    pub fn is_overdue(&self, now: SystemTime) -> bool {
        let age = self.changed_since.and_then(|since| now.duration_since(since).ok());
        age.is_some_and(|age| age / 2 > self.interval)
    }
}

/// The status of the leader's log archive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogArchiveStatus {
    /// The latest time to which point-in-time recovery can restore the database; `None` until a base backup exists,
    /// and after a repair until the next base backup is complete.
    pub restorable_until: Option<SystemTime>,
    /// The ID of the timeline to which the leader archives, which names its history; `None` before the first write.
    pub timeline: Option<u64>,
    /// Index of the last archived entry.
    pub index: u64,
    /// The error from the last attempt to archive log entries, if that attempt failed.
    pub error: Option<String>,
}

/// A completed backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompletedBackup {
    /// When the backup completed.
    pub time: SystemTime,
    /// How long the backup took, or zero if another process took it.
    pub duration: Duration,
    /// Index of the last entry included in the backup.
    pub index: u64,
}
