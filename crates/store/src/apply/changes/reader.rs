//! Reads the kept row changes in their order, for change data capture, the change feed and live queries.
//!
//! Invariant: a reader decodes one group at a time, and counts it among the node's memory for reads before it does.

use std::fs::File;
use std::io::{self, ErrorKind};

use command::changes::{ChangeGroup, Undecoded};
use sqlite::limits::HeldMemory;
use tokio::sync::watch;
use tracing::warn;

use crate::apply::changes::frames::{Frames, GroupBytes};
use crate::apply::changes::{ChangeLog, HEADER_BYTES, Segment};

/// A part of the stream of changes.
#[derive(Clone, Debug, PartialEq)]
pub enum Kept {
    /// The changes of an entry, or a part of them.
    Group(ChangeGroup),
    /// The changes of these entries are not kept any more.
    Gap {
        /// The first of the entries.
        from: u64,
        /// The last one.
        to: u64,
    },
}

/// The part of the changes that the caller of a [`ChangeReader`] uses, which decides how much memory they take.
pub trait ChangeSelection {
    /// Returns whether the rows of `table` are read with their values.
    fn has_values(&self, table: &str) -> bool;

    /// Returns the bytes of memory, at most, for what the caller makes of `group`.
    fn output_bytes(&self, group: &ChangeGroup) -> usize;
}

/// A selection of all changes without their values.
pub struct WithoutValues;

impl ChangeSelection for WithoutValues {
    fn has_values(&self, _: &str) -> bool {
        false
    }

    fn output_bytes(&self, _: &ChangeGroup) -> usize {
        0
    }
}

/// Reads the kept changes in their order, and follows the new ones.
pub struct ChangeReader {
    log: ChangeLog,
    through: watch::Receiver<u64>,
    /// The last entry of which everything was returned.
    position: u64,
    /// The segment that is being read, and the place of its next frame.
    cursor: Option<(Segment, u64)>,
    /// The frames from `cursor` on; `None` until the file is opened.
    frames: Option<Frames>,
    bytes_read: u64,
}

impl ChangeLog {
    /// Returns a reader of all changes after entry `after`.
    pub fn read_after(&self, after: u64) -> ChangeReader {
        let last = self.0.segments.lock().back().copied();
        ChangeReader {
            log: self.clone(),
            through: self.0.through.subscribe(),
            position: after,
            cursor: last.filter(|last| last.through <= after).map(|last| (last, last.bytes)),
            frames: None,
            bytes_read: 0,
        }
    }
}

impl ChangeReader {
    /// Returns the last entry of which everything was returned.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Waits until there is more to read. Never returns once the node has closed.
    pub async fn wait(&mut self) {
        let position = self.position;
        if self.through.wait_for(|through| *through > position).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Returns the bytes of the files that were read so far.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    /// Returns the bytes of the files that are still to be read.
    pub fn backlog_bytes(&self) -> u64 {
        let segments = self.log.0.segments.lock();
        let unread = segments
            .iter()
            .rev()
            .take_while(|segment| segment.through > self.position);
        unread
            .map(|segment| segment.bytes.saturating_sub(self.place_in(segment).unwrap_or(0)))
            .sum()
    }

    /// Skips all kept changes if more than `bytes_max` of them are still to be read. Returns whether it did.
    pub fn skip_backlog(&mut self, bytes_max: u64) -> bool {
        let last = self.log.0.segments.lock().back().copied();
        let Some(last) = last.filter(|_| self.backlog_bytes() > bytes_max) else {
            return false;
        };
        (self.position, self.cursor, self.frames) = (last.through, Some((last, last.bytes)), None);
        true
    }

    /// Returns the next changes, or `None` if everything was returned. Reads from a file, and so may wait for the disk.
    ///
    /// Sets `memory` to what the changes and the output of `selection` take.
    ///
    /// # Errors
    ///
    /// A failure to read a file, or [`ErrorKind::OutOfMemory`] if the node's memory for reads does not suffice. The next call tries the
    /// same changes again.
    pub fn read_next(&mut self, selection: &impl ChangeSelection, memory: &mut HeldMemory) -> io::Result<Option<Kept>> {
        loop {
            let (segment, next) = {
                let segments = self.log.0.segments.lock();
                let place = segments.iter().rposition(|segment| segment.after <= self.position);
                let next = segments.get(place.map_or(0, |place| place + 1)).copied();
                (place.map(|place| segments[place]), next)
            };
            let kept = match (segment, next) {
                (Some(segment), _) if segment.through > self.position => self.read_group(segment, selection, memory)?,
                (_, Some(next)) if next.after > self.position => Some(self.gap(next.after)),
                (_, _) => return Ok(None),
            };
            if kept.is_some() {
                return Ok(kept);
            }
        }
    }

    /// Returns the place of the next frame, if `segment` is the one that is being read.
    fn place_in(&self, segment: &Segment) -> Option<u64> {
        let (current, place) = self.cursor?;
        ((current.after, current.takeover) == (segment.after, segment.takeover)).then_some(place)
    }

    fn gap(&mut self, to: u64) -> Kept {
        let from = std::mem::replace(&mut self.position, to) + 1;
        Kept::Gap { from, to }
    }

    /// Reads the next frame of `segment`. Returns `None` if it has nothing new.
    fn read_group(
        &mut self,
        segment: Segment,
        selection: &impl ChangeSelection,
        memory: &mut HeldMemory,
    ) -> io::Result<Option<Kept>> {
        let path = || segment.path(&self.log.0.folder);
        // After an error the file is opened anew, at the same frame.
        let mut frames = match (self.place_in(&segment), self.frames.take()) {
            (Some(_), Some(frames)) => frames,
            (place, _) => Frames::new(File::open(path())?, place.unwrap_or(HEADER_BYTES as u64)..segment.bytes),
        };
        frames.extend_to(segment.bytes);
        let (start, mut index) = (frames.place(), 0);
        let decoded = frames.read(|bytes| {
            let mut group = ChangeGroup::decode_head(bytes)?;
            index = group.index;
            if index > self.position {
                decode_changes(&mut group, bytes, selection, memory)?;
            }
            Ok(group)
        });
        let group = match decoded? {
            Some(Ok(group)) => group,
            Some(Err(Undecoded::TooLarge)) => {
                memory.set(0);
                let text = format!(
                    "those of entry {index} take more memory than this node has left for reads: leave out the values of their \
                     rows, or give the node more memory"
                );
                return Err(io::Error::new(ErrorKind::OutOfMemory, text));
            }
            Some(Err(Undecoded::Damaged)) | None => {
                warn!(file = %path().display(), "row changes are damaged");
                self.cursor = Some((segment, segment.bytes));
                return Ok(Some(self.gap(segment.through)));
            }
        };
        self.bytes_read += frames.place() - start;
        (self.cursor, self.frames) = (Some((segment, frames.place())), Some(frames));
        if group.index <= self.position || group.index > segment.through {
            return Ok(None);
        }
        if !group.has_more {
            self.position = group.index;
        }
        let has_content = group.is_reset || !group.changes.is_empty();
        Ok(has_content.then_some(Kept::Group(group)))
    }
}

/// Decodes the changes of `group`, and sets `memory` to what they and the output of `selection` take.
fn decode_changes(
    group: &mut ChangeGroup,
    bytes: &mut GroupBytes<'_>,
    selection: &impl ChangeSelection,
    memory: &mut HeldMemory,
) -> Result<(), Undecoded> {
    let mut total = 0_usize;
    let mut reserve = |bytes| {
        total = total.saturating_add(bytes);
        memory.try_set(total).is_ok()
    };
    group.decode_changes(bytes, |table| selection.has_values(table), &mut reserve)?;
    match reserve(selection.output_bytes(group)) {
        true => Ok(()),
        false => Err(Undecoded::TooLarge),
    }
}
