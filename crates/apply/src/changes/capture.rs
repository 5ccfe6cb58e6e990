//! Moves the row changes that the write connection captures to the change log, in step with SQLite's transactions.
//!
//! ```text
//!  begin ──► collect, collect … ──► prepare_commit ──► SQLite commits ──► commit ──► publish
//!                 └──► rollback                                              └──► discard_pending
//! ```

use sqlite::{DatabaseWriter, Error, WriteTransaction};
use tracing::warn;

use crate::changes::{ChangeLog, ChangeWriter, EntryStamp, PendingChanges};

/// The part of the applier that captures row changes. Without a change log, as in point-in-time recovery, the changes
/// are discarded.
pub(crate) struct ChangeCapture(Option<ChangeWriter>);

impl ChangeCapture {
    pub(crate) fn new(changes: Option<ChangeWriter>) -> Self {
        Self(changes)
    }

    /// Returns the change log, unless the cluster has capture turned off.
    fn active_log(&mut self, writer: &DatabaseWriter) -> Option<&mut ChangeWriter> {
        if writer.captures_changes() {
            self.0.as_mut()
        } else {
            None
        }
    }

    pub(crate) fn log(&self) -> Option<&ChangeLog> {
        self.0.as_ref().map(|changes| &changes.log)
    }

    /// Prepares the change log for a new transaction, and makes sure that the transaction can be applied again if a power
    /// loss keeps its commit but not its changes.
    pub(crate) fn begin(&mut self, writer: &mut DatabaseWriter) -> Result<(), Error> {
        let Some(changes) = self.active_log(writer) else {
            return writer.wal_mut().disable_flush_mark();
        };
        changes.has_pending_commits = writer.wal().pending_frames().is_some();
        if !writer.wal().has_flush_mark() {
            changes.log.flush()?;
            writer.enable_flush_mark()?;
        }
        Ok(())
    }

    /// Moves the row changes captured since the last call from the connection to the change log.
    ///
    /// `next` is the index of the entry that is about to be marked as applied. Most entries are marked before they run,
    /// so the captured changes normally belong to the previously marked entry. A load, however, runs before it is
    /// marked, and is always alone in its transaction. If the current transaction has not marked any entry yet, the
    /// changes are therefore attributed to `next`.
    pub(crate) fn collect(&mut self, write: &WriteTransaction<'_>, next: u64) {
        let Some(changes) = &mut self.0 else {
            write.take_changes(next, |_| Ok(())).ok();
            return;
        };
        let before = last_committed(write.writer());
        let applied = last_executed_index(write);
        let entry = if applied == before.index { next } else { applied };
        if let Err(error) = write.take_changes(entry, |group| changes.append_group(before, entry, group)) {
            changes.discard_changes(&error);
        }
    }

    /// Appends a reset marker for entry `index` to the current transaction. Readers of the change log must rebuild
    /// their copies of the data when they reach this marker.
    pub(crate) fn append_reset(&mut self, writer: &DatabaseWriter, index: u64) {
        if let Some(changes) = self.active_log(writer) {
            changes.append_reset(last_committed(writer), index);
        }
    }

    /// Writes the remaining changes of the transaction. Must be called after its last row change, and before its commit
    /// takes effect.
    pub(crate) fn prepare_commit(&mut self, write: &WriteTransaction<'_>) {
        let through = last_executed_index(write);
        self.collect(write, through);
        if let Some(changes) = self.active_log(write.writer()) {
            changes.finish_batch(last_committed(write.writer()), through);
        }
    }

    /// Returns the changes of the transaction that has just committed the entries through `index`, unless there are
    /// none to publish. Capture must be on.
    pub(crate) fn commit(&mut self, index: u64) -> Option<PendingChanges> {
        self.0.as_mut()?.commit(index)
    }

    /// Removes the changes of the current transaction.
    pub(crate) fn rollback(&mut self) {
        if let Some(changes) = &mut self.0 {
            changes.rollback();
        }
    }

    /// Removes the changes of the current transaction and of all pending commits.
    pub(crate) fn discard_pending(&mut self) {
        if let Some(changes) = &mut self.0 {
            changes.discard_pending();
        }
    }

    /// Fsyncs the change log. Must be called before the database is fsynced.
    pub(crate) fn flush(&self) -> Result<(), Error> {
        self.log().map_or(Ok(()), ChangeLog::flush)
    }

    /// Returns a fatal error if any fsync of the change log has failed.
    pub(crate) fn check_sync_failure(&self) -> Result<(), Error> {
        self.log().map_or(Ok(()), ChangeLog::check_sync_failure)
    }

    /// Returns whether the next transaction would start a new segment, which it cannot do while a commit is pending.
    pub(crate) fn needs_new_segment(&self, writer: &DatabaseWriter) -> bool {
        let Some(changes) = &self.0 else { return false };
        writer.captures_changes() && changes.needs_new_segment(last_committed(writer).index)
    }

    /// Starts a new segment if the active segment is old. All changes must have been published.
    pub(crate) fn rotate_if_old(&mut self, now_us: i64) {
        if let Some(changes) = &mut self.0
            && let Some(last) = changes.log.segment_to_rotate(now_us)
            && let Err(error) = changes.begin_segment(Some(last), last.through, now_us)
        {
            warn!(%error, "could not rotate the change log; old row changes are retained for now");
        }
    }

    /// Like [`Self::rotate_if_old`], but leaves the rotation to the next transaction that follows no pending commit.
    pub(crate) fn schedule_rotation_if_old(&mut self, now_us: i64) {
        if let Some(changes) = &mut self.0 {
            changes.is_rotation_due |= changes.log.needs_rotation(now_us);
        }
    }

    /// Records that capture was off for the last entry, so that no changes are missing if it begins with the next entry.
    pub(crate) fn record_start(&mut self, writer: &DatabaseWriter) {
        if let Some(changes) = &mut self.0 {
            changes.capture_start = Some(last_committed(writer).index);
        }
    }

    /// Makes any gap at the end of the change log visible to readers immediately, instead of at the next write.
    pub(crate) fn resume(&mut self, writer: &DatabaseWriter) {
        let last = last_committed(writer);
        if let Some(changes) = self.active_log(writer)
            && let Err(error) = changes.resume(last.index, last.clock_us)
        {
            warn!(%error, "could not resume writing the change log");
        }
    }

    /// Like [`Self::prepare_commit`], but writes a reset marker for the load `index`, which has the timestamp `clock_us`
    /// and is about to replace the database.
    pub(crate) fn prepare_reset(&mut self, writer: &DatabaseWriter, index: u64, clock_us: i64) {
        let Some(changes) = self.active_log(writer) else { return };
        let before = EntryStamp {
            clock_us,
            ..last_committed(writer)
        };
        changes.append_reset(before, index);
        changes.finish_batch(before, index);
    }

    /// Resumes capture after a restart, and reports the changes that have been lost.
    pub(crate) fn recover(&mut self, writer: &DatabaseWriter) {
        // A crash may have interrupted the installation of a snapshot.
        self.import_segments(writer);
        let applied = last_committed(writer).index;
        if let Some(changes) = self.active_log(writer)
            && changes.committed.0 < applied
            && changes.capture_start != Some(applied)
        {
            let from = changes.committed.0 + 1;
            warn!(
                from,
                to = applied,
                "row changes were lost before this restart; the change feed will have a gap"
            );
            let description = format!("the row changes of log entries {from} to {applied} were missing at startup");
            changes.log.record_loss(description);
        }
        self.resume(writer);
    }

    /// Imports the row changes that arrived with the database, if it came from another node. Must be called after
    /// opening any database that another node may have written.
    pub(crate) fn import_received(&mut self, writer: &DatabaseWriter) {
        self.import_segments(writer);
        self.resume(writer);
    }

    fn import_segments(&mut self, writer: &DatabaseWriter) {
        let Some(changes) = &mut self.0 else { return };
        let Some(dir) = writer.path().parent() else { return };
        // Discard the uncommitted frames of any transaction that was interrupted on the previous database. If an fsync
        // fails, the next call to `advance_checkpoint` stops the node.
        changes.log.flush().ok();
        changes.rollback();
        if let Err(error) = changes.import_segments(dir, last_committed(writer).index) {
            warn!(%error, "could not import row changes from another node; the change feed will have a gap");
            // Make the next write start a new segment.
            changes.file = None;
        }
    }
}

/// Returns the index and the timestamp of the last committed entry.
fn last_committed(writer: &DatabaseWriter) -> EntryStamp {
    let committed = writer.committed();
    EntryStamp {
        index: committed.applied.map_or(0, |at| at.index),
        clock_us: committed.clock_us,
    }
}

/// Returns the index of the last entry that is marked as applied, including those of the open transaction.
fn last_executed_index(write: &WriteTransaction<'_>) -> u64 {
    write.state().applied.map_or(0, |at| at.index)
}
