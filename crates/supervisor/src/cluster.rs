//! Runs SQL in the cluster through the `client` crate, and blocks until the response arrives.
//!
//! Each [`ClusterClient`] has its own connection and async runtime. Threads that must not block each other, such as the
//! heartbeat and compaction threads, therefore use separate clients.

use std::fmt::Write as _;
use std::io::Write as _;
use std::time::{Duration, Instant};

use client::{AttemptFailure, NodePool, Retry, RetryPolicy, TransportError};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, StatusCode};
use serde_json::Value;
use tokio::runtime::Runtime;

/// Default request timeout. The outcome of a request that times out is unknown ([`ClusterError::Unknown`]).
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

/// A message is logged once a request has been retried for this long.
const RETRY_LOG_DELAY: Duration = Duration::from_millis(300);

/// A failed request to the cluster.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClusterError {
    /// There was no conclusive response, so a write may or may not have been applied.
    #[error("no response from the cluster: {0}")]
    Unknown(String),
    /// A statement failed and nothing was changed, or the data in the cluster is missing or corrupt. See also
    /// [`ClusterError::NotNullViolation`].
    #[error("{0}")]
    Rejected(String),
    /// A statement violated a NOT NULL constraint, and nothing was changed. Statements do this on purpose to fail their
    /// transaction if a precondition does not hold, e.g. because another machine has taken over.
    #[error("{0}")]
    NotNullViolation(String),
    /// Retrying will not help: the server responded with HTTP 401, 403 or 404, or the client could not be created.
    #[error("{0}")]
    Denied(String),
}

/// A statement and its parameters, as a JSON array.
pub type JsonStatement = Value;

/// A result row.
pub type JsonRow = Vec<Value>;

/// A client for the cluster. It keeps sending requests to the same node, and switches to the next node if that node
/// does not respond or cannot serve a request.
pub struct ClusterClient {
    nodes: NodePool,
    runtime: Runtime,
    timeout: Duration,
}

impl ClusterClient {
    /// Creates a client, which connects on its first request.
    ///
    /// # Errors
    ///
    /// Fails if a certificate is invalid or the runtime cannot be started.
    pub fn new(nodes: &NodePool) -> Result<ClusterClient, ClusterError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        Ok(ClusterClient {
            nodes: nodes
                .with_own_connections()
                .map_err(|error| ClusterError::Denied(error.to_string()))?,
            runtime: runtime.map_err(|error| {
                ClusterError::Denied(format!(
                    "could not start the async I/O runtime for the HTTP client: {error}"
                ))
            })?,
            timeout: DEFAULT_TIMEOUT,
        })
    }

    /// Sets the request timeout.
    pub fn with_timeout(self, timeout: Duration) -> ClusterClient {
        ClusterClient { timeout, ..self }
    }

    /// Executes statements in one transaction, without retrying.
    ///
    /// # Errors
    ///
    /// After [`ClusterError::Unknown`], the transaction may have been committed.
    pub fn execute(&self, statements: &[JsonStatement]) -> Result<Vec<Value>, ClusterError> {
        self.send_statements("db/execute?transaction&run&sqlite_code", statements)
    }

    /// Runs queries with linearizable consistency in one read transaction, without retrying. Returns the rows of each
    /// query.
    pub fn query(&self, statements: &[JsonStatement]) -> Result<Vec<Vec<JsonRow>>, ClusterError> {
        let mut results = self.send_statements("db/query?transaction&run&level=linearizable", statements)?;
        let rows = results.iter_mut().map(|result| match result["values"].take() {
            Value::Array(rows) => rows.into_iter().map(into_row).collect(),
            _ => Vec::new(),
        });
        Ok(rows.collect())
    }

    /// Like [`ClusterClient::query`], but retries until a node returns a conclusive response. Never returns
    /// [`ClusterError::Unknown`].
    pub fn query_with_retry(&self, statements: &[JsonStatement]) -> Result<Vec<Vec<JsonRow>>, ClusterError> {
        with_retry(|| self.query(statements))
    }

    /// Discovers the cluster's other nodes, so that requests can fail over to them. Does nothing if the request fails.
    pub fn discover_nodes(&self) {
        self.runtime.block_on(async { self.nodes.discover(self.timeout).await });
    }

    /// Sends statements to the current node. If the outcome is unknown, the next request goes to the next node.
    fn send_statements(&self, path: &str, statements: &[JsonStatement]) -> Result<Vec<Value>, ClusterError> {
        let host = self.nodes.current_host();
        let results = self.send_to_node(&host, path, statements);
        if let Err(ClusterError::Unknown(_)) = results {
            self.nodes.fail_over_from(&host);
        }
        results
    }

    fn send_to_node(&self, host: &str, path: &str, statements: &[JsonStatement]) -> Result<Vec<Value>, ClusterError> {
        let body = serde_json::to_string(statements).map_err(|error| ClusterError::Rejected(error.to_string()))?;
        let request = self.nodes.request(Method::POST, &self.nodes.url(host, path));
        let request = request.header(CONTENT_TYPE, "application/json").body(body);
        let received = self.runtime.block_on(async {
            let response = request.timeout(self.timeout).send().await?;
            Ok::<_, TransportError>((response.status(), response.bytes().await?))
        });
        let (status, response) = received.map_err(|error| ClusterError::Unknown(error.to_string()))?;
        if status != StatusCode::OK {
            let reason = format!("{status}: {}", String::from_utf8_lossy(&response).trim());
            return Err(match status {
                StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => {
                    ClusterError::Denied(reason)
                }
                _ => ClusterError::Unknown(reason),
            });
        }
        let mut response: Value =
            serde_json::from_slice(&response).map_err(|error| ClusterError::Unknown(error.to_string()))?;
        let Value::Array(results) = response["results"].take() else {
            return Err(ClusterError::Unknown(format!(
                "the response contains no results: {response}"
            )));
        };
        let error = results
            .iter()
            .find_map(|result| Some((result["error"].as_str()?, result["sqlite_code"].as_str())));
        match error {
            Some((error, Some("SQLITE_CONSTRAINT_NOTNULL"))) => Err(ClusterError::NotNullViolation(error.to_owned())),
            Some((error, _)) => Err(ClusterError::Rejected(error.to_owned())),
            None => Ok(results),
        }
    }
}

/// Calls `request` repeatedly, with exponential backoff, for as long as it fails with [`ClusterError::Unknown`]. That
/// error is therefore never returned.
pub fn with_retry<T>(mut request: impl FnMut() -> Result<T, ClusterError>) -> Result<T, ClusterError> {
    // The statements are fixed and idempotent, so a lost connection does not suggest that they crashed the node.
    let mut retry = Retry::new(RetryPolicy::Always, Duration::MAX);
    let (started_at, mut is_logged) = (Instant::now(), false);
    loop {
        match request() {
            Err(ClusterError::Unknown(reason)) => {
                if !is_logged && started_at.elapsed() >= RETRY_LOG_DELAY {
                    log_message(&format!("no response from the cluster, retrying: {reason}"));
                    is_logged = true;
                }
                std::thread::sleep(retry.next_delay(AttemptFailure::Timeout).unwrap_or_default());
            }
            response => {
                if is_logged {
                    log_message("the cluster is reachable again");
                }
                return response;
            }
        }
    }
}

fn into_row(row: Value) -> JsonRow {
    match row {
        Value::Array(row) => row,
        _ => Vec::new(),
    }
}

/// Encodes bytes as a parameter that the server binds as a BLOB.
pub fn encode_blob(bytes: &[u8]) -> Value {
    let (words, rest) = bytes.as_chunks();
    let mut text = String::with_capacity(2 * bytes.len() + 3);
    text.push_str("x'");
    for word in words {
        let _ = write!(text, "{:032x}", u128::from_be_bytes(*word));
    }
    for byte in rest {
        let _ = write!(text, "{byte:02x}");
    }
    text.push('\'');
    Value::String(text)
}

/// Decodes a BLOB value from a query result, in which the server encodes BLOBs as base64.
pub fn decode_blob(value: &Value) -> Result<Vec<u8>, ClusterError> {
    use base64::Engine as _;
    let text = value.as_str().unwrap_or_default();
    base64::engine::general_purpose::STANDARD.decode(text).map_err(|error| {
        ClusterError::Rejected(format!(
            "could not decode replicated file data from the cluster: {error}"
        ))
    })
}

/// Returns column `at` of `row` as an integer, or 0 if the column is NULL, missing or not an integer.
pub fn integer_column(row: &[Value], at: usize) -> i64 {
    row.get(at).and_then(Value::as_i64).unwrap_or_default()
}

/// Prints a message to standard error.
pub fn log_message(text: &str) {
    let _ = writeln!(std::io::stderr(), "[run] {text}");
}
