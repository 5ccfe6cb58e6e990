//! Replaces the transaction of an earlier attempt when a client resends a request that contains BEGIN.
//!
//! If the response to `BEGIN IMMEDIATE` is lost, the transaction holds the write lock, but the client has no token for
//! it. The resent BEGIN would wait until that lock expires, so it aborts the transaction first.
//!
//! Invariant: an attempt never aborts or delays the transaction of a later attempt. Attempts can arrive in any order,
//! e.g. from a node that was frozen, so the client numbers them.

use std::sync::Arc;

use super::{OpenTransaction, TransactionEnd, Transactions, aborted_error, lock_transaction};
use crate::caller::Caller;
use crate::error::Error;
use crate::message::transaction::BeginAttempt;

const REPLACED_REASON: &str = "the client has resent the request that began it";

impl Transactions {
    /// Aborts the transactions of earlier attempts, before `attempt` begins its own. Fails if a later attempt has
    /// already arrived.
    pub(crate) async fn start_attempt(&self, attempt: BeginAttempt, caller: &Caller) -> Result<(), Error> {
        if self.resends.record(attempt) {
            return Err(aborted_error(REPLACED_REASON));
        }
        match attempt.number {
            0 => Ok(()),
            // This includes the same number, because a follower repeats a forwarded BEGIN whose response was lost.
            _ => self.abort_attempts_through(attempt, caller).await,
        }
    }

    /// Aborts the transaction that `attempt` has just begun, and fails, if a later attempt arrived while `attempt` was
    /// waiting for the write lock. The later attempt could not find the transaction at that time.
    pub(crate) async fn abort_if_replaced(&self, attempt: BeginAttempt, caller: &Caller) -> Result<(), Error> {
        if !self.resends.record(attempt) {
            return Ok(());
        }
        self.abort_attempts_through(attempt, caller).await?;
        Err(aborted_error(REPLACED_REASON))
    }

    async fn abort_attempts_through(&self, last: BeginAttempt, caller: &Caller) -> Result<(), Error> {
        let is_replaced =
            |attempt: BeginAttempt| attempt.request_id == last.request_id && attempt.number <= last.number;
        let replaced: Vec<(u128, Arc<OpenTransaction>)> = self
            .state
            .lock()
            .open
            .iter()
            .filter(|(_, open)| open.attempt.is_some_and(is_replaced))
            .map(|(id, open)| (*id, Arc::clone(open)))
            .collect();
        for (id, open) in replaced {
            // Wait for any request in progress, which may be a COMMIT.
            let mut transaction = lock_transaction(&open, caller).await?;
            if transaction.take().is_some() {
                self.record_end(id, TransactionEnd::Failed(aborted_error(REPLACED_REASON)));
            }
        }
        Ok(())
    }
}
