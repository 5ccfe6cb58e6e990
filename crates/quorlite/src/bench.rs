//! The load generator behind `quorlite bench`.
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
//! that incorrect results do not count toward throughput.

mod connection;
mod options;
mod report;
mod run;
mod workload;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

use client::{AttemptFailure, ClientSettings, Retry, RetryPolicy, SettingsError};

use crate::bench::connection::{BenchConnection, BenchFailure};
use crate::bench::options::BenchWorkload;
use crate::bench::report::Report;
use crate::bench::workload::WorkloadGenerator;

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
