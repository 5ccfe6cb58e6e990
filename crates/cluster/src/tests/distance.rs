//! Tests cluster formation with peers that are distant, slow or frozen.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use metrics::Registry;
use net::{BoxFuture, Channel, Dial, Duplex};
use prost::Message;
use service::peers::{NodeDescription, Peers as _};
use service::testing::TEST_TIMEOUT;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::bootstrap::run_bootstrap;
use super::joining::{join_ok, join_options, run_join};
use super::{TestNode, make_peer, start_cluster, with_timeout};
use crate::PeerClient;
use crate::message::{
    DescribeRequest, Done, JoinRequest, PeerRequest, PeerRequestKind, PeerResponse, PeerResponseKind,
};
use crate::secret::SecretRecord;

/// The time to open a TLS connection at a round trip of 300 ms.
const DISTANT_DIAL: Duration = Duration::from_millis(1200);

#[tokio::test]
async fn distant_node_joins_at_the_first_attempt() {
    let leader = TestNode::start_leader("n1").await;
    let joiner = TestNode::start("n2").await;
    *joiner.dial_delay.lock() = DISTANT_DIAL;
    join_ok(&joiner, &leader).await;
}

#[tokio::test]
async fn distant_member_is_not_replaced() {
    let (leader, _followers) = start_cluster(2).await;
    *leader.dial_delay.lock() = DISTANT_DIAL;
    let twin = TestNode::start("n2").await;
    let error = run_join(&twin, &join_options(&[&leader])).await.unwrap_err();
    assert!(error.to_string().contains("in use by a live node"), "{error}");
}

#[tokio::test]
async fn distant_member_prevents_a_bootstrap() {
    let survivor = TestNode::start("n1").await;
    let voters = vec![survivor.peer().clone(), make_peer(2, "n2", "127.0.0.1:1")];
    survivor.node.membership().initialize(voters).await.unwrap();
    let empty = TestNode::start_with_bootstrap_expect("n2", 1).await;
    *empty.dial_delay.lock() = DISTANT_DIAL;
    let error = run_bootstrap(&empty, true, &[&survivor], Duration::ZERO)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("belongs to an existing cluster"), "{error}");
}

#[tokio::test]
async fn frozen_target_does_not_delay_a_join() {
    let leader = TestNode::start_leader("n1").await;
    let joiner = TestNode::start("n2").await;
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut options = join_options(&[&leader]);
    options.targets.insert(0, frozen.local_addr().unwrap().to_string());
    run_join(&joiner, &options).await.unwrap();
    // The transport has not given up on the frozen target, and no join request was sent to it.
    frozen.set_nonblocking(true).unwrap();
    assert!(frozen.incoming().take_while(Result::is_ok).count() <= 1);
    assert_eq!(leader.count_received("describe"), 1);
}

#[tokio::test]
async fn idle_connection_stays_open() {
    let node = TestNode::start("n1").await;
    let bootstrap = Arc::clone(&node.bootstrap);
    let client = node.client.clone();
    let server = crate::PeerServer::new(node.node.clone(), node.service.clone(), bootstrap, client);
    let (requests, rx) = mpsc::channel(1);
    let (tx, mut responses) = mpsc::channel(1);
    let from = node.address().parse().unwrap();
    tokio::spawn(async move { server.serve(Channel::Service, Duplex::new(tx, rx), from).await });
    for id in 1..=3 {
        let request = PeerRequest::encode_frame(id, PeerRequestKind::Describe(DescribeRequest {}));
        requests.send(request).await.unwrap();
        with_timeout(responses.recv()).await.unwrap();
        tokio::time::pause();
        sleep(Duration::from_secs(120)).await;
        tokio::time::resume();
    }
}

/// A transport to a fake leader, which takes the given times to accept a connection and to change the membership.
#[derive(Debug)]
struct SlowLeader {
    dial: Duration,
    membership_change: Duration,
}

impl Dial for SlowLeader {
    fn dial(&self, _: &str, channel: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        let (tx, mut requests) = mpsc::channel::<bytes::Bytes>(8);
        let (responses, rx) = mpsc::channel(8);
        let Self {
            dial,
            membership_change,
        } = *self;
        tokio::spawn(async move {
            while let Some(frame) = requests.recv().await {
                let request = PeerRequest::decode(frame).unwrap();
                let response = match (request.kind, channel) {
                    (Some(PeerRequestKind::Describe(_)), _) => PeerResponseKind::Description(Box::default()),
                    (Some(PeerRequestKind::Join(_)), Channel::Admission) => {
                        PeerResponseKind::Admitted(SecretRecord::generate().unwrap())
                    }
                    (Some(PeerRequestKind::Join(_)), _) => {
                        sleep(membership_change).await;
                        PeerResponseKind::Done(Done {})
                    }
                    _ => continue,
                };
                responses
                    .send(PeerResponse::encode_frame(request.id, response))
                    .await
                    .ok();
            }
        });
        Box::pin(async move {
            sleep(dial).await;
            Ok(Duplex::new(tx, rx))
        })
    }
}

fn make_client(dial: Duration, membership_change: Duration) -> PeerClient {
    let leader = SlowLeader {
        dial,
        membership_change,
    };
    PeerClient::new(leader, &Registry::default())
}

#[tokio::test(start_paused = true)]
async fn join_timeout_grows_until_a_slow_join_succeeds_and_then_shrinks() {
    let client = make_client(Duration::ZERO, Duration::from_secs(100));
    let mut outcomes = Vec::new();
    for _ in 0..4 {
        let request = JoinRequest::default();
        let started = Instant::now();
        let joined = client
            .join("leader", &request, client.request_timeout(), |_| Ok(()))
            .await;
        outcomes.push((joined.is_ok(), started.elapsed().as_secs()));
        sleep(TEST_TIMEOUT).await;
    }
    assert_eq!(outcomes, [(false, 40), (false, 80), (true, 100), (false, 40)]);
}

#[tokio::test(start_paused = true)]
async fn dial_outlives_requests_with_a_short_timeout() {
    let client = make_client(Duration::from_secs(5), Duration::ZERO);
    let mut outcomes = Vec::new();
    for _ in 0..3 {
        outcomes.push(client.describe("leader", Duration::from_secs(2)).await.is_ok());
    }
    assert_eq!(outcomes, [false, false, true]);
}

/// A transport to fake nodes that describe themselves after `delay`. The node at the address `leader` is the leader.
#[derive(Debug)]
struct DescribingPeers {
    delay: Duration,
    /// The peer of each connection has a reference until the client closes that connection.
    open: Arc<()>,
}

impl Dial for DescribingPeers {
    fn dial(&self, address: &str, _: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        let (tx, mut requests) = mpsc::channel::<bytes::Bytes>(8);
        let (responses, rx) = mpsc::channel(8);
        let delay = self.delay;
        let open = Arc::clone(&self.open);
        let is_leader = address == "leader";
        tokio::spawn(async move {
            let _open = open;
            while let Some(frame) = requests.recv().await {
                sleep(delay).await;
                let description = Box::new(NodeDescription {
                    is_leader,
                    ..NodeDescription::default()
                });
                let id = PeerRequest::decode(frame).unwrap().id;
                let response = PeerResponse::encode_frame(id, PeerResponseKind::Description(description));
                responses.send(response).await.unwrap();
            }
        });
        Box::pin(async { Ok(Duplex::new(tx, rx)) })
    }
}

#[tokio::test(start_paused = true)]
async fn idle_connections_close_except_to_the_leader() {
    // The longer delay shows that a connection is not idle while a request is waiting.
    for delay in [Duration::ZERO, Duration::from_secs(200)] {
        let open = Arc::new(());
        let count_open = || Arc::strong_count(&open) - 2;
        let peers = DescribingPeers {
            delay,
            open: Arc::clone(&open),
        };
        let client = PeerClient::new(peers, &Registry::default());
        let timeout = Duration::from_secs(300);
        client.describe("leader", timeout).await.unwrap();
        for _ in 0..10 {
            client.describe("replica", timeout).await.unwrap();
            sleep(Duration::from_secs(20)).await;
            assert_eq!(count_open(), 2);
        }
        sleep(Duration::from_secs(41)).await;
        assert_eq!(count_open(), 1);
        assert_eq!(client.connections(), [("leader".to_owned(), 0)]);
        client.describe("replica", timeout).await.unwrap();
    }
}
