//! Tests that a node keeps the writes that a leader has lost because a voter started from an old copy of its data.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use store::config::Config;
use store::environment::Runner;
use store::{Error, Node, StopCause};

use crate::crashes::{copy_dir, restore_old_copy};
use crate::recovery::make_recovery_voters;
use crate::support::{Cluster, TIMEOUT, execute_ok, open_with_runner, read_ids, reopen_with_runner, wait_for};

/// The rows that only the former leader has.
const LOST_IDS: [u64; 5] = [1, 2, 3, 4, 5];

/// Whether the former leader's log still contains the entries that the new leader has lost.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LostEntries {
    InLog,
    Purged,
}

async fn stop_node(cluster: &Cluster, node: &Node) {
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
}

/// Returns a cluster whose leader has lost the rows [`LOST_IDS`], and the configuration of the stopped former leader.
async fn lose_acknowledged_writes(lost_entries: LostEntries) -> (Cluster, Config) {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let created = execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    cluster.assert_converged(created.index).await;
    let copied = cluster.stop_a_follower(&leader).await;
    for name in ["log", "db"] {
        copy_dir(&copied.dir.join(name), &copied.dir.join(format!("old-{name}")));
    }
    let restarted = reopen_with_runner(Runner::Inline, copied.clone(), &cluster.network).await;
    let lagging = cluster.stop_a_follower(&leader).await;
    for id in LOST_IDS {
        execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
    }
    if lost_entries == LostEntries::Purged {
        leader.snapshots().take(Some(1)).await.expect("a snapshot");
        wait_for("the purge", || {
            (leader.status().purged > created.index + 2).then_some(())
        })
        .await;
    }
    let former_leader = cluster.stop(&leader).await;
    stop_node(&cluster, &restarted).await;
    drop((leader, restarted));

    // `lagging` was stopped before the writes, and `copied` loses them now.
    for name in ["log", "db"] {
        restore_old_copy(&copied.dir, name);
    }
    for config in [copied, lagging] {
        let node = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
        cluster.nodes.push(node);
    }
    execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(100)"]).await;
    (cluster, former_leader)
}

/// Starts the former leader, and waits until it has stopped itself.
async fn assert_node_stops(cluster: &Cluster, config: &Config) {
    let node = reopen_with_runner(Runner::Inline, config.clone(), &cluster.network).await;
    let cause = tokio::time::timeout(TIMEOUT, node.wait_stopped()).await;
    assert!(matches!(cause, Ok(StopCause::LastCopy(_))), "{cause:?}");
    stop_node(cluster, &node).await;
}

async fn assert_start_fails(cluster: &Cluster, config: Config) {
    let error = open_with_runner(Runner::Inline, config, &cluster.network).await.err();
    assert!(matches!(error, Some(Error::LastCopy(_))), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn stop_that_protects_the_last_copy_survives_restarts_until_a_recovery() {
    let (cluster, config) = lose_acknowledged_writes(LostEntries::InLog).await;
    assert_node_stops(&cluster, &config).await;
    assert_start_fails(&cluster, config.clone()).await;
    // A recovery that changes nothing would leave the node in the same cluster.
    let same_members = Config {
        recovery: make_recovery_voters(&["a", "b", "c"]),
        ..config.clone()
    };
    assert_start_fails(&cluster, same_members).await;
    // Another voter would win the election, and replace the writes.
    let with_another_voter = Config {
        recovery: make_recovery_voters(&[&config.name, &cluster.nodes[0].peer().name]),
        ..config.clone()
    };
    assert_start_fails(&cluster, with_another_voter).await;

    let recovering = Config {
        recovery: make_recovery_voters(&[&config.name]),
        ..config.clone()
    };
    for node in &cluster.nodes {
        stop_node(&cluster, node).await;
    }
    for config in [recovering, config] {
        let node = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
        node.wait_ready(TIMEOUT).await.expect("ready");
        assert_eq!(read_ids(&node).await, LOST_IDS);
        stop_node(&cluster, &node).await;
    }
}

#[tokio::test(start_paused = true)]
async fn node_also_stops_if_it_has_purged_the_lost_entries() {
    let (cluster, config) = lose_acknowledged_writes(LostEntries::Purged).await;
    assert_node_stops(&cluster, &config).await;
    assert_start_fails(&cluster, config).await;
}
