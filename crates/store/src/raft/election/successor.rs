//! Chooses the voter that takes over from a leader. Every transfer without a named target gets its successor here.
//!
//! [`rules`] decides whose database is good enough. This module adds the voters' disks, networks, priorities and lag.
//!
//! A voter that has the whole log may still need minutes to apply it, and would serve no write until then. Counting
//! entries does not reveal that, because a single entry can take a minute. The leader therefore measures the lag: a voter
//! is *up to date* if it applies the entries that are committed now within about a second.
//!
//! A *necessary* transfer takes the best voter that there is. An *optional* transfer takes only a voter that is up to
//! date and can reach a quorum. A leader that is about to give up its database first waits until a voter is up to date.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::Instant;

use crate::error::MembershipError;
use crate::health::condition::Condition;
use crate::health::report::{Fitness, HealthReport};
use crate::health::rules::{self, Defect, HandoverCause};
use crate::member::Peer;
use crate::raft::control;
use crate::raft::control::APPLY_POLL_INTERVAL;
use crate::raft::messages::TransferKind;
use crate::raft::node::RaftNode;

#[cfg(test)]
mod tests;

/// How long a node must be healthy before it takes over by priority, or after it has failed to replicate.
pub(crate) const PROBATION_TIME: Duration = Duration::from_secs(60);

/// How long a voter that is up to date may take to fsync and apply the committed entries, in addition to its latency.
/// This is twice the supported duration of an fsync.
const APPLY_LAG_MAX: Duration = Duration::from_secs(1);

/// The longest lag of a successor that is accepted for a removal or a resync. Writes stop until it has caught up.
const HANDOVER_LAG_MAX: Duration = Duration::from_secs(4);

/// Why a leader should give way, most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Problem {
    Database(Defect),
    DiskStalled,
    /// The node cannot store entries, e.g. because its disk is full, or an extension or its data directory is missing.
    ApplyPaused,
    /// A quorum of other voters cannot connect to the node, so they cannot forward requests to it.
    Unreachable,
    DiskFull,
    ReplicationStalled,
}

/// Why a leader transfers leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TransferReason {
    Manual,
    Shutdown,
    /// An operator has requested the removal of the leader, which its successor carries out.
    Removal,
    /// Like `Removal`, but the leader becomes a read replica.
    Demotion,
    /// The leader was elected while it was being removed or demoted, and has committed that change.
    Removed,
    /// An operator has requested a resync of the leader.
    Resync,
    Problem(Problem),
    /// Another voter's priority is higher than the leader's, which is `own_priority`.
    Priority {
        own_priority: i64,
    },
}

impl From<Defect> for TransferReason {
    fn from(defect: Defect) -> Self {
        Self::Problem(Problem::Database(defect))
    }
}

impl TransferReason {
    pub(crate) fn kind(self) -> TransferKind {
        match self {
            // The successor must not hand back by priority before it has carried out a removal.
            Self::Manual | Self::Removal | Self::Demotion => TransferKind::Manual,
            Self::Shutdown | Self::Removed | Self::Resync | Self::Problem(_) => TransferKind::Necessary,
            Self::Priority { .. } => TransferKind::Optional,
        }
    }

    /// Returns whether the leader hands over so that it can be removed, demoted or resynced.
    pub(crate) fn gives_up_database(self) -> bool {
        matches!(
            self,
            Self::Removal
                | Self::Demotion
                | Self::Resync
                | Self::Problem(Problem::Database(Defect::FailedVerification))
        )
    }

    fn cause(self) -> HandoverCause {
        match self {
            Self::Manual | Self::Shutdown | Self::Removed => HandoverCause::Leaving,
            Self::Problem(Problem::Database(defect)) => HandoverCause::Defect(defect),
            Self::Removal | Self::Demotion | Self::Resync | Self::Problem(_) | Self::Priority { .. } => {
                HandoverCause::Preference
            }
        }
    }

    /// Describes the reason for the log and the list of events.
    pub(crate) fn describe(self) -> &'static str {
        match self {
            Self::Manual => "an operator requested it",
            Self::Shutdown => "this node is shutting down",
            Self::Removal => "an operator requested the removal of this node",
            Self::Demotion => "an operator requested the demotion of this node",
            Self::Removed => "this node is no longer a voter",
            Self::Resync => "an operator requested a resync of this node",
            Self::Problem(Problem::Database(defect)) => match defect {
                Defect::Quarantined => "this node is in quarantine",
                Defect::Blocked => "this node is blocked on a log entry",
                Defect::FailedVerification => "this node's database has failed a verification",
                Defect::CorruptPage => "this node's database has a corrupt page",
                Defect::Unconfirmed => "this node's database is unconfirmed",
            },
            Self::Problem(Problem::DiskStalled) => "an fsync on this node does not return",
            Self::Problem(Problem::ApplyPaused) => "this node cannot apply log entries",
            Self::Problem(Problem::Unreachable) => "the other voters cannot connect to this node",
            Self::Problem(Problem::DiskFull) => "this node's disk is nearly full",
            Self::Problem(Problem::ReplicationStalled) => "replication to a quorum makes no progress",
            Self::Priority { .. } => "another voter has a higher priority",
        }
    }
}

/// What the leader knows about another voter.
#[derive(Clone, Debug)]
struct Candidate {
    peer: Peer,
    /// The default value, which is unhealthy, if the voter has not reported.
    fitness: Fitness,
    is_reachable: bool,
    /// `None` if the voter has not reported.
    condition: Option<Condition>,
    /// True if the committed entries are in the voter's log.
    has_committed_entries: bool,
    progress: ApplyProgress,
}

impl Candidate {
    /// Returns a voter that has not reported.
    fn new(peer: Peer) -> Self {
        Self {
            peer,
            fitness: Fitness::default(),
            is_reachable: false,
            condition: None,
            has_committed_entries: false,
            progress: ApplyProgress::Unmeasured,
        }
    }

    fn update(&mut self, report: &HealthReport) {
        self.fitness = report.fitness;
        self.is_reachable = true;
        self.condition = Some(report.condition());
    }
}

/// How far a voter has applied the committed entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ApplyProgress {
    /// The voter is assumed to be up to date until the measurement has finished.
    Unmeasured,
    UpToDate,
    Behind {
        applied: u64,
    },
}

/// Returns whether `candidate` would be an improvement on a `leader` that wants to give way for `reason`.
fn is_eligible(reason: TransferReason, leader: &Condition, candidate: &Candidate) -> bool {
    let fitness = candidate.fitness;
    let is_ready = candidate.is_reachable && fitness.is_healthy && candidate.has_committed_entries;
    let is_fit = match reason {
        TransferReason::Manual | TransferReason::Shutdown | TransferReason::Removed => true,
        // Writes wait for this transfer, so it must be able to succeed.
        TransferReason::Problem(Problem::Database(Defect::CorruptPage | Defect::Unconfirmed)) => {
            is_ready && fitness.reaches_quorum
        }
        TransferReason::Removal
        | TransferReason::Demotion
        | TransferReason::Resync
        | TransferReason::Problem(Problem::Database(_)) => candidate.is_reachable,
        TransferReason::Problem(Problem::Unreachable) => is_ready && fitness.reaches_quorum,
        TransferReason::Problem(Problem::DiskFull) => is_ready && fitness.has_disk_headroom,
        TransferReason::Problem(Problem::DiskStalled | Problem::ApplyPaused | Problem::ReplicationStalled) => is_ready,
        TransferReason::Priority { own_priority } => {
            fitness.priority > own_priority
                && u128::from(fitness.healthy_for_ms) >= PROBATION_TIME.as_millis()
                && fitness.reaches_quorum
                && candidate.is_reachable
                && !matches!(candidate.progress, ApplyProgress::Behind { .. })
        }
    };
    is_fit && rules::may_take_over(reason.cause(), leader, candidate.condition.as_ref())
}

/// Chooses the best of the eligible `candidates`. The database outranks health, which outranks apply lag, which outranks
/// priority. Only a leader that gives up its database ranks the lag first.
fn choose_successor<'c>(
    reason: TransferReason,
    leader: &Condition,
    candidates: &'c [Candidate],
) -> Option<&'c Candidate> {
    let eligible = candidates
        .iter()
        .filter(|candidate| is_eligible(reason, leader, candidate));
    eligible.max_by_key(|candidate| {
        let is_too_slow = reason.gives_up_database() && matches!(candidate.progress, ApplyProgress::Behind { .. });
        let progress = match candidate.progress {
            ApplyProgress::Unmeasured | ApplyProgress::UpToDate => (true, u64::MAX),
            ApplyProgress::Behind { applied } => (candidate.has_committed_entries, applied),
        };
        (
            candidate.is_reachable,
            !is_too_slow,
            rules::rank_successor(reason.cause(), candidate.condition.as_ref()),
            candidate.fitness.is_healthy,
            candidate.fitness.reaches_quorum,
            progress,
            candidate.fitness.priority,
            candidate.progress != ApplyProgress::Unmeasured,
        )
    })
}

/// Returns whether [`find_successor`] may find a voter, according to the latest health reports.
pub(in crate::raft) fn may_have_successor(node: &RaftNode, reason: TransferReason) -> bool {
    choose_successor(reason, &node.condition(), &list_candidates(node)).is_some()
}

/// Measures the apply lag of the voters for at most `time_max`, and returns the best successor. Returns `None` if no
/// voter is eligible.
pub(in crate::raft) async fn find_successor(
    node: &RaftNode,
    reason: TransferReason,
    time_max: Duration,
) -> Option<Peer> {
    let committed = node.commit_index();
    let mut candidates = list_candidates(node);
    let measure = async |(place, candidate)| (place, measure_candidate(node, candidate, committed, time_max).await);
    let mut measurements: FuturesUnordered<_> = candidates.clone().into_iter().enumerate().map(measure).collect();
    while let Some((place, measured)) = measurements.next().await {
        candidates[place] = measured;
        // Do not wait for a voter that would not be chosen even if it were up to date.
        let best = choose_successor(reason, &node.condition(), &candidates);
        if let Some(best) = best.filter(|best| best.progress != ApplyProgress::Unmeasured) {
            return Some(best.peer.clone());
        }
    }
    None
}

/// Waits until an eligible voter is up to date. Fails once no such voter makes progress.
///
/// The leader keeps accepting writes, so it waits in rounds (Raft dissertation, §4.2.1). Under a load that no voter can
/// keep up with, the rounds stop getting shorter, and waiting any longer would not help. A last round then measures
/// whether a transfer would stop writes for too long.
pub(super) async fn wait_for_up_to_date_voter(node: &RaftNode, reason: TransferReason) -> Result<(), MembershipError> {
    let mut previous_lag = Duration::MAX;
    loop {
        let started_at = Instant::now();
        wait_for_any_voter_to_apply(node, reason, node.commit_index()).await?;
        let lag = started_at.elapsed();
        if lag <= APPLY_LAG_MAX + 2 * node.voter_latency() {
            return Ok(());
        }
        if lag >= previous_lag {
            break;
        }
        previous_lag = lag;
    }
    // A leader with a defective database must not keep serving until the load drops.
    if matches!(reason, TransferReason::Problem(_)) {
        return Ok(());
    }
    let last_round = wait_for_any_voter_to_apply(node, reason, node.commit_index());
    let caught_up = tokio::time::timeout(HANDOVER_LAG_MAX + 2 * node.voter_latency(), last_round).await;
    let message = "cannot transfer leadership without stopping writes for a long time, because the other voters cannot \
                   keep up with the leader; reduce the write load and try again";
    caught_up.map_err(|_| MembershipError::Rejected(message.to_owned()))?
}

/// Waits until an eligible voter has applied the entry at `index`. Fails once no such voter makes progress.
async fn wait_for_any_voter_to_apply(
    node: &RaftNode,
    reason: TransferReason,
    index: u64,
) -> Result<(), MembershipError> {
    let wait = async |peer: Peer| {
        let Some(report) = control::wait_for_peer_to_apply(node, &peer, index, node.timeouts.stall).await else {
            return false;
        };
        let mut candidate = Candidate::new(peer);
        candidate.update(&report);
        is_eligible(reason, &node.condition(), &candidate)
    };
    let mut waits: FuturesUnordered<_> = node.other_voters().into_iter().map(wait).collect();
    while let Some(has_applied) = waits.next().await {
        if has_applied {
            return Ok(());
        }
    }
    Err(MembershipError::NoPeer)
}

fn list_candidates(node: &RaftNode) -> Vec<Candidate> {
    let status = node.status();
    let peers = node.health.peers();
    let to_candidate = |peer: Peer| {
        let id = peer.id;
        let mut candidate = Candidate::new(peer);
        if let Some(report) = peers.get(id) {
            candidate.update(report);
        }
        candidate.is_reachable = node.links.is_reachable(id.0);
        candidate.has_committed_entries = status.match_index(id.0) >= status.committed;
        candidate
    };
    node.other_voters().into_iter().map(to_candidate).collect()
}

/// Updates `candidate` from its health reports, until it has fsynced and applied the entry `committed`, or has turned
/// out not to be up to date, or `time_max` has elapsed.
async fn measure_candidate(node: &RaftNode, mut candidate: Candidate, committed: u64, time_max: Duration) -> Candidate {
    let link = node.links.link_to(&candidate.peer);
    let id = candidate.peer.id.0;
    candidate.progress = ApplyProgress::Behind { applied: 0 };
    let polling = async {
        while let Ok(report) = control::fetch_health_report(&link).await {
            candidate.update(&report);
            candidate.has_committed_entries = node.status().match_index(id) >= Some(committed);
            if candidate.has_committed_entries && report.applied >= committed {
                candidate.progress = ApplyProgress::UpToDate;
                return;
            }
            candidate.progress = ApplyProgress::Behind {
                applied: report.applied,
            };
            tokio::time::sleep(APPLY_POLL_INTERVAL).await;
        }
    };
    // After a timeout, the candidate remains behind.
    let timeout = time_max.min(APPLY_LAG_MAX + 2 * link.status.latency());
    let _ = tokio::time::timeout(timeout, polling).await;
    candidate
}
