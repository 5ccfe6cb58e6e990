//! Starts server processes for a measurement. Each process is killed when its handle is dropped.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::Context;
use launcher::{Addresses, ServerProcess};

use crate::options::RunnerOptions;

/// A child process that is killed and reaped when dropped.
pub struct ChildProcess(Child);

impl ChildProcess {
    /// Returns the process ID.
    pub fn id(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        // `kill` can fail if the process has already exited. Call `wait` in either case, so that no zombie process
        // remains.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A running baseline server.
pub struct BaselineServer {
    /// The server's process.
    pub process: ChildProcess,
    /// Address on which the server listens.
    pub address: String,
}

impl BaselineServer {
    /// Starts the baseline server `name` with its files in `dir`, and waits for the server to print its address.
    /// `followers` contains the follower addresses for the `replicated` server, and is empty for all others.
    pub fn start(name: &str, dir: Option<&Path>, followers: &[&str]) -> anyhow::Result<BaselineServer> {
        let mut command = Command::new(std::env::current_exe()?);
        command
            .args(["serve", name])
            .args(dir)
            .args(followers)
            .stdin(Stdio::null())
            .stdout(Stdio::piped());
        let mut child = command
            .spawn()
            .with_context(|| format!("could not start the {name} baseline server"))?;
        let stdout = child.stdout.take();
        let process = ChildProcess(child);
        let mut line = String::new();
        BufReader::new(stdout.context("could not read the baseline server's stdout because it is not piped")?)
            .read_line(&mut line)?;
        let address = line
            .trim()
            .strip_prefix("listening ")
            .with_context(|| format!("unexpected output from the {name} baseline server: {line:?}"))?;
        Ok(BaselineServer {
            process,
            address: address.to_owned(),
        })
    }
}

/// A running `quorlited`.
pub struct BenchNode {
    process: ServerProcess,
    /// Address of the HTTP API.
    pub http_address: String,
    /// Address for connections from other nodes.
    pub raft_address: String,
    /// Time from launch until the node reported that it was ready.
    pub startup_time: Duration,
}

impl BenchNode {
    /// Starts a node named `name` in a subdirectory of `dir`, and waits until the node is ready. If `join` is set, the
    /// node joins the cluster through that Raft address.
    ///
    /// # Errors
    ///
    /// Fails if the node exits or does not become ready. The error includes the node's log.
    pub fn start(options: &RunnerOptions, name: &str, dir: &Path, join: Option<&str>) -> anyhow::Result<BenchNode> {
        let program = options
            .quorlited
            .clone()
            .context("could not start a node because --quorlited is not set")?;
        let addresses = Addresses::free();
        let mut flags = vec!["-node-id", name];
        flags.extend(join.into_iter().flat_map(|join| ["-join", join]));
        flags.extend(options.server_flags.iter().map(String::as_str));
        let start = Instant::now();
        let mut process = ServerProcess::start_node(Command::new(&program), &addresses, &flags, &dir.join(name))
            .with_context(|| format!("could not start {}", program.display()))?;
        process.wait_ready(&addresses.http)?;
        let startup_time = start.elapsed();
        Ok(BenchNode {
            process,
            http_address: addresses.http,
            raft_address: addresses.raft,
            startup_time,
        })
    }

    /// Kills the node with SIGKILL, restarts it, and returns how long the node took to become ready. Returns the same
    /// errors as [`BenchNode::start`].
    pub fn kill_and_restart(&mut self) -> anyhow::Result<Duration> {
        self.process.kill()?;
        let start = Instant::now();
        self.process.restart()?;
        self.process.wait_ready(&self.http_address)?;
        Ok(start.elapsed())
    }

    /// Returns the process ID.
    pub fn process_id(&self) -> u32 {
        self.process.id()
    }
}
