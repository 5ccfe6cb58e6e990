//! Parses the command line.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};

/// Usage text.
pub const USAGE: &str = "usage: quorlite-chaos [--nodes N] [--rounds N] [--seconds N] [--seed N] [--bin PATH]
                      [--secure] [--ignore-fsync GLOB | --weaken reads|batches|keys]
  --nodes         number of nodes, from 3 to 7 (default: 3)
  --rounds        number of rounds (default: 100)
  --seconds       seconds of fault injection per round (default: 10)
  --bin           path to the server binary (default: target/release/quorlited)
  --seed          seed of the first round; each later round adds 1 (default: the current Unix time)
  --secure        enable authentication, and mutual TLS on the HTTP and Raft ports
  --ignore-fsync  skip fsyncs of the node files that match GLOB, but report success
  --weaken        make clients give up linearizable reads (reads), atomic requests (batches)
                  or idempotency keys (keys)
With --ignore-fsync or --weaken, the suite passes only if its checkers find a violation.
Run the suite from the repository root, because it compiles the library in tests/lib/powerloss.";

/// A guarantee that clients deliberately give up, to confirm that the checkers detect the violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WeakenedGuarantee {
    /// Linearizable reads are sent at level `none`.
    Reads,
    /// Transactions are sent one statement at a time.
    Batches,
    /// Writes are retried without an idempotency key.
    Keys,
}

/// Command-line options.
#[derive(Debug, Clone)]
pub struct ChaosArguments {
    /// Number of nodes in the cluster.
    pub nodes: usize,
    /// Number of rounds.
    pub rounds: u64,
    /// Duration of fault injection in each round, in seconds.
    pub seconds: u64,
    /// The first round's seed.
    pub seed: Option<u64>,
    /// Path of the server binary.
    pub bin: PathBuf,
    /// Whether to enable authentication, and mutual TLS on the HTTP and Raft ports.
    pub is_secure: bool,
    /// Glob pattern for files whose fsyncs are skipped but reported as successful.
    pub ignore_fsync: Option<String>,
    /// The guarantee that clients deliberately give up.
    pub weakness: Option<WeakenedGuarantee>,
}

impl ChaosArguments {
    /// Parses the arguments after the program name.
    pub fn parse(args: impl Iterator<Item = String>) -> Result<ChaosArguments> {
        let mut arguments = ChaosArguments {
            nodes: 3,
            rounds: 100,
            seconds: 10,
            seed: None,
            bin: PathBuf::from("target/release/quorlited"),
            is_secure: false,
            ignore_fsync: None,
            weakness: None,
        };
        let mut args = args;
        while let Some(arg) = args.next() {
            let mut value = || {
                args.next()
                    .with_context(|| format!("option {arg} requires a value\n{USAGE}"))
            };
            let number = |text: String| {
                text.parse()
                    .with_context(|| format!("invalid value for {arg}: expected a number, got {text}"))
            };
            match arg.as_str() {
                "--nodes" => arguments.nodes = usize::try_from(number(value()?)?)?,
                "--rounds" => arguments.rounds = number(value()?)?,
                "--seconds" => arguments.seconds = number(value()?)?,
                "--seed" => arguments.seed = Some(number(value()?)?),
                "--bin" => arguments.bin = value()?.into(),
                "--secure" => arguments.is_secure = true,
                "--ignore-fsync" => arguments.ignore_fsync = Some(value()?),
                "--weaken" => arguments.weakness = Some(parse_weakened_guarantee(&value()?)?),
                _ => bail!("unknown option {arg}\n{USAGE}"),
            }
        }
        if !(3..=7).contains(&arguments.nodes) || arguments.rounds == 0 || arguments.seconds == 0 {
            bail!("--nodes must be between 3 and 7, and --rounds and --seconds must be at least 1\n{USAGE}");
        }
        Ok(arguments)
    }

    /// Returns whether this run is a self-test of the checkers (`--ignore-fsync` or `--weaken`), which passes only if
    /// they find a violation.
    pub fn expects_violation(&self) -> bool {
        self.ignore_fsync.is_some() || self.weakness.is_some()
    }
}

fn parse_weakened_guarantee(text: &str) -> Result<WeakenedGuarantee> {
    Ok(match text {
        "reads" => WeakenedGuarantee::Reads,
        "batches" => WeakenedGuarantee::Batches,
        "keys" => WeakenedGuarantee::Keys,
        _ => bail!("invalid value for --weaken: expected reads, batches or keys, got {text}\n{USAGE}"),
    })
}

#[cfg(test)]
mod tests;
