//! Detects work that makes no progress, and reports the node and the probable cause.
//!
//! A node that responds to heartbeats is not necessarily useful. Its fsync may hang, its disk may be full, or the network
//! may drop every packet that is larger than a heartbeat. This module therefore watches progress instead. Its findings
//! appear in the log and in [`crate::node::status::NodeStatus::stalls`], and are the input of [`super::leadership`].
//!
//! Every node reports its own disk. The leader also reports the other members, because a node whose disk hangs may be
//! unable to report anything.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use tracing::{info, warn};

use crate::node::Inner;
use crate::node::downtime::Downtimes;
use crate::node::status::{Stall, StallCause};
use crate::raft::RaftStatus;

#[cfg(test)]
mod tests;

/// An unreachable node or stuck replication is reported after this time, however high the election timeout is.
const REPORT_DELAY: Duration = Duration::from_secs(10);

/// An fsync is slow if it takes longer than this, which is twice the supported latency.
const SLOW_FSYNC_TIME: Duration = Duration::from_secs(1);

/// A disk is slow once its slow fsyncs add up to this time. An occasional slow fsync is normal on a shared disk.
const SLOW_DISK_TIME: Duration = Duration::from_secs(3);

/// Slow fsyncs are forgotten after this time without another one.
const SLOW_DISK_RECOVERY_TIME: Duration = Duration::from_secs(15);

/// How often the disk is tested while writes are waiting but none is being applied.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The problems of this node.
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
pub(super) struct StallMonitor {
    fsync: FsyncMonitor,
    /// The applied index, and when it last advanced, there was nothing to apply, or the disk was tested.
    applied: (u64, Instant),
    /// While this node is the leader, each follower's match index, and when it last advanced or was up to date.
    followers: BTreeMap<u64, (Option<u64>, Instant)>,
    /// When each current stall was first reported, by node name and cause.
    reported: BTreeMap<(String, StallCause), Instant>,
}

impl StallMonitor {
    pub(super) fn new() -> Self {
        Self {
            fsync: FsyncMonitor::default(),
            applied: (0, Instant::now()),
            followers: BTreeMap::new(),
            reported: BTreeMap::new(),
        }
    }

    /// Returns whether an fsync is running, whose duration is measured more precisely by observing more often.
    pub(super) fn is_timing_fsync(&self) -> bool {
        self.fsync.running.is_some()
    }

    /// Updates and publishes the list of stalls. Called several times per second.
    pub(super) fn observe(&mut self, inner: &Inner, status: &RaftStatus, downtimes: &Downtimes) -> LocalCondition {
        let log = inner.log.status();
        let progress_timeout = inner.config.progress_timeout();
        self.fsync
            .observe(log.is_flushing.then_some(log.flushes), Instant::now());
        if !log.is_flushing {
            self.probe_disk_if_stuck(inner);
        }
        self.observe_followers(inner, status, downtimes.last_pause());
        let has_progress = |id| self.time_without_progress(id) < progress_timeout;
        let condition = LocalCondition {
            is_fsync_slow: self.fsync.is_slow(),
            is_disk_stalled: self.fsync.running_for >= progress_timeout,
            is_disk_full: inner.disk_space.is_full(),
            is_replication_stalled: !self.followers.is_empty() && !status.membership.is_quorum(has_progress),
        };
        let stalls = self.find_stalls(inner, status, downtimes, condition);
        self.report(inner, stalls);
        condition
    }

    /// Writes to the log if the apply thread seems stuck. Its own I/O cannot be observed, and while it waits for a hung
    /// disk, nothing else is appended. If the thread is merely running a slow statement, the probe succeeds.
    fn probe_disk_if_stuck(&mut self, inner: &Inner) {
        let applied = *inner.state.applied.borrow();
        let has_work = !inner.proposal_queue.is_empty() || inner.state.received_index.load(Ordering::Relaxed) > applied;
        let is_suspended = inner.state.apply_wait.reason().is_some() || inner.health.is_quarantined();
        let is_stuck = has_work && !is_suspended && applied == self.applied.0;
        if is_stuck && self.applied.1.elapsed() < PROBE_INTERVAL {
            return;
        }
        if is_stuck {
            inner.log.probe_disk();
        }
        self.applied = (applied, Instant::now());
    }

    /// Updates the followers' progress. `pause` is how long this process was paused since the last call.
    fn observe_followers(&mut self, inner: &Inner, status: &RaftStatus, pause: Duration) {
        let previous = std::mem::take(&mut self.followers);
        let now = Instant::now();
        if !status.is_elected {
            return;
        }
        for id in status.membership.ids().filter(|id| *id != inner.peer.id.0) {
            let matched = status.match_index(id);
            let progress_at = match previous.get(&id) {
                Some((before, at)) if *before == matched && matched < status.last_log_index => now.min(*at + pause),
                _ => now,
            };
            let link = inner.raft_node.links.find(id);
            let delivered_at = link.and_then(|link| link.status.delivered_at());
            let progress_at = delivered_at.map_or(progress_at, |at| at.max(progress_at));
            self.followers.insert(id, (matched, progress_at));
        }
    }

    /// Returns how long the replication to the member `id` has been stuck, or zero unless this node is its leader.
    fn time_without_progress(&self, id: u64) -> Duration {
        self.followers.get(&id).map_or(Duration::ZERO, |(_, at)| at.elapsed())
    }

    fn find_stalls(
        &self,
        inner: &Inner,
        status: &RaftStatus,
        downtimes: &Downtimes,
        own: LocalCondition,
    ) -> Vec<(String, StallCause)> {
        let raft_node = &inner.raft_node;
        let me = inner.peer.id.0;
        let members = &status.membership;
        let mut stalls = Vec::new();
        let mut add = |name: &str, cause, is_present: bool| stalls.extend(is_present.then(|| (name.to_owned(), cause)));
        add(&inner.peer.name, StallCause::SlowFsync, own.is_fsync_slow);
        add(&inner.peer.name, StallCause::DiskFull, own.is_disk_full);
        add(
            &inner.peer.name,
            StallCause::CdcBacklog,
            inner.changes.has_delivery_backlog(),
        );
        let is_over_budget = inner.databases.budget.was_exceeded_recently();
        add(&inner.peer.name, StallCause::DiskBudget, is_over_budget);
        if !members.contains(me) {
            return stalls;
        }
        for peer in members.ids().filter(|id| *id != me).filter_map(|id| members.peer(id)) {
            let id = peer.id.0;
            // A read replica needs a route only to the leader, and a follower needs none to the read replicas.
            let is_needed =
                status.is_elected || members.is_voter(id) && (members.is_voter(me) || status.leader.is_none());
            if is_needed && downtimes.downtime(id) >= REPORT_DELAY {
                add(&peer.name, StallCause::Unreachable, true);
            } else if status.is_elected {
                let fitness = raft_node.health.peer_fitness(peer.id).unwrap_or_default();
                let is_stuck = self.time_without_progress(id) >= REPORT_DELAY && raft_node.links.is_reachable(id);
                add(&peer.name, StallCause::SlowFsync, fitness.is_fsync_slow);
                add(&peer.name, StallCause::DiskFull, fitness.is_disk_full);
                add(&peer.name, StallCause::Replication, is_stuck && !fitness.is_fsync_slow);
            }
        }
        stalls
    }

    /// Logs the stalls that have begun or ended, and publishes the current ones.
    fn report(&mut self, inner: &Inner, stalls: Vec<(String, StallCause)>) {
        let mut previous = std::mem::take(&mut self.reported);
        for stall in stalls {
            let since = previous.remove(&stall).unwrap_or_else(|| {
                let (node, cause) = &stall;
                warn!(%node, hint = cause.hint(), "{}", cause.description());
                Instant::now()
            });
            self.reported.insert(stall, since);
        }
        for ((node, cause), since) in previous {
            info!(%node, cause = cause.name(), seconds = since.elapsed().as_secs(), "stall has ended");
        }
        let publish = |((node, cause), since): (&(String, StallCause), &Instant)| Stall {
            node: node.clone(),
            cause: *cause,
            duration: since.elapsed(),
        };
        *inner.stalls.lock() = self.reported.iter().map(publish).collect();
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
