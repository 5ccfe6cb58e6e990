//! The components that a node needs to form or join a cluster, whichever way it finds the other nodes.

use std::sync::Arc;

use service::Service;
use store::Node;
use store::environment::Random;

use crate::bootstrap::Bootstrap;
use crate::client::PeerClient;

/// A node that is starting. [`Formation::run`] brings it into its cluster.
pub struct Formation {
    /// The local node.
    pub node: Node,
    /// The node's bootstrap state, including any bootstrap attempt for which the node is reserved as an initial voter.
    pub bootstrap: Arc<Bootstrap>,
    /// Sends requests to the other nodes.
    pub client: PeerClient,
    /// The node's service layer. While the node is waiting for a cluster, the reason is reported to this service.
    pub service: Service,
    /// Provides jitter, so that nodes that started together do not retry in lockstep.
    pub random: Arc<dyn Random>,
    /// True for a voter, false for a read replica (`-raft-non-voter`).
    pub is_voter: bool,
}
