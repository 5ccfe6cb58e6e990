//! Crash recovery at startup, and an offline integrity check for the log of a stopped node.
//!
//! Recovery replays all segments up to the first invalid frame, and must then decide why that frame is invalid. If the
//! node crashed while writing it, the frame is part of a *torn tail*: it was never acknowledged and can be discarded.
//! If it had already been fsynced, the log is corrupt and must not be opened. [`check`] performs the same analysis
//! without modifying anything.
//!
//! ```text
//!  segments, oldest first:  [head frames…][head frames…][head frames… ✗ leftovers]   [ready]
//!                                                                     │ │
//!                             first invalid frame, at stream offset S ┘ └ valid frames after it:
//!                                                                         all have `flushed` <= S: torn tail
//!                                                                         any has `flushed` > S: corruption
//! ```
//!
//! Each frame's `flushed` field is the stream offset up to which the log was durable when that frame was written. The
//! invalid frame is therefore corrupt if any later valid frame, in any segment, has `flushed` > S, or if the next
//! segment starts after S. Otherwise, neither the invalid frame nor any later frame was acknowledged.
//!
//! Invariants:
//! * Recovery writes nothing until it has validated all segments.
//! * The recovered state is durable. The last batch is rewritten and fsynced, because a failed fsync before the restart
//!   may have left pages that are marked clean but never reached the disk (<https://lwn.net/Articles/752063/>).
//! * Valid frames in a torn tail are durably erased before anything new is written there, so they can never reappear.
//! * Segments are always retired oldest first. A gap between segments is corruption, unless all of the missing records
//!   have been purged.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use protocol::Position;
use tracing::{info, warn};

use crate::codec::{self, FRAME_HEADER_BYTES, FrameBody, HeadFrame, LogRecord, SEGMENT_HEADER_BYTES};
use crate::disk::LogDisk;
use crate::error::Error;
use crate::flusher::{ActiveSegment, BATCH_BYTES_MAX};
use crate::options::LogOptions;
use crate::segment::{self, LogSegment, SegmentName, SegmentScanner, SpareSegment, frame_offset};
use crate::state::{FrameLocation, LogIndex};

/// The number of bytes to copy per write when recovery rewrites the last batch to make sure that it is durable.
const REWRITE_CHUNK_BYTES: usize = 256 * 1024;

/// The log state that recovery has read from the disk.
pub(crate) struct RecoveredLog {
    pub index: LogIndex,
    /// Segments in use, oldest first.
    pub segments: VecDeque<Arc<LogSegment>>,
    pub active: Option<ActiveSegment>,
    /// A preallocated segment without any frames, which can become the next active segment.
    pub ready: Option<Arc<LogSegment>>,
    /// Segments that are no longer part of the log and can be recycled.
    pub retired: Vec<Arc<LogSegment>>,
    pub spare_segments: Vec<SpareSegment>,
    /// Generation of the next segment.
    pub generation: u64,
}

/// The state built up while replaying the segments in order.
#[derive(Default)]
struct LogReplay {
    index: LogIndex,
    segments: VecDeque<Arc<LogSegment>>,
    /// Segments without a valid first frame.
    blank_segments: Vec<Arc<LogSegment>>,
    tail: Option<ValidTail>,
    /// Segments that are older than a missing segment. Their records were purged and the files were renamed for reuse,
    /// but a crash rolled back those renames.
    stale: Vec<Arc<LogSegment>>,
    /// Set if the predecessor of the oldest segment in `segments` is missing.
    has_gap: bool,
    /// The first and last record in the most recently replayed segment. Later frames may have removed them from the
    /// log.
    records: Option<(Position, Position)>,
}

/// The end of the valid part of the log, i.e. the place where replay stopped.
struct ValidTail {
    active: ActiveSegment,
    /// The stream offset (the number of frame bytes since the log was created) where the last batch starts.
    batch_start: u64,
}

/// The offsets of the valid frames that follow the first invalid frame, grouped by segment.
type TornFrames = Vec<(Arc<LogSegment>, Vec<u64>)>;

/// Recovers the log on `disk`.
pub(crate) fn recover(disk: &dyn LogDisk, options: &LogOptions) -> Result<RecoveredLog, Error> {
    let mut names: Vec<SegmentName> = list_files(disk)?;
    names.sort_by_key(|name| name.generation());
    let mut replay = LogReplay::default();
    for name in &names {
        if let SegmentName::Log(generation) = name {
            replay.replay_segment(Arc::new(LogSegment::open(disk, *generation)?))?;
        }
    }
    replay.check_no_records_missing()?;
    let torn_frames = replay.find_torn_frames()?;
    // All segments are valid, so it is now safe to modify the disk.
    replay.discard_torn_tail(&torn_frames)?;
    let spare_segments = open_spare_segments(disk, options, &names)?;
    disk.sync_dir().map_err(Error::io("fsync", disk.describe(".")))?;
    let generation = names.last().map_or(1, |name| name.generation() + 1);
    let recovered = replay.into_recovered(spare_segments, generation);
    let log_metadata = &recovered.index.log_metadata;
    let purged = log_metadata.purged.map_or(0, |at| at.index);
    let last = log_metadata.last.map_or(0, |at| at.index);
    info!(purged, last, segments = recovered.segments.len(), "opened Raft log");
    Ok(recovered)
}

/// Lists the files that belong to the log.
fn list_files(disk: &dyn LogDisk) -> Result<Vec<SegmentName>, Error> {
    let names = disk.list().map_err(Error::io("list", disk.describe(".")))?;
    Ok(names.iter().filter_map(|name| SegmentName::parse(name)).collect())
}

/// Opens the spare segments. Deletes partially created files, spares that have the wrong size, and spares in excess of
/// `spare_segments_max`.
fn open_spare_segments(
    disk: &dyn LogDisk,
    options: &LogOptions,
    names: &[SegmentName],
) -> Result<Vec<SpareSegment>, Error> {
    let mut spare_segments = Vec::new();
    for name in names {
        let text = name.to_string();
        let label = disk.describe(&text);
        let keep = match name {
            SegmentName::Log(_) => continue,
            SegmentName::New(_) => None,
            SegmentName::Spare(_) if spare_segments.len() >= options.spare_segments_max => None,
            SegmentName::Spare(generation) => Some(*generation),
        };
        if let Some(generation) = keep {
            let file = disk.open(&text).map_err(Error::io("open", label.clone()))?;
            let bytes = file.size().map_err(Error::io("read the size of", label.clone()))?;
            if bytes == options.segment_bytes {
                spare_segments.push(SpareSegment::from_spare_file(disk, generation, bytes, file));
                continue;
            }
        }
        disk.delete(&text).map_err(Error::io("delete", label))?;
    }
    Ok(spare_segments)
}

/// Rewrites the range `from..to` of `segment` with its current content, then fsyncs the segment. The range is clamped
/// to the file size.
fn rewrite_and_sync(segment: &LogSegment, from: u64, to: u64) -> Result<(), Error> {
    let mut scanner = SegmentScanner::new(segment);
    let mut offset = from;
    while offset < to.min(segment.header.bytes) {
        let left = to.min(segment.header.bytes) - offset;
        let count = usize::try_from(left).unwrap_or(usize::MAX).min(REWRITE_CHUNK_BYTES);
        let bytes = scanner.read_bytes(offset, count)?;
        segment
            .file
            .write_at(bytes, offset)
            .map_err(segment.io_error("write"))?;
        offset += count as u64;
    }
    segment.file.sync().map_err(segment.io_error("fsync"))
}

impl LogReplay {
    /// Replays the frames of the next segment, up to its first invalid frame.
    fn replay_segment(&mut self, segment: Arc<LogSegment>) -> Result<(), Error> {
        self.records = None;
        let mut scanner = SegmentScanner::new(&segment);
        let Some((frame, mut offset)) = scanner.read_frame(SEGMENT_HEADER_BYTES)? else {
            self.blank_segments.push(Arc::clone(&segment));
            return Ok(());
        };
        let FrameBody::Head(head) = frame.body else {
            return Err(segment.corruption_error(
                SEGMENT_HEADER_BYTES,
                "the segment does not start with a head frame (the segment start marker)",
            ));
        };
        self.check_continuity(&segment, &head)?;
        let start = head.start;
        let mut batch_start = start;
        while let Some((frame, next)) = scanner.read_frame(offset)? {
            if let Some(found) = self.index.find_sequence_error(&frame.body) {
                return Err(segment.corruption_error(offset, found));
            }
            if let FrameBody::Entry { position, .. } = &frame.body {
                self.records = Some((self.records.map_or(*position, |(first, _)| first), *position));
            }
            self.index.apply(
                &frame.body,
                FrameLocation {
                    segment: segment.generation(),
                    offset: frame_offset(offset),
                },
            );
            batch_start = frame.flushed;
            offset = next;
        }
        self.segments.push_back(Arc::clone(&segment));
        self.tail = Some(ValidTail {
            active: ActiveSegment { segment, start, offset },
            batch_start,
        });
        Ok(())
    }

    /// Checks that `segment` directly follows the segments that have been replayed so far. `head` is its head frame,
    /// the first frame of a segment, which identifies the previous segment.
    fn check_continuity(&mut self, segment: &LogSegment, head: &HeadFrame) -> Result<(), Error> {
        // The flusher starts a segment only after it has fsynced the previous segment. If the previous segment has no
        // valid head frame, it has therefore lost fsynced data.
        let blank = self
            .blank_segments
            .iter()
            .find(|blank| blank.generation() == head.previous);
        if let Some(blank) = blank {
            return Err(blank.corruption_error(SEGMENT_HEADER_BYTES, "records that were fsynced are missing"));
        }
        match &self.tail {
            Some(tail) if tail.active.segment.generation() == head.previous => {
                if tail.active.stream_offset() != head.start {
                    return Err(tail.corruption_error());
                }
                if self.index.log_metadata != head.log_metadata {
                    return Err(segment.corruption_error(
                        SEGMENT_HEADER_BYTES,
                        "the head frame (the segment start marker) does not match the preceding records",
                    ));
                }
            }
            // The previous segment is gone. This is valid only if all of its records were purged, which
            // `check_no_records_missing` verifies later.
            Some(_) | None => {
                self.has_gap |= head.previous != 0;
                self.index = LogIndex::with_metadata(head.log_metadata.clone());
                self.stale.extend(self.segments.drain(..));
            }
        }
        Ok(())
    }

    /// Returns an error if a missing segment contained records that were not purged.
    fn check_no_records_missing(&self) -> Result<(), Error> {
        if !self.has_gap {
            return Ok(());
        }
        let Some(oldest) = self.segments.front() else {
            return Ok(());
        };
        let Some((from, through)) = self.index.missing_range() else {
            return Ok(());
        };
        let found = format!(
            "the previous segment is missing; it contained records {from} to {through}, which are still needed"
        );
        Err(oldest.corruption_error(0, found))
    }

    /// Finds the valid frames that follow the first invalid frame. Returns an error if any of them proves that the
    /// invalid frame had been fsynced, which means that the log is corrupt.
    fn find_torn_frames(&self) -> Result<TornFrames, Error> {
        let mut torn_frames = TornFrames::new();
        let valid_end = self.tail.as_ref().map_or(0, |tail| tail.active.stream_offset());
        if let Some(ValidTail { active, .. }) = &self.tail {
            let found = SegmentScanner::new(&active.segment).find_valid_frames(active.offset, valid_end)?;
            if let Some((later, _)) = found.iter().find(|(_, flushed)| *flushed > valid_end) {
                let found = format!(
                    "the record is invalid, and a later record at offset {later} shows that the invalid record \
                         had been fsynced"
                );
                return Err(active.segment.corruption_error(active.offset, found));
            }
            torn_frames.push((
                Arc::clone(&active.segment),
                found.into_iter().map(|(offset, _)| offset).collect(),
            ));
        }
        // The last batch may have started a new segment whose head frame was lost.
        for blank in self.trailing_blank_segments() {
            let found = SegmentScanner::new(blank).find_valid_frames(SEGMENT_HEADER_BYTES, valid_end)?;
            if let Some((later, _)) = found.iter().find(|(_, flushed)| *flushed > valid_end) {
                let found = format!(
                    "the segment's first frame is invalid, and a later record at offset {later} shows that the \
                     first frame had been fsynced"
                );
                return Err(blank.corruption_error(SEGMENT_HEADER_BYTES, found));
            }
            torn_frames.push((Arc::clone(blank), found.into_iter().map(|(offset, _)| offset).collect()));
        }
        torn_frames.retain(|(_, offsets)| !offsets.is_empty());
        Ok(torn_frames)
    }

    /// Erases the frames of the torn tail (the incomplete write at the end of the log) and makes the remaining log
    /// durable.
    ///
    /// The whole range that the last batch could have covered is rewritten, including zeros. This is necessary because
    /// an earlier failed fsync, in the flusher or in this function, may have left pages that are marked clean but are
    /// not on the disk.
    fn discard_torn_tail(&self, torn_frames: &TornFrames) -> Result<(), Error> {
        for (segment, offsets) in torn_frames {
            warn!(
                file = segment.label,
                frames = offsets.len(),
                "discarding an incomplete write at the end of the Raft log"
            );
            for offset in offsets {
                let zeros = segment.file.write_at(&[0; FRAME_HEADER_BYTES], *offset);
                zeros.map_err(segment.io_error("write"))?;
            }
        }
        if let Some(ValidTail { active, batch_start }) = &self.tail {
            let from = SEGMENT_HEADER_BYTES + batch_start.saturating_sub(active.start);
            rewrite_and_sync(&active.segment, from, active.offset.max(from + BATCH_BYTES_MAX))?;
        }
        for blank in self.trailing_blank_segments() {
            rewrite_and_sync(blank, SEGMENT_HEADER_BYTES, SEGMENT_HEADER_BYTES + BATCH_BYTES_MAX)?;
        }
        Ok(())
    }

    /// Builds the result of recovery by classifying each segment as in use, ready to become the next active segment, or
    /// no longer needed.
    fn into_recovered(self, spare_segments: Vec<SpareSegment>, generation: u64) -> RecoveredLog {
        let LogReplay {
            index,
            mut segments,
            blank_segments: blanks,
            tail,
            stale: mut retired,
            ..
        } = self;
        let active = tail.map(|tail| tail.active);
        let newest = active.as_ref().map_or(0, |active| active.segment.generation());
        let oldest = index.oldest_segment().unwrap_or(newest);
        while segments.front().is_some_and(|front| front.generation() < oldest) {
            retired.extend(segments.pop_front());
        }
        let mut ready = None;
        for blank in blanks {
            if blank.generation() > newest && ready.is_none() {
                ready = Some(blank);
            } else {
                retired.push(blank);
            }
        }
        retired.sort_by_key(|segment| segment.generation());
        RecoveredLog {
            index,
            segments,
            active,
            ready,
            retired,
            spare_segments,
            generation,
        }
    }

    /// Returns the segments that have no valid first frame and are newer than the last replayed segment, oldest first.
    fn trailing_blank_segments(&self) -> impl Iterator<Item = &Arc<LogSegment>> {
        let newest = self.tail.as_ref().map_or(0, |tail| tail.active.segment.generation());
        self.blank_segments
            .iter()
            .filter(move |blank| blank.generation() > newest)
    }
}

impl ValidTail {
    fn corruption_error(&self) -> Error {
        self.active.segment.corruption_error(
            self.active.offset,
            "the record is invalid, and the next segment shows that the record had been fsynced",
        )
    }
}

/// Checks the log on `disk` without modifying it. Calls `visit` for each segment, and then for each record.
///
/// Reports the corruption that would make [`crate::open`] fail, and the torn frames that it would discard. Unlike
/// recovery, the check continues after corruption, using the state in the next segment's head frame. It therefore
/// reports every corrupt segment.
///
/// The log must not be open in any process. Blocks while it reads all segments.
///
/// # Errors
///
/// Returns [`Error::Io`] if the disk cannot be read. Corruption is listed in the report rather than returned as an
/// error.
pub fn check(disk: &dyn LogDisk, visit: &mut dyn FnMut(LogCheckItem<'_>)) -> Result<LogCheckReport, Error> {
    let mut names = list_files(disk)?;
    names.sort_by_key(|name| name.generation());
    let mut corruption = CorruptionCollector::default();
    let mut replay = LogReplay::default();
    let mut open_segments: Vec<Arc<LogSegment>> = Vec::new();
    let mut segments = Vec::new();
    for name in &names {
        let SegmentName::Log(generation) = *name else {
            continue;
        };
        let Some(segment) = corruption.record_if_corrupt(LogSegment::open(disk, generation).map(Arc::new))? else {
            replay = LogReplay::default();
            continue;
        };
        if corruption
            .record_if_corrupt(replay.replay_segment(Arc::clone(&segment)))?
            .is_none()
        {
            // Continue with an empty replay state. This works because the segment's head frame contains a copy of the
            // log metadata, so the earlier segments are not needed.
            replay = LogReplay::default();
            corruption.record_if_corrupt(replay.replay_segment(Arc::clone(&segment)))?;
        }
        let checked = CheckedSegment {
            file: segment.label.clone(),
            bytes: segment.header.bytes,
            salt: segment.header.salt,
            records: replay.records,
        };
        visit(LogCheckItem::Segment(&checked));
        segments.push(checked);
        open_segments.push(segment);
    }
    if corruption.errors.is_empty() {
        corruption.record_if_corrupt(replay.check_no_records_missing())?;
    }
    let torn_frames = corruption
        .record_if_corrupt(replay.find_torn_frames())?
        .unwrap_or_default();
    let torn = torn_frames.iter().map(|(segment, offsets)| TornTail {
        file: segment.label.clone(),
        offset: offsets.first().copied().unwrap_or(SEGMENT_HEADER_BYTES),
        frames: offsets.len(),
    });
    let torn = torn.collect();
    let terms = visit_records(&replay, &open_segments, &mut corruption, visit)?;
    Ok(LogCheckReport {
        segments,
        spare_segments: spare_file_names(&names),
        purged: replay.index.log_metadata.purged,
        last: replay.index.log_metadata.last,
        committed: replay.index.log_metadata.committed,
        vote: replay.index.log_metadata.vote.clone(),
        terms,
        torn_tails: torn,
        corruption: corruption.errors,
    })
}

/// The result of [`check`].
#[derive(Debug)]
pub struct LogCheckReport {
    /// The segments that could be opened, oldest first.
    pub segments: Vec<CheckedSegment>,
    /// Names of the spare files and partially created files.
    pub spare_segments: Vec<String>,
    /// The position of the last purged record. Like `last`, `committed` and `vote`, this field describes the state
    /// after the last frame that could be replayed. If the log is corrupt, replay skips the corrupt part and resumes at
    /// the start of a later segment.
    pub purged: Option<Position>,
    /// The position of the last record, or `purged` if the log is empty.
    pub last: Option<Position>,
    /// The last saved committed position.
    pub committed: Option<Position>,
    /// The last saved vote.
    pub vote: Option<Bytes>,
    /// First position of each term in the log.
    pub terms: Vec<Position>,
    /// The incomplete writes at the end of the log, which the next startup will discard. None of their frames were
    /// acknowledged.
    pub torn_tails: Vec<TornTail>,
    /// Errors that prevent the log from opening, in stream order. Never contains an [`Error::Io`].
    pub corruption: Vec<Error>,
}

/// A summary of one segment, produced by [`check`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckedSegment {
    /// The file name, from [`LogDisk::describe`].
    pub file: String,
    /// File size in bytes.
    pub bytes: u64,
    /// [`LogOptions::salt`] of the node that wrote the segment.
    pub salt: u64,
    /// The first and last record, or `None` if the segment is empty or could not be read to its end.
    pub records: Option<(Position, Position)>,
}

/// An item that [`check`] passes to its visitor.
#[derive(Debug)]
pub enum LogCheckItem<'a> {
    /// A segment that has been read.
    Segment(&'a CheckedSegment),
    /// A record, with its file name and frame offset. Records are visited after all segments.
    Record(&'a str, u64, &'a LogRecord),
}

/// Valid frames from a batch that was only partially written before a crash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TornTail {
    /// The file name, from [`LogDisk::describe`].
    pub file: String,
    /// File offset of the first frame that will be discarded.
    pub offset: u64,
    /// Number of frames that will be discarded.
    pub frames: usize,
}

/// Calls `visit` for each record in the log, and returns the first position of each term.
fn visit_records(
    replay: &LogReplay,
    open_segments: &[Arc<LogSegment>],
    corruption: &mut CorruptionCollector,
    visit: &mut dyn FnMut(LogCheckItem<'_>),
) -> Result<Vec<Position>, Error> {
    let mut terms: Vec<Position> = Vec::new();
    let mut scanner: Option<(&Arc<LogSegment>, SegmentScanner<'_>)> = None;
    let first = replay.index.first_index().unwrap_or(1);
    for (index, location) in (first..).map_while(|index| Some((index, replay.index.location(index)?))) {
        if terms.last().is_none_or(|run| run.term != location.term) {
            terms.push(Position {
                term: location.term,
                index,
            });
        }
        if scanner
            .as_ref()
            .is_none_or(|(segment, _)| segment.generation() != location.segment)
        {
            let segment = open_segments
                .iter()
                .find(|segment| segment.generation() == location.segment);
            scanner = segment.map(|segment| (segment, SegmentScanner::new(segment)));
        }
        let Some((segment, scanner)) = &mut scanner else {
            continue;
        };
        let offset = u64::from(location.offset);
        let bytes = Bytes::copy_from_slice(scanner.read_bytes(offset, frame_bytes(location.length))?);
        if let Some(record) = corruption.record_if_corrupt(segment::decode_record(segment, &bytes, offset))? {
            visit(LogCheckItem::Record(&segment.label, offset, &record));
        }
    }
    Ok(terms)
}

/// Returns the on-disk size of a frame with a payload of `length` bytes.
fn frame_bytes(length: u32) -> usize {
    // This cannot overflow, because files are smaller than 4 GiB.
    usize::try_from(codec::frame_bytes(length as usize)).unwrap_or(usize::MAX)
}

/// Returns the names of the spare files and partially created files.
fn spare_file_names(names: &[SegmentName]) -> Vec<String> {
    let others = names.iter().filter(|name| !matches!(name, SegmentName::Log(_)));
    others.map(SegmentName::to_string).collect()
}

/// Collects the corruption errors found during a check.
#[derive(Default)]
struct CorruptionCollector {
    errors: Vec<Error>,
}

impl CorruptionCollector {
    /// Returns the value on success. For a corruption or format error, records the error unless it is a duplicate, and
    /// returns `None`. Other errors are propagated.
    fn record_if_corrupt<T>(&mut self, result: Result<T, Error>) -> Result<Option<T>, Error> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(error @ (Error::Corrupt { .. } | Error::UnsupportedFormat { .. })) => {
                if !self.errors.iter().any(|known| known.to_string() == error.to_string()) {
                    self.errors.push(error);
                }
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}
