//! Tests databases that are unreadable, incomplete or modified by another program. The node resyncs if a peer has the
//! data, and otherwise fails to start with recovery instructions.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use protocol::request::ReadLevel;
use store::config::Config;
use store::environment::Runner;
use store::error::DataDirError;
use store::member::MemberKind;
use store::{Error, Node};

use crate::load::boot_from_file;
use crate::page_checksums::FailingCheckpoints;
use crate::support::{Cluster, TIMEOUT, config, execute_ok, open, query, reopen, reopen_with_runner, wait_for};

/// Returns the path of the database file in a data directory.
fn database_path(dir: &Path) -> PathBuf {
    let (current, _) = sqlite::GenerationStore::inspect(dir).unwrap();
    current.unwrap().database()
}

/// Overwrites the database with garbage.
fn corrupt_database_file(dir: &Path) {
    let path = database_path(dir);
    for file in std::fs::read_dir(path.parent().unwrap()).unwrap() {
        std::fs::remove_file(file.unwrap().path()).unwrap();
    }
    std::fs::write(&path, vec![0x5a; 8192]).unwrap();
}

fn configure_frequent_consistency_checks(config: &mut Config) {
    config.compare_interval = Duration::from_millis(50);
}

/// Forms a three-node cluster with purged logs, and stops one follower without a checkpoint.
async fn form_cluster_with_stopped_follower() -> (Cluster, Config) {
    let mut cluster = Cluster::form_with(&["a", "b", "c"], configure_frequent_consistency_checks).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(last).await;
    for node in &cluster.nodes {
        node.snapshots().take(Some(0)).await.unwrap();
        wait_for("a purge", || (node.status().purged > 0).then_some(())).await;
    }
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await.index;
    cluster.assert_converged(last).await;
    let _failing = FailingCheckpoints::install(&cluster.nodes);
    let mut stopped = cluster.stop_a_follower(&leader).await;
    configure_frequent_consistency_checks(&mut stopped);
    (cluster, stopped)
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_database_is_preserved_and_node_resyncs() {
    let (mut cluster, stopped) = form_cluster_with_stopped_follower().await;
    corrupt_database_file(&stopped.dir);
    let leader = cluster.leader().await;
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(3)"]).await.index;
    let node = reopen(stopped.clone(), &cluster.network).await;
    let reason = node.status().health.last_quarantine;
    assert!(
        reason.contains("was unusable") && reason.contains("corrupt-1"),
        "{reason}"
    );
    assert!(stopped.dir.join("db/corrupt-1/db.sqlite").is_file());
    wait_for("resync", || (node.status().health.resyncs == 1).then_some(())).await;
    cluster.nodes.push(node.clone());
    cluster.assert_converged(last).await;
    let count = query(&node, "SELECT count(*) FROM t", ReadLevel::None).await;
    assert_eq!(count.expect("served"), ["3"]);
    // The resynced node is a regular voter again.
    assert_eq!(node.membership().members().len(), 3);
    leader
        .handover()
        .transfer_leadership(Some(&stopped.name), TIMEOUT)
        .await
        .ok();
    let last = execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(4)"])
        .await
        .index;
    cluster.assert_converged(last).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn placeholder_database_is_never_served() {
    let (cluster, stopped) = form_cluster_with_stopped_follower().await;
    corrupt_database_file(&stopped.dir);
    for node in &cluster.nodes {
        cluster.network.unregister(&node.peer().address);
    }
    let node = reopen(stopped.clone(), &cluster.network).await;
    assert!(node.integrity().check_quarantine().is_err());
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
    drop(node);
    // Simulate an operator deleting the quarantine marker file, or the disk losing it.
    std::fs::remove_file(stopped.dir.join("quarantine")).unwrap();
    let node = reopen(stopped, &cluster.network).await;
    assert!(node.integrity().check_quarantine().is_err());
    for other in &cluster.nodes {
        cluster.network.register(other);
    }
    wait_for("resync", || (node.status().health.resyncs == 1).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn startup_fails_if_database_and_recovery_hints_are_lost() {
    let (cluster, stopped) = form_cluster_with_stopped_follower().await;
    corrupt_database_file(&stopped.dir);
    std::fs::remove_file(stopped.dir.join("recall")).unwrap();
    let rejected = open(stopped.clone(), &cluster.network).await.err();
    let Some(Error::DataDir(DataDirError::Invalid { path, what })) = rejected else {
        panic!("{rejected:?}");
    };
    assert_eq!(path, database_path(&stopped.dir));
    assert!(what.contains("to a safe place and rejoin the node"), "{what}");
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_with_corrupt_database_fails_with_hint() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    assert!(
        node.integrity().request_resync().await.is_err(),
        "there is no peer to resync from"
    );
    execute_ok(&node, &["CREATE TABLE t(id)"]).await;
    node.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purge", || (node.status().purged > 0).then_some(())).await;
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
    let dir = cluster.dirs[0].path();
    corrupt_database_file(dir);
    let rejected = open(config(dir, "a", true), &cluster.network).await.err();
    let message = rejected.map(|error| error.to_string()).unwrap_or_default();
    assert!(
        message.contains("db.sqlite") && message.contains("load a backup"),
        "{message}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_database_is_rebuilt_from_an_unpurged_log() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id, r)", "INSERT INTO t VALUES(1, random())"]).await;
    let before = node.integrity().content_hash().await.expect("hashable").hash;
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
    let dir = cluster.dirs[0].path();
    corrupt_database_file(dir);
    let node = reopen(config(dir, "a", true), &cluster.network).await;
    node.wait_ready(TIMEOUT).await.expect("ready");
    assert_eq!(node.integrity().content_hash().await.expect("hashable").hash, before);
    assert!(dir.join("db/corrupt-1/db.sqlite").is_file());
}

/// Makes the node checkpoint after only a few pages, and run consistency checks often.
fn configure_frequent_checkpoints(config: &mut Config) {
    configure_frequent_consistency_checks(config);
    config.snapshot_wal_bytes = 40_000;
}

/// Inserts rows until the database in `dir` is checkpointed. Returns the log index of the last insert and the row
/// count.
async fn insert_until_checkpoint(node: &Node, dir: &Path) -> (u64, usize) {
    let floor = database_path(dir).with_file_name("db.floor");
    let insert = "INSERT INTO t VALUES(zeroblob(3000))";
    execute_ok(node, &[insert]).await;
    let before = std::fs::read(&floor).ok();
    for count in 2.. {
        let last = execute_ok(node, &[insert]).await.index;
        if std::fs::read(&floor).ok() != before {
            return (last, count);
        }
    }
    unreachable!("a checkpoint comes first")
}

/// Opens a stopped node's database, runs `sql` and closes it, like the `sqlite3` shell.
fn run_sql_outside_node(dir: &Path, sql: &str) {
    let path = database_path(dir);
    let connection = rusqlite::Connection::open(&path).unwrap();
    let rows: i64 = connection
        .query_row("SELECT count(*) FROM t", [], |row| row.get(0))
        .unwrap();
    assert!(rows > 0);
    connection.execute_batch(sql).unwrap();
    connection.close().unwrap();
    assert!(
        !path.with_file_name("db.sqlite-wal").exists(),
        "the WAL was checkpointed and removed"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_starts_after_another_program_opened_its_database() {
    let cluster = Cluster::form_with(&["a"], configure_frequent_checkpoints).await;
    let node = cluster.leader().await;
    let dir = cluster.dirs[0].path();
    execute_ok(&node, &["CREATE TABLE t(id)"]).await;
    let (_, count) = insert_until_checkpoint(&node, dir).await;
    node.snapshots().take(Some(0)).await.unwrap();
    wait_for("a purge", || (node.status().purged > 0).then_some(())).await;
    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
    run_sql_outside_node(dir, "");
    for _ in 0..2 {
        let node = reopen(config(dir, "a", true), &cluster.network).await;
        node.wait_ready(TIMEOUT).await.expect("ready");
        let found = query(&node, "SELECT count(*) FROM t", ReadLevel::Weak).await;
        assert_eq!(found.expect("served"), [count.to_string()]);
        cluster.network.unregister(&node.peer().address);
        node.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn external_write_is_detected_and_node_resyncs() {
    for (sql, resyncs) in [("", 0), ("INSERT INTO t VALUES('elsewhere')", 1)] {
        let names = ["a", "b", "c"];
        let mut cluster = Cluster::form_with_runner(Runner::Inline, &names, configure_frequent_checkpoints).await;
        let leader = cluster.leader().await;
        execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
        let position = cluster
            .nodes
            .iter()
            .position(|node| node.peer() != leader.peer())
            .unwrap();
        insert_until_checkpoint(&leader, cluster.dirs[position].path()).await;
        // Without a row in the WAL, the other program's checkpoint changes no page, and nothing has to be verified.
        let last = execute_ok(&leader, &["INSERT INTO t VALUES('only in the WAL')"]).await;
        cluster.assert_converged(last.index).await;
        let failing = FailingCheckpoints::install(&cluster.nodes);
        let mut stopped = cluster.stop_a_follower(&leader).await;
        drop(failing);
        configure_frequent_checkpoints(&mut stopped);
        run_sql_outside_node(&stopped.dir, sql);
        let node = reopen_with_runner(Runner::Inline, stopped, &cluster.network).await;
        assert!(node.status().health.checksums.is_unconfirmed, "{sql}");
        wait_for("a confirmation or a resync", || {
            (!node.status().health.checksums.is_unconfirmed).then_some(())
        })
        .await;
        cluster.nodes.push(node.clone());
        let leader = cluster.leader().await;
        let last = execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await.index;
        cluster.assert_converged(last).await;
        assert_eq!(node.status().health.resyncs, resyncs, "{sql}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn node_resyncs_after_losing_its_wal() {
    let (mut cluster, stopped) = form_cluster_with_stopped_follower().await;
    let path = database_path(&stopped.dir);
    for suffix in ["-wal", "-shm"] {
        std::fs::remove_file(path.with_file_name(format!("db.sqlite{suffix}"))).unwrap();
    }
    let node = reopen(stopped, &cluster.network).await;
    let reason = node.status().health.last_quarantine;
    assert!(reason.contains("a log that starts after entry"), "{reason}");
    wait_for("resync", || (node.status().health.resyncs == 1).then_some(())).await;
    cluster.nodes.push(node);
    let last = execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(3)"])
        .await
        .index;
    cluster.assert_converged(last).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn database_without_its_wal_can_be_booted_on_a_new_node() {
    let cluster = Cluster::form_with(&["a"], configure_frequent_checkpoints).await;
    let node = cluster.leader().await;
    let dir = cluster.dirs[0].path();
    execute_ok(&node, &["CREATE TABLE t(id)"]).await;
    insert_until_checkpoint(&node, dir).await;
    // After the Raft log is purged, the only copy of this row is in SQLite's WAL.
    let last = execute_ok(&node, &["INSERT INTO t VALUES(1)"]).await.index;
    node.snapshots().take(Some(0)).await.unwrap();
    wait_for("a purge", || (node.status().purged >= last).then_some(())).await;
    cluster.network.unregister(&node.peer().address);
    let failing = FailingCheckpoints::install(&cluster.nodes);
    node.shutdown().await;
    drop(failing);
    let path = database_path(dir);
    for suffix in ["-wal", "-shm"] {
        std::fs::remove_file(path.with_file_name(format!("db.sqlite{suffix}"))).unwrap();
    }
    for _ in 0..2 {
        let rejected = open(config(dir, "a", true), &cluster.network).await.err();
        let message = rejected.map(|error| error.to_string()).unwrap_or_default();
        let command = format!("`quorlite restore file {}`", path.display());
        assert!(message.contains(&command), "{message}");
    }
    let fresh = Cluster::form(&["b"]).await;
    let node = fresh.leader().await;
    boot_from_file(&node, &std::fs::read(&path).unwrap()).await;
    let found = query(&node, "SELECT count(*) > 0 FROM t", ReadLevel::Weak).await;
    assert_eq!(found.expect("served"), ["1"]);
}

/// If a single node is interrupted during `/boot`, its log is not purged. The log then looks complete, but cannot
/// rebuild the database, because the file that the boot entry refers to is gone.
#[tokio::test(flavor = "multi_thread")]
async fn node_resyncs_if_log_cannot_rebuild_the_database() {
    // The test stops the leader, so it needs the default election timeout.
    let mut cluster = Cluster::form_with_runner(Runner::Threads, &["a"], configure_frequent_consistency_checks).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE before(id)"]).await;
    let other = tempfile::tempdir().unwrap();
    let path = other.path().join("other.sqlite");
    let connection = rusqlite::Connection::open(&path).unwrap();
    connection.execute_batch("CREATE TABLE t(id)").unwrap();
    connection.close().unwrap();
    // Make the `/boot` import time out, so that it never purges the log.
    cluster.network.stall.set_stalled(true);
    let unknown = loop {
        let mut boot = node.loader().begin_boot().unwrap();
        boot.upload.write(&std::fs::read(&path).unwrap()).unwrap();
        match node.loader().boot(boot, Duration::from_millis(100)).await {
            // On a busy machine, the request can time out before its entry is proposed.
            Err(Error::EnqueueTimeout) => {}
            result => break result,
        }
    };
    assert!(matches!(unknown, Err(Error::ApplyTimeout)), "{unknown:?}");
    cluster.network.stall.set_stalled(false);
    wait_for("a boot", || {
        database_path(cluster.dirs[0].path())
            .ends_with("2/db.sqlite")
            .then_some(())
    })
    .await;
    for name in ["b", "c"] {
        let dir = tempfile::tempdir().unwrap();
        let mut config = config(dir.path(), name, true);
        configure_frequent_consistency_checks(&mut config);
        let joiner = open(config, &cluster.network).await.unwrap();
        node.membership()
            .add_member(joiner.peer().clone(), MemberKind::Voter)
            .await
            .unwrap();
        cluster.nodes.push(joiner);
        cluster.dirs.push(dir);
    }
    wait_for("three voters", || {
        let members = node.membership().members();
        (members.len() == 3 && members.iter().all(|member| !member.catching_up)).then_some(())
    })
    .await;
    let last = execute_ok(&node, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(last).await;
    assert_eq!(node.status().purged, 0);

    let mut stopped = cluster.stop(&node).await;
    configure_frequent_consistency_checks(&mut stopped);
    drop(node);
    corrupt_database_file(&stopped.dir);
    let node = reopen(stopped, &cluster.network).await;
    cluster.nodes.push(node.clone());
    wait_for("resync", || (node.status().health.resyncs == 1).then_some(())).await;
    let last = execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(2)"])
        .await
        .index;
    cluster.assert_converged(last).await;
}
