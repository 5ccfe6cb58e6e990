//! Runs one benchmark round in fresh directories: the disk and SQLite baselines, then the single-node scenarios, then
//! the three-node scenarios.

use std::path::Path;

use super::load::{self, LoadResults};
use super::processes::{BaselineServer, BenchNode};
use super::samples::{BenchMetric, Samples};
use super::scenarios::{self, Baseline, BenchScenario, SCENARIOS, TargetNode};
use super::{print_progress, probe};
use crate::baselines;
use crate::options::RunnerOptions;

/// The workload that runs before the timed restart: 120 requests of 1,000 rows.
const RESTART_WORKLOAD: &str = "bulk -n 120";
const WARMUP_DURATION: &str = "300ms";

/// The baseline servers for one round.
struct BaselineServers {
    noop: BaselineServer,
    read: BaselineServer,
    write: BaselineServer,
    /// The write server with a separate disk thread.
    disk_thread: BaselineServer,
    /// The replicated write server: the leader, followed by its two followers.
    replicated: [BaselineServer; 3],
}

/// A server's cumulative fsyncs and bytes written.
#[derive(Debug, Clone, Copy)]
struct IoCounters {
    fsyncs: Option<u64>,
    bytes: u64,
}

/// The results of one load generator run, and its I/O cost per inserted row.
#[derive(Debug, Clone, Copy)]
struct Measurement {
    load: LoadResults,
    fsyncs_per_row: Option<f64>,
    bytes_per_row: f64,
}

/// Runs one round.
///
/// # Errors
///
/// Fails if a baseline cannot be measured. Failures of the server under test are recorded in `samples` instead.
pub fn run(options: &RunnerOptions, samples: &mut Samples) -> anyhow::Result<()> {
    let dir = tempfile::Builder::new()
        .prefix("quorlite-bench-")
        .tempdir_in(&options.dir)?;
    measure_raw_baselines(options, dir.path(), samples)?;
    let servers = start_baseline_servers(dir.path())?;
    if options.quorlited.is_none() {
        return measure_baselines_only(options, &servers, samples);
    }
    if let Err(error) = measure_single_node(options, dir.path(), &servers, samples) {
        record_target_failure(
            options,
            samples,
            |target| target == TargetNode::Single,
            &format!("{error:#}"),
        );
    }
    if let Err(error) = measure_cluster(options, dir.path(), &servers, samples) {
        record_target_failure(
            options,
            samples,
            |target| target != TargetNode::Single,
            &format!("{error:#}"),
        );
    }
    Ok(())
}

fn measure_raw_baselines(options: &RunnerOptions, dir: &Path, samples: &mut Samples) -> anyhow::Result<()> {
    print_progress("  raw disk and raw SQLite");
    let disk = baselines::disk::measure_fsyncs(dir, options.duration)?;
    let sqlite = baselines::sqlite::measure_throughput(dir, options.duration / 2)?;
    for (name, value) in [
        (scenarios::RAW_FSYNCS_TITLE, disk.fsyncs_per_s),
        ("raw SQLite, inserts, 1 per transaction", sqlite.inserts),
        (scenarios::RAW_INSERTS_TITLE, sqlite.inserts_batched),
        (
            "raw SQLite, inserts, 1 per transaction, in a savepoint",
            sqlite.inserts_savepoint,
        ),
        (
            "raw SQLite, inserts, 64 per transaction, in savepoints",
            sqlite.inserts_batched_savepoint,
        ),
        ("raw SQLite, point selects", sqlite.selects),
        (
            scenarios::RAW_SCANS_TITLE,
            sqlite.scans * baselines::sqlite::SCAN_TABLE_ROWS as f64,
        ),
    ] {
        samples.add(name, BenchMetric::Primary, value, None);
    }
    samples.add(scenarios::RAW_FSYNCS_TITLE, BenchMetric::P50, disk.p50_us / 1e3, None);
    samples.add(scenarios::RAW_FSYNCS_TITLE, BenchMetric::P99, disk.p99_us / 1e3, None);
    Ok(())
}

fn start_baseline_servers(dir: &Path) -> anyhow::Result<BaselineServers> {
    let create_subdir = |name: &str| {
        let path = dir.join(name);
        std::fs::create_dir(&path).map(|()| path)
    };
    let first = BaselineServer::start("follower", Some(&create_subdir("floor-first")?), &[])?;
    let second = BaselineServer::start("follower", Some(&create_subdir("floor-second")?), &[])?;
    let followers = [&*first.address, &*second.address];
    Ok(BaselineServers {
        noop: BaselineServer::start("noop", None, &[])?,
        read: BaselineServer::start("read", Some(&create_subdir("floor-read")?), &[])?,
        write: BaselineServer::start("write", Some(&create_subdir("floor-write")?), &[])?,
        disk_thread: BaselineServer::start("apart", Some(&create_subdir("floor-apart")?), &[])?,
        replicated: [
            BaselineServer::start("replicated", Some(&create_subdir("floor-leader")?), &followers)?,
            first,
            second,
        ],
    })
}

/// Measures only the baselines, once for each client count that a selected scenario uses.
fn measure_baselines_only(
    options: &RunnerOptions,
    servers: &BaselineServers,
    samples: &mut Samples,
) -> anyhow::Result<()> {
    let mut measured = Vec::new();
    for scenario in SCENARIOS.iter().filter(|scenario| options.is_selected(scenario.name)) {
        if !measured.contains(&(scenario.baseline, scenario.clients)) {
            measured.push((scenario.baseline, scenario.clients));
            measure_baseline(options, servers, scenario, samples)?;
        }
    }
    Ok(())
}

/// Measures a scenario's baseline server. Returns `None` if the scenario is compared with the raw disk or raw SQLite
/// instead, because those were already measured at the start of the round.
///
/// If the report includes the scenario's I/O cost per row, this function also measures the write server that has a
/// separate disk thread, and records that result in `samples`.
fn measure_baseline(
    options: &RunnerOptions,
    servers: &BaselineServers,
    scenario: &BenchScenario,
    samples: &mut Samples,
) -> anyhow::Result<Option<Measurement>> {
    let (name, server, workload) = match scenario.baseline {
        Baseline::Write => ("bare write server", &servers.write, "write --no-setup"),
        Baseline::Replicated => (
            "bare write server on three nodes",
            &servers.replicated[0],
            "write --no-setup",
        ),
        Baseline::Read => ("bare read server", &servers.read, "read --no-setup"),
        Baseline::Noop => ("HTTP no-op server", &servers.noop, "write --no-setup"),
        Baseline::Raw(_) => return Ok(None),
    };
    let measurement = measure_baseline_server(options, (name, server), workload, scenario, None, samples)?;
    if scenario.tracks_io() {
        let disk_thread = ("bare write server with a separate disk thread", &servers.disk_thread);
        measure_baseline_server(
            options,
            disk_thread,
            workload,
            scenario,
            Some(BaselineResult::Server(measurement)),
            samples,
        )?;
    }
    Ok(Some(measurement))
}

/// Measures a baseline server with the scenario's number of clients.
fn measure_baseline_server(
    options: &RunnerOptions,
    (name, server): (&'static str, &BaselineServer),
    workload: &str,
    scenario: &BenchScenario,
    comparison: Option<BaselineResult>,
    samples: &mut Samples,
) -> anyhow::Result<Measurement> {
    let title = BenchScenario { name, ..*scenario }.title();
    let process = (server.address.as_str(), server.process.id());
    let measurement = measure_workload(options, &title, workload, scenario.clients, process)?;
    let tracks_io = matches!(scenario.baseline, Baseline::Write | Baseline::Replicated);
    record_measurement(samples, &title, &measurement, comparison, tracks_io);
    Ok(measurement)
}

fn measure_single_node(
    options: &RunnerOptions,
    dir: &Path,
    servers: &BaselineServers,
    samples: &mut Samples,
) -> anyhow::Result<()> {
    let mut node = BenchNode::start(options, "n1", dir, None)?;
    samples.add(
        scenarios::EMPTY_START_TITLE,
        BenchMetric::Primary,
        node.startup_time.as_secs_f64() * 1e3,
        None,
    );
    samples.add(
        scenarios::IDLE_MEMORY_TITLE,
        BenchMetric::Primary,
        read_resident_mb(node.process_id())?,
        None,
    );
    measure_restart(options, &mut node, samples);
    for scenario in SCENARIOS
        .iter()
        .filter(|scenario| scenario.target == TargetNode::Single && options.is_selected(scenario.name))
    {
        measure_scenario(
            options,
            servers,
            scenario,
            (&node.http_address, node.process_id()),
            samples,
        )?;
    }
    samples.add(
        scenarios::FINAL_MEMORY_TITLE,
        BenchMetric::Primary,
        read_resident_mb(node.process_id())?,
        None,
    );
    Ok(())
}

fn measure_restart(options: &RunnerOptions, node: &mut BenchNode, samples: &mut Samples) {
    let restarted = load::run(options, RESTART_WORKLOAD, &node.http_address).and_then(|_| node.kill_and_restart());
    match restarted {
        Ok(time) => samples.add(
            scenarios::RESTART_TITLE,
            BenchMetric::Primary,
            time.as_secs_f64() * 1e3,
            None,
        ),
        Err(error) => samples.record_failure(scenarios::RESTART_TITLE, &format!("{error:#}")),
    }
}

fn measure_cluster(
    options: &RunnerOptions,
    dir: &Path,
    servers: &BaselineServers,
    samples: &mut Samples,
) -> anyhow::Result<()> {
    let selected: Vec<&BenchScenario> = SCENARIOS
        .iter()
        .filter(|scenario| scenario.target != TargetNode::Single && options.is_selected(scenario.name))
        .collect();
    if selected.is_empty() {
        return Ok(());
    }
    let first = BenchNode::start(options, "c1", dir, None)?;
    let second = BenchNode::start(options, "c2", dir, Some(&first.raft_address))?;
    let third = BenchNode::start(options, "c3", dir, Some(&first.raft_address))?;
    let nodes = [&first, &second, &third];
    let addresses: Vec<String> = nodes.iter().map(|node| node.http_address.clone()).collect();
    for scenario in selected {
        // Look up the leader again for each scenario, because leadership may have changed. Otherwise, a scenario that
        // is meant for the leader could run against a follower, or vice versa.
        let leader = probe::find_leader(&addresses).unwrap_or_else(|| first.http_address.clone());
        let through_leader = scenario.target == TargetNode::Leader;
        let Some(node) = nodes
            .iter()
            .find(|node| (node.http_address == leader) == through_leader)
        else {
            continue;
        };
        measure_scenario(
            options,
            servers,
            scenario,
            (&node.http_address, node.process_id()),
            samples,
        )?;
    }
    Ok(())
}

/// Measures a scenario's baseline, and then the scenario itself. `server` is the HTTP address and process ID of the
/// node under test.
fn measure_scenario(
    options: &RunnerOptions,
    servers: &BaselineServers,
    scenario: &BenchScenario,
    server: (&str, u32),
    samples: &mut Samples,
) -> anyhow::Result<()> {
    let baseline = measure_baseline(options, servers, scenario, samples)?;
    let title = scenario.title();
    match measure_workload(options, &title, scenario.workload, scenario.clients, server) {
        Ok(measurement) => record_measurement(
            samples,
            &title,
            &measurement,
            find_baseline_result(scenario, baseline, samples),
            scenario.tracks_io(),
        ),
        Err(error) => samples.record_failure(&title, &format!("{error:#}")),
    }
    Ok(())
}

/// Returns the baseline result for `scenario`: the baseline server's measurement, or the latest rate of the raw disk or
/// SQLite benchmark. Returns `None` if there is no such measurement.
fn find_baseline_result(
    scenario: &BenchScenario,
    baseline: Option<Measurement>,
    samples: &Samples,
) -> Option<BaselineResult> {
    match scenario.baseline {
        Baseline::Raw(name) => Some(BaselineResult::RawRate(
            samples.samples(name, BenchMetric::Primary).last()?.value,
        )),
        Baseline::Write | Baseline::Replicated | Baseline::Read | Baseline::Noop => {
            baseline.map(BaselineResult::Server)
        }
    }
}

#[derive(Debug, Clone, Copy)]
enum BaselineResult {
    Server(Measurement),
    RawRate(f64),
}

fn measure_workload(
    options: &RunnerOptions,
    title: &str,
    workload: &str,
    clients: u32,
    (address, pid): (&str, u32),
) -> anyhow::Result<Measurement> {
    print_progress(&format!("  {title}"));
    let seconds = options.duration.as_secs_f64();
    let before = read_io_counters(pid, address)?;
    let load = load::run(
        options,
        &format!("{workload} -c {clients} -d {seconds}s -w {WARMUP_DURATION}"),
        address,
    )?;
    let after = read_io_counters(pid, address)?;
    let fsyncs = after.fsyncs.zip(before.fsyncs).map(|(after, before)| after - before);
    Ok(Measurement {
        load,
        fsyncs_per_row: fsyncs.map(|fsyncs| fsyncs as f64 / load.acknowledged),
        bytes_per_row: (after.bytes - before.bytes) as f64 / load.acknowledged,
    })
}

fn read_io_counters(pid: u32, address: &str) -> anyhow::Result<IoCounters> {
    Ok(IoCounters {
        fsyncs: probe::fetch_fsync_count(address),
        bytes: probe::read_written_bytes(pid)?,
    })
}

/// Adds a measurement's throughput and latencies to `samples`, each paired with its baseline value. Also adds the I/O
/// cost per row if `tracks_io` is set.
fn record_measurement(
    samples: &mut Samples,
    title: &str,
    measurement: &Measurement,
    comparison: Option<BaselineResult>,
    tracks_io: bool,
) {
    let baseline = match comparison {
        Some(BaselineResult::Server(baseline)) => Some(baseline),
        Some(BaselineResult::RawRate(_)) | None => None,
    };
    let rate = match comparison {
        Some(BaselineResult::RawRate(rate)) => Some(rate),
        Some(BaselineResult::Server(baseline)) => Some(baseline.load.rows_per_s),
        None => None,
    };
    samples.add(title, BenchMetric::Primary, measurement.load.rows_per_s, rate);
    samples.add(
        title,
        BenchMetric::P50,
        measurement.load.p50_ms,
        baseline.map(|baseline| baseline.load.p50_ms),
    );
    samples.add(
        title,
        BenchMetric::P99,
        measurement.load.p99_ms,
        baseline.map(|baseline| baseline.load.p99_ms),
    );
    samples.add(
        title,
        BenchMetric::Max,
        measurement.load.max_ms,
        baseline.map(|baseline| baseline.load.max_ms),
    );
    if !tracks_io {
        return;
    }
    if let Some(fsyncs) = measurement.fsyncs_per_row {
        samples.add(
            title,
            BenchMetric::FsyncsPerRow,
            fsyncs,
            baseline.and_then(|baseline| baseline.fsyncs_per_row),
        );
    }
    samples.add(
        title,
        BenchMetric::BytesPerRow,
        measurement.bytes_per_row,
        baseline.map(|baseline| baseline.bytes_per_row),
    );
}

/// Records `reason` as the failure of every selected scenario whose target node matches `is_affected`. If the single
/// node is affected, the startup and memory measurements are marked as failed too.
fn record_target_failure(
    options: &RunnerOptions,
    samples: &mut Samples,
    is_affected: fn(TargetNode) -> bool,
    reason: &str,
) {
    print_progress(&format!("  failed: {reason}"));
    for scenario in SCENARIOS
        .iter()
        .filter(|scenario| is_affected(scenario.target) && options.is_selected(scenario.name))
    {
        samples.record_failure(&scenario.title(), reason);
    }
    if is_affected(TargetNode::Single) {
        scenarios::STARTUP_AND_MEMORY_ROWS
            .iter()
            .for_each(|(name, ..)| samples.record_failure(name, reason));
    }
}

fn read_resident_mb(pid: u32) -> anyhow::Result<f64> {
    Ok(probe::read_resident_bytes(pid)? as f64 / 1e6)
}
