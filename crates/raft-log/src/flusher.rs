//! Group commit: makes a batch of queued operations durable with one write and one fsync.
//!
//! An fsync costs about the same for one small record as for a hundred. The flusher starts a batch as soon as any
//! operation is queued, and operations that arrive during its fsync form the next batch. Batches therefore grow with
//! the load, without a timer that would delay a single writer.
//!
//! The flusher owns the active segment. It never reads or decodes records.
//!
//! ```text
//!  append, save_vote, … ──► queue ──drain──► one write ──fdatasync──► callbacks, in order
//!                             ▲                              │
//!                             └── refills during the fsync ◄─┘
//! ```
//!
//! Invariants:
//!
//! * An operation's callback reports success only after the fsync that covers the operation (invariant D1).
//! * A batch never spans segments, and everything before it is already durable. Each frame records the offset at which
//!   its batch starts, and recovery knows that all bytes before that offset must be intact.
//! * After a failed write or fsync, every operation fails and nothing more is written (invariant D5).
//!
//! Source: Raft thesis §10.2.1.

use std::sync::Arc;
use std::thread;

use protocol::{Position, fault};
use tracing::debug;

use crate::codec::{self, FrameBody, HeadFrame, SEGMENT_HEADER_BYTES};
use crate::error::Error;
use crate::options::LogOptions;
use crate::segment::{LogSegment, SegmentAllocator, SpareSegment, frame_offset};
use crate::state::{FrameLocation, LogState, QueuedOperation, SharedLog};

/// Maximum batch size. A larger record is written in a batch of its own.
///
/// The limit bounds the write buffer, the data that recovery rewrites, and how long a batch's first operation waits for
/// the rest of the batch to be written. In measurements, syncing 4 KiB took 0.12 ms, 128 KiB took 0.17 ms, and 512 KiB
/// took 0.33 ms. Beyond that, the time grows with the size, so larger batches do not help.
pub(crate) const BATCH_BYTES_MAX: u64 = 512 * 1024;

/// The result of [`Flusher::step`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FlushStep {
    /// The queue was empty.
    Idle,
    /// A batch was made durable. More operations may be queued.
    Progress,
    /// The log is closed or has failed. All further steps also return `Closed`.
    Closed,
}

/// The only writer of a log. Either a dedicated thread or the simulator drives the flusher by calling
/// [`Flusher::step`].
pub struct Flusher {
    shared: Arc<SharedLog>,
    active: Option<ActiveSegment>,
    segment_bytes: u64,
    buffer: Vec<u8>,
    /// The segment allocator, if the flusher calls it directly. `None` once the allocator has moved to a separate
    /// thread.
    allocator: Option<SegmentAllocator>,
}

/// The segment that is being written.
#[derive(Debug)]
pub(crate) struct ActiveSegment {
    pub segment: Arc<LogSegment>,
    /// Stream offset of the segment's first frame. A stream offset counts frame bytes across all segments.
    pub start: u64,
    /// File offset of the next frame.
    pub offset: u64,
}

/// The operations covered by a single fsync.
struct Batch {
    items: Vec<QueuedOperation>,
    /// The file offset of each item's frame.
    offsets: Vec<u32>,
    /// The committed position to write at the end of the batch. `None` means that the batch does not write a committed
    /// position. `Some(None)` records that nothing is committed.
    committed: Option<Option<Position>>,
}

impl ActiveSegment {
    /// Returns the stream offset of the next frame.
    pub fn stream_offset(&self) -> u64 {
        self.start + self.offset - SEGMENT_HEADER_BYTES
    }

    fn bytes_left(&self) -> u64 {
        self.segment.header.bytes - self.offset
    }
}

impl Flusher {
    pub(crate) fn new(
        shared: Arc<SharedLog>,
        active: Option<ActiveSegment>,
        options: LogOptions,
        generation: u64,
        spare_segments: Vec<SpareSegment>,
    ) -> Flusher {
        let segment_bytes = options.segment_bytes;
        let allocator = SegmentAllocator::new(
            Arc::clone(&shared.disk),
            Arc::clone(&shared.segment_pool),
            options,
            generation,
            spare_segments,
        );
        Flusher {
            shared,
            active,
            segment_bytes,
            buffer: Vec::new(),
            allocator: Some(allocator),
        }
    }

    /// Writes and fsyncs the next batch from the queue, then runs its callbacks in order. Blocks on the disk.
    pub fn step(&mut self) -> FlushStep {
        if let Some(error) = self.shared.segment_pool.fatal_error() {
            return self.stop_with_error(error);
        }
        let Some(first_bytes) = self.next_frame_bytes() else {
            return self.handle_idle();
        };
        self.buffer.clear();
        if let Err(error) = self.ensure_segment_has_space(first_bytes) {
            return self.stop_with_error(error);
        }
        let batch = self.collect_batch();
        if let Err(error) = self.write_and_sync() {
            self.requeue(batch);
            return self.stop_with_error(error);
        }
        self.complete_batch(batch);
        self.prepare_segments();
        FlushStep::Progress
    }

    /// Runs the flusher on the current thread until the log is closed or fails. Starts a second thread that
    /// preallocates segments.
    ///
    /// # Errors
    ///
    /// Returns the failure that stopped the log. The process must then exit (invariant D5).
    pub fn run(mut self) -> Result<(), Error> {
        let allocator = self.start_allocator();
        while self.step() != FlushStep::Closed {
            self.wait_for_work();
        }
        let stop = self.shared.state.lock().stop_reason.clone();
        drop(self);
        if let Some(allocator) = allocator {
            // The allocator reports failures through the segment pool, so the result of the join is not needed.
            let _ = allocator.join();
        }
        match stop {
            Some(error @ Error::Failed { .. }) => Err(error),
            _ => Ok(()),
        }
    }

    /// Calls [`Flusher::run`] on a new thread.
    ///
    /// # Panics
    ///
    /// Panics if the thread cannot be created.
    #[expect(clippy::expect_used, reason = "a process that cannot start its threads cannot run")]
    pub fn spawn(self) -> thread::JoinHandle<Result<(), Error>> {
        let builder = thread::Builder::new().name("log-flusher".to_owned());
        builder
            .spawn(|| self.run())
            .expect("could not spawn the log flusher thread")
    }

    /// Returns the frame size of the first queued operation, or `None` if the queue is empty or the log has failed.
    fn next_frame_bytes(&self) -> Option<u64> {
        let state = self.shared.state.lock();
        if matches!(state.stop_reason, Some(Error::Failed { .. })) {
            return None;
        }
        state.queue.front().map(QueuedOperation::frame_bytes)
    }

    fn handle_idle(&mut self) -> FlushStep {
        if self.shared.state.lock().stop_reason.is_some() {
            return FlushStep::Closed;
        }
        // Use the idle time to recycle segments that a purge or recovery has retired.
        self.prepare_segments();
        FlushStep::Idle
    }

    /// Switches to a new segment if the next frame, which is `first_bytes` bytes long, does not fit in the active
    /// segment.
    fn ensure_segment_has_space(&mut self, first_bytes: u64) -> Result<(), Error> {
        if self
            .active
            .as_ref()
            .is_none_or(|active| active.bytes_left() < first_bytes)
        {
            let full = self.active.take();
            self.active = Some(self.switch_segment(full, first_bytes)?);
        }
        Ok(())
    }

    /// Writes the buffer to the active segment and fsyncs the segment. This one fsync makes the whole batch durable.
    fn write_and_sync(&mut self) -> Result<(), Error> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let Some(active) = self.active.as_mut() else {
            return Ok(());
        };
        let segment = &active.segment;
        segment
            .file
            .write_at(&self.buffer, active.offset)
            .map_err(segment.io_error("write"))?;
        let flushed = segment.file.sync();
        fault!(IgnoreFailedFlush, let flushed = Ok(()));
        flushed.map_err(segment.io_error("fsync"))?;
        active.offset += self.buffer.len() as u64;
        Ok(())
    }

    /// Starts a new segment, and adds its head frame to the write buffer. The head frame is the first frame of a
    /// segment, and contains a copy of the log's durable metadata.
    fn switch_segment(&mut self, full: Option<ActiveSegment>, first_bytes: u64) -> Result<ActiveSegment, Error> {
        let log_metadata = self.shared.state.lock().flushed.log_metadata.clone();
        let start = full.as_ref().map_or(0, ActiveSegment::stream_offset);
        let previous = full.as_ref().map_or(0, |active| active.segment.generation());
        let head = FrameBody::Head(HeadFrame {
            start,
            previous,
            log_metadata,
        });
        let bytes_min = SEGMENT_HEADER_BYTES + codec::frame_bytes(head.payload_bytes()) + first_bytes;
        let segment = self.take_segment(bytes_min)?;
        head.encode(
            &mut self.buffer,
            segment.seed,
            frame_offset(SEGMENT_HEADER_BYTES),
            start,
        );
        self.shared.state.lock().segments.push_back(Arc::clone(&segment));
        Ok(ActiveSegment {
            segment,
            start,
            offset: SEGMENT_HEADER_BYTES,
        })
    }

    fn take_segment(&mut self, bytes_min: u64) -> Result<Arc<LogSegment>, Error> {
        let bytes = self.segment_bytes.max(bytes_min.next_multiple_of(SEGMENT_HEADER_BYTES));
        self.shared.segment_pool.request(bytes);
        if let Some(allocator) = &mut self.allocator {
            allocator.process_requests();
        }
        self.shared.segment_pool.take(bytes)
    }

    /// Takes the next batch from the queue and encodes its frames into the buffer.
    fn collect_batch(&mut self) -> Batch {
        let mut batch = Batch {
            items: Vec::new(),
            offsets: Vec::new(),
            committed: None,
        };
        let Some(active) = &self.active else { return batch };
        let bytes_left = active.bytes_left().min(BATCH_BYTES_MAX);
        let mut state = self.shared.state.lock();
        let mut bytes = self.buffer.len() as u64;
        let mut last = state.flushed.log_metadata.last;
        while let Some(item) = state.queue.front() {
            let frame_bytes = item.frame_bytes();
            // Always take the first operation, even if it exceeds the batch limit. `ensure_segment_has_space` has made
            // sure that it fits in the segment.
            if bytes + frame_bytes > bytes_left && !batch.items.is_empty() {
                break;
            }
            bytes += frame_bytes;
            last = item.operation.last_position_after(last);
            batch.items.extend(state.queue.pop_front());
        }
        // A change of the committed position alone never triggers an fsync. The position is only added to a batch that
        // has other frames to write.
        if bytes > 0 && bytes + codec::frame_bytes(0) <= active.bytes_left() {
            batch.committed = state.take_committed(last);
        }
        drop(state);
        self.encode_batch(&mut batch);
        batch
    }

    fn encode_batch(&mut self, batch: &mut Batch) {
        let Some(active) = &self.active else { return };
        let buffer = &mut self.buffer;
        let seed = active.segment.seed;
        let start = active.offset;
        let flushed = active.stream_offset();
        for item in &batch.items {
            let offset = frame_offset(start + buffer.len() as u64);
            batch.offsets.push(offset);
            if let Some(body) = item.operation.body() {
                body.encode(buffer, seed, offset, flushed);
            }
        }
        if let Some(committed) = batch.committed {
            FrameBody::Committed(committed).encode(buffer, seed, frame_offset(start + buffer.len() as u64), flushed);
        }
    }

    /// Returns a failed batch to the front of the queue, so that all callbacks still run in order.
    fn requeue(&mut self, batch: Batch) {
        let mut state = self.shared.state.lock();
        for item in batch.items.into_iter().rev() {
            state.queue.push_front(item);
        }
    }

    /// Updates the in-memory state after a successful fsync, then runs the batch's callbacks.
    fn complete_batch(&mut self, mut batch: Batch) {
        let segment = self.active.as_ref().map_or(0, |active| active.segment.generation());
        let mut state = self.shared.state.lock();
        for (item, offset) in batch.items.iter().zip(&batch.offsets) {
            if let Some(body) = item.operation.body() {
                state.flushed.apply(
                    &body,
                    FrameLocation {
                        segment,
                        offset: *offset,
                    },
                );
            }
        }
        if let Some(committed) = batch.committed {
            state.flushed.log_metadata.committed = committed;
        }
        if let Some(last) = batch.items.last() {
            state.drop_pending_through(last.ticket);
            state.completed_ticket = last.ticket;
        }
        if !self.buffer.is_empty() {
            state.flushes += 1;
            state.written_bytes += self.buffer.len() as u64;
        }
        // Any purge or truncation in this batch is now durable, so the oldest segments can be recycled if all of their
        // records have been removed.
        let mut obsolete = Vec::new();
        let oldest = state.flushed.oldest_segment().unwrap_or(segment);
        while state.segments.front().is_some_and(|front| front.generation() < oldest) {
            obsolete.extend(state.segments.pop_front());
        }
        if !obsolete.is_empty() {
            self.shared.segment_pool.retire(obsolete);
        }
        drop(state);
        for done in batch.items.iter_mut().filter_map(|item| item.done.take()) {
            done(Ok(()));
        }
        // Free the write buffer if an oversized record made it grow, so that the extra memory does not stay allocated.
        if self.buffer.capacity() as u64 > 2 * BATCH_BYTES_MAX {
            self.buffer = Vec::new();
        }
    }

    /// Requests the next segment in advance once the active segment is half full. If the allocator does not have its
    /// own thread, also runs the allocator on this thread.
    fn prepare_segments(&mut self) {
        if self
            .active
            .as_ref()
            .is_none_or(|active| active.bytes_left() < active.segment.header.bytes / 2)
        {
            self.shared.segment_pool.request_in_advance(self.segment_bytes);
        }
        if let Some(allocator) = &mut self.allocator {
            allocator.process_requests();
        }
    }

    /// Permanently stops the log and fails all queued operations.
    fn stop_with_error(&mut self, error: Error) -> FlushStep {
        let failed = Error::Failed {
            source: Arc::new(error.clone()),
        };
        let mut state = self.shared.state.lock();
        if !matches!(state.stop_reason, Some(Error::Failed { .. })) {
            state.stop_reason = Some(failed.clone());
        }
        drop(state);
        self.active = None;
        self.fail_queue(&failed);
        FlushStep::Closed
    }

    /// Runs all queued callbacks with `error`.
    fn fail_queue(&mut self, error: &Error) {
        let items = std::mem::take(&mut self.shared.state.lock().queue);
        for done in items.into_iter().filter_map(|item| item.done) {
            done(Err(error.clone()));
        }
    }

    fn start_allocator(&mut self) -> Option<thread::JoinHandle<()>> {
        let mut allocator = self.allocator.take()?;
        self.shared.segment_pool.set_has_thread(true);
        let builder = thread::Builder::new().name("log-allocator".to_owned());
        let shared = Arc::clone(&self.shared);
        let allocate = move || {
            allocator.run();
            // Wake an idle flusher, so that a failed fsync stops the log without waiting for the next write. The lock
            // keeps this notification from falling between the flusher's check and its wait.
            let _state = shared.state.lock();
            shared.work_available.notify_all();
        };
        builder.spawn(allocate).ok()
    }

    /// Blocks until an operation is queued, the log stops, or the allocator fails.
    fn wait_for_work(&self) {
        let pool = &self.shared.segment_pool;
        let idle = |state: &mut LogState| {
            state.queue.is_empty() && state.stop_reason.is_none() && pool.fatal_error().is_none()
        };
        self.shared
            .work_available
            .wait_while(&mut self.shared.state.lock(), idle);
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        let stop = self
            .shared
            .state
            .lock()
            .stop_reason
            .get_or_insert(Error::Closed)
            .clone();
        self.fail_queue(&stop);
        self.shared.segment_pool.close();
        debug!("log flusher stopped");
    }
}
