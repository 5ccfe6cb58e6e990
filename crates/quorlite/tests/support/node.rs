//! Helpers for tests that run the shell against a node.

use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::process::{Command, Output, Stdio};

use http_wire::Request;
use rustix::fs::OFlags;
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, openpt};
use test_wait::poll_until;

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
