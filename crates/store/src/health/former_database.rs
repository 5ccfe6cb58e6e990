//! Keeps the database that a repair replaces, so that an operator can find out what was wrong with it.

use parking_lot::Mutex;
use tracing::warn;

use crate::database::Databases;
use crate::error::error_chain;

/// What is known about the database that the last repair has replaced.
#[derive(Debug, Default)]
pub(crate) struct FormerDatabase {
    description: Mutex<Option<String>>,
}

impl FormerDatabase {
    /// Keeps the current database, which has applied the entries through `last_index` and must be replaced next.
    ///
    /// # Errors
    ///
    /// Fails on a disk error, in which case the database must not be replaced. A full disk is only reported.
    pub(super) fn keep(databases: &Databases, last_index: u64) -> Result<String, sqlite::Error> {
        let location = match databases.keep_current() {
            Ok(path) => format!("is kept in {}", path.display()),
            Err(error) if error.is_disk_full() => format!("could not be kept ({})", error_chain(&error)),
            Err(error) => return Err(error),
        };
        let description = format!("the former database, which ends at entry {last_index}, {location}");
        warn!(description, "replacing the database");
        Ok(description)
    }

    /// Records a repair that an operator should know about.
    pub(super) fn record_repair(&self, description: String) {
        *self.description.lock() = Some(description);
    }

    /// Returns the description of the last repair, once.
    pub(crate) fn take_description(&self) -> Option<String> {
        self.description.lock().take()
    }
}
