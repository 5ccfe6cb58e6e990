//! Tests the automatic planner statistics, in virtual time.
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

/// Waits for as long as a check may take to begin, and returns the recorded size of each index or table.
async fn read_sizes_after_check(node: &Node) -> Vec<String> {
    sleep(10 * SECOND).await;
    let sql = "SELECT ifnull(idx, tbl), CAST(stat AS INTEGER) FROM sqlite_stat1 ORDER BY 1";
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
    assert_eq!(
        successor.applied(),
        before + 3,
        "a blank entry, the size and the analysis"
    );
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
async fn change_by_a_quarter_is_analyzed_unless_the_table_is_huge() {
    let (_cluster, node) = form_cluster(&["a"], 3 * SECOND).await;
    execute_ok(&node, &["DROP INDEX by_tenant"]).await;
    insert_rows(&node, 999, INSERT_JOBS).await;
    assert!(read_sizes_after_check(&node).await.is_empty());
    for (added, expected) in [
        (1, "by_owner|1000"),
        (249, "by_owner|1000"),
        (1, "by_owner|1250"),
        (58_750, "by_owner|60000"),
        (70_000, "by_owner|60000"),
    ] {
        insert_rows(&node, added, INSERT_JOBS).await;
        assert_eq!(read_sizes_after_check(&node).await, [expected]);
    }
    execute_ok(&node, &["DELETE FROM job WHERE id % 100"]).await;
    assert_eq!(read_sizes_after_check(&node).await, ["by_owner|1300"]);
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
            "job|1000".to_owned(),
            "no\"rows|30".to_owned(),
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
    insert_rows(&leader, 999, INSERT_JOBS).await;
    leader.storage().request_optimize();
    assert!(read_sizes_after_check(&leader).await.is_empty());
    insert_rows(&leader, 1, INSERT_JOBS).await;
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
        insert_rows(&node, 999, INSERT_JOBS).await;
        execute_ok(&node, &["PRAGMA optimize"]).await;
        assert!(read_sizes_after_check(&node).await.is_empty());
        insert_rows(&node, 1, INSERT_JOBS).await;
        assert!(read_sizes_after_check(&node).await.is_empty());
        execute_ok(&node, &["PRAGMA optimize"]).await;
        assert_eq!(read_sizes_after_check(&node).await.len(), expected);
    }
}

/// Returns a node with 1,000 jobs and with empty, small and unindexed tables, whose statistics are current.
async fn form_analyzed_cluster() -> (Cluster, Node) {
    let (cluster, node) = form_cluster(&["a"], HOUR).await;
    let schema = "DROP INDEX by_tenant; CREATE TABLE empty(a); CREATE INDEX empty_a ON empty(a);
                  CREATE TABLE plain(a); CREATE INDEX plain_few ON plain(a) WHERE a <= 40;
                  CREATE TABLE tiny(a); CREATE INDEX tiny_a ON tiny(a); INSERT INTO tiny VALUES(1), (2)";
    execute_ok(&node, &[schema]).await;
    insert_rows(&node, 500, "INSERT INTO plain SELECT i FROM n").await;
    assert!(read_sizes_after_check(&node).await.is_empty());
    insert_rows(&node, 1000, INSERT_JOBS).await;
    let before = node.applied();
    assert_eq!(read_sizes_after_check(&node).await, ANALYZED_SIZES);
    assert_eq!(
        node.applied(),
        before + 3,
        "the sizes, the small tables and the large table"
    );
    assert_eq!(node.change_capture().log().count_after(before).unwrap(), 0);
    (cluster, node)
}

const ANALYZED_SIZES: [&str; 5] = ["by_owner|1000", "empty|1000", "plain|500", "plain_few|40", "tiny_a|30"];

#[tokio::test(start_paused = true)]
async fn statistics_survive_manual_analysis_renaming_and_draining() {
    let (_cluster, node) = form_analyzed_cluster().await;
    for sql in ["ANALYZE", "ALTER TABLE job RENAME TO Task", "DELETE FROM Task"] {
        execute_ok(&node, &[sql]).await;
        assert_eq!(read_sizes_after_check(&node).await, ANALYZED_SIZES, "{sql}");
    }
    execute_ok(&node, &["ALTER TABLE tiny RENAME TO old; CREATE TABLE tiny(b)"]).await;
    sleep(10 * SECOND).await;
    let sql = "SELECT tbl, stat FROM sqlite_stat1 WHERE tbl IN ('job', 'old', 'Task', 'tiny')
               UNION ALL SELECT tbl, idx FROM sqlite_stat4 WHERE tbl='job' ORDER BY 1";
    let rows = query(&node, sql, ReadLevel::None).await.unwrap();
    assert_eq!(rows, ["Task|1000 10", "old|30 1", "tiny|1000"]);

    let before = node.applied();
    node.storage().request_optimize();
    sleep(10 * SECOND).await;
    assert_eq!(node.applied(), before);
}

#[tokio::test(start_paused = true)]
async fn statistics_of_a_user_are_kept_until_they_are_stale() {
    let (_cluster, node) = form_analyzed_cluster().await;
    let sql = "INSERT INTO sqlite_stat1 VALUES('job', 'by_owner', '1100 7'); CREATE INDEX by_tenant ON job(tenant)";
    execute_ok(&node, &["UPDATE sqlite_stat1 SET stat='5 1' WHERE tbl='job'", sql]).await;
    assert_eq!(
        read_sizes_after_check(&node).await[..3],
        ["by_owner|5", "by_owner|1100", "by_tenant|1000"]
    );
    insert_rows(&node, 1000, INSERT_JOBS).await;
    assert_eq!(
        read_sizes_after_check(&node).await[..2],
        ["by_owner|2000", "by_tenant|2000"]
    );
}

#[tokio::test(start_paused = true)]
async fn rows_that_a_trigger_changes_start_a_check() {
    let (_cluster, node) = form_analyzed_cluster().await;
    let trigger = "CREATE TRIGGER fill AFTER INSERT ON tiny BEGIN INSERT INTO empty SELECT id FROM job; END";
    execute_ok(&node, &[trigger]).await;
    assert_eq!(read_sizes_after_check(&node).await, ANALYZED_SIZES);
    execute_ok(&node, &["INSERT INTO tiny VALUES(3)"]).await;
    assert_eq!(read_sizes_after_check(&node).await[1..3], ["empty_a|1000", "plain|500"]);
}
