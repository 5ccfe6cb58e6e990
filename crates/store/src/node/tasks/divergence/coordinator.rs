//! Decides which range of a verification pass the leader proposes next.
//!
//! The leader waits until the nodes have finished the current range, and then continues from the node that has got least
//! far. For example, if a follower restarts and misses ranges 5 and 6, all nodes hash those ranges again, because hashes
//! can be compared only at the same log index. The decision depends only on the nodes' reports, so a new leader continues
//! the pass of the previous one.
//!
//! A pass always ends:
//!
//! * The leader does not wait for a node that is unreachable, blocked or in quarantine, or that makes no progress.
//! * A node stops requesting a range after a few failed attempts.
//! * Once a node has completed the pass, only a voter can make the others repeat a range.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::entry::VerifyEntry;
use tokio::time::Instant;

use crate::health::verification::PassReport;
use crate::member::NodeId;

/// The leader stops waiting for a node that has not reached the current range, or has read nothing, for this long.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A reachable member that is neither blocked nor in quarantine.
pub(super) struct Participant<'a> {
    pub id: NodeId,
    pub is_voter: bool,
    /// See `HealthReport::opened_at_index`. The node will not apply the entries up to this index.
    pub opened_at_index: u64,
    pub report: &'a PassReport,
}

/// What the leader should do about the latest pass.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PassAction {
    /// Nodes are working on a range.
    Wait,
    Propose(VerifyEntry),
    /// The pass has ended, so another one can begin.
    Idle,
}

#[derive(Default)]
pub(super) struct PassCoordinator {
    /// The highest log index of a `Verify` entry that is known.
    entry_index: u64,
    /// The progress of each node that has not finished that entry, and when that progress last changed.
    unfinished: BTreeMap<NodeId, (Option<u64>, Instant)>,
}

impl PassCoordinator {
    /// Records that a `Verify` entry was committed at `index`.
    pub(super) fn record_entry(&mut self, index: u64) {
        self.entry_index = self.entry_index.max(index);
    }

    /// Returns the next action. If the nodes disagree about where a range ended, the first of `nodes` takes precedence.
    pub(super) fn decide(&mut self, nodes: &[Participant<'_>], range_bytes: u64, now: Instant) -> PassAction {
        nodes.iter().for_each(|node| self.record_entry(node.report.entry_index));
        let before = std::mem::take(&mut self.unfinished);
        for node in nodes {
            let reads = node.report.reads;
            if reads.is_some() || node.report.entry_index.max(node.opened_at_index) < self.entry_index {
                let unchanged = before.get(&node.id).filter(|(before, _)| *before == reads);
                self.unfinished
                    .insert(node.id, unchanged.copied().unwrap_or((reads, now)));
            }
        }
        if self.unfinished.values().any(|(_, since)| now - *since < STALL_TIMEOUT) {
            return PassAction::Wait;
        }
        let pass_index = nodes.iter().map(|node| node.report.pass_index).max().unwrap_or(0);
        let in_pass = nodes.iter().filter(|node| node.report.pass_index == pass_index);
        let is_complete = in_pass.clone().any(|node| node.report.is_complete);
        let slowest = in_pass
            .filter(|node| node.report.wants_range && (node.is_voter || !is_complete))
            .filter(|node| !self.unfinished.contains_key(&node.id))
            .min_by_key(|node| node.report.finished_index);
        slowest.map_or(PassAction::Idle, |node| {
            PassAction::Propose(VerifyEntry {
                pass_index,
                previous_index: node.report.finished_index,
                start: node.report.next.clone(),
                bytes_max: range_bytes,
            })
        })
    }
}
