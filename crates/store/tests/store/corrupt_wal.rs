//! Tests that a single node keeps the log that repairs a corrupt WAL frame, and what a node leaves on disk when it stops.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use common::responses::cluster::WriteMode;
use protocol::entry::LoadFormat;
use protocol::request::ReadLevel;
use store::config::Config;
use store::environment::Runner;
use store::{Error, Node};
use tokio::time::{sleep, timeout};

use crate::crashes::copy_dir;
use crate::load::{append_chunks, finish_load, split_into_chunks};
use crate::page_checksums::{database_path, flip_text, restart};
use crate::support::{Cluster, TIMEOUT, execute, execute_ok, query, reopen_with_runner, wait_for};
use crate::write_pause::set_writes;

const KIB: u64 = 1024;
const WATERMARK_BYTES: u64 = 64 * 1024 * KIB;
const SECOND: Duration = Duration::from_secs(1);
const PRICE: &str = "price-100";
const SELECT_PRICE: &str = "SELECT value FROM price";

/// When the node finds the corrupt frame.
#[derive(Clone, Copy)]
enum Detection {
    ByQuery,
    NotYet,
}

fn wal_path(dir: &Path) -> PathBuf {
    database_path(dir).with_extension("sqlite-wal")
}

/// Starts a single node that has [`PRICE`] only in its WAL and in its log.
async fn start_node() -> (Cluster, Node) {
    start_node_with(|_| ()).await
}

async fn start_node_with(change: impl Fn(&mut Config)) -> (Cluster, Node) {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a"], |config| {
        config.disk_watermark = WATERMARK_BYTES;
        config.log.segment_bytes = 64 * KIB;
        config.snapshot_entries = 16;
        change(config);
    })
    .await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE price(value)", "CREATE TABLE reading(value)"]).await;
    execute_ok(&node, &[&format!("INSERT INTO price VALUES('{PRICE}')")]).await;
    (cluster, node)
}

async fn start_node_with_corrupt_frame(detection: Detection) -> (Cluster, Node) {
    let (cluster, node) = start_node().await;
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    flip_text(&wal_path(cluster.dirs[0].path()), PRICE);
    if let Detection::ByQuery = detection {
        query(&node, SELECT_PRICE, ReadLevel::None).await.unwrap_err();
    }
    (cluster, node)
}

/// Adds 20 kB to the log, and one page to the database.
async fn insert_reading(node: &Node) -> Result<(), Error> {
    let sql = format!(
        "INSERT INTO reading VALUES(zeroblob(4000)) /* {} */",
        "x".repeat(20_000)
    );
    execute(node, &[&sql]).await.map(drop)
}

/// Adds a reading that is large enough to start a checkpoint, if `snapshot_wal_bytes` is 400,000.
async fn insert_large_reading(node: &Node) {
    execute_ok(node, &["INSERT INTO reading VALUES(zeroblob(500000))"]).await;
}

/// Adds 30 readings, which is more than a routine purge retains, but does not start a checkpoint.
async fn insert_small_readings(node: &Node) {
    for _ in 0..30 {
        execute_ok(node, &["INSERT INTO reading VALUES(1)"]).await;
    }
}

/// Starts a node whose next write restarts its WAL, and returns the index of its last entry too. It has one reading.
async fn start_node_after_checkpoint() -> (Cluster, Node, u64) {
    let (cluster, node) = start_node_with(|config| config.snapshot_wal_bytes = 400_000).await;
    insert_large_reading(&node).await;
    sleep(5 * SECOND).await;
    let index = node.status().applied.index;
    (cluster, node, index)
}

/// Adds a reading, and corrupts its WAL frame. Returns the index of its entry.
async fn insert_corrupt_reading(cluster: &Cluster, node: &Node) -> u64 {
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    let reply = execute_ok(node, &["INSERT INTO reading VALUES('value-200')"]).await;
    flip_text(&wal_path(cluster.dirs[0].path()), "value-200");
    reply.index
}

/// Opens a snapshot that keeps checkpoints from copying the later frames, as a backup does.
fn open_reader(cluster: &Cluster) -> rusqlite::Connection {
    let path = database_path(cluster.dirs[0].path());
    let reader = rusqlite::Connection::open_with_flags(path, rusqlite::OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    reader.execute_batch("BEGIN").unwrap();
    reader.query_row(SELECT_PRICE, [], |_| Ok(())).unwrap();
    reader
}

async fn assert_has_every_write(node: &Node, reading_count: usize) {
    node.wait_ready(TIMEOUT).await.unwrap();
    assert_eq!(query(node, SELECT_PRICE, ReadLevel::Weak).await.unwrap(), [PRICE]);
    let readings = query(node, "SELECT rowid FROM reading", ReadLevel::Weak).await.unwrap();
    assert_eq!(readings.len(), reading_count);
}

async fn assert_restart_repairs(mut cluster: Cluster, node: Node, reading_count: usize) {
    sleep(5 * SECOND).await;
    drop(node);
    let node = restart(&mut cluster, "a", |_| ()).await;
    assert_has_every_write(&node, reading_count).await;
}

/// Restarts the node with the database files that it has now, as if it had been killed. `readers` are dropped after the
/// files have been copied.
async fn restart_after_crash(cluster: &mut Cluster, readers: Vec<rusqlite::Connection>) -> Node {
    let copy = tempfile::tempdir().unwrap();
    copy_dir(&cluster.dirs[0].path().join("db"), copy.path());
    drop(readers);
    restart(cluster, "a", |dir| {
        fs::remove_dir_all(dir.join("db")).unwrap();
        copy_dir(copy.path(), &dir.join("db"));
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn full_disk_rejects_writes_instead_of_purging_the_log() {
    for detection in [Detection::ByQuery, Detection::NotYet] {
        let (cluster, node) = start_node_with_corrupt_frame(detection).await;
        cluster.network.conditions.lock().log_capacities = [("a".to_owned(), WATERMARK_BYTES + 384 * KIB)].into();
        let mut reading_count = 0;
        let error = loop {
            match insert_reading(&node).await {
                Ok(()) => reading_count += 1,
                Err(error) => break error,
            }
            assert_eq!(node.status().purged, 0);
            sleep(SECOND / 5).await;
        };
        assert!(error.is_disk_full(), "{error}");
        assert_restart_repairs(cluster, node, reading_count).await;
    }
}

#[tokio::test(start_paused = true)]
async fn pause_fails_promptly_and_advises_a_restart() {
    for detection in [Detection::ByQuery, Detection::NotYet] {
        let (cluster, node) = start_node_with_corrupt_frame(detection).await;
        let index = set_writes(&node, WriteMode::Paused).await;
        let discarded = timeout(SECOND, node.snapshots().discard_through(index)).await;
        let error = discarded.unwrap().unwrap_err();
        assert!(error.to_string().contains("restart the node"), "{error}");
        assert_restart_repairs(cluster, node, 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn snapshots_keep_the_log() {
    for detection in [Detection::ByQuery, Detection::NotYet] {
        let (cluster, node) = start_node_with_corrupt_frame(detection).await;
        for _ in 0..50 {
            insert_reading(&node).await.unwrap();
        }
        node.snapshots().take(None).await.unwrap();
        node.storage().compact_log().await.unwrap();
        let error = node.snapshots().take(Some(0)).await.unwrap_err();
        assert!(error.to_string().contains("restart the node"), "{error}");
        assert_restart_repairs(cluster, node, 50).await;
    }
}

#[tokio::test(start_paused = true)]
async fn routine_purge_keeps_every_entry_since_the_wal_restarted() {
    let (mut cluster, node, index) = start_node_after_checkpoint().await;
    execute_ok(&node, &["INSERT INTO reading VALUES('value-200')"]).await;
    insert_small_readings(&node).await;
    node.snapshots().take(None).await.unwrap();
    sleep(5 * SECOND).await;
    let purged = node.status().purged;

    // No verification could have found this corruption.
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    flip_text(&wal_path(cluster.dirs[0].path()), "value-200");
    drop(node);
    let node = restart_after_crash(&mut cluster, Vec::new()).await;
    assert_has_every_write(&node, 32).await;
    assert_eq!(purged, index);
}

#[tokio::test(start_paused = true)]
async fn routine_purge_waits_for_the_restart_that_follows_a_checkpoint() {
    let (cluster, node) = start_node_with(|config| config.snapshot_wal_bytes = 400_000).await;
    insert_small_readings(&node).await;
    insert_large_reading(&node).await;
    node.snapshots().take(None).await.unwrap();
    sleep(5 * SECOND).await;
    assert!(fs::metadata(database_path(cluster.dirs[0].path())).unwrap().len() > 500_000);
    assert_eq!(node.status().purged, 0);

    insert_reading(&node).await.unwrap();
    wait_for("the purge", || (node.status().purged > 0).then_some(())).await;
}

/// Starts a node for which 50 readings are a long log, but too few pages for a checkpoint.
async fn start_node_with_short_log() -> (Cluster, Node) {
    start_node_with(|config| config.wal_held_log_bytes_max = 256 * KIB).await
}

/// Adds 50 readings, and lets the node become idle.
async fn lengthen_log(node: &Node) {
    for _ in 0..50 {
        insert_reading(node).await.unwrap();
    }
    sleep(5 * SECOND).await;
}

#[tokio::test(start_paused = true)]
async fn wal_restarts_when_it_holds_back_much_of_the_log() {
    let (mut cluster, node) = start_node_with_short_log().await;
    for _ in 0..3 {
        let index = node.status().applied.index;
        lengthen_log(&node).await;
        assert!(node.status().purged > index, "{index}");
    }

    // The log still has every entry since the last restart.
    insert_corrupt_reading(&cluster, &node).await;
    insert_small_readings(&node).await;
    sleep(5 * SECOND).await;
    drop(node);
    let node = restart_after_crash(&mut cluster, Vec::new()).await;
    assert_has_every_write(&node, 181).await;
}

#[tokio::test(start_paused = true)]
async fn wal_of_a_long_log_restarts_after_its_reader_has_finished() {
    let (cluster, node) = start_node_with_short_log().await;
    let reader = open_reader(&cluster);
    lengthen_log(&node).await;
    assert_eq!(node.status().purged, 0);

    drop(reader);
    wait_for("the purge", || (node.status().purged > 0).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn long_log_is_kept_if_the_wal_has_a_corrupt_frame() {
    let (cluster, node) = start_node_with_short_log().await;
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    flip_text(&wal_path(cluster.dirs[0].path()), PRICE);
    lengthen_log(&node).await;
    assert_eq!(node.status().purged, 0);
    assert_restart_repairs(cluster, node, 50).await;
}

/// Returns bytes that change whenever the WAL restarts.
fn read_wal_header(cluster: &Cluster) -> Vec<u8> {
    fs::read(wal_path(cluster.dirs[0].path())).unwrap()[..32].to_vec()
}

const LOAD_ID: u64 = 7;
const DUMP: &[u8] = b"CREATE TABLE product AS SELECT 'loaded' AS name;";

/// Uploads [`DUMP`] without ending its load. Returns the index of the entry before its chunk.
async fn begin_load(node: &Node) -> u64 {
    let index = node.status().applied.index;
    append_chunks(node, &split_into_chunks(LOAD_ID, DUMP)).await;
    index
}

async fn end_load(node: &Node, form: LoadFormat) {
    assert!(!finish_load(node, LOAD_ID, DUMP, form).await.has_error());
}

/// Adds 30 readings, and returns the index through which a routine purge has then removed the log.
async fn purge_routinely(node: &Node) -> u64 {
    insert_small_readings(node).await;
    node.snapshots().take(None).await.unwrap();
    sleep(5 * SECOND).await;
    node.status().purged
}

/// Like [`purge_routinely`], after a checkpoint and a restart of the WAL.
async fn purge_after_wal_restart(node: &Node) -> u64 {
    execute_ok(node, &["INSERT INTO reading VALUES(zeroblob(2000000))"]).await;
    sleep(5 * SECOND).await;
    purge_routinely(node).await
}

/// Starts a node whose WAL has restarted during an unfinished load. Also returns the result of [`begin_load`].
async fn start_node_during_load() -> (Cluster, Node, u64) {
    let (cluster, node) = start_node_with(|config| config.snapshot_wal_bytes = 1_900_000).await;
    let before_load = begin_load(&node).await;
    purge_after_wal_restart(&node).await;
    (cluster, node, before_load)
}

#[tokio::test(start_paused = true)]
async fn log_repairs_a_load_that_began_before_the_wal_restarted() {
    for has_crashed_before in [false, true] {
        let (mut cluster, mut node, _) = start_node_during_load().await;
        execute_ok(&node, &["INSERT INTO reading VALUES('value-200')"]).await;
        end_load(&node, LoadFormat::Sql).await;
        purge_routinely(&node).await;
        if has_crashed_before {
            drop(node);
            node = restart_after_crash(&mut cluster, Vec::new()).await;
            node.wait_ready(TIMEOUT).await.unwrap();
            purge_routinely(&node).await;
        }
        cluster.network.expects_corruption.store(true, Ordering::Relaxed);
        flip_text(&wal_path(cluster.dirs[0].path()), "value-200");
        drop(node);
        let node = restart_after_crash(&mut cluster, Vec::new()).await;
        node.wait_ready(TIMEOUT).await.unwrap();
        let loaded = query(&node, "SELECT name FROM product", ReadLevel::Weak).await;
        assert_eq!(loaded.unwrap(), ["loaded"], "{has_crashed_before}");
    }
}

#[tokio::test(start_paused = true)]
async fn load_holds_the_log_until_the_wal_has_restarted_after_its_end() {
    let (_cluster, node, before_load) = start_node_during_load().await;
    assert_eq!(node.status().purged, before_load);
    end_load(&node, LoadFormat::Sql).await;
    assert_eq!(purge_routinely(&node).await, before_load);
    assert!(purge_after_wal_restart(&node).await > before_load);
}

#[tokio::test(start_paused = true)]
async fn canceled_load_releases_the_log() {
    let (_cluster, node, before_load) = start_node_during_load().await;
    end_load(&node, LoadFormat::Cancel).await;
    wait_for("the purge", || (node.status().purged > before_load).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn wal_restarts_after_a_load_whose_chunks_a_forced_purge_has_removed() {
    let (cluster, node, before_load) = start_node_during_load().await;
    node.snapshots().take(Some(0)).await.unwrap();
    wait_for("the purge", || (node.status().purged > before_load).then_some(())).await;
    let header = read_wal_header(&cluster);
    end_load(&node, LoadFormat::Sql).await;
    wait_for("the restart", || (read_wal_header(&cluster) != header).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn unfinished_load_does_not_restart_the_wal() {
    let (cluster, node) = start_node_with_short_log().await;
    let header = read_wal_header(&cluster);
    begin_load(&node).await;
    lengthen_log(&node).await;
    assert_eq!(read_wal_header(&cluster), header);

    end_load(&node, LoadFormat::Sql).await;
    wait_for("the purge", || (node.status().purged > 0).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn startup_remembers_a_restart_of_the_wal_but_not_a_checkpoint() {
    for has_reader in [false, true] {
        let (mut cluster, node) = start_node().await;
        // A stop runs a checkpoint, after which only a reader keeps the WAL from restarting.
        let reader = has_reader.then(|| open_reader(&cluster));
        let expected = if has_reader { 0 } else { node.status().applied.index };
        let mut config = cluster.stop(&node).await;
        drop(node);
        config.snapshot_entries = 16;
        let node = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
        node.wait_ready(TIMEOUT).await.unwrap();
        insert_small_readings(&node).await;
        node.snapshots().take(None).await.unwrap();
        sleep(5 * SECOND).await;
        assert_eq!(node.status().purged, expected, "{has_reader}");
        drop(reader);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_forced_purge_beyond_the_restart_reads_the_wal() {
    let (cluster, node, index) = start_node_after_checkpoint().await;
    insert_corrupt_reading(&cluster, &node).await;
    insert_small_readings(&node).await;

    // A verification would find the corrupt frame, and prevent these purges.
    node.snapshots().take(None).await.unwrap();
    wait_for("the purge", || (node.status().purged == index).then_some(())).await;
    let trailing = node.status().applied.index - index;
    node.snapshots().take(Some(trailing)).await.unwrap();
    sleep(5 * SECOND).await;
    node.snapshots().check_can_purge().unwrap();

    let error = node.snapshots().take(Some(trailing - 1)).await.unwrap_err();
    assert!(error.to_string().contains("restart the node"), "{error}");
    assert_restart_repairs(cluster, node, 32).await;
}

#[tokio::test(start_paused = true)]
async fn purge_finds_a_corrupt_frame_that_no_checkpoint_can_reach() {
    let (cluster, node) = start_node().await;
    let reader = open_reader(&cluster);
    let index = insert_corrupt_reading(&cluster, &node).await;

    let error = node.snapshots().discard_through(index).await.unwrap_err();
    assert!(error.to_string().contains("restart the node"), "{error}");
    drop(reader);
    assert_restart_repairs(cluster, node, 1).await;
}

#[tokio::test(start_paused = true)]
async fn snapshots_keep_the_log_while_a_reader_holds_an_oversized_wal() {
    let (mut cluster, node) = start_node_with(|config| config.snapshot_wal_bytes = 40_000).await;
    let reader = open_reader(&cluster);
    for _ in 0..50 {
        insert_reading(&node).await.unwrap();
    }
    insert_corrupt_reading(&cluster, &node).await;
    for _ in 0..50 {
        insert_reading(&node).await.unwrap();
    }
    node.snapshots().take(None).await.unwrap();
    sleep(5 * SECOND).await;
    drop(node);
    let node = restart_after_crash(&mut cluster, vec![reader]).await;
    assert_has_every_write(&node, 101).await;
}

#[tokio::test(start_paused = true)]
async fn corrupt_frame_that_a_write_has_replaced_does_not_outlive_a_routine_checkpoint() {
    let (mut cluster, node) = start_node_with(|config| config.snapshot_wal_bytes = 400_000).await;
    // With a complete log, the node would rebuild its database.
    node.snapshots().take(Some(0)).await.unwrap();
    insert_corrupt_reading(&cluster, &node).await;
    // No later write restarts the WAL.
    insert_large_reading(&node).await;
    sleep(5 * SECOND).await;
    assert!(fs::metadata(database_path(cluster.dirs[0].path())).unwrap().len() > 500_000);
    drop(node);
    let node = restart_after_crash(&mut cluster, Vec::new()).await;
    assert_has_every_write(&node, 2).await;
}

#[tokio::test(start_paused = true)]
async fn no_checkpoint_passes_a_corrupt_frame_during_a_backup() {
    let (mut cluster, node) = start_node_with(|config| config.snapshot_wal_bytes = 400_000).await;
    node.snapshots().take(Some(0)).await.unwrap();
    insert_corrupt_reading(&cluster, &node).await;
    insert_reading(&node).await.unwrap();
    let reader = open_reader(&cluster);
    insert_large_reading(&node).await;
    sleep(5 * SECOND).await;
    drop(node);
    let node = restart(&mut cluster, "a", |_| drop(reader)).await;
    assert_has_every_write(&node, 3).await;
}

#[tokio::test(start_paused = true)]
async fn stop_removes_a_corrupt_frame_that_a_checkpoint_has_just_found() {
    let (mut cluster, node) = start_node_with(|config| config.snapshot_wal_bytes = 400_000).await;
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    execute_ok(&node, &["INSERT INTO reading VALUES('value-200')"]).await;
    node.snapshots().take(Some(0)).await.unwrap();
    flip_text(&wal_path(cluster.dirs[0].path()), "value-200");
    insert_large_reading(&node).await;
    wait_for("the checkpoint", || {
        node.status().health.checksums.has_corrupt_page.then_some(())
    })
    .await;
    drop(node);
    let node = restart(&mut cluster, "a", |_| ()).await;
    assert_has_every_write(&node, 2).await;
}

#[tokio::test(start_paused = true)]
async fn restart_repairs_a_frame_that_only_the_last_checkpoint_finds() {
    let (cluster, node) = start_node_with_corrupt_frame(Detection::NotYet).await;
    insert_reading(&node).await.unwrap();
    assert_restart_repairs(cluster, node, 1).await;
}

#[tokio::test(start_paused = true)]
async fn corrupt_frame_that_a_write_has_replaced_does_not_outlive_the_last_checkpoint() {
    let (cluster, node) = start_node().await;
    node.snapshots().take(Some(0)).await.unwrap();
    flip_text(&wal_path(cluster.dirs[0].path()), PRICE);
    // The writer still has the intact page in its cache.
    execute_ok(
        &node,
        &[
            "UPDATE price SET value=''",
            &format!("UPDATE price SET value='{PRICE}'"),
        ],
    )
    .await;
    assert_restart_repairs(cluster, node, 0).await;
}

#[tokio::test(start_paused = true)]
async fn database_file_of_a_stopped_node_has_every_write() {
    let (mut cluster, node) = start_node().await;
    // This leaves an idle snapshot open.
    query(&node, SELECT_PRICE, ReadLevel::None).await.unwrap();
    insert_reading(&node).await.unwrap();
    drop(node);
    let node = restart(&mut cluster, "a", |dir| {
        let copy = tempfile::tempdir().unwrap();
        let path = copy.path().join("copy.sqlite");
        fs::copy(dir.join("db.sqlite"), &path).unwrap();
        let connection = rusqlite::Connection::open(path).unwrap();
        let price: String = connection.query_row(SELECT_PRICE, [], |row| row.get(0)).unwrap();
        assert_eq!(price, PRICE);
        connection.query_row("SELECT * FROM reading", [], |_| Ok(())).unwrap();
        assert!(fs::metadata(wal_path(dir)).unwrap().len() > 0);
    })
    .await;
    assert!(!node.status().health.checksums.is_unconfirmed);
}
