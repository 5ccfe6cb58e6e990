//! Tests point-in-time recovery with real servers in two scenarios: recovering from an accidental write, and restoring
//! a cluster after all of its disks are lost.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use hyper::Method;
use launcher::{Addresses, TestServer};
use test_wait::{Wait, wait_until};

use crate::support::cluster::TestCluster;
use crate::support::server::{run_quorlited, temp_data_dir};

/// Writes a backup configuration that stores the log archive in a local directory, and returns its path. `extra_fields`
/// is inserted into the configuration's JSON object.
fn write_archive_config(temp_dir: &tempfile::TempDir, extra_fields: &str) -> PathBuf {
    let path = temp_dir.path().join("backup.json");
    let dir = temp_dir.path().join("bucket");
    let text = format!(
        r#"{{"type": "file", "interval": "1h", "continuous": true, "delay": "50ms", {extra_fields} "sub": {{"dir": "{}", "name": "main.sqlite"}}}}"#,
        dir.display()
    );
    std::fs::write(&path, text).unwrap();
    path
}

/// Returns how far the log archive is behind, in seconds, or infinity if the node does not report that metric.
async fn fetch_archive_lag_seconds(server: &TestServer) -> f64 {
    let page = server.get("/metrics").await.body;
    let line = page
        .lines()
        .find_map(|line| line.strip_prefix("quorlite_archive_age_seconds "));
    line.map_or(f64::INFINITY, |seconds| seconds.parse().unwrap())
}

/// Waits until everything written so far can be restored from the archive.
async fn wait_until_archived(server: &TestServer) {
    let number = |value: &serde_json::Value| value.to_string().trim_matches('"').parse::<u64>().ok();
    let status = server.get("/status?key=store.raft").await.json();
    let written = number(&status["applied_index"]).unwrap();
    server
        .wait_for("/status?key=auto_backups.archive", |response| {
            let archive = response.json();
            !archive["recoverable_until"].is_null() && number(&archive["last_index"]) >= Some(written)
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn archive_recovers_from_an_accidental_delete() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let node = TestServer::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    node.post_text(
        "/db/execute",
        r#"["CREATE TABLE customers(id INTEGER PRIMARY KEY, name)", "CREATE TABLE others(v)"]"#,
    )
    .await;
    for _ in 0..20 {
        node.post_text(
            "/db/execute",
            r#"["INSERT INTO customers(name) VALUES(hex(randomblob(9)))"]"#,
        )
        .await;
    }
    let before = node.get("/quorlite/hash").await.json()["hash"].clone();
    node.post_text("/db/execute", r#"["DELETE FROM customers"]"#).await;
    node.post_text("/db/execute", r#"["UPDATE missing SET v = 1"]"#).await;
    node.post_text("/db/request", r#"["SELECT * FROM missing"]"#).await;
    node.post_text("/db/query?level=strong", r#"["SELECT 'missing'"]"#)
        .await;
    wait_until_archived(&node).await;

    let restore = ["restore", "--from", config.to_str().unwrap()];
    let (code, writes, error) = run_quorlited(&[&restore[..], &["--list"]].concat());
    assert_eq!(code, Some(0), "{error}");
    let found = Vec::from_iter(writes.lines().filter(|line| line.contains("DELETE"))).join("\n");
    assert!(
        found.ends_with("  DELETE FROM customers") && found.lines().count() == 1,
        "{found}"
    );
    let delete_index: u64 = found.split_whitespace().next().unwrap().parse().unwrap();
    let listed = node
        .get("/quorlite/archive?contains=delete++from+%22Customers%22")
        .await
        .json();
    let entry = &listed["entries"][0];
    assert_eq!(
        (&entry["index"], &entry["text"]),
        (&delete_index.into(), &"DELETE FROM customers".into())
    );
    assert_eq!(listed["entries"].as_array().map(Vec::len), Some(1), "{listed}");
    assert_eq!(entry["has_error"], false);
    let failed = node.get("/quorlite/archive?contains=missing").await.json();
    assert_eq!(failed["entries"][0]["has_error"], true, "{failed}");
    assert!(writes.contains("  (returned an error) UPDATE missing"), "{writes}");
    assert_eq!(failed["entries"].as_array().map(Vec::len), Some(1), "{failed}");
    assert!(!writes.contains("SELECT"), "{writes}");
    let last = (delete_index - 1).to_string();
    let table = node
        .download(&format!("/db/backup?at={last}&fmt=sql&tables=customers"))
        .await;
    let database = node.download(&format!("/db/backup?at={last}")).await;
    for backup in [table, database] {
        node.post_text("/db/execute", r#"["DROP TABLE customers"]"#).await;
        let loaded = node.post_bytes("/db/load", backup).await;
        assert_eq!(node.get("/quorlite/hash").await.json()["hash"], before, "{loaded:?}");
    }
    let rejected = node.get("/db/backup?at=yesterday").await;
    assert!(
        rejected.status == 400 && rejected.body.contains("invalid timestamp"),
        "{rejected:?}"
    );

    let restored_dir = temp_dir.path().join("restored");
    let (_, output, error) = run_quorlited(&[&restore[..], &["--at", &last, restored_dir.to_str().unwrap()]].concat());
    assert!(
        output.contains(&format!("restored: entry {last} at ")),
        "{output}{error}"
    );
    let restored = TestServer::start(&restored_dir, &[]).await;
    assert_eq!(restored.get("/quorlite/hash").await.json()["hash"], before);

    let (code, _, error) = run_quorlited(&["restore", "--from", config.to_str().unwrap(), dir.to_str().unwrap()]);
    assert!(code == Some(1) && error.contains("empty directory"), "{error}");
}

const PAUSE: &str = r#"{"writes": "paused"}"#;
const INSERT: &str = r#"["CREATE TABLE IF NOT EXISTS t(v)", "INSERT INTO t VALUES(random())"]"#;

#[tokio::test(flavor = "multi_thread")]
async fn pause_archives_every_write_and_no_restore_carries_it_along() {
    let (temp_dir, restored_dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    // Only the pause can cause an upload in time.
    std::fs::write(
        &config,
        std::fs::read_to_string(&config).unwrap().replace("50ms", "10m"),
    )
    .unwrap();
    let mut cluster = TestCluster::form_with(&["-auto-backup", config.to_str().unwrap()]).await;
    let follower = &cluster.nodes[1];
    follower.post_text("/db/execute?queue", INSERT).await;
    let paused = follower.post("/quorlite/settings", PAUSE).await;
    assert_eq!(paused.status, 200, "{paused:?}");
    assert_eq!(follower.get("/quorlite/settings").await.json()["writes"], "paused");

    let pipeline = |sql| format!(r#"{{"requests": [{{"type": "execute", "stmt": {{"sql": "{sql}"}}}}]}}"#);
    for (target, body) in [
        ("/db/execute", INSERT),
        ("/db/execute?queue", INSERT),
        ("/db/request", INSERT),
        ("/db/load", "CREATE TABLE u(v);"),
        ("/v2/pipeline", &pipeline("BEGIN IMMEDIATE")),
        ("/v2/pipeline", &pipeline("DELETE FROM t")),
    ] {
        let rejected = follower.post(target, body).await;
        assert_eq!(rejected.status, 503, "{target}: {rejected:?}");
        assert_eq!(rejected.header("x-quorlite-next"), Some("retry"));
        assert!(rejected.body.contains("writes are paused"), "{rejected:?}");
    }
    for target in ["/db/query?level=strong", "/db/request?level=strong"] {
        let counted = follower.post_text(target, r#"["SELECT count(*) FROM t"]"#).await;
        assert!(counted.contains("[[1]]"), "{target}: {counted}");
    }
    assert_eq!(follower.get("/readyz").await.status, 200);

    let hash = follower.get("/quorlite/hash").await.json()["hash"].take();
    let backup = follower.download("/db/backup").await;

    // A new node knows its leader before it receives the database, which contains the pause.
    let join = format!("-join={}", follower.raft);
    let joiner = cluster.spawn_node("n4", &[&join]);
    joiner.wait_for("/readyz?noleader", |_| true).await;
    let wait = Wait::start();
    loop {
        let rejected = joiner.post("/db/execute?queue", INSERT).await;
        assert_eq!(rejected.status, 503, "{rejected:?}");
        if rejected.body.contains("writes are paused") {
            break;
        }
        wait.pause("the pause on the new node").await;
    }

    drop(cluster);
    let (code, _, error) = run_quorlited(&[
        "restore",
        "--from",
        config.to_str().unwrap(),
        restored_dir.to_str().unwrap(),
    ]);
    assert_eq!(code, Some(0), "{error}");
    let restored = TestServer::start(&restored_dir, &[]).await;
    assert_eq!(restored.get("/quorlite/hash").await.json()["hash"], hash);
    assert_eq!(restored.post_bytes("/db/load", backup).await.0, 200);
    assert_eq!(restored.post("/db/execute", INSERT).await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn pause_fails_if_the_log_cannot_be_archived() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let node = TestServer::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    node.post_text("/db/execute", INSERT).await;
    wait_until_archived(&node).await;
    let bucket = temp_dir.path().join("bucket");
    std::fs::rename(&bucket, temp_dir.path().join("moved")).unwrap();
    std::fs::write(&bucket, "not a directory").unwrap();
    node.post_text("/db/execute", INSERT).await;
    let failed = node.post("/quorlite/settings", PAUSE).await;
    assert!(
        failed.status == 409 && failed.body.contains("could not upload the log"),
        "{failed:?}"
    );
    assert_eq!(node.post("/db/execute", INSERT).await.status, 200);
}

/// Writes a row, waits until it is archived, and stops the node. Returns the content hash.
async fn write_and_stop(node: TestServer) -> String {
    node.post_text("/db/execute", INSERT).await;
    wait_until_archived(&node).await;
    let hash = node.get("/quorlite/hash").await.json()["hash"].take();
    node.stop().await;
    hash.as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn old_volume_is_compared_with_the_archive_and_starts_another_history() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let config = config.to_str().unwrap();
    let start = async |dir: &Path| TestServer::start(dir, &["-node-id", "n1", "-auto-backup", config]).await;
    write_and_stop(start(&dir).await).await;
    let old_dir = temp_dir.path().join("old");
    let copied = Command::new("cp").arg("-a").args([&dir, &old_dir]).status();
    assert!(copied.unwrap().success());
    let newer = write_and_stop(start(&dir).await).await;

    for (dir, advice) in [
        (&dir, "Recommendation: recover this node"),
        (&old_dir, "quorlited restore --from"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlited"));
        // Standard input is empty, so the recovery is not confirmed.
        let output = command.args(["recover", "--single-node"]).arg(dir).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains(advice), "{output:?}");
    }

    let rolled_back = write_and_stop(start(&old_dir).await).await;
    let restore = ["restore", "--from", config];
    let (code, _, error) = run_quorlited(&[&restore[..], &[temp_dir.path().join("none").to_str().unwrap()]].concat());
    assert!(code == Some(1) && error.contains("several histories"), "{error}");
    let mut outputs = String::new();
    for text in error.split("--history ").skip(1) {
        let history = &text[..16];
        let target = temp_dir.path().join(history);
        let (code, output, error) =
            run_quorlited(&[&restore[..], &["--history", history, target.to_str().unwrap()]].concat());
        assert_eq!(code, Some(0), "{error}");
        outputs.push_str(&output);
    }
    assert!(outputs.contains(&newer) && outputs.contains(&rolled_back), "{outputs}");
}

#[tokio::test(flavor = "multi_thread")]
async fn search_follows_a_restored_cluster_into_its_ancestor() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let config = config.to_str().unwrap();
    write_and_stop(TestServer::start(&dir, &["-auto-backup", config]).await).await;
    let restored = temp_dir.path().join("restored");
    let (code, _, error) = run_quorlited(&["restore", "--from", config, restored.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{error}");
    let node = TestServer::start(&restored, &["-auto-backup", config]).await;
    wait_until_archived(&node).await;
    let found = node.get("/quorlite/archive?contains=random").await.json();
    let position = found["entries"][0]["position"].as_str().unwrap();
    assert!(position.contains(':'), "{found}");
    let dump = node.get(&format!("/db/backup?fmt=sql&at={position}")).await;
    assert!(dump.body.contains("INSERT INTO"), "{dump:?}");
}

#[tokio::test]
async fn alerts_and_dashboard_use_only_existing_metrics() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let node = TestServer::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    node.post_text("/db/execute", r#"["CREATE TABLE t(v)"]"#).await;
    // `quorlite_archive_age_seconds` appears only after archiving has started.
    let page = node
        .wait_for("/metrics", |response| {
            response.body.contains("quorlite_archive_age_seconds")
        })
        .await;
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let definitions = [
        include_str!("../../../../deploy/grafana/alerts.yaml"),
        include_str!("../../../../deploy/grafana/dashboard.json"),
    ]
    .join("\n");
    let names = definitions.split(|letter| !is_letter(letter));
    let metrics = |name: &&str| name.starts_with("quorlite_") || name.starts_with("process_");
    let mut count = 0;
    for name in names.filter(metrics) {
        let family = ["_bucket", "_sum", "_count"]
            .iter()
            .find_map(|end| name.strip_suffix(end))
            .unwrap_or(name);
        assert!(page.body.contains(&format!("# TYPE {family} ")), "no metric {name}");
        count += 1;
    }
    assert!(count > 20, "{count} metrics");
}

/// Inserts rows round-robin through all nodes until `stop` is set, counting them in `written`. Returns the time at
/// which each row was acknowledged.
async fn insert_until_stopped(
    nodes: &[TestServer],
    written: &AtomicUsize,
    stop: &AtomicBool,
) -> BTreeMap<u64, Instant> {
    let mut acknowledged = BTreeMap::new();
    for (id, node) in (1..).zip(nodes.iter().cycle()) {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let body = format!(r#"["INSERT INTO t VALUES({id})"]"#);
        let response = node.try_send(Method::POST, "/db/execute", &[], &body).await;
        if response.is_ok_and(|response| response.status == 200 && !response.body.contains("error")) {
            acknowledged.insert(id, Instant::now());
            written.fetch_add(1, Ordering::Relaxed);
        }
    }
    acknowledged
}

/// Waits until the row counter `written` has increased by at least `rows`.
async fn wait_for_rows(written: &AtomicUsize, rows: usize) {
    let wanted = written.load(Ordering::Relaxed) + rows;
    wait_until("more writes", || written.load(Ordering::Relaxed) >= wanted).await;
}

/// Waits until one of `nodes` is the leader and reports that the log archive is less than a second behind, and returns
/// that node.
async fn wait_for_archiving_leader<'n>(nodes: &[&'n TestServer]) -> &'n TestServer {
    let wait = Wait::start();
    loop {
        for node in nodes {
            let is_leader = node.get("/status?key=store.raft.state").await.json() == "Leader";
            if is_leader && fetch_archive_lag_seconds(node).await < 1.0 {
                return node;
            }
        }
        wait.pause("an archiving leader").await;
    }
}

/// Waits until all writes that were acknowledged before this call are archived, based on the archive lag that `leader`
/// reports. Returns the instant up to which the archive is complete.
async fn wait_until_archive_lag_covers_now(leader: &TestServer) -> Instant {
    let started = Instant::now();
    let wait = Wait::start();
    loop {
        let now = Instant::now();
        let lag_seconds = fetch_archive_lag_seconds(leader).await;
        let elapsed = now.duration_since(started);
        if lag_seconds < elapsed.as_secs_f64() {
            return started + elapsed.saturating_sub(Duration::from_secs_f64(lag_seconds));
        }
        wait.pause("the archive to catch up").await;
    }
}

/// Asserts that all files with content under `dir` are encrypted, and returns the number of files.
fn count_encrypted_files(dir: &Path) -> usize {
    let entries = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let count = |path: PathBuf| {
        // These objects contain nothing but a version.
        if path.ends_with("timelines") || path.ends_with("repository.json") {
            0
        } else if path.is_dir() {
            count_encrypted_files(&path)
        } else {
            let bytes = std::fs::read(&path).unwrap();
            // The probe for a shared directory is a random number. Its temporary file has no recognizable name.
            if String::from_utf8_lossy(&bytes).parse::<u64>().is_ok() {
                return 0;
            }
            let mut head = &b"age-encryption.org/v1\n"[..];
            // The node may have been killed before it wrote the complete encryption header.
            if path.extension().is_some_and(|extension| extension == "unfinished") {
                head = &head[..head.len().min(bytes.len())];
            }
            assert!(bytes.starts_with(head), "{}", path.display());
            1
        }
    };
    entries.map(count).sum()
}

/// Starts a new single-node cluster that restores automatically from the location in the backup configuration file
/// `config`. Asserts that the restored database has the content hash `hash`.
async fn assert_auto_restores(config: &Path, hash: &serde_json::Value) {
    let (other, dir) = temp_data_dir();
    let path = other.path().join("restore.json");
    let restore = std::fs::read_to_string(config)
        .unwrap()
        .replace(r#""interval": "1h", "#, "")
        .replace(r#""delay": "50ms", "#, "");
    std::fs::write(&path, restore).unwrap();
    let (code, output, error) = run_quorlited(&["backup", "check", path.to_str().unwrap()]);
    assert!(
        code == Some(0) && output.contains("would choose entry"),
        "{output}{error}"
    );
    let node = TestServer::start(&dir, &["-auto-restore", path.to_str().unwrap()]).await;
    assert_eq!(node.get("/quorlite/hash").await.json()["hash"], *hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn losing_all_disks_under_load_loses_only_unarchived_writes() {
    let (temp_dir, dir) = temp_data_dir();
    let key = temp_dir.path().join("backup.key");
    let key = key.to_str().unwrap();
    let (code, output, _) = run_quorlited(&["backup", "key", key]);
    assert!(
        code == Some(0) && output.contains("Store a copy in a safe place"),
        "{output}"
    );
    let config = write_archive_config(&temp_dir, &format!(r#""key_file": "{key}","#));
    let args = ["-auto-backup", config.to_str().unwrap()];
    let cluster = TestCluster::form_with(&args).await;
    cluster.nodes[0]
        .post_text("/db/execute", r#"["CREATE TABLE t(id INTEGER PRIMARY KEY)"]"#)
        .await;
    let written = AtomicUsize::new(0);
    let stop = AtomicBool::new(false);
    let fail = async {
        let nodes: Vec<&TestServer> = cluster.nodes.iter().collect();
        let leader = wait_for_archiving_leader(&nodes).await;
        wait_for_rows(&written, 20).await;
        leader.send_signal("KILL");
        let left: Vec<&TestServer> = nodes.into_iter().filter(|node| node.http != leader.http).collect();
        let next = wait_for_archiving_leader(&left).await;
        wait_for_rows(&written, 20).await;
        wait_until_archived(next).await;
        let archived_until = wait_until_archive_lag_covers_now(next).await;
        left.iter().for_each(|node| node.send_signal("KILL"));
        stop.store(true, Ordering::Relaxed);
        archived_until
    };
    let (acknowledged, archived_until) = tokio::join!(insert_until_stopped(&cluster.nodes, &written, &stop), fail);
    drop(cluster);

    let restore = ["restore", "--from", config.to_str().unwrap()];
    let (code, output, error) = run_quorlited(&[&restore[..], &[dir.to_str().unwrap()]].concat());
    assert!(code == Some(0) && output.contains("start it:"), "{output}{error}");
    let node = TestServer::start(&dir, &[&["-node-id", "new"], &args[..]].concat()).await;
    let rows = node.post_text("/db/query", r#"["SELECT id FROM t"]"#).await;
    let rows: serde_json::Value = serde_json::from_str(&rows).unwrap();
    let rows: Vec<u64> = rows["results"][0]["values"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| row[0].as_u64().unwrap())
        .collect();
    let mut guaranteed = acknowledged.iter().filter(|(_, at)| **at < archived_until);
    assert!(guaranteed.clone().count() >= 40, "{acknowledged:?}");
    assert!(
        guaranteed.all(|(id, _)| rows.contains(id)),
        "{acknowledged:?} {archived_until:?} {rows:?}"
    );

    // The restored node runs under a new node ID, accepts writes and archives them. A second restore from the archive
    // must include those writes.
    let nodes = node.get("/nodes").await.json();
    assert!(nodes["new"]["reachable"] == true, "{nodes}");
    node.post_text("/db/execute", r#"["INSERT INTO t VALUES(-1)"]"#).await;
    wait_until_archived(&node).await;
    let content = node.get("/quorlite/hash").await.json()["hash"].clone();
    node.stop().await;
    let again = temp_dir.path().join("again");
    let (code, output, error) = run_quorlited(&[&restore[..], &[again.to_str().unwrap()]].concat());
    assert!(
        code == Some(0) && output.contains(content.as_str().unwrap()),
        "{content} {output}{error}"
    );

    assert!(count_encrypted_files(&temp_dir.path().join("bucket")) > 2);

    assert_auto_restores(&config, &content).await;
}

/// Makes the directory of [`write_archive_config`] behave like an empty mount point that not even root can write to.
fn unmount_backups(temp_dir: &tempfile::TempDir) {
    let dir = temp_dir.path().join("bucket");
    std::fs::rename(&dir, temp_dir.path().join("disk")).unwrap();
    std::os::unix::fs::symlink("mounted", dir).unwrap();
}

fn mount_backups(temp_dir: &tempfile::TempDir) {
    std::fs::rename(temp_dir.path().join("disk"), temp_dir.path().join("mounted")).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn node_starts_without_its_backup_disk_and_the_archive_resumes_without_a_gap() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let config = config.to_str().unwrap();
    let args = ["-auto-backup", config, "-auto-restore", config];
    let node = TestServer::start(&dir, &args[..2]).await;
    node.post_text("/db/execute", INSERT).await;
    wait_until_archived(&node).await;
    // Without the start of its log, the node can continue the archive only where it ends.
    node.post("/snapshot?trailing_logs=1", "").await;
    node.wait_for("/status?key=store.raft.purged_index", |purged| purged.body != "0")
        .await;
    node.stop().await;

    unmount_backups(&temp_dir);
    let node = TestServer::start(&dir, &args).await;
    node.post_text("/db/execute", INSERT).await;
    node.wait_for("/quorlite/problems", |problems| {
        problems.body.contains("backup_failing")
    })
    .await;
    mount_backups(&temp_dir);
    node.post_text("/db/execute", INSERT).await;
    wait_until_archived(&node).await;
    let found = node.get("/quorlite/archive?contains=insert").await.json();
    assert_eq!(found["gaps"], serde_json::json!([]), "{found}");
    assert_eq!(found["entries"].as_array().map(Vec::len), Some(3), "{found}");
    let manifests = std::fs::read_dir(temp_dir.path().join("bucket/main.sqlite.archive/backups"));
    assert_eq!(manifests.unwrap().count(), 1, "{}", node.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn no_backup_is_written_below_the_mount_point_after_a_restart() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let args = ["-auto-backup", config.to_str().unwrap()];
    let node = TestServer::start(&dir, &args).await;
    node.post_text("/db/execute", INSERT).await;
    wait_until_archived(&node).await;
    node.stop().await;
    let bucket = temp_dir.path().join("bucket");
    std::fs::rename(&bucket, temp_dir.path().join("disk")).unwrap();
    let node = TestServer::start(&dir, &args).await;
    node.post_text("/db/execute", INSERT).await;
    let rejected = node.post("/quorlite/backups", "").await;
    assert!(
        rejected.body.contains("mount its disk") && !bucket.exists(),
        "{}",
        rejected.body
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_restore_waits_for_a_source_that_was_unmounted() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, r#""continue_on_failure": true,"#);
    let config = config.to_str().unwrap();
    let lost = TestServer::start(&dir, &["-auto-backup", config]).await;
    lost.post_text("/db/execute", INSERT).await;
    wait_until_archived(&lost).await;
    let content = lost.get("/quorlite/hash").await.json()["hash"].clone();
    lost.stop().await;

    let [first_dir, second_dir, bucket, disk] =
        ["first", "second", "bucket", "disk"].map(|name| temp_dir.path().join(name));
    let first = TestServer::start(&first_dir, &[]).await;
    let second = TestServer::spawn(
        &second_dir,
        &Addresses::free(),
        &["-auto-restore", config, "-bootstrap-expect=2", "-join", &first.raft],
    );
    second.wait_for_log("another node is the leader").await;
    let wait = test_wait::Wait::start();
    while !second_dir.join("restore-directory").exists() {
        wait.pause("the record of the source").await;
    }
    std::fs::rename(&bucket, &disk).unwrap();
    while first.post("/leader?wait", "").await.status != 200 {
        wait.pause("a leadership transfer").await;
    }
    second.wait_for_log("mount its disk").await;
    std::fs::rename(&disk, &bucket).unwrap();
    second
        .wait_for("/quorlite/hash", |hash| {
            hash.status == 200 && hash.json()["hash"] == content
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_check_and_a_node_without_data_need_a_writable_directory() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, r#""continue_on_failure": true,"#);
    let config = config.to_str().unwrap();
    let unused = temp_dir.path().join("unused");
    TestServer::start(&unused, &["-auto-backup", config]).await.stop().await;
    unmount_backups(&temp_dir);
    let args = ["-auto-backup", config, "-auto-restore", config];
    for (dir, args) in [(&dir, &args[..2]), (&dir, &args), (&unused, &args)] {
        let mut node = TestServer::spawn(dir, &Addresses::free(), args);
        assert_eq!(node.wait_for_exit().await.code(), Some(1));
        assert!(node.log().contains("could not write to"), "{}", node.log());
    }
    write_archive_config(&temp_dir, "");
    let (code, _, error) = run_quorlited(&["backup", "check", config]);
    assert!(code == Some(1) && error.contains("could not write to"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_warns_when_all_of_its_backups_have_disappeared() {
    const WARNING: &str = "found none of the earlier backups";
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, r#""keep_last": 1,"#);
    let node = TestServer::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    for _ in 0..3 {
        node.post_text("/db/execute", INSERT).await;
        node.post("/quorlite/backups", "").await;
    }
    wait_until_archived(&node).await;
    assert!(!node.log().contains(WARNING), "{}", node.log());

    std::fs::rename(temp_dir.path().join("bucket"), temp_dir.path().join("disk")).unwrap();
    let rejected = node.post("/quorlite/backups", "").await;
    assert!(rejected.body.contains("mkdir -p"), "{}", rejected.body);
    std::fs::create_dir_all(temp_dir.path().join("bucket/main.sqlite.archive")).unwrap();
    for _ in 0..2 {
        node.post("/quorlite/backups", "").await;
    }
    node.wait_for_log(WARNING).await;
    assert_eq!(node.log().matches(WARNING).count(), 1, "{}", node.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn search_waits_for_the_segments_that_a_backup_has_overtaken() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let text = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, text.replace("50ms", "3s")).unwrap();
    let node = TestServer::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    node.post_text("/db/execute", INSERT).await;
    wait_until_archived(&node).await;
    node.post_text("/db/execute", INSERT).await;
    node.post("/quorlite/backups", "").await;
    let found = node.get("/quorlite/archive?contains=insert").await.json();
    assert_eq!(found["gaps"], serde_json::json!([]), "{found}");
    assert_eq!(found["entries"].as_array().map(Vec::len), Some(2), "{found}");
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_restore_to_a_time_after_the_archive_suggests_the_newest_state() {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_archive_config(&temp_dir, "");
    let config = config.to_str().unwrap();
    let node = TestServer::start(&dir, &["-auto-backup", config]).await;
    node.post_text("/db/execute", INSERT).await;
    wait_until_archived(&node).await;
    node.stop().await;
    let restored = temp_dir.path().join("restored");
    for (time, is_suggested) in [("0s ago", true), ("1h ago", false)] {
        let (code, _, error) = run_quorlited(&["restore", "--from", config, "--at", time, restored.to_str().unwrap()]);
        assert_eq!((code, error.contains("omit --at")), (Some(1), is_suggested), "{error}");
    }
}
