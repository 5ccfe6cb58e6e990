//! Enables change capture, and provides the captured row changes.
//!
//! Capture is a cluster setting, so only the leader can enable it. For example, when a client opens `/db/changes` on a
//! follower, the follower lists the tables in its health report. The leader sees them in its next round of reports and
//! proposes a settings change. Every node then captures the writes after that entry.

use std::sync::Arc;
use std::time::Duration;

use apply::ApplyStatus;
use apply::changes::ChangeLog;
use net::BoxFuture;
use protocol::capture::CapturedTables;
use protocol::entry::SettingsChange;
use tracing::info;

use crate::error::Error;
use crate::node::components::Components;
use crate::node::writer::Writer;
use crate::raft::log::evidence::Evidence;

/// The entries that one leader has written in one term.
#[derive(Clone, Copy, Debug)]
pub struct LeadershipSpan {
    /// A random number, which differs even if a copy of the data directory becomes the leader of the same term.
    pub key: u64,
    /// The index of the first entry.
    pub first_index: u64,
}

/// Enables change capture, and provides the row changes that this node has captured.
#[derive(Clone)]
pub struct ChangeCapture {
    changes: ChangeLog,
    writer: Writer,
    applier: Arc<ApplyStatus>,
    evidence: Arc<Evidence>,
}

impl ChangeCapture {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
        Self {
            changes: components.changes.clone(),
            writer,
            applier: components.state.applier.clone(),
            evidence: components.consensus.node.evidence.clone(),
        }
    }

    /// Returns the row changes retained on this node.
    pub fn log(&self) -> &ChangeLog {
        &self.changes
    }

    /// Returns the leadership that wrote this node's entry at `index`, unless the node no longer remembers it.
    pub fn find_leadership(&self, index: u64) -> Option<LeadershipSpan> {
        let (key, first_entry) = self.evidence.find_leadership(index)?;
        Some(LeadershipSpan {
            key,
            first_index: first_entry.index,
        })
    }

    /// Returns whether change capture is enabled as of this node's applied index.
    pub fn is_enabled(&self) -> bool {
        self.tables().is_some()
    }

    /// Returns the captured tables as of this node's applied index, or `None` if change capture is disabled.
    pub fn tables(&self) -> Option<Arc<CapturedTables>> {
        self.applier.captured_tables()
    }

    /// Returns whether change capture is enabled, and includes `tables`.
    pub fn includes(&self, tables: &CapturedTables) -> bool {
        self.tables().is_some_and(|captured| captured.includes(tables))
    }

    /// Requests that the cluster capture `tables`. The leader normally receives the request within a few seconds.
    pub fn request(&self, tables: &CapturedTables) {
        if !self.includes(tables) {
            self.changes.request_capture(tables);
        }
    }

    /// Like [`Self::add_tables`], for all tables.
    pub fn enable(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        self.add_tables(CapturedTables::all(), timeout)
    }

    /// Captures `tables` starting with the next entry, unless they are already captured. Must be called on the leader.
    pub fn add_tables(&self, tables: CapturedTables, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            // The initial settings of a new cluster may already enable capture.
            let initialized = tokio::time::timeout(timeout, self.writer.initialize_settings()).await;
            initialized.map_err(|_| Error::EnqueueTimeout)??;
            if self.includes(&tables) {
                return Ok(());
            }
            let change = SettingsChange {
                captures_changes: Some(true),
                captured_tables: Some(tables),
                adds_captured_tables: true,
                ..SettingsChange::default()
            };
            self.writer.change_settings(change, timeout).await?;
            info!("change capture enabled");
            Ok(())
        })
    }
}
