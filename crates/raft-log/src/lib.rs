//! The on-disk Raft log: appends records to segment files with group commit, and recovers them after a crash.
//!
//! The log is a single append-only stream of frames, split across preallocated, fixed-size segment files. Votes,
//! committed positions, truncations and purges are frames in the same stream as the entries, so one fsync makes all of
//! them durable in order. For example, a follower that replaces entries 8 and 9 appends a "truncate after 7" frame
//! followed by the new entries. It does not overwrite the old entries.
//!
//! This crate deals only with bytes, positions and disks. It does not depend on consensus types, an async runtime or
//! the network.
//!
//! ```text
//!  Log (handles) ──► LogState ──queue──► Flusher: one write, one fdatasync ──► callbacks, in order
//!        │              │                    ▲
//!        │              │                    │ the next segment, preallocated
//!        │              │                SegmentPool ◄── SegmentAllocator: creates, recycles, deletes
//!        └── read ◄─────┴─ pending records from memory, durable records from their segments
//! ```
//!
//! Invariants:
//!
//! * An operation's callback reports success only after the fsync that covers the operation (invariant D1). The
//!   callbacks of accepted operations run in submission order.
//! * After a failed write or fsync, every operation fails, and nothing is retried on the same file (invariant D5).
//! * A record that fails its checksum is never returned. If a later record proves that the invalid record had been
//!   fsynced, the log is corrupt and does not open. Otherwise the invalid record is part of a torn tail (an incomplete
//!   write at the end of the log), which is permanently discarded (invariant D7).
//! * Once a record is durable, only its location is kept in memory, not its content (invariant D12).
//!
//! The byte layout is specified in `docs/internals/formats.md` and implemented in the `codec` module.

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
use protocol::Position;

use crate::codec::{SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN, SEGMENT_HEADER_BYTES};

pub use crate::codec::{RECORD_BYTES_MAX, VOTE_BYTES_MAX};
pub use crate::disk::{FsDisk, LogDisk, LogFile};
pub use crate::flusher::{FlushStep, Flusher};
pub use crate::log::{CompletionCallback, Log, LogStatus, open};

#[cfg(test)]
mod tests;

/// A log entry: a position and an opaque payload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogRecord {
    /// Position in the log.
    pub position: Position,
    /// The payload, at most [`RECORD_BYTES_MAX`] bytes.
    pub bytes: Bytes,
}

/// Options for [`open`].
#[derive(Clone)]
pub struct LogOptions {
    /// Segment size in bytes. Must be a multiple of 4,096 between 16 KiB and 1 GiB, and may change across restarts. A
    /// record that is too large for this size gets a larger segment of its own.
    pub segment_bytes: u64,
    /// Maximum number of purged segments to keep for reuse. Any others are deleted.
    pub spare_segments_max: usize,
    /// The seed for the checksums. It must be a number that clients do not know, such as the node ID. Without a salt, a
    /// client could store a payload that looks like a valid frame, and mislead recovery when it scans for frames after
    /// an incomplete write.
    pub salt: u64,
    /// Called whenever work is queued for the flusher. Only callers that drive [`Flusher::step`] themselves need this
    /// callback, because [`Flusher::run`] wakes up automatically.
    pub notify: Option<WorkNotifier>,
}

impl LogOptions {
    /// Panics if an option is outside its documented range.
    fn validate(&self) {
        assert!(
            self.segment_bytes.is_multiple_of(SEGMENT_HEADER_BYTES)
                && (SEGMENT_BYTES_MIN..=SEGMENT_BYTES_MAX).contains(&self.segment_bytes),
            "segment_bytes must be a multiple of 4096 between 16 KiB and 1 GiB, but is {}",
            self.segment_bytes
        );
    }
}

impl Default for LogOptions {
    fn default() -> LogOptions {
        LogOptions {
            segment_bytes: 16 * 1024 * 1024,
            spare_segments_max: 2,
            salt: 0,
            notify: None,
        }
    }
}

impl fmt::Debug for LogOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogOptions")
            .field("segment_bytes", &self.segment_bytes)
            .field("spare_segments_max", &self.spare_segments_max)
            .finish_non_exhaustive()
    }
}

/// A callback that runs, with no lock held, after work has been queued. The simulator uses it to schedule
/// [`Flusher::step`].
pub type WorkNotifier = Arc<dyn Fn() + Send + Sync>;

/// A log error. It is cheap to clone, because a failed fsync is reported to every pending operation.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// An I/O error during [`open`] or a read. Completion callbacks receive [`Error::Failed`] instead.
    #[error("could not {operation} {file}")]
    Io {
        /// The operation that failed, e.g. `open`, `write` or `fsync`.
        operation: &'static str,
        /// The file name, from [`LogDisk::describe`].
        file: String,
        /// The underlying I/O error.
        source: Arc<io::Error>,
    },
    /// The log is closed. The operation had no effect.
    #[error("the log is closed")]
    Closed,
    /// A write or fsync has failed, either for this operation or for an earlier one. The operation may or may not have
    /// reached the disk. All further operations fail, and the process must exit (invariant D5).
    #[error("the Raft log is unusable after a failed write or fsync")]
    Failed {
        /// The failure that stopped the log.
        source: Arc<Error>,
    },
    /// Data that was fsynced fails its checksum, or a segment file is missing. The node must not start or keep running
    /// (invariant D7).
    #[error(
        "{file} is corrupt at offset {offset}: {found}; no files were modified; check the disk, then either restore \
         this file from a copy, or move the data directory to a safe place and rejoin the node with an empty one"
    )]
    Corrupt {
        /// The file name, from [`LogDisk::describe`].
        file: String,
        /// File offset of the first corrupt byte range.
        offset: u64,
        /// Description of the corruption.
        found: String,
    },
    /// The file was written by another program or by a newer Quorlite release.
    #[error("{file} has {what}; this release reads log format version {version_max} and older: {remedy}")]
    UnsupportedFormat {
        /// The file name, from [`LogDisk::describe`].
        file: String,
        /// The unrecognized magic number, version or record kind.
        what: String,
        /// The newest format version that this release can read.
        version_max: u32,
        /// Advice for the operator.
        remedy: &'static str,
    },
    /// The records are not contiguous with the log, or the log does not contain the given position. This is a bug in
    /// the caller. The log is unchanged.
    #[error("Raft log position is out of order: expected {expected}, got {found}")]
    OutOfOrder {
        /// The expected index or position.
        expected: String,
        /// The position that the caller passed.
        found: String,
    },
    /// The record or vote exceeds the format's size limit. The log is unchanged.
    #[error("Raft log record of {bytes} bytes exceeds the limit of {bytes_max} bytes")]
    TooLarge {
        /// Size of the record or vote in bytes.
        bytes: usize,
        /// Maximum size in bytes.
        bytes_max: usize,
    },
}

impl Error {
    /// Returns a `map_err` adapter that creates an [`Error::Io`] for `file`.
    pub(crate) fn io(operation: &'static str, file: String) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::Io {
            operation,
            file,
            source: Arc::new(source),
        }
    }
}

/// All log state other than the records. Each segment begins with a copy of this state, so that older segments can be
/// deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LogMetadata {
    /// The position of the last purged record. The log starts after this position.
    pub purged: Option<Position>,
    /// The position of the last record, or `purged` if the log is empty.
    pub last: Option<Position>,
    /// The last saved committed position.
    pub committed: Option<Position>,
    /// The last saved vote.
    pub vote: Option<Bytes>,
}
