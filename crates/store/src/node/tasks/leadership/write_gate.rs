//! Holds back writes while a leader whose database is in doubt can hand over to a better voter, and while they would
//! fill the disks of blocked voters.
//!
//! The leader's result of a write is what the client receives. For example, if someone has edited a stopped node's file
//! with `sqlite3`, and that node wins the next election, it must not compute results from the edited rows while another
//! voter has the original ones. Without such a voter, the node keeps leading, because nothing better is available.
//!
//! A blocked voter cannot purge its log. If a quorum needs that voter and its disk fills up, nothing can be committed
//! anymore, not even the membership change that would replace it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use crate::health::ReplicaHealth;
use crate::member::{Leadership, NodeId};
use crate::node::components::Components;
use crate::raft::election::successor::{Problem, TransferReason};
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::{RaftNode, RaftStatus};

/// Maintains [`ReplicaHealth::awaits_successor`] and [`ReplicaHealth::spares_blocked_voters`].
pub(super) struct WriteGate {
    raft_node: Arc<RaftNode>,
    transfers: Arc<LeadershipTransfers>,
    health: Arc<ReplicaHealth>,
    report_interval: Duration,
    /// Since when this node has been the active leader.
    leading_since: Option<Instant>,
}

impl WriteGate {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            transfers: components.consensus.transfers.clone(),
            health: components.health.clone(),
            report_interval: components.config.compare_interval,
            leading_since: None,
        }
    }

    /// Closes or opens the gate, given this node's most serious `problem`.
    pub(super) fn update(&mut self, problem: Option<Problem>, status: &RaftStatus) {
        let is_leader = self.raft_node.is_leader(Leadership::Active);
        self.leading_since = is_leader.then(|| self.leading_since.unwrap_or_else(Instant::now));
        let is_closed = match problem {
            Some(problem @ (Problem::CorruptPage | Problem::Unconfirmed)) => {
                self.transfers.may_have_successor(TransferReason::Problem(problem))
                    || self.health.checksums.get().is_unconfirmed() && self.may_find_successor_soon()
            }
            Some(_) | None => false,
        };
        self.health.awaits_successor.store(is_closed, Ordering::Relaxed);
        let spares_voters = self.needs_blocked_voter_with_low_disk(status);
        self.health
            .spares_blocked_voters
            .store(spares_voters, Ordering::Relaxed);
    }

    /// Returns whether no quorum of responding voters remains without the blocked voters whose disks are low.
    fn needs_blocked_voter_with_low_disk(&self, status: &RaftStatus) -> bool {
        let peers = self.health.peers();
        let is_filling_up = |id| {
            let report = peers.get(NodeId(id));
            report.is_some_and(|report| report.blocked.is_some() && report.fitness.is_disk_low)
        };
        let can_append = |id| id == self.raft_node.id().0 || peers.get(NodeId(id)).is_some() && !is_filling_up(id);
        status.membership.voter_ids().any(is_filling_up) && !status.membership.is_quorum(can_append)
    }

    /// Returns whether the reports are too old to rule out a successor, e.g. because all nodes have only just started.
    fn may_find_successor_soon(&self) -> bool {
        // Keep the gate closed in advance, because an election can end between two updates.
        let Some(leading_since) = self.leading_since else {
            return true;
        };
        let peers = self.health.peers();
        // A voter needs a round of its own before it reports that it can reach a quorum.
        if peers.requested_at >= Some(leading_since + self.report_interval) {
            return false;
        }
        self.raft_node
            .other_voters()
            .iter()
            .any(|voter| match peers.get(voter.id) {
                Some(report) => report.is_trusted(),
                None => peers.requested_at < Some(leading_since) || self.raft_node.links.is_reachable(voter.id.0),
            })
    }
}
