//! Tests that the cluster settings take precedence over a node's flags.

use protocol::entry::SettingsChange;
use store::config::Config;
use store::member::MemberKind;

use crate::support::{Cluster, TIMEOUT, config, execute_ok, open, reopen, transfer_leadership_ok, wait_for};

/// An insert without a matching parent row. It fails if foreign keys are enforced.
const INSERT_ORPHAN: &str = "INSERT INTO c(p) VALUES(99)";

fn config_with_foreign_keys(dir: &std::path::Path, name: &str, voter: bool) -> Config {
    Config {
        foreign_keys: true,
        ..config(dir, name, voter)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_different_flags_uses_cluster_settings() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let schema = [
        "CREATE TABLE p(id INTEGER PRIMARY KEY)",
        "CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p(id))",
    ];
    execute_ok(&leader, &schema).await;
    execute_ok(&leader, &[INSERT_ORPHAN]).await;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let node = open(config_with_foreign_keys(dir.path(), "d", true), &cluster.network)
        .await
        .expect("a new node");
    assert!(
        leader
            .membership()
            .check_joiner(node.writer().initial_settings())
            .is_ok()
    );
    leader
        .membership()
        .add_member(node.peer().clone(), MemberKind::Voter)
        .await
        .expect("added");
    cluster.nodes.push(node.clone());
    cluster.dirs.push(dir);
    wait_for("promotion", || node.status().voter.then_some(())).await;
    cluster
        .assert_converged(execute_ok(&leader, &[INSERT_ORPHAN]).await.index)
        .await;

    // The cluster settings stay the same even when node d, whose flags enable foreign keys, becomes the leader.
    transfer_leadership_ok(&leader, &node).await;
    cluster
        .assert_converged(execute_ok(&node, &[INSERT_ORPHAN]).await.index)
        .await;
    assert!(!node.status().enforces_foreign_keys);

    let change = SettingsChange {
        foreign_keys: Some(true),
        ..SettingsChange::default()
    };
    node.writer().change_settings(change, TIMEOUT).await.expect("changed");
    let rejected = crate::support::execute(&node, &[INSERT_ORPHAN]).await.expect("a reply");
    assert!(
        format!("{rejected:?}").contains("FOREIGN KEY constraint failed"),
        "{rejected:?}"
    );
    cluster.assert_converged(rejected.index).await;
    for node in &cluster.nodes {
        assert!(node.status().enforces_foreign_keys, "{}", node.peer().name);
    }
    // The setting survives a restart.
    let stopped = cluster.stop_a_follower(&node).await;
    let restarted = reopen(stopped, &cluster.network).await;
    assert!(restarted.status().enforces_foreign_keys);
    cluster.nodes.push(restarted);
    let rejected = crate::support::execute(&node, &[INSERT_ORPHAN]).await.expect("a reply");
    cluster.assert_converged(rejected.index).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_different_flags_adopts_settings_from_snapshot() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    for id in 1..=50 {
        execute_ok(&leader, &[&format!("CREATE TABLE t{id}(id)")]).await;
    }
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || (leader.status().purged > 40).then_some(())).await;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let node = open(config_with_foreign_keys(dir.path(), "r", false), &cluster.network)
        .await
        .expect("a new node");
    assert!(
        node.status().enforces_foreign_keys,
        "the node's own flag applies until it joins a cluster"
    );
    leader
        .membership()
        .add_member(node.peer().clone(), MemberKind::ReadReplica)
        .await
        .expect("added");
    let index = execute_ok(&leader, &["CREATE TABLE last(id)"]).await.index;
    node.wait_applied(index, TIMEOUT).await.expect("caught up");
    assert!(!node.status().enforces_foreign_keys);
    node.shutdown().await;
}
