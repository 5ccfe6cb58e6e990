//! The process between the supervisor and the application. It ends with the last process of the application.
//!
//! ```text
//!  supervisor ──orders──► guard ──starts──► application ──► its processes
//!      ▲   ◄──listener────  │                   │ system calls
//!      └────────────────────┼───────────────────┘
//! ```
//!
//! If the supervisor dies alone, the kernel would answer the calls that are held with an error, which SQLite reports as a
//! failed commit, though the cluster may have it. So the guard has a copy of the listener, ends all processes of the
//! application first, and closes the listener last.

use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};
use std::sync::mpsc;
use std::time::Duration;

use rustix::io::{FdFlags, fcntl_setfd};
use rustix::process::{Pid, Resource, Rlimit, Signal, WaitOptions, kill_process, prlimit, set_child_subreaper, wait};
use tokio::signal::unix::{SignalKind, signal};

use crate::cluster::tell;
use crate::kernel::{Listener, inherited, install_filter, receive_descriptor, send_descriptor};

/// First word of the guard's command line.
pub const GUARD_WORD: &str = "--guard";

/// Pause between two looks at the processes that are being ended.
const PAUSE: Duration = Duration::from_millis(2);

/// An order of the supervisor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Order {
    /// Start the application.
    Start = b'b',
    /// Ask the application to end.
    Terminate = b't',
    /// Stop all its processes.
    Stop = b's',
    /// Let them go on.
    Continue = b'c',
    /// End all its processes.
    Kill = b'k',
    /// Send SIGHUP to the application, which usually means to read its configuration again.
    Hangup = b'h',
    /// Send SIGUSR1 to the application.
    User1 = b'1',
    /// Send SIGUSR2 to the application.
    User2 = b'2',
}

impl Order {
    /// Returns the signal that the application's first process gets for this byte; `None` if the order concerns all processes.
    fn signal(order: u8) -> Option<Signal> {
        let orders = [
            (Order::Terminate, Signal::TERM),
            (Order::Hangup, Signal::HUP),
            (Order::User1, Signal::USR1),
            (Order::User2, Signal::USR2),
        ];
        let found = orders.into_iter().find(|(known, _)| *known as u8 == order);
        found.map(|(_, signal)| signal)
    }
}

/// The supervisor's end.
pub struct Guard {
    socket: UnixStream,
}

impl Guard {
    /// Starts the guard, which waits for [`Order::Start`] before it runs `command`. `lock` stays open as long as the guard.
    ///
    /// # Errors
    ///
    /// The kernel cannot report system calls; the text says why.
    pub fn start(command: &[String], lock: &impl AsFd, file_limit: Rlimit) -> io::Result<(Guard, Listener)> {
        let (socket, other) = UnixStream::pair()?;
        fcntl_setfd(&other, FdFlags::empty())?;
        fcntl_setfd(lock, FdFlags::empty())?;
        let started = Command::new("/proc/self/exe")
            .args(["run", GUARD_WORD, &other.as_raw_fd().to_string(), "--"])
            .args(command)
            .spawn();
        fcntl_setfd(lock, FdFlags::CLOEXEC)?;
        let guard = i32::try_from(started?.id()).ok().and_then(Pid::from_raw);
        prlimit(guard, Resource::Nofile, file_limit)?;
        drop(other);
        let mut errno = [0; 4];
        (&socket).read_exact(&mut errno)?;
        match i32::from_le_bytes(errno) {
            0 => Ok((
                Guard {
                    socket: socket.try_clone()?,
                },
                Listener::new(receive_descriptor(&socket)?),
            )),
            errno => Err(io::Error::from_raw_os_error(errno)),
        }
    }

    /// Sends an order. A guard that has ended needs none.
    pub fn order(&self, order: Order) {
        let _ = (&self.socket).write_all(&[order as u8]);
    }

    /// Waits until all processes of the application have ended; returns the status of the first one.
    ///
    /// # Errors
    ///
    /// The guard was killed, or the application could not be started.
    pub fn wait(&self) -> io::Result<ExitStatus> {
        let mut status = [0; 4];
        (&self.socket).read_exact(&mut status)?;
        Ok(ExitStatus::from_raw(i32::from_le_bytes(status)))
    }

    /// Returns a second handle.
    ///
    /// # Errors
    ///
    /// The system has no descriptors left.
    pub fn try_clone(&self) -> io::Result<Guard> {
        Ok(Guard {
            socket: self.socket.try_clone()?,
        })
    }
}

/// Runs the guard: `descriptor` is its end of the socket, `command` the application's command line.
///
/// # Errors
///
/// A system call fails, or the supervisor has died before the start.
pub fn main(descriptor: &str, command: &[String]) -> io::Result<()> {
    let socket = inherited(descriptor.parse().map_err(io::Error::other)?)?;
    fcntl_setfd(&socket, FdFlags::CLOEXEC)?;
    let socket = UnixStream::from(socket);
    set_child_subreaper(Some(rustix::process::getpid()))?;
    // A signal from the terminal reaches the application too, which decides what it means.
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
    let starter = match Starter::new(command) {
        Ok(starter) => starter,
        Err(error) => {
            let errno = error.raw_os_error().unwrap_or(libc::EINVAL);
            return (&socket).write_all(&errno.to_le_bytes());
        }
    };
    (&socket).write_all(&0_i32.to_le_bytes())?;
    send_descriptor(&socket, starter.listener.as_fd())?;
    let mut order = [0];
    (&socket).read_exact(&mut order)?;
    let child = match starter.start() {
        Ok(child) => child,
        Err(error) => {
            tell(&format!(
                "start {}: {error}",
                command.first().map_or("", String::as_str)
            ));
            // As a shell reports it.
            return (&socket).write_all(&(127_i32 << 8).to_le_bytes());
        }
    };
    let reports = socket.try_clone()?;
    std::thread::spawn(move || {
        let status = wait_for(child);
        end_all();
        let _ = (&reports).write_all(&status.to_le_bytes());
    });
    while (&socket).read_exact(&mut order).is_ok() {
        match (Order::signal(order[0]), order[0]) {
            (Some(signal), _) => {
                let _ = kill_process(child, signal);
            }
            (None, order) if order == Order::Stop as u8 => signal_all(Signal::STOP),
            (None, order) if order == Order::Continue as u8 => signal_all(Signal::CONT),
            _ => signal_all(Signal::KILL),
        }
    }
    // The supervisor has ended. The listener closes with this process.
    end_all();
    Ok(())
}

/// A thread whose system calls are reported, and those of its children. The rest of the guard has no filter.
struct Starter {
    listener: OwnedFd,
    start: mpsc::Sender<()>,
    started: mpsc::Receiver<io::Result<Pid>>,
}

impl Starter {
    fn new(command: &[String]) -> io::Result<Starter> {
        let (give_listener, listener) = mpsc::channel();
        let (start, wait_for_start) = mpsc::channel();
        let (give_child, started) = mpsc::channel();
        let command = command.to_vec();
        std::thread::spawn(move || {
            let _ = give_listener.send(install_filter());
            if wait_for_start.recv().is_err() {
                return;
            }
            let _ = give_child.send(spawn(&command));
            // The kernel closes the listener's other end with the last thread that has the filter.
            loop {
                std::thread::park();
            }
        });
        let listener = listener.recv().map_err(io::Error::other)??;
        Ok(Starter {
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

fn spawn(command: &[String]) -> io::Result<Pid> {
    let (program, arguments) = command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let child = Command::new(program).args(arguments).spawn()?;
    let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
    pid.ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// Waits for the end of `child`; returns its status. Also buries processes that it has left behind.
fn wait_for(child: Pid) -> i32 {
    loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid == child => return status.as_raw(),
            Err(rustix::io::Errno::CHILD) => return Signal::KILL.as_raw(),
            _ => {}
        }
    }
}

/// Ends all processes below this one, and waits until they are gone.
fn end_all() {
    loop {
        signal_all(Signal::KILL);
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        if descendants().is_empty() {
            return;
        }
        std::thread::sleep(PAUSE);
    }
}

fn signal_all(signal: Signal) {
    // Twice: a process may have been started meanwhile.
    for _ in 0..2 {
        for process in descendants() {
            let _ = kill_process(process, signal);
        }
    }
}

/// Finds the children of this process, their children, and so on.
fn descendants() -> Vec<Pid> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let parents: Vec<(i32, i32)> = entries
        .filter_map(|entry| {
            let process: i32 = entry.file_name().to_str()?.parse().ok()?;
            let text = std::fs::read_to_string(entry.path().join("stat")).ok()?;
            // The name, in brackets, may contain anything.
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
