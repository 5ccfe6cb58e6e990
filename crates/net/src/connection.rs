//! Dials peers, accepts their connections for all channels on one port, and moves frames between sockets and queues.
//!
//! ```text
//!  accept ──► unauthenticated slot ──► TLS, handshake ─┬─ authenticated ──► member slot ──► frames
//!             (at most 30 s)                           ├─ admission channel ──► frames, for the rest of the 30 s
//!                                                      └─ otherwise ──► closed
//!
//!  Duplex.tx ──queue──► write_frames: all queued frames in one vectored write ──► socket
//!  Duplex.rx ◄──queue── read_frames: one large buffer, split without copying ◄── socket
//! ```
//!
//! Authenticated and unauthenticated connections have separate limits. For example, a port scanner that opens thousands
//! of idle connections evicts its own older connections, and cannot lock out cluster members.
//!
//! Invariants:
//!
//! * An authenticated connection is never closed in favor of an unauthenticated connection.
//! * Every queue holds a limited number of frames, and a receive queue is also limited in bytes (invariant D12). A slow
//!   reader applies backpressure to the sender through the socket.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, IoSlice};
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use metrics::{Counter, Registry};
use parking_lot::Mutex;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout_at;
use tracing::{debug, warn};

use crate::channel::{
    ADMISSION_QUEUED_FRAMES_MAX, BoxFuture, BulkRuntime, Channel, DeliveryProgress, Duplex, PROGRESS_TIMEOUT_MIN,
    QUEUED_FRAMES_MAX,
};
use crate::frame::{self, ClusterId, ConnectionError, FrameDecoder, Hello};
use crate::port::BoundPort;
use crate::resolver::Resolver;
use crate::secret::{self, FrameKeys, NodeSecrets, PendingProof};
use crate::tls;

/// Idle time before the first TCP keepalive probe, and the interval between probes. On Linux, `TCP_USER_TIMEOUT`
/// determines when the connection is closed (see [`configure_socket`]). Elsewhere, it is closed after three probes
/// without a response.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// Upper limit of the `TCP_USER_TIMEOUT` socket option. The kernel rejects values above 24 days.
#[cfg(target_os = "linux")]
const TCP_USER_TIMEOUT_MAX: Duration = Duration::from_hours(24);

/// Default limit on the number of authenticated connections. Further connections are closed.
///
/// A read replica opens up to three connections to a voter: for control requests, for forwarded requests and for a
/// database transfer. The limit allows for 200 replicas even if all of them reconnect after a partition, before their
/// old connections have timed out.
pub const CONNECTIONS_MAX: usize = 2048;

/// Maximum number of unauthenticated connections, including connections that are still in the handshake.
///
/// At the limit, a new connection evicts the oldest connection of the IP address that has the most connections. Cluster
/// members are unlikely to be evicted, because each has only a few handshakes in progress.
const UNAUTHENTICATED_CONNECTIONS_MAX: usize = 64;

/// Maximum lifetime of an unauthenticated connection. A join request needs four round trips with TLS, and a host name
/// lookup on the leader. The limit leaves room for retransmissions if these take 1 s each and 5 s, respectively.
const UNAUTHENTICATED_TIMEOUT: Duration = Duration::from_secs(30);

/// Minimum interval between identical warnings about rejected connections. A rejected peer retries many times per
/// second, which would otherwise flood the log.
const REJECTION_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Delay after a failed accept, e.g. when the process has run out of file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Maximum bytes in a receive queue, except that a single larger frame may be queued on its own. Reading pauses while
/// the queue is full.
const QUEUED_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Size limit for batching: no more frames are added to a vectored write once it is this large, because the system call
/// overhead is then already negligible.
const WRITE_BATCH_BYTES_MAX: usize = 256 * 1024;

/// Queue capacity, in frames, on the bulk channel. Bulk frames are large, so a longer queue would gain little from
/// batching.
const BULK_QUEUED_FRAMES_MAX: usize = 4;

/// Time limit for sending the frames that are still queued after the local `Duplex::rx` has been dropped.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How often both ends of a connection report the progress of an incomplete frame. See [`DeliveryProgress`].
const RECEIPT_INTERVAL: Duration = Duration::from_millis(100);

/// A transport that opens connections to other nodes, over TCP or the simulator's network.
pub trait Dial: fmt::Debug + Send + Sync + 'static {
    /// Connects to the inter-node port at `address` (`host:port`).
    ///
    /// # Errors
    ///
    /// Fails if the connection or the handshake fails.
    fn dial(&self, address: &str, channel: Channel) -> BoxFuture<'static, io::Result<Duplex>>;

    /// Sets the cluster ID for future handshakes. Transports without a handshake ignore it.
    fn set_cluster_id(&self, _cluster: u64) {}

    /// Checks that the host in `address` can be resolved, or has a last known address. Transports without host names
    /// accept every address.
    fn check_resolvable<'a>(&'a self, _address: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    /// Returns the [`progress_timeout`](crate::channel::progress_timeout) of the network that this transport uses.
    fn progress_timeout(&self) -> Duration {
        PROGRESS_TIMEOUT_MIN
    }
}

/// Opens TCP connections to other nodes. Host names are resolved on every dial, so a peer's IP address may change.
/// While DNS is slow or down, the last known address is used. Clones share these addresses.
#[derive(Clone, Debug)]
pub struct TcpTransport {
    dial_timeout: Duration,
    progress_timeout: Duration,
    resolver: Resolver,
    bulk: BulkRuntime,
    cluster: ClusterId,
    tls: Option<tls::Connector>,
    secrets: NodeSecrets,
}

impl TcpTransport {
    /// Returns each dialed address whose host name currently cannot be resolved and for which `is_needed` returns true,
    /// together with the error. Also repeats those lookups, because a connection to the last known address may stay open
    /// indefinitely, and no further dial would then notice the recovery.
    pub fn retry_failing_lookups(&self, is_needed: impl Fn(&str) -> bool) -> Vec<(String, String)> {
        self.resolver.retry_failing_lookups(is_needed)
    }

    /// Creates a transport that authenticates with `secrets`. `dial_timeout` covers the host name lookup, connecting
    /// and the handshake.
    pub fn new(dial_timeout: Duration, bulk: BulkRuntime, secrets: NodeSecrets) -> Self {
        Self {
            dial_timeout,
            progress_timeout: PROGRESS_TIMEOUT_MIN,
            resolver: Resolver::from_system(),
            bulk,
            cluster: ClusterId::default(),
            tls: None,
            secrets,
        }
    }

    /// Sets the cluster ID to send in the hello, which is the first message on each connection.
    pub fn with_cluster(self, cluster: ClusterId) -> Self {
        Self { cluster, ..self }
    }

    /// Enables TLS for all connections, or disables it if `tls` is `None`.
    pub fn with_tls(self, tls: Option<tls::Connector>) -> Self {
        Self { tls, ..self }
    }

    /// Sets the [`progress_timeout`](crate::channel::progress_timeout), from which the TCP timeouts are derived.
    pub fn with_progress_timeout(self, progress_timeout: Duration) -> Self {
        Self {
            progress_timeout,
            ..self
        }
    }

    /// Connects to the first of `addresses` that accepts a TCP connection.
    ///
    /// Each attempt has a short timeout, 4 s by default. The kernel doubles the delay between SYN retransmissions, so a
    /// long attempt that started during a partition would be slow to detect the end of the partition.
    async fn connect_to_any(&self, addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
        let mut last_error = io::ErrorKind::AddrNotAvailable.into();
        for address in addresses {
            match tokio::time::timeout(self.progress_timeout / 5 * 2, TcpStream::connect(address)).await {
                Ok(Ok(socket)) => return Ok(socket),
                Ok(Err(error)) => last_error = error,
                Err(_) => {
                    let text = format!("could not connect to {address}: timed out");
                    last_error = io::Error::new(io::ErrorKind::TimedOut, text);
                }
            }
        }
        Err(last_error)
    }

    async fn open_connection(&self, address: &str, channel: Channel) -> Result<Duplex, ConnectionError> {
        let connect = |addresses| self.connect_to_any(addresses);
        let mut socket = self.resolver.connect(address, connect).await?;
        configure_socket(&socket, self.progress_timeout)?;
        let Some(tls) = &self.tls else {
            let keys = self.handshake(&mut socket, channel).await?;
            let (reader, writer) = socket.into_split();
            return Ok(spawn_connection(reader, writer, channel, keys, address));
        };
        let mut socket = tls.connect(address, socket).await.map_err(classify_handshake_error)?;
        let keys = self.handshake(&mut socket, channel).await?;
        let (reader, writer) = tokio::io::split(socket);
        Ok(spawn_connection(reader, writer, channel, keys, address))
    }

    /// Exchanges hello messages and authenticates both sides. Returns the encryption keys for a connection on the
    /// admission channel (which carries join and bootstrap requests), and `None` for other channels.
    async fn handshake<S>(&self, socket: &mut S, channel: Channel) -> Result<Option<FrameKeys>, ConnectionError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let hello = Hello {
            cluster: self.cluster.current(),
            has_secret_file: self.secrets.has_file(),
            ..Hello::new(channel)
        };
        send_hello(socket, hello).await?;
        let hello = match read_hello(socket).await {
            Err(ConnectionError::Io(error)) => return Err(classify_handshake_error(error)),
            read => read?,
        };
        hello.negotiate_version()?;
        self.cluster.check_peer(hello.cluster)?;
        if hello.channel()? != channel {
            return Err(ConnectionError::UnknownChannel(hello.channel));
        }
        secret::authenticate_as_dialer(&self.secrets, channel, hello, socket).await
    }
}

impl Dial for TcpTransport {
    fn dial(&self, address: &str, channel: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        let address = address.to_owned();
        let transport = self.clone();
        let opening = async move {
            match tokio::time::timeout(transport.dial_timeout, transport.open_connection(&address, channel)).await {
                Ok(opened) => Ok(opened?),
                Err(_) => Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    format!("could not connect to {address}: timed out"),
                )),
            }
        };
        match channel {
            Channel::Bulk => {
                let bulk = self.bulk;
                Box::pin(async move { run_on_runtime(&bulk(), opening).await? })
            }
            Channel::Control | Channel::Append | Channel::Service | Channel::Admission => Box::pin(opening),
        }
    }

    fn set_cluster_id(&self, cluster: u64) {
        self.cluster.set(cluster);
    }

    fn check_resolvable<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.resolver.check_resolvable(address))
    }

    fn progress_timeout(&self) -> Duration {
        self.progress_timeout
    }
}

/// Classifies an error that occurred before the peer's hello arrived.
fn classify_handshake_error(error: io::Error) -> ConnectionError {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => {
            ConnectionError::NoHello
        }
        _ => tls::classify_tls_error(error),
    }
}

/// Spawns the task that transfers a connection's frames, and returns the [`Duplex`] through which the caller sends and
/// receives them.
fn spawn_connection<R, W>(reader: R, writer: W, channel: Channel, keys: Option<FrameKeys>, address: &str) -> Duplex
where
    R: AsyncRead + Unpin + Send + 'static,
    W: AsyncWrite + Unpin + Send + 'static,
{
    let (duplex, queues) = create_duplex(channel);
    let address = address.to_owned();
    tokio::spawn(async move {
        if let Err(error) = transfer_frames(reader, writer, channel, queues).await {
            debug!(peer = %address, ?channel, %error, "connection broken");
        }
    });
    match keys {
        Some(keys) => keys.wrap(duplex),
        None => duplex,
    }
}

/// Accepts connections on the inter-node port.
#[derive(Debug)]
pub struct PeerListener {
    socket: BoundPort,
    state: ListenerState,
}

#[derive(Clone, Debug)]
struct ListenerMetrics {
    accepted: Counter,
    over_limit: Counter,
    unknown_channel: Counter,
}

impl ListenerMetrics {
    fn register(registry: &Registry) -> Self {
        let rejected = registry.counter_family(
            "quorlite_peer_connections_rejected_total",
            "Total number of inter-node connections closed because of a connection limit or an unknown channel.",
        );
        Self {
            accepted: registry.counter(
                "quorlite_peer_connections_accepted_total",
                "Total number of connections from other nodes that completed their handshake.",
            ),
            over_limit: rejected.with_labels(&[("reason", "limit")]),
            unknown_channel: rejected.with_labels(&[("reason", "unknown_channel")]),
        }
    }
}

/// State that is shared by all connections of a listener.
#[derive(Clone, Debug)]
struct ListenerState {
    progress_timeout: Duration,
    bulk: BulkRuntime,
    metrics: ListenerMetrics,
    cluster: ClusterId,
    tls: Option<tls::Acceptor>,
    secrets: NodeSecrets,
    unauthenticated: UnauthenticatedPool,
    member_permits: Arc<Semaphore>,
    last_rejection: Arc<Mutex<Option<(Instant, String)>>>,
}

impl PeerListener {
    /// Binds `address` (`host:port`). Peers are authenticated with `secrets`.
    ///
    /// # Errors
    ///
    /// Fails if the address cannot be resolved or is in use.
    pub async fn bind(address: &str, bulk: BulkRuntime, registry: &Registry, secrets: NodeSecrets) -> io::Result<Self> {
        let socket = BoundPort::bind(address).await?;
        Ok(Self {
            socket,
            state: ListenerState {
                progress_timeout: PROGRESS_TIMEOUT_MIN,
                bulk,
                metrics: ListenerMetrics::register(registry),
                cluster: ClusterId::default(),
                tls: None,
                secrets,
                unauthenticated: UnauthenticatedPool::default(),
                member_permits: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
                last_rejection: Arc::default(),
            },
        })
    }

    /// Sets the cluster ID to send in the hello, which is the first message on each connection.
    pub fn with_cluster(mut self, cluster: ClusterId) -> Self {
        self.state.cluster = cluster;
        self
    }

    /// Enables TLS for all connections, or disables it if `tls` is `None`.
    pub fn with_tls(mut self, tls: Option<tls::Acceptor>) -> Self {
        self.state.tls = tls;
        self
    }

    /// Sets the [`progress_timeout`](crate::channel::progress_timeout), from which the TCP timeouts are derived.
    pub fn with_progress_timeout(mut self, progress_timeout: Duration) -> Self {
        self.state.progress_timeout = progress_timeout;
        self
    }

    /// Sets the limit on authenticated connections. The default is [`CONNECTIONS_MAX`].
    pub fn with_connections_max(mut self, connections_max: usize) -> Self {
        self.state.member_permits = Arc::new(Semaphore::new(connections_max));
        self
    }

    /// Returns the bound address.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Accepts connections forever. `accept` is called with the channel, the [`Duplex`] (frame stream) and the peer's
    /// address of each connection, and must not block.
    ///
    /// Dropping the future closes the port and every connection that it accepted.
    pub fn serve(self, accept: impl Fn(Channel, Duplex, SocketAddr) + Send + Sync + 'static) -> BoxFuture<'static, ()> {
        self.serve_boxed(Arc::new(accept))
    }

    /// Boxes the accept loop. This function is neither generic nor `async`, so that the connection code is compiled
    /// once in this crate instead of in each caller.
    fn serve_boxed(self, accept: Arc<AcceptFn>) -> BoxFuture<'static, ()> {
        Box::pin(self.accept_connections(accept))
    }

    async fn accept_connections(self, accept: Arc<AcceptFn>) {
        let mut connections = JoinSet::new();
        loop {
            let (socket, peer) = tokio::select! {
                accepted = self.socket.accept() => match accepted {
                    Ok(accepted) => accepted,
                    Err(error) => {
                        warn!(%error, "could not accept connection");
                        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                        continue;
                    }
                },
                Some(_) = connections.join_next() => continue,
            };
            let state = self.state.clone();
            let accept = Arc::clone(&accept);
            let slot = state.unauthenticated.acquire(peer.ip());
            connections.spawn(async move { state.serve_connection(socket, peer, slot, &*accept).await });
        }
    }
}

/// A callback that receives the channel, the duplex and the peer's address of each accepted connection.
type AcceptFn = dyn Fn(Channel, Duplex, SocketAddr) + Send + Sync;

impl ListenerState {
    /// Serves one connection until it closes, and logs any error.
    async fn serve_connection(self, socket: TcpStream, peer: SocketAddr, slot: UnauthenticatedSlot, accept: &AcceptFn) {
        let accept = |channel, duplex| accept(channel, duplex, peer);
        match self.handle_connection(socket, slot, accept).await {
            Ok(()) => {}
            Err(error @ (ConnectionError::TooManyConnections | ConnectionError::Evicted)) => {
                self.metrics.over_limit.inc();
                if matches!(error, ConnectionError::TooManyConnections) && self.should_warn(&error) {
                    warn!(%peer, %error, hint = "raise the open file limit of this process", "connection rejected");
                } else {
                    debug!(%peer, %error, "connection closed");
                }
            }
            // This node does not belong to a cluster, so the rejection is expected and needs no warning. For example,
            // after a member's data directory is emptied, its old cluster keeps contacting it until it rejoins.
            Err(error @ ConnectionError::Unauthenticated) if self.cluster.current() == 0 => {
                debug!(%peer, %error, "connection rejected")
            }
            Err(
                error @ (ConnectionError::VersionMismatch { .. }
                | ConnectionError::ClusterMismatch { .. }
                | ConnectionError::Tls(_)
                | ConnectionError::Unauthenticated
                | ConnectionError::SecretMismatch
                | ConnectionError::MissingSecretFile),
            ) if self.should_warn(&error) => warn!(%peer, %error, "connection rejected"),
            Err(error) => debug!(%peer, %error, "connection broken"),
        }
    }

    /// Rate-limits rejection warnings. Returns true unless the previous warning was identical and recent.
    fn should_warn(&self, error: &ConnectionError) -> bool {
        let text = error.to_string();
        let mut last_rejection = self.last_rejection.lock();
        let is_repeat = |(at, last): &(Instant, String)| *last == text && at.elapsed() < REJECTION_LOG_INTERVAL;
        if last_rejection.as_ref().is_some_and(is_repeat) {
            return false;
        }
        *last_rejection = Some((Instant::now(), text));
        true
    }

    async fn handle_connection(
        &self,
        mut socket: TcpStream,
        slot: UnauthenticatedSlot,
        accept: impl Fn(Channel, Duplex),
    ) -> Result<(), ConnectionError> {
        configure_socket(&socket, self.progress_timeout)?;
        let Some(tls) = &self.tls else {
            let handshake_result = slot.run(self.handshake(&mut socket)).await;
            let (channel, queues, slot) = self.establish_connection(handshake_result, slot, accept)?;
            if channel != Channel::Bulk {
                let (reader, writer) = socket.into_split();
                return slot.run(transfer_frames(reader, writer, channel, queues)).await;
            }
            // Move the socket to the runtime for bulk transfers: `into_std` deregisters it from the current runtime,
            // and `from_std` registers it with the bulk runtime.
            let socket = socket.into_std()?;
            let transfer = async move {
                let (reader, writer) = TcpStream::from_std(socket)?.into_split();
                transfer_frames(reader, writer, channel, queues).await
            };
            return slot
                .run(async { run_on_runtime(&(self.bulk)(), transfer).await? })
                .await;
        };
        let mut socket = slot
            .run(async { tls.accept(socket).await.map_err(tls::classify_tls_error) })
            .await?;
        let handshake_result = slot.run(self.handshake(&mut socket)).await;
        let (channel, queues, slot) = self.establish_connection(handshake_result, slot, accept)?;
        let (reader, writer) = tokio::io::split(socket);
        let transfer = transfer_frames(reader, writer, channel, queues);
        if channel == Channel::Bulk {
            // With TLS, the socket stays registered with the current Tokio runtime. Only the CPU work, mainly
            // encryption, moves to the runtime for bulk transfers.
            return slot
                .run(async { run_on_runtime(&(self.bulk)(), transfer).await? })
                .await;
        }
        slot.run(transfer).await
    }

    /// Updates the counters and, if the handshake succeeded, passes the connection's duplex to `accept`.
    fn establish_connection(
        &self,
        handshake_result: Result<Handshake, ConnectionError>,
        slot: UnauthenticatedSlot,
        accept: impl Fn(Channel, Duplex),
    ) -> Result<(Channel, FrameQueues, ConnectionSlot), ConnectionError> {
        if let Err(ConnectionError::UnknownChannel(_)) = &handshake_result {
            self.metrics.unknown_channel.inc();
        }
        let Handshake {
            channel,
            member_permit: member,
            keys,
        } = handshake_result?;
        self.metrics.accepted.inc();
        let slot = match member {
            Some(permit) => ConnectionSlot::Member(permit),
            None => ConnectionSlot::Unauthenticated(slot),
        };
        let (duplex, queues) = create_duplex(channel);
        let duplex = match keys {
            Some(keys) => keys.wrap(duplex),
            None => duplex,
        };
        accept(channel, duplex);
        Ok((channel, queues, slot))
    }

    /// Exchanges hello messages and authenticates both sides. This node sends its hello before it checks the peer's
    /// protocol version, so that an incompatible peer can report both version ranges in its error.
    async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(&self, socket: &mut S) -> Result<Handshake, ConnectionError> {
        let remote = read_hello(socket).await?;
        let local = Hello {
            channel: remote.channel,
            cluster: self.cluster.current(),
            has_secret_file: self.secrets.has_file(),
            ..Hello::new(Channel::Service)
        };
        send_hello(socket, local).await?;
        remote.negotiate_version()?;
        self.cluster.record_caller(remote);
        self.cluster.check_peer(remote.cluster)?;
        let channel = remote.channel()?;
        let pending = PendingProof::receive(&self.secrets, channel, remote, socket).await?;
        let member = if pending.is_authenticated() {
            let Ok(permit) = Arc::clone(&self.member_permits).try_acquire_owned() else {
                return Err(pending.reject(socket).await);
            };
            Some(permit)
        } else {
            None
        };
        let keys = pending.respond(socket).await?;
        Ok(Handshake {
            channel,
            member_permit: member,
            keys,
        })
    }
}

/// The result of a successful handshake.
struct Handshake {
    channel: Channel,
    /// The permit that counts toward [`CONNECTIONS_MAX`], if the peer is authenticated.
    member_permit: Option<OwnedSemaphorePermit>,
    keys: Option<FrameKeys>,
}

/// The slot that an established connection occupies, which counts toward either the authenticated or the
/// unauthenticated connection limit.
enum ConnectionSlot {
    Unauthenticated(UnauthenticatedSlot),
    Member(OwnedSemaphorePermit),
}

impl ConnectionSlot {
    /// Runs `work` to completion, subject to timeout and eviction if the connection is unauthenticated.
    async fn run<R>(self, work: impl Future<Output = Result<R, ConnectionError>>) -> Result<R, ConnectionError> {
        match self {
            Self::Unauthenticated(slot) => slot.run(work).await,
            Self::Member(_permit) => work.await,
        }
    }
}

/// The unauthenticated connections, oldest first.
#[derive(Clone, Debug, Default)]
struct UnauthenticatedPool(Arc<Mutex<Vec<UnauthenticatedConnection>>>);

#[derive(Debug)]
struct UnauthenticatedConnection {
    from: IpAddr,
    /// Notified when the connection is evicted. The pointer value of this `Arc` also identifies the connection's entry.
    evict: Arc<Notify>,
}

/// A slot in the [`UnauthenticatedPool`], released on drop.
struct UnauthenticatedSlot {
    pool: UnauthenticatedPool,
    evict: Arc<Notify>,
    deadline: tokio::time::Instant,
}

impl UnauthenticatedPool {
    /// Allocates a slot for a connection from `from`, evicting another connection if the pool is full.
    fn acquire(&self, from: IpAddr) -> UnauthenticatedSlot {
        let from = common::client_network(from);
        let evict = Arc::new(Notify::new());
        let mut entries = self.0.lock();
        if entries.len() >= UNAUTHENTICATED_CONNECTIONS_MAX {
            let same = |from: IpAddr| entries.iter().filter(|other| other.from == from).count();
            // Evict the oldest connection of the IP address that has the most connections. `max_by_key` returns the
            // last of several maxima, which is the oldest entry because the iteration is reversed.
            let victim = (0..entries.len()).rev().max_by_key(|at| same(entries[*at].from));
            if let Some(at) = victim {
                entries.remove(at).evict.notify_one();
            }
        }
        entries.push(UnauthenticatedConnection {
            from,
            evict: Arc::clone(&evict),
        });
        UnauthenticatedSlot {
            pool: self.clone(),
            evict,
            deadline: tokio::time::Instant::now() + UNAUTHENTICATED_TIMEOUT,
        }
    }
}

impl UnauthenticatedSlot {
    /// Runs `work` until it completes, the slot expires, or the connection is evicted.
    async fn run<R>(&self, work: impl Future<Output = Result<R, ConnectionError>>) -> Result<R, ConnectionError> {
        tokio::select! {
            result = timeout_at(self.deadline, work) => result.unwrap_or(Err(ConnectionError::AuthTimeout)),
            () = self.evict.notified() => Err(ConnectionError::Evicted),
        }
    }
}

impl Drop for UnauthenticatedSlot {
    fn drop(&mut self) {
        self.pool
            .0
            .lock()
            .retain(|entry| !Arc::ptr_eq(&entry.evict, &self.evict));
    }
}

pub(crate) async fn send_hello<W: AsyncWrite + Unpin>(writer: &mut W, hello: Hello) -> Result<(), ConnectionError> {
    Ok(writer.write_all(&hello.encode()).await?)
}

pub(crate) async fn read_hello<R: AsyncRead + Unpin>(reader: &mut R) -> Result<Hello, ConnectionError> {
    let mut bytes = [0; frame::HELLO_BYTES];
    reader.read_exact(&mut bytes).await?;
    Hello::decode(&bytes)
}

/// Disables Nagle's algorithm, and enables the timeouts that detect a dead peer. Linux closes the connection if sent
/// data remains unacknowledged for 1.5 times `progress_timeout` (the `TCP_USER_TIMEOUT` socket option).
#[cfg_attr(
    not(target_os = "linux"),
    expect(unused_variables, reason = "only Linux has `TCP_USER_TIMEOUT`")
)]
fn configure_socket(socket: &TcpStream, progress_timeout: Duration) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE_INTERVAL)
        .with_interval(KEEPALIVE_INTERVAL)
        .with_retries(3);
    let socket = SockRef::from(socket);
    socket.set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some((progress_timeout / 2 * 3).min(TCP_USER_TIMEOUT_MAX)))?;
    Ok(())
}

/// Runs `work` on `runtime` until it completes or this future is dropped. Sockets and tasks that `work` creates also
/// belong to that runtime.
///
/// # Errors
///
/// Fails if `work` panics.
async fn run_on_runtime<R: Send + 'static>(
    runtime: &Handle,
    work: impl Future<Output = R> + Send + 'static,
) -> io::Result<R> {
    let mut task = JoinSet::new();
    task.spawn_on(work, runtime);
    match task.join_next().await {
        Some(ended) => Ok(ended?),
        None => Err(io::Error::other("connection task exited without a result")),
    }
}

/// The ends of a connection's two frame queues that the socket task owns. The [`Duplex`] has the opposite ends.
#[derive(Debug)]
pub(crate) struct FrameQueues {
    incoming: mpsc::Sender<Bytes>,
    outgoing: mpsc::Receiver<Bytes>,
    delivery: DeliveryProgress,
}

#[cfg(test)]
impl FrameQueues {
    /// Converts the queues into a [`Duplex`] that is connected directly to the original `Duplex`, without a socket in
    /// between.
    pub fn into_duplex(self) -> Duplex {
        Duplex {
            tx: self.incoming,
            rx: self.outgoing,
            delivery: self.delivery,
        }
    }
}

/// Why reading stopped without an error.
enum ReadStopReason {
    /// The peer closed the connection on a frame boundary.
    Peer,
    /// The local receiving half was dropped.
    Local,
}

/// Creates a [`Duplex`] for `channel`. Also returns the opposite ends of its two queues, for the task that reads and
/// writes the socket.
pub(crate) fn create_duplex(channel: Channel) -> (Duplex, FrameQueues) {
    let frames_max = match channel {
        Channel::Bulk => BULK_QUEUED_FRAMES_MAX,
        Channel::Admission => ADMISSION_QUEUED_FRAMES_MAX,
        Channel::Control | Channel::Append | Channel::Service => QUEUED_FRAMES_MAX,
    };
    let (incoming, rx) = mpsc::channel(frames_max);
    let (tx, outgoing) = mpsc::channel(frames_max);
    let duplex = Duplex::new(tx, rx);
    let queues = FrameQueues {
        incoming,
        outgoing,
        delivery: duplex.delivery.clone(),
    };
    (duplex, queues)
}

/// Transfers frames in both directions until either side closes the connection. `reader` and `writer` are the halves of
/// a plain TCP or TLS stream.
async fn transfer_frames<R, W>(
    reader: R,
    writer: W,
    channel: Channel,
    queues: FrameQueues,
) -> Result<(), ConnectionError>
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let bytes_max = frame::frame_bytes_max(channel);
    let receipt_due = Notify::new();
    let reporter = ProgressReporter {
        delivery: queues.delivery,
        receipt_due: &receipt_due,
        report_at: None,
    };
    let mut reading = pin!(read_frames(reader, bytes_max, queues.incoming, reporter));
    let mut writing = pin!(write_frames(writer, channel, queues.outgoing, &receipt_due));
    tokio::select! {
        end = &mut reading => match end? {
            ReadStopReason::Peer => Ok(()),
            ReadStopReason::Local => tokio::time::timeout(DRAIN_TIMEOUT, writing).await.unwrap_or(Ok(())),
        },
        end = &mut writing => end,
    }
}

/// Limits the size of a receive queue in bytes, although the underlying `mpsc` channel only limits the number of
/// frames.
///
/// The budget remembers the lengths of the most recently queued frames. Before the reader queues a new frame, it waits
/// until enough slots are free to guarantee that the frames still in the queue, plus the new frame, do not exceed
/// [`QUEUED_BYTES_MAX`].
struct QueueBudget {
    frames_max: usize,
    lengths: VecDeque<usize>,
}

impl QueueBudget {
    fn new(frames_max: usize) -> Self {
        Self {
            frames_max,
            lengths: VecDeque::with_capacity(frames_max),
        }
    }

    /// Returns how many queue slots must be free before a frame of `length` bytes may be added, and records the frame
    /// as queued.
    fn record_frame_and_count_required_slots(&mut self, length: usize) -> usize {
        let mut bytes = length;
        let fits = self.lengths.iter().rev().take_while(|queued| {
            bytes = bytes.saturating_add(**queued);
            bytes <= QUEUED_BYTES_MAX
        });
        let may_remain = fits.count().min(self.frames_max - 1);
        if self.lengths.len() == self.frames_max {
            self.lengths.pop_front();
        }
        self.lengths.push_back(length);
        self.frames_max - may_remain
    }
}

/// Reports the progress of slow frames to both ends of a connection.
struct ProgressReporter<'a> {
    delivery: DeliveryProgress,
    /// Makes the writing half send a receipt.
    receipt_due: &'a Notify,
    /// When to report the frame that is incomplete now. Most frames are complete before then.
    report_at: Option<Instant>,
}

impl ProgressReporter<'_> {
    /// Inspects `decoder` after it has received bytes and returned all complete frames.
    fn observe(&mut self, decoder: &mut FrameDecoder) {
        if decoder.take_receipt() {
            self.delivery.record();
        }
        if !decoder.has_incomplete_frame() {
            self.report_at = None;
            return;
        }
        let now = Instant::now();
        if *self.report_at.get_or_insert(now + RECEIPT_INTERVAL) <= now {
            self.report_at = Some(now + RECEIPT_INTERVAL);
            self.delivery.record();
            self.receipt_due.notify_one();
        }
    }
}

async fn read_frames<R>(
    mut reader: R,
    bytes_max: usize,
    incoming: mpsc::Sender<Bytes>,
    mut reporter: ProgressReporter<'_>,
) -> Result<ReadStopReason, ConnectionError>
where
    R: AsyncRead + Unpin,
{
    let mut decoder = FrameDecoder::new(bytes_max);
    let mut budget = QueueBudget::new(incoming.max_capacity());
    loop {
        while let Some(frame) = decoder.next_frame()? {
            let free = budget.record_frame_and_count_required_slots(frame.len());
            // `reserve_many` waits until `free` slots are available, which means that the queue has drained far enough.
            // Only one of the reserved slots is used.
            let Ok(mut permits) = incoming.reserve_many(free).await else {
                return Ok(ReadStopReason::Local);
            };
            if let Some(permit) = permits.next() {
                permit.send(frame);
            }
        }
        reporter.observe(&mut decoder);
        tokio::select! {
            got = reader.read_buf(decoder.read_buffer()) => if got? == 0 {
                decoder.finish()?;
                return Ok(ReadStopReason::Peer);
            },
            () = incoming.closed() => return Ok(ReadStopReason::Local),
        }
    }
}

async fn write_frames<W>(
    mut writer: W,
    channel: Channel,
    mut outgoing: mpsc::Receiver<Bytes>,
    receipt_due: &Notify,
) -> Result<(), ConnectionError>
where
    W: AsyncWrite + Unpin,
{
    let bytes_max = frame::frame_bytes_max(channel);
    let mut payloads = Vec::with_capacity(QUEUED_FRAMES_MAX);
    let mut next_receipt = pin!(receipt_due.notified());
    loop {
        let payload = tokio::select! {
            biased;
            payload = outgoing.recv() => payload,
            () = &mut next_receipt => {
                next_receipt.set(receipt_due.notified());
                write_all_vectored(&mut writer, &mut [IoSlice::new(&frame::encode_receipt())]).await?;
                continue;
            }
        };
        let Some(payload) = payload else { break };
        if channel == Channel::Service {
            // Many small requests share this connection. Yield so that other ready tasks can add frames to the batch.
            tokio::task::yield_now().await;
        }
        let mut batch_bytes = payload.len();
        payloads.push(payload);
        while batch_bytes < WRITE_BATCH_BYTES_MAX
            && payloads.len() < QUEUED_FRAMES_MAX
            && let Ok(payload) = outgoing.try_recv()
        {
            batch_bytes += payload.len();
            payloads.push(payload);
        }
        // Debug builds add an unknown protobuf field to each frame when they simulate a newer release. Skip the
        // admission channel, whose frames are already encrypted here: `FrameKeys::wrap` added the field before
        // encrypting them.
        #[cfg(debug_assertions)]
        if channel != Channel::Admission {
            crate::channel::add_unknown_field(&mut payloads);
        }
        let headers: Result<Vec<_>, ConnectionError> = payloads
            .iter()
            .map(|payload| frame::encode_header(payload, bytes_max))
            .collect();
        write_all_vectored(&mut writer, &mut frame::interleave_frames(&headers?, &payloads)).await?;
        payloads.clear();
    }
    Ok(writer.shutdown().await?)
}

async fn write_all_vectored<W: AsyncWrite + Unpin>(writer: &mut W, mut slices: &mut [IoSlice<'_>]) -> io::Result<()> {
    while !slices.is_empty() {
        let written = writer.write_vectored(slices).await?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        IoSlice::advance_slices(&mut slices, written);
    }
    writer.flush().await
}
