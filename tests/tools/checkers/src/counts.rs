//! Named event counters for test reports.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// A set of named counters, each of which starts at 0.
#[derive(Default)]
pub struct EventCounts(Mutex<BTreeMap<&'static str, u64>>);

impl EventCounts {
    /// Adds one to a counter.
    pub fn add(&self, name: &'static str) {
        *self.0.lock().entry(name).or_default() += 1;
    }

    /// Records a maximum: sets the counter to `to` if its current value is lower.
    pub fn record_max(&self, name: &'static str, to: u64) {
        let mut counts = self.0.lock();
        let current = counts.entry(name).or_default();
        *current = (*current).max(to);
    }

    /// Adds `amount` to a counter.
    pub fn add_amount(&self, name: &'static str, amount: u64) {
        *self.0.lock().entry(name).or_default() += amount;
    }

    /// Returns all counters, sorted by name.
    pub fn all(&self) -> BTreeMap<&'static str, u64> {
        self.0.lock().clone()
    }
}
