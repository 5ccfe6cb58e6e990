//! Sends requests to the source or the target, and distinguishes the failures that can pass from those that cannot.

use std::fs::File;
use std::io::{self, BufReader, Seek as _};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail};
use serde_json::{Value, json};

use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout, StatusCode, StreamedResponse, Upload};
use crate::results::{SqlResponse, StatementResult};

/// Every read sees all earlier writes, and returns the values as they are stored.
const QUERY_PATH: &str = "db/query?level=linearizable&stored_values&visible_index&sqlite_code";

/// Enough for a write of the default size at 64 kbit/s.
const WRITE_TIMEOUT: Duration = Duration::from_secs(300);

const PERMISSION_DENIED: &str = "SQLITE_AUTH";

/// Explains a statement that has not changed the expected number of rows.
const CONFLICT_MESSAGE: &str = "the target already has an inserted key, has ignored a row, or has other values in a row \
    that the source has changed; the target was not changed. If quorlite undo has brought deleted rows back, run this \
    command once with --copy. If the source reuses IDs, or sources share the table without --source-column, give the \
    target's rows other keys first. To replace the target's rows instead, run it once with --copy --overwrite";

/// A failure after which the sync starts again. Any other error ends it.
#[derive(Debug, thiserror::Error)]
pub enum Retryable {
    /// A cluster cannot be reached, or cannot serve the request now.
    #[error("{0}")]
    Unavailable(String),
    /// The target has rejected a write because of its size or its duration.
    #[error("{0}")]
    TooLarge(String),
    /// The tables or the position are no longer what the sync has assumed.
    #[error("{0}")]
    Outdated(String),
}

/// The source or the target.
pub struct Cluster {
    role: &'static str,
    client: ApiClient,
}

impl Cluster {
    pub fn new(role: &'static str, client: ApiClient) -> Self {
        Self { role, client }
    }

    pub fn fetch(&self, request: &OutgoingRequest<'_>) -> Result<StreamedResponse<'_>> {
        self.client.fetch(request).map_err(|error| self.classify(error))
    }

    fn fetch_response(&self, request: &OutgoingRequest<'_>) -> Result<SqlResponse> {
        self.fetch(request)?.parse().map_err(|error| self.classify(error))
    }

    pub fn fetch_cluster_id(&self) -> Result<String> {
        let response = self.fetch(&OutgoingRequest::get("version"))?;
        let id = response.header("x-quorlite-cluster-id").map(str::to_owned);
        id.ok_or_else(|| self.unavailable("the server is still starting, or is not Quorlite"))
    }

    /// Returns the rows of a small query, or `None` if the user's grants do not allow it.
    pub fn query_if_permitted(&self, sql: &str) -> Result<Option<Vec<Vec<Value>>>> {
        let request = OutgoingRequest::post(QUERY_PATH, Upload::json(json!([sql]).to_string()));
        let mut response = self.fetch_response(&request)?;
        match (response.error, response.results.pop()) {
            (None, Some(result)) if result.sqlite_code.as_deref() == Some(PERMISSION_DENIED) => Ok(None),
            (None, Some(StatementResult { error: Some(error), .. })) => bail!("{}: {sql}: {error}", self.role),
            (None, Some(result)) => Ok(Some(result.values)),
            (error, _) => Err(self.unavailable(error.as_deref().unwrap_or("the response has no result"))),
        }
    }

    /// Returns the rows of a small query.
    pub fn query(&self, sql: &str) -> Result<Vec<Vec<Value>>> {
        let rows = self.query_if_permitted(sql)?;
        rows.with_context(|| format!("{}: {sql}: permission denied; check the user's grants", self.role))
    }

    /// Runs the statements in `body` atomically, and returns how many rows each has changed.
    pub fn execute(&self, body: impl Into<bytes::Bytes>) -> Result<Vec<u64>> {
        let request = OutgoingRequest::post("db/execute?transaction&sqlite_code", Upload::json(body))
            .with_timeout(RequestTimeout::Until(Instant::now() + WRITE_TIMEOUT));
        let response = self.fetch_response(&request)?;
        let statement_error = response.results.last().and_then(|result| result.error.as_ref());
        match (
            response.error,
            response.code.as_deref(),
            response.sqlite_code.as_deref(),
        ) {
            (None, ..) if let Some(error) = statement_error => bail!("target: {error}; the target was not changed"),
            (None, ..) => Ok(response.results.iter().map(|result| result.rows_affected).collect()),
            (_, Some("condition_failed"), _) => bail!(CONFLICT_MESSAGE),
            (Some(error), _, Some(PERMISSION_DENIED)) => bail!("target: {error}"),
            // The write has exceeded its time or memory limit. A full disk and corruption have a code of SQLite.
            (Some(error), Some("write_discarded"), None) => bail!(Retryable::TooLarge(format!("target: {error}"))),
            (Some(error), ..) => Err(self.unavailable(&error)),
        }
    }

    /// Runs `queries` on one snapshot, and returns a temporary file with the response, and the snapshot's log index. A
    /// node would not keep the snapshot open for as long as the target may take.
    pub fn download(&self, queries: &[String]) -> Result<(File, u64)> {
        let body = Upload::json(json!(queries).to_string());
        let mut response = self.fetch(&OutgoingRequest::post(QUERY_PATH, body))?;
        let mut file = tempfile::tempfile().context("could not create a temporary file in TMPDIR")?;
        io::copy(&mut response, &mut file).map_err(|error| match error.into() {
            ClientError::Output(error) => anyhow!("could not store the rows in a temporary file in TMPDIR: {error}"),
            error => self.classify(error),
        })?;
        file.rewind()?;
        let parsed: SqlResponse<serde::de::IgnoredAny> =
            serde_json::from_reader(BufReader::new(&file)).map_err(|error| self.unavailable(&error.to_string()))?;
        if let Some(error) = parsed.error {
            return Err(self.unavailable(&error));
        }
        for (sql, result) in queries.iter().zip(parsed.results) {
            if let Some(error) = result.error {
                bail!("{}: {sql}: {error}", self.role);
            }
        }
        Ok((file, parsed.raft_index))
    }

    /// Returns a [`Retryable::Unavailable`], and continues with another node.
    pub fn unavailable(&self, reason: &str) -> anyhow::Error {
        self.client.try_next_host(reason);
        Retryable::Unavailable(format!("{}: {reason}", self.role)).into()
    }

    fn classify(&self, error: ClientError) -> anyhow::Error {
        let role = self.role;
        match &error {
            _ if error.is_too_large() => Retryable::TooLarge(format!("{role}: {error}")).into(),
            ClientError::Status { status, .. }
                if status.is_server_error() || *status == StatusCode::TOO_MANY_REQUESTS =>
            {
                self.unavailable(&error.to_string())
            }
            // The client has already moved on to another node.
            ClientError::NoHostAvailable
            | ClientError::Connect(_)
            | ClientError::ConnectionLost(_)
            | ClientError::Timeout(_)
            | ClientError::Json(_) => Retryable::Unavailable(format!("{role}: {error}")).into(),
            ClientError::Unauthorized(reason) if reason.is_empty() => {
                let variable = format!("QUORLITE_{}_TOKEN", role.to_uppercase());
                anyhow!("{role}: unauthorized; check --{role}-token-file or {variable}")
            }
            _ => anyhow::Error::from(error).context(role),
        }
    }
}
