//! Keeps the database that a repair replaces, and describes what may exist only in that database.
//!
//! The majority is not always right. If a bug makes both followers drop a write, they outvote the leader, whose database
//! has the only copy of an acknowledged write.

use parking_lot::Mutex;
use tracing::warn;

use crate::database::Databases;
use crate::error::error_chain;

/// The entries that an outvoted node may have applied differently from the majority. They end at its applied index.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DisputedEntries {
    /// The entry after the last one at which the node's hash matched the majority's.
    pub first_index: u64,
    /// Whether the node may have been the leader for any of the entries.
    pub may_have_led: bool,
}

impl DisputedEntries {
    /// What must be assumed without hashes, e.g. after a restart in quarantine.
    const ALL: Self = Self {
        first_index: 1,
        may_have_led: true,
    };
}

/// What is known about the database that the current or the last quarantine is about.
#[derive(Debug, Default)]
pub(crate) struct FormerDatabase {
    disputed: Mutex<Option<DisputedEntries>>,
    description: Mutex<Option<String>>,
}

impl FormerDatabase {
    /// Records that this node has been outvoted.
    pub(crate) fn record_dispute(&self, entries: DisputedEntries) {
        *self.disputed.lock() = Some(entries);
    }

    /// Keeps the current database, which has applied the entries through `last_index` and must be replaced next.
    ///
    /// # Errors
    ///
    /// Fails on a disk error, in which case the database must not be replaced. A full disk is only reported.
    pub(crate) fn keep(&self, databases: &Databases, last_index: u64) -> Result<(), sqlite::Error> {
        let disputed = self.disputed.lock().take().unwrap_or(DisputedEntries::ALL);
        let location = match databases.keep_current() {
            Ok(path) => format!("is kept in {}", path.display()),
            Err(error) if error.is_disk_full() => format!("could not be kept ({})", error_chain(&error)),
            Err(error) => return Err(error),
        };
        let mut description = format!(
            "the former database {location} and may differ in entries {} to {last_index}",
            disputed.first_index
        );
        if disputed.may_have_led {
            description +=
                "; this node may have been the leader for these entries, so acknowledged writes may exist only there";
        }
        warn!(description, "replacing a corrupt or diverged database");
        *self.description.lock() = Some(description);
        Ok(())
    }

    /// Returns the description of the database that was last kept, once.
    pub(crate) fn take_description(&self) -> Option<String> {
        self.description.lock().take()
    }
}
