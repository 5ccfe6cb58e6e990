//! Tests forwarding to the leader: idempotency keys, lost responses, streaming and leader failure.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use net::{BoxFuture, Channel, Dial, NodeSecrets, TcpTransport};
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin};
use service::RouteError;
use service::activity::{ActivityRequest, NodeActivity};
use service::message::{ForwardedRequest, OperationMessage, StepDownRequest};
use service::peers::Payload;
use service::peers::{NodeDescription, PeerError, Peers};
use service::queue::QueueResult;
use service::testing::start_service;
use service::{Caller, CallerIdentity, Error, FailureKind, OUTCOME_UNKNOWN, ResponseBody, Service, TruncatedBody};
use store::member::Peer;
use tokio::runtime::Handle;
use tokio::sync::Barrier;
use tokio::time::Instant;

use super::{TestNode, make_sql_request, start_cluster, wait_until, with_timeout};
use crate::PeerClient;
use crate::message::{PeerRequest, PeerRequestKind, PeerResponse, PeerResponseKind};
use crate::tests::TEST_TIMEOUT;

const CREATE_TABLE: &str = "CREATE TABLE t(a INTEGER PRIMARY KEY)";
const INSERT_ROW: &str = "INSERT INTO t DEFAULT VALUES";
const COUNT_ROWS: &str = "SELECT count(*) FROM t";

/// A query whose result is larger than the flow control window.
const LARGE_QUERY: &str = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM c WHERE n<40000) \
                    SELECT n, printf('%500s', 'text'), 1.5, NULL, x'00ff' FROM c";

#[tokio::test]
async fn follower_forwards_requests_to_leader() {
    let (leader, followers) = start_cluster(1).await;
    let follower = &followers[0];
    let created = follower.execute(CREATE_TABLE).await.unwrap();
    assert_eq!(created.served_by.as_deref(), Some(leader.address()));
    for _ in 0..3 {
        follower.execute(INSERT_ROW).await.unwrap();
    }
    assert_eq!(follower.query_integer(COUNT_ROWS).await, 3);
    assert_eq!(leader.count_received("execute"), 4);
    assert_eq!(
        follower.service.directory().connections(),
        [(leader.address().to_owned(), 0)]
    );
    let failed = follower.execute("INSERT INTO nowhere VALUES(1)").await.unwrap();
    assert!(failed.response.outcomes.len() == 1 && failed.response.error.is_none());
}

#[tokio::test]
async fn write_with_lost_response_is_applied_once() {
    let (_leader, followers) = start_cluster(1).await;
    let follower = &followers[0];
    follower.execute(CREATE_TABLE).await.unwrap();
    follower.drop_next_response.store(true, Ordering::Relaxed);
    let inserted = follower.execute(INSERT_ROW).await.unwrap();
    assert!(
        !follower.drop_next_response.load(Ordering::Relaxed),
        "the response should have been dropped"
    );
    assert_eq!(
        inserted.response.outcomes.len(),
        1,
        "the retry should return the stored reply of the first attempt"
    );
    assert_eq!(follower.query_integer(COUNT_ROWS).await, 1);
    let metrics = follower.node.metrics();
    assert_eq!(metrics.value("quorlite_peer_request_retries_total", &[]), Some(1));
    assert_eq!(metrics.value("quorlite_peer_reconnects_total", &[]), Some(1));
}

/// What happens around the first request, whose response is always lost.
enum Fault {
    /// All later requests are rejected.
    RejectRetries,
    /// The first request is lost too, and only abort entries get through.
    ForwardOnlyAborts,
    /// The loss is reported after the test has passed the barrier twice. Later requests get through.
    PauseBeforeRetry(Arc<Barrier>),
}

/// Drops the response to the first request.
struct LossyPeers {
    client: PeerClient,
    had_request: AtomicBool,
    fault: Fault,
}

impl LossyPeers {
    /// Opens a second service on `node` that forwards its requests through a new `LossyPeers`.
    fn open_service(node: &TestNode, fault: Fault) -> Service {
        let peers = Self {
            client: node.client.clone(),
            had_request: AtomicBool::new(false),
            fault,
        };
        start_service(node.node.clone(), Arc::new(peers), 77)
    }
}

impl Peers for LossyPeers {
    fn forward<'a>(
        &'a self,
        leader: &'a Peer,
        forwarded: &'a mut ForwardedRequest,
        retries: u32,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Result<Payload, RouteError>, PeerError>> {
        Box::pin(async move {
            let is_abort = matches!(forwarded.operation, Some(OperationMessage::Resolve(_)));
            let send = Peers::forward(&self.client, leader, forwarded, retries, deadline);
            if self.had_request.swap(true, Ordering::Relaxed) {
                return match self.fault {
                    Fault::ForwardOnlyAborts if is_abort => send.await,
                    Fault::PauseBeforeRetry(_) => send.await,
                    _ => Ok(Err(Error::new(FailureKind::Rejected, "not any more").into())),
                };
            }
            if !matches!(self.fault, Fault::ForwardOnlyAborts) {
                drop(send.await?);
            }
            if let Fault::PauseBeforeRetry(barrier) = &self.fault {
                barrier.wait().await;
                barrier.wait().await;
            }
            Err(PeerError::NoResponse {
                address: leader.address.clone(),
                cause: io::ErrorKind::BrokenPipe.into(),
            })
        })
    }

    fn describe<'a>(
        &'a self,
        address: &'a str,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<NodeDescription, PeerError>> {
        Peers::describe(&self.client, address, timeout)
    }

    fn fetch_activity<'a>(
        &'a self,
        address: &'a str,
        _: ActivityRequest,
        _: Duration,
    ) -> BoxFuture<'a, Result<NodeActivity, PeerError>> {
        Box::pin(std::future::ready(Err(PeerError::InvalidResponse(address.to_owned()))))
    }

    fn connections(&self) -> Vec<(String, usize)> {
        Peers::connections(&self.client)
    }
}

#[tokio::test]
async fn outcome_stays_unknown_when_retry_is_rejected() {
    let (leader, followers) = start_cluster(1).await;
    leader.execute(CREATE_TABLE).await.unwrap();
    let service = LossyPeers::open_service(&followers[0], Fault::RejectRetries);
    let written = with_timeout(service.execute(&Caller::internal(TEST_TIMEOUT), make_sql_request(INSERT_ROW))).await;
    assert!(
        matches!(&written, Err(error) if error.kind() == FailureKind::Unknown),
        "{written:?}"
    );

    let service = LossyPeers::open_service(&followers[0], Fault::RejectRetries);
    let reservation = memory::Share::QueuedWrites.reserve(100).unwrap();
    let insert = make_sql_request(INSERT_ROW).statements;
    let queued = with_timeout(
        service
            .queue()
            .push(CallerIdentity::TRUSTED, insert, false, reservation),
    )
    .await
    .unwrap();
    let done = with_timeout(queued.done).await.unwrap();
    let is_unknown = matches!(&done, QueueResult::Failed { code, .. } if code == OUTCOME_UNKNOWN);
    assert!(is_unknown, "{done:?}");
    assert_eq!(followers[0].query_integer(COUNT_ROWS).await, 2);
}

#[tokio::test]
async fn write_that_had_no_effect_reports_why_its_retry_was_rejected() {
    let (leader, followers) = start_cluster(1).await;
    leader.execute(CREATE_TABLE).await.unwrap();
    let service = LossyPeers::open_service(&followers[0], Fault::ForwardOnlyAborts);
    let written = with_timeout(service.execute(&Caller::internal(TEST_TIMEOUT), make_sql_request(INSERT_ROW))).await;
    assert_eq!(written.unwrap_err(), Error::new(FailureKind::Rejected, "not any more"));
    assert_eq!(followers[0].query_integer(COUNT_ROWS).await, 0);
}

#[tokio::test]
async fn write_is_not_repeated_if_its_key_is_evicted_before_the_retry() {
    let with_key = |sql: &str, key: String| {
        let key = ClientKey {
            key,
            ..ClientKey::default()
        };
        let mut request = make_sql_request(sql);
        request.key = Some(IdempotencyKey {
            origin: Some(KeyOrigin::Client(key)),
        });
        request
    };
    let (leader, followers) = start_cluster(1).await;
    leader.execute(CREATE_TABLE).await.unwrap();
    let barrier = Arc::new(Barrier::new(2));
    let service = LossyPeers::open_service(&followers[0], Fault::PauseBeforeRetry(barrier.clone()));
    let caller = Caller::internal(TEST_TIMEOUT);
    let writing = service.execute(&caller, with_key(INSERT_ROW, "insert".to_owned()));
    let evicting = async {
        barrier.wait().await;
        let inserted_index = leader.node.applied();
        while leader.node.known_keys().since_index <= inserted_index {
            let filler = with_key("UPDATE t SET a = a", leader.node.applied().to_string());
            leader.service.execute(&caller, filler).await.unwrap();
        }
        barrier.wait().await;
    };
    let (written, ()) = with_timeout(async { tokio::join!(writing, evicting) }).await;
    assert_eq!(followers[0].query_integer(COUNT_ROWS).await, 1);
    assert_eq!(written.unwrap().response.error.unwrap().code, "key_expired");
}

#[tokio::test]
async fn result_reports_the_loss_of_its_leader() {
    let (leader, followers) = start_cluster(1).await;
    let ResponseBody::Stream(mut chunks) = followers[0].query(LARGE_QUERY).await else {
        panic!("a large result should be streamed")
    };
    leader.stop().await;
    let mut last = None;
    while let Some(chunk) = with_timeout(chunks.next()).await {
        last = chunk.err();
    }
    assert_eq!(last, Some(TruncatedBody::leader_lost()));
}

#[tokio::test]
async fn leadership_transfer_with_lost_response_is_not_retried() {
    let (leader, followers) = start_cluster(1).await;
    let follower = &followers[0];
    follower.drop_next_response.store(true, Ordering::Relaxed);
    let step_down = StepDownRequest {
        name: "nobody".to_owned(),
        wait: true,
    };
    let caller = Caller::internal(TEST_TIMEOUT);
    let result = with_timeout(follower.service.step_down(&caller, step_down)).await;
    assert!(
        matches!(&result, Err(error) if error.kind() == FailureKind::Unknown),
        "{result:?}"
    );
    assert_eq!(leader.count_received("step_down"), 1);
}

#[tokio::test]
async fn write_is_retried_on_new_leader_after_failover() {
    let (leader, followers) = start_cluster(2).await;
    followers[0].execute(CREATE_TABLE).await.unwrap();
    let writing = async {
        for _ in 0..50 {
            followers[0].execute(INSERT_ROW).await.unwrap();
        }
    };
    let ((), ()) = with_timeout(async { tokio::join!(writing, leader.stop()) }).await;
    assert_eq!(followers[1].query_integer(COUNT_ROWS).await, 50);
}

#[tokio::test]
async fn slow_reader_does_not_block_other_requests() {
    let (leader, followers) = start_cluster(1).await;
    let follower = &followers[0];
    follower.execute(CREATE_TABLE).await.unwrap();
    let ResponseBody::Stream(mut slow) = follower.query(LARGE_QUERY).await else {
        panic!("expected a streamed response");
    };
    let mut rows = with_timeout(slow.next()).await.unwrap().unwrap().to_vec();
    for _ in 0..20 {
        follower.execute(INSERT_ROW).await.unwrap();
        assert_eq!(
            leader.service.reads().queries.count(),
            1,
            "the query should stay open for the slow reader"
        );
    }
    while let Some(chunk) = with_timeout(slow.next()).await {
        rows.extend(chunk.unwrap());
    }
    let ResponseBody::Stream(mut local) = leader.query(LARGE_QUERY).await else {
        panic!("expected a streamed response");
    };
    let mut expected = Vec::new();
    while let Some(chunk) = with_timeout(local.next()).await {
        expected.extend(chunk.unwrap());
    }
    // Compare everything except the execution time at the end.
    assert!(rows.len().abs_diff(expected.len()) < 8 && rows[..rows.len() - 32] == expected[..rows.len() - 32]);
}

#[tokio::test]
async fn client_disconnect_cancels_read_on_leader() {
    let (leader, followers) = start_cluster(1).await;
    let body = followers[0].query(LARGE_QUERY).await;
    assert_eq!(leader.service.reads().queries.count(), 1);
    drop(body);
    wait_until(|| leader.service.reads().queries.count() == 0).await;
}

#[tokio::test]
async fn write_fails_without_leader() {
    let node = super::TestNode::start("n1").await;
    assert_eq!(node.execute(CREATE_TABLE).await, Err(FailureKind::NoLeader.into()));
}

/// Delays the first request until `release` is notified.
struct DelayingPeers {
    client: PeerClient,
    had_request: AtomicBool,
    release: tokio::sync::Notify,
}

impl Peers for DelayingPeers {
    fn forward<'a>(
        &'a self,
        leader: &'a Peer,
        forwarded: &'a mut ForwardedRequest,
        retries: u32,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Result<Payload, RouteError>, PeerError>> {
        Box::pin(async move {
            if !self.had_request.swap(true, Ordering::Relaxed) {
                self.release.notified().await;
            }
            Peers::forward(&self.client, leader, forwarded, retries, deadline).await
        })
    }

    fn describe<'a>(
        &'a self,
        address: &'a str,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<NodeDescription, PeerError>> {
        Peers::describe(&self.client, address, timeout)
    }

    fn fetch_activity<'a>(
        &'a self,
        address: &'a str,
        _: ActivityRequest,
        _: Duration,
    ) -> BoxFuture<'a, Result<NodeActivity, PeerError>> {
        Box::pin(std::future::ready(Err(PeerError::InvalidResponse(address.to_owned()))))
    }

    fn connections(&self) -> Vec<(String, usize)> {
        Peers::connections(&self.client)
    }
}

#[tokio::test]
async fn write_is_applied_after_thousands_of_other_writes_overtake_it() {
    let (leader, followers) = start_cluster(1).await;
    leader.execute(CREATE_TABLE).await.unwrap();
    let peers = Arc::new(DelayingPeers {
        client: followers[0].client.clone(),
        had_request: AtomicBool::new(false),
        release: tokio::sync::Notify::new(),
    });
    let caller = Caller::internal(TEST_TIMEOUT);
    let service = start_service(followers[0].node.clone(), peers.clone(), 77);
    let insert = || service.execute(&caller, make_sql_request(INSERT_ROW));
    let overtake = async {
        wait_until(|| peers.had_request.load(Ordering::Relaxed)).await;
        for _ in 0..42 {
            futures_util::future::try_join_all((0..100).map(|_| insert()))
                .await
                .unwrap();
        }
        peers.release.notify_one();
    };
    let (overtaken, ()) = with_timeout(async { tokio::join!(insert(), overtake) }).await;
    assert_eq!(overtaken.unwrap().response.error, None);
    assert_eq!(leader.query_integer(COUNT_ROWS).await, 4201);
}

#[tokio::test]
async fn activity_is_reported_only_to_cluster_members() {
    let leader = TestNode::start_leader("a").await;
    let request = ActivityRequest {
        wants_events: true,
        ..ActivityRequest::default()
    };
    let activity = leader
        .client
        .fetch_activity(leader.address(), request, TEST_TIMEOUT)
        .await;
    assert_eq!(activity.unwrap().events[0].summary, "a started");
    let unauthenticated = TcpTransport::new(TEST_TIMEOUT, Handle::current, NodeSecrets::default());
    let mut duplex = unauthenticated
        .dial(leader.address(), Channel::Admission)
        .await
        .unwrap();
    let frame = PeerRequest::encode_frame(1, PeerRequestKind::Activity(request));
    duplex.tx.send(frame).await.unwrap();
    let (_, response) = PeerResponse::decode_frame(duplex.rx.recv().await.unwrap()).unwrap();
    assert!(matches!(response, PeerResponseKind::Rejected(_)), "{response:?}");
}
