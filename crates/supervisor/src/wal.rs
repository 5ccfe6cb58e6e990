//! Detects commits in the writes to a `-wal` file, using the same rules as SQLite's WAL recovery.
//!
//! SQLite versions order these writes differently. They write a frame's header before or after its page, and may
//! rewrite headers at the end of a long transaction. This module therefore does not match write patterns. It checks the
//! file as it would be after each write: does the file contain a valid chain of frames that ends in a new commit frame?
//!
//! ```text
//!  header │ committed frames │ uncommitted frames │ stale frames from before the last reset
//! ```
//!
//! [`WalTracker`] counts the committed frames in `committed`, and keeps the valid uncommitted frames in `pending`.
//!
//! Source: <https://sqlite.org/fileformat2.html#the_write_ahead_log>.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

#[cfg(test)]
mod tests;

/// Size of the WAL header.
const HEADER_BYTES: u64 = 32;
/// Size of a frame header.
const FRAME_HEADER_BYTES: usize = 24;
/// The magic number in the first four bytes of a WAL file. In the file, the lowest bit is also set if checksums use
/// big-endian words.
const WAL_MAGIC: u32 = 0x377f_0682;

/// A write that has not been executed yet. [`PendingWrite::read`] returns the file's content as it will be after the
/// write.
pub struct PendingWrite<'a> {
    /// The file before the write.
    pub file: &'a File,
    /// The bytes to write. If this is empty, [`PendingWrite::read`] returns the file's current content.
    pub bytes: &'a [u8],
    /// File offset of the write.
    pub offset: u64,
}

impl<'a> PendingWrite<'a> {
    /// Returns a write of no bytes, through which `file` is read as it is now.
    pub fn empty(file: &'a File) -> Self {
        Self {
            file,
            bytes: &[],
            offset: 0,
        }
    }

    /// Fills `out` from offset `at`. Returns `false` if the file is too short.
    pub fn read(&self, out: &mut [u8], at: u64) -> io::Result<bool> {
        let (end, write_end) = (at + out.len() as u64, self.offset + self.bytes.len() as u64);
        if self.offset <= at && end <= write_end {
            let start = (at - self.offset) as usize;
            out.copy_from_slice(&self.bytes[start..start + out.len()]);
            return Ok(true);
        }
        let mut filled = read_at(self.file, out, at)?;
        let (from, to) = (at.max(self.offset), end.min(write_end));
        if from < to {
            let (start, stop) = ((from - at) as usize, (to - at) as usize);
            if start > filled {
                out[filled..start].fill(0);
            }
            out[start..stop].copy_from_slice(&self.bytes[(from - self.offset) as usize..(to - self.offset) as usize]);
            filled = filled.max(stop);
        }
        Ok(filled == out.len())
    }

    /// Returns whether the write would change nothing, because the file already contains `self.bytes` at `self.offset`.
    fn is_noop(&self) -> io::Result<bool> {
        let mut old = vec![0; self.bytes.len()];
        Ok(read_at(self.file, &mut old, self.offset)? == old.len() && old == self.bytes)
    }
}

/// Reads until `out` is full or the file ends, and returns the number of bytes read.
pub fn read_at(file: &File, out: &mut [u8], at: u64) -> io::Result<usize> {
    let mut filled = 0;
    while filled < out.len() {
        match file.read_at(&mut out[filled..], at + filled as u64) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

/// The running checksum of SQLite's WAL.
type Checksum = [u32; 2];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Header {
    page_size: u32,
    is_big_endian: bool,
    salt: [u8; 8],
    checksum: Checksum,
}

impl Header {
    /// Parses a WAL header. Returns `None` if it is invalid, in which case SQLite ignores the whole file.
    fn parse(bytes: &[u8]) -> Option<Header> {
        let magic = read_u32(bytes, 0);
        let page_size = read_u32(bytes, 8);
        let is_big_endian = magic & 1 == 1;
        let checksum = extend_checksum(is_big_endian, &bytes[..24], [0, 0]);
        let is_valid = magic & !1 == WAL_MAGIC
            && checksum == [read_u32(bytes, 24), read_u32(bytes, 28)]
            && (512..=65536).contains(&page_size)
            && page_size.is_power_of_two();
        let mut salt = [0; 8];
        salt.copy_from_slice(&bytes[16..24]);
        is_valid.then_some(Header {
            page_size,
            is_big_endian,
            salt,
            checksum,
        })
    }
}

/// A valid frame.
#[derive(Debug, Clone, Copy)]
struct Frame {
    page: u32,
    /// Database size in pages for a commit frame, and 0 for any other frame.
    pages: u32,
    checksum: Checksum,
}

/// The tracker's state before the last commit. The state is restored if SQLite discards that commit.
#[derive(Debug, Clone, Copy)]
struct PreviousCommit {
    committed: u32,
    pages: u32,
    checksum: Checksum,
}

/// Describes which replicated commits in the WAL a pending write would overwrite.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OverwriteKind {
    /// No replicated commit is affected.
    Nothing,
    /// The WAL is being reset, so SQLite considers all commits checkpointed.
    All,
    /// The write overwrites the last commit. The committing process crashed before it published the commit in the WAL
    /// index, so other connections reuse its frames.
    LastCommit,
    /// The write overwrites commits that cannot be reverted individually, such as those before the last commit, or a
    /// process whose writes are not intercepted has changed the file. The WAL must be scanned again.
    Unknown,
}

/// Tracks the frames of a `-wal` file that SQLite's recovery would accept.
#[derive(Debug, Default)]
pub struct WalTracker {
    header: Option<Header>,
    /// Number of frames up to the last commit.
    committed: u32,
    /// Database size in pages after the last commit.
    pages: u32,
    /// Checksum after the last commit.
    checksum: Checksum,
    /// Valid frames after the last commit.
    pending: Vec<Frame>,
    /// End offset of the data written since the WAL was last reset. Any frames beyond this offset are left over from
    /// before the reset.
    end: u64,
    previous: Option<PreviousCommit>,
}

impl WalTracker {
    /// Creates a tracker from the commits that are already in `file`.
    pub fn scan(file: &File) -> io::Result<WalTracker> {
        WalTracker::scan_before(file, u64::MAX)
    }

    /// Like [`WalTracker::scan`], but includes only the commits that end at or before `offset`.
    pub fn scan_before(file: &File, offset: u64) -> io::Result<WalTracker> {
        let mut wal = WalTracker::default();
        let all = PendingWrite::empty(file);
        let mut header = [0; HEADER_BYTES as usize];
        if all.read(&mut header, 0)? {
            wal.reset(&header);
        }
        wal.end = u64::MAX;
        while wal.find_next_commit(&all)? && wal.frame_offset(wal.valid_frames()) <= offset {
            wal.accept_commit();
        }
        wal.end = wal.frame_offset(wal.committed);
        wal.pending.clear();
        wal.previous = None;
        Ok(wal)
    }

    /// Returns the page size, or 0 if the file has no valid header.
    pub fn page_size(&self) -> u32 {
        self.header.map_or(0, |header| header.page_size)
    }

    /// Returns whether the file contains a commit.
    pub fn has_commits(&self) -> bool {
        self.committed > 0
    }

    /// Returns the database size in pages after the commit that [`WalTracker::observe_write`] found, or else after the
    /// last accepted commit.
    pub fn database_pages(&self) -> u32 {
        self.pending.last().map_or(self.pages, |frame| frame.pages)
    }

    /// Returns the number of frames up to the last commit.
    pub fn committed_frames(&self) -> u32 {
        self.committed
    }

    /// Returns the number of frames up to the second-to-last commit. If that is not known, e.g. directly after a scan,
    /// returns the number of frames up to the last commit.
    pub fn previous_commit_frames(&self) -> u32 {
        self.previous.map_or(self.committed, |previous| previous.committed)
    }

    /// Returns the number of valid frames: the committed frames, plus the validated frames after them. Once
    /// [`WalTracker::observe_write`] has found a commit, the count ends at that commit.
    pub fn valid_frames(&self) -> u32 {
        self.committed + self.pending.len() as u32
    }

    /// Returns which replicated commits `pending_write` would overwrite. Must be called before
    /// [`WalTracker::observe_write`].
    pub fn classify_overwrite(&self, pending_write: &PendingWrite<'_>) -> io::Result<OverwriteKind> {
        let Some(header) = &self.header else {
            return Ok(OverwriteKind::Nothing);
        };
        if pending_write.offset < HEADER_BYTES {
            let is_same = self.committed == 0 || pending_write.is_noop()?;
            return Ok(if is_same {
                OverwriteKind::Nothing
            } else {
                OverwriteKind::All
            });
        }
        let frame = self.frame_index_at(pending_write.offset);
        // A frame header repeats the salt of the WAL header. A different salt means that the WAL was reset by a write
        // that was not intercepted.
        let is_header =
            pending_write.bytes.len() >= FRAME_HEADER_BYTES && pending_write.offset == self.frame_offset(frame);
        // A zero salt is not a reset: in a long transaction, SQLite writes placeholder headers that it rewrites at
        // commit.
        if is_header && pending_write.bytes[8..16] != header.salt && pending_write.bytes[8..16] != [0; 8] {
            return Ok(OverwriteKind::Unknown);
        }
        if frame >= self.committed || pending_write.is_noop()? {
            return Ok(OverwriteKind::Nothing);
        }
        if frame >= self.previous_commit_frames() {
            return Ok(OverwriteKind::LastCommit);
        }
        Ok(OverwriteKind::Unknown)
    }

    /// Restores the state before the last commit.
    pub fn revert_last_commit(&mut self) {
        if let Some(previous) = self.previous.take() {
            self.committed = previous.committed;
            self.pages = previous.pages;
            self.checksum = previous.checksum;
        }
        self.pending.clear();
    }

    /// Records a write that is about to be executed, and returns whether the write completes a commit. If so, the
    /// caller must store the commit and then call [`WalTracker::accept_commit`].
    pub fn observe_write(&mut self, pending_write: &PendingWrite<'_>) -> io::Result<bool> {
        let end = pending_write.offset + pending_write.bytes.len() as u64;
        if pending_write.offset < HEADER_BYTES {
            let mut header = [0; HEADER_BYTES as usize];
            if pending_write.read(&mut header, 0)? {
                let is_same = Header::parse(&header).is_some_and(|header| self.header == Some(header));
                if !is_same {
                    self.reset(&header);
                }
            } else {
                self.header = None;
            }
            if end <= HEADER_BYTES {
                return Ok(false);
            }
        }
        let Some(header) = self.header else {
            return Ok(false);
        };
        let frame = self.frame_index_at(pending_write.offset.max(HEADER_BYTES));
        if frame < self.committed {
            // The write is within the committed frames, so it cannot complete a new commit. The caller has already used
            // `classify_overwrite` to handle any write that changes those frames.
            return Ok(false);
        }
        self.pending.truncate((frame - self.committed) as usize);
        self.end = self.end.max(end);
        let is_header =
            pending_write.bytes.len() == FRAME_HEADER_BYTES && pending_write.offset == self.frame_offset(frame);
        // A write of only a frame header can complete a frame, if the page was written first. Such a write can complete
        // a commit only if the header has the current salt and marks a commit frame.
        if is_header && (pending_write.bytes[8..16] != header.salt || read_u32(pending_write.bytes, 4) == 0) {
            return Ok(false);
        }
        self.find_next_commit(pending_write)
    }

    /// Validates frames after the last valid frame. Returns `true` at the next commit frame, and `false` at the first
    /// invalid or incomplete frame. Call this method repeatedly, because one write may complete several commits.
    pub fn find_next_commit(&mut self, pending_write: &PendingWrite<'_>) -> io::Result<bool> {
        let Some(header) = self.header else {
            return Ok(false);
        };
        let mut bytes = vec![0; FRAME_HEADER_BYTES + header.page_size as usize];
        loop {
            let at = self.frame_offset(self.valid_frames());
            if at >= self.end || !pending_write.read(&mut bytes[..FRAME_HEADER_BYTES], at)? {
                return Ok(false);
            }
            let (page, pages) = (read_u32(&bytes, 0), read_u32(&bytes, 4));
            if bytes[8..16] != header.salt || page == 0 || !pending_write.read(&mut bytes, at)? {
                return Ok(false);
            }
            let before = self.pending.last().map_or(self.checksum, |frame| frame.checksum);
            let sum = extend_checksum(header.is_big_endian, &bytes[..8], before);
            let sum = extend_checksum(header.is_big_endian, &bytes[FRAME_HEADER_BYTES..], sum);
            if sum != [read_u32(&bytes, 16), read_u32(&bytes, 20)] {
                return Ok(false);
            }
            self.pending.push(Frame {
                page,
                pages,
                checksum: sum,
            });
            if pages != 0 {
                return Ok(true);
            }
        }
    }

    /// Marks the commit that [`WalTracker::observe_write`] or [`WalTracker::find_next_commit`] found as replicated.
    pub fn accept_commit(&mut self) {
        let Some(last) = self.pending.last().copied() else {
            return;
        };
        self.previous = Some(PreviousCommit {
            committed: self.committed,
            pages: self.pages,
            checksum: self.checksum,
        });
        self.committed = self.valid_frames();
        self.pages = last.pages;
        self.checksum = last.checksum;
        self.pending.clear();
    }

    /// Returns the pages of the commit that [`WalTracker::observe_write`] found, as pairs of page number and index of
    /// the last frame that contains the page.
    pub fn changed_pages(&self) -> Vec<(u32, u32)> {
        let frames = self.pending.iter().zip(self.committed..);
        let last: std::collections::BTreeMap<u32, u32> = frames.map(|(frame, number)| (frame.page, number)).collect();
        last.into_iter().collect()
    }

    /// Returns the pages that are stored in the frame range `frames`. Maps each page number to the index of the last
    /// frame in the range that contains the page.
    pub fn pages_in_frames(
        &self,
        pending_write: &PendingWrite<'_>,
        frames: std::ops::Range<u32>,
    ) -> io::Result<std::collections::BTreeMap<u32, u32>> {
        let mut found = std::collections::BTreeMap::new();
        let mut header = [0; 4];
        for frame in frames {
            if pending_write.read(&mut header, self.frame_offset(frame))? {
                found.insert(read_u32(&header, 0), frame);
            }
        }
        Ok(found)
    }

    /// Reads the page stored in a frame. Fails with `UnexpectedEof` if the file is too short.
    pub fn read_page(&self, pending_write: &PendingWrite<'_>, frame: u32, out: &mut [u8]) -> io::Result<()> {
        if pending_write.read(out, self.page_offset(frame))? {
            Ok(())
        } else {
            Err(io::ErrorKind::UnexpectedEof.into())
        }
    }

    /// Returns the file offset of the page stored in a frame.
    pub fn page_offset(&self, frame: u32) -> u64 {
        self.frame_offset(frame) + FRAME_HEADER_BYTES as u64
    }

    fn reset(&mut self, header: &[u8]) {
        let header = Header::parse(header);
        *self = WalTracker {
            header,
            checksum: header.map_or([0, 0], |header| header.checksum),
            end: HEADER_BYTES,
            ..WalTracker::default()
        };
    }

    fn frame_bytes(&self) -> u64 {
        FRAME_HEADER_BYTES as u64 + u64::from(self.page_size())
    }

    fn frame_offset(&self, frame: u32) -> u64 {
        HEADER_BYTES + u64::from(frame) * self.frame_bytes()
    }

    fn frame_index_at(&self, offset: u64) -> u32 {
        ((offset - HEADER_BYTES) / self.frame_bytes()) as u32
    }
}

fn read_u32(bytes: &[u8], at: usize) -> u32 {
    u32::from_be_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

/// Extends a running WAL checksum over `bytes`.
fn extend_checksum(is_big_endian: bool, bytes: &[u8], [mut first, mut second]: Checksum) -> Checksum {
    let read = |four: &[u8]| {
        let four = [four[0], four[1], four[2], four[3]];
        if is_big_endian {
            u32::from_be_bytes(four)
        } else {
            u32::from_le_bytes(four)
        }
    };
    for pair in bytes.chunks_exact(8) {
        first = first.wrapping_add(read(&pair[..4])).wrapping_add(second);
        second = second.wrapping_add(read(&pair[4..])).wrapping_add(first);
    }
    [first, second]
}
