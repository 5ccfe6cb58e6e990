//! Tests elections and quorum loss on slow networks and disks, with the default timeouts.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::time::Duration;

use protocol::request::ReadLevel;
use store::environment::Runner;
use store::member::{Leadership, MemberKind, Role};
use store::node::ReadRequest;
use store::{Error, Node};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use crate::support::{
    Cluster, TIMEOUT, config, execute, execute_ok, list_problems, open_with_runner, query, read_ids, wait_for,
};

const SECOND: Duration = Duration::from_secs(1);

pub fn set_latencies(cluster: &Cluster, round_trip_ms: u64, fsync_ms: u64) {
    let mut conditions = cluster.network.conditions.lock();
    conditions.round_trip = Duration::from_millis(round_trip_ms);
    conditions.fsync_time = Duration::from_millis(fsync_ms);
}

/// Separates `nodes` from all other nodes. An empty list heals the partition.
pub fn partition(cluster: &Cluster, nodes: &[&Node]) {
    cluster.network.conditions.lock().partitioned = nodes.iter().map(|node| node.peer().name.clone()).collect();
}

/// Adds a read replica named `r`, and waits until it is ready.
pub async fn add_replica(cluster: &Cluster, leader: &Node) -> (Node, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let replica = open_with_runner(Runner::Inline, config(dir.path(), "r", false), &cluster.network);
    let replica = replica.await.unwrap();
    leader
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .unwrap();
    replica.wait_ready(TIMEOUT).await.unwrap();
    (replica, dir)
}

/// Cuts off the leader, and returns the time until another node has acknowledged a write.
async fn measure_failover(cluster: &Cluster) -> Duration {
    let old = cluster.leader().await;
    let started = Instant::now();
    partition(cluster, &[&old]);
    let is_successor = |node: &&Node| node.is_leader(Leadership::Active) && node.peer() != old.peer();
    // The backoff of `wait_for` would add up to 250 ms to the measurement.
    while started.elapsed() < TIMEOUT {
        if let Some(new) = cluster.nodes.iter().find(is_successor) {
            execute_ok(new, &["INSERT INTO t DEFAULT VALUES"]).await;
            return started.elapsed();
        }
        sleep(Duration::from_millis(5)).await;
    }
    panic!("no new leader within {TIMEOUT:?}");
}

#[tokio::test(start_paused = true)]
async fn failover_takes_a_second_plus_six_commits() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    // A long log makes the new leader search for the end of each follower's log.
    for _ in 0..300 {
        leader
            .reader()
            .confirm_read(ReadRequest::new(ReadLevel::Strong, TIMEOUT))
            .await
            .unwrap();
    }
    for (round_trip_ms, fsync_ms) in test_size::sample(3, [(0, 0), (200, 0), (0, 250), (300, 500)]) {
        set_latencies(&cluster, round_trip_ms, fsync_ms);
        let mut times = Vec::new();
        for _ in 0..3 {
            partition(&cluster, &[]);
            sleep(15 * SECOND).await;
            times.push(measure_failover(&cluster).await);
        }
        times.sort();
        let target = SECOND + 6 * Duration::from_millis(round_trip_ms + fsync_ms);
        assert!(
            times[1] <= target,
            "{round_trip_ms} ms apart, fsync {fsync_ms} ms: {times:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn leader_is_kept_when_the_network_and_the_disks_suddenly_become_slow() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let term = leader.status().term;
    set_latencies(&cluster, 300, 500);
    for count in 1..=10 {
        execute(&leader, &["INSERT INTO t DEFAULT VALUES"]).await.unwrap();
        // openraft sends no heartbeats while it purges the log.
        leader.snapshots().take(Some(1)).await.unwrap();
        let rows = query(&follower, "SELECT count(*) FROM t", ReadLevel::Linearizable).await;
        assert_eq!(rows.unwrap(), [count.to_string()]);
    }
    assert!(leader.is_leader(Leadership::Active) && leader.status().term == term);
    assert_eq!(leader.monitor().list_problems(), []);
    leader
        .handover()
        .transfer_leadership(Some(&follower.peer().name), 10 * SECOND)
        .await
        .unwrap();
    assert_eq!(follower.status().term, term + 1);
}

#[tokio::test(start_paused = true)]
async fn higher_election_timeout_is_enough_beyond_the_supported_range() {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a", "b", "c"], |config| {
        config.election_timeout = 8 * SECOND;
        config.heartbeat_interval = 2 * SECOND;
    });
    let cluster = cluster.await;
    execute_ok(&cluster.leader().await, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    set_latencies(&cluster, 3_000, 4_000);
    sleep(60 * SECOND).await;
    measure_failover(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn distant_replica_is_not_reaped() {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a"], |config| {
        config.reap_timeouts.replica = 8 * SECOND
    });
    let cluster = cluster.await;
    let leader = cluster.leader().await;
    sleep(20 * SECOND).await;
    set_latencies(&cluster, 1_000, 0);
    let (replica, _dir) = add_replica(&cluster, &leader).await;
    sleep(30 * SECOND).await;
    assert_eq!(leader.membership().members().len(), 2);
    query(&replica, "SELECT 1", ReadLevel::Linearizable).await.unwrap();
    partition(&cluster, &[&replica]);
    wait_for("a removal", || (leader.membership().members().len() == 1).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn leader_without_quorum_stops_keeping_a_replica_fresh() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let (replica, _dir) = add_replica(&cluster, &leader).await;
    let fresh_read = ReadRequest {
        freshness: Some(SECOND),
        ..ReadRequest::new(ReadLevel::None, TIMEOUT)
    };
    replica.reader().confirm_read(fresh_read).await.unwrap();
    partition(&cluster, &[&leader, &replica]);
    sleep(4 * SECOND).await;
    for node in [&leader, &replica] {
        let status = node.status();
        assert_eq!(
            (status.role, status.leader, status.ready),
            (Role::Follower, None, false)
        );
        assert!(matches!(
            node.reader().confirm_read(fresh_read).await,
            Err(Error::StaleRead)
        ));
    }
    sleep(10 * SECOND).await;
    let expected = ["a: no_leader", "b: node_unreachable", "c: node_unreachable"];
    assert_eq!(list_problems(&leader), expected);

    let successor = cluster.leader().await;
    let term = successor.status().term;
    partition(&cluster, &[]);
    wait_for("readiness", || (leader.is_ready() && replica.is_ready()).then_some(())).await;
    assert_eq!(successor.status().term, term, "the old leader caused an election");
}

#[tokio::test(start_paused = true)]
async fn two_voters_recover_if_the_old_leader_has_the_only_complete_log() {
    let cluster = Cluster::form_inline(&["a", "b"]).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    partition(&cluster, &[&leader]);
    let writer = leader.clone();
    let write = tokio::spawn(async move { execute(&writer, &["INSERT INTO t VALUES(1)"]).await });
    sleep(20 * SECOND).await;
    assert!(!leader.is_leader(Leadership::Elected));
    partition(&cluster, &[]);
    assert!(matches!(write.await.unwrap(), Err(Error::LeadershipLost)));
    // The entry is committed in the next term.
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE u(a)"]).await;
    cluster.assert_converged(leader.applied()).await;
    assert_eq!(read_ids(&follower).await, [1]);
}

#[tokio::test(start_paused = true)]
async fn late_acknowledgments_do_not_confirm_a_read_on_a_deposed_leader() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let old = cluster.leader().await;
    execute_ok(&old, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    sleep(SECOND).await;
    let others: Vec<&Node> = cluster.nodes.iter().filter(|node| node.peer() != old.peer()).collect();
    let delay = |from: &Node, to: &Node, delay_ms| {
        let route = [from, to].map(|node| node.peer().name.clone());
        let mut conditions = cluster.network.conditions.lock();
        conditions.one_way_delays.insert(route, Duration::from_millis(delay_ms));
    };
    // The first acknowledgment commits the entry, and the leader sends the new commit index. The second acknowledgment
    // names the same entry as that request, but is not its response.
    delay(others[0], &old, 1_200);
    delay(others[1], &old, 1_300);
    let write = execute(&old, &["INSERT INTO t VALUES(1)"]);
    let depose_and_read = async {
        sleep(Duration::from_millis(10)).await;
        others.iter().for_each(|node| delay(&old, node, 60_000));
        let new = wait_for("a new leader", || {
            others.iter().find(|node| node.is_leader(Leadership::Active))
        })
        .await;
        execute_ok(new, &["INSERT INTO t VALUES(2)"]).await;
        assert!(
            old.is_leader(Leadership::Active),
            "the old leader must not have noticed yet"
        );
        query(&old, "SELECT id FROM t", ReadLevel::Linearizable).await
    };
    let (_, read) = tokio::join!(write, depose_and_read);
    assert!(read.is_err(), "stale read: {read:?}");
}

#[tokio::test(start_paused = true)]
async fn transfer_to_a_lagging_voter_does_not_block_writes() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let lagging = cluster.follower().await;
    let name = lagging.peer().name.clone();
    let hung_until = Instant::now() + 60 * SECOND;
    cluster.network.conditions.lock().hung_disks = [(name.clone(), hung_until)].into();
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let error = leader
        .handover()
        .transfer_leadership(Some(&name), 5 * SECOND)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("did not catch up"), "{error}");
    execute_ok(&leader, &["INSERT INTO t DEFAULT VALUES"]).await;
}
