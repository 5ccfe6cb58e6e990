//! Decides when an entry that a node could not reproduce needs an extra backup.
//!
//! If a follower computes another result for entry 240 than the leader has logged, the leader may have the only copy of
//! that result, and a replay of the log archive will probably stop at entry 240 too. A backup at or after that entry
//! protects the result, and restores of later states begin with that backup.
//!
//! A statement can differ every time that it runs, so these backups are rate-limited. A backup that is not allowed yet
//! is deferred.

use std::time::Duration;

use tokio::time::Instant;
use tracing::warn;

use crate::log::Log;
use crate::names::{Backup, BackupKind};
use crate::scheduler::session::{Notice, Session};
use crate::timestamp::to_system_time;

// Only debug builds with this feature can inject a different result. The `slow` stage of `.ci/run` runs these tests.
#[cfg(test)]
#[cfg(all(debug_assertions, feature = "mutations"))]
mod tests;

/// The extra backups for unreproduced entries during one term.
pub(super) struct UnreproducedBackups<'s> {
    session: &'s Session<'s>,
    /// The index of the newest backup from which restores can begin.
    base_index: Option<u64>,
    /// When the next backup may begin, or `None` until the catalog has been reviewed.
    allowed_at: Option<Instant>,
    is_deferral_reported: bool,
}

impl<'s> UnreproducedBackups<'s> {
    pub fn new(session: &'s Session<'s>) -> Self {
        Self {
            session,
            base_index: None,
            allowed_at: None,
            is_deferral_reported: false,
        }
    }

    /// Adds this node's latest unreproduced entry to the status, which the followers copy.
    pub fn publish_index(&self) {
        let index = self.session.node.backups().unreproduced_index();
        self.session
            .status
            .update(|status| status.unreproduced_index = status.unreproduced_index.max(index));
    }

    /// Reviews the backups of the cluster's current `log`, which is `None` if its history has not begun.
    pub fn review(&mut self, log: Option<&Log<'_>>) {
        let is_archiving = self.session.config.archive_delay.is_some();
        let is_base = |backup: &Backup| backup.is_replayable || !is_archiving;
        let base = log.and_then(|log| log.find_newest(0..=u64::MAX, &self.session.access(), is_base));
        self.base_index = base.map(|base| base.point.index);
        if self.allowed_at.is_none() {
            let age = log.and_then(find_age_of_last_extra_backup).unwrap_or(Duration::MAX);
            self.allowed_at = Some(Instant::now() + self.interval().saturating_sub(age));
        }
    }

    /// Returns whether a backup is needed and allowed now.
    pub fn check_due(&mut self) -> bool {
        let index = self
            .session
            .status
            .current_state()
            .and_then(|state| state.unreproduced_index);
        let uncovered = index.filter(|index| Some(*index) > self.base_index);
        let Some((index, allowed_at)) = uncovered.zip(self.allowed_at) else {
            if std::mem::take(&mut self.is_deferral_reported) {
                self.session.set_notice(Notice::DeferredBackup, None);
            }
            return false;
        };
        let delay = allowed_at.duration_since(Instant::now());
        if !delay.is_zero() && !std::mem::replace(&mut self.is_deferral_reported, true) {
            self.report_deferral(index, delay);
        }
        delay.is_zero()
    }

    fn report_deferral(&self, index: u64, delay: Duration) {
        warn!(
            index,
            delay_s = delay.as_secs(),
            "deferring the backup of an entry that a node could not reproduce; to take it now, run `quorlite backup now`"
        );
        // Without a log archive, no restore replays the entry.
        if self.session.config.archive_delay.is_some() {
            let text = format!(
                "the newest state may not be restorable until the next backup, because a node could not reproduce \
                 entry {index}; run `quorlite backup now`"
            );
            self.session.set_notice(Notice::DeferredBackup, Some(text));
        }
    }

    /// Records that a due backup, which began at `started`, has been stored.
    pub fn record_backup(&mut self, started: Instant) {
        self.allowed_at = Some(started + self.interval());
    }

    fn interval(&self) -> Duration {
        self.session.config.limits.unreproduced_backup_interval
    }
}

/// Returns how long ago an earlier leader took an extra backup. The catalog does not record the reason for such a
/// backup, so each one counts.
fn find_age_of_last_extra_backup(log: &Log<'_>) -> Option<Duration> {
    let is_extra = |backup: &&&Backup| backup.kind == BackupKind::Extra && !backup.is_initial();
    let last = log.backups.iter().rfind(is_extra)?;
    // A time in the future comes from a wrong clock, and must not postpone backups.
    to_system_time(last.taken_us).elapsed().ok()
}
