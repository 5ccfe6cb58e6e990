//! Sends requests to other nodes, over one shared connection to each, which is dialled when it is needed.
//!
//! Invariant: a request that may have arrived is sent again only if that is harmless (D9). It is for all requests that
//! a node makes on its own behalf. Forwarded operations are sent once, and `service` decides about the next try.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use net::{BoxFuture, Channel, Dial, Duplex, FRAME_BYTES_MAX, count};
use prost::Message;
use service::operation::{self, ForwardedRequest};
use service::read::Chunks;
use service::route::{Description, PeerCounters, PeerError, Peers, RouteError};
use service::{Access, Body, Broken, HeldMemory, Permission, held};
use store::member::Peer;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use tracing::debug;

use crate::Error;
use crate::message::{
    Answer, Ask, Attempt, Cancel, Content, Describe, Join, Notify, Piece, Release, Released, Reply, Request, Tell,
    VERSION, WINDOW,
};
use crate::secret::SecretRecord;
use crate::server::Counters;

/// Maximum number of times that a join follows the leader's address from node to node.
const REDIRECTS_MAX: usize = 10;

/// Sends requests to other nodes; cheap to clone.
#[derive(Clone, Debug)]
pub struct Client(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    transport: Arc<dyn Dial>,
    connections: Mutex<HashMap<String, Arc<Connection>>>,
    /// The last number of a request.
    last: AtomicU64,
    counters: Arc<Counters>,
    /// The source of the credentials for requests that this node makes for itself.
    access: Arc<Access>,
}

/// The connection to one peer; locked while it is dialled, so that requests that come meanwhile share it.
type Connection = tokio::sync::Mutex<Option<Arc<MultiplexedConnection>>>;

/// The result of a successful join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedThrough {
    /// The leader's address, as it was reached.
    pub leader: String,
}

/// The age of a connection: one that has served before may turn out to have ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Age {
    Old,
    New,
}

impl Client {
    /// Creates a client that dials by `transport`.
    pub fn new(transport: impl Dial, counters: Arc<Counters>) -> Self {
        Self::with_access(transport, counters, Arc::new(Access::open()))
    }

    /// Like [`Self::new`], with the credentials that `access` has for this node.
    pub fn with_access(transport: impl Dial, counters: Arc<Counters>, access: Arc<Access>) -> Self {
        Self(Arc::new(Inner {
            transport: Arc::new(transport),
            connections: Mutex::default(),
            last: AtomicU64::new(0),
            counters,
            access,
        }))
    }

    /// Returns the counters of requests between nodes.
    pub fn counters(&self) -> &Counters {
        &self.0.counters
    }

    /// Asks the node at `address`, and then the leader that it names, to take in the node of `join`. The leader first
    /// tells the secret of the cluster, which `keep` stores; only then the node becomes a member.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], [`PeerError::Rejected`]: not taken in. [`PeerError::Unanswered`]: perhaps. Those of `keep`.
    pub async fn join(
        &self,
        address: &str,
        join: &Join,
        timeout: Duration,
        keep: impl Fn(&SecretRecord) -> Result<(), Error>,
    ) -> Result<JoinedThrough, Error> {
        let mut address = address.to_owned();
        for _ in 0..=REDIRECTS_MAX {
            let ask = || Ask::Join(join.clone());
            let answer = match self.ask_node(&address, Channel::Admission, ask(), timeout).await? {
                Tell::Admitted(secret) => {
                    keep(&secret)?;
                    self.ask_node(&address, Channel::Service, ask(), timeout).await?
                }
                answer => answer,
            };
            match answer {
                Tell::Done(_) => return Ok(JoinedThrough { leader: address }),
                Tell::Redirect(leader) => address = leader.address,
                Tell::NoLeader(_) => return Err(Error::NoLeader),
                other => return Err(unexpected(&address, other).into()),
            }
        }
        let message = format!("redirected more than {REDIRECTS_MAX} times");
        Err(PeerError::Rejected { address, message }.into())
    }

    /// Asks the node at `address` who it is, as a node that may share no cluster with it: the answer says little more than whether
    /// it is part of one and knows a leader.
    ///
    /// # Errors
    ///
    /// [`PeerError`]
    pub async fn probe(&self, address: &str, timeout: Duration) -> Result<Description, PeerError> {
        self.describe_on(Channel::Admission, address, timeout).await
    }

    async fn describe_on(&self, channel: Channel, address: &str, timeout: Duration) -> Result<Description, PeerError> {
        match self
            .ask_node(address, channel, Ask::Describe(Describe {}), timeout)
            .await?
        {
            Tell::Description(description) => Ok(description),
            other => Err(unexpected(address, other)),
        }
    }

    /// Tells the node at `address` that this one waits for a cluster to be formed.
    ///
    /// # Errors
    ///
    /// [`PeerError`]
    pub async fn notify(&self, address: &str, notify: Notify, timeout: Duration) -> Result<(), PeerError> {
        match self
            .ask_node(address, Channel::Admission, Ask::Notify(notify), timeout)
            .await?
        {
            Tell::Done(_) => Ok(()),
            other => Err(unexpected(address, other)),
        }
    }

    /// Asks `peer` for its promise to `attempt`.
    ///
    /// # Errors
    ///
    /// [`PeerError`]
    pub async fn promise(&self, peer: &Peer, attempt: Attempt, timeout: Duration) -> Result<(), PeerError> {
        match self
            .ask_node(&peer.address, Channel::Admission, Ask::Promise(attempt), timeout)
            .await?
        {
            Tell::Done(_) => Ok(()),
            other => Err(unexpected(&peer.address, other)),
        }
    }

    /// Asks the coordinator at `address` to give an attempt up.
    ///
    /// # Errors
    ///
    /// [`PeerError`]
    pub async fn release(&self, address: &str, release: Release, timeout: Duration) -> Result<Released, PeerError> {
        match self
            .ask_node(address, Channel::Admission, Ask::Release(release), timeout)
            .await?
        {
            Tell::Released(released) => Ok(released),
            other => Err(unexpected(address, other)),
        }
    }

    /// Sends a request on this node's own behalf, which may be sent twice. So it is tried again if the connection had
    /// ended unnoticed.
    async fn ask_node(&self, address: &str, channel: Channel, ask: Ask, timeout: Duration) -> Result<Tell, PeerError> {
        let deadline = Instant::now() + timeout;
        let describes = matches!(ask, Ask::Describe(_));
        let node = self.0.access.node();
        let credentials = match ask.permission() {
            Permission::Public => None,
            _ => node.credentials(),
        };
        let frame = |number, ask| (number, Request::frame_as(credentials.cloned(), number, ask));
        let (age, first) = self
            .call((address, channel), frame(self.number(), ask.clone()), deadline)
            .await;
        let told = match first {
            Err(PeerError::Unreachable { .. } | PeerError::Unanswered { .. })
                if age == Age::Old && Instant::now() < deadline =>
            {
                count(&self.counters().client_retries);
                if describes {
                    count(&self.counters().describe_req_retries);
                }
                self.call((address, channel), frame(self.number(), ask), deadline)
                    .await
                    .1
            }
            first => first,
        };
        told.map(|(_, told)| told.tell)
    }

    fn number(&self) -> u64 {
        self.0.last.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Sends a request once and waits until its answer begins. Also returns the age of the connection.
    async fn call(
        &self,
        (address, channel): (&str, Channel),
        (number, frame): (u64, Bytes),
        deadline: Instant,
    ) -> (Age, Result<(Call, Told), PeerError>) {
        let unreachable = |cause| PeerError::Unreachable {
            address: address.to_owned(),
            cause,
        };
        let unanswered = |cause| PeerError::Unanswered {
            address: address.to_owned(),
            cause,
        };
        if frame.len() > FRAME_BYTES_MAX {
            let message = format!(
                "request of {} bytes, where {FRAME_BYTES_MAX} are the limit",
                frame.len()
            );
            let address = address.to_owned();
            return (Age::New, Err(PeerError::Rejected { address, message }));
        }
        let counters = self.counters();
        let (age, connection) = match timeout_at(deadline, self.connect(address, channel)).await {
            Ok(Ok(connected)) => connected,
            Ok(Err(cause)) => return (Age::New, Err(unreachable(cause))),
            Err(_) => {
                count(&counters.client_write_timeouts);
                return (Age::New, Err(unreachable(timed_out("no connection in time"))));
            }
        };
        let mut call = connection.call(number);
        match timeout_at(deadline, call.send(frame)).await {
            Ok(true) => {}
            Ok(false) => return (age, Err(unreachable(broken()))),
            Err(_) => {
                count(&counters.client_write_timeouts);
                call.give_up();
                return (age, Err(unreachable(timed_out("the connection takes nothing"))));
            }
        }
        match timeout_at(deadline, call.told()).await {
            Ok(Some(told)) => (age, Ok((call, told))),
            Ok(None) => (age, Err(unanswered(broken()))),
            Err(_) => {
                count(&counters.client_read_timeouts);
                call.give_up();
                (age, Err(unanswered(timed_out("no reply in time"))))
            }
        }
    }

    /// Returns the connection to `address`, or a new one if none is open. Connections of [`Channel::Admission`] serve
    /// one request: the peer has few places for strangers.
    async fn connect(&self, address: &str, channel: Channel) -> io::Result<(Age, Arc<MultiplexedConnection>)> {
        if channel == Channel::Admission {
            let duplex = self.0.transport.dial(address, channel).await?;
            return Ok((Age::New, MultiplexedConnection::new(duplex)));
        }
        let connection = Arc::clone(self.connections().entry(address.to_owned()).or_default());
        let mut connection = connection.lock().await;
        if let Some(open) = connection.as_ref().filter(|open| open.is_open()) {
            return Ok((Age::Old, Arc::clone(open)));
        }
        if connection.is_some() {
            count(&self.counters().client_force_new_conn);
        }
        let duplex = self.0.transport.dial(address, channel).await?;
        let new = MultiplexedConnection::new(duplex);
        *connection = Some(Arc::clone(&new));
        Ok((Age::New, new))
    }

    /// Locks the connections. Nothing panics under this lock, so a poisoned one still holds good data.
    fn connections(&self) -> MutexGuard<'_, HashMap<String, Arc<Connection>>> {
        self.0.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn forward(
        &self,
        leader: &Peer,
        forwarded: &mut ForwardedRequest,
        tries: u32,
        deadline: Instant,
    ) -> Result<Result<operation::Answer, RouteError>, PeerError> {
        if let Some(operation) = forwarded.operation.as_ref().filter(|_| tries > 0) {
            self.counters().retried(operation);
        }
        let number = self.number();
        let frame = encode(number, forwarded);
        let (call, mut told) = self
            .call((&leader.address, Channel::Service), (number, frame), deadline)
            .await
            .1?;
        let rest = told.take_rest();
        match told.tell {
            Tell::Answer(Answer {
                content,
                piece,
                is_complete,
            }) => {
                let piece = piece.unwrap_or_default();
                let body = if is_complete {
                    Body::Whole(piece.bytes)
                } else {
                    Body::Stream(call.chunks(piece, rest))
                };
                match Content::try_from(content) {
                    Ok(Content::Body) => Ok(Ok(operation::Answer::Body(body))),
                    Ok(Content::Reply) => read_whole(body, &leader.address, deadline)
                        .await
                        .map(|reply| Ok(operation::Answer::Reply(reply))),
                    Ok(Content::Transaction) => read_whole(body, &leader.address, deadline)
                        .await
                        .map(|reply| Ok(operation::Answer::Transaction(reply))),
                    Err(_) => Err(PeerError::Unintelligible(leader.address.clone())),
                }
            }
            Tell::Failed(error) => Ok(Err(RouteError::Failed(error))),
            Tell::NotLeader(named) => {
                let named = (!named.address.is_empty()).then(|| Peer::from(&named));
                Ok(Err(RouteError::NotLeader(named)))
            }
            other => Err(unexpected(&leader.address, other)),
        }
    }
}

impl Peers for Client {
    fn ask<'a>(
        &'a self,
        leader: &'a Peer,
        forwarded: &'a mut ForwardedRequest,
        tries: u32,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Result<operation::Answer, RouteError>, PeerError>> {
        Box::pin(self.forward(leader, forwarded, tries, deadline))
    }

    fn describe<'a>(&'a self, address: &'a str, timeout: Duration) -> BoxFuture<'a, Result<Description, PeerError>> {
        Box::pin(self.describe_on(Channel::Service, address, timeout))
    }

    fn counters(&self) -> PeerCounters {
        let counters = self.counters();
        PeerCounters {
            cluster: counters.cluster().into(),
            mux: counters.net.mux().into(),
            store: counters.joining().into(),
        }
    }

    fn connections(&self) -> Vec<(String, usize)> {
        let open = |connection: &Connection| {
            // While it is dialled, it is none yet.
            let connection = connection.try_lock().ok()?.clone()?;
            connection.is_open().then(|| connection.requests())
        };
        let connections = self.connections();
        let open = connections
            .iter()
            .filter_map(|(address, connection)| Some((address.clone(), open(connection)?)));
        open.collect()
    }
}

/// Encodes a forwarded operation as a frame, without copying it.
fn encode(number: u64, forwarded: &mut ForwardedRequest) -> Bytes {
    let mut request = Request {
        version: VERSION,
        ask: Some(Ask::Forward(std::mem::take(forwarded))),
        number,
        credentials: None,
    };
    let frame = request.encode_to_vec().into();
    if let Some(Ask::Forward(taken)) = request.ask.take() {
        *forwarded = taken;
    }
    frame
}

/// Reads the results of statements, which mean something only once all of them are there.
async fn read_whole<M: Message + Default>(body: Body, address: &str, deadline: Instant) -> Result<M, PeerError> {
    let unanswered = |cause| PeerError::Unanswered {
        address: address.to_owned(),
        cause,
    };
    let bytes = match body {
        Body::Whole(bytes) => bytes,
        Body::Stream(mut chunks) => match timeout_at(deadline, chunks.next()).await {
            Ok(Some(Ok(bytes))) => bytes,
            Ok(Some(Err(broken))) => return Err(unanswered(io::Error::other(broken))),
            Ok(None) => return Err(unanswered(broken())),
            Err(_) => return Err(unanswered(timed_out("no reply in time"))),
        },
    };
    M::decode(bytes).map_err(|_| PeerError::Unintelligible(address.to_owned()))
}

fn unexpected(address: &str, tell: Tell) -> PeerError {
    match tell {
        Tell::Refused(refused) => PeerError::Rejected {
            address: address.to_owned(),
            message: refused.message,
        },
        Tell::NoLeader(_) => PeerError::Rejected {
            address: address.to_owned(),
            message: "leader not found".to_owned(),
        },
        Tell::Redirect(_)
        | Tell::Description(_)
        | Tell::Done(_)
        | Tell::Released(_)
        | Tell::Answer(_)
        | Tell::Piece(_)
        | Tell::End(_)
        | Tell::Broken(_)
        | Tell::Failed(_)
        | Tell::NotLeader(_)
        | Tell::Admitted(_) => PeerError::Unintelligible(address.to_owned()),
    }
}

fn broken() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "connection broken")
}

fn timed_out(text: &str) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, text)
}

/// A connection to a peer that all requests share: numbered, answered as they are ready, none holding up another.
///
/// ```text
///  request 7 ─┐                                             ┌─► the caller of 7
///  request 8 ─┼─► frames, all that wait in one write ─► peer ─► answers, piece by piece
///  More 7    ─┘                                             └─► …
/// ```
///
/// Invariants:
/// * An answer finds its request by number, and a number is used once.
/// * All requests that wait are told when the connection ends.
/// * Handing out answers never waits: a slow reader holds back its own answer, by the window.
/// * An answer that nobody wants any more is cancelled once it begins, whatever was sent before: the peer would keep the
///   rest of it until somebody makes room.
/// * A connection on which nothing came while a request waited in vain takes no further ones: it may be dead.
#[derive(Debug)]
pub struct MultiplexedConnection {
    tx: mpsc::Sender<Bytes>,
    waiting: Arc<Waiting>,
    is_given_up: AtomicBool,
}

/// The requests that wait for an answer, by their numbers.
#[derive(Debug)]
struct Waiting {
    /// `None` once the connection has ended.
    requests: Mutex<Option<HashMap<u64, Waiter>>>,
    /// Counts the frames that came.
    heard: AtomicU64,
}

#[derive(Debug)]
enum Waiter {
    /// Nothing has come yet.
    Answer(oneshot::Sender<Told>),
    /// The answer has begun.
    Pieces(mpsc::Sender<Tell>),
}

/// The first frame of an answer, and the rest of it if there is more.
#[derive(Debug)]
pub struct Told {
    /// The first frame.
    pub tell: Tell,
    rest: Option<mpsc::Receiver<Tell>>,
}

/// A request on a connection. Dropping it before its answer is complete cancels it, if the peer has not carried it out yet.
#[derive(Debug)]
pub struct Call {
    connection: Arc<MultiplexedConnection>,
    number: u64,
    heard: u64,
    told: oneshot::Receiver<Told>,
}

impl MultiplexedConnection {
    /// Creates a connection that shares `duplex`.
    pub fn new(duplex: Duplex) -> Arc<Self> {
        let waiting = Arc::new(Waiting {
            requests: Mutex::new(Some(HashMap::new())),
            heard: AtomicU64::new(0),
        });
        tokio::spawn(hand_out(duplex.rx, Arc::clone(&waiting), duplex.tx.downgrade()));
        Arc::new(Self {
            tx: duplex.tx,
            waiting,
            is_given_up: AtomicBool::new(false),
        })
    }

    /// Checks whether the connection takes further requests, as far as this side knows.
    pub fn is_open(&self) -> bool {
        !self.is_given_up.load(Ordering::Relaxed) && !self.tx.is_closed() && self.waiting.lock().is_some()
    }

    /// Returns the number of requests that wait for an answer, or for the rest of it.
    pub fn requests(&self) -> usize {
        self.waiting.lock().as_ref().map_or(0, HashMap::len)
    }

    /// Prepares for the answer to the request of this number.
    pub fn call(self: &Arc<Self>, number: u64) -> Call {
        let (tx, told) = oneshot::channel();
        if let Some(waiting) = &mut *self.waiting.lock() {
            waiting.insert(number, Waiter::Answer(tx));
        }
        Call {
            connection: Arc::clone(self),
            number,
            heard: self.waiting.heard.load(Ordering::Relaxed),
            told,
        }
    }
}

impl Call {
    /// Queues the request's frame; false when the connection has ended and the frame certainly did not leave. Dropped before
    /// that, it did not leave either.
    pub async fn send(&self, frame: Bytes) -> bool {
        self.connection.tx.send(frame).await.is_ok()
    }

    /// Waits for the beginning of the answer; `None` when the connection has ended.
    pub async fn told(&mut self) -> Option<Told> {
        (&mut self.told).await.ok()
    }

    /// Ends a request whose answer did not begin in time, and the connection if nothing came on it meanwhile.
    pub fn give_up(self) {
        if self.connection.waiting.heard.load(Ordering::Relaxed) == self.heard {
            self.connection.is_given_up.store(true, Ordering::Relaxed);
        }
    }

    /// Returns the chunks of an answer, of which `first` has come. Taking them makes room for more.
    pub fn chunks(self, first: Piece, rest: Option<mpsc::Receiver<Tell>>) -> Chunks {
        let pieces = Pieces {
            call: self,
            next: Some(first),
            rest,
            taken: 0,
        };
        Box::pin(stream::unfold(Some(pieces), async |pieces| {
            let mut pieces = pieces?;
            match pieces.chunk().await {
                Ok(chunk) => Some((Ok(chunk?), Some(pieces))),
                Err(broken) => Some((Err(broken), None)),
            }
        }))
    }
}

impl Told {
    /// Takes the rest of the answer, if there is more.
    pub fn take_rest(&mut self) -> Option<mpsc::Receiver<Tell>> {
        self.rest.take()
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let waiter = self
            .connection
            .waiting
            .lock()
            .as_mut()
            .and_then(|waiting| waiting.remove(&self.number));
        if waiter.is_some() {
            cancel(&self.connection.tx, self.number);
        }
    }
}

/// Cancels the request of this number at the peer. Does not wait.
fn cancel(tx: &mpsc::Sender<Bytes>, number: u64) {
    let cancel = Request::frame(number, Ask::Cancel(Cancel {}));
    if let Err(mpsc::error::TrySendError::Full(cancel)) = tx.try_send(cancel)
        && let Ok(runtime) = Handle::try_current()
    {
        let tx = tx.clone();
        // If the connection ends first, so does the request.
        runtime.spawn(async move { tx.send(cancel).await.ok() });
    }
}

/// An answer that is being taken.
struct Pieces {
    call: Call,
    next: Option<Piece>,
    rest: Option<mpsc::Receiver<Tell>>,
    /// Frames that were taken and not yet made room for.
    taken: u32,
}

impl Pieces {
    /// Returns the next chunk; `None` at the end.
    async fn chunk(&mut self) -> Result<Option<Bytes>, Broken> {
        let Some(piece) = self.piece().await? else {
            return Ok(None);
        };
        if !piece.continues {
            return Ok(Some(piece.bytes));
        }
        let (mut chunk, mut memory) = (piece.bytes.to_vec(), HeldMemory::default());
        loop {
            let Some(piece) = self.piece().await? else {
                return Err(Broken("the answer ended within a chunk".to_owned()));
            };
            memory.try_set(chunk.len() + piece.bytes.len()).map_err(Broken)?;
            chunk.extend_from_slice(&piece.bytes);
            if !piece.continues {
                return Ok(Some(held(chunk)));
            }
        }
    }

    async fn piece(&mut self) -> Result<Option<Piece>, Broken> {
        if let Some(first) = self.next.take() {
            return Ok(Some(first));
        }
        let Some(rest) = &mut self.rest else { return Ok(None) };
        match rest.recv().await {
            Some(Tell::Piece(piece)) => {
                self.taken += 1;
                if self.taken >= WINDOW / 2 {
                    let more = Request::frame(self.call.number, Ask::More(std::mem::take(&mut self.taken)));
                    // If the connection has ended, the next piece says so.
                    self.call.connection.tx.send(more).await.ok();
                }
                Ok(Some(piece))
            }
            Some(Tell::End(_)) => Ok(None),
            Some(Tell::Broken(text)) => Err(Broken(text)),
            Some(_) => Err(Broken("the leader sent an answer to another question".to_owned())),
            None => Err(Broken("the connection to the leader broke".to_owned())),
        }
    }
}

/// The result of handing out a frame.
enum Handed {
    /// The frame was taken, or its request does not need it any more.
    Over,
    /// An answer begins for which nobody waits.
    Unwanted,
    /// The peer has sent more than it may.
    TooMuch,
}

impl Waiting {
    /// Locks the requests. Nothing panics under this lock, so a poisoned one still holds good data.
    fn lock(&self) -> MutexGuard<'_, Option<HashMap<u64, Waiter>>> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Hands a frame to the request that waits for it.
    fn hand_out(&self, number: u64, tell: Tell) -> Handed {
        self.heard.fetch_add(1, Ordering::Relaxed);
        let mut requests = self.lock();
        let Some(waiting) = &mut *requests else {
            return Handed::Over;
        };
        let has_more = matches!(&tell, Tell::Answer(answer) if !answer.is_complete);
        match waiting.remove(&number) {
            // The request was dropped meanwhile.
            None if has_more => Handed::Unwanted,
            None => Handed::Over,
            Some(Waiter::Answer(waiter)) => {
                let rest = has_more.then(|| {
                    // All that may be under way, and the last word.
                    let (tx, rx) = mpsc::channel(WINDOW as usize + 1);
                    waiting.insert(number, Waiter::Pieces(tx));
                    rx
                });
                drop(requests);
                waiter.send(Told { tell, rest }).ok();
                Handed::Over
            }
            Some(Waiter::Pieces(pieces)) => {
                let is_last = !matches!(tell, Tell::Piece(_));
                let handed = match pieces.try_send(tell) {
                    Err(mpsc::error::TrySendError::Full(_)) => Handed::TooMuch,
                    Ok(()) | Err(mpsc::error::TrySendError::Closed(_)) => Handed::Over,
                };
                if !is_last {
                    waiting.insert(number, Waiter::Pieces(pieces));
                }
                handed
            }
        }
    }
}

/// Hands each answer to the request that waits for it, until the connection ends or the peer breaks the rules.
async fn hand_out(mut replies: mpsc::Receiver<Bytes>, waiting: Arc<Waiting>, tx: mpsc::WeakSender<Bytes>) {
    while let Some(frame) = replies.recv().await {
        let Ok((number, tell)) = Reply::read(frame) else {
            break;
        };
        match waiting.hand_out(number, tell) {
            Handed::Over => {}
            Handed::Unwanted => {
                if let Some(tx) = tx.upgrade() {
                    cancel(&tx, number);
                }
            }
            Handed::TooMuch => {
                debug!(number, "a peer sent more of an answer than it may");
                break;
            }
        }
    }
    *waiting.lock() = None;
}
