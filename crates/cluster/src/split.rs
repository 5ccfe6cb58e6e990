//! Detects that the nodes which should form one cluster have formed several.
//!
//! For example, three machines are cloned from an image in which the server ran once. Each has a single-node cluster, so
//! each would become a leader despite `-bootstrap-expect 3`, and a load balancer would spread the writes over three
//! databases. Before such a node serves, it therefore probes its `-join` or discovery addresses, and exits if it finds
//! another cluster. Every other node only reports such addresses, because stopping it would cause an outage.
//!
//! A cluster can also split if a member starts from a copy of its data directory that predates the other voters. That
//! node considers itself the only voter, so it does not lead while one of its addresses reports another leader.
//!
//! Invariant: a node responds to probes before it sends its own. Of two nodes that start together, the later one
//! therefore finds the earlier one.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{join_all, try_join};
use futures_util::stream::FuturesUnordered;
use service::peers::{NodeDescription, Peers};
use store::Node;
use store::problems::{Finding, ProblemKind};
use tokio::time::Instant;
use tracing::warn;

use crate::client::PeerClient;
use crate::error::Error;
use crate::join::probe_other_cluster;
use crate::membership::{is_only_voter, is_single_node};
use crate::plan::FormationPlan;
use crate::registry::{Registry, make_leader_record};
use crate::search::{TargetSource, add_discovery_watchdog, look_up_once};
use crate::search_status::ClusterSearchStatus;

/// How long a node waits after writing the leader key, for the nodes that have read the key at the same moment to write
/// it too.
const KEY_SETTLE_TIME: Duration = Duration::from_secs(1);

/// How often [`check_at_startup`] repeats a lookup that has failed or is incomplete, or its search for another leader.
const LOOKUP_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// How often [`watch_other_clusters`] repeats the address lookup.
const WATCH_INTERVAL: Duration = Duration::from_secs(60);

/// How soon [`watch_other_clusters`] repeats a failed lookup, so that a single failure does not become a problem.
const WATCH_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// How often [`watch_other_clusters`] checks whether this node has learned its cluster ID.
const CLUSTER_ID_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Checks that a node that is the only voter of its cluster finds no other cluster and no other leader through `plan`,
/// and then allows it to lead. Returns at once on any other node. The node must already respond to probes, but must not
/// serve clients yet. `bootstrap_expect` is the number of addresses that a complete DNS response lists.
///
/// # Errors
///
/// Returns [`Error::SingleNodeCluster`] as soon as an address belongs to another cluster.
pub async fn check_at_startup(
    plan: &FormationPlan,
    bootstrap_expect: usize,
    node: &Node,
    client: &PeerClient,
    api_url: &str,
) -> Result<(), Error> {
    let other_leader = async {
        tokio::select! {
            () = wait_while_another_node_leads(plan, node, client) => {}
            // The caller reports the reason.
            _ = node.wait_stopped() => {}
        }
        Ok::<_, Error>(())
    };
    let other_clusters = check_other_clusters(plan, bootstrap_expect, node, client, api_url);
    if matches!(plan, FormationPlan::DiscoverLeader(_)) {
        // The search for other clusters overwrites the key that names the other leader.
        other_leader.await?;
        other_clusters.await?;
    } else {
        try_join(other_leader, other_clusters).await?;
    }
    node.membership().allow_leading_alone().await;
    Ok(())
}

/// Returns how long an address may delay a node that is not serving yet: 4 seconds by default.
fn probe_timeout(node: &Node) -> Duration {
    node.membership().progress_timeout() * 2 / 5
}

/// Waits while this node is the only voter in its own log, but its cluster has another leader. If that leader still has
/// this node as a member, the wait ends when its entries arrive.
async fn wait_while_another_node_leads(plan: &FormationPlan, node: &Node, client: &PeerClient) {
    let reporter = node.monitor().problems().add_reporter();
    // A cluster has no leader during an election, so one round without a leader is not enough once there is a suspicion.
    let mut wait_until = None;
    while is_only_voter(node) {
        let members = describe_own_cluster(plan, node, client).await;
        let mut leaders = members.iter().filter_map(|member| member.leader.as_ref());
        let last_index = node.status().last_log.index;
        if let Some(leader) = leaders.find(|leader| leader.id != node.peer().id.0) {
            let description = format!(
                "this node is the only voter in its own log, but {} leads the same cluster; waiting to catch up; if \
                 this node has been removed, rejoin it with an empty data directory",
                leader.address
            );
            reporter.report([Finding::new(ProblemKind::DataDirectoryOutdated, description)]);
            wait_until = Some(Instant::now() + probe_timeout(node));
        } else if members.iter().any(|member| member.commit_index > last_index) {
            // If that member is a voter, its pre-votes arrive during the wait, and keep this node from electing itself.
            wait_until.get_or_insert(Instant::now() + probe_timeout(node));
        }
        if wait_until.is_none_or(|until| until <= Instant::now()) {
            return;
        }
        tokio::time::sleep(LOOKUP_RETRY_INTERVAL).await;
    }
}

/// Returns the descriptions of the nodes of this node's cluster that respond at the addresses of `plan`.
async fn describe_own_cluster(plan: &FormationPlan, node: &Node, client: &PeerClient) -> Vec<NodeDescription> {
    let timeout = probe_timeout(node);
    let addresses = match plan {
        FormationPlan::Resume => Vec::new(),
        FormationPlan::Join(options) => options.targets.clone(),
        FormationPlan::Bootstrap { targets, .. } => look_up_once(node, targets.as_ref(), timeout).await,
        FormationPlan::DiscoverLeader(registry) => match tokio::time::timeout(timeout, registry.read()).await {
            Ok(Ok(Some(record))) => vec![record.addr],
            Ok(Ok(None) | Err(_)) | Err(_) => Vec::new(),
        },
    };
    let membership = node.membership();
    let describe = async |address: &String| {
        // Probe first. The address may lead to this process, which responds only to probes until it is serving.
        let probed = client.probe(address, timeout).await.ok()?;
        if probed.cluster != membership.cluster_id() || probed.process_id == membership.process_id() {
            return None;
        }
        client.describe(address, timeout).await.ok()
    };
    let requests = addresses
        .iter()
        .map(|address| tokio::time::timeout(timeout, describe(address)));
    join_all(requests).await.into_iter().flatten().flatten().collect()
}

/// Checks that a node that is the only member of its cluster finds no other cluster through `plan`.
pub(crate) async fn check_other_clusters(
    plan: &FormationPlan,
    bootstrap_expect: usize,
    node: &Node,
    client: &PeerClient,
    api_url: &str,
) -> Result<(), Error> {
    if !is_single_node(node) {
        return Ok(());
    }
    match plan {
        FormationPlan::Resume => Ok(()),
        FormationPlan::Join(options) => check_addresses(node, client, &options.targets).await,
        FormationPlan::Bootstrap { targets, timeout } => {
            check_targets(targets.as_ref(), bootstrap_expect, *timeout, node, client).await
        }
        FormationPlan::DiscoverLeader(registry) => check_leader_key(registry.as_ref(), node, client, api_url).await,
    }
}

/// Probes the addresses from `targets`. DNS may not yet list the nodes that are starting, so this repeats while the lookup
/// fails or returns fewer than `expect` addresses. It gives up after the progress timeout, because the other nodes may be
/// permanently gone. `lookup_timeout` limits each lookup.
async fn check_targets(
    targets: &dyn TargetSource,
    expect: usize,
    lookup_timeout: Duration,
    node: &Node,
    client: &PeerClient,
) -> Result<(), Error> {
    let deadline = Instant::now() + node.membership().progress_timeout();
    loop {
        let addresses = look_up_once(node, targets, lookup_timeout).await;
        let is_last_round = targets.is_fixed() || Instant::now() >= deadline;
        check_addresses(node, client, &addresses).await?;
        if is_last_round || addresses.len() >= expect.max(1) {
            return Ok(());
        }
        tokio::time::sleep(LOOKUP_RETRY_INTERVAL).await;
    }
}

/// Probes each address once. An unreachable address is not an error: after a recovery from quorum loss, `-join` still
/// lists members that are permanently gone.
async fn check_addresses(node: &Node, client: &PeerClient, addresses: &[String]) -> Result<(), Error> {
    let probe = async |target: &String| {
        let cluster = probe_other_cluster(node, client, target).await?;
        let target = target.clone();
        Some(Error::SingleNodeCluster { target, cluster })
    };
    let mut probes: FuturesUnordered<_> = addresses.iter().map(probe).collect();
    let found = async {
        while let Some(found) = probes.next().await {
            if let Some(error) = found {
                return Err(error);
            }
        }
        Ok(())
    };
    // The node is not serving yet, so a frozen peer must not delay it for longer than necessary.
    tokio::time::timeout(probe_timeout(node), found).await.unwrap_or(Ok(()))
}

/// Probes the address in the leader key. The key may name none of the nodes that are starting, e.g. if they are clones.
/// Each of them therefore writes the key, and then probes the previous and the last writer. An unreachable registry is not
/// an error.
async fn check_leader_key(
    registry: &dyn Registry,
    node: &Node,
    client: &PeerClient,
    api_url: &str,
) -> Result<(), Error> {
    let own = make_leader_record(node, api_url);
    let watchdog = add_discovery_watchdog(node, &registry.location());
    let Ok(first) = watchdog.watch(registry.read()).await else {
        return Ok(());
    };
    if first.as_ref() == Some(&own) {
        return Ok(());
    }
    // Probe nothing between the read and the write. A dead address would delay the write for longer than the other nodes
    // wait, and their records would be overwritten unread.
    let mut last = None;
    let is_written = watchdog.watch(registry.write(&own)).await.is_ok();
    if is_written {
        tokio::time::sleep(KEY_SETTLE_TIME).await;
        last = registry.read().await.ok().flatten();
    }
    let mut addresses: Vec<String> = first.iter().chain(&last).map(|record| record.addr.clone()).collect();
    addresses.dedup();
    let checked = check_addresses(node, client, &addresses).await;
    if let (Err(Error::SingleNodeCluster { target, .. }), Some(first)) = (&checked, &first)
        && is_written
        && *target == first.addr
    {
        // Give the key back. Otherwise this node would find its own record after a restart, and serve. If the write
        // fails, the other cluster's leader rewrites the key soon.
        registry.write(first).await.ok();
    }
    checked
}

/// Reports any `targets` that belong to other clusters, in the log and in the discovery section of `/status`. This can
/// happen when an address is reassigned or two clusters share a configuration. Runs until it is aborted.
pub async fn watch_other_clusters(
    node: Node,
    client: PeerClient,
    search_status: ClusterSearchStatus,
    targets: Arc<dyn TargetSource>,
) {
    // A node that has just joined learns its cluster ID only with the first membership that it receives. Until then, its
    // own cluster would look like another one.
    while node.membership().cluster_id() == 0 {
        tokio::time::sleep(CLUSTER_ID_POLL_INTERVAL).await;
    }
    let watchdog = add_discovery_watchdog(&node, &targets.location());
    let mut reported = String::new();
    loop {
        let Ok(found) = watchdog.watch(targets.resolve_addresses()).await else {
            tokio::time::sleep(WATCH_RETRY_INTERVAL).await;
            continue;
        };
        let probes = found.iter().map(async |target| {
            let cluster = probe_other_cluster(&node, &client, target).await?;
            Some(format!("{target} ({cluster})"))
        });
        let others: Vec<String> = join_all(probes).await.into_iter().flatten().collect();
        let others = others.join(", ");
        if !others.is_empty() {
            let text = format!("ignoring addresses that belong to other clusters: {others}");
            if others != reported {
                warn!("{text}");
            }
            search_status.record_error(text);
        }
        reported = others;
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}
