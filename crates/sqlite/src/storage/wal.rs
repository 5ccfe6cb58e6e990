//! Validates SQLite's write-ahead log (WAL).
//!
//! * `WalFloor` records which WAL frames the database file depends on. Those frames are verified at every startup
//!   (invariant D7).
//! * `WalFrameReader` determines how many frames of a WAL SQLite would accept.

use std::fs::{File, OpenOptions};
use std::io::{BufReader, ErrorKind, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use xxhash_rust::xxh3::xxh3_64;

use crate::error;
use crate::error::Error;
use crate::storage::disk;

pub(crate) mod index;
pub(crate) mod write;

#[cfg(test)]
mod tests {
    mod wal_floor;
    mod wal_frames;
}

const FLOOR_MAGIC: [u8; 8] = *b"QRLFLOOR";
const FLOOR_VERSION: u64 = 1;
const FLOOR_FILE_BYTES: usize = 48;

/// The WAL floor: the number of WAL frames that must be intact for the database to be consistent (invariant D7).
///
/// SQLite silently ignores a WAL from the first frame with a bad checksum onward. Suppose that a checkpoint has copied
/// frames 1 to 100 into the database, and a bit then flips in frame 50. SQLite would serve the old pages in frames 1 to
/// 49 on top of the newer database file. To detect this, a checkpoint first durably records the last frame that it may
/// copy, in a separate file. At every startup, `verify_floor` checks that all frames up to that frame are valid.
///
/// Another program, such as the `sqlite3` shell, removes the WAL after checkpointing it, but leaves the same files behind
/// if the WAL was already lost. The floor therefore also records an applied index that the WAL contained. Every batch
/// changes the page that stores the applied index, and a partial checkpoint skips each page that has a later frame. The
/// database file thus reaches the recorded index only in a checkpoint that copies the whole WAL.
///
/// ```text
///  checkpoint:  fsync WAL ──► write and fsync floor ──► copy pages, fsync database
///  startup:     floor ──► same salts: the first `frames` frames must be valid
///                     └─► other salts: fine; SQLite restarts a WAL only after copying and syncing all of it
///                     └─► WAL and index both gone or both empty: the database file must have reached the applied index
///                     └─► WAL missing or header invalid: corrupt; it was valid when the floor was written
///
///  db.floor, 48 bytes:  "QRLFLOOR" | version | salts | frames | applied index | XXH3-64   (u64, little-endian)
/// ```
///
/// Invariants:
///
/// * No frame above the floor is copied, and no frame below it is overwritten until the WAL restarts.
/// * The floor covers only fsynced frames, so a power loss is never mistaken for corruption.
/// * The floor file fits in one sector and is overwritten in place. The number of frames never decreases while the
///   salts stay the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WalFloor {
    /// The salts from the WAL header, which change whenever the WAL restarts.
    pub(crate) salts: [u8; 8],
    /// Number of frames, counted from the start of the WAL, that must be intact.
    pub(crate) frames: u32,
    /// An applied index that was durable in the WAL, possibly in a frame after `frames`, or 0 if none is known.
    pub(crate) applied_index: u64,
}

/// The program that last closed a database, as inferred from the WAL files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LastClosedBy {
    /// Quorlite, which leaves the WAL in place. Also used for a database that has never been closed.
    Quorlite,
    /// Another program, such as the `sqlite3` shell. It has checkpointed and removed the WAL, and may have modified the
    /// database.
    OtherProgram,
}

/// Whether another connection may have a database open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileAccess {
    Exclusive,
    Shared,
}

/// Returns the path of the floor file. An operator who deletes the WAL with `rm db.sqlite-*` must not delete this file too.
pub(crate) fn floor_path(database: &Path) -> PathBuf {
    database.with_extension("floor")
}

/// Durably records `floor` for `database`, but keeps a higher number of frames with the same salts. Blocks on disk I/O.
///
/// The caller must have fsynced the frames that the floor covers, and the commit of its applied index.
///
/// # Errors
///
/// [`Error::NodeFailure`] if the disk fails, and [`Error::Poisoned`] on every later call (invariant D5). [`Error::Io`]
/// if disk space or file descriptors run out. [`Error::CorruptFile`] or [`Error::UnrecognizedFile`] if the existing
/// floor file is invalid.
pub(crate) fn raise_floor(database: &Path, floor: WalFloor) -> Result<(), Error> {
    let path = floor_path(database);
    if disk::is_poisoned(&path) {
        return Err(Error::Poisoned { path });
    }
    let existing = read_floor(&path)?;
    let frames = match existing {
        Some(existing) if existing.salts == floor.salts => existing.frames.max(floor.frames),
        Some(_) | None => floor.frames,
    };
    write_floor_or_poison(&path, WalFloor { frames, ..floor }, existing)
}

/// Durably replaces the content of the floor file at `path`, even if it is invalid.
///
/// # Errors
///
/// See [`raise_floor`].
pub(crate) fn store_floor(path: &Path, floor: WalFloor) -> Result<(), Error> {
    if disk::is_poisoned(path) {
        return Err(Error::Poisoned { path: path.to_owned() });
    }
    write_floor_or_poison(path, floor, read_floor(path).unwrap_or(None))
}

fn write_floor_or_poison(path: &Path, floor: WalFloor, existing: Option<WalFloor>) -> Result<(), Error> {
    write_floor(path, &encode_floor(floor), existing.is_none()).map_err(|error| {
        if error::is_resource_exhausted(&error) {
            return Error::io(format!("write {}", path.display()))(error);
        }
        disk::poison(path);
        Error::NodeFailure {
            what: format!("write {}", path.display()),
            message: error.to_string(),
        }
    })
}

/// Raises the floor of `database` to the end of its WAL, which contains `applied_index` and must have been fsynced.
///
/// # Errors
///
/// The errors of [`raise_floor`], and [`Error::CorruptFile`] if the WAL is missing or has no valid header.
pub(crate) fn raise_floor_to_end(database: &Path, applied_index: u64) -> Result<(), Error> {
    let wal = disk::sidecar_path(database, "-wal");
    let read_error = || Error::io(format!("read {}", wal.display()));
    let Some(mut frames) = WalFrameReader::open(&wal).map_err(read_error())? else {
        return Err(invalid_header_error(&wal));
    };
    let floor = WalFloor {
        salts: frames.salts(),
        frames: frames.read_valid_frames(u32::MAX).map_err(read_error())?,
        applied_index,
    };
    raise_floor(database, floor)
}

/// Durably removes the floor file of a database whose WAL is gone and no longer needed. Otherwise the next startup
/// would report a new, empty WAL as corrupt.
pub(crate) fn remove_floor(database: &Path) -> Result<(), Error> {
    let path = floor_path(database);
    disk::remove_if_exists(&path)?;
    let injector = disk::injector_for(&path);
    disk::sync_parent_dir(&path, injector.as_deref()).map_err(Error::io(format!("remove {}", path.display())))
}

/// Reads the floor file at `path`. Returns `None` if no floor was ever written.
pub(crate) fn read_floor(path: &Path) -> Result<Option<WalFloor>, Error> {
    let bytes = match fs::read(path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Error::io(format!("read {}", path.display()))(error)),
    };
    // A power loss before the first fsync leaves an empty or zeroed file. No checkpoint has copied any page at that
    // point, so no floor is needed.
    if bytes.iter().all(|byte| *byte == 0) {
        return Ok(None);
    }
    let Ok(bytes) = <[u8; FLOOR_FILE_BYTES]>::try_from(bytes) else {
        return Err(corrupt_file_error(path, 0, "invalid file length".to_owned()));
    };
    if read_u64_le(&bytes, 40) != xxh3_64(&bytes[..40]) {
        return Err(corrupt_file_error(path, 0, "checksum mismatch".to_owned()));
    }
    let version = read_u64_le(&bytes, 8);
    let frames = u32::try_from(read_u64_le(&bytes, 24));
    let frames = match frames {
        Ok(frames) if bytes[..8] == FLOOR_MAGIC && version == FLOOR_VERSION => frames,
        _ => {
            return Err(Error::UnrecognizedFile {
                path: path.to_owned(),
                reason: format!(
                    "has version {version}, but this release supports only version {FLOOR_VERSION}; upgrade this node"
                ),
            });
        }
    };
    Ok(Some(WalFloor {
        salts: read_u64_le(&bytes, 16).to_le_bytes(),
        frames,
        applied_index: read_u64_le(&bytes, 32),
    }))
}

fn encode_floor(floor: WalFloor) -> [u8; FLOOR_FILE_BYTES] {
    let mut bytes = [0; FLOOR_FILE_BYTES];
    bytes[..8].copy_from_slice(&FLOOR_MAGIC);
    bytes[8..16].copy_from_slice(&FLOOR_VERSION.to_le_bytes());
    bytes[16..24].copy_from_slice(&floor.salts);
    bytes[24..32].copy_from_slice(&u64::from(floor.frames).to_le_bytes());
    bytes[32..40].copy_from_slice(&floor.applied_index.to_le_bytes());
    let checksum = xxh3_64(&bytes[..40]);
    bytes[40..].copy_from_slice(&checksum.to_le_bytes());
    bytes
}

/// Reads the little-endian number at `offset` in the floor file.
fn read_u64_le(bytes: &[u8; FLOOR_FILE_BYTES], offset: usize) -> u64 {
    bytes[offset..offset + 8]
        .iter()
        .rev()
        .fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Writes and fsyncs the floor file. For a new file, the directory is fsynced first, so that the content is never
/// durable without the directory entry.
///
/// A failed fsync is never reported as resource exhaustion, even if the cause is `ENOSPC`. The caller retries after
/// resource exhaustion, and an fsync must not be retried (invariant D5).
fn write_floor(path: &Path, bytes: &[u8; FLOOR_FILE_BYTES], is_new: bool) -> io::Result<()> {
    let injector = disk::injector_for(path);
    let injector = injector.as_deref();
    disk::with_faults(injector, |faults| faults.on_open(path), || Ok(()))?;
    let file = OpenOptions::new().create(true).truncate(false).write(true).open(path)?;
    if is_new {
        disk::sync_parent_dir(path, injector).map_err(|error| io::Error::other(error.to_string()))?;
    }
    disk::with_faults(
        injector,
        |faults| faults.on_write(path, 0, bytes),
        || file.write_all_at(bytes, 0),
    )?;
    let synced = disk::with_faults(injector, |faults| faults.on_sync(path), || file.sync_data());
    synced.map_err(|error| io::Error::other(format!("fsync failed: {error}")))?;
    if let Some(injector) = injector {
        injector.after_sync(path);
    }
    Ok(())
}

/// Returns the error for a WAL that is missing or has an invalid header.
pub(crate) fn invalid_header_error(wal: &Path) -> Error {
    let detail = "the WAL is missing or has an invalid header, but the database is inconsistent without it";
    corrupt_file_error(wal, 0, detail.to_owned())
}

pub(crate) fn corrupt_file_error(path: &Path, offset: u64, detail: String) -> Error {
    Error::CorruptFile {
        path: path.to_owned(),
        offset,
        detail,
    }
}

/// Size of the WAL header.
pub(crate) const WAL_HEADER_BYTES: u64 = 32;
/// Size of a frame header, which precedes the page.
pub(crate) const FRAME_HEADER_BYTES: u64 = 24;

/// The WAL's magic number. Its lowest bit selects the byte order for checksums.
const WAL_MAGIC: u32 = 0x377f_0682;
const WAL_VERSION: u32 = 3_007_000;
/// Size of the read buffer.
const READ_BUFFER_BYTES: usize = 256 * 1024;

/// Reads the frames of a `-wal` file that SQLite would accept, i.e. all frames before the first invalid checksum.
///
/// The file is never modified, and no connection may be writing to it.
///
/// ```text
///  header 32 bytes │ frame: header 24 bytes, page │ frame │ frame │ … stale frames from before the last restart
///                    └ page number, database size after a commit, salts, cumulative checksum
/// ```
///
/// Source: <https://sqlite.org/fileformat2.html#the_write_ahead_log>
pub(crate) struct WalFrameReader<R = BufReader<File>> {
    file: R,
    salts: [u8; 8],
    checksum: WalChecksum,
    /// The most recently read frame.
    frame: Vec<u8>,
    /// Number of valid frames so far.
    valid_frames: u32,
    /// Number of valid frames up to the last commit.
    committed_frames: u32,
    /// Whether the end of the file has been reached.
    is_at_eof: bool,
}

/// A frame that passes SQLite's checksum.
pub(crate) struct WalFrame<'r> {
    /// Counted from 1.
    pub number: u32,
    pub page: u32,
    /// If the frame ends a transaction, the size of the database after that transaction, in pages.
    pub committed_page_count: Option<u32>,
    pub content: &'r [u8],
}

/// The running checksum of a WAL.
#[derive(Clone, Copy)]
struct WalChecksum {
    is_big_endian: bool,
    halves: (u32, u32),
}

impl WalFrameReader {
    /// Opens the WAL at `path` and reads its header. Returns `None` if SQLite would ignore the file.
    pub(crate) fn open(path: &Path) -> io::Result<Option<Self>> {
        match File::open(path) {
            Ok(file) => Self::new(BufReader::with_capacity(READ_BUFFER_BYTES, file)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }
}

impl<R: Read> WalFrameReader<R> {
    /// Reads the header of a WAL from `file`. Returns `None` if SQLite would ignore the file.
    pub(crate) fn new(mut file: R) -> io::Result<Option<Self>> {
        let mut header = [0; WAL_HEADER_BYTES as usize];
        if !try_read_exact(&mut file, &mut header)? {
            return Ok(None);
        }
        let magic = read_u32_be(&header, 0);
        let page_bytes = read_u32_be(&header, 8);
        let mut checksum = WalChecksum {
            is_big_endian: magic & 1 == 1,
            halves: (0, 0),
        };
        checksum.add(&header[..24]);
        let is_valid_page_size = page_bytes.is_power_of_two() && (512..=65536).contains(&page_bytes);
        if magic & !1 != WAL_MAGIC
            || read_u32_be(&header, 4) != WAL_VERSION
            || !is_valid_page_size
            || !checksum.matches_stored(&header, 24)
        {
            return Ok(None);
        }
        let mut salts = [0; 8];
        salts.copy_from_slice(&header[16..24]);
        Ok(Some(Self {
            file,
            salts,
            checksum,
            frame: vec![0; FRAME_HEADER_BYTES as usize + page_bytes as usize],
            valid_frames: 0,
            committed_frames: 0,
            is_at_eof: false,
        }))
    }

    /// Returns the WAL's salts, which change whenever it restarts.
    pub(crate) fn salts(&self) -> [u8; 8] {
        self.salts
    }

    /// Reads until the last valid frame, or until `count_max` frames in total have been read. Returns the number of
    /// valid frames.
    pub(crate) fn read_valid_frames(&mut self, count_max: u32) -> io::Result<u32> {
        while self.valid_frames < count_max && self.read_valid_frame()?.is_some() {}
        Ok(self.valid_frames)
    }

    /// Returns the next frame, or `None` if there are no more valid frames.
    pub(crate) fn read_valid_frame(&mut self) -> io::Result<Option<WalFrame<'_>>> {
        if !self.read_next_frame()? {
            return Ok(None);
        }
        self.valid_frames += 1;
        // The database size field is nonzero only in commit frames.
        let committed_page_count = Some(read_u32_be(&self.frame, 4)).filter(|pages| *pages != 0);
        if committed_page_count.is_some() {
            self.committed_frames = self.valid_frames;
        }
        Ok(Some(WalFrame {
            number: self.valid_frames,
            page: read_u32_be(&self.frame, 0),
            committed_page_count,
            content: &self.frame[FRAME_HEADER_BYTES as usize..],
        }))
    }

    /// Returns the number of valid frames up to the last commit, among the frames read so far. SQLite ignores the rest.
    pub(crate) fn committed_frames(&self) -> u32 {
        self.committed_frames
    }

    /// Reads from the first invalid frame to the end of the file, and returns how many of those frames have the same
    /// salts as the WAL header, i.e. were written since the WAL last restarted. Call this after
    /// [`Self::read_valid_frames`] has read all valid frames.
    pub(crate) fn count_trailing_frames(&mut self) -> io::Result<u32> {
        let mut trailing = 0;
        while !self.is_at_eof {
            trailing += u32::from(self.frame[8..16] == self.salts);
            self.is_at_eof = !try_read_exact(&mut self.file, &mut self.frame)?;
        }
        Ok(trailing)
    }

    /// Returns the offset of the first invalid or unread frame.
    pub(crate) fn offset(&self) -> u64 {
        WAL_HEADER_BYTES + u64::from(self.valid_frames) * self.frame.len() as u64
    }

    /// Reads the next frame, and returns whether it is valid.
    fn read_next_frame(&mut self) -> io::Result<bool> {
        if !try_read_exact(&mut self.file, &mut self.frame)? {
            self.is_at_eof = true;
            return Ok(false);
        }
        let (header, page) = self.frame.split_at(FRAME_HEADER_BYTES as usize);
        if header[8..16] != self.salts || read_u32_be(header, 0) == 0 {
            return Ok(false);
        }
        self.checksum.add(&header[..8]);
        self.checksum.add(page);
        Ok(self.checksum.matches_stored(header, 16))
    }
}

impl WalChecksum {
    /// Adds `bytes` to the checksum. The length must be a multiple of 8, because the algorithm processes pairs of
    /// 32-bit words.
    fn add(&mut self, bytes: &[u8]) {
        let (mut first, mut second) = self.halves;
        for pair in bytes.as_chunks::<8>().0 {
            let left = read_u32_be(pair, 0);
            let right = read_u32_be(pair, 4);
            let (left, right) = if self.is_big_endian {
                (left, right)
            } else {
                (left.swap_bytes(), right.swap_bytes())
            };
            first = first.wrapping_add(left).wrapping_add(second);
            second = second.wrapping_add(right).wrapping_add(first);
        }
        self.halves = (first, second);
    }

    /// Returns whether this checksum equals the checksum stored at `offset` in `bytes`.
    fn matches_stored(self, bytes: &[u8], offset: usize) -> bool {
        self.halves == (read_u32_be(bytes, offset), read_u32_be(bytes, offset + 4))
    }
}

/// Fills `bytes` from `file`. Returns `false` if the file ends first.
fn try_read_exact(file: &mut impl Read, bytes: &mut [u8]) -> io::Result<bool> {
    match file.read_exact(bytes) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}

/// Reads the big-endian number at `offset`. All WAL header fields are big-endian.
pub(crate) fn read_u32_be(bytes: &[u8], offset: usize) -> u32 {
    bytes[offset..offset + 4]
        .iter()
        .fold(0, |number, byte| number << 8 | u32::from(*byte))
}
