//! Tests what happens to the writes of a leader that is cut off from its quorum, in virtual time.

use std::time::Duration;

use protocol::request::{RequestKind, Statement};
use store::Error;
use store::node::transaction::{BeginOptions, RequestOptions, TransactionMode};
use tokio::time::{Instant, sleep};

use crate::availability::{partition, set_latencies};
use crate::support::{Cluster, TIMEOUT, execute, execute_ok};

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
