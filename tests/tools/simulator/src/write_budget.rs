//! Limits how much a run can write, so that a runaway simulation stops before it fills the real disk.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::watch;

/// Maximum total bytes that a run may write to the Raft logs and through SQLite. In a sample of 500 seeds, the highest
/// total was a tenth of this limit.
const BYTES_MAX: u64 = 4 << 30;

/// Maximum number of process starts per machine. Starts are limited because each one copies the database. In a sample
/// of 500 seeds, the highest count was a fifth of this limit.
pub const STARTS_MAX: u64 = 400;

/// Tracks the number of bytes that a run has written, and detects when that number exceeds the limit.
pub struct DiskWriteBudget {
    written: AtomicU64,
    is_exhausted: watch::Sender<bool>,
}

impl Default for DiskWriteBudget {
    fn default() -> DiskWriteBudget {
        DiskWriteBudget {
            written: AtomicU64::new(0),
            is_exhausted: watch::Sender::new(false),
        }
    }
}

impl DiskWriteBudget {
    /// Accounts for a write of `bytes` bytes. Returns false if the limit is exceeded.
    pub fn spend(&self, bytes: u64) -> bool {
        let before = self.written.fetch_add(bytes, Ordering::Relaxed);
        let is_within_limit = before + bytes <= BYTES_MAX;
        if !is_within_limit {
            self.is_exhausted.send_replace(true);
        }
        is_within_limit
    }

    /// Returns the number of bytes written so far.
    pub fn written(&self) -> u64 {
        self.written.load(Ordering::Relaxed)
    }

    /// Resolves to an error message once the limit is exceeded.
    pub async fn wait_exhausted(&self) -> String {
        // The sender lives as long as `self`, so this cannot fail.
        let _ = self
            .is_exhausted
            .subscribe()
            .wait_for(|is_exhausted| *is_exhausted)
            .await
            .map(drop);
        format!("the run exceeded its limit of {BYTES_MAX} bytes written to disk")
    }
}

#[cfg(test)]
mod tests;
