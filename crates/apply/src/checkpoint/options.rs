//! The settings of checkpoints, and the readers and transactions that a checkpoint must coordinate with.

use std::sync::Arc;

use sqlite::{ForkPool, ReaderPool};

use crate::read_pause::ReadPause;

/// Default WAL size that triggers a checkpoint, in frames (8 MiB with 4 KiB pages). The WAL, which crash recovery must
/// read, normally stays within a few times this size.
pub const DEFAULT_THRESHOLD_FRAMES: u32 = 2048;

/// A WAL is oversized if it exceeds this multiple of the checkpoint threshold. Steady writes stay below this size, so
/// they do not pay for growing the file again after each restart.
const OVERSIZED_WAL_FACTOR: u32 = 8;

/// Where a backfill, which copies frames from the WAL into the database file, runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackfillMode {
    /// On its own thread, while writes continue.
    Thread,
    /// On the applier's thread, e.g. in the simulator.
    Inline,
}

/// When and how a database is checkpointed.
#[derive(Clone)]
pub struct CheckpointOptions {
    /// WAL size that triggers a checkpoint.
    pub threshold_frames: u32,
    /// Where backfills run.
    pub backfill: BackfillMode,
    /// The read connections, whose idle snapshots are closed before a checkpoint.
    pub readers: Option<Arc<ReaderPool>>,
    /// The forks of interactive transactions, whose snapshots prevent the WAL from restarting.
    pub forks: Option<Arc<ForkPool>>,
    /// Delays new queries and transactions.
    pub pause: Arc<ReadPause>,
}

impl Default for CheckpointOptions {
    fn default() -> Self {
        Self {
            threshold_frames: DEFAULT_THRESHOLD_FRAMES,
            backfill: BackfillMode::Inline,
            readers: None,
            forks: None,
            pause: Arc::default(),
        }
    }
}

impl CheckpointOptions {
    /// Returns `factor` times the checkpoint threshold.
    pub(super) fn scale_threshold(&self, factor: u32) -> u32 {
        self.threshold_frames.saturating_mul(factor)
    }

    /// Returns the number of frames above which a WAL is oversized.
    pub(super) fn wal_frames_max(&self) -> u32 {
        self.scale_threshold(OVERSIZED_WAL_FACTOR)
    }

    pub(super) fn close_idle_snapshots(&self) {
        if let Some(readers) = &self.readers {
            readers.release_idle_snapshots();
        }
    }

    /// Returns whether a transaction or a query other than an inline query is running.
    pub(super) fn has_open_reads(&self) -> bool {
        self.has_open_forks() || self.readers.as_ref().is_some_and(|readers| readers.has_leases())
    }

    pub(super) fn has_open_forks(&self) -> bool {
        self.forks.as_ref().is_some_and(|forks| forks.has_open_snapshots())
    }
}
