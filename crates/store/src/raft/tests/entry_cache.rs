//! Tests for reading, truncating, purging and bounding the entry cache.

use openraft::EntryPayload;
use protocol::Position;

use crate::raft::log::storage::EntryCache;
use crate::raft::proposal::{LogId, RaftEntry, log_id};

fn make_blank_entries(range: std::ops::Range<u64>) -> Vec<RaftEntry> {
    range
        .map(|index| RaftEntry {
            log_id: log_id(Position { term: 1, index }),
            payload: EntryPayload::Blank,
        })
        .collect()
}

fn make_log_id(term: u64, index: u64) -> LogId {
    log_id(Position { term, index })
}

fn read_indexes(entry_cache: &EntryCache, start: u64, end: u64) -> Option<Vec<u64>> {
    Some(
        entry_cache
            .read(start, end, usize::MAX)?
            .iter()
            .map(|entry| entry.log_id.index)
            .collect(),
    )
}

#[test]
fn read_returns_cached_entries_or_none() {
    let entry_cache = EntryCache::default();
    assert_eq!(read_indexes(&entry_cache, 1, 5), None);
    entry_cache.push(make_blank_entries(5..10));
    assert_eq!(read_indexes(&entry_cache, 5, 8), Some(vec![5, 6, 7]));
    assert_eq!(read_indexes(&entry_cache, 8, 20), Some(vec![8, 9]));
    assert_eq!(read_indexes(&entry_cache, 4, 8), None);
    assert_eq!(read_indexes(&entry_cache, 10, 12), None);
}

#[test]
fn cache_stays_contiguous_after_gap_truncation_and_purge() {
    let entry_cache = EntryCache::default();
    entry_cache.push(make_blank_entries(1..10));
    entry_cache.truncate_after(Some(6));
    assert_eq!(read_indexes(&entry_cache, 6, 10), Some(vec![6]));
    entry_cache.push(make_blank_entries(7..9));
    entry_cache.purge(&make_log_id(1, 3));
    assert_eq!(read_indexes(&entry_cache, 3, 9), None);
    assert_eq!(read_indexes(&entry_cache, 4, 9), Some(vec![4, 5, 6, 7, 8]));
    entry_cache.push(make_blank_entries(20..22));
    assert_eq!(read_indexes(&entry_cache, 8, 9), None);
    assert_eq!(read_indexes(&entry_cache, 20, 30), Some(vec![20, 21]));
    entry_cache.truncate_after(None);
    assert_eq!(read_indexes(&entry_cache, 20, 30), None);
}

#[test]
fn read_returns_one_entry_even_if_it_exceeds_the_size_limit() {
    let entry_cache = EntryCache::default();
    entry_cache.push(make_blank_entries(1..4));
    assert_eq!(entry_cache.read(1, 4, 1).map(|read| read.len()), Some(1));
}

#[test]
fn cache_size_is_bounded() {
    let entry_cache = EntryCache::default();
    entry_cache.push(make_blank_entries(1..20_000));
    assert_eq!(read_indexes(&entry_cache, 1, 2), None);
    assert!(read_indexes(&entry_cache, 19_000, 19_001).is_some());
}

#[test]
fn conflicting_purge_clears_the_cache() {
    let entry_cache = EntryCache::default();
    entry_cache.push(make_blank_entries(1..10));
    entry_cache.purge(&make_log_id(2, 5));
    assert_eq!(read_indexes(&entry_cache, 6, 10), None);
}
