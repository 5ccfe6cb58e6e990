//! The interactive transactions that this node owns, and the cached outcomes of ended transactions.
//!
//! A transaction that stays idle for `-txn-idle-timeout` is aborted, and so is a transaction whose credentials are
//! revoked.

mod attempts;
pub(crate) mod capacity;
mod relayed;
mod resends;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::mem;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use auth::{AccessControl, CallerIdentity, Permission};
use common::duration;
use metrics::Counter;
use parking_lot::Mutex;
use store::Node;
use store::node::transaction::InteractiveTransaction;
use tokio::time::{Instant, sleep, timeout_at};

use crate::caller::Caller;
use crate::error::{Error, FailureKind};
use crate::message::transaction::{BeginAttempt, is_read_only};
use crate::read::QueryLog;
use crate::revocation::{REAUTHORIZE_INTERVAL, reauthorize};

/// Maximum number of finished transactions whose outcome is cached for client retries.
const CACHED_OUTCOMES_MAX: usize = 4096;

/// Delay before rechecking a transaction that is past its idle timeout but is still running a statement.
const BUSY_RECHECK_DELAY: Duration = Duration::from_secs(1);

/// How often a node that is shutting down checks whether its transactions have ended.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(20);

const REVOKED_REASON: &str = "it was aborted, because its credentials were revoked or restricted";

/// A node's open transactions, and the outcomes of recently finished transactions.
pub struct Transactions {
    pub(crate) node: Node,
    access: Arc<AccessControl>,
    pub(crate) query_log: QueryLog,
    pub(crate) idle_timeout: Duration,
    state: Mutex<TransactionTable>,
    /// Held while a transaction is admitted, so that two transactions cannot take the same free slot.
    admission: Mutex<()>,
    resends: resends::RecentResends,
    pub(crate) relayed: relayed::RelayedTransactions,
    /// Whether the node is shutting down, and begins no new transactions.
    is_draining: AtomicBool,
    committed: Counter,
    rolled_back: Counter,
    conflicts: Counter,
    aborted: Counter,
}

#[derive(Default)]
struct TransactionTable {
    /// The open transactions by ID. The map is ordered so that transactions expire in a deterministic order in the
    /// simulator.
    open: BTreeMap<u128, Arc<OpenTransaction>>,
    /// Whether the task that expires idle transactions is running.
    has_expiry_task: bool,
    ended: HashMap<u128, TransactionEnd>,
    /// The IDs in `ended`, oldest first.
    ended_order: VecDeque<u128>,
}

/// An open transaction and the time of its last use.
pub(crate) struct OpenTransaction {
    /// `None` once the transaction has ended. Locked for the duration of each request.
    pub transaction: tokio::sync::Mutex<Option<InteractiveTransaction>>,
    pub last_used: Mutex<Instant>,
    /// The name of the user who began the transaction; `None` for an anonymous user.
    user: Option<String>,
    /// The identity of the latest request, so that the user can rotate a token during the transaction.
    identity: Mutex<CallerIdentity>,
    /// The highest [`crate::transaction::TransactionStatements::number`] of the requests that may have run.
    pub last_number: AtomicU64,
    attempt: Option<BeginAttempt>,
}

/// How a transaction ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TransactionEnd {
    Committed {
        index: u64,
    },
    RolledBack,
    /// The server aborted the transaction, or its COMMIT failed.
    Failed(Error),
}

impl TransactionEnd {
    /// Returns the error for a request that arrives after the transaction has ended.
    pub(crate) fn into_error(self) -> Error {
        match self {
            Self::Committed { .. } => Error::new(
                FailureKind::TransactionCommitted,
                "transaction has ended: it was already committed",
            ),
            Self::RolledBack => aborted_error("it was rolled back"),
            Self::Failed(error) => error,
        }
    }
}

pub(crate) fn aborted_error(reason: &str) -> Error {
    let text = format!("transaction has ended: {reason}");
    Error::new(FailureKind::TransactionAborted, text)
}

/// Returns the error for a transaction that ended because of a node failure, a lost response or a leader change.
pub(crate) fn lost_error(reason: &str) -> Error {
    Error::new(FailureKind::TransactionLost, aborted_error(reason).message)
}

impl Transactions {
    /// Creates the empty transaction table of `node`. A transaction is aborted after being idle for `idle_timeout`.
    pub(crate) fn new(
        node: Node,
        access: Arc<AccessControl>,
        query_log: QueryLog,
        idle_timeout: Duration,
    ) -> Arc<Self> {
        let registry = node.metrics().clone();
        let outcomes = registry.counter_family(
            "quorlite_transactions_total",
            "Total number of finished interactive transactions, by outcome.",
        );
        let transactions = Arc::new(Self {
            node,
            access,
            query_log,
            idle_timeout,
            state: Mutex::default(),
            admission: Mutex::default(),
            resends: resends::RecentResends::default(),
            relayed: relayed::RelayedTransactions::default(),
            is_draining: AtomicBool::new(false),
            committed: outcomes.with_labels(&[("outcome", "committed")]),
            rolled_back: outcomes.with_labels(&[("outcome", "rolled_back")]),
            conflicts: outcomes.with_labels(&[("outcome", "conflict")]),
            aborted: outcomes.with_labels(&[("outcome", "aborted")]),
        });
        registry.collect_from(&transactions, |transactions, scrape| {
            scrape.gauge(
                "quorlite_transactions_open",
                "Number of open interactive transactions on this node.",
                transactions.open_count(),
            );
        });
        transactions
    }

    /// Makes this node reject new transactions.
    pub fn begin_drain(&self) {
        self.is_draining.store(true, Ordering::Release);
    }

    /// Makes this node reject new transactions, and waits until the open ones have ended. Returns false if `deadline`
    /// passes first.
    pub async fn drain(&self, deadline: Instant) -> bool {
        self.begin_drain();
        let drained = async {
            // Wait before the first check too, so that a BEGIN that was admitted a moment ago is counted.
            loop {
                sleep(DRAIN_POLL_INTERVAL).await;
                if self.is_drained() {
                    return;
                }
            }
        };
        timeout_at(deadline, drained).await.is_ok() || self.is_drained()
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::Acquire)
    }

    /// Returns whether no transaction is open on this node, or was begun through it on another node.
    fn is_drained(&self) -> bool {
        self.state.lock().open.is_empty() && self.relayed.is_empty()
    }

    /// Returns the number of open transactions.
    pub fn open_count(&self) -> usize {
        self.state.lock().open.len()
    }

    /// Returns the open transaction with this ID. If the transaction is not open, the error contains its cached
    /// outcome, or `None` if this process does not know the ID.
    pub(crate) fn find(&self, id: u128) -> Result<Arc<OpenTransaction>, Option<TransactionEnd>> {
        let table = self.state.lock();
        match table.open.get(&id) {
            Some(open) => Ok(Arc::clone(open)),
            None => Err(table.ended.get(&id).cloned()),
        }
    }

    /// Removes a finished transaction and caches its outcome.
    pub(crate) fn record_end(&self, id: u128, end: TransactionEnd) {
        let mut table = self.state.lock();
        if table.open.remove(&id).is_none() {
            return;
        }
        match &end {
            TransactionEnd::Committed { .. } => self.committed.inc(),
            TransactionEnd::RolledBack => self.rolled_back.inc(),
            TransactionEnd::Failed(error) if error.kind() == FailureKind::TransactionConflict => self.conflicts.inc(),
            TransactionEnd::Failed(_) => self.aborted.inc(),
        };
        table.ended.insert(id, end);
        table.ended_order.push_back(id);
        if table.ended_order.len() > CACHED_OUTCOMES_MAX
            && let Some(oldest) = table.ended_order.pop_front()
        {
            table.ended.remove(&oldest);
        }
    }

    /// Removes a finished transaction whose outcome is unknown.
    pub(crate) fn remove(&self, id: u128) {
        self.state.lock().open.remove(&id);
    }

    /// Discards the cached outcomes, as a restart would.
    #[cfg(test)]
    pub(crate) fn clear_outcomes(&self) {
        self.state.lock().ended.clear();
    }

    /// Adds a transaction. Returns true if the caller must start the task that expires idle transactions.
    fn insert(
        &self,
        caller: &Caller,
        id: u128,
        transaction: InteractiveTransaction,
        attempt: Option<BeginAttempt>,
    ) -> bool {
        let open = OpenTransaction {
            transaction: tokio::sync::Mutex::new(Some(transaction)),
            last_used: Mutex::new(Instant::now()),
            user: caller.identity.name().map(str::to_owned),
            identity: Mutex::new(caller.identity.clone()),
            last_number: AtomicU64::new(0),
            attempt,
        };
        let mut table = self.state.lock();
        table.open.insert(id, Arc::new(open));
        !mem::replace(&mut table.has_expiry_task, true)
    }

    /// Aborts transactions that have been idle for `idle_timeout`. Returns the delay until the next check, or `None` if
    /// no transaction is open.
    fn abort_idle_transactions(&self, idle_timeout: Duration) -> Option<Duration> {
        let open: Vec<_> = {
            let mut table = self.state.lock();
            table.has_expiry_task = !table.open.is_empty();
            table.open.iter().map(|(id, open)| (*id, Arc::clone(open))).collect()
        };
        let next_checks = open.into_iter().map(|(id, open)| {
            let remaining = idle_timeout.saturating_sub(open.idle_time());
            if !remaining.is_zero() {
                return remaining;
            }
            // Abort the transaction only if its mutex is free. If the mutex is locked, a long request is still running,
            // so the transaction is not idle.
            if let Ok(mut transaction) = open.transaction.try_lock() {
                transaction.take();
                let reason = format!("it was idle for {}", duration::format_duration(idle_timeout));
                self.record_end(id, TransactionEnd::Failed(aborted_error(&reason)));
            }
            BUSY_RECHECK_DELAY
        });
        next_checks.min()
    }

    /// Aborts the idle transactions whose credentials no longer permit them. A running statement ends by itself, and a
    /// COMMIT must complete.
    async fn abort_revoked_transactions(&self) {
        let open = self.state.lock().open.clone();
        for (id, open) in open {
            let identity = open.identity.lock().clone();
            let permission = if is_read_only(id) {
                Permission::Query
            } else {
                Permission::Request
            };
            if reauthorize(&self.access, &identity, permission).await.is_err()
                && let Ok(mut transaction) = open.transaction.try_lock()
                && transaction.take().is_some()
            {
                self.record_end(id, TransactionEnd::Failed(aborted_error(REVOKED_REASON)));
            }
        }
    }
}

impl OpenTransaction {
    pub(crate) fn reset_idle_timer(&self) {
        *self.last_used.lock() = Instant::now();
    }

    fn idle_time(&self) -> Duration {
        self.last_used.lock().elapsed()
    }
}

/// Aborts idle and revoked transactions periodically. Exits when no transaction is open.
pub(crate) async fn expire_transactions(transactions: Weak<Transactions>, idle_timeout: Duration) {
    let mut next_check = Some(idle_timeout);
    let checks_credentials = transactions.upgrade().is_some_and(|open| open.access.is_enabled());
    let delay_max = if checks_credentials {
        REAUTHORIZE_INTERVAL
    } else {
        Duration::MAX
    };
    while let Some(delay) = next_check {
        sleep(delay.min(delay_max)).await;
        let Some(transactions) = transactions.upgrade() else {
            return;
        };
        if checks_credentials {
            transactions.abort_revoked_transactions().await;
        }
        next_check = transactions.abort_idle_transactions(idle_timeout);
    }
}

/// Locks the transaction, waiting for any other request that is using it.
pub(crate) async fn lock_transaction<'s>(
    open: &'s OpenTransaction,
    caller: &Caller,
) -> Result<tokio::sync::MutexGuard<'s, Option<InteractiveTransaction>>, Error> {
    open.reset_idle_timer();
    open.identity.lock().clone_from(&caller.identity);
    let locked = tokio::time::timeout(caller.timeout, open.transaction.lock()).await;
    locked.map_err(|_| {
        Error::new(
            FailureKind::Busy,
            "another request in this transaction is still running",
        )
    })
}
