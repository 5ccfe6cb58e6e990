//! A TCP proxy that injects faults between pairs of nodes: latency, packet loss, resets and bit flips.
//!
//! ```text
//!  caller ──► read ──► queue of chunks with delivery times ──► write ──► node
//!         ◄── write ◄──                                    ◄── read ◄──
//! ```
//!
//! Packet loss is modeled as an application sees it over TCP. A lost chunk arrives late and delays all later chunks, so
//! order is preserved.

use std::net::{IpAddr, SocketAddr, SocketAddrV4};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use checkers::rng::SeededRng;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

use crate::topology::{NodeIndex, Topology};

/// Maximum number of queued chunks in each direction of a connection. A full queue blocks the sender, like a full
/// socket buffer.
const QUEUED_CHUNKS_MAX: usize = 256;

const CHUNK_BYTES: usize = 16 * 1024;

/// Range of the extra delay of a lost chunk, based on TCP's first and second retransmission timeouts.
const RETRANSMIT_DELAY_MS: (u64, u64) = (200, 700);

/// The active faults in one direction between two nodes.
pub struct RouteFaults {
    /// Delay of every chunk when there is no fault.
    distance_ms: AtomicU32,
    /// Delay added to every chunk.
    delay_ms: AtomicU32,
    /// Number of chunks per thousand that are treated as lost.
    loss_per_mille: AtomicU32,
    /// Number of upcoming chunks that get a flipped bit.
    pending_bit_flips: AtomicU32,
    /// Incremented to reset all connections on this route.
    resets: watch::Sender<u64>,
}

impl RouteFaults {
    fn new() -> RouteFaults {
        RouteFaults {
            distance_ms: AtomicU32::new(0),
            delay_ms: AtomicU32::new(0),
            loss_per_mille: AtomicU32::new(0),
            pending_bit_flips: AtomicU32::new(0),
            resets: watch::Sender::new(0),
        }
    }

    /// Delays every chunk by `delay_ms` milliseconds.
    pub fn set_delay(&self, delay_ms: u32) {
        self.delay_ms.store(delay_ms, Ordering::Relaxed);
    }

    /// Sets the number of chunks per thousand that are treated as lost.
    pub fn set_loss(&self, per_mille: u32) {
        self.loss_per_mille.store(per_mille, Ordering::Relaxed);
    }

    /// Flips a bit in the next chunk.
    pub fn flip_bit(&self) {
        self.pending_bit_flips.fetch_add(1, Ordering::Relaxed);
    }

    /// Resets all connections on this route.
    pub fn reset(&self) {
        self.resets.send_modify(|count| *count += 1);
    }

    /// Clears all faults on this route.
    pub fn heal(&self) {
        self.set_delay(0);
        self.set_loss(0);
        self.pending_bit_flips.store(0, Ordering::Relaxed);
    }

    /// Applies the faults to a chunk and returns its delivery time.
    fn apply_faults(&self, chunk: &mut [u8], rng: &mut SeededRng) -> Instant {
        let decrement = |left: u32| left.checked_sub(1);
        let should_flip = self
            .pending_bit_flips
            .try_update(Ordering::Relaxed, Ordering::Relaxed, decrement)
            .is_ok();
        if should_flip {
            let index = rng.index(chunk.len());
            if let Some(byte) = chunk.get_mut(index) {
                *byte ^= 1 << rng.below(8);
            }
        }
        let delay_ms = self.distance_ms.load(Ordering::Relaxed) + self.delay_ms.load(Ordering::Relaxed);
        let mut latency = Duration::from_millis(delay_ms.into());
        if rng.below(1000) < self.loss_per_mille.load(Ordering::Relaxed).into() {
            latency += rng.millis(RETRANSMIT_DELAY_MS.0, RETRANSMIT_DELAY_MS.1);
        }
        Instant::now() + latency
    }
}

/// The proxies for all nodes, and the faults of every route between them.
pub struct Proxy {
    nodes: usize,
    routes: Vec<RouteFaults>,
}

impl Proxy {
    /// Starts one listener per node, all on a single background thread.
    pub fn start(topology: &Arc<Topology>, nodes: usize, seed: u64) -> Result<Arc<Proxy>> {
        let proxy = Arc::new(Proxy {
            nodes,
            // The route matrix has an extra row and column for connections whose source node cannot be identified.
            routes: (0..(nodes + 1) * (nodes + 1)).map(|_| RouteFaults::new()).collect(),
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        for node in 0..nodes {
            let address = topology.advertised_address(node);
            let listener = runtime.block_on(TcpListener::bind(address));
            let listener = listener.with_context(|| format!("could not listen on {address}"))?;
            let relay = Relay {
                proxy: proxy.clone(),
                topology: topology.clone(),
                to: node,
                seed,
            };
            runtime.spawn(relay.serve(listener));
        }
        std::thread::Builder::new()
            .name("proxy".to_owned())
            .spawn(move || runtime.block_on(std::future::pending::<()>()))?;
        Ok(proxy)
    }

    /// Returns the faults for traffic from one node to another.
    pub fn route(&self, from: NodeIndex, to: NodeIndex) -> &RouteFaults {
        &self.routes[from * (self.nodes + 1) + to]
    }

    /// Returns the `from` argument of [`Proxy::route`] for connections from `node`. Without network namespaces, the
    /// proxy cannot tell which node opened a connection, so all nodes share one index.
    pub fn source_index(&self, topology: &Topology, node: NodeIndex) -> NodeIndex {
        if topology.has_network() { node } else { self.nodes }
    }

    /// Adds `round_trip_ms` milliseconds to every round trip. This is not a fault, so it is never healed.
    pub fn set_round_trip(&self, round_trip_ms: u32) {
        for route in &self.routes {
            route.distance_ms.store(round_trip_ms / 2, Ordering::Relaxed);
        }
    }

    /// Clears the faults on all routes.
    pub fn heal(&self) {
        self.routes.iter().for_each(RouteFaults::heal);
    }
}

/// The proxy listener for one node. It accepts connections on the node's advertised address and relays them to the
/// node.
struct Relay {
    proxy: Arc<Proxy>,
    topology: Arc<Topology>,
    to: NodeIndex,
    seed: u64,
}

impl Relay {
    async fn serve(self, listener: TcpListener) {
        let mut number = 0;
        loop {
            let Ok((stream, peer)) = listener.accept().await else {
                // `accept` can fail temporarily, e.g. if the process is out of file descriptors or the connecting node
                // has already disconnected. Retry after a short delay.
                tokio::time::sleep(Duration::from_millis(10)).await;
                continue;
            };
            number += 1;
            let from = match peer.ip() {
                IpAddr::V4(ip) => self.topology.identify_caller(ip),
                IpAddr::V6(_) => self.proxy.nodes,
            };
            let source = self.topology.proxy_source_ip(from, self.to);
            let backend = self.topology.backend_address(self.to);
            let link = ProxiedConnection {
                proxy: self.proxy.clone(),
                from,
                to: self.to,
                seed: self.seed ^ number,
            };
            tokio::spawn(async move {
                match connect(backend, source.map(|ip| SocketAddrV4::new(ip, 0))).await {
                    Ok(node) => link.forward(stream, node).await,
                    // The destination node is unreachable. The proxy has already accepted the incoming connection, so
                    // resetting it is the closest equivalent of `ECONNREFUSED`.
                    Err(_) => _ = stream.set_zero_linger(),
                }
            });
        }
    }
}

async fn connect(address: SocketAddrV4, source: Option<SocketAddrV4>) -> std::io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    if let Some(source) = source {
        socket.bind(source.into())?;
    }
    socket.connect(SocketAddr::V4(address)).await
}

/// A proxied connection.
struct ProxiedConnection {
    proxy: Arc<Proxy>,
    from: NodeIndex,
    to: NodeIndex,
    seed: u64,
}

impl ProxiedConnection {
    async fn forward(self, mut caller: TcpStream, mut node: TcpStream) {
        let outbound = self.proxy.route(self.from, self.to);
        let inbound = self.proxy.route(self.to, self.from);
        let mut outbound_resets = outbound.resets.subscribe();
        let mut inbound_resets = inbound.resets.subscribe();
        for stream in [&caller, &node] {
            _ = stream.set_nodelay(true);
        }
        let (caller_read, caller_write) = caller.split();
        let (node_read, node_write) = node.split();
        let rng = |name| SeededRng::new(self.seed, name);
        let is_reset = tokio::select! {
            _ = outbound_resets.changed() => true,
            _ = inbound_resets.changed() => true,
            _ = async {
                tokio::join!(
                    forward_one_direction(caller_read, node_write, outbound, rng("there")),
                    forward_one_direction(node_read, caller_write, inbound, rng("back")),
                )
            } => false,
        };
        if is_reset {
            for stream in [&caller, &node] {
                _ = stream.set_zero_linger();
            }
        }
    }
}

/// Forwards one direction of a connection until it closes.
async fn forward_one_direction(read: ReadHalf<'_>, write: WriteHalf<'_>, route: &RouteFaults, rng: SeededRng) {
    let (sender, receiver) = mpsc::channel(QUEUED_CHUNKS_MAX);
    tokio::join!(read_chunks(read, sender, route, rng), write_chunks(write, receiver));
}

async fn read_chunks(
    mut read: ReadHalf<'_>,
    sender: mpsc::Sender<(Instant, Vec<u8>)>,
    route: &RouteFaults,
    mut rng: SeededRng,
) {
    loop {
        let mut chunk = vec![0; CHUNK_BYTES];
        let Ok(length @ 1..) = read.read(&mut chunk).await else {
            return;
        };
        chunk.truncate(length);
        let due = route.apply_faults(&mut chunk, &mut rng);
        if sender.send((due, chunk)).await.is_err() {
            return;
        }
    }
}

async fn write_chunks(mut write: WriteHalf<'_>, mut receiver: mpsc::Receiver<(Instant, Vec<u8>)>) {
    while let Some((due, chunk)) = receiver.recv().await {
        sleep_until(due).await;
        if write.write_all(&chunk).await.is_err() {
            return;
        }
    }
    _ = write.shutdown().await;
}

#[cfg(test)]
mod tests;
