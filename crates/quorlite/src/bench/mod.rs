//! The load generator behind `quorlite bench` and the rqlite-compatible `rqbench`.
//!
//! It sends a workload to a node or a cluster over HTTP and reports throughput and latency. For example, `quorlite
//! bench write -c 64 -d 10s --verify` inserts rows over 64 connections for ten seconds, and then checks that every
//! acknowledged row is in the database.
//!
//! ```text
//!  BenchOptions ──► prepare tables ──► open connections ──► run ──► drain the queue ──► verify rows ──► Report
//!                                                            ├─ run: request scheduling and connections
//!                                                            ├─ workload: requests, keys and response validation
//!                                                            └─ report: latencies and failures
//! ```
//!
//! `quorlite bench` validates every measured response, e.g. its row count and the value returned by a point read, so
//! that incorrect results do not count toward throughput. `rqbench` does not validate row counts or values.

mod report;
mod run;
mod workload;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use client::{ClientSettings, ClientTlsOptions, Endpoints, PORT_DEFAULT, Scheme};

use crate::Error;
use crate::arguments::{CliArgs, CliFlag, format_help};
use crate::bench::report::{Recorder, Report};
use crate::bench::run::BenchConnection;
use crate::bench::workload::{BenchWorkload, WORKLOADS, WorkloadGenerator};
use crate::client::options::{PASSWORD_FILE_FLAG, USER_FLAG, flag, resolve_credentials};
use crate::client::{ApiClient, ClientError, OutgoingRequest, Upload};

pub use crate::bench::report::BenchFailure;

#[cfg(test)]
mod tests;

/// Timeout for setup, queue drain and verification requests, which are not measured.
const UNMEASURED_REQUEST_TIMEOUT: Duration = Duration::from_secs(660);
/// How long to retry setup and verification when `--keep-going` is set, e.g. while the cluster has no leader.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Runs `quorlite bench` with the arguments that follow the subcommand name.
///
/// # Errors
///
/// Returns [`Error`] if the arguments are invalid, or if setup or verification cannot be completed.
pub fn main(args: &[String]) -> anyhow::Result<ExitCode> {
    if args.first().is_some_and(|word| word == "--rqbench") {
        return run_rqbench(&args[1..]);
    }
    let mut out = io::stdout();
    let Some(options) = BenchOptions::parse(args)? else {
        out.write_all(usage_text().as_bytes())?;
        return Ok(ExitCode::SUCCESS);
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let outcome = runtime.block_on(tokio::task::LocalSet::new().run_until(run_benchmark(&options)))?;
    let report = outcome.to_report(&options);
    if options.json {
        writeln!(out, "{}", report.to_json())?;
    } else {
        out.write_all(report.to_table().as_bytes())?;
    }
    Ok(if report.is_valid() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// The measurements of a finished run.
struct RunOutcome {
    recorder: Recorder,
    started: SystemTime,
    acknowledged: u64,
    /// How long the nodes' write queues took to drain after the run. Set only for the `queued` workload, and only if
    /// `--no-setup` was not given.
    drain: Option<Duration>,
    verified: Option<workload::RowVerification>,
}

impl RunOutcome {
    fn to_report<'a>(&'a self, options: &'a BenchOptions) -> Report<'a> {
        Report {
            options,
            recorder: &self.recorder,
            started: self.started,
            acknowledged: self.acknowledged,
            drain: self.drain,
            verified: self.verified,
        }
    }
}

/// Prepares the tables, runs the workload, and then drains the write queues and verifies the rows if required.
async fn run_benchmark(options: &BenchOptions) -> Result<RunOutcome, Error> {
    let mut control = BenchConnection::new(options, 0, UNMEASURED_REQUEST_TIMEOUT);
    let first_key = match options.setup {
        true => prepare_tables_with_retry(&mut control, options).await?,
        false => 1,
    };
    let connections = open_connections(options).await?;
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
        BenchWorkload::Queued if options.setup => Some(drain_queues(options).await?),
        _ => None,
    };
    let verified = match options.verify {
        true => Some(verify_rows_with_retry(&mut control, &workload, options).await?),
        false => None,
    };
    let acknowledged = workload
        .acknowledged_ranges()
        .iter()
        .map(|(first, last)| last - first + 1)
        .sum();
    Ok(RunOutcome {
        recorder,
        started,
        acknowledged,
        drain,
        verified,
    })
}

/// Opens all connections in advance, so that connection setup is not measured.
async fn open_connections(options: &BenchOptions) -> Result<Vec<BenchConnection>, Error> {
    let mut connections = Vec::with_capacity(options.clients);
    for client in 0..options.clients {
        let mut connection = BenchConnection::new(options, client, options.timeout);
        let opened = workload::open_connection(&mut connection).await;
        if let (Err(failure), false) = (opened, options.keep_going) {
            return Err(setup_error(options, failure));
        }
        connections.push(connection);
    }
    Ok(connections)
}

/// Waits until the write queues of all nodes are empty, and returns how long that took.
async fn drain_queues(options: &BenchOptions) -> Result<Duration, Error> {
    let start = Instant::now();
    for node in 0..options.addresses.len() {
        let mut connection = BenchConnection::new(options, node, UNMEASURED_REQUEST_TIMEOUT);
        workload::drain_queue(&mut connection).await.map_err(Error::Verify)?;
    }
    Ok(start.elapsed())
}

/// Prepares the tables and returns the first unused key. If `--keep-going` is set, a failed attempt is retried, because
/// the node may be down or have no leader.
async fn prepare_tables_with_retry(control: &mut BenchConnection, options: &BenchOptions) -> Result<u64, Error> {
    let deadline = RetryDeadline::new(options);
    loop {
        match workload::prepare_tables(control, options).await {
            Ok(first_key) => return Ok(first_key),
            Err(failure) if deadline.has_expired() => return Err(setup_error(options, failure)),
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Counts how many of the acknowledged rows exist in the database. Retries like [`prepare_tables_with_retry`].
async fn verify_rows_with_retry(
    control: &mut BenchConnection,
    workload: &WorkloadGenerator,
    options: &BenchOptions,
) -> Result<workload::RowVerification, Error> {
    let deadline = RetryDeadline::new(options);
    loop {
        match workload::verify_rows(control, workload).await {
            Ok(verified) => return Ok(verified),
            Err(failure) if deadline.has_expired() => return Err(Error::Verify(failure)),
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// The deadline for retrying setup or verification. Without `--keep-going`, the deadline expires immediately, so there
/// are no retries.
struct RetryDeadline(Instant);

impl RetryDeadline {
    fn new(options: &BenchOptions) -> RetryDeadline {
        let timeout = if options.keep_going {
            RETRY_TIMEOUT
        } else {
            Duration::ZERO
        };
        RetryDeadline(Instant::now() + timeout)
    }

    fn has_expired(&self) -> bool {
        Instant::now() >= self.0
    }
}

fn setup_error(options: &BenchOptions, failure: BenchFailure) -> Error {
    Error::Setup {
        address: options.addresses.join(","),
        failure,
    }
}

/// Default for `--duration`.
const DURATION_DEFAULT: Duration = Duration::from_secs(5);
/// Default for `--warmup`.
const WARMUP_DEFAULT: Duration = Duration::from_millis(500);
/// Default request timeout. The value is high so that a server stall is reported as high latency rather than as an
/// error.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);
/// Default request timeout with `--failover-trace`. The value is low because a client that is still waiting for a
/// failed node cannot notice that the cluster has recovered.
const FAILOVER_TIMEOUT_DEFAULT: Duration = Duration::from_millis(500);

static FLAGS: &[CliFlag] = &[
    flag(
        "addresses",
        Some('a'),
        Some("HOST:PORT,…"),
        "node addresses; clients are distributed across them (default: 127.0.0.1:4001)",
    ),
    flag(
        "clients",
        Some('c'),
        Some("N"),
        "number of connections, each with one request in flight (default: 1)",
    ),
    flag(
        "duration",
        Some('d'),
        Some("D"),
        "duration of the measurement, e.g. 30s or 2m (default: 5s)",
    ),
    flag(
        "requests",
        Some('n'),
        Some("N"),
        "measure N requests instead of running for a fixed duration",
    ),
    flag(
        "rate",
        Some('r'),
        Some("N"),
        "send N requests per second regardless of latency (open loop)",
    ),
    flag(
        "warmup",
        Some('w'),
        Some("D"),
        "warmup time before the measurement (default: 500ms, or no warmup with --requests)",
    ),
    flag(
        "level",
        Some('l'),
        Some("LEVEL"),
        "read consistency level: none, weak, linearizable, strong or auto (default: weak)",
    ),
    flag(
        "batch",
        Some('b'),
        Some("N"),
        "rows per request in the \"bulk\" workload (default: 1000)",
    ),
    flag(
        "rows",
        None,
        Some("N"),
        "number of rows in the table that the \"big\" workload scans (default: 10000)",
    ),
    flag(
        "keys",
        Some('k'),
        Some("N"),
        "number of rows in the table that the \"read\" and \"mixed\" workloads query (default: 10000)",
    ),
    flag(
        "reads",
        None,
        Some("PERCENT"),
        "percentage of reads in the \"mixed\" workload (default: 90)",
    ),
    flag(
        "seed",
        None,
        Some("N"),
        "random seed for choosing the keys to read (default: 1)",
    ),
    flag(
        "timeout",
        Some('t'),
        Some("D"),
        "request timeout (default: 30s, or 500ms with --failover-trace)",
    ),
    flag(
        "verify",
        None,
        None,
        "after the run, check that all acknowledged rows exist",
    ),
    flag(
        "keep-going",
        None,
        None,
        "continue after a failed request, and switch to the next node if the current node is unavailable",
    ),
    flag(
        "failover-trace",
        None,
        None,
        "report the longest gap between acknowledged writes; implies --keep-going",
    ),
    flag("timeline", None, None, "also report results for each 100 ms window"),
    flag(
        "no-setup",
        None,
        None,
        "do not create or fill the benchmark tables; they must already exist",
    ),
    flag("json", Some('j'), None, "print the report as JSON"),
    USER_FLAG,
    PASSWORD_FILE_FLAG,
    flag("help", Some('h'), None, "show this help"),
];

/// Read consistency level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
    pub fn name(self) -> &'static str {
        match self {
            ConsistencyLevel::None => "none",
            ConsistencyLevel::Weak => "weak",
            ConsistencyLevel::Linearizable => "linearizable",
            ConsistencyLevel::Strong => "strong",
            ConsistencyLevel::Auto => "auto",
        }
    }

    fn parse(text: &str) -> Result<ConsistencyLevel, Error> {
        let all = [
            ConsistencyLevel::None,
            ConsistencyLevel::Weak,
            ConsistencyLevel::Linearizable,
            ConsistencyLevel::Strong,
            ConsistencyLevel::Auto,
        ];
        let unknown = || {
            Error::Usage(format!(
                "invalid --level {text:?}: expected none, weak, linearizable, strong or auto"
            ))
        };
        all.into_iter().find(|level| level.name() == text).ok_or_else(unknown)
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

/// Command-line options of `quorlite bench`.
#[derive(Debug, Clone)]
pub struct BenchOptions {
    /// The workload's name on the command line.
    pub name: &'static str,
    /// The workload to run.
    pub kind: BenchWorkload,
    /// `host:port` of each node.
    pub addresses: Vec<String>,
    /// Number of concurrent connections.
    pub clients: usize,
    /// When the measurement ends.
    pub length: RunLength,
    /// Target requests per second (open loop). `None` means that each client sends its next request as soon as it
    /// receives a response (closed loop).
    pub rate: Option<f64>,
    /// How long to send load before the measurement starts.
    pub warmup: Duration,
    /// Read consistency level.
    pub level: ConsistencyLevel,
    /// Rows per bulk request.
    pub batch: u64,
    /// Number of rows in `bench_big`, the table that the `big` workload scans.
    pub rows: u64,
    /// Number of rows in `bench_read`, the table for point reads.
    pub keys: u64,
    /// Percentage of reads in the mixed workload.
    pub read_percent: u64,
    /// Seed for the random number generator that chooses the keys to read and, in the `mixed` workload, whether each
    /// request is a read or a write.
    pub seed: u64,
    /// The `Authorization` header line including CRLF, or empty if no user was given.
    pub authorization: String,
    /// Timeout for each workload request.
    pub timeout: Duration,
    /// Whether to check after the run that all acknowledged rows exist.
    pub verify: bool,
    /// Whether to continue after a failed request.
    pub keep_going: bool,
    /// Whether to report the longest gap between acknowledged writes.
    pub failover_trace: bool,
    /// Whether to report results for each 100 ms window.
    pub timeline: bool,
    /// Whether to create and fill the benchmark tables before the run.
    pub setup: bool,
    /// Whether to print the report as JSON.
    pub json: bool,
}

impl BenchOptions {
    /// Parses the command line. Returns `None` for `--help`.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Usage`] if the workload is missing or a flag is invalid.
    pub fn parse(args: &[String]) -> Result<Option<BenchOptions>, Error> {
        let arguments = CliArgs::parse(FLAGS, args)?;
        if arguments.is_set("help") {
            return Ok(None);
        }
        let options = resolve_options(&arguments)?;
        options.validate()?;
        Ok(Some(options))
    }

    fn validate(&self) -> Result<(), Error> {
        let reject_if = |is_invalid: bool, text: &str| {
            if is_invalid {
                Err(Error::Usage(text.to_owned()))
            } else {
                Ok(())
            }
        };
        reject_if(self.clients == 0, "--clients must be at least 1")?;
        reject_if(self.length == RunLength::Requests(0), "--requests must be at least 1")?;
        reject_if(self.batch == 0, "--batch must be at least 1")?;
        reject_if(self.rows == 0 || self.keys == 0, "--rows and --keys must be at least 1")?;
        reject_if(self.read_percent > 100, "--reads must be between 0 and 100")?;
        reject_if(
            self.addresses.iter().any(|address| !address.contains(':')),
            "--addresses must be a comma-separated list of host:port",
        )?;
        reject_if(
            self.rate.is_some_and(|rate| !rate.is_finite() || rate <= 0.0),
            "--rate must be greater than 0",
        )?;
        reject_if(
            self.verify && !self.kind.has_writes(),
            "--verify requires a workload that writes",
        )?;
        reject_if(self.verify && !self.setup, "--verify cannot be used with --no-setup")?;
        reject_if(
            self.failover_trace && !self.kind.has_writes(),
            "--failover-trace requires a workload that writes",
        )
    }
}

fn resolve_options(arguments: &CliArgs) -> Result<BenchOptions, Error> {
    let (name, kind) = find_workload(&arguments.positional)?;
    let requests = arguments.number("requests")?;
    let duration = arguments.duration("duration")?;
    if requests.is_some() && duration.is_some() {
        return Err(Error::Usage(
            "--duration and --requests are mutually exclusive".to_owned(),
        ));
    }
    let length = requests.map_or(
        RunLength::Time(duration.unwrap_or(DURATION_DEFAULT)),
        RunLength::Requests,
    );
    let failover_trace = arguments.is_set("failover-trace");
    Ok(BenchOptions {
        name,
        kind,
        addresses: arguments
            .value("addresses")
            .unwrap_or("127.0.0.1:4001")
            .split(',')
            .map(str::to_owned)
            .collect(),
        clients: arguments.number("clients")?.unwrap_or(1),
        length,
        rate: arguments.number("rate")?,
        warmup: arguments.duration("warmup")?.unwrap_or(if requests.is_some() {
            Duration::ZERO
        } else {
            WARMUP_DEFAULT
        }),
        level: ConsistencyLevel::parse(arguments.value("level").unwrap_or("weak"))?,
        batch: arguments.number("batch")?.unwrap_or(1000),
        rows: arguments.number("rows")?.unwrap_or(10_000),
        keys: arguments.number("keys")?.unwrap_or(10_000),
        read_percent: arguments.number("reads")?.unwrap_or(90),
        seed: arguments.number("seed")?.unwrap_or(1),
        authorization: resolve_credentials(arguments)?
            .map(authorization_header)
            .unwrap_or_default(),
        timeout: arguments.duration("timeout")?.unwrap_or(if failover_trace {
            FAILOVER_TIMEOUT_DEFAULT
        } else {
            TIMEOUT_DEFAULT
        }),
        verify: arguments.is_set("verify"),
        keep_going: arguments.is_set("keep-going") || failover_trace,
        failover_trace,
        timeline: arguments.is_set("timeline"),
        setup: !arguments.is_set("no-setup"),
        json: arguments.is_set("json"),
    })
}

fn authorization_header((name, password): (String, String)) -> String {
    let credentials = BASE64_STANDARD.encode(format!("{name}:{password}"));
    format!("Authorization: Basic {credentials}\r\n")
}

fn find_workload(args: &[String]) -> Result<(&'static str, BenchWorkload), Error> {
    let [word] = args else {
        return Err(Error::Usage(format!(
            "specify exactly one workload: {}",
            workload_names()
        )));
    };
    let found = WORKLOADS.iter().find(|(name, ..)| name == word);
    let (name, kind, _) = found.ok_or_else(|| {
        Error::Usage(format!(
            "unknown workload {word:?}: expected one of {}",
            workload_names()
        ))
    })?;
    Ok((name, *kind))
}

fn workload_names() -> String {
    WORKLOADS.iter().map(|(name, ..)| *name).collect::<Vec<_>>().join(", ")
}

/// Returns the text of `--help`.
fn usage_text() -> String {
    let workloads: String = WORKLOADS
        .iter()
        .map(|(name, _, text)| format!("  {name:8} {text}\n"))
        .collect();
    format!(
        "usage: quorlite bench WORKLOAD [flags]\n\n\
         workloads:\n\
         {workloads}\n\
         flags:\n\
         {}\n\
         Exit code: 0 on success; 1 after a failed request (without --keep-going), an incorrect response or a\n\
         missing row; 2 for an invalid command line.\n",
        format_help(FLAGS)
    )
}

#[rustfmt::skip]
const RQBENCH_FLAGS: &[CliFlag] = &[
    CliFlag { long: "a", short: Some('a'), value: Some("HOST:PORT"), help: "node address (default: localhost:4001)" },
    CliFlag { long: "n", short: Some('n'), value: Some("N"), help: "number of requests (default: 100)" },
    CliFlag { long: "b", short: Some('b'), value: Some("N"), help: "copies of the statement in each request (default: 1)" },
    CliFlag { long: "m", short: Some('m'), value: Some("N"), help: "report progress every N requests (default: 0, which disables progress reports)" },
    CliFlag { long: "x", short: Some('x'), value: None, help: "use a transaction for each request" },
    CliFlag { long: "q", short: Some('q'), value: None, help: "use queued writes" },
    CliFlag { long: "t", short: Some('t'), value: Some("TRANSPORT"), help: "transport to use; only http is supported" },
    CliFlag { long: "p", short: Some('p'), value: Some("PATH"), help: "endpoint to use (default: /db/execute)" },
    CliFlag { long: "o", short: Some('o'), value: Some("SQL"), help: "statement to execute once before the run" },
    CliFlag { long: "help", short: Some('h'), value: None, help: "show this help" },
];

/// Request timeout for `rqbench`.
const RQBENCH_TIMEOUT: Duration = Duration::from_secs(60);

/// The client and the settings for one invocation of `rqbench`.
struct RqbenchRun<'a> {
    client: ApiClient,
    path: String,
    body: String,
    is_queued: bool,
    requests: u64,
    report_every: u64,
    batch_size: u64,
    setup_sql: Option<&'a str>,
}

/// Runs the rqlite-compatible `rqbench`, which sends the same statement repeatedly, one request at a time.
///
/// # Errors
///
/// Fails if a flag is invalid or stdout is closed.
pub fn run_rqbench(args: &[String]) -> anyhow::Result<ExitCode> {
    let arguments = CliArgs::parse(RQBENCH_FLAGS, args)?;
    let usage = format!("usage: rqbench [arguments] SQL\n\n{}", format_help(RQBENCH_FLAGS));
    if arguments.is_set("help") {
        io::stdout().write_all(usage.as_bytes())?;
        return Ok(ExitCode::SUCCESS);
    }
    let [sql, ..] = arguments.positional.as_slice() else {
        io::stderr().write_all(usage.as_bytes())?;
        return Ok(ExitCode::FAILURE);
    };
    let mut out = io::stdout();
    if let Some(transport) = arguments.value("t").filter(|transport| *transport != "http") {
        writeln!(out, "Unsupported protocol: {transport}")?;
    }
    let outcome = RqbenchRun::new(&arguments, sql)?.run();
    if let Err(failure) = outcome {
        writeln!(out, "{failure}")?;
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

impl<'a> RqbenchRun<'a> {
    fn new(arguments: &'a CliArgs, sql: &str) -> anyhow::Result<RqbenchRun<'a>> {
        let mut target = Endpoints::new(Scheme::Http, "localhost", 4001);
        if let Some(address) = arguments.value("a") {
            target.hosts.clear();
            target.add_hosts(address, PORT_DEFAULT);
        }
        let settings = ClientSettings {
            endpoints: target,
            credentials: None,
            timeout: RQBENCH_TIMEOUT,
            tls: ClientTlsOptions::default(),
        };
        let mut path = arguments
            .value("p")
            .unwrap_or("/db/execute")
            .trim_start_matches('/')
            .to_owned();
        for (flag, parameter) in [("x", "transaction"), ("q", "queue")] {
            if arguments.is_set(flag) {
                path.push(if path.contains('?') { '&' } else { '?' });
                path.push_str(parameter);
            }
        }
        let batch_size = arguments.number::<u64>("b")?.unwrap_or(1);
        let statements: Vec<&str> = (0..batch_size).map(|_| sql).collect();
        Ok(RqbenchRun {
            client: ApiClient::new(settings)?,
            path,
            body: serde_json::Value::from(statements).to_string(),
            is_queued: arguments.is_set("q"),
            requests: arguments.number("n")?.unwrap_or(100),
            report_every: arguments.number("m")?.unwrap_or(0),
            batch_size,
            setup_sql: arguments.value("o"),
        })
    }

    fn run(&self) -> Result<(), ClientError> {
        let mut out = io::stdout();
        let mut print = |text: String| writeln!(out, "{text}").map_err(ClientError::Output);
        if let Some(sql) = self.setup_sql {
            self.send("db/execute", &serde_json::Value::from(vec![sql]).to_string())?;
        }
        print(format!("Test target: {}/{}", self.client.url(), self.path))?;
        if self.is_queued {
            print("using queued write tester".to_owned())?;
        }
        let started = Instant::now();
        for count in 1..=self.requests {
            let sent = Instant::now();
            self.send(&self.path, &self.body)?;
            if self.report_every > 0 && count % self.report_every == 0 {
                print(format!("{count} requests completed in {:?}", sent.elapsed()))?;
            }
        }
        let total = started.elapsed();
        if self.is_queued {
            let sent = Instant::now();
            self.send("db/execute?queue&wait", "[]")?;
            print(format!("Queued tester wait request took {:?}", sent.elapsed()))?;
        }
        let rate = self.requests as f64 / total.as_secs_f64();
        print(format!("Total duration: {total:?}"))?;
        print(format!("Requests/sec: {rate:.2}"))?;
        print(format!("Statements/sec: {:.2}", rate * self.batch_size as f64))
    }

    /// Posts `body` to `path`. Fails if the request or any of its statements reports an error.
    fn send(&self, path: &str, body: &str) -> Result<(), ClientError> {
        let response = self
            .client
            .send(&OutgoingRequest::post(path, Upload::json(body.to_owned())))?
            .error_for_status()?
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
