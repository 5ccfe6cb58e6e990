//! Tests registration, collectors and the text format.

use std::sync::Arc;
use std::time::Duration;

use crate::Registry;

#[test]
fn names_and_help_texts_are_exported_as_written() {
    let registry = Registry::default();
    registry.counter("a_total", "How many.").inc_by(3);
    registry.gauge("b_bytes", "How large.").set(7);
    registry.collect(|scrape| {
        scrape.counter("c_total", "How often.", 2_u64);
        scrape.gauge_family("d_seconds", "How long.", [([("peer", "x\"y\\z\n")], 0.5)]);
    });
    let expected = r#"# HELP a_total How many.
# TYPE a_total counter
a_total 3
# HELP b_bytes How large.
# TYPE b_bytes gauge
b_bytes 7
# HELP c_total How often.
# TYPE c_total counter
c_total 2
# HELP d_seconds How long.
# TYPE d_seconds gauge
d_seconds{peer="x\"y\\z\n"} 0.5
"#;
    assert_eq!(registry.encode(), expected);
    assert_eq!(registry.value("b_bytes", &[]), Some(7));
}

#[test]
fn registering_a_series_again_returns_the_same_series() {
    let registry = Registry::default();
    for level in ["weak", "weak", "strong"] {
        let reads = registry.counter_family("reads_total", "Reads.");
        reads.with_labels(&[("level", level)]).inc();
    }
    assert_eq!(registry.value("reads_total", &[("level", "weak")]), Some(2));
    assert_eq!(registry.value("reads_total", &[("level", "strong")]), Some(1));
    assert_eq!(registry.value("reads_total", &[("level", "none")]), None);
    assert_eq!(registry.encode().matches("# TYPE").count(), 1);
    assert!(Registry::default().samples().is_empty());
}

#[test]
fn bucket_upper_bounds_are_inclusive() {
    let registry = Registry::default();
    let histogram = registry.histogram_family("wait_seconds", "Waits.").with_labels(&[]);
    for us in [0, 50, 51, 100, 30_000_000, 30_000_001] {
        histogram.observe(Duration::from_micros(us));
    }
    let samples = registry.samples();
    let bucket = |bound| samples[&format!("wait_seconds_bucket{{le=\"{bound}\"}}")];
    assert_eq!(["5e-05", "0.0001", "30", "+Inf"].map(bucket), [2.0, 4.0, 5.0, 6.0]);
}

#[test]
fn samples_include_special_values_and_labels_with_spaces() {
    let registry = Registry::default();
    let series = [([("node", "a b")], f64::INFINITY), ([("node", "c")], f64::NAN)];
    registry.collect(move |scrape| scrape.gauge_family("age_seconds", "Ages.", series));
    let samples = registry.samples();
    assert!(samples[r#"age_seconds{node="a b"}"#].is_infinite());
    assert!(samples[r#"age_seconds{node="c"}"#].is_nan());
}

#[test]
fn collector_does_not_keep_its_source_alive() {
    let registry = Registry::default();
    let queue = Arc::new(vec![1, 2]);
    registry.collect_from(&queue, |queue, scrape| scrape.gauge("queued", "Items.", queue.len()));
    assert_eq!(registry.samples()["queued"], 2.0);
    drop(queue);
    assert!(registry.samples().is_empty());
}
