//! Tests joining a cluster: redirects, retries and rejections.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use net::BoxFuture;
use protocol::entry::{ClusterSettings, ExtensionId};
use protocol::version::ClusterVersion;
use service::peers::{PeerError, Peers as _};
use service::testing::TEST_TIMEOUT;
use store::Node;
use store::member::{Peer, RemovalPolicy};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::{TestNode, make_peer, start_cluster, wait_until, with_timeout};
use crate::join::{self, JoinOptions};
use crate::message::JoinRequest;
use crate::search::TargetSource;
use crate::secret::SecretRecord;
use crate::split;
use crate::tests::API_URL;
use crate::{Error, FormationPlan};

pub(super) fn join_options(targets: &[&TestNode]) -> JoinOptions {
    JoinOptions {
        targets: targets.iter().map(|node| node.address().to_owned()).collect(),
        passes: 1,
        interval: Duration::from_millis(1),
    }
}

pub(super) async fn run_join(joiner: &TestNode, options: &JoinOptions) -> Result<(), Error> {
    let joining = join::join(&joiner.node, &joiner.bootstrap, &joiner.client, true, options);
    with_timeout(joining).await
}

/// Joins through `leader`, and asserts that the first attempt succeeds.
pub(super) async fn join_ok(joiner: &TestNode, leader: &TestNode) {
    run_join(joiner, &join_options(&[leader])).await.unwrap();
}

/// Sends `request` to `address` with the RPC client of `node`.
async fn send_join(node: &TestNode, address: &str, request: &JoinRequest) -> Result<String, Error> {
    let store_secret = |secret: &SecretRecord| node.bootstrap.store_secret(&node.node, secret);
    node.client.join(address, request, TEST_TIMEOUT, store_secret).await
}

fn make_voter_join_request(peer: &Peer) -> JoinRequest {
    JoinRequest {
        peer: Some(peer.into()),
        voter: true,
        settings: ClusterSettings::default(),
        former: None,
        committed: None,
        cluster_version_max: ClusterVersion::NEWEST.number(),
    }
}

fn member_names(node: &TestNode) -> Vec<String> {
    node.node
        .membership()
        .members()
        .into_iter()
        .map(|member| member.peer.name)
        .collect()
}

/// Reports the node's cluster ID at each address lookup.
struct ReportingTargets(Node, mpsc::UnboundedSender<u64>);

impl TargetSource for ReportingTargets {
    fn location(&self) -> String {
        "a test".to_owned()
    }

    fn resolve_addresses(&self) -> BoxFuture<'_, io::Result<Vec<String>>> {
        self.1.send(self.0.membership().cluster_id()).unwrap();
        Box::pin(async { Ok(Vec::new()) })
    }
}

#[tokio::test]
async fn check_for_other_clusters_waits_until_the_node_knows_its_own_cluster() {
    let leader = TestNode::start_leader("n1").await;
    let joiner = TestNode::start("n2").await;
    let (sender, mut lookups) = mpsc::unbounded_channel();
    let targets = Arc::new(ReportingTargets(joiner.node.clone(), sender));
    let node = joiner.node.clone();
    let client = joiner.client.clone();
    let status = joiner.search_status.clone();
    let watching = tokio::spawn(split::watch_other_clusters(node, client, status, targets));
    join_ok(&joiner, &leader).await;
    assert_eq!(
        with_timeout(lookups.recv()).await,
        Some(leader.node.membership().cluster_id())
    );
    watching.abort();
}

#[tokio::test]
async fn join_is_redirected_to_leader() {
    let (leader, followers) = start_cluster(1).await;
    let joiner = TestNode::start("n3").await;
    let request = join::make_join_request(&joiner.node, true);
    let admitted_by = send_join(&joiner, followers[0].address(), &request).await.unwrap();
    assert_eq!(admitted_by, leader.address());
    assert_eq!(member_names(&leader), ["n1", "n2", "n3"]);
    let requests = [&followers[0], &leader].map(|node| node.count_received("join"));
    assert_eq!(requests, [1, 1]);
}

#[tokio::test]
async fn node_with_different_settings_is_rejected() {
    let leader = TestNode::start_leader("n1").await;
    let joiner = TestNode::start("n2").await;
    let mut settings = joiner.node.writer().initial_settings().clone();
    settings.extensions = vec![ExtensionId {
        name: "other.so".to_owned(),
        ..ExtensionId::default()
    }];
    let other = JoinRequest {
        settings,
        ..make_voter_join_request(joiner.peer())
    };
    let result = send_join(&joiner, leader.address(), &other).await;
    assert!(
        matches!(result, Err(Error::Peer(PeerError::Rejected { .. }))),
        "{result:?}"
    );
    assert_eq!(member_names(&leader), ["n1"]);
    join_ok(&joiner, &leader).await;
    assert_eq!(member_names(&leader), ["n1", "n2"]);
    // A member may come back with other extensions, as in a rolling restart.
    send_join(&joiner, leader.address(), &other).await.unwrap();
}

#[tokio::test]
async fn previous_release_is_rejected_once_the_version_has_been_raised() {
    let leader = TestNode::start_leader("n1").await;
    let joiner = TestNode::start("n2").await;
    let request = JoinRequest {
        cluster_version_max: ClusterVersion::NEWEST.number() - 1,
        ..make_voter_join_request(joiner.peer())
    };
    let error = send_join(&joiner, leader.address(), &request).await.unwrap_err();
    assert!(
        error.to_string().contains("does not support cluster version"),
        "{error}"
    );
    assert_eq!(member_names(&leader), ["n1"]);
}

#[tokio::test]
async fn join_retries_all_addresses() {
    let dead = TestNode::start("n1").await;
    let later = TestNode::start("n2").await;
    let joiner = TestNode::start("n3").await;
    let mut options = join_options(&[&dead, &later]);
    dead.stop().await;
    let error = run_join(&joiner, &options).await.unwrap_err();
    assert!(error.to_string().contains("leader not found"), "{error}");
    options.passes = 100_000;
    let elected = async {
        wait_until(|| later.count_received("join") > 2).await;
        later.bootstrap.initialize_single_node(&later.node).await.unwrap();
    };
    let (joined, ()) = tokio::join!(run_join(&joiner, &options), elected);
    joined.unwrap();
}

#[tokio::test]
async fn single_node_cluster_does_not_join_another() {
    let leader = TestNode::start_leader("n1").await;
    let joiner = TestNode::start_leader("n2").await;
    let check = async |plan| split::check_at_startup(&plan, 3, &joiner.node, &joiner.client, API_URL).await;
    for bootstrap_expect in [0, 3] {
        let error = check(make_plan(&[&leader], bootstrap_expect)).await.unwrap_err();
        assert!(matches!(&error, Error::SingleNodeCluster { target, .. } if target == leader.address()));
        assert!(error.to_string().contains("start without -join"), "{error}");
    }
    run_join(&joiner, &join_options(&[&leader])).await.unwrap();
    assert_eq!(leader.count_received("join"), 0);
    // An unreachable node, an empty node and the node itself do not count.
    let newcomer = TestNode::start("n3").await;
    let plan = make_plan(&[&leader, &newcomer, &joiner], 0);
    leader.stop().await;
    check(plan).await.unwrap();
}

#[tokio::test]
async fn joiner_stores_secret_before_becoming_member() {
    let leader = TestNode::start_leader("n1").await;
    let joiner = TestNode::start("n2").await;
    let result = joiner.client.describe(leader.address(), TEST_TIMEOUT).await;
    assert!(result.unwrap_err().incompatibility_reason().is_some());
    let probed = joiner.client.probe(leader.address(), TEST_TIMEOUT).await.unwrap();
    assert!(probed.leader.is_some() && probed.api_url.is_empty(), "{probed:?}");
    // The join fails if the secret cannot be stored.
    let failing_store = |_: &SecretRecord| Err(Error::NoSecret);
    let joined = joiner
        .client
        .join(
            leader.address(),
            &make_voter_join_request(joiner.peer()),
            TEST_TIMEOUT,
            failing_store,
        )
        .await;
    assert!(joined.is_err() && member_names(&leader) == ["n1"]);
    join_ok(&joiner, &leader).await;
    assert!(joiner.bootstrap.secret().is_some() && joiner.bootstrap.secret() == leader.bootstrap.secret());
    joiner.client.describe(leader.address(), TEST_TIMEOUT).await.unwrap();
    let file = std::fs::metadata(joiner.dir.path().join("secret")).unwrap();
    assert_eq!(
        std::os::unix::fs::PermissionsExt::mode(&file.permissions()) & 0o777,
        0o600
    );
}

#[tokio::test]
async fn node_id_can_be_reused_only_after_the_old_node_stops() {
    let (leader, mut followers) = start_cluster(2).await;
    let twin = TestNode::start("n2").await;
    for name in ["n1", "n2"] {
        let Peer { id, address, .. } = twin.peer().clone();
        let request = make_voter_join_request(&make_peer(id.0, name, &address));
        let error = send_join(&twin, leader.address(), &request).await.unwrap_err();
        let text = format!("node ID {name} is in use by a live node");
        assert!(error.to_string().contains(&text), "{error}");
    }
    followers.remove(0).stop().await;
    join_ok(&twin, &leader).await;
    let members = leader.node.membership().members();
    assert!(members.iter().any(|member| member.peer == *twin.peer()), "{members:?}");
}

#[tokio::test]
async fn unresolvable_address_is_rejected() {
    let leader = TestNode::start_leader("n1").await;
    let unresolvable = make_voter_join_request(&make_peer(9, "n9", "no.such.host.invalid:4002"));
    let joined = send_join(&leader, leader.address(), &unresolvable).await;
    let error = joined.unwrap_err().to_string();
    assert!(error.contains("could not resolve no.such.host.invalid:4002"), "{error}");
}

#[tokio::test]
async fn description_reports_leader_and_api_url() {
    let (leader, followers) = start_cluster(1).await;
    let description = followers[0]
        .client
        .describe(leader.address(), TEST_TIMEOUT)
        .await
        .unwrap();
    assert_eq!(description.peer, Some(leader.peer().into()));
    assert_eq!(description.leader, description.peer);
    assert_eq!(description.api_url, "http://here:4001");
    assert!(description.is_leader && description.initialized && description.commit_index > 0);
    // A node describes itself without an RPC.
    let own = leader
        .service
        .directory()
        .describe_peer(leader.address(), TEST_TIMEOUT)
        .await
        .unwrap();
    assert_eq!(own.peer, description.peer);
    assert_eq!(leader.count_received("describe"), 1);
}

#[tokio::test]
async fn http_address_is_detected() {
    let node = TestNode::start("n1").await;
    let own = node.address().to_owned();
    join::reject_http_addresses(std::slice::from_ref(&own)).await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let (mut socket, _) = listener.accept().await.unwrap();
        let mut request = [0; 11];
        socket.read_exact(&mut request).await.unwrap();
        assert_eq!(&request, b"GET /status");
        socket.write_all(b"HTTP/1.1 404 Not Found\r\n\r\n").await.unwrap();
    });
    let error = join::reject_http_addresses(&[own, address.clone()]).await.unwrap_err();
    assert!(matches!(error, Error::HttpAddress(wrong) if wrong == address));
}

fn make_plan(targets: &[&TestNode], expect: usize) -> FormationPlan {
    FormationPlan::from_flags(join_options(targets), expect, Duration::from_millis(10))
}

#[tokio::test]
async fn node_without_join_addresses_forms_cluster_then_resumes_it() {
    let node = TestNode::start("n1").await;
    node.make_formation(true).run(make_plan(&[], 0)).await.unwrap();
    wait_until(|| member_names(&node) == ["n1"]).await;
    node.make_formation(true).run(make_plan(&[], 3)).await.unwrap();
}

#[tokio::test]
async fn read_replica_requires_cluster_and_joins_as_non_voter() {
    let replica = TestNode::start("n2").await;
    let alone = replica.make_formation(false).run(make_plan(&[], 0)).await;
    assert!(matches!(alone, Err(Error::ReplicaWithoutCluster)));
    let leader = TestNode::start_leader("n1").await;
    replica
        .make_formation(false)
        .run(make_plan(&[&leader], 0))
        .await
        .unwrap();
    let members = leader.node.membership().members();
    assert!(
        members
            .iter()
            .any(|member| member.peer == *replica.peer() && !member.voter)
    );
}

#[tokio::test]
async fn node_that_knows_a_leader_at_startup_rejoins_if_it_was_removed() {
    let (leader, followers) = start_cluster(1).await;
    let removed = &followers[0];
    leader
        .node
        .membership()
        .remove_member("n2", RemovalPolicy::Force)
        .await
        .unwrap();
    // The node was in contact with the leader a moment ago, so its search for a leader ends immediately.
    let plan = FormationPlan::from_flags(join_options(&[&leader]), 2, TEST_TIMEOUT);
    removed.make_formation(true).run(plan).await.unwrap();
    assert_eq!(member_names(&leader), ["n1", "n2"]);
}

#[tokio::test]
async fn leaving_node_is_removed_by_the_leader() {
    let (leader, followers) = start_cluster(1).await;
    with_timeout(join::leave(&followers[0].node, &followers[0].service, TEST_TIMEOUT))
        .await
        .unwrap();
    assert_eq!(member_names(&leader), ["n1"]);
    assert_eq!(leader.count_received("remove"), 1);
}

#[tokio::test]
async fn leader_that_lacks_a_committed_entry_rejects_the_join_as_retryable() {
    let (leader, followers) = start_cluster(1).await;
    let mut request = join::make_join_request(&followers[0].node, true);
    send_join(&followers[0], leader.address(), &request).await.unwrap();

    request.committed.as_mut().unwrap().position.index += 1000;
    let error = send_join(&followers[0], leader.address(), &request).await.unwrap_err();
    assert!(matches!(error, Error::OutdatedLeader(_)), "{error}");
    assert!(error.is_cluster_unavailable());

    // The positions of different clusters cannot be compared.
    request.committed.as_mut().unwrap().cluster_id ^= 1;
    send_join(&followers[0], leader.address(), &request).await.unwrap();
}
