//! Provides access to captured row changes and to the status of change data capture (CDC).

use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use auth::Permission;
use command::request::ReadLevel;
use store::node::ReadRequest;
use tokio::time::Instant;

use crate::error::{Error, FailureKind};
use crate::{Caller, Service, authorize};

pub use store::apply::changes::ChangeLog;
pub use store::apply::changes::reader::{ChangeItem, ChangeReader, ChangeSelection, WithoutValues};

/// How often to check whether change capture has become active.
const CAPTURE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Timeout for committing the log entry that enables change capture.
const ENABLE_CAPTURE_TIMEOUT: Duration = Duration::from_secs(5);

impl Service {
    /// Returns a reader for the row changes made after log index `after`, or for future changes only if `after` is
    /// `None`.
    ///
    /// If change capture is disabled, this call enables it for the whole cluster, which can take a few seconds.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Busy`] if change capture is not enabled within the caller's timeout, and
    /// [`FailureKind::Conflict`] if `after` is beyond the end of the cluster's log.
    pub async fn open_change_reader(&self, caller: &Caller, after: Option<u64>) -> Result<ChangeReader, Error> {
        authorize(caller, Permission::Query)?;
        let node = &self.backend()?.node;
        self.enable_change_capture(caller.timeout).await?;
        let after = after.unwrap_or_else(|| node.applied());
        if after > node.applied() {
            // Either this node is lagging, or the index comes from a different cluster. In the second case, the client
            // would silently miss all changes up to `after`. To tell the cases apart, catch up with the leader and
            // check again.
            let linearizable_read = ReadRequest {
                level: ReadLevel::Linearizable,
                freshness: None,
                freshness_strict: false,
                min_index: 0,
                timeout: caller.timeout,
            };
            node.confirm_read(linearizable_read).await?;
            if after > node.applied() {
                let message = format!(
                    "log index {after} is beyond the end of this cluster's log: the index is from a different \
                     cluster, or from before a restore or recovery; start again from a backup"
                );
                return Err(Error::new(FailureKind::Conflict, message));
            }
        }
        Ok(node.changes().read_after(after))
    }

    /// Enables change capture for the cluster, and waits until it is active on this node.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Busy`] if change capture does not become active within `timeout`.
    pub async fn enable_change_capture(&self, timeout: Duration) -> Result<(), Error> {
        let node = &self.backend()?.node;
        let deadline = Instant::now() + timeout;
        while !node.captures_changes() {
            // Set a flag that requests change capture from the leader. The leader polls every node for this flag every
            // few seconds.
            node.request_change_capture();
            if node.is_active_leader() {
                node.enable_change_capture(ENABLE_CAPTURE_TIMEOUT.min(timeout)).await?;
            }
            if Instant::now() >= deadline {
                let message =
                    "change capture is not enabled yet, possibly because the cluster has no leader; try again later";
                return Err(Error::new(FailureKind::Busy, message));
            }
            tokio::time::sleep(CAPTURE_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns this node's log of row changes.
    pub fn change_log(&self) -> Result<&ChangeLog, Error> {
        Ok(self.backend()?.node.changes())
    }

    /// Returns whether change capture is active on this node.
    pub fn captures_changes(&self) -> Result<bool, Error> {
        Ok(self.backend()?.node.captures_changes())
    }

    /// Returns the CDC status.
    pub fn cdc(&self) -> &CdcStatus {
        &self.0.cdc
    }
}

/// The status of change data capture on this node.
#[derive(Debug, Default)]
pub struct CdcStatus {
    sink: Mutex<Option<CdcSink>>,
    /// Number of JSON documents delivered to the CDC endpoint.
    pub num_events_tx_ok: AtomicU64,
    /// Number of JSON documents dropped because every delivery attempt failed.
    pub num_events_tx_failed: AtomicU64,
    /// Total number of delivery retries.
    pub retries: AtomicU64,
    /// The same count as `num_events_tx_failed`. It is also reported under this name for compatibility with existing
    /// dashboards.
    pub dropped_failed_to_send: AtomicU64,
    /// Number of bytes delivered.
    pub num_bytes_tx: AtomicU64,
}

/// The destination of captured changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CdcSink {
    /// The webhook's URL with any password removed, or `stdout` if changes are written to standard output.
    pub endpoint: String,
    /// The configured `service_id`; may be empty.
    pub service_id: String,
    /// The error from the last delivery attempt; `None` after a success.
    pub last_error: Option<String>,
}

impl CdcStatus {
    /// Returns the destination, or `None` if the node was started without `-cdc-config`.
    pub fn sink(&self) -> Option<CdcSink> {
        self.sink.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Sets the destination.
    pub fn set_sink(&self, sink: CdcSink) {
        *self.sink.lock().unwrap_or_else(PoisonError::into_inner) = Some(sink);
    }

    /// Records the error from the last delivery attempt, or clears it.
    pub fn set_error(&self, error: Option<String>) {
        if let Some(sink) = &mut *self.sink.lock().unwrap_or_else(PoisonError::into_inner) {
            sink.last_error = error;
        }
    }
}
