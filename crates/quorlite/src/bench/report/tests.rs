//! Tests percentiles and the output format.

use super::*;

fn record_micros(latencies: impl IntoIterator<Item = u64>) -> LatencyHistogram {
    let mut histogram = LatencyHistogram::default();
    for micros in latencies {
        histogram.record(Duration::from_micros(micros));
    }
    histogram
}

#[test]
fn percentiles_of_merged_histograms_match_the_sorted_values() {
    let mut histogram = record_micros((1..=100_000).step_by(2));
    histogram.merge(record_micros((2..=100_000).step_by(2)));
    assert_eq!(histogram.count(), 100_000);
    for (quantile, micros) in [(0.5, 50_000), (0.123_45, 12_300), (0.999, 99_900), (1.0, 100_000)] {
        assert_eq!(histogram.percentile(quantile).as_micros(), micros, "{quantile}");
    }
    assert!(histogram.counts_by_micros.len() < 3_000);
}

#[test]
fn one_slow_request_in_a_thousand_affects_only_tail_latency() {
    let histogram = record_micros([0; 999].into_iter().chain([3_000_000]));
    assert_eq!(histogram.percentile(0.999), Duration::ZERO);
    assert_eq!(histogram.percentile(0.9999), Duration::from_secs(3));
}

#[test]
fn report_shows_throughput_percentiles_and_unsent_requests() {
    let measurement = Measurement {
        elapsed: Duration::from_secs(2),
        latencies: record_micros((1..=1_000).map(|step| step * 10)),
        unsent: 7,
    };
    let expected = "\
duration    2.00 s
requests    1000, 500 per s
statements  3000, 1500 per s
latency     p50 5.00 ms, p90 9.00 ms, p99 9.90 ms, p99.9 9.99 ms, max 10.00 ms
unsent      7 requests; lower --rate or raise --clients
";
    assert_eq!(Report { measurement, batch: 3 }.to_string(), expected);
}
