//! Remembers that this node has overridden a logged result, because no voter had that result anymore.
//!
//! The replicas agree again afterward, although a client may have received rows that no longer exist. No later check
//! would find that loss, so it is reported for as long as the `unreproduced` file exists. Only an operator deletes the
//! file.

use std::path::{Path, PathBuf};

use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use prost::Message;

use crate::error::Error;

const UNREPRODUCED_FILE: &str = "unreproduced";
pub(crate) const UNREPRODUCED_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLUNR",
    version: 1,
};

/// The contents of the `unreproduced` file. Several overrides are merged into one range.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct UnreproducedRecord {
    /// The log index of the first entry that had another result.
    #[prost(uint64, tag = "1")]
    index: u64,
    /// The log index of the last entry that was applied with this node's own result.
    #[prost(uint64, tag = "3")]
    last_index: u64,
}

/// A copy of the file, so that problems can be listed while the disk hangs.
#[derive(Clone, Debug)]
enum StoredOverride {
    Valid(UnreproducedRecord),
    /// The file is corrupt in the described way.
    Unreadable(String),
}

/// The committed entries whose results this node has overridden.
#[derive(Debug, Default)]
pub(crate) struct UnreproducedCommit {
    /// Locked during each access to the file.
    path: Mutex<PathBuf>,
    stored: Mutex<Option<StoredOverride>>,
}

impl UnreproducedCommit {
    pub(super) fn open(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(UNREPRODUCED_FILE);
        let stored = match UNREPRODUCED_FORMAT.read(&path) {
            Err(state_file::Error::Corrupt { what, .. }) => Some(StoredOverride::Unreadable(what.to_string())),
            read => read?.map(StoredOverride::Valid),
        };
        Ok(Self {
            path: Mutex::new(path),
            stored: Mutex::new(stored),
        })
    }

    /// Returns the description of the problem, or `None` if the file does not exist.
    pub(crate) fn description(&self) -> Option<String> {
        Some(match self.stored.lock().as_ref()? {
            StoredOverride::Valid(UnreproducedRecord { index, last_index }) => format!(
                "no voter had the logged result of entry {index}, so this node applied entries {index} to \
                 {last_index} with its own results; their writes may have been changed or dropped"
            ),
            StoredOverride::Unreadable(what) => format!(
                "no voter had the logged result of an entry, so this node used its own; the entry is unknown, because \
                 the file \"{UNREPRODUCED_FILE}\" {what}"
            ),
        })
    }

    /// Returns the index of the last entry that an override has covered, or 0.
    pub(super) fn last_index(&self) -> u64 {
        self.stored_record().map_or(0, |record| record.last_index)
    }

    fn stored_record(&self) -> Option<UnreproducedRecord> {
        match self.stored.lock().as_ref()? {
            StoredOverride::Valid(record) => Some(*record),
            StoredOverride::Unreadable(_) => None,
        }
    }

    /// Durably records an override of the entries from `index` through `last_index`. Blocks for two fsyncs.
    pub(super) fn record(&self, index: u64, last_index: u64) -> Result<(), Error> {
        self.check_for_deletion();
        let path = self.path.lock();
        let index = self.stored_record().map_or(index, |earlier| earlier.index.min(index));
        let record = UnreproducedRecord { index, last_index };
        UNREPRODUCED_FORMAT.write(&path, &record)?;
        *self.stored.lock() = Some(StoredOverride::Valid(record));
        Ok(())
    }

    /// Ends the problem if the file has been deleted.
    pub(crate) fn check_for_deletion(&self) {
        if self.stored.lock().is_none() {
            return;
        }
        let path = self.path.lock();
        if matches!(path.try_exists(), Ok(false)) {
            *self.stored.lock() = None;
        }
    }
}
