//! Tests a rolling upgrade to a next cluster version, which exists only in debug builds.

#![cfg(debug_assertions)]

use std::time::Duration;

use protocol::version::ClusterVersion;
use store::Node;
use store::environment::Runner;

use crate::availability::{add_replica, partition};
use crate::support::{Cluster, TIMEOUT, execute_ok, reopen_with_runner, wait_for};

/// Restarts the first node with the next release, which makes it the last node.
async fn upgrade_first_node(cluster: &mut Cluster) -> Node {
    let mut config = cluster.stop(&cluster.nodes[0].clone()).await;
    config.cluster_version_max = ClusterVersion::NextForTests;
    let node = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
    cluster.nodes.push(node.clone());
    node
}

#[tokio::test(start_paused = true)]
async fn single_node_raises_the_version_before_it_is_ready() {
    let mut cluster = Cluster::form_inline(&["a"]).await;
    assert_eq!(cluster.nodes[0].cluster_version(), ClusterVersion::NEWEST);
    let node = upgrade_first_node(&mut cluster).await;
    node.wait_ready(TIMEOUT).await.unwrap();
    assert_eq!(node.cluster_version(), ClusterVersion::NextForTests);
    assert!(node.backups().fetch_revision().await.unwrap().is_pristine);
    assert_eq!(node.writer().cluster_settings().await.unwrap(), None);

    execute_ok(&node, &["CREATE TABLE t(x)"]).await;
    let restarted = upgrade_first_node(&mut cluster).await;
    assert_eq!(restarted.cluster_version(), ClusterVersion::NextForTests);
}

#[tokio::test(start_paused = true)]
async fn version_waits_for_every_voter_but_not_for_an_offline_replica() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let (replica, _dir) = add_replica(&cluster, &cluster.leader().await).await;
    upgrade_first_node(&mut cluster).await;
    upgrade_first_node(&mut cluster).await;
    let old = cluster.nodes[0].clone();
    // The first partition also makes an upgraded node the leader.
    for partitioned in [&[&replica, &old][..], &[&replica]] {
        partition(&cluster, partitioned);
        tokio::time::sleep(Duration::from_secs(90)).await;
        let leader = cluster.leader().await;
        execute_ok(&leader, &["CREATE TABLE IF NOT EXISTS t(x)"]).await;
        assert_eq!(leader.cluster_version(), ClusterVersion::NEWEST);
        assert_eq!(leader.status().upgrade_waits_for.unwrap(), ["c"]);
    }
    upgrade_first_node(&mut cluster).await;
    for node in &cluster.nodes {
        wait_for("the new version", || {
            (node.cluster_version() == ClusterVersion::NextForTests).then_some(())
        })
        .await;
        assert_eq!(node.status().upgrade_waits_for, None);
    }
}
