//! The HTTP API: rqlite's JSON API, the libSQL protocol and the web console.
//!
//! This crate defines everything that HTTP clients see: routes, parameters, request bodies, the JSON format of
//! responses, and the mapping from errors to status codes. It does not execute SQL or take part in consensus; it calls
//! the `service` crate for both, and `backup` for restores. Status pages read the `store::Node` directly.
//!
//! ```text
//!  server ──► route ──► endpoint ──► service
//!               │          │            └─► json::results: streams rows and results as JSON
//!               │          └ response: status, headers, body
//!               └ request: parameters, body
//! ```
//!
//! Invariants:
//!
//! * The memory that a streamed read uses depends on the size of a chunk or a row, not on the size of the result
//!   (invariant D12).
//! * A SQL request receives status 503 only if it definitely was not appended to the Raft log (invariant D9); see
//!   `failure::sql_error`.

pub mod cdc_status;
pub mod endpoint;
mod failure;
pub mod json;
mod libsql;
mod live;
mod logins;
mod next_step;
mod phase;
pub mod request;
mod request_metrics;
pub mod response;
pub mod route;
pub mod server;
mod startup;
mod stream_limits;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use service::Ingress;
use store::config::Config;
use telemetry::history::History;
use telemetry::otlp::Exporter;
use tokio::sync::watch;

use crate::live::LiveQueries;
use crate::request_metrics::{RouteMetrics, SqlMetrics};

pub use crate::phase::{Backend, Phase, Startup};

#[cfg(test)]
mod tests;

/// The ALPN protocols advertised in the TLS handshake, in order of preference.
pub const ALPN_PROTOCOLS: &[&str] = &["h2", "http/1.1"];

/// Configuration of the HTTP API.
#[derive(Clone, Debug)]
pub struct ApiOptions {
    /// The address that the API listens on.
    pub bind: String,
    /// Whether the API is reachable only from this machine.
    pub is_loopback: bool,
    /// The API address that is advertised to clients.
    pub advertised: String,
    /// The inter-node port's bind address.
    pub inter_node_bind: String,
    /// TLS configuration of the API port, or `None` for plain HTTP.
    pub tls: Option<net::tls::TlsOptions>,
    /// Whether the inter-node port uses TLS.
    pub is_inter_node_tls: bool,
    /// Comma-separated origins that may make cross-origin requests (`-http-allow-origin`).
    pub allow_origin: Option<String>,
    /// Whether the statements of a write request run in one transaction if the client sets neither `atomic` nor
    /// `transaction`.
    pub atomic_requests: bool,
    /// The consistency level of the reads and read-only transactions that specify none (`-default-read-level`).
    pub default_read_level: Option<service::ReadLevel>,
    /// Maximum size of a request body.
    pub body_bytes_max: usize,
    /// The store's configuration, which `/status` reports.
    pub store: Config,
    /// Timeout for connecting to a peer.
    pub connect_timeout: Duration,
    /// The name of the logging level.
    pub log_level: String,
    /// Whether the process runs in a Kubernetes pod.
    pub is_in_kubernetes: bool,
    /// The name that clients display (`-cluster-name`).
    pub cluster_name: Option<String>,
    /// Whether `-cdc-config` is set.
    pub is_cdc_enabled: bool,
}

/// State shared by all endpoints. It is created before the store is opened.
pub struct ApiState {
    /// The API's configuration.
    pub options: ApiOptions,
    /// The access control, metrics and write queue, which the service shares once it exists.
    pub ingress: Ingress,
    /// How far the node has started.
    pub startup: Arc<Startup>,
    /// The wall-clock time when the process started.
    pub started: SystemTime,
    /// The monotonic time when the process started.
    pub started_at: Instant,
    last_backup: Mutex<Option<SystemTime>>,
    /// The samples that `/metrics/samples` returns.
    pub history: Arc<History>,
    /// The OTLP exporter, which `/status` describes if there is one.
    pub otlp: OnceLock<Arc<Exporter>>,
    pub(crate) live_queries: LiveQueries,
    /// A change feed holds this lock while it reads a large backlog of changes. As a result, the feeds that are
    /// catching up use at most one CPU core in total.
    pub(crate) feed_backlog_lock: tokio::sync::Mutex<()>,
    pub(crate) route_metrics: RouteMetrics,
    pub(crate) sql_metrics: SqlMetrics,
    /// Whether a readiness check has found that this node has applied everything that was committed before the check.
    pub(crate) has_synced: AtomicBool,
    is_stopping: watch::Sender<bool>,
}

impl ApiState {
    /// Makes `/readyz` report that this node is stopping, and closes change feeds so that their clients reconnect to
    /// another node. All other requests are still served.
    pub fn announce_stop(&self) {
        self.is_stopping.send_replace(true);
    }

    /// Checks whether the node is stopping.
    pub fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
    }

    /// Returns a receiver whose value becomes `true` when the node begins to stop.
    pub(crate) fn subscribe_to_stop(&self) -> watch::Receiver<bool> {
        self.is_stopping.subscribe()
    }

    /// Records that a backup was served at `time`.
    pub fn record_backup(&self, time: SystemTime) {
        *self.last_backup.lock() = Some(time);
    }

    /// Returns the time when a backup was last served.
    pub fn last_backup_time(&self) -> Option<SystemTime> {
        *self.last_backup.lock()
    }
}
