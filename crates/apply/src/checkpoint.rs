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
//! Overlapping reads can prevent the restart indefinitely. Once the WAL is oversized, new reads are therefore briefly
//! delayed ([`crate::read_pause`]). At a hard limit, the reads that outlast such a pause are canceled; see `limit`.

mod limit;
mod options;
mod pauses;

use std::thread::JoinHandle;
use std::{mem, thread};

use sqlite::write::maintenance;
use sqlite::{CheckpointProgress, Checkpointer, DatabaseWriter, Error, WalPosition};
use tracing::{debug, warn};

use crate::changes::ChangeLog;
use crate::checkpoint::limit::{CancelScope, ForcedPauses};
use crate::checkpoint::pauses::PauseSchedule;

pub use crate::checkpoint::limit::WalBudget;
pub use crate::checkpoint::options::{BackfillMode, CheckpointOptions, DEFAULT_THRESHOLD_FRAMES};

/// The writer finishes a checkpoint itself once at most this many frames remain to be copied. With 4 KiB pages this is
/// 1 MiB, which typically takes no longer to copy than the checkpoint's two fsyncs take.
const FINISH_FRAMES_MAX: u32 = 256;
/// Maximum number of frames that the writer copies itself when backfills are not catching up.
const FORCED_FINISH_FRAMES_MAX: u32 = 4096;
/// Maximum number of frames that the writer copies itself during a pause, which leaves little time for backfills.
const PAUSED_FINISH_FRAMES_MAX: u32 = 16_384;
/// If backfills are not catching up when the WAL reaches this multiple of the checkpoint threshold, the writer copies
/// any number of frames itself. With the server's default threshold, this is 256 MiB.
const BACKPRESSURE_WAL_FACTOR: u32 = 64;
/// The multiple of the checkpoint threshold at which a leader that is receiving writes starts a checkpoint.
const BUSY_LEADER_WAL_FACTOR: u32 = 4;
/// The multiple of the checkpoint threshold above which a WAL is oversized while disk space is low.
const LOW_DISK_WAL_FACTOR: u32 = 2;
/// After a reader blocks a checkpoint, the next attempt waits until the WAL has grown by `threshold_frames /
/// RETRY_GROWTH_DIVISOR` frames.
const RETRY_GROWTH_DIVISOR: u32 = 2;

/// The checkpoint state of one database.
pub(crate) struct Checkpoints {
    options: CheckpointOptions,
    /// The end of the WAL when the database was opened.
    opened_at: WalPosition,
    frame_bytes: u64,
    cycle: WalCycle,
    worker: Worker,
    /// How far the WAL had been checkpointed when a reader in another process was first seen, while there is such a reader.
    outside_reader_at: Option<WalPosition>,
    /// See [`crate::Applier::set_disk_space_low`].
    pub(crate) is_disk_space_low: bool,
    pub(crate) budget: WalBudget,
    /// Whether the latest transaction was executed by the leader before its entries were in the log.
    pub(crate) is_executing_ahead: bool,
    /// Lets a test request a stack that is too large for the thread of a backfill to start.
    #[cfg(test)]
    pub(crate) thread_stack_bytes: usize,
}

/// What has happened since the WAL last restarted. The head reports each restart, which begins a new cycle.
#[derive(Default)]
struct WalCycle {
    /// See [`WalPosition::restarts`].
    restarts: u64,
    /// WAL size at the latest call to [`Checkpoints::advance`].
    frames: u32,
    /// Number of consecutive calls that found this size unchanged.
    idle_calls: u32,
    /// The most frames that were added between two calls.
    largest_write_frames: u32,
    /// Number of frames known to have been copied to the database file.
    backfilled: u32,
    /// If a backfill of the current checkpoint has finished, the number of frames that it had to copy.
    last_backfill_frames: Option<u32>,
    /// No checkpoint is attempted until the WAL has this many frames.
    retry_at_frames: u32,
    /// Whether the latest call could not finish a checkpoint because commits were pending.
    needs_empty_pipeline: bool,
    pauses: PauseSchedule,
    forced_pauses: ForcedPauses,
    /// Whether a write would be rejected without the disk space of the WAL.
    is_space_needed: bool,
    /// Whether the WAL should restart regardless of its size. It contains a corrupt frame, or a VACUUM, after which the
    /// database file shrinks only in a checkpoint, or it keeps a sole voter from purging its log.
    is_urgent: bool,
}

impl WalCycle {
    fn progress(&self) -> CheckpointProgress {
        CheckpointProgress {
            log_frames: self.frames,
            backfilled: self.backfilled,
        }
    }
}

/// The connection that copies frames.
#[derive(Default)]
enum Worker {
    #[default]
    Closed,
    Idle(Checkpointer),
    Backfilling {
        thread: BackfillThread,
        /// The cycle in which the backfill started.
        restarts: u64,
        /// Number of frames that were uncopied at that time.
        frames: u32,
    },
}

/// The thread of a running backfill. The thread returns its [`Checkpointer`] for reuse, together with the result.
type BackfillThread = JoinHandle<(Checkpointer, Result<Option<CheckpointProgress>, Error>)>;

impl Checkpoints {
    /// Returns the initial state for the database of `writer`.
    pub(crate) fn new(options: CheckpointOptions, writer: &DatabaseWriter) -> Self {
        Self {
            options,
            opened_at: writer.wal().position(),
            frame_bytes: writer.wal().frame_bytes(),
            cycle: WalCycle::default(),
            worker: Worker::Closed,
            outside_reader_at: None,
            is_disk_space_low: false,
            budget: WalBudget::Bytes(u64::MAX),
            is_executing_ahead: false,
            #[cfg(test)]
            thread_stack_bytes: 2 << 20,
        }
    }

    pub(crate) fn options(&self) -> &CheckpointOptions {
        &self.options
    }

    /// Returns whether a checkpoint is waiting for the pending commits to be published.
    pub(crate) fn needs_empty_pipeline(&self) -> bool {
        self.cycle.needs_empty_pipeline
    }

    /// Looks for readers in other processes, and returns whether they have pinned the WAL: they were present at every
    /// call while the WAL grew by more than the checkpoint threshold without restarting. Unlike the node's own readers,
    /// they cannot be canceled.
    pub(crate) fn check_outside_readers(&mut self, writer: &DatabaseWriter) -> bool {
        let end = writer.wal().position();
        let threshold = self.options.threshold_frames;
        let found = (end.frames > threshold)
            .then(|| writer.wal().find_outside_reader())
            .flatten();
        let earlier = self.outside_reader_at.filter(|at| at.restarts == end.restarts);
        self.outside_reader_at = found.map(|found| earlier.unwrap_or(found));
        self.is_pinned_from_outside(end.frames)
    }

    fn is_pinned_from_outside(&self, frames: u32) -> bool {
        self.outside_reader_at
            .is_some_and(|at| frames.saturating_sub(at.frames) > self.options.threshold_frames)
    }

    /// Requests a checkpoint regardless of the size of the WAL, in which a VACUUM ends at `position`.
    pub(crate) fn record_vacuum(&mut self, position: WalPosition) {
        self.observe_wal(position);
        self.cycle.is_urgent = true;
        self.cycle.retry_at_frames = 0;
    }

    /// See [`crate::Applier::request_wal_restart`]. The backoff stays in effect, because the request is repeated for as
    /// long as a reader prevents the restart.
    pub(crate) fn request_restart(&mut self) {
        self.cycle.is_urgent = true;
    }

    /// See [`crate::Applier::reclaim_wal`].
    pub(crate) fn reclaim_wal(&mut self, position: WalPosition) -> bool {
        self.observe_wal(position);
        let is_pending = self.options.has_open_reads() || self.options.pause.is_active() || self.is_backfilling();
        let can_reclaim = is_pending && self.cycle.frames > self.low_disk_frames_max() && self.budget_bytes().is_some();
        self.cycle.is_space_needed |= can_reclaim;
        can_reclaim
    }

    /// Returns how large reads may let the WAL become, or `None` if canceling them would not let it restart.
    fn budget_bytes(&self) -> Option<u64> {
        match self.budget {
            WalBudget::Claimed => None,
            WalBudget::Bytes(_) if self.is_pinned_from_outside(self.cycle.frames) => None,
            WalBudget::Bytes(_) if self.cycle.is_space_needed => Some(0),
            WalBudget::Bytes(bytes) => Some(bytes),
        }
    }

    fn is_backfilling(&self) -> bool {
        matches!(self.worker, Worker::Backfilling { .. })
    }

    /// Advances the checkpoint as far as possible without waiting for a background backfill. Must be called between two
    /// batches. Copying frames makes them durable, so the checkpoint fsyncs `changes` first.
    ///
    /// If there is no disk space for the database to grow, no thread for a backfill, or a corrupt frame, the frames stay
    /// in the WAL until a later attempt.
    pub(crate) fn advance(&mut self, writer: &mut DatabaseWriter, changes: Option<&ChangeLog>) -> Result<(), Error> {
        if writer.wal().has_replaced_corrupt_frame() {
            self.observe_wal(writer.wal().position());
            self.cycle.is_urgent = true;
        }
        let advanced = match self.prepare_copy(writer.wal().position()) {
            Ok(true) => self.copy_frames(writer, changes),
            other => other.map(drop),
        };
        self.back_off_if_recoverable(advanced)
    }

    /// Copies the whole WAL on this thread, and restarts it. Returns whether the database file now has every commit,
    /// which a pending commit, a reader, a full disk or a corrupt frame prevents.
    ///
    /// Without the restart, the next startup would reject a WAL in which any of the copied frames is corrupt.
    pub(crate) fn complete(&mut self, writer: &mut DatabaseWriter, changes: Option<&ChangeLog>) -> Result<bool, Error> {
        if writer.wal().pending_frames().is_some() {
            return Ok(false);
        }
        self.close()?;
        self.observe_wal(writer.wal().position());
        self.options.close_idle_snapshots();
        // The checkpoint would fail if it were the first to find a replaced corrupt frame, and a stopping node cannot retry.
        writer.wal().detect_corruption();
        let was_urgent = mem::replace(&mut self.cycle.is_urgent, true);
        let finished = self.finish_checkpoint(writer, changes);
        self.cycle.is_urgent = was_urgent;
        self.back_off_if_recoverable(finished)?;
        Ok(self.cycle.backfilled >= self.cycle.frames)
    }

    /// Postpones the checkpoint if its `result` is an error that a later attempt may not have. Returns any other error.
    fn back_off_if_recoverable(&mut self, result: Result<(), Error>) -> Result<(), Error> {
        match result {
            Err(error) if error.is_retryable() => {
                warn!(%error, "could not checkpoint the WAL; the WAL will keep growing until the resource becomes \
                     available");
                self.back_off();
                Ok(())
            }
            // The checksums have reported the corrupt frame. A write may replace it, or else a resync or a restart
            // does.
            Err(error @ Error::CorruptDatabase { .. }) => {
                debug!(%error, "could not checkpoint the WAL");
                self.back_off();
                Ok(())
            }
            result => result,
        }
    }

    /// Updates the state for a WAL that ends at `position`, and returns whether frames should be copied now.
    fn prepare_copy(&mut self, position: WalPosition) -> Result<bool, Error> {
        self.cycle.needs_empty_pipeline = false;
        // Leave a database alone until it has been written, because the node may have started in quarantine. Such a
        // node never reports low disk space. On other nodes, the first write may need the space of the WAL.
        if position == self.opened_at && !self.is_disk_space_low {
            return Ok(false);
        }
        self.observe_wal(position);
        let is_due = self.is_checkpoint_due();
        self.poll_backfill()?;
        self.enforce_limit();
        if self.is_backfilling() {
            return Ok(false);
        }
        let is_oversized = self.is_oversized();
        let Self { options, cycle, .. } = self;
        if !options.pause.is_active() {
            let is_backing_off = cycle.frames < cycle.retry_at_frames;
            if !is_due || (is_backing_off && !is_oversized && !cycle.is_urgent) {
                return Ok(false);
            }
            if !is_oversized || !self.try_pause() {
                return Ok(true);
            }
        }
        self.cycle.pauses.observe_wal(self.cycle.frames);
        // During a pause, wait for the open reads. A backfill would still be running when they finish.
        let has_open_reads = self.options.has_open_reads();
        if has_open_reads {
            self.options.pause.record_open_reads();
        } else {
            self.cycle.forced_pauses.record_drained(self.cycle.frames);
        }
        Ok(!has_open_reads)
    }

    /// If the WAL has reached its hard limit, begins a pause, or cancels the reads whose grace period has ended.
    fn enforce_limit(&mut self) {
        if !self.is_oversized() {
            return;
        }
        let cancel_at = self.options.pause.take_due_cancellation();
        let wal_bytes = u64::from(self.cycle.frames) * self.frame_bytes;
        let largest_write_bytes = u64::from(self.cycle.largest_write_frames) * self.frame_bytes;
        let Some(budget_bytes) = self.budget_bytes() else {
            return;
        };
        let Some(scope) = CancelScope::for_wal(wal_bytes, largest_write_bytes, budget_bytes) else {
            return;
        };
        if let Some(cancel_at) = cancel_at {
            // A long write may have delayed this call. Spare the reads that have begun in the meantime.
            scope.cancel_reads(&self.options, cancel_at.elapsed());
        } else if !self.options.pause.is_active() && !self.is_backfilling() && scope.has_open_reads(&self.options) {
            let progress = self.cycle.progress();
            self.cycle
                .forced_pauses
                .begin_if_useful(&self.options.pause, scope, progress);
        }
    }

    /// Begins a pause if that may let the oversized WAL restart, and returns whether it has begun.
    fn try_pause(&mut self) -> bool {
        let Self { options, cycle, .. } = self;
        // Inline queries are not tracked. Unlike a backup, they let each attempt copy almost the whole WAL.
        let is_nearly_copied = cycle.frames.saturating_sub(cycle.backfilled) <= options.threshold_frames;
        let may_have_inline_reads = cycle.retry_at_frames > 0 && cycle.idle_calls == 0 && is_nearly_copied;
        let progress = cycle.progress();
        (options.has_open_reads() || may_have_inline_reads) && cycle.pauses.try_begin(&options.pause, progress)
    }

    /// Returns the number of frames above which the WAL is oversized. A nearly full disk cannot afford the usual size.
    fn wal_frames_max(&self) -> u32 {
        if self.is_disk_space_low {
            return self.low_disk_frames_max();
        }
        let budget_frames = self.budget_bytes().unwrap_or(u64::MAX) / self.frame_bytes;
        let budget_frames = u32::try_from(budget_frames).unwrap_or(u32::MAX);
        budget_frames.clamp(self.low_disk_frames_max(), self.options.wal_frames_max())
    }

    fn low_disk_frames_max(&self) -> u32 {
        self.options
            .scale_threshold(LOW_DISK_WAL_FACTOR)
            .min(DEFAULT_THRESHOLD_FRAMES)
    }

    fn is_oversized(&self) -> bool {
        self.cycle.frames > self.wal_frames_max()
    }

    /// Returns whether the WAL is oversized, although a checkpoint has been attempted.
    pub(crate) fn is_wal_held(&self) -> bool {
        self.is_oversized() && self.cycle.retry_at_frames > 0
    }

    fn observe_wal(&mut self, position: WalPosition) {
        let Self { options, cycle, .. } = self;
        if position.restarts != cycle.restarts {
            *cycle = WalCycle {
                restarts: position.restarts,
                ..WalCycle::default()
            };
            options.pause.end();
        }
        let before = mem::replace(&mut cycle.frames, position.frames);
        cycle.idle_calls = if cycle.frames == before {
            cycle.idle_calls.saturating_add(1)
        } else {
            0
        };
        // The WAL is shorter after pending commits were discarded.
        let added = cycle.frames.saturating_sub(before);
        cycle.largest_write_frames = cycle.largest_write_frames.max(added);
    }

    /// Returns whether to attempt a checkpoint. The backoff after an attempt normally ends when the WAL has grown
    /// further. An oversized WAL that has stopped growing is retried regardless, because the next write may never come.
    fn is_checkpoint_due(&self) -> bool {
        let cycle = &self.cycle;
        if cycle.is_urgent && (cycle.retry_at_frames == 0 || cycle.idle_calls > 0) {
            return true;
        }
        let is_idle = cycle.idle_calls >= 2;
        let is_deferred =
            self.is_executing_ahead && !is_idle && !self.is_disk_space_low && cycle.last_backfill_frames.is_none();
        let factor = if is_deferred { BUSY_LEADER_WAL_FACTOR } else { 1 };
        let threshold = self.options.scale_threshold(factor).min(self.wal_frames_max());
        cycle.frames >= threshold.max(cycle.retry_at_frames) || (is_idle && self.is_oversized())
    }

    /// Copies frames to the database file, on this thread if few remain or one is corrupt, and otherwise with a backfill.
    fn copy_frames(&mut self, writer: &mut DatabaseWriter, changes: Option<&ChangeLog>) -> Result<(), Error> {
        self.options.close_idle_snapshots();
        let remaining = self.cycle.frames.saturating_sub(self.cycle.backfilled);
        // If writes have added many frames during a backfill, another backfill would not help much. Pause the writer for
        // longer instead, and finish the checkpoint now.
        let remaining_max = if self.options.pause.is_active() {
            PAUSED_FINISH_FRAMES_MAX
        } else if self.cycle.last_backfill_frames.is_some() {
            FORCED_FINISH_FRAMES_MAX
        } else {
            FINISH_FRAMES_MAX
        };
        if remaining <= remaining_max || self.needs_backpressure(remaining) || writer.wal().has_corrupt_frame() {
            return self.finish_checkpoint(writer, changes);
        }
        let mut checkpointer = self.take_checkpointer(writer, changes)?;
        let published_index = writer.published_index();
        if self.options.backfill == BackfillMode::Inline {
            let progress = checkpointer.backfill(published_index)?;
            self.worker = Worker::Idle(checkpointer);
            self.record_backfill(progress, remaining);
            return self.finish_checkpoint(writer, changes);
        }
        let builder = thread::Builder::new().name("checkpoint".to_owned());
        #[cfg(test)]
        let builder = builder.stack_size(self.thread_stack_bytes);
        let spawned = builder.spawn(move || {
            let result = checkpointer.backfill(published_index);
            (checkpointer, result)
        });
        // For example, a burst of queries can use up the process limit of a container.
        let thread = spawned.map_err(|error| Error::ResourceExhausted {
            what: "start the checkpoint thread".to_owned(),
            message: error.to_string(),
            is_disk_full: false,
        })?;
        self.worker = Worker::Backfilling {
            thread,
            restarts: self.cycle.restarts,
            frames: remaining,
        };
        Ok(())
    }

    /// Returns whether the WAL keeps growing because writes outpace the backfills, which have left `remaining` frames.
    /// One large write, such as VACUUM, does not count, so the writes that follow it do not wait for its checkpoint.
    fn needs_backpressure(&self, remaining: u32) -> bool {
        let cycle = &self.cycle;
        let is_outpaced = cycle.last_backfill_frames.is_some_and(|frames| remaining > frames / 2);
        let frames_max = self.options.scale_threshold(BACKPRESSURE_WAL_FACTOR);
        is_outpaced && cycle.frames > frames_max.max(cycle.largest_write_frames.saturating_mul(2))
    }

    /// Handles the result of a background backfill, if it has finished.
    fn poll_backfill(&mut self) -> Result<(), Error> {
        match mem::take(&mut self.worker) {
            Worker::Backfilling {
                thread,
                restarts,
                frames,
            } if thread.is_finished() => {
                let (checkpointer, progress) = join_backfill(thread)?;
                self.worker = Worker::Idle(checkpointer);
                // A backfill that catches up lets the next write restart the WAL. Its progress is then obsolete.
                if restarts == self.cycle.restarts {
                    self.record_backfill(progress, frames);
                    if progress.is_some_and(|progress| progress.is_blocked_by_reader()) {
                        self.back_off();
                    }
                }
            }
            worker => self.worker = worker,
        }
        Ok(())
    }

    /// Records the `progress` of a backfill that had to copy `frames` frames.
    fn record_backfill(&mut self, progress: Option<CheckpointProgress>, frames: u32) {
        if let Some(progress) = progress {
            self.cycle.backfilled = progress.backfilled;
            self.cycle.last_backfill_frames = Some(frames);
        }
    }

    /// Takes the idle connection, or opens one. No backfill may be running.
    fn take_checkpointer(
        &mut self,
        writer: &DatabaseWriter,
        changes: Option<&ChangeLog>,
    ) -> Result<Checkpointer, Error> {
        // A failed checkpoint would stop the node, whose open files may be the last copy of the data.
        if matches!(writer.path().try_exists(), Ok(false)) {
            return Err(Error::ResourceExhausted {
                what: "open the database file".to_owned(),
                message: "the file has been deleted or moved".to_owned(),
                is_disk_full: false,
            });
        }
        if let Worker::Idle(checkpointer) = mem::take(&mut self.worker) {
            return Ok(checkpointer);
        }
        let checkpointer = writer.open_checkpointer()?;
        Ok(match changes.cloned() {
            Some(changes) => checkpointer.with_before_copy(move || changes.flush()),
            None => checkpointer,
        })
    }

    fn finish_checkpoint(&mut self, writer: &mut DatabaseWriter, changes: Option<&ChangeLog>) -> Result<(), Error> {
        if writer.wal().pending_frames().is_some() {
            self.cycle.needs_empty_pipeline = true;
            return Ok(());
        }
        // A startup can drop a corrupt frame only if no checkpoint has passed it. The WAL must therefore restart right
        // after such a checkpoint.
        let has_corrupt_frame = writer.wal().has_corrupt_frame();
        if has_corrupt_frame && writer.wal().has_readers() {
            self.options.pause.record_failed_restart();
            self.back_off();
            return Ok(());
        }
        let mut checkpointer = self.take_checkpointer(writer, changes)?;
        let progress = checkpointer.finish(writer.published_index())?;
        self.options.close_idle_snapshots();
        self.cycle.backfilled = progress.map_or(self.cycle.backfilled, |progress| progress.backfilled);
        let mut frames_max = self.wal_frames_max();
        if self.cycle.is_urgent {
            frames_max = frames_max.min(self.options.threshold_frames);
        }
        writer.set_wal_size_limit(frames_max)?;
        // A commit that cannot restart the WAL would append to it. New readers would then need the WAL again, so
        // overlapping readers could keep it oversized forever.
        let is_complete = progress.is_some_and(|progress| !progress.is_blocked_by_reader());
        let should_shrink = self.cycle.frames > frames_max || self.cycle.is_urgent || has_corrupt_frame;
        if should_shrink && is_complete && !writer.wal().has_readers() {
            maintenance::restart_wal(writer)?;
            self.options.pause.end();
        } else {
            self.options.pause.record_failed_restart();
        }
        self.worker = Worker::Idle(checkpointer);
        // The next transaction restarts the WAL, unless a reader still needs it. In that case, wait for the WAL to grow
        // before trying again.
        self.back_off();
        Ok(())
    }

    /// Postpones the next checkpoint attempt until the WAL has grown further. If a reader blocked this attempt, that
    /// reader may have finished by then.
    fn back_off(&mut self) {
        self.cycle.retry_at_frames = self.cycle.frames + self.options.threshold_frames / RETRY_GROWTH_DIVISOR;
        self.cycle.last_backfill_frames = None;
    }

    /// Waits for a running backfill, and closes the checkpoint connection.
    ///
    /// # Errors
    ///
    /// Returns the backfill's error, unless it only ran out of resources or found a corrupt frame.
    pub(crate) fn close(&mut self) -> Result<(), Error> {
        let Worker::Backfilling { thread, .. } = mem::take(&mut self.worker) else {
            return Ok(());
        };
        match join_backfill(thread) {
            Err(error) if !error.is_retryable() && !matches!(error, Error::CorruptDatabase { .. }) => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Waits for a running backfill to finish. The next [`Self::advance`] handles its result.
    #[cfg(test)]
    pub(crate) fn wait_for_backfill(&self) {
        while matches!(&self.worker, Worker::Backfilling { thread, .. } if !thread.is_finished()) {
            thread::yield_now();
        }
    }
}

impl Drop for Checkpoints {
    fn drop(&mut self) {
        // There is no caller left to handle an error, and the next startup recovers from the intact WAL.
        drop(self.close());
    }
}

fn join_backfill(thread: BackfillThread) -> Result<(Checkpointer, Option<CheckpointProgress>), Error> {
    let (checkpointer, result) = thread.join().map_err(|_| Error::NodeFailure {
        what: "checkpoint".to_owned(),
        message: "the checkpoint thread panicked".to_owned(),
    })?;
    Ok((checkpointer, result?))
}
