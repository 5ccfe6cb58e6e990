//! `quorlite migrate` against real nodes.

use std::hash::{BuildHasher as _, RandomState};
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use launcher::{Node, SupervisedNode};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::node::{http_get, is_ready, send_signal, wait_until};

const PARENT_AND_CHILD: &str = "CREATE TABLE parent(id INTEGER PRIMARY KEY, note TEXT, unused TEXT);
    CREATE TABLE child(parent REFERENCES parent ON DELETE CASCADE);
    INSERT INTO parent VALUES(1, 'a', NULL), (2, NULL, NULL); INSERT INTO child VALUES(1), (2);";

const REBUILD_PARENT: &str = "CREATE TABLE new(id INTEGER PRIMARY KEY); INSERT INTO new SELECT id FROM parent;
    DROP TABLE parent; ALTER TABLE new RENAME TO parent;";

const ENDLESS_INSERT: &str = "CREATE TABLE endless(n);
    INSERT INTO endless WITH RECURSIVE c(n) AS (VALUES(1) UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c;";

/// A directory of migrations.
struct Directory(tempfile::TempDir);

impl Directory {
    fn new(files: &[(&str, &str)]) -> Directory {
        let directory = Directory(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, sql)| directory.write(name, sql));
        directory
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.0.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    fn spawn(&self, port: u16, args: &[&str]) -> Child {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.args(["migrate", "-p", &port.to_string()]).args(args).arg(".");
        command
            .current_dir(self.0.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command.spawn().unwrap()
    }

    /// Runs `quorlite migrate --json`, and returns its report.
    fn run(&self, port: u16, args: &[&str]) -> Value {
        wait_for_report(self.spawn(port, &[args, &["--json"]].concat()))
    }
}

fn wait_for_report(child: Child) -> Value {
    let output = child.wait_with_output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(
        output.status.code(),
        Some(i32::from(report["error"].is_string())),
        "{report}"
    );
    report
}

/// Returns `STATUS NAME` for each migration in `report`, followed by the error, if any.
fn summarize(report: &Value) -> Vec<String> {
    let migrations = report["migrations"].as_array().unwrap().iter();
    let lines = migrations.map(|entry| format!("{} {}", entry["status"], entry["name"]).replace('"', ""));
    lines.chain(report["error"].as_str().map(str::to_owned)).collect()
}

fn assert_error_contains(report: &Value, message: &str) {
    assert!(
        report["error"].as_str().is_some_and(|error| error.contains(message)),
        "{report}"
    );
}

/// Runs a linearizable query. Returns its first value, or `None` if the query fails.
fn query_value(port: u16, sql: &str) -> Option<Value> {
    let sql: String = form_urlencoded::byte_serialize(sql.as_bytes()).collect();
    let response = http_get(port, &format!("/db/query?level=linearizable&q={sql}"))?;
    let body: Value = serde_json::from_str(&response).ok()?;
    body["results"][0]["values"][0].get(0).cloned()
}

#[test]
fn prisma_and_drizzle_rebuilds_keep_child_rows() {
    let layouts = [
        (
            "prisma",
            &["migration_lock.toml"][..],
            [
                "20260301120000_init/migration.sql",
                "20260302090000_require_email/migration.sql",
            ],
        ),
        // drizzle-kit enables foreign keys after the first of its two rebuilds.
        (
            "drizzle",
            &["meta/_journal.json"],
            ["0000_init.sql", "0001_not_null.sql"],
        ),
    ];
    for (tool, metadata, files) in layouts {
        let read = |name: &str| {
            let path = format!("{}/tests/migrations/{tool}/{name}", env!("CARGO_MANIFEST_DIR"));
            std::fs::read_to_string(path).unwrap()
        };
        let directory = Directory::new(&[]);
        metadata
            .iter()
            .chain(&files)
            .for_each(|name| directory.write(name, read(name)));
        let [first, second] = files.map(|file| file.split(['/', '.']).next().unwrap());
        let node = Node::start_with(&["-fk"]);
        let tested = summarize(&directory.run(node.port, &["--dry-run"]));
        assert_eq!(tested, [format!("tested {first}"), format!("tested {second}")]);
        node.execute(&format!(".read {}", directory.0.path().join(files[0]).display()));
        node.execute("INSERT INTO users VALUES(7, 'ada'); INSERT INTO posts VALUES(1, 7, 'hello')");
        assert_error_contains(&directory.run(node.port, &[]), "already exists");
        let recorded = summarize(&directory.run(node.port, &["--baseline", first]));
        assert_eq!(recorded, [format!("recorded {first}")]);
        assert_eq!(summarize(&directory.run(node.port, &[])), [format!("applied {second}")]);
        let joined =
            "SELECT email, title, (SELECT \"notnull\" FROM pragma_table_info('users') WHERE name = 'email') AS n
                      FROM users JOIN posts ON author = users.id";
        assert_eq!(node.execute(joined), "email,title,n\nada,hello,1\n");
        // The rebuilt table is still the parent, and foreign keys are enforced again.
        node.execute("DELETE FROM users");
        assert_eq!(query_value(node.port, "SELECT count(*) FROM posts"), Some(json!(0)));
    }
}

#[test]
fn files_run_once_in_numeric_order_and_must_not_change() {
    let node = Node::start();
    let directory = Directory::new(&[
        ("2_a.sql", "\u{feff}BEGIN;\nCREATE TABLE t(n);\nCOMMIT;"),
        ("2_a.down.sql", "DROP TABLE t"),
        (
            "10_b.sql",
            "INSERT INTO t VALUES(1);\n\n-- A comment\nINSERT INTO\nnone VALUES(2);",
        ),
        ("11_c.sql", "-- Empty"),
        ("README.md", "Not SQL"),
    ]);
    let error = "./10_b.sql:4: no such table: none; the migration was rolled back";
    assert_eq!(summarize(&directory.run(node.port, &[])), ["applied 2_a", error]);
    let status = summarize(&directory.run(node.port, &["status"]));
    assert_eq!(status, ["applied 2_a", "pending 10_b", "pending 11_c"]);
    directory.write("10_b.sql", "INSERT INTO t VALUES(3)");
    assert_eq!(
        summarize(&directory.run(node.port, &[])),
        ["applied 10_b", "applied 11_c"]
    );
    assert!(summarize(&directory.run(node.port, &[])).is_empty());
    directory.write("10_b.sql", "INSERT INTO t VALUES(4)");
    directory.write("12_d.sql", "INSERT INTO t VALUES(5)");
    std::fs::remove_file(directory.0.path().join("11_c.sql")).unwrap();
    assert_error_contains(
        &directory.run(node.port, &[]),
        "10_b.sql has changed since it was applied",
    );
    let status = summarize(&directory.run(node.port, &["status"]));
    assert_eq!(
        status[..4],
        ["missing 11_c", "applied 2_a", "changed 10_b", "pending 12_d"]
    );
    assert_eq!(node.execute("SELECT n FROM t"), "n\n3\n");
}

#[test]
fn applied_file_is_recognized_with_other_line_ends_and_under_another_name() {
    let node = Node::start();
    let directory = Directory::new(&[("1_a.sql", "CREATE TABLE t(n);\n"), ("1_a_down.sql", "DROP TABLE t;\n")]);
    directory.write("2_b.sql", "INSERT INTO t VALUES('a\r\nb');\r\n");
    assert_eq!(
        summarize(&directory.run(node.port, &[])),
        ["applied 1_a", "applied 2_b"]
    );
    assert_eq!(node.execute("SELECT length(n) AS n FROM t"), "n\n3\n");
    directory.write("1_a.sql", "\u{feff}CREATE TABLE t(n);\r\n");
    directory.write("2_b.sql", "INSERT INTO t VALUES('a\nb');\n");
    // Release 0.3.0 recorded the hash of the file's bytes.
    let hash = ring::digest::digest(&ring::digest::SHA256, b"INSERT INTO t VALUES('a\r\nb');\r\n");
    node.execute(&format!(
        "UPDATE quorlite_migrations SET checksum = '{}' WHERE name = '2_b'",
        hex::encode(hash)
    ));
    assert!(summarize(&directory.run(node.port, &[])).is_empty());
    std::fs::rename(directory.0.path().join("2_b.sql"), directory.0.path().join("3_b.sql")).unwrap();
    assert_error_contains(&directory.run(node.port, &[]), "3_b.sql was already applied as 2_b");
}

#[test]
fn an_empty_file_stays_pending_until_it_has_content() {
    let node = Node::start();
    let directory = Directory::new(&[("1_a.sql", ""), ("2_b.sql", "\u{feff}\r\n")]);
    assert_error_contains(&directory.run(node.port, &[]), "1_a.sql is empty");
    directory.write("1_a.sql", "CREATE TABLE t(n)");
    assert_error_contains(&directory.run(node.port, &[]), "2_b.sql is empty");
    directory.write("2_b.sql", "-- Nothing to do");
    assert_eq!(
        summarize(&directory.run(node.port, &[])),
        ["applied 1_a", "applied 2_b"]
    );

    // A file that has been recorded as empty can get a comment, but no statement.
    directory.write("3_c.sql", "");
    assert_eq!(
        summarize(&directory.run(node.port, &["--baseline", "3_c"])),
        ["recorded 3_c"]
    );
    for content in ["", "-- Nothing to do"] {
        directory.write("3_c.sql", content);
        assert!(summarize(&directory.run(node.port, &[])).is_empty());
    }
    directory.write("3_c.sql", "DROP TABLE t");
    assert_error_contains(&directory.run(node.port, &[]), "3_c.sql has changed");
}

#[test]
fn an_invalid_file_is_rejected_before_anything_runs() {
    let node = Node::start();
    for (name, content, message) in [
        ("init.sql", &b"SELECT 1"[..], "must start with a number"),
        ("1_a/migration.sql", b"SELECT 1", "two migrations are named 1_a"),
        ("2.sql", b"SELECT 'M\xfcller'", "valid UTF-8"),
        ("2.sql", b"DELETE FROM t\0 WHERE 0", "NUL character"),
        (
            "2.sql",
            b"BEGIN;\nDELETE FROM t;",
            "2.sql:1: the transaction has no COMMIT",
        ),
        (
            "2.sql",
            b"SELECT 1;\n/* a *\nSELECT 2;",
            "2.sql:2: the comment has no closing",
        ),
        ("2.sql", b"-- Up\nSELECT 1;\n-- Down\nDROP TABLE t;", "down migration"),
        (
            "1_undo.sql",
            b"DROP TABLE t",
            "may revert the migration with the same number",
        ),
        ("2.sql.txt", b"SELECT 1", "looks like a migration"),
        ("2_b/up.sql", b"SELECT 1", "looks like a migration"),
        (
            "2.sql",
            b"BEGIN;\nROLLBACK;",
            "2.sql:2: a migration cannot use ROLLBACK",
        ),
        (
            "2.sql",
            b"-- +goose Up\nSELECT 1;\n-- +goose Down\nDROP TABLE t;",
            "down migration",
        ),
    ] {
        let directory = Directory::new(&[("1_a.sql", "CREATE TABLE t(n)")]);
        directory.write(name, content);
        assert_error_contains(&directory.run(node.port, &[]), message);
    }
    assert_error_contains(&Directory::new(&[]).run(node.port, &[]), "no migrations found");
    assert_eq!(
        node.execute("SELECT name FROM sqlite_schema WHERE name = 't'"),
        "name\n"
    );
}

#[test]
fn only_new_foreign_key_violations_fail_a_migration() {
    let node = Node::start_with(&["-fk"]);
    node.execute(PARENT_AND_CHILD);
    node.execute("PRAGMA foreign_keys=OFF; INSERT INTO child VALUES(99)");
    let directory = Directory::new(&[("1.sql", REBUILD_PARENT), ("2.sql", "DELETE FROM parent WHERE id = 1")]);
    for args in [&["--dry-run"][..], &[]] {
        let message = "2.sql: FOREIGN KEY constraint failed: 1 more row(s) in child refer to a missing row in parent";
        assert_error_contains(&directory.run(node.port, args), message);
    }
    let counts = "SELECT (SELECT count(*) FROM parent) || (SELECT count(*) FROM child)";
    assert_eq!(query_value(node.port, counts), Some(json!("23")));
    let forced = directory.run(node.port, &["--skip-foreign-key-check"]);
    assert_eq!(summarize(&forced), ["applied 2"]);
}

#[test]
fn fixing_one_foreign_key_violation_does_not_hide_a_new_one() {
    for key in ["INTEGER PRIMARY KEY", "TEXT PRIMARY KEY"] {
        let node = Node::start();
        let create = |name: &str| format!("CREATE TABLE {name}(id {key}, parent REFERENCES parent);");
        node.execute(&format!(
            "CREATE TABLE parent(id INTEGER PRIMARY KEY); INSERT INTO parent VALUES(1); {}
             INSERT INTO child VALUES(1, 1), (2, 1), (3, 99); DELETE FROM child WHERE id = 1",
            create("child")
        ));
        // With a TEXT primary key, the rebuild changes the rowid of the row that already violates the foreign key.
        let rebuild = format!(
            "{} INSERT INTO new SELECT id, parent FROM child; DROP TABLE child; ALTER TABLE new RENAME TO child;",
            create("new")
        );
        let swap = "UPDATE child SET parent = iif(parent = 1, 98, 1);";
        let second = if key.starts_with("INTEGER") {
            format!("{swap} {rebuild}")
        } else {
            swap.to_owned()
        };
        let report = Directory::new(&[("1.sql", &rebuild), ("2.sql", &second)]).run(node.port, &[]);
        assert_eq!(summarize(&report)[0], "applied 1", "{key}");
        assert_error_contains(&report, "2.sql: FOREIGN KEY constraint failed: 1 more row(s) in child");
    }
}

#[test]
fn only_the_foreign_keys_that_a_file_can_affect_are_checked() {
    let node = Node::start();
    // Checking `mismatched` fails, which shows whether it is checked.
    node.execute(
        r#"CREATE TABLE "p""q"(id, code); CREATE UNIQUE INDEX by_id ON "p""q"(id); INSERT INTO "p""q" VALUES(1, 1);
           CREATE TABLE child(p REFERENCES "P""Q"(id)); INSERT INTO child VALUES(1);
           CREATE TABLE unrelated(v); CREATE TABLE mismatched(v REFERENCES unrelated(v));
           CREATE TABLE queue(v); CREATE TRIGGER purge AFTER INSERT ON queue BEGIN DELETE FROM "p""q"; END;
           CREATE VIEW inbox AS SELECT 1 AS v; CREATE TRIGGER pass INSTEAD OF INSERT ON inbox BEGIN INSERT INTO Queue VALUES(1); END"#,
    );
    for (sql, message) in [
        ("INSERT INTO inbox VALUES(1)", "1 more row(s) in child"),
        (r#"UPDATE OR IGNORE main."p""q" SET id = 2"#, "1 more row(s) in child"),
        (r#"DROP TABLE IF EXISTS [p"q]"#, "1 more row(s) in child"),
        (
            "CREATE TABLE a(p REFERENCES b); INSERT INTO a VALUES(1); ALTER TABLE a RENAME TO c",
            "1 more row(s) in c",
        ),
        (
            "PRAGMA case_sensitive_like=ON; INSERT INTO queue VALUES(1)",
            "1 more row(s) in child",
        ),
        (
            "INSERT INTO queue VALUES(1); DROP TRIGGER purge",
            "1 more row(s) in child",
        ),
        (
            "INSERT INTO queue VALUES(1); ALTER TABLE queue RENAME TO q",
            "1 more row(s) in child",
        ),
        ("DROP INDEX by_id", r#"foreign key mismatch - "child""#),
        ("SELECT 1", r#"foreign key mismatch - "mismatched""#),
    ] {
        assert_error_contains(&Directory::new(&[("1.sql", sql)]).run(node.port, &[]), message);
    }
    let harmless = Directory::new(&[("1.sql", r#"CREATE TABLE empty(v REFERENCES "p""q"(id))"#)]);
    assert_eq!(harmless.run(node.port, &[])["error"], Value::Null);
}

#[test]
fn a_migration_without_violations_needs_no_temporary_table() {
    let node = Node::start();
    let count = "CREATE TABLE seen AS SELECT count(*) AS n FROM temp.sqlite_schema";
    let directory = Directory::new(&[("1.sql", &format!("{PARENT_AND_CHILD} {count}"))]);
    assert_eq!(summarize(&directory.run(node.port, &[])), ["applied 1"]);
    assert_eq!(node.execute("SELECT n FROM seen"), "n\n0\n");
}

#[test]
fn a_new_orphan_is_found_where_row_ids_do_not_identify_it() {
    let node = Node::start();
    for options in ["", "WITHOUT ROWID"] {
        node.execute(&format!(
            "DROP TABLE IF EXISTS quorlite_migrations; DROP TABLE IF EXISTS parent; DROP TABLE IF EXISTS child;
             CREATE TABLE parent(a, b, PRIMARY KEY(a, b)); INSERT INTO parent VALUES(1, 1), (1, 2);
             CREATE TABLE child(id TEXT PRIMARY KEY, a, b, FOREIGN KEY(a, b) REFERENCES parent) {options};
             INSERT INTO child VALUES('kept', 1, 1), ('null', 5, NULL), ('stray', 1, 99)"
        ));
        let rebuild = format!(
            "CREATE TABLE new(id TEXT PRIMARY KEY, x, y, FOREIGN KEY(x, y) REFERENCES parent(a, b)) {options};
             INSERT INTO new SELECT * FROM child ORDER BY id DESC; DROP TABLE child; ALTER TABLE new RENAME TO child;"
        );
        for trade in [
            format!("{rebuild} DELETE FROM parent WHERE b = 1"),
            "INSERT INTO child VALUES('new', 1, 98)".to_owned(),
        ] {
            let directory = Directory::new(&[("1.sql", &format!("DELETE FROM child WHERE b = 99; {trade}"))]);
            for args in [&["--dry-run"][..], &[]] {
                let message = "FOREIGN KEY constraint failed: 1 more row(s) in child";
                assert_error_contains(&directory.run(node.port, args), message);
            }
        }
        let harmless = Directory::new(&[("1.sql", &rebuild), ("2.sql", "INSERT INTO child VALUES('new', 1, 2)")]);
        assert_eq!(
            summarize(&harmless.run(node.port, &["--dry-run"])),
            ["tested 1", "tested 2"]
        );
        assert_eq!(summarize(&harmless.run(node.port, &[])), ["applied 1", "applied 2"]);
    }
}

#[test]
fn a_dry_run_skips_only_the_table_whose_module_is_missing() {
    let node = Node::start();
    let dump = node.write_file(
        "dump.sql",
        "CREATE VIRTUAL TABLE early USING fts5(a); CREATE TABLE t AS SELECT 1 AS a; PRAGMA writable_schema=ON;
         INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)
         VALUES('table','odd','odd',0,'CREATE VIRTUAL TABLE odd USING missing(a)'); PRAGMA writable_schema=OFF;
         CREATE VIRTUAL TABLE late USING fts5(a); CREATE VIEW broken AS SELECT * FROM dropped;",
    );
    node.execute(&format!(".restore {dump}"));
    let directory = Directory::new(&[("1.sql", "DELETE FROM t; CREATE VIRTUAL TABLE new USING fts5(a)")]);
    let report = directory.run(node.port, &["--dry-run"]);
    assert_eq!(summarize(&report), ["tested 1"]);
    let names = Vec::from_iter(report["rows"].as_array().unwrap().iter().map(|row| &row["name"]));
    assert_eq!(names, ["early", "late", "new", "t"]);
    assert_eq!(report["warnings"], json!(["table t would lose 1 of its 1 row(s)"]));
}

#[test]
fn a_dry_run_reports_changes_and_data_loss_and_changes_nothing() {
    let node = Node::start_with(&["-fk"]);
    node.execute(PARENT_AND_CHILD);
    node.execute("CREATE TABLE old AS SELECT 1 AS a; CREATE TABLE gone AS SELECT 1 AS a; CREATE TABLE empty(a)");
    let second = "ALTER TABLE old RENAME COLUMN a TO b; ALTER TABLE old RENAME TO \"Renamed\"; DROP TABLE gone;
        DROP TABLE empty; CREATE TABLE IF NOT EXISTS [new one] AS SELECT * FROM child;
        DELETE FROM child WHERE parent = 2";
    let directory = Directory::new(&[("1.sql", REBUILD_PARENT), ("2.sql", second)]);
    let dump = || {
        http_get(node.port, "/db/backup?fmt=sql")
            .unwrap()
            .split_once("PRAGMA")
            .unwrap()
            .1
            .to_owned()
    };
    let before = dump();
    let report = directory.run(node.port, &["--dry-run"]);
    assert_eq!(summarize(&report), ["tested 1", "tested 2"]);
    assert!(report["migrations"][0]["seconds"].as_f64() > Some(0.0));
    let rows = report["rows"].as_array().unwrap().iter();
    let rows: Vec<Value> = rows
        .map(|row| json!([row["name"], row["before"], row["after"]]))
        .collect();
    let expected = json!([
        ["Renamed", null, 1],
        ["child", 2, 1],
        ["empty", 0, null],
        ["gone", 1, null],
        ["new one", null, 2],
        ["old", 1, null],
        ["parent", 2, 2]
    ]);
    assert_eq!(json!(rows), expected);
    let warnings = [
        "table child would lose 1 of its 2 row(s)",
        "table gone would be dropped with its 1 row(s)",
        "column parent.note would be dropped with its 1 value(s)",
    ];
    assert_eq!(report["warnings"], json!(warnings));
    let schema = report["schema"].as_array().unwrap();
    assert_eq!(schema.len(), 6, "{report}");
    assert_eq!(schema[5]["after"], "CREATE TABLE \"parent\"(id INTEGER PRIMARY KEY)");
    directory.write("3.sql", "\nINSERT INTO parent VALUES(1)");
    assert_error_contains(
        &directory.run(node.port, &["--dry-run"]),
        "3.sql:2: UNIQUE constraint failed",
    );
    assert_eq!(dump(), before);
}

#[test]
fn a_dry_run_without_schema_changes_prints_no_empty_heading() {
    let node = Node::start();
    node.execute("CREATE TABLE t(n)");
    let directory = Directory::new(&[("1.sql", "INSERT INTO t VALUES(1)")]);
    let output = directory.spawn(node.port, &["--dry-run"]).wait_with_output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(
        text.contains("\n\nNo schema changes.\n\nRow counts:\nt: 0 -> 1\n"),
        "{text}"
    );
}

#[test]
fn a_dry_run_does_not_block_writes_and_ctrl_c_cancels_it() {
    // With this flag, a node has two forks, so a third dry run fails while two are running. The test uses that failure
    // to detect whether both are still running.
    let node = Node::start_with(&["-txn-open-max", "1"]);
    let endless = Directory::new(&[("1.sql", ENDLESS_INSERT)]);
    let probe = Directory::new(&[("1.sql", "-- Nothing")]);
    let are_running = || probe.run(node.port, &["--dry-run"])["error"].is_string();
    let start = || endless.spawn(node.port, &["--dry-run", "--json"]);
    let mut children = [start(), start()];
    wait_until("the start of the dry runs", || {
        let mut are_started = are_running();
        for child in &mut children {
            if child.try_wait().unwrap().is_some() {
                *child = start();
                are_started = false;
            }
        }
        are_started
    });
    node.execute("CREATE TABLE t(n)");
    for child in children {
        send_signal(child.id(), Signal::INT);
        assert_error_contains(&wait_for_report(child), "cancel");
        wait_until("the end of the dry run", || !are_running());
    }
}

#[test]
fn ctrl_c_and_the_timeout_roll_back_a_migration() {
    let node = Node::start();
    let directory = Directory::new(&[("1.sql", ENDLESS_INSERT)]);
    let child = directory.spawn(node.port, &["--json"]);
    wait_until("the start of the migration", || {
        http_get(node.port, "/quorlite/queries")
            .unwrap()
            .contains("quorlite_migrations(")
    });
    send_signal(child.id(), Signal::INT);
    assert_error_contains(&wait_for_report(child), "cancel");
    // This write would wait forever, or fail because the table exists, unless the migration has been rolled back.
    node.execute("CREATE TABLE endless(n); DROP TABLE endless");
    for args in [&["--timeout=200ms"][..], &["--timeout=200ms", "--dry-run"]] {
        assert!(directory.run(node.port, args)["error"].is_string());
    }
    assert_eq!(summarize(&directory.run(node.port, &["status"])), ["pending 1"]);
}

fn create_migrations_with_log_table() -> Directory {
    Directory::new(&[("0.sql", &format!("{PARENT_AND_CHILD} CREATE TABLE log(n)"))])
}

/// Writes the migration files numbered 1 to `count`. Each migration inserts its number into the `log` table before and
/// after it rebuilds the `parent` table.
fn add_logged_rebuilds(directory: &Directory, count: usize) {
    for number in 1..=count {
        let log = format!("INSERT INTO log VALUES({number});");
        directory.write(&format!("{number}.sql"), format!("{log} {REBUILD_PARENT} {log}"));
    }
}

/// A query that returns 1 if the `log` table matches the migration history: each recorded migration ran completely,
/// exactly once and in order, and no other migration ran. Also checks that no `child` rows were lost.
const LOG_CONSISTENCY_QUERY: &str =
    "SELECT (SELECT count(*) FROM child) = 2 AND (SELECT group_concat(n ORDER BY rowid) FROM log)
    IS (SELECT group_concat(name || ',' || name ORDER BY name + 0) FROM quorlite_migrations WHERE name <> '0')";

#[test]
fn concurrent_clients_apply_each_file_once() {
    let node = Node::start_with(&["-fk"]);
    let directory = create_migrations_with_log_table();
    add_logged_rebuilds(&directory, 9);
    let clients = [(); 3].map(|()| directory.spawn(node.port, &["--json"]));
    let mut lines: Vec<String> = clients.map(wait_for_report).iter().flat_map(summarize).collect();
    lines.retain(|line| !line.starts_with("skipped"));
    lines.sort();
    assert_eq!(
        lines,
        (0..=9).map(|number| format!("applied {number}")).collect::<Vec<_>>()
    );
    assert_eq!(query_value(node.port, LOG_CONSISTENCY_QUERY), Some(json!(1)));
}

#[test]
fn killing_the_leader_or_the_client_never_applies_part_of_a_file() {
    let home = tempfile::tempdir().unwrap();
    let nodes = SupervisedNode::start_cluster(home.path(), &[]);
    let directory = create_migrations_with_log_table();
    let finish = || {
        wait_until("a successful run", || {
            directory.run(nodes[0].port, &[])["error"].is_null()
        })
    };
    finish();
    let seed = RandomState::new().hash_one(0);
    let assert_consistent = |port| {
        let mut value = None;
        wait_until("a linearizable read", || {
            value = query_value(port, LOG_CONSISTENCY_QUERY);
            value.is_some()
        });
        assert_eq!(value, Some(json!(1)), "seed {seed}");
    };
    for round in 0..6 {
        add_logged_rebuilds(&directory, 8 * (round + 1));
        wait_until("all nodes", || nodes.iter().all(|node| is_ready(node.port)));
        let is_leader = |node: &&SupervisedNode| {
            http_get(node.port, "/status?key=store.raft.state").is_some_and(|state| state.contains("Leader"))
        };
        let leader = nodes.iter().find(is_leader).unwrap_or(&nodes[0]);
        let port = nodes[round / 2].port;
        let mut client = directory.spawn(port, &[]);
        // Wait until the client has applied one file. Then send a random number of requests as a delay, so that the
        // crash occurs at a different point in each round.
        let mut output = BufReader::new(client.stdout.take().unwrap());
        output.read_line(&mut String::new()).unwrap();
        (0..(seed >> (4 * round)) % 16).for_each(|_| drop(http_get(port, "/readyz")));
        match round % 2 {
            0 => client.kill().unwrap(),
            _ => leader.restart(),
        }
        client.wait().unwrap();
        assert_consistent(port);
    }
    finish();
    nodes.iter().for_each(|node| assert_consistent(node.port));
    wait_until("all files", || {
        query_value(nodes[0].port, "SELECT count(*) FROM log") == Some(json!(2 * 48))
    });
}

#[test]
fn migration_whose_results_are_not_kept_is_reported_as_applied() {
    let node = Node::start_with(&["-memory-limit", "128MiB"]);
    // The rows fit in the node's memory for results, but not together with their encoding.
    let rows = ",(0)".repeat(29);
    let sql = &format!("CREATE TABLE t(a); INSERT INTO t VALUES(0){rows} RETURNING zeroblob(500000);");
    let report = Directory::new(&[("1.sql", sql)]).run(node.port, &[]);
    assert_eq!(report["migrations"], json!([{"name": "1", "status": "applied"}]));
}
