//! Stores, in a separate file, the information that a node needs to recover when its database cannot be opened.
//!
//! The Raft log contains this node's vote and all entries that have not been purged (deleted by log compaction), but
//! two things may be missing from it:
//!
//! * The cluster membership, if its entry has been purged.
//! * The position of the last snapshot received from another node. A snapshot is acknowledged before the log is purged
//!   up to its last entry, so the log alone may understate what this node has acknowledged.
//!
//! Invariant: the file is fsynced before a snapshot is acknowledged, and before the log is purged through any entry
//! that the file refers to. The latter holds because every purge calls [`crate::Applier::make_durable`]
//! first.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use common::state_file::{self, StateFileFormat};
use prost::Message;
use protocol::Position;
use sqlite::{Error, ReplicaState};

const HINTS_FILE_NAME: &str = "recall";
/// The format of the recovery hints file.
pub const HINTS_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLRCL",
    version: 1,
};

/// The contents of the recovery hints file, which is named `recall`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct HintsRecord {
    /// The last applied membership, encoded by the Raft module.
    #[prost(bytes = "bytes", tag = "1")]
    membership: Bytes,
    /// The position of the entry that set `membership`.
    #[prost(message, optional, tag = "2")]
    membership_at: Option<Position>,
    /// The position of the last entry in the most recently received snapshot.
    #[prost(message, optional, tag = "3")]
    received: Option<Position>,
}

/// The recovery hints file and a cached copy of its contents.
#[derive(Debug)]
pub struct RecoveryHints {
    path: PathBuf,
    record: HintsRecord,
}

impl RecoveryHints {
    /// Reads the file from the data directory `dir`. A corrupt file is treated as empty.
    ///
    /// # Errors
    ///
    /// If a newer version wrote the file, or if it cannot be read.
    pub fn open(dir: &Path) -> Result<Self, state_file::Error> {
        let path = dir.join(HINTS_FILE_NAME);
        let record = match HINTS_FORMAT.read(&path) {
            Ok(record) => record.unwrap_or_default(),
            Err(state_file::Error::Corrupt { .. }) => HintsRecord::default(),
            Err(error) => return Err(error),
        };
        Ok(Self { path, record })
    }

    /// Returns the membership and the position of its entry, if known.
    pub fn membership(&self) -> Option<(Bytes, Position)> {
        let at = self.record.membership_at?;
        Some((self.record.membership.clone(), at))
    }

    /// Returns the position of the last entry in the most recently received snapshot.
    pub fn received_snapshot_position(&self) -> Option<Position> {
        self.record.received
    }

    /// Durably stores the membership of `state` and the position of the last `received` snapshot, if they have changed.
    pub(crate) fn update(&mut self, state: &ReplicaState, received: Option<Position>) -> Result<(), Error> {
        let record = HintsRecord {
            membership: state.membership.clone(),
            membership_at: state.membership_at,
            received,
        };
        if record == self.record {
            return Ok(());
        }
        HINTS_FORMAT.write(&self.path, &record)?;
        self.record = record;
        Ok(())
    }
}
