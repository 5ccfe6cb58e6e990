//! The Prometheus metrics of one node.
//!
//! Each node has one [`Registry`], which is created before anything else and passed to the components. It is not a
//! global, because tests and the simulator run many nodes in one process. A component registers a metric in its
//! constructor, and keeps the handle:
//!
//! ```text
//! let retries = registry.counter("quorlite_cdc_retries_total", "Total number of webhook delivery retries.");
//! retries.inc();
//! ```
//!
//! A value that the component already keeps as state, such as the length of a queue, is not copied into a metric. A
//! *collector* reads it during each scrape instead; see [`Registry::collect_from`].
//!
//! Metrics are only reported. A value that affects the node's behavior is state, and does not belong here.
//!
//! Names follow <https://prometheus.io/docs/practices/naming/>, and are written in full, so that a search of the source
//! finds the name that an operator sees. The `prometheus-client` library stores and encodes the values.

mod scrape;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use prometheus_client::encoding::prometheus_text;
use prometheus_client::metrics::{family, gauge, histogram};
use prometheus_client::registry::{self, Metric};

use crate::scrape::counter_base_name;

pub use prometheus_client::encoding::prometheus_text::CONTENT_TYPE;
pub use prometheus_client::metrics::counter::Counter;

pub use crate::scrape::Scrape;

/// Inclusive upper bounds of the buckets of every [`Histogram`], in seconds.
const BUCKET_BOUNDS_S: [f64; 16] = [
    0.00005, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 5.0, 30.0,
];

/// A value that can go up and down. Clones share the value.
pub type Gauge = gauge::Gauge<u64, AtomicU64>;

/// The names and values of the labels of a series. They are constants, which bounds the number of series.
type Labels = Vec<(&'static str, &'static str)>;

type Family<M> = family::Family<Labels, M>;

/// The families of one metric type, by name.
type FamilyIndex<M> = Mutex<BTreeMap<&'static str, Family<M>>>;

/// The metrics of one node. Clones share the metrics.
///
/// Registering a series again returns the existing series, so several components can contribute to one metric. A
/// registration takes locks and allocates memory, and therefore does not belong on the path of a request.
#[derive(Clone, Default)]
pub struct Registry(Arc<Shared>);

#[derive(Default)]
struct Shared {
    exported: RwLock<registry::Registry>,
    counters: FamilyIndex<Counter>,
    gauges: FamilyIndex<Gauge>,
    histograms: FamilyIndex<histogram::Histogram>,
}

impl Registry {
    /// Registers a counter without labels. `name` ends in `_total`.
    pub fn counter(&self, name: &'static str, help: &str) -> Counter {
        self.counter_family(name, help).with_labels(&[])
    }

    /// Registers a counter that has labels. `name` ends in `_total`.
    pub fn counter_family(&self, name: &'static str, help: &str) -> CounterFamily {
        CounterFamily(self.register(&self.0.counters, counter_base_name(name), help, Counter::default))
    }

    /// Registers a gauge without labels.
    pub fn gauge(&self, name: &'static str, help: &str) -> Gauge {
        let family = self.register(&self.0.gauges, name, help, Gauge::default);
        family.get_or_create_owned(&Labels::new())
    }

    /// Registers a histogram of durations that has labels. `name` ends in `_seconds`.
    pub fn histogram_family(&self, name: &'static str, help: &str) -> HistogramFamily {
        let new_series = || histogram::Histogram::new(BUCKET_BOUNDS_S);
        HistogramFamily(self.register(&self.0.histograms, name, help, new_series))
    }

    fn register<M>(&self, index: &FamilyIndex<M>, name: &'static str, help: &str, new_series: fn() -> M) -> Family<M>
    where
        Family<M>: Metric,
    {
        let family = {
            let mut index = index.lock();
            if let Some(family) = index.get(name) {
                return family.clone();
            }
            let family = Family::new_with_constructor(new_series);
            index.insert(name, family.clone());
            family
        };
        // The library appends a period to the help text.
        let help = help.trim_end_matches('.');
        self.0.exported.write().register(name, help, family.clone());
        family
    }

    /// Calls `collector` during each scrape. The collector may block, and must not use the registry.
    pub fn collect(&self, collector: impl Fn(&mut Scrape<'_>) + Send + Sync + 'static) {
        let collector = Box::new(scrape::CollectorFn(collector));
        self.0.exported.write().register_collector(collector);
    }

    /// Like [`Self::collect`], for a collector that reads the state of `source`. The registry does not keep `source`
    /// alive, and the collector's metrics disappear when `source` is dropped.
    pub fn collect_from<T: Send + Sync + 'static>(&self, source: &Arc<T>, collector: fn(&T, &mut Scrape<'_>)) {
        let source = Arc::downgrade(source);
        self.collect(move |scrape| {
            if let Some(source) = source.upgrade() {
                collector(&source, scrape);
            }
        });
    }

    /// Returns all metrics in the Prometheus text format, whose media type is [`CONTENT_TYPE`]. May block, because some
    /// collectors read from the file system.
    pub fn encode(&self) -> String {
        let mut text = String::new();
        #[expect(clippy::expect_used, reason = "the encoder fails only if its output does")]
        prometheus_text::encode(&mut text, &self.0.exported.read()).expect("writing to a String cannot fail");
        text
    }

    /// Returns the current value of every series, keyed by its name and labels as they appear in [`Self::encode`], e.g.
    /// `quorlite_reads_total{level="weak"}`. May block.
    pub fn samples(&self) -> BTreeMap<String, f64> {
        // The library's encoders are the only way to read a histogram or to run a collector.
        let text = self.encode();
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        let parse = |line: &str| {
            let (series, value) = line.rsplit_once(' ')?;
            Some((series.to_owned(), value.parse().ok()?))
        };
        lines.filter_map(parse).collect()
    }

    /// Returns the value of a registered counter or gauge, or `None` if there is no such series. Unlike
    /// [`Self::samples`], this does not run the collectors, and does not block.
    pub fn value(&self, name: &str, labels: &[(&'static str, &'static str)]) -> Option<u64> {
        let labels = labels.to_vec();
        if let Some(family) = self.0.counters.lock().get(counter_base_name(name)) {
            return family.get(&labels).map(|counter| counter.get());
        }
        self.0.gauges.lock().get(name)?.get(&labels).map(|gauge| gauge.get())
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}

/// The counters that share a name and differ in their labels.
#[derive(Clone, Debug)]
pub struct CounterFamily(Family<Counter>);

impl CounterFamily {
    /// Returns the series that has `labels`, e.g. `[("level", "weak")]`. A new series starts at zero.
    pub fn with_labels(&self, labels: &[(&'static str, &'static str)]) -> Counter {
        self.0.get_or_create_owned(&labels.to_vec())
    }
}

/// The histograms that share a name and differ in their labels.
#[derive(Clone, Debug)]
pub struct HistogramFamily(Family<histogram::Histogram>);

impl HistogramFamily {
    /// Returns the series that has `labels`, e.g. `[("stage", "flush")]`. A new series is empty.
    pub fn with_labels(&self, labels: &[(&'static str, &'static str)]) -> Histogram {
        Histogram(self.0.get_or_create_owned(&labels.to_vec()))
    }
}

/// A histogram of durations, with buckets from 50 µs to 30 s. Clones share the observations.
#[derive(Clone, Debug)]
pub struct Histogram(histogram::Histogram);

impl Histogram {
    /// Records one observation. Briefly locks this series.
    pub fn observe(&self, duration: Duration) {
        self.0.observe(duration.as_secs_f64());
    }
}
