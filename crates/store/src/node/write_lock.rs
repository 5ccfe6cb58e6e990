//! The write lock, which lets one interactive transaction write at a time and delays ordinary writes until it ends.
//! Ordinary writes, i.e. writes outside an interactive transaction, share a *gate* that the lock holder closes.
//!
//! ```text
//!  BEGIN IMMEDIATE ──► queue ──► close the gate, wait for admitted writes ──► fork, statements, COMMIT ──► unlock
//!  ordinary writes ────────────► gate ───────────────────────────────────────────────────────────────────► log
//! ```
//!
//! A write keeps the lock only until it has been executed and appended to the log, and a COMMIT passes it on as soon as it
//! has been executed. The next holder's fork starts at the head, so its statements run while that entry is being
//! replicated.
//!
//! As in SQLite, the holder wins: other writers wait until it ends or until they time out. Unlike in SQLite, a client
//! can disappear without ending its transaction, so a waiting writer revokes the lock once it has expired:
//!
//! | The holder | Expires after |
//! | --- | --- |
//! | has not run a statement | [`UNUSED_LOCK_TIMEOUT`] |
//! | is between two requests | [`TransactionLimits::write_lock_idle_max`] |
//! | is in any state | [`TransactionLimits::write_lock_hold_max`] in total, unless the holder has raised that limit |
//!
//! A planned leadership transfer pauses the lock, so that the holder can commit on this node; see
//! [`WriteLock::pause_during`].
//!
//! The lock ends with the leader's term, and is not needed for correctness: a transaction commits only if its statements
//! return the same results when they are replayed from the log. A conflict at COMMIT is the worst that losing the lock
//! can cause.
//!
//! Invariant: writes that are waiting at the gate proceed before the lock is granted again.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use metrics::Scrape;
use parking_lot::Mutex;
use tokio::sync::{self, OwnedMutexGuard, OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, watch};
use tokio::time::{Instant, timeout, timeout_at};

use crate::config::TransactionLimits;
use crate::error::Error;
use crate::node::active_write::ActiveWrite;

#[cfg(test)]
mod tests;

/// How long a transaction that has not run a statement keeps the lock while other writers wait. The timeout is short
/// because each abandoned BEGIN in the queue delays the later transactions by this long. Such a transaction has no
/// snapshot yet, so it can reacquire the lock without a conflict.
const UNUSED_LOCK_TIMEOUT: Duration = Duration::from_millis(250);

/// The lock is granted again if a leadership transfer takes longer than this, e.g. because the successor is lagging.
const TRANSFER_PAUSE_MAX: Duration = Duration::from_secs(3);

/// The error for an ordinary write (a write outside an interactive transaction) that timed out waiting for the write
/// lock to be released. The write was not appended, so it can be retried.
pub(crate) const LOCK_TIMEOUT_ERROR: Error =
    Error::Overloaded("database is locked: a transaction holds the write lock; try again");

/// Returns when a wait for the write lock that starts now ends because of the client's `PRAGMA busy_timeout`, or `None`
/// if the request's `deadline` comes first.
pub(crate) fn busy_deadline(busy_timeout_ms: Option<u32>, deadline: Instant) -> Option<Instant> {
    let expires_at = Instant::now() + Duration::from_millis(busy_timeout_ms?.into());
    (expires_at < deadline).then_some(expires_at)
}

/// The write lock for this node's transactions, and the gate for its ordinary writes.
pub(crate) struct WriteLock {
    limits: TransactionLimits,
    /// FIFO queue of transactions. Only the first one waits for the gate, so an ordinary write never waits behind more
    /// than one transaction.
    queue: Arc<sync::Mutex<()>>,
    gate: Arc<RwLock<()>>,
    /// The number of [`LockPause`]s. The lock is granted only while there is none.
    pauses: watch::Sender<u32>,
    state: Mutex<State>,
}

struct State {
    holder: Option<Holder>,
    /// Number of times the lock has been granted. Used as the grant ID.
    grants: u64,
    /// The number of [`Waiter`]s.
    waiters: u32,
    /// Must be updated before `holder` or `waiters` changes.
    usage: LockUsage,
}

/// How much the lock has been used since the node started, including the holds and waits that have not ended yet.
#[derive(Clone, Copy)]
pub(crate) struct LockUsage {
    pub measured_at: Instant,
    pub held: Duration,
    /// The sum over all transactions and ordinary writes, so it can grow faster than the time.
    pub waited: Duration,
}

/// Counts a transaction or an ordinary write as waiting until dropped.
struct Waiter<'l>(&'l WriteLock);

/// The transaction that holds the lock. Dropping it releases the lock.
struct Holder {
    grant_id: u64,
    since: Instant,
    hold_max: Duration,
    /// When the holder will have been idle for too long, or `None` while one of its requests is running.
    idle_deadline: Option<Instant>,
    has_blocked_others: bool,
    last_request: Option<Arc<ActiveWrite>>,
    /// See [`WriteLockGuard::watch_grant`].
    grant: Arc<()>,
    // Declared before `_queue_position`, so that waiting writes pass the gate before the next transaction closes it.
    _closed_gate: OwnedRwLockWriteGuard<()>,
    _queue_position: OwnedMutexGuard<()>,
}

/// The transaction that holds the lock, as it is reported to an operator.
pub(crate) struct HolderStatus {
    pub grant_id: u64,
    pub held_for: Duration,
    /// Whether another writer has had to wait for this holder.
    pub has_blocked_others: bool,
    /// The holder's latest request, which may have ended.
    pub last_request: Option<Arc<ActiveWrite>>,
}

/// Releases the write lock when dropped. The lock may be revoked earlier.
pub(crate) struct WriteLockGuard {
    lock: Arc<WriteLock>,
    grant_id: u64,
}

/// Suspends the lock's idle timeout until dropped.
pub(crate) struct RunningRequest {
    lock: Arc<WriteLock>,
    grant_id: u64,
}

/// Keeps the lock from being granted until dropped.
struct LockPause<'l>(&'l WriteLock);

/// Allows an ordinary write to be proposed.
pub(crate) type WritePermit = OwnedRwLockReadGuard<()>;

/// Keeps transactions from acquiring the lock until a write has been executed and appended to the log.
#[derive(Default)]
pub(crate) struct WriteAccess {
    pub permit: Option<WritePermit>,
    /// The lock of the transaction that is committing.
    pub lock_guard: Option<WriteLockGuard>,
}

impl WriteAccess {
    pub(crate) fn is_granted(&self) -> bool {
        self.permit.is_some() || self.lock_guard.as_ref().is_some_and(WriteLockGuard::is_held)
    }
}

impl WriteLock {
    pub(crate) fn new(limits: TransactionLimits) -> Arc<Self> {
        Arc::new(Self {
            limits,
            queue: Arc::default(),
            gate: Arc::default(),
            pauses: watch::Sender::new(0),
            state: Mutex::new(State {
                holder: None,
                grants: 0,
                waiters: 0,
                usage: LockUsage {
                    measured_at: Instant::now(),
                    held: Duration::ZERO,
                    waited: Duration::ZERO,
                },
            }),
        })
    }

    pub(crate) fn measure_usage(&self) -> LockUsage {
        let mut state = self.state.lock();
        state.update_usage();
        state.usage
    }

    pub(crate) fn collect_metrics(&self, scrape: &mut Scrape<'_>) {
        let usage = self.measure_usage();
        scrape.counter(
            "quorlite_write_lock_held_seconds_total",
            "Total time in seconds that transactions have held the write lock. Its rate is the lock's utilization.",
            usage.held.as_secs_f64(),
        );
        scrape.counter(
            "quorlite_write_lock_wait_seconds_total",
            "Total time in seconds that transactions and other writes have waited for the write lock. Its rate is the \
             average number of waiting writers.",
            usage.waited.as_secs_f64(),
        );
    }

    /// Returns whether a transaction holds the lock or is waiting for it.
    pub(crate) fn is_taken(&self) -> bool {
        self.queue.try_lock().is_err()
    }

    /// Returns whether a transaction or an ordinary write is waiting for the lock.
    pub(crate) fn has_waiters(&self) -> bool {
        self.state.lock().waiters > 0
    }

    /// Describes the transaction that holds the lock, if there is one.
    pub(crate) fn holder(&self) -> Option<HolderStatus> {
        self.state.lock().holder.as_ref().map(|holder| HolderStatus {
            grant_id: holder.grant_id,
            held_for: holder.since.elapsed(),
            has_blocked_others: holder.has_blocked_others,
            last_request: holder.last_request.clone(),
        })
    }

    /// Returns a write permit if the gate is open.
    pub(crate) fn try_acquire_permit(&self) -> Option<WritePermit> {
        self.gate.clone().try_read_owned().ok()
    }

    /// Waits for the gate to open and returns a write permit, or `None` if the gate is still closed at `deadline`.
    pub(crate) async fn acquire_permit(&self, deadline: Instant) -> Option<WritePermit> {
        let _waiter = Waiter::new(self);
        self.wait_revoking_expired(self.gate.clone().read_owned(), deadline)
            .await
    }

    /// Acquires the lock in FIFO order, after all permits have been released. Returns `None` if the lock is not
    /// granted before `deadline`.
    pub(crate) async fn acquire(self: &Arc<Self>, deadline: Instant) -> Option<WriteLockGuard> {
        let waiter = Waiter::new(self);
        let queue_position = self
            .wait_revoking_expired(self.queue.clone().lock_owned(), deadline)
            .await?;
        let closed_gate = timeout_at(deadline, self.close_gate()).await.ok()?;
        drop(waiter);
        let mut state = self.state.lock();
        state.update_usage();
        let now = Instant::now();
        debug_assert!(state.holder.is_none(), "the write lock has two holders");
        state.grants += 1;
        state.holder = Some(Holder {
            grant_id: state.grants,
            since: now,
            hold_max: self.limits.write_lock_hold_max,
            idle_deadline: Some(now + UNUSED_LOCK_TIMEOUT),
            has_blocked_others: false,
            last_request: None,
            grant: Arc::default(),
            _closed_gate: closed_gate,
            _queue_position: queue_position,
        });
        Some(WriteLockGuard {
            lock: self.clone(),
            grant_id: state.grants,
        })
    }

    /// Closes the gate once all permits have been released and the lock is not paused.
    async fn close_gate(&self) -> OwnedRwLockWriteGuard<()> {
        debug_assert!(
            self.is_taken(),
            "only the first transaction in the queue may close the gate"
        );
        let mut pauses = self.pauses.subscribe();
        loop {
            let is_paused = *pauses.borrow_and_update() > 0;
            tokio::select! {
                biased;
                _ = pauses.changed() => {}
                closed_gate = self.gate.clone().write_owned(), if !is_paused => return closed_gate,
            }
        }
    }

    /// Returns whether a leadership transfer is waiting for the holder, or is running.
    pub(crate) fn is_paused(&self) -> bool {
        *self.pauses.borrow() > 0
    }

    /// Waits until the holder has finished or expired, but not beyond `deadline`, and then runs a leadership `transfer`.
    /// Grants the lock to no other transaction in the meantime.
    pub(crate) async fn pause_during<T>(&self, deadline: Instant, transfer: impl Future<Output = T>) -> T {
        self.pauses.send_modify(|count| *count += 1);
        let paused = LockPause(self);
        // The gate opens when the holder has finished.
        drop(self.acquire_permit(deadline).await);
        let mut transfer = pin!(transfer);
        if let Ok(transferred) = timeout(TRANSFER_PAUSE_MAX, &mut transfer).await {
            return transferred;
        }
        drop(paused);
        transfer.await
    }

    /// Waits until `released` completes, and revokes the lock from each holder that expires in the meantime. Returns
    /// `None` at `deadline`.
    async fn wait_revoking_expired<T>(&self, released: impl Future<Output = T>, deadline: Instant) -> Option<T> {
        // Keep one future across iterations, so that the waiter keeps its position in the FIFO queue.
        let mut released = pin!(released);
        loop {
            // Revoke the lock before waiting, so that even a waiter with a timeout of zero replaces an expired holder.
            self.release_if(|holder| holder.expires_at().is_some_and(|at| at <= Instant::now()));
            // The expiry time moves when a request finishes or the holder changes. Checking again after the shortest
            // timeout is cheaper than waking all waiters for each of the holder's statements.
            let recheck_at = deadline.min(Instant::now() + UNUSED_LOCK_TIMEOUT);
            let expires_at = self.state.lock().holder.as_mut().and_then(|holder| {
                holder.has_blocked_others = true;
                holder.expires_at()
            });
            if let Ok(value) = timeout_at(expires_at.map_or(recheck_at, |at| at.min(recheck_at)), &mut released).await {
                return Some(value);
            }
            if Instant::now() >= deadline {
                return None;
            }
        }
    }

    /// Takes the lock from its holder, if there is one.
    pub(crate) fn revoke(&self) {
        self.release_if(|_| true);
    }

    fn release_if(&self, condition: impl FnOnce(&mut Holder) -> bool) {
        let mut state = self.state.lock();
        state.update_usage();
        let holder = state.holder.take_if(condition);
        drop(state);
        debug_assert!(
            holder.is_none() || self.gate.try_read().is_err(),
            "the gate must stay closed while the lock is held"
        );
        drop(holder);
    }

    /// Calls `change` if the grant identified by `grant_id` still holds the lock. Returns whether `change` was called.
    fn update_holder(&self, grant_id: u64, change: impl FnOnce(&mut Holder)) -> bool {
        let mut state = self.state.lock();
        debug_assert!(
            state
                .holder
                .as_ref()
                .is_none_or(|holder| holder.grant_id == state.grants),
            "only the latest grant can hold the lock"
        );
        let holder = state.holder.as_mut().filter(|holder| holder.grant_id == grant_id);
        holder.map(change).is_some()
    }
}

impl State {
    /// Adds the time since the previous update to `usage`.
    fn update_usage(&mut self) {
        let now = Instant::now();
        let elapsed = now - self.usage.measured_at;
        self.usage.measured_at = now;
        self.usage.waited += elapsed * self.waiters;
        if self.holder.is_some() {
            self.usage.held += elapsed;
        }
    }
}

impl<'l> Waiter<'l> {
    fn new(lock: &'l WriteLock) -> Self {
        let mut state = lock.state.lock();
        state.update_usage();
        state.waiters += 1;
        Self(lock)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.update_usage();
        state.waiters -= 1;
    }
}

impl Holder {
    /// Returns when a waiter may revoke the lock, or `None` if one of the holder's requests is running and the holder's
    /// total lock time is unlimited.
    fn expires_at(&self) -> Option<Instant> {
        let end = self.since.checked_add(self.hold_max);
        end.into_iter().chain(self.idle_deadline).min()
    }
}

impl WriteLockGuard {
    /// Returns whether this guard still holds the lock, i.e. the lock has not been revoked.
    pub(crate) fn is_held(&self) -> bool {
        self.lock.update_holder(self.grant_id, |_| {})
    }

    /// Returns a reference whose value exists until the lock is released or revoked.
    pub(crate) fn watch_grant(&self) -> Weak<()> {
        let mut grant = Weak::new();
        self.lock
            .update_holder(self.grant_id, |holder| grant = Arc::downgrade(&holder.grant));
        grant
    }

    /// Sets [`HolderStatus::last_request`].
    pub(crate) fn set_last_request(&self, request: Arc<ActiveWrite>) {
        self.lock
            .update_holder(self.grant_id, |holder| holder.last_request = Some(request));
    }

    /// Records that one of the transaction's requests has started. Raises the total time for which the transaction may
    /// hold the lock to `hold_max`, unless the limit is already higher.
    pub(crate) fn begin_request(&self, hold_max: Duration) -> RunningRequest {
        self.lock.update_holder(self.grant_id, |holder| {
            holder.idle_deadline = None;
            holder.hold_max = holder.hold_max.max(hold_max);
        });
        RunningRequest {
            lock: self.lock.clone(),
            grant_id: self.grant_id,
        }
    }
}

impl Drop for LockPause<'_> {
    fn drop(&mut self) {
        self.0.pauses.send_modify(|count| *count -= 1);
    }
}

impl Drop for WriteLockGuard {
    fn drop(&mut self) {
        self.lock.release_if(|holder| holder.grant_id == self.grant_id);
    }
}

impl Drop for RunningRequest {
    fn drop(&mut self) {
        let idle_deadline = Instant::now().checked_add(self.lock.limits.write_lock_idle_max);
        self.lock
            .update_holder(self.grant_id, |holder| holder.idle_deadline = idle_deadline);
    }
}
