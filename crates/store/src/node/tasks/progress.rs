//! Measures whether this node's disk and its replication make progress.
//!
//! A node that responds to heartbeats is not necessarily useful. Its fsync may hang, its disk may be full, or the network
//! may drop every packet that is larger than a heartbeat. This module therefore watches progress instead. Its
//! measurements are the input of [`super::leadership`] and [`super::problem_checks`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raft_log::Log;
use tokio::time::Instant;

use crate::health::ReplicaHealth;
use crate::node::components::Components;
use crate::node::disk_space::DiskSpace;
use crate::node::proposal_queue::ProposalQueue;
use crate::node::tasks::downtime::Downtimes;
use crate::raft::{RaftNode, RaftStatus};
use crate::state::NodeState;

#[cfg(test)]
mod tests;

/// An fsync is slow if it takes longer than this, which is twice the supported latency.
const SLOW_FSYNC_TIME: Duration = Duration::from_secs(1);

/// A disk is slow once its slow fsyncs add up to this time. An occasional slow fsync is normal on a shared disk.
const SLOW_DISK_TIME: Duration = Duration::from_secs(3);

/// Slow fsyncs are forgotten after this time without another one.
const SLOW_DISK_RECOVERY_TIME: Duration = Duration::from_secs(15);

/// How often the disk is tested while writes are waiting but none is being applied.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The state of this node's disk and replication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LocalCondition {
    pub is_fsync_slow: bool,
    /// An fsync has been running for longer than the stall timeout.
    pub is_disk_stalled: bool,
    pub is_disk_full: bool,
    /// This node is the leader, and its replication to a quorum has made no progress for the stall timeout.
    pub is_replication_stalled: bool,
}

/// State carried from one observation to the next.
pub(super) struct ProgressMonitor {
    raft_node: Arc<RaftNode>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    log: Log,
    disk_space: Arc<DiskSpace>,
    proposal_queue: Arc<ProposalQueue>,
    timeout: Duration,
    fsync: FsyncMonitor,
    /// The applied index, and when it last advanced, there was nothing to apply, or the disk was tested.
    applied: (u64, Instant),
    /// While this node is the leader, each follower's match index, and when it last advanced or was up to date.
    followers: BTreeMap<u64, (Option<u64>, Instant)>,
}

impl ProgressMonitor {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            log: components.log.clone(),
            disk_space: components.disk_space.clone(),
            proposal_queue: components.proposal_queue.clone(),
            timeout: components.config.progress_timeout(),
            fsync: FsyncMonitor::default(),
            applied: (0, Instant::now()),
            followers: BTreeMap::new(),
        }
    }

    /// Returns whether an fsync is running, whose duration is measured more precisely by observing more often.
    pub(super) fn is_timing_fsync(&self) -> bool {
        self.fsync.running.is_some()
    }

    /// Updates the measurements. Called several times per second.
    pub(super) fn observe(&mut self, status: &RaftStatus, downtimes: &Downtimes) -> LocalCondition {
        let log = self.log.status();
        self.fsync
            .observe(log.is_flushing.then_some(log.flushes), Instant::now());
        if !log.is_flushing {
            self.probe_disk_if_stuck();
        }
        self.observe_followers(status, downtimes.last_pause());
        let has_progress = |id| self.time_without_progress(id) < self.timeout;
        LocalCondition {
            is_fsync_slow: self.fsync.is_slow(),
            is_disk_stalled: self.fsync.running_for >= self.timeout,
            is_disk_full: self.disk_space.is_full(),
            is_replication_stalled: !self.followers.is_empty() && !status.membership.is_quorum(has_progress),
        }
    }

    /// Writes to the log if the apply thread seems stuck. Its own I/O cannot be observed, and while it waits for a hung
    /// disk, nothing else is appended. If the thread is merely running a slow statement, the probe succeeds.
    fn probe_disk_if_stuck(&mut self) {
        let applied = *self.state.applied.borrow();
        let has_work = !self.proposal_queue.is_empty() || self.state.received_index.load(Ordering::Relaxed) > applied;
        let is_suspended = self.state.apply_wait.reason().is_some() || self.health.is_quarantined();
        let is_stuck = has_work && !is_suspended && applied == self.applied.0;
        if is_stuck && self.applied.1.elapsed() < PROBE_INTERVAL {
            return;
        }
        if is_stuck {
            self.log.probe_disk();
        }
        self.applied = (applied, Instant::now());
    }

    /// Updates the followers' progress. `pause` is how long this process was paused since the last call.
    fn observe_followers(&mut self, status: &RaftStatus, pause: Duration) {
        let previous = std::mem::take(&mut self.followers);
        let now = Instant::now();
        if !status.is_elected {
            return;
        }
        for id in status.membership.ids().filter(|id| *id != self.raft_node.id().0) {
            let matched = status.match_index(id);
            let progress_at = match previous.get(&id) {
                Some((before, at)) if *before == matched && matched < status.last_log_index => now.min(*at + pause),
                _ => now,
            };
            let link = self.raft_node.links.find(id);
            let delivered_at = link.and_then(|link| link.status.delivered_at());
            let progress_at = delivered_at.map_or(progress_at, |at| at.max(progress_at));
            self.followers.insert(id, (matched, progress_at));
        }
    }

    /// Returns how long the replication to the member `id` has been stuck, or zero unless this node is its leader.
    pub(super) fn time_without_progress(&self, id: u64) -> Duration {
        self.followers.get(&id).map_or(Duration::ZERO, |(_, at)| at.elapsed())
    }
}

/// Estimates the duration of the log's fsyncs by sampling, which also works for an fsync that never returns.
#[derive(Debug, Default)]
struct FsyncMonitor {
    /// The number of the fsync that is running, and when it was first seen.
    running: Option<(u64, Instant)>,
    /// How long that fsync had been running at the last observation.
    running_for: Duration,
    /// The total duration of the recent slow fsyncs that have finished, and when the last one finished.
    slow: Option<(Duration, Instant)>,
}

impl FsyncMonitor {
    /// Records that the fsync with the number `running` is in progress at `now`, or that none is.
    fn observe(&mut self, running: Option<u64>, now: Instant) {
        if self.running.map(|(number, _)| number) != running {
            if self.running_for >= SLOW_FSYNC_TIME {
                self.slow = Some((self.slow_time(), now));
            }
            self.running = running.map(|number| (number, now));
        }
        self.running_for = self.running.map_or(Duration::ZERO, |(_, since)| now - since);
        if self.running_for < SLOW_FSYNC_TIME {
            self.slow.take_if(|(_, at)| now - *at > SLOW_DISK_RECOVERY_TIME);
        }
    }

    fn slow_time(&self) -> Duration {
        let running = Some(self.running_for).filter(|time| *time >= SLOW_FSYNC_TIME);
        self.slow.map_or(Duration::ZERO, |(total, _)| total) + running.unwrap_or_default()
    }

    fn is_slow(&self) -> bool {
        self.slow_time() >= SLOW_DISK_TIME
    }
}
