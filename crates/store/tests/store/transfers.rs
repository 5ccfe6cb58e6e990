//! Tests database transfers over slow links, and backups for slow clients.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use std::time::Duration;

use sqlite::{JournalMode, QueryCancelToken};
use store::Node;
use store::config::Config;
use store::environment::Runner;
use store::jobs::{JobKind, JobPhase, JobStatus};
use store::member::MemberKind;
use store::node::backup::BackupKind;
use tempfile::TempDir;
use tokio::time::sleep;

use crate::page_checksums::{database_path, flip_text};
use crate::support::{
    Cluster, TIMEOUT, config, execute_ok, installed_snapshots, list_problems, open_with_runner, wait_for,
};

/// Makes a transfer of the test database, which has 16 chunks, take about half a minute.
const CHUNK_TIME: Duration = Duration::from_secs(2);

const SMALL_WRITE: &str = "REPLACE INTO w VALUES(1, random())";

/// Forms a single-node cluster with a database of 3 MB and a purged log.
async fn form_leader(runner: Runner, change: impl Fn(&mut Config)) -> (Cluster, Node) {
    let cluster = Cluster::form_with_runner(runner, &["a"], |config| {
        config.snapshot_entries = 8;
        config.catch_up_bytes_max = 0;
        config.snapshot_wal_bytes = 64 * 1024;
        config.log.segment_bytes = 64 * 1024;
        change(config);
    });
    let cluster = cluster.await;
    let leader = cluster.leader().await;
    let rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<100) \
                INSERT INTO t SELECT randomblob(3000) FROM n";
    execute_ok(
        &leader,
        &["CREATE TABLE t(v)", "CREATE TABLE w(id INTEGER PRIMARY KEY, v)"],
    )
    .await;
    for _ in 0..8 {
        execute_ok(&leader, &[rows]).await;
    }
    execute_ok(&leader, &[SMALL_WRITE]).await;
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    cluster.network.conditions.lock().large_frame_time = CHUNK_TIME;
    (cluster, leader)
}

async fn open_replica(cluster: &Cluster, dir: &TempDir, name: &str) -> Node {
    let opened = open_with_runner(Runner::Inline, config(dir.path(), name, false), &cluster.network);
    opened.await.expect("a replica")
}

async fn add_replica(cluster: &Cluster, leader: &Node, name: &str) -> (Node, TempDir) {
    let dir = tempfile::tempdir().expect("a directory");
    let replica = open_replica(cluster, &dir, name).await;
    leader
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .expect("added");
    (replica, dir)
}

async fn stop(cluster: &Cluster, node: &Node) {
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
}

/// Waits until `replica` has received a third of the database, and returns its job.
async fn wait_for_partial_copy(replica: &Node) -> JobStatus {
    let is_partial = |job: &JobStatus| job.phase == JobPhase::Copying && job.done_bytes > job.total_bytes / 3;
    wait_for("a partial copy", || replica.status().jobs.into_iter().find(is_partial)).await
}

async fn assert_catches_up(cluster: &Cluster, leader: &Node, replica: &Node) {
    let index = execute_ok(leader, &[SMALL_WRITE]).await.index;
    wait_for("an installed database", || {
        (installed_snapshots(replica) > 0).then_some(())
    })
    .await;
    cluster.network.conditions.lock().large_frame_time = Duration::ZERO;
    replica.wait_applied(index, TIMEOUT).await.expect("caught up");
    let hashes = [
        leader.integrity().content_hash().await,
        replica.integrity().content_hash().await,
    ];
    let [expected, actual] = hashes.map(|hash| hash.expect("hashable").hash);
    assert_eq!(actual, expected);
}

/// Executes `sql` `count` times, with `pause` in between.
async fn write_steadily(leader: &Node, sql: &str, count: usize, pause: Duration) {
    for _ in 0..count {
        execute_ok(leader, &[sql]).await;
        sleep(pause).await;
    }
}

fn sent_bytes(leader: &Node) -> u64 {
    leader
        .metrics()
        .value("quorlite_transfer_sent_bytes_total", &[])
        .expect("a registered counter")
}

fn resumed_transfers(replica: &Node) -> u64 {
    replica
        .metrics()
        .value("quorlite_transfers_resumed_total", &[])
        .expect("a registered counter")
}

async fn wait_until_released(leader: &Node) {
    let is_released = || {
        let status = leader.status();
        let used_bytes = leader.storage().measure_disk_budget().used_bytes;
        used_bytes == 0 && status.applied.index - status.purged < 30 && status.jobs.is_empty()
    };
    wait_for("a purged log", || is_released().then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn one_transfer_suffices_however_many_entries_are_written() {
    let (cluster, leader) = form_leader(Runner::Inline, |config| config.compresses_databases = true).await;
    let (replica, _dir) = add_replica(&cluster, &leader, "r").await;
    let job = wait_for_partial_copy(&replica).await;
    assert_eq!((job.kind, job.peer.as_deref()), (JobKind::ReceiveDatabase, Some("a")));
    let left = job.time_left.expect("an estimate");
    assert!(left > CHUNK_TIME * 4 && left < CHUNK_TIME * 30, "{left:?}");
    write_steadily(&leader, SMALL_WRITE, 600, Duration::from_millis(10)).await;
    assert_eq!(installed_snapshots(&replica), 0, "the transfer is still running");
    assert_catches_up(&cluster, &leader, &replica).await;
    assert_eq!(
        (sent_bytes(&leader), installed_snapshots(&replica)),
        (job.total_bytes, 1)
    );
    wait_until_released(&leader).await;
}

#[tokio::test(start_paused = true)]
async fn sole_voter_verifies_its_wal_when_a_transfer_stops_delaying_the_purge() {
    let (cluster, leader) = form_leader(Runner::Inline, |config| config.snapshot_wal_bytes = 64 << 20).await;
    let (replica, _dir) = add_replica(&cluster, &leader, "r").await;
    wait_for_partial_copy(&replica).await;
    // This purges every entry that the transfer does not need.
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    let index = execute_ok(&leader, &["INSERT INTO t VALUES('value-200')"]).await.index;
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    let wal_path = database_path(cluster.dirs[0].path()).with_extension("sqlite-wal");
    flip_text(&wal_path, "value-200");

    // Writes wait for each verification, so a request that cannot purge anything must not start one.
    execute_ok(&leader, &[SMALL_WRITE]).await;
    leader.snapshots().take(Some(0)).await.expect("no verification");

    let is_corrupt = || leader.snapshots().check_can_purge().is_err();
    wait_for("the verification", || is_corrupt().then_some(())).await;
    assert_eq!(installed_snapshots(&replica), 1);
    assert!(leader.status().purged < index);
}

#[tokio::test(start_paused = true)]
async fn sole_voter_verifies_its_wal_once_for_a_purge_that_advances_in_steps() {
    let (cluster, leader) = form_leader(Runner::Inline, |config| config.snapshot_wal_bytes = 64 << 20).await;
    let (replica, _dir) = add_replica(&cluster, &leader, "r").await;
    wait_for_partial_copy(&replica).await;
    let purged = leader.status().purged;
    let index = execute_ok(&leader, &["INSERT INTO t VALUES('value-200')"]).await.index;
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("the first step", || (leader.status().purged > purged).then_some(())).await;
    assert!(leader.status().purged < index);

    // A second verification would find this frame, and stop the purge.
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    execute_ok(&leader, &["INSERT INTO t VALUES('value-300')"]).await;
    let wal_path = database_path(cluster.dirs[0].path()).with_extension("sqlite-wal");
    flip_text(&wal_path, "value-300");
    wait_for("the last step", || (leader.status().purged == index).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn transfer_resumes_after_the_receiver_restarts() {
    let (cluster, leader) = form_leader(Runner::Inline, |_| {}).await;
    let (replica, dir) = add_replica(&cluster, &leader, "r").await;
    let job = wait_for_partial_copy(&replica).await;
    stop(&cluster, &replica).await;
    let sent_before = sent_bytes(&leader);
    // These writes make the leader spill its copy, and change the pages that the replica is missing.
    write_steadily(&leader, "UPDATE t SET v = randomblob(3000)", 3, Duration::from_secs(1)).await;
    write_steadily(&leader, SMALL_WRITE, 50, Duration::from_secs(1)).await;
    let used_bytes = leader.storage().measure_disk_budget().used_bytes;
    assert!(
        (job.total_bytes..2 * job.total_bytes).contains(&used_bytes),
        "{used_bytes}"
    );

    let replica = open_replica(&cluster, &dir, "r").await;
    assert_catches_up(&cluster, &leader, &replica).await;
    assert_eq!((resumed_transfers(&replica), installed_snapshots(&replica)), (1, 1));
    assert!(sent_bytes(&leader) - sent_before <= job.total_bytes - job.done_bytes);
    wait_until_released(&leader).await;
}

#[tokio::test(start_paused = true)]
async fn transfer_starts_again_if_the_copy_is_gone() {
    let (mut cluster, leader) = form_leader(Runner::Inline, |_| {}).await;
    let (replica, dir) = add_replica(&cluster, &leader, "r").await;
    wait_for_partial_copy(&replica).await;
    execute_ok(&leader, &["UPDATE t SET v = randomblob(3000)"]).await;
    let config = cluster.stop(&leader).await;
    let leader = open_with_runner(Runner::Inline, config, &cluster.network).await;
    cluster.nodes.push(leader.expect("restarted"));
    assert_catches_up(&cluster, &cluster.leader().await, &replica).await;
    assert_eq!(resumed_transfers(&replica), 0);
    let names = std::fs::read_dir(dir.path().join("db")).expect("a directory").flatten();
    let mut names = names.map(|entry| entry.file_name());
    assert!(!names.any(|name| name.to_string_lossy().starts_with("incoming-")));
}

#[tokio::test(start_paused = true)]
async fn replicas_that_join_at_different_times_share_one_copy() {
    let (cluster, leader) = form_leader(Runner::Inline, |_| {}).await;
    let first = add_replica(&cluster, &leader, "r1").await;
    let job = wait_for_partial_copy(&first.0).await;
    write_steadily(&leader, SMALL_WRITE, 50, Duration::from_millis(20)).await;
    let second = add_replica(&cluster, &leader, "r2").await;
    let third = add_replica(&cluster, &leader, "r3").await;
    write_steadily(&leader, "UPDATE t SET v = randomblob(3000)", 3, Duration::from_secs(1)).await;
    let status = leader.status();
    assert_eq!(status.jobs.len(), 3);
    let used_bytes = leader.storage().measure_disk_budget().used_bytes;
    assert!(
        (job.total_bytes..2 * job.total_bytes).contains(&used_bytes),
        "{used_bytes}"
    );
    for (replica, _) in [&first, &second, &third] {
        assert_catches_up(&cluster, &leader, replica).await;
    }
    assert_eq!(sent_bytes(&leader), 3 * job.total_bytes);
    wait_until_released(&leader).await;
}

#[tokio::test(start_paused = true)]
async fn transfer_that_exceeds_the_budget_is_reported_and_starts_again() {
    const BUDGET_BYTES: u64 = 1 << 20;
    let (cluster, leader) = form_leader(Runner::Inline, |config| config.disk_budget = BUDGET_BYTES).await;
    let (replica, _dir) = add_replica(&cluster, &leader, "r").await;
    wait_for_partial_copy(&replica).await;
    let has_problem = || list_problems(&leader).contains(&"a: disk_budget_exceeded".to_owned());
    assert!(!has_problem());
    let mut wal = leader.status().database.into_os_string();
    wal.push("-wal");
    for _ in 0..50 {
        write_steadily(
            &leader,
            "REPLACE INTO w VALUES(2, randomblob(100000))",
            1,
            Duration::from_millis(200),
        )
        .await;
        let wal_bytes = std::fs::metadata(&wal).expect("a WAL").len();
        assert!(wal_bytes < 3 * BUDGET_BYTES, "{wal_bytes}");
    }
    assert!(has_problem());
    assert_catches_up(&cluster, &leader, &replica).await;
}

/// Takes a backup whose client executes `writes` after the first chunk.
async fn back_up_during_writes(node: &Node, kind: BackupKind, writes: usize) -> Result<Vec<u8>, sqlite::Error> {
    let node = node.clone();
    let runtime = tokio::runtime::Handle::current();
    let backup = tokio::task::spawn_blocking(move || {
        let mut bytes = Vec::new();
        let cancel = QueryCancelToken::new();
        let result = node.backups().backup(&kind, &cancel, &mut |chunk| {
            if bytes.is_empty() {
                assert_eq!(node.status().jobs.len(), 1);
                let sql = "UPDATE t SET v = randomblob(3000)";
                runtime.block_on(write_steadily(&node, sql, writes, Duration::ZERO));
                let is_enforced =
                    || Some(node.storage().measure_disk_budget()).filter(|it| it.used_bytes <= it.limit_bytes);
                runtime.block_on(wait_for("an enforced budget", is_enforced));
            }
            bytes.extend_from_slice(chunk.as_ref());
            ControlFlow::Continue(())
        });
        result.map(|()| bytes)
    });
    backup.await.expect("no panic")
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_is_unaffected_by_spilling() {
    // The smaller budget fits the file, but only a part of the dump, which is twice as large as its data.
    for budget_bytes in [0, 14 << 20] {
        let (_cluster, leader) = form_leader(Runner::Threads, |config| config.disk_budget = budget_bytes).await;
        for kind in [BackupKind::Sql(Vec::new()), BackupKind::File(JournalMode::Wal)] {
            let expected = back_up_during_writes(&leader, kind.clone(), 0).await.expect("a backup");
            let spilled = back_up_during_writes(&leader, kind.clone(), 2).await.expect("a backup");
            assert!(spilled == expected, "{kind:?} with a budget of {budget_bytes}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_that_exceeds_the_budget_fails() {
    let (_cluster, leader) = form_leader(Runner::Threads, |config| config.disk_budget = 1 << 20).await;
    let result = back_up_during_writes(&leader, BackupKind::File(JournalMode::Wal), 2).await;
    let error = result.map(drop).expect_err("over budget").to_string();
    assert!(error.contains("disk budget"), "{error}");
}
