//! Authentication and permissions in the shell.

use std::io::Write as _;
use std::process::{Command, Stdio};

use launcher::Node;

/// Starts a node with authentication enabled. Also returns its users file.
fn start_node_with_authentication() -> (Node, tempfile::NamedTempFile) {
    let mut users = tempfile::NamedTempFile::new().unwrap();
    let text = r#"[{"username": "ada", "password": "s3:cret", "perms": ["all"]},
                   {"username": "reader", "password": "r3ad", "perms": ["query"]},
                   {"username": "runtime", "password": "r3ad", "perms": ["query", "execute"], "no_schema_changes": true},
                   {"username": "loader", "password": "r3ad", "perms": ["staff:insert"]},
                   {"username": "app", "perms": ["query"],
                    "token_hash": "b46c09677343261f0b439a472422225e3a230c9c094d6ab16762e2036b597053"},
                   {"username": "*", "perms": ["ready"]}]"#;
    users.write_all(text.as_bytes()).unwrap();
    let path = users.path().to_str().unwrap().to_owned();
    (Node::start_with(&["-node-id", "1", "-auth", &path]), users)
}

#[test]
fn a_read_only_user_can_query_but_not_write() {
    let (node, _users) = start_node_with_authentication();
    let run = |args: &[&str]| {
        let output = node
            .shell_command(&["-u", "reader:r3ad", "--csv"])
            .args(args)
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    assert_eq!(run(&["-e", "SELECT 6*7 AS n", "-e", "SELECT 7 AS n"]), "n\n42\nn\n7\n");
    assert_eq!(
        run(&["-e", "CREATE TABLE pet(id)"]),
        "Error: unauthorized: permission denied: this request requires the \"execute\" permission\n"
    );
}

#[test]
fn an_unauthorized_migration_is_reported_as_not_applied() {
    let (node, _users) = start_node_with_authentication();
    let directory = tempfile::tempdir().unwrap();
    // The file exceeds the socket buffers, so the server can reject it while the shell is still sending.
    let sql = format!("CREATE TABLE pet AS SELECT '{}' AS id", "x".repeat(8_000_000));
    std::fs::write(directory.path().join("1.sql"), sql).unwrap();
    for user in ["reader:r3ad", "runtime:r3ad"] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.args(["migrate", "-u", user, "-p", &node.port.to_string()]);
        let printed = String::from_utf8(command.arg(directory.path()).output().unwrap().stderr).unwrap();
        assert!(printed.contains("1 was not applied: unauthorized"), "{printed}");
        assert!(printed.contains("connect as a user who may"), "{printed}");
    }
}

#[test]
fn passwords_need_not_be_on_the_command_line() {
    let (node, _users) = start_node_with_authentication();
    let file = node.write_file("password", "s3:cret\n");
    let port = node.port.to_string();
    let address = format!("127.0.0.1:{port}");
    for line in [
        vec!["-p", &port, "-u", "ada", "-e", "SELECT 1"],
        vec!["settings", "-p", &port, "-u", "ada"],
        vec!["bench", "write", "--duration", "10ms", "-H", &address, "-u", "ada"],
    ] {
        let run = |args: &[&str], password: &str| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
            command.args(&line).args(args).stdin(Stdio::null());
            let output = command.env("QUORLITE_PASSWORD", password).output().unwrap();
            (
                output.status.success(),
                String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
            )
        };
        for (should_succeed, args, password) in [
            (true, vec!["--password-file", &file], ""),
            (true, vec![], "s3:cret"),
            (false, vec![], "wrong"),
            (false, vec![], ""),
        ] {
            let (succeeded, printed) = run(&args, password);
            assert_eq!(succeeded, should_succeed, "{line:?} {args:?} {password:?}: {printed}");
            assert!(!printed.contains("cret"), "{printed}");
        }
    }
}

#[test]
fn shell_authenticates_with_a_token() {
    let (node, _users) = start_node_with_authentication();
    let file = node.write_file("token", "t0ken\n");
    for (args, variable, expected) in [
        (vec!["--token-file", &file], None, "n\n7\n"),
        (vec![], Some("t0ken"), "n\n7\n"),
        (
            vec![],
            Some("wrong"),
            "unauthorized: the credentials are missing or wrong; use --user or --token-file\n",
        ),
    ] {
        let mut command = node.shell_command(&["--csv", "-e", "SELECT 7 AS n"]);
        command
            .args(&args)
            .envs(variable.map(|token| ("QUORLITE_TOKEN", token)));
        let output = command.output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(printed.ends_with(expected), "{args:?} {variable:?}: {printed}");
    }
}

#[test]
fn a_restricted_user_can_import_into_its_table() {
    let (node, _users) = start_node_with_authentication();
    let run = |user: &str, line: &str| node.shell_command(&["-u", user, "--csv", "-e", line]).output().unwrap();
    run(
        "ada:s3:cret",
        "CREATE TABLE staff(id INTEGER PRIMARY KEY, boss REFERENCES staff); CREATE TABLE other(id, boss)",
    );
    let file = node.write_file("staff.csv", "id,boss\n1,2\n2,\n");
    let output = run("loader:r3ad", &format!(".import {file} staff"));
    assert!(output.status.success(), "{output:?}");
    assert!(!run("loader:r3ad", &format!(".import {file} other")).status.success());
    let counts = "SELECT (SELECT count(*) FROM staff) AS a, (SELECT count(*) FROM other) AS b";
    assert_eq!(run("ada:s3:cret", counts).stdout, b"a,b\n2,0\n");
}
