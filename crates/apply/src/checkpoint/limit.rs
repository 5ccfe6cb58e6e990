//! The hard limit on the size of the WAL.
//!
//! An ordinary [pause](crate::read_pause) helps only if every open read ends within a second. At the hard limit, a pause
//! therefore begins at once, and cancels the reads that would outlast it. They are canceled shortly before its end,
//! because the checkpoint must also finish before new reads take their snapshots:
//!
//! ```text
//!  long read     ─────────────────────╳
//!  pause         ├─── grace period ───┼─ checkpoint, restart ─┤      at most 1 s
//! ```
//!
//! The limit is [`TRANSACTION_WAL_BYTES_MAX`] for transactions and [`QUERY_WAL_BYTES_MAX`] for queries, not counting the
//! largest write, and at most the [`WalBudget`]. The holder of the write lock is never canceled.

use std::time::Duration;

use sqlite::CheckpointProgress;
use tokio::time::Instant;
use tracing::warn;

use crate::checkpoint::options::CheckpointOptions;
use crate::checkpoint::pauses::INTERVAL_MAX;
use crate::read_pause::{PAUSE_MAX, ReadPause};

#[cfg(test)]
mod tests;

const TRANSACTION_WAL_BYTES_MAX: u64 = 128 << 20;
const QUERY_WAL_BYTES_MAX: u64 = 1 << 30;

/// The grace periods of consecutive pauses that were left with too little time for the checkpoint, e.g. on a slow disk.
/// One such pause is normal, because the first checkpoint after a long read has to copy the whole WAL.
const GRACE_PERIODS_MS: [u64; 4] = [800, 800, 400, 100];

/// The disk space that the WAL may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WalBudget {
    /// Queries and transactions may let the WAL grow to this many bytes.
    Bytes(u64),
    /// A backup, a transfer or a verification holds the WAL, within its own budget. Canceling reads would be useless.
    Claimed,
}

/// The reads whose limit the WAL has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CancelScope {
    Transactions,
    AllReads,
}

impl CancelScope {
    /// Returns the reads that may not keep a WAL of `wal_bytes` from restarting, if any.
    pub(super) fn for_wal(wal_bytes: u64, largest_write_bytes: u64, budget_bytes: u64) -> Option<Self> {
        let growth_bytes = wal_bytes.saturating_sub(largest_write_bytes);
        if wal_bytes >= budget_bytes || growth_bytes >= QUERY_WAL_BYTES_MAX {
            return Some(Self::AllReads);
        }
        (growth_bytes >= TRANSACTION_WAL_BYTES_MAX).then_some(Self::Transactions)
    }

    pub(super) fn has_open_reads(self, options: &CheckpointOptions) -> bool {
        match self {
            Self::Transactions => options.has_open_forks(),
            Self::AllReads => options.has_open_reads(),
        }
    }

    /// Cancels the reads in this scope that have been open for at least `age_min`.
    pub(super) fn cancel_reads(self, options: &CheckpointOptions, age_min: Duration) {
        let transactions = options
            .forks
            .as_ref()
            .map_or(0, |forks| forks.abort_older_than(age_min));
        let readers = options.readers.as_ref().filter(|_| self == Self::AllReads);
        let queries = readers.map_or(0, |readers| readers.cancel_older_than(age_min));
        if transactions + queries > 0 {
            warn!(
                transactions,
                queries, "canceled reads because the WAL has reached its size limit"
            );
        }
    }
}

/// The pauses at the hard limit since the WAL last restarted.
#[derive(Default)]
pub(super) struct ForcedPauses {
    last: Option<ForcedPause>,
    /// The position in [`GRACE_PERIODS_MS`].
    grace_step: usize,
}

struct ForcedPause {
    scope: CancelScope,
    started_at: Instant,
    /// The time until the next pause, if a reader that cannot be canceled defeats this pause.
    backoff: Duration,
    /// The size of the WAL when the last open read had ended.
    drained_at_frames: Option<u32>,
}

impl ForcedPauses {
    /// Begins a pause that cancels the reads in `scope`, unless that has recently been useless.
    pub(super) fn begin_if_useful(&mut self, pause: &ReadPause, scope: CancelScope, progress: CheckpointProgress) {
        let mut backoff = 2 * PAUSE_MAX;
        if let Some(last) = self.last.as_ref().filter(|last| last.scope >= scope) {
            let elapsed = last.started_at.elapsed();
            let has_helped = last
                .drained_at_frames
                .is_some_and(|frames| progress.backfilled >= frames);
            if has_helped && elapsed >= PAUSE_MAX {
                self.grace_step = (self.grace_step + 1).min(GRACE_PERIODS_MS.len() - 1);
            } else if elapsed >= last.backoff {
                backoff = INTERVAL_MAX.min(2 * last.backoff);
            } else {
                return;
            }
        }
        self.last = Some(ForcedPause {
            scope,
            started_at: Instant::now(),
            backoff,
            drained_at_frames: None,
        });
        pause.begin(Some(Duration::from_millis(GRACE_PERIODS_MS[self.grace_step])));
    }

    /// Records that no read is open during a pause, while the WAL has `frames` frames.
    pub(super) fn record_drained(&mut self, frames: u32) {
        if let Some(last) = &mut self.last {
            last.drained_at_frames.get_or_insert(frames);
        }
    }
}
