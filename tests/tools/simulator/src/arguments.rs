//! Parses the command line.

use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use mutation::Mutation;

/// Simulate a Quorlite cluster on one thread in virtual time, with random faults that are reproducible from a seed.
#[derive(Debug, clap::Parser)]
#[command(name = "quorlite-sim", args_override_self = true)]
pub struct SimArguments {
    /// Run a single seed.
    #[arg(long, value_name = "N", required_unless_present = "seeds", conflicts_with = "seeds")]
    pub seed: Option<u64>,
    /// Run the seeds from A up to but not including B.
    #[arg(long, value_name = "A..B", value_parser = parse_range)]
    pub seeds: Option<Range<u64>>,
    /// Number of seeds to run in parallel.
    #[arg(long, value_name = "N", default_value = "1")]
    pub jobs: usize,
    /// Print trace events as they happen.
    #[arg(long = "trace")]
    pub prints_trace: bool,
    /// Print the nodes' logs at this level: error, warn, info, debug or trace.
    #[arg(long, value_name = "LEVEL")]
    pub log: Option<tracing::Level>,
    /// Run each seed twice and compare the traces, to check that the simulation is deterministic.
    #[arg(long = "twice")]
    pub runs_twice: bool,
    /// Run the oracle workload, which compares the results of random SQL with plain SQLite.
    #[arg(long = "oracle")]
    pub is_oracle: bool,
    /// Stop at the first failing seed.
    #[arg(long = "first")]
    pub stops_on_failure: bool,
    /// Disable a safeguard, to confirm that the checkers detect the resulting bug.
    #[arg(long = "mutate", value_name = "NAME", value_parser = parse_mutation)]
    pub mutation: Option<Mutation>,
    /// Use the plan of the mutation, but keep its safeguard. A seed that detects the mutation must then pass.
    #[arg(long = "control", requires = "mutation", conflicts_with = "seeds")]
    pub is_control: bool,
    /// Inject writes whose results differ between nodes. By default, a third of the seeds do.
    #[arg(long, value_name = "on|off", conflicts_with_all = ["mutation", "is_oracle"])]
    pub differences: Option<Switch>,
    /// Store the run's files in this existing, empty directory, and keep them afterward.
    #[arg(long, value_name = "DIR")]
    pub scratch: Option<PathBuf>,
}

/// The value of an option that enables or disables a feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Switch {
    /// Enabled in every seed.
    On,
    /// Disabled in every seed.
    Off,
}

fn parse_range(text: &str) -> Result<Range<u64>> {
    let (from, to) = text.split_once("..").context("expected A..B")?;
    Ok(from.parse()?..to.parse()?)
}

fn parse_mutation(name: &str) -> Result<Mutation> {
    let known: Vec<&str> = mutation::MUTATION_NAMES.iter().map(|(name, _)| *name).collect();
    Mutation::from_name(name).with_context(|| format!("expected one of {known:?}"))
}
