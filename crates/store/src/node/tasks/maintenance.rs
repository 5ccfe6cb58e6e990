//! Periodic background work: snapshots, checkpoints, promotion of new voters, scheduled statements, and the
//! [checks for problems](super::problem_checks).

use std::future::Future;
use std::sync::{Arc, Weak};
use std::time::Duration;

use apply::MaintenanceTimes;
use metrics::{Counter, Registry};
use protocol::request::{OutcomeKind, RequestKind, Statement, WriteReply};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::member::Leadership;
use crate::node::tasks::divergence::PersistentSchedule;
use crate::node::tasks::downtime::Downtimes;
use crate::node::tasks::leadership::LeadershipRule;
use crate::node::tasks::maintenance::disk::DiskWorker;
use crate::node::tasks::observer::EventObserver;
use crate::node::tasks::problem_checks::{Observation, ProblemChecks};
use crate::node::tasks::progress::ProgressMonitor;
use crate::node::tasks::retention;
use crate::node::{Inner, changes};
use crate::problems::Reporter;
use crate::raft::{RaftNode, RaftStatus};

mod disk;
#[cfg(test)]
mod tests;

/// Interval of the maintenance loop while entries are being applied. In the simulator, this interval passes in virtual
/// time.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);

/// Maximum interval of the maintenance loop on an idle node. Even an idle node must detect that the leader is gone, or
/// that other programs are filling the disk.
const IDLE_INTERVAL_MAX: Duration = Duration::from_millis(500);

/// Minimum time between snapshots. Under full load, the entry count threshold alone would trigger several snapshots per
/// second, and each snapshot fsyncs everything that SQLite has written.
const SNAPSHOT_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// How often unused connections are closed in the pool of forks. A fork is the private view of the database in which an
/// interactive transaction runs.
const FORKS_TRIM_INTERVAL: Duration = Duration::from_secs(10);

/// Runs the maintenance loop until the node stops or is dropped.
///
/// The loop leaves the file system, which may hang, to a [`DiskWorker`]. Other slow work runs in separate tasks, at most
/// one of each kind at a time.
pub(crate) async fn run(inner: Weak<Inner>) {
    let Some(node) = inner.upgrade() else { return };
    let mut applied = node.state.applied.subscribe();
    let mut problem_checks = ProblemChecks::new(&node);
    let mut disk_worker = DiskWorker::new(node.environment.runner, &node.problems);
    let mut observed = ObservedCluster::new(&node.environment.metrics);
    drop(node);
    let mut event_observer = EventObserver::default();
    let mut snapshot_checked = Instant::now();
    let mut forks_trimmed = Instant::now();
    let mut downtimes = Downtimes::new(Instant::now());
    let mut progress = ProgressMonitor::new();
    let mut leadership = LeadershipRule::new();
    let [
        mut snapshots,
        mut membership_changes,
        mut expiries,
        mut transfers,
        mut purges,
    ] = <[TaskSlot; 5]>::default();
    loop {
        let is_polling = observed.has_learner || progress.is_timing_fsync();
        // `changed` returns immediately if entries were applied since the last iteration.
        if is_polling || tokio::time::timeout(IDLE_INTERVAL_MAX, applied.changed()).await.is_ok() {
            tokio::time::sleep(BUSY_INTERVAL).await;
        }
        let Some(inner) = inner.upgrade() else { return };
        if inner.state.stopped.borrow().is_some() || *inner.closing.borrow() {
            return;
        }
        let trims_forks = forks_trimmed.elapsed() >= FORKS_TRIM_INTERVAL;
        if trims_forks {
            forks_trimmed = Instant::now();
        }
        let node = inner.clone();
        let disk_work = move |reporter: &Reporter| {
            disk::maintain(&node, reporter);
            if trims_forks {
                node.databases.forks().close_unused_connections();
            }
        };
        disk_worker.run(disk_work).await;
        let status = inner.raft_node.status();
        observe_cluster(&inner, &status, &mut observed);
        observe_downtimes(&inner, &status, &mut downtimes);
        purges.spawn_if_idle(|| retention::catch_up_on_purges(inner.clone()));
        inner.databases.jobs.log_progress();
        let condition = progress.observe(&inner, &status, &downtimes);
        leadership.assess(&inner, &status, condition);
        event_observer.observe(&inner, &status);
        let observation = Observation {
            status: &status,
            downtimes: &downtimes,
            progress: &progress,
            condition,
        };
        problem_checks.run(&inner, &observation);
        if let Some(transfer) = transfers
            .is_idle()
            .then(|| leadership.decide(&inner, &status))
            .flatten()
        {
            transfers.spawn_if_idle(|| transfer);
        }
        let can_snapshot = snapshot_checked.elapsed() >= SNAPSHOT_INTERVAL_MIN;
        if can_snapshot {
            snapshot_checked = Instant::now();
            expiries.spawn_if_idle(|| changes::delete_expired_changes(inner.clone()));
        }
        snapshots.spawn_if_idle(|| checkpoint_and_snapshot(inner.clone(), can_snapshot));
        if inner.raft_node.has_pending_change(&inner.peer) {
            membership_changes.spawn_if_idle(|| finish_membership_changes(inner.clone()));
        } else if let Some(name) = member_to_reap(&inner, &downtimes) {
            membership_changes.spawn_if_idle(|| async move { inner.raft_node.reap_member(&name).await });
        }
    }
}

/// Runs at most one task at a time. `spawn_if_idle` does nothing while the previous task is still running.
#[derive(Default)]
struct TaskSlot(Option<JoinHandle<()>>);

impl TaskSlot {
    fn is_idle(&self) -> bool {
        self.0.as_ref().is_none_or(JoinHandle::is_finished)
    }

    fn spawn_if_idle<F: Future<Output = ()> + Send + 'static>(&mut self, work: impl FnOnce() -> F) {
        if self.is_idle() {
            self.0 = Some(tokio::spawn(work()));
        }
    }
}

/// The cluster state as of the previous maintenance iteration.
#[derive(Default)]
struct ObservedCluster {
    /// The last known leader and its term, and whether it is still presumed to be alive.
    leader: Option<(u64, u64)>,
    has_leader: bool,
    was_elected: bool,
    /// The ID of the cluster of which this node was last a member.
    cluster_id: u64,
    /// Whether this leader has a learner to promote. No log entry signals that the learner has caught up, so the loop
    /// must poll.
    has_learner: bool,
    leader_changes: Counter,
    elections_won: Counter,
}

impl ObservedCluster {
    fn new(registry: &Registry) -> Self {
        Self {
            leader_changes: registry.counter(
                "quorlite_raft_leader_changes_total",
                "Total number of observed leader changes.",
            ),
            elections_won: registry.counter(
                "quorlite_raft_elections_won_total",
                "Total number of times that this node became the leader.",
            ),
            ..Self::default()
        }
    }
}

/// Handles leader and membership changes.
fn observe_cluster(inner: &Inner, status: &RaftStatus, observed: &mut ObservedCluster) {
    log_leader_change(inner, status, observed);
    inner.raft_node.record_leadership();
    inner.raft_node.maintain_links();
    let was_leader = std::mem::replace(&mut observed.was_elected, status.is_elected);
    // A removed leader remains elected while it hands over. Its timer ends the term after at most the stall timeout and a
    // few heartbeats, even if no successor takes over.
    if inner.config.stops_when_removed && status.is_removed && was_leader && !status.is_elected {
        info!("this node was removed from the cluster while it was the leader; stopping Raft");
        let raft_node = inner.raft_node.clone();
        tokio::spawn(async move { raft_node.shutdown().await });
    }
    let membership = &status.membership;
    observed.has_learner = status.is_elected && membership.members().iter().any(|member| member.catching_up);
    // Adopt the cluster ID only from a membership that includes this node. After quorum-loss recovery, a node may
    // receive entries from before the recovery, which list the old cluster's members.
    if membership.contains(inner.peer.id.0) {
        observed.cluster_id = membership.cluster_id();
        inner.environment.transport.set_cluster_id(observed.cluster_id);
    } else if observed.cluster_id != 0 && membership.cluster_id() == observed.cluster_id {
        // As after a restart, a removed node no longer presents itself as a member of the cluster.
        inner.environment.transport.set_cluster_id(0);
    }
}

fn observe_downtimes(inner: &Inner, status: &RaftStatus, downtimes: &mut Downtimes) {
    let links = &inner.raft_node.links;
    let silence = |id| Some((id, links.find(id)?.status.time_since_response()));
    let leader_term = status.is_elected.then_some(status.term);
    downtimes.observe(Instant::now(), leader_term, status.membership.ids().filter_map(silence));
}

/// Logs leader changes and updates the election metrics.
fn log_leader_change(inner: &Inner, status: &RaftStatus, observed: &mut ObservedCluster) {
    let term = status.leader_term;
    let had_leader = std::mem::replace(&mut observed.has_leader, status.leader.is_some());
    let Some(id) = status.leader else {
        if had_leader {
            info!(term, "this node does not know of a leader");
        }
        return;
    };
    let is_new = observed.leader.replace((id, term)) != Some((id, term));
    let is_own = id == inner.peer.id.0;
    if is_new {
        observed.leader_changes.inc();
    }
    if is_own && is_new {
        observed.elections_won.inc();
        info!(term, "became leader");
    } else if !is_own && (is_new || !had_leader) {
        info!(term, leader = status.membership.describe_member(id), "following leader");
    }
}

/// Returns the name of a member to remove automatically because it has been unreachable for longer than the reap
/// timeout.
fn member_to_reap(inner: &Inner, downtimes: &Downtimes) -> Option<String> {
    let downtime = |id| downtimes.downtime_for_leader(id);
    inner
        .raft_node
        .find_member_to_reap(inner.config.reap_timeouts, downtime)
}

/// Performs at most one pending membership change, and waits until it is committed, fails or times out.
async fn finish_membership_changes(inner: Arc<Inner>) {
    inner.raft_node.run_pending_change(&inner.peer).await;
}

/// Advances WAL checkpoints, and takes a snapshot if `can_snapshot` is true and a snapshot is due. Both steps first
/// wait for the batch that is being applied.
async fn checkpoint_and_snapshot(inner: Arc<Inner>, can_snapshot: bool) {
    if inner.health.is_quarantined() {
        // A quarantined node does not apply entries, and its write connection may have stopped in the middle of a
        // transaction.
        return;
    }
    inner.checkpoints.finish().await;
    if can_snapshot
        && inner.snapshots.is_due()
        && let Err(error) = inner.snapshots.take(None).await
    {
        warn!(%error, "could not take a Raft snapshot");
    }
}

/// Stops the node if Raft exits unexpectedly.
pub(crate) async fn stop_on_raft_exit(raft_node: Arc<RaftNode>) {
    if let Some(reason) = raft_node.wait_stopped().await {
        // Shut openraft down first, because `NodeState::stop` makes other tasks abandon their pending calls to
        // openraft.
        raft_node.shutdown().await;
        raft_node.state.stop(reason);
    }
}

/// How often to check whether a scheduled VACUUM or ANALYZE is due.
const SCHEDULE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a scheduled statement may wait for other writes and for a quorum.
const SCHEDULED_STATEMENT_TIMEOUT: Duration = Duration::from_secs(3600);

/// Runs VACUUM and ANALYZE on a schedule (`-auto-vacuum-int`, `-auto-optimize-int`) until the node stops or is dropped.
/// Returns immediately if nothing is scheduled.
///
/// The leader proposes them like client writes. Every node records in its data directory when it last applied each
/// statement, regardless of who requested it. The schedule therefore survives leader changes and restarts.
pub(crate) async fn run_scheduled_statements(inner: Weak<Inner>) {
    let mut jobs = inner
        .upgrade()
        .map_or_else(Vec::new, |inner| load_scheduled_statements(&inner));
    while !jobs.is_empty() {
        tokio::time::sleep(SCHEDULE_CHECK_INTERVAL).await;
        let Some(inner) = inner.upgrade() else { return };
        if inner.state.stopped.borrow().is_some() || *inner.closing.borrow() {
            return;
        }
        for job in &mut jobs {
            job.run_if_due(&inner).await;
        }
    }
}

/// A statement that runs periodically on all nodes.
struct ScheduledStatement {
    statement: &'static str,
    schedule: PersistentSchedule,
    /// Selects this statement's field of [`MaintenanceTimes`], i.e. when this process last applied the statement.
    last_applied_at: fn(&MaintenanceTimes) -> Option<Instant>,
}

fn load_scheduled_statements(inner: &Inner) -> Vec<ScheduledStatement> {
    let now = Instant::now();
    let now_us = inner.environment.clock.now_us();
    let config = &inner.config;
    let job = |statement, file, interval, last| ScheduledStatement {
        statement,
        schedule: PersistentSchedule::open(&config.dir, file, interval, now, now_us),
        last_applied_at: last,
    };
    let mut jobs = Vec::new();
    if !config.vacuum_interval.is_zero() {
        jobs.push(job("VACUUM", "vacuumed", config.vacuum_interval, |last| last.vacuum));
    }
    if !config.analyze_interval.is_zero() {
        jobs.push(job("ANALYZE", "analyzed", config.analyze_interval, |last| last.analyze));
    }
    jobs
}

impl ScheduledStatement {
    /// Proposes the statement if it is due and this node is the leader.
    async fn run_if_due(&mut self, inner: &Arc<Inner>) {
        let last = (self.last_applied_at)(&inner.state.applier.last_maintenance());
        self.schedule.record_run(last, inner.environment.clock.now_us());
        if !inner.raft_node.is_leader(Leadership::Current) || !self.schedule.is_due(Instant::now()) {
            return;
        }
        info!(statement = self.statement, "running scheduled statement");
        let write = inner
            .writer
            .stamp(vec![Statement::new(self.statement)], RequestKind::Execute, true);
        let failure = match inner.writer.write(write, SCHEDULED_STATEMENT_TIMEOUT).await {
            Ok(reply) => error_message(reply),
            Err(error) => Some(error.to_string()),
        };
        if let Some(error) = failure {
            warn!(
                statement = self.statement,
                error, "scheduled statement failed; retrying at the next interval"
            );
            self.schedule
                .record_run(Some(Instant::now()), inner.environment.clock.now_us());
        }
    }
}

/// Returns the error message of a single-statement write, or `None` if it succeeded.
fn error_message(reply: WriteReply) -> Option<String> {
    let outcome = reply.outcomes.into_iter().next().and_then(|outcome| outcome.kind);
    match (reply.error, outcome) {
        (Some(failure), _) => Some(failure.message),
        (None, Some(OutcomeKind::Error(error))) => Some(error.message),
        (None, _) => None,
    }
}
