//! Handles the requests of other nodes, all requests of a connection side by side.
//!
//! ```text
//!  duplex ──Request──► describe │ join (admission) │ notify, promise, release (bootstrap) │ forward (service)
//!         ◄──Reply───
//! ```
//!
//! An answer that streams is sent as far as its window allows, so that a slow reader holds up no other answer. An idle
//! connection is dropped after half a minute, unless told otherwise.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use net::{Channel, Duplex, count, read};
use prost::Message;
use service::operation::{self, ForwardedRequest, Operation};
use service::route::{Description, PeerRecord, RouteError};
use service::{Body, Credentials, Error, FailureKind, Permission, Service, VERSION};
use store::Node;
use store::member::Joined;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::{debug, warn};

use crate::bootstrap::Bootstrap;
use crate::client::Client;
use crate::join::{self, Admission};
use crate::message::{Answer, Ask, Content, Done, PIECE_BYTES, Piece, Reply, Request, Tell, WINDOW};

/// Time that a connection may stay without requests.
const IDLE_TIME_MAX: Duration = Duration::from_secs(30);

/// Requests of one connection that run side by side. Further ones are refused: frames must always be read, since they may
/// make room for an answer.
const REQUESTS_MAX: usize = 16 * 1024;

/// The refusal that a node gets if it has no permission to join.
const UNAUTHORIZED: &str = "unauthorized: the users of the node that was asked do not let this one join; name one who may with \
                            -join-as, which takes his password from this node's -auth file";

/// Handles the requests of other nodes; cheap to clone.
#[derive(Clone)]
pub struct Server {
    node: Node,
    service: Service,
    bootstrap: Arc<Bootstrap>,
    client: Client,
}

/// The answering side of a connection.
struct Connection {
    /// Set if the other node has not proved that it belongs to the cluster.
    is_open_to_strangers: bool,
    tx: mpsc::Sender<Bytes>,
    /// The answers that may stream, by the numbers of their requests.
    streams: Mutex<HashMap<u64, Arc<Control>>>,
}

/// Flow control and cancellation of an answer, as the asking side requests them.
struct Control {
    /// Frames that may leave.
    room: Semaphore,
    cancelled: Notify,
}

impl Server {
    /// Creates a server for `node`, whose operations `service` runs.
    pub fn new(node: Node, service: Service, bootstrap: Arc<Bootstrap>, client: Client) -> Self {
        Self {
            node,
            service,
            bootstrap,
            client,
        }
    }

    /// Serves one connection of [`Channel::Service`] or [`Channel::Admission`]; returns when it breaks or has been idle for too long.
    /// Requests that run then are dropped.
    pub async fn serve(&self, channel: Channel, duplex: Duplex, from: SocketAddr) {
        let Duplex { tx, mut rx } = duplex;
        let connection = Connection {
            is_open_to_strangers: channel == Channel::Admission,
            tx,
            streams: Mutex::default(),
        };
        let mut running = FuturesUnordered::new();
        let mut idle = pin!(tokio::time::sleep(IDLE_TIME_MAX));
        let mut has_asked = false;
        loop {
            tokio::select! {
                biased;
                Some(()) = running.next() => {}
                frame = rx.recv() => {
                    let Some(frame) = frame else { return };
                    let Some(request) = Request::decode(frame).ok().filter(|request| request.version > 0) else {
                        debug!(%from, "malformed request");
                        connection.send(0, Tell::refused("malformed request")).await;
                        return;
                    };
                    has_asked = true;
                    match request.ask {
                        Some(Ask::More(frames)) => connection.make_room(request.number, frames),
                        Some(Ask::Cancel(_)) => connection.cancel(request.number),
                        _ if running.len() >= REQUESTS_MAX => {
                            let busy = Error::new(FailureKind::Busy, "too many requests of another node");
                            connection.send(request.number, Tell::Failed(busy)).await;
                        }
                        ask => running.push(self.answer(&connection, request.number, (ask, request.credentials), from)),
                    }
                }
                () = &mut idle => {
                    if !has_asked && running.is_empty() {
                        return;
                    }
                    has_asked = false;
                    idle.as_mut().reset(Instant::now() + IDLE_TIME_MAX);
                }
            }
        }
    }

    async fn answer(
        &self,
        connection: &Connection,
        number: u64,
        (ask, credentials): (Option<Ask>, Option<Credentials>),
        from: SocketAddr,
    ) {
        match ask {
            Some(Ask::Forward(_)) if connection.is_open_to_strangers => {
                connection
                    .send(number, Tell::refused("this is for the nodes of the cluster alone"))
                    .await;
            }
            Some(Ask::Forward(forwarded)) => self.forward(connection, number, forwarded).await,
            ask => {
                // Boxed to keep the future of forwarded operations small.
                let is_open = connection.is_open_to_strangers;
                let tell = Box::pin(self.tell_if_admitted(ask, credentials, from, is_open)).await;
                connection.send(number, tell).await;
            }
        }
    }

    /// Answers a node that may ask so; `is_stranger` unless it has proved that it belongs to the cluster.
    async fn tell_if_admitted(
        &self,
        ask: Option<Ask>,
        credentials: Option<Credentials>,
        from: SocketAddr,
        is_stranger: bool,
    ) -> Tell {
        let access = self.service.access();
        let permission = ask.as_ref().map_or(Permission::Public, Ask::permission);
        let Ok(identity) = access.admit(credentials, permission, None).await else {
            warn!(%from, permission = permission.name(), "node refused: unauthorized");
            return Tell::refused(UNAUTHORIZED);
        };
        let joining = match &ask {
            Some(Ask::Join(join)) => join.peer.clone(),
            _ => None,
        };
        let tell = if is_stranger {
            self.tell_stranger(ask, from).await
        } else {
            self.tell(ask, from).await
        };
        if let (Some(log), Some(peer)) = (access.audit_log(), joining) {
            let outcome = match &tell {
                Tell::Done(_) => Ok(()),
                Tell::Refused(refused) => Err(refused.message.clone()),
                // The node asks on elsewhere.
                _ => return tell,
            };
            let action = format!("join node {} at {}", peer.name, peer.address);
            log.note(identity.name(), Some(from), &action, outcome);
        }
        tell
    }

    /// Runs an operation for a client of another node.
    async fn forward(&self, connection: &Connection, number: u64, forwarded: ForwardedRequest) {
        if let Some(operation) = &forwarded.operation {
            self.client.counters().received(operation);
        }
        if matches!(forwarded.operation, Some(Operation::Execute(_))) {
            // Writes that come together are proposed together. They are brief here, and a proposal cannot be cancelled.
            let answer = self.service.answer_peer(forwarded).await;
            return connection.answer(number, answer).await;
        }
        let control = connection.control(number);
        // On a task of its own, since it may take a processor for long.
        let mut task = JoinSet::new();
        let service = self.service.clone();
        task.spawn(async move { service.answer_peer(forwarded).await });
        let answering = async {
            if let Some(Ok(answer)) = task.join_next().await {
                connection.answer(number, answer).await;
            } else {
                let lost = Error::new(FailureKind::Unknown, "the operation broke off");
                connection.send(number, Tell::Failed(lost)).await;
            }
        };
        tokio::select! {
            () = answering => {}
            () = control.cancelled.notified() => {}
        }
        connection.streams().remove(&number);
    }

    /// Answers a node that may not belong to the cluster: a short description, and the secret if the node may join.
    async fn tell_stranger(&self, ask: Option<Ask>, from: SocketAddr) -> Tell {
        let Some(Ask::Join(join)) = ask else {
            return match self.tell(ask, from).await {
                Tell::Description(description) => Tell::Description(Description {
                    peer: description.peer,
                    leader: description.leader.map(|_| PeerRecord::default()),
                    initialized: description.initialized,
                    cluster: description.cluster,
                    ..Description::default()
                }),
                answer => answer,
            };
        };
        count(&self.client.counters().join_req);
        match join::judge(&self.node, &self.client, &join).await {
            Ok(_) => match self.bootstrap.secret() {
                Some(secret) => Tell::Admitted(secret),
                None => Tell::refused(crate::Error::NoSecret.to_string()),
            },
            Err(answer) => answer.into(),
        }
    }

    /// Answers any request that is no forwarded operation.
    async fn tell(&self, ask: Option<Ask>, from: SocketAddr) -> Tell {
        let counters = self.client.counters();
        match ask {
            Some(Ask::Describe(_)) => {
                count(&counters.describe_req);
                match self.service.describe() {
                    Ok(description) => {
                        count(&counters.describe_resp);
                        Tell::Description(description)
                    }
                    Err(error) => Tell::refused(error.to_string()),
                }
            }
            Some(Ask::Join(join)) => {
                let admission = join::admit(&self.node, &self.client, join).await;
                if let Admission::Joined(joined) = &admission {
                    count(match joined {
                        Joined::Added => &counters.joins,
                        Joined::Unchanged => &counters.ignored_joins,
                        Joined::Replaced => &counters.removed_before_joins,
                    });
                }
                admission.into()
            }
            Some(Ask::Notify(notify)) => {
                count(&counters.notify_req);
                told(self.bootstrap.note(&self.node, notify).await)
            }
            Some(Ask::Promise(attempt)) => told(self.bootstrap.promise(&self.node, attempt).await),
            Some(Ask::Release(release)) => Tell::Released(self.bootstrap.release(&self.node, release)),
            Some(Ask::Forward(_) | Ask::More(_) | Ask::Cancel(_)) | None => {
                debug!(%from, "unknown request");
                Tell::refused(format!("unknown request: this node runs {VERSION}"))
            }
        }
    }
}

impl Connection {
    /// Sends an answer. If the connection has ended, its server ends as well.
    async fn send(&self, number: u64, tell: Tell) {
        self.tx.send(Reply::frame(number, tell)).await.ok();
    }

    /// Locks the streams. Nothing panics under this lock, so a poisoned one still holds good data.
    fn streams(&self) -> MutexGuard<'_, HashMap<u64, Arc<Control>>> {
        self.streams.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn control(&self, number: u64) -> Arc<Control> {
        let control = || {
            Arc::new(Control {
                room: Semaphore::new(WINDOW as usize),
                cancelled: Notify::new(),
            })
        };
        Arc::clone(self.streams().entry(number).or_insert_with(control))
    }

    fn make_room(&self, number: u64, frames: u32) {
        if let Some(control) = self.streams().get(&number) {
            control.room.add_permits(frames.min(WINDOW) as usize);
        }
    }

    fn cancel(&self, number: u64) {
        if let Some(control) = self.streams().remove(&number) {
            control.cancelled.notify_one();
            control.room.close();
        }
    }

    async fn answer(&self, number: u64, answer: Result<operation::Answer, RouteError>) {
        match answer {
            Ok(operation::Answer::Reply(mut reply)) => {
                // Apply does not wait until long replies are sent, so their number must be limited here.
                if service::HeldMemory::default()
                    .try_set(service::reply_bytes(&reply))
                    .is_err()
                {
                    reply = service::sql::without_results(reply.index);
                }
                self.whole(number, Content::Reply, encoded(reply)).await;
            }
            Ok(operation::Answer::Transaction(reply)) => self.whole(number, Content::Transaction, encoded(reply)).await,
            Ok(operation::Answer::Body(Body::Whole(bytes))) => self.whole(number, Content::Body, bytes).await,
            Ok(operation::Answer::Body(Body::Stream(mut chunks))) => {
                let mut frames = Frames::new(self, number, Content::Body);
                while let Some(chunk) = chunks.next().await {
                    let sent = match chunk {
                        Ok(chunk) => frames.chunk(chunk).await,
                        Err(broken) => return frames.end(Tell::Broken(broken.0)).await,
                    };
                    if !sent {
                        return;
                    }
                }
                frames.end(Tell::End(Done {})).await;
            }
            Err(RouteError::Failed(error)) => self.send(number, Tell::Failed(error)).await,
            Err(RouteError::NotLeader(leader)) => {
                let leader = leader.as_ref().map(Into::into).unwrap_or_default();
                self.send(number, Tell::NotLeader(leader)).await;
            }
            Err(RouteError::Transferring) => self.send(number, Tell::NotLeader(PeerRecord::default())).await,
        }
    }

    /// Sends a complete answer; in one frame if it is short.
    async fn whole(&self, number: u64, content: Content, bytes: Bytes) {
        if bytes.len() <= PIECE_BYTES {
            let answer = Answer {
                content: content.into(),
                piece: Some(Piece {
                    bytes,
                    continues: false,
                }),
                is_complete: true,
            };
            return self.send(number, Tell::Answer(answer)).await;
        }
        let mut frames = Frames::new(self, number, content);
        if frames.chunk(bytes).await {
            frames.end(Tell::End(Done {})).await;
        }
        self.streams().remove(&number);
    }
}

/// Encodes a reply, which counts among the memory for reads until it is sent.
#[expect(
    clippy::needless_pass_by_value,
    reason = "the reply must not stay in memory beside its encoding"
)]
fn encoded(reply: impl Message) -> Bytes {
    service::held(reply.encode_to_vec())
}

/// The frames of an answer that streams.
struct Frames<'c> {
    connection: &'c Connection,
    control: Arc<Control>,
    number: u64,
    content: Content,
    has_begun: bool,
}

impl<'c> Frames<'c> {
    fn new(connection: &'c Connection, number: u64, content: Content) -> Self {
        Self {
            connection,
            control: connection.control(number),
            number,
            content,
            has_begun: false,
        }
    }

    /// Sends a chunk, in pieces if it is long; false when the answer was cancelled.
    async fn chunk(&mut self, mut chunk: Bytes) -> bool {
        loop {
            let bytes = chunk.split_to(chunk.len().min(PIECE_BYTES));
            let continues = !chunk.is_empty();
            if !self.piece(Piece { bytes, continues }).await {
                return false;
            }
            if !continues {
                return true;
            }
        }
    }

    async fn piece(&mut self, piece: Piece) -> bool {
        if !self.has_begun {
            self.begin(piece).await;
            return true;
        }
        let Ok(room) = self.control.room.acquire().await else {
            return false;
        };
        room.forget();
        self.connection.send(self.number, Tell::Piece(piece)).await;
        true
    }

    async fn begin(&mut self, piece: Piece) {
        self.has_begun = true;
        let answer = Answer {
            content: self.content.into(),
            piece: Some(piece),
            is_complete: false,
        };
        self.connection.send(self.number, Tell::Answer(answer)).await;
    }

    async fn end(mut self, tell: Tell) {
        if !self.has_begun {
            self.begin(Piece::default()).await;
        }
        self.connection.send(self.number, tell).await;
    }
}

impl From<Admission> for Tell {
    fn from(admission: Admission) -> Self {
        match admission {
            Admission::Joined(_) => Self::Done(Done {}),
            Admission::Redirect(leader) => Self::Redirect((&leader).into()),
            Admission::NoLeader => Self::NoLeader(Done {}),
            Admission::Refused(message) => Self::refused(message),
        }
    }
}

fn told(result: Result<(), String>) -> Tell {
    match result {
        Ok(()) => Tell::Done(Done {}),
        Err(message) => Tell::refused(message),
    }
}

/// Counters of the requests between nodes, for the server and the client, under the names that users know. All start at
/// zero with the process.
#[derive(Debug, Default)]
pub struct Counters {
    /// The port's own counters.
    pub net: Arc<net::Counters>,
    /// Requests to describe this node.
    pub describe_req: AtomicU64,
    /// Answers to them.
    pub describe_resp: AtomicU64,
    /// Forwarded `/db/execute` requests that came here.
    pub execute_req: AtomicU64,
    /// Forwarded `/db/query` requests that came here.
    pub query_req: AtomicU64,
    /// Forwarded `/db/request` requests that came here.
    pub request_req: AtomicU64,
    /// Forwarded backups that came here.
    pub backup_req: AtomicU64,
    /// Forwarded loads whose end came here.
    pub load_req: AtomicU64,
    /// Forwarded removals that came here.
    pub remove_node_req: AtomicU64,
    /// Notifications of the bootstrap loop that came here.
    pub notify_req: AtomicU64,
    /// Join requests that came here.
    pub join_req: AtomicU64,
    /// Forwarded hand-overs that came here.
    pub stepdown_req: AtomicU64,
    /// Nodes that joined through this one.
    pub joins: AtomicU64,
    /// Joins of nodes that were members already.
    pub ignored_joins: AtomicU64,
    /// Members that made way for one that joined under their name or address.
    pub removed_before_joins: AtomicU64,
    /// Requests sent again by this node.
    pub client_retries: AtomicU64,
    /// Requests for a description that were sent again; `client_retries` includes them.
    pub describe_req_retries: AtomicU64,
    /// Forwarded `/db/execute` requests that were sent again; `client_retries` includes them.
    pub client_execute_retries: AtomicU64,
    /// Forwarded `/db/query` requests that were sent again; `client_retries` includes them.
    pub client_query_retries: AtomicU64,
    /// Ends of loads that were sent again; `client_retries` includes them.
    pub client_load_retries: AtomicU64,
    /// Forwarded `/db/request` requests that were sent again; `client_retries` includes them.
    pub client_request_retries: AtomicU64,
    /// Requests whose answer did not come in time.
    pub client_read_timeouts: AtomicU64,
    /// Requests that could not be sent in time.
    pub client_write_timeouts: AtomicU64,
    /// Requests that needed a new connection because the pooled one was stale.
    pub client_force_new_conn: AtomicU64,
}

impl Counters {
    /// Creates counters beside those of the port.
    pub fn new(net: Arc<net::Counters>) -> Self {
        Self { net, ..Self::default() }
    }

    /// Returns the `cluster` map of `/debug/vars`. Counters of features that do not exist here stay at zero.
    pub fn cluster(&self) -> [(&'static str, u64); 23] {
        [
            ("num_get_node_api_req", read(&self.describe_req)),
            ("num_get_node_api_resp", read(&self.describe_resp)),
            ("num_execute_req", read(&self.execute_req)),
            ("num_query_req", read(&self.query_req)),
            ("num_request_req", read(&self.request_req)),
            ("num_backup_req", read(&self.backup_req)),
            ("num_load_req", read(&self.load_req)),
            ("num_remove_node_req", read(&self.remove_node_req)),
            ("num_notify_req", read(&self.notify_req)),
            ("num_join_req", read(&self.join_req)),
            ("num_stepdown_req", read(&self.stepdown_req)),
            ("num_broadcast_hwm_req", 0),
            ("num_hwm_update_dropped", 0),
            ("num_conn_rejected", read(&self.net.conn_rejected)),
            ("num_client_retries", read(&self.client_retries)),
            ("num_get_node_api_req_retries", read(&self.describe_req_retries)),
            ("num_client_load_retries", read(&self.client_load_retries)),
            ("num_client_execute_retries", read(&self.client_execute_retries)),
            ("num_client_query_retries", read(&self.client_query_retries)),
            ("num_client_request_retries", read(&self.client_request_retries)),
            ("num_client_read_timeouts", read(&self.client_read_timeouts)),
            ("num_client_write_timeouts", read(&self.client_write_timeouts)),
            ("num_client_force_new_conn", read(&self.client_force_new_conn)),
        ]
    }

    /// Returns the counters of joins in the `store` map of `/debug/vars`.
    pub fn joining(&self) -> [(&'static str, u64); 3] {
        [
            ("num_joins", read(&self.joins)),
            ("num_ignored_joins", read(&self.ignored_joins)),
            ("num_removed_before_joins", read(&self.removed_before_joins)),
        ]
    }

    /// Counts an operation that came from another node. Users know no names for the others.
    pub fn received(&self, operation: &Operation) {
        count(match operation {
            Operation::Execute(_) => &self.execute_req,
            Operation::Query(_) => &self.query_req,
            Operation::Request(_) => &self.request_req,
            Operation::Remove(_) => &self.remove_node_req,
            Operation::StepDown(_) => &self.stepdown_req,
            Operation::Backup(_) => &self.backup_req,
            Operation::Load(_) => &self.load_req,
            _ => return,
        });
    }

    /// Counts an operation that is sent again.
    pub fn retried(&self, operation: &Operation) {
        count(&self.client_retries);
        count(match operation {
            Operation::Execute(_) => &self.client_execute_retries,
            Operation::Query(_) => &self.client_query_retries,
            Operation::Request(_) => &self.client_request_retries,
            Operation::Load(_) => &self.client_load_retries,
            _ => return,
        });
    }
}
