//! Bootstraps a cluster of server processes, and finds its leader and its followers.

use anyhow::{Context as _, Result};
use http_wire::Request;
use test_wait::poll_until;

use crate::node::Node;
use crate::ports::Addresses;

/// A cluster of server processes, whose node IDs are `n1`, `n2` and so on.
pub struct ProcessCluster {
    nodes: Vec<Node>,
}

impl ProcessCluster {
    /// Starts `size` nodes with `flags` and waits until all are ready. If a node exits or does not become ready in
    /// time, the error includes that node's log.
    pub fn start(size: usize, flags: &[String]) -> Result<Self> {
        let addresses: Vec<Addresses> = (0..size).map(|_| Addresses::free()).collect();
        let join = Vec::from_iter(addresses.iter().map(|node| node.raft.as_str())).join(",");
        let expected = size.to_string();
        let mut cluster = Self { nodes: Vec::new() };
        for (at, addresses) in addresses.into_iter().enumerate() {
            let id = format!("n{}", at + 1);
            let mut args = vec!["-node-id", &id];
            args.extend(flags.iter().map(String::as_str));
            if size > 1 {
                args.extend(["-bootstrap-expect", &expected, "-join", &join]);
            }
            cluster.nodes.push(Node::spawn(addresses, &args)?);
        }
        for node in &mut cluster.nodes {
            node.wait_ready()?;
        }
        Ok(cluster)
    }

    /// Waits for a node to report that it is the leader.
    pub fn wait_for_leader(&self) -> Result<&Node> {
        wait_for("a leader", || {
            let leader = self.nodes.iter().find(|node| is_leader(node));
            Ok(leader)
        })
    }

    /// Waits until the first follower and the leader agree on who the leader is, and returns that follower. In a
    /// single-node cluster, returns the leader.
    pub fn wait_for_follower(&self) -> Result<&Node> {
        wait_for("a follower of the leader", || {
            let leader = self.wait_for_leader()?;
            let follower = self
                .nodes
                .iter()
                .find(|node| node.id() != leader.id())
                .unwrap_or(leader);
            let knows_leader =
                |node: &Node| Ok::<_, anyhow::Error>(node.fetch_status("store.leader.node_id")? == leader.id());
            Ok((knows_leader(leader)? && knows_leader(follower)?).then_some(follower))
        })
    }

    /// Kills every node except the one selected by `choose`, and waits until the survivor reports that it has no
    /// leader.
    pub fn kill_all_nodes_except(&mut self, choose: impl Fn(&Self) -> Result<&Node>) -> Result<()> {
        let survivor = choose(self)?.id();
        self.nodes.retain(|node| node.id() == survivor);
        let survivor = &self.nodes[0];
        wait_for("the survivor to lose its leader", || {
            let response = Request::get("/leader").send(&survivor.http_address())?;
            Ok((response.status == 503).then_some(()))
        })
    }

    /// Returns all nodes, ordered by ID.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// Waits until `node` reaches the leader's current applied index.
    pub fn wait_applied(&self, node: &Node) -> Result<()> {
        let wanted = fetch_applied_index(self.wait_for_leader()?)?;
        wait_for("the applied index", || {
            Ok((fetch_applied_index(node)? >= wanted).then_some(()))
        })
    }
}

fn is_leader(node: &Node) -> bool {
    node.fetch_status("store.raft.state")
        .is_ok_and(|state| state == "Leader")
}

fn fetch_applied_index(node: &Node) -> Result<u64> {
    node.fetch_status("store.raft.applied_index")?
        .as_u64()
        .context("applied index is not a number")
}

/// Calls `poll` until it returns a value or the timeout expires.
fn wait_for<T>(what: &str, mut poll: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    poll_until(what, || poll().transpose())?
}
