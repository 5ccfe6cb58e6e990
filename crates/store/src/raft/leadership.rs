//! Determines the [`Leadership`] state of this node, and which node it considers the leader. No other code decides
//! that.
//!
//! Winning an election shows that a node has every committed entry in its log, but not that it has applied them. For
//! example, followers start a 20-second UPDATE only after the leader has finished it. A follower that is elected in the
//! meantime is *active* at once, but becomes *current* only 20 seconds later.
//!
//! Every wait for a change uses one channel, on which Raft's timers and the maintenance loop publish the state. The
//! channel only wakes the waiters. They determine the state again, because the process may have been frozen.

use std::time::Duration;

use openraft::errors::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};
use protocol::Position;
use tokio::time::Instant;

use crate::error::Error;
use crate::member::{LeaderState, Leadership, Peer};
use crate::raft::codec::VoteMessage;
use crate::raft::contact::PublishedLeadership;
use crate::raft::errors::RaftStopped;
use crate::raft::log::storage::SavedVote;
use crate::raft::membership;
use crate::raft::messages::TermReport;
use crate::raft::node::RaftNode;
use crate::raft::proposal::{RaftMetrics, TypeConfig, log_id};

/// The candidate in a vote that only raises the term. No node has this identity.
pub(super) const NO_CANDIDATE: u64 = 0;

/// One term of this node as the leader. It ends permanently when the node is no longer [`Leadership::Elected`].
#[derive(Clone, Copy)]
pub struct LeaderTerm<'n> {
    node: &'n RaftNode,
    /// The Raft term.
    pub number: u64,
}

impl LeaderTerm<'_> {
    /// Returns whether the term has ended.
    pub fn has_ended(self) -> bool {
        self.node.leader_term(Leadership::Elected) != Some(self.number)
    }

    /// Waits until the term has ended.
    pub async fn wait_for_end(self) {
        let mut changes = self.node.leadership.subscribe();
        while !self.has_ended() && changes.changed().await.is_ok() {}
    }

    /// Runs `work`. If the term ends, drops `work` or its output, and returns [`Error::NotLeader`].
    pub async fn run<T>(self, work: impl Future<Output = T>) -> Result<T, Error> {
        tokio::select! {
            biased;
            output = work => if !self.has_ended() { return Ok(output) },
            () = self.wait_for_end() => {}
        }
        Err(self.node.make_not_leader_error())
    }
}

impl RaftNode {
    /// Returns whether this node is the leader and has reached `state`. This is cheap enough to run for every request.
    pub(crate) fn is_leader(&self, state: Leadership) -> bool {
        self.leader_term(state).is_some()
    }

    /// Returns the current term if this node is the leader and has reached `state`.
    pub(crate) fn leader_term(&self, state: Leadership) -> Option<u64> {
        self.with_metrics(|metrics| self.has_leadership(metrics, state).then_some(metrics.current_term))
    }

    /// Returns the current term, or [`Error::NotLeader`] unless this node is the leader and has reached `state`.
    pub(crate) fn require_leadership(&self, state: Leadership) -> Result<LeaderTerm<'_>, Error> {
        let number = self.leader_term(state).ok_or_else(|| self.make_not_leader_error())?;
        Ok(LeaderTerm { node: self, number })
    }

    pub(crate) fn make_not_leader_error(&self) -> Error {
        let leader = self.leader().filter(|leader| leader.id != self.id);
        Error::NotLeader { leader }
    }

    /// Waits until this active leader is [`Leadership::Current`], or returns [`Error::NotReady`] after `timeout`.
    pub(crate) async fn wait_until_current(&self, timeout: Duration) -> Result<(), Error> {
        let term = self.require_leadership(Leadership::Active)?;
        let mut applied = self.state.applied.subscribe();
        let current = term.run(async {
            loop {
                tokio::select! {
                    biased;
                    reached = self.wait_until(|| self.is_leader(Leadership::Current)) => return reached,
                    // Raft learns of applied entries only at the end of their batch.
                    _ = applied.changed() => {}
                }
            }
        });
        tokio::time::timeout(timeout, current)
            .await
            .or(Err(Error::NotReady))??
    }

    /// Like [`Self::wait_applied`], but returns [`Error::NotLeader`] once no leader can be expected to send the entry.
    pub(crate) async fn wait_applied_while_connected(&self, index: u64, timeout: Duration) -> Result<(), Error> {
        tokio::select! {
            biased;
            applied = self.wait_applied(index, timeout) => applied,
            () = self.wait_until_unreachable(index) => Err(self.make_not_leader_error()),
        }
    }

    /// Waits until this node cannot expect to learn whether the entry at `index` is committed.
    pub(crate) async fn wait_until_unreachable(&self, index: u64) {
        if let Some(number) = self.leader_term(Leadership::Elected) {
            LeaderTerm { node: self, number }.wait_for_end().await;
        }
        let is_unreachable = |state: &LeaderState| {
            !matches!(state, LeaderState::Active(_) | LeaderState::Electing) && self.storage.committed() < Some(index)
        };
        self.wait_for_leader_state(is_unreachable).await;
    }

    /// Like [`Self::is_leader`], for a caller that already has the `metrics`.
    pub(super) fn has_leadership(&self, metrics: &RaftMetrics, state: Leadership) -> bool {
        match state {
            Leadership::Elected => {
                membership::is_openraft_leader(metrics) && !self.contact.has_term_ended(metrics.current_term)
            }
            Leadership::Active => {
                self.has_leadership(metrics, Leadership::Elected)
                    && membership::is_listed_as_voter(metrics)
                    && self.has_quorum_contact(metrics)
            }
            Leadership::Current => {
                self.has_leadership(metrics, Leadership::Active) && self.has_applied_earlier_terms(metrics)
            }
        }
    }

    fn has_quorum_contact(&self, metrics: &RaftMetrics) -> bool {
        if membership::is_only_voter(metrics) {
            return true;
        }
        // A heartbeat is acknowledged only after the follower's pending fsync, so on slow disks the keepalives count
        // too. They count only after the first heartbeat, before which openraft rejects writes.
        let Some(sent_at) = &metrics.last_quorum_acked else {
            return false;
        };
        openraft::Instant::elapsed(&**sent_at) < self.timeouts.silence(Duration::ZERO)
            || self.last_leader_contact().quorum_until > Some((metrics.current_term, Instant::now()))
    }

    /// Returns the age of this leader's latest request that a quorum has acknowledged, or `None` for the only voter.
    pub(crate) fn time_since_quorum_ack(&self) -> Option<Duration> {
        self.with_metrics(|metrics| {
            let sent_at = metrics.last_quorum_acked.as_ref()?;
            (!membership::is_only_voter(metrics)).then(|| openraft::Instant::elapsed(&**sent_at))
        })
    }

    fn has_applied_earlier_terms(&self, metrics: &RaftMetrics) -> bool {
        let term = metrics.current_term;
        // openraft's applied index is not enough, because it also advances while the node is in quarantine.
        let applied = *self.state.applied.borrow();
        let has_applied_own_entry = metrics
            .last_applied
            .is_some_and(|last| last.leader_id.term == term && last.index <= applied);
        // The term's first entry is blank. It need not be applied, and may be waiting behind the term's first write.
        let is_from_this_term = |index| self.storage.position_at(index).is_some_and(|at| at.term == term);
        has_applied_own_entry || is_from_this_term(applied + 1) || is_from_this_term(applied)
    }
}

/// Which node is the leader, and whether one is being elected.
impl RaftNode {
    /// Determines the current state, and wakes the waiters if it has changed.
    pub(crate) fn publish_leadership(&self) {
        if self.is_leader(Leadership::Active) {
            self.contact.record_leadership();
        }
        self.leadership.send_if_modified(|published| {
            let leader = match self.leader() {
                Some(leader) => LeaderState::Active(leader),
                None if self.has_lost_quorum() && self.expects_leader() => LeaderState::Deposed,
                None if self.has_lost_quorum() => LeaderState::Isolated,
                None if self.expects_leader() => LeaderState::Electing,
                None => LeaderState::Absent,
            };
            let elected_term = self.leader_term(Leadership::Elected);
            std::mem::replace(published, PublishedLeadership { elected_term, leader }) != *published
        });
    }

    /// Publishes the state after a request from the leader `id`, unless that leader is already published.
    pub(super) fn publish_leader(&self, id: u64) {
        if !matches!(&self.leadership.borrow().leader, LeaderState::Active(leader) if leader.id.0 == id) {
            self.publish_leadership();
        }
    }

    /// Waits until the state satisfies `condition`, and returns that state.
    pub(crate) async fn wait_for_leader_state(&self, condition: impl Fn(&LeaderState) -> bool) -> LeaderState {
        let mut changes = self.leadership.subscribe();
        loop {
            self.publish_leadership();
            let state = changes.borrow_and_update().leader.clone();
            if condition(&state) || changes.changed().await.is_err() {
                return state;
            }
        }
    }

    /// See [`crate::Node::wait_for_leader`].
    pub(crate) async fn wait_for_leader(&self, waits_during: &[LeaderState]) -> Option<Peer> {
        match self.wait_for_leader_state(|state| !waits_during.contains(state)).await {
            LeaderState::Active(leader) => Some(leader),
            _ => None,
        }
    }

    /// Returns the current leader, or `None` if there is none or it is presumed to have failed.
    pub(crate) fn leader(&self) -> Option<Peer> {
        self.with_metrics(|metrics| {
            let id = self.find_leader(metrics)?;
            let record = metrics.membership_config.membership().get_node(&id)?;
            Some(membership::peer(id, record))
        })
    }

    /// Returns the identity of [`Self::leader`], without checking that it is a member.
    pub(crate) fn leader_id(&self) -> Option<u64> {
        self.with_metrics(|metrics| self.find_leader(metrics))
    }

    /// Like [`Self::leader_id`], for a caller that already has the `metrics`.
    pub(super) fn find_leader(&self, metrics: &RaftMetrics) -> Option<u64> {
        if self.has_leadership(metrics, Leadership::Active) {
            return Some(self.id.0);
        }
        let contact = self.last_leader_contact();
        let silence = contact.at?.elapsed();
        // The first comparison avoids looking up the latency for every request.
        let is_alive = silence < self.timeouts.silence(Duration::ZERO)
            || silence < self.timeouts.silence(self.links.latency(contact.leader));
        (is_alive && contact.term >= metrics.current_term).then_some(contact.leader)
    }

    /// Returns whether any node, including this one, was recently an active leader, or a leader is being elected. If
    /// that is the case but no leader is known now, a new leader can be expected soon.
    pub(crate) fn expects_leader(&self) -> bool {
        let contact = self.last_leader_contact();
        let latency = self.voter_latency();
        let wait = self.timeouts.silence(latency) + self.timeouts.lease(latency);
        // On slow disks, seconds pass between a pre-vote and its election, and again until the winner is active.
        let expected_since = contact.at.max(contact.last_led_at).max(contact.pre_voted_at);
        let is_expected = expected_since.is_some_and(|at| at.elapsed() < wait);
        (is_expected || self.is_election_running() || self.is_leader(Leadership::Elected))
            && self.check_running().is_ok()
    }

    /// Returns whether this node has received its own removal from the cluster.
    pub(crate) fn is_removed(&self) -> bool {
        self.with_metrics(membership::is_removed)
    }

    /// Returns whether this node was the last leader that it knows of, and has lost its contact with a quorum. The other
    /// voters have then probably elected a leader that this node cannot reach.
    ///
    /// Keepalives maintain that contact, so slow disks and slow links do not end it.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        let contact = self.last_leader_contact();
        let has_expired = |(term, until)| term > contact.term && until <= Instant::now();
        contact.quorum_until.is_some_and(has_expired)
            && !self.is_leader(Leadership::Elected)
            && !self.is_election_running()
    }

    /// Returns the highest term that this node has seen, even if openraft has not recorded it yet.
    pub(super) fn highest_term(&self) -> u64 {
        let voted = self.storage.last_vote().map_or(0, |saved| saved.vote.term);
        let recorded = self.with_metrics(|metrics| metrics.current_term);
        recorded.max(voted).max(self.last_leader_contact().term)
    }

    /// Returns the report by which this node confirms a leader for the reads that have already begun.
    pub(super) fn report_term(&self) -> TermReport {
        TermReport {
            term: self.highest_term(),
            last_log: self.storage.last_position(),
            is_intact: self.evidence.find_own_loss(self.id.0).is_none() && self.check_running().is_ok(),
        }
    }

    /// Returns when the election in which this node last voted should be over. The other nodes need up to three more
    /// fsyncs, which are assumed to take as long as the fsync of this node's vote.
    pub(super) fn election_end(&self) -> Option<Instant> {
        let saved = self.storage.last_vote()?;
        let Some(flushed_at) = saved.flushed_at else {
            return Some(Instant::now() + self.timeouts.election);
        };
        if saved.vote.committed || saved.vote.node == NO_CANDIDATE {
            return None;
        }
        let fsyncs = (3 * (flushed_at - saved.started_at)).min(self.timeouts.stall);
        Some(flushed_at + fsyncs + self.timeouts.lease(2 * self.voter_latency()))
    }

    /// Returns whether this node has voted in an election that may still produce a leader.
    pub(super) fn is_election_running(&self) -> bool {
        let is_recent =
            |saved: SavedVote| saved.vote.node != NO_CANDIDATE && saved.started_at.elapsed() < 2 * self.timeouts.stall;
        self.storage.last_vote().is_some_and(is_recent) && self.election_end() > Some(Instant::now())
    }

    /// Moves this node to `term` without voting for any node in that term, which makes a leader a follower. Does
    /// nothing if this node has already reached `term`. This is always safe, because a vote that is not cast elects no
    /// one.
    pub(super) async fn abstain(&self, term: u64) -> Result<(), RaftStopped> {
        let vote = VoteMessage {
            term,
            node: NO_CANDIDATE,
            committed: false,
        };
        // Claim a log that is newer than any log from an earlier term.
        let request = VoteRequest::new(vote.into(), Some(log_id(Position { term, index: 0 })));
        self.vote_despite_lease(request)
            .await
            .map(drop)
            .map_err(|_| RaftStopped)
    }

    /// Passes a vote request to openraft, whose own lease never expires. openraft ignores that lease only in an
    /// election that its current leader has authorized, so the request names that leader.
    pub(super) async fn vote_despite_lease(
        &self,
        mut request: VoteRequest<TypeConfig>,
    ) -> Result<VoteResponse<TypeConfig>, RaftError<TypeConfig>> {
        let current_vote = self.raft.with_raft_state(|state| *state.vote_ref()).await?;
        request.leadership_transfer_from = Some(current_vote);
        self.raft.vote(request).await
    }
}
