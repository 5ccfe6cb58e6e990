//! The load generator for all of our own measurements: the benchmark, the system tests, and the training run of
//! `scripts/release`. They start it through `tests/lib/loadgen.py`. For example, `loadgen load 127.0.0.1:4001 write:64`
//! inserts rows over 64 connections. Operators use `quorlite bench` instead.
//!
//! Absolute numbers depend mostly on the hardware, so `tests/performance/benchmark` compares Quorlite with other
//! systems on the same machine. For that purpose, this program also provides a proxy that adds network delay, and the
//! baselines: the disk, plain SQLite, and minimal ("bare") servers that do only the unavoidable work.

mod baselines;
mod delay;
mod load;
mod servers;

use std::io::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, Subcommand};
use patched_sqlite as _;

/// Generate load for tests and benchmarks. To run the whole benchmark, use tests/performance/benchmark.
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
    /// Run a server on a free port, and print its address.
    #[command(subcommand)]
    Serve(Server),
}

#[derive(Subcommand)]
enum Server {
    /// A bare server for point reads.
    Read { dir: PathBuf },
    /// A bare server for durable writes.
    Write { dir: PathBuf },
    /// A follower of the replicated server.
    Follower { dir: PathBuf },
    /// A bare server for durable writes that also waits for one of two followers.
    Replicated {
        dir: PathBuf,
        first_follower: String,
        second_follower: String,
    },
    /// A TCP proxy to TARGET that delays the data in each direction by SECONDS.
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
        Command::Serve(server) => return serve(server),
    };
    Ok(writeln!(std::io::stdout(), "{report}")?)
}

fn serve(server: Server) -> anyhow::Result<()> {
    match server {
        Server::Read { dir } => servers::read::run(&dir),
        Server::Write { dir } => servers::write::run(&dir),
        Server::Follower { dir } => servers::replicated::run_follower(&dir),
        Server::Replicated {
            dir,
            first_follower,
            second_follower,
        } => servers::replicated::run(&dir, [&first_follower, &second_follower]),
        Server::Delay { target, seconds } => delay::run(target, seconds),
    }
}
