//! The command line of `quorlite bench`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{ArgPredicate, RangedU64ValueParser};
use clap::{ArgAction, Parser, ValueEnum, value_parser};
use client::{ClientSettings, ClientTlsOptions};

use crate::arguments::{
    CredentialArguments, UsageError, ca_cert_from_environment, default_endpoints, env_var, inherit_https,
    parse_duration, parse_endpoints, parse_prefix,
};

/// The type of workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum BenchWorkload {
    /// Insert one row per request; each row is durable before it is acknowledged.
    Write,
    /// Insert many rows per request in one transaction (see --batch).
    Bulk,
    /// Insert one row per request through the write queue, then wait for the queue to drain.
    Queued,
    /// Read one row by a random key (see --keys and --level).
    Read,
    /// Read a whole five-column table (see --rows and --level).
    Big,
    /// Mix point reads with single-row inserts (see --reads).
    Mixed,
}

impl BenchWorkload {
    /// Returns the workload's name on the command line.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// Returns whether the workload reads rows.
    pub fn has_reads(self) -> bool {
        match self {
            BenchWorkload::Read | BenchWorkload::Big | BenchWorkload::Mixed => true,
            BenchWorkload::Write | BenchWorkload::Bulk | BenchWorkload::Queued => false,
        }
    }

    /// Returns whether the workload inserts rows.
    pub fn has_writes(self) -> bool {
        match self {
            BenchWorkload::Write | BenchWorkload::Bulk | BenchWorkload::Queued | BenchWorkload::Mixed => true,
            BenchWorkload::Read | BenchWorkload::Big => false,
        }
    }
}

/// Read consistency level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ConsistencyLevel {
    /// Reads the local database without contacting the leader.
    None,
    /// Reads from a node that considers itself the leader.
    Weak,
    /// Reflects every write that was acknowledged before the read began.
    Linearizable,
    /// Sends the read through the Raft log, like a write.
    Strong,
    /// Lets the node choose the level: `weak` on a voter and `none` on a read replica.
    Auto,
}

impl ConsistencyLevel {
    /// Returns the request path for a query at this level.
    pub fn query_path(self) -> &'static str {
        match self {
            ConsistencyLevel::None => "/db/query?level=none",
            ConsistencyLevel::Weak => "/db/query?level=weak",
            ConsistencyLevel::Linearizable => "/db/query?level=linearizable",
            ConsistencyLevel::Strong => "/db/query?level=strong",
            ConsistencyLevel::Auto => "/db/query?level=auto",
        }
    }

    /// Returns the name of the level in the API.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// When the measurement ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunLength {
    /// After a fixed time.
    Time(Duration),
    /// After a fixed number of requests.
    Requests(u64),
}

/// Generate load and report throughput and latency.
#[derive(Clone, Parser)]
#[command(
    args_override_self = true,
    after_help = "Exit code: 0 on success; 1 after a failed request (without --keep-going), an incorrect response or a
missing row; 2 for an invalid command line."
)]
pub struct BenchOptions {
    /// The workload to run.
    #[arg(value_name = "WORKLOAD")]
    pub kind: BenchWorkload,
    /// Node addresses or URLs (default: QUORLITE_URL, or 127.0.0.1:4001); clients are distributed across them.
    #[arg(
        short,
        long,
        visible_short_alias = 'H',
        visible_alias = "host",
        value_name = "HOST[:PORT],…"
    )]
    addresses: Option<String>,
    /// Path prefix to add to request URLs if the nodes are behind a reverse proxy, e.g. /quorlite/.
    #[arg(short = 'P', long, value_name = "PATH", default_value = "/", value_parser = parse_prefix)]
    prefix: String,
    /// Number of connections, each with one request in flight.
    #[arg(short, long, value_name = "N", default_value = "1", value_parser = RangedU64ValueParser::<usize>::from(1..))]
    pub clients: usize,
    /// Duration of the measurement, e.g. 30s or 2m.
    #[arg(short, long, default_value = "5s", value_parser = parse_duration)]
    duration: Duration,
    /// Measure N requests instead of running for a fixed duration.
    #[arg(short = 'n', long, value_name = "N", conflicts_with = "duration", value_parser = value_parser!(u64).range(1..))]
    requests: Option<u64>,
    /// Send N requests per second regardless of latency (open loop).
    #[arg(short, long, value_name = "N")]
    pub rate: Option<f64>,
    /// Warmup time before the measurement; with --requests, the default is no warmup.
    #[arg(short, long, value_name = "DURATION", value_parser = parse_duration)]
    #[arg(default_value = "500ms", default_value_if("requests", ArgPredicate::IsPresent, "0"))]
    pub warmup: Duration,
    /// Read consistency level.
    #[arg(short, long, default_value = "weak")]
    pub level: ConsistencyLevel,
    /// Rows per request in the "bulk" workload.
    #[arg(short, long, value_name = "N", default_value = "1000", value_parser = value_parser!(u64).range(1..))]
    pub batch: u64,
    /// Number of rows in the table that the "big" workload scans.
    #[arg(long, value_name = "N", default_value = "10000", value_parser = value_parser!(u64).range(1..))]
    pub rows: u64,
    /// Number of rows in the table that the "read" and "mixed" workloads query.
    #[arg(short, long, value_name = "N", default_value = "10000", value_parser = value_parser!(u64).range(1..))]
    pub keys: u64,
    /// Percentage of reads in the "mixed" workload.
    #[arg(long = "reads", value_name = "PERCENT", default_value = "90", value_parser = value_parser!(u64).range(..=100))]
    pub read_percent: u64,
    /// Random seed for choosing the keys to read.
    #[arg(long, value_name = "N", default_value = "1")]
    pub seed: u64,
    /// Request timeout; with --failover-trace, the default is 500ms.
    // A long timeout reports a server stall as high latency rather than as an error. However, a client that is still
    // waiting for a failed node cannot notice that the cluster has recovered.
    #[arg(short, long, value_name = "DURATION", value_parser = parse_duration)]
    #[arg(default_value = "30s", default_value_if("failover_trace", "true", "500ms"))]
    pub timeout: Duration,
    /// After the run, check that all acknowledged rows exist.
    #[arg(long, conflicts_with = "setup")]
    pub verify: bool,
    /// Continue after a failed request, and switch to the next node if the current node is unavailable.
    #[arg(long, default_value_if("failover_trace", "true", "true"))]
    pub keep_going: bool,
    /// Report the longest gap between acknowledged writes; implies --keep-going.
    #[arg(long)]
    pub failover_trace: bool,
    /// Also report results for each 100 ms window.
    #[arg(long)]
    pub timeline: bool,
    /// Do not create or fill the benchmark tables; they must already exist.
    #[arg(long = "no-setup", action = ArgAction::SetFalse)]
    pub setup: bool,
    /// Print the report as JSON.
    #[arg(short, long)]
    pub json: bool,
    #[command(flatten)]
    credentials: CredentialArguments,
    /// Do not verify the server's certificate.
    #[arg(long)]
    insecure: bool,
    /// Path to the CA certificate used to verify the server (default: QUORLITE_CA_CERT).
    #[arg(long, value_name = "FILE")]
    ca_cert: Option<PathBuf>,
    /// Path to the client certificate for mutual TLS.
    #[arg(long, value_name = "FILE")]
    client_cert: Option<PathBuf>,
    /// Path to the client's private key.
    #[arg(long, value_name = "FILE")]
    client_key: Option<PathBuf>,
}

impl BenchOptions {
    /// Combines the connection options with the environment. May prompt for a password.
    pub fn client_settings(&self) -> Result<ClientSettings, UsageError> {
        let mut endpoints = match &self.addresses {
            Some(addresses) => {
                let mut endpoints = parse_endpoints("--addresses", addresses)?;
                inherit_https(&mut endpoints, addresses, env_var);
                endpoints
            }
            None => default_endpoints(env_var)?,
        };
        endpoints
            .set_prefix(&self.prefix)
            .map_err(|reason| UsageError(format!("--prefix={}: {reason}", self.prefix)))?;
        Ok(ClientSettings {
            endpoints,
            credentials: self.credentials.resolve()?,
            timeout: self.timeout,
            tls: ClientTlsOptions {
                is_insecure: self.insecure,
                ca_cert: self.ca_cert.clone().or_else(ca_cert_from_environment),
                client_cert: self.client_cert.clone(),
                client_key: self.client_key.clone(),
            },
        })
    }

    /// Returns when the measurement ends.
    pub fn length(&self) -> RunLength {
        self.requests
            .map_or(RunLength::Time(self.duration), RunLength::Requests)
    }

    /// Rejects combinations of options that clap cannot check.
    pub fn validate(&self) -> Result<(), UsageError> {
        let problem = if self.rate.is_some_and(|rate| !rate.is_finite() || rate <= 0.0) {
            "--rate must be greater than 0"
        } else if (self.verify || self.failover_trace) && !self.kind.has_writes() {
            "--verify and --failover-trace require a workload that writes"
        } else {
            return Ok(());
        };
        Err(UsageError(problem.to_owned()))
    }
}
