//! Lists the errors of the store: one variant for each case that a caller handles differently.

use std::io;
use std::path::PathBuf;

use crate::member::Peer;

/// An error of the store.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This node does not lead. The request was certainly not appended.
    #[error("not leader")]
    NotLeader {
        /// The leader, if it is known.
        leader: Option<Peer>,
    },
    /// Leadership was lost after the append: the outcome is unknown.
    #[error("leadership lost while committing log")]
    LeadershipLost,
    /// The request was appended, but not applied in time: the outcome is unknown.
    #[error("timed out waiting for the entry to be applied")]
    Unconfirmed,
    /// The request was certainly not appended in time.
    #[error("timed out enqueuing operation")]
    Enqueue,
    /// Leadership is being handed over. The request was certainly not appended.
    #[error("leadership transfer in progress")]
    Transferring,
    /// The node has more work than it may queue. The request was certainly not appended.
    #[error("overloaded: {0}")]
    Overloaded(&'static str),
    /// The disk is nearly full. The request was certainly not appended.
    #[error("disk nearly full: {free} bytes free, writes are refused below {watermark}; free some space")]
    DiskFull {
        /// Number of free bytes.
        free: u64,
        /// Number of free bytes below which writes are refused.
        watermark: u64,
    },
    /// Apply waits for free space. The request was certainly not appended.
    #[error("{0}")]
    Waiting(String),
    /// This node's database differs from a majority's, or is damaged. The node serves nothing until the database is
    /// replaced.
    #[error("this node is in quarantine and serves nothing until it is re-seeded: {0}")]
    Quarantined(String),
    /// This node went into quarantine before it could answer; the outcome of the write is unknown.
    #[error(
        "this node went into quarantine before it could answer; the write may or may not take effect, on the others: {0}"
    )]
    Overtaken(String),
    /// The node is not open yet.
    #[error("store not open")]
    NotOpen,
    /// The node has not yet applied all entries that were committed when it started.
    #[error("store not ready")]
    NotReady,
    /// The data is older than the read allows.
    #[error("stale read")]
    Stale,
    /// The index that a read waited for was not applied in time.
    #[error("index {index}: timeout waiting for fsm")]
    ReadTimeout {
        /// The index.
        index: u64,
    },
    /// A read could not confirm leadership with a majority.
    #[error("failed to verify leader: {0}")]
    Unverified(String),
    /// A membership change was refused.
    #[error("{0}")]
    Membership(String),
    /// No node has this name.
    #[error("node not found in cluster")]
    UnknownNode,
    /// The target of a transfer already leads.
    #[error("cannot step down to the current Leader")]
    AlreadyLeader,
    /// There is no other node to hand leadership to.
    #[error("cannot find peer")]
    NoPeer,
    /// The request is too large for one log entry.
    #[error("request of {bytes} bytes is too large: the limit is {limit}; split it into several")]
    TooLarge {
        /// Size of the request: its encoding, and some bytes for each statement and parameter.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// The entry cannot be skipped.
    #[error("entry {index} {what}: only one that is committed and still waits, or runs, can be skipped")]
    Unskippable {
        /// Index of the entry.
        index: u64,
        /// The reason why the entry cannot be skipped.
        what: &'static str,
    },
    /// The entry that is to be skipped may have taken effect.
    #[error(
        "entry {index} may have taken effect, and whoever sent it may have been told so: {}. Let it run, or skip it all the \
         same, with force: /quorlite/skip?index={index}&force",
        voters.join(", ")
    )]
    Doubtful {
        /// Index of the entry.
        index: u64,
        /// Voters that have applied the entry or do not answer, each with the reason.
        voters: Vec<String>,
    },
    /// The entry that is to be tried again is not held.
    #[error("entry {index} is not held by this node: /status tells what waits as store.raft.apply_waits_for")]
    NotHeld {
        /// Index of the entry.
        index: u64,
    },
    /// A transaction's first write came after another client had changed what the transaction has read. Nothing of it took
    /// effect, and it is over.
    #[error(
        "database is locked: other clients have changed what this transaction has read; run it again from its BEGIN"
    )]
    TransactionConflict,
    /// The transaction is over, for this reason.
    #[error("transaction aborted: {0}")]
    TransactionAborted(String),
    /// A transaction's turn to write did not come in time. Nothing of it took effect, and it is over.
    #[error("database is locked: another transaction has its turn to write; try again")]
    TransactionBusy,
    /// The data directory is used by another process.
    #[error("data directory {0} is used by another process: stop it, or choose another directory")]
    Locked(PathBuf),
    /// The data directory contains something that this release cannot or must not touch.
    #[error("data directory {path}: {what}")]
    Foreign {
        /// The path.
        path: PathBuf,
        /// The problem that was found, and how to resolve it.
        what: String,
    },
    /// The node has stopped, or stopped itself to protect data; the outcome of a write is unknown.
    #[error("node stopped: {0}")]
    Stopped(String),
    /// The archive does not lead to the requested state.
    #[error("{0}")]
    Archive(String),
    /// A file operation failed.
    #[error("{what}")]
    Io {
        /// Operation and object.
        what: String,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The log failed.
    #[error("log")]
    Log(#[from] log::Error),
    /// SQLite failed as part of the node; the failure is not the result of a statement (D4).
    #[error("database")]
    Sqlite(#[from] sqlite::Error),
}

impl Error {
    /// Returns what is known about the effect of a write that failed with this error.
    pub fn outcome(&self) -> WriteOutcome {
        match self {
            Self::NotLeader { .. }
            | Self::Enqueue
            | Self::Transferring
            | Self::Overloaded(_)
            | Self::DiskFull { .. }
            | Self::Waiting(_)
            | Self::NotOpen
            | Self::Quarantined(_)
            | Self::Unverified(_)
            | Self::NotReady => WriteOutcome::NotAppended,
            Self::LeadershipLost
            | Self::Unconfirmed
            | Self::Overtaken(_)
            | Self::Stopped(_)
            | Self::Io { .. }
            | Self::Log(_)
            | Self::Sqlite(_) => WriteOutcome::Unknown,
            Self::Stale
            | Self::ReadTimeout { .. }
            | Self::Membership(_)
            | Self::UnknownNode
            | Self::AlreadyLeader
            | Self::NoPeer
            | Self::TooLarge { .. }
            | Self::Unskippable { .. }
            | Self::Doubtful { .. }
            | Self::NotHeld { .. }
            | Self::TransactionConflict
            | Self::TransactionAborted(_)
            | Self::TransactionBusy
            | Self::Locked(_)
            | Self::Archive(_)
            | Self::Foreign { .. } => WriteOutcome::Refused,
        }
    }
}

/// The effect of a write that failed, as far as it is known (D9).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The write was not appended, and may be tried again.
    NotAppended,
    /// The write may or may not have taken effect.
    Unknown,
    /// The write was not appended, and would fail again unless it is changed.
    Refused,
}

impl From<statefile::Error> for Error {
    fn from(error: statefile::Error) -> Self {
        match error {
            statefile::Error::Damaged { path, what } | statefile::Error::Newer { path, what } => {
                Self::Foreign { path, what }
            }
            statefile::Error::Io { what, source } => Self::Io { what, source },
        }
    }
}

/// Returns an error and its sources on one line.
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    text
}
