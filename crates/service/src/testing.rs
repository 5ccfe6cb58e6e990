//! Test support: starts real nodes in this process, each with its own temporary directory.
#![expect(
    clippy::expect_used,
    reason = "panicking in test support code fails the test, as intended"
)]

pub mod cluster;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use auth::AccessControl;
use metrics::Registry;
use net::{BoxFuture, Channel, Dial, Duplex};
use store::Node;
use store::config::Config;
use store::environment::{Clock, Environment, HostMachine, Random, Runner, open_log_disk};
use store::member::Peer;
use tempfile::TempDir;
use tokio::time::Instant;

use crate::message::ForwardedRequest;
use crate::peers::{ActivityRequest, NodeActivity, NodeDescription, Payload, PeerError, Peers};
use crate::queue::BatchReceiver;
use crate::{Ingress, RouteError, Service, ServiceOptions, flusher, queue, read};

/// Timeout for any condition that a test waits for.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(120);

/// A single-node cluster and its service.
pub struct SingleNode {
    /// The store.
    pub node: Node,
    /// The service.
    pub service: Service,
    clock: Arc<WallClock>,
    _dir: TempDir,
}

impl SingleNode {
    /// Starts a node, and bootstraps a single-node cluster.
    pub async fn start(options: ServiceOptions) -> Self {
        let single_node = Self::start_without_cluster(options).await;
        single_node.bootstrap().await;
        single_node
    }

    /// Bootstraps a cluster with this node as its only member.
    pub async fn bootstrap(&self) {
        let local_peer = self.node.peer().clone();
        self.node
            .membership()
            .initialize(vec![local_peer])
            .await
            .expect("could not initialize the cluster");
        self.node
            .wait_ready(TEST_TIMEOUT)
            .await
            .expect("node did not become ready");
    }

    /// Starts a node that is not in a cluster and therefore has no leader.
    pub async fn start_without_cluster(options: ServiceOptions) -> Self {
        let (ingress, batches) = Ingress::new(options, Arc::new(AccessControl::disabled()), Registry::default());
        Self::start_behind(ingress, batches).await
    }

    /// Like [`Self::start_without_cluster`], for an ingress that may already have queued writes.
    pub async fn start_behind(ingress: Ingress, batches: BatchReceiver) -> Self {
        let dir = tempfile::tempdir().expect("could not create a temporary directory");
        let clock = Arc::<WallClock>::default();
        let node = open_node_with_clock(
            &dir,
            Config::new(dir.path().to_owned(), "here".to_owned(), "here:4002".to_owned()),
            NoPeers,
            clock.clone(),
            ingress.metrics.clone(),
        )
        .await;
        let service = Service::new(ingress, node.clone(), Arc::new(NoPeers), 1);
        flusher::spawn(&service, batches);
        Self {
            node,
            service,
            clock,
            _dir: dir,
        }
    }

    /// Makes the node's clock run `offset_us` microseconds ahead of the real time.
    pub fn set_clock_offset_us(&self, offset_us: i64) {
        self.clock.offset_us.store(offset_us, Ordering::Relaxed);
    }
}

/// Starts a service with [`test_options`] and without authentication. See [`Service::new`] for the arguments.
pub fn start_service(node: Node, peers: Arc<dyn Peers>, boot_id: u64) -> Service {
    let (ingress, batches) = Ingress::new(
        test_options(),
        Arc::new(AccessControl::disabled()),
        node.metrics().clone(),
    );
    let service = Service::new(ingress, node, peers, boot_id);
    flusher::spawn(&service, batches);
    service
}

/// Opens a node that is not yet in a cluster. It keeps few idempotency keys, so that a test can evict them.
pub async fn open_node(dir: &TempDir, name: &str, address: &str, transport: impl Dial) -> Node {
    let mut config = Config::new(dir.path().to_owned(), name.to_owned(), address.to_owned());
    config.key_bytes_max = 16 << 10;
    open_node_with_clock(dir, config, transport, Arc::default(), Registry::default()).await
}

async fn open_node_with_clock(
    dir: &TempDir,
    config: Config,
    transport: impl Dial,
    clock: Arc<WallClock>,
    metrics: Registry,
) -> Node {
    let environment = Environment {
        transport: Arc::new(transport),
        disk: open_log_disk(dir.path()).expect("could not open the log directory"),
        clock,
        random: Arc::new(TestRandom::default()),
        runner: Runner::Threads,
        machine: HostMachine::default(),
        crash_guard: Arc::default(),
        metrics,
    };
    Node::open(config, environment).await.expect("could not open the node")
}

/// Returns service options for tests. They differ from the server's defaults: for example, the queue timeout is short,
/// and the read limits are small.
pub fn test_options() -> ServiceOptions {
    ServiceOptions {
        api_url: "http://here:4001".to_owned(),
        queue: queue::QueueOptions {
            capacity: 1024,
            batch_size: 128,
            timeout: Duration::from_millis(5),
            transaction: false,
        },
        reads: read::ReadLimits {
            result_bytes_max: 0,
            count_max: 16,
            readers_max: 4,
            stall_timeout: TEST_TIMEOUT,
        },
        transaction_idle_timeout: Duration::from_secs(600),
        query_log: crate::read::QueryLogOptions::default(),
        takes_auto_backups: false,
    }
}

/// A network on which every other node is unreachable.
#[derive(Debug)]
pub struct NoPeers;

fn unreachable_error(address: &str) -> PeerError {
    PeerError::Unreachable {
        address: address.to_owned(),
        cause: io::ErrorKind::ConnectionRefused.into(),
    }
}

impl Dial for NoPeers {
    fn dial(&self, _: &str, _: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        Box::pin(std::future::ready(Err(io::ErrorKind::ConnectionRefused.into())))
    }
}

impl Peers for NoPeers {
    fn forward<'a>(
        &'a self,
        leader: &'a Peer,
        _: &'a mut ForwardedRequest,
        _: u32,
        _: Instant,
    ) -> BoxFuture<'a, Result<Result<Payload, RouteError>, PeerError>> {
        Box::pin(std::future::ready(Err(unreachable_error(&leader.address))))
    }

    fn describe<'a>(&'a self, address: &'a str, _: Duration) -> BoxFuture<'a, Result<NodeDescription, PeerError>> {
        Box::pin(std::future::ready(Err(unreachable_error(address))))
    }

    fn fetch_activity<'a>(
        &'a self,
        address: &'a str,
        _: ActivityRequest,
        _: Duration,
    ) -> BoxFuture<'a, Result<NodeActivity, PeerError>> {
        Box::pin(std::future::ready(Err(unreachable_error(address))))
    }

    fn connections(&self) -> Vec<(String, usize)> {
        Vec::new()
    }
}

#[derive(Default)]
struct WallClock {
    offset_us: AtomicI64,
}

impl Clock for WallClock {
    fn now_us(&self) -> i64 {
        let since_epoch = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .expect("system clock is before 1970");
        i64::try_from(since_epoch.as_micros()).expect("system clock is after the year 294,000")
            + self.offset_us.load(Ordering::Relaxed)
    }
}

/// A deterministic replacement for the random number generator. It produces a different sequence for each node in the
/// process.
struct TestRandom(AtomicU64);

impl Default for TestRandom {
    fn default() -> Self {
        static NODES: AtomicU64 = AtomicU64::new(1);
        Self(AtomicU64::new(NODES.fetch_add(1, Ordering::Relaxed) << 32))
    }
}

impl Random for TestRandom {
    fn next(&self) -> u64 {
        self.0.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed)
    }
}
