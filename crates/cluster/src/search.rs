//! Searches for a cluster to join, and helps to bootstrap one if none exists.
//!
//! The search runs in rounds until the node knows a leader. Its *targets* are the addresses from `-join` or DNS.
//!
//! 1. Probe all targets. If one of them knows a leader, join through that target.
//! 2. Announce this node to the targets that responded.
//! 3. If this node is the coordinator, collect reservations and initialize the cluster (see [`crate::bootstrap`]).
//! 4. Sleep for one to two seconds, or until a new node announces itself.
//!
//! Joining always takes precedence over bootstrapping. For example, a fourth node with `-bootstrap-expect 3` joins the
//! running cluster in step 1. Read replicas skip steps 2 and 3. So does every node once it has found a target that
//! belongs to a cluster, even if that cluster has no leader.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use net::BoxFuture;
use service::peers::PeerError;
use store::Node;
use store::member::{LeaderState, Peer};
use store::problems::{ProblemKind, Watchdog};
use tokio::time::Instant;
use tracing::{debug, info, warn};

use crate::bootstrap::{BootstrapAction, BootstrapEvent};
use crate::error::Error;
use crate::formation::Formation;
use crate::join::{self, TargetProbe};
use crate::membership::{is_foreign_to_member, is_member_at_any_address, is_single_node};
use crate::message::{BootstrapAttempt, NotifyRequest};
use crate::secret::SecretRecord;

/// Minimum time between two warnings that a member's cluster is unavailable.
const UNAVAILABLE_WARNING_INTERVAL_MIN: Duration = Duration::from_secs(60);

/// The shortest time after which a round is interrupted, so that even a very short timeout allows one round.
const ROUND_TIME_MIN: Duration = Duration::from_secs(3);

/// One node's search for its cluster.
pub struct ClusterSearch<'a> {
    /// The local node, and the components that it needs to form or join a cluster.
    pub formation: &'a Formation,
    /// Provides the other nodes' addresses.
    pub targets: Arc<dyn TargetSource>,
    /// Time limit for the whole search.
    pub timeout: Duration,
}

/// Provides the addresses of potential cluster members, e.g. from `-join` or DNS.
pub trait TargetSource: Send + Sync + 'static {
    /// Returns the current inter-node addresses of potential members. The list may include this node's own address.
    fn resolve_addresses(&self) -> BoxFuture<'_, io::Result<Vec<String>>>;

    /// Names the source for messages, e.g. `DNS name nodes.example.com`.
    fn location(&self) -> String;

    /// Returns whether every lookup has the same result.
    fn is_fixed(&self) -> bool {
        false
    }
}

impl TargetSource for Vec<String> {
    fn resolve_addresses(&self) -> BoxFuture<'_, io::Result<Vec<String>>> {
        Box::pin(async { Ok(self.clone()) })
    }

    fn location(&self) -> String {
        self.join(", ")
    }

    fn is_fixed(&self) -> bool {
        true
    }
}

/// Creates the watchdog for the requests to the discovery service at `location`.
pub(crate) fn add_discovery_watchdog(node: &Node, location: &str) -> Watchdog {
    let task = format!("discovery through {location}");
    node.monitor()
        .problems()
        .add_watchdog(ProblemKind::DiscoveryFailing, task)
}

/// Looks up `targets` before the search has begun. Returns no addresses after an error or after `timeout`.
pub(crate) async fn look_up_once(node: &Node, targets: &dyn TargetSource, timeout: Duration) -> Vec<String> {
    let watchdog = add_discovery_watchdog(node, &targets.location());
    let looked_up = tokio::time::timeout(timeout, watchdog.watch(targets.resolve_addresses())).await;
    looked_up.ok().and_then(Result::ok).unwrap_or_default()
}

/// The result of trying to join through every target.
enum JoinRoundOutcome {
    Joined,
    /// No join succeeded.
    Failed {
        /// The error messages. Empty if every target responded but none knew a leader.
        reasons: Vec<String>,
        /// Whether a target rejected this node or is incompatible with it.
        is_rejected: bool,
        /// The other nodes that responded to the probe.
        responders: Vec<String>,
    },
}

impl ClusterSearch<'_> {
    /// Runs until this node belongs to a cluster.
    ///
    /// # Errors
    ///
    /// Returns [`Error::FormationTimeout`] after the timeout, unless this node is a member whose cluster is only
    /// unreachable or has no leader. Disk and store errors also end the search.
    pub async fn run(&self) -> Result<(), Error> {
        tokio::select! {
            biased;
            result = self.run_rounds() => result,
            error = self.wait_for_timeout() => Err(error),
        }
    }

    /// Interrupts a round that is still waiting at the timeout, e.g. for a DNS server that does not respond. The process
    /// then exits, which is as safe as a crash at that point. Never completes on a member.
    async fn wait_for_timeout(&self) -> Error {
        tokio::time::sleep(self.timeout.max(ROUND_TIME_MIN)).await;
        let node = &self.formation.node;
        if is_member_at_any_address(node) || node.leader().is_some() {
            return std::future::pending().await;
        }
        let reason = self.formation.search_status.waiting_reason();
        Error::FormationTimeout {
            seconds: self.timeout.as_secs(),
            reason: reason.unwrap_or_else(|| format!("no response from {}", self.targets.location())),
        }
    }

    /// Looks up the targets. Returns `None` if a leader becomes known first.
    async fn look_up_targets(&self, watchdog: &Watchdog) -> Option<io::Result<Vec<String>>> {
        tokio::select! {
            biased;
            looked_up = watchdog.watch(self.targets.resolve_addresses()) => Some(looked_up),
            () = wait_for_leader(&self.formation.node) => None,
        }
    }

    async fn run_rounds(&self) -> Result<(), Error> {
        if self.formation.bootstrap.expect > 1 && is_single_node(&self.formation.node) {
            warn!(
                "this node is a single-node cluster and will not join another cluster; other nodes can join this \
                 node if they start with empty data directories"
            );
        }
        let was_member = self.formation.node.membership().is_initialized();
        let mut deadline = Instant::now() + self.timeout;
        let mut was_rejected = false;
        let watchdog = add_discovery_watchdog(&self.formation.node, &self.targets.location());
        if let Some(Ok(addresses)) = self.look_up_targets(&watchdog).await {
            join::reject_http_addresses(&addresses).await?;
        }
        while self.formation.node.leader().is_none()
            && let Some(looked_up) = self.look_up_targets(&watchdog).await
        {
            let targets = looked_up.as_deref().unwrap_or_default();
            let mut others = targets.to_vec();
            others.retain(|target| *target != self.formation.node.peer().address);
            let probes = tokio::select! {
                biased;
                probes = join::probe_targets(&self.formation.client, &others) => probes,
                () = wait_for_leader(&self.formation.node) => break,
            };
            let JoinRoundOutcome::Failed {
                mut reasons,
                is_rejected,
                responders,
            } = self.try_join(probes).await?
            else {
                return Ok(());
            };
            let has_cluster = self.formation.node.membership().is_initialized()
                || self.formation.bootstrap.existing_member().is_some();
            if self.formation.is_voter && !targets.is_empty() && !has_cluster {
                reasons.extend(self.announce_to_targets(&responders).await);
                reasons.extend(self.run_bootstrap_round(targets.len()).await?);
            }
            reasons.insert(0, self.describe_progress(&looked_up));
            let reason = reasons.join("; ");
            if Instant::now() >= deadline {
                // A single rejection does not stop a member. It may come from a leader that is just losing its quorum.
                if is_rejected && was_rejected || !is_member_at_any_address(&self.formation.node) {
                    let seconds = self.timeout.as_secs();
                    return Err(Error::FormationTimeout { seconds, reason });
                }
                if !is_rejected {
                    warn!(reason, "{}", join::UNAVAILABLE_CLUSTER_MESSAGE);
                    deadline = Instant::now() + self.timeout.max(UNAVAILABLE_WARNING_INTERVAL_MIN);
                }
            }
            was_rejected = is_rejected;
            if self.formation.node.leader().is_none() {
                self.formation.search_status.set_waiting_reason(reason);
            }
            self.sleep_between_rounds(deadline).await;
        }
        if was_member {
            join::confirm_membership(self.formation).await;
        }
        Ok(())
    }

    /// Describes this node's progress in joining or forming a cluster.
    fn describe_progress(&self, looked_up: &io::Result<Vec<String>>) -> String {
        match looked_up {
            Err(error) => format!(
                "could not look up the addresses of other nodes in {}: {error}",
                self.targets.location()
            ),
            Ok(targets) if targets.is_empty() => "no node addresses are known yet".to_owned(),
            Ok(_) if self.formation.node.membership().is_initialized() => {
                match self.formation.node.membership().former_member() {
                    Some(former) => join::address_change_reason(former),
                    None => "the cluster has not elected a leader yet".to_owned(),
                }
            }
            Ok(_) if !self.formation.is_voter => "no leader is available yet".to_owned(),
            Ok(targets) => match self.formation.bootstrap.existing_member() {
                Some(member) => format!(
                    "the node at {member} belongs to an existing cluster, so this node will not form a new one and \
                     waits for that cluster's leader; if most voters have lost their data, run `quorlited recover` on \
                     a node that still has it (docs/operations/disaster-recovery.md)"
                ),
                None => self
                    .formation
                    .bootstrap
                    .coordinator
                    .lock()
                    .describe_progress(targets.len()),
            },
        }
    }

    /// Joins through the first target that knows a leader and accepts the request. Targets without a leader are
    /// skipped.
    async fn try_join(&self, probes: Vec<TargetProbe<'_>>) -> Result<JoinRoundOutcome, Error> {
        let mut unreachable = Vec::new();
        let mut responders = Vec::new();
        let mut candidates = Vec::new();
        let mut reasons = Vec::new();
        let mut is_rejected = false;
        for TargetProbe { target, result } in probes {
            match result {
                Some(Ok(description)) => {
                    self.formation.bootstrap.record_probe(target, &description);
                    responders.push(target.clone());
                    candidates.extend(description.leader.map(|_| target));
                }
                Some(Err(error)) => {
                    debug!(%target, %error, "could not probe node at join address");
                    let incompatibility = error.incompatibility_reason();
                    is_rejected |= incompatibility.is_some() && !is_foreign_to_member(&self.formation.node, &error);
                    match incompatibility {
                        Some(incompatibility) => reasons.push(incompatibility),
                        None => unreachable.push(target.as_str()),
                    }
                }
                // Another target reported a leader first. This target may know one too.
                None => candidates.push(target),
            }
        }
        let request = join::make_join_request(&self.formation.node, self.formation.is_voter);
        for target in candidates {
            match join::join_through(
                &self.formation.node,
                &self.formation.bootstrap,
                &self.formation.client,
                target,
                &request,
            )
            .await
            {
                Ok(leader) => {
                    info!(%leader, "joined cluster");
                    return Ok(JoinRoundOutcome::Joined);
                }
                Err(error @ Error::Io { .. }) => return Err(error),
                // This node is reserved as an initial voter. It does not need to join, because the new cluster's leader
                // will contact this node.
                Err(error @ Error::Reserved { .. }) => {
                    debug!(%target, %error, "this node is reserved as an initial voter; waiting for the new cluster's leader to connect");
                    break;
                }
                Err(error) => {
                    is_rejected |= !error.is_cluster_unavailable();
                    reasons.push(format!("could not join through {target}: {error}"));
                }
            }
        }
        if !unreachable.is_empty() {
            reasons.push(format!("no response from {}", unreachable.join(", ")));
        }
        Ok(JoinRoundOutcome::Failed {
            reasons,
            is_rejected,
            responders,
        })
    }

    /// Announces that this node is waiting to bootstrap, and returns the rejections.
    async fn announce_to_targets(&self, targets: &[String]) -> Vec<String> {
        let me = self.formation.node.peer();
        let notify = NotifyRequest {
            peer: Some(me.into()),
            expect: self.formation.bootstrap.expect as u64,
        };
        let requests = targets.iter().map(async |target| {
            let client = &self.formation.client;
            let error = client
                .notify(target, notify.clone(), client.request_timeout())
                .await
                .err()?;
            debug!(%target, %error, "could not send bootstrap announcement");
            matches!(error, PeerError::Rejected { .. }).then(|| error.to_string())
        });
        join_all(requests).await.into_iter().flatten().collect()
    }

    /// Runs one round of the bootstrap protocol. Returns the errors of any failed reservation requests.
    async fn run_bootstrap_round(&self, target_count: usize) -> Result<Vec<String>, Error> {
        let mut errors = Vec::new();
        let attempt = self.formation.bootstrap.reservation.lock().next_attempt_number();
        let mut actions = self.formation.bootstrap.coordinator.lock().step(BootstrapEvent::Round {
            target_count,
            attempt_number: attempt,
            secret: SecretRecord::generate()?,
        });
        // Reservations trigger further actions within the same round: first this node is reserved, then the other
        // voters, and then the cluster is initialized.
        while !actions.is_empty() {
            let mut events = Vec::new();
            let mut requests = Vec::new();
            for action in actions {
                match action {
                    BootstrapAction::RequestReservation(peer, attempt) => {
                        requests.push(self.request_reservation(peer, attempt))
                    }
                    BootstrapAction::Initialize(attempt) => events.extend(self.initialize_cluster(attempt).await?),
                }
            }
            for result in join_all(requests).await {
                match result {
                    Ok(event) => events.push(event),
                    Err(error) => errors.push(error),
                }
            }
            let mut coordinator = self.formation.bootstrap.coordinator.lock();
            actions = events.into_iter().flat_map(|event| coordinator.step(event)).collect();
        }
        Ok(errors)
    }

    async fn request_reservation(&self, peer: Peer, attempt: BootstrapAttempt) -> Result<BootstrapEvent, String> {
        let number = attempt.number;
        let outcome = if peer.id == self.formation.node.peer().id {
            self.formation.bootstrap.reserve(&self.formation.node, attempt).await
        } else {
            // The voter may have to query another coordinator before it responds.
            let client = &self.formation.client;
            let result = client.reserve(&peer, attempt, 2 * client.request_timeout()).await;
            result.map_err(|error| error.to_string())
        };
        match outcome {
            Ok(()) => Ok(BootstrapEvent::Reserved {
                by: peer.id,
                attempt_number: number,
            }),
            Err(why) => Err(format!(
                "could not obtain a bootstrap reservation from {} at {}: {why}",
                peer.name, peer.address
            )),
        }
    }

    async fn initialize_cluster(&self, attempt: BootstrapAttempt) -> Result<Option<BootstrapEvent>, Error> {
        if self
            .formation
            .bootstrap
            .initialize(&self.formation.node, &attempt)
            .await?
        {
            info!(voters = attempt.voters.len(), "cluster formed");
            return Ok(None);
        }
        Ok(Some(BootstrapEvent::Abandoned))
    }

    /// Sleeps for one to two seconds. Returns early if a new node announces itself, a leader becomes known, or
    /// `deadline` passes.
    async fn sleep_between_rounds(&self, deadline: Instant) {
        let jitter = Duration::from_micros(self.formation.random.next() % 1_000_000);
        let until = deadline.min(Instant::now() + Duration::from_secs(1) + jitter);
        tokio::select! {
            biased;
            () = wait_for_leader(&self.formation.node) => {}
            _ = tokio::time::timeout_at(until, self.formation.bootstrap.announcement_received.notified()) => {}
        }
    }
}

pub(crate) async fn wait_for_leader(node: &Node) {
    node.wait_for_leader(LeaderState::LEADERLESS).await;
}
