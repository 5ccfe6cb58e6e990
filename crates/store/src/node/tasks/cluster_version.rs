//! Raises the [cluster version](protocol::version) once every member supports a newer one.
//!
//! As for [extensions](crate::node::extensions), the leader waits for every voter, but not for an offline read replica.
//! If such a replica returns with the previous release, it rejects the new entries until it has been upgraded.
//!
//! The task requests its own reports instead of subscribing to the periodic rounds, so that a new cluster does not
//! spend its first seconds under the old rules.

use std::sync::Arc;
use std::time::Duration;

use common::Backoff;
use protocol::entry::{Command, CommandAction, RaiseVersion};
use protocol::version::ClusterVersion;
use tracing::{info, warn};

use crate::member::Leadership;
use crate::node::components::Components;
use crate::node::readiness::Readiness;
use crate::node::tasks::spawner::Task;
use crate::node::writer::Writer;
use crate::raft::{RaftNode, control};

const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(2);

/// The task that finishes an upgrade. It ends when the cluster has the newest version that this node supports.
pub(super) struct VersionUpgrade {
    raft_node: Arc<RaftNode>,
    writer: Writer,
    readiness: Readiness,
    target: ClusterVersion,
    timeout: Duration,
}

impl Task for VersionUpgrade {
    async fn run(&mut self) {
        let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        loop {
            let can_proceed = || self.is_finished() || self.raft_node.is_leader(Leadership::Current);
            if self.raft_node.wait_until(can_proceed).await.is_err() || self.is_finished() {
                return;
            }
            self.raise_if_supported().await;
            self.readiness.record_upgrade_attempt();
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }
}

impl VersionUpgrade {
    pub(super) fn new(components: &Components, writer: Writer, readiness: Readiness) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            writer,
            readiness,
            target: components.config.cluster_version_max,
            timeout: components.config.progress_timeout(),
        }
    }

    fn is_finished(&self) -> bool {
        self.raft_node.state.applier.cluster_version() >= self.target
    }

    async fn raise_if_supported(&self) {
        let round = control::fetch_peer_reports(&self.raft_node).await;
        // A node that has joined in the meantime may run the previous release.
        let has_same_members = round.members == self.raft_node.polled_members();
        if !has_same_members || !round.list_members_below(self.target, self.raft_node.id()).is_empty() {
            return;
        }
        let version = self.target.number();
        let time_zone = self.writer.initial_settings().time_zone.clone();
        let command = Command {
            version,
            ..Command::new(Some(CommandAction::RaiseVersion(RaiseVersion { time_zone })))
        };
        match self.writer.propose(command, self.timeout).await {
            Ok(_) if !round.offline_replicas.is_empty() => warn!(
                version,
                skipped = round.format_names(&round.offline_replicas),
                "raised the cluster version without waiting for the offline read replicas; upgrade them"
            ),
            Ok(_) => info!(version, "raised the cluster version"),
            Err(error) => warn!(version, %error, "could not raise the cluster version; will retry"),
        }
    }
}
