//! Tests `quorlite status`, `quorlite node` and `quorlite verify` against real nodes.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use launcher::Node;
use serde_json::{Value, json};

use crate::node::wait_until;

fn make_command(port: u16, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command
        .args(line.split(' '))
        .args(["-p", &port.to_string()])
        .env_remove("RQLITE_HOST");
    command
}

/// Runs a command, checks its exit code, and returns its standard output.
#[track_caller]
fn run(node: &Node, line: &str, code: i32) -> String {
    let output = make_command(node.port, line).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[track_caller]
fn run_json(node: &Node, line: &str, code: i32) -> Value {
    serde_json::from_str(&run(node, &format!("{line} --json"), code)).unwrap()
}

#[track_caller]
fn assert_fails(node: &Node, line: &str, text: &str) {
    let report = run_json(node, line, 1);
    assert!(report["error"].as_str().unwrap().contains(text), "{line}: {report}");
}

fn list_column(report: &Value, name: &str) -> Vec<Value> {
    report["nodes"]
        .as_array()
        .unwrap()
        .iter()
        .map(|node| node[name].clone())
        .collect()
}

fn start_replica(leader: &Node) -> Node {
    Node::start_with(&["-node-id", "r1", "-raft-non-voter", "-join", &leader.raft_address])
}

#[test]
fn nodes_are_verified_resynced_and_removed() {
    let first = Node::start_with(&["-node-id", "n1"]);
    let [second, third] = ["n2", "n3"].map(|id| Node::start_with(&["-node-id", id, "-join", &first.raft_address]));
    first.execute("CREATE TABLE t(a); INSERT INTO t VALUES(zeroblob(100000))");
    assert_eq!(run(&first, "node wait n2", 0), "n2 is ready.\n");
    assert_eq!(
        run(&third, "node transfer-leadership n2", 0),
        "Leadership transferred.\n"
    );
    for node in [&first, &second] {
        assert_eq!(
            run(node, "node transfer-leadership n2", 0),
            "n2 is already the leader.\n"
        );
    }
    run(&first, "node transfer-leadership n4", 1);
    let status = run_json(&first, "status", 0);
    assert_eq!(list_column(&status, "role"), ["follower", "leader", "follower"]);
    assert!(status["database_bytes"].as_u64().unwrap() > 100_000, "{status}");
    assert_eq!(status["last_backup"]["state"], "not_configured");

    let hashes = list_column(&run_json(&first, "verify", 0), "hash");
    first.execute("INSERT INTO t VALUES(1)");
    assert_ne!(list_column(&run_json(&first, "verify", 0), "hash"), hashes);

    let resynced = run(&first, "node resync n3", 0);
    assert!(
        resynced.starts_with("n3 has resynced.\nwarning: any backups that n3"),
        "{resynced}"
    );
    let quarantines = [&first, &second, &third].map(|node| run(node, "status store.divergence.quarantines", 0));
    assert_eq!(quarantines, ["0\n", "0\n", "1\n"]);
    assert!(run(&third, "verify", 0).ends_with("  ok\nAll nodes have identical data.\n"));

    drop(third);
    assert_eq!(
        list_column(&run_json(&first, "status", 0), "state"),
        ["up", "up", "unreachable"]
    );
    assert_eq!(
        list_column(&run_json(&first, "verify", 3), "result"),
        ["ok", "ok", "not checked"]
    );
    for line in ["node resync n3", "node wait n3 --timeout 1ms"] {
        assert_fails(&first, line, "n3 is unreachable");
    }
    for line in ["node remove n4", "node resync n4"] {
        assert_fails(&first, line, "current members: n1, n2, n3");
    }
    assert_fails(&second, "node remove n1", "force the removal");
    run(&first, "node remove n3", 0);
    assert_eq!(list_column(&run_json(&second, "status", 0), "id"), ["n1", "n2"]);

    // Each leader hands over first.
    assert!(run(&first, "node resync n2", 0).starts_with("n2 has resynced.\n"));
    run(&first, "node remove n1", 0);
    assert_eq!(list_column(&run_json(&second, "status", 0), "id"), ["n2"]);
}

#[test]
fn verify_reports_a_corrupt_index_until_it_is_rebuilt() {
    let node = Node::start();
    // The new column changes the meaning of "done", so the index lacks a row.
    node.execute(
        r#"CREATE TABLE job(status); CREATE INDEX open_job ON job(status) WHERE status <> "done";
           INSERT INTO job VALUES('done'); ALTER TABLE job ADD COLUMN done DEFAULT 0"#,
    );
    assert_eq!(list_column(&run_json(&node, "verify", 3), "result"), ["corrupt"]);
    wait_until("the problem", || {
        run(&node, "status", 0).contains("; run `quorlite doctor`")
    });
    assert_fails(&node, &format!("node resync {}", node.id()), "no other voter");
    node.execute("REINDEX");
    run(&node, "verify", 0);
}

#[test]
fn wait_outlasts_a_restart() {
    let mut node = Node::start();
    let mut command = make_command(node.port, "node wait --timeout 60s");
    let mut waiting = node.restart_after(|| {
        let mut waiting = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(waiting.stderr.as_mut().unwrap())
            .read_line(&mut line)
            .unwrap();
        assert!(line.starts_with("waiting: ") && line.contains("refused"), "{line}");
        waiting
    });
    assert!(waiting.wait().unwrap().success());
    assert_eq!(run(&node, "status store.raft.state", 0), "Leader\n");
    assert_fails(&node, "status store.nothing", "no such key");
}

#[test]
fn wait_does_not_accept_the_readiness_of_another_node() {
    let first = Node::start_with(&["-node-id", "n1"]);
    let address = first.http_address();
    let _replica = Node::start_with(&[
        "-node-id",
        "r1",
        "-raft-non-voter",
        "-join",
        &first.raft_address,
        "-http-adv-addr",
        &address,
    ]);
    wait_until("the wrong address to be reported", || {
        run(&first, "node wait r1 --timeout 1ms --json", 1).contains("instead of r1")
    });
}

#[test]
fn last_backup_is_unknown_unless_the_leader_reports_it() {
    let dir = tempfile::tempdir().unwrap();
    let sub = json!({"dir": dir.path().join("bucket"), "name": "main.gz"});
    let path = dir.path().join("backup.json");
    std::fs::write(&path, json!({"type": "file", "interval": "1h", "sub": sub}).to_string()).unwrap();
    let mut node = Node::start_with(&["-auto-backup", path.to_str().unwrap()]);
    let status = run(&node, "status", 0);
    assert!(
        status.contains("Last backup: unknown (there may be none; run `quorlite backup list`)"),
        "{status}"
    );

    node.execute("CREATE TABLE t(a)");
    run(&node, "backup now", 0);
    node.restart_after(|| ());
    run(&node, "node wait", 0);
    wait_until("the stored backup", || {
        let status = run_json(&node, "status", 0);
        let state = &status["last_backup"]["state"];
        assert!(state == "unknown" || state == "stored", "{status}");
        state == "stored"
    });
}

#[test]
fn a_replica_without_backup_configuration_refers_to_the_voters() {
    let dir = tempfile::tempdir().unwrap();
    let sub = json!({"dir": dir.path().join("bucket"), "name": "main.gz"});
    let config = json!({"type": "file", "interval": "1h", "continuous": true, "sub": sub});
    let path = dir.path().join("backup.json");
    std::fs::write(&path, config.to_string()).unwrap();
    let leader = Node::start_with(&["-node-id", "n1", "-auto-backup", path.to_str().unwrap()]);
    let replica = start_replica(&leader);
    leader.execute("CREATE TABLE t(a)");
    wait_until("the log archive", || {
        run(&replica, "status", 0).contains("Z (log archive)")
    });
    run(&leader, "backup now", 0);
    let download = format!("backup download {} --at 1", replica.path("past.sqlite"));
    for line in [
        "backup now",
        "backup list",
        "backup verify",
        "backup search x",
        "backup retire 0123456789abcdef",
        &download,
        "restore backup",
        "restore tables t --at 1",
    ] {
        assert_fails(&replica, line, "connect to a voter instead, e.g. n1");
    }
    let status = run_json(&replica, "status", 0);
    assert_eq!(list_column(&status, "role"), ["leader", "read replica"]);
    assert_eq!(status["last_backup"]["state"], "stored");

    drop(leader);
    let status = run(&replica, "status", 0);
    assert!(status.contains("Last backup: unknown (there is no leader)"), "{status}");
    for line in ["verify", "node resync r1"] {
        assert_fails(&replica, line, "there is no leader");
    }
    assert_fails(&replica, "node wait --timeout 1ms", "is not ready after 1ms");
}

#[test]
fn a_missing_permission_is_named() {
    let users = tempfile::NamedTempFile::new().unwrap();
    let entries = json!([
        {"username": "monitor", "password": "pw", "perms": ["status"]},
        {"username": "reader", "password": "pw", "perms": ["query"]},
        {"username": "*", "perms": ["ready"]},
    ]);
    std::fs::write(&users, entries.to_string()).unwrap();
    let node = Node::start_with(&["-node-id", "n1", "-auth", users.path().to_str().unwrap()]);
    run(&node, "node wait", 0);
    run(&node, "status -u monitor:pw", 0);
    for (line, permission) in [
        ("status -u reader:pw", "status"),
        ("node wait n1 -u reader:pw", "status"),
        ("verify -u monitor:pw", "snapshot"),
        ("node resync n1 -u monitor:pw", "load"),
        ("node remove n1 -u monitor:pw", "remove"),
        ("node transfer-leadership -u monitor:pw", "leader-ops"),
    ] {
        assert_fails(&node, line, &format!("requires the \"{permission}\" permission"));
    }
}

#[test]
fn settings_and_bench_print_json() {
    let node = Node::start();
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, parent REFERENCES t); INSERT INTO t VALUES(1, 2)");
    let changed = run_json(&node, "settings set foreign_keys=on", 0);
    assert_eq!(changed["foreign_key_violations"], json!([{"table": "t", "rows": 1}]));
    assert_eq!(run_json(&node, "settings", 0)["foreign_keys"], true);
    let report = run_json(&node, "bench write --duration 200ms --batch 2", 0);
    assert_eq!(
        node.execute("SELECT count(*) AS n FROM bench_write"),
        format!("n\n{}\n", report["statements"])
    );
}

#[test]
fn paused_writes_fail_in_the_shell_with_a_known_outcome() {
    let node = Node::start();
    node.execute("CREATE TABLE t(n)");
    assert_eq!(
        run_json(&node, "settings set writes=paused", 0),
        json!({"writes": "paused"})
    );
    assert!(run(&node, "settings", 0).ends_with("writes=paused\n"));
    for sql in [
        "INSERT INTO t VALUES(1)",
        "BEGIN IMMEDIATE; SELECT 1; INSERT INTO t VALUES(1); COMMIT",
        "BEGIN CONCURRENT; INSERT INTO t VALUES(1); COMMIT",
    ] {
        let output = make_command(node.port, "--csv").args(["-e", sql]).output().unwrap();
        let message = String::from_utf8(output.stderr).unwrap();
        assert!(
            !output.status.success() && message.contains("paused"),
            "{sql}: {message}"
        );
        assert!(!message.contains("taken effect"), "{sql}: {message}");
    }
    assert_eq!(node.execute("SELECT count(*) AS n FROM t"), "n\n0\n");
    run(&node, "settings set writes=on", 0);
    node.execute("INSERT INTO t VALUES(1)");
}
