//! The calls that an applier makes into the node that runs it.

use sqlite::Error;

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
