//! Time-slices long queries, and lowers the priority of background threads.
//!
//! Each long query runs on its own thread. `QueryScheduler` limits how many of them run concurrently, and makes them
//! yield after a time slice if others are waiting. For example, when reports that take a minute occupy every slot, a
//! new lookup waits for a 10 ms slice rather than for a report to finish.
//!
//! ```text
//!  query starts ──► `new` queue ──┐
//!                                 ├─ a slot is free ──► runs ─┬─ finishes
//!             ┌► `resumed` queue ─┘                           │
//!             └───── its slice expired and others are waiting ┤
//!                    it finished waiting for its client ──────┘
//! ```
//!
//! Invariants:
//! * A query does not occupy a slot while it waits for its client.
//! * New queries have priority over resumed queries, except at every fourth start. A short query therefore never waits
//!   for a long one to finish, and a stream of short queries cannot starve a long one.
//! * A query cannot yield in the middle of a SQLite step, which may take a long time. If no query has started for
//!   `STALL_TIMEOUT`, the running queries lose their slots, so that a few slow `LIKE`s do not delay every later query.
//!
//! Source: multilevel feedback queues (Corbató, Merwin-Daggett, Daley: "An experimental time-sharing system", 1962).

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustix::process::{getpid, getpriority_process, setpriority_process};

use crate::clock::MonotonicClock;

#[cfg(test)]
mod tests {
    mod query_scheduler;
    #[cfg(target_os = "linux")]
    mod thread_priority;
}

/// How long a query runs before yielding to waiting queries. This is about a thousand times the cost of a context
/// switch, so switching adds little overhead.
const TIME_SLICE_DURATION: Duration = Duration::from_millis(10);

/// If no query has started for this long, the running queries are assumed to be stuck in long SQLite steps, and the
/// scheduler gives their slots to other queries.
const STALL_TIMEOUT: Duration = Duration::from_millis(200);

/// Maximum number of new queries that start in a row while a resumed query is waiting.
const CONSECUTIVE_NEW_STARTS_MAX: u32 = 3;

/// Decides which long queries may run, and parks the threads of the others.
pub(crate) struct QueryScheduler {
    running_max: usize,
    clock: MonotonicClock,
    state: Mutex<SchedulerState>,
}

/// The current thread's permission to run a query. It occupies one of the scheduler's `running_max` slots, and dropping
/// it frees that slot.
pub(crate) struct QueryPermit(PhantomData<*const ()>);

/// One of the scheduler's slots. It is no longer counted once [`SchedulerState::stall_count`] has changed.
#[derive(Clone, Copy)]
struct Slot {
    stall_count: u64,
}

struct SchedulerState {
    running: usize,
    stall_count: u64,
    new: VecDeque<Arc<WaitingThread>>,
    resumed: VecDeque<Arc<WaitingThread>>,
    /// Number of queries started from the `new` queue since a query was last started from the `resumed` queue.
    consecutive_new_starts: u32,
    last_start: Instant,
}

/// A thread that is waiting for a time slice.
struct WaitingThread {
    thread: Thread,
    /// Set when the thread may run. At that point, the thread is already counted in `running`.
    slot: OnceLock<Slot>,
}

#[derive(Clone, Copy)]
enum Queue {
    /// Queries that have not run yet.
    New,
    /// Queries that have already run and yielded.
    Resumed,
}

/// The time slice of the running query.
struct TimeSlice {
    scheduler: Arc<QueryScheduler>,
    slot: Slot,
    expires_at: Instant,
}

thread_local! {
    /// This thread's time slice, while it occupies a slot.
    static CURRENT_SLICE: RefCell<Option<TimeSlice>> = const { RefCell::new(None) };
}

impl QueryScheduler {
    /// Creates a scheduler that runs at most `running_max` queries concurrently, but at least one.
    pub(crate) fn new(running_max: usize, clock: MonotonicClock) -> Arc<Self> {
        let last_start = clock();
        Arc::new(Self {
            running_max: running_max.max(1),
            clock,
            state: Mutex::new(SchedulerState {
                running: 0,
                stall_count: 0,
                new: VecDeque::new(),
                resumed: VecDeque::new(),
                consecutive_new_starts: 0,
                last_start,
            }),
        })
    }

    /// Blocks until the scheduler allows the current thread to run a new query, and then starts the query's first time
    /// slice.
    pub(crate) fn acquire(self: &Arc<Self>) -> QueryPermit {
        let slot = self.wait_for_slot(Queue::New);
        replace_slice(Some(self.new_slice(slot)));
        QueryPermit(PhantomData)
    }

    fn new_slice(self: &Arc<Self>, slot: Slot) -> TimeSlice {
        TimeSlice {
            scheduler: Arc::clone(self),
            slot,
            expires_at: (self.clock)() + TIME_SLICE_DURATION,
        }
    }

    fn wait_for_slot(&self, queue: Queue) -> Slot {
        let mut state = self.state.lock();
        if state.running < self.running_max && !state.has_waiting() {
            return state.take_slot((self.clock)());
        }
        let waiting = state.enqueue(queue);
        drop(state);
        self.park_until_started(&waiting)
    }

    fn release_slot(&self, slot: Slot) {
        let mut state = self.state.lock();
        state.return_slot(slot);
        self.fill_free_slots(&mut state);
    }

    /// Yields `slot` to a waiting query, and blocks until it has a new slot. Returns `None` immediately if no query is
    /// waiting.
    fn yield_slot(&self, slot: Slot) -> Option<Slot> {
        let mut state = self.state.lock();
        if !state.has_waiting() {
            return None;
        }
        let waiting = state.enqueue(Queue::Resumed);
        state.return_slot(slot);
        self.fill_free_slots(&mut state);
        drop(state);
        Some(self.park_until_started(&waiting))
    }

    fn fill_free_slots(&self, state: &mut SchedulerState) {
        while state.running < self.running_max && state.has_waiting() {
            state.start_next((self.clock)());
        }
    }

    fn park_until_started(&self, waiting: &WaitingThread) -> Slot {
        loop {
            if let Some(slot) = waiting.slot.get() {
                return *slot;
            }
            thread::park_timeout(STALL_TIMEOUT);
            self.start_if_stalled(waiting);
        }
    }

    /// Gives all slots to waiting queries if the scheduler has stalled. It has stalled if `waiting` is still waiting and
    /// no query has started for [`STALL_TIMEOUT`].
    fn start_if_stalled(&self, waiting: &WaitingThread) {
        let mut state = self.state.lock();
        let now = (self.clock)();
        if waiting.slot.get().is_none() && now.saturating_duration_since(state.last_start) >= STALL_TIMEOUT {
            state.stall_count += 1;
            state.running = 0;
            self.fill_free_slots(&mut state);
        }
    }
}

impl SchedulerState {
    fn has_waiting(&self) -> bool {
        !self.new.is_empty() || !self.resumed.is_empty()
    }

    fn take_slot(&mut self, now: Instant) -> Slot {
        self.running += 1;
        self.last_start = now;
        Slot {
            stall_count: self.stall_count,
        }
    }

    fn return_slot(&mut self, slot: Slot) {
        if slot.stall_count == self.stall_count {
            self.running -= 1;
        }
    }

    /// Appends the current thread to `queue`.
    fn enqueue(&mut self, queue: Queue) -> Arc<WaitingThread> {
        let waiting = Arc::new(WaitingThread {
            thread: thread::current(),
            slot: OnceLock::new(),
        });
        match queue {
            Queue::New => self.new.push_back(Arc::clone(&waiting)),
            Queue::Resumed => self.resumed.push_back(Arc::clone(&waiting)),
        }
        waiting
    }

    /// Wakes the next waiting thread, if any.
    fn start_next(&mut self, now: Instant) {
        let is_new = !self.new.is_empty()
            && (self.resumed.is_empty() || self.consecutive_new_starts < CONSECUTIVE_NEW_STARTS_MAX);
        let next = if is_new {
            self.new.pop_front()
        } else {
            self.resumed.pop_front()
        };
        let Some(next) = next else { return };
        self.consecutive_new_starts = if is_new { self.consecutive_new_starts + 1 } else { 0 };
        next.slot.get_or_init(|| self.take_slot(now));
        next.thread.unpark();
    }
}

impl Drop for QueryPermit {
    fn drop(&mut self) {
        // The thread has no slice if it panicked inside `wait_without_slot`, which had already freed the slot.
        if let Some(slice) = replace_slice(None) {
            slice.scheduler.release_slot(slice.slot);
        }
    }
}

/// Replaces this thread's slice and returns the previous one.
fn replace_slice(slice: Option<TimeSlice>) -> Option<TimeSlice> {
    CURRENT_SLICE.with(|current| current.replace(slice))
}

/// Yields to other queries if this thread's time slice has expired. Returns whether the thread had to wait for a new
/// slice.
pub(crate) fn yield_if_expired() -> bool {
    let expired = CURRENT_SLICE.with_borrow(|slice| {
        slice
            .as_ref()
            .filter(|slice| (slice.scheduler.clock)() >= slice.expires_at)
            .map(|slice| (Arc::clone(&slice.scheduler), slice.slot))
    });
    let Some((scheduler, slot)) = expired else { return false };
    let new_slot = scheduler.yield_slot(slot);
    replace_slice(Some(scheduler.new_slice(new_slot.unwrap_or(slot))));
    new_slot.is_some()
}

/// Calls the blocking function `wait`, and lets another query run in place of this thread's query in the meantime.
/// Afterward, waits for a new time slice. If this thread is not running a scheduled query, this only calls `wait`.
///
/// Row sinks use this to wait for a slow client without blocking other queries.
pub fn wait_without_slot<R>(wait: impl FnOnce() -> R) -> R {
    let Some(slice) = replace_slice(None) else {
        return wait();
    };
    slice.scheduler.release_slot(slice.slot);
    let result = wait();
    let slot = slice.scheduler.wait_for_slot(Queue::Resumed);
    replace_slice(Some(slice.scheduler.new_slice(slot)));
    result
}

/// The type of background work that a thread performs for its whole lifetime, which determines its priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackgroundWork {
    /// Long queries that a client is waiting for. Gets a third of the CPU share of a thread that serves requests or
    /// applies entries.
    Query,
    /// Database transfers and verifications. Gets a tenth of the CPU share of a thread that serves requests or
    /// applies entries.
    Transfer,
}

thread_local! {
    /// Set once this thread's priority has been lowered.
    static IS_PRIORITY_LOWERED: Cell<bool> = const { Cell::new(false) };
}

/// Permanently lowers the priority of the calling thread, which must not belong to a shared pool. Raising it again
/// would require privileges. Only the first call on each thread has an effect.
///
/// This gives precedence to the threads that serve requests and apply log entries. When the CPUs are busy, long-running
/// work would otherwise delay each request by an OS time slice. Such a slice lasts several milliseconds, whereas a
/// whole write takes about one millisecond.
///
/// Does nothing on systems other than Linux, because it relies on Linux's per-thread priorities.
pub fn lower_thread_priority(work: BackgroundWork) {
    if cfg!(target_os = "linux")
        && !IS_PRIORITY_LOWERED.replace(true)
        && let Err(error) = set_priority(work)
    {
        tracing::warn!(%error, "could not lower thread priority");
    }
}

/// Returns whether [`lower_thread_priority`] has been called on this thread.
pub fn is_priority_lowered() -> bool {
    IS_PRIORITY_LOWERED.get()
}

fn set_priority(work: BackgroundWork) -> io::Result<()> {
    let niceness = match work {
        BackgroundWork::Query => 5,
        BackgroundWork::Transfer => 10,
    };
    // Use the main thread as the baseline, since its priority is never lowered. This thread may have inherited an
    // already lowered priority from its parent.
    let baseline = getpriority_process(Some(getpid()))?;
    // `None` means "the calling process", which on Linux is the calling thread.
    let current = getpriority_process(None)?;
    Ok(setpriority_process(None, current.max(baseline + niceness))?)
}
