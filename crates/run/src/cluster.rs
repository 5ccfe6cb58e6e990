//! A blocking client for the cluster's HTTP API, with failover between nodes.
//!
//! Each [`ClusterClient`] has its own connection and async runtime. Threads that must not block each other, such as the
//! heartbeat and compaction threads, therefore use separate clients.

use std::fmt::Write as _;
use std::io::Write as _;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use client::ClientSettings;
use reqwest::StatusCode;
use reqwest::header::CONTENT_TYPE;
use serde_json::Value;
use tokio::runtime::Runtime;

/// Default request timeout. The outcome of a request that times out is unknown ([`ClusterError::Unknown`]).
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

/// Initial backoff after a failed request. The backoff doubles after each failure, up to [`BACKOFF_MAX`].
const BACKOFF_MIN: Duration = Duration::from_millis(5);
const BACKOFF_MAX: Duration = Duration::from_millis(200);

/// How to connect to the cluster.
pub struct ClusterAccess {
    /// The base URL of each known node, with a trailing slash.
    nodes: Mutex<Vec<String>>,
    settings: ClientSettings,
}

impl ClusterAccess {
    /// Prepares to connect with `settings`.
    pub fn new(settings: ClientSettings) -> Arc<ClusterAccess> {
        let endpoints = &settings.endpoints;
        let url = |host: &String| format!("{}://{host}{}", endpoints.scheme.name(), endpoints.prefix);
        let nodes = Mutex::new(endpoints.hosts.iter().map(url).collect());
        Arc::new(ClusterAccess { nodes, settings })
    }
}

/// A failed request to the cluster.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClusterError {
    /// There was no conclusive response, so a write may or may not have been applied.
    #[error("no response from the cluster: {0}")]
    Unknown(String),
    /// A statement failed and nothing was changed, or the data in the cluster is missing or corrupt.
    #[error("{0}")]
    Rejected(String),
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
    access: Arc<ClusterAccess>,
    http: reqwest::Client,
    runtime: Runtime,
    /// Index of the node that receives the next request, modulo the number of known nodes.
    current: Mutex<usize>,
    timeout: Duration,
}

impl ClusterClient {
    /// Creates a client, which connects on its first request.
    ///
    /// # Errors
    ///
    /// Fails if a certificate is invalid or the runtime cannot be started.
    pub fn new(access: &Arc<ClusterAccess>) -> Result<ClusterClient, ClusterError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        Ok(ClusterClient {
            access: Arc::clone(access),
            http: access
                .settings
                .build_http_client(Duration::from_secs(1))
                .map_err(|error| ClusterError::Denied(error.to_string()))?,
            runtime: runtime.map_err(|error| {
                ClusterError::Denied(format!(
                    "could not start the async I/O runtime for the HTTP client: {error}"
                ))
            })?,
            current: Mutex::new(0),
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
        self.send_statements("db/execute?transaction&run", statements)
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

    /// Requests the list of cluster members and adds their URLs to the known nodes, so that requests can fail over to
    /// them. Skips members whose URL scheme differs from the scheme of the first known node. Adds nothing if the
    /// request fails.
    pub fn discover_nodes(&self) {
        let Ok((StatusCode::OK, body)) = self.send_request("nodes?ver=2&nonvoters&timeout=1s", None) else {
            return;
        };
        let response: Value = serde_json::from_slice(&body).unwrap_or_default();
        let members = response["nodes"].as_array().cloned().unwrap_or_default();
        let mut nodes = self.access.nodes.lock().unwrap_or_else(PoisonError::into_inner);
        let scheme = nodes
            .first()
            .and_then(|url| url.split_once("://"))
            .map(|(scheme, _)| scheme.to_owned());
        for url in members.iter().filter_map(|member| member["api_addr"].as_str()) {
            let url = format!("{}/", url.trim_end_matches('/'));
            let has_same_scheme = url.split_once("://").map(|(scheme, _)| scheme) == scheme.as_deref();
            if has_same_scheme && !nodes.contains(&url) {
                nodes.push(url);
            }
        }
    }

    /// Returns the URLs of all known nodes.
    pub fn nodes(&self) -> Vec<String> {
        self.access.nodes.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn send_statements(&self, path: &str, statements: &[JsonStatement]) -> Result<Vec<Value>, ClusterError> {
        let body = serde_json::to_string(statements).map_err(|error| ClusterError::Rejected(error.to_string()))?;
        let (status, response) = self.send_request(path, Some(body))?;
        if status != StatusCode::OK {
            let reason = format!("{status}: {}", String::from_utf8_lossy(&response).trim());
            if matches!(
                status,
                StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::NOT_FOUND
            ) {
                return Err(ClusterError::Denied(reason));
            }
            self.switch_to_next_node();
            return Err(ClusterError::Unknown(reason));
        }
        let mut response: Value =
            serde_json::from_slice(&response).map_err(|error| ClusterError::Unknown(error.to_string()))?;
        let Value::Array(results) = response["results"].take() else {
            self.switch_to_next_node();
            return Err(ClusterError::Unknown(format!(
                "the response contains no results: {response}"
            )));
        };
        let error = results.iter().find_map(|result| result["error"].as_str());
        match error {
            Some(error) => Err(ClusterError::Rejected(error.to_owned())),
            None => Ok(results),
        }
    }

    /// Sends one request to the current node. If there is no response, the next request goes to the next node.
    fn send_request(&self, path: &str, body: Option<String>) -> Result<(StatusCode, Vec<u8>), ClusterError> {
        let url = {
            let nodes = self.access.nodes.lock().unwrap_or_else(PoisonError::into_inner);
            let current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
            format!("{}{path}", nodes[*current % nodes.len()])
        };
        let mut request = match body {
            Some(body) => self.http.post(&url).header(CONTENT_TYPE, "application/json").body(body),
            None => self.http.get(&url),
        };
        if let Some(credentials) = &self.access.settings.credentials {
            request = credentials.authorize(request);
        }
        let result = self.runtime.block_on(async {
            let response = request.timeout(self.timeout).send().await?;
            let status = response.status();
            Ok::<_, reqwest::Error>((status, response.bytes().await?.to_vec()))
        });
        result.map_err(|error| {
            self.switch_to_next_node();
            let mut cause: &dyn std::error::Error = &error;
            while let Some(next) = cause.source() {
                cause = next;
            }
            ClusterError::Unknown(format!("{}: {cause}", url.split('?').next().unwrap_or_default()))
        })
    }

    fn switch_to_next_node(&self) {
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) += 1;
    }
}

/// Calls `request` repeatedly, with exponential backoff, for as long as it fails with [`ClusterError::Unknown`]. That
/// error is therefore never returned. Logs a message when the backoff first reaches [`BACKOFF_MAX`].
pub fn with_retry<T>(mut request: impl FnMut() -> Result<T, ClusterError>) -> Result<T, ClusterError> {
    let mut backoff = BACKOFF_MIN;
    let mut is_logged = false;
    loop {
        match request() {
            Err(ClusterError::Unknown(reason)) => {
                if backoff == BACKOFF_MAX && !is_logged {
                    log_message(&format!("no response from the cluster, retrying: {reason}"));
                    is_logged = true;
                }
                std::thread::sleep(backoff);
                backoff = BACKOFF_MAX.min(backoff * 2);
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
