//! Causes each problem of the store in virtual time, and checks that it appears in time and disappears after the repair.
//! `crates/quorlited/tests/slow/problems.rs` does the same for the problems that need a whole server.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use common::responses::cluster::WriteMode;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use protocol::request::{ReadLevel, RequestKind, Statement};
use store::Node;
use store::config::Config;
use store::environment::Runner;
use store::member::{Leadership, MemberKind};
use store::node::transaction::{BeginOptions, RequestOptions, TransactionMode};
use store::problems::ProblemKind;
use store::recovery::check::accept_database;
use tokio::time::{Instant, advance, sleep};

use crate::availability::{partition, set_latencies};
use crate::disk_full::{LARGE_INSERT, SmallDisk};
use crate::logged_results::{DIFFERING_INSERT, lower_limit};
use crate::mismatches::{confirm_database, modify_database};
use crate::page_checksums;
use crate::recovery::make_recovery_voters;
use crate::support::{
    Cluster, Fault, TIMEOUT, config, execute, execute_ok, insert_until_stopped, make_read_request, open_with_runner,
    reopen_with_runner, wait_for,
};
use crate::write_pause::set_writes;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

/// A problem must appear within this time after its cause, and disappear within this time after its repair.
const REPORT_TIME_MAX: Duration = Duration::from_secs(30);

const INSERT: &str = "INSERT INTO t DEFAULT VALUES";

type Scenario = fn(Expected) -> LocalBoxFuture<'static, ()>;

#[rustfmt::skip]
const SCENARIOS: &[(ProblemKind, Scenario)] = &[
    (ProblemKind::NoLeader, |it| isolate_node_a(it, "cannot reach b at b:4002, c at c:4002").boxed_local()),
    (ProblemKind::NodeUnreachable, |it| isolate_node_a(it, "b at b:4002").boxed_local()),
    (ProblemKind::WritesPaused, |it| pause_writes(it).boxed_local()),
    (ProblemKind::ApplyPaused, |it| fill_disk_during_apply(it).boxed_local()),
    (ProblemKind::DiskFull, |it| raise_watermark(it, 1_000).boxed_local()),
    (ProblemKind::DiskUnresponsive, |it| move_away(it, "identity").boxed_local()),
    (ProblemKind::DiskUnresponsive, |it| move_away(it, "log").boxed_local()),
    (ProblemKind::DiskUnresponsive, |it| move_away(it, "db").boxed_local()),
    (ProblemKind::DiskUnresponsive, |it| replace_and_move_back(it, "log").boxed_local()),
    (ProblemKind::DiskUnresponsive, |it| replace_and_move_back(it, "db").boxed_local()),
    (ProblemKind::DataDirectoryReplaced, |it| restart_from_replacement(it).boxed_local()),
    (ProblemKind::DiskLow, |it| raise_watermark(it, 50).boxed_local()),
    (ProblemKind::ReplicaDiverged, |it| change_content_of_one_node(it).boxed_local()),
    (ProblemKind::ReplicaRepaired, |it| repair_blocked_node(it).boxed_local()),
    (ProblemKind::ResultDiffers, |it| block_followers(it, 2).boxed_local()),
    (ProblemKind::OnlyCopy, |it| block_followers(it, 0).boxed_local()),
    (ProblemKind::CommitNotReproduced, |it| give_up_result(it).boxed_local()),
    (ProblemKind::Quarantined, |it| block_resync(it).boxed_local()),
    (ProblemKind::DatabaseCorrupt, |it| make_index_stale(it).boxed_local()),
    (ProblemKind::DatabaseCorrupt, |it| corrupt_page(it).boxed_local()),
    (ProblemKind::PagesUnchecked, |it| leave_no_space_for_checksums(it).boxed_local()),
    (ProblemKind::NotReady, |it| add_stuck_replica(it).boxed_local()),
    (ProblemKind::ReplicationStalled, |it| lose_large_frames(it).boxed_local()),
    (ProblemKind::ReplicationLag, |it| slow_down_follower(it).boxed_local()),
    (ProblemKind::FrequentElections, |it| isolate_leaders(it).boxed_local()),
    (ProblemKind::SlowFsync, |it| hang_disk(it).boxed_local()),
    (ProblemKind::WriteLockHeld, |it| hold_write_lock(it).boxed_local()),
    (ProblemKind::WriteLockSaturated, |it| saturate_write_lock(it).boxed_local()),
    (ProblemKind::VerificationOverdue, |it| skip_verifications(it).boxed_local()),
    (ProblemKind::RoleFlagIgnored, |it| restart_with_the_other_role(it).boxed_local()),
    (ProblemKind::ChangesLost, |it| lose_change_log(it).boxed_local()),
    (ProblemKind::CdcBacklog, |it| withhold_changes(it).boxed_local()),
    (ProblemKind::UsersDiffer, |it| change_users_of_one_node(it).boxed_local()),
    (ProblemKind::ClockSkew, |it| skew_clock(it).boxed_local()),
    (ProblemKind::VersionMismatch, |it| upgrade_one_node(it).boxed_local()),
];

/// The kinds that have no scenario here or in the server's table.
const KINDS_WITHOUT_SCENARIO: [ProblemKind; 6] = [
    // This problem takes a minute, so `service/src/read/tests.rs` causes it in virtual time.
    ProblemKind::ReadStuck,
    // `old_copies.rs` causes this problem.
    ProblemKind::DataDirectoryOutdated,
    // `log_space.rs` causes this problem.
    ProblemKind::UnarchivedLogDiscarded,
    // `transfers.rs` causes this problem.
    ProblemKind::DiskBudgetExceeded,
    // This problem needs a small volume, so `quorlited/tests/host/mounts.rs` causes it.
    ProblemKind::ResyncNeedsSpace,
    // This problem needs a bug.
    ProblemKind::Panic,
];

/// The kind of problem that a scenario causes.
#[derive(Clone, Copy)]
struct Expected(ProblemKind);

impl Expected {
    /// Asserts that `node` reports the problem in time, with `text` in its description and in an event.
    async fn assert_appears(self, node: &Node, text: &str) {
        let name = self.0.name();
        self.wait_until(node, || {
            let mut problems = node.monitor().list_problems().into_iter();
            let mut events = node.events().list().into_iter();
            problems.any(|it| it.name == name && it.description.contains(text))
                && events.any(|it| it.is_warning && it.summary.contains(name) && it.detail.contains(text))
        })
        .await;
    }

    async fn assert_disappears(self, node: &Node) {
        self.wait_until(node, || {
            node.monitor().list_problems().iter().all(|it| it.name != self.0.name())
        })
        .await;
    }

    async fn wait_until(self, node: &Node, condition: impl Fn() -> bool) {
        let deadline = Instant::now() + REPORT_TIME_MAX;
        while !condition() {
            assert!(
                Instant::now() < deadline,
                "{:?}: {:#?}",
                self.0,
                node.monitor().list_problems()
            );
            sleep(SECOND / 10).await;
        }
    }
}

#[test]
fn each_problem_appears_in_time_and_disappears_after_the_repair() {
    for (kind, scenario) in SCENARIOS {
        // Dropping the runtime stops the nodes of the scenario.
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().start_paused(true).build().unwrap();
        runtime.block_on(scenario(Expected(*kind)));
    }
}

#[test]
fn each_problem_has_a_scenario() {
    let server_table = include_str!("../../../quorlited/tests/slow/problems.rs");
    for kind in ProblemKind::ALL {
        let has_scenario = SCENARIOS.iter().any(|(other, _)| other == kind)
            || server_table.contains(&format!("(ProblemKind::{kind:?},"));
        assert_ne!(has_scenario, KINDS_WITHOUT_SCENARIO.contains(kind), "{kind:?}");
        assert!(kind.delay() < REPORT_TIME_MAX, "{kind:?}");
    }
}

#[test]
fn troubleshooting_guide_has_one_row_per_problem() {
    let guide = include_str!("../../../../docs/operations/troubleshooting.md");
    let rows = Vec::from_iter(guide.lines().filter(|line| line.starts_with("| <a id=")));
    for (row, kind) in rows.iter().zip(ProblemKind::ALL) {
        let (name, severity) = (kind.name(), kind.severity().name());
        let expected = format!("| <a id=\"{name}\"></a>`{name}` | {severity} |");
        assert!(row.starts_with(&expected), "expected {expected}, found {row}");
    }
    assert_eq!(rows.len(), ProblemKind::ALL.len());
}

#[test]
fn each_remedy_names_the_section_to_which_the_troubleshooting_guide_links() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let guide = std::fs::read_to_string(root.join("docs/operations/troubleshooting.md")).unwrap();
    let rows = guide.lines().filter(|line| line.starts_with("| <a id="));
    for (row, kind) in rows.zip(ProblemKind::ALL) {
        let (_, section) = kind.remedy().rsplit_once("; see ").unwrap();
        // Links are relative to the guide.
        let link = section
            .replace("docs/operations/troubleshooting.md", "")
            .replace("docs/operations/", "")
            .replace("docs/", "../");
        // `tests/docs/test_links.py` checks that the target of the link exists.
        let is_own_section = link == format!("#{}", kind.name());
        assert!(
            is_own_section || row.contains(&format!("]({link})")),
            "{link} is not in {row}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn healthy_cluster_under_load_reports_no_problem() {
    for (round_trip_ms, fsync_ms, duration) in [
        (5, 50, test_size::choose(5, 30) * SECOND),
        (300, 500, test_size::choose(50, 120) * SECOND),
    ] {
        let cluster = form_cluster(&["a", "b", "c"], |config| {
            config.snapshot_entries = 256;
            config.catch_up_bytes_max = 0;
        })
        .await;
        let leader = &cluster.nodes[0];
        set_latencies(&cluster, round_trip_ms, fsync_ms);
        let stop = Arc::<AtomicBool>::default();
        let start_writer = |nth: u64| tokio::spawn(insert_until_stopped(leader.clone(), nth << 32, stop.clone()));
        let writers = Vec::from_iter((1..=4).map(start_writer));
        leader.integrity().verify(TIMEOUT).await.unwrap();
        let until = Instant::now() + duration;
        while Instant::now() < until {
            for node in &cluster.nodes {
                assert_eq!(node.monitor().list_problems(), []);
            }
            sleep(SECOND / 4).await;
        }
        stop.store(true, Ordering::Relaxed);
        for writer in writers {
            assert!(writer.await.unwrap().acknowledged.len() > 20);
        }
        let events = cluster.nodes.iter().flat_map(|node| node.events().list());
        assert_eq!(Vec::from_iter(events.filter(|event| event.kind == "problem")), []);
    }
}

/// Forms a cluster that has the table `t`, and whose first node is the leader.
async fn form_cluster(names: &[&str], change: impl Fn(&mut Config)) -> Cluster {
    let cluster = Cluster::form_with_runner(Runner::Inline, names, change).await;
    let created = execute_ok(&cluster.nodes[0], &["CREATE TABLE t(id INTEGER PRIMARY KEY, v)"]).await;
    cluster.assert_converged(created.index).await;
    cluster
}

async fn form_three_voters() -> Cluster {
    form_cluster(&["a", "b", "c"], |_| {}).await
}

/// Restarts the last node with the default configuration, as modified by `change`.
async fn restart_last_node(cluster: &mut Cluster, change: impl FnOnce(&mut Config)) -> Node {
    let node = cluster.nodes.last().unwrap().clone();
    let mut config = cluster.stop(&node).await;
    change(&mut config);
    let node = open_with_runner(Runner::Inline, config, &cluster.network)
        .await
        .unwrap();
    cluster.nodes.push(node.clone());
    node
}

async fn isolate_node_a(expected: Expected, text: &str) {
    let cluster = form_three_voters().await;
    let a = &cluster.nodes[0];
    partition(&cluster, &[a]);
    expected.assert_appears(a, text).await;
    partition(&cluster, &[]);
    expected.assert_disappears(a).await;
}

async fn restart_with_the_other_role(expected: Expected) {
    let mut cluster = form_three_voters().await;
    let node = restart_last_node(&mut cluster, |config| config.voter = false).await;
    expected.assert_appears(&node, "run `quorlite node demote c`").await;
    let leader = cluster.leader().await;
    leader
        .membership()
        .change_role("c", MemberKind::ReadReplica)
        .await
        .unwrap();
    expected.assert_disappears(&node).await;
}

async fn fill_disk_during_apply(expected: Expected) {
    let disk = Arc::<SmallDisk>::default();
    let cluster = form_cluster(&["a", "b", "c"], |config| {
        if config.name == "c" {
            sqlite::storage::disk::install_faults(&config.dir, disk.clone());
        }
    })
    .await;
    execute_ok(&cluster.nodes[0], &[&LARGE_INSERT.replace(" t ", " t(v) ")]).await;
    expected
        .assert_appears(&cluster.nodes[2], "later writes are waiting")
        .await;
    disk.has_free_space.store(true, Ordering::Relaxed);
    expected.assert_disappears(&cluster.nodes[2]).await;
}

/// Sets the watermark to `percent` of the free disk space.
async fn raise_watermark(expected: Expected, percent: u64) {
    let mut cluster = form_cluster(&["a"], |config| config.disk_watermark = 0).await;
    let watermark = cluster.nodes[0].storage().disk_headroom_bytes() / 100 * percent;
    let node = restart_last_node(&mut cluster, |config| config.disk_watermark = watermark).await;
    expected.assert_appears(&node, "disk space").await;
    let node = restart_last_node(&mut cluster, |config| config.disk_watermark = 0).await;
    sleep(2 * SECOND).await;
    expected.assert_disappears(&node).await;
}

async fn change_content_of_one_node(expected: Expected) {
    let mut cluster = form_three_voters().await;
    let c = restart_last_node(&mut cluster, |config| {
        modify_database(&config.dir, INSERT);
        confirm_database(&config.dir);
    })
    .await;
    let leader = &cluster.nodes[0];
    leader.integrity().verify(TIMEOUT).await.unwrap();
    expected.assert_appears(leader, "(a, b)").await;
    c.integrity().request_resync().await.unwrap();
    expected.assert_disappears(leader).await;
}

/// Forms a cluster in which only node a can compute the result of [`DIFFERING_INSERT`].
async fn form_differing_cluster() -> Cluster {
    form_cluster(&["a", "b", "c"], |config| {
        if config.name != "a" {
            lower_limit(config);
        }
    })
    .await
}

async fn repair_blocked_node(expected: Expected) {
    let cluster = form_differing_cluster().await;
    let index = execute_ok(&cluster.nodes[0], &[DIFFERING_INSERT]).await.index;
    expected
        .assert_appears(&cluster.nodes[2], &format!("entry {index}"))
        .await;
    advance(HOUR).await;
    expected.assert_disappears(&cluster.nodes[2]).await;
}

/// Blocks both followers, and expects the problem on the node at `position`.
async fn block_followers(expected: Expected, position: usize) {
    let cluster = form_differing_cluster().await;
    cluster.network.set_fault("a:4002", Some(Fault::RejectsTransfers));
    let index = execute_ok(&cluster.nodes[0], &[DIFFERING_INSERT]).await.index;
    let node = &cluster.nodes[position];
    expected.assert_appears(node, &format!("entry {index}")).await;
    cluster.network.set_fault("a:4002", None);
    expected.assert_disappears(node).await;
}

async fn give_up_result(expected: Expected) {
    let mut cluster = form_differing_cluster().await;
    cluster.network.set_fault("a:4002", Some(Fault::RejectsTransfers));
    let index = execute_ok(&cluster.nodes[0], &[DIFFERING_INSERT]).await.index;
    wait_for("a blocked entry", || cluster.nodes[2].status().blocked_entry).await;
    for node in [0, 1].map(|place| cluster.nodes[place].clone()) {
        cluster.stop(&node).await;
    }
    let leader = restart_last_node(&mut cluster, |config| {
        lower_limit(config);
        config.recovery = make_recovery_voters(&["c"]);
    })
    .await;
    expected.assert_appears(&leader, &format!("entry {index}")).await;

    let config = cluster.stop(&leader).await;
    drop(leader);
    let file = config.dir.join("unreproduced");
    std::fs::write(&file, "corrupt").unwrap();
    let restarted = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
    expected.assert_appears(&restarted, "the entry is unknown").await;
    std::fs::remove_file(file).unwrap();
    expected.assert_disappears(&restarted).await;
}

async fn block_resync(expected: Expected) {
    let cluster = form_three_voters().await;
    let c = &cluster.nodes[2];
    cluster.network.set_fault("a:4002", Some(Fault::RejectsTransfers));
    c.integrity().request_resync().await.unwrap();
    expected.assert_appears(c, "an operator requested a resync").await;
    cluster.network.set_fault("a:4002", None);
    expected.assert_disappears(c).await;
}

async fn make_index_stale(expected: Expected) {
    let (_cluster, leader) = crate::statement_corruption::form_cluster_with_stale_index(&["a"]).await;
    leader.integrity().verify(TIMEOUT).await.unwrap();
    expected.assert_appears(&leader, "open_job").await;
    execute_ok(&leader, &["REINDEX"]).await;
    expected.assert_disappears(&leader).await;
}

async fn corrupt_page(expected: Expected) {
    let mut cluster = page_checksums::form_cluster_with_price(&["a"]).await;
    let node = restart_last_node(&mut cluster, |config| page_checksums::flip_price(&config.dir)).await;
    node.wait_ready(TIMEOUT).await.unwrap();
    node.integrity().verify(TIMEOUT).await.ok();
    expected.assert_appears(&node, "failed its checksum").await;
    let node = restart_last_node(&mut cluster, |config| accept_database(&config.dir).unwrap()).await;
    sleep(5 * SECOND).await;
    expected.assert_disappears(&node).await;
}

/// Moves a file or directory out of a running node's data directory, and back.
async fn move_away(expected: Expected, name: &str) {
    let cluster = form_cluster(&["a"], |_| {}).await;
    let node = &cluster.nodes[0];
    let path = cluster.dirs[0].path().join(name);
    let moved = path.with_extension("moved");
    std::fs::rename(&path, &moved).unwrap();
    expected
        .assert_appears(node, "a restart would lose this node's data")
        .await;
    let error = execute(node, &[INSERT]).await.unwrap_err();
    assert!(error.to_string().contains("data directory is unavailable"), "{error}");
    node.reader()
        .confirm_read(make_read_request(ReadLevel::Strong))
        .await
        .unwrap();
    let error = node.snapshots().take(None).await.unwrap_err();
    assert!(error.to_string().contains("data directory is unavailable"), "{error}");
    std::fs::rename(&moved, &path).unwrap();
    expected.assert_disappears(node).await;
    execute_ok(node, &[INSERT]).await;
}

/// Moves `path` to `moved`, and puts a copy in its place.
fn replace_with_copy(path: &Path, moved: &Path) {
    std::fs::rename(path, moved).unwrap();
    let copied = std::process::Command::new("cp").arg("-R").args([moved, path]).status();
    assert!(copied.unwrap().success());
}

async fn replace_and_move_back(expected: Expected, name: &str) {
    let cluster = form_cluster(&["a"], |_| {}).await;
    let node = &cluster.nodes[0];
    let path = cluster.dirs[0].path().join(name);
    let moved = path.with_extension("moved");
    replace_with_copy(&path, &moved);
    expected.assert_appears(node, "have been replaced").await;
    let error = execute(node, &[INSERT]).await.unwrap_err();
    assert!(error.to_string().contains("data directory is unavailable"), "{error}");
    std::fs::remove_dir_all(&path).unwrap();
    std::fs::rename(&moved, &path).unwrap();
    expected.assert_disappears(node).await;
    execute_ok(node, &[INSERT]).await;
    assert!(!cluster.dirs[0].path().join("replaced").exists());
}

/// The node stops before its next periodic check.
async fn restart_from_replacement(expected: Expected) {
    let cluster = form_cluster(&["a"], |_| {}).await;
    let dir = cluster.dirs[0].path();
    let elsewhere = tempfile::tempdir().unwrap();
    let original = elsewhere.path().join("original");
    replace_with_copy(dir, &original);
    cluster.nodes[0].shutdown().await;
    assert!(!original.join("replaced").exists());
    let node = reopen_with_runner(Runner::Inline, config(dir, "a", true), &cluster.network).await;
    expected.assert_appears(&node, "only in the original files").await;
    std::fs::remove_file(dir.join("replaced")).unwrap();
    expected.assert_disappears(&node).await;
}

#[tokio::test(start_paused = true)]
async fn leader_without_its_data_directory_hands_over_or_rejects_writes() {
    let cluster = form_cluster(&["a", "b", "c"], |_| {}).await;
    let remove_identity = |nth: usize| std::fs::remove_file(cluster.dirs[nth].path().join("identity")).unwrap();
    let expected = Expected(ProblemKind::DiskUnresponsive);
    let intact = &cluster.nodes[2];
    remove_identity(0);
    remove_identity(1);
    expected
        .wait_until(intact, || intact.is_leader(Leadership::Current))
        .await;
    execute_ok(intact, &[INSERT]).await;

    remove_identity(2);
    sleep(REPORT_TIME_MAX).await;
    let error = execute(intact, &[INSERT]).await.unwrap_err();
    assert!(error.to_string().contains("data directory is unavailable"), "{error}");
    let read = make_read_request(ReadLevel::Strong);
    intact.reader().confirm_read(read).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn deleted_wal_is_reported_although_another_file_has_its_name() {
    let cluster = form_cluster(&["a"], |_| {}).await;
    let node = &cluster.nodes[0];
    let wal = page_checksums::database_path(cluster.dirs[0].path()).with_extension("sqlite-wal");
    std::fs::remove_file(&wal).unwrap();
    std::fs::write(&wal, "").unwrap();
    let expected = Expected(ProblemKind::DiskUnresponsive);
    expected.assert_appears(node, "have been deleted").await;
    let error = execute(node, &[INSERT]).await.unwrap_err();
    assert!(error.to_string().contains("data directory is unavailable"), "{error}");
}

async fn leave_no_space_for_checksums(expected: Expected) {
    let mut cluster = form_cluster(&["a"], |_| {}).await;
    let node = restart_last_node(&mut cluster, |config| {
        page_checksums::leave_no_space_for_sums(&config.dir)
    })
    .await;
    expected.assert_appears(&node, "no space for the page checksums").await;
    let node = restart_last_node(&mut cluster, |config| sqlite::storage::disk::remove_faults(&config.dir)).await;
    sleep(5 * SECOND).await;
    expected.assert_disappears(&node).await;
}

/// Keeps the node `name` from applying entries for [`REPORT_TIME_MAX`].
fn suspend_apply(cluster: &Cluster, name: &str) {
    cluster.network.conditions.lock().slow_appliers = [(name.to_owned(), Instant::now() + REPORT_TIME_MAX)].into();
}

async fn add_stuck_replica(expected: Expected) {
    let cluster = form_cluster(&["a"], |_| {}).await;
    let dir = tempfile::tempdir().unwrap();
    suspend_apply(&cluster, "r");
    let replica = open_with_runner(Runner::Inline, config(dir.path(), "r", false), &cluster.network);
    let replica = replica.await.unwrap();
    cluster.nodes[0]
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .unwrap();
    expected.assert_appears(&replica, "a at a:4002").await;
    expected.assert_disappears(&replica).await;
}

async fn slow_down_follower(expected: Expected) {
    let cluster = form_three_voters().await;
    suspend_apply(&cluster, "c");
    execute_ok(&cluster.nodes[0], &[INSERT]).await;
    expected.assert_appears(&cluster.nodes[2], "a at a:4002").await;
    expected.assert_disappears(&cluster.nodes[2]).await;
}

async fn lose_large_frames(expected: Expected) {
    let cluster = form_cluster(&["a"], |_| {}).await;
    let leader = &cluster.nodes[0];
    let dir = tempfile::tempdir().unwrap();
    let replica = open_with_runner(Runner::Inline, config(dir.path(), "r", false), &cluster.network);
    let replica = replica.await.unwrap();
    leader
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .unwrap();
    replica.wait_ready(TIMEOUT).await.unwrap();
    cluster.network.conditions.lock().losing_large_frames = ["a".to_owned()].into();
    execute_ok(leader, &[&format!("INSERT INTO t(v) VALUES('{}')", "x".repeat(5_000))]).await;
    expected.assert_appears(leader, "r at r:4002").await;
    cluster.network.conditions.lock().losing_large_frames = BTreeSet::new();
    expected.assert_disappears(leader).await;
}

async fn isolate_leaders(expected: Expected) {
    let cluster = form_three_voters().await;
    sleep(2 * SECOND).await;
    for _ in 0..6 {
        let old = cluster.leader().await;
        partition(&cluster, &[&old]);
        let is_successor = |node: &&Node| node.is_leader(Leadership::Active) && node.peer() != old.peer();
        let new = wait_for("a new leader", || cluster.nodes.iter().find(is_successor)).await;
        partition(&cluster, &[]);
        wait_for("a follower", || old.leader().filter(|leader| leader == new.peer())).await;
        sleep(15 * SECOND).await;
    }
    expected.assert_appears(&cluster.nodes[0], "6 elections").await;
    advance(HOUR).await;
    expected.assert_disappears(&cluster.nodes[0]).await;
}

async fn hang_disk(expected: Expected) {
    let cluster = form_three_voters().await;
    cluster.network.conditions.lock().hung_disks = [("c".to_owned(), Instant::now() + 12 * SECOND)].into();
    execute_ok(&cluster.nodes[0], &[INSERT]).await;
    for node in [&cluster.nodes[2], &cluster.nodes[0]] {
        expected.assert_appears(node, "fsync").await;
    }
    expected.assert_disappears(&cluster.nodes[0]).await;
}

async fn hold_write_lock(expected: Expected) {
    let cluster = form_cluster(&["a"], |config| config.transactions.write_lock_idle_max = HOUR).await;
    let leader = &cluster.nodes[0];
    let begun = leader
        .transactions()
        .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT);
    let mut transaction = begun.await.unwrap();
    let statements = vec![Statement::new(INSERT)];
    transaction
        .run(statements, RequestOptions::new(RequestKind::Execute, TIMEOUT))
        .await
        .unwrap();
    sleep(12 * SECOND).await;
    assert_eq!(leader.monitor().list_problems(), [], "no other write is waiting");
    let writer = leader.clone();
    let write = tokio::spawn(async move { execute(&writer, &[INSERT]).await });
    expected.assert_appears(leader, "has held the write lock").await;
    drop(transaction);
    expected.assert_disappears(leader).await;
    write.await.unwrap().unwrap();
}

async fn saturate_write_lock(expected: Expected) {
    let cluster = form_cluster(&["a"], |_| {}).await;
    let leader = &cluster.nodes[0];
    let first = tokio::spawn(repeat_transaction(leader.clone()));
    sleep(REPORT_TIME_MAX).await;
    assert_eq!(leader.monitor().list_problems(), [], "no other writer is waiting");
    let second = tokio::spawn(repeat_transaction(leader.clone()));
    sleep(10 * SECOND).await;
    assert_eq!(leader.monitor().list_problems(), [], "a burst is not a problem");
    expected
        .assert_appears(leader, "100% of the time, and an average of 1.0 writers")
        .await;
    second.abort();
    expected.assert_disappears(leader).await;
    first.abort();
}

/// Holds the write lock for 200 ms at a time.
async fn repeat_transaction(leader: Node) {
    let begin = || {
        leader
            .transactions()
            .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT)
    };
    while let Ok(_transaction) = begin().await {
        sleep(SECOND / 5).await;
    }
}

fn set_clock_offset(cluster: &Cluster, name: &str, offset: Duration) {
    cluster.network.conditions.lock().clock_offsets = [(name.to_owned(), offset)].into();
}

async fn skip_verifications(expected: Expected) {
    let cluster = form_cluster(&["a"], |_| {}).await;
    sleep(5 * SECOND).await;
    set_clock_offset(&cluster, "a", 73 * HOUR);
    expected.assert_appears(&cluster.nodes[0], "within 72h").await;
    cluster.nodes[0].integrity().verify(TIMEOUT).await.unwrap();
    expected.assert_disappears(&cluster.nodes[0]).await;
}

async fn pause_writes(expected: Expected) {
    let cluster = form_cluster(&["a"], |_| {}).await;
    set_writes(&cluster.nodes[0], WriteMode::Paused).await;
    expected.assert_appears(&cluster.nodes[0], "writes=paused").await;
    set_writes(&cluster.nodes[0], WriteMode::On).await;
    expected.assert_disappears(&cluster.nodes[0]).await;
}

async fn skew_clock(expected: Expected) {
    let cluster = form_three_voters().await;
    set_clock_offset(&cluster, "c", HOUR);
    expected.assert_appears(&cluster.nodes[0], "off by +").await;
    set_clock_offset(&cluster, "c", Duration::ZERO);
    expected.assert_disappears(&cluster.nodes[0]).await;
}

async fn change_users_of_one_node(expected: Expected) {
    let cluster = form_three_voters().await;
    let publish = |digests: [Option<u64>; 3]| {
        for (node, digest) in cluster.nodes.iter().zip(digests) {
            node.monitor().publish_users_digest(digest);
        }
    };
    let node = &cluster.nodes[0];
    // A node may not have a digest yet, and a copy takes some time to reach all nodes.
    for (digest, duration) in [(None, 30 * SECOND), (Some(2), 19 * SECOND)] {
        publish([Some(1), Some(1), digest]);
        sleep(duration).await;
        assert_eq!(node.monitor().list_problems(), []);
    }
    expected
        .assert_appears(node, "on c differ from the users on a, b")
        .await;
    publish([Some(2); 3]);
    expected.assert_disappears(node).await;
}

async fn withhold_changes(expected: Expected) {
    let (cluster, _) = crate::changes::write_changes(|config| {
        config.changes_bytes_max = 16_000;
        config.delivers_changes = true;
    })
    .await;
    let node = &cluster.nodes[0];
    expected.assert_appears(node, "size limit").await;
    node.change_capture().log().set_delivered(node.applied());
    expected.assert_disappears(node).await;
}

async fn lose_change_log(expected: Expected) {
    let (mut cluster, _) = crate::changes::write_changes(|_| {}).await;
    let node = restart_last_node(&mut cluster, |config| crate::power_loss::remove_change_log(&config.dir)).await;
    expected.assert_appears(&node, "missing at startup").await;
    sleep(HOUR / 6).await;
    expected.assert_disappears(&node).await;
}

async fn upgrade_one_node(expected: Expected) {
    let mut cluster = form_three_voters().await;
    restart_last_node(&mut cluster, |config| "3.999.0".clone_into(&mut config.sqlite_version)).await;
    expected.assert_appears(&cluster.nodes[0], "SQLite 3.999.0 on c").await;
    restart_last_node(&mut cluster, |_| {}).await;
    sleep(5 * SECOND).await;
    expected.assert_disappears(&cluster.nodes[0]).await;
}
