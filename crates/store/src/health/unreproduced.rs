//! Remembers that this node could not reproduce the leader's result of a committed entry.
//!
//! If this node has diverged, its repair brings back the leader's result. But if the leader has diverged, its followers
//! outvote it. The replicas then agree again, although what the leader has acknowledged exists only in its
//! [former database](super::former_database). No later check would find that loss, so it is reported for as long as the
//! `unreproduced` file exists. The operator or this node's own repair deletes the file.
//!
//! A new node can replay such an entry long after the dispute has been settled. The members of that time have reported
//! the loss, so the new node deletes its file once a verification has confirmed its data.

use std::path::{Path, PathBuf};

use apply::{Mismatch, MismatchCause};
use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use prost::Message;
use tracing::{error, warn};

use crate::error::Error;
use crate::health::report::MismatchReport;

const UNREPRODUCED_FILE: &str = "unreproduced";
pub(crate) const UNREPRODUCED_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLUNR",
    version: 1,
};

/// The contents of the `unreproduced` file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct UnreproducedRecord {
    /// The log index of the first entry that had another result.
    #[prost(uint64, tag = "1")]
    index: u64,
    /// Whether all such entries were committed before this node became a member.
    #[prost(bool, tag = "2")]
    predates_join: bool,
}

/// A copy of the file, so that problems can be listed while the disk hangs.
#[derive(Clone, Debug)]
enum StoredMismatch {
    Valid(UnreproducedRecord),
    /// The file is corrupt in the described way.
    Unreadable(String),
}

/// The committed entries that this node could not reproduce.
#[derive(Debug, Default)]
pub(crate) struct UnreproducedCommit {
    /// Locked during each access to the file.
    path: Mutex<PathBuf>,
    stored: Mutex<Option<StoredMismatch>>,
    /// See [`Self::report`].
    report: Mutex<Option<MismatchReport>>,
}

impl UnreproducedCommit {
    pub(super) fn open(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(UNREPRODUCED_FILE);
        let stored = match UNREPRODUCED_FORMAT.read(&path) {
            Err(state_file::Error::Corrupt { what, .. }) => Some(StoredMismatch::Unreadable(what.to_string())),
            read => read?.map(StoredMismatch::Valid),
        };
        Ok(Self {
            path: Mutex::new(path),
            stored: Mutex::new(stored),
            report: Mutex::default(),
        })
    }

    /// Returns the description of the problem, or `None` if the file does not exist.
    pub(crate) fn description(&self) -> Option<String> {
        Some(match self.stored.lock().as_ref()? {
            StoredMismatch::Valid(UnreproducedRecord { index, .. }) => format!(
                "entry {index} had another result on this node than on the leader; later writes may also be affected"
            ),
            StoredMismatch::Unreadable(what) => format!(
                "an entry had another result on this node than on the leader; its index is unknown, because the file \
                 \"{UNREPRODUCED_FILE}\" {what}"
            ),
        })
    }

    /// Returns the first mismatch of the latest term that has one, until a verification confirms this node's database or
    /// the database is replaced. A restart also forgets it, and requests a verification instead.
    pub(super) fn report(&self) -> Option<MismatchReport> {
        *self.report.lock()
    }

    /// Records `mismatch`, and returns whether it has changed the [report](Self::report). Blocks for two fsyncs unless an
    /// earlier mismatch has been recorded.
    pub(super) fn record(&self, mismatch: &Mismatch, membership: OwnMembership) -> Result<bool, state_file::Error> {
        let index = mismatch.position.index;
        let predates_join = membership == OwnMembership::NotYetJoined;
        let path = self.path.lock();
        let has_record = self.stored.lock().is_some();
        if !has_record || self.find_index_before_join().is_some() && !predates_join {
            let record = UnreproducedRecord { index, predates_join };
            UNREPRODUCED_FORMAT.write(&path, &record)?;
            *self.stored.lock() = Some(StoredMismatch::Valid(record));
            error!(index, "a committed entry had another result than on the leader");
        }
        let result = match mismatch.cause {
            MismatchCause::DifferentResult(result) => Some(result),
            MismatchCause::DroppedTransaction => None,
        };
        let new = MismatchReport {
            position: mismatch.position,
            effect_hash: result.map(|result| result.effect_hash),
            row_hash: result.and_then(|result| result.row_hash),
            predates_join,
        };
        let mut report = self.report.lock();
        // A dropped transaction is followed by a mismatch of the same entry's hashes.
        let is_new = report.is_none_or(|known| {
            known.position.term < new.position.term
                || known.position == new.position
                || known.predates_join && !new.predates_join
        });
        if is_new {
            *report = Some(new);
        }
        Ok(is_new)
    }

    /// Returns the index in the file, if all mismatches predate this node's membership.
    pub(super) fn find_index_before_join(&self) -> Option<u64> {
        match self.stored.lock().as_ref()? {
            StoredMismatch::Valid(record) => record.predates_join.then_some(record.index),
            StoredMismatch::Unreadable(_) => None,
        }
    }

    /// Records that a majority has confirmed this node's database, in a verification that began at `pass_index`.
    pub(super) fn confirm(&self, pass_index: u64) {
        let is_settled = |index| index < pass_index;
        self.report.lock().take_if(|report| is_settled(report.position.index));
        let path = self.path.lock();
        if self.find_index_before_join().is_some_and(is_settled) {
            self.remove_file(&path);
        }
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

    /// Forgets the [report](Self::report) after this node's database has been replaced.
    pub(super) fn clear_report(&self) {
        *self.report.lock() = None;
    }

    /// Deletes the file after a repair has replaced this node's database.
    pub(super) fn clear(&self) {
        self.remove_file(&self.path.lock());
    }

    fn remove_file(&self, path: &Path) {
        match state_file::remove(path) {
            Ok(()) => *self.stored.lock() = None,
            Err(error) => warn!(%error, "could not remove the obsolete file \"unreproduced\"; delete it"),
        }
    }
}

/// Whether this node was a member of the cluster when an entry was committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OwnMembership {
    Member,
    NotYetJoined,
}
