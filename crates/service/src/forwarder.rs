//! Sends an operation to another node once, and decides how long to wait for its response.
//!
//! A fixed timeout would be wrong in both directions. A frozen leader would hold up its clients long after the election
//! of a new one, and a healthy leader may need minutes for a large write. The wait therefore lasts as long as the peer
//! is alive. `crate::route` decides where to send an operation, and whether to send it again.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use metrics::Counter;
use protocol::request::IdempotencyKey;
use store::Node;
use store::member::Peer;
use tokio::time::Instant;

use crate::error::{Error, RouteError};
use crate::forward_keys::{KeyGenerator, PendingKey};
use crate::message::ForwardedRequest;
use crate::peers::{Payload, PeerError, Peers};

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

/// Replaces both probe timeouts for a peer that has already been silent toward this node for seconds, while the cluster
/// has another leader.
const SILENT_PEER_PROBE_TIMEOUT: Duration = Duration::from_millis(400);

/// How often a node checks that a peer is still alive while it waits for the peer's response.
const PEER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The timeout that is used when the execution time is unlimited but a finite deadline is required.
const EXECUTION_WAIT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// An operation in its wire form, with the properties that determine how long to wait for its response.
pub(crate) struct Outgoing {
    pub request: ForwardedRequest,
    /// Whether the operation can be resent to a new leader.
    pub can_run_elsewhere: bool,
    pub execution_time_max: Duration,
    /// Whether the leader may hand over before it responds. The timeout then starts when its leadership ends.
    pub may_hand_over: bool,
}

/// Forwards this node's operations.
pub(crate) struct Forwarder {
    node: Node,
    peers: Arc<dyn Peers>,
    keys: KeyGenerator,
    succeeded: Counter,
    failed: Counter,
}

impl Forwarder {
    pub fn new(node: Node, peers: Arc<dyn Peers>, keys: KeyGenerator) -> Self {
        let forwarded = node.metrics().counter_family(
            "quorlite_forwarded_requests_total",
            "Total number of client requests that this node forwarded to the leader, by outcome.",
        );
        Self {
            succeeded: forwarded.with_labels(&[("outcome", "ok")]),
            failed: forwarded.with_labels(&[("outcome", "failed")]),
            node,
            peers,
            keys,
        }
    }

    /// Counts an operation that was forwarded to the leader and has ended with `result`. Retries are not counted.
    pub fn count<T>(&self, result: &Result<T, Error>) {
        match result {
            Ok(_) => self.succeeded.inc(),
            Err(_) => self.failed.inc(),
        };
    }

    /// Returns a new idempotency key for a write that is about to be forwarded.
    pub fn next_key(&self) -> (IdempotencyKey, PendingKey<'_>) {
        self.keys.next_key(&self.node)
    }

    /// Like `Peers::forward`, but the time to wait for a response depends on whether `peer` is alive. The wait ends
    /// before `deadline` if the peer is frozen or partitioned, and continues after `deadline` while the leader may
    /// still be executing the operation's SQL, or receiving and replicating a large request.
    pub async fn forward(
        &self,
        peer: &Peer,
        outgoing: &mut Outgoing,
        attempts: u32,
        deadline: Instant,
    ) -> Result<Result<Payload, RouteError>, PeerError> {
        // The peer receives a request as a whole before it can reject it, and may have less memory than this node.
        let bytes = outgoing.request.size();
        if bytes > store::SMALL_COMMAND_BYTES_MAX {
            let limit = Box::pin(self.node.writer().fetch_command_bytes_max(peer)).await;
            let limit = limit.map_err(|cause| PeerError::Unreachable {
                address: peer.address.clone(),
                cause,
            })?;
            if bytes > limit {
                return Ok(Err(store::Error::TooLarge { bytes, limit }.into()));
            }
        }
        let execution_time = if bytes > SLOW_REQUEST_BYTES_MIN {
            EXECUTION_WAIT_MAX
        } else {
            outgoing.execution_time_max.min(EXECUTION_WAIT_MAX)
        };
        let extended = deadline + execution_time;
        let can_run_elsewhere = outgoing.can_run_elsewhere;
        let timeout = deadline.saturating_duration_since(Instant::now());
        let peer_failed = async {
            let mut deadline = deadline;
            loop {
                tokio::time::sleep(PEER_CHECK_INTERVAL).await;
                // Raft's heartbeats show that the leader is alive, and the leader enforces the timeouts itself. Any
                // other peer, such as a former leader, must respond to a probe.
                if self.node.leader().is_some_and(|leader| leader.id == peer.id) {
                    if outgoing.may_hand_over {
                        deadline = Instant::now() + timeout;
                    }
                } else if (Instant::now() >= deadline || !self.responds_to_probe(peer, can_run_elsewhere).await)
                    && !self.is_receiving_request(peer)
                {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            result = self.peers.forward(peer, &mut outgoing.request, attempts, extended) => result,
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
        let latency = self.node.membership().latency_to(peer);
        let timeout = PROBE_TIMEOUT + PROBE_ROUND_TRIPS * latency;
        let started_at = Instant::now();
        let mut probe = self.peers.describe(&peer.address, 2 * timeout);
        while tokio::time::timeout(PEER_CHECK_INTERVAL, &mut probe).await.is_err() {
            let waited = started_at.elapsed();
            let has_other_leader = self.node.leader().is_some_and(|leader| leader.id != peer.id);
            let can_retry_now = can_run_elsewhere && waited >= REPLACED_LEADER_PROBE_TIMEOUT + latency;
            let is_cut_off = waited >= SILENT_PEER_PROBE_TIMEOUT + PROBE_ROUND_TRIPS * latency
                && self.node.membership().is_silent(peer);
            if waited >= timeout || (has_other_leader && (can_retry_now || is_cut_off)) {
                return false;
            }
        }
        true
    }
}
