//! Stores the Raft log: appends records to segment files, flushes them in groups, and recovers them after a crash.
//!
//! The log is one ordered stream of entries, votes, committed positions, truncations and purges. It is stored in
//! segments of fixed size. This crate knows bytes, positions and disks: no consensus types, no async runtime, no
//! network.
//!
//! ```text
//!  Log (handles) ──► LogState ──queue──► Flusher: one write, one fdatasync ──► completions, in order
//!        │              │                    ▲
//!        │              │                    │ the next segment, ready before it is needed
//!        │              │                SegmentPool ◄── SegmentAllocator: creates, recycles, deletes
//!        └── read ◄─────┴─ waiting records from memory, flushed ones from their segments
//! ```
//!
//! Invariants:
//! * A completion is called after the flush that covers its operation (D1), in the order of the operations.
//! * After a failed write or flush no operation succeeds any more, and nothing is tried again on the same file (D5).
//! * A record whose checksum fails is never returned. If a later record shows that it was flushed, it is damaged, and
//!   the log does not open; otherwise it belongs to a torn tail, which is cut for good (D7).
//! * Memory holds the locations of flushed records, not their contents (D12).
//!
//! The bytes are drawn in `docs/internals/formats.md`, section "Log", and encoded in `codec`.

mod codec;
mod disk;
mod flusher;
mod log;
pub mod recovery;
mod segment;
pub mod testing;

use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use command::Position;

use crate::codec::{SEGMENT_BYTES_LARGEST, SEGMENT_BYTES_LEAST, SEGMENT_HEAD_BYTES};

pub use crate::codec::{RECORD_BYTES_MAX, VOTE_BYTES_MAX};
pub use crate::disk::{Disk, File, FsDisk};
pub use crate::flusher::{Flusher, Step};
pub use crate::log::{Done, Log, State, open};

#[cfg(test)]
mod tests;

/// An entry of the log: a position, and bytes that the log does not interpret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Position in the log.
    pub position: Position,
    /// Content; at most [`RECORD_BYTES_MAX`] bytes.
    pub bytes: Bytes,
}

/// Options of [`open`].
#[derive(Clone)]
pub struct Options {
    /// Size of a segment in bytes: a multiple of 4,096 between 16 KiB and 1 GiB. May change between two starts. A record
    /// that needs more gets a segment of its own.
    pub segment_bytes: u64,
    /// Purged segments that are kept for reuse; further ones are deleted.
    pub spares_max: usize,
    /// Any number that users do not know, such as the node's id. It is part of the checksums, so that no user can write
    /// bytes that pass for a record when a torn tail is searched.
    pub salt: u64,
    /// Called when work waits. The thread of [`Flusher::run`] does not need it.
    pub notify: Option<Notify>,
}

impl Options {
    /// Panics if an option has a value that its documentation forbids.
    fn check(&self) {
        assert!(
            self.segment_bytes.is_multiple_of(SEGMENT_HEAD_BYTES)
                && (SEGMENT_BYTES_LEAST..=SEGMENT_BYTES_LARGEST).contains(&self.segment_bytes),
            "segment_bytes is {}, and must be a multiple of 4096 between 16 KiB and 1 GiB",
            self.segment_bytes
        );
    }
}

impl Default for Options {
    fn default() -> Options {
        Options {
            segment_bytes: 16 * 1024 * 1024,
            spares_max: 2,
            salt: 0,
            notify: None,
        }
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("segment_bytes", &self.segment_bytes)
            .field("spares_max", &self.spares_max)
            .finish_non_exhaustive()
    }
}

/// A function that is called after work was queued, without a lock held. A simulator then calls [`Flusher::step`].
pub type Notify = Arc<dyn Fn() + Send + Sync>;

/// An error of the log. Cheap to clone, since a failed flush is reported to all operations that wait for it.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The disk refused an operation of [`open`] or of a read. Completions receive [`Error::Failed`] instead.
    #[error("{operation} {file}")]
    Io {
        /// The failed operation: `open`, `write`, `sync`, …
        operation: &'static str,
        /// The file, as [`Disk::describe`] names it.
        file: String,
        /// The error of the operating system.
        source: Arc<io::Error>,
    },
    /// The log was closed; the operation did not happen.
    #[error("the log is closed")]
    Closed,
    /// A write or flush failed, now or earlier. The operation may have reached the disk, or not. No operation will succeed any
    /// more, and the process must stop (D5).
    #[error("the log stopped for good after a failed write or flush")]
    Failed {
        /// The failure that stopped the log.
        source: Arc<Error>,
    },
    /// Flushed bytes do not match their checksum, or a file is missing. The node must not start, or must stop (D7).
    #[error(
        "{file} is damaged at offset {offset}: {found}; nothing was changed; check the disk, then restore this file from \
         a copy of it, or move the data directory away, keep it, and let the node join again with an empty one"
    )]
    Damaged {
        /// The file, as [`Disk::describe`] names it.
        file: String,
        /// Offset in the file of the first bad byte range.
        offset: u64,
        /// Description of the damage.
        found: String,
    },
    /// The file was not written by this program, or by a later release of it.
    #[error("{file} has {what}; this release reads log format version {version_max} and older: {remedy}")]
    Unknown {
        /// The file, as [`Disk::describe`] names it.
        file: String,
        /// The unknown part: the magic, the version, or a kind of record.
        what: String,
        /// The newest version that this release reads.
        version_max: u32,
        /// Advice for the operator.
        remedy: &'static str,
    },
    /// The records do not continue the log, or the log does not contain the position. A mistake of the caller; nothing happened.
    #[error("the log continues at {expected}, not at {found}")]
    OutOfOrder {
        /// The index, or position, that would be right.
        expected: String,
        /// The records or the position that the caller passed.
        found: String,
    },
    /// The record or vote is larger than the format allows; nothing happened.
    #[error("{bytes} bytes in one record, and the log takes {bytes_max}")]
    TooLarge {
        /// Size of the record or vote.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
}

impl Error {
    /// An [`Error::Io`] on `file`.
    pub(crate) fn io(operation: &'static str, file: String) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::Io {
            operation,
            file,
            source: Arc::new(source),
        }
    }
}

/// The state of the log besides its records. Each segment begins with a copy, so that older segments can be deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LogMetadata {
    /// The log starts after this position.
    pub purged: Option<Position>,
    /// The last record, or `purged` when there is none.
    pub last: Option<Position>,
    /// The committed position, as last saved.
    pub committed: Option<Position>,
    /// The vote, as last saved.
    pub vote: Option<Bytes>,
}
