//! Compares the [extensions](crate::node::extensions) that are available on each member, and enables an agreed set.

use std::sync::Arc;
use std::time::Duration;

use protocol::entry::{ExtensionId, ExtensionSet, SettingsChange};
use tokio::sync::watch;
use tracing::{info, warn};

use crate::database::Databases;
use crate::health::report::PeerReports;
use crate::member::Leadership;
use crate::node::components::Components;
use crate::node::extensions::{ExtensionDecision, decide_extensions, format_names};
use crate::node::tasks::reports::Subscriber;
use crate::node::writer::Writer;
use crate::raft::RaftNode;
use crate::state::NodeState;

pub(super) struct ExtensionMonitor {
    raft_node: Arc<RaftNode>,
    state: Arc<NodeState>,
    databases: Arc<Databases>,
    writer: Writer,
    timeout: Duration,
    /// Why a change of the enabled extensions is pending, e.g. because only some members were started with the new set.
    pending_reason: watch::Sender<Option<String>>,
}

impl Subscriber for ExtensionMonitor {
    async fn handle_reports(&mut self, round: &PeerReports) {
        let extensions = self.databases.extensions();
        let available_on = |id| {
            if id == self.raft_node.id() {
                Some(extensions.available())
            } else {
                round.get(id).map(|report| report.extensions.extensions.clone())
            }
        };
        let peers = round.required_members().map(|member| &member.peer);
        let lists: Vec<_> = peers.map(|peer| (peer.name.as_str(), available_on(peer.id))).collect();
        match decide_extensions(&extensions.enabled(), &lists) {
            ExtensionDecision::Keep => {
                let committed = self.raft_node.status().committed;
                if committed.is_some_and(|index| *self.state.applied.borrow() >= index) {
                    extensions.remove_unused();
                }
                self.pending_reason.send_replace(None);
            }
            ExtensionDecision::Wait(reason) => {
                if self.pending_reason.send_replace(Some(reason.clone())).as_ref() != Some(&reason) {
                    warn!("extension change is pending; currently {reason}");
                }
            }
            ExtensionDecision::Enable(agreed) => self.enable_if_leader(agreed, round).await,
        }
    }
}

impl ExtensionMonitor {
    pub(super) fn new(components: &Components, writer: Writer, pending_reason: watch::Sender<Option<String>>) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            state: components.state.clone(),
            databases: components.databases.clone(),
            writer,
            timeout: components.config.progress_timeout(),
            pending_reason,
        }
    }

    /// Makes the decision at once in a single-node cluster, so that the extensions are enabled when the node is ready.
    pub(super) async fn enable_if_single_node(&mut self) {
        let round = PeerReports {
            members: self.raft_node.membership().members(),
            ..PeerReports::default()
        };
        if round.members.iter().all(|member| member.peer.id == self.raft_node.id()) {
            self.handle_reports(&round).await;
        }
    }

    async fn enable_if_leader(&self, extensions: Vec<ExtensionId>, round: &PeerReports) {
        // While this node has paused applying entries, a settings change could not be applied and would only delay
        // later entries.
        if !self.raft_node.is_leader(Leadership::Active) || self.state.apply_wait.reason().is_some() {
            return;
        }
        let names = format_names(&extensions);
        let change = SettingsChange {
            extensions: Some(ExtensionSet { extensions }),
            ..SettingsChange::default()
        };
        match self.writer.change_settings(change, self.timeout).await {
            Ok(_) if !round.offline_replicas.is_empty() => warn!(
                extensions = names,
                skipped = round.format_names(&round.offline_replicas),
                "enabled the extensions without waiting for the offline read replicas; start them with the same extensions"
            ),
            Ok(_) => info!(
                extensions = names,
                "enabled the extensions that are available on all nodes"
            ),
            Err(error) => warn!(%error, "could not enable the extensions that are available on all nodes"),
        }
    }
}
