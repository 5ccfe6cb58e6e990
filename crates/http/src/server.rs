//! Serves connections: requests in, answers out, and the bounded drain at the end.
//!
//! ```text
//!  accept ──► Places ──► TLS, if any ──► connection ──► route::answer ──► headers ──► client
//!                                            ▲
//!  drain ────────────────────────────────────┘  no new connections; those at rest close; those at work finish, for a bounded time
//! ```

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{self, AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, ORIGIN};
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use net::tls::Acceptor;
use net::{BoundPort, BoxFuture};
use service::{Broken, VERSION};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::connection_limits::{Activity, Busy, ConnectionPlace, Places, Watched};
use crate::endpoint::debug::History;
use crate::response::{self, ApiResponse, Payload, TEXT};
use crate::{ApiState, request, route};

#[cfg(test)]
mod tests;

/// Maximum length of request line and headers together; longer ones are answered with 431.
const HEAD_BYTES_MAX: usize = 1024 * 1024;

/// The pause of accepting when the process has no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Protocols that clients are offered in a TLS handshake, the preferred one first.
pub const PROTOCOLS: &[&str] = &["h2", "http/1.1"];

static X_RQLITE_VERSION: HeaderName = HeaderName::from_static("x-rqlite-version");

static X_RQLITE_SERVED_BY: HeaderName = HeaderName::from_static("x-rqlite-served-by");

static X_QUORLITE_INDEX: HeaderName = HeaderName::from_static("x-quorlite-index");

/// The bound HTTP port.
pub struct Listener {
    socket: BoundPort,
    connections_max: usize,
    tls: Option<Acceptor>,
}

/// Asks a running listener to drain.
pub struct Stopper(watch::Sender<()>);

/// The receiving end of a [`Stopper`], on which a listener waits.
pub type Stop = watch::Receiver<()>;

/// Creates a pair: one end stops the listener that waits on the other.
pub fn stop() -> (Stopper, Stop) {
    let (tx, rx) = watch::channel(());
    (Stopper(tx), rx)
}

impl Stopper {
    /// Makes the listener refuse new connections, and close idle ones.
    pub fn stop(self) {
        drop(self.0);
    }
}

impl Listener {
    /// Binds `address`, `host:port`.
    ///
    /// # Errors
    ///
    /// The address cannot be resolved, or is in use.
    pub async fn bind(address: &str) -> io::Result<Self> {
        let socket = BoundPort::bind(address).await?;
        Ok(Self {
            socket,
            connections_max: usize::MAX,
            tls: None,
        })
    }

    /// Limits the number of connections at a time: each takes a file descriptor, and the store needs some.
    #[must_use]
    pub fn with_connections_max(mut self, connections_max: usize) -> Self {
        self.connections_max = connections_max;
        self
    }

    /// Serves HTTPS if there is TLS.
    pub fn with_tls(self, tls: Option<Acceptor>) -> Self {
        Self { tls, ..self }
    }

    /// Returns the address that was bound.
    ///
    /// # Errors
    ///
    /// The socket's.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Serves until `stop`, then until the last request is answered. Dropping the future cuts what is left.
    pub async fn serve(self, state: Arc<ApiState>, mut stop: Stop) {
        let mut connections = JoinSet::new();
        let mut sampling = pin!(History::keep(Arc::clone(&state)));
        let places = Arc::new(Places::new(self.connections_max, stall_max(&state)));
        let mut sweeping = pin!(Arc::clone(&places).sweep());
        loop {
            let accepted = tokio::select! {
                accepted = self.socket.accept() => accepted,
                Some(_) = connections.join_next() => continue,
                never = &mut sampling => match never {},
                never = &mut sweeping => match never {},
                // It wakes when the sender is dropped: nothing is ever sent.
                _ = stop.changed() => break,
            };
            match accepted {
                Ok((socket, client)) => {
                    let Some(place) = places.take(client.ip()) else {
                        // There is room for it in an empty socket. A client that does not get it sees the connection close.
                        if self.tls.is_none() {
                            let refusal = refusal("too many connections to this node: close idle ones\n");
                            socket.try_write(refusal.as_bytes()).ok();
                        }
                        continue;
                    };
                    // Answers are written whole; waiting for more would only delay them.
                    socket.set_nodelay(true).ok();
                    let (state, stop) = (Arc::clone(&state), stop.clone());
                    match self.tls.clone() {
                        None => connections.spawn(http1_connection(state, (socket, place), Some(client), stop)),
                        Some(tls) => connections.spawn(serve_tls_connection(tls, state, (socket, place), client, stop)),
                    };
                }
                Err(error) => {
                    tracing::warn!(%error, "accept failed");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
        drop(self.socket);
        while connections.join_next().await.is_some() {}
    }
}

/// Returns the answer for a connection that is closed before its request is read.
pub(crate) fn refusal(text: &str) -> String {
    format!(
        "HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nContent-Type: {TEXT}\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n{text}",
        text.len()
    )
}

/// Returns how long a client may make no progress.
fn stall_max(state: &ApiState) -> Duration {
    state.service.options().reads.stall_max
}

/// Serves one connection in HTTP/1.1, over whatever carries its bytes, until it ends or `stop`.
pub async fn serve_connection<S>(state: Arc<ApiState>, stream: S, client: Option<SocketAddr>, stop: Stop)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    http1_connection(state, (stream, ConnectionPlace::default()), client, stop).await;
}

async fn http1_connection<S>(
    state: Arc<ApiState>,
    (stream, place): (S, ConnectionPlace),
    client: Option<SocketAddr>,
    stop: Stop,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let activity = place.activity();
    let stream = Watched::http1(stream, place);
    let service = service_fn(move |request| answer(&state, request, client, &activity));
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(None)
        .title_case_headers(true)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    until_stopped(connection, http1::UpgradeableConnection::graceful_shutdown, stop).await;
}

/// Drives a connection to its end. After `stop` it is told to `finish` what it has begun.
async fn until_stopped<C>(connection: C, finish: fn(Pin<&mut C>), mut stop: Stop)
where
    C: Future<Output = hyper::Result<()>>,
{
    tokio::pin!(connection);
    let finished = tokio::select! {
        finished = connection.as_mut() => finished,
        _ = stop.changed() => {
            finish(connection.as_mut());
            connection.await
        }
    };
    if let Err(error) = finished {
        tracing::debug!(%error, "connection ended");
    }
}

/// An answer's body, which keeps its connection busy until it has been written.
struct AnswerBody {
    payload: Payload,
    _busy: Option<Busy>,
}

impl Body for AnswerBody {
    type Data = Bytes;
    type Error = Broken;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Broken>>> {
        Pin::new(&mut self.payload).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.payload.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.payload.size_hint()
    }
}

/// Answers one request. Boxed, since the compiler cannot prove otherwise that the future is `Send`.
fn answer(
    state: &Arc<ApiState>,
    request: Request<Incoming>,
    client: Option<SocketAddr>,
    activity: &Arc<Activity>,
) -> BoxFuture<'static, Result<Response<AnswerBody>, Infallible>> {
    let state = Arc::clone(state);
    let allow_origin = route::allow_origin(&state.options, request.headers().get(ORIGIN));
    let Some(busy) = activity.begin() else {
        let refused = response::retry_later("this connection has been idle, and closes for another one");
        let response = respond(&state, refused, allow_origin);
        return Box::pin(async move { Ok(response.map(|payload| AnswerBody { payload, _busy: None })) });
    };
    // The console itself asks for another user when a permission is missing, so the browser's own dialog must not open.
    // But a browser sends the user that it knows only after a challenge.
    let asks_itself =
        request.headers().contains_key("x-quorlite-console") && request.headers().contains_key(AUTHORIZATION);
    let mut request = request.map(|body| request::Body::of(body, stall_max(&state), &busy));
    if request.headers().contains_key(header::UPGRADE) {
        request.extensions_mut().insert(busy.clone());
    }
    Box::pin(async move {
        let response = route::answer(Arc::clone(&state), request, client).await;
        let mut response = respond(&state, response, allow_origin);
        if asks_itself {
            response.headers_mut().remove(header::WWW_AUTHENTICATE);
        }
        Ok(response.map(|payload| AnswerBody {
            payload,
            _busy: Some(busy),
        }))
    })
}

/// Converts an answer to HTTP, with the headers that every answer has.
fn respond(state: &ApiState, response: ApiResponse, allow_origin: Option<HeaderValue>) -> Response<Payload> {
    let status = response.status;
    let mut answer = Response::new(response.payload);
    *answer.status_mut() = status;
    let headers = answer.headers_mut();
    headers.insert(X_RQLITE_VERSION.clone(), HeaderValue::from_static(VERSION));
    headers.insert(
        header::ACCESS_CONTROL_ALLOW_METHODS,
        HeaderValue::from_static("OPTIONS, GET, POST"),
    );
    let allowed_headers = if state.service.access().is_controlled() {
        headers.insert(
            header::WWW_AUTHENTICATE,
            HeaderValue::from_static("Basic realm=\"rqlite\""),
        );
        headers.insert(
            header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
            HeaderValue::from_static("true"),
        );
        "Content-Type, Authorization"
    } else {
        "Content-Type"
    };
    headers.insert(
        header::ACCESS_CONTROL_ALLOW_HEADERS,
        HeaderValue::from_static(allowed_headers),
    );
    if let Some(origin) = allow_origin {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    }
    if state
        .options
        .allow_origin
        .as_ref()
        .is_some_and(|sites| sites.contains(','))
    {
        // The answer to one site is no answer to another.
        headers.insert(header::VARY, HeaderValue::from_static("Origin"));
    }
    if !response.content_type.is_empty() {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(response.content_type));
    }
    if let Some(address) = response.served_by {
        headers.insert(X_RQLITE_SERVED_BY.clone(), address);
    }
    set(headers, header::LOCATION, response.location.as_ref());
    if response.content_type == TEXT && (status.is_client_error() || status.is_server_error()) {
        headers.insert("x-content-type-options", HeaderValue::from_static("nosniff"));
    }
    if response.index > 0 {
        headers.insert(X_QUORLITE_INDEX.clone(), HeaderValue::from(response.index));
    }
    if response.is_volatile {
        headers.insert("x-quorlite-durable", HeaderValue::from_static("false"));
    }
    if response.retry_after_s > 0 {
        headers.insert("retry-after", HeaderValue::from(response.retry_after_s));
    }
    headers.extend(response.headers.into_iter().flat_map(|more| *more));
    answer
}

/// Sets a header whose value comes from outside; one that HTTP cannot carry is left out.
fn set(headers: &mut HeaderMap, name: HeaderName, value: Option<impl AsRef<str>>) {
    if let Some(value) = value.and_then(|value| HeaderValue::from_str(value.as_ref()).ok()) {
        headers.insert(name, value);
    }
}

/// Maximum time for a TLS handshake.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(10);

/// The first byte of every TLS connection.
const HANDSHAKE: u8 = 22;

/// The name of HTTP/2 in a TLS handshake.
const HTTP2: &[u8] = b"h2";

/// Requests that a client of HTTP/2 may have open at a time on one connection; more wait with the client. Each holds in
/// memory what a connection of HTTP/1.1 holds.
const STREAMS_MAX: u32 = 100;

/// Path and headers together in HTTP/2. hyper can read no longer path: it resets the request, without an answer. It
/// answers 431 to longer headers, and ends the connection from about twice as much on; many clients see the limit and
/// do not send them.
const HTTP2_HEAD_BYTES_MAX: u32 = 64 * 1024;

/// Serves one connection to an HTTPS port, until it ends or `stop`. A client that speaks plain HTTP gets an
/// explanation.
async fn serve_tls_connection(
    tls: Acceptor,
    state: Arc<ApiState>,
    (socket, place): (TcpStream, ConnectionPlace),
    client: SocketAddr,
    mut stop: Stop,
) {
    let handshaking = place.activity().begin();
    let shaken = tokio::select! {
        shaken = tokio::time::timeout(HANDSHAKE_TIME_MAX, async {
            if is_plain(&socket).await? {
                refuse_plain(socket).await;
                return Ok(None);
            }
            tls.accept(socket).await.map(Some)
        }) => shaken.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())),
        _ = stop.changed() => return,
    };
    drop(handshaking);
    match shaken {
        Ok(Some(stream)) => {
            let reads = &state.service.counters().requests.tls_cert_fetched;
            reads.store(tls.reads(), Ordering::Relaxed);
            if stream.get_ref().1.alpn_protocol() == Some(HTTP2) {
                http2_connection(state, (stream, place), client, stop).await;
            } else {
                http1_connection(state, (stream, place), Some(client), stop).await;
            }
        }
        Ok(None) => {}
        Err(error) => tracing::debug!(%client, %error, "no TLS connection"),
    }
}

/// Serves many requests at a time on one connection: browsers and Go's clients choose this where it is offered.
async fn http2_connection<S>(
    state: Arc<ApiState>,
    (stream, place): (S, ConnectionPlace),
    client: SocketAddr,
    stop: Stop,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let activity = place.activity();
    let stream = Watched::http2(stream, place);
    let service = service_fn(move |request| answer(&state, request, Some(client), &activity));
    let connection = http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .max_header_list_size(HTTP2_HEAD_BYTES_MAX)
        .max_concurrent_streams(STREAMS_MAX)
        .serve_connection(TokioIo::new(stream), service);
    until_stopped(connection, http2::Connection::graceful_shutdown, stop).await;
}

/// Checks whether the client has sent anything else than TLS.
async fn is_plain(socket: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    Ok(socket.peek(&mut first).await? == 1 && first != [HANDSHAKE])
}

/// Answers one request in plain HTTP, and ends the connection.
async fn refuse_plain(socket: TcpStream) {
    let answer = service_fn(|_| async {
        let mut response = Response::new(Full::new(Bytes::from_static(
            b"Client sent an HTTP request to an HTTPS server.\n",
        )));
        *response.status_mut() = StatusCode::BAD_REQUEST;
        response
            .headers_mut()
            .insert(CONTENT_TYPE, HeaderValue::from_static(TEXT));
        Ok::<_, Infallible>(response)
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .keep_alive(false)
        .serve_connection(TokioIo::new(socket), answer)
        .await;
    if let Err(error) = served {
        tracing::debug!(%error, "no HTTP either");
    }
}
