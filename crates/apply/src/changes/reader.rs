//! Reads the change log in order, for CDC, the change feed and live queries.
//!
//! Invariant: a reader decodes one group at a time, and reserves memory from the node's read budget before decoding it.
//!
//! A stored group can have 4 MiB, and several times that size as JSON, which is too much for each of many slow clients.
//! The change feed therefore reads a group in *slices*. The first pass over the frame verifies its hash, and decodes the
//! first slice. Each later slice is read from the file again, so the reader holds no changes between two slices.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

use bytes::Buf;
use memory::{Exhausted, Reservation, Share};
use protocol::changes::{ChangeDecodeError, ChangeGroup};
use tokio::sync::watch;
use tracing::warn;

use crate::changes::frames::FrameReader;
use crate::changes::{ChangeLog, HEADER_BYTES, Segment};

/// An item in the change stream.
#[derive(Clone, Debug, PartialEq)]
pub enum ChangeItem {
    /// All or part of one entry's changes.
    Group(ChangeGroup),
    /// A range of entries whose changes are not available.
    Gap {
        /// The first missing index.
        from: u64,
        /// The last missing index, inclusive.
        to: u64,
    },
}

/// Selects the tables for which a [`ChangeReader`] decodes column values.
pub trait ChangeSelection {
    /// Returns whether column values should be decoded for the rows of `table`.
    fn needs_values(&self, table: &str) -> bool;
}

/// Selects all changes, without column values.
pub struct WithoutValues;

impl ChangeSelection for WithoutValues {
    fn needs_values(&self, _: &str) -> bool {
        false
    }
}

/// Reads the retained changes in order, and then follows new ones.
pub struct ChangeReader {
    log: ChangeLog,
    through: watch::Receiver<u64>,
    /// Index of the last entry whose changes have been returned in full.
    position: u64,
    /// The current segment and the file offset of the next frame to read.
    cursor: Option<(Segment, u64)>,
    /// A frame reader that is positioned at `cursor`. `None` until the file is opened.
    frames: Option<FrameReader>,
    /// See [`Self::set_slice_bytes_max`].
    slice_bytes_max: usize,
    /// The rest of the group that precedes `cursor`, if only some of its slices have been returned.
    unfinished: Option<UnfinishedGroup>,
    bytes_read: u64,
}

/// A verified group whose changes have not all been returned.
#[derive(Clone)]
struct UnfinishedGroup {
    /// The open file remains readable if its segment is deleted or replaced.
    file: Arc<File>,
    /// The file offset of the group's header and tables.
    start: u64,
    /// The file offsets of the remaining changes.
    unread: Range<u64>,
}

impl ChangeLog {
    /// Returns a reader for all changes after index `after`.
    pub fn read_after(&self, after: u64) -> ChangeReader {
        let last = self.0.segments.lock().back().copied();
        ChangeReader {
            log: self.clone(),
            through: self.0.last_readable_index.subscribe(),
            position: after,
            cursor: last.filter(|last| last.through <= after).map(|last| (last, last.bytes)),
            frames: None,
            slice_bytes_max: usize::MAX,
            unfinished: None,
            bytes_read: 0,
        }
    }
}

impl ChangeReader {
    /// Makes the reader split a stored group into groups that occupy about `bytes_max` bytes of memory each. A single
    /// change is never split.
    pub fn set_slice_bytes_max(&mut self, bytes_max: usize) {
        self.slice_bytes_max = bytes_max.max(1);
    }

    /// Returns the index of the last entry whose changes have been returned in full.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Waits until more changes are available. If the node has shut down, waits forever.
    pub async fn wait_for_changes(&mut self) {
        let position = self.position;
        if self.through.wait_for(|through| *through > position).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Returns the number of bytes read from segment files so far.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    /// Returns the number of unread bytes in the segment files.
    pub fn backlog_bytes(&self) -> u64 {
        let segments = self.log.0.segments.lock();
        let unread = segments
            .iter()
            .rev()
            .take_while(|segment| segment.through > self.position);
        let unfinished = self
            .unfinished
            .iter()
            .map(|group| group.unread.end - group.unread.start);
        unread
            .map(|segment| segment.bytes.saturating_sub(self.offset_in(segment).unwrap_or(0)))
            .chain(unfinished)
            .sum()
    }

    /// Skips the rest of the changes up to and including the entry `index`.
    pub fn skip_through(&mut self, index: u64) {
        self.position = self.position.max(index);
        self.unfinished = None;
    }

    /// Skips to the end of the change log if more than `bytes_max` bytes are unread. Returns whether anything was
    /// skipped.
    pub fn skip_backlog(&mut self, bytes_max: u64) -> bool {
        let last = self.log.0.segments.lock().back().copied();
        let Some(last) = last else {
            return false;
        };
        if self.backlog_bytes() <= bytes_max {
            return false;
        }
        self.position = last.through;
        self.cursor = Some((last, last.bytes));
        self.frames = None;
        self.unfinished = None;
        true
    }

    /// Returns the next item, or `None` if the reader has caught up. May block on disk I/O.
    ///
    /// # Errors
    ///
    /// Returns an I/O error, [`ErrorKind::OutOfMemory`] if the decoded changes are too large for [`Share::Results`], or
    /// [`ErrorKind::ResourceBusy`] if other work occupies that share. The next call retries the same changes.
    pub fn read_next(&mut self, selection: &impl ChangeSelection) -> io::Result<Option<ChangeItem>> {
        self.encode_next(selection, |item, _| Ok(item))
    }

    /// Like [`Self::read_next`], but passes the item to `encode` and returns the result. `encode` also receives the
    /// item's reservation, which it may release after dropping the item. If `encode` runs out of memory, this method
    /// fails like `read_next`, and the item is not consumed.
    pub fn encode_next<T>(
        &mut self,
        selection: &impl ChangeSelection,
        encode: impl FnOnce(ChangeItem, &mut Reservation) -> Result<T, Exhausted>,
    ) -> io::Result<Option<T>> {
        let position = self.position;
        let cursor = self.cursor;
        let unfinished = self.unfinished.clone();
        let mut memory = Reservation::new(Share::Results);
        let Some(item) = self.read_item(selection, &mut memory)? else {
            return Ok(None);
        };
        let (ChangeItem::Gap { to: index, .. } | ChangeItem::Group(ChangeGroup { index, .. })) = item;
        encode(item, &mut memory).map(Some).map_err(|denial| {
            self.position = position;
            self.cursor = cursor;
            self.unfinished = unfinished;
            self.frames = None;
            out_of_memory_error(index, memory.bytes() + denial.needed_bytes)
        })
    }

    fn read_item(
        &mut self,
        selection: &impl ChangeSelection,
        memory: &mut Reservation,
    ) -> io::Result<Option<ChangeItem>> {
        if let Some(unfinished) = self.unfinished.clone() {
            return self.read_later_slice(unfinished, selection, memory);
        }
        loop {
            let (segment, next) = {
                let segments = self.log.0.segments.lock();
                let i = segments.iter().rposition(|segment| segment.after <= self.position);
                let next = segments.get(i.map_or(0, |i| i + 1)).copied();
                (i.map(|i| segments[i]), next)
            };
            let item = match (segment, next) {
                (Some(segment), _) if segment.through > self.position => self.read_group(segment, selection, memory)?,
                (_, Some(next)) if next.after > self.position => Some(self.skip_to(next.after)),
                (_, _) => return Ok(None),
            };
            if item.is_some() {
                return Ok(item);
            }
        }
    }

    /// Returns the offset of the next frame if `segment` is the current segment.
    fn offset_in(&self, segment: &Segment) -> Option<u64> {
        let (current, offset) = self.cursor?;
        ((current.after, current.import_count) == (segment.after, segment.import_count)).then_some(offset)
    }

    fn skip_to(&mut self, to: u64) -> ChangeItem {
        let from = std::mem::replace(&mut self.position, to) + 1;
        ChangeItem::Gap { from, to }
    }

    /// Reads the next frame of `segment`. Returns `None` if the frame is empty or its changes were already returned.
    fn read_group(
        &mut self,
        segment: Segment,
        selection: &impl ChangeSelection,
        memory: &mut Reservation,
    ) -> io::Result<Option<ChangeItem>> {
        let path = || segment.path(&self.log.0.dir);
        // After an error, `self.frames` remains `None`, so the next call reopens the file at the same frame.
        let mut frames = match (self.offset_in(&segment), self.frames.take()) {
            (Some(_), Some(frames)) => frames,
            (offset, _) => FrameReader::new(
                File::open(path())?,
                offset.unwrap_or(HEADER_BYTES as u64)..segment.bytes,
            ),
        };
        frames.extend_to(segment.bytes);
        let start = frames.offset();
        let file = Arc::clone(&frames.file);
        let decoded = frames.read(|bytes| {
            let start = bytes.get_ref().offset();
            let end = start + bytes.remaining() as u64;
            let mut group = ChangeGroup::decode_header(bytes).map_err(|_| SliceError::Corrupt)?;
            if group.index > self.position {
                memory.resize(0);
                decode_slice(&mut group, bytes, selection, self.slice_bytes_max, memory)?;
            }
            let unread = bytes.get_ref().offset()..end;
            Ok((group, UnfinishedGroup { file, start, unread }))
        });
        let (group, rest) = match decoded? {
            Some(Ok(decoded)) => decoded,
            Some(Err(SliceError::Memory(error))) => return Err(error),
            Some(Err(SliceError::Corrupt)) | None => {
                warn!(file = %path().display(), "change log segment is corrupt; the change feed will have a gap");
                // Frame boundaries are unknown after a corrupt frame, so report the rest of the segment as a gap.
                self.cursor = Some((segment, segment.bytes));
                return Ok(Some(self.skip_to(segment.through)));
            }
        };
        self.bytes_read += frames.offset() - start;
        self.cursor = Some((segment, frames.offset()));
        self.frames = Some(frames);
        if group.index > segment.through {
            // The remaining entries of this segment have no changes.
            self.position = segment.through;
            return Ok(None);
        }
        if group.index <= self.position {
            return Ok(None);
        }
        Ok(self.finish_slice(group, rest))
    }

    fn read_later_slice(
        &mut self,
        mut rest: UnfinishedGroup,
        selection: &impl ChangeSelection,
        memory: &mut Reservation,
    ) -> io::Result<Option<ChangeItem>> {
        let mut group = FrameReader::read_again(&rest.file, rest.start..rest.unread.end, |bytes| {
            let mut group = ChangeGroup::decode_header(bytes).map_err(|_| SliceError::Corrupt)?;
            decode_slice(&mut group, bytes, selection, 0, memory).map(|()| group)
        })??;
        let slice_end = FrameReader::read_again(&rest.file, rest.unread.clone(), |bytes| {
            decode_slice(&mut group, bytes, selection, self.slice_bytes_max, memory).map(|()| bytes.offset())
        })??;
        self.bytes_read += slice_end - rest.unread.start;
        rest.unread.start = slice_end;
        Ok(self.finish_slice(group, rest))
    }

    /// Advances past the changes in `group`, and returns it unless it is empty.
    fn finish_slice(&mut self, mut group: ChangeGroup, rest: UnfinishedGroup) -> Option<ChangeItem> {
        self.unfinished = (!rest.unread.is_empty()).then_some(rest);
        group.has_more |= self.unfinished.is_some();
        if !group.has_more {
            self.position = group.index;
        }
        let has_content = group.is_reset || !group.changes.is_empty();
        has_content.then_some(ChangeItem::Group(group))
    }
}

enum SliceError {
    Corrupt,
    Memory(io::Error),
}

impl From<SliceError> for io::Error {
    fn from(error: SliceError) -> Self {
        match error {
            SliceError::Corrupt => Self::new(
                ErrorKind::InvalidData,
                "the change log is corrupt; reconnect to continue",
            ),
            SliceError::Memory(error) => error,
        }
    }
}

/// Calls [`ChangeGroup::decode_changes`], and adds the memory for the result to `memory`.
fn decode_slice(
    group: &mut ChangeGroup,
    bytes: &mut impl Buf,
    selection: &impl ChangeSelection,
    bytes_max: usize,
    memory: &mut Reservation,
) -> Result<(), SliceError> {
    let mut needed_bytes = memory.bytes();
    let reserve = |more| {
        needed_bytes += more;
        memory.try_resize(needed_bytes).is_ok()
    };
    match group.decode_changes(bytes, |table| selection.needs_values(table), bytes_max, reserve) {
        Ok(()) => Ok(()),
        Err(ChangeDecodeError::Corrupt) => Err(SliceError::Corrupt),
        Err(ChangeDecodeError::TooLarge) => Err(SliceError::Memory(out_of_memory_error(group.index, needed_bytes))),
    }
}

/// Returns the error for changes that were denied memory after their need had grown to `needed_bytes`.
fn out_of_memory_error(index: u64, needed_bytes: usize) -> io::Error {
    // Changes that can never fit are denied before they have the whole share, because other requests use some of it.
    let is_too_large = needed_bytes > Share::Results.reservation_max() / 8 * 7;
    let message = format!(
        "the changes of entry {index} need more memory than this node has left for results; request the changes \
         without row values, or give the node more memory"
    );
    let kind = if is_too_large {
        ErrorKind::OutOfMemory
    } else {
        ErrorKind::ResourceBusy
    };
    io::Error::new(kind, message)
}
