//! Tests which access patterns cause read-ahead.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{ScanProgress, ScanScope, before_read};

const PAGE_BYTES: u64 = 4096;
const PAGES: u64 = 25_600;

/// Reads `pages` in order. Returns how many of them had not been read ahead, and how many pages were read ahead.
fn count_misses_and_loaded_pages(pages: impl Iterator<Item = u64>) -> (u64, u64) {
    let mut cached = BTreeSet::new();
    let mut misses = 0;
    let mut loaded = 0;
    for page in pages {
        before_read(1, page * PAGE_BYTES, PAGE_BYTES, |offset, buffer| {
            let count = buffer.len() as u64 / PAGE_BYTES;
            cached.extend((offset / PAGE_BYTES..).take(count as usize));
            loaded += count;
            true
        });
        misses += u64::from(!cached.contains(&page));
    }
    (misses, loaded)
}

#[test]
fn backward_scan_is_read_ahead_once() {
    let _scope = ScanScope::begin_nested();
    let (misses, loaded) = count_misses_and_loaded_pages((0..PAGES).rev());
    assert!(misses < PAGES / 50 && loaded <= PAGES, "{misses} {loaded}");
}

#[test]
fn other_reads_are_rarely_read_ahead() {
    assert_eq!(count_misses_and_loaded_pages((0..PAGES).rev()).1, 0, "not in a scan");
    let _scope = ScanScope::begin_nested();
    assert_eq!(count_misses_and_loaded_pages(0..PAGES).1, 0);
    let random = (0..PAGES).map(|number| xxhash_rust::xxh3::xxh3_64(&number.to_le_bytes()) % PAGES);
    assert!(count_misses_and_loaded_pages(random).1 < PAGES / 10);
}

#[test]
fn progress_counts_each_page_at_most_twice() {
    let progress = Arc::new(ScanProgress::default());
    let _scope = ScanScope::begin(&progress);
    count_misses_and_loaded_pages((0..10).cycle().take(50));
    assert_eq!((progress.reads(), progress.bytes()), (50, 20 * PAGE_BYTES));
}

/// Returns the number of bytes that this thread has read with system calls.
#[cfg(target_os = "linux")]
fn thread_read_bytes() -> u64 {
    let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
    counters.split_whitespace().nth(1).unwrap().parse().unwrap()
}

#[cfg(target_os = "linux")]
#[test]
fn integrity_check_reads_ahead() {
    use crate::connection::open::{self, DatabaseOptions};
    use crate::integrity::pages::{CheckDepth, check_integrity};

    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let setup = "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 2000) \
                 SELECT zeroblob(3900) FROM n";
    rusqlite::Connection::open(&path).unwrap().execute_batch(setup).unwrap();
    let connection = open::open_reader(&path, &DatabaseOptions::default()).unwrap();
    let progress = Arc::new(ScanProgress::default());
    let _scope = ScanScope::begin(&progress);
    let before = thread_read_bytes();
    let report = check_integrity(&connection, CheckDepth::Pages, 1).unwrap();
    assert!(report.corruption.is_empty());
    let ahead_bytes = thread_read_bytes() - before - progress.reads() * PAGE_BYTES;
    assert!(ahead_bytes > 1_800 * PAGE_BYTES, "{ahead_bytes}");
}
