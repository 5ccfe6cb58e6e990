//! Runs transactions that last over several requests.
//!
//! The statements run in a private fork of this node's database. COMMIT adds them to the log as one entry, which every replica
//! runs again and compares with what the client was shown: see [`command::entry::Transaction`].
//!
//! ```text
//!  begin ──► run, run, … ──► commit ──► on the leader: log ──► Committed or Conflict
//!                       └──► rollback, or drop: nothing took effect
//! ```
//!
//! Invariants:
//! * A fork is made after a linearizable confirmation: it shows every write that was acknowledged before.
//! * A transaction that is over never runs a statement, not even outside of itself.

use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use command::entry::{self, AbortTransaction, Action, Command, TransactionStatement};
use command::request::{
    Key, Kind, OutcomeKind, ReadLevel, SessionCounters, Statement, StatementResult, WriteReply, steps_in,
};
use net::BoxFuture;
use prost::Message;
use sqlite::limits::HeldMemory;
use sqlite::{CONFLICT_CODE, Fork, ForkHandle, ForkOptions, RunLimits, result_bytes};
use tokio::time::Instant;

use crate::apply::transaction::ABORTED;
use crate::database::behind;
use crate::environment::Environment;
use crate::error::{Error, WriteOutcome};
use crate::node::write_turns::Turn;
use crate::node::{Node, ReadRequest};
use crate::raft::proposal::{COMMAND_BYTES_MAX, Proposal};

/// Bytes that a statement takes in memory beyond its encoding.
const STATEMENT_BYTES: usize = 200;

const CUT_OFF: &str = "a request of it was cut off";
const ENDED: &str = "it has ended already";
const ROLLED_BACK: &str = "one of its statements has rolled it back";
const NO_TURN: &str = "its turn to write did not come in time";
const CHANGED: &str = "other clients had changed what it has read";
const TOO_LARGE: &str = "its statements take more than 64 MiB: commit in smaller steps";
const UNKNOWN: &str = "the outcome of its COMMIT is unknown";

/// The way in which a transaction shares the database with others, as its client asks for it at BEGIN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionMode {
    /// Only reads, on any node (`BEGIN READONLY`).
    Read,
    /// Waits for its turn at the first write, on the leader (`BEGIN`).
    Deferred,
    /// Never waits, on any node. COMMIT may end in a conflict (`BEGIN CONCURRENT`).
    Concurrent,
    /// Waits for its turn at once, on the leader (`BEGIN IMMEDIATE`).
    Write,
}

/// The outcome of a COMMIT.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommitOutcome {
    /// Everything has taken effect by this index of the log. A transaction that wrote nothing has the index of its snapshot.
    Committed(u64),
    /// Other clients have changed what the transaction has read or written. Nothing took effect: run it again from its BEGIN.
    Conflict,
    /// The transaction was aborted before its COMMIT. Nothing took effect.
    Aborted,
    /// The COMMIT is too long ago for its outcome to be known.
    Unknown,
    /// A foreign key is violated. The transaction is still open; the text is SQLite's.
    Refused(String),
}

/// An open transaction. Dropping it rolls it back.
pub struct Transaction {
    node: Node,
    /// [`TransactionMode::Write`] also for one that has had its turn.
    mode: TransactionMode,
    counters: SessionCounters,
    /// Whether foreign keys are enforced; `None` is the cluster's setting.
    foreign_keys: Option<bool>,
    turn: Option<Turn>,
    state: State,
}

enum State {
    /// No statement has run yet.
    Begun,
    Open(Box<Work>),
    /// The entry of a COMMIT that was not proposed.
    Unsent(Box<entry::Transaction>),
    /// The transaction is over, for this reason.
    Over(String),
}

/// The work of a transaction so far.
struct Work {
    fork: Fork,
    entry: entry::Transaction,
    /// Encoded size of the statements.
    bytes: usize,
    memory: HeldMemory,
    has_written: bool,
    /// Whether a statement has rolled back the transaction.
    has_rolled_back: bool,
}

/// Stops a fork whose request is dropped before it ends.
struct StopOnDrop(Option<ForkHandle>);

impl Node {
    /// Begins a transaction on this node. Its statements see every write that was acknowledged before the first of them.
    ///
    /// `counters` are those with which the client's previous transaction has ended ([`Transaction::counters`]).
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`] for modes that need the leader, [`Error::TransactionBusy`] if the turn did not come in time.
    pub fn begin(
        &self,
        mode: TransactionMode,
        counters: SessionCounters,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Transaction, Error>> {
        Box::pin(async move {
            self.check_quarantine()?;
            if matches!(mode, TransactionMode::Write | TransactionMode::Deferred) {
                self.inner.raft_node.ensure_elected()?;
            }
            let mut transaction = Transaction {
                node: self.clone(),
                mode,
                counters,
                foreign_keys: None,
                turn: None,
                state: State::Begun,
            };
            if mode == TransactionMode::Write {
                transaction.take_turn(Instant::now() + timeout).await?;
            }
            Ok(transaction)
        })
    }

    /// Commits a transaction of another node (leader only): what [`Transaction::take_entry`] has returned there.
    ///
    /// # Errors
    ///
    /// See [`Node::write`]. If the outcome is unknown, ask for it with [`Self::abort_transaction`].
    pub fn commit_transaction(
        &self,
        entry: entry::Transaction,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<CommitOutcome, Error>> {
        Box::pin(async move {
            let proposal = self.commit_proposal(entry);
            self.propose_commit(proposal, None, timeout).await
        })
    }

    /// Aborts the transaction whose COMMIT has this key, unless that has an outcome already, and returns the outcome (leader
    /// only).
    ///
    /// # Errors
    ///
    /// See [`Node::write`]. The call may be repeated.
    pub fn abort_transaction(&self, mut key: Key, timeout: Duration) -> BoxFuture<'_, Result<CommitOutcome, Error>> {
        Box::pin(async move {
            self.limit(Some(&mut key));
            let abort = Action::Abort(AbortTransaction { key: Some(key) });
            let reply = self.propose(Command::new(Some(abort)), timeout).await?;
            judge(&reply)
        })
    }

    /// Returns the number of transactions that may be open on this node.
    pub fn transactions_max(&self) -> usize {
        self.inner.config.transactions.open_max
    }

    fn commit_proposal(&self, mut entry: entry::Transaction) -> Proposal {
        self.limit(entry.key.as_mut());
        entry.clock_us = self.inner.environment.clock.now_us();
        Proposal::new(Command::new(Some(Action::Transaction(entry))))
    }

    /// Proposes a COMMIT. It waits for the turns of others, but not for its own.
    async fn propose_commit(
        &self,
        proposal: Proposal,
        turn: Option<&Turn>,
        timeout: Duration,
    ) -> Result<CommitOutcome, Error> {
        self.inner.raft_node.ensure_elected()?;
        let proposal = proposal.at(self.inner.environment.clock.now_us());
        judge(&self.propose_write(proposal, turn, timeout).await?)
    }
}

/// Returns the outcome that a reply of apply tells.
fn judge(reply: &WriteReply) -> Result<CommitOutcome, Error> {
    let Some(failure) = &reply.error else {
        return Ok(CommitOutcome::Committed(reply.index));
    };
    match failure.code.as_str() {
        CONFLICT_CODE => Ok(CommitOutcome::Conflict),
        ABORTED | "skipped" => Ok(CommitOutcome::Aborted),
        "unknown" | "reply_not_kept" => Ok(CommitOutcome::Unknown),
        _ => Err(Error::TransactionAborted(failure.message.clone())),
    }
}

impl Transaction {
    /// Has foreign keys enforced or not, whatever the cluster's setting is. Call it before the first statement.
    pub fn enforce_foreign_keys(&mut self, on: bool) {
        self.foreign_keys = Some(on);
    }

    /// Runs statements one after the other, and returns the result of each, also where one fails.
    ///
    /// The transaction is aborted if the returned future is dropped before it ends.
    ///
    /// # Errors
    ///
    /// [`Error::TransactionAborted`], [`Error::TransactionConflict`] and [`Error::TransactionBusy`], after which the transaction is
    /// over. Errors of a linearizable read before the first statement, which may be sent again.
    pub fn run(
        &mut self,
        statements: Vec<Statement>,
        kind: Kind,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Vec<StatementResult>, Error>> {
        Box::pin(async move {
            self.node.check_quarantine()?;
            self.turn.iter().for_each(|turn| turn.set_running(true));
            let ran = self.run_all(statements, kind, Instant::now() + timeout).await;
            self.turn.iter().for_each(|turn| turn.set_running(false));
            if matches!(self.state, State::Over(_)) {
                self.turn = None;
            }
            ran
        })
    }

    async fn run_all(
        &mut self,
        statements: Vec<Statement>,
        kind: Kind,
        deadline: Instant,
    ) -> Result<Vec<StatementResult>, Error> {
        // What is left if this future is dropped.
        let mut work = match mem::replace(&mut self.state, State::Over(CUT_OFF.to_owned())) {
            State::Open(work) => work,
            State::Begun => match self.fork(self.counters, deadline).await {
                Ok(work) => work,
                Err(error) => {
                    self.state = State::Begun;
                    return Err(error);
                }
            },
            State::Unsent(_) => return Err(self.end(ENDED)),
            State::Over(reason) => return Err(self.end(&reason)),
        };
        let shown = work.entry.statements.len();
        let mut stop = StopOnDrop(Some(work.fork.handle()));
        let environment = self.node.inner.environment.clone();
        let steps_max = steps_in(deadline.saturating_duration_since(Instant::now()));
        // Never on this thread, however short the text was last time: nothing could stop it when its client has gone.
        let ran = behind(environment.runner, move || {
            let results = work.run_all(statements, kind, steps_max, &environment)?;
            Ok((work, results))
        });
        let ran: Result<_, String> = ran.await?;
        stop.0 = None;
        let (mut work, mut results) = ran.map_err(|reason| self.end(&reason))?;
        if self.mode == TransactionMode::Deferred && work.has_written && !work.has_rolled_back {
            if let Err(error) = self.take_turn(deadline).await {
                self.end(NO_TURN);
                return Err(error);
            }
            if self.turn.is_some() {
                (work, results) = self.renew(work, results, shown, deadline).await?;
            }
        }
        self.counters = work.fork.counters();
        self.state = match work.has_rolled_back {
            true => State::Over(ROLLED_BACK.to_owned()),
            false => State::Open(work),
        };
        Ok(results)
    }

    /// Waits for this transaction's turn, which comes once. Takes none if the node does not lead any more.
    async fn take_turn(&mut self, deadline: Instant) -> Result<(), Error> {
        self.mode = TransactionMode::Write;
        let inner = &self.node.inner;
        if inner.config.transactions.has_turns && self.node.leads() {
            let turn = inner.write_turns.take(deadline).await;
            self.turn = Some(turn.ok_or(Error::TransactionBusy)?);
        }
        Ok(())
    }

    /// Opens a fork of the latest content.
    async fn fork(&mut self, counters: SessionCounters, deadline: Instant) -> Result<Box<Work>, Error> {
        let inner = &self.node.inner;
        let read = ReadRequest {
            level: ReadLevel::Linearizable,
            freshness: None,
            freshness_strict: false,
            min_index: 0,
            timeout: deadline.saturating_duration_since(Instant::now()),
        };
        self.node.confirm(read).await?;
        let shown = &inner.raft_node.progress.shown;
        let options = ForkOptions {
            is_read_only: self.mode == TransactionMode::Read,
            foreign_keys: self
                .foreign_keys
                .unwrap_or_else(|| shown.enforces_foreign_keys.load(Ordering::Relaxed)),
            counters,
            steps_max: 0,
        };
        let forks = inner.databases.forks();
        let opened = behind(inner.environment.runner, move || forks.open(&options)).await?;
        let fork = opened.map_err(|error| match error {
            sqlite::Error::Busy => {
                Error::Overloaded("too many transactions are open, or memory is short; try again later")
            }
            error => error.into(),
        })?;
        let entry = entry::Transaction {
            base: fork.content_id(),
            foreign_keys: options.foreign_keys,
            last_insert_rowid: counters.last_insert_rowid,
            changes: counters.changes,
            total_changes: counters.total_changes,
            ..entry::Transaction::default()
        };
        Ok(Box::new(Work {
            fork,
            entry,
            bytes: 0,
            memory: HeldMemory::default(),
            has_written: false,
            has_rolled_back: false,
        }))
    }

    /// Runs the work again on the latest content if that has changed. The client has seen the results of the first `shown`
    /// statements: if one differs now, the transaction is over.
    async fn renew(
        &mut self,
        work: Box<Work>,
        results: Vec<StatementResult>,
        shown: usize,
        deadline: Instant,
    ) -> Result<(Box<Work>, Vec<StatementResult>), Error> {
        let counters = SessionCounters {
            last_insert_rowid: work.entry.last_insert_rowid,
            changes: work.entry.changes,
            total_changes: work.entry.total_changes,
        };
        let mut latest = self.fork(counters, deadline).await.inspect_err(|error| {
            self.state = State::Over(error.to_string());
        })?;
        if latest.entry.base == work.entry.base {
            return Ok((work, results));
        }
        let mut stop = StopOnDrop(Some(latest.fork.handle()));
        let repeated = behind(self.node.inner.environment.runner, move || {
            let results = latest.repeat(work.entry.statements, shown)?;
            Ok(results.map(|results| (latest, results)))
        });
        let repeated: Result<_, String> = repeated.await?;
        stop.0 = None;
        let repeated = repeated.map_err(|reason| self.end(&reason))?;
        repeated.ok_or_else(|| {
            self.end(CHANGED);
            Error::TransactionConflict
        })
    }

    /// Ends the transaction for this reason, and returns the error that says so.
    fn end(&mut self, reason: &str) -> Error {
        self.state = State::Over(reason.to_owned());
        Error::TransactionAborted(reason.to_owned())
    }

    /// Commits the transaction, which is over then, unless the outcome is [`CommitOutcome::Refused`].
    ///
    /// `key` must be that of this transaction alone, and the same whenever its COMMIT is repeated.
    ///
    /// # Errors
    ///
    /// See [`Node::write`]. If nothing was appended, as with [`Error::NotLeader`], the COMMIT may be sent again, or
    /// [`Self::take_entry`] to the leader's [`Node::commit_transaction`]. If the outcome is unknown, ask for it with
    /// [`Node::abort_transaction`].
    pub fn commit(&mut self, key: Key, timeout: Duration) -> BoxFuture<'_, Result<CommitOutcome, Error>> {
        Box::pin(async move {
            let mut entry = match mem::replace(&mut self.state, State::Over(UNKNOWN.to_owned())) {
                State::Open(work) => {
                    if let Err(violation) = work.fork.check_deferred_foreign_keys() {
                        self.state = State::Open(work);
                        return Ok(CommitOutcome::Refused(violation.message));
                    }
                    // A write that was refused counts as one. Nothing refuses it in a log entry.
                    if !work.has_written || self.mode == TransactionMode::Read {
                        self.end(ENDED);
                        return Ok(CommitOutcome::Committed(work.fork.base()));
                    }
                    work.entry
                }
                State::Unsent(entry) => *entry,
                State::Begun => {
                    self.end(ENDED);
                    return Ok(CommitOutcome::Committed(
                        *self.node.inner.raft_node.progress.applied.borrow(),
                    ));
                }
                State::Over(reason) => return Err(self.end(&reason)),
            };
            entry.key = Some(key);
            let proposal = self.node.commit_proposal(entry);
            let turn = self.turn.take();
            let committed = self.node.propose_commit(proposal.clone(), turn.as_ref(), timeout).await;
            match committed.as_ref().map_err(Error::outcome) {
                Err(WriteOutcome::NotAppended) => {
                    let command = Arc::unwrap_or_clone(proposal.into_command());
                    if let Some(Action::Transaction(entry)) = command.action {
                        self.state = State::Unsent(Box::new(entry));
                    }
                }
                Err(WriteOutcome::Unknown) => {}
                Ok(_) | Err(WriteOutcome::Refused) => drop(self.end(ENDED)),
            }
            committed
        })
    }

    /// Returns the entry that [`Self::commit`] could not propose on this node.
    pub fn take_entry(&mut self) -> Option<entry::Transaction> {
        match mem::replace(&mut self.state, State::Over(ENDED.to_owned())) {
            State::Unsent(entry) => Some(*entry),
            other => {
                self.state = other;
                None
            }
        }
    }

    /// Rolls the transaction back: nothing of it takes effect.
    pub fn rollback(self) {}

    /// Returns the counters of the client's connection after the last statement.
    pub fn counters(&self) -> SessionCounters {
        self.counters
    }

    /// Returns the reason why the transaction is over; `None` while it is open.
    pub fn aborted(&self) -> Option<String> {
        match &self.state {
            State::Over(reason) => Some(reason.clone()),
            State::Begun | State::Open(_) | State::Unsent(_) => None,
        }
    }
}

impl Work {
    /// Runs statements at the time and with the random numbers of this node. Returns the reason if one ends the transaction.
    fn run_all(
        &mut self,
        statements: Vec<Statement>,
        kind: Kind,
        steps_max: u64,
        environment: &Environment,
    ) -> Result<Vec<StatementResult>, String> {
        let stamped = statements.into_iter().map(|statement| TransactionStatement {
            statement: Some(statement),
            kind: kind.into(),
            clock_us: environment.clock.now_us(),
            seed: environment.random.next(),
            ..TransactionStatement::default()
        });
        let (mut memory, mut bytes) = (HeldMemory::default(), 0);
        let results = stamped.map(|statement| {
            let result = self.run(statement, steps_max)?;
            bytes += result_bytes(&result);
            memory.try_set(bytes).map(|()| result)
        });
        results.collect()
    }

    /// Runs the statements of an older fork again. Returns the results after the first `shown`, or `None` if one of those differs
    /// from what the client has seen.
    fn repeat(
        &mut self,
        statements: Vec<TransactionStatement>,
        shown: usize,
    ) -> Result<Option<Vec<StatementResult>>, String> {
        let (mut results, mut memory, mut bytes) = (Vec::new(), HeldMemory::default(), 0);
        for (place, statement) in statements.into_iter().enumerate() {
            let digest = statement.digest.clone();
            let result = self.run(statement, 0)?;
            let is_equal = self.entry.statements.last().is_some_and(|last| last.digest == digest);
            if place >= shown {
                bytes += result_bytes(&result);
                memory.try_set(bytes)?;
                results.push(result);
            } else if !is_equal || self.has_rolled_back {
                return Ok(None);
            }
        }
        Ok(Some(results))
    }

    fn run(&mut self, mut statement: TransactionStatement, steps_max: u64) -> Result<StatementResult, String> {
        if self.has_rolled_back {
            let text = format!("transaction aborted: {ROLLED_BACK}");
            return Ok(StatementResult::new(OutcomeKind::Error(text)));
        }
        let (kind, clock_us, seed) = (statement.kind(), statement.clock_us, statement.seed);
        let text = statement.statement.get_or_insert_default();
        let limits = RunLimits { steps_max };
        let ran = self.fork.run(text, kind, clock_us, seed, limits);
        let shown = ran.map_err(|error| error.to_string())?;
        statement.digest = shown.digest.to_vec().into();
        statement.can_skip = shown.can_skip;
        self.bytes += statement.encoded_len() + statement.statement.as_ref().map_or(0, Statement::overhead_bytes);
        if self.bytes > COMMAND_BYTES_MAX {
            return Err(TOO_LARGE.to_owned());
        }
        self.memory
            .try_set(self.bytes + self.entry.statements.len() * STATEMENT_BYTES)?;
        self.entry.is_once |= shown.is_once;
        self.entry.statements.push(statement);
        self.has_written |= shown.has_written;
        self.has_rolled_back = shown.ended_transaction;
        Ok(shown.result)
    }
}

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        if let Some(fork) = self.0.take() {
            fork.give_up();
        }
    }
}
