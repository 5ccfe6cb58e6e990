//! Tests that corruption which a write finds fails the statement, and that only a verification quarantines a node.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::path::Path;
use std::sync::Arc;

use protocol::request::{ReadLevel, RequestKind, Statement};
use sqlite::storage::disk;
use sqlite::storage::disk::{FaultAction, FileFaults};
use sqlite::write::maintenance;
use store::error::DiscardedWrite;
use store::node::transaction::{BeginOptions, RequestOptions, TransactionMode};
use store::problems::Problem;
use store::{Error, Node};

use crate::support::{Cluster, TIMEOUT, execute, execute_ok, open_with_runner, query, wait_for};

const JOB_SCHEMA: [&str; 3] = [
    "CREATE TABLE job(id INTEGER PRIMARY KEY, status TEXT)",
    "CREATE INDEX open_job ON job(status) WHERE status <> \"done\"",
    "INSERT INTO job VALUES(1, 'new'), (2, 'done')",
];

/// Makes `"done"` in the index refer to a column instead of a string, so that row 2 is missing from the index.
const MAKE_INDEX_STALE: &str = "ALTER TABLE job ADD COLUMN done INTEGER DEFAULT 0";
const DELETE_JOB: &str = "DELETE FROM job WHERE id = 2";
const SQLITE_CORRUPT_INDEX: i32 = 779;

pub async fn form_cluster_with_stale_index(names: &[&str]) -> (Cluster, Node) {
    let cluster = Cluster::form_inline(names).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &JOB_SCHEMA).await;
    execute_ok(&leader, &[MAKE_INDEX_STALE]).await;
    (cluster, leader)
}

async fn assert_delete_fails(leader: &Node) {
    let reply = execute(leader, &[DELETE_JOB]).await.unwrap();
    assert_eq!(reply.outcomes[0].error().unwrap().code, SQLITE_CORRUPT_INDEX);
}

async fn wait_for_corruption(node: &Node) {
    let is_corruption = |problem: &Problem| problem.name == "database_corrupt";
    let problem = wait_for("a problem", || {
        node.monitor().list_problems().into_iter().find(is_corruption)
    })
    .await;
    assert!(problem.description.contains("open_job"), "{problem:?}");
}

async fn wait_for_repair(node: &Node) {
    wait_for("a repair", || node.status().health.corruption.is_none().then_some(())).await;
}

async fn restart_inline(cluster: &mut Cluster, node: Node, change: impl FnOnce(&Path)) -> Node {
    let config = cluster.stop(&node).await;
    drop(node);
    change(&config.dir);
    let node = open_with_runner(store::environment::Runner::Inline, config, &cluster.network).await;
    cluster.nodes.push(node.unwrap());
    cluster.nodes.last().unwrap().clone()
}

#[tokio::test(start_paused = true)]
async fn stale_index_on_every_node_is_reported_until_it_is_repaired() {
    for (names, repair) in [(&["a", "b", "c"][..], "REINDEX"), (&["a"], "DROP INDEX open_job")] {
        let (cluster, leader) = form_cluster_with_stale_index(names).await;
        assert_delete_fails(&leader).await;
        for node in &cluster.nodes {
            wait_for_corruption(node).await;
        }
        assert_delete_fails(&leader).await;
        execute_ok(&leader, &["VACUUM"]).await;
        let repaired_at = tokio::time::Instant::now();
        execute_ok(&leader, &[repair]).await;
        let last = execute_ok(&leader, &[DELETE_JOB]).await.index;
        for node in &cluster.nodes {
            wait_for_repair(node).await;
            assert_eq!(node.status().health.quarantines, 0);
        }
        assert!(repaired_at.elapsed().as_secs() < 10);
        cluster.assert_converged(last).await;
    }
}

#[tokio::test(start_paused = true)]
async fn corruption_is_still_known_after_a_restart() {
    let (mut cluster, leader) = form_cluster_with_stale_index(&["a"]).await;
    assert_delete_fails(&leader).await;
    wait_for_corruption(&leader).await;
    // The restart must not repeat the verification by replaying its entry.
    leader.snapshots().take(Some(0)).await.unwrap();
    let node = restart_inline(&mut cluster, leader, |_| ()).await;
    assert!(node.status().health.corruption.is_some());
    wait_for_corruption(&node).await;
    execute_ok(&cluster.leader().await, &["REINDEX"]).await;
    wait_for_repair(&node).await;
    assert!(!cluster.dirs[0].path().join("corruption").exists());
}

#[tokio::test(start_paused = true)]
async fn corruption_fails_a_statement_in_a_transaction_and_in_a_dry_run() {
    let (cluster, leader) = form_cluster_with_stale_index(&["a", "b", "c"]).await;
    let statements = vec![
        Statement::new(DELETE_JOB),
        Statement::new("DELETE FROM job WHERE id = 1"),
    ];
    let request = leader.writer().stamp(statements.clone(), RequestKind::Execute, false);
    let reply = leader
        .transactions()
        .dry_run(request, None, TIMEOUT, TIMEOUT)
        .await
        .unwrap();
    let codes: Vec<_> = reply
        .outcomes
        .iter()
        .map(|outcome| outcome.error().map(|error| error.code))
        .collect();
    assert_eq!(codes, [Some(SQLITE_CORRUPT_INDEX), None]);
    wait_for_corruption(&leader).await;

    let begun = leader
        .transactions()
        .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT);
    let mut transaction = begun.await.unwrap();
    let results = transaction
        .run(statements, RequestOptions::new(RequestKind::Execute, TIMEOUT))
        .await
        .unwrap();
    assert_eq!(results[0].error().unwrap().code, SQLITE_CORRUPT_INDEX);
    assert!(transaction.abort_reason().is_some());
    let last = execute_ok(&leader, &["INSERT INTO job(id) VALUES(3)"]).await.index;
    cluster.assert_converged(last).await;
}

#[tokio::test(start_paused = true)]
async fn corrupt_leader_is_quarantined_if_another_copy_is_intact() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &JOB_SCHEMA).await;
    let last = execute_ok(&leader, &[MAKE_INDEX_STALE]).await.index;
    cluster.assert_converged(last).await;
    // Two of the three copies stay corrupt, and the third takes precedence.
    let follower = cluster.follower().await;
    let intact = restart_inline(&mut cluster, follower, |dir| {
        let path = dir.join("db/1/db.sqlite");
        let mut writer = sqlite::DatabaseWriter::open(&path, &sqlite::DatabaseOptions::default()).unwrap();
        maintenance::rebuild_indexes(&mut writer).unwrap();
    })
    .await;
    assert_delete_fails(&leader).await;
    for node in cluster.nodes.iter().filter(|node| node.peer() != intact.peer()) {
        wait_for("a resync", || (node.status().health.resyncs > 0).then_some(())).await;
        wait_for_repair(node).await;
    }
    assert_eq!(intact.status().health.quarantines, 0);
    let leader = cluster.leader().await;
    assert_eq!(
        query(&leader, "SELECT count(*) FROM job", ReadLevel::Strong)
            .await
            .unwrap(),
        ["2"]
    );
    let last = execute_ok(&leader, &[DELETE_JOB]).await.index;
    cluster.assert_converged(last).await;
}

#[tokio::test(start_paused = true)]
async fn failing_user_expressions_do_not_prevent_verifications_and_resyncs() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let too_big = "zeroblob(2000000000 + a)";
    let statements = [
        "CREATE TABLE generated(a); INSERT INTO generated VALUES(1)",
        &format!("ALTER TABLE generated ADD COLUMN b TEXT AS ({too_big})"),
        &format!("CREATE TABLE checked(a CHECK({too_big}))"),
        "PRAGMA ignore_check_constraints=ON; INSERT INTO checked VALUES(1)",
    ];
    let last = execute_ok(&leader, &statements).await.index;
    let follower = cluster.follower().await;
    follower.integrity().request_resync().await.unwrap();
    wait_for("a resync", || (follower.status().health.resyncs == 1).then_some(())).await;
    cluster.assert_converged(last).await;
    // The tables that cannot be checked do not hide corruption in other tables.
    execute_ok(&leader, &JOB_SCHEMA).await;
    execute_ok(&leader, &[MAKE_INDEX_STALE]).await;
    assert_delete_fails(&leader).await;
    wait_for("corruption", || leader.status().health.corruption).await;
}

/// A disk that fails once the WAL exceeds 2 MB.
struct FailingDisk;

impl FileFaults for FailingDisk {
    fn on_write(&self, path: &Path, offset: u64, _data: &[u8]) -> FaultAction {
        if path.to_string_lossy().ends_with("-wal") && offset > 2_000_000 {
            FaultAction::Fail
        } else {
            FaultAction::Proceed
        }
    }
}

#[tokio::test(start_paused = true)]
async fn request_that_stopped_the_node_twice_is_rejected() {
    const LARGE_INSERT: &str = "INSERT INTO t VALUES(randomblob(5000000))";
    let mut cluster = Cluster::form_inline(&["a"]).await;
    let mut node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(a)"]).await;
    disk::install_faults(cluster.dirs[0].path(), Arc::new(FailingDisk));
    for attempt in 0..3 {
        node = restart_inline(&mut cluster, node, |_| ()).await;
        let error = execute(&cluster.leader().await, &[LARGE_INSERT]).await.unwrap_err();
        match attempt {
            0 | 1 => assert!(matches!(error, Error::Stopped(_)), "{error}"),
            _ => assert!(matches!(error, Error::Discarded(DiscardedWrite::Crashes)), "{error}"),
        }
    }
    execute_ok(&node, &["INSERT INTO t VALUES(1)"]).await;
    disk::remove_faults(cluster.dirs[0].path());
}

#[tokio::test(start_paused = true)]
async fn incomplete_verification_does_not_end_the_problem() {
    let cluster = Cluster::form_inline(&["a"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &JOB_SCHEMA).await;
    execute_ok(&leader, &[MAKE_INDEX_STALE]).await;
    assert_delete_fails(&leader).await;
    wait_for_corruption(&leader).await;
    // The integrity check fails when it evaluates this column, because `status` is not JSON.
    execute_ok(&leader, &["ALTER TABLE job ADD COLUMN a TEXT AS (status ->> 'a')"]).await;
    tokio::time::sleep(std::time::Duration::from_secs(30)).await;
    assert!(leader.status().health.corruption.is_some());
    execute_ok(&leader, &["ALTER TABLE job DROP COLUMN a", "REINDEX"]).await;
    wait_for_repair(&leader).await;
}

#[tokio::test(start_paused = true)]
async fn stale_index_that_a_virtual_table_finds_during_commit_fails_only_the_request() {
    let cluster = Cluster::form_inline(&["a", "b"]).await;
    let leader = cluster.leader().await;
    let schema = [
        "CREATE TABLE notes_stat(id INTEGER PRIMARY KEY, value BLOB)",
        "INSERT INTO notes_stat VALUES(1, x'')",
        "CREATE INDEX stale ON notes_stat(value) WHERE \"z\" IS NOT 'z'",
        "ALTER TABLE notes_stat ADD COLUMN z AS (1)",
        "CREATE VIRTUAL TABLE notes USING fts3(text)",
        "INSERT INTO notes(notes) VALUES('automerge=2')",
    ];
    execute_ok(&leader, &schema).await;
    // FTS3 replaces row 1 of `notes_stat` during COMMIT once it has enough segments to merge.
    let insert = "INSERT INTO notes WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 1000) \
                  SELECT hex(randomblob(100)) FROM c";
    let mut code = None;
    for _ in 0..40 {
        let reply = execute(&leader, &[insert]).await.unwrap();
        let statement_code = || Some(reply.outcomes.first()?.error()?.code);
        code = reply
            .error
            .as_ref()
            .map(|error| error.sqlite_code)
            .or_else(statement_code);
        if code.is_some() {
            break;
        }
    }
    assert_eq!(code, Some(SQLITE_CORRUPT_INDEX));
    execute_ok(&leader, &["DROP INDEX stale"]).await;
    let last = execute_ok(&leader, &[insert]).await.index;
    cluster.assert_converged(last).await;
    assert!(cluster.nodes.iter().all(|node| node.status().health.quarantines == 0));
}
