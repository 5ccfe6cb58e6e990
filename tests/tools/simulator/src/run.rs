//! Runs one seed in this process, with seeded entropy, a single thread, virtual time and a temporary directory.

use std::backtrace::Backtrace;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use mutation::Mutation;
use parking_lot::Mutex;
use tempfile::TempDir;

use crate::entropy;
use crate::plan::SimPlan;
use crate::world::{RunResult, World};

/// The preferred parent directory for a run's files. Durability is simulated, so a RAM disk is sufficient and faster.
const RAM_DISK_DIR: &str = "/dev/shm";

/// Maximum number of trace lines that a failing run prints.
const PRINTED_LINES_MAX: usize = 400;

/// Maximum number of invariant violations that a failing run prints.
const PRINTED_FAILURES_MAX: usize = 20;

/// Messages of all panics, in any task.
static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Options for the output of a run.
#[derive(Debug, Clone, Copy, Default)]
pub struct OutputOptions {
    /// Whether to print trace events as they happen.
    pub prints_trace: bool,
    /// The level at which to print the nodes' logs, or `None` to print no logs.
    pub log: Option<tracing::Level>,
}

/// Runs `plan` with an optional `mutation`, and prints the result. The run's files are stored in `scratch` if it is
/// given, and otherwise in a new temporary directory.
///
/// # Errors
///
/// Fails if the run cannot be set up, or if the simulation thread panics.
pub fn run(
    plan: SimPlan,
    mutation: Option<Mutation>,
    output: OutputOptions,
    scratch: Option<PathBuf>,
) -> Result<ExitCode> {
    if let Some(level) = output.log {
        tracing_subscriber::fmt()
            .with_max_level(level)
            .without_time()
            .with_writer(std::io::stderr)
            .init();
    }
    std::panic::set_hook(Box::new(|panic| {
        PANICS
            .lock()
            // The backtrace is captured only if RUST_BACKTRACE is set.
            .push(format!("{panic}\n{}", Backtrace::capture()));
    }));
    if let Some(mutation) = mutation {
        mutation::activate(mutation);
    }
    let seed = plan.seed;
    entropy::seed(seed);
    sqlite::seed_randomness(i32::try_from(seed % 0x7fff_ffff).unwrap_or(0).max(1));
    // Run the simulation on a new thread, so that the keys of `HashMap`'s hasher, which are cached per thread, come
    // from the seeded entropy.
    let simulation = std::thread::Builder::new()
        .name("simulation".to_owned())
        .spawn(move || simulate(plan, output, scratch));
    let joined = simulation.context("could not start the simulation thread")?.join();
    let mut result = joined.map_err(|_| anyhow::anyhow!("the simulator panicked: {:?}", recorded_panics()))??;
    result
        .failures
        .extend(recorded_panics().into_iter().map(|panic| format!("panic: {panic}")));
    print_result(seed, &result);
    Ok(if result.failures.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn recorded_panics() -> Vec<String> {
    PANICS.lock().clone()
}

fn simulate(plan: SimPlan, output: OutputOptions, scratch: Option<PathBuf>) -> Result<RunResult> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()?;
    // If this function creates the scratch directory, the directory is removed on return. A directory that the caller
    // provided is kept.
    let mut temp_dir = None;
    let path = match &scratch {
        Some(scratch) => scratch.as_path(),
        None => temp_dir.insert(self::create_scratch_dir()?).path(),
    };
    let path = path.canonicalize()?;
    let result = runtime.block_on(async {
        let world = World::new(plan, &path, output.prints_trace);
        world.run().await
    });
    // Do not wait for the remaining tasks. Tasks of crashed processes may still be running, with files open in the
    // directory.
    runtime.shutdown_background();
    Ok(result)
}

/// Creates a temporary directory for a run, which is removed on drop.
pub fn create_scratch_dir() -> io::Result<TempDir> {
    let parent = if Path::new(RAM_DISK_DIR).is_dir() {
        Path::new(RAM_DISK_DIR).to_owned()
    } else {
        std::env::temp_dir()
    };
    tempfile::Builder::new().prefix("quorlite-sim-").tempdir_in(parent)
}

fn print_result(seed: u64, result: &RunResult) {
    let counts: Vec<String> = result
        .counts
        .iter()
        .map(|(name, count)| format!("{count} {name}"))
        .collect();
    if !result.failures.is_empty() {
        let skipped = result.lines.len().saturating_sub(PRINTED_LINES_MAX);
        println!("trace of seed {seed} (first {skipped} lines omitted):");
        for line in &result.lines[skipped..] {
            println!("  {line}");
        }
        for failure in result.failures.iter().take(PRINTED_FAILURES_MAX) {
            println!("seed {seed} FAILED: {failure}");
        }
    }
    let status = if result.failures.is_empty() { "ok" } else { "failed" };
    println!("seed {seed} {status} trace {:016x}: {}", result.hash, counts.join(", "));
}
