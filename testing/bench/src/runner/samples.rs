//! Collects the results of all rounds. For each scenario, it stores either the samples, each paired with the baseline
//! value from the same round, or the reason why the scenario could not be measured.

use std::collections::BTreeMap;

#[cfg(test)]
mod tests;

/// A metric recorded for a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum BenchMetric {
    /// The primary metric. For a workload, this is rows per second. For other measurements, it is the quantity that the
    /// title names, e.g. startup time or memory use.
    Primary,
    /// Median latency in milliseconds.
    P50,
    /// 99th percentile latency in milliseconds.
    P99,
    /// Maximum latency in milliseconds.
    Max,
    /// Log fsyncs per inserted row.
    FsyncsPerRow,
    /// Bytes written to disk per inserted row.
    BytesPerRow,
}

impl BenchMetric {
    /// Returns the metric's name in the JSON report.
    pub fn name(self) -> &'static str {
        match self {
            BenchMetric::Primary => "value",
            BenchMetric::P50 => "p50_ms",
            BenchMetric::P99 => "p99_ms",
            BenchMetric::Max => "max_ms",
            BenchMetric::FsyncsPerRow => "flushes_per_row",
            BenchMetric::BytesPerRow => "bytes_per_row",
        }
    }
}

/// A scenario title and a metric.
type SampleKey = (String, BenchMetric);

/// The value of a metric in one round.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct PairedSample {
    /// The measured value.
    pub value: f64,
    /// The baseline's value in the same round.
    pub baseline: Option<f64>,
}

/// Medians over the rounds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Medians {
    /// Median of the measured values.
    pub value: f64,
    /// Median of the baseline values.
    pub baseline: Option<f64>,
    /// Median of the per-round ratios of value to baseline.
    pub ratio: Option<f64>,
    /// Number of samples.
    pub count: usize,
}

/// All samples, by scenario and metric.
#[derive(Debug, Default)]
pub struct Samples {
    by_metric: BTreeMap<SampleKey, Vec<PairedSample>>,
    failures: BTreeMap<String, String>,
}

impl Samples {
    /// Adds a sample.
    pub fn add(&mut self, scenario: &str, metric: BenchMetric, value: f64, baseline: Option<f64>) {
        self.by_metric
            .entry((scenario.to_owned(), metric))
            .or_default()
            .push(PairedSample { value, baseline });
    }

    /// Records why a scenario could not be measured. Only the first reason is kept.
    pub fn record_failure(&mut self, scenario: &str, reason: &str) {
        self.failures
            .entry(scenario.to_owned())
            .or_insert_with(|| reason.to_owned());
    }

    /// Returns the medians of a metric, or `None` if it has no samples.
    pub fn medians(&self, scenario: &str, metric: BenchMetric) -> Option<Medians> {
        let samples = self.samples(scenario, metric);
        let baselines = samples.iter().filter_map(|sample| sample.baseline);
        let ratios = samples
            .iter()
            .filter_map(|sample| Some(sample.value / sample.baseline?));
        Some(Medians {
            value: median(samples.iter().map(|sample| sample.value))?,
            baseline: median(baselines),
            ratio: median(ratios),
            count: samples.len(),
        })
    }

    /// Returns why a scenario could not be measured.
    pub fn failure_reason(&self, scenario: &str) -> Option<&str> {
        self.failures.get(scenario).map(String::as_str)
    }

    /// Returns all samples of a metric.
    pub fn samples(&self, scenario: &str, metric: BenchMetric) -> &[PairedSample] {
        self.by_metric
            .get(&(scenario.to_owned(), metric))
            .map_or(&[], Vec::as_slice)
    }

    /// Returns each (scenario, metric) pair that has samples, in sorted order.
    pub fn measured_metrics(&self) -> impl Iterator<Item = (&str, BenchMetric)> {
        self.by_metric
            .keys()
            .map(|(scenario, metric)| (scenario.as_str(), *metric))
    }

    /// Returns all scenarios that failed, with their reasons.
    pub fn failures(&self) -> impl Iterator<Item = (&str, &str)> {
        self.failures
            .iter()
            .map(|(scenario, reason)| (scenario.as_str(), reason.as_str()))
    }
}

/// Returns the median, which is the mean of the two middle values if the count is even.
fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut sorted: Vec<f64> = values.collect();
    sorted.sort_by(f64::total_cmp);
    let (low, high) = (
        sorted.get(sorted.len().checked_sub(1)? / 2)?,
        sorted.get(sorted.len() / 2)?,
    );
    Some((low + high) / 2.0)
}
