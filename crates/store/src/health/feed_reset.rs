//! Remembers that the change feed must be reset, because this node may have served incorrect rows before its
//! quarantine.

use std::path::{Path, PathBuf};

use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use tracing::warn;

use crate::error::Error;

const FEED_RESET_FILE: &str = "feed-reset";
pub(crate) const FEED_RESET_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLFRS",
    version: 1,
};

/// A durable flag that is set while this node must still request a change feed reset from the leader, because its
/// quarantine ended without one. The flag is the existence of the `feed-reset` file in the data directory.
#[derive(Debug, Default)]
pub(crate) struct PendingFeedReset {
    /// `None` in tests, which do not persist the state.
    path: Option<PathBuf>,
    /// Number of quarantines that have ended since the file was created. The lock is held while the file changes.
    count: Mutex<u64>,
}

impl PendingFeedReset {
    pub(super) fn open(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(FEED_RESET_FILE);
        let is_pending = match FEED_RESET_FORMAT.read::<()>(&path) {
            Err(state_file::Error::Corrupt { .. }) => true,
            read => read?.is_some(),
        };
        Ok(Self {
            path: Some(path),
            count: Mutex::new(u64::from(is_pending)),
        })
    }

    /// Durably records that a reset is needed. Blocks for two fsyncs, and fails if the file cannot be written.
    pub(crate) fn record(&self) -> Result<(), Error> {
        let mut count = self.count.lock();
        if let Some(path) = &self.path {
            FEED_RESET_FORMAT.write(path, &())?;
        }
        *count += 1;
        Ok(())
    }

    /// Returns the number of quarantines that still need a reset. One reset covers all of them.
    pub(crate) fn count(&self) -> u64 {
        *self.count.lock()
    }

    /// Removes the reminder after a reset was committed, unless another quarantine has ended since [`Self::count`]
    /// returned `count_before_reset`.
    pub(crate) fn clear(&self, count_before_reset: u64) {
        let mut count = self.count.lock();
        if *count != count_before_reset {
            return;
        }
        *count = 0;
        if let Err(error) = self.path.as_deref().map_or(Ok(()), state_file::remove) {
            warn!(%error, "could not remove the feed-reset file; a restart will reset the change feed again");
        }
    }
}
