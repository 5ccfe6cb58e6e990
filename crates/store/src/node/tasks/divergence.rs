//! Compares the results of verifications, and resyncs this node if its database is corrupt or cannot apply the log.
//!
//! Every few seconds, each node compares its recent state hashes with the hashes in the peers' reports, index by index.
//! For example, if nodes a and b report one hash at index 512 and node c reports another, they all report a problem.
//! The hashes do not show which content clients have seen, so an operator decides which node resyncs.
//!
//! ```text
//!  health reports ──► compare_hashes ──► problems
//!                            └─ this node is corrupt, and a voter is intact ──► hand over ──► quarantine ──► resync
//! ```
//!
//! A read replica fetches only the voters' hashes, and resyncs if it differs from all of them. A peer whose log may
//! belong to [another history](PeerReports::filter_by_history) is treated as if it had not responded.
//!
//! [`rules`] decides when the node may enter quarantine, and when it copies the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tracing::{info, warn};

use crate::database::Databases;
use crate::health::condition::Voters;
use crate::health::corruption::list_corrupt_pages;
use crate::health::report::{HealthReport, PeerReports};
use crate::health::state_hash::{HashKind, StateHash};
use crate::health::{ReplicaHealth, describe_hash_kind, rules};
use crate::member::NodeId;
use crate::node::components::Components;
use crate::node::tasks::divergence::confirmation::{Verdict, VoterReports, judge_content};
use crate::node::tasks::divergence::hashes::{HashPoint, compare_hashes};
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

/// The result of an attempt to confirm this node's database.
enum ConfirmationOutcome {
    Unchanged,
    Confirmed,
    MustResync { reason: String },
}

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
        let generation = self.databases.current().number();
        let (findings, failure) = self.compare_reports(round);
        self.reporter.report(findings);
        // Right after a switch, the hashes can still belong to the previous database.
        let failure = if std::mem::replace(&mut self.generation, generation) == generation {
            failure.or_else(|| match self.confirm_database(round) {
                ConfirmationOutcome::Unchanged | ConfirmationOutcome::Confirmed => None,
                ConfirmationOutcome::MustResync { reason } => Some(reason),
            })
        } else {
            None
        };
        self.quarantine_if_allowed(failure, round);
        self.quarantine_if_too_slow(round);
        self.health.interrupt_if_quarantined(&self.state.applier);
        self.repair.resync_if_needed();
        self.repair.serve_snapshots_if_blocked(round).await;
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

    /// Returns the report of each voter, which may be this node.
    fn list_voter_reports<'r>(&self, round: &'r PeerReports, own_report: &'r HealthReport) -> VoterReports<'r> {
        let mut reports = self.select_comparable(round);
        reports.insert(self.id, own_report);
        round.voters().map(|id| (id, reports.get(&id).copied())).collect()
    }

    /// Returns the condition of each voter that has the same entries as this node.
    fn list_voter_conditions(&self, round: &PeerReports) -> Voters {
        let own_report = self.raft_node.report_database();
        let reports = self.list_voter_reports(round, &own_report).into_iter();
        reports
            .map(|(id, report)| (id, report.map(HealthReport::condition)))
            .collect()
    }

    /// If this node's database is unconfirmed, durably confirms it as soon as the hashes allow that.
    fn confirm_database(&self, round: &PeerReports) -> ConfirmationOutcome {
        let current = self.databases.current();
        let has_switched = current.number() != self.generation;
        if has_switched || !current.checksums().is_unconfirmed() || self.health.is_quarantined() {
            return ConfirmationOutcome::Unchanged;
        }
        let own_report = self.raft_node.report_database();
        match judge_content(self.id, &own_report, &self.list_voter_reports(round, &own_report)) {
            Verdict::Undecided => ConfirmationOutcome::Unchanged,
            Verdict::Confirmed => {
                if let Err(error) = current.checksums().set_unconfirmed(false) {
                    warn!(%error, "could not record that the database is confirmed; will retry");
                    return ConfirmationOutcome::Unchanged;
                }
                info!("database is confirmed");
                ConfirmationOutcome::Confirmed
            }
            Verdict::Differs { point, voter } => ConfirmationOutcome::MustResync {
                reason: format!(
                    "the database file was changed or corrupted before its page checksums were rebuilt: {} differs \
                     from node {}",
                    format_hash_point(point),
                    round.format_name(voter)
                ),
            },
        }
    }

    /// Quarantines this node if a verification has found the `failure`, and the node may give up its database.
    /// Otherwise a leader hands over first, and a later round tries again.
    fn quarantine_if_allowed(&self, failure: Option<String>, round: &PeerReports) {
        let is_allowed = rules::may_enter_quarantine(
            self.id,
            self.raft_node.member_kind(),
            &self.list_voter_conditions(round),
        );
        let must_wait = failure.is_some() && !is_allowed;
        if !self.health.awaits_quarantine.swap(must_wait, Ordering::Relaxed) && must_wait {
            warn!(
                reason = failure,
                "this node will resync as soon as another node is the current leader"
            );
        }
        if is_allowed && let Some(reason) = failure {
            self.health.quarantine.enter(self.generation, &reason);
        }
    }

    /// Compares the reports of all nodes. Returns the differences, and the reason why this node must resync, if it must.
    fn compare_reports(&self, round: &PeerReports) -> (Vec<Finding>, Option<String>) {
        let own_report = self.raft_node.report_database();
        let mut reports = self.select_comparable(round);
        reports.insert(self.id, &own_report);
        // These nodes are about to replace their databases, and a blocked voter cannot serve as an intact copy.
        reports.retain(|_, report| report.condition().is_applying());
        let state_hashes = reports.iter().map(|(id, report)| (*id, list_hashes(report))).collect();
        let abstaining = rules::list_abstaining_voters(&self.list_voter_conditions(round));
        let voters: BTreeSet<NodeId> = round.voters().collect();
        let result = compare_hashes(&voters, &abstaining, &state_hashes);
        let mut findings = Vec::new();
        if let Some(point) = result.difference {
            let description = describe_difference(round, point, &state_hashes);
            findings.push(Finding::new(ProblemKind::ReplicaDiverged, description).with_subject("content"));
        }
        let reason = if let Some((index, intact)) = result.corrupt.get(&self.id) {
            let cause = list_corrupt_pages(&self.health.checksums.get())
                .unwrap_or_else(|| "SQLite's integrity check failed".to_owned());
            let intact = round.format_names(intact);
            Some(format!(
                "{cause}, but the verification at index {index} found an intact database on {intact}"
            ))
        } else {
            let point = result.diverged_replicas.get(&self.id);
            point.map(|point| format!("{} differs from all voters", format_hash_point(*point)))
        };
        (findings, reason)
    }

    /// Quarantines this node if it is still applying an entry that other voters have finished in a fraction of the
    /// time.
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
            .filter(|report| report.opened_at_index < index && rules::is_holder(&report.condition(), index))
            .map(|report| Duration::from_millis(report.apply_time_max_ms))
            .max();
        if slowest_peer.is_some_and(|time| rules::is_too_slow(since.elapsed(), time, self.slow_apply_time_min)) {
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

/// Returns the hashes in `report`. They include the last complete pass, so that a restart does not hide a difference.
fn list_hashes(report: &HealthReport) -> Vec<StateHash> {
    let mut hashes = report.hashes();
    if let Some(pass) = report.last_pass
        && !report.condition().is_corrupt()
        && !hashes.iter().any(|hash| hash.kind == HashKind::Content)
    {
        hashes.push(StateHash {
            kind: HashKind::Content,
            index: pass.index,
            hash: pass.hash,
        });
    }
    hashes
}

/// Describes the different hashes at `point`, and lists the groups of nodes that agree.
fn describe_difference(
    round: &PeerReports,
    point: HashPoint,
    state_hashes: &BTreeMap<NodeId, Vec<StateHash>>,
) -> String {
    let mut groups: BTreeMap<u64, BTreeSet<NodeId>> = BTreeMap::new();
    for (node, hashes) in state_hashes {
        if let Some(found) = hashes.iter().find(|hash| (hash.kind, hash.index) == point) {
            groups.entry(found.hash).or_default().insert(*node);
        }
    }
    let mut groups: Vec<String> = groups.values().map(|nodes| round.format_names(nodes)).collect();
    groups.sort();
    format!(
        "{} differs between nodes: ({})",
        format_hash_point(point),
        groups.join(") versus (")
    )
}

fn format_hash_point(point: HashPoint) -> String {
    let (kind, index) = point;
    format!("{} at index {index}", describe_hash_kind(kind))
}
