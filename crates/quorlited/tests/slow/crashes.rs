//! Tests a write that crashes the node that executes it. The write must not reach the log, and a client that retries it
//! must not be able to keep the cluster down. Also tests what a crash leaves in the database files.

use std::fs;
use std::path::{Path, PathBuf};

use hyper::Method;
use launcher::{Addresses, TestServer};

use crate::support::cluster::TestCluster;
use crate::support::extension::compile_extension;
use crate::support::server::temp_data_dir;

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

/// The compiled [`EXTENSION_SOURCE`], and the marker file whose existence makes `crash()` abort the process.
struct CrashingExtension {
    dir: tempfile::TempDir,
    fault: PathBuf,
}

impl CrashingExtension {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let elsewhere = std::env::temp_dir();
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

/// Sends the crashing write to `node`, which is the leader, and restarts the node after it has crashed.
async fn crash_and_restart(node: &mut TestServer, dir: &Path, args: &[&str]) {
    let json = [("content-type", "application/json")];
    let response = node.try_send(Method::POST, "/db/execute", &json, CRASHING_WRITE).await;
    assert!(response.is_err(), "{response:?}");
    assert_eq!(node.wait_for_exit().await.code(), None);
    *node = TestServer::spawn(dir, &addresses_of(node), args);
    node.wait_ready().await;
}

#[tokio::test]
async fn write_is_rejected_after_crashing_the_node_twice() {
    let library = CrashingExtension::new();
    let args = [&["-node-id", "n1"], &library.args()[..]].concat();
    let (_temp_dir, dir) = temp_data_dir();
    let mut node = TestServer::start(&dir, &args).await;
    node.post_text("/db/execute", r#"["CREATE TABLE t(n)"]"#).await;
    for _ in 0..2 {
        crash_and_restart(&mut node, &dir, &args).await;
        node.post_text("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
    }
    let rejected = node.post("/db/execute", CRASHING_WRITE).await.body;
    assert!(rejected.contains("has crashed the server twice"), "{rejected}");
    assert!(rejected.contains("write_discarded"), "{rejected}");
    let rows = node.post_text("/db/query", SELECT_ROWS).await;
    assert!(rows.contains("[[1],[1]]"), "{rows}");
    node.stop().await;
}

#[tokio::test]
async fn crashing_write_affects_only_the_leader() {
    let library = CrashingExtension::new();
    let args = library.args();
    let mut cluster = TestCluster::form_with(&args).await;
    let dir = cluster.dir(0);
    let leader = &mut cluster.nodes[0];
    leader.post_text("/db/execute", r#"["CREATE TABLE t(n)"]"#).await;
    crash_and_restart(leader, &dir, &[&["-node-id", "n1"], &args[..]].concat()).await;
    assert!(cluster.nodes.iter_mut().all(|node| !node.has_exited()));

    library.stop_crashing();
    let written = cluster.nodes[1].post_text("/db/execute", CRASHING_WRITE).await;
    assert!(!written.contains("error"), "{written}");
    for node in &cluster.nodes {
        let rows = node.post_text("/db/query?level=linearizable", SELECT_ROWS).await;
        assert!(rows.contains("[[7]]"), "{rows}");
    }
}

#[tokio::test]
async fn plain_sqlite_sees_only_committed_entries_in_the_files_of_a_killed_leader() {
    let mut cluster = TestCluster::form().await;
    let database = cluster.dir(0).join("db/1/db.sqlite");
    let [leader, followers @ ..] = &mut cluster.nodes[..] else {
        panic!("the cluster has no nodes");
    };
    let setup = r#"["CREATE TABLE t(n)", "INSERT INTO t VALUES('committed')"]"#;
    leader.post_text("/db/execute", setup).await;
    followers.iter().for_each(|follower| follower.send_signal("KILL"));
    let unreplicated = r#"["INSERT INTO t VALUES('unreplicated')"]"#;
    leader.post("/db/execute?timeout=100ms", unreplicated).await;
    leader.send_signal("KILL");
    leader.wait_for_exit().await;

    let wal = fs::read(database.with_extension("sqlite-wal")).unwrap();
    assert!(
        wal.windows(12).any(|bytes| bytes == b"unreplicated"),
        "the write was not executed"
    );
    let connection = rusqlite::Connection::open(database).unwrap();
    let query = |sql| connection.query_row(sql, [], |row| row.get::<_, String>(0)).unwrap();
    assert_eq!(query("SELECT group_concat(n) FROM t"), "committed");
    assert_eq!(query("PRAGMA integrity_check"), "ok");
}
