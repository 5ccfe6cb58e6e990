//! Restarts a node whenever it exits, for tests of rolling restarts and upgrades.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::node::Node;

/// A node that is restarted whenever it exits, as under a service manager.
pub struct SupervisedNode {
    /// HTTP port on 127.0.0.1.
    pub port: u16,
    raft_address: String,
    pid: Arc<AtomicU32>,
    should_stop: Arc<AtomicBool>,
    supervisor: Option<JoinHandle<()>>,
    _node_dir: TempDir,
}

impl SupervisedNode {
    /// Starts a three-node cluster with extra flags. Each node's PID is written to a file in `dir` that is named after
    /// the node's inter-node address.
    ///
    /// To simulate an upgrade, write a number N to the file `releases-ahead` in `dir`. Each node that starts afterward
    /// behaves as if it were N versions newer.
    pub fn start_cluster(dir: &Path, flags: &[&str]) -> Vec<SupervisedNode> {
        let mut nodes = vec![SupervisedNode::start(dir, flags)];
        for _ in 0..2 {
            let join = nodes[0].raft_address.clone();
            nodes.push(SupervisedNode::start(dir, &[&["-join", join.as_str()], flags].concat()));
        }
        nodes
    }

    /// Kills the node's process. The supervisor thread then starts a new process.
    pub fn restart(&self) {
        let pid = Pid::from_raw(self.pid.load(Ordering::SeqCst).cast_signed()).unwrap();
        // The process may already have exited.
        let _ = kill_process(pid, Signal::KILL);
    }

    fn start(dir: &Path, flags: &[&str]) -> SupervisedNode {
        let Node {
            mut process,
            port,
            raft_address,
            dir: node_dir,
            ..
        } = Node::start_with(flags);
        let file = dir.join(&raft_address);
        let release = dir.join("releases-ahead");
        std::fs::write(&file, process.id().to_string()).unwrap();
        let pid = Arc::new(AtomicU32::new(process.id()));
        let should_stop = Arc::new(AtomicBool::new(false));
        let shared = (Arc::clone(&pid), Arc::clone(&should_stop));
        let supervisor = std::thread::spawn(move || {
            while !shared.1.load(Ordering::SeqCst) {
                if process.try_wait().unwrap().is_none() {
                    std::thread::sleep(Duration::from_millis(10));
                    continue;
                }
                let ahead = std::fs::read_to_string(&release).unwrap_or_default();
                process.set_env("QUORLITE_TEST_RELEASES_AHEAD", &ahead);
                process.restart().unwrap();
                std::fs::write(&file, process.id().to_string()).unwrap();
                shared.0.store(process.id(), Ordering::SeqCst);
            }
        });
        SupervisedNode {
            port,
            raft_address,
            pid,
            should_stop,
            supervisor: Some(supervisor),
            _node_dir: node_dir,
        }
    }
}

impl Drop for SupervisedNode {
    fn drop(&mut self) {
        self.should_stop.store(true, Ordering::SeqCst);
        self.supervisor.take().map(JoinHandle::join);
    }
}
