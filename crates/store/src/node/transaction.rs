//! Interactive transactions, which span several requests.
//!
//! The statements run optimistically in a fork, a private view of this node's database. COMMIT appends them to the log
//! as a single entry. The leader replays that entry and commits it only if each result matches what the client
//! received (see [`protocol::entry::TransactionCommit`]). For example, if a transaction read a balance of 100 and
//! another client has since changed it to 90, the replayed SELECT returns a different result and the COMMIT fails with
//! a conflict.
//!
//! ```text
//!  begin ──► run, run, … ──► commit ──► on the leader: log ──► Committed or Conflict
//!                       └──► rollback or drop: no effect
//! ```
//!
//! Invariants:
//! * A transaction ends successfully only if its fork contained every previously acknowledged write. A fork is
//!   normally opened after a linearizable read confirmation. The holder of the write lock skips that quorum round trip,
//!   because its COMMIT is replayed from the log anyway. If it ends without committing a write, it confirms then.
//!   The exception is a read-only transaction whose client has requested a weaker consistency level.
//! * The fork of the lock holder includes writes that are still being replicated. A response that depends on such a write
//!   waits until the write has been published (invariant D14).
//! * Once a transaction has ended, it rejects all statements. They never run in autocommit mode instead.

mod dry_run;

use std::mem;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use apply::publisher::Publisher;
use apply::read_pause::ReadLength;
use memory::{Exhausted, Reservation, Share};
use net::BoxFuture;
use prost::Message;
use protocol::entry::{
    AbortTransaction, Author, Command, CommandAction, ConflictCause, SchemaPolicy, TransactionStatement,
};
use protocol::request::{
    IdempotencyKey, OutcomeKind, ReadLevel, ReplyOutcome, RequestKind, SessionCounters, Statement,
    StatementDescription, StatementResult, WriteReply,
};
use protocol::{entry, fault};
use raft_log::Log;
use sqlite::{
    Fork, ForkError, ForkHandle, ForkOptions, ForkStatementResult, RowSpool, SqlError, unreserved_result_bytes,
};
use tokio::time::Instant;

use crate::config::TransactionLimits;
use crate::database::Databases;
use crate::environment::{Clock, Random, Runner};
use crate::error::{DiscardedWrite, Error, TransactionError, TransactionLimit, WriteOutcome};
use crate::health::ReplicaHealth;
use crate::member::Leadership;
use crate::node::active_write::ActiveWrite;
use crate::node::checkpoints::Checkpoints;
use crate::node::components::Components;
use crate::node::proposal_queue::{Completion, ProposalQueue, WriteOptions};
use crate::node::reader::{ReadRequest, Reader};
use crate::node::write_lock::{RunningRequest, WriteLock, WriteLockGuard, busy_deadline};
use crate::node::write_pause::AdmittedWrite;
use crate::node::writer::Writer;
use crate::raft::RaftNode;
use crate::raft::proposal::COMMAND_BYTES_MAX;
use crate::state::NodeState;

// Reasons why a transaction has ended. Each follows "transaction aborted: " in the error message.
const REQUEST_CANCELED_REASON: &str = "a request in the transaction was canceled";
const ALREADY_ENDED_REASON: &str = "the transaction has already ended";
const ROLLED_BACK_REASON: &str = "an earlier statement rolled back the transaction";
const LOCK_TIMEOUT_REASON: &str = "timed out waiting for the write lock";
const READ_CONFLICT_REASON: &str = "another client changed data that the transaction had read";
const UNCONFIRMED_REASON: &str = "its node is no longer the leader, so the data that it read may have been out of date";
const UNREPLICATED_REASON: &str = "it read rows whose latest changes could not be replicated in time";
const TOO_LARGE_REASON: &str = "the transaction's statements exceed 64 MiB; use smaller transactions";
const OUTCOME_UNKNOWN_REASON: &str = "the outcome of the COMMIT is unknown";

/// A chain starts no further statement after this time, because each one is entitled to the whole execution timeout.
const CHAIN_TIME_MAX: Duration = Duration::from_millis(5);

/// The concurrency mode that the client selects with BEGIN. The discriminants are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum TransactionMode {
    /// `BEGIN`: acquires the write lock at the first write or at `PRAGMA write_lock`, on the leader.
    Deferred = 0,
    /// `BEGIN IMMEDIATE`: acquires the write lock immediately, so COMMIT does not fail with a conflict unless the
    /// transaction loses the lock.
    Write = 1,
    /// `BEGIN CONCURRENT`: takes no lock and runs on any node. COMMIT may fail with a conflict.
    Concurrent = 2,
    /// `BEGIN READONLY`: a read-only transaction, on any node.
    Read = 3,
}

/// The outcome of a COMMIT.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommitOutcome {
    /// The transaction committed at this log index. If it wrote nothing, this is the index of the database state that
    /// it read.
    Committed(u64),
    /// Another client changed data that the transaction read or wrote. The transaction had no effect and can be retried
    /// from BEGIN.
    Conflict(ConflictCause),
    /// The transaction was aborted before its COMMIT and had no effect.
    Aborted,
    /// The COMMIT is so old that its outcome is no longer stored.
    Unknown,
    /// The transaction had no effect, because another attempt of the same request has committed its own transaction
    /// with this idempotency key; see [`protocol::request::ClientKey::attempt_id`].
    CommittedByOtherAttempt,
    /// The transaction had no effect, because a different request has used its idempotency key.
    KeyReused,
    /// A deferred foreign key constraint is violated. The transaction remains open.
    ForeignKeyViolation(SqlError),
}

/// The settings that are fixed when a transaction begins.
#[derive(Clone, Copy, Debug, Default)]
pub struct BeginOptions {
    /// The values of `last_insert_rowid()`, `changes()` and `total_changes()` after the client's previous transaction
    /// ([`InteractiveTransaction::counters`]).
    pub counters: SessionCounters,
    /// Whether foreign keys are enforced. `None` uses the cluster setting.
    pub foreign_keys: Option<bool>,
    /// How current the snapshot of a read-only transaction must be. The timeout of the first statement replaces its
    /// timeout. `None` means linearizable, which a transaction that can write always is.
    pub consistency: Option<ReadRequest>,
}

/// The settings of one call to [`InteractiveTransaction::run`].
pub struct RequestOptions {
    /// The kind of request that the statements belong to.
    pub kind: RequestKind,
    /// The limit on the time spent waiting, e.g. for the write lock.
    pub timeout: Duration,
    /// The limit on the execution time. `None` selects the default; see [`Writer::execution_time_max`]. A longer limit
    /// also raises the total time for which the transaction keeps the write lock while other writers wait, so that a
    /// long migration can commit.
    pub execution_timeout: Option<Duration>,
    /// The limit on each wait for the write lock, by this request or by a COMMIT that follows it. With `None`, only
    /// `timeout` applies.
    pub busy_timeout_ms: Option<u32>,
    /// The client address that [`ProposalQueue::active_writes`] reports.
    pub client: Option<SocketAddr>,
    /// Receives the large results of a read-only transaction. The call then returns only the parts of the results that
    /// the spool has not received.
    pub row_spool: Option<Arc<dyn RowSpool>>,
    /// Whether the statements are a *chain* of separate writes, each of which may run only if the previous one has
    /// succeeded. The call then runs at least the first one, and returns a result with counters for each one that has run.
    pub is_chain: bool,
}

impl RequestOptions {
    /// Returns the options of a request that has the default limits and no spool.
    pub fn new(kind: RequestKind, timeout: Duration) -> Self {
        Self {
            kind,
            timeout,
            execution_timeout: None,
            busy_timeout_ms: None,
            client: None,
            row_spool: None,
            is_chain: false,
        }
    }
}

/// An open transaction. Dropping it rolls it back.
pub struct InteractiveTransaction {
    transactions: Arc<Transactions>,
    /// The concurrency mode. A deferred transaction changes to [`TransactionMode::Write`] when it requests the write
    /// lock.
    mode: TransactionMode,
    counters: SessionCounters,
    /// Whether foreign keys are enforced. `None` uses the cluster setting.
    foreign_keys: Option<bool>,
    /// What the fork must contain when it is opened.
    consistency: ReadRequest,
    /// The options of the latest request. They also apply to a COMMIT or a description that follows it.
    request: RequestOptions,
    /// See [`Self::set_author`].
    author: Option<Author>,
    lock_guard: Option<WriteLockGuard>,
    /// Makes a pause of all writes wait for this transaction. `None` while the transaction only reads.
    admitted: Option<AdmittedWrite>,
    /// The latest request, which is logged if this transaction blocks other writes.
    last_request: Option<Arc<ActiveWrite>>,
    /// The latest fork, if it included unpublished entries when it was opened.
    head_fork: Option<ForkHandle>,
    phase: Phase,
}

enum Phase {
    /// No statement has run yet.
    NotStarted,
    Open(Box<TransactionState>),
    /// The COMMIT could not be proposed. Its entry is kept so that the COMMIT can be retried or forwarded to the
    /// leader.
    Unsent(Box<entry::TransactionCommit>),
    /// The transaction has ended, for the given reason.
    Ended(String),
}

/// The fork of an open transaction and the statements that have run in it.
struct TransactionState {
    fork: Fork,
    entry: entry::TransactionCommit,
    /// The memory reserved for the statements in `entry`.
    memory: Reservation,
    /// Whether the transaction is read-only. Such a transaction is never replayed, so `entry` does not keep its
    /// statements.
    is_read_only: bool,
    has_written: bool,
    /// Whether the current request contains `PRAGMA write_lock`.
    requests_lock: bool,
    /// Whether a statement caused a rollback.
    has_rolled_back: bool,
    /// If the fork was opened without confirming leadership with a quorum, the term in which this node was the leader.
    unconfirmed_term: Option<u64>,
}

/// Why a transaction cannot continue.
struct AbortCause {
    /// The limit that the transaction would exceed again if it were repeated.
    limit: Option<TransactionLimit>,
    reason: String,
}

impl From<ForkError> for AbortCause {
    fn from(error: ForkError) -> Self {
        let limit = match &error {
            ForkError::Node(failure) if failure.is_disk_full() => Some(TransactionLimit::DiskSpace),
            ForkError::Node(sqlite::Error::OutOfMemory(_) | sqlite::Error::StackExhausted) => {
                Some(TransactionLimit::Memory)
            }
            ForkError::Node(sqlite::Error::SchemaChangeRejected) => Some(TransactionLimit::SchemaChanges),
            ForkError::OutOfMemory(denied) => return (*denied).into(),
            ForkError::Node(_) | ForkError::Aborted | ForkError::Discarded | ForkError::Ended => None,
        };
        let reason = error.to_string();
        Self { limit, reason }
    }
}

impl From<Exhausted> for AbortCause {
    fn from(denied: Exhausted) -> Self {
        Self {
            limit: denied.is_too_large.then_some(TransactionLimit::Memory),
            reason: denied.to_string(),
        }
    }
}

impl From<AbortCause> for Error {
    fn from(AbortCause { limit, reason }: AbortCause) -> Self {
        match limit {
            Some(limit) => Self::Transaction(TransactionError::ExceedsLimit { limit, reason }),
            None => Self::Transaction(TransactionError::Aborted(reason)),
        }
    }
}

/// Cancels a fork's running statement if the request's future is dropped.
struct CancelOnDrop(Option<ForkHandle>);

/// Begins interactive transactions, and commits or aborts the transactions of other nodes.
pub struct Transactions {
    writer: Writer,
    reader: Reader,
    checkpoints: Checkpoints,
    proposal_queue: Arc<ProposalQueue>,
    write_lock: Arc<WriteLock>,
    raft_node: Arc<RaftNode>,
    log: Log,
    publisher: Arc<Publisher>,
    databases: Arc<Databases>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    runner: Runner,
    limits: TransactionLimits,
}

impl Transactions {
    pub(super) fn new(components: &Components, writer: Writer, reader: Reader) -> Self {
        Self {
            writer,
            reader,
            checkpoints: Checkpoints::new(components),
            proposal_queue: components.proposal_queue.clone(),
            write_lock: components.write_lock.clone(),
            raft_node: components.consensus.node.clone(),
            log: components.log.clone(),
            publisher: components.executor.publisher.clone(),
            databases: components.databases.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            clock: components.environment.clock.clone(),
            random: components.environment.random.clone(),
            runner: components.environment.runner,
            limits: components.config.transactions,
        }
    }

    /// Begins a transaction on this node. If the transaction ends successfully, it has seen every write that was
    /// acknowledged before its first statement.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] if the mode requires the leader and this node is not an active leader,
    /// [`TransactionError::Busy`] if waiting for the write lock times out, and [`Error::WritesPaused`] during a pause.
    pub fn begin(
        self: &Arc<Self>,
        mode: TransactionMode,
        options: BeginOptions,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<InteractiveTransaction, Error>> {
        Box::pin(async move {
            self.reader.check_serves_current_data()?;
            if matches!(mode, TransactionMode::Write | TransactionMode::Deferred) {
                // Followers forward to a new leader before it is active, but only an active leader grants the write lock.
                self.raft_node.require_leadership(Leadership::Active)?;
            }
            let mut transaction = InteractiveTransaction::new(self.clone(), mode, options, timeout);
            if matches!(mode, TransactionMode::Write | TransactionMode::Concurrent) {
                transaction.admitted = Some(self.writer.write_pause().admit()?);
            }
            if mode == TransactionMode::Write {
                transaction.acquire_write_lock(Instant::now() + timeout).await?;
                // Leadership may have moved during the wait, and only the leader's lock excludes other writers.
                self.raft_node.require_leadership(Leadership::Elected)?;
            }
            Ok(transaction)
        })
    }

    /// Commits an entry that another node obtained from [`InteractiveTransaction::take_entry`] (leader only).
    ///
    /// # Errors
    ///
    /// See [`Writer::write`]. Use [`Self::abort`] to resolve an unknown outcome.
    pub fn commit(
        &self,
        entry: entry::TransactionCommit,
        author: Option<Author>,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<CommitOutcome, Error>> {
        Box::pin(async move {
            let (reply, _) = self.submit_commit(entry, author, None, timeout).await;
            to_commit_outcome(reply)
        })
    }

    /// Aborts the transaction whose COMMIT has the idempotency key `key`, unless that transaction already has an
    /// outcome (leader only). Returns the final outcome in either case. This call is idempotent.
    pub fn abort(&self, key: IdempotencyKey, timeout: Duration) -> BoxFuture<'_, Result<CommitOutcome, Error>> {
        let abort = AbortTransaction { key: Some(key) };
        Box::pin(async move { to_commit_outcome(self.writer.resolve_write_outcome(abort, timeout).await) })
    }

    /// Returns the cluster's foreign key setting, which applies to sessions that do not override it.
    pub fn enforces_foreign_keys(&self) -> bool {
        self.state.applier.enforces_foreign_keys()
    }

    /// Returns the maximum number of open transactions on this node.
    pub fn open_max(&self) -> usize {
        self.limits.open_max
    }

    /// Returns the index at which this node's log ends, including the commits that are about to be proposed. Raft's
    /// metrics cannot report it, because openraft can append and commit an entry between two updates of its metrics.
    fn last_log_index(&self) -> u64 {
        let last_pending = self.publisher.last_pending_index().unwrap_or(0);
        last_pending.max(self.log.status().last.map_or(0, |last| last.index))
    }

    /// Waits until an entry in this leader's log has been applied. After the term, a new leader may truncate the entry.
    async fn wait_applied_as_leader(&self, index: u64, timeout: Duration) -> Result<(), Error> {
        let term = self.raft_node.require_leadership(Leadership::Active)?;
        term.run(self.raft_node.wait_applied(index, timeout)).await?
    }

    async fn open_fork(&self, options: ForkOptions) -> Result<Fork, Error> {
        let forks = self.databases.forks();
        let opened = match forks.open_inline(&options) {
            Some(opened) => opened,
            None => self.runner.run_low_priority(move || forks.open(&options)).await?,
        };
        opened.map_err(|error| match error {
            sqlite::Error::Busy => {
                Error::Overloaded("too many open transactions or not enough memory; try again later")
            }
            sqlite::Error::SchemaMemoryExhausted => Error::Overloaded(
                "not enough memory for another transaction, because each keeps a copy of this large schema and its \
                 statistics; try again later, give the node more memory, or run DELETE FROM sqlite_stat4, which can \
                 worsen query plans",
            ),
            error => error.into(),
        })
    }

    /// Submits a COMMIT. Like any write, the COMMIT first waits for the write lock to be released, unless the
    /// transaction itself holds the lock through `lock_guard`.
    async fn submit_commit(
        &self,
        mut entry: entry::TransactionCommit,
        author: Option<Author>,
        lock_guard: Option<WriteLockGuard>,
        timeout: Duration,
    ) -> Completion {
        self.writer.set_key_limits(entry.key.as_mut());
        let options = WriteOptions {
            execution_time_max: replay_time_max(&entry),
            busy_timeout_ms: entry.busy_timeout_ms,
            ..WriteOptions::default()
        };
        let command = Command::with_author(CommandAction::Transaction(entry), author);
        let started_at = Instant::now();
        let (result, command) = self.writer.submit_write(command, options, lock_guard, timeout).await;
        self.writer.record_latency(started_at, &result);
        (result, command)
    }
}

/// Returns how long replaying a transaction may take.
pub fn replay_time_max(entry: &entry::TransactionCommit) -> Duration {
    match entry.timeout_us {
        0 | u64::MAX => Duration::MAX,
        us => Duration::from_micros(us),
    }
}

/// Converts the result of a COMMIT or abort entry to its outcome.
fn to_commit_outcome(reply: Result<WriteReply, Error>) -> Result<CommitOutcome, Error> {
    let reply = reply.map_err(|error| {
        let limit = match error {
            Error::Discarded(DiscardedWrite::OutOfDiskSpace(_)) => Some(TransactionLimit::DiskSpace),
            Error::Discarded(DiscardedWrite::ExceedsMemoryLimit(_)) => Some(TransactionLimit::Memory),
            Error::Discarded(DiscardedWrite::ChangesSchema) => Some(TransactionLimit::SchemaChanges),
            Error::Discarded(_) => None,
            _ => return error,
        };
        let reason = error.to_string();
        AbortCause { limit, reason }.into()
    })?;
    CommitOutcome::from_reply(&reply)
}

impl CommitOutcome {
    /// Returns the outcome that the reply to a COMMIT or abort entry reports.
    ///
    /// # Errors
    ///
    /// Returns [`TransactionError::Aborted`] if the COMMIT failed for a reason other than a conflict.
    pub fn from_reply(reply: &WriteReply) -> Result<Self, Error> {
        match (reply.outcome(), &reply.error) {
            (_, None) => Ok(Self::Committed(reply.index)),
            (ReplyOutcome::Summarized, _) => Ok(Self::CommittedByOtherAttempt),
            (ReplyOutcome::Aborted, _) => Ok(Self::Aborted),
            (ReplyOutcome::Evicted | ReplyOutcome::KeyExpired, _) => Ok(Self::Unknown),
            (ReplyOutcome::KeyReused, _) => Ok(Self::KeyReused),
            (ReplyOutcome::Complete, Some(failure)) => match ConflictCause::from_code(&failure.code) {
                Some(cause) => Ok(Self::Conflict(cause)),
                None => Err(Error::Transaction(TransactionError::Aborted(failure.message.clone()))),
            },
        }
    }
}

impl InteractiveTransaction {
    /// Returns a transaction that holds no lock, and that a pause of all writes does not wait for.
    fn new(transactions: Arc<Transactions>, mode: TransactionMode, options: BeginOptions, timeout: Duration) -> Self {
        let consistency = options.consistency.filter(|_| mode == TransactionMode::Read);
        Self {
            transactions,
            mode,
            counters: options.counters,
            foreign_keys: options.foreign_keys,
            consistency: consistency.unwrap_or_else(|| ReadRequest::new(ReadLevel::Linearizable, timeout)),
            request: RequestOptions::new(RequestKind::Request, timeout),
            author: None,
            lock_guard: None,
            admitted: None,
            last_request: None,
            head_fork: None,
            phase: Phase::NotStarted,
        }
    }

    /// Sets the user on whose behalf the next statements and the COMMIT run.
    pub fn set_author(&mut self, author: Option<Author>) {
        self.author = author;
    }

    fn schema_policy(&self) -> SchemaPolicy {
        match self.mode {
            // A read-only transaction cannot commit a change, so its statements need no check.
            TransactionMode::Read => SchemaPolicy::AllowChanges,
            TransactionMode::Deferred | TransactionMode::Write | TransactionMode::Concurrent => {
                SchemaPolicy::for_author(self.author.as_ref())
            }
        }
    }

    /// Runs statements in order and returns one result per statement, including statements that fail.
    ///
    /// Exceeding the execution timeout, or dropping the returned future before it completes, aborts the transaction.
    ///
    /// # Errors
    ///
    /// [`TransactionError::Aborted`], [`TransactionError::ExceedsLimit`], [`TransactionError::Lost`],
    /// [`TransactionError::Conflict`] and [`TransactionError::Busy`] end the transaction. The first call can also
    /// return any error of a read confirmation, and the first write can return [`Error::WritesPaused`]. Such an error
    /// does not end the transaction, so the call can be retried.
    pub fn run(
        &mut self,
        statements: Vec<Statement>,
        options: RequestOptions,
    ) -> BoxFuture<'_, Result<Vec<StatementResult>, Error>> {
        let RequestOptions { kind, timeout, .. } = options;
        self.request = options;
        Box::pin(async move {
            if let Err(quarantined) = self.transactions.health.check_quarantine() {
                // A retry of this request would return to this node, whereas a new transaction can run on another.
                self.lock_guard = None;
                return Err(self.end_as_lost(&quarantined.to_string()));
            }
            let deadline = Instant::now() + timeout;
            let mut _running = self.begin_request();
            // The write lock may have been revoked between BEGIN and the first statement. The transaction has not read
            // anything yet, so it can safely reacquire the lock.
            if matches!(self.phase, Phase::NotStarted) && self.lock_guard.as_ref().is_some_and(|guard| !guard.is_held())
            {
                self.acquire_write_lock(deadline).await?;
                _running = self.begin_request();
            }
            let queue = self.transactions.proposal_queue.clone();
            let write = ActiveWrite {
                client: self.request.client,
                is_read_only: self.mode == TransactionMode::Read,
                ..queue.make_active_write(statements.iter())
            };
            self.last_request = Some(Arc::new(write.clone()));
            self.publish_last_request();
            let work = async {
                let executed = self.run_all(statements, kind, deadline).await;
                self.wait_for_page_gate(timeout).await?;
                let (results, counters) = executed?;
                self.counters = counters;
                Ok(results)
            };
            let listed = queue.run_as_active_write(write, work).await;
            let executed = listed.unwrap_or_else(|_| Err(self.end_with_reason(REQUEST_CANCELED_REASON)));
            if matches!(self.phase, Phase::Ended(_)) {
                self.lock_guard = None;
            }
            executed
        })
    }

    /// Describes `statement` against the schema that this transaction sees. Returns `None` if the caller should use an
    /// ordinary read-only connection instead, e.g. because no statement has run yet. Dropping the returned future
    /// before it completes aborts the transaction.
    pub fn describe(
        &mut self,
        statement: String,
    ) -> BoxFuture<'_, Result<Option<Result<StatementDescription, sqlite::SqlError>>, Error>> {
        Box::pin(async move {
            let state = match mem::replace(&mut self.phase, Phase::Ended(REQUEST_CANCELED_REASON.to_owned())) {
                Phase::Open(state) => state,
                other => {
                    self.phase = other;
                    return Ok(None);
                }
            };
            let statements = [Statement::new(statement)];
            let time_max = self.transactions.writer.execution_time_max(&statements, None);
            let queue = self.transactions.proposal_queue.clone();
            let write = ActiveWrite {
                client: self.request.client,
                is_read_only: true,
                ..queue.make_active_write(statements.iter())
            };
            let fork = state.fork.handle();
            let describe = move || Ok((state.fork.describe(&statements[0].sql), state));
            let running = self.run_in_fork(fork, time_max, describe);
            let listed = queue.run_as_active_write(write, running).await;
            let (described, state) = listed.unwrap_or_else(|_| Err(self.end_with_reason(REQUEST_CANCELED_REASON)))?;
            self.phase = Phase::Open(state);
            Ok(described)
        })
    }

    /// Returns the results of `statements` and the counters after them. Neither has passed the page gate yet.
    async fn run_all(
        &mut self,
        mut statements: Vec<Statement>,
        kind: RequestKind,
        deadline: Instant,
    ) -> Result<(Vec<StatementResult>, SessionCounters), Error> {
        let spool = self.request.row_spool.take();
        // This future is copied for every statement, so the large futures that most statements do not need are boxed.
        // If it is dropped, the transaction stays in the `Ended` phase that is stored here.
        let mut state = match mem::replace(&mut self.phase, Phase::Ended(REQUEST_CANCELED_REASON.to_owned())) {
            Phase::Open(state) => state,
            Phase::NotStarted => match Box::pin(self.open_fork(self.counters, deadline)).await {
                Ok(state) => state,
                Err(error) => {
                    self.phase = Phase::NotStarted;
                    return Err(error);
                }
            },
            Phase::Unsent(_) => return Err(self.end_with_reason(ALREADY_ENDED_REASON)),
            Phase::Ended(reason) => return Err(self.end_with_reason(&reason)),
        };
        let is_chain = self.request.is_chain;
        // The first write can cause a replay, which would not stop at an error.
        if is_chain && !state.has_written {
            statements.truncate(1);
        }
        state.requests_lock = false;
        state.fork.set_schema_policy(self.schema_policy());
        let sent_count = state.entry.statements.len();
        let time_max = self
            .transactions
            .writer
            .execution_time_max(&statements, self.request.execution_timeout);
        let time_max_us = u64::try_from(time_max.as_micros()).unwrap_or(u64::MAX);
        state.entry.timeout_us = state.entry.timeout_us.saturating_add(time_max_us);
        let transactions = &self.transactions;
        let stamp = |statement| TransactionStatement {
            statement: Some(statement),
            kind: kind.into(),
            clock_us: transactions.clock.now_us(),
            seed: transactions.random.next(),
            ..TransactionStatement::default()
        };
        let mut statements: Vec<_> = statements.into_iter().map(stamp).collect();
        let started_at = Instant::now();
        let (mut state, mut results) = match state.run_inline(&mut statements) {
            Some(result) => (state, vec![result.map_err(|cause| self.end_after_fork_error(cause))?]),
            None => {
                let fork = state.fork.handle();
                let work = move || {
                    let results = if is_chain {
                        state.run_chain(statements)?
                    } else {
                        state.run_all(statements, spool)?
                    };
                    Ok((state, results))
                };
                self.run_in_fork(fork, time_max, work).await?
            }
        };
        let deadline = deadline + started_at.elapsed();
        // A deferred transaction takes the write lock after its first write has run in the fork. Other writes may have
        // committed since the fork was opened, so the transaction is then replayed on the latest content.
        if self.needs_write_lock(&state) {
            (state, results) = Box::pin(self.lock_and_rebase(state, results, sent_count, deadline)).await?;
        }
        let counters = state.fork.counters();
        if state.has_rolled_back {
            let timeout = deadline.saturating_duration_since(Instant::now());
            Box::pin(self.end_without_write(state, timeout)).await?;
            self.end_with_reason(ROLLED_BACK_REASON);
        } else {
            self.phase = Phase::Open(state);
        }
        Ok((results, counters))
    }

    /// Waits until all data that the transaction has read is published, or ends the transaction. Errors must wait too,
    /// because a conflict or a constraint violation also reveals data.
    async fn wait_for_page_gate(&mut self, timeout: Duration) -> Result<(), Error> {
        fault!(NoPageGate, return Ok(()));
        let Some(index) = self.head_fork.as_ref().and_then(ForkHandle::unpublished_read_index) else {
            return Ok(());
        };
        // If this future is dropped, the transaction stays ended.
        let phase = mem::replace(&mut self.phase, Phase::Ended(REQUEST_CANCELED_REASON.to_owned()));
        let waited = Box::pin(self.transactions.wait_applied_as_leader(index, timeout)).await;
        let Some(fork) = self.head_fork.take_if(|fork| fork.unpublished_read_index().is_some()) else {
            self.phase = phase;
            return Ok(());
        };
        Err(match waited {
            Err(Error::ReadTimeout { .. }) if !fork.is_discarded() => self.end_with_reason(UNREPLICATED_REASON),
            _ => self.end_as_lost(UNREPLICATED_REASON),
        })
    }

    /// Returns whether the statements that have just run require the transaction to acquire the write lock.
    fn needs_write_lock(&self, state: &TransactionState) -> bool {
        let is_needed = match self.mode {
            TransactionMode::Deferred => state.has_written || state.requests_lock,
            TransactionMode::Write => state.requests_lock && !self.holds_write_lock(),
            TransactionMode::Concurrent | TransactionMode::Read => false,
        };
        is_needed && !state.has_rolled_back
    }

    fn holds_write_lock(&self) -> bool {
        self.lock_guard.as_ref().is_some_and(WriteLockGuard::is_held)
    }

    /// Exempts `fork` from the limit on the size of the WAL while this transaction holds the write lock. Aborting it
    /// would gain nothing, because no other write can grow the WAL during that time.
    fn protect_fork(&self, fork: &Fork) {
        if let Some(guard) = &self.lock_guard {
            fork.protect_while(guard.watch_grant());
        }
    }

    /// Suspends the idle timeout of the write lock, if this transaction has acquired it.
    fn begin_request(&self) -> Option<RunningRequest> {
        let hold_max = self
            .request
            .execution_timeout
            .map(|requested| self.transactions.writer.execution_time_max(&[], Some(requested)));
        Some(self.lock_guard.as_ref()?.begin_request(hold_max.unwrap_or_default()))
    }

    /// Passes the latest request to the write lock, if this transaction holds it.
    fn publish_last_request(&self) {
        if let Some((guard, request)) = self.lock_guard.as_ref().zip(self.last_request.as_ref()) {
            guard.set_last_request(request.clone());
        }
    }

    /// Acquires the write lock, or ends the transaction at `deadline`. Returns successfully without the lock if the
    /// lock is disabled or this node is no longer the leader.
    async fn acquire_write_lock(&mut self, deadline: Instant) -> Result<(), Error> {
        self.mode = TransactionMode::Write;
        let transactions = &self.transactions;
        let deadline = busy_deadline(self.request.busy_timeout_ms, deadline).unwrap_or(deadline);
        if transactions.limits.uses_write_lock
            && let Ok(term) = transactions.raft_node.require_leadership(Leadership::Active)
            && let Ok(lock_guard) = term.run(transactions.write_lock.acquire(deadline)).await
        {
            self.lock_guard = lock_guard;
            self.publish_last_request();
            if self.lock_guard.is_none() {
                self.end_with_reason(LOCK_TIMEOUT_REASON);
                return Err(Error::Transaction(TransactionError::Busy));
            }
        }
        Ok(())
    }

    /// Opens a fork that satisfies the consistency level. For the holder of the write lock, it contains the whole log.
    async fn open_fork(
        &mut self,
        counters: SessionCounters,
        deadline: Instant,
    ) -> Result<Box<TransactionState>, Error> {
        let transactions = &self.transactions;
        let mut options = ForkOptions {
            is_read_only: self.mode == TransactionMode::Read,
            starts_at_head: self.holds_write_lock(),
            withholds_hidden_rowids: self.mode == TransactionMode::Concurrent,
            foreign_keys: self
                .foreign_keys
                .unwrap_or_else(|| transactions.enforces_foreign_keys()),
            counters,
        };
        let remaining = || deadline.saturating_duration_since(Instant::now());
        // Followers may already show any entry in the log.
        let log_end = transactions.last_log_index();
        let mut unconfirmed_term = if options.starts_at_head {
            transactions.reader.confirm_doubtful_leadership(remaining()).await.ok()
        } else {
            None
        };
        let at_head = match unconfirmed_term {
            Some(_) => Some(transactions.open_fork(options).await?).filter(|fork| fork.head_index() >= log_end),
            None => None,
        };
        let mut fork = match at_head {
            Some(fork) => fork,
            None => {
                unconfirmed_term = None;
                let request = ReadRequest {
                    timeout: remaining(),
                    ..self.consistency
                };
                transactions.reader.confirm_read_on_any_node(request).await?;
                // The holder of the write lock is not paused. The transactions that the pause waits for may need the
                // lock, and the holder's own snapshot is released before the next write is executed.
                if options.starts_at_head {
                    // This node may have been deposed and reelected during the confirmation.
                    let log_end = log_end.min(transactions.last_log_index());
                    match transactions.wait_applied_as_leader(log_end, remaining()).await {
                        Err(Error::NotLeader { .. }) => options.starts_at_head = false,
                        waited => waited?,
                    }
                } else {
                    transactions
                        .checkpoints
                        .wait_for_read_pause(ReadLength::Unbounded, remaining())
                        .await;
                }
                transactions.open_fork(options).await?
            }
        };
        self.protect_fork(&fork);
        fork.set_schema_policy(self.schema_policy());
        self.head_fork = (!fork.is_published()).then(|| fork.handle());
        let entry = entry::TransactionCommit {
            base: fork.content_id(),
            foreign_keys: options.foreign_keys,
            withholds_hidden_rowids: options.withholds_hidden_rowids,
            ..entry::TransactionCommit::with_counters(counters)
        };
        Ok(Box::new(TransactionState {
            fork,
            entry,
            memory: Reservation::new(Share::Transactions),
            is_read_only: options.is_read_only,
            has_written: false,
            requests_lock: false,
            has_rolled_back: false,
            unconfirmed_term,
        }))
    }

    /// Acquires the write lock, and then moves the transaction to the latest content with [`Self::rebase`].
    async fn lock_and_rebase(
        &mut self,
        mut state: Box<TransactionState>,
        results: Vec<StatementResult>,
        sent_count: usize,
        deadline: Instant,
    ) -> Result<(Box<TransactionState>, Vec<StatementResult>), Error> {
        if self.admitted.is_none() {
            match self.transactions.writer.write_pause().admit() {
                Ok(admitted) => self.admitted = Some(admitted),
                Err(paused) => {
                    // Return to the state before this request, so that the client can retry the request.
                    state.fork.close();
                    state.entry.statements.truncate(sent_count);
                    let (state, _) = self.rebase(state, Vec::new(), sent_count, deadline).await?;
                    self.phase = Phase::Open(state);
                    return Err(paused);
                }
            }
        }
        // The current holder will probably commit, which makes this fork outdated. Release its snapshot before waiting,
        // so that a queue of waiting transactions does not prevent the WAL from restarting.
        if self.transactions.write_lock.is_taken() {
            state.fork.close();
        }
        self.acquire_write_lock(deadline).await?;
        self.protect_fork(&state.fork);
        match self.begin_request() {
            // A transaction on a former leader has no lock, but an outdated fork would certainly conflict at COMMIT.
            None if !state.fork.is_closed() && !self.transactions.limits.uses_write_lock => Ok((state, results)),
            _running => self.rebase(state, results, sent_count, deadline).await,
        }
    }

    /// Replays the transaction in a new fork if the database has changed. The client has already received the first
    /// `sent_count` results, so the transaction ends with a conflict if any of those results differs in the replay.
    async fn rebase(
        &mut self,
        state: Box<TransactionState>,
        results: Vec<StatementResult>,
        sent_count: usize,
        deadline: Instant,
    ) -> Result<(Box<TransactionState>, Vec<StatementResult>), Error> {
        let counters = state.entry.initial_counters();
        let mut latest = self.open_fork(counters, deadline).await.inspect_err(|error| {
            self.phase = Phase::Ended(error.to_string());
        })?;
        if latest.entry.base == state.entry.base && !state.fork.is_closed() && state.fork.is_published() {
            self.head_fork = None;
            return Ok((state, results));
        }
        latest.entry.timeout_us = state.entry.timeout_us;
        // This fork is at least as recent as the first, so it needs a confirmation only if the first did.
        latest.unconfirmed_term = state.unconfirmed_term;
        let replayed = self.run_in_fork(latest.fork.handle(), replay_time_max(&state.entry), move || {
            latest.fork.pause_statistics();
            let results = latest.replay(state.entry.statements, sent_count)?;
            latest.fork.resume_statistics();
            Ok(results.map(|results| (latest, results)))
        });
        replayed.await?.ok_or_else(|| {
            self.end_with_reason(READ_CONFLICT_REASON);
            Error::Transaction(TransactionError::Conflict)
        })
    }

    /// Runs `work`, which executes statements in `fork`, for at most `time_max`. Any failure ends the transaction.
    async fn run_in_fork<T: Send + 'static>(
        &mut self,
        fork: ForkHandle,
        time_max: Duration,
        work: impl FnOnce() -> Result<T, AbortCause> + Send + 'static,
    ) -> Result<T, Error> {
        let mut cancel = CancelOnDrop(Some(fork));
        let running = self.transactions.runner.run_low_priority(work);
        let Ok(executed) = tokio::time::timeout(time_max, running).await else {
            return Err(self.end_with_reason(&Error::Discarded(DiscardedWrite::Timeout).to_string()));
        };
        cancel.0 = None;
        executed?.map_err(|cause| self.end_after_fork_error(cause))
    }

    /// Ends the transaction after its fork could not run a statement.
    fn end_after_fork_error(&mut self, cause: AbortCause) -> Error {
        // The unpublished entries that a fork includes are discarded when this node loses leadership.
        if self.head_fork.as_ref().is_some_and(ForkHandle::is_discarded) {
            return self.end_as_lost(&cause.reason);
        }
        self.phase = Phase::Ended(cause.reason.clone());
        cause.into()
    }

    /// Ends the transaction because this node can no longer serve it, and returns an error with the reason.
    fn end_as_lost(&mut self, reason: &str) -> Error {
        self.phase = Phase::Ended(reason.to_owned());
        Error::Transaction(TransactionError::Lost(reason.to_owned()))
    }

    /// Ends the transaction and returns an error with the reason.
    fn end_with_reason(&mut self, reason: &str) -> Error {
        self.phase = Phase::Ended(reason.to_owned());
        Error::Transaction(TransactionError::Aborted(reason.to_owned()))
    }

    /// Commits the transaction. The transaction ends, unless the outcome is [`CommitOutcome::ForeignKeyViolation`].
    ///
    /// `key` must be unique to this transaction, and the same for every retry of its COMMIT.
    ///
    /// # Errors
    ///
    /// See [`Writer::write`]. If nothing was appended to the log, e.g. after [`Error::NotLeader`], either retry or pass
    /// the result of [`Self::take_entry`] to [`Transactions::commit`] on the leader. Use
    /// [`Transactions::abort`] to resolve an unknown outcome.
    pub fn commit(&mut self, key: IdempotencyKey, timeout: Duration) -> BoxFuture<'_, Result<CommitOutcome, Error>> {
        Box::pin(async move {
            let mut entry = match mem::replace(&mut self.phase, Phase::Ended(OUTCOME_UNKNOWN_REASON.to_owned())) {
                Phase::Open(state) => {
                    if let Err(violation) = state.fork.check_deferred_foreign_keys() {
                        self.phase = Phase::Open(state);
                        return Ok(CommitOutcome::ForeignKeyViolation(violation));
                    }
                    if !state.has_written {
                        let index = state.fork.base_index();
                        self.end_without_write(state, timeout).await?;
                        return Ok(CommitOutcome::Committed(index));
                    }
                    // A content ID is unique only among published states. Without one, the reads are replayed.
                    let base = if state.fork.is_published() { state.entry.base } else { 0 };
                    entry::TransactionCommit { base, ..state.entry }
                }
                Phase::Unsent(entry) => *entry,
                Phase::NotStarted => {
                    self.end_with_reason(ALREADY_ENDED_REASON);
                    return Ok(CommitOutcome::Committed(*self.transactions.state.applied.borrow()));
                }
                Phase::Ended(reason) => return Err(self.end_with_reason(&reason)),
            };
            entry.key = Some(key);
            entry.busy_timeout_ms = self.request.busy_timeout_ms;
            let _running = self.begin_request();
            let lock_guard = self.lock_guard.take();
            let author = self.author.clone();
            let (reply, command) = self
                .transactions
                .submit_commit(entry, author, lock_guard, timeout)
                .await;
            let committed = to_commit_outcome(reply);
            match committed.as_ref().map_err(Error::outcome) {
                Err(WriteOutcome::NotAppended) => {
                    let command = Arc::unwrap_or_clone(command);
                    if let Some(CommandAction::Transaction(entry)) = command.action {
                        self.phase = Phase::Unsent(Box::new(entry));
                    }
                }
                Err(WriteOutcome::Unknown) => {}
                Ok(_) | Err(WriteOutcome::Rejected) => drop(self.end_with_reason(ALREADY_ENDED_REASON)),
            }
            committed
        })
    }

    /// Returns the entry that [`Self::commit`] could not propose on this node.
    pub fn take_entry(&mut self) -> Option<entry::TransactionCommit> {
        match mem::replace(&mut self.phase, Phase::Ended(ALREADY_ENDED_REASON.to_owned())) {
            Phase::Unsent(entry) => Some(*entry),
            other => {
                self.phase = other;
                None
            }
        }
    }

    /// Rolls the transaction back.
    ///
    /// # Errors
    ///
    /// Returns [`TransactionError::Lost`] if the data that the transaction read may have been out of date. The
    /// transaction is rolled back regardless.
    pub fn rollback(mut self, timeout: Duration) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(async move {
            match mem::replace(&mut self.phase, Phase::NotStarted) {
                Phase::Open(state) => self.end_without_write(state, timeout).await,
                Phase::NotStarted | Phase::Unsent(_) | Phase::Ended(_) => Ok(()),
            }
        })
    }

    /// Ends a transaction that appends no entry, and confirms that its fork was up to date if that is not yet known.
    async fn end_without_write(&mut self, state: Box<TransactionState>, timeout: Duration) -> Result<(), Error> {
        let unconfirmed_term = state.unconfirmed_term;
        fault!(NoFinalConfirmation, let unconfirmed_term = None);
        drop(state);
        // A leadership transfer that is waiting for the lock would make the confirmation fail.
        let _lock_guard = self
            .lock_guard
            .take()
            .filter(|_| self.transactions.write_lock.is_paused());
        self.end_with_reason(ALREADY_ENDED_REASON);
        if unconfirmed_term.is_none() {
            return Ok(());
        }
        // If a quorum still accepts this node in the same term, no other leader can have committed a write.
        let confirmed = self
            .transactions
            .reader
            .confirm_read(ReadRequest::new(ReadLevel::Linearizable, timeout))
            .await;
        let raft_node = &self.transactions.raft_node;
        let term = raft_node.leader_term(Leadership::Elected);
        if confirmed.is_ok() && term == unconfirmed_term {
            Ok(())
        } else {
            Err(self.end_as_lost(UNCONFIRMED_REASON))
        }
    }

    /// Returns the values of `last_insert_rowid()`, `changes()` and `total_changes()` after the last statement.
    pub fn counters(&self) -> SessionCounters {
        self.counters
    }

    /// Returns whether the transaction is open and [`Self::commit`] would not append an entry to the log.
    pub fn has_only_read(&self) -> bool {
        match &self.phase {
            Phase::NotStarted => true,
            Phase::Open(state) => !state.has_written,
            Phase::Unsent(_) | Phase::Ended(_) => false,
        }
    }

    /// Returns why the transaction ended, or `None` while it is open.
    pub fn abort_reason(&self) -> Option<String> {
        match &self.phase {
            Phase::Ended(reason) => Some(reason.clone()),
            Phase::NotStarted | Phase::Open(_) | Phase::Unsent(_) => None,
        }
    }
}

impl TransactionState {
    /// Runs a single short statement on this thread. Returns `None` if [`Self::run_all`] must run `statements` instead.
    fn run_inline(
        &mut self,
        statements: &mut Vec<TransactionStatement>,
    ) -> Option<Result<StatementResult, AbortCause>> {
        let [only] = &statements[..] else { return None };
        let executed = self
            .fork
            .run_inline(only.statement.as_ref()?, only.kind(), only.clock_us, only.seed)?;
        Some(self.record_statement(statements.pop()?, executed))
    }

    /// Runs statements in the fork. On error, returns the reason for aborting the transaction.
    fn run_all(
        &mut self,
        statements: Vec<TransactionStatement>,
        spool: Option<Arc<dyn RowSpool>>,
    ) -> Result<Vec<StatementResult>, AbortCause> {
        self.fork.set_row_spool(spool);
        let mut memory = Reservation::new(Share::Results);
        let results = statements.into_iter().map(|statement| {
            let result = self.run_statement(statement)?;
            memory.try_grow(unreserved_result_bytes(&result))?;
            Ok(result)
        });
        let results = results.collect();
        self.fork.set_row_spool(None);
        results
    }

    /// Runs the statements of a [chain](RequestOptions::is_chain). Also stops after a statement that returns rows, because
    /// the client sees it fail if they do not fit in the response.
    fn run_chain(&mut self, statements: Vec<TransactionStatement>) -> Result<Vec<StatementResult>, AbortCause> {
        let started_at = Instant::now();
        let mut results = Vec::new();
        for statement in statements {
            let mut result = self.run_statement(statement)?;
            result.counters = Some(self.fork.counters());
            let can_continue = matches!(result.kind, Some(OutcomeKind::Changes(_)));
            results.push(result);
            if !can_continue || started_at.elapsed() >= CHAIN_TIME_MAX {
                break;
            }
        }
        Ok(results)
    }

    /// Replays statements that ran in an older fork. The client has already received the first `sent_count` results.
    /// Returns the remaining results, or `None` if the replay changes a result that the client has received.
    fn replay(
        &mut self,
        statements: Vec<TransactionStatement>,
        sent_count: usize,
    ) -> Result<Option<Vec<StatementResult>>, AbortCause> {
        let mut results = Vec::new();
        let mut memory = Reservation::new(Share::Results);
        for (position, statement) in statements.into_iter().enumerate() {
            let digest = statement.digest.clone();
            let result = self.run_statement(statement)?;
            let is_equal = self.entry.statements.last().is_some_and(|last| last.digest == digest);
            if position >= sent_count {
                memory.try_grow(unreserved_result_bytes(&result))?;
                results.push(result);
            } else if !is_equal || self.has_rolled_back {
                return Ok(None);
            }
        }
        Ok(Some(results))
    }

    fn run_statement(&mut self, mut statement: TransactionStatement) -> Result<StatementResult, AbortCause> {
        if self.has_rolled_back {
            let message = format!("transaction aborted: {ROLLED_BACK_REASON}");
            return Ok(StatementResult::new(OutcomeKind::Error(SqlError::new(message))));
        }
        let kind = statement.kind();
        let clock_us = statement.clock_us;
        let seed = statement.seed;
        let sql = statement.statement.get_or_insert_default();
        let executed = self.fork.run(sql, kind, clock_us, seed);
        self.record_statement(statement, executed)
    }

    /// Adds a statement that has run in the fork to the entry, and returns its result.
    fn record_statement(
        &mut self,
        mut statement: TransactionStatement,
        executed: Result<ForkStatementResult, ForkError>,
    ) -> Result<StatementResult, AbortCause> {
        let output = executed?;
        self.has_rolled_back = output.ended_transaction;
        if self.is_read_only {
            return Ok(output.result);
        }
        statement.digest = output.digest.to_vec().into();
        statement.can_skip = output.can_skip;
        statement.revealed_rowid = output.revealed_rowid;
        let bytes = statement.encoded_len() + statement.statement.as_ref().map_or(0, Statement::overhead_bytes);
        if self.memory.bytes() + bytes > COMMAND_BYTES_MAX {
            return Err(AbortCause {
                limit: Some(TransactionLimit::Size),
                reason: TOO_LARGE_REASON.to_owned(),
            });
        }
        self.memory.try_grow(bytes)?;
        self.entry.requires_unchanged_base |= output.requires_unchanged;
        self.entry.statements.push(statement);
        self.has_written |= output.has_written;
        self.requests_lock |= output.requests_lock;
        Ok(output.result)
    }
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        if let Some(fork) = self.0.take() {
            fork.abort();
        }
    }
}
