//! Runs nodes as `quorlited` processes, each with its own directory and ports. A process is killed when its handle is
//! dropped.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;
use tempfile::TempDir;

use crate::ports::free_port;
use crate::wire;

/// The timeout for every wait. It is longer than any startup or election should take, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A server process.
pub struct NodeProcess {
    /// The node ID.
    pub id: String,
    /// The `host:port` address of the node's HTTP API.
    pub http: String,
    /// The `host:port` address on which the node accepts connections from other nodes.
    pub raft: String,
    process: Child,
}

/// A cluster of server processes.
pub struct ProcessCluster {
    nodes: Vec<NodeProcess>,
    // Declared after `nodes`, so that the directory is deleted after the processes are killed.
    root: TempDir,
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // Ignore errors: the process may already have exited.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl NodeProcess {
    fn start(root: &Path, id: &str, [http, raft]: [String; 2], flags: &[String]) -> Result<Self> {
        let home = root.join(id);
        std::fs::create_dir(&home)?;
        let process = Command::new(env!("CARGO_BIN_EXE_quorlited"))
            .args(["-node-id", id, "-http-addr", &http, "-raft-addr", &raft])
            .args(flags)
            .arg(home.join("data"))
            .stdin(Stdio::null())
            .stdout(File::create(home.join("stdout"))?)
            .stderr(File::create(home.join("stderr"))?)
            .spawn()
            .context("start quorlited")?;
        Ok(Self {
            id: id.to_owned(),
            http,
            raft,
            process,
        })
    }

    fn wait_ready(&mut self, root: &Path) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if wire::get(&self.http, "/readyz").is_ok_and(|response| response.status == 200) {
                return Ok(());
            }
            let stderr = || std::fs::read_to_string(root.join(&self.id).join("stderr")).unwrap_or_default();
            if let Some(status) = self.process.try_wait()? {
                bail!("{} exited with {status}: {}", self.id, stderr());
            }
            ensure!(Instant::now() < deadline, "{} is not ready: {}", self.id, stderr());
            thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// Returns the part of the node's `/status` response that `key` selects, e.g. `store.raft.state`.
    pub fn fetch_status(&self, key: &str) -> Result<Value> {
        let response = wire::get(&self.http, &format!("/status?key={key}"))?;
        serde_json::from_slice(&response.body).with_context(|| format!("{key} of /status"))
    }

    fn is_leader(&self) -> Result<bool> {
        Ok(self.fetch_status("store.raft.state")? == "Leader")
    }
}

impl ProcessCluster {
    /// Starts `size` nodes with `flags` and waits until all are ready. If a node exits or does not become ready in
    /// time, the error includes that node's log.
    pub fn start(size: usize, flags: &[String]) -> Result<Self> {
        let root = tempfile::tempdir()?;
        let ports: Vec<u16> = (0..2 * size).map(|_| free_port()).collect();
        let addrs: Vec<[String; 2]> = ports
            .chunks(2)
            .map(|pair| [loopback_address(pair[0]), loopback_address(pair[1])])
            .collect();
        let mut flags = flags.to_vec();
        if size > 1 {
            let join = addrs
                .iter()
                .map(|[_, raft]| raft.as_str())
                .collect::<Vec<_>>()
                .join(",");
            flags.extend([
                "-bootstrap-expect".to_owned(),
                size.to_string(),
                "-join".to_owned(),
                join,
            ]);
        }
        let mut cluster = Self {
            nodes: Vec::new(),
            root,
        };
        for (at, pair) in addrs.into_iter().enumerate() {
            let node = NodeProcess::start(cluster.root.path(), &format!("n{}", at + 1), pair, &flags)?;
            cluster.nodes.push(node);
        }
        for node in &mut cluster.nodes {
            node.wait_ready(cluster.root.path())?;
        }
        Ok(cluster)
    }

    /// Waits for a node to report that it is the leader.
    pub fn wait_for_leader(&self) -> Result<&NodeProcess> {
        wait_for("leader", || {
            let leader = self.nodes.iter().find(|node| node.is_leader().unwrap_or(false));
            Ok(leader)
        })
    }

    /// Waits until the first follower and the leader agree on who the leader is, and returns that follower. In a
    /// single-node cluster, returns the leader.
    pub fn wait_for_follower(&self) -> Result<&NodeProcess> {
        wait_for("follower of the leader", || {
            let leader = self.wait_for_leader()?;
            let follower = self.nodes.iter().find(|node| node.id != leader.id).unwrap_or(leader);
            let knows_leader = |node: &NodeProcess| {
                Ok::<_, anyhow::Error>(node.fetch_status("store.leader.node_id")? == leader.id.as_str())
            };
            Ok((knows_leader(leader)? && knows_leader(follower)?).then_some(follower))
        })
    }

    /// Kills every node except the one selected by `choose`, and waits until the survivor reports that it has no
    /// leader.
    pub fn kill_all_nodes_except(&mut self, choose: impl Fn(&Self) -> Result<&NodeProcess>) -> Result<()> {
        let survivor = choose(self)?.id.clone();
        self.nodes.retain(|node| node.id == survivor);
        let survivor = &self.nodes[0];
        wait_for("survivor without a leader", || {
            let response = wire::get(&survivor.http, "/leader")?;
            Ok((response.status == 503).then_some(()))
        })
    }

    /// Returns all nodes, ordered by ID.
    pub fn nodes(&self) -> &[NodeProcess] {
        &self.nodes
    }

    /// Waits until `node` reaches the leader's current applied index.
    pub fn wait_applied(&self, node: &NodeProcess) -> Result<()> {
        let wanted = fetch_applied_index(self.wait_for_leader()?)?;
        wait_for("applied index", || {
            Ok((fetch_applied_index(node)? >= wanted).then_some(()))
        })
    }
}

fn fetch_applied_index(node: &NodeProcess) -> Result<u64> {
    node.fetch_status("store.raft.applied_index")?
        .as_u64()
        .context("applied index is not a number")
}

/// Calls `poll` until it returns a value or the timeout expires.
fn wait_for<T>(what: &str, mut poll: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = poll()? {
            return Ok(found);
        }
        ensure!(Instant::now() < deadline, "no {what} within {TIMEOUT:?}");
        thread::park_timeout(POLL_INTERVAL);
    }
}

fn loopback_address(port: u16) -> String {
    format!("127.0.0.1:{port}")
}
