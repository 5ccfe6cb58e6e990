//! Backups that nodes make by themselves, and new nodes that begin with one.

use std::path::PathBuf;
use std::time::Instant;

use backup::testing::{Fault, TestBucket};

use crate::cluster::{Trio, assert_same_content};
use crate::server::{Addresses, PATIENCE, Server, folder, run};

/// Writes a configuration for `bucket`.
pub fn configuration(held: &tempfile::TempDir, bucket: &TestBucket, members: &str) -> PathBuf {
    let path = held.path().join("configuration.json");
    let text = format!(
        r#"{{"version": 1, "type": "s3", {members} "sub": {}}}"#,
        bucket.sub("main.sqlite")
    );
    std::fs::write(&path, text).unwrap();
    path
}

/// Waits for `holds`; `what` says that it never came.
pub async fn until(what: &str, holds: impl Fn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    let mut pace = tokio::time::interval(std::time::Duration::from_millis(10));
    while !holds() {
        assert!(Instant::now() < deadline, "{what}");
        pace.tick().await;
    }
}

#[tokio::test]
async fn the_next_leader_makes_the_backup_that_the_last_one_died_over_and_a_new_cluster_begins_with_it() {
    let (held, _) = folder();
    let bucket = TestBucket::start().await;
    let path = configuration(&held, &bucket, r#""interval": "50ms", "no_compress": true,"#);
    let mut trio = Trio::form_with(&["-auto-backup", path.to_str().unwrap()]).await;
    bucket.fail(Some(Fault::Silence), 1);
    let written = trio.nodes[1]
        .say(
            "/db/execute",
            r#"["CREATE TABLE t AS SELECT randomblob(20000000) AS v"]"#,
        )
        .await;
    assert!(!written.contains("error"), "{written}");
    until("no backup was begun", || bucket.begun() == 1).await;
    let told = trio.nodes[0].get("/status?key=auto_backups").await.json();
    assert!(told["sending_bytes"].is_u64() && told["last_index"] == "0", "{told}");
    drop(trio.nodes.remove(0));
    assert_eq!(bucket.names(), Vec::<String>::new());
    bucket.fail(None, 0);
    until("no backup was made", || bucket.object("main.sqlite").is_some()).await;

    let content = trio.nodes[0].get("/quorlite/hash").await.json()["hash"].clone();
    assert_same_content(&trio.nodes).await;
    let (held, dir) = folder();
    let path = configuration(&held, &bucket, "");
    let words = ["-auto-restore", path.to_str().unwrap()];
    let node = Server::start(&dir, &words).await;
    assert_eq!(node.get("/quorlite/hash").await.json()["hash"], content);
    let store = node.get("/debug/vars?key=store").await.json();
    assert_eq!(store["store"]["num_auto_restores"], 1);

    // What it has by now stays, whatever is in the bucket.
    assert!(node.say("/db/execute", r#"["CREATE TABLE u(v)"]"#).await.contains("{}"));
    node.stop().await;
    let node = Server::start(&dir, &words).await;
    let counted = node.say("/db/query", r#"["SELECT count(*) FROM u"]"#).await;
    assert!(counted.contains("[[0]]"), "{counted}");
}

#[tokio::test]
async fn a_cluster_begins_with_a_backup_although_its_first_leader_dies_at_once() {
    let (held, dir) = folder();
    let bucket = TestBucket::start().await;
    let path = configuration(&held, &bucket, r#""interval": "20ms", "no_compress": true,"#);
    let node = Server::start(&dir, &["-auto-backup", path.to_str().unwrap()]).await;
    node.say(
        "/db/execute",
        r#"["CREATE TABLE t AS SELECT randomblob(15000000) AS v"]"#,
    )
    .await;
    until("no backup was made", || bucket.object("main.sqlite").is_some()).await;
    let content = node.get("/quorlite/hash").await.json()["hash"].clone();
    node.stop().await;

    let path = configuration(&held, &bucket, "");
    let addresses = [Addresses::free(), Addresses::free(), Addresses::free()];
    let join = addresses.each_ref().map(|addresses| addresses.raft.as_str()).join(",");
    let words = [
        "-auto-restore",
        path.to_str().unwrap(),
        "-bootstrap-expect",
        "3",
        "-join",
        &join,
    ];
    let dirs = [folder(), folder(), folder()];
    let launch =
        |(addresses, (_, dir)): (&Addresses, &(tempfile::TempDir, PathBuf))| Server::launch(dir, addresses, &words);
    let mut nodes: Vec<Server> = addresses.iter().zip(&dirs).map(launch).collect();
    let leader = nodes[0]
        .until("/status?key=store.leader", |answer| {
            answer.json()["addr"].as_str().is_some_and(|addr| !addr.is_empty())
        })
        .await;
    let leader = leader.json()["addr"].clone();
    nodes.retain(|node| leader != node.raft.as_str());
    assert_eq!(nodes.len(), 2);
    for node in &nodes {
        node.until("/quorlite/hash", |answer| {
            answer.status == 200 && answer.json()["hash"] == content
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configuration_can_be_tried_and_a_wrong_one_ends_the_start() {
    let (held, dir) = folder();
    let bucket = TestBucket::start().await;
    let path = configuration(&held, &bucket, r#""interval": "1m","#);
    let path = path.to_str().unwrap();
    let (code, out, _) = run(&["backup", "check", path]);
    let line = format!(
        "ok: backups can be written to {}/nightly/main.sqlite, read and removed\n",
        bucket.url
    );
    assert_eq!((code, out), (Some(0), line));
    assert_eq!(bucket.names(), Vec::<String>::new());

    bucket.fail(Some(Fault::Status(403)), 0);
    let (code, _, error) = run(&["backup", "check", path]);
    assert!(
        code == Some(1) && error.contains("access denied") && error.lines().count() == 1,
        "{error}"
    );

    configuration(&held, &bucket, "");
    let (code, _, error) = run(&["backup", "check", path]);
    assert!(code == Some(1) && error.contains("not found"), "{error}");
    for flag in ["-auto-backup", "-auto-restore"] {
        let (code, _, error) = run(&[flag, path, dir.to_str().unwrap()]);
        assert!(code == Some(1) && error.contains("fatal: "), "{error}");
    }
    assert_eq!(run(&["backup", "check"]).0, Some(2));
}

#[tokio::test]
async fn a_backup_keeps_its_free_pages_where_a_copy_would_not_fit() {
    let (held, dir) = folder();
    let node = Server::start(&dir, &[]).await;
    node.say("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let at = Addresses {
        http: node.http.clone(),
        raft: node.raft.clone(),
    };
    node.stop().await;
    let bucket = TestBucket::start().await;
    let path = configuration(&held, &bucket, r#""interval": "50ms", "vacuum": true,"#);
    // Writes are refused, but files may still grow: they stop at half of the watermark.
    let disk = rustix::fs::statvfs(&dir).unwrap();
    let watermark = (disk.f_bavail * disk.f_frsize / 2 * 3).to_string();
    let words = ["-auto-backup", path.to_str().unwrap(), "-disk-watermark", &watermark];
    let node = Server::launch(&dir, &at, &words);
    node.until_logged("the backup keeps its free pages").await;
    until("no backup was made", || bucket.object("main.sqlite").is_some()).await;
    let refused = node.get("/db/backup?vacuum").await;
    assert!(refused.body.contains("make one without `vacuum`"), "{}", refused.body);
}
