//! The load generator behind `quorlite bench` and the rqlite-compatible `rqbench`.
//!
//! It sends a workload to a node or a cluster over HTTP and reports throughput and latency. For example, `quorlite
//! bench write -c 64 -d 10s --verify` inserts rows over 64 connections for ten seconds, and then checks that every
//! acknowledged row is in the database.
//!
//! ```text
//!  BenchOptions ──► prepare tables ──► open connections ──► run ──► drain the queue ──► verify rows ──► Report
//!                                                            ├─ run: request scheduling
//!                                                            ├─ workload: requests, keys and response validation
//!                                                            └─ report: latencies and failures
//! ```
//!
//! `quorlite bench` validates every measured response, e.g. its row count and the value returned by a point read, so
//! that incorrect results do not count toward throughput. `rqbench` does not validate row counts or values.

mod connection;
mod options;
mod report;
mod run;
mod workload;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

use clap::{CommandFactory as _, Parser};
use client::{AttemptFailure, ClientSettings, ClientTlsOptions, Retry, RetryPolicy, SettingsError};

use crate::arguments::{allow_boolean_value, parse_endpoints};
use crate::bench::connection::{BenchConnection, BenchFailure};
use crate::bench::options::BenchWorkload;
use crate::bench::report::Report;
use crate::bench::workload::WorkloadGenerator;
use crate::client::{ApiClient, ClientError, OutgoingRequest, Upload};

pub use crate::bench::options::BenchOptions;

#[cfg(test)]
mod tests;

/// Timeout for setup, queue drain and verification requests, which are not measured.
const UNMEASURED_REQUEST_TIMEOUT: Duration = Duration::from_secs(660);
/// How long to retry setup and verification when `--keep-going` is set, e.g. while the cluster has no leader.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// An error that ends `quorlite bench` without a report.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("could not prepare the benchmark tables at {address}: {failure}")]
    Setup { address: String, failure: BenchFailure },
    #[error("could not count the acknowledged writes for --verify: {0}")]
    Verify(BenchFailure),
    #[error(transparent)]
    Settings(#[from] SettingsError),
}

/// Runs `quorlite bench`.
///
/// # Errors
///
/// Fails if the options are invalid, or if setup or verification cannot be completed.
pub fn main(options: &BenchOptions) -> anyhow::Result<ExitCode> {
    options.validate()?;
    let settings = options.client_settings()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(tokio::task::LocalSet::new().run_until(run_benchmark(options, &settings)))
}

/// Prepares the tables, runs the workload, and then drains the write queues and verifies the rows if required.
/// Prints the report.
async fn run_benchmark(options: &BenchOptions, settings: &ClientSettings) -> anyhow::Result<ExitCode> {
    let mut control = BenchConnection::new(settings, 0, UNMEASURED_REQUEST_TIMEOUT)?;
    let first_key = if options.setup {
        with_retry(options, async || workload::prepare_tables(&mut control, options).await)
            .await
            .map_err(|failure| setup_error(settings, failure))?
    } else {
        1
    };
    let connections = open_connections(options, settings).await?;
    let workload = WorkloadGenerator::new(options, first_key);
    let started = SystemTime::now();
    let (workload, recorder) = run::run(
        run::LoadPlan::new(options),
        workload,
        connections,
        run::spawn_pacer_thread,
    )
    .await;
    let drain = match options.kind {
        BenchWorkload::Queued if options.setup => Some(drain_queues(settings).await?),
        _ => None,
    };
    let verified = if options.verify {
        Some(
            with_retry(options, async || workload::verify_rows(&mut control, &workload).await)
                .await
                .map_err(Error::Verify)?,
        )
    } else {
        None
    };
    let acknowledged = workload
        .acknowledged_ranges()
        .iter()
        .map(|(first, last)| last - first + 1)
        .sum();
    let report = Report {
        options,
        addresses: &settings.endpoints.hosts,
        recorder: &recorder,
        started,
        acknowledged,
        drain,
        verified,
    };
    if options.json {
        writeln!(io::stdout(), "{}", report.to_json())?;
    } else {
        io::stdout().write_all(report.to_table().as_bytes())?;
    }
    Ok(if report.is_valid() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Opens all connections in advance, so that connection setup is not measured.
async fn open_connections(options: &BenchOptions, settings: &ClientSettings) -> Result<Vec<BenchConnection>, Error> {
    let mut connections = Vec::with_capacity(options.clients);
    for client in 0..options.clients {
        let mut connection = BenchConnection::new(settings, client, options.timeout)?;
        let opened = workload::open_connection(&mut connection).await;
        if let Err(failure) = opened
            && !options.keep_going
        {
            return Err(setup_error(settings, failure));
        }
        connections.push(connection);
    }
    Ok(connections)
}

/// Waits until the write queues of all nodes are empty, and returns how long that took.
async fn drain_queues(settings: &ClientSettings) -> Result<Duration, Error> {
    let start = Instant::now();
    for node in 0..settings.endpoints.hosts.len() {
        let mut connection = BenchConnection::new(settings, node, UNMEASURED_REQUEST_TIMEOUT)?;
        workload::drain_queue(&mut connection).await.map_err(Error::Verify)?;
    }
    Ok(start.elapsed())
}

/// Runs a step of setup or verification. If `--keep-going` is set, a failed attempt is retried, because the node may be
/// down or have no leader.
async fn with_retry<T>(
    options: &BenchOptions,
    mut step: impl AsyncFnMut() -> Result<T, BenchFailure>,
) -> Result<T, BenchFailure> {
    let mut retry = Retry::new(RetryPolicy::Always, RETRY_TIMEOUT);
    loop {
        match step().await {
            Err(failure) if options.keep_going => {
                tokio::time::sleep(retry.next_delay(AttemptFailure::Timeout).ok_or(failure)?).await;
            }
            result => return result,
        }
    }
}

fn setup_error(settings: &ClientSettings, failure: BenchFailure) -> Error {
    Error::Setup {
        address: settings.endpoints.hosts.join(","),
        failure,
    }
}

/// Send the same statement repeatedly, one request at a time.
#[derive(Parser)]
#[command(name = "rqbench", no_binary_name = true, args_override_self = true)]
#[allow(
    clippy::duplicated_attributes,
    reason = "the same function configures two different arguments"
)]
#[command(mut_arg("is_transaction", allow_boolean_value))]
#[command(mut_arg("is_queued", allow_boolean_value))]
struct RqbenchArguments {
    /// Node address.
    #[arg(short, alias = "a", value_name = "HOST:PORT", default_value = "localhost:4001")]
    address: String,
    /// Number of requests.
    #[arg(short = 'n', alias = "n", value_name = "N", default_value = "100")]
    requests: u64,
    /// Number of times to repeat the statement in each request.
    #[arg(short, alias = "b", value_name = "N", default_value = "1")]
    batch_size: usize,
    /// Report progress every N requests; 0 disables progress reports.
    #[arg(short = 'm', alias = "m", value_name = "N", default_value = "0")]
    report_every: u64,
    /// Use a transaction for each request.
    #[arg(short = 'x', alias = "x")]
    is_transaction: bool,
    /// Use queued writes.
    #[arg(short = 'q', alias = "q")]
    is_queued: bool,
    /// Transport to use; only http is supported.
    #[arg(short, alias = "t", default_value = "http")]
    transport: String,
    /// HTTP API endpoint to send the requests to.
    #[arg(short, alias = "p", default_value = "/db/execute")]
    path: String,
    /// Statement to execute once before the run.
    #[arg(short = 'o', alias = "o", value_name = "SQL")]
    setup_sql: Option<String>,
    /// The statement to send. Further arguments are ignored.
    sql: Vec<String>,
}

/// Request timeout for `rqbench`.
const RQBENCH_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs the rqlite-compatible `rqbench`.
///
/// # Errors
///
/// Fails if the HTTP client cannot be created or stdout is closed.
pub fn run_rqbench(args: &[String]) -> anyhow::Result<ExitCode> {
    let arguments = RqbenchArguments::parse_from(args);
    let Some(sql) = arguments.sql.first() else {
        write!(io::stderr(), "{}", RqbenchArguments::command().render_help())?;
        return Ok(ExitCode::FAILURE);
    };
    if arguments.transport != "http" {
        writeln!(io::stdout(), "Unsupported protocol: {}", arguments.transport)?;
    }
    let client = ApiClient::new(ClientSettings {
        endpoints: parse_endpoints("-a", &arguments.address)?,
        credentials: None,
        timeout: RQBENCH_TIMEOUT,
        tls: ClientTlsOptions::default(),
    })?;
    if let Err(failure) = arguments.run(&client, sql) {
        writeln!(io::stdout(), "{failure}")?;
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

impl RqbenchArguments {
    fn run(&self, client: &ApiClient, sql: &str) -> Result<(), ClientError> {
        let mut path = self.path.trim_start_matches('/').to_owned();
        for (is_set, parameter) in [(self.is_transaction, "transaction"), (self.is_queued, "queue")] {
            if is_set {
                path.push(if path.contains('?') { '&' } else { '?' });
                path.push_str(parameter);
            }
        }
        let body = serde_json::Value::from(vec![sql; self.batch_size]).to_string();
        let mut out = io::stdout();
        let mut print = |text: String| writeln!(out, "{text}").map_err(ClientError::Output);
        if let Some(sql) = &self.setup_sql {
            Self::send(client, "db/execute", &serde_json::json!([sql]).to_string())?;
        }
        print(format!("Test target: {}/{path}", client.url()))?;
        if self.is_queued {
            print("using queued write tester".to_owned())?;
        }
        let started = Instant::now();
        for count in 1..=self.requests {
            let sent = Instant::now();
            Self::send(client, &path, &body)?;
            if self.report_every > 0 && count % self.report_every == 0 {
                print(format!("{count} requests completed in {:?}", sent.elapsed()))?;
            }
        }
        let total = started.elapsed();
        if self.is_queued {
            let sent = Instant::now();
            Self::send(client, "db/execute?queue&wait", "[]")?;
            print(format!("Queued tester wait request took {:?}", sent.elapsed()))?;
        }
        let rate = self.requests as f64 / total.as_secs_f64();
        print(format!("Total duration: {total:?}"))?;
        print(format!("Requests/sec: {rate:.2}"))?;
        print(format!("Statements/sec: {:.2}", rate * self.batch_size as f64))
    }

    /// Posts `body` to `path`. Fails if the request or any of its statements reports an error.
    fn send(client: &ApiClient, path: &str, body: &str) -> Result<(), ClientError> {
        let response = client
            .fetch(&OutgoingRequest::post(path, Upload::json(body.to_owned())))?
            .json()?;
        let results = response["results"].as_array().map(Vec::as_slice).unwrap_or_default();
        let errors = results
            .iter()
            .chain([&response])
            .filter_map(|part| part["error"].as_str());
        if let Some(error) = errors.into_iter().next() {
            return Err(ClientError::Request(error.to_owned()));
        }
        if results.is_empty() && !path.contains("queue") {
            return Err(ClientError::Request("response contains no results".to_owned()));
        }
        Ok(())
    }
}
