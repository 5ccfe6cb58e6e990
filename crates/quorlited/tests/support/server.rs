//! Helpers for tests that run a [`TestServer`].

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use launcher::TestServer;
use net::{Channel, Dial as _, NodeSecrets, TcpTransport};
use test_wait::Wait;
use tokio::runtime::Handle;

/// Runs `quorlited` to completion, and returns its exit code, standard output and standard error.
pub fn run_quorlited(args: &[&str]) -> (Option<i32>, String, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_quorlited"))
        .args(args)
        .output()
        .unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// Returns a temporary directory, and the path of a data directory inside it that does not exist yet. Dropping the
/// `TempDir` deletes both.
pub fn temp_data_dir() -> (tempfile::TempDir, PathBuf) {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path().join("data");
    (temp_dir, dir)
}

/// Returns the node's peak resident memory in MiB.
pub fn peak_memory_mib(server: &TestServer) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.process_id())).unwrap();
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    kib.trim_end_matches("kB").trim().parse::<u64>().unwrap() >> 10
}

/// Sends a GET request with `headers`, which may include a `Host` that differs from the server's address.
pub fn send_get(server: &TestServer, target: &str, headers: &[(&str, &str)]) -> http_wire::Response {
    let request = http_wire::Request::get(target).with_headers(headers.iter().copied());
    request.send(&server.http).unwrap()
}

/// Waits until all nodes report the same applied index and content hash.
pub async fn assert_same_content(nodes: &[TestServer]) {
    let wait = Wait::start();
    // Query every node in each round, because any of them may be behind, and an election appends another entry.
    loop {
        let mut hashes = Vec::new();
        for node in nodes {
            let response = node.get("/quorlite/hash").await;
            hashes.push((response.status, response.body));
        }
        if hashes.iter().all(|hash| hash.0 == 200 && hash.1 == hashes[0].1) {
            return;
        }
        wait.pause(format!("identical content: {hashes:?}")).await;
    }
}

/// Asserts that a peer without the cluster secret can open only `Channel::Admission`, the channel for join requests.
pub async fn assert_unauthenticated_peer_can_only_join(node: &TestServer) {
    let unauthenticated = TcpTransport::new(Duration::from_secs(20), Handle::current, NodeSecrets::default());
    for channel in [Channel::Control, Channel::Append, Channel::Bulk, Channel::Service] {
        let rejected = unauthenticated.dial(&node.raft, channel).await.unwrap_err();
        assert!(
            rejected.to_string().contains("do not share a cluster secret"),
            "{rejected}"
        );
    }
    unauthenticated.dial(&node.raft, Channel::Admission).await.unwrap();
}

/// A users file in which any client may read and write, but only the user `node` may join the cluster.
const USERS_JSON: &str = r#"[
    {"username":"node","password":"s3cret","perms":["all"]},
    {"username":"*","perms":["status","ready","query","execute"]}]"#;

/// Writes [`USERS_JSON`] to a file in `temp_dir`, and returns the flags that make a node use the file and join as the
/// user `node`.
pub fn write_users_file(temp_dir: &tempfile::TempDir) -> [String; 4] {
    let path = temp_dir.path().join("users.json");
    std::fs::write(&path, USERS_JSON).unwrap();
    ["-auth", path.to_str().unwrap(), "-join-as", "node"].map(str::to_owned)
}
