//! The time zone in which connections evaluate the modifiers `'localtime'` and `'utc'`.

use std::sync::Arc;

use parking_lot::Mutex;
use protocol::time_zone::TimeZone;
use rusqlite::Connection;

use crate::error::Error;
use crate::ffi::integer_hook::IntegerHook;

/// The time zone of one or more connections. Clones share it, and the default is UTC.
#[derive(Clone, Debug, Default)]
pub struct SharedTimeZone(Arc<Mutex<Option<Arc<TimeZone>>>>);

impl SharedTimeZone {
    /// Creates a shared zone that starts as `zone`.
    pub fn new(zone: TimeZone) -> Self {
        Self(Arc::new(Mutex::new(Some(Arc::new(zone)))))
    }

    /// Returns the zone, or `None` for UTC.
    pub(crate) fn get(&self) -> Option<Arc<TimeZone>> {
        self.0.lock().clone()
    }

    /// Changes the zone, and returns whether it differs from the previous one.
    pub(crate) fn replace(&self, zone: Option<&Arc<TimeZone>>) -> bool {
        let mut current = self.0.lock();
        let is_different = current.as_ref() != zone;
        *current = zone.cloned();
        is_different
    }

    /// Makes `connection` use this zone, and follow its changes.
    pub(crate) fn install(&self, connection: &Connection) -> Result<(), Error> {
        let shared = self.clone();
        let to_local_time = move |time_s| {
            let offset_s = shared.0.lock().as_ref().map_or(0, |zone| zone.find_offset_s(time_s));
            time_s + i64::from(offset_s)
        };
        IntegerHook::LocalTime
            .install(connection, to_local_time)
            .map_err(Error::sqlite("set the time zone"))
    }
}
