//! Tests that offline inspection distinguishes intact from corrupt databases without modifying them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use protocol::Position;
use rusqlite::Connection;

use crate::check::{DatabaseReport, inspect_database, inspect_dir};
use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::storage::generations::GenerationStore;
use crate::storage::wal::WalFloor;
use crate::storage::{disk, wal};
use crate::system_tables::{ReplicaState, SystemTableStatus};
use crate::{check, system_tables};

const ROWS_PER_BATCH: u64 = 2000;

struct Fixture {
    dir: tempfile::TempDir,
    path: PathBuf,
}

impl Fixture {
    /// Creates a Quorlite database with one table, half of whose rows are only in the WAL.
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = GenerationStore::open(dir.path()).unwrap().current().database();
        let connection = open::open_writer(&path, &DatabaseOptions::default()).unwrap();
        let applied = Some(Position { term: 3, index: 40 });
        let state = ReplicaState {
            applied,
            ..ReplicaState::default()
        };
        system_tables::create(&connection, &state).unwrap();
        connection
            .execute_batch("CREATE TABLE t(id INTEGER PRIMARY KEY, text TEXT)")
            .unwrap();
        insert_rows(&connection, 0);
        connection.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
        insert_rows(&connection, ROWS_PER_BATCH);
        drop(connection);
        Self { dir, path }
    }

    /// Creates a fully checkpointed database without a WAL.
    fn without_wal() -> Self {
        let fixture = Self::new();
        let connection = open::open_writer(&fixture.path, &DatabaseOptions::default()).unwrap();
        connection.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
        drop(connection);
        crate::storage::wal::remove_floor(&fixture.path).unwrap();
        for suffix in ["-wal", "-shm"] {
            disk::remove_if_exists(&disk::sidecar_path(&fixture.path, suffix)).unwrap();
        }
        fixture
    }

    /// Inspects the database and asserts that no file changed.
    fn inspect(&self) -> DatabaseReport {
        let before = read_all_files(self.dir.path());
        let report = inspect_database(&self.path, || ()).unwrap();
        assert_eq!(read_all_files(self.dir.path()), before, "a check changed a file");
        report
    }

    fn flip_bit(&self, suffix: &str, at: usize) {
        let path = disk::sidecar_path(&self.path, suffix);
        let mut bytes = fs::read(&path).unwrap();
        bytes[at] ^= 0x10;
        fs::write(path, bytes).unwrap();
    }
}

fn insert_rows(connection: &Connection, from: u64) {
    let sql = format!(
        "WITH RECURSIVE n(i) AS (SELECT {from} UNION ALL SELECT i+1 FROM n WHERE i<{})
         INSERT INTO t SELECT i, 'row '||i FROM n",
        from + ROWS_PER_BATCH - 1
    );
    connection.execute_batch(&sql).unwrap();
}

fn read_all_files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            all.extend(read_all_files(&path));
        } else {
            all.insert(path.clone(), fs::read(&path).unwrap());
        }
    }
    all
}

fn applied_index(report: &DatabaseReport) -> u64 {
    match &report.system_tables {
        SystemTableStatus::Present(state) => state.applied.unwrap().index,
        other => panic!("{other:?}"),
    }
}

#[test]
fn intact_database_passes_with_and_without_wal() {
    let with = Fixture::new();
    let report = with.inspect();
    assert_eq!((report.problems, report.page_bytes), (Vec::new(), 4096));
    let without = Fixture::without_wal();
    let again = without.inspect();
    assert_eq!((again.problems.len(), applied_index(&again)), (0, 40));
    assert_eq!(again.pages, report.pages, "the page count includes pages in the WAL");
    assert!(check::inspect_wal(&without.path).unwrap().is_none());
}

#[test]
fn inspection_connection_cannot_write() {
    let fixture = Fixture::new();
    let before = read_all_files(fixture.dir.path());
    let connection = open::open_for_inspection(&fixture.path).unwrap();
    assert!(connection.execute_batch("DELETE FROM t").is_err());
    assert!(connection.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").is_err());
    drop(connection);
    assert!(read_all_files(fixture.dir.path()) == before);
}

/// SQLite normally deletes such a WAL, even on a read-only connection.
#[test]
fn wal_of_an_empty_database_file_is_kept() {
    let fixture = Fixture::new();
    fs::write(&fixture.path, b"").unwrap();
    let before = read_all_files(fixture.dir.path());
    assert!(check::inspect_database(&fixture.path, || ()).is_err());
    assert!(read_all_files(fixture.dir.path()) == before);
}

#[test]
fn long_check_reports_progress() {
    let fixture = Fixture::new();
    let ticks = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&ticks);
    let tick = move || {
        counted.fetch_add(1, Ordering::Relaxed);
    };
    let connection = open::open_writer(&fixture.path, &DatabaseOptions::default()).unwrap();
    for from in 2..20 {
        insert_rows(&connection, from * ROWS_PER_BATCH);
    }
    drop(connection);
    inspect_database(&fixture.path, tick).unwrap();
    assert!(ticks.load(Ordering::Relaxed) > 0);
}

#[test]
fn corrupt_page_is_reported_with_its_offset() {
    let fixture = Fixture::without_wal();
    // Corrupt the cell count of the fourth page.
    fixture.flip_bit("", 3 * 4096 + 3);
    let problems = fixture.inspect().problems;
    assert!(
        problems
            .iter()
            .any(|problem| problem.offset.is_some_and(|at| at % 4096 == 0)),
        "{problems:?}"
    );
}

#[test]
fn non_database_file_is_reported_as_corrupt() {
    let fixture = Fixture::without_wal();
    fs::write(&fixture.path, vec![7; 8192]).unwrap();
    let problems = fixture.inspect().problems;
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].message.contains("not a database"), "{problems:?}");
}

#[test]
fn foreign_database_is_detected() {
    let fixture = Fixture::without_wal();
    fs::remove_file(&fixture.path).unwrap();
    assert_eq!(fixture.inspect().system_tables, SystemTableStatus::Empty);
    let other = Connection::open(&fixture.path).unwrap();
    other.execute_batch("CREATE TABLE theirs(a)").unwrap();
    drop(other);
    assert_eq!(fixture.inspect().system_tables, SystemTableStatus::Foreign);
}

#[test]
fn wal_report_counts_valid_and_trailing_frames() {
    let fixture = Fixture::new();
    let intact = check::inspect_wal(&fixture.path).unwrap().unwrap();
    assert_eq!(
        (intact.frames, intact.trailing_frames, intact.valid_end),
        (intact.committed, 0, intact.bytes)
    );
    assert!(intact.frames > 2, "{intact:?}");
    // Corrupt the page in the second frame.
    fixture.flip_bit("-wal", 32 + 4120 + 100);
    let torn = check::inspect_wal(&fixture.path).unwrap().unwrap();
    assert_eq!((torn.frames, torn.committed, torn.valid_end), (1, 0, 32 + 4120));
    assert_eq!(torn.trailing_frames, intact.frames - 1);
    assert!(
        fixture.inspect().problems.is_empty(),
        "the database is intact without the lost frames"
    );
}

#[test]
fn wal_shorter_than_its_floor_is_corrupt() {
    let fixture = Fixture::new();
    let wal_bytes = fs::read(disk::sidecar_path(&fixture.path, "-wal")).unwrap();
    let mut salts = [0; 8];
    salts.copy_from_slice(&wal_bytes[16..24]);
    let floor = WalFloor {
        salts,
        frames: 2,
        applied_index: 40,
    };
    wal::raise_floor(&fixture.path, floor).unwrap();
    assert_eq!(check::inspect_wal(&fixture.path).unwrap().unwrap().floor, 2);
    fixture.flip_bit("-wal", 32 + 4120 + 100);
    match check::inspect_wal(&fixture.path) {
        Err(Error::CorruptFile { offset, .. }) => assert_eq!(offset, 32 + 4120),
        other => panic!("{other:?}"),
    }
}

#[test]
fn leftovers_are_listed_but_not_removed() {
    let fixture = Fixture::new();
    let db = fixture.dir.path().join("db");
    fs::create_dir(db.join("7")).unwrap();
    fs::create_dir(db.join("scratch-0")).unwrap();
    fs::write(db.join("current.new"), b"half").unwrap();
    fs::write(db.join("load-00000000000000ff"), b"piece").unwrap();
    fs::write(db.join("notes"), b"somebody's").unwrap();
    let before = read_all_files(fixture.dir.path());
    let found = inspect_dir(fixture.dir.path()).unwrap();
    assert_eq!(read_all_files(fixture.dir.path()), before);
    assert_eq!(found.current, Some((1, fixture.path.clone())));
    assert_eq!(
        found.leftovers,
        ["7", "current.new", "scratch-0"].map(|name| db.join(name))
    );
    let [load] = &found.loads[..] else {
        panic!("{found:?}");
    };
    assert_eq!((load.id, load.bytes), (255, 5));
}
