//! Starts, signals and restarts one server process.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use http_wire::Request;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use test_wait::poll_until;

use crate::ports::Addresses;
use crate::watcher::Watcher;

const LOG_TAIL_LINES: usize = 5;

/// What a server logs when it has computed another result for a write than the leader.
pub const MISMATCH_MESSAGE: &str = "has another result on this node than on the leader";

/// What a server logs when it finds that its data is corrupt or differs. Replicas repair each other, so a test might
/// not notice that otherwise.
const ALARM_MESSAGES: [&str; 4] = [
    MISMATCH_MESSAGE,
    "had the leader's result only on a new connection",
    "database page failed its checksum",
    "page checksum is missing or invalid",
];

/// Returns an alarm in a server's `log`, which only a test that tampers with the server's data should cause.
pub fn find_alarm(log: &str) -> Option<&'static str> {
    ALARM_MESSAGES.into_iter().find(|message| log.contains(message))
}

/// A server process, which is killed when dropped.
pub struct ServerProcess {
    command: Command,
    child: Child,
    /// `None` after the process has been reaped.
    watcher: Option<Watcher>,
    log: File,
    prints_log: bool,
    expects_alarms: bool,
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
        Self::spawn_for_test(command)
    }

    /// Runs a complete command line, and adds the process's standard error to the test's output when it is dropped. A
    /// failing test thus also shows the logs of the nodes that it stopped earlier.
    pub fn spawn_for_test(command: Command) -> io::Result<Self> {
        let mut process = Self::spawn(command, tempfile::tempfile()?)?;
        process.prints_log = true;
        Ok(process)
    }

    /// Runs a complete command line, and writes the process's standard error to `log`. [`Self::log`] requires that the
    /// file is also open for reading.
    pub fn spawn(mut command: Command, log: File) -> io::Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::null());
        let child = command.stderr(log.try_clone()?).spawn()?;
        let mut process = Self {
            command,
            child,
            watcher: None,
            log,
            prints_log: false,
            expects_alarms: false,
        };
        process.watcher = Some(Watcher::start(&process.child)?);
        Ok(process)
    }

    /// Allows the server to log an [alarm](find_alarm), which otherwise fails the test when the process is dropped.
    pub fn expect_alarms(&mut self) {
        self.expects_alarms = true;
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
        let outcome = poll_until("the server to become ready", || match self.try_wait() {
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
        let status = self.child.try_wait()?;
        if status.is_some() {
            self.watcher = None;
        }
        Ok(status)
    }

    /// Sends SIGKILL, unless the process has already exited, and waits for it to exit.
    pub fn kill(&mut self) -> io::Result<()> {
        self.child.kill()?;
        self.watcher = None;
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
        self.watcher = Some(Watcher::start(&self.child)?);
        Ok(())
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        let _ = self.kill();
        if self.prints_log {
            let log = self.log();
            eprintln!("---- log of process {} ----\n{log}", self.id());
            if !self.expects_alarms && !std::thread::panicking() {
                assert_eq!(find_alarm(&log), None);
            }
        }
    }
}

/// Returns whether `/readyz` at `http_address` returns 200.
pub fn is_ready(http_address: &str) -> bool {
    let response = Request::get("/readyz").send(http_address);
    response.is_ok_and(|response| response.status == 200)
}
