//! The connections over which `quorlite bench` sends its requests, and the ways in which a request can fail.

use std::borrow::Cow;
use std::future::Future;
use std::time::Duration;

use bytes::Bytes;
use client::{
    ClientSettings, Connection, ConnectionTimeouts, Endpoints, NodePool, Scheme, SettingsError, TransportError,
};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, StatusCode};

/// A POST request with a JSON body.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct BenchRequest {
    /// Path and query string.
    pub path: &'static str,
    /// JSON text.
    pub body: Vec<u8>,
}

/// A complete HTTP response. It borrows the connection's buffer until the next request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BenchResponse<'a> {
    /// HTTP status.
    pub status: u16,
    /// The response body.
    pub body: &'a [u8],
}

/// Sends requests to a node. Implemented by [`BenchConnection`] and by fake servers in tests.
pub trait SendRequest {
    /// Sends `request` and waits for the response.
    fn call(&mut self, request: &BenchRequest) -> impl Future<Output = Result<BenchResponse<'_>, BenchFailure>>;

    /// Returns the index of the node that will receive the next request.
    fn node(&self) -> usize;
}

/// A connection with a request timeout. If a node is unavailable, the request fails, and the next request goes to the
/// next node.
pub struct BenchConnection {
    transport: Transport,
    timeout: Duration,
    body: Bytes,
}

impl BenchConnection {
    /// Creates a connection to the host at index `node`, modulo the number of hosts. Fails if a certificate or key file
    /// is unusable.
    pub fn new(settings: &ClientSettings, node: usize, timeout: Duration) -> Result<BenchConnection, SettingsError> {
        let Endpoints { scheme, hosts, prefix } = &settings.endpoints;
        let transport = match scheme {
            Scheme::Http => {
                let connection = Connection::new(hosts, node, settings.credentials.as_ref()).with_prefix(prefix);
                Transport::Plaintext(Box::new(connection))
            }
            Scheme::Https => {
                let timeouts = ConnectionTimeouts {
                    connect: timeout,
                    dead_peer: ConnectionTimeouts::DEAD_PEER_TOLERANT,
                };
                Transport::Tls {
                    pool: Box::new(NodePool::new(settings.clone(), timeouts)?),
                    node: node % hosts.len(),
                }
            }
        };
        Ok(BenchConnection {
            transport,
            timeout,
            body: Bytes::new(),
        })
    }
}

enum Transport {
    /// Takes the least CPU time from a server on the same machine.
    Plaintext(Box<Connection>),
    /// The shell's HTTP client. It has one request in flight, so it uses one connection to the host at index `node`.
    Tls { pool: Box<NodePool>, node: usize },
}

impl Transport {
    async fn post(&mut self, path: &'static str, body: Bytes) -> Result<(StatusCode, Bytes), TransportError> {
        match self {
            Transport::Plaintext(connection) => connection.post(path, body).await,
            Transport::Tls { pool, node } => {
                let url = pool.url(&pool.settings().endpoints.hosts[*node], path.trim_start_matches('/'));
                let request = pool
                    .request(Method::POST, &url)
                    .header(CONTENT_TYPE, "application/json");
                let response = pool.send(request.body(body)).await?;
                Ok((response.status(), response.bytes().await?))
            }
        }
    }

    fn fail_over(&mut self) {
        match self {
            Transport::Plaintext(connection) => connection.fail_over(),
            Transport::Tls { pool, node } => *node = (*node + 1) % pool.settings().endpoints.hosts.len(),
        }
    }
}

impl SendRequest for BenchConnection {
    async fn call(&mut self, request: &BenchRequest) -> Result<BenchResponse<'_>, BenchFailure> {
        // Release the previous response first, so that the connection can reuse its read buffer.
        self.body = Bytes::new();
        let sending = self.transport.post(request.path, Bytes::copy_from_slice(&request.body));
        let received = match tokio::time::timeout(self.timeout, sending).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(TransportError::Connect(reason))) => Err(BenchFailure::Connect(reason)),
            Ok(Err(TransportError::ConnectionLost(reason))) => Err(BenchFailure::ConnectionLost(reason)),
            Err(_) => Err(BenchFailure::Timeout(self.timeout)),
        };
        // Switch to the next node after a connection error, a timeout or a 5xx status. A 5xx status may mean that this
        // node cannot reach the leader.
        if !received.as_ref().is_ok_and(|(status, _)| !status.is_server_error()) {
            self.transport.fail_over();
        }
        let (status, body) = received?;
        self.body = body;
        Ok(BenchResponse {
            status: status.as_u16(),
            body: &self.body,
        })
    }

    fn node(&self) -> usize {
        match &self.transport {
            Transport::Plaintext(connection) => connection.node(),
            Transport::Tls { node, .. } => *node,
        }
    }
}

/// Why a request failed. The report has one line for each kind of failure.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BenchFailure {
    /// The connection could not be established, so the request was not sent.
    #[error("could not connect: {0}")]
    Connect(String),
    /// The connection closed before the response was complete.
    #[error("connection lost: {0}")]
    ConnectionLost(String),
    /// The request timed out, and the connection was closed.
    #[error("request timed out after {0:?}")]
    Timeout(Duration),
    /// The response has an HTTP status other than 200.
    #[error("status {status}: {text}")]
    Status {
        /// HTTP status.
        status: u16,
        /// First line of the body.
        text: String,
    },
    /// The JSON response has a top-level `error` field, which means that the whole request failed.
    #[error("request failed: {0}")]
    Request(String),
    /// One of the results in the JSON response has an `error` field, which means that the corresponding statement
    /// failed.
    #[error("statement failed: {0}")]
    Statement(String),
    /// The response cannot be parsed, or reports success but has unexpected content.
    #[error("incorrect response: {0}")]
    Incorrect(String),
}

impl BenchFailure {
    /// Returns the name under which failures of this kind are counted.
    pub fn kind(&self) -> Cow<'static, str> {
        match self {
            BenchFailure::Connect(_) => "connect".into(),
            BenchFailure::ConnectionLost(_) => "connection lost".into(),
            BenchFailure::Timeout(_) => "timeout".into(),
            BenchFailure::Status { status, .. } => format!("status {status}").into(),
            BenchFailure::Request(_) => "request error".into(),
            BenchFailure::Statement(_) => "statement error".into(),
            BenchFailure::Incorrect(_) => "incorrect response".into(),
        }
    }
}
