//! Tests how the WAL is fsynced while a reader blocks checkpoints, and how it shrinks afterward.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use sqlite::storage::disk;
use sqlite::storage::disk::{FaultAction, FileFaults};
use sqlite::{
    ContentSnapshot, ForkOptions, ForkPool, MonotonicClock, QueryCancelToken, ReaderPool, ReaderPoolOptions,
    SnapshotLimits,
};

use super::{Fixture, make_execute_request, make_write_entry};
use crate::checkpoint::{BackfillMode, CheckpointOptions, WalBudget};

const THRESHOLD_FRAMES: u32 = 1024;
const FRAME_BYTES: u64 = 4096 + 24;

/// Counts WAL writes and fsyncs, and tracks the number of unsynced bytes.
#[derive(Default)]
struct WalCounters {
    unsynced: AtomicU64,
    unsynced_max: AtomicU64,
    written: AtomicU64,
    syncs: AtomicU64,
}

impl FileFaults for WalCounters {
    fn on_write(&self, path: &Path, _: u64, data: &[u8]) -> FaultAction {
        if path.to_string_lossy().ends_with("-wal") {
            let length = data.len() as u64;
            self.written.fetch_add(length, Ordering::Relaxed);
            let unsynced = self.unsynced.fetch_add(length, Ordering::Relaxed) + length;
            self.unsynced_max.fetch_max(unsynced, Ordering::Relaxed);
        }
        FaultAction::Proceed
    }

    fn on_sync(&self, path: &Path) -> FaultAction {
        if path.to_string_lossy().ends_with("-wal") {
            self.unsynced.store(0, Ordering::Relaxed);
            self.syncs.fetch_add(1, Ordering::Relaxed);
        }
        FaultAction::Proceed
    }
}

fn make_options(threshold_frames: u32, backfill: BackfillMode) -> CheckpointOptions {
    CheckpointOptions {
        threshold_frames,
        backfill,
        ..CheckpointOptions::default()
    }
}

fn pin_snapshot(fixture: &Fixture) -> ContentSnapshot {
    let limits = SnapshotLimits {
        age_max: Duration::from_secs(600),
        cancel: QueryCancelToken::new(),
    };
    let generation = fixture.generations.current();
    ContentSnapshot::pin(generation, &fixture.options, Arc::new(Instant::now), limits).unwrap()
}

#[test]
fn oversized_wal_shrinks_without_another_write_after_its_reader_finishes() {
    for backfill in [BackfillMode::Inline, BackfillMode::Thread] {
        let mut fixture = Fixture::new();
        fixture.reopen_with_checkpoints(make_options(16, backfill));
        let wal = fixture.generations.current().database().with_extension("sqlite-wal");
        let wal_frames_after_maintenance = |fixture: &mut Fixture| {
            for _ in 0..5 {
                fixture.applier().checkpoints.wait_for_backfill();
                fixture.applier().advance_checkpoint().unwrap();
            }
            std::fs::metadata(&wal).unwrap().len() / FRAME_BYTES
        };
        fixture.execute("CREATE TABLE t(a)");
        let reader = pin_snapshot(&fixture);
        fixture.execute("INSERT INTO t VALUES(zeroblob(2000000))");
        let content = fixture.content_hash();
        let next_index = fixture.next_index();
        let effect = fixture.applier().applied().effect;
        assert!(wal_frames_after_maintenance(&mut fixture) > 480);

        drop(reader);
        assert_eq!(wal_frames_after_maintenance(&mut fixture), 128);

        fixture.reopen();
        assert_eq!((fixture.content_hash(), fixture.next_index()), (content, next_index));
        assert_eq!(fixture.applier().applied().effect, effect);
    }
}

#[test]
fn vacuum_shrinks_the_database_file_without_another_write() {
    for has_reader in [false, true] {
        let mut fixture = Fixture::new();
        fixture.reopen_with_checkpoints(make_options(256, BackfillMode::Inline));
        let path = fixture.generations.current().database();
        fixture.execute("CREATE TABLE t AS SELECT zeroblob(2000000)");
        fixture.execute("DELETE FROM t");
        assert!(path.metadata().unwrap().len() > 2_000_000);
        let reader = has_reader.then(|| pin_snapshot(&fixture));
        fixture.execute("VACUUM");
        drop(reader);
        fixture.applier().advance_checkpoint().unwrap();
        assert!(path.metadata().unwrap().len() < 100_000);
    }
}

#[test]
fn gauge_reports_the_growth_of_the_next_checkpoint() {
    let mut fixture = Fixture::new();
    fixture.reopen_with_checkpoints(make_options(16, BackfillMode::Inline));
    fixture.execute("CREATE TABLE t(a)");
    let gauge = fixture.applier().database().writer().wal().gauge();
    let reader = pin_snapshot(&fixture);
    fixture.execute("INSERT INTO t VALUES(zeroblob(2000000))");
    assert!((2_000_000..2_100_000).contains(&gauge.measure_checkpoint_bytes()));

    drop(reader);
    for _ in 0..3 {
        fixture.applier().advance_checkpoint().unwrap();
    }
    assert_eq!(gauge.measure_checkpoint_bytes(), 0);
}

#[test]
fn low_disk_space_shrinks_the_wal_of_a_database_that_has_not_been_written() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t AS SELECT zeroblob(400000)");
    fixture.reopen_with_checkpoints(make_options(16, BackfillMode::Inline));
    fixture.applier().advance_checkpoint().unwrap();
    assert!(fixture.wal_bytes() > 400_000);
    fixture.applier().set_disk_space_low(true);
    fixture.applier().advance_checkpoint().unwrap();
    assert!(fixture.wal_bytes() < 16 * FRAME_BYTES);
}

#[test]
fn wal_stays_bounded_when_large_writes_follow_each_other() {
    // More than the writer normally copies itself.
    const WRITE_BYTES: u64 = 17_000_000;
    let mut fixture = Fixture::new();
    fixture.reopen_with_checkpoints(make_options(16, BackfillMode::Thread));
    fixture.execute("CREATE TABLE t(a)");
    for _ in 0..5 {
        fixture.execute(&format!("INSERT INTO t VALUES(zeroblob({WRITE_BYTES}))"));
        // The backfill has finished by the time of the next write, but nothing has checked its result yet.
        fixture.applier().checkpoints.wait_for_backfill();
        let wal_bytes = fixture.wal_bytes();
        assert!(wal_bytes < 3 * WRITE_BYTES, "the WAL has {wal_bytes} bytes");
    }
}

#[test]
fn checkpoint_is_retried_if_its_thread_cannot_start() {
    const WRITE_BYTES: u64 = 2_000_000;
    let insert = format!("INSERT INTO t VALUES(zeroblob({WRITE_BYTES}))");
    let mut fixture = Fixture::new();
    fixture.reopen_with_checkpoints(make_options(16, BackfillMode::Thread));
    fixture.execute("CREATE TABLE t(a)");
    let stack_bytes = std::mem::replace(&mut fixture.applier().checkpoints.thread_stack_bytes, usize::MAX / 4);
    fixture.execute(&insert);
    fixture.applier().advance_checkpoint().unwrap();
    assert!(fixture.wal_bytes() > WRITE_BYTES);

    fixture.applier().checkpoints.thread_stack_bytes = stack_bytes;
    for _ in 0..5 {
        fixture.applier().advance_checkpoint().unwrap();
        fixture.applier().checkpoints.wait_for_backfill();
    }
    assert!(fixture.wal_bytes() < 16 * FRAME_BYTES);
}

#[test]
fn checkpoint_is_postponed_while_the_database_file_is_missing() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    let dir = fixture.applier().database.writer.path().parent().unwrap().to_owned();
    let moved = dir.with_extension("moved");
    std::fs::rename(&dir, &moved).unwrap();
    assert!(!fixture.applier().complete_checkpoint().unwrap());
    std::fs::rename(&moved, &dir).unwrap();
    assert!(fixture.applier().complete_checkpoint().unwrap());
}

/// Creates a table, and a pool of forks that measures their age with `clock`. The WAL is oversized above 128 frames.
fn create_table_and_forks(fixture: &mut Fixture, clock: MonotonicClock) -> Arc<ForkPool> {
    fixture.execute("CREATE TABLE t(a)");
    let readers = Arc::new(ReaderPool::new(
        fixture.generations.current().clone(),
        fixture.options.clone(),
        ReaderPoolOptions::default(),
        Arc::new(Instant::now),
    ));
    let forks: Arc<ForkPool> = ForkPool::new(readers.clone(), fixture.options.clone(), 8, clock).into();
    fixture.reopen_with_checkpoints(CheckpointOptions {
        readers: Some(readers),
        forks: Some(forks.clone()),
        ..make_options(16, BackfillMode::Thread)
    });
    forks
}

#[test]
fn checkpoint_does_not_pass_a_corrupt_frame_while_a_reader_prevents_the_restart() {
    let mut fixture = Fixture::new();
    let forks = create_table_and_forks(&mut fixture, Arc::new(Instant::now));
    assert!(fixture.applier().complete_checkpoint().unwrap());
    let floor_path = fixture.generations.current().database().with_extension("floor");
    let floor = std::fs::read(&floor_path).unwrap();
    fixture.execute("INSERT INTO t VALUES('price-100')");
    fixture.flip_text_in_wal("price-100");
    // This write replaces the corrupt frame, so no checkpoint reads that frame.
    fixture.execute("INSERT INTO t VALUES(2)");

    let fork = forks.open(&ForkOptions::default()).unwrap();
    assert!(!fixture.applier().complete_checkpoint().unwrap());
    fixture.applier().advance_checkpoint().unwrap();
    assert_eq!(std::fs::read(&floor_path).unwrap(), floor);

    drop(fork);
    fixture.applier().advance_checkpoint().unwrap();
    assert!(!fixture.applier().database.writer.wal().detect_corruption());
}

#[tokio::test(start_paused = true)]
async fn routine_checkpoint_does_not_pass_a_corrupt_frame_while_a_reader_prevents_the_restart() {
    let mut fixture = Fixture::new();
    let now = Instant::now();
    let forks = create_table_and_forks(&mut fixture, Arc::new(move || now));
    assert!(fixture.applier().complete_checkpoint().unwrap());
    let floor_path = fixture.generations.current().database().with_extension("floor");
    let floor = std::fs::read(&floor_path).unwrap();
    fixture.execute("CREATE TABLE filler(value)");
    fixture.execute("INSERT INTO t VALUES('price-100')");
    fixture.flip_text_in_wal("price-100");
    fixture.execute("INSERT INTO t VALUES(2)");

    let fork = forks.open(&ForkOptions::default()).unwrap();
    // The first checkpoint finds the corrupt frame, and the later ones know of it.
    for _ in 0..3 {
        fixture.execute("INSERT INTO filler VALUES(zeroblob(100000))");
        run_maintenance(&mut fixture).await;
    }
    assert_eq!(std::fs::read(&floor_path).unwrap(), floor);

    // A backfill in the background would pass the frame, and leave the restart to a later call.
    drop(fork);
    fixture.execute("INSERT INTO filler VALUES(zeroblob(2000000))");
    assert!(!fixture.applier().database.writer.wal().detect_corruption());
}

/// Runs five iterations of the maintenance loop, in virtual time.
async fn run_maintenance(fixture: &mut Fixture) {
    for _ in 0..5 {
        tokio::time::advance(Duration::from_millis(500)).await;
        fixture.applier().checkpoints.wait_for_backfill();
        fixture.applier().advance_checkpoint().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn overlapping_reads_do_not_keep_an_idle_wal_oversized() {
    let mut fixture = Fixture::new();
    create_table_and_forks(&mut fixture, Arc::new(Instant::now));
    let mut reader = pin_snapshot(&fixture);
    fixture.execute("INSERT INTO t VALUES(zeroblob(2000000))");
    for _ in 0..3 {
        // The next read begins before the previous read ends.
        reader = pin_snapshot(&fixture);
        run_maintenance(&mut fixture).await;
    }
    assert!(fixture.wal_bytes() < 16 * FRAME_BYTES);
    drop(reader);
}

#[tokio::test(start_paused = true)]
async fn transaction_is_aborted_only_at_the_hard_limit() {
    let mut fixture = Fixture::new();
    let forks = create_table_and_forks(&mut fixture, Arc::new(|| tokio::time::Instant::now().into_std()));
    let _open = forks.open(&ForkOptions::default()).unwrap();
    for bytes in [2_000_000, 2_000_000, 100_000, 100_000] {
        fixture.execute(&format!("INSERT INTO t VALUES(zeroblob({bytes}))"));
        run_maintenance(&mut fixture).await;
    }
    assert!(forks.has_open_snapshots());

    fixture.applier().set_wal_budget(WalBudget::Claimed);
    assert!(!fixture.applier().reclaim_wal());
    run_maintenance(&mut fixture).await;
    assert!(forks.has_open_snapshots());

    fixture.applier().set_wal_budget(WalBudget::Bytes(0));
    run_maintenance(&mut fixture).await;
    assert!(!forks.has_open_snapshots());
    assert!(fixture.wal_bytes() < 16 * FRAME_BYTES);

    // Aborting a transaction would not free any space while the WAL is small.
    let _next = forks.open(&ForkOptions::default()).unwrap();
    fixture.execute("INSERT INTO t VALUES(zeroblob(100000))");
    run_maintenance(&mut fixture).await;
    assert!(forks.has_open_snapshots());
}

#[tokio::test(start_paused = true)]
async fn discarding_a_commit_does_not_count_as_a_wal_restart() {
    let mut fixture = Fixture::new();
    let now = Instant::now();
    let forks = create_table_and_forks(&mut fixture, Arc::new(move || now));
    let pause = fixture.applier().checkpoints.options().pause.clone();
    let _blocking = forks.open(&ForkOptions::default()).unwrap();
    fixture.execute("INSERT INTO t VALUES(zeroblob(2000000))");
    assert!(pause.is_active());
    let entry = make_write_entry(fixture.next_index(), make_execute_request(&["INSERT INTO t VALUES(1)"]));
    let transaction = fixture.applier().execute_ahead(entry, i64::MAX).unwrap();
    transaction.commit().unwrap();
    run_maintenance(&mut fixture).await;

    // The pause did not help, so another one may begin only after some progress or a restart.
    fixture.applier().discard_pending_commits().unwrap();
    fixture.applier().checkpoints.wait_for_backfill();
    fixture.applier().advance_checkpoint().unwrap();
    assert!(!pause.is_active());
}

#[tokio::test(start_paused = true)]
async fn write_that_needs_the_space_of_the_wal_aborts_transactions() {
    let mut fixture = Fixture::new();
    let forks = create_table_and_forks(&mut fixture, Arc::new(|| tokio::time::Instant::now().into_std()));
    let _open = forks.open(&ForkOptions::default()).unwrap();
    assert!(!fixture.applier().reclaim_wal());
    fixture.execute("INSERT INTO t VALUES(zeroblob(400000))");
    assert!(fixture.applier().reclaim_wal());
    run_maintenance(&mut fixture).await;
    assert!(!forks.has_open_snapshots());
    assert!(fixture.wal_bytes() < 16 * FRAME_BYTES);
    assert!(!fixture.applier().reclaim_wal());
}

/// While a reader pins the WAL, the WAL is fsynced periodically but not excessively. This bounds the data that the next
/// checkpoint has to fsync, no matter how long the reader keeps its snapshot open.
#[test]
fn pinned_wal_is_synced_as_it_grows() {
    for backfill in [BackfillMode::Inline, BackfillMode::Thread] {
        let mut fixture = Fixture::new();
        let counters = Arc::new(WalCounters::default());
        let dir = fixture.generations.current().db_dir().to_owned();
        disk::install_faults(&dir, counters.clone());
        fixture.reopen_with_checkpoints(make_options(THRESHOLD_FRAMES, backfill));
        fixture.execute("CREATE TABLE t(a INTEGER PRIMARY KEY, b)");
        let reader = pin_snapshot(&fixture);

        for _ in 0..2500 {
            fixture.execute("INSERT INTO t(b) VALUES(zeroblob(3000))");
            fixture.applier().advance_checkpoint().unwrap();
            // Let a background backfill finish before the next batch.
            fixture.applier().checkpoints.wait_for_backfill();
        }

        let frames = counters.written.load(Ordering::Relaxed) / FRAME_BYTES;
        let unsynced_max = counters.unsynced_max.load(Ordering::Relaxed);
        let syncs = counters.syncs.load(Ordering::Relaxed);
        assert!(
            unsynced_max < u64::from(2 * THRESHOLD_FRAMES) * FRAME_BYTES,
            "{unsynced_max} bytes were unsynced, with {frames} frames written"
        );
        assert!(
            syncs < frames / u64::from(THRESHOLD_FRAMES / 4),
            "{syncs} fsyncs for {frames} frames"
        );
        drop(reader);
        disk::remove_faults(&dir);
    }
}
