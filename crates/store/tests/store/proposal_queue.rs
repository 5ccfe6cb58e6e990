//! Tests that a write that cannot finish fails on the leader, and never reaches the log.

use std::time::Duration;

use futures_util::FutureExt;
use protocol::request::{ForwardKey, IdempotencyKey, KeyOrigin, ReadLevel, RequestKind, Statement, WriteReply};
use store::config::Config;
use store::environment::Runner;
use store::error::DiscardedWrite;
use store::member::{MemberKind, NodeId, Peer, RemovalPolicy};
use store::node::proposal_queue::WriteOptions;
use store::{Error, Node};
use tokio::task::JoinHandle;

use crate::logged_results::has_feed_reset;
use crate::support::{Cluster, TIMEOUT, execute, execute_ok, installed_snapshots, query, remove_member_ok, wait_for};
use crate::transactions::make_commit_key;

const ENDLESS_INSERT: &str =
    "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT max(x) FROM c";

type PendingWrite = JoinHandle<Result<WriteReply, Error>>;

async fn form_cluster_with_table(names: &[&str]) -> (Cluster, Node) {
    let cluster = Cluster::form(names).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    (cluster, leader)
}

fn spawn_write(node: &Node, sql: &str, options: WriteOptions) -> PendingWrite {
    let write = node
        .writer()
        .stamp(vec![Statement::new(sql)], RequestKind::Execute, true);
    let node = node.clone();
    tokio::spawn(async move { node.writer().write_with_options(write, None, options, TIMEOUT).await.0 })
}

/// Starts an endless write, and returns it with its ID once it is running.
async fn start_endless_write(node: &Node) -> (PendingWrite, u64) {
    let pending = spawn_write(node, ENDLESS_INSERT, WriteOptions::default());
    let running = || {
        node.proposal_queue()
            .active_writes()
            .into_iter()
            .find(|write| write.is_running)
    };
    (pending, wait_for("a running write", running).await.id)
}

/// Submits a write while another write is running, so that the new write waits in the queue.
async fn queue_write(node: &Node, sql: &str, options: WriteOptions) -> PendingWrite {
    let count = node.proposal_queue().active_writes().len();
    let pending = spawn_write(node, sql, options);
    wait_for("a queued write", || {
        (node.proposal_queue().active_writes().len() > count).then_some(())
    })
    .await;
    pending
}

async fn read_table(node: &Node) -> Vec<String> {
    let rows = query(node, "SELECT id FROM t ORDER BY rowid", ReadLevel::None).await;
    rows.unwrap_or_else(|error| vec![error.to_string()])
}

#[tokio::test(flavor = "multi_thread")]
async fn timeout_fails_only_the_slow_write_of_a_batch() {
    let (cluster, leader) = form_cluster_with_table(&["a", "b", "c"]).await;
    let (blocker, id) = start_endless_write(&leader).await;
    let start = leader.applied();
    let limited = WriteOptions {
        execution_time_max: Duration::from_millis(200),
        ..WriteOptions::default()
    };
    let before = queue_write(&leader, "INSERT INTO t VALUES(1)", WriteOptions::default()).await;
    let slow = queue_write(&leader, ENDLESS_INSERT, limited).await;
    let after = queue_write(&leader, "INSERT INTO t VALUES(2)", WriteOptions::default()).await;
    assert!(leader.proposal_queue().cancel_write(id));
    assert!(matches!(
        blocker.await.expect("no panic"),
        Err(Error::Discarded(DiscardedWrite::Canceled))
    ));
    assert!(matches!(
        slow.await.expect("no panic"),
        Err(Error::Discarded(DiscardedWrite::Timeout))
    ));
    assert_eq!(before.await.expect("no panic").expect("a reply").index, start + 1);
    assert_eq!(after.await.expect("no panic").expect("a reply").index, start + 2);
    cluster.assert_converged(start + 2).await;
    assert_eq!(read_table(&cluster.follower().await).await, ["1", "2"]);
    assert_eq!(
        leader
            .metrics()
            .value("quorlite_mispredicted_batches_total", &[])
            .unwrap(),
        0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_are_served_round_robin_and_abandoned_writes_are_canceled() {
    let (_cluster, leader) = form_cluster_with_table(&["a"]).await;
    let (blocker, _) = start_endless_write(&leader).await;
    let mut pending = Vec::new();
    for (client_id, value) in [(1, 10), (1, 11), (1, 12), (2, 20), (2, 21)] {
        let options = WriteOptions {
            client_id,
            ..WriteOptions::default()
        };
        pending.push(queue_write(&leader, &format!("INSERT INTO t VALUES({value})"), options).await);
    }
    let abandoned = queue_write(&leader, "INSERT INTO t VALUES(99)", WriteOptions::default()).await;
    for write in [abandoned, blocker] {
        write.abort();
        assert!(write.await.is_err());
    }
    for write in pending {
        write.await.expect("no panic").expect("a reply");
    }
    assert_eq!(read_table(&leader).await, ["10", "20", "11", "21", "12"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn running_write_is_rejected_when_leadership_moves() {
    let (cluster, leader) = form_cluster_with_table(&["a", "b", "c"]).await;
    let (endless, _) = start_endless_write(&leader).await;
    leader
        .handover()
        .transfer_leadership(None, TIMEOUT)
        .await
        .expect("transferred");
    let result = endless.await.expect("no panic");
    assert!(matches!(result, Err(Error::NotLeader { .. })), "{result:?}");
    let last = execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(1)"]).await;
    cluster.assert_converged(last.index).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoned_write_with_a_key_is_kept_only_until_its_deadline() {
    let (_cluster, leader) = form_cluster_with_table(&["a"]).await;
    let (_blocker, id) = start_endless_write(&leader).await;
    let short = Duration::from_millis(500);
    for (sql, timeout) in [(ENDLESS_INSERT, short), ("INSERT INTO t VALUES(1)", 100 * TIMEOUT)] {
        let mut write = leader
            .writer()
            .stamp(vec![Statement::new(sql)], RequestKind::Execute, true);
        write.key = Some(make_commit_key(sql));
        // Poll the write once to queue it, and then drop the future to simulate a client that disconnects.
        drop(
            leader
                .writer()
                .write_with_options(write, None, WriteOptions::default(), timeout)
                .now_or_never(),
        );
    }
    let are_all_old = || {
        leader
            .proposal_queue()
            .active_writes()
            .iter()
            .all(|write| write.age > short)
    };
    wait_for("the deadline", || are_all_old().then_some(())).await;
    assert!(leader.proposal_queue().cancel_write(id));
    execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await;
    assert_eq!(read_table(&leader).await, ["1", "2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn join_and_removal_of_a_replica_wait_for_the_running_write() {
    let (_cluster, leader) = form_cluster_with_table(&["a"]).await;
    let replica = Peer {
        id: NodeId(7),
        name: "b".to_owned(),
        address: "b:4002".to_owned(),
    };
    let join = leader
        .membership()
        .add_member(replica, MemberKind::ReadReplica)
        .map(|joined| joined.map(drop))
        .boxed();
    let removal = leader.membership().remove_member("b", RemovalPolicy::PreserveQuorum);
    for mut change in [join, removal] {
        let (endless, id) = start_endless_write(&leader).await;
        let waited = tokio::time::timeout(Duration::from_millis(300), &mut change).await;
        assert!(waited.is_err(), "{waited:?}");
        assert!(leader.proposal_queue().cancel_write(id));
        assert!(matches!(
            endless.await.expect("no panic"),
            Err(Error::Discarded(DiscardedWrite::Canceled))
        ));
        change.await.expect("a membership change");
    }
    assert_eq!(leader.membership().members().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn running_write_yields_to_the_removal_of_a_voter_and_runs_again() {
    let (cluster, leader) = form_cluster_with_table(&["a", "b", "c"]).await;
    let (endless, id) = start_endless_write(&leader).await;
    remove_member_ok(&leader, &cluster.follower().await.peer().name).await;
    let is_running = || {
        leader
            .proposal_queue()
            .active_writes()
            .iter()
            .any(|write| write.is_running)
    };
    wait_for("a second attempt", || is_running().then_some(())).await;
    assert!(leader.proposal_queue().cancel_write(id));
    assert!(matches!(
        endless.await.expect("no panic"),
        Err(Error::Discarded(DiscardedWrite::Canceled))
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn execution_timeout_counts_all_attempts() {
    let (_cluster, leader) = form_cluster_with_table(&["a"]).await;
    let limited = WriteOptions {
        execution_time_max: Duration::from_secs(2),
        ..WriteOptions::default()
    };
    let slow = spawn_write(&leader, ENDLESS_INSERT, limited);
    leader.proposal_queue().expedite_writes(7, TIMEOUT);
    let mut interrupts = tokio::time::interval(Duration::from_millis(100));
    for sequence in 1..=200 {
        interrupts.tick().await;
        if slow.is_finished() {
            break;
        }
        let mut write = leader.writer().stamp(
            vec![Statement::new("INSERT INTO t VALUES(1)")],
            RequestKind::Execute,
            true,
        );
        let key = ForwardKey {
            series_id: 7,
            sequence,
            ..ForwardKey::default()
        };
        write.key = Some(IdempotencyKey {
            origin: Some(KeyOrigin::Forward(key)),
        });
        leader.writer().write(write, TIMEOUT).await.expect("an expedited write");
    }
    let result = slow.now_or_never().expect("a timeout in spite of the interrupts");
    assert!(matches!(
        result.expect("no panic"),
        Err(Error::Discarded(DiscardedWrite::Timeout))
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn vacuum_can_be_canceled_while_it_waits() {
    let (_cluster, leader) = form_cluster_with_table(&["a"]).await;
    let (_blocker, blocker_id) = start_endless_write(&leader).await;
    let before = leader.applied();
    let vacuum = queue_write(&leader, "VACUUM", WriteOptions::default()).await;
    let listed = leader
        .proposal_queue()
        .active_writes()
        .into_iter()
        .find(|write| write.sql == "VACUUM");
    assert!(
        leader.proposal_queue().cancel_write(listed.expect("a listed write").id)
            && leader.proposal_queue().cancel_write(blocker_id)
    );
    assert!(matches!(
        vacuum.await.expect("no panic"),
        Err(Error::Discarded(DiscardedWrite::Canceled))
    ));
    assert_eq!(execute_ok(&leader, &["DELETE FROM t"]).await.index, before + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_statement_has_no_default_timeout() {
    let (_cluster, node) = form_cluster_with_table(&["a"]).await;
    let time_max = |sql: &str| node.writer().execution_time_max(&[Statement::new(sql)], None);
    for sql in ["CREATE UNIQUE INDEX i ON t(id);", "alter table t drop id", "VACUUM"] {
        assert_eq!(time_max(sql), Duration::MAX, "{sql}");
    }
    for sql in [
        "DELETE FROM t",
        "CREATE TABLE u AS SELECT 1",
        "DROP TABLE u; DELETE FROM t",
    ] {
        assert_eq!(time_max(sql), Duration::from_secs(60), "{sql}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn requested_timeout_is_capped_by_node_config() {
    let cap = Duration::from_secs(5);
    let cluster = Cluster::form_with(&["a"], |config| config.write_timeout_max = cap).await;
    assert_eq!(
        cluster
            .leader()
            .await
            .writer()
            .execution_time_max(&[], Some(Duration::MAX)),
        cap
    );
}

/// Creates a full-text table with a token of two million characters. Returns a statement whose full-text search copies
/// that token once per search term, and therefore needs a lot of memory.
async fn prepare_large_search(leader: &Node) -> &'static str {
    execute_ok(leader, &["CREATE TABLE t(id)", "CREATE VIRTUAL TABLE f USING fts4(x)"]).await;
    // Use separate transactions, so that FTS4 stores the long token in the root node of its own index segment.
    execute_ok(leader, &["INSERT INTO f VALUES('red fox')"]).await;
    execute_ok(leader, &["INSERT INTO f VALUES(hex(zeroblob(1000000)))"]).await;
    "INSERT INTO t SELECT count(*) FROM f WHERE f MATCH (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 64) \
     SELECT group_concat('red', ' OR ') FROM c)"
}

/// Gives node c too little memory for the statement from [`prepare_large_search`].
fn limit_memory_of_node_c(config: &mut Config) {
    if config.name == "c" {
        config.limits.entry_memory_max = 64 << 20;
    }
}

/// Forms a cluster with [`limit_memory_of_node_c`]. Returns the cluster and its leader, which is node c if
/// `is_c_leader` is true and another node otherwise.
async fn form_cluster_with_low_memory_node_c(is_c_leader: bool) -> (Cluster, Node) {
    let names = if is_c_leader { ["c", "a", "b"] } else { ["a", "b", "c"] };
    let cluster = Cluster::form_with(&names, limit_memory_of_node_c).await;
    loop {
        let leader = cluster.leader().await;
        if (leader.peer().name == "c") == is_c_leader {
            return (cluster, leader);
        }
        // The transfer can time out on a busy machine. The loop retries it.
        leader.handover().transfer_leadership(None, TIMEOUT).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn write_exceeding_leader_memory_is_discarded() {
    let (cluster, leader) = form_cluster_with_low_memory_node_c(true).await;
    let search = prepare_large_search(&leader).await;
    let before = leader.applied();
    let result = execute(&leader, &[search]).await;
    assert!(
        matches!(result, Err(Error::Discarded(DiscardedWrite::ExceedsMemoryLimit(_)))),
        "{result:?}"
    );
    assert_eq!(
        execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await.index,
        before + 1
    );
    cluster.assert_converged(before + 1).await;
    assert_eq!(read_table(&leader).await, ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_out_of_memory_resyncs_and_keeps_the_acknowledged_write() {
    let (cluster, leader) = form_cluster_with_low_memory_node_c(false).await;
    let search = prepare_large_search(&leader).await;
    execute_ok(&leader, &[search]).await;
    let has_resynced = |node: &&Node| node.status().health.resyncs == 1;
    wait_for("a resync", || cluster.nodes.iter().find(has_resynced)).await;
    let last = execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(2)"]).await;
    cluster.assert_converged(last.index).await;
    for node in &cluster.nodes {
        assert_eq!(read_table(node).await, ["1", "2"]);
    }
}

#[tokio::test(start_paused = true)]
async fn follower_that_is_blocked_again_while_it_catches_up_resyncs_again_without_a_feed_reset() {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a", "b", "c"], limit_memory_of_node_c).await;
    let leader = cluster.leader().await;
    let follower = &cluster.nodes[2];
    assert_ne!(leader.peer(), follower.peer());
    let search = prepare_large_search(&leader).await;
    let captured_at = leader.applied();
    leader.change_capture().enable(TIMEOUT).await.expect("captured");
    cluster.network.conditions.lock().large_frame_time = Duration::from_millis(100);

    execute_ok(&leader, &[search]).await;
    wait_for("a transfer", || follower.status().jobs.pop()).await;
    let last = execute_ok(&leader, &[search]).await;
    assert_eq!(follower.status().health.resyncs, 0, "the transfer was too fast");

    cluster.assert_converged(last.index).await;
    assert_eq!(follower.status().health.resyncs, 2);
    assert_eq!(read_table(follower).await, ["1", "1"]);
    // A reset would be requested in a later round of reports.
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(!has_feed_reset(&leader, captured_at));
    assert_eq!(follower.status().health.quarantines, 0);
}

/// Forms a cluster of the nodes a, b and c that is led by node a. Node c has too little memory to receive a
/// [large insert](make_large_insert).
async fn form_cluster_with_small_follower() -> (Cluster, Node) {
    let limit_memory = |config: &mut Config| {
        if config.name == "c" {
            config.limits.entry_memory_max = 16 << 20;
        }
    };
    let cluster = Cluster::form_with(&["a", "b", "c"], limit_memory).await;
    loop {
        let leader = cluster.leader().await;
        if leader.peer().name == "a" {
            execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
            return (cluster, leader);
        }
        // The transfer can time out on a busy machine. The loop retries it.
        leader.handover().transfer_leadership(Some("a"), TIMEOUT).await.ok();
    }
}

/// Returns a statement of 5 MB that inserts `id`.
fn make_large_insert(id: u32) -> String {
    format!("INSERT INTO t VALUES({id} /* {} */)", "x".repeat(5_000_000))
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_receives_the_database_instead_of_an_entry_that_exceeds_its_memory() {
    let (cluster, leader) = form_cluster_with_small_follower().await;
    execute_ok(&leader, &[&make_large_insert(1)]).await;
    execute_ok(&leader, &[&make_large_insert(2)]).await;
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(3)"]).await;
    cluster.assert_converged(last.index).await;
    for node in &cluster.nodes {
        assert_eq!(read_table(node).await, ["1", "2", "3"]);
        assert_eq!(installed_snapshots(node) > 0, node.peer().name == "c");
    }
    assert!(
        leader
            .metrics()
            .value("quorlite_raft_entries_withheld_total", &[])
            .unwrap()
            > 0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn write_is_rejected_if_its_quorum_needs_a_voter_with_too_little_memory() {
    let (mut cluster, leader) = form_cluster_with_small_follower().await;
    let large_voter = cluster.nodes.iter().find(|node| node.peer().name == "b").cloned();
    cluster.stop(&large_voter.unwrap()).await;
    let result = execute(&leader, &[&make_large_insert(1)]).await;
    assert!(matches!(result, Err(Error::TooLarge { .. })), "{result:?}");
    execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn number_of_waiting_writes_is_limited() {
    let (_cluster, leader) = form_cluster_with_table(&["a"]).await;
    let (_blocker, id) = start_endless_write(&leader).await;
    let submit = || {
        let write = leader.writer().stamp(
            vec![Statement::new("INSERT INTO t VALUES(1)")],
            RequestKind::Execute,
            true,
        );
        let written =
            leader
                .writer()
                .write_with_options(write, None, WriteOptions::default(), Duration::from_secs(3600));
        tokio::task::unconstrained(written)
    };
    // The first poll of a write puts it in the queue.
    let mut waiting = Vec::new();
    let rejected = loop {
        let mut write = submit();
        match (&mut write).now_or_never() {
            Some((result, _)) => break result,
            None => waiting.push(write),
        }
        assert!(waiting.len() < 20_000, "the queue never filled up");
    };
    assert!(matches!(rejected, Err(Error::Overloaded(_))), "{rejected:?}");
    assert!(waiting.len() > 10_000, "{}", waiting.len());
    drop(waiting);
    assert!(leader.proposal_queue().cancel_write(id));
    execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await;
    assert_eq!(read_table(&leader).await, ["2"]);
}
