//! Tests when inline queries reuse a snapshot, when the snapshot is released, and that no query misses a commit.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::thread;

use protocol::request::Statement;
use rusqlite::Connection;

use crate::ffi::connection;
use crate::read::inline::InlineOutcome;
use crate::read::reader::tests::reader::{Fixture, RecordingSink, run_query};
use crate::read::reader::{QueryOptions, Reader};

const SELECT_COUNTERS: &str = "SELECT a, b FROM n";

/// Creates a table with two counters that each commit increments together.
fn create_counter_fixture() -> Fixture {
    let fixture = Fixture::new();
    fixture
        .writer
        .execute_batch("PRAGMA wal_autocheckpoint=0; CREATE TABLE n(a, b); INSERT INTO n VALUES(0, 0)")
        .unwrap();
    fixture
}

fn increment_counters(writer: &Connection) {
    writer.execute_batch("UPDATE n SET a=a+1, b=b+1").unwrap();
}

/// Returns a reader that has run [`SELECT_COUNTERS`] twice, so that the query is known to be short and can run inline.
fn open_warmed_up_reader(fixture: &Fixture) -> Reader {
    let mut reader = fixture.open_reader();
    for _ in 0..2 {
        run_query(
            &mut reader,
            &[Statement::new(SELECT_COUNTERS)],
            &QueryOptions::default(),
        );
    }
    reader
}

fn read_counter_inline(reader: &mut Reader) -> i64 {
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: || ControlFlow::Continue(()),
    };
    let query = [Statement::new(SELECT_COUNTERS)];
    let outcome = reader.query_inline(&query, &QueryOptions::default(), &mut sink);
    assert_eq!(outcome.unwrap(), InlineOutcome::Done);
    assert!(reader.is_reusable());
    let (a, b) = sink.lines[1].split_once(' ').unwrap();
    assert_eq!(a, b, "the query saw a partial commit");
    a.parse().unwrap()
}

fn has_open_snapshot(reader: &Reader) -> bool {
    !reader.connection().is_autocommit()
}

#[test]
fn inline_queries_share_a_snapshot_until_next_commit() {
    let fixture = create_counter_fixture();
    let mut reader = open_warmed_up_reader(&fixture);
    for round in 0..3 {
        for is_shared in [false, true, true] {
            assert_eq!(read_counter_inline(&mut reader), round);
            assert_eq!(has_open_snapshot(&reader), is_shared);
        }
        increment_counters(&fixture.writer);
    }
}

#[test]
fn explicit_release_or_non_inline_query_ends_the_shared_snapshot() {
    let fixture = create_counter_fixture();
    let mut reader = open_warmed_up_reader(&fixture);
    let ends: [fn(&mut Reader); 2] = [
        |reader| reader.release_snapshot().unwrap(),
        |reader| {
            drop(run_query(
                reader,
                &[Statement::new("SELECT 1")],
                &QueryOptions::default(),
            ))
        },
    ];
    for end in ends {
        read_counter_inline(&mut reader);
        read_counter_inline(&mut reader);
        assert!(has_open_snapshot(&reader));
        end(&mut reader);
        assert!(!has_open_snapshot(&reader));
    }
}

#[test]
fn aborted_inline_query_releases_the_shared_snapshot() {
    let fixture = create_counter_fixture();
    let mut reader = open_warmed_up_reader(&fixture);
    read_counter_inline(&mut reader);
    read_counter_inline(&mut reader);
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: || ControlFlow::Break(()),
    };
    let query = [Statement::new(SELECT_COUNTERS)];
    let outcome = reader.query_inline(&query, &QueryOptions::default(), &mut sink);
    assert_eq!(outcome.unwrap(), InlineOutcome::Declined);
    assert!(!has_open_snapshot(&reader));
}

#[test]
fn client_cannot_run_cached_internal_begin() {
    let fixture = create_counter_fixture();
    let mut reader = open_warmed_up_reader(&fixture);
    read_counter_inline(&mut reader);
    read_counter_inline(&mut reader);
    let lines = run_query(&mut reader, &[Statement::new("BEGIN")], &QueryOptions::default());
    assert!(lines[0].starts_with('!'), "{lines:?}");
}

/// Runs queries continuously, concurrently with commits and checkpoints. Each query must see every commit that was
/// acknowledged before it began, and never a partial commit.
#[test]
fn no_query_misses_a_commit() {
    const COMMITS: i64 = 4_000;
    const COMMITS_PER_CHECKPOINT: i64 = 50;

    let fixture = create_counter_fixture();
    let acknowledged = AtomicI64::new(0);
    let is_finished = AtomicBool::new(false);
    let mut readers = [
        open_warmed_up_reader(&fixture),
        open_warmed_up_reader(&fixture),
        open_warmed_up_reader(&fixture),
    ];
    let query = |reader: &mut Reader| {
        let mut reused = 0;
        while !is_finished.load(Ordering::Relaxed) {
            let minimum = acknowledged.load(Ordering::Acquire);
            reused += usize::from(has_open_snapshot(reader));
            let seen = read_counter_inline(reader);
            assert!(seen >= minimum, "{seen} was read after {minimum} was acknowledged");
        }
        reused
    };
    let reused: usize = thread::scope(|scope| {
        let running: Vec<_> = readers.iter_mut().map(|reader| scope.spawn(|| query(reader))).collect();
        for commit in 1..=COMMITS {
            increment_counters(&fixture.writer);
            acknowledged.store(commit, Ordering::Release);
            if commit % COMMITS_PER_CHECKPOINT == 0 {
                connection::checkpoint_passive(&fixture.writer).unwrap();
            }
        }
        is_finished.store(true, Ordering::Relaxed);
        running.into_iter().map(|reader| reader.join().unwrap()).sum()
    });
    assert!(reused > 0, "no transaction was ever shared");
}
