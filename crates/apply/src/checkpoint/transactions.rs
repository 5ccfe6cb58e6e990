//! Aborts the interactive transactions that prevent the WAL from restarting.
//!
//! The snapshots of interactive transactions can prevent the restart indefinitely, even if each transaction is short.
//! The response depends on how large the WAL has become:
//!
//! | WAL | Response |
//! | --- | --- |
//! | oversized | Delay new transactions until the open ones finish ([`crate::read_pause`]), or retry later. |
//! | twice as large | Also abort transactions that have been open for [`ABORT_AGE_MIN`]. |
//! | oversized, and the disk is nearly full | Abort all transactions if a pause has not helped. |

use std::ops::Range;
use std::time::Duration;

use tracing::warn;

use crate::checkpoint::options::CheckpointOptions;

/// When the WAL has grown by this multiple of the checkpoint threshold, old interactive transactions are aborted,
/// because their read snapshots prevent the checkpoint from completing. With the server's default threshold of 4 MiB,
/// this is 64 MiB.
const TRANSACTION_ABORT_WAL_FACTOR: u32 = 16;
/// How long a transaction must have been open before it is aborted because of the WAL's size.
const ABORT_AGE_MIN: Duration = Duration::from_secs(10);

/// What has been done about transactions since the WAL last restarted.
#[derive(Default)]
pub(super) struct TransactionPolicy {
    /// WAL size after the latest large write. Only growth beyond this size aborts transactions, because a transaction
    /// that began after the large write did not cause the earlier growth.
    large_write_end_frames: u32,
    /// WAL size when transactions were last aborted to free disk space.
    disk_abort_frames: u32,
}

impl TransactionPolicy {
    /// Records a write whose `frames` alone would make a WAL oversized.
    pub(super) fn record_large_write(&mut self, options: &CheckpointOptions, frames: Range<u32>) {
        // A single large write does not abort transactions. If the WAL was already over the growth limit before this
        // write, abort them, so that they cannot keep a whole series of large writes in the WAL.
        if frames.start >= options.scale_threshold(TRANSACTION_ABORT_WAL_FACTOR) {
            abort_transactions(options, ABORT_AGE_MIN);
        }
        self.large_write_end_frames = frames.end;
    }

    /// Aborts old transactions if the WAL, which has `frames` frames, has grown too much.
    pub(super) fn limit_growth(&self, options: &CheckpointOptions, frames: u32) {
        if frames.saturating_sub(self.large_write_end_frames) >= options.scale_threshold(TRANSACTION_ABORT_WAL_FACTOR) {
            abort_transactions(options, ABORT_AGE_MIN);
        }
    }

    /// Aborts all transactions, because the disk is nearly full and the WAL, which has `frames` frames, is oversized.
    pub(super) fn free_disk_space(&mut self, options: &CheckpointOptions, frames: u32) {
        // One abort per WAL size is enough. Without further writes, later snapshots do not prevent the restart.
        if frames > self.disk_abort_frames {
            self.disk_abort_frames = frames;
            abort_transactions(options, Duration::ZERO);
        }
    }
}

/// Aborts the transactions whose snapshots have been open for at least `age_min`.
fn abort_transactions(options: &CheckpointOptions, age_min: Duration) {
    let count = options
        .forks
        .as_ref()
        .map_or(0, |forks| forks.abort_older_than(age_min));
    if count > 0 {
        warn!(
            count,
            ?age_min,
            "aborted interactive transactions because they were blocking WAL checkpoints"
        );
    }
}
