//! Moves the row changes that the write connection captures to the change log, in step with SQLite's transactions.
//!
//! ```text
//!  begin ──► collect, collect … ──► prepare_commit ──► SQLite commits ──► commit ──► publish
//!                 └──► rollback                                              └──► discard_pending
//! ```

use sqlite::{DatabaseWriter, Error};
use tracing::warn;

use crate::changes::{ChangeWriter, EntryStamp, PendingChanges};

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

    /// Prepares the change log for a new transaction.
    pub(crate) fn begin(&mut self, writer: &DatabaseWriter) {
        if let Some(changes) = self.active_log(writer) {
            changes.has_pending_commits = writer.pending_frames().is_some();
        }
    }

    /// Moves the row changes captured since the last call from the connection to the change log.
    ///
    /// `next` is the index of the entry that is about to be marked as applied. Most entries are marked before they run,
    /// so the captured changes normally belong to the previously marked entry. A load, however, runs before it is
    /// marked, and is always alone in its transaction. If the current transaction has not marked any entry yet, the
    /// changes are therefore attributed to `next`.
    pub(crate) fn collect(&mut self, writer: &DatabaseWriter, next: u64) {
        let Some(changes) = &mut self.0 else {
            writer.take_changes(next, |_| Ok(())).ok();
            return;
        };
        let before = last_committed(writer);
        let applied = last_executed_index(writer);
        let entry = if applied == before.index { next } else { applied };
        if let Err(error) = writer.take_changes(entry, |group| changes.append_group(before, entry, group)) {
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
    pub(crate) fn prepare_commit(&mut self, writer: &DatabaseWriter) {
        let through = last_executed_index(writer);
        self.collect(writer, through);
        if let Some(changes) = self.active_log(writer) {
            changes.finish_batch(last_committed(writer), through);
        }
    }

    /// Returns the changes of the transaction that has just committed, unless there are none to publish.
    pub(crate) fn commit(&mut self, writer: &DatabaseWriter) -> Option<PendingChanges> {
        self.active_log(writer)?.commit(last_committed(writer).index)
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
    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        self.0.as_mut().map_or(Ok(()), ChangeWriter::flush)
    }

    /// Returns a fatal error if any fsync of the change log has failed.
    pub(crate) fn check_sync_failure(&self) -> Result<(), Error> {
        self.0.as_ref().map_or(Ok(()), ChangeWriter::check_sync_failure)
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

    /// Makes any gap at the end of the change log visible to readers immediately, instead of at the next write.
    pub(crate) fn resume(&mut self, writer: &DatabaseWriter) {
        let last = last_committed(writer);
        if let Some(changes) = self.active_log(writer)
            && let Err(error) = changes.resume(last.index, last.clock_us)
        {
            warn!(%error, "could not resume writing the change log");
        }
    }

    /// Publishes a reset marker for the load that has just replaced the database, and that follows entry `after`.
    pub(crate) fn publish_reset(&mut self, writer: &DatabaseWriter, after: u64) {
        let Some(changes) = self.active_log(writer) else { return };
        let load = last_committed(writer);
        let before = EntryStamp { index: after, ..load };
        changes.append_reset(before, load.index);
        changes.finish_batch(before, load.index);
        changes.commit(load.index).iter().for_each(PendingChanges::publish);
    }

    /// Imports the row changes that arrived with the database, if it came from another node. Must be called after
    /// opening any database that another node may have written.
    pub(crate) fn import_received(&mut self, writer: &DatabaseWriter) {
        let Some(changes) = &mut self.0 else { return };
        let Some(dir) = writer.path().parent() else { return };
        // Discard the uncommitted frames of any transaction that was interrupted on the previous database. If an fsync
        // fails, the next call to `advance_checkpoint` stops the node.
        changes.flush().ok();
        changes.rollback();
        if let Err(error) = changes.import_segments(dir, last_committed(writer).index) {
            warn!(%error, "could not import row changes from another node; the change feed will have a gap");
            // Make the next write start a new segment.
            changes.file = None;
        }
        self.resume(writer);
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
fn last_executed_index(writer: &DatabaseWriter) -> u64 {
    writer.state().applied.map_or(0, |at| at.index)
}
