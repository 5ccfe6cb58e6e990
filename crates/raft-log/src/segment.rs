//! Segment files: reading, preallocation, recycling and deletion.
//!
//! Creating a segment means writing and fsyncing a whole file of zeros, which is too slow for the commit path. A
//! background allocator therefore prepares the next segment before it is needed, and reuses purged segments when it
//! can. The prepared segment is called the *ready* segment.
//!
//! Each new segment gets the next *generation*, a sequence number that is stored in its header and its file name. A
//! file's role is determined by its name, so corrupt content cannot change the role:
//!
//! | Name | Role |
//! | --- | --- |
//! | `<generation>.seg` | Part of the log. Its header was durable before it got this name. |
//! | `<generation>.spare` | A former segment that is waiting to be reused. |
//! | `<generation>.new` | Being created. Deleted at startup. |
//!
//! No name ends in `.log`, because operators free disk space with commands such as `find /var -name '*.log' -delete`.
//!
//! For example, suppose that segment 3 becomes obsolete and the next generation is 9:
//!
//! 1. `3.seg` is renamed to `3.spare`. It is deleted instead if there are enough spares, or if it has the wrong size.
//! 2. The allocator takes `3.spare`. If there is no usable spare, it creates `9.new`, fills it with zeros and fsyncs
//!    it.
//! 3. The allocator writes the header for generation 9, fsyncs the file and renames it to `9.seg`, which is now ready.
//!
//! Invariants:
//!
//! * A file is named `.seg` only while its header is durable and contains the same generation as its name. Each rename
//!   is made durable before the next step, so a crash cannot leave a name with the wrong content.
//! * Generations are never reused. The ready segment has a higher generation than every segment in use.
//! * A segment is not overwritten while a reader holds a reference to it.
//! * A failed fsync in the allocator stops the log, just like a failed fsync in the flusher (invariant D5). If a file
//!   cannot be created, the allocator retries with a new file when the segment is needed.

use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};
use tracing::{debug, warn};

use crate::codec::{
    self, ChecksumSeed, DecodedFrame, FRAME_HEADER_BYTES, FrameBody, HeaderError, LogFrame, LogRecord,
    SEGMENT_HEADER_BYTES, SegmentHeader,
};
use crate::disk::{LogDisk, LogFile};
use crate::error::Error;
use crate::options::LogOptions;

/// Number of bytes that a [`SegmentScanner`] reads ahead.
const READ_AHEAD_BYTES: usize = 256 * 1024;

/// The parsed name of a log file: its role and generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SegmentName {
    New(u64),
    Spare(u64),
    Log(u64),
}

/// An open segment.
pub(crate) struct LogSegment {
    /// The file name for messages, from [`LogDisk::describe`].
    pub label: String,
    pub header: SegmentHeader,
    pub seed: ChecksumSeed,
    pub file: Box<dyn LogFile>,
}

/// A buffered reader for the frames of a segment, optimized for forward scans.
pub(crate) struct SegmentScanner<'a> {
    segment: &'a LogSegment,
    buffer: Vec<u8>,
    /// The file offset of the first byte in `buffer`.
    start: u64,
}

impl SegmentName {
    /// Parses a file name. Returns `None` if the file does not belong to the log.
    pub fn parse(name: &str) -> Option<SegmentName> {
        let (digits, kind) = name.split_once('.')?;
        if digits.len() != 16 || digits.bytes().any(|byte| !matches!(byte, b'0'..=b'9' | b'a'..=b'f')) {
            return None;
        }
        let generation = u64::from_str_radix(digits, 16).ok()?;
        match kind {
            "new" => Some(SegmentName::New(generation)),
            "spare" => Some(SegmentName::Spare(generation)),
            "seg" => Some(SegmentName::Log(generation)),
            _ => None,
        }
    }

    pub fn generation(self) -> u64 {
        match self {
            SegmentName::New(generation) | SegmentName::Spare(generation) | SegmentName::Log(generation) => generation,
        }
    }
}

impl fmt::Display for SegmentName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self {
            SegmentName::New(_) => "new",
            SegmentName::Spare(_) => "spare",
            SegmentName::Log(_) => "seg",
        };
        write!(f, "{:016x}.{kind}", self.generation())
    }
}

impl LogSegment {
    /// Wraps an open file without reading or writing its header.
    pub fn new(disk: &dyn LogDisk, header: SegmentHeader, file: Box<dyn LogFile>) -> LogSegment {
        LogSegment {
            label: disk.describe(&SegmentName::Log(header.generation).to_string()),
            header,
            seed: header.seed(),
            file,
        }
    }

    /// Opens `<generation>.seg` and validates its header.
    pub fn open(disk: &dyn LogDisk, generation: u64) -> Result<LogSegment, Error> {
        let name = SegmentName::Log(generation).to_string();
        let label = disk.describe(&name);
        let file = disk.open(&name).map_err(Error::io("open", label.clone()))?;
        let bytes = file.size().map_err(Error::io("read the size of", label.clone()))?;
        let corruption = |found: &str| Error::Corrupt {
            file: label.clone(),
            offset: 0,
            found: format!("the segment header {found}"),
        };
        if bytes < SEGMENT_HEADER_BYTES {
            return Err(corruption("is truncated"));
        }
        let mut first = [0; 64];
        file.read_at(&mut first, 0).map_err(Error::io("read", label.clone()))?;
        let unsupported_format = |what, remedy| Error::UnsupportedFormat {
            file: label.clone(),
            what,
            version_max: codec::FORMAT_VERSION,
            remedy,
        };
        let header = SegmentHeader::decode(&first).map_err(|error| match error {
            HeaderError::Checksum => corruption("does not match its checksum"),
            HeaderError::Magic([0, 0, 0, 0, 0, 0, 0, 0]) => corruption("is zeroed"),
            HeaderError::Magic(magic) => unsupported_format(
                format!("the unknown magic \"{}\"", magic.escape_ascii()),
                "the file is corrupt or was not written by Quorlite; if it is not part of the log, move it out of \
                 the data directory",
            ),
            HeaderError::Version(version) => unsupported_format(
                format!("the unknown version {version}"),
                "run the Quorlite release that wrote the file, or a newer release",
            ),
        })?;
        if header.generation != generation {
            return Err(corruption("has a generation number that does not match the file name"));
        }
        if header.bytes > bytes {
            return Err(corruption(&format!(
                "specifies {} bytes, but the file has only {bytes}",
                header.bytes
            )));
        }
        Ok(LogSegment {
            label,
            header,
            seed: header.seed(),
            file,
        })
    }

    pub fn generation(&self) -> u64 {
        self.header.generation
    }

    /// Creates an [`Error::Corrupt`] for `offset` in this file.
    pub fn corruption_error(&self, offset: u64, found: impl Into<String>) -> Error {
        Error::Corrupt {
            file: self.label.clone(),
            offset,
            found: found.into(),
        }
    }

    /// Returns a `map_err` adapter for I/O errors on this file.
    pub fn io_error(&self, operation: &'static str) -> impl FnOnce(io::Error) -> Error {
        Error::io(operation, self.label.clone())
    }
}

impl fmt::Debug for LogSegment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LogSegment").field(&self.label).finish()
    }
}

impl<'a> SegmentScanner<'a> {
    pub fn new(segment: &'a LogSegment) -> SegmentScanner<'a> {
        SegmentScanner {
            segment,
            buffer: Vec::new(),
            start: 0,
        }
    }

    /// Reads the frame at `offset` and returns it with the offset of the next frame. Returns `None` if there is no
    /// complete, valid frame at `offset`. A frame that is left over from an earlier use of a recycled file is not
    /// valid.
    pub fn read_frame(&mut self, offset: u64) -> Result<Option<(LogFrame<'_>, u64)>, Error> {
        let segment = self.segment;
        let Some(length) = self.peek_payload_length(offset)? else {
            return Ok(None);
        };
        let end = offset + codec::frame_bytes(length);
        let bytes = self.read_bytes(offset, FRAME_HEADER_BYTES + length)?;
        match codec::decode(bytes, segment.seed, frame_offset(offset)) {
            DecodedFrame::Valid(frame) => Ok(Some((frame, end))),
            DecodedFrame::Invalid => Ok(None),
            DecodedFrame::Unknown(kind) => Err(Error::UnsupportedFormat {
                file: segment.label.clone(),
                what: format!("a record of unknown kind {kind} at offset {offset}"),
                version_max: codec::FORMAT_VERSION,
                remedy: "run the Quorlite release that wrote the file, or a newer release",
            }),
        }
    }

    /// Searches every aligned offset from `offset` onward for valid frames. Returns the file offset and
    /// [`LogFrame::flushed`] value of each frame. Stops after the first frame whose `flushed` value exceeds
    /// `flushed_max`.
    pub fn find_valid_frames(&mut self, mut offset: u64, flushed_max: u64) -> Result<Vec<(u64, u64)>, Error> {
        let mut found = Vec::new();
        while offset + FRAME_HEADER_BYTES as u64 <= self.segment.header.bytes {
            if self.peek_payload_length(offset)?.is_some()
                && let Some((frame, _)) = self.read_frame(offset)?
            {
                found.push((offset, frame.flushed));
                if frame.flushed > flushed_max {
                    break;
                }
            }
            offset += codec::FRAME_ALIGNMENT_BYTES as u64;
        }
        Ok(found)
    }

    /// Returns the payload length if `offset` has a plausible frame header and the frame fits in the file.
    fn peek_payload_length(&mut self, offset: u64) -> Result<Option<usize>, Error> {
        if offset + FRAME_HEADER_BYTES as u64 > self.segment.header.bytes {
            return Ok(None);
        }
        let bytes_left = self.segment.header.bytes - offset;
        let length = codec::peek_payload_length(self.read_bytes(offset, FRAME_HEADER_BYTES)?, frame_offset(offset));
        Ok(length.filter(|length| codec::frame_bytes(*length) <= bytes_left))
    }

    /// Returns `count` bytes starting at `offset`. The range must be within the file.
    pub fn read_bytes(&mut self, offset: u64, count: usize) -> Result<&[u8], Error> {
        let buffered = self.start..self.start + self.buffer.len() as u64;
        if !buffered.contains(&offset) || offset + count as u64 > buffered.end {
            let left = usize::try_from(self.segment.header.bytes - offset).unwrap_or(usize::MAX);
            let read_bytes = count.max(READ_AHEAD_BYTES.min(left));
            // Allocate a new buffer each time, so that one large record does not keep its memory allocated.
            self.buffer = vec![0; read_bytes];
            self.start = offset;
            self.segment
                .file
                .read_at(&mut self.buffer, offset)
                .map_err(self.segment.io_error("read"))?;
        }
        let from = usize::try_from(offset - self.start).unwrap_or(usize::MAX);
        Ok(&self.buffer[from..from + count])
    }
}

/// Converts a file offset to the `u32` that frames store. `SEGMENT_BYTES_MAX` and `RECORD_BYTES_MAX` keep files
/// below 4 GiB.
pub(crate) fn frame_offset(offset: u64) -> u32 {
    debug_assert!(offset <= u64::from(u32::MAX));
    offset as u32
}

/// Decodes the record at the start of `bytes`, which were read from `offset` in `segment`. The payload is not copied.
pub(crate) fn decode_record(segment: &Arc<LogSegment>, bytes: &Bytes, offset: u64) -> Result<LogRecord, Error> {
    match codec::decode(bytes, segment.seed, frame_offset(offset)) {
        DecodedFrame::Valid(LogFrame {
            body: FrameBody::Entry {
                position,
                bytes: payload,
            },
            ..
        }) => Ok(LogRecord {
            position,
            bytes: bytes.slice_ref(payload),
        }),
        DecodedFrame::Valid(_) | DecodedFrame::Invalid | DecodedFrame::Unknown(_) => {
            Err(segment.corruption_error(offset, "the record does not match its checksum"))
        }
    }
}

/// Passes segments between the flusher and the [`SegmentAllocator`]. The flusher takes preallocated segments from the
/// pool and returns obsolete segments for recycling.
///
/// The mutex is never held during I/O.
#[derive(Default)]
pub(crate) struct SegmentPool {
    state: Mutex<PoolState>,
    changed: Condvar,
}

#[derive(Default)]
struct PoolState {
    ready: Option<Arc<LogSegment>>,
    /// Size of the requested segment in bytes.
    requested_bytes: Option<u64>,
    /// Segments that are no longer part of the log and are waiting to be recycled or deleted, oldest first. The list
    /// cannot be longer than the number of segment files.
    retired: Vec<Arc<LogSegment>>,
    /// Why the requested segment could not be created. The request can be retried.
    create_error: Option<Error>,
    /// Set if an fsync or rename has failed. The log must then stop.
    fatal_error: Option<Error>,
    /// Total size of the spare segments, and of the retired segments that the allocator is processing, in bytes.
    spare_bytes: u64,
    should_delete_spares: bool,
    /// Whether the allocator is running on its own thread.
    has_thread: bool,
    closed: bool,
}

impl PoolState {
    fn retired_bytes(&self) -> u64 {
        self.retired.iter().map(|segment| segment.header.bytes).sum()
    }
}

/// A spare file that is no longer part of the log and is waiting to be reused.
#[derive(Debug)]
pub(crate) struct SpareSegment {
    /// The generation in its file name, `<generation>.spare`.
    pub generation: u64,
    pub bytes: u64,
    /// The segment that was stored in this file before the file became a spare. The file must not be overwritten while
    /// a reader holds a reference to this segment.
    pub segment: Arc<LogSegment>,
}

/// Creates, recycles and deletes segments. The allocator either runs on its own thread or is called directly by the
/// flusher.
pub(crate) struct SegmentAllocator {
    disk: Arc<dyn LogDisk>,
    segment_pool: Arc<SegmentPool>,
    options: LogOptions,
    /// Generation of the next segment.
    generation: u64,
    spare_segments: Vec<SpareSegment>,
}

/// The result of creating a segment.
enum AllocationResult {
    Ready(Arc<LogSegment>),
    /// The file could not be created, e.g. because the disk is full.
    Retryable(Error),
    /// An fsync or rename failed. The log must stop.
    Fatal(Error),
}

impl SegmentPool {
    pub fn new(ready: Option<Arc<LogSegment>>, retired: Vec<Arc<LogSegment>>) -> SegmentPool {
        let segment_pool = SegmentPool::default();
        {
            let mut state = segment_pool.state.lock();
            state.ready = ready;
            state.retired = retired;
        }
        segment_pool
    }

    /// Requests a segment of at least `bytes` bytes. The flusher calls this when it needs the segment immediately.
    pub fn request(&self, bytes: u64) {
        let mut state = self.state.lock();
        // An earlier failure to create a segment may have been transient, so clear the error and try again.
        state.create_error = None;
        if state.ready.as_ref().is_none_or(|ready| ready.header.bytes < bytes) {
            let small = state.ready.take();
            state.retired.extend(small);
            state.requested_bytes = Some(bytes);
            self.changed.notify_all();
        }
    }

    /// Requests a segment of `bytes` bytes ahead of time. Does nothing if a segment is ready or already requested, or
    /// if the last attempt to create one failed.
    pub fn request_in_advance(&self, bytes: u64) {
        let mut state = self.state.lock();
        if state.ready.is_none() && state.requested_bytes.is_none() && state.create_error.is_none() {
            state.requested_bytes = Some(bytes);
            self.changed.notify_all();
        }
    }

    /// Takes the segment that was requested with [`SegmentPool::request`]. Waits for the allocator thread if there is
    /// one.
    pub fn take(&self, bytes: u64) -> Result<Arc<LogSegment>, Error> {
        let mut state = self.state.lock();
        loop {
            if let Some(error) = state.fatal_error.as_ref().or(state.create_error.as_ref()) {
                return Err(error.clone());
            }
            if let Some(ready) = state.ready.take_if(|ready| ready.header.bytes >= bytes) {
                return Ok(ready);
            }
            if !state.has_thread {
                return Err(Error::Closed);
            }
            self.changed.wait(&mut state);
        }
    }

    /// Queues obsolete segments for recycling. The operation that made them obsolete must already be durable.
    pub fn retire(&self, segments: Vec<Arc<LogSegment>>) {
        self.state.lock().retired.extend(segments);
        self.changed.notify_all();
    }

    /// Returns the allocator's fatal error, if any. The log must then stop.
    pub fn fatal_error(&self) -> Option<Error> {
        self.state.lock().fatal_error.clone()
    }

    /// Returns the total size of the ready, retired and spare segments.
    pub fn bytes(&self) -> u64 {
        let state = self.state.lock();
        state.ready.as_ref().map_or(0, |ready| ready.header.bytes) + state.retired_bytes() + state.spare_bytes
    }

    /// Returns the total size of the retired and spare segments.
    pub fn spare_bytes(&self) -> u64 {
        let state = self.state.lock();
        state.retired_bytes() + state.spare_bytes
    }

    /// Makes the allocator delete the segments that are now retired or spare.
    pub fn request_spare_deletion(&self) {
        self.state.lock().should_delete_spares = true;
        self.changed.notify_all();
    }

    pub fn set_has_thread(&self, has_thread: bool) {
        self.state.lock().has_thread = has_thread;
        self.changed.notify_all();
    }

    pub fn close(&self) {
        self.state.lock().closed = true;
        self.changed.notify_all();
    }
}

impl SpareSegment {
    /// Wraps a `.spare` file that was found at startup.
    pub fn from_spare_file(disk: &dyn LogDisk, generation: u64, bytes: u64, file: Box<dyn LogFile>) -> SpareSegment {
        let header = SegmentHeader {
            generation,
            salt: 0,
            bytes,
        };
        SpareSegment {
            generation,
            bytes,
            segment: Arc::new(LogSegment::new(disk, header, file)),
        }
    }
}

impl SegmentAllocator {
    pub fn new(
        disk: Arc<dyn LogDisk>,
        segment_pool: Arc<SegmentPool>,
        options: LogOptions,
        generation: u64,
        spare_segments: Vec<SpareSegment>,
    ) -> SegmentAllocator {
        SegmentAllocator {
            disk,
            segment_pool,
            options,
            generation,
            spare_segments,
        }
    }

    /// Processes requests until the pool is closed or a fatal error occurs.
    pub fn run(&mut self) {
        loop {
            self.process_requests();
            let idle = |state: &mut PoolState| {
                !state.closed
                    && state.fatal_error.is_none()
                    && state.requested_bytes.is_none()
                    && state.retired.is_empty()
                    && !state.should_delete_spares
            };
            let mut state = self.segment_pool.state.lock();
            self.segment_pool.changed.wait_while(&mut state, idle);
            if state.closed || state.fatal_error.is_some() {
                return;
            }
        }
    }

    /// Creates the requested segment, and recycles or deletes the retired segments. Blocks on the disk.
    pub fn process_requests(&mut self) {
        let (retired, requested_bytes, should_delete_spares) = {
            let mut state = self.segment_pool.state.lock();
            if state.fatal_error.is_some() {
                return;
            }
            state.spare_bytes += state.retired_bytes();
            let should_delete_spares = std::mem::take(&mut state.should_delete_spares);
            (
                std::mem::take(&mut state.retired),
                state.requested_bytes,
                should_delete_spares,
            )
        };
        // Create the requested segment before recycling retired segments, because the flusher may be waiting for the
        // new segment.
        let allocation = requested_bytes.map(|bytes| self.allocate(bytes));
        let mut recycled = if retired.is_empty() {
            Ok(())
        } else {
            self.recycle(retired)
        };
        if should_delete_spares {
            recycled = recycled.and_then(|()| self.delete_spares());
        }
        let mut state = self.segment_pool.state.lock();
        state.spare_bytes = self.spare_segments.iter().map(|recycled| recycled.bytes).sum();
        state.fatal_error = recycled.err();
        match allocation {
            None => {}
            // The new segment is too small, because a larger segment was requested while it was being allocated.
            Some(AllocationResult::Ready(small))
                if state
                    .requested_bytes
                    .is_some_and(|requested_bytes| requested_bytes > small.header.bytes) =>
            {
                state.retired.push(small);
            }
            Some(AllocationResult::Ready(segment)) => {
                state.ready = Some(segment);
                state.requested_bytes = None;
            }
            Some(AllocationResult::Retryable(error)) => {
                warn!(cause = %error, source = ?std::error::Error::source(&error), "could not create log segment");
                state.create_error = Some(error);
                state.requested_bytes = None;
            }
            Some(AllocationResult::Fatal(error)) => state.fatal_error = Some(error),
        }
        drop(state);
        self.segment_pool.changed.notify_all();
    }

    fn allocate(&mut self, bytes: u64) -> AllocationResult {
        let generation = self.generation;
        self.generation += 1;
        let header = SegmentHeader {
            generation,
            salt: self.options.salt,
            bytes,
        };
        // A spare file can be overwritten only after all readers have dropped their references to it.
        let usable = |spare: &SpareSegment| spare.bytes == bytes && Arc::strong_count(&spare.segment) == 1;
        let spare = self
            .spare_segments
            .iter()
            .position(usable)
            .map(|nth| self.spare_segments.remove(nth));
        let reused = spare.and_then(|spare| Some((spare.generation, Arc::into_inner(spare.segment)?.file)));
        let (from, file) = match reused {
            Some((old, file)) => (SegmentName::Spare(old), file),
            None => {
                let name = SegmentName::New(generation);
                match self.disk.create(&name.to_string(), bytes) {
                    Ok(file) => (name, file),
                    Err(error) => {
                        // A partial file may exist. If it cannot be deleted now, the next startup removes it.
                        let _ = self.disk.delete(&name.to_string());
                        return AllocationResult::Retryable(Error::io("create", self.describe_file(name))(error));
                    }
                }
            }
        };
        debug!(
            generation,
            spare = matches!(from, SegmentName::Spare(_)),
            "prepared log segment"
        );
        match self.write_header_and_rename(from, header, file.as_ref()) {
            Ok(()) => AllocationResult::Ready(Arc::new(LogSegment::new(self.disk.as_ref(), header, file))),
            Err(error) => AllocationResult::Fatal(error),
        }
    }

    /// Writes the header and then renames the file to `.seg`, making each step durable.
    fn write_header_and_rename(
        &self,
        from: SegmentName,
        header: SegmentHeader,
        file: &dyn LogFile,
    ) -> Result<(), Error> {
        let to = SegmentName::Log(header.generation);
        file.write_at(&header.encode(), 0)
            .map_err(Error::io("write the header of", self.describe_file(from)))?;
        file.sync()
            .map_err(Error::io("fsync the header of", self.describe_file(from)))?;
        self.disk
            .rename(&from.to_string(), &to.to_string())
            .map_err(Error::io("rename", self.describe_file(from)))?;
        self.disk
            .sync_dir()
            .map_err(Error::io("fsync the directory of", self.describe_file(to)))
    }

    /// Renames retired segments for reuse, or deletes them.
    fn recycle(&mut self, retired: Vec<Arc<LogSegment>>) -> Result<(), Error> {
        for segment in retired {
            let generation = segment.generation();
            let name = SegmentName::Log(generation);
            let bytes = segment.header.bytes;
            if bytes == self.options.segment_bytes && self.spare_segments.len() < self.options.spare_segments_max {
                let to = SegmentName::Spare(generation).to_string();
                self.disk
                    .rename(&name.to_string(), &to)
                    .map_err(Error::io("rename", self.describe_file(name)))?;
                self.spare_segments.push(SpareSegment {
                    generation,
                    bytes,
                    segment,
                });
            } else {
                self.disk
                    .delete(&name.to_string())
                    .map_err(Error::io("delete", self.describe_file(name)))?;
            }
        }
        // The renames must be durable before a spare file's header is overwritten.
        self.disk.sync_dir().map_err(Error::io(
            "fsync the directory of",
            self.describe_file(SegmentName::Log(self.generation)),
        ))
    }

    /// Deletes all spare segments. The deletions need not be durable, because a spare file is not part of the log.
    fn delete_spares(&mut self) -> Result<(), Error> {
        for spare in std::mem::take(&mut self.spare_segments) {
            let name = SegmentName::Spare(spare.generation);
            self.disk
                .delete(&name.to_string())
                .map_err(Error::io("delete", self.describe_file(name)))?;
        }
        Ok(())
    }

    fn describe_file(&self, name: SegmentName) -> String {
        self.disk.describe(&name.to_string())
    }
}

impl Drop for SegmentAllocator {
    fn drop(&mut self) {
        // Record that the allocator thread has exited, so that the flusher does not wait forever for a segment.
        self.segment_pool.set_has_thread(false);
    }
}
