//! Parses the command line.

use std::path::PathBuf;

use clap::builder::RangedU64ValueParser;
use clap::{Parser, ValueEnum, value_parser};

/// A guarantee that clients deliberately give up, to confirm that the checkers detect the violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum WeakenedGuarantee {
    /// Send linearizable reads at consistency level `none`, which allows stale results.
    Reads,
    /// Send each statement of a transaction as a separate request, which breaks atomicity.
    Batches,
    /// Retry writes without an idempotency key, which can apply them twice.
    Keys,
}

/// Run real server processes under injected faults, and check the history that their clients record.
#[derive(Debug, Clone, Parser)]
#[command(
    name = "quorlite-chaos",
    args_override_self = true,
    after_help = "With --ignore-fsync or --weaken, the suite passes only if its checkers find a violation.
Run the suite from the repository root, because it compiles the library in tests/harness/powerloss."
)]
pub struct ChaosArguments {
    /// Number of nodes, from 3 to 7.
    #[arg(long, default_value = "3", value_parser = RangedU64ValueParser::<usize>::from(3..=7))]
    pub nodes: usize,
    /// Number of rounds; each round injects faults, heals them and checks the history.
    #[arg(long, default_value = "100", value_parser = value_parser!(u64).range(1..))]
    pub rounds: u64,
    /// Seconds of fault injection per round.
    #[arg(long, default_value = "10", value_parser = value_parser!(u64).range(1..))]
    pub seconds: u64,
    /// Seed of the first round; each later round adds 1 (default: the current Unix time).
    #[arg(long)]
    pub seed: Option<u64>,
    /// Path to the server binary.
    #[arg(long, value_name = "PATH", default_value = "target/release/quorlited")]
    pub bin: PathBuf,
    /// Enable authentication, and mutual TLS on the HTTP and Raft ports.
    #[arg(long = "secure")]
    pub is_secure: bool,
    /// Round-trip time that is added between all nodes, in milliseconds.
    #[arg(long, value_name = "MS", default_value = "0")]
    pub round_trip: u32,
    /// Self-test: make fsync report success without syncing, for node files that match GLOB (e.g. `*.seg`).
    #[arg(long, value_name = "GLOB")]
    pub ignore_fsync: Option<String>,
    /// Self-test: make the clients break GUARANTEE, to confirm that the checkers detect it.
    #[arg(long = "weaken", value_name = "GUARANTEE")]
    pub weakness: Option<WeakenedGuarantee>,
}

impl ChaosArguments {
    /// Returns whether this run is a self-test of the checkers (`--ignore-fsync` or `--weaken`), which passes only if
    /// they find a violation.
    pub fn expects_violation(&self) -> bool {
        self.ignore_fsync.is_some() || self.weakness.is_some()
    }
}

#[cfg(test)]
mod tests;
