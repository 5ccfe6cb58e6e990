//! Tests that restarts, leadership transfers and shutdowns under load never lose an acknowledged write.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use store::error::DataDirError;
use store::member::MemberKind;
use store::{Error, Node};

use crate::support::{
    Cluster, InsertOutcomes, TIMEOUT, config, execute_ok, insert_until_stopped, installed_snapshots, open, read_ids,
    reopen, wait_for,
};

/// Number of concurrent writers. Each inserts rows from its own range of IDs.
const WRITERS: u64 = 16;

const IDS_PER_WRITER: u64 = 1_000_000;

struct Workload {
    stop: Arc<AtomicBool>,
    writers: Vec<tokio::task::JoinHandle<InsertOutcomes>>,
}

impl Workload {
    fn start(node: &Node) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let writers = (0..WRITERS)
            .map(|nth| {
                tokio::spawn(insert_until_stopped(
                    node.clone(),
                    nth * IDS_PER_WRITER + 1,
                    stop.clone(),
                ))
            })
            .collect();
        Self { stop, writers }
    }

    async fn finish(self) -> InsertOutcomes {
        self.stop.store(true, Ordering::Relaxed);
        let mut all = InsertOutcomes::default();
        for writer in self.writers {
            let outcomes = writer.await.expect("no panic");
            all.acknowledged.extend(outcomes.acknowledged);
            all.unknown.extend(outcomes.unknown);
            all.rejected.extend(outcomes.rejected);
            all.index = all.index.max(outcomes.index);
        }
        all
    }
}

/// Asserts that every acknowledged row exists, and that every other existing row comes from an insert whose outcome was
/// unknown.
async fn assert_rows_match_outcomes(node: &Node, inserted: &InsertOutcomes) {
    let present: std::collections::BTreeSet<u64> = read_ids(node).await.into_iter().collect();
    for id in &inserted.acknowledged {
        assert!(present.contains(id), "acknowledged row {id} is missing");
    }
    for id in &inserted.rejected {
        assert!(!present.contains(id), "rejected row {id} exists");
    }
    for id in &present {
        let known = inserted.acknowledged.contains(id) || inserted.unknown.contains(id);
        assert!(known, "unexpected row {id}");
    }
}

async fn wait_for_more_entries(node: &Node, count: u64) {
    let goal = node.applied() + count;
    wait_for("progress", || (node.applied() >= goal).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_cluster_restart_loses_no_writes() {
    let mut cluster = Cluster::form_with_elections(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let workload = Workload::start(&leader);
    wait_for_more_entries(&leader, 200).await;
    let names: Vec<String> = cluster.nodes.iter().map(|n| n.peer().name.clone()).collect();
    for node in &cluster.nodes {
        cluster.network.unregister(&node.peer().address);
    }
    for node in cluster.nodes.drain(..) {
        node.shutdown().await;
    }
    drop(leader);
    let inserted = workload.finish().await;
    for (name, dir) in names.iter().zip(&cluster.dirs) {
        cluster
            .nodes
            .push(reopen(config(dir.path(), name, true), &cluster.network).await);
    }
    let leader = cluster.leader().await;
    let index = execute_ok(&leader, &["CREATE TABLE after(id)"]).await.index;
    cluster.assert_converged(index).await;
    assert_rows_match_outcomes(&leader, &inserted).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_restarts_under_load_catches_up() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let workload = Workload::start(&leader);
    for _ in 0..3 {
        wait_for_more_entries(&leader, 100).await;
        let nth = cluster
            .nodes
            .iter()
            .position(|n| n.peer() != leader.peer())
            .expect("a follower");
        let node = cluster.nodes.remove(nth);
        let dir = cluster.dirs.remove(nth);
        let name = node.peer().name.clone();
        cluster.network.unregister(&node.peer().address);
        node.shutdown().await;
        drop(node);
        wait_for_more_entries(&leader, 100).await;
        cluster
            .nodes
            .push(reopen(config(dir.path(), &name, true), &cluster.network).await);
        cluster.dirs.push(dir);
    }
    let inserted = workload.finish().await;
    assert_eq!(inserted.unknown, [0_u64; 0]);
    cluster.assert_converged(inserted.index).await;
    assert_rows_match_outcomes(&leader, &inserted).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_node_receives_snapshot_under_load() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(
        &leader,
        &["CREATE TABLE t(id INTEGER PRIMARY KEY)", "CREATE TABLE big(v)"],
    )
    .await;
    for _ in 0..20 {
        execute_ok(&leader, &["INSERT INTO big VALUES(randomblob(500000))"]).await;
    }
    let workload = Workload::start(&leader);
    wait_for_more_entries(&leader, 50).await;
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || (leader.status().purged > 30).then_some(())).await;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let node = open(config(dir.path(), "d", true), &cluster.network)
        .await
        .expect("a new node");
    leader
        .membership()
        .add_member(node.peer().clone(), MemberKind::Voter)
        .await
        .expect("added");
    // The leader may take further snapshots while it is sending its database to the new node.
    wait_for("promotion", || {
        let promoted = leader
            .membership()
            .members()
            .iter()
            .any(|m| m.peer.name == "d" && !m.catching_up);
        promoted.then_some(())
    })
    .await;
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    let inserted = workload.finish().await;
    assert_eq!(installed_snapshots(&node), 1);
    cluster.nodes.push(node);
    cluster.dirs.push(dir);
    cluster.assert_converged(inserted.index).await;
    assert_rows_match_outcomes(&leader, &inserted).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_shutdown_under_load_loses_no_acknowledged_writes() {
    let mut cluster = Cluster::form_with_elections(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let workload = Workload::start(&leader);
    wait_for_more_entries(&leader, 200).await;
    cluster.network.unregister(&leader.peer().address);
    cluster.nodes.retain(|node| node.peer() != leader.peer());
    leader.shutdown().await;
    let inserted = workload.finish().await;
    let next = cluster.leader().await;
    let index = execute_ok(&next, &["CREATE TABLE after(id)"]).await.index;
    cluster.assert_converged(index).await;
    assert_rows_match_outcomes(&next, &inserted).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_transfer_under_load_loses_no_acknowledged_writes() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let first = cluster.leader().await;
    execute_ok(&first, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let mut all = InsertOutcomes::default();
    for round in 0..3 {
        let leader = cluster.leader().await;
        let stop = Arc::new(AtomicBool::new(false));
        let writers: Vec<_> = (0..WRITERS)
            .map(|nth| {
                let first = (round * WRITERS + nth) * IDS_PER_WRITER + 1;
                tokio::spawn(insert_until_stopped(leader.clone(), first, stop.clone()))
            })
            .collect();
        wait_for_more_entries(&leader, 100).await;
        leader
            .handover()
            .transfer_leadership(None, TIMEOUT)
            .await
            .expect("leadership transferred");
        let inserted = Workload { stop, writers }.finish().await;
        all.acknowledged.extend(inserted.acknowledged);
        all.unknown.extend(inserted.unknown);
    }
    let leader = cluster.leader().await;
    let index = execute_ok(&leader, &["CREATE TABLE after(id)"]).await.index;
    cluster.assert_converged(index).await;
    assert_rows_match_outcomes(&leader, &all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_snapshot_requests_all_succeed() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let workload = Workload::start(&node);
    let requests: Vec<_> = (0..8)
        .map(|_| {
            let node = node.clone();
            tokio::spawn(async move {
                for _ in 0..10 {
                    let result = tokio::time::timeout(TIMEOUT, node.snapshots().take(Some(10))).await;
                    result.expect("snapshot finished in time").expect("a snapshot");
                }
            })
        })
        .collect();
    for request in requests {
        request.await.expect("no panic");
    }
    let inserted = workload.finish().await;
    assert_rows_match_outcomes(&node, &inserted).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn directory_lock_is_released_after_all_writes_stop() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let network = Arc::default();
    let mut inserted = InsertOutcomes::default();
    let mut node = open(config(dir.path(), "a", true), &network).await.expect("a new node");
    node.membership()
        .initialize(vec![node.peer().clone()])
        .await
        .expect("a new cluster");
    node.wait_ready(TIMEOUT).await.expect("ready");
    execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    for round in 0..5 {
        let stop = Arc::new(AtomicBool::new(false));
        let writer = tokio::spawn(insert_until_stopped(
            node.clone(),
            round * IDS_PER_WRITER + 1,
            stop.clone(),
        ));
        wait_for_more_entries(&node, 20).await;
        node.shutdown().await;
        stop.store(true, Ordering::Relaxed);
        // The stopped node's handle has not been dropped, so this checks that `shutdown` itself released the data
        // directory lock.
        let next = open(config(dir.path(), "a", true), &network).await;
        let next = match next {
            Ok(next) => next,
            Err(Error::DataDir(DataDirError::Locked(_))) => panic!("still locked after shutdown"),
            Err(error) => panic!("reopen: {error}"),
        };
        let outcomes = writer.await.expect("no panic");
        inserted.acknowledged.extend(outcomes.acknowledged);
        inserted.unknown.extend(outcomes.unknown);
        node = next;
        node.wait_ready(TIMEOUT).await.expect("ready again");
        assert_rows_match_outcomes(&node, &inserted).await;
    }
}
