//! Decides how many bytes of captured row changes a node accepts together with a database.
//!
//! The changes are optional, so they must not prevent the node from getting the database. For example, a replica with a
//! 160 MB disk cannot store 200 MB of changes, and a link that fails after every 5 MB cannot carry them.

use apply::changes::ChangeLog;
use parking_lot::Mutex;

/// After this many interruptions during the changes, the link is assumed to be unable to carry them.
const INTERRUPTIONS_MAX: u32 = 2;

pub(super) struct ChangesBudget {
    log: ChangeLog,
    unfinished: Mutex<UnfinishedAttempts>,
}

/// The attempts that have received changes since the last complete transfer.
#[derive(Default)]
struct UnfinishedAttempts {
    count: u32,
    /// The bytes of changes that the latest of these attempts has received.
    received_bytes: u64,
}

impl ChangesBudget {
    pub(super) fn new(log: ChangeLog) -> Self {
        Self {
            log,
            unfinished: Mutex::default(),
        }
    }

    /// Returns the budget of the next attempt, if the database leaves `spare_bytes` of the disk free.
    pub(super) fn compute_bytes_max(&self, spare_bytes: u64) -> u64 {
        // The other half is for the log entries with which the node catches up.
        let bytes_max = self.log.import_bytes_max().min(spare_bytes / 2);
        let unfinished = self.unfinished.lock();
        if unfinished.count < INTERRUPTIONS_MAX {
            bytes_max
        } else {
            bytes_max.min(unfinished.received_bytes / 2)
        }
    }

    /// Records that the current attempt, which had `earlier_bytes` of changes, has received `bytes` more.
    pub(super) fn record_chunk(&self, earlier_bytes: u64, bytes: u64) {
        let mut unfinished = self.unfinished.lock();
        unfinished.count += u32::from(earlier_bytes == 0);
        unfinished.received_bytes = earlier_bytes + bytes;
    }

    pub(super) fn record_completion(&self) {
        *self.unfinished.lock() = UnfinishedAttempts::default();
    }
}

#[cfg(test)]
mod tests;
