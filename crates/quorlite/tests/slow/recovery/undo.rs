//! Tests `quorlite undo` against real nodes. The `sqlite` crate tests the rules for conflicts.

use std::process::{Command, Stdio};
use std::thread;

use common::responses::undo::{ConflictKind, ConflictRow, NewId, UndoDetail, UndoReport};
use http_wire::Request;
use serde_json::{Value, json};

use super::{Fixture, SHOP, list_files, run_with_response};
use crate::node::{http_get, wait_until};

const TICKETS: &str = "CREATE TABLE tickets(id INTEGER PRIMARY KEY, title TEXT UNIQUE, comments DEFAULT 0);
    CREATE TABLE comments(id INTEGER PRIMARY KEY, ticket INT REFERENCES tickets ON DELETE CASCADE, title);
    CREATE TABLE calls(ticket INT REFERENCES tickets ON DELETE SET NULL, title);
    CREATE VIRTUAL TABLE f USING fts5(title, content=tickets, content_rowid=id);
    CREATE TRIGGER fi AFTER INSERT ON tickets BEGIN INSERT INTO f(rowid, title) VALUES(new.id, new.title); END;
    CREATE TRIGGER fd AFTER DELETE ON tickets BEGIN INSERT INTO f(f, rowid, title) VALUES('delete', old.id, old.title); END;
    CREATE TRIGGER first AFTER INSERT ON tickets BEGIN
        INSERT INTO comments VALUES(NULL, new.id, new.title); INSERT INTO calls VALUES(new.id, new.title);
    END;
    CREATE TRIGGER up AFTER INSERT ON comments BEGIN UPDATE tickets SET comments=comments+1 WHERE id=new.ticket; END;
    WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c LIMIT 500) INSERT INTO tickets(title) SELECT 'old'||i FROM c";

impl Fixture {
    fn post_sql(&self, path: &str, sql: &str) -> Value {
        let request = Request::post(path, json!([sql]).to_string());
        let response = request.send(&self.node().http_address()).unwrap();
        assert!(!response.text().contains("\"error\""), "{sql}: {}", response.text());
        serde_json::from_str(&response.text()).unwrap()
    }

    /// Executes `sql` as one entry, and returns its index.
    fn write(&self, sql: &str) -> u64 {
        self.post_sql("/db/execute?raft_index", sql)["raft_index"]
            .as_u64()
            .unwrap()
    }

    fn query(&self, sql: &str) -> Value {
        self.post_sql("/db/query?level=linearizable", sql)["results"][0]["values"].take()
    }

    fn start_shop(flags: &[&str]) -> Self {
        let fixture = Self::start(1, flags);
        fixture.write(SHOP);
        fixture.run("backup now", 0);
        fixture
    }
}

#[test]
fn delete_is_undone_with_new_ids_while_inserts_continue() {
    let fixture = Fixture::start(3, &[]);
    fixture.write(TICKETS);
    fixture.run("backup now", 0);
    let index = fixture.write("DELETE FROM tickets WHERE id>20");
    // Each of these entries resets the change capture of the private copy.
    fixture.run("settings set changes=on", 0);
    fixture.run("settings set changes=off", 0);
    let insert = "INSERT INTO tickets(title) VALUES(hex(randomblob(9)))";
    fixture.write(insert);
    fixture.assert_fails(&format!("undo {index}"), "add --new-ids");
    fixture.assert_fails(
        &format!("undo {index} --dry-run"),
        "1 row in tickets with a reused ID (id=21)",
    );
    assert_eq!(fixture.query("SELECT count(*) FROM tickets"), json!([[21]]));

    let mut command = fixture.command(&format!("undo {index} --new-ids --json"));
    let undo = thread::spawn(move || command.output().unwrap());
    let mut count = 501;
    while !undo.is_finished() && count < 900 {
        fixture.write(insert);
        count += 1;
    }
    let output = undo.join().unwrap();
    // No foreign key references the renumbered comments.
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let consistent = "SELECT count(*) FROM tickets t, comments c, calls l
        WHERE comments=1 AND (c.ticket, c.title, l.ticket, l.title)=(t.id, t.title, t.id, t.title)";
    assert_eq!(fixture.query(consistent), json!([[count]]));
    let mut report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let new_ids: Vec<NewId> = serde_json::from_value(report["new_ids"].take()).unwrap();
    let mapping = new_ids
        .iter()
        .filter(|id| id.table == "tickets")
        .map(|id| [id.old, id.new]);
    let moved = "SELECT substr(title, 4)+0 AS old, id FROM tickets WHERE title GLOB 'old*' AND old<>id ORDER BY old";
    assert_eq!(fixture.query(moved), Value::from_iter(mapping));
    fixture.write("INSERT INTO f(f, rank) VALUES('integrity-check', 1)");
    fixture.run("verify", 0);
    fixture.assert_fails(&format!("undo {index} --new-ids"), "already undone");
}

#[test]
fn one_command_undoes_many_deletes() {
    let fixture = Fixture::start(1, &[]);
    fixture.write(TICKETS);
    fixture.run("backup now", 0);
    let count = 500;
    let mut line = "undo".to_owned();
    for id in 1..=count {
        line += &format!(" {}", fixture.write(&format!("DELETE FROM tickets WHERE id={id}")));
    }
    fixture.assert_fails(&line, "add --yes");
    fixture.assert_fails(&format!("undo{} --yes", " 7".repeat(501)), "more than 500");
    let preview = fixture.run(&format!("{line} --dry-run"), 0);
    let last = &preview["entries"][count - 1];
    assert_eq!(last["sql"], format!("DELETE FROM tickets WHERE id={count}"));
    assert!(last["time"].is_string() && last["rows_deleted"] == 2, "{last}");
    assert!(preview.to_string().contains("'old1'"), "{preview}");
    let report = fixture.run(&format!("{line} --yes"), 0);
    assert!(!report.to_string().contains("'old1'"), "{report}");
    let joined = "SELECT count(*) FROM tickets t JOIN comments c ON c.ticket=t.id JOIN calls USING(ticket)";
    assert_eq!(fixture.query(joined), json!([[500]]));
    fixture.write("INSERT INTO f(f, rank) VALUES('integrity-check', 1)");
    fixture.assert_fails(&format!("undo {}", last["index"]), "already undone");
}

#[test]
fn simultaneous_undos_of_overlapping_sets_apply_once() {
    let fixture = Fixture::start(2, &[]);
    fixture.write(SHOP);
    fixture.run("backup now", 0);
    let others = [1, 2].map(|id| fixture.write(&format!("DELETE FROM orders WHERE id={id}")).to_string());
    let index = fixture.write("DELETE FROM customers").to_string();
    fixture.write("INSERT INTO customers VALUES(1, 'bob')");
    let mut undos = Vec::new();
    for (node, other) in fixture.nodes.iter().zip(&others) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.args(["undo", &index, other, "--new-ids", "--yes", "-H", &node.http_address()]);
        undos.push(command.stdout(Stdio::null()).spawn().unwrap());
    }
    let mut codes = Vec::from_iter(undos.iter_mut().map(|undo| undo.wait().unwrap().code()));
    codes.sort();
    assert_eq!(codes, [Some(0), Some(1)]);
    assert_eq!(fixture.count_rows(), "2 1");
}

#[test]
fn overlapping_undos_apply_once_across_a_leader_crash() {
    let mut fixture = Fixture::start(2, &[]);
    fixture.write(SHOP);
    fixture.run("backup now", 0);
    let others = [1, 2].map(|id| fixture.write(&format!("DELETE FROM orders WHERE id={id}")).to_string());
    let index = fixture.write("DELETE FROM customers").to_string();
    let last_write = fixture.write("INSERT INTO customers VALUES(1, 'bob')");
    let mut commands = Vec::new();
    for (node, other) in fixture.nodes.iter().zip(&others) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.args(["undo", &index, other, "--new-ids", "--yes", "-H", &node.http_address()]);
        command.stdout(Stdio::null());
        commands.push(command);
    }
    let undos = Vec::from_iter(commands.iter_mut().map(|command| command.spawn().unwrap()));
    // The crash can precede or follow the commit. The result must be the same.
    wait_until("an undo reaches the log", || {
        let index = http_get(fixture.nodes[0].port, "/status?key=store.raft.last_log_index");
        index.is_some_and(|index| index.trim().parse::<u64>().unwrap() > last_write)
    });
    fixture.nodes[0].restart_after(|| ());
    for mut undo in undos {
        undo.wait().unwrap();
    }
    for command in &mut commands {
        wait_until("a repeated undo is rejected", || {
            String::from_utf8_lossy(&command.output().unwrap().stderr).contains("already undone")
        });
    }
    assert_eq!(fixture.count_rows(), "2 1");
}

#[test]
fn entries_are_undone_newest_first_after_a_prompt() {
    let fixture = Fixture::start_shop(&[]);
    fixture
        .node()
        .execute("BEGIN; SELECT * FROM customers; UPDATE customers SET name='x'; COMMIT");
    let update = &fixture.run("backup search UPDATE customers", 0)["entries"][0]["index"];
    let delete = fixture.write("DELETE FROM customers");
    fixture.assert_fails(&format!("undo {update}"), "deleted since");
    fixture.run(&format!("restore tables customers --before {delete} --suffix _old"), 0);
    let declined = fixture.run_on_terminal(&format!("undo {delete}"), "n\n");
    let preview = "DELETE FROM customers\ncustomers: insert 1 row, update 0, delete 0\n  insert id=1: name='x'\norders: insert 2 rows";
    assert!(
        String::from_utf8_lossy(&declined.stderr).contains(preview),
        "{declined:?}"
    );
    assert_eq!(fixture.count_rows(), "0 0");
    assert!(
        fixture
            .run_on_terminal(&format!("undo {delete}"), "y\n")
            .status
            .success()
    );
    fixture.run(&format!("undo {update}"), 0);
    assert_eq!(fixture.query("SELECT * FROM customers"), json!([[1, "ada"]]));
    fixture.run("backup verify", 0);
}

#[test]
fn skipped_rows_and_their_descendants_are_saved() {
    let fixture = Fixture::start_shop(&[]);
    fixture.write("INSERT INTO customers VALUES(2, 'bob')");
    let line = format!(
        "undo {} --skip-conflicts skipped",
        fixture.write("DELETE FROM customers")
    );
    fixture.write("INSERT INTO customers VALUES(1, 'eve')");
    fixture.assert_fails(&format!("{line} --except typo"), "typo");
    fixture.run(&line, 3);
    fixture.assert_fails(&line, "could not create skipped");
    assert_eq!(fixture.query("SELECT name FROM customers"), json!([["eve"], ["bob"]]));
    let text = std::fs::read_to_string(fixture.dir.path().join("skipped")).unwrap();
    let rows: Vec<ConflictRow> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let kinds = Vec::from_iter(rows.iter().map(|row| row.kind));
    assert_eq!(
        kinds,
        [
            ConflictKind::ReusedId,
            ConflictKind::SkippedParent,
            ConflictKind::SkippedParent
        ]
    );
    assert_eq!(rows[0].before["name"], "'ada'");
}

#[test]
fn queued_batches_restores_and_gaps_are_refused() {
    let fixture = Fixture::start_shop(&["-write-queue-batch-size", "2", "-write-queue-timeout", "1h"]);
    fixture.assert_fails("undo 99999", "no such entry");
    fixture.post_sql("/db/execute?queue", "INSERT INTO customers VALUES(2, 'queued')");
    fixture.post_sql("/db/execute?queue&wait", "INSERT INTO customers VALUES(3, 'queued')");
    let queued = &fixture.run("backup search queued", 0)["entries"][0]["index"];
    fixture.assert_fails(&format!("undo {queued}"), "several queued requests");

    let index = fixture.write("DELETE FROM orders WHERE id=1");
    fixture.run(&format!("restore tables customers --at {index}"), 0);
    fixture.assert_fails(&format!("undo {index}"), "replaced table customers");
    let index = fixture.write("DELETE FROM orders");
    fixture.run(&format!("restore backup --at {index}"), 0);
    fixture.assert_fails(&format!("undo {index}"), "replaced the whole database");

    let archive_write = |sql| {
        let index = fixture.write(sql);
        fixture.run("backup verify", 0);
        (
            index,
            list_files(&fixture.dir.path().join("bucket/main.gz.archive/log")),
        )
    };
    let (index, kept) = archive_write("DELETE FROM customers");
    let (_, segments) = archive_write("CREATE TABLE a(x)");
    archive_write("CREATE TABLE b(x)");
    for segment in segments.iter().filter(|segment| !kept.contains(segment)) {
        std::fs::remove_file(segment).unwrap();
    }
    fixture.assert_fails(&format!("undo {index}"), "gap");
    assert_eq!(fixture.count_rows(), "0 0");
}

#[test]
fn connection_that_is_lost_after_the_commit_reports_an_unchecked_undo() {
    let applied = UndoDetail::Applied(UndoReport {
        index: Some(9),
        ..UndoReport::default()
    });
    let (code, report) = run_with_response(&["undo", "7"], &json!({"detail": applied}));
    assert_eq!((code, &report["index"]), (Some(3), &json!(9)));
    assert!(report.to_string().contains("applied but not checked"), "{report}");
}

#[test]
fn search_and_preview_show_the_user_of_a_write() {
    let name = format!("x{}", "é".repeat(40));
    let users = tempfile::NamedTempFile::new().unwrap();
    let list = json!([
        {"username": "*", "perms": ["ready", "status", "join", "backup", "snapshot"]},
        {"username": name, "password": "pw", "perms": ["all"]},
    ]);
    std::fs::write(users.path(), list.to_string()).unwrap();
    let fixture = Fixture::start(2, &["-auth", users.path().to_str().unwrap()]);
    let login = format!("{name}:pw");
    let execute = |sql| {
        let output = fixture
            .node()
            .shell_command(&["-u", &login, "-e", sql])
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    execute(SHOP);
    fixture.run("backup now", 0);
    execute("DELETE FROM orders WHERE id=1");
    execute("BEGIN IMMEDIATE; SELECT 1; DELETE FROM orders WHERE id=2; COMMIT");
    execute("BEGIN CONCURRENT; SELECT 1; DELETE FROM customers; COMMIT");
    let found = fixture.run("backup search DELETE FROM", 0);
    let stored_name = &name[..63];
    let entries = found["entries"].as_array().unwrap();
    assert_eq!(
        Vec::from_iter(entries.iter().map(|entry| &entry["user"])),
        [stored_name; 3]
    );

    let index = &entries[2]["index"];
    let read_output = |line: &str| String::from_utf8(fixture.command(line).output().unwrap().stdout).unwrap();
    let preview = read_output(&format!("undo {index} --dry-run"));
    assert!(preview.contains(&format!(" by {stored_name} (inserted")), "{preview}");
    fixture.run(&format!("undo {index} -u {login}"), 0);
    let found = read_output("backup search an undo");
    assert!(found.contains(&format!("(by {stored_name}) (an undo")), "{found}");
}

#[test]
fn undo_and_table_restore_work_while_writes_are_paused() {
    let fixture = Fixture::start(2, &[]);
    fixture.write(SHOP);
    fixture.run("backup now", 0);
    let first = fixture.write("DELETE FROM orders WHERE id=1");
    let second = fixture.write("DELETE FROM customers");
    fixture.run("settings set writes=paused", 0);
    fixture.run(&format!("undo {second}"), 0);
    assert_eq!(fixture.count_rows(), "1 1");
    fixture.run(&format!("restore tables orders --before {first}"), 0);
    assert_eq!(fixture.count_rows(), "1 2");
    fixture.assert_fails(&format!("restore backup --before {first}"), "writes are paused");
    assert_eq!(fixture.run("settings", 0)["writes"], "paused");
    fixture.run("backup verify", 0);
}

#[test]
fn warnings_follow_the_new_ids() {
    let fixture = Fixture::start_shop(&[]);
    let index = fixture.write("DELETE FROM orders");
    fixture.write("INSERT INTO orders VALUES(1, NULL)");
    // The warning is repeated even if the prompt has shown it.
    let output = fixture.run_on_terminal(&format!("undo {index} --new-ids"), "y\n");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("new ID in orders"), "{output:?}");
    assert!(text.lines().last().unwrap().starts_with("warning: "), "{output:?}");
}

#[test]
fn undo_after_a_resync_of_the_former_leader_names_a_command_that_works() {
    let fixture = Fixture::start(3, &[]);
    fixture.write(SHOP);
    fixture.run("backup now", 0);
    let index = fixture.delete_customers();
    fixture.run(&format!("node transfer-leadership {}", fixture.nodes[1].id()), 0);
    fixture.run("verify", 0);
    fixture.run(&format!("node resync {}", fixture.nodes[0].id()), 0);
    wait_until("a suspect backup", || {
        let listing = fixture.command("backup list").output().unwrap();
        String::from_utf8_lossy(&listing.stdout).contains("suspect")
    });
    // The archive may still begin with the empty database, which is never suspect, until retention deletes it.
    for manifest in list_files(&fixture.dir.path().join("bucket/main.gz.archive/backups")) {
        if manifest.to_str().unwrap().contains("-00000000000000000000-") {
            std::fs::remove_file(manifest).unwrap();
        }
    }
    let report = fixture.run(&format!("undo {index}"), 1);
    let (reason, command) = report["error"].as_str().unwrap().split_once(" with quorlite ").unwrap();
    assert!(reason.contains("suspect") && !reason.contains("--force"), "{reason}");
    let command = command.trim_end_matches("; nothing was changed");
    fixture.run(&command.replace("TABLE", "customers"), 0);
    assert_eq!(fixture.query("SELECT name FROM customers_old"), json!([["ada"]]));
}
