//! Tests a node whose standard output and standard error are a full pipe that nothing reads.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use launcher::TestServer;
use rustix::fs::{Mode, OFlags};
use test_wait::TEST_TIMEOUT;

use crate::support::server::temp_data_dir;

/// Starts a node in `dir`. The pipe blocks for as long as the returned file is open.
fn spawn_with_blocked_log(dir: &Path, args: &[&str]) -> (TestServer, File) {
    let path = dir.with_file_name("pipe");
    assert!(Command::new("mkfifo").arg(&path).status().unwrap().success());
    let flags = OFlags::RDWR | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let mut pipe = File::from(rustix::fs::open(&path, flags, Mode::empty()).unwrap());
    while pipe.write(b"\n").is_ok() {}
    let redirect = format!("exec >'{}' 2>&1", path.display());
    (TestServer::spawn_in_shell(&redirect, &[], dir, args), pipe)
}

#[tokio::test]
async fn node_with_a_blocked_log_serves_and_counts_the_dropped_lines() {
    let (_temp_dir, dir) = temp_data_dir();
    let (server, _pipe) = spawn_with_blocked_log(&dir, &["-raft-log-level", "DEBUG"]);
    server.wait_ready().await;
    let deadline = Instant::now() + TEST_TIMEOUT;
    while server
        .get("/metrics")
        .await
        .metric("quorlite_dropped_log_lines_total")
        .unwrap()
        == 0
    {
        assert!(Instant::now() < deadline, "no line was dropped");
        // The node logs each connection that ends before its handshake.
        for _ in 0..50 {
            tokio::net::TcpStream::connect(&server.raft).await.unwrap();
        }
    }
    let response = server.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    assert!(!response.contains("error"), "{response}");
    server.stop().await;
}

#[tokio::test]
async fn fatal_error_ends_a_node_with_a_blocked_log() {
    let (_temp_dir, dir) = temp_data_dir();
    let _owner = TestServer::start(&dir, &[]).await;
    let (mut server, _pipe) = spawn_with_blocked_log(&dir, &[]);
    assert_eq!(server.wait_for_exit().await.code(), Some(1));
}
