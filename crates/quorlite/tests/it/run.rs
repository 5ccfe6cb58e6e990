//! `quorlite run` with a real application and a real node: existing data, refusals, the forwarded port, and what moves to the next
//! machine. Two folders and two ports stand for two machines. `scripts/takeovers` kills them.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::Signal;

use crate::node::{Node, fetch, kill, wait_until};
use crate::ports::free_port;

const APPLICATION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/run/notes.py");

/// A `quorlite run` with the application.
struct Machine<'n> {
    node: &'n Node,
    folder: PathBuf,
    port: u16,
    process: Option<Child>,
}

impl Machine<'_> {
    fn new<'n>(node: &'n Node, name: &str) -> Machine<'n> {
        let folder = node.folder.path().join(name);
        std::fs::create_dir_all(&folder).unwrap();
        Machine {
            node,
            folder,
            port: free_port(),
            process: None,
        }
    }

    fn log(&self) -> PathBuf {
        self.folder.with_extension("log")
    }

    fn text(&self) -> String {
        std::fs::read_to_string(self.log()).unwrap_or_default()
    }

    fn start(&mut self, flags: &[&str]) {
        let (folder, port) = (self.folder.display().to_string(), self.port.to_string());
        self.start_command(flags, &["python3", APPLICATION, &folder, &port]);
    }

    fn start_command(&mut self, flags: &[&str], application: &[&str]) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command
            .args(["run", "--name", "notes", "--address", "127.0.0.1"])
            .args(["--nodes", &format!("127.0.0.1:{}", self.node.port)])
            .args(["--port", &self.port.to_string(), "--data"])
            .arg(&self.folder)
            .args(flags)
            .arg("--")
            .args(application);
        let log = File::create(self.log()).unwrap();
        command.stdin(Stdio::null()).stderr(log).stdout(Stdio::null());
        self.process = Some(command.spawn().unwrap());
    }

    fn wait_for(&self, text: &str) {
        let log = self.log();
        wait_until(text, || std::fs::read_to_string(&log).unwrap().contains(text));
    }

    /// Waits until the supervisor has ended, and returns its exit code and what it said.
    fn end(&mut self) -> (Option<i32>, String) {
        let code = self.process.take().unwrap().wait().unwrap().code();
        (code, self.text())
    }

    /// Ends it as a service manager does.
    fn stop(&mut self) -> (Option<i32>, String) {
        kill(self.process.as_ref().unwrap().id(), Signal::TERM);
        self.end()
    }

    /// Asks the application that answers on this machine's port.
    fn ask(&self, what: &str) -> String {
        let mut answer = None;
        wait_until(what, || {
            answer = fetch(self.port, &what.replace(' ', "+"));
            answer.as_ref().is_some_and(|answer| !answer.is_empty())
        });
        let answer = answer.unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        assert!(head.contains(" 200 "), "{what}: {answer}");
        body.to_owned()
    }
}

impl Drop for Machine<'_> {
    #[expect(clippy::print_stderr, reason = "it explains a failed test")]
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // The guard ends the application.
            kill(process.id(), Signal::KILL);
            let _ = process.wait();
        }
        if std::thread::panicking() {
            eprintln!("{}: {}", self.folder.display(), self.text());
        }
    }
}

/// Makes a database without any supervisor.
fn make_database(path: &Path, sql: &str) {
    let program = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])";
    let made = Command::new("python3")
        .args(["-c", program])
        .arg(path)
        .arg(sql)
        .status();
    assert!(made.unwrap().success());
}

const ROWS: &str = "/sql/notes.db?SELECT text FROM note ORDER BY text";

#[test]
fn existing_data_is_stored_and_moves_to_the_next_machine() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    let made = "PRAGMA journal_mode=WAL; CREATE TABLE note(text); INSERT INTO note VALUES('old')";
    make_database(&ada.folder.join("notes.db"), made);
    ada.start(&[]);
    ada.wait_for("stored 1 databases of this machine");
    assert_eq!(ada.ask(ROWS), "old");
    bob.start(&[]);
    bob.wait_for("runs the application; this machine follows");
    // Any machine's port leads to the application.
    assert_eq!(bob.ask("/sql/notes.db?INSERT INTO note VALUES('new')"), "");
    // A second database, and one commit for both.
    let both = "/sql/notes.db?ATTACH 'FOLDER/tags.db' AS tags;CREATE TABLE tags.tag(name);BEGIN;INSERT INTO tag VALUES('red');INSERT INTO note VALUES('red');COMMIT";
    ada.ask(&both.replace("FOLDER", ada.folder.to_str().unwrap()));
    ada.ask("/write/keys/private?secret");
    ada.ask("/write/keys/empty?");
    // A restore by the application's own means.
    ada.ask("/copy/notes.db?copy.db");
    ada.ask("/sql/copy.db?DELETE FROM note");
    ada.ask("/copy/notes.db?copy.db");
    ada.ask("/sql/copy.db?INSERT INTO note VALUES('copied')");
    wait_until("being stored", || run_status(&node).contains("keys/private"));
    let status = run_status(&node);
    assert!(
        status.contains("notes: runs on ") && status.contains("notes.db: "),
        "{status}"
    );
    // The application may start itself again.
    let _ = fetch(ada.port, "/restart");
    assert_eq!(ada.ask(ROWS), "new\nold\nred");

    let (code, text) = ada.stop();
    assert_eq!(code, Some(0), "{text}");
    bob.wait_for("runs notes");
    assert_eq!(bob.ask(ROWS), "new\nold\nred");
    assert_eq!(bob.ask("/sql/tags.db?SELECT * FROM tag"), "red");
    assert_eq!(
        bob.ask("/sql/copy.db?SELECT count(*) FROM note WHERE text='copied'"),
        "1"
    );
    assert_eq!(bob.ask("/sql/copy.db?PRAGMA integrity_check"), "ok");
    assert_eq!(
        std::fs::read_to_string(bob.folder.join("keys/private")).unwrap(),
        "secret"
    );
    // What the first machine has left is known, and it may follow.
    ada.start(&[]);
    ada.wait_for("this machine follows");
    assert_eq!(ada.ask(ROWS), "new\nold\nred");
    // An application that ends by itself leaves its exit code, and the other machine goes on.
    let _ = fetch(bob.port, "/end?3");
    assert_eq!(bob.end().0, Some(3));
    ada.wait_for("runs notes");
    assert_eq!(ada.ask(ROWS), "new\nold\nred");
}

fn run_status(node: &Node) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .args(["run", "status", "--nodes", &format!("127.0.0.1:{}", node.port)])
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn unknown_data_is_neither_used_nor_lost() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    ada.start(&[]);
    ada.ask("/sql/notes.db?CREATE TABLE note(text);INSERT INTO note VALUES('first')");
    make_database(
        &bob.folder.join("notes.db"),
        "CREATE TABLE note(text); INSERT INTO note VALUES('mine')",
    );

    bob.start(&[]);
    let (code, text) = bob.end();
    assert!(
        code == Some(1) && text.contains("notes.db (") && text.contains("--import"),
        "{text}"
    );
    bob.start(&["--import"]);
    let (code, text) = bob.end();
    assert!(
        code == Some(1) && text.contains("on all other machines first"),
        "{text}"
    );

    ada.stop();
    bob.start(&["--import"]);
    assert_eq!(bob.ask(ROWS), "mine");
    bob.stop();
    // It was stored: an empty folder gets it. What was there before stays on the machine that had it.
    ada.start(&[]);
    assert_eq!(ada.ask(ROWS), "mine");
    ada.stop();

    // The application has run without a supervisor.
    let later = std::time::SystemTime::now() + std::time::Duration::from_secs(60);
    make_database(&ada.folder.join("notes.db"), "INSERT INTO note VALUES('alone')");
    File::options()
        .write(true)
        .open(ada.folder.join("notes.db"))
        .unwrap()
        .set_modified(later)
        .unwrap();
    ada.start(&[]);
    assert!(ada.end().1.contains("--discard"));
    ada.start(&["--discard"]);
    assert_eq!(ada.ask(ROWS), "mine");
    ada.stop();
    // Nothing removes it, however often the application starts.
    ada.start(&["--discard"]);
    assert_eq!(ada.ask(ROWS), "mine");
    let kept = std::fs::read_dir(ada.folder.join(".quorlite")).unwrap().flatten();
    let mut kept = kept.filter(|entry| entry.file_name().to_str().unwrap().starts_with("kept-"));
    let kept = std::fs::read(kept.next().unwrap().path().join("notes.db")).unwrap();
    assert!(kept.windows(5).any(|bytes| bytes == b"alone"));
}

#[test]
fn a_restored_cluster_waits_for_a_decision() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    ada.start(&[]);
    ada.ask("/sql/notes.db?CREATE TABLE note(text);INSERT INTO note VALUES('old')");
    bob.start(&[]);
    bob.wait_for("this machine follows");
    let backup = node.path("backup.db");
    assert!(
        node.shell(&["-e", &format!(".backup {backup}")])
            .output()
            .unwrap()
            .status
            .success()
    );
    ada.ask("/sql/notes.db?INSERT INTO note VALUES('new')");
    // Without the new row, this machine could not tell that the cluster has lost it.
    let has_row = |path| std::fs::read(path).is_ok_and(|bytes| bytes.windows(3).any(|text| text == b"new"));
    wait_until("a copy of the new row", || {
        let mut files = std::fs::read_dir(bob.folder.join(".quorlite/copy")).unwrap().flatten();
        files.any(|file| has_row(file.path()))
    });
    let url = format!("http://127.0.0.1:{}/db/load", node.port);
    let load = |url: &str| {
        let words = ["-s", "-H", "Content-Type: application/octet-stream", "--data-binary"];
        let output = Command::new("curl")
            .args(words)
            .arg(format!("@{backup}"))
            .arg(url)
            .output()
            .unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let refused = load(&url);
    assert!(refused.contains("holds the files of applications"), "{refused}");
    let loaded = load(&format!("{url}?force"));
    assert!(!loaded.contains("error"), "{loaded}");

    // The running application must not go on from either state by itself.
    let _ = fetch(ada.port, "/sql/notes.db?INSERT+INTO+note+VALUES('lost')");
    let (code, text) = ada.end();
    assert!(code == Some(1) && text.contains("restored from a backup"), "{text}");
    bob.wait_for("nobody runs the application");
    ada.start(&[]);
    assert!(ada.end().1.contains("--import"));
    ada.start(&["--import"]);
    let (_, text) = ada.end();
    assert!(text.contains("was not closed in good order"), "{text}");
    make_database(&ada.folder.join("notes.db"), "SELECT count(*) FROM note");
    ada.start(&["--import"]);
    assert_eq!(
        ada.ask("/sql/notes.db?SELECT count(*) FROM note WHERE text IN ('old', 'new')"),
        "2"
    );
    ada.stop();
    bob.wait_for("runs notes");
    assert_eq!(
        bob.ask("/sql/notes.db?SELECT count(*) FROM note WHERE text IN ('old', 'new')"),
        "2"
    );
}

#[test]
fn what_cannot_be_protected_is_refused_by_name() {
    let node = Node::start();
    let mut ada = Machine::new(&node, "ada");
    let elsewhere = node.folder.path().join("elsewhere.db");
    make_database(&elsewhere, "CREATE TABLE note(text)");
    std::os::unix::fs::symlink(&elsewhere, ada.folder.join("notes.db")).unwrap();
    ada.start(&[]);
    let (code, text) = ada.end();
    assert!(
        code == Some(1) && text.contains("notes.db is a symbolic link"),
        "{text}"
    );
    std::fs::remove_file(ada.folder.join("notes.db")).unwrap();

    let path = ada.folder.to_str().unwrap().to_owned();
    ada.start_command(
        &[],
        &[
            env!("CARGO_BIN_EXE_quorlite"),
            "run",
            "--name",
            "x",
            "--data",
            &format!("{path}/inner"),
            "--nodes",
            &format!("127.0.0.1:{}", node.port),
            "--",
            "true",
        ],
    );
    let (code, text) = ada.end();
    assert!(
        code == Some(1) && text.contains("another program already answers the system calls"),
        "{text}"
    );

    for mode in ["OFF", "MEMORY"] {
        ada.start(&[]);
        ada.ask("/sql/notes.db?CREATE TABLE IF NOT EXISTS note(text)");
        let _ = fetch(
            ada.port,
            &format!("/sql/notes.db?PRAGMA+journal_mode={mode};INSERT+INTO+note+VALUES(1)"),
        );
        let (code, text) = ada.end();
        assert!(
            code == Some(1) && text.contains("PRAGMA journal_mode is OFF or MEMORY"),
            "{mode}: {text}"
        );
    }

    // Another program still uses the database.
    let program = "import sqlite3, sys, time; db = sqlite3.connect(sys.argv[1]); db.execute('SELECT * FROM note'); print(1, flush=True); time.sleep(60)";
    let mut other = Command::new("python3")
        .args(["-c", program])
        .arg(ada.folder.join("notes.db"))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    std::io::Read::read_exact(other.stdout.as_mut().unwrap(), &mut [0]).unwrap();
    ada.start(&[]);
    let (code, text) = ada.end();
    other.kill().unwrap();
    other.wait().unwrap();
    assert!(code == Some(1) && text.contains("has a database in"), "{text}");
    ada.start(&[]);
    assert_eq!(ada.ask("/sql/notes.db?SELECT count(*) FROM note"), "0");
}
