//! Tests automatic restore under failures. The backup must never be lost, and a partial restore must never be mistaken
//! for a complete one.

use std::path::{Path, PathBuf};

use fake_bucket::{Object, TestBucket};
use hyper::Method;
use launcher::{Addresses, TestServer};
use serde_json::Value;
use test_wait::wait_until;

use crate::auto_backup::write_backup_config;
use crate::support::server::temp_data_dir;

/// The backup's object name.
const BACKUP_NAME: &str = "main.sqlite";

/// The SQLite page size of the backed-up databases.
const PAGE_BYTES: usize = 4096;

/// A bucket that contains a valid backup.
struct StoredBackup {
    bucket: TestBucket,
    /// The backup's content hash.
    content: Value,
}

impl StoredBackup {
    /// Runs a server to create a backup of at least `bytes` bytes.
    async fn new(bytes: usize) -> Self {
        let bucket = TestBucket::start().await;
        let (temp_dir, dir) = temp_data_dir();
        let path = write_backup_config(&temp_dir, &bucket, r#""interval": "20ms", "no_compress": true,"#);
        let node = TestServer::start(&dir, &["-auto-backup", path.to_str().unwrap()]).await;
        let created = format!(r#"["CREATE TABLE t AS SELECT randomblob({bytes}) AS v"]"#);
        assert!(
            !node
                .post_text("/db/execute?timeout=30s", &created)
                .await
                .contains("error")
        );
        wait_until("a backup", || bucket.object(BACKUP_NAME).is_some()).await;
        let content = node.get("/quorlite/hash").await.json()["hash"].clone();
        node.stop().await;
        Self { bucket, content }
    }

    /// Moves the backup to a bucket that contains nothing else, as if rqlite had stored it.
    async fn into_plain_file(self) -> Self {
        let bucket = TestBucket::start().await;
        bucket.put(BACKUP_NAME, self.object());
        Self { bucket, ..self }
    }

    fn object(&self) -> Object {
        self.bucket.object(BACKUP_NAME).unwrap()
    }
}

/// Configuration files for a node that restores from and backs up to the same location.
struct ConfigFiles {
    _temp_dir: [tempfile::TempDir; 2],
    restore: String,
    backup: String,
}

impl ConfigFiles {
    fn new(bucket: &TestBucket, restore_fields: &str) -> Self {
        let temp_dir = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let text = |path: PathBuf| path.to_str().unwrap().to_owned();
        Self {
            restore: text(write_backup_config(&temp_dir[0], bucket, restore_fields)),
            backup: text(write_backup_config(&temp_dir[1], bucket, r#""interval": "20ms","#)),
            _temp_dir: temp_dir,
        }
    }

    fn args(&self) -> [&str; 4] {
        ["-auto-restore", &self.restore, "-auto-backup", &self.backup]
    }

    /// Returns a function that starts a node of a three-node cluster, given the node's position and data directory.
    fn cluster_launcher(&self) -> impl Fn(usize, &Path) -> TestServer {
        let addresses = [Addresses::free(), Addresses::free(), Addresses::free()];
        let join = addresses.each_ref().map(|addresses| addresses.raft.as_str()).join(",");
        move |position, dir| {
            let args = [&self.args()[..], &["-bootstrap-expect", "3", "-join", &join]].concat();
            TestServer::spawn(dir, &addresses[position], &args)
        }
    }
}

async fn wait_for_content_hash(node: &TestServer, content: &Value) {
    node.wait_for("/quorlite/hash", |response| {
        response.status == 200 && response.json()["hash"] == *content
    })
    .await;
}

/// Returns whether the data directory `dir` contains the staging file of an unfinished load.
fn has_unfinished_load(dir: &Path) -> bool {
    let mut entries = std::fs::read_dir(dir.join("db")).into_iter().flatten().flatten();
    entries.any(|entry| {
        let is_load = entry.file_name().to_string_lossy().starts_with("load-");
        is_load && entry.metadata().is_ok_and(|metadata| metadata.len() > 0)
    })
}

/// Waits until `node`, whose data directory is `dir`, has started to load the backup with the hash `content`. If this
/// thread stalls, the load may already have finished.
async fn wait_for_load_to_start(node: &TestServer, dir: &Path, content: &Value) {
    tokio::select! {
        () = wait_until("the start of the load", || has_unfinished_load(dir)) => {}
        () = wait_for_content_hash(node, content) => {}
    }
}

/// Kills a new node in the middle of its restore, and returns its data directory. Repeats the attempt with another
/// directory if the restore finishes first.
async fn interrupt_restore(stored: &StoredBackup, files: &ConfigFiles) -> (tempfile::TempDir, PathBuf) {
    for _ in 0..10 {
        let (temp_dir, dir) = temp_data_dir();
        let node = TestServer::spawn(&dir, &Addresses::free(), &files.args());
        wait_for_load_to_start(&node, &dir, &stored.content).await;
        drop(node);
        if has_unfinished_load(&dir) {
            return (temp_dir, dir);
        }
    }
    panic!("the restore always finished before the node was killed");
}

#[tokio::test]
async fn corrupt_backup_is_fatal_and_the_next_start_restores_a_valid_one() {
    let stored = StoredBackup::new(3_000_000).await.into_plain_file().await;
    let valid = stored.object();
    let mut corrupt = stored.object();
    // Corrupt the backup by overwriting an overflow page's pointer to the next page.
    corrupt.bytes[300 * PAGE_BYTES..][..4].fill(0xff);
    stored.bucket.put(BACKUP_NAME, corrupt.clone());
    let files = ConfigFiles::new(&stored.bucket, r#""continue_on_failure": true,"#);
    let (_temp_dir, dir) = temp_data_dir();
    let mut node = TestServer::spawn(&dir, &Addresses::free(), &files.args());
    assert_eq!(node.wait_for_exit().await.code(), Some(1), "{}", node.log());
    assert!(node.log().contains("could not restore the backup: "), "{}", node.log());
    assert!(stored.object() == corrupt);

    stored.bucket.put(BACKUP_NAME, valid);
    let node = TestServer::start(&dir, &files.args()).await;
    wait_for_content_hash(&node, &stored.content).await;
    node.stop().await;
}

#[tokio::test]
async fn interrupted_restore_starts_over() {
    let stored = StoredBackup::new(15_000_000).await;
    let files = ConfigFiles::new(&stored.bucket, "");
    let (_temp_dir, dir) = interrupt_restore(&stored, &files).await;

    let node = TestServer::start(&dir, &files.args()).await;
    wait_for_content_hash(&node, &stored.content).await;
    node.stop().await;
}

#[tokio::test]
async fn cluster_that_skipped_its_restore_does_not_overwrite_the_backup() {
    let stored = StoredBackup::new(1_000_000).await;
    let good = stored.object();
    let files = ConfigFiles::new(&stored.bucket, r#""continue_on_failure": true,"#);
    let (_temp_dir, dir) = temp_data_dir();
    stored.bucket.fail_reads(Some(403));
    let node = TestServer::start(&dir, &files.args()).await;
    let written = node.post_text("/db/execute", r#"["CREATE TABLE t AS SELECT 1"]"#).await;
    assert!(!written.contains("error"), "{written}");
    stored.bucket.fail_reads(None);
    node.stop().await;

    // Wait until the scheduler has checked for changes several times. If uploads were allowed, the backup would have
    // been overwritten by then.
    let node = TestServer::start(&dir, &files.args()).await;
    node.wait_for("/metrics", |response| {
        response.metric("quorlite_auto_backup_checks_total") > Some(3)
    })
    .await;
    assert!(stored.object() == good);
    let output = node.get("/status?key=auto_backups.last_error").await.body;
    let (_, history) = output.split_once("quorlite backup retire ").expect(&output);
    let path = format!("/quorlite/backups/retire?history={}", &history[..16]);
    let retired = node.post(&path, "").await;
    assert_eq!(retired.status, 200, "{}", retired.body);
    wait_until("a backup", || stored.object() != good).await;
    node.stop().await;
}

#[tokio::test]
async fn restore_survives_leader_changes_and_a_wiped_node_rejoins_without_the_bucket() {
    let stored = StoredBackup::new(15_000_000).await;
    let files = ConfigFiles::new(&stored.bucket, "");
    let dirs = [temp_data_dir(), temp_data_dir(), temp_data_dir()];
    let launch = files.cluster_launcher();
    let mut nodes: Vec<TestServer> = (0..3).map(|position| launch(position, &dirs[position].1)).collect();
    wait_for_load_to_start(&nodes[0], &dirs[0].1, &stored.content).await;
    for _ in 0..3 {
        let leader = nodes[0]
            .wait_for("/leader", |response| response.status == 200)
            .await
            .json();
        let leader = nodes.iter().find(|node| leader["addr"] == node.raft.as_str()).unwrap();
        // Request a leadership transfer. The result is ignored, because this node may no longer be the leader.
        let json = &[("content-type", "application/json")];
        leader.send(Method::POST, "/leader?wait=true", json, "").await;
    }
    for node in &nodes {
        wait_for_content_hash(node, &stored.content).await;
        node.wait_ready().await;
    }

    drop(nodes.pop());
    stored.bucket.fail_reads(Some(503));
    let (_temp_dir, empty) = temp_data_dir();
    let node = launch(2, &empty);
    wait_for_content_hash(&node, &stored.content).await;
}

#[tokio::test]
async fn wiped_node_does_not_need_the_bucket_while_its_cluster_has_no_leader() {
    let stored = StoredBackup::new(1_000).await;
    let files = ConfigFiles::new(&stored.bucket, "");
    let dirs = [temp_data_dir(), temp_data_dir(), temp_data_dir()];
    let launch = files.cluster_launcher();
    let mut nodes: Vec<TestServer> = (0..3).map(|position| launch(position, &dirs[position].1)).collect();
    for node in &nodes {
        wait_for_content_hash(node, &stored.content).await;
    }

    nodes.truncate(1);
    nodes[0].wait_for("/leader", |response| response.status == 503).await;
    stored.bucket.fail_reads(Some(503));
    let (_temp_dir, empty) = temp_data_dir();
    let wiped = launch(2, &empty);
    wiped.wait_for_log("found an existing cluster").await;
    let _restarted = launch(1, &dirs[1].1);
    wait_for_content_hash(&wiped, &stored.content).await;
}
