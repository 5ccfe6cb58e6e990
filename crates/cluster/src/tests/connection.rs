//! Tests the multiplexed connection against a simulated peer.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use metrics::Registry;
use net::{BoxFuture, Channel, Dial, Duplex};
use parking_lot::Mutex;
use prost::Message;
use service::peers::{PeerError, Peers as _};
use tokio::sync::mpsc;

use super::with_timeout;
use crate::PeerClient;
use crate::client::{MultiplexedConnection, PendingCall};
use crate::message::{
    DescribeRequest, Done, Fragment, PayloadKind, PeerRequest, PeerRequestKind, PeerResponse, PeerResponseKind,
    ResponseHead, WINDOW_FRAGMENTS,
};

/// The simulated peer's end of a connection.
struct FakePeer {
    requests: mpsc::Receiver<Bytes>,
    tx: mpsc::Sender<Bytes>,
}

impl FakePeer {
    async fn respond(&self, id: u64, response: PeerResponseKind) {
        with_timeout(self.tx.send(PeerResponse::encode_frame(id, response)))
            .await
            .unwrap();
    }

    async fn next_request(&mut self) -> (u64, Option<PeerRequestKind>) {
        let request = PeerRequest::decode(with_timeout(self.requests.recv()).await.unwrap()).unwrap();
        (request.id, request.kind)
    }
}

fn connect_to_fake_peer() -> (Arc<MultiplexedConnection>, FakePeer) {
    let (tx, requests) = mpsc::channel(64);
    let (peer, rx) = mpsc::channel(64);
    (
        MultiplexedConnection::new(Duplex::new(tx, rx)),
        FakePeer { requests, tx: peer },
    )
}

fn make_fragment(text: &str, continues: bool) -> Fragment {
    Fragment {
        bytes: text.to_owned().into(),
        continues,
    }
}

fn make_streaming_head(text: &str, continues: bool) -> PeerResponseKind {
    PeerResponseKind::Head(ResponseHead {
        payload_kind: PayloadKind::Body.into(),
        fragment: Some(make_fragment(text, continues)),
        ..ResponseHead::default()
    })
}

async fn receive_chunks(mut call: PendingCall) -> service::BodyStream {
    let start = with_timeout(call.wait_for_response()).await.unwrap();
    let PeerResponseKind::Head(response_head) = start.kind else {
        panic!("expected a response head");
    };
    call.into_chunks(response_head.fragment.unwrap(), start.rest)
}

#[tokio::test]
async fn out_of_order_responses_reach_their_requests() {
    let (connection, peer) = connect_to_fake_peer();
    let mut first = connection.register_request(1);
    let mut second = connection.register_request(2);
    peer.respond(2, PeerResponseKind::rejected("two")).await;
    peer.respond(1, PeerResponseKind::rejected("one")).await;
    for (call, text) in [(&mut first, "one"), (&mut second, "two")] {
        assert_eq!(
            with_timeout(call.wait_for_response()).await.unwrap().kind,
            PeerResponseKind::rejected(text)
        );
    }
    assert_eq!(connection.pending_count(), 0);
}

#[tokio::test]
async fn fragments_are_reassembled_and_window_is_updated() {
    let (connection, mut peer) = connect_to_fake_peer();
    let call = connection.register_request(7);
    peer.respond(7, make_streaming_head("a", true)).await;
    peer.respond(7, PeerResponseKind::Fragment(make_fragment("b", false)))
        .await;
    for _ in 1..WINDOW_FRAGMENTS {
        peer.respond(7, PeerResponseKind::Fragment(make_fragment("c", false)))
            .await;
    }
    let mut chunks = receive_chunks(call).await;
    assert_eq!(with_timeout(chunks.next()).await.unwrap().unwrap(), "ab");
    for _ in 1..WINDOW_FRAGMENTS {
        assert_eq!(with_timeout(chunks.next()).await.unwrap().unwrap(), "c");
    }
    assert_eq!(
        peer.next_request().await,
        (7, Some(PeerRequestKind::WindowUpdate(WINDOW_FRAGMENTS / 2)))
    );
    assert_eq!(
        peer.next_request().await,
        (7, Some(PeerRequestKind::WindowUpdate(WINDOW_FRAGMENTS / 2)))
    );
    peer.respond(7, PeerResponseKind::End(Done {})).await;
    assert!(with_timeout(chunks.next()).await.is_none());
    drop(chunks);
    assert!(
        peer.requests.try_recv().is_err(),
        "a completed request must not be canceled"
    );
}

#[tokio::test]
async fn dropped_request_is_canceled() {
    let (connection, mut peer) = connect_to_fake_peer();
    drop(connection.register_request(3));
    assert!(matches!(
        peer.next_request().await,
        (3, Some(PeerRequestKind::Cancel(_)))
    ));
    let call = connection.register_request(4);
    peer.respond(4, make_streaming_head("a", false)).await;
    drop(receive_chunks(call).await);
    assert!(matches!(
        peer.next_request().await,
        (4, Some(PeerRequestKind::Cancel(_)))
    ));
    // Request 3 was already canceled, but a real peer ignores a cancellation that arrives before it has registered the
    // response stream. The client must therefore cancel again when the stream starts.
    peer.respond(3, make_streaming_head("a", false)).await;
    assert!(matches!(
        peer.next_request().await,
        (3, Some(PeerRequestKind::Cancel(_)))
    ));
}

#[tokio::test]
async fn truncated_response_is_an_error() {
    let (connection, peer) = connect_to_fake_peer();
    let aborted = connection.register_request(1);
    let disconnected = connection.register_request(2);
    peer.respond(1, make_streaming_head("a", false)).await;
    peer.respond(1, PeerResponseKind::Aborted("disk I/O error".to_owned()))
        .await;
    peer.respond(2, make_streaming_head("a", false)).await;
    let mut aborted = receive_chunks(aborted).await;
    let mut disconnected = receive_chunks(disconnected).await;
    drop(peer);
    for (chunks, error) in [
        (&mut aborted, "disk I/O error"),
        (&mut disconnected, "lost connection to leader"),
    ] {
        assert_eq!(with_timeout(chunks.next()).await.unwrap().unwrap(), "a");
        assert_eq!(with_timeout(chunks.next()).await.unwrap().unwrap_err().0, error);
        assert!(with_timeout(chunks.next()).await.is_none());
    }
    assert!(!connection.is_open());
}

#[tokio::test]
async fn connection_closes_when_peer_exceeds_flow_control_window() {
    let (connection, peer) = connect_to_fake_peer();
    let _call = connection.register_request(1);
    peer.respond(1, make_streaming_head("a", false)).await;
    for _ in 0..WINDOW_FRAGMENTS + 2 {
        peer.respond(1, PeerResponseKind::Fragment(make_fragment("b", false)))
            .await;
    }
    with_timeout(peer.tx.closed()).await;
    assert!(!connection.is_open());
}

/// A peer that never reads or responds. It keeps its end of each connection open, and each connection buffers one
/// frame.
#[derive(Debug, Default)]
struct StalledPeer(Mutex<Vec<(mpsc::Receiver<Bytes>, mpsc::Sender<Bytes>)>>);

#[derive(Clone, Debug)]
struct StalledTransport(Arc<StalledPeer>);

impl Dial for StalledTransport {
    fn dial(&self, _: &str, _: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        let (tx, requests) = mpsc::channel(1);
        let (responses, rx) = mpsc::channel(1);
        self.0.0.lock().push((requests, responses));
        Box::pin(async { Ok(Duplex::new(tx, rx)) })
    }
}

#[tokio::test]
async fn requests_to_stalled_peer_time_out() {
    let stalled = Arc::new(StalledPeer::default());
    let client = PeerClient::new(StalledTransport(stalled.clone()), &Registry::default());
    let describe = || client.describe("there", Duration::from_millis(50));
    let (first, second) = with_timeout(async { tokio::join!(describe(), describe()) }).await;
    assert!(matches!(first, Err(PeerError::NoResponse { .. })), "{first:?}");
    assert!(matches!(second, Err(PeerError::Unreachable { .. })), "{second:?}");
    assert_eq!(stalled.0.lock().len(), 1, "both requests should share one connection");
    with_timeout(describe()).await.unwrap_err();
    assert_eq!(stalled.0.lock().len(), 2, "the stale connection should be replaced");
}

#[test]
fn request_contains_id() {
    let request = PeerRequest::decode(PeerRequest::encode_frame(
        9,
        PeerRequestKind::Describe(DescribeRequest {}),
    ))
    .unwrap();
    assert_eq!(request.id, 9);
}
