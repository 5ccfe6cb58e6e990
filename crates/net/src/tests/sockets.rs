//! Tests the listener and the transport over loopback connections, both against each other and against peers that send
//! invalid input.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use metrics::Registry;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::channel::{Channel, Duplex, FRAME_BYTES_MAX};
use crate::connection::{self, CONNECTIONS_MAX, Dial as _, PeerListener, TcpTransport};
use crate::frame::{self, ADMISSION_FRAME_BYTES_MAX, CONTROL_FRAME_BYTES_MAX, ClusterId, Hello};
use crate::{ClusterSecret, NodeSecrets, secret};

const TEST_TIMEOUT: Duration = Duration::from_secs(20);

pub struct TestListener {
    pub address: String,
    metrics: Registry,
    accepted: mpsc::UnboundedReceiver<(Channel, Duplex, SocketAddr)>,
    serving: JoinHandle<()>,
}

impl TestListener {
    async fn open() -> Self {
        Self::with_connections_max(CONNECTIONS_MAX).await
    }

    async fn with_connections_max(connections_max: usize) -> Self {
        let metrics = Registry::default();
        let listener = PeerListener::bind("127.0.0.1:0", Handle::current, &metrics, make_shared_secrets())
            .await
            .unwrap();
        Self::from_listener(listener.with_connections_max(connections_max), metrics)
    }

    fn count_rejected(&self, reason: &'static str) -> Option<u64> {
        self.metrics
            .value("quorlite_peer_connections_rejected_total", &[("reason", reason)])
    }

    pub fn from_listener(listener: PeerListener, metrics: Registry) -> Self {
        let address = listener.local_addr().unwrap().to_string();
        let (tx, accepted) = mpsc::unbounded_channel();
        let serving = tokio::spawn(listener.serve(move |channel, duplex, peer| {
            tx.send((channel, duplex, peer)).ok();
        }));
        Self {
            address,
            metrics,
            accepted,
            serving,
        }
    }

    async fn dial(&mut self, channel: Channel) -> (Duplex, Duplex) {
        self.dial_with_transport(&make_transport(), channel).await
    }

    pub async fn dial_with_transport(&mut self, transport: &TcpTransport, channel: Channel) -> (Duplex, Duplex) {
        let local = transport.dial(&self.address, channel).await.unwrap();
        let (accepted_channel, remote, _) = with_timeout(self.accepted.recv()).await.unwrap();
        assert_eq!(accepted_channel, channel);
        (local, remote)
    }
}

pub fn make_transport() -> TcpTransport {
    TcpTransport::new(TEST_TIMEOUT, Handle::current, make_shared_secrets())
}

/// Returns the secrets that the nodes in these tests share.
pub fn make_shared_secrets() -> NodeSecrets {
    let secrets = NodeSecrets::default();
    secrets.set_generated(ClusterSecret::new(&[7; 32]).unwrap());
    secrets
}

pub async fn with_timeout<F: Future>(future: F) -> F::Output {
    tokio::time::timeout(TEST_TIMEOUT, future).await.expect("timed out")
}

/// Sends raw bytes to `address`, and returns everything received until the connection closes.
async fn send_raw(address: &str, bytes: &[u8]) -> Vec<u8> {
    let mut socket = TcpStream::connect(address).await.unwrap();
    socket.write_all(bytes).await.unwrap();
    let mut response = Vec::new();
    // A connection reset also counts as closed.
    with_timeout(socket.read_to_end(&mut response)).await.ok();
    response
}

#[tokio::test]
async fn frames_arrive_whole_and_in_order_both_ways() {
    let mut listener = TestListener::open().await;
    let (mut local, mut remote) = listener.dial(Channel::Append).await;
    let frames: Vec<Bytes> = (0..300_u32)
        .map(|n| Bytes::from(vec![n as u8; (n as usize * 977) % 200_000]))
        .collect();
    let sent = frames.clone();
    let sending = tokio::spawn(async move {
        for frame in sent {
            local.tx.send(frame).await.unwrap();
        }
        local
    });
    for frame in &frames {
        assert_eq!(&with_timeout(remote.rx.recv()).await.unwrap(), frame);
    }
    local = sending.await.unwrap();
    remote.tx.send(Bytes::from_static(b"done")).await.unwrap();
    assert_eq!(with_timeout(local.rx.recv()).await.unwrap(), "done");
}

#[tokio::test]
async fn large_frame_arrives_intact() {
    let mut listener = TestListener::open().await;
    let (local, mut remote) = listener.dial(Channel::Bulk).await;
    let frame = Bytes::from((0..9_000_000_u32).map(|n| (n >> 3) as u8).collect::<Vec<u8>>());
    local.tx.send(frame.clone()).await.unwrap();
    assert_eq!(with_timeout(remote.rx.recv()).await.unwrap(), frame);
}

#[tokio::test]
async fn slow_receiver_applies_backpressure() {
    let mut listener = TestListener::open().await;
    let (local, mut remote) = listener.dial(Channel::Append).await;
    let frame = Bytes::from(vec![7; 1024 * 1024]);
    let mut sent = 0;
    while let Ok(Ok(())) = tokio::time::timeout(Duration::from_millis(300), local.tx.send(frame.clone())).await {
        sent += 1;
        assert!(sent < 400, "the sender must be blocked");
    }
    assert!(remote.rx.len() <= 4, "{} frames are queued", remote.rx.len());
    for _ in 0..sent {
        assert_eq!(with_timeout(remote.rx.recv()).await.unwrap(), frame);
    }
}

#[tokio::test]
async fn queued_frames_are_still_sent_after_duplex_is_dropped() {
    let mut listener = TestListener::open().await;
    let (local, mut remote) = listener.dial(Channel::Service).await;
    for n in 0..50_u8 {
        local.tx.send(Bytes::from(vec![n; 10_000])).await.unwrap();
    }
    drop(local);
    for n in 0..50_u8 {
        assert_eq!(with_timeout(remote.rx.recv()).await.unwrap()[0], n);
    }
    assert!(with_timeout(remote.rx.recv()).await.is_none());
    with_timeout(remote.tx.closed()).await;
}

#[tokio::test]
async fn dropping_sending_half_closes_stream() {
    let mut listener = TestListener::open().await;
    let (local, mut remote) = listener.dial(Channel::Control).await;
    let Duplex { tx, mut rx, .. } = local;
    drop(tx);
    assert!(with_timeout(remote.rx.recv()).await.is_none());
    assert!(with_timeout(rx.recv()).await.is_none());
}

#[tokio::test]
async fn frame_over_channel_limit_closes_stream() {
    let mut listener = TestListener::open().await;
    let (mut local, mut remote) = listener.dial(Channel::Control).await;
    local
        .tx
        .send(Bytes::from(vec![0; CONTROL_FRAME_BYTES_MAX + 1]))
        .await
        .unwrap();
    assert!(with_timeout(remote.rx.recv()).await.is_none());
    assert!(with_timeout(local.rx.recv()).await.is_none());
}

#[tokio::test]
async fn unauthenticated_peer_can_send_only_small_frames() {
    let mut listener = TestListener::open().await;
    let newcomer = TcpTransport::new(TEST_TIMEOUT, Handle::current, NodeSecrets::default());
    let (local, mut remote) = listener.dial_with_transport(&newcomer, Channel::Admission).await;
    let frame = |bytes| Bytes::from(vec![0; bytes]);
    local.tx.send(frame(ADMISSION_FRAME_BYTES_MAX / 2)).await.unwrap();
    assert!(with_timeout(remote.rx.recv()).await.is_some());
    local.tx.send(frame(ADMISSION_FRAME_BYTES_MAX + 1)).await.unwrap();
    assert!(with_timeout(remote.rx.recv()).await.is_none());
}

#[tokio::test]
async fn garbage_closes_only_its_own_connection() {
    let mut listener = TestListener::open().await;
    assert!(
        send_raw(&listener.address, b"GET /status HTTP/1.1\r\n\r\n")
            .await
            .is_empty()
    );
    assert!(send_raw(&listener.address, &[0xff; 4000]).await.is_empty());
    let (local, mut remote) = listener.dial(Channel::Service).await;
    local.tx.send(Bytes::from_static(b"still here")).await.unwrap();
    assert_eq!(with_timeout(remote.rx.recv()).await.unwrap(), "still here");
    assert_eq!(
        listener.metrics.value("quorlite_peer_connections_accepted_total", &[]),
        Some(1)
    );
}

#[tokio::test]
async fn garbage_after_handshake_is_not_delivered() {
    let mut listener = TestListener::open().await;
    let mut socket = TcpStream::connect(&listener.address).await.unwrap();
    let hello = Hello::new(Channel::Append);
    connection::send_hello(&mut socket, hello).await.unwrap();
    let remote = connection::read_hello(&mut socket).await.unwrap();
    secret::authenticate_as_dialer(&make_shared_secrets(), Channel::Append, remote, &mut socket)
        .await
        .unwrap();
    let good = b"whole";
    socket
        .write_all(&frame::encode_header(good, FRAME_BYTES_MAX).unwrap())
        .await
        .unwrap();
    socket.write_all(good).await.unwrap();
    socket.write_all(&[0x55; 100]).await.unwrap();
    let (_, mut remote, _) = with_timeout(listener.accepted.recv()).await.unwrap();
    assert_eq!(with_timeout(remote.rx.recv()).await.unwrap(), &good[..]);
    assert!(with_timeout(remote.rx.recv()).await.is_none());
}

#[tokio::test]
async fn connection_with_unknown_channel_is_closed_and_counted() {
    let listener = TestListener::open().await;
    let hello = Hello {
        channel: 99,
        ..Hello::new(Channel::Control)
    };
    assert_eq!(send_raw(&listener.address, &hello.encode()).await, hello.encode());
    assert_eq!(listener.count_rejected("unknown_channel"), Some(1));
}

fn hello_with_unsupported_version() -> Hello {
    Hello {
        has_secret_file: false,
        oldest: 200,
        newest: 201,
        channel: Channel::Control as u8,
        cluster: 0,
    }
}

#[tokio::test]
async fn peer_with_unsupported_version_receives_hello_and_is_disconnected() {
    let listener = TestListener::open().await;
    let response = send_raw(&listener.address, &hello_with_unsupported_version().encode()).await;
    assert_eq!(response, Hello::new(Channel::Control).encode());
    assert_eq!(
        listener.metrics.value("quorlite_peer_connections_accepted_total", &[]),
        Some(0)
    );
}

#[tokio::test]
async fn version_mismatch_error_includes_peer_versions() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let (mut socket, _) = listener.accept().await.unwrap();
        let hello = hello_with_unsupported_version();
        socket.write_all(&hello.encode()).await.unwrap();
        socket
    });
    let error = make_transport().dial(&address, Channel::Control).await.unwrap_err();
    assert!(
        error.to_string().contains("supports protocol versions 200 to 201"),
        "{error}"
    );
}

#[tokio::test]
async fn cluster_mismatch_error_includes_both_ids() {
    let local = ClusterId::default();
    let remote = ClusterId::default();
    let listener = PeerListener::bind(
        "127.0.0.1:0",
        Handle::current,
        &Registry::default(),
        make_shared_secrets(),
    )
    .await;
    let listener = listener.unwrap().with_cluster(remote.clone());
    let address = listener.local_addr().unwrap().to_string();
    let serving = tokio::spawn(listener.serve(|_, _, _| {}));
    let transport = make_transport().with_cluster(local);
    transport.set_cluster_id(7);
    transport.dial(&address, Channel::Service).await.unwrap();
    remote.set(7);
    transport.dial(&address, Channel::Append).await.unwrap();
    remote.set(8);
    let error = transport
        .dial(&address, Channel::Control)
        .await
        .unwrap_err()
        .to_string();
    let names = ["0000000000000007", "0000000000000008"].map(|name| error.contains(name));
    assert_eq!(names, [true, true], "{error}");
    serving.abort();
}

#[tokio::test]
async fn dial_to_silent_peer_times_out() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let transport = TcpTransport::new(Duration::from_millis(50), Handle::current, make_shared_secrets());
    let error = with_timeout(transport.dial(&address, Channel::Control))
        .await
        .unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::TimedOut);
}

#[tokio::test]
async fn connections_over_the_limit_are_closed_and_counted() {
    let listener = TestListener::with_connections_max(4).await;
    let mut open = Vec::new();
    for _ in 0..4 {
        open.push(
            make_transport()
                .dial(&listener.address, Channel::Service)
                .await
                .unwrap(),
        );
    }
    assert!(
        make_transport()
            .dial(&listener.address, Channel::Service)
            .await
            .is_err()
    );
    assert_eq!(listener.count_rejected("limit"), Some(1));
}

#[tokio::test]
async fn idle_connections_do_not_lock_out_peers() {
    let connections_max = 128;
    let mut listener = TestListener::with_connections_max(connections_max).await;
    let (member, mut remote) = listener.dial(Channel::Control).await;
    // Exceed both the unauthenticated and the authenticated connection limits.
    let mut silent = Vec::new();
    for _ in 0..connections_max + 8 {
        silent.push(TcpStream::connect(&listener.address).await.unwrap());
    }
    let newcomer = TcpTransport::new(TEST_TIMEOUT, Handle::current, NodeSecrets::default());
    let (local, mut accepted) = listener.dial_with_transport(&newcomer, Channel::Admission).await;
    local.tx.send(Bytes::from_static(b"may I join")).await.unwrap();
    assert_eq!(with_timeout(accepted.rx.recv()).await.unwrap(), "may I join");
    assert!(newcomer.dial(&listener.address, Channel::Service).await.is_err());
    listener.dial(Channel::Service).await;
    // Authenticated connections survive, while unauthenticated connections are closed.
    member.tx.send(Bytes::from_static(b"still here")).await.unwrap();
    assert_eq!(with_timeout(remote.rx.recv()).await.unwrap(), "still here");
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(30)).await;
    tokio::time::resume();
    for mut socket in silent {
        assert!(matches!(with_timeout(socket.read(&mut [0])).await, Ok(0) | Err(_)));
    }
    assert!(with_timeout(accepted.rx.recv()).await.is_none());
    assert!(!member.tx.is_closed());
}

#[tokio::test]
async fn stopping_listener_closes_its_connections() {
    let mut listener = TestListener::open().await;
    let (mut local, _remote) = listener.dial(Channel::Service).await;
    listener.serving.abort();
    assert!(with_timeout(local.rx.recv()).await.is_none());
    assert!(
        make_transport()
            .dial(&listener.address, Channel::Service)
            .await
            .is_err()
    );
}

#[tokio::test]
async fn both_ends_see_the_progress_of_a_slow_frame() {
    let mut listener = TestListener::open().await;
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let relay_address = relay.local_addr().unwrap().to_string();
    let target = listener.address.clone();
    tokio::spawn(async move {
        let (mut from_dialer, mut to_dialer) = relay.accept().await.unwrap().0.into_split();
        let (mut from_listener, mut to_listener) = TcpStream::connect(target).await.unwrap().into_split();
        tokio::spawn(async move { tokio::io::copy(&mut from_listener, &mut to_dialer).await });
        // Forward 10 KB/s, so that the frame takes much longer than the test.
        let mut ticks = tokio::time::interval(Duration::from_millis(10));
        let mut buffer = [0; 100];
        while let Ok(length @ 1..) = from_dialer.read(&mut buffer).await {
            ticks.tick().await;
            to_listener.write_all(&buffer[..length]).await.unwrap();
        }
    });
    let mut local = make_transport().dial(&relay_address, Channel::Append).await.unwrap();
    let (_, mut remote, _) = with_timeout(listener.accepted.recv()).await.unwrap();
    local.tx.send(Bytes::from(vec![0; 1_000_000])).await.unwrap();
    for end in [&mut remote, &mut local] {
        with_timeout(end.delivery.wait_for_progress()).await;
        assert!(end.rx.is_empty(), "a receipt is not a frame");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn tcp_connect_has_a_shorter_timeout_than_the_dial() {
    // Linux drops SYN packets while the accept queue is full, like a partitioned network.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
    let listener = socket.listen(0).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let _queued = TcpStream::connect(&address).await.unwrap();
    tokio::time::pause();
    for (election_timeout_ms, expected_s) in [(500, 4), (5_000, 10)] {
        let transport = TcpTransport::new(Duration::from_secs(30), Handle::current, make_shared_secrets())
            .with_progress_timeout(crate::channel::progress_timeout(Duration::from_millis(
                election_timeout_ms,
            )));
        let started = tokio::time::Instant::now();
        let error = transport.dial(&address, Channel::Control).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert_eq!(started.elapsed().as_secs(), expected_s);
    }
}
