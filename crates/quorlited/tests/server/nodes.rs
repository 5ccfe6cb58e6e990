//! Runs nodes as `quorlited` processes, each with its own directory and ports. A process is killed when its handle is
//! dropped.

use std::process::Command;

use anyhow::{Context as _, Result};
use http_wire::Request;
use launcher::{Addresses, ServerProcess, poll_until};
use serde_json::Value;
use tempfile::TempDir;

/// A server process.
pub struct NodeProcess {
    /// The node ID.
    pub id: String,
    /// The `host:port` address of the node's HTTP API.
    pub http: String,
    /// The `host:port` address on which the node accepts connections from other nodes.
    pub raft: String,
    process: ServerProcess,
}

/// A cluster of server processes.
pub struct ProcessCluster {
    nodes: Vec<NodeProcess>,
    // Declared after `nodes`, so that the directory is deleted after the processes are killed.
    root: TempDir,
}

impl NodeProcess {
    /// Returns the part of the node's `/status` response that `key` selects, e.g. `store.raft.state`.
    pub fn fetch_status(&self, key: &str) -> Result<Value> {
        let response = Request::get(&format!("/status?key={key}")).send(&self.http)?;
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
        let addresses: Vec<Addresses> = (0..size).map(|_| Addresses::free()).collect();
        let join = Vec::from_iter(addresses.iter().map(|node| node.raft.as_str())).join(",");
        let expected = size.to_string();
        let mut cluster = Self {
            nodes: Vec::new(),
            root,
        };
        for (at, addresses) in addresses.into_iter().enumerate() {
            let id = format!("n{}", at + 1);
            let mut args = vec!["-node-id", &id];
            args.extend(flags.iter().map(String::as_str));
            if size > 1 {
                args.extend(["-bootstrap-expect", &expected, "-join", &join]);
            }
            let command = Command::new(env!("CARGO_BIN_EXE_quorlited"));
            let dir = cluster.root.path().join(&id).join("data");
            let process = ServerProcess::start_node(command, &addresses, &args, &dir)?;
            let Addresses { http, raft } = addresses;
            cluster.nodes.push(NodeProcess {
                id,
                http,
                raft,
                process,
            });
        }
        for node in &mut cluster.nodes {
            node.process.wait_ready(&node.http)?;
        }
        Ok(cluster)
    }

    /// Waits for a node to report that it is the leader.
    pub fn wait_for_leader(&self) -> Result<&NodeProcess> {
        wait_for("a leader", || {
            let leader = self.nodes.iter().find(|node| node.is_leader().unwrap_or(false));
            Ok(leader)
        })
    }

    /// Waits until the first follower and the leader agree on who the leader is, and returns that follower. In a
    /// single-node cluster, returns the leader.
    pub fn wait_for_follower(&self) -> Result<&NodeProcess> {
        wait_for("a follower of the leader", || {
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
        wait_for("the survivor to lose its leader", || {
            let response = Request::get("/leader").send(&survivor.http)?;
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
        wait_for("the applied index", || {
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
    poll_until(what, || poll().transpose())?
}
