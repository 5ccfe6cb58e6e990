//! Starts clusters, usually of three nodes.

use launcher::{Addresses, TestServer};
use test_wait::Wait;
use tokio_rustls::TlsConnector;

use super::server::temp_data_dir;

/// Flags for a node whose join the test expects to be rejected. A single attempt is not enough, because it may time out
/// before the rejection arrives.
pub const QUICK_JOIN_FLAGS: [&str; 2] = ["-join-attempts=5", "-join-interval=10ms"];

#[derive(Default)]
pub struct TestCluster {
    temp_dirs: Vec<tempfile::TempDir>,
    tls: Option<TlsConnector>,
    pub nodes: Vec<TestServer>,
}

impl TestCluster {
    /// Starts one node as a new cluster, and joins two more to it. The first node remains the leader.
    pub async fn form() -> Self {
        Self::form_with(&[]).await
    }

    /// Like [`Self::form`], but passes the extra arguments `args` to every node.
    pub async fn form_with(args: &[&str]) -> Self {
        Self::form_with_tls(None, args).await
    }

    /// Like [`Self::form_with`], but if `tls` is `Some`, the test sends its HTTP requests to the nodes over TLS with
    /// that connector.
    pub async fn form_with_tls(tls: Option<TlsConnector>, args: &[&str]) -> Self {
        let mut cluster = Self { tls, ..Self::default() };
        for name in ["n1", "n2", "n3"] {
            let node = match cluster.nodes.first() {
                None => cluster.spawn_node(name, args),
                Some(first) => {
                    let raft = first.raft.clone();
                    cluster.spawn_node(name, &[args, &["-join", &raft]].concat())
                }
            };
            node.wait_ready().await;
            cluster.nodes.push(node);
        }
        cluster.nodes[0]
            .wait_for("/status?key=store.nodes", |response| {
                let nodes = response.json();
                nodes
                    .as_array()
                    .is_some_and(|nodes| nodes.len() == 3 && nodes.iter().all(|node| node.get("catching_up").is_none()))
            })
            .await;
        // The leader lists a node as a voter as soon as it begins to promote it. If the leader stopped at that point, the
        // other nodes could not commit without it.
        for node in &cluster.nodes {
            node.wait_for("/status?key=store.raft", |response| {
                let raft = response.json();
                let membership = raft["latest_configuration"].as_str().unwrap_or_default();
                membership.matches("Suffrage:Voter").count() == 3 && raft["commit_index"] == raft["last_log_index"]
            })
            .await;
        }
        cluster
    }

    /// Starts a node in a new directory, without waiting for it or adding it to [`Self::nodes`].
    pub fn spawn_node(&mut self, name: &str, args: &[&str]) -> TestServer {
        let (temp_dir, dir) = temp_data_dir();
        self.temp_dirs.push(temp_dir);
        TestServer::spawn(&dir, &Addresses::free(), &[&["-node-id", name], args].concat()).with_tls(self.tls.clone())
    }

    /// Waits until all nodes report the same leader, and returns its position in [`Self::nodes`].
    pub async fn wait_for_leader(&self) -> usize {
        let wait = Wait::start();
        loop {
            let mut leaders = Vec::new();
            for node in &self.nodes {
                leaders.push(node.get("/status?key=store.leader.addr").await.json());
            }
            let is_leader = |node: &TestServer| leaders.iter().all(|leader| *leader == node.raft);
            if let Some(position) = self.nodes.iter().position(is_leader) {
                return position;
            }
            wait.pause(format!("one leader instead of {leaders:?}")).await;
        }
    }

    /// Returns the data directory of the node at `position` in the order of creation, counting from 0.
    pub fn dir(&self, position: usize) -> std::path::PathBuf {
        self.temp_dirs[position].path().join("data")
    }
}
