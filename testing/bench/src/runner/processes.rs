//! Starts server processes for a measurement. Each process is killed when its handle is dropped.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};

use super::probe;
use crate::options::RunnerOptions;

/// Timeout for a server to become ready.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
const READY_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Number of bytes from the end of a server's log to show when the server fails to start.
const LOG_TAIL_BYTES: usize = 400;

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
    process: ChildProcess,
    flags: Vec<String>,
    dir: PathBuf,
    program: PathBuf,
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
    /// Fails if the node exits or is not ready within `READY_TIMEOUT`. The error includes the end of the node's log.
    pub fn start(options: &RunnerOptions, name: &str, dir: &Path, join: Option<&str>) -> anyhow::Result<BenchNode> {
        let program = options
            .quorlited
            .clone()
            .context("could not start a node because --quorlited is not set")?;
        let (http, raft) = (find_free_address()?, find_free_address()?);
        let mut flags = vec!["-node-id".to_owned(), name.to_owned()];
        flags.extend([
            "-http-addr".to_owned(),
            http.clone(),
            "-raft-addr".to_owned(),
            raft.clone(),
        ]);
        flags.extend(join.into_iter().flat_map(|join| ["-join".to_owned(), join.to_owned()]));
        flags.extend(options.server_flags.iter().cloned());
        let dir = dir.join(name);
        let (process, startup_time) = start_and_wait_until_ready(&program, &flags, &dir, &http)?;
        Ok(BenchNode {
            process,
            flags,
            dir,
            program,
            http_address: http,
            raft_address: raft,
            startup_time,
        })
    }

    /// Kills the node with SIGKILL, restarts it, and returns how long the node took to become ready. Returns the same
    /// errors as [`BenchNode::start`].
    pub fn kill_and_restart(&mut self) -> anyhow::Result<Duration> {
        self.process.0.kill()?;
        self.process.0.wait()?;
        let (process, time) = start_and_wait_until_ready(&self.program, &self.flags, &self.dir, &self.http_address)?;
        self.process = process;
        Ok(time)
    }

    /// Returns the process ID.
    pub fn process_id(&self) -> u32 {
        self.process.id()
    }
}

/// Starts `program` and polls `/readyz`. Returns the process and the time it took to become ready.
fn start_and_wait_until_ready(
    program: &Path,
    flags: &[String],
    dir: &Path,
    http: &str,
) -> anyhow::Result<(ChildProcess, Duration)> {
    let log_path = dir.with_extension("log");
    let log = File::create(&log_path).with_context(|| format!("could not create {}", log_path.display()))?;
    let mut command = Command::new(program);
    command
        .args(flags)
        .arg(dir)
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log);
    let start = Instant::now();
    let mut process = ChildProcess(
        command
            .spawn()
            .with_context(|| format!("could not start {}", program.display()))?,
    );
    loop {
        if probe::fetch_status_code(http, "/readyz").is_ok_and(|status| status == 200) {
            return Ok((process, start.elapsed()));
        }
        if let Some(status) = process.0.try_wait()? {
            bail!("the server exited with {status}: {}", read_log_tail(&log_path));
        }
        if start.elapsed() > READY_TIMEOUT {
            bail!(
                "the server was not ready within {READY_TIMEOUT:?}: {}",
                read_log_tail(&log_path)
            );
        }
        std::thread::sleep(READY_POLL_INTERVAL);
    }
}

/// Returns a loopback address with a currently unused port.
fn find_free_address() -> anyhow::Result<String> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string())
}

fn read_log_tail(path: &Path) -> String {
    let text = std::fs::read(path).unwrap_or_default();
    let end = &text[text.len().saturating_sub(LOG_TAIL_BYTES)..];
    String::from_utf8_lossy(end).trim().replace('\n', " / ")
}
