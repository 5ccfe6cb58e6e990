//! The one rule that moves leadership away from a leader that is alive.
//!
//! Raft replaces only a leader that has fallen silent. A leader also gives way if it has a [`Problem`] and another voter
//! is a better choice, or if a voter with a higher priority has been healthy for a minute:
//!
//! ```text
//!  checks ──► own problem ──┐
//!  health reports of peers ─┴─► successor ─────────► transfer ── no progress ──► step down; the others hold an
//!  election
//! ```
//!
//! Leadership must not bounce when all voters have the same problem. Each node therefore reports whether it is healthy
//! ([`Fitness`]), and an unhealthy node is not chosen. A node cannot know whether it could replicate until it is the
//! leader, so a node that gave way for that reason stays unhealthy until the cluster has replicated well for a minute.
//!
//! [`rules`] decides when a defect of the database is a problem, and who may then take over.
//!
//! A transfer by priority is optional, but interrupts writes if the successor fails to take over. Any voter may be the
//! leader afterward, so every voter that has seen such a failure backs off before the next attempt.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use common::Backoff;
use protocol::entry::Command;
use protocol::fault;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::error::{Error, MembershipError};
use crate::health::ReplicaHealth;
use crate::health::condition::Progress;
use crate::health::report::{Fitness, PeerReports};
use crate::health::rules::{self, Defect};
use crate::member::{Leadership, NodeId};
use crate::node::components::Components;
use crate::node::disk_space::DiskSpace;
use crate::node::handover::Handover;
use crate::node::tasks::leadership::override_rule::OverrideRule;
use crate::node::tasks::leadership::write_gate::WriteGate;
use crate::node::tasks::progress::LocalCondition;
use crate::node::writer::Writer;
use crate::raft::election::successor::{PROBATION_TIME, Problem, TransferReason};
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::election::{Elections, RELUCTANT_ELECTION_TIMEOUTS};
use crate::raft::{RaftNode, RaftStatus, TransferKind};
use crate::state::NodeState;

mod override_rule;
mod write_gate;

/// How long a leader's disk must be full before it gives way. The other disks are likely to fill up at the same time,
/// and their reports need time to arrive.
const FULL_DISK_DELAY: Duration = Duration::from_secs(3);

/// Free space above the watermark that the successor of a leader with a full disk must have. It exceeds the usual
/// fluctuation of the WAL and the log.
const SUCCESSOR_HEADROOM_BYTES: u64 = 16 * 1024 * 1024;

/// Initial delay between attempts to give way. It doubles with each attempt, up to [`PROBATION_TIME`].
const RETRY_DELAY_MIN: Duration = Duration::from_secs(2);

/// Delay after a preferred voter has failed to take over. It doubles with each failure, up to [`TAKEOVER_DELAY_MAX`].
const TAKEOVER_DELAY_MIN: Duration = Duration::from_secs(2 * 60);

const TAKEOVER_DELAY_MAX: Duration = Duration::from_secs(6 * 3600);

/// A voter waits for this many extra election timeouts if a voter with a higher priority is likely to run for election.
const LOW_PRIORITY_ELECTION_TIMEOUTS: u32 = 3;

/// When the next attempt is allowed.
struct RetrySchedule {
    delays: Backoff,
    not_before: Instant,
}

impl RetrySchedule {
    fn new(delay_min: Duration, delay_max: Duration) -> Self {
        Self {
            delays: Backoff::new(delay_min, delay_max),
            not_before: Instant::now(),
        }
    }

    fn is_due(&self) -> bool {
        Instant::now() >= self.not_before
    }

    fn back_off(&mut self) {
        self.not_before = Instant::now() + self.delays.next_delay();
    }
}

/// State carried from one application of the rule to the next.
pub(super) struct LeadershipRule {
    raft_node: Arc<RaftNode>,
    elections: Arc<Elections>,
    transfers: Arc<LeadershipTransfers>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    disk_space: Arc<DiskSpace>,
    writer: Writer,
    handover: Handover,
    priority: i64,
    write_gate: WriteGate,
    override_rule: OverrideRule,
    /// Since when this node has been healthy and in contact with a leader and a quorum.
    healthy_since: Option<Instant>,
    /// Since when [`is_unreachable_for_quorum`] has been true for this node.
    unreachable_since: Option<Instant>,
    /// This node's problem, and since when it has had it.
    problem: Option<(Problem, Instant)>,
    /// Set if this node gave way because it could not replicate: when the cluster last had no leader that replicates.
    on_probation_since: Option<Instant>,
    /// The attempts to give way because of a problem.
    necessary_attempts: RetrySchedule,
    /// The attempts to give way by priority. Most end without a transfer, because the successor is not up to date.
    optional_attempts: RetrySchedule,
    /// The transfers by priority, from any leader, after which the successor did not become the leader.
    failed_takeovers: RetrySchedule,
    /// The term that ended with the last transfer by priority whose outcome this node has seen.
    observed_transfer_term: u64,
}

impl LeadershipRule {
    pub(super) fn new(components: &Components, writer: Writer, handover: Handover) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            elections: components.consensus.elections.clone(),
            transfers: components.consensus.transfers.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            disk_space: components.disk_space.clone(),
            writer,
            handover,
            priority: components.config.leader_priority,
            write_gate: WriteGate::new(components),
            override_rule: OverrideRule::new(components),
            healthy_since: None,
            unreachable_since: None,
            problem: None,
            on_probation_since: None,
            necessary_attempts: RetrySchedule::new(RETRY_DELAY_MIN, PROBATION_TIME),
            optional_attempts: RetrySchedule::new(RETRY_DELAY_MIN, PROBATION_TIME),
            failed_takeovers: RetrySchedule::new(TAKEOVER_DELAY_MIN, TAKEOVER_DELAY_MAX),
            observed_transfer_term: 0,
        }
    }

    /// Publishes this node's fitness, and sets how eagerly it runs for election. Called several times per second.
    pub(super) fn assess(&mut self, status: &RaftStatus, condition: LocalCondition) {
        let raft_node = &self.raft_node;
        let now = Instant::now();
        let peers = self.health.peers();
        let is_unreachable = is_unreachable_for_quorum(raft_node.id(), status, &peers);
        self.unreachable_since = is_unreachable.then(|| self.unreachable_since.unwrap_or(now));
        let problem = self.find_problem(condition);
        if problem != self.problem.map(|(problem, _)| problem) {
            self.problem = problem.map(|problem| (problem, now));
        }
        let leader = status.leader;
        let is_replicating = leader.is_some_and(|id| match peers.fitness(NodeId(id)) {
            Some(fitness) => !fitness.is_replication_stalled,
            None => id == raft_node.id().0 && !condition.is_replication_stalled,
        });
        let since = self.on_probation_since.map(|at| if is_replicating { at } else { now });
        self.on_probation_since = since.filter(|at| at.elapsed() < PROBATION_TIME);
        let is_healthy = problem.is_none()
            && !condition.is_fsync_slow
            && self.on_probation_since.is_none()
            && !self.handover.is_leaving();
        let has_responded = |id| id == raft_node.id().0 || peers.fitness(NodeId(id)).is_some();
        let reaches_quorum = status.membership.is_quorum(has_responded);
        // Taking over by priority must not cut off the clients of even one voter.
        let is_reachable = !peers.voters().any(|voter| peers.is_cut_off_from(voter, raft_node.id()));
        let is_connected = leader.is_some() && reaches_quorum && is_reachable;
        self.healthy_since = (is_healthy && is_connected).then(|| self.healthy_since.unwrap_or(now));
        let healthy_for = self.healthy_since.map_or(Duration::ZERO, |at| at.elapsed());
        *self.health.fitness.lock() = Fitness {
            priority: self.priority,
            is_healthy,
            healthy_for_ms: u64::try_from(healthy_for.as_millis()).unwrap_or(u64::MAX),
            is_fsync_slow: condition.is_fsync_slow,
            is_disk_full: self.disk_space.is_critical(),
            has_disk_headroom: self.disk_space.headroom_bytes() >= SUCCESSOR_HEADROOM_BYTES,
            is_replication_stalled: condition.is_replication_stalled,
            reaches_quorum,
        };
        self.elections
            .set_election_delay(self.election_delay(status, is_healthy));
        self.observe_takeover(status);
        self.write_gate.update();
        self.override_rule.allow_if_needed(status);
    }

    /// Backs off if a transfer by priority has resulted in a leader other than its successor.
    fn observe_takeover(&mut self, status: &RaftStatus) {
        let Some(leader) = status.leader else { return };
        let transfer = self.transfers.last();
        let has_ended = self.observed_transfer_term < transfer.term && transfer.term < status.leader_term;
        if transfer.kind != TransferKind::Optional || !has_ended {
            return;
        }
        self.observed_transfer_term = transfer.term;
        if leader == transfer.successor {
            self.failed_takeovers = RetrySchedule::new(TAKEOVER_DELAY_MIN, TAKEOVER_DELAY_MAX);
        } else {
            self.failed_takeovers.back_off();
        }
    }

    /// Returns the work that makes this node give way, if it is the leader and should do so now.
    pub(super) fn decide(&mut self, status: &RaftStatus) -> Option<impl Future<Output = ()> + use<>> {
        let raft_node = &self.raft_node;
        if !raft_node.is_leader(Leadership::Active) || self.transfers.is_transferring_leadership(status.term) {
            return None;
        }
        let problem = self.problem.map(|(problem, _)| problem);
        let can_vote = |id: u64| {
            if id == raft_node.id().0 {
                return !matches!(problem, Some(Problem::DiskStalled | Problem::Unreachable));
            }
            let fitness = self.health.peers().fitness(NodeId(id)).unwrap_or_default();
            raft_node.links.is_reachable(id) && !fitness.is_fsync_slow
        };
        let may_give_way = match self.problem {
            None => self.failed_takeovers.is_due() && !self.transfers.follows_manual_transfer(),
            Some((Problem::Database(_), _)) => true,
            Some((Problem::DiskFull | Problem::ApplyPaused, since)) => since.elapsed() >= FULL_DISK_DELAY,
            // Without a quorum that can fsync its votes, the cluster would be left without any leader.
            Some((Problem::DiskStalled | Problem::Unreachable, _)) => status.membership.is_quorum(can_vote),
            Some((Problem::ReplicationStalled, _)) => {
                self.on_probation_since.is_none() && status.membership.is_quorum(can_vote)
            }
        };
        let own_priority = self.priority;
        let (reason, attempts) = match problem {
            Some(problem) => (TransferReason::Problem(problem), &mut self.necessary_attempts),
            None => (TransferReason::Priority { own_priority }, &mut self.optional_attempts),
        };
        if !may_give_way || !attempts.is_due() || !self.transfers.may_have_successor(reason) {
            return None;
        }
        if attempts.not_before.elapsed() > PROBATION_TIME {
            *attempts = RetrySchedule::new(RETRY_DELAY_MIN, PROBATION_TIME);
        }
        attempts.back_off();
        if problem == Some(Problem::ReplicationStalled) {
            self.on_probation_since = Some(Instant::now());
        }
        Some(give_way(
            self.raft_node.clone(),
            self.transfers.clone(),
            self.writer.clone(),
            self.handover.clone(),
            reason,
        ))
    }

    fn find_problem(&self, condition: LocalCondition) -> Option<Problem> {
        if let Some(defect) = rules::find_defect(&self.raft_node.condition(), self.health.local_findings()) {
            return Some(Problem::Database(defect));
        }
        // The reports lag behind, e.g. after this node has restarted.
        let unreachable_for = self.unreachable_since.map_or(Duration::ZERO, |at| at.elapsed());
        let is_directory_missing = self.health.is_directory_missing.load(Ordering::Relaxed);
        let problems = [
            (Problem::DiskStalled, condition.is_disk_stalled),
            (Problem::ApplyPaused, self.state.apply_wait.reason().is_some()),
            (Problem::ApplyPaused, is_directory_missing),
            (Problem::Unreachable, unreachable_for >= self.raft_node.timeouts.stall),
            (Problem::DiskFull, condition.is_disk_full),
            (Problem::ReplicationStalled, condition.is_replication_stalled),
        ];
        problems
            .into_iter()
            .find_map(|(problem, is_present)| is_present.then_some(problem))
    }

    /// Returns how long this node should leave an election to the other voters.
    fn election_delay(&self, status: &RaftStatus, is_healthy: bool) -> Duration {
        let raft_node = &self.raft_node;
        let peers = self.health.peers();
        // An election is needed only if the leader has failed, so the leader does not count as a candidate.
        let leader = raft_node.last_leader_contact().leader;
        let others = status.membership.voter_ids();
        let rivals = others
            .filter(|id| *id != leader)
            .filter_map(|id| peers.fitness(NodeId(id)));
        let best_priority = rivals
            .filter(|rival| rival.is_healthy)
            .map(|rival| rival.priority)
            .max();
        let needs_resync = match raft_node.condition().progress {
            Progress::Applying => false,
            Progress::Blocked(_) => self.transfers.may_have_successor(Defect::Blocked.into()),
            Progress::Quarantined { .. } => true,
        };
        let timeouts = if needs_resync || !is_healthy && best_priority.is_some() {
            RELUCTANT_ELECTION_TIMEOUTS
        } else if best_priority > Some(self.priority) {
            LOW_PRIORITY_ELECTION_TIMEOUTS
        } else {
            return Duration::ZERO;
        };
        timeouts * raft_node.timeouts.lease(raft_node.voter_latency())
    }
}

/// Returns whether a quorum of voters cannot connect to `me`, although one of them has connections to and from the rest.
/// For example, a firewall that blocks only incoming connections does not keep `me` from winning elections.
fn is_unreachable_for_quorum(me: NodeId, status: &RaftStatus, peers: &PeerReports) -> bool {
    fault!(KeepUnreachableLeader, return false);
    let cut_off: Vec<NodeId> = peers
        .voters()
        .filter(|voter| peers.is_cut_off_from(*voter, me))
        .collect();
    let are_connected = |one, other| !peers.is_cut_off_from(one, other) && !peers.is_cut_off_from(other, one);
    cut_off.iter().any(|successor| {
        let could_follow = |id| cut_off.contains(&NodeId(id)) && are_connected(NodeId(id), *successor);
        status.membership.is_quorum(could_follow)
    })
}

/// Transfers leadership to the best successor, and logs a failure.
async fn give_way(
    raft_node: Arc<RaftNode>,
    transfers: Arc<LeadershipTransfers>,
    writer: Writer,
    handover: Handover,
    reason: TransferReason,
) {
    let timeout = raft_node.timeouts.stall;
    let transfer = async {
        if reason.kind() == TransferKind::Optional {
            // The successor must then fsync and apply this entry. On an idle cluster, a disk that hangs is otherwise
            // indistinguishable from a healthy one.
            writer.propose(Command::new(None), timeout).await?;
            handover.run_planned_transfer(None, reason, timeout).await
        } else if reason.gives_up_database() {
            handover.hand_over_to_up_to_date_voter(reason).await
        } else {
            warn!(reason = reason.describe(), "giving up leadership");
            transfers.transfer_leadership(None, reason, timeout).await
        }
    };
    match transfer.await {
        Err(Error::Membership(MembershipError::NoPeer)) => {
            info!("no voter is ready to take over leadership, will retry")
        }
        Err(error) if raft_node.is_leader(Leadership::Active) => {
            warn!(%error, "could not transfer leadership, will retry");
        }
        Ok(()) | Err(_) => {}
    }
}
