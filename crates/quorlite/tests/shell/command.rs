//! Command-line handling: usage errors, exit codes and connection options.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Output, Stdio};

use launcher::{Node, free_port, rqlite_command};

use crate::node::{http_get, run_with_stdin};

fn run_quorlite(line: &str) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .args(line.split_whitespace())
        .env_remove("RQLITE_HOST")
        .output()
        .unwrap()
}

#[test]
fn usage_errors_exit_with_2_and_help_with_0() {
    let output = run_quorlite("bench wrote");
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("invalid value 'wrote'"));
    let output = run_quorlite("bench --help");
    assert_eq!(output.status.code(), Some(0));
    assert!(String::from_utf8_lossy(&output.stdout).contains("--clients"));
}

#[test]
fn errors_do_not_quote_a_misplaced_address_with_a_secret() {
    for line in [
        "proxy --listen https://:s3cret@db1:4001,db2:4001",
        "proxy --listen=https://db1:4001?authToken=s3cret",
        "proxy -p https://:s3cret@db1:4001",
        "proxy -phttps://:s3cret@db1:4001",
        "-phttps://db1:4001?authToken=s3cret",
        "-iphttps://:s3cret@db1:4001,db2:4001",
        "proxy ada:s3cret@db1:4001",
        "doctor ada:s3cret@db1:4001",
        "ada:s3cret@db1:4001",
        r#"ada:"s3cret"@db1:4001"#,
        "--token-file https://:s3cret@db1:4001",
        "-s https -c https://:s3cret@db1:4001",
        "doctor --token-file https://:s3cret@db1:4001",
        "bench --rqbench -n https://:s3cret@db1:4001 x",
        "status -s https -c https://:s3cret@db1:4001,db2:4001",
        "status --json -s https -c https://:s3cret@db1:4001",
    ] {
        let output = run_quorlite(line);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "{line}");
        assert!(error.contains("[redacted]") && !error.contains("s3cret"), "{error}");
        assert!(!String::from_utf8_lossy(&output.stdout).contains("s3cret"), "{line}");
    }
}

#[test]
fn errors_do_not_quote_an_address_that_ends_with_whitespace() {
    for end in ["\r", "\n", " "] {
        for words in ["", "proxy", "doctor", "status", "proxy --listen", "--token-file"] {
            let output = Command::new(env!("CARGO_BIN_EXE_quorlite"))
                .args(words.split_whitespace())
                .arg(format!("https://:s3cret@db1:4001{end}"))
                .output()
                .unwrap();
            let error = String::from_utf8_lossy(&output.stderr);
            assert!(!output.status.success(), "{words} {end:?}");
            assert!(error.contains("Error: ") && !error.contains("s3cret"), "{error}");
        }
    }
}

#[test]
fn the_shell_reports_an_unknown_option() {
    let output = run_quorlite("--nope");
    assert!(String::from_utf8_lossy(&output.stderr).contains("Error: undefined option --nope"));
    let output = run_quorlite("select");
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("use -e"));
    assert!(String::from_utf8_lossy(&run_quorlite("-h").stdout).contains("--alternatives"));
    assert!(String::from_utf8_lossy(&run_quorlite("-v").stdout).starts_with("Version v"));
}

#[test]
fn rejects_arguments_that_are_not_utf8() {
    let sql: &std::ffi::OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"INSERT INTO pet(nick) VALUES('Zo\xeb')");
    let output = Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .arg("-e")
        .arg(sql)
        .output()
        .unwrap();
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(
        (output.status.code(), text.as_str()),
        (Some(2), "Error: the arguments must be UTF-8\n")
    );
}

#[test]
fn reports_an_unreachable_node() {
    let port = free_port();
    let output = run_quorlite(&format!("bench write -H 127.0.0.1:{port}"));
    assert_eq!(output.status.code(), Some(1));
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(text.contains(&port.to_string()) && text.contains("refused"), "{text}");
    let output = run_with_stdin(
        Command::new(env!("CARGO_BIN_EXE_quorlite")).args(["-p", &port.to_string()]),
        "SELECT 1;",
    );
    assert_eq!((output.status.code(), output.stdout.len()), (Some(1), 0));
    // Scripts written for rqlite expect one line of error output and exit code 0.
    let output = run_with_stdin(rqlite_command().args(["-p", &port.to_string()]), "");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!((output.status.code(), text.lines().count()), (Some(0), 1), "{text}");
    assert!(text.starts_with("ERR! ") && text.contains("refused"), "{text}");
}

#[test]
fn fails_over_to_the_next_host() {
    let node = Node::start();
    let one = free_port();
    let other = free_port();
    let args = [
        "-H",
        "127.0.0.1",
        "-p",
        &one.to_string(),
        "-a",
        &format!("127.0.0.1:{other},127.0.0.1:{}", node.port),
    ];
    let mut shell = rqlite_command();
    let output = run_with_stdin(shell.args(args), ".ready\n");
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(
        printed.contains(&format!("127.0.0.1:{}> ready\n", node.port)),
        "{printed}"
    );
    assert!(String::from_utf8(output.stderr).unwrap().contains("[client] "));
    let args = ["-p", &one.to_string(), "-a", &format!("127.0.0.1:{other}")];
    let output = run_with_stdin(rqlite_command().args(args), "");
    assert_eq!(
        String::from_utf8(output.stdout).unwrap(),
        "ERR! no host available to perform the request\n"
    );
}

#[test]
fn uses_the_http_proxy_except_for_loopback() {
    let node = Node::start();
    let run = |host: &str, proxy: u16, direct: &str| {
        let mut shell = node.shell_command(&["-H", host, "--csv", "-e", "SELECT 6*7 AS n"]);
        shell
            .env("HTTP_PROXY", format!("http://127.0.0.1:{proxy}"))
            .env("NO_PROXY", direct);
        let output = shell.output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    // Use the node as the HTTP proxy. Its error about the unknown host name proves that the request was sent to the
    // proxy.
    let rejected = run("db.invalid", node.port, "");
    assert!(rejected.contains("unrecognized host name db.invalid"), "{rejected}");
    assert_eq!(run("127.0.0.1", free_port(), ""), "n\n42\n");
    assert!(run("db.invalid", node.port, ".invalid").starts_with("Error: "));
}

#[test]
fn generates_man_pages_and_completion_scripts() {
    for (line, parts) in [
        ("bash", ["--alternatives", "--dry-run", "--retry-timeout"]),
        ("zsh", ["--alternatives", "--dry-run", "--retry-timeout"]),
        ("fish", ["-l alternatives", "-l dry-run", "-l retry-timeout"]),
    ] {
        let text = String::from_utf8(run_quorlite(&format!("generate {line}")).stdout).unwrap();
        assert!(parts.iter().all(|part| text.contains(part)), "{line}: {text}");
        assert!(text.contains("transfer-leadership"), "{line}: {text}");
    }
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path().join("man1");
    assert!(
        run_quorlite(&format!("generate man {}", directory.display()))
            .status
            .success()
    );
    for (page, parts) in [
        ("quorlite.1", ["\\-\\-alternatives", "\\&.import", "RQLITE_HOST"]),
        (
            "quorlite-migrate.1",
            ["\\-\\-alternatives", "\\-\\-dry\\-run", "quorlite\\-migrate"],
        ),
        (
            "quorlite.1",
            ["acts on a running cluster", "quorlite\\-status", "quorlite\\-verify"],
        ),
        (
            "quorlite-node-remove.1",
            ["quorlite node remove", "\\-\\-force", "\\-\\-json"],
        ),
        (
            "quorlite-restore-file.1",
            ["quorlite\\-restore\\-file", "quorlite restore file", "\\-\\-help"],
        ),
    ] {
        let text = std::fs::read_to_string(directory.join(page)).unwrap();
        assert!(parts.iter().all(|part| text.contains(part)), "{page}: {text}");
    }
}

#[test]
fn subcommands_reject_invalid_command_lines() {
    for (line, reason) in [
        (
            "rolling-restart --command a --command b",
            "'--command <COMMAND>' cannot be used multiple times",
        ),
        ("rolling-restart -c ca.pem", "not provided:\n  --command"),
        ("rolling-restart -c ca.pem --command true", "--ca-cert requires HTTPS"),
        (
            "rolling-restart -s https -c ca.pem --command true",
            "ca.pem: No such file",
        ),
        ("bench", "<WORKLOAD>"),
        ("bench write read", "unexpected argument 'read'"),
        ("bench write -e VACUUM", "cannot be used with"),
        ("bench write --clients 0", "'0' for '--clients"),
        ("bench write --duration 5x", "'5x' for '--duration"),
        ("bench write --rate 0", "'0' for '--rate"),
        ("bench write --batch 0", "'0' for '--batch"),
        ("settings -H a -H b", "cannot be used multiple times"),
        ("settings set", "NAME=on|off"),
        ("settings set writes=off", "writes=on or writes=paused"),
        ("settings set auto_backups=maybe", "followed by =on or =off"),
        ("settings set changes=a,", "changes=TABLE"),
        ("migrate status", "expected one directory"),
        ("migrate -dry-run d", "did you mean --dry-run?"),
        ("-p 1 migrate status", "expected one directory"),
    ] {
        let output = run_quorlite(line);
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success() && text.contains(reason), "{line}: {text}");
    }
}

#[test]
fn prints_stored_dates_and_rejects_a_lone_pragma() {
    let node = Node::start();
    node.execute("CREATE TABLE visit(day DATE)");
    node.execute("INSERT INTO visit VALUES('2026-03-01')");
    assert_eq!(node.execute("SELECT day FROM visit"), "day\n2026-03-01\n");
    let file = node.path("visit.csv");
    node.execute(&format!(".export {file} visit"));
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "day\n2026-03-01\n");
    // When invoked as `rqlite`, the shell keeps rqlite's date format.
    let mut shell = node.rqlite_shell_command(&["--csv", "-e", "SELECT day FROM visit"]);
    assert_eq!(shell.output().unwrap().stdout, b"day\n2026-03-01T00:00:00Z\n");
    let output = node.shell_command(&["-e", "PRAGMA foreign_keys=ON"]).output().unwrap();
    let printed = String::from_utf8(output.stderr).unwrap();
    assert!(
        !output.status.success() && printed.contains("quorlite settings set foreign_keys=on"),
        "{printed}"
    );
}

#[test]
fn prints_values_as_they_are_stored() {
    let node = Node::start();
    node.execute("CREATE TABLE t(flag BOOLEAN, data BLOB); INSERT INTO t VALUES(7, x'00ff')");
    let query = "SELECT *, x'ff80' AS bytes, 1.0 AS real, CAST(x'61ff' AS TEXT) AS text FROM t";
    let output = node.shell_command(&["-m", "line", "-e", query]).output().unwrap();
    assert_eq!(
        String::from_utf8(output.stdout).unwrap(),
        " flag = 7\n data = X'00FF'\nbytes = X'FF80'\n real = 1.0\n text = a\u{fffd}\n"
    );
    assert!(
        !node
            .shell_command(&["--csv", "-e", query])
            .output()
            .unwrap()
            .status
            .success()
    );
}

#[test]
fn accepts_the_habits_of_sqlite3_and_psql() {
    let node = Node::start();
    node.execute("CREATE TABLE t(a, b); INSERT INTO t VALUES(1, NULL)");
    let run = |script: &str| {
        let mut shell = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        let output = run_with_stdin(shell.arg(format!("http://{}", node.http_address())), script);
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let file = node.path("once.csv");
    let once = format!(".mode csv\n.once {file}\nSELECT 1 AS a;\nSELECT 2 AS b;");
    for (script, expected) in [
        (".mode csv\n\\dt\n\\d\n\\q\nSELECT 1;", "name\nt\nname\nt\n"),
        (".mode line\n\\d t", "-- sql\nCREATE TABLE t(a, b);\n"),
        (".mode csv\n.headers off\n.nullvalue NULL\nSELECT * FROM t;", "1,NULL\n"),
        (".mode jsonl\n.nullvalue x\nSELECT b FROM t;", "{\"b\":null}\n"),
        (
            ".mode table\n.header off\n.nullvalue ''\nSELECT * FROM t;",
            "+---+---+\n| 1 |   |\n+---+---+\n",
        ),
        (&once, "b\n2\n"),
    ] {
        assert_eq!(run(script), expected, "{script}");
    }
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "a\n1\n");
    assert!(run(".dump").ends_with(" VALUES(1,NULL);\nCOMMIT;\n"));
}

#[test]
fn errors_for_the_commands_of_psql_name_the_equivalent() {
    let node = Node::start();
    for (line, equivalent) in [("\\x auto", ".mode line"), ("\\timing", ".timer on"), ("\\e", ".edit")] {
        let mut shell = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        let output = run_with_stdin(shell.arg(format!("http://{}", node.http_address())), line);
        assert!(!output.status.success(), "{line}: {output:?}");
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(printed.contains(&format!("use {equivalent}")), "{line}: {printed}");
    }
}

#[test]
fn connection_errors_name_their_likely_cause() {
    let node = Node::start();
    let status = http_get(node.port, "/status?key=store.addr").unwrap();
    let raft = status.rsplit('"').nth(1).unwrap();
    for (url, hint) in [
        (format!("http://{raft}"), "not its Raft port"),
        (format!("https://{}", node.http_address()), "does not use TLS"),
        (format!("http://127.0.0.1:{}", free_port()), "that quorlited is running"),
    ] {
        let printed = String::from_utf8(run_quorlite(&format!("{url} -e .tables")).stderr).unwrap();
        assert!(printed.starts_with("Error: ") && printed.contains(hint), "{printed}");

        let mut proxy = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        proxy.args(["proxy", "-l", "127.0.0.1:0", "-H", &url]);
        let mut proxy = proxy.stderr(Stdio::piped()).spawn().unwrap();
        let first_line = BufReader::new(proxy.stderr.take().unwrap()).lines().next();
        proxy.kill().unwrap();
        proxy.wait().unwrap();
        let first_line = first_line.unwrap().unwrap();
        assert!(first_line.contains(hint), "{first_line}");
    }
}
