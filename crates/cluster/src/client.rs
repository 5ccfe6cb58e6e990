//! The RPC client for requests to other nodes.
//!
//! The client opens one multiplexed connection per peer on first use. For example, all writes that a follower forwards
//! share its connection to the leader, and their responses may arrive in any order.
//!
//! A connection to a leader stays open, because a new connection would delay a write by up to four round trips. Any other
//! connection closes when it is idle. Otherwise, requests for `/nodes` would eventually connect every pair of nodes.
//!
//! The timeouts of the requests that a node makes on its own behalf derive from [`PeerClient::request_timeout`].
//!
//! A request that may have been delivered is retried only if repeating it is harmless (invariant D9). Every request
//! that a node makes on its own behalf is harmless to repeat. Forwarded operations are sent once, and the `service`
//! crate decides whether to retry them.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use memory::{Exhausted, Reservation, Share};
use metrics::{Counter, Registry};
use net::{BoxFuture, Channel, DeliveryProgress, Dial, Duplex, FRAME_BYTES_MAX};
use parking_lot::Mutex;
use prost::Message;
use service::BodyStream;
use service::RouteError;
use service::activity::{ActivityRequest, NodeActivity};
use service::message::ForwardedRequest;
use service::peers::{NodeDescription, Payload, PeerError, Peers};
use service::{AccessControl, Permission, ResponseBody, TruncatedBody};
use store::member::Peer;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use tracing::debug;

use crate::error::Error;
use crate::message::{
    BootstrapAttempt, CancelRequest, DescribeRequest, Fragment, JoinRequest, NotifyRequest, PayloadKind, PeerRequest,
    PeerRequestKind, PeerResponse, PeerResponseKind, ReleaseRequest, ReleaseResponse, WINDOW_FRAGMENTS,
};
use crate::secret::SecretRecord;

/// Maximum number of leader redirects that a join follows.
const REDIRECTS_MAX: usize = 10;

/// How many times the timeout for the membership change of a join can double.
const JOIN_TIMEOUT_DOUBLINGS_MAX: u32 = 3;

/// How often a connection is checked for activity. An idle connection closes after one to two intervals.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// Sends requests to other nodes; cheap to clone.
#[derive(Clone, Debug)]
pub struct PeerClient(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    transport: Arc<dyn Dial>,
    connections: Mutex<HashMap<String, Arc<ConnectionSlot>>>,
    /// The most recently assigned request ID.
    last_id: AtomicU64,
    /// How many membership changes have timed out since this node last joined, up to [`JOIN_TIMEOUT_DOUBLINGS_MAX`].
    join_timeout_doublings: AtomicU32,
    metrics: ClientMetrics,
    /// Provides the credentials for requests that this node makes on its own behalf.
    access: Arc<AccessControl>,
}

#[derive(Debug)]
struct ClientMetrics {
    retries: Counter,
    timeouts: Counter,
    reconnects: Counter,
}

impl ClientMetrics {
    fn register(registry: &Registry) -> Self {
        Self {
            retries: registry.counter(
                "quorlite_peer_request_retries_total",
                "Total number of requests to other nodes that were sent again.",
            ),
            timeouts: registry.counter(
                "quorlite_peer_request_timeouts_total",
                "Total number of requests to other nodes that timed out.",
            ),
            reconnects: registry.counter(
                "quorlite_peer_reconnects_total",
                "Total number of requests to other nodes that needed a new connection, because the previous \
                 connection was closed or stale.",
            ),
        }
    }
}

/// The pooled connection to one peer, if there is one. The mutex is held while a connection is being established, so
/// that concurrent requests wait for that connection and share it.
type ConnectionSlot = tokio::sync::Mutex<Option<Arc<MultiplexedConnection>>>;

/// Whether a request reused a pooled connection. The peer may have closed a pooled connection without this node
/// noticing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ConnectionOrigin {
    Reused,
    New,
}

impl PeerClient {
    /// Creates a client that opens connections with `transport`.
    pub fn new(transport: impl Dial, registry: &Registry) -> Self {
        Self::with_access(transport, registry, Arc::new(AccessControl::disabled()))
    }

    /// Like [`Self::new`], but authenticates with the node credentials from `access`.
    pub fn with_access(transport: impl Dial, registry: &Registry, access: Arc<AccessControl>) -> Self {
        Self(Arc::new(Inner {
            transport: Arc::new(transport),
            connections: Mutex::default(),
            last_id: AtomicU64::new(0),
            join_timeout_doublings: AtomicU32::new(0),
            metrics: ClientMetrics::register(registry),
            access,
        }))
    }

    /// Returns the timeout for a small request on a new connection: one [`net::progress_timeout`] for the dial, and
    /// another for the response.
    ///
    /// Only a frozen peer uses up this time. A stopped peer rejects the connection, and the transport gives up on an
    /// unreachable peer much sooner. A shorter timeout would be unsafe, because a distant member would be mistaken for
    /// a dead member, or for the absence of a cluster.
    pub fn request_timeout(&self) -> Duration {
        2 * self.0.transport.progress_timeout()
    }

    /// Checks that this node can resolve the host in `address`.
    ///
    /// # Errors
    ///
    /// Returns a message for the operator who configured the address.
    pub async fn check_resolvable(&self, address: &str) -> Result<(), String> {
        let resolved = self.0.transport.check_resolvable(address).await;
        resolved.map_err(|error| format!("could not resolve {address}: {error}"))
    }

    /// Sends a join request to `address`, following redirects to the leader. Returns the leader's address.
    ///
    /// The leader first returns the cluster secret, which is passed to `store_secret`. The request is then repeated on
    /// an authenticated connection, and only this second request makes the node a member. `timeout` applies to
    /// the first request, and the second request gets at least twice as long.
    ///
    /// # Errors
    ///
    /// After [`Error::NoLeader`], [`Error::JoinPostponed`] or [`PeerError::Rejected`], the node has not joined. After
    /// [`PeerError::NoResponse`], the outcome is unknown. Errors from `store_secret` are passed through.
    pub async fn join(
        &self,
        address: &str,
        join: &JoinRequest,
        timeout: Duration,
        store_secret: impl Fn(&SecretRecord) -> Result<(), Error>,
    ) -> Result<String, Error> {
        let mut address = address.to_owned();
        for _ in 0..=REDIRECTS_MAX {
            let request = || PeerRequestKind::Join(join.clone());
            let response = match self
                .call_idempotent(&address, Channel::Admission, request(), timeout)
                .await?
            {
                PeerResponseKind::Admitted(secret) => {
                    store_secret(&secret)?;
                    self.request_membership(&address, request(), timeout).await?
                }
                response => response,
            };
            match response {
                PeerResponseKind::Done(_) => return Ok(address),
                PeerResponseKind::Redirect(leader) => address = leader.address,
                PeerResponseKind::NoLeader(_) => return Err(Error::NoLeader),
                PeerResponseKind::OutdatedLeader(_) => return Err(Error::OutdatedLeader(address)),
                PeerResponseKind::Postponed(_) => return Err(Error::JoinPostponed),
                other => return Err(unexpected_response_error(&address, other).into()),
            }
        }
        let message =
            format!("join request was redirected more than {REDIRECTS_MAX} times without reaching the leader");
        Err(PeerError::Rejected { address, message }.into())
    }

    /// Sends the second request of a join. Before the leader responds, it may have to probe and remove a member that
    /// this node replaces, and commit the new membership.
    ///
    /// The leader abandons the join when the request times out. The timeout therefore doubles each time that it
    /// expires, so that a slow leader does not start over forever.
    async fn request_membership(
        &self,
        address: &str,
        request: PeerRequestKind,
        timeout: Duration,
    ) -> Result<PeerResponseKind, PeerError> {
        let doublings = self.0.join_timeout_doublings.load(Ordering::Relaxed);
        let timeout = timeout * (2 << doublings);
        let result = self.call_idempotent(address, Channel::Service, request, timeout).await;
        let doublings = match &result {
            Ok(PeerResponseKind::Done(_)) => 0,
            Err(PeerError::NoResponse { cause, .. }) if cause.kind() == io::ErrorKind::TimedOut => {
                JOIN_TIMEOUT_DOUBLINGS_MAX.min(doublings + 1)
            }
            Ok(_) | Err(_) => doublings,
        };
        self.0.join_timeout_doublings.store(doublings, Ordering::Relaxed);
        result
    }

    /// Requests a description from the node at `address` without authenticating as a cluster member. The response is
    /// redacted: it contains only the node's identity, its process ID, its cluster ID, its standing in that cluster, and
    /// whether it knows a leader.
    pub async fn probe(&self, address: &str, timeout: Duration) -> Result<NodeDescription, PeerError> {
        self.describe_over_channel(Channel::Admission, address, timeout).await
    }

    async fn describe_over_channel(
        &self,
        channel: Channel,
        address: &str,
        timeout: Duration,
    ) -> Result<NodeDescription, PeerError> {
        match self
            .call_idempotent(address, channel, PeerRequestKind::Describe(DescribeRequest {}), timeout)
            .await?
        {
            PeerResponseKind::Description(description) => Ok(*description),
            other => Err(unexpected_response_error(address, other)),
        }
    }

    /// Announces to the node at `address` that this node is waiting to bootstrap a cluster.
    pub async fn notify(&self, address: &str, notify: NotifyRequest, timeout: Duration) -> Result<(), PeerError> {
        self.call_on_admission_channel(address, PeerRequestKind::Notify(notify), timeout)
            .await
    }

    /// Requests a reservation for `attempt` from `peer`.
    pub async fn reserve(&self, peer: &Peer, attempt: BootstrapAttempt, timeout: Duration) -> Result<(), PeerError> {
        let request = PeerRequestKind::Reserve(attempt);
        self.call_on_admission_channel(&peer.address, request, timeout).await
    }

    /// Sends a request on the admission channel, which is open to nodes that are not cluster members yet. A successful
    /// response has no content.
    async fn call_on_admission_channel(
        &self,
        address: &str,
        kind: PeerRequestKind,
        timeout: Duration,
    ) -> Result<(), PeerError> {
        match self.call_idempotent(address, Channel::Admission, kind, timeout).await? {
            PeerResponseKind::Done(_) => Ok(()),
            other => Err(unexpected_response_error(address, other)),
        }
    }

    /// Requests that the coordinator at `address` abandon an attempt.
    pub async fn release(
        &self,
        address: &str,
        release: ReleaseRequest,
        timeout: Duration,
    ) -> Result<ReleaseResponse, PeerError> {
        match self
            .call_idempotent(address, Channel::Admission, PeerRequestKind::Release(release), timeout)
            .await?
        {
            PeerResponseKind::Released(released) => Ok(released),
            other => Err(unexpected_response_error(address, other)),
        }
    }

    /// Sends a request that originates from this node, as opposed to a forwarded client operation. Such requests are
    /// idempotent, so the request is retried once if a reused connection turns out to be broken.
    async fn call_idempotent(
        &self,
        address: &str,
        channel: Channel,
        request: PeerRequestKind,
        timeout: Duration,
    ) -> Result<PeerResponseKind, PeerError> {
        let deadline = Instant::now() + timeout;
        let node = self.0.access.node_identity();
        let credentials = match request.required_permission() {
            Permission::Public => None,
            _ => node.credentials(),
        };
        let call = |request| {
            let id = self.next_id();
            let frame = PeerRequest::encode_frame_with_credentials(credentials.cloned(), id, request);
            self.call_once(address, channel, id, frame, deadline)
        };
        let (origin, first) = call(request.clone()).await;
        let result = match first {
            Err(PeerError::Unreachable { .. } | PeerError::NoResponse { .. })
                if origin == ConnectionOrigin::Reused && Instant::now() < deadline =>
            {
                self.0.metrics.retries.inc();
                call(request).await.1
            }
            first => first,
        };
        let (call, start) = result?;
        if matches!(&start.kind, PeerResponseKind::Description(description) if description.is_leader) {
            call.connection.keep_open();
        }
        Ok(start.kind)
    }

    fn next_id(&self) -> u64 {
        self.0.last_id.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Sends a request once and waits for the first response frame. Also returns whether the connection was reused.
    async fn call_once(
        &self,
        address: &str,
        channel: Channel,
        id: u64,
        frame: Bytes,
        deadline: Instant,
    ) -> (ConnectionOrigin, Result<(PendingCall, ResponseStart), PeerError>) {
        let unreachable = |cause| PeerError::Unreachable {
            address: address.to_owned(),
            cause,
        };
        let no_response = |cause| PeerError::NoResponse {
            address: address.to_owned(),
            cause,
        };
        if frame.len() > FRAME_BYTES_MAX {
            let message = format!(
                "request of {} bytes exceeds the limit of {FRAME_BYTES_MAX} bytes",
                frame.len()
            );
            let address = address.to_owned();
            return (ConnectionOrigin::New, Err(PeerError::Rejected { address, message }));
        }
        let timeouts = &self.0.metrics.timeouts;
        let (origin, connection) = match timeout_at(deadline, self.connect(address, channel)).await {
            Ok(Ok(connected)) => connected,
            Ok(Err(cause)) => return (ConnectionOrigin::New, Err(unreachable(cause))),
            Err(_) => {
                timeouts.inc();
                return (
                    ConnectionOrigin::New,
                    Err(unreachable(timeout_error("timed out connecting"))),
                );
            }
        };
        let mut call = connection.register_request(id);
        // Until the frame is queued, a failure means that the request was not sent. After that, a failure leaves the
        // outcome unknown, because the peer may have executed the request (invariant D9).
        match timeout_at(deadline, call.send(frame)).await {
            Ok(true) => {}
            Ok(false) => return (origin, Err(unreachable(connection_broken_error()))),
            Err(_) => {
                timeouts.inc();
                call.abandon_after_timeout();
                return (origin, Err(unreachable(timeout_error("timed out sending request"))));
            }
        }
        match timeout_at(deadline, call.wait_for_response()).await {
            Ok(Some(start)) => (origin, Ok((call, start))),
            Ok(None) => (origin, Err(no_response(connection_broken_error()))),
            Err(_) => {
                timeouts.inc();
                call.abandon_after_timeout();
                (
                    origin,
                    Err(no_response(timeout_error("timed out waiting for response"))),
                )
            }
        }
    }

    /// Returns the open connection to `address`, or dials a new one. Connections on [`Channel::Admission`] are never
    /// pooled, because the peer accepts only a few unauthenticated connections at a time.
    async fn connect(
        &self,
        address: &str,
        channel: Channel,
    ) -> io::Result<(ConnectionOrigin, Arc<MultiplexedConnection>)> {
        if channel == Channel::Admission {
            let duplex = self.0.transport.dial(address, channel).await?;
            return Ok((ConnectionOrigin::New, MultiplexedConnection::new(duplex)));
        }
        let connection = Arc::clone(self.0.connections.lock().entry(address.to_owned()).or_default());
        let slot = Arc::downgrade(&connection);
        let mut connection = connection.lock_owned().await;
        if let Some(open) = connection.as_ref().filter(|open| open.is_open()) {
            return Ok((ConnectionOrigin::Reused, Arc::clone(open)));
        }
        if connection.is_some() {
            self.0.metrics.reconnects.inc();
        }
        // The dial continues if this request is dropped. Otherwise requests with a short timeout, such as a load
        // balancer's health checks, would never get a connection to a distant peer.
        let dialing = tokio::time::timeout(self.request_timeout(), self.0.transport.dial(address, channel));
        let pooling = tokio::spawn(async move {
            let duplex = dialing.await.map_err(|_| timeout_error("timed out connecting"))??;
            let new = MultiplexedConnection::new(duplex);
            *connection = Some(Arc::clone(&new));
            tokio::spawn(close_when_idle(slot, Arc::downgrade(&new)));
            // Keep the lock until the caller resumes, so that its request is sent before those that arrived later.
            io::Result::Ok((connection, new))
        });
        let (_lock, new) = pooling.await??;
        Ok((ConnectionOrigin::New, new))
    }

    async fn send_forwarded(
        &self,
        leader: &Peer,
        forwarded: &mut ForwardedRequest,
        retries: u32,
        deadline: Instant,
    ) -> Result<Result<Payload, RouteError>, PeerError> {
        if retries > 0 {
            self.0.metrics.retries.inc();
        }
        let id = self.next_id();
        let frame = encode_forwarded_request(id, forwarded);
        let (call, start) = self
            .call_once(&leader.address, Channel::Service, id, frame, deadline)
            .await
            .1?;
        if forwarded.is_for_leader() {
            call.connection.keep_open();
        }
        match start.kind {
            PeerResponseKind::Head(head) => {
                let first = head.fragment.unwrap_or_default();
                let message = |bytes| Payload::Message {
                    bytes,
                    substitute: None,
                };
                let body = |body| Payload::Body {
                    body,
                    index: head.index,
                };
                let payload = match PayloadKind::try_from(head.payload_kind) {
                    Ok(PayloadKind::Body) if head.is_complete => body(ResponseBody::Complete(first.bytes)),
                    Ok(PayloadKind::Body) => body(ResponseBody::Stream(call.into_chunks(first, start.rest))),
                    Ok(PayloadKind::Message) if head.is_complete => message(first.bytes),
                    Ok(PayloadKind::Message) => {
                        let fragments = ChunkReassembler::new(call, first, start.rest);
                        message(receive_message(fragments, head.substitute, &leader.address, deadline).await?)
                    }
                    Err(_) => return Err(PeerError::InvalidResponse(leader.address.clone())),
                };
                Ok(Ok(payload))
            }
            PeerResponseKind::Failed(error) => Ok(Err(RouteError::Failed(error))),
            PeerResponseKind::NotLeader(hint) => {
                let hint = (!hint.address.is_empty()).then(|| Peer::from(&hint));
                Ok(Err(RouteError::NotLeader(hint)))
            }
            other => Err(unexpected_response_error(&leader.address, other)),
        }
    }
}

impl Peers for PeerClient {
    fn forward<'a>(
        &'a self,
        leader: &'a Peer,
        forwarded: &'a mut ForwardedRequest,
        retries: u32,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Result<Payload, RouteError>, PeerError>> {
        Box::pin(self.send_forwarded(leader, forwarded, retries, deadline))
    }

    fn describe<'a>(
        &'a self,
        address: &'a str,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<NodeDescription, PeerError>> {
        Box::pin(self.describe_over_channel(Channel::Service, address, timeout))
    }

    fn fetch_activity<'a>(
        &'a self,
        address: &'a str,
        request: ActivityRequest,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<NodeActivity, PeerError>> {
        Box::pin(async move {
            let request = PeerRequestKind::Activity(request);
            match self
                .call_idempotent(address, Channel::Service, request, timeout)
                .await?
            {
                PeerResponseKind::Activity(activity) => Ok(*activity),
                other => Err(unexpected_response_error(address, other)),
            }
        })
    }

    fn last_delivery_at(&self, address: &str) -> Option<Instant> {
        let slot = Arc::clone(self.0.connections.lock().get(address)?);
        let connection = slot.try_lock().ok()?;
        connection.as_ref()?.delivery.last_at()
    }

    fn connections(&self) -> Vec<(String, usize)> {
        let open = |connection: &ConnectionSlot| {
            // `try_lock` fails while a connection is being established, so such a connection is not listed.
            let connection = connection.try_lock().ok()?.clone()?;
            connection.is_open().then(|| connection.pending_count())
        };
        let connections = self.0.connections.lock();
        let open = connections
            .iter()
            .filter_map(|(address, connection)| Some((address.clone(), open(connection)?)));
        open.collect()
    }
}

/// Removes `connection` from `slot` once it has been idle for [`IDLE_CHECK_INTERVAL`], which closes it. Returns early if
/// the connection is dropped, or must stay open.
async fn close_when_idle(slot: Weak<ConnectionSlot>, connection: Weak<MultiplexedConnection>) {
    let mut frames_received = 0;
    loop {
        tokio::time::sleep(IDLE_CHECK_INTERVAL).await;
        let Some(slot) = slot.upgrade() else { return };
        // While the slot is locked, no request can start to use the connection.
        let mut slot = slot.lock().await;
        let is_same = |pooled: &&Arc<MultiplexedConnection>| Arc::as_ptr(pooled) == connection.as_ptr();
        let Some(pooled) = slot.as_ref().filter(is_same) else {
            return;
        };
        if pooled.stays_open.load(Ordering::Relaxed) {
            return;
        }
        let before = std::mem::replace(
            &mut frames_received,
            pooled.pending.frames_received.load(Ordering::Relaxed),
        );
        // Each request that is in progress has its own reference.
        if before == frames_received && Arc::strong_count(pooled) == 1 {
            *slot = None;
            return;
        }
    }
}

/// Encodes a forwarded operation as a frame. To avoid cloning the operation, it is moved out of `forwarded` for
/// encoding and then moved back.
fn encode_forwarded_request(id: u64, forwarded: &mut ForwardedRequest) -> Bytes {
    let mut request = PeerRequest {
        kind: Some(PeerRequestKind::Forward(std::mem::take(forwarded))),
        id,
        credentials: None,
    };
    let frame = request.encode_to_vec().into();
    if let Some(PeerRequestKind::Forward(taken)) = request.kind.take() {
        *forwarded = taken;
    }
    frame
}

/// Receives a response that consists of one protobuf message in a single chunk, such as a write's reply.
/// Returns `substitute` instead if this node has too little memory for the message.
async fn receive_message(
    mut fragments: ChunkReassembler,
    substitute: Option<Bytes>,
    address: &str,
    deadline: Instant,
) -> Result<Bytes, PeerError> {
    let no_response = |cause| PeerError::NoResponse {
        address: address.to_owned(),
        cause,
    };
    match (timeout_at(deadline, fragments.next_chunk()).await, substitute) {
        (Ok(Ok(Some(bytes))), _) | (Ok(Err(ReceiveError::OutOfMemory(_))), Some(bytes)) => Ok(bytes),
        (Ok(Ok(None)), _) => Err(no_response(connection_broken_error())),
        (Ok(Err(error)), _) => Err(no_response(io::Error::other(TruncatedBody(error.to_string())))),
        (Err(_), _) => Err(no_response(timeout_error("timed out waiting for response"))),
    }
}

/// Converts a response that the caller did not expect into an error.
fn unexpected_response_error(address: &str, response: PeerResponseKind) -> PeerError {
    match response {
        PeerResponseKind::Rejected(rejection) => PeerError::Rejected {
            address: address.to_owned(),
            message: rejection.message,
        },
        PeerResponseKind::NoLeader(_) => PeerError::Rejected {
            address: address.to_owned(),
            message: "leader not found".to_owned(),
        },
        PeerResponseKind::Redirect(_)
        | PeerResponseKind::Description(_)
        | PeerResponseKind::Activity(_)
        | PeerResponseKind::Done(_)
        | PeerResponseKind::OutdatedLeader(_)
        | PeerResponseKind::Postponed(_)
        | PeerResponseKind::Released(_)
        | PeerResponseKind::Head(_)
        | PeerResponseKind::Fragment(_)
        | PeerResponseKind::End(_)
        | PeerResponseKind::Aborted(_)
        | PeerResponseKind::Failed(_)
        | PeerResponseKind::NotLeader(_)
        | PeerResponseKind::Admitted(_) => PeerError::InvalidResponse(address.to_owned()),
    }
}

fn connection_broken_error() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "connection broken")
}

fn timeout_error(text: &str) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, text)
}

/// A connection to a peer that carries many concurrent requests without head-of-line blocking.
///
/// ```text
///  request 7      ─┐                                                  ┌─► caller of 7
///  request 8      ─┼─► queued frames, one write ─► peer ─► fragments ─┤
///  WindowUpdate 7 ─┘                                                  └─► caller of 8
/// ```
///
/// Invariants:
/// * Responses are matched to requests by ID, and an ID is never reused.
/// * All pending requests are woken when the connection closes.
/// * Dispatching a response never blocks. A slow reader stalls only its own response, through flow control.
/// * If a streamed response starts after its request was dropped, the response is canceled even if a cancellation was
///   already sent. Otherwise the peer would wait forever for a window update.
/// * If a request times out and no frame arrived while it waited, the connection may be dead. It is then marked as
///   stale and accepts no new requests.
#[derive(Debug)]
pub struct MultiplexedConnection {
    tx: mpsc::Sender<Bytes>,
    pending: Arc<PendingRequests>,
    delivery: DeliveryProgress,
    is_stale: AtomicBool,
    /// Whether the peer has been the leader, so that the connection is not closed when it is idle.
    stays_open: AtomicBool,
}

/// The requests that are waiting for a response, by ID.
#[derive(Debug)]
struct PendingRequests {
    /// `None` once the connection has closed.
    requests: Mutex<Option<HashMap<u64, Waiter>>>,
    frames_received: AtomicU64,
}

#[derive(Debug)]
enum Waiter {
    /// The request is waiting for the first frame of its response.
    FirstFrame(oneshot::Sender<ResponseStart>),
    /// The first frame ([`crate::message::ResponseHead`]) has arrived, and more fragments follow.
    Fragments(mpsc::Sender<LaterFrame>),
}

/// A frame that follows the first frame of a response, or the reason why this node could not keep the frame.
type LaterFrame = Result<PeerResponseKind, Exhausted>;

/// The first frame of a response, and a receiver for any remaining frames.
#[derive(Debug)]
pub struct ResponseStart {
    /// The content of the first frame.
    pub kind: PeerResponseKind,
    /// The receiver for the remaining frames, if there are any.
    pub rest: Option<mpsc::Receiver<LaterFrame>>,
}

/// An in-flight request. Dropping this value before the response is complete sends a cancellation to the peer, although
/// the peer may already have executed the request.
#[derive(Debug)]
pub struct PendingCall {
    connection: Arc<MultiplexedConnection>,
    id: u64,
    frames_received: u64,
    delivered_at: Option<Instant>,
    response: oneshot::Receiver<ResponseStart>,
}

impl MultiplexedConnection {
    /// Creates a multiplexed connection over the frame channels in `duplex`, and spawns the task that dispatches
    /// incoming responses to their requests.
    pub fn new(duplex: Duplex) -> Arc<Self> {
        let pending = Arc::new(PendingRequests {
            requests: Mutex::new(Some(HashMap::new())),
            frames_received: AtomicU64::new(0),
        });
        tokio::spawn(dispatch_responses(
            duplex.rx,
            Arc::clone(&pending),
            duplex.tx.downgrade(),
        ));
        Arc::new(Self {
            tx: duplex.tx,
            pending,
            delivery: duplex.delivery,
            is_stale: AtomicBool::new(false),
            stays_open: AtomicBool::new(false),
        })
    }

    fn keep_open(&self) {
        self.stays_open.store(true, Ordering::Relaxed);
    }

    /// Returns whether the connection accepts new requests. The peer may already have closed it without this node
    /// noticing.
    pub fn is_open(&self) -> bool {
        !self.is_stale.load(Ordering::Relaxed) && !self.tx.is_closed() && self.pending.requests.lock().is_some()
    }

    /// Returns the number of requests whose response is not complete yet.
    pub fn pending_count(&self) -> usize {
        self.pending.requests.lock().as_ref().map_or(0, HashMap::len)
    }

    /// Registers request `id`, so that its response can be received.
    pub fn register_request(self: &Arc<Self>, id: u64) -> PendingCall {
        let (tx, response) = oneshot::channel();
        if let Some(pending) = &mut *self.pending.requests.lock() {
            pending.insert(id, Waiter::FirstFrame(tx));
        }
        PendingCall {
            connection: Arc::clone(self),
            id,
            frames_received: self.pending.frames_received.load(Ordering::Relaxed),
            delivered_at: self.delivery.last_at(),
            response,
        }
    }
}

impl PendingCall {
    /// Queues the request frame. Returns false if the connection is closed, in which case the frame was not sent. The
    /// frame is also not sent if this future is dropped before it completes.
    pub async fn send(&self, frame: Bytes) -> bool {
        self.connection.tx.send(frame).await.is_ok()
    }

    /// Waits for the first response frame. Returns `None` if the connection closes.
    pub async fn wait_for_response(&mut self) -> Option<ResponseStart> {
        (&mut self.response).await.ok()
    }

    /// Abandons a request that timed out. If nothing at all was delivered while the request waited, the
    /// connection may be dead, so it is marked as stale and accepts no new requests.
    pub fn abandon_after_timeout(self) {
        let frames_received = self.connection.pending.frames_received.load(Ordering::Relaxed);
        if (frames_received, self.connection.delivery.last_at()) == (self.frames_received, self.delivered_at) {
            self.connection.is_stale.store(true, Ordering::Relaxed);
        }
    }

    /// Returns the response as a stream of chunks, starting with the fragment `first`. As the caller consumes the
    /// stream, flow control window updates are sent to the peer.
    pub fn into_chunks(self, first: Fragment, rest: Option<mpsc::Receiver<LaterFrame>>) -> BodyStream {
        let fragments = ChunkReassembler::new(self, first, rest);
        Box::pin(stream::unfold(Some(fragments), async |fragments| {
            let mut fragments = fragments?;
            match fragments.next_chunk().await {
                Ok(chunk) => Some((Ok(chunk?), Some(fragments))),
                Err(error) => Some((Err(TruncatedBody(error.to_string())), None)),
            }
        }))
    }
}

impl Drop for PendingCall {
    fn drop(&mut self) {
        let waiter = self
            .connection
            .pending
            .requests
            .lock()
            .as_mut()
            .and_then(|pending| pending.remove(&self.id));
        if waiter.is_some() {
            send_cancellation(&self.connection.tx, self.id);
        }
    }
}

/// Sends a cancellation for request `id` without blocking.
fn send_cancellation(tx: &mpsc::Sender<Bytes>, id: u64) {
    let cancel = PeerRequest::encode_frame(id, PeerRequestKind::Cancel(CancelRequest {}));
    if let Err(mpsc::error::TrySendError::Full(cancel)) = tx.try_send(cancel)
        && let Ok(runtime) = Handle::try_current()
    {
        let tx = tx.clone();
        // The queue is full, so send the cancellation from a background task. A send error can be ignored: it means
        // that the connection has closed, in which case the peer drops the request anyway.
        runtime.spawn(async move { tx.send(cancel).await.ok() });
    }
}

/// Reassembles the fragments of a streamed response into chunks.
struct ChunkReassembler {
    call: PendingCall,
    next: Option<Fragment>,
    rest: Option<mpsc::Receiver<LaterFrame>>,
    /// Fragments consumed since the last window update.
    consumed: u32,
}

/// Why a streamed response could not be received completely.
#[derive(Debug, thiserror::Error)]
enum ReceiveError {
    #[error(transparent)]
    OutOfMemory(#[from] Exhausted),
    #[error("{0}")]
    Truncated(String),
}

impl ChunkReassembler {
    fn new(call: PendingCall, first: Fragment, rest: Option<mpsc::Receiver<LaterFrame>>) -> Self {
        Self {
            call,
            next: Some(first),
            rest,
            consumed: 0,
        }
    }

    /// Returns the next chunk, or `None` at the end of the response.
    async fn next_chunk(&mut self) -> Result<Option<Bytes>, ReceiveError> {
        let Some(fragment) = self.next_fragment().await? else {
            return Ok(None);
        };
        if !fragment.continues {
            return Ok(Some(fragment.bytes));
        }
        let mut chunk = fragment.bytes.to_vec();
        let mut memory = Reservation::new(Share::Results);
        loop {
            let Some(fragment) = self.next_fragment().await? else {
                return Err(ReceiveError::Truncated(
                    "incomplete response from leader: the last chunk of data is truncated".to_owned(),
                ));
            };
            memory.try_resize(chunk.len() + fragment.bytes.len())?;
            chunk.extend_from_slice(&fragment.bytes);
            if !fragment.continues {
                return Ok(Some(memory.into_bytes(chunk)));
            }
        }
    }

    async fn next_fragment(&mut self) -> Result<Option<Fragment>, ReceiveError> {
        if let Some(first) = self.next.take() {
            return Ok(Some(first));
        }
        let Some(rest) = &mut self.rest else { return Ok(None) };
        match rest.recv().await.transpose()? {
            Some(PeerResponseKind::Fragment(fragment)) => {
                self.consumed += 1;
                // Update the window when it is half used, so that the peer can keep sending while the update is in
                // flight.
                if self.consumed >= WINDOW_FRAGMENTS / 2 {
                    let update = PeerRequest::encode_frame(
                        self.call.id,
                        PeerRequestKind::WindowUpdate(std::mem::take(&mut self.consumed)),
                    );
                    // Ignore a send error. If the connection has closed, the next attempt to receive a fragment reports
                    // the failure.
                    self.call.connection.tx.send(update).await.ok();
                }
                Ok(Some(fragment))
            }
            Some(PeerResponseKind::End(_)) => Ok(None),
            Some(PeerResponseKind::Aborted(text)) => Err(ReceiveError::Truncated(text)),
            Some(_) => Err(ReceiveError::Truncated(
                "unexpected response type from leader".to_owned(),
            )),
            None => Err(ReceiveError::Truncated(TruncatedBody::leader_lost().0)),
        }
    }
}

/// The result of dispatching a response frame.
enum DispatchResult {
    /// The frame was delivered, or was discarded because it is no longer needed.
    Done,
    /// A streamed response started for a request that was dropped, or does not fit in memory. The caller must cancel
    /// the stream.
    OrphanedStream,
    /// The peer violated flow control.
    WindowExceeded,
}

impl PendingRequests {
    /// Delivers a frame to the request that is waiting for it.
    fn dispatch(&self, id: u64, mut response: PeerResponseKind) -> DispatchResult {
        self.frames_received.fetch_add(1, Ordering::Relaxed);
        let mut requests = self.requests.lock();
        let Some(pending) = &mut *requests else {
            return DispatchResult::Done;
        };
        let has_more = matches!(&response, PeerResponseKind::Head(head) if !head.is_complete);
        match pending.remove(&id) {
            // The request has already been dropped.
            None if has_more => DispatchResult::OrphanedStream,
            None => DispatchResult::Done,
            Some(Waiter::FirstFrame(waiter)) => {
                let rest = has_more.then(|| {
                    // Capacity for a full window of fragments plus the final frame.
                    let (tx, rx) = mpsc::channel(WINDOW_FRAGMENTS as usize + 1);
                    pending.insert(id, Waiter::Fragments(tx));
                    rx
                });
                drop(requests);
                waiter.send(ResponseStart { kind: response, rest }).ok();
                DispatchResult::Done
            }
            Some(Waiter::Fragments(fragments)) => {
                // Flow control limits each response, but not the number of responses that clients are slow to read.
                if let PeerResponseKind::Fragment(fragment) = &mut response {
                    match Share::Results.reserve(fragment.bytes.len()) {
                        Ok(memory) => fragment.bytes = memory.attach_to(std::mem::take(&mut fragment.bytes)),
                        Err(denial) => {
                            fragments.try_send(Err(denial)).ok();
                            return DispatchResult::OrphanedStream;
                        }
                    }
                }
                let is_last = !matches!(response, PeerResponseKind::Fragment(_));
                let result = match fragments.try_send(Ok(response)) {
                    Err(mpsc::error::TrySendError::Full(_)) => DispatchResult::WindowExceeded,
                    Ok(()) | Err(mpsc::error::TrySendError::Closed(_)) => DispatchResult::Done,
                };
                if !is_last {
                    pending.insert(id, Waiter::Fragments(fragments));
                }
                result
            }
        }
    }
}

/// Dispatches responses to their requests until the connection closes or the peer violates the protocol.
async fn dispatch_responses(
    mut frames: mpsc::Receiver<Bytes>,
    pending: Arc<PendingRequests>,
    tx: mpsc::WeakSender<Bytes>,
) {
    while let Some(frame) = frames.recv().await {
        let Ok((id, response)) = PeerResponse::decode_frame(frame) else {
            break;
        };
        match pending.dispatch(id, response) {
            DispatchResult::Done => {}
            DispatchResult::OrphanedStream => {
                if let Some(tx) = tx.upgrade() {
                    send_cancellation(&tx, id);
                }
            }
            DispatchResult::WindowExceeded => {
                debug!(
                    id,
                    "closing connection because the peer exceeded the flow control window"
                );
                break;
            }
        }
    }
    *pending.requests.lock() = None;
}
