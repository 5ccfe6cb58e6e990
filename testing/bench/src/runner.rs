//! Runs all scenarios for several rounds and reports the medians.
//!
//! Each round first measures the raw disk and raw SQLite, and starts the baseline servers. It then runs the scenarios
//! against a single node, and finally against a three-node cluster.
//!
//! Disk performance drifts over minutes, so a scenario runs immediately after its baseline server is measured. The
//! reported ratio of Quorlite to the baseline is the median of the per-round ratios, not the ratio of the medians.
//!
//! A failure of the server under test never aborts the benchmark. The report shows the error for each affected
//! scenario, and the benchmark continues with any scenarios that can still run.

mod load;
mod probe;
mod processes;
mod report;
mod round;
mod samples;
mod scenarios;

use std::io::Write;

use anyhow::{Context, ensure};

use self::samples::Samples;
use crate::options::RunnerOptions;

/// Runs all rounds and prints the tables.
///
/// # Errors
///
/// Fails if an executable is missing or a baseline cannot be measured.
pub fn run(options: &RunnerOptions) -> anyhow::Result<()> {
    for program in [Some(&options.quorlite), options.quorlited.as_ref()]
        .into_iter()
        .flatten()
    {
        ensure!(
            program.is_file(),
            "could not find {}; build it, or set its path with --quorlite or --quorlited",
            program.display()
        );
    }
    let mut samples = Samples::default();
    for round in 1..=options.rounds {
        print_progress(&format!("round {round} of {}", options.rounds));
        round::run(options, &mut samples)?;
    }
    if let Some(path) = &options.json_path {
        let json = report::format_json(options, &samples).to_string();
        std::fs::write(path, json).with_context(|| format!("could not write {}", path.display()))?;
    }
    std::io::stdout().write_all(report::format_markdown(options, &samples).as_bytes())?;
    Ok(())
}

/// Prints a progress message to stderr.
fn print_progress(text: &str) {
    // Progress output is optional, so ignore a closed stderr.
    let _ = writeln!(std::io::stderr(), "{text}");
}
