//! Tests streaming a database during writes, and verifying it on the receiver.

mod concurrent;

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use protocol::Position;
use rusqlite::Connection;

use super::{DatabaseStream, JournalMode};
use crate::clock::MonotonicClock;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::read::monitor::QueryCancelToken;
use crate::read::snapshot::SnapshotLimits;
use crate::storage::generations::GenerationStore;
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::transfer::receiver::{DatabaseReceiver, StreamDigest, StreamSummary};

struct Fixture {
    dir: tempfile::TempDir,
    generations: GenerationStore,
    writer: Connection,
    millis: Arc<AtomicU64>,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let writer = Connection::open(generations.current().database()).unwrap();
        writer
            .execute_batch("PRAGMA journal_mode=WAL; CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
            .unwrap();
        // Make a checkpoint fail immediately if a snapshot blocks it.
        writer.busy_timeout(Duration::ZERO).unwrap();
        system_tables::create(&writer, &ReplicaState::default()).unwrap();
        let fixture = Self {
            dir,
            generations,
            writer,
            millis: Arc::default(),
        };
        fixture.commit_batch(1, 1000);
        fixture
    }

    /// Commits one batch: inserts `rows` rows and updates the applied index in the same transaction.
    fn commit_batch(&self, index: u64, rows: u64) {
        self.writer
            .execute_batch(&format!(
                "BEGIN;
                 WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT {rows})
                 INSERT INTO t(a) SELECT hex(zeroblob(100)) || {index} FROM n;
                 UPDATE sqlite_quorlite SET term=1, idx={index};
                 COMMIT"
            ))
            .unwrap();
    }

    fn pin_stream(&self, journal: JournalMode) -> DatabaseStream {
        let start = Instant::now();
        let millis = Arc::clone(&self.millis);
        let clock = Arc::new(move || start + Duration::from_millis(millis.load(Ordering::Relaxed)));
        self.pin_with_clock(clock, journal)
    }

    fn pin_with_clock(&self, clock: MonotonicClock, journal: JournalMode) -> DatabaseStream {
        let limits = SnapshotLimits {
            age_max: Duration::from_secs(60),
            cancel: QueryCancelToken::new(),
        };
        DatabaseStream::pin(
            self.generations.current(),
            &DatabaseOptions::default(),
            clock,
            limits,
            journal,
        )
        .unwrap()
    }

    fn open_receiver(&mut self, copy_id: u64) -> DatabaseReceiver {
        let pending = self.generations.begin_generation().unwrap();
        DatabaseReceiver::open(pending, copy_id, 0, &mut |_, _| true).unwrap()
    }

    fn list_db_dir(&self) -> Vec<String> {
        let entries = fs::read_dir(self.dir.path().join("db")).unwrap();
        let mut names: Vec<_> = entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    fn row_count(&self) -> i64 {
        count_rows(&self.writer)
    }

    fn try_checkpoint_and_report_busy(&self) -> bool {
        self.writer
            .query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get::<_, i64>(0))
            .unwrap()
            != 0
    }
}

fn count_rows(connection: &Connection) -> i64 {
    connection
        .query_row("SELECT count(*) FROM t", [], |row| row.get(0))
        .unwrap()
}

fn read_all(database: &mut DatabaseStream, chunk: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut buffer = vec![0; chunk];
    loop {
        match database.read_chunk(&mut buffer).unwrap() {
            0 => return bytes,
            filled => bytes.extend_from_slice(&buffer[..filled]),
        }
    }
}

fn stream_summary(database: &DatabaseStream, bytes: &[u8]) -> StreamSummary {
    StreamSummary {
        digest: StreamDigest {
            bytes: bytes.len() as u64,
            hash: xxhash_rust::xxh3::xxh3_64(bytes),
        },
        position: database.position(),
    }
}

fn open_database_from_bytes(bytes: &[u8]) -> (tempfile::TempDir, Connection) {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("copy.sqlite"), bytes).unwrap();
    let copy = Connection::open(dir.path().join("copy.sqlite")).unwrap();
    (dir, copy)
}

#[test]
fn stream_excludes_writes_committed_after_its_snapshot() {
    let fixture = Fixture::new();
    let rows = fixture.row_count();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    assert_eq!(database.position(), Some(Position { term: 1, index: 1 }));
    let mut bytes = Vec::new();
    let mut buffer = [0; 1000];
    let mut index = 1;
    loop {
        let filled = database.read_chunk(&mut buffer).unwrap();
        if filled == 0 {
            break;
        }
        bytes.extend_from_slice(&buffer[..filled]);
        if index < 30 {
            index += 1;
            fixture.commit_batch(index, 50);
        }
    }
    assert_eq!(bytes.len() as u64, database.bytes());
    assert_eq!(database.bytes(), database.page_count() * database.page_size() as u64);
    let (_dir, copy) = open_database_from_bytes(&bytes);
    assert_eq!(count_rows(&copy), rows);
    assert_eq!(system_tables::read_state(&copy).unwrap().applied.unwrap().index, 1);
    let integrity: String = copy.query_row("PRAGMA integrity_check", [], |row| row.get(0)).unwrap();
    assert_eq!(integrity, "ok");
}

#[test]
fn chunks_of_any_size_give_the_same_bytes() {
    let fixture = Fixture::new();
    let expected = read_all(&mut fixture.pin_stream(JournalMode::Wal), 1 << 20);
    for chunk in [1000, 4096, 4097, 100_000] {
        assert!(
            read_all(&mut fixture.pin_stream(JournalMode::Wal), chunk) == expected,
            "chunks of {chunk}"
        );
    }
}

#[test]
fn header_has_the_requested_journal_mode() {
    let fixture = Fixture::new();
    for (journal, mode, version) in [(JournalMode::Rollback, "delete", 1), (JournalMode::Wal, "wal", 2)] {
        let bytes = read_all(&mut fixture.pin_stream(journal), 4096);
        assert_eq!(bytes[18..20], [version; 2]);
        let (_dir, copy) = open_database_from_bytes(&bytes);
        let found: String = copy.query_row("PRAGMA journal_mode", [], |row| row.get(0)).unwrap();
        assert_eq!(found, mode);
        assert_eq!(count_rows(&copy), fixture.row_count());
    }
}

#[test]
fn snapshot_is_released_after_the_last_byte() {
    let fixture = Fixture::new();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    fixture.commit_batch(2, 10);
    assert!(fixture.try_checkpoint_and_report_busy());
    read_all(&mut database, 1 << 20);
    assert!(!database.is_pinned());
    assert!(!fixture.try_checkpoint_and_report_busy());
}

#[test]
fn any_part_can_be_read_again_after_later_writes() {
    let fixture = Fixture::new();
    let whole = read_all(&mut fixture.pin_stream(JournalMode::Wal), 1 << 20);
    let mut database = fixture.pin_stream(JournalMode::Wal);
    for (index, offset) in (2..).zip([whole.len() - 100, 0, 50_000, 4096, whole.len(), 1]) {
        fixture.commit_batch(index, 50);
        assert!(fixture.try_checkpoint_and_report_busy());
        let mut buffer = [0; 10_000];
        let filled = database.read_at(offset as u64, &mut buffer).unwrap();
        assert!(
            buffer[..filled] == whole[offset..whole.len().min(offset + buffer.len())],
            "at {offset}"
        );
    }
}

#[test]
fn expired_snapshot_cannot_be_read() {
    let fixture = Fixture::new();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    let mut buffer = [0; 4096];
    database.read_chunk(&mut buffer).unwrap();
    fixture.millis.store(60_000, Ordering::Relaxed);
    assert!(matches!(
        database.read_chunk(&mut buffer),
        Err(Error::SnapshotExpired { .. })
    ));
}

#[test]
fn received_database_becomes_the_current_generation() {
    let mut fixture = Fixture::new();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    let bytes = read_all(&mut database, 4096);
    let mut receiver = fixture.open_receiver(1);
    for chunk in bytes.chunks(777) {
        receiver.write(chunk).unwrap();
    }
    assert_eq!(receiver.bytes(), database.bytes());
    let pending = receiver
        .finish(
            stream_summary(&database, &bytes),
            &DatabaseOptions::default(),
            &mut |_, _| true,
        )
        .unwrap();
    let mut names: Vec<_> = fs::read_dir(pending.dir())
        .unwrap()
        .map(|entry| entry.unwrap().file_name())
        .collect();
    names.sort();
    assert_eq!(names, ["db.sqlite", "db.sums"]);
    let sent_rows = fixture.row_count();
    let generation = fixture.generations.switch(pending).unwrap();
    let copy = Connection::open(generation.database()).unwrap();
    assert_eq!(count_rows(&copy), sent_rows);
}

fn expect_rejection(fixture: &mut Fixture, bytes: &[u8], sent: StreamSummary) -> String {
    let mut receiver = fixture.open_receiver(1);
    receiver.write(bytes).unwrap();
    let result = receiver.finish(sent, &DatabaseOptions::default(), &mut |_, _| true);
    let Err(error) = result else {
        panic!("the database should be rejected")
    };
    assert_eq!(
        fixture.list_db_dir(),
        ["1", "current"],
        "the received files should be deleted"
    );
    error.to_string()
}

#[test]
fn digest_or_position_mismatch_is_rejected() {
    let mut fixture = Fixture::new();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    let bytes = read_all(&mut database, 4096);
    let good = stream_summary(&database, &bytes);

    assert!(expect_rejection(&mut fixture, &bytes[..bytes.len() - 1], good).contains("were sent"));
    let mut flipped = bytes.clone();
    flipped[9000] ^= 1;
    assert!(expect_rejection(&mut fixture, &flipped, good).contains("were sent"));
    let wrong_position = StreamSummary {
        position: Some(Position { term: 1, index: 2 }),
        ..good
    };
    assert!(expect_rejection(&mut fixture, &bytes, wrong_position).contains("entries through 1.2"));
}

#[test]
fn database_corrupted_at_source_is_rejected() {
    let mut fixture = Fixture::new();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    let mut bytes = read_all(&mut database, 4096);
    let last = bytes.len() - 4096;
    bytes[last..].fill(0xff);
    let matching_summary = |bytes: &[u8]| StreamSummary {
        digest: StreamDigest {
            bytes: bytes.len() as u64,
            hash: xxhash_rust::xxh3::xxh3_64(bytes),
        },
        position: database.position(),
    };
    let reason = expect_rejection(&mut fixture, &bytes, matching_summary(&bytes));
    assert!(!reason.contains("were sent"), "{reason}");
    expect_rejection(
        &mut fixture,
        b"no database at all",
        matching_summary(b"no database at all"),
    );
}

/// With a large schema, SQLite already reports progress while it prepares the integrity check.
#[test]
fn database_with_many_tables_is_received() {
    let mut fixture = Fixture::new();
    let tables = (0..200).map(|number| format!("CREATE TABLE t{number}(a NOT NULL, b UNIQUE);"));
    let script = format!("BEGIN; {} COMMIT", String::from_iter(tables));
    fixture.writer.execute_batch(&script).unwrap();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    let bytes = read_all(&mut database, 4096);
    let mut receiver = fixture.open_receiver(1);
    receiver.write(&bytes).unwrap();
    let summary = stream_summary(&database, &bytes);
    let finished = receiver.finish(summary, &DatabaseOptions::default(), &mut |_, _| true);
    finished.unwrap();
}

#[test]
fn receiver_resumes_only_the_same_copy() {
    let mut fixture = Fixture::new();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    let bytes = read_all(&mut database, 4096);
    fixture.open_receiver(1).write(b"another copy").unwrap();
    let mut receiver = fixture.open_receiver(2);
    assert_eq!(receiver.bytes(), 0);
    receiver.write(&bytes[..5000]).unwrap();
    drop(receiver);
    assert_eq!(fixture.list_db_dir(), ["1", "current", "incoming-0000000000000002"]);

    let mut receiver = fixture.open_receiver(2);
    assert_eq!(receiver.bytes(), 5000);
    receiver.write(&bytes[5000..]).unwrap();
    let finished = receiver.finish(
        stream_summary(&database, &bytes),
        &DatabaseOptions::default(),
        &mut |_, _| true,
    );
    assert!(fs::read(finished.unwrap().database()).unwrap() == bytes);
    assert_eq!(fixture.list_db_dir(), ["1", "current"]);
}

#[test]
fn checksum_covers_the_bytes_of_earlier_attempts() {
    let mut fixture = Fixture::new();
    let mut database = fixture.pin_stream(JournalMode::Wal);
    let bytes = read_all(&mut database, 4096);
    fixture.open_receiver(1).write(&bytes[..10_000]).unwrap();
    let mut changed = bytes[..10_000].to_vec();
    changed[9000] ^= 1;
    fs::write(
        fixture.dir.path().join("db/incoming-0000000000000001/partial.sqlite"),
        changed,
    )
    .unwrap();
    let reason = expect_rejection(&mut fixture, &bytes[10_000..], stream_summary(&database, &bytes));
    assert!(reason.contains("were sent"), "{reason}");
}

#[test]
fn interrupted_check_reports_progress_and_keeps_the_database() {
    let mut fixture = Fixture::new();
    fixture.commit_batch(2, 50_000);
    let mut database = fixture.pin_stream(JournalMode::Wal);
    let bytes = read_all(&mut database, 1 << 20);
    let mut receiver = fixture.open_receiver(1);
    receiver.write(&bytes).unwrap();
    let sent = stream_summary(&database, &bytes);
    let options = DatabaseOptions::default();
    let mut reported = (0, 0);
    let interrupted = receiver.finish(sent, &options, &mut |done, total| {
        reported = (done, total);
        false
    });
    assert!(matches!(interrupted, Err(Error::Interrupted)));
    assert!(reported.0 > 0 && reported.0 < reported.1, "{reported:?}");
    fixture
        .open_receiver(1)
        .finish(sent, &options, &mut |_, _| true)
        .unwrap();
}
