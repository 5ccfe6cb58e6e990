//! Has the cluster capture row changes as soon as one of its nodes asks for them.
//!
//! ```text
//!  -cdc-config, /db/changes ──► want_changes ══ reports ══► leader ──► entry ──► every node, for the writes behind it
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use command::entry::SettingsChange;
use net::BoxFuture;
use tracing::{info, warn};

use crate::apply::changes::ChangeLog;
use crate::error::Error;
use crate::health::HealthReport;
use crate::member::NodeId;
use crate::node::{Inner, Node};

/// Maximum time for the entry that has changes captured; it is tried again after that.
const CHANGE_MAX: Duration = Duration::from_secs(1);

impl Node {
    /// Returns the captured row changes that this node keeps.
    pub fn changes(&self) -> &ChangeLog {
        &self.inner.changes
    }

    /// Returns whether row changes are captured, as far as this node has applied the log.
    pub fn captures_changes(&self) -> bool {
        let shown = &self.inner.raft_node.progress.shown;
        shown.captures_changes.load(Ordering::Relaxed)
    }

    /// Asks the cluster to capture row changes. The leader learns of it within some seconds.
    pub fn want_changes(&self) {
        let shown = &self.inner.raft_node.progress.shown;
        shown.wants_changes.store(true, Ordering::Relaxed);
    }

    /// Has the cluster capture row changes from the next entry on (leader only). Proposes nothing if it does already.
    ///
    /// # Errors
    ///
    /// See [`Node::write`].
    pub fn capture_changes(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            // The settings of a new cluster may say so.
            let fixed = tokio::time::timeout(timeout, self.fix_settings()).await;
            fixed.map_err(|_| Error::Enqueue)??;
            if self.captures_changes() {
                return Ok(());
            }
            let change = SettingsChange {
                captures_changes: Some(true),
                ..SettingsChange::default()
            };
            self.change_settings(change, timeout).await?;
            info!("row changes are captured from now on");
            Ok(())
        })
    }
}

/// Takes over the last delivered entry from the other nodes, and has changes captured if one of them asks for it.
pub(crate) async fn follow(inner: &Arc<Inner>, reports: &BTreeMap<NodeId, HealthReport>) {
    let delivered = reports.values().map(|report| report.delivered).max();
    inner.changes.set_delivered(delivered.unwrap_or(0));
    let node = Node { inner: inner.clone() };
    let wants = &inner.raft_node.progress.shown.wants_changes;
    if node.captures_changes() {
        // Whoever switches it off by hand is not overruled by an old wish.
        wants.store(false, Ordering::Relaxed);
        return;
    }
    let is_wanted = wants.load(Ordering::Relaxed) || reports.values().any(|report| report.wants_changes);
    if !is_wanted || !node.leads() || inner.raft_node.progress.apply_wait.reason().is_some() {
        return;
    }
    if let Err(error) = node.capture_changes(CHANGE_MAX).await {
        warn!(%error, "row changes are not captured yet");
    }
}

/// Removes the kept changes that are too old.
pub(crate) async fn expire(inner: Arc<Inner>) {
    let now_us = inner.environment.clock.now_us();
    if inner.changes.has_aged(now_us) {
        // Fails only if the node has stopped.
        let _ = inner
            .executor
            .run(move |applier| applier.end_aged_changes(now_us))
            .await;
    }
    inner.changes.trim(now_us);
}
