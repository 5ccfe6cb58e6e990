//! Hands out the captured row changes, and shows the state of change data capture.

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
pub use store::apply::changes::reader::{ChangeReader, ChangeSelection, Kept, WithoutValues};

/// Pause between two looks whether changes are captured.
const CAPTURE_PAUSE: Duration = Duration::from_millis(20);

/// Maximum time for the entry that has changes captured.
const SWITCH_TIME_MAX: Duration = Duration::from_secs(5);

impl Service {
    /// Returns a reader of the row changes after entry `after`, or of those from now on.
    ///
    /// The first reader has the cluster capture changes, which takes up to some seconds.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`], [`FailureKind::Unauthorized`], [`FailureKind::Busy`] when changes are not captured in time, and
    /// [`FailureKind::Conflict`] when the cluster has no entry `after`.
    pub async fn changes(&self, caller: &Caller, after: Option<u64>) -> Result<ChangeReader, Error> {
        authorize(caller, Permission::Query)?;
        let node = &self.backend()?.node;
        self.capture_changes(caller.timeout).await?;
        let after = after.unwrap_or_else(|| node.applied());
        if after > node.applied() {
            // This node is behind, or the client has followed another cluster: it would miss what this one writes meanwhile.
            let latest = ReadRequest {
                level: ReadLevel::Linearizable,
                freshness: None,
                freshness_strict: false,
                min_index: 0,
                timeout: caller.timeout,
            };
            node.confirm(latest).await?;
            if after > node.applied() {
                let why = format!(
                    "this cluster has no entry {after} yet: it was restored or recovered, or is another one; begin again from a backup"
                );
                return Err(Error::new(FailureKind::Conflict, why));
            }
        }
        Ok(node.changes().read_after(after))
    }

    /// Has the cluster capture row changes, and waits until this node does.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`], and [`FailureKind::Busy`] when it does not within `timeout`.
    pub async fn capture_changes(&self, timeout: Duration) -> Result<(), Error> {
        let node = &self.backend()?.node;
        let deadline = Instant::now() + timeout;
        while !node.captures_changes() {
            // Whoever leads looks at the wishes of all nodes every few seconds.
            node.want_changes();
            if node.leads() {
                node.capture_changes(SWITCH_TIME_MAX.min(timeout)).await?;
            }
            if Instant::now() >= deadline {
                let why = "the cluster does not capture row changes yet: there may be no leader; try again";
                return Err(Error::new(FailureKind::Busy, why));
            }
            tokio::time::sleep(CAPTURE_PAUSE).await;
        }
        Ok(())
    }

    /// Returns the row changes that this node keeps.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub fn change_log(&self) -> Result<&ChangeLog, Error> {
        Ok(self.backend()?.node.changes())
    }

    /// Returns whether this node captures row changes.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub fn captures_changes(&self) -> Result<bool, Error> {
        Ok(self.backend()?.node.captures_changes())
    }

    /// Returns the state of change data capture.
    pub fn cdc(&self) -> &CdcStatus {
        &self.0.cdc
    }
}

/// The state of change data capture on this node.
#[derive(Debug, Default)]
pub struct CdcStatus {
    sink: Mutex<Option<CdcSink>>,
    /// Documents that were delivered.
    pub num_events_tx_ok: AtomicU64,
    /// Documents that were given up after the last attempt.
    pub num_events_tx_failed: AtomicU64,
    /// Attempts after the first, of all documents.
    pub retries: AtomicU64,
    /// Documents that were given up; the same as `num_events_tx_failed`, under the name that dashboards know.
    pub dropped_failed_to_send: AtomicU64,
    /// Bytes that were delivered.
    pub num_bytes_tx: AtomicU64,
}

/// The place to which changes are sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CdcSink {
    /// The URL without its password, or `stdout`.
    pub endpoint: String,
    /// The `service_id` of the configuration; may be empty.
    pub service_id: String,
    /// The reason why the last attempt failed; `None` once one succeeds.
    pub last_error: Option<String>,
}

impl CdcStatus {
    /// Returns the place to which changes are sent; `None` without `-cdc-config`.
    pub fn sink(&self) -> Option<CdcSink> {
        self.sink.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Sets the place to which changes are sent.
    pub fn set_sink(&self, sink: CdcSink) {
        *self.sink.lock().unwrap_or_else(PoisonError::into_inner) = Some(sink);
    }

    /// Sets the reason why the last attempt failed.
    pub fn set_error(&self, error: Option<String>) {
        if let Some(sink) = &mut *self.sink.lock().unwrap_or_else(PoisonError::into_inner) {
            sink.last_error = error;
        }
    }
}
