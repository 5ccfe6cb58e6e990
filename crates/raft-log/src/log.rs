//! The [`Log`] handle (append, truncate, purge, read).
//!
//! A change passes through two stages. It is first *accepted*: it becomes visible to readers immediately and is queued
//! for the flusher. It becomes *durable* when the flusher has fsynced it, and the flusher then runs its callback. For
//! example, Raft can read an entry back and replicate it while the local fsync is still in progress. [`Log::read`] is
//! the only method of [`Log`] that accesses the disk.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};
use protocol::Position;

use crate::codec::{self, LogRecord};
use crate::disk::LogDisk;
use crate::error::Error;
use crate::flusher::Flusher;
use crate::options::LogOptions;
use crate::recovery;
use crate::segment::{self, LogSegment, SegmentPool};
use crate::state::{CompletionCallback, LogOperation, LogState, ReadPlan, RecordLocation, SegmentRun, SharedLog};

/// Records separated by at most this many bytes are fetched with a single read.
const COALESCED_READ_GAP_BYTES_MAX: u64 = 4096;

/// A cloneable handle to a log. Dropping the last handle closes the log: the flusher drains the queue and exits.
#[derive(Clone)]
pub struct Log {
    shared: Arc<SharedLog>,
    _close_on_drop: Arc<CloseOnDrop>,
}

/// A point-in-time view of a log. Except for `flushed`, the positions include operations that are not yet durable.
#[derive(Debug, Clone, Default)]
pub struct LogStatus {
    /// The position of the last purged record. The log starts after this position.
    pub purged: Option<Position>,
    /// The position of the last record, or `purged` if the log is empty. `None` if the log is empty and has never been
    /// purged.
    pub last: Option<Position>,
    /// The position of the last durable record. It can be ahead of `last` while a truncation is waiting for its fsync.
    pub flushed: Option<Position>,
    /// The last saved committed position. After recovery, it is at or before `last`.
    pub committed: Option<Position>,
    /// The last saved vote.
    pub vote: Option<Bytes>,
    /// Number of segments in use.
    pub segments: usize,
    /// Total size of all files, including preallocated and spare segments.
    pub disk_bytes: u64,
    /// Total size in bytes of the records that are accepted but not yet durable. The log does not limit this size, so
    /// the caller must apply backpressure.
    pub pending_bytes: u64,
    /// Whether any operation is not durable yet.
    pub is_flushing: bool,
    /// Number of batches fsynced since the log was opened.
    pub flushes: u64,
    /// Bytes written since the log was opened, including frame headers.
    pub written_bytes: u64,
    /// The error that stopped the log, if any.
    pub failure: Option<Error>,
}

/// The disk space and the memory that a log could release.
#[derive(Debug, Clone, Default)]
pub struct LogUsage {
    /// The segments that are no longer being written, oldest first.
    pub full_segments: Vec<FullSegment>,
    /// Total size of the files that contain no records and that [`Log::delete_spare_segments`] would delete.
    pub spare_bytes: u64,
    /// The memory that the locations of the records use.
    pub index_bytes: usize,
}

/// A segment that is no longer being written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FullSegment {
    /// A purge through this index releases the segment.
    pub last_index: u64,
    /// The size of the file.
    pub bytes: u64,
}

/// Closes the log when the last handle is dropped.
struct CloseOnDrop(Arc<SharedLog>);

/// Opens the log on `disk`, or creates an empty log. Blocks while it reads all segments. The caller must ensure that no
/// other process uses `disk`.
///
/// When this function returns, the recovered state is durable, and any torn tail (an incomplete write at the end of the
/// log) has been erased from the disk. The caller must run the returned [`Flusher`], or no operation will ever
/// complete.
///
/// # Errors
///
/// Returns [`Error::Corrupt`] or [`Error::UnsupportedFormat`] if the files are invalid, in which case they are left
/// unmodified. Returns [`Error::Io`] if the disk fails.
pub fn open(disk: Arc<dyn LogDisk>, options: LogOptions) -> Result<(Log, Flusher), Error> {
    options.validate();
    let recovered = recovery::recover(disk.as_ref(), &options)?;
    let segment_pool = Arc::new(SegmentPool::new(recovered.ready, recovered.retired));
    let shared = Arc::new(SharedLog {
        state: Mutex::new(LogState::new(recovered.index, recovered.segments)),
        work_available: Condvar::new(),
        segment_pool,
        notify: options.notify.clone(),
        disk,
    });
    let flusher = Flusher::new(
        Arc::clone(&shared),
        recovered.active,
        options,
        recovered.generation,
        recovered.spare_segments,
    );
    Ok((
        Log {
            _close_on_drop: Arc::new(CloseOnDrop(Arc::clone(&shared))),
            shared,
        },
        flusher,
    ))
}

impl Log {
    /// Appends `records`, which must be contiguous and directly follow the last record. An empty log that has never
    /// been purged may start at any index.
    ///
    /// Does not block on the disk. The records are readable as soon as this returns, and durable when `done` is called
    /// with `Ok`. If `records` is empty, `done` acts as a barrier and is called after all earlier operations.
    ///
    /// # Errors
    ///
    /// Fails with [`Error::OutOfOrder`] or [`Error::TooLarge`], or if the log has stopped. In that case nothing is
    /// appended and `done` is not called.
    pub fn append(&self, records: Vec<LogRecord>, done: CompletionCallback) -> Result<(), Error> {
        self.shared.state.lock().append(records, done)?;
        self.shared.wake_flusher();
        Ok(())
    }

    /// Saves the vote, in order with any appends. Does not block. The vote is durable when `done` is called with `Ok`.
    ///
    /// # Errors
    ///
    /// Fails with [`Error::TooLarge`], or if the log has stopped. In that case nothing is saved and `done` is not
    /// called.
    pub fn save_vote(&self, vote: Bytes, done: CompletionCallback) -> Result<(), Error> {
        self.shared.state.lock().save_vote(vote, done)?;
        self.shared.wake_flusher();
        Ok(())
    }

    /// Writes the current vote again, which changes nothing but tests the disk. Does not block; see
    /// [`LogStatus::is_flushing`]. Does nothing if no vote has been saved, or if the log has stopped.
    pub fn probe_disk(&self) {
        let mut state = self.shared.state.lock();
        if state.stop_reason.is_none()
            && let Some(vote) = state.accepted.vote.clone()
        {
            state.enqueue(LogOperation::Vote(vote), None);
        }
        drop(state);
        self.shared.wake_flusher();
    }

    /// Saves the committed position without blocking or triggering an fsync. The position is written with a later
    /// batch, no earlier than the record that it refers to. After a crash, the log may therefore report an older
    /// position.
    pub fn save_committed(&self, committed: Option<Position>) {
        self.shared.state.lock().save_committed(committed);
    }

    /// Removes all records after `last`, or all records if `last` is `None`. Does not block. The truncation is durable
    /// when `done` is called with `Ok`.
    ///
    /// If `last` is at or past the end of the log, nothing is removed. If `last` is before the purged position, the
    /// purged position is used instead. If the record at the index of `last` has a different term, `done` is called
    /// immediately with [`Error::OutOfOrder`].
    ///
    /// # Panics
    ///
    /// Panics if a committed record would be removed.
    pub fn truncate_after(&self, last: Option<Position>, done: CompletionCallback) {
        let rejected = self.shared.state.lock().truncate_after(last, done).err();
        self.wake_flusher_or_reject(rejected);
    }

    /// Removes all records up to and including `through`. Does not block. The records become unreadable immediately.
    /// Their segments are reused only after the purge is durable, which is when `done` is called with `Ok`.
    ///
    /// If `through` is past the end of the log, or if the record at that index has a different term, the log becomes
    /// empty. If `through` is at or before the purged position, nothing changes.
    pub fn purge(&self, through: Position, done: CompletionCallback) {
        let rejected = self.shared.state.lock().purge(through, done).err();
        self.wake_flusher_or_reject(rejected);
    }

    /// Reads the records in `range` in order, stopping before their total size would exceed `bytes_max`. The first
    /// record is returned regardless of its size. Records that are not yet durable come from memory; reading durable
    /// records blocks on the disk.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Corrupt`] if a record fails its checksum. The node must then stop (invariant D7).
    pub fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<LogRecord>, Error> {
        let plan = self.shared.state.lock().plan_read(range, bytes_max);
        execute_read_plan(plan)
    }

    /// Returns the position of the record at `index`, or `None` if the log has no such record. The position of the last
    /// purged record is also available. Does not block.
    pub fn position_at(&self, index: u64) -> Option<Position> {
        self.shared.state.lock().position_at(index)
    }

    /// Returns the current status of the log. Does not block.
    pub fn status(&self) -> LogStatus {
        let pool_bytes = self.shared.segment_pool.bytes();
        let state = self.shared.state.lock();
        LogStatus {
            purged: state.accepted.purged,
            last: state.accepted.last,
            flushed: state.flushed.log_metadata.last,
            committed: state.accepted.committed,
            vote: state.accepted.vote.clone(),
            segments: state.segments.len(),
            disk_bytes: state.segments.iter().map(|segment| segment.header.bytes).sum::<u64>() + pool_bytes,
            pending_bytes: state.pending_bytes(),
            is_flushing: state.completed_ticket < state.last_ticket,
            flushes: state.flushes,
            written_bytes: state.written_bytes,
            failure: state
                .stop_reason
                .clone()
                .filter(|stop_reason| matches!(stop_reason, Error::Failed { .. })),
        }
    }

    /// Returns how many of the latest durable records fit in `bytes_max` bytes of disk space. Does not block.
    pub fn count_last_records(&self, bytes_max: u64) -> u64 {
        self.shared.state.lock().flushed.count_last_records(bytes_max)
    }

    /// Returns what the log could release. Does not block.
    pub fn usage(&self) -> LogUsage {
        // The flusher holds this lock while it moves a segment to the pool, so each segment is counted once.
        let state = self.shared.state.lock();
        let full_segments = state.segments.iter().take(state.segments.len().saturating_sub(1));
        let describe = |segment: &Arc<LogSegment>| FullSegment {
            last_index: state.flushed.last_index_through(segment.generation()).unwrap_or(0),
            bytes: segment.header.bytes,
        };
        LogUsage {
            full_segments: full_segments.map(describe).collect(),
            spare_bytes: self.shared.segment_pool.spare_bytes(),
            index_bytes: state.flushed.memory_bytes(),
        }
    }

    /// Deletes the purged segments that are currently kept for reuse. Does not block; see [`LogUsage::spare_bytes`].
    pub fn delete_spare_segments(&self) {
        self.shared.segment_pool.request_spare_deletion();
        self.shared.wake_flusher();
    }

    /// Closes the log for all handles. Later operations are rejected, and the flusher drains the queue and exits. Does
    /// not block; join the flusher thread to wait for it.
    pub fn close(&self) {
        self.shared.close();
    }

    /// Locates the records in `range` without reading them, so that a test can run other operations in the middle of a
    /// read.
    #[cfg(test)]
    pub(crate) fn plan_read(&self, range: Range<u64>) -> ReadPlan {
        self.shared.state.lock().plan_read(range, usize::MAX)
    }

    /// Wakes the flusher if the operation was accepted, or passes the error to its callback if it was rejected.
    fn wake_flusher_or_reject(&self, rejected: Option<(Error, CompletionCallback)>) {
        match rejected {
            None => self.shared.wake_flusher(),
            Some((error, done)) => done(Err(error)),
        }
    }
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Log").field(&self.status()).finish()
    }
}

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Reads the records that `plan` has located, without holding the state lock.
pub(crate) fn execute_read_plan(plan: ReadPlan) -> Result<Vec<LogRecord>, Error> {
    let mut records = Vec::new();
    for run in &plan.runs {
        read_segment_run(run, &mut records)?;
    }
    records.extend(plan.records);
    Ok(records)
}

/// Appends the records of `run` to `records`, coalescing nearby records into a single read.
fn read_segment_run(run: &SegmentRun, records: &mut Vec<LogRecord>) -> Result<(), Error> {
    let end = |location: &RecordLocation| u64::from(location.offset) + codec::frame_bytes(location.length as usize);
    let near =
        |a: &(u64, _), b: &(u64, RecordLocation)| u64::from(b.1.offset) <= end(&a.1) + COALESCED_READ_GAP_BYTES_MAX;
    for group in run.locations.chunk_by(near) {
        let [(_, first), ..] = group else { continue };
        let start = u64::from(first.offset);
        let length = group.last().map_or(0, |(_, last)| end(last) - start);
        let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
        run.segment
            .file
            .read_at(&mut bytes, start)
            .map_err(run.segment.io_error("read"))?;
        let bytes = Bytes::from(bytes);
        for (index, location) in group {
            let offset = u64::from(location.offset);
            let from = usize::try_from(offset - start).unwrap_or(usize::MAX);
            let record = segment::decode_record(&run.segment, &bytes.slice(from..), offset)?;
            if record.position
                != (Position {
                    term: location.term,
                    index: *index,
                })
            {
                return Err(run.segment.corruption_error(
                    offset,
                    format!(
                        "found record {} at an offset where a different record was expected",
                        record.position
                    ),
                ));
            }
            records.push(record);
        }
    }
    Ok(())
}
