//! Tests the common cases of `quorlite undo` and of a table restore against a real node. Their other
//! tests are in the `slow` target.

use std::process::{Command, Output};

use launcher::Node;
use serde_json::{Value, json};
use tempfile::TempDir;

fn run_shell(node: &Node, args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .args(args)
        .args(["-p", &node.port.to_string()])
        .env_remove("RQLITE_HOST")
        .output()
        .unwrap()
}

fn run_json(node: &Node, args: &[&str]) -> Value {
    let output = run_shell(node, &[args, &["--json"]].concat());
    assert!(output.status.success(), "{args:?}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Starts a node that archives its log, runs `setup`, and deletes all pets. Also returns the index of that accident.
fn cause_accident(dir: &TempDir, setup: &str) -> (Node, String) {
    let sub = json!({"dir": dir.path().join("bucket"), "name": "main.gz"});
    let config = json!({"type": "file", "interval": "1h", "continuous": true, "delay": "100ms", "sub": sub});
    let path = dir.path().join("backup.json");
    std::fs::write(&path, config.to_string()).unwrap();
    let node = Node::start_with(&["-extensions=vec", "-auto-backup", path.to_str().unwrap()]);
    node.execute(&format!(
        "CREATE TABLE pet(id INTEGER PRIMARY KEY, name); INSERT INTO pet VALUES(1, 'Momo'); {setup}"
    ));
    run_json(&node, &["backup", "now"]);
    node.execute("DELETE FROM pet");
    let found = run_json(&node, &["backup", "search", "DELETE FROM pet"]);
    let index = found["entries"][0]["index"].to_string();
    (node, index)
}

#[test]
fn undo_reverts_a_delete_and_keeps_later_writes() {
    let dir = tempfile::tempdir().unwrap();
    let (node, index) = cause_accident(&dir, "");
    node.execute("INSERT INTO pet VALUES(2, 'Rex')");
    run_json(&node, &["undo", &index]);
    let names = node.execute("SELECT group_concat(name ORDER BY id) FROM pet");
    assert!(names.contains("Momo,Rex"), "{names}");
}

#[test]
fn undo_needs_a_confirmation_if_a_later_delete_matched_no_rows() {
    let dir = tempfile::tempdir().unwrap();
    let (node, index) = cause_accident(&dir, "");
    let delete = "DELETE FROM pet WHERE name = 'Momo'";
    node.execute(&format!("BEGIN; {delete}; COMMIT"));
    for (flags, code, count) in [(&[][..], 1, 0), (&["--dry-run"], 3, 0), (&["--yes"], 3, 1)] {
        let output = run_shell(&node, &[&["undo", &index], flags].concat());
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(printed.contains(delete), "{printed}");
        assert_eq!(node.execute("SELECT count(*) AS n FROM pet"), format!("n\n{count}\n"));
    }
}

#[test]
fn table_restore_needs_an_exception_for_a_vector_index() {
    let dir = tempfile::tempdir().unwrap();
    let setup = "CREATE VIRTUAL TABLE near USING vec0(v float[1]);
        CREATE TRIGGER removed AFTER DELETE ON pet BEGIN DELETE FROM near WHERE rowid = old.id; END";
    let (node, index) = cause_accident(&dir, setup);
    for (flags, code, count) in [(&[][..], 1, 0), (&["--except", "near"], 3, 1)] {
        let output = run_shell(
            &node,
            &[&["restore", "tables", "pet", "--before", &index], flags].concat(),
        );
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(format!("{output:?}").contains("virtual table near"), "{output:?}");
        assert_eq!(node.execute("SELECT count(*) AS n FROM pet"), format!("n\n{count}\n"));
    }
}
