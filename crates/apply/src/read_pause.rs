//! Briefly delays new interactive transactions, so that the WAL can restart.
//!
//! SQLite restarts the WAL only at a moment when no snapshot uses it. In a busy web application, every transaction may
//! take only 5 ms, but the next one begins before it ends, so that moment never comes. The apply thread then begins a
//! *pause*, during which no transaction takes a new snapshot:
//!
//! ```text
//!  open transactions  ──────┤  ────┤
//!  new transactions       · · · · · · · · · · · · · ├──────
//!  pause                ├───────────────────────────┤          at most 100 ms
//!  apply thread                    checkpoint, restart
//! ```
//!
//! A pause never delays a read or a write (invariant D10). [`crate::checkpoint`] decides when to begin one.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// Maximum duration of a pause.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// The state that the apply thread shares with the transactions that it delays.
#[derive(Default)]
pub struct ReadPause {
    /// When the latest pause expires, or `None` if it has ended early.
    expires_at: watch::Sender<Option<Instant>>,
    /// Whether the latest pause has delayed a transaction.
    has_waiter: AtomicBool,
}

impl ReadPause {
    pub(crate) fn begin(&self) {
        self.has_waiter.store(false, Ordering::Relaxed);
        self.expires_at.send_replace(Some(Instant::now() + PAUSE_MAX));
    }

    pub(crate) fn end(&self) {
        self.expires_at.send_replace(None);
    }

    /// Returns whether new transactions must wait.
    pub fn is_active(&self) -> bool {
        self.expires_at.borrow().is_some_and(|at| Instant::now() < at)
    }

    /// Records that the current pause delays a transaction. Returns true for the first such transaction.
    pub fn add_waiter(&self) -> bool {
        !self.has_waiter.swap(true, Ordering::Relaxed)
    }

    /// Waits until the current pause, if any, has ended or expired.
    pub async fn wait(&self) {
        let mut changes = self.expires_at.subscribe();
        let current = *changes.borrow_and_update();
        if let Some(expires_at) = current {
            // The transaction proceeds in either case.
            let _ = timeout_at(expires_at, changes.changed()).await;
        }
    }
}
