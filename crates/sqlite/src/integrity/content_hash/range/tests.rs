//! Tests that consecutive ranges cover every row once, and check every table.

use std::sync::Arc;

use super::{HashedRange, IntegrityStatus};
use crate::integrity::content_hash::tests::Fixture;
use crate::read::monitor::QueryCancelToken;
use crate::storage::read_ahead::ScanProgress;

/// Hashes all ranges, each in a new snapshot. Calls `between` after each range.
fn hash_ranges(fixture: &Fixture, bytes_max: u64, mut between: impl FnMut(&HashedRange)) -> Vec<HashedRange> {
    let mut ranges = Vec::new();
    let mut start = None;
    loop {
        let snapshot = fixture.pin_snapshot(&QueryCancelToken::new());
        let range = snapshot.hash_range(start.as_ref(), bytes_max, &Arc::default()).unwrap();
        between(&range);
        start = range.next.clone();
        ranges.push(range);
        assert!(ranges.len() < 1000, "the ranges do not advance");
        if start.is_none() {
            return ranges;
        }
    }
}

const ROWS: usize = 24;

/// Fills `t(a, b, v)` with rows whose `v` counts from 0, and whose keys have several types and letter cases.
const INSERT_ROWS: &str = "WITH a(a) AS (VALUES (-1), (2.5), ('a'), ('B'), ('c'), (x'00')), \
                           b(b) AS (VALUES (1), ('x'), ('Y'), ('z')) \
                           INSERT INTO t SELECT a, b, row_number() OVER () - 1 FROM a, b";

#[test]
fn each_row_is_in_exactly_one_range() {
    for definition in [
        "(a, b, v)",
        "(a, rowid, v)",
        "(a, b, v, PRIMARY KEY(a, b)) WITHOUT ROWID",
        "(a, b, v, PRIMARY KEY(b DESC, a)) WITHOUT ROWID",
        "(a, b COLLATE NOCASE, v, PRIMARY KEY(a COLLATE NOCASE, b COLLATE BINARY DESC)) WITHOUT ROWID",
    ] {
        let fixture = Fixture::new(&format!("CREATE TABLE t{definition}; {INSERT_ROWS}"));
        let before = hash_ranges(&fixture, 1, |_| ());
        assert_eq!(before.len(), ROWS + 1, "{definition}");
        let before = hash_ranges(&fixture, 300, |_| ());
        assert!(before.len() > 2, "{definition}");
        for row in 0..ROWS {
            fixture.execute_sql(&format!("UPDATE t SET v=v+100 WHERE v={row}"));
            let after = hash_ranges(&fixture, 300, |_| ());
            let changed = before.iter().zip(&after).filter(|(before, after)| before != after);
            assert_eq!(changed.count(), 1, "{definition}, row {row}");
            fixture.execute_sql("UPDATE t SET v=v-100 WHERE v>=100");
        }
    }
}

#[test]
fn range_reads_only_its_own_pages() {
    for key in ["PRIMARY KEY(b))", "PRIMARY KEY(a DESC, b)) WITHOUT ROWID"] {
        let fixture = Fixture::new(&format!(
            "CREATE TABLE t(a, b INTEGER, v, {key}; WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n \
             LIMIT 8000) INSERT INTO t SELECT i/4000, i, zeroblob(500) FROM n"
        ));
        for range in hash_ranges(&fixture, 200_000, |_| ()) {
            let snapshot = fixture.pin_snapshot(&QueryCancelToken::new());
            let progress = Arc::<ScanProgress>::default();
            snapshot.hash_range(range.next.as_ref(), 200_000, &progress).unwrap();
            assert!(progress.reads() < 100, "{key}: {}", progress.reads());
        }
    }
}

#[test]
fn table_is_not_split_at_a_key_that_cannot_be_searched() {
    let change_type = "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql=replace(sql, 'TEXT', 'INT'); \
                       PRAGMA writable_schema=RESET";
    for setup in [
        "CREATE TABLE t(rowid, oid, _rowid_); INSERT INTO t VALUES(1, 1, 1), (2, 2, 2)",
        "CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID; INSERT INTO t VALUES(zeroblob(5000)), (zeroblob(5001))",
        &format!("CREATE TABLE t(a TEXT PRIMARY KEY) WITHOUT ROWID; INSERT INTO t VALUES(1), (2); {change_type}"),
    ] {
        assert_eq!(hash_ranges(&Fixture::new(setup), 1, |_| ()).len(), 1, "{setup}");
    }
}

#[test]
fn ranges_continue_after_a_table_is_dropped_or_recreated() {
    for change in [
        "DROP TABLE t",
        "DROP TABLE t; CREATE TABLE t(a, b, PRIMARY KEY(a, b)) WITHOUT ROWID",
    ] {
        let fixture = Fixture::new(&format!("CREATE TABLE t(a, b, v); {INSERT_ROWS}; CREATE TABLE u(a)"));
        let mut change = Some(change);
        let ranges = hash_ranges(&fixture, 1, |_| fixture.execute_sql(change.take().unwrap_or_default()));
        assert_eq!(ranges.len(), 2);
        assert_eq!(ranges[1].finished_tables.as_ref().unwrap().last().unwrap(), "u");
    }
}

#[test]
fn table_is_checked_by_the_range_in_which_it_ends() {
    let fixture = Fixture::new(
        "CREATE TABLE \"1\"(a); INSERT INTO \"1\" VALUES(1); CREATE VIRTUAL TABLE f USING fts5(x);
         CREATE TABLE \"it's\"(a); INSERT INTO \"it's\" VALUES(1), (2);
         CREATE INDEX stale ON \"it's\"(a) WHERE \"z\" IS NOT 'z'; ALTER TABLE \"it's\" ADD COLUMN z AS (1);
         CREATE TABLE last(a); INSERT INTO last VALUES(1)",
    );
    let snapshot = fixture.pin_snapshot(&QueryCancelToken::new());
    let mut corrupt = Vec::new();
    hash_ranges(&fixture, 1, |range| {
        match snapshot.check_range(range, &Arc::default()).unwrap() {
            IntegrityStatus::Corrupt(_) => corrupt.push(range.finished_tables.clone().unwrap()),
            status => assert_eq!(status, IntegrityStatus::Intact),
        }
    });
    assert_eq!(corrupt, [["it's"]]);
}
