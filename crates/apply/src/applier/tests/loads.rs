//! Tests loads: replacing the database, running out of disk space, and deleting obsolete staging files.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use protocol::entry::{ClusterSettings, CommandAction, LoadChunk, LoadEntry, LoadFormat, UndoRecord};
use sqlite::storage::disk;
use sqlite::storage::disk::FileFaults;
use sqlite::transfer::staging::parse_load_id;
use sqlite::{
    DatabaseOptions, DatabaseStream, Error, GenerationStore, JournalMode, PendingGeneration, QueryCancelToken,
    SnapshotLimits,
};

use super::{Fixture, command_entry, make_execute_request};
use crate::staging::Loads;
use crate::{ApplierParts, Entry, GenerationSwitch, Generations};

const LOAD_ID: u64 = 7;

/// A [`Generations`] implementation that works without a running node.
struct TestGenerations {
    store: Mutex<GenerationStore>,
}

impl Generations for TestGenerations {
    fn root_dir(&self) -> PathBuf {
        self.store.lock().current().db_dir().to_owned()
    }

    fn begin(&self) -> Result<PendingGeneration, Error> {
        self.store.lock().begin_generation()
    }

    fn switch(&self, building: PendingGeneration) -> Result<GenerationSwitch, Error> {
        let mut store = self.store.lock();
        let previous = store.current().clone();
        let current = store.switch(building)?;
        Ok(GenerationSwitch { current, previous })
    }

    fn is_single_node(&self, _: &[u8]) -> bool {
        true
    }
}

/// Restarts the applier with support for loads, whose files are stored in `dir`.
fn reopen_with_loads(fixture: &mut Fixture, dir: &Path) {
    let store = Mutex::new(GenerationStore::open(dir).unwrap());
    let mut loads = Loads::new(Arc::new(TestGenerations { store }));
    fixture.reopen_with(|database| {
        loads.schedule_cleanup(database, &[]).unwrap();
        ApplierParts {
            loads,
            ..ApplierParts::default()
        }
    });
}

/// Returns a database file with one table.
fn build_database_file() -> Bytes {
    let mut source = Fixture::new();
    source.execute("CREATE TABLE loaded(a)");
    let limits = SnapshotLimits {
        age_max: Duration::from_secs(60),
        cancel: QueryCancelToken::new(),
    };
    let clock = Arc::new(Instant::now);
    let mut pinned = DatabaseStream::pin(
        source.generations.current(),
        &source.options,
        clock,
        limits,
        JournalMode::Rollback,
    )
    .unwrap();
    let mut file = Vec::new();
    let mut chunk = vec![0; 1 << 16];
    loop {
        match pinned.read_chunk(&mut chunk).unwrap() {
            0 => return file.into(),
            filled => file.extend_from_slice(&chunk[..filled]),
        }
    }
}

/// Returns entries 2 and 3, which load `bytes` in a single chunk.
fn make_load_entries(form: LoadFormat, bytes: Bytes) -> [Entry; 2] {
    let load = LoadEntry {
        load_id: LOAD_ID,
        bytes: bytes.len() as u64,
        form: form.into(),
        ..LoadEntry::default()
    };
    let chunk = LoadChunk {
        load_id: LOAD_ID,
        offset: 0,
        bytes,
        is_table_script: false,
    };
    [
        command_entry(2, CommandAction::Chunk(chunk)),
        command_entry(3, CommandAction::Load(load)),
    ]
}

#[test]
fn loading_a_file_replaces_the_database() {
    let dir = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::in_dir(dir.path(), DatabaseOptions::default());
    fixture.execute("CREATE TABLE own(a)");
    reopen_with_loads(&mut fixture, dir.path());
    let replies = fixture
        .applier()
        .apply(&make_load_entries(LoadFormat::File, build_database_file()))
        .unwrap();
    assert_eq!(replies[1].error, None);
    fixture.apply_write(make_execute_request(&["CREATE TABLE later(a)"]));
    let tables = fixture.query_value("SELECT group_concat(name) FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'");
    assert_eq!(tables, "loaded,later");
}

#[test]
fn undo_fails_if_a_load_has_succeeded_since_planning() {
    const EMPTY_SCRIPT: Bytes = Bytes::from_static(b"\x05\0\0\0UTF-8");
    for (form, bytes, succeeds) in [
        (LoadFormat::File, build_database_file(), true),
        (LoadFormat::Tables, EMPTY_SCRIPT, true),
        (LoadFormat::Sql, "CREATE TABLE t(a)".into(), true),
        (LoadFormat::Sql, "DROP TABLE missing".into(), false),
        (LoadFormat::Cancel, EMPTY_SCRIPT, false),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let mut fixture = Fixture::in_dir(dir.path(), DatabaseOptions::default());
        let settings = command_entry(1, CommandAction::Settings(ClusterSettings::default()));
        fixture.applier().apply(&[settings]).unwrap();
        reopen_with_loads(&mut fixture, dir.path());
        fixture.applier().apply(&make_load_entries(form, bytes)).unwrap();
        let mut is_rejected = |index, planned_index| {
            let chunk = LoadChunk {
                load_id: index,
                offset: 0,
                bytes: EMPTY_SCRIPT,
                is_table_script: false,
            };
            let load = LoadEntry {
                load_id: index,
                bytes: chunk.bytes.len() as u64,
                form: LoadFormat::Tables.into(),
                undo: Some(UndoRecord {
                    undone_indexes: vec![1],
                    planned_index,
                }),
                ..LoadEntry::default()
            };
            let entries = [
                command_entry(index, CommandAction::Chunk(chunk)),
                command_entry(index + 1, CommandAction::Load(load)),
            ];
            fixture.applier().apply(&entries).unwrap()[1].has_error()
        };
        assert_eq!(is_rejected(4, 2), succeeds, "{form:?}");
        assert!(!is_rejected(6, 5), "{form:?}");
        assert!(is_rejected(8, 5), "{form:?}");
    }
}

/// A disk that becomes full after a given number of SQLite writes.
struct SmallDisk {
    writes_left: AtomicI64,
}

impl FileFaults for SmallDisk {
    fn on_write(&self, _path: &Path, _offset: u64, _data: &[u8]) -> disk::FaultAction {
        match self.writes_left.fetch_sub(1, Relaxed) {
            ..=0 => disk::FaultAction::Full,
            _ => disk::FaultAction::Proceed,
        }
    }
}

#[test]
fn load_can_be_retried_after_disk_full_at_any_write() {
    let entries = make_load_entries(LoadFormat::File, build_database_file());
    let mut writes_allowed = 0;
    loop {
        let dir = tempfile::tempdir().unwrap();
        let disk = Arc::new(SmallDisk {
            writes_left: AtomicI64::new(i64::MAX),
        });
        disk::install_faults(dir.path(), Arc::clone(&disk) as Arc<dyn FileFaults>);
        let mut fixture = Fixture::in_dir(dir.path(), DatabaseOptions::default());
        fixture.execute("CREATE TABLE own(a)");
        reopen_with_loads(&mut fixture, dir.path());
        fixture.applier().apply(&entries[..1]).unwrap();
        disk.writes_left.store(writes_allowed, Relaxed);
        let applied = fixture.applier().apply(&entries[1..]);
        disk.writes_left.store(i64::MAX, Relaxed);
        let succeeded = applied.is_ok();
        if let Err(error) = applied {
            assert!(error.is_retryable(), "after {writes_allowed} writes: {error}");
            assert_eq!(fixture.next_index(), 3, "after {writes_allowed} writes");
            let replies = fixture.applier().apply(&entries[1..]).unwrap();
            assert_eq!(replies[0].error, None);
        }
        assert_eq!(
            fixture.query_value("SELECT name FROM sqlite_schema WHERE name='loaded'"),
            "loaded"
        );
        disk::remove_faults(dir.path());
        if succeeded {
            break;
        }
        writes_allowed += 1;
    }
    assert!(writes_allowed > 3, "{writes_allowed}");
}

/// A disk that is full for every file except staging files, and tracks whether their writes have been fsynced.
#[derive(Default)]
struct StagingOnlyDisk {
    is_full: AtomicBool,
    has_unsynced_chunk: AtomicBool,
}

fn is_staging_file(path: &Path) -> bool {
    parse_load_id(&path.file_name().unwrap().to_string_lossy()).is_some()
}

impl FileFaults for StagingOnlyDisk {
    fn on_write(&self, path: &Path, _offset: u64, _data: &[u8]) -> disk::FaultAction {
        if is_staging_file(path) {
            self.has_unsynced_chunk.store(true, Relaxed);
        } else if self.is_full.load(Relaxed) {
            return disk::FaultAction::Full;
        }
        disk::FaultAction::Proceed
    }

    fn after_sync(&self, path: &Path) {
        if is_staging_file(path) {
            self.has_unsynced_chunk.store(false, Relaxed);
        }
    }
}

#[test]
fn chunks_become_durable_although_the_load_has_run_out_of_disk_space() {
    let [chunk, load] = make_load_entries(LoadFormat::File, build_database_file());
    let dir = tempfile::tempdir().unwrap();
    let disk = Arc::new(StagingOnlyDisk::default());
    disk::install_faults(dir.path(), Arc::clone(&disk) as Arc<dyn FileFaults>);
    let mut fixture = Fixture::in_dir(dir.path(), DatabaseOptions::default());
    fixture.execute("CREATE TABLE own(a)");
    reopen_with_loads(&mut fixture, dir.path());
    fixture.applier().apply(&[chunk]).unwrap();
    assert!(disk.has_unsynced_chunk.load(Relaxed));

    disk.is_full.store(true, Relaxed);
    let error = fixture.applier().apply(&[load]).unwrap_err();
    assert!(error.is_retryable(), "{error}");
    let durable = fixture.applier().sync_applied().unwrap();
    disk::remove_faults(dir.path());
    // The log may now purge the chunk's entry.
    assert_eq!(durable.unwrap().index, 2);
    assert!(!disk.has_unsynced_chunk.load(Relaxed));
}

#[test]
fn restart_keeps_staging_files_until_the_load_is_durable() {
    let dir = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE own(a)");
    reopen_with_loads(&mut fixture, dir.path());
    let text = Bytes::from_static(b"INSERT INTO own VALUES(1)");
    fixture
        .applier()
        .apply(&make_load_entries(LoadFormat::Sql, text))
        .unwrap();
    assert_eq!(fixture.query_value("SELECT 'row ' || a FROM own"), "row 1");
    // Simulate a restart after the process was killed: all entries are applied, but nothing has been fsynced.
    reopen_with_loads(&mut fixture, dir.path());
    let applier = fixture.applier();
    assert!(applier.participants.loads.needs_recovery(&applier.database).unwrap());
    applier.make_durable().unwrap();
    assert!(!applier.participants.loads.needs_recovery(&applier.database).unwrap());
}
