//! The error type for client operations. It has a kind for each case that front ends, such as the HTTP API, handle
//! differently.
//!
//! When a node forwards an operation, the node that runs it returns any error in this same form. A client therefore
//! gets the same error from the operation whichever node it contacts.

use std::fmt;

use protocol::error::{SQLITE_AUTH, SQLITE_CORRUPT, SQLITE_FULL, SQLITE_INTERRUPT, SQLITE_TOOBIG, SqlError};
use store::error::{DiscardedWrite, TransactionError, TransactionLimit, WriteOutcome, error_chain};
use store::member::Peer;

#[cfg(test)]
mod tests;

/// Error code for a write that may or may not have taken effect.
pub const OUTCOME_UNKNOWN: &str = "outcome_unknown";

/// Error code for a write that definitely did not take effect.
pub const NOT_APPENDED: &str = "not_appended";

/// The error returned by a failed operation.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Error {
    /// The error kind. An unrecognized kind from a newer release is treated as [`FailureKind::Unknown`].
    #[prost(enumeration = "FailureKind", tag = "1")]
    pub kind: i32,
    /// Human-readable message. For [`FailureKind::Unreachable`], this is the message of the underlying connection
    /// error.
    #[prost(string, tag = "2")]
    pub message: String,
    /// For [`FailureKind::Unreachable`], the leader's inter-node address. For [`FailureKind::Redirect`], the leader's
    /// API URL. Empty for all other kinds.
    #[prost(string, tag = "3")]
    pub address: String,
    /// SQLite's extended result code if the failure is a SQL error, a full disk, a forbidden schema change, or a limit
    /// that has ended a transaction; otherwise 0.
    #[prost(int32, tag = "4")]
    pub sqlite_code: i32,
    /// Whether the outcome is unknown because the leader has lost its leadership, e.g. in a network partition. No node
    /// has crashed, and the outcome must be determined on another node.
    #[prost(bool, tag = "5")]
    pub is_leadership_lost: bool,
    /// [`SqlError::has_position`], if the failure is a SQL error.
    #[prost(bool, tag = "6")]
    pub has_sql_position: bool,
}

/// The kind of an [`Error`]. The discriminants are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum FailureKind {
    /// The operation may or may not have taken effect.
    Unknown = 0,
    /// The operation was definitely not appended to the log and may be retried.
    NotAppended = 1,
    /// The operation was rejected, and a retry would be rejected too.
    Rejected = 2,
    /// The node is overloaded or temporarily not serving requests. The operation had no effect.
    Busy = 3,
    /// The leader's disk is nearly full. The operation had no effect.
    DiskFull = 4,
    /// The node is still catching up: it has not yet applied all entries that it knows to be committed.
    NotReady = 5,
    /// The operation is not possible in the current state, e.g. a resync on the only voter.
    Conflict = 6,
    /// The request exceeds a size limit.
    TooLarge = 7,
    /// The uploaded file is not a database that this node can use.
    InvalidDatabase = 8,
    /// The operation could not produce its response, e.g. because a result could not be encoded.
    Failed = 9,
    /// The caller is not authorized.
    Unauthorized = 10,
    /// The operation refers to a table that does not exist.
    NoSuchTable = 11,
    /// The store is not open yet.
    NotOpen = 12,
    /// No leader is known. The operation had no effect.
    NoLeader = 13,
    /// The caller requested a redirect, but the leader or its API URL is unknown. The operation had no effect.
    NoRedirect = 14,
    /// Another node is the leader, and its API URL is in [`Error::address`]. The operation had no effect.
    Redirect = 15,
    /// The leader at [`Error::address`] is unreachable. The operation had no effect.
    Unreachable = 16,
    /// Another client changed data that the transaction read or wrote. The transaction had no effect and can be
    /// retried.
    TransactionConflict = 17,
    /// The transaction ended without committing and had no effect. If [`Error::sqlite_code`] is set, it exceeded a limit,
    /// and would fail again if it were repeated unchanged.
    TransactionAborted = 18,
    /// A statement or ROLLBACK arrived after its transaction had committed.
    TransactionCommitted = 19,
    /// The write exceeded its execution timeout on the leader, and had no effect.
    WriteTimeout = 20,
    /// The leader discarded the write, because the write was canceled, found corruption, crashes the server, or is a
    /// forbidden schema change. The write had no effect.
    WriteDiscarded = 21,
    /// The write ran out of memory or disk space on the leader, and had no effect.
    WriteOutOfResources = 22,
    /// The write exceeded the leader's memory limit for one write, and had no effect.
    WriteExceedsMemoryLimit = 23,
    /// Like [`Self::TransactionAborted`], but the cause is the failure of a node or a connection, or a leader change.
    /// A driver can replay the transaction.
    TransactionLost = 24,
    /// The node is shutting down, and begins no new transaction. The operation had no effect.
    Stopping = 25,
    /// An operator has paused writes. The operation had no effect.
    WritesPaused = 26,
    /// The operation refers to a node that is not a member.
    NoSuchNode = 27,
}

impl Error {
    /// Creates an error with a human-readable message.
    pub fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        Self {
            kind: kind.into(),
            message: message.into(),
            ..Self::default()
        }
    }

    /// Returns the error for a COMMIT whose outcome could not be determined because of `cause`.
    pub fn unknown_commit(cause: &Self) -> Self {
        let text =
            format!("the outcome of this COMMIT is not known yet ({cause}); retry the COMMIT to learn its outcome");
        Self {
            is_leadership_lost: cause.is_leadership_lost,
            ..Self::new(FailureKind::Unknown, text)
        }
    }

    /// Returns whether a limit has ended the transaction, e.g. a full disk, so that a retry would fail too.
    pub fn is_transaction_over_limit(&self) -> bool {
        self.kind() == FailureKind::TransactionAborted && self.sqlite_code != 0
    }

    /// Returns what is known about whether the failed operation took effect.
    pub fn outcome(&self) -> WriteOutcome {
        match self.kind() {
            FailureKind::NoLeader
            | FailureKind::NoRedirect
            | FailureKind::Redirect
            | FailureKind::Unreachable
            | FailureKind::NotOpen
            | FailureKind::NotReady
            | FailureKind::Busy
            | FailureKind::Stopping
            | FailureKind::WritesPaused
            | FailureKind::DiskFull
            | FailureKind::NotAppended => WriteOutcome::NotAppended,
            FailureKind::Unknown => WriteOutcome::Unknown,
            FailureKind::Rejected
            | FailureKind::Conflict
            | FailureKind::TooLarge
            | FailureKind::WriteTimeout
            | FailureKind::WriteDiscarded
            | FailureKind::WriteOutOfResources
            | FailureKind::WriteExceedsMemoryLimit
            | FailureKind::NoSuchTable
            | FailureKind::NoSuchNode
            | FailureKind::InvalidDatabase
            | FailureKind::Failed
            | FailureKind::Unauthorized
            | FailureKind::TransactionConflict
            | FailureKind::TransactionAborted
            | FailureKind::TransactionLost
            | FailureKind::TransactionCommitted => WriteOutcome::Rejected,
        }
    }

    /// Returns whether the leader discarded the write instead of proposing it.
    pub(crate) fn is_discarded_write(&self) -> bool {
        matches!(
            self.kind(),
            FailureKind::WriteTimeout
                | FailureKind::WriteDiscarded
                | FailureKind::WriteOutOfResources
                | FailureKind::WriteExceedsMemoryLimit
        )
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind() {
            FailureKind::Redirect => write!(f, "the leader is at {}", self.address),
            FailureKind::Unreachable => write!(f, "could not reach leader at {}: {}", self.address, self.message),
            _ => f.write_str(&self.message),
        }
    }
}

impl std::error::Error for Error {}

/// Converts a SQL error into a [`FailureKind::Rejected`] error that keeps SQLite's message and result code.
impl From<SqlError> for Error {
    fn from(error: SqlError) -> Self {
        Self {
            sqlite_code: error.code,
            has_sql_position: error.has_position,
            ..Self::new(FailureKind::Rejected, error.message)
        }
    }
}

impl From<FailureKind> for Error {
    fn from(kind: FailureKind) -> Self {
        let message = match kind {
            FailureKind::NoLeader | FailureKind::NoRedirect => "leader not found",
            FailureKind::NotOpen => "store not open",
            FailureKind::NotReady => "store not ready",
            _ => "operation failed",
        };
        Self::new(kind, message)
    }
}

impl From<store::Error> for Error {
    fn from(error: store::Error) -> Self {
        use store::Error as E;
        let message = error_chain(&error);
        let kind = match &error {
            E::NotLeader { .. } => return FailureKind::NoLeader.into(),
            E::WritesPaused => FailureKind::WritesPaused,
            E::NotReady => FailureKind::NotReady,
            E::Membership(store::error::MembershipError::UnknownNode) => FailureKind::NoSuchNode,
            E::Overloaded(_)
            | E::Restoring
            | E::Blocked { .. }
            | E::QuorumBlocked
            | E::Quarantined(_)
            | E::LeaderUnverified(_) => FailureKind::Busy,
            E::DiskFull { .. } | E::ApplyOutOfDiskSpace(_) => FailureKind::DiskFull,
            E::TooLarge { .. } => FailureKind::TooLarge,
            E::Transaction(TransactionError::Conflict | TransactionError::Busy) => FailureKind::TransactionConflict,
            E::Transaction(TransactionError::Aborted(_) | TransactionError::ExceedsLimit { .. }) => {
                FailureKind::TransactionAborted
            }
            E::Transaction(TransactionError::Lost(_)) => FailureKind::TransactionLost,
            E::Discarded(DiscardedWrite::Timeout) => FailureKind::WriteTimeout,
            E::Discarded(DiscardedWrite::ExceedsMemoryLimit(_)) => FailureKind::WriteExceedsMemoryLimit,
            E::Discarded(DiscardedWrite::OutOfResources(_) | DiscardedWrite::OutOfDiskSpace(_)) => {
                FailureKind::WriteOutOfResources
            }
            E::Discarded(_) => FailureKind::WriteDiscarded,
            E::Sqlite(missing @ sqlite::Error::NoSuchTable { .. }) => {
                return Self::new(FailureKind::NoSuchTable, missing.to_string());
            }
            E::Sqlite(refusal @ (sqlite::Error::CopyExists(_) | sqlite::Error::RestoreRefused(_))) => {
                return Self::new(FailureKind::Rejected, refusal.to_string());
            }
            E::Sqlite(invalid @ sqlite::Error::InvalidDatabase(_)) => {
                return Self::new(FailureKind::InvalidDatabase, invalid.to_string());
            }
            error => match error.outcome() {
                WriteOutcome::NotAppended => FailureKind::NotAppended,
                WriteOutcome::Unknown => FailureKind::Unknown,
                WriteOutcome::Rejected => FailureKind::Rejected,
            },
        };
        Self {
            sqlite_code: find_sqlite_code(&error),
            is_leadership_lost: matches!(error, E::LeadershipLost),
            ..Self::new(kind, message)
        }
    }
}

/// Returns [`Error::sqlite_code`] for `error`. A transaction reports the same code as a write that exceeds the same limit.
fn find_sqlite_code(error: &store::Error) -> i32 {
    use store::Error as E;
    match error {
        E::DiskFull { .. } | E::ApplyOutOfDiskSpace(_) | E::Discarded(DiscardedWrite::OutOfDiskSpace(_)) => SQLITE_FULL,
        E::Transaction(TransactionError::ExceedsLimit { limit, .. }) => match limit {
            TransactionLimit::DiskSpace => SQLITE_FULL,
            TransactionLimit::Memory => SQLITE_INTERRUPT,
            TransactionLimit::Size => SQLITE_TOOBIG,
            TransactionLimit::SchemaChanges => SQLITE_AUTH,
        },
        E::Discarded(DiscardedWrite::ChangesSchema | DiscardedWrite::Denied(_)) => SQLITE_AUTH,
        E::Discarded(DiscardedWrite::CorruptPage(_)) => SQLITE_CORRUPT,
        _ => 0,
    }
}

/// Why an operation did not complete on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RouteError {
    /// Another node is the leader, or no leader is known. The operation had no effect here.
    NotLeader(Option<Peer>),
    /// A leadership transfer is in progress, so a leader will be known soon. The operation had no effect here.
    Transferring,
    /// The operation failed.
    Failed(Error),
}

impl From<store::Error> for RouteError {
    fn from(error: store::Error) -> Self {
        match error {
            store::Error::NotLeader { leader } => Self::NotLeader(leader),
            store::Error::TransferInProgress => Self::Transferring,
            error => Self::Failed(error.into()),
        }
    }
}

/// Converts a routing error into the error that the client receives, for use when the operation cannot be sent to
/// another node.
impl From<RouteError> for Error {
    fn from(error: RouteError) -> Self {
        match error {
            RouteError::NotLeader(_) | RouteError::Transferring => FailureKind::NoLeader.into(),
            RouteError::Failed(error) => error,
        }
    }
}

impl From<Error> for RouteError {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}
