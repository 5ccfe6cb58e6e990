//! The leader's timer: sends heartbeats, and steps down when the leader can no longer lead.
//!
//! openraft sends a follower its next heartbeat only after the previous response, the follower responds only
//! after its pending fsync, and openraft sends nothing while it waits for an fsync of its own. On slow disks, heartbeats
//! can therefore be seconds apart. This module fills each gap with *keepalives*, which bypass openraft at both ends.
//! A keepalive postpones elections and shows that the follower is alive. It never commits an entry. The keepalives of
//! this module confirm no read either, because [`read::confirmation`](crate::raft::read::confirmation) sends its own.
//!
//! An openraft leader never steps down unprompted. Here it does if it has lost its quorum, if a leadership transfer makes
//! no progress, or if it was removed from the cluster. It then stops sending requests, so that the nodes that it can
//! still reach no longer appear fresh or ready. See the Raft dissertation, §6.2.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::events::{Event, EventKind};
use crate::member::Leadership;
use crate::raft::election::successor::TransferReason;
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::errors::RaftStopped;
use crate::raft::membership;
use crate::raft::messages::KeepaliveRequest;
use crate::raft::node::{RaftNode, ServerMetricsWatcher};
use crate::raft::proposal::RaftMetrics;

/// Why a leader steps down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StepDownReason {
    QuorumLost,
    TransferStalled,
    Removed,
}

/// The state of the timer during one term.
struct LeaderTimer<'a> {
    node: &'a RaftNode,
    transfers: &'a Arc<LeadershipTransfers>,
    term: u64,
    /// When this node became the leader, or when its process resumed after a pause. Silence before that does not count.
    listening_since: Instant,
    ticked_at: Instant,
    /// Set once this node is no longer a voter.
    departure: Option<Departure>,
}

/// How far a leader that was removed from the cluster has got with handing over.
enum Departure {
    /// This task is choosing the successor.
    Choosing(JoinHandle<()>),
    /// The transfer began at this time, or turned out to be impossible.
    HandedOver(Instant),
}

/// Sends heartbeats until this node is no longer the leader of its current term.
pub(in crate::raft) async fn lead(
    node: &RaftNode,
    transfers: &Arc<LeadershipTransfers>,
    changes: &mut ServerMetricsWatcher,
) -> Result<(), RaftStopped> {
    let mut timer = LeaderTimer {
        node,
        transfers,
        term: node.with_metrics(|metrics| metrics.current_term),
        listening_since: Instant::now(),
        ticked_at: Instant::now(),
        departure: None,
    };
    loop {
        let metrics = node.metrics();
        if !membership::is_openraft_leader(&metrics) || metrics.current_term != timer.term {
            return Ok(());
        }
        if let Some(reason) = timer.find_step_down_reason(&metrics) {
            log_step_down(reason, timer.term);
            record_step_down(node, &metrics, reason);
            node.contact.end_term(timer.term);
        }
        node.publish_leadership();
        if !node.has_leadership(&metrics, Leadership::Elected) {
            // Raft has no message for stepping down, but a vote in a later term has that effect.
            node.abstain(timer.term + 1).await?;
            let has_moved_on = |metrics: &RaftMetrics| (metrics.current_term > timer.term).then_some(());
            return node.wait_for_metrics(has_moved_on).await.ok_or(RaftStopped);
        }
        node.evidence.observe_leadership(&metrics);
        let delay = match timer.send_heartbeats(&metrics).await? {
            0 => Duration::MAX,
            _ => node.timeouts.heartbeat_interval,
        };
        // The first response from a quorum makes the leader active, but does not change its role.
        let is_active = |metrics: &RaftMetrics| node.has_leadership(metrics, Leadership::Active).then_some(());
        tokio::select! {
            biased;
            changed = node.wait_for_role_change(changes, delay) => changed?,
            Some(()) = node.wait_for_metrics(is_active), if is_active(&metrics).is_none() => {}
        }
    }
}

impl LeaderTimer<'_> {
    /// Sends a heartbeat or a keepalive to every other member, and returns the number of those members.
    async fn send_heartbeats(&self, metrics: &RaftMetrics) -> Result<usize, RaftStopped> {
        let keepalive = KeepaliveRequest {
            term: self.term,
            committed: metrics.cluster_committed.as_ref().map_or(0, |id| id.index),
            start: self.node.evidence.describe_history(self.term, 1).pop(),
        };
        let mut followers = 0;
        let members = metrics.membership_config.membership().nodes();
        for (id, _) in members.filter(|(id, _)| **id != metrics.id) {
            followers += 1;
            if let Some(link) = self.node.links.find(*id) {
                link.send_keepalive_if_due(keepalive);
            }
        }
        if followers > 0 {
            self.node.raft.trigger().heartbeat().await?;
        }
        Ok(followers)
    }

    fn find_step_down_reason(&mut self, metrics: &RaftMetrics) -> Option<StepDownReason> {
        if self.has_lost_quorum(metrics) {
            return Some(StepDownReason::QuorumLost);
        }
        if self.transfers.is_stalled(self.term, metrics) {
            return Some(StepDownReason::TransferStalled);
        }
        let is_removed = !membership::is_listed_as_voter(metrics)
            && metrics.membership_config == metrics.committed_membership_config;
        (is_removed && self.advance_departure()).then_some(StepDownReason::Removed)
    }

    /// Makes a removed or demoted leader hand over, and returns whether it is time to step down. It receives no vote request, so it
    /// steps down automatically, after the followers have had time to learn that the removal is committed.
    fn advance_departure(&mut self) -> bool {
        match &self.departure {
            None => {
                // Use a task, because the heartbeats must continue while the successor is being chosen.
                let transfers = self.transfers.clone();
                let timeout = self.node.timeouts.stall;
                self.departure = Some(Departure::Choosing(tokio::spawn(async move {
                    // If the transfer fails, the voters hold an election.
                    let _ = transfers
                        .transfer_leadership(None, TransferReason::Removed, timeout)
                        .await;
                })));
            }
            Some(Departure::Choosing(task)) => {
                if task.is_finished() || self.transfers.is_transferring_leadership(self.term) {
                    self.departure = Some(Departure::HandedOver(Instant::now()));
                }
            }
            Some(Departure::HandedOver(at)) => return at.elapsed() >= self.node.timeouts.heartbeat_interval,
        }
        false
    }

    /// Publishes when the contact with a quorum expires, and returns whether it has expired.
    fn has_lost_quorum(&mut self, metrics: &RaftMetrics) -> bool {
        let now = Instant::now();
        let timeouts = &self.node.timeouts;
        let was_paused = now > self.ticked_at + timeouts.heartbeat_interval + timeouts.election;
        self.ticked_at = now;
        if was_paused {
            // The responses may be waiting in a socket. They may also be old, so they must not extend the contact yet.
            self.listening_since = now;
            return false;
        }
        let contact_until = |earliest: Option<Instant>| {
            membership::quorum_value(metrics.membership_config.membership(), |id| {
                let link = self.node.links.find(id);
                let acknowledged_at = match &link {
                    _ if id == metrics.id => Some(now),
                    Some(link) => link.status.acknowledged_at(self.term),
                    None => None,
                };
                let latency = link.map_or(Duration::ZERO, |link| link.status.latency());
                Some(acknowledged_at.max(earliest)? + timeouts.silence(latency))
            })
        };
        let until = contact_until(None).flatten();
        self.node.contact.set_quorum_until(self.term, until);
        until < Some(now) && contact_until(Some(self.listening_since)).flatten() < Some(now)
    }
}

/// Records an event for a step-down that no election may follow.
fn record_step_down(node: &RaftNode, metrics: &RaftMetrics, reason: StepDownReason) {
    let detail = match reason {
        StepDownReason::QuorumLost => "a quorum of voters is not responding",
        StepDownReason::TransferStalled => "the leadership transfer makes no progress",
        StepDownReason::Removed => return,
    };
    if let Some(record) = metrics.membership_config.membership().get_node(&metrics.id) {
        let summary = format!(
            "{} stepped down as the leader of term {}",
            record.name, metrics.current_term
        );
        let event = Event::warning(EventKind::Election, summary).with_detail(detail);
        node.state.events.record(event);
    }
}

fn log_step_down(reason: StepDownReason, term: u64) {
    match reason {
        StepDownReason::QuorumLost => warn!(
            term,
            hint = "if the other voters are running and the network is slow, raise -raft-heartbeat-timeout",
            "stepping down because a quorum of voters is not responding"
        ),
        StepDownReason::TransferStalled => warn!(
            term,
            "stepping down because the leadership transfer makes no progress; the other voters will hold an election"
        ),
        StepDownReason::Removed => info!(term, "stepping down because this node is no longer a voter"),
    }
}
