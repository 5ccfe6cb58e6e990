//! Runs a real `quorlited` on free ports, and kills it when the test ends.

use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use http_wire::Request;
use launcher::{Addresses, ServerProcess, poll_until};
use rustix::fs::OFlags;
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, openpt};
use tempfile::TempDir;

/// Timeout for every wait in the tests.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// A running node.
pub struct Node {
    process: ServerProcess,
    /// Inter-node address.
    raft_address: String,
    /// HTTP port on 127.0.0.1.
    pub port: u16,
    /// The temporary directory that contains the node's data and the test's files.
    pub dir: TempDir,
}

/// Returns the path of the `quorlited` binary, which Cargo places next to the `quorlite` binary in a workspace build.
fn server_binary_path() -> PathBuf {
    let path = Path::new(env!("CARGO_BIN_EXE_quorlite")).with_file_name("quorlited");
    assert!(path.exists(), "{} is missing: cargo build -p quorlited", path.display());
    path
}

impl Node {
    /// Starts a single-node cluster and waits until it is ready.
    pub fn start() -> Node {
        Node::start_with(&["-node-id", "1"])
    }

    /// Starts a three-node cluster and waits until all nodes are voters.
    pub fn start_cluster() -> Vec<Node> {
        Node::start_cluster_with(3, &[])
    }

    /// Starts a cluster of `count` nodes with extra flags, and waits until all nodes are voters.
    pub fn start_cluster_with(count: usize, flags: &[&str]) -> Vec<Node> {
        let mut nodes = vec![Node::start_with(flags)];
        for _ in 1..count {
            let join = nodes[0].raft_address.clone();
            nodes.push(Node::start_with(&[&["-join", join.as_str()], flags].concat()));
        }
        nodes
    }

    /// Kills the node, calls `while_down`, and starts the node again without waiting for it.
    pub fn restart_after<T>(&mut self, while_down: impl FnOnce() -> T) -> T {
        self.process.kill().unwrap();
        let result = while_down();
        self.process.restart().unwrap();
        result
    }

    /// Returns the node ID, which defaults to the inter-node address.
    pub fn id(&self) -> String {
        self.raft_address.clone()
    }

    /// Returns the `HOST:PORT` of the HTTP API.
    pub fn http_address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the process id.
    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Starts a node with extra flags and waits until it is ready.
    pub fn start_with(flags: &[&str]) -> Node {
        let dir = tempfile::tempdir().unwrap();
        let (process, port, raft_address) = start_server(dir.path(), flags);
        Node {
            process,
            raft_address,
            port,
            dir,
        }
    }

    /// Returns the path of the file `name` in the node's temporary directory.
    pub fn path(&self, name: &str) -> String {
        self.dir.path().join(name).to_str().unwrap().to_owned()
    }

    /// Writes a file in the node's directory and returns its path.
    pub fn write_file(&self, name: &str, text: impl AsRef<[u8]>) -> String {
        let path = self.path(name);
        std::fs::write(&path, text).unwrap();
        path
    }

    /// Returns a command that runs the shell against this node.
    pub fn shell_command(&self, args: &[&str]) -> Command {
        self.add_connection_args(Command::new(env!("CARGO_BIN_EXE_quorlite")), args)
    }

    /// Like [`Node::shell_command`], but invoked as `rqlite`.
    pub fn rqlite_shell_command(&self, args: &[&str]) -> Command {
        self.add_connection_args(rqlite_command(), args)
    }

    fn add_connection_args(&self, mut command: Command, args: &[&str]) -> Command {
        command.args(["-p", &self.port.to_string()]).args(args);
        command.env("HOME", self.dir.path()).env_remove("RQLITE_HOST");
        command
    }

    /// Runs the shell with `--csv -e SQL` and returns its standard output. Panics if the shell fails.
    pub fn execute(&self, sql: &str) -> String {
        let output = self.shell_command(&["--csv", "-e", sql]).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{sql}: {text}");
        text
    }
}

/// A node that is restarted whenever it exits, as under a service manager.
pub struct SupervisedNode {
    /// HTTP port on 127.0.0.1.
    pub port: u16,
    raft_address: String,
    pid: Arc<AtomicU32>,
    should_stop: Arc<AtomicBool>,
    supervisor: Option<JoinHandle<()>>,
}

impl SupervisedNode {
    /// Starts a three-node cluster with extra flags. Each node's PID is written to a file in `dir` that is named after
    /// the node's inter-node address.
    ///
    /// To simulate an upgrade, write a number N to the file `releases-ahead` in `dir`. Each node that starts afterward
    /// behaves as if it were N versions newer.
    pub fn start_cluster(dir: &Path, flags: &[&str]) -> Vec<SupervisedNode> {
        let mut nodes = vec![SupervisedNode::start(dir, flags)];
        for _ in 0..2 {
            let join = nodes[0].raft_address.clone();
            nodes.push(SupervisedNode::start(dir, &[&["-join", join.as_str()], flags].concat()));
        }
        nodes
    }

    /// Kills the node's process. The supervisor thread then starts a new process.
    pub fn restart(&self) {
        send_signal(self.pid.load(Ordering::SeqCst), Signal::KILL);
    }

    fn start(dir: &Path, flags: &[&str]) -> SupervisedNode {
        let home = tempfile::tempdir_in(dir).unwrap().keep();
        let (mut process, port, raft_address) = start_server(&home, flags);
        let file = dir.join(&raft_address);
        let release = dir.join("releases-ahead");
        std::fs::write(&file, process.id().to_string()).unwrap();
        let pid = Arc::new(AtomicU32::new(process.id()));
        let should_stop = Arc::new(AtomicBool::new(false));
        let shared = (Arc::clone(&pid), Arc::clone(&should_stop));
        let supervisor = std::thread::spawn(move || {
            while !shared.1.load(Ordering::SeqCst) {
                if process.try_wait().unwrap().is_none() {
                    std::thread::sleep(Duration::from_millis(10));
                    continue;
                }
                let ahead = std::fs::read_to_string(&release).unwrap_or_default();
                process.set_env("QUORLITE_TEST_RELEASES_AHEAD", &ahead);
                process.restart().unwrap();
                std::fs::write(&file, process.id().to_string()).unwrap();
                shared.0.store(process.id(), Ordering::SeqCst);
            }
        });
        SupervisedNode {
            port,
            raft_address,
            pid,
            should_stop,
            supervisor: Some(supervisor),
        }
    }
}

impl Drop for SupervisedNode {
    fn drop(&mut self) {
        self.should_stop.store(true, Ordering::SeqCst);
        self.supervisor.take().map(JoinHandle::join);
    }
}

/// Starts a node with its data below `dir`, and waits until it is ready. Also returns the node's HTTP port and its
/// inter-node address.
fn start_server(dir: &Path, flags: &[&str]) -> (ServerProcess, u16, String) {
    let command = Command::new(server_binary_path());
    let addresses = Addresses::free();
    let mut process = ServerProcess::start_node(command, &addresses, flags, &dir.join("data")).unwrap();
    process.wait_ready(&addresses.http).unwrap();
    let (_, port) = addresses.http.split_once(':').unwrap();
    (process, port.parse().unwrap(), addresses.raft)
}

pub fn is_ready(port: u16) -> bool {
    launcher::is_ready(&format!("127.0.0.1:{port}"))
}

/// Sends a GET request and returns the response body, or `None` if there is no complete response.
pub fn http_get(port: u16, path: &str) -> Option<String> {
    let response = Request::get(path).send(&format!("127.0.0.1:{port}")).ok()?;
    Some(response.text().into_owned())
}

/// Waits until `condition` is true. Panics if the wait times out.
pub fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    poll_until(what, || condition().then_some(())).unwrap();
}

/// Sends a signal to a process that this test started. Ignores a process that has already exited.
pub fn send_signal(pid: u32, signal: Signal) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        let _ = kill_process(pid, signal);
    }
}

/// Returns a command that runs the shell under the name `rqlite`.
pub fn rqlite_command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.arg0("rqlite");
    command
}

/// Runs `command` with `input` piped to its stdin.
pub fn run_with_stdin(command: &mut Command, input: impl AsRef<[u8]>) -> Output {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let input = input.as_ref();
    std::thread::scope(|scope| {
        // Write from a separate thread, because the shell's output must be drained at the same time to avoid a
        // deadlock. Write errors are ignored, because the shell may stop reading after an error.
        scope.spawn(move || stdin.write_all(input));
        child.wait_with_output().unwrap()
    })
}

/// Opens the controlling side of a new pseudoterminal, which child processes do not inherit.
pub fn open_pseudoterminal() -> OwnedFd {
    // macOS also accepts `O_CLOEXEC`, but rustix does not define `OpenptFlags::CLOEXEC` there.
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    openpt(OpenptFlags::from_bits_retain(flags.bits())).unwrap()
}
