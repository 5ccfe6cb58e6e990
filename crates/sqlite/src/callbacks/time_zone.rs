//! The time zone in which connections evaluate the modifiers `'localtime'` and `'utc'`.

use std::sync::Arc;

use parking_lot::Mutex;
use protocol::time_zone::TimeZone;

/// The time zone of one or more connections. Clones share it, and the default is UTC.
#[derive(Clone, Debug, Default)]
pub struct SharedTimeZone(Arc<Mutex<Option<Arc<TimeZone>>>>);

impl SharedTimeZone {
    /// Creates a shared zone that starts as `zone`.
    pub fn new(zone: TimeZone) -> Self {
        Self(Arc::new(Mutex::new(Some(Arc::new(zone)))))
    }

    /// Returns the zone, or `None` for UTC.
    pub fn get(&self) -> Option<Arc<TimeZone>> {
        self.0.lock().clone()
    }

    /// Changes the zone, and returns whether it differs from the previous one.
    pub(crate) fn replace(&self, zone: Option<&Arc<TimeZone>>) -> bool {
        let mut current = self.0.lock();
        let is_different = current.as_ref() != zone;
        *current = zone.cloned();
        is_different
    }

    /// Adds the zone's offset to `time_s`, which counts the seconds since the Unix epoch.
    pub(crate) fn to_local_time(&self, time_s: i64) -> i64 {
        let offset_s = self.0.lock().as_ref().map_or(0, |zone| zone.find_offset_s(time_s));
        time_s + i64::from(offset_s)
    }
}
