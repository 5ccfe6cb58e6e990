//! Runs a second process on a copy of a node's data directory, at a different address, while the node keeps running.
//!
//! The cluster rejects the second process while the original node is reachable. If the original node is down, the
//! second process replaces it in the cluster, and the original node rejoins after the copy is removed. Two processes
//! must never acknowledge entries under the same identity, or the checkers will report lost writes.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use launcher::ServerProcess;
use parking_lot::Mutex;

use crate::shell;

/// A copy of one node's data directory, and the process that runs on it.
pub struct NodeCopy {
    dir: PathBuf,
    args: Vec<String>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Whether the copied directory exists. This does not imply that a process is running on it.
    exists: bool,
    child: Option<ServerProcess>,
}

impl NodeCopy {
    /// Prepares a copy at `dir`, but does not create the directory yet. `args` is the command line of the process that
    /// will run on the copy, and ends with `dir`.
    pub fn new(dir: PathBuf, args: Vec<String>) -> NodeCopy {
        NodeCopy {
            dir,
            args,
            state: Mutex::default(),
        }
    }

    /// Returns whether the copy of the data directory currently exists.
    pub fn exists(&self) -> bool {
        self.state.lock().exists
    }

    /// Copies the data directory `data`. No process may be using that directory.
    pub fn create(&self, data: &Path) -> Result<()> {
        self.remove()?;
        shell::run(&["cp", "-r", &data.to_string_lossy(), &self.dir.to_string_lossy()])?;
        self.state.lock().exists = true;
        Ok(())
    }

    /// Starts a process on the copy. The process is allowed to exit at any time.
    pub fn start(&self) -> Result<()> {
        let (program, rest) = self
            .args
            .split_first()
            .context("the command line for the copied node is empty")?;
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.dir.with_extension("copy.log"))?;
        let mut command = Command::new(program);
        command.args(rest);
        let child =
            ServerProcess::spawn(command, log).context("could not start a node on the copied data directory")?;
        self.state.lock().child = Some(child);
        Ok(())
    }

    /// Kills the process and deletes the copy.
    pub fn remove(&self) -> Result<()> {
        let mut state = self.state.lock();
        if let Some(mut child) = state.child.take() {
            child
                .kill()
                .context("could not kill the node on the copied data directory")?;
        }
        if std::mem::take(&mut state.exists) {
            std::fs::remove_dir_all(&self.dir).context("could not delete the copied data directory")?;
        }
        Ok(())
    }
}

impl Drop for NodeCopy {
    fn drop(&mut self) {
        // If the suite runs without a PID namespace, nothing else would kill the process.
        _ = self.remove();
    }
}
