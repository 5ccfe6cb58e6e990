//! Serves Hrana versions 1 and 2 over WebSocket, which multiplexes many streams on one connection.
//!
//! ```text
//!  socket ─► read ─┬─ stream 0: its requests in order ─┐
//!                  └─ stream 1: …                      ├─► write ─► socket
//! ```
//!
//! Streams run concurrently, so a stream that is waiting for the write lock cannot block the stream that holds the
//! lock. When the connection closes, its streams are closed and their transactions are rolled back.
//!
//! Invariant: an unauthenticated client is limited by [`LOGIN_TIMEOUT`] and [`LOGIN_BYTES_MAX`]. After authentication,
//! the client's requests and unread responses count against the memory budget.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{Sink, SinkExt, Stream, StreamExt};
use http_guard::connection::{BusyGuard, Rejection};
use hyper::header::{
    CONNECTION, HeaderMap, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, UPGRADE,
};
use hyper::http::request::Parts;
use hyper::upgrade::OnUpgrade;
use hyper::{Method, StatusCode};
use hyper_util::rt::TokioIo;
use memory::{OutputBuffer, Quota, Reservation, Share};
use parking_lot::Mutex;
use service::{
    AccessDenied, Caller, CallerIdentity, Credentials, NonLeaderPolicy, OnRevocation, Permission, ReadConsistency,
    Service,
};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::MissedTickBehavior;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{CloseCode, Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::frame::{CloseFrame, Frame, FrameHeader};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::ApiState;
use crate::libsql::message::{MESSAGE_BYTES_MAX, SocketMessage, SocketRequest, StreamRequest};
use crate::libsql::results::HranaError;
use crate::libsql::stored_sql::{StoredSql, entry_bytes};
use crate::libsql::stream::{self, HranaStream as Connected};
use crate::logins::{ConnectionLogins, OpenRequest, Stage, wait_for_stage};
use crate::request::{BodyFormat, DEFAULT_TIMEOUT, Params, estimate_parsing_overhead};
use crate::response::ApiResponse;

/// The supported WebSocket subprotocols, in order of preference.
const SUBPROTOCOLS: [&str; 2] = ["hrana2", "hrana1"];

/// How long a client has to authenticate before its socket is closed.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum number of bytes that a client may send before it authenticates.
const LOGIN_BYTES_MAX: usize = 4 * 1024;

/// A message up to this size is accepted even if the memory budget is exhausted.
const SMALL_MESSAGE_BYTES_MAX: usize = 32 * 1024;

/// Size of the socket's read buffer.
const READ_BUFFER_BYTES: usize = 8 * 1024;

/// Maximum size of an outgoing frame. Large responses are split into several frames, because the `tungstenite`
/// WebSocket library retains a buffer as large as the largest frame that it has sent.
const FRAME_BYTES_MAX: usize = 64 * 1024;

/// Maximum total size of the requests queued on a socket's streams. Reading from the socket pauses at this limit.
const QUEUED_BYTES_MAX: u32 = 256 * 1024;

/// Maximum number of streams per socket. Clients open a stream for each transaction and for each concurrent statement.
const STREAMS_MAX: usize = 256;

/// Approximate size of an idle stream's task and queue.
const STREAM_BYTES: usize = 8 * 1024;

/// Maximum number of queued requests per stream. Reading from the socket pauses at this limit.
const QUEUED_REQUESTS_MAX: usize = 64;

/// Maximum number of responses buffered for the client. Streams wait while the buffer is full.
const BUFFERED_RESPONSES_MAX: usize = 16;

/// How long the server tries to send its Close frame after a revocation.
const REVOKED_CLOSE_TIMEOUT: Duration = Duration::from_millis(100);

/// The HTTP connection on which a WebSocket runs.
pub struct Transport {
    /// The client's address.
    pub client: Option<SocketAddr>,
    /// Keeps the connection from being evicted as idle.
    pub busy: BusyGuard,
    /// `None` if no revocation can close the connection.
    pub logins: Option<Arc<ConnectionLogins>>,
}

/// Returns whether a request is a WebSocket upgrade.
pub fn is_upgrade(head: &Parts) -> bool {
    let is_websocket = |protocol: &HeaderValue| protocol.as_bytes().eq_ignore_ascii_case(b"websocket");
    head.method == Method::GET && head.headers.get(UPGRADE).is_some_and(is_websocket)
}

/// Accepts a WebSocket upgrade request. The client authenticates later, with the first message that it sends on the
/// WebSocket.
pub fn accept_upgrade(
    state: &ApiState,
    service: &Service,
    head: &mut Parts,
    params: &Params,
    transport: Transport,
) -> ApiResponse {
    let (Some(key), Some(upgrade)) = (
        head.headers.get(SEC_WEBSOCKET_KEY),
        head.extensions.remove::<OnUpgrade>(),
    ) else {
        return ApiResponse::failure(
            StatusCode::BAD_REQUEST,
            "WebSocket upgrade requires HTTP/1.1 and the Sec-WebSocket-Key header",
        );
    };
    let accept_key = HeaderValue::from_str(&derive_accept_key(key.as_bytes()));
    let Ok(accept_key) = accept_key else {
        unreachable!("Sec-WebSocket-Accept is Base64, which is always a valid HTTP header value")
    };
    let offered = head.headers.get_all(SEC_WEBSOCKET_PROTOCOL).iter();
    let offered: Vec<&str> = offered
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .map(str::trim)
        .collect();
    let mut headers = HeaderMap::new();
    headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(SEC_WEBSOCKET_ACCEPT, accept_key);
    if let Some(version) = SUBPROTOCOLS.iter().find(|version| offered.contains(version)) {
        headers.insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(version));
    }
    let service = service.clone();
    let stall_timeout = state.ingress.options.reads.stall_timeout;
    let consistency = params.session_consistency();
    tokio::spawn(async move {
        match upgrade.await {
            Ok(socket) => serve_websocket(service, TokioIo::new(socket), transport, consistency, stall_timeout).await,
            Err(error) => tracing::debug!(%error, "WebSocket upgrade failed"),
        }
    });
    ApiResponse::empty(StatusCode::SWITCHING_PROTOCOLS).with_headers(headers)
}

/// State that a [`Connection`] shares with its [`MeteredSocket`].
#[derive(Default)]
struct SocketMeter {
    is_logged_in: AtomicBool,
    /// Bytes received since the last complete message or, before authentication, since the socket opened.
    bytes: AtomicUsize,
    /// The quota of the user who has last authenticated, if that user is restricted to specific tables.
    quota: Mutex<Option<Arc<Quota>>>,
}

/// A socket wrapper that counts incoming bytes. A read fails if an unauthenticated client has sent more than
/// [`LOGIN_BYTES_MAX`], or if the current message does not fit in memory.
struct MeteredSocket<S> {
    socket: S,
    meter: Arc<SocketMeter>,
    /// The memory reserved for the read buffer. It is sized for the largest message so far, because the `tungstenite`
    /// WebSocket library never shrinks that buffer.
    memory: Reservation,
    frames: FrameTracker,
}

/// Follows the frame headers that a client sends. `tungstenite` allocates the declared length of a frame before its
/// payload arrives. That occupies only address space, but a few hundred headers would exhaust it on 32 bits.
#[derive(Default)]
struct FrameTracker {
    incomplete_header: Vec<u8>,
    /// The payload length in the latest header.
    declared_bytes: usize,
    payload_bytes_left: usize,
}

impl FrameTracker {
    fn advance(&mut self, mut input: &[u8]) -> io::Result<()> {
        loop {
            let payload_bytes = self.payload_bytes_left.min(input.len());
            self.payload_bytes_left -= payload_bytes;
            let Some((byte, rest)) = input[payload_bytes..].split_first() else {
                return Ok(());
            };
            input = rest;
            self.incomplete_header.push(*byte);
            let parsed = FrameHeader::parse(&mut io::Cursor::new(&self.incomplete_header));
            if let Some((_, length)) = parsed.map_err(io::Error::other)? {
                self.incomplete_header.clear();
                self.declared_bytes = usize::try_from(length).unwrap_or(usize::MAX);
                self.payload_bytes_left = self.declared_bytes;
            }
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for MeteredSocket<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let bytes = self.meter.bytes.load(Ordering::Relaxed).max(self.frames.declared_bytes);
        let is_allowed = bytes <= LOGIN_BYTES_MAX || self.meter.is_logged_in.load(Ordering::Relaxed);
        let buffer_bytes = bytes.saturating_sub(SMALL_MESSAGE_BYTES_MAX).max(self.memory.bytes());
        if buffer_bytes > self.memory.bytes() {
            let quota = self.meter.quota.lock().clone();
            self.memory.set_quota(quota);
        }
        if !is_allowed || self.memory.try_resize(buffer_bytes).is_err() {
            return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
        }
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.socket).poll_read(context, buffer);
        self.meter
            .bytes
            .fetch_add(buffer.filled().len() - before, Ordering::Relaxed);
        if cfg!(target_pointer_width = "32") {
            self.frames.advance(&buffer.filled()[before..])?;
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for MeteredSocket<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

/// Time between two pings. Gateways close a connection without traffic, typically after 30 or 60 seconds, even while a
/// statement is running.
const PING_INTERVAL: Duration = Duration::from_secs(15);

/// The server closes a connection on which nothing, not even a pong, has arrived for this long.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(120);

/// The server closes a connection that has a large read buffer and no streams after this long without a request.
const LARGE_BUFFER_IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Serves a socket until one side closes it, or its credentials are revoked.
async fn serve_websocket(
    service: Service,
    socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    transport: Transport,
    consistency: ReadConsistency,
    stall_timeout: Duration,
) {
    let _input = transport.busy.consume_input();
    let logins = transport.logins.clone();
    let meter = Arc::<SocketMeter>::default();
    let socket = MeteredSocket {
        socket,
        meter: Arc::clone(&meter),
        memory: Reservation::new(Share::Requests),
        frames: FrameTracker::default(),
    };
    let config = WebSocketConfig::default().read_buffer_size(READ_BUFFER_BYTES);
    let socket = WebSocketStream::from_raw_socket(socket, Role::Server, Some(config)).await;
    let (mut writer, mut reader) = socket.split();
    let (responses, receiver) = mpsc::channel(BUFFERED_RESPONSES_MAX);
    let connection = Connection {
        service,
        transport,
        login: None,
        consistency,
        identity: Err(HranaError::new(
            "AUTH_HEADER_NOT_FOUND",
            "not authenticated; the first message must be a hello message",
        )),
        meter,
        queue_capacity: Arc::new(Semaphore::new(QUEUED_BYTES_MAX as usize)),
        stored_sql: StoredSql::default(),
        stored_sql_memory: Reservation::new(Share::Requests),
        streams: HashMap::new(),
        responses,
    };
    let serving = async {
        let mut writing = pin!(write_responses(&mut writer, receiver, stall_timeout));
        tokio::select! {
            ending = connection.read_messages(&mut reader) => writing.await.map(|()| ending),
            written = &mut writing => written.map(|()| Ending::Normal),
        }
    };
    // A draining socket is still served, so that its client receives errors and can authenticate again.
    let ending = tokio::select! {
        ending = serving => ending,
        () = wait_for_stage(logins.as_deref(), Stage::Closed) => Ok(Ending::Revoked),
    };
    if let (Ok(ending), Ok(socket)) = (ending, writer.reunite(reader)) {
        let timeout = match ending {
            Ending::Revoked => REVOKED_CLOSE_TIMEOUT,
            Ending::Normal | Ending::TooLarge(_) => stall_timeout,
        };
        tokio::time::timeout(timeout, close_socket(socket, ending)).await.ok();
    }
}

/// Why the server closes a WebSocket.
#[derive(Clone, Copy)]
enum Ending {
    /// The client has closed the socket, violated the protocol or timed out.
    Normal,
    /// A message was too large. The client receives this reason, which can have at most 123 bytes.
    TooLarge(&'static str),
    Revoked,
}

const MESSAGE_TOO_LARGE: Ending =
    Ending::TooLarge("the request exceeds the size limit for a WebSocket; send less data per request");
const OUT_OF_MEMORY: Ending = Ending::TooLarge(
    "the request needs more memory than this node has left; send less data per request, or give the node more memory",
);

fn classify_read_error(error: &Error) -> Ending {
    match error {
        Error::Capacity(_) => MESSAGE_TOO_LARGE,
        Error::Io(error) if error.kind() == io::ErrorKind::OutOfMemory => OUT_OF_MEMORY,
        _ => Ending::Normal,
    }
}

/// Sends the Close frame for `ending`.
async fn close_socket<S: AsyncRead + AsyncWrite + Unpin>(
    mut socket: WebSocketStream<MeteredSocket<S>>,
    ending: Ending,
) -> Result<(), Error> {
    let make_frame = |code, reason: &'static str| CloseFrame {
        code,
        reason: reason.into(),
    };
    match ending {
        Ending::Normal => socket.close(None).await,
        Ending::Revoked => {
            let reason = "the credentials of this connection were revoked";
            socket.close(Some(make_frame(CloseCode::Policy, reason))).await
        }
        Ending::TooLarge(reason) => {
            socket.close(Some(make_frame(CloseCode::Size, reason))).await?;
            // The client may still be sending. Closing with unread data would reset the connection, and the client would
            // lose the reason.
            let mut socket = socket.into_inner().socket;
            socket.shutdown().await?;
            tokio::io::copy(&mut socket, &mut tokio::io::sink()).await?;
            Ok(())
        }
    }
}

/// Sends responses and pings until all streams have ended. Fails if the client disconnects, or if sending a frame takes
/// longer than `stall_timeout`.
async fn write_responses(
    mut writer: impl Sink<Message, Error = Error> + Unpin,
    mut responses: mpsc::Receiver<Message>,
    stall_timeout: Duration,
) -> Result<(), Error> {
    let mut pings = tokio::time::interval_at(tokio::time::Instant::now() + PING_INTERVAL, PING_INTERVAL);
    pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let message = tokio::select! {
            biased;
            _ = pings.tick() => Some(Message::Ping(Bytes::new())),
            response = responses.recv() => response,
        };
        let Some(message) = message else { return Ok(()) };
        for frame in split_into_frames(message) {
            let sent = tokio::time::timeout(stall_timeout, writer.send(frame)).await;
            sent.map_err(io::Error::from)??;
        }
    }
}

/// Splits a large text message into frames.
fn split_into_frames(message: Message) -> Vec<Message> {
    let mut rest: Bytes = match message {
        Message::Text(text) if text.len() > FRAME_BYTES_MAX => text.into(),
        whole => return vec![whole],
    };
    let mut frames = Vec::new();
    while !rest.is_empty() {
        let kind = if frames.is_empty() { Data::Text } else { Data::Continue };
        let fragment = rest.split_to(rest.len().min(FRAME_BYTES_MAX));
        frames.push(Message::Frame(Frame::message(
            fragment,
            OpCode::Data(kind),
            rest.is_empty(),
        )));
    }
    frames
}

/// A request that is queued for its stream.
struct QueuedRequest {
    id: i32,
    request: StreamRequest,
    /// The client's permissions when the request arrived.
    identity: CallerIdentity,
    login: Option<OpenRequest>,
    received_at: Instant,
    /// The permits that count this request's size against [`QUEUED_BYTES_MAX`] while the request is queued.
    permit: Option<OwnedSemaphorePermit>,
    memory: Reservation,
}

/// The state of a WebSocket connection, owned by the task that reads from it.
struct Connection {
    service: Service,
    transport: Transport,
    /// The login of the last successful `hello` message.
    login: Option<OpenRequest>,
    consistency: ReadConsistency,
    /// The authenticated client, or the authentication error.
    identity: Result<CallerIdentity, HranaError>,
    meter: Arc<SocketMeter>,
    /// Limits the total size of queued requests, with one permit per byte.
    queue_capacity: Arc<Semaphore>,
    /// Stored SQL by ID, shared by all streams.
    stored_sql: StoredSql,
    stored_sql_memory: Reservation,
    /// The request queue of each open stream, keyed by stream ID. Each stream runs in its own task.
    streams: HashMap<i32, mpsc::Sender<QueuedRequest>>,
    responses: mpsc::Sender<Message>,
}

impl Connection {
    /// Reads messages until the client closes the socket, violates the protocol, times out or sends too much.
    async fn read_messages(mut self, mut messages: impl Stream<Item = Result<Message, Error>> + Unpin) -> Ending {
        let opened_at = tokio::time::Instant::now();
        let mut last_request_at = opened_at;
        let mut has_large_buffer = false;
        loop {
            let is_logged_in = self.meter.is_logged_in.load(Ordering::Relaxed);
            let timeout = if !is_logged_in {
                LOGIN_TIMEOUT.saturating_sub(opened_at.elapsed())
            } else if has_large_buffer && self.streams.is_empty() {
                // Closing the socket is the only way to free its read buffer. The client has no open streams, so it
                // can reconnect.
                LARGE_BUFFER_IDLE_TIMEOUT.saturating_sub(last_request_at.elapsed())
            } else {
                SILENCE_TIMEOUT
            };
            let message = match tokio::time::timeout(timeout, messages.next()).await {
                Ok(Some(Ok(message))) => message,
                Ok(Some(Err(error))) if is_logged_in => return classify_read_error(&error),
                _ => return Ending::Normal,
            };
            if is_logged_in {
                self.meter.bytes.store(0, Ordering::Relaxed);
            }
            let text = match &message {
                Message::Text(text) => text.as_str(),
                Message::Close(_) => return Ending::Normal,
                _ => continue,
            };
            last_request_at = tokio::time::Instant::now();
            has_large_buffer |= text.len() > QUEUED_BYTES_MAX as usize;
            if text.len() > MESSAGE_BYTES_MAX {
                return MESSAGE_TOO_LARGE;
            }
            let overhead = estimate_parsing_overhead(text.as_bytes(), BodyFormat::Other);
            if overhead > Share::Requests.reservation_max() {
                return OUT_OF_MEMORY;
            }
            let response = match SocketMessage::parse(text) {
                Ok(SocketMessage::Hello(token)) => match self.log_in(token).await {
                    Ok(response) => Some(response),
                    Err(rejection) => {
                        let error = HranaError::new("CONNECTIONS_TOO_MANY", rejection.to_string());
                        self.responses.send(hello_error(&error)).await.ok();
                        return Ending::Normal;
                    }
                },
                Ok(SocketMessage::Request(id, request)) => {
                    self.handle_request(id, request, text.len() + overhead).await
                }
                Err(invalid) => {
                    tracing::debug!(%invalid, "closing WebSocket after a protocol error");
                    return Ending::Normal;
                }
            };
            if let Some(response) = response
                && self.responses.send(response).await.is_err()
            {
                return Ending::Normal;
            }
        }
    }

    /// Handles a `hello` message, and returns the response. Fails if the socket must be closed.
    async fn log_in(&mut self, token: Option<String>) -> Result<Message, Rejection> {
        self.authenticate(
            token.filter(|token| !token.is_empty()).map(Credentials::token),
            self.transport.client,
        )
        .await;
        let identity = match &self.identity {
            Ok(identity) => identity,
            Err(error) => return Ok(hello_error(error)),
        };
        if let Some(logins) = &self.transport.logins {
            self.login = Some(logins.open_request(identity, Permission::Query)?);
        }
        self.meter.is_logged_in.store(true, Ordering::Relaxed);
        self.transport.busy.trust();
        Ok(Message::text("{\"type\":\"hello_ok\"}"))
    }

    async fn authenticate(&mut self, credentials: Option<Credentials>, from: Option<SocketAddr>) {
        let access = self.service.access();
        let authorized = access.authorize(credentials, Permission::Query, from).await;
        if let Ok(identity) = &authorized {
            *self.meter.quota.lock() = self.service.ingress().find_request_quota(identity.restricted_user());
        }
        self.identity = authorized.map_err(authentication_error);
    }

    /// Returns an empty reservation within the quota of the client's user.
    fn new_reservation(&self) -> Reservation {
        Reservation::with_quota(Share::Requests, self.meter.quota.lock().clone())
    }

    fn open_stream(&mut self, stream_id: i32, identity: CallerIdentity) -> Result<(), HranaError> {
        if self.streams.len() >= STREAMS_MAX {
            let message = format!("too many streams on this WebSocket (limit {STREAMS_MAX}); close unused streams");
            return Err(HranaError::new("STREAMS_TOO_MANY", message));
        }
        let mut memory = self.new_reservation();
        memory.try_resize(STREAM_BYTES)?;
        let (requests, receiver) = mpsc::channel(QUEUED_REQUESTS_MAX);
        self.streams.insert(stream_id, requests);
        tokio::spawn(run_stream(
            self.service.clone(),
            identity,
            self.transport.client,
            self.consistency,
            receiver,
            self.responses.clone(),
            memory,
        ));
        Ok(())
    }

    /// Handles a request that arrived in a message of `bytes` bytes. Returns the response, or `None` if the request was
    /// queued on a stream, whose task sends the response later.
    async fn handle_request(&mut self, id: i32, hrana_request: SocketRequest, bytes: usize) -> Option<Message> {
        if let Ok(identity) = &self.identity {
            // Authenticate again, because the users file may have changed.
            self.authenticate(identity.credentials().cloned(), None).await;
        }
        let identity = match &self.identity {
            Ok(identity) => identity.clone(),
            Err(error) => return Some(error_response(id, error)),
        };
        let name = match hrana_request {
            SocketRequest::OpenStream(target_id) => {
                if let Err(error) = self.open_stream(target_id, identity) {
                    return Some(error_response(id, &error));
                }
                "open_stream"
            }
            SocketRequest::StoreSql(target_id, text) => {
                self.stored_sql_memory.set_quota(self.meter.quota.lock().clone());
                let reserved = self
                    .stored_sql_memory
                    .try_grow(entry_bytes(&text))
                    .map_err(HranaError::from);
                let stored = reserved.and_then(|()| self.stored_sql.insert(target_id, text));
                self.stored_sql_memory.resize(self.stored_sql.bytes());
                if let Err(error) = stored {
                    return Some(error_response(id, &error));
                }
                "store_sql"
            }
            SocketRequest::CloseSql(target_id) => {
                self.stored_sql.remove(target_id);
                self.stored_sql_memory.resize(self.stored_sql.bytes());
                "close_sql"
            }
            SocketRequest::OnStream(target_id, hrana_request) => {
                let queued = QueuedRequest {
                    id,
                    request: hrana_request,
                    identity,
                    login: self.login.clone(),
                    received_at: Instant::now(),
                    permit: None,
                    memory: self.new_reservation(),
                };
                let sent = self.queue_on_stream(target_id, queued, bytes).await;
                return sent.err().map(|error| error_response(id, &error));
            }
        };
        Some(Message::text(format!(
            "{{\"type\":\"response_ok\",\"request_id\":{id},\"response\":{{\"type\":\"{name}\"}}}}"
        )))
    }

    /// Queues a request on the stream `stream_id`, waiting if the queue is full. `bytes` is the size of the WebSocket
    /// message that contained the request.
    async fn queue_on_stream(
        &mut self,
        stream_id: i32,
        mut queued: QueuedRequest,
        bytes: usize,
    ) -> Result<(), HranaError> {
        // Replace the IDs of stored SQL with the SQL text now, because a `close_sql` request may remove the text before
        // this request runs.
        self.stored_sql
            .expand(queued.request.sql_sources(), &mut queued.memory)?;
        let bytes = bytes + queued.memory.bytes();
        match (queued.identity.restricted_user(), &queued.request) {
            // Accept a small request even if the memory budget is exhausted. It may be a COMMIT or `close_stream`,
            // which frees more memory than it uses.
            (None, _) if bytes <= SMALL_MESSAGE_BYTES_MAX => queued.memory.resize(bytes),
            // A restricted user has no transactions, and could exceed the quota with many sockets.
            (Some(_), StreamRequest::CloseStream) => {}
            _ => queued.memory.try_resize(bytes)?,
        }
        let share = bytes.min(QUEUED_BYTES_MAX as usize) as u32;
        queued.permit = Arc::clone(&self.queue_capacity).acquire_many_owned(share).await.ok();
        let stream = match queued.request {
            StreamRequest::CloseStream => self.streams.remove(&stream_id),
            _ => self.streams.get(&stream_id).cloned(),
        };
        let expired = || HranaError::new("STREAM_EXPIRED", format!("stream {stream_id} does not exist"));
        stream.ok_or_else(expired)?.send(queued).await.map_err(|_| expired())
    }
}

/// Runs one stream's requests until the stream or its socket is closed.
async fn run_stream(
    service: Service,
    identity: CallerIdentity,
    client: Option<SocketAddr>,
    consistency: ReadConsistency,
    mut requests: mpsc::Receiver<QueuedRequest>,
    responses: mpsc::Sender<Message>,
    _memory: Reservation,
) {
    let caller = |identity| Caller {
        client,
        started_at: Instant::now(),
        timeout: DEFAULT_TIMEOUT,
        non_leader_policy: NonLeaderPolicy::Forward,
        identity,
        on_revocation: OnRevocation::End,
    };
    let mut stream = stream::StreamState::default();
    while let Some(queued) = requests.recv().await {
        drop(queued.permit);
        let id = queued.id;
        let mut identity = Ok(queued.identity);
        // The request may have waited behind many others.
        if let Ok(earlier) = &identity
            && service.access().is_outdated(queued.received_at)
        {
            identity = service.access().reauthorize(earlier, Permission::Query).await;
        }
        let response = match identity {
            Ok(identity) => {
                let _possible_write = queued.login.as_ref().map(OpenRequest::begin_possible_write);
                let caller = caller(identity);
                let mut resumed = Connected::resume(&service, &caller, stream, consistency);
                let response = respond(&mut resumed, id, queued.request).await;
                stream = resumed.into_state();
                response
            }
            Err(denied) => error_response(id, &authentication_error(denied)),
        };
        if responses.send(response).await.is_err() {
            break;
        }
    }
    let caller = caller(identity);
    Connected::resume(&service, &caller, stream, consistency).close().await;
}

/// Runs the request `id`, and returns its response.
async fn respond(stream: &mut Connected<'_>, id: i32, request: StreamRequest) -> Message {
    let prefix = format!("{{\"type\":\"response_ok\",\"request_id\":{id},\"response\":");
    let mut out = OutputBuffer::from(prefix.as_bytes());
    match stream.handle_request(request, &mut out).await {
        Ok(()) => {
            out.push(b'}');
            text_message(out)
        }
        Err(error) => error_response(id, &error),
    }
}

fn authentication_error(denied: AccessDenied) -> HranaError {
    HranaError::new("AUTH_JWT_INVALID", denied.to_string())
}

fn hello_error(error: &HranaError) -> Message {
    finish_message_with_error("{\"type\":\"hello_error\",\"error\":", error)
}

/// Returns the response for a failed request.
fn error_response(id: i32, error: &HranaError) -> Message {
    let prefix = format!("{{\"type\":\"response_error\",\"request_id\":{id},\"error\":");
    finish_message_with_error(&prefix, error)
}

/// Appends `error` and the closing brace to the partial JSON message `prefix`.
fn finish_message_with_error(prefix: &str, error: &HranaError) -> Message {
    let mut out = OutputBuffer::from(prefix.as_bytes());
    error.write(&mut out);
    out.push(b'}');
    text_message(out)
}

fn text_message(mut json: OutputBuffer) -> Message {
    // The conversion cannot fail, because the JSON encoder replaces any invalid UTF-8 that it reads from the database.
    Message::Text(json.take().try_into().unwrap_or_default())
}
