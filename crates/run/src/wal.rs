//! Recognizes commits in the writes to a `-wal` file, by the rules of SQLite's own recovery.
//!
//! The order of these writes differs between versions of SQLite: header and page, page and header, headers again at the
//! end of a long transaction. So each write is judged by the file that it would leave: does that hold a valid chain of
//! frames up to a new commit frame?
//!
//! ```text
//!  header │ frames of earlier commits │ frames without a commit yet │ what an earlier round left
//!         0 ─────────────── committed ─────────────────── + pending
//! ```
//!
//! Source: <https://sqlite.org/fileformat2.html#the_write_ahead_log>.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

#[cfg(test)]
mod tests;

/// Bytes of the file's header.
const HEADER_BYTES: u64 = 32;
/// Bytes of the header of a frame.
const FRAME_HEADER_BYTES: usize = 24;
/// First four bytes of the file. The last bit says whether checksums are computed from big-endian words.
const MAGIC: u32 = 0x377f_0682;

/// A file as it will be once a write is done.
pub struct Upcoming<'a> {
    /// The file without the write.
    pub file: &'a File,
    /// Bytes to be written; empty if there is no write.
    pub bytes: &'a [u8],
    /// Position of these bytes.
    pub offset: u64,
}

impl Upcoming<'_> {
    /// Fills `out` with the bytes from `at` on. Returns `false` if the file ends before.
    ///
    /// # Errors
    ///
    /// The disk's.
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

    /// Returns whether the write changes nothing.
    fn is_repetition(&self) -> io::Result<bool> {
        let mut old = vec![0; self.bytes.len()];
        Ok(read_at(self.file, &mut old, self.offset)? == old.len() && old == self.bytes)
    }
}

/// Reads until `out` is full or the file ends; returns the number of bytes.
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
    /// Parses the first bytes of a WAL. Returns `None` if SQLite would ignore the whole file.
    fn parse(bytes: &[u8]) -> Option<Header> {
        let magic = word(bytes, 0);
        let page_size = word(bytes, 8);
        let is_big_endian = magic & 1 == 1;
        let checksum = checksum(is_big_endian, &bytes[..24], [0, 0]);
        let is_valid = magic & !1 == MAGIC
            && checksum == [word(bytes, 24), word(bytes, 28)]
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
    /// Pages of the database after the commit; 0 if the frame ends no transaction.
    pages: u32,
    checksum: Checksum,
}

/// State before the last commit, to return to if SQLite forgets that commit.
#[derive(Debug, Clone, Copy)]
struct Previous {
    committed: u32,
    pages: u32,
    checksum: Checksum,
}

/// The effect of a write on commits that are stored already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overwrites {
    /// Nothing.
    Nothing,
    /// The file begins anew. SQLite believes that the database has everything.
    All,
    /// The last commit. Its process died before the others learned of it, and they go on as if it had never been.
    LastCommit,
    /// Earlier frames, or frames of a file that was changed by a process without a supervisor.
    Unknown,
}

/// Frames of a `-wal` file that SQLite's recovery would accept.
#[derive(Debug, Default)]
pub struct Wal {
    header: Option<Header>,
    /// Number of frames up to the last commit.
    committed: u32,
    /// Pages of the database after the last commit.
    pages: u32,
    /// Checksum after the last commit.
    checksum: Checksum,
    /// Valid frames after the last commit.
    pending: Vec<Frame>,
    /// End of what was written since the file began anew. Older frames follow.
    end: u64,
    previous: Option<Previous>,
}

impl Wal {
    /// Reads all commits of a file.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn scan(file: &File) -> io::Result<Wal> {
        Wal::scan_before(file, u64::MAX)
    }

    /// Reads the commits of a file that end at or before `offset`.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn scan_before(file: &File, offset: u64) -> io::Result<Wal> {
        let mut wal = Wal::default();
        let all = Upcoming {
            file,
            bytes: &[],
            offset: 0,
        };
        let mut header = [0; HEADER_BYTES as usize];
        if all.read(&mut header, 0)? {
            wal.restart(&header);
        }
        wal.end = u64::MAX;
        while wal.extend(&all)? && wal.frame_offset(wal.upcoming()) <= offset {
            wal.accept();
        }
        wal.end = wal.frame_offset(wal.committed);
        wal.pending.clear();
        wal.previous = None;
        Ok(wal)
    }

    /// Size of a page; 0 if the file has no valid header.
    pub fn page_size(&self) -> u32 {
        self.header.map_or(0, |header| header.page_size)
    }

    /// Returns whether the file holds a commit.
    pub fn has_commits(&self) -> bool {
        self.committed > 0
    }

    /// Pages of the database after the commit that [`Wal::write`] has found, or else after the last one.
    pub fn pages(&self) -> u32 {
        self.pending.last().map_or(self.pages, |frame| frame.pages)
    }

    /// Number of frames up to the last commit.
    pub fn committed(&self) -> u32 {
        self.committed
    }

    /// Number of frames up to the commit before the last one.
    pub fn before_last(&self) -> u32 {
        self.previous.map_or(self.committed, |previous| previous.committed)
    }

    /// Number of frames up to the commit that [`Wal::write`] has found.
    pub fn upcoming(&self) -> u32 {
        self.committed + self.pending.len() as u32
    }

    /// Returns what `next` does to commits that are stored already. Must be asked before [`Wal::write`].
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn overwrites(&self, next: &Upcoming<'_>) -> io::Result<Overwrites> {
        let Some(header) = &self.header else {
            return Ok(Overwrites::Nothing);
        };
        if next.offset < HEADER_BYTES {
            let is_same = self.committed == 0 || next.is_repetition()?;
            return Ok(if is_same { Overwrites::Nothing } else { Overwrites::All });
        }
        let frame = self.frame_at(next.offset);
        // The header of a frame names the round of the file. Another one means that the header of the file was changed unseen.
        let is_header = next.bytes.len() >= FRAME_HEADER_BYTES && next.offset == self.frame_offset(frame);
        // While a long transaction has frames that it will change once more, SQLite leaves zeros there.
        if is_header && next.bytes[8..16] != header.salt && next.bytes[8..16] != [0; 8] {
            return Ok(Overwrites::Unknown);
        }
        if frame >= self.committed || next.is_repetition()? {
            return Ok(Overwrites::Nothing);
        }
        if frame >= self.before_last() {
            return Ok(Overwrites::LastCommit);
        }
        Ok(Overwrites::Unknown)
    }

    /// Returns to the state before the last commit.
    pub fn forget_last(&mut self) {
        if let Some(previous) = self.previous.take() {
            self.committed = previous.committed;
            self.pages = previous.pages;
            self.checksum = previous.checksum;
        }
        self.pending.clear();
    }

    /// Takes note of a write that is about to be done. Returns whether it completes a commit; [`Wal::accept`] must follow
    /// once that is stored.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn write(&mut self, next: &Upcoming<'_>) -> io::Result<bool> {
        let end = next.offset + next.bytes.len() as u64;
        if next.offset < HEADER_BYTES {
            let mut header = [0; HEADER_BYTES as usize];
            if next.read(&mut header, 0)? {
                let is_same = Header::parse(&header).is_some_and(|header| self.header == Some(header));
                if !is_same {
                    self.restart(&header);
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
        let frame = self.frame_at(next.offset.max(HEADER_BYTES));
        if frame < self.committed {
            // The same bytes again, as `overwrites` has found.
            return Ok(false);
        }
        self.pending.truncate((frame - self.committed) as usize);
        self.end = self.end.max(end);
        let is_header = next.bytes.len() == FRAME_HEADER_BYTES && next.offset == self.frame_offset(frame);
        // A header alone completes a frame if its page is there already. Only the last one can complete a commit.
        if is_header && (next.bytes[8..16] != header.salt || word(next.bytes, 4) == 0) {
            return Ok(false);
        }
        self.extend(next)
    }

    /// Looks for a further commit in the same write.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn extend(&mut self, next: &Upcoming<'_>) -> io::Result<bool> {
        let Some(header) = self.header else {
            return Ok(false);
        };
        let mut bytes = vec![0; FRAME_HEADER_BYTES + header.page_size as usize];
        loop {
            let at = self.frame_offset(self.upcoming());
            if at >= self.end || !next.read(&mut bytes[..FRAME_HEADER_BYTES], at)? {
                return Ok(false);
            }
            let (page, pages) = (word(&bytes, 0), word(&bytes, 4));
            if bytes[8..16] != header.salt || page == 0 || !next.read(&mut bytes, at)? {
                return Ok(false);
            }
            let before = self.pending.last().map_or(self.checksum, |frame| frame.checksum);
            let sum = checksum(header.is_big_endian, &bytes[..8], before);
            let sum = checksum(header.is_big_endian, &bytes[FRAME_HEADER_BYTES..], sum);
            if sum != [word(&bytes, 16), word(&bytes, 20)] {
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

    /// Counts the commit that was found as done.
    pub fn accept(&mut self) {
        let Some(last) = self.pending.last().copied() else {
            return;
        };
        self.previous = Some(Previous {
            committed: self.committed,
            pages: self.pages,
            checksum: self.checksum,
        });
        self.committed = self.upcoming();
        self.pages = last.pages;
        self.checksum = last.checksum;
        self.pending.clear();
    }

    /// Returns the pages of the commit that [`Wal::write`] has found, each with its last frame.
    pub fn changed(&self) -> Vec<(u32, u32)> {
        let frames = self.pending.iter().zip(self.committed..);
        let last: std::collections::BTreeMap<u32, u32> = frames.map(|(frame, number)| (frame.page, number)).collect();
        last.into_iter().collect()
    }

    /// Returns the pages in the frames `from..to`, each with its last frame there.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn pages_in(
        &self,
        next: &Upcoming<'_>,
        frames: std::ops::Range<u32>,
    ) -> io::Result<std::collections::BTreeMap<u32, u32>> {
        let mut found = std::collections::BTreeMap::new();
        let mut header = [0; 4];
        for frame in frames {
            if next.read(&mut header, self.frame_offset(frame))? {
                found.insert(word(&header, 0), frame);
            }
        }
        Ok(found)
    }

    /// Reads the page of a frame.
    ///
    /// # Errors
    ///
    /// The disk's, or the file ends before.
    pub fn read_page(&self, next: &Upcoming<'_>, frame: u32, out: &mut [u8]) -> io::Result<()> {
        if next.read(out, self.page_offset(frame))? {
            Ok(())
        } else {
            Err(io::ErrorKind::UnexpectedEof.into())
        }
    }

    /// Returns the position of the page of a frame.
    pub fn page_offset(&self, frame: u32) -> u64 {
        self.frame_offset(frame) + FRAME_HEADER_BYTES as u64
    }

    fn restart(&mut self, header: &[u8]) {
        let header = Header::parse(header);
        *self = Wal {
            header,
            checksum: header.map_or([0, 0], |header| header.checksum),
            end: HEADER_BYTES,
            ..Wal::default()
        };
    }

    fn frame_bytes(&self) -> u64 {
        FRAME_HEADER_BYTES as u64 + u64::from(self.page_size())
    }

    fn frame_offset(&self, frame: u32) -> u64 {
        HEADER_BYTES + u64::from(frame) * self.frame_bytes()
    }

    fn frame_at(&self, offset: u64) -> u32 {
        ((offset - HEADER_BYTES) / self.frame_bytes()) as u32
    }
}

/// Returns the big-endian word at `at`.
fn word(bytes: &[u8], at: usize) -> u32 {
    u32::from_be_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

/// Continues a checksum.
fn checksum(is_big_endian: bool, bytes: &[u8], [mut first, mut second]: Checksum) -> Checksum {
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
