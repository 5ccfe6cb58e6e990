//! The calls that an applier makes into the node that runs it.

use std::mem;

use bytes::Bytes;
use parking_lot::Mutex;
use protocol::Position;
use sqlite::Error;

use crate::entry::EntryResult;

/// Detects committed entries that crash the process, and keeps them from being applied again.
pub trait BatchGuard: Send + Sync {
    /// Returns how many of the `count` entries starting at `first` may be applied in one batch: all of them, or just
    /// one while the guard is isolating the cause of a crash.
    ///
    /// # Errors
    ///
    /// Returns [`Error::EntryBlocked`] if the entry at `first` is blocked.
    fn allowed_batch_len(&self, first: u64, count: usize) -> Result<usize, Error>;

    /// Records that the committed entries from `first` through `last` are about to be applied. No call follows the
    /// commit, so the guard must ignore a range that the database has already applied.
    fn begin_batch(&self, first: u64, last: u64);

    /// Records that the batch has failed, so that a later crash is not attributed to it.
    fn on_batch_failed(&self);

    /// Records that the applier has panicked.
    fn on_panic(&self);
}

/// Is notified when the timestamps of writes show clock skew.
pub trait ClockObserver: Send + Sync {
    /// Reports that write timestamps went backward at `index`, from `before_us` to `now_us`.
    fn on_time_went_backward(&self, index: u64, before_us: i64, now_us: i64);
}

/// Records the committed entries that this node cannot apply as the leader did.
pub trait MismatchRecorder: Send + Sync {
    /// Records `mismatch`. This precedes the publication of the entry's commit, because a restart would not apply the entry
    /// again afterward.
    ///
    /// # Errors
    ///
    /// Any error is a node failure, and keeps the entry from being applied (invariant D4).
    fn record_mismatch(&self, mismatch: Mismatch) -> Result<(), Error>;
}

/// A committed entry that had another result than on the leader. Either of the two nodes has diverged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// The position of the entry.
    pub position: Position,
    /// How the difference was noticed.
    pub cause: MismatchCause,
    /// The index of the last entry whose hashes this applier has compared and matched, or 0.
    pub last_matched_index: u64,
    /// The cluster membership as of the entry, encoded by the Raft module.
    pub membership: Bytes,
}

/// How a [`Mismatch`] was noticed. One entry can have both causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MismatchCause {
    /// A statement of a committed transaction had another effect, so this node rolled back the whole transaction.
    DroppedTransaction,
    /// The entry's hashes differ from this result.
    DifferentResult(EntryResult),
}

/// Collects the mismatches of a standalone applier in memory.
#[derive(Debug, Default)]
pub struct MismatchList(Mutex<Vec<Mismatch>>);

impl MismatchList {
    /// Returns the mismatches since the last call, in log order.
    pub fn take(&self) -> Vec<Mismatch> {
        mem::take(&mut self.0.lock())
    }
}

impl MismatchRecorder for MismatchList {
    fn record_mismatch(&self, mismatch: Mismatch) -> Result<(), Error> {
        self.0.lock().push(mismatch);
        Ok(())
    }
}
