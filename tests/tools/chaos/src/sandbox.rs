//! Re-executes the suite in its own network, mount and PID namespaces.
//!
//! The outer process starts the inner process with unshare(1), and keeps a pipe to its standard input open. When either
//! process exits for any reason, the kernel kills all processes in the namespaces and removes their links, routes and
//! mounts. Only files need to be cleaned up.

use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context as _, Result};

use crate::shell;

/// Environment variable that passes the sandbox type to the inner process.
const SANDBOX_VARIABLE: &str = "QUORLITE_CHAOS_SANDBOX";

const UNSHARE_FLAGS: &[&str] = &["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

/// The directory in which ip(8) mounts named network namespaces. The suite mounts a private tmpfs there, so other
/// programs cannot see its namespaces.
pub const NETNS_DIR: &str = "/run/netns";

/// How the suite is isolated from the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sandbox {
    /// Running as root, with namespaces and loop devices.
    Root,
    /// Running in a user namespace, with in-memory file systems.
    User,
    /// The machine does not allow namespaces.
    Unavailable,
}

impl Sandbox {
    /// Returns the sandbox of the inner process, or `None` in the outer process.
    pub fn current() -> Option<Sandbox> {
        match std::env::var(SANDBOX_VARIABLE).ok()?.as_str() {
            "root" => Some(Sandbox::Root),
            "user" => Some(Sandbox::User),
            _ => Some(Sandbox::Unavailable),
        }
    }

    /// Returns whether the suite has its own network namespace, in which it can create links and routes.
    pub fn has_network(self) -> bool {
        self != Sandbox::Unavailable
    }
}

/// Re-executes this program in a sandbox, waits for the inner process, and returns its exit code.
pub fn run_in_sandbox() -> Result<ExitCode> {
    let program = std::env::current_exe().context("could not find the current executable")?;
    let (sandbox, args) = detect_sandbox();
    let mut command = match args.split_first() {
        Some((first, rest)) => {
            let mut command = Command::new(first);
            command.args(rest).arg(&program);
            command
        }
        None => Command::new(&program),
    };
    command.args(std::env::args_os().skip(1)).env(SANDBOX_VARIABLE, sandbox);
    // The inner process exits when the pipe to its standard input closes, so keep the pipe open while waiting.
    let mut child = command
        .stdin(Stdio::piped())
        .spawn()
        .context("could not start the sandboxed suite")?;
    let pipe = child.stdin.take();
    let status = child.wait().context("could not wait for the sandboxed suite")?;
    drop(pipe);
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Ok(ExitCode::from(code.unwrap_or(2)))
}

/// Returns the name and command prefix of the most capable sandbox that this machine allows.
fn detect_sandbox() -> (&'static str, Vec<&'static str>) {
    let as_root = [&["unshare"], UNSHARE_FLAGS].concat();
    let as_user = [&["unshare", "--user", "--map-root-user"], UNSHARE_FLAGS].concat();
    let works = |args: &[&'static str]| {
        let probe = "mount -t tmpfs suite /mnt && ip link set lo up && ip rule add prio 9 from 10.9.9.9 blackhole";
        shell::succeeds(&[args, &["sh", "-c", probe]].concat())
    };
    if rustix::process::geteuid().is_root() && works(&as_root) {
        ("root", as_root)
    } else if works(&as_user) {
        ("user", as_user)
    } else {
        ("open", Vec::new())
    }
}

/// Mounts a private directory for named network namespaces, and brings up the loopback interface.
pub fn prepare_namespaces() -> Result<()> {
    if !std::path::Path::new(NETNS_DIR).is_dir() {
        // An unprivileged user cannot create directories in /run, but can mount a tmpfs over it.
        if std::fs::create_dir_all(NETNS_DIR).is_err() {
            shell::run(&["mount", "-t", "tmpfs", "suite", "/run"])?;
            std::fs::create_dir_all(NETNS_DIR).context("could not create the directory for network namespaces")?;
        }
    }
    shell::run(&["mount", "-t", "tmpfs", "suite", NETNS_DIR])?;
    shell::run(&["ip", "link", "set", "lo", "up"])?;
    Ok(())
}
