//! The write lock, which lets one interactive transaction write at a time and delays ordinary writes until it ends.
//! Ordinary writes, i.e. writes outside an interactive transaction, wait at a *gate* that closes when the lock is
//! granted.
//!
//! ```text
//!  BEGIN IMMEDIATE ──► queue ──► lock ──► drain in-flight writes ──► fork, statements, COMMIT ──► unlock
//!  ordinary writes ──────────────► gate ───────────────────────────────────────────────────────► log
//!                                   └ closed while the lock is held; a write waits at most one second
//! ```
//!
//! The lock exists only on the leader and is advisory. It makes conflicts rare, but a transaction commits only if its
//! statements return the same results when they are replayed from the log. For example, if a transaction idles until
//! the gate opens, an ordinary write may change a row that the transaction has read. Its COMMIT then fails with a
//! conflict, which is the worst that losing the lock can cause.
//!
//! Invariants:
//!
//! * No write waits at the gate for longer than [`TransactionLimits::write_wait_max`], and waiting writes proceed
//!   before the lock is granted again.
//! * If another transaction is waiting, the lock is eventually revoked, whatever its holder does.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use crate::config::TransactionLimits;

#[cfg(test)]
mod tests;

/// How often a waiting transaction rechecks the lock while the lock is passing between two holders, and therefore has
/// no expiry time.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The write lock for this node's transactions, and the gate for its ordinary writes.
pub(crate) struct WriteLock {
    limits: TransactionLimits,
    /// FIFO queue of transactions waiting for the lock.
    queue: Arc<Semaphore>,
    state: Mutex<State>,
    /// Notified when the last in-flight write completes.
    drained: Notify,
}

#[derive(Default)]
struct State {
    holder: Option<Holder>,
    /// Number of times the lock has been granted. Used as the grant ID.
    grants: u64,
    /// Whether the gate is closed to ordinary writes.
    is_gate_closed: bool,
    /// Writes waiting at the gate.
    waiting: Vec<oneshot::Sender<WritePermit>>,
    /// Number of writes that have passed the gate and not yet completed.
    in_flight: usize,
}

/// The transaction that holds the lock.
struct Holder {
    grant_id: u64,
    since: Instant,
    /// When the holder's last request finished, or `None` while a request is running.
    idle_since: Option<Instant>,
    _queue_permit: OwnedSemaphorePermit,
}

/// Releases the write lock when dropped. The lock may be revoked earlier.
pub(crate) struct WriteLockGuard {
    lock: Arc<WriteLock>,
    grant_id: u64,
}

/// Allows an ordinary write to be proposed. Held until the write completes.
pub(crate) struct WritePermit(Arc<WriteLock>);

impl WriteLock {
    pub(crate) fn new(limits: TransactionLimits) -> Arc<Self> {
        Arc::new(Self {
            limits,
            queue: Arc::new(Semaphore::new(1)),
            state: Mutex::default(),
            drained: Notify::new(),
        })
    }

    /// Returns a write permit if the gate is open.
    pub(crate) fn try_acquire_permit(self: &Arc<Self>) -> Option<WritePermit> {
        let mut state = self.state.lock();
        (!state.is_gate_closed).then(|| self.issue_permit(&mut state))
    }

    /// Waits for the gate to open and returns a write permit. If the gate is still closed after
    /// [`TransactionLimits::write_wait_max`], opens the gate for all writes.
    pub(crate) async fn acquire_permit(self: &Arc<Self>) -> WritePermit {
        let receiver = {
            let mut state = self.state.lock();
            if !state.is_gate_closed {
                return self.issue_permit(&mut state);
            }
            let (sender, receiver) = oneshot::channel();
            state.waiting.push(sender);
            receiver
        };
        if let Ok(Ok(permit)) = timeout(self.limits.write_wait_max, receiver).await {
            return permit;
        }
        self.open_gate();
        self.issue_permit(&mut self.state.lock())
    }

    fn issue_permit(self: &Arc<Self>, state: &mut State) -> WritePermit {
        state.in_flight += 1;
        WritePermit(self.clone())
    }

    /// Acquires the lock in FIFO order, then waits a limited time for in-flight writes to be applied. Returns `None` if
    /// the lock is not granted before `deadline`.
    pub(crate) async fn acquire(self: &Arc<Self>, deadline: Instant) -> Option<WriteLockGuard> {
        // Keep one future across iterations, so that this transaction keeps its position in the queue. Locks expire
        // lazily: a waiter wakes up at the expiry time and revokes the lock.
        let mut queue_permit = Box::pin(self.queue.clone().acquire_owned());
        let queue_permit = loop {
            let until = self.expires_at().min(deadline);
            tokio::select! {
                biased;
                queue_permit = &mut queue_permit => break queue_permit.ok()?,
                () = sleep_until(until) => {
                    if Instant::now() >= deadline {
                        return None;
                    }
                    self.revoke_if_expired();
                }
            }
        };
        let guard = self.grant(queue_permit);
        let drain_deadline = deadline.min(Instant::now() + self.limits.write_wait_max);
        while self.state.lock().in_flight > 0 {
            if timeout_at(drain_deadline, self.drained.notified()).await.is_err() {
                break;
            }
        }
        Some(guard)
    }

    fn grant(self: &Arc<Self>, queue_permit: OwnedSemaphorePermit) -> WriteLockGuard {
        let mut state = self.state.lock();
        state.grants += 1;
        state.is_gate_closed = true;
        state.holder = Some(Holder {
            grant_id: state.grants,
            since: Instant::now(),
            idle_since: Some(Instant::now()),
            _queue_permit: queue_permit,
        });
        WriteLockGuard {
            lock: self.clone(),
            grant_id: state.grants,
        }
    }

    /// Returns when a waiter may revoke the lock, or when to check again if there is no holder.
    fn expires_at(&self) -> Instant {
        let state = self.state.lock();
        let Some(holder) = &state.holder else {
            return Instant::now() + POLL_INTERVAL;
        };
        let end = holder.since + self.limits.write_lock_hold_max;
        let idle_end = holder.idle_since.map(|since| since + self.limits.write_lock_idle_max);
        idle_end.map_or(end, |idle_end| idle_end.min(end))
    }

    fn revoke_if_expired(self: &Arc<Self>) {
        if self.expires_at() <= Instant::now() {
            let grant_id = self.state.lock().holder.as_ref().map(|holder| holder.grant_id);
            grant_id.into_iter().for_each(|grant_id| self.release(grant_id));
        }
    }

    /// Releases the lock if it is still held under `grant_id`.
    fn release(self: &Arc<Self>, grant_id: u64) {
        let holder = self.state.lock().holder.take_if(|holder| holder.grant_id == grant_id);
        if holder.is_some() {
            // Open the gate before `holder` is dropped and returns its queue permit, so that waiting writes proceed
            // before the next transaction gets the lock.
            self.open_gate();
        }
    }

    /// Opens the gate and issues permits to all waiting writes.
    fn open_gate(self: &Arc<Self>) {
        let permits: Vec<_> = {
            let mut state = self.state.lock();
            state.is_gate_closed = false;
            let waiting = std::mem::take(&mut state.waiting);
            waiting
                .into_iter()
                .map(|sender| (sender, self.issue_permit(&mut state)))
                .collect()
        };
        for (sender, permit) in permits {
            // If the write was canceled, its permit is dropped here.
            let _ = sender.send(permit);
        }
    }
}

impl WriteLockGuard {
    /// Returns whether this guard still holds the lock, i.e. the lock has not been revoked.
    pub(crate) fn is_held(&self) -> bool {
        let state = self.lock.state.lock();
        state
            .holder
            .as_ref()
            .is_some_and(|holder| holder.grant_id == self.grant_id)
    }

    /// Records that one of the transaction's requests has started or finished. The lock's idle timeout runs only
    /// between requests.
    pub(crate) fn set_running(&self, is_running: bool) {
        let mut state = self.lock.state.lock();
        if let Some(holder) = state.holder.as_mut().filter(|holder| holder.grant_id == self.grant_id) {
            holder.idle_since = (!is_running).then(Instant::now);
        }
    }
}

impl Drop for WriteLockGuard {
    fn drop(&mut self) {
        self.lock.release(self.grant_id);
    }
}

impl Drop for WritePermit {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.in_flight -= 1;
        if state.in_flight == 0 {
            self.0.drained.notify_one();
        }
    }
}
