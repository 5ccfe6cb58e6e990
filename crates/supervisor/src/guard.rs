//! The guard is a process between the supervisor (the main `quorlite run` process) and the application. It kills the
//! application if the supervisor exits.
//!
//! ```text
//!  supervisor ──commands──► guard ──starts──► application ──► child processes
//!      ▲   ◄──listener──────  │                   │ system calls
//!      └──────────────────────┼───────────────────┘
//! ```
//!
//! The seccomp listener is the file descriptor on which the supervisor receives the application's intercepted system
//! calls. Without the guard, a crash of the supervisor would close the listener, and the kernel would fail all blocked
//! system calls. SQLite would then report that a commit failed, although the cluster may have stored it. The guard
//! therefore keeps a duplicate of the listener, and closes it only after it has killed all of the application's
//! processes.

use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use rustix::io::{FdFlags, fcntl_setfd};
use rustix::process::{Pid, Resource, Rlimit, Signal, WaitOptions, kill_process, prlimit, set_child_subreaper, wait};
use tokio::signal::unix::{SignalKind, signal};

use crate::cluster::log_message;
use crate::kernel::{SeccompListener, install_filter, receive_descriptor, send_descriptor, take_inherited_descriptor};

#[cfg(test)]
mod tests;

/// The internal flag that makes `quorlite run` act as the guard process.
pub const GUARD_FLAG: &str = "--guard";

/// How often to check whether killed processes have exited.
const KILL_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A command from the supervisor to the guard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum GuardCommand {
    /// Start the application.
    Start = b'b',
    /// Send SIGTERM to the application.
    Terminate = b't',
    /// Send SIGSTOP to all of the application's processes.
    Suspend = b's',
    /// Send SIGCONT to all of the application's processes.
    Resume = b'c',
    /// Send SIGKILL to all of the application's processes.
    Kill = b'k',
    /// Send SIGHUP to the application, which usually reloads its configuration.
    Hangup = b'h',
    /// Send SIGUSR1 to the application.
    User1 = b'1',
    /// Send SIGUSR2 to the application.
    User2 = b'2',
}

impl GuardCommand {
    /// Returns the signal to send to the application's main process for a command byte, or `None` if the command
    /// applies to all of the application's processes.
    fn main_process_signal(command_byte: u8) -> Option<Signal> {
        let commands = [
            (GuardCommand::Terminate, Signal::TERM),
            (GuardCommand::Hangup, Signal::HUP),
            (GuardCommand::User1, Signal::USR1),
            (GuardCommand::User2, Signal::USR2),
        ];
        let found = commands.into_iter().find(|(known, _)| *known as u8 == command_byte);
        found.map(|(_, signal)| signal)
    }
}

/// The supervisor's handle to the guard process.
pub struct Guard {
    socket: UnixStream,
}

impl Guard {
    /// Starts the guard, which waits for [`GuardCommand::Start`] before it runs `command`. The guard inherits the lock
    /// file `lock` and keeps it open, so the data directory stays locked until the guard exits. `file_limit` is the
    /// open file limit for the guard and the application.
    pub fn start(command: &[String], lock: &impl AsFd, file_limit: Rlimit) -> io::Result<(Guard, SeccompListener)> {
        let (socket, other) = UnixStream::pair()?;
        fcntl_setfd(&other, FdFlags::empty())?;
        fcntl_setfd(lock, FdFlags::empty())?;
        let started = Command::new("/proc/self/exe")
            .args(["run", GUARD_FLAG, &other.as_raw_fd().to_string(), "--"])
            .args(command)
            .spawn();
        fcntl_setfd(lock, FdFlags::CLOEXEC)?;
        let guard = i32::try_from(started?.id()).ok().and_then(Pid::from_raw);
        prlimit(guard, Resource::Nofile, file_limit)?;
        drop(other);
        let mut errno = [0; 4];
        (&socket).read_exact(&mut errno)?;
        match i32::from_le_bytes(errno) {
            0 => {
                let listener = SeccompListener::new(receive_descriptor(&socket)?);
                Ok((Guard { socket }, listener))
            }
            errno => Err(io::Error::from_raw_os_error(errno)),
        }
    }

    /// Sends `command` to the guard. Does nothing if the guard has exited.
    pub fn send(&self, command: GuardCommand) {
        let _ = (&self.socket).write_all(&[command as u8]);
    }

    /// Waits until all of the application's processes have exited, and returns the exit status of the application's
    /// main process.
    ///
    /// # Errors
    ///
    /// Fails if the guard was killed.
    pub fn wait(&self) -> io::Result<ExitStatus> {
        let mut status = [0; 4];
        (&self.socket).read_exact(&mut status)?;
        Ok(ExitStatus::from_raw(i32::from_le_bytes(status)))
    }
}

/// Whether the application must be suspended. Heartbeats begin before the application starts, so they can time out
/// while there is no process to suspend yet.
#[derive(Default)]
pub struct SuspensionState {
    is_suspended: bool,
    /// `None` until the application has been started.
    guard: Option<Arc<Guard>>,
}

impl SuspensionState {
    /// Starts the application, and suspends it immediately if a suspension is already in effect.
    pub fn start_application(&mut self, guard: Arc<Guard>) {
        guard.send(GuardCommand::Start);
        self.guard = Some(guard);
        if self.is_suspended {
            self.set_suspended(true);
        }
    }

    /// Returns whether a suspension is in effect.
    pub fn is_suspended(&self) -> bool {
        self.is_suspended
    }

    /// Suspends or resumes the application. If the application has not been started, only records the new state.
    pub fn set_suspended(&mut self, is_suspended: bool) {
        self.is_suspended = is_suspended;
        match &self.guard {
            Some(guard) if is_suspended => guard.send(GuardCommand::Suspend),
            Some(guard) => guard.send(GuardCommand::Resume),
            None => {}
        }
    }
}

/// The entry point of the guard process. `descriptor` is the file descriptor number of the guard's socket to the
/// supervisor, and `command` is the application's command line.
///
/// # Errors
///
/// Fails if a system call fails, or if the supervisor exits before the application is started.
pub fn main(descriptor: &str, command: &[String]) -> io::Result<()> {
    let socket = take_inherited_descriptor(descriptor.parse().map_err(io::Error::other)?)?;
    fcntl_setfd(&socket, FdFlags::CLOEXEC)?;
    let socket = UnixStream::from(socket);
    set_child_subreaper(Some(rustix::process::getpid()))?;
    // Catch and ignore these signals, so that they do not kill the guard. A signal from the terminal, such as Ctrl-C,
    // is also delivered to the application, which decides how to react.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let _signals = runtime.block_on(async {
        let kinds = [
            SignalKind::interrupt(),
            SignalKind::terminate(),
            SignalKind::hangup(),
            SignalKind::user_defined1(),
            SignalKind::user_defined2(),
        ];
        kinds.into_iter().map(signal).collect::<io::Result<Vec<_>>>()
    })?;
    let launcher = match Launcher::new(command) {
        Ok(launcher) => launcher,
        Err(error) => {
            let errno = error.raw_os_error().unwrap_or(libc::EINVAL);
            return (&socket).write_all(&errno.to_le_bytes());
        }
    };
    (&socket).write_all(&0_i32.to_le_bytes())?;
    send_descriptor(&socket, launcher.listener.as_fd())?;
    let mut command_byte = [0];
    (&socket).read_exact(&mut command_byte)?;
    let child = match launcher.start() {
        Ok(child) => child,
        Err(error) => {
            log_message(&format!(
                "could not start {}: {error}",
                command.first().map_or("", String::as_str)
            ));
            // Report exit code 127 ("command not found"), as a shell does. A raw wait status stores the exit code in
            // its second byte.
            return (&socket).write_all(&(127_i32 << 8).to_le_bytes());
        }
    };
    let reports = socket.try_clone()?;
    std::thread::spawn(move || {
        let status = wait_for_child(child);
        kill_descendants();
        let _ = (&reports).write_all(&status.to_le_bytes());
    });
    while (&socket).read_exact(&mut command_byte).is_ok() {
        match (GuardCommand::main_process_signal(command_byte[0]), command_byte[0]) {
            (Some(signal), _) => {
                let _ = kill_process(child, signal);
            }
            (None, command_byte) if command_byte == GuardCommand::Suspend as u8 => signal_descendants(Signal::STOP),
            (None, command_byte) if command_byte == GuardCommand::Resume as u8 => signal_descendants(Signal::CONT),
            _ => signal_descendants(Signal::KILL),
        }
    }
    // The supervisor has exited. Kill the application before returning, because the seccomp listener closes when this
    // process exits, and the application's blocked system calls would then fail.
    kill_descendants();
    Ok(())
}

/// A thread that installs the seccomp filter and starts the application, which inherits the filter. The guard's other
/// threads are not filtered.
struct Launcher {
    listener: OwnedFd,
    start: mpsc::Sender<()>,
    started: mpsc::Receiver<io::Result<Pid>>,
}

impl Launcher {
    fn new(command: &[String]) -> io::Result<Launcher> {
        let (listener_sender, listener) = mpsc::channel();
        let (start, wait_for_start) = mpsc::channel();
        let (child_sender, started) = mpsc::channel();
        let command = command.to_vec();
        std::thread::spawn(move || {
            let _ = listener_sender.send(install_filter());
            if wait_for_start.recv().is_err() {
                return;
            }
            let _ = child_sender.send(spawn_application(&command));
            // Keep this thread alive, because the kernel disconnects the listener when the last filtered thread exits.
            loop {
                std::thread::park();
            }
        });
        let listener = listener.recv().map_err(io::Error::other)??;
        Ok(Launcher {
            listener,
            start,
            started,
        })
    }

    fn start(&self) -> io::Result<Pid> {
        self.start.send(()).map_err(io::Error::other)?;
        self.started.recv().map_err(io::Error::other)?
    }
}

fn spawn_application(command: &[String]) -> io::Result<Pid> {
    let (program, arguments) = command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let child = Command::new(program).args(arguments).spawn()?;
    let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
    pid.ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// Waits for `child` to exit and returns its raw wait status. Also reaps orphaned descendants.
fn wait_for_child(child: Pid) -> i32 {
    loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid == child => return status.as_raw(),
            Err(rustix::io::Errno::CHILD) => return Signal::KILL.as_raw(),
            _ => {}
        }
    }
}

/// Kills all descendants of this process and waits until they have exited.
fn kill_descendants() {
    loop {
        signal_descendants(Signal::KILL);
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        if list_descendants().is_empty() {
            return;
        }
        std::thread::sleep(KILL_POLL_INTERVAL);
    }
}

fn signal_descendants(signal: Signal) {
    // Make two passes, because a process may fork during the first pass.
    for _ in 0..2 {
        for process in list_descendants() {
            let _ = kill_process(process, signal);
        }
    }
}

/// Returns all descendants of this process.
fn list_descendants() -> Vec<Pid> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let parents: Vec<(i32, i32)> = entries
        .filter_map(|entry| {
            let process: i32 = entry.file_name().to_str()?.parse().ok()?;
            let text = std::fs::read_to_string(entry.path().join("stat")).ok()?;
            // Parse from the last `)`, because the process name, which is in parentheses, may contain any character.
            let parent = text.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()?;
            Some((process, parent))
        })
        .collect();
    let mut found = vec![rustix::process::getpid().as_raw_nonzero().get()];
    let mut next = 0;
    while next < found.len() {
        let children = parents.iter().filter(|(_, parent)| *parent == found[next]);
        let children: Vec<i32> = children.map(|(process, _)| *process).collect();
        found.extend(children);
        next += 1;
    }
    found.into_iter().skip(1).filter_map(Pid::from_raw).collect()
}
