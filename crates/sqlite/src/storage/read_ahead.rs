//! Reads ahead for scans that move backward through a file, and measures the progress of scans.
//!
//! SQLite's integrity check visits the children of each b-tree page from last to first, so it reads a table backward,
//! one page at a time. The kernel reads ahead only in the forward direction. Checking a 1 GB table that is not in the
//! page cache would therefore take 250,000 disk reads.
//!
//! While a [`ScanScope`] exists, the VFS reports each of the thread's reads to [`before_read`]. When several reads move
//! backward within a window of the file, the rest of that window is read forward, which loads it into the page cache:
//!
//! ```text
//!  │◄──────────────── window ────────────────►│
//!  │ ─────────── read ahead ───────────► 4 3 2 1   the order of SQLite's reads
//! ```
//!
//! The data is discarded, so read-ahead cannot affect what SQLite sees. `posix_fadvise` would avoid the copy, but it
//! needs a file descriptor. SQLite does not expose its own, and closing a second one would release SQLite's POSIX locks.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

#[cfg(test)]
mod tests;

const WINDOW_BYTES: u64 = 1 << 20;

/// Size of one read. SQLite's unix VFS supports less than 128 KiB.
const CHUNK_BYTES: usize = 64 << 10;

/// Number of recent reads that are searched for a backward pattern.
const RECENT_READS_MAX: usize = 16;

/// A window is read ahead if this many of the recent reads were further on in the same window. Index lookups rarely
/// meet this condition, so they do not read a whole window for each page.
const BACKWARD_READS_MIN: usize = 3;

/// Number of recently loaded windows that are assumed to be still in the page cache.
const LOADED_WINDOWS_MAX: usize = 32;

/// The progress of a scan, which other threads can observe.
#[derive(Debug, Default)]
pub struct ScanProgress {
    reads: AtomicU64,
    bytes: AtomicU64,
}

impl ScanProgress {
    /// Returns the number of reads so far. The scan is making progress as long as this number grows.
    pub fn reads(&self) -> u64 {
        self.reads.load(Ordering::Relaxed)
    }

    /// Returns how many bytes of the database file have been read, for estimating the remaining time.
    ///
    /// Hashing reads each page once, and the integrity check reads each page twice. The check also looks up every row in
    /// every index, which can read an index page any number of times. Those further reads are not counted.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }
}

thread_local! {
    static CURRENT_SCAN: RefCell<Option<Scan>> = const { RefCell::new(None) };
}

/// Enables read-ahead on the calling thread until it is dropped.
pub(crate) struct ScanScope {
    outer: Option<Scan>,
}

impl ScanScope {
    /// Begins a scan that reports to `progress`.
    pub(crate) fn begin(progress: &Arc<ScanProgress>) -> Self {
        let scan = Scan {
            progress: Arc::clone(progress),
            ..Scan::default()
        };
        Self {
            outer: CURRENT_SCAN.replace(Some(scan)),
        }
    }

    /// Begins a scan that reports to the progress of the enclosing scan, if there is one.
    pub(crate) fn begin_nested() -> Self {
        let progress = CURRENT_SCAN.with_borrow(|scan| scan.as_ref().map(|scan| Arc::clone(&scan.progress)));
        Self::begin(&progress.unwrap_or_default())
    }
}

impl Drop for ScanScope {
    fn drop(&mut self) {
        CURRENT_SCAN.set(self.outer.take());
    }
}

/// Handles a read of `length` bytes at `offset` that SQLite is about to make. Does nothing outside a [`ScanScope`].
///
/// `file` identifies the open file. `read` fills a buffer from an offset in that file, and returns whether it succeeded.
pub(crate) fn before_read(file: usize, offset: u64, length: u64, read: impl FnMut(u64, &mut [u8]) -> bool) {
    // The variable is unavailable only while the thread exits, when no scan is running.
    let _ = CURRENT_SCAN.try_with(|scan| {
        if let Some(scan) = scan.borrow_mut().as_mut() {
            scan.record_progress(offset, length);
            scan.read_ahead(file, offset, read);
        }
    });
}

/// A file, and the number of a window in that file.
type Window = (usize, u64);

#[derive(Default)]
struct Scan {
    progress: Arc<ScanProgress>,
    /// The window and the offset of each recent read.
    recent_reads: VecDeque<(Window, u64)>,
    loaded_windows: VecDeque<Window>,
    /// How often each page has been counted in `progress`, in two bits per page.
    page_counts: Vec<u8>,
}

impl Scan {
    fn record_progress(&mut self, offset: u64, length: u64) {
        self.progress.reads.fetch_add(1, Ordering::Relaxed);
        // Headers are shorter than a page, and the pages in a WAL are not aligned.
        if length < 512 || !offset.is_multiple_of(length) {
            return;
        }
        let page = (offset / length) as usize;
        let slot = page / 4;
        let shift = page % 4 * 2;
        if self.page_counts.len() <= slot {
            self.page_counts.resize(slot + 1, 0);
        }
        if (self.page_counts[slot] >> shift) & 0b11 < 2 {
            self.page_counts[slot] += 1 << shift;
            self.progress.bytes.fetch_add(length, Ordering::Relaxed);
        }
    }

    fn read_ahead(&mut self, file: usize, offset: u64, mut read: impl FnMut(u64, &mut [u8]) -> bool) {
        let window = (file, offset / WINDOW_BYTES);
        let is_further_on = |(other, other_offset): &&(Window, u64)| *other == window && *other_offset > offset;
        let is_backward = self.recent_reads.iter().filter(is_further_on).count() >= BACKWARD_READS_MIN;
        push_bounded(&mut self.recent_reads, (window, offset), RECENT_READS_MAX);
        if !is_backward || self.loaded_windows.contains(&window) {
            return;
        }
        push_bounded(&mut self.loaded_windows, window, LOADED_WINDOWS_MAX);
        let mut buffer = vec![0; CHUNK_BYTES];
        for start in (window.1 * WINDOW_BYTES..offset).step_by(CHUNK_BYTES) {
            // SQLite's own read reports the error if it needs the data.
            if !read(start, &mut buffer) {
                return;
            }
        }
    }
}

fn push_bounded<T>(items: &mut VecDeque<T>, item: T, count_max: usize) {
    if items.len() == count_max {
        items.pop_front();
    }
    items.push_back(item);
}
