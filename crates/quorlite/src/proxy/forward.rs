//! Forwards a request to a node, retries it on other nodes if necessary, and returns the response to the client.
//!
//! A retry is triggered when no complete response arrives, or when an endpoint that accesses the database reports that
//! the request was not executed or that its outcome is unknown. `docs/internals/retries.md` specifies the rules.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::{
    AttemptFailure, NEXT_STEP_HEADER, NextStep, NodePool, Retry, RetryPolicy, TransportError, VERSION_HEADER,
};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use http_guard::connection::{BusyGuard, ConnectionState, Rejection};
use http_guard::host::{is_private_name, requested_host, strip_port};
use http_guard::stream::flush_before_error;
use hyper::body::{Frame, Incoming};
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderValue, RETRY_AFTER};
use hyper::upgrade::OnUpgrade;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use ring::rand::SecureRandom as _;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::Semaphore;

use crate::proxy::events::EventSplitter;
use crate::proxy::request::{
    PendingRequest, is_marked_as_resend, prefers_leader, read_body_prefix, remove_hop_by_hop_headers,
};

/// Maximum total size of all buffered request bodies. A request that does not fit is streamed, and sent only once.
const TOTAL_BUFFER_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Number of response bytes to buffer before forwarding a response to the client. Buffering lets the proxy detect
/// a truncated response while it can still retry.
const RESPONSE_BUFFER_BYTES_MAX: usize = 64 * 1024;
/// Minimum delay before the proxy reopens an event stream that has ended. The delay prevents a busy loop while the
/// nodes are unavailable.
const REOPEN_DELAY: Duration = Duration::from_millis(100);
/// How long the proxy discards the input of a WebSocket that the node has closed.
const TUNNEL_DRAIN_TIME_MAX: Duration = Duration::from_secs(2);

const INVALID_HOST_MESSAGE: &str = "invalid Host header; connect to this proxy as localhost\n";
const OUTCOME_UNKNOWN_MESSAGE: &str =
    "timed out waiting for a response: the request may or may not have taken effect\n";

/// The body of a response to the client.
type ProxyBody = UnsyncBoxBody<Bytes, io::Error>;

/// The body of a node's response.
struct NodeBody {
    /// The beginning of the body, or all of it.
    buffered: Bytes,
    /// The node's host and the rest of the body, unless the whole body is buffered.
    rest: Option<(String, reqwest::Body)>,
}

/// Lasts until a response has been sent, and then makes its connection anonymous again. Anyone can have a request
/// forwarded, so that must not protect a later, unfinished request from eviction.
struct ExchangeGuard(BusyGuard);

impl Drop for ExchangeGuard {
    fn drop(&mut self) {
        self.0.revoke_trust();
    }
}

/// Forwards each request to a node, and fails over to other nodes until a response can be returned to the client.
pub struct Forwarder {
    nodes: Arc<NodePool>,
    retry_timeout: Duration,
    is_loopback: bool,
    /// One permit per available byte of [`TOTAL_BUFFER_BYTES_MAX`].
    buffer_budget: Arc<Semaphore>,
    /// A random number that is generated at startup. Each idempotency key contains its sum with the next value of
    /// `key_counter`, which makes keys unique across proxy processes.
    key_base: u128,
    key_counter: AtomicU64,
}

impl Forwarder {
    /// Creates a forwarder that retries each request for up to `retry_timeout`. `is_loopback` is true if the proxy
    /// listens on a loopback address.
    ///
    /// # Errors
    ///
    /// Fails if the system's random number generator fails.
    pub fn new(nodes: Arc<NodePool>, retry_timeout: Duration, is_loopback: bool) -> anyhow::Result<Self> {
        let mut random = [0; 16];
        let filled = ring::rand::SystemRandom::new().fill(&mut random);
        filled.map_err(|_| anyhow::anyhow!("could not generate a random idempotency key"))?;
        let memory_bytes = memory::detect_limit().unwrap_or(usize::MAX);
        Ok(Self {
            nodes,
            retry_timeout,
            is_loopback,
            buffer_budget: Arc::new(Semaphore::new(TOTAL_BUFFER_BYTES_MAX.min(memory_bytes / 4))),
            key_base: u128::from_le_bytes(random),
            key_counter: AtomicU64::new(0),
        })
    }

    /// Forwards `request`, and returns the response for the client. Dropping the future closes the connection to the
    /// node, which cancels the request.
    pub async fn forward(
        self: Arc<Self>,
        request: Request<Incoming>,
        connection: &Arc<ConnectionState>,
    ) -> Response<ProxyBody> {
        let mut response = match connection.admit(&request) {
            Ok(admitted) => {
                let exchange = ExchangeGuard(admitted.busy().clone());
                let response = self.forward_admitted(request, admitted.busy()).await;
                // The closure owns the guard, so the connection stays busy until the body has been sent.
                let keep_busy = move |error| {
                    let _exchange = &exchange;
                    error
                };
                response.map(|body| body.map_err(keep_busy).boxed_unsync())
            }
            Err(rejection) => {
                self.stream_to_client(rejection_response(rejection, step_after_rejection(request.headers())))
            }
        };
        connection.prepare_response(&mut response);
        response
    }

    async fn forward_admitted(self: Arc<Self>, request: Request<Incoming>, busy: &BusyGuard) -> Response<ProxyBody> {
        let (mut head, body) = request.into_parts();
        let rejection_step = step_after_rejection(&head.headers);
        // On other addresses, the node checks the name; see `PROXY_HOST_HEADER`.
        if self.is_loopback && !is_private_name(strip_port(&requested_host(&head))) {
            return self.stream_to_client(text_response(
                StatusCode::FORBIDDEN,
                rejection_step,
                INVALID_HOST_MESSAGE,
            ));
        }
        let client_upgrade = head.extensions.remove::<OnUpgrade>();
        let reading = PendingRequest::read(head, body, busy, &self.buffer_budget, || self.generate_key());
        let mut request = match reading.await {
            Ok(request) => request,
            Err(_) if busy.is_aborted() => {
                return self.stream_to_client(rejection_response(Rejection::TooManyConnections, rejection_step));
            }
            Err(error) => {
                return self.stream_to_client(text_response(error.status(), rejection_step, &format!("{error}\n")));
            }
        };
        // The proxy cannot check credentials, but the node promptly rejects a request without them.
        busy.trust();
        let retry = Retry::new(request.policy, self.retry_timeout);
        let mut response = self.send_with_retry(&mut request, retry).await;
        if response.status() == StatusCode::SWITCHING_PROTOCOLS
            && let Some((host, _)) = response.body_mut().rest.take()
            && let Some((client, node)) = client_upgrade.zip(response.extensions_mut().remove::<OnUpgrade>())
        {
            tokio::spawn(run_tunnel(Arc::clone(&self), host, client, node, busy.clone()));
        }
        match EventSplitter::for_response(response.headers()) {
            Some(splitter) if request.is_buffered => {
                // The stream may continue on another node after this response ends, so this response's length does not
                // apply.
                response.headers_mut().remove(CONTENT_LENGTH);
                response.map(|body| self.stream_events(request, splitter, body))
            }
            _ => self.stream_to_client(response),
        }
    }

    /// Returns a new idempotency key, or `None` if the nodes may not support idempotency keys.
    fn generate_key(&self) -> Option<HeaderValue> {
        if !self.nodes.supports_idempotency_keys() {
            return None;
        }
        let number = self.key_counter.fetch_add(1, Ordering::Relaxed);
        HeaderValue::try_from(format!("{:032x}", self.key_base.wrapping_add(number.into()))).ok()
    }

    /// Sends `request` repeatedly until a node returns a response that needs no retry, or until `retry` allows no
    /// further attempt.
    async fn send_with_retry(&self, request: &mut PendingRequest, mut retry: Retry) -> Response<NodeBody> {
        // A client that resends its own request cannot know whether its earlier attempt failed at a gateway.
        let mut needs_probe = request.is_resent_by_client();
        loop {
            if needs_probe && !self.wait_for_node(request, &mut retry).await {
                return bad_gateway_response(OUTCOME_UNKNOWN_MESSAGE);
            }
            let host = self.choose_host(request);
            let (failure, response) = match self.attempt(&host, request, &mut retry).await {
                Ok(response) if retry.may_have_taken_effect() && hides_unknown_outcome(&response) => {
                    return rejected_resend_response(&host, response.status());
                }
                Ok(response) => return response,
                Err(failed) => failed,
            };
            needs_probe |= failure == AttemptFailure::Gateway;
            match retry.next_delay(failure) {
                Some(delay) if request.is_buffered => tokio::time::sleep(delay).await,
                // This attempt had no effect, but an earlier one may have.
                _ if failure == AttemptFailure::NoEffect
                    && (retry.may_have_taken_effect() || request.is_resent_by_client()) =>
                {
                    return bad_gateway_response(OUTCOME_UNKNOWN_MESSAGE);
                }
                _ => return response,
            }
        }
    }

    /// Returns the host for the next attempt of `request`.
    fn choose_host(&self, request: &PendingRequest) -> String {
        if prefers_leader(&request.head) {
            self.nodes.leader_or_current_host()
        } else {
            self.nodes.current_host()
        }
    }

    /// Probes the hosts until a node responds at the host for `request`. Returns false if `retry` times out first.
    async fn wait_for_node(&self, request: &mut PendingRequest, retry: &mut Retry) -> bool {
        loop {
            let host = self.choose_host(request);
            let started_at = Instant::now();
            if self.nodes.reaches_node(&host).await {
                return true;
            }
            self.nodes.fail_over_from(&host);
            retry.start_timeout(started_at);
            match retry.next_probe_delay() {
                Some(delay) => tokio::time::sleep(delay).await,
                None => return false,
            }
        }
    }

    /// Makes one attempt, and selects the node for the next one if it fails. An error contains the response that the
    /// client receives if there is no further attempt.
    #[expect(clippy::result_large_err, reason = "both variants contain a response")]
    async fn attempt(
        &self,
        host: &str,
        request: &mut PendingRequest,
        retry: &mut Retry,
    ) -> Result<Response<NodeBody>, (AttemptFailure, Response<NodeBody>)> {
        if let Err(reason) = self.prepare_attempt(host, request, retry).await {
            self.nodes.fail_over_from(host);
            return Err((AttemptFailure::NoEffect, unreachable_response(&reason)));
        }
        let received = tokio::select! {
            received = self.send_with_fresh_index(host, request, retry) => Ok(received),
            since = self.nodes.wait_until_unresponsive(host, retry.time_remaining()) => Err(since),
        };
        let failed = match received {
            Ok(Ok(response)) if !request.accesses_database() => return Ok(response),
            Ok(Ok(response)) => match next_step(&response) {
                NextStep::Refresh if has_stale_index(request, &response) => (AttemptFailure::NoEffect, response),
                NextStep::Done | NextStep::Unknown | NextStep::Refresh => return Ok(response),
                // Stay with this node. It has already detected that the leader failed, whereas other nodes may not have.
                NextStep::Repeat(AttemptFailure::Lost) => return Err((AttemptFailure::Lost, response)),
                NextStep::Repeat(failure @ AttemptFailure::Gateway) => {
                    (failure, gateway_error_response(host, &response))
                }
                NextStep::Repeat(failure) => (failure, response),
            },
            Ok(Err(TransportError::Connect(reason))) => (AttemptFailure::NoEffect, unreachable_response(&reason)),
            Ok(Err(TransportError::ConnectionLost(_))) => (AttemptFailure::Lost, outcome_unknown_response(host)),
            Err(unresponsive_since) => {
                retry.start_timeout(unresponsive_since);
                (AttemptFailure::Timeout, outcome_unknown_response(host))
            }
        };
        self.nodes.fail_over_from(host);
        Err(failed)
    }

    /// Admits `host`, and obtains a recent log index if necessary. An error describes why `host` is not usable.
    async fn prepare_attempt(&self, host: &str, request: &mut PendingRequest, retry: &mut Retry) -> Result<(), String> {
        let takes_new_index = request.takes_new_index(retry);
        let prepare = async {
            self.nodes
                .admit(host)
                .await
                .map_err(|error| format!("{host}: {error}"))?;
            if takes_new_index {
                self.nodes
                    .refresh_key_since(host)
                    .await
                    .map_err(|error| error.to_string())?;
            }
            Ok(())
        };
        tokio::select! {
            biased;
            prepared = prepare => prepared,
            since = self.nodes.wait_until_unresponsive(host, retry.time_remaining()) => {
                retry.start_timeout(since);
                Err(format!("{host}: the node is unresponsive"))
            }
        }
    }

    /// Sends `request`, and sends it again at once if the node requires a newer log index with the proxy's key.
    async fn send_with_fresh_index(
        &self,
        host: &str,
        request: &mut PendingRequest,
        retry: &Retry,
    ) -> Result<Response<NodeBody>, TransportError> {
        let response = self.send_to_node(host, request, retry).await?;
        if has_stale_index(request, &response) {
            return self.send_to_node(host, request, retry).await;
        }
        Ok(response)
    }

    async fn send_to_node(
        &self,
        host: &str,
        request: &mut PendingRequest,
        retry: &Retry,
    ) -> Result<Response<NodeBody>, TransportError> {
        let (headers, body) = request.start_attempt(retry, self.nodes.key_since());
        let url = self.nodes.url(host, &request.target());
        let method = request.head.method.clone();
        let sending = if request.is_upload() {
            self.nodes.anonymous_upload(method, &url)
        } else {
            self.nodes.anonymous_request(method, &url)
        };
        let (mut head, body) = Response::from(self.nodes.send(sending.headers(headers).body(body)).await?).into_parts();
        self.nodes.record_key_since(&head.headers);
        let is_upgrade = head.status == StatusCode::SWITCHING_PROTOCOLS;
        if !is_upgrade {
            remove_hop_by_hop_headers(&mut head.headers);
        }
        let (buffered, rest) = if is_upgrade || EventSplitter::for_response(&head.headers).is_some() {
            (Bytes::new(), Some(body))
        } else {
            read_body_prefix(body, RESPONSE_BUFFER_BYTES_MAX).await?
        };
        let rest = rest.map(|rest| (host.to_owned(), rest));
        Ok(Response::from_parts(head, NodeBody { buffered, rest }))
    }

    /// Returns the next chunk of a body from `host`, or `None` at its end. Fails if the connection is lost or the node
    /// becomes unresponsive.
    async fn read_chunk(&self, host: &str, body: &mut reqwest::Body) -> Result<Option<Bytes>, AttemptFailure> {
        tokio::select! {
            biased;
            frame = body.frame() => {
                let frame = frame.transpose().map_err(|_| AttemptFailure::Lost)?;
                Ok(frame.map(|frame| frame.into_data().unwrap_or_default()))
            }
            _ = self.nodes.wait_until_unresponsive(host, self.retry_timeout) => Err(AttemptFailure::Timeout),
        }
    }

    /// Streams a response to the client as it arrives. If the node fails, the connection to the client is closed.
    fn stream_to_client(self: Arc<Self>, response: Response<NodeBody>) -> Response<ProxyBody> {
        response.map(|NodeBody { buffered, rest }| {
            let Some(rest) = rest else {
                return Full::new(buffered).map_err(|never| never).boxed_unsync();
            };
            let rest = stream::try_unfold((self, rest), |(forwarder, mut rest)| async move {
                let (host, body) = &mut rest;
                let chunk = forwarder.read_chunk(host, body).await;
                let chunk = chunk.map_err(|_| io::Error::from(io::ErrorKind::UnexpectedEof))?;
                Ok(chunk.map(|chunk| (chunk, (forwarder, rest))))
            });
            into_body(stream::iter([Ok(buffered)]).chain(rest))
        })
    }

    /// Streams a change feed or a live query to the client. Whenever the serving node fails or stops, the stream
    /// continues on another node.
    fn stream_events(self: Arc<Self>, request: PendingRequest, splitter: EventSplitter, body: NodeBody) -> ProxyBody {
        let events = EventStream {
            forwarder: self,
            request,
            splitter,
            source: body.rest,
        };
        into_body(stream::unfold(events, |mut events| async move {
            Some((Ok(events.next_events().await?), events))
        }))
    }
}

/// A change feed or live query that is being passed on to a client.
struct EventStream {
    forwarder: Arc<Forwarder>,
    request: PendingRequest,
    splitter: EventSplitter,
    /// The host of the node that currently serves the stream, and the body of its response.
    source: Option<(String, reqwest::Body)>,
}

impl EventStream {
    /// Returns one or more complete events, or `None` if the stream cannot be continued.
    async fn next_events(&mut self) -> Option<Bytes> {
        loop {
            let (host, body) = self.source.as_mut()?;
            let failure = match self.forwarder.read_chunk(host, body).await {
                Ok(Some(chunk)) => match self.splitter.push(&chunk) {
                    events if events.is_empty() => continue,
                    events => return Some(events),
                },
                Ok(None) => AttemptFailure::NoEffect,
                Err(failure) => failure,
            };
            let (host, _) = self.source.take()?;
            if !self.splitter.prepare_to_resume(&mut self.request.head) {
                return None;
            }
            self.forwarder.nodes.fail_over_from(&host);
            // The live query itself may have crashed the node. Count the failure toward the retry limit, so that the
            // query is not resent indefinitely.
            let mut retry = Retry::new(self.request.policy, self.forwarder.retry_timeout);
            tokio::time::sleep(retry.next_delay(failure)?.max(REOPEN_DELAY)).await;
            let response = self.forwarder.send_with_retry(&mut self.request, retry).await;
            // If the response is an error instead of an event stream, e.g. because the authentication ticket has
            // expired, end the stream. The client receives the error when it reconnects.
            EventSplitter::for_response(response.headers())?;
            self.source = response.into_body().rest;
        }
    }
}

/// Copies the bytes of a WebSocket in both directions, until either side closes it or the node becomes unresponsive.
async fn run_tunnel(forwarder: Arc<Forwarder>, host: String, client: OnUpgrade, node: OnUpgrade, busy: BusyGuard) {
    let Ok((client, node)) = tokio::try_join!(client, node) else {
        return;
    };
    busy.trust();
    let _input = busy.consume_input();
    let (mut from_client, mut to_client) = tokio::io::split(TokioIo::new(client));
    let (mut from_node, mut to_node) = tokio::io::split(TokioIo::new(node));
    let forward_requests = async {
        tokio::io::copy(&mut from_client, &mut to_node).await.ok();
        to_node.shutdown().await.ok();
        // The node may still send responses, and then closes its side.
        std::future::pending::<()>().await;
    };
    // Do not wait for the client to close its side too, e.g. after the node has revoked its token.
    tokio::select! {
        _ = tokio::io::copy(&mut from_node, &mut to_client) => {}
        () = forward_requests => {}
        _ = forwarder.nodes.wait_until_unresponsive(&host, forwarder.retry_timeout) => {}
    }
    // Closing a socket with unread input resets the connection, and the client could then lose the last responses.
    let drain = async {
        to_client.shutdown().await?;
        tokio::io::copy(&mut from_client, &mut tokio::io::sink()).await
    };
    tokio::time::timeout(TUNNEL_DRAIN_TIME_MAX, drain).await.ok();
}

fn next_step(response: &Response<NodeBody>) -> NextStep {
    NextStep::for_response(response.status(), response.headers())
}

/// Returns whether a node has rejected the log index that the proxy sent with its own key.
fn has_stale_index(request: &PendingRequest, response: &Response<NodeBody>) -> bool {
    request.policy == RetryPolicy::WithPrivateKey && next_step(response) == NextStep::Refresh
}

/// Returns whether the final response to a resend looks like a plain rejection, such as status 401 or a gateway's 429,
/// although an earlier attempt may have taken effect. Most clients of the proxy do not read the next step.
fn hides_unknown_outcome(response: &Response<NodeBody>) -> bool {
    let status = response.status();
    let is_reported_in_body = status.is_success()
        || (status == StatusCode::UNPROCESSABLE_ENTITY && response.headers().contains_key(&NEXT_STEP_HEADER));
    next_step(response) != NextStep::Done && !is_reported_in_body
}

fn into_body(chunks: impl Stream<Item = io::Result<Bytes>> + Send + 'static) -> ProxyBody {
    StreamBody::new(flush_before_error(chunks).map_ok(Frame::data)).boxed_unsync()
}

/// Returns the next step for a request with `headers` that the proxy rejects. A rejection describes only this attempt of
/// the client.
fn step_after_rejection(headers: &HeaderMap) -> &'static str {
    if is_marked_as_resend(headers) {
        "unknown"
    } else {
        "done"
    }
}

/// Builds the response to a request that exceeds a limit. `step` is the result of [`step_after_rejection`].
fn rejection_response(rejection: Rejection, step: &'static str) -> Response<NodeBody> {
    let text = format!("{rejection}\n");
    match rejection.status() {
        // Status 503 would promise that the earlier attempts had no effect either.
        StatusCode::SERVICE_UNAVAILABLE if step == "unknown" => bad_gateway_response(&text),
        StatusCode::SERVICE_UNAVAILABLE => retry_later_response(&text),
        status => text_response(status, step, &text),
    }
}

fn unreachable_response(reason: &str) -> Response<NodeBody> {
    let text = format!("could not connect to any node (last tried {reason}); the request had no effect\n");
    retry_later_response(&text)
}

fn retry_later_response(text: &str) -> Response<NodeBody> {
    let mut response = text_response(StatusCode::SERVICE_UNAVAILABLE, "retry", text);
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(1));
    response
}

fn outcome_unknown_response(host: &str) -> Response<NodeBody> {
    let text = format!("no complete response from {host}: the request may or may not have taken effect\n");
    bad_gateway_response(&text)
}

/// Replaces a gateway's error, because the client would take status 503 to mean that the request had no effect.
fn gateway_error_response(host: &str, response: &Response<NodeBody>) -> Response<NodeBody> {
    let status = response.status().as_u16();
    let text =
        format!("the gateway at {host} responded with status {status}: the request may or may not have taken effect\n");
    bad_gateway_response(&text)
}

/// Replaces the rejection of a resend, because the client would take it to mean that the request had no effect.
fn rejected_resend_response(host: &str, status: StatusCode) -> Response<NodeBody> {
    let status = status.as_u16();
    let text = format!(
        "a response was lost, and {host} rejected the resend with status {status}: the request may or may not have \
         taken effect\n"
    );
    bad_gateway_response(&text)
}

/// Builds the response to a request whose outcome is unknown. The proxy itself is healthy, so a client can resend to it.
fn bad_gateway_response(message: &str) -> Response<NodeBody> {
    text_response(StatusCode::BAD_GATEWAY, "resend-here", message)
}

/// Builds a response of the proxy itself. It means the same as a node's, so it has a node's headers.
fn text_response(status: StatusCode, next_step: &'static str, message: &str) -> Response<NodeBody> {
    let buffered = Bytes::from(message.to_owned());
    let mut response = Response::new(NodeBody { buffered, rest: None });
    *response.status_mut() = status;
    let plain = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, plain);
    let version = HeaderValue::from_static(concat!("v", env!("CARGO_PKG_VERSION")));
    response.headers_mut().insert(VERSION_HEADER, version);
    let next_step = HeaderValue::from_static(next_step);
    response.headers_mut().insert(&NEXT_STEP_HEADER, next_step);
    response
}
