//! The layout of SQLite's wal-index, the hash table that maps each page to its latest frame in the WAL.
//!
//! SQLite normally keeps the index in the `-shm` file, and is the only code that writes to it. Quorlite also writes to
//! it, in order to publish a commit (see `ffi::head`). The functions here mirror `walIndexAppend`, `walIndexWriteHdr`
//! and `walRestartHdr` in SQLite's `wal.c`. No other module depends on the layout.
//!
//! ```text
//!  region 0:   header │ header │ checkpoint info │ pages of frames 1 to 4062 │ hash table      32 KiB each
//!  region n:   pages of the next 4096 frames                                 │ hash table
//! ```
//!
//! Readers in other threads and processes use the index without a lock, so every access is atomic. A reader ignores
//! all frames after the last frame in the header, and retries if the two copies of the header differ.
//!
//! Source: <https://sqlite.org/walformat.html#the_wal_index_file_format>

use std::array;
use std::ffi::c_int;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicU16, AtomicU32, fence};

/// Size of a region, as `xShmMap` takes it.
pub(crate) const REGION_BYTES: c_int = size_of::<IndexRegion>() as c_int;

/// Number of 32-bit words before a region's hash table. Each frame takes one word.
const REGION_WORDS: usize = 4096;
const HASH_SLOTS: usize = 2 * REGION_WORDS;
const HASH_MULTIPLIER: u32 = 383;
/// Number of words that precede the frames in region 0.
const PREAMBLE_WORDS: usize = 34;

const HEADER_WORDS: usize = 12;
/// Position of `nBackfill`, the number of frames that checkpoints have copied.
const BACKFILLED_WORD: usize = 24;
/// Position of `aReadMark`, which has five elements.
const READ_MARKS_WORD: usize = 25;
/// Position of `nBackfillAttempted`.
const BACKFILL_ATTEMPTED_WORD: usize = 32;
const UNUSED_READ_MARK: u32 = u32::MAX;

/// One region of a wal-index.
#[repr(C)]
pub(crate) struct IndexRegion {
    words: [AtomicU32; REGION_WORDS],
    /// Each used slot contains the one-based position of a frame within this region.
    slots: [AtomicU16; HASH_SLOTS],
}

/// The header of a wal-index, which describes the last commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct IndexHeader([u32; HEADER_WORDS]);

impl IndexHeader {
    /// Decodes the start of a `-shm` file. Returns `None` if SQLite has not initialized the index (`isInit`).
    pub(crate) fn decode(bytes: &[u8; size_of::<Self>()]) -> Option<Self> {
        const IS_INITIALIZED_OFFSET: usize = 12;
        let read_word = |word: usize| u32::from_ne_bytes(array::from_fn(|i| bytes[4 * word + i]));
        (bytes[IS_INITIALIZED_OFFSET] == 1).then(|| Self(array::from_fn(read_word)))
    }

    /// Encodes both copies of a header whose version (`iVersion`) is 0. SQLite begins no transaction with such an index.
    /// The checksum is valid, because SQLite would otherwise rebuild the index from the WAL.
    pub(crate) fn encode_unsupported() -> Vec<u8> {
        const IS_INITIALIZED_WORD: usize = 3;
        let mut words = [0_u32; HEADER_WORDS];
        words[IS_INITIALIZED_WORD] = u32::from_ne_bytes([1, 0, 0, 0]);
        let (fields, checksum) = words.split_at_mut(HEADER_WORDS - 2);
        for pair in fields.chunks(2) {
            checksum[0] = checksum[0].wrapping_add(pair[0]).wrapping_add(checksum[1]);
            checksum[1] = checksum[1].wrapping_add(pair[1]).wrapping_add(checksum[0]);
        }
        words.map(u32::to_ne_bytes).as_flattened().repeat(2)
    }

    /// Returns a counter that each commit increments (`iChange`). The counter can wrap around.
    pub(crate) fn commit_count(&self) -> u32 {
        self.0[2]
    }

    /// Returns the number of committed frames (`mxFrame`). Frames are numbered from 1.
    pub(crate) fn frames(&self) -> u32 {
        self.0[4]
    }

    /// Returns the size of the database in pages (`nPage`).
    pub(crate) fn page_count(&self) -> u32 {
        self.0[5]
    }

    /// Returns the checksum of the last frame (`aFrameCksum`), encoded as in the WAL.
    pub(crate) fn frame_checksum(&self) -> [u8; 8] {
        (u64::from(self.0[6]) << 32 | u64::from(self.0[7])).to_be_bytes()
    }

    /// Returns the salts of the WAL (`aSalt`), encoded as in the WAL.
    pub(crate) fn salts(&self) -> [u8; 8] {
        array::from_fn(|i| self.0[8 + i / 4].to_ne_bytes()[i % 4])
    }
}

/// A fingerprint of the WAL, for detecting changes. The fingerprint consists of the index header, which changes on
/// every commit and WAL restart, and the number of checkpointed frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WalState {
    header: IndexHeader,
    backfilled: u32,
}

impl WalState {
    /// Returns the number of committed frames.
    pub(crate) fn frames(&self) -> u32 {
        self.header.frames()
    }

    /// Returns the number of frames that checkpoints have copied.
    pub(crate) fn backfilled(&self) -> u32 {
        self.backfilled
    }
}

/// Returns the number of the region that contains `frame`.
pub(crate) fn region_number(frame: u32) -> usize {
    (frame as usize + PREAMBLE_WORDS - 1) / REGION_WORDS
}

/// Returns the position of `frame` among the words of its region.
fn frame_word(frame: u32) -> usize {
    (frame as usize + PREAMBLE_WORDS - 1) % REGION_WORDS
}

impl IndexRegion {
    /// Allocates an empty region on the heap.
    pub(crate) fn allocate() -> Box<Self> {
        Box::new(Self {
            words: [const { AtomicU32::new(0) }; REGION_WORDS],
            slots: [const { AtomicU16::new(0) }; HASH_SLOTS],
        })
    }

    /// Returns the page that is stored in `frame`, which must belong to this region.
    pub(crate) fn page_in(&self, frame: u32) -> u32 {
        self.words[frame_word(frame)].load(Relaxed)
    }

    /// Records that `frame`, which must belong to this region and follow the last recorded frame, stores `page`.
    pub(crate) fn append(&self, frame: u32, page: u32) {
        let word = frame_word(frame);
        let first_word = if region_number(frame) == 0 { PREAMBLE_WORDS } else { 0 };
        let position = (word - first_word + 1) as u16;
        // Remove the frames that were recorded before the WAL restarted, and the uncommitted frames that recovery adds.
        if position == 1 || self.words[word].load(Relaxed) != 0 {
            let stale_slots = self.slots.iter().filter(|slot| slot.load(Relaxed) >= position);
            stale_slots.for_each(|slot| slot.store(0, Relaxed));
            self.words[word..].iter().for_each(|word| word.store(0, Relaxed));
        }
        self.words[word].store(page, Relaxed);
        // The table is at most half full, so linear probing finds a free slot.
        let (before, after) = self
            .slots
            .split_at(page.wrapping_mul(HASH_MULTIPLIER) as usize % HASH_SLOTS);
        if let Some(slot) = after.iter().chain(before).find(|slot| slot.load(Relaxed) == 0) {
            slot.store(position, Relaxed);
        }
    }

    /// Overwrites this region with the content of `source`.
    pub(crate) fn copy_from(&self, source: &Self) {
        for (word, source) in self.words.iter().zip(&source.words) {
            word.store(source.load(Relaxed), Relaxed);
        }
        for (slot, source) in self.slots.iter().zip(&source.slots) {
            slot.store(source.load(Relaxed), Relaxed);
        }
    }

    /// Returns the header in region 0. If another thread is writing it, the result can mix the old and the new header.
    pub(crate) fn header(&self) -> IndexHeader {
        IndexHeader(array::from_fn(|i| self.words[i].load(Relaxed)))
    }

    /// Replaces the header in region 0, which makes all frames up to [`IndexHeader::frames`] visible to new readers.
    pub(crate) fn set_header(&self, header: &IndexHeader) {
        // Readers read the copies in the opposite order.
        for copy in [HEADER_WORDS, 0] {
            fence(SeqCst);
            for (word, value) in self.words[copy..].iter().zip(header.0) {
                word.store(value, Relaxed);
            }
        }
        fence(SeqCst);
    }

    /// Returns the number of frames that checkpoints have copied, from region 0.
    pub(crate) fn backfilled(&self) -> u32 {
        self.words[BACKFILLED_WORD].load(SeqCst)
    }

    /// Returns the last frame that the running checkpoint will try to copy, from region 0.
    pub(crate) fn backfill_attempted(&self) -> u32 {
        self.words[BACKFILL_ATTEMPTED_WORD].load(SeqCst)
    }

    /// Returns the fingerprint of the WAL, from region 0. A torn read does not equal any valid state.
    pub(crate) fn wal_state(&self) -> WalState {
        WalState {
            header: self.header(),
            backfilled: self.backfilled(),
        }
    }

    pub(crate) fn set_backfilled(&self, frames: u32) {
        self.words[BACKFILLED_WORD].store(frames, SeqCst);
    }

    /// Records in region 0 that the WAL has restarted with `header`. The caller must have locked read marks 1 to 4.
    pub(crate) fn restart(&self, header: &IndexHeader) {
        self.set_header(header);
        self.set_backfilled(0);
        self.words[BACKFILL_ATTEMPTED_WORD].store(0, SeqCst);
        let marks = [0, UNUSED_READ_MARK, UNUSED_READ_MARK, UNUSED_READ_MARK];
        for (word, mark) in self.words[READ_MARKS_WORD + 1..].iter().zip(marks) {
            word.store(mark, SeqCst);
        }
    }
}
