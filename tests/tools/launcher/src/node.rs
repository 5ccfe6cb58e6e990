//! Runs a node in a temporary directory for blocking tests, and runs the shell against it.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use tempfile::TempDir;

use crate::ports::Addresses;
use crate::process::ServerProcess;
use crate::programs::find_program;

/// A running node.
pub struct Node {
    // Declared before `dir`, so that the process is killed before its directory is deleted.
    pub(crate) process: ServerProcess,
    id: String,
    /// Inter-node address.
    pub raft_address: String,
    /// HTTP port on 127.0.0.1.
    pub port: u16,
    /// The temporary directory that contains the node's data and the test's files.
    pub dir: TempDir,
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
        self.id.clone()
    }

    /// Returns the `HOST:PORT` of the HTTP API.
    pub fn http_address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the process id.
    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Sends SIGSTOP, and waits until the process has stopped.
    pub fn pause(&self) -> io::Result<()> {
        self.process.pause()
    }

    /// Starts a node with extra flags and waits until it is ready.
    pub fn start_with(flags: &[&str]) -> Node {
        let addresses = Addresses::free();
        let dir = tempfile::tempdir().unwrap();
        let command = Command::new(find_program("quorlited"));
        let mut process = ServerProcess::start_node(command, &addresses, flags, &dir.path().join("data")).unwrap();
        process.wait_ready(&addresses.http).unwrap();
        let id = match flags.windows(2).find(|pair| pair[0] == "-node-id") {
            Some(pair) => pair[1].to_owned(),
            None => addresses.raft.clone(),
        };
        let (_, port) = addresses.http.split_once(':').unwrap();
        Node {
            process,
            id,
            raft_address: addresses.raft,
            port: port.parse().unwrap(),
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
        self.add_connection_args(Command::new(find_program("quorlite")), args)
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

/// Returns a command that runs the shell under the name `rqlite`.
pub fn rqlite_command() -> Command {
    let mut command = Command::new(find_program("quorlite"));
    command.arg0("rqlite");
    command
}
