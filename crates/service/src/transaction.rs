//! Interactive transactions, which span several requests.
//!
//! BEGIN creates a fork (a private copy-on-write view of the database) on one node, the transaction's owner, and
//! returns a token. The token identifies the owner, so the client can send later requests to any node, which forwards
//! them to the owner.
//!
//! ```text
//!  begin ──► token ──► transact, transact, … ──► commit or rollback
//!                         └ aborted after the idle timeout (ten minutes by default), or if the owner restarts
//! ```
//!
//! If the owner crashes or its response is lost during COMMIT, the outcome is unknown. To resolve the outcome, a node
//! appends an abort entry with the same idempotency key as the COMMIT. Whichever entry comes first in the log
//! determines the outcome.
//!
//! Invariants:
//!
//! * A statement never runs outside the transaction that its token identifies. If that transaction has ended, the
//!   statement fails.
//! * Only the user who began a transaction can use its token.
//! * The idempotency key of a COMMIT is derived from the token alone, so a retry on any node returns the same outcome
//!   for as long as the cluster stores that key (invariant D9). The exception is a transaction that wrote nothing. Its
//!   COMMIT is not logged, so that it never waits for a write (D10), and a retry without the owner reports an abort.
//! * A COMMIT uses the key of its request instead only if the client never receives the token of an undecided COMMIT.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use std::{fmt, mem};

use auth::Permission;
use common::duration;
use net::BoxFuture;
use protocol::request::{
    ClientKey, IdempotencyKey, KeyOrigin, RequestKind, SessionCounters, Statement, StatementDescription,
    StatementResult,
};
use protocol::rows::RowEncoder;
use store::error::WriteOutcome;
use store::node::transaction::{CommitOutcome, InteractiveTransaction};
use tokio::time::Instant;
use tracing::debug;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::error::{Error, FailureKind};
use crate::operation::{Operation, OperationResponse};
use crate::route::RouteError;
use crate::{Backend, Caller, NonLeaderPolicy, Served, Service, ServiceInner, authorize};

pub use self::attempts::BeginAttempt;
pub use store::node::transaction::TransactionMode;

mod attempts;
mod capacity;
#[cfg(test)]
mod tests;

/// Maximum number of finished transactions whose outcome is cached for client retries.
const CACHED_OUTCOMES_MAX: usize = 4096;

/// Delay before rechecking a transaction that is past its idle timeout but is still running a statement.
const BUSY_RECHECK_DELAY: Duration = Duration::from_secs(1);

/// Timeout for determining the outcome of a COMMIT by appending an abort entry to the log.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Identifies a transaction. The client sends the token with each request. Several clients can connect as the same
/// user, so the token contains an unguessable ID with 95 random bits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct TransactionToken {
    /// The node that owns the transaction.
    #[prost(fixed64, tag = "1")]
    pub node: u64,
    /// The high 64 bits of the ID, which are random.
    #[prost(fixed64, tag = "2")]
    high: u64,
    /// The low 64 bits of the ID: the [`user_tag`], 31 random bits, and a bit that is set if the transaction is
    /// read-only.
    #[prost(fixed64, tag = "3")]
    low: u64,
    /// A log index that precedes the transaction's COMMIT. The outcome of the COMMIT can be determined only as long as
    /// the cluster still stores all idempotency keys that were used since this index.
    #[prost(uint64, tag = "4")]
    since_index: u64,
}

impl TransactionToken {
    fn id(&self) -> u128 {
        u128::from(self.high) << 64 | u128::from(self.low)
    }

    /// Returns the permission required for every request in the transaction. It is the same permission that BEGIN
    /// required.
    pub(crate) fn required_permission(&self) -> Permission {
        match is_read_only(self.id()) {
            true => Permission::Query,
            false => Permission::Request,
        }
    }

    /// Returns the idempotency key of the COMMIT, which is `request_key` if there is one; see
    /// [`EndTransaction::request_key`]. Otherwise the key is derived from this token. That key contains a space, which
    /// is not allowed in an `Idempotency-Key` header, so clients cannot forge the key.
    fn commit_key(&self, request_key: Option<&ClientKey>) -> IdempotencyKey {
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
fn is_read_only(id: u128) -> bool {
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
        }
    }

    pub(crate) fn required_permission(self) -> Permission {
        match self.mode() {
            TransactionMode::Read => Permission::Query,
            TransactionMode::Deferred | TransactionMode::Write | TransactionMode::Concurrent => Permission::Request,
        }
    }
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
}

/// A node's open transactions, and the outcomes of recently finished transactions.
#[derive(Default)]
pub struct Transactions {
    state: Mutex<TransactionTable>,
    /// Held while a transaction is admitted, so that two transactions cannot take the same free slot.
    admission: Mutex<()>,
    /// The numbers of committed, rolled back, conflicted and aborted transactions, in that order; see
    /// [`TransactionCounts`].
    counts: [AtomicU64; 4],
    resends: attempts::RecentResends,
}

#[derive(Default)]
struct TransactionTable {
    /// The open transactions by ID. The map is ordered so that transactions expire in a deterministic order in the
    /// simulator.
    open: BTreeMap<u128, Arc<OpenTransaction>>,
    /// Whether the task that expires idle transactions is running.
    has_expiry_task: bool,
    ended: HashMap<u128, TransactionEnd>,
    /// The IDs in `ended`, oldest first.
    ended_order: VecDeque<u128>,
}

/// An open transaction and the time of its last use.
struct OpenTransaction {
    /// `None` once the transaction has ended. Locked for the duration of each request.
    transaction: tokio::sync::Mutex<Option<InteractiveTransaction>>,
    last_used: Mutex<Instant>,
    /// The name of the user who began the transaction; `None` for an anonymous user.
    user: Option<String>,
    /// The highest [`TransactionStatements::number`] so far.
    last_number: AtomicU64,
    attempt: Option<BeginAttempt>,
}

/// How a transaction ended.
#[derive(Clone, Debug, PartialEq, Eq)]
enum TransactionEnd {
    Committed {
        index: u64,
    },
    RolledBack,
    /// The server aborted the transaction, or its COMMIT failed.
    Failed(Error),
}

/// Transaction statistics since the node started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionCounts {
    /// Currently open transactions.
    pub open: usize,
    /// Committed transactions.
    pub committed: u64,
    /// Transactions rolled back by the client.
    pub rolled_back: u64,
    /// Transactions that failed with a conflict.
    pub conflicts: u64,
    /// Transactions aborted by the server.
    pub aborted: u64,
}

impl TransactionEnd {
    /// Returns the error for a request that arrives after the transaction has ended.
    fn into_error(self) -> Error {
        match self {
            Self::Committed { .. } => Error::new(
                FailureKind::TransactionCommitted,
                "transaction has ended: it was already committed",
            ),
            Self::RolledBack => aborted_error("it was rolled back"),
            Self::Failed(error) => error,
        }
    }
}

fn aborted_error(reason: &str) -> Error {
    let text = format!("transaction has ended: {reason}");
    Error::new(FailureKind::TransactionAborted, text)
}

fn conflict_error() -> Error {
    let text = "database is locked: another client changed data that this transaction read or wrote; the transaction was \
         rolled back and can be retried from BEGIN";
    Error::new(FailureKind::TransactionConflict, text)
}

impl Transactions {
    /// Returns the statistics for `/metrics`.
    pub fn counts(&self) -> TransactionCounts {
        let [committed, rolled_back, conflicts, aborted] = &self.counts;
        TransactionCounts {
            open: self.lock_table().open.len(),
            committed: committed.load(Ordering::Relaxed),
            rolled_back: rolled_back.load(Ordering::Relaxed),
            conflicts: conflicts.load(Ordering::Relaxed),
            aborted: aborted.load(Ordering::Relaxed),
        }
    }

    /// Locks the table. Nothing panics under this lock, so the data is valid even if the lock is poisoned.
    fn lock_table(&self) -> MutexGuard<'_, TransactionTable> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the open transaction with this ID. If the transaction is not open, the error contains its cached
    /// outcome, or `None` if this process does not know the ID.
    fn find(&self, id: u128) -> Result<Arc<OpenTransaction>, Option<TransactionEnd>> {
        let table = self.lock_table();
        match table.open.get(&id) {
            Some(open) => Ok(Arc::clone(open)),
            None => Err(table.ended.get(&id).cloned()),
        }
    }

    /// Removes a finished transaction and caches its outcome.
    fn record_end(&self, id: u128, end: TransactionEnd) {
        let mut table = self.lock_table();
        if table.open.remove(&id).is_none() {
            return;
        }
        let counter = match &end {
            TransactionEnd::Committed { .. } => 0,
            TransactionEnd::RolledBack => 1,
            TransactionEnd::Failed(error) if error.kind() == FailureKind::TransactionConflict => 2,
            TransactionEnd::Failed(_) => 3,
        };
        self.counts[counter].fetch_add(1, Ordering::Relaxed);
        table.ended.insert(id, end);
        table.ended_order.push_back(id);
        if table.ended_order.len() > CACHED_OUTCOMES_MAX
            && let Some(oldest) = table.ended_order.pop_front()
        {
            table.ended.remove(&oldest);
        }
    }

    /// Adds a transaction. Returns true if the caller must start the task that expires idle transactions.
    fn insert(
        &self,
        caller: &Caller,
        id: u128,
        transaction: InteractiveTransaction,
        attempt: Option<BeginAttempt>,
    ) -> bool {
        let open = OpenTransaction {
            transaction: tokio::sync::Mutex::new(Some(transaction)),
            last_used: Mutex::new(Instant::now()),
            user: caller.identity.name().map(str::to_owned),
            last_number: AtomicU64::new(0),
            attempt,
        };
        let mut table = self.lock_table();
        table.open.insert(id, Arc::new(open));
        !mem::replace(&mut table.has_expiry_task, true)
    }

    /// Aborts transactions that have been idle for `idle_timeout`. Returns the delay until the next check, or `None` if
    /// no transaction is open.
    fn abort_idle_transactions(&self, idle_timeout: Duration) -> Option<Duration> {
        let open: Vec<_> = {
            let mut table = self.lock_table();
            table.has_expiry_task = !table.open.is_empty();
            table.open.iter().map(|(id, open)| (*id, Arc::clone(open))).collect()
        };
        let next_checks = open.into_iter().map(|(id, open)| {
            let remaining = idle_timeout.saturating_sub(open.idle_time());
            if !remaining.is_zero() {
                return remaining;
            }
            // Abort the transaction only if its mutex is free. If the mutex is locked, a long request is still running,
            // so the transaction is not idle.
            if let Ok(mut transaction) = open.transaction.try_lock() {
                transaction.take();
                let reason = format!("it was idle for {}", duration::format_duration(idle_timeout));
                self.record_end(id, TransactionEnd::Failed(aborted_error(&reason)));
            }
            BUSY_RECHECK_DELAY
        });
        next_checks.min()
    }
}

impl OpenTransaction {
    fn reset_idle_timer(&self) {
        *self.last_used.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
    }

    fn idle_time(&self) -> Duration {
        self.last_used.lock().unwrap_or_else(PoisonError::into_inner).elapsed()
    }
}

/// Aborts idle transactions periodically. Exits when no transaction is open.
async fn expire_idle_transactions(service: Weak<ServiceInner>, idle_timeout: Duration) {
    let mut next_check = Some(idle_timeout);
    while let Some(delay) = next_check {
        tokio::time::sleep(delay).await;
        next_check = service
            .upgrade()
            .and_then(|inner| inner.transactions.abort_idle_transactions(idle_timeout));
    }
}

impl Service {
    /// Returns this node's transactions.
    pub fn transactions(&self) -> &Transactions {
        &self.0.transactions
    }

    /// Begins a transaction and returns its token in the reply.
    ///
    /// # Errors
    ///
    /// After an error, the client has nothing to clean up. If a transaction was started anyway, it is aborted after the
    /// idle timeout.
    pub async fn begin(&self, caller: &Caller, begin: BeginTransaction) -> Result<Served<TransactionReply>, Error> {
        authorize_transaction(caller, begin.required_permission())?;
        self.run_on_owner(caller, Operation::Begin(begin)).await
    }

    /// Runs statements in a transaction, in order. A failed statement has no effect, and the transaction stays open.
    ///
    /// # Errors
    ///
    /// [`FailureKind::TransactionConflict`] and [`FailureKind::TransactionAborted`] mean that the transaction has ended
    /// and had no effect. After any other error it may still be open, and the statements may have run in it.
    pub async fn transact(
        &self,
        caller: &Caller,
        request: TransactionStatements,
    ) -> Result<Served<TransactionReply>, Error> {
        authorize_token(caller, request.token)?;
        crate::sql::check_pragmas(&request.statements)?;
        crate::sql::check_no_row_conditions(
            &request.statements,
            "row count conditions are not supported in an interactive transaction (check the row count and roll \
             back instead)",
        )?;
        self.transact_on_owner(caller, request).await
    }

    /// Describes `statement` against the schema that a transaction sees. Returns `None` if an ordinary read connection
    /// can describe the statement instead, e.g. because the transaction has not run a statement yet.
    pub(crate) async fn describe_in_transaction(
        &self,
        caller: &Caller,
        token: TransactionToken,
        statement: &str,
    ) -> Result<Option<StatementDescription>, Error> {
        authorize_token(caller, token)?;
        let request = TransactionStatements {
            token,
            describe: Some(statement.to_owned()),
            ..TransactionStatements::default()
        };
        Ok(self.transact_on_owner(caller, request).await?.response.description)
    }

    /// Runs `request` on the node that owns its transaction. If that node has failed, restarted or left the cluster,
    /// aborts the transaction through the log, so that the client receives the same error in each case.
    async fn transact_on_owner(
        &self,
        caller: &Caller,
        request: TransactionStatements,
    ) -> Result<Served<TransactionReply>, Error> {
        let token = request.token;
        match self.run_on_owner(caller, Operation::Transact(request)).await {
            Err(lost) if lost.kind() == FailureKind::Unknown => {
                Err(match self.abort_through_log(caller, token).await {
                    Ok(_) => aborted_error(&lost.message),
                    Err(committed) if committed.kind() == FailureKind::TransactionCommitted => committed,
                    Err(_) => lost,
                })
            }
            served => served,
        }
    }

    /// Commits a transaction. A retry on any node returns the same outcome, for as long as the cluster stores the
    /// idempotency key of the COMMIT. See the [module documentation](self) for transactions that wrote nothing.
    ///
    /// # Errors
    ///
    /// * [`FailureKind::TransactionConflict`], [`FailureKind::TransactionAborted`]: the transaction had no effect.
    /// * [`FailureKind::Unknown`]: retry the COMMIT to learn its outcome.
    /// * [`FailureKind::Rejected`]: a deferred foreign key constraint is violated, and the transaction is still open.
    pub async fn commit(&self, caller: &Caller, token: TransactionToken) -> Result<Served<TransactionReply>, Error> {
        self.commit_with_key(caller, token, None, 0).await
    }

    /// Like [`Self::commit`], with an [`EndTransaction::request_key`] and an [`EndTransaction::number`]. Returns
    /// [`FailureKind::TransactionCommitted`] if another attempt has committed with that key, and
    /// [`FailureKind::Conflict`] if another request has used the key.
    pub(crate) async fn commit_with_key(
        &self,
        caller: &Caller,
        token: TransactionToken,
        request_key: Option<&ClientKey>,
        number: u64,
    ) -> Result<Served<TransactionReply>, Error> {
        authorize_token(caller, token)?;
        let end = EndTransaction {
            token,
            is_commit: true,
            request_key: request_key.cloned(),
            number,
        };
        // Give the node that owns the transaction only half of the timeout. If it does not respond, the other half
        // remains for determining the outcome with `resolve_outcome`.
        let owner_caller = Caller {
            timeout: caller.timeout / 2,
            ..caller.clone()
        };
        match self.run_on_owner(&owner_caller, Operation::End(end)).await {
            Err(error) if error.outcome() != WriteOutcome::Rejected => {
                debug!(%error, "COMMIT outcome is unknown");
                let reply = self.resolve_outcome(caller, token, request_key).await?;
                Ok(Served {
                    response: reply,
                    served_by: None,
                })
            }
            response => response,
        }
    }

    /// Rolls back a transaction. Also succeeds if the transaction has already ended without committing.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::TransactionCommitted`] if the transaction was committed, or [`FailureKind::Unknown`] if
    /// its outcome cannot be determined yet. [`FailureKind::TransactionAborted`] means that the transaction was rolled
    /// back, but that the data that it read may have been out of date.
    pub async fn rollback(&self, caller: &Caller, token: TransactionToken) -> Result<TransactionReply, Error> {
        authorize_token(caller, token)?;
        let end = EndTransaction {
            token,
            is_commit: false,
            request_key: None,
            number: 0,
        };
        match self.run_on_owner(caller, Operation::End(end)).await {
            Err(error) if error.outcome() != WriteOutcome::Rejected => self.abort_through_log(caller, token).await,
            served => served.map(|served| served.response),
        }
    }

    /// Runs a transaction operation on the node that owns the transaction or, for BEGIN, on the node that will own it.
    async fn run_on_owner(&self, caller: &Caller, operation: Operation) -> Result<Served<TransactionReply>, Error> {
        let mut forwarded = operation.into();
        let served = self.run(caller, &mut forwarded, RowEncoder::default).await?;
        served.try_map(into_transaction_reply)
    }

    /// Determines the outcome of a transaction by appending an abort entry to the log. The entry aborts the transaction
    /// unless it has already committed. Returns `Ok` only if the transaction committed.
    async fn resolve_outcome(
        &self,
        caller: &Caller,
        token: TransactionToken,
        request_key: Option<&ClientKey>,
    ) -> Result<TransactionReply, Error> {
        if is_read_only(token.id()) {
            // A read-only transaction has no COMMIT entry to resolve, and read-only users must not be able to append an
            // abort entry to the log.
            return Err(aborted_error("the node that owned it is unavailable or has restarted"));
        }
        let caller = Caller {
            timeout: caller.timeout.min(RESOLVE_TIMEOUT),
            ..forwarding_caller(caller)
        };
        commit_outcome_to_reply(self.resolve_commit(&caller, token.commit_key(request_key)).await?)
    }

    /// Runs a transaction operation on this node.
    pub(crate) async fn run_transaction_operation(
        &self,
        backend: &Backend,
        caller: &Caller,
        operation: &Operation,
    ) -> Result<OperationResponse, RouteError> {
        // Authorize again, because this node's users file may differ from the forwarding node's.
        authorize_transaction(caller, operation.required_permission())?;
        let reply = match operation {
            Operation::Begin(begin) => self.begin_locally(backend, caller, *begin).await?,
            Operation::Transact(statements) => self.transact_locally(backend, caller, statements).await?,
            Operation::End(end) if end.is_commit => {
                // Commit in a separate task, so that the outcome is recorded even if the client disconnects.
                let (service, caller, end) = (self.clone(), caller.clone(), end.clone());
                let committing = tokio::spawn(async move { service.commit_owned_transaction(&caller, &end).await });
                let join_error = |_| Error::new(FailureKind::Unknown, "COMMIT ended unexpectedly");
                committing.await.map_err(join_error)??
            }
            Operation::End(end) => self.rollback_locally(caller, end.token).await?,
            Operation::Commit(entry) => {
                commit_outcome_to_reply(backend.node.commit_transaction(entry.clone(), caller.timeout).await?)?
            }
            _ => unreachable!("only transaction operations are dispatched to the `transaction` module"),
        };
        Ok(OperationResponse::Transaction(reply))
    }

    async fn begin_locally(
        &self,
        backend: &Backend,
        caller: &Caller,
        begin: BeginTransaction,
    ) -> Result<TransactionReply, RouteError> {
        let node = &backend.node;
        if let Some(attempt) = begin.attempt {
            self.0.transactions.start_attempt(attempt, caller).await?;
        }
        self.0.transactions.check_capacity(caller, node.transactions_max())?;
        let counters = begin.counters.unwrap_or_default();
        let busy_timeout = begin.busy_timeout_ms.map(|ms| Duration::from_millis(ms.into()));
        let lock_timeout = caller.timeout.min(busy_timeout.unwrap_or(Duration::MAX));
        let mut transaction = node.begin_transaction(begin.mode(), counters, lock_timeout).await?;
        if let Some(on) = begin.foreign_keys {
            transaction.enforce_foreign_keys(on);
        }
        // `generate_load_id` is used here only as a source of random numbers.
        let (high, low) = (node.generate_load_id(), node.generate_load_id());
        let token = TransactionToken {
            node: node.peer().id.0,
            high,
            low: user_tag(caller, high) << 32
                | (low << 1 & u64::from(u32::MAX))
                | u64::from(begin.mode() == TransactionMode::Read),
            since_index: node.applied(),
        };
        let transactions = &self.0.transactions;
        if transactions.admit(caller, node.transactions_max(), token.id(), transaction, begin.attempt)? {
            let idle_timeout = self.0.options.transaction_idle_timeout;
            tokio::spawn(expire_idle_transactions(Arc::downgrade(&self.0), idle_timeout));
        }
        if let Some(attempt) = begin.attempt {
            self.0.transactions.abort_if_replaced(attempt, caller).await?;
        }
        Ok(TransactionReply {
            token: Some(token),
            counters: Some(counters),
            ..TransactionReply::default()
        })
    }

    async fn transact_locally(
        &self,
        backend: &Backend,
        caller: &Caller,
        request: &TransactionStatements,
    ) -> Result<TransactionReply, Error> {
        let id = request.token.id();
        let open = self.0.transactions.find(id).map_err(not_open_error)?;
        let mut guard = lock_transaction(&open, caller).await?;
        let Some(transaction) = guard.as_mut() else {
            return Err(not_open_error(self.0.transactions.find(id).err().flatten()));
        };
        let mut reply = TransactionReply::default();
        let last_number = open.last_number.fetch_max(request.number, Ordering::Relaxed);
        let ran = match &request.describe {
            _ if (1..=last_number).contains(&request.number) => Err(aborted_error(
                "it was aborted and had no effect, because the response to one of its statements was lost",
            )),
            Some(statement) => match transaction.describe(statement.clone()).await {
                Ok(described) => described.transpose().map_err(Error::from),
                Err(error) => Err(error.into()),
            }
            .map(|description| reply.description = description),
            None => {
                transaction.set_execution_timeout(request.execution_timeout());
                transaction.set_busy_timeout_ms(request.busy_timeout_ms);
                transaction.set_client(caller.client);
                let running = transaction.run(request.statements.clone(), request.kind(), caller.timeout);
                let results = running.await.map_err(Error::from);
                results.map(|results| reply.results = results)
            }
        };
        open.reset_idle_timer();
        reply.counters = Some(transaction.counters());
        let end_error = match (&ran, transaction.abort_reason()) {
            (Err(error), _) if is_rolled_back(error) => error.clone(),
            (_, Some(reason)) => aborted_error(&reason),
            (_, None) => {
                reply.token = Some(TransactionToken {
                    since_index: backend.node.applied(),
                    ..request.token
                });
                return ran.map(|()| reply);
            }
        };
        guard.take();
        self.0
            .transactions
            .record_end(id, TransactionEnd::Failed(end_error.clone()));
        ran.map(|()| reply).map_err(|_| end_error)
    }

    /// Commits a transaction that this node owns. The future is boxed because it is recursive: if this node is not the
    /// leader, it passes the COMMIT entry to `Service::run`, which in turn can call this method.
    fn commit_owned_transaction<'a>(
        &'a self,
        caller: &'a Caller,
        end: &'a EndTransaction,
    ) -> BoxFuture<'a, Result<TransactionReply, Error>> {
        Box::pin(self.commit_locally(caller, end))
    }

    async fn commit_locally(&self, caller: &Caller, end: &EndTransaction) -> Result<TransactionReply, Error> {
        let (token, id, request_key) = (end.token, end.token.id(), end.request_key.as_ref());
        let open = match self.0.transactions.find(id) {
            Ok(open) => open,
            Err(Some(TransactionEnd::Committed { index })) => return Ok(committed_reply(index)),
            Err(Some(end)) => return Err(end.into_error()),
            // This process has no record of the transaction, e.g. because the node has restarted. Determine the outcome
            // by appending an abort entry to the log.
            Err(None) => return self.resolve_outcome(caller, token, request_key).await,
        };
        let mut guard = lock_transaction(&open, caller).await?;
        let Some(transaction) = guard.as_mut() else {
            // Another request ended the transaction while this one waited for the lock. Look up the outcome again.
            drop(guard);
            return self.commit_owned_transaction(caller, end).await;
        };
        // A deferred foreign key has rejected the resend of this COMMIT, and the client has continued the transaction.
        // Committing now would commit only part of it.
        if (1..open.last_number.load(Ordering::Relaxed)).contains(&end.number) {
            let text = "COMMIT had no effect, because the transaction has continued since this COMMIT was sent";
            return Err(Error::new(FailureKind::Rejected, text));
        }
        let has_only_read = transaction.has_only_read();
        let mut outcome = transaction
            .commit(token.commit_key(request_key), caller.timeout)
            .await
            .map_err(Error::from);
        let counters = transaction.counters();
        if let Err(error) = &outcome
            && error.outcome() == WriteOutcome::NotAppended
            && let Some(entry) = transaction.take_entry()
        {
            // Another node is now the leader, so forward the COMMIT entry to that node.
            let mut forwarded = Operation::Commit(entry).into();
            let served = Box::pin(self.run(&forwarding_caller(caller), &mut forwarded, RowEncoder::default)).await;
            outcome = served
                .and_then(|served| into_transaction_reply(served.response))
                .map(|reply| CommitOutcome::Committed(reply.index));
        }
        if let Ok(CommitOutcome::ForeignKeyViolation(error)) = outcome {
            open.reset_idle_timer();
            return Err(error.into());
        }
        let reply = match outcome.and_then(commit_outcome_to_reply) {
            Err(error) if error.outcome() != WriteOutcome::Rejected => {
                Box::pin(self.resolve_outcome(caller, token, request_key)).await
            }
            reply => reply,
        };
        let end = match &reply {
            Ok(reply) => TransactionEnd::Committed { index: reply.index },
            Err(error) if error.outcome() == WriteOutcome::Unknown => {
                // Do not cache an unknown outcome. A retry of the COMMIT must determine the outcome again by appending
                // an abort entry to the log.
                guard.take();
                self.0.transactions.lock_table().open.remove(&id);
                return reply;
            }
            Err(error) => TransactionEnd::Failed(error.clone()),
        };
        guard.take();
        self.0.transactions.record_end(id, end);
        reply.map(|reply| TransactionReply {
            counters: Some(counters),
            has_only_read,
            ..reply
        })
    }

    async fn rollback_locally(&self, caller: &Caller, token: TransactionToken) -> Result<TransactionReply, Error> {
        let id = token.id();
        let end = match self.0.transactions.find(id) {
            Ok(open) => {
                // Wait for any request in progress, which may be a COMMIT.
                if let Some(transaction) = open.transaction.lock().await.take() {
                    let counters = Some(transaction.counters());
                    let rolled_back = transaction.rollback(caller.timeout);
                    self.0.transactions.record_end(id, TransactionEnd::RolledBack);
                    rolled_back.await?;
                    return Ok(TransactionReply {
                        counters,
                        ..TransactionReply::default()
                    });
                }
                self.0.transactions.find(id).err().flatten()
            }
            Err(end) => end,
        };
        match end {
            Some(end @ TransactionEnd::Committed { .. }) => Err(end.into_error()),
            Some(_) => Ok(TransactionReply::default()),
            None => self.abort_through_log(caller, token).await,
        }
    }

    /// Rolls back a transaction whose owner is unreachable or has no record of it. Appends an abort entry, so that the
    /// transaction cannot commit later. Fails if the transaction has already committed. The future is boxed because it
    /// is recursive: the abort entry is passed to `Service::run`, which in turn can call this method.
    fn abort_through_log<'a>(
        &'a self,
        caller: &'a Caller,
        token: TransactionToken,
    ) -> BoxFuture<'a, Result<TransactionReply, Error>> {
        Box::pin(async move {
            match self.resolve_outcome(caller, token, None).await {
                Ok(TransactionReply { index, .. }) => Err(TransactionEnd::Committed { index }.into_error()),
                Err(error) if is_rolled_back(&error) => Ok(TransactionReply::default()),
                Err(error) => Err(error),
            }
        })
    }
}

/// Checks that `caller` may use a transaction that needs `permission`.
fn authorize_transaction(caller: &Caller, permission: Permission) -> Result<(), Error> {
    authorize(caller, permission)?;
    if caller.identity.tables().is_some() {
        let text = "users restricted to specific tables cannot use transactions";
        return Err(Error::new(FailureKind::Unauthorized, text));
    }
    Ok(())
}

/// Checks that `caller` began the transaction of `token`, and still has the permission that it requires.
fn authorize_token(caller: &Caller, token: TransactionToken) -> Result<(), Error> {
    authorize_transaction(caller, token.required_permission())?;
    if token.low >> 32 != user_tag(caller, token.high) {
        let text = "the transaction token is invalid or belongs to another user";
        return Err(Error::new(FailureKind::Unauthorized, text));
    }
    Ok(())
}

/// Returns a 32-bit hash of the caller's user name, which is embedded in a transaction ID to bind the transaction to
/// its user. Any node can check this tag, even if the owner no longer has a record of the transaction. The tag needs no
/// signature, because changing it produces the ID of a different transaction.
fn user_tag(caller: &Caller, salt: u64) -> u64 {
    xxh3_64_with_seed(caller.identity.name().unwrap_or_default().as_bytes(), salt) >> 32
}

/// Returns whether the error guarantees that the transaction had no effect.
fn is_rolled_back(error: &Error) -> bool {
    matches!(
        error.kind(),
        FailureKind::TransactionAborted | FailureKind::TransactionConflict
    )
}

/// Returns a caller whose operations are forwarded to the leader, even if the client requested redirects.
fn forwarding_caller(caller: &Caller) -> Caller {
    Caller {
        client: None,
        non_leader_policy: NonLeaderPolicy::Forward,
        ..caller.clone()
    }
}

/// Locks the transaction, waiting for any other request that is using it.
async fn lock_transaction<'s>(
    open: &'s OpenTransaction,
    caller: &Caller,
) -> Result<tokio::sync::MutexGuard<'s, Option<InteractiveTransaction>>, Error> {
    open.reset_idle_timer();
    let locked = tokio::time::timeout(caller.timeout, open.transaction.lock()).await;
    locked.map_err(|_| {
        Error::new(
            FailureKind::Busy,
            "another request in this transaction is still running",
        )
    })
}

/// Returns the error for a transaction that is not open on this node. `end` is the transaction's cached outcome, if
/// there is one.
fn not_open_error(end: Option<TransactionEnd>) -> Error {
    match end {
        Some(end) => end.into_error(),
        None => Error::new(
            FailureKind::Unknown,
            "the node that owned the transaction has restarted, or the transaction ended so long ago that its \
             outcome is no longer cached",
        ),
    }
}

fn committed_reply(index: u64) -> TransactionReply {
    TransactionReply {
        index,
        ..TransactionReply::default()
    }
}

/// Converts the outcome of a COMMIT to a reply or an error.
fn commit_outcome_to_reply(outcome: CommitOutcome) -> Result<TransactionReply, Error> {
    match outcome {
        CommitOutcome::Committed(index) => Ok(committed_reply(index)),
        CommitOutcome::Conflict => Err(conflict_error()),
        CommitOutcome::Aborted => Err(aborted_error("it was aborted before COMMIT and had no effect")),
        CommitOutcome::Unknown => Err(Error::new(
            FailureKind::Unknown,
            "the outcome of this COMMIT can no longer be determined because its idempotency key may have expired",
        )),
        CommitOutcome::CommittedByOtherAttempt => Err(TransactionEnd::Committed { index: 0 }.into_error()),
        CommitOutcome::KeyReused => Err(Error::new(
            FailureKind::Conflict,
            "the idempotency key of this COMMIT was already used with a different request",
        )),
        CommitOutcome::ForeignKeyViolation(error) => Err(error.into()),
    }
}

fn into_transaction_reply(response: OperationResponse) -> Result<TransactionReply, Error> {
    match response {
        OperationResponse::Transaction(reply) => Ok(reply),
        OperationResponse::Reply(_) | OperationResponse::Body(_) => {
            Err(Error::new(FailureKind::Unknown, "unexpected response type from peer"))
        }
    }
}
