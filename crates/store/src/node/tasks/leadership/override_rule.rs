//! Decides when a blocked leader may replace the logged result of an entry with its own (invariant D16).

use std::sync::Arc;

use crate::database::Databases;
use crate::health::report::HealthReport;
use crate::health::voters;
use crate::member::Leadership;
use crate::node::components::Components;
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::{RaftNode, RaftStatus};

pub(super) struct OverrideRule {
    raft_node: Arc<RaftNode>,
    transfers: Arc<LeadershipTransfers>,
    databases: Arc<Databases>,
}

impl OverrideRule {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            transfers: components.consensus.transfers.clone(),
            databases: components.databases.clone(),
        }
    }

    /// Lets this node apply the rest of its log with its own results, if it is the leader, is blocked by a different
    /// result, and knows that no voter has the logged one.
    pub(super) fn allow_if_needed(&self, status: &RaftStatus) {
        let raft_node = &self.raft_node;
        let Some(blocked) = raft_node.state.apply_wait.blocked_entry() else {
            return;
        };
        // A voter whose removal is not committed may become a voter again.
        if !raft_node.is_leader(Leadership::Active)
            || self.transfers.is_transferring_leadership(status.term)
            || status.membership != status.committed_membership
        {
            return;
        }
        let last = raft_node.storage.last_position();
        let Some(last) = last.filter(|last| last.term == status.term) else {
            return;
        };
        let own_report = HealthReport {
            is_installing_database: self.databases.jobs.is_installing_database(),
            ..raft_node.report_database()
        };
        let peers = raft_node.health.peers();
        // A voter whose log ends with an entry of this leadership has reported in this term.
        let current = peers.filter_by_history(own_report.log_leadership);
        // A voter that is still joining counts too, because it may compute the logged result when it replays the log.
        let members = raft_node.membership().members();
        let others = members
            .iter()
            .filter(|member| member.voter && member.peer.id != raft_node.id());
        let reports: Vec<_> = others.map(|member| current.get(&member.peer.id).copied()).collect();
        if own_report.blocked == Some(blocked) && voters::may_override(&own_report, &reports) {
            raft_node.state.apply_wait.allow_override(blocked.index, last);
        }
    }
}
