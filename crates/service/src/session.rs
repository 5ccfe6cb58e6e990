//! Runs transactions that last over several requests: keeps those of this node, and finds the others by their tokens.
//!
//! ```text
//!  begin ──► token ──► transact, transact, … ──► commit │ rollback
//!                         │ the token names the node whose fork it is: any node sends the request there
//!                         └ no request for ten minutes, or a restart: aborted
//! ```
//!
//! A COMMIT whose outcome is not known, because its node or its answer was lost, is decided by the log: an entry that aborts the
//! transaction is added under the key of the COMMIT, and whichever of the two stands first counts.
//!
//! Invariants:
//! * A statement never runs outside of the transaction that its token names. If that is over, the statement fails.
//! * The key of a COMMIT is made from the token alone, so that each node that repeats it gets the same answer (D9).

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use std::{fmt, mem};

use auth::Permission;
use command::entry::AbortTransaction;
use command::request::{ClientKey, Key, KeyOrigin, Kind, SessionCounters, Statement, StatementResult};
use command::rows::RowEncoder;
use net::BoxFuture;
use store::error::WriteOutcome;
use store::node::transaction::{self, CommitOutcome, Transaction};
use tokio::time::Instant;
use tracing::debug;

use crate::error::{Error, FailureKind};
use crate::operation::{Answer, Operation};
use crate::route::RouteError;
use crate::{Backend, Caller, Inner, Served, Service, UnlessLeader, authorize, duration};

#[cfg(test)]
mod tests;

/// Number of transactions whose end is remembered, for clients that ask again.
const ENDED_MAX: usize = 4096;

/// Time after which a transaction is looked at again that still runs a statement although its time is over.
const BUSY_PAUSE: Duration = Duration::from_secs(1);

/// Maximum time to find out what became of a COMMIT that got no answer.
const DECISION_TIME_MAX: Duration = Duration::from_secs(10);

/// The name of a transaction, which its client sends with each request. Whoever knows it can use the transaction, so it cannot be
/// guessed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct TransactionToken {
    /// The node that holds the transaction.
    #[prost(fixed64, tag = "1")]
    pub node: u64,
    /// The first half of a random number.
    #[prost(fixed64, tag = "2")]
    high: u64,
    /// The second half; odd for a transaction that only reads.
    #[prost(fixed64, tag = "3")]
    low: u64,
    /// A log index from before the COMMIT: the key of the COMMIT must be known since then.
    #[prost(uint64, tag = "4")]
    since_index: u64,
}

impl TransactionToken {
    fn number(&self) -> u128 {
        u128::from(self.high) << 64 | u128::from(self.low)
    }

    /// Returns the permission that each request of the transaction needs: the same as its BEGIN.
    pub(crate) fn permission(&self) -> Permission {
        match is_read_only(self.number()) {
            true => Permission::Query,
            false => Permission::Request,
        }
    }

    /// Returns the key of the COMMIT. No client can send it: a key in a header has no blanks.
    fn key(&self) -> Key {
        let key = ClientKey {
            key: format!("transaction {:032x}", self.number()),
            since_index: self.since_index,
            ..ClientKey::default()
        };
        Key {
            origin: Some(KeyOrigin::Client(key)),
        }
    }
}

/// Checks whether the transaction with this number only reads.
fn is_read_only(number: u128) -> bool {
    number % 2 == 1
}

impl fmt::Display for TransactionToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:032x}{:x}", self.node, self.number(), self.since_index)
    }
}

impl FromStr for TransactionToken {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let part = |from: usize, to: usize| u64::from_str_radix(text.get(from..to)?, 16).ok();
        let token = || {
            Some(Self {
                node: part(0, 16)?,
                high: part(16, 32)?,
                low: part(32, 48)?,
                since_index: part(48, text.len())?,
            })
        };
        token().ok_or_else(|| Error::new(FailureKind::Refused, "this is no token of a transaction"))
    }
}

/// The modes in which a transaction can begin, with their numbers in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum TransactionMode {
    /// `BEGIN`: waits for its turn at its first write.
    Deferred = 0,
    /// `BEGIN IMMEDIATE`: waits for its turn at once. Its COMMIT succeeds unless the turn is lost.
    Write = 1,
    /// `BEGIN CONCURRENT`: never waits. Its COMMIT may end in a conflict.
    Concurrent = 2,
    /// `BEGIN READONLY`: only reads.
    Read = 3,
}

impl TransactionMode {
    /// Returns the mode with this name in the API.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "deferred" => Some(Self::Deferred),
            "write" => Some(Self::Write),
            "concurrent" => Some(Self::Concurrent),
            "read" => Some(Self::Read),
            _ => None,
        }
    }

    fn permission(self) -> Permission {
        match self {
            Self::Read => Permission::Query,
            Self::Deferred | Self::Write | Self::Concurrent => Permission::Request,
        }
    }
}

impl From<TransactionMode> for transaction::TransactionMode {
    fn from(mode: TransactionMode) -> Self {
        match mode {
            TransactionMode::Deferred => Self::Deferred,
            TransactionMode::Write => Self::Write,
            TransactionMode::Concurrent => Self::Concurrent,
            TransactionMode::Read => Self::Read,
        }
    }
}

/// The begin of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct BeginTransaction {
    /// The mode.
    #[prost(enumeration = "TransactionMode", tag = "1")]
    pub mode: i32,
    /// The counters of the client's session, if it has one; those of a new connection otherwise.
    #[prost(message, optional, tag = "2")]
    pub counters: Option<SessionCounters>,
    /// Whether foreign keys are enforced; the cluster's setting if absent.
    #[prost(bool, optional, tag = "3")]
    pub foreign_keys: Option<bool>,
}

impl BeginTransaction {
    /// Begins a transaction without a session before it.
    pub fn new(mode: TransactionMode) -> Self {
        Self {
            mode: mode.into(),
            counters: None,
            foreign_keys: None,
        }
    }

    pub(crate) fn permission(self) -> Permission {
        self.mode().permission()
    }
}

/// Statements to run in a transaction.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TransactionStatements {
    /// The transaction.
    #[prost(message, required, tag = "1")]
    pub token: TransactionToken,
    /// The statements.
    #[prost(message, repeated, tag = "2")]
    pub statements: Vec<Statement>,
    /// The form of the results.
    #[prost(enumeration = "Kind", tag = "3")]
    pub kind: i32,
}

/// The end of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct EndTransaction {
    /// The transaction.
    #[prost(message, required, tag = "1")]
    pub token: TransactionToken,
    /// Whether to commit it, or to roll it back.
    #[prost(bool, tag = "2")]
    pub is_commit: bool,
}

/// The answer to a request of a transaction.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TransactionReply {
    /// The token for the next request. Older ones of the same transaction stay valid.
    #[prost(message, optional, tag = "1")]
    pub token: Option<TransactionToken>,
    /// The result of each statement, in order.
    #[prost(message, repeated, tag = "2")]
    pub results: Vec<StatementResult>,
    /// After a COMMIT: the log index at which the transaction took effect.
    #[prost(uint64, tag = "3")]
    pub index: u64,
    /// The counters of the client's session after the request.
    #[prost(message, optional, tag = "4")]
    pub counters: Option<SessionCounters>,
}

/// The open transactions of a node, and the ends of the latest others.
#[derive(Default)]
pub struct Sessions {
    state: Mutex<SessionTable>,
    /// See [`TransactionCounts`].
    counts: [AtomicU64; 4],
}

#[derive(Default)]
struct SessionTable {
    /// Ordered, so that the simulator ends them in the same order each time.
    open: BTreeMap<u128, Arc<Session>>,
    /// Whether a task looks for idle transactions.
    is_watched: bool,
    ended: HashMap<u128, TransactionEnd>,
    /// The numbers in `ended`, the oldest first.
    order: VecDeque<u128>,
}

/// An open transaction, and the client's use of it.
struct Session {
    /// `None` once the transaction is over. Locked while a request uses it.
    transaction: tokio::sync::Mutex<Option<Transaction>>,
    last_used: Mutex<Instant>,
}

/// The end of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
enum TransactionEnd {
    Committed {
        index: u64,
    },
    RolledBack,
    /// It ended without its client, or its COMMIT failed, with this error.
    Failed(Error),
}

/// Numbers of transactions of a node, since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionCounts {
    /// Transactions that are open now.
    pub open: usize,
    /// Committed transactions.
    pub committed: u64,
    /// Transactions that their clients have rolled back.
    pub rolled_back: u64,
    /// Transactions that ended in a conflict.
    pub conflicts: u64,
    /// Transactions that were ended without their clients.
    pub aborted: u64,
}

impl TransactionEnd {
    /// Returns the error of a request that came after this end.
    fn error(self) -> Error {
        match self {
            Self::Committed { .. } => Error::new(
                FailureKind::TransactionCommitted,
                "the transaction is over: it was committed already",
            ),
            Self::RolledBack => aborted("it was rolled back"),
            Self::Failed(error) => error,
        }
    }
}

pub(crate) fn aborted(reason: &str) -> Error {
    let text = format!("the transaction is over: {reason}");
    Error::new(FailureKind::TransactionAborted, text)
}

fn conflict() -> Error {
    let text = "database is locked: other clients have changed what this transaction has read or written; nothing of it took \
                effect: run it again from its BEGIN";
    Error::new(FailureKind::TransactionConflict, text)
}

impl Sessions {
    /// Returns the numbers for `/metrics`.
    pub fn counts(&self) -> TransactionCounts {
        let [committed, rolled_back, conflicts, aborted] = &self.counts;
        TransactionCounts {
            open: self.table().open.len(),
            committed: committed.load(Ordering::Relaxed),
            rolled_back: rolled_back.load(Ordering::Relaxed),
            conflicts: conflicts.load(Ordering::Relaxed),
            aborted: aborted.load(Ordering::Relaxed),
        }
    }

    /// Locks the table. Nothing panics under this lock, so a poisoned one still holds good data.
    fn table(&self) -> MutexGuard<'_, SessionTable> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns an open transaction, or the end of another; `None` if this process does not know it.
    fn find(&self, number: u128) -> Result<Arc<Session>, Option<TransactionEnd>> {
        let table = self.table();
        match table.open.get(&number) {
            Some(session) => Ok(Arc::clone(session)),
            None => Err(table.ended.get(&number).cloned()),
        }
    }

    /// Removes a transaction that has ended, and remembers its end.
    fn end(&self, number: u128, end: TransactionEnd) {
        let mut table = self.table();
        if table.open.remove(&number).is_none() {
            return;
        }
        let counter = match &end {
            TransactionEnd::Committed { .. } => 0,
            TransactionEnd::RolledBack => 1,
            TransactionEnd::Failed(error) if error.kind() == FailureKind::TransactionConflict => 2,
            TransactionEnd::Failed(_) => 3,
        };
        self.counts[counter].fetch_add(1, Ordering::Relaxed);
        table.ended.insert(number, end);
        table.order.push_back(number);
        if table.order.len() > ENDED_MAX
            && let Some(oldest) = table.order.pop_front()
        {
            table.ended.remove(&oldest);
        }
    }

    /// Checks whether `caller` may begin one more of `open_max` transactions. Half of them are reserved for those who may write.
    fn has_room(&self, caller: &Caller, open_max: usize) -> bool {
        let open = &self.table().open;
        let reading = || open.keys().filter(|number| is_read_only(**number)).count();
        open.len() < open_max && (caller.identity.may(Permission::Request) || reading() < open_max.div_ceil(2))
    }

    /// Adds a transaction. Returns whether the caller must see to it that idle ones end: nobody does yet.
    fn begin(&self, number: u128, transaction: Transaction) -> bool {
        let session = Session {
            transaction: tokio::sync::Mutex::new(Some(transaction)),
            last_used: Mutex::new(Instant::now()),
        };
        let mut table = self.table();
        table.open.insert(number, Arc::new(session));
        !mem::replace(&mut table.is_watched, true)
    }

    /// Aborts the transactions that have had no request for `idle_max`. Returns the time until the next look; `None` if none is open.
    fn expire(&self, idle_max: Duration) -> Option<Duration> {
        let open: Vec<_> = {
            let mut table = self.table();
            table.is_watched = !table.open.is_empty();
            table
                .open
                .iter()
                .map(|(number, session)| (*number, Arc::clone(session)))
                .collect()
        };
        let next_looks = open.into_iter().map(|(number, session)| {
            let left = idle_max.saturating_sub(session.idle());
            if !left.is_zero() {
                return left;
            }
            // A request that takes long is no idle client.
            if let Ok(mut transaction) = session.transaction.try_lock() {
                transaction.take();
                let reason = format!("it had no request for {}", duration::text(idle_max));
                self.end(number, TransactionEnd::Failed(aborted(&reason)));
            }
            BUSY_PAUSE
        });
        next_looks.min()
    }
}

impl Session {
    fn touch(&self) {
        *self.last_used.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
    }

    fn idle(&self) -> Duration {
        self.last_used.lock().unwrap_or_else(PoisonError::into_inner).elapsed()
    }
}

/// Aborts each transaction once it has had no request for `idle_max`, until none is open.
async fn expire(service: Weak<Inner>, idle_max: Duration) {
    let mut next_look = Some(idle_max);
    while let Some(pause) = next_look {
        tokio::time::sleep(pause).await;
        next_look = service.upgrade().and_then(|inner| inner.sessions.expire(idle_max));
    }
}

impl Service {
    /// Returns the transactions of this node.
    pub fn sessions(&self) -> &Sessions {
        &self.0.sessions
    }

    /// Begins a transaction. The reply has its token.
    ///
    /// # Errors
    ///
    /// Nothing was begun then, or it ends by itself.
    pub async fn begin(&self, caller: &Caller, begin: BeginTransaction) -> Result<Served<TransactionReply>, Error> {
        admit(caller, begin.permission())?;
        self.on_holder(caller, Operation::Begin(begin)).await
    }

    /// Runs statements in a transaction, one after the other. One that fails has no effect, and the transaction goes on.
    ///
    /// # Errors
    ///
    /// [`FailureKind::TransactionConflict`] and [`FailureKind::TransactionAborted`] say that the transaction is over and nothing of
    /// it took effect. After any other error it may be open, and the statements may have run in it.
    pub async fn transact(
        &self,
        caller: &Caller,
        token: TransactionToken,
        statements: Vec<Statement>,
        kind: Kind,
    ) -> Result<Served<TransactionReply>, Error> {
        admit(caller, token.permission())?;
        crate::sql::check(&statements)?;
        crate::sql::check_unconditional(
            &statements,
            "a transaction can look at the number of rows, and roll back",
        )?;
        let statements = TransactionStatements {
            token,
            statements,
            kind: kind.into(),
        };
        self.on_holder(caller, Operation::Transact(statements)).await
    }

    /// Commits a transaction. May be repeated, on any node, and returns the same outcome then.
    ///
    /// # Errors
    ///
    /// [`FailureKind::TransactionConflict`] and [`FailureKind::TransactionAborted`]: nothing took effect.
    /// [`FailureKind::Unknown`]: ask again. [`FailureKind::Refused`]: a foreign key is violated, and the transaction is still open.
    pub async fn commit(&self, caller: &Caller, token: TransactionToken) -> Result<Served<TransactionReply>, Error> {
        admit(caller, token.permission())?;
        let end = EndTransaction { token, is_commit: true };
        // The other half of the time is for the log, if the node does not answer.
        let patient = Caller {
            timeout: caller.timeout / 2,
            ..caller.clone()
        };
        match self.on_holder(&patient, Operation::End(end)).await {
            Err(error) if error.outcome() != WriteOutcome::Refused => {
                debug!(%error, "outcome of a COMMIT unknown");
                let reply = self.decide(caller, token).await?;
                Ok(Served {
                    answer: reply,
                    by: None,
                })
            }
            answer => answer,
        }
    }

    /// Rolls a transaction back. Succeeds for one that is over, too.
    ///
    /// # Errors
    ///
    /// [`FailureKind::TransactionCommitted`] if it was committed, [`FailureKind::Unknown`] if nobody can tell now.
    pub async fn rollback(&self, caller: &Caller, token: TransactionToken) -> Result<TransactionReply, Error> {
        admit(caller, token.permission())?;
        let end = EndTransaction {
            token,
            is_commit: false,
        };
        match self.on_holder(caller, Operation::End(end)).await {
            Err(error) if error.outcome() != WriteOutcome::Refused => self.undo(caller, token).await,
            served => served.map(|served| served.answer),
        }
    }

    /// Runs an operation on the node that holds its transaction.
    async fn on_holder(&self, caller: &Caller, operation: Operation) -> Result<Served<TransactionReply>, Error> {
        let mut forwarded = operation.into();
        let served = self.run(caller, &mut forwarded, RowEncoder::default).await?;
        served.try_map(transaction_reply)
    }

    /// Finds out what became of a COMMIT, and aborts the transaction unless it was committed.
    async fn decide(&self, caller: &Caller, token: TransactionToken) -> Result<TransactionReply, Error> {
        if is_read_only(token.number()) {
            // It has no entry, and those who may only read must not add any.
            return Err(over(None));
        }
        let caller = Caller {
            timeout: caller.timeout.min(DECISION_TIME_MAX),
            ..forwarding(caller)
        };
        let abort = AbortTransaction { key: Some(token.key()) };
        let mut forwarded = Operation::Abort(abort).into();
        let served = self.run(&caller, &mut forwarded, RowEncoder::default).await;
        served
            .and_then(|served| transaction_reply(served.answer))
            .map_err(|error| match is_undone(&error) {
                true => error,
                false => Error::new(
                    FailureKind::Unknown,
                    format!("the outcome of this COMMIT is not known yet, send it again: {error}"),
                ),
            })
    }

    /// Runs an operation of a transaction on this node.
    pub(crate) async fn run_transaction(
        &self,
        backend: &Backend,
        caller: &Caller,
        operation: &Operation,
    ) -> Result<Answer, RouteError> {
        // This node may have another file of users than the one that the client has asked.
        admit(caller, operation.permission())?;
        let reply = match operation {
            Operation::Begin(begin) => self.begin_here(backend, caller, *begin).await?,
            Operation::Transact(statements) => self.transact_here(backend, caller, statements).await?,
            Operation::End(end) if end.is_commit => {
                // On a task of its own: whether or not the client waits, the outcome must be known here.
                let (service, caller, token) = (self.clone(), caller.clone(), end.token);
                let committing = tokio::spawn(async move { service.commit_here(&caller, token).await });
                let lost = |_| Error::new(FailureKind::Unknown, "the COMMIT broke off");
                committing.await.map_err(lost)??
            }
            Operation::End(end) => self.rollback_here(caller, end.token).await?,
            Operation::Commit(entry) => {
                self.check_restoring()?;
                committed(backend.node.commit_transaction(entry.clone(), caller.timeout).await?)?
            }
            Operation::Abort(abort) => {
                let key = abort.key.clone().unwrap_or_default();
                committed(backend.node.abort_transaction(key, caller.timeout).await?)?
            }
            _ => unreachable!("it is no operation of a transaction"),
        };
        Ok(Answer::Transaction(reply))
    }

    async fn begin_here(
        &self,
        backend: &Backend,
        caller: &Caller,
        begin: BeginTransaction,
    ) -> Result<TransactionReply, RouteError> {
        let node = &backend.node;
        if !self.0.sessions.has_room(caller, node.transactions_max()) {
            return Err(Error::new(
                FailureKind::Busy,
                "too many transactions are open on this node; try again later",
            )
            .into());
        }
        let counters = begin.counters.unwrap_or_default();
        let mut transaction = node.begin(begin.mode().into(), counters, caller.timeout).await?;
        if let Some(on) = begin.foreign_keys {
            transaction.enforce_foreign_keys(on);
        }
        let token = TransactionToken {
            node: node.peer().id.0,
            high: node.draw_load(),
            low: node.draw_load() << 1 | u64::from(begin.mode() == TransactionMode::Read),
            since_index: node.applied(),
        };
        if self.0.sessions.begin(token.number(), transaction) {
            let idle_max = self.0.options.transaction_idle_max;
            tokio::spawn(expire(Arc::downgrade(&self.0), idle_max));
        }
        Ok(TransactionReply {
            token: Some(token),
            counters: Some(counters),
            ..TransactionReply::default()
        })
    }

    async fn transact_here(
        &self,
        backend: &Backend,
        caller: &Caller,
        request: &TransactionStatements,
    ) -> Result<TransactionReply, Error> {
        let number = request.token.number();
        let session = self.0.sessions.find(number).map_err(over)?;
        let mut guard = lock(&session, caller).await?;
        let Some(transaction) = guard.as_mut() else {
            return Err(over(self.0.sessions.find(number).err().flatten()));
        };
        let running = transaction.run(request.statements.clone(), request.kind(), caller.timeout);
        match running.await {
            Ok(results) => {
                session.touch();
                let mut token = request.token;
                token.since_index = backend.node.applied();
                Ok(TransactionReply {
                    token: Some(token),
                    results,
                    counters: Some(transaction.counters()),
                    index: 0,
                })
            }
            Err(error) => {
                session.touch();
                let is_over = transaction.aborted().is_some();
                let error = Error::from(error);
                if is_over || is_undone(&error) {
                    guard.take();
                    self.0.sessions.end(number, TransactionEnd::Failed(error.clone()));
                }
                Err(error)
            }
        }
    }

    /// Commits a transaction of this node. Boxed, since its COMMIT may go to another node, whose operations may be these.
    fn commit_here<'a>(
        &'a self,
        caller: &'a Caller,
        token: TransactionToken,
    ) -> BoxFuture<'a, Result<TransactionReply, Error>> {
        Box::pin(self.commit_once(caller, token))
    }

    async fn commit_once(&self, caller: &Caller, token: TransactionToken) -> Result<TransactionReply, Error> {
        let number = token.number();
        let session = match self.0.sessions.find(number) {
            Ok(session) => session,
            Err(Some(TransactionEnd::Committed { index })) => return Ok(committed_at(index)),
            Err(Some(end)) => return Err(end.error()),
            // This process does not know it: the log does.
            Err(None) => return self.decide(caller, token).await,
        };
        let mut guard = lock(&session, caller).await?;
        let Some(transaction) = guard.as_mut() else {
            drop(guard);
            return self.commit_here(caller, token).await;
        };
        self.check_restoring()?;
        let mut outcome = transaction
            .commit(token.key(), caller.timeout)
            .await
            .map_err(Error::from);
        let counters = transaction.counters();
        if let Err(error) = &outcome
            && error.outcome() == WriteOutcome::NotAppended
            && let Some(entry) = transaction.take_entry()
        {
            // Another node leads by now.
            let mut forwarded = Operation::Commit(entry).into();
            let served = Box::pin(self.run(&forwarding(caller), &mut forwarded, RowEncoder::default)).await;
            outcome = served
                .and_then(|served| transaction_reply(served.answer))
                .map(|reply| CommitOutcome::Committed(reply.index));
        }
        if let Ok(CommitOutcome::Refused(text)) = outcome {
            session.touch();
            return Err(Error::new(FailureKind::Refused, text));
        }
        let reply = match outcome.and_then(committed) {
            Err(error) if error.outcome() != WriteOutcome::Refused => Box::pin(self.decide(caller, token)).await,
            reply => reply,
        };
        let end = match &reply {
            Ok(reply) => TransactionEnd::Committed { index: reply.index },
            Err(error) if error.outcome() == WriteOutcome::Unknown => {
                // The client may ask again: nobody must answer from memory.
                guard.take();
                self.0.sessions.table().open.remove(&number);
                return reply;
            }
            Err(error) => TransactionEnd::Failed(error.clone()),
        };
        guard.take();
        self.0.sessions.end(number, end);
        reply.map(|reply| TransactionReply {
            counters: Some(counters),
            ..reply
        })
    }

    async fn rollback_here(&self, caller: &Caller, token: TransactionToken) -> Result<TransactionReply, Error> {
        let number = token.number();
        let end = match self.0.sessions.find(number) {
            Ok(session) => {
                // Waits for a request that still runs. It may be a COMMIT.
                if let Some(transaction) = session.transaction.lock().await.take() {
                    let counters = Some(transaction.counters());
                    transaction.rollback();
                    self.0.sessions.end(number, TransactionEnd::RolledBack);
                    return Ok(TransactionReply {
                        counters,
                        ..TransactionReply::default()
                    });
                }
                self.0.sessions.find(number).err().flatten()
            }
            Err(end) => end,
        };
        match end {
            Some(end @ TransactionEnd::Committed { .. }) => Err(end.error()),
            Some(_) => Ok(TransactionReply::default()),
            None => self.undo(caller, token).await,
        }
    }

    /// Makes sure that a transaction takes no effect which this process does not know. Boxed, since it asks the leader, whose
    /// operations may be these.
    fn undo<'a>(
        &'a self,
        caller: &'a Caller,
        token: TransactionToken,
    ) -> BoxFuture<'a, Result<TransactionReply, Error>> {
        Box::pin(async move {
            match self.decide(caller, token).await {
                Ok(TransactionReply { index, .. }) => Err(TransactionEnd::Committed { index }.error()),
                Err(error) if is_undone(&error) => Ok(TransactionReply::default()),
                Err(error) => Err(error),
            }
        })
    }
}

/// Checks that `caller` may use a transaction that needs `permission`.
fn admit(caller: &Caller, permission: Permission) -> Result<(), Error> {
    authorize(caller, permission)?;
    if caller.identity.tables().is_some() {
        let text = "a user who may only query some tables cannot use a transaction";
        return Err(Error::new(FailureKind::Unauthorized, text));
    }
    Ok(())
}

/// Checks whether an error says that nothing of a transaction took effect.
fn is_undone(error: &Error) -> bool {
    matches!(
        error.kind(),
        FailureKind::TransactionAborted | FailureKind::TransactionConflict
    )
}

/// Returns the caller for an operation that this node sends to the leader, whatever its client wants to be told.
fn forwarding(caller: &Caller) -> Caller {
    Caller {
        client: None,
        unless_leader: UnlessLeader::Forward,
        ..caller.clone()
    }
}

/// Waits until no other request uses the transaction.
async fn lock<'s>(
    session: &'s Session,
    caller: &Caller,
) -> Result<tokio::sync::MutexGuard<'s, Option<Transaction>>, Error> {
    session.touch();
    let locked = tokio::time::timeout(caller.timeout, session.transaction.lock()).await;
    locked.map_err(|_| {
        Error::new(
            FailureKind::Busy,
            "another request of this transaction is still running",
        )
    })
}

/// Returns the error of a request for a transaction that is not open here.
fn over(end: Option<TransactionEnd>) -> Error {
    match end {
        Some(end) => end.error(),
        None => aborted("its node has restarted, or it ended long ago"),
    }
}

fn committed_at(index: u64) -> TransactionReply {
    TransactionReply {
        index,
        ..TransactionReply::default()
    }
}

/// Converts the outcome of a COMMIT.
fn committed(outcome: CommitOutcome) -> Result<TransactionReply, Error> {
    match outcome {
        CommitOutcome::Committed(index) => Ok(committed_at(index)),
        CommitOutcome::Conflict => Err(conflict()),
        CommitOutcome::Aborted => Err(aborted(
            "it was aborted before its COMMIT, and nothing of it took effect",
        )),
        CommitOutcome::Unknown => Err(Error::new(
            FailureKind::Unknown,
            "this COMMIT is too long ago for its outcome to be known",
        )),
        CommitOutcome::Refused(text) => Err(Error::new(FailureKind::Refused, text)),
    }
}

fn transaction_reply(answer: Answer) -> Result<TransactionReply, Error> {
    match answer {
        Answer::Transaction(reply) => Ok(reply),
        Answer::Reply(_) | Answer::Body(_) => Err(Error::new(
            FailureKind::Unknown,
            "the other node answered another question",
        )),
    }
}
