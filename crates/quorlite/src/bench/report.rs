//! The results of a run, and their output format.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde_json::{Value, json};

#[cfg(test)]
mod tests;

/// The latency percentiles to report, as (label, quantile) pairs.
const PERCENTILES: [(&str, f64); 5] = [
    ("p50", 0.5),
    ("p90", 0.9),
    ("p99", 0.99),
    ("p99.9", 0.999),
    ("max", 1.0),
];

/// What the clients of a successful run measured.
#[derive(Debug)]
pub struct Measurement {
    /// The duration of the run, including the wait for the last response.
    pub elapsed: Duration,
    /// The latency of each request.
    pub latencies: LatencyHistogram,
    /// Number of requests that were due but never sent, because the clients fell too far behind the requested rate.
    pub unsent: u64,
}

/// The text that `quorlite bench` prints.
pub struct Report {
    /// The results of the run.
    pub measurement: Measurement,
    /// Number of statements per request.
    pub batch: u16,
}

impl Report {
    /// Returns the output with `--json`.
    pub fn to_json(&self) -> Value {
        let latencies = &self.measurement.latencies;
        let seconds = self.measurement.elapsed.as_secs_f64();
        let requests = latencies.count();
        let statements = requests * u64::from(self.batch);
        let percentiles =
            PERCENTILES.map(|(name, quantile)| (name, latencies.percentile(quantile).as_micros() as f64 / 1e3));
        json!({
            "seconds": seconds,
            "requests": requests,
            "requests_per_second": requests as f64 / seconds,
            "statements": statements,
            "statements_per_second": statements as f64 / seconds,
            "latency_ms": Value::from_iter(percentiles),
            "unsent": self.measurement.unsent,
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let latencies = &self.measurement.latencies;
        let seconds = self.measurement.elapsed.as_secs_f64();
        let requests = latencies.count();
        writeln!(out, "duration    {seconds:.2} s")?;
        for (name, count) in [("requests", requests), ("statements", requests * u64::from(self.batch))] {
            writeln!(out, "{name:11} {count}, {:.0} per s", count as f64 / seconds)?;
        }
        let percentiles = PERCENTILES
            .map(|(name, quantile)| format!("{name} {:.2} ms", latencies.percentile(quantile).as_secs_f64() * 1e3));
        writeln!(out, "latency     {}", percentiles.join(", "))?;
        match self.measurement.unsent {
            0 => Ok(()),
            unsent => writeln!(out, "unsent      {unsent} requests; lower --rate or raise --clients"),
        }
    }
}

/// Counts latencies, which are truncated to three significant digits so that a long run needs little memory.
#[derive(Debug, Default)]
pub struct LatencyHistogram {
    counts_by_micros: BTreeMap<u64, u64>,
}

impl LatencyHistogram {
    /// Records the latency of one request.
    pub fn record(&mut self, latency: Duration) {
        let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        let step = 10_u64.pow(micros.max(1).ilog10().saturating_sub(2));
        *self.counts_by_micros.entry(micros / step * step).or_default() += 1;
    }

    /// Adds all latencies in `other`.
    pub fn merge(&mut self, other: LatencyHistogram) {
        for (micros, count) in other.counts_by_micros {
            *self.counts_by_micros.entry(micros).or_default() += count;
        }
    }

    /// Returns the number of recorded latencies.
    pub fn count(&self) -> u64 {
        self.counts_by_micros.values().sum()
    }

    /// Returns the latency at `quantile` (0 to 1), accurate to within 1%, or zero if the histogram is empty.
    pub fn percentile(&self, quantile: f64) -> Duration {
        let rank = (self.count() as f64 * quantile).ceil() as u64;
        let mut seen = 0;
        for (micros, count) in &self.counts_by_micros {
            seen += count;
            if seen >= rank {
                return Duration::from_micros(*micros);
            }
        }
        Duration::ZERO
    }
}
