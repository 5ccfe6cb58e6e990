//! Detects replicas that have diverged and resyncs them.
//!
//! Every few seconds, each node compares its recent state hashes with the hashes in the peers' reports, index by index.
//! For example, if nodes a and b report one hash at index 512 and node c reports another, they report a problem. Node c
//! also enters quarantine, [gives up leadership](super::leadership) if it is the leader, and downloads the leader's
//! database.
//!
//! ```text
//!  health reports ──► compare_hashes ──► problems
//!                            └─ this node diverged ──► quarantine ──► step down ──► resync
//! ```
//!
//! A read replica fetches only the voters' hashes, because only voters decide which hash is correct. A peer whose
//! log may belong to [another history](PeerReports::filter_by_history) is treated as if it had not responded.
//!
//! A verification of a large database can take hours. A leader therefore gives way as soon as a majority of the voters
//! report the same result for one of its entries, and that result is not its own.
//!
//! A node that is blocked on an entry steps down and resyncs in the same way, but keeps serving reads. A node that
//! takes far longer than the other voters to apply an entry has probably diverged, and also enters quarantine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use apply::state_hash::StateHash;
use protocol::fault;
use tracing::{info, warn};

use crate::database::Databases;
use crate::health::corruption::list_corrupt_pages;
use crate::health::former_database::DisputedEntries;
use crate::health::report::{HealthReport, PeerReports};
use crate::health::{ReplicaHealth, describe_hash_kind};
use crate::member::{Leadership, NodeId};
use crate::node::components::Components;
use crate::node::tasks::divergence::confirmation::{Verdict, VoterReports, judge_content, list_abstaining_voters};
use crate::node::tasks::divergence::hashes::{
    HashPoint, QuorumView, compare_hashes, find_agreed_mismatch, find_last_match,
};
use crate::node::tasks::divergence::repair::Repair;
use crate::node::tasks::divergence::verification::VerificationScheduler;
use crate::node::tasks::reports::Subscriber;
use crate::node::writer::Writer;
use crate::problems::{Finding, ProblemKind, Reporter};
use crate::raft::RaftNode;
use crate::state::NodeState;

mod confirmation;
mod coordinator;
mod corruption;
mod hashes;
mod repair;
#[cfg(test)]
mod tests {
    mod confirmation;
    mod coordinator;
    mod hashes;
}
mod verification;

/// A node enters quarantine once it has spent this many times as long on one entry as the slowest voter that has
/// applied the entry.
const SLOW_APPLY_FACTOR: u32 = 10;

/// Compares this node with its peers, and then repairs or verifies it.
pub(super) struct DivergenceMonitor {
    id: NodeId,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    databases: Arc<Databases>,
    raft_node: Arc<RaftNode>,
    reporter: Reporter,
    slow_apply_time_min: Duration,
    /// The number of the generation that was current in the previous round.
    generation: u64,
    repair: Repair,
    verification: VerificationScheduler,
}

impl Subscriber for DivergenceMonitor {
    /// The steps run in one task because their order matters. A node that this round puts in quarantine starts its
    /// resync at once, and does not go on to choose the next range of a verification.
    async fn handle_reports(&mut self, round: &PeerReports) {
        self.verification.check_for_corruption(round);
        self.health.unreproduced_commit.check_for_deletion();
        self.reporter.report(self.compare_reports(round));
        self.confirm_database(round);
        self.check_own_results(round);
        self.quarantine_if_too_slow(round);
        self.health.interrupt_if_quarantined(&self.state.applier);
        self.repair.resync_if_needed();
        self.repair.reset_feed_if_pending().await;
        self.verification.advance(round).await;
    }
}

impl DivergenceMonitor {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
        Self {
            id: components.peer.id,
            state: components.state.clone(),
            health: components.health.clone(),
            databases: components.databases.clone(),
            raft_node: components.consensus.node.clone(),
            reporter: components.problems.add_reporter(),
            slow_apply_time_min: components.config.slow_apply_time_min,
            generation: components.databases.current().number(),
            repair: Repair::new(components),
            verification: VerificationScheduler::new(components, writer),
        }
    }

    /// Returns the reports of the peers that have the same entries as this node.
    fn select_comparable<'r>(&self, round: &'r PeerReports) -> BTreeMap<NodeId, &'r HealthReport> {
        round.filter_by_history(self.raft_node.evidence.identify_log_leadership())
    }

    /// Returns the parts of this node's report that comparisons use.
    fn build_own_report(&self) -> HealthReport {
        HealthReport {
            blocked_index: self.state.apply_wait.blocked_index(),
            ..self.health.report()
        }
    }

    /// Returns the report of each voter, which may be this node.
    fn list_voter_reports<'r>(&self, round: &'r PeerReports, own_report: &'r HealthReport) -> VoterReports<'r> {
        let mut reports = self.select_comparable(round);
        reports.insert(self.id, own_report);
        round.voters().map(|id| (id, reports.get(&id).copied())).collect()
    }

    /// If this node's database is unconfirmed, confirms or quarantines it as soon as the hashes allow that.
    fn confirm_database(&mut self, round: &PeerReports) {
        let current = self.databases.current();
        // Right after a switch, the hashes can still be those of the previous database.
        let has_switched = std::mem::replace(&mut self.generation, current.number()) != current.number();
        if has_switched || !current.checksums().is_unconfirmed() || self.health.is_quarantined() {
            return;
        }
        let own_report = self.build_own_report();
        match judge_content(self.id, &own_report, &self.list_voter_reports(round, &own_report)) {
            Verdict::Undecided => {}
            Verdict::Confirmed => match current.checksums().set_unconfirmed(false) {
                Ok(()) => info!("database is confirmed"),
                Err(error) => warn!(%error, "could not record that the database is confirmed; will retry"),
            },
            Verdict::Differs { point, voter } => {
                let reason = format!(
                    "the database file was changed or corrupted before its page checksums were rebuilt: {} differs \
                     from node {}",
                    format_hash_point(point),
                    round.format_name(voter)
                );
                self.health.quarantine.enter(current.number(), &reason);
            }
        }
    }

    /// Compares the reports of all nodes, and quarantines this node if it has diverged. Returns the
    /// differences.
    fn compare_reports(&self, round: &PeerReports) -> Vec<Finding> {
        fault!(NoComparison, return Vec::new());
        let reports = &round.reports;
        let health = &self.health;
        let mut state_hashes: BTreeMap<_, _> = self
            .select_comparable(round)
            .into_iter()
            .filter(|(_, report)| report.quarantine.is_none())
            .map(|(id, report)| (id, report.hashes()))
            .collect();
        let epoch = health.state_hashes.epoch();
        let own_report = self.build_own_report();
        let all = reports.iter().chain([(&self.id, &own_report)]);
        let roots: BTreeMap<NodeId, NodeId> = all
            .clone()
            .filter_map(|(id, report)| Some((*id, NodeId(report.root?))))
            .collect();
        let copies = all
            .filter_map(|(id, report)| Some((*id, NodeId(report.source?))))
            .collect();
        if own_report.quarantine.is_none() {
            state_hashes.insert(self.id, own_report.hashes());
        }
        let abstaining = list_abstaining_voters(&self.list_voter_reports(round, &own_report));
        let quorum_view = QuorumView::new(round.voters().collect(), &copies).merge_groups(&roots);
        let result = compare_hashes(&quorum_view.without_votes_of(&abstaining), &state_hashes);
        let mut findings = Vec::new();
        for (node, (point, majority)) in &result.minority {
            let name = round.format_name(*node);
            let description = format!(
                "{} on node {name} differs from the majority ({})",
                format_hash_point(*point),
                round.format_names(majority)
            );
            findings.push(Finding::new(ProblemKind::ReplicaDiverged, description).with_node(&name));
        }
        if let Some(point) = result.tie {
            let description = describe_tie(round, point, &state_hashes, &copies);
            findings.push(Finding::new(ProblemKind::ReplicaDiverged, description).with_subject("tie"));
        }
        if let Some(index) = result.confirmed.get(&self.id) {
            health.mark_confirmed(epoch, *index);
        }
        if let Some((point, majority)) = result.minority.get(&self.id) {
            let first_index = find_last_match(&state_hashes, self.id, majority, *point) + 1;
            health.former_database.record_dispute(DisputedEntries {
                first_index,
                may_have_led: self.raft_node.evidence.may_have_led_since(self.id.0, first_index),
            });
            let mut reason = format!(
                "{} differs from the majority ({})",
                format_hash_point(*point),
                round.format_names(majority)
            );
            if let Some(pages) = list_corrupt_pages(&health.checksums.get()) {
                reason = format!("{pages}, and {reason}");
            }
            health.quarantine.enter(self.databases.current().number(), &reason);
        }
        findings
    }

    /// Makes this node give way if it is the leader, and a majority agrees against one of its results.
    fn check_own_results(&self, round: &PeerReports) {
        let Some(term) = self.raft_node.leader_term(Leadership::Elected) else {
            return;
        };
        let comparable = self.select_comparable(round);
        let find_mismatch = |id| {
            let report = comparable.get(&id).filter(|report| report.quarantine.is_none());
            report?.mismatch
        };
        let mismatches: Vec<_> = round.voters().map(find_mismatch).collect();
        if let Some(index) = find_agreed_mismatch(&mismatches, term) {
            self.health.mark_outvoted(index);
        }
    }

    /// Quarantines this node if it is still applying an entry that other voters have finished in a fraction of the
    /// time.
    ///
    /// The leader's execution of a write proves only that the write terminates on the leader's database. For example, a
    /// recursive query can loop forever on a replica with one corrupt row, and that replica would never reach the next
    /// hash comparison.
    fn quarantine_if_too_slow(&self, round: &PeerReports) {
        let applying = self.state.applier.applying();
        // An entry that is paused, e.g. until disk space is available, is not treated as too slow. A resync would not
        // help, because it needs even more disk space.
        if self.state.apply_wait.reason().is_some() {
            return;
        }
        let Some((index, since)) = applying else {
            return;
        };
        let comparable = self.select_comparable(round);
        // A voter that has restarted or resynced since the entry does not know how long the entry took.
        let slowest_peer = round
            .voters()
            .filter_map(|id| comparable.get(&id))
            .filter(|report| report.opened_at_index < index && report.has_applied(index))
            .map(|report| Duration::from_millis(report.apply_time_max_ms))
            .max();
        let time_max = slowest_peer.map(|time| (time * SLOW_APPLY_FACTOR).max(self.slow_apply_time_min));
        if time_max.is_some_and(|time_max| since.elapsed() > time_max) {
            let reason = format!(
                "entry {index} has been running for {} s, far longer than on the other voters",
                since.elapsed().as_secs()
            );
            let generation = self.databases.current().number();
            // A resync may have replaced the database in the meantime.
            let quarantine = || self.health.quarantine.enter(generation, &reason);
            self.state.applier.run_if_still_applying((index, since), quarantine);
        }
    }
}

/// Describes a hash mismatch that no majority resolves, and lists the groups of nodes that agree.
fn describe_tie(
    round: &PeerReports,
    point: HashPoint,
    state_hashes: &BTreeMap<NodeId, Vec<StateHash>>,
    copies: &BTreeMap<NodeId, NodeId>,
) -> String {
    let mut groups: BTreeMap<u64, BTreeSet<NodeId>> = BTreeMap::new();
    for (node, state_hashes) in state_hashes {
        for state_hash in state_hashes
            .iter()
            .filter(|state_hash| (state_hash.kind, state_hash.index) == point)
        {
            groups.entry(state_hash.hash).or_default().insert(*node);
        }
    }
    let groups: Vec<String> = groups.values().map(|nodes| round.format_names(nodes)).collect();
    let name = |node: &NodeId| round.format_name(*node);
    let copies = copies.iter().map(|(copy, source)| {
        let copy = name(copy);
        let source = name(source);
        format!("; {copy} received its database from {source}, so they count as one vote")
    });
    format!(
        "{} differs between nodes and there is no majority: ({}){}",
        format_hash_point(point),
        groups.join(") versus ("),
        copies.collect::<String>()
    )
}

fn format_hash_point(point: HashPoint) -> String {
    let (kind, index) = point;
    format!("{} at index {index}", describe_hash_kind(kind))
}
