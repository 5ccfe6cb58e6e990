//! Tests medians and failure reasons.

use super::*;

#[test]
fn ratio_is_the_median_of_per_round_ratios() {
    let mut samples = Samples::default();
    // Simulate a slow disk in the second round: both the value and its baseline drop to about a tenth.
    for (value, baseline) in [(80.0, 100.0), (9.0, 10.0), (70.0, 100.0)] {
        samples.add("x", BenchMetric::Primary, value, Some(baseline));
    }
    let medians = samples.medians("x", BenchMetric::Primary).unwrap();
    assert_eq!(
        (medians.value, medians.baseline, medians.ratio),
        (70.0, Some(100.0), Some(0.8))
    );
    assert_eq!(medians.count, 3);
}

#[test]
fn median_of_an_even_count_averages_the_middle_values() {
    assert_eq!(median([4.0, 1.0, 3.0, 2.0].into_iter()), Some(2.5));
    assert_eq!(median([7.0].into_iter()), Some(7.0));
    assert_eq!(median(std::iter::empty()), None);
}

#[test]
fn failed_scenario_keeps_its_first_reason() {
    let mut samples = Samples::default();
    samples.record_failure("x", "no such endpoint");
    samples.record_failure("x", "later");
    samples.add("y", BenchMetric::P99, 1.0, None);
    assert_eq!(
        (samples.failure_reason("x"), samples.medians("x", BenchMetric::Primary)),
        (Some("no such endpoint"), None)
    );
    assert_eq!(samples.medians("y", BenchMetric::P99).unwrap().ratio, None);
    assert_eq!(samples.medians("y", BenchMetric::P50), None);
    assert_eq!(samples.failures().collect::<Vec<_>>(), [("x", "no such endpoint")]);
    assert_eq!(
        samples.measured_metrics().collect::<Vec<_>>(),
        [("y", BenchMetric::P99)]
    );
}
