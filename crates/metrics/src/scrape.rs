//! Lets a collector report values that it reads during a scrape.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, EncodeLabelSet, EncodeMetric,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

/// The output of a collector. Each name may be reported once per scrape.
///
/// The value of a series is an integer or a float. The labels of a series are an array of names and values, e.g.
/// `[("follower", name)]`.
pub struct Scrape<'a> {
    encoder: DescriptorEncoder<'a>,
    /// The first error of the encoder.
    result: fmt::Result,
}

impl Scrape<'_> {
    /// Reports a gauge without labels.
    pub fn gauge(&mut self, name: &str, help: &str, value: impl EncodeGaugeValue) {
        self.gauge_family(name, help, [(NO_LABELS, value)]);
    }

    /// Reports a gauge that is 1 if `is_set` is true, and 0 otherwise.
    pub fn flag(&mut self, name: &str, help: &str, is_set: bool) {
        self.gauge(name, help, u64::from(is_set));
    }

    /// Reports a gauge with the labels and the value of each of its series.
    pub fn gauge_family<L: EncodeLabelSet, V: EncodeGaugeValue>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (L, V)>,
    ) {
        let series = series
            .into_iter()
            .map(|(labels, value)| (labels, ConstGauge::new(value)));
        self.encode_family(name, help, MetricType::Gauge, series);
    }

    /// Reports a counter without labels. `name` ends in `_total`.
    pub fn counter(&mut self, name: &str, help: &str, value: impl EncodeCounterValue) {
        self.counter_family(name, help, [(NO_LABELS, value)]);
    }

    /// Reports a counter with the labels and the value of each of its series. `name` ends in `_total`.
    pub fn counter_family<L: EncodeLabelSet, V: EncodeCounterValue>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (L, V)>,
    ) {
        let series = series
            .into_iter()
            .map(|(labels, value)| (labels, ConstCounter::new(value)));
        self.encode_family(counter_base_name(name), help, MetricType::Counter, series);
    }

    fn encode_family(
        &mut self,
        name: &str,
        help: &str,
        metric_type: MetricType,
        mut series: impl Iterator<Item = (impl EncodeLabelSet, impl EncodeMetric)>,
    ) {
        self.result = self.result.and_then(|()| {
            let mut family = self.encoder.encode_descriptor(name, help, None, metric_type)?;
            series.try_for_each(|(labels, metric)| metric.encode(family.encode_family(&labels)?))
        });
    }
}

const NO_LABELS: [(&str, &str); 0] = [];

/// Adapts a function to the library's collector interface.
pub(crate) struct CollectorFn<F>(pub F);

impl<F: Fn(&mut Scrape<'_>) + Send + Sync + 'static> Collector for CollectorFn<F> {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut scrape = Scrape {
            encoder,
            result: Ok(()),
        };
        self.0(&mut scrape);
        scrape.result
    }
}

impl<F> fmt::Debug for CollectorFn<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CollectorFn").finish_non_exhaustive()
    }
}

/// Removes the suffix that the library appends to the name of every counter.
pub(crate) fn counter_base_name(name: &str) -> &str {
    name.strip_suffix("_total").unwrap_or(name)
}
