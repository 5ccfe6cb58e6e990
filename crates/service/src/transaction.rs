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

use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use auth::Permission;
use net::BoxFuture;
use protocol::entry::{ConflictCause, TransactionCommit};
use protocol::request::{ClientKey, StatementDescription};
use store::Node;
use store::error::WriteOutcome;
use store::member::NodeId;
use store::node::transaction::{BeginOptions, CommitOutcome, RequestOptions, replay_time_max};
use tracing::debug;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::body::{ReadResults, ResponseBody};
use crate::caller::{Caller, NonLeaderPolicy, Served, authorize};
use crate::error::{Error, FailureKind, RouteError};
use crate::executor::make_read_request;
use crate::message::OperationMessage;
use crate::message::transaction::is_read_only;
use crate::open_transactions::{TransactionEnd, aborted_error, expire_transactions, lock_transaction, lost_error};
use crate::operation::{Operation, Policy, Resend, Response, RunsOn};
use crate::peers::Payload;
use crate::read::ResultSpool;
use crate::service::Service;

pub use crate::message::transaction::{
    BeginAttempt, BeginTransaction, EndTransaction, TransactionReply, TransactionStatements, TransactionToken,
};
pub use crate::open_transactions::Transactions;
pub use store::node::transaction::TransactionMode;

#[cfg(test)]
mod tests;

/// The [`Policy::name`] of all operations in this module.
const OPERATION_NAME: &str = "transaction";

const RESULTS_LOST_REASON: &str = "it was rolled back and had no effect, because the results of a statement need more \
    memory than a node has left to forward them; return fewer rows per request, or give the nodes more memory";

/// Timeout for determining the outcome of a COMMIT by appending an abort entry to the log.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);

/// The response to statements in a transaction.
#[derive(Debug)]
pub enum StatementsResponse {
    /// The buffered results, and the state of the transaction.
    Reply(TransactionReply),
    /// The results as a [row stream](protocol::rows), if they are large and the transaction is read-only. The token
    /// and the counters are unchanged.
    Rows(ReadResults),
}

impl Response for StatementsResponse {
    fn into_payload(self) -> Payload {
        match self {
            Self::Reply(reply) => reply.into_payload(),
            Self::Rows(rows) => rows.into_payload(),
        }
    }

    fn from_payload(payload: Payload) -> Option<Self> {
        match payload {
            Payload::Message { .. } => TransactionReply::from_payload(payload).map(Self::Reply),
            Payload::Body { .. } => ReadResults::from_payload(payload).map(Self::Rows),
        }
    }

    fn clear_timings(&mut self) {
        if let Self::Reply(reply) = self {
            reply.clear_timings();
        }
    }

    fn body_mut(&mut self) -> Option<&mut ResponseBody> {
        match self {
            Self::Reply(_) => None,
            Self::Rows(rows) => rows.body_mut(),
        }
    }
}

impl Service {
    /// Begins a transaction and returns its token in the reply.
    ///
    /// # Errors
    ///
    /// After an error, the client has nothing to clean up. If a transaction was started anyway, it is aborted after the
    /// idle timeout. Returns [`FailureKind::Stopping`] after [`Transactions::drain`].
    pub async fn begin(&self, caller: &Caller, mut begin: BeginTransaction) -> Result<Served<TransactionReply>, Error> {
        authorize_transaction(caller, begin.required_permission())?;
        if self.0.transactions.is_draining() {
            return Err(stopping_error());
        }
        let served = self.run(caller, &mut begin).await?;
        if let Some(token) = served.response.token
            && served.served_by.is_some()
        {
            self.0.transactions.relayed.insert(token.id());
        }
        Ok(served)
    }

    /// Runs statements in a transaction, in order. A failed statement has no effect, and the transaction stays open.
    ///
    /// # Errors
    ///
    /// [`FailureKind::TransactionConflict`], [`FailureKind::TransactionAborted`] and [`FailureKind::TransactionLost`] mean
    /// that the transaction has ended and had no effect. After any other error it may still be open, and the statements
    /// may have run in it.
    pub async fn transact(
        &self,
        caller: &Caller,
        request: TransactionStatements,
    ) -> Result<Served<StatementsResponse>, Error> {
        authorize_token(caller, request.token)?;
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
        Ok(match self.transact_on_owner(caller, request).await?.response {
            StatementsResponse::Reply(reply) => reply.description,
            StatementsResponse::Rows(_) => None,
        })
    }

    /// Runs `request` on the node that owns its transaction. If that node has failed, restarted or left the cluster,
    /// aborts the transaction through the log, so that the client receives the same error in each case.
    async fn transact_on_owner(
        &self,
        caller: &Caller,
        mut request: TransactionStatements,
    ) -> Result<Served<StatementsResponse>, Error> {
        let token = request.token;
        match self.run(caller, &mut request).await {
            Err(lost) if lost.kind() == FailureKind::Unknown => {
                Err(match self.abort_through_log(caller, token).await {
                    Ok(_) => lost_error(&lost.message),
                    Err(committed) if committed.kind() == FailureKind::TransactionCommitted => committed,
                    Err(_) => lost,
                })
            }
            Ok(Served {
                response: StatementsResponse::Reply(reply),
                ..
            }) if reply.has_lost_results => {
                Box::pin(self.rollback(caller, token)).await?;
                Err(aborted_error(RESULTS_LOST_REASON))
            }
            served => served,
        }
    }

    /// Commits a transaction. A retry on any node returns the same outcome, for as long as the cluster stores the
    /// idempotency key of the COMMIT. See the [module documentation](self) for transactions that wrote nothing.
    ///
    /// # Errors
    ///
    /// * [`FailureKind::TransactionConflict`], [`FailureKind::TransactionAborted`], [`FailureKind::TransactionLost`]: the
    ///   transaction had no effect.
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
        let mut end = EndTransaction {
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
        let committed = self.run(&owner_caller, &mut end).await;
        self.0.transactions.relayed.remove(token.id());
        match committed {
            Err(error) if error.outcome() != WriteOutcome::Rejected => {
                debug!(%error, "COMMIT outcome is unknown");
                let resolved = self.resolve_outcome(caller, token, request_key).await;
                Ok(Served::locally(
                    resolved.map_err(|resolved| keep_cause(resolved, &error))?,
                ))
            }
            Err(error) => Err(error),
            Ok(served) => {
                self.node().reader().wait_for_own_write(served.response.index).await;
                Ok(served)
            }
        }
    }

    /// Rolls back a transaction. Also succeeds if the transaction has already ended without committing.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::TransactionCommitted`] if the transaction was committed, or [`FailureKind::Unknown`] if
    /// its outcome cannot be determined yet. [`FailureKind::TransactionLost`] means that the transaction was rolled
    /// back, but that the data that it read may have been out of date.
    pub async fn rollback(&self, caller: &Caller, token: TransactionToken) -> Result<TransactionReply, Error> {
        authorize_token(caller, token)?;
        let mut end = EndTransaction {
            token,
            is_commit: false,
            request_key: None,
            number: 0,
        };
        let rolled_back = self.run(caller, &mut end).await;
        self.0.transactions.relayed.remove(token.id());
        match rolled_back {
            Err(error) if error.outcome() != WriteOutcome::Rejected => self.abort_through_log(caller, token).await,
            served => served.map(|served| served.response),
        }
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
            return Err(lost_error("the node that owned it is unavailable or has restarted"));
        }
        if self.node().has_lost_quorum() {
            // Waiting for a leader would only keep the client from trying a node that can reach one.
            return Err(Error::unknown_commit(&store::Error::LeadershipLost.into()));
        }
        let caller = Caller {
            timeout: caller.timeout.min(RESOLVE_TIMEOUT),
            ..forwarding_caller(caller)
        };
        commit_outcome_to_reply(self.resolve_commit(&caller, token.commit_key(request_key)).await?)
    }

    /// Calls [`Self::commit_locally`] in a boxed future, which that method needs to call itself.
    fn commit_boxed<'a>(
        &'a self,
        caller: &'a Caller,
        end: &'a EndTransaction,
    ) -> BoxFuture<'a, Result<TransactionReply, Error>> {
        Box::pin(self.commit_locally(caller, end))
    }

    async fn commit_locally(&self, caller: &Caller, end: &EndTransaction) -> Result<TransactionReply, Error> {
        let token = end.token;
        let id = end.token.id();
        let request_key = end.request_key.as_ref();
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
            return self.commit_boxed(caller, end).await;
        };
        // A deferred foreign key has rejected the resend of this COMMIT, and the client has continued the transaction.
        // Committing now would commit only part of it.
        if (1..open.last_number.load(Ordering::Relaxed)).contains(&end.number) {
            let text = "COMMIT had no effect, because the transaction has continued since this COMMIT was sent";
            return Err(Error::new(FailureKind::Rejected, text));
        }
        let has_only_read = transaction.has_only_read();
        transaction.set_author(caller.to_author());
        let mut outcome = transaction
            .commit(token.commit_key(request_key), caller.timeout)
            .await
            .map_err(Error::from);
        let counters = transaction.counters();
        if let Err(error) = &outcome
            && error.outcome() == WriteOutcome::NotAppended
            && !self.node().has_lost_quorum()
            && let Some(mut entry) = transaction.take_entry()
        {
            // Another node is now the leader, so forward the COMMIT entry to that node.
            let served = Box::pin(self.run(&forwarding_caller(caller), &mut entry)).await;
            outcome = served.map(|served| CommitOutcome::Committed(served.response));
        }
        if let Ok(CommitOutcome::ForeignKeyViolation(error)) = outcome {
            open.reset_idle_timer();
            return Err(error.into());
        }
        let reply = match outcome.and_then(commit_outcome_to_reply) {
            // The leader has rejected the only copy of the entry, and may not even have room for an abort entry.
            Err(error) if error.kind() == FailureKind::DiskFull => Err(Error {
                sqlite_code: error.sqlite_code,
                ..aborted_error(&format!("it was rolled back and had no effect: {error}"))
            }),
            Err(error) if error.outcome() != WriteOutcome::Rejected => {
                let resolved = Box::pin(self.resolve_outcome(caller, token, request_key)).await;
                resolved.map_err(|resolved| keep_cause(resolved, &error))
            }
            reply => reply,
        };
        let end = match &reply {
            Ok(reply) => TransactionEnd::Committed { index: reply.index },
            Err(error) if error.outcome() == WriteOutcome::Unknown => {
                // Do not cache an unknown outcome. A retry of the COMMIT must determine the outcome again by appending
                // an abort entry to the log.
                guard.take();
                self.0.transactions.remove(id);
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
    /// transaction cannot commit later. Fails if the transaction has already committed.
    async fn abort_through_log(&self, caller: &Caller, token: TransactionToken) -> Result<TransactionReply, Error> {
        match Box::pin(self.resolve_outcome(caller, token, None)).await {
            Ok(TransactionReply { index, .. }) => Err(TransactionEnd::Committed { index }.into_error()),
            Err(error) if is_rolled_back(&error) => Ok(TransactionReply::default()),
            Err(error) => Err(error),
        }
    }
}

/// The steps that run on the node that owns a transaction, and need no other node.
impl Transactions {
    async fn begin(self: &Arc<Self>, caller: &Caller, begin: BeginTransaction) -> Result<TransactionReply, RouteError> {
        let node = &self.node;
        self.check_not_draining(caller)?;
        if let Some(attempt) = begin.attempt {
            self.start_attempt(attempt, caller).await?;
        }
        self.check_capacity(caller, node.transactions().open_max())?;
        let counters = begin.counters.unwrap_or_default();
        let busy_timeout = begin.busy_timeout_ms.map(|ms| Duration::from_millis(ms.into()));
        let lock_timeout = caller.timeout.min(busy_timeout.unwrap_or(Duration::MAX));
        let options = BeginOptions {
            counters,
            foreign_keys: begin.foreign_keys,
            consistency: begin.read.map(|read| make_read_request(caller, read)),
        };
        let transaction = node.transactions().begin(begin.mode(), options, lock_timeout).await?;
        self.check_not_draining(caller)?;
        let high = node.writer().generate_random_id();
        let low = node.writer().generate_random_id();
        let token = TransactionToken {
            node: node.peer().id.0,
            high,
            low: user_tag(caller, high) << 32
                | (low << 1 & u64::from(u32::MAX))
                | u64::from(begin.mode() == TransactionMode::Read),
            since_index: node.applied(),
        };
        if self.admit(
            caller,
            node.transactions().open_max(),
            token.id(),
            transaction,
            begin.attempt,
        )? {
            tokio::spawn(expire_transactions(Arc::downgrade(self), self.idle_timeout));
        }
        if let Some(attempt) = begin.attempt {
            self.abort_if_replaced(attempt, caller).await?;
        }
        Ok(TransactionReply {
            token: Some(token),
            counters: Some(counters),
            ..TransactionReply::default()
        })
    }

    /// Rejects a BEGIN if this node is shutting down. A BEGIN that another node has forwarded waits for the next leader
    /// instead, because its client has no better node to try.
    fn check_not_draining(&self, caller: &Caller) -> Result<(), RouteError> {
        if !self.is_draining() {
            return Ok(());
        }
        Err(match caller.client {
            Some(_) => stopping_error().into(),
            None => RouteError::Transferring,
        })
    }

    async fn transact(
        &self,
        caller: &Caller,
        request: &TransactionStatements,
        result_bytes_max: u64,
    ) -> Result<StatementsResponse, Error> {
        let spool = is_read_only(request.token.id()).then(|| Arc::new(ResultSpool::new(&self.node, result_bytes_max)));
        let reply = self.run_statements(caller, request, spool.clone()).await?;
        let Some(body) = spool.and_then(|spool| spool.take_rows(&reply.results, request.timings)) else {
            return Ok(StatementsResponse::Reply(reply));
        };
        let index = self.node.visible_index_max();
        Ok(StatementsResponse::Rows(ReadResults { body, index }))
    }

    async fn run_statements(
        &self,
        caller: &Caller,
        request: &TransactionStatements,
        spool: Option<Arc<ResultSpool>>,
    ) -> Result<TransactionReply, Error> {
        let id = request.token.id();
        let open = self.find(id).map_err(not_open_error)?;
        let mut guard = lock_transaction(&open, caller).await?;
        let Some(transaction) = guard.as_mut() else {
            return Err(not_open_error(self.find(id).err().flatten()));
        };
        let mut reply = TransactionReply::default();
        let last_number = open.last_number.fetch_max(request.number, Ordering::Relaxed);
        let ran = match &request.describe {
            _ if (1..=last_number).contains(&request.number) => Err(lost_error(
                "it was aborted and had no effect, because the response to one of its statements was lost",
            )),
            Some(statement) => match transaction.describe(statement.clone()).await {
                Ok(described) => described.transpose().map_err(Error::from),
                Err(error) => Err(error.into()),
            }
            .map(|description| reply.description = description),
            None => {
                let options = RequestOptions {
                    kind: request.kind(),
                    timeout: caller.timeout,
                    execution_timeout: request.execution_timeout(),
                    busy_timeout_ms: request.busy_timeout_ms,
                    client: caller.client,
                    row_spool: spool.map(|spool| spool as _),
                    is_chain: request.is_chain,
                };
                transaction.set_author(caller.to_author());
                let running = transaction.run(request.statements.clone(), options);
                let results = running.await.map_err(Error::from);
                results.map(|results| reply.results = results)
            }
        };
        // These statements have not run, so the next attempt is not a duplicate.
        if ran
            .as_ref()
            .is_err_and(|error| error.outcome() == WriteOutcome::NotAppended)
        {
            open.last_number.store(last_number, Ordering::Relaxed);
        }
        open.reset_idle_timer();
        let statements = || request.statements.clone();
        self.query_log
            .record_results(&self.node, statements, &reply.results, caller.client);
        reply.counters = Some(transaction.counters());
        let end_error = match (&ran, transaction.abort_reason()) {
            (Err(error), _) if is_rolled_back(error) => error.clone(),
            // The transaction needed a newer snapshot, but no leader could confirm one.
            (Err(error), Some(reason)) if error.outcome() == WriteOutcome::NotAppended => lost_error(&reason),
            (_, Some(reason)) => aborted_error(&reason),
            (_, None) => {
                reply.token = Some(TransactionToken {
                    since_index: self.node.applied(),
                    ..request.token
                });
                return ran.map(|()| reply);
            }
        };
        guard.take();
        self.record_end(id, TransactionEnd::Failed(end_error.clone()));
        ran.map(|()| reply).map_err(|_| end_error)
    }
}

impl Operation for BeginTransaction {
    type Response = TransactionReply;

    fn policy(&self) -> Policy {
        Policy {
            // A transaction that never takes the write lock can begin on any node.
            runs_on: match self.mode() {
                TransactionMode::Read | TransactionMode::Concurrent => RunsOn::AnyNode,
                TransactionMode::Deferred | TransactionMode::Write => RunsOn::Leader,
            },
            is_read: true,
            is_cancelable: true,
            // A duplicate BEGIN only leaves an unused transaction that times out.
            ..Policy::new(OPERATION_NAME, self.required_permission(), Resend::Always)
        }
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<TransactionReply, RouteError> {
        authorize_transaction(caller, self.required_permission())?;
        service.0.transactions.begin(caller, *self).await
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Begin(*self)
    }
}

impl Operation for TransactionStatements {
    type Response = StatementsResponse;

    fn policy(&self) -> Policy {
        Policy {
            is_cancelable: true,
            wants_timings: self.timings,
            ..owner_policy(self.token)
        }
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<StatementsResponse, RouteError> {
        authorize_transaction(caller, self.token.required_permission())?;
        let bytes_max = service.reads().spooled_result_bytes_max();
        Ok(service.transactions().transact(caller, self, bytes_max).await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Transact(mem::take(self))
    }

    fn restore_message(&mut self, message: OperationMessage) {
        if let OperationMessage::Transact(taken) = message {
            *self = taken;
        }
    }

    fn execution_time_max(&self, node: &Node) -> Duration {
        node.writer()
            .execution_time_max(&self.statements, self.execution_timeout())
    }
}

impl Operation for EndTransaction {
    type Response = TransactionReply;

    fn policy(&self) -> Policy {
        owner_policy(self.token)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<TransactionReply, RouteError> {
        authorize_transaction(caller, self.token.required_permission())?;
        if !self.is_commit {
            return Ok(service.rollback_locally(caller, self.token).await?);
        }
        // Commit in a separate task, so that the outcome is recorded even if the client disconnects.
        let service = service.clone();
        let caller = caller.clone();
        let end = self.clone();
        let committing = tokio::spawn(async move { service.commit_boxed(&caller, &end).await });
        let join_error = |_| Error::new(FailureKind::Unknown, "COMMIT ended unexpectedly");
        Ok(committing.await.map_err(join_error)??)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::End(self.clone())
    }

    fn execution_time_max(&self, _: &Node) -> Duration {
        if self.is_commit { Duration::MAX } else { Duration::ZERO }
    }
}

impl Operation for TransactionCommit {
    type Response = u64;

    fn policy(&self) -> Policy {
        // The entry carries an idempotency key.
        Policy::new(OPERATION_NAME, Permission::Request, Resend::Once)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<u64, RouteError> {
        authorize_transaction(caller, Permission::Request)?;
        let outcome = service
            .node()
            .transactions()
            .commit(self.clone(), caller.to_author(), caller.timeout)
            .await?;
        Ok(commit_outcome_to_reply(outcome)?.index)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Commit(mem::take(self))
    }

    fn restore_message(&mut self, message: OperationMessage) {
        if let OperationMessage::Commit(taken) = message {
            *self = taken;
        }
    }

    fn execution_time_max(&self, _: &Node) -> Duration {
        replay_time_max(self)
    }
}

/// Returns the policy of a request in the transaction of `token`.
fn owner_policy(token: TransactionToken) -> Policy {
    Policy {
        runs_on: RunsOn::Node(NodeId(token.node)),
        ..Policy::new(OPERATION_NAME, token.required_permission(), Resend::Never)
    }
}

/// Checks that `caller` may use a transaction that needs `permission`. The node that runs a forwarded operation checks
/// again, because its users file may differ from the forwarding node's.
fn authorize_transaction(caller: &Caller, permission: Permission) -> Result<(), Error> {
    authorize(caller, permission)?;
    let may_write = permission != Permission::Query;
    if caller.identity.tables().is_some() || may_write && caller.identity.write_grants().is_some() {
        return Err(auth::AccessDenied::Restricted("use transactions").into());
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
        FailureKind::TransactionAborted | FailureKind::TransactionLost | FailureKind::TransactionConflict
    )
}

/// Adds the `cause` for which a COMMIT was not appended, e.g. a quarantine, to the error that the log has `resolved` it
/// to. The transaction remains lost, so that a driver can replay it on another node.
fn keep_cause(resolved: Error, cause: &Error) -> Error {
    if resolved.kind() == FailureKind::TransactionLost && cause.outcome() == WriteOutcome::NotAppended {
        lost_error(&format!("it was rolled back and had no effect: {cause}"))
    } else {
        resolved
    }
}

/// Returns a caller whose operations are forwarded to the leader, even if the client requested redirects.
fn forwarding_caller(caller: &Caller) -> Caller {
    Caller {
        client: None,
        non_leader_policy: NonLeaderPolicy::Forward,
        ..caller.clone()
    }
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

fn stopping_error() -> Error {
    let text = "this node is stopping; begin the transaction on another node";
    Error::new(FailureKind::Stopping, text)
}

fn conflict_error(cause: ConflictCause) -> Error {
    let text = match cause {
        ConflictCause::ChangedData => {
            "database is locked: another client changed data that this transaction read or wrote; the transaction was \
             rolled back and can be retried from BEGIN"
        }
        ConflictCause::GeneratedId => {
            "database is locked: another client's write changed the generated ID of a row that this transaction inserted; \
             the transaction was rolled back and can be retried from BEGIN; use BEGIN CONCURRENT only with keys that the \
             client generates, such as UUIDs"
        }
    };
    Error::new(FailureKind::TransactionConflict, text)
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
        CommitOutcome::Conflict(cause) => Err(conflict_error(cause)),
        CommitOutcome::Aborted => Err(lost_error("it was aborted before COMMIT and had no effect")),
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
