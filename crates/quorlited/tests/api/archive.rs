//! The archive of real servers: a wrong write undone as the documentation says, and a cluster that lost all its disks.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use hyper::Method;

use crate::cluster::Trio;
use crate::server::{PATIENCE, Server, folder, run};

const DOCUMENT: &str = include_str!("../../../../docs/operations/point-in-time-recovery.md");

/// Writes the configuration of an archive in a folder beside it, with further members.
fn configuration(held: &tempfile::TempDir, members: &str) -> PathBuf {
    let path = held.path().join("backup.json");
    let dir = held.path().join("bucket");
    let text = format!(
        r#"{{"type": "file", "interval": "1h", "continuous": true, "delay": "50ms", {members} "sub": {{"dir": "{}", "name": "main.sqlite"}}}}"#,
        dir.display()
    );
    std::fs::write(&path, text).unwrap();
    path
}

/// Seconds by which the archive is behind.
async fn age(server: &Server) -> f64 {
    let page = server.get("/metrics").await.body;
    let line = page
        .lines()
        .find_map(|line| line.strip_prefix("quorlite_archive_age_seconds "));
    line.map_or(f64::INFINITY, |age| age.parse().unwrap())
}

/// Waits until all that was written by now can be restored.
async fn archived(server: &Server) {
    let number = |value: &serde_json::Value| value.to_string().trim_matches('"').parse::<u64>().ok();
    let status = server.get("/status?key=store.raft").await.json();
    let written = number(&status["applied_index"]).unwrap();
    server
        .until("/status?key=auto_backups.archive", |answer| {
            let archive = answer.json();
            !archive["whole_until"].is_null() && number(&archive["last_index"]) >= Some(written)
        })
        .await;
}

/// The commands of a section, a block each.
fn commands(section: &str) -> Vec<String> {
    let (_, section) = DOCUMENT.split_once(section).unwrap();
    let section = section.split("\n##").next().unwrap();
    let lines = |block: &str| block.lines().map(|line| line.trim().to_owned() + "\n").collect();
    let blocks = section.split("```sh\n").skip(1);
    blocks.map(|block| lines(block.split("```").next().unwrap())).collect()
}

/// Runs commands of the documentation in `dir`, with other words in the place of some. They must succeed. Returns what
/// they print.
fn shell(dir: &Path, commands: &str, words: &[(&str, &str)]) -> String {
    let script = words
        .iter()
        .fold(commands.to_owned(), |text, (from, to)| text.replace(from, to));
    let output = Command::new("bash")
        .args(["-euc", &script])
        .current_dir(dir)
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{script}\n{}: {error}", output.status);
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_delete_is_undone_as_the_documentation_says() {
    let (held, dir) = folder();
    let config = configuration(&held, "");
    let node = Server::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    node.say(
        "/db/execute",
        r#"["CREATE TABLE customers(id INTEGER PRIMARY KEY, name)", "CREATE TABLE others(v)"]"#,
    )
    .await;
    for _ in 0..20 {
        node.say(
            "/db/execute",
            r#"["INSERT INTO customers(name) VALUES(hex(randomblob(9)))"]"#,
        )
        .await;
    }
    let before = node.get("/quorlite/hash").await.json()["hash"].clone();
    node.say("/db/execute", r#"["DELETE FROM customers"]"#).await;
    archived(&node).await;

    let blocks = commands("## Recover from an accidental write");
    let binary = format!("{} ", env!("CARGO_BIN_EXE_quorlited"));
    let found = shell(held.path(), &blocks[0], &[("quorlited ", &binary)]);
    assert!(
        found.ends_with("  DELETE FROM customers\n") && found.lines().count() == 1,
        "{found}"
    );
    let wrong: u64 = found.split_whitespace().next().unwrap().parse().unwrap();
    let listed = node.get("/quorlite/archive?contains=delete").await.json();
    let entry = &listed["entries"][0];
    assert_eq!(
        (&entry["index"], &entry["text"]),
        (&wrong.into(), &"DELETE FROM customers".into())
    );
    assert_eq!(listed["entries"].as_array().map(Vec::len), Some(1), "{listed}");
    let last = (wrong - 1).to_string();
    let words = [("localhost:4001", node.http.as_str()), ("48212", &last)];
    shell(held.path(), &blocks[1], &words);
    for commands in blocks[2].lines() {
        shell(held.path(), commands, &words);
        assert_eq!(node.get("/quorlite/hash").await.json()["hash"], before, "{commands}");
    }
    let refused = node.get("/db/backup?at=yesterday").await;
    assert!(
        refused.status == 400 && refused.body.contains("is no time"),
        "{refused:?}"
    );

    let (restore, start) = blocks[3].split_once('\n').unwrap();
    let told = shell(held.path(), restore, &[("quorlited ", &binary), ("48212", &last)]);
    assert!(told.contains(&format!("restored: entry {last} of ")), "{told}");
    assert_eq!(
        start.trim(),
        "quorlited -http-addr localhost:5001 -raft-addr localhost:5002 restored"
    );
    let restored = Server::start(&held.path().join("restored"), &[]).await;
    assert_eq!(restored.get("/quorlite/hash").await.json()["hash"], before);

    let (code, _, error) = run(&["restore", "--from", config.to_str().unwrap(), dir.to_str().unwrap()]);
    assert!(code == Some(1) && error.contains("empty directory"), "{error}");
}

#[tokio::test]
async fn alerts_and_the_dashboard_ask_for_metrics_that_there_are() {
    let (held, dir) = folder();
    let config = configuration(&held, "");
    let node = Server::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    // It is there once the archive has begun.
    let page = node
        .until("/metrics", |answer| {
            answer.body.contains("quorlite_archive_age_seconds")
        })
        .await;
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let asked = [
        include_str!("../../../../deploy/grafana/alerts.yaml"),
        include_str!("../../../../deploy/grafana/dashboard.json"),
    ]
    .join("\n");
    let names = asked.split(|letter| !is_letter(letter));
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
    assert!(count > 30, "{count} metrics");
}

/// Writes one row after another, to each node in turn, until `stop`; counts in `written`, and answers when each was
/// acknowledged.
async fn insert(nodes: &[Server], written: &AtomicUsize, stop: &AtomicBool) -> BTreeMap<u64, Instant> {
    let mut acknowledged = BTreeMap::new();
    for (id, node) in (1..).zip(nodes.iter().cycle()) {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let body = format!(r#"["INSERT INTO t VALUES({id})"]"#);
        let answer = node.try_send(Method::POST, "/db/execute", &[], &body).await;
        if answer.is_ok_and(|answer| answer.status == 200 && !answer.body.contains("error")) {
            acknowledged.insert(id, Instant::now());
            written.fetch_add(1, Ordering::Relaxed);
        }
    }
    acknowledged
}

/// Waits until so many more rows are written.
async fn more(written: &AtomicUsize, rows: usize) {
    let (wanted, deadline) = (written.load(Ordering::Relaxed) + rows, Instant::now() + PATIENCE);
    let mut pace = tokio::time::interval(Duration::from_millis(20));
    while written.load(Ordering::Relaxed) < wanted {
        assert!(Instant::now() < deadline, "no writes");
        pace.tick().await;
    }
}

/// The leader of what is left of a cluster, once there is one whose archive is up to date.
async fn archiving<'n>(nodes: &[&'n Server]) -> &'n Server {
    let deadline = Instant::now() + PATIENCE;
    let mut pace = tokio::time::interval(Duration::from_millis(20));
    loop {
        for node in nodes {
            if age(node).await < 1.0 {
                return node;
            }
        }
        assert!(Instant::now() < deadline, "nobody archives:\n{}", nodes[0].log());
        pace.tick().await;
    }
}

/// Counts the files in a folder, and checks that all of them are encrypted.
fn encrypted(folder: &Path) -> usize {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let count = |path: PathBuf| match path.is_dir() {
        true => encrypted(&path),
        false => {
            let (bytes, mut head) = (std::fs::read(&path).unwrap(), &b"age-encryption.org/v1\n"[..]);
            // Its writer may have been killed before the first bytes.
            if path.extension().is_some_and(|extension| extension == "unfinished") {
                head = &head[..head.len().min(bytes.len())];
            }
            assert!(bytes.starts_with(head), "{}", path.display());
            1
        }
    };
    entries.map(count).sum()
}

/// A new cluster takes what `config` names at its first start, by itself: its content comes to `hash`.
async fn begins_with(config: &Path, hash: &serde_json::Value) {
    let (other, dir) = folder();
    let path = other.path().join("restore.json");
    let restore = std::fs::read_to_string(config)
        .unwrap()
        .replace(r#""interval": "1h", "#, "")
        .replace(r#""delay": "50ms", "#, "");
    std::fs::write(&path, restore).unwrap();
    let (code, told, error) = run(&["backup", "check", path.to_str().unwrap()]);
    assert!(
        code == Some(0) && told.contains("has what was written from"),
        "{told}{error}"
    );
    let node = Server::start(&dir, &["-auto-restore", path.to_str().unwrap()]).await;
    assert_eq!(node.get("/quorlite/hash").await.json()["hash"], *hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_loses_all_its_disks_under_load_comes_back_but_for_the_last_moment() {
    let (held, dir) = folder();
    let key = held.path().join("backup.key");
    let key = key.to_str().unwrap();
    let (code, told, _) = run(&["backup", "key", key]);
    assert!(
        code == Some(0) && told.contains("Keep a copy of it elsewhere"),
        "{told}"
    );
    let config = configuration(&held, &format!(r#""key_file": "{key}","#));
    let words = ["-auto-backup", config.to_str().unwrap()];
    let trio = Trio::form_with(&words).await;
    trio.nodes[0]
        .say("/db/execute", r#"["CREATE TABLE t(id INTEGER PRIMARY KEY)"]"#)
        .await;
    let (written, stop) = (AtomicUsize::new(0), AtomicBool::new(false));
    let fail = async {
        let nodes: Vec<&Server> = trio.nodes.iter().collect();
        let leader = archiving(&nodes).await;
        more(&written, 20).await;
        leader.signal("KILL");
        let left: Vec<&Server> = nodes.into_iter().filter(|node| node.http != leader.http).collect();
        let next = archiving(&left).await;
        more(&written, 20).await;
        archived(next).await;
        let asked = Instant::now();
        let whole_until = asked - Duration::from_secs_f64(age(next).await);
        left.iter().for_each(|node| node.signal("KILL"));
        stop.store(true, Ordering::Relaxed);
        whole_until
    };
    let (acknowledged, whole_until) = tokio::join!(insert(&trio.nodes, &written, &stop), fail);
    drop(trio);

    let restore = ["restore", "--from", config.to_str().unwrap()];
    let (code, told, error) = run(&[&restore[..], &[dir.to_str().unwrap()]].concat());
    assert!(code == Some(0) && told.contains("start it:"), "{told}{error}");
    let node = Server::start(&dir, &[&["-node-id", "new"], &words[..]].concat()).await;
    let rows = node.say("/db/query", r#"["SELECT id FROM t"]"#).await;
    let rows: serde_json::Value = serde_json::from_str(&rows).unwrap();
    let rows: Vec<u64> = rows["results"][0]["values"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| row[0].as_u64().unwrap())
        .collect();
    let mut promised = acknowledged.iter().filter(|(_, at)| **at < whole_until);
    assert!(promised.clone().count() >= 40, "{acknowledged:?}");
    assert!(
        promised.all(|(id, _)| rows.contains(id)),
        "{acknowledged:?} {whole_until:?} {rows:?}"
    );

    // It takes writes under its own name, archives them, and can be restored again.
    let nodes = node.get("/nodes").await.json();
    assert!(nodes["new"]["reachable"] == true, "{nodes}");
    node.say("/db/execute", r#"["INSERT INTO t VALUES(-1)"]"#).await;
    let content = node.get("/quorlite/hash").await.json()["hash"].clone();
    node.stop().await;
    let again = held.path().join("again");
    let (code, told, error) = run(&[&restore[..], &[again.to_str().unwrap()]].concat());
    assert!(
        code == Some(0) && told.contains(content.as_str().unwrap()),
        "{content} {told}{error}"
    );

    assert!(encrypted(&held.path().join("bucket")) > 2);

    begins_with(&config, &content).await;
}
