//! `quorlite bench`, with which operators measure the throughput and latency of their own cluster.
//!
//! For example, `quorlite bench write --clients 64 --duration 10s` inserts rows over 64 connections for ten seconds.
//! The first failed request ends the run, so that errors never count toward throughput.
//!
//! The project's own benchmarks and tests use `tests/tools/loadgen` instead.

mod report;
mod run;
mod workload;

use std::io::{self, Write as _};
use std::num::{NonZeroU16, NonZeroU32};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use client::{ConnectionTimeouts, NodePool};
use futures_util::future::try_join_all;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, RequestBuilder};
use serde::Deserialize;

use crate::arguments::{ConnectionArguments, parse_duration};
use crate::bench::report::Report;
use crate::bench::run::LoadPlan;
use crate::bench::workload::{BuiltInWorkload, SqlRequest, Workload};
use crate::client::{ClientError, has_outcome_in_body};

/// Generate load and report throughput and latency.
#[derive(clap::Args)]
#[command(
    override_usage = "quorlite bench [OPTIONS] <WORKLOAD>\n       quorlite bench [OPTIONS] --execute <SQL>",
    after_help = "If you name several nodes, the clients are distributed across them and do not fail over.

Exit code: 0 on success; 1 after a failed request, which ends the run; 2 for an invalid command line."
)]
pub struct BenchArguments {
    /// The built-in workload to run; it creates its table if necessary, and leaves it in the database.
    #[arg(required_unless_present = "execute")]
    workload: Option<BuiltInWorkload>,
    /// Run this statement instead of a built-in workload; requires the query and execute permissions.
    #[arg(short, long, value_name = "SQL", conflicts_with = "workload")]
    execute: Option<String>,
    /// Number of clients, each with one request in flight.
    #[arg(long, value_name = "N", default_value = "1")]
    clients: NonZeroU16,
    /// How long to send requests, e.g. 30s or 2m.
    #[arg(long, default_value = "5s", value_parser = parse_duration)]
    duration: Duration,
    /// Send N requests per second in total, and measure latency from the scheduled time (default: as many as possible).
    #[arg(long, value_name = "N")]
    rate: Option<NonZeroU32>,
    /// Number of statements per request; they run in one transaction.
    #[arg(long, value_name = "N", default_value = "1")]
    batch: NonZeroU16,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// Runs `quorlite bench`.
///
/// # Errors
///
/// Fails if the connection options are invalid, or if any request or statement fails.
pub fn main(arguments: &BenchArguments) -> anyhow::Result<ExitCode> {
    let settings = arguments.connection.resolve()?;
    let timeouts = ConnectionTimeouts {
        connect: settings.timeout,
        dead_peer: ConnectionTimeouts::DEAD_PEER_TOLERANT,
    };
    let nodes = Arc::new(NodePool::new(settings, timeouts)?);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let report = runtime.block_on(measure(arguments, nodes))?;
    if arguments.json {
        writeln!(io::stdout(), "{:#}", report.to_json())?;
    } else {
        write!(io::stdout(), "{report}")?;
    }
    Ok(ExitCode::SUCCESS)
}

async fn measure(arguments: &BenchArguments, nodes: Arc<NodePool>) -> anyhow::Result<Report> {
    let workload = match (arguments.workload, &arguments.execute) {
        (Some(workload), _) => Workload::BuiltIn(workload),
        (None, Some(sql)) => Workload::Statement(sql.as_str().into()),
        (None, None) => unreachable!("clap requires a workload or --execute"),
    };
    let hosts = nodes.hosts().into_iter().cycle().take(arguments.clients.get().into());
    let clients = Vec::from_iter(hosts.map(|host| BenchClient {
        nodes: Arc::clone(&nodes),
        host: host.into(),
    }));
    try_join_all(clients.iter().map(BenchClient::connect)).await?;
    if cfg!(debug_assertions) {
        warn_of_development_build("quorlite")?;
    }
    if clients[0].is_development_node().await {
        warn_of_development_build("the server")?;
    }
    if let Some(setup) = workload.build_setup_request() {
        let created = clients[0].execute(setup).await;
        created.context("could not create the workload's table")?;
    }

    let batch = arguments.batch.get();
    let senders = clients.into_iter().map(|client| {
        let workload = workload.clone();
        move |number| {
            let client = client.clone();
            let request = workload.build_request(number, batch);
            async move { client.execute(request).await }
        }
    });
    let plan = LoadPlan {
        duration: arguments.duration,
        rate: arguments.rate,
    };
    let measurement = run::run(plan, senders).await.context("request failed")?;
    Ok(Report { measurement, batch })
}

fn warn_of_development_build(program: &str) -> io::Result<()> {
    writeln!(
        io::stderr(),
        "warning: {program} is a development build, which is several times slower; build with --release for \
         measurements and production"
    )
}

/// Sends requests to one node, and never retries them.
#[derive(Clone)]
struct BenchClient {
    nodes: Arc<NodePool>,
    host: Arc<str>,
}

/// The errors in a response from a data endpoint. Rows are skipped.
#[derive(Deserialize)]
struct ResponseErrors {
    error: Option<String>,
    #[serde(default)]
    results: Vec<StatementError>,
}

#[derive(Deserialize)]
struct StatementError {
    error: Option<String>,
}

impl BenchClient {
    /// Adds a connection to the pool, so that the TCP and TLS handshakes are not measured.
    async fn connect(&self) -> Result<(), ClientError> {
        // This endpoint requires no permission.
        let request = self.nodes.request(Method::GET, &self.nodes.url(&self.host, "version"));
        match self.fetch(request).await {
            // Any response will do. For example, rqlite does not have this endpoint.
            Ok(_) | Err(ClientError::Status { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Returns whether the node reports a development build. Returns false if the user may not read its status.
    async fn is_development_node(&self) -> bool {
        let url = self.nodes.url(&self.host, "status?key=build.development");
        let response = self.fetch(self.nodes.request(Method::GET, &url)).await;
        response.is_ok_and(|body| body.trim_ascii() == b"true")
    }

    /// Sends `request`. Fails if the request or any of its statements reports an error.
    async fn execute(&self, request: SqlRequest) -> Result<(), ClientError> {
        let builder = self
            .nodes
            .request(Method::POST, &self.nodes.url(&self.host, &request.path));
        let builder = builder.header(CONTENT_TYPE, "application/json").body(request.body);
        let body = self.fetch(builder).await?;
        let response: ResponseErrors = serde_json::from_slice(&body).map_err(ClientError::Json)?;
        let statement_error = response.results.into_iter().find_map(|result| result.error);
        match response.error.or(statement_error) {
            Some(error) => Err(ClientError::Request(error)),
            None => Ok(()),
        }
    }

    /// Returns the body of the response. Fails unless that body reports the outcome.
    async fn fetch(&self, request: RequestBuilder) -> Result<Bytes, ClientError> {
        let exchange = async {
            let response = self.nodes.send(request).await?;
            let status = response.status();
            let has_outcome = has_outcome_in_body(status, response.headers());
            let body = response.bytes().await?;
            if has_outcome {
                Ok(body)
            } else {
                Err(ClientError::from_response(status, &body))
            }
        };
        let timeout = self.nodes.settings().timeout;
        let outcome = tokio::time::timeout(timeout, exchange).await;
        outcome.map_err(|_| ClientError::Timeout(timeout))?
    }
}
