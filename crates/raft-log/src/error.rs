//! The log's errors.

use std::io;
use std::sync::Arc;

/// The remedies for [`Error::Corrupt`]. The log does not know whether its node has peers, so this covers both cases.
pub const CORRUPT_LOG_HINT: &str = "check the disk, then either restore this file from a copy, or move the data \
     directory to a safe place and rejoin the node with an empty one; if this node is the only voter, keep its \
     database instead: move only the `log` directory to a safe place and start the node, which loses any entries that \
     the database has not applied (see docs/operations/disaster-recovery.md)";

/// A log error. It is cheap to clone, because a failed fsync is reported to every pending operation.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// An I/O error during [`open`](crate::open) or a read. Completion callbacks receive [`Error::Failed`] instead.
    #[error("could not {operation} {file}")]
    Io {
        /// The operation that failed, e.g. `open`, `write` or `fsync`.
        operation: &'static str,
        /// The file name, from [`LogDisk::describe`](crate::LogDisk::describe).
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
    #[error("{file} is corrupt at offset {offset}: {found}; no files were modified; {CORRUPT_LOG_HINT}")]
    Corrupt {
        /// The file name, from [`LogDisk::describe`](crate::LogDisk::describe).
        file: String,
        /// File offset of the first corrupt byte range.
        offset: u64,
        /// Description of the corruption.
        found: String,
    },
    /// The file was written by another program or by a newer Quorlite release.
    #[error("{file} has {what}; this release reads log format version {version_max} and older: {remedy}")]
    UnsupportedFormat {
        /// The file name, from [`LogDisk::describe`](crate::LogDisk::describe).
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
