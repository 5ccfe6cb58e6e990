//! Parses `-cdc-config`, which is `stdout`, a URL, or the path of a JSON file.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use http::duration;
use regex::Regex;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Certificate, Client, Identity, Url};
use serde::Deserialize;
use serde_json::Value;

use crate::Error;

#[cfg(test)]
mod tests;

/// The endpoint value that selects standard output.
const STDOUT_ENDPOINT: &str = "stdout";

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
    /// An identifier that is included in each document; may be empty.
    pub service_id: String,
    /// Whether to deliver only row IDs and omit column values.
    pub row_ids_only: bool,
    /// Selects tables by name; `None` selects all.
    pub table_filter: Option<Regex>,
    /// Maximum number of change groups per document. A change group contains the row changes of one log entry, or part
    /// of them if the entry is large.
    pub batch_groups_max: usize,
    /// Maximum time to wait for more changes before sending a document.
    pub batch_delay_max: Duration,
    /// How often nodes exchange the high watermark, which is the log index of the last delivered entry.
    pub watermark_interval: Duration,
    /// Maximum number of delivery attempts before a document is dropped, or `None` for no limit.
    pub attempts_max: Option<u64>,
    /// Whether the retry delay doubles with each retry.
    pub has_exponential_backoff: bool,
    /// The delay before each retry. With exponential backoff, the first retry waits twice this long.
    pub backoff_min: Duration,
    /// The maximum retry delay with exponential backoff.
    pub backoff_max: Duration,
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
    /// Returns `stdout`, or the webhook's URL with any password redacted.
    pub fn name(&self) -> String {
        match self {
            Self::Stdout => STDOUT_ENDPOINT.to_owned(),
            Self::Webhook { url, .. } => {
                let mut url = url.clone();
                if url.password().is_some() {
                    // This cannot fail, because the URL already has a password.
                    url.set_password(Some("xxxxx")).ok();
                }
                url.into()
            }
        }
    }
}

/// The JSON configuration file. Durations are nanoseconds or strings such as `250ms`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ConfigFile {
    endpoint: String,
    service_id: String,
    row_ids_only: bool,
    table_filter: Option<String>,
    tls: Option<TlsSection>,
    max_batch_size: i64,
    max_batch_delay: Value,
    high_watermark_interval: Value,
    transmit_timeout: Value,
    transmit_max_retries: Option<i64>,
    transmit_retry_policy: Value,
    transmit_min_backoff: Value,
    transmit_max_backoff: Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct TlsSection {
    ca_cert_file: PathBuf,
    cert_file: PathBuf,
    key_file: PathBuf,
    insecure_skip_verify: bool,
    server_name: String,
}

impl Config {
    /// Loads the configuration from the value of `-cdc-config`.
    ///
    /// # Errors
    ///
    /// The error identifies the invalid file or field.
    pub fn read(flag: &str) -> Result<Self, Error> {
        let file = if flag == STDOUT_ENDPOINT || flag.contains("://") {
            ConfigFile {
                endpoint: flag.to_owned(),
                ..ConfigFile::default()
            }
        } else {
            let text = fs::read(flag).map_err(|error| Error(format!("could not read {flag}: {error}")))?;
            serde_json::from_slice(&text).map_err(|error| Error(format!("{flag}: {error}")))?
        };
        Self::from_file(file)
    }

    fn from_file(file: ConfigFile) -> Result<Self, Error> {
        let timeout = parse_duration("transmit_timeout", &file.transmit_timeout, DEFAULT_TRANSMIT_TIMEOUT)?;
        let table_filter = file.table_filter.filter(|pattern| !pattern.is_empty());
        let table_filter = table_filter.map(|pattern| {
            Regex::new(&pattern)
                .map_err(|_| Error(format!("table_filter {pattern:?} is not a valid regular expression")))
        });
        Ok(Self {
            endpoint: build_endpoint(&file.endpoint, file.tls.unwrap_or_default(), timeout)?,
            service_id: file.service_id,
            row_ids_only: file.row_ids_only,
            table_filter: table_filter.transpose()?,
            batch_groups_max: match usize::try_from(file.max_batch_size) {
                Ok(0) | Err(_) => DEFAULT_BATCH_GROUPS_MAX,
                Ok(size) => size,
            },
            batch_delay_max: parse_duration("max_batch_delay", &file.max_batch_delay, DEFAULT_BATCH_DELAY_MAX)?,
            attempts_max: file
                .transmit_max_retries
                .and_then(|attempts| u64::try_from(attempts).ok())
                .filter(|attempts| *attempts > 0),
            has_exponential_backoff: match &file.transmit_retry_policy {
                Value::Null | Value::Number(_) => file.transmit_retry_policy == 1,
                Value::String(name) if name == "LinearRetryPolicy" => false,
                Value::String(name) if name == "ExponentialRetryPolicy" => true,
                other => {
                    return Err(Error(format!(
                        "unknown transmit_retry_policy {other}; use 0 or \"LinearRetryPolicy\", or 1 or \
                         \"ExponentialRetryPolicy\""
                    )));
                }
            },
            watermark_interval: parse_duration(
                "high_watermark_interval",
                &file.high_watermark_interval,
                DEFAULT_WATERMARK_INTERVAL,
            )?
            .max(WATERMARK_INTERVAL_MIN),
            backoff_min: parse_duration("transmit_min_backoff", &file.transmit_min_backoff, DEFAULT_BACKOFF_MIN)?,
            backoff_max: parse_duration("transmit_max_backoff", &file.transmit_max_backoff, DEFAULT_BACKOFF_MAX)?,
        })
    }
}

/// Parses a duration field. Returns `default` if it is missing, zero or negative.
fn parse_duration(name: &str, value: &Value, default: Duration) -> Result<Duration, Error> {
    let ns = match value {
        Value::Null => Some(0),
        Value::Number(number) => number.as_i64(),
        Value::String(text) => duration::parse_ns(text),
        _ => None,
    };
    let ns = ns.ok_or_else(|| {
        Error(format!(
            "{name} {value} is not a valid duration; use a number of nanoseconds or a string such as \"250ms\""
        ))
    })?;
    Ok(match u64::try_from(ns) {
        Ok(0) | Err(_) => default,
        Ok(ns) => Duration::from_nanos(ns),
    })
}

/// A DNS resolver that ignores the requested name and resolves the configured host instead. This lets the URL carry the
/// TLS server name while the client connects to the real host.
struct FixedHostResolver(String);

impl Resolve for FixedHostResolver {
    fn resolve(&self, _: Name) -> Resolving {
        let host = self.0.clone();
        Box::pin(async move {
            let found: Vec<_> = tokio::net::lookup_host((host, 0)).await?.collect();
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

#[expect(
    deprecated,
    reason = "rustls prefers a post-quantum provider, whose C code takes minutes to build"
)]
fn build_endpoint(text: &str, tls: TlsSection, timeout: Duration) -> Result<CdcEndpoint, Error> {
    if text.eq_ignore_ascii_case(STDOUT_ENDPOINT) {
        return Ok(CdcEndpoint::Stdout);
    }
    // Do not quote the endpoint, because the password in an invalid URL cannot be identified and redacted.
    let invalid = || Error("endpoint is neither stdout nor a valid http:// or https:// URL".to_owned());
    let url = Url::parse(text).ok();
    let url = url.filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
    let mut url = url.ok_or_else(invalid)?;
    // Use `ring` as the TLS crypto provider, because it builds without CMake. An error only means that a provider is
    // already installed.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let mut builder = Client::builder()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .timeout(timeout)
        .tls_danger_accept_invalid_certs(tls.insecure_skip_verify);
    if url.scheme() == "http" {
        // Plain HTTP needs no CA certificates, so avoid loading the system's certificates, which takes milliseconds.
        builder = builder.tls_certs_only([]);
    } else if !tls.ca_cert_file.as_os_str().is_empty() {
        let pem = read_file(&tls.ca_cert_file)?;
        let unusable = |error| Error(format!("{}: {error}", tls.ca_cert_file.display()));
        builder = builder.tls_certs_only(Certificate::from_pem_bundle(&pem).map_err(unusable)?);
    }
    if !tls.cert_file.as_os_str().is_empty() {
        let pem = [read_file(&tls.cert_file)?, b"\n".to_vec(), read_file(&tls.key_file)?].concat();
        let unusable = |error| Error(format!("{}: {error}", tls.cert_file.display()));
        builder = builder.identity(Identity::from_pem(&pem).map_err(unusable)?);
    }
    if !tls.server_name.is_empty() {
        let host = url.host_str().ok_or_else(invalid)?.to_owned();
        url.set_host(Some(&tls.server_name)).map_err(|_| invalid())?;
        builder = builder.dns_resolver(FixedHostResolver(host));
    }
    let client = builder
        .build()
        .map_err(|error| Error(format!("could not configure TLS: {error}")))?;
    Ok(CdcEndpoint::Webhook { client, url })
}

fn read_file(path: &Path) -> Result<Vec<u8>, Error> {
    fs::read(path).map_err(|error| Error(format!("could not read {}: {error}", path.display())))
}
