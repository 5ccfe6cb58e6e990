//! Tests that a copied data directory cannot impersonate the original node.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use store::Error;
use store::config::Config;
use store::error::MembershipError;
use store::member::{AddMemberOutcome, MemberKind, Peer};
use tempfile::TempDir;

use crate::crashes::copy_dir;
use crate::support::{Cluster, TIMEOUT, config, execute_ok, open, read_ids, reopen, wait_for};

/// Copies a stopped node's directory, and returns a configuration that starts the copy at a different address.
fn copy_node(original: &Config) -> (TempDir, Config) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    copy_dir(&original.dir, dir.path());
    let config = Config {
        dir: dir.path().to_owned(),
        address: "elsewhere:4002".to_owned(),
        ..original.clone()
    };
    (dir, config)
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_at_another_address_gets_a_new_id_and_keeps_the_data() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let index = execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"])
        .await
        .index;
    cluster.assert_converged(index).await;
    let stopped = cluster.stop_a_follower(&leader).await;
    let (_dir, elsewhere) = copy_node(&stopped);
    let original = reopen(stopped, &cluster.network).await;
    let copied_node = open(elsewhere.clone(), &cluster.network).await.expect("it starts");
    assert_ne!(copied_node.peer().id, original.peer().id);
    assert_eq!(copied_node.membership().former_member(), Some(original.peer()));
    assert_eq!(read_ids(&copied_node).await.len(), 0);
    // A request that claims the original node has moved to the copy's address is rejected.
    let moved = Peer {
        address: copied_node.peer().address.clone(),
        ..original.peer().clone()
    };
    let rejected = leader.membership().add_member(moved, MemberKind::Voter).await;
    assert!(
        matches!(&rejected, Err(Error::Membership(MembershipError::Rejected(message))) if message.contains("copy")),
        "{rejected:?}"
    );
    // Under its new ID, the copy can replace the original. It keeps that ID after a restart.
    assert_eq!(
        leader
            .membership()
            .add_member(copied_node.peer().clone(), MemberKind::Voter)
            .await
            .expect("added"),
        AddMemberOutcome::Replaced
    );
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    copied_node.wait_applied(index, TIMEOUT).await.expect("reached");
    let id = copied_node.peer().id;
    cluster.network.unregister(&copied_node.peer().address);
    copied_node.shutdown().await;
    drop(copied_node);
    let copied_node = reopen(elsewhere, &cluster.network).await;
    assert_eq!(
        (copied_node.peer().id, copied_node.membership().former_member()),
        (id, None)
    );
    copied_node.wait_ready(TIMEOUT).await.expect("ready");
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_can_change_address_unless_original_is_running() {
    let mut cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
    cluster.nodes.clear();
    drop(node);
    let before = config(cluster.dirs[0].path(), "a", true);
    let (_dir, elsewhere) = copy_node(&before);
    let original = reopen(before, &cluster.network).await;
    let rejected = open(elsewhere.clone(), &cluster.network).await.err().expect("rejected");
    assert!(rejected.to_string().contains("still running at a:4002"), "{rejected}");

    cluster.network.unregister("a:4002");
    original.shutdown().await;
    let moved = open(elsewhere, &cluster.network).await.expect("it moves");
    assert_eq!(moved.peer().id, original.peer().id);
    wait_for("its new address", || {
        let members = moved.membership().members();
        (members.len() == 1 && members[0].peer == *moved.peer()).then_some(())
    })
    .await;
    let dir = tempfile::tempdir().expect("a directory");
    let network = &cluster.network;
    let joiner = open(config(dir.path(), "b", true), network).await.expect("a new node");
    moved
        .membership()
        .add_member(joiner.peer().clone(), MemberKind::Voter)
        .await
        .expect("added");
    let index = execute_ok(&moved, &["INSERT INTO t VALUES(1)"]).await.index;
    joiner.wait_applied(index, TIMEOUT).await.expect("reached");
}

#[tokio::test(flavor = "multi_thread")]
async fn member_cannot_be_renamed() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let index = execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"])
        .await
        .index;
    cluster.assert_converged(index).await;
    let stopped = cluster.stop_a_follower(&leader).await;
    let renamed = Config {
        name: "d".to_owned(),
        ..stopped.clone()
    };
    let rejected = open(renamed, &cluster.network).await.err().expect("rejected");
    let text = format!("start it with -node-id {}", stopped.name);
    assert!(rejected.to_string().contains(&text), "{rejected}");
    reopen(stopped, &cluster.network).await;
}
