//! The error type of this crate, with one variant for each case that callers handle differently.
//!
//! These errors abort an operation on the local node. The failure of a client's SQL statement is not represented here.
//! It is a regular result (`protocol::request::StatementResult`) that carries SQLite's code and message.

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::time::Duration;

use protocol::error::SqlError;
use rusqlite::{ErrorCode, ffi};

/// Maximum number of table names in an error message.
const TABLES_SHOWN_MAX: usize = 30;

/// An error that aborts a database operation on this node.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The VFS or SQLite's allocator reported a disk or memory failure, or another local operation failed and cannot be
    /// retried. The node stops applying entries (invariant D4).
    #[error("node failure: could not {what}: {message}")]
    NodeFailure {
        /// The operation that failed, as a verb phrase such as `sync db.sqlite-wal`.
        what: String,
        /// The message from the operating system, the allocator or SQLite.
        message: String,
    },
    /// The node has run out of disk space, memory or file descriptors, or is not permitted to create a temporary file.
    /// The operation can be retried once the resource is available.
    #[error("out of resources: could not {what}: {message}")]
    ResourceExhausted {
        /// The operation that failed, as a verb phrase.
        what: String,
        /// Describes the exhausted resource.
        message: String,
        /// Whether that resource is disk space.
        is_disk_full: bool,
    },
    /// The entry being applied, or a scan of the whole database, exceeds this node's memory limit.
    #[error("{0}")]
    OutOfMemory(String),
    /// Nested statements have used more stack than this node allows. The usage depends on the platform, so this error
    /// is treated like an out-of-memory error (invariant D4).
    #[error("stack depth limit exceeded; use fewer nested virtual tables or recursive function calls")]
    StackExhausted,
    /// The cluster uses extensions that this node does not have. The node pauses applying log entries until it is
    /// restarted with those extensions.
    #[error("this node is missing extensions that the cluster uses: {missing}")]
    MissingExtensions {
        /// The names of the missing extensions.
        missing: String,
    },
    /// This node has stopped trying to apply a log entry, because every attempt has crashed the process.
    #[error("applying the log entry has crashed this node {crashes} times")]
    EntryBlocked {
        /// Number of crashes that the entry has caused.
        crashes: u32,
    },
    /// A committed entry has another result on this node than the leader has logged. The entry has had no effect.
    #[error("entry {index} has another result on this node than on the leader that logged it")]
    DifferentResult {
        /// The log index of the entry.
        index: u64,
    },
    /// An earlier fsync of this file failed, and a failed fsync is never retried (invariant D5).
    #[error("could not sync {}: an earlier fsync of this file failed; restart the node", path.display())]
    Poisoned {
        /// The file whose fsync failed.
        path: PathBuf,
    },
    /// SQLite returned an error for an internal operation.
    #[error("could not {what}")]
    Sqlite {
        /// The operation that failed, as a verb phrase.
        what: &'static str,
        /// The error from SQLite.
        #[source]
        source: rusqlite::Error,
    },
    /// A file was not created by Quorlite, has an unsupported version, or is corrupt.
    #[error("{}: {reason}", path.display())]
    UnrecognizedFile {
        /// Path of the file.
        path: PathBuf,
        /// Describes the problem.
        reason: String,
    },
    /// The content of a file differs from what was written and fsynced. The database must not be opened (invariant D7).
    #[error("{} is corrupt at offset {offset}: {detail}", path.display())]
    CorruptFile {
        /// Path of the file.
        path: PathBuf,
        /// Byte offset in the file at which the corruption was detected.
        offset: u64,
        /// Describes the corruption.
        detail: String,
    },
    /// The database is inconsistent with the log or has corrupt pages, although the disk reported no error. The node
    /// must resync from another node.
    #[error("could not {what}: {message}")]
    CorruptDatabase {
        /// The operation that failed, as a verb phrase.
        what: String,
        /// Describes the corruption.
        message: String,
        /// How the corruption was found.
        evidence: CorruptionEvidence,
    },
    /// A write that is not in the log failed for a reason that other replicas might not reproduce, e.g. because SQLite
    /// reported corruption. The caller must roll back the transaction and fail the write. The node keeps running.
    #[error("{0}")]
    Unrepeatable(SqlError),
    /// A write that is not in the log has changed the schema, although its user must not. The caller must roll back the
    /// transaction and fail the write.
    #[error("permission denied: this user cannot change the schema")]
    SchemaChangeRejected,
    /// A write that is not in the log has exceeded the grants of its user. The caller must roll back the transaction and
    /// fail the write.
    #[error("permission denied: {0}")]
    TableAccessDenied(String),
    /// An I/O error outside SQLite.
    #[error("could not {what}")]
    Io {
        /// The operation that failed, as a verb phrase.
        what: String,
        /// The error from the operating system.
        #[source]
        source: io::Error,
    },
    /// No read connection or fork is available, because all of them are in use or there is not enough memory to open
    /// another.
    #[error("timed out waiting for a read connection")]
    Busy,
    /// No fork is available, because the copies of the schema in the open connections have used up their memory.
    #[error("not enough memory for another copy of the schema")]
    SchemaMemoryExhausted,
    /// A read transaction (snapshot) stayed open for longer than allowed (invariant D10).
    #[error("database snapshot was open for more than {age_max:?}")]
    SnapshotExpired {
        /// The maximum age of a snapshot.
        age_max: Duration,
    },
    /// A database received from another node does not match what that node sent (invariant D7).
    #[error("invalid database received from another node: {0}")]
    Transfer(String),
    /// A dump requested a table or view that does not exist.
    #[error("no such table: {missing}; {}", available_tables_hint(available))]
    NoSuchTable {
        /// The requested table or view.
        missing: String,
        /// The names of the existing tables and views.
        available: Vec<String>,
    },
    /// The file that a user wants to load is corrupt, is not a SQLite database, or cannot be replicated safely.
    #[error("invalid SQLite data: {0}")]
    InvalidDatabase(String),
    /// The database cannot be copied for the log archive, because a load is in progress. The load's chunks are stored
    /// outside the database, so the copy would be incomplete.
    #[error("cannot copy the database for the log archive while a load is in progress")]
    LoadInProgress,
    /// A table restore cannot create the copy with this name.
    #[error("{0} already exists; drop it, or choose another suffix")]
    CopyExists(String),
    /// The tables cannot be restored for this reason.
    #[error("{0}")]
    RestoreRefused(String),
    /// The selected entries cannot be undone for this reason.
    #[error("{0}")]
    UndoRefused(String),
    /// The operation was canceled because its client disconnected or the node is shutting down.
    #[error("interrupted")]
    Interrupted,
}

/// How a database was found to be corrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CorruptionEvidence {
    /// A page has failed its checksum.
    Checksum,
    /// The content is inconsistent, e.g. SQLite has reported `SQLITE_CORRUPT`. SQL can cause that on every node.
    Content,
}

impl Error {
    /// Returns [`Self::CorruptDatabase`] for inconsistent content. `what` completes the phrase "could not ...".
    pub fn corrupt_content(what: impl Into<String>, message: impl Into<String>) -> Self {
        Self::CorruptDatabase {
            what: what.into(),
            message: message.into(),
            evidence: CorruptionEvidence::Content,
        }
    }

    /// Returns [`Self::CorruptDatabase`] for a page that has failed its checksum.
    pub(crate) fn corrupt_page(what: impl Into<String>, message: String) -> Self {
        Self::CorruptDatabase {
            what: what.into(),
            message,
            evidence: CorruptionEvidence::Checksum,
        }
    }

    /// Returns a `map_err` closure that wraps a rusqlite error. `what` completes the phrase "could not ...".
    pub fn sqlite(what: &'static str) -> impl FnOnce(rusqlite::Error) -> Self {
        move |source| Self::Sqlite { what, source }
    }

    /// Returns a `map_err` closure that wraps an I/O error. `what` completes the phrase "could not ...".
    pub fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            what: what.into(),
            source,
        }
    }

    /// Returns whether a page has failed its checksum. Unlike the corruption that SQLite finds, that is never the
    /// result of a statement, so another node may well be able to run the statement.
    pub fn is_corrupt_page(&self) -> bool {
        matches!(self, Self::CorruptDatabase { evidence, .. } if *evidence == CorruptionEvidence::Checksum)
    }

    /// Returns whether the error indicates corrupt data on disk, in which case retrying does not help.
    pub fn is_corruption(&self) -> bool {
        match self {
            Self::UnrecognizedFile { .. } | Self::CorruptFile { .. } | Self::CorruptDatabase { .. } => true,
            Self::Sqlite { source, .. } => {
                let code = source.sqlite_error_code();
                matches!(code, Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase))
            }
            Self::NodeFailure { .. }
            | Self::ResourceExhausted { .. }
            | Self::OutOfMemory(_)
            | Self::StackExhausted
            | Self::MissingExtensions { .. }
            | Self::EntryBlocked { .. }
            | Self::DifferentResult { .. }
            | Self::Poisoned { .. }
            | Self::Unrepeatable(_)
            | Self::SchemaChangeRejected
            | Self::TableAccessDenied(_)
            | Self::Io { .. }
            | Self::Busy
            | Self::SchemaMemoryExhausted
            | Self::SnapshotExpired { .. }
            | Self::Transfer(_)
            | Self::NoSuchTable { .. }
            | Self::InvalidDatabase(_)
            | Self::LoadInProgress
            | Self::CopyExists(_)
            | Self::RestoreRefused(_)
            | Self::UndoRefused(_)
            | Self::Interrupted => false,
        }
    }

    /// Returns whether a retry may succeed once an operator or the node has fixed the cause: a resource is exhausted,
    /// an extension is missing, or the log entry is blocked after repeated crashes or a different result.
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::ResourceExhausted { .. }
            | Self::OutOfMemory(_)
            | Self::StackExhausted
            | Self::MissingExtensions { .. }
            | Self::EntryBlocked { .. }
            | Self::DifferentResult { .. } => true,
            Self::Io { source, .. } => is_resource_exhausted(source),
            Self::NodeFailure { .. }
            | Self::Poisoned { .. }
            | Self::Sqlite { .. }
            | Self::UnrecognizedFile { .. }
            | Self::CorruptFile { .. }
            | Self::CorruptDatabase { .. }
            | Self::Unrepeatable(_)
            | Self::SchemaChangeRejected
            | Self::TableAccessDenied(_)
            | Self::Busy
            | Self::SchemaMemoryExhausted
            | Self::SnapshotExpired { .. }
            | Self::Transfer(_)
            | Self::NoSuchTable { .. }
            | Self::InvalidDatabase(_)
            | Self::LoadInProgress
            | Self::CopyExists(_)
            | Self::RestoreRefused(_)
            | Self::UndoRefused(_)
            | Self::Interrupted => false,
        }
    }

    /// Returns whether the node has run out of disk space.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::ResourceExhausted { is_disk_full: true, .. })
            || matches!(self, Self::Io { source, .. } if is_disk_full(source))
    }

    /// Converts a retryable error into a node failure. Use this for a partially completed operation that cannot be
    /// retried.
    #[must_use]
    pub fn into_fatal(self) -> Self {
        if !self.is_retryable() {
            return self;
        }
        let cause = std::error::Error::source(&self).map_or_else(String::new, |cause| format!(": {cause}"));
        Self::NodeFailure {
            what: "finish an operation that cannot be retried".to_owned(),
            message: format!("{self}{cause}"),
        }
    }

    /// Returns whether the database, its `sqlite_quorlite` row or its WAL is unreadable although the disk reported no
    /// error.
    pub fn is_unreadable(&self) -> bool {
        match self {
            Self::Sqlite { source, .. } => self.is_corruption() || source.sqlite_error_code().is_none(),
            Self::CorruptFile { .. } | Self::CorruptDatabase { .. } => true,
            Self::UnrecognizedFile { .. }
            | Self::NodeFailure { .. }
            | Self::ResourceExhausted { .. }
            | Self::OutOfMemory(_)
            | Self::StackExhausted
            | Self::MissingExtensions { .. }
            | Self::EntryBlocked { .. }
            | Self::DifferentResult { .. }
            | Self::Poisoned { .. }
            | Self::Unrepeatable(_)
            | Self::SchemaChangeRejected
            | Self::TableAccessDenied(_)
            | Self::Io { .. }
            | Self::Busy
            | Self::SchemaMemoryExhausted
            | Self::SnapshotExpired { .. }
            | Self::Transfer(_)
            | Self::NoSuchTable { .. }
            | Self::InvalidDatabase(_)
            | Self::LoadInProgress
            | Self::CopyExists(_)
            | Self::RestoreRefused(_)
            | Self::UndoRefused(_)
            | Self::Interrupted => false,
        }
    }
}

impl From<common::state_file::Error> for Error {
    fn from(error: common::state_file::Error) -> Self {
        match error {
            common::state_file::Error::Corrupt { path, what: reason }
            | common::state_file::Error::UnsupportedVersion { path, what: reason } => {
                Self::UnrecognizedFile { path, reason }
            }
            common::state_file::Error::Io { what, source } => Self::Io { what, source },
            common::state_file::Error::Fsync { what, source } => Self::Io { what, source }.into_fatal(),
        }
    }
}

/// Lists up to [`TABLES_SHOWN_MAX`] existing tables as a hint for the user.
fn available_tables_hint(tables: &[String]) -> String {
    let more = match tables.len().saturating_sub(TABLES_SHOWN_MAX) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    match tables {
        [] => "the database has no tables".to_owned(),
        _ => format!(
            "available tables: {}{more}",
            tables[..tables.len().min(TABLES_SHOWN_MAX)].join(", ")
        ),
    }
}

/// Returns SQLite's error message as users see it, without a result code or position.
pub fn sqlite_message(error: &rusqlite::Error) -> String {
    match error {
        rusqlite::Error::SqliteFailure(_, Some(message)) => message.clone(),
        rusqlite::Error::SqliteFailure(code, None) => ffi::code_to_str(code.extended_code.get()).to_owned(),
        rusqlite::Error::SqlInputError { msg, .. } => msg.clone(),
        other => other.to_string(),
    }
}

/// Returns whether SQLite's result `code` reports corruption.
pub(crate) fn is_corruption_code(code: i32) -> bool {
    matches!(code & 0xff, ffi::SQLITE_CORRUPT | ffi::SQLITE_NOTADB)
}

/// Returns whether SQLite's result `code` is one that SQL text, a schema or a stored value causes, as opposed to the
/// node's files and locks. For example, a generated column fails with `SQLITE_TOOBIG` in any statement that reads it.
pub(crate) fn is_caused_by_sql(code: i32) -> bool {
    matches!(
        code & 0xff,
        ffi::SQLITE_ERROR | ffi::SQLITE_TOOBIG | ffi::SQLITE_CONSTRAINT | ffi::SQLITE_MISMATCH | ffi::SQLITE_RANGE
    )
}

/// Returns whether `error` means that disk space, memory or file descriptors ran out.
pub(crate) fn is_resource_exhausted(error: &io::Error) -> bool {
    is_disk_full(error) || matches!(error.raw_os_error(), Some(libc::ENOMEM | libc::EMFILE | libc::ENFILE))
}

pub(crate) fn is_disk_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}
