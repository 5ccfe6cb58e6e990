//! The one rule that moves leadership away from a leader that is alive.
//!
//! Raft replaces only a leader that has fallen silent. A leader also gives way if it has a [`Problem`] and another voter
//! is a better choice, or if a voter with a higher priority has been healthy for a minute:
//!
//! ```text
//!  stalls ──► own problem ──┐
//!  health reports of peers ─┴─► choose_successor ──► transfer ── no progress ──► step down; the others hold an election
//! ```
//!
//! Leadership must not bounce when all voters have the same problem. Each node therefore reports whether it is healthy
//! ([`Fitness`]), and an unhealthy node is not chosen. A node cannot know whether it could replicate until it is the
//! leader, so a node that gave way for that reason stays unhealthy until the cluster has replicated well for a minute.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use common::Backoff;
use protocol::entry::Command;
use tokio::time::{Instant, timeout};
use tracing::{info, warn};

use crate::error::Error;
use crate::health::Fitness;
use crate::member::{Leadership, NodeId, Peer};
use crate::node::stalls::LocalCondition;
use crate::node::{Inner, Node};
use crate::raft::election::RELUCTANT_ELECTION_TIMEOUTS;
use crate::raft::transfer::TransferOrigin;
use crate::raft::{RaftStatus, control};

#[cfg(test)]
mod tests;

/// How long a node must be healthy before it takes over by priority, or after it has failed to replicate.
const PROBATION_TIME: Duration = Duration::from_secs(60);

/// How long a leader's disk must be full before it gives way. The other disks are likely to fill up at the same time,
/// and their reports need time to arrive.
const FULL_DISK_DELAY: Duration = Duration::from_secs(3);

/// Free space above the watermark that the successor of a leader with a full disk must have. It exceeds the usual
/// fluctuation of the WAL and the log.
const SUCCESSOR_HEADROOM_BYTES: u64 = 16 * 1024 * 1024;

/// Initial delay between attempts to give way. It doubles with each attempt, up to [`PROBATION_TIME`].
const RETRY_DELAY_MIN: Duration = Duration::from_secs(2);

/// A voter waits for this many extra election timeouts if a voter with a higher priority is likely to run for election.
const LOW_PRIORITY_ELECTION_TIMEOUTS: u32 = 3;

/// Why a leader should give way, most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Problem {
    Quarantined,
    /// The node is blocked on an entry, e.g. because the entry crashed it.
    Blocked,
    DiskStalled,
    /// The node has paused applying entries, e.g. because its disk is full or an extension is missing.
    ApplyPaused,
    DiskFull,
    ReplicationStalled,
}

/// What the leader knows about another voter.
#[derive(Clone, Debug)]
struct Voter {
    peer: Peer,
    /// The default value, which is unhealthy, if the voter has not reported.
    fitness: Fitness,
    is_reachable: bool,
    is_quarantined: bool,
    is_blocked: bool,
    /// True if the voter's database passed its latest integrity check.
    is_known_intact: bool,
    has_committed_entries: bool,
}

/// Chooses the voter that should replace a leader with `problem` and `priority`. Health outranks priority.
fn choose_successor(problem: Option<Problem>, priority: i64, voters: &[Voter]) -> Option<&Voter> {
    let is_better = |voter: &&Voter| {
        let fitness = voter.fitness;
        let is_ready = voter.fitness.is_healthy && voter.has_committed_entries;
        match problem {
            // Such a leader cannot serve any write, so even a voter with a lesser problem is an improvement.
            Some(Problem::Quarantined) => true,
            Some(Problem::Blocked) => !voter.is_blocked && fitness != Fitness::default(),
            Some(Problem::DiskFull) => is_ready && fitness.has_disk_headroom,
            Some(Problem::DiskStalled | Problem::ApplyPaused | Problem::ReplicationStalled) => is_ready,
            // Under load, a distant voter always lags a little. `check_before_takeover` lets it catch up.
            None => fitness.priority > priority && u128::from(fitness.healthy_for_ms) >= PROBATION_TIME.as_millis(),
        }
    };
    let candidates = voters
        .iter()
        .filter(|voter| voter.is_reachable && !voter.is_quarantined);
    candidates.filter(is_better).max_by_key(|voter| {
        let Fitness {
            is_healthy, priority, ..
        } = voter.fitness;
        // A quarantined leader resyncs from its successor, whose copy may have the same corruption.
        let can_repair = problem == Some(Problem::Quarantined) && voter.is_known_intact;
        (
            can_repair,
            !voter.is_blocked,
            is_healthy,
            problem.is_none() || voter.has_committed_entries,
            priority,
            voter.has_committed_entries,
        )
    })
}

/// State carried from one application of the rule to the next.
pub(super) struct LeadershipRule {
    /// Since when this node has been healthy and in contact with a leader.
    healthy_since: Option<Instant>,
    /// This node's problem, and since when it has had it.
    problem: Option<(Problem, Instant)>,
    /// Set if this node gave way because it could not replicate: when the cluster last had no leader that replicates.
    on_probation_since: Option<Instant>,
    retry_delays: Backoff,
    /// When this node may next try to give way.
    retry_at: Instant,
}

impl LeadershipRule {
    pub(super) fn new() -> Self {
        Self {
            healthy_since: None,
            problem: None,
            on_probation_since: None,
            retry_delays: Backoff::new(RETRY_DELAY_MIN, PROBATION_TIME),
            retry_at: Instant::now(),
        }
    }

    /// Publishes this node's fitness, and sets how eagerly it runs for election. Called several times per second.
    pub(super) fn assess(&mut self, inner: &Inner, status: &RaftStatus, condition: LocalCondition) {
        let raft_node = &inner.raft_node;
        let now = Instant::now();
        let health = &raft_node.health;
        let problem = find_problem(inner, condition);
        if problem != self.problem.map(|(problem, _)| problem) {
            self.problem = problem.map(|problem| (problem, now));
        }
        let leader = status.leader;
        let is_replicating = leader.is_some_and(|id| match health.peer_fitness(NodeId(id)) {
            Some(fitness) => !fitness.is_replication_stalled,
            None => id == inner.peer.id.0 && !condition.is_replication_stalled,
        });
        let since = self.on_probation_since.map(|at| if is_replicating { at } else { now });
        self.on_probation_since = since.filter(|at| at.elapsed() < PROBATION_TIME);
        let is_healthy = problem.is_none()
            && !condition.is_fsync_slow
            && self.on_probation_since.is_none()
            && !inner.is_leaving.load(Ordering::Relaxed);
        self.healthy_since = (is_healthy && leader.is_some()).then(|| self.healthy_since.unwrap_or(now));
        let healthy_for = self.healthy_since.map_or(Duration::ZERO, |at| at.elapsed());
        health.set_fitness(Fitness {
            priority: inner.config.leader_priority,
            is_healthy,
            healthy_for_ms: u64::try_from(healthy_for.as_millis()).unwrap_or(u64::MAX),
            is_fsync_slow: condition.is_fsync_slow,
            is_disk_full: condition.is_disk_full,
            has_disk_headroom: inner.disk_space.headroom_bytes() >= SUCCESSOR_HEADROOM_BYTES,
            is_replication_stalled: condition.is_replication_stalled,
        });
        raft_node.set_election_delay(election_delay(inner, status, is_healthy));
    }

    /// Returns the work that makes this node give way, if it is the leader and should do so now.
    pub(super) fn decide(
        &mut self,
        inner: &Arc<Inner>,
        status: &RaftStatus,
    ) -> Option<impl Future<Output = ()> + use<>> {
        let raft_node = &inner.raft_node;
        let now = Instant::now();
        if !raft_node.is_leader(Leadership::Active)
            || raft_node.is_transferring_leadership(status.term)
            || now < self.retry_at
        {
            return None;
        }
        let problem = self.problem.map(|(problem, _)| problem);
        let voters = observe_voters(inner, status);
        let can_vote = |id: u64| match voters.iter().find(|voter| voter.peer.id.0 == id) {
            Some(voter) => voter.is_reachable && !voter.fitness.is_fsync_slow,
            None => problem != Some(Problem::DiskStalled),
        };
        let may_give_way = match self.problem {
            None => !raft_node.follows_manual_transfer(),
            Some((Problem::Quarantined | Problem::Blocked, _)) => true,
            Some((Problem::DiskFull | Problem::ApplyPaused, since)) => since.elapsed() >= FULL_DISK_DELAY,
            // Without a quorum that can fsync its votes, the cluster would be left without any leader.
            Some((Problem::DiskStalled, _)) => status.membership.is_quorum(can_vote),
            Some((Problem::ReplicationStalled, _)) => {
                self.on_probation_since.is_none() && status.membership.is_quorum(can_vote)
            }
        };
        if !may_give_way {
            return None;
        }
        let successor = choose_successor(problem, inner.config.leader_priority, &voters)?;
        if now > self.retry_at + PROBATION_TIME {
            self.retry_delays = Backoff::new(RETRY_DELAY_MIN, PROBATION_TIME);
        }
        self.retry_at = now + self.retry_delays.next_delay();
        if problem == Some(Problem::ReplicationStalled) {
            self.on_probation_since = Some(now);
        }
        Some(give_way(inner.clone(), successor.peer.clone(), problem))
    }
}

fn find_problem(inner: &Inner, condition: LocalCondition) -> Option<Problem> {
    let problems = [
        (Problem::Quarantined, inner.health.is_quarantined()),
        (Problem::Blocked, inner.state.apply_wait.blocked_index().is_some()),
        (Problem::DiskStalled, condition.is_disk_stalled),
        (Problem::ApplyPaused, inner.state.apply_wait.reason().is_some()),
        (Problem::DiskFull, condition.is_disk_full),
        (Problem::ReplicationStalled, condition.is_replication_stalled),
    ];
    problems
        .into_iter()
        .find_map(|(problem, is_present)| is_present.then_some(problem))
}

fn observe_voters(inner: &Inner, status: &RaftStatus) -> Vec<Voter> {
    let raft_node = &inner.raft_node;
    let health = &inner.health;
    let observe = |peer: Peer| Voter {
        fitness: health.peer_fitness(peer.id).unwrap_or_default(),
        is_reachable: raft_node.links.is_reachable(peer.id.0),
        is_quarantined: health.is_peer_quarantined(peer.id),
        is_known_intact: health.is_known_intact(peer.id),
        is_blocked: health.has_blocked_entry(peer.id),
        has_committed_entries: status.match_index(peer.id.0) >= status.committed,
        peer,
    };
    raft_node.other_voters().into_iter().map(observe).collect()
}

/// Returns how long this node should leave an election to the other voters.
fn election_delay(inner: &Inner, status: &RaftStatus, is_healthy: bool) -> Duration {
    let raft_node = &inner.raft_node;
    let health = &inner.health;
    // An election is needed only if the leader has failed, so the leader does not count as a candidate.
    let leader = raft_node.last_leader_contact().leader;
    let others = status.membership.voter_ids();
    let rivals = others
        .filter(|id| *id != leader)
        .filter_map(|id| health.peer_fitness(NodeId(id)));
    let best_priority = rivals
        .filter(|rival| rival.is_healthy)
        .map(|rival| rival.priority)
        .max();
    let timeouts = if health.is_quarantined() || inner.should_step_down() || !is_healthy && best_priority.is_some() {
        RELUCTANT_ELECTION_TIMEOUTS
    } else if best_priority > Some(inner.config.leader_priority) {
        LOW_PRIORITY_ELECTION_TIMEOUTS
    } else {
        return Duration::ZERO;
    };
    timeouts * raft_node.timeouts.lease(raft_node.voter_latency())
}

/// Transfers leadership to `successor`, because of `problem` or else because of the successor's priority.
async fn give_way(inner: Arc<Inner>, successor: Peer, problem: Option<Problem>) {
    let to = &successor.name;
    let reason = problem.map_or("another voter has a higher priority", describe_problem);
    let transfer = async {
        match problem {
            Some(_) => warn!(%to, reason, "giving up leadership"),
            None => {
                check_before_takeover(&inner, &successor).await?;
                info!(%to, "giving up leadership to a voter with a higher priority");
            }
        }
        let raft_node = &inner.raft_node;
        let timeout = inner.config.progress_timeout();
        raft_node
            .transfer_leadership(Some(to), TransferOrigin::Automatic(reason), timeout)
            .await
    };
    if let Err(error) = transfer.await
        && inner.raft_node.is_leader(Leadership::Active)
    {
        warn!(%to, %error, "could not transfer leadership, will retry");
    }
}

/// Checks that `successor` can fsync a new entry, and is still healthy. On an idle cluster, a disk that hangs is
/// otherwise indistinguishable from a healthy one.
async fn check_before_takeover(inner: &Arc<Inner>, successor: &Peer) -> Result<(), Error> {
    let raft_node = &inner.raft_node;
    let node = Node { inner: inner.clone() };
    let term = raft_node.term();
    let index = node
        .propose(Command::new(None), inner.config.progress_timeout())
        .await?
        .index;
    let has_entry = || raft_node.status().match_index(successor.id.0) >= Some(index);
    let wait = raft_node.timeouts.durable_step(raft_node.links.latency(successor.id.0));
    let is_flushed = matches!(timeout(wait, raft_node.wait_until(has_entry)).await, Ok(Ok(())));
    let reports = control::fetch_health_reports(raft_node, std::slice::from_ref(successor)).await;
    let is_healthy = reports.values().any(|report| report.fitness.is_healthy);
    let is_same_term = raft_node.term() == term;
    if is_flushed && is_healthy && is_same_term && !raft_node.is_transferring_leadership(term) {
        return Ok(());
    }
    Err(Error::Membership(format!(
        "node {} has a higher priority, but is not ready to take over",
        successor.name
    )))
}

fn describe_problem(problem: Problem) -> &'static str {
    match problem {
        Problem::Quarantined => "this node is in quarantine",
        Problem::Blocked => "this node is blocked on a log entry",
        Problem::DiskStalled => "an fsync on this node does not return",
        Problem::ApplyPaused => "this node cannot apply log entries",
        Problem::DiskFull => "this node's disk is nearly full",
        Problem::ReplicationStalled => "replication to a quorum makes no progress",
    }
}
