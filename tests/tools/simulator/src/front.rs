//! Runs the production layers above the store: the HTTP API, the service and inter-node requests.
//!
//! ```text
//!  client ══in-memory HTTP══► http ─► service ──on the leader──► store
//!                                        └──► cluster ══simulated network══► cluster ─► service ─► leader's store
//! ```
//!
//! This differs from a real server in two main ways: there are no sockets, and long reads run on the calling thread
//! (`Runner::Inline`), because reader threads would make the trace nondeterministic.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use cluster::join::{self, JoinOptions};
use cluster::secret::SecretRecord;
use cluster::{Bootstrap, PeerClient, PeerServer, SecretFile};
use http_api::server::{self, ShutdownHandle, ShutdownSignal};
use http_api::{ApiOptions, ApiState, Backend, Phase};
use net::{Channel, Duplex};
use service::{AccessControl, Ingress, Service, flusher, queue, read};
use store::Node;
use store::config::Config;
use tokio::io::DuplexStream;

use crate::network::ProcessTransport;

/// Buffer size of an HTTP connection, per direction.
const HTTP_BUFFER_BYTES: usize = 64 * 1024;

/// The remote address that is reported for every connection. The value is arbitrary.
const REMOTE_ADDRESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 1);

/// The entry point for requests to one process. Clones share the same state.
#[derive(Clone)]
pub struct Frontend(Arc<Inner>);

struct Inner {
    node: Node,
    server: PeerServer,
    client: PeerClient,
    bootstrap: Arc<Bootstrap>,
    api: Arc<ApiState>,
    stop: ShutdownSignal,
    /// Dropping this handle closes the HTTP connections.
    _stopper: ShutdownHandle,
}

impl Frontend {
    /// Builds the server layers for `node`, which reaches its peers through `transport`. `boot_id` is a random number
    /// that differs each time a process starts. It is unrelated to `/boot`.
    ///
    /// # Errors
    ///
    /// Fails if the node's persisted bootstrap state cannot be read.
    pub fn new(
        node: &Node,
        config: &Config,
        transport: ProcessTransport,
        secret: SecretFile,
        boot_id: u64,
    ) -> Result<Frontend, cluster::Error> {
        let access = Arc::new(AccessControl::disabled());
        let (ingress, batches) = Ingress::new(service_options(config), access, node.metrics().clone());
        let client = PeerClient::new(transport, node.metrics());
        let bootstrap = Arc::new(Bootstrap::open(
            &config.dir,
            node.peer().clone(),
            0,
            client.clone(),
            secret,
        )?);
        let service = Service::new(ingress.clone(), node.clone(), Arc::new(client.clone()), boot_id);
        flusher::spawn(&service, batches);
        let api = Arc::new(ApiState::new(api_options(config), ingress));
        api.startup
            .enter(Phase::Serving(Arc::new(Backend::new(service.clone()))));
        let (stopper, stop) = server::shutdown_channel();
        Ok(Frontend(Arc::new(Inner {
            node: node.clone(),
            server: PeerServer::new(node.clone(), service, bootstrap.clone(), client.clone()),
            client,
            bootstrap,
            api,
            stop,
            _stopper: stopper,
        })))
    }

    /// Serves a stream from another node, as the server's inter-node port does.
    pub async fn accept(&self, channel: Channel, duplex: Duplex) {
        match channel {
            Channel::Service | Channel::Admission => self.0.server.serve(channel, duplex, REMOTE_ADDRESS).await,
            Channel::Control | Channel::Append | Channel::Bulk => self.0.node.serve_peer_stream(channel, duplex).await,
        }
    }

    /// Returns the cluster secret, if this node has one.
    pub fn secret(&self) -> Option<SecretRecord> {
        self.0.bootstrap.secret()
    }

    /// Persists the secret of the cluster that this node is about to join.
    pub fn store_secret(&self, secret: &SecretRecord) -> Result<(), cluster::Error> {
        self.0.bootstrap.store_secret(&self.0.node, secret)
    }

    /// Joins the cluster as a voter, like a server started with `-join`.
    pub async fn join(&self, targets: Vec<String>) -> Result<(), cluster::Error> {
        let Inner {
            node,
            bootstrap,
            client,
            ..
        } = &*self.0;
        let options = JoinOptions {
            targets,
            passes: 3,
            interval: Duration::from_secs(1),
        };
        join::join(node, bootstrap, client, true, &options).await
    }

    /// Makes one attempt to join as a voter through `target`, and returns the leader's address.
    pub async fn join_once(&self, target: &str) -> Result<String, cluster::Error> {
        let inner = &*self.0;
        let request = join::make_join_request(&inner.node, true);
        join::join_through(&inner.node, &inner.bootstrap, &inner.client, target, &request).await
    }

    /// Opens an in-memory HTTP connection.
    pub fn connect(&self) -> DuplexStream {
        let (near, far) = tokio::io::duplex(HTTP_BUFFER_BYTES);
        let api = self.0.api.clone();
        let stop = self.0.stop.clone();
        tokio::spawn(server::serve_connection(api, far, Some(REMOTE_ADDRESS), stop));
        near
    }
}

/// Returns the address of the node's HTTP API. The address is only reported, and nothing listens on it.
fn api_address(config: &Config) -> String {
    format!("{}:4001", config.name)
}

fn api_options(config: &Config) -> ApiOptions {
    ApiOptions {
        bind: api_address(config),
        is_loopback: false,
        advertised: api_address(config),
        inter_node_bind: config.address.clone(),
        tls: None,
        is_inter_node_tls: false,
        allow_origin: None,
        atomic_requests: true,
        default_read_level: None,
        body_bytes_max: 128 << 20,
        store: config.clone(),
        connect_timeout: Duration::from_secs(30),
        log_level: "WARN".to_owned(),
        is_in_kubernetes: false,
        cluster_name: None,
        is_cdc_enabled: false,
    }
}

fn service_options(config: &Config) -> service::ServiceOptions {
    service::ServiceOptions {
        api_url: format!("http://{}", api_address(config)),
        queue: queue::QueueOptions {
            capacity: 1024,
            batch_size: 128,
            timeout: Duration::from_millis(50),
            transaction: false,
        },
        reads: read::ReadLimits {
            result_bytes_max: 0,
            count_max: 4096,
            readers_max: 0,
            stall_timeout: Duration::from_secs(30),
        },
        transaction_idle_timeout: Duration::from_secs(600),
        // Disable the slow query log, because it uses the real clock, which is not deterministic.
        query_log: service::read::QueryLogOptions::default(),
        takes_auto_backups: false,
    }
}
