//! The load generator for all systems in the benchmark.
//!
//! The generator shares its CPUs with the servers, so its own cost affects the results. To keep that cost low and equal
//! for all systems, one thread drives every client, and writes HTTP and PostgreSQL messages directly to the sockets.
//! Each client has one connection, and starts its next operation as soon as the previous operation completes.

mod client;
mod http;
mod pauses;
mod postgres;

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use clap::ValueEnum as _;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use self::client::{LoadClient, Protocol, Workload};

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
    /// Also report pauses of the whole machine. This wakes a thread every millisecond, and requires Linux.
    #[arg(long)]
    detect_pauses: bool,
}

/// Parses a number of seconds, e.g. `0.25`.
pub fn parse_seconds(text: &str) -> anyhow::Result<Duration> {
    Ok(Duration::try_from_secs_f64(text.parse()?)?)
}

fn parse_group(text: &str) -> anyhow::Result<(Workload, u16)> {
    let (workload, clients) = text.split_once(':').context("expected WORKLOAD:CLIENTS")?;
    let workload = Workload::from_str(workload, false).map_err(|error| anyhow!(error))?;
    Ok((workload, clients.parse::<std::num::NonZeroU16>()?.get()))
}

/// The measurements of one group of clients.
struct GroupRecorder {
    start: Instant,
    end: Instant,
    /// The operations that completed between `start` and `end`, including their retries.
    operations: Vec<Range<Instant>>,
    /// Number of all completed operations, including those outside the measurement.
    completed: u64,
    retries: u64,
}

impl GroupRecorder {
    fn record(&mut self, started_at: Instant, completed_at: Instant) {
        self.completed += 1;
        // A short measurement of a slow server is extended until it contains one operation.
        if self.operations.is_empty() {
            self.end = self.end.max(completed_at);
        }
        if (self.start..=self.end).contains(&completed_at) {
            self.operations.push(started_at..completed_at);
        }
    }

    fn report(&self, pauses: Option<&[Range<Instant>]>) -> Value {
        let seconds = (self.end - self.start).as_secs_f64();
        let latencies = sort_durations(self.operations.iter());
        let mut report = json!({
            "per_s": latencies.len() as f64 / seconds,
            "p50_ms": percentile_ms(&latencies, 500),
            "p99_ms": percentile_ms(&latencies, 990),
            "p999_ms": percentile_ms(&latencies, 999),
            "completed": self.completed,
            "retries": self.retries,
        });
        if let Some(pauses) = pauses {
            let operations = self.operations.iter();
            let unaffected = sort_durations(operations.filter(|operation| !pauses::is_affected(operation, pauses)));
            report["p999_unpaused_ms"] = percentile_ms(&unaffected, 999).into();
            report["pauses_per_s"] = (pauses.len() as f64 / seconds).into();
            report["pause_p50_ms"] = percentile_ms(&sort_durations(pauses.iter()), 500).into();
        }
        report
    }
}

fn sort_durations<'a>(periods: impl Iterator<Item = &'a Range<Instant>>) -> Vec<Duration> {
    let mut durations = Vec::from_iter(periods.map(|period| period.end - period.start));
    durations.sort_unstable();
    durations
}

/// Returns `None` if `sorted` is empty.
fn percentile_ms(sorted: &[Duration], per_mille: usize) -> Option<f64> {
    Some(sorted.get(sorted.len() * per_mille / 1000)?.as_secs_f64() * 1e3)
}

/// Runs the load, and returns a JSON array with one report per group of clients.
///
/// # Errors
///
/// Fails at the first error or incorrect result, except for transaction conflicts, which are retried.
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
    let start = Instant::now() + options.warmup;
    let end = start + options.seconds;
    let recorders = Vec::from_iter(options.groups.iter().map(|&(_, count)| {
        Rc::new(RefCell::new(GroupRecorder {
            start,
            end,
            operations: Vec::new(),
            completed: u64::from(count),
            retries: 0,
        }))
    }));
    let watcher = options
        .detect_pauses
        .then(|| tokio::task::spawn_blocking(move || pauses::watch(start..end)));
    let mut running = JoinSet::new();
    for (group, client) in clients {
        running.spawn_local(run_client(client, Rc::clone(&recorders[group]), end));
    }
    while let Some(outcome) = running.join_next().await {
        outcome??;
    }
    let pauses = match watcher {
        Some(watcher) => Some(watcher.await??),
        None => None,
    };
    let reports = recorders
        .iter()
        .map(|recorder| recorder.borrow().report(pauses.as_deref()));
    Ok(Value::from_iter(reports))
}

async fn run_client(mut client: LoadClient, recorder: Rc<RefCell<GroupRecorder>>, end: Instant) -> anyhow::Result<()> {
    loop {
        let started_at = Instant::now();
        let retries = client.run_operation().await?;
        let completed_at = Instant::now();
        let mut recorder = recorder.borrow_mut();
        recorder.record(started_at, completed_at);
        recorder.retries += retries;
        if completed_at >= end {
            return Ok(());
        }
    }
}
