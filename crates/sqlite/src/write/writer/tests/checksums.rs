//! Tests that corrupt pages are never read, and that nothing else raises an alarm.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use protocol::request::RequestKind;
use rusqlite::Connection;
use rusqlite::config::DbConfig;
use rusqlite::limits::Limit;

use super::{DatabaseDir, Fixture, make_write_request};
use crate::check;
use crate::check::ChecksumReport;
use crate::connection::open;
use crate::durability::checksums::{RebuildReason, remove_checksums};
use crate::error::Error;
use crate::storage::checksums::PageChecksums;
use crate::storage::disk::{FaultAction, FileFaults};
use crate::storage::{disk, wal};
use crate::write::entry_scope::{EntryOptions, EntryScope};
use crate::write::writer::DatabaseWriter;

const PAGE_BYTES: usize = 4096;

/// Returns a database whose tables `price` and `other` are in its file. Its WAL has been restarted.
fn create_checkpointed_database() -> Fixture {
    let mut fixture = Fixture::new();
    fixture
        .advance("CREATE TABLE price AS SELECT 'price-100' AS value; CREATE TABLE other AS SELECT 'intact' AS value");
    fixture.checkpoint_and_restart_wal();
    fixture
}

impl Fixture {
    /// Runs `sql` as the next entry, and asserts that it succeeds.
    fn advance(&mut self, sql: &str) {
        let applied = self.writer.committed.row.applied.get_or_insert_default();
        applied.index += 1;
        let result = self.execute(sql);
        assert!(!result.contains("error"), "{result}");
    }

    fn checkpoint_and_restart_wal(&mut self) {
        self.writer.checkpoint().unwrap();
        self.advance("SELECT 1");
    }

    /// Closes the database, calls `while_closed`, and opens it as a new process would.
    fn restart<T>(self, while_closed: impl FnOnce(&Path) -> T) -> Self {
        let path = self.path();
        let Self { writer, dir, options } = self;
        drop(writer);
        let _kept = while_closed(&path);
        let checksums = PageChecksums::register(&path, Arc::default());
        checksums.restore_corrupt_pages(dir.checksums.corrupt_pages());
        let dir = DatabaseDir { checksums, ..dir };
        let writer = DatabaseWriter::open(&path, &options).unwrap();
        Self { writer, dir, options }
    }

    /// Runs a query on a new connection, which has cached no page.
    fn query(&self, sql: &str) -> rusqlite::Result<String> {
        let connection = open::open_reader(&self.path(), &self.options).unwrap();
        connection.query_row(sql, [], |row| row.get(0))
    }

    fn wal_path(&self) -> PathBuf {
        disk::sidecar_path(&self.path(), "-wal")
    }

    fn assert_no_alarm(&self) {
        assert_eq!(self.query("PRAGMA integrity_check").unwrap(), "ok");
        assert_eq!(self.dir.checksums.mismatch_count(), 0);
    }

    fn assert_price_is_corrupt(&self) {
        let error = self.query("SELECT value FROM price").unwrap_err();
        assert_eq!(error.sqlite_error_code(), Some(rusqlite::ErrorCode::DatabaseCorrupt));
        let page = self.query("SELECT format('%d', rootpage) FROM sqlite_schema WHERE name='price'");
        assert_eq!(
            self.dir.checksums.corrupt_pages(),
            BTreeSet::from([page.unwrap().parse().unwrap()])
        );
        assert_eq!(self.query("SELECT value FROM other").unwrap(), "intact");
    }
}

/// Returns the offset of the last occurrence of `text` in `file`.
fn find_text(file: &Path, text: &str) -> usize {
    let bytes = fs::read(file).unwrap();
    bytes
        .windows(text.len())
        .rposition(|window| window == text.as_bytes())
        .unwrap()
}

fn overwrite(file: &Path, offset: usize, bytes: &[u8]) {
    let file = fs::File::options().write(true).open(file).unwrap();
    file.write_all_at(bytes, offset as u64).unwrap();
}

/// Flips one bit in `text`, which leaves the page's structure valid.
fn flip_text(file: &Path, text: &str) {
    overwrite(file, find_text(file, text), &[text.as_bytes()[0] ^ 1]);
}

/// Returns the offset and the content of the page of the database `file` that contains `text`.
fn read_page_with(file: &Path, text: &str) -> (usize, Vec<u8>) {
    let offset = find_text(file, text) / PAGE_BYTES * PAGE_BYTES;
    (offset, fs::read(file).unwrap()[offset..offset + PAGE_BYTES].to_vec())
}

/// Runs `sql` as another program that leaves the WAL in place.
fn run_outside_keeping_wal(path: &Path, sql: &str) -> Connection {
    let connection = Connection::open(path).unwrap();
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .unwrap();
    connection.execute_batch(sql).unwrap();
    connection
}

/// Runs a query as the `sqlite3` shell does, which checkpoints and removes the WAL.
fn select_outside(path: &Path) {
    Connection::open(path)
        .unwrap()
        .execute_batch("SELECT * FROM other")
        .unwrap();
}

#[test]
fn flipped_bit_in_the_file_fails_only_the_queries_that_read_its_page() {
    let fixture = create_checkpointed_database();
    flip_text(&fixture.path(), "price-100");
    fixture.assert_price_is_corrupt();
}

#[test]
fn deleted_row_that_cannot_be_hashed_fails_the_write() {
    let mut fixture = Fixture::new();
    // The text ends on the row's last overflow page, which SQLite frees without reading it.
    fixture.advance("CREATE TABLE big AS SELECT printf('%.10000c', 'x') || upper('the-end') AS value");
    fixture.checkpoint_and_restart_wal();
    let mut fixture = fixture.reopen();
    flip_text(&fixture.path(), "THE-END");
    let options = EntryOptions {
        hashes_rows: true,
        ..EntryOptions::default()
    };
    let _scope = EntryScope::begin(fixture.writer.context(), options);
    let write = make_write_request(RequestKind::Execute, false, &["DELETE FROM big WHERE rowid = 1"]);
    let result = fixture.try_apply(&write);
    assert!(matches!(result, Err(Error::CorruptDatabase { .. })), "{result:?}");
}

#[test]
fn stale_page_is_detected() {
    let mut fixture = create_checkpointed_database();
    let (offset, stale) = read_page_with(&fixture.path(), "price-100");
    fixture.advance("UPDATE price SET value='price-200'");
    fixture.checkpoint_and_restart_wal();
    overwrite(&fixture.path(), offset, &stale);
    fixture.assert_price_is_corrupt();
}

/// Reports that writes to the files with these names succeed, without performing them, while it is armed.
struct LostWrites {
    names: &'static [&'static str],
    is_armed: AtomicBool,
}

impl FileFaults for LostWrites {
    fn on_write(&self, path: &Path, _: u64, _: &[u8]) -> FaultAction {
        if self.is_armed.load(Relaxed) && self.names.iter().any(|name| path.ends_with(name)) {
            FaultAction::Pretend
        } else {
            FaultAction::Proceed
        }
    }
}

#[test]
fn lost_write_is_detected_with_a_warm_cache() {
    for names in [&["db.sqlite"][..], &["db.sqlite", "db.sums"]] {
        let fixture = create_checkpointed_database();
        let is_armed = AtomicBool::new(false);
        let faults = Arc::new(LostWrites { names, is_armed });
        disk::install_faults(fixture.dir.path(), faults.clone());
        let mut fixture = fixture.restart(|_| ());
        fixture.checkpoint_and_restart_wal();
        assert_eq!(fixture.query("SELECT value FROM price").unwrap(), "price-100");
        fixture.advance("UPDATE price SET value='price-200'");
        faults.is_armed.store(true, Relaxed);
        fixture.writer.checkpoint().unwrap();
        disk::remove_faults(fixture.dir.path());
        fixture.assert_price_is_corrupt();
    }
}

#[test]
fn connections_share_the_cached_sums() {
    let mut fixture = create_checkpointed_database();
    assert_eq!(fixture.query("SELECT value FROM price").unwrap(), "price-100");
    fixture.advance("UPDATE price SET value='price-200'");
    fixture.checkpoint_and_restart_wal();
    // A new connection that read the file would now find no sums, and accept any page.
    fs::write(fixture.path().with_extension("sums"), "").unwrap();
    assert_eq!(fixture.query("SELECT value FROM price").unwrap(), "price-200");
    flip_text(&fixture.path(), "price-200");
    fixture.assert_price_is_corrupt();
}

#[test]
fn misplaced_page_is_detected() {
    let fixture = create_checkpointed_database();
    let (_, misplaced) = read_page_with(&fixture.path(), "intact");
    overwrite(
        &fixture.path(),
        read_page_with(&fixture.path(), "price-100").0,
        &misplaced,
    );
    fixture.assert_price_is_corrupt();
}

#[test]
fn flipped_bit_in_an_overflow_page_is_detected() {
    let mut fixture = create_checkpointed_database();
    fixture.advance("CREATE TABLE large AS SELECT format('%.20000c%s%.20000c', 'x', 'need' || 'le', 'x') AS value");
    fixture.checkpoint_and_restart_wal();
    flip_text(&fixture.path(), "needle");
    fixture.query("SELECT value FROM large").unwrap_err();
    assert!(fixture.dir.checksums.has_corrupt_page());
}

#[test]
fn write_that_reads_a_corrupt_page_has_no_result() {
    let mut fixture = create_checkpointed_database();
    fixture.advance("CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES('Wombat')");
    fixture.checkpoint_and_restart_wal();
    let mut fixture = fixture.restart(|path| ["price-100", "wombat"].map(|text| flip_text(path, text)));
    for sql in [
        "INSERT INTO other SELECT value FROM price",
        "INSERT INTO other SELECT body FROM notes('wombat')",
    ] {
        let error = fixture
            .try_apply(&make_write_request(RequestKind::Execute, false, &[sql]))
            .unwrap_err();
        assert!(matches!(error, Error::CorruptDatabase { .. }), "{error}");
        assert!(error.to_string().contains("failed its checksum"), "{error}");
        fixture.writer.rollback().unwrap();
    }
    fixture.advance("INSERT INTO other VALUES('later')");
}

#[test]
fn corrupt_frame_is_neither_read_nor_checkpointed() {
    let mut fixture = create_checkpointed_database();
    fixture.advance("UPDATE price SET value='price-200'");
    flip_text(&fixture.wal_path(), "price-200");
    let read_files = || {
        (
            fs::read(fixture.path()).unwrap(),
            fs::read(wal::floor_path(&fixture.path())).unwrap(),
        )
    };
    let files_before = read_files();
    let error = fixture.writer.checkpoint().unwrap_err();
    assert!(matches!(error, Error::CorruptDatabase { .. }), "{error}");
    assert!(read_files() == files_before && fixture.dir.checksums.has_corrupt_frame());
    fixture.assert_price_is_corrupt();
    // SQLite's recovery drops the commit, which the node then applies again.
    let fixture = fixture.restart(|_| ());
    assert_eq!(fixture.query("SELECT value FROM price").unwrap(), "price-100");
}

#[test]
fn page_that_is_overwritten_or_removed_is_no_longer_corrupt() {
    for repair in ["INSERT INTO other VALUES(zeroblob(100000))", "VACUUM"] {
        let mut fixture = create_checkpointed_database();
        fixture.advance("CREATE TABLE large AS SELECT format('%.20000c%s%.20000c', 'x', 'need' || 'le', 'x')");
        fixture.advance("DROP TABLE large");
        fixture.checkpoint_and_restart_wal();
        flip_text(&fixture.path(), "needle");
        fixture.query("SELECT hex(max(data)) FROM sqlite_dbpage").unwrap_err();
        assert!(fixture.dir.checksums.has_corrupt_page());
        let mut fixture = fixture.restart(|_| ());
        fixture.advance(repair);
        assert!(!fixture.dir.checksums.has_corrupt_page());
        let fixture = fixture.restart(select_outside);
        fixture.query("SELECT hex(max(data)) FROM sqlite_dbpage").unwrap();
    }
}

#[test]
fn frames_of_an_earlier_process_are_verified() {
    let mut fixture = create_checkpointed_database();
    fixture.advance("UPDATE price SET value='price-200'");
    let fixture = fixture.restart(|_| ());
    flip_text(&fixture.wal_path(), "price-200");
    fixture.assert_price_is_corrupt();
}

#[test]
fn corrupt_schema_page_is_named_when_opening() {
    let Fixture { writer, dir, options } = create_checkpointed_database();
    drop(writer);
    let path = dir.path().join("db.sqlite");
    flip_text(&path, "CREATE TABLE price");
    let error = DatabaseWriter::open(&path, &options).err().unwrap();
    assert!(error.to_string().contains("page 1 failed its checksum"), "{error}");
}

#[test]
fn corrupt_schema_page_is_named_by_connections_that_open_later() {
    let mut fixture = create_checkpointed_database();
    flip_text(&fixture.path(), "CREATE TABLE price");
    fixture.writer.needs_reopen = true;
    for error in [
        fixture.writer.checkpoint().unwrap_err(),
        fixture.writer.rollback().unwrap_err(),
    ] {
        assert!(error.is_corrupt_page(), "{error}");
    }
}

#[test]
fn attached_database_with_the_same_file_name_raises_no_alarm() {
    let fixture = create_checkpointed_database();
    let mut other = Fixture::new();
    other.advance("CREATE TABLE past AS SELECT 'earlier' AS value");
    other.dir.checksums.stop();
    let connection = open::open_reader(&fixture.path(), &fixture.options).unwrap();
    connection.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 1).unwrap();
    connection
        .execute("ATTACH ?1 AS copy", [other.path().to_str()])
        .unwrap();
    connection.execute_batch("SELECT * FROM copy.past").unwrap();
    fixture.assert_no_alarm();
}

const GROWING_AND_SHRINKING: [&str; 5] = [
    "CREATE TABLE large AS SELECT randomblob(300000) AS value",
    "DELETE FROM large",
    "VACUUM",
    // SQLite never writes the pages that are allocated and freed in one transaction.
    "INSERT INTO large VALUES(zeroblob(400000)); DELETE FROM large",
    "INSERT INTO large VALUES(randomblob(100000))",
];

#[test]
fn growing_and_shrinking_raises_no_alarm() {
    let mut fixture = create_checkpointed_database();
    for sql in GROWING_AND_SHRINKING {
        fixture.advance(sql);
        fixture.checkpoint_and_restart_wal();
        fixture.query("SELECT hex(max(data)) FROM sqlite_dbpage").unwrap();
        fixture = fixture.restart(|_| ());
        fixture.assert_no_alarm();
        assert!(!fixture.dir.checksums.is_unconfirmed(), "{sql}");
    }
}

#[test]
fn growing_and_shrinking_raises_no_alarm_with_a_warm_cache() {
    let mut fixture = create_checkpointed_database();
    for sql in GROWING_AND_SHRINKING {
        fixture.advance(sql);
        fixture.checkpoint_and_restart_wal();
        fixture.query("SELECT hex(max(data)) FROM sqlite_dbpage").unwrap();
        fixture.assert_no_alarm();
    }
    assert!(!fixture.restart(|_| ()).dir.checksums.is_unconfirmed());
}

#[test]
fn outside_checkpoint_raises_no_alarm_and_leaves_the_database_unconfirmed() {
    let mut fixture = create_checkpointed_database();
    fixture.advance("UPDATE price SET value='price-200'");
    let fixture = fixture.restart(select_outside);
    fixture.assert_no_alarm();
    let fixture = fixture.restart(|_| ());
    assert!(fixture.dir.checksums.is_unconfirmed());
    fixture.dir.checksums.set_unconfirmed(false).unwrap();
    let fixture = fixture.restart(|_| ());
    assert!(!fixture.dir.checksums.is_unconfirmed());
    flip_text(&fixture.path(), "price-200");
    fixture.assert_price_is_corrupt();
}

#[test]
fn outside_checkpoint_does_not_hide_corruption() {
    let mut fixture = create_checkpointed_database();
    // The second round needs a link to the new WAL.
    for table in ["first", "second"] {
        fixture.advance(&format!("CREATE TABLE {table}(value)"));
        fixture = fixture.restart(select_outside);
        fixture.assert_no_alarm();
    }
    fixture.advance("CREATE TABLE third(value)");
    let fixture = fixture.restart(|path| {
        flip_text(path, "price-100");
        select_outside(path);
    });
    fixture.assert_price_is_corrupt();
}

#[test]
fn outside_checkpoint_that_keeps_the_wal_raises_no_alarm() {
    let mut fixture = create_checkpointed_database();
    fixture.advance("UPDATE price SET value='price-200'");
    let mut fixture = fixture.restart(|path| run_outside_keeping_wal(path, "PRAGMA wal_checkpoint"));
    fixture.assert_no_alarm();
    fixture.checkpoint_and_restart_wal();
    fixture.assert_no_alarm();
    assert!(!fixture.dir.checksums.is_unconfirmed());
}

#[test]
fn outside_write_in_the_wal_leaves_the_database_unconfirmed() {
    let edit = |path: &Path| drop(run_outside_keeping_wal(path, "UPDATE price SET value='edited'"));
    let fixture = create_checkpointed_database().restart(edit);
    fixture.assert_no_alarm();
    assert!(fixture.dir.checksums.is_unconfirmed());
}

#[test]
fn corrupt_file_of_sums_never_locks_up_the_database() {
    let faults: [fn(&Path); 4] = [
        |sums| fs::remove_file(sums).unwrap(),
        |sums| fs::write(sums, "").unwrap(),
        |sums| overwrite(sums, 17, &[0xff]),
        |sums| overwrite(sums, 48, &vec![0x55; fs::read(sums).unwrap().len() - 48]),
    ];
    for corrupt in faults {
        let fixture = create_checkpointed_database().restart(|path| corrupt(&path.with_extension("sums")));
        fixture.assert_no_alarm();
        // An invalid sum is found by a read, and rebuilt at the next startup.
        let fixture = fixture.restart(|_| ());
        assert!(fixture.dir.checksums.is_unconfirmed());
        flip_text(&fixture.path(), "price-100");
        fixture.assert_price_is_corrupt();
    }
}

#[test]
fn rebuild_accepts_a_known_corrupt_page_only_after_its_sum_is_removed() {
    let fixture = create_checkpointed_database();
    flip_text(&fixture.path(), "price-100");
    fixture.assert_price_is_corrupt();
    let fixture = fixture.restart(select_outside);
    fixture.assert_price_is_corrupt();
    let fixture = fixture.restart(|path| remove_checksums(path).unwrap());
    assert_eq!(fixture.query("SELECT value FROM price").unwrap(), "qrice-100");
}

/// Has no space for the file of sums.
struct NoSpaceForSums;

impl FileFaults for NoSpaceForSums {
    fn on_write(&self, path: &Path, _: u64, _: &[u8]) -> FaultAction {
        if path.ends_with("db.sums") {
            FaultAction::Full
        } else {
            FaultAction::Proceed
        }
    }
}

#[test]
fn database_runs_unchecked_without_space_for_a_rebuild() {
    let fixture = create_checkpointed_database();
    disk::install_faults(fixture.dir.path(), Arc::new(NoSpaceForSums));
    let mut fixture = fixture.restart(select_outside);
    disk::remove_faults(fixture.dir.path());
    assert!(fixture.dir.checksums.is_unchecked());
    fixture.advance("UPDATE price SET value='price-200'");
    fixture.checkpoint_and_restart_wal();
    let fixture = fixture.restart(|_| ());
    assert!(!fixture.dir.checksums.is_unchecked());
    fixture.assert_no_alarm();
}

#[test]
fn checkpoint_without_space_for_a_sum_can_be_retried() {
    let fixture = create_checkpointed_database();
    disk::install_faults(fixture.dir.path(), Arc::new(NoSpaceForSums));
    let mut fixture = fixture.restart(|_| ());
    fixture.advance("UPDATE price SET value='price-200'");
    let error = fixture.writer.checkpoint().unwrap_err();
    assert!(error.is_retryable(), "{error}");
    fixture.assert_no_alarm();
    disk::remove_faults(fixture.dir.path());
    let mut fixture = fixture.restart(|_| ());
    fixture.checkpoint_and_restart_wal();
    fixture.assert_no_alarm();
}

#[test]
fn offline_check_names_the_corrupt_page_even_if_startup_would_rebuild() {
    let Fixture { writer, dir, .. } = create_checkpointed_database();
    drop(writer);
    let path = dir.path().join("db.sqlite");
    dir.checksums.stop();
    let (offset, _) = read_page_with(&path, "price-100");
    flip_text(&path, "price-100");
    let ChecksumReport::Compared { problems, .. } = check::inspect_checksums(&path, || {}).unwrap() else {
        panic!("the checksums should be usable");
    };
    let offsets: Vec<_> = problems.iter().map(|problem| problem.offset).collect();
    assert_eq!(offsets, [Some(offset as u64)]);
    select_outside(&path);
    let report = check::inspect_checksums(&path, || {}).unwrap();
    let reason = RebuildReason::WalRemoved;
    assert_eq!(report, ChecksumReport::WillRebuild { reason, problems });
}
