//! Hands over leadership at an operator's request, for a shutdown, or before this node gives up its database.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use net::BoxFuture;
use tokio::time::Instant;

use crate::error::Error;
use crate::node::components::Components;
use crate::node::write_lock::WriteLock;
use crate::raft::election::successor::TransferReason;
use crate::raft::election::transfer::LeadershipTransfers;

/// How long a leadership transfer waits for the holder of the write lock, unless this node is shutting down.
const HOLDER_WAIT_MAX: Duration = Duration::from_secs(2);

/// Transfers this node's leadership to another voter.
#[derive(Clone)]
pub struct Handover {
    transfers: Arc<LeadershipTransfers>,
    write_lock: Arc<WriteLock>,
    progress_timeout: Duration,
    is_leaving: Arc<AtomicBool>,
}

impl Handover {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            transfers: components.consensus.transfers.clone(),
            write_lock: components.write_lock.clone(),
            progress_timeout: components.config.progress_timeout(),
            is_leaving: Arc::default(),
        }
    }

    /// Transfers leadership to the voter named `target`, or to the best voter if `target` is `None`, and waits for that
    /// voter to take over. The voters' priorities do not undo such a transfer while this node is a member. If the voter
    /// makes no progress, this node steps down, and the other voters hold an election. The transfer first waits briefly
    /// for the transaction that holds the write lock.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Membership`] if there is no valid target, a different voter took over, or the transfer timed out.
    pub fn transfer_leadership<'a>(
        &'a self,
        target: Option<&'a str>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.run_planned_transfer(target, TransferReason::Manual, timeout))
    }

    /// Reports to the other nodes that this node is shutting down, so that they do not choose it as the next leader.
    pub fn announce_shutdown(&self) {
        self.is_leaving.store(true, Ordering::Relaxed);
    }

    /// Transfers leadership to the best voter before a shutdown. Unlike after [`Self::transfer_leadership`], a voter with
    /// a higher priority can take over later. Gives up after `timeout` or the progress timeout, whichever is shorter.
    ///
    /// # Errors
    ///
    /// See [`Self::transfer_leadership`].
    pub fn hand_over_leadership(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        let timeout = timeout.min(self.progress_timeout);
        Box::pin(
            self.transfers
                .transfer_leadership(None, TransferReason::Shutdown, timeout),
        )
    }

    /// Like [`Self::hand_over_leadership`], but first waits until `holder_deadline` for the transaction that holds the
    /// write lock, and grants the lock to no other. Gives up at `deadline`.
    ///
    /// # Errors
    ///
    /// See [`Self::transfer_leadership`]. Without a successor, this fails before it delays any transaction.
    pub fn hand_over_after_write_lock(
        &self,
        holder_deadline: Instant,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.transfers
                .wait_for_successor(None, TransferReason::Shutdown, deadline)
                .await?;
            let transfer = async {
                let remaining = deadline.saturating_duration_since(Instant::now());
                self.hand_over_leadership(remaining).await
            };
            self.write_lock.pause_during(holder_deadline, transfer).await
        })
    }

    /// Returns whether [`Self::announce_shutdown`] has been called.
    pub(super) fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Relaxed)
    }

    /// Transfers leadership so that this node can give up its database. Keeps serving until a voter is up to date.
    ///
    /// # Errors
    ///
    /// See [`LeadershipTransfers::wait_for_up_to_date_voter`].
    pub(super) async fn hand_over_to_up_to_date_voter(&self, reason: TransferReason) -> Result<(), Error> {
        self.transfers.wait_for_up_to_date_voter(reason).await?;
        self.run_planned_transfer(None, reason, self.progress_timeout).await
    }

    /// Transfers leadership between two transactions. The write lock is paused only once a successor is ready, so that a
    /// lagging or missing successor does not delay any transaction.
    pub(super) async fn run_planned_transfer(
        &self,
        target: Option<&str>,
        reason: TransferReason,
        timeout: Duration,
    ) -> Result<(), Error> {
        let started_at = Instant::now();
        self.transfers
            .wait_for_successor(target, reason, started_at + timeout)
            .await?;
        let remaining = timeout.saturating_sub(started_at.elapsed());
        let transfer = self.transfers.transfer_leadership(target, reason, remaining);
        self.write_lock
            .pause_during(Instant::now() + HOLDER_WAIT_MAX, transfer)
            .await
    }
}
