//! Runs the load generator as a child process and parses its report.

use std::process::{Command, Stdio};

use anyhow::{Context, bail};
use serde_json::Value;

use crate::options::RunnerOptions;

#[cfg(test)]
mod tests;

/// The results of one load generator run.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LoadResults {
    /// Rows per second. For queued writes, this is the rate at which rows were applied.
    pub rows_per_s: f64,
    /// Total number of acknowledged rows, including the warmup.
    pub acknowledged: f64,
    /// Median latency of a request, in milliseconds.
    pub p50_ms: f64,
    /// 99th percentile latency, in milliseconds.
    pub p99_ms: f64,
    /// Maximum latency, in milliseconds.
    pub max_ms: f64,
}

/// Runs `quorlite bench` against `address`. `arguments` is split at whitespace.
///
/// # Errors
///
/// Fails if the load generator cannot be run, or if it reports the run as invalid, e.g. because a request failed. In
/// the second case, the error is one of the failure messages from its report.
pub fn run(options: &RunnerOptions, arguments: &str, address: &str) -> anyhow::Result<LoadResults> {
    let mut command = Command::new(&options.quorlite);
    command
        .arg("bench")
        .args(arguments.split_whitespace())
        .args(["--json", "-a", address]);
    let output = command
        .stdin(Stdio::null())
        .output()
        .context("could not start the load generator")?;
    let Ok(report) = serde_json::from_slice::<Value>(&output.stdout) else {
        bail!("{}", String::from_utf8_lossy(&output.stderr).trim());
    };
    parse_report(&report)
}

fn parse_report(report: &Value) -> anyhow::Result<LoadResults> {
    if report["valid"] != true {
        let failures = report["failures"].as_object();
        let failure_message = failures
            .and_then(|failures| failures.values().next())
            .and_then(|failure| failure["first"].as_str());
        bail!(
            "{}",
            failure_message.unwrap_or("the load generator found that acknowledged rows are missing from the database")
        );
    }
    let number = |value: &Value| {
        value
            .as_f64()
            .context("the load generator's report is missing a numeric field")
    };
    let latency = &report["latency_us"];
    let applied = report["queue"]["applied_per_s"].as_f64();
    Ok(LoadResults {
        rows_per_s: applied.map_or_else(|| number(&report["rows_per_s"]), Ok)?,
        acknowledged: number(&report["acknowledged"])?,
        p50_ms: number(&latency["p50"])? / 1e3,
        p99_ms: number(&latency["p99"])? / 1e3,
        max_ms: number(&latency["max"])? / 1e3,
    })
}
