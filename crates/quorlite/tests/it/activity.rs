//! Tests `.statements`, `.plan` with a statement's ID, and `.events` against a real node.

use crate::node::{Node, wait_until};

/// Runs `line` with `quorlite -e`. Returns the exit code and stderr.
fn run_failing_command(node: &Node, line: &str) -> (Option<i32>, String) {
    let output = node.shell_command(&["-e", line]).output().unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn statements_are_listed_and_explained_by_id() {
    let node = Node::start();
    node.execute("CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT); INSERT INTO pet VALUES(1, 'Momo'), (2, 'Rex')");
    assert_eq!(
        node.execute(".statements reset"),
        "The statement statistics were reset.\n"
    );
    for nick in ["Momo", "Rex", "Ada"] {
        node.execute(&format!("SELECT id FROM pet WHERE nick = '{nick}'"));
    }
    let listed = node.execute(".statements scans");
    assert!(
        listed.starts_with("id,calls,total_ms,max_ms,rows,errors,scans,sql\n"),
        "{listed}"
    );
    let line = listed.lines().find(|line| line.contains("FROM pet")).unwrap();
    let [id, "3", _, _, "2", "0", "3", "SELECT id FROM pet WHERE nick = ?"] = line.split(',').collect::<Vec<_>>()[..]
    else {
        panic!("{listed}");
    };
    let plan = "SELECT id FROM pet WHERE nick = ?\nQUERY PLAN\n└─ SCAN pet\n";
    assert_eq!(node.execute(&format!(".plan {id}")), plan);
    for (line, message) in [
        (".plan 00000000", "no statement has the ID 00000000"),
        (".statements speed", "invalid argument 'speed'"),
        (".events many", "invalid number of events 'many'"),
    ] {
        let (code, error) = run_failing_command(&node, line);
        assert!(code == Some(1) && error.contains(message), "{line}: {code:?} {error}");
    }
}

#[test]
fn events_are_listed_oldest_first() {
    let node = Node::start();
    wait_until("the election is listed", || {
        node.execute(".events").contains("was elected leader")
    });
    let listed = node.execute(".events");
    let kinds: Vec<&str> = listed.lines().filter_map(|line| line.split(',').nth(1)).collect();
    assert_eq!(kinds[..3], ["kind", "startup", "election"], "{listed}");
    assert_eq!(node.execute(".events 1").lines().count(), 2);
}

#[test]
fn doctor_exits_with_the_code_of_the_most_urgent_problem() {
    let run_doctor = |host: &str| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_quorlite"));
        let output = command.args(["doctor", "--json", "-H", host]).output().unwrap();
        let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        (output.status.code().unwrap(), report["problems"][0]["name"].clone())
    };
    let node = Node::start();
    let host = node.http_address();
    assert_eq!(run_doctor(&host), (0, serde_json::Value::Null));
    drop(node);
    assert_eq!(run_doctor(&host), (2, "node_unreachable".into()));
}
