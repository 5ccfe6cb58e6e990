//! Tests that a cluster enables new extensions once every node has been started with them.

use store::config::Config;
use store::{BuiltIn, LocalExtension};

use crate::support::{Cluster, TIMEOUT, config, execute, execute_ok, open, wait_for};

const INSERT_UUID: &str = "INSERT INTO t VALUES(uuid())";

#[tokio::test(flavor = "multi_thread")]
async fn extensions_are_enabled_after_rolling_restart() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    execute_ok(&cluster.leader().await, &["CREATE TABLE t(a)"]).await;
    let first = cluster.leader().await.peer().name.clone();
    let followers = ["a", "b", "c"].into_iter().filter(|name| *name != first);
    for name in followers.chain([first.as_str()]) {
        let leader = cluster.leader().await;
        let rejected = execute(&leader, &[INSERT_UUID]).await.expect("a reply");
        assert!(
            format!("{rejected:?}").contains("no such function: uuid"),
            "{rejected:?}"
        );
        if leader.peer().name == name {
            leader
                .handover()
                .transfer_leadership(None, TIMEOUT)
                .await
                .expect("leadership transferred");
        }
        let node = cluster.nodes.iter().find(|node| node.peer().name == name).cloned();
        let stopped = cluster.stop(&node.expect("a node of the cluster")).await;
        let next = Config {
            extensions: vec![LocalExtension::BuiltIn(BuiltIn::Uuid)],
            ..stopped
        };
        cluster
            .nodes
            .push(open(next, &cluster.network).await.expect("restarted"));
    }
    wait_for("extension change on all nodes", || {
        let is_enabled = |node: &store::Node| node.status().extensions.enabled == ["uuid"];
        cluster.nodes.iter().all(is_enabled).then_some(())
    })
    .await;
    let leader = cluster.leader().await;
    cluster
        .assert_converged(execute_ok(&leader, &[INSERT_UUID]).await.index)
        .await;

    // A node with different extensions cannot join.
    let dir = tempfile::tempdir().expect("a temporary directory");
    let other = open(config(dir.path(), "d", true), &cluster.network)
        .await
        .expect("a new node");
    let rejected = leader
        .membership()
        .check_joiner(other.writer().initial_settings())
        .expect_err("the extensions differ");
    assert_eq!(
        rejected.to_string(),
        "the cluster uses uuid, but the joining node was started with no extensions; start it with the same \
         -extensions and -extensions-path"
    );
    other.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_enables_its_extensions_at_startup() {
    let mut cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(a)"]).await;
    let stopped = cluster.stop(&node).await;
    let config = Config {
        extensions: vec![LocalExtension::BuiltIn(BuiltIn::Uuid)],
        ..stopped
    };
    let node = open(config.clone(), &cluster.network).await.expect("restarted");
    execute_ok(&node, &[INSERT_UUID]).await;
    node.shutdown().await;
    let without = Config {
        extensions: Vec::new(),
        ..config
    };
    let node = open(without, &cluster.network).await.expect("restarted");
    node.wait_ready(TIMEOUT).await.expect("ready");
    let rejected = execute(&node, &[INSERT_UUID]).await.expect("a reply");
    assert!(format!("{rejected:?}").contains("no such function"), "{rejected:?}");
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
}
