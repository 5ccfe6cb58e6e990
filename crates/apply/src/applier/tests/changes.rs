//! Tests that the change log matches the applied entries across rollbacks, restarts and crashes.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use memory::Share;
use protocol::changes::{Change, ChangeGroup, ChangeKind};
use protocol::entry::{CommandAction, SettingsChange};
use protocol::request::{Cell, Value};
use sqlite::storage::disk;
use sqlite::storage::disk::{FaultAction, FileFaults};

use super::{Entry, Fixture, command_entry, make_execute_request, make_write_entry};
use crate::applier::ApplierParts;
use crate::changes::reader::{ChangeItem, ChangeReader, ChangeSelection};
use crate::changes::{ChangeLimits, ChangeLog};
use crate::checkpoint::CheckpointOptions;

const CHANGE_LIMITS: ChangeLimits = ChangeLimits {
    age_max: Duration::from_secs(3600),
    bytes_max: 0,
    discards_undelivered: false,
};

fn make_capture_setting_action(is_on: bool) -> CommandAction {
    CommandAction::ChangeSettings(SettingsChange {
        captures_changes: Some(is_on),
        ..SettingsChange::default()
    })
}

/// Selects all changes, with column values.
struct AllChangesWithValues;

impl ChangeSelection for AllChangesWithValues {
    fn needs_values(&self, _: &str) -> bool {
        true
    }
}

/// An applier that writes its change log to `dir`.
struct CaptureFixture {
    inner: Fixture,
    dir: PathBuf,
    log: ChangeLog,
    _dir: tempfile::TempDir,
}

impl CaptureFixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let changes_dir = dir.path().join("cdc");
        let mut fixture = Fixture::new();
        let log = reopen_with_change_log(&mut fixture, &changes_dir);
        let mut capturing = Self {
            inner: fixture,
            dir: changes_dir,
            log,
            _dir: dir,
        };
        capturing.apply(&[
            command_entry(1, make_capture_setting_action(true)),
            make_write_entry(2, make_execute_request(&["CREATE TABLE t(a)"])),
        ]);
        capturing
    }

    fn apply(&mut self, batch: &[Entry]) {
        self.inner.applier().apply(batch).unwrap();
    }

    fn reopen(&mut self) {
        self.log = reopen_with_change_log(&mut self.inner, &self.dir);
    }

    /// Returns a summary of each change log item after index `after`.
    fn items_after(&self, after: u64) -> Vec<String> {
        let mut reader = self.log.read_after(after);
        let mut summaries = Vec::new();
        while let Some(item) = reader.read_next(&AllChangesWithValues).unwrap() {
            summaries.push(match item {
                ChangeItem::Gap { from, to } => format!("gap {from}-{to}"),
                ChangeItem::Group(group) if group.is_reset => format!("{} reset", group.index),
                ChangeItem::Group(group) => format!("{}:{}", group.index, group.changes.len()),
            });
        }
        summaries
    }
}

fn reopen_with_change_log(fixture: &mut Fixture, dir: &Path) -> ChangeLog {
    let applied = fixture.applier().applied().position.map_or(0, |at| at.index);
    let (log, writer) = ChangeLog::open(dir.to_owned(), CHANGE_LIMITS, applied);
    fixture.reopen_with(|_| ApplierParts {
        changes: Some(writer),
        ..ApplierParts::default()
    });
    log
}

fn make_insert_entry(index: u64, count: u32) -> Entry {
    let rows = vec!["(1)"; count as usize].join(",");
    make_write_entry(index, make_execute_request(&[&format!("INSERT INTO t VALUES{rows}")]))
}

/// Makes the change log's fsyncs or writes fail, and records whether it has unsynced data.
#[derive(Default)]
struct ChangeLogDisk {
    fails_syncs: AtomicBool,
    is_full: AtomicBool,
    has_unsynced_data: AtomicBool,
    syncs: AtomicU64,
}

impl ChangeLogDisk {
    fn install(fixture: &CaptureFixture) -> Arc<Self> {
        let faults = Arc::<Self>::default();
        disk::install_faults(&fixture.dir, faults.clone());
        faults
    }
}

impl FileFaults for ChangeLogDisk {
    fn on_write(&self, _: &Path, _: u64, _: &[u8]) -> FaultAction {
        if self.is_full.load(Relaxed) {
            return FaultAction::Full;
        }
        self.has_unsynced_data.store(true, Relaxed);
        FaultAction::Proceed
    }

    fn on_sync(&self, _: &Path) -> FaultAction {
        if self.fails_syncs.load(Relaxed) {
            return FaultAction::Fail;
        }
        self.has_unsynced_data.store(false, Relaxed);
        self.syncs.fetch_add(1, Relaxed);
        FaultAction::Proceed
    }
}

#[test]
fn change_log_is_fsynced_only_when_its_entries_cannot_be_applied_again() {
    let mut fixture = CaptureFixture::new();
    let faults = ChangeLogDisk::install(&fixture);
    fixture.apply(&[make_insert_entry(3, 1)]);
    fixture.apply(&[make_insert_entry(4, 1)]);
    assert_eq!(faults.syncs.load(Relaxed), 0);

    fixture.reopen();
    assert!(!faults.has_unsynced_data.load(Relaxed), "at startup");
    fixture.apply(&[make_insert_entry(5, 1)]);
    fixture.inner.applier().rotate_change_log_if_old(i64::MAX);
    assert!(!faults.has_unsynced_data.load(Relaxed), "after a new header");

    fixture.apply(&[make_insert_entry(6, 1)]);
    let switch = || {
        assert!(!faults.has_unsynced_data.load(Relaxed), "before a new database");
        Err(sqlite::Error::Busy)
    };
    fixture.inner.applier().install_snapshot(switch).unwrap_err();

    fixture.apply(&[make_insert_entry(7, 1)]);
    let syncs = faults.syncs.load(Relaxed);
    fixture.apply(&[command_entry(8, make_capture_setting_action(false))]);
    assert_eq!(faults.syncs.load(Relaxed), syncs + 1, "before capture ends");
}

#[test]
fn checkpoint_fsyncs_the_change_log() {
    let mut fixture = CaptureFixture::new();
    let faults = ChangeLogDisk::install(&fixture);
    let (_, writer) = ChangeLog::open(fixture.dir.clone(), CHANGE_LIMITS, 2);
    fixture.inner.reopen_with(|_| ApplierParts {
        changes: Some(writer),
        checkpoints: CheckpointOptions {
            threshold_frames: 1,
            ..CheckpointOptions::default()
        },
        ..ApplierParts::default()
    });
    fixture.apply(&[make_insert_entry(3, 1)]);
    assert!(!faults.has_unsynced_data.load(Relaxed));
}

#[test]
fn changes_that_do_not_fit_on_the_disk_are_reported_as_lost() {
    let mut fixture = CaptureFixture::new();
    let faults = ChangeLogDisk::install(&fixture);
    assert_eq!(fixture.log.take_loss(), None);
    faults.is_full.store(true, Relaxed);
    fixture.apply(&[make_insert_entry(3, 1)]);
    faults.is_full.store(false, Relaxed);
    fixture.apply(&[make_insert_entry(4, 1)]);
    assert_eq!(fixture.items_after(2), ["gap 3-3", "4:1"]);
    assert!(fixture.log.take_loss().is_some());
}

#[test]
fn failed_fsync_of_the_change_log_is_fatal() {
    let mut fixture = CaptureFixture::new();
    let faults = ChangeLogDisk::install(&fixture);
    fixture.apply(&[make_insert_entry(3, 1)]);
    faults.fails_syncs.store(true, Relaxed);
    let applier = fixture.inner.applier();
    let first_error = applier.make_durable().unwrap_err();
    faults.fails_syncs.store(false, Relaxed);

    let errors = [
        first_error,
        applier.make_durable().unwrap_err(),
        applier.advance_checkpoint().unwrap_err(),
    ];
    for error in errors {
        assert!(error.to_string().contains("could not sync the change log"), "{error}");
        assert!(!error.is_retryable(), "{error}");
    }
}

#[test]
fn each_entry_has_its_own_change_group() {
    let mut fixture = CaptureFixture::new();
    fixture.apply(&[
        make_insert_entry(3, 1),
        make_insert_entry(4, 2),
        make_write_entry(5, make_execute_request(&["SELECT 1"])),
        // This entry rolls back the batch, which is then reapplied entry by entry.
        make_write_entry(
            6,
            make_execute_request(&["INSERT INTO t VALUES(9)", "INSERT OR ROLLBACK INTO nowhere VALUES(1)"]),
        ),
        make_insert_entry(7, 3),
    ]);
    assert_eq!(fixture.items_after(0), ["gap 1-1", "2:1", "3:1", "4:2", "7:3"]);
    assert_eq!(fixture.items_after(3), ["4:2", "7:3"]);
    assert_eq!(fixture.items_after(7), [""; 0]);
    assert_eq!(fixture.log.count_after(3).unwrap(), 2);
}

#[test]
fn restart_keeps_changes_up_to_the_applied_index() {
    let mut fixture = CaptureFixture::new();
    fixture.apply(&[make_insert_entry(3, 1), make_insert_entry(4, 1)]);
    fixture.reopen();
    assert_eq!(fixture.items_after(2), ["3:1", "4:1"]);
    // Simulate a crash after the changes were written but before their transaction committed.
    let file = std::fs::read_dir(&fixture.dir).unwrap().next().unwrap().unwrap().path();
    let original = std::fs::read(&file).unwrap();
    fixture.apply(&[make_insert_entry(5, 2)]);
    let longer = std::fs::read(&file).unwrap();
    assert!(longer.len() > original.len());
    let (log, _writer) = ChangeLog::open(fixture.dir.clone(), CHANGE_LIMITS, 4);
    assert_eq!(log.last_index(), 4);
    assert_eq!(std::fs::read(&file).unwrap(), original);
    // Simulate a crash after which the last transaction is in the database but its changes are missing from the change
    // log.
    std::fs::write(&file, &original).unwrap();
    fixture.reopen();
    fixture.apply(&[make_insert_entry(6, 1)]);
    assert_eq!(fixture.items_after(2), ["3:1", "4:1", "gap 5-5", "6:1"]);
}

#[test]
fn uncaptured_entries_appear_as_a_gap() {
    let mut fixture = CaptureFixture::new();
    fixture.apply(&[
        make_insert_entry(3, 1),
        command_entry(4, make_capture_setting_action(false)),
        make_insert_entry(5, 1),
        command_entry(6, make_capture_setting_action(true)),
        make_insert_entry(7, 1),
    ]);
    assert_eq!(fixture.items_after(2), ["3:1", "gap 5-6", "7:1"]);
    fixture.reopen();
    assert_eq!(fixture.items_after(2), ["3:1", "gap 5-6", "7:1"]);
    // Freeing disk space deletes the oldest segment.
    assert!(fixture.log.delete_oldest_segment());
    assert_eq!(fixture.items_after(2), ["gap 3-6", "7:1"]);
    assert!(!fixture.log.delete_oldest_segment());
}

#[test]
fn unreadable_segment_is_kept_and_appears_as_a_gap() {
    let mut fixture = CaptureFixture::new();
    fixture.apply(&[make_insert_entry(3, 1)]);
    let path = std::fs::read_dir(&fixture.dir).unwrap().next().unwrap().unwrap().path();
    let mut newer = std::fs::read(&path).unwrap();
    newer[..8].copy_from_slice(b"QLCHANG9");
    std::fs::write(&path, &newer).unwrap();
    fixture.reopen();
    fixture.apply(&[make_insert_entry(4, 1)]);
    assert_eq!(fixture.items_after(0), ["gap 1-3", "4:1"]);
    assert_eq!(std::fs::read(&path).unwrap(), newer);
}

#[test]
fn replaying_the_changes_reproduces_the_database() {
    let mut fixture = CaptureFixture::new();
    let statements = [
        "INSERT INTO t VALUES(1),(2),(3)",
        "CREATE TABLE u(id INTEGER PRIMARY KEY, a TEXT UNIQUE, r REAL, t REFERENCES t(a))",
        "CREATE TABLE k(a TEXT, b, PRIMARY KEY(a, b)) WITHOUT ROWID",
        "CREATE TRIGGER g AFTER INSERT ON u BEGIN INSERT INTO k VALUES(new.a, new.id); DELETE FROM t WHERE a=new.id; END",
        "INSERT INTO u(a, r) VALUES('x', 1), ('y', 2.5), ('z', NULL)",
        "INSERT OR FAIL INTO u(a) VALUES('w'), ('x')",
        "INSERT INTO u(a) VALUES('v'), ('x')",
        "REPLACE INTO u(id, a) VALUES(9, 'y')",
        "INSERT INTO u(a) VALUES('x') ON CONFLICT(a) DO UPDATE SET r=7",
        "ALTER TABLE u ADD COLUMN n DEFAULT 5",
        "UPDATE u SET id=id+100, n=NULL WHERE a<'y'",
        "UPDATE k SET b=b+1",
        "ALTER TABLE u RENAME COLUMN r TO real",
        "INSERT INTO u(a, real) VALUES('q', x'00')",
        "DELETE FROM t",
        "DROP TABLE t",
        "CREATE TABLE t(b, a)",
        "INSERT INTO t VALUES(1, 2)",
    ];
    for (i, sql) in statements.iter().enumerate() {
        let mut write = make_execute_request(&[sql]);
        write.atomic = false;
        fixture.apply(&[make_write_entry(3 + i as u64, write)]);
        if i % 5 == 0 {
            fixture.reopen();
        }
    }
    let copy = rusqlite::Connection::open_in_memory().unwrap();
    let mut reader = fixture.log.read_after(1);
    while let Some(item) = reader.read_next(&AllChangesWithValues).unwrap() {
        let ChangeItem::Group(group) = item else {
            panic!("{item:?}")
        };
        group
            .changes
            .iter()
            .for_each(|change| replay_change(&copy, &group, change));
    }
    for table in ["t", "u", "k"] {
        let sql =
            format!("SELECT group_concat(quote(x), ';') FROM (SELECT json_array({{}}) AS x FROM {table} ORDER BY 1)");
        let columns = match table {
            "t" => "a, b",
            "u" => "id, a, hex(real), n",
            _ => "a, b",
        };
        let sql = sql.replace("{}", columns);
        let copied: Option<String> = copy.query_row(&sql, [], |row| row.get(0)).unwrap();
        assert_eq!(
            copied.unwrap_or("NULL".to_owned()),
            fixture.inner.query_value(&sql),
            "{table}"
        );
    }
}

/// Applies a change to a copy of the database, as a change feed consumer would. Triggers are omitted, because their
/// effects are already in the stream.
fn replay_change(copy: &rusqlite::Connection, group: &ChangeGroup, change: &Change) {
    if change.kind() == ChangeKind::Schema {
        if !change.sql.starts_with("CREATE TRIGGER") {
            copy.execute_batch(&change.sql).unwrap();
        }
        return;
    }
    if !change.kind().is_row() {
        return;
    }
    let table = &group.tables[change.table as usize];
    let values = |cells: &[Cell]| -> Vec<rusqlite::types::Value> {
        use rusqlite::types::Value as Sql;
        let value = |cell: &Cell| match cell.value.clone() {
            None => Sql::Null,
            Some(Value::Integer(value)) => Sql::Integer(value),
            Some(Value::Real(value)) => Sql::Real(value),
            Some(Value::Text(text)) => Sql::Text(text),
            Some(Value::Blob(bytes) | Value::InvalidText(bytes)) => Sql::Blob(bytes.to_vec()),
        };
        cells.iter().map(value).collect()
    };
    if change.kind() != ChangeKind::Insert {
        let row = match change.old_row_id {
            0 => table
                .columns
                .iter()
                .map(|name| format!("{name} IS ?"))
                .collect::<Vec<_>>()
                .join(" AND "),
            row_id => format!("rowid={row_id}"),
        };
        let before = if change.old_row_id == 0 {
            values(&change.before)
        } else {
            Vec::new()
        };
        let sql = format!("DELETE FROM {} WHERE {row}", table.name);
        assert_eq!(
            copy.execute(&sql, rusqlite::params_from_iter(before)).unwrap(),
            1,
            "{change:?}"
        );
    }
    if change.kind() != ChangeKind::Delete {
        let names = table.columns.join(",");
        let mut after = values(&change.after);
        let placeholders = vec!["?"; after.len()].join(",");
        let sql = match change.new_row_id {
            0 => format!("INSERT INTO {}({names}) VALUES({placeholders})", table.name),
            row_id => {
                after.push(rusqlite::types::Value::Integer(row_id));
                format!("INSERT INTO {}({names},rowid) VALUES({placeholders},?)", table.name)
            }
        };
        copy.execute(&sql, rusqlite::params_from_iter(after)).unwrap();
    }
}

#[test]
fn imported_segment_may_overlap_the_local_segment() {
    let mut sender = CaptureFixture::new();
    let mut receiver = CaptureFixture::new();
    let entries = [
        make_insert_entry(3, 1),
        make_write_entry(4, make_execute_request(&["DELETE FROM t WHERE 0"])),
        make_insert_entry(5, 2),
        make_insert_entry(6, 3),
    ];
    // The sender starts a new segment after entry 4. That entry changes no rows, so the receiver's segment contains no
    // change group for it.
    sender.apply(&entries[..2]);
    sender.inner.applier().rotate_change_log_if_old(i64::MAX);
    sender.apply(&entries[2..]);
    receiver.apply(&entries);
    let name = format!("{:020}.changes", 4);
    let received = receiver.inner.generations.current().database().with_file_name(&name);
    std::fs::copy(sender.dir.join(name), received).unwrap();
    let applier = receiver.inner.applier();
    applier.participants.changes.import_received(&applier.database.writer);
    for _ in 0..2 {
        assert_eq!(receiver.items_after(2), ["3:1", "5:2", "6:3"]);
        for after in 0..6 {
            assert_eq!(
                receiver.log.count_after(after).unwrap(),
                sender.log.count_after(after).unwrap()
            );
        }
        receiver.reopen();
    }
}

#[test]
fn rows_that_fts4_writes_during_commit_belong_to_the_committing_entry() {
    let mut fixture = CaptureFixture::new();
    let setup = "CREATE VIRTUAL TABLE Notes USING fts4(a); INSERT INTO Notes(Notes) VALUES('automerge=2')";
    fixture.inner.execute(setup);
    // FTS4 merges index segments during COMMIT only after a large write, and only if the index's second level is even
    // larger than that write. Create both conditions.
    let mut insert_words = |document: u32, count: u32| {
        let insert = format!(
            "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<{count}) \
             INSERT INTO Notes SELECT group_concat('w{document}x' || i || 'abcdefghijkl', ' ') FROM n"
        );
        fixture.inner.execute(&insert).index
    };
    for document in 0..18 {
        insert_words(document, 3000);
    }
    let merged = insert_words(18, 20_000);
    fixture.apply(&[make_insert_entry(merged + 1, 1)]);
    assert_eq!(fixture.items_after(merged), [format!("{}:1", merged + 1)]);
    let mut reader = fixture.log.read_after(merged - 1);
    let item = reader.read_next(&AllChangesWithValues);
    let Some(ChangeItem::Group(group)) = item.unwrap() else {
        panic!("the large write should have changes");
    };
    let removes_segment = |change: &Change| {
        change.kind() == ChangeKind::Delete && group.tables[change.table as usize].name == "Notes_segdir"
    };
    assert!(group.changes.iter().any(removes_segment));
}

#[test]
fn changes_of_a_pending_commit_are_visible_only_if_it_is_published() {
    for restarts in [false, true] {
        let mut fixture = CaptureFixture::new();
        let applier = fixture.inner.applier();
        for index in 3..=5 {
            let transaction = applier.execute_ahead(make_insert_entry(index, 1), i64::MAX).unwrap();
            transaction.commit().unwrap();
        }
        // A rollback must keep the changes of the pending commits.
        applier.execute_ahead(make_insert_entry(6, 1), i64::MAX).unwrap();
        applier.undo_transaction().unwrap();
        assert_eq!(fixture.log.last_index(), 2);
        let publisher = fixture.inner.applier().publisher();
        publisher.publish_committed(&[make_insert_entry(3, 1)]);
        assert_eq!(fixture.items_after(2), ["3:1"]);
        if restarts {
            fixture.reopen();
        }
        fixture.apply(&[make_insert_entry(4, 2)]);
        fixture.reopen();
        assert_eq!(fixture.items_after(2), ["3:1", "4:2"]);
    }
}

#[test]
fn changes_of_a_pending_commit_are_removed_before_the_database_is_replaced() {
    let mut fixture = CaptureFixture::new();
    let applier = fixture.inner.applier();
    let transaction = applier.execute_ahead(make_insert_entry(3, 1), i64::MAX).unwrap();
    transaction.commit().unwrap();
    // Stop directly after the switch, as a crash would.
    applier.install_snapshot(|| Err(sqlite::Error::Busy)).unwrap_err();
    let (log, _) = ChangeLog::open(fixture.dir.clone(), CHANGE_LIMITS, 1000);
    assert_eq!(log.last_index(), 2);
}

#[tokio::test(start_paused = true)]
async fn segment_from_the_future_ages_from_when_it_is_noticed() {
    const NOW_US: i64 = 1_700_000_000_000_000;
    let mut fixture = CaptureFixture::new();
    fixture.inner.applier().rotate_change_log_if_old(2 * NOW_US);
    fixture.inner.execute("INSERT INTO t VALUES(1)");
    fixture.reopen();
    fixture.log.trim(NOW_US);
    assert!(fixture.log.starts_after() < 2 && !fixture.log.needs_rotation(NOW_US));

    tokio::time::advance(2 * CHANGE_LIMITS.age_max).await;
    fixture.log.trim(NOW_US);
    assert_eq!(fixture.log.starts_after(), 2);
    assert!(fixture.log.needs_rotation(NOW_US));
}

fn read_groups(reader: &mut ChangeReader) -> Vec<ChangeGroup> {
    let items = std::iter::from_fn(|| reader.read_next(&AllChangesWithValues).unwrap());
    let groups = items.map(|item| match item {
        ChangeItem::Group(group) => group,
        ChangeItem::Gap { .. } => panic!("{item:?}"),
    });
    groups.collect()
}

#[test]
fn slices_add_up_to_the_stored_group_despite_failures_and_retention() {
    let mut fixture = CaptureFixture::new();
    let statements = [
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<500) INSERT INTO t SELECT randomblob(i) FROM n",
        "CREATE TABLE u(b, c)",
        "INSERT INTO u SELECT rowid, a FROM t",
    ];
    fixture.apply(&[make_write_entry(3, make_execute_request(&statements))]);
    let [whole] = &read_groups(&mut fixture.log.read_after(2))[..] else {
        panic!("the entry should be stored as one group");
    };
    let mut reader = fixture.log.read_after(2);
    reader.set_slice_bytes_max(10_000);
    let mut changes = Vec::new();
    while reader.position() < 3 {
        assert!(reader.backlog_bytes() > 0);
        let deny = |_, _: &mut _| Share::Results.reserve(usize::MAX / 2);
        reader.encode_next(&AllChangesWithValues, deny).unwrap_err();
        let Some(ChangeItem::Group(slice)) = reader.read_next(&AllChangesWithValues).unwrap() else {
            panic!("a slice is missing after {} changes", changes.len());
        };
        assert!((1..50).contains(&slice.changes.len()), "{}", slice.changes.len());
        assert_eq!((slice.index, slice.clock_us), (3, whole.clock_us));
        assert_eq!(slice.tables, whole.tables);
        changes.extend(slice.changes);
        assert_eq!(slice.has_more, changes.len() < whole.changes.len());
        if fixture.dir.exists() {
            std::fs::remove_dir_all(&fixture.dir).unwrap();
        }
    }
    assert_eq!(changes, whole.changes);
    assert_eq!(read_groups(&mut reader), []);
}

#[test]
fn no_slice_of_a_corrupt_group_is_returned() {
    let mut fixture = CaptureFixture::new();
    fixture.apply(&[make_insert_entry(3, 400)]);
    let mut files = std::fs::read_dir(&fixture.dir)
        .unwrap()
        .map(|file| file.unwrap().path());
    let path = files.find(|path| path.metadata().unwrap().len() > 2000).unwrap();
    let mut bytes = std::fs::read(&path).unwrap();
    let near_end = bytes.len() - 100;
    bytes[near_end] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    let mut reader = fixture.log.read_after(2);
    reader.set_slice_bytes_max(1);
    let item = reader.read_next(&AllChangesWithValues);
    assert_eq!(item.unwrap(), Some(ChangeItem::Gap { from: 3, to: 3 }));
}
