//! Tests the management commands, signals, forwarding, and setups in which commits are hard to intercept.

use std::io::Read as _;
use std::time::Duration;

use http_wire::Request;
use rustix::process::Signal;
use rustix::thread::{CapabilitySet, remove_capability_from_bounding_set};

use super::{Machine, SELECT_NOTES_PATH, run_subcommand};
use crate::node::{Node, wait_until};

#[test]
fn an_application_can_be_moved_exported_and_removed() {
    let node = Node::start();
    let (mut ada, mut eve) = (Machine::new(&node, "ada"), Machine::new(&node, "eve"));
    ada.start(&[]);
    ada.send_request("/write/keys/private?secret");
    ada.send_request("/sql/notes.db?CREATE TABLE note(text);INSERT INTO note VALUES('old')");
    assert!(run_subcommand(&node, &["move", "--name", "notes"]).contains("has no running standby"));
    assert!(run_subcommand(&node, &["move", "--name", "other"]).contains("no application named other"));
    assert!(
        run_subcommand(&node, &["remove", "--name", "notes", "--import"]).contains("unexpected argument '--import'")
    );
    eve.start(&[]);
    wait_until("the standby", || {
        let metrics = run_subcommand(&node, &["status", "--metrics"]);
        metrics.contains("quorlite_run_standby_lag_commits{")
            && metrics.contains("quorlite_run_up{application=\"notes\"} 1\n")
            && metrics.contains("quorlite_run_file_bytes{application=\"notes\"} 6\n")
    });
    assert!(run_subcommand(&node, &["move", "--name", "notes", "--to", "x"]).contains("no running standby named x"));
    // On a slow machine, an unplanned failover can happen in the meantime. Therefore, retry the move, and accept either
    // machine as its destination.
    let mut moved = String::new();
    wait_until("the move", || {
        moved = run_subcommand(&node, &["move", "--name", "notes"]);
        moved.starts_with("moved notes to ")
    });
    if moved.contains(&format!(":{})", ada.port)) {
        std::mem::swap(&mut ada, &mut eve);
    }
    ada.wait_for_log("stopping the application to move it");
    eve.wait_for_log("is running notes");
    assert_eq!(ada.send_request(SELECT_NOTES_PATH), "old");

    let mut copy = Machine::new(&node, "copy");
    let export = ["export", "--name", "notes", "--data", &node.path("copy")];
    assert!(run_subcommand(&node, &export).starts_with("exported 2 files"));
    assert!(run_subcommand(&node, &export).contains("is not empty"));
    assert!(!copy.dir.join(".quorlite").exists());
    ada.stop();
    assert!(run_subcommand(&node, &["remove", "--name", "notes"]).contains("notes is running"));
    eve.stop();
    assert!(run_subcommand(&node, &["remove", "--name", "notes"]).starts_with("removed"));
    assert!(run_subcommand(&node, &["status"]).contains("no applications"));
    let tables = ["log", "page", "file", "entry", "chunk", "copy"];
    let count = tables.map(|table| format!("(SELECT+count(*)+FROM+quorlite_run_{table})"));
    let response = crate::node::http_get(node.port, &format!("/db/query?run&q=SELECT+{}", count.join("%2B")));
    assert!(response.as_ref().unwrap().contains("[[0]]"), "{response:?}");

    // A machine with outdated files must not recreate the application without `--import`.
    ada.expect_failure(&[], "", "--import");
    let check = "print(read('keys/private'), sql('SELECT * FROM note', 'notes.db'))";
    assert_eq!(copy.run_python(&[], check), "secret [('old',)]");
}

#[test]
fn a_takeover_closes_forwarded_connections_to_the_former_owner() {
    let node = Node::start();
    let [mut ada, mut bob, mut eve] = ["ada", "bob", "eve"].map(|name| Machine::new(&node, name));
    ada.start(&[]);
    ada.wait_for_log("is running notes");
    eve.start(&[]);
    eve.wait_for_log("this machine is on standby");
    eve.send_request("/write/a?");
    let mut client = Request::get("/hold").start(&format!("127.0.0.1:{}", eve.port)).unwrap();
    client.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
    client.read_exact(&mut [0]).unwrap();
    // Freeze the supervisors, but not the application. The application keeps the connection open, as it would on a
    // machine that has become unreachable.
    eve.signal(Signal::STOP);
    ada.signal(Signal::STOP);
    bob.start(&[]);
    bob.wait_for_log("is running notes");
    eve.signal(Signal::CONT);
    client.read_to_end(&mut Vec::new()).unwrap();
}

#[test]
fn port_flag_does_not_override_the_cluster_port() {
    let node = Node::start();
    let mut ada = Machine::new(&node, "ada");
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.args(["run", "--name", "notes", "--port", &ada.port.to_string(), "--data"]);
    command.arg(&ada.dir).args(["--", "true"]);
    ada.spawn(command.env("RQLITE_HOST", format!("127.0.0.1:{}", node.port)));
    ada.wait_for_log("is running notes");
}

#[test]
fn sigterm_reaches_an_application_whose_input_is_a_terminal() {
    let node = Node::start();
    let mut ada = Machine::new(&node, "ada");
    let terminal = rustix::pty::openpt(rustix::pty::OpenptFlags::RDWR | rustix::pty::OpenptFlags::NOCTTY).unwrap();
    ada.spawn(
        ada.command(&[], &["sh", "-c", "echo up; exec sleep 600"])
            .stdin(terminal),
    );
    ada.wait_for_output("up");
    assert_eq!(ada.stop().0, Some(0));
}

#[test]
fn commits_after_chroot_are_replicated() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    let program = "
import ctypes
sql('CREATE TABLE t(v)')
if os.geteuid(): assert ctypes.CDLL(None).unshare(0x10000000) == 0
os.chroot('.')
for i in range(3): sql('INSERT INTO t VALUES(1)', '/app.db')
print('acknowledged', flush=True); signal.pause()";
    ada.start_python(&[], program);
    ada.wait_for_output("acknowledged");
    ada.kill();
    assert_eq!(bob.run_python(&[], "print(len(sql('SELECT v FROM t')))"), "3");
}

#[test]
fn commits_that_cannot_be_replicated_are_never_acknowledged() {
    let node = Node::start();
    // Drop `CAP_SYS_PTRACE` for the processes that this thread starts, to match root in a default container. The call
    // fails for an ordinary user, who does not have the capability anyway.
    let _ = remove_capability_from_bounding_set(CapabilitySet::SYS_PTRACE);
    let not_dumpable = "import ctypes; ctypes.CDLL(None).prctl(4, 0, 0, 0, 0); sql('CREATE TABLE t(v)')";
    // These are the system calls with which SQLCipher commits.
    let encrypted = "
open('secret.db-journal', 'wb').write(bytes.fromhex('d9d505f920a163d7').ljust(512))
os.pwrite(os.open('secret.db', os.O_RDWR | os.O_CREAT), os.urandom(4096), 0); os.unlink('secret.db-journal')";
    let bind_mount = "
import ctypes
libc = ctypes.CDLL(None); os.mkdir('../mounted')
assert libc.unshare(0x10020000) == 0 and libc.mount(b'.', b'../mounted', None, 4096, None) == 0
os.chdir('../mounted'); sql('CREATE TABLE t(v)')";
    let no_journal = "sql('PRAGMA journal_mode=OFF; CREATE TABLE t(v); INSERT INTO t VALUES(1)', 'new.db')";
    let mut ada = Machine::new(&node, "ada");
    for (program, reason) in [
        (not_dumpable, "CAP_SYS_PTRACE"),
        (encrypted, "SQLCipher"),
        (bind_mount, "mount namespace"),
        (no_journal, "journal_mode is OFF"),
        ("sql('CREATE TABLE t(v)', b'caf\\xe9.db')", "UTF-8"),
    ] {
        ada.expect_failure(&[], &format!("{program}\nprint('acknowledged')"), reason);
        assert_eq!(ada.output(), "");
    }
}
