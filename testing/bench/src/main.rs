//! Benchmarks Quorlite against baselines measured on the same machine.
//!
//! Absolute numbers depend mostly on the hardware, so each scenario is compared with a baseline: the raw disk, raw
//! SQLite, or a minimal ("bare") server that does only the unavoidable work. For example, durable writes are compared
//! with a server that only appends, fsyncs and inserts.
//!
//! * Without a subcommand, the program produces the tables in docs/concepts/performance.md.
//! * `serve` runs a baseline server. The runner starts each one as a separate process, like `quorlited`.
//! * `transactions` benchmarks interactive transactions against a running node.

mod baselines;
mod options;
mod runner;
mod servers;
mod transactions;
mod values;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, Subcommand};

use crate::options::{RunnerOptions, parse_seconds};

/// Benchmark Quorlite against baselines. Writes the results to stdout as Markdown, and progress messages to stderr.
#[derive(Parser)]
#[command(
    name = "quorlite-bench",
    args_conflicts_with_subcommands = true,
    args_override_self = true
)]
struct CommandLine {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    runner: RunnerOptions,
}

#[derive(Subcommand)]
enum Command {
    /// Run a baseline server.
    #[command(subcommand)]
    Serve(Server),
    /// Benchmark interactive transactions against a running node.
    Transactions {
        address: String,
        mode: String,
        clients: u64,
        #[arg(value_parser = parse_seconds)]
        seconds: Duration,
    },
}

#[derive(Subcommand)]
enum Server {
    Noop,
    Read {
        dir: PathBuf,
    },
    Write {
        dir: PathBuf,
    },
    Apart {
        dir: PathBuf,
    },
    Follower {
        dir: PathBuf,
    },
    Replicated {
        dir: PathBuf,
        first_follower: String,
        second_follower: String,
    },
}

fn main() -> anyhow::Result<()> {
    let command_line = CommandLine::parse();
    match command_line.command {
        None => runner::run(&command_line.runner),
        Some(Command::Transactions {
            address,
            mode,
            clients,
            seconds,
        }) => transactions::run(&address, &mode, clients, seconds),
        Some(Command::Serve(server)) => match server {
            Server::Noop => servers::noop::run(),
            Server::Read { dir } => servers::read::run(&dir),
            Server::Write { dir } => servers::write::run(&dir),
            Server::Apart { dir } => servers::disk_thread::run(&dir),
            Server::Follower { dir } => servers::replicated::run_follower(&dir),
            Server::Replicated {
                dir,
                first_follower,
                second_follower,
            } => servers::replicated::run(&dir, [&first_follower, &second_follower]),
        },
    }
}
