//! Tests the Markdown and JSON reports.

use super::*;

fn parse_options(args: &[&str]) -> RunnerOptions {
    clap::Parser::parse_from(["bench"].iter().chain(args))
}

/// Returns two rounds of samples for one scenario and its baseline. All other scenarios failed or did not run.
fn example_samples() -> Samples {
    let mut samples = Samples::default();
    for (value, baseline) in [(30_000.0, 40_000.0), (20_000.0, 40_000.0)] {
        samples.add(
            "durable writes, 64 clients",
            BenchMetric::Primary,
            value,
            Some(baseline),
        );
        samples.add("durable writes, 64 clients", BenchMetric::P99, 2.5, Some(1.25));
        samples.add(
            "durable writes, 64 clients",
            BenchMetric::BytesPerRow,
            1500.0,
            Some(1000.0),
        );
        samples.add("bare write server, 64 clients", BenchMetric::Primary, baseline, None);
    }
    samples.record_failure("durable writes, 256 clients", "leader not found");
    samples.record_failure(
        scenarios::RESTART_TITLE,
        "the server exited with exit status: 1: lock | held",
    );
    samples
}

#[test]
fn scenario_is_compared_with_its_baseline_and_rqlite() {
    let text = format_markdown(
        &parse_options(&["--quorlited", "/x", "--only", "durable"]),
        &example_samples(),
    );
    let line = text
        .lines()
        .find(|line| line.starts_with("| durable writes, 64 clients"))
        .unwrap();
    assert_eq!(
        line,
        "| durable writes, 64 clients | 10,971 | 25,000 | 40,000 | 62 % | – | 2.500 | – | 1.250 |"
    );
    assert!(text.contains("| bare write server, 64 clients | 40,000 |"), "{text}");
    assert!(
        text.contains(
            "| durable writes, 64 clients | n/a: not reported by the server | – | – | 1,500 | 1,000 | 1.50 x |"
        )
    );
}

#[test]
fn missing_results_show_a_reason() {
    let text = format_markdown(&parse_options(&["--quorlited", "/x"]), &example_samples());
    assert!(
        text.contains("| durable writes, 256 clients | 12,720 | n/a: leader not found |"),
        "{text}"
    );
    assert!(text.contains("n/a: the server exited with exit status"), "{text}");
    assert!(
        text.contains("| point reads, level none, 64 clients | 17,564 | n/a: not measured |"),
        "{text}"
    );
}

#[test]
fn only_baselines_are_shown_without_a_server() {
    let text = format_markdown(&parse_options(&[]), &example_samples());
    assert!(text.contains("bare write server") && !text.contains("rqlite"), "{text}");
}

#[test]
fn json_report_contains_every_sample_and_failure() {
    let json = format_json(&parse_options(&[]), &example_samples());
    let results = json["results"].as_array().unwrap();
    let main = results
        .iter()
        .find(|result| result["row"] == "durable writes, 64 clients")
        .unwrap();
    assert_eq!(main["samples"], json!([[30_000.0, 40_000.0], [20_000.0, 40_000.0]]));
    assert_eq!(main["ratio"], 0.625);
    assert_eq!(json["missing"]["durable writes, 256 clients"], "leader not found");
}

#[test]
fn numbers_have_thousands_separators() {
    for (value, digits, text) in [
        (0.0, 0, "0"),
        (999.6, 0, "1,000"),
        (1_234_567.0, 0, "1,234,567"),
        (1234.5, 1, "1,234.5"),
    ] {
        assert_eq!(format_number(value, digits), text);
    }
}
