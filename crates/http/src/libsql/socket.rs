//! Serves the protocol over WebSocket: many streams on one connection, in versions 1 and 2.
//!
//! ```text
//!  socket ─► read ─┬─ stream 0: its requests in order ─┐
//!                  └─ stream 1: …                      ├─► write ─► socket
//! ```
//!
//! Streams run at the same time, so that one that waits for its turn to write does not hold up the one that has it.
//! A connection that ends closes its streams, and undoes their transactions.
//!
//! Invariant: until a client has logged in, it has [`LOGIN_TIME_MAX`] and [`LOGIN_BYTES_MAX`]. After that, what it sends and what
//! it has not read counts among the memory for reads.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{Sink, SinkExt, Stream, StreamExt};
use hyper::header::{
    CONNECTION, HeaderMap, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, UPGRADE,
};
use hyper::http::request::Parts;
use hyper::upgrade::OnUpgrade;
use hyper::{Method, StatusCode};
use hyper_util::rt::TokioIo;
use service::{Caller, Credentials, HeldMemory, Identity, Permission, UnlessLeader};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit, mpsc};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::ApiState;
use crate::connection_limits::Busy;
use crate::libsql::message::{SocketMessage, SocketRequest, StreamRequest};
use crate::libsql::results::StatementError;
use crate::libsql::stream::{self, Stream as Connected, TEXTS_BYTES_MAX};
use crate::request::TIMEOUT;
use crate::request::parsing_overhead;
use crate::response::ApiResponse;

/// The versions that are spoken, as subprotocols, the best first.
const VERSIONS: [&str; 2] = ["hrana2", "hrana1"];

/// Time after which a socket is closed whose client has not logged in.
const LOGIN_TIME_MAX: Duration = Duration::from_secs(10);

/// Bytes after which a socket is closed whose client has not logged in.
const LOGIN_BYTES_MAX: usize = 32 * 1024;

/// Bytes that are read from a socket at a time.
const READ_BYTES: usize = 8 * 1024;

/// Bytes of a frame. Long answers leave in several: the library keeps a buffer as large as the longest one.
const FRAME_BYTES_MAX: usize = 64 * 1024;

/// Bytes of the requests that wait on all streams of a socket. While there are more, nothing is read from the socket.
const WAITING_BYTES_MAX: u32 = 256 * 1024;

/// WebSockets whose clients are logged in at a time. Further logins are refused.
const SOCKETS_MAX: usize = 1024;

/// Streams of one socket. Clients open one for each transaction, and as many as they run statements at the same time.
const STREAMS_MAX: usize = 256;

/// Requests of one stream that wait. While there are more, nothing is read from the socket.
const REQUESTS_MAX: usize = 64;

/// Answers that wait for the client. While there are more, its streams wait.
const ANSWERS_MAX: usize = 16;

/// Checks whether a request asks for a WebSocket.
pub fn is_upgrade(head: &Parts) -> bool {
    let upgrade = head.headers.get(UPGRADE).map(HeaderValue::as_bytes);
    head.method == Method::GET && upgrade.is_some_and(|upgrade| upgrade.eq_ignore_ascii_case(b"websocket"))
}

/// Accepts a WebSocket. Its client logs in with the first message.
pub fn accept(state: &Arc<ApiState>, head: &mut Parts, client: Option<SocketAddr>) -> ApiResponse {
    let (Some(key), Some(upgrade)) = (
        head.headers.get(SEC_WEBSOCKET_KEY),
        head.extensions.remove::<OnUpgrade>(),
    ) else {
        return ApiResponse::failure(
            StatusCode::BAD_REQUEST,
            "a WebSocket needs HTTP/1.1 and the header Sec-WebSocket-Key",
        );
    };
    let accepted = HeaderValue::from_str(&derive_accept_key(key.as_bytes()));
    let Ok(accepted) = accepted else {
        unreachable!("base64 is valid in a header")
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
    headers.insert(SEC_WEBSOCKET_ACCEPT, accepted);
    if let Some(version) = VERSIONS.iter().find(|version| offered.contains(version)) {
        headers.insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(version));
    }
    let state = Arc::clone(state);
    let busy = head.extensions.remove::<Busy>();
    tokio::spawn(async move {
        let _busy = busy;
        match upgrade.await {
            Ok(socket) => serve(state, TokioIo::new(socket), client).await,
            Err(error) => tracing::debug!(%error, "no WebSocket"),
        }
    });
    ApiResponse::empty(StatusCode::SWITCHING_PROTOCOLS).with_headers(headers)
}

/// The places of the sockets whose clients are logged in.
static PLACES: Semaphore = Semaphore::const_new(SOCKETS_MAX);

/// State that a [`Connection`] shares with its [`MeteredSocket`].
#[derive(Default)]
struct Meter {
    is_logged_in: AtomicBool,
    /// Bytes that were received since the last whole message, or since the start while nobody is logged in.
    bytes: AtomicUsize,
}

/// A socket that fails when it receives more of a message than there is memory for.
struct MeteredSocket<S> {
    socket: S,
    meter: Arc<Meter>,
    memory: HeldMemory,
}

impl<S: AsyncRead + Unpin> AsyncRead for MeteredSocket<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let bytes = self.meter.bytes.load(Ordering::Relaxed);
        let is_allowed = bytes <= LOGIN_BYTES_MAX || self.meter.is_logged_in.load(Ordering::Relaxed);
        if !is_allowed || self.memory.try_set(bytes).is_err() {
            return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
        }
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.socket).poll_read(context, buffer);
        self.meter
            .bytes
            .fetch_add(buffer.filled().len() - before, Ordering::Relaxed);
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

/// Time without a message after which the client must answer a ping. After a second one it is gone.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// Serves a socket until one side closes it.
async fn serve(
    state: Arc<ApiState>,
    socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    client: Option<SocketAddr>,
) {
    let meter = Arc::<Meter>::default();
    let socket = MeteredSocket {
        socket,
        meter: Arc::clone(&meter),
        memory: HeldMemory::default(),
    };
    let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
    let socket = WebSocketStream::from_raw_socket(socket, Role::Server, Some(config)).await;
    let (writer, reader) = socket.split();
    let (answers, waiting) = mpsc::channel(ANSWERS_MAX);
    let connection = Connection {
        state,
        client,
        identity: Err(StatementError::new(
            "AUTH_HEADER_NOT_FOUND",
            "the first message must be hello",
        )),
        place: None,
        meter,
        room: Arc::new(Semaphore::new(WAITING_BYTES_MAX as usize)),
        texts: BTreeMap::new(),
        texts_memory: HeldMemory::default(),
        streams: HashMap::new(),
        answers,
    };
    tokio::join!(connection.read(reader), write(writer, waiting));
}

/// Sends answers until all streams have ended, or the client has gone.
async fn write(mut writer: impl Sink<Message> + Unpin, mut answers: mpsc::Receiver<Message>) {
    while let Some(answer) = answers.recv().await {
        for frame in frames(answer) {
            if writer.send(frame).await.is_err() {
                return;
            }
        }
    }
    writer.close().await.ok();
}

/// Splits a long text into frames.
fn frames(message: Message) -> Vec<Message> {
    let mut rest: Bytes = match message {
        Message::Text(text) if text.len() > FRAME_BYTES_MAX => text.into(),
        whole => return vec![whole],
    };
    let mut frames = Vec::new();
    while !rest.is_empty() {
        let kind = if frames.is_empty() { Data::Text } else { Data::Continue };
        let piece = rest.split_to(rest.len().min(FRAME_BYTES_MAX));
        frames.push(Message::Frame(Frame::message(
            piece,
            OpCode::Data(kind),
            rest.is_empty(),
        )));
    }
    frames
}

/// A request on its way to its stream.
struct QueuedRequest {
    id: i32,
    request: StreamRequest,
    /// The client's permissions when the request came.
    identity: Identity,
    /// Its part of [`WAITING_BYTES_MAX`].
    room: Option<OwnedSemaphorePermit>,
    memory: HeldMemory,
}

/// The reading half of a socket.
struct Connection {
    state: Arc<ApiState>,
    client: Option<SocketAddr>,
    /// The client as it has logged in, or the reason why it has not.
    identity: Result<Identity, StatementError>,
    /// The place among [`SOCKETS_MAX`], from the first login on.
    place: Option<SemaphorePermit<'static>>,
    meter: Arc<Meter>,
    /// Room for requests that wait, in bytes.
    room: Arc<Semaphore>,
    /// Texts that the client has stored: they belong to all streams.
    texts: BTreeMap<i32, String>,
    texts_memory: HeldMemory,
    /// Streams by their numbers; each runs in a task of its own.
    streams: HashMap<i32, mpsc::Sender<QueuedRequest>>,
    answers: mpsc::Sender<Message>,
}

impl Connection {
    /// Reads messages until the client closes the socket, breaks the protocol, or has gone.
    async fn read(mut self, mut messages: impl Stream<Item = Result<Message, Error>> + Unpin) {
        let (began, mut is_silent) = (tokio::time::Instant::now(), false);
        loop {
            let time_max = match self.place {
                Some(_) => SILENCE_MAX,
                None => LOGIN_TIME_MAX.saturating_sub(began.elapsed()),
            };
            let message = match tokio::time::timeout(time_max, messages.next()).await {
                Ok(Some(Ok(message))) => message,
                Ok(Some(Err(_)) | None) => return,
                Err(_) if is_silent || self.place.is_none() => return,
                Err(_) => {
                    is_silent = true;
                    if self.answers.send(Message::Ping(Bytes::new())).await.is_err() {
                        return;
                    }
                    continue;
                }
            };
            is_silent = false;
            if self.place.is_some() {
                self.meter.bytes.store(0, Ordering::Relaxed);
            }
            let text = match &message {
                Message::Text(text) => text.as_str(),
                Message::Close(_) => return,
                _ => continue,
            };
            let answer = match SocketMessage::read(text) {
                Ok(SocketMessage::Hello(token)) => Some(self.log_in(token).await),
                Ok(SocketMessage::Request(id, request)) => {
                    let bytes = text.len() + parsing_overhead(text.as_bytes());
                    self.request(id, request, bytes).await
                }
                Err(invalid) => {
                    tracing::debug!(%invalid, "WebSocket closed");
                    return;
                }
            };
            if let Some(answer) = answer
                && self.answers.send(answer).await.is_err()
            {
                return;
            }
        }
    }

    async fn log_in(&mut self, token: Option<String>) -> Message {
        self.admit(token.filter(|token| !token.is_empty()).map(Credentials::token))
            .await;
        if self.identity.is_ok() && self.place.is_none() {
            self.place = PLACES.try_acquire().ok();
            self.meter.is_logged_in.store(self.place.is_some(), Ordering::Relaxed);
            if self.place.is_none() {
                let message = "too many WebSockets to this node: close idle ones";
                self.identity = Err(StatementError::new("SQLITE_BUSY", message));
            }
        }
        match &self.identity {
            Ok(_) => Message::text("{\"type\":\"hello_ok\"}"),
            Err(error) => with_error(b"{\"type\":\"hello_error\",\"error\":".to_vec(), error),
        }
    }

    async fn admit(&mut self, shown: Option<Credentials>) {
        let access = self.state.service.access();
        let admitted = access.admit(shown, Permission::Query, self.client).await;
        self.identity = admitted.map_err(|denied| StatementError::new("AUTH_JWT_INVALID", denied.to_string()));
    }

    /// Takes a request whose message had `bytes`. Returns the answer, unless a stream will send it.
    async fn request(&mut self, id: i32, request: SocketRequest, bytes: usize) -> Option<Message> {
        if let Ok(identity) = &self.identity {
            // The file of users may have changed.
            self.admit(identity.credentials().cloned()).await;
        }
        let identity = match &self.identity {
            Ok(identity) => identity.clone(),
            Err(error) => return Some(failed(id, error)),
        };
        let name = match request {
            SocketRequest::OpenStream(_) if self.streams.len() >= STREAMS_MAX => {
                let message = format!("a WebSocket has {STREAMS_MAX} streams at most: close some");
                return Some(failed(id, &StatementError::new("STREAMS_TOO_MANY", message)));
            }
            SocketRequest::OpenStream(number) => {
                let (requests, waiting) = mpsc::channel(REQUESTS_MAX);
                self.streams.insert(number, requests);
                let (state, answers) = (Arc::clone(&self.state), self.answers.clone());
                tokio::spawn(run_stream(state, (identity, self.client), waiting, answers));
                "open_stream"
            }
            SocketRequest::StoreSql(number, text) => {
                let bytes = self.texts.values().map(String::len).sum::<usize>() + text.len();
                if bytes > TEXTS_BYTES_MAX || self.texts_memory.try_set(bytes).is_err() {
                    let error = StatementError::new("SQL_STORE_TOO_LARGE", "too much SQL is stored: close some of it");
                    return Some(failed(id, &error));
                }
                self.texts.insert(number, text);
                "store_sql"
            }
            SocketRequest::CloseSql(number) => {
                self.texts.remove(&number);
                "close_sql"
            }
            SocketRequest::OnStream(number, request) => {
                let queued = QueuedRequest {
                    id,
                    request,
                    identity,
                    room: None,
                    memory: HeldMemory::default(),
                };
                let sent = self.send(number, queued, bytes).await;
                return sent.err().map(|error| failed(id, &error));
            }
        };
        Some(Message::text(format!(
            "{{\"type\":\"response_ok\",\"request_id\":{id},\"response\":{{\"type\":\"{name}\"}}}}"
        )))
    }

    /// Sends a request whose message had `bytes` to the stream `number`, once there is room for it.
    async fn send(&mut self, number: i32, mut queued: QueuedRequest, bytes: usize) -> Result<(), StatementError> {
        let bytes = bytes + queued.request.stored_bytes(&self.texts);
        let too_large = |message| StatementError::new("SQLITE_TOOBIG", message);
        queued.memory.try_set(bytes).map_err(too_large)?;
        queued.request.insert_texts(&self.texts);
        let share = bytes.min(WAITING_BYTES_MAX as usize) as u32;
        queued.room = Arc::clone(&self.room).acquire_many_owned(share).await.ok();
        let stream = match queued.request {
            StreamRequest::CloseStream => self.streams.remove(&number),
            _ => self.streams.get(&number).cloned(),
        };
        let expired = || StatementError::new("STREAM_EXPIRED", format!("there is no stream {number}"));
        stream.ok_or_else(expired)?.send(queued).await.map_err(|_| expired())
    }
}

/// Runs the requests of one stream, until it is closed or its socket has gone.
async fn run_stream(
    state: Arc<ApiState>,
    (identity, client): (Identity, Option<SocketAddr>),
    mut requests: mpsc::Receiver<QueuedRequest>,
    answers: mpsc::Sender<Message>,
) {
    let caller = |identity| Caller {
        client,
        began: Instant::now(),
        timeout: TIMEOUT,
        unless_leader: UnlessLeader::Forward,
        identity,
    };
    let mut stream = stream::State::default();
    while let Some(queued) = requests.recv().await {
        drop(queued.room);
        let (id, request, caller) = (queued.id, queued.request, caller(queued.identity));
        let mut resumed = Connected::resume(&state.service, &caller, stream);
        let mut out = format!("{{\"type\":\"response_ok\",\"request_id\":{id},\"response\":").into_bytes();
        let answer = match resumed.answer(request, &mut out).await {
            Ok(()) => {
                out.push(b'}');
                text(out)
            }
            Err(error) => failed(id, &error),
        };
        stream = resumed.into_state();
        if answers.send(answer).await.is_err() {
            break;
        }
    }
    let caller = caller(identity);
    Connected::resume(&state.service, &caller, stream).close().await;
}

/// Returns the answer to a request that failed.
fn failed(id: i32, error: &StatementError) -> Message {
    let begin = format!("{{\"type\":\"response_error\",\"request_id\":{id},\"error\":");
    with_error(begin.into_bytes(), error)
}

/// Ends a message with an error.
fn with_error(mut out: Vec<u8>, error: &StatementError) -> Message {
    error.write(&mut out);
    out.push(b'}');
    text(out)
}

fn text(json: Vec<u8>) -> Message {
    // What is written is UTF-8: other bytes of a database are replaced.
    Message::Text(service::held(json).try_into().unwrap_or_default())
}
