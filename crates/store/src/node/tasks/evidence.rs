//! Stores the node's [evidence](crate::raft::log::evidence) whenever it changes.

use std::sync::Arc;

use crate::node::components::Components;
use crate::node::tasks::spawner::Task;
use crate::raft::RaftNode;

pub(super) struct EvidenceWriter {
    raft_node: Arc<RaftNode>,
}

impl EvidenceWriter {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
        }
    }
}

impl Task for EvidenceWriter {
    async fn run(&mut self) {
        loop {
            self.raft_node.evidence.wait_until_due().await;
            self.raft_node.store_evidence().await;
        }
    }
}
