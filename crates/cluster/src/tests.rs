//! Tests joining, bootstrapping, forwarding and lost responses, with real nodes over loopback.

mod bootstrap;
mod connection;
mod distance;
mod forward;
mod frozen_formats;
mod joining;
mod split;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metrics::Registry;
use net::{BoxFuture, Channel, Dial, Duplex, NodeSecrets, PeerListener, TcpTransport};
use parking_lot::Mutex;
use protocol::request::{Statement, WriteReply};
use protocol::rows::{CellRef, Columns, ReplayProgress, ResultEnd, RowEncoder, RowSink, replay};
use service::testing::{TEST_TIMEOUT, open_node, start_service};
use service::{Caller, Error, ResponseBody, Served, Service, SqlRequest};
use store::Node;
use store::environment::Random;
use store::member::{MemberKind, NodeId, Peer};
use tempfile::TempDir;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::search_status::ClusterSearchStatus;
use crate::{Bootstrap, Formation, PeerClient, PeerServer, SecretFile};

pub fn make_peer(id: u64, name: &str, address: &str) -> Peer {
    Peer {
        id: NodeId(id),
        name: name.to_owned(),
        address: address.to_owned(),
    }
}

async fn with_timeout<F: Future>(future: F) -> F::Output {
    tokio::time::timeout(TEST_TIMEOUT, future).await.expect("timed out")
}

async fn wait_until(condition: impl Fn() -> bool) {
    let waiting = async {
        while !condition() {
            tokio::task::yield_now().await;
        }
    };
    with_timeout(waiting).await;
}

/// A TCP transport that simulates a lost response. If `drop_next_response` is true, it discards the next response on
/// the service channel and closes that connection. Each dial takes at least `dial_delay`.
#[derive(Clone, Debug)]
struct LossyTransport {
    tcp: TcpTransport,
    dial_delay: Arc<Mutex<Duration>>,
    drop_next_response: Arc<AtomicBool>,
}

impl Dial for LossyTransport {
    fn dial(&self, address: &str, channel: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        let dialing = self.tcp.dial(address, channel);
        let drop_next_response = Arc::clone(&self.drop_next_response);
        let delay = *self.dial_delay.lock();
        Box::pin(async move {
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            let duplex = dialing.await?;
            if channel != Channel::Service {
                return Ok(duplex);
            }
            let Duplex {
                tx, rx: mut replies, ..
            } = duplex;
            let (relay, rx) = mpsc::channel(64);
            tokio::spawn(async move {
                while let Some(reply) = replies.recv().await {
                    if drop_next_response.swap(false, Ordering::Relaxed) || relay.send(reply).await.is_err() {
                        return;
                    }
                }
            });
            Ok(Duplex::new(tx, rx))
        })
    }

    fn check_resolvable<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.tcp.check_resolvable(address)
    }
}

const API_URL: &str = "http://here:4001";

/// A node with its service, RPC client and RPC server.
struct TestNode {
    node: Node,
    service: Service,
    search_status: ClusterSearchStatus,
    bootstrap: Arc<Bootstrap>,
    client: PeerClient,
    drop_next_response: Arc<AtomicBool>,
    dial_delay: Arc<Mutex<Duration>>,
    serving: JoinHandle<()>,
    dir: TempDir,
}

impl TestNode {
    /// Starts a node that does not belong to a cluster yet.
    async fn start(name: &str) -> Self {
        Self::start_with_bootstrap_expect(name, 0).await
    }

    /// Starts a node with `-bootstrap-expect` set to `expect`.
    async fn start_with_bootstrap_expect(name: &str, expect: usize) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let secrets = NodeSecrets::default();
        let secret = SecretFile::open(dir.path(), secrets.clone()).unwrap();
        let listener = PeerListener::bind("127.0.0.1:0", Handle::current, &Registry::default(), secrets.clone())
            .await
            .unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let transport = LossyTransport {
            tcp: TcpTransport::new(Duration::from_secs(5), Handle::current, secrets),
            dial_delay: Arc::default(),
            drop_next_response: Arc::default(),
        };
        let dial_delay = Arc::clone(&transport.dial_delay);
        let drop_next_response = Arc::clone(&transport.drop_next_response);
        let node = open_node(&dir, name, &address, transport.clone()).await;
        let client = PeerClient::new(transport, node.metrics());
        let service = start_service(node.clone(), Arc::new(client.clone()), node.peer().id.0);
        let bootstrap = Bootstrap::open(dir.path(), node.peer().clone(), expect, client.clone(), secret).unwrap();
        let bootstrap = Arc::new(bootstrap);
        let server = PeerServer::new(node.clone(), service.clone(), Arc::clone(&bootstrap), client.clone());
        let serving = tokio::spawn(serve_connections(listener, node.clone(), server));
        Self {
            node,
            service,
            search_status: ClusterSearchStatus::default(),
            bootstrap,
            client,
            drop_next_response,
            dial_delay,
            serving,
            dir,
        }
    }

    /// Starts a single-node cluster and waits until it is ready.
    async fn start_leader(name: &str) -> Self {
        let leader = Self::start(name).await;
        leader.bootstrap.initialize_single_node(&leader.node).await.unwrap();
        leader.node.wait_ready(TEST_TIMEOUT).await.unwrap();
        leader
    }

    fn make_formation(&self, voter: bool) -> Formation {
        Formation {
            node: self.node.clone(),
            bootstrap: self.bootstrap.clone(),
            client: self.client.clone(),
            search_status: self.search_status.clone(),
            api_url: API_URL.to_owned(),
            random: sequential_random(),
            is_voter: voter,
        }
    }

    fn peer(&self) -> &Peer {
        self.node.peer()
    }

    fn address(&self) -> &str {
        &self.peer().address
    }

    /// Returns how many requests of one type this node has received from other nodes.
    fn count_received(&self, request_type: &'static str) -> u64 {
        let labels = [("type", request_type)];
        self.node
            .metrics()
            .value("quorlite_peer_requests_received_total", &labels)
            .unwrap()
    }

    async fn execute(&self, sql: &str) -> Result<Served<WriteReply>, Error> {
        with_timeout(
            self.service
                .execute(&Caller::internal(TEST_TIMEOUT), make_sql_request(sql)),
        )
        .await
    }

    async fn query(&self, sql: &str) -> ResponseBody {
        let caller = Caller::internal(TEST_TIMEOUT);
        let response = self.service.query(&caller, make_sql_request(sql), RowEncoder::default);
        with_timeout(response).await.unwrap().response.body
    }

    /// Runs a query and returns its single integer result.
    async fn query_integer(&self, sql: &str) -> i64 {
        let ResponseBody::Complete(rows) = self.query(sql).await else {
            panic!("expected a buffered response");
        };
        let mut value = IntegerSink(None);
        assert!(matches!(replay(&rows, &mut value), Ok(ReplayProgress::Ended(_))));
        value.0.expect("an integer")
    }

    /// Stops the node abruptly, as if it had crashed.
    async fn stop(self) {
        self.serving.abort();
        self.serving.await.ok();
        self.node.shutdown().await;
    }
}

async fn serve_connections(listener: PeerListener, node: Node, server: PeerServer) {
    let accept = move |channel, duplex, from| {
        let node = node.clone();
        let server = server.clone();
        tokio::spawn(async move {
            match channel {
                Channel::Service | Channel::Admission => server.serve(channel, duplex, from).await,
                Channel::Control | Channel::Append | Channel::Bulk => node.serve_peer_stream(channel, duplex).await,
            }
        });
    };
    listener.serve(accept).await;
}

fn make_sql_request(sql: &str) -> SqlRequest {
    SqlRequest {
        statements: vec![Statement::new(sql)],
        atomic: true,
        ..SqlRequest::default()
    }
}

/// Captures an integer from a single-column result.
struct IntegerSink(Option<i64>);

impl RowSink for IntegerSink {
    fn columns(&mut self, _: &Columns) -> std::ops::ControlFlow<()> {
        std::ops::ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> std::ops::ControlFlow<()> {
        if let [CellRef::Integer(value)] = cells {
            self.0 = Some(*value);
        }
        std::ops::ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _: Duration) -> std::ops::ControlFlow<()> {
        assert_eq!(end, ResultEnd::Complete);
        std::ops::ControlFlow::Continue(())
    }
}

/// Starts a leader and the given number of voting followers.
async fn start_cluster(followers: usize) -> (TestNode, Vec<TestNode>) {
    let leader = TestNode::start_leader("n1").await;
    let mut others = Vec::new();
    for n in 0..followers {
        let other = TestNode::start(&format!("n{}", n + 2)).await;
        let secret = leader.bootstrap.secret().unwrap();
        other.bootstrap.store_secret(&other.node, &secret).unwrap();
        leader
            .node
            .membership()
            .add_member(other.peer().clone(), MemberKind::Voter)
            .await
            .unwrap();
        wait_until(|| other.node.leader().is_some() && other.node.is_ready()).await;
        wait_until(|| {
            leader
                .node
                .membership()
                .members()
                .iter()
                .all(|member| !member.catching_up)
        })
        .await;
        others.push(other);
    }
    (leader, others)
}

/// A fake random number generator that yields consecutive numbers. These tests do not depend on the values.
struct SequentialRandom(std::sync::atomic::AtomicU64);

impl Random for SequentialRandom {
    fn next(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

fn sequential_random() -> Arc<dyn Random> {
    Arc::new(SequentialRandom(0.into()))
}
