//! Tests imports and exports against a real node. Exported data must match the imported data, and a failed command must
//! not leave partial tables or files behind.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use launcher::Node;

use crate::node::run_with_stdin;

/// Runs `line` with `quorlite -e`. Returns the exit code, and stdout followed by stderr.
fn run_shell(node: &Node, line: &str) -> (i32, String) {
    let output = node.shell_command(&["-e", line]).output().unwrap();
    let printed = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8(printed).unwrap())
}

#[test]
fn downloaded_backups_are_private() {
    let node = Node::start();
    node.write_file("interrupted.part", "");
    for (command, name) in [(".backup", "new"), (".backup", "interrupted"), (".dump", "dump")] {
        let path = node.path(name);
        assert_eq!(run_shell(&node, &format!("{command} {path}")).0, 0);
        assert_eq!(std::fs::metadata(path).unwrap().permissions().mode() & 0o777, 0o600);
    }
}

#[test]
fn table_list_has_views_but_no_internal_tables() {
    let node = Node::start();
    node.execute("CREATE TABLE sqlitex(id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE VIEW v AS SELECT 1; ANALYZE");
    assert_eq!(node.execute(".tables"), "name\nsqlitex\nv\n");
}

#[test]
fn import_and_export_round_trip() {
    let node = Node::start();
    let rows: String = (0..12_345)
        .map(|n| format!("{n},{}.5,\"name, {n}\",0{n}\n", n % 7))
        .collect();
    let text = format!("id,weight,name,zip\n{rows}");
    let from = node.write_file("pets.csv", &text);
    let to = node.path("out.csv");
    let (code, printed) = run_shell(&node, &format!(".import {from} pets"));
    assert_eq!(code, 0, "{printed}");
    assert!(
        printed.contains("new table pets(id INTEGER, weight REAL, name TEXT, zip TEXT)"),
        "{printed}"
    );
    assert_eq!(
        node.execute("SELECT count(*), sum(id), sum(weight), typeof(zip) FROM pets"),
        format!(
            "count(*),sum(id),sum(weight),typeof(zip)\n12345,{},{},text\n",
            12_344 * 12_345 / 2,
            {
                let sum: u64 = (0..12_345_u64).map(|n| n % 7).sum();
                sum as f64 + 12_345.0 * 0.5
            }
        )
    );
    let (code, printed) = run_shell(&node, &format!(".export {to} pets"));
    assert_eq!((code, printed.contains("12345 rows")), (0, true), "{printed}");
    assert_eq!(std::fs::read_to_string(&to).unwrap(), text);
    // Exporting and importing the rows as TSV and JSON Lines must also preserve them.
    for name in ["pets.tsv", "pets.jsonl"] {
        let file = node.path(name);
        let table = name.replace('.', "_");
        for line in [
            format!(".export {file} SELECT * FROM pets"),
            format!(".import {file} {table}"),
        ] {
            let (code, printed) = run_shell(&node, &line);
            assert_eq!(code, 0, "{line}: {printed}");
        }
        let difference = format!("SELECT count(*) AS n FROM (SELECT * FROM pets EXCEPT SELECT * FROM {table})");
        assert_eq!(node.execute(&difference), "n\n0\n", "{name}");
    }
}

#[test]
fn every_format_preserves_values_and_storage_classes() {
    let node = Node::start();
    let rows = r#"(NULL), (''), (x''), (x'00ff'), (x'616263'), (1), (-1), (0), (9223372036854775807), (1.0), (-0.5),
        (1e20), (1e21), (1e-7), (9e999), (0.30000000000000004), ('1'), ('1.0'), ('007'), ('1e5'), ('true'), ('NA'),
        ('NULL'), ('\N'), ('\x00'), ('9.0e+999'), (' a'), ('é"'''), ('[1]'), ('{"$blob":"00"}'), ('2026-03-01'),
        ('a,b;c' || char(9)), ('a' || char(13, 10) || 'b'), ('a' || char(0) || 'b')"#;
    let tables = [
        (
            "wide",
            "a, b BOOLEAN, c DATE, d TEXT, e REAL, f BLOB",
            "x, x, x, x, x, x",
        ),
        ("narrow", "a", "x"),
    ];
    for (table, definition, columns) in tables {
        node.execute(&format!(
            "CREATE TABLE {table}({definition}); \
             WITH v(x) AS (VALUES {rows}) INSERT INTO {table} SELECT {columns} FROM v"
        ));
        let dump = || {
            let path = node.path("dump.sql");
            assert_eq!(run_shell(&node, &format!(".dump {path} {table}")).0, 0);
            std::fs::read_to_string(path).unwrap()
        };
        let expected = dump();
        for format in ["csv", "tsv", "json", "jsonl", "sql"] {
            let file = node.path(&format!("rows.{format}"));
            let load = match format {
                "sql" => format!(".read {file}"),
                _ => format!(".import {file} {table}"),
            };
            for line in [format!(".export {file} {table}"), format!("DELETE FROM {table}"), load] {
                let (code, printed) = run_shell(&node, &line);
                assert_eq!(code, 0, "{line}: {printed}");
            }
            assert_eq!(dump(), expected, "{format}");
            if format != "sql" {
                let query = format!("SELECT * FROM {table}");
                let printed = node.shell_command(&["--mode", format, "-e", &query]).output().unwrap();
                assert_eq!(printed.stdout, std::fs::read(&file).unwrap(), "--mode {format}");
            }
            assert!(format != "sql" || !std::fs::read(&file).unwrap().contains(&b'\r'));
        }
    }
}

#[test]
fn export_and_import_reject_text_that_is_not_utf8() {
    let node = Node::start();
    for (name, content) in [
        ("a.csv", &b"a\nM\xfcller\n"[..]),
        ("a.json", b"[{\"a\":\"M\xfcller\"}]"),
    ] {
        let file = node.write_file(name, content);
        assert_eq!(run_shell(&node, &format!(".import {file} t")).0, 1, "{name}");
        let (code, printed) = run_shell(&node, &format!(".export {file} SELECT CAST(x'4dfc' AS TEXT) AS a"));
        let message = "column a contains text that is not valid UTF-8";
        assert_eq!((code, printed.contains(message)), (1, true), "{printed}");
    }
}

#[test]
fn a_bad_line_is_reported_and_rolls_back_the_import() {
    let node = Node::start();
    node.execute("CREATE TABLE pets(id INTEGER PRIMARY KEY, name TEXT)");
    node.execute("INSERT INTO pets VALUES(7000, 'here before')");
    let rows: String = (1..=9_000).map(|n| format!("{n},x\n")).collect();
    let file = node.write_file("pets.csv", format!("id,name\n{rows}"));
    let (code, printed) = run_shell(&node, &format!(".import {file} pets"));
    assert_eq!(code, 1, "{printed}");
    assert!(
        printed.contains("line 7001: UNIQUE constraint failed: pets.id"),
        "{printed}"
    );
    assert_eq!(node.execute("SELECT count(*) AS n FROM pets"), "n\n1\n");
    let file = node.write_file("short.csv", "id,name\n1,a\n2\n");
    let (code, printed) = run_shell(&node, &format!(".import {file} new"));
    assert_eq!((code, printed.contains("line 3")), (1, true), "{printed}");
    assert!(!run_shell(&node, ".tables").1.contains("new"));
}

#[test]
fn reports_a_leftover_staging_table() {
    let node = Node::start();
    node.execute("CREATE TABLE \"pets: unfinished import 4711\"(id INTEGER)");
    let file = node.write_file("pets.csv", "id\n1\n");
    let hint = "If the import is no longer running: DROP TABLE \"pets: unfinished import 4711\";";
    let (code, printed) = run_shell(&node, &format!(".import {file} pets"));
    assert_eq!((code, printed.contains(hint)), (0, true), "{printed}");
    let (_, printed) = run_shell(&node, &format!(".import {file} others"));
    assert!(!printed.contains(hint), "{printed}");
    let (_, printed) = run_shell(&node, ".doctor");
    assert!(printed.contains(hint), "{printed}");
    node.execute("DROP TABLE \"pets: unfinished import 4711\";");
    let (_, printed) = run_shell(&node, ".doctor");
    assert!(printed.contains("No problems found."), "{printed}");
}

#[test]
fn rolled_back_writes_print_no_row_count() {
    let node = Node::start();
    node.execute("CREATE TABLE pet(id INTEGER PRIMARY KEY)");
    let output = node
        .shell_command(&["--csv", "-e", "INSERT INTO pet VALUES(1); INSERT INTO pet VALUES(1)"])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(String::from_utf8(output.stdout).unwrap(), "");
    assert_eq!(
        String::from_utf8(output.stderr).unwrap(),
        "Error: UNIQUE constraint failed: pet.id\n\
         Nothing was changed, because statements that are sent together are atomic.\n"
    );
    assert_eq!(node.execute("SELECT count(*) AS n FROM pet"), "n\n0\n");
    let mixed = "INSERT INTO pet VALUES(1); SELECT id FROM pet; DELETE FROM pet";
    assert_eq!(node.execute(mixed), "1 row affected\nid\n1\n1 row affected\n");
}

#[test]
fn errors_set_the_exit_code_except_when_piped_to_rqlite() {
    let node = Node::start();
    assert_eq!(run_shell(&node, "SELECT * FROM nothing").0, 1);
    assert_eq!(run_shell(&node, "SELECT 1").0, 0);
    let broken = "SELECT * FROM nothing;\nSELECT 1;\n";
    assert_eq!(
        run_with_stdin(&mut node.shell_command(&[]), broken).status.code(),
        Some(1)
    );
    assert_eq!(
        run_with_stdin(&mut node.rqlite_shell_command(&[]), broken)
            .status
            .code(),
        Some(0)
    );
    let output = node
        .shell_command(&["--json", "-e", "SELECT 1 AS a; SELECT 2 AS b"])
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("\"b\": 2"), "{text}");
}

#[test]
fn statements_from_execute_flags_run_in_order_until_one_fails() {
    let node = Node::start();
    let args = [
        "--csv",
        "-e",
        "CREATE TABLE pet(nick TEXT)",
        "-e",
        "INSERT INTO pet VALUES('momo'), (NULL)",
        "-e",
        "SELECT nick FROM pet",
        "-e",
        "SELECT * FROM pets",
        "-e",
        "DELETE FROM pet",
    ];
    let output = node.shell_command(&args).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    // A row with only NULL is written as `\N`, because an empty line would be skipped. The error goes to stderr, not to
    // stdout.
    assert_eq!(
        String::from_utf8(output.stdout).unwrap(),
        "0 rows affected\n2 rows affected\nnick\nmomo\n\\N\n"
    );
    assert_eq!(
        String::from_utf8(output.stderr).unwrap(),
        "Error: no such table: pets\n"
    );
    assert_eq!(node.execute("SELECT count(*) AS n FROM pet"), "n\n2\n");
}

#[test]
fn a_failed_export_preserves_the_existing_file() {
    let node = Node::start();
    node.execute("CREATE TABLE pet(nick TEXT)");
    for (name, command) in [("pets.csv", ".export"), ("pets.sql", ".dump")] {
        let file = node.write_file(name, "precious");
        let (code, printed) = run_shell(&node, &format!("{command} {file} pets"));
        assert_eq!((code, printed.contains("no such table: pets")), (1, true), "{printed}");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "precious", "{command}");
        assert!(!std::path::Path::new(&format!("{file}.part")).exists());
        assert_eq!(run_shell(&node, &format!("{command} {file} pet")).0, 0);
        assert_ne!(std::fs::read_to_string(&file).unwrap(), "precious", "{command}");
    }
}

#[test]
fn read_command_runs_multi_line_statements() {
    let node = Node::start();
    let text = "CREATE TABLE pet(\n  nick TEXT\n);\nINSERT INTO pet VALUES('momo'), ('rex');\n\nDELETE FROM pet\n\nWHERE nick = 'rex';\n";
    let file = node.write_file("pets.sql", text);
    let (code, printed) = run_shell(&node, &format!(".read {file}"));
    assert_eq!(code, 0, "{printed}");
    assert_eq!(node.execute("SELECT nick FROM pet"), "nick\nmomo\n");
}

/// Runs `quorlite` with the words of `line` against `port`. Returns the exit code and stderr.
fn run_command(port: u16, line: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.args(line).args(["-p", &port.to_string()]);
    let output = command.env_remove("RQLITE_HOST").output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

/// Starts a proxy that speaks HTTP/1.0 to the node at `port`, and drops the length and the last 3 bytes of every backup.
fn start_truncating_proxy(port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy_port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut lines = BufReader::new(&client).lines().map_while(Result::ok);
            let Some(request) = lines.next() else { continue };
            lines.find(String::is_empty);
            let mut node = TcpStream::connect(("127.0.0.1", port)).unwrap();
            write!(node, "{}\r\n\r\n", request.replace("HTTP/1.1", "HTTP/1.0")).unwrap();
            let mut response = Vec::new();
            node.read_to_end(&mut response).unwrap();
            if request.contains("/db/backup") {
                response.truncate(response.len() - 3);
                if let Some(at) = response
                    .windows(14)
                    .position(|name| name.eq_ignore_ascii_case(b"content-length"))
                {
                    response[at] = b'x';
                }
            }
            client.write_all(&response).unwrap();
        }
    });
    proxy_port
}

#[test]
fn download_fails_if_rqlite_reports_an_error_in_a_trailer() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            BufReader::new(&client)
                .lines()
                .map_while(Result::ok)
                .find(String::is_empty);
            let head =
                "HTTP/1.1 200 OK\r\nConnection: close\r\nX-Rqlite-Version: v10.11.3\r\nTransfer-Encoding: chunked";
            let body = "8\r\nCOMMIT;\n\r\n0\r\nX-Stream-Error: disk I/O error";
            let _ = write!(client, "{head}\r\nTrailer: X-Stream-Error\r\n\r\n{body}\r\n\r\n");
        }
    });
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("dump.sql");
    let mut shell = std::process::Command::new(env!("CARGO_BIN_EXE_quorlite"));
    let output = shell
        .args(["-p", &port, "-e", &format!(".dump {}", file.display())])
        .output()
        .unwrap();
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("incomplete: disk I/O error"),
        "{output:?}"
    );
    assert!(!output.status.success() && !file.exists());
}

#[test]
fn truncated_download_preserves_the_existing_file() {
    let node = Node::start();
    node.execute("CREATE TABLE pet(nick TEXT)");
    let proxy_port = start_truncating_proxy(node.port);
    let file = node.path("backup");
    for line in [
        &["backup", "download", &file][..],
        &["backup", "download", &file, "--vacuum"],
        &["backup", "download", &file, "--gzip"],
        &["backup", "download", &file, "--sql"],
        &["backup", "download", &file, "--sql", "--gzip"],
        &["-e", &format!(".backup {file}")],
        &["-e", &format!(".dump {file}")],
        &["-e", ".dump"],
    ] {
        node.write_file("backup", "precious");
        let (code, printed) = run_command(proxy_port, line);
        assert_eq!((code, printed.contains("is incomplete")), (1, true), "{printed}");
        assert_eq!(std::fs::read(&file).unwrap(), b"precious", "{line:?}");
        assert_eq!(run_command(node.port, line).0, 0, "{line:?}");
    }
}

#[test]
fn concurrent_download_to_the_same_file_is_rejected() {
    let node = Node::start();
    let partial = std::fs::File::create(node.path("backup.part")).unwrap();
    partial.lock().unwrap();
    let (code, printed) = run_command(node.port, &["backup", "download", &node.path("backup")]);
    assert_eq!((code, printed.contains("another command")), (1, true), "{printed}");
}

#[test]
fn file_with_a_wal_or_a_hot_journal_is_neither_restored_nor_replaced() {
    let node = Node::start();
    node.execute("CREATE TABLE pet(nick TEXT)");
    let file = node.path("app.db");
    let link = node.path("link.db");
    std::os::unix::fs::symlink(&file, &link).unwrap();
    assert_eq!(run_command(node.port, &["backup", "download", &file]).0, 0);
    for (name, active, inactive) in [
        ("app.db-wal", &b"\x37\x7f\x06\x82"[..], &b""[..]),
        ("app.db-journal", b"\xd9\xd5\x05\xf9", &[0; 28]),
    ] {
        for line in [
            &["restore", "file", &file][..],
            &["restore", "file", &link],
            &["-e", &format!(".restore {file}")],
            &["-e", &format!(".boot {file}")],
            &["backup", "download", &file],
            &["-e", &format!(".backup {link}")],
        ] {
            node.write_file(name, active);
            let (code, printed) = run_command(node.port, line);
            assert_eq!((code, printed.contains(name)), (1, true), "{line:?}: {printed}");
            node.write_file(name, inactive);
            assert_eq!(run_command(node.port, line).0, 0, "{line:?}");
        }
    }
    let compressed = node.path("old.db.gz");
    assert_eq!(
        run_command(node.port, &["backup", "download", &compressed, "--gzip"]).0,
        0
    );
    for name in ["old.db-wal", "old.db-wal.gz"] {
        node.write_file(name, "frames");
        let (code, printed) = run_command(node.port, &["restore", "file", &compressed]);
        assert_eq!((code, printed.contains(name)), (1, true), "{printed}");
    }
}

#[test]
fn restore_and_boot_read_a_pipe() {
    let node = Node::start();
    node.execute("CREATE TABLE pet(nick TEXT); INSERT INTO pet VALUES('momo')");
    let file = node.path("copy");
    let restore = &["-e", ".restore /dev/stdin"][..];
    let restore_file = &["restore", "file", "/dev/stdin"][..];
    for (options, lines) in [
        (&["--sql"][..], &[restore, restore_file][..]),
        (&["--sql", "--gzip"], &[restore, restore_file]),
        (&[], &[restore, restore_file, &["-e", ".boot /dev/stdin"]]),
    ] {
        let download = [&["backup", "download", &file], options].concat();
        assert_eq!(run_command(node.port, &download).0, 0);
        for line in lines {
            node.execute("DROP TABLE pet");
            let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
            command.args(*line).args(["-p", &node.port.to_string()]);
            let output = run_with_stdin(&mut command, std::fs::read(&file).unwrap());
            assert!(output.status.success(), "{options:?} {line:?}: {output:?}");
            assert_eq!(node.execute("SELECT * FROM pet"), "nick\nmomo\n");
        }
    }
    // The program that writes to the pipe failed before or during the dump.
    for dump in ["", "BEGIN;\nDELETE FROM pet;\n"] {
        let output = run_with_stdin(&mut node.shell_command(restore), dump);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        assert_eq!(node.execute("SELECT * FROM pet"), "nick\nmomo\n");
    }
}

#[test]
fn command_cannot_read_the_pipe_that_contains_the_script() {
    let node = Node::start();
    for command in [
        ".restore /dev/stdin",
        ".boot /dev/stdin",
        ".read /dev/fd/0",
        ".import /dev/stdin t",
    ] {
        let output = run_with_stdin(&mut node.shell_command(&[]), format!("{command}\nSELECT 1;\n"));
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(error.contains("pass the command with -e"), "{command}: {error}");
    }
}

#[test]
fn dump_rejects_a_table_name_as_its_file() {
    let node = Node::start();
    node.execute("CREATE TABLE users(id); CREATE TABLE pets(id)");
    let file = node.write_file("users", "precious");
    let dump = |line: &str| {
        let mut shell = node.shell_command(&["-e", line]);
        let output = shell.current_dir(node.dir.path()).output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    for line in [
        ".dump users",
        ".dump USERS",
        ".dump 'users'",
        ".dump users pets",
        ".dump users,x",
        ".dump us%",
    ] {
        let (is_success, error) = dump(line);
        assert!(
            !is_success && error.contains(".dump users.sql users;"),
            "{line}: {error}"
        );
    }
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "precious");
    assert!(dump(".dump users.sql users").0 && dump(".dump ./users").0);
    assert_ne!(std::fs::read_to_string(&file).unwrap(), "precious");
}

#[test]
fn redirected_schema_is_a_script_that_recreates_the_schema() {
    let node = Node::start_with(&["-extensions=vec"]);
    assert_eq!(node.execute(".schema"), "-- sql\n");
    node.execute(
        "CREATE TABLE pet(\n id INTEGER PRIMARY KEY AUTOINCREMENT, nick UNIQUE); CREATE INDEX by_nick ON pet(nick);
         CREATE VIRTUAL TABLE note USING fts5(body); CREATE VIRTUAL TABLE photo USING vec0(v float[2]); ANALYZE;
         CREATE TRIGGER log AFTER INSERT ON pet BEGIN SELECT 1; END",
    );
    node.execute("CREATE VIEW nicks AS SELECT nick FROM pet -- a comment");
    node.execute("CREATE TABLE last(a)");
    let schema = node.execute(".schema");
    let copy = Node::start_with(&["-extensions=vec"]);
    let output = run_with_stdin(&mut copy.shell_command(&[]), &schema);
    assert!(output.status.success(), "{schema}: {output:?}");
    let names = "SELECT name FROM sqlite_master WHERE name NOT LIKE 'sqlite%' ORDER BY name";
    assert_eq!(copy.execute(names), node.execute(names));
}
