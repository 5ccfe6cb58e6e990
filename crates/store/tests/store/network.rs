//! Tests that the cluster makes progress when peers are slow, unreachable or paused.

use std::time::Duration;

use protocol::request::ReadLevel;

use store::environment::Runner;
use store::member::{Leadership, MemberKind};

use crate::support::{Cluster, Fault, TIMEOUT, config, execute, execute_ok, open_with_runner, query, reopen, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_work_when_connect_time_exceeds_heartbeat_interval() {
    let cluster = Cluster::form_with_elections(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    // Make new connections slow. The leadership transfer below forces the new leader to open such connections.
    for node in &cluster.nodes {
        let delay = Duration::from_millis(120);
        cluster
            .network
            .set_fault(&node.peer().address, Some(Fault::Slow(delay)));
    }
    let follower = cluster.follower().await;
    // The transfer fails unless a connection is established within an election timeout. Ignore the result, because a
    // regular election picks a leader if the transfer fails.
    let _ = leader
        .handover()
        .transfer_leadership(Some(&follower.peer().name), TIMEOUT)
        .await;
    let leader = cluster.leader().await;
    // With no concurrent writes, a read index can be confirmed only by a heartbeat response. A successful linearizable
    // read therefore shows that heartbeats work.
    wait_for("a confirmed read", || {
        leader.is_leader(Leadership::Elected).then_some(())
    })
    .await;
    let mut confirmed = false;
    for _ in 0..20 {
        confirmed |= query(&leader, "SELECT count(*) FROM t", ReadLevel::Linearizable)
            .await
            .is_ok();
    }
    assert!(confirmed, "no heartbeat was acknowledged");
}

#[tokio::test(start_paused = true)]
async fn unreachable_peer_does_not_block_log_purge() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let lost = cluster
        .nodes
        .iter()
        .position(|n| n.peer() != leader.peer())
        .expect("a follower");
    let node = cluster.nodes.remove(lost);
    cluster.network.set_fault(&node.peer().address, Some(Fault::Hangs));
    node.shutdown().await;
    for id in 1..=100 {
        execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
    }
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || (leader.status().purged > 100).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_follower_does_not_delay_snapshots() {
    let mut cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.snapshot_entries = 16;
        config.catch_up_bytes_max = 0;
    })
    .await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let lost = cluster
        .nodes
        .iter()
        .position(|n| n.peer() != leader.peer())
        .expect("a follower");
    let node = cluster.nodes.remove(lost);
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
    let mut id = 0;
    let mut insert_rows = async |count: u64| {
        for _ in 0..count {
            id += 1;
            execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
        }
    };
    insert_rows(100).await;
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || (leader.status().purged > 75).then_some(())).await;
    // The follower now needs a snapshot, but is unreachable.
    let before = leader.status().snapshot.index;
    insert_rows(50).await;
    wait_for("an automatic snapshot", || {
        (leader.status().snapshot.index > before).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_follower_blocks_neither_writes_nor_shutdown() {
    let cluster = Cluster::form_with_elections(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB)"]).await;
    let paused = cluster.follower().await;
    cluster
        .network
        .set_fault(&paused.peer().address, Some(Fault::Unresponsive));
    paused.shutdown().await;
    // Write enough to overflow the queue of frames that are waiting to be sent to the paused follower.
    let bytes = test_size::choose(10_000, 1_000_000);
    for id in 1..=100 {
        execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id}, randomblob({bytes}))")]).await;
    }
    tokio::time::timeout(TIMEOUT, leader.shutdown())
        .await
        .expect("shut down in time");
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_closes_peer_streams() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let lost = cluster
        .nodes
        .iter()
        .position(|n| n.peer() != leader.peer())
        .expect("a follower");
    let node = cluster.nodes.remove(lost);
    // The node stays registered on the network, so only the node itself can close its streams.
    node.shutdown().await;
    let name = node.peer().name.clone();
    let dir = cluster.dirs[lost].path().to_owned();
    drop(node);
    let restarted = reopen(config(&dir, &name, true), &cluster.network).await;
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    restarted.wait_applied(index, TIMEOUT).await.expect("reached again");
    cluster.nodes.push(restarted);
    cluster.assert_converged(index).await;
}

#[tokio::test(start_paused = true)]
async fn requests_fail_instead_of_hanging_without_quorum() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    for node in cluster.nodes.iter().filter(|node| node.peer() != leader.peer()) {
        cluster.network.unregister(&node.peer().address);
        node.shutdown().await;
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let joiner = open_with_runner(Runner::Inline, config(dir.path(), "d", true), &cluster.network)
        .await
        .expect("a new node");
    let added = tokio::time::timeout(
        TIMEOUT,
        leader.membership().add_member(joiner.peer().clone(), MemberKind::Voter),
    )
    .await;
    assert!(added.expect("a response").is_err());
    let read = tokio::time::timeout(TIMEOUT, query(&leader, "SELECT 1", ReadLevel::Linearizable)).await;
    assert!(read.expect("a response").is_err());
    wait_for("end of waiting for a leader", || {
        (!leader.expects_leader()).then_some(())
    })
    .await;
    let write = tokio::time::timeout(TIMEOUT * 2, execute(&leader, &["INSERT INTO t VALUES(1)"])).await;
    assert!(write.expect("a response").is_err());
}
