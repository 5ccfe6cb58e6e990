//! Routes each operation to the node that must run it, and retries it across leader changes.
//!
//! ```text
//!  is this node the leader, or can any node run it? ── yes ──► run locally ──► response
//!        │ no                                                      ▲
//!        ▼                                                         │ this node became the leader
//!  find the leader (wait during an election or transfer) ──────────┘
//!        │        ▲
//!        ▼        └── retry until the deadline: not delivered, not the leader, or no response and safe to retry
//!  attach a key (once) and forward ─┬─► response
//!                                   └─► no response and not safe to retry: outcome unknown
//! ```
//!
//! For example, a follower forwards an INSERT and the leader crashes before it responds. The follower waits for the
//! election and sends the write to the new leader with the same idempotency key. If the first attempt was committed,
//! the new leader returns the stored reply instead of inserting again.
//!
//! Invariants:
//!
//! * A write gets its idempotency key before it is first forwarded, and keeps it for all retries, so it is applied at
//!   most once (invariant D9).
//! * The leader checks the client's credentials against its own users file, even if the forwarding node has already
//!   checked them.
//! * An operation that the leader may have received is not retried unless it has an idempotency key or is idempotent.
//! * SQL that got no response is resent at most once, because it may be what crashed the leader. Resending after a
//!   response that guarantees "no effect" is unlimited.

use std::io;
use std::time::Duration;

use auth::Permission;
use net::{BoxFuture, ConnectionError};
use protocol::request::WriteReply;
use protocol::rows::RowEncoder;
use store::member::{NodeId, Peer};
use store::node::status::Stall;
use tokio::time::Instant;
use tracing::debug;

use crate::activity::{ActivityRequest, NodeActivity};
use crate::error::{Error, FailureKind};
use crate::forward_keys::PendingKey;
use crate::operation::{ForwardedRequest, Operation, OperationResponse, Retryability, RunsOn};
use crate::outcome::EarlierAttempts;
use crate::read::{self, ResultEncoder};
use crate::sql::into_reply;
use crate::{Backend, Caller, NonLeaderPolicy, Served, Service, authorize};

/// Delay between attempts, so that a leader that is shutting down is not flooded with retries.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// Default timeout for a forwarded request that does not specify one.
const FORWARDED_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// An operation that executes SQL is no longer resent once this many attempts have received no response, because the
/// SQL may be what crashed the leader.
const ATTEMPTS_WITHOUT_RESPONSE_MAX: u32 = 2;

/// A peer that is not the leader is considered failed if it does not respond to a probe within this time, plus
/// [`PROBE_ROUND_TRIPS`].
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Number of round trips that a probe takes if it has to open a connection with TLS.
const PROBE_ROUND_TRIPS: u32 = 6;

/// On a slow link, a request of more than this many bytes can take longer than its timeout to reach the leader and then
/// the leader's followers.
const SLOW_REQUEST_BYTES_MIN: usize = 64 * 1024;

/// Replaces [`PROBE_TIMEOUT`] for an operation that can be resent to a new leader. The former leader was already silent
/// for an election timeout before the probe, and abandoning it costs only a retry.
const REPLACED_LEADER_PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a node checks that a peer is still alive while it waits for the peer's response.
const PEER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The timeout that is used when the execution time is unlimited but a finite deadline is required.
const EXECUTION_WAIT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

impl Service {
    /// Runs an operation locally or forwards it, depending on where it must run. After a failure, `forwarded` still
    /// contains the operation and its idempotency key, so the caller can retry the operation.
    pub(crate) async fn run<E: ResultEncoder>(
        &self,
        caller: &Caller,
        forwarded: &mut ForwardedRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<OperationResponse>, Error> {
        let backend = self.backend()?;
        let mut route_error = RouteError::NotLeader(None);
        let runs_on = forwarded.operation.as_ref().map_or(RunsOn::Leader, Operation::runs_on);
        if let RunsOn::Node(id) = runs_on {
            // Box this future, so that it does not enlarge this function's future in the common case of an operation
            // that runs locally.
            return Box::pin(self.run_on_node(backend, caller, forwarded, id)).await;
        }
        if backend.node.is_active_leader() || runs_on == RunsOn::AnyNode {
            match self.run_locally(backend, caller, forwarded, &encoder).await {
                Ok(response) => {
                    return Ok(Served {
                        response,
                        served_by: None,
                    });
                }
                Err(RouteError::Failed(error)) => return Err(error),
                Err(not_leader_error) => route_error = not_leader_error,
            }
        }
        // Box this future, so that it does not enlarge this function's future in the common case of an operation that
        // runs locally.
        Box::pin(self.forward_to_leader(backend, caller, forwarded, encoder, route_error)).await
    }

    /// Runs an operation on the node `id`, which owns the operation's transaction. Does not retry.
    ///
    /// Without a response from that node, the outcome is unknown even if this request was never delivered, because an
    /// earlier request may have committed the transaction.
    async fn run_on_node(
        &self,
        backend: &Backend,
        caller: &Caller,
        forwarded: &mut ForwardedRequest,
        id: NodeId,
    ) -> Result<Served<OperationResponse>, Error> {
        if id == backend.node.peer().id {
            let response = self
                .run_locally(backend, caller, forwarded, RowEncoder::default)
                .await?;
            return Ok(Served {
                response,
                served_by: None,
            });
        }
        let members = backend.node.members();
        let Some(member) = members.into_iter().find(|member| member.peer.id == id) else {
            let text = "the node that owns the transaction is no longer a cluster member";
            return Err(Error::new(FailureKind::Unknown, text));
        };
        forwarded.credentials = caller.identity.credentials().cloned();
        forwarded.timeout_ms = u64::try_from(caller.timeout.as_millis()).unwrap_or(u64::MAX).max(1);
        let deadline = Instant::now() + caller.timeout;
        let result = backend.forward(&member.peer, forwarded, 0, deadline).await;
        let response = result.map_err(|error| {
            let text = format!("request to the node that owns the transaction failed: {error}");
            Error::new(FailureKind::Unknown, text)
        })??;
        Ok(Served {
            response,
            served_by: Some(member.peer.address),
        })
    }

    /// Runs an operation on the leader, and records it in the audit log if this kind of operation is audited. The
    /// operation must return a [`WriteReply`], not a stream of rows.
    ///
    /// # Errors
    ///
    /// [`Error::outcome`] reports whether the operation may have taken effect.
    pub async fn run_on_leader(&self, caller: &Caller, operation: Operation) -> Result<Served<WriteReply>, Error> {
        authorize(caller, operation.required_permission())?;
        let action = self.access().audit_log().and_then(|_| operation.audit_description());
        let served = self.run(caller, &mut operation.into(), RowEncoder::default).await;
        let served = served.and_then(|served| served.try_map(into_reply));
        if let Some(action) = action {
            self.audit(caller, &action, &served);
        }
        served
    }

    /// Handles a request that another node forwarded on behalf of its client.
    pub async fn handle_forwarded(&self, mut forwarded: ForwardedRequest) -> Result<OperationResponse, RouteError> {
        let timeout = match forwarded.timeout_ms {
            0 => FORWARDED_TIMEOUT_DEFAULT,
            ms => Duration::from_millis(ms),
        };
        let backend = self.backend()?;
        // An operation that this release does not recognize needs no permission here, because `run_locally` rejects it
        // below.
        let permission = forwarded
            .operation
            .as_ref()
            .map_or(Permission::Public, Operation::required_permission);
        let identity = match self
            .access()
            .authorize(forwarded.credentials.take(), permission, None)
            .await
        {
            Ok(identity) => identity,
            Err(denied) => {
                let error = forwarded.operation.as_ref().map(Operation::unauthorized_error);
                return Err(error
                    .unwrap_or(Error::new(FailureKind::Unauthorized, denied.to_string()))
                    .into());
            }
        };
        let caller = Caller {
            identity,
            ..Caller::internal(timeout)
        };
        let is_timed = forwarded.operation.as_ref().is_some_and(Operation::wants_timings);
        let encoder = || RowEncoder {
            is_timed,
            ..RowEncoder::default()
        };
        let mut response = self.run_locally(backend, &caller, &mut forwarded, encoder).await?;
        if let OperationResponse::Reply(reply) = &mut response
            && !is_timed
        {
            reply.outcomes.iter_mut().for_each(|outcome| outcome.elapsed_ns = 0);
        }
        Ok(response)
    }

    /// Runs an operation on this node.
    async fn run_locally<E: ResultEncoder>(
        &self,
        backend: &Backend,
        caller: &Caller,
        forwarded: &mut ForwardedRequest,
        encoder: impl Fn() -> E,
    ) -> Result<OperationResponse, RouteError> {
        let Some(operation) = &mut forwarded.operation else {
            return Err(Error::new(
                FailureKind::Rejected,
                "unsupported operation; the request may have been forwarded by a node that runs a newer version",
            )
            .into());
        };
        let has_statements = matches!(
            operation,
            Operation::Execute(_) | Operation::Query(_) | Operation::Request(_)
        );
        let response = if has_statements {
            self.count_local_operation(operation);
            self.run_sql(backend, caller, operation, encoder).await
        } else if operation.is_transaction() {
            Box::pin(self.run_transaction_operation(backend, caller, operation)).await
        } else if backend.node.is_active_leader() {
            // The chunks of a client's load could evict the chunks of a pending restore.
            if let Operation::LoadChunk(_) = operation {
                backend.node.check_not_restoring()?;
            }
            Box::pin(operation.run(self, &backend.node, caller.timeout)).await
        } else {
            Err(RouteError::NotLeader(backend.node.leader()))
        };
        if matches!(response, Ok(_) | Err(RouteError::Failed(_))) {
            self.metrics().record_latency(operation, caller.started_at);
        }
        response
    }

    /// Runs an operation on the leader, following leader changes until the timeout expires.
    async fn forward_to_leader<E: ResultEncoder>(
        &self,
        backend: &Backend,
        caller: &Caller,
        forwarded: &mut ForwardedRequest,
        encoder: impl Fn() -> E,
        route_error: RouteError,
    ) -> Result<Served<OperationResponse>, Error> {
        let mut retry = RetryState::new(backend, Instant::now() + caller.timeout);
        retry.is_resent_by_caller = caller.non_leader_policy == NonLeaderPolicy::ForwardWithoutResend;
        retry.record_leader_hint(&route_error);
        forwarded.credentials = caller.identity.credentials().cloned();
        let result = loop {
            let leader = match retry.wait_for_leader(caller).await {
                Ok(leader) => leader,
                Err(error) => break Err(error),
            };
            let remaining = retry.deadline.saturating_duration_since(Instant::now());
            // This node may have won an election since the previous attempt.
            let attempt = if leader.id == backend.node.peer().id {
                let caller = Caller {
                    timeout: remaining,
                    ..caller.clone()
                };
                let local_result = self.run_locally(backend, &caller, forwarded, &encoder).await;
                local_result.map(|response| Served {
                    response,
                    served_by: None,
                })
            } else if caller.non_leader_policy == NonLeaderPolicy::Redirect {
                return Err(self.build_redirect_error(&leader, remaining).await);
            } else {
                retry.forward(&leader, forwarded).await
            };
            match attempt {
                Ok(served) => break self.render_remote_rows(caller, forwarded, served, &encoder).await,
                Err(RouteError::Failed(error)) => break Err(retry.earlier.final_error(error)),
                Err(route_error) => retry.record_leader_hint(&route_error),
            }
            if let Err(error) = retry.wait_before_retry(forwarded).await {
                break Err(error);
            }
        };
        if let Some(operation) = forwarded.operation.as_ref().filter(|_| retry.attempts > 0) {
            self.counters().proxy.count_forwarded(operation, result.is_ok());
        }
        result
    }

    /// Converts rows received from another node into the format that the local client expects.
    async fn render_remote_rows<E: ResultEncoder>(
        &self,
        caller: &Caller,
        forwarded: &ForwardedRequest,
        served: Served<OperationResponse>,
        encoder: impl Fn() -> E,
    ) -> Result<Served<OperationResponse>, Error> {
        let has_rows = matches!(forwarded.operation, Some(Operation::Query(_) | Operation::Request(_)));
        match served {
            Served {
                response: OperationResponse::Body(rows),
                served_by: Some(served_by),
            } if has_rows => {
                let bytes_max = self.reads().result_bytes_max(caller);
                let body = read::render(rows, encoder(), bytes_max).await?;
                Ok(Served {
                    response: OperationResponse::Body(body),
                    served_by: Some(served_by),
                })
            }
            served => Ok(served),
        }
    }

    /// Waits until a leader is known, and returns whether this node is the leader.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::NoLeader`] if there is no leader, or [`FailureKind::Redirect`] if another node is the
    /// leader and the caller requested a redirect.
    pub(crate) async fn wait_and_check_leadership(&self, caller: &Caller) -> Result<bool, Error> {
        let backend = self.backend()?;
        let leader = RetryState::new(backend, Instant::now() + caller.timeout)
            .wait_for_leader(caller)
            .await?;
        if leader.id == backend.node.peer().id {
            return Ok(true);
        }
        match caller.non_leader_policy {
            NonLeaderPolicy::Forward | NonLeaderPolicy::ForwardWithoutResend => Ok(false),
            NonLeaderPolicy::Redirect => Err(self.build_redirect_error(&leader, caller.timeout).await),
        }
    }

    /// Returns [`FailureKind::Redirect`] with the leader's API URL, or [`FailureKind::NoRedirect`] if the URL is
    /// unknown.
    async fn build_redirect_error(&self, leader: &Peer, timeout: Duration) -> Error {
        match self.describe_peer(&leader.address, timeout).await {
            Ok(description) if !description.api_url.is_empty() => Error {
                address: description.api_url,
                ..FailureKind::Redirect.into()
            },
            Ok(_) | Err(_) => FailureKind::NoRedirect.into(),
        }
    }
}

impl Backend {
    /// Like [`Peers::forward`], but the time to wait for a response depends on whether `peer` is alive. The wait ends
    /// before `deadline` if the peer is frozen or partitioned, and continues after `deadline` while the leader may
    /// still be executing the operation's SQL, or receiving and replicating a large request.
    async fn forward(
        &self,
        peer: &Peer,
        forwarded: &mut ForwardedRequest,
        attempts: u32,
        deadline: Instant,
    ) -> Result<Result<OperationResponse, RouteError>, PeerError> {
        // The peer receives a request as a whole before it can reject it, and may have less memory than this node.
        let bytes = forwarded.size();
        if bytes > store::SMALL_COMMAND_BYTES_MAX {
            let limit = Box::pin(self.node.fetch_command_bytes_max(peer)).await;
            let limit = limit.map_err(|cause| PeerError::Unreachable {
                address: peer.address.clone(),
                cause,
            })?;
            if bytes > limit {
                return Ok(Err(store::Error::TooLarge { bytes, limit }.into()));
            }
        }
        let operation = forwarded.operation.as_ref();
        // The leader may have to vacuum a whole backup, or validate a whole loaded file, before it responds.
        let reads_whole_database = matches!(operation, Some(Operation::Backup(_) | Operation::Load(_)));
        let execution_time = match bytes > SLOW_REQUEST_BYTES_MIN || reads_whole_database {
            true => Some(EXECUTION_WAIT_MAX),
            false => operation.and_then(|operation| operation.execution_time_max(&self.node)),
        };
        let extended = deadline + execution_time.unwrap_or_default().min(EXECUTION_WAIT_MAX);
        let can_run_elsewhere = operation.is_some_and(|operation| {
            operation.retryability() == Retryability::Safe && !matches!(operation.runs_on(), RunsOn::Node(_))
        });
        let peer_failed = async {
            loop {
                tokio::time::sleep(PEER_CHECK_INTERVAL).await;
                // Raft's heartbeats show that the leader is alive, and the leader enforces the timeouts itself. Any
                // other peer, such as a former leader, must respond to a probe.
                if self.node.leader().is_none_or(|leader| leader.id != peer.id)
                    && (Instant::now() >= deadline || !self.responds_to_probe(peer, can_run_elsewhere).await)
                    && !self.is_receiving_request(peer)
                {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            result = self.peers.forward(peer, forwarded, attempts, extended) => result,
            () = peer_failed => Err(PeerError::NoResponse {
                address: peer.address.clone(),
                cause: io::Error::new(io::ErrorKind::TimedOut, "timed out waiting for response"),
            }),
        }
    }

    /// Returns whether a large request is still on its way to `peer`. A probe has to wait behind such a request.
    fn is_receiving_request(&self, peer: &Peer) -> bool {
        let progress_at = self.peers.last_delivery_at(&peer.address);
        progress_at.is_some_and(|at| at.elapsed() < PROBE_TIMEOUT)
    }

    /// Returns whether a probe of `peer` ends in time. `can_run_elsewhere` is true if the waiting operation can be
    /// resent to a new leader.
    async fn responds_to_probe(&self, peer: &Peer, can_run_elsewhere: bool) -> bool {
        let latency = self.node.latency_to(peer);
        let timeout = PROBE_TIMEOUT + PROBE_ROUND_TRIPS * latency;
        let deadline = Instant::now() + timeout;
        let mut probe = self.peers.describe(&peer.address, 2 * timeout);
        if tokio::time::timeout(REPLACED_LEADER_PROBE_TIMEOUT + latency, &mut probe)
            .await
            .is_ok()
        {
            return true;
        }
        let is_replaced = self.node.leader().is_some_and(|leader| leader.id != peer.id);
        !(can_run_elsewhere && is_replaced) && tokio::time::timeout_at(deadline, probe).await.is_ok()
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

/// The retry state of one forwarded operation.
struct RetryState<'s> {
    backend: &'s Backend,
    deadline: Instant,
    /// Keeps the idempotency key that this node attached to the operation from expiring.
    pending_key: Option<PendingKey<'s>>,
    /// The leader reported by the last node that rejected the operation.
    leader_hint: Option<Peer>,
    /// When to stop waiting for the leadership transfer that is in progress, if there is one.
    transfer_deadline: Option<Instant>,
    /// Number of requests sent to other nodes.
    attempts: u32,
    /// Number of those requests that got no response.
    no_responses: u32,
    /// Whether the caller resends SQL itself if there is no response; see [`NonLeaderPolicy::ForwardWithoutResend`].
    is_resent_by_caller: bool,
    /// Whether the operation has been retried.
    has_retried: bool,
    /// The most recent connection error.
    unreachable_error: Option<Error>,
    earlier: EarlierAttempts,
}

impl<'s> RetryState<'s> {
    fn new(backend: &'s Backend, deadline: Instant) -> Self {
        Self {
            backend,
            deadline,
            pending_key: None,
            leader_hint: None,
            transfer_deadline: None,
            attempts: 0,
            no_responses: 0,
            is_resent_by_caller: false,
            has_retried: false,
            unreachable_error: None,
            earlier: EarlierAttempts::default(),
        }
    }

    /// Returns the current leader. If none is known, waits until the deadline for one to be elected, provided that an
    /// election is expected to finish or an earlier attempt got no response.
    async fn wait_for_leader(&mut self, caller: &Caller) -> Result<Peer, Error> {
        loop {
            if let Some(leader) = self.leader_hint.take().or_else(|| self.backend.node.leader()) {
                return Ok(leader);
            }
            // Fail immediately unless an election is expected to finish. After an attempt with an unknown outcome,
            // always wait for a leader, because only a retry can determine the outcome.
            let should_wait = self.earlier.lost().is_some() || self.backend.node.expects_leader();
            if !should_wait || Instant::now() >= self.deadline {
                let kind = match caller.non_leader_policy {
                    NonLeaderPolicy::Forward | NonLeaderPolicy::ForwardWithoutResend => FailureKind::NoLeader,
                    NonLeaderPolicy::Redirect => FailureKind::NoRedirect,
                };
                return Err(self.earlier.lost().cloned().unwrap_or(kind.into()));
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Forwards the operation to `leader`, first attaching an idempotency key to a write that has none.
    async fn forward(
        &mut self,
        leader: &Peer,
        forwarded: &mut ForwardedRequest,
    ) -> Result<Served<OperationResponse>, RouteError> {
        if let Some(key @ None) = forwarded.operation.as_mut().and_then(Operation::key_mut) {
            let (new_key, pending) = self.backend.forward_keys.next_key(&self.backend.node);
            (*key, self.pending_key) = (Some(new_key), Some(pending));
        }
        let remaining = self.deadline.saturating_duration_since(Instant::now());
        forwarded.timeout_ms = u64::try_from(remaining.as_millis()).unwrap_or(u64::MAX).max(1);
        let result = self
            .backend
            .forward(leader, forwarded, self.attempts, self.deadline)
            .await;
        self.attempts += 1;
        let served_by = Some(leader.address.clone());
        match result {
            Ok(Ok(response)) => Ok(Served { response, served_by }),
            Ok(Err(RouteError::NotLeader(leader_hint))) => {
                // Ignore a leader hint that names the node that just rejected the request. A node that has just lost
                // leadership may still report itself as the leader.
                let new_leader =
                    leader_hint.filter(|leader_hint| !leader_hint.address.is_empty() && leader_hint.id != leader.id);
                Err(RouteError::NotLeader(new_leader))
            }
            Ok(Err(error)) => Err(error),
            Err(PeerError::Rejected { message, .. }) => Err(Error::new(FailureKind::NotAppended, message).into()),
            Err(PeerError::Unreachable { address, cause }) => {
                debug!(%address, %cause, "could not reach leader");
                self.unreachable_error = Some(Error {
                    address,
                    ..Error::new(FailureKind::Unreachable, cause.to_string())
                });
                Err(RouteError::NotLeader(None))
            }
            Err(PeerError::NoResponse { address, cause }) => {
                debug!(%address, %cause, "no response from leader");
                self.no_responses += 1;
                // A read without a response is normally reported as failed. However, a caller that resends requests
                // itself needs to see an unknown outcome even for a read, so that it can count the attempts that got no
                // response.
                let is_read = forwarded.operation.as_ref().is_some_and(Operation::is_read);
                let lost = format!("no response from leader at {address}");
                if is_read && !self.is_resent_by_caller {
                    self.earlier.record_lost_read(format!("{lost}: {cause}"));
                } else {
                    let text = format!("{lost}; the request may or may not have taken effect: {cause}");
                    self.earlier.record(Error::new(FailureKind::Unknown, text));
                }
                Err(RouteError::NotLeader(None))
            }
            Err(error @ PeerError::InvalidResponse(_)) => {
                Err(Error::new(FailureKind::Unknown, error.to_string()).into())
            }
        }
    }

    /// Updates the leader hint or the leadership transfer deadline from the error of the last attempt.
    fn record_leader_hint(&mut self, route_error: &RouteError) {
        match route_error {
            RouteError::NotLeader(leader_hint) => {
                self.leader_hint.clone_from(leader_hint);
                self.transfer_deadline = None;
            }
            RouteError::Transferring => {
                self.transfer_deadline
                    .get_or_insert(Instant::now() + self.backend.node.progress_timeout());
            }
            RouteError::Failed(_) => {}
        }
    }

    /// Waits before the next attempt, or fails if the operation must not be retried.
    async fn wait_before_retry(&mut self, forwarded: &ForwardedRequest) -> Result<(), Error> {
        let now = Instant::now();
        let is_safe = forwarded.operation.as_ref().is_some_and(|operation| {
            let runs_sql =
                matches!(operation, Operation::Query(_)) || operation.execution_time_max(&self.backend.node).is_some();
            let may_resend_sql = !self.is_resent_by_caller && self.no_responses < ATTEMPTS_WITHOUT_RESPONSE_MAX;
            operation.retryability() == Retryability::Safe && (may_resend_sql || !runs_sql)
        });
        let is_expired = now >= self.deadline || self.transfer_deadline.is_some_and(|until| now >= until);
        if is_expired || (self.earlier.lost().is_some() && !is_safe) {
            let unreachable = self
                .unreachable_error
                .take()
                .unwrap_or_else(|| FailureKind::NoLeader.into());
            return Err(self.earlier.lost().cloned().unwrap_or(unreachable));
        }
        // The first retry is immediate, because the first attempt may have failed only because its connection was stale
        // or the leader had just changed.
        if self.attempts != 1 || self.has_retried {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        self.has_retried = true;
        Ok(())
    }
}

/// Connections to the other nodes. This is the crate's only interface to the network.
///
/// The `cluster` crate implements this trait, and tests provide their own implementations to inject failures.
pub trait Peers: Send + Sync + 'static {
    /// Sends an operation to `leader` once, and resolves when the response begins. Rows are encoded with
    /// [`RowEncoder`]. `attempts` is the number of earlier attempts. The outer error is a transport failure, and the
    /// inner error was returned by the peer.
    ///
    /// The implementation takes the operation out of `forwarded` to encode it, and puts it back for a possible retry.
    fn forward<'a>(
        &'a self,
        leader: &'a Peer,
        forwarded: &'a mut ForwardedRequest,
        attempts: u32,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Result<OperationResponse, RouteError>, PeerError>>;
    /// Fetches the description of the node at an inter-node address.
    fn describe<'a>(&'a self, address: &'a str, timeout: Duration)
    -> BoxFuture<'a, Result<NodeDescription, PeerError>>;
    /// Carries out `request` on the node at an inter-node address.
    fn fetch_activity<'a>(
        &'a self,
        address: &'a str,
        request: ActivityRequest,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<NodeActivity, PeerError>>;
    /// Returns when a part of a slow request last reached the node at `address`; see [`net::DeliveryProgress`].
    fn last_delivery_at(&self, _address: &str) -> Option<Instant> {
        None
    }
    /// Returns the counters of requests to and from the other nodes.
    fn counters(&self) -> PeerCounters;
    /// Returns the peer's address and the number of pending requests for each open connection to another node.
    fn connections(&self) -> Vec<(String, usize)>;
}

/// An error from a request to another node.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The request was definitely not delivered.
    #[error("could not reach {address}: {cause}")]
    Unreachable {
        /// The node's address.
        address: String,
        /// The underlying I/O error.
        cause: io::Error,
    },
    /// The request may have been delivered, and the node may have run the operation.
    #[error("no response from {address}: {cause}")]
    NoResponse {
        /// The node's address.
        address: String,
        /// The underlying I/O error.
        cause: io::Error,
    },
    /// The node rejected the request without running it.
    #[error("{address} rejected the request: {message}")]
    Rejected {
        /// The node's address.
        address: String,
        /// The node's error message.
        message: String,
    },
    /// The node sent a response that this release cannot interpret.
    #[error("unrecognized response from {0}")]
    InvalidResponse(String),
}

impl PeerError {
    /// Returns a message if the peer is incompatible with this node because of a different release, cluster, secret or
    /// TLS configuration. Retrying does not help in that case.
    pub fn incompatibility_reason(&self) -> Option<String> {
        match self {
            Self::Unreachable { address, cause } if cause.kind() == io::ErrorKind::InvalidData => {
                Some(format!("node at {address} is incompatible: {cause}"))
            }
            _ => None,
        }
    }

    /// Returns the peer's cluster ID if the connection failed because the peer belongs to a different cluster.
    pub fn foreign_cluster_id(&self) -> Option<u64> {
        let Self::Unreachable { cause, .. } = self else {
            return None;
        };
        match cause.get_ref()?.downcast_ref() {
            Some(ConnectionError::ClusterMismatch {
                remote: remote_cluster_id,
                ..
            }) => Some(*remote_cluster_id),
            _ => None,
        }
    }
}

/// Inter-node counters, grouped by the section of `/debug/vars` in which they appear.
#[derive(Clone, Debug, Default)]
pub struct PeerCounters {
    /// Names and values of the counters in the `cluster` section of `/debug/vars`.
    pub cluster: Vec<(&'static str, u64)>,
    /// Names and values of the counters in the `mux` section of `/debug/vars`.
    pub mux: Vec<(&'static str, u64)>,
    /// Names and values of the inter-node counters in the `store` section of `/debug/vars`.
    pub store: Vec<(&'static str, u64)>,
}

/// The status that a node reports to its peers.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct NodeDescription {
    /// The node's identity.
    #[prost(message, optional, tag = "1")]
    pub peer: Option<PeerRecord>,
    /// The URL of the node's HTTP API, with scheme.
    #[prost(string, tag = "2")]
    pub api_url: String,
    /// The node's release version.
    #[prost(string, tag = "3")]
    pub version: String,
    /// The last index that the node knows to be committed.
    #[prost(uint64, tag = "4")]
    pub commit_index: u64,
    /// Whether the node is the leader.
    #[prost(bool, tag = "5")]
    pub is_leader: bool,
    /// The leader, if the node knows one.
    #[prost(message, optional, tag = "6")]
    pub leader: Option<PeerRecord>,
    /// Whether the node is or was part of a cluster.
    #[prost(bool, tag = "7")]
    pub initialized: bool,
    /// Why the node is in quarantine (has stopped serving because its data is corrupt or has diverged), or an empty
    /// string if it is not in quarantine.
    #[prost(string, tag = "8")]
    pub quarantine: String,
    /// The node's applied index; 0 if the node runs an earlier release that does not report this field.
    #[prost(uint64, tag = "9")]
    pub applied_index: u64,
    /// The incarnations (internal node IDs) of the members known to the node; empty if the node runs an earlier release
    /// that does not report this field.
    #[prost(fixed64, repeated, tag = "10")]
    pub members: Vec<u64>,
    /// The node's cluster ID; 0 if it is not in a cluster.
    #[prost(fixed64, tag = "11")]
    pub cluster: u64,
    /// A node that has not applied this index lacks the backup that `-auto-restore` loads. `u64::MAX` while this node
    /// has a restore pending, and 0 if it never had one.
    #[prost(uint64, tag = "12")]
    pub restore_index: u64,
    /// The stalls that the node observes, on itself or on other nodes.
    #[prost(message, repeated, tag = "20")]
    pub stalls: Vec<StallRecord>,
}

/// A [`Stall`], as it is encoded in messages between nodes and in the HTTP API.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StallRecord {
    /// The user-assigned ID of the affected node.
    #[prost(string, tag = "1")]
    pub node_id: String,
    /// The identifier of the probable cause, e.g. `slow_fsync`.
    #[prost(string, tag = "2")]
    pub cause: String,
    /// The problem, for an operator.
    #[prost(string, tag = "3")]
    pub description: String,
    /// What an operator can do about the problem.
    #[prost(string, tag = "4")]
    pub hint: String,
    /// The number of seconds since the stall was first reported.
    #[prost(uint64, tag = "5")]
    pub seconds: u64,
}

impl From<&Stall> for StallRecord {
    fn from(stall: &Stall) -> Self {
        Self {
            node_id: stall.node.clone(),
            cause: stall.cause.name().to_owned(),
            description: stall.cause.description().to_owned(),
            hint: stall.cause.hint().to_owned(),
            seconds: stall.duration.as_secs(),
        }
    }
}

/// A node's identity, as it is encoded in messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct PeerRecord {
    /// The node's incarnation: the internal ID that Raft uses, as opposed to the user-assigned `name`.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The user-assigned node ID.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The advertised inter-node address.
    #[prost(string, tag = "3")]
    pub address: String,
}

impl From<&Peer> for PeerRecord {
    fn from(peer: &Peer) -> Self {
        Self {
            id: peer.id.0,
            name: peer.name.clone(),
            address: peer.address.clone(),
        }
    }
}

impl From<&PeerRecord> for Peer {
    fn from(record: &PeerRecord) -> Self {
        Self {
            id: NodeId(record.id),
            name: record.name.clone(),
            address: record.address.clone(),
        }
    }
}
