//! The shell in a pseudo-terminal: keys are typed, and the screen is compared.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::process::{Child, Command};
use std::sync::mpsc::{self, Receiver};
use std::time::Instant;

use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{Winsize, tcsetwinsize};

use crate::node::{Node, PATIENCE, fetch};

const CTRL_C: &str = "\x03";
const CTRL_D: &str = "\x04";
const CTRL_R: &str = "\x12";
const ENTER: &str = "\r";
const TAB: &str = "\t";

/// A terminal of 24 lines with a shell in it.
struct Terminal {
    child: Child,
    /// The terminal: takes the keys, and shows the screen.
    keys: File,
    output: Receiver<Vec<u8>>,
    screen: vt100::Parser,
}

impl Terminal {
    fn open(node: &Node, width: u16, environment: &[(&str, &str)]) -> Terminal {
        let keys = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC).unwrap();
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
        // It becomes the controlling terminal, so that Ctrl-C is a signal.
        let mut command = Command::new("setsid");
        command.args(["--ctty", env!("CARGO_BIN_EXE_quorlite"), "-p", &node.port.to_string()]);
        command.env("TERM", "xterm-256color");
        command.env("HOME", node.folder.path());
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
            let mut piece = [0; 4096];
            while let Ok(count @ 1..) = reader.read(&mut piece) {
                if sender.send(piece[..count].to_vec()).is_err() {
                    break;
                }
            }
        });
        let mut terminal = Terminal {
            child,
            keys,
            output,
            screen: vt100::Parser::new(24.try_into().unwrap(), width.try_into().unwrap(), 0),
        };
        terminal.wait("Welcome to the ");
        terminal.wait_for_prompt();
        terminal
    }

    fn type_keys(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).unwrap();
    }

    /// Keys that are typed before are for whatever runs.
    fn wait_for_prompt(&mut self) {
        let is_prompt = |screen: &str| screen.ends_with('>') && !screen.ends_with("...>");
        self.until("a prompt", |screen| is_prompt(screen.trim_end()));
    }

    /// Waits until the screen shows `text`.
    fn wait(&mut self, text: &str) -> String {
        self.until(text, |screen| screen.contains(text))
    }

    fn until(&mut self, what: &str, is_there: impl Fn(&str) -> bool) -> String {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let screen = self.screen.screen().contents();
            if is_there(&screen) {
                return screen;
            }
            let left = deadline.saturating_duration_since(Instant::now());
            match self.output.recv_timeout(left) {
                Ok(piece) => self.screen.process(&piece),
                Err(error) => panic!("{error}: {what:?} is not on the screen:\n{screen}"),
            }
        }
    }

    /// Runs a statement on an empty screen and waits for `text`.
    fn run(&mut self, line: &str, text: &str) -> String {
        self.wait_for_prompt();
        self.type_keys(&format!("\x0c{line}{ENTER}"));
        self.wait(text)
    }

    fn end(mut self) {
        self.wait_for_prompt();
        self.type_keys(CTRL_D);
        self.wait("bye~");
        assert!(self.child.wait().unwrap().success());
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn node_with_pets() -> Node {
    let node = Node::start();
    node.execute("CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT, weight REAL)");
    node.execute("INSERT INTO pet(nick, weight) VALUES('momo', 4.25), ('rex', NULL)");
    node
}

#[test]
fn a_statement_over_several_lines_becomes_a_table() {
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 80, &[]);
    terminal.type_keys(&format!("SELECT *{ENTER}FROM pet{ENTER}WHERE id < 3;{ENTER}"));
    let screen = terminal.wait("└");
    let table = "\
┌────┬──────┬────────┐
│ id │ nick │ weight │
├────┼──────┼────────┤
│  1 │ momo │   4.25 │
│  2 │ rex  │ NULL   │
└────┴──────┴────────┘
";
    assert!(screen.contains(table.trim_end()), "{screen}");
    // Ctrl-C forgets a line.
    terminal.wait_for_prompt();
    terminal.type_keys("nonsense");
    terminal.wait("nonsense");
    terminal.type_keys(CTRL_C);
    terminal.run("SELECT 'with' || 'out' AS a;", "without");
    terminal.end();
    // The next session remembers.
    let mut terminal = Terminal::open(&node, 80, &[]);
    terminal.type_keys(&format!("{CTRL_R}FROM p"));
    terminal.wait("WHERE id < 3;");
    terminal.type_keys(ENTER);
    terminal.wait("momo");
    terminal.end();
}

#[test]
fn an_empty_line_does_not_end_a_statement() {
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.run(&format!("DELETE FROM pet{ENTER}"), "...>");
    terminal.type_keys(&format!(".tables{ENTER}"));
    terminal.until("advice and a prompt", |screen| {
        screen.contains("end it with ; or cancel it with Ctrl-C") && screen.trim_end().ends_with("...>")
    });
    terminal.type_keys(CTRL_C);
    terminal.run("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.run(
        &format!("DELETE FROM pet{ENTER}{ENTER}WHERE nick = 'rex';"),
        "1 row affected",
    );
    terminal.run("SELECT count(*) AS pets FROM pet;", "1 │");
    terminal.end();
}

#[test]
fn a_terminal_that_cannot_edit_waits_for_the_semicolon_too() {
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 100, &[("TERM", "dumb")]);
    terminal.type_keys(&format!("DELETE FROM pet{ENTER}{ENTER}WHERE nick = 'rex';{ENTER}"));
    terminal.wait("1 row affected");
    terminal.end();
    assert_eq!(node.execute("SELECT nick FROM pet"), "nick\nmomo\n");
}

#[test]
fn wide_rows_become_lines_and_long_cells_are_cut() {
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 40, &[]);
    let screen = terminal.run("SELECT 7 AS n, printf('%.80c', 'x') AS long;", "└");
    assert!(screen.contains("…") && !screen.contains(&"x".repeat(40)), "{screen}");
    let columns: Vec<String> = (1..9).map(|n| format!("'cell number {n}' AS c{n}")).collect();
    let screen = terminal.run(&format!("SELECT {};", columns.join(",")), "c8 = cell number 8");
    assert!(screen.contains("c1 = cell number 1"), "{screen}");
    terminal.end();
}

#[test]
fn tab_completes_and_a_slip_is_pointed_at() {
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 80, &[]);
    terminal.type_keys(&format!("sel{TAB} ni{TAB} from pe{TAB};{ENTER}"));
    terminal.wait("select nick from pet;");
    terminal.wait("momo");
    let screen = terminal.run("SELECT nikc FROM pet;", "Did you mean nick?");
    assert!(screen.contains("SELECT nikc FROM pet\n         ^^^^"), "{screen}");
    terminal.run("SELECT 1 FROM pets;", "Did you mean pet?");
    // The second FROM is the wrong one.
    let screen = terminal.run("SELECT 1 FROM pet WHERE FROM 2;", "syntax error");
    let screen = if screen.contains('^') {
        screen
    } else {
        terminal.wait("^")
    };
    assert!(screen.contains("\n                          ^^^^"), "{screen}");
    terminal.run("SELCT 1;", "Did you mean SELECT?");
    terminal.run(".tabels", "did you mean .tables?");
    terminal.wait_for_prompt();
    terminal.type_keys(&format!(".mo{TAB}js{TAB}"));
    terminal.wait(".mode json");
    terminal.type_keys(CTRL_C);
    terminal.end();
}

#[test]
fn ctrl_c_ends_the_statement_and_keeps_the_shell() {
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 80, &[]);
    let endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n;";
    terminal.type_keys(&format!("{endless}{ENTER}"));
    let queries = || node.execute("SELECT 1") + &fetch(node.port, "/quorlite/queries").unwrap();
    let deadline = Instant::now() + PATIENCE;
    while !queries().contains("RECURSIVE") {
        assert!(Instant::now() < deadline, "the query never ran");
    }
    terminal.type_keys(CTRL_C);
    terminal.wait("cancelled");
    while queries().contains("RECURSIVE") {
        assert!(Instant::now() < deadline, "the query goes on");
    }
    terminal.run("SELECT nick FROM pet WHERE id = 1;", "momo");
    terminal.end();
}

#[test]
fn long_results_go_through_the_pager() {
    let node = node_with_pets();
    let seen = node.path("seen");
    let mut terminal = Terminal::open(&node, 80, &[("PAGER", &format!("tee {seen} | tail -n 3"))]);
    let numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) SELECT i FROM n;";
    terminal.run(numbers, "│ 5000 │");
    assert_eq!(std::fs::read_to_string(&seen).unwrap().lines().count(), 5004);
    terminal.run("SELECT nick FROM pet;", "momo");
    assert_eq!(std::fs::read_to_string(&seen).unwrap().lines().count(), 5004);
    terminal.end();
}

#[test]
fn commands_for_people_work() {
    let node = node_with_pets();
    let editor = node.write("editor", "#!/bin/sh\nprintf 'SELECT 6 * 7 AS answer;' > \"$1\"\n");
    let mut terminal = Terminal::open(&node, 120, &[("EDITOR", &format!("sh {editor}"))]);
    terminal.run(".edit", "SELECT 6 * 7 AS answer;");
    terminal.type_keys(ENTER);
    terminal.wait("42");
    terminal.run(
        ".plan SELECT * FROM pet WHERE id = 1",
        "└─ SEARCH pet USING INTEGER PRIMARY KEY (rowid=?)",
    );
    terminal.run(
        ".schema",
        "CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT, weight REAL);",
    );
    terminal.run(".schema PET;", "weight REAL);");
    terminal.run(".schema pets", "There is no such definition.");
    for (line, advice) in [
        (".headers on", "always have a line of names"),
        ("\\d", "enter .tables, or .schema TABLE"),
        ("help", "enter .help"),
    ] {
        terminal.run(line, advice);
    }
    terminal.run(".nodes", "│ leader │ ready");
    terminal.run(".doctor", "All is well.");
    terminal.run("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.wait_for_prompt();
    terminal.type_keys(&format!(".watch 0.1{ENTER}"));
    terminal.wait("Every 0.1 s, until Ctrl-C: SELECT count(*) AS pets FROM pet;");
    node.execute("INSERT INTO pet(nick) VALUES('kiki')");
    terminal.wait("3 │");
    terminal.type_keys(CTRL_C);
    terminal.run("SELECT 'still' || ' here' AS a;", "still here");
    terminal.end();
}

#[test]
fn a_watched_query_is_shown_again_whenever_its_result_changes() {
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.run("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.wait_for_prompt();
    terminal.type_keys(&format!(".watch{ENTER}"));
    terminal.wait("Whenever it changes, until Ctrl-C: SELECT count(*) AS pets FROM pet;");
    terminal.wait("2 │");
    for (sql, shows) in [
        ("INSERT INTO pet(nick) VALUES('kiki')", "3 │"),
        ("DELETE FROM pet WHERE nick='momo'", "2 │"),
        ("DELETE FROM pet", "0 │"),
    ] {
        node.execute(sql);
        terminal.wait(shows);
    }
    terminal.type_keys(CTRL_C);
    terminal.run("SELECT 'still' || ' here' AS a;", "still here");
    terminal.end();
}

#[test]
fn another_node_takes_over_and_what_was_done_is_said() {
    let mut nodes = Node::start_cluster();
    let first = nodes.remove(0);
    let mut terminal = Terminal::open(&first, 160, &[]);
    terminal.run("SELECT 6 * 7 AS answer;", "42");
    let home = first.port;
    // Before the next prompt the shell may still ask this node something.
    terminal.wait_for_prompt();
    drop(first);
    terminal.run(
        "SELECT 'still' || ' here' AS a;",
        &format!("[client] 127.0.0.1:{home}: Connection refused"),
    );
    terminal.wait("still here");
    let screen = terminal.until("the prompt of another node", |screen| {
        nodes
            .iter()
            .any(|node| screen.trim_end().ends_with(&format!("127.0.0.1:{}>", node.port)))
    });
    assert!(!screen.contains("ERR!"), "{screen}");
    terminal.run(".remove nobody", "no node has the id");
    terminal.run(".mode csv", "");
    terminal.run("SELECT NULL AS a, 2 AS b;", "\n,2");
    terminal.end();
}

#[test]
fn nothing_runs_behind_a_transaction_that_has_ended_by_itself() {
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.run("BEGIN;", "*>");
    terminal.run("SELECT count(*) AS pets FROM pet;", "2 │");
    node.execute("INSERT INTO pet(nick) VALUES('tom')");
    terminal.run("DELETE FROM pet WHERE id = 1;", "database is locked");
    terminal.run("DELETE FROM pet WHERE id = 2;", "enter ROLLBACK");
    terminal.run("COMMIT;", "nothing was committed");
    terminal.run("SELECT count(*) AS pets FROM pet;", "3 │");
    terminal.end();
}

#[test]
fn nothing_runs_behind_a_begin_that_has_failed() {
    let node = Node::start_with(&["-txn-max-open", "1"]);
    node.execute("CREATE TABLE pet(nick); INSERT INTO pet VALUES('momo'), ('rex')");
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.run("BEGIN IMEDIATE;", "syntax error");
    terminal.run("DELETE FROM pet;", "enter ROLLBACK");
    terminal.run("COMMIT;", "nothing was committed");
    let mut other = Terminal::open(&node, 100, &[]);
    other.run("BEGIN;", "*>");
    terminal.run("BEGIN;", "too many transactions");
    terminal.run("DELETE FROM pet;", "enter ROLLBACK");
    other.end();
    terminal.run("BEGIN;", "*>");
    terminal.run("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.end();
}

#[test]
fn only_the_user_commits_a_typed_transaction() {
    let node = node_with_pets();
    let file = node.write("migration.sql", "BEGIN;\nCOMMIT;\nDELETE FROM pet;\n");
    let mut terminal = Terminal::open(&node, 200, &[]);
    terminal.run("BEGIN; DELETE FROM pet WHERE id = 1;", "1 row affected");
    terminal.run(&format!(".read {file}"), "was rolled back");
    terminal.run("ROLLBACK; SELECT count(*) AS pets FROM pet;", "2 │");
    let pasted = "BEGIN; SAVEPOINT s; DELETE FROM pet WHERE id = 1; INSERT INTO pet(id) VALUES(2); COMMIT;";
    terminal.run(pasted, "were not run");
    terminal.end();
    assert_eq!(node.execute("SELECT count(*) AS pets FROM pet"), "pets\n2\n");
}

#[test]
fn a_typed_transaction_takes_effect_at_its_commit() {
    const COUNT: &str = "SELECT count(*) AS pets FROM pet;";
    let node = node_with_pets();
    let mut terminal = Terminal::open(&node, 100, &[]);
    terminal.run("BEGIN;", "*>");
    terminal.run("DELETE FROM pet;", "2 rows affected");
    terminal.run(COUNT, "0 │");
    assert!(node.execute(COUNT).contains("\n2\n"));
    terminal.run("BEGIN;", "cannot start a transaction within a transaction");
    terminal.run("ROLLBACK;", "> ");
    terminal.run(COUNT, "2 │");
    terminal.run("ROLLBACK;", "no transaction is active");
    // Savepoints, the first of which is the transaction.
    terminal.run("SAVEPOINT a; DELETE FROM pet;", "2 rows affected");
    terminal.run("SAVEPOINT b; INSERT INTO pet(nick) VALUES('tom');", "1 row affected");
    terminal.run(
        "ROLLBACK TO b; ROLLBACK TO a; INSERT INTO pet(nick) VALUES('kiki');",
        "1 row affected",
    );
    assert!(node.execute(COUNT).contains("\n2\n"));
    terminal.run("RELEASE a;", "> ");
    terminal.run(COUNT, "3 │");
    assert!(node.execute(COUNT).contains("\n3\n"));
    terminal.run("DELETE FROM pet WHERE nick = 'kiki';", "1 row affected");
    terminal.run(
        "BEGIN; DELETE FROM pet; SELECT count(*) AS pets FROM pet; ROLLBACK;",
        "0 │",
    );
    terminal.run("SELECT count(*) AS pets FROM pet;", "2 │");
    terminal.run("BEGIN; DELETE FROM pet WHERE id = 1; COMMIT;", "1 row affected");
    terminal.run("RELEASE c;", "no such savepoint: c");
    // Settings hold for it, commands see its changes, and PostgreSQL's words are known.
    terminal.run("PRAGMA foreign_keys=ON;", "this shell repeats it");
    terminal.run("START TRANSACTION;", "*>");
    terminal.run("CREATE TABLE visit(pet REFERENCES pet(id));", "affected");
    terminal.run(".schema visit", "CREATE TABLE visit(pet REFERENCES pet(id));");
    terminal.run("INSERT INTO visit VALUES(99);", "FOREIGN KEY constraint failed");
    terminal.run(".dump pets.sql", ".dump cannot be part of a transaction");
    terminal.run("ABORT;", "> ");
    terminal.run(".schema visit", "There is no such definition.");
    terminal.end();
    assert_eq!(node.execute("SELECT nick FROM pet"), "nick\nrex\n");
}
