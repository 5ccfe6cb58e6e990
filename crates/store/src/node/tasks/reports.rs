//! Collects the peers' [health reports](crate::health::report), and delivers each round to the subscribers.
//!
//! Each subscriber runs in its own task. A subscriber that waits, e.g. for a proposal that cannot reach a quorum,
//! therefore delays neither the next round nor the other subscribers.
//!
//! Invariant: a subscriber receives only reports that were requested after its previous call had returned. For example,
//! the leader never chooses the next range of a verification from reports that predate its last proposal.
//! The exception is the report of an idle peer, which a round can repeat until this node has applied another entry.

use std::sync::Arc;
use std::time::Duration;

use apply::changes::ChangeLog;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::health::ReplicaHealth;
use crate::health::report::PeerReports;
use crate::node::components::Components;
use crate::node::tasks::spawner::Task;
use crate::raft::{RaftNode, control};

#[cfg(test)]
mod tests;

/// The task that requests a report from each peer every few seconds. A read replica polls only the voters.
pub(super) struct ReportCollector {
    raft_node: Arc<RaftNode>,
    health: Arc<ReplicaHealth>,
    changes: ChangeLog,
    interval: Duration,
}

impl ReportCollector {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            health: components.health.clone(),
            changes: components.changes.clone(),
            interval: components.config.compare_interval,
        }
    }

    /// Returns a task that passes the future rounds to `subscriber`.
    pub(super) fn subscribe<S: Subscriber>(&self, subscriber: S) -> Subscription<S> {
        Subscription {
            rounds: self.health.peer_reports.subscribe(),
            subscriber,
            has_run: false,
        }
    }
}

impl Task for ReportCollector {
    async fn run(&mut self) {
        loop {
            // The first round starts without a delay, because its requests also notify the leader that this node is up.
            let round = control::fetch_peer_reports(&self.raft_node).await;
            self.health.peer_reports.send_replace(Arc::new(round));
            let delivery_interval = self.changes.delivery_poll_interval().unwrap_or(self.interval);
            tokio::time::sleep(self.interval.min(delivery_interval)).await;
        }
    }
}

/// A task that acts on the peers' reports.
pub(super) trait Subscriber: Send + 'static {
    /// Acts on one round, which contains no reports if this node has no peers or cannot reach any.
    fn handle_reports(&mut self, round: &PeerReports) -> impl Future<Output = ()> + Send;
}

/// Runs a [`Subscriber`].
pub(super) struct Subscription<S> {
    rounds: watch::Receiver<Arc<PeerReports>>,
    subscriber: S,
    has_run: bool,
}

impl<S: Subscriber> Task for Subscription<S> {
    async fn run(&mut self) {
        // After a panic, the previous call has only just ended.
        let mut returned_at = std::mem::replace(&mut self.has_run, true).then(Instant::now);
        while self.rounds.changed().await.is_ok() {
            let round = self.rounds.borrow_and_update().clone();
            if round.requested_at >= returned_at {
                self.subscriber.handle_reports(&round).await;
                returned_at = Some(Instant::now());
            }
        }
    }
}
