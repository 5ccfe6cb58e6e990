//! The status of change data capture (CDC), which the `cdc` crate updates and `/status` reports.

use parking_lot::Mutex;

/// The status of change data capture on this node.
#[derive(Debug, Default)]
pub struct CdcStatus {
    sink: Mutex<Option<CdcSink>>,
}

/// The destination of captured changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CdcSink {
    /// The webhook's scheme, host and port, or `stdout` if changes are written to standard output.
    pub endpoint: String,
    /// The configured `service_id`; may be empty.
    pub service_id: String,
    /// The error from the last delivery attempt; `None` after a success.
    pub last_error: Option<String>,
}

impl CdcStatus {
    /// Returns the destination, or `None` if the node was started without `-cdc-config`.
    pub fn sink(&self) -> Option<CdcSink> {
        self.sink.lock().clone()
    }

    /// Sets the destination.
    pub fn set_sink(&self, sink: CdcSink) {
        *self.sink.lock() = Some(sink);
    }

    /// Records the error from the last delivery attempt, or clears it.
    pub fn set_error(&self, error: Option<String>) {
        if let Some(sink) = &mut *self.sink.lock() {
            sink.last_error = error;
        }
    }
}
