//! Limits the number of open transactions on a node (`-txn-open-max`).
//!
//! A client that is killed leaves its transaction open until the idle timeout, ten minutes by default. A few restarts
//! of a web application could therefore use up all slots. At the limit, a new transaction instead *evicts* an idle
//! transaction, which is aborted, and takes its slot.
//!
//! Invariants:
//!
//! * A transaction is evicted only if it has been idle for [`EVICTION_IDLE_MIN`] and is not running a request.
//! * A user without the `execute` permission cannot affect the transactions of other users.

use std::sync::Arc;
use std::time::Duration;

use auth::Permission;
use store::node::transaction::InteractiveTransaction;
use tracing::warn;

use super::{OpenTransaction, TransactionEnd, Transactions, aborted_error};
use crate::caller::Caller;
use crate::error::{Error, FailureKind};
use crate::message::transaction::{BeginAttempt, is_read_only};

/// How long a transaction must have been idle before a new transaction can evict it.
pub(crate) const EVICTION_IDLE_MIN: Duration = Duration::from_secs(10);

const EVICTED_REASON: &str = "it was idle, and was aborted because too many transactions were open on its node";

impl Transactions {
    /// Checks whether [`Self::admit`] would currently succeed, so that a BEGIN can fail before it waits for the write
    /// lock.
    pub(crate) fn check_capacity(&self, caller: &Caller, open_max: usize) -> Result<(), Error> {
        if self.has_free_slot(caller, open_max) || !self.list_evictable(caller).is_empty() {
            Ok(())
        } else {
            Err(too_many_transactions_error())
        }
    }

    /// Adds a transaction, and evicts another if there is no free slot. Returns the result of [`Self::insert`].
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Busy`] if there is no free slot and `caller` cannot evict any transaction.
    pub(crate) fn admit(
        &self,
        caller: &Caller,
        open_max: usize,
        id: u128,
        transaction: InteractiveTransaction,
        attempt: Option<BeginAttempt>,
    ) -> Result<bool, Error> {
        let _admission = self.admission.lock();
        let evict_one = || {
            self.list_evictable(caller)
                .iter()
                .any(|(id, open)| self.try_evict(*id, open))
        };
        // Check for a free slot again, because a candidate may have ended before it could be evicted.
        if self.has_free_slot(caller, open_max) || evict_one() || self.has_free_slot(caller, open_max) {
            return Ok(self.insert(caller, id, transaction, attempt));
        }
        Err(too_many_transactions_error())
    }

    /// Returns whether `caller` may begin another transaction on this node, which allows `open_max` open transactions.
    /// A read-only user is also rejected once read-only transactions fill half of these slots, so that such users
    /// cannot lock out writers.
    fn has_free_slot(&self, caller: &Caller, open_max: usize) -> bool {
        let open = &self.state.lock().open;
        let read_only_count = || open.keys().filter(|id| is_read_only(**id)).count();
        open.len() < open_max
            && (caller.identity.has_permission(Permission::Request) || read_only_count() < open_max.div_ceil(2))
    }

    /// Returns the idle transactions that `caller` may evict, in order of preference: the caller's own before those of
    /// other users, and then the longest idle first.
    fn list_evictable(&self, caller: &Caller) -> Vec<(u128, Arc<OpenTransaction>)> {
        let is_own = |open: &OpenTransaction| open.user.as_deref() == caller.identity.name();
        let may_evict_any = caller.identity.has_permission(Permission::Execute);
        let mut evictable: Vec<_> = self
            .state
            .lock()
            .open
            .iter()
            .filter(|(_, open)| (may_evict_any || is_own(open)) && open.idle_time() >= EVICTION_IDLE_MIN)
            .map(|(id, open)| (*id, Arc::clone(open)))
            .collect();
        evictable.sort_by_cached_key(|(_, open)| {
            let last_used = *open.last_used.lock();
            (!is_own(open), last_used)
        });
        evictable
    }

    /// Aborts a transaction, unless it is running a request, has just been used or has already ended. Returns whether
    /// the transaction was aborted.
    fn try_evict(&self, id: u128, open: &OpenTransaction) -> bool {
        let Ok(mut transaction) = open.transaction.try_lock() else {
            return false;
        };
        let idle_time = open.idle_time();
        if idle_time < EVICTION_IDLE_MIN || transaction.take().is_none() {
            return false;
        }
        self.record_end(id, TransactionEnd::Failed(aborted_error(EVICTED_REASON)));
        warn!(
            user = open.user.as_deref(),
            idle_s = idle_time.as_secs(),
            "aborted an idle transaction because the limit of -txn-open-max was reached"
        );
        true
    }
}

fn too_many_transactions_error() -> Error {
    Error::new(
        FailureKind::Busy,
        "too many transactions are open on this node; try again later",
    )
}
