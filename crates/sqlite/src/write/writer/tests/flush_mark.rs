//! Tests that rewinding the WAL drops exactly the commits on which nothing depends.

use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, thread};

use protocol::Position;
use rusqlite::Connection;
use rusqlite::config::DbConfig;

use super::{DatabaseDir, Fixture};
use crate::durability::flush_mark::{RewindOutcome, rewind_wal};
use crate::error::Error;
use crate::storage::disk::{FaultAction, FileFaults};
use crate::storage::{disk, wal};
use crate::transfer::load;
use crate::write::writer::DatabaseWriter;

impl Fixture {
    /// Creates a database whose flush mark is at entry 2.
    fn with_flush_mark() -> Self {
        let mut fixture = Self::new();
        fixture.execute("CREATE TABLE t(a)");
        fixture.insert_through(2);
        fixture.writer.enable_flush_mark().unwrap();
        fixture
    }

    /// Inserts one row for each entry up to `last_index`.
    fn insert_through(&mut self, last_index: u64) {
        for index in self.writer.published_index() + 1..=last_index {
            self.writer.committed.row.applied = Some(Position { term: 1, index });
            self.execute("INSERT INTO t VALUES(randomblob(3000))");
        }
    }

    /// Closes the database, calls `while_closed`, and rewinds it. Returns the outcome and the new applied index.
    fn rewind<T>(self, purged_index: u64, while_closed: impl FnOnce(&Path) -> T) -> (RewindOutcome, u64) {
        let path = self.path();
        drop(self.writer);
        let _kept = while_closed(&path);
        let outcome = rewind_wal(&path, purged_index).unwrap();
        let index = DatabaseWriter::open(&path, &self.options).unwrap().published_index();
        let check = "SELECT count(*), (SELECT * FROM pragma_integrity_check) FROM t";
        let found = open_outside(&path).query_row(check, [], |row| Ok((row.get(0)?, row.get(1)?)));
        assert_eq!(found.unwrap(), (index as i64, "ok".to_owned()));
        (outcome, index)
    }
}

/// Opens the database as another program would, except that closing it leaves the WAL in place.
fn open_outside(path: &Path) -> Connection {
    let connection = Connection::open(path).unwrap();
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .unwrap();
    connection.execute_batch("SELECT * FROM t").unwrap();
    connection
}

/// Runs a checkpoint as another program would, and returns the number of frames that it has copied.
fn checkpoint_outside(path: &Path) -> i64 {
    let copied = open_outside(path).query_row("PRAGMA wal_checkpoint", [], |row| row.get(2));
    copied.unwrap()
}

fn assert_skipped((outcome, index): (RewindOutcome, u64), expected_index: u64, reason: &str) {
    assert!(
        matches!(outcome, RewindOutcome::Skipped(text) if text.contains(reason)),
        "{outcome:?}"
    );
    assert_eq!(index, expected_index);
}

#[test]
fn rewinding_stops_at_the_last_fsync() {
    let mut fixture = Fixture::with_flush_mark();
    fixture.insert_through(4);
    fixture.writer.make_durable().unwrap();
    fixture.insert_through(7);
    assert_eq!(fixture.rewind(4, |_| ()), (RewindOutcome::Rewound, 4));

    let mut fixture = Fixture::with_flush_mark();
    fixture.insert_through(4);
    fixture.writer.make_durable().unwrap();
    let mark = fs::read(fixture.path().with_extension("flushed")).unwrap();
    let keep_mark = |path: &Path| fs::write(path.with_extension("flushed"), mark).unwrap();
    assert_skipped(fixture.rewind(0, keep_mark), 4, "made durable");
}

#[test]
fn orderly_stop_removes_the_mark() {
    let mut fixture = Fixture::with_flush_mark();
    fixture.insert_through(4);
    fixture.writer.make_durable().unwrap();
    assert_skipped(fixture.rewind(0, |_| ()), 4, "unknown");
}

#[test]
fn rewinding_keeps_the_frames_of_a_partial_checkpoint() {
    let mut fixture = Fixture::with_flush_mark();
    fixture.insert_through(5);
    let reader = open_outside(&fixture.path());
    reader.execute_batch("BEGIN; SELECT * FROM t").unwrap();
    fixture.insert_through(8);
    assert!(fixture.writer.checkpoint().unwrap().unwrap().is_blocked_by_reader());
    drop(reader);
    assert_eq!(fixture.rewind(2, |_| ()), (RewindOutcome::Rewound, 5));
}

#[test]
fn rewinding_empties_a_wal_that_has_restarted_since_the_last_fsync() {
    let mut fixture = Fixture::with_flush_mark();
    fixture.insert_through(5);
    fixture.writer.checkpoint().unwrap();
    fixture.insert_through(8);
    assert_eq!(fixture.writer.wal().position().restarts, 1);
    assert_eq!(fixture.rewind(2, |_| ()), (RewindOutcome::Rewound, 5));
}

#[test]
fn loaded_file_is_rewound_before_its_first_checkpoint() {
    let Fixture { writer, options, .. } = &Fixture::new();
    let dir = DatabaseDir::new();
    let path = dir.path().join("db.sqlite");
    Connection::open(&path)
        .unwrap()
        .execute_batch("CREATE TABLE t(a)")
        .unwrap();
    load::adopt(&path, writer.committed(), writer).unwrap();
    let mut fixture = Fixture {
        writer: DatabaseWriter::open(&path, options).unwrap(),
        dir,
        options: options.clone(),
    };
    fixture.insert_through(2);
    fixture.writer.enable_flush_mark().unwrap();
    fixture.insert_through(5);
    assert_eq!(fixture.rewind(0, |_| ()), (RewindOutcome::Rewound, 2));
}

#[test]
fn nothing_is_dropped_if_that_may_be_unsafe() {
    let make_fixture = || {
        let mut fixture = Fixture::with_flush_mark();
        fixture.insert_through(5);
        fixture
    };
    assert_skipped(make_fixture().rewind(3, |_| ()), 5, "Raft log");
    assert_skipped(make_fixture().rewind(0, open_outside), 5, "another program");
    let mut fixture = make_fixture();
    fixture.writer.checkpoint().unwrap();
    fixture.insert_through(8);
    assert_skipped(fixture.rewind(0, checkpoint_outside), 8, "checkpointed");
    let corrupt_mark = |path: &Path| fs::write(path.with_extension("flushed"), [1; 48]).unwrap();
    assert_skipped(make_fixture().rewind(0, corrupt_mark), 5, "unknown");

    // The mark of an earlier process does not cover this fsync.
    let mut fixture = make_fixture().reopen();
    fixture.writer.make_durable().unwrap();
    assert_skipped(fixture.rewind(0, |_| ()), 5, "unknown");
}

#[test]
fn outside_checkpoint_is_harmless_if_the_kept_frames_replace_its_pages() {
    let mut fixture = Fixture::with_flush_mark();
    fixture.insert_through(5);
    assert_eq!(fixture.rewind(0, checkpoint_outside), (RewindOutcome::Rewound, 2));
}

/// Leaves the files as another program's checkpoint does if it is killed after it has copied only the `position`-th of
/// the pages that it changes. Returns false if it changes fewer pages.
fn copy_one_page_outside(path: &Path, position: usize) -> bool {
    let before = fs::read(path).unwrap();
    checkpoint_outside(path);
    let after = fs::read(path).unwrap();
    fs::write(path, &before).unwrap();
    fs::remove_file(disk::sidecar_path(path, "-shm")).unwrap();
    let pages = before.chunks(4096).zip(after.chunks(4096)).zip(0..);
    let Some(((_, content), index)) = pages.filter(|((old, new), _)| old != new).nth(position) else {
        return false;
    };
    let file = fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(content, index * 4096).unwrap();
    true
}

#[test]
fn nothing_is_dropped_after_an_interrupted_checkpoint_of_another_program() {
    for position in 0.. {
        let mut fixture = Fixture::with_flush_mark();
        fixture.insert_through(5);
        fixture.writer.checkpoint().unwrap();
        fixture.insert_through(8);
        let mut has_copied = false;
        let rewound = fixture.rewind(0, |path| has_copied = copy_one_page_outside(path, position));
        if !has_copied {
            assert!(position >= 3);
            return assert_eq!(rewound, (RewindOutcome::Rewound, 5));
        }
        assert_skipped(rewound, 8, "checkpointed");
    }
}

#[test]
fn nothing_is_dropped_after_the_checksums_have_been_rebuilt() {
    let mut fixture = Fixture::with_flush_mark();
    fixture.insert_through(5);
    fixture.writer.checkpoint().unwrap();
    fixture.insert_through(8);
    let options = fixture.options.clone();
    let rewound = fixture.rewind(0, |path| {
        assert!(copy_one_page_outside(path, 1));
        fs::remove_file(path.with_extension("sums")).unwrap();
        drop(DatabaseWriter::open(path, &options).unwrap());
    });
    assert_skipped(rewound, 8, "unknown");
}

#[test]
fn checkpoint_of_another_program_copies_nothing_while_the_database_is_open() {
    let mut fixture = Fixture::with_flush_mark();
    assert_eq!(checkpoint_outside(&fixture.path()), 0);
    fixture.writer.checkpoint().unwrap();
    fixture.insert_through(5);
    assert_eq!(checkpoint_outside(&fixture.path()), 0);
    assert_eq!(fixture.rewind(0, |_| ()), (RewindOutcome::Rewound, 2));
}

#[test]
fn checkpoint_of_another_program_cannot_overtake_a_checkpoint_of_the_node() {
    let mut fixture = Fixture::with_flush_mark();
    let path = fixture.path();
    let is_running = AtomicBool::new(true);
    thread::scope(|scope| {
        let outside = open_outside(&path);
        let is_running = &is_running;
        scope.spawn(move || {
            while is_running.load(Ordering::Relaxed) {
                outside.execute_batch("PRAGMA wal_checkpoint").ok();
            }
        });
        let mut checkpointer = fixture.writer.open_checkpointer().unwrap();
        let is_overtaken = (3..200).any(|index| {
            fixture.insert_through(index);
            let progress = checkpointer.finish(index).unwrap();
            let floor = wal::read_floor(&wal::floor_path(&path)).unwrap();
            let salts = fixture.writer.wal().head().published_header().salts();
            let floor_frames = floor
                .filter(|floor| floor.salts == salts)
                .map_or(0, |floor| floor.frames);
            progress.is_some_and(|progress| progress.backfilled > floor_frames)
        });
        is_running.store(false, Ordering::Relaxed);
        assert!(!is_overtaken);
    });
}

struct FullDisk;

impl FileFaults for FullDisk {
    fn on_write(&self, _: &Path, _: u64, _: &[u8]) -> FaultAction {
        FaultAction::Full
    }
}

#[test]
fn fsync_on_a_full_disk_succeeds_and_removes_the_mark() {
    let mut fixture = Fixture::with_flush_mark();
    fixture.insert_through(5);
    disk::install_faults(fixture.dir.path(), Arc::new(FullDisk));
    assert_eq!(fixture.writer.make_durable().unwrap().map(|at| at.index), Some(5));
    disk::remove_faults(fixture.dir.path());
    assert_skipped(fixture.rewind(0, |_| ()), 5, "unknown");
}

#[test]
fn checkpoint_copies_nothing_if_its_preparation_fails() {
    let fixture = Fixture::with_flush_mark();
    let was_called = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&was_called);
    let mut checkpointer = fixture.writer.open_checkpointer().unwrap().with_before_copy(move || {
        flag.store(true, Ordering::Relaxed);
        Err(Error::NodeFailure {
            what: "sync the change log".to_owned(),
            message: "injected".to_owned(),
        })
    });
    let file_bytes = || fs::metadata(fixture.path()).unwrap().len();
    let bytes_before = file_bytes();
    let error = checkpointer.finish(2).unwrap_err();
    assert!(!error.is_retryable() && was_called.load(Ordering::Relaxed), "{error}");
    assert_eq!(file_bytes(), bytes_before);
}
