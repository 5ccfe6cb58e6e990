//! The [`Log`] handle (append, truncate, purge, read) and the in-memory state behind it.
//!
//! A change passes through two stages. It is first *accepted*: it becomes visible to readers immediately and is queued
//! for the flusher. It becomes *durable* when the flusher has fsynced it, and the flusher then runs its callback. For
//! example, Raft can read an entry back and replicate it while the local fsync is still in progress. [`Log::read`] is
//! the only method of [`Log`] that accesses the disk.
//!
//! [`LogState`] tracks the operations that are not yet durable. It contains a [`LogIndex`], which stores the locations
//! of the durable records.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex, MutexGuard};
use protocol::Position;

use crate::codec::{self, FrameBody, RECORD_BYTES_MAX, VOTE_BYTES_MAX};
use crate::disk::LogDisk;
use crate::flusher::Flusher;
use crate::segment::{self, LogSegment, SegmentPool};
use crate::{Error, LogMetadata, LogOptions, LogRecord, WorkNotifier, recovery};

/// Records separated by at most this many bytes are fetched with a single read.
const COALESCED_READ_GAP_BYTES_MAX: u64 = 4096;

/// A callback that runs once, when its operation has become durable or has failed. The flusher thread runs callbacks in
/// submission order with no lock held. A callback must not block.
pub type CompletionCallback = Box<dyn FnOnce(Result<(), Error>) + Send>;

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

/// State shared by the handles and the flusher.
pub(crate) struct SharedLog {
    pub disk: Arc<dyn LogDisk>,
    pub state: Mutex<LogState>,
    /// Signaled when there is work for the flusher.
    pub work_available: Condvar,
    pub segment_pool: Arc<SegmentPool>,
    pub notify: Option<WorkNotifier>,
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
        self.shared.lock_state().append(records, done)?;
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
        self.shared.lock_state().save_vote(vote, done)?;
        self.shared.wake_flusher();
        Ok(())
    }

    /// Writes the current vote again, which changes nothing but tests the disk. Does not block; see
    /// [`LogStatus::is_flushing`]. Does nothing if no vote has been saved, or if the log has stopped.
    pub fn probe_disk(&self) {
        let mut state = self.shared.lock_state();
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
        self.shared.lock_state().save_committed(committed);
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
        let rejected = self.shared.lock_state().truncate_after(last, done).err();
        self.wake_flusher_or_reject(rejected);
    }

    /// Removes all records up to and including `through`. Does not block. The records become unreadable immediately.
    /// Their segments are reused only after the purge is durable, which is when `done` is called with `Ok`.
    ///
    /// If `through` is past the end of the log, or if the record at that index has a different term, the log becomes
    /// empty. If `through` is at or before the purged position, nothing changes.
    pub fn purge(&self, through: Position, done: CompletionCallback) {
        let rejected = self.shared.lock_state().purge(through, done).err();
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
        let plan = self.shared.lock_state().plan_read(range, bytes_max);
        execute_read_plan(plan)
    }

    /// Returns the position of the record at `index`, or `None` if the log has no such record. The position of the last
    /// purged record is also available. Does not block.
    pub fn position_at(&self, index: u64) -> Option<Position> {
        self.shared.lock_state().position_at(index)
    }

    /// Returns the current status of the log. Does not block.
    pub fn status(&self) -> LogStatus {
        let pool_bytes = self.shared.segment_pool.bytes();
        let state = self.shared.lock_state();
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

    /// Closes the log for all handles. Later operations are rejected, and the flusher drains the queue and exits. Does
    /// not block; join the flusher thread to wait for it.
    pub fn close(&self) {
        self.shared.close();
    }

    /// Locates the records in `range` without reading them, so that a test can run other operations in the middle of a
    /// read.
    #[cfg(test)]
    pub(crate) fn plan_read(&self, range: Range<u64>) -> ReadPlan {
        self.shared.lock_state().plan_read(range, usize::MAX)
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

impl SharedLog {
    /// Locks the log's state. The mutex is not poisoned by a panic. This is safe because a panic in the flusher drops
    /// the `Flusher`, which closes the log.
    pub fn lock_state(&self) -> MutexGuard<'_, LogState> {
        self.state.lock()
    }

    pub fn wake_flusher(&self) {
        self.work_available.notify_one();
        if let Some(notify) = &self.notify {
            notify();
        }
    }

    pub fn close(&self) {
        self.lock_state().stop_reason.get_or_insert(Error::Closed);
        self.wake_flusher();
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

/// The in-memory state of the log: the accepted operations, the queue of operations that are waiting to be written, and
/// the index of durable records.
///
/// ```text
///  operations, oldest first:  ├─── durable ────────────┤── being written ──┤── in `queue` ──┤
///  records are read:          ├─── from the segments ──┤── from `pending` ──────────────────┤
/// ```
///
/// [`Log`] and [`Flusher`] share this state behind one mutex, which is never held during I/O.
///
/// Invariants:
/// * Each operation gets an increasing sequence number, its *ticket*. `pending` contains the records that are not yet
///   durable and that no later operation has removed. These records are contiguous and end at `accepted.last`.
/// * `accepted` is the durable metadata with all outstanding operations applied to it. It determines which records are
///   readable.
pub(crate) struct LogState {
    pub accepted: LogMetadata,
    pub queue: VecDeque<QueuedOperation>,
    /// `Some` if the committed position has changed since it was last written to disk. The value is the ticket
    /// (sequence number) of an operation that must be written first, normally the append of the committed record.
    pub committed_ticket: Option<u64>,
    pub flushed: LogIndex,
    /// The segments in use, oldest first. The last one is being written.
    pub segments: VecDeque<Arc<LogSegment>>,
    /// Why the log was closed or failed. Once this is set, all operations are rejected.
    pub stop_reason: Option<Error>,
    /// The ticket of the last operation that is durable.
    pub completed_ticket: u64,
    pub flushes: u64,
    pub written_bytes: u64,
    /// Index of the first accepted record. Meaningless if the log is empty.
    first_index: u64,
    /// The records that are not yet durable, each with the ticket (sequence number) of the operation that appended it.
    pending: VecDeque<(u64, LogRecord)>,
    pending_bytes: u64,
    last_ticket: u64,
}

/// A change to the log that is waiting to become durable.
pub(crate) enum LogOperation {
    Entry(LogRecord),
    Vote(Bytes),
    Truncate(Option<Position>),
    Purge {
        through: Position,
        empties: bool,
    },
    /// Writes nothing. Its callback runs after the callbacks of all earlier operations.
    Barrier,
}

/// A queued operation and its callback.
pub(crate) struct QueuedOperation {
    pub ticket: u64,
    pub operation: LogOperation,
    pub done: Option<CompletionCallback>,
}

/// The records to return from a read. The plan is built under the state lock and executed after the lock is released.
/// The plan keeps references to its segments, so that they cannot be recycled and overwritten in between.
#[derive(Default)]
pub(crate) struct ReadPlan {
    /// Records on disk, in order, grouped by segment.
    pub runs: Vec<SegmentRun>,
    /// Pending records from memory, which follow the records on disk.
    pub records: Vec<LogRecord>,
}

/// The locations of consecutive records within one segment.
pub(crate) struct SegmentRun {
    pub segment: Arc<LogSegment>,
    pub locations: Vec<(u64, RecordLocation)>,
}

impl LogState {
    pub fn new(flushed: LogIndex, segments: VecDeque<Arc<LogSegment>>) -> LogState {
        LogState {
            accepted: flushed.log_metadata.clone(),
            first_index: flushed.first_index().unwrap_or(0),
            queue: VecDeque::new(),
            committed_ticket: None,
            flushed,
            segments,
            stop_reason: None,
            completed_ticket: 0,
            flushes: 0,
            written_bytes: 0,
            pending: VecDeque::new(),
            pending_bytes: 0,
            last_ticket: 0,
        }
    }

    pub fn append(&mut self, records: Vec<LogRecord>, done: CompletionCallback) -> Result<(), Error> {
        self.check_open()?;
        // Validate all records before changing any state, so that a rejected append has no effect.
        let mut last = self.accepted.last;
        for record in &records {
            check_size(record.bytes.len(), RECORD_BYTES_MAX)?;
            if let Some(last) = last.filter(|last| last.index + 1 != record.position.index) {
                return Err(out_of_order_error(format!("index {}", last.index + 1), record.position));
            }
            last = Some(record.position);
        }
        if let Some(first) = records.first()
            && self.first_index().is_none()
        {
            self.first_index = first.position.index;
        }
        self.accepted.last = last;
        // Operations become durable in order, so only the last record needs the callback.
        let mut done = Some(done);
        let count = records.len();
        for (nth, record) in records.into_iter().enumerate() {
            self.pending_bytes += record.bytes.len() as u64;
            self.pending.push_back((self.last_ticket + 1, record.clone()));
            let done = if nth + 1 == count { done.take() } else { None };
            self.enqueue(LogOperation::Entry(record), done);
        }
        if done.is_some() {
            self.enqueue(LogOperation::Barrier, done);
        }
        Ok(())
    }

    pub fn save_vote(&mut self, vote: Bytes, done: CompletionCallback) -> Result<(), Error> {
        self.check_open()?;
        check_size(vote.len(), VOTE_BYTES_MAX)?;
        self.accepted.vote = Some(vote.clone());
        self.enqueue(LogOperation::Vote(vote), Some(done));
        Ok(())
    }

    pub fn save_committed(&mut self, committed: Option<Position>) {
        if self.accepted.committed != committed {
            self.accepted.committed = committed;
            self.committed_ticket = Some(committed.map_or(0, |committed| self.ticket_for_position(committed)));
        }
    }

    /// Returns the committed position if it can be written at the end of the current batch, and marks it as written.
    /// `last` is the end of the log after that batch, whose operations have already left the queue.
    ///
    /// The position must never be written before the record that it refers to. Until that record is written, the disk
    /// may have a different record at the same index, which a queued truncation has yet to remove.
    pub fn take_committed(&mut self, last: Option<Position>) -> Option<Option<Position>> {
        let committed = self.accepted.committed;
        let ticket = self.committed_ticket?;
        let is_record_written = self.queue.front().is_none_or(|next| next.ticket > ticket);
        if !is_record_written || committed.map(|committed| committed.index) > last.map(|last| last.index) {
            return None;
        }
        self.committed_ticket = None;
        Some(committed)
    }

    /// See [`Log::truncate_after`]. If the truncation is rejected, returns the callback so that the caller can run it
    /// after releasing the lock.
    pub fn truncate_after(
        &mut self,
        last: Option<Position>,
        done: CompletionCallback,
    ) -> Result<(), (Error, CompletionCallback)> {
        if let Err(error) = self.check_open() {
            return Err((error, done));
        }
        let last = last.max(self.accepted.purged);
        let is_past_end = last.map(|last| last.index) >= self.accepted.last.map(|last| last.index);
        if !is_past_end {
            if let Some(last) = last.filter(|last| self.position_at(last.index) != Some(*last)) {
                let existing = self
                    .position_at(last.index)
                    .map_or_else(|| "none".to_owned(), |existing| existing.to_string());
                return Err((out_of_order_error(existing, last), done));
            }
            assert!(last >= self.accepted.committed, "cannot truncate a committed record");
            self.accepted.last = last;
            let keep = |record: &LogRecord| last.is_some_and(|last| record.position.index <= last.index);
            while self.pending.back().is_some_and(|(_, record)| !keep(record)) {
                self.drop_last_pending();
            }
        }
        self.enqueue(
            if is_past_end {
                LogOperation::Barrier
            } else {
                LogOperation::Truncate(last)
            },
            Some(done),
        );
        Ok(())
    }

    /// See [`Log::purge`]. If the purge is rejected, returns the callback so that the caller can run it after releasing
    /// the lock.
    pub fn purge(&mut self, through: Position, done: CompletionCallback) -> Result<(), (Error, CompletionCallback)> {
        if let Err(error) = self.check_open() {
            return Err((error, done));
        }
        if self.accepted.purged.is_some_and(|purged| purged.index >= through.index) {
            self.enqueue(LogOperation::Barrier, Some(done));
            return Ok(());
        }
        let is_past_end = self.accepted.last.is_none_or(|last| last.index <= through.index);
        // If the record at `through.index` has a different term, all later records belong to a conflicting history and
        // must be removed too.
        let conflicts = self
            .position_at(through.index)
            .is_some_and(|existing| existing != through);
        let empties = is_past_end || conflicts;
        self.accepted.purged = Some(through);
        self.first_index = self.first_index.max(through.index + 1);
        if empties {
            self.accepted.last = Some(through);
            while !self.pending.is_empty() {
                self.drop_last_pending();
            }
        }
        self.enqueue(LogOperation::Purge { through, empties }, Some(done));
        Ok(())
    }

    /// Returns the position of the record at `index`, or `None` if the log has no such record. The position of the last
    /// purged record is also available.
    pub fn position_at(&self, index: u64) -> Option<Position> {
        if let Some(purged) = self.accepted.purged.filter(|purged| purged.index == index) {
            return Some(purged);
        }
        let first = self.first_index()?;
        let last = self.accepted.last?;
        if !(first..=last.index).contains(&index) {
            return None;
        }
        match self.pending_at(index) {
            Some((_, record)) => Some(record.position),
            None => self.flushed.location(index).map(|location| Position {
                term: location.term,
                index,
            }),
        }
    }

    /// Returns the index of the first readable record, or `None` if the log is empty.
    pub fn first_index(&self) -> Option<u64> {
        (self.accepted.last != self.accepted.purged).then_some(self.first_index)
    }

    /// Locates the records in `range`, stopping before their total size would exceed `bytes_max`.
    pub fn plan_read(&self, range: Range<u64>, bytes_max: usize) -> ReadPlan {
        let mut plan = ReadPlan::default();
        let (Some(first), Some(last)) = (self.first_index(), self.accepted.last) else {
            return plan;
        };
        let mut bytes = 0;
        for index in range.start.max(first)..range.end.min(last.index + 1) {
            // Check `pending` first, because the index of durable records still lists records that a queued truncation
            // will remove.
            let record = self.pending_at(index).map(|(_, record)| record);
            let location = if record.is_none() {
                self.flushed.location(index)
            } else {
                None
            };
            bytes +=
                record.map_or(0, |record| record.bytes.len()) + location.map_or(0, |location| location.length as usize);
            if bytes > bytes_max && !(plan.runs.is_empty() && plan.records.is_empty()) {
                break;
            }
            match (record, location) {
                (Some(record), _) => plan.records.push(record.clone()),
                (None, Some(location)) => self.add_to_segment_runs(&mut plan.runs, index, location),
                (None, None) => break,
            }
        }
        plan
    }

    /// Removes from `pending` all records whose ticket (sequence number) is at most `through`. These records are now
    /// durable, or will never be read.
    pub fn drop_pending_through(&mut self, through: u64) {
        while self.pending.front().is_some_and(|(ticket, _)| *ticket <= through) {
            if let Some((_, record)) = self.pending.pop_front() {
                self.pending_bytes -= record.bytes.len() as u64;
            }
        }
    }

    /// Returns the total size of the records that are not yet durable.
    pub fn pending_bytes(&self) -> u64 {
        self.pending_bytes
    }

    fn pending_at(&self, index: u64) -> Option<&(u64, LogRecord)> {
        let (_, first) = self.pending.front()?;
        let nth = index.checked_sub(first.position.index)?;
        self.pending.get(usize::try_from(nth).ok()?)
    }

    /// Returns the ticket (sequence number) of the operation that must be written before `position` can be saved as
    /// committed. This is normally the append of the record at `position`. Returns 0 if that record is already durable.
    fn ticket_for_position(&self, position: Position) -> u64 {
        if Some(position) == self.accepted.purged || self.position_at(position.index) != Some(position) {
            // The position is not a record in the log, so all operations accepted so far must be written first.
            return self.last_ticket;
        }
        self.pending_at(position.index).map_or(0, |(ticket, _)| *ticket)
    }

    fn add_to_segment_runs(&self, runs: &mut Vec<SegmentRun>, index: u64, location: RecordLocation) {
        match runs.last_mut() {
            Some(run) if run.segment.generation() == location.segment => run.locations.push((index, location)),
            _ => {
                let nth = self
                    .segments
                    .partition_point(|segment| segment.generation() < location.segment);
                let segment = Arc::clone(&self.segments[nth]);
                runs.push(SegmentRun {
                    segment,
                    locations: vec![(index, location)],
                });
            }
        }
    }

    fn check_open(&self) -> Result<(), Error> {
        self.stop_reason.clone().map_or(Ok(()), Err)
    }

    fn enqueue(&mut self, operation: LogOperation, done: Option<CompletionCallback>) {
        self.last_ticket += 1;
        self.queue.push_back(QueuedOperation {
            ticket: self.last_ticket,
            operation,
            done,
        });
    }

    fn drop_last_pending(&mut self) {
        if let Some((_, record)) = self.pending.pop_back() {
            self.pending_bytes -= record.bytes.len() as u64;
        }
    }
}

impl LogOperation {
    /// Returns the frame to write for this operation, or `None` for a barrier.
    pub fn body(&self) -> Option<FrameBody<'_>> {
        match self {
            LogOperation::Entry(record) => Some(record.into()),
            LogOperation::Vote(vote) => Some(FrameBody::Vote(vote)),
            LogOperation::Truncate(last) => Some(FrameBody::Truncate(*last)),
            LogOperation::Purge { through, empties } => Some(FrameBody::Purge {
                through: *through,
                empties: *empties,
            }),
            LogOperation::Barrier => None,
        }
    }

    /// Given the last position of the log before this operation, returns the last position after it.
    pub fn last_position_after(&self, last: Option<Position>) -> Option<Position> {
        match self {
            LogOperation::Entry(record) => Some(record.position),
            LogOperation::Truncate(last) => *last,
            LogOperation::Purge { through, empties: true } => Some(*through),
            LogOperation::Purge { empties: false, .. } | LogOperation::Vote(_) | LogOperation::Barrier => last,
        }
    }
}

impl QueuedOperation {
    /// Returns the size of the operation's frame on disk.
    pub fn frame_bytes(&self) -> u64 {
        self.operation
            .body()
            .map_or(0, |body| codec::frame_bytes(body.payload_bytes()))
    }
}

fn check_size(bytes: usize, bytes_max: usize) -> Result<(), Error> {
    if bytes > bytes_max {
        Err(Error::TooLarge { bytes, bytes_max })
    } else {
        Ok(())
    }
}

fn out_of_order_error(expected: String, found: Position) -> Error {
    Error::OutOfOrder {
        expected,
        found: found.to_string(),
    }
}

/// The durable state of the log: its metadata and the location of each record.
///
/// The flusher and recovery both build the index with [`LogIndex::apply`], so they interpret frames identically.
///
/// Invariants:
/// * The locations are contiguous and end at `log_metadata.last`. They are in the order in which the records were
///   written, so the first location identifies the oldest segment that is still needed.
/// * There is one 24-byte location for each durable record that has not been purged.
#[derive(Debug, Default)]
pub(crate) struct LogIndex {
    pub log_metadata: LogMetadata,
    /// The log index of the record that `locations[0]` describes. Meaningless if `locations` is empty.
    first_index: u64,
    locations: VecDeque<RecordLocation>,
}

/// The location of a durable record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RecordLocation {
    pub term: u64,
    /// The generation (sequence number) of the segment that contains the record.
    pub segment: u64,
    /// File offset of the record's frame.
    pub offset: u32,
    /// Payload size in bytes.
    pub length: u32,
}

/// The segment generation and file offset of a frame.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FrameLocation {
    pub segment: u64,
    pub offset: u32,
}

impl LogIndex {
    /// Creates an index with the given metadata and no records.
    pub fn with_metadata(log_metadata: LogMetadata) -> LogIndex {
        LogIndex {
            log_metadata,
            first_index: 0,
            locations: VecDeque::new(),
        }
    }

    /// Returns a description of the problem if `body` is not valid as the next frame.
    pub fn find_sequence_error(&self, body: &FrameBody<'_>) -> Option<String> {
        match body {
            FrameBody::Entry { position, .. } => match self.log_metadata.last {
                Some(last) if last.index + 1 != position.index => Some(format!(
                    "record {position} is not contiguous with the previous record {last}"
                )),
                _ => None,
            },
            FrameBody::Head(_) => {
                Some("unexpected segment start marker (head frame) in the middle of the segment".to_owned())
            }
            FrameBody::Vote(_) | FrameBody::Committed(_) | FrameBody::Truncate(_) | FrameBody::Purge { .. } => None,
        }
    }

    /// Updates the index with the next frame of the log. `location` is where that frame is stored.
    pub fn apply(&mut self, body: &FrameBody<'_>, location: FrameLocation) {
        match body {
            FrameBody::Head(head) => self.log_metadata = head.log_metadata.clone(),
            FrameBody::Entry { position, bytes } => self.push(*position, bytes.len(), location),
            FrameBody::Vote(vote) => self.log_metadata.vote = Some(Bytes::copy_from_slice(vote)),
            FrameBody::Committed(committed) => self.log_metadata.committed = *committed,
            FrameBody::Truncate(last) => self.truncate(*last),
            FrameBody::Purge { through, empties } => self.purge(*through, *empties),
        }
    }

    /// Returns the location of the record at `index`.
    pub fn location(&self, index: u64) -> Option<RecordLocation> {
        let nth = index.checked_sub(self.first_index)?;
        self.locations.get(usize::try_from(nth).ok()?).copied()
    }

    /// Returns the index of the first record.
    pub fn first_index(&self) -> Option<u64> {
        (!self.locations.is_empty()).then_some(self.first_index)
    }

    /// Returns the generation of the oldest segment that contains a record that is still part of the log.
    pub fn oldest_segment(&self) -> Option<u64> {
        self.locations.front().map(|location| location.segment)
    }

    /// Returns the inclusive range of indexes that should exist according to the metadata, but have no location.
    pub fn missing_range(&self) -> Option<(u64, u64)> {
        let last = self
            .log_metadata
            .last
            .filter(|last| Some(*last) != self.log_metadata.purged)?
            .index;
        let from = self.log_metadata.purged.map_or(0, |purged| purged.index + 1);
        let through = self.first_index().map_or(Some(last), |first| first.checked_sub(1))?;
        (from <= through).then_some((from, through))
    }

    fn push(&mut self, position: Position, length: usize, location: FrameLocation) {
        if self.locations.is_empty() {
            self.first_index = position.index;
        }
        assert_eq!(
            self.first_index + self.locations.len() as u64,
            position.index,
            "log records must be contiguous"
        );
        let length = u32::try_from(length).unwrap_or(u32::MAX);
        self.locations.push_back(RecordLocation {
            term: position.term,
            segment: location.segment,
            offset: location.offset,
            length,
        });
        self.log_metadata.last = Some(position);
    }

    fn truncate(&mut self, last: Option<Position>) {
        let keep = last.map_or(0, |last| (last.index + 1).saturating_sub(self.first_index));
        self.locations.truncate(usize::try_from(keep).unwrap_or(usize::MAX));
        self.log_metadata.last = last;
    }

    fn purge(&mut self, through: Position, empties: bool) {
        let purged_count = if empties {
            u64::MAX
        } else {
            (through.index + 1).saturating_sub(self.first_index)
        };
        let purged_count = usize::try_from(purged_count)
            .unwrap_or(usize::MAX)
            .min(self.locations.len());
        self.locations.drain(..purged_count);
        self.first_index += purged_count as u64;
        self.log_metadata.purged = Some(through);
        if empties {
            self.log_metadata.last = Some(through);
        }
        // Release the memory left over from a burst of writes.
        if self.locations.capacity() > 4096 && self.locations.len() < self.locations.capacity() / 4 {
            self.locations.shrink_to(self.locations.len() * 2);
        }
    }
}
