//! Checkpoints SQLite's WAL into the database file without stalling writes.
//!
//! SQLite can restart the WAL only after every frame has been copied, and under steady writes a background copy never
//! catches up. A checkpoint therefore has two phases. A background *backfill* copies most frames while the writer
//! continues. The writer then copies the last few frames itself, between two batches. For example, a backfill copies
//! 2,048 frames while 100 more are written, and the writer pauses only for those 100.
//!
//! ```text
//!  frames ≥ threshold ──► backfill ──► few left? ──► finish between two batches ──► the WAL restarts
//!                            ▲            │ no
//!                            └────────────┘
//! ```
//!
//! Large writes can arrive faster than backfills copy them, e.g. during an import. Once they have made the WAL very
//! large, the writer finishes the checkpoint regardless of how many frames are left, which limits the write rate to what
//! the disk sustains. This does not help while a reader blocks the checkpoint.
//!
//! A checkpoint copies only published commits, so the leader must empty its pipeline before the second phase. Clients
//! wait during that time, and a busy leader therefore lets the WAL grow larger between two checkpoints.
//!
//! Short queries leave their read snapshots open for the next query. A checkpoint cannot copy past an open snapshot, so
//! idle snapshots are closed before each copy. They are closed again after the last copy, so that any snapshot that is
//! open when the next transaction begins does not depend on the WAL.
//!
//! A restarted WAL reuses its file. A large write such as VACUUM makes that file *oversized*, so the restart also
//! truncates it. The restart of an oversized WAL does not wait for the next write, which a full disk might reject.
//!
//! The snapshots of interactive transactions can prevent the restart indefinitely, even if each transaction is short.
//! The response depends on how large the WAL has become:
//!
//! | WAL | Response |
//! | --- | --- |
//! | oversized | Delay new transactions until the open ones finish ([`TransactionPause`]), or retry later. |
//! | twice as large | Also abort transactions that have been open for [`ABORT_AGE_MIN`]. |
//! | oversized, and the disk is nearly full | Abort all transactions if a pause has not helped. |
//!
//! Reads are never delayed or aborted here (invariant D10). If they overlap, an oversized WAL restarts once writes stop
//! for as long as two reads take.

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use sqlite::Checkpointer;
use sqlite::{CheckpointProgress, DatabaseOptions, DatabaseWriter, Error, ForkPool, ReaderPool};
use tracing::{debug, warn};

use crate::apply::transaction_pause::TransactionPause;

/// Default WAL size that triggers a checkpoint, in frames (8 MiB with 4 KiB pages). The WAL, which crash recovery must
/// read, normally stays within a few times this size.
pub(super) const DEFAULT_THRESHOLD_FRAMES: u32 = 2048;
/// The writer finishes a checkpoint itself once at most this many frames remain to be copied. With 4 KiB pages this is
/// 1 MiB, which typically takes no longer to copy than the checkpoint's two fsyncs take.
const FINISH_FRAMES_MAX: u32 = 256;
/// Maximum number of frames that the writer copies itself when backfills are not catching up.
const FORCED_FINISH_FRAMES_MAX: u32 = 4096;
/// If backfills are not catching up when the WAL reaches this multiple of the checkpoint threshold, the writer copies
/// any number of frames itself. With the server's default threshold, this is 256 MiB.
const BACKPRESSURE_WAL_FACTOR: u32 = 64;
/// When the WAL has grown by this multiple of the checkpoint threshold, old interactive transactions are aborted,
/// because their read snapshots prevent the checkpoint from completing. With the server's default threshold of 4 MiB,
/// this is 64 MiB.
const TRANSACTION_ABORT_WAL_FACTOR: u32 = 16;
/// How long a transaction must have been open before it is aborted because of the WAL's size.
const ABORT_AGE_MIN: Duration = Duration::from_secs(10);
/// If the WAL did not restart during a pause, the next pause begins after the WAL has grown by this multiple of the
/// checkpoint threshold.
const PAUSE_RETRY_WAL_FACTOR: u32 = 2;
/// A WAL is oversized if it exceeds this multiple of the checkpoint threshold. Steady writes stay below this size, so
/// they do not pay for growing the file again after each restart.
const OVERSIZED_WAL_FACTOR: u32 = 8;
/// The multiple of the checkpoint threshold at which a leader that is receiving writes starts a checkpoint.
const BUSY_LEADER_WAL_FACTOR: u32 = 4;
/// After a reader blocks a checkpoint, the next attempt waits until the WAL has grown by `threshold_frames /
/// RETRY_GROWTH_DIVISOR` frames.
const RETRY_GROWTH_DIVISOR: u32 = 2;

/// The thread of a running backfill. The thread returns its [`Checkpointer`] for reuse, together with the result.
type BackfillThread = JoinHandle<(Checkpointer, Result<Option<CheckpointProgress>, Error>)>;

/// The checkpoint state of one database.
pub(super) struct Checkpoints {
    /// WAL size that triggers a checkpoint.
    threshold_frames: u32,
    /// The pool of read connections. Read snapshots that idle connections keep open are closed before a checkpoint.
    readers: Option<Arc<ReaderPool>>,
    /// The forks (private database views) of interactive transactions. An open fork holds a read snapshot, which
    /// prevents the WAL from restarting.
    pub(super) forks: Option<Arc<ForkPool>>,
    pause: Arc<TransactionPause>,
    /// The progress of the checkpoint when the latest pause began, or `None` if there was none since the WAL restarted.
    last_pause: Option<CheckpointProgress>,
    /// See [`crate::apply::Applier::set_disk_space_low`].
    pub(super) is_disk_space_low: bool,
    /// Whether the latest transaction was executed by the leader before its entries were in the log.
    pub(super) is_executing_ahead: bool,
    /// Whether the latest call to [`Self::advance`] could not finish a checkpoint because commits were pending.
    needs_empty_pipeline: bool,
    /// WAL size in frames when transactions were last aborted to free disk space.
    disk_abort_frames: u32,
    /// The checkpoint connection, kept for reuse while no backfill is running.
    idle_checkpointer: Option<Checkpointer>,
    running_backfill: Option<BackfillThread>,
    /// Number of WAL frames known to have been copied to the database file.
    backfilled: u32,
    /// Whether a backfill of the current checkpoint has finished.
    has_backfilled: bool,
    /// Number of WAL frames that were uncopied when the latest backfill started.
    backfill_frames: u32,
    /// The most frames that were added between two calls to [`Self::advance`] since the WAL restarted.
    largest_write_frames: u32,
    /// No checkpoint is attempted until the WAL has this many frames.
    retry_at_frames: u32,
    /// WAL size in frames at the previous call to [`Self::advance`]. If the WAL is smaller at the next call, SQLite has
    /// restarted the WAL.
    last_frames: u32,
    /// Whether the WAL had the same size at the previous two calls to [`Self::advance`].
    is_wal_idle: bool,
    /// WAL size in frames after the latest large write, or 0 if the WAL contains no such write. A write is large if it
    /// alone adds enough frames to make a WAL oversized. Only growth beyond this size aborts interactive transactions,
    /// because a transaction that began after the large write did not cause the earlier growth.
    large_write_end_frames: u32,
}

impl Checkpoints {
    /// Returns the initial state, with a checkpoint threshold of `threshold_frames`.
    pub(super) fn new(threshold_frames: u32) -> Self {
        Self {
            threshold_frames,
            readers: None,
            forks: None,
            pause: Arc::default(),
            last_pause: None,
            is_disk_space_low: false,
            is_executing_ahead: false,
            needs_empty_pipeline: false,
            disk_abort_frames: 0,
            idle_checkpointer: None,
            running_backfill: None,
            backfilled: 0,
            has_backfilled: false,
            backfill_frames: 0,
            largest_write_frames: 0,
            retry_at_frames: 0,
            last_frames: 0,
            is_wal_idle: false,
            large_write_end_frames: 0,
        }
    }

    /// See [`crate::apply::Applier::set_checkpoint_threshold`].
    pub(super) fn set_threshold(&mut self, frames: u32) {
        self.threshold_frames = frames;
    }

    /// See [`crate::apply::Applier::set_reader_pools`].
    pub(super) fn set_reader_pools(
        &mut self,
        readers: Arc<ReaderPool>,
        forks: Arc<ForkPool>,
        pause: Arc<TransactionPause>,
    ) {
        self.readers = Some(readers);
        self.forks = Some(forks);
        self.pause = pause;
    }

    /// Returns whether the next [`Self::advance`] may copy WAL frames to the database file, which also makes those
    /// frames durable.
    pub(super) fn will_copy_frames(&self, writer: &DatabaseWriter) -> bool {
        let is_idle = self.running_backfill.as_ref().is_none_or(JoinHandle::is_finished);
        (is_idle && self.should_checkpoint(writer.wal_position().frames)) || self.pause.is_active()
    }

    /// Returns whether to attempt a checkpoint of a WAL that has `frames` frames. The backoff after an attempt normally
    /// ends when the WAL has grown further. An oversized WAL that has stopped growing is retried regardless, because
    /// the next write may never come.
    fn should_checkpoint(&self, frames: u32) -> bool {
        let has_restarted = frames < self.last_frames;
        let is_idle = frames == self.last_frames && self.is_wal_idle;
        let is_deferred = self.is_executing_ahead && !is_idle && !self.is_disk_space_low && !self.has_backfilled;
        let factor = if is_deferred { BUSY_LEADER_WAL_FACTOR } else { 1 };
        (frames >= self.threshold_frames.saturating_mul(factor) && (has_restarted || frames >= self.retry_at_frames))
            || (frames > self.wal_file_frames_max() && is_idle)
    }

    /// Returns whether a checkpoint is waiting for the pending commits to be published.
    pub(super) fn needs_empty_pipeline(&self) -> bool {
        self.needs_empty_pipeline
    }

    fn wal_file_frames_max(&self) -> u32 {
        self.threshold_frames.saturating_mul(OVERSIZED_WAL_FACTOR)
    }

    /// Advances the checkpoint as far as possible without waiting for a background backfill. Must be called between two
    /// batches.
    ///
    /// If there is no disk space for the database to grow, the frames stay in the WAL until a later attempt.
    pub(super) fn advance(
        &mut self,
        writer: &mut DatabaseWriter,
        options: &DatabaseOptions,
        in_background: bool,
    ) -> Result<(), Error> {
        match self.try_advance(writer, options, in_background) {
            Err(error) if error.is_retryable() => {
                warn!(%error, "could not checkpoint the WAL; the WAL will keep growing until disk space or memory becomes \
                     available");
                self.back_off();
                Ok(())
            }
            result => result,
        }
    }

    fn try_advance(
        &mut self,
        writer: &mut DatabaseWriter,
        options: &DatabaseOptions,
        in_background: bool,
    ) -> Result<(), Error> {
        let frames = writer.wal_position().frames;
        self.needs_empty_pipeline = false;
        let growth_frames_max = self.threshold_frames.saturating_mul(TRANSACTION_ABORT_WAL_FACTOR);
        if frames < self.last_frames {
            self.reset();
            self.last_frames = 0;
            self.largest_write_frames = 0;
        }
        self.largest_write_frames = self.largest_write_frames.max(frames - self.last_frames);
        if frames - self.last_frames > self.wal_file_frames_max() {
            // A single large write does not abort interactive transactions. If the WAL was already over the growth
            // limit before this write, abort them, so that they cannot keep a whole series of large writes in the WAL.
            if self.last_frames >= growth_frames_max {
                self.abort_forks(ABORT_AGE_MIN);
            }
            // A restart is normally detected by the WAL shrinking. A large write can restart the WAL and still leave it
            // larger than before, so assume that the WAL has restarted.
            self.reset();
            self.large_write_end_frames = frames;
        }
        let should_checkpoint = self.should_checkpoint(frames);
        self.is_wal_idle = frames == self.last_frames;
        self.last_frames = frames;
        self.poll_backfill()?;
        if self.running_backfill.is_some() {
            return Ok(());
        }
        if !self.pause.is_active() {
            let is_backing_off = frames < self.retry_at_frames;
            if !should_checkpoint || (is_backing_off && frames <= self.wal_file_frames_max()) {
                return Ok(());
            }
            let is_growing = !self.is_wal_idle && !is_backing_off;
            if is_growing && frames - self.large_write_end_frames >= growth_frames_max {
                self.abort_forks(ABORT_AGE_MIN);
            }
            if frames > self.wal_file_frames_max() && self.has_open_forks() {
                self.pause_or_abort_transactions();
            }
        }
        // During a pause, wait for the open transactions. A backfill would still be running when they finish.
        if self.pause.is_active() && self.has_open_forks() {
            return Ok(());
        }
        self.copy_frames(writer, options, in_background)
    }

    /// Handles transactions that are open while the WAL is oversized.
    fn pause_or_abort_transactions(&mut self) {
        let frames = self.last_frames;
        let backfilled = self.backfilled;
        let retry_growth = self.threshold_frames.saturating_mul(PAUSE_RETRY_WAL_FACTOR);
        // If no frame could be copied since the previous pause, a long transaction, read or backup still has the same
        // snapshot open, and another pause would not help.
        let should_retry =
            |last: CheckpointProgress| frames - last.log_frames >= retry_growth && backfilled > last.backfilled;
        if self.last_pause.is_none_or(should_retry) {
            debug!(frames, "delaying new transactions so that the WAL can restart");
            self.last_pause = Some(CheckpointProgress {
                log_frames: frames,
                backfilled,
            });
            self.pause.begin();
        } else if self.is_disk_space_low && frames > self.disk_abort_frames {
            // One abort per WAL size is enough. Without further writes, later snapshots do not prevent the restart.
            self.disk_abort_frames = frames;
            self.abort_forks(Duration::ZERO);
        }
    }

    /// Copies frames to the database file, on this thread if few remain, and otherwise with a backfill.
    fn copy_frames(
        &mut self,
        writer: &mut DatabaseWriter,
        options: &DatabaseOptions,
        in_background: bool,
    ) -> Result<(), Error> {
        self.close_idle_snapshots();
        let remaining = self.last_frames.saturating_sub(self.backfilled);
        // If writes have added many frames during a backfill, another backfill would not help much. Pause the writer for
        // longer instead, and finish the checkpoint now. Do the same while new transactions are waiting.
        if remaining <= FINISH_FRAMES_MAX
            || ((self.has_backfilled || self.pause.is_active()) && remaining <= FORCED_FINISH_FRAMES_MAX)
            || self.needs_backpressure(remaining)
        {
            return self.finish_checkpoint(writer, options);
        }
        self.backfill_frames = remaining;
        let mut checkpointer = self.take_checkpointer(writer, options)?;
        if in_background {
            let thread = thread::Builder::new().name("checkpoint".to_owned());
            let running = thread.spawn(move || {
                let result = checkpointer.backfill();
                (checkpointer, result)
            });
            self.running_backfill = Some(running.map_err(Error::io("start the checkpoint thread"))?);
            return Ok(());
        }
        let result = checkpointer.backfill()?;
        self.idle_checkpointer = Some(checkpointer);
        self.record_backfill(result);
        self.finish_checkpoint(writer, options)
    }

    /// Returns whether the WAL keeps growing because writes outpace the backfills, which have left `remaining` frames.
    /// One large write, such as VACUUM, does not count, so the writes that follow it do not wait for its checkpoint.
    fn needs_backpressure(&self, remaining: u32) -> bool {
        let is_outpaced = self.has_backfilled && remaining > self.backfill_frames / 2;
        let frames_max = self.threshold_frames.saturating_mul(BACKPRESSURE_WAL_FACTOR);
        is_outpaced && self.last_frames > frames_max.max(self.largest_write_frames.saturating_mul(2))
    }

    /// Waits for a running backfill, and returns fresh state with the same configuration for the next database.
    pub(super) fn join_and_reset(mut self) -> Result<Self, Error> {
        if let Some(running) = self.running_backfill.take() {
            join_backfill(running)?;
        }
        let mut next = Self::new(self.threshold_frames);
        next.readers = self.readers.take();
        next.forks = self.forks.take();
        next.pause = self.pause.clone();
        Ok(next)
    }

    /// Waits for a running backfill to finish. The next [`Self::advance`] handles its result.
    #[cfg(test)]
    pub(super) fn wait_for_backfill(&self) {
        while self
            .running_backfill
            .as_ref()
            .is_some_and(|running| !running.is_finished())
        {
            thread::yield_now();
        }
    }

    fn poll_backfill(&mut self) -> Result<(), Error> {
        if let Some(running) = self.running_backfill.take_if(|running| running.is_finished()) {
            let (checkpointer, result) = join_backfill(running)?;
            self.idle_checkpointer = Some(checkpointer);
            self.record_backfill(result);
            if result.is_some_and(|result| result.is_blocked_by_reader()) {
                self.back_off();
            }
        }
        Ok(())
    }

    fn record_backfill(&mut self, result: Option<CheckpointProgress>) {
        if let Some(result) = result {
            self.backfilled = result.backfilled;
            self.has_backfilled = true;
        }
    }

    fn take_checkpointer(&mut self, writer: &DatabaseWriter, options: &DatabaseOptions) -> Result<Checkpointer, Error> {
        let idle = self.idle_checkpointer.take();
        idle.map_or_else(|| Checkpointer::open(writer.path(), options), Ok)
    }

    fn finish_checkpoint(&mut self, writer: &mut DatabaseWriter, options: &DatabaseOptions) -> Result<(), Error> {
        if writer.pending_frames().is_some() {
            self.needs_empty_pipeline = true;
            return Ok(());
        }
        let mut checkpointer = self.take_checkpointer(writer, options)?;
        let result = checkpointer.finish()?;
        self.close_idle_snapshots();
        self.record_backfill(result);
        writer.set_wal_size_limit(self.wal_file_frames_max())?;
        // A commit that cannot restart the WAL would append to it. New readers would then need the WAL again, so
        // overlapping readers could keep it oversized forever.
        let is_complete = result.is_some_and(|result| !result.is_blocked_by_reader());
        if self.last_frames > self.wal_file_frames_max() && is_complete && !checkpointer.has_wal_readers() {
            writer.restart_wal()?;
            self.pause.end();
        }
        self.idle_checkpointer = Some(checkpointer);
        // The next transaction restarts the WAL, unless a reader still needs it. In that case, wait for the WAL to grow
        // before trying again.
        self.back_off();
        Ok(())
    }

    fn close_idle_snapshots(&self) {
        if let Some(readers) = &self.readers {
            readers.release_idle_snapshots();
        }
    }

    fn has_open_forks(&self) -> bool {
        self.forks.as_ref().is_some_and(|forks| forks.has_open_snapshots())
    }

    /// Aborts the interactive transactions whose snapshots have been open for at least `age_min`.
    fn abort_forks(&self, age_min: Duration) {
        let count = self.forks.as_ref().map_or(0, |forks| forks.abort_older_than(age_min));
        if count > 0 {
            warn!(
                count,
                is_disk_space_low = self.is_disk_space_low,
                "aborted interactive transactions because they were blocking WAL checkpoints"
            );
        }
    }

    /// Postpones the next checkpoint attempt until the WAL has grown further. If a reader blocked this attempt, that
    /// reader may have finished by then.
    fn back_off(&mut self) {
        self.retry_at_frames = self.last_frames + self.threshold_frames / RETRY_GROWTH_DIVISOR;
        self.has_backfilled = false;
    }

    fn reset(&mut self) {
        self.backfilled = 0;
        self.has_backfilled = false;
        self.retry_at_frames = 0;
        self.large_write_end_frames = 0;
        self.last_pause = None;
        self.disk_abort_frames = 0;
        self.pause.end();
    }
}

impl Drop for Checkpoints {
    fn drop(&mut self) {
        if let Some(running) = self.running_backfill.take() {
            // There is no caller left to handle an error, and the next startup recovers from the intact WAL.
            drop(join_backfill(running));
        }
    }
}

fn join_backfill(running: BackfillThread) -> Result<(Checkpointer, Option<CheckpointProgress>), Error> {
    let (checkpointer, result) = running.join().map_err(|_| Error::NodeFailure {
        what: "checkpoint".to_owned(),
        message: "the checkpoint thread panicked".to_owned(),
    })?;
    Ok((checkpointer, result?))
}
