//! Formats the results as Markdown for docs/concepts/performance.md, or as JSON.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::samples::{BenchMetric, Medians, Samples};
use super::scenarios::{self, BenchScenario, SCENARIOS};
use crate::options::RunnerOptions;

#[cfg(test)]
mod tests;

/// Formats the Markdown tables: baselines, throughput, I/O cost per row, and startup time and memory.
pub fn format_markdown(options: &RunnerOptions, samples: &Samples) -> String {
    let mut text = format!(
        "medians of {} rounds, {} s per scenario; {} cores, {}\n\n",
        options.rounds,
        options.duration.as_secs_f64(),
        std::thread::available_parallelism().map_or(0, std::num::NonZero::get),
        describe_machine(),
    );
    write_baseline_table(&mut text, samples);
    if options.quorlited.is_some() {
        write_throughput_table(&mut text, options, samples);
        write_io_cost_table(&mut text, options, samples);
        write_startup_and_memory_table(&mut text, samples);
    }
    text
}

/// Formats all samples and failures as JSON.
pub fn format_json(options: &RunnerOptions, samples: &Samples) -> Value {
    let results = samples.measured_metrics().map(|(scenario, metric)| {
        let medians = samples.medians(scenario, metric);
        let pairs = samples
            .samples(scenario, metric)
            .iter()
            .map(|sample| json!([sample.value, sample.baseline]));
        json!({
            "row": scenario,
            "measure": metric.name(),
            "median": medians.map(|medians| medians.value),
            "baseline": medians.and_then(|medians| medians.baseline),
            "ratio": medians.and_then(|medians| medians.ratio),
            "samples": pairs.collect::<Vec<_>>(),
        })
    });
    let failures = samples
        .failures()
        .map(|(scenario, reason)| (scenario.to_owned(), json!(reason)));
    json!({
        "rounds": options.rounds,
        "seconds": options.duration.as_secs_f64(),
        "machine": describe_machine(),
        "results": results.collect::<Vec<_>>(),
        "missing": failures.collect::<serde_json::Map<_, _>>(),
    })
}

fn write_baseline_table(text: &mut String, samples: &Samples) {
    text.push_str("| baseline | per s | p50 ms | p99 ms | max ms | fsyncs per row | bytes per row |\n");
    text.push_str("| --- | ---: | ---: | ---: | ---: | ---: | ---: |\n");
    let is_shown = |(scenario, metric): &(&str, BenchMetric)| *metric == BenchMetric::Primary && is_baseline(scenario);
    let mut titles: Vec<&str> = samples
        .measured_metrics()
        .filter(is_shown)
        .map(|(scenario, _)| scenario)
        .collect();
    titles.sort_by_key(|scenario| sort_key(scenario));
    for scenario in titles {
        let cell =
            |metric, digits| format_optional(samples.medians(scenario, metric).map(|medians| medians.value), digits);
        let _ = writeln!(
            text,
            "| {scenario} | {} | {} | {} | {} | {} | {} |",
            cell(BenchMetric::Primary, 0),
            cell(BenchMetric::P50, 3),
            cell(BenchMetric::P99, 3),
            cell(BenchMetric::Max, 1),
            cell(BenchMetric::FsyncsPerRow, 3),
            cell(BenchMetric::BytesPerRow, 0),
        );
    }
}

fn write_throughput_table(text: &mut String, options: &RunnerOptions, samples: &Samples) {
    text.push_str(
        "\n| rows per s | rqlite v10.3 | quorlite | baseline | ratio | p50 ms | p99 ms | max ms | baseline p99 |\n",
    );
    text.push_str("| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n");
    for scenario in selected_scenarios(options) {
        let title = scenario.title();
        let Some(main) = samples.medians(&title, BenchMetric::Primary) else {
            let reason = samples.failure_reason(&title).unwrap_or("not measured");
            let _ = writeln!(
                text,
                "| {title} | {} | n/a: {} |",
                format_number(scenario.rqlite_rows_per_s, 0),
                reason.replace('|', "/")
            );
            continue;
        };
        let value =
            |metric, digits| format_optional(samples.medians(&title, metric).map(|medians| medians.value), digits);
        let baseline_p99 = samples
            .medians(&title, BenchMetric::P99)
            .and_then(|medians| medians.baseline);
        let _ = writeln!(
            text,
            "| {title} | {} | {} | {} | {} | {} | {} | {} | {} |",
            format_number(scenario.rqlite_rows_per_s, 0),
            format_number(main.value, 0),
            format_optional(main.baseline, 0),
            format_percent(main.ratio),
            value(BenchMetric::P50, 3),
            value(BenchMetric::P99, 3),
            value(BenchMetric::Max, 1),
            format_optional(baseline_p99, 3),
        );
    }
}

fn write_io_cost_table(text: &mut String, options: &RunnerOptions, samples: &Samples) {
    let scenarios: Vec<&BenchScenario> = selected_scenarios(options)
        .filter(|scenario| scenario.tracks_io())
        .collect();
    if scenarios.is_empty() {
        return;
    }
    text.push_str("\n| cost per row | fsyncs | baseline | ratio | bytes written | baseline | ratio |\n");
    text.push_str("| --- | ---: | ---: | ---: | ---: | ---: | ---: |\n");
    for scenario in scenarios {
        let title = scenario.title();
        let cells = |metric, digits| match samples.medians(&title, metric) {
            Some(Medians {
                value, baseline, ratio, ..
            }) => {
                let ratio = ratio.map_or_else(|| "–".to_owned(), |ratio| format!("{ratio:.2} x"));
                format!(
                    "{} | {} | {ratio}",
                    format_number(value, digits),
                    format_optional(baseline, digits)
                )
            }
            None => "n/a: not reported by the server | – | –".to_owned(),
        };
        let _ = writeln!(
            text,
            "| {title} | {} | {} |",
            cells(BenchMetric::FsyncsPerRow, 3),
            cells(BenchMetric::BytesPerRow, 0)
        );
    }
}

fn write_startup_and_memory_table(text: &mut String, samples: &Samples) {
    text.push_str("\n| | rqlite v10.3 | quorlite |\n| --- | ---: | ---: |\n");
    for (name, unit, rqlite_result) in scenarios::STARTUP_AND_MEMORY_ROWS {
        let value = match samples.medians(name, BenchMetric::Primary) {
            Some(medians) => format!("{} {unit}", format_number(medians.value, 1)),
            None => format!("n/a: {}", samples.failure_reason(name).unwrap_or("not measured")),
        };
        let _ = writeln!(text, "| {name} | {rqlite_result} {unit} | {value} |");
    }
}

fn selected_scenarios(options: &RunnerOptions) -> impl Iterator<Item = &'static BenchScenario> {
    SCENARIOS.iter().filter(|scenario| options.is_selected(scenario.name))
}

/// Returns whether `name` refers to a baseline rather than to a Quorlite measurement.
fn is_baseline(name: &str) -> bool {
    ["raw ", "bare ", "HTTP "].iter().any(|start| name.starts_with(start))
}

/// Returns a key that sorts titles by name, then by client count.
fn sort_key(title: &str) -> (&str, u32) {
    let Some((name, clients)) = title.rsplit_once(", ") else {
        return (title, 0);
    };
    match clients.split_once(' ').and_then(|(count, _)| count.parse().ok()) {
        Some(count) => (name, count),
        None => (title, 0),
    }
}

fn format_percent(ratio: Option<f64>) -> String {
    ratio.map_or_else(|| "–".to_owned(), |ratio| format!("{:.0} %", ratio * 100.0))
}

fn format_optional(value: Option<f64>, digits: usize) -> String {
    value.map_or_else(|| "–".to_owned(), |value| format_number(value, digits))
}

/// Formats a number with thousands separators and `digits` decimal places.
fn format_number(value: f64, digits: usize) -> String {
    let text = format!("{value:.digits$}");
    let (whole, fraction) = text
        .split_once('.')
        .map_or((text.as_str(), None), |(whole, part)| (whole, Some(part)));
    let mut grouped = String::new();
    for (at, digit) in whole.chars().enumerate() {
        if at > 0 && (whole.len() - at).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    match fraction {
        Some(fraction) => format!("{grouped}.{fraction}"),
        None => grouped,
    }
}

/// Describes the CPU model and load average, which are needed to interpret the results.
fn describe_machine() -> String {
    let cpu = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpu
        .lines()
        .find_map(|line| line.strip_prefix("model name"))
        .unwrap_or_default();
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load_averages: Vec<&str> = load.split_whitespace().take(3).collect();
    format!(
        "{}; load average at the end {}",
        model.trim_start_matches(['\t', ' ', ':']),
        load_averages.join(" ")
    )
}
