//! The retention policy (`keep_last` and `keep_days`), and the timestamped names of the backups that it applies to.

use chrono::{DateTime, NaiveDateTime, Utc};

use crate::storage::clock::ClockSource;
use crate::storage::object::ListedObject;

#[cfg(test)]
mod tests;

/// Format of the timestamp prefix in a name such as `20260731235959_main.sqlite`.
const TIMESTAMP_FORMAT: &str = "%Y%m%d%H%M%S";

/// Length of a timestamp in [`TIMESTAMP_FORMAT`].
const TIMESTAMP_LENGTH: usize = 14;

const MICROSECONDS_PER_DAY: i64 = 24 * 3600 * 1_000_000;

/// The retention policy. A backup is kept if either rule retains it. If neither rule is set, all backups are kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Retention {
    /// Number of most recent backups to keep.
    pub last: Option<u64>,
    /// Number of days to keep each backup.
    pub days: Option<u64>,
}

/// Prefixes `name` with a timestamp.
pub(crate) fn timestamped_name(name: &str, time: DateTime<Utc>) -> String {
    format!("{}_{name}", time.format(TIMESTAMP_FORMAT))
}

/// Parses the timestamp prefix of the object name `found`. Returns `None` unless `found` has the form
/// `TIMESTAMP_{name}`.
pub(crate) fn parse_timestamp(name: &str, found: &str) -> Option<NaiveDateTime> {
    let (stamp, rest) = found.split_at_checked(TIMESTAMP_LENGTH)?;
    let is_backup_name = stamp.bytes().all(|byte| byte.is_ascii_digit()) && rest.strip_prefix('_') == Some(name);
    if !is_backup_name {
        return None;
    }
    NaiveDateTime::parse_from_str(stamp, TIMESTAMP_FORMAT).ok()
}

pub(crate) fn days_to_us(days: u64) -> i64 {
    MICROSECONDS_PER_DAY.saturating_mul(i64::try_from(days).unwrap_or(i64::MAX))
}

impl Retention {
    /// Returns the names of the expired backups in the listing `found`. `name` is the configured backup name, and
    /// objects that are not timestamped backups of that name are ignored. The backup called `newest` was just uploaded,
    /// so it never expires, regardless of the timestamps.
    pub fn select_expired(
        &self,
        name: &str,
        mut found: Vec<ListedObject>,
        newest: &str,
        clock: ClockSource,
    ) -> Vec<String> {
        if *self == Self::default() {
            return Vec::new();
        }
        found.retain(|found| parse_timestamp(name, &found.name).is_some());
        found.sort_unstable();
        let Some(newest) = found.iter().find(|found| found.name == newest).cloned() else {
            // The listing does not include the new backup yet, so there is no reference time for the ages.
            return Vec::new();
        };
        // In a directory, modification times come from the clock of the machine that wrote each file. If that clock was
        // ahead, older backups can have a later modification time than `newest`. Apply the retention policy to those
        // backups as a separate sequence.
        let (mut earlier, later): (Vec<_>, Vec<_>) = found
            .into_iter()
            .partition(|found| found.modified_us <= newest.modified_us);
        earlier.retain(|found| *found != newest);
        earlier.push(newest);
        [earlier, later]
            .iter()
            .flat_map(|backups| self.select_expired_in_sequence(backups, clock))
            .collect()
    }

    /// Returns the names of the expired backups in `backups`, which must be in creation order. The last backup never
    /// expires.
    fn select_expired_in_sequence(&self, backups: &[ListedObject], clock: ClockSource) -> Vec<String> {
        let times_us: Vec<i64> = backups.iter().map(|backup| backup.modified_us).collect();
        let retention_us = self.days.map(days_to_us);
        let ages = clock.ages_us(&times_us, retention_us.unwrap_or(i64::MAX));
        let last = usize::try_from(self.last.unwrap_or(0)).unwrap_or(usize::MAX).max(1);
        let candidates = backups.iter().zip(ages).take(backups.len().saturating_sub(last));
        let old = candidates.filter(|(_, age_us)| retention_us.is_none_or(|retention_us| *age_us > retention_us));
        old.map(|(backup, _)| backup.name.clone()).collect()
    }
}
