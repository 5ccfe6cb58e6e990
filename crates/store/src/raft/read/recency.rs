//! Decides whether a leader must confirm its leadership before a `weak` read, or before the first rows of a transaction.
//!
//! A leader that has stalled, e.g. on a swapping machine, resumes before it learns that it was deposed. Its clients'
//! requests and its followers' old responses are both waiting in its sockets, so the arrival of a response proves
//! nothing. But a follower denies votes for an election timeout after it has received a request. No successor is
//! therefore elected within an election timeout after a request was *sent* that a quorum has acknowledged.
//!
//! This is no guarantee, because a leadership transfer or the restart of a follower ends that wait early. A linearizable
//! read never relies on it (invariant D8).

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use protocol::fault;
use tokio::time::Instant;

use crate::raft::membership;
use crate::raft::node::RaftNode;
use crate::raft::proposal::RaftMetrics;

/// Caches when the latest request that a quorum has acknowledged was sent, so that most reads take no lock.
pub(super) struct QuorumRecency {
    /// In microseconds, on the clock that keeps running during system suspend.
    sent_at_us: AtomicI64,
}

impl QuorumRecency {
    pub(super) fn new() -> Self {
        Self {
            sent_at_us: AtomicI64::new(i64::MIN),
        }
    }

    /// Returns whether a quorum has acknowledged a heartbeat or a keepalive that the leader `node` has sent within the
    /// election timeout.
    pub(super) fn is_recent(&self, node: &RaftNode) -> bool {
        fault!(ReadAfterStall, return true);
        // These safeguards must work without this one, which relies on clocks, and would hide their absence.
        fault!(NoFinalConfirmation, return true);
        fault!(NoPageGate, return true);
        let now_us = node.state.clock.now_including_suspend_us();
        // The age is negative if the clock has been set back.
        let cached_age_us = u64::try_from(now_us.saturating_sub(self.sent_at_us.load(Ordering::Relaxed)));
        if cached_age_us.is_ok_and(|age_us| Duration::from_micros(age_us) <= node.timeouts.election) {
            return true;
        }
        let age = node.with_metrics(|metrics| measure_age(node, metrics));
        let Some(age) = age.filter(|age| *age <= node.timeouts.election) else {
            return false;
        };
        let age_us = i64::try_from(age.as_micros()).unwrap_or(i64::MAX);
        self.sent_at_us.store(now_us.saturating_sub(age_us), Ordering::Relaxed);
        true
    }
}

/// Returns the age of the latest heartbeat or keepalive that a quorum has acknowledged, or `None` if there is none.
fn measure_age(node: &RaftNode, metrics: &RaftMetrics) -> Option<Duration> {
    if membership::is_only_voter(metrics) {
        return Some(Duration::ZERO);
    }
    let now = Instant::now();
    let sent_at = membership::quorum_value(metrics.membership_config.membership(), |id| {
        if id == metrics.id {
            return Some(now);
        }
        node.links
            .find(id)?
            .status
            .accepted_request_sent_at(metrics.current_term)
    });
    let elapsed = sent_at.flatten()?.elapsed();
    Some(elapsed + node.state.clocks.time_suspended_within(elapsed))
}
