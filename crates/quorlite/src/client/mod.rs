//! A blocking HTTP(S) client that fails over between nodes and streams responses.
//!
//! ```text
//!  Endpoints ──► ApiClient::send ──connect fails──► next host ──► … ──► no host available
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

pub mod upload;

use std::cell::{Cell, RefCell};
use std::error::Error as _;
use std::future::Future;
use std::io::{self, Read, Write as _};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use bytes::{Buf as _, Bytes};
use client::{ClientSettings, Scheme, SettingsError};
use reqwest::header::{CONTENT_TYPE, LOCATION};
use serde::Deserialize;
use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub use crate::client::upload::Upload;
pub use reqwest::{Method, StatusCode};

#[cfg(test)]
mod tests;

/// Maximum number of redirects per request.
const REDIRECTS_MAX: usize = 21;

/// A node that does not accept a connection within this time is considered down.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for requests with [`RequestTimeout::Short`].
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Minimum time between two membership requests by [`ApiClient::discover_nodes`].
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(300);

/// Maximum number of bytes to read from the body of an error response.
const ERROR_BYTES_MAX: u64 = 64 * 1024;

/// The API path that lists all voters and read replicas. The `timeout` parameter limits how long the server waits for
/// an unreachable member before it responds.
pub const MEMBERS_PATH: &str = "nodes?ver=2&nonvoters&timeout=2s";

/// A client for one cluster.
pub struct ApiClient {
    runtime: Runtime,
    http: reqwest::Client,
    scheme: Scheme,
    prefix: String,
    hosts: HostList,
    /// When [`ApiClient::discover_nodes`] last requested the membership.
    last_discovery: Cell<Option<Instant>>,
    settings: ClientSettings,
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
        let http = settings.build_http_client(CONNECT_TIMEOUT)?;
        let endpoints = settings.endpoints.clone();
        Ok(ApiClient {
            runtime,
            http,
            scheme: endpoints.scheme,
            prefix: endpoints.prefix,
            hosts: HostList::new(endpoints.hosts),
            last_discovery: Cell::new(None),
            settings,
            interrupts: RefCell::new(None),
        })
    }

    /// Returns the current node's `HOST:PORT`.
    pub fn host(&self) -> String {
        self.hosts.current()
    }

    /// Returns the current node's base URL.
    pub fn url(&self) -> String {
        format!("{}://{}", self.scheme.name(), self.host())
    }

    /// Fetches the members of the cluster.
    pub fn fetch_members(&self) -> Result<Vec<Member>, ClientError> {
        let body = self
            .send(&OutgoingRequest::get(MEMBERS_PATH))?
            .error_for_status()?
            .text()?;
        parse_members(body.as_bytes()).map_err(ClientError::Json)
    }

    /// Adds the cluster's other nodes to the failover list, at most once per [`DISCOVERY_INTERVAL`].
    ///
    /// Does nothing if a URL prefix is set, because the nodes are then behind a reverse proxy, which chooses the node
    /// for each request. If the user is not authorized to list the nodes, the failover list stays unchanged.
    pub fn discover_nodes(&self) {
        let is_fresh = self
            .last_discovery
            .get()
            .is_some_and(|at| at.elapsed() < DISCOVERY_INTERVAL);
        if is_fresh || self.prefix != "/" {
            return;
        }
        self.last_discovery.set(Some(Instant::now()));
        let path = "nodes?ver=2&nonvoters&timeout=300ms";
        let response = self.send(&OutgoingRequest::get(path).with_timeout(RequestTimeout::Short));
        let Ok(response) = response.and_then(|response| response.error_for_status()?.text()) else {
            return;
        };
        let members = parse_members(response.as_bytes()).unwrap_or_default();
        let scheme_prefix = format!("{}://", self.scheme.name());
        let others = members
            .iter()
            .filter_map(|member| member.api_addr.strip_prefix(&scheme_prefix));
        // The only member of a single-node cluster is the node that we are already connected to, possibly under another
        // host name, so there is nothing to add.
        if members.len() > 1 {
            self.hosts.set_discovered(others.map(str::to_owned).collect());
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
        if request.path.contains("://") {
            return self.send_with_redirects(request, request.path.to_owned());
        }
        for _ in 0..self.hosts.count() {
            let url = format!("{}{}{}", self.url(), self.prefix, request.path);
            match self.send_with_redirects(request, url) {
                Err(ClientError::Connect(reason)) if self.hosts.count() > 1 => self.fail_over(&reason),
                // This request may have taken effect, so do not retry it. Switch hosts anyway, so that the next request
                // does not wait for the same node. Do not switch after a request with the short timeout, because even a
                // healthy node can exceed that timeout.
                Err(error @ (ClientError::ConnectionLost(_) | ClientError::Timeout(_))) if self.hosts.count() > 1 => {
                    if request.timeout != RequestTimeout::Short {
                        self.fail_over(&format!("{}: {error}", self.host()));
                    }
                    return Err(error);
                }
                result => return result,
            }
        }
        Err(ClientError::NoHostAvailable)
    }

    /// Sleeps for `duration`. If [`ApiClient::catch_interrupts`] has been called, Ctrl-C ends the sleep with
    /// [`ClientError::Interrupted`].
    pub fn sleep(&self, duration: Duration) -> Result<(), ClientError> {
        self.block_on(None, async {
            tokio::time::sleep(duration).await;
            Ok(())
        })
    }

    fn fail_over(&self, reason: &str) {
        self.hosts.switch_to_next();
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

    fn send_once(&self, request: &OutgoingRequest<'_>, url: &str) -> Result<reqwest::Response, ClientError> {
        // Never send credentials or data in plaintext when the user requested TLS, even if a redirect or a node's
        // advertised address uses http.
        let is_encrypted = url.get(..8).is_some_and(|start| start.eq_ignore_ascii_case("https://"));
        if self.scheme == Scheme::Https && !is_encrypted {
            return Err(ClientError::Plaintext(url.split('?').next().unwrap_or(url).to_owned()));
        }
        let mut builder = self.http.request(request.method.clone(), url);
        if let Some(credentials) = &self.settings.credentials {
            builder = credentials.authorize(builder);
        }
        if let Some(state) = &request.session.state {
            builder = builder.header(SESSION_HEADER, state);
        }
        if let Some(token) = &request.session.transaction {
            builder = builder.header(TRANSACTION_HEADER, token);
        }
        if let Some(upload) = &request.upload {
            builder = builder.header(CONTENT_TYPE, upload.content_type).body(upload.open()?);
        }
        self.block_on(self.timeout_for(request), async {
            builder.send().await.map_err(|error| ClientError::from_reqwest(&error))
        })
    }

    fn timeout_for(&self, request: &OutgoingRequest<'_>) -> Option<Duration> {
        match request.timeout {
            RequestTimeout::Default => Some(self.settings.timeout),
            RequestTimeout::None => None,
            RequestTimeout::Short => Some(SHORT_TIMEOUT.min(self.settings.timeout)),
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
    /// addresses one specific node.
    pub path: &'a str,
    /// The request body.
    pub upload: Option<Upload>,
    /// How long to wait for the response.
    pub timeout: RequestTimeout,
    /// The session and the transaction that the request belongs to.
    pub session: SessionHeaders,
}

/// The header that carries the state of a session.
const SESSION_HEADER: &str = "x-quorlite-session";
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
    /// At most one second, for lookups that must not stall an interactive user.
    Short,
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

/// A response whose body is streamed through [`Read`] in constant memory. Dropping the response before the whole body
/// has been received closes the connection.
pub struct StreamedResponse<'c> {
    client: &'c ApiClient,
    response: reqwest::Response,
    timeout: Option<Duration>,
    chunk: Bytes,
}

impl<'c> StreamedResponse<'c> {
    /// Wraps a response. `timeout` applies to each read of the body.
    fn new(client: &'c ApiClient, response: reqwest::Response, timeout: Option<Duration>) -> StreamedResponse<'c> {
        StreamedResponse {
            client,
            response,
            timeout,
            chunk: Bytes::new(),
        }
    }

    /// Returns the HTTP status.
    pub fn status(&self) -> StatusCode {
        self.response.status()
    }

    /// Returns a header's value, if it is present and valid text.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.response.headers().get(name)?.to_str().ok()
    }

    /// Returns the headers for the session's next request, or `None` if the request did not reach a session.
    pub fn session_headers(&self) -> Option<SessionHeaders> {
        Some(SessionHeaders {
            state: Some(self.header(SESSION_HEADER)?.to_owned()),
            transaction: self.header(TRANSACTION_HEADER).map(str::to_owned),
        })
    }

    /// Returns the body length in bytes, if the server sent it.
    pub fn content_length(&self) -> Option<u64> {
        self.response.content_length()
    }

    /// Returns the response if its status is 200.
    ///
    /// # Errors
    ///
    /// Returns [`ClientError::Unauthorized`] for status 401. For any other status, returns [`ClientError::Status`] with
    /// the server's error message.
    pub fn error_for_status(self) -> Result<StreamedResponse<'c>, ClientError> {
        match self.status() {
            StatusCode::OK => Ok(self),
            StatusCode::UNAUTHORIZED => Err(ClientError::Unauthorized),
            status => {
                let mut body = Vec::new();
                // Ignore read errors, because a partial message is still useful.
                let _ = self.take(ERROR_BYTES_MAX).read_to_end(&mut body);
                Err(ClientError::Status {
                    status,
                    body: String::from_utf8_lossy(&body).trim().to_owned(),
                })
            }
        }
    }

    /// Reads the whole body as text.
    pub fn text(mut self) -> Result<String, ClientError> {
        let mut body = Vec::new();
        self.read_to_end(&mut body).map_err(ClientError::from)?;
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// Reads the whole body as JSON.
    pub fn json(self) -> Result<serde_json::Value, ClientError> {
        serde_json::from_str(&self.text()?).map_err(ClientError::Json)
    }
}

impl Read for StreamedResponse<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            let next = async {
                self.response
                    .chunk()
                    .await
                    .map_err(|error| ClientError::from_reqwest(&error))
            };
            match self.client.block_on(self.timeout, next).map_err(io::Error::other)? {
                Some(chunk) => self.chunk = chunk,
                None => return Ok(0),
            }
        }
        let count = out.len().min(self.chunk.len());
        self.chunk.copy_to_slice(&mut out[..count]);
        Ok(count)
    }
}

/// An error from a request or a shell command. The messages are shown to users.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The shell rejected the user's input, e.g. an invalid argument or an unknown command.
    #[error("{0}")]
    Usage(String),
    /// All hosts are unreachable.
    #[error("no host available to perform the request")]
    NoHostAvailable,
    /// A connection could not be established, and there was no other host to fail over to. The request was not sent.
    #[error("{0}")]
    Connect(String),
    /// The connection was lost. A write may have taken effect.
    #[error("{0}")]
    ConnectionLost(String),
    /// The timeout expired while the client was waiting for the response headers or for the next part of the body.
    #[error("no response from the server within {0:?}")]
    Timeout(Duration),
    /// The user pressed Ctrl-C.
    #[error("cancelled")]
    Interrupted,
    /// The credentials are wrong, or the user does not have the required permission.
    #[error("unauthorized")]
    Unauthorized,
    /// The response has a status other than 200.
    #[error("server responded with {status}: {body}")]
    Status {
        /// The HTTP status.
        status: StatusCode,
        /// The server's error message.
        body: String,
    },
    /// The server reported an error in the response body, or a multi-step operation such as an import failed. Contains
    /// the complete error message.
    #[error("{0}")]
    Request(String),
    /// The response is not the expected JSON.
    #[error("invalid response from the server: {0}")]
    Json(serde_json::Error),
    /// The `Location` header of a redirect is not a valid URL.
    #[error("invalid redirect location {0:?}")]
    InvalidRedirect(String),
    /// A node's address or a redirect uses plain HTTP, although the user requested TLS.
    #[error(
        "{0}: request not sent because this URL is not https, although the connection options require TLS; \
         configure the node to advertise its https address"
    )]
    Plaintext(String),
    /// The redirect limit was exceeded.
    #[error("too many redirects")]
    TooManyRedirects,
    /// A local file could not be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// Path of the file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The connection settings are unusable.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// The output could not be written.
    #[error("{0}")]
    Output(io::Error),
    /// The async runtime could not be started.
    #[error("could not start the HTTP client's I/O thread: {0}")]
    Runtime(io::Error),
}

impl ClientError {
    /// Returns a function for `map_err` that attaches `path` to an I/O error.
    pub fn file(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> ClientError {
        let path = path.into();
        move |source| ClientError::File { path, source }
    }

    /// Converts a reqwest error. Uses the root cause's message, because the outer errors only describe library
    /// internals.
    fn from_reqwest(error: &reqwest::Error) -> ClientError {
        let mut inner = error.source();
        while let Some(next) = inner.and_then(|inner| inner.source()) {
            inner = Some(next);
        }
        let reason = inner.map_or_else(|| error.to_string(), ToString::to_string);
        if error.is_connect() {
            let host = error
                .url()
                .map(|url| format!("{}: ", url.authority()))
                .unwrap_or_default();
            ClientError::Connect(format!("{host}{reason}"))
        } else {
            ClientError::ConnectionLost(reason)
        }
    }
}

/// Extracts the `ClientError` from an `io::Error` that was returned by the `Read` implementation of
/// [`StreamedResponse`]. Any other I/O error is assumed to come from writing the output.
impl From<io::Error> for ClientError {
    fn from(error: io::Error) -> ClientError {
        match error.downcast::<ClientError>() {
            Ok(failure) => failure,
            Err(error) => ClientError::Output(error),
        }
    }
}

/// The failover list: `HOST:PORT` of the nodes that the user configured, and of the nodes discovered from the cluster.
#[derive(Debug)]
struct HostList {
    /// Number of hosts that the user configured. These hosts are never removed from the list.
    configured_count: usize,
    /// The configured hosts, followed by the discovered hosts. Never empty.
    all: RefCell<Vec<String>>,
    /// Index in `all` of the host that receives requests.
    current: Cell<usize>,
}

impl HostList {
    /// Creates a list of the `configured` hosts. The first host becomes the current host.
    fn new(configured: Vec<String>) -> HostList {
        HostList {
            configured_count: configured.len(),
            all: RefCell::new(configured),
            current: Cell::new(0),
        }
    }

    fn current(&self) -> String {
        self.all.borrow()[self.current.get()].clone()
    }

    fn count(&self) -> usize {
        self.all.borrow().len()
    }

    /// Switches to the next host, wrapping around at the end.
    fn switch_to_next(&self) {
        self.current.set((self.current.get() + 1) % self.count());
    }

    /// Replaces the discovered hosts with `members`, but always keeps the current host. Any other discovered host that
    /// has left the cluster is removed, because a different cluster may reuse its address.
    fn set_discovered(&self, members: Vec<String>) {
        let current = self.current();
        let mut all = self.all.borrow_mut();
        all.truncate(self.configured_count);
        for host in std::iter::once(current.clone()).chain(members) {
            if !all.contains(&host) {
                all.push(host);
            }
        }
        self.current
            .set(all.iter().position(|host| *host == current).unwrap_or(0));
    }
}

/// A cluster member as reported by `/nodes`. Some fields are empty if the member is unreachable, or if the server is
/// rqlite, which does not report Quorlite's additional fields.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Member {
    /// Node ID.
    pub id: String,
    /// URL of the node's HTTP API.
    pub api_addr: String,
    /// Inter-node address.
    pub addr: String,
    /// The version that the node runs.
    pub version: String,
    /// Whether the node counts toward the quorum.
    pub voter: bool,
    /// Whether the node responded.
    pub reachable: bool,
    /// Whether the node is the leader.
    pub leader: bool,
    /// Whether the node will become a voter once it has caught up with the leader.
    pub catching_up: bool,
    /// Why the node is quarantined (it stopped serving because its data is corrupt or has diverged). Empty if the node
    /// is not quarantined.
    pub quarantine: String,
    /// Index of the last log entry that the node applied.
    pub applied_index: Option<u64>,
    /// Why the node is unreachable.
    pub error: String,
}

/// Parses the response from [`MEMBERS_PATH`].
pub fn parse_members(response: &[u8]) -> serde_json::Result<Vec<Member>> {
    #[derive(Deserialize)]
    struct Nodes {
        nodes: Vec<Member>,
    }
    serde_json::from_slice(response).map(|response: Nodes| response.nodes)
}
