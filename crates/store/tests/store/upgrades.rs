//! Tests a rolling upgrade between SQLite versions.

use store::Node;
use store::config::Config;
use store::environment::Runner;

use crate::availability::{add_replica, partition};
use crate::support::{Cluster, execute_ok, open, reopen_with_runner, wait_for};

fn verified_index(node: &Node) -> Option<u64> {
    node.status().health.content.map(|hash| hash.index)
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_are_verified_after_the_last_node_is_upgraded() {
    let names = ["a", "b", "c"];
    let mut cluster = Cluster::form_with_elections(&names).await;
    let mut last_mixed_write = 0;
    for name in names {
        let sql = format!("CREATE TABLE {name}(x)");
        last_mixed_write = execute_ok(&cluster.leader().await, &[&sql]).await.index;
        cluster.assert_converged(last_mixed_write).await;
        assert!(cluster.nodes.iter().all(|node| verified_index(node).is_none()));
        let node = cluster.nodes.iter().find(|node| node.peer().name == name).cloned();
        let upgraded = Config {
            sqlite_version: "3.999.0".to_owned(),
            ..cluster.stop(&node.expect("a node of the cluster")).await
        };
        let node = open(upgraded, &cluster.network).await.expect("restarted");
        cluster.nodes.push(node.clone());
        // Like `quorlite rolling-restart`, do not continue until the restarted node is in contact with its peers.
        wait_for("the versions of the peers", || {
            (name == "c" || node.status().health.sqlite_versions.len() == 2).then_some(())
        })
        .await;
    }
    wait_for("verification on all nodes", || {
        let is_verified = |node| verified_index(node).is_some_and(|index| index > last_mixed_write);
        cluster.nodes.iter().all(is_verified).then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn offline_read_replica_does_not_postpone_the_verification() {
    let mut cluster = Cluster::form_inline(&["a"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(x)"]).await;
    let (replica, _dir) = add_replica(&cluster, &leader).await;
    let upgraded = Config {
        sqlite_version: "3.999.0".to_owned(),
        ..cluster.stop(&leader).await
    };
    let leader = reopen_with_runner(Runner::Inline, upgraded, &cluster.network).await;
    wait_for("both versions", || {
        (leader.status().health.sqlite_versions.len() == 2).then_some(())
    })
    .await;
    partition(&cluster, &[&replica]);
    wait_for("a verification", || verified_index(&leader)).await;
}
