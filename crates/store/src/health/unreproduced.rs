//! Remembers that this node has dropped a committed transaction, because it could not reproduce the leader's result.
//!
//! If this node has diverged, its repair brings the transaction back. But if the leader has diverged, all followers drop
//! the transaction and outvote the leader. The replicas then agree again, although an acknowledged write exists only in
//! the leader's [former database](super::former_database). No later check would find that loss, so it is reported for as
//! long as the `unreproduced` file exists. Only the operator or this node's own repair deletes the file.

use std::path::{Path, PathBuf};

use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use prost::Message;
use tracing::warn;

use crate::error::Error;

const UNREPRODUCED_FILE: &str = "unreproduced";
pub(crate) const UNREPRODUCED_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLUNR",
    version: 1,
};

/// The contents of the `unreproduced` file.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct UnreproducedRecord {
    /// The log index of the first dropped transaction.
    #[prost(uint64, tag = "1")]
    index: u64,
}

/// The first committed transaction that this node has dropped, if any.
#[derive(Debug, Default)]
pub(crate) struct UnreproducedCommit {
    /// Locked during each access to the file.
    path: Mutex<PathBuf>,
    /// Describes the file, so that problems can be listed while the disk hangs.
    description: Mutex<Option<String>>,
}

impl UnreproducedCommit {
    pub(super) fn open(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(UNREPRODUCED_FILE);
        Ok(Self {
            description: Mutex::new(describe_file(&path)?),
            path: Mutex::new(path),
        })
    }

    /// Returns the description of the problem, or `None` if the file does not exist.
    pub(crate) fn description(&self) -> Option<String> {
        self.description.lock().clone()
    }

    /// Durably records `index`, unless the file already exists. Blocks for two fsyncs.
    pub(super) fn record(&self, index: u64) -> Result<(), state_file::Error> {
        let path = self.path.lock();
        if describe_file(&path)?.is_none() {
            UNREPRODUCED_FORMAT.write(&path, &UnreproducedRecord { index })?;
        }
        let description = describe_file(&path)?;
        *self.description.lock() = description;
        Ok(())
    }

    /// Ends the problem if the file has been deleted.
    pub(crate) fn check_for_deletion(&self) {
        if self.description().is_none() {
            return;
        }
        let path = self.path.lock();
        if matches!(path.try_exists(), Ok(false)) {
            *self.description.lock() = None;
        }
    }

    /// Deletes the file after a repair has replaced this node's database.
    pub(super) fn clear(&self) {
        let path = self.path.lock();
        match state_file::remove(&path) {
            Ok(()) => *self.description.lock() = None,
            Err(error) => warn!(%error, "could not remove the unreproduced file after a repair; delete it"),
        }
    }
}

fn describe_file(path: &Path) -> Result<Option<String>, state_file::Error> {
    match UNREPRODUCED_FORMAT.read(path) {
        Ok(None) => Ok(None),
        Ok(Some(UnreproducedRecord { index })) => Ok(Some(format!(
            "the transaction in entry {index} had another effect than on the leader, so this node rolled it back; \
             later transactions may also be affected"
        ))),
        Err(state_file::Error::Corrupt { what, .. }) => Ok(Some(format!(
            "this node rolled back a committed transaction, whose entry is unknown because the file \
             \"{UNREPRODUCED_FILE}\" {what}"
        ))),
        Err(error) => Err(error),
    }
}
