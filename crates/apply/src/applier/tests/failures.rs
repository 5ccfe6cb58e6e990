//! Tests that disk failures and power loss never cause data loss, and never produce a successful reply for a write that
//! was not applied.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use parking_lot::Mutex;
use sqlite::storage::disk;
use sqlite::storage::disk::{FaultAction, FileFaults};
use sqlite::{DatabaseOptions, Error};

use super::{Entry, Fixture, make_execute_request, make_write_entry, without_timings};
use crate::checkpoint::{BackfillMode, CheckpointOptions};

/// A file's durable contents, and the writes since its last fsync.
#[derive(Default)]
struct FileImage {
    flushed: Vec<u8>,
    unflushed: Vec<(u64, Vec<u8>)>,
}

/// A simulated disk that tracks fsynced data and injects failures.
#[derive(Default)]
struct SimulatedDisk {
    files: Mutex<BTreeMap<PathBuf, FileImage>>,
    /// The operation to fail, the suffix of the affected file names, and the failure to inject.
    failure: Mutex<Option<(&'static str, &'static str, FaultAction)>>,
    /// Number of matching operations that succeed before the failures start.
    successes_left: AtomicU32,
}

impl SimulatedDisk {
    fn inject_failure(&self, operation: &'static str, suffix: &'static str, action: FaultAction) {
        self.inject_failure_after(0, operation, suffix, action);
    }

    fn inject_failure_after(&self, count: u32, operation: &'static str, suffix: &'static str, action: FaultAction) {
        self.successes_left.store(count, Relaxed);
        *self.failure.lock() = Some((operation, suffix, action));
    }

    fn clear_failure(&self) {
        *self.failure.lock() = None;
    }

    fn action_for(&self, operation: &str, path: &Path) -> FaultAction {
        match *self.failure.lock() {
            Some((what, suffix, action)) if what == operation && path.to_string_lossy().ends_with(suffix) => {
                let spent = self
                    .successes_left
                    .try_update(Relaxed, Relaxed, |remaining| remaining.checked_sub(1));
                if spent.is_ok() { FaultAction::Proceed } else { action }
            }
            Some(_) | None => FaultAction::Proceed,
        }
    }

    /// Writes the files to `dir` as a power loss would leave them. Fsynced data survives, and each later write is kept,
    /// lost or torn at random.
    fn simulate_power_loss(&self, dir: &Path, rng: &mut ChaCha8Rng) {
        for (path, image) in self.files.lock().iter() {
            let mut bytes = image.flushed.clone();
            for (offset, data) in &image.unflushed {
                let kept = match rng.next_u32() % 3 {
                    0 => data.len(),
                    1 => 0,
                    _ => rng.next_u32() as usize % data.len(),
                };
                write_at(&mut bytes, *offset, &data[..kept]);
            }
            let path = dir.join(path.file_name().unwrap());
            fs::write(path, bytes).unwrap();
        }
    }
}

fn write_at(bytes: &mut Vec<u8>, offset: u64, data: &[u8]) {
    let end = offset as usize + data.len();
    if !data.is_empty() && bytes.len() < end {
        bytes.resize(end, 0);
    }
    if !data.is_empty() {
        bytes[offset as usize..end].copy_from_slice(data);
    }
}

impl FileFaults for SimulatedDisk {
    fn on_read(&self, path: &Path, _: u64, _: usize) -> FaultAction {
        self.action_for("read", path)
    }

    fn on_write(&self, path: &Path, offset: u64, data: &[u8]) -> FaultAction {
        let action = self.action_for("write", path);
        if action == FaultAction::Proceed {
            let mut files = self.files.lock();
            let image = files.entry(path.to_owned()).or_default();
            image.unflushed.push((offset, data.to_vec()));
        }
        action
    }

    fn on_create_temporary_file(&self, dir: &Path) -> FaultAction {
        self.action_for("temporary", dir)
    }

    fn on_sync(&self, path: &Path) -> FaultAction {
        match self.action_for("sync", path) {
            // Durability is simulated, so skip the real fsync.
            FaultAction::Proceed => FaultAction::Pretend,
            action => action,
        }
    }

    fn on_delete(&self, path: &Path) -> FaultAction {
        self.files.lock().remove(path);
        FaultAction::Proceed
    }

    fn after_sync(&self, path: &Path) {
        let mut files = self.files.lock();
        let image = files.entry(path.to_owned()).or_default();
        for (offset, data) in std::mem::take(&mut image.unflushed) {
            write_at(&mut image.flushed, offset, &data);
        }
    }
}

/// An applier on a simulated disk.
struct FaultyFixture {
    fixture: Option<Fixture>,
    disk: Arc<SimulatedDisk>,
    dir: tempfile::TempDir,
}

impl FaultyFixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let disk = Arc::new(SimulatedDisk::default());
        disk::install_faults(dir.path(), Arc::clone(&disk) as Arc<dyn FileFaults>);
        let fixture = Some(Fixture::in_dir(dir.path(), DatabaseOptions::default()));
        Self { fixture, disk, dir }
    }

    fn apply(&mut self, entries: &[Entry]) -> Result<usize, Error> {
        let applier = self.fixture.as_mut().unwrap().applier();
        applier.apply(entries).map(|replies| replies.len())
    }

    fn fixture(&mut self) -> &mut Fixture {
        self.fixture.as_mut().unwrap()
    }
}

impl Drop for FaultyFixture {
    fn drop(&mut self) {
        self.fixture = None;
        disk::remove_faults(self.dir.path());
    }
}

fn make_create_table_entry() -> Entry {
    make_write_entry(1, make_execute_request(&["CREATE TABLE t(id INTEGER PRIMARY KEY, v)"]))
}

fn make_insert_entry(index: u64, bytes: usize) -> Entry {
    make_write_entry(
        index,
        make_execute_request(&[&format!("INSERT INTO t(v) VALUES(randomblob({bytes}))")]),
    )
}

#[test]
fn failed_disk_write_stops_apply_without_data_loss() {
    let mut faulty = FaultyFixture::new();
    faulty
        .apply(&[make_create_table_entry(), make_insert_entry(2, 100)])
        .unwrap();
    faulty.disk.inject_failure("write", "-wal", FaultAction::Fail);
    let error = faulty
        .apply(&[make_insert_entry(3, 100), make_insert_entry(4, 100)])
        .unwrap_err();
    assert!(matches!(error, Error::NodeFailure { .. }), "{error}");
    assert!(error.to_string().contains("-wal"), "{error}");
    faulty.disk.clear_failure();
    faulty.fixture().reopen();
    assert_eq!(
        faulty.fixture().next_index(),
        3,
        "neither entry of the failed batch counts as applied"
    );
    faulty
        .apply(&[make_insert_entry(3, 100), make_insert_entry(4, 100)])
        .unwrap();
    assert_eq!(faulty.fixture().query_value("SELECT count(*) FROM t"), "Integer(3)");
}

/// Returns writes that need disk space in different ways: in the WAL before and during the commit, for a schema change,
/// and for the statement journal.
fn space_consuming_entries() -> Vec<Entry> {
    let fill = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 3000) SELECT x FROM c";
    [
        "CREATE TABLE u(id INTEGER PRIMARY KEY, a UNIQUE, b)".to_owned(),
        format!("INSERT INTO u(a) {fill}"),
        "VACUUM".to_owned(),
        "UPDATE u SET a=a+100000, b=randomblob(2000)".to_owned(),
        "INSERT INTO u(a) VALUES(100001)".to_owned(),
        "CREATE INDEX i ON u(b, a)".to_owned(),
        "DELETE FROM u WHERE a%3=0".to_owned(),
    ]
    .iter()
    .zip(2..)
    .map(|(sql, index)| make_write_entry(index, make_execute_request(&[sql])))
    .collect()
}

#[test]
fn batch_is_retried_after_disk_full() {
    let mut healthy = FaultyFixture::new();
    healthy.apply(&[make_create_table_entry()]).unwrap();
    let entries = space_consuming_entries();
    let expected = healthy.fixture().applier().apply(&entries).unwrap();
    for (operation, suffix) in [("write", "-wal"), ("temporary", "")] {
        for after in test_size::sample(4, [0, 1, 10, 100, 300, 1000, 3000]) {
            let mut faulty = FaultyFixture::new();
            faulty.apply(&[make_create_table_entry()]).unwrap();
            let mut remaining = &entries[..];
            let mut replies = Vec::new();
            faulty
                .disk
                .inject_failure_after(after, operation, suffix, FaultAction::Full);
            // Attempt the batch three times. An attempt may apply some of the entries, and may fail only with a
            // retryable error. The applied index must always match the replies returned so far.
            for _ in 0..3 {
                let mut prefix_replies = Vec::new();
                let applied = faulty.fixture().applier().apply_prefix(remaining, &mut prefix_replies);
                assert!(applied.as_ref().is_ok() || applied.is_err_and(|error| error.is_retryable()));
                remaining = &remaining[prefix_replies.len()..];
                replies.append(&mut prefix_replies);
                assert_eq!(faulty.fixture().next_index(), 2 + replies.len() as u64);
            }
            faulty.disk.clear_failure();
            faulty
                .fixture()
                .applier()
                .apply_prefix(remaining, &mut Vec::new())
                .unwrap();
            for (reply, expected) in replies.into_iter().zip(&expected) {
                assert_eq!(
                    without_timings(reply),
                    without_timings(expected.clone()),
                    "{operation} {after}"
                );
            }
            let one = faulty.fixture();
            let other = healthy.fixture();
            assert_eq!(one.applier().applied().effect, other.applier().applied().effect);
            assert_eq!(one.content_hash(), other.content_hash(), "{operation} after {after}");
        }
    }
}

#[test]
fn rollback_after_disk_full_frees_wal_space() {
    let mut faulty = FaultyFixture::new();
    faulty
        .apply(&[make_create_table_entry(), make_insert_entry(2, 100)])
        .unwrap();
    let wal = format!("{}-wal", faulty.fixture().generations.current().database().display());
    let before = fs::metadata(&wal).unwrap().len();
    faulty
        .disk
        .inject_failure_after(2000, "write", "-wal", FaultAction::Full);
    let error = faulty.apply(&[make_insert_entry(3, 20_000_000)]).unwrap_err();
    assert!(error.is_retryable(), "{error}");
    assert_eq!(fs::metadata(&wal).unwrap().len(), before);
    faulty.disk.clear_failure();
    faulty.apply(&[make_insert_entry(3, 20_000_000)]).unwrap();
    assert_eq!(faulty.fixture().query_value("SELECT count(*) FROM t"), "Integer(2)");
}

#[test]
fn failed_disk_read_is_a_node_failure() {
    let mut faulty = FaultyFixture::new();
    let entries: Vec<Entry> = (2..200).map(|index| make_insert_entry(index, 20_000)).collect();
    faulty.apply(&[make_create_table_entry()]).unwrap();
    faulty.apply(&entries).unwrap();
    faulty.fixture().reopen();
    faulty.disk.inject_failure("read", "", FaultAction::Fail);
    let error = faulty
        .apply(&[make_write_entry(
            200,
            make_execute_request(&["UPDATE t SET v=length(v)"]),
        )])
        .unwrap_err();
    assert!(matches!(error, Error::NodeFailure { .. }), "{error}");
}

#[test]
fn failed_fsync_is_never_retried() {
    let mut faulty = FaultyFixture::new();
    faulty.apply(&[make_create_table_entry()]).unwrap();
    faulty.disk.inject_failure("sync", "-wal", FaultAction::Fail);
    assert!(faulty.fixture().applier().make_durable().is_err());
    faulty.disk.clear_failure();
    let error = faulty.fixture().applier().make_durable().unwrap_err();
    assert!(matches!(error, Error::Poisoned { .. }), "{error}");
}

#[test]
fn failed_checkpoint_fsync_is_fatal() {
    for suffix in ["-wal", ".sqlite"] {
        let mut faulty = FaultyFixture::new();
        faulty.apply(&[make_create_table_entry()]).unwrap();
        faulty.disk.inject_failure("sync", suffix, FaultAction::Fail);
        let entries: Vec<Entry> = (2..1000).map(|index| make_insert_entry(index, 20_000)).collect();
        let error = faulty.apply(&entries).unwrap_err();
        assert!(matches!(error, Error::NodeFailure { .. }), "{error}");
        faulty.disk.clear_failure();
        // The failure must be permanent. Plain SQLite would retry the fsync, and the retry could falsely report
        // success.
        let error = faulty.fixture().applier().advance_checkpoint().unwrap_err();
        assert!(matches!(error, Error::NodeFailure { .. }), "{error}");
    }
}

#[test]
fn durable_entries_survive_power_loss() {
    for seed in 0..test_size::choose(4, 20) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut faulty = FaultyFixture::new();
        let entries: Vec<Entry> = (2..400)
            .map(|index| make_insert_entry(index, rng.next_u32() as usize % 20_000))
            .collect();
        faulty.apply(&[make_create_table_entry()]).unwrap();
        faulty.fixture().applier().make_durable().unwrap();
        let mut durable = 1;
        let mut rest = &entries[..];
        for _ in 0..20 + rng.next_u32() % 40 {
            let taken = (1 + rng.next_u32() as usize % 12).min(rest.len());
            faulty.apply(&rest[..taken]).unwrap();
            rest = &rest[taken..];
            if rng.next_u32().is_multiple_of(4) {
                durable = faulty.fixture().applier().make_durable().unwrap().unwrap().index;
            }
        }
        let dir = tempfile::tempdir().unwrap();
        let mut other = Fixture::in_dir(dir.path(), DatabaseOptions::default());
        let database = other.generations.current().database();
        other.applier = None;
        for name in ["-wal", "-shm"] {
            let _ = fs::remove_file(format!("{}{name}", database.display()));
        }
        faulty.disk.simulate_power_loss(database.parent().unwrap(), &mut rng);
        other.reopen();
        let next = other.next_index();
        assert!(
            next > durable,
            "seed {seed}: durable through {durable}, but the next entry is {next}"
        );
        // Replay the remaining entries from the log.
        let replayed = &entries[next as usize - 2..];
        let upto = entries.len() - rest.len();
        let replayed = &replayed[..upto + 2 - next as usize];
        other.applier().apply(replayed).unwrap();
        assert_eq!(other.content_hash(), faulty.fixture().content_hash(), "seed {seed}");
        assert_eq!(
            other.applier().applied().effect,
            faulty.fixture().applier().applied().effect
        );
    }
}

#[test]
fn the_wal_stays_small_under_steady_writes() {
    for backfill in [BackfillMode::Inline, BackfillMode::Thread] {
        let mut faulty = FaultyFixture::new();
        faulty.fixture().reopen_with_checkpoints(CheckpointOptions {
            backfill,
            ..CheckpointOptions::default()
        });
        faulty.apply(&[make_create_table_entry()]).unwrap();
        let mut largest = 0;
        for index in 2..2000 {
            faulty.apply(&[make_insert_entry(index, 10_000)]).unwrap();
            largest = largest.max(faulty.fixture().wal_bytes());
        }
        assert!(largest < 40 << 20, "{backfill:?}: {largest} bytes");
    }
}

#[test]
fn failed_rollback_of_an_executed_write_is_completed_before_the_next_batch() {
    let mut faulty = FaultyFixture::new();
    faulty.apply(&[make_create_table_entry()]).unwrap();
    let disk = faulty.disk.clone();
    let applier = faulty.fixture().applier();
    let schema_change = make_write_entry(2, make_execute_request(&["CREATE TABLE u(a)"]));
    applier.execute_ahead(schema_change, i64::MAX).unwrap();
    // The rollback has to reload the schema, so failing all reads makes the rollback fail.
    disk.inject_failure("read", "", FaultAction::Fail);
    applier.undo_transaction().unwrap_err();
    disk.clear_failure();
    applier.undo_transaction().unwrap();
    assert_eq!(applier.database.writer.committed().applied.map(|at| at.index), Some(1));
    applier.execute_ahead(make_insert_entry(2, 10), i64::MAX).unwrap();
    assert_eq!(faulty.apply(&[make_insert_entry(2, 10)]).unwrap(), 1);
}
