//! Tests `.queries`, `.cancel`, `.statements`, query plans and `.events` against real nodes.

use std::process::{Child, Command, Stdio};

use launcher::Node;

use crate::node::{run_with_stdin, wait_until};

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
    let explained = node.execute(&format!(".plan {id}"));
    assert!(explained.starts_with(plan), "{explained}");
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
fn status_shows_the_free_pages() {
    let node = Node::start();
    let show_status = || {
        let arguments = ["status", "-p", &node.port.to_string()];
        let output = Command::new(env!("CARGO_BIN_EXE_quorlite")).args(arguments).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    node.execute("CREATE TABLE t AS SELECT zeroblob(2000000) AS v");
    let before = show_status();
    assert!(before.contains("Database:    2.0 MB\n"), "{before}");
    node.execute("DELETE FROM t");
    let after = show_status();
    assert!(after.contains("2.0 MB, including 2.0 MB of free pages"), "{after}");
}

#[test]
fn plan_suggests_analyze_for_a_scan_or_without_statistics() {
    let node = Node::start();
    let lookup = "SELECT b FROM t WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20)";
    let assert_hint = |query: &str, hint: Option<&str>| {
        let output = node.execute(&format!(".plan {query}"));
        assert_eq!(output.contains("run ANALYZE"), hint.is_some(), "{output}");
        assert!(output.contains(hint.unwrap_or("QUERY PLAN")), "{output}");
    };
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, b); INSERT INTO t VALUES(1, 1), (2, 2)");
    assert_hint(lookup, Some("no planner statistics"));
    node.execute("ANALYZE");
    node.execute("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) INSERT INTO t(b) SELECT i FROM n");
    assert_hint(lookup, Some("may be out of date"));
    node.execute("ANALYZE");
    for query in [lookup, "SELECT 1", "VALUES(1), (2)"] {
        assert_hint(query, None);
    }
    node.execute("DELETE FROM sqlite_stat1");
    assert_hint(lookup, Some("no planner statistics"));
}

#[test]
fn plan_includes_the_scans_of_enforced_foreign_keys() {
    let node = Node::start();
    node.execute("CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(p REFERENCES parent)");
    let scans_child = |setup: &str| {
        let script = format!("{setup}\n.plan DELETE FROM parent WHERE id = 1\n");
        let output = run_with_stdin(&mut node.shell_command(&[]), &script);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().contains("SCAN child")
    };
    assert!(scans_child("PRAGMA foreign_keys=ON;"));
    assert!(!scans_child(""));
    let set = ["settings", "-p", &node.port.to_string(), "set", "foreign_keys=on"];
    let status = Command::new(env!("CARGO_BIN_EXE_quorlite")).args(set).status();
    assert!(status.unwrap().success());
    assert!(scans_child(""));
    assert!(!scans_child("PRAGMA foreign_keys=OFF;"));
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

/// Starts a leader without a write timeout, and a read replica. The replica forwards requests like any other follower,
/// but cannot start an election on a slow machine.
fn start_leader_and_replica() -> (Node, Node) {
    let leader = Node::start_with(&["-db-write-timeout=0s"]);
    let replica = Node::start_with(&[
        "-db-write-timeout=0s",
        "-raft-non-voter=true",
        "-join",
        &leader.raft_address,
    ]);
    leader.execute("CREATE TABLE t(a)");
    (leader, replica)
}

const ENDLESS_QUERY: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n";

/// Starts `sql` in another shell, and waits until `.queries` lists it with `kind`. Returns the shell and the ID.
fn start_statement(node: &Node, sql: &str, kind: &str) -> (Child, String) {
    let mut command = node.shell_command(&["-t", "10m", "-e", sql]);
    let shell = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let id = test_wait::poll_until("the statement is listed", || {
        let listed = node.execute(".queries");
        let line = listed.lines().find(|line| line.contains(sql))?;
        let (id, rest) = line.split_once(',')?;
        rest.starts_with(&format!("{kind},")).then(|| id.to_owned())
    });
    (shell, id.unwrap())
}

#[test]
fn statements_on_the_leader_are_listed_and_canceled_through_a_follower() {
    let (leader, replica) = start_leader_and_replica();
    assert_eq!(replica.execute(".queries"), "id,kind,seconds,client,sql\n");
    let (reader, read_id) = start_statement(&replica, &format!("{ENDLESS_QUERY} WHERE i > 0"), "read");
    let (blocker, write_id) = start_statement(&replica, &format!("INSERT INTO t {ENDLESS_QUERY}"), "write");
    let (waiter, _) = start_statement(&replica, "INSERT INTO t VALUES(7)", "waiting_write");
    assert!(write_id.starts_with(&format!("{}/", leader.id())), "{write_id}");
    // The running write comes first, although the read is older.
    let listed = replica.execute(".queries");
    assert!(listed.lines().nth(1).unwrap().starts_with(&write_id), "{listed}");

    for (shell, id) in [(reader, &read_id), (blocker, &write_id)] {
        assert_eq!(
            replica.execute(&format!(".cancel {id}")),
            format!("Canceled statement {id}.\n")
        );
        let output = shell.wait_with_output().unwrap();
        assert!(
            String::from_utf8_lossy(&output.stderr).contains("canceled"),
            "{output:?}"
        );
    }
    assert!(waiter.wait_with_output().unwrap().status.success());
    assert_eq!(replica.execute("SELECT a FROM t"), "a\n7\n");
    for (argument, message) in [
        (write_id.as_str(), "it is not running"),
        ("12", "expected NODE/NUMBER"),
        ("nobody/12", "node nobody is not a member"),
    ] {
        let (code, error) = run_failing_command(&replica, &format!(".cancel {argument}"));
        assert!(code == Some(1) && error.contains(message), "{argument}: {error}");
    }

    let leader_id = leader.id();
    drop(leader);
    let (_, notice) = run_failing_command(&replica, ".queries");
    assert!(
        notice.contains(&format!("Node {leader_id} is not included")),
        "{notice}"
    );
    let (code, error) = run_failing_command(&replica, &format!(".cancel {write_id}"));
    assert!(code == Some(1) && error.contains("did not confirm"), "{error}");
}

#[test]
fn typos_are_reported_while_another_write_blocks_the_writer() {
    let (_leader, replica) = start_leader_and_replica();
    let (blocker, id) = start_statement(&replica, &format!("INSERT INTO t {ENDLESS_QUERY}"), "write");
    for (sql, message) in [
        ("selct 1;", "near \"selct\": syntax error"),
        ("SELECT * FORM t;", "near \"FORM\": syntax error"),
        ("SELECT * FROM missing;", "no such table: missing"),
        ("INSERT INTO t VALUS(1);", "near \"VALUS\": syntax error"),
        ("CREATE TABLE u(a,);", "near \")\": syntax error"),
        ("DELETE FROM t; selct 1;", "Nothing was changed"),
        (
            "BEGIN;\nDELETE FROM t;\nDELETE t;\nCOMMIT;",
            "this statement failed: DELETE t",
        ),
    ] {
        // The shell omits the check if the node takes more than a second for it, and the write then times out.
        wait_until(sql, || {
            let output = run_with_stdin(&mut replica.shell_command(&["-t", "2s"]), sql);
            let error = String::from_utf8_lossy(&output.stderr);
            assert!(
                error.contains(message) || error.contains("no response"),
                "{sql}: {error}"
            );
            assert_eq!(output.status.code(), Some(1));
            error.contains(message)
        });
    }
    replica.execute(&format!(".cancel {id}"));
    assert!(!blocker.wait_with_output().unwrap().status.success());
    // SQLite's parser rejects these statements, but the server supports them.
    replica.execute("ALTER TABLE t ALTER COLUMN a TO a DEFAULT 1");
    replica.execute("BEGIN CONCURRENT; INSERT INTO t DEFAULT VALUES; ROLLBACK");
}

#[test]
fn explain_query_plan_prints_a_tree_unless_the_output_is_for_programs() {
    let node = Node::start();
    node.execute("CREATE TABLE t(a)");
    let explain = "explain query plan SELECT a FROM t UNION ALL SELECT 1";
    let output = node
        .shell_command(&["-e", &format!("SELECT 5 AS n; {explain}")])
        .output()
        .unwrap();
    let expected = "\
+---+
| n |
+---+
| 5 |
+---+
QUERY PLAN
└─ COMPOUND QUERY
   ├─ LEFT-MOST SUBQUERY
   │  └─ SCAN t
   └─ UNION ALL
      └─ SCAN CONSTANT ROW
";
    assert_eq!(String::from_utf8(output.stdout).unwrap(), expected);
    assert!(node.execute(explain).starts_with("id,parent,notused,detail\n"));
}

#[test]
fn doctor_names_the_tables_that_have_outgrown_their_statistics() {
    let node = Node::start();
    let fill = |table: &str, rows: u32| {
        node.execute(&format!(
            "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows}) INSERT INTO {table} SELECT i FROM n"
        ))
    };
    let run_doctor = |options: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.args(["doctor", "-H", &node.http_address()]).args(options);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(run_doctor(&[]), "No problems found.\n");

    // Each table has a number of rows before ANALYZE, and a number of rows that are added afterward.
    let tables = [
        ("\"order\"", 4, 9996),
        ("small", 4, 9995),
        ("tenfold", 1100, 9900),
        ("ninefold", 1100, 9899),
        ("with_partial", 2000, 9000),
    ];
    for (table, rows, _) in tables {
        node.execute(&format!("CREATE TABLE {table}(a)"));
        fill(table, rows);
    }
    node.execute("CREATE INDEX few ON with_partial(a) WHERE a = 1");
    node.execute("CREATE VIRTUAL TABLE search USING fts4(a); INSERT INTO search VALUES('word')");
    node.execute("ANALYZE");
    node.execute("CREATE TABLE unanalyzed(a)");
    for (table, _, rows) in tables
        .into_iter()
        .chain([("search", 0, 10_000), ("unanalyzed", 0, 10_000)])
    {
        fill(table, rows);
    }
    for output in [run_doctor(&[]), node.execute(".doctor")] {
        let (_, notes) = output.split_once("No problems found.").unwrap();
        let commands = Vec::from_iter(notes.lines().filter_map(|line| Some(line.split_once("run: ")?.1)));
        assert_eq!(commands, ["ANALYZE \"order\"", "ANALYZE tenfold"], "{output}");
    }
    serde_json::from_str::<serde_json::Value>(&run_doctor(&["--json"])).unwrap();
    node.execute("ANALYZE \"order\"; ANALYZE tenfold");
    assert_eq!(run_doctor(&[]), "No problems found.\n");
}

#[test]
fn doctor_does_not_wait_for_a_query_that_hangs() {
    use std::io::{BufRead as _, BufReader, Write as _};

    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (sender, queries) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let head = String::from_iter(lines.take_while(|line| !line.is_empty()));
            if head.contains("/db/query") {
                sender.send(client).unwrap();
            } else {
                let body = r#"{"status": "healthy", "problems": []}"#;
                write!(client, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{body}").unwrap();
            }
        }
    });
    let started = std::time::Instant::now();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    let output = command.args(["doctor", "-H", &address]).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    assert!(started.elapsed().as_secs() < 20, "{:?}", started.elapsed());
    assert_eq!(queries.try_iter().count(), 1);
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
    let mut typo = std::process::Command::new(env!("CARGO_BIN_EXE_quorlite"));
    assert_eq!(typo.args(["doctor", "--jsno"]).output().unwrap().status.code(), Some(3));
}
