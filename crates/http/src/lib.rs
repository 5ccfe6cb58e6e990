//! Serves rqlite's API, JSON over HTTP, and beside it libSQL's protocol.
//!
//! Owns the surface that clients see: routes, parameters, bodies, the JSON of answers, and which failure has which
//! status. It runs no SQL and knows no consensus: both belong to `service`.
//!
//! ```text
//!  server ──► route ──► endpoint ──► service
//!               │          │            └─► json::results: rows and results as JSON, as they come
//!               │          └ response: status, headers, body
//!               └ request: parameters, body
//! ```
//!
//! Invariants:
//! * Memory grows with chunks and rows, not with results (D12).
//! * 503 is answered only for what was certainly not appended (D9); see [`response::sql`].

mod connection_limits;
pub mod endpoint;
pub mod json;
mod libsql;
mod live;
pub mod request;
pub mod response;
pub mod route;
pub mod server;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use service::Service;
use service::node::Config;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use crate::endpoint::debug::History;
use crate::live::LiveQueries;

pub use service::duration;

#[cfg(test)]
mod tests;

/// Bytes of bodies that may be in memory at a time on a large machine, except for streamed ones. Further requests are refused.
const BODIES_BYTES_MAX: u64 = 2 << 30;

/// The API's configuration.
#[derive(Clone, Debug)]
pub struct Options {
    /// The address that the API listens on.
    pub bind: String,
    /// Set if only this machine can reach the API.
    pub is_loopback: bool,
    /// The API's address as clients see it.
    pub advertised: String,
    /// The inter-node port's bind address.
    pub inter_node_bind: String,
    /// TLS of the API's port.
    pub tls: Option<net::tls::Options>,
    /// Set if the inter-node port uses TLS.
    pub is_inter_node_tls: bool,
    /// The web sites whose pages may use this API (`-http-allow-origin`), separated by commas.
    pub allow_origin: Option<String>,
    /// Set if write requests are atomic by default.
    pub atomic_requests: bool,
    /// Bytes of one request's body.
    pub body_bytes_max: usize,
    /// Settings of the store that `/status` shows.
    pub store: Config,
    /// Longest dial of a peer.
    pub connect_timeout: Duration,
    /// The log's level, by name.
    pub log_level: String,
    /// Set if the process runs in a Kubernetes pod.
    pub is_in_kubernetes: bool,
    /// The words that the process was started with, without secrets.
    pub command: Vec<String>,
}

/// The state that all endpoints share. It exists before the store is open.
pub struct ApiState {
    /// The API's configuration.
    pub options: Options,
    /// Runs what clients ask for.
    pub service: Service,
    /// The time when the process started.
    pub started: SystemTime,
    /// The time when the process started, by the monotonic clock.
    pub started_at: Instant,
    /// Room for bodies.
    bodies: Arc<Semaphore>,
    /// Bytes of that room: as many as reads may take, and at least enough for the longest body.
    bodies_bytes_max: usize,
    last_backup: Mutex<Option<SystemTime>>,
    /// Samples for the charts of the last 15 minutes.
    pub(crate) history: History,
    /// Queries that clients watch.
    pub(crate) live_queries: LiveQueries,
    /// Held by the stream of changes that reads a long backlog: all of them together take one processor at most.
    pub(crate) feed_turn: tokio::sync::Mutex<()>,
    is_stopping: watch::Sender<bool>,
}

impl ApiState {
    /// Creates the state of an API in front of `service`.
    pub fn new(options: Options, service: Service) -> Self {
        let longest = options.body_bytes_max.saturating_add(json::reader::OVERHEAD_BYTES_MAX);
        let share = service::read_memory_max().min(BODIES_BYTES_MAX) as usize;
        let bodies_bytes_max = share.max(longest).min(Semaphore::MAX_PERMITS);
        Self {
            options,
            service,
            started: SystemTime::now(),
            started_at: Instant::now(),
            bodies: Arc::new(Semaphore::new(bodies_bytes_max)),
            bodies_bytes_max,
            last_backup: Mutex::default(),
            history: History::default(),
            live_queries: LiveQueries::default(),
            feed_turn: tokio::sync::Mutex::default(),
            is_stopping: watch::Sender::new(false),
        }
    }

    /// Makes `/readyz` answer that this node is stopping, and ends the streams of changes, whose clients connect to
    /// another node. All other requests are answered as before.
    pub fn announce_stop(&self) {
        self.is_stopping.send_replace(true);
    }

    /// Checks whether the node is stopping.
    pub fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
    }

    /// Returns a receiver that gets `true` once the node is stopping.
    pub(crate) fn stopping(&self) -> watch::Receiver<bool> {
        self.is_stopping.subscribe()
    }

    /// Reserves room for `bytes` more of bodies; `None` when there is none.
    pub fn body_room(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let bytes = u32::try_from(bytes).ok()?;
        Arc::clone(&self.bodies).try_acquire_many_owned(bytes).ok()
    }

    /// Returns the bytes of bodies in memory.
    pub fn body_bytes(&self) -> usize {
        self.bodies_bytes_max - self.bodies.available_permits()
    }

    /// Records that a backup was handed out at `time`.
    pub fn backed_up(&self, time: SystemTime) {
        *self.last_backup.lock().unwrap_or_else(PoisonError::into_inner) = Some(time);
    }

    /// Returns the time when a backup was last handed out.
    pub fn last_backup(&self) -> Option<SystemTime> {
        *self.last_backup.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
