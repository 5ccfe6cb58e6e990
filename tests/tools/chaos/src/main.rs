//! The fault suite: runs real server processes under injected faults, and checks the history that their clients record.
//!
//! ```text
//!  outer process ── unshare(1) ──┐ the inner process exits when its stdin closes
//!  inner process: suite ─┬─ topology: a network namespace per node, links, routes and partitions
//!                        ├─ proxy: latency, loss, resets and corruption between two nodes
//!                        ├─ node: process, disk (own file system, powerloss library) and log
//!                        ├─ nemesis: decides which fault to inject, and when
//!                        └─ clients ─► history ─► checkers ─► result of the round
//! ```
//!
//! All network namespaces, mounts and processes are inside the suite's own namespaces, so the kernel removes them when
//! the suite exits.

mod api;
mod arguments;
mod client;
mod consumer;
mod copies;
mod disk;
mod http;
mod nemesis;
mod node;
mod phases;
mod plan;
mod proxy;
mod report;
mod round;
mod sandbox;
mod secure;
mod shell;
mod suite;
mod topology;
mod verify;
mod work_dir;

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser as _;

use arguments::ChaosArguments;
use sandbox::Sandbox;

fn main() -> ExitCode {
    match start() {
        Ok(code) => code,
        Err(error) => report_error(&error),
    }
}

fn start() -> Result<ExitCode> {
    let arguments = ChaosArguments::parse();
    match Sandbox::current() {
        None => sandbox::run_in_sandbox(),
        Some(sandbox) => report::run(&arguments, sandbox),
    }
}

fn report_error(error: &anyhow::Error) -> ExitCode {
    eprintln!("quorlite-chaos: {error:#}");
    ExitCode::from(2)
}
