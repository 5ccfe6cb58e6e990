//! The checksums of the frames in a WAL.
//!
//! SQLite's own checksums protect a frame only during recovery, and a small database can stay in its WAL for weeks.
//! These sums need no file, because they can be computed again from the frames that pass SQLite's checksums.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;
use xxhash_rust::xxh3::xxh3_64;

/// Number of sums that keep their memory when the WAL restarts. They cover 64 MiB of 4 KiB pages.
const RETAINED_FRAMES: usize = 16_384;

/// The table grows by at least this many sums, which requires an exclusive lock.
const GROWTH_FRAMES: usize = 1024;

/// The page that a frame stores, and a checksum of its content. The default is a frame that was never written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FrameSum {
    pub page: u32,
    hash: u32,
}

impl FrameSum {
    pub(crate) fn compute(page: u32, content: &[u8]) -> Self {
        let hash = xxh3_64(content) as u32;
        Self { page, hash }
    }

    pub(crate) fn matches(self, content: &[u8]) -> bool {
        self.page != 0 && self == Self::compute(self.page, content)
    }
}

/// The sum of each frame. Frames are numbered from 1. One thread writes, and the others read only committed frames.
#[derive(Debug, Default)]
pub(crate) struct FrameSums {
    /// The sums are atomic, so that a reader at low priority does not block each write of a frame.
    sums: RwLock<Vec<AtomicU64>>,
}

impl FrameSums {
    pub(crate) fn get(&self, frame: u32) -> FrameSum {
        let sums = self.sums.read();
        let packed = sums
            .get(frame as usize - 1)
            .map_or(0, |sum| sum.load(Ordering::Acquire));
        FrameSum {
            page: (packed >> 32) as u32,
            hash: packed as u32,
        }
    }

    pub(crate) fn set(&self, frame: u32, sum: FrameSum) {
        let position = frame as usize - 1;
        let packed = (u64::from(sum.page) << 32) | u64::from(sum.hash);
        if let Some(slot) = self.sums.read().get(position) {
            return slot.store(packed, Ordering::Release);
        }
        let mut sums = self.sums.write();
        sums.resize_with(position + GROWTH_FRAMES, AtomicU64::default);
        sums[position].store(packed, Ordering::Release);
    }

    /// Records the page number in the header of `frame`. SQLite can write that header before or after the content.
    pub(crate) fn record_page_number(&self, frame: u32, page: u32) {
        let hash = self.get(frame).hash;
        self.set(frame, FrameSum { page, hash });
    }

    /// Records the content of `frame`. SQLite overwrites it if a page leaves the cache twice in one transaction.
    pub(crate) fn record_content(&self, frame: u32, content: &[u8]) {
        self.set(frame, FrameSum::compute(self.get(frame).page, content));
    }

    /// Releases the memory that a large WAL has needed, after that WAL has restarted.
    pub(crate) fn restart(&self) {
        if self.sums.read().len() > RETAINED_FRAMES {
            *self.sums.write() = Vec::new();
        }
    }

    /// Returns the last frame of each page among `frames`, in ascending order.
    pub(crate) fn list_latest(&self, frames: RangeInclusive<u32>) -> Vec<u32> {
        let mut seen = PageSet::default();
        let mut latest: Vec<u32> = frames
            .rev()
            .filter(|frame| seen.insert(self.get(*frame).page))
            .collect();
        latest.reverse();
        latest
    }

    /// Returns the pages that `frames` store.
    pub(crate) fn collect_pages(&self, frames: RangeInclusive<u32>) -> PageSet {
        let mut pages = PageSet::default();
        for frame in frames {
            pages.insert(self.get(frame).page);
        }
        pages
    }
}

/// A set of page numbers, with one bit per page.
#[derive(Default)]
pub(crate) struct PageSet(Vec<u64>);

impl PageSet {
    /// Adds `page`, and returns whether it is new.
    fn insert(&mut self, page: u32) -> bool {
        let is_new = !self.contains(page);
        let word = page as usize / 64;
        if self.0.len() <= word {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << (page % 64);
        is_new
    }

    pub(crate) fn contains(&self, page: u32) -> bool {
        self.0
            .get(page as usize / 64)
            .is_some_and(|word| word & (1 << (page % 64)) != 0)
    }
}
