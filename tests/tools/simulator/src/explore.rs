//! Runs a range of seeds in parallel, one child process per seed, and prints a summary.
//!
//! This module also checks that the seeds cover every expected fault and operation. For example, if 40 seeds pass
//! without a single power loss, the simulator itself is broken and the run fails.

use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use mutation::Mutation;
use rustix::process::{Resource, Signal, getrlimit, setrlimit};

use crate::arguments::Switch;
use crate::oracle::grammar::STATEMENT_KINDS;
use crate::plan::SimWorkload;
use crate::run;

/// A seed that uses more CPU time than this is considered stuck. Unlike a deadline, this limit does not depend on the
/// machine's load.
const SEED_CPU_TIME_MAX: Duration = Duration::from_secs(300);

/// The deadline for a deadlocked seed, which uses no CPU time. Time during which the parent process is suspended does
/// not count.
const SEED_TIMEOUT: Duration = Duration::from_secs(1800);

/// If at least this many seeds pass, every expected fault and operation must have occurred in at least one of them.
const COVERAGE_SEEDS_MIN: usize = 40;

/// Events that must occur at least once in a range of [`COVERAGE_SEEDS_MIN`] or more seeds of the mixed workload.
const EXPECTED_EVENTS: &[&str] = &[
    "acknowledged",
    "backup",
    "bit rot",
    "blackout",
    "change of release",
    "clock drift",
    "clock jump",
    "last-copy stops",
    "corrupt pages found",
    "demotions",
    "promotions",
    "disrupted election",
    "disk error",
    "edge case requests",
    "isolation",
    "idempotency keys replayed",
    "evicted keys retried",
    "kill",
    "linearizable reads",
    "linearizable reads on learners",
    "load",
    "load of text",
    "misdirected page",
    "misdirected write",
    "one-way cut",
    "orderly restart",
    "page rot",
    "point-in-time restores by time",
    "point-in-time restores by index",
    "pause",
    "power loss",
    "quarantines",
    "queued writes done",
    "resyncs",
    "reads over HTTP",
    "register operations",
    "replacement",
    "requests forwarded",
    "replacement of all followers",
    "reset",
    "max snapshot restores per process",
    "session reads",
    "slow disk",
    "slow route",
    "snapshot",
    "max snapshots per process",
    "transfer",
    "verifications",
    "verifications in several ranges",
    "verifications continued after a restart",
    "writes canceled",
    "writes timed out",
    "wrong clock",
];

/// Rare events that must occur at least once in a range of twice [`COVERAGE_SEEDS_MIN`] or more seeds.
const EXPECTED_RARE_EVENTS: &[&str] = &[
    "bit flipped in an open file",
    "boot",
    "clones stopped",
    "disk loss",
    "downgrades",
    "lost WAL",
    "misplaced page in an open file",
    "outdated leader",
    "rejected downgrades",
    "stale page in an open file",
    "unreachable leader",
];

/// Events that must also occur in the mixed workload, unless differences are disabled.
const EXPECTED_DIFFERENCE_EVENTS: &[&str] = &[
    "differences per connection",
    "differences per node",
    "differences per restart",
    "entries blocked by their result",
    "full disks during a difference",
    "holders not removed",
    "overrides",
    "results given up by an operator",
    "resyncs granted during a difference",
    "second tries",
];

/// Events that the oracle workload must produce, in addition to every statement kind.
const EXPECTED_ORACLE_EVENTS: &[&str] = &[
    "acknowledged",
    "multi-entry batches",
    "blackout",
    "columns altered",
    "contents compared",
    "failed statements",
    "kill",
    "outcomes unknown",
    "power loss",
    "replacement",
    "replies compared",
    "requests with a key",
    "restarts",
    "max snapshot restores per process",
    "max snapshots per process",
    "transfer",
];

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Options for running seeds.
#[derive(Debug, Clone, Copy)]
pub struct ExploreOptions {
    /// Number of seeds to run in parallel.
    pub jobs: usize,
    /// The client workload.
    pub workload: SimWorkload,
    /// The safeguard to disable, if any.
    pub mutation: Option<Mutation>,
    /// Whether to inject differences, or `None` to let each seed decide.
    pub differences: Option<Switch>,
    /// Whether to stop at the first failing seed.
    pub stops_on_failure: bool,
    /// Whether to run each seed twice and compare the traces.
    pub runs_twice: bool,
}

/// The child process for one seed.
struct SeedJob {
    seed: u64,
    child: Child,
    /// The seed's running time. It is the sum of the parent's poll intervals instead of the wall-clock time, so that
    /// time during which the parent is suspended does not count.
    elapsed: Duration,
    output: tempfile::NamedTempFile,
    /// The summary line from the first run of this seed, if this is the second run.
    first_summary: Option<String>,
    /// The child's scratch directory. The parent process owns the directory, so that it is removed even if the child is
    /// killed.
    _scratch: tempfile::TempDir,
}

/// The results of all seeds.
#[derive(Default)]
struct SeedResults {
    ok: u64,
    failed: Vec<u64>,
    counts: BTreeMap<String, u64>,
}

/// Runs all `seeds`, and returns a failure exit code if any seed fails or the coverage check finds that an expected
/// event never occurred. The coverage check is skipped for small ranges, with `--mutate` and with `--first`.
pub fn run_seeds(seeds: Range<u64>, options: ExploreOptions) -> Result<ExitCode> {
    let started = Instant::now();
    let mut waiting = seeds.clone();
    let mut running: Vec<SeedJob> = Vec::new();
    let mut tally = SeedResults::default();
    loop {
        let should_stop = options.stops_on_failure && !tally.failed.is_empty();
        while running.len() < options.jobs.max(1) && !should_stop {
            let Some(seed) = waiting.next() else { break };
            running.push(spawn_job(seed, options, None)?);
        }
        if running.is_empty() {
            break;
        }
        std::thread::sleep(POLL_INTERVAL);
        for mut job in std::mem::take(&mut running) {
            match job.child.try_wait().context("could not wait for the seed's process")? {
                Some(status) if status.signal() == Some(Signal::XCPU.as_raw()) => {
                    tally.record_timeout(&job, &format!("{SEED_CPU_TIME_MAX:?} of CPU time"));
                }
                Some(status) => {
                    let output = job.read_output()?;
                    if options.runs_twice && status.success() && job.first_summary.is_none() {
                        let summary = summary_line(&output).to_owned();
                        running.push(spawn_job(job.seed, options, Some(summary))?);
                    } else {
                        tally.record_result(&job, status.success(), &output);
                    }
                }
                None if job.elapsed > SEED_TIMEOUT => {
                    job.child
                        .kill()
                        .context("could not kill the process of a seed that timed out")?;
                    job.child
                        .wait()
                        .context("could not wait for the killed process of a seed that timed out")?;
                    tally.record_timeout(&job, &format!("{SEED_TIMEOUT:?}"));
                }
                None => {
                    job.elapsed += POLL_INTERVAL;
                    running.push(job);
                }
            }
        }
    }
    tally.print_summary(&seeds, started.elapsed());
    let missing = if options.mutation.is_none() && !options.stops_on_failure {
        tally.report_missing_events(options)
    } else {
        Vec::new()
    };
    Ok(if tally.failed.is_empty() && missing.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Makes the kernel send SIGXCPU to this process, which runs one seed, when it exceeds `SEED_CPU_TIME_MAX`.
pub fn limit_cpu_time() -> Result<()> {
    let mut limit = getrlimit(Resource::Cpu);
    limit.current = Some(SEED_CPU_TIME_MAX.as_secs());
    setrlimit(Resource::Cpu, limit).context("could not limit the CPU time of the seed")
}

/// Returns the last line of a seed's output.
fn summary_line(output: &str) -> &str {
    output.lines().last().unwrap_or_default()
}

fn spawn_job(seed: u64, options: ExploreOptions, first_summary: Option<String>) -> Result<SeedJob> {
    let program = std::env::current_exe().context("could not locate the simulator executable")?;
    let output = tempfile::NamedTempFile::new().context("could not create the seed's output file")?;
    let scratch = run::create_scratch_dir().context("could not create the seed's scratch directory")?;
    let mut command = Command::new(program);
    command.arg("--scratch").arg(scratch.path());
    command.arg("--seed").arg(seed.to_string());
    if options.workload == SimWorkload::Oracle {
        command.arg("--oracle");
    }
    if let Some(mutation) = options.mutation {
        command.arg("--mutate").arg(mutation.name());
    }
    match options.differences {
        Some(Switch::On) => command.args(["--differences", "on"]),
        Some(Switch::Off) => command.args(["--differences", "off"]),
        None => &mut command,
    };
    let stdout = output.reopen().context("could not open the seed's output file")?;
    let stderr = output.reopen().context("could not open the seed's output file")?;
    let child = command
        .stdin(Stdio::null())
        .stdout(stdout)
        .stderr(stderr)
        .spawn()
        .context("could not start the seed's process")?;
    Ok(SeedJob {
        seed,
        child,
        elapsed: Duration::ZERO,
        output,
        first_summary,
        _scratch: scratch,
    })
}

impl SeedJob {
    fn read_output(&self) -> Result<String> {
        let output = std::fs::read(self.output.path()).context("could not read the seed's output")?;
        Ok(String::from_utf8_lossy(&output).into_owned())
    }
}

impl SeedResults {
    fn record_result(&mut self, job: &SeedJob, is_ok: bool, output: &str) {
        let is_same = job
            .first_summary
            .as_deref()
            .is_none_or(|first_summary| first_summary == summary_line(output));
        if !is_same {
            self.failed.push(job.seed);
            println!(
                "{}\n{}",
                job.first_summary.as_deref().unwrap_or_default(),
                summary_line(output)
            );
            println!(
                "seed {} FAILED: the two runs differ, so the simulation is not deterministic",
                job.seed
            );
        } else if is_ok {
            self.ok += 1;
            self.add_counts(output);
        } else {
            self.failed.push(job.seed);
            println!("{output}");
            println!("seed {} failed; reproduce with --seed {}", job.seed, job.seed);
        }
    }

    /// Prints and returns the expected events that never occurred.
    fn report_missing_events(&self, options: ExploreOptions) -> Vec<&'static str> {
        if usize::try_from(self.ok).is_ok_and(|ok| ok < COVERAGE_SEEDS_MIN) {
            return Vec::new();
        }
        let is_missing = |name: &&&str| self.counts.get(**name).is_none_or(|count| *count == 0);
        let mut expected = match options.workload {
            SimWorkload::Mixed if self.ok >= 2 * COVERAGE_SEEDS_MIN as u64 => {
                [EXPECTED_EVENTS, EXPECTED_RARE_EVENTS].concat()
            }
            SimWorkload::Mixed => EXPECTED_EVENTS.to_vec(),
            SimWorkload::Oracle => [EXPECTED_ORACLE_EVENTS, STATEMENT_KINDS].concat(),
        };
        if options.workload == SimWorkload::Mixed && options.differences != Some(Switch::Off) && cfg!(debug_assertions)
        {
            expected.extend(EXPECTED_DIFFERENCE_EVENTS);
        }
        let missing: Vec<&str> = expected.iter().filter(is_missing).copied().collect();
        for name in &missing {
            println!(
                "FAILED: the expected event \"{name}\" never occurred in {} seeds",
                self.ok
            );
        }
        missing
    }

    fn record_timeout(&mut self, job: &SeedJob, limit: &str) {
        self.failed.push(job.seed);
        println!("seed {} FAILED: the simulation did not finish within {limit}", job.seed);
    }

    /// Adds the event counts from a summary line such as `seed 1 ok trace …: 2 kill, 3 reset`.
    fn add_counts(&mut self, output: &str) {
        let Some((_, counts)) = summary_line(output).split_once(": ") else {
            return;
        };
        for (count, name) in counts.split(", ").filter_map(|item| item.split_once(' ')) {
            *self.counts.entry(name.to_owned()).or_default() += count.parse::<u64>().unwrap_or(0);
        }
    }

    fn print_summary(&self, seeds: &Range<u64>, elapsed: Duration) {
        for (name, count) in &self.counts {
            println!("{count:>10} {name}");
        }
        let ok = self.ok;
        let failed = self.failed.len();
        println!(
            "seeds {seeds:?}: {ok} ok, {failed} failed in {:.0} s",
            elapsed.as_secs_f64()
        );
        if failed > 0 {
            println!("failed seeds: {:?}", self.failed);
        }
    }
}
