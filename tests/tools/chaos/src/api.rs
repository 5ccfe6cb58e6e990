//! Administrative requests to the cluster: membership, leadership, health and content hashes.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use checkers::json::{self, Envelope};
use http_wire::{Request, Response};
use protocol::request::Statement;
use serde_json::{Value, json};

use crate::http::HttpConnection;
use crate::suite::FaultSuite;
use crate::topology::NodeIndex;

/// Timeout of an administrative request.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(1500);

/// Delay between attempts when polling the cluster.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(50);

impl FaultSuite {
    /// Sends a request to a node. Returns `None` if there is no response.
    pub fn send_admin_request(&self, node: NodeIndex, method: &str, path: &str, body: &str) -> Option<Response> {
        let request = Request::new(method, path, body);
        self.create_connection(node).send(request, REQUEST_TIMEOUT).ok()
    }

    /// Creates a connection to a node, with TLS and authentication if they are enabled.
    pub fn create_connection(&self, node: NodeIndex) -> HttpConnection {
        HttpConnection::new(self.topology.http_address(node), self.security.clone())
    }

    /// Returns the cluster members that a node reports.
    fn fetch_members(&self, node: NodeIndex) -> Option<Vec<Value>> {
        let response = self.send_admin_request(node, "GET", "/nodes?ver=2&nonvoters&timeout=1s", "")?;
        let tree: Value = serde_json::from_slice(&response.body).ok()?;
        tree.get("nodes")?.as_array().cloned()
    }

    /// Returns a node that reports itself as the leader.
    pub fn find_leader(&self) -> Option<NodeIndex> {
        let is_leader = |node: &NodeIndex| {
            let state = self.send_admin_request(*node, "GET", "/status?key=store.raft.state", "");
            state.is_some_and(|state| state.status == 200 && state.body.starts_with(b"\"Leader\""))
        };
        (0..self.nodes.len())
            .filter(|node| self.nodes[*node].is_running())
            .find(is_leader)
    }

    /// Queries the nodes and returns whether the cluster is healthy: every node is ready and is a reachable voter, and
    /// there is exactly one leader.
    pub fn is_healthy(&self) -> bool {
        let is_ready = |node: NodeIndex| {
            self.send_admin_request(node, "GET", "/readyz", "")
                .is_some_and(|response| response.status == 200)
        };
        let has_flag = |member: &Value, what: &str| member.get(what) == Some(&json!(true));
        (0..self.nodes.len()).all(|node| self.nodes[node].is_running() && is_ready(node))
            && self.fetch_members(0).is_some_and(|members| {
                members.len() == self.nodes.len()
                    && members
                        .iter()
                        .all(|member| has_flag(member, "voter") && has_flag(member, "reachable"))
                    && members.iter().filter(|member| has_flag(member, "leader")).count() == 1
            })
    }

    /// Returns whether the cluster is healthy and its latest membership change is committed. A successful write proves
    /// that the change is committed. Health alone is not enough, because a voter that only the leader knows about does
    /// not count toward a quorum yet.
    pub fn probe_cluster_stability(&self) -> bool {
        self.is_healthy() && self.write_marker(Instant::now()).is_ok() && self.is_healthy()
    }

    /// Describes the state of each node for an error message.
    pub fn describe_cluster(&self) -> String {
        let describe_node = |node: NodeIndex| {
            let fetch = |path: &str| {
                let body = self.send_admin_request(node, "GET", path, "").map(|fetch| fetch.body);
                body.map_or("no response".to_owned(), |body| {
                    String::from_utf8_lossy(&body).into_owned()
                })
            };
            let raft = fetch("/status?key=store.raft");
            let ready = fetch("/readyz");
            format!(
                "{}: ready {ready:?}, nodes {}, raft {raft}",
                self.nodes[node].name,
                fetch("/nodes?ver=2&nonvoters")
            )
        };
        (0..self.nodes.len()).map(describe_node).collect::<Vec<_>>().join("\n")
    }

    /// Inserts a row that no checker examines, and returns the write's log index. The write follows every entry that is
    /// already committed, and appears in the change feed.
    pub fn write_marker(&self, deadline: Instant) -> Result<u64> {
        self.write_with_retry(
            &[Statement::new("INSERT INTO bulk(data) VALUES(zeroblob(1))")],
            deadline,
        )
    }

    /// Sends a write to the nodes in round-robin order until one accepts it or `deadline` passes, and returns the
    /// write's log index. The statements may be applied more than once, so they must be safe to repeat.
    pub fn write_with_retry(&self, statements: &[Statement], deadline: Instant) -> Result<u64> {
        let body = json::encode_request_body(statements);
        let mut last = "no response".to_owned();
        loop {
            for node in 0..self.nodes.len() {
                let Some(response) = self.send_admin_request(node, "POST", "/db/execute?timeout=1s", &body) else {
                    continue;
                };
                let envelope = Envelope::parse(&response.body);
                let index = response.headers.get("X-Quorlite-Index");
                match (envelope, index.and_then(|index| index.parse().ok())) {
                    (Some(Envelope { error: None, .. }), Some(index)) if response.status == 200 => {
                        return Ok(index);
                    }
                    _ => last = String::from_utf8_lossy(&response.body).into_owned(),
                }
            }
            anyhow::ensure!(
                Instant::now() < deadline && !self.has_failed(),
                "no node accepted the write: {last}"
            );
            std::thread::sleep(RETRY_INTERVAL);
        }
    }

    /// Returns a node's applied index and content hash.
    pub fn fetch_content_hash(&self, node: NodeIndex) -> Option<(u64, u64)> {
        let response = self.send_admin_request(node, "GET", "/quorlite/hash", "")?;
        let tree: Value = serde_json::from_slice(&response.body).ok()?;
        let hash = u64::from_str_radix(tree.get("hash")?.as_str()?, 16).ok()?;
        Some((tree.get("index")?.as_u64()?, hash))
    }

    /// Runs queries on `node` at consistency level `none`, after the node has applied log entry `index`.
    pub fn query_at_index(
        &self,
        node: NodeIndex,
        index: u64,
        statements: &[Statement],
    ) -> Result<Vec<json::ResultRows>> {
        let path = format!("/db/query?level=none&transaction&min_index={index}&timeout=10s");
        let request = Request::post(&path, json::encode_request_body(statements));
        let name = &self.nodes[node].name;
        let sent = self.create_connection(node).send(request, Duration::from_secs(30));
        let response = sent.ok().with_context(|| format!("{name} did not respond"))?;
        let describe_error = || {
            format!(
                "could not read from {name}: {}",
                String::from_utf8_lossy(&response.body)
            )
        };
        let envelope = Envelope::parse(&response.body).with_context(describe_error)?;
        anyhow::ensure!(
            envelope.error.is_none() && envelope.statement_error().is_none(),
            describe_error()
        );
        Ok(envelope.rows())
    }
}
