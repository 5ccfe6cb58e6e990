//! Enables [change capture](crate::node::changes) when any node requests it, and deletes expired row changes.

use std::sync::Arc;
use std::time::Duration;

use apply::changes::ChangeLog;
use protocol::capture::CapturedTables;
use tracing::warn;

use crate::environment::Clock;
use crate::executor::Executor;
use crate::health::report::PeerReports;
use crate::member::Leadership;
use crate::node::changes::ChangeCapture;
use crate::node::components::Components;
use crate::node::tasks::reports::Subscriber;
use crate::raft::RaftNode;
use crate::state::NodeState;

/// Adopts the highest CDC delivery index that any peer reports. On the leader, also acts on the requests for capture.
pub(super) struct CaptureMonitor {
    capture: ChangeCapture,
    raft_node: Arc<RaftNode>,
    state: Arc<NodeState>,
    timeout: Duration,
}

impl CaptureMonitor {
    pub(super) fn new(components: &Components, capture: ChangeCapture) -> Self {
        Self {
            capture,
            raft_node: components.consensus.node.clone(),
            state: components.state.clone(),
            timeout: components.config.progress_timeout(),
        }
    }
}

impl Subscriber for CaptureMonitor {
    async fn handle_reports(&mut self, round: &PeerReports) {
        let changes = self.capture.log();
        let delivered = round.reports.values().map(|report| report.delivered).max();
        changes.set_delivered(delivered.unwrap_or(0));
        if let Some(captured) = self.capture.tables() {
            // Otherwise this node's request would enable capture again after an operator has disabled it.
            changes.fulfill_capture_request(&captured);
        }
        let mut requested = changes.requested_tables();
        for report in round.reports.values().filter(|report| report.wants_changes) {
            let tables = report.wanted_tables.clone().unwrap_or_else(CapturedTables::all);
            requested.get_or_insert_default().add(&tables);
        }
        let Some(requested) = requested else { return };
        if !self.raft_node.is_leader(Leadership::Active) || self.state.apply_wait.reason().is_some() {
            return;
        }
        if let Err(error) = self.capture.add_tables(requested, self.timeout).await {
            warn!(%error, "could not enable change capture");
        }
    }
}

/// Deletes the row changes that have exceeded their retention time.
#[derive(Clone)]
pub(super) struct ChangeExpiry {
    changes: ChangeLog,
    executor: Executor,
    clock: Arc<dyn Clock>,
}

impl ChangeExpiry {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            changes: components.changes.clone(),
            executor: components.executor.clone(),
            clock: components.environment.clock.clone(),
        }
    }

    pub(super) async fn delete_expired(self) {
        let now_us = self.clock.now_us();
        if self.changes.needs_rotation(now_us) {
            // This fails only if the node has stopped.
            let _ = self
                .executor
                .run(move |applier| applier.rotate_change_log_if_old(now_us))
                .await;
        }
        self.changes.trim(now_us);
    }
}
