//! Transfers leadership to another voter (Raft dissertation, §3.10).
//!
//! The leader first lets its successor catch up, because a transfer cannot be canceled. It then stops accepting writes
//! and names the successor. As soon as the successor has fsynced the whole log, it starts an election in which the voters
//! ignore the leader's lease. If the successor makes no progress, the leader steps down instead
//! ([`crate::raft::election::heartbeats`]).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::raft::TransferLeaderRequest;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};
use tracing::info;

use crate::error::{Error, MembershipError};
use crate::health::rules::{self, Defect};
use crate::member::{Leadership, Peer};
use crate::raft::codec::VoteMessage;
use crate::raft::election::successor;
use crate::raft::election::successor::TransferReason;
use crate::raft::membership;
use crate::raft::messages::{TransferKind, TransferRequest};
use crate::raft::node::RaftNode;
use crate::raft::proposal::RaftMetrics;

/// The latest leadership transfer that this node has started, or that a leader has announced to it.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeadershipTransfer {
    /// The term of the leader that gave up leadership, or 0 if there was no transfer.
    pub term: u64,
    /// The identity of the voter that the leader has chosen.
    pub successor: u64,
    pub kind: TransferKind,
    /// The leader's explanation, e.g. `this node is shutting down`.
    pub reason: String,
}

/// A leadership transfer that this node has started. openraft accepts no more writes in that term.
#[derive(Clone, Copy, Debug)]
struct PendingTransfer {
    term: u64,
    successor: u64,
    reason: TransferReason,
    /// When the transfer started, or when the successor's match index last advanced.
    progress_at: Instant,
    match_index: Option<u64>,
}

/// Starts leadership transfers on the leader, and handles their announcements on the other nodes.
pub(crate) struct LeadershipTransfers {
    node: Arc<RaftNode>,
    /// Shared with the network, which adds the kind and the reason to openraft's announcement.
    last: Arc<Mutex<LeadershipTransfer>>,
    pending: Mutex<Option<PendingTransfer>>,
    /// The last leadership that an operator has ended, until its leader is removed.
    manually_ended: Mutex<Option<VoteMessage>>,
}

impl LeadershipTransfers {
    pub(in crate::raft) fn new(node: Arc<RaftNode>, last: Arc<Mutex<LeadershipTransfer>>) -> Self {
        Self {
            node,
            last,
            pending: Mutex::default(),
            manually_ended: Mutex::default(),
        }
    }

    /// Returns the latest transfer that this node has started, or that a leader has announced to it.
    pub(crate) fn last(&self) -> LeadershipTransfer {
        self.last.lock().clone()
    }

    /// Returns whether a transfer for `reason` may find a successor, according to the latest health reports.
    pub(crate) fn may_have_successor(&self, reason: TransferReason) -> bool {
        successor::may_have_successor(&self.node, reason)
    }

    /// Waits until a voter that could take over for `reason` is up to date.
    ///
    /// # Errors
    ///
    /// Returns [`MembershipError::NoPeer`] once no such voter makes progress, and [`MembershipError::Rejected`] if the
    /// voters cannot keep up with the writes.
    pub(crate) async fn wait_for_up_to_date_voter(&self, reason: TransferReason) -> Result<(), Error> {
        let term = self.node.require_leadership(Leadership::Active)?;
        let caught_up = successor::wait_for_up_to_date_voter(&self.node, reason);
        term.run(caught_up).await?.map_err(Error::Membership)
    }

    /// Transfers leadership to the voter named `target`, or else to the best
    /// [successor](crate::raft::election::successor). See [`crate::node::handover::Handover::transfer_leadership`].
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
                    Error::Membership(MembershipError::Rejected(
                        "no node took over leadership in time; the transfer may still complete".to_owned(),
                    ))
                })??;
            let is_reelected = leader == self.node.id.0;
            if leader == successor.id.0 || (target.is_none() && !is_reelected) {
                return Ok(());
            }
            // If this node was reelected instead, a necessary transfer starts again.
            if !is_reelected || reason.kind() == TransferKind::Optional {
                return Err(Error::Membership(MembershipError::Rejected(
                    "a different node was elected instead of the requested target; send the request to the new leader"
                        .to_owned(),
                )));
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
                Error::Membership(MembershipError::Rejected(
                    "the next leader did not catch up in time, so leadership was not transferred; try again later"
                        .to_owned(),
                ))
            })?
    }

    async fn prepare_successor(
        &self,
        target: Option<&str>,
        reason: TransferReason,
        deadline: Instant,
    ) -> Result<(u64, Peer), Error> {
        let before = self.node.status();
        loop {
            self.node.require_leadership(Leadership::Elected)?;
            // Leave half of the remaining time for the transfer itself.
            let time_max = deadline.saturating_duration_since(Instant::now()) / 2;
            let successor = match target {
                Some(name) => self.check_successor(name)?,
                None => successor::find_successor(&self.node, reason, time_max)
                    .await
                    .ok_or(Error::Membership(MembershipError::NoPeer))?,
            };
            let has_caught_up = || self.node.status().match_index(successor.id.0) >= before.committed;
            // Choose again after a while, because the successor may have failed.
            let caught_up = tokio::time::timeout(
                self.node.timeouts.heartbeat_interval,
                self.node.wait_until(has_caught_up),
            )
            .await;
            if let Ok(result) = caught_up
                && let Some(term) = self.node.leader_term(Leadership::Elected)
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
        *self.last.lock() = LeadershipTransfer {
            term,
            successor: successor.id.0,
            kind: reason.kind(),
            reason: reason.describe().to_owned(),
        };
        let match_index = self.node.status().match_index(successor.id.0);
        *self.pending.lock() = Some(PendingTransfer {
            term,
            successor: successor.id.0,
            reason,
            progress_at: Instant::now(),
            match_index,
        });
        let requested = self.node.raft.trigger().transfer_leader(successor.id.0).await;
        requested.map_err(|_| stopped())?;
        let decided = self.node.wait_for_metrics(|now| {
            if now.current_term > term {
                self.node.find_leader(now)
            } else {
                None
            }
        });
        decided.await.ok_or_else(stopped)
    }

    /// Returns the member `name`, if that member can take over leadership. It need not have applied its log.
    fn check_successor(&self, name: &str) -> Result<Peer, Error> {
        let peers = self.node.health.peers();
        let mut members = self.node.membership().members().into_iter();
        let member = members
            .find(|member| member.peer.name == name)
            .ok_or(Error::Membership(MembershipError::UnknownNode))?;
        let id = member.peer.id;
        if id == self.node.id {
            return Err(Error::Membership(MembershipError::AlreadyLeader));
        }
        if !member.is_active_voter() {
            return Err(Error::Membership(MembershipError::Rejected(format!(
                "node {name} is not a voter, so it cannot become the leader"
            ))));
        }
        let target = peers.condition(id);
        let problem = match target.and_then(|target| rules::find_target_defect(&self.node.condition(), &target)) {
            Some(Defect::Quarantined) => "is in quarantine",
            Some(_) => "is blocked by a log entry that it cannot apply",
            // Stepping down for an unreachable node would leave the cluster unable to accept writes until the next
            // election.
            None if !self.node.links.is_reachable(id.0) => "has not responded recently",
            None => return Ok(member.peer),
        };
        Err(Error::Membership(MembershipError::Rejected(format!(
            "node {name} {problem}; choose another node or omit the target"
        ))))
    }

    /// Returns whether this node has started to transfer leadership in `term`.
    pub(crate) fn is_transferring_leadership(&self, term: u64) -> bool {
        self.pending.lock().is_some_and(|transfer| transfer.term == term)
    }

    /// Returns whether this node's latest transfer was the first step of its own removal.
    pub(crate) fn has_handed_over_for_removal(&self) -> bool {
        self.pending
            .lock()
            .is_some_and(|transfer| transfer.reason == TransferReason::Removal)
    }

    /// Returns whether an operator has transferred leadership, and no other node has been the leader since. If this node
    /// is the leader, it is then the result of that transfer.
    pub(crate) fn follows_manual_transfer(&self) -> bool {
        let ended = *self.manually_ended.lock();
        ended.is_some_and(|ended| self.node.last_leader_contact().term <= ended.term)
    }

    /// Lets priorities apply again if the leader that gave way in a manual transfer is no longer a voter. Must be called
    /// after each membership change, because that node can join again with the same identity.
    pub(in crate::raft) fn forget_removed_leader(&self) {
        let membership = self.node.membership();
        let mut ended = self.manually_ended.lock();
        ended.take_if(|ended| !membership.is_voter(ended.node));
    }

    /// Returns whether this node has started to transfer leadership in a term after `term`.
    pub(in crate::raft) fn has_started_after(&self, term: u64) -> bool {
        self.pending.lock().is_some_and(|transfer| transfer.term > term)
    }

    /// Returns whether a leadership transfer was started in `term`, but the successor is neither catching up nor taking
    /// over.
    pub(in crate::raft) fn is_stalled(&self, term: u64, metrics: &RaftMetrics) -> bool {
        let mut transfer = self.pending.lock();
        let Some(transfer) = transfer.as_mut().filter(|transfer| transfer.term == term) else {
            return false;
        };
        // A concurrent removal can take the successor's vote after it has been chosen.
        if !metrics.membership_config.voter_ids().any(|id| id == transfer.successor) {
            return true;
        }
        let match_index = membership::match_index(metrics, transfer.successor);
        if match_index > transfer.match_index {
            transfer.match_index = match_index;
            transfer.progress_at = Instant::now();
        }
        let link = self.node.links.find(transfer.successor);
        let delivered_at = link.and_then(|link| link.status.delivered_at());
        let progress_at = delivered_at.map_or(transfer.progress_at, |at| at.max(transfer.progress_at));
        let latency = self.node.links.latency(transfer.successor);
        progress_at.elapsed() > self.node.timeouts.durable_step(latency)
    }

    /// Handles the announcement of a leadership transfer. If this node is the successor, waits until it has the
    /// leader's whole log, and starts an election. Returns the reason if the transfer is rejected.
    pub(in crate::raft) async fn handle_announcement(&self, message: TransferRequest) -> io::Result<Option<String>> {
        self.node.check_term(message.from.as_ref())?;
        {
            // A delayed announcement must not replace a later transfer, which this node may be announcing itself.
            let mut known = self.last.lock();
            let term = message.from.map_or(0, |from| from.term);
            if term >= known.term {
                known.term = term;
                known.successor = message.to;
                known.kind = message.kind();
                known.reason = message.reason.clone();
            }
        }
        if self.node.health.is_quarantined() {
            return Ok(Some(
                "this node is in quarantine and cannot become the leader".to_owned(),
            ));
        }
        if message.kind() == TransferKind::Manual
            && let Some(from) = message.from
        {
            let mut ended = self.manually_ended.lock();
            if ended.is_none_or(|ended| ended.term < from.term) {
                *ended = Some(from);
            }
        }
        let request = TransferLeaderRequest::try_from(message)?;
        let response = self.node.raft.handle_transfer_leader(request).await;
        Ok(response.map_err(io::Error::other)?.err().map(|error| error.to_string()))
    }
}
