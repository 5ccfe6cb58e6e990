//! Enables change capture for the whole cluster as soon as any node needs it.
//!
//! Capture is a cluster setting, so only the leader can enable it. For example, when a client opens `/db/changes` on a
//! follower, the follower sets a flag in its health report. The leader sees the flag at its next consistency check and
//! proposes a settings change. Every node then captures the writes after that entry.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use apply::changes::ChangeLog;
use net::BoxFuture;
use protocol::entry::SettingsChange;
use tracing::{info, warn};

use crate::error::Error;
use crate::health::report::HealthReport;
use crate::member::{Leadership, NodeId};
use crate::node::{Inner, Node};

impl Node {
    /// Returns the row changes retained on this node.
    pub fn changes(&self) -> &ChangeLog {
        &self.inner.changes
    }

    /// Returns whether change capture is enabled as of this node's applied index.
    pub fn captures_changes(&self) -> bool {
        self.inner.state.applier.captures_changes()
    }

    /// Requests change capture for the cluster. The leader normally receives the request at its next consistency check,
    /// within a few seconds.
    pub fn request_change_capture(&self) {
        self.inner.state.wants_changes.store(true, Ordering::Relaxed);
    }

    /// Enables change capture starting with the next entry, unless capture is already enabled. Must be called on the
    /// leader.
    pub fn enable_change_capture(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            // The initial settings of a new cluster may already enable capture.
            let initialized = tokio::time::timeout(timeout, self.writer().initialize_settings()).await;
            initialized.map_err(|_| Error::EnqueueTimeout)??;
            if self.captures_changes() {
                return Ok(());
            }
            let change = SettingsChange {
                captures_changes: Some(true),
                ..SettingsChange::default()
            };
            self.writer().change_settings(change, timeout).await?;
            info!("change capture enabled");
            Ok(())
        })
    }
}

/// Processes the peers' health reports. Adopts the highest CDC delivery index that any peer reports, and on the leader,
/// enables change capture if any node has requested it.
pub(crate) async fn handle_capture_reports(inner: &Arc<Inner>, reports: &BTreeMap<NodeId, HealthReport>) {
    let delivered = reports.values().map(|report| report.delivered).max();
    inner.changes.set_delivered(delivered.unwrap_or(0));
    let node = Node { inner: inner.clone() };
    let requested = &inner.state.wants_changes;
    if node.captures_changes() {
        // Capture is enabled, so clear this node's request for it. Otherwise the request would re-enable capture after
        // an operator disables capture.
        requested.store(false, Ordering::Relaxed);
        return;
    }
    let is_requested = requested.load(Ordering::Relaxed) || reports.values().any(|report| report.wants_changes);
    if !is_requested || !node.is_leader(Leadership::Active) || inner.state.apply_wait.reason().is_some() {
        return;
    }
    if let Err(error) = node.enable_change_capture(inner.config.progress_timeout()).await {
        warn!(%error, "could not enable change capture");
    }
}

/// Deletes row changes that have exceeded their retention time.
pub(crate) async fn delete_expired_changes(inner: Arc<Inner>) {
    let now_us = inner.environment.clock.now_us();
    if inner.changes.needs_rotation(now_us) {
        // This fails only if the node has stopped.
        let _ = inner
            .executor
            .run(move |applier| applier.rotate_change_log_if_old(now_us))
            .await;
    }
    inner.changes.trim(now_us);
}
