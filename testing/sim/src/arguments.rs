//! Parses the command line.

use std::ops::Range;
use std::path::PathBuf;
use std::str::FromStr;

use anyhow::{Context as _, Result, bail};

use mutation::Mutation;

/// The usage text. It is printed if the command line has neither `--seed` nor `--seeds`, or has both.
pub const USAGE: &str = "usage: quorlite-sim --seed N [--trace] [--log error|warn|info|debug|trace] [--mutate NAME]
                    [--oracle] [--scratch DIR]
       quorlite-sim --seeds A..B [--oracle] [--jobs N] [--mutate NAME] [--first] [--twice]";

/// The command-line arguments.
#[derive(Debug, Default)]
pub struct SimArguments {
    /// A single seed to run.
    pub seed: Option<u64>,
    /// A range of seeds to run.
    pub seeds: Option<Range<u64>>,
    /// Number of seeds to run in parallel.
    pub jobs: Option<usize>,
    /// Whether to print trace events as they happen (`--trace`).
    pub prints_trace: bool,
    /// The level at which to print the nodes' logs, or `None` to print no logs (`--log`).
    pub log: Option<tracing::Level>,
    /// Whether to run each seed twice and compare the traces (`--twice`).
    pub runs_twice: bool,
    /// Whether to run the oracle workload, which compares the results of random SQL with plain SQLite (`--oracle`).
    pub is_oracle: bool,
    /// Whether to stop at the first failing seed (`--first`).
    pub stops_on_failure: bool,
    /// The safeguard to disable, in order to confirm that the checkers detect the resulting bug (`--mutate`).
    pub mutation: Option<Mutation>,
    /// An existing, empty directory for the run's files. The caller is responsible for removing it.
    pub scratch: Option<PathBuf>,
}

impl SimArguments {
    /// Parses the arguments that follow the program name. Fails on an unknown argument or an invalid value.
    pub fn parse(mut args: impl Iterator<Item = String>) -> Result<SimArguments> {
        let mut arguments = SimArguments::default();
        while let Some(arg) = args.next() {
            let mut value = || args.next().with_context(|| format!("{arg} requires a value"));
            match arg.as_str() {
                "--seed" => arguments.seed = Some(parse_value(&value()?)?),
                "--seeds" => {
                    let value = value()?;
                    let (from, to) = value.split_once("..").context("--seeds must have the form A..B")?;
                    arguments.seeds = Some(parse_value(from)?..parse_value(to)?);
                }
                "--jobs" => arguments.jobs = Some(parse_value(&value()?)?),
                "--twice" => arguments.runs_twice = true,
                "--oracle" => arguments.is_oracle = true,
                "--first" => arguments.stops_on_failure = true,
                "--trace" => arguments.prints_trace = true,
                "--log" => arguments.log = Some(parse_value(&value()?)?),
                "--mutate" => {
                    let name = value()?;
                    let known: Vec<&str> = mutation::MUTATION_NAMES.iter().map(|(name, _)| *name).collect();
                    let mutation = Mutation::from_name(&name);
                    arguments.mutation =
                        Some(mutation.with_context(|| format!("unknown mutation {name}; expected one of {known:?}"))?);
                }
                "--scratch" => arguments.scratch = Some(PathBuf::from(value()?)),
                _ => bail!("unknown argument {arg}"),
            }
        }
        Ok(arguments)
    }
}

fn parse_value<T: FromStr>(text: &str) -> Result<T>
where
    T::Err: std::error::Error + Send + Sync + 'static,
{
    text.parse().with_context(|| format!("invalid value {text:?}"))
}
