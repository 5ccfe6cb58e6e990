//! Tests that readers and crash recovery see exactly the published commits.
//!
//! `ffi::head` depends on the order of SQLite's VFS calls, so these tests guard each update of SQLite. The oracle is a
//! plain in-memory database that executes only the published transactions. The workload includes schema changes, cache
//! spills, savepoints, rollbacks and auto-vacuum.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, thread};

use parking_lot::Mutex;
use rusqlite::Connection;
use rusqlite::config::DbConfig;
use xxhash_rust::xxh3::xxh3_64;

use crate::connection::open::DatabaseOptions;
use crate::storage::disk;
use crate::storage::disk::{FaultAction, FileFaults};
use crate::write::transaction::WriteTransaction;
use crate::write::writer::{DatabaseWriter, PendingCommit};

const SCHEMA: &str = "CREATE TABLE meta(version, token); INSERT INTO meta VALUES(0, 0);
                      CREATE TABLE t(k INTEGER PRIMARY KEY, n, v)";
const SELECT_CONTENT: &str = "SELECT (SELECT version || '/' || token FROM meta)
    || ifnull((SELECT group_concat(k || ':' || n || ':' || length(v) || substr(v, -9)) FROM t), '')
    || ifnull((SELECT group_concat(sql ORDER BY name) FROM sqlite_schema WHERE tbl_name='t'), '')";
const PENDING_MAX: usize = 24;
const SECTOR_BYTES: usize = 512;

struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 += 1;
        xxh3_64(&self.0.to_le_bytes()) as usize % bound
    }

    /// Returns the SQL of the transaction that produces `version`.
    fn transaction(&mut self, version: usize) -> String {
        let mut sql = format!("UPDATE meta SET version={version}, token={};", self.below(1 << 30));
        for _ in 0..=self.below(3) {
            let k = self.below(150);
            let x = self.below(1 << 30);
            let length = if self.below(5) == 0 { self.below(9000) } else { 60 };
            sql += &match self.below(100) {
                0..55 => format!("REPLACE INTO t VALUES({k}, {x}, printf('%0*d', {length}, {x}));"),
                55..70 => format!("UPDATE t SET n=n+{x} WHERE k%17={};", k % 17),
                70..78 => format!("DELETE FROM t WHERE k BETWEEN {k} AND {};", k + x % 6),
                78..84 => format!("CREATE INDEX IF NOT EXISTS i{} ON t(n%{});", k % 4, 2 + x % 50),
                84..90 => format!("DROP INDEX IF EXISTS i{};", k % 4),
                90..94 => "SAVEPOINT s; UPDATE t SET v=v||'x'; ROLLBACK TO s; RELEASE s;".to_owned(),
                // Spills the cache, and then rewrites the spilled frames and their checksums.
                _ => format!("UPDATE t SET n=n+1; UPDATE t SET n=n+{x};"),
            };
        }
        sql
    }
}

/// The pending commits, and the content of each published version.
struct History {
    oracle: Connection,
    contents: Vec<String>,
    pending: VecDeque<(PendingCommit, String)>,
}

impl History {
    fn published(&self) -> usize {
        self.contents.len() - 1
    }

    /// Publishes the oldest pending commit. Returns false if there is none.
    fn publish_next(&mut self) -> bool {
        let Some((commit, sql)) = self.pending.pop_front() else {
            return false;
        };
        self.oracle.execute_batch(&sql).unwrap();
        self.contents.push(read_content(&self.oracle));
        commit.publish().unwrap();
        true
    }
}

struct Workload {
    writer: DatabaseWriter,
    history: Arc<Mutex<History>>,
    random: Random,
}

impl Workload {
    fn new(path: &Path, page_bytes: usize, seed: u64) -> Self {
        let settings = format!("PRAGMA page_size={page_bytes}; PRAGMA auto_vacuum=FULL; PRAGMA journal_mode=WAL");
        Connection::open(path).unwrap().execute_batch(&settings).unwrap();
        let mut writer = DatabaseWriter::open(path, &DatabaseOptions::default()).unwrap();
        let transaction = begin_and_execute(&mut writer, SCHEMA);
        transaction.commit_and_publish().unwrap().unwrap();
        let oracle = Connection::open_in_memory().unwrap();
        oracle.execute_batch(SCHEMA).unwrap();
        let history = History {
            contents: vec![read_content(&oracle)],
            oracle,
            pending: VecDeque::new(),
        };
        Self {
            writer,
            history: Arc::new(Mutex::new(history)),
            random: Random(seed << 32),
        }
    }

    /// Commits a transaction without publishing it, or occasionally rolls one back.
    fn execute(&mut self) {
        let version = {
            let mut history = self.history.lock();
            if history.pending.len() == PENDING_MAX {
                history.publish_next();
            }
            history.contents.len() + history.pending.len()
        };
        let sql = self.random.transaction(version);
        let transaction = begin_and_execute(&mut self.writer, &sql);
        if self.random.below(20) == 0 {
            return transaction.rollback().unwrap();
        }
        let commit = transaction.commit().unwrap().unwrap();
        self.history.lock().pending.push_back((commit, sql));
    }

    fn publish_all(&self) {
        while self.history.lock().publish_next() {}
    }

    fn discard(&mut self) {
        self.history.lock().pending.clear();
        self.writer.discard_pending_commits().unwrap();
    }
}

fn begin_and_execute<'w>(writer: &'w mut DatabaseWriter, sql: &str) -> WriteTransaction<'w> {
    let transaction = WriteTransaction::begin(writer).unwrap();
    let sql = format!("PRAGMA cache_size=10; {sql}");
    let executed = transaction
        .writer()
        .without_authorizer(|connection| connection.execute_batch(&sql));
    executed.unwrap();
    transaction
}

fn read_content(connection: &Connection) -> String {
    connection.query_row(SELECT_CONTENT, [], |row| row.get(0)).unwrap()
}

/// Opens a connection that uses SQLite's own VFS.
fn open_plain(path: &Path) -> Connection {
    let connection = Connection::open(path).unwrap();
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .unwrap();
    connection.execute_batch("PRAGMA cache_size=5").unwrap();
    connection
}

/// Asserts that `connection` sees an intact database with the content of a published version, and returns that version.
fn verify(connection: &Connection, history: &Mutex<History>) -> usize {
    connection.execute_batch("BEGIN").unwrap();
    let version: u32 = connection
        .query_row("SELECT version FROM meta", [], |row| row.get(0))
        .unwrap();
    let expected = history.lock().contents.get(version as usize).cloned();
    assert!(
        Some(read_content(connection)) == expected,
        "version {version} was not published"
    );
    let integrity: String = connection
        .query_row("PRAGMA integrity_check(1)", [], |row| row.get(0))
        .unwrap();
    assert_eq!(integrity, "ok");
    connection.execute_batch("COMMIT").unwrap();
    version as usize
}

/// Lets plain SQLite recover `database` and `wal`, and returns the recovered version.
fn recover(database: &[u8], wal: &[u8], history: &Mutex<History>) -> usize {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("copy"), database).unwrap();
    fs::write(dir.path().join("copy-wal"), wal).unwrap();
    verify(&open_plain(&dir.path().join("copy")), history)
}

/// Records the states that the WAL has had since its last fsync. Skips the real fsyncs.
struct WalVersions {
    path: PathBuf,
    versions: Mutex<Vec<Vec<u8>>>,
    has_synced: AtomicBool,
}

impl WalVersions {
    /// Returns a WAL as a power loss could leave it: each sector has any content that it has had since the last fsync.
    fn tear(&self, random: &mut Random) -> Vec<u8> {
        let versions = self.versions.lock();
        let mut image = vec![0; versions.last().unwrap().len()];
        let mut version = random.below(versions.len());
        let run_length = 2 << random.below(11);
        for (i, sector) in image.chunks_mut(SECTOR_BYTES).enumerate() {
            if random.below(run_length) == 0 {
                version = random.below(versions.len());
            }
            let source = versions[version].get(i * SECTOR_BYTES..).unwrap_or_default();
            let length = source.len().min(sector.len());
            sector[..length].copy_from_slice(&source[..length]);
        }
        image
    }
}

impl FileFaults for WalVersions {
    fn on_sync(&self, _: &Path) -> FaultAction {
        FaultAction::Pretend
    }

    fn after_sync(&self, path: &Path) {
        if path == self.path {
            *self.versions.lock() = vec![fs::read(path).unwrap()];
            self.has_synced.store(true, Ordering::Relaxed);
        }
    }
}

fn check_recovery(page_bytes: usize, seed: u64, steps: usize) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let wal = Arc::new(WalVersions {
        path: disk::sidecar_path(&path, "-wal"),
        versions: Mutex::default(),
        has_synced: AtomicBool::new(false),
    });
    disk::install_faults(dir.path(), wal.clone());
    let mut workload = Workload::new(&path, page_bytes, seed);
    workload.writer.make_durable().unwrap();
    let mut durable = 0;
    for step in 0..steps {
        let before = workload.writer.wal().position();
        let header_before = fs::read(&wal.path).unwrap()[..32].to_vec();
        match workload.random.below(100) {
            _ if wal.versions.lock().len() > 30 => drop(workload.writer.make_durable().unwrap()),
            0..50 => workload.execute(),
            50..88 => drop(workload.history.lock().publish_next()),
            88..93 => workload.discard(),
            93..96 => drop(workload.writer.checkpoint().unwrap()),
            _ => {
                workload.publish_all();
                workload.writer.checkpoint().unwrap();
            }
        }
        let published = workload.history.lock().published();
        if wal.has_synced.swap(false, Ordering::Relaxed) {
            durable = durable.max(recover(
                &fs::read(&path).unwrap(),
                &wal.versions.lock()[0],
                &workload.history,
            ));
            assert!(
                durable + 1 >= published,
                "seed {seed}, step {step}: an fsync lost commits"
            );
        }
        let database = fs::read(&path).unwrap();
        let current = fs::read(&wal.path).unwrap();
        let has_restarted = workload.writer.wal().position().restarts > before.restarts;
        // SQLite also writes a new header if the WAL is empty.
        if before.frames > 0 {
            assert_eq!(
                has_restarted,
                current[..32] != header_before,
                "seed {seed}, step {step}"
            );
        }
        let after_kill = recover(&database, &current, &workload.history);
        assert_eq!(after_kill, published, "seed {seed}, step {step}");
        wal.versions.lock().push(current);
        let after_power_loss = recover(&database, &wal.tear(&mut workload.random), &workload.history);
        assert!(after_power_loss >= durable, "seed {seed}, step {step}");
    }
    disk::remove_faults(dir.path());
    let restarts = workload.writer.wal().position().restarts;
    assert!(restarts > 0, "seed {seed} never restarted the WAL");
}

#[test]
fn plain_sqlite_recovers_a_published_state_after_a_kill_or_a_power_loss() {
    check_recovery(4096, 1, test_size::choose(200, 600));
}

#[test]
fn recovery_works_with_the_smallest_and_largest_page_size() {
    check_recovery(512, 2, 200);
    check_recovery(65536, 3, 80);
}

#[test]
fn concurrent_readers_and_checkpoints_see_only_published_commits() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    // With small pages, the WAL outgrows the first region of its index.
    let mut workload = Workload::new(&path, 512, 4);
    let history = workload.history.clone();
    let is_done = AtomicBool::new(false);
    let may_checkpoint = AtomicBool::new(false);
    let repeat = |work: &mut dyn FnMut()| {
        while !is_done.load(Ordering::Relaxed) {
            work();
            thread::yield_now();
        }
    };
    let mut frames_max = 0;
    let mut checkpointer = workload.writer.open_checkpointer().unwrap();
    thread::scope(|scope| {
        scope.spawn(|| repeat(&mut || _ = history.lock().publish_next()));
        scope.spawn(|| {
            let reader = open_plain(&path);
            repeat(&mut || {
                let published = history.lock().published();
                assert!(verify(&reader, &history) >= published);
            });
        });
        scope.spawn(|| {
            repeat(&mut || {
                _ = may_checkpoint
                    .load(Ordering::Relaxed)
                    .then(|| checkpointer.backfill(0).unwrap())
            });
        });
        let writing = scope.spawn(|| {
            for step in 0..1200 {
                may_checkpoint.store(step > 600, Ordering::Relaxed);
                workload.execute();
                frames_max = frames_max.max(workload.writer.wal().position().frames);
                match workload.random.below(40) {
                    0 => workload.discard(),
                    1..4 if step > 600 => {
                        workload.publish_all();
                        workload.writer.checkpoint().unwrap();
                    }
                    _ => {}
                }
            }
        });
        let written = writing.join();
        is_done.store(true, Ordering::Relaxed);
        written.unwrap();
    });
    assert!(frames_max > 8192, "the WAL had only {frames_max} frames");
    assert_eq!(verify(&open_plain(&path), &history), history.lock().published());
}

#[test]
fn frames_of_an_unpublished_commit_are_replaced_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let mut workload = Workload::new(&path, 4096, 5);
    for _ in 0..20 {
        (0..5).for_each(|_| workload.execute());
        workload.history.lock().publish_next();
        // Recovery adds the frames of the first unpublished commit to the index, but does not count them.
        workload.history.lock().pending.clear();
        drop(workload.writer);
        workload.writer = DatabaseWriter::open(&path, &DatabaseOptions::default()).unwrap();
        workload.execute();
        workload.publish_all();
        let version = verify(&open_plain(&path), &workload.history);
        assert_eq!(version, workload.history.lock().published());
    }
}

#[test]
fn another_connection_cannot_write_until_the_writer_is_closed() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let mut workload = Workload::new(&path, 4096, 6);
    workload.execute();
    let other = open_plain(&path);
    other.busy_timeout(std::time::Duration::ZERO).unwrap();
    let error = other.execute_batch("DELETE FROM t").unwrap_err();
    assert_eq!(error.sqlite_error_code(), Some(rusqlite::ErrorCode::DatabaseBusy));
    drop(workload.writer);
    other.execute_batch("DELETE FROM t").unwrap();
    assert!(workload.history.lock().pending[0].0.publish().is_err());
}
