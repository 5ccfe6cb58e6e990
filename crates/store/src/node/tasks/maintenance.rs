//! The maintenance loop, which observes this node several times per second, and starts the work that has become due.
//!
//! Its steps share one loop because each uses the measurements of the steps before it, and because an idle node then
//! needs only one timer:
//!
//! ```text
//!  disk ──► leader_monitor ──► downtime ──► progress ──► leadership ──► observer ──► problem_checks
//! ```
//!
//! The loop leaves the file system, which may hang, to a [`DiskWorker`]. Other slow work, such as a snapshot or a
//! membership change, runs in separate tasks, at most one of each kind at a time.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::{debug, warn};

use crate::config::ReapTimeouts;
use crate::database::Databases;
use crate::health::ReplicaHealth;
use crate::member::Peer;
use crate::node::checkpoints::Checkpoints;
use crate::node::components::Components;
use crate::node::handover::Handover;
use crate::node::log_space::LogSpace;
use crate::node::readiness::Readiness;
use crate::node::snapshots::Snapshots;
use crate::node::tasks::change_capture::ChangeExpiry;
use crate::node::tasks::downtime::Downtimes;
use crate::node::tasks::leader_monitor::LeaderMonitor;
use crate::node::tasks::leadership::LeadershipRule;
use crate::node::tasks::maintenance::disk::{DiskCleanup, DiskWorker};
use crate::node::tasks::observer::EventObserver;
use crate::node::tasks::problem_checks::{Observation, ProblemChecks};
use crate::node::tasks::progress::ProgressMonitor;
use crate::node::tasks::spawner::Task;
use crate::node::writer::Writer;
use crate::problems::Reporter;
use crate::raft::membership_changes::MembershipChanges;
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

pub(super) struct Maintenance {
    peer: Peer,
    dir: PathBuf,
    raft_node: Arc<RaftNode>,
    membership_changes: Arc<MembershipChanges>,
    databases: Arc<Databases>,
    applied: watch::Receiver<u64>,
    reap_timeouts: ReapTimeouts,
    disk_worker: DiskWorker,
    disk_cleanup: Arc<DiskCleanup>,
    leader_monitor: LeaderMonitor,
    downtimes: Downtimes,
    progress: ProgressMonitor,
    leadership: LeadershipRule,
    event_observer: EventObserver,
    problem_checks: ProblemChecks,
    compaction: Compaction,
    change_expiry: ChangeExpiry,
    snapshot_checked_at: Instant,
    forks_trimmed_at: Instant,
    slots: TaskSlots,
}

/// The slow work that the loop has started.
#[derive(Default)]
struct TaskSlots {
    purge: TaskSlot,
    log_space: TaskSlot,
    transfer: TaskSlot,
    change_expiry: TaskSlot,
    snapshot: TaskSlot,
    membership_change: TaskSlot,
}

impl Task for Maintenance {
    async fn run(&mut self) {
        loop {
            let is_polling = self.leader_monitor.has_learner() || self.progress.is_timing_fsync();
            // `changed` returns immediately if entries were applied since the last iteration.
            if is_polling
                || tokio::time::timeout(IDLE_INTERVAL_MAX, self.applied.changed())
                    .await
                    .is_ok()
            {
                tokio::time::sleep(BUSY_INTERVAL).await;
            }
            self.raft_node.state.stop_after_failed_fsync(&self.dir);
            self.clean_up_disk().await;
            let status = self.raft_node.status();
            self.observe(&status);
            self.start_due_work(&status);
        }
    }
}

impl Maintenance {
    pub(super) fn new(
        components: &Components,
        writer: Writer,
        handover: Handover,
        readiness: Readiness,
        log_space: Arc<LogSpace>,
    ) -> Self {
        let now = Instant::now();
        Self {
            peer: components.peer.clone(),
            dir: components.config.dir.clone(),
            raft_node: components.consensus.node.clone(),
            membership_changes: components.consensus.membership.clone(),
            databases: components.databases.clone(),
            applied: components.state.applied.subscribe(),
            reap_timeouts: components.config.reap_timeouts,
            problem_checks: ProblemChecks::new(components, readiness),
            disk_worker: DiskWorker::new(components.environment.runner, &components.problems),
            disk_cleanup: Arc::new(DiskCleanup::new(components, log_space.clone())),
            leader_monitor: LeaderMonitor::new(components),
            downtimes: Downtimes::new(now),
            progress: ProgressMonitor::new(components),
            leadership: LeadershipRule::new(components, writer, handover),
            event_observer: EventObserver::new(components),
            compaction: Compaction {
                health: components.health.clone(),
                checkpoints: Checkpoints::new(components),
                snapshots: Snapshots::new(components),
                log_space,
            },
            change_expiry: ChangeExpiry::new(components),
            snapshot_checked_at: now,
            forks_trimmed_at: now,
            slots: TaskSlots::default(),
        }
    }

    async fn clean_up_disk(&mut self) {
        let cleanup = self.disk_cleanup.clone();
        let forks = restart_if_elapsed(&mut self.forks_trimmed_at, FORKS_TRIM_INTERVAL).then(|| self.databases.forks());
        let work = move |reporter: &Reporter| {
            cleanup.run(reporter);
            if let Some(forks) = forks {
                forks.close_unused_connections();
            }
        };
        self.disk_worker.run(work).await;
    }

    fn observe(&mut self, status: &RaftStatus) {
        self.raft_node.state.clocks.detect_suspend();
        self.leader_monitor.observe(status);
        let silence = |id| Some((id, self.raft_node.links.find(id)?.status.time_since_response()));
        let silences = status.membership.ids().filter_map(silence);
        let leader_term = status.is_elected.then_some(status.term);
        self.downtimes.observe(Instant::now(), leader_term, silences);
        self.databases.jobs.log_progress();
        let condition = self.progress.observe(status, &self.downtimes);
        self.leadership.assess(status, condition);
        self.event_observer.observe(status);
        self.problem_checks.run(&Observation {
            status,
            downtimes: &self.downtimes,
            progress: &self.progress,
            condition,
        });
    }

    fn start_due_work(&mut self, status: &RaftStatus) {
        let slots = &mut self.slots;
        if slots.transfer.is_idle()
            && let Some(transfer) = self.leadership.decide(status)
        {
            slots.transfer.spawn_if_idle(transfer);
        }
        let can_snapshot = restart_if_elapsed(&mut self.snapshot_checked_at, SNAPSHOT_INTERVAL_MIN);
        if can_snapshot {
            slots
                .change_expiry
                .spawn_if_idle(self.change_expiry.clone().delete_expired());
        }
        slots.purge.spawn_if_idle(self.compaction.clone().continue_purge());
        slots.log_space.spawn_if_idle(self.compaction.clone().limit_log_size());
        let compaction = self.compaction.clone();
        slots
            .snapshot
            .spawn_if_idle(compaction.checkpoint_and_snapshot(can_snapshot));
        self.start_membership_change(status);
    }

    /// Updates this node's address or promotes a learner, or else removes a member that has been unreachable for longer
    /// than the reap timeout.
    fn start_membership_change(&mut self, status: &RaftStatus) {
        let changes = self.membership_changes.clone();
        let slot = &mut self.slots.membership_change;
        let downtime = |id| self.downtimes.downtime_for_leader(id);
        if changes.has_pending_change(&self.peer) {
            let peer = self.peer.clone();
            slot.spawn_if_idle(async move { changes.run_pending_change(&peer).await });
        } else if let Some(name) = changes.find_member_to_reap(self.reap_timeouts, downtime) {
            let membership = status.membership.clone();
            slot.spawn_if_idle(async move { changes.reap_member(&name, membership).await });
        }
    }
}

/// Returns whether `interval` has elapsed since `started_at`, and if so, starts the next interval.
fn restart_if_elapsed(started_at: &mut Instant, interval: Duration) -> bool {
    let has_elapsed = started_at.elapsed() >= interval;
    if has_elapsed {
        *started_at = Instant::now();
    }
    has_elapsed
}

/// Runs at most one task at a time. `spawn_if_idle` does nothing while the previous task is still running.
#[derive(Default)]
struct TaskSlot(Option<JoinHandle<()>>);

impl TaskSlot {
    fn is_idle(&self) -> bool {
        self.0.as_ref().is_none_or(JoinHandle::is_finished)
    }

    fn spawn_if_idle(&mut self, work: impl Future<Output = ()> + Send + 'static) {
        if self.is_idle() {
            self.0 = Some(tokio::spawn(work));
        }
    }
}

/// Keeps the WAL and the log short.
#[derive(Clone)]
struct Compaction {
    health: Arc<ReplicaHealth>,
    checkpoints: Checkpoints,
    snapshots: Snapshots,
    log_space: Arc<LogSpace>,
}

impl Compaction {
    /// Continues a purge of the log that has waited for a transfer, a corrupt WAL frame or a restart of the WAL.
    async fn continue_purge(self) {
        if self.health.is_quarantined() {
            return;
        }
        if let Err(error) = self.snapshots.continue_purge().await {
            // Raft has stopped, which `tasks::stop_on_raft_exit` reports.
            debug!(%error, "could not purge the log");
        }
    }

    async fn limit_log_size(self) {
        if let Err(error) = self.log_space.review().await {
            warn!(%error, "could not compact the log");
        }
    }

    /// Advances WAL checkpoints, and takes a snapshot if `can_snapshot` is true and a snapshot is due. Both steps first
    /// wait for the batch that is being applied.
    async fn checkpoint_and_snapshot(self, can_snapshot: bool) {
        if self.health.is_quarantined() {
            // A quarantined node does not apply entries, and its write connection may have stopped in the middle of a
            // transaction.
            return;
        }
        if self.snapshots.needs_wal_restart() {
            self.checkpoints.request_restart().await;
        }
        self.checkpoints.finish().await;
        if can_snapshot
            && self.snapshots.is_due()
            && let Err(error) = self.snapshots.take(None).await
        {
            warn!(%error, "could not take a Raft snapshot");
        }
    }
}
