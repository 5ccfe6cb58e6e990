//! Reads the change log in order, for CDC, the change feed and live queries.
//!
//! Invariant: a reader decodes one group at a time, and reserves memory from the node's read budget before decoding it.

use std::fs::File;
use std::io::{self, ErrorKind};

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
    bytes_read: u64,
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
            bytes_read: 0,
        }
    }
}

impl ChangeReader {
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
        unread
            .map(|segment| segment.bytes.saturating_sub(self.offset_in(segment).unwrap_or(0)))
            .sum()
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
        true
    }

    /// Returns the next item, or `None` if the reader has caught up. May block on disk I/O.
    ///
    /// # Errors
    ///
    /// Returns an I/O error, or [`ErrorKind::OutOfMemory`] if the decoded changes do not fit in [`Share::Results`]. The
    /// next call retries the same changes.
    pub fn read_next(&mut self, selection: &impl ChangeSelection) -> io::Result<Option<ChangeItem>> {
        self.encode_next(selection, Ok)
    }

    /// Like [`Self::read_next`], but passes the item to `encode` and returns the result. The memory for the decoded
    /// changes stays reserved while `encode` runs. If `encode` runs out of memory, this method fails like `read_next`,
    /// and the item is not consumed.
    pub fn encode_next<T>(
        &mut self,
        selection: &impl ChangeSelection,
        encode: impl FnOnce(ChangeItem) -> Result<T, Exhausted>,
    ) -> io::Result<Option<T>> {
        let position = self.position;
        let cursor = self.cursor;
        let mut memory = Reservation::new(Share::Results);
        let Some(item) = self.read_item(selection, &mut memory)? else {
            return Ok(None);
        };
        let (ChangeItem::Gap { to: index, .. } | ChangeItem::Group(ChangeGroup { index, .. })) = item;
        encode(item).map(Some).map_err(|_| {
            self.position = position;
            self.cursor = cursor;
            self.frames = None;
            out_of_memory_error(index)
        })
    }

    fn read_item(
        &mut self,
        selection: &impl ChangeSelection,
        memory: &mut Reservation,
    ) -> io::Result<Option<ChangeItem>> {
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
        let mut index = 0;
        let decoded = frames.read(|bytes| {
            let mut group = ChangeGroup::decode_header(bytes)?;
            index = group.index;
            if index > self.position {
                memory.resize(0);
                let mut reserve = |more| memory.try_grow(more).is_ok();
                group.decode_changes(bytes, |table| selection.needs_values(table), &mut reserve)?;
            }
            Ok(group)
        });
        let group = match decoded? {
            Some(Ok(group)) => group,
            Some(Err(ChangeDecodeError::TooLarge)) => return Err(out_of_memory_error(index)),
            Some(Err(ChangeDecodeError::Corrupt)) | None => {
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
        if !group.has_more {
            self.position = group.index;
        }
        let has_content = group.is_reset || !group.changes.is_empty();
        Ok(has_content.then_some(ChangeItem::Group(group)))
    }
}

fn out_of_memory_error(index: u64) -> io::Error {
    let message = format!(
        "the changes of entry {index} need more memory than this node has left for results; request the changes \
         without row values, or give the node more memory"
    );
    io::Error::new(ErrorKind::OutOfMemory, message)
}
