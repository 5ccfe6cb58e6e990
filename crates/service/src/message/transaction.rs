//! The messages of interactive transactions; see [`crate::transaction`].

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use auth::Permission;
use protocol::request::{
    ClientKey, IdempotencyKey, KeyOrigin, RequestKind, SessionCounters, Statement, StatementDescription,
    StatementResult,
};
use store::node::transaction::TransactionMode;

use crate::error::{Error, FailureKind};
use crate::message::consistency::ReadConsistency;

/// Identifies a transaction. The client sends the token with each request. Several clients can connect as the same
/// user, so the token contains an unguessable ID with 95 random bits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct TransactionToken {
    /// The node that owns the transaction.
    #[prost(fixed64, tag = "1")]
    pub node: u64,
    /// The high 64 bits of the ID, which are random.
    #[prost(fixed64, tag = "2")]
    pub(crate) high: u64,
    /// The low 64 bits of the ID: a hash of the user name, 31 random bits, and a bit that is set if the transaction
    /// is read-only.
    #[prost(fixed64, tag = "3")]
    pub(crate) low: u64,
    /// A log index that precedes the transaction's COMMIT. The outcome of the COMMIT can be determined only as long as
    /// the cluster still stores all idempotency keys that were used since this index.
    #[prost(uint64, tag = "4")]
    pub(crate) since_index: u64,
}

impl TransactionToken {
    pub(crate) fn id(&self) -> u128 {
        u128::from(self.high) << 64 | u128::from(self.low)
    }

    /// Returns the permission required for every request in the transaction. It is the same permission that BEGIN
    /// required.
    pub(crate) fn required_permission(&self) -> Permission {
        if is_read_only(self.id()) {
            Permission::Query
        } else {
            Permission::Request
        }
    }

    /// Returns the idempotency key of the COMMIT, which is `request_key` if there is one; see
    /// [`EndTransaction::request_key`]. Otherwise the key is derived from this token. That key contains a space, which
    /// is not allowed in an `Idempotency-Key` header, so clients cannot forge the key.
    pub(crate) fn commit_key(&self, request_key: Option<&ClientKey>) -> IdempotencyKey {
        let key = match request_key {
            Some(key) => ClientKey {
                attempt_id: self.high | 1,
                ..key.clone()
            },
            None => ClientKey {
                key: format!("transaction {:032x}", self.id()),
                since_index: self.since_index,
                ..ClientKey::default()
            },
        };
        IdempotencyKey {
            origin: Some(KeyOrigin::Client(key)),
        }
    }
}

/// Returns whether the transaction with this ID is read-only.
pub(crate) fn is_read_only(id: u128) -> bool {
    id % 2 == 1
}

impl fmt::Display for TransactionToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:032x}{:x}", self.node, self.id(), self.since_index)
    }
}

impl FromStr for TransactionToken {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let parse_hex = |from: usize, to: usize| u64::from_str_radix(text.get(from..to)?, 16).ok();
        let token = || {
            Some(Self {
                node: parse_hex(0, 16)?,
                high: parse_hex(16, 32)?,
                low: parse_hex(32, 48)?,
                since_index: parse_hex(48, text.len())?,
            })
        };
        token().ok_or_else(|| Error::new(FailureKind::Rejected, "invalid transaction token"))
    }
}

/// A request to begin a transaction.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct BeginTransaction {
    /// The transaction mode.
    #[prost(enumeration = "TransactionMode", tag = "1")]
    pub mode: i32,
    /// The initial values of `last_insert_rowid()`, `changes()` and `total_changes()`. If absent, they start at zero,
    /// as on a new connection.
    #[prost(message, optional, tag = "2")]
    pub counters: Option<SessionCounters>,
    /// The limit on the wait for the write lock, in milliseconds, if the session has set `PRAGMA busy_timeout`.
    #[prost(uint32, optional, tag = "21")]
    pub busy_timeout_ms: Option<u32>,
    /// Whether foreign keys are enforced. Defaults to the cluster setting.
    #[prost(bool, optional, tag = "3")]
    pub foreign_keys: Option<bool>,
    /// The attempt that this BEGIN belongs to, if the client may resend its request.
    #[prost(message, optional, tag = "25")]
    pub attempt: Option<BeginAttempt>,
    /// The consistency of a read-only transaction. If absent, and in all other modes, the transaction is linearizable.
    #[prost(message, optional, tag = "70")]
    pub read: Option<ReadConsistency>,
}

impl BeginTransaction {
    /// Creates a request for a transaction in which `last_insert_rowid()`, `changes()` and `total_changes()` start at
    /// zero, and which uses the cluster's foreign key setting.
    pub fn new(mode: TransactionMode) -> Self {
        Self {
            mode: mode.into(),
            counters: None,
            busy_timeout_ms: None,
            foreign_keys: None,
            attempt: None,
            read: None,
        }
    }

    pub(crate) fn required_permission(self) -> Permission {
        match self.mode() {
            TransactionMode::Read => Permission::Query,
            TransactionMode::Deferred | TransactionMode::Write | TransactionMode::Concurrent => Permission::Request,
        }
    }
}

/// Identifies one attempt of a request that begins a transaction.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct BeginAttempt {
    /// A hash of the request's user, idempotency key and body.
    #[prost(fixed64, tag = "1")]
    pub request_id: u64,
    /// 0 for a first attempt, and higher for each resend.
    #[prost(uint32, tag = "2")]
    pub number: u32,
}

/// Statements to run in a transaction.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TransactionStatements {
    /// The transaction's token.
    #[prost(message, required, tag = "1")]
    pub token: TransactionToken,
    /// The statements.
    #[prost(message, repeated, tag = "2")]
    pub statements: Vec<Statement>,
    /// The kind of request (execute, query or mixed), which determines the rules that the statements follow and the
    /// form of the results.
    #[prost(enumeration = "RequestKind", tag = "3")]
    pub kind: i32,
    /// A statement to describe. If present, no statements are run.
    #[prost(string, optional, tag = "12")]
    pub describe: Option<String>,
    /// The limit on the wait for the write lock, in milliseconds, if the session has set `PRAGMA busy_timeout`.
    #[prost(uint32, optional, tag = "21")]
    pub busy_timeout_ms: Option<u32>,
    /// The limit on the execution time of these statements, in microseconds; 0 selects the server's default.
    #[prost(uint64, tag = "20")]
    pub db_timeout_us: u64,
    /// A number that increases with each request in the transaction, or 0 if the request is never resent. A repeated
    /// number aborts the transaction, because the statements must not run twice and their results are not stored.
    #[prost(uint64, tag = "25")]
    pub number: u64,
    /// Whether the client requested execution times.
    #[prost(bool, tag = "26")]
    pub timings: bool,
    /// See [`RequestOptions::is_chain`](store::node::transaction::RequestOptions::is_chain). An owner of 0.3.0 would
    /// continue after an error, so a node sets this only for its own transactions.
    #[prost(bool, tag = "27")]
    pub is_chain: bool,
}

impl TransactionStatements {
    pub(crate) fn execution_timeout(&self) -> Option<Duration> {
        (self.db_timeout_us > 0).then(|| Duration::from_micros(self.db_timeout_us))
    }
}

/// A request to commit or roll back a transaction.
#[derive(Clone, PartialEq, prost::Message)]
pub struct EndTransaction {
    /// The transaction's token.
    #[prost(message, required, tag = "1")]
    pub token: TransactionToken,
    /// True to commit, false to roll back.
    #[prost(bool, tag = "2")]
    pub is_commit: bool,
    /// The idempotency key of the request, if that request also began the transaction. Each attempt of such a request
    /// has its own transaction and token, and only one of them may commit.
    #[prost(message, optional, tag = "25")]
    pub request_key: Option<ClientKey>,
    /// For a COMMIT: its position in the sequence of [`TransactionStatements::number`], or 0 if it is never resent.
    #[prost(uint64, tag = "26")]
    pub number: u64,
}

/// The response to a request within a transaction.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TransactionReply {
    /// The token for the next request. Earlier tokens for the same transaction remain valid. `None` if the transaction
    /// has ended, e.g. because of `INSERT OR ROLLBACK`.
    #[prost(message, optional, tag = "1")]
    pub token: Option<TransactionToken>,
    /// The result of each statement, in order.
    #[prost(message, repeated, tag = "2")]
    pub results: Vec<StatementResult>,
    /// After a COMMIT: the log index at which the transaction took effect.
    #[prost(uint64, tag = "3")]
    pub index: u64,
    /// The values of `last_insert_rowid()`, `changes()` and `total_changes()` after the request.
    #[prost(message, optional, tag = "4")]
    pub counters: Option<SessionCounters>,
    /// The description that [`TransactionStatements::describe`] requested. `None` if the description does not depend on
    /// the transaction, in which case a read connection can provide it.
    #[prost(message, optional, tag = "12")]
    pub description: Option<StatementDescription>,
    /// After a COMMIT: whether it is certain that no entry was appended to the log, because the transaction only read.
    #[prost(bool, tag = "25")]
    pub has_only_read: bool,
    /// Whether the statements have run, but a node had too little memory to pass on their results. All other fields are
    /// then empty, and the receiver must roll back the transaction.
    #[prost(bool, tag = "26")]
    pub has_lost_results: bool,
}
