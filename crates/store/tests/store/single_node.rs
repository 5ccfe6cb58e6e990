//! Tests a single node: reads and writes, durability across restarts, and startup checks.

use std::sync::Arc;
use std::time::Duration;

use protocol::request::ReadLevel;
use store::Error;
use store::error::DataDirError;
use store::member::MemberKind;

use crate::support::{Cluster, TIMEOUT, TestNetwork, config, execute, execute_ok, open, query, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn single_node_serves_writes_and_reads_at_every_level() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    let reply = execute_ok(
        &node,
        &[
            "CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT)",
            "INSERT INTO t(v) VALUES('x')",
        ],
    )
    .await;
    assert!(reply.index > 0);
    for level in [
        ReadLevel::None,
        ReadLevel::Weak,
        ReadLevel::Linearizable,
        ReadLevel::Strong,
        ReadLevel::Auto,
    ] {
        assert_eq!(
            query(&node, "SELECT id, v FROM t", level).await.expect("allowed"),
            ["1|x"]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn read_replica_of_single_voter_sees_acknowledged_writes() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let replica = open(config(dir.path(), "b", false), &cluster.network)
        .await
        .expect("a new node");
    leader
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .expect("added");
    replica.wait_ready(TIMEOUT).await.expect("ready");
    *cluster.network.apply_delay.lock() = Duration::from_millis(100);
    for id in 1..=5 {
        execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
        let rows = query(&replica, "SELECT max(id) FROM t", ReadLevel::Linearizable).await;
        assert_eq!(rows.expect("allowed"), [id.to_string()]);
    }
}

/// With a single worker thread, ready tasks run in sequence, so the number of appends is nearly deterministic.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn concurrent_writes_are_batched_into_few_appends() {
    const WRITES: u64 = 60;
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let appends = |node: &store::Node| {
        node.metrics().samples()[r#"quorlite_write_stage_duration_seconds_count{stage="flush"}"#] as u64
    };
    let before = appends(&node);
    let writer = node.clone();
    let written = tokio::spawn(async move {
        let insert = |id: u64| {
            let node = writer.clone();
            tokio::spawn(async move { execute_ok(&node, &[&format!("INSERT INTO t VALUES({id})")]).await })
        };
        for written in (0..WRITES).map(insert).collect::<Vec<_>>() {
            written.await.expect("a reply");
        }
    });
    written.await.expect("all replies");
    let appends = appends(&node) - before;
    assert!(appends <= WRITES / 6, "{appends} appends for {WRITES} writes");
}

#[tokio::test(flavor = "multi_thread")]
async fn second_node_cannot_open_a_data_directory_in_use() {
    let cluster = Cluster::form(&["a"]).await;
    let error = open(config(cluster.dirs[0].path(), "a", true), &cluster.network)
        .await
        .err()
        .expect("rejected");
    assert!(matches!(error, Error::DataDir(DataDirError::Locked(_))), "{error}");
    assert!(error.to_string().contains("used by another process"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_restart() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let network = Arc::new(TestNetwork::default());
    let node = open(config(dir.path(), "a", true), &network).await.expect("a new node");
    node.membership()
        .initialize(vec![node.peer().clone()])
        .await
        .expect("a new cluster");
    assert!(
        node.membership().is_initialized(),
        "initialized immediately after bootstrap"
    );
    node.wait_ready(TIMEOUT).await.expect("ready");
    execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    for id in 1..=300 {
        execute_ok(&node, &[&format!("INSERT INTO t VALUES({id})")]).await;
    }
    let id = node.peer().id;
    let before = node.integrity().content_hash().await.expect("hashable").hash;
    node.shutdown().await;
    network.unregister("a:4002");
    drop(node);

    let node = crate::support::reopen(config(dir.path(), "a", true), &network).await;
    assert!(
        node.membership().is_initialized(),
        "initialized immediately after opening"
    );
    node.wait_ready(TIMEOUT).await.expect("ready again");
    assert_eq!(node.peer().id, id);
    assert_eq!(
        query(&node, "SELECT count(*) FROM t", ReadLevel::None)
            .await
            .expect("allowed"),
        ["300"]
    );
    assert_eq!(node.integrity().content_hash().await.expect("hashable").hash, before);
    execute_ok(&node, &["INSERT INTO t VALUES(301)"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_purges_the_log_and_keeps_all_rows() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    for id in 1..=50 {
        execute_ok(&node, &[&format!("INSERT INTO t VALUES({id})")]).await;
    }
    assert!(node.snapshots().take(Some(0)).await.expect("possible"));
    crate::support::wait_for("a purged log", || (node.status().purged > 40).then_some(())).await;
    assert!(
        !node.snapshots().take(None).await.expect("possible"),
        "nothing new to make durable"
    );
    assert_eq!(
        query(&node, "SELECT count(*) FROM t", ReadLevel::Strong)
            .await
            .expect("allowed"),
        ["50"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_statement_returns_a_result_and_rolls_back_its_request() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let reply = execute(&node, &["INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(1)"])
        .await
        .expect("a reply");
    assert_eq!(reply.outcomes.len(), 2);
    assert_eq!(
        query(&node, "SELECT count(*) FROM t", ReadLevel::Weak)
            .await
            .expect("allowed"),
        ["0"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn write_that_is_being_applied_during_shutdown_does_not_time_out() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    let filled = execute_ok(&node, &["CREATE TABLE t AS SELECT zeroblob(20000000)"]).await;
    // Unlike other writes, VACUUM is executed only after it has been committed.
    let shut_down = async {
        wait_for("the commit of VACUUM", || {
            (node.committed() > filled.index).then_some(())
        })
        .await;
        node.shutdown().await;
    };
    let (result, ()) = tokio::join!(execute(&node, &["VACUUM"]), shut_down);
    assert!(!matches!(result, Err(Error::ApplyTimeout)), "{result:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rqlite_data_directory_is_rejected() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join("raft.db"), b"bolt").expect("writable");
    let network = Arc::new(TestNetwork::default());
    let error = open(config(dir.path(), "a", true), &network)
        .await
        .err()
        .expect("rejected");
    assert!(error.to_string().contains("rqlite data directory"), "{error}");

    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join("notes.txt"), b"mine").expect("writable");
    assert!(open(config(dir.path(), "a", true), &network).await.is_ok());
}
