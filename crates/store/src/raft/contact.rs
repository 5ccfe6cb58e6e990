//! Tracks whether there is a live leader: on a follower, the last request from the leader, and on the leader, the last
//! responses from a quorum.
//!
//! openraft's own view is not sufficient. It reports the leader of the current term until another leader is elected,
//! which never happens after quorum loss, and it reports nothing new while it waits for an fsync.

use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use crate::member::{Leadership, Peer};
use crate::raft::proposal::RaftMetrics;
use crate::raft::{RaftNode, membership};

/// The last contact with a leader, and the commit index that leaders have reported.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LeaderContactState {
    /// When a request from a leader, or a part of a slow request, last arrived.
    pub at: Option<Instant>,
    /// When a complete request last arrived. Only a complete request can show that this node's data is fresh.
    pub request_at: Option<Instant>,
    /// That leader's identity.
    pub leader: u64,
    /// That leader's term.
    pub term: u64,
    /// The highest commit index that a leader has reported.
    pub committed: u64,
    /// The first commit index that a leader reported to this process.
    pub first_committed: u64,
    /// When `committed` last advanced.
    pub committed_advanced_at: Option<Instant>,
    /// When this node was last observed to be the leader and in contact with a quorum.
    pub last_led_at: Option<Instant>,
    /// The last term in which this node was the leader, and when its contact with a quorum expires.
    pub quorum_until: Option<(u64, Instant)>,
}

impl LeaderContactState {
    /// Returns zero if `applied` has reached the reported commit index. Otherwise returns the time since that commit
    /// index last advanced.
    pub(crate) fn time_behind(&self, applied: u64) -> Duration {
        if self.committed <= applied {
            Duration::ZERO
        } else {
            self.committed_advanced_at.map_or(Duration::ZERO, |at| at.elapsed())
        }
    }
}

impl RaftNode {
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
        let last_active = contact.at.max(contact.last_led_at);
        last_active.is_some_and(|at| at.elapsed() < wait) || self.is_election_running()
    }

    /// Records the current time as the last time that this node was the leader and in contact with a quorum, if that is
    /// the case now. Called periodically.
    pub(crate) fn record_leadership(&self) {
        if self.is_leader(Leadership::Active) {
            self.leader_contact.lock().last_led_at = Some(Instant::now());
        }
    }

    /// Returns the highest term that this node has seen, even if openraft has not recorded it yet.
    pub(super) fn highest_term(&self) -> u64 {
        let voted = self.storage.last_vote().map_or(0, |saved| saved.vote.term);
        let recorded = self.with_metrics(|metrics| metrics.current_term);
        recorded.max(voted).max(self.last_leader_contact().term)
    }

    /// Records that a request has just arrived from `leader`, with its `term` and commit index. Ignores a request from
    /// an earlier term.
    pub(super) fn record_leader_contact(&self, leader: u64, term: u64, committed: u64) {
        if term < self.highest_term() {
            return;
        }
        self.ended_term.fetch_max(term, Ordering::Relaxed);
        let mut contact = self.leader_contact.lock();
        let now = Instant::now();
        if term >= contact.term {
            contact.at = Some(now);
            contact.leader = leader;
            contact.term = term;
            contact.request_at = Some(now);
        }
        if contact.first_committed == 0 {
            contact.first_committed = committed;
        }
        if committed > contact.committed {
            contact.committed = committed;
            contact.committed_advanced_at = Some(now);
        }
    }

    /// Records that a part of a slow append request has just arrived from the node `sender`. The request can saturate
    /// the link, and so delay the heartbeats. It does not replace them indefinitely, because its bytes keep arriving
    /// from the socket buffers after the sender has stepped down.
    pub(super) fn record_partial_request(&self, sender: u64) {
        let highest_term = self.highest_term();
        let mut contact = self.leader_contact.lock();
        let is_recent = contact.request_at.is_some_and(|at| at.elapsed() < self.timeouts.stall);
        if contact.leader == sender && contact.term >= highest_term && is_recent {
            contact.at = Some(Instant::now());
        }
    }

    /// Returns the time of the last contact with a leader, and the commit indexes that leaders have reported.
    pub(crate) fn last_leader_contact(&self) -> LeaderContactState {
        *self.leader_contact.lock()
    }

    /// Returns the indexes of the entries in each slow append request that has recently made progress toward a voter.
    pub(crate) fn entries_being_delivered(&self) -> Vec<Range<u64>> {
        let membership = self.membership();
        let links = membership.voter_ids().filter_map(|id| self.links.find(id));
        links.filter_map(|link| link.status.entries_being_delivered()).collect()
    }

    /// Returns the highest latency to another voter.
    pub(crate) fn voter_latency(&self) -> Duration {
        let config = self.with_metrics(|metrics| metrics.membership_config.clone());
        let latencies = config.membership().voter_ids().map(|id| self.links.latency(id));
        latencies.max().unwrap_or_default()
    }
}
