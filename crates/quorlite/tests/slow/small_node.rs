//! Imports, dumps and migrations that exceed the size of one write on a node with little memory.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::process::Command;

use launcher::Node;

use crate::node::run_with_stdin;

/// The number of rows of about 1 KB in each input. A node with 64 MiB accepts about 2,300 of them in one write.
const ROWS: usize = 5000;

fn start_small_node(flags: &[&str]) -> Node {
    Node::start_with(&[&["-memory-limit", "64MiB", "-fk"], flags].concat())
}

/// Runs `script`, and returns its standard output if it succeeds, or else its errors.
fn run_script(node: &Node, args: &[&str], script: &str) -> Result<String, String> {
    let output = run_with_stdin(&mut node.shell_command(args), script);
    if output.status.success() {
        Ok(String::from_utf8(output.stdout).unwrap())
    } else {
        Err(String::from_utf8(output.stderr).unwrap())
    }
}

fn import_rows(node: &Node, rows: &str) -> Result<String, String> {
    let file = node.write_file("rows.csv", format!("id,body\n{rows}"));
    run_script(node, &[], &format!(".import {file} t"))
}

fn make_csv_rows(count: usize) -> String {
    let body = "word ".repeat(200);
    (1..=count).map(|id| format!("{id},{body}\n")).collect()
}

fn make_inserts() -> String {
    let body = "word ".repeat(200);
    (1..=ROWS)
        .map(|id| format!("INSERT INTO t VALUES({id},'{body}');\n"))
        .collect()
}

fn assert_has_rows(node: &Node, table: &str, count: usize) {
    let sum = count * (count + 1) / 2;
    let query = format!("SELECT count(*) AS n, coalesce(sum(rowid), 0) AS sum FROM {table}");
    assert_eq!(node.execute(&query), format!("n,sum\n{count},{sum}\n"));
    let staging_tables = "SELECT count(*) AS n FROM sqlite_schema WHERE name LIKE '%import%'";
    assert_eq!(node.execute(staging_tables), "n\n0\n");
}

#[test]
fn import_creates_a_table_even_if_a_view_prevents_the_rename() {
    let node = start_small_node(&[]);
    for setup in ["SELECT 1", "DROP TABLE t; CREATE VIEW broken AS SELECT * FROM missing"] {
        node.execute(setup);
        let printed = import_rows(&node, &make_csv_rows(ROWS)).unwrap();
        assert!(printed.contains("staging table"), "{printed}");
        assert_has_rows(&node, "t", ROWS);
        let definition = node.execute("SELECT sql FROM sqlite_schema WHERE name = 't'");
        assert!(definition.contains("(id INTEGER, body TEXT)"), "{definition}");
    }
}

#[test]
fn staged_import_is_captured_under_the_name_of_the_new_table() {
    let config = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&config, r#"{"endpoint": "stdout", "table_filter": "^t$"}"#).unwrap();
    let node = Node::start_with(&[
        "-http-body-bytes-max=64KB",
        "-cdc-config",
        config.path().to_str().unwrap(),
    ]);
    let printed = import_rows(&node, &make_csv_rows(100)).unwrap();
    assert!(printed.contains("staging table"), "{printed}");
    assert_has_rows(&node, "t", 100);
    node.execute("DROP TABLE t");
    let mut feed = TcpStream::connect(node.http_address()).unwrap();
    feed.set_read_timeout(Some(test_wait::TEST_TIMEOUT)).unwrap();
    feed.write_all(b"GET /db/changes?from=0&tables=t HTTP/1.0\r\n\r\n")
        .unwrap();
    let lines = BufReader::new(feed).lines().map(Result::unwrap);
    let messages: String = lines.take_while(|line| !line.contains(r#"DROP TABLE t""#)).collect();
    assert_eq!(messages.matches(r#""table":"t""#).count(), 100);
}

#[test]
fn staged_import_is_atomic_and_fires_triggers_once() {
    let node = start_small_node(&[]);
    node.execute(
        "CREATE TABLE parent(id INTEGER PRIMARY KEY);
         CREATE TABLE t(id INTEGER PRIMARY KEY REFERENCES parent, body TEXT);
         CREATE VIRTUAL TABLE search USING fts5(body);
         CREATE TRIGGER add_text AFTER INSERT ON t BEGIN INSERT INTO search VALUES(substr(new.body, 1, 9)); END",
    );
    node.execute(&format!(
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<{ROWS}) INSERT INTO parent SELECT i FROM n"
    ));
    let error = import_rows(&node, &make_csv_rows(ROWS + 1)).unwrap_err();
    assert!(error.contains("FOREIGN KEY constraint failed"), "{error}");
    assert_has_rows(&node, "t", 0);
    import_rows(&node, &make_csv_rows(ROWS)).unwrap();
    assert_has_rows(&node, "t", ROWS);
    assert_has_rows(&node, "search", ROWS);
}

#[test]
fn import_halves_its_batches_down_to_one_row() {
    let node = start_small_node(&[]);
    let make_row = |id: usize, bytes: usize| format!("{id},{}\n", "x".repeat(bytes));
    let error = import_rows(&node, &(make_csv_rows(9) + &make_row(10, 3_000_000))).unwrap_err();
    assert!(error.contains("line 11: the row is too large"), "{error}");
    assert_eq!(node.execute("SELECT count(*) AS n FROM sqlite_schema"), "n\n0\n");
    let large_rows: String = (10..=12).map(|id| make_row(id, 1_500_000)).collect();
    import_rows(&node, &(make_csv_rows(9) + &large_rows)).unwrap();
    assert_has_rows(&node, "t", 12);
}

#[test]
fn rejected_dump_is_loaded_unless_it_returns_rows() {
    let node = start_small_node(&[]);
    let make_dump = |last: &str| format!("BEGIN;\nCREATE TABLE t(id, body);\n{}{last}\nCOMMIT;\n", make_inserts());
    for (last, expected) in [
        (
            "DELETE FROM t WHERE id = 1 RETURNING id;",
            "too large to run from a script",
        ),
        ("SELECT count(*) FROM t;", "too large to run from a script"),
        (
            "CREATE TABLE c(id REFERENCES c(id) UNIQUE, o REFERENCES c(id)); INSERT INTO c VALUES(1, 2);",
            "FOREIGN KEY",
        ),
    ] {
        let error = run_script(&node, &[], &make_dump(last)).unwrap_err();
        assert!(error.contains(expected), "{last}: {error}");
        assert_eq!(node.execute("SELECT count(*) AS n FROM sqlite_schema"), "n\n0\n");
    }
    let dump = make_dump("UPDATE t SET body = 'returning' WHERE id = 1;");
    for script in [format!(".read {}", node.write_file("dump.sql", &dump)), dump] {
        run_script(&node, &[], &script).unwrap();
        assert_has_rows(&node, "t", ROWS);
        node.execute("DROP TABLE t");
    }
}

#[test]
fn dump_on_one_line_is_loaded() {
    let node = start_small_node(&[]);
    let inserts = make_inserts().replace('\n', " ");
    let dump = format!("PRAGMA foreign_keys=OFF; BEGIN; CREATE TABLE t(id, body); {inserts} COMMIT;");
    for ending in ["\n", " PRAGMA foreign_keys=ON; PRAGMA db_timeout=0;\n"] {
        run_script(&node, &[], &format!("{dump}{ending}")).unwrap();
        assert_has_rows(&node, "t", ROWS);
        node.execute("DROP TABLE t");
    }
}

#[test]
fn long_line_with_a_write_before_its_transaction_is_atomic() {
    let node = start_small_node(&[]);
    node.execute("CREATE TABLE t(id, body); INSERT INTO t VALUES(1, '')");
    let body = "word ".repeat(40_000);
    let line = format!("DELETE FROM t; BEGIN; INSERT INTO missing VALUES('{body}'); COMMIT;\n");
    run_script(&node, &[], &line).unwrap_err();
    assert_has_rows(&node, "t", 1);
}

#[test]
fn loaded_transaction_has_the_rowid_of_its_session() {
    let node = start_small_node(&[]);
    node.execute("CREATE TABLE t(id, body); CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(parent)");
    let parent = "INSERT INTO parent VALUES(NULL);\n";
    let rest = format!(
        "INSERT INTO child VALUES(last_insert_rowid());\n{}COMMIT;\n",
        make_inserts()
    );
    run_script(
        &node,
        &[],
        &format!("{parent}BEGIN;\n{rest}INSERT INTO child VALUES(last_insert_rowid());\n"),
    )
    .unwrap();
    assert_eq!(node.execute("SELECT parent FROM child"), format!("parent\n1\n{ROWS}\n"));
}

#[test]
fn user_who_may_not_load_learns_the_size_and_the_permission() {
    let users = tempfile::NamedTempFile::new().unwrap();
    let text = r#"[{"username": "app", "password": "s3cret", "perms": ["query", "execute"]},
                   {"username": "*", "perms": ["ready"]}]"#;
    std::fs::write(&users, text).unwrap();
    let node = start_small_node(&["-auth", users.path().to_str().unwrap()]);
    // The dump exceeds the socket buffers, so the server rejects it while the shell is still sending.
    let dump = format!(
        "BEGIN;\nCREATE TABLE t(id, body);\n{}COMMIT;\n",
        make_inserts().repeat(4)
    );
    // Without a check before the upload, the response would be lost in about half of the attempts.
    for _ in 0..5 {
        let error = run_script(&node, &["-u", "app:s3cret"], &dump).unwrap_err();
        assert!(
            error.contains("20.6 MB") && error.contains("\"load\" permission"),
            "{error}"
        );
    }
}

#[test]
fn oversized_migration_is_reported_as_not_applied() {
    let node = start_small_node(&[]);
    let directory = tempfile::tempdir().unwrap();
    let sql = format!("CREATE TABLE t(id, body);\n{}", make_inserts());
    std::fs::write(directory.path().join("1.sql"), sql).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.args(["migrate", "-p", &node.port.to_string()]);
    let error = String::from_utf8(command.arg(directory.path()).output().unwrap().stderr).unwrap();
    assert!(
        error.contains("1 was not applied") && error.contains("split the file"),
        "{error}"
    );
}
