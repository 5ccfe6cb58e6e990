//! The status of automatic backups and the log archive, as `/status` and `/metrics` report it.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use metrics::Scrape;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use store::node::backup::BackupReport;
use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// How long a restore waits for its first backup.
const FIRST_BACKUP_WAIT_MAX: Duration = Duration::from_secs(300);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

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

    /// Waits until the log archive protects the writes that follow the restore at `index`. Returns a warning if that fails
    /// or takes too long. The status comes from the current leader, so the wait survives an election.
    pub(crate) async fn wait_for_first_backup(&self, index: u64) -> Result<(), String> {
        let deadline = Instant::now() + FIRST_BACKUP_WAIT_MAX;
        let reason = loop {
            let archive = self.current_state().and_then(|state| state.archive).unwrap_or_default();
            if archive.index >= index && archive.restorable_until.is_some() {
                return Ok(());
            }
            if let Some(error) = archive.error {
                break error;
            }
            if Instant::now() >= deadline {
                break format!("it takes longer than {} minutes", FIRST_BACKUP_WAIT_MAX.as_secs() / 60);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        };
        Err(format!(
            "the restored database has no backup yet ({reason}); until quorlite doctor reports no problem, new writes \
             would be lost if all disks failed"
        ))
    }

    /// Returns the current status; `None` if automatic backups are not configured on this node.
    pub fn current_state(&self) -> Option<AutoBackupState> {
        self.0.lock().clone()
    }
}

/// The current state of automatic backups. Followers copy it from the leader as JSON, so it is a frozen format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AutoBackupState {
    /// The destination of the backups, as a path or a URL.
    pub destination: String,
    /// The destination in the notation of `/status`, e.g. `dir:/backups, file:main.sqlite`.
    pub status_destination: String,
    /// Interval between checks for new changes.
    pub interval: Duration,
    /// The cluster's latest backup.
    pub last: Option<CompletedBackup>,
    /// The earliest possible time of a change that is not in the latest backup. `None` if this node
    /// knows of no such change.
    pub changed_since: Option<SystemTime>,
    /// Bytes uploaded so far for the backup in progress, or `None` if no upload is in progress.
    pub uploaded_bytes: Option<u64>,
    /// The error from the last attempt if it failed, or another problem with the repository, such as a conflict.
    pub error: Option<String>,
    /// Why a restore drill failed, until a new backup has been stored. The next leader takes it over.
    pub failed_drill: Option<String>,
    /// The latest entry that a node could not reproduce. The next leader takes it over, so that a deferred backup
    /// survives a rolling restart.
    pub unreproduced_index: Option<u64>,
    /// The log archive's status, if archiving is enabled.
    pub archive: Option<LogArchiveStatus>,
}

impl AutoBackupState {
    /// Returns whether a change has gone without a backup for two intervals.
    pub fn is_overdue(&self, now: SystemTime) -> bool {
        let age = self.changed_since.and_then(|since| now.duration_since(since).ok());
        age.is_some_and(|age| age / 2 > self.interval)
    }

    /// Updates a follower's state from the `report` of the leader, whose name is `leader`.
    pub(crate) fn follow(&mut self, leader: &str, report: &BackupReport) {
        if report.destination.is_empty() {
            self.error = Some(format!("the leader, {leader}, was started without -auto-backup"));
            self.uploaded_bytes = None;
            if let Some(archive) = &mut self.archive {
                archive.error.clone_from(&self.error);
            }
        } else if let Ok(state) = serde_json::from_str(&report.status) {
            *self = Self {
                destination: std::mem::take(&mut self.destination),
                status_destination: std::mem::take(&mut self.status_destination),
                ..state
            };
        }
    }
}

/// The status of the leader's log archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogArchiveStatus {
    /// The latest time to which point-in-time recovery can restore the database; `None` while the newest state has
    /// no plan.
    pub restorable_until: Option<SystemTime>,
    /// The ID of the cluster's history; `None` before the first write.
    pub history: Option<u64>,
    /// The index through which all entries that change the database are archived.
    pub index: u64,
    /// The error from the last attempt to archive log entries, if that attempt failed.
    pub error: Option<String>,
}

/// A completed backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompletedBackup {
    /// When the backup completed.
    pub time: SystemTime,
    /// How long the backup took, or zero if another process took it.
    pub duration: Duration,
    /// Index of the last entry included in the backup.
    pub index: u64,
}

/// Reports the status of automatic backups, and of the log archive.
pub(crate) fn report_status(status: &AutoBackupState, scrape: &mut Scrape<'_>) {
    let unix_time = |last: CompletedBackup| last.time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    scrape.gauge(
        "quorlite_auto_backup_last_time_seconds",
        "Unix time of the cluster's latest automatic backup, or 0 if none.",
        status.last.map_or(0.0, |last| unix_time(last).as_secs_f64()),
    );
    scrape.gauge(
        "quorlite_auto_backup_uploaded_bytes",
        "Bytes uploaded so far for the backup in progress.",
        status.uploaded_bytes.unwrap_or(0),
    );
    scrape.flag(
        "quorlite_auto_backup_failing",
        "1 if the last automatic backup attempt failed.",
        status.error.is_some(),
    );
    scrape.flag(
        "quorlite_auto_backup_overdue",
        "1 if a change has gone without an automatic backup for two intervals.",
        status.is_overdue(SystemTime::now()),
    );
    let Some(archive) = &status.archive else { return };
    let age = |until: SystemTime| until.elapsed().unwrap_or_default().as_secs_f64();
    scrape.gauge(
        "quorlite_archive_age_seconds",
        "Age in seconds of the latest recoverable state in the log archive, or infinity if there is none.",
        archive.restorable_until.map_or(f64::INFINITY, age),
    );
    scrape.flag(
        "quorlite_archive_failing",
        "1 if the log archive is behind because of an error.",
        archive.error.is_some(),
    );
}
