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
use crate::member::{Leadership, Peer};
use crate::raft::RaftNode;
use crate::raft::heartbeats::PendingTransfer;
use crate::raft::successor::TransferReason;
use crate::state::{LeadershipTransfer, TransferKind};

impl RaftNode {
    /// Transfers leadership to the voter named `target`, or else to the best [successor](super::successor). See
    /// [`crate::node::membership::Membership::transfer_leadership`].
    pub(crate) async fn transfer_leadership(
        &self,
        target: Option<&str>,
        reason: TransferReason,
        timeout: Duration,
    ) -> Result<(), Error> {
        let deadline = Instant::now() + timeout;
        loop {
            let (term, successor) = self.wait_for_successor(target, reason, deadline).await?;
            let leader = timeout_at(deadline, self.hand_over(term, &successor, reason))
                .await
                .map_err(|_| {
                    Error::Membership(
                        "no node took over leadership in time; the transfer may still complete".to_owned(),
                    )
                })??;
            let is_reelected = leader == self.id.0;
            if leader == successor.id.0 || (target.is_none() && !is_reelected) {
                return Ok(());
            }
            // If this node was reelected instead, a necessary transfer starts again.
            if !is_reelected || reason.kind() == TransferKind::Optional {
                return Err(Error::Membership(
                    "a different node was elected instead of the requested target; send the request to the new leader"
                        .to_owned(),
                ));
            }
        }
    }

    /// Waits until the successor's log has the entries that are committed now. Returns the current term and the
    /// successor.
    pub(crate) async fn wait_for_successor(
        &self,
        target: Option<&str>,
        reason: TransferReason,
        deadline: Instant,
    ) -> Result<(u64, Peer), Error> {
        timeout_at(deadline, self.prepare_successor(target, reason, deadline))
            .await
            .map_err(|_| {
                Error::Membership(
                    "the next leader did not catch up in time, so leadership was not transferred; try again later"
                        .to_owned(),
                )
            })?
    }

    async fn prepare_successor(
        &self,
        target: Option<&str>,
        reason: TransferReason,
        deadline: Instant,
    ) -> Result<(u64, Peer), Error> {
        let before = self.status();
        loop {
            self.require_leadership(Leadership::Elected)?;
            // Leave half of the remaining time for the transfer itself.
            let time_max = deadline.saturating_duration_since(Instant::now()) / 2;
            let successor = match target {
                Some(name) => self.check_successor(name)?,
                None => self.find_successor(reason, time_max).await.ok_or(Error::NoPeer)?,
            };
            let has_caught_up = || self.status().match_index(successor.id.0) >= before.committed;
            // Choose again after a while, because the successor may have failed.
            let caught_up =
                tokio::time::timeout(self.timeouts.heartbeat_interval, self.wait_until(has_caught_up)).await;
            if let Ok(result) = caught_up
                && let Some(term) = self.leader_term(Leadership::Elected)
            {
                result?;
                let is_superseded = term != before.term || self.is_transferring_leadership(term);
                if is_superseded && reason.kind() == TransferKind::Optional {
                    return Err(Error::TransferInProgress);
                }
                return Ok((term, successor));
            }
        }
    }

    /// Gives up the leadership of `term` in favor of `successor`, and returns the identity of the next leader.
    async fn hand_over(&self, term: u64, successor: &Peer, reason: TransferReason) -> Result<u64, Error> {
        let stopped = || Error::Stopped("consensus has stopped".to_owned());
        info!(to = %successor, reason = reason.describe(), "transferring leadership");
        *self.state.last_leadership_transfer.lock() = LeadershipTransfer {
            term,
            successor: successor.id.0,
            kind: reason.kind(),
            reason: reason.describe().to_owned(),
        };
        let match_index = self.status().match_index(successor.id.0);
        *self.pending_transfer.lock() = Some(PendingTransfer {
            term,
            successor: successor.id.0,
            progress_at: Instant::now(),
            match_index,
        });
        let requested = self.raft().trigger().transfer_leader(successor.id.0).await;
        requested.map_err(|_| stopped())?;
        let decided = self.wait_for_metrics(|now| {
            if now.current_term > term {
                self.find_leader(now)
            } else {
                None
            }
        });
        decided.await.ok_or_else(stopped)
    }

    /// Returns the member `name`, if that member can take over leadership. It need not have applied its log.
    fn check_successor(&self, name: &str) -> Result<Peer, Error> {
        let peers = self.health.peers();
        let mut members = self.membership().members().into_iter();
        let member = members
            .find(|member| member.peer.name == name)
            .ok_or(Error::UnknownNode)?;
        let id = member.peer.id;
        if id == self.id {
            return Err(Error::AlreadyLeader);
        }
        if !member.is_active_voter() {
            return Err(Error::Membership(format!(
                "node {name} is not a voter, so it cannot become the leader"
            )));
        }
        let problem = if peers.is_quarantined(id) {
            "is in quarantine"
        } else if peers.is_blocked(id) && self.state.apply_wait.blocked_index().is_none() {
            "is blocked by a log entry that it cannot apply"
        } else if !self.links.is_reachable(id.0) {
            // Stepping down for an unreachable node would leave the cluster unable to accept writes until the next
            // election.
            "has not responded recently"
        } else {
            return Ok(member.peer);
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
