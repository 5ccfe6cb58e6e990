//! Converts a snapshot of the metrics to an OTLP request.
//!
//! A request contains each numeric reading as `rqlite.GROUP.NAME`, and every metric with the name and the labels that it
//! has in `/metrics`. The alerts and the dashboard in `deploy` therefore also work behind a collector.

use std::time::SystemTime;

use opentelemetry::KeyValue;
use opentelemetry_proto::tonic::collector::metrics::v1::ExportMetricsServiceRequest;
use opentelemetry_proto::tonic::common::v1::InstrumentationScope;
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::number_data_point::Value;
use opentelemetry_proto::tonic::metrics::v1::{
    AggregationTemporality, Gauge, Histogram, HistogramDataPoint, Metric, NumberDataPoint, ResourceMetrics,
    ScopeMetrics, Sum,
};
use opentelemetry_proto::transform::common::tonic::Attributes;
use opentelemetry_sdk::Resource;

use crate::readings::{Kind, READINGS};
use crate::snapshot::{Family, Series, Snapshot};

const CUMULATIVE: i32 = AggregationTemporality::Cumulative as i32;

/// What all requests of an exporter have in common.
pub(super) struct RequestBuilder {
    resource: Resource,
    started_ns: u64,
}

impl RequestBuilder {
    /// The resource also has the attributes in `OTEL_RESOURCE_ATTRIBUTES`, except those that are set here.
    pub(super) fn new(node_id: &str, version: &str) -> Self {
        let attributes = [
            // Dashboards select by this name.
            KeyValue::new("service.name", "rqlite"),
            KeyValue::new("service.instance.id", node_id.to_owned()),
            KeyValue::new("service.version", version.to_owned()),
        ];
        Self {
            resource: Resource::builder().with_attributes(attributes).build(),
            started_ns: to_unix_ns(SystemTime::now()),
        }
    }

    pub(super) fn build(&self, snapshot: &Snapshot, now: SystemTime) -> ExportMetricsServiceRequest {
        let template = NumberDataPoint {
            start_time_unix_nano: self.started_ns,
            time_unix_nano: to_unix_ns(now),
            ..NumberDataPoint::default()
        };
        let mut metrics = Vec::new();
        for reading in READINGS.iter().filter(|reading| reading.kind != Kind::Info) {
            let Some(value) = reading.read(snapshot) else { continue };
            let point = NumberDataPoint {
                value: Some(Value::AsInt(value as i64)),
                ..template.clone()
            };
            metrics.push(Metric {
                name: format!("rqlite.{}", reading.full_name()),
                description: reading.description.to_owned(),
                unit: reading.unit.symbol().to_owned(),
                data: Some(wrap_points(reading.kind, vec![point])),
                ..Metric::default()
            });
        }
        for family in snapshot.families.iter().filter(|family| !family.series.is_empty()) {
            let points = || {
                family
                    .series
                    .iter()
                    .map(|series| convert_series(series, &template))
                    .collect()
            };
            let data = match family.kind.as_str() {
                "histogram" => convert_histogram(family, &template),
                "counter" => wrap_points(Kind::Counter, points()),
                _ => wrap_points(Kind::Gauge, points()),
            };
            // The name already contains the unit, which a collector would otherwise append.
            metrics.push(Metric {
                name: family.name.clone(),
                description: family.help.clone(),
                data: Some(data),
                ..Metric::default()
            });
        }
        let scope_metrics = ScopeMetrics {
            scope: Some(InstrumentationScope {
                name: "quorlite".to_owned(),
                ..InstrumentationScope::default()
            }),
            metrics,
            ..ScopeMetrics::default()
        };
        let resource_metrics = vec![ResourceMetrics {
            resource: Some((&self.resource).into()),
            scope_metrics: vec![scope_metrics],
            ..ResourceMetrics::default()
        }];
        ExportMetricsServiceRequest { resource_metrics }
    }
}

fn wrap_points(kind: Kind, data_points: Vec<NumberDataPoint>) -> Data {
    match kind {
        Kind::Counter => Data::Sum(Sum {
            data_points,
            aggregation_temporality: CUMULATIVE,
            is_monotonic: true,
        }),
        Kind::Gauge | Kind::Info => Data::Gauge(Gauge { data_points }),
    }
}

fn convert_series(series: &Series, template: &NumberDataPoint) -> NumberDataPoint {
    let value = if series.is_integer {
        Value::AsInt(series.value as i64)
    } else {
        Value::AsDouble(series.value)
    };
    let labels = series
        .labels
        .iter()
        .map(|(name, value)| KeyValue::new(name.clone(), value.clone()));
    NumberDataPoint {
        attributes: Attributes::from(labels).0,
        value: Some(value),
        ..template.clone()
    }
}

/// Each histogram of `family` consists of its buckets, its sum and its count. In Prometheus, a bucket includes the smaller
/// buckets, but in OTLP it does not.
fn convert_histogram(family: &Family, template: &NumberDataPoint) -> Data {
    let mut data_points = Vec::new();
    let mut point = HistogramDataPoint::default();
    for series in &family.series {
        if let Some((_, bound)) = series.labels.iter().find(|(name, _)| name == "le") {
            point
                .explicit_bounds
                .extend(bound.parse().ok().filter(|bound: &f64| bound.is_finite()));
            point
                .bucket_counts
                .push((series.value as u64).saturating_sub(point.count));
            point.count = series.value as u64;
        } else if series.name.ends_with("_sum") {
            data_points.push(HistogramDataPoint {
                attributes: convert_series(series, template).attributes,
                start_time_unix_nano: template.start_time_unix_nano,
                time_unix_nano: template.time_unix_nano,
                sum: Some(series.value),
                ..std::mem::take(&mut point)
            });
        }
    }
    Data::Histogram(Histogram {
        data_points,
        aggregation_temporality: CUMULATIVE,
    })
}

fn to_unix_ns(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default()
        .as_nanos() as u64
}
