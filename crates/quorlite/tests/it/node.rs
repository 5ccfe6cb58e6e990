//! A real `quorlited` on free ports, ended with the test.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::ports::free_port;

/// Time limit of everything that tests wait for.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// A running node.
pub struct Node {
    child: Child,
    /// Inter-node address.
    raft_address: SocketAddr,
    /// HTTP port on 127.0.0.1.
    pub port: u16,
    /// Holds its data, and files of the test.
    pub folder: TempDir,
}

/// The server's binary, which cargo puts beside the shell's when it builds the workspace.
fn binary() -> PathBuf {
    let path = Path::new(env!("CARGO_BIN_EXE_quorlite")).with_file_name("quorlited");
    assert!(path.exists(), "{} is missing: cargo build -p quorlited", path.display());
    path
}

impl Node {
    /// Starts a lone one and waits until it is ready.
    pub fn start() -> Node {
        Node::start_with(&["-node-id", "1"])
    }

    /// Starts three that are one cluster, and waits until all of them vote.
    pub fn start_cluster() -> Vec<Node> {
        let mut nodes = vec![Node::start_with(&[])];
        for _ in 0..2 {
            let join = nodes[0].raft_address.to_string();
            nodes.push(Node::start_with(&["-join", &join]));
        }
        nodes
    }

    /// Returns the node id in a cluster.
    pub fn name(&self) -> String {
        self.raft_address.to_string()
    }

    /// Returns the process id.
    pub fn process(&self) -> u32 {
        self.child.id()
    }

    /// Starts one with further flags and waits until it is ready.
    pub fn start_with(flags: &[&str]) -> Node {
        let folder = tempfile::tempdir().unwrap();
        let (http_address, raft_address) = (free_address(), free_address());
        let child = command([http_address, raft_address], folder.path(), flags)
            .spawn()
            .unwrap();
        let node = Node {
            child,
            raft_address,
            port: http_address.port(),
            folder,
        };
        wait_until("being ready", || is_ready(node.port));
        node
    }

    /// A path in its folder.
    pub fn path(&self, name: &str) -> String {
        self.folder.path().join(name).to_str().unwrap().to_owned()
    }

    /// Writes a file into its folder and answers the path.
    pub fn write(&self, name: &str, text: impl AsRef<[u8]>) -> String {
        let path = self.path(name);
        std::fs::write(&path, text).unwrap();
        path
    }

    /// Returns a command that runs the shell against this node.
    pub fn shell(&self, words: &[&str]) -> Command {
        self.connect(Command::new(env!("CARGO_BIN_EXE_quorlite")), words)
    }

    /// Like [`Node::shell`], but invoked as `rqlite`.
    pub fn rqlite_shell(&self, words: &[&str]) -> Command {
        self.connect(rqlite_command(), words)
    }

    fn connect(&self, mut command: Command, words: &[&str]) -> Command {
        command.args(["-p", &self.port.to_string()]).args(words);
        command.env("HOME", self.folder.path()).env_remove("RQLITE_HOST");
        command
    }

    /// Runs the shell with `-e SQL` and answers what it prints.
    pub fn execute(&self, sql: &str) -> String {
        let output = self.shell(&["--csv", "-e", sql]).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{sql}: {text}");
        text
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A node that is started again whenever it ends, as a service manager does.
pub struct Service {
    /// HTTP port on 127.0.0.1.
    pub port: u16,
    raft_address: SocketAddr,
    process: Arc<AtomicU32>,
    is_over: Arc<AtomicBool>,
    manager: Option<JoinHandle<()>>,
}

impl Service {
    /// Starts three that are one cluster. The process id of each is in `folder`, in a file with the node's name. Processes are
    /// as many releases ahead as the file `releases-ahead` there says when they start.
    pub fn start_cluster(folder: &Path) -> Vec<Service> {
        let mut services = vec![Service::start(folder, &[])];
        for _ in 0..2 {
            let join = services[0].raft_address.to_string();
            services.push(Service::start(folder, &["-join", &join]));
        }
        services
    }

    /// Kills its process, so that another one starts.
    pub fn restart(&self) {
        kill(self.process.load(Ordering::SeqCst), Signal::KILL);
    }

    fn start(folder: &Path, flags: &[&str]) -> Service {
        let addresses = [free_address(), free_address()];
        let file = folder.join(addresses[1].to_string());
        let home = folder.join(addresses[0].to_string());
        let release = folder.join("releases-ahead");
        let mut command = command(addresses, &home, flags);
        let (process, is_over) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicBool::new(false)));
        let shared = (Arc::clone(&process), Arc::clone(&is_over));
        let manager = std::thread::spawn(move || {
            while !shared.1.load(Ordering::SeqCst) {
                // What an upgrade has installed.
                let ahead = std::fs::read_to_string(&release).unwrap_or_default();
                let mut child = command.env("QUORLITE_TEST_RELEASES_AHEAD", ahead).spawn().unwrap();
                std::fs::write(&file, child.id().to_string()).unwrap();
                shared.0.store(child.id(), Ordering::SeqCst);
                child.wait().unwrap();
            }
        });
        wait_until("being ready", || is_ready(addresses[0].port()));
        Service {
            port: addresses[0].port(),
            raft_address: addresses[1],
            process,
            is_over,
            manager: Some(manager),
        }
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::SeqCst);
        let Some(manager) = self.manager.take() else { return };
        while !manager.is_finished() {
            kill(self.process.load(Ordering::SeqCst), Signal::KILL);
            std::thread::yield_now();
        }
    }
}

fn command([http, raft]: [SocketAddr; 2], folder: &Path, flags: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command
        .args(["-http-addr", &http.to_string(), "-raft-addr", &raft.to_string()])
        .arg("-stop-delay=0s")
        .args(flags)
        .arg(folder.join("data"))
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    command
}

pub fn is_ready(port: u16) -> bool {
    fetch(port, "/readyz").is_some_and(|answer| answer.starts_with("HTTP/1.1 200"))
}

/// The answer to a GET, with its head; `None` if there is none.
pub fn fetch(port: u16, path: &str) -> Option<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    Some(answer)
}

/// Waits for what `holds` looks at.
pub fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < deadline, "{what} takes too long");
        std::thread::yield_now();
    }
}

/// Sends a signal to a process that this test has started; one that is gone already gets none.
pub fn kill(process: u32, signal: Signal) {
    if let Some(process) = i32::try_from(process).ok().and_then(Pid::from_raw) {
        let _ = kill_process(process, signal);
    }
}

fn free_address() -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()))
}

/// Returns a command that runs the shell under the name `rqlite`.
pub fn rqlite_command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.arg0("rqlite");
    command
}

/// Runs `command` with `input` in its pipe.
pub fn pipe(command: &mut Command, input: impl AsRef<[u8]>) -> Output {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut stdin, input) = (child.stdin.take().unwrap(), input.as_ref());
    std::thread::scope(|scope| {
        // The shell may stop reading at an error, and its output must be drained while it reads.
        scope.spawn(move || stdin.write_all(input));
        child.wait_with_output().unwrap()
    })
}
