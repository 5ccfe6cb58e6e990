//! Tests that a leader gives way to a better voter, and that leadership does not bounce.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::time::Duration;

use protocol::request::{ReadLevel, RequestKind, Statement};
use store::config::Config;
use store::environment::Runner;
use store::member::{Leadership, MemberKind, NodeId, Peer, RemovalPolicy, Role};
use store::node::ReadRequest;
use store::{Error, Node};
use test_wait::wait_until;
use tokio::time::{Instant, sleep};

use crate::support::{
    Cluster, TIMEOUT, config, execute, execute_ok, list_problems, open_with_runner, query, read_ids, remove_member_ok,
    wait_for,
};

const SECOND: Duration = Duration::from_secs(1);

/// Forms a cluster with a table `t`, in which `a` is the leader.
async fn form_cluster(change: impl Fn(&mut Config)) -> Cluster {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a", "b", "c"], change).await;
    assert_eq!(leader_name(&cluster).await, "a");
    execute_ok(&cluster.nodes[0], &["CREATE TABLE t(id INTEGER PRIMARY KEY, v)"]).await;
    cluster
}

async fn leader_name(cluster: &Cluster) -> String {
    cluster.leader().await.peer().name.clone()
}

/// Starts a write whose log entry does not fit in one packet.
fn start_large_write(node: &Node) {
    let node = node.clone();
    let insert = format!("INSERT INTO t(v) VALUES('{}')", "x".repeat(5_000));
    tokio::spawn(async move { execute(&node, &[&insert]).await });
}

fn hang_disks(cluster: &Cluster, names: &[&str], duration: Duration) {
    let hung = names.iter().map(|name| ((*name).to_owned(), Instant::now() + duration));
    cluster.network.conditions.lock().hung_disks = hung.collect();
}

#[tokio::test(start_paused = true)]
async fn leader_with_hung_disk_gives_way_even_while_openraft_waits_for_it() {
    let cluster = form_cluster(|_| {}).await;
    let old = &cluster.nodes[0];
    hang_disks(&cluster, &["a"], 100 * SECOND);
    execute_ok(old, &["INSERT INTO t VALUES(1, 0)"]).await;
    // The purge blocks openraft until the disk recovers.
    old.snapshots().take(Some(0)).await.unwrap();
    sleep(20 * SECOND).await;
    let new = cluster.leader().await;
    assert_ne!(new.peer(), old.peer());
    let index = execute_ok(&new, &["INSERT INTO t VALUES(2, 0)"]).await.index;
    assert_eq!(
        old.leader().as_ref(),
        Some(new.peer()),
        "the old leader cannot forward requests"
    );
    for node in [old, &new] {
        assert_eq!(list_problems(node), ["a: slow_fsync"]);
    }
    cluster.assert_converged(index).await;
    wait_for("the end of the problem", || {
        new.monitor().list_problems().is_empty().then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn leader_stays_if_all_disks_hang() {
    let cluster = form_cluster(|_| {}).await;
    let leader = &cluster.nodes[0];
    let term = cluster.nodes[0].status().term;
    hang_disks(&cluster, &["a", "b", "c"], 60 * SECOND);
    execute_ok(leader, &["INSERT INTO t VALUES(1, 0)"]).await;
    assert_eq!(
        list_problems(leader),
        ["a: slow_fsync", "b: slow_fsync", "c: slow_fsync"]
    );
    sleep(30 * SECOND).await;
    assert!(leader.is_leader(Leadership::Active) && leader.status().term == term);
}

#[tokio::test(start_paused = true)]
async fn leader_that_cannot_replicate_steps_down() {
    let cluster = form_cluster(|_| {}).await;
    cluster.network.conditions.lock().losing_large_frames = ["a".to_owned()].into();
    start_large_write(&cluster.nodes[0]);
    sleep(11 * SECOND).await;
    let stuck = ["b: replication_stalled", "c: replication_stalled"];
    assert_eq!(list_problems(&cluster.nodes[0]), stuck);
    sleep(5 * SECOND).await;
    let new = cluster.leader().await;
    assert_ne!(new.peer().name, "a");
    let index = execute_ok(&new, &["INSERT INTO t VALUES(7, 0)"]).await.index;
    cluster.assert_converged(index).await;
    assert_eq!(read_ids(&new).await, [7]);
}

#[tokio::test(start_paused = true)]
async fn leadership_does_not_bounce_if_no_voter_can_replicate() {
    let cluster = form_cluster(|_| {}).await;
    cluster.network.conditions.lock().losing_large_frames = ["a", "b", "c"].map(str::to_owned).into();
    let mut terms = Vec::new();
    for _ in 0..10 {
        let leader = cluster.leader().await;
        terms.push(leader.status().term);
        start_large_write(&leader);
        sleep(15 * SECOND).await;
    }
    terms.dedup();
    assert_eq!(terms.len(), 3, "each voter leads once: {terms:?}");
}

#[tokio::test(start_paused = true)]
async fn leader_with_full_disk_gives_way() {
    let cluster = form_cluster(|config| config.disk_watermark = 0).await;
    let mut cluster = restart_with(cluster, "b", |config| config.disk_watermark = u64::MAX).await;
    cluster = restart_with(cluster, "c", |config| config.disk_watermark = u64::MAX).await;
    let full = cluster.nodes.last().unwrap();
    cluster.nodes[0]
        .handover()
        .transfer_leadership(Some("c"), TIMEOUT)
        .await
        .unwrap();
    sleep(6 * SECOND).await;
    assert_eq!(leader_name(&cluster).await, "a");
    assert_eq!(list_problems(full), ["c: disk_full"]);
    assert!(full.is_ready());
}

/// Restarts the follower `name` with a configuration that `change` has modified.
async fn restart_with(mut cluster: Cluster, name: &str, change: impl Fn(&mut Config)) -> Cluster {
    let node = cluster
        .nodes
        .iter()
        .find(|node| node.peer().name == name)
        .unwrap()
        .clone();
    let mut config = cluster.stop(&node).await;
    change(&mut config);
    let node = open_with_runner(Runner::Inline, config, &cluster.network)
        .await
        .unwrap();
    node.wait_ready(TIMEOUT).await.unwrap();
    cluster.nodes.push(node);
    cluster
}

#[tokio::test(start_paused = true)]
async fn data_can_be_deleted_below_the_watermark() {
    let cluster = Cluster::form_inline(&["a"]).await;
    let grow = "INSERT INTO t(v) VALUES(zeroblob(100000))";
    let schema = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)";
    execute_ok(&cluster.nodes[0], &[schema, grow, grow, "CREATE TABLE old(v)"]).await;
    let cluster = restart_with(cluster, "a", |config| config.disk_watermark = u64::MAX).await;
    let node = &cluster.nodes[0];
    for rejected in [grow, "VACUUM"] {
        let result = execute(node, &[rejected]).await;
        assert!(matches!(result, Err(Error::DiskFull { .. })), "{rejected}: {result:?}");
    }
    // The INSERT fits in the pages that the DELETE has freed.
    for accepted in ["DELETE FROM t WHERE id = 1", "DROP TABLE old", grow] {
        execute_ok(node, &[accepted]).await;
    }
    assert_eq!(read_ids(node).await, [2, 3]);
}

fn prefer_c(config: &mut Config) {
    config.leader_priority = if config.name == "c" { 10 } else { 0 };
}

#[tokio::test(start_paused = true)]
async fn priority_takes_effect_after_a_minute_but_never_undoes_a_manual_transfer() {
    let cluster = form_cluster(prefer_c).await;
    sleep(55 * SECOND).await;
    assert_eq!(leader_name(&cluster).await, "a");
    sleep(15 * SECOND).await;
    assert_eq!(leader_name(&cluster).await, "c");

    cluster.nodes[2]
        .handover()
        .transfer_leadership(Some("b"), TIMEOUT)
        .await
        .unwrap();
    sleep(70 * SECOND).await;
    assert_eq!(leader_name(&cluster).await, "b");

    cluster.nodes[1].handover().hand_over_leadership(TIMEOUT).await.unwrap();
    assert_eq!(leader_name(&cluster).await, "c");
    cluster.nodes[2].handover().announce_shutdown();
    cluster.nodes[2].handover().hand_over_leadership(TIMEOUT).await.unwrap();
    sleep(70 * SECOND).await;
    assert_ne!(leader_name(&cluster).await, "c");
}

#[tokio::test(start_paused = true)]
async fn idle_voter_with_hung_disk_does_not_take_over_by_priority() {
    let cluster = form_cluster(prefer_c).await;
    let term = cluster.nodes[0].status().term;
    sleep(SECOND).await;
    hang_disks(&cluster, &["c"], 200 * SECOND);
    sleep(70 * SECOND).await;
    assert!(cluster.nodes[0].is_leader(Leadership::Active) && cluster.nodes[0].status().term == term);
}

fn delay_apply(cluster: &Cluster, names: &[&str], duration: Duration) {
    let slow = names.iter().map(|name| ((*name).to_owned(), Instant::now() + duration));
    cluster.network.conditions.lock().slow_appliers = slow.collect();
}

/// Forms a cluster in which `b` has just become the leader, and needs a minute to apply the row with the ID 1.
async fn form_cluster_with_lagging_leader() -> Cluster {
    let cluster = form_cluster(|_| {}).await;
    sleep(SECOND).await;
    delay_apply(&cluster, &["b"], 60 * SECOND);
    execute_ok(&cluster.nodes[0], &["INSERT INTO t VALUES(1, 0)"]).await;
    cluster.nodes[0]
        .handover()
        .transfer_leadership(Some("b"), 5 * SECOND)
        .await
        .unwrap();
    let new = &cluster.nodes[1];
    wait_for("an active leader", || new.is_leader(Leadership::Active).then_some(())).await;
    assert!(!new.is_leader(Leadership::Current));
    cluster
}

#[tokio::test(start_paused = true)]
async fn weak_reads_and_backups_wait_for_a_current_leader() {
    let cluster = form_cluster_with_lagging_leader().await;
    let leader = &cluster.nodes[1];
    assert!(read_ids(leader).await.is_empty(), "a read at level none does not wait");
    let read = leader
        .reader()
        .confirm_read(ReadRequest::new(ReadLevel::Weak, SECOND))
        .await;
    assert!(matches!(read, Err(Error::NotReady)), "{read:?}");
    let backup = leader.reader().confirm_backup(SECOND).await;
    assert!(matches!(backup, Err(Error::ReadTimeout { .. })), "{backup:?}");
    assert_eq!(query(leader, "SELECT id FROM t", ReadLevel::Weak).await.unwrap(), ["1"]);
    leader.reader().confirm_backup(SECOND).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_the_removal_of_a_voter_needs_a_current_leader() {
    let cluster = form_cluster_with_lagging_leader().await;
    let leader = &cluster.nodes[1];
    let removed = leader.membership().remove_member("c", RemovalPolicy::Force).await;
    assert!(
        removed
            .as_ref()
            .is_err_and(|error| error.to_string().contains("no leader has applied")),
        "{removed:?}"
    );
    let started = Instant::now();
    let replica = Peer {
        id: NodeId(7),
        name: "r".to_owned(),
        address: "r:4002".to_owned(),
    };
    leader
        .membership()
        .add_member(replica, MemberKind::ReadReplica)
        .await
        .unwrap();
    remove_member_ok(leader, "r").await;
    leader.handover().transfer_leadership(None, 5 * SECOND).await.unwrap();
    execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(2, 0)"]).await;
    assert!(started.elapsed() < 5 * SECOND, "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn necessary_transfer_prefers_a_voter_that_has_applied_its_log() {
    let cluster = form_cluster(prefer_c).await;
    sleep(5 * SECOND).await;
    delay_apply(&cluster, &["c"], 60 * SECOND);
    execute_ok(&cluster.nodes[0], &["INSERT INTO t VALUES(1, 0)"]).await;
    cluster.nodes[0].handover().hand_over_leadership(TIMEOUT).await.unwrap();
    assert_eq!(leader_name(&cluster).await, "b");
}

#[tokio::test(start_paused = true)]
async fn preferred_voter_takes_over_only_after_applying_its_log() {
    let cluster = form_cluster(prefer_c).await;
    sleep(SECOND).await;
    delay_apply(&cluster, &["c"], 80 * SECOND);
    execute_ok(&cluster.nodes[0], &["INSERT INTO t VALUES(1, 0)"]).await;
    sleep(79 * SECOND).await;
    assert!(cluster.nodes[0].is_leader(Leadership::Current));
    wait_for("the takeover", || {
        cluster.nodes[2].is_leader(Leadership::Current).then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn preferred_voter_that_cannot_dial_does_not_take_over() {
    let cluster = form_cluster(prefer_c).await;
    let term = cluster.nodes[0].leader_term(Leadership::Current).unwrap();
    sleep(5 * SECOND).await;
    cluster.network.conditions.lock().unable_to_dial = ["c".to_owned()].into();
    sleep(75 * SECOND).await;
    assert!(!term.has_ended() && cluster.nodes[0].is_leader(Leadership::Current));
}

#[tokio::test(start_paused = true)]
async fn every_voter_backs_off_after_a_failed_takeover() {
    let cluster = form_cluster(prefer_c).await;
    // Let `c` lose its connections too shortly before the transfer for the leader to notice.
    let leader = &cluster.nodes[0];
    sleep(55 * SECOND).await;
    let last_index = leader.status().last_log.index;
    cluster.network.conditions.lock().round_trip = SECOND / 5;
    wait_for("the probe of c", || {
        (leader.status().last_log.index > last_index).then_some(())
    })
    .await;
    cluster.network.conditions.lock().unable_to_dial = ["c".to_owned()].into();
    let term = leader.status().term;
    sleep(15 * SECOND).await;
    let next = cluster.leader().await;
    assert!(next.peer().name != "c" && next.status().term > term);
    cluster.network.conditions.lock().unable_to_dial.clear();
    // Without the backoff, `c` would take over after a minute.
    sleep(90 * SECOND).await;
    assert!(next.is_leader(Leadership::Current));
    wait_for("the takeover", || {
        cluster.nodes[2].is_leader(Leadership::Current).then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn pause_of_all_nodes_does_not_count_as_downtime() {
    let cluster = form_cluster(|config| config.reap_timeouts.voter = 10 * SECOND).await;
    let leader = &cluster.nodes[0];
    sleep(SECOND).await;
    cluster.network.conditions.lock().partitioned = ["c".to_owned()].into();
    sleep(SECOND).await;
    tokio::time::advance(60 * SECOND).await;
    sleep(5 * SECOND).await;
    assert_eq!(
        (leader.membership().members().len(), list_problems(leader)),
        (3, Vec::new())
    );
    sleep(6 * SECOND).await;
    assert_eq!(leader.membership().members().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn database_transfer_does_not_extend_the_timeout_of_a_write() {
    let mut cluster = form_cluster(|_| {}).await;
    let leader = cluster.leader().await;
    let behind = cluster.stop_a_follower(&leader).await;
    execute_ok(&leader, &["INSERT INTO t VALUES(1, randomblob(4000000))"]).await;
    leader.snapshots().take(Some(0)).await.unwrap();
    wait_for("a purge", || (leader.status().purged >= leader.applied()).then_some(())).await;
    cluster.network.conditions.lock().large_frame_time = 3 * SECOND;
    let _behind = open_with_runner(Runner::Inline, behind, &cluster.network)
        .await
        .unwrap();
    wait_for("a transfer", || (!leader.status().jobs.is_empty()).then_some(())).await;
    cluster.stop_a_follower(&leader).await;
    let started = Instant::now();
    let write = leader.writer().stamp(
        vec![Statement::new("INSERT INTO t VALUES(2, 0)")],
        RequestKind::Execute,
        true,
    );
    let result = leader.writer().write(write, SECOND).await;
    assert!(matches!(result, Err(Error::ApplyTimeout)), "{result:?}");
    assert!(started.elapsed() < 2 * SECOND, "{:?}", started.elapsed());
}

/// Forms a cluster with a read replica `ar` and reap timeouts, whose leader executes a write for the next `duration`.
async fn form_cluster_with_replica_and_slow_write(duration: Duration) -> Cluster {
    let mut cluster = form_cluster(|config| {
        config.reap_timeouts.replica = 4 * SECOND;
        config.reap_timeouts.voter = 8 * SECOND;
    })
    .await;
    let dir = tempfile::tempdir().unwrap();
    let replica = open_with_runner(Runner::Inline, config(dir.path(), "ar", false), &cluster.network);
    let replica = replica.await.unwrap();
    cluster.nodes[0]
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .unwrap();
    cluster.nodes.push(replica);
    cluster.dirs.push(dir);
    sleep(SECOND).await;
    *cluster.network.apply_delay.lock() = duration;
    start_large_write(&cluster.nodes[0]);
    sleep(SECOND / 10).await;
    *cluster.network.apply_delay.lock() = Duration::ZERO;
    cluster
}

fn member_names(node: &Node) -> Vec<String> {
    node.membership()
        .members()
        .into_iter()
        .map(|member| member.peer.name)
        .collect()
}

#[tokio::test(start_paused = true)]
async fn replica_that_returns_during_a_long_write_is_not_reaped() {
    let cluster = form_cluster_with_replica_and_slow_write(20 * SECOND).await;
    cluster.network.conditions.lock().partitioned = ["ar".to_owned()].into();
    sleep(8 * SECOND).await;
    cluster.network.conditions.lock().partitioned.clear();
    sleep(20 * SECOND).await;
    assert_eq!(member_names(&cluster.nodes[0]), ["a", "ar", "b", "c"]);
}

#[tokio::test(start_paused = true)]
async fn voter_is_reaped_while_a_replica_waits_for_a_long_write() {
    let cluster = form_cluster_with_replica_and_slow_write(20 * SECOND).await;
    cluster.network.conditions.lock().partitioned = ["ar", "c"].map(str::to_owned).into();
    sleep(12 * SECOND).await;
    assert_eq!(member_names(&cluster.nodes[0]), ["a", "ar", "b"]);
    sleep(15 * SECOND).await;
    assert_eq!(member_names(&cluster.nodes[0]), ["a", "b"]);
}

#[tokio::test(start_paused = true)]
async fn short_shutdown_hands_over_even_if_no_voter_is_up_to_date() {
    let cluster = form_cluster(|_| {}).await;
    sleep(SECOND).await;
    delay_apply(&cluster, &["b", "c"], 60 * SECOND);
    execute_ok(&cluster.nodes[0], &["INSERT INTO t VALUES(1, 0)"]).await;
    cluster.nodes[0].handover().hand_over_leadership(SECOND).await.unwrap();
    assert!(!cluster.nodes[0].is_leader(Leadership::Elected));
}

#[tokio::test(start_paused = true)]
async fn removed_leader_serves_until_a_voter_is_up_to_date_and_then_stops_raft() {
    let cluster = form_cluster(|config| config.stops_when_removed = true).await;
    sleep(SECOND).await;
    delay_apply(&cluster, &["b", "c"], 5 * SECOND);
    let removed = &cluster.nodes[0];
    execute_ok(removed, &["INSERT INTO t VALUES(1, 0)"]).await;
    let write = async {
        sleep(4 * SECOND).await;
        execute_ok(removed, &["INSERT INTO t VALUES(2, 0)"]).await.index
    };
    let (successor, index) = tokio::join!(cluster.remove_leader(removed), write);
    assert!(successor.applied() >= index);
    removed.membership().handle_own_removal().await;
    wait_until("Raft to stop", || removed.status().role == Role::Shutdown).await;
    assert!(successor.is_leader(Leadership::Current));
}

fn block_dials(cluster: &Cluster, dials: &[[&str; 2]]) {
    cluster.network.conditions.lock().blocked_dials = dials.iter().map(|names| names.map(String::from)).collect();
}

#[tokio::test(start_paused = true)]
async fn leader_that_accepts_no_connections_gives_way_until_it_is_reachable() {
    let cluster = form_cluster(|config| config.leader_priority = i64::from(config.name == "a")).await;
    block_dials(&cluster, &[["b", "a"], ["c", "a"]]);
    sleep(25 * SECOND).await;
    let new = cluster.leader().await;
    assert_ne!(new.peer().name, "a");
    execute_ok(&new, &["INSERT INTO t VALUES(1, 0)"]).await;

    // The new leader can reach the preferred voter again, but the third voter cannot.
    let term = new.status().term;
    let third = if new.peer().name == "b" { "c" } else { "b" };
    block_dials(&cluster, &[[third, "a"]]);
    sleep(100 * SECOND).await;
    assert_eq!(new.status().term, term);

    block_dials(&cluster, &[]);
    sleep(80 * SECOND).await;
    assert_eq!(leader_name(&cluster).await, "a");
}

#[tokio::test(start_paused = true)]
async fn leader_stays_unless_a_connected_quorum_persistently_cannot_reach_it() {
    let cluster = form_cluster(|_| {}).await;
    let term = cluster.nodes[0].status().term;
    for (dials, seconds) in [
        (&[["b", "a"], ["c", "a"]][..], 6),
        (&[["b", "a"]], 30),
        (&[["b", "a"], ["c", "a"], ["b", "c"]], 30),
    ] {
        block_dials(&cluster, dials);
        sleep(seconds * SECOND).await;
        block_dials(&cluster, &[]);
        sleep(15 * SECOND).await;
        assert_eq!(cluster.nodes[0].status().term, term, "{dials:?}");
    }
}
