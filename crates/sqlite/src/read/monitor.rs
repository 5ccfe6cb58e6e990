//! Interrupts a read that is canceled or exceeds a time limit (invariant D10).

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rusqlite::Connection;

use crate::clock::MonotonicClock;
use crate::error::Error;
use crate::limits::accounting;
use crate::read::scheduler;
use crate::storage::disk;

/// VM steps between progress handler calls. This many steps take a few microseconds, and the calls add about 1%
/// overhead.
pub(crate) const STEPS_PER_PROGRESS_CALL: i32 = 500;

/// Lets another thread cancel a query. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct QueryCancelToken {
    state: Arc<CancelState>,
}

#[derive(Debug, Default)]
struct CancelState {
    cause: OnceLock<CancelCause>,
    expires_at: Mutex<Option<Instant>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CancelCause {
    Requested,
    WalLimit,
}

/// The running queries of one database, other than inline queries, and when each began.
#[derive(Default)]
pub(crate) struct RunningQueries(Mutex<Vec<(QueryCancelToken, Instant)>>);

/// Lists a query in [`RunningQueries`] until it is dropped.
pub(crate) struct ListedQuery {
    queries: Arc<RunningQueries>,
    cancel: QueryCancelToken,
}

/// Why a statement was interrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InterruptReason {
    /// [`QueryCancelToken::cancel`] was called.
    Cancelled,
    /// The query's deadline has passed.
    Deadline,
    /// The query has kept its database snapshot open for longer than the maximum time.
    SnapshotTooOld,
    /// An inline query has exceeded its step or time budget (see [`StepQuantum`]).
    StepQuantum,
}

/// The conditions that interrupt the statements on a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryLimits {
    pub(crate) cancel: Option<QueryCancelToken>,
    pub(crate) deadline: Option<Instant>,
    pub(crate) age_limit: Option<Instant>,
    pub(crate) quantum: Option<StepQuantum>,
}

/// The step and time budget of an inline query. The budget is needed because the query blocks other work on its thread.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StepQuantum {
    /// Remaining progress handler calls. There is one call every [`STEPS_PER_PROGRESS_CALL`] steps.
    pub(crate) progress_calls: u32,
    /// The time budget, measured from the first check.
    pub(crate) time_budget: Duration,
    /// When the time budget expires, or `None` before the first check.
    pub(crate) expires_at: Option<Instant>,
}

/// Interrupts a read if it is canceled, its deadline passes, or its snapshot becomes too old (invariant D10).
///
/// SQLite's progress handler checks the limits every few hundred steps. No other thread interrupts the connection, so a
/// cancellation that was meant for one query can never affect the next query. The handler is also where long queries
/// yield to each other ([`scheduler::yield_if_expired`]).
pub(crate) struct QueryMonitor {
    state: Mutex<MonitorState>,
    /// Set during [`Self::run_uninterrupted`].
    is_suspended: AtomicBool,
    clock: MonotonicClock,
}

#[derive(Default)]
struct MonitorState {
    query_limits: QueryLimits,
    reason: Option<InterruptReason>,
}

impl QueryCancelToken {
    /// Creates a token that is not canceled.
    pub fn new() -> Self {
        Self::default()
    }

    /// Cancels the query. A running query stops at its next check of the token, which is usually within tens of
    /// microseconds. If the query is blocked in its sink, it stops after the sink returns.
    pub fn cancel(&self) {
        self.state.cause.get_or_init(|| CancelCause::Requested);
    }

    /// Returns whether the query has been canceled, for any reason.
    pub fn is_cancelled(&self) -> bool {
        self.state.cause.get().is_some()
    }

    /// Returns whether the query was canceled so that the WAL can restart. It can then be run again.
    pub fn is_cancelled_for_wal(&self) -> bool {
        self.state.cause.get() == Some(&CancelCause::WalLimit)
    }

    /// Returns when a time limit cancels the running statement, or `None` if no statement is running.
    pub fn expires_at(&self) -> Option<Instant> {
        *self.state.expires_at.lock()
    }

    pub(crate) fn set_expires_at(&self, expires_at: Option<Instant>) {
        *self.state.expires_at.lock() = expires_at;
    }
}

impl RunningQueries {
    pub(crate) fn add(self: &Arc<Self>, cancel: &QueryCancelToken, now: Instant) -> ListedQuery {
        self.0.lock().push((cancel.clone(), now));
        ListedQuery {
            queries: Arc::clone(self),
            cancel: cancel.clone(),
        }
    }

    /// Cancels the queries that have run for at least `age_min`, and returns how many there were.
    pub(crate) fn cancel_older_than(&self, age_min: Duration, now: Instant) -> usize {
        let mut count = 0;
        for (cancel, started_at) in self.0.lock().iter() {
            if now.saturating_duration_since(*started_at) >= age_min
                && cancel.state.cause.set(CancelCause::WalLimit).is_ok()
            {
                count += 1;
            }
        }
        count
    }
}

impl Drop for ListedQuery {
    fn drop(&mut self) {
        self.cancel.set_expires_at(None);
        let mut queries = self.queries.0.lock();
        queries.retain(|(cancel, _)| !Arc::ptr_eq(&cancel.state, &self.cancel.state));
    }
}

impl QueryMonitor {
    /// Installs a progress handler on `connection`, initially without limits.
    pub(crate) fn install(connection: &mut Connection, clock: MonotonicClock) -> Result<Arc<Self>, Error> {
        let monitor = Arc::new(Self {
            state: Mutex::default(),
            is_suspended: AtomicBool::new(false),
            clock,
        });
        let shared = Arc::clone(&monitor);
        let should_interrupt = move || {
            !shared.is_suspended.load(Ordering::Relaxed)
                && (shared.on_progress().is_some() || accounting::is_read_canceled() || disk::poll_revocation())
        };
        connection
            .progress_handler(STEPS_PER_PROGRESS_CALL, Some(should_interrupt))
            .map_err(Error::sqlite("install the progress handler"))?;
        Ok(monitor)
    }

    /// Sets the limits for subsequent statements.
    pub(crate) fn set_limits(&self, query_limits: QueryLimits) {
        *self.state.lock() = MonitorState {
            query_limits,
            reason: None,
        };
    }

    /// Clears the limits and drops their cancellation token.
    pub(crate) fn clear_limits(&self) {
        self.set_limits(QueryLimits::default());
    }

    /// Calls `run`, which executes BEGIN or COMMIT, without interrupting it.
    ///
    /// SQLite counts the steps of a prepared statement across all of its executions, so it occasionally calls the
    /// progress handler even for the shortest statement. The COMMIT of a query that has timed out would then fail.
    pub(crate) fn run_uninterrupted<T>(&self, run: impl FnOnce() -> T) -> T {
        self.is_suspended.store(true, Ordering::Relaxed);
        let result = run();
        self.is_suspended.store(false, Ordering::Relaxed);
        result
    }

    /// Handles a call from SQLite's progress handler. Returning `Some` interrupts the statement.
    fn on_progress(&self) -> Option<InterruptReason> {
        let mut state = self.state.lock();
        if let Some(quantum) = &mut state.query_limits.quantum {
            quantum.progress_calls = quantum.progress_calls.saturating_sub(1);
        }
        drop(state);
        self.check_and_yield()
    }

    /// Like [`Self::check`], and lets other queries run if the time slice has expired. Call this between statements,
    /// because SQLite never calls the progress handler for a statement with few steps, however long they take.
    pub(crate) fn check_and_yield(&self) -> Option<InterruptReason> {
        match self.check() {
            // A limit may have been exceeded while the query was waiting for its next time slice.
            None if scheduler::yield_if_expired() => self.check(),
            reason => reason,
        }
    }

    /// Returns whether the query is running inline, and therefore must not wait for anything.
    pub(crate) fn is_inline(&self) -> bool {
        self.state.lock().query_limits.quantum.is_some()
    }

    /// Returns the limit that has been exceeded, if any. Once a limit is exceeded, every call returns that limit until
    /// the next [`Self::set_limits`].
    pub(crate) fn check(&self) -> Option<InterruptReason> {
        self.check_with_clock(&*self.clock)
    }

    /// Like [`Self::check`], but uses `now` instead of reading the clock.
    pub(super) fn check_at(&self, now: Instant) -> Option<InterruptReason> {
        self.check_with_clock(&|| now)
    }

    fn check_with_clock(&self, clock: &dyn Fn() -> Instant) -> Option<InterruptReason> {
        let mut state = self.state.lock();
        if state.reason.is_none() {
            state.reason = state.query_limits.find_exceeded_limit(clock);
        }
        state.reason
    }

    pub(crate) fn now(&self) -> Instant {
        (self.clock)()
    }
}

impl QueryLimits {
    fn find_exceeded_limit(&mut self, clock: &dyn Fn() -> Instant) -> Option<InterruptReason> {
        if self.cancel.as_ref().is_some_and(QueryCancelToken::is_cancelled) {
            return Some(InterruptReason::Cancelled);
        }
        if self.quantum.is_some_and(|quantum| quantum.progress_calls == 0) {
            return Some(InterruptReason::StepQuantum);
        }
        // Avoid reading the clock if no time limit is set.
        if self.deadline.is_none() && self.age_limit.is_none() && self.quantum.is_none() {
            return None;
        }
        let now = clock();
        let has_passed = |limit: Option<Instant>| limit.is_some_and(|limit| now >= limit);
        if has_passed(self.deadline) {
            Some(InterruptReason::Deadline)
        } else if has_passed(self.age_limit) {
            Some(InterruptReason::SnapshotTooOld)
        } else {
            let quantum = self.quantum.as_mut()?;
            (now >= *quantum.expires_at.get_or_insert(now + quantum.time_budget))
                .then_some(InterruptReason::StepQuantum)
        }
    }
}
