//! The load generator for all of our own measurements: the benchmark, the system tests, and the training run of
//! `scripts/release`. They start it through `tests/harness/loadgen.py`. For example, `loadgen load 127.0.0.1:4001 write:64`
//! inserts rows over 64 connections. Operators use `quorlite bench` instead.
//!
//! Absolute numbers depend mostly on the hardware, so `tests/performance/benchmark.py` compares Quorlite with other
//! systems on the same machine. For that purpose, this program also provides a proxy that adds network delay, and the
//! baselines: the disk and plain SQLite.

mod baselines;
mod delay;
mod load;

use std::io::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use patched_sqlite as _;

/// Generate load for tests and benchmarks. To run the whole benchmark, use tests/performance/benchmark.py.
#[derive(Parser)]
#[command(name = "loadgen")]
enum Command {
    /// Generate load, and print the throughput and latency of each group of clients as JSON.
    Load(load::LoadOptions),
    /// Measure the disk and plain SQLite with new files in DIR, and print the operations per second as JSON.
    Baselines {
        dir: PathBuf,
        #[arg(value_parser = load::parse_seconds)]
        seconds: Duration,
    },
    /// Run a TCP proxy to TARGET that delays the data in each direction by SECONDS, and print its address.
    Delay {
        target: SocketAddr,
        #[arg(value_parser = load::parse_seconds)]
        seconds: Duration,
    },
}

fn main() -> anyhow::Result<()> {
    let report = match Command::parse() {
        Command::Load(options) => load::run(&options)?,
        Command::Baselines { dir, seconds } => baselines::measure_all(&dir, seconds)?,
        Command::Delay { target, seconds } => return delay::run(target, seconds),
    };
    Ok(writeln!(std::io::stdout(), "{report}")?)
}
