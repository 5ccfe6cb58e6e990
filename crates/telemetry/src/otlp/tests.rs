//! Tests the contents of an export. `tests/api/test_otlp.py` sends exports to a real gRPC server.

use std::time::{Duration, SystemTime};

use metrics::Registry;
use opentelemetry_proto::tonic::common::v1::any_value;
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::number_data_point::Value;

use super::parse_headers;
use super::request::RequestBuilder;
use crate::snapshot::Snapshot;

fn export(registry: &Registry, name: &str) -> Option<Data> {
    let mut request = RequestBuilder::new("n1", "1.0").build(&Snapshot::take(registry), SystemTime::now());
    let metrics = request.resource_metrics.remove(0).scope_metrics.remove(0).metrics;
    metrics.into_iter().find(|metric| metric.name == name)?.data
}

#[test]
fn readings_and_metrics_keep_their_types() {
    let registry = Registry::default();
    registry.counter("quorlite_snapshots_total", "Help.").inc_by(3);
    registry.collect(|scrape| scrape.counter("process_cpu_seconds_total", "Help.", 2.0));
    for (name, value) in [
        ("rqlite.store.num_snapshots", Value::AsInt(3)),
        ("quorlite_snapshots_total", Value::AsInt(3)),
        ("rqlite.process.cpu_time", Value::AsInt(2000)),
        ("process_cpu_seconds_total", Value::AsDouble(2.0)),
        ("rqlite.http.queries", Value::AsInt(0)),
    ] {
        let Some(Data::Sum(sum)) = export(&registry, name) else {
            panic!("{name}")
        };
        assert!(sum.is_monotonic);
        assert_eq!(sum.data_points[0].value, Some(value), "{name}");
    }
    assert_eq!(export(&registry, "rqlite.raft.term"), None);
}

#[test]
fn labels_become_attributes() {
    const MEMBER: &str = "a \"b\",c=\"\\\n}";
    let registry = Registry::default();
    registry.collect(|scrape| {
        let labels = [("member", MEMBER), ("severity", "critical")];
        scrape.gauge_family("quorlite_problem", "Help.", [(labels, 1)]);
    });
    let Some(Data::Gauge(gauge)) = export(&registry, "quorlite_problem") else {
        panic!()
    };
    let [member, severity] = &gauge.data_points[0].attributes[..] else {
        panic!("{gauge:?}")
    };
    assert_eq!((member.key.as_str(), severity.key.as_str()), ("member", "severity"));
    let text = any_value::Value::StringValue(MEMBER.to_owned());
    assert_eq!(member.value.clone().unwrap().value, Some(text));
    for (name, count) in [("rqlite.problems.critical", 1), ("rqlite.problems.warning", 0)] {
        let Some(Data::Gauge(gauge)) = export(&registry, name) else {
            panic!("{name}")
        };
        assert_eq!(gauge.data_points[0].value, Some(Value::AsInt(count)));
    }
}

#[test]
fn buckets_of_a_histogram_do_not_include_each_other() {
    let registry = Registry::default();
    let durations = registry.histogram_family("durations_seconds", "Help.");
    for stage in ["first", "second"] {
        for duration_us in [10, 10, 70, 60_000_000] {
            durations
                .with_labels(&[("stage", stage)])
                .observe(Duration::from_micros(duration_us));
        }
    }
    let Some(Data::Histogram(histogram)) = export(&registry, "durations_seconds") else {
        panic!()
    };
    assert_eq!(histogram.data_points.len(), 2);
    for point in histogram.data_points {
        assert_eq!(point.bucket_counts, [2, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
        assert_eq!(
            (point.count, point.explicit_bounds.len(), point.attributes.len()),
            (4, 16, 1)
        );
        assert_eq!(point.sum.map(f64::round), Some(60.0));
    }
}

#[test]
fn headers_are_decoded_and_never_quoted_in_an_error() {
    let headers = parse_headers("Authorization=Basic%20YTpi==, x-team = a%2Cb,").unwrap();
    assert_eq!(headers.get("authorization").unwrap(), "Basic YTpi==");
    assert_eq!(headers.get("x-team").unwrap(), "a,b");
    for text in ["secret", "a b=secret", "a=secret%0A"] {
        assert!(!parse_headers(text).unwrap_err().to_string().contains("secret"));
    }
}
