//! Tests automatic backups, and restoring them into new nodes.

use std::path::{Path, PathBuf};

use fake_bucket::{Fault, TestBucket};
use futures_util::future::join_all;
use hyper::Method;
use launcher::{Addresses, TestResponse, TestServer};
use test_wait::{Wait, wait_until};

use crate::support::cluster::TestCluster;
use crate::support::server::{assert_same_content, run_quorlited, temp_data_dir};

/// Writes a backup configuration for `bucket`, and returns its path. `extra_fields` is inserted into the
/// configuration's JSON object.
pub fn write_backup_config(temp_dir: &tempfile::TempDir, bucket: &TestBucket, extra_fields: &str) -> PathBuf {
    let path = temp_dir.path().join("configuration.json");
    let text = format!(
        r#"{{"version": 1, "type": "s3", {extra_fields} "sub": {}}}"#,
        bucket.s3_sub_config("main.sqlite")
    );
    std::fs::write(&path, text).unwrap();
    path
}

#[tokio::test]
async fn new_leader_retries_an_interrupted_backup_which_can_then_be_restored() {
    let (temp_dir, _) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let path = write_backup_config(&temp_dir, &bucket, r#""interval": "50ms", "no_compress": true,"#);
    let args = ["-auto-backup", path.to_str().unwrap()];
    let mut cluster = TestCluster::form_with(&args).await;
    bucket.fail_uploads(Some(Fault::Hang), 1);
    let written = cluster.nodes[1]
        .post_text(
            "/db/execute",
            r#"["CREATE TABLE t AS SELECT randomblob(20000000) AS v"]"#,
        )
        .await;
    assert!(!written.contains("error"), "{written}");
    wait_until("the start of a backup", || bucket.uploads_started() == 1).await;
    let output = cluster.nodes[0].get("/status?key=auto_backups").await.json();
    assert!(
        output["uploaded_bytes"].is_u64() && output["last_index"] == "0",
        "{output}"
    );
    drop(cluster.nodes.remove(0));
    assert!(bucket.object("main.sqlite").is_none());
    bucket.fail_uploads(None, 0);
    // Backups run at a low priority, so the timeout applies to each step.
    wait_until("a retry", || bucket.uploads_started() > 1).await;
    let has_manifest = || bucket.object_names().iter().any(|name| name.contains("/backups/"));
    wait_until("a backup", has_manifest).await;
    wait_until("the export", || bucket.object("main.sqlite").is_some()).await;

    assert_same_content(&cluster.nodes).await;
    let content = cluster.nodes[0].get("/quorlite/hash").await.json()["hash"].clone();
    let (temp_dir, dir) = temp_data_dir();
    let path = write_backup_config(&temp_dir, &bucket, "");
    let args = ["-auto-restore", path.to_str().unwrap()];
    let node = TestServer::start(&dir, &args).await;
    assert_eq!(node.get("/quorlite/hash").await.json()["hash"], content);
    let metrics = node.get("/metrics").await;
    assert_eq!(metrics.metric("quorlite_auto_restore_attempts_total"), Some(1));

    // A node that already has data does not restore the backup again.
    assert!(
        node.post_text("/db/execute", r#"["CREATE TABLE u(v)"]"#)
            .await
            .contains("{}")
    );
    node.stop().await;
    let node = TestServer::start(&dir, &args).await;
    let count = node.post_text("/db/query", r#"["SELECT count(*) FROM u"]"#).await;
    assert!(count.contains("[[0]]"), "{count}");
}

#[tokio::test]
async fn auto_restore_survives_the_loss_of_the_first_leader() {
    let (temp_dir, dir) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let path = write_backup_config(&temp_dir, &bucket, r#""interval": "20ms", "no_compress": true,"#);
    let node = TestServer::start(&dir, &["-auto-backup", path.to_str().unwrap()]).await;
    node.post_text(
        "/db/execute",
        r#"["CREATE TABLE t AS SELECT randomblob(15000000) AS v"]"#,
    )
    .await;
    wait_until("a backup", || bucket.object("main.sqlite").is_some()).await;
    let content = node.get("/quorlite/hash").await.json()["hash"].clone();
    node.stop().await;

    let path = write_backup_config(&temp_dir, &bucket, "");
    let addresses = [Addresses::free(), Addresses::free(), Addresses::free()];
    let join = addresses.each_ref().map(|addresses| addresses.raft.as_str()).join(",");
    let args = [
        "-auto-restore",
        path.to_str().unwrap(),
        "-bootstrap-expect",
        "3",
        "-join",
        &join,
    ];
    let dirs = [temp_data_dir(), temp_data_dir(), temp_data_dir()];
    let launch =
        |(addresses, (_, dir)): (&Addresses, &(tempfile::TempDir, PathBuf))| TestServer::spawn(dir, addresses, &args);
    let mut nodes: Vec<TestServer> = addresses.iter().zip(&dirs).map(launch).collect();
    let leader = nodes[0]
        .wait_for("/status?key=store.leader", |response| {
            response.json()["addr"].as_str().is_some_and(|addr| !addr.is_empty())
        })
        .await;
    let leader = leader.json()["addr"].clone();
    nodes.retain(|node| leader != node.raft.as_str());
    assert_eq!(nodes.len(), 2);
    for node in &nodes {
        node.wait_for("/quorlite/hash", |response| {
            response.status == 200 && response.json()["hash"] == content
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_check_reports_bucket_errors_and_invalid_config_fails_startup() {
    let (temp_dir, dir) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let path = write_backup_config(&temp_dir, &bucket, r#""interval": "1m","#);
    let path = path.to_str().unwrap();
    let (code, out, _) = run_quorlited(&["backup", "check", path]);
    let line = format!(
        "ok: backups can be written to {}/nightly/main.sqlite, read and removed\n",
        bucket.url
    );
    assert_eq!((code, out), (Some(0), line));
    assert_eq!(bucket.object_names(), Vec::<String>::new());

    bucket.fail_uploads(Some(Fault::Status(403)), 0);
    let (code, _, error) = run_quorlited(&["backup", "check", path]);
    assert!(
        code == Some(1) && error.contains("access denied") && error.lines().count() == 1,
        "{error}"
    );

    write_backup_config(&temp_dir, &bucket, "");
    let (code, _, error) = run_quorlited(&["backup", "check", path]);
    assert!(code == Some(1) && error.contains("not found"), "{error}");
    for flag in ["-auto-backup", "-auto-restore"] {
        let (code, _, error) = run_quorlited(&[flag, path, dir.to_str().unwrap()]);
        assert!(code == Some(1) && error.contains("fatal: "), "{error}");
    }
    assert_eq!(run_quorlited(&["backup", "check"]).0, Some(2));
}

#[tokio::test]
async fn backup_skips_vacuum_when_disk_space_is_low() {
    let (temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let at = Addresses {
        http: node.http.clone(),
        raft: node.raft.clone(),
    };
    node.stop().await;
    let bucket = TestBucket::start().await;
    let path = write_backup_config(&temp_dir, &bucket, r#""interval": "50ms", "vacuum": true,"#);
    // Set `-disk-watermark`, the minimum free disk space, to 1.5 times the space that is actually free. The node then
    // rejects writes. The backup can still create files, because SQLite files stop growing only when the free space
    // falls below half of the watermark.
    let disk = rustix::fs::statvfs(&dir).unwrap();
    let watermark = (disk.f_bavail * disk.f_frsize / 2 * 3).to_string();
    let args = ["-auto-backup", path.to_str().unwrap(), "-disk-watermark", &watermark];
    let node = TestServer::spawn(&dir, &at, &args);
    node.wait_for_log("not enough disk space to vacuum the backup").await;
    wait_until("a backup", || bucket.object("main.sqlite").is_some()).await;
    let rejected = node.get("/db/backup?vacuum").await;
    assert!(rejected.body.contains("retry without `vacuum`"), "{}", rejected.body);
}

#[tokio::test]
async fn backup_with_auto_vacuum_is_rejected_if_its_copy_does_not_fit() {
    let (temp_dir, dir) = temp_data_dir();
    let file = temp_dir.path().join("app.sqlite");
    let setup = "PRAGMA auto_vacuum=INCREMENTAL; CREATE TABLE t(a)";
    rusqlite::Connection::open(&file).unwrap().execute_batch(setup).unwrap();
    let node = TestServer::start(&dir, &[]).await;
    let (status, body) = node.post_bytes("/db/load", std::fs::read(&file).unwrap().into()).await;
    assert!(status == 200 && !body.contains("error"), "{body}");
    let at = Addresses {
        http: node.http.clone(),
        raft: node.raft.clone(),
    };
    node.stop().await;

    let bucket = TestBucket::start().await;
    let path = write_backup_config(&temp_dir, &bucket, r#""interval": "50ms","#);
    // With this watermark, nothing fits, but SQLite could still create the copy.
    let disk = rustix::fs::statvfs(&dir).unwrap();
    let watermark = (disk.f_bavail * disk.f_frsize / 2 * 3).to_string();
    let args = ["-auto-backup", path.to_str().unwrap(), "-disk-watermark", &watermark];
    let node = TestServer::spawn(&dir, &at, &args);
    node.wait_for_log("a backup with auto_vacuum").await;
    for path in ["/db/backup", "/db/backup?vacuum"] {
        let rejected = node.get(path).await;
        for word in ["auto_vacuum", "--sql", "continuous"] {
            assert!(rejected.body.contains(word), "{path}: {}", rejected.body);
        }
    }
    assert!(node.get("/db/backup?fmt=sql").await.body.contains("CREATE TABLE t"));
    node.stop().await;

    let path = write_backup_config(&temp_dir, &bucket, r#""interval": "50ms", "continuous": true,"#);
    let args = ["-auto-backup", path.to_str().unwrap(), "-disk-watermark", &watermark];
    let _node = TestServer::spawn(&dir, &at, &args);
    wait_until("a backup", || bucket.object("main.sqlite").is_some()).await;
}

#[tokio::test]
async fn follower_is_ready_only_after_the_restore() {
    let (temp_dir, dir) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let path = write_backup_config(&temp_dir, &bucket, r#""interval": "20ms","#);
    let node = TestServer::start(&dir, &["-auto-backup", path.to_str().unwrap()]).await;
    node.post_text("/db/execute", r#"["CREATE TABLE t AS SELECT 250 AS a"]"#)
        .await;
    wait_until("a backup", || bucket.object("main.sqlite").is_some()).await;
    node.stop().await;

    // A node that joins a cluster defers its download. When it becomes the leader, the restore stays pending for as
    // long as the bucket fails.
    bucket.fail_reads(Some(500));
    let follower = TestServer::start(&temp_dir.path().join("follower"), &[]).await;
    let path = write_backup_config(&temp_dir, &bucket, "");
    let args = [
        "-auto-restore",
        path.to_str().unwrap(),
        "-bootstrap-expect=2",
        "-join",
        &follower.raft,
    ];
    // No restore is running yet, so this node is ready although the database is empty.
    let leader = TestServer::start(&temp_dir.path().join("leader"), &args).await;
    let transferred = follower.send(Method::POST, "/leader?wait", &[], "").await;
    assert_eq!(transferred.status, 200, "{}", transferred.body);
    for node in [&leader, &follower] {
        let is_restoring = |body: &str| body.ends_with("[+]store not ready");
        node.wait_for("/readyz", |response| is_restoring(&response.body)).await;
    }
    bucket.fail_reads(None);
    follower.wait_ready().await;
    let rows = follower.get("/db/query?level=none&q=SELECT+a+FROM+t").await.body;
    assert!(rows.contains("[[250]]"), "{rows}");
}

#[tokio::test]
async fn every_node_reports_the_latest_backup_and_whether_the_next_is_overdue() {
    let (temp_dir, _) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let path = write_backup_config(&temp_dir, &bucket, r#""interval": "50ms","#);
    let cluster = TestCluster::form_with(&["-auto-backup", path.to_str().unwrap()]).await;
    cluster.nodes[0]
        .post_text("/db/execute", r#"["CREATE TABLE t(v)"]"#)
        .await;
    for node in &cluster.nodes {
        node.wait_for("/status?key=auto_backups", |response| {
            response.json()["last_index"] != "0" && response.json()["overdue"].is_null()
        })
        .await;
    }
    bucket.fail_uploads(Some(Fault::Status(403)), 0);
    cluster.nodes[0]
        .post_text("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#)
        .await;
    for node in &cluster.nodes {
        node.wait_for("/metrics", |response| {
            response.body.contains("\nquorlite_auto_backup_overdue 1")
        })
        .await;
    }
}

/// Forms a cluster with one row that only a shutdown or an election will archive. Also returns its configuration file.
async fn form_cluster_with_unarchived_row(temp_dir: &tempfile::TempDir, bucket: &TestBucket) -> (TestCluster, PathBuf) {
    let path = write_backup_config(
        temp_dir,
        bucket,
        r#""interval": "24h", "continuous": true, "delay": "1h","#,
    );
    let cluster = TestCluster::form_with(&["-auto-backup", path.to_str().unwrap()]).await;
    let node = &cluster.nodes[0];
    node.post_text("/db/execute", r#"["CREATE TABLE t(v)"]"#).await;
    // A new leader archives without the delay.
    node.post("/leader?wait", "").await;
    node.wait_for("/status?key=auto_backups", |response| {
        response.json()["archive"]["recoverable_until"].is_string()
    })
    .await;
    node.post_text("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
    (cluster, path)
}

/// Takes the leader out of `cluster`, without stopping it.
async fn take_leader(cluster: &mut TestCluster) -> TestServer {
    let nodes = &mut cluster.nodes;
    let find = |leader: &TestResponse| {
        nodes
            .iter()
            .position(|node| leader.json()["addr"] == node.raft.as_str())
    };
    let leader = nodes[0]
        .wait_for("/status?key=store.leader", |leader| find(leader).is_some())
        .await;
    let position = find(&leader).unwrap();
    nodes.remove(position)
}

async fn assert_restored_row_count(config: &Path, count: usize) {
    let (_temp_dir, dir) = temp_data_dir();
    let (code, _, error) = run_quorlited(&["restore", "--from", config.to_str().unwrap(), dir.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{error}");
    let node = TestServer::start(&dir, &[]).await;
    let rows = node.post_text("/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert!(rows.contains(&format!("[[{count}]]")), "{rows}");
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_all_nodes_together_archives_every_write() {
    let (temp_dir, _) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let (mut cluster, config) = form_cluster_with_unarchived_row(&temp_dir, &bucket).await;
    join_all(cluster.nodes.drain(..).map(TestServer::stop)).await;
    assert_restored_row_count(&config, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_one_leader_after_another_archives_every_write() {
    let (temp_dir, _) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let (mut cluster, config) = form_cluster_with_unarchived_row(&temp_dir, &bucket).await;
    take_leader(&mut cluster).await.stop().await;
    let second = take_leader(&mut cluster).await;
    second.post_text("/db/execute", r#"["INSERT INTO t VALUES(2)"]"#).await;
    second.stop().await;
    cluster.nodes.remove(0).stop().await;
    assert_restored_row_count(&config, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_that_cannot_archive_hands_over_and_warns_at_exit() {
    let (temp_dir, _) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let (mut cluster, _) = form_cluster_with_unarchived_row(&temp_dir, &bucket).await;
    bucket.allow_only("nothing");
    let mut leader = take_leader(&mut cluster).await;
    leader.send_signal("TERM");
    assert!(leader.wait_for_exit().await.success());
    let log = leader.log();
    let (_, after_handover) = log.split_once("transferring leadership").unwrap();
    assert!(after_handover.contains(backup::UNARCHIVED_WRITES_WARNING), "{log}");
}

/// The successor has no `-auto-backup`, so it uploads as little as a successor that is stopping.
#[tokio::test(flavor = "multi_thread")]
async fn former_leader_archives_the_rest_of_its_term() {
    let (temp_dir, dir) = temp_data_dir();
    let bucket = TestBucket::start().await;
    let config = write_backup_config(
        &temp_dir,
        &bucket,
        r#""interval": "24h", "continuous": true, "delay": "1h","#,
    );
    let node = TestServer::start(&dir, &["-node-id=n1"]).await;
    node.post_text("/db/execute", r#"["CREATE TABLE t(v)"]"#).await;
    node.stop().await;
    let node = TestServer::start(&dir, &["-node-id=n1", "-auto-backup", config.to_str().unwrap()]).await;
    node.wait_for("/status?key=auto_backups", |response| {
        response.json()["archive"]["recoverable_until"].is_string()
    })
    .await;
    let (_successor_temp_dir, successor_dir) = temp_data_dir();
    let _successor = TestServer::start(&successor_dir, &["-join", &node.raft]).await;
    let count_segments = || {
        bucket
            .object_names()
            .iter()
            .filter(|name| name.contains("/log/"))
            .count()
    };
    let count_before = count_segments();
    node.post_text("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
    let wait = Wait::start();
    while node.post("/leader?wait", "").await.status != 200 {
        wait.pause("the leadership transfer").await;
    }
    wait_until("the last segment", || count_segments() > count_before).await;
    assert_restored_row_count(&config, 1).await;
}
