//! The in-memory state that the handles of a log share with its flusher.
//!
//! [`LogState`] tracks the operations that are not yet durable. It contains a [`LogIndex`], which stores the locations
//! of the durable records.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};
use protocol::Position;

use crate::codec::{self, FrameBody, LogMetadata, LogRecord, RECORD_BYTES_MAX, VOTE_BYTES_MAX};
use crate::disk::LogDisk;
use crate::error::Error;
use crate::options::WorkNotifier;
use crate::segment::{LogSegment, SegmentPool};

/// A callback that runs once, when its operation has become durable or has failed. The flusher thread runs callbacks in
/// submission order with no lock held. A callback must not block.
pub type CompletionCallback = Box<dyn FnOnce(Result<(), Error>) + Send>;

/// State shared by the handles and the flusher.
pub(crate) struct SharedLog {
    pub disk: Arc<dyn LogDisk>,
    pub state: Mutex<LogState>,
    /// Signaled when there is work for the flusher.
    pub work_available: Condvar,
    pub segment_pool: Arc<SegmentPool>,
    pub notify: Option<WorkNotifier>,
}

impl SharedLog {
    pub fn wake_flusher(&self) {
        self.work_available.notify_one();
        if let Some(notify) = &self.notify {
            notify();
        }
    }

    pub fn close(&self) {
        self.state.lock().stop_reason.get_or_insert(Error::Closed);
        self.wake_flusher();
    }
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
    pub last_ticket: u64,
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

    pub fn enqueue(&mut self, operation: LogOperation, done: Option<CompletionCallback>) {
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
/// * Each durable record that has not been purged uses [`INDEX_BYTES_PER_RECORD`] bytes. No run is empty.
#[derive(Debug, Default)]
pub(crate) struct LogIndex {
    pub log_metadata: LogMetadata,
    runs: VecDeque<IndexRun>,
}

/// The memory that the log's index uses for each record.
pub const INDEX_BYTES_PER_RECORD: usize = size_of::<(u32, u32)>();

/// Maximum number of records in an [`IndexRun`], which limits the unused capacity of the index.
const RUN_RECORDS_MAX: usize = 4096;

/// The locations of consecutive records that have the same term and are in the same segment.
#[derive(Debug)]
struct IndexRun {
    first_index: u64,
    term: u64,
    segment: u64,
    /// The [`RecordLocation::offset`] and [`RecordLocation::length`] of each record.
    records: Vec<(u32, u32)>,
}

impl IndexRun {
    fn next_index(&self) -> u64 {
        self.first_index + self.records.len() as u64
    }

    /// Returns the number of records before `index`.
    fn count_before(&self, index: u64) -> usize {
        let count = usize::try_from(index.saturating_sub(self.first_index)).unwrap_or(usize::MAX);
        count.min(self.records.len())
    }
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
            runs: VecDeque::new(),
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
        let run = self
            .runs
            .get(self.runs.partition_point(|run| run.next_index() <= index))?;
        let nth = usize::try_from(index.checked_sub(run.first_index)?).ok()?;
        let &(offset, length) = run.records.get(nth)?;
        Some(RecordLocation {
            term: run.term,
            segment: run.segment,
            offset,
            length,
        })
    }

    /// Returns the index of the first record.
    pub fn first_index(&self) -> Option<u64> {
        self.runs.front().map(|run| run.first_index)
    }

    /// Returns the generation of the oldest segment that contains a record that is still part of the log.
    pub fn oldest_segment(&self) -> Option<u64> {
        self.runs.front().map(|run| run.segment)
    }

    /// Returns the index of the last record that is stored in `segment` or in an older segment.
    pub fn last_index_through(&self, segment: u64) -> Option<u64> {
        let count = self.runs.partition_point(|run| run.segment <= segment);
        Some(self.runs.get(count.checked_sub(1)?)?.next_index() - 1)
    }

    /// Returns the number of records at the end of the log that together occupy about `bytes_max` bytes on disk.
    pub fn count_last_records(&self, bytes_max: u64) -> u64 {
        let mut count = 0;
        let mut remaining_bytes = bytes_max;
        for run in self.runs.iter().rev() {
            let (Some(&(start, _)), Some(&(last_offset, last_length))) = (run.records.first(), run.records.last())
            else {
                continue;
            };
            let bytes_from = |offset: u32| u64::from(last_offset - offset) + u64::from(last_length);
            let excluded = run
                .records
                .partition_point(|(offset, _)| bytes_from(*offset) > remaining_bytes);
            count += (run.records.len() - excluded) as u64;
            if excluded > 0 {
                break;
            }
            remaining_bytes -= bytes_from(start);
        }
        count
    }

    /// Returns the memory that the index uses, in bytes.
    pub fn memory_bytes(&self) -> usize {
        let records: usize = self.runs.iter().map(|run| run.records.capacity()).sum();
        records * INDEX_BYTES_PER_RECORD + self.runs.capacity() * size_of::<IndexRun>()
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
        let next_index = self.runs.back().map_or(position.index, IndexRun::next_index);
        assert_eq!(next_index, position.index, "log records must be contiguous");
        let record = (location.offset, u32::try_from(length).unwrap_or(u32::MAX));
        let can_extend = |run: &IndexRun| {
            run.term == position.term && run.segment == location.segment && run.records.len() < RUN_RECORDS_MAX
        };
        match self.runs.back_mut() {
            Some(run) if can_extend(run) => run.records.push(record),
            previous => {
                if let Some(run) = previous {
                    run.records.shrink_to_fit();
                }
                self.runs.push_back(IndexRun {
                    first_index: position.index,
                    term: position.term,
                    segment: location.segment,
                    records: vec![record],
                });
            }
        }
        self.log_metadata.last = Some(position);
    }

    fn truncate(&mut self, last: Option<Position>) {
        let end = last.map_or(0, |last| last.index + 1);
        self.runs.retain(|run| run.first_index < end);
        if let Some(run) = self.runs.back_mut() {
            let count = run.count_before(end);
            run.records.truncate(count);
        }
        self.log_metadata.last = last;
    }

    fn purge(&mut self, through: Position, empties: bool) {
        let start = through.index + 1;
        self.runs.retain(|run| !empties && run.next_index() > start);
        if let Some(run) = self.runs.front_mut() {
            let count = run.count_before(start);
            run.records.drain(..count);
            run.first_index += count as u64;
        }
        self.log_metadata.purged = Some(through);
        if empties {
            self.log_metadata.last = Some(through);
        }
    }
}
