//! A blocking wrapper around the `client` crate for the shell and the administration commands. It follows redirects,
//! streams responses, and can be interrupted with Ctrl-C.
//!
//! ```text
//!  NodePool  ──► ApiClient::send ──connect fails──► next host ──► … ──► no host available
//!                    ├──301──► resend the request to the URL in the Location header
//!                    └──► StreamedResponse: status, headers, body
//! ```
//!
//! Socket I/O runs on a background thread, so dropping an unfinished [`StreamedResponse`] closes its connection
//! immediately, even while the calling thread is doing something else. The server then cancels the abandoned query.
//!
//! A request is retried on another host only if the connection could not be established. If the connection fails after
//! the request was sent, the client cannot know whether the request took effect, and a retry could run an `INSERT`
//! twice.

pub mod completeness;
mod error;
pub mod files;
pub mod upload;

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::io::{self, Read, Write as _};
use std::time::{Duration, Instant};

use bytes::{Buf as _, Bytes};
use client::{
    AdaptiveTimeout, AdmissionError, ClientSettings, ConnectionTimeouts, MEMBERS_PATH, NodePool, Scheme,
    add_connection_hint, is_from_node, is_gateway_error, is_tls_error, parse_members,
};
use http_body_util::BodyExt as _;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue, LOCATION};
use serde::de::DeserializeOwned;
use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub use crate::client::error::ClientError;
pub use crate::client::upload::Upload;
pub use client::Member;
pub use reqwest::{Method, StatusCode};

/// The size of the largest write that any node accepts. A node with little memory has a lower limit.
pub const WRITE_BYTES_MAX: usize = 64 << 20;

/// Maximum number of redirects per request.
const REDIRECTS_MAX: usize = 21;

/// A node that does not accept a connection within this time is skipped. It is given more time only if no
/// other node is available; see [`NodePool::send`].
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for requests with [`RequestTimeout::Short`] while the server responds quickly.
const SHORT_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// Upper limit of that timeout on a slow network.
const SHORT_TIMEOUT_MAX: Duration = Duration::from_secs(8);

/// Minimum time between two membership requests by [`ApiClient::discover_nodes`].
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(300);

/// Maximum number of bytes to read from the body of an error response.
const ERROR_BYTES_MAX: u64 = 64 * 1024;

/// A client for one cluster.
pub struct ApiClient {
    runtime: Runtime,
    nodes: NodePool,
    short_timeout: Cell<AdaptiveTimeout>,
    /// When [`ApiClient::discover_nodes`] last requested the membership.
    last_discovery: Cell<Option<Instant>>,
    /// Whether any request has received a response.
    has_connected: Cell<bool>,
    /// The SIGINT listener. It is set only in interactive mode, where Ctrl-C cancels the current operation instead of
    /// terminating the shell.
    interrupts: RefCell<Option<Signal>>,
}

impl ApiClient {
    /// Creates a client, which connects on the first request. Fails if a certificate or key file is unusable.
    pub fn new(settings: ClientSettings) -> Result<ApiClient, ClientError> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .map_err(ClientError::Runtime)?;
        let timeouts = ConnectionTimeouts {
            connect: CONNECT_TIMEOUT,
            dead_peer: ConnectionTimeouts::DEAD_PEER_TOLERANT,
        };
        Ok(ApiClient {
            runtime,
            nodes: NodePool::new(settings, timeouts)?,
            short_timeout: Cell::new(AdaptiveTimeout::new(SHORT_TIMEOUT_MIN, SHORT_TIMEOUT_MAX)),
            last_discovery: Cell::new(None),
            has_connected: Cell::new(false),
            interrupts: RefCell::new(None),
        })
    }

    /// Returns the current node's `HOST:PORT`.
    pub fn host(&self) -> String {
        self.nodes.current_host()
    }

    /// Returns the current node's base URL, which includes the path prefix and has no trailing slash.
    pub fn url(&self) -> String {
        self.nodes.url(&self.host(), "").trim_end_matches('/').to_owned()
    }

    /// Fetches the members of the cluster, and adds them to the nodes that are used for failover.
    pub fn fetch_members(&self) -> Result<Vec<Member>, ClientError> {
        let body = self.fetch(&OutgoingRequest::get(MEMBERS_PATH))?.text()?;
        let members = parse_members(body.as_bytes()).map_err(ClientError::Json)?;
        let host = self.host();
        let identify = self.nodes.identify_cluster(&host, self.nodes.settings().timeout);
        self.block_on(None, async { Ok(identify.await?) })?;
        self.nodes.set_members(&members);
        Ok(members)
    }

    /// Fetches the cluster's name, which requires no permission. Returns `None` if the cluster has no name.
    pub fn fetch_cluster_name(&self) -> Result<Option<String>, ClientError> {
        let response = self.send(&OutgoingRequest::get("version"))?;
        Ok(response.header("x-quorlite-cluster-name").map(str::to_owned))
    }

    /// Discovers the cluster's other nodes for failover, at most once per [`DISCOVERY_INTERVAL`].
    pub fn discover_nodes(&self) {
        if self
            .last_discovery
            .get()
            .is_none_or(|at| at.elapsed() >= DISCOVERY_INTERVAL)
        {
            self.last_discovery.set(Some(Instant::now()));
            let timeout = CONNECT_TIMEOUT + self.short_timeout.get().current();
            self.runtime.block_on(self.nodes.discover(timeout));
        }
    }

    /// Makes Ctrl-C cancel the current request or sleep with [`ClientError::Interrupted`] instead of terminating the
    /// process. Any Ctrl-C from before this call is discarded.
    pub fn catch_interrupts(&self) {
        let _guard = self.runtime.enter();
        // If the handler cannot be installed, Ctrl-C keeps its default behavior and terminates the program.
        *self.interrupts.borrow_mut() = signal(SignalKind::interrupt()).ok();
    }

    /// Sends `request` to the current node, and fails over to the next host if the connection cannot be established. A
    /// request with an absolute URL does not fail over. Returns the response regardless of its HTTP status.
    pub fn send(&self, request: &OutgoingRequest<'_>) -> Result<StreamedResponse<'_>, ClientError> {
        let slow_host_count = self.nodes.slow_host_count();
        match self.send_to_any_host(request) {
            // A node that was slow to accept the connection now has a longer connect timeout.
            Err(ClientError::Connect(_) | ClientError::NoHostAvailable)
                if self.nodes.slow_host_count() > slow_host_count =>
            {
                self.send_to_any_host(request)
            }
            result => result,
        }
    }

    fn send_to_any_host(&self, request: &OutgoingRequest<'_>) -> Result<StreamedResponse<'_>, ClientError> {
        if let Some((scheme, rest)) = request.path.split_once("://") {
            let host = rest.split_once('/').map_or(rest, |(host, _)| host);
            return self.send_to_member(request, scheme, host);
        }
        let host_count = self.nodes.hosts().len();
        let mut last_error = ClientError::NoHostAvailable;
        for _ in 0..host_count {
            match self.send_to_current_host(request) {
                Err(ClientError::Connect(reason)) if host_count > 1 => {
                    self.fail_over(&reason);
                    // This host is running, so the TLS error is the more useful explanation.
                    if is_tls_error(&reason) {
                        last_error = ClientError::Connect(reason);
                    }
                }
                // This request may have taken effect, so do not retry it. Switch hosts anyway, so that the next request
                // does not wait for the same node. Do not switch after a request with a short timeout, because even a
                // healthy node can exceed that timeout.
                Err(error @ (ClientError::ConnectionLost(_) | ClientError::Timeout(_))) if host_count > 1 => {
                    if matches!(request.timeout, RequestTimeout::Default | RequestTimeout::None) {
                        self.fail_over(&format!("{}: {error}", self.host()));
                    }
                    return Err(error);
                }
                result => return result,
            }
        }
        Err(last_error)
    }

    fn send_to_current_host(&self, request: &OutgoingRequest<'_>) -> Result<StreamedResponse<'_>, ClientError> {
        let host = self.host();
        match self.check_cluster_id(request, &host, &self.nodes.url(&host, "version"))? {
            Ok(()) => self.send_with_redirects(request, self.nodes.url(&host, request.path)),
            Err(error) => Err(ClientError::Connect(format!("{host}: {error}"))),
        }
    }

    /// Sends an administrative request to the address that a member advertises.
    fn send_to_member(
        &self,
        request: &OutgoingRequest<'_>,
        scheme: &str,
        host: &str,
    ) -> Result<StreamedResponse<'_>, ClientError> {
        self.check_encryption(request.path)?;
        let error = match self.check_cluster_id(request, host, &format!("{scheme}://{host}/version"))? {
            Ok(()) => return self.send_with_redirects(request, request.path.to_owned()),
            Err(error) => error,
        };
        // rqlite and a node that is starting report no cluster ID. The request contains no SQL, so they may
        // receive it without the credentials.
        if matches!(error, AdmissionError::Unidentified) {
            let anonymous = self.nodes.anonymous_request(request.method.clone(), request.path);
            let timeout = self.timeout_for(request);
            let response = self.block_on(timeout, async { Ok(self.nodes.send(anonymous).await?) })?;
            if response.status() != StatusCode::UNAUTHORIZED {
                return Ok(StreamedResponse::new(self, response, timeout));
            }
        }
        Err(ClientError::Connect(format!("{host}: {error}")))
    }

    /// Checks whether `host` may receive `request`. The outer error is [`ClientError::Interrupted`].
    fn check_cluster_id(
        &self,
        request: &OutgoingRequest<'_>,
        host: &str,
        version_url: &str,
    ) -> Result<Result<(), AdmissionError>, ClientError> {
        let timeout = self.timeout_for(request).unwrap_or(self.nodes.settings().timeout);
        self.block_on(None, async {
            Ok(self.nodes.check_cluster_id(host, version_url, timeout).await)
        })
    }

    /// Like [`Self::send`], but fails unless the response has status 200.
    pub fn fetch(&self, request: &OutgoingRequest<'_>) -> Result<StreamedResponse<'_>, ClientError> {
        self.send(request)?.error_for_status()
    }

    /// Fails if the user may not POST to `path`. A node rejects a large upload without reading it, so its status 401 can
    /// be lost with the connection. It checks the permission before the method, so a GET request suffices.
    pub fn check_permission(&self, path: &str) -> Result<(), ClientError> {
        match self.fetch(&OutgoingRequest::get(path)) {
            Err(error @ (ClientError::Unauthorized(_) | ClientError::Interrupted)) => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Sleeps for `duration`. If [`ApiClient::catch_interrupts`] has been called, Ctrl-C ends the sleep with
    /// [`ClientError::Interrupted`].
    pub fn sleep(&self, duration: Duration) -> Result<(), ClientError> {
        self.block_on(None, async {
            tokio::time::sleep(duration).await;
            Ok(())
        })
    }

    /// Sends later requests to the next host, if there is more than one. `reason` is printed.
    pub fn try_next_host(&self, reason: &str) {
        if self.nodes.hosts().len() > 1 {
            self.fail_over(&format!("{}: {reason}", self.host()));
        }
    }

    fn fail_over(&self, reason: &str) {
        self.nodes.fail_over_from(&self.host());
        let _ = writeln!(io::stderr(), "[client] {reason}, trying {}", self.host());
    }

    fn send_with_redirects(
        &self,
        request: &OutgoingRequest<'_>,
        mut url: String,
    ) -> Result<StreamedResponse<'_>, ClientError> {
        for _ in 0..=REDIRECTS_MAX {
            let response = self.send_once(request, &url)?;
            let location = response.headers().get(LOCATION).and_then(|value| value.to_str().ok());
            match location {
                Some(location) if response.status() == StatusCode::MOVED_PERMANENTLY => {
                    let next = response.url().join(location);
                    url = next
                        .map_err(|_| ClientError::InvalidRedirect(location.to_owned()))?
                        .to_string();
                }
                _ => return Ok(StreamedResponse::new(self, response, self.timeout_for(request))),
            }
        }
        Err(ClientError::TooManyRedirects)
    }

    fn check_encryption(&self, url: &str) -> Result<(), ClientError> {
        // Never send credentials or data in plaintext when the user requested TLS, even if a redirect or a node's
        // advertised address uses http.
        let is_encrypted = url.get(..8).is_some_and(|start| start.eq_ignore_ascii_case("https://"));
        if self.nodes.settings().endpoints.scheme == Scheme::Https && !is_encrypted {
            return Err(ClientError::Plaintext(url.split('?').next().unwrap_or(url).to_owned()));
        }
        Ok(())
    }

    fn send_once(&self, request: &OutgoingRequest<'_>, url: &str) -> Result<reqwest::Response, ClientError> {
        self.check_encryption(url)?;
        let mut builder = self.nodes.request(request.method.clone(), url);
        if let Some(state) = &request.session.state {
            builder = builder.header(SESSION_HEADER, state);
        }
        if let Some(token) = &request.session.transaction {
            builder = builder.header(TRANSACTION_HEADER, token);
        }
        if let Some(upload) = &request.upload {
            builder = builder.header(CONTENT_TYPE, upload.content_type).body(upload.open()?);
        }
        let started = Instant::now();
        let result = self.block_on(self.timeout_for(request), async { Ok(self.nodes.send(builder).await?) });
        let mut short_timeout = self.short_timeout.get();
        short_timeout.record_latency(match request.timeout {
            RequestTimeout::Short => started.elapsed(),
            // Beyond a plausible round trip, the time was probably spent on executing the request.
            RequestTimeout::Default | RequestTimeout::None | RequestTimeout::Until(_) => {
                started.elapsed().min(SHORT_TIMEOUT_MIN)
            }
        });
        self.short_timeout.set(short_timeout);
        match result {
            Err(ClientError::ConnectionLost(reason)) if !self.has_connected.get() => {
                Err(ClientError::ConnectionLost(add_connection_hint(&reason)))
            }
            result => result.inspect(|_| self.has_connected.set(true)),
        }
    }

    fn timeout_for(&self, request: &OutgoingRequest<'_>) -> Option<Duration> {
        match request.timeout {
            RequestTimeout::Default => Some(self.nodes.settings().timeout),
            RequestTimeout::None => None,
            RequestTimeout::Until(deadline) => Some(deadline.saturating_duration_since(Instant::now())),
            RequestTimeout::Short => Some(self.short_timeout.get().current().min(self.nodes.settings().timeout)),
        }
    }

    /// Blocks until `future` completes, `timeout` expires, or the user presses Ctrl-C.
    fn block_on<T>(
        &self,
        timeout: Option<Duration>,
        future: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        let mut interrupts = self.interrupts.borrow_mut();
        let interrupted = async {
            match interrupts.as_mut() {
                Some(signal) => signal.recv().await,
                None => std::future::pending().await,
            }
        };
        let expired = async {
            match timeout {
                Some(timeout) => tokio::time::sleep(timeout).await,
                None => std::future::pending().await,
            }
        };
        self.runtime.block_on(async {
            tokio::select! {
                result = future => result,
                _ = interrupted => Err(ClientError::Interrupted),
                () = expired => Err(ClientError::Timeout(timeout.unwrap_or_default())),
            }
        })
    }
}

/// A request to a node.
pub struct OutgoingRequest<'a> {
    /// HTTP method.
    pub method: Method,
    /// Path and query string, without the `--prefix` part or a leading slash. May also be an absolute URL, which
    /// addresses one specific node; such a request must have no body.
    pub path: &'a str,
    /// The request body.
    pub upload: Option<Upload>,
    /// How long to wait for the response.
    pub timeout: RequestTimeout,
    /// The session and the transaction that the request belongs to.
    pub session: SessionHeaders,
}

/// The header that carries the state of a session.
pub const SESSION_HEADER: &str = "x-quorlite-session";
/// The header that carries the token of an interactive transaction.
pub const TRANSACTION_HEADER: &str = "x-quorlite-transaction";

/// The values that the server returns with each response in a session, and expects with the next request.
#[derive(Debug, Clone, Default)]
pub struct SessionHeaders {
    /// The opaque state of the session, or `None` for a request that does not belong to a session.
    state: Option<String>,
    /// The token of the open transaction.
    pub transaction: Option<String>,
}

impl SessionHeaders {
    /// Returns the headers that start a session.
    pub fn new_session() -> SessionHeaders {
        SessionHeaders {
            state: Some("new".to_owned()),
            transaction: None,
        }
    }
}

/// The timeout for the response headers, and for each later read of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestTimeout {
    /// The timeout that the user configured.
    Default,
    /// No timeout, for bulk transfers.
    None,
    /// One second plus a few round trips, for lookups that must not stall an interactive user.
    Short,
    /// The time that remains until a deadline, for optional work that consists of several requests.
    Until(Instant),
}

impl<'a> OutgoingRequest<'a> {
    /// Creates a GET request.
    pub fn get(path: &'a str) -> OutgoingRequest<'a> {
        OutgoingRequest {
            method: Method::GET,
            path,
            upload: None,
            timeout: RequestTimeout::Default,
            session: SessionHeaders::default(),
        }
    }

    /// Creates a POST request with the body `upload`.
    pub fn post(path: &'a str, upload: impl Into<Option<Upload>>) -> OutgoingRequest<'a> {
        OutgoingRequest {
            method: Method::POST,
            path,
            upload: upload.into(),
            timeout: RequestTimeout::Default,
            session: SessionHeaders::default(),
        }
    }

    /// Sets the timeout.
    pub fn with_timeout(self, timeout: RequestTimeout) -> OutgoingRequest<'a> {
        OutgoingRequest { timeout, ..self }
    }

    /// Marks the request as part of the interactive transaction whose token is `transaction`. `None` means no
    /// transaction.
    pub fn in_transaction(self, transaction: Option<&str>) -> OutgoingRequest<'a> {
        self.in_session(&SessionHeaders {
            state: None,
            transaction: transaction.map(str::to_owned),
        })
    }

    /// Marks the request as the next request of a session.
    pub fn in_session(self, headers: &SessionHeaders) -> OutgoingRequest<'a> {
        let session = headers.clone();
        OutgoingRequest { session, ..self }
    }
}

/// Returns whether the body of a response is a regular result. Besides status 200, that applies to a node's status 507 for
/// a write, which has the same JSON as any other failed request.
pub fn has_outcome_in_body(status: StatusCode, headers: &HeaderMap) -> bool {
    let is_json = |value: &HeaderValue| value.as_bytes().starts_with(b"application/json");
    match status {
        StatusCode::INSUFFICIENT_STORAGE => is_from_node(headers) && headers.get(CONTENT_TYPE).is_some_and(is_json),
        status => status == StatusCode::OK,
    }
}

/// A response whose body is streamed through [`Read`] in constant memory. Dropping the response before the whole body
/// has been received closes the connection.
pub struct StreamedResponse<'c> {
    client: &'c ApiClient,
    response: hyper::Response<reqwest::Body>,
    timeout: Option<Duration>,
    chunk: Bytes,
}

impl<'c> StreamedResponse<'c> {
    /// Wraps a response. `timeout` applies to each read of the body.
    fn new(client: &'c ApiClient, response: reqwest::Response, timeout: Option<Duration>) -> StreamedResponse<'c> {
        StreamedResponse {
            client,
            response: response.into(),
            timeout,
            chunk: Bytes::new(),
        }
    }

    /// Changes the timeout for each later read of the body. Reading can continue after a timeout.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = Some(timeout);
    }

    /// Returns the HTTP status.
    pub fn status(&self) -> StatusCode {
        self.response.status()
    }

    /// Returns a header's value, if it is present and valid text.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.response.headers().get(name)?.to_str().ok()
    }

    /// Returns whether the response comes from a node, as opposed to a gateway.
    pub fn is_from_node(&self) -> bool {
        is_from_node(self.response.headers())
    }

    /// Returns the headers for the session's next request, or `None` if the response contains no session state.
    pub fn session_headers(&self) -> Option<SessionHeaders> {
        Some(SessionHeaders {
            state: Some(self.header(SESSION_HEADER)?.to_owned()),
            transaction: self.header(TRANSACTION_HEADER).map(str::to_owned),
        })
    }

    /// Returns the response if its body [reports the outcome](has_outcome_in_body).
    ///
    /// # Errors
    ///
    /// Returns [`ClientError::Unauthorized`] for status 401. For any other status, returns [`ClientError::Status`] with
    /// the server's error message.
    pub fn error_for_status(self) -> Result<StreamedResponse<'c>, ClientError> {
        match self.status() {
            status if has_outcome_in_body(status, self.response.headers()) => Ok(self),
            // Like a lost connection, a gateway's error leaves the outcome of a write unknown.
            status if is_gateway_error(status, self.response.headers()) => Err(ClientError::ConnectionLost(format!(
                "a gateway responded with {status} instead of the server; the request may or may not have taken effect"
            ))),
            status => {
                let mut body = Vec::new();
                // Ignore read errors, because a partial message is still useful.
                let _ = self.take(ERROR_BYTES_MAX).read_to_end(&mut body);
                Err(ClientError::from_response(status, &body))
            }
        }
    }

    /// Reads the whole body as text.
    pub fn text(mut self) -> Result<String, ClientError> {
        let mut body = Vec::new();
        self.read_to_end(&mut body).map_err(ClientError::from)?;
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// Reads the whole body as untyped JSON, for the responses that rqlite defines.
    pub fn json(self) -> Result<serde_json::Value, ClientError> {
        self.parse()
    }

    /// Reads the whole body as JSON. Fails if a field of `T` is missing.
    pub fn parse<T: DeserializeOwned>(self) -> Result<T, ClientError> {
        serde_json::from_str(&self.text()?).map_err(ClientError::Json)
    }
}

impl Read for StreamedResponse<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            let next = async { Ok(self.response.body_mut().frame().await.transpose()?) };
            let Some(frame) = self.client.block_on(self.timeout, next).map_err(io::Error::other)? else {
                return Ok(0);
            };
            // rqlite ends a failed backup normally, and reports the failure only in this trailer.
            let failure = frame.trailers_ref().and_then(|trailers| trailers.get("x-stream-error"));
            if let Some(message) = failure.filter(|message| !message.is_empty()) {
                let message = String::from_utf8_lossy(message.as_bytes()).into_owned();
                return Err(io::Error::other(ClientError::IncompleteBackup(message)));
            }
            self.chunk = frame.into_data().unwrap_or_default();
        }
        let count = out.len().min(self.chunk.len());
        self.chunk.copy_to_slice(&mut out[..count]);
        Ok(count)
    }
}
