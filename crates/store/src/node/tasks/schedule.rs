//! Remembers across restarts when recurring work, such as a verification or a VACUUM, last ran.

use std::path::{Path, PathBuf};
use std::time::Duration;

use common::state_file::StateFileFormat;
use prost::Message;
use tokio::time::Instant;
use tracing::warn;

#[cfg(test)]
mod tests;

/// How often to check whether a scheduled statement, such as VACUUM, is due.
pub(super) const SCHEDULE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a scheduled statement may wait for other writes and for a quorum.
pub(super) const SCHEDULED_STATEMENT_TIMEOUT: Duration = Duration::from_secs(3600);

/// A persistent schedule for recurring work such as verification. The next run is due one interval after the last run,
/// even across restarts.
///
/// The wall-clock time of the last run is stored in a file in the data directory. A clock jump can make the next run
/// early, or delay it once by up to an interval. A power failure can have the same effect, because the file is not
/// fsynced. This is deliberate: a failed fsync would have to stop the node (invariant D5), and the file is not
/// important enough for that.
#[derive(Debug)]
pub(crate) struct PersistentSchedule {
    path: PathBuf,
    /// Time between runs. Zero disables the schedule.
    interval: Duration,
    /// When this process last started a run, or when the schedule was opened if there has been no run since.
    last: Instant,
    /// How much of the interval had already elapsed at `last`.
    elapsed: Duration,
}

impl PersistentSchedule {
    /// Loads the schedule from `file` in the data directory `dir`. `now_us` is the wall-clock time that corresponds to
    /// `now`.
    pub(crate) fn open(dir: &Path, file: &str, interval: Duration, now: Instant, now_us: i64) -> Self {
        let path = dir.join(file);
        let found: Option<LastRun> = SCHEDULE_FORMAT.read(&path).unwrap_or_else(|error| {
            warn!(%error, file, "could not read the time when a scheduled task last ran");
            None
        });
        let mut schedule = Self {
            path,
            interval,
            last: now,
            elapsed: Duration::ZERO,
        };
        match found {
            Some(last_run) if last_run.at_us <= now_us => {
                schedule.elapsed = Duration::from_micros(now_us.abs_diff(last_run.at_us)).min(interval);
            }
            // Overwrite a timestamp in the future, which would otherwise postpone the next run at every startup.
            Some(_) | None => schedule.save_last_run(now_us),
        }
        schedule
    }

    /// Returns whether the next run is due at `now`.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        !self.interval.is_zero() && self.elapsed + now.duration_since(self.last) >= self.interval
    }

    /// Records that a run started at `last`. Does nothing if `last` is `None` or is not later than the recorded run.
    /// `now_us` is the current wall-clock time.
    pub(crate) fn record_run(&mut self, last: Option<Instant>, now_us: i64) {
        if let Some(last) = last.filter(|last| *last > self.last) {
            self.last = last;
            self.elapsed = Duration::ZERO;
            self.save_last_run(now_us);
        }
    }

    fn save_last_run(&self, at_us: i64) {
        if let Err(error) = SCHEDULE_FORMAT.write_unsynced(&self.path, &LastRun { at_us }) {
            warn!(%error, "could not save the time when a scheduled task last ran; a restart will delay the task's next run");
        }
    }
}

pub(crate) const SCHEDULE_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLVRF",
    version: 1,
};

/// The contents of a schedule file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct LastRun {
    /// When the last run started, or when the schedule was created, in microseconds since the Unix epoch.
    #[prost(int64, tag = "1")]
    at_us: i64,
}
