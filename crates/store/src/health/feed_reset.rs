//! Remembers that the change feed must be reset, because consumers may have received rows that the cluster no longer
//! has.

use std::path::{Path, PathBuf};

use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use prost::Message;
use tracing::warn;

use crate::error::Error;

const FEED_RESET_FILE: &str = "feed-reset";
pub(crate) const FEED_RESET_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLFRS",
    version: 1,
};

/// The contents of the `feed-reset` file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct FeedResetRecord {
    /// See [`ResetRequest::is_repair`].
    #[prost(bool, tag = "1")]
    is_repair: bool,
}

/// Why the change feed must be reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResetCause {
    /// This node's quarantine has ended. The node may have served incorrect rows, and stored incorrect backups.
    Repair,
    /// This node has overridden logged results. Its database was correct until then.
    Override,
}

/// The reset that covers all causes so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResetRequest {
    /// Whether any cause is a [`ResetCause::Repair`].
    pub is_repair: bool,
    cause_count: u64,
}

/// A durable reminder that this node must still request a change feed reset from the leader. The reminder is the
/// `feed-reset` file in the data directory.
#[derive(Debug, Default)]
pub(crate) struct PendingFeedReset {
    /// `None` in tests, which do not persist the state.
    path: Option<PathBuf>,
    /// The lock is held while the file changes.
    request: Mutex<Option<ResetRequest>>,
}

impl PendingFeedReset {
    pub(super) fn open(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(FEED_RESET_FILE);
        let record = match FEED_RESET_FORMAT.read::<FeedResetRecord>(&path) {
            Err(state_file::Error::Corrupt { .. }) => Some(FeedResetRecord { is_repair: true }),
            read => read?,
        };
        let request = record.map(|record| ResetRequest {
            is_repair: record.is_repair,
            cause_count: 1,
        });
        Ok(Self {
            path: Some(path),
            request: Mutex::new(request),
        })
    }

    /// Durably records that a reset is needed. Blocks for two fsyncs, and fails if the file cannot be written.
    pub(crate) fn record(&self, cause: ResetCause) -> Result<(), Error> {
        let mut request = self.request.lock();
        let is_repair = cause == ResetCause::Repair || request.is_some_and(|earlier| earlier.is_repair);
        if let Some(path) = &self.path {
            FEED_RESET_FORMAT.write(path, &FeedResetRecord { is_repair })?;
        }
        let cause_count = request.map_or(0, |earlier| earlier.cause_count) + 1;
        *request = Some(ResetRequest { is_repair, cause_count });
        Ok(())
    }

    /// Returns the reset that this node must request, if any.
    pub(crate) fn get(&self) -> Option<ResetRequest> {
        *self.request.lock()
    }

    /// Removes the reminder after the reset `committed`, unless another cause has been recorded since [`Self::get`].
    pub(crate) fn clear(&self, committed: ResetRequest) {
        let mut request = self.request.lock();
        if request.take_if(|request| *request == committed).is_none() {
            return;
        }
        if let Err(error) = self.path.as_deref().map_or(Ok(()), state_file::remove) {
            warn!(%error, "could not remove the feed-reset file; a restart will reset the change feed again");
        }
    }
}
