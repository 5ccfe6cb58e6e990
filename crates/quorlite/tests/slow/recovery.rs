//! Tests `quorlite backup` and `quorlite restore` against real nodes.

mod undo;

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use http_wire::Request;
use launcher::Node;
use rustix::pty::{grantpt, ptsname, unlockpt};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::node::http_get;

const SHOP: &str = "CREATE TABLE customers(id INTEGER PRIMARY KEY, name);
    CREATE TABLE orders(id INTEGER PRIMARY KEY, customer REFERENCES customers ON DELETE CASCADE);
    INSERT INTO customers VALUES(1, 'ada'); INSERT INTO orders VALUES(1, 1), (2, 1)";

/// Nodes that store backups and the log archive in a shared directory.
struct Fixture {
    nodes: Vec<Node>,
    dir: TempDir,
}

impl Fixture {
    fn start(count: usize, flags: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let sub = json!({"dir": dir.path().join("bucket"), "name": "main.gz"});
        let config = json!({"type": "file", "interval": "1h", "continuous": true, "delay": "100ms", "sub": sub});
        let path = dir.path().join("backup.json");
        std::fs::write(&path, config.to_string()).unwrap();
        let flags = [&["-fk", "-auto-backup", path.to_str().unwrap()], flags].concat();
        let nodes = Node::start_cluster_with(count, &flags);
        Self { nodes, dir }
    }

    /// Returns the last node, which is a follower if there are several nodes.
    fn node(&self) -> &Node {
        self.nodes.last().unwrap()
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command
            .args(line.split(' '))
            .args(["-p", &self.node().port.to_string()]);
        command.current_dir(self.dir.path()).env_remove("RQLITE_HOST");
        command
    }

    /// Runs a command with `--json`, checks its exit code, and returns its output.
    #[track_caller]
    fn run(&self, line: &str, code: i32) -> Value {
        let output = self.command(line).arg("--json").output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    #[track_caller]
    fn assert_fails(&self, line: &str, text: &str) {
        let report = self.run(line, 1);
        assert!(report["error"].as_str().unwrap().contains(text), "{line}: {report}");
    }

    /// Runs a command whose standard input is a terminal, on which `keys` have been typed.
    fn run_on_terminal(&self, line: &str, keys: &str) -> Output {
        let (mut master, terminal) = open_terminal();
        master.write_all(keys.as_bytes()).unwrap();
        self.command(line).stdin(terminal).output().unwrap()
    }

    /// Returns the number of customers and of orders.
    fn count_rows(&self) -> String {
        let sql = "SELECT (SELECT count(*) FROM customers) || ' ' || (SELECT count(*) FROM orders)";
        self.node().execute(sql).lines().last().unwrap().to_owned()
    }

    /// Deletes all customers as an ORM would, and returns the log index of that write.
    fn delete_customers(&self) -> u64 {
        self.node().execute("delete from \"customers\"");
        let history = self.run("backup search DELETE FROM customers", 0);
        history["entries"].as_array().unwrap().last().unwrap()["index"]
            .as_u64()
            .unwrap()
    }
}

fn list_files(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).unwrap();
    entries.map(|entry| entry.unwrap().path()).collect()
}

/// Returns the master side and the terminal side of a new pseudoterminal.
fn open_terminal() -> (File, File) {
    let master = crate::node::open_pseudoterminal();
    grantpt(&master).unwrap();
    unlockpt(&master).unwrap();
    let terminal = File::open(ptsname(&master, Vec::new()).unwrap().to_str().unwrap()).unwrap();
    (File::from(master), terminal)
}

#[test]
fn backups_are_taken_verified_and_restored_through_a_follower() {
    let fixture = Fixture::start(2, &[]);
    assert_eq!(fixture.run("backup now", 0), json!({"index": null}));
    assert_eq!(fixture.run("backup list", 3)["backups"], json!([]));
    let path = fixture.dir.path().join("bucket/main.gz");
    fixture.assert_fails("backup verify", &format!("there is no backup at {}", path.display()));
    // Only `/status` uses rqlite's notation.
    let status = http_get(fixture.node().port, "/status?key=auto_backups").unwrap();
    assert!(status.contains("/bucket, file:main.gz"), "{status}");
    fixture.assert_fails("restore backup", "there is no backup");

    fixture.node().execute(SHOP);
    assert!(fixture.run("backup now", 0)["index"].as_u64() > Some(0));
    let stored = std::fs::read(&path).unwrap();
    let backups = fixture.run("backup list", 0)["backups"].take();
    let newest = backups.as_array().unwrap().last().unwrap();
    assert_eq!(
        (&newest["name"], &newest["bytes"]),
        (&json!("main.gz"), &json!(stored.len()))
    );
    assert_eq!(fixture.run("backup verify main.gz", 0)["is_valid"], true);
    let printed = String::from_utf8(fixture.command("backup verify main.gz").output().unwrap().stdout).unwrap();
    assert!(printed.starts_with("ok: ") && !printed.contains("hashes"), "{printed}");
    fixture.assert_fails("backup verify ../backup.json", "there is no backup called");

    // The exported file is only a copy. A failed drill of the stored backup causes an extra backup.
    let data = list_files(&fixture.dir.path().join("bucket/main.gz.archive/data"));
    for file in data {
        std::fs::write(file, &stored[..stored.len() / 2]).unwrap();
    }
    assert_eq!(fixture.run("backup verify", 3)["is_valid"], false);
    std::fs::write(fixture.dir.path().join("half.gz"), &stored[..stored.len() / 2]).unwrap();
    fixture.assert_fails("restore file half.gz", "could not decompress");
    fixture.run("backup now", 0);
    assert_eq!(fixture.run("backup verify", 0)["is_valid"], true);

    fixture.run("backup download corrupt.sqlite", 0);
    let mut corrupt = std::fs::read(fixture.dir.path().join("corrupt.sqlite")).unwrap();
    corrupt[4096..].fill(0xff);
    std::fs::write(fixture.dir.path().join("corrupt.sqlite"), corrupt).unwrap();
    fixture.assert_fails("restore file corrupt.sqlite", "nothing was changed");
    for restore in ["restore backup main.gz", "restore file bucket/main.gz"] {
        fixture.node().execute("DELETE FROM customers");
        fixture.run(restore, 0);
        assert_eq!(fixture.count_rows(), "1 2", "{restore}");
    }

    fixture.run("backup download orders.sql --sql --tables orders", 0);
    fixture.assert_fails("restore file orders.sql", "already exists");
}

#[test]
fn verify_replays_the_log_archive() {
    let fixture = Fixture::start(1, &[]);
    fixture.node().execute(SHOP);
    fixture.run("backup now", 0);
    let index = fixture.delete_customers();
    let report = fixture.run("backup verify", 0);
    assert!(report["restore_point"]["index"].as_u64() >= Some(index), "{report}");

    for segment in list_files(&fixture.dir.path().join("bucket/main.gz.archive/log")) {
        std::fs::write(segment, "garbage").unwrap();
    }
    let report = fixture.run("backup verify", 3);
    assert!(report["problem"].is_string(), "{report}");
}

#[test]
fn whole_database_is_restored_to_a_point_and_the_restore_is_undone() {
    let fixture = Fixture::start(2, &[]);
    fixture.node().execute(SHOP);
    let index = fixture.delete_customers();
    fixture.assert_fails("restore backup", "needs a target");
    let restore = format!("restore backup --before {index}");
    assert_eq!(fixture.run(&format!("{restore} --dry-run"), 0)["is_own"], true);
    assert_eq!(fixture.count_rows(), "0 0");
    let report = fixture.run(&restore, 0);
    assert_eq!(fixture.count_rows(), "1 2");
    fixture.run(
        &format!("restore backup {}", report["undo_backup"].as_str().unwrap()),
        0,
    );
    assert_eq!(fixture.count_rows(), "0 0");

    let histories = fixture.run("backup list", 0)["histories"].take();
    assert_eq!(histories.as_array().unwrap().len(), 1, "{histories}");
    let id = histories[0]["id"].as_str().unwrap();
    fixture.assert_fails(&format!("backup retire {id}"), "own history");
}

#[test]
fn copies_of_tables_bring_back_rows_without_losing_newer_ones() {
    let fixture = Fixture::start(1, &[]);
    fixture.node().execute(SHOP);
    let index = fixture.delete_customers();
    fixture.node().execute("INSERT INTO customers VALUES(2, 'grace')");
    let restore = format!("restore tables customers orders --before {index} --suffix _old");
    fixture.run(&restore, 0);
    assert_eq!(fixture.count_rows(), "1 0");
    fixture.assert_fails(&restore, "customers_old");
    fixture
        .node()
        .execute("INSERT INTO customers SELECT * FROM customers_old; INSERT INTO orders SELECT * FROM orders_old");
    assert_eq!(fixture.count_rows(), "2 2");
}

#[test]
fn search_reports_what_it_could_not_search() {
    let fixture = Fixture::start(1, &[]);
    let list_gaps = |line, code| {
        let report = fixture.run(line, code);
        let gaps = report["gaps"].as_array().unwrap().iter();
        gaps.map(|gap| gap["kind"].clone()).collect::<Value>()
    };
    fixture.node().execute(SHOP);
    fixture.node().execute("DELETE FROM `main`.`orders`");
    assert_eq!(list_gaps("backup search DELETE FROM orders", 0), json!([]));

    std::fs::write(fixture.dir.path().join("script.sql"), "DELETE FROM customers;").unwrap();
    fixture.run("restore file script.sql", 0);
    assert_eq!(list_gaps("backup search DELETE FROM customers", 3), json!(["sql_dump"]));

    // The log does not contain a file that was imported with /boot.
    fixture.run("backup download copy.sqlite", 0);
    let copy = fixture.dir.path().join("copy.sqlite");
    fixture.node().execute(&format!(".boot {}", copy.display()));
    assert_eq!(
        list_gaps("backup search DELETE FROM orders", 3),
        json!(["missing", "sql_dump"])
    );
    let output = fixture.command("backup search DELETE FROM orders").output().unwrap();
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("has a gap"),
        "{output:?}"
    );
}

#[test]
fn tables_are_previewed_and_restored_through_a_follower() {
    let fixture = Fixture::start(2, &[]);
    fixture.node().execute(SHOP);
    let index = fixture.delete_customers();
    assert_eq!(fixture.run("backup search DROP TABLE", 3)["entries"], json!([]));

    let preview = fixture.run(&format!("restore tables customers --before {index} --dry-run"), 0);
    assert_eq!(preview["tables"][0]["rows_inserted"], 1);
    assert_eq!(preview["child_tables"][0]["name"], "orders");
    assert_eq!(
        (&preview["index"], fixture.count_rows().as_str()),
        (&Value::Null, "0 0")
    );

    fixture.assert_fails(
        &format!("restore tables customers typo --before {index}"),
        "no such table: typo",
    );
    fixture.assert_fails(
        "restore tables customers --before 1000000",
        "after the last known position",
    );
    fixture.assert_fails("restore tables customers --at yesterday", "invalid timestamp");
    assert_eq!(
        fixture
            .command("restore tables customers")
            .output()
            .unwrap()
            .status
            .code(),
        Some(2)
    );

    let line = format!("restore tables orders --before {index} --dry-run");
    let preview = String::from_utf8(fixture.command(&line).output().unwrap().stdout).unwrap();
    assert!(preview.contains("--suffix _old"), "{preview}");
    let restored = fixture.run(&format!("restore tables orders --before {index}"), 3);
    let violations = json!([{"table": "orders", "parent": "customers", "rows": 2}]);
    assert_eq!(restored["foreign_key_violations"], violations);
    assert_eq!(fixture.count_rows(), "0 2");
    // Replacing the parent table does not cascade to the orders, whether or not the table has rows.
    for _ in 0..2 {
        fixture.run(&format!("restore tables customers --before {index}"), 0);
        assert_eq!(fixture.count_rows(), "1 2");
    }
    fixture.run(
        &format!("restore tables customers orders --before {}", restored["index"]),
        0,
    );
    assert_eq!(fixture.count_rows(), "0 0");
    fixture.assert_fails("restore tables customers --at 2200-01-01 --dry-run", "in the future");
}

#[test]
fn table_with_a_value_beyond_the_memory_limit_of_a_write_is_restored() {
    let fixture = Fixture::start(2, &["-memory-limit", "134217728"]);
    // An ordinary write has 23 MiB on these nodes, and needs two copies of a value unless it comes from `zeroblob()`.
    fixture.node().execute(&format!("{SHOP}; CREATE TABLE files(data)"));
    for value in ["randomblob(9 << 20)", "zeroblob(16 << 20)"] {
        fixture.node().execute(&format!("INSERT INTO files VALUES({value})"));
    }
    let sql = "SELECT length(data), iif(rowid=1, hex(substr(data, -8)), '') FROM files";
    let expected = fixture.node().execute(sql);
    let index = fixture.delete_customers();
    fixture.node().execute("DROP TABLE files");
    fixture.run(&format!("restore tables files --before {index}"), 0);
    assert_eq!(fixture.node().execute(sql), expected);
}

#[test]
fn table_restore_that_breaks_a_view_needs_attention() {
    let fixture = Fixture::start(1, &[]);
    fixture.node().execute(SHOP);
    let index = fixture.delete_customers();
    fixture
        .node()
        .execute("ALTER TABLE customers ADD COLUMN email; CREATE VIEW emails AS SELECT email FROM customers");
    for options in [" --dry-run", ""] {
        let report = fixture.run(&format!("restore tables customers --before {index}{options}"), 3);
        let warning = report["warnings"][0].as_str().unwrap();
        assert!(warning.contains("no such column: email"), "{report}");
    }
}

#[test]
fn failed_table_restore_changes_nothing() {
    let fixture = Fixture::start(1, &[]);
    fixture
        .node()
        .execute(&format!("{SHOP}; CREATE INDEX taken ON orders(customer)"));
    let index = fixture.delete_customers();
    // The script fails at its last statement, after it has replaced both tables.
    fixture
        .node()
        .execute("DROP INDEX taken; CREATE TABLE other(a); CREATE INDEX taken ON other(a)");
    fixture.assert_fails(
        &format!("restore tables customers orders --before {index}"),
        "index taken already exists",
    );
    assert_eq!(fixture.count_rows(), "0 0");
}

#[test]
fn restores_prompt_for_confirmation_on_a_terminal() {
    let fixture = Fixture::start(1, &[]);
    fixture.node().execute(SHOP);
    fixture.run("backup now", 0);
    let tables = format!(
        "restore tables customers orders --before {}",
        fixture.delete_customers()
    );
    for (line, prompt) in [
        (
            tables.as_str(),
            "orders: insert 2 rows, update 0, delete 0\nRestore these tables",
        ),
        ("restore backup main.gz", "from backup main.gz"),
        ("restore file bucket/main.gz", "Replace the entire database"),
    ] {
        for (options, keys, code, counts) in [("", "\n", 1, "0 0"), ("", "y\n", 0, "1 2"), (" --yes", "n\n", 0, "1 2")]
        {
            fixture.node().execute("DELETE FROM customers");
            let output = fixture.run_on_terminal(&format!("{line}{options}"), keys);
            let is_prompted = String::from_utf8_lossy(&output.stderr).contains(prompt);
            assert_eq!(
                (output.status.code(), is_prompted),
                (Some(code), options.is_empty()),
                "{output:?}"
            );
            assert_eq!(fixture.count_rows(), counts, "{line}{options}");
        }
    }
}

#[test]
fn backup_that_is_replaced_during_the_prompt_is_not_restored() {
    let fixture = Fixture::start(1, &[]);
    fixture.node().execute(SHOP);
    fixture.run("backup now", 0);
    let (mut master, terminal) = open_terminal();
    let mut command = fixture.command("restore backup main.gz");
    let mut child = command.stdin(terminal).stderr(Stdio::piped()).spawn().unwrap();
    let mut stderr = BufReader::new(child.stderr.take().unwrap());
    // The prompt ends with `[y/N]`.
    stderr.read_until(b']', &mut Vec::new()).unwrap();
    fixture.node().execute("DELETE FROM customers");
    fixture.run("backup now", 0);
    master.write_all(b"y\n").unwrap();
    let mut message = String::new();
    stderr.read_to_string(&mut message).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(1), "{message}");
    assert!(message.contains("was replaced"), "{message}");
}

#[test]
fn restores_require_the_backup_and_load_permissions() {
    let users = tempfile::NamedTempFile::new().unwrap();
    let user = |name: &str, perms: &[&str]| json!({"username": name, "password": "pw", "perms": perms});
    let list = json!([
        {"username": "*", "perms": ["query", "execute", "ready", "status", "snapshot"]},
        user("reader", &["backup"]),
        user("loader", &["load"]),
        user("both", &["backup", "load"]),
    ]);
    std::fs::write(users.path(), list.to_string()).unwrap();
    let fixture = Fixture::start(1, &["-auth", users.path().to_str().unwrap()]);
    fixture.node().execute(SHOP);
    let index = &fixture.run("backup now", 0)["index"];
    let tables = format!("restore tables orders --at {index}");
    fixture.run(&format!("{tables} --dry-run -u reader:pw"), 0);
    fixture.node().execute("DELETE FROM orders");
    let found = fixture.run("backup search DELETE FROM orders -u reader:pw", 0);
    let undo = format!("undo {}", found["entries"][0]["index"]);
    fixture.run(&format!("{undo} --dry-run -u reader:pw"), 0);
    for line in [undo.as_str(), tables.as_str(), "restore backup main.gz"] {
        fixture.assert_fails(&format!("{line} -u reader:pw"), "unauthorized");
        fixture.assert_fails(&format!("{line} -u loader:pw"), "unauthorized");
        fixture.run(&format!("{line} -u both:pw"), 0);
    }
}

#[test]
fn table_names_that_would_select_other_tables_are_rejected() {
    for name in ["a,b", "orders ", " orders", ""] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.args(["restore", "tables", name, "--before", "7", "--dry-run"]);
        let output = command.output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{name:?}: {output:?}");
    }
}

/// Runs a command against a server that responds with one JSON `line`. Returns the exit code and the JSON output.
fn run_with_response(arguments: &[&str], line: &Value) -> (Option<i32>, Value) {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.args(arguments).args(["--json", "-p", &port]);
    // Without a declared length, the response appears complete even if it has no result.
    let response = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{line}\n");
    let server = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        Request::read(&mut stream).unwrap();
        stream.write_all(response.as_bytes()).unwrap();
    });
    let output = command.output().unwrap();
    server.join().unwrap();
    (output.status.code(), serde_json::from_slice(&output.stdout).unwrap())
}

#[test]
fn lost_or_incomplete_result_of_a_restore_is_an_unknown_outcome() {
    for line in [
        json!({"progress": {"stage": "applying"}}),
        json!({"result": {"tables": []}}),
    ] {
        let (code, report) = run_with_response(&["restore", "tables", "t", "--before", "7"], &line);
        assert_eq!((code, &report["is_outcome_unknown"]), (Some(4), &json!(true)), "{line}");
    }
}

#[test]
fn restore_plan_without_its_target_is_rejected() {
    let plan = json!({"history": "1", "is_own": true, "backup": "b", "replays_log": true, "description": "d"});
    let (code, report) = run_with_response(&["restore", "backup", "--dry-run"], &plan);
    assert_eq!(code, Some(1));
    assert!(report.to_string().contains("missing field `at`"), "{report}");
}
