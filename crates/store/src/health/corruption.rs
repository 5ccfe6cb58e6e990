//! Remembers that this node's database has failed SQLite's integrity check.
//!
//! A corrupt node normally enters quarantine and resyncs from an intact copy. There may be no such copy, e.g. in a
//! single-node cluster, or after SQL has left a stale index on every replica. The node then keeps serving, so that an
//! operator can repair the database, and its automatic backups must not replace the backups from before the corruption.
//!
//! Hashes are lost in a restart, so the finding is also stored in the `corruption` file in the data directory. See
//! docs/internals/formats.md for the file format.

use std::path::{Path, PathBuf};

use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use prost::Message;
use tracing::{info, warn};

use crate::error::Error;

const CORRUPTION_FILE: &str = "corruption";
pub(crate) const CORRUPTION_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLCOR",
    version: 1,
};

/// The contents of the `corruption` file.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct CorruptionRecord {
    #[prost(string, tag = "1")]
    problem: String,
}

/// The problem that the latest verification found in this node's database, if any.
#[derive(Debug, Default)]
pub(crate) struct KnownCorruption {
    /// `None` in tests, which do not persist the state.
    path: Option<PathBuf>,
    problem: Mutex<Option<String>>,
}

impl KnownCorruption {
    pub(super) fn open(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(CORRUPTION_FILE);
        let problem = match CORRUPTION_FORMAT.read::<CorruptionRecord>(&path) {
            Err(unreadable @ state_file::Error::Corrupt { .. }) => Some(unreadable.to_string()),
            read => read?.map(|record| record.problem),
        };
        Ok(Self {
            path: Some(path),
            problem: Mutex::new(problem),
        })
    }

    /// Returns SQLite's description of the corruption, or `None` if no corruption is known.
    pub(crate) fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// Durably records `problem`. Blocks for two fsyncs.
    pub(super) fn record(&self, problem: String) {
        *self.problem.lock() = Some(problem.clone());
        let Some(path) = &self.path else { return };
        if let Err(error) = CORRUPTION_FORMAT.write(path, &CorruptionRecord { problem }) {
            warn!(%error, "could not write the corruption file; after a restart, the corruption would be unknown");
        }
    }

    /// Records that the database has been repaired or replaced.
    pub(super) fn clear(&self) {
        if self.problem.lock().take().is_none() {
            return;
        }
        info!("database is no longer corrupt");
        if let Err(error) = self.path.as_deref().map_or(Ok(()), state_file::remove) {
            warn!(%error, "could not remove the corruption file; the database will be verified again after a restart");
        }
    }
}
