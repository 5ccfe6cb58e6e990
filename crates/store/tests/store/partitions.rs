//! Tests what happens to the reads and writes of a leader that is cut off from its quorum, in virtual time.

use std::time::Duration;

use protocol::request::{ReadLevel, RequestKind, Statement};
use store::member::Leadership;
use store::node::transaction::{BeginOptions, RequestOptions, TransactionMode};
use store::{Error, Node};
use tokio::time::{Instant, sleep};

use crate::availability::{partition, set_latencies};
use crate::support::{Cluster, TIMEOUT, execute, execute_ok, query};

#[tokio::test(start_paused = true)]
async fn isolated_leader_ends_its_appended_writes_when_it_steps_down() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    assert!(!leader.has_lost_quorum());
    partition(&cluster, &[&leader]);
    let started = Instant::now();
    let write = || execute(&leader, &["INSERT INTO t VALUES(1)"]);
    for result in <[_; 3]>::from(tokio::join!(write(), write(), write())) {
        assert!(matches!(result, Err(Error::LeadershipLost)), "{result:?}");
    }
    assert!(
        started.elapsed() < Duration::from_millis(1800),
        "{:?}",
        started.elapsed()
    );
    assert!(leader.has_lost_quorum());

    let new_leader = cluster.leader().await;
    sleep(Duration::from_secs(1)).await;
    assert!(new_leader.membership().is_silent(leader.peer()));
    partition(&cluster, &[]);
    let index = execute_ok(&new_leader, &["INSERT INTO t VALUES(2)"]).await.index;
    cluster.assert_converged(index).await;
    assert!(!leader.has_lost_quorum());
}

#[tokio::test(start_paused = true)]
async fn isolated_leader_rejects_the_writes_that_wait_for_an_idle_lock_holder() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    let begun = leader
        .transactions()
        .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT);
    let mut holder = begun.await.expect("the write lock");
    let insert = vec![Statement::new("INSERT INTO t VALUES(1)")];
    holder
        .run(insert, RequestOptions::new(RequestKind::Execute, TIMEOUT))
        .await
        .expect("a result");

    partition(&cluster, &[&leader]);
    let started = Instant::now();
    let result = execute(&leader, &["INSERT INTO t VALUES(2)"]).await;
    assert!(matches!(result, Err(Error::NotLeader { .. })), "{result:?}");
    assert!(started.elapsed() < Duration::from_secs(2), "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn slow_disks_and_links_do_not_end_a_write() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    set_latencies(&cluster, 300, 2500);
    for _ in 0..3 {
        execute(&leader, &["INSERT INTO t VALUES(1)"]).await.expect("committed");
    }
}

/// Isolates the leader, and returns it as soon as its successor has acknowledged a row.
async fn depose_leader(cluster: &Cluster) -> Node {
    let deposed = cluster.leader().await;
    execute_ok(&deposed, &["CREATE TABLE t(id)"]).await;
    partition(cluster, &[&deposed]);
    let is_successor = |node: &&Node| node.peer() != deposed.peer() && node.is_leader(Leadership::Current);
    let successor = loop {
        match cluster.nodes.iter().find(is_successor) {
            Some(successor) => break successor,
            None => sleep(Duration::from_millis(10)).await,
        }
    };
    execute_ok(successor, &["INSERT INTO t VALUES(1)"]).await;
    assert!(deposed.is_leader(Leadership::Current), "it has already stepped down");
    deposed
}

#[tokio::test(start_paused = true)]
async fn deposed_leader_serves_no_weak_read() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let deposed = depose_leader(&cluster).await;
    let result = query(&deposed, "SELECT id FROM t", ReadLevel::Weak).await;
    assert!(matches!(result, Err(Error::NotLeader { .. })), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn deposed_leader_returns_no_rows_to_a_transaction() {
    for mode in [TransactionMode::Write, TransactionMode::Deferred] {
        let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
        let deposed = depose_leader(&cluster).await;
        let begun = deposed.transactions().begin(mode, BeginOptions::default(), TIMEOUT);
        let select = vec![Statement::new("SELECT id FROM t")];
        let options = RequestOptions::new(RequestKind::Request, TIMEOUT);
        let result = begun.await.expect("begun").run(select, options).await;
        assert!(result.is_err(), "{mode:?}: {result:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn healthy_leader_serves_weak_reads_without_a_round_trip() {
    // With slow disks, only keepalives are acknowledged in time.
    for fsync_ms in [0, 2500] {
        let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
        let leader = cluster.leader().await;
        execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
        set_latencies(&cluster, 70, fsync_ms);
        let read = async {
            for _ in 0..100 {
                sleep(Duration::from_millis(30)).await;
                let started = Instant::now();
                let rows = query(&leader, "SELECT id FROM t", ReadLevel::Weak).await;
                rows.expect("served");
                assert_eq!(started.elapsed(), Duration::ZERO, "{fsync_ms}");
            }
        };
        tokio::join!(execute_ok(&leader, &["INSERT INTO t VALUES(1)"]), read);
    }
}

#[tokio::test(start_paused = true)]
async fn leader_confirms_with_a_quorum_after_a_suspend_unless_it_is_the_sole_voter() {
    for (names, round_trip_ms) in [(&["a", "b", "c"][..], 70), (&["a"], 0)] {
        let cluster = Cluster::form_inline(names).await;
        let leader = cluster.leader().await;
        set_latencies(&cluster, 70, 0);
        sleep(Duration::from_secs(1)).await;
        let read = async || query(&leader, "SELECT 1", ReadLevel::Weak).await.expect("served");
        read().await;
        // Only the wall clock advances during a suspend.
        let offsets = [(leader.peer().name.clone(), Duration::from_secs(2))];
        cluster.network.conditions.lock().clock_offsets = offsets.into();
        let started = Instant::now();
        read().await;
        assert_eq!(started.elapsed().as_millis() / 10 * 10, round_trip_ms);
    }
}
