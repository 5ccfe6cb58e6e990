//! Determines the [`Leadership`] state of this node. No other code decides whether this node is the leader.
//!
//! Winning an election shows that a node has every committed entry in its log, but not that it has applied them. For
//! example, followers start a 20-second UPDATE only after the leader has finished it. A follower that is elected in the
//! meantime is *active* at once, but becomes *current* only 20 seconds later.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use crate::error::Error;
use crate::member::Leadership;
use crate::raft::proposal::RaftMetrics;
use crate::raft::{RaftNode, membership};

impl RaftNode {
    /// Returns whether this node is the leader and has reached `state`. This is cheap enough to run for every request.
    pub(crate) fn is_leader(&self, state: Leadership) -> bool {
        self.leader_term(state).is_some()
    }

    /// Returns the current term if this node is the leader and has reached `state`.
    pub(crate) fn leader_term(&self, state: Leadership) -> Option<u64> {
        self.with_metrics(|metrics| self.has_leadership(metrics, state).then_some(metrics.current_term))
    }

    /// Returns [`Error::NotLeader`] unless this node is the leader and has reached `state`.
    pub(crate) fn require_leadership(&self, state: Leadership) -> Result<(), Error> {
        if self.is_leader(state) {
            return Ok(());
        }
        let leader = self.leader().filter(|leader| leader.id != self.id);
        Err(Error::NotLeader { leader })
    }

    /// Waits until this node is [`Leadership::Current`].
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] as soon as this node is not active, and [`Error::NotReady`] after `timeout`.
    pub(crate) async fn wait_until_current(&self, timeout: Duration) -> Result<(), Error> {
        if self.is_leader(Leadership::Current) {
            return Ok(());
        }
        let waiting = async {
            let mut applied = self.state.applied.subscribe();
            while !self.is_leader(Leadership::Current) {
                self.require_leadership(Leadership::Active)?;
                // Nothing signals the loss of a quorum, so also check periodically.
                let _ = tokio::time::timeout(self.timeouts.heartbeat_interval, applied.changed()).await;
            }
            Ok(())
        };
        // Box the future, so that it does not enlarge the future of every read.
        let waited = Box::pin(tokio::time::timeout(timeout, waiting)).await;
        waited.unwrap_or(Err(Error::NotReady))
    }

    /// Like [`Self::is_leader`], for a caller that already has the `metrics`.
    pub(super) fn has_leadership(&self, metrics: &RaftMetrics, state: Leadership) -> bool {
        match state {
            Leadership::Elected => {
                membership::is_openraft_leader(metrics)
                    && metrics.current_term > self.ended_term.load(Ordering::Relaxed)
            }
            Leadership::Active => {
                self.has_leadership(metrics, Leadership::Elected)
                    && metrics.membership_config.get_node(&self.id.0).is_some()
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
