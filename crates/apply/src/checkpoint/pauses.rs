//! Decides whether another [pause](crate::read_pause) is worthwhile after the WAL did not restart during the last one.

use std::time::Duration;

use sqlite::CheckpointProgress;
use tokio::time::Instant;
use tracing::debug;

use crate::read_pause::{PAUSE_MAX, ReadPause};

/// The time between the starts of two pauses doubles with each failure, up to this limit.
pub(super) const INTERVAL_MAX: Duration = Duration::from_secs(60);

/// The pauses since the WAL last restarted.
#[derive(Default)]
pub(super) struct PauseSchedule {
    last: Option<LastPause>,
}

#[derive(Clone, Copy)]
struct LastPause {
    started_at: Instant,
    /// The minimum time until the next pause.
    interval: Duration,
    /// The size of the WAL at the end of the pause.
    frames: u32,
}

impl PauseSchedule {
    /// Begins a pause, unless it is too early for another one. Returns whether a pause has begun.
    pub(super) fn try_begin(&mut self, pause: &ReadPause, progress: CheckpointProgress) -> bool {
        // Until the checkpoint has moved past the last pause, the long read, transaction or backup that outlasted that
        // pause is still open.
        let is_futile = |last: LastPause| progress.backfilled <= last.frames;
        if self
            .last
            .is_some_and(|last| is_futile(last) || last.started_at.elapsed() < last.interval)
        {
            return false;
        }
        debug!(
            frames = progress.log_frames,
            "delaying new reads so that the WAL can restart"
        );
        self.last = Some(LastPause {
            started_at: Instant::now(),
            interval: INTERVAL_MAX.min(2 * self.last.map_or(PAUSE_MAX, |last| last.interval)),
            frames: progress.log_frames,
        });
        pause.begin(None);
        true
    }

    /// Records the size of the WAL during a pause.
    pub(super) fn observe_wal(&mut self, frames: u32) {
        if let Some(last) = &mut self.last {
            last.frames = frames;
        }
    }
}
