//! The command itself: what it says to a line that it cannot run, and with which exit code.

use std::process::{Command, Output};

use crate::node::{Node, pipe, rqlite_command};

fn quorlite(line: &str) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .args(line.split_whitespace())
        .env_remove("RQLITE_HOST")
        .output()
        .unwrap()
}

/// A port that was free a moment ago and is closed again.
fn closed() -> u16 {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap().port()
}

#[test]
fn a_senseless_line_exits_with_2_and_help_with_0() {
    let output = quorlite("bench wrote");
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("unknown work \"wrote\""));
    let output = quorlite("bench --help");
    assert_eq!(output.status.code(), Some(0));
    assert!(String::from_utf8_lossy(&output.stdout).contains("--failover-trace"));
}

#[test]
fn the_shell_names_a_bad_option() {
    let output = quorlite("--nope");
    assert!(String::from_utf8_lossy(&output.stderr).contains("ERR! undefined option --nope"));
    let output = quorlite("select");
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("use -e"));
    assert!(String::from_utf8_lossy(&quorlite("-h").stdout).contains("--alternatives"));
    assert!(String::from_utf8_lossy(&quorlite("-v").stdout).starts_with("Version v"));
}

#[test]
fn sql_that_is_no_utf8_is_refused() {
    let sql: &std::ffi::OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"INSERT INTO pet(nick) VALUES('Zo\xeb')");
    let output = Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .arg("-e")
        .arg(sql)
        .output()
        .unwrap();
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(
        (output.status.code(), text.as_str()),
        (Some(2), "quorlite: the arguments must be UTF-8\n")
    );
}

#[test]
fn a_node_that_is_not_there_is_named() {
    let port = closed();
    let output = quorlite(&format!("bench write -n 1 -a 127.0.0.1:{port}"));
    assert_eq!(output.status.code(), Some(1));
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(text.contains(&port.to_string()) && text.contains("refused"), "{text}");
    let output = pipe(
        Command::new(env!("CARGO_BIN_EXE_quorlite")).args(["-p", &port.to_string()]),
        "SELECT 1;",
    );
    assert_eq!((output.status.code(), output.stdout.len()), (Some(1), 0));
    // Scripts written for rqlite expect one line and exit code 0.
    let output = pipe(rqlite_command().args(["-p", &port.to_string()]), "");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!((output.status.code(), text.lines().count()), (Some(0), 1), "{text}");
    assert!(text.starts_with("ERR! ") && text.contains("refused"), "{text}");
}

#[test]
fn the_next_host_takes_over() {
    let node = Node::start();
    let (one, other) = (closed(), closed());
    let words = [
        "-H",
        "127.0.0.1",
        "-p",
        &one.to_string(),
        "-a",
        &format!("127.0.0.1:{other},127.0.0.1:{}", node.port),
    ];
    let mut shell = rqlite_command();
    let output = pipe(shell.args(words), ".ready\n");
    let said = String::from_utf8(output.stdout).unwrap();
    assert!(said.contains(&format!("127.0.0.1:{}> ready\n", node.port)), "{said}");
    assert!(String::from_utf8(output.stderr).unwrap().contains("[client] "));
    let words = ["-p", &one.to_string(), "-a", &format!("127.0.0.1:{other}")];
    let output = pipe(rqlite_command().args(words), "");
    assert_eq!(
        String::from_utf8(output.stdout).unwrap(),
        "ERR! no host available to perform the request\n"
    );
}

#[test]
fn proxies_are_asked_for_what_is_not_on_this_machine() {
    let node = Node::start();
    let run = |host: &str, proxy: u16, direct: &str| {
        let mut shell = node.shell(&["-H", host, "--csv", "-e", "SELECT 6*7 AS n"]);
        shell
            .env("HTTP_PROXY", format!("http://127.0.0.1:{proxy}"))
            .env("NO_PROXY", direct);
        let output = shell.output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    // The node is sent what a proxy is, and does not take another's name for its own.
    let refused = run("db.invalid", node.port, "");
    assert!(refused.contains("does not go by the name db.invalid"), "{refused}");
    assert_eq!(run("127.0.0.1", closed(), ""), "n\n42\n");
    assert!(run("db.invalid", node.port, ".invalid").starts_with("ERR! "));
}

#[test]
fn shells_take_the_generated_scripts() {
    for shell in ["bash", "zsh", "fish"] {
        let script = quorlite(&format!("generate {shell}")).stdout;
        assert!(!script.is_empty());
        // Where a shell is installed, it judges.
        let Ok(mut child) = Command::new(shell)
            .arg("-n")
            .stdin(std::process::Stdio::piped())
            .spawn()
        else {
            continue;
        };
        std::io::Write::write_all(&mut child.stdin.take().unwrap(), &script).unwrap();
        assert!(child.wait().unwrap().success(), "{shell}");
    }
}

#[test]
fn rolling_restart_reads_its_line_as_the_other_tools_do() {
    for (line, reason) in [
        (
            "rolling-restart --command a --command b",
            "option --command is given twice",
        ),
        ("rolling-restart -c ca.pem", "say how to restart one node"),
        ("rolling-restart -c ca.pem --command true", "ca.pem: No such file"),
        ("settings -H a -H b", "option --host is given twice"),
    ] {
        let output = quorlite(line);
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success() && text.contains(reason), "{line}: {text}");
    }
}

#[test]
fn dates_are_shown_as_they_are_stored_and_warnings_too() {
    let node = Node::start();
    node.execute("CREATE TABLE visit(day DATE)");
    node.execute("INSERT INTO visit VALUES('2026-03-01')");
    assert_eq!(node.execute("SELECT day FROM visit"), "day\n2026-03-01\n");
    let file = node.path("visit.csv");
    node.execute(&format!(".export {file} visit"));
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "day\n2026-03-01\n");
    // Scripts of rqlite's shell get its form.
    let mut shell = node.rqlite_shell(&["--csv", "-e", "SELECT day FROM visit"]);
    assert_eq!(shell.output().unwrap().stdout, b"day\n2026-03-01T00:00:00Z\n");
    let output = node.shell(&["-e", "PRAGMA foreign_keys=ON"]).output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(
        said.starts_with("Warning: ") && said.contains("quorlite settings set foreign_keys=on"),
        "{said}"
    );
}
