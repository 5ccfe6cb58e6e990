//! Reports what the applier is doing to the rest of the node, through [`NodeState`].

use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::request::WriteRequest;
use tokio::time::Instant;

use crate::apply::ReplicaDatabase;
use crate::state::NodeState;

/// The applier's access to the node's shared state. For a standalone applier, every method does nothing.
pub(super) struct NodeReporter(Option<Arc<NodeState>>);

impl NodeReporter {
    pub(super) fn new(node_state: Option<Arc<NodeState>>) -> Self {
        Self(node_state)
    }

    /// Reports that `database` has been opened.
    pub(super) fn report_opened(&self, database: &ReplicaDatabase) {
        let Some(node_state) = &self.0 else { return };
        self.report_applied(database);
        *node_state.interrupt.lock() = database.writer.interrupt_handle();
        let index = database.writer.committed().applied.map_or(0, |at| at.index);
        node_state.opened_at_index.store(index, Ordering::Relaxed);
        node_state.schema_changed_index.store(index, Ordering::Relaxed);
    }

    /// Reports that the committed entry at `index` is being applied, and since when.
    pub(super) fn report_applying(&self, index: u64) {
        let Some(node_state) = &self.0 else { return };
        let mut applying = node_state.applying.lock();
        if applying.is_none_or(|(known, _)| known != index) {
            *applying = Some((index, Instant::now()));
        }
    }

    /// Reports that no entry is being applied, and the state of `database`. No commit may be pending.
    pub(super) fn report_applied(&self, database: &ReplicaDatabase) {
        let Some(node_state) = &self.0 else { return };
        *node_state.applying.lock() = None;
        *node_state.known_keys.lock() = database.known_keys();
        let enforces = database.writer.enforces_foreign_keys();
        node_state.enforces_foreign_keys.store(enforces, Ordering::Relaxed);
        let captures = database.writer.captures_changes();
        node_state.captures_changes.store(captures, Ordering::Relaxed);
        self.report_corruption(database);
    }

    /// Requests a verification if SQLite has reported corruption to a write.
    pub(super) fn report_corruption(&self, database: &ReplicaDatabase) {
        if let Some(node_state) = &self.0
            && database.writer.take_corruption_flag()
        {
            node_state.has_seen_corruption.store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn report_apply_time(&self, started_at: Instant) {
        if let Some(node_state) = &self.0 {
            let elapsed_ms = started_at.elapsed().as_millis() as u64;
            node_state.apply_time_max_ms.fetch_max(elapsed_ms, Ordering::Relaxed);
        }
    }

    /// See [`NodeState::record_maintenance`].
    pub(super) fn report_maintenance(&self, write: &WriteRequest) {
        if let Some(node_state) = &self.0 {
            node_state.record_maintenance(write);
        }
    }
}
