//! Kills a server when the test process exits without running its destructors, e.g. after SIGKILL.
//!
//! A shell reads from a pipe whose other end only the test process has. The kernel closes that end when the process
//! exits. `PR_SET_PDEATHSIG` is no alternative: it exists only on Linux, and fires when the spawning *thread* exits.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

/// Kills a process if this process exits first. Drop it when that process is reaped, because its ID can be reused.
pub(crate) struct Watcher(Child);

impl Watcher {
    pub(crate) fn start(process: &Child) -> io::Result<Self> {
        Command::new("/bin/sh")
            .args(["-c", r#"read -r _; kill -KILL "$0""#, &process.id().to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // The watcher must survive a signal to the test's process group, such as Ctrl-C.
            .process_group(0)
            .spawn()
            .map(Self)
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
