//! Runs groups of clients against one server, and measures their throughput and latency.
//!
//! The generator shares its CPUs with the servers, so its own cost affects the results. To keep that cost low and equal
//! for all systems, one thread drives every client, and writes HTTP and PostgreSQL messages directly to the sockets.
//! Each client has one connection, and runs one operation at a time.

mod client;
mod http;
mod postgres;
mod schedule;

use std::cell::{Cell, RefCell};
use std::num::{NonZeroU16, NonZeroU32, NonZeroU64};
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use clap::ValueEnum as _;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use self::client::{LoadClient, Protocol, Workload};
use self::schedule::{PreciseTimer, Schedule};

/// Command-line options of the load generator.
#[derive(clap::Args)]
pub struct LoadOptions {
    /// The server's address, as HOST:PORT.
    address: String,
    /// Groups of clients that run concurrently, e.g. write:8 read:64.
    #[arg(required = true, value_name = "WORKLOAD:CLIENTS", value_parser = parse_group)]
    groups: Vec<(Workload, u16)>,
    /// The protocol of the server.
    #[arg(long, value_enum, default_value = "http")]
    protocol: Protocol,
    /// Duration of the measurement.
    #[arg(long, default_value = "1", value_parser = parse_seconds)]
    seconds: Duration,
    /// Seconds of load before the measurement.
    #[arg(long, default_value = "0.2", value_parser = parse_seconds)]
    warmup: Duration,
    /// Start N operations per second in each group regardless of latency (open loop).
    #[arg(long, value_name = "N")]
    rate: Option<NonZeroU32>,
    /// Measure N operations in each group, without a warmup, instead of running for a fixed duration.
    #[arg(long, value_name = "N", conflicts_with_all = ["seconds", "warmup", "rate"])]
    operations: Option<NonZeroU64>,
}

impl LoadOptions {
    /// Returns the planned period of the measurement. With `--operations`, it is empty until operations extend it.
    fn measured_period(&self, began: Instant) -> Range<Instant> {
        match self.operations {
            Some(_) => began..began,
            None => began + self.warmup..began + self.warmup + self.seconds,
        }
    }
}

/// Parses a number of seconds, e.g. `0.25`.
pub fn parse_seconds(text: &str) -> anyhow::Result<Duration> {
    Ok(Duration::try_from_secs_f64(text.parse()?)?)
}

fn parse_group(text: &str) -> anyhow::Result<(Workload, u16)> {
    let (workload, clients) = text.split_once(':').context("expected WORKLOAD:CLIENTS")?;
    let workload = Workload::from_str(workload, false).map_err(|error| anyhow!(error))?;
    Ok((workload, clients.parse::<NonZeroU16>()?.get()))
}

/// The schedule and the measurements of one group of clients.
struct Group {
    schedule: Schedule,
    recorder: RefCell<GroupRecorder>,
}

impl Group {
    /// Creates a group whose load begins at `began`, and whose clients have each completed one operation.
    fn new(options: &LoadOptions, clients: u16, began: Instant) -> Group {
        let Range { start, end } = options.measured_period(began);
        let schedule = match (options.operations, options.rate) {
            (Some(count), _) => Schedule::Counted {
                remaining: Cell::new(count.get()),
            },
            (None, Some(rate)) => Schedule::FixedRate {
                next_due: Cell::new(began),
                interval: Duration::from_secs(1) / rate.get(),
                end,
                timer: PreciseTimer::start(),
            },
            (None, None) => Schedule::Timed { end },
        };
        let recorder = RefCell::new(GroupRecorder {
            start,
            end,
            latencies: Vec::new(),
            completed: u64::from(clients),
            retries: 0,
        });
        Group { schedule, recorder }
    }

    fn record(&self, operation: Range<Instant>, retries: u64) {
        let mut recorder = self.recorder.borrow_mut();
        recorder.completed += 1;
        recorder.retries += retries;
        let extends_measurement = match self.schedule {
            // A short measurement of a slow server is extended until it contains one operation.
            Schedule::Timed { .. } => recorder.latencies.is_empty(),
            // Omitting late operations would hide a stall at the end of the run.
            Schedule::Counted { .. } | Schedule::FixedRate { .. } => true,
        };
        if extends_measurement {
            recorder.end = recorder.end.max(operation.end);
        }
        if (recorder.start..=recorder.end).contains(&operation.end) {
            recorder.latencies.push(operation.end - operation.start);
        }
    }
}

/// The measurements of one group of clients.
struct GroupRecorder {
    start: Instant,
    end: Instant,
    /// The latencies of the operations that completed between `start` and `end`, including their retries.
    latencies: Vec<Duration>,
    /// Number of all completed operations, including those outside the measurement.
    completed: u64,
    retries: u64,
}

impl GroupRecorder {
    fn report(&self) -> Value {
        let seconds = (self.end - self.start).as_secs_f64();
        let mut latencies = self.latencies.clone();
        latencies.sort_unstable();
        json!({
            "per_s": latencies.len() as f64 / seconds,
            "p50_ms": percentile_ms(&latencies, 500),
            "p99_ms": percentile_ms(&latencies, 990),
            "p999_ms": percentile_ms(&latencies, 999),
            "max_ms": latencies.last().map(|latency| latency.as_secs_f64() * 1e3),
            "completed": self.completed,
            "retries": self.retries,
        })
    }
}

/// Returns `None` if `sorted` is empty.
fn percentile_ms(sorted: &[Duration], per_mille: usize) -> Option<f64> {
    Some(sorted.get(sorted.len() * per_mille / 1000)?.as_secs_f64() * 1e3)
}

/// Runs the load, and returns a JSON array with one report per group of clients.
///
/// # Errors
///
/// Fails at the first error, timeout or incorrect result, except for transaction conflicts, which are retried.
pub fn run(options: &LoadOptions) -> anyhow::Result<Value> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    tokio::task::LocalSet::new().block_on(&runtime, run_groups(options))
}

async fn run_groups(options: &LoadOptions) -> anyhow::Result<Value> {
    // Every client connects and completes one operation before the warmup begins, because PostgreSQL takes milliseconds
    // per connection to start a process and fill its caches.
    let mut starting = JoinSet::new();
    for (group, &(workload, count)) in options.groups.iter().enumerate() {
        for _ in 0..count {
            let client = LoadClient::connect(&options.address, options.protocol, workload).await;
            let mut client = client.with_context(|| format!("could not connect to {}", options.address))?;
            starting.spawn_local(async move {
                client.run_operation().await?;
                anyhow::Ok((group, client))
            });
        }
    }
    let mut clients = Vec::new();
    while let Some(outcome) = starting.join_next().await {
        clients.push(outcome??);
    }
    let began = Instant::now();
    let sizes = options.groups.iter().map(|&(_, count)| count);
    let groups = Vec::from_iter(sizes.map(|count| Rc::new(Group::new(options, count, began))));
    let mut running = JoinSet::new();
    for (group, client) in clients {
        running.spawn_local(run_client(client, Rc::clone(&groups[group]), began));
    }
    while let Some(outcome) = running.join_next().await {
        outcome??;
    }
    let reports = groups.iter().map(|group| group.recorder.borrow().report());
    Ok(Value::from_iter(reports))
}

async fn run_client(mut client: LoadClient, group: Rc<Group>, began: Instant) -> anyhow::Result<()> {
    let mut idle_since = began;
    while let Some(started_at) = group.schedule.wait_for_next(idle_since).await? {
        let retries = client.run_operation().await?;
        idle_since = Instant::now();
        group.record(started_at..idle_since, retries);
    }
    Ok(())
}
