//! Tracks whether there is a live leader: on a follower, the last request from the leader, and on the leader, the last
//! responses from a quorum.
//!
//! openraft's own view is not sufficient. It reports the leader of the current term until another leader is elected,
//! which never happens after quorum loss, and it reports nothing new while it waits for an fsync.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::member::LeaderState;

/// Maximum number of commit indexes whose arrival times a lagging node remembers.
const UNAPPLIED_COMMITS_MAX: usize = 4096;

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
    /// When this node was last observed to be the leader and in contact with a quorum.
    pub last_led_at: Option<Instant>,
    /// When this node first granted a pre-vote after `at`.
    pub pre_voted_at: Option<Instant>,
    /// The last term in which this node was the leader, and when its contact with a quorum expires.
    pub quorum_until: Option<(u64, Instant)>,
}

/// The value of the channel that wakes the tasks that wait for a change of leadership.
#[derive(Default, PartialEq)]
pub(super) struct PublishedLeadership {
    pub elected_term: Option<u64>,
    pub leader: LeaderState,
}

/// A commit index, and the last time that a leader reported it.
#[derive(Clone, Copy)]
struct ReportedCommit {
    index: u64,
    at: Instant,
}

/// Determines how old this node's data is.
///
/// For example, the leader reports the commit index 7 at 12:00:01, and 9 at 12:00:05. A node that has applied entry 8 has
/// the data of 12:00:01, however many later commits it has learned of.
#[derive(Default)]
struct CommitTimes {
    /// When a leader last reported a commit index that has been applied since.
    current_at: Option<Instant>,
    /// The later reports, in ascending order.
    unapplied: VecDeque<ReportedCommit>,
}

impl CommitTimes {
    fn record(&mut self, commit: ReportedCommit) {
        self.unapplied.pop_back_if(|last| last.index == commit.index);
        if self.unapplied.len() == UNAPPLIED_COMMITS_MAX {
            // A forgotten report can only make the data appear older than it is.
            self.unapplied = self.unapplied.iter().copied().step_by(2).collect();
        }
        self.unapplied.push_back(commit);
    }

    fn advance_to(&mut self, applied: u64) {
        while let Some(commit) = self.unapplied.pop_front_if(|first| first.index <= applied) {
            self.current_at = Some(commit.at);
        }
    }
}

/// Records the contact with leaders, including this node's own terms as the leader.
#[derive(Default)]
pub(super) struct LeaderContact {
    state: Mutex<LeaderContactState>,
    commit_times: Mutex<CommitTimes>,
    /// This node must not act as the leader in this term or an earlier one, because it has stepped down or has seen
    /// another leader. openraft learns that only after an fsync, which may never finish.
    ended_term: AtomicU64,
}

impl LeaderContact {
    pub(super) fn get(&self) -> LeaderContactState {
        *self.state.lock()
    }

    /// Returns the last time that a leader reported a commit index of at most `applied`, which is this node's applied
    /// index. The node has every write that was committed before that time, apart from the delay of the network.
    pub(super) fn data_current_at(&self, applied: u64) -> Option<Instant> {
        let mut commit_times = self.commit_times.lock();
        commit_times.advance_to(applied);
        commit_times.current_at
    }

    /// Returns whether this node must not act as the leader of `term`.
    pub(super) fn has_term_ended(&self, term: u64) -> bool {
        term <= self.ended_term.load(Ordering::Relaxed)
    }

    /// Prevents this node from acting as the leader of `term` or of an earlier term.
    pub(super) fn end_term(&self, term: u64) {
        self.ended_term.fetch_max(term, Ordering::Relaxed);
    }

    /// Records that this node is the leader and in contact with a quorum.
    pub(super) fn record_leadership(&self) {
        self.state.lock().last_led_at = Some(Instant::now());
    }

    /// Records a granted pre-vote. Only the first one counts, because the nodes of a minority grant them indefinitely.
    pub(super) fn record_pre_vote(&self) {
        let mut contact = self.state.lock();
        if contact.pre_voted_at <= contact.at {
            contact.pre_voted_at = Some(Instant::now());
        }
    }

    /// Records when the contact of this node, as the leader of `term`, with a quorum expires. `None` means that no
    /// quorum has responded.
    pub(super) fn set_quorum_until(&self, term: u64, until: Option<Instant>) {
        self.state.lock().quorum_until = Some((term, until.unwrap_or_else(Instant::now)));
    }

    /// Records that a request has just arrived from `leader`, with its `term` and commit index. `applied` is this
    /// node's applied index.
    pub(super) fn record_request(&self, leader: u64, term: u64, committed: u64, applied: u64) {
        self.end_term(term);
        let mut contact = self.state.lock();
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
        // A lower index says nothing about the present. It comes from a request that a heartbeat has overtaken, or from
        // a new leader that does not know the commit index yet.
        if committed > 0 && committed >= contact.committed {
            contact.committed = committed;
            let mut commit_times = self.commit_times.lock();
            commit_times.record(ReportedCommit {
                index: committed,
                at: now,
            });
            commit_times.advance_to(applied);
        }
    }

    /// Records that a part of a slow append request has just arrived from the node `sender`. The request can saturate
    /// the link, and so delay the heartbeats. It does not replace them indefinitely, because its bytes keep arriving
    /// from the socket buffers after the sender has stepped down. It therefore counts only for `age_max` after the last
    /// complete request, and only if the sender leads `highest_term`, the highest term that this node has seen.
    pub(super) fn record_partial_request(&self, sender: u64, highest_term: u64, age_max: Duration) {
        let mut contact = self.state.lock();
        let is_recent = contact.request_at.is_some_and(|at| at.elapsed() < age_max);
        if contact.leader == sender && contact.term >= highest_term && is_recent {
            contact.at = Some(Instant::now());
        }
    }
}
