//! Tests recovering a cluster with a new membership after quorum loss.

use std::time::Duration;

use protocol::request::{RequestKind, Statement};
use store::Node;
use store::config::Config;
use store::member::RecoveryMember;

use crate::support::{Cluster, TIMEOUT, config, execute_ok, open, read_ids, reopen, wait_for};

pub fn make_recovery_voters(names: &[&str]) -> Option<Vec<RecoveryMember>> {
    let member = |name: &&str| RecoveryMember {
        name: (*name).to_owned(),
        address: format!("{name}:4002"),
        voter: true,
        discard_from: None,
    };
    Some(names.iter().map(member).collect())
}

/// Forms a cluster, inserts three rows and stops every node. Returns the configurations for restarting them.
async fn form_and_stop_cluster(names: &[&str]) -> (Cluster, Vec<Config>) {
    let mut cluster = Cluster::form_with_elections(names).await;
    let leader = cluster.leader().await;
    let reply = execute_ok(
        &leader,
        &[
            "CREATE TABLE t(id INTEGER PRIMARY KEY)",
            "INSERT INTO t VALUES(1),(2),(3)",
        ],
    )
    .await;
    cluster.assert_converged(reply.index).await;
    drop(leader);
    for node in cluster.nodes.drain(..) {
        cluster.network.unregister(&node.peer().address);
        node.shutdown().await;
    }
    let configs = names.iter().zip(&cluster.dirs);
    let configs = configs.map(|(name, dir)| config(dir.path(), name, true)).collect();
    (cluster, configs)
}

async fn wait_until_ready(node: &Node) {
    wait_for("readiness", || {
        (node.leader().is_some() && node.is_ready()).then_some(())
    })
    .await;
}

/// Stops `leader`, the last running node. Then recovers `leader` and the stopped node `behind` as a two-node cluster,
/// and returns the new leader.
async fn recover_as_two_node_cluster(cluster: &mut Cluster, leader: Node, behind: Config) -> Node {
    let ahead = config(cluster.dirs[0].path(), &leader.peer().name, true);
    cluster.network.unregister(&leader.peer().address);
    leader.shutdown().await;
    cluster.nodes.clear();
    drop(leader);
    let recovery = make_recovery_voters(&[&ahead.name, &behind.name]);
    for config in [behind, ahead] {
        let recovery = recovery.clone();
        let node = reopen(Config { recovery, ..config }, &cluster.network).await;
        cluster.nodes.push(node);
    }
    cluster.leader().await
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_to_single_node_is_idempotent() {
    let (cluster, configs) = form_and_stop_cluster(&["a", "b", "c"]).await;
    let recovering = Config {
        recovery: make_recovery_voters(&["a"]),
        ..configs[0].clone()
    };
    let node = reopen(recovering.clone(), &cluster.network).await;
    wait_until_ready(&node).await;
    assert_eq!(read_ids(&node).await, [1, 2, 3]);
    execute_ok(&node, &["INSERT INTO t VALUES(4)"]).await;
    let id = node.peer().id;
    let members = node.membership().members();
    assert_eq!(members.len(), 1);
    node.shutdown().await;
    drop(node);

    // Restart with the same recovery membership, as a Helm chart would on every start, and then without it.
    for config in [recovering, configs[0].clone()] {
        let node = reopen(config, &cluster.network).await;
        wait_until_ready(&node).await;
        assert_eq!((node.peer().id, node.membership().members()), (id, members.clone()));
        assert_eq!(read_ids(&node).await, [1, 2, 3, 4]);
        node.shutdown().await;
    }
}

/// After a power failure, the SQLite database may be empty while the Raft log still contains every entry.
#[tokio::test(flavor = "multi_thread")]
async fn survivor_without_database_recovers_from_its_log() {
    let (cluster, configs) = form_and_stop_cluster(&["a", "b", "c"]).await;
    std::fs::remove_dir_all(configs[0].dir.join("db")).expect("removed");
    let recovering = Config {
        recovery: make_recovery_voters(&["a"]),
        ..configs[0].clone()
    };
    let node = reopen(recovering, &cluster.network).await;
    wait_until_ready(&node).await;
    assert_eq!(
        (node.membership().members().len(), read_ids(&node).await),
        (1, vec![1, 2, 3])
    );
}

/// The two survivors have different logs. Only the old leader's log contains the last acknowledged write, followed by
/// an uncommitted entry. The acknowledged write must survive recovery.
#[tokio::test(flavor = "multi_thread")]
async fn recovery_keeps_a_write_that_only_one_survivor_has() {
    let mut cluster = Cluster::form_with_elections(&["a", "b", "c", "d"]).await;
    let leader = cluster.leader().await;
    let reply = execute_ok(
        &leader,
        &["CREATE TABLE t(id INTEGER PRIMARY KEY)", "INSERT INTO t VALUES(1)"],
    )
    .await;
    cluster.assert_converged(reply.index).await;
    let behind = cluster.stop_a_follower(&leader).await;
    execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await;
    // Leave the leader without a quorum, so that its next entry is not committed.
    for _ in 0..2 {
        cluster.stop_a_follower(&leader).await;
    }
    let uncommitted = leader.writer().write(
        leader.writer().stamp(
            vec![Statement::new("INSERT INTO t VALUES(3)")],
            RequestKind::Execute,
            true,
        ),
        Duration::from_millis(200),
    );
    assert!(uncommitted.await.is_err(), "committed without a quorum");
    let leader = recover_as_two_node_cluster(&mut cluster, leader, behind).await;
    let reply = execute_ok(&leader, &["INSERT INTO t VALUES(9)"]).await;
    cluster.assert_converged(reply.index).await;
    for node in &cluster.nodes {
        let ids = read_ids(node).await;
        assert!(ids.starts_with(&[1, 2]) && ids.ends_with(&[9]), "{ids:?}");
        assert_eq!(node.membership().members().len(), 2);
    }
}

/// The lagging survivor appends the new membership at an index that the other survivor used for a different entry and
/// has already purged. The lagging survivor must therefore accept a snapshot whose term is older than the term of its
/// own last entry.
#[tokio::test(flavor = "multi_thread")]
async fn lagging_survivor_receives_snapshot() {
    let mut cluster = Cluster::form_with_elections(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let reply = execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    cluster.assert_converged(reply.index).await;
    let behind = cluster.stop_a_follower(&leader).await;
    for id in 1..=100 {
        execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
    }
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || {
        (leader.status().purged > reply.index + 50).then_some(())
    })
    .await;
    cluster.stop_a_follower(&leader).await;
    let leader = recover_as_two_node_cluster(&mut cluster, leader, behind).await;
    let reply = execute_ok(&leader, &["INSERT INTO t VALUES(101)"]).await;
    cluster.assert_converged(reply.index).await;
    assert_eq!(read_ids(&leader).await, (1..=101).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn node_missing_from_new_membership_fails_to_start_and_keeps_its_data() {
    let (cluster, configs) = form_and_stop_cluster(&["a", "b"]).await;
    for (recovery, expected) in [
        (make_recovery_voters(&["b"]), "does not include node a;"),
        (
            Some(vec![RecoveryMember {
                name: "a".to_owned(),
                address: "elsewhere:4002".to_owned(),
                voter: true,
                discard_from: None,
            }]),
            "use the same address in both places",
        ),
    ] {
        let rejected = open(
            Config {
                recovery,
                ..configs[0].clone()
            },
            &cluster.network,
        )
        .await;
        let error = rejected.err().expect("rejected").to_string();
        assert!(error.contains(expected), "{error}");
    }
    let nodes = [
        reopen(configs[0].clone(), &cluster.network).await,
        reopen(configs[1].clone(), &cluster.network).await,
    ];
    for node in &nodes {
        tokio::time::timeout(TIMEOUT, wait_until_ready(node))
            .await
            .expect("the old cluster");
        assert_eq!(read_ids(node).await, [1, 2, 3]);
    }
}
