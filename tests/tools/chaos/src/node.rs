//! Manages one node's process: starts, kills, pauses and restarts it.
//!
//! An exit that the suite did not cause is a violation. A process may exit only after an injected disk error, with a
//! full disk, or after SIGTERM.

use std::fs::OpenOptions;
use std::net::SocketAddrV4;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use launcher::{ServerProcess, Signal};
use parking_lot::Mutex;

use crate::copies::NodeCopy;
use crate::disk::{FaultyDisk, PowerLossMode};
use crate::topology::{NodeIndex, Topology};

/// Number of bytes that are read from the end of a node's log file for error messages.
const LOG_TAIL_BYTES: usize = 2000;

/// The message that a node logs if it receives SIGTERM before it has joined a cluster. The node then exits with status
/// 1.
const EARLY_SIGTERM_MESSAGE: &str = "received SIGTERM before this node joined a cluster";

/// How long a process may take to exit after a disk error or a full disk.
const DISK_FAULT_EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a process may take to exit after SIGTERM.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);

/// A reason why a process is allowed to exit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ExpectedExit {
    /// A write or an fsync will fail. The suite simulates a power loss before it restarts the process.
    DiskError {
        /// Whether the failing operation is an fsync, in which case the process must exit (invariant D5).
        is_fsync: bool,
    },
    /// The disk is full.
    DiskFull,
    /// The process was sent SIGTERM.
    Terminated,
}

/// A server process and its disk.
pub struct NodeProcess {
    /// The node ID, e.g. `n1`.
    pub name: String,
    /// The node's disk.
    pub disk: FaultyDisk,
    /// The copy of the node's data directory that `FaultKind::Copy` creates.
    pub copy: NodeCopy,
    log: PathBuf,
    args: Vec<String>,
    state: Mutex<State>,
}

struct State {
    child: Option<ServerProcess>,
    /// Whether the process should be restarted when it is not running.
    should_run: bool,
    is_paused: bool,
    expected_exit: Option<ExpectedExit>,
    /// The end of the grace period that starts when space is freed on a full disk. Until then, the process may still
    /// exit because the disk was full.
    disk_full_grace_until: Option<Instant>,
    /// The earliest time for a restart.
    not_before: Instant,
}

/// The result of polling a node's process.
#[derive(Debug, PartialEq, Eq)]
pub enum ProcessEvent {
    /// Nothing needs to be reported.
    Unchanged,
    /// The process exited for an expected reason.
    ExitedAsExpected,
    /// The process exited unexpectedly. The message includes the end of its log.
    Violation(String),
}

impl NodeProcess {
    /// Creates a node without starting it.
    pub fn new(
        id: NodeIndex,
        disk: FaultyDisk,
        dir: &Path,
        topology: &Topology,
        nodes: usize,
        bin: &Path,
    ) -> NodeProcess {
        let name = format!("n{}", id + 1);
        let join: Vec<String> = (0..nodes)
            .map(|node| topology.advertised_address(node).to_string())
            .collect();
        let args = |http: SocketAddrV4, (listen, public): (SocketAddrV4, SocketAddrV4), data: &Path| {
            let mut args = topology.command_prefix(id);
            args.push(bin.display().to_string());
            for (flag, value) in [
                ("-node-id", name.clone()),
                ("-http-addr", http.to_string()),
                ("-raft-addr", listen.to_string()),
                ("-raft-adv-addr", public.to_string()),
                ("-bootstrap-expect", nodes.to_string()),
                ("-join", join.join(",")),
                // A low threshold, so that each round has several snapshots and a partitioned node may need a snapshot
                // transfer.
                ("-raft-snap", "300".to_owned()),
                ("-disk-watermark", "33554432".to_owned()),
                ("-raft-log-level", "INFO".to_owned()),
            ] {
                args.extend([flag.to_owned(), value]);
            }
            args.push(data.display().to_string());
            args
        };
        let (http, raft) = topology.copy_addresses(id);
        let copied = dir.join(format!("{name}-copy"));
        NodeProcess {
            copy: NodeCopy::new(copied.clone(), args(http, (raft, raft), &copied)),
            args: args(
                topology.http_address(id),
                (topology.raft_listen_address(id), topology.advertised_address(id)),
                &disk.root().join("data"),
            ),
            log: dir.join(format!("{name}.log")),
            name,
            disk,
            state: Mutex::new(State {
                child: None,
                should_run: false,
                is_paused: false,
                expected_exit: None,
                disk_full_grace_until: None,
                not_before: Instant::now(),
            }),
        }
    }

    /// Adds `flags` to the node's command line.
    pub fn with_flags(mut self, flags: &[String]) -> NodeProcess {
        // The data directory must remain the last argument.
        let position = self.args.len() - 1;
        self.args.splice(position..position, flags.iter().cloned());
        self
    }

    /// Schedules the process to start after `delay`. [`NodeProcess::poll`] starts the process, and restarts it whenever
    /// it exits.
    pub fn start_after(&self, delay: Duration) {
        let mut state = self.state.lock();
        state.should_run = true;
        state.not_before = Instant::now() + delay;
    }

    /// Returns whether the process is running and not paused.
    pub fn is_running(&self) -> bool {
        let state = self.state.lock();
        state.child.is_some() && !state.is_paused
    }

    /// Starts the process if it should be running, and reports whether it has exited. After an exit caused by an
    /// injected disk error, also simulates a power loss.
    pub fn poll(&self) -> Result<ProcessEvent> {
        let mut state = self.state.lock();
        if state.disk_full_grace_until.is_some_and(|until| until < Instant::now()) {
            state.disk_full_grace_until = None;
            state.expected_exit = state
                .expected_exit
                .filter(|expected_exit| *expected_exit != ExpectedExit::DiskFull);
        }
        let ended = match &mut state.child {
            None => {
                if state.should_run && state.not_before <= Instant::now() {
                    state.child = Some(self.spawn()?);
                }
                return Ok(ProcessEvent::Unchanged);
            }
            Some(child) => child.try_wait().context("could not poll a node process")?,
        };
        let Some(status) = ended else {
            return Ok(ProcessEvent::Unchanged);
        };
        if !state.should_run {
            // Another thread killed the process on purpose and will reap it, so the exit is not reported.
            return Ok(ProcessEvent::Unchanged);
        }
        state.child = None;
        state.is_paused = false;
        state.not_before = Instant::now() + Duration::from_millis(300);
        let describe = || format!("{} exited unexpectedly, {status}: {}", self.name, self.read_log_tail());
        Ok(match state.expected_exit {
            Some(ExpectedExit::Terminated) if self.is_clean_shutdown(status) => {
                state.expected_exit = None;
                ProcessEvent::ExitedAsExpected
            }
            Some(ExpectedExit::DiskError { .. }) if is_error_exit(status) => {
                state.expected_exit = None;
                self.disk.clear_faults()?;
                self.disk
                    .simulate_power_loss(PowerLossMode::Mix, self.log_file_size())?;
                ProcessEvent::ExitedAsExpected
            }
            Some(ExpectedExit::DiskFull) if is_error_exit(status) => ProcessEvent::ExitedAsExpected,
            Some(_) | None => ProcessEvent::Violation(describe()),
        })
    }

    fn spawn(&self) -> Result<ServerProcess> {
        let log = OpenOptions::new().create(true).append(true).open(&self.log)?;
        let (program, rest) = self.args.split_first().context("the node's command line is empty")?;
        // Preload the powerloss library only into the server, not into the `nsenter` or `setpriv` wrapper, which
        // accesses other files.
        let variables = self
            .disk
            .preload_environment()
            .into_iter()
            .map(|(name, value)| format!("{name}={value}"));
        let position = rest.iter().position(|word| word.ends_with("quorlited")).unwrap_or(0);
        let (wrapper, server) = rest.split_at(position);
        let mut command = Command::new(program);
        command.args(wrapper).arg("env").args(variables).args(server);
        // Use a separate process group, so that Ctrl-C reaches only the suite.
        command.process_group(0);
        ServerProcess::spawn(command, log).with_context(|| format!("could not start {}", self.name))
    }

    /// Kills the process with SIGKILL. Unlike a power loss, this preserves unsynced writes. The node stays down until
    /// [`NodeProcess::start_after`] is called. Returns `false` if the process was not running.
    pub fn kill(&self) -> Result<bool> {
        let is_signaled = self.send_kill()?;
        self.reap()?;
        Ok(is_signaled)
    }

    /// Sends SIGKILL without waiting for the process to exit. This is the first half of [`NodeProcess::kill`]. Returns
    /// `false` if the process was not running.
    pub fn send_kill(&self) -> Result<bool> {
        let mut state = self.state.lock();
        state.should_run = false;
        let Some(child) = &mut state.child else {
            return Ok(false);
        };
        // Do not signal a process that has already exited. `poll` may have reaped it after an earlier call to this
        // function.
        if child.try_wait()?.is_none() {
            child.send_signal(Signal::KILL).context("could not kill a node")?;
        }
        Ok(true)
    }

    /// Waits for the killed process to exit. This is the second half of [`NodeProcess::kill`].
    pub fn reap(&self) -> Result<()> {
        let mut state = self.state.lock();
        if let Some(mut child) = state.child.take() {
            child.kill().context("could not wait for a node")?;
        }
        state.is_paused = false;
        match state.expected_exit {
            Some(ExpectedExit::DiskError { .. }) => {
                state.expected_exit = None;
                if self.disk.clear_faults()? > 0 {
                    self.disk
                        .simulate_power_loss(PowerLossMode::Mix, self.log_file_size())?;
                }
            }
            Some(ExpectedExit::Terminated) => state.expected_exit = None,
            Some(ExpectedExit::DiskFull) | None => {}
        }
        Ok(())
    }

    /// Kills the process and deletes all of its files. The node stays down until [`NodeProcess::start_after`].
    pub fn wipe(&self) -> Result<()> {
        self.kill()?;
        self.state.lock().expected_exit = None;
        self.disk.wipe()
    }

    /// Kills the process and copies its data directory. The node stays down until [`NodeProcess::start_after`].
    pub fn copy_directory(&self) -> Result<()> {
        self.kill()?;
        self.copy.create(&self.disk.root().join("data"))
    }

    /// Simulates a power loss: kills the process and discards unsynced data. Returns the number of bytes lost.
    pub fn simulate_power_loss(&self, mode: PowerLossMode, seed: u64) -> Result<u64> {
        self.kill()?;
        self.disk.clear_faults()?;
        self.state.lock().expected_exit = None;
        self.disk.simulate_power_loss(mode, seed)
    }

    /// Pauses the process until [`NodeProcess::resume`] is called. Returns `false` if it was not running or was already
    /// paused.
    pub fn pause(&self) -> bool {
        let mut state = self.state.lock();
        let is_signaled = !state.is_paused && send_signal(&state, Signal::STOP);
        state.is_paused |= is_signaled;
        is_signaled
    }

    /// Resumes the process.
    pub fn resume(&self) {
        let mut state = self.state.lock();
        if state.is_paused {
            send_signal(&state, Signal::CONT);
            state.is_paused = false;
        }
    }

    /// Sends SIGTERM. The process is restarted after it exits. Returns `false` if no signal was sent.
    pub fn terminate(&self) -> bool {
        let mut state = self.state.lock();
        let is_signaled = !state.is_paused && state.expected_exit.is_none() && send_signal(&state, Signal::TERM);
        if is_signaled {
            state.expected_exit = Some(ExpectedExit::Terminated);
        }
        is_signaled
    }

    /// Allows the process to exit because of an injected disk error. A simulated power loss follows the exit. Returns
    /// `false` if the process is not running or another exit is already expected.
    pub fn allow_exit_on_disk_error(&self, is_fsync: bool) -> bool {
        self.expect_exit(ExpectedExit::DiskError { is_fsync })
    }

    /// Allows the process to exit because its disk is full. Returns `false` if the process is not running or another
    /// exit is already expected.
    pub fn allow_exit_on_full_disk(&self) -> bool {
        self.expect_exit(ExpectedExit::DiskFull)
    }

    fn expect_exit(&self, reason: ExpectedExit) -> bool {
        let mut state = self.state.lock();
        let can_expect_exit = state.expected_exit.is_none() && state.child.is_some();
        if can_expect_exit {
            state.expected_exit = Some(reason);
        }
        can_expect_exit
    }

    /// Frees the space on a full disk.
    pub fn free_disk_space(&self) -> Result<()> {
        self.disk.remove_ballast()?;
        let mut state = self.state.lock();
        if state.expected_exit == Some(ExpectedExit::DiskFull) {
            state.disk_full_grace_until = Some(Instant::now() + DISK_FAULT_EXIT_TIMEOUT);
        }
        Ok(())
    }

    /// Ends all of the node's faults and marks its process to be restarted if necessary. A process that hit a disk
    /// error is restarted after a simulated power loss.
    ///
    /// # Errors
    ///
    /// Fails if the disk cannot be restored, or if the process kept running after a failed fsync (invariant D5).
    pub fn heal(&self, seed: u64) -> Result<()> {
        self.resume();
        self.free_disk_space()?;
        self.disk.shift_clock(0)?;
        let has_injected_error = self.disk.clear_faults()? > 0;
        if let Some(ExpectedExit::DiskError { is_fsync }) = self.current_expected_exit() {
            if has_injected_error {
                let has_exited = !is_fsync || self.wait_for_expected_exit();
                self.simulate_power_loss(PowerLossMode::Drop, seed)?;
                anyhow::ensure!(has_exited, "the process kept running after a failed fsync");
            } else {
                self.state.lock().expected_exit = None;
            }
        }
        self.state.lock().should_run = true;
        Ok(())
    }

    fn current_expected_exit(&self) -> Option<ExpectedExit> {
        self.state.lock().expected_exit
    }

    /// Waits until [`NodeProcess::poll`] has observed the expected exit. Returns `false` on timeout.
    fn wait_for_expected_exit(&self) -> bool {
        let deadline = Instant::now() + DISK_FAULT_EXIT_TIMEOUT;
        while self.current_expected_exit().is_some() {
            if Instant::now() > deadline {
                return false;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        true
    }

    /// Sends SIGTERM at the end of the suite and waits for the process to exit.
    ///
    /// # Errors
    ///
    /// Fails if the process does not exit in time, or exits with a nonzero status.
    pub fn shut_down(&self) -> Result<()> {
        let mut state = self.state.lock();
        state.should_run = false;
        send_signal(&state, Signal::TERM);
        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        while let Some(child) = &mut state.child {
            if let Some(status) = child.try_wait()? {
                state.child = None;
                anyhow::ensure!(
                    status.success(),
                    "{} exited with {status} on SIGTERM: {}",
                    self.name,
                    self.read_log_tail()
                );
            } else if Instant::now() > deadline {
                anyhow::bail!("{} did not exit on SIGTERM", self.name);
            } else {
                std::thread::sleep(Duration::from_millis(10));
            }
        }
        Ok(())
    }

    /// Returns whether `status` is an acceptable exit status for a process that was sent SIGTERM.
    fn is_clean_shutdown(&self, status: ExitStatus) -> bool {
        // If SIGTERM arrives before the `nsenter` or `setpriv` wrapper has executed the server, the signal kills the
        // wrapper.
        let is_wrapper = status.signal() == Some(Signal::TERM.as_raw());
        status.success() || is_wrapper || self.read_log_tail().contains(EARLY_SIGTERM_MESSAGE)
    }

    /// Returns the size of the node's log file. The size is used as the random seed for a simulated power loss, because
    /// it normally differs each time.
    fn log_file_size(&self) -> u64 {
        std::fs::metadata(&self.log).map_or(0, |file| file.len())
    }

    /// Returns whether this node's log file reports a blocked entry: a Raft entry that the node stopped applying
    /// because it appears to crash the process. This should never happen, because no statement in the workload causes a
    /// crash.
    pub fn has_blocked_entry(&self) -> bool {
        let log = std::fs::read(&self.log).unwrap_or_default();
        String::from_utf8_lossy(&log).contains("entry is blocked because applying it crashes the process")
    }

    /// Returns the last lines of the node's log.
    pub fn read_log_tail(&self) -> String {
        let bytes = std::fs::read(&self.log).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes[bytes.len().saturating_sub(LOG_TAIL_BYTES)..]).into_owned();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(3)..].join(" | ")
    }

    /// Returns an alarm that the node has ever logged, e.g. that a page has failed its checksum.
    pub fn find_alarm(&self) -> Option<&'static str> {
        let bytes = std::fs::read(&self.log).unwrap_or_default();
        launcher::find_alarm(&String::from_utf8_lossy(&bytes))
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // Kill the process before its disk is dropped.
        _ = self.kill();
    }
}

fn send_signal(state: &State, signal: Signal) -> bool {
    state
        .child
        .as_ref()
        .is_some_and(|child| child.send_signal(signal).is_ok())
}

/// Returns whether the process exited with status 1, as opposed to being killed by a signal or panicking.
fn is_error_exit(status: ExitStatus) -> bool {
    status.code() == Some(1)
}
