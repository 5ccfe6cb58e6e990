//! Reports the entries that block nodes: which voters have their results, and what happens next.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::health::blocked::OnlyCopy;
use crate::health::report::{HealthReport, PeerReports};
use crate::health::voters::{self, VoterReports};
use crate::health::{ReplicaHealth, ResyncFailure};
use crate::member::NodeId;
use crate::node::components::Components;
use crate::problems::{Finding, ProblemKind};
use crate::raft::RaftNode;

/// A node is blocked repeatedly if another entry has had a different result within this time.
const REPEAT_WINDOW: Duration = Duration::from_secs(3600);

const REPEAT_HINT: &str = "this node was blocked repeatedly, so pause writes with `quorlite settings set writes=paused` \
     until all nodes have caught up, and change the statement that its log shows";

/// State carried from one check to the next.
pub(super) struct BlockedEntries {
    raft_node: Arc<RaftNode>,
    health: Arc<ReplicaHealth>,
    last_difference: Option<Difference>,
}

/// An entry that has had a different result on this node.
#[derive(Clone, Copy)]
struct Difference {
    index: u64,
    /// When the node was last seen to be blocked on the entry.
    seen_at: Instant,
    is_repeated: bool,
}

impl BlockedEntries {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            health: components.health.clone(),
            last_difference: None,
        }
    }

    pub(super) fn check(&mut self) -> Vec<Finding> {
        let mut findings = Vec::from_iter(self.check_space());
        let round = self.health.peers();
        let blocked = self.raft_node.state.apply_wait.blocked_entry();
        if blocked.is_none() && round.reports.values().all(|report| report.blocked.is_none()) {
            return findings;
        }
        let own_report = self.raft_node.report_database();
        let voters = voters::list_voter_reports(&round, self.raft_node.id(), &own_report);
        if let Some(blocked) = blocked.filter(|blocked| blocked.has_different_result())
            && own_report.quarantine.is_none()
        {
            findings.push(self.report_difference(blocked.index, &round, &voters));
        }
        findings.extend(voters::find_only_copy(&voters).map(|copy| report_only_copy(&copy, &round)));
        findings
    }

    fn check_space(&self) -> Option<Finding> {
        let Some(ResyncFailure::NoSpace { missing_bytes }) = *self.health.resync_failure.lock() else {
            return None;
        };
        let mib = missing_bytes.div_ceil(1 << 20);
        let description =
            format!("a copy of the leader's database needs {missing_bytes} more bytes ({mib} MiB) of free disk space");
        Some(Finding::new(ProblemKind::ResyncNeedsSpace, description))
    }

    fn report_difference(&mut self, index: u64, round: &PeerReports, voters: &VoterReports<'_>) -> Finding {
        let is_repeated = self.last_difference.is_some_and(|last| {
            if last.index == index {
                last.is_repeated
            } else {
                last.seen_at.elapsed() < REPEAT_WINDOW
            }
        });
        self.last_difference = Some(Difference {
            index,
            seen_at: Instant::now(),
            is_repeated,
        });
        let mut description = format!(
            "{}; {}",
            sqlite::Error::DifferentResult { index },
            self.describe_next_step(index, round, voters)
        );
        if is_repeated {
            description = format!("{description}; {REPEAT_HINT}");
        }
        Finding::new(ProblemKind::ResultDiffers, description).with_subject(index.to_string())
    }

    /// Names the voters that have or may have the result of the entry at `index`, and describes what ends the wait.
    fn describe_next_step(&self, index: u64, round: &PeerReports, voters: &VoterReports<'_>) -> String {
        // The latest round can predate this node's join.
        if voters.is_empty() {
            return "waiting for the reports of the voters".to_owned();
        }
        let holders = voters::list_holders(voters, index);
        if !holders.is_empty() {
            let step = match &*self.health.resync_failure.lock() {
                None => "this node copies the leader's database automatically".to_owned(),
                Some(ResyncFailure::NoSpace { .. }) => {
                    "this node does not have enough disk space for a copy of the database".to_owned()
                }
                Some(ResyncFailure::Other(error)) => format!("the last attempt to copy the database failed: {error}"),
            };
            return format!("the logged result is on {}; {step}", round.format_names(&holders));
        }
        let silent = voters.iter().filter(|(_, report)| report.is_none());
        let silent: BTreeSet<NodeId> = silent.map(|(id, _)| *id).collect();
        if !silent.is_empty() {
            let names = round.format_names(&silent);
            let remedy = if 2 * silent.len() < voters.len() {
                let commands = silent
                    .iter()
                    .map(|id| format!("`quorlite node remove {}`", round.format_name(*id)));
                format!("run {}", Vec::from_iter(commands).join(" and "))
            } else {
                "run `quorlited recover --single-node DATA_DIR` on a remaining node".to_owned()
            };
            return format!(
                "no reachable voter has the logged result, so writes wait for {names}; start {names}, or if that is \
                 impossible, {remedy}, which can change or drop the acknowledged writes from entry {index} on"
            );
        }
        let is_applying = |report: &HealthReport| report.blocked.is_none() && report.quarantine.is_none();
        let applying = voters::select_voters(voters, is_applying);
        let may_reach_entry = |id: &NodeId| round.get(*id).is_none_or(is_applying);
        let joining = BTreeSet::from_iter(round.joining_voters().filter(may_reach_entry));
        if applying.is_empty() && !joining.is_empty() {
            return format!(
                "waiting for {} to join and to reach that entry; if that makes no progress, run `quorlite node remove \
                 ID`, which can change or drop the acknowledged writes from entry {index} on",
                round.format_names(&joining)
            );
        }
        if applying.is_empty() {
            return "no voter has the logged result, so the leader is about to use its own".to_owned();
        }
        format!("waiting for {} to reach that entry", round.format_names(&applying))
    }
}

/// Reports `copy` for its holder, so that all nodes list the same problem.
fn report_only_copy(copy: &OnlyCopy, round: &PeerReports) -> Finding {
    let holder = round.format_name(copy.holder);
    let description = format!(
        "only node {holder} is known to have the result of entry {}; blocked voters: {}",
        copy.index,
        round.format_names(&copy.blocked)
    );
    Finding::new(ProblemKind::OnlyCopy, description).with_node(&holder)
}
