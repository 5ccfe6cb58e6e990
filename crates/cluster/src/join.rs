//! Joins a cluster, admits joining nodes, and leaves the cluster at shutdown.
//!
//! ```text
//!  join: try each address ──► redirected to the leader ──► leader adds this node ──► done
//!        all addresses failed ──► sleep ──► try all addresses again
//! ```
//!
//! For example, a node started with `-join n2:4002` contacts n2, which redirects it to the leader. The leader validates
//! the request and returns the cluster secret. The node stores the secret and repeats the request on an authenticated
//! connection, and the leader adds it to the membership.

use std::time::Duration;

use common::Backoff;
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use protocol::version::ClusterVersion;
use service::message::RemoveNodeRequest;
use service::peers::{NodeDescription, PeerError, Standing};
use service::{Caller, Service};
use store::Node;
use store::member::{AddMemberOutcome, MemberKind, NodeId, Peer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tracing::{debug, info, warn};

use crate::bootstrap::Bootstrap;
use crate::client::PeerClient;
use crate::error::{Error, OtherCluster};
use crate::formation::Formation;
use crate::membership::{is_foreign_to_member, is_member, is_member_at_any_address, is_single_node};
use crate::message::JoinRequest;
use crate::secret::SecretRecord;

/// Minimum delay between the passes of a node that is already a member.
const MEMBER_PASS_INTERVAL: Duration = Duration::from_secs(1);

/// What a member logs instead of exiting when it has used up its time to find the cluster.
pub(crate) const UNAVAILABLE_CLUSTER_MESSAGE: &str = "the cluster is unreachable or has no leader; this node is a member, so it keeps trying and serves reads at level none";

/// The addresses to join through, and the retry policy.
#[derive(Clone, Debug)]
pub struct JoinOptions {
    /// Inter-node addresses of nodes that may know the leader.
    pub targets: Vec<String>,
    /// How many times to try the whole list of addresses before giving up. One iteration over the list is called a
    /// pass.
    pub passes: u32,
    /// Delay between passes.
    pub interval: Duration,
}

/// Joins a cluster, or updates this node's address if the node is already a member.
///
/// A node that is the only member of its own cluster does not join, and keeps its data instead. If every attempt fails
/// but this node is already a member and knows a leader, the function still returns `Ok`. A member whose cluster is only
/// unreachable, or has no leader, keeps trying after the last pass.
///
/// # Errors
///
/// Returns [`Error::JoinFailed`] after the last pass over the addresses.
pub async fn join(
    node: &Node,
    bootstrap: &Bootstrap,
    client: &PeerClient,
    voter: bool,
    options: &JoinOptions,
) -> Result<(), Error> {
    if is_single_node(node) {
        warn!(
            targets = options.targets.join(","),
            "this node is the only member of its cluster; keeping its data and not joining other nodes"
        );
        return Ok(());
    }
    let request = make_join_request(node, voter);
    let mut pass = 0_u32;
    let mut rejected_passes = 0_u32;
    loop {
        pass = pass.saturating_add(1);
        let errors = match run_pass(node, bootstrap, client, &options.targets, &request).await {
            Ok(leader) => {
                info!(%leader, "joined cluster");
                return Ok(());
            }
            Err(errors) => errors,
        };
        let mut last_error = Error::NoLeader;
        let mut is_unavailable = true;
        for (target, error) in errors {
            if pass <= options.passes.max(1) || !error.is_cluster_unavailable() {
                warn!(%target, pass, %error, "join failed");
            }
            is_unavailable &= error.is_cluster_unavailable()
                || matches!(&error, Error::Peer(error) if is_foreign_to_member(node, error));
            last_error = error;
        }
        rejected_passes = if is_unavailable { 0 } else { rejected_passes + 1 };
        if pass >= options.passes {
            let targets = options.targets.join(",");
            let has_leader = node.leader().is_some();
            if is_member(node) && has_leader {
                warn!(
                    targets,
                    "could not join through these addresses; continuing because this node is already a member and has \
                     a leader"
                );
                return Ok(());
            }
            // A single rejection does not stop a member. It may come from a leader that is just losing its quorum.
            if !is_member_at_any_address(node) || rejected_passes >= options.passes.max(1) {
                let last_error = Box::new(last_error);
                return Err(Error::JoinFailed { targets, last_error });
            }
            if pass == options.passes.max(1) {
                warn!(targets, "{UNAVAILABLE_CLUSTER_MESSAGE}");
            }
            // These passes never end, so do not let a short interval turn them into a busy loop.
            tokio::time::sleep(MEMBER_PASS_INTERVAL.saturating_sub(options.interval)).await;
        }
        tokio::time::sleep(options.interval).await;
    }
}

/// Tries to join through each of `targets` until a join succeeds. Returns the leader's address, or else the error of
/// each target, in the order of `targets`.
async fn run_pass<'t>(
    node: &Node,
    bootstrap: &Bootstrap,
    client: &PeerClient,
    targets: &'t [String],
    request: &JoinRequest,
) -> Result<String, Vec<(&'t String, Error)>> {
    let probes = match targets {
        [target] => vec![TargetProbe { target, result: None }],
        _ => probe_targets(client, targets).await,
    };
    let mut errors = Vec::new();
    for TargetProbe { target, result } in probes {
        let error = match result {
            Some(Err(error)) => error.into(),
            Some(Ok(_)) | None => match join_through(node, bootstrap, client, target, request).await {
                Ok(leader) => return Ok(leader),
                Err(error) => error,
            },
        };
        errors.push((target, error));
    }
    errors.sort_by_key(|(target, _)| targets.iter().position(|listed| listed == *target));
    Err(errors)
}

/// The result of probing an address from `-join` or DNS.
pub(crate) struct TargetProbe<'t> {
    pub target: &'t String,
    /// `None` if the probe was not completed.
    pub result: Option<Result<NodeDescription, PeerError>>,
}

/// Probes all `targets` concurrently. As soon as one of them knows a leader, returns with that target first, so that an
/// unresponsive target does not delay a join. Otherwise waits for every probe, and preserves the order of `targets`.
pub(crate) async fn probe_targets<'t>(client: &PeerClient, targets: &'t [String]) -> Vec<TargetProbe<'t>> {
    let mut probes = Vec::new();
    let mut running = FuturesUnordered::new();
    for (place, target) in targets.iter().enumerate() {
        probes.push(TargetProbe { target, result: None });
        running.push(async move { (place, client.probe(target, client.request_timeout()).await) });
    }
    while let Some((place, result)) = running.next().await {
        let knows_leader = result.as_ref().is_ok_and(|description| description.leader.is_some());
        probes[place].result = Some(result);
        if knows_leader {
            probes[..=place].rotate_right(1);
            break;
        }
    }
    probes
}

/// How many times [`confirm_membership`] tries all members.
const CONFIRMATION_PASSES: u32 = 5;

/// Sends a join request for a restarted member that has found its leader without joining.
///
/// Contact with the leader does not prove that the node is still a member, because the leader also replicates to a node
/// that it is removing. The request adds such a node again, and has no effect otherwise. A failure is only logged,
/// because the node is usually still a member.
pub(crate) async fn confirm_membership(formation: &Formation) {
    let node = &formation.node;
    if is_single_node(node) {
        return;
    }
    let peers = node
        .leader()
        .into_iter()
        .chain(node.membership().members().into_iter().map(|member| member.peer));
    let options = JoinOptions {
        targets: peers.map(|peer| peer.address).collect(),
        passes: CONFIRMATION_PASSES,
        interval: MEMBER_PASS_INTERVAL,
    };
    if let Err(error) = join(
        node,
        &formation.bootstrap,
        &formation.client,
        formation.is_voter,
        &options,
    )
    .await
    {
        warn!(%error, "could not confirm that this node is still a member");
    }
}

/// Returns the cluster of the node at `target`, if it is unrelated to this node's cluster or is a clone of it. Returns
/// `None` if that node is unreachable, is empty, was removed, or belongs to a cluster of which this node was a member
/// before a recovery from quorum loss.
pub(crate) async fn probe_other_cluster(node: &Node, client: &PeerClient, target: &str) -> Option<OtherCluster> {
    let cluster = match client.probe(target, client.request_timeout()).await {
        // A clone has this node's identity and may even advertise its address, so only the process ID tells them apart.
        Ok(other) if other.standing() == Standing::NotMember || other.process_id == node.membership().process_id() => {
            return None;
        }
        Ok(other) if other.cluster == node.membership().cluster_id() => {
            return (other.standing() == Standing::OnlyMember).then_some(OtherCluster::Clone);
        }
        Ok(other) => other.cluster,
        Err(error) => error.foreign_cluster_id()?,
    };
    (!node.membership().former_cluster_ids().contains(&cluster)).then_some(OtherCluster::Unrelated(cluster))
}

/// Returns a message that explains why a node may not find a leader after its address changed. `former` is the
/// identity, including the old address, under which the node's data directory was last a cluster member.
pub(crate) fn address_change_reason(former: &Peer) -> String {
    format!(
        "the data directory belonged to {former}, and a leader must admit the node at its new address; if most \
         nodes have changed address, no leader can be elected: start the nodes at their old addresses, or list the \
         new addresses in raft/peers.json (docs/operations/rare-failures.md)"
    )
}

/// Builds the join request for `node`.
pub fn make_join_request(node: &Node, voter: bool) -> JoinRequest {
    JoinRequest {
        peer: Some(node.peer().into()),
        voter,
        settings: node.writer().initial_settings().clone(),
        former: node.membership().former_member().map(Into::into),
        committed: node.membership().committed_position(),
        cluster_version_max: ClusterVersion::NEWEST.number(),
    }
}

/// Makes one attempt to join through `target`, and returns the leader's address. The attempt lasts for as long as
/// the leader is waiting for a running write.
///
/// While the join is in progress, this node grants no bootstrap reservations, because it could otherwise end up in two
/// clusters. The node resumes granting reservations only if the join definitely failed.
pub async fn join_through(
    node: &Node,
    bootstrap: &Bootstrap,
    client: &PeerClient,
    target: &str,
    request: &JoinRequest,
) -> Result<String, Error> {
    bootstrap.begin_join(node).await?;
    let store_secret = |secret: &SecretRecord| bootstrap.store_secret(node, secret);
    let result = loop {
        match client
            .join(target, request, client.request_timeout(), store_secret)
            .await
        {
            Err(Error::JoinPostponed) => info!(%target, "waiting for the leader to finish a write before joining"),
            result => break result,
        }
    };
    match result {
        Ok(leader) => Ok(leader),
        // The join may have succeeded, so leave the `joining` flag set in the reservation file.
        Err(error @ Error::Peer(PeerError::NoResponse { .. } | PeerError::InvalidResponse(_))) => Err(error),
        Err(error) => {
            bootstrap.record_join_failed()?;
            Err(error)
        }
    }
}

/// Timeout for checking whether an address serves HTTP.
const HTTP_PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Checks that none of the addresses serves HTTP. Passing the API address to `-join` is a common mistake.
///
/// An inter-node port closes the connection without responding to an HTTP request. An HTTPS port is also detected if it
/// responds to the unencrypted request with a plain HTTP error.
///
/// # Errors
///
/// Returns [`Error::HttpAddress`] with the first address that sends an HTTP response.
pub async fn reject_http_addresses(addresses: &[String]) -> Result<(), Error> {
    let probes = addresses.iter().map(async |address| {
        let is_http = tokio::time::timeout(HTTP_PROBE_TIMEOUT, serves_http(address)).await;
        is_http.unwrap_or(false).then_some(address)
    });
    match join_all(probes).await.into_iter().flatten().next() {
        Some(address) => Err(Error::HttpAddress(address.clone())),
        None => Ok(()),
    }
}

async fn serves_http(address: &str) -> bool {
    let Ok(mut socket) = TcpStream::connect(address).await else {
        return false;
    };
    let request = format!("GET /status HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    if socket.write_all(request.as_bytes()).await.is_err() {
        return false;
    }
    let mut prefix = [0; 5];
    socket.read_exact(&mut prefix).await.is_ok() && prefix == *b"HTTP/"
}

/// The result of a join request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JoinOutcome {
    /// The joining node is now a member.
    Joined(AddMemberOutcome),
    /// This node is not the leader. Contains the leader, to which the request must be sent instead.
    Redirect(Peer),
    /// No leader is known.
    NoLeader,
    /// The leader is still executing a write, or has just added a conflicting node. The request must be repeated.
    Postponed,
    /// This node is the leader, but lacks an entry that is committed on the joining node.
    OutdatedLeader,
    /// The join was rejected. Contains the reason.
    Rejected(String),
}

/// Validates a join request and, on the leader, adds the node to the cluster.
///
/// ```text
///  not the leader ──► redirect
///  the node has a committed entry that this leader lacks ──► reject; the node retries
///  the node does not support the cluster version ──► reject
///  not a member, and different settings that affect results ──► reject
///  same name, address or data directory as another incarnation ──► is that member alive? ──yes──► reject
///                                                                    └──no──► the store replaces it
///  otherwise ──► the store adds the node as a learner
/// ```
///
/// Invariant: a join never replaces a live node, a member with the other role, or two members.
pub async fn handle_join_request(node: &Node, client: &PeerClient, join: JoinRequest) -> JoinOutcome {
    let peer = match validate_join(node, client, &join).await {
        Ok(peer) => peer,
        Err(outcome) => return outcome,
    };
    let former = join.former.as_ref().map(|former| NodeId(former.id));
    if let Err(outcome) = check_replaced_members(node, client, &peer, former).await {
        return outcome;
    }
    let kind = if join.voter {
        MemberKind::Voter
    } else {
        MemberKind::ReadReplica
    };
    match node.membership().add_returning_member(peer.clone(), kind, former).await {
        Ok(joined) => {
            let replaced = joined == AddMemberOutcome::Replaced;
            info!(node = %peer, voter = join.voter, replaced, "node joined");
            JoinOutcome::Joined(joined)
        }
        Err(error) => outcome_from_error(&peer, error),
    }
}

/// Validates a join request without changing the membership, and returns the joining node.
///
/// This function does not probe the members that the node would replace. That can take longer than an unauthenticated
/// connection may stay open, so it is left to [`handle_join_request`].
///
/// # Errors
///
/// Returns the rejection or redirect to send to the joining node.
pub async fn validate_join(node: &Node, client: &PeerClient, join: &JoinRequest) -> Result<Peer, JoinOutcome> {
    let Some(record) = join.peer.as_ref().filter(|peer| peer.id != 0 && !peer.name.is_empty()) else {
        return Err(JoinOutcome::Rejected(
            "join request does not identify a node".to_owned(),
        ));
    };
    let peer = Peer::from(record);
    let Some(leader) = node.leader() else {
        return Err(JoinOutcome::NoLeader);
    };
    if leader.id != node.peer().id {
        return Err(JoinOutcome::Redirect(leader));
    }
    // Admitting such a node would stop it, although it may be able to form a quorum with other intact voters.
    if let Some(committed) = &join.committed
        && node.membership().leads_without(committed)
    {
        warn!(node = %peer, entry = %committed.position, "join rejected because this leader is missing a committed entry");
        return Err(JoinOutcome::OutdatedLeader);
    }
    let version = node.cluster_version();
    if join.cluster_version_max < version.number() {
        warn!(node = %peer, %version, "join rejected because the node does not support the cluster version");
        return Err(JoinOutcome::Rejected(format!(
            "the joining node does not support cluster version {version}; upgrade it to the release of the other nodes"
        )));
    }
    // A member may be restarted with different flags, which is how the cluster's extensions are changed.
    let is_member = node.membership().members().iter().any(|member| member.peer == peer);
    if !is_member && let Err(error) = node.membership().check_joiner(&join.settings) {
        warn!(name = %peer.name, address = %peer.address, %error, "join rejected");
        return Err(JoinOutcome::Rejected(error.to_string()));
    }
    if !is_member && let Err(error) = client.check_resolvable(&peer.address).await {
        return Err(JoinOutcome::Rejected(error));
    }
    Ok(peer)
}

/// Checks that none of the members that `peer` would replace is alive. `former` is the incarnation that last used the
/// data directory of `peer`.
async fn check_replaced_members(
    node: &Node,
    client: &PeerClient,
    peer: &Peer,
    former: Option<NodeId>,
) -> Result<(), JoinOutcome> {
    let conflicts = conflicting_members(node, peer, former);
    if let Some(live) = find_live_member(node, client, &conflicts).await {
        warn!(name = %peer.name, address = %peer.address, live = %live.address, "join rejected because it would replace a live node");
        return Err(JoinOutcome::Rejected(
            if Some(live.id) == former && live.name != peer.name {
                format!(
                    "the data directory of {} was copied from node {}, which is running at {}; start with a new \
                     data directory",
                    peer.name, live.name, live.address
                )
            } else {
                format!(
                    "node ID {} is in use by a live node at {}; choose another -node-id, or remove that node first",
                    live.name, live.address
                )
            },
        ));
    }
    Ok(())
}

fn outcome_from_error(peer: &Peer, error: store::Error) -> JoinOutcome {
    match error {
        store::Error::NotLeader { leader: Some(leader) } => JoinOutcome::Redirect(leader),
        store::Error::NotLeader { leader: None } => JoinOutcome::NoLeader,
        store::Error::Overloaded(_) => JoinOutcome::Postponed,
        error => {
            warn!(name = %peer.name, address = %peer.address, %error, "join failed");
            JoinOutcome::Rejected(error.to_string())
        }
    }
}

/// Returns the members that `peer` would replace because they have the same name, address or data directory.
fn conflicting_members(node: &Node, peer: &Peer, former: Option<NodeId>) -> Vec<Peer> {
    let is_conflicting = |rival: &Peer| {
        let is_same = rival.name == peer.name || rival.address == peer.address || Some(rival.id) == former;
        rival.id != peer.id && is_same
    };
    let members = node.membership().members().into_iter().map(|member| member.peer);
    members.filter(is_conflicting).collect()
}

/// Returns the first of `members` that is alive, i.e. is this node or responds to a probe with the same incarnation.
async fn find_live_member<'r>(node: &Node, client: &PeerClient, members: &'r [Peer]) -> Option<&'r Peer> {
    for member in members {
        if member.id == node.peer().id || is_alive(client, member).await {
            return Some(member);
        }
    }
    None
}

async fn is_alive(client: &PeerClient, member: &Peer) -> bool {
    let Ok(description) = client.probe(&member.address, client.request_timeout()).await else {
        return false;
    };
    description.peer.is_some_and(|peer| peer.id == member.id.0)
}

/// Maximum time to wait for this node to apply its own removal. The leader stops replicating to a node once the removal
/// is committed, so this node may never learn of the commit.
const REMOVAL_APPLY_TIMEOUT: Duration = Duration::from_millis(250);

/// Maximum number of attempts to remove this node.
const REMOVE_ATTEMPTS_MAX: u32 = 5;

/// Delay before the second removal attempt. It doubles with each attempt, so that the attempts outlast another
/// membership change on a slow network.
const REMOVE_RETRY_DELAY: Duration = Duration::from_millis(250);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Removes this node from its cluster during shutdown (`-raft-cluster-remove-shutdown`). The leader responds only after
/// the removal is committed, so the function succeeds even if this node never applies the membership change itself.
///
/// Waits up to `progress_timeout` (see [`net::progress_timeout`]) for a leader, and twice as long for the removal.
///
/// # Errors
///
/// Returns [`Error::NoLeader`], or [`Error::LeaveFailed`] with the last failure.
pub async fn leave(node: &Node, service: &Service, progress_timeout: Duration) -> Result<(), Error> {
    let me = node.peer();
    if !wait_until(progress_timeout, || node.leader().is_some()).await {
        return Err(Error::NoLeader);
    }
    remove_with_retries(service, &me.name, 2 * progress_timeout).await?;
    let gone = || node.membership().members().iter().all(|member| member.peer.id != me.id);
    if !wait_until(REMOVAL_APPLY_TIMEOUT, gone).await {
        debug!("left the cluster, but timed out waiting for this node to apply the membership change");
    }
    Ok(())
}

async fn remove_with_retries(service: &Service, name: &str, timeout: Duration) -> Result<(), Error> {
    let deadline = Instant::now() + timeout;
    let mut backoff = Backoff::new(REMOVE_RETRY_DELAY, timeout);
    let mut attempts = 1;
    loop {
        let caller = Caller {
            identity: service.access().node_identity(),
            ..Caller::internal(deadline.saturating_duration_since(Instant::now()))
        };
        let request = RemoveNodeRequest {
            name: name.to_owned(),
            force: false,
        };
        let error = match tokio::time::timeout_at(deadline, service.remove_node(&caller, request)).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => {
                format!("the removal was not confirmed within {timeout:?}; the leader may be executing a long write")
            }
        };
        if attempts == REMOVE_ATTEMPTS_MAX || Instant::now() >= deadline {
            return Err(Error::LeaveFailed(error));
        }
        attempts += 1;
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

async fn wait_until(timeout: Duration, condition: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + timeout;
    while !condition() {
        if Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    true
}
