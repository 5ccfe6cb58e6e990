//! Tests a committed write that crashes every node that applies it. After restarting, the nodes must stop applying the
//! log at that entry, and let an operator retry or skip the entry.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use hyper::Method;

use crate::cluster::TestCluster;
use crate::extensions::compile_extension;
use crate::server::{Addresses, TEST_TIMEOUT, TestServer, temp_data_dir};

/// The C source of an extension whose `crash()` function aborts the process while a marker file exists. Deleting the
/// file simulates fixing the bug.
const EXTENSION_SOURCE: &str = r#"
#include <stdlib.h>
#include <unistd.h>
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void crash(sqlite3_context *call, int count, sqlite3_value **values) {
  if (access("FAULT", F_OK) == 0) abort();
  sqlite3_result_int64(call, 7);
}
int sqlite3_crash_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "crash", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, crash, 0, 0);
}"#;

const CRASHING_WRITE: &str = r#"["INSERT INTO t VALUES(crash())"]"#;
const SELECT_ROWS: &str = r#"["SELECT n FROM t"]"#;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The compiled [`EXTENSION_SOURCE`], and the marker file whose existence makes `crash()` abort the process.
struct CrashingExtension {
    dir: tempfile::TempDir,
    fault: PathBuf,
}

impl CrashingExtension {
    fn new() -> Self {
        let (dir, elsewhere) = (tempfile::tempdir().unwrap(), std::env::temp_dir());
        let fault = elsewhere.join(format!("{}-fault", dir.path().file_name().unwrap().display()));
        compile_extension(
            dir.path(),
            "crash",
            &EXTENSION_SOURCE.replace("FAULT", &fault.display().to_string()),
        );
        fs::write(&fault, "").unwrap();
        Self { dir, fault }
    }

    fn args(&self) -> [&str; 2] {
        ["-extensions-path", self.dir.path().to_str().unwrap()]
    }

    fn stop_crashing(&self) {
        fs::remove_file(&self.fault).unwrap();
    }
}

impl Drop for CrashingExtension {
    fn drop(&mut self) {
        // `stop_crashing` may already have deleted the file.
        fs::remove_file(&self.fault).ok();
    }
}

fn addresses_of(server: &TestServer) -> Addresses {
    Addresses {
        http: server.http.clone(),
        raft: server.raft.clone(),
    }
}

/// Keeps restarting crashed nodes until all nodes report that they have stopped applying the log at the same entry.
/// Returns the index of that entry.
async fn wait_until_blocked(nodes: &mut [TestServer], dirs: &[PathBuf], args: &[&str]) -> u64 {
    let deadline = Instant::now() + TEST_TIMEOUT;
    let mut ticker = tokio::time::interval(POLL_INTERVAL);
    loop {
        ticker.tick().await;
        let mut blocked = Vec::new();
        for (position, node) in nodes.iter_mut().enumerate() {
            if node.has_exited() {
                let name = format!("n{}", position + 1);
                *node = TestServer::spawn(
                    &dirs[position],
                    &addresses_of(node),
                    &[&["-node-id", &name], args].concat(),
                );
            }
            let request = node.try_send(Method::GET, "/status?key=store.raft.blocked_index", &[], "");
            let index = request
                .await
                .ok()
                .and_then(|response| response.body.trim().parse().ok());
            blocked.push(index.unwrap_or(0));
        }
        if blocked[0] > 0 && blocked.iter().all(|index| *index == blocked[0]) {
            return blocked[0];
        }
        assert!(
            Instant::now() < deadline,
            "blocked indexes: {blocked:?}\n{}",
            nodes[0].log()
        );
    }
}

async fn send_crashing_write(nodes: &mut [TestServer]) {
    let json = [("content-type", "application/json")];
    let response = nodes[0]
        .try_send(Method::POST, "/db/execute?timeout=1s", &json, CRASHING_WRITE)
        .await;
    assert!(
        response
            .as_ref()
            .is_ok_and(|response| response.body.contains("outcome_unknown"))
            || response.is_err(),
        "{response:?}"
    );
}

fn single_node_dirs(dir: &Path) -> [PathBuf; 1] {
    [dir.to_owned()]
}

#[tokio::test]
async fn single_node_restarts_and_blocks_at_a_crashing_write() {
    let library = CrashingExtension::new();
    let args = library.args();
    let (_temp_dir, dir) = temp_data_dir();
    let dirs = single_node_dirs(&dir);
    let server = TestServer::start(&dir, &[&["-node-id", "n1"], &args[..]].concat()).await;
    server
        .post_text("/db/execute", r#"["CREATE TABLE t(n)", "INSERT INTO t VALUES(1)"]"#)
        .await;
    let mut nodes = [server];
    send_crashing_write(&mut nodes).await;
    let index = wait_until_blocked(&mut nodes, &dirs, &args).await;

    let ready = nodes[0]
        .wait_for("/readyz", |response| response.body.contains("is blocked"))
        .await;
    assert_eq!(ready.status, 503);
    for action in ["retry", "skip"] {
        assert!(
            ready.body.contains(&format!("/quorlite/{action}?index={index}")),
            "{}",
            ready.body
        );
    }
    let metrics = nodes[0].get("/metrics").await.body;
    assert!(
        metrics.contains(&format!("quorlite_blocked_entry_index {index}\n")),
        "{metrics}"
    );
    assert!(
        nodes[0].log().contains("applying it crashes the process"),
        "{}",
        nodes[0].log()
    );
    let rows = nodes[0].post_text("/db/query?level=none", SELECT_ROWS).await;
    assert!(rows.contains("[[1]]"), "{rows}");
    let rejected = nodes[0]
        .post_text("/db/execute", r#"["INSERT INTO t VALUES(2)"]"#)
        .await;
    assert!(rejected.contains("not_appended"), "{rejected}");

    nodes[0].send_signal("KILL");
    nodes[0].wait_for_exit().await;
    assert_eq!(wait_until_blocked(&mut nodes, &dirs, &args).await, index);
    let retried = nodes[0].post(&format!("/quorlite/retry?index={index}"), "").await;
    assert_eq!(retried.status, 200, "{}", retried.body);
    nodes[0].wait_for_exit().await;
    assert_eq!(wait_until_blocked(&mut nodes, &dirs, &args).await, index);
    let skipped = nodes[0].post(&format!("/quorlite/skip?index={index}"), "").await;
    assert_eq!(skipped.status, 200, "{}", skipped.body);
    nodes[0].wait_ready().await;

    send_crashing_write(&mut nodes).await;
    let index = wait_until_blocked(&mut nodes, &dirs, &args).await;
    library.stop_crashing();
    nodes[0].post(&format!("/quorlite/retry?index={index}"), "").await;
    nodes[0].wait_ready().await;
    nodes[0].send_signal("KILL");
    nodes[0].wait_for_exit().await;
    let [node] = nodes;
    let node = TestServer::spawn(&dir, &addresses_of(&node), &[&["-node-id", "n1"], &args[..]].concat());
    node.wait_ready().await;
    let rows = node.post_text("/db/query", SELECT_ROWS).await;
    assert!(rows.contains("[[1],[7]]"), "{rows}");
    node.stop().await;
}

#[tokio::test]
async fn cluster_recovers_from_a_write_that_crashes_all_nodes() {
    let library = CrashingExtension::new();
    let args = library.args();
    let mut cluster = TestCluster::form_with(&args).await;
    let dirs: Vec<PathBuf> = (0..3).map(|position| cluster.dir(position)).collect();
    cluster.nodes[0]
        .post_text("/db/execute", r#"["CREATE TABLE t(n)", "INSERT INTO t VALUES(1)"]"#)
        .await;
    send_crashing_write(&mut cluster.nodes).await;
    let index = wait_until_blocked(&mut cluster.nodes, &dirs, &args).await;
    // Wait for a leader. The leader can skip the entry once all voters report that they have not applied the entry.
    cluster.nodes[0]
        .wait_for("/leader", |response| response.status == 200)
        .await;
    let rejected = cluster.nodes[1]
        .post_text("/db/execute", r#"["INSERT INTO t VALUES(2)"]"#)
        .await;
    assert!(rejected.contains("not_appended"), "{rejected}");
    let skipped = cluster.nodes[1]
        .post(&format!("/quorlite/skip?index={index}"), "")
        .await;
    assert_eq!(skipped.status, 200, "{}", skipped.body);
    for node in &cluster.nodes {
        node.wait_ready().await;
    }

    send_crashing_write(&mut cluster.nodes).await;
    let index = wait_until_blocked(&mut cluster.nodes, &dirs, &args).await;
    library.stop_crashing();
    // One node retries the entry, and the other two resync their databases from that node.
    let retried = cluster.nodes[2]
        .post(&format!("/quorlite/retry?index={index}"), "")
        .await;
    assert_eq!(retried.status, 200, "{}", retried.body);
    for node in &cluster.nodes {
        node.wait_ready().await;
    }
    for node in &cluster.nodes[..2] {
        let resyncs = node.get("/status?key=store.divergence.resyncs").await;
        assert_eq!(resyncs.body.trim(), "1", "{}", node.log());
    }
    let written = cluster.nodes[0]
        .post_text("/db/execute", r#"["INSERT INTO t VALUES(3)"]"#)
        .await;
    assert!(!written.contains("error"), "{written}");
    for node in &cluster.nodes {
        let rows = node.post_text("/db/query?level=linearizable", SELECT_ROWS).await;
        assert!(rows.contains("[[1],[7],[3]]"), "{rows}");
    }
}
