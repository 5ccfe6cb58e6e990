//! Joins a cluster through given addresses, admits nodes that join, and leaves the cluster at shutdown.
//!
//! ```text
//!  join: each address in turn ──► its leader ──► admit: taken in ──► done
//!        all failed ──► pause ──► next pass
//! ```

use std::time::Duration;

use futures_util::future::join_all;
use service::operation::{Operation, Remove};
use service::route::PeerError;
use service::{Caller, Service};
use store::Node;
use store::member::{Joined, Majority, NodeId, Peer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tracing::{debug, info, warn};

use crate::Error;
use crate::bootstrap::Bootstrap;
use crate::client::Client;
use crate::message::Join;
use crate::secret::SecretRecord;

/// Maximum time for each node on the way to answer.
const REPLY_TIME_MAX: Duration = Duration::from_secs(1);

/// Settings for joining: the addresses to try, and how often.
#[derive(Clone, Debug)]
pub struct Attempts {
    /// Inter-node addresses of nodes that may know the leader.
    pub targets: Vec<String>,
    /// Number of passes over the addresses.
    pub passes: u32,
    /// The pause between two passes.
    pub interval: Duration,
}

/// Joins a cluster. If this node is a member already, this updates its address. A node that is a cluster of its own
/// goes on with its data, and so does a member whose cluster works without the targets.
///
/// # Errors
///
/// [`Error::Alone`] at once when this node is a cluster of its own and a target belongs to another; [`Error::NotJoined`] after the
/// last attempt.
pub async fn join(
    node: &Node,
    bootstrap: &Bootstrap,
    client: &Client,
    voter: bool,
    attempts: &Attempts,
) -> Result<(), Error> {
    if is_alone(node) {
        return go_on_alone(node, client, &attempts.targets).await;
    }
    let wish = wish(node, voter);
    let mut last = Error::NoLeader;
    for pass in 1..=attempts.passes.max(1) {
        for target in &attempts.targets {
            match through(node, bootstrap, client, target, &wish).await {
                Ok(leader) => {
                    info!(%leader, "joined cluster");
                    return Ok(());
                }
                Err(error) => {
                    warn!(%target, pass, %error, "join failed");
                    last = error;
                }
            }
        }
        if pass < attempts.passes {
            tokio::time::sleep(attempts.interval).await;
        }
    }
    if is_led_member(node) && !names_other_cluster(node, client, &attempts.targets).await {
        warn!(
            targets = attempts.targets.join(","),
            "this node is a member and has a leader: it goes on, although it could not join through these addresses"
        );
        return Ok(());
    }
    Err(Error::NotJoined {
        targets: attempts.targets.join(","),
        last: Box::new(last),
    })
}

/// Checks whether this node is a member at its present address, and knows a leader. Such a node needs no join.
fn is_led_member(node: &Node) -> bool {
    let me = node.peer();
    node.leader().is_some() && node.members().iter().any(|member| member.peer == *me)
}

async fn names_other_cluster(node: &Node, client: &Client, targets: &[String]) -> bool {
    let asked = targets.iter().map(|target| other_cluster(node, client, target));
    join_all(asked).await.iter().any(Option::is_some)
}

/// Lets a node that is a cluster of its own go on, unless one of `targets` belongs to another cluster. Asks each of them once:
/// after a recovery, the members that were given up may be gone, or may come back with the cluster that they had.
async fn go_on_alone(node: &Node, client: &Client, targets: &[String]) -> Result<(), Error> {
    let asked = targets.iter().map(async |target| {
        let other = other_cluster(node, client, target).await;
        other.map(|cluster| (target, cluster))
    });
    if let Some((target, cluster)) = join_all(asked).await.into_iter().flatten().next() {
        return Err(Error::Alone {
            target: target.clone(),
            cluster,
        });
    }
    warn!(
        targets = targets.join(","),
        "this node is the only member of its cluster: it goes on with its data, and joins no other node"
    );
    Ok(())
}

/// Asks the node at `target` for the number of its cluster. Returns it unless it is that of this node's cluster, or of
/// one that this was recovered from.
pub(crate) async fn other_cluster(node: &Node, client: &Client, target: &str) -> Option<u64> {
    let cluster = match client.probe(target, REPLY_TIME_MAX).await {
        Ok(description) => description.cluster,
        Err(error) => error.other_cluster()?,
    };
    let is_other = cluster != 0 && cluster != node.cluster() && !node.former_clusters().contains(&cluster);
    is_other.then_some(cluster)
}

/// Checks whether this node is a cluster of its own.
pub fn is_alone(node: &Node) -> bool {
    let (me, members) = (node.peer(), node.members());
    node.is_initialized() && members.iter().all(|member| member.peer.id == me.id) && !members.is_empty()
}

/// Explains why a node may find no leader whose data directory was that of `former`, at another address.
pub(crate) fn moved(former: &Peer) -> String {
    format!(
        "its data directory was that of {former}, and a leader has to take it in at its new address; if most nodes have other \
         addresses now, there is no leader: start them at the old ones, or name the new ones in raft/peers.json (docs/operations/disaster-recovery.md)"
    )
}

/// Returns the request with which `node` asks to be taken in.
pub fn wish(node: &Node, voter: bool) -> Join {
    Join {
        peer: Some(node.peer().into()),
        voter,
        settings: Some(node.settings().clone()),
        former: node.former().map(Into::into),
    }
}

/// Asks once to be taken in, through `target`, and returns the leader's address. Meanwhile this node promises itself to
/// no other cluster, nor afterwards unless it is certain that none took it in.
///
/// # Errors
///
/// Those of [`Client::join`] and [`Bootstrap::begin_join`].
pub async fn through(
    node: &Node,
    bootstrap: &Bootstrap,
    client: &Client,
    target: &str,
    wish: &Join,
) -> Result<String, Error> {
    bootstrap.begin_join(node).await?;
    let keep = |secret: &SecretRecord| bootstrap.keep_secret(node, secret);
    match client.join(target, wish, REPLY_TIME_MAX, keep).await {
        Ok(joined) => Ok(joined.leader),
        Err(error @ Error::Peer(PeerError::Unanswered { .. } | PeerError::Unintelligible(_))) => Err(error),
        Err(error) => {
            bootstrap.end_join()?;
            Err(error)
        }
    }
}

/// Maximum time for an address to answer in HTTP.
const HTTP_TIME_MAX: Duration = Duration::from_secs(2);

/// Checks that no address answers HTTP, since people give `-join` the address of the API.
///
/// An inter-node port closes such a connection without a word. An HTTPS port answers that it wants HTTPS, in plain HTTP.
///
/// # Errors
///
/// [`Error::HttpAddress`].
pub async fn refuse_http(addresses: &[String]) -> Result<(), Error> {
    let asked = addresses.iter().map(async |address| {
        let answered = tokio::time::timeout(HTTP_TIME_MAX, speaks_http(address)).await;
        answered.unwrap_or(false).then_some(address)
    });
    match join_all(asked).await.into_iter().flatten().next() {
        Some(address) => Err(Error::HttpAddress(address.clone())),
        None => Ok(()),
    }
}

async fn speaks_http(address: &str) -> bool {
    let Ok(mut socket) = TcpStream::connect(address).await else {
        return false;
    };
    let request = format!("GET /status HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    if socket.write_all(request.as_bytes()).await.is_err() {
        return false;
    }
    let mut answer = [0; 5];
    socket.read_exact(&mut answer).await.is_ok() && answer == *b"HTTP/"
}

/// Maximum time to wait for an answer from the member whose place a joining node would take. The joining node waits one
/// second for its own reply.
const TAKEOVER_PROBE_TIME_MAX: Duration = Duration::from_millis(600);

/// The result of a request to join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The node is a member.
    Joined(Joined),
    /// This node does not lead.
    Redirect(Peer),
    /// No leader is known.
    NoLeader,
    /// The node may not join, for this reason.
    Refused(String),
}

/// A node that may join.
#[derive(Debug)]
pub struct Candidate {
    peer: Peer,
    /// The member whose data directory this node has, if that had another name.
    renamed: Option<Peer>,
}

/// Judges a request to join and, on the leader, carries it out.
///
/// ```text
///  not leader ──► redirect
///  other flags that change results ──► refused
///  same name, address or directory, another incarnation ──► is the old one still there? ──yes──► refused
///                                                                    └──no──► the store replaces it
///  everything else ──► the store adds it as a learner
/// ```
///
/// Invariant: a live node is never displaced by another that carries its name.
pub async fn admit(node: &Node, client: &Client, join: Join) -> Admission {
    let Candidate { peer, renamed } = match judge(node, client, &join).await {
        Ok(candidate) => candidate,
        Err(answer) => return answer,
    };
    // The store itself replaces members of the same name or address.
    if let Some(renamed) = renamed
        && let Err(error) = node.remove(&renamed.name, Majority::Keep).await
    {
        return failed(&peer, error);
    }
    add(node, peer, join.voter).await
}

/// Judges `join`, and changes nothing.
///
/// # Errors
///
/// The answer to a node that may not join, or not here.
pub async fn judge(node: &Node, client: &Client, join: &Join) -> Result<Candidate, Admission> {
    let Some(record) = join.peer.as_ref().filter(|peer| peer.id != 0 && !peer.name.is_empty()) else {
        return Err(Admission::Refused("a join without a node".to_owned()));
    };
    let peer = Peer::from(record);
    let Some(leader) = node.leader() else {
        return Err(Admission::NoLeader);
    };
    if leader.id != node.peer().id {
        return Err(Admission::Redirect(leader));
    }
    if let Some(Err(refusal)) = join.settings.as_ref().map(|settings| node.check_joiner(settings)) {
        warn!(name = %peer.name, address = %peer.address, %refusal, "join refused");
        return Err(Admission::Refused(refusal.to_string()));
    }
    if let Err(refusal) = resolvable(&peer.address).await {
        return Err(Admission::Refused(refusal));
    }
    let former = join.former.as_ref().map(|former| NodeId(former.id));
    let rivals = rivals(node, &peer, former);
    if let Some(live) = alive(node, client, &rivals).await {
        warn!(name = %peer.name, address = %peer.address, live = %live.address, "join refused: it would displace a live node");
        return Err(Admission::Refused(
            if Some(live.id) == former && live.name != peer.name {
                format!(
                    "the data directory of {} is a copy of that of node {}, which runs at {}: start it with a new data directory",
                    peer.name, live.name, live.address
                )
            } else {
                format!(
                    "node id {} is in use by a live node at {}: choose another -node-id, or remove that node first",
                    live.name, live.address
                )
            },
        ));
    }
    let mut renamed = rivals.into_iter();
    let renamed = renamed.find(|rival| Some(rival.id) == former && rival.name != peer.name);
    Ok(Candidate { peer, renamed })
}

/// Checks that the host of `address` can be resolved here.
///
/// # Errors
///
/// A text for the person who gave the address.
pub async fn resolvable(address: &str) -> Result<(), String> {
    match tokio::net::lookup_host(address).await {
        Ok(mut found) => match found.next() {
            Some(_) => Ok(()),
            None => Err(format!("cannot resolve {address}: no addresses")),
        },
        Err(error) => Err(format!("cannot resolve {address}: {error}")),
    }
}

async fn add(node: &Node, peer: Peer, voter: bool) -> Admission {
    match node.add(peer.clone(), voter).await {
        Ok(joined) => {
            let replaced = joined == Joined::Replaced;
            info!(node = %peer, voter, replaced, "node joined");
            Admission::Joined(joined)
        }
        Err(error) => failed(&peer, error),
    }
}

fn failed(peer: &Peer, error: store::Error) -> Admission {
    match error {
        store::Error::NotLeader { leader: Some(leader) } => Admission::Redirect(leader),
        store::Error::NotLeader { leader: None } => Admission::NoLeader,
        error => {
            warn!(name = %peer.name, address = %peer.address, %error, "join failed");
            Admission::Refused(error.to_string())
        }
    }
}

/// Returns the members that `peer` would replace: those with its name or address, and the one whose data directory it
/// has.
fn rivals(node: &Node, peer: &Peer, former: Option<NodeId>) -> Vec<Peer> {
    let is_rival = |rival: &Peer| {
        let is_same = rival.name == peer.name || rival.address == peer.address || Some(rival.id) == former;
        rival.id != peer.id && is_same
    };
    let members = node.members().into_iter().map(|member| member.peer);
    members.filter(is_rival).collect()
}

/// Returns the first of `rivals` that is alive.
async fn alive<'r>(node: &Node, client: &Client, rivals: &'r [Peer]) -> Option<&'r Peer> {
    for rival in rivals {
        if rival.id == node.peer().id || answers(client, rival).await {
            return Some(rival);
        }
    }
    None
}

async fn answers(client: &Client, rival: &Peer) -> bool {
    let Ok(description) = client.probe(&rival.address, TAKEOVER_PROBE_TIME_MAX).await else {
        return false;
    };
    description.peer.is_some_and(|peer| peer.id == rival.id.0)
}

/// Maximum time to wait for a leader before leaving.
const LEADER_TIME_MAX: Duration = Duration::from_secs(5);

/// Maximum time for all attempts to have this node removed.
const REMOVE_TIME_MAX: Duration = Duration::from_secs(10);

/// Maximum time to wait until this node has applied its own removal. The leader sends nothing more to a node once its
/// removal is committed, so the entry may never come.
const MEMBERSHIP_TIME_MAX: Duration = Duration::from_millis(250);

/// Attempts to have this node removed.
const TRIES_MAX: u32 = 5;

/// The pause between two attempts.
const TRY_INTERVAL: Duration = Duration::from_millis(250);

/// Interval between two checks of a condition.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// Removes this node from its cluster during shutdown (`-raft-cluster-remove-shutdown`). The leader's word is enough: it
/// answers once the removal is committed.
///
/// # Errors
///
/// [`Error::NoLeader`], [`Error::NotLeft`] with the last refusal.
pub async fn leave(node: &Node, service: &Service) -> Result<(), Error> {
    let me = node.peer();
    if !until(LEADER_TIME_MAX, || node.leader().is_some()).await {
        return Err(Error::NoLeader);
    }
    remove(service, &me.name).await?;
    let gone = || node.members().iter().all(|member| member.peer.id != me.id);
    if !until(MEMBERSHIP_TIME_MAX, gone).await {
        debug!("left the cluster without hearing of it");
    }
    Ok(())
}

async fn remove(service: &Service, name: &str) -> Result<(), Error> {
    let deadline = Instant::now() + REMOVE_TIME_MAX;
    let mut tries = 1;
    loop {
        let caller = Caller {
            identity: service.access().node(),
            ..Caller::node(deadline.saturating_duration_since(Instant::now()))
        };
        let remove = Operation::Remove(Remove {
            name: name.to_owned(),
            force: false,
        });
        let error = match service.on_leader(&caller, remove).await {
            Ok(_) => return Ok(()),
            Err(error) => error,
        };
        if tries == TRIES_MAX || Instant::now() >= deadline {
            return Err(Error::NotLeft(error.to_string()));
        }
        tries += 1;
        tokio::time::sleep(TRY_INTERVAL).await;
    }
}

async fn until(limit: Duration, is_so: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + limit;
    while !is_so() {
        if Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
    true
}
