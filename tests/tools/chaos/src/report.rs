//! Runs all rounds and prints their results.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::Result;

use crate::arguments::ChaosArguments;
use crate::plan::{self, Capabilities, RoundPlan};
use crate::round::Round;
use crate::sandbox::Sandbox;
use crate::suite::FaultSuite;
use crate::work_dir::WorkDir;

/// Minimum number of rounds for the coverage check, which fails the run if a supported fault type or one of the
/// `REQUIRED_EVENTS` never occurred. Self-tests, which expect a violation, are exempt.
const COVERAGE_ROUNDS_MIN: u64 = 20;

/// Maximum number of violations to print. The first few are the most informative.
const PRINTED_VIOLATIONS_MAX: usize = 20;

/// Events that must occur, in addition to every fault type, in a run of at least `COVERAGE_ROUNDS_MIN` rounds.
const REQUIRED_EVENTS: &[&str] = &[
    "acknowledged",
    "rejected",
    "unknown",
    "linearizable reads",
    "session reads",
    "register operations",
    "list transactions",
    "transfers with the write lock",
    "transfers without the write lock",
    "transaction conflicts",
    "idempotency keys replayed",
    "edge case requests",
    "expected exits",
    "bytes lost in power cuts",
    "verified change feed copies",
];

/// Runs the suite and returns its exit code. Returns an error if the suite cannot be set up on this machine.
pub fn run(arguments: &ChaosArguments, sandbox: Sandbox) -> Result<ExitCode> {
    let seed = arguments.seed.unwrap_or_else(seed_from_clock);
    let work_dir = WorkDir::new()?;
    let suite = FaultSuite::new(arguments, sandbox, work_dir.path(), seed)?;
    let capabilities = Capabilities {
        can_drop_packets: suite.topology.has_network(),
        can_bypass_proxy: suite.topology.has_network() && arguments.round_trip == 0,
        has_dedicated_disks: suite.nodes.iter().all(|node| node.disk.is_dedicated()),
    };
    print_header(arguments, sandbox, capabilities, seed);
    suite.start_monitors()?;
    for node in &suite.nodes {
        node.start_after(Duration::ZERO);
    }
    let duration = Duration::from_secs(arguments.seconds);
    for number in 1..=arguments.rounds {
        let plan = RoundPlan::new(seed + number - 1, capabilities);
        run_round(&suite, number, seed + number - 1, plan, duration);
        if suite.has_failed() {
            break;
        }
    }
    if !suite.has_failed() {
        shut_down_nodes(&suite);
    }
    suite.stop_monitoring();
    if !suite.has_failed() && arguments.rounds >= COVERAGE_ROUNDS_MIN && !arguments.expects_violation() {
        check_coverage(&suite, capabilities);
    }
    for node in &suite.nodes {
        node.kill()?;
    }
    report_result(arguments, &suite, &work_dir, seed)
}

/// Runs a round and prints its summary.
fn run_round(suite: &Arc<FaultSuite>, number: u64, seed: u64, plan: RoundPlan, duration: Duration) {
    let before = suite.counts.all();
    let round = Round::new(suite.clone(), number, seed, plan);
    if let Err(error) = round.run(duration) {
        suite.fail(format!("{error:#}"));
    }
    let status = if suite.has_failed() { "FAILED" } else { "ok" };
    print_line(&format!(
        "round {number} {status}, seed {seed}: {}",
        format_counts(&counts_since(&before, &suite.counts.all()))
    ));
}

/// Checks that every node shuts down cleanly on SIGTERM.
fn shut_down_nodes(suite: &FaultSuite) {
    for node in &suite.nodes {
        if let Err(error) = node.shut_down() {
            suite.fail(format!("{error:#}"));
        }
    }
}

fn check_coverage(suite: &FaultSuite, capabilities: Capabilities) {
    let counts = suite.counts.all();
    for name in plan::expected_fault_names(capabilities).chain(REQUIRED_EVENTS.iter().copied()) {
        if counts.get(name).copied().unwrap_or(0) == 0 {
            suite.fail(format!(
                "coverage check failed: this event never occurred in any round: {name}"
            ));
        }
    }
}

fn report_result(arguments: &ChaosArguments, suite: &FaultSuite, work_dir: &WorkDir, seed: u64) -> Result<ExitCode> {
    print_line(&format!("all rounds: {}", format_counts(&suite.counts.all())));
    let failures = suite.failures();
    for failure in failures.iter().take(PRINTED_VIOLATIONS_MAX) {
        print_line(&format!("violation: {failure}"));
    }
    let is_interrupted = failures.iter().any(|failure| failure == "interrupted");
    let has_passed = failures.is_empty() != arguments.expects_violation() && !is_interrupted;
    if !failures.is_empty() && !has_passed {
        let kept = work_dir.save_artifacts(&format!("{seed}"), suite.nodes.len())?;
        std::fs::copy(work_dir.path().join("events.log"), kept.join("events.log"))?;
        print_line(&format!(
            "saved disks, node logs and the event log in {}",
            kept.display()
        ));
    }
    let status = if has_passed { "PASS" } else { "FAIL" };
    let what = if arguments.expects_violation() {
        " (self-test: passes only if a violation is found)"
    } else {
        ""
    };
    print_line(&format!(
        "{status}: {} nodes, {} rounds of {} s, first seed {seed}{what}",
        arguments.nodes, arguments.rounds, arguments.seconds
    ));
    Ok(if has_passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn print_header(arguments: &ChaosArguments, sandbox: Sandbox, capabilities: Capabilities, seed: u64) {
    print_line(&format!(
        "testing {} nodes, first seed {seed}, server binary {}",
        arguments.nodes,
        arguments.bin.display()
    ));
    match sandbox {
        Sandbox::Root => {}
        Sandbox::User => print_line("warning: running without root privileges; using in-memory disks"),
        Sandbox::Unavailable => {
            print_line("warning: Linux namespaces are unavailable; skipping network partitions and full-disk faults")
        }
    }
    if !capabilities.has_dedicated_disks && sandbox.has_network() {
        print_line("warning: could not mount a separate file system for each node; skipping full-disk faults");
    }
}

fn counts_since(
    before: &BTreeMap<&'static str, u64>,
    now: &BTreeMap<&'static str, u64>,
) -> BTreeMap<&'static str, u64> {
    let more = |(name, count): (&&'static str, &u64)| (*name, count - before.get(name).copied().unwrap_or(0));
    // Counters named "longest ..." are maximums over the whole run, so they do not belong in the summary of one round.
    let is_per_round = |(name, count): &(&str, u64)| *count > 0 && !name.starts_with("longest");
    now.iter().map(more).filter(is_per_round).collect()
}

fn format_counts(counts: &BTreeMap<&'static str, u64>) -> String {
    let parts: Vec<String> = counts.iter().map(|(name, count)| format!("{count} {name}")).collect();
    parts.join(", ")
}

fn seed_from_clock() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    since.map_or(1, |since| since.as_secs())
}

fn print_line(line: &str) {
    println!("{line}");
}
