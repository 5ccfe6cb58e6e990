//! Runs the shell in a pseudo-terminal, types keys, and checks the screen.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Command};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use launcher::Node;
use rustix::pty::{grantpt, ptsname, unlockpt};
use rustix::termios::{Winsize, tcsetwinsize};
use test_wait::TEST_TIMEOUT;

use crate::node::{http_get, wait_until};

const CTRL_C: &str = "\x03";
const CTRL_D: &str = "\x04";
const CTRL_L: &str = "\x0c";
const CTRL_R: &str = "\x12";
const ENTER: &str = "\r";
const TAB: &str = "\t";

/// A 24-line terminal that runs the shell.
struct Terminal {
    child: Child,
    /// The master side of the pseudo-terminal.
    keys: File,
    output: Receiver<Vec<u8>>,
    screen: vt100::Parser,
    /// Whether a request for completions or hints may have timed out. The shell caches the resulting empty list.
    may_have_timed_out: bool,
}

impl Terminal {
    /// Starts the shell, and waits for its first prompt.
    fn open(node: &Node, width: u16, environment: &[(&str, &str)]) -> Terminal {
        let mut terminal = Terminal::spawn(node, width, environment);
        terminal.wait_for_text("Welcome to the ");
        terminal.wait_for_prompt();
        terminal
    }

    fn spawn(node: &Node, width: u16, environment: &[(&str, &str)]) -> Terminal {
        let keys = crate::node::open_pseudoterminal();
        grantpt(&keys).unwrap();
        unlockpt(&keys).unwrap();
        let size = Winsize {
            ws_row: 24,
            ws_col: width,
            ws_xpixel: 0,
            ws_ypixel: 0,
        };
        tcsetwinsize(&keys, size).unwrap();
        let path = ptsname(&keys, Vec::new()).unwrap();
        let screen = File::options()
            .read(true)
            .write(true)
            .open(path.to_str().unwrap())
            .unwrap();
        // Make the pseudo-terminal the shell's controlling terminal, so that Ctrl-C raises SIGINT.
        let mut command = Command::new("setsid");
        command.args(["--ctty", env!("CARGO_BIN_EXE_quorlite"), "-p", &node.port.to_string()]);
        command.env("TERM", "xterm-256color");
        command.env("HOME", node.dir.path());
        command.env_remove("RQLITE_HOST");
        command.env_remove("NO_COLOR");
        command.envs(environment.iter().copied());
        command.stdin(screen.try_clone().unwrap());
        command.stdout(screen.try_clone().unwrap());
        command.stderr(screen);
        let child = command.spawn().unwrap();
        let keys = File::from(keys);
        let mut reader = keys.try_clone().unwrap();
        let (sender, output) = mpsc::channel();
        std::thread::spawn(move || {
            let mut chunk = [0; 4096];
            while let Ok(count @ 1..) = reader.read(&mut chunk) {
                if sender.send(chunk[..count].to_vec()).is_err() {
                    break;
                }
            }
        });
        Terminal {
            child,
            keys,
            output,
            screen: vt100::Parser::new(24.try_into().unwrap(), width.try_into().unwrap(), 0),
            may_have_timed_out: false,
        }
    }

    fn type_keys(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).unwrap();
    }

    /// Waits for the shell's main prompt. Keys that are typed before the prompt appears would go to the running
    /// command.
    fn wait_for_prompt(&mut self) {
        self.wait_until("a prompt", ends_with_prompt);
    }

    /// Waits until the screen shows `text`.
    fn wait_for_text(&mut self, text: &str) -> String {
        self.wait_until(text, |screen| screen.contains(text))
    }

    fn wait_until(&mut self, what: &str, condition: impl Fn(&str) -> bool) -> String {
        let deadline = Instant::now() + TEST_TIMEOUT;
        loop {
            let screen = self.screen.screen().contents();
            if condition(&screen) {
                return screen;
            }
            let remaining = deadline.saturating_duration_since(Instant::now());
            match self.output.recv_timeout(remaining) {
                Ok(chunk) => self.screen.process(&chunk),
                Err(error) => panic!("{error}: {what:?} is not on the screen:\n{screen}"),
            }
        }
    }

    /// Enters `line` on an empty screen, so that later waits cannot match the output of an earlier command.
    fn enter(&mut self, line: &str) {
        self.wait_for_prompt();
        self.type_keys(CTRL_L);
        self.wait_until("an empty screen", |screen| {
            !screen.contains('\n') && ends_with_prompt(screen)
        });
        self.type_keys(&format!("{line}{ENTER}"));
    }

    /// Enters `line`, and waits until `text` appears below it. The first line does not count, because the input or the
    /// port number in the prompt may contain `text` before the command has run.
    fn enter_and_wait(&mut self, line: &str, text: &str) -> String {
        self.enter(line);
        self.wait_until(text, |screen| {
            screen.split_once('\n').is_some_and(|(_, output)| output.contains(text))
        })
    }

    /// Enters `line`, and asserts that the screen shows `text`. The shell omits completions and hints if the node takes
    /// more than a second to provide them, so this retries, but only after an attempt has taken that long.
    fn enter_until_shown(&mut self, line: &str, text: &str) {
        wait_until(text, || {
            let started = Instant::now();
            self.enter(line);
            let has_finished = |screen: &str| screen.contains('\n') && ends_with_prompt(screen);
            let screen = self.wait_until("the next prompt", has_finished);
            self.may_have_timed_out |= started.elapsed() >= Duration::from_secs(1);
            let is_shown = screen.contains(text);
            assert!(
                is_shown || self.may_have_timed_out,
                "{text:?} is not on the screen:\n{screen}"
            );
            is_shown
        });
    }

    fn exit(mut self) {
        self.wait_for_prompt();
        self.type_keys(CTRL_D);
        self.wait_for_text("bye~");
        assert!(self.child.wait().unwrap().success());
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns whether `screen` ends with the main prompt, as opposed to the continuation prompt.
fn ends_with_prompt(screen: &str) -> bool {
    let screen = screen.trim_end();
    screen.ends_with('>') && !screen.ends_with("...>")
}

fn start_node_with_pet_table() -> Node {
    let node = Node::start();
    node.execute("CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT, weight REAL)");
    node.execute("INSERT INTO pet(nick, weight) VALUES('momo', 4.25), ('rex', NULL)");
    node
}

#[test]
fn a_multi_line_statement_prints_a_table() {
    let node = start_node_with_pet_table();
    // Another shell has left a history file that everyone can read.
    let history = node.write_file(".rqlite_history", "");
    std::fs::set_permissions(history, std::fs::Permissions::from_mode(0o644)).unwrap();
    let mut terminal = Terminal::open(&node, 80, &[]);
    terminal.type_keys(&format!("SELECT *{ENTER}FROM pet{ENTER}WHERE id < 3;{ENTER}"));
    let table = "\
┌────┬──────┬────────┐
│ id │ nick │ weight │
├────┼──────┼────────┤
│  1 │ momo │   4.25 │
│  2 │ rex  │ NULL   │
└────┴──────┴────────┘
";
    terminal.wait_for_text(table.trim_end());
    // Ctrl-C discards the current line.
    terminal.wait_for_prompt();
    terminal.type_keys("nonsense");
    terminal.wait_for_text("nonsense");
    terminal.type_keys(CTRL_C);
    terminal.enter_and_wait("SELECT 'with' || 'out' AS a;", "without");
    terminal.exit();
    // Only the user can read the history, and it persists across sessions.
    let history = std::fs::metadata(node.path(".rqlite_history")).unwrap();
    assert_eq!(history.permissions().mode() & 0o777, 0o600);
    let mut terminal = Terminal::open(&node, 80, &[]);
    terminal.type_keys(&format!("{CTRL_R}FROM p"));
    terminal.wait_for_text("WHERE id < 3;");
    terminal.type_keys(ENTER);
    terminal.wait_for_text("momo");
    terminal.exit();
}

#[test]
fn an_empty_line_does_not_end_a_statement() {
    let node = start_node_with_pet_table();
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.enter_and_wait(&format!("DELETE FROM pet{ENTER}"), "...>");
    terminal.type_keys(&format!(".tables{ENTER}"));
    terminal.wait_until("advice and a prompt", |screen| {
        screen.contains("end it with ; or cancel it with Ctrl-C") && screen.trim_end().ends_with("...>")
    });
    terminal.type_keys(CTRL_C);
    terminal.enter_and_wait("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.enter_and_wait(
        &format!("DELETE FROM pet{ENTER}{ENTER}WHERE nick = 'rex';"),
        "1 row affected",
    );
    terminal.enter_and_wait("SELECT count(*) AS pets FROM pet;", "1 │");
    terminal.exit();
}

#[test]
fn a_dumb_terminal_waits_for_the_semicolon() {
    let node = start_node_with_pet_table();
    let mut terminal = Terminal::open(&node, 100, &[("TERM", "dumb")]);
    terminal.type_keys(&format!("DELETE FROM pet{ENTER}{ENTER}WHERE nick = 'rex';{ENTER}"));
    terminal.wait_for_text("1 row affected");
    terminal.exit();
    assert_eq!(node.execute("SELECT nick FROM pet"), "nick\nmomo\n");
}

#[test]
fn wide_rows_are_printed_one_cell_per_line_and_long_cells_are_truncated() {
    let node = start_node_with_pet_table();
    let mut terminal = Terminal::open(&node, 40, &[]);
    let screen = terminal.enter_and_wait("SELECT 7 AS n, printf('%.80c', 'x') AS long;", "└");
    assert!(screen.contains("…") && !screen.contains(&"x".repeat(40)), "{screen}");
    let columns: Vec<String> = (1..9).map(|n| format!("'cell number {n}' AS c{n}")).collect();
    let screen = terminal.enter_and_wait(&format!("SELECT {};", columns.join(",")), "c8 = cell number 8");
    assert!(screen.contains("c1 = cell number 1"), "{screen}");
    terminal.exit();
}

#[test]
fn tab_key_completes_names_and_typos_are_underlined() {
    let node = start_node_with_pet_table();
    let mut terminal = Terminal::open(&node, 80, &[]);
    terminal.enter_until_shown(&format!("sel{TAB} ni{TAB} from pe{TAB};"), "select nick from pet;");
    terminal.wait_for_text("momo");
    terminal.enter_until_shown("SELECT nikc FROM pet;", "Did you mean nick?");
    terminal.wait_for_text("SELECT nikc FROM pet\n         ^^^^");
    terminal.enter_until_shown("SELECT 1 FROM pets;", "Did you mean pet?");
    // The error is at the second FROM.
    terminal.enter_until_shown("SELECT 1 FROM pet WHERE FROM 2;", "\n                          ^^^^");
    terminal.wait_for_text("syntax error");
    terminal.enter_until_shown("SELCT 1;", "Did you mean SELECT?");
    terminal.enter_until_shown("SELECT nick FORM pet;", "Did you mean FROM?");
    terminal.enter_until_shown("SELECT nick FROM pet ODER BY 1;", "Did you mean ORDER?");
    terminal.enter_and_wait("SELECT now();", "In SQLite, use datetime('now').");
    terminal.enter_and_wait("CREATE USER ada;", "-auth file");
    // TYPE resembles no keyword, and ROWZ resembles ROW, which cannot follow CREATE.
    for statement in ["CREATE TYPE mood;", "CREATE ROWZ a;"] {
        terminal.enter_and_wait(statement, "^^^^");
        let screen = terminal.wait_until("the next prompt", ends_with_prompt);
        assert!(!screen.contains("Did you mean"), "{screen}");
    }
    terminal.enter_and_wait(".tabels", "did you mean .tables?");
    terminal.wait_for_prompt();
    terminal.type_keys(&format!(".mo{TAB}js{TAB}"));
    terminal.wait_for_text(".mode json");
    terminal.type_keys(CTRL_C);
    terminal.exit();
}

#[test]
fn broken_view_does_not_hide_other_names() {
    let node = start_node_with_pet_table();
    node.execute(
        "CREATE VIEW early AS SELECT 1 AS alpha; CREATE VIEW broken AS SELECT * FROM dropped;
         CREATE VIEW late AS SELECT 1 AS omega; CREATE VIRTUAL TABLE notes USING fts5(content_text)",
    );
    let mut terminal = Terminal::open(&node, 80, &[]);
    terminal.enter_until_shown(&format!("select nic{TAB} from pe{TAB};"), "select nick from pet;");
    for (table, column) in [("early", "alpha"), ("late", "omega"), ("notes", "content_text")] {
        let line = format!("SELECT {column}x FROM {table};");
        terminal.enter_until_shown(&line, &format!("Did you mean {column}?"));
    }
    terminal.exit();
}

#[test]
fn ctrl_c_cancels_the_statement_without_exiting() {
    let node = start_node_with_pet_table();
    let mut terminal = Terminal::open(&node, 80, &[]);
    let endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n;";
    terminal.type_keys(&format!("{endless}{ENTER}"));
    let queries = || node.execute("SELECT 1") + &http_get(node.port, "/quorlite/queries").unwrap();
    let deadline = Instant::now() + TEST_TIMEOUT;
    while !queries().contains("RECURSIVE") {
        assert!(Instant::now() < deadline, "the query never ran");
    }
    terminal.type_keys(CTRL_C);
    terminal.wait_for_text("cancelled");
    while queries().contains("RECURSIVE") {
        assert!(Instant::now() < deadline, "the query was not cancelled");
    }
    terminal.enter_and_wait("SELECT nick FROM pet WHERE id = 1;", "momo");
    terminal.exit();
}

#[test]
fn ctrl_c_cancels_a_write_on_the_leader_and_through_a_follower() {
    // The write has no timeout, so only Ctrl-C can stop it.
    let leader = Node::start_with(&["-db-write-timeout=0s"]);
    // A read replica forwards writes like any other follower, but cannot start an election on a slow machine.
    let replica = Node::start_with(&[
        "-db-write-timeout=0s",
        "-raft-non-voter=true",
        "-join",
        &leader.raft_address,
    ]);
    leader.execute("CREATE TABLE t(a)");
    let endless = "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n;";
    let is_write_listed = || {
        http_get(leader.port, "/quorlite/queries")
            .unwrap()
            .contains("RECURSIVE")
    };
    for node in [&leader, &replica] {
        let mut terminal = Terminal::open(node, 120, &[]);
        terminal.type_keys(&format!("{endless}{ENTER}"));
        wait_until("the write to start", is_write_listed);
        terminal.type_keys(CTRL_C);
        terminal.wait_for_text("cancelled");
        wait_until("the write to be canceled", || !is_write_listed());
        terminal.enter_and_wait("INSERT INTO t VALUES(1);", "1 row affected");
        terminal.exit();
    }
    assert_eq!(leader.execute("SELECT a FROM t"), "a\n1\n1\n");
}

#[test]
fn long_results_go_through_the_pager() {
    let node = start_node_with_pet_table();
    let seen = node.path("seen");
    let mut terminal = Terminal::open(&node, 80, &[("PAGER", &format!("tee {seen} | tail -n 3"))]);
    // The header is as wide as the last row. The column width otherwise depends on how fast the first rows arrive.
    let numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) SELECT i AS line FROM n;";
    terminal.enter_and_wait(numbers, "│ 5000 │");
    assert_eq!(std::fs::read_to_string(&seen).unwrap().lines().count(), 5004);
    terminal.enter_and_wait("SELECT nick FROM pet;", "momo");
    assert_eq!(std::fs::read_to_string(&seen).unwrap().lines().count(), 5004);
    terminal.exit();
}

#[test]
fn dot_commands_produce_terminal_output() {
    let node = start_node_with_pet_table();
    let editor = node.write_file("editor", "#!/bin/sh\nprintf 'SELECT 6 * 7 AS answer;' > \"$1\"\n");
    let mut terminal = Terminal::open(&node, 120, &[("EDITOR", &format!("sh {editor}"))]);
    terminal.enter_and_wait(".edit", "SELECT 6 * 7 AS answer;");
    terminal.type_keys(ENTER);
    terminal.wait_for_text("42 │");
    terminal.enter_and_wait(
        ".plan SELECT * FROM pet WHERE id = 1",
        "└─ SEARCH pet USING INTEGER PRIMARY KEY (rowid=?)",
    );
    terminal.enter_and_wait(
        ".schema",
        "CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT, weight REAL);",
    );
    terminal.enter_and_wait(".schema PET;", "weight REAL);");
    terminal.enter_and_wait(".schema pets", "No matching schema objects.");
    for (line, hint) in [
        ("\\d", "│ pet "),
        ("\\?", "unknown command \\?"),
        ("help", "enter .help"),
    ] {
        terminal.enter_and_wait(line, hint);
    }
    terminal.enter_and_wait(".nodes", "│ leader │ up");
    terminal.enter_and_wait(".doctor", "No problems found.");
    terminal.enter_and_wait("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.wait_for_prompt();
    terminal.type_keys(&format!(".watch 0.1{ENTER}"));
    terminal.wait_for_text("Every 0.1 s, until Ctrl-C: SELECT count(*) AS pets FROM pet;");
    node.execute("INSERT INTO pet(nick) VALUES('kiki')");
    terminal.wait_for_text("3 │");
    terminal.type_keys(CTRL_C);
    terminal.enter_and_wait("SELECT 'still' || ' here' AS a;", "still here");
    terminal.exit();
}

#[test]
fn a_watched_query_is_shown_again_whenever_its_result_changes() {
    let node = start_node_with_pet_table();
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.enter_and_wait("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.wait_for_prompt();
    terminal.type_keys(&format!(".watch{ENTER}"));
    terminal.wait_for_text("Whenever it changes, until Ctrl-C: SELECT count(*) AS pets FROM pet;");
    terminal.wait_for_text("2 │");
    for (sql, shows) in [
        ("INSERT INTO pet(nick) VALUES('kiki')", "3 │"),
        ("DELETE FROM pet WHERE nick='momo'", "2 │"),
        ("DELETE FROM pet", "0 │"),
    ] {
        node.execute(sql);
        terminal.wait_for_text(shows);
    }
    terminal.type_keys(CTRL_C);
    terminal.enter_and_wait("SELECT 'still' || ' here' AS a;", "still here");
    terminal.exit();
}

#[test]
fn fails_over_to_a_discovered_node_and_reports_it() {
    let mut nodes = Node::start_cluster();
    let mut terminal = Terminal::open(&nodes[0], 160, &[]);
    terminal.enter_and_wait("SELECT 6 * 7 AS answer;", "42");
    // The shell may have switched to another node since it started, so stop the node that the prompt currently shows.
    let is_in_prompt = |node: &Node, screen: &str| screen.trim_end().ends_with(&format!("127.0.0.1:{}>", node.port));
    let screen = terminal.wait_until("a prompt", |screen| nodes.iter().any(|node| is_in_prompt(node, screen)));
    let current = nodes.iter().position(|node| is_in_prompt(node, &screen)).unwrap();
    let first_port = nodes.remove(current).port;
    terminal.enter_and_wait(
        "SELECT 'still' || ' here' AS a;",
        &format!("[client] 127.0.0.1:{first_port}: Connection refused"),
    );
    terminal.wait_for_text("still here");
    let screen = terminal.wait_until("the prompt of another node", |screen| {
        nodes.iter().any(|node| is_in_prompt(node, screen))
    });
    assert!(!screen.contains("Error:"), "{screen}");
    terminal.enter_and_wait(".remove nobody", "no node has the id");
    terminal.enter_and_wait(".mode csv", "");
    terminal.enter_and_wait("SELECT NULL AS a, 2 AS b;", "\n,2");
    terminal.exit();
}

#[test]
fn nothing_runs_after_the_server_aborts_a_transaction() {
    let node = start_node_with_pet_table();
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.enter_and_wait("BEGIN;", "*>");
    terminal.enter_and_wait("SELECT count(*) AS pets FROM pet;", "2 │");
    node.execute("INSERT INTO pet(nick) VALUES('tom')");
    terminal.enter_and_wait("DELETE FROM pet WHERE id = 1;", "database is locked");
    terminal.enter_and_wait("DELETE FROM pet WHERE id = 2;", "enter ROLLBACK");
    terminal.enter_and_wait("COMMIT;", "nothing was committed");
    terminal.enter_and_wait("SELECT count(*) AS pets FROM pet;", "3 │");
    terminal.exit();
}

#[test]
fn nothing_runs_after_a_failed_begin() {
    let node = Node::start_with(&["-txn-open-max", "1"]);
    node.execute("CREATE TABLE pet(nick); INSERT INTO pet VALUES('momo'), ('rex')");
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.enter_and_wait("BEGIN IMEDIATE;", "syntax error");
    terminal.enter_and_wait("DELETE FROM pet;", "enter ROLLBACK");
    terminal.enter_and_wait("COMMIT;", "nothing was committed");
    let mut other = Terminal::open(&node, 100, &[]);
    other.enter_and_wait("BEGIN;", "*>");
    terminal.enter_and_wait("BEGIN;", "too many transactions are open");
    terminal.enter_and_wait("DELETE FROM pet;", "enter ROLLBACK");
    other.exit();
    terminal.enter_and_wait("BEGIN;", "*>");
    terminal.enter_and_wait("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.exit();
}

#[test]
fn typed_transaction_is_not_committed_by_a_script_file_or_after_a_pasted_error() {
    let node = start_node_with_pet_table();
    let file = node.write_file("migration.sql", "BEGIN;\nCOMMIT;\nDELETE FROM pet;\n");
    let mut terminal = Terminal::open(&node, 200, &[]);
    terminal.enter_and_wait("BEGIN; DELETE FROM pet WHERE id = 1;", "1 row affected");
    terminal.enter_and_wait(&format!(".read {file}"), "was rolled back");
    terminal.enter_and_wait("ROLLBACK; SELECT count(*) AS pets FROM pet;", "2 │");
    let pasted = "BEGIN; SAVEPOINT s; DELETE FROM pet WHERE id = 1; INSERT INTO pet(id) VALUES(2); COMMIT;";
    terminal.enter_and_wait(pasted, "were not run");
    terminal.exit();
    assert_eq!(node.execute("SELECT count(*) AS pets FROM pet"), "pets\n2\n");
}

#[test]
fn a_typed_transaction_takes_effect_at_its_commit() {
    const COUNT_PETS_SQL: &str = "SELECT count(*) AS pets FROM pet;";
    let node = start_node_with_pet_table();
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.enter_and_wait("BEGIN;", "*>");
    terminal.enter_and_wait("DELETE FROM pet;", "2 rows affected");
    terminal.enter_and_wait(COUNT_PETS_SQL, "0 │");
    assert!(node.execute(COUNT_PETS_SQL).contains("\n2\n"));
    terminal.enter_and_wait("BEGIN;", "cannot start a transaction within a transaction");
    terminal.enter_and_wait("ROLLBACK;", "> ");
    terminal.enter_and_wait(COUNT_PETS_SQL, "2 │");
    terminal.enter_and_wait("ROLLBACK;", "no transaction is active");
    // Test nested savepoints. The outermost savepoint starts the transaction.
    terminal.enter_and_wait("SAVEPOINT a; DELETE FROM pet;", "2 rows affected");
    terminal.enter_and_wait("SAVEPOINT b; INSERT INTO pet(nick) VALUES('tom');", "1 row affected");
    terminal.enter_and_wait(
        "ROLLBACK TO b; ROLLBACK TO a; INSERT INTO pet(nick) VALUES('kiki');",
        "1 row affected",
    );
    assert!(node.execute(COUNT_PETS_SQL).contains("\n2\n"));
    terminal.enter_and_wait("RELEASE a;", "> ");
    terminal.enter_and_wait(COUNT_PETS_SQL, "3 │");
    assert!(node.execute(COUNT_PETS_SQL).contains("\n3\n"));
    terminal.enter_and_wait("DELETE FROM pet WHERE nick = 'kiki';", "1 row affected");
    terminal.enter_and_wait(
        "BEGIN; DELETE FROM pet; SELECT count(*) AS pets FROM pet; ROLLBACK;",
        "0 │",
    );
    terminal.enter_and_wait("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.enter_and_wait("BEGIN; DELETE FROM pet WHERE id = 1; COMMIT;", "1 row affected");
    terminal.enter_and_wait("RELEASE c;", "no such savepoint: c");
    // PRAGMAs apply to the transaction, dot commands see its changes, and PostgreSQL syntax is accepted.
    terminal.enter_and_wait("PRAGMA foreign_keys=ON; SELECT 6 * 7;", "42 │");
    terminal.enter_and_wait("START TRANSACTION;", "*>");
    terminal.enter_and_wait("CREATE TABLE visit(pet REFERENCES pet(id));", "affected");
    terminal.enter_and_wait(".schema visit", "CREATE TABLE visit(pet REFERENCES pet(id));");
    terminal.enter_and_wait("INSERT INTO visit VALUES(99);", "FOREIGN KEY constraint failed");
    terminal.enter_and_wait(".dump pets.sql", ".dump cannot be part of a transaction");
    terminal.enter_and_wait("ABORT;", "> ");
    terminal.enter_and_wait(".schema visit", "No matching schema objects.");
    terminal.exit();
    assert_eq!(node.execute("SELECT nick FROM pet"), "nick\nrex\n");
}

#[test]
fn warns_on_connecting_if_foreign_keys_are_not_enforced() {
    for (flags, has_warning) in [(&[][..], true), (&["-fk"], false)] {
        let node = Node::start_with(flags);
        node.execute("CREATE TABLE pet(id INTEGER PRIMARY KEY, parent REFERENCES pet)");
        let mut terminal = Terminal::open(&node, 120, &[]);
        terminal.wait_for_prompt();
        let screen = terminal.screen.screen().contents();
        assert_eq!(screen.contains("they are not enforced"), has_warning, "{screen}");
    }
}

#[test]
fn password_prompt_does_not_echo() {
    let users = tempfile::NamedTempFile::new().unwrap();
    let entries = serde_json::json!([
        {"username": "ana", "password": "open sesame", "perms": ["all"]},
        {"username": "*", "perms": ["ready"]},
    ]);
    std::fs::write(&users, entries.to_string()).unwrap();
    let node = Node::start_with(&["-auth", users.path().to_str().unwrap()]);
    let mut terminal = Terminal::spawn(&node, 80, &[("QUORLITE_USER", "ana")]);
    terminal.wait_for_text("Password for ana:");
    terminal.type_keys(&format!("open sesame{ENTER}"));
    let screen = terminal.wait_for_text("Welcome to the ");
    assert!(!screen.contains("sesame"), "{screen}");
    terminal.enter_and_wait("SELECT upper('logged in');", "LOGGED IN");
}
