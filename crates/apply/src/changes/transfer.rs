//! Sends change log segments to another node along with a snapshot, and imports them on the receiver.
//!
//! A node that installs a snapshot never applies the entries that the snapshot covers, so it cannot capture their
//! changes. It copies the sender's segments instead:
//!
//! ```text
//!  DATA_DIR/cdc/812.changes ──► chunks ──► db/8/812.changes, next to the new database ──► cdc/812.changes
//!                                                            └─ moved when that database is current, or at startup
//! ```
//!
//! The changes can be a thousand times larger than the database. The sender therefore offers its segments, and the
//! receiver requests only the newest ones that fit in its budget.
//!
//! Invariant: a failure to transfer changes never fails the snapshot. Missing changes appear as a gap.

use std::collections::VecDeque;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use bytes::Bytes;
use prost::Message;
use sqlite::storage::disk;
use tracing::warn;

use crate::changes::file::SegmentFile;
use crate::changes::{CHANGES_DIR, ChangeLog, ChangeWriter, list_segments, recover_segments, segment_path};

/// The start of a request for no segments.
const NO_SEGMENTS: u64 = u64::MAX;

/// A segment that the sender of a snapshot can include.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct OfferedSegment {
    /// The index that precedes the segment's first entry. Identifies the file.
    #[prost(uint64, tag = "1")]
    pub after: u64,
    /// The number of bytes that would be sent.
    #[prost(uint64, tag = "2")]
    pub bytes: u64,
}

/// A chunk of a segment file in a snapshot transfer.
#[derive(Clone, PartialEq, Message)]
pub struct ChangesChunk {
    /// The index that precedes the segment's first entry. Identifies the file.
    #[prost(uint64, tag = "1")]
    pub after: u64,
    /// Offset of the chunk within the file.
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    /// The contents of the file at `offset`.
    #[prost(bytes = "bytes", tag = "3")]
    pub bytes: Bytes,
}

/// Returns the path of the change log directory. It is a sibling of `databases`, the directory that contains the node's
/// databases.
pub fn changes_dir(databases: &Path) -> PathBuf {
    databases.with_file_name(CHANGES_DIR)
}

/// Returns the index that precedes the first entry of the last segment in `dir`, or 0 if there are no segments.
/// Segments that are later received from another node replace the local segments from that index on.
pub fn last_segment_start(dir: &Path) -> u64 {
    let files = list_segments(dir).unwrap_or_default();
    files.last().map_or(0, |(after, _)| *after)
}

/// Lists the segments in `dir` that cover the entries up to and including `through`. The last segment may contain later
/// entries too.
pub fn offer_segments(dir: &Path, through: u64) -> Vec<OfferedSegment> {
    let mut offered = Vec::new();
    for (after, path) in list_segments(dir).unwrap_or_default() {
        if after < through
            && let Ok(metadata) = fs::metadata(path)
        {
            let bytes = metadata.len();
            offered.push(OfferedSegment { after, bytes });
        }
    }
    offered
}

/// Returns the `offered` segments that cover the entries after `from`.
pub fn select_segments(offered: &[OfferedSegment], from: u64) -> &[OfferedSegment] {
    if from == NO_SEGMENTS {
        return &[];
    }
    &offered[offered.iter().rposition(|segment| segment.after <= from).unwrap_or(0)..]
}

/// Returns the lowest index, starting at `from`, after which the `offered` segments have at most `bytes_max` bytes.
pub fn fit_in_budget(offered: &[OfferedSegment], from: u64, bytes_max: u64) -> u64 {
    let mut start = NO_SEGMENTS;
    let mut bytes = 0;
    for segment in select_segments(offered, from).iter().rev() {
        bytes += segment.bytes;
        if bytes > bytes_max {
            return start;
        }
        start = segment.after;
    }
    from
}

impl ChangeLog {
    /// Returns how many bytes of another node's changes this node would retain.
    pub fn import_bytes_max(&self) -> u64 {
        let limits = self.0.limits;
        let keeps_undelivered = self.delivery_poll_interval().is_some() && !limits.discards_undelivered;
        if limits.bytes_max == 0 || keeps_undelivered {
            u64::MAX
        } else {
            limits.bytes_max
        }
    }
}

/// Reads the segments that are sent to another node.
pub struct OutgoingChanges {
    dir: PathBuf,
    segments: VecDeque<OfferedSegment>,
    /// The file being read, its segment, and the read offset.
    open: Option<(File, OfferedSegment, u64)>,
}

impl OutgoingChanges {
    /// Creates a reader for `segments`, which are in `dir`.
    pub fn new(dir: PathBuf, segments: &[OfferedSegment]) -> Self {
        Self {
            dir,
            segments: segments.iter().copied().collect(),
            open: None,
        }
    }

    /// Reads the next chunk of at most `bytes_max` bytes, or returns `None` after the last segment. Data that cannot be
    /// read is skipped.
    pub fn next_chunk(&mut self, bytes_max: usize) -> Option<ChangesChunk> {
        loop {
            if let Some((file, segment, offset)) = &mut self.open {
                let mut bytes = vec![0; (segment.bytes - *offset).min(bytes_max as u64) as usize];
                let read = file.read_at(&mut bytes, *offset).unwrap_or_else(|error| {
                    warn!(%error, "could not read change log segment; the node that receives the snapshot will have a gap in \
                         its change feed");
                    0
                });
                if read > 0 {
                    bytes.truncate(read);
                    let chunk = ChangesChunk {
                        after: segment.after,
                        offset: *offset,
                        bytes: bytes.into(),
                    };
                    *offset += read as u64;
                    return Some(chunk);
                }
            }
            let segment = self.segments.pop_front()?;
            let path = segment_path(&self.dir, segment.after);
            // If the file cannot be opened, e.g. because retention has just deleted it, skip the segment. The receiver
            // sees a gap.
            self.open = File::open(path).ok().map(|file| (file, segment, 0));
        }
    }
}

/// Writes the segments that arrive with a snapshot to the directory of the received database. The segments stay there
/// until that database replaces the node's current database.
pub struct IncomingChanges {
    /// The directory of the received database.
    dir: PathBuf,
    /// The index that precedes the first entry of the file being written, and the file itself.
    open: Option<(u64, File)>,
    /// The rest of the budget, or `None` after a failure. A sender of 0.3.0 offers no segments, and sends all of them.
    bytes_left: Option<u64>,
}

impl IncomingChanges {
    /// Creates a receiver that writes to `dir`.
    pub fn new(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            open: None,
            bytes_left: Some(0),
        }
    }

    /// Sets the budget, which is initially 0.
    pub fn set_bytes_max(&mut self, bytes_max: u64) {
        self.bytes_left = Some(bytes_max);
    }

    /// Writes a chunk. After an error, all further chunks are ignored.
    pub fn write(&mut self, chunk: &ChangesChunk) {
        let Some(bytes_left) = self.bytes_left else { return };
        self.bytes_left = bytes_left.checked_sub(chunk.bytes.len() as u64);
        let written = match self.bytes_left {
            Some(_) => self.try_write(chunk),
            None => Err(io::ErrorKind::QuotaExceeded.into()),
        };
        if let Err(error) = written {
            warn!(%error, "could not store row changes from another node; the change feed will have a gap");
            self.bytes_left = None;
            self.open = None;
            // The disk may be full, and the database needs space to be installed.
            for (_, path) in list_segments(&self.dir).unwrap_or_default() {
                fs::remove_file(path).ok();
            }
        }
    }

    fn try_write(&mut self, chunk: &ChangesChunk) -> io::Result<()> {
        let file = match &mut self.open {
            Some((after, file)) if *after == chunk.after => file,
            open => {
                &mut open
                    .insert((chunk.after, File::create(segment_path(&self.dir, chunk.after))?))
                    .1
            }
        };
        file.write_all_at(&chunk.bytes, chunk.offset)
    }
}

impl ChangeWriter {
    /// Moves the received segments from `dir` into the change log. They replace all local segments that start at or
    /// after the first received segment. `applied` is the applied index of the database that was received with the
    /// segments.
    pub(super) fn import_segments(&mut self, dir: &Path, applied: u64) -> io::Result<()> {
        let received = recover_segments(dir, applied)?;
        let Some(begin) = received.front().map(|first| first.after) else {
            return Ok(());
        };
        self.import_count += 1;
        let log_dir = &self.log.0.dir;
        fs::create_dir_all(log_dir)?;
        {
            let mut segments = self.log.0.segments.lock();
            while let Some(local) = segments.pop_back_if(|local| local.after >= begin) {
                disk::remove_file(&local.path(log_dir))?;
            }
            if let Some(last) = segments.back_mut().filter(|last| last.through > begin) {
                last.through = begin;
                last.groups = last.count_after(log_dir, last.after).unwrap_or(last.groups);
            }
            for mut segment in received {
                let last = segments.back().copied();
                let path = segment.path(dir);
                // The header refers to the preceding segment on the sender. Rewrite the header to refer to the
                // preceding segment on this node.
                segment.groups_before = last.map_or(0, |last| last.groups_before + last.groups);
                segment.import_count = self.import_count;
                segment.follows_loss &= last.is_none();
                let file = SegmentFile::open(path.clone())?;
                file.write_at(&segment.encode_header(last.as_ref()), 0)?;
                self.log.0.syncs.sync_file(&file)?;
                disk::rename_file(&path, &segment.path(log_dir))?;
                segments.push_back(segment);
            }
        }
        self.reopen();
        // Otherwise a power loss could undo the move, and the next import would replace the newer changes.
        self.log.0.syncs.sync_directories(&segment_path(dir, begin))?;
        self.log.0.syncs.sync_directories(&segment_path(&self.log.0.dir, begin))
    }
}
