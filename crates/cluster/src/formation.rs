//! The components that a node needs to form or join a cluster, whichever way it finds the other nodes.

use std::sync::Arc;

use store::Node;
use store::environment::Random;

use crate::bootstrap::Bootstrap;
use crate::client::PeerClient;
use crate::search_status::ClusterSearchStatus;

/// A node that is starting. [`Formation::run`] brings it into its cluster.
#[derive(Clone)]
pub struct Formation {
    /// The local node.
    pub node: Node,
    /// The node's bootstrap state, including any bootstrap attempt for which the node is reserved as an initial voter.
    pub bootstrap: Arc<Bootstrap>,
    /// Sends requests to the other nodes.
    pub client: PeerClient,
    /// Receives the reason why the node is still waiting for a cluster.
    pub search_status: ClusterSearchStatus,
    /// The URL of the node's HTTP API.
    pub api_url: String,
    /// Provides jitter, so that nodes that started together do not retry in lockstep.
    pub random: Arc<dyn Random>,
    /// Whether the node joins as a voter, or as a read replica (`-raft-non-voter`). A member keeps its role regardless.
    pub is_voter: bool,
}
