//! Exports a node's metrics to an OpenTelemetry Collector, with OTLP over gRPC (`-otlp-endpoint`).
//!
//! All values are totals or current values, so a failed export is not retried: the next one replaces it. Each export
//! opens its own connection and reads the certificate files again, so renewed certificates need no restart.
//!
//! The standard variables for the headers, the timeout and the compression apply; see
//! <https://opentelemetry.io/docs/specs/otel/protocol/exporter/>.

mod request;
#[cfg(test)]
mod tests;

use std::env;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use common::duration::format_duration;
use common::text::read_pem_file;
use common::utc;
use metrics::{Counter, Registry};
use net::tls::{self, TrustStore};
use opentelemetry_proto::tonic::collector::metrics::v1::metrics_service_client::MetricsServiceClient;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use tokio::sync::watch;
use tonic::codec::CompressionEncoding;
use tonic::metadata::{AsciiMetadataKey, MetadataMap};
use tonic::transport::{ClientTlsConfig, Endpoint, Identity};
use tracing::{info, warn};

use crate::otlp::request::RequestBuilder;
use crate::snapshot::Snapshot;

const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);

/// Why the exporter cannot be created, or why an export has failed. Callers only display it.
pub type Error = Box<dyn std::error::Error + Send + Sync>;

/// The values of the `-otlp-*` flags.
#[derive(Clone, Debug)]
pub struct OtlpOptions {
    /// The collector's host and port.
    pub endpoint: String,
    /// The time between two exports.
    pub interval: Duration,
    /// Whether to connect without TLS.
    pub is_insecure: bool,
    /// Whether to accept any certificate from the collector.
    pub skips_verification: bool,
    /// PEM file with the trusted CA certificates, or `None` to use the system's CAs.
    pub ca: Option<PathBuf>,
    /// PEM files with a client certificate and its key.
    pub cert_and_key: Option<(PathBuf, PathBuf)>,
}

/// Sends the metrics of one node to a collector.
pub struct Exporter {
    options: OtlpOptions,
    registry: Registry,
    requests: RequestBuilder,
    headers: MetadataMap,
    timeout: Duration,
    uses_gzip: bool,
    exports: Counter,
    failures: Counter,
    /// The members of [`Self::status`] that describe the last success and the last failure.
    last_outcomes: Mutex<Value>,
}

impl Exporter {
    /// Creates the exporter of the node `node_id`, which runs Quorlite `version`. Does not connect yet.
    ///
    /// # Errors
    ///
    /// Fails if a certificate file or an environment variable is invalid.
    pub fn new(options: OtlpOptions, registry: &Registry, node_id: &str, version: &str) -> Result<Self, Error> {
        build_endpoint(&options)?;
        let outcomes = registry.counter_family(
            "quorlite_otlp_exports_total",
            "Total number of OTLP exports, by outcome.",
        );
        let timeout_ms = read_variable("TIMEOUT").and_then(|text| text.parse().ok());
        Ok(Self {
            options,
            registry: registry.clone(),
            requests: RequestBuilder::new(node_id, version),
            headers: parse_headers(&read_variable("HEADERS").unwrap_or_default())?,
            timeout: timeout_ms
                .filter(|ms| *ms > 0)
                .map_or(TIMEOUT_DEFAULT, Duration::from_millis),
            uses_gzip: read_variable("COMPRESSION").is_some_and(|name| name == "gzip"),
            exports: outcomes.with_labels(&[("outcome", "ok")]),
            failures: outcomes.with_labels(&[("outcome", "failed")]),
            last_outcomes: Mutex::new(json!({})),
        })
    }

    /// Exports at every interval until the sending half of `stop` is dropped, and then once more.
    pub async fn run(self: Arc<Self>, mut stop: watch::Receiver<()>) {
        info!(endpoint = self.options.endpoint, "exporting metrics with OTLP");
        let export_periodically = async {
            let mut ticks = tokio::time::interval(self.options.interval);
            ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            ticks.tick().await;
            loop {
                ticks.tick().await;
                self.export_and_record().await;
            }
        };
        tokio::select! {
            _ = stop.changed() => {}
            () = export_periodically => {}
        }
        self.export_and_record().await;
    }

    /// Returns the section `otlp_metrics` of `/status`.
    pub fn status(&self) -> Value {
        let mut status = self.last_outcomes.lock().clone();
        status["endpoint"] = json!(self.options.endpoint);
        status["interval"] = json!(format_duration(self.options.interval));
        status["insecure"] = json!(self.options.is_insecure);
        status["no_verify"] = json!(self.options.skips_verification);
        status["running"] = json!(true);
        status["exports"] = json!(self.exports.get());
        status["export_errors"] = json!(self.failures.get());
        status
    }

    async fn export_and_record(&self) {
        let result = tokio::time::timeout(self.timeout, self.export()).await;
        let now = json!(utc::format(utc::now(), 3));
        let mut last_outcomes = self.last_outcomes.lock();
        match result.unwrap_or_else(|_| Err("the collector did not respond in time".into())) {
            Ok(()) => {
                last_outcomes["last_success"] = now;
                self.exports.inc();
            }
            Err(error) => {
                let error = describe_error(&*error);
                warn!(error, endpoint = self.options.endpoint, "could not export metrics");
                last_outcomes["last_error"] = json!(error);
                last_outcomes["last_error_time"] = now;
                self.failures.inc();
            }
        }
    }

    async fn export(&self) -> Result<(), Error> {
        let (registry, options) = (self.registry.clone(), self.options.clone());
        let read_files = move || (Snapshot::take(&registry), build_endpoint(&options));
        let (snapshot, endpoint) = tokio::task::spawn_blocking(read_files).await?;
        let mut request = tonic::Request::new(self.requests.build(&snapshot, SystemTime::now()));
        *request.metadata_mut() = self.headers.clone();
        let mut client = MetricsServiceClient::new(endpoint?.connect().await?);
        if self.uses_gzip {
            client = client.send_compressed(CompressionEncoding::Gzip);
        }
        match client.export(request).await?.into_inner().partial_success {
            Some(partial) if partial.rejected_data_points > 0 => {
                let (count, reason) = (partial.rejected_data_points, partial.error_message);
                Err(format!("the collector rejected {count} data points: {reason}").into())
            }
            Some(_) | None => Ok(()),
        }
    }
}

/// Returns the collector's address with the TLS settings. Reads the certificate files.
fn build_endpoint(options: &OtlpOptions) -> Result<Endpoint, Error> {
    let scheme = if options.is_insecure { "http" } else { "https" };
    let default_host = if options.endpoint.starts_with(':') {
        "localhost"
    } else {
        ""
    };
    let endpoint = Endpoint::from_shared(format!("{scheme}://{default_host}{}", options.endpoint))?;
    if options.is_insecure {
        return Ok(endpoint);
    }
    // An IPv6 address has no brackets in a certificate.
    let host = endpoint.uri().host().unwrap_or_default().trim_matches(['[', ']']);
    let mut config = ClientTlsConfig::new().domain_name(host);
    if let Some((cert, key)) = &options.cert_and_key {
        // Unlike tonic's errors, these name the invalid file.
        tls::read_cert_and_key(cert, key)?;
        config = config.identity(Identity::from_pem(read_pem_file(cert)?, read_pem_file(key)?));
    }
    let authorities = match &options.ca {
        _ if options.skips_verification => None,
        Some(path) => Some(TrustStore::read(path)?),
        None => Some(TrustStore::from_system()),
    };
    Ok(endpoint.tls_config_with_verifier(config, tls::create_server_verifier(authorities))?)
}

/// Returns the exporter's environment variable `OTEL_EXPORTER_OTLP_METRICS_NAME`, or else `OTEL_EXPORTER_OTLP_NAME`.
fn read_variable(name: &str) -> Option<String> {
    let read = |prefix| {
        env::var(format!("{prefix}_{name}"))
            .ok()
            .filter(|value| !value.is_empty())
    };
    read("OTEL_EXPORTER_OTLP_METRICS").or_else(|| read("OTEL_EXPORTER_OTLP"))
}

/// Parses `name=value,name=value`, whose values are percent-encoded. An error does not quote the text, which usually
/// contains a key.
fn parse_headers(text: &str) -> Result<MetadataMap, Error> {
    const INVALID: &str = "OTEL_EXPORTER_OTLP_HEADERS must be a comma-separated list of NAME=VALUE";
    let mut headers = MetadataMap::new();
    for header in text.split(',').filter(|header| !header.trim().is_empty()) {
        let (name, value) = header.split_once('=').ok_or(INVALID)?;
        let name: AsciiMetadataKey = name.trim().parse().map_err(|_| INVALID)?;
        let value = percent_decode_str(value.trim()).decode_utf8_lossy();
        headers.append(name, value.parse().map_err(|_| INVALID)?);
    }
    Ok(headers)
}

/// Returns the innermost cause of `error`. tonic wraps it in messages such as `transport error`.
fn describe_error(mut error: &(dyn std::error::Error + 'static)) -> String {
    while let Some(cause) = error.source() {
        error = cause;
    }
    error.to_string()
}
