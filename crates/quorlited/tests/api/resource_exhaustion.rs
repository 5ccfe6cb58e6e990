//! Tests nodes with a full disk, read-only temporary directories or too few file descriptors. A node must report the
//! problem and recover.

use std::process::Command;
use std::time::Instant;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::server::{TEST_TIMEOUT, TestServer, temp_data_dir};

/// A wrapper that runs a command in its own mount namespace.
const MOUNT_NAMESPACE_WRAPPER: &[&str] = &["unshare", "-m"];

const CREATE_TABLE: &str = r#"["CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)"]"#;
const INSERT_ROWS: &str =
    r#"["INSERT INTO t(a) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 30000) SELECT x FROM c"]"#;
/// A write that needs a temporary file for its statement journal, which SQLite uses to roll the statement back.
const UPDATE_ALL_ROWS: &str = r#"["UPDATE t SET a=a+100000"]"#;
/// A query that needs a temporary file, because its `DISTINCT` clause collects more data than SQLite keeps in memory.
const LARGE_SORT_QUERY: &str = "/db/query?q=SELECT+count(*)+FROM+(SELECT+DISTINCT+a+%7C%7C+hex(zeroblob(500))+FROM+t)";

/// Returns whether this machine allows tests to mount file systems.
pub fn can_mount() -> bool {
    let tried = Command::new("unshare")
        .args(["-m", "mount", "-t", "tmpfs", "t", "/mnt"])
        .output();
    tried.is_ok_and(|output| output.status.success())
}

#[tokio::test]
async fn temporary_files_are_created_inside_the_data_directory() {
    if !can_mount() {
        return;
    }
    let temp_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    // Make the temporary directories read-only instead of hiding them, because the repository may be checked out inside
    // one of them.
    let read_only = format!(
        "for at in /tmp /var/tmp; do mount --rbind $at $at; done; mount --bind '{0}' '{0}'
         for at in /tmp /var/tmp; do mount -o remount,bind,ro $at; done; cd /tmp",
        temp_dir.path().display()
    );
    let server =
        TestServer::start_in_shell(&read_only, MOUNT_NAMESPACE_WRAPPER, &temp_dir.path().join("data"), &[]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    server.post_text("/db/execute", INSERT_ROWS).await;
    let response = server.post_text("/db/execute", UPDATE_ALL_ROWS).await;
    assert!(
        response.contains(r#""rows_affected":30000"#),
        "{response}\n{}",
        server.log()
    );
    let response = server.get(LARGE_SORT_QUERY).await.body;
    assert!(response.contains("[[30000]]"), "{response}");
    server.stop().await;
}

/// A write that fills the disk before it times out.
const DISK_FILLING_WRITE: &str = r#"["INSERT INTO b WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT randomblob(100000) FROM c"]"#;

#[tokio::test]
async fn write_that_fills_the_disk_fails_and_frees_the_space() {
    if !can_mount() {
        return;
    }
    let temp_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let disk = temp_dir.path().display();
    let small = format!("mount -t tmpfs -o size=160m t {disk}");
    let server = TestServer::start_in_shell(&small, MOUNT_NAMESPACE_WRAPPER, &temp_dir.path().join("data"), &[]).await;
    server.post_text("/db/execute", r#"["CREATE TABLE b(x)"]"#).await;
    let written = server.post("/db/execute", DISK_FILLING_WRITE).await.body;
    assert!(written.contains("write_discarded"), "{written}");
    // Retry the write, because the node checks the free disk space only periodically.
    let deadline = Instant::now() + TEST_TIMEOUT;
    loop {
        let response = server.post_text("/db/execute", r#"["INSERT INTO b VALUES(1)"]"#).await;
        if response.contains(r#""rows_affected":1"#) {
            break;
        }
        assert!(
            response.contains("nearly full") && Instant::now() < deadline,
            "{response}\n{}",
            server.log()
        );
    }
    server.stop().await;
}

#[tokio::test]
async fn idle_connections_do_not_starve_the_store_of_descriptors() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start_in_shell("ulimit -n 256", &[], &dir, &[]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    server.post_text("/db/execute", INSERT_ROWS).await;
    let mut idle = Vec::new();
    for _ in 0..300 {
        idle.push(TcpStream::connect(&server.http).await.unwrap());
    }
    // Use the newest connection. The server has reached its connection limit, so it closes older idle connections to
    // accept this one.
    let newest = idle.last_mut().unwrap();

    let request = format!(
        "POST /db/execute HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{UPDATE_ALL_ROWS}",
        UPDATE_ALL_ROWS.len()
    );
    newest.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    newest.read_to_string(&mut response).await.unwrap();
    assert!(
        response.contains(r#""rows_affected":30000"#),
        "{response}\n{}",
        server.log()
    );
    drop(idle);
    server.wait_for("/readyz", |response| response.status == 200).await;
    server.stop().await;
}
