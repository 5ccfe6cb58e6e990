//! The framed transport between nodes: listens on the inter-node port, dials peers, and exchanges checksummed frames.
//!
//! This crate never decodes a frame's payload, and depends on no other crate in the workspace. It also configures
//! TLS for the HTTP API ([`tls`]) and for connections to other systems ([`http_client`]).
//!
//! ```text
//!  dialer ──hello(channel)─────────► listener ──► accept(channel, duplex, peer)
//!         ◄──────────────────hello──
//!         ◄──mutual authentication─►
//!         ◄═══checksummed frames═══►
//! ```
//!
//! Invariants:
//!
//! * A frame that fails its checksum or exceeds its channel's size limit closes the connection, and no part of it is
//!   delivered (invariant D7).
//! * Memory is allocated in proportion to the bytes received, never according to the length that a frame header
//!   declares (invariant D12).
//! * Traffic in any other protocol closes the connection and logs one line at debug level.
//! * If TLS is enabled, the TLS handshake, including any configured certificate verification, completes before a hello
//!   or frame is read.
//! * An unauthenticated peer can use only the admission channel, which carries join and bootstrap requests.

mod channel;
pub mod connection;
pub mod frame;
pub mod http_client;
mod port;
mod resolver;
pub mod secret;
pub mod tls;

use std::sync::atomic::{AtomicU64, Ordering};

pub use crate::channel::{
    BoxFuture, BulkRuntime, Channel, DeliveryProgress, Duplex, FRAME_BYTES_MAX, PROGRESS_TIMEOUT_MIN,
    QUEUED_FRAMES_MAX, progress_timeout,
};
pub use crate::connection::{Dial, PeerListener, TcpTransport};
pub use crate::frame::{ClusterId, ConnectionError};
pub use crate::port::BoundPort;
pub use crate::secret::{ClusterSecret, NodeSecrets};

#[cfg(test)]
mod tests;

/// Counters for the inter-node port, exposed in `/debug/vars`. They start at zero when the process starts.
#[derive(Debug, Default)]
pub struct ListenerCounters {
    /// Connections accepted after a successful handshake.
    pub connections_handled: AtomicU64,
    /// Number of connections that specified an unknown [`Channel`] in their handshake.
    pub unregistered_handlers: AtomicU64,
    /// Number of times the TLS certificate was loaded.
    pub tls_cert_fetched: AtomicU64,
    /// Connections closed because of a connection limit.
    pub conn_rejected: AtomicU64,
}

impl ListenerCounters {
    /// Returns the names and values of the counters in the `mux` object of `/debug/vars`.
    pub fn mux_counters(&self) -> [(&'static str, u64); 3] {
        [
            ("num_connections_handled", read_counter(&self.connections_handled)),
            ("num_unregistered_handlers", read_counter(&self.unregistered_handlers)),
            ("num_tls_cert_fetched", read_counter(&self.tls_cert_fetched)),
        ]
    }
}

/// Adds one to `counter`.
pub fn increment_counter(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}

/// Returns the value of `counter`.
pub fn read_counter(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}
