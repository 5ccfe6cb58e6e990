//! The grace period: the week for which a restore can be undone, and for which a retired history and the previous
//! process's last backup are kept.
//!
//! The week is measured with the times of the history's backups, so that a wrong clock cannot end it:
//!
//! * The newest backup does not count, so one backup of a leader whose clock is ahead has no effect.
//! * The latest step of more than a month between two backups counts as zero, because it may be a clock jump.
//!
//! For example, after a restore on day 0 and daily backups from day 400 on, the week ends with the backup of day 408.

use crate::names::{Backup, BackupKind};
use crate::planner::Planner;

pub(super) const DAY_US: i64 = 24 * 3600 * 1_000_000;

const PERIOD_US: i64 = 7 * DAY_US;

/// The longest step that always counts. The backups in between may have expired, so it is long.
const STEP_MAX_US: i64 = 30 * DAY_US;

pub(super) struct GraceClock<'c> {
    /// The backups that measure the time, sorted by time.
    backups: Vec<&'c Backup>,
    /// The position in `backups` of the backup that follows the latest long step.
    after_long_step: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Grace<'c> {
    Running,
    /// The period is being measured from this backup. If the backup expired, the period would start over forever.
    RunningSince(&'c Backup),
    Over,
}

impl<'c> GraceClock<'c> {
    pub fn new(planner: &Planner<'c>) -> Self {
        let mut backups: Vec<&Backup> = Vec::new();
        for log in &planner.logs {
            backups.extend(log.backups.iter().filter(|backup| backup.kind != BackupKind::Foreign));
        }
        if let Some(newest) = backups.pop() {
            backups.retain(|backup| backup.taken_us <= newest.taken_us);
        }
        backups.sort_by_key(|backup| backup.taken_us);
        let mut after_long_step = None;
        for number in 1..backups.len() {
            if backups[number].taken_us - backups[number - 1].taken_us > STEP_MAX_US {
                after_long_step = Some(number);
            }
        }
        Self {
            backups,
            after_long_step,
        }
    }

    /// Returns the state of a grace period that began at `start_us`.
    pub fn measure(&self, start_us: i64) -> Grace<'c> {
        let first = self.backups.partition_point(|backup| backup.taken_us <= start_us);
        let Some(last) = self.backups[first..].last() else {
            return Grace::Running;
        };
        // Only this step may have to be skipped.
        let (step_start_us, after_step) = match self.after_long_step {
            Some(number) if number > first => (self.backups[number - 1].taken_us, self.backups[number]),
            _ => (start_us, self.backups[first]),
        };
        let step_us = after_step.taken_us.saturating_sub(step_start_us);
        let elapsed_us = last.taken_us.saturating_sub(start_us);
        if elapsed_us < PERIOD_US {
            Grace::Running
        } else if step_us > STEP_MAX_US && elapsed_us - step_us < PERIOD_US {
            Grace::RunningSince(after_step)
        } else {
            Grace::Over
        }
    }
}
