//! Describes this node to the other nodes, and fetches their descriptions, e.g. for `/nodes` and `/readyz`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use store::Node;

use crate::peers::{NodeDescription, PeerError, Peers};

/// The release version reported to clients and operators.
pub const VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"));

/// Looks up the [`NodeDescription`] of any node.
pub struct NodeDirectory {
    node: Node,
    peers: Arc<dyn Peers>,
    api_url: String,
    /// The commit index at the time of [`Self::finish_restore`].
    restore_index: AtomicU64,
}

impl NodeDirectory {
    pub(crate) fn new(node: Node, peers: Arc<dyn Peers>, api_url: String) -> Self {
        Self {
            node,
            peers,
            api_url,
            restore_index: AtomicU64::new(0),
        }
    }

    /// Records that the restore from backup has completed or is not needed, and accepts writes again. The other nodes
    /// become ready once they have applied the entries that are committed now.
    pub fn finish_restore(&self) {
        let index = self.node.committed().max(self.node.applied());
        self.restore_index.store(index, Ordering::Release);
        self.node.writer().set_restoring(false);
    }

    /// Returns the status that this node reports to other nodes, including its API URL, version and log indexes.
    pub fn describe(&self) -> NodeDescription {
        let status = self.node.status();
        let leader = status.leader.as_ref();
        let reap_timeout = self.node.membership().reap_timeouts().replica;
        NodeDescription {
            is_leader: leader.is_some_and(|leader| leader.id == status.peer.id),
            peer: Some((&status.peer).into()),
            api_url: self.api_url.clone(),
            version: VERSION.to_owned(),
            commit_index: status.committed,
            leader: leader.map(Into::into),
            initialized: self.node.membership().is_initialized(),
            quarantine: status.health.quarantine.unwrap_or_default(),
            blocked_index: status.blocked_entry.map_or(0, |entry| entry.index),
            applied_index: status.applied.index,
            members: status.members.iter().map(|member| member.peer.id.0).collect(),
            cluster: status.cluster_id,
            restore_index: match self.node.writer().check_not_restoring() {
                Ok(()) => self.restore_index.load(Ordering::Acquire),
                Err(_) => u64::MAX,
            },
            replica_reap_timeout_ms: u64::try_from(reap_timeout.as_millis()).unwrap_or(u64::MAX),
            ..NodeDescription::default()
        }
    }

    /// Fetches the description of the node at an inter-node address. If `address` is this node's own address, no
    /// network request is made.
    pub async fn describe_peer(&self, address: &str, timeout: Duration) -> Result<NodeDescription, PeerError> {
        if address == self.node.peer().address {
            return Ok(self.describe());
        }
        self.peers.describe(address, timeout).await
    }

    /// Returns the peer's address and the number of pending requests for each open connection to another node.
    pub fn connections(&self) -> Vec<(String, usize)> {
        self.peers.connections()
    }
}
