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
//! * An operation that the leader may have received is not retried unless it has an idempotency key or is idempotent.
//! * SQL that got no response is resent at most once, because it may be what crashed the leader. Resending after a
//!   response that guarantees "no effect" is unlimited.

use std::pin::pin;
use std::time::Duration;

use protocol::request::KeyOrigin;
use store::Node;
use store::error::WriteOutcome;
use store::member::{LeaderState, Leadership, NodeId, Peer};
use tokio::time::Instant;
use tracing::debug;

use crate::caller::{Caller, NonLeaderPolicy, OnRevocation, Served, audit, authorize};
use crate::error::{Error, FailureKind, RouteError};
use crate::forward_keys::PendingKey;
use crate::forwarder::Outgoing;
use crate::message::ForwardedRequest;
use crate::operation::{Operation, Policy, Resend, Response, RunsOn};
use crate::peers::{Payload, PeerError};
use crate::revocation::PermissionWatch;
use crate::service::Service;

#[cfg(test)]
mod tests;

/// Delay between attempts, so that a leader that is shutting down is not flooded with retries.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// An operation that executes SQL is no longer resent once this many attempts have received no response, because the
/// SQL may be what crashed the leader.
const ATTEMPTS_WITHOUT_RESPONSE_MAX: u32 = 2;

impl Service {
    /// Checks the caller's permission, runs `operation`, and records it in the audit log if it is audited.
    pub(crate) async fn authorize_and_run<O: Operation>(
        &self,
        caller: &Caller,
        mut operation: O,
    ) -> Result<Served<O::Response>, Error> {
        authorize(caller, operation.policy().permission)?;
        let action = self.access().audit_log().and_then(|_| operation.audit_description());
        let served = self.run(caller, &mut operation).await;
        if let Some(action) = action {
            audit(self.access(), caller, &action, &served);
        }
        served
    }

    /// Runs an operation locally or forwards it, depending on where it must run. After a failure, `operation` contains
    /// the idempotency key with which it was forwarded, so the caller can retry it.
    pub(crate) async fn run<O: Operation>(
        &self,
        caller: &Caller,
        operation: &mut O,
    ) -> Result<Served<O::Response>, Error> {
        self.run_keeping_cause(caller, operation, &mut None).await
    }

    /// Like [`Self::run`]. If the outcome is unknown only because of an earlier attempt, stores the error of the last
    /// attempt in `cause`.
    pub(crate) async fn run_keeping_cause<O: Operation>(
        &self,
        caller: &Caller,
        operation: &mut O,
        cause: &mut Option<Box<Error>>,
    ) -> Result<Served<O::Response>, Error> {
        let node = self.node();
        let policy = operation.policy();
        let watch = self.watch_permission(caller, policy.permission);
        watch.check().await?;
        // The futures that forward are boxed, so that they do not enlarge this function's future in the common case of
        // an operation that runs locally.
        let attempt = match policy.runs_on {
            RunsOn::Node(id) if id != node.peer().id => {
                return guard_forwarding(watch, policy, Box::pin(self.forward_to_owner(caller, operation, id))).await;
            }
            RunsOn::Leader if !node.is_leader(Leadership::Active) => Err(RouteError::NotLeader(None)),
            RunsOn::AnyNode | RunsOn::Leader | RunsOn::Node(_) => {
                policy.guard(watch, pin!(operation.run(self, caller))).await?
            }
        };
        let route_error = match attempt {
            Ok(mut response) => {
                if let Some(body) = response.body_mut() {
                    watch.guard_body(body);
                }
                return Ok(Served::locally(response));
            }
            Err(RouteError::Failed(error)) => return Err(error),
            Err(route_error) => route_error,
        };
        let forwarding = Box::pin(self.forward_to_leader(caller, operation, route_error, cause));
        guard_forwarding(watch, policy, forwarding).await
    }

    /// Forwards an operation to the node `id`, which owns the operation's transaction. Does not retry.
    ///
    /// Without a response from that node, the outcome is unknown even if this request was never delivered, because an
    /// earlier request may have committed the transaction. A node that knows that it is cut off does not try.
    async fn forward_to_owner<O: Operation>(
        &self,
        caller: &Caller,
        operation: &mut O,
        id: NodeId,
    ) -> Result<Served<O::Response>, Error> {
        let node = self.node();
        let members = node.membership().members();
        let Some(owner) = members.into_iter().find(|member| member.peer.id == id) else {
            let text = "the node that owns the transaction is no longer a cluster member";
            return Err(Error::new(FailureKind::Unknown, text));
        };
        // A gateway without health checks keeps sending requests to a partitioned node. Waiting for the owner would end
        // the transaction, and hold its write lock until then, although any other node can continue it.
        if node.has_lost_quorum() || (!node.expects_leader() && node.membership().is_silent(&owner.peer)) {
            return Err(FailureKind::NoLeader.into());
        }
        let sent = self.send_to_member(caller, operation, &owner.peer).await;
        sent.map_err(|error| {
            let text = format!("request to the node that owns the transaction failed: {error}");
            Error::new(FailureKind::Unknown, text)
        })?
    }

    /// Sends an operation to `peer` once. The outer error is a transport failure.
    pub(crate) async fn send_to_member<O: Operation>(
        &self,
        caller: &Caller,
        operation: &mut O,
        peer: &Peer,
    ) -> Result<Result<Served<O::Response>, Error>, PeerError> {
        let mut outgoing = take_outgoing(operation, self.node(), caller, caller.timeout);
        let deadline = Instant::now() + caller.timeout;
        let result = self.0.forwarder.forward(peer, &mut outgoing, 0, deadline).await;
        restore_operation(operation, outgoing);
        Ok(result?
            .map_err(Error::from)
            .and_then(|payload| decode_response(payload, peer.clone())))
    }

    /// Runs an operation on the leader, following leader changes until the timeout expires.
    async fn forward_to_leader<O: Operation>(
        &self,
        caller: &Caller,
        operation: &mut O,
        route_error: RouteError,
        cause: &mut Option<Box<Error>>,
    ) -> Result<Served<O::Response>, Error> {
        let mut retry = RetryState::new(self, caller);
        retry.record_leader_hint(&route_error);
        let applied_at_start = self.node().applied();
        let result = loop {
            if retry.earlier.lost().is_some() {
                date_client_key(operation, applied_at_start);
            }
            let leader = match retry.wait_for_leader().await {
                Ok(leader) => leader,
                Err(error) => break Err(error),
            };
            // If an earlier attempt may have been proposed, only a retry can report its outcome.
            if retry.earlier.lost().is_none() {
                let permission = operation.policy().permission;
                self.watch_permission(caller, permission).check().await?;
            }
            let started_at = Instant::now();
            let remaining = retry.deadline.saturating_duration_since(started_at);
            // This node may have won an election since the previous attempt.
            let attempt = if leader.id == self.node().peer().id {
                let caller = Caller {
                    timeout: remaining,
                    ..caller.clone()
                };
                operation.run(self, &caller).await.map(Served::locally)
            } else if caller.non_leader_policy == NonLeaderPolicy::Redirect {
                return Err(self.build_redirect_error(&leader, remaining).await);
            } else {
                retry.forward(leader, operation).await
            };
            match attempt {
                Ok(served) if served.served_by.is_none() => break Ok(served),
                Ok(Served { response, served_by }) => {
                    let converted = operation.convert_remote(self, caller, response).await;
                    break converted.map(|response| Served { response, served_by });
                }
                Err(RouteError::Failed(error)) => {
                    *cause = (error.outcome() != WriteOutcome::Unknown).then(|| Box::new(error.clone()));
                    break Err(retry.earlier.final_error(error));
                }
                Err(route_error) => retry.record_leader_hint(&route_error),
            }
            let has_leader_responded =
                retry.leader_hint.is_some() || (retry.earlier.lost().is_none() && retry.unreachable_error.is_none());
            if operation.may_hand_over() && has_leader_responded {
                retry.deadline += started_at.elapsed();
            }
            if let Err(error) = retry.wait_before_retry(operation.policy().resend).await {
                break Err(error);
            }
        };
        if retry.was_sent {
            self.0.forwarder.count(&result);
        }
        result
    }

    /// Waits until a leader is known, and returns whether this node is the leader.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::NoLeader`] if there is no leader, or [`FailureKind::Redirect`] if another node is the
    /// leader and the caller requested a redirect.
    pub(crate) async fn wait_and_check_leadership(&self, caller: &Caller) -> Result<bool, Error> {
        let node = self.node();
        let leader = RetryState::new(self, caller).wait_for_leader().await?;
        if leader.id == node.peer().id {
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
        match self.directory().describe_peer(&leader.address, timeout).await {
            Ok(description) if !description.api_url.is_empty() => Error {
                address: description.api_url,
                ..FailureKind::Redirect.into()
            },
            Ok(_) | Err(_) => FailureKind::NoRedirect.into(),
        }
    }
}

/// Waits for a forwarded operation, and withholds its rows after a revocation. The other node watches the permission
/// too, but its users file may not have been updated yet.
async fn guard_forwarding<R: Response>(
    watch: PermissionWatch<'_>,
    policy: Policy,
    forwarding: impl Future<Output = Result<Served<R>, Error>> + Unpin,
) -> Result<Served<R>, Error> {
    let mut served = policy.guard(watch, forwarding).await??;
    if let Some(body) = served.response.body_mut() {
        watch.guard_body(body);
        watch.check().await?;
    }
    Ok(served)
}

/// Makes a resend fail instead of running again if its client key may have been evicted after `index`, which can happen
/// at once on a full disk. Does nothing if the client has supplied such an index itself.
fn date_client_key(operation: &mut impl Operation, index: u64) {
    if let Some(Some(key)) = operation.key_mut()
        && let Some(KeyOrigin::Client(key)) = &mut key.origin
        && key.since_index == 0
    {
        key.since_index = index;
    }
}

/// Takes the arguments out of `operation`. [`restore_operation`] puts them back.
fn take_outgoing(operation: &mut impl Operation, node: &Node, caller: &Caller, timeout: Duration) -> Outgoing {
    Outgoing {
        can_run_elsewhere: operation.policy().resend != Resend::Never,
        execution_time_max: operation.execution_time_max(node),
        may_hand_over: operation.may_hand_over(),
        request: ForwardedRequest {
            operation: Some(operation.take_message()),
            timeout_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX).max(1),
            credentials: caller.identity.credentials().cloned(),
            queued_ms: match caller.on_revocation {
                OnRevocation::CompleteQueued { waited_s } => {
                    let age = Duration::from_secs(waited_s.into()) + Instant::from_std(caller.started_at).elapsed();
                    Some(u64::try_from(age.as_millis()).unwrap_or(u64::MAX))
                }
                OnRevocation::End | OnRevocation::Continue => None,
            },
        },
    }
}

fn restore_operation(operation: &mut impl Operation, outgoing: Outgoing) {
    if let Some(message) = outgoing.request.operation {
        operation.restore_message(message);
    }
}

/// Decodes the response of `peer`.
fn decode_response<R: Response>(payload: Payload, peer: Peer) -> Result<Served<R>, Error> {
    match R::from_payload(payload) {
        Some(response) => Ok(Served {
            response,
            served_by: Some(peer.address),
        }),
        None => Err(Error::new(
            FailureKind::Unknown,
            PeerError::InvalidResponse(peer.address).to_string(),
        )),
    }
}

/// The retry state of one forwarded operation.
struct RetryState<'s> {
    service: &'s Service,
    caller: &'s Caller,
    deadline: Instant,
    /// Whether the operation has been sent to another node.
    was_sent: bool,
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
    fn new(service: &'s Service, caller: &'s Caller) -> Self {
        Self {
            service,
            caller,
            deadline: Instant::now() + caller.timeout,
            was_sent: false,
            pending_key: None,
            leader_hint: None,
            transfer_deadline: None,
            attempts: 0,
            no_responses: 0,
            is_resent_by_caller: caller.non_leader_policy == NonLeaderPolicy::ForwardWithoutResend,
            has_retried: false,
            unreachable_error: None,
            earlier: EarlierAttempts::default(),
        }
    }

    /// Returns the current leader. If none is known, waits until the deadline for one to be elected, provided that an
    /// election is expected to finish or the outcome of an earlier attempt is unknown.
    async fn wait_for_leader(&mut self) -> Result<Peer, Error> {
        use LeaderState::{Absent, Deposed, Electing};
        let node = self.service.node();
        if let Some(leader) = self.leader_hint.take().or_else(|| node.leader()) {
            return Ok(leader);
        }
        // Only a retry can determine an unknown outcome. A caller that resends requests itself finds the new leader
        // sooner through another node.
        let unknown = self
            .earlier
            .lost()
            .filter(|lost| lost.outcome() == WriteOutcome::Unknown);
        let waits_during: &[LeaderState] = match unknown {
            Some(_) if self.is_resent_by_caller => &[Electing, Absent],
            None if self.is_resent_by_caller => &[Electing],
            Some(_) => LeaderState::LEADERLESS,
            None => &[Electing, Deposed],
        };
        let kind = match self.caller.non_leader_policy {
            NonLeaderPolicy::Forward | NonLeaderPolicy::ForwardWithoutResend => FailureKind::NoLeader,
            NonLeaderPolicy::Redirect => FailureKind::NoRedirect,
        };
        let leader = tokio::time::timeout_at(self.deadline, node.wait_for_leader(waits_during)).await;
        leader
            .ok()
            .flatten()
            .ok_or_else(|| unknown.cloned().unwrap_or(kind.into()))
    }

    /// Forwards the operation to `leader`, first attaching an idempotency key to a write that has none.
    async fn forward<O: Operation>(
        &mut self,
        leader: Peer,
        operation: &mut O,
    ) -> Result<Served<O::Response>, RouteError> {
        if let Some(key @ None) = operation.key_mut() {
            let (new_key, pending) = self.service.0.forwarder.next_key();
            *key = Some(new_key);
            self.pending_key = Some(pending);
        }
        let remaining = self.deadline.saturating_duration_since(Instant::now());
        let policy = operation.policy();
        let mut outgoing = take_outgoing(operation, self.service.node(), self.caller, remaining);
        let payload = self.send(&leader, &mut outgoing, policy).await;
        restore_operation(operation, outgoing);
        Ok(decode_response(payload?, leader)?)
    }

    /// Makes one attempt, and records what a failure means for later attempts.
    async fn send(&mut self, leader: &Peer, outgoing: &mut Outgoing, policy: Policy) -> Result<Payload, RouteError> {
        self.was_sent = true;
        let forwarder = &self.service.0.forwarder;
        let result = forwarder.forward(leader, outgoing, self.attempts, self.deadline).await;
        self.attempts += 1;
        match result {
            Ok(Ok(payload)) => Ok(payload),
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
                let lost = format!("no response from leader at {address}");
                if policy.is_read && !self.is_resent_by_caller {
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
                    .get_or_insert(Instant::now() + self.service.node().membership().progress_timeout());
            }
            RouteError::Failed(_) => {}
        }
    }

    /// Waits before the next attempt, or fails if the operation must not be retried.
    async fn wait_before_retry(&mut self, resend: Resend) -> Result<(), Error> {
        let now = Instant::now();
        let is_safe = match resend {
            Resend::Always => true,
            Resend::Once => !self.is_resent_by_caller && self.no_responses < ATTEMPTS_WITHOUT_RESPONSE_MAX,
            Resend::Never => false,
        };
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

/// The failed attempts of one operation.
#[derive(Debug, Default)]
pub(crate) struct EarlierAttempts {
    /// The error of the last attempt that may have been executed.
    lost: Option<Error>,
}

impl EarlierAttempts {
    /// Records an attempt that failed with `error`.
    pub fn record(&mut self, error: Error) {
        if error.outcome() == WriteOutcome::Unknown {
            self.lost = Some(error);
        }
    }

    /// Records a read that received no response. It may have been executed, but cannot have had an effect.
    pub fn record_lost_read(&mut self, message: String) {
        self.lost = Some(Error::new(FailureKind::Rejected, message));
    }

    /// Returns the error of the last attempt that may have been executed, if there was such an attempt.
    pub fn lost(&self) -> Option<&Error> {
        self.lost.as_ref()
    }

    /// Returns the error of the operation as a whole, after its last attempt has failed with `error`.
    pub fn final_error(&self, error: Error) -> Error {
        match &self.lost {
            Some(lost) if lost.outcome() == WriteOutcome::Unknown && error.outcome() != WriteOutcome::Unknown => {
                Error::new(FailureKind::Unknown, format!("{lost}; retry failed: {error}"))
            }
            Some(_) | None => error,
        }
    }
}
