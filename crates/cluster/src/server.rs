//! The RPC server for requests from other nodes.
//!
//! ```text
//!  duplex ──request───► describe │ join (admission) │ notify, reserve, release (bootstrap) │ forward, activity
//!         ◄──response──
//! ```
//!
//! All requests on a connection run concurrently. Each streamed response has its own flow control window, so a client
//! that reads a large backup slowly does not delay the writes that are forwarded on the same connection. Only the
//! client closes an idle connection, because only the client knows that no request is on its way. The transport detects
//! dead peers, and limits the lifetime of unauthenticated connections.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use memory::{Exhausted, Reservation, Share};
use metrics::{Counter, Registry};
use net::{BoxFuture, Channel, Duplex};
use parking_lot::Mutex;
use prost::Message;
use service::RouteError;
use service::message::{ForwardedRequest, OperationMessage};
use service::peers::{NodeDescription, Payload, PeerRecord};
use service::{AccessDenied, Credentials, Error, FailureKind, Permission, ResponseBody, Service, VERSION};
use store::Node;
use store::member::AddMemberOutcome;
use tokio::sync::{Notify, Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::{debug, warn};

use crate::bootstrap::Bootstrap;
use crate::client::PeerClient;
use crate::join::{self, JoinOutcome};
use crate::join_policy::JoinPolicy;
use crate::membership::standing;
use crate::message::{
    Done, FRAGMENT_BYTES_MAX, Fragment, PayloadKind, PeerRequest, PeerRequestKind, PeerResponse, PeerResponseKind,
    ResponseHead, WINDOW_FRAGMENTS,
};
use crate::secret::SecretRecord;

/// Maximum number of concurrent requests per connection. Excess requests are rejected instead of applying backpressure,
/// because the server must keep reading frames to receive window updates.
const REQUESTS_PER_CONNECTION_MAX: usize = 16 * 1024;

/// Maximum number of concurrent requests on an admission connection, whose peer may be anyone. A node opens a new
/// connection for each such request.
const ADMISSION_REQUESTS_MAX: usize = 1;

/// A forwarded request up to this size does not count toward [`Share::Requests`]. It may be a COMMIT or a ROLLBACK,
/// which frees more memory than it uses.
const UNCOUNTED_REQUEST_BYTES: usize = 4 * 1024;

/// The error message for a node that does not have permission to join.
const UNAUTHORIZED_MESSAGE: &str = "unauthorized: this node does not have permission to join; set -join-as to a user that has the join permission \
     and whose password is in this node's -auth file";

/// Minimum interval between warnings about unauthorized nodes. A request without credentials is rejected without a
/// delay, so anyone could otherwise fill the disk with log lines.
const WARNING_INTERVAL: Duration = Duration::from_secs(1);

/// Handles the requests of other nodes; cheap to clone.
#[derive(Clone)]
pub struct PeerServer {
    node: Node,
    service: Service,
    bootstrap: Arc<Bootstrap>,
    client: PeerClient,
    is_open: watch::Receiver<bool>,
    join_policy: JoinPolicy,
    metrics: Arc<ServerMetrics>,
    last_warning: Arc<Mutex<Option<Instant>>>,
}

/// Counts the requests of other nodes by type, and the outcomes of their joins.
struct ServerMetrics {
    executes: Counter,
    queries: Counter,
    mixed_requests: Counter,
    backups: Counter,
    /// A load consists of several requests, and only the final one is counted.
    loads: Counter,
    removals: Counter,
    step_downs: Counter,
    describes: Counter,
    notifications: Counter,
    /// A join consists of an unauthenticated request and an authenticated request, and only the first is counted.
    joins: Counter,
    members_added: Counter,
    members_unchanged: Counter,
    members_replaced: Counter,
    joins_rejected: Counter,
}

impl ServerMetrics {
    fn register(registry: &Registry) -> Self {
        let requests = registry.counter_family(
            "quorlite_peer_requests_received_total",
            "Total number of requests received from other nodes, for the main request types other than Raft messages.",
        );
        let joins = registry.counter_family(
            "quorlite_joins_total",
            "Total number of joins that this node handled as the leader, by whether the joining node was added, was \
             already a member (unchanged), replaced a member with the same name or address, or was rejected.",
        );
        let request_type = |name| requests.with_labels(&[("type", name)]);
        Self {
            executes: request_type("execute"),
            queries: request_type("query"),
            mixed_requests: request_type("request"),
            backups: request_type("backup"),
            loads: request_type("load"),
            removals: request_type("remove"),
            step_downs: request_type("step_down"),
            describes: request_type("describe"),
            notifications: request_type("notify"),
            joins: request_type("join"),
            members_added: joins.with_labels(&[("outcome", "added")]),
            members_unchanged: joins.with_labels(&[("outcome", "unchanged")]),
            members_replaced: joins.with_labels(&[("outcome", "replaced")]),
            joins_rejected: joins.with_labels(&[("outcome", "rejected")]),
        }
    }

    fn count_join(&self, outcome: &JoinOutcome) {
        match outcome {
            JoinOutcome::Joined(AddMemberOutcome::Added) => self.members_added.inc(),
            JoinOutcome::Joined(AddMemberOutcome::Unchanged) => self.members_unchanged.inc(),
            JoinOutcome::Joined(AddMemberOutcome::Replaced) => self.members_replaced.inc(),
            JoinOutcome::Rejected(_) => self.joins_rejected.inc(),
            _ => return,
        };
    }

    fn count_operation(&self, operation: &OperationMessage) {
        match operation {
            OperationMessage::Execute(_) => self.executes.inc(),
            OperationMessage::Query(_) => self.queries.inc(),
            OperationMessage::Request(_) => self.mixed_requests.inc(),
            OperationMessage::Backup(_) => self.backups.inc(),
            OperationMessage::Load(_) => self.loads.inc(),
            OperationMessage::Remove(_) => self.removals.inc(),
            OperationMessage::StepDown(_) => self.step_downs.inc(),
            _ => return,
        };
    }
}

/// The server side of a connection.
struct Connection {
    /// True if the connection uses the admission channel, which is open to nodes that are not cluster members yet.
    is_unauthenticated: bool,
    tx: mpsc::Sender<Bytes>,
    /// The flow control and cancellation state of each response that may be streamed, keyed by request ID.
    streams: Mutex<HashMap<u64, Arc<StreamControl>>>,
}

/// Flow control and cancellation state of one response. The requesting node changes it with window updates and
/// cancellations.
struct StreamControl {
    /// One permit for each fragment that may be sent.
    window: Semaphore,
    canceled: Notify,
}

impl PeerServer {
    /// Creates a server for `node` that executes forwarded operations with `service`.
    pub fn new(node: Node, service: Service, bootstrap: Arc<Bootstrap>, client: PeerClient) -> Self {
        Self {
            metrics: Arc::new(ServerMetrics::register(node.metrics())),
            node,
            service,
            bootstrap,
            client,
            is_open: watch::channel(true).1,
            join_policy: JoinPolicy::Open,
            last_warning: Arc::default(),
        }
    }

    /// Makes a node that belongs to a cluster delay the requests on [`Channel::Admission`] until `is_open` is true. Probes
    /// are not delayed, because other nodes need them for [`crate::split::check_at_startup`].
    pub fn with_open_signal(self, is_open: watch::Receiver<bool>) -> Self {
        Self { is_open, ..self }
    }

    /// Restricts the new members that this node admits, or forms a cluster with.
    pub fn with_join_policy(self, join_policy: JoinPolicy) -> Self {
        Self { join_policy, ..self }
    }

    /// Serves one connection on [`Channel::Service`] or [`Channel::Admission`] until it closes. Requests
    /// that are still running are then dropped.
    pub fn serve(&self, channel: Channel, duplex: Duplex, from: SocketAddr) -> BoxFuture<'_, ()> {
        // Boxing compiles the server once, in this crate. An unboxed future is compiled in every crate that awaits it.
        Box::pin(self.serve_connection(channel, duplex, from))
    }

    async fn serve_connection(&self, channel: Channel, duplex: Duplex, from: SocketAddr) {
        let Duplex { tx, mut rx, .. } = duplex;
        let connection = Connection {
            is_unauthenticated: channel == Channel::Admission,
            tx,
            streams: Mutex::default(),
        };
        let requests_max = if connection.is_unauthenticated {
            ADMISSION_REQUESTS_MAX
        } else {
            REQUESTS_PER_CONNECTION_MAX
        };
        let mut running = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(()) = running.next() => {}
                frame = rx.recv() => {
                    let Some(frame) = frame else { return };
                    let Ok(request) = PeerRequest::decode(frame) else {
                        debug!(%from, "malformed request");
                        connection.send(0, PeerResponseKind::rejected("malformed request")).await;
                        return;
                    };
                    match request.kind {
                        Some(PeerRequestKind::WindowUpdate(frames)) => connection.extend_window(request.id, frames),
                        Some(PeerRequestKind::Cancel(_)) => connection.cancel(request.id),
                        _ if running.len() >= requests_max => {
                            let busy = Error::new(FailureKind::Busy, "too many concurrent requests from one node to another; retry later");
                            connection.send(request.id, PeerResponseKind::Failed(busy)).await;
                        }
                        kind => {
                            running.push(self.handle_request(&connection, request.id, kind, request.credentials, from));
                        }
                    }
                }
            }
        }
    }

    async fn handle_request(
        &self,
        connection: &Connection,
        id: u64,
        kind: Option<PeerRequestKind>,
        credentials: Option<Credentials>,
        from: SocketAddr,
    ) {
        match kind {
            Some(PeerRequestKind::Forward(_)) if connection.is_unauthenticated => {
                connection
                    .send(
                        id,
                        PeerResponseKind::rejected("only cluster members may forward requests"),
                    )
                    .await;
            }
            Some(PeerRequestKind::Activity(_)) if connection.is_unauthenticated => {
                let rejection = PeerResponseKind::rejected("only cluster members may request statistics and events");
                connection.send(id, rejection).await;
            }
            Some(PeerRequestKind::Forward(forwarded)) => self.handle_forwarded(connection, id, forwarded).await,
            kind => {
                // Box this future. Otherwise its state would be part of the future of `handle_request`, and would
                // increase the memory used by every forwarded operation.
                let is_unauthenticated = connection.is_unauthenticated;
                let response = Box::pin(self.authorize_and_handle(kind, credentials, from, is_unauthenticated)).await;
                connection.send(id, response).await;
            }
        }
    }

    /// Authorizes and handles a request, and writes joins to the audit log. `is_unauthenticated` is true unless the
    /// peer has proven that it belongs to the cluster.
    async fn authorize_and_handle(
        &self,
        kind: Option<PeerRequestKind>,
        credentials: Option<Credentials>,
        from: SocketAddr,
        is_unauthenticated: bool,
    ) -> PeerResponseKind {
        let access = self.service.access();
        let permission = kind
            .as_ref()
            .map_or(Permission::Public, PeerRequestKind::required_permission);
        // Only strangers are throttled. A member must not be locked out by others who share its address.
        let throttled_address = is_unauthenticated.then_some(from);
        let identity = match access.authorize(credentials, permission, throttled_address).await {
            Ok(identity) => identity,
            Err(denied @ AccessDenied::Throttled) => return PeerResponseKind::rejected(denied.to_string()),
            Err(_) => {
                self.warn_unauthorized(from, permission);
                return PeerResponseKind::rejected(UNAUTHORIZED_MESSAGE);
            }
        };
        let joiner = match &kind {
            Some(PeerRequestKind::Join(join)) => join.peer.clone(),
            _ => None,
        };
        let response = if is_unauthenticated {
            let refusal = self.join_policy.find_refusal(access.allows_anonymous(permission));
            self.handle_unauthenticated(kind, from, refusal).await
        } else {
            self.handle_cluster_request(kind, from).await
        };
        if let (Some(log), Some(peer)) = (access.audit_log(), joiner) {
            let outcome = match &response {
                PeerResponseKind::Done(_) => Ok(()),
                PeerResponseKind::Rejected(rejection) => Err(rejection.message.clone()),
                // Do not log the join yet, because this response is not a final outcome. For example, the joining node
                // repeats its request after a redirect or after it has received the cluster secret.
                _ => return response,
            };
            let action = format!("join node {} at {}", peer.name, peer.address);
            log.log_action(identity.name(), Some(from), &action, outcome);
        }
        response
    }

    fn warn_unauthorized(&self, from: SocketAddr, permission: Permission) {
        let mut last_warning = self.last_warning.lock();
        if last_warning.is_none_or(|warned_at| warned_at.elapsed() >= WARNING_INTERVAL) {
            *last_warning = Some(Instant::now());
            warn!(%from, permission = permission.name(), "rejected unauthorized node");
        }
    }

    /// Reserves the memory for a forwarded request, within the quota of its user.
    fn reserve_request_memory(&self, forwarded: &ForwardedRequest) -> Result<Reservation, Exhausted> {
        let counted_bytes = forwarded.size().saturating_sub(UNCOUNTED_REQUEST_BYTES);
        let credentials = forwarded.credentials.as_ref().filter(|_| counted_bytes > 0);
        let user = credentials.and_then(|credentials| self.service.access().find_restricted_user(credentials));
        let quota = self.service.ingress().find_request_quota(user.as_deref());
        let mut memory = Reservation::with_quota(Share::Requests, quota);
        memory.try_resize(counted_bytes).map(|()| memory)
    }

    /// Executes an operation on behalf of another node's client.
    async fn handle_forwarded(&self, connection: &Connection, id: u64, forwarded: ForwardedRequest) {
        if let Some(operation) = &forwarded.operation {
            self.metrics.count_operation(operation);
        }
        let _memory = match self.reserve_request_memory(&forwarded) {
            Ok(memory) => memory,
            Err(denial) => {
                let kind = if denial.is_too_large {
                    FailureKind::TooLarge
                } else {
                    FailureKind::Busy
                };
                let error = Error::new(kind, denial.to_string());
                return connection.send(id, PeerResponseKind::Failed(error)).await;
            }
        };
        let control = connection.register_stream(id);
        let respond = async {
            if matches!(forwarded.operation, Some(OperationMessage::Execute(_))) {
                // Handle writes in this task instead of spawning one, so that writes that arrive together are executed
                // in one batch. Writes use little CPU here.
                let result = self.service.handle_forwarded(forwarded).await;
                return connection.send_result(id, result).await;
            }
            // Use a separate task because the operation may be CPU-intensive. Dropping the `JoinSet` aborts it.
            let mut task = JoinSet::new();
            let service = self.service.clone();
            task.spawn(async move { service.handle_forwarded(forwarded).await });
            if let Some(Ok(result)) = task.join_next().await {
                connection.send_result(id, result).await;
            } else {
                let error = Error::new(
                    FailureKind::Unknown,
                    "the request was aborted unexpectedly on the node that it was forwarded to; its outcome is \
                     unknown",
                );
                connection.send(id, PeerResponseKind::Failed(error)).await;
            }
        };
        // If the peer cancels the request, `select!` drops the operation's future, which stops the operation.
        tokio::select! {
            () = respond => {}
            () = control.canceled.notified() => {}
        }
        connection.streams.lock().remove(&id);
    }

    /// Handles a request from a node that may not be a cluster member. A valid join request returns the cluster secret
    /// but does not change the membership. `refusal` is why the node may not become a member, if it may not.
    async fn handle_unauthenticated(
        &self,
        kind: Option<PeerRequestKind>,
        from: SocketAddr,
        refusal: Option<&str>,
    ) -> PeerResponseKind {
        if let Some(PeerRequestKind::Describe(_)) = kind {
            return self.handle_probe();
        }
        if self.node.membership().is_initialized() && self.is_open.clone().wait_for(|is_open| *is_open).await.is_err() {
            return PeerResponseKind::NoLeader(Done {});
        }
        let is_bootstrap = matches!(kind, Some(PeerRequestKind::Notify(_) | PeerRequestKind::Reserve(_)));
        if let Some(refusal) = refusal.filter(|_| is_bootstrap && !self.node.membership().is_initialized()) {
            return PeerResponseKind::rejected(refusal);
        }
        let Some(PeerRequestKind::Join(join)) = kind else {
            return self.handle_cluster_request(kind, from).await;
        };
        self.metrics.joins.inc();
        if let Err(response) = join::validate_join(&self.node, &self.client, &join).await {
            return response.into();
        }
        if let Some(refusal) = refusal {
            let members = self.node.membership().members();
            let mut claimed = join.peer.iter().chain(&join.former);
            if claimed.any(|peer| members.iter().any(|member| member.peer.id.0 == peer.id)) {
                // Anyone can claim a member's identity, so withhold the secret. The member has it, and proves that with
                // its second request.
                return PeerResponseKind::Admitted(SecretRecord::default());
            }
            self.warn_unauthorized(from, Permission::Join);
            return PeerResponseKind::rejected(refusal);
        }
        match self.bootstrap.secret() {
            Some(secret) => PeerResponseKind::Admitted(secret),
            None => PeerResponseKind::rejected(crate::error::Error::NoSecret.to_string()),
        }
    }

    /// Describes this node to a node that may not be a cluster member. The description is redacted, e.g. it does not
    /// identify the leader.
    fn handle_probe(&self) -> PeerResponseKind {
        let node = &self.node;
        self.metrics.describes.inc();
        if !node.membership().is_initialized() && !*self.is_open.borrow() {
            // The node may be downloading a backup, and must not take part in a bootstrap yet.
            return PeerResponseKind::rejected(Error::from(FailureKind::NotOpen).to_string());
        }
        PeerResponseKind::Description(Box::new(NodeDescription {
            peer: Some(node.peer().into()),
            leader: node.leader().map(|_| PeerRecord::default()),
            initialized: node.membership().is_initialized(),
            cluster: node.membership().cluster_id(),
            standing: standing(node).into(),
            process_id: node.membership().process_id(),
            ..NodeDescription::default()
        }))
    }

    /// Handles any request other than a forwarded operation.
    async fn handle_cluster_request(&self, kind: Option<PeerRequestKind>, from: SocketAddr) -> PeerResponseKind {
        match kind {
            Some(PeerRequestKind::Describe(_)) => {
                self.metrics.describes.inc();
                PeerResponseKind::Description(Box::new(self.service.directory().describe()))
            }
            Some(PeerRequestKind::Activity(request)) => {
                PeerResponseKind::Activity(Box::new(self.service.activity().report(request)))
            }
            Some(PeerRequestKind::Join(join)) => {
                let outcome = join::handle_join_request(&self.node, &self.client, join).await;
                self.metrics.count_join(&outcome);
                outcome.into()
            }
            Some(PeerRequestKind::Notify(notify)) => {
                self.metrics.notifications.inc();
                result_to_response(self.bootstrap.handle_notify(&self.node, notify).await)
            }
            Some(PeerRequestKind::Reserve(attempt)) => {
                result_to_response(self.bootstrap.reserve(&self.node, attempt).await)
            }
            Some(PeerRequestKind::Release(release)) => {
                PeerResponseKind::Released(self.bootstrap.handle_release(&self.node, release))
            }
            Some(PeerRequestKind::Forward(_) | PeerRequestKind::WindowUpdate(_) | PeerRequestKind::Cancel(_))
            | None => {
                debug!(%from, "unknown request");
                PeerResponseKind::rejected(format!(
                    "unknown request: this node runs {VERSION}, and the sender may be running a newer version"
                ))
            }
        }
    }
}

impl Connection {
    /// Sends a response frame. Sending fails only if the connection has closed, which also ends `serve`, so the error
    /// is ignored.
    async fn send(&self, id: u64, response: PeerResponseKind) {
        self.tx.send(PeerResponse::encode_frame(id, response)).await.ok();
    }

    fn register_stream(&self, id: u64) -> Arc<StreamControl> {
        let control = || {
            Arc::new(StreamControl {
                window: Semaphore::new(WINDOW_FRAGMENTS as usize),
                canceled: Notify::new(),
            })
        };
        Arc::clone(self.streams.lock().entry(id).or_insert_with(control))
    }

    fn extend_window(&self, id: u64, frames: u32) {
        if let Some(control) = self.streams.lock().get(&id) {
            control.window.add_permits(frames.min(WINDOW_FRAGMENTS) as usize);
        }
    }

    fn cancel(&self, id: u64) {
        if let Some(control) = self.streams.lock().remove(&id) {
            control.canceled.notify_one();
            control.window.close();
        }
    }

    /// Sends the result of a forwarded operation as the response to request `id`.
    async fn send_result(&self, id: u64, result: Result<Payload, RouteError>) {
        match result {
            Ok(Payload::Message { bytes, substitute }) => {
                let head = ResponseHead {
                    payload_kind: PayloadKind::Message.into(),
                    substitute,
                    ..ResponseHead::default()
                };
                self.send_buffered(id, head, bytes).await;
            }
            Ok(Payload::Body { body, index }) => {
                let head = ResponseHead {
                    payload_kind: PayloadKind::Body.into(),
                    index,
                    ..ResponseHead::default()
                };
                let mut chunks = match body {
                    ResponseBody::Complete(bytes) => return self.send_buffered(id, head, bytes).await,
                    ResponseBody::Stream(chunks) => chunks,
                };
                let mut stream = ResponseStream::new(self, id, head);
                while let Some(chunk) = chunks.next().await {
                    let sent = match chunk {
                        Ok(chunk) => stream.send_chunk(chunk).await,
                        Err(broken) => return stream.finish(PeerResponseKind::Aborted(broken.0)).await,
                    };
                    if !sent {
                        return;
                    }
                }
                stream.finish(PeerResponseKind::End(Done {})).await;
            }
            Err(RouteError::Failed(error)) => self.send(id, PeerResponseKind::Failed(error)).await,
            Err(RouteError::NotLeader(leader)) => {
                let leader = leader.as_ref().map(Into::into).unwrap_or_default();
                self.send(id, PeerResponseKind::NotLeader(leader)).await;
            }
            Err(RouteError::Transferring) => self.send(id, PeerResponseKind::NotLeader(PeerRecord::default())).await,
        }
    }

    /// Sends a fully buffered response, in a single frame if it fits.
    async fn send_buffered(&self, id: u64, head: ResponseHead, bytes: Bytes) {
        if bytes.len() <= FRAGMENT_BYTES_MAX {
            let head = ResponseHead {
                fragment: Some(Fragment {
                    bytes,
                    continues: false,
                }),
                is_complete: true,
                substitute: None,
                ..head
            };
            return self.send(id, PeerResponseKind::Head(head)).await;
        }
        let mut stream = ResponseStream::new(self, id, head);
        if stream.send_chunk(bytes).await {
            stream.finish(PeerResponseKind::End(Done {})).await;
        }
        self.streams.lock().remove(&id);
    }
}

/// Sends a streamed response as a sequence of frames, subject to flow control.
struct ResponseStream<'c> {
    connection: &'c Connection,
    control: Arc<StreamControl>,
    id: u64,
    /// The first frame without its fragment, until it has been sent.
    head: Option<ResponseHead>,
}

impl<'c> ResponseStream<'c> {
    fn new(connection: &'c Connection, id: u64, head: ResponseHead) -> Self {
        Self {
            connection,
            control: connection.register_stream(id),
            id,
            head: Some(head),
        }
    }

    /// Sends a chunk as one or more fragments. Returns false if the request was canceled.
    async fn send_chunk(&mut self, mut chunk: Bytes) -> bool {
        loop {
            let bytes = chunk.split_to(chunk.len().min(FRAGMENT_BYTES_MAX));
            let continues = !chunk.is_empty();
            if !self.send_fragment(Fragment { bytes, continues }).await {
                return false;
            }
            if !continues {
                return true;
            }
        }
    }

    /// Sends one fragment, waiting for flow control if necessary. Returns false if the request was canceled.
    async fn send_fragment(&mut self, fragment: Fragment) -> bool {
        if let Some(head) = self.head.take() {
            self.send_head(head, fragment).await;
            return true;
        }
        let Ok(permit) = self.control.window.acquire().await else {
            return false;
        };
        permit.forget();
        self.connection
            .send(self.id, PeerResponseKind::Fragment(fragment))
            .await;
        true
    }

    async fn send_head(&self, mut head: ResponseHead, fragment: Fragment) {
        head.fragment = Some(fragment);
        self.connection.send(self.id, PeerResponseKind::Head(head)).await;
    }

    async fn finish(mut self, response: PeerResponseKind) {
        if let Some(head) = self.head.take() {
            self.send_head(head, Fragment::default()).await;
        }
        self.connection.send(self.id, response).await;
    }
}

impl From<JoinOutcome> for PeerResponseKind {
    fn from(outcome: JoinOutcome) -> Self {
        match outcome {
            JoinOutcome::Joined(_) => Self::Done(Done {}),
            JoinOutcome::Redirect(leader) => Self::Redirect((&leader).into()),
            JoinOutcome::Postponed => Self::Postponed(Done {}),
            JoinOutcome::OutdatedLeader => Self::OutdatedLeader(Done {}),
            JoinOutcome::NoLeader => Self::NoLeader(Done {}),
            JoinOutcome::Rejected(message) => Self::rejected(message),
        }
    }
}

fn result_to_response(result: Result<(), String>) -> PeerResponseKind {
    match result {
        Ok(()) => PeerResponseKind::Done(Done {}),
        Err(message) => PeerResponseKind::rejected(message),
    }
}
