//! Tests `quorlite run` with a real application and a real node: existing data, unsupported setups, port forwarding and
//! failover. Each of the two simulated machines has its own directory and port. `tests/supervisor/takeovers` tests many
//! more crashes.

mod files;
mod operations;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use http_wire::Request;
use launcher::free_port;
use launcher::poll_until;
use rustix::process::Signal;

use crate::node::{Node, http_get, send_signal, wait_until};

const APPLICATION_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/run/notes.py");

/// Helper functions for the programs that [`Machine::start_python`] runs in the data directory.
const PYTHON_PRELUDE: &str = "
import os, signal, sqlite3, sys
os.chdir(sys.argv[1])
def read(path):
    with open(path) as file: return file.read()
def write(path, text):
    with open(path, 'w') as file: file.write(text)
def sql(script, path='app.db'):
    db = sqlite3.connect(path, isolation_level=None)
    rows = [db.execute(statement).fetchall() for statement in script.split(';')]
    db.close()
    return rows[-1]
";

/// A simulated machine, on which a `quorlite run` process (the supervisor) runs the application.
struct Machine<'n> {
    node: &'n Node,
    dir: PathBuf,
    port: u16,
    process: Option<Child>,
}

impl Machine<'_> {
    fn new<'n>(node: &'n Node, name: &str) -> Machine<'n> {
        let dir = node.dir.path().join(name);
        std::fs::create_dir_all(&dir).unwrap();
        Machine {
            node,
            dir,
            port: free_port(),
            process: None,
        }
    }

    fn log_path(&self) -> PathBuf {
        self.dir.with_extension("log")
    }

    fn log_text(&self) -> String {
        std::fs::read_to_string(self.log_path()).unwrap_or_default()
    }

    fn start(&mut self, flags: &[&str]) {
        let (dir, port) = (self.dir.display().to_string(), self.port.to_string());
        self.start_command(flags, &["python3", APPLICATION_PATH, &dir, &port]);
    }

    fn start_python(&mut self, flags: &[&str], program: &str) {
        let (program, dir) = (format!("{PYTHON_PRELUDE}{program}"), self.dir.display().to_string());
        self.start_command(flags, &["python3", "-c", &program, &dir]);
    }

    /// Runs a Python program as the application until it exits, and returns its output.
    fn run_python(&mut self, flags: &[&str], program: &str) -> String {
        self.start_python(flags, program);
        assert_eq!(self.wait_for_exit().0, Some(0));
        self.output()
    }

    /// Checks that the supervisor fails with a message that contains `reason`.
    fn expect_failure(&mut self, flags: &[&str], program: &str, reason: &str) {
        self.start_python(flags, program);
        let (code, log_text) = self.wait_for_exit();
        assert!(code == Some(1) && log_text.contains(reason), "{code:?}: {reason}");
    }

    fn start_command(&mut self, flags: &[&str], application: &[&str]) {
        self.spawn(&mut self.command(flags, application));
    }

    fn command(&self, flags: &[&str], application: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command
            .args(["run", "--name", "notes", "--address", "127.0.0.1"])
            .args(["--nodes", &format!("127.0.0.1:{}", self.node.port)])
            .args(["--port", &self.port.to_string(), "--data"])
            .arg(&self.dir)
            .args(flags)
            .arg("--")
            .args(application)
            .stdin(Stdio::null());
        command
    }

    fn spawn(&mut self, command: &mut Command) {
        command.stderr(File::create(self.log_path()).unwrap());
        command.stdout(File::create(self.dir.with_extension("out")).unwrap());
        self.process = Some(command.spawn().unwrap());
    }

    fn output(&self) -> String {
        std::fs::read_to_string(self.dir.with_extension("out"))
            .unwrap()
            .trim()
            .to_owned()
    }

    fn wait_for_output(&mut self, text: &str) {
        wait_until(text, || {
            assert_eq!(self.process.as_mut().unwrap().try_wait().unwrap(), None);
            self.output().contains(text)
        });
    }

    /// Returns the names of the top-level entries of all `.quorlite/kept-TIME` directories, into which `quorlite run`
    /// moves local files instead of deleting them.
    fn kept_files(&self) -> Vec<String> {
        let list = |dir: PathBuf| std::fs::read_dir(dir).unwrap().flatten();
        let kept =
            list(self.dir.join(".quorlite")).filter(|dir| dir.file_name().to_str().unwrap().starts_with("kept-"));
        let files = kept.flat_map(|dir| list(dir.path()));
        let mut names = Vec::from_iter(files.map(|file| file.file_name().into_string().unwrap()));
        names.sort();
        names
    }

    fn signal(&self, signal: Signal) {
        send_signal(self.process.as_ref().unwrap().id(), signal);
    }

    /// Simulates a crash, and waits until the application has been killed too.
    fn kill(&mut self) {
        self.signal(Signal::KILL);
        self.wait_for_exit();
        File::open(self.dir.join(".quorlite/lock")).unwrap().lock().unwrap();
    }

    fn wait_for_log(&self, text: &str) {
        let log = self.log_path();
        wait_until(text, || std::fs::read_to_string(&log).unwrap().contains(text));
    }

    /// Waits for the `quorlite run` process (the supervisor) to exit, and returns its exit code and log.
    fn wait_for_exit(&mut self) -> (Option<i32>, String) {
        let code = self.process.take().unwrap().wait().unwrap().code();
        (code, self.log_text())
    }

    /// Stops the supervisor with SIGTERM, as a service manager would.
    fn stop(&mut self) -> (Option<i32>, String) {
        self.signal(Signal::TERM);
        self.wait_for_exit()
    }

    /// Sends a request to the application through this machine's port, and returns the response body.
    fn send_request(&self, what: &str) -> String {
        let request = Request::get(&what.replace(' ', "+"));
        let response = poll_until(what, || request.send(&format!("127.0.0.1:{}", self.port)).ok()).unwrap();
        assert_eq!(response.status, 200, "{what}: {response}");
        response.text().into_owned()
    }
}

impl Drop for Machine<'_> {
    #[expect(clippy::print_stderr, reason = "the log explains a test failure")]
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // Killing the supervisor also stops the application, because `quorlite run` starts a helper process that
            // kills the application when the supervisor exits.
            send_signal(process.id(), Signal::KILL);
            let _ = process.wait();
        }
        if std::thread::panicking() {
            eprintln!("{}: {}", self.dir.display(), self.log_text());
        }
    }
}

/// Runs `sql` directly on the database at `path`, outside of `quorlite run`. Creates the database if it does not exist.
fn run_sql_unsupervised(path: &Path, sql: &str) {
    let program = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])";
    let result = Command::new("python3")
        .args(["-c", program])
        .arg(path)
        .arg(sql)
        .status();
    assert!(result.unwrap().success());
}

const SELECT_NOTES_PATH: &str = "/sql/notes.db?SELECT text FROM note ORDER BY text";

#[test]
fn existing_data_is_replicated_and_survives_failover() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    let setup_sql = "PRAGMA journal_mode=WAL; CREATE TABLE note(text); INSERT INTO note VALUES('old')";
    run_sql_unsupervised(&ada.dir.join("notes.db"), setup_sql);
    ada.start(&[]);
    ada.wait_for_log("imported local changes into the cluster:\n  notes.db");
    assert_eq!(ada.send_request(SELECT_NOTES_PATH), "old");
    bob.start(&[]);
    bob.wait_for_log("is running the application; this machine is on standby");
    // The standby machine's port forwards requests to the application on the active machine.
    assert_eq!(bob.send_request("/sql/notes.db?INSERT INTO note VALUES('new')"), "");
    // Attach a second database, and commit to both in one transaction.
    let both = "/sql/notes.db?ATTACH 'FOLDER/tags.db' AS tags;CREATE TABLE tags.tag(name);BEGIN;INSERT INTO tag VALUES('red');INSERT INTO note VALUES('red');COMMIT";
    ada.send_request(&both.replace("FOLDER", ada.dir.to_str().unwrap()));
    ada.send_request("/write/keys/private?secret");
    ada.send_request("/write/keys/empty?");
    // Make the application overwrite a database by copying a file over it, as it might do to restore a backup.
    ada.send_request("/copy/notes.db?copy.db");
    ada.send_request("/sql/copy.db?DELETE FROM note");
    ada.send_request("/copy/notes.db?copy.db");
    ada.send_request("/sql/copy.db?INSERT INTO note VALUES('copied')");
    wait_until("the status to list all files", || {
        let status = run_subcommand(&node, &["status"]);
        status.contains("notes: runs on ")
            && status.contains("databases: 3 (")
            && status.contains("other files: 2 (6 B)")
    });
    // The application can restart itself.
    let _ = http_get(ada.port, "/restart");
    assert_eq!(ada.send_request(SELECT_NOTES_PATH), "new\nold\nred");

    let (code, log_text) = ada.stop();
    assert_eq!(code, Some(0), "{log_text}");
    bob.wait_for_log("is running notes");
    assert_eq!(bob.send_request(SELECT_NOTES_PATH), "new\nold\nred");
    assert_eq!(bob.send_request("/sql/tags.db?SELECT * FROM tag"), "red");
    assert_eq!(
        bob.send_request("/sql/copy.db?SELECT count(*) FROM note WHERE text='copied'"),
        "1"
    );
    assert_eq!(bob.send_request("/sql/copy.db?PRAGMA integrity_check"), "ok");
    assert_eq!(std::fs::read_to_string(bob.dir.join("keys/private")).unwrap(), "secret");
    // The first machine's local files came from the cluster, so that machine can rejoin as a standby without `--import`
    // or `--discard`.
    ada.start(&[]);
    ada.wait_for_log("this machine is on standby");
    assert_eq!(ada.send_request(SELECT_NOTES_PATH), "new\nold\nred");
    // If the application exits, the supervisor returns its exit code and the other machine takes over.
    let _ = http_get(bob.port, "/end?3");
    assert_eq!(bob.wait_for_exit().0, Some(3));
    ada.wait_for_log("is running notes");
    assert_eq!(ada.send_request(SELECT_NOTES_PATH), "new\nold\nred");
}

/// Runs `quorlite run` with a subcommand, and returns its output followed by its error message.
fn run_subcommand(node: &Node, args: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .args(["run", "--nodes", &format!("127.0.0.1:{}", node.port)])
        .args(args)
        .output()
        .unwrap();
    assert_eq!(output.status.success(), !output.stdout.is_empty());
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn unknown_local_databases_require_import_or_discard() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    ada.start(&[]);
    ada.send_request("/sql/notes.db?CREATE TABLE note(text);INSERT INTO note VALUES('first')");
    run_sql_unsupervised(
        &bob.dir.join("notes.db"),
        "CREATE TABLE note(text); INSERT INTO note VALUES('mine')",
    );

    bob.start(&[]);
    let (code, log_text) = bob.wait_for_exit();
    assert!(
        code == Some(1) && log_text.contains("\n  notes.db\n") && log_text.contains("--import"),
        "{log_text}"
    );
    bob.start(&["--import"]);
    let (code, log_text) = bob.wait_for_exit();
    assert!(
        code == Some(1) && log_text.contains("on all other machines first"),
        "{log_text}"
    );

    ada.stop();
    bob.start(&["--import"]);
    assert_eq!(bob.send_request(SELECT_NOTES_PATH), "mine");
    bob.stop();
    // The imported database was replicated, so the first machine now receives it too.
    ada.start(&[]);
    assert_eq!(ada.send_request(SELECT_NOTES_PATH), "mine");
    ada.stop();

    // Simulate running the application without a supervisor.
    run_sql_unsupervised(&ada.dir.join("notes.db"), "INSERT INTO note VALUES('alone')");
    ada.start(&[]);
    assert!(ada.wait_for_exit().1.contains("--discard"));
    ada.start(&["--discard"]);
    assert_eq!(ada.send_request(SELECT_NOTES_PATH), "mine");
    ada.stop();
    // The database that `--discard` moved to a backup directory must still exist after another restart.
    ada.start(&["--discard"]);
    assert_eq!(ada.send_request(SELECT_NOTES_PATH), "mine");
    let kept = std::fs::read_dir(ada.dir.join(".quorlite")).unwrap().flatten();
    let mut kept = kept.filter(|entry| entry.file_name().to_str().unwrap().starts_with("kept-"));
    let kept = std::fs::read(kept.next().unwrap().path().join("notes.db")).unwrap();
    assert!(kept.windows(5).any(|bytes| bytes == b"alone"));
}

/// Sends `data`, or the file that `@PATH` names, in a POST request. Returns the response body.
fn post(node: &Node, path: &str, content_type: &str, data: &str) -> String {
    let output = Command::new("curl")
        .args([
            "-s",
            "-H",
            &format!("Content-Type: {content_type}"),
            "--data-binary",
            data,
        ])
        .arg(format!("http://127.0.0.1:{}{path}", node.port))
        .output();
    String::from_utf8(output.unwrap().stdout).unwrap()
}

#[test]
fn restoring_the_cluster_stops_the_application_until_an_operator_imports() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    ada.start(&[]);
    ada.send_request("/sql/notes.db?CREATE TABLE note(text);INSERT INTO note VALUES('old')");
    bob.start(&[]);
    bob.wait_for_log("this machine is on standby");
    let backup = node.path("backup.db");
    assert!(
        node.shell_command(&["-e", &format!(".backup {backup}")])
            .output()
            .unwrap()
            .status
            .success()
    );
    ada.send_request("/sql/notes.db?INSERT INTO note VALUES('new')");
    // Wait until the standby has a copy of the new row. Otherwise, the standby could not detect that the restore
    // removed the row from the cluster.
    let has_row = |path| std::fs::read(path).is_ok_and(|bytes| bytes.windows(3).any(|text| text == b"new"));
    wait_until("a copy of the new row", || {
        let mut files = std::fs::read_dir(bob.dir.join(".quorlite/copy")).unwrap().flatten();
        files.any(|file| has_row(file.path()))
    });
    let load = |path| post(&node, path, "application/octet-stream", &format!("@{backup}"));
    let rejected = load("/db/load");
    assert!(
        rejected.contains("stores the files of `quorlite run` applications"),
        "{rejected}"
    );
    let loaded = load("/db/load?force");
    assert!(!loaded.contains("error"), "{loaded}");
    // An idle application keeps running after the restore. Its heartbeats must not convince the standby that the
    // restored state is current. Each `status` command waits for the next heartbeat.
    bob.wait_for_log("the cluster is missing commits");
    for _ in 0..3 {
        run_subcommand(&node, &["status"]);
    }

    // The application's local files are now newer than the restored cluster. The application must stop until an
    // operator decides which copy to keep.
    let _ = http_get(ada.port, "/sql/notes.db?INSERT+INTO+note+VALUES('lost')");
    let (code, text) = ada.wait_for_exit();
    assert!(code == Some(1) && text.contains("restored from a backup"), "{text}");
    bob.wait_for_log("no machine is running the application");
    ada.start(&[]);
    assert!(ada.wait_for_exit().1.contains("--import"));
    // The application was killed either during its commit or, if a background write failed first, before the commit.
    // Leave a hot journal in both cases.
    let crash = "import os, sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.execute('PRAGMA synchronous=OFF'); \
                 db.execute('INSERT INTO note VALUES(1)'); os._exit(0)";
    let crashed = Command::new("python3")
        .args(["-c", crash])
        .arg(ada.dir.join("notes.db"))
        .status();
    assert!(crashed.unwrap().success());
    ada.start(&["--import"]);
    let (_, text) = ada.wait_for_exit();
    assert!(text.contains("was not closed cleanly"), "{text}");
    run_sql_unsupervised(&ada.dir.join("notes.db"), "SELECT count(*) FROM note");
    ada.start(&["--import"]);
    assert_eq!(
        ada.send_request("/sql/notes.db?SELECT count(*) FROM note WHERE text IN ('old', 'new')"),
        "2"
    );
    // The standby must remember the import even if its first attempts to take over fail.
    let fail_takeovers = "CREATE TABLE failure AS SELECT unixepoch() + 3 AS until; \
                          CREATE TRIGGER fail BEFORE UPDATE ON quorlite_run_app \
                          WHEN new.epoch != old.epoch AND unixepoch() < (SELECT until FROM failure) \
                          BEGIN SELECT RAISE(ABORT, 'injected'); END";
    let created = post(&node, "/db/execute?run", "text/plain", fail_takeovers);
    assert!(created.contains("results") && !created.contains("error"), "{created}");
    ada.stop();
    bob.wait_for_log("is running notes");
    assert_eq!(
        bob.send_request("/sql/notes.db?SELECT count(*) FROM note WHERE text IN ('old', 'new')"),
        "2"
    );
}

#[test]
fn unsupported_setups_are_rejected_with_a_reason() {
    let node = Node::start();
    let mut ada = Machine::new(&node, "ada");
    let elsewhere = node.dir.path().join("elsewhere.db");
    run_sql_unsupervised(&elsewhere, "CREATE TABLE note(text)");
    std::os::unix::fs::symlink(&elsewhere, ada.dir.join("notes.db")).unwrap();
    ada.start(&[]);
    let (code, log_text) = ada.wait_for_exit();
    assert!(
        code == Some(1) && log_text.contains("notes.db is a symbolic link"),
        "{log_text}"
    );
    std::fs::remove_file(ada.dir.join("notes.db")).unwrap();

    let path = ada.dir.to_str().unwrap().to_owned();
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
    let (code, log_text) = ada.wait_for_exit();
    assert!(
        code == Some(1) && log_text.contains("another program already intercepts them"),
        "{log_text}"
    );

    for mode in ["OFF", "MEMORY"] {
        ada.start(&[]);
        ada.send_request("/sql/notes.db?CREATE TABLE IF NOT EXISTS note(text)");
        let _ = http_get(
            ada.port,
            &format!("/sql/notes.db?PRAGMA+journal_mode={mode};INSERT+INTO+note+VALUES(1)"),
        );
        let (code, log_text) = ada.wait_for_exit();
        assert!(
            code == Some(1) && log_text.contains("PRAGMA journal_mode is OFF or MEMORY"),
            "{mode}: {log_text}"
        );
    }

    // `quorlite run` must not start the application while another program has the database open.
    let program = "import sqlite3, sys, time; db = sqlite3.connect(sys.argv[1]); db.execute('SELECT * FROM note'); print(1, flush=True); time.sleep(60)";
    let mut other = Command::new("python3")
        .args(["-c", program])
        .arg(ada.dir.join("notes.db"))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    std::io::Read::read_exact(other.stdout.as_mut().unwrap(), &mut [0]).unwrap();
    ada.start(&[]);
    let (code, log_text) = ada.wait_for_exit();
    other.kill().unwrap();
    other.wait().unwrap();
    assert!(code == Some(1) && log_text.contains("has a database in"), "{log_text}");
    ada.start(&[]);
    assert_eq!(ada.send_request("/sql/notes.db?SELECT count(*) FROM note"), "0");
}
