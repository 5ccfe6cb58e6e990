//! Parses `-cdc-config`, which is `stdout`, a URL, or the path of a JSON file.

use std::time::Duration;

use common::Backoff;
use common::config_file::{ConfigObject, ConfigResult, read_file};
use net::http_client::TlsSettings;
use regex::Regex;
use reqwest::redirect::{Action, Attempt, Policy};
use reqwest::{Client, StatusCode, Url};
use serde_json::{Value, json};
use service::changes::CapturedTables;
use tracing::warn;

#[cfg(test)]
mod tests;

/// The endpoint value that selects standard output.
const STDOUT_ENDPOINT: &str = "stdout";

/// Limits the redirects of one delivery attempt.
const REQUESTS_PER_ATTEMPT_MAX: usize = 10;

const DEFAULT_BATCH_GROUPS_MAX: usize = 10;
const DEFAULT_BATCH_DELAY_MAX: Duration = Duration::from_millis(200);
const DEFAULT_WATERMARK_INTERVAL: Duration = Duration::from_secs(1);
/// Lower bound for `high_watermark_interval`, the interval at which nodes exchange the log index of the last delivered
/// entry. Each exchange also runs a consistency check, so very frequent exchanges would be expensive.
const WATERMARK_INTERVAL_MIN: Duration = Duration::from_millis(50);
const DEFAULT_TRANSMIT_TIMEOUT: Duration = Duration::from_secs(5);
const DEFAULT_BACKOFF_MIN: Duration = Duration::from_secs(1);
const DEFAULT_BACKOFF_MAX: Duration = Duration::from_secs(30);

/// The configuration of change data capture.
#[derive(Clone, Debug)]
pub struct Config {
    /// Where the JSON documents with row changes are delivered.
    pub endpoint: CdcEndpoint,
    /// An identifier that is included in each delivered JSON document. It may be empty.
    pub service_id: String,
    /// Whether to deliver only row IDs and omit column values.
    pub row_ids_only: bool,
    /// A regular expression that selects, by name, the tables whose changes are delivered. `None` selects all tables.
    pub table_filter: Option<Regex>,
    /// Maximum number of change groups per document. A change group contains the row changes of one log entry, or part
    /// of them if the entry is large.
    pub batch_groups_max: usize,
    /// Maximum time to wait for more changes before sending a document.
    pub batch_delay_max: Duration,
    /// How often nodes exchange the high watermark, which is the log index of the last delivered entry.
    pub watermark_interval: Duration,
    /// Maximum number of attempts after the first before a document is dropped, or `None` for no limit.
    pub retries_max: Option<u64>,
    /// The delays between delivery attempts.
    pub backoff: Backoff,
}

/// Where the JSON documents with row changes are delivered.
#[derive(Clone, Debug)]
pub enum CdcEndpoint {
    /// Standard output, one document per line.
    Stdout,
    /// A webhook that receives each document as a POST request.
    Webhook {
        /// The HTTP client, configured with TLS settings and a timeout.
        client: Client,
        /// The URL, including any username and password.
        url: Url,
    },
}

impl CdcEndpoint {
    /// Returns the webhook's scheme, host and port, or `stdout`. The rest of a URL may contain a token.
    pub fn origin(&self) -> String {
        match self {
            Self::Stdout => STDOUT_ENDPOINT.to_owned(),
            Self::Webhook { url, .. } => url.origin().ascii_serialization(),
        }
    }
}

impl Config {
    /// Loads the configuration from the value of `-cdc-config`.
    ///
    /// # Errors
    ///
    /// The error identifies the invalid file or field.
    pub fn read(flag: &str) -> Result<Self, Error> {
        let text = if flag == STDOUT_ENDPOINT || flag.contains("://") {
            json!({"endpoint": flag}).to_string()
        } else {
            common::text::read_file(flag).map_err(|error| Error(format!("could not read {flag}: {error}")))?
        };
        let fields = ConfigObject::parse(&text).map_err(|reason| Error(format!("{flag}: {reason}")))?;
        let config = Self::from_fields(&fields).map_err(Error)?;
        fields.log_warnings("-cdc-config");
        Ok(config)
    }

    /// Returns the tables that the cluster must capture.
    pub fn needed_tables(&self) -> CapturedTables {
        let filter = self.table_filter.as_ref();
        filter.map_or_else(CapturedTables::all, |filter| {
            CapturedTables::from_pattern(filter.as_str())
        })
    }

    /// Builds the configuration from the fields of the JSON file. As in rqlite, a number or duration that is zero or
    /// negative selects the default.
    fn from_fields(fields: &ConfigObject) -> ConfigResult<Self> {
        let positive = |name| {
            let number = fields.field(name, "an integer", Value::as_i64)?;
            ConfigResult::Ok(number.filter(|number| *number > 0).map(i64::unsigned_abs))
        };
        let table_filter = fields.raw_string("table_filter")?.map(|pattern| {
            Regex::new(&pattern).map_err(|_| format!("table_filter {pattern:?} is not a valid regular expression"))
        });
        if fields.field("transmit_max_retries", "an integer", Value::as_i64)? == Some(0) {
            warn!(
                "transmit_max_retries is 0, which means no limit; unlike rqlite, this node does not drop changes after one attempt"
            );
        }
        let watermark_interval = fields.duration_or("high_watermark_interval", DEFAULT_WATERMARK_INTERVAL)?;
        Ok(Self {
            endpoint: build_endpoint(fields)?,
            service_id: fields.raw_string("service_id")?.unwrap_or_default(),
            row_ids_only: fields.flag("row_ids_only")?,
            table_filter: table_filter.transpose()?,
            batch_groups_max: positive("max_batch_size")?.map_or(DEFAULT_BATCH_GROUPS_MAX, |size| {
                usize::try_from(size).unwrap_or(usize::MAX)
            }),
            batch_delay_max: fields.duration_or("max_batch_delay", DEFAULT_BATCH_DELAY_MAX)?,
            watermark_interval: watermark_interval.max(WATERMARK_INTERVAL_MIN),
            retries_max: positive("transmit_max_retries")?,
            backoff: parse_backoff(fields)?,
        })
    }
}

/// Reads the retry policy. As in rqlite, the linear policy uses a constant delay, and the exponential policy starts at
/// twice the minimum delay.
fn parse_backoff(fields: &ConfigObject) -> ConfigResult<Backoff> {
    let min = fields.duration_or("transmit_min_backoff", DEFAULT_BACKOFF_MIN)?;
    let max = fields.duration_or("transmit_max_backoff", DEFAULT_BACKOFF_MAX)?;
    let expected = "0 or \"LinearRetryPolicy\", or 1 or \"ExponentialRetryPolicy\"";
    let is_exponential = fields.field("transmit_retry_policy", expected, |policy| match policy.as_str() {
        Some("LinearRetryPolicy") => Some(false),
        Some("ExponentialRetryPolicy") => Some(true),
        _ => policy.as_i64().map(|number| number == 1),
    })?;
    Ok(match is_exponential {
        Some(true) => Backoff::new(min * 2, max),
        Some(false) | None => Backoff::new(min, min),
    })
}

fn build_endpoint(fields: &ConfigObject) -> ConfigResult<CdcEndpoint> {
    let text = fields.string("endpoint")?;
    let timeout = fields.duration_or("transmit_timeout", DEFAULT_TRANSMIT_TIMEOUT)?;
    let tls = fields.object("tls")?.unwrap_or_default();
    if text.eq_ignore_ascii_case(STDOUT_ENDPOINT) {
        return Ok(CdcEndpoint::Stdout);
    }
    let url = Url::parse(&text).ok();
    let url = url.filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
    // Do not quote the endpoint, because the password in an invalid URL cannot be identified and redacted.
    let url = url.ok_or("endpoint is neither stdout nor a valid http:// or https:// URL")?;
    let read_pem = |name| tls.raw_string(name)?.as_deref().map(read_file).transpose();
    let tls = TlsSettings {
        server_name: tls.raw_string("server_name")?,
        authorities: read_pem("ca_cert_file")?.into_iter().collect(),
        certificate: read_pem("cert_file")?,
        key: read_pem("key_file")?,
        is_insecure: tls.flag("insecure_skip_verify")?,
    };
    let (builder, url) = tls.configure_client(url)?;
    // A `Referer` would pass a token in the URL on to the target of a redirect.
    let builder = builder.redirect(Policy::custom(decide_redirect)).referer(false);
    let client = builder.timeout(timeout).build();
    let client = client.map_err(|error| format!("could not configure TLS for the webhook: {error}"))?;
    Ok(CdcEndpoint::Webhook { client, url })
}

/// Follows only the redirects that keep the document, and that do not give up TLS.
fn decide_redirect(attempt: Attempt<'_>) -> Action {
    let keeps_body = matches!(
        attempt.status(),
        StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT
    );
    let was_encrypted = attempt.previous().iter().any(|url| url.scheme() == "https");
    let loses_tls = was_encrypted && attempt.url().scheme() != "https";
    if keeps_body && !loses_tls && attempt.previous().len() < REQUESTS_PER_ATTEMPT_MAX {
        attempt.follow()
    } else {
        attempt.stop()
    }
}

/// An error in `-cdc-config`.
#[derive(Debug, thiserror::Error)]
#[error("-cdc-config: {0}")]
pub struct Error(pub(crate) String);
