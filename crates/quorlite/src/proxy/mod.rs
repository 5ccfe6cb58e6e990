//! `quorlite proxy` gives an application a single address that keeps working when any one node of a fault-tolerant
//! cluster fails.
//!
//! The proxy forwards each HTTP request to one node. If that attempt fails and a retry is safe, the proxy retries the
//! request on another node. For example, suppose that the leader crashes after committing an INSERT but before
//! responding. Because the proxy attached an idempotency key to the request, it can resend the request to the next
//! node, which returns the stored result instead of inserting the row twice.
//!
//! ```text
//!  client ──► Listener ──► Forwarder ──► current node of the NodePool ──► response ──► client
//!                              ▲                       │
//!                              └──────── retry ◄───────┘
//! ```
//!
//! A retry goes to the next node and uses the same idempotency key. It is triggered when no complete response arrives,
//! or when a `/db/` endpoint responds with HTTP status 503 or with the error code `not_appended` or `outcome_unknown`.
//!
//! Invariants:
//!
//! * A write that may have been applied is retried only with an idempotency key (invariant D9). The proxy adds its own
//!   key only if the nodes support keys. If the client supplied a key, the proxy relies on that key.
//! * Once the client has received part of a response, the request is never retried.

mod nodes;

use std::convert::Infallible;
use std::fmt;
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{
    self, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, EXPECT, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER, TE,
    TRAILER, TRANSFER_ENCODING, UPGRADE,
};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use ring::rand::SecureRandom as _;
use serde::Deserialize;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, UnixListener, UnixStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::arguments::{ConnectionArguments, parse_duration};
use crate::proxy::nodes::NodePool;

#[cfg(test)]
mod tests;

/// Forward HTTP requests to an available node, with automatic failover.
#[derive(clap::Args)]
pub struct ProxyArguments {
    /// Address to listen on: HOST:PORT or the path of a Unix socket.
    #[arg(short, long, value_name = "ADDRESS", default_value = "127.0.0.1:4000")]
    listen: String,
    /// How long to retry a request before returning an error to the client.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = parse_duration)]
    retry_timeout: Duration,
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// Runs `quorlite proxy` until it receives SIGTERM or SIGINT.
///
/// # Errors
///
/// Fails if an option or a certificate is invalid, or if the listen address cannot be bound.
pub fn main(arguments: &ProxyArguments) -> anyhow::Result<ExitCode> {
    serve(
        &arguments.connection.resolve()?,
        &arguments.listen,
        arguments.retry_timeout,
    )
}

fn serve(settings: &client::ClientSettings, listen: &str, retry_timeout: Duration) -> anyhow::Result<ExitCode> {
    let address = ListenAddress::parse(listen);
    let http = settings.build_http_client(nodes::CONNECT_TIMEOUT)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = Listener::bind(&address)
            .await
            .map_err(|error| anyhow::anyhow!("could not listen on {address}: {error}"))?;
        let nodes = Arc::new(NodePool::new(
            &settings.endpoints,
            http.clone(),
            settings.credentials.clone(),
        ));
        let forwarder = Forwarder::new(http, Arc::clone(&nodes), retry_timeout, listener.is_loopback())?;
        let mut terminated = signal(SignalKind::terminate())?;
        let stopped = async move {
            tokio::select! {
                _ = terminated.recv() => {}
                _ = tokio::signal::ctrl_c() => {}
            }
        };
        let serving = async {
            // Accept no connections until the first round of health checks and discovery has finished. Discovery
            // fetches the log index that the proxy sends with each idempotency key, and without that index, writes
            // cannot be retried safely.
            nodes.wait_until_initialized().await;
            log(&format!(
                "listening on {}, configured nodes: {}",
                listener.client_address()?,
                nodes.configured_urls()
            ));
            listener.serve(Arc::new(forwarder), stopped).await;
            anyhow::Ok(())
        };
        tokio::select! {
            never = nodes.monitor_nodes() => match never {},
            served = serving => served?,
        }
        anyhow::Ok(())
    })?;
    Ok(ExitCode::SUCCESS)
}

/// Logs a line to standard error.
fn log(text: &str) {
    let _ = writeln!(io::stderr(), "[proxy] {text}");
}

/// Maximum size of a request body that is buffered for retries. A larger request is sent only once.
const REQUEST_BUFFER_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Maximum total size of all buffered request bodies. When this limit is reached, new requests wait for memory to be
/// released.
const TOTAL_BUFFER_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Number of response bytes to buffer before forwarding a response to the client. Buffering lets the proxy detect
/// truncated responses and retryable errors while it can still retry. The response to a request that failed as a whole
/// fits into this buffer.
const RESPONSE_BUFFER_BYTES_MAX: usize = 64 * 1024;
/// Delay before the first retry. It doubles with each retry, up to [`RETRY_BACKOFF_MAX`].
const RETRY_BACKOFF_MIN: Duration = Duration::from_millis(5);
const RETRY_BACKOFF_MAX: Duration = Duration::from_millis(500);

const INVALID_HOST_MESSAGE: &str = "invalid Host header; connect to this proxy as localhost\n";
const OUTCOME_UNKNOWN_MESSAGE: &str =
    "timed out waiting for a response: the request may or may not have taken effect\n";

/// Forwards each request to a node, and fails over to other nodes until a response can be returned to the client.
struct Forwarder {
    http: reqwest::Client,
    nodes: Arc<NodePool>,
    retry_timeout: Duration,
    is_loopback: bool,
    /// One permit per available byte of [`TOTAL_BUFFER_BYTES_MAX`].
    buffer_budget: Arc<Semaphore>,
    /// A random prefix that is generated at startup. Each idempotency key consists of this prefix and the next value of
    /// `key_counter`, which makes keys unique across proxy processes.
    key_prefix: String,
    key_counter: AtomicU64,
}

impl Forwarder {
    /// Creates a forwarder that retries each request for up to `retry_timeout`. `is_loopback` is true if the proxy
    /// listens on a loopback address.
    ///
    /// # Errors
    ///
    /// Fails if the system's random number generator fails.
    fn new(
        http: reqwest::Client,
        nodes: Arc<NodePool>,
        retry_timeout: Duration,
        is_loopback: bool,
    ) -> anyhow::Result<Self> {
        let mut random = [0; 16];
        let filled = ring::rand::SystemRandom::new().fill(&mut random);
        filled.map_err(|_| anyhow::anyhow!("could not generate a random idempotency key prefix"))?;
        Ok(Self {
            http,
            nodes,
            retry_timeout,
            is_loopback,
            buffer_budget: Arc::new(Semaphore::new(TOTAL_BUFFER_BYTES_MAX)),
            key_prefix: format!("proxy-{:032x}", u128::from_le_bytes(random)),
            key_counter: AtomicU64::new(0),
        })
    }

    /// Forwards `request`, retrying where it is safe, and returns the response for the client.
    async fn forward(&self, request: Request<Incoming>) -> ProxyResponse {
        let (head, body) = request.into_parts();
        if self.is_loopback && is_dns_rebinding(&head) {
            return text_response(StatusCode::FORBIDDEN, INVALID_HOST_MESSAGE);
        }
        let mut pending = match self.prepare_request(head, body).await {
            Ok(pending) => pending,
            Err(error) => {
                return text_response(
                    StatusCode::BAD_REQUEST,
                    &format!("could not read the request: {error}\n"),
                );
            }
        };
        let deadline = Instant::now() + self.retry_timeout;
        let mut backoff = RETRY_BACKOFF_MIN;
        let mut may_have_taken_effect = false;
        loop {
            let node = self.nodes.current_url();
            let response = match self.send_to_node(&node, &mut pending).await {
                AttemptOutcome::Final(response) => return response,
                // This attempt had no effect, but an earlier one may have, so report the outcome as unknown.
                AttemptOutcome::NoEffect(_) if may_have_taken_effect => {
                    text_response(StatusCode::BAD_GATEWAY, OUTCOME_UNKNOWN_MESSAGE)
                }
                AttemptOutcome::NoEffect(response) => response,
                AttemptOutcome::Unknown(response) => {
                    may_have_taken_effect = pending.retry_policy != RetryPolicy::Always;
                    response
                }
            };
            self.nodes.mark_failed(&node);
            let is_retry_unsafe = may_have_taken_effect && pending.retry_policy == RetryPolicy::IfNoEffect;
            if is_retry_unsafe || pending.is_body_consumed || Instant::now() + backoff >= deadline {
                return response;
            }
            tokio::time::sleep(backoff).await;
            backoff = RETRY_BACKOFF_MAX.min(backoff * 2);
        }
    }

    /// Buffers the request body if it is small enough, and adds an idempotency key if the request is a write without
    /// one.
    async fn prepare_request(&self, head: Parts, body: Incoming) -> Result<PendingRequest, hyper::Error> {
        let mut retry_policy = RetryPolicy::for_request(&head);
        let mut headers = upstream_headers(&head.headers);
        if retry_policy == RetryPolicy::WithIdempotencyKey && !headers.contains_key(&IDEMPOTENCY_KEY_HEADER) {
            // Send a recent log index along with the key. If keys that were stored after that index may already have
            // been evicted, the node rejects the retry instead of possibly running the write twice. If no recent log
            // index is known, the nodes may not support idempotency keys at all, so no key is added.
            match self.nodes.recent_log_index() {
                Some(index) => {
                    let number = self.key_counter.fetch_add(1, Ordering::Relaxed);
                    let key = HeaderValue::from_str(&format!("{}-{number}", self.key_prefix));
                    headers.extend(key.ok().map(|key| (IDEMPOTENCY_KEY_HEADER.clone(), key)));
                    headers.insert(KEY_SINCE_HEADER.clone(), HeaderValue::from(index));
                }
                None => retry_policy = RetryPolicy::IfNoEffect,
            }
        }
        let length = body.size_hint().upper().and_then(|length| usize::try_from(length).ok());
        let is_buffered = length.is_none_or(|length| length <= REQUEST_BUFFER_BYTES_MAX);
        let (body, permit) = if is_buffered {
            let reserved = u32::try_from(length.unwrap_or(REQUEST_BUFFER_BYTES_MAX)).unwrap_or(u32::MAX);
            // Acquiring the permits fails only if the semaphore is closed, which never happens.
            let mut permit = Arc::clone(&self.buffer_budget).acquire_many_owned(reserved).await.ok();
            let body = BufferedBody::read(body, REQUEST_BUFFER_BYTES_MAX).await?;
            let buffered = body.bytes().map_or(0, |bytes| bytes.len());
            // A request of unknown length reserved the maximum buffer size, so release the part that its body did not
            // use.
            drop(
                permit
                    .as_mut()
                    .and_then(|permit| permit.split(permit.num_permits().saturating_sub(buffered))),
            );
            (body, permit)
        } else {
            (BufferedBody::streaming(body), None)
        };
        Ok(PendingRequest {
            head,
            headers,
            body,
            retry_policy,
            is_body_consumed: false,
            _permit: permit,
        })
    }

    /// Sends the request to one node.
    async fn send_to_node(&self, node: &str, pending: &mut PendingRequest) -> AttemptOutcome {
        let body = match pending.body.bytes() {
            Some(bytes) => reqwest::Body::from(bytes.clone()),
            None => {
                pending.is_body_consumed = true;
                let body = std::mem::replace(&mut pending.body, BufferedBody::fully_buffered(Vec::new()));
                reqwest::Body::wrap(body)
            }
        };
        let target = pending.head.uri.path_and_query().map_or("/", |target| target.as_str());
        let request = self
            .http
            .request(pending.head.method.clone(), format!("{node}{target}"))
            .headers(pending.headers.clone())
            .body(body);
        let result = async {
            let (mut head, body) = Response::from(request.send().await?).into_parts();
            remove_hop_by_hop_headers(&mut head.headers);
            let body = BufferedBody::read(body, RESPONSE_BUFFER_BYTES_MAX).await?;
            Ok::<_, reqwest::Error>(Response::from_parts(head, body))
        };
        tokio::select! {
            result = result => match result {
                Ok(response) => classify_response(response, is_db_request(&pending.head)),
                Err(error) => classify_error(node, &error),
            },
            () = self.nodes.wait_until_unresponsive(node) => {
                AttemptOutcome::Unknown(text_response(StatusCode::BAD_GATEWAY, &format!("{node} stopped responding\n")))
            }
        }
    }
}

/// A response whose body is at least partly buffered.
type ProxyResponse = Response<BufferedBody<reqwest::Body>>;

/// The outcome of sending a request to one node.
enum AttemptOutcome {
    /// The response should be returned to the client.
    Final(ProxyResponse),
    /// The request had no effect. Contains the response to return to the client if the request is not retried.
    NoEffect(ProxyResponse),
    /// The request may have taken effect. Contains the response to return to the client if the request is not retried.
    Unknown(ProxyResponse),
}

/// A request that is being forwarded.
struct PendingRequest {
    head: Parts,
    headers: HeaderMap,
    body: BufferedBody<Incoming>,
    retry_policy: RetryPolicy,
    /// Set once a streamed body has been sent, after which the request cannot be retried.
    is_body_consumed: bool,
    /// The part of [`Forwarder::buffer_budget`] that is reserved for the buffered body. It is released when the request
    /// is dropped.
    _permit: Option<OwnedSemaphorePermit>,
}

/// Decides whether a node's response is returned to the client, or whether the request should be retried.
fn classify_response(response: ProxyResponse, is_db_request: bool) -> AttemptOutcome {
    if !is_db_request {
        return AttemptOutcome::Final(response);
    }
    if response.status() == StatusCode::SERVICE_UNAVAILABLE {
        return AttemptOutcome::NoEffect(response);
    }
    match response
        .body()
        .bytes()
        .and_then(|body| parse_error_code(body))
        .as_deref()
    {
        Some("not_appended") => AttemptOutcome::NoEffect(response),
        Some("outcome_unknown") => AttemptOutcome::Unknown(response),
        Some(_) | None => AttemptOutcome::Final(response),
    }
}

/// Returns the top-level `code` field of a JSON response. The field is present only if the request as a whole failed.
fn parse_error_code(body: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct Failure {
        code: String,
    }
    // Most responses contain no error code, so search for the field name before parsing the JSON.
    let may_have_code = body.windows(6).any(|word| word == b"\"code\"");
    let failure: Option<Failure> = may_have_code.then(|| serde_json::from_slice(body).ok()).flatten();
    failure.map(|failure| failure.code)
}

/// Classifies a transport error. If the connection could not be established, the request was never sent and had no
/// effect. After any other error, the outcome is unknown.
fn classify_error(node: &str, error: &reqwest::Error) -> AttemptOutcome {
    if error.is_connect() {
        let mut response = text_response(
            StatusCode::SERVICE_UNAVAILABLE,
            &format!("could not connect to any node (last tried {node}); the request had no effect\n"),
        );
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(1));
        return AttemptOutcome::NoEffect(response);
    }
    let reason = format!("incomplete response from {node}: the request may or may not have taken effect\n");
    AttemptOutcome::Unknown(text_response(StatusCode::BAD_GATEWAY, &reason))
}

fn text_response(status: StatusCode, message: &str) -> ProxyResponse {
    let mut response = Response::new(BufferedBody::fully_buffered(message.to_owned()));
    *response.status_mut() = status;
    let plain = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, plain);
    response
}

/// An HTTP body that is partly or fully buffered. A fully buffered body can be resent, or inspected before it is
/// forwarded.
struct BufferedBody<B> {
    head: Bytes,
    /// The part of the body that has not been read yet, or `None` if the whole body is in `head`.
    rest: Option<B>,
}

impl<B: Body<Data = Bytes> + Unpin> BufferedBody<B> {
    /// Reads `body` until it ends or more than `bytes_max` bytes are buffered.
    async fn read(mut body: B, bytes_max: usize) -> Result<Self, B::Error> {
        let mut head = BytesMut::new();
        while let Some(frame) = body.frame().await {
            let Ok(chunk) = frame?.into_data() else { continue };
            if head.is_empty() && body.is_end_stream() {
                return Ok(Self::fully_buffered(chunk));
            }
            head.extend_from_slice(&chunk);
            if head.len() > bytes_max {
                return Ok(Self {
                    head: head.freeze(),
                    rest: Some(body),
                });
            }
        }
        Ok(Self::fully_buffered(head.freeze()))
    }
}

impl<B> BufferedBody<B> {
    /// Creates a fully buffered body.
    fn fully_buffered(head: impl Into<Bytes>) -> Self {
        Self {
            head: head.into(),
            rest: None,
        }
    }

    /// Wraps a body without buffering any of it.
    fn streaming(body: B) -> Self {
        Self {
            head: Bytes::new(),
            rest: Some(body),
        }
    }

    /// Returns the body if it is fully buffered.
    fn bytes(&self) -> Option<&Bytes> {
        self.rest.is_none().then_some(&self.head)
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for BufferedBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        if !self.head.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut self.head)))));
        }
        match &mut self.rest {
            Some(rest) => Pin::new(rest).poll_frame(context),
            None => Poll::Ready(None),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.head.is_empty() && self.rest.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        let buffered = self.head.len() as u64;
        let rest = self.rest.as_ref().map_or(SizeHint::with_exact(0), Body::size_hint);
        let mut hint = SizeHint::new();
        hint.set_lower(buffered + rest.lower());
        if let Some(upper) = rest.upper() {
            hint.set_upper(buffered + upper);
        }
        hint
    }
}

/// How long to wait for in-flight requests during shutdown.
const SHUTDOWN_DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay after a failed accept, e.g. when the process is out of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// The address that the proxy listens on.
#[derive(Debug, Clone, PartialEq, Eq)]
enum ListenAddress {
    /// `HOST:PORT`.
    Tcp(String),
    /// The path of a Unix socket.
    Unix(PathBuf),
}

impl ListenAddress {
    /// Parses an address. Any string that contains a slash is a Unix socket path.
    fn parse(text: &str) -> ListenAddress {
        if text.contains('/') {
            ListenAddress::Unix(text.trim_start_matches("unix:").into())
        } else {
            ListenAddress::Tcp(text.to_owned())
        }
    }
}

impl fmt::Display for ListenAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ListenAddress::Tcp(address) => out.write_str(address),
            ListenAddress::Unix(path) => path.display().fmt(out),
        }
    }
}

enum Listener {
    Tcp(TcpListener),
    /// A Unix socket listener and the path of its socket file, which is deleted on shutdown.
    Unix(UnixListener, PathBuf),
}

impl Listener {
    /// Binds `address`. Replaces a stale socket file left by a crashed process.
    async fn bind(address: &ListenAddress) -> io::Result<Listener> {
        match address {
            ListenAddress::Tcp(address) => TcpListener::bind(address).await.map(Listener::Tcp),
            ListenAddress::Unix(path) => {
                let probe = UnixStream::connect(path).await;
                if probe.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused) {
                    std::fs::remove_file(path)?;
                }
                Ok(Listener::Unix(UnixListener::bind(path)?, path.clone()))
            }
        }
    }

    /// Returns the URL or socket path that clients connect to.
    fn client_address(&self) -> io::Result<String> {
        match self {
            Listener::Tcp(listener) => Ok(format!("http://{}", listener.local_addr()?)),
            Listener::Unix(_, path) => Ok(path.display().to_string()),
        }
    }

    /// Returns whether this is a loopback TCP port. Only local clients can reach such a port, but local clients include
    /// web browsers, so the proxy must guard against DNS rebinding.
    fn is_loopback(&self) -> bool {
        match self {
            Listener::Tcp(listener) => listener.local_addr().is_ok_and(|address| address.ip().is_loopback()),
            Listener::Unix(..) => false,
        }
    }

    /// Serves connections until `stopped` completes, then waits up to [`SHUTDOWN_DRAIN_TIMEOUT`] for in-flight
    /// requests.
    async fn serve(self, forwarder: Arc<Forwarder>, stopped: impl Future<Output = ()>) {
        let mut connections = JoinSet::new();
        let (stop, stopping) = watch::channel(());
        let mut stopped = std::pin::pin!(stopped);
        loop {
            let accepted = tokio::select! {
                () = &mut stopped => break,
                Some(_) = connections.join_next() => continue,
                accepted = self.accept() => accepted,
            };
            match accepted {
                Ok(stream) => {
                    connections.spawn(serve_connection(stream, Arc::clone(&forwarder), stopping.clone()));
                }
                Err(error) => {
                    log(&format!("could not accept a connection: {error}"));
                    tokio::time::sleep(ACCEPT_BACKOFF).await;
                }
            }
        }
        if let Listener::Unix(_, path) = &self {
            let _ = std::fs::remove_file(path);
        }
        drop((self, stop));
        let drained = async { while connections.join_next().await.is_some() {} };
        let _ = tokio::time::timeout(SHUTDOWN_DRAIN_TIMEOUT, drained).await;
    }

    async fn accept(&self) -> io::Result<Box<dyn Stream>> {
        match self {
            Listener::Tcp(listener) => {
                let (stream, _) = listener.accept().await?;
                stream.set_nodelay(true)?;
                Ok(Box::new(stream))
            }
            Listener::Unix(listener, _) => Ok(Box::new(listener.accept().await?.0)),
        }
    }
}

/// A client connection.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// Serves one connection until the client closes it. After shutdown has begun, the connection is closed as soon as it
/// is idle. Connection errors are ignored.
async fn serve_connection(stream: Box<dyn Stream>, forwarder: Arc<Forwarder>, mut stopping: watch::Receiver<()>) {
    let service = service_fn(move |request| {
        let forwarder = Arc::clone(&forwarder);
        async move { Ok::<_, Infallible>(forwarder.forward(request).await) }
    });
    let mut connection = std::pin::pin!(
        http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(None)
            .title_case_headers(true)
            .serve_connection(TokioIo::new(stream), service)
    );
    tokio::select! {
        _ = connection.as_mut() => {}
        _ = stopping.changed() => {
            connection.as_mut().graceful_shutdown();
            let _ = connection.await;
        }
    }
}

/// The header that makes a write safe to retry.
static IDEMPOTENCY_KEY_HEADER: HeaderName = HeaderName::from_static("idempotency-key");
/// The header that carries a log index from before the write was first sent. A node uses this index to determine
/// whether the write's idempotency key may already have been evicted.
static KEY_SINCE_HEADER: HeaderName = HeaderName::from_static("x-quorlite-key-since");

/// When a request can safely be retried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RetryPolicy {
    /// A retry is always safe, because the request does not change any data.
    Always,
    /// A retry is safe if the request has an idempotency key, which prevents the write from being applied twice.
    WithIdempotencyKey,
    /// A retry is safe only if all earlier attempts definitely had no effect.
    IfNoEffect,
}

impl RetryPolicy {
    /// Returns the policy for a request, based on its method and URL.
    fn for_request(head: &Parts) -> RetryPolicy {
        let path = head.uri.path();
        let query = head.uri.query().unwrap_or_default();
        let is_queued = form_urlencoded::parse(query.as_bytes()).any(|(name, _)| name == "queue");
        if head.headers.contains_key(crate::client::TRANSACTION_HEADER) {
            // A statement in an interactive transaction cannot have an idempotency key.
            RetryPolicy::IfNoEffect
        } else if head.method.is_safe() || path.starts_with("/db/query") {
            RetryPolicy::Always
        } else if head.method == Method::POST
            && (path.starts_with("/db/request") || (path.starts_with("/db/execute") && !is_queued))
        {
            RetryPolicy::WithIdempotencyKey
        } else {
            RetryPolicy::IfNoEffect
        }
    }
}

/// Returns whether the request is for a `/db/` endpoint. Only error responses from these endpoints trigger a retry.
/// Other endpoints, such as `/status`, describe one specific node, so their responses are returned unchanged.
fn is_db_request(head: &Parts) -> bool {
    head.uri.path().starts_with("/db/")
}

/// Removes hop-by-hop headers, which apply only to a single connection.
fn remove_hop_by_hop_headers(headers: &mut HeaderMap) {
    let named: Vec<HeaderName> = headers
        .get_all(CONNECTION)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .filter_map(|name| name.trim().parse().ok())
        .collect();
    let always = [CONNECTION, TE, TRAILER, TRANSFER_ENCODING, UPGRADE];
    for name in named.iter().chain(&always) {
        headers.remove(name);
    }
    headers.remove("keep-alive");
}

/// Returns the client's headers to send to the node, excluding the headers that apply only to the connection between
/// the client and the proxy.
fn upstream_headers(headers: &HeaderMap) -> HeaderMap {
    let mut headers = headers.clone();
    remove_hop_by_hop_headers(&mut headers);
    for name in [header::HOST, CONTENT_LENGTH, EXPECT] {
        headers.remove(name);
    }
    headers
}

/// Returns whether the request may be a DNS rebinding attack. In this attack, a website points its own domain name at
/// this machine, so that its scripts can access the database through the user's browser. The `Host` header then
/// contains the site's name instead of an IP address or `localhost`.
fn is_dns_rebinding(head: &Parts) -> bool {
    let requested = match head.uri.authority() {
        Some(authority) => authority.as_str(),
        None => head.headers.get(header::HOST).map_or("", |host| header_text(host)),
    };
    let host = match requested.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        Some(_) | None => requested,
    };
    let is_allowed = host.is_empty()
        || host.trim_end_matches('.').eq_ignore_ascii_case("localhost")
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    !is_allowed
}

/// Returns a header value as a string, or `?` if the value is not ASCII. `?` is neither an IP address nor `localhost`,
/// so [`is_dns_rebinding`] rejects such a `Host` header.
fn header_text(value: &HeaderValue) -> &str {
    value.to_str().unwrap_or("?")
}
