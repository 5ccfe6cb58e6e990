//! Tests verification passes that consist of many ranges.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::time::Duration;

use store::Node;
use store::config::Config;
use store::environment::Runner;
use store::health::state_hash::INTACT;
use store::member::MemberKind;

use crate::mismatches::modify_database;
use crate::support::{
    Cluster, TIMEOUT, config, execute_ok, installed_snapshots, open_with_runner, transfer_leadership_ok, wait_for,
};

/// The number of ranges in a pass over the database of [`form_cluster`].
const RANGES: u64 = 11;

pub fn configure_small_ranges(config: &mut Config) {
    config.verify_range_bytes = 10_000;
}

pub async fn form_cluster(names: &[&str]) -> (Cluster, Node) {
    let cluster = Cluster::form_with_runner(Runner::Inline, names, configure_small_ranges).await;
    let leader = cluster.leader().await;
    let statements = [
        "CREATE TABLE t(id INTEGER PRIMARY KEY, v)",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 105) \
         INSERT INTO t SELECT i, zeroblob(1000) FROM n",
    ];
    let last = execute_ok(&leader, &statements).await.index;
    cluster.assert_converged(last).await;
    (cluster, leader)
}

async fn open_node(cluster: &mut Cluster, mut config: Config) -> Node {
    configure_small_ranges(&mut config);
    let node = open_with_runner(Runner::Inline, config, &cluster.network)
        .await
        .unwrap();
    cluster.nodes.push(node.clone());
    node
}

/// Starts a pass, and returns the index of its first range once `leader` has applied six ranges.
async fn run_half_of_a_pass(leader: &Node) -> u64 {
    let index = leader.integrity().verify(TIMEOUT).await.unwrap().index;
    leader.wait_applied(index + 5, TIMEOUT).await.unwrap();
    let verification = leader.status().health.verification;
    assert!(
        verification.last.is_none() && verification.running.is_some(),
        "{verification:?}"
    );
    assert!(leader.status().health.integrity_check.is_none());
    index
}

/// Waits until all nodes have completed the pass that began at `pass_index` with the same result. Returns the number of
/// log entries that the pass spans.
pub async fn wait_for_pass(cluster: &Cluster, pass_index: u64) -> u64 {
    let last = wait_for("the same result on all nodes", || {
        let results = cluster.nodes.iter().map(|node| node.status().health.verification.last);
        results
            .reduce(|a, b| if a == b { a } else { None })?
            .filter(|last| last.index >= pass_index)
    })
    .await;
    for node in &cluster.nodes {
        let health = node.status().health;
        assert_eq!((health.verification.pass_index, health.quarantines), (pass_index, 0));
        assert!(
            node.monitor()
                .list_problems()
                .iter()
                .all(|problem| problem.name != "replica_diverged")
        );
        assert_eq!(health.integrity_check.map(|check| check.hash), Some(INTACT));
        assert_eq!((health.verification.running, health.verification.error), (None, None));
    }
    last.index + 1 - pass_index
}

#[tokio::test(start_paused = true)]
async fn pass_completes_while_rows_change() {
    let (cluster, leader) = form_cluster(&["a", "b", "c"]).await;
    let index = leader.integrity().verify(TIMEOUT).await.unwrap().index;
    let mut writes = tokio::time::interval(Duration::from_millis(700));
    while leader.status().health.content.is_none() {
        writes.tick().await;
        execute_ok(&leader, &["UPDATE t SET v=randomblob(1000) WHERE id%7=0"]).await;
    }
    wait_for_pass(&cluster, index).await;
}

#[tokio::test(start_paused = true)]
async fn pass_continues_after_a_restart() {
    let (mut cluster, leader) = form_cluster(&["a"]).await;
    let index = run_half_of_a_pass(&leader).await;
    let stopped = cluster.stop(&leader).await;
    drop(leader);
    let node = open_node(&mut cluster, stopped).await;
    let entries = wait_for_pass(&cluster, index).await;
    assert!((RANGES..RANGES + 3).contains(&entries), "{entries}");
    let events = node.events().list().into_iter();
    assert_eq!(Vec::from_iter(events.filter(|event| event.kind == "problem")), []);
}

#[tokio::test(start_paused = true)]
async fn new_leader_continues_the_pass() {
    let (cluster, leader) = form_cluster(&["a", "b", "c"]).await;
    let index = run_half_of_a_pass(&leader).await;
    transfer_leadership_ok(&leader, &cluster.follower().await).await;
    let entries = wait_for_pass(&cluster, index).await;
    assert!((RANGES..RANGES + 4).contains(&entries), "{entries}");
}

#[tokio::test(start_paused = true)]
async fn pass_continues_without_a_stopped_node_which_catches_up_later() {
    let (mut cluster, leader) = form_cluster(&["a", "b", "c"]).await;
    let index = run_half_of_a_pass(&leader).await;
    let stopped = cluster.stop_a_follower(&leader).await;
    assert_eq!(wait_for_pass(&cluster, index).await, RANGES);
    open_node(&mut cluster, stopped).await;
    wait_for_pass(&cluster, index).await;
}

#[tokio::test(start_paused = true)]
async fn request_during_a_pass_starts_another_pass_afterward() {
    let (cluster, leader) = form_cluster(&["a", "b", "c"]).await;
    let first = run_half_of_a_pass(&leader).await;
    leader.integrity().verify(TIMEOUT).await.unwrap();
    let entries = wait_for_pass(&cluster, first).await;
    let second = first + entries;
    assert_eq!(wait_for_pass(&cluster, second).await, RANGES);
}

#[tokio::test(start_paused = true)]
async fn difference_or_corruption_in_any_range_is_repaired() {
    let make_index_stale = "PRAGMA writable_schema=ON; \
                            UPDATE sqlite_schema SET rootpage=(SELECT rootpage FROM sqlite_schema WHERE name='j') \
                            WHERE name='i'";
    let cases = [
        ("UPDATE t SET v=randomblob(1000) WHERE id=1", "the content hash"),
        ("DELETE FROM t WHERE id=50", "the content hash"),
        ("INSERT INTO t VALUES(500, 1)", "the content hash"),
        (make_index_stale, "integrity check"),
    ];
    for (sql, reason) in test_size::sample(3, cases) {
        let (mut cluster, leader) = form_cluster(&["a", "b", "c"]).await;
        let indexes = ["CREATE TABLE u(a); CREATE INDEX j ON u(a); CREATE INDEX i ON t(id)"];
        cluster
            .assert_converged(execute_ok(&leader, &indexes).await.index)
            .await;
        let stopped = cluster.stop_a_follower(&leader).await;
        modify_database(&stopped.dir, sql);
        let node = open_node(&mut cluster, stopped).await;
        leader.integrity().verify(TIMEOUT).await.unwrap();
        wait_for("a resync", || (node.status().health.resyncs == 1).then_some(())).await;
        let found = node.status().health.last_quarantine;
        assert!(found.contains(reason), "{sql}: {found}");
        // The resynced copy is confirmed by a further pass.
        wait_for("a pass", || node.status().health.verification.last).await;
        cluster.assert_converged(leader.applied()).await;
    }
}

/// Forms a cluster with a contentless FTS5 table, and runs `sql` on the file of a follower, which it returns.
async fn modify_full_text_index_of_a_follower(sql: &str) -> (Cluster, Node) {
    let (mut cluster, leader) = form_cluster(&["a", "b", "c"]).await;
    let statements = [
        "CREATE VIRTUAL TABLE f USING fts5(a, content=''); INSERT INTO f(f, rank) VALUES('pgsz', 64)",
        "INSERT INTO f(rowid, a) SELECT id, 'word' || id FROM t",
        "INSERT INTO f(rowid, a) VALUES(200, 'zebra')",
    ];
    for statement in statements {
        execute_ok(&leader, &[statement]).await;
    }
    cluster.assert_converged(leader.applied()).await;
    let stopped = cluster.stop_a_follower(&leader).await;
    modify_database(&stopped.dir, sql);
    let follower = open_node(&mut cluster, stopped).await;
    (cluster, follower)
}

#[tokio::test(start_paused = true)]
async fn tampered_full_text_index_is_repaired() {
    for sql in [
        "UPDATE f_data SET block = unhex(replace(hex(block), hex('zebra'), hex('zebru')))",
        "UPDATE f_idx SET pgno = pgno + 2 WHERE pgno = 6",
    ] {
        let (cluster, follower) = modify_full_text_index_of_a_follower(sql).await;
        let leader = cluster.leader().await;
        leader.integrity().verify(TIMEOUT).await.unwrap();
        wait_for(sql, || (follower.status().health.resyncs == 1).then_some(())).await;
        cluster.assert_converged(leader.applied()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn other_layout_of_a_full_text_index_quarantines_nobody() {
    let (cluster, follower) = modify_full_text_index_of_a_follower("INSERT INTO f(f) VALUES('optimize')").await;
    // The follower requests this pass, because another program has closed its database.
    wait_for("a pass", || follower.status().health.verification.last).await;
    let leader = cluster.leader().await;
    let statements =
        ["INSERT INTO f(f) VALUES('optimize'); INSERT INTO t(v) VALUES(total_changes() || last_insert_rowid())"];
    execute_ok(&leader, &statements).await;
    let index = leader.integrity().verify(TIMEOUT).await.unwrap().index;
    wait_for_pass(&cluster, index).await;
}

#[tokio::test(start_paused = true)]
async fn full_text_index_that_is_corrupt_on_every_node_quarantines_nobody() {
    let (mut cluster, leader) = form_cluster(&["a", "b", "c"]).await;
    let created = execute_ok(
        &leader,
        &["CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('one')"],
    )
    .await;
    cluster.assert_converged(created.index).await;
    drop(leader);
    let mut configs = Vec::new();
    for node in cluster.nodes.clone() {
        configs.push(cluster.stop(&node).await);
    }
    for (length, stopped) in configs.into_iter().enumerate() {
        modify_database(
            &stopped.dir,
            &format!("UPDATE f_data SET block = zeroblob({length}) WHERE id > 10"),
        );
        open_node(&mut cluster, stopped).await;
    }
    let leader = cluster.leader().await;
    wait_for("a pass", || leader.status().health.verification.last).await;
    let index = leader.integrity().verify(TIMEOUT).await.unwrap().index;
    wait_for_pass(&cluster, index).await;
}

#[tokio::test(start_paused = true)]
async fn join_starts_no_verification() {
    for purges_log in [false, true] {
        let (mut cluster, leader) = form_cluster(&["a", "b"]).await;
        let index = leader.integrity().verify(TIMEOUT).await.unwrap().index;
        wait_for_pass(&cluster, index).await;
        let before = leader.status().health.verification;
        if purges_log {
            leader.snapshots().take(Some(0)).await.unwrap();
            wait_for("a purge", || (leader.status().purged > index).then_some(())).await;
        }
        let dir = tempfile::tempdir().unwrap();
        let joiner = open_node(&mut cluster, config(dir.path(), "c", true)).await;
        leader
            .membership()
            .add_member(joiner.peer().clone(), MemberKind::Voter)
            .await
            .unwrap();
        let mut polls = tokio::time::interval(Duration::from_secs(1));
        for _ in 0..test_size::choose(20, 90) {
            polls.tick().await;
        }
        let after = leader.status().health.verification;
        assert_eq!((after.pass_index, after.last), (before.pass_index, before.last));
        assert_eq!(installed_snapshots(&joiner), u64::from(purges_log));
        assert_eq!(joiner.status().health.verification.pass_index, 0);

        let index = leader.integrity().verify(TIMEOUT).await.unwrap().index;
        wait_for_pass(&cluster, index).await;
    }
}
