//! Starts, signals and restarts one server process.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use http_wire::Request;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use crate::ports::Addresses;

/// Timeout for every wait. It is longer than any startup or election takes, even on a heavily loaded machine.
const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(2);

const LOG_TAIL_LINES: usize = 5;

/// A server process, which is killed when dropped.
pub struct ServerProcess {
    command: Command,
    child: Child,
    log: File,
}

impl ServerProcess {
    /// Starts a node that listens on `addresses` and stores its data in `dir`. Does not wait until it is ready.
    ///
    /// The node's arguments are appended to `command`, which is either `quorlited` or a wrapper that executes it.
    pub fn start_node(
        mut command: Command,
        addresses: &Addresses,
        flags: &[impl AsRef<OsStr>],
        dir: &Path,
    ) -> io::Result<Self> {
        command.args(["-http-addr", &addresses.http, "-raft-addr", &addresses.raft]);
        command.arg("-stop-delay=0s").args(flags).arg(dir);
        Self::spawn(command, tempfile::tempfile()?)
    }

    /// Runs a complete command line, and writes the process's standard error to `log`. [`Self::log`] requires that the
    /// file is also open for reading.
    pub fn spawn(mut command: Command, log: File) -> io::Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::null());
        let child = command.stderr(log.try_clone()?).spawn()?;
        Ok(Self { command, child, log })
    }

    /// Returns the process ID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns everything that the server has logged so far, including before a restart.
    pub fn log(&self) -> String {
        let length = self.log.metadata().map_or(0, |metadata| metadata.len());
        let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
        // Use a positional read, which does not move the file offset. The server writes its log through the same
        // offset.
        match self.log.read_exact_at(&mut bytes, 0) {
            Ok(()) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(error) => format!("could not read the server's log: {error}"),
        }
    }

    /// Waits until `/readyz` at `http_address` returns 200.
    ///
    /// # Errors
    ///
    /// Fails if the process exits or the wait times out. The error includes the end of the server's log.
    pub fn wait_ready(&mut self, http_address: &str) -> io::Result<()> {
        let outcome = poll_until("the server to become ready", || match self.child.try_wait() {
            Ok(None) => is_ready(http_address).then_some(Ok(())),
            Ok(Some(status)) => Some(Err(io::Error::other(format!("the server exited with {status}")))),
            Err(error) => Some(Err(error)),
        });
        outcome.flatten().map_err(|error| {
            let log = self.log();
            let lines = Vec::from_iter(log.lines());
            let tail = &lines[lines.len().saturating_sub(LOG_TAIL_LINES)..];
            io::Error::other(format!("{error}: {}", tail.join(" / ")))
        })
    }

    /// Sends `signal` to the process.
    pub fn send_signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Sends SIGSTOP and waits until the process has stopped. The kernel stops threads one at a time, so without the
    /// wait the server could still respond to a request after this function returns.
    pub fn pause(&self) -> io::Result<()> {
        self.send_signal(Signal::STOP)?;
        poll_until("the server to stop", || {
            // With `NOWAIT`, the kernel reports the stop again if the process is paused twice.
            let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
            waitid(WaitId::Pid(Pid::from_child(&self.child)), options)
                .ok()?
                .map(drop)
        })
    }

    /// Returns the exit status, or `None` if the process is still running.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.child.try_wait()
    }

    /// Sends SIGKILL, unless the process has already exited, and waits for it to exit.
    pub fn kill(&mut self) -> io::Result<()> {
        self.child.kill()?;
        self.child.wait().map(drop)
    }

    /// Sets an environment variable for later calls to [`Self::restart`].
    pub fn set_env(&mut self, name: &str, value: &str) {
        self.command.env(name, value);
    }

    /// Kills the process if it is still running, and starts the same command line again.
    pub fn restart(&mut self) -> io::Result<()> {
        self.kill()?;
        self.child = self.command.spawn()?;
        Ok(())
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}

/// Calls `poll` until it returns a value.
///
/// # Errors
///
/// Fails after one minute, with a message that includes `what`.
pub fn poll_until<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> io::Result<T> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(value) = poll() {
            return Ok(value);
        }
        if Instant::now() > deadline {
            return Err(io::Error::other(format!("timed out waiting for {what}")));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Returns whether `/readyz` at `http_address` returns 200.
pub fn is_ready(http_address: &str) -> bool {
    let response = Request::get("/readyz").send(http_address);
    response.is_ok_and(|response| response.status == 200)
}

/// Returns the path of a program of this workspace, e.g. `quorlited`, in the build that contains the running test.
pub(crate) fn find_program(name: &str) -> PathBuf {
    // Cargo places tests in a subdirectory of the directory of the programs.
    let test = std::env::current_exe().unwrap();
    let path = test.parent().unwrap().with_file_name(name);
    assert!(path.exists(), "{} is missing: cargo build -p {name}", path.display());
    path
}
