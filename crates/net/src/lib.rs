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

pub mod connection;
pub mod frame;
pub mod http_client;
mod resolver;
pub mod secret;
pub mod tls;

use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
#[cfg(debug_assertions)]
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

pub use crate::connection::{Dial, PeerListener, TcpTransport};
pub use crate::frame::ConnectionError;
pub use crate::secret::{ClusterSecret, NodeSecrets};

#[cfg(test)]
mod tests;

/// Capacity, in frames, of the send queue and the receive queue of a [`Duplex`]. The bulk and admission channels use
/// shorter queues. A full queue blocks the sender.
pub const QUEUED_FRAMES_MAX: usize = 64;

/// Maximum frame size. A larger frame closes the connection.
pub const FRAME_BYTES_MAX: usize = 128 * 1024 * 1024;

/// The TCP listen backlog.
const LISTEN_BACKLOG: u32 = 1024;

/// Idle time before the first TCP keepalive probe, and the interval between probes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// Lower limit of [`progress_timeout`].
pub const PROGRESS_TIMEOUT_MIN: Duration = Duration::from_secs(10);

/// Returns how long an exchange with another node may make no progress before it fails. The timeouts for dialing and
/// for cluster formation are multiples of this value, so raising `-raft-heartbeat-timeout` (`election_timeout`) raises
/// them all.
pub fn progress_timeout(election_timeout: Duration) -> Duration {
    election_timeout.saturating_mul(5).max(PROGRESS_TIMEOUT_MIN)
}

/// The purpose of a connection. Each channel uses separate connections, so that a bulk transfer never delays a
/// heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Channel {
    /// Raft votes, pre-votes, heartbeats, leadership transfers, and read index requests for linearizable reads. Each
    /// request has one response. Responses may arrive in any order.
    Control = 1,
    /// Pipelined log appends. Responses arrive in request order.
    Append = 2,
    /// Snapshot transfers.
    Bulk = 3,
    /// RPCs between cluster members: operations that are forwarded to another node, join requests, and requests for
    /// information about a node. The `cluster` crate serves this channel, rather than the `store` crate.
    Service = 4,
    /// Join and bootstrap requests between nodes that do not share a cluster yet. This is the only channel that accepts
    /// unauthenticated peers, whose connections are closed after 30 seconds. The `cluster` crate serves this
    /// channel, rather than the store.
    Admission = 5,
}

/// One end of a bidirectional stream of frames, over any transport.
///
/// Complete frames arrive in order until the stream closes. As with TCP, frames that are in flight when the stream
/// closes are lost silently. Dropping either `tx` or `rx` closes the stream for both ends.
#[derive(Debug)]
pub struct Duplex {
    /// Sends frames to the peer.
    pub tx: mpsc::Sender<Bytes>,
    /// Receives frames from the peer. Yields `None` once the stream is closed.
    pub rx: mpsc::Receiver<Bytes>,
    /// Reports the progress of frames that take a long time to deliver, in either direction.
    pub delivery: DeliveryProgress,
}

impl Duplex {
    /// Creates a stream whose frames arrive at once, so that there is no progress to report.
    pub fn new(tx: mpsc::Sender<Bytes>, rx: mpsc::Receiver<Bytes>) -> Self {
        Self {
            tx,
            rx,
            delivery: DeliveryProgress::default(),
        }
    }
}

/// When a part of an incomplete frame last arrived, at either end of a stream. Clones share the value.
///
/// A frame of 2 MB takes a minute at 256 kbit/s, during which neither end receives a complete frame. Without this
/// signal, a timeout could not distinguish such a link from a broken one.
#[derive(Clone, Debug, Default)]
pub struct DeliveryProgress(watch::Sender<Option<Instant>>);

impl DeliveryProgress {
    /// Records that a part of a frame has just arrived.
    pub fn record(&self) {
        self.0.send_replace(Some(Instant::now()));
    }

    /// Returns the time of the last progress, or `None` if no frame has been slow yet.
    pub fn last_at(&self) -> Option<Instant> {
        *self.0.borrow()
    }

    /// Waits for the next progress.
    pub async fn wait_for_progress(&self) {
        // This cannot fail, because `self` keeps the channel open.
        let _ = self.0.subscribe().changed().await;
    }
}

/// A function that provides the Tokio runtime for a [`Channel::Bulk`] connection. It is called once per connection.
/// Bulk transfers need their own runtime because they spend seconds of CPU time on copying and checksums, which would
/// delay requests on the main runtime.
pub type BulkRuntime = fn() -> Handle;

/// A boxed future, for use in trait objects.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The ID of this node's cluster, or 0 if the node has no cluster. It is sent in the hello that opens each connection.
/// Clones share the value.
///
/// Nodes of different clusters reject each other's connections. This matters when an address is reassigned to a node of
/// another cluster, or when a node starts with the data directory of an abandoned cluster.
#[derive(Clone, Debug, Default)]
pub struct ClusterId(Arc<AtomicU64>);

impl ClusterId {
    /// Sets the cluster ID for future handshakes.
    pub fn set(&self, cluster: u64) {
        self.0.store(cluster, Ordering::Relaxed);
    }

    /// Returns the current cluster ID.
    pub fn current(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Validates the cluster ID in a peer's hello. A node without a cluster may connect to any node.
    ///
    /// # Errors
    ///
    /// Returns [`ConnectionError::ClusterMismatch`] if the nodes belong to different clusters.
    pub fn check_peer(&self, remote: u64) -> Result<(), ConnectionError> {
        let local = self.current();
        if remote == 0 || local == 0 || remote == local {
            return Ok(());
        }
        Err(ConnectionError::ClusterMismatch { remote, local })
    }
}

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

/// A TCP listener. A wildcard address accepts both IPv4 and IPv6, as it does in Go servers.
#[derive(Debug)]
pub struct BoundPort(TcpListener);

impl BoundPort {
    /// Binds `address` (`host:port`). Both `0.0.0.0` and `[::]` listen on all interfaces, on IPv4 and IPv6 if
    /// available. A host name is bound to its first IPv4 address, if it has one.
    ///
    /// # Errors
    ///
    /// Fails if the address cannot be resolved or is in use.
    pub async fn bind(address: &str) -> io::Result<Self> {
        let mut addresses: Vec<SocketAddr> = tokio::net::lookup_host(address).await?.collect();
        addresses.sort_by_key(SocketAddr::is_ipv6);
        if let Some(any) = addresses.first().filter(|address| address.ip().is_unspecified()) {
            match bind_dual_stack(any.port()) {
                // IPv6 is probably unavailable, so fall back to binding the address as given.
                Err(error) if error.kind() != io::ErrorKind::AddrInUse => {}
                bound => return bound.map(Self),
            }
        }
        TcpListener::bind(&*addresses).await.map(Self)
    }

    /// Accepts a connection and returns it with the client's address.
    ///
    /// TCP keepalive is enabled, so that the connection closes if the client's machine disappears. Otherwise the
    /// connection's slot and the memory of its request would never be released.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, peer) = self.0.accept().await?;
        let keepalive = TcpKeepalive::new()
            .with_time(KEEPALIVE_INTERVAL)
            .with_interval(KEEPALIVE_INTERVAL);
        // Setting keepalive fails if the client has already disconnected. Ignore the error, because the first read will
        // report the disconnect.
        SockRef::from(&stream).set_tcp_keepalive(&keepalive).ok();
        // A dual-stack socket reports IPv4 clients as mapped addresses such as `::ffff:127.0.0.1`. Convert these
        // addresses back to IPv4.
        Ok((stream, SocketAddr::new(peer.ip().to_canonical(), peer.port())))
    }

    /// Returns the bound address.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// Binds one socket for both IPv6 and IPv4.
fn bind_dual_stack(port: u16) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v6()?;
    SockRef::from(&socket).set_only_v6(false)?;
    socket.set_reuseaddr(true)?;
    socket.bind(SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)))?;
    socket.listen(LISTEN_BACKLOG)
}

/// An encoded protobuf field that this release does not know: field number 1000 with the value 1.
#[cfg(debug_assertions)]
const UNKNOWN_FIELD: [u8; 3] = [0xc0, 0x3e, 0x01];

/// Returns how many releases newer this process pretends to be, so that tests can run mixed-version clusters (invariant
/// D11). Tests set the number in the `QUORLITE_TEST_RELEASES_AHEAD` environment variable. `scripts/nomutations`
/// verifies that release builds do not contain this code.
#[cfg(debug_assertions)]
fn simulated_release_offset() -> u8 {
    static RELEASES: LazyLock<u8> = LazyLock::new(|| {
        let text = std::env::var("QUORLITE_TEST_RELEASES_AHEAD").ok();
        text.and_then(|text| text.trim().parse().ok()).unwrap_or(0)
    });
    *RELEASES
}

/// Appends [`UNKNOWN_FIELD`] to each message if this process simulates a newer release.
#[cfg(debug_assertions)]
fn add_unknown_field(payloads: &mut [Bytes]) {
    if simulated_release_offset() > 0 {
        for payload in payloads {
            *payload = [&payload[..], &UNKNOWN_FIELD].concat().into();
        }
    }
}
