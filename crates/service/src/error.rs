//! Defines the error of operations, with a kind for each case that a front end handles differently.
//!
//! Errors are sent between nodes as they are, so that a client gets the same error from each node.

use std::fmt;

use store::error::{WriteOutcome, chain};

#[cfg(test)]
mod tests;

/// The code of replies to a write that may or may not have taken effect.
pub const OUTCOME_UNKNOWN: &str = "outcome_unknown";

/// The code of replies to a write that has certainly not taken effect.
pub const NOT_APPENDED: &str = "not_appended";

/// The reason why an operation has no result.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Error {
    /// The kind; an unknown one of a later release counts as [`FailureKind::Unknown`].
    #[prost(enumeration = "FailureKind", tag = "1")]
    pub kind: i32,
    /// The text for the user; the cause if the leader cannot be reached.
    #[prost(string, tag = "2")]
    pub message: String,
    /// The address of the leader that cannot be reached, or the URL of the leader's API for a redirected caller.
    #[prost(string, tag = "3")]
    pub address: String,
}

/// The kinds of an [`Error`], with their numbers in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum FailureKind {
    /// The operation may or may not have taken effect.
    Unknown = 0,
    /// The operation was certainly not appended to the log, and may be tried again.
    NotAppended = 1,
    /// The operation was refused, and would be refused again.
    Refused = 2,
    /// The node has too much to do, or serves nothing now. Certain: nothing was done.
    Busy = 3,
    /// The disk of the leader is nearly full. Certain: nothing was done.
    DiskFull = 4,
    /// The node has not yet applied what it knew to be committed.
    NotReady = 5,
    /// The operation does not fit the state in which the node or the entry is.
    Conflict = 6,
    /// The request is longer than allowed.
    TooLarge = 7,
    /// The file that was given is no database for this node.
    Unfit = 8,
    /// The result cannot be returned.
    Failed = 9,
    /// The caller may not do this.
    Unauthorized = 10,
    /// The operation names a table that does not exist.
    NoTable = 11,
    /// The store is not open yet.
    NotOpen = 12,
    /// No leader is known. Certain: nothing was done.
    NoLeader = 13,
    /// The caller asked to be redirected, but no leader or no URL of its API is known. Certain: nothing was done.
    NoRedirect = 14,
    /// Another node leads, and its API is at [`Error::address`]. Certain: nothing was done.
    Redirect = 15,
    /// The leader at [`Error::address`] cannot be reached. Certain: nothing was done.
    Unreachable = 16,
    /// Other clients have changed what a transaction has read or written. Nothing of it took effect: run it again.
    TransactionConflict = 17,
    /// A transaction is over without a COMMIT. Nothing of it took effect.
    TransactionAborted = 18,
    /// A statement or a ROLLBACK came after the COMMIT of its transaction, which has taken effect.
    TransactionCommitted = 19,
}

impl Error {
    /// Creates an error with the text for the user.
    pub fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        Self {
            kind: kind.into(),
            message: message.into(),
            address: String::new(),
        }
    }

    /// Returns the outcome of the operation that failed with this error, as far as it is known.
    pub fn outcome(&self) -> WriteOutcome {
        match self.kind() {
            FailureKind::NoLeader
            | FailureKind::NoRedirect
            | FailureKind::Redirect
            | FailureKind::Unreachable
            | FailureKind::NotOpen
            | FailureKind::NotReady
            | FailureKind::Busy
            | FailureKind::DiskFull
            | FailureKind::NotAppended => WriteOutcome::NotAppended,
            FailureKind::Unknown => WriteOutcome::Unknown,
            FailureKind::Refused
            | FailureKind::Conflict
            | FailureKind::TooLarge
            | FailureKind::NoTable
            | FailureKind::Unfit
            | FailureKind::Failed
            | FailureKind::Unauthorized
            | FailureKind::TransactionConflict
            | FailureKind::TransactionAborted
            | FailureKind::TransactionCommitted => WriteOutcome::Refused,
        }
    }

    /// Returns the error of an operation whose first try ended with `unknown`, and whose next try ended with this
    /// error.
    pub(crate) fn after_unknown(self, unknown: &Self) -> Self {
        match self.outcome() {
            WriteOutcome::Unknown => self,
            WriteOutcome::NotAppended | WriteOutcome::Refused => {
                Self::new(FailureKind::Unknown, format!("{unknown}; the next try failed: {self}"))
            }
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind() {
            FailureKind::Redirect => write!(f, "the leader is at {}", self.address),
            FailureKind::Unreachable => write!(f, "cannot reach leader at {}: {}", self.address, self.message),
            _ => f.write_str(&self.message),
        }
    }
}

impl std::error::Error for Error {}

/// Creates an error with the usual text of its kind.
impl From<FailureKind> for Error {
    fn from(kind: FailureKind) -> Self {
        let message = match kind {
            FailureKind::NoLeader | FailureKind::NoRedirect => "leader not found",
            FailureKind::NotOpen => "store not open",
            FailureKind::NotReady => "store not ready",
            _ => "the operation failed",
        };
        Self::new(kind, message)
    }
}

impl From<store::Error> for Error {
    fn from(error: store::Error) -> Self {
        use store::Error as E;
        let text = chain(&error);
        let kind = match &error {
            E::NotLeader { .. } => return FailureKind::NoLeader.into(),
            E::NotOpen => FailureKind::NotOpen,
            E::NotReady => FailureKind::NotReady,
            E::Overloaded(_) | E::Quarantined(_) | E::Unverified(_) => FailureKind::Busy,
            E::DiskFull { .. } | E::Waiting(_) => FailureKind::DiskFull,
            E::TooLarge { .. } => FailureKind::TooLarge,
            E::TransactionConflict | E::TransactionBusy => FailureKind::TransactionConflict,
            E::TransactionAborted(_) => FailureKind::TransactionAborted,
            E::Unskippable { .. } | E::Doubtful { .. } | E::NotHeld { .. } => FailureKind::Conflict,
            E::Sqlite(missing @ sqlite::Error::NoTable { .. }) => {
                return Self::new(FailureKind::NoTable, missing.to_string());
            }
            E::Sqlite(unfit @ sqlite::Error::Unfit(_)) => return Self::new(FailureKind::Unfit, unfit.to_string()),
            error => match error.outcome() {
                WriteOutcome::NotAppended => FailureKind::NotAppended,
                WriteOutcome::Unknown => FailureKind::Unknown,
                WriteOutcome::Refused => FailureKind::Refused,
            },
        };
        Self::new(kind, text)
    }
}
