//! Tests streams concurrently with writes and checkpoints. Every byte must match the snapshot as SQLite sees it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use proptest::prelude::*;
use rusqlite::Connection;

use crate::read::snapshot::read_page;
use crate::transfer::stream::tests::Fixture;
use crate::transfer::stream::{DatabaseStream, FORMAT_VERSIONS_OFFSET, JournalMode, StreamSource};

/// SQL that switches the database to a small page size. This produces many pages, which gives checkpoints a lot to
/// copy.
const SMALL_PAGES_SQL: &str = "
    PRAGMA wal_autocheckpoint=0; PRAGMA journal_mode=DELETE; PRAGMA auto_vacuum=INCREMENTAL; PRAGMA page_size=512; VACUUM;
    PRAGMA journal_mode=WAL";

#[derive(Clone, Debug)]
enum Step {
    Insert(u8),
    Update(u8),
    Delete(u8),
    Shrink,
    Vacuum,
    Checkpoint(&'static str),
    Pin,
    CheckFile,
    Read { stream: usize, bytes: usize },
    Release(usize),
}

fn arbitrary_steps() -> impl Strategy<Value = Vec<Step>> {
    let checkpoint = prop::sample::select(vec!["PASSIVE", "FULL", "RESTART", "TRUNCATE"]);
    let step = prop_oneof![
        3 => any::<u8>().prop_map(Step::Insert),
        4 => any::<u8>().prop_map(Step::Update),
        2 => any::<u8>().prop_map(Step::Delete),
        2 => Just(Step::Shrink),
        1 => Just(Step::Vacuum),
        6 => checkpoint.prop_map(Step::Checkpoint),
        3 => Just(Step::Pin),
        2 => Just(Step::CheckFile),
        6 => (0..4_usize, 1..60_000_usize).prop_map(|(stream, bytes)| Step::Read { stream, bytes }),
        2 => (0..4_usize).prop_map(Step::Release),
    ];
    prop::collection::vec(step, 1..60)
}

/// A stream and its expected bytes, which were read through SQLite when the snapshot was taken.
struct CheckedStream {
    stream: DatabaseStream,
    expected: Vec<u8>,
    offset: usize,
}

impl CheckedStream {
    fn begin(fixture: &Fixture) -> Self {
        Self::from_stream(fixture.pin_stream(JournalMode::Wal))
    }

    fn from_stream(stream: DatabaseStream) -> Self {
        let StreamSource::Pinned(pages) = &stream.source else {
            panic!("the stream should be pinned")
        };
        let mut expected = Vec::new();
        let mut page = Vec::new();
        for number in 1..=stream.page_count() {
            read_page(pages.snapshot_guard.cached_connection(), number, &mut page).unwrap();
            expected.extend_from_slice(&page);
        }
        expected[FORMAT_VERSIONS_OFFSET..FORMAT_VERSIONS_OFFSET + 2].fill(2);
        Self {
            stream,
            expected,
            offset: 0,
        }
    }

    /// Asserts that every page that `pages_in_wal` does not list has its expected content in the database file. This
    /// must be true for as long as the snapshot is open.
    fn assert_non_wal_pages_match_file(&self) {
        let StreamSource::Pinned(pages) = &self.stream.source else {
            return;
        };
        let in_wal = pages.snapshot_guard.pages_in_wal().unwrap();
        let mut page = [0; 512];
        for (number, expected) in (1..).zip(self.expected.chunks(512)).skip(1) {
            if !in_wal.contains(&number) {
                assert!(pages.snapshot_guard.read_file(u64::from(number - 1) * 512, &mut page));
                assert!(page == expected, "page {number}");
            }
        }
    }

    /// Reads up to `bytes` more bytes, which may end in the middle of a page, and compares them with the expected
    /// bytes.
    fn read_and_compare(&mut self, bytes: usize) -> usize {
        let mut buffer = vec![0; bytes];
        let filled = self.stream.read_chunk(&mut buffer).unwrap();
        let expected = &self.expected[self.offset..self.offset + filled];
        let wrong = (0..filled).find(|index| buffer[*index] != expected[*index]);
        assert_eq!(wrong.map(|index| (self.offset + index) / 512 + 1), None, "page");
        self.offset += filled;
        filled
    }
}

/// Stops the other threads when dropped, even if an assertion fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn execute_with_parameter(writer: &Connection, sql: &str, number: u8) {
    writer.execute(sql, [number]).unwrap();
}

fn run_step(step: &Step, fixture: &Fixture, streams: &mut Vec<CheckedStream>) {
    let writer = &fixture.writer;
    match step {
        Step::Insert(rows) => execute_with_parameter(
            writer,
            "INSERT INTO t(a) SELECT hex(randomblob(100)) FROM t LIMIT 1+?1",
            *rows,
        ),
        Step::Update(part) => {
            execute_with_parameter(writer, "UPDATE t SET a=hex(randomblob(100)) WHERE id%50=?1%50", *part)
        }
        Step::Delete(part) => execute_with_parameter(writer, "DELETE FROM t WHERE id%9=?1%9 AND id>9", *part),
        Step::Shrink => writer.execute_batch("PRAGMA incremental_vacuum").unwrap(),
        Step::Vacuum => writer.execute_batch("VACUUM").unwrap(),
        Step::Checkpoint(mode) => writer
            .query_row(&format!("PRAGMA wal_checkpoint({mode})"), [], |_| Ok(()))
            .unwrap(),
        Step::Pin => streams.push(CheckedStream::begin(fixture)),
        Step::CheckFile => streams.iter().for_each(CheckedStream::assert_non_wal_pages_match_file),
        Step::Read { stream, bytes } => {
            if let Some(stream) = streams.get_mut(*stream) {
                stream.read_and_compare(*bytes);
            }
        }
        Step::Release(stream) => {
            if *stream < streams.len() {
                streams.remove(*stream);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: test_size::choose(10, 60),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn stream_matches_snapshot_with_interleaved_writes_and_checkpoints(steps in arbitrary_steps()) {
        let fixture = Fixture::new();
        fixture.writer.execute_batch(SMALL_PAGES_SQL).unwrap();
        let mut streams = Vec::new();
        for step in &steps {
            run_step(step, &fixture, &mut streams);
        }
        for stream in &mut streams {
            while stream.read_and_compare(50_000) > 0 {}
            prop_assert_eq!(stream.offset, stream.expected.len());
        }
    }
}

#[test]
fn stream_matches_snapshot_with_concurrent_writes_and_checkpoints() {
    let fixture = Fixture::new();
    fixture.writer.execute_batch(SMALL_PAGES_SQL).unwrap();
    let path = fixture.generations.current().database();
    let is_finished = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            let writer = Connection::open(&path).unwrap();
            // A RESTART checkpoint holds the write lock while it waits for the stream, which can take longer than the
            // default timeout of five seconds.
            writer.busy_timeout(Duration::from_secs(3600)).unwrap();
            writer.execute_batch("PRAGMA wal_autocheckpoint=0").unwrap();
            for number in (0..=u8::MAX)
                .cycle()
                .take_while(|_| !is_finished.load(Ordering::Relaxed))
            {
                // Keep the writes small, so that the WAL restarts frequently.
                execute_with_parameter(&writer, "UPDATE t SET a=hex(randomblob(100)) WHERE id=2+?1", number);
                if number % 64 == 0 {
                    execute_with_parameter(&writer, "DELETE FROM t WHERE id>1000+?1", 0);
                    writer.execute_batch("PRAGMA incremental_vacuum").unwrap();
                    execute_with_parameter(
                        &writer,
                        "INSERT INTO t(a) SELECT hex(randomblob(100)) FROM t LIMIT ?1",
                        number,
                    );
                }
            }
        });
        scope.spawn(|| {
            let checkpointer = Connection::open(&path).unwrap();
            for mode in ["PASSIVE", "RESTART", "PASSIVE", "TRUNCATE"].iter().cycle() {
                if is_finished.load(Ordering::Relaxed) {
                    return;
                }
                // This may fail if another connection holds the lock. The next iteration retries.
                let _ = checkpointer.query_row(&format!("PRAGMA wal_checkpoint({mode})"), [], |_| Ok(()));
            }
        });
        let _stop = StopOnDrop(&is_finished);
        for _ in 0..test_size::choose(40, 300) {
            let mut stream = CheckedStream::begin(&fixture);
            stream.assert_non_wal_pages_match_file();
            while stream.read_and_compare(20_000) > 0 {}
        }
    });
}

#[test]
fn checkpointed_pages_are_read_from_the_database_file() {
    let fixture = Fixture::new();
    fixture.writer.execute_batch(SMALL_PAGES_SQL).unwrap();
    fixture.commit_batch(2, 500);
    let indirect_count = || {
        let stream = fixture.pin_stream(JournalMode::Wal);
        let StreamSource::Pinned(pages) = &stream.source else {
            panic!("the stream should be pinned")
        };
        pages.indirect_pages.clone().unwrap().len()
    };
    assert!(indirect_count() > 100);
    assert!(!fixture.try_checkpoint_and_report_busy());
    assert_eq!(indirect_count(), 2, "only page 1 and the lock byte page");
    fixture.commit_batch(3, 1);
    assert!((3..10).contains(&indirect_count()));
}

/// `SnapshotGuard::take` reads the clock after it first inspects the WAL state and before it takes the snapshot. The
/// test therefore uses the clock callback to inject a write at that point.
#[test]
fn wal_restart_while_taking_snapshot_is_detected() {
    let fixture = Fixture::new();
    fixture.commit_batch(2, 500);
    assert!(!fixture.try_checkpoint_and_report_busy());
    fixture.commit_batch(3, 500);
    fixture.writer.execute_batch("PRAGMA wal_checkpoint(FULL)").unwrap();
    let path = fixture.generations.current().database();
    let clock = Arc::new(move || {
        let writer = Connection::open(&path).unwrap();
        execute_with_parameter(&writer, "UPDATE t SET a=a || ?1 WHERE id%250=0", 1);
        Instant::now()
    });
    let mut compared = CheckedStream::from_stream(fixture.pin_with_clock(clock, JournalMode::Wal));
    while compared.read_and_compare(50_000) > 0 {}
}
