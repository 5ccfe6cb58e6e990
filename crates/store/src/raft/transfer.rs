//! Transfers leadership to another voter (Raft dissertation, §3.10).
//!
//! The leader first lets its successor catch up, because a transfer cannot be canceled. It then stops accepting writes
//! and names the successor. As soon as the successor has fsynced the whole log, it starts an election in which the voters
//! ignore the leader's lease. If the successor makes no progress, the leader steps down instead
//! ([`crate::raft::heartbeats`]).

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use tracing::info;

use crate::error::Error;
use crate::member::{Leadership, NodeId};
use crate::raft::heartbeats::PendingTransfer;
use crate::raft::membership::{PROMOTION_LAG_MAX, match_index};
use crate::raft::{RaftMetrics, RaftNode};
use crate::state::LeadershipTransfer;

/// Who requested a leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TransferOrigin {
    /// An operator. The successor keeps leadership even if another voter has a higher priority.
    Manual,
    /// The leader itself, for the given reason, e.g. because its disk is full or it is shutting down.
    Automatic(&'static str),
}

impl RaftNode {
    /// Transfers leadership. See [`crate::node::Node::transfer_leadership`].
    pub(crate) async fn transfer_leadership(
        &self,
        target: Option<&str>,
        origin: TransferOrigin,
        timeout: Duration,
    ) -> Result<(), Error> {
        let deadline = Instant::now() + timeout;
        timeout_at(deadline, self.wait_for_successor(target)).await.map_err(|_| {
            Error::Membership(format!(
                "the next leader did not catch up within {timeout:?}, so leadership was not transferred; try again later"
            ))
        })??;
        match timeout_at(deadline, self.transfer_until_successor_is_elected(target, origin)).await {
            Ok(done) => done,
            Err(_) => Err(Error::Membership(format!(
                "no node took over leadership within {timeout:?}; the transfer may still complete"
            ))),
        }
    }

    /// Waits until the successor has the entries that are committed now.
    async fn wait_for_successor(&self, target: Option<&str>) -> Result<(), Error> {
        self.require_leadership(Leadership::Active)?;
        let before = self.metrics();
        let committed = before.cluster_committed.as_ref().map(|entry| entry.index);
        let is_done = |now: &RaftMetrics| match self.choose_successor(now, target) {
            Ok(successor) => now.current_term != before.current_term || match_index(now, successor) >= committed,
            // The next step reports the error.
            Err(_) => true,
        };
        let done = self.wait_for_metrics(|now| is_done(now).then_some(())).await;
        done.ok_or_else(|| Error::Stopped("consensus has stopped".to_owned()))
    }

    /// Starts a transfer, and starts another one whenever this node is reelected instead.
    async fn transfer_until_successor_is_elected(
        &self,
        target: Option<&str>,
        origin: TransferOrigin,
    ) -> Result<(), Error> {
        let stopped = || Error::Stopped("consensus has stopped".to_owned());
        loop {
            self.require_leadership(Leadership::Active)?;
            let metrics = self.metrics();
            let term = metrics.current_term;
            let successor = self.choose_successor(&metrics, target)?;
            info!(
                to = self.membership().describe_member(successor),
                "transferring leadership"
            );
            self.record_transfer_origin(term, origin);
            *self.pending_transfer.lock() = Some(PendingTransfer {
                term,
                successor,
                progress_at: Instant::now(),
                match_index: match_index(&metrics, successor),
            });
            let requested = self.raft().trigger().transfer_leader(successor).await;
            requested.map_err(|_| stopped())?;
            let decided = self.wait_for_metrics(|now| {
                if now.current_term > term {
                    self.find_leader(now)
                } else {
                    None
                }
            });
            let leader = decided.await.ok_or_else(stopped)?;
            if leader == successor || (target.is_none() && leader != self.id().0) {
                return Ok(());
            }
            if leader != self.id().0 {
                return Err(Error::Membership(
                    "a different node was elected instead of the requested target; send the request to the new leader"
                        .to_owned(),
                ));
            }
        }
    }

    /// Records why this node is about to give up its leadership of `term`, so that it can announce that to the voters.
    pub(super) fn record_transfer_origin(&self, term: u64, origin: TransferOrigin) {
        let reason = match origin {
            TransferOrigin::Manual => "an operator requested it",
            TransferOrigin::Automatic(reason) => reason,
        };
        *self.state.last_leadership_transfer.lock() = LeadershipTransfer {
            term,
            is_manual: origin == TransferOrigin::Manual,
            reason: reason.to_owned(),
        };
    }

    /// Chooses the next leader: the voter named `target`, or by default the best voter that is not in quarantine.
    fn choose_successor(&self, metrics: &RaftMetrics, target: Option<&str>) -> Result<u64, Error> {
        if let Some(name) = target {
            return self.check_successor(metrics, name);
        }
        let health = &self.health;
        let rank = |id: &u64| {
            let fitness = health.peer_fitness(NodeId(*id));
            let matched = match_index(metrics, *id);
            (
                self.links.is_reachable(*id),
                !health.has_blocked_entry(NodeId(*id)),
                matched.map(|index| index + PROMOTION_LAG_MAX) >= metrics.last_log_index,
                fitness.map(|fitness| (fitness.is_healthy, fitness.priority)),
                matched,
            )
        };
        let voters = metrics.membership_config.membership().voter_ids();
        let candidates = voters.filter(|id| *id != self.id().0 && !health.is_peer_quarantined(NodeId(*id)));
        candidates.max_by_key(rank).ok_or(Error::NoPeer)
    }

    /// Returns the identity of the member `name`, if that member can take over leadership.
    fn check_successor(&self, metrics: &RaftMetrics, name: &str) -> Result<u64, Error> {
        let membership = metrics.membership_config.membership();
        let health = &self.health;
        let found = membership.nodes().find(|(_, record)| record.name == name);
        let id = *found.ok_or(Error::UnknownNode)?.0;
        if id == self.id().0 {
            return Err(Error::AlreadyLeader);
        }
        if !membership.voter_ids().any(|voter| voter == id) {
            return Err(Error::Membership(format!(
                "node {name} is not a voter, so it cannot become the leader"
            )));
        }
        let problem = if health.is_peer_quarantined(NodeId(id)) {
            "is in quarantine"
        } else if health.has_blocked_entry(NodeId(id)) && self.state.apply_wait.blocked_index().is_none() {
            "is blocked by a log entry that it cannot apply"
        } else if !self.links.is_reachable(id) {
            // Stepping down for an unreachable node would leave the cluster unable to accept writes until the next
            // election.
            "has not responded recently"
        } else {
            return Ok(id);
        };
        Err(Error::Membership(format!(
            "node {name} {problem}; choose another node or omit the target"
        )))
    }

    /// Returns whether this node has started to transfer leadership in `term`.
    pub(crate) fn is_transferring_leadership(&self, term: u64) -> bool {
        self.pending_transfer
            .lock()
            .is_some_and(|transfer| transfer.term == term)
    }

    /// Returns whether an operator has transferred leadership, and no other node has been the leader since. If this node
    /// is the leader, it is then the result of that transfer.
    pub(crate) fn follows_manual_transfer(&self) -> bool {
        let term = self.manually_ended_term.load(Ordering::Relaxed);
        term > 0 && self.last_leader_contact().term <= term
    }
}
