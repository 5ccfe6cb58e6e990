//! Tests the automatic analysis of indexes, in virtual time.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::time::Duration;

use protocol::request::{ReadLevel, RequestKind, SessionCounters, Statement};
use store::Node;
use store::environment::Runner;
use store::node::transaction::TransactionMode;
use tokio::time::sleep;

use crate::support::{Cluster, TIMEOUT, execute_ok, query, transfer_leadership_ok};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

const CREATE_JOBS: &str = "CREATE TABLE job(id INTEGER PRIMARY KEY, owner, tenant);
                           CREATE INDEX by_owner ON job(owner); CREATE INDEX by_tenant ON job(tenant)";
const INSERT_JOBS: &str = "INSERT INTO job(owner, tenant) SELECT i / 10, i % 3 FROM n";

async fn form_cluster(names: &[&str], interval: Duration) -> (Cluster, Node) {
    let cluster = Cluster::form_with_runner(Runner::Inline, names, |config| {
        config.analyze_interval = interval;
        config.captures_changes = true;
    })
    .await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &[CREATE_JOBS]).await;
    sleep(5 * SECOND).await;
    (cluster, leader)
}

/// Runs `insert`, which selects from a table `n` with the numbers from 1 to `count`.
pub async fn insert_rows(node: &Node, count: u32, insert: &str) {
    execute_ok(
        node,
        &[&format!(
            "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {count}) {insert}"
        )],
    )
    .await;
}

/// Waits for as long as a check may take to begin, and returns the name and the recorded size of each analyzed index.
async fn read_sizes_after_check(node: &Node) -> Vec<String> {
    sleep(10 * SECOND).await;
    let sql = "SELECT idx, CAST(stat AS INTEGER) FROM sqlite_stat1 ORDER BY idx";
    let mut rows = query(node, sql, ReadLevel::None).await.unwrap();
    rows.retain(|row| !row.contains("no such table"));
    rows
}

#[tokio::test(start_paused = true)]
async fn new_leader_analyzes_each_index_without_side_effects() {
    let (cluster, leader) = form_cluster(&["a", "b", "c"], HOUR).await;
    insert_rows(&leader, 9000, INSERT_JOBS).await;
    let explain = async |node| {
        let sql = "EXPLAIN QUERY PLAN SELECT * FROM job WHERE owner = 7 AND tenant = 1";
        query(node, sql, ReadLevel::Linearizable).await.unwrap().concat()
    };
    for node in &cluster.nodes {
        assert!(explain(node).await.contains("by_tenant"));
    }
    let before = leader.applied();
    let successor = cluster.follower().await;
    transfer_leadership_ok(&leader, &successor).await;
    assert_eq!(
        read_sizes_after_check(&leader).await,
        ["by_owner|9000", "by_tenant|9000"]
    );
    assert_eq!(successor.applied(), before + 3, "a blank entry, and one for each index");
    for node in &cluster.nodes {
        assert!(explain(node).await.contains("by_owner"));
        assert_eq!(node.change_capture().log().count_after(before).unwrap(), 0);
    }
    let read = async |sql| query(&successor, sql, ReadLevel::None).await.unwrap();
    execute_ok(
        &successor,
        &["CREATE TABLE seen AS SELECT last_insert_rowid(), changes()"],
    )
    .await;
    assert_eq!(read("SELECT * FROM seen").await, ["9000|9000"]);

    // Only an ANALYZE without a limit takes samples.
    execute_ok(&successor, &["ANALYZE main.\"by_owner\""]).await;
    assert_eq!(read("SELECT DISTINCT idx FROM sqlite_stat4").await, ["by_owner"]);
    cluster.assert_converged(successor.applied()).await;
}

#[tokio::test(start_paused = true)]
async fn only_a_tenfold_change_of_a_large_table_is_analyzed() {
    let (_cluster, node) = form_cluster(&["a"], 3 * SECOND).await;
    execute_ok(&node, &["DROP INDEX by_tenant"]).await;
    insert_rows(&node, 999, INSERT_JOBS).await;
    assert!(read_sizes_after_check(&node).await.is_empty());
    for (added, expected) in [(1, "by_owner|1000"), (3000, "by_owner|1000"), (8000, "by_owner|12000")] {
        insert_rows(&node, added, INSERT_JOBS).await;
        assert_eq!(read_sizes_after_check(&node).await, [expected]);
    }
    execute_ok(&node, &["DELETE FROM job WHERE id % 10"]).await;
    assert_eq!(read_sizes_after_check(&node).await, ["by_owner|1200"]);
}

#[tokio::test(start_paused = true)]
async fn unusual_indexes_are_analyzed_only_once() {
    let (_cluster, node) = form_cluster(&["a"], 3 * SECOND).await;
    let schema = r#"CREATE TABLE "It's"(k PRIMARY KEY, v) WITHOUT ROWID;
                    CREATE INDEX "no""rows" ON "It's"(v) WHERE v < 0; CREATE INDEX temp ON "It's"(abs(v));
                    CREATE VIRTUAL TABLE note USING fts5(body); INSERT INTO note(note, rank) VALUES('pgsz', 32)"#;
    execute_ok(&node, &[schema]).await;
    insert_rows(&node, 1500, "INSERT INTO note SELECT hex(randomblob(30)) FROM n").await;
    assert_eq!(
        query(&node, "SELECT count(*) > 1000 FROM note_idx", ReadLevel::None)
            .await
            .unwrap(),
        ["1"]
    );
    for count in [1000, 11_000] {
        insert_rows(&node, count, r#"REPLACE INTO "It's" SELECT i, i FROM n"#).await;
        let expected = [
            format!("It's|{count}"),
            "no\"rows|0".to_owned(),
            format!("temp|{count}"),
        ];
        assert_eq!(read_sizes_after_check(&node).await, expected);
    }
    let before = node.applied();
    sleep(20 * SECOND).await;
    assert_eq!(node.applied(), before);
    assert_eq!(node.monitor().list_problems(), []);
}

#[tokio::test(start_paused = true)]
async fn request_from_a_follower_waits_for_an_expired_write_lock() {
    let (cluster, leader) = form_cluster(&["a", "b"], HOUR).await;
    insert_rows(&leader, 1000, INSERT_JOBS).await;
    let begun = leader
        .transactions()
        .begin(TransactionMode::Write, SessionCounters::default(), TIMEOUT);
    let mut holder = begun.await.unwrap();
    holder
        .run(vec![Statement::new("SELECT 1")], RequestKind::Request, TIMEOUT)
        .await
        .unwrap();
    cluster.follower().await.storage().request_optimize();
    sleep(30 * SECOND).await;
    assert!(read_sizes_after_check(&leader).await.is_empty());
    drop(holder);
    assert_eq!(read_sizes_after_check(&leader).await.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn pragma_optimize_requests_a_check_unless_the_interval_is_zero() {
    for (interval, expected) in [(HOUR, 2), (Duration::ZERO, 0)] {
        let (_cluster, node) = form_cluster(&["a"], interval).await;
        insert_rows(&node, 1000, INSERT_JOBS).await;
        assert!(read_sizes_after_check(&node).await.is_empty());
        execute_ok(&node, &["PRAGMA optimize"]).await;
        assert_eq!(read_sizes_after_check(&node).await.len(), expected);
    }
}
