//! Decides when the next automatic backup is due, and since when changes have gone without a backup.
//!
//! The schedule is derived from the latest stored backup, and not from a timer that starts with the process. Otherwise
//! a node that restarts every night would never reach an interval of 24 hours.

use std::time::{Duration, SystemTime};

use store::node::backup::Revision;

use crate::storage::object::StoredBackup;

/// Maximum delay before a cluster's first backup, and before a due backup that failed or was skipped is attempted again.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

/// What a node knows about the backups of its cluster.
pub struct Schedule {
    interval: Duration,
    formed_at: SystemTime,
    /// This cluster's latest backup.
    pub latest: Option<StoredBackup>,
    /// When this process last found that the database had no changes to back up.
    unchanged_at: Option<SystemTime>,
}

impl Schedule {
    /// Creates the schedule of a cluster that was formed at `formed_at`, and has no known backup.
    pub fn new(interval: Duration, formed_at: SystemTime) -> Self {
        Self {
            interval,
            formed_at,
            latest: None,
            unchanged_at: None,
        }
    }

    /// Returns the delay after an attempt that stored no backup.
    pub fn retry_delay(&self) -> Duration {
        self.interval.min(RETRY_DELAY_MAX)
    }

    /// Returns how long after `now` the next backup is due.
    pub fn time_until_due(&self, now: SystemTime) -> Duration {
        let (start, delay) = match &self.latest {
            Some(latest) => (latest.time, self.interval),
            None => (self.formed_at, self.retry_delay()),
        };
        // A start in the future comes from a wrong clock, and must not postpone backups.
        now.duration_since(start)
            .map_or(Duration::ZERO, |age| delay.saturating_sub(age))
    }

    /// Records that the database is at `revision`, whose tag is `tag`. Returns the earliest time at which a change that
    /// is missing from the latest backup can have been made, or `None` if there is no such change.
    pub fn observe_revision(&mut self, revision: &Revision, tag: &str, now: SystemTime) -> Option<SystemTime> {
        // A follower can be behind the backup.
        let is_stored = |latest: &StoredBackup| latest.metadata.tag() == tag || latest.metadata.index > revision.index;
        if revision.is_pristine || self.latest.as_ref().is_some_and(is_stored) {
            self.unchanged_at = Some(now);
            return None;
        }
        let stored_at = self.latest.as_ref().map_or(self.formed_at, |latest| latest.time);
        self.unchanged_at.max(Some(stored_at))
    }
}
