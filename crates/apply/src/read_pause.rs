//! Briefly delays new queries and interactive transactions, so that an oversized WAL can restart (invariant D10).
//!
//! SQLite restarts the WAL only at a moment when no snapshot uses it. Each query of a dashboard may take only 300 ms, but
//! if the next one begins before it ends, that moment never comes. The apply thread then begins a *pause*:
//!
//! ```text
//!  open reads    ──────┤  ────┤
//!  new reads       · · · · · · · · · · · · · ├──────
//!  pause         ├───────────────────────────┤          at most 1 s
//!  apply thread               checkpoint, restart
//! ```
//!
//! Inline queries take at most a millisecond, so they continue unless they turn out to be the last obstacle. Writes and
//! Raft never wait for a pause. [`crate::checkpoint`] decides when to begin one.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// Maximum duration of a pause.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(1);

/// If an attempt fails after inline queries have been delayed for this long, the WAL is held by a reader that no pause
/// affects, such as a backup.
const INLINE_DRAIN_TIME: Duration = Duration::from_millis(25);

/// How long a read may keep its snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadLength {
    /// An inline query.
    Inline,
    /// Any other query, or a transaction.
    Unbounded,
}

/// The state that the apply thread shares with the reads that it delays.
#[derive(Default)]
pub struct ReadPause {
    /// The latest pause, or `None` if it has ended early.
    current: watch::Sender<Option<Pause>>,
    /// Whether the latest pause has delayed a read.
    has_waiter: AtomicBool,
}

#[derive(Clone, Copy)]
struct Pause {
    started_at: Instant,
    /// Since when inline queries are delayed too.
    inline_since: Option<Instant>,
    /// When the reads that are still open must be canceled, unless that has been done.
    cancel_at: Option<Instant>,
}

impl Pause {
    /// Returns until when a read of this `length` must wait, or `None` if it may start now.
    fn find_delay(self, length: ReadLength) -> Option<Instant> {
        let until = self.started_at + PAUSE_MAX;
        let applies = length == ReadLength::Unbounded || self.inline_since.is_some();
        (applies && Instant::now() < until).then_some(until)
    }
}

impl ReadPause {
    /// Begins a pause. With a `grace_period`, the reads that are still open after that time are due to be canceled.
    pub(crate) fn begin(&self, grace_period: Option<Duration>) {
        self.has_waiter.store(false, Ordering::Relaxed);
        self.current.send_replace(Some(Pause {
            started_at: Instant::now(),
            inline_since: None,
            cancel_at: grace_period.map(|period| Instant::now() + period),
        }));
    }

    /// Records that the pause is waiting for queries or transactions, so that inline queries need not wait yet.
    pub(crate) fn record_open_reads(&self) {
        self.current
            .send_if_modified(|current| current.as_mut().and_then(|pause| pause.inline_since.take()).is_some());
    }

    /// Records that the WAL could not restart, although those reads have ended. Extends an active pause to inline
    /// queries, or ends the pause if that has not helped.
    pub(crate) fn record_failed_restart(&self) {
        self.current.send_modify(|current| {
            current.take_if(|pause| pause.inline_since.get_or_insert_with(Instant::now).elapsed() >= INLINE_DRAIN_TIME);
        });
    }

    /// Returns whether the grace period has ended, and the apply thread has yet to cancel the open reads.
    pub fn is_cancellation_due(&self) -> bool {
        let cancel_at = self.current.borrow().and_then(|pause| pause.cancel_at);
        cancel_at.is_some_and(|at| at <= Instant::now())
    }

    /// Returns the end of the grace period, at the first call after that time.
    pub(crate) fn take_due_cancellation(&self) -> Option<Instant> {
        let mut cancel_at = None;
        if self.is_cancellation_due() {
            self.current
                .send_modify(|current| cancel_at = current.as_mut().and_then(|pause| pause.cancel_at.take()));
        }
        cancel_at
    }

    pub(crate) fn end(&self) {
        self.current.send_replace(None);
    }

    /// Returns whether any new reads must wait.
    pub fn is_active(&self) -> bool {
        self.delays(ReadLength::Unbounded)
    }

    /// Returns whether a new read of this `length` must wait.
    pub fn delays(&self, length: ReadLength) -> bool {
        self.current
            .borrow()
            .and_then(|pause| pause.find_delay(length))
            .is_some()
    }

    /// Records that the current pause delays a read. Returns true for the first such read.
    pub fn add_waiter(&self) -> bool {
        !self.has_waiter.swap(true, Ordering::Relaxed)
    }

    /// Waits until the current pause, if any, no longer delays a read of this `length`.
    pub async fn wait(&self, length: ReadLength) {
        let mut changes = self.current.subscribe();
        let Some(first) = *changes.borrow() else { return };
        loop {
            let current = changes
                .borrow_and_update()
                .filter(|pause| pause.started_at == first.started_at);
            let Some(until) = current.and_then(|pause| pause.find_delay(length)) else {
                return;
            };
            // The next iteration handles both outcomes.
            let _ = timeout_at(until, changes.changed()).await;
        }
    }
}
