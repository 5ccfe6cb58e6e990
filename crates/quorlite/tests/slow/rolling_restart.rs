//! `quorlite rolling-restart` against three real nodes under a simulated service manager.

use std::process::Command;

use launcher::SupervisedNode;

use crate::node::{http_get, is_ready, wait_until};
use crate::proxy_process::{Proxy, run_under_write_load};

fn run_rolling_restart(port: u16, command: &str) -> (bool, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .args([
            "rolling-restart",
            "-p",
            &port.to_string(),
            "--timeout",
            "60s",
            "--command",
            command,
        ])
        .env_remove("RQLITE_HOST")
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.success(), printed)
}

#[test]
fn all_nodes_are_upgraded_under_load_and_no_write_fails() {
    let dir = tempfile::tempdir().unwrap();
    let nodes = SupervisedNode::start_cluster(dir.path(), &[]);
    let proxy = Proxy::start_for_cluster(nodes[0].port, "127.0.0.1:0", 3);
    let home = dir.path().display();
    let command = format!("echo 1 > {home}/releases-ahead; kill $(cat {home}/$NODE_ADDRESS)");
    run_under_write_load(&proxy.address, |_| {
        let (succeeded, printed) = run_rolling_restart(nodes[0].port, &command);
        assert!(succeeded, "{printed}");
        let lines: Vec<&str> = printed.lines().collect();
        let restarted: Vec<&str> = lines
            .iter()
            .filter_map(|line| line.strip_suffix(": restarting"))
            .collect();
        assert_eq!(restarted.len(), 3, "{printed}");
        // The leader transfers leadership and is restarted last.
        let transfer_line = lines
            .iter()
            .position(|line| line.contains("transferred leadership"))
            .unwrap();
        assert_eq!(
            lines[transfer_line + 1],
            format!("{}: restarting", restarted[2]),
            "{printed}"
        );
        assert!(
            lines.last().unwrap().starts_with("all nodes restarted, running v"),
            "{printed}"
        );
    });
    check_version_skip_is_rejected(&nodes, |ahead| {
        std::fs::write(dir.path().join("releases-ahead"), ahead.to_string()).unwrap();
    });
}

/// Checks that a node in a cluster at version N+1 cannot skip to N+3, but can upgrade to N+2. N is the version that the
/// cluster started with. `install(k)` makes a node run version N+k after its next restart.
fn check_version_skip_is_rejected(nodes: &[SupervisedNode], install: impl Fn(u8)) {
    // Use the only node that starts without `-join`.
    let node = &nodes[0];
    install(3);
    node.restart();
    let mut response = String::new();
    wait_until("the version error", || {
        response = http_get(node.port, "/readyz").unwrap_or_default();
        response.contains("upgrade one release at a time")
    });
    assert!(
        response.contains("peer supports protocol versions 7 to 8, but this node supports 9 to 10"),
        "{response}"
    );
    install(2);
    node.restart();
    wait_until("the upgrade by one version", || is_ready(node.port));
}

#[test]
fn failed_restart_command_stops_the_rolling_restart() {
    let node = launcher::Node::start();
    let (succeeded, printed) = run_rolling_restart(node.port, "exit 3");
    assert!(
        !succeeded && printed.contains("the command failed (exit status: 3)"),
        "{printed}"
    );
}
