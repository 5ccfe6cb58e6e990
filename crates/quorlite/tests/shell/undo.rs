//! Tests the common case of `quorlite undo` against a real node. Its other tests are in the `slow` target.

use std::process::Command;

use launcher::Node;
use serde_json::{Value, json};

fn run_json(node: &Node, args: &[&str]) -> Value {
    let output = Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .args(args)
        .args(["--json", "-p", &node.port.to_string()])
        .env_remove("RQLITE_HOST")
        .output()
        .unwrap();
    assert!(output.status.success(), "{args:?}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn undo_reverts_a_delete_and_keeps_later_writes() {
    let dir = tempfile::tempdir().unwrap();
    let sub = json!({"dir": dir.path().join("bucket"), "name": "main.gz"});
    let config = json!({"type": "file", "interval": "1h", "continuous": true, "delay": "100ms", "sub": sub});
    let path = dir.path().join("backup.json");
    std::fs::write(&path, config.to_string()).unwrap();
    let node = Node::start_with(&["-auto-backup", path.to_str().unwrap()]);
    node.execute("CREATE TABLE pet(id INTEGER PRIMARY KEY, name); INSERT INTO pet VALUES(1, 'Momo')");
    run_json(&node, &["backup", "now"]);
    node.execute("DELETE FROM pet");
    node.execute("INSERT INTO pet VALUES(2, 'Rex')");

    let found = run_json(&node, &["backup", "search", "DELETE FROM pet"]);
    run_json(&node, &["undo", &found["entries"][0]["index"].to_string()]);
    let names = node.execute("SELECT group_concat(name ORDER BY id) FROM pet");
    assert!(names.contains("Momo,Rex"), "{names}");
}
