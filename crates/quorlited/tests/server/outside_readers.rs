//! Tests reading a node's database from another process, through the link `db.sqlite`.
//!
//! The readers here have write access, like a careless user's `sqlite3`, so SQLite tries to delete the WAL on every close.

use std::fs;
use std::path::Path;

use launcher::{Addresses, TestServer};
use rusqlite::Connection;
use test_wait::wait_until;

use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

const CREATE_TABLE: &str = r#"["CREATE TABLE t(v)", "INSERT INTO t VALUES(1)"]"#;
const INCREMENT: &str = r#"["UPDATE t SET v = v + 1"]"#;

fn open_link(dir: &Path) -> Connection {
    Connection::open(dir.join("db.sqlite")).unwrap()
}

fn read_value(reader: &Connection) -> i64 {
    reader.query_row("SELECT v FROM t", [], |row| row.get(0)).unwrap()
}

/// Asserts that the link leads to `generation`, in which `t` contains `value`, and that the reader leaves the WAL alone.
fn assert_link(dir: &Path, generation: u64, value: i64) {
    let target = format!("db/{generation}/db.sqlite");
    assert_eq!(fs::read_link(dir.join("db.sqlite")).unwrap(), Path::new(&target));
    assert_eq!(read_value(&open_link(dir)), value);
    assert!(dir.join(format!("{target}-wal")).exists());
}

#[tokio::test]
async fn link_follows_loads_restarts_and_a_moved_directory() {
    let (temp_dir, dir) = temp_data_dir();
    let mut node = TestServer::start(&dir, &[]).await;
    node.post("/db/execute", CREATE_TABLE).await;
    assert_link(&dir, 1, 1);
    let error = open_link(&dir).execute_batch("PRAGMA busy_timeout=0; DELETE FROM t");
    assert!(error.unwrap_err().to_string().contains("locked"));
    for (target, value) in [("/db/load", 2), ("/boot", 3)] {
        let (status, body) = node.post_bytes(target, node.download("/db/backup").await).await;
        assert_eq!(status, 200, "{body}");
        assert_link(&dir, value as u64, value - 1);
        node.post("/db/execute", INCREMENT).await;
    }
    node.send_signal("KILL");
    node.wait_for_exit().await;

    let moved = temp_dir.path().join("moved");
    fs::rename(&dir, &moved).unwrap();
    // The first reader deletes the WAL. The second creates an empty one, and keeps its snapshot during the start.
    assert_eq!(read_value(&open_link(&moved)), 3);
    let reader = open_link(&moved);
    reader.execute_batch("BEGIN; SELECT * FROM t").unwrap();
    let node = TestServer::start(&moved, &[]).await;
    node.post("/db/execute", INCREMENT).await;
    assert_eq!(read_value(&reader), 3);
    drop(reader);
    assert_link(&moved, 3, 4);
}

#[tokio::test]
async fn link_follows_a_resync() {
    let cluster = TestCluster::form().await;
    cluster.nodes[0].post("/db/execute", CREATE_TABLE).await;
    let follower = &cluster.nodes[2];
    follower.post("/quorlite/resync", "").await;
    let is_resynced = |status: &serde_json::Value| status["resyncs"] == 1 && status["quarantined"] == false;
    follower
        .wait_for("/status?key=store.divergence", |response| is_resynced(&response.json()))
        .await;
    follower.get("/db/query?level=linearizable&q=SELECT+1").await;
    let path = follower.get("/status?key=store.sqlite3.path").await.json();
    let path = Path::new(path.as_str().unwrap());
    assert!(!path.ends_with("1/db.sqlite"));
    let link = cluster.dir(2).join("db.sqlite");
    assert_eq!(link.canonicalize().unwrap(), path.canonicalize().unwrap());
    assert_eq!(read_value(&open_link(&cluster.dir(2))), 1);
}

#[tokio::test]
async fn reader_of_a_replaced_database_finishes_its_transaction_and_then_fails() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post("/db/execute", CREATE_TABLE).await;
    let backup = node.download("/db/backup").await;
    // A file of this size would be truncated in steps before it is deleted.
    let insert = r#"["CREATE TABLE large AS SELECT printf('%.6000000c', 'x') AS v"]"#;
    node.post("/db/execute", insert).await;
    let reader = open_link(&dir);
    reader.execute_batch("BEGIN").unwrap();
    assert_eq!(read_value(&reader), 1);
    assert_eq!(node.post_bytes("/db/load", backup).await.0, 200);
    wait_until("the deletion of the old database", || {
        !dir.join("db/1").exists() && !dir.join("db/scratch-deleting-1").exists()
    })
    .await;
    let length = reader.query_row("SELECT length(v) FROM large", [], |row| row.get::<_, i64>(0));
    assert_eq!(length.unwrap(), 6_000_000);
    reader.execute_batch("COMMIT").unwrap();
    assert!(reader.execute_batch("SELECT v FROM t").is_err());
    assert_link(&dir, 2, 1);
}

#[tokio::test]
async fn regular_file_is_renamed_unless_the_directory_belongs_to_rqlite() {
    let (_temp_dir, dir) = temp_data_dir();
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("db.sqlite"), "mine").unwrap();
    fs::write(dir.join("raft.db"), "").unwrap();
    let mut rejected = TestServer::spawn(&dir, &Addresses::free(), &[]);
    assert_eq!(rejected.wait_for_exit().await.code(), Some(1));
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 2);
    assert_eq!(fs::read_to_string(dir.join("db.sqlite")).unwrap(), "mine");

    fs::remove_file(dir.join("raft.db")).unwrap();
    let node = TestServer::start(&dir, &[]).await;
    node.wait_for_log("db.sqlite.saved-1").await;
    assert_eq!(fs::read_to_string(dir.join("db.sqlite.saved-1")).unwrap(), "mine");
    node.post("/db/execute", CREATE_TABLE).await;
    assert_link(&dir, 1, 1);
}
