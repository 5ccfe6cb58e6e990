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
