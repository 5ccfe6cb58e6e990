//! The store's error type, and what each error implies about the outcome of a write (invariant D9).

use std::io;
use std::path::PathBuf;

use crate::member::Peer;

/// An error returned by the store. If a write fails with one of these errors, [`Error::outcome`] reports whether the
/// write may have taken effect.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This node is not the leader. The request was definitely not appended.
    #[error("not leader")]
    NotLeader {
        /// The current leader, if known.
        leader: Option<Peer>,
    },
    /// This node lost leadership after appending the request. The outcome is unknown.
    #[error("leadership lost while committing log")]
    LeadershipLost,
    /// The request was appended but not applied before the timeout. The outcome is unknown.
    #[error("timed out waiting for the entry to be applied")]
    ApplyTimeout,
    /// The request timed out before it could be queued. It was definitely not appended.
    #[error("timed out enqueuing operation")]
    EnqueueTimeout,
    /// A leadership transfer is in progress. The request was definitely not appended.
    #[error("leadership transfer in progress")]
    TransferInProgress,
    /// One of the node's queues is full. The request was definitely not appended.
    #[error("overloaded: {0}")]
    Overloaded(&'static str),
    /// A restore from backup is pending, and would overwrite the write or be skipped because of it. The request was
    /// definitely not appended.
    #[error("the database is being restored from a backup")]
    Restoring,
    /// An operator has paused writes, or is about to. The request was definitely not appended.
    #[error("writes are paused; try again later, or resume them with `quorlite settings set writes=on`")]
    WritesPaused,
    /// The disk is nearly full. The request was definitely not appended.
    #[error("disk nearly full: {free} bytes free, but this write requires at least {watermark}; free some disk space")]
    DiskFull {
        /// Free disk space, in bytes.
        free: u64,
        /// Minimum free disk space for accepting writes, in bytes.
        watermark: u64,
    },
    /// This node has paused applying log entries, e.g. until memory is available. The request was definitely not
    /// appended.
    #[error("{0}")]
    ApplyPaused(String),
    /// Like [`Self::ApplyPaused`], if the cause is a full disk.
    #[error("{0}")]
    ApplyOutOfDiskSpace(String),
    /// This node cannot apply a committed entry, so its database is out of date until it has resynced.
    #[error("this node cannot apply entry {index}, and serves only reads at level none until it is past that entry")]
    Blocked {
        /// The log index of the entry.
        index: u64,
    },
    /// The quorum includes a voter that cannot apply its log, so too few databases would have the write. The request was
    /// definitely not appended.
    #[error(
        "writes are rejected until a quorum of voters has applied the log, because a voter is blocked on a log entry; \
         try again later, or run `quorlite doctor` for the next step"
    )]
    QuorumBlocked,
    /// This node's database is corrupt, or an operator has requested a resync. The node serves no requests until it has
    /// resynced.
    #[error("this node is in quarantine and serves no requests until it has resynced: {0}")]
    Quarantined(String),
    /// This node entered quarantine after appending the write but before responding. The outcome is unknown.
    #[error(
        "this node entered quarantine before it could respond; the write may or may not take effect on the other \
         nodes: {0}"
    )]
    QuarantinedDuringWrite(String),
    /// The log was not purged, because a restart needs it to replace a corrupt WAL frame.
    #[error(
        "the WAL is corrupt, and only the Raft log can repair it; export the readable tables, and then restart the node"
    )]
    CorruptWal,
    /// The node has not yet applied all entries that were committed when it started.
    #[error("store not ready")]
    NotReady,
    /// The local data is older than the read's freshness bound allows.
    #[error("stale read")]
    StaleRead,
    /// A read timed out waiting for an entry to be applied. The message matches rqlite's, because clients may depend on
    /// it. "fsm" is rqlite's term for the state machine.
    #[error("index {index}: timeout waiting for fsm")]
    ReadTimeout {
        /// The log index that the read waited for.
        index: u64,
    },
    /// A read could not confirm leadership with a quorum.
    #[error("failed to verify leader: {0}")]
    LeaderUnverified(String),
    /// A membership change or a leadership transfer was rejected.
    #[error(transparent)]
    Membership(MembershipError),
    /// The request is too large for one log entry.
    #[error("request of {bytes} bytes is too large: the limit is {limit} bytes; split it into smaller requests")]
    TooLarge {
        /// Size of the request: its encoded length plus an overhead per statement and parameter.
        bytes: usize,
        /// Maximum request size, in bytes.
        limit: usize,
    },
    /// The leader discarded the write instead of proposing it, because of the write itself.
    #[error(transparent)]
    Discarded(DiscardedWrite),
    /// An interactive transaction has ended without effect, or a write did not get the write lock.
    #[error(transparent)]
    Transaction(TransactionError),
    /// The node cannot use its data directory.
    #[error(transparent)]
    DataDir(DataDirError),
    /// The node was shut down, or stopped itself to protect data. The outcome of a write is unknown.
    #[error("node stopped: {0}")]
    Stopped(String),
    /// The requested state cannot be stored in the log archive, or restored from it.
    #[error("{0}")]
    Archive(String),
    /// A replay of the log archive does not match the hash that the cluster recorded at this log index.
    #[error("replaying the entries up to {0} produced different content from what the cluster had at that index")]
    ArchiveMismatch(u64),
    /// A file operation failed.
    #[error("{what}")]
    Io {
        /// The operation that failed, and its object.
        what: String,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// The Raft log failed.
    #[error("log")]
    Log(#[from] raft_log::Error),
    /// SQLite failed for a reason that is local to this node, such as a disk error. Such a failure is never recorded as
    /// a statement's result (invariant D4).
    #[error("database")]
    Sqlite(#[from] sqlite::Error),
}

impl Error {
    /// Returns a function that wraps an I/O error with the context `what`, e.g. "could not read the membership".
    pub(crate) fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            what: what.into(),
            source,
        }
    }

    /// Returns whether a write was rejected or discarded for lack of disk space.
    pub fn is_disk_full(&self) -> bool {
        matches!(
            self,
            Self::DiskFull { .. } | Self::Discarded(DiscardedWrite::OutOfDiskSpace(_))
        )
    }

    /// Returns what is known about the outcome of a write that failed with this error.
    pub fn outcome(&self) -> WriteOutcome {
        match self {
            Self::NotLeader { .. }
            | Self::EnqueueTimeout
            | Self::TransferInProgress
            | Self::Overloaded(_)
            | Self::Restoring
            | Self::WritesPaused
            | Self::DiskFull { .. }
            | Self::ApplyPaused(_)
            | Self::ApplyOutOfDiskSpace(_)
            | Self::Blocked { .. }
            | Self::QuorumBlocked
            | Self::Quarantined(_)
            | Self::LeaderUnverified(_)
            | Self::NotReady => WriteOutcome::NotAppended,
            Self::LeadershipLost
            | Self::ApplyTimeout
            | Self::QuarantinedDuringWrite(_)
            | Self::Stopped(_)
            | Self::Io { .. }
            | Self::Log(_)
            | Self::Sqlite(_) => WriteOutcome::Unknown,
            Self::StaleRead
            | Self::CorruptWal
            | Self::ReadTimeout { .. }
            | Self::TooLarge { .. }
            | Self::Discarded(_)
            | Self::Transaction(_)
            | Self::Membership(_)
            | Self::DataDir(_)
            | Self::Archive(_)
            | Self::ArchiveMismatch(_) => WriteOutcome::Rejected,
        }
    }
}

/// Why the leader discarded a write. The write had no effect.
#[derive(Debug, thiserror::Error)]
pub enum DiscardedWrite {
    /// The write exceeded its timeout on the leader and was discarded. The message matches rqlite's.
    #[error("execute timeout")]
    Timeout,
    /// The write was canceled before it was proposed.
    #[error("write canceled; it had no effect")]
    Canceled,
    /// The write exceeded the leader's memory limit for one write, and was discarded.
    #[error("{0}; the write had no effect; split it into smaller writes, or give the nodes more memory")]
    ExceedsMemoryLimit(String),
    /// The leader's machine ran out of memory or file descriptors, possibly only temporarily, so the leader discarded
    /// the write.
    #[error("{0}; the write had no effect; split it into smaller writes, or give the nodes more memory")]
    OutOfResources(String),
    /// The leader ran out of disk space while it executed the write, and discarded the write.
    #[error("{0}; the write had no effect; split it into smaller writes, or give the nodes more disk space")]
    OutOfDiskSpace(String),
    /// The leader discarded the write after an error that other replicas might not reproduce, e.g. because SQLite
    /// reported corruption, and that could not be recorded as the result of one statement.
    #[error("{0}; the write had no effect")]
    Failed(String),
    /// The write has read a page that failed its checksum on the leader. Another leader may be able to run it.
    #[error("{0}; the write had no effect")]
    CorruptPage(String),
    /// The write changes the schema, and its user must not do that.
    #[error("{}; the write had no effect", sqlite::Error::SchemaChangeRejected)]
    ChangesSchema,
    /// The write exceeds the grants of its user.
    #[error("{0}; the write had no effect")]
    Denied(String),
    /// The leader rejected the write without executing it, because the same write has recently caused two crashes.
    #[error(
        "this request has crashed the server twice, so it is rejected for 10 minutes and had no effect; change the \
         statement, and report the crash"
    )]
    Crashes,
}

/// Why a transaction has ended without effect.
#[derive(Debug, thiserror::Error)]
pub enum TransactionError {
    /// The transaction read data that another client changed before the transaction's first write. The transaction is
    /// rolled back.
    #[error(
        "database is locked: another client changed data that this transaction has read; retry the transaction from \
         BEGIN"
    )]
    Conflict,
    /// The transaction was aborted for the given reason.
    #[error("transaction aborted: {0}")]
    Aborted(String),
    /// The transaction was aborted because it exceeded a limit, so it would fail again if it were repeated unchanged.
    #[error("transaction aborted: {reason}")]
    ExceedsLimit {
        /// The kind of limit.
        limit: TransactionLimit,
        /// The message that names the limit.
        reason: String,
    },
    /// The transaction was aborted for the given reason, because this node lost leadership or entered quarantine. It is
    /// likely to succeed if it runs again on another node.
    #[error("transaction aborted: {0}")]
    Lost(String),
    /// The transaction timed out waiting for the write lock, and is rolled back. This includes an ordinary write whose
    /// busy timeout has expired.
    #[error("database is locked: another transaction holds the write lock; try again")]
    Busy,
}

/// Why a membership change or a leadership transfer was rejected.
#[derive(Debug, thiserror::Error)]
pub enum MembershipError {
    /// A membership change was rejected.
    #[error("{0}")]
    Rejected(String),
    /// A membership change was not appended, because another change came between its check and its proposal.
    #[error("the membership was changed concurrently; check the current members and try again")]
    ConcurrentChange,
    /// No member has the given name.
    #[error("node not found in cluster")]
    UnknownNode,
    /// The target of a leadership transfer is already the leader.
    #[error("cannot step down to the current Leader")]
    AlreadyLeader,
    /// There is no other node to transfer leadership to.
    #[error("cannot find peer")]
    NoPeer,
}

/// Why a node cannot use its data directory.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// Another process has locked the data directory.
    #[error("data directory {0} is used by another process; stop that process or choose another directory")]
    Locked(PathBuf),
    /// The data directory contains files that this version cannot use or must not modify.
    #[error("data directory {path}: {what}")]
    Invalid {
        /// The offending file or directory.
        path: PathBuf,
        /// The problem, and how to resolve it.
        what: String,
    },
    /// The node may have the last copy of writes that its leader has lost, and does not run until an operator has
    /// decided what to do with them.
    #[error("{0}")]
    LastCopy(String),
}

/// A limit that can end a transaction; see [`TransactionError::ExceedsLimit`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionLimit {
    /// The free disk space.
    DiskSpace,
    /// The memory that one write or transaction may use.
    Memory,
    /// The size of the transaction's statements.
    Size,
    /// The restriction of a user who must not change the schema.
    SchemaChanges,
}

/// What is known about the outcome of a failed write (invariant D9).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The write was not appended, so it is safe to retry.
    NotAppended,
    /// The write may or may not have taken effect.
    Unknown,
    /// The request was rejected and had no effect. Unlike with `NotAppended`, the client must react to the error, e.g.
    /// by changing the request or restarting its transaction.
    Rejected,
}

impl From<common::state_file::Error> for Error {
    fn from(error: common::state_file::Error) -> Self {
        match error {
            common::state_file::Error::Corrupt { path, what }
            | common::state_file::Error::UnsupportedVersion { path, what } => {
                Self::DataDir(DataDirError::Invalid { path, what })
            }
            common::state_file::Error::Io { what, source } | common::state_file::Error::Fsync { what, source } => {
                Self::Io {
                    what: format!("could not {what}"),
                    source,
                }
            }
        }
    }
}

pub use common::error_chain;
