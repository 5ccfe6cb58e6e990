//! Deterministic simulation testing: runs a whole cluster of production code on one thread, in virtual time.
//!
//! A single seed determines the workload, the faults and all timing, so any failure can be reproduced exactly. For
//! example, if `--seeds 1..500` reports that seed 7 lost a write, `--seed 7 --trace` replays the same run and prints
//! every event.
//!
//! ```text
//!  seed ─► plan ─► world ─┬─ machines: node + disk + files + clock, crashed and restarted
//!                         ├─ network: streams that are delayed, stalled and reset
//!                         ├─ nemesis: injects faults
//!                         └─ clients ─► history ─► checker ─► invariant violations
//! ```
//!
//! Faults are injected through the store's environment (`store::environment`) and SQLite's VFS
//! (`sqlite::storage::disk`), so the simulator runs the same code as a real server.
//!
//! Two kinds of run differ from the default. A *mutation run* (`--mutate`) disables one safeguard in the production
//! code, to confirm that the checkers detect the resulting bug. An *oracle run* (`--oracle`) sends random SQL and
//! compares the results with plain SQLite.

mod archive;
mod arguments;
mod bit_rot;
mod bursts;
mod client;
mod clock;
mod clones;
mod conditions;
mod consumer;
mod corruption;
mod differences;
mod disk;
mod entropy;
mod explore;
mod files;
mod front;
mod machine;
mod maintenance;
mod nemesis;
mod network;
mod operations;
mod oracle;
mod page_corruption;
mod plan;
mod poison;
mod process;
mod recovery;
mod rejoin;
mod release;
mod removal;
mod resume;
mod retained_changes;
mod roles;
mod run;
mod sql;
mod takeover;
mod trace;
mod world;
mod write_budget;

use std::process::ExitCode;

use anyhow::Result;
use arguments::{SimArguments, Switch};
use checkers::{checker, counts, history, linearizability, lists, rng, workload};
use clap::Parser as _;
use explore::ExploreOptions;
use plan::{SimPlan, SimWorkload};
use run::OutputOptions;

fn main() -> ExitCode {
    match run_command() {
        Ok(code) => code,
        Err(error) => print_error(&error),
    }
}

fn run_command() -> Result<ExitCode> {
    let SimArguments {
        seed,
        seeds,
        jobs,
        prints_trace,
        log,
        mutation,
        is_control,
        scratch,
        stops_on_failure,
        runs_twice,
        is_oracle,
        differences,
    } = SimArguments::parse();
    if (is_oracle || mutation.is_some() || differences == Some(Switch::On)) && !cfg!(debug_assertions) {
        anyhow::bail!(
            "--oracle, --mutate and --differences on require a debug build; release builds omit the hooks that they use"
        );
    }
    let workload = if is_oracle {
        SimWorkload::Oracle
    } else {
        SimWorkload::Mixed
    };
    match (seed, seeds) {
        (Some(seed), None) => {
            explore::limit_cpu_time()?;
            let plan = SimPlan::new(seed, workload, mutation, differences);
            let active_mutation = if is_control { None } else { mutation };
            run::run(plan, active_mutation, OutputOptions { prints_trace, log }, scratch)
        }
        (None, Some(seeds)) => explore::run_seeds(
            seeds,
            ExploreOptions {
                jobs,
                workload,
                mutation,
                differences,
                stops_on_failure,
                runs_twice,
            },
        ),
        (Some(_), Some(_)) | (None, None) => unreachable!("clap requires either --seed or --seeds"),
    }
}

fn print_error(error: &anyhow::Error) -> ExitCode {
    eprintln!("quorlite-sim: {error:#}");
    ExitCode::from(2)
}
