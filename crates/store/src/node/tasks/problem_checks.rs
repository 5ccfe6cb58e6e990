//! Derives the store's [problems](crate::problems) from the state that the node publishes anyway.
//!
//! The maintenance loop calls [`ProblemChecks::run`] several times per second. The checks observe the writer, the disk
//! and the other members from the outside, so they keep working while any of those hangs.
//!
//! Every node reports itself. The leader also reports the other members, because a node whose disk hangs may be unable
//! to report anything.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use apply::changes::ChangeLog;
use common::duration::format_duration;
use raft_log::Log;
use tokio::time::Instant;

use crate::config::Config;
use crate::database::Databases;
use crate::environment::Clock;
use crate::health::blocked::BlockedEntry;
use crate::health::{DatabaseHealth, ReplicaHealth};
use crate::member::Peer;
use crate::node::components::Components;
use crate::node::disk_space::DiskSpace;
use crate::node::readiness::Readiness;
use crate::node::tasks::downtime::Downtimes;
use crate::node::tasks::problem_checks::blocked_entries::BlockedEntries;
use crate::node::tasks::problem_checks::blocking_writes::BlockingWrites;
use crate::node::tasks::problem_checks::disk_trend::DiskTrend;
use crate::node::tasks::problem_checks::lock_saturation::LockSaturation;
use crate::node::tasks::progress::{LocalCondition, ProgressMonitor};
use crate::problems::{Finding, ProblemKind, ProblemList, Reporter};
use crate::raft::election::Elections;
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::{RaftNode, RaftStatus};
use crate::state::NodeState;

mod blocked_entries;
mod blocking_writes;
mod disk_trend;
mod lock_saturation;

/// Elections are frequent if there are more than this many within [`ELECTION_WINDOW`].
const ELECTIONS_MAX: usize = 5;
const ELECTION_WINDOW: Duration = Duration::from_secs(3600);

/// A verification is overdue after this many intervals, and at the earliest after [`VERIFICATION_AGE_MIN`].
const VERIFICATION_INTERVALS_MAX: u32 = 3;
const VERIFICATION_AGE_MIN: Duration = Duration::from_secs(3600);

const SLOW_FSYNC_DESCRIPTION: &str = "fsyncs of the Raft log take more than a second, or do not return";
const DISK_FULL_DESCRIPTION: &str = "free disk space is below -disk-watermark";

/// What the maintenance loop has observed in its current iteration.
pub(super) struct Observation<'o> {
    pub status: &'o RaftStatus,
    pub downtimes: &'o Downtimes,
    pub progress: &'o ProgressMonitor,
    pub condition: LocalCondition,
}

/// State carried from one run of the checks to the next.
pub(super) struct ProblemChecks {
    config: Arc<Config>,
    clock: Arc<dyn Clock>,
    raft_node: Arc<RaftNode>,
    raft_elections: Arc<Elections>,
    transfers: Arc<LeadershipTransfers>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    log: Log,
    changes: ChangeLog,
    databases: Arc<Databases>,
    disk_space: Arc<DiskSpace>,
    problems: ProblemList,
    readiness: Readiness,
    reporter: Reporter,
    blocked_entries: BlockedEntries,
    blocking_writes: BlockingWrites,
    lock_saturation: LockSaturation,
    disk_trend: DiskTrend,
    /// The applied index and the last durable log index at the previous run.
    indexes: (u64, u64),
    /// A commit index that this node has not applied yet, and when the leader reported it.
    lag: Option<(u64, Instant)>,
    leader_term: Option<u64>,
    /// When the recent elections took place, except leadership transfers.
    elections: VecDeque<Instant>,
}

impl ProblemChecks {
    pub(super) fn new(components: &Components, readiness: Readiness) -> Self {
        Self {
            config: components.config.clone(),
            clock: components.environment.clock.clone(),
            raft_node: components.consensus.node.clone(),
            raft_elections: components.consensus.elections.clone(),
            transfers: components.consensus.transfers.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            log: components.log.clone(),
            changes: components.changes.clone(),
            databases: components.databases.clone(),
            disk_space: components.disk_space.clone(),
            problems: components.problems.clone(),
            readiness,
            reporter: components.problems.add_reporter(),
            blocked_entries: BlockedEntries::new(components),
            blocking_writes: BlockingWrites::new(components),
            lock_saturation: LockSaturation::new(components.write_lock.clone()),
            disk_trend: DiskTrend::default(),
            indexes: (0, 0),
            lag: None,
            leader_term: None,
            elections: VecDeque::new(),
        }
    }

    /// Updates the store's problems, and logs the changes of the whole list.
    pub(super) fn run(&mut self, observed: &Observation<'_>) {
        let health = self.health.summary(self.clock.now_us());
        let mut findings = self.check_members(observed);
        findings.extend(self.check_floor());
        findings.extend(self.check_role_flag(observed.status));
        findings.extend(self.check_leader(observed.status));
        findings.extend(self.check_elections(observed.status));
        findings.extend(self.check_catch_up(observed.status));
        findings.extend(self.check_disk(observed.condition));
        findings.extend(self.blocking_writes.check());
        findings.extend(self.lock_saturation.check());
        findings.extend(self.check_database(&health));
        findings.extend(self.blocked_entries.check());
        findings.extend(self.check_unreproduced_commit());
        findings.extend(self.check_write_pause());
        self.report_repair();
        if let Some(description) = self.changes.take_loss() {
            self.problems
                .report_incident(Finding::new(ProblemKind::ChangesLost, description));
        }
        self.reporter.report(findings);
        self.problems.publish_changes();
    }

    fn check_elections(&mut self, status: &RaftStatus) -> Option<Finding> {
        let term = status.leader_term;
        // A read replica is not notified of leadership transfers, so it would count them as elections.
        if status.leader.is_some()
            && let Some(previous) = self.leader_term.replace(term)
            && previous < term
            && status.membership.is_voter(self.raft_node.id().0)
            && !(previous..term).contains(&self.transfers.last().term)
        {
            self.elections.push_back(Instant::now());
        }
        self.elections.retain(|at| at.elapsed() < ELECTION_WINDOW);
        let count = self.elections.len();
        let describe = || format!("there were {count} elections in the last hour");
        (count > ELECTIONS_MAX).then(|| Finding::new(ProblemKind::FrequentElections, describe()))
    }

    /// Reports a node that has a leader, but does not get ready or falls behind.
    fn check_catch_up(&mut self, status: &RaftStatus) -> Option<Finding> {
        let applied = *self.state.applied.borrow();
        let indexes = (applied, self.log.status().flushed.map_or(0, |at| at.index));
        let has_advanced = std::mem::replace(&mut self.indexes, indexes) != indexes;
        let lag = self.lag.take().filter(|(index, _)| applied < *index);
        let leader = status.membership.peer(status.leader?)?;
        // These states have their own problems, or are expected to take long.
        if self.health.is_quarantined()
            || self.state.apply_wait.reason().is_some()
            || self.databases.jobs.is_receiving_database()
        {
            return None;
        }
        if !self.readiness.is_ready() {
            let describe = || format!("catching up with the leader, {leader}, makes no progress");
            return (!has_advanced).then(|| Finding::new(ProblemKind::NotReady, describe()));
        }
        let committed = self.raft_node.last_leader_contact().committed;
        self.lag = lag.or_else(|| (applied < committed).then(|| (committed, Instant::now())));
        let (index, since) = self.lag?;
        let describe = || format!("log entry {index} from the leader, {leader}, has not been applied yet");
        Finding::new_if_due(ProblemKind::ReplicationLag, since.elapsed(), describe)
    }

    fn check_disk(&mut self, condition: LocalCondition) -> Vec<Finding> {
        let mut findings = Vec::new();
        let mut add = |kind, description: &str| findings.push(Finding::new(kind, description));
        let headroom_bytes = self.disk_space.headroom_bytes();
        let low_bytes = self.disk_space.low_bytes();
        self.disk_trend.observe(Instant::now(), headroom_bytes);
        if self.disk_space.is_critical() {
            add(ProblemKind::DiskFull, DISK_FULL_DESCRIPTION);
        } else if condition.is_disk_full {
            let mib = self.disk_space.reusable_bytes() >> 20;
            add(
                ProblemKind::DiskLow,
                &format!("{DISK_FULL_DESCRIPTION}, but the database has {mib} MiB of free pages, which writes reuse"),
            );
        } else if self.disk_space.free_bytes() < low_bytes {
            let mib = low_bytes >> 20;
            add(
                ProblemKind::DiskLow,
                &format!("less than {mib} MiB of disk space are free"),
            );
        } else if self.disk_trend.predicts_full_disk(headroom_bytes) {
            add(
                ProblemKind::DiskLow,
                "at the rate of the last six hours, the disk will be full within a day",
            );
        }
        if condition.is_fsync_slow {
            add(ProblemKind::SlowFsync, SLOW_FSYNC_DESCRIPTION);
        }
        findings
    }

    /// Reports the end of a repair, which can be too short to appear in the metrics.
    fn report_repair(&self) {
        if let Some(description) = self.health.former_database.take_description() {
            let finding = Finding::new(ProblemKind::ReplicaRepaired, description);
            self.problems.report_incident(finding);
        }
    }

    fn check_unreproduced_commit(&self) -> Option<Finding> {
        let description = self.health.unreproduced_commit.description()?;
        Some(Finding::new(ProblemKind::CommitNotReproduced, description))
    }

    fn check_write_pause(&self) -> Option<Finding> {
        let is_paused = self.state.applier.pauses_writes();
        is_paused.then(|| Finding::new(ProblemKind::WritesPaused, "the cluster has the setting writes=paused"))
    }

    /// The flag matters again if the node has to rejoin, e.g. with an empty disk, and the leader then rejects another role.
    fn check_role_flag(&self, status: &RaftStatus) -> Option<Finding> {
        let name = status.membership.peer(self.raft_node.id().0)?.name;
        let description = match (
            status.membership.is_read_replica(self.raft_node.id().0),
            self.config.voter,
        ) {
            (true, true) => format!(
                "this node is a read replica, but was started without -raft-non-voter; add the flag, or run `quorlite node promote {name}`"
            ),
            (false, false) => format!(
                "this node is a voter, but was started with -raft-non-voter; remove the flag, or run `quorlite node demote {name}`"
            ),
            (true, false) | (false, true) => return None,
        };
        Some(Finding::new(ProblemKind::RoleFlagIgnored, description))
    }

    fn check_floor(&self) -> Option<Finding> {
        let (last, floor) = self.raft_node.evidence.find_own_loss(self.raft_node.id().0)?;
        let description = format!(
            "this node acknowledged entry {} of term {}, but its log ends at entry {} of term {}, so its vote does not \
             count until it has caught up",
            floor.index, floor.term, last.index, last.term
        );
        Some(Finding::new(ProblemKind::DataDirectoryOutdated, description))
    }

    fn check_leader(&self, status: &RaftStatus) -> Option<Finding> {
        let members = &status.membership;
        // Until a node has received a membership, the `cluster` crate reports what the node is waiting for.
        if status.leader.is_some() || members.position().is_none() {
            return None;
        }
        let is_unreachable = |id: &u64| *id != self.raft_node.id().0 && !self.raft_node.links.is_reachable(*id);
        let unreachable = members
            .voter_ids()
            .filter(is_unreachable)
            .filter_map(|id| members.peer(id));
        let mut unreachable: Vec<String> = unreachable.map(|peer| peer.to_string()).collect();
        unreachable.sort();
        let mut description = if unreachable.is_empty() {
            "this node has no leader, although it can reach all voters".to_owned()
        } else {
            format!("this node has no leader, and cannot reach {}", unreachable.join(", "))
        };
        let outdated = self.raft_elections.outdated_voters().join(", ");
        if !outdated.is_empty() {
            description = format!(
                "{description}; waiting for a voter with the latest writes, because these voters have started from old \
                 copies of their data directories: {outdated}"
            );
        }
        Some(Finding::new(ProblemKind::NoLeader, description))
    }

    fn check_members(&self, observed: &Observation<'_>) -> Vec<Finding> {
        let me = self.raft_node.id().0;
        let members = &observed.status.membership;
        if !members.contains(me) {
            return Vec::new();
        }
        let mut findings = Vec::new();
        for peer in members.ids().filter(|id| *id != me).filter_map(|id| members.peer(id)) {
            let found = self.check_member(observed, &peer).into_iter();
            findings.extend(found.map(|finding| finding.with_node(&peer.name)));
        }
        findings
    }

    fn check_member(&self, observed: &Observation<'_>, peer: &Peer) -> Vec<Finding> {
        let id = peer.id.0;
        let status = observed.status;
        let members = &status.membership;
        // A read replica needs a route only to the leader, and a follower needs none to the read replicas.
        let is_needed = status.is_elected
            || members.is_voter(id) && (members.is_voter(self.raft_node.id().0) || status.leader.is_none());
        let downtime = observed.downtimes.downtime(id);
        let describe = || format!("{peer} does not respond");
        if is_needed && let Some(finding) = Finding::new_if_due(ProblemKind::NodeUnreachable, downtime, describe) {
            return vec![finding];
        }
        if !status.is_elected {
            return Vec::new();
        }
        let fitness = self.health.peers().fitness(peer.id).unwrap_or_default();
        let mut findings = Vec::new();
        if fitness.is_disk_full {
            findings.push(Finding::new(ProblemKind::DiskFull, DISK_FULL_DESCRIPTION));
        }
        if fitness.is_fsync_slow {
            findings.push(Finding::new(ProblemKind::SlowFsync, SLOW_FSYNC_DESCRIPTION));
        } else if self.raft_node.links.is_reachable(id) {
            let age = observed.progress.time_without_progress(id);
            let describe = || format!("{peer} responds, but receives no log entries");
            findings.extend(Finding::new_if_due(ProblemKind::ReplicationStalled, age, describe));
        }
        findings
    }

    fn check_database(&self, health: &DatabaseHealth) -> Vec<Finding> {
        if let Some(reason) = &health.quarantine {
            let description = self.blocked_entries.describe_quarantine(reason);
            return vec![Finding::new(ProblemKind::Quarantined, description)];
        }
        let mut findings = Vec::new();
        if let Some(corruption) = &health.corruption {
            let description = if health.checksums.has_corrupt_page {
                corruption.clone()
            } else {
                format!("SQLite's integrity check failed: {corruption}")
            };
            findings.push(Finding::new(ProblemKind::DatabaseCorrupt, description));
        }
        if health.checksums.is_unchecked {
            let description = "the disk had no space for the page checksums when this node started";
            findings.push(Finding::new(ProblemKind::PagesUnchecked, description));
        }
        let wait = &self.state.apply_wait;
        if let Some(reason) = wait.reason()
            && !wait.blocked_entry().is_some_and(BlockedEntry::has_different_result)
        {
            findings.push(Finding::new(ProblemKind::ApplyPaused, reason));
        }
        let verification = &health.verification;
        let interval = self.config.verify_interval;
        let age_max = VERIFICATION_AGE_MIN.max(interval.saturating_mul(VERIFICATION_INTERVALS_MAX));
        if let Some(error) = &verification.error {
            let description = format!("the latest verification was not completed: {error}");
            findings.push(Finding::new(ProblemKind::VerificationOverdue, description));
        } else if !interval.is_zero() && verification.age > age_max && verification.running.is_none() {
            let description = format!("no verification was completed within {}", format_duration(age_max));
            findings.push(Finding::new(ProblemKind::VerificationOverdue, description));
        }
        findings
    }
}
