//! Hands requests for an immediate automatic backup to the scheduler in the `backup` crate.
//!
//! Only the leader takes automatic backups, so a request may have been forwarded by another node. It then arrives in
//! this crate, like any other operation.

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::error::{Error, FailureKind};
use crate::message::TakeBackupRequest;

/// The error message for a backup task on a node that has no `-auto-backup` flag.
pub const AUTO_BACKUPS_OFF_MESSAGE: &str = "automatic backups are not enabled; start the nodes with -auto-backup";

/// Receives the log index of a requested backup, or 0 if the database has never been written to.
pub type BackupWaiter = oneshot::Sender<Result<u64, Error>>;

/// The requests for an immediate backup that the scheduler has not started to serve yet.
#[derive(Debug, Default)]
pub struct BackupRequests {
    waiters: Mutex<Vec<(TakeBackupRequest, BackupWaiter)>>,
    added: Notify,
}

impl BackupRequests {
    /// Waits for a request, and returns it with all clients that have made it, so that they share one backup. Cancel
    /// safe.
    pub async fn receive(&self) -> (TakeBackupRequest, Vec<BackupWaiter>) {
        loop {
            if let Some(next) = self.take_next() {
                return next;
            }
            self.added.notified().await;
        }
    }

    fn take_next(&self) -> Option<(TakeBackupRequest, Vec<BackupWaiter>)> {
        let mut waiters = self.waiters.lock();
        waiters.retain(|(_, waiter)| !waiter.is_closed());
        let request = waiters.first()?.0.clone();
        let equal = waiters.extract_if(.., |(other, _)| *other == request);
        let equal = equal.map(|(_, waiter)| waiter).collect();
        Some((request, equal))
    }

    /// Requests a backup, and returns its log index.
    pub(crate) async fn submit(&self, request: TakeBackupRequest) -> Result<u64, Error> {
        let (waiter, result) = oneshot::channel();
        self.waiters.lock().push((request, waiter));
        self.added.notify_one();
        let stopped = |_| Error::new(FailureKind::Failed, "the backup task has stopped; see the leader's log");
        result.await.map_err(stopped)?
    }
}
