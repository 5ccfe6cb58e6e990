//! Accepts HTTP connections, serves their requests and shuts them down gracefully.
//!
//! ```text
//!  accept ──► ConnectionLimiter ──► TLS (optional) ──► connection ──► route::dispatch ──► headers ──► client
//! ```
//!
//! On shutdown, the listener stops accepting connections and closes idle ones. Requests in progress may finish; the
//! caller limits how long this takes by dropping the [`HttpListener::serve`] future.

use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::{Context, Poll};
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use futures_util::StreamExt as _;
use http_body_util::Full;
use http_guard::body::RequestBody;
use http_guard::connection::{BusyGuard, ConnectionState, Rejection};
use http_guard::limiter::{ConnectionLimiter, ConnectionSlot};
use http_guard::stream::{MonitoredStream, configure_http1, flush_before_error};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{self, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, ORIGIN};
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use net::tls::Acceptor;
use net::{BoundPort, BoxFuture};
use parking_lot::Mutex;
use service::Ingress;
use service::activity::ReadCount;
use service::{TruncatedBody, VERSION};
use store::member::Leadership;
use telemetry::history::History;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::live::LiveQueries;
use crate::logins::{ConnectionLogins, OpenRequest, PortLogins, RequestLogin, Stage, wait_for_stage};
use crate::next_step::NEXT_STEP_HEADER;
use crate::phase::Startup;
use crate::request;
use crate::request_metrics::{RouteMetrics, SqlMetrics};
use crate::response::{self, ApiResponse, Payload, TEXT_CONTENT_TYPE};
use crate::route;
use crate::route::cross_site;
use crate::stream_limits::{SharedStreams, StreamLimiter, StreamPermit};
use crate::{ApiOptions, ApiState};

#[cfg(test)]
mod tests;

/// Delay after a failed `accept`, e.g. when the process has run out of file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

static X_RQLITE_VERSION: HeaderName = HeaderName::from_static("x-rqlite-version");

static X_RQLITE_SERVED_BY: HeaderName = HeaderName::from_static("x-rqlite-served-by");

static X_QUORLITE_INDEX: HeaderName = HeaderName::from_static("x-quorlite-index");

static X_QUORLITE_LEADER: HeaderName = HeaderName::from_static("x-quorlite-leader");
static X_QUORLITE_REPLICA: HeaderName = HeaderName::from_static("x-quorlite-replica");

/// A listener that is bound to the HTTP port.
pub struct HttpListener {
    socket: BoundPort,
    connections_max: usize,
    tls: Option<Acceptor>,
}

/// Triggers the graceful shutdown of a running listener.
pub struct ShutdownHandle(watch::Sender<()>);

/// The receiving end of a [`ShutdownHandle`], which a listener waits on.
pub type ShutdownSignal = watch::Receiver<()>;

/// Creates a shutdown handle and the signal that it triggers.
pub fn shutdown_channel() -> (ShutdownHandle, ShutdownSignal) {
    let (tx, rx) = watch::channel(());
    (ShutdownHandle(tx), rx)
}

impl ShutdownHandle {
    /// Makes the listener stop accepting connections and close idle ones.
    pub fn stop(self) {
        drop(self.0);
    }
}

impl HttpListener {
    /// Binds to `address`, given as `host:port`.
    ///
    /// # Errors
    ///
    /// Fails if the address cannot be resolved or is in use.
    pub async fn bind(address: &str) -> io::Result<Self> {
        let socket = BoundPort::bind(address).await?;
        Ok(Self {
            socket,
            connections_max: usize::MAX,
            tls: None,
        })
    }

    /// Limits the number of concurrent connections. Each connection uses a file descriptor, and the store needs file
    /// descriptors too.
    #[must_use]
    pub fn with_connections_max(mut self, connections_max: usize) -> Self {
        self.connections_max = connections_max;
        self
    }

    /// Serves HTTPS if `tls` is set.
    pub fn with_tls(self, tls: Option<Acceptor>) -> Self {
        Self { tls, ..self }
    }

    /// Returns the bound address.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Serves connections until `stop` fires, and then waits for the requests in progress to finish. Dropping the
    /// future aborts the remaining connections.
    pub fn serve(self, state: Arc<ApiState>, stop: ShutdownSignal) -> BoxFuture<'static, ()> {
        // Boxing compiles the server once, in this crate. An unboxed future is compiled in every crate that awaits it.
        Box::pin(self.accept_connections(state, stop))
    }

    async fn accept_connections(self, state: Arc<ApiState>, mut stop: ShutdownSignal) {
        let mut connections = JoinSet::new();
        let mut sampling = pin!(Arc::clone(&state.history).sample_periodically());
        let limiter = Arc::new(ConnectionLimiter::new(self.connections_max, stall_timeout(&state)));
        let streams = SharedStreams::new(memory::limit());
        let mut sweeping = pin!(Arc::clone(&limiter).sweep_stalled_connections());
        let port_logins = PortLogins::new(Arc::clone(&state.ingress.access), self.connections_max);
        let mut revoking = pin!(Arc::clone(&port_logins).close_revoked_connections());
        loop {
            let accepted = tokio::select! {
                accepted = self.socket.accept() => accepted,
                Some(_) = connections.join_next() => continue,
                never = &mut sampling => never,
                never = &mut sweeping => never,
                never = &mut revoking => never,
                // Nothing is ever sent on this channel; `changed` returns when the sender is dropped.
                _ = stop.changed() => break,
            };
            match accepted {
                Ok((socket, client)) => {
                    let Some(slot) = limiter.acquire(client.ip()) else {
                        // Over plain HTTP, try to send an error without blocking; the response is small enough for an
                        // empty socket buffer. If the write fails, the client just sees the connection close.
                        if self.tls.is_none() {
                            let rejection = Rejection::TooManyConnections.to_raw_response();
                            socket.try_write(rejection.as_bytes()).ok();
                        }
                        continue;
                    };
                    // Each response is sent with as few writes as possible, so Nagle's algorithm would only add
                    // latency.
                    socket.set_nodelay(true).ok();
                    let context = ConnectionContext {
                        state: Arc::clone(&state),
                        client: Some(client),
                        connection_state: slot.state(),
                        logins: port_logins.track_connection(slot.state()),
                    };
                    let stop = stop.clone();
                    match self.tls.clone() {
                        None => connections.spawn(serve_http1(context, socket, slot, stop)),
                        Some(tls) => {
                            let streams = streams.clone();
                            connections.spawn(serve_tls_connection(tls, context, socket, slot, streams, stop))
                        }
                    };
                }
                Err(error) => {
                    tracing::warn!(%error, "could not accept HTTP connection");
                    tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                }
            }
        }
        drop(self.socket);
        while connections.join_next().await.is_some() {}
    }
}

impl ApiState {
    /// Creates the API state in [`crate::Phase::OpeningStore`].
    pub fn new(options: ApiOptions, ingress: Ingress) -> Self {
        let metrics = &ingress.metrics;
        let history = Arc::new(History::new(metrics.clone()));
        let shared_history = Arc::clone(&history);
        let list_read_counts = move || {
            let values = shared_history.list_values("store.reads").into_iter();
            values.map(|(time_us, total)| ReadCount { time_us, total }).collect()
        };
        ingress.read_history.get_or_init(|| Box::new(list_read_counts));
        Self {
            history,
            otlp: Default::default(),
            route_metrics: RouteMetrics::register(metrics, route::list_paths()),
            sql_metrics: SqlMetrics::register(metrics),
            options,
            startup: Startup::new(&ingress),
            ingress,
            started: SystemTime::now(),
            started_at: Instant::now(),
            last_backup: Mutex::default(),
            live_queries: LiveQueries::default(),
            feed_backlog_lock: tokio::sync::Mutex::default(),
            has_synced: AtomicBool::new(false),
            is_stopping: watch::Sender::new(false),
        }
    }
}

/// Returns `-http-stall-timeout`, which is how long a client may stall while it sends a request.
fn stall_timeout(state: &ApiState) -> Duration {
    state.ingress.options.reads.stall_timeout
}

/// What the requests of one connection share.
struct ConnectionContext {
    state: Arc<ApiState>,
    client: Option<SocketAddr>,
    connection_state: Arc<ConnectionState>,
    /// `None` if no revocation can close the connection.
    logins: Option<Arc<ConnectionLogins>>,
}

/// Serves one HTTP/1.1 connection over any byte stream, until it closes or `stop` fires.
pub async fn serve_connection<S>(state: Arc<ApiState>, stream: S, client: Option<SocketAddr>, stop: ShutdownSignal)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let slot = ConnectionSlot::default();
    let context = ConnectionContext {
        state,
        client,
        connection_state: slot.state(),
        logins: None,
    };
    serve_http1(context, stream, slot, stop).await;
}

async fn serve_http1<S>(context: ConnectionContext, stream: S, slot: ConnectionSlot, mut stop: ShutdownSignal)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let logins = context.logins.clone();
    let stream = MonitoredStream::new(stream, slot);
    let service = service_fn(move |request| handle_request(&context, request));
    let connection = configure_http1()
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    drive_until_stopped(
        connection,
        http1::UpgradeableConnection::graceful_shutdown,
        stop.changed(),
        logins.as_deref(),
    )
    .await;
}

/// Drives a connection to completion. When `stop` fires or one of the `logins` is revoked, calls `begin_shutdown` to
/// start a graceful shutdown, and then waits for the connection to close.
async fn drive_until_stopped<C>(
    connection: C,
    begin_shutdown: fn(Pin<&mut C>),
    stop: impl Future,
    logins: Option<&ConnectionLogins>,
) where
    C: Future<Output = hyper::Result<()>>,
{
    tokio::pin!(connection);
    let mut finished = tokio::select! {
        finished = connection.as_mut() => Some(finished),
        _ = stop => None,
        () = wait_for_stage(logins, Stage::Draining), if logins.is_some() => None,
    };
    if finished.is_none() {
        begin_shutdown(connection.as_mut());
        finished = tokio::select! {
            finished = connection => Some(finished),
            () = wait_for_stage(logins, Stage::Closed) => None,
        };
    }
    if let Some(Err(error)) = finished {
        tracing::debug!(%error, "HTTP connection closed with an error");
    }
}

/// A response body that keeps its connection marked as busy until the whole body has been written.
struct ResponseBody {
    payload: Payload,
    _busy: Option<BusyGuard>,
    stream_permit: Option<StreamPermit>,
    open_request: Option<OpenRequest>,
}

impl ResponseBody {
    fn new(payload: Payload, busy: Option<BusyGuard>) -> Self {
        let payload = match payload.0 {
            service::ResponseBody::Stream(chunks) => service::ResponseBody::Stream(flush_before_error(chunks).boxed()),
            complete @ service::ResponseBody::Complete(_) => complete,
        };
        Self {
            payload: Payload(payload),
            _busy: busy,
            stream_permit: None,
            open_request: None,
        }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = TruncatedBody;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, TruncatedBody>>> {
        Pin::new(&mut self.payload).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.payload.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.payload.size_hint()
    }
}

/// The request headers that an allowed origin may send.
const CORS_REQUEST_HEADERS: &str = "Content-Type, Authorization, Idempotency-Key, X-Quorlite-Attempt, X-Quorlite-Attempt-Number, \
     X-Quorlite-Key-Since, X-Quorlite-Proxy-Key, X-Quorlite-Session, X-Quorlite-Transaction";

/// The response headers that scripts from an allowed origin may read.
const CORS_RESPONSE_HEADERS: &str = "X-Quorlite-Cluster-Id, X-Quorlite-Durable, X-Quorlite-Index, X-Quorlite-Key-Since, X-Quorlite-Leader, \
     X-Quorlite-Next, X-Quorlite-Replica, X-Quorlite-Session, X-Quorlite-Transaction, X-RQLITE-VERSION";

/// Handles one request. The future is boxed because the compiler cannot otherwise prove that it is `Send`.
fn handle_request(
    context: &ConnectionContext,
    request: Request<Incoming>,
) -> BoxFuture<'static, Result<Response<ResponseBody>, !>> {
    let state = Arc::clone(&context.state);
    let connection_state = &context.connection_state;
    let allow_origin = cross_site::allow_origin_header(&state.options, request.headers().get(ORIGIN));
    let finish_response: fn(ApiResponse) -> ApiResponse = if request::is_resend(request.headers()) {
        response::for_resend
    } else {
        std::convert::identity
    };
    let admitted = match connection_state.admit(&request) {
        Ok(admitted) => admitted,
        Err(rejection) => {
            let mut response = into_http_response(&state, finish_response(rejection.into()), allow_origin);
            connection_state.prepare_response(&mut response);
            return Box::pin(async move { Ok(response.map(|payload| ResponseBody::new(payload, None))) });
        }
    };
    let connection_state = Arc::clone(connection_state);
    // The console has its own login form, so omit the `WWW-Authenticate` challenge, which would open the browser's login
    // dialog. An expired ticket (a temporary credential from `/db/ticket`, sent in the query string) must not open the
    // dialog either.
    let has_ticket = request
        .uri()
        .query()
        .is_some_and(|query| query.split('&').any(|pair| pair.starts_with("ticket=")));
    let suppress_challenge = has_ticket || request.headers().contains_key(&cross_site::CONSOLE_HEADER);
    let is_preflight = allow_origin.is_some() && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_HEADERS);
    let is_from_driver = request.headers().contains_key(&request::ATTEMPT_HEADER);
    let version = request.version();
    let request = request.map(|body| RequestBody::wrap(body, version, stall_timeout(&state), admitted.busy()));
    let client = context.client;
    let mut login = RequestLogin {
        connection: context.logins.clone(),
        open_request: None,
    };
    Box::pin(async move {
        let response = route::dispatch(Arc::clone(&state), request, client, &admitted, &mut login).await;
        let response = finish_response(response);
        let mut response = into_http_response(&state, response, allow_origin);
        if is_preflight {
            // Only a CORS preflight response lists all allowed request headers. Other responses use the same shorter
            // list as rqlite, which is harmless because browsers read this header only in a preflight response.
            let allowed = HeaderValue::from_static(CORS_REQUEST_HEADERS);
            response
                .headers_mut()
                .insert(header::ACCESS_CONTROL_ALLOW_HEADERS, allowed);
        }
        if is_from_driver {
            add_role_header(&state, response.headers_mut());
        }
        if suppress_challenge {
            response.headers_mut().remove(header::WWW_AUTHENTICATE);
        }
        connection_state.prepare_response(&mut response);
        let mut response = response.map(|payload| ResponseBody::new(payload, Some(admitted.busy().clone())));
        response.body_mut().open_request = login.open_request;
        Ok(response)
    })
}

/// Reports to a driver whether this node is the leader or a read replica. The leader sends its advertised URL. A driver
/// compares the URL with the address that it has connected to, and so distinguishes a direct connection to the leader
/// from a gateway that has selected the leader.
fn add_role_header(state: &ApiState, headers: &mut HeaderMap) {
    let Some(backend) = state.startup.backend() else { return };
    let node = backend.service.node();
    if node.is_leader(Leadership::Active) {
        set_header_if_valid(
            headers,
            X_QUORLITE_LEADER.clone(),
            Some(state.ingress.options.api_url.as_str()),
        );
    } else if node.membership().is_read_replica() {
        headers.insert(X_QUORLITE_REPLICA.clone(), HeaderValue::from_static("true"));
    }
}

/// Converts an [`ApiResponse`] to an HTTP response and adds the headers that all responses share.
fn into_http_response(state: &ApiState, response: ApiResponse, allow_origin: Option<HeaderValue>) -> Response<Payload> {
    let status = response.status;
    let next_step = response.effective_next_step();
    let mut http_response = Response::new(response.payload);
    *http_response.status_mut() = status;
    let headers = http_response.headers_mut();
    headers.insert(X_RQLITE_VERSION.clone(), const { HeaderValue::from_static(VERSION) });
    headers.insert(NEXT_STEP_HEADER.clone(), next_step.header_value());
    headers.insert(
        header::ACCESS_CONTROL_ALLOW_METHODS,
        const { HeaderValue::from_static("OPTIONS, GET, POST, DELETE") },
    );
    let allowed_headers = if state.ingress.access.is_enabled() {
        headers.insert(
            header::WWW_AUTHENTICATE,
            HeaderValue::from_static("Basic realm=\"rqlite\""),
        );
        headers.insert(
            header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
            HeaderValue::from_static("true"),
        );
        const { HeaderValue::from_static("Content-Type, Authorization") }
    } else {
        const { HeaderValue::from_static("Content-Type") }
    };
    headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, allowed_headers);
    if let Some(origin) = allow_origin {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        let exposed = HeaderValue::from_static(CORS_RESPONSE_HEADERS);
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
    }
    if state
        .options
        .allow_origin
        .as_ref()
        .is_some_and(|sites| sites.contains(','))
    {
        // The allowed origin depends on the request, so a cache must not reuse the response for another origin.
        headers.insert(header::VARY, HeaderValue::from_static("Origin"));
    }
    if !response.content_type.is_empty() {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(response.content_type));
    }
    if let Some(address) = response.served_by {
        headers.insert(X_RQLITE_SERVED_BY.clone(), address);
    }
    set_header_if_valid(headers, header::LOCATION, response.location.as_ref());
    if response.content_type == TEXT_CONTENT_TYPE && (status.is_client_error() || status.is_server_error()) {
        headers.insert("x-content-type-options", HeaderValue::from_static("nosniff"));
    }
    if response.index > 0 {
        headers.insert(X_QUORLITE_INDEX.clone(), HeaderValue::from(response.index));
    }
    if response.key_since > 0 {
        headers.insert(request::KEY_SINCE_HEADER.clone(), HeaderValue::from(response.key_since));
    }
    if response.is_volatile {
        headers.insert("x-quorlite-durable", HeaderValue::from_static("false"));
    }
    if response.retry_after_s > 0 {
        headers.insert("retry-after", HeaderValue::from(response.retry_after_s));
    }
    headers.extend(response.headers.into_iter().flat_map(|more| *more));
    http_response
}

/// Sets a header to a value that has not been validated. Omits the header if `value` is `None` or is not a valid header
/// value.
fn set_header_if_valid(headers: &mut HeaderMap, name: HeaderName, value: Option<impl AsRef<str>>) {
    // A redirect repeats the request's target, which may contain UTF-8. `from_str` accepts only ASCII.
    if let Some(value) = value.and_then(|value| HeaderValue::from_bytes(value.as_ref().as_bytes()).ok()) {
        headers.insert(name, value);
    }
}

/// Maximum time for a TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The TLS record type of a handshake, which is the first byte of every TLS connection.
const TLS_HANDSHAKE_BYTE: u8 = 22;

/// Maximum size of a plain HTTP request head on an HTTPS port, which is read only to be rejected.
const PLAIN_HEAD_BYTES_MAX: usize = 8 * 1024;

/// The ALPN identifier of HTTP/2.
const HTTP2_ALPN: &[u8] = b"h2";

/// Maximum number of concurrent requests on one HTTP/2 connection; the client queues any others. Each stream uses about
/// as much memory as an HTTP/1.1 connection.
const HTTP2_STREAMS_MAX: u32 = 100;

/// Maximum combined size of the path and headers in HTTP/2.
///
/// If the path alone exceeds this limit, hyper resets the stream without a response. If the headers exceed it, hyper
/// responds with 431, or closes the connection if they are about twice as large. The limit is advertised to clients,
/// and many of them do not send larger requests at all.
const HTTP2_HEAD_BYTES_MAX: u32 = 64 * 1024;

/// Serves one connection on an HTTPS port, until it closes or `stop` fires. A client that sends plain HTTP receives an
/// explanatory error.
async fn serve_tls_connection(
    tls: Acceptor,
    context: ConnectionContext,
    socket: TcpStream,
    slot: ConnectionSlot,
    streams: SharedStreams,
    mut stop: ShutdownSignal,
) {
    let connection_state = slot.state();
    let handshaking = connection_state.mark_busy();
    let handshake = tokio::select! {
        handshake = tokio::time::timeout(HANDSHAKE_TIMEOUT, async {
            if is_plain_http(&socket).await? {
                reject_plain_http(socket).await;
                return Ok(None);
            }
            tls.accept(socket).await.map(Some)
        }) => handshake.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())),
        () = connection_state.wait_for_abort() => return,
        _ = stop.changed() => return,
    };
    drop(handshaking);
    match handshake {
        Ok(Some(stream)) => {
            if stream.get_ref().1.alpn_protocol() == Some(HTTP2_ALPN) {
                serve_http2(context, stream, slot, streams, stop).await;
            } else {
                serve_http1(context, stream, slot, stop).await;
            }
        }
        Ok(None) => {}
        Err(error) => {
            let client = context.client.map(tracing::field::display);
            tracing::debug!(
                client,
                error = common::error_chain(&error),
                "could not complete TLS handshake"
            );
        }
    }
}

/// Serves one multiplexed HTTP/2 connection. Browsers and Go clients use HTTP/2 whenever it is available.
async fn serve_http2<S>(
    context: ConnectionContext,
    stream: S,
    slot: ConnectionSlot,
    streams: SharedStreams,
    mut stop: ShutdownSignal,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let logins = context.logins.clone();
    slot.switch_to_http2();
    let watched_state = slot.state();
    let stream = MonitoredStream::new(stream, slot);
    let limiter = StreamLimiter::new(streams);
    let service = service_fn(
        move |request| -> BoxFuture<'static, Result<Response<ResponseBody>, !>> {
            let Some(permit) = limiter.admit() else {
                // The response has no body, because a client could keep a body in memory by not opening its flow
                // control window.
                let mut rejection = ApiResponse::empty(StatusCode::SERVICE_UNAVAILABLE);
                rejection.retry_after_s = 1;
                let allow_origin =
                    cross_site::allow_origin_header(&context.state.options, request.headers().get(ORIGIN));
                let response = into_http_response(&context.state, rejection, allow_origin);
                return Box::pin(async move { Ok(response.map(|payload| ResponseBody::new(payload, None))) });
            };
            let responding = handle_request(&context, request);
            Box::pin(async move {
                let mut response = responding.await?;
                response.body_mut().stream_permit = Some(permit);
                Ok(response)
            })
        },
    );
    let connection = http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .max_header_list_size(HTTP2_HEAD_BYTES_MAX)
        .max_concurrent_streams(HTTP2_STREAMS_MAX)
        .serve_connection(TokioIo::new(stream), service);
    let must_close = async {
        tokio::select! {
            _ = stop.changed() => {}
            () = watched_state.wait_for_large_head() => {}
        }
    };
    drive_until_stopped(
        connection,
        http2::Connection::graceful_shutdown,
        must_close,
        logins.as_deref(),
    )
    .await;
}

/// Checks whether the client's first byte is something other than the start of a TLS handshake.
async fn is_plain_http(socket: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    Ok(socket.peek(&mut first).await? == 1 && first != [TLS_HANDSHAKE_BYTE])
}

/// Responds to one plain HTTP request with an error, and closes the connection.
async fn reject_plain_http(socket: TcpStream) {
    let handler = service_fn(|_| async {
        let mut response = Response::new(Full::new(Bytes::from_static(
            b"Client sent an HTTP request to an HTTPS server.\n",
        )));
        *response.status_mut() = StatusCode::BAD_REQUEST;
        response
            .headers_mut()
            .insert(CONTENT_TYPE, HeaderValue::from_static(TEXT_CONTENT_TYPE));
        Ok::<_, !>(response)
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .keep_alive(false)
        .max_buf_size(PLAIN_HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(socket), handler)
        .await;
    if let Err(error) = served {
        tracing::debug!(%error, "could not serve plain HTTP request on the HTTPS port");
    }
}
