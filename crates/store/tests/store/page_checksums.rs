//! Tests what a cluster does when a node's disk corrupts a page, or when another program changes a stopped node's
//! files.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::request::ReadLevel;
use sqlite::storage::disk;
use sqlite::storage::disk::{FaultAction, FileFaults};
use store::config::Config;
use store::environment::Runner;
use store::error::DiscardedWrite;
use store::member::Leadership;
use store::recovery::check::accept_database;
use store::{Error, Node};

use crate::support::{Cluster, TIMEOUT, execute, execute_ok, open_with_runner, query, reopen_with_runner, wait_for};

const PRICE: &str = "price-100";
const SELECT_PRICE: &str = "SELECT value FROM price";
const COPY_PRICE: &str = "INSERT INTO invoice SELECT value FROM price";

pub fn database_path(dir: &Path) -> PathBuf {
    dir.join("db.sqlite").canonicalize().unwrap()
}

/// Forms a cluster whose nodes have [`PRICE`] in their database files, but neither in their WALs nor in their logs.
pub async fn form_cluster_with_price(names: &[&str]) -> Cluster {
    let cluster = Cluster::form_with_runner(Runner::Inline, names, |config| config.snapshot_wal_bytes = 40_000).await;
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    let leader = cluster.leader().await;
    let schema = [
        "CREATE TABLE price(value)",
        "CREATE TABLE invoice(value)",
        "CREATE TABLE filler(value)",
    ];
    execute_ok(&leader, &schema).await;
    execute_ok(&leader, &[&format!("INSERT INTO price VALUES('{PRICE}')")]).await;
    for _ in 0..30 {
        let last = execute_ok(&leader, &["INSERT INTO filler VALUES(zeroblob(3000))"])
            .await
            .index;
        cluster.assert_converged(last).await;
    }
    for node in &cluster.nodes {
        node.snapshots().take(Some(0)).await.unwrap();
        wait_for("a purge", || (node.status().purged > 0).then_some(())).await;
    }
    cluster
}

/// Flips a bit in each occurrence of `text` in the file at `path`. It must not be the main file of an open database,
/// because closing that file would release this process's locks.
pub fn flip_text(path: &Path, text: &str) {
    let bytes = fs::read(path).unwrap();
    let offsets = Vec::from_iter((0..bytes.len()).filter(|at| bytes[*at..].starts_with(text.as_bytes())));
    assert!(!offsets.is_empty(), "{text} is not in {}", path.display());
    let file = fs::File::options().write(true).open(path).unwrap();
    for offset in offsets {
        file.write_all_at(&[bytes[offset] ^ 1], offset as u64).unwrap();
    }
}

/// Changes [`PRICE`] in the data directory `dir` of a stopped node.
pub fn flip_price(dir: &Path) {
    flip_text(&database_path(dir), PRICE);
}

/// Deletes the page checksums in the data directory `dir`, and leaves no space for new ones.
pub fn leave_no_space_for_sums(dir: &Path) {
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
    fs::remove_file(database_path(dir).with_extension("sums")).unwrap();
    disk::install_faults(dir, Arc::new(NoSpaceForSums));
}

/// Makes every checkpoint of some nodes fail for lack of disk space until it is dropped, so that a stop leaves their
/// latest writes only in the WAL.
pub struct FailingCheckpoints(Vec<PathBuf>);

impl FailingCheckpoints {
    pub fn install(nodes: &[Node]) -> Self {
        struct NoSpace;
        impl FileFaults for NoSpace {
            fn on_write(&self, _: &Path, _: u64, _: &[u8]) -> FaultAction {
                FaultAction::Full
            }
        }
        // A checkpoint writes this file before it copies anything.
        let floors = Vec::from_iter(nodes.iter().map(|node| node.status().database.with_extension("floor")));
        for floor in &floors {
            disk::install_faults(floor, Arc::new(NoSpace));
        }
        Self(floors)
    }
}

impl Drop for FailingCheckpoints {
    fn drop(&mut self) {
        self.0.iter().for_each(|floor| disk::remove_faults(floor));
    }
}

/// Runs `sql` on a stopped node's database, as the `sqlite3` shell would.
fn run_outside(dir: &Path, sql: &str) {
    rusqlite::Connection::open(database_path(dir))
        .unwrap()
        .execute_batch(sql)
        .unwrap();
}

async fn stop_named(cluster: &mut Cluster, name: &str) -> Config {
    let node = cluster
        .nodes
        .iter()
        .find(|node| node.peer().name == name)
        .unwrap()
        .clone();
    cluster.stop(&node).await
}

async fn start(cluster: &mut Cluster, config: Config) -> Node {
    let node = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
    cluster.nodes.push(node.clone());
    node
}

/// Stops the node `name`, calls `change` with its data directory, and starts it again.
pub async fn restart(cluster: &mut Cluster, name: &str, change: impl FnOnce(&Path)) -> Node {
    let config = stop_named(cluster, name).await;
    change(&config.dir);
    start(cluster, config).await
}

async fn assert_price_is_unreadable(node: &Node) {
    node.wait_ready(TIMEOUT).await.unwrap();
    let error = query(node, SELECT_PRICE, ReadLevel::None).await.unwrap_err();
    assert!(format!("{error:?}").contains("failed its checksum"), "{error:?}");
}

async fn wait_for_resync(node: &Node) {
    wait_for("a resync", || (node.status().health.resyncs == 1).then_some(())).await;
    wait_for("a repair", || node.status().health.corruption.is_none().then_some(())).await;
}

async fn wait_for_confirmation(node: &Node) {
    wait_for("a confirmation", || {
        (!node.status().health.checksums.is_unconfirmed).then_some(())
    })
    .await;
}

/// Copies the price as soon as a leader accepts that, and asserts that every node has the right value.
async fn assert_price_is_copied(cluster: &Cluster) {
    let wait = test_wait::Wait::start();
    let last = loop {
        match execute(&cluster.leader().await, &[COPY_PRICE]).await {
            Ok(reply) if reply.error.is_none() && reply.outcomes[0].error().is_none() => break reply.index,
            rejected => wait.pause(format!("a write: {rejected:?}")).await,
        }
    };
    for node in &cluster.nodes {
        let read = async || query(node, "SELECT value FROM invoice", ReadLevel::None).await.ok();
        node.wait_applied(last, TIMEOUT).await.ok();
        while read().await.is_none_or(|rows| rows != [PRICE]) {
            wait.pause(format!("the price on {}: {:?}", node.peer().name, read().await))
                .await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn follower_with_a_corrupt_page_resyncs() {
    let mut cluster = form_cluster_with_price(&["a", "b", "c"]).await;
    let name = cluster.follower().await.peer().name.clone();
    let node = restart(&mut cluster, &name, flip_price).await;
    assert_price_is_unreadable(&node).await;
    wait_for_resync(&node).await;
    assert!(node.status().health.last_quarantine.contains("failed its checksum"));
    assert_price_is_copied(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn follower_that_needs_a_corrupt_page_for_an_entry_resyncs() {
    let mut cluster = form_cluster_with_price(&["a", "b", "c"]).await;
    let name = cluster.follower().await.peer().name.clone();
    let node = restart(&mut cluster, &name, flip_price).await;
    assert_price_is_copied(&cluster).await;
    wait_for_resync(&node).await;
}

#[tokio::test(start_paused = true)]
async fn leader_logs_no_value_from_a_corrupt_page() {
    for names in [&["a", "b"][..], &["a", "b", "c"]] {
        let mut cluster = form_cluster_with_price(names).await;
        let node = restart(&mut cluster, "a", flip_price).await;
        let wait = test_wait::Wait::start();
        while !node.is_leader(Leadership::Active) {
            cluster
                .leader()
                .await
                .handover()
                .transfer_leadership(Some("a"), TIMEOUT)
                .await
                .ok();
            wait.pause("the transfer").await;
        }
        assert_price_is_copied(&cluster).await;
        wait_for_resync(&node).await;
    }
}

#[tokio::test(start_paused = true)]
async fn sole_voter_serves_its_other_pages_until_the_file_is_accepted() {
    let mut cluster = form_cluster_with_price(&["a"]).await;
    let node = restart(&mut cluster, "a", flip_price).await;
    assert_price_is_unreadable(&node).await;
    let error = execute(&node, &["INSERT INTO invoice VALUES('discarded')", COPY_PRICE])
        .await
        .unwrap_err();
    assert!(
        matches!(error, Error::Discarded(DiscardedWrite::CorruptPage(_))),
        "{error}"
    );
    execute_ok(&node, &["INSERT INTO invoice VALUES('by hand')"]).await;
    drop(node);
    // The rebuild after another program's checkpoint must not accept the page.
    let node = restart(&mut cluster, "a", |dir| run_outside(dir, "SELECT * FROM invoice")).await;
    assert!(node.status().health.corruption.is_some());
    assert_price_is_unreadable(&node).await;
    drop(node);
    let node = restart(&mut cluster, "a", |dir| accept_database(dir).unwrap()).await;
    node.wait_ready(TIMEOUT).await.unwrap();
    wait_for_confirmation(&node).await;
    let all = "SELECT value FROM price UNION ALL SELECT value FROM invoice";
    assert_eq!(
        query(&node, all, ReadLevel::Weak).await.unwrap(),
        ["qrice-100", "by hand"]
    );
    assert_eq!(node.status().health.corruption, None);
}

#[tokio::test(start_paused = true)]
async fn sole_voter_does_not_accept_corruption_after_another_program_has_read_its_file() {
    for has_complete_checkpoint in [true, false] {
        let mut cluster = form_cluster_with_price(&["a"]).await;
        execute_ok(&cluster.leader().await, &["INSERT INTO invoice VALUES('latest')"]).await;
        let failing = (!has_complete_checkpoint).then(|| FailingCheckpoints::install(&cluster.nodes));
        let node = restart(&mut cluster, "a", |dir| {
            drop(failing);
            flip_price(dir);
            run_outside(dir, "SELECT * FROM invoice");
        })
        .await;
        assert_price_is_unreadable(&node).await;
        // The pages that the other program has copied from the WAL are intact.
        let invoices = query(&node, "SELECT value FROM invoice", ReadLevel::Weak).await;
        assert_eq!(invoices.unwrap(), ["latest"]);
    }
}

#[tokio::test(start_paused = true)]
async fn node_stops_if_the_fsync_of_a_state_file_fails() {
    let mut cluster = form_cluster_with_price(&["a"]).await;
    let node = restart(&mut cluster, "a", |dir| {
        flip_price(dir);
        // This device accepts writes, but rejects an fsync.
        std::os::unix::fs::symlink("/dev/null", dir.join("corruption.new")).unwrap();
    })
    .await;
    assert_price_is_unreadable(&node).await;
    let cause = tokio::time::timeout(TIMEOUT, node.wait_stopped()).await.unwrap();
    assert!(cause.to_string().contains("corruption.new"), "{cause}");
}

#[tokio::test(start_paused = true)]
async fn sole_voter_that_needs_a_corrupt_page_to_start_names_the_page_and_the_remedies() {
    let mut cluster = form_cluster_with_price(&["a"]).await;
    let config = stop_named(&mut cluster, "a").await;
    // Move the schema from the WAL to the file.
    run_outside(&config.dir, "SELECT * FROM invoice");
    start(&mut cluster, config).await;
    execute_ok(&cluster.leader().await, &["INSERT INTO invoice VALUES(1)"]).await;
    let config = stop_named(&mut cluster, "a").await;
    flip_text(&database_path(&config.dir), "filler(value)");
    let error = open_with_runner(Runner::Inline, config, &cluster.network)
        .await
        .err()
        .unwrap();
    assert!(matches!(error, Error::DataDir(_)), "{error}");
    for text in ["page 1 failed its checksum", "restore a backup", "--accept"] {
        assert!(error.to_string().contains(text), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn reading_every_stopped_node_causes_no_resync() {
    let mut cluster = form_cluster_with_price(&["a", "b", "c"]).await;
    cluster.network.expects_corruption.store(false, Ordering::Relaxed);
    let last = execute_ok(
        &cluster.leader().await,
        &["INSERT INTO filler VALUES('only in the WAL')"],
    )
    .await;
    cluster.assert_converged(last.index).await;
    let failing = FailingCheckpoints::install(&cluster.nodes);
    let mut configs = Vec::new();
    for name in ["a", "b", "c"] {
        configs.push(stop_named(&mut cluster, name).await);
    }
    drop(failing);
    for config in configs {
        run_outside(&config.dir, SELECT_PRICE);
        assert!(
            start(&mut cluster, config)
                .await
                .status()
                .health
                .checksums
                .is_unconfirmed
        );
    }
    assert_price_is_copied(&cluster).await;
    for node in &cluster.nodes {
        wait_for_confirmation(node).await;
        assert_eq!(node.status().health.quarantines, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn edited_nodes_do_not_lead_and_copy_a_confirmed_node() {
    let mut cluster = form_cluster_with_price(&["a", "b", "c"]).await;
    let mut configs = Vec::new();
    for name in ["a", "b", "c"] {
        configs.push(stop_named(&mut cluster, name).await);
    }
    for config in configs {
        if config.name != "c" {
            run_outside(&config.dir, "UPDATE price SET value='edited'");
        }
        start(&mut cluster, config).await;
    }
    assert_price_is_copied(&cluster).await;
    for node in &cluster.nodes[..2] {
        wait_for_resync(node).await;
        assert_eq!(query(node, SELECT_PRICE, ReadLevel::None).await.unwrap(), [PRICE]);
    }
    assert_eq!(cluster.nodes[2].status().health.quarantines, 0);
}

#[tokio::test(start_paused = true)]
async fn follower_with_a_corrupt_system_table_starts_and_resyncs() {
    for table in ["sqlite_quorlite_loads", "sqlite_quorlite_keys"] {
        let mut cluster = form_cluster_with_price(&["a", "b", "c"]).await;
        let name = cluster.follower().await.peer().name.clone();
        let node = restart(&mut cluster, &name, |dir| {
            let path = database_path(dir);
            let flags = rusqlite::OpenFlags::SQLITE_OPEN_READ_ONLY;
            let sql = "SELECT rootpage FROM sqlite_schema WHERE name=?1";
            let page: u32 = rusqlite::Connection::open_with_flags(&path, flags)
                .unwrap()
                .query_row(sql, [table], |row| row.get(0))
                .unwrap();
            let file = fs::File::options().write(true).open(path).unwrap();
            file.write_all_at(&[1], u64::from(page) * 4096 - 2000).unwrap();
        })
        .await;
        wait_for_resync(&node).await;
    }
}

#[tokio::test(start_paused = true)]
async fn received_database_is_protected_before_its_first_write() {
    let mut cluster = form_cluster_with_price(&["a", "b", "c"]).await;
    let follower = cluster.follower().await;
    let name = follower.peer().name.clone();
    follower.integrity().request_resync().await.unwrap();
    wait_for_resync(&follower).await;
    drop(follower);
    let node = restart(&mut cluster, &name, flip_price).await;
    assert!(!node.status().health.checksums.is_unconfirmed);
    assert_price_is_unreadable(&node).await;
}

#[tokio::test(start_paused = true)]
async fn each_unconfirmed_node_is_verified_without_delay() {
    let mut cluster = form_cluster_with_price(&["a", "b", "c"]).await;
    let name = cluster.follower().await.peer().name.clone();
    for _ in 0..2 {
        let node = restart(&mut cluster, &name, |dir| {
            run_outside(dir, "UPDATE price SET value='edited'")
        })
        .await;
        let started_at = tokio::time::Instant::now();
        wait_for_resync(&node).await;
        assert!(started_at.elapsed() < Duration::from_secs(20));
        tokio::time::sleep(Duration::from_secs(10)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn sole_voter_recovers_if_a_write_replaces_its_corrupt_frame() {
    let mut cluster = Cluster::form_inline(&["a"]).await;
    cluster.network.expects_corruption.store(true, Ordering::Relaxed);
    let node = cluster.leader().await;
    execute_ok(
        &node,
        &[
            "CREATE TABLE price(value)",
            &format!("INSERT INTO price VALUES('{PRICE}')"),
        ],
    )
    .await;
    node.snapshots().take(Some(0)).await.unwrap();
    flip_text(
        &database_path(cluster.dirs[0].path()).with_extension("sqlite-wal"),
        PRICE,
    );
    assert_price_is_unreadable(&node).await;
    // The writer still has the intact page in its cache.
    execute_ok(&node, &["UPDATE price SET value='price-200'"]).await;
    wait_for("a repair", || node.status().health.corruption.is_none().then_some(())).await;
    drop(node);
    let node = restart(&mut cluster, "a", |_| ()).await;
    assert_eq!(
        query(&node, SELECT_PRICE, ReadLevel::None).await.unwrap(),
        ["price-200"]
    );
}
