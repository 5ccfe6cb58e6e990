//! Tests recovery from crashes and bit flips during a checkpoint.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use protocol::Position;
use protocol::request::{RequestKind, Statement, WriteRequest};
use rusqlite::{Connection, OpenFlags};

use super::{DatabaseDir, Fixture};
use crate::check;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::vfs;
use crate::storage::disk;
use crate::storage::disk::{FaultAction, FileFaults};
use crate::system_tables::has_corrupt_definition;
use crate::write::system_rows::{StoredKey, StoredReply};
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

/// Size of the WAL header, which is followed by frames. Each frame is a frame header and a page.
const WAL_HEADER_BYTES: usize = 32;
const FRAME_BYTES: usize = 4096 + 24;
/// Number of entries applied before the checkpoint.
const ENTRY_COUNT: u64 = 20;

/// A point-in-time copy of the database file, the WAL, the page checksums and the floor file. That file stores the WAL
/// floor: the number of WAL frames that were durable when a checkpoint started copying.
#[derive(Clone)]
struct DatabaseFiles {
    database: Vec<u8>,
    wal: Option<Vec<u8>>,
    floor: Option<Vec<u8>>,
    sums: Option<Vec<u8>>,
}

/// The point at which a checkpoint is made to fail.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FailPoint {
    /// After writing the WAL floor, but before fsyncing it.
    WalFloorSync,
    /// After copying this many pages.
    Page(u64),
    /// When syncing the WAL's directory.
    DirSync,
}

/// Injects an I/O error into a checkpoint.
struct CheckpointFault {
    fail_point: FailPoint,
    pages: AtomicU64,
}

impl FileFaults for CheckpointFault {
    fn on_write(&self, path: &Path, _offset: u64, _data: &[u8]) -> FaultAction {
        let is_database = path.ends_with("db.sqlite");
        match self.fail_point {
            FailPoint::Page(pages) if is_database && self.pages.fetch_add(1, Ordering::Relaxed) == pages => {
                FaultAction::Fail
            }
            FailPoint::Page(_) | FailPoint::WalFloorSync | FailPoint::DirSync => FaultAction::Proceed,
        }
    }

    fn on_sync(&self, path: &Path) -> FaultAction {
        match self.fail_point {
            FailPoint::WalFloorSync if path.ends_with("db.floor") => FaultAction::Fail,
            FailPoint::Page(_) | FailPoint::WalFloorSync | FailPoint::DirSync => FaultAction::Proceed,
        }
    }

    fn on_sync_dir(&self, _dir: &Path) -> FaultAction {
        match self.fail_point {
            FailPoint::DirSync => FaultAction::Fail,
            FailPoint::Page(_) | FailPoint::WalFloorSync => FaultAction::Proceed,
        }
    }
}

impl DatabaseFiles {
    fn capture(fixture: &Fixture) -> Self {
        let read = |name: &str| std::fs::read(fixture.dir.path().join(name)).ok();
        Self {
            database: read("db.sqlite").unwrap(),
            wal: read("db.sqlite-wal"),
            floor: read("db.floor"),
            sums: read("db.sums"),
        }
    }

    fn frames(&self) -> usize {
        (self.wal.as_ref().unwrap().len() - WAL_HEADER_BYTES) / FRAME_BYTES
    }

    /// Returns a copy with one bit flipped in the given 0-based WAL frame.
    fn with_bit_flip(&self, frame: usize) -> Self {
        let mut files = self.clone();
        files.wal.as_mut().unwrap()[WAL_HEADER_BYTES + frame * FRAME_BYTES + 2000] ^= 4;
        files
    }

    /// Returns a copy whose WAL is truncated to `frames` frames.
    fn with_truncated_wal(&self, frames: usize) -> Self {
        let mut files = self.clone();
        files
            .wal
            .as_mut()
            .unwrap()
            .truncate(WAL_HEADER_BYTES + frames * FRAME_BYTES);
        files
    }

    /// Opens the database, verifies its content and returns its applied index.
    fn open_and_verify(&self) -> Result<u64, Error> {
        let dir = DatabaseDir::new();
        let path = dir.path().join("db.sqlite");
        let write_file = |name: &str, bytes: &Option<Vec<u8>>| {
            if let Some(bytes) = bytes {
                std::fs::write(dir.path().join(name), bytes).unwrap();
            }
        };
        std::fs::write(&path, &self.database).unwrap();
        write_file("db.sqlite-wal", &self.wal);
        write_file("db.floor", &self.floor);
        write_file("db.sums", &self.sums);
        let writer = DatabaseWriter::open(&path, &DatabaseOptions::default())?;
        let at = writer.committed().applied.map_or(0, |at| at.index);
        if at > 0 {
            let query = "SELECT (SELECT count(*) FROM t) || ' ' || (SELECT * FROM pragma_integrity_check)";
            let content = writer
                .without_authorizer(|connection| connection.query_row(query, [], |row| row.get::<_, String>(0)))
                .unwrap();
            assert_eq!(content, format!("{} ok", at - 1));
        }
        Ok(at)
    }
}

/// Applies an entry that both modifies existing pages and allocates new ones.
fn apply_entry(fixture: &mut Fixture, index: u64) {
    let text = match index {
        1 => "CREATE TABLE t(id INTEGER PRIMARY KEY, x)",
        _ => "UPDATE t SET x=randomblob(2000) WHERE id%3=0; INSERT INTO t(x) VALUES(randomblob(3000))",
    };
    let write = WriteRequest {
        statements: vec![Statement::new(text)],
        kind: RequestKind::Execute.into(),
        seed: index,
        ..WriteRequest::default()
    };
    fixture.writer.committed.row.applied = Some(Position { term: 1, index });
    fixture.apply(&write);
}

/// Returns a database with [`ENTRY_COUNT`] applied entries, none of which has been checkpointed.
fn create_populated_database() -> Fixture {
    let mut fixture = Fixture::new();
    (1..=ENTRY_COUNT).for_each(|index| apply_entry(&mut fixture, index));
    fixture
}

/// Returns the files left by a checkpoint that fails at `fail_point`, as after `kill -9`, or `None` if the checkpoint
/// completed before reaching that point.
fn capture_files_after_failed_checkpoint(fail_point: FailPoint) -> Option<DatabaseFiles> {
    let dir = DatabaseDir::new();
    let pages = AtomicU64::new(0);
    let mut fixture = Fixture {
        writer: DatabaseWriter::open(&dir.path().join("db.sqlite"), &DatabaseOptions::default()).unwrap(),
        dir,
        options: DatabaseOptions::default(),
    };
    (1..=ENTRY_COUNT).for_each(|index| apply_entry(&mut fixture, index));
    // Faults apply only to files opened after they are installed.
    let fixture = {
        let prefix: PathBuf = fixture.dir.path().to_owned();
        disk::install_faults(prefix, Arc::new(CheckpointFault { fail_point, pages }));
        fixture.reopen()
    };
    let done = fixture.writer.checkpoint();
    disk::remove_faults(fixture.dir.path());
    match done {
        Ok(_) => None,
        Err(Error::NodeFailure { .. }) => Some(DatabaseFiles::capture(&fixture)),
        Err(error) => panic!("{error}"),
    }
}

/// Returns the files left by a completed checkpoint.
fn capture_files_after_checkpoint() -> DatabaseFiles {
    let fixture = create_populated_database();
    let done = fixture.writer.checkpoint().unwrap().unwrap();
    assert_eq!(done.backfilled, done.log_frames);
    DatabaseFiles::capture(&fixture)
}

fn assert_corrupt_at(opened: Result<u64, Error>, offset: usize) {
    let error = opened.unwrap_err();
    assert!(error.is_corruption(), "{error}");
    let text = error.to_string();
    assert!(
        text.contains(&format!("db.sqlite-wal is corrupt at offset {offset}: ")),
        "{text}"
    );
}

/// SQLite ignores the result of its own directory fsync (`unixSync` in sqlite3.c), so Quorlite syncs the directory
/// itself. If that fsync fails, the current checkpoint and all later checkpoints must fail.
#[test]
fn failed_directory_sync_permanently_fails_checkpoints() {
    let fixture = create_populated_database();
    let prefix = fixture.dir.path().to_owned();
    let fail_point = FailPoint::DirSync;
    let pages = AtomicU64::new(0);
    disk::install_faults(prefix.clone(), Arc::new(CheckpointFault { fail_point, pages }));
    let mut checkpointer = fixture.writer.open_checkpointer().unwrap();
    for _ in 0..2 {
        let error = checkpointer.backfill(ENTRY_COUNT).unwrap_err();
        assert!(matches!(error, Error::NodeFailure { .. }), "{error}");
        assert!(
            error.to_string().contains("sync /") && error.to_string().contains("db.sqlite-wal"),
            "{error}"
        );
    }
    disk::remove_faults(&prefix);
}

/// With a rollback journal, deleting the journal commits the transaction, and a power loss can revert the deletion.
/// With `synchronous=EXTRA`, SQLite therefore requires the deletion to be durable.
#[test]
fn commit_fails_if_journal_deletion_is_not_durable() {
    /// Fails directory syncs once a journal has been deleted.
    #[derive(Default)]
    struct FailDirSyncAfterDelete(AtomicU64);
    impl FileFaults for FailDirSyncAfterDelete {
        fn on_delete(&self, _path: &Path) -> FaultAction {
            self.0.fetch_add(1, Ordering::Relaxed);
            FaultAction::Proceed
        }

        fn on_sync_dir(&self, _dir: &Path) -> FaultAction {
            match self.0.load(Ordering::Relaxed) {
                0 => FaultAction::Proceed,
                _ => FaultAction::Fail,
            }
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let deleted = Arc::new(FailDirSyncAfterDelete::default());
    disk::install_faults(dir.path(), Arc::clone(&deleted) as Arc<dyn FileFaults>);
    let path = dir.path().join("db.sqlite");
    let vfs = vfs::ensure_registered(&path, vfs::VfsClock::Wall).unwrap();
    let connection = Connection::open_with_flags_and_vfs(&path, OpenFlags::default(), vfs.as_c_str()).unwrap();
    connection.execute_batch("PRAGMA synchronous=EXTRA").unwrap();
    disk::clear_failure();
    connection.execute_batch("CREATE TABLE t(x)").unwrap_err();
    assert_eq!(deleted.0.load(Ordering::Relaxed), 1);
    let error = disk::check_failure("commit").unwrap_err().to_string();
    assert!(
        error.contains("db.sqlite-journal: could not sync directory "),
        "{error}"
    );
    disk::remove_faults(dir.path());
}

#[test]
fn database_with_an_intact_checkpointed_wal_opens() {
    assert_eq!(capture_files_after_checkpoint().open_and_verify().unwrap(), ENTRY_COUNT);
}

#[test]
fn bit_flip_in_a_checkpointed_frame_is_detected() {
    let files = capture_files_after_checkpoint();
    for frame in 0..files.frames() {
        assert_corrupt_at(
            files.with_bit_flip(frame).open_and_verify(),
            WAL_HEADER_BYTES + frame * FRAME_BYTES,
        );
    }
    for at in 0..WAL_HEADER_BYTES {
        let mut files = files.clone();
        files.wal.as_mut().unwrap()[at] ^= 1;
        assert_corrupt_at(files.open_and_verify(), 0);
    }
}

#[test]
fn database_closed_by_another_program_opens() {
    let fixture = create_populated_database();
    let path = fixture.path();
    let Fixture { writer, dir, options } = fixture;
    writer.checkpoint().unwrap();
    drop(writer);
    Connection::open(&path)
        .unwrap()
        .execute_batch("SELECT * FROM t")
        .unwrap();
    assert!(!dir.path().join("db.sqlite-wal").exists());
    // On the second open, the WAL exists but has no frames yet.
    for _ in 0..2 {
        let writer = DatabaseWriter::open(&path, &options).unwrap();
        assert_eq!(writer.committed().applied.map(|at| at.index), Some(ENTRY_COUNT));
    }
}

/// Returns the directory of a closed database that has a WAL floor, and the path of that database.
fn create_checkpointed_database() -> (DatabaseDir, PathBuf) {
    let fixture = create_populated_database();
    fixture.writer.checkpoint().unwrap();
    let path = fixture.path();
    (fixture.dir, path)
}

#[test]
fn deleting_all_sidecar_files_after_a_partial_checkpoint_is_detected() {
    let mut fixture = create_populated_database();
    let path = fixture.path();
    let reader = Connection::open_with_flags(&path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    reader.execute_batch("BEGIN; SELECT * FROM t").unwrap();
    fixture.writer.committed.row.applied.as_mut().unwrap().index += 1;
    fixture.execute("CREATE TABLE later(a)");
    fixture.writer.checkpoint().unwrap();
    drop((reader, fixture.writer));
    for entry in std::fs::read_dir(fixture.dir.path()).unwrap().flatten() {
        if entry.file_name().to_string_lossy().starts_with("db.sqlite-") {
            std::fs::remove_file(entry.path()).unwrap();
        }
    }
    let error = DatabaseWriter::open(&path, &DatabaseOptions::default()).err().unwrap();
    assert!(error.to_string().contains("the WAL was lost"), "{error}");
}

#[test]
fn database_opens_after_another_program_has_recreated_the_wal() {
    for is_still_open in [false, true] {
        let (dir, path) = create_checkpointed_database();
        Connection::open(&path)
            .unwrap()
            .execute_batch("SELECT * FROM t")
            .unwrap();
        let reader = Connection::open_with_flags(&path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
        reader.execute_batch("SELECT * FROM t").unwrap();
        let _reader = is_still_open.then_some(reader);
        assert_eq!(std::fs::metadata(dir.path().join("db.sqlite-wal")).unwrap().len(), 0);
        let writer = DatabaseWriter::open(&path, &DatabaseOptions::default()).unwrap();
        assert_eq!(writer.committed().applied.map(|at| at.index), Some(ENTRY_COUNT));
    }
}

#[test]
fn database_opens_while_another_program_is_recreating_the_wal() {
    let (dir, path) = create_checkpointed_database();
    Connection::open(&path)
        .unwrap()
        .execute_batch("SELECT * FROM t")
        .unwrap();
    // The program has locked the database and created the WAL, but not the index yet.
    let reader = Connection::open(&path).unwrap();
    reader.execute_batch("SELECT * FROM t").unwrap();
    std::fs::remove_file(dir.path().join("db.sqlite-shm")).unwrap();
    let writer = DatabaseWriter::open(&path, &DatabaseOptions::default()).unwrap();
    assert_eq!(writer.committed().applied.map(|at| at.index), Some(ENTRY_COUNT));
}

/// The orders in which other programs read a stopped node's database.
const OUTSIDE_READS: [&[OpenFlags]; 4] = [
    &[OpenFlags::SQLITE_OPEN_READ_ONLY],
    &[OpenFlags::SQLITE_OPEN_READ_WRITE],
    &[OpenFlags::SQLITE_OPEN_READ_ONLY, OpenFlags::SQLITE_OPEN_READ_WRITE],
    &[OpenFlags::SQLITE_OPEN_READ_WRITE, OpenFlags::SQLITE_OPEN_READ_ONLY],
];

/// Returns the directory and the path of a closed database whose last checkpoint was limited by a reader. The file
/// contains the counter's page as of the last entry but one, and the applied index [`ENTRY_COUNT`].
fn create_partially_checkpointed_database() -> (DatabaseDir, PathBuf) {
    let mut fixture = create_populated_database();
    fixture.execute("CREATE TABLE counter AS SELECT 0 AS value");
    fixture.writer.checkpoint().unwrap();
    fixture.writer.committed.row.applied = Some(Position {
        term: 1,
        index: ENTRY_COUNT + 1,
    });
    fixture.execute("UPDATE counter SET value=value+1");
    let path = fixture.path();
    let reader = Connection::open_with_flags(&path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    reader.execute_batch("BEGIN; SELECT * FROM t").unwrap();
    apply_entry(&mut fixture, ENTRY_COUNT + 2);
    let progress = fixture.writer.checkpoint().unwrap().unwrap();
    assert!(0 < progress.backfilled && progress.backfilled < progress.log_frames);
    // As in the process of an offline check.
    fixture.dir.checksums.stop();
    (fixture.dir, path)
}

fn read_outside_node(path: &Path, reads: &[OpenFlags]) {
    for flags in reads {
        let connection = Connection::open_with_flags(path, *flags).unwrap();
        let value = connection.query_row("SELECT value FROM counter", [], |row| row.get::<_, i64>(0));
        assert_eq!(value.unwrap(), 1);
    }
}

#[test]
fn lost_wal_is_detected_after_other_programs_have_read_the_database() {
    for reads in OUTSIDE_READS {
        let (_dir, path) = create_partially_checkpointed_database();
        std::fs::remove_file(disk::sidecar_path(&path, "-wal")).unwrap();
        read_outside_node(&path, reads);
        // A failed start must not remove the evidence.
        for _ in 0..2 {
            assert_corrupt_at(check::inspect_wal(&path).map(|_| 0), 0);
            let opened = DatabaseWriter::open(&path, &DatabaseOptions::default());
            assert_corrupt_at(opened.map(|writer| writer.published_index()), 0);
        }
    }
}

#[test]
fn partially_checkpointed_database_opens_after_other_programs_have_read_it() {
    for reads in OUTSIDE_READS {
        let (_dir, path) = create_partially_checkpointed_database();
        read_outside_node(&path, reads);
        check::inspect_wal(&path).unwrap();
        let writer = DatabaseWriter::open(&path, &DatabaseOptions::default()).unwrap();
        assert_eq!(writer.published_index(), ENTRY_COUNT + 2, "{reads:?}");
    }
}

#[test]
fn emptied_wal_is_detected_while_the_index_lists_its_frames() {
    let (dir, path) = create_checkpointed_database();
    std::fs::write(dir.path().join("db.sqlite-wal"), "").unwrap();
    let opened = DatabaseWriter::open(&path, &DatabaseOptions::default());
    assert!(matches!(opened, Err(Error::CorruptFile { .. })));
}

#[test]
fn emptied_or_deleted_wal_is_detected() {
    let empty = DatabaseFiles {
        wal: Some(Vec::new()),
        ..capture_files_after_checkpoint()
    };
    assert_corrupt_at(empty.open_and_verify(), 0);
    let fixture = create_populated_database();
    fixture.writer.checkpoint().unwrap();
    let Fixture { writer, dir, options } = fixture;
    drop(writer);
    std::fs::remove_file(dir.path().join("db.sqlite-wal")).unwrap();
    let opened = DatabaseWriter::open(&dir.path().join("db.sqlite"), &options);
    assert!(
        matches!(opened, Err(Error::CorruptFile { .. })),
        "a deleted WAL must be reported as corruption while the WAL index still exists"
    );
}

#[test]
fn bit_flip_before_any_checkpoint_loses_later_commits() {
    let files = DatabaseFiles::capture(&create_populated_database());
    assert!(files.floor.is_none());
    for frame in 0..files.frames() {
        assert!(files.with_bit_flip(frame).open_and_verify().unwrap() < ENTRY_COUNT);
    }
}

#[test]
fn bit_flip_after_a_partial_checkpoint_is_detected() {
    let mut failed_checkpoints = 0;
    for pages in (0..).step_by(3) {
        let Some(files) = capture_files_after_failed_checkpoint(FailPoint::Page(pages)) else {
            break;
        };
        assert_eq!(files.open_and_verify().unwrap(), ENTRY_COUNT, "{pages} pages");
        for frame in (0..files.frames()).step_by(7) {
            assert_corrupt_at(
                files.with_bit_flip(frame).open_and_verify(),
                WAL_HEADER_BYTES + frame * FRAME_BYTES,
            );
        }
        failed_checkpoints += 1;
    }
    assert!(failed_checkpoints > 3);
}

#[test]
fn power_loss_while_writing_the_wal_floor_is_recoverable() {
    let before = capture_files_after_failed_checkpoint(FailPoint::WalFloorSync).unwrap();
    // The fsync failed, so the checkpoint did not modify the database file. The database must open whether the floor
    // file is missing, empty, zeroed or complete.
    assert_eq!(
        before.database,
        DatabaseFiles::capture(&create_populated_database()).database
    );
    for floor in [None, Some(Vec::new()), Some(vec![0; 48]), before.floor.clone()] {
        let files = DatabaseFiles {
            floor,
            ..before.clone()
        };
        assert_eq!(files.open_and_verify().unwrap(), ENTRY_COUNT);
    }
    let after = capture_files_after_failed_checkpoint(FailPoint::Page(0)).unwrap();
    assert!(after.floor.is_some());
    assert_eq!(after.open_and_verify().unwrap(), ENTRY_COUNT);
}

#[test]
fn losing_frames_above_the_wal_floor_is_not_corruption() {
    let mut fixture = create_populated_database();
    // An open reader prevents the WAL from restarting.
    let reader = rusqlite::Connection::open(fixture.path()).unwrap();
    reader.execute_batch("BEGIN; SELECT * FROM t").unwrap();
    fixture.writer.checkpoint().unwrap();
    let frames = DatabaseFiles::capture(&fixture).frames();
    apply_entry(&mut fixture, ENTRY_COUNT + 1);
    let after = DatabaseFiles::capture(&fixture);
    assert!(after.frames() > frames, "the WAL should not have restarted");
    assert_eq!(after.open_and_verify().unwrap(), ENTRY_COUNT + 1);
    assert_eq!(after.with_bit_flip(frames).open_and_verify().unwrap(), ENTRY_COUNT);
    assert_eq!(after.with_truncated_wal(frames).open_and_verify().unwrap(), ENTRY_COUNT);
    assert_corrupt_at(
        after.with_truncated_wal(frames - 1).open_and_verify(),
        WAL_HEADER_BYTES + (frames - 1) * FRAME_BYTES,
    );
}

#[test]
fn old_wal_floor_is_ignored_after_a_wal_restart() {
    let mut fixture = create_populated_database();
    fixture.writer.checkpoint().unwrap();
    let old = DatabaseFiles::capture(&fixture);
    apply_entry(&mut fixture, ENTRY_COUNT + 1);
    let new = DatabaseFiles::capture(&fixture);
    assert_eq!(new.frames(), old.frames(), "the WAL should have restarted");
    assert_eq!(new.open_and_verify().unwrap(), ENTRY_COUNT + 1);
    assert_eq!(new.with_bit_flip(0).open_and_verify().unwrap(), ENTRY_COUNT);
    // The new WAL header is synced before the first frame is written.
    let mut header_only = old;
    header_only.wal.as_mut().unwrap()[..WAL_HEADER_BYTES]
        .copy_from_slice(&new.wal.as_ref().unwrap()[..WAL_HEADER_BYTES]);
    assert_eq!(header_only.open_and_verify().unwrap(), ENTRY_COUNT);
}

#[test]
fn bit_flip_in_a_system_table_definition_is_detected() {
    let fixture = create_populated_database();
    assert!(!fixture.writer.engine().without_authorizer(has_corrupt_definition));
    fixture.writer.checkpoint().unwrap();
    let path = fixture.path();
    drop(fixture.writer);
    // Closing a plain connection removes the WAL, so the page will be read from the database file.
    Connection::open(&path)
        .unwrap()
        .execute_batch("SELECT * FROM t")
        .unwrap();
    let mut bytes = std::fs::read(&path).unwrap();
    let column = bytes.windows(10).position(|text| text == b"reply BLOB").unwrap();
    bytes[column] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    // The page checksums would detect the corruption first.
    crate::remove_checksums(&path).unwrap();
    let error = DatabaseWriter::open(&path, &fixture.options)
        .unwrap()
        .system_tables()
        .find_reply(1)
        .unwrap_err();
    assert!(matches!(error, Error::CorruptDatabase { .. }), "{error}");
}

/// A misdirected write can replace a page of a system table with a valid page of another table. SQLite then reports no
/// corruption, but finds the other table's rowids.
#[test]
fn unexpected_key_in_a_system_table_is_reported_as_corruption() {
    let mut fixture = create_populated_database();
    let writer = &mut fixture.writer;
    let mut transaction = WriteTransaction::begin(writer).unwrap();
    let key_at = |index| StoredKey {
        index,
        ..StoredKey::default()
    };
    transaction
        .system_tables_mut()
        .store_reply(StoredReply::default(), b"reply")
        .unwrap();
    transaction.system_tables_mut().store_key("key", &key_at(1)).unwrap();
    for result in [
        transaction
            .system_tables_mut()
            .store_reply(StoredReply::default(), b"same log index"),
        transaction.system_tables_mut().store_key("same log index", &key_at(1)),
        transaction.system_tables_mut().store_key("key", &key_at(2)),
    ] {
        assert!(matches!(result, Err(Error::CorruptDatabase { .. })), "{result:?}");
    }
}
