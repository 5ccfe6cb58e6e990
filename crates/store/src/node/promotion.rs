//! Promotes a read replica to a voter, at an operator's request.
//!
//! A voter that is down or far behind can stop the cluster, so the replica first catches up. It then takes the same path as
//! a voter that has just joined:
//!
//! ```text
//!  read replica ── caught up, and could be the leader ──► voter that is catching up ── has applied that entry ──► voter
//! ```
//!
//! In the middle state, the leader already records the node's acknowledgments, and the node stores its
//! [evidence](crate::raft::log::evidence). Both protections against lost entries are thus in place before its first vote
//! (invariant D15).

use std::sync::Arc;
use std::time::Duration;

use crate::error::{Error, MembershipError};
use crate::health::report::HealthReport;
use crate::member::Peer;
use crate::node::components::Components;
use crate::raft::membership_changes::MembershipChanges;
use crate::raft::{RaftNode, control};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs promotions on the leader.
#[derive(Clone)]
pub(super) struct Promotions {
    raft_node: Arc<RaftNode>,
    changes: Arc<MembershipChanges>,
    delivers_changes: bool,
    progress_timeout: Duration,
}

impl Promotions {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            changes: components.consensus.membership.clone(),
            delivers_changes: components.config.delivers_changes,
            progress_timeout: components.config.progress_timeout(),
        }
    }

    /// Returns once `member` counts toward the quorum. Waits for as long as the member makes progress.
    pub(super) async fn promote(&self, member: &Peer) -> Result<(), Error> {
        let reject = |reason: &str| {
            let text = format!("cannot promote {}, because {reason}", member.name);
            Error::Membership(MembershipError::Rejected(text))
        };
        while !self.raft_node.status().committed_membership.is_voter(member.id.0) {
            let report = self.wait_for_catch_up(member).await;
            let membership = self.raft_node.membership();
            match report {
                _ if !membership.contains(member.id.0) => return Err(Error::Membership(MembershipError::UnknownNode)),
                Some(report) if membership.is_read_replica(member.id.0) => {
                    self.check_leader_duties(&report).map_err(reject)?;
                    self.changes.admit_as_voter(member.id).await?;
                }
                Some(_) => tokio::time::sleep(POLL_INTERVAL).await,
                None if membership.is_read_replica(member.id.0) => {
                    return Err(reject(
                        "it is unreachable or does not catch up; it remains a read replica",
                    ));
                }
                None => {
                    return Err(reject(
                        "it is unreachable or does not catch up; it becomes a voter once it has caught up, unless you demote it",
                    ));
                }
            }
        }
        Ok(())
    }

    /// Returns a report from after `member` has applied the entries that are committed now.
    async fn wait_for_catch_up(&self, member: &Peer) -> Option<HealthReport> {
        let index = self.raft_node.status().committed.unwrap_or(0);
        let link = self.raft_node.links.link_to(member);
        loop {
            let report = control::wait_for_peer_to_apply(&self.raft_node, member, index, self.progress_timeout).await;
            // The applied index stands still while the member receives the database or a large entry.
            let is_receiving = link
                .status
                .delivered_at()
                .is_some_and(|at| at.elapsed() < self.progress_timeout);
            if report.is_some() || !is_receiving {
                return report;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks that the node with `report` would continue the backups and the webhook if it became the leader.
    fn check_leader_duties(&self, report: &HealthReport) -> Result<(), &'static str> {
        let destination = self.raft_node.report_database().backup.destination;
        if !destination.is_empty() && report.backup.destination != destination {
            return Err("it would stop the backups as the leader; first restart it with the voters' -auto-backup");
        }
        if self.delivers_changes && !report.delivers_changes {
            return Err("it would stop the webhook as the leader; first restart it with the voters' -cdc-config");
        }
        Ok(())
    }
}
