//! Hands requests for an immediate automatic backup to the uploader in the `backup` crate.
//!
//! Only the leader takes automatic backups, so a request may have been forwarded by another node. It then arrives in
//! this crate, like any other operation.

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::error::{Error, FailureKind};

/// The error message for a backup task on a node that has no `-auto-backup` flag.
pub const AUTO_BACKUPS_OFF_MESSAGE: &str = "automatic backups are not enabled; start the nodes with -auto-backup";

/// Receives the log index of a requested backup, or 0 if the database has never been written to.
pub type BackupWaiter = oneshot::Sender<Result<u64, Error>>;

/// The requests for an immediate backup that the uploader has not started to serve yet.
#[derive(Debug, Default)]
pub struct BackupRequests {
    waiters: Mutex<Vec<BackupWaiter>>,
    added: Notify,
}

impl BackupRequests {
    /// Waits for at least one request, and returns all of them, so that they share one backup. Cancel safe.
    pub async fn receive(&self) -> Vec<BackupWaiter> {
        loop {
            let mut waiters = std::mem::take(&mut *self.waiters.lock());
            waiters.retain(|waiter| !waiter.is_closed());
            if !waiters.is_empty() {
                return waiters;
            }
            self.added.notified().await;
        }
    }

    /// Requests a backup, and returns its log index.
    pub(crate) async fn submit(&self) -> Result<u64, Error> {
        let (waiter, result) = oneshot::channel();
        self.waiters.lock().push(waiter);
        self.added.notify_one();
        let stopped = |_| Error::new(FailureKind::Failed, "the backup task has stopped; see the leader's log");
        result.await.map_err(stopped)?
    }
}
