//! Tests the automatic planner statistics, in virtual time.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::time::Duration;

use protocol::request::{ReadLevel, RequestKind, SessionCounters, Statement};
use store::Node;
use store::environment::Runner;
use store::node::transaction::TransactionMode;
use tokio::time::sleep;

use crate::support::{Cluster, TIMEOUT, execute_ok, query, transfer_leadership_ok};
use crate::transactions::make_commit_key;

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
    let expected = ["by_owner|1000", "empty|1000", "plain|500", "plain_few|40", "tiny_a|2"];
    for sql in ["ANALYZE", "ALTER TABLE job RENAME TO Task", "DELETE FROM Task"] {
        execute_ok(&node, &[sql]).await;
        assert_eq!(read_sizes_after_check(&node).await, expected, "{sql}");
    }
    execute_ok(&node, &["ALTER TABLE tiny RENAME TO old; CREATE TABLE tiny(b)"]).await;
    sleep(10 * SECOND).await;
    let sql = "SELECT tbl, stat FROM sqlite_stat1 WHERE tbl IN ('job', 'old', 'Task', 'tiny')
               UNION ALL SELECT tbl, idx FROM sqlite_stat4 WHERE tbl='job' ORDER BY 1";
    let rows = query(&node, sql, ReadLevel::None).await.unwrap();
    assert_eq!(rows, ["Task|1000 10 noskipscan", "old|30 1 noskipscan", "tiny|1000"]);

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

async fn read_rows(node: &Node, sql: &str) -> Vec<String> {
    query(node, sql, ReadLevel::None).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn sample_does_not_make_an_index_with_many_nulls_look_selective() {
    let (cluster, node) = form_cluster(&["a", "b"], HOUR).await;
    let schema = "CREATE TABLE t(id INTEGER PRIMARY KEY, user, deleted, tenant);
        CREATE INDEX ascending ON t(deleted); CREATE INDEX descending ON t(deleted DESC, id);
        CREATE INDEX expression ON t(deleted + 1); CREATE UNIQUE INDEX is_unique ON t(deleted);
        CREATE INDEX nulls_100 ON t(iif(id > 100, id, NULL)); CREATE INDEX nulls_101 ON t(iif(id > 101, id, NULL));
        CREATE INDEX partial ON t(deleted) WHERE deleted NOT NULL; CREATE INDEX second ON t(id, deleted);
        CREATE INDEX skewed ON t(tenant, tenant, user); CREATE INDEX user ON t(user);
        CREATE INDEX wide ON t(iif(id > 101, printf('%0*d', 200 + (id % 500 = 0) * 5000, id), NULL), zeroblob(150))";
    execute_ok(&node, &[schema]).await;
    let insert = "INSERT INTO t SELECT i, i % 1000, iif(i % 10, NULL, i), i % 2 FROM n";
    insert_rows(&node, 20_000, insert).await;
    sleep(10 * SECOND).await;
    let sql = "SELECT idx, stat FROM sqlite_stat1 WHERE tbl='t' ORDER BY idx";
    let expected = [
        "ascending|20000 100",
        "descending|20000 100 1",
        "expression|20000 100",
        "is_unique|20000 2",
        "nulls_100|20000 1",
        "nulls_101|20000 100",
        "partial|2000 1",
        "second|20000 1 1",
        "skewed|20000 100 100 20",
        "user|20000 20",
        "wide|20000 100 1",
    ];
    assert_eq!(
        read_rows(&node, sql).await,
        expected.map(|row| format!("{row} noskipscan"))
    );
    assert_eq!(read_rows(&node, "SELECT count(*) FROM sqlite_stat4").await, ["0"]);
    cluster.assert_converged(node.applied()).await;
}

#[tokio::test(start_paused = true)]
async fn soft_deletes_do_not_change_the_plan_of_a_lookup() {
    let (_cluster, node) = form_cluster(&["a"], HOUR).await;
    let insert = "INSERT INTO job(owner, tenant) SELECT i % 400, iif(i % 10, NULL, i) FROM n";
    insert_rows(&node, 20_000, insert).await;
    assert_eq!(read_sizes_after_check(&node).await.len(), 2);
    let sql = "EXPLAIN QUERY PLAN SELECT * FROM job WHERE owner = 7 AND tenant IS NULL";
    let plan = read_rows(&node, sql).await.concat();
    assert!(plan.contains("by_owner"), "{plan}");
}

#[tokio::test(start_paused = true)]
async fn manual_analysis_is_kept_until_the_index_has_changed_fivefold() {
    let (_cluster, node) = form_cluster(&["a"], 3 * SECOND).await;
    let schema = "CREATE TABLE Tag(k PRIMARY KEY, v) WITHOUT ROWID; CREATE INDEX Value ON Tag(v); DROP TABLE job";
    execute_ok(&node, &[schema]).await;
    for (rows, expected_rows, has_samples) in [
        (4999, 1000, true),
        (201, 1000, true),
        (5000, 5000, false),
        (200, 200, false),
    ] {
        let fill = |rows| {
            format!(
                "DELETE FROM Tag; WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows})
                 INSERT INTO Tag SELECT i, i % 7 FROM n"
            )
        };
        execute_ok(&node, &[&fill(1000), "ANALYZE", &fill(rows)]).await;
        let expected = ["Tag", "Value"].map(|index| format!("{index}|{expected_rows}"));
        assert_eq!(read_sizes_after_check(&node).await, expected);
        let samples = read_rows(&node, "SELECT 1 FROM sqlite_stat4").await;
        assert_eq!(!samples.is_empty(), has_samples, "{rows} rows");
    }
}

#[tokio::test(start_paused = true)]
async fn large_tables_share_an_entry() {
    let (_cluster, node) = form_cluster(&["a"], HOUR).await;
    insert_rows(&node, 1000, INSERT_JOBS).await;
    let copy = |n| format!("CREATE TABLE t{n} AS SELECT * FROM job; CREATE INDEX i{n} ON t{n}(owner);");
    let index = execute_ok(&node, &[&(0..20).map(copy).collect::<String>()]).await.index;
    assert_eq!(read_sizes_after_check(&node).await.len(), 22);
    assert_eq!(node.applied(), index + 2, "the sizes and the analyses");
}

/// Returns a node whose budget provides 1.5 seconds at once, and then a second every 250 seconds. It has just spent
/// `commit_time` on the size of the table `job`, and needs as much again for each analysis.
async fn form_cluster_without_budget(commit_time: Duration, insert: &str) -> (Cluster, Node) {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a"], |config| {
        config.analyze_interval = HOUR;
        config.analyze_commit_time = commit_time;
        config.transactions.write_lock_idle_max = HOUR;
    })
    .await;
    let node = cluster.leader().await;
    execute_ok(&node, &[CREATE_JOBS]).await;
    insert_rows(&node, 3000, insert).await;
    sleep(4 * SECOND).await;
    assert_eq!(
        read_rows(&node, "SELECT tbl, stat FROM sqlite_stat1").await,
        ["job|3000"]
    );
    (cluster, node)
}

#[tokio::test(start_paused = true)]
async fn new_tables_get_a_size_without_a_budget() {
    let (_cluster, node) = form_cluster_without_budget(SECOND, INSERT_JOBS).await;
    // The task waits for the budget of the analysis at first, and later for the budget of the next check.
    for round in 0..3 {
        let before = node.applied();
        for second in 0..60 {
            execute_ok(&node, &[&format!("CREATE TABLE t{round}_{second} AS SELECT 1")]).await;
            if second >= 20 {
                let sql = format!("SELECT stat FROM sqlite_stat1 WHERE tbl='t{round}_{}'", second - 20);
                assert_eq!(read_rows(&node, &sql).await, ["30"], "{sql}");
            }
            sleep(SECOND).await;
        }
        let entries = node.applied() - before - 60;
        assert!(
            entries <= 5,
            "{entries} entries, instead of one in 15 seconds and an analysis"
        );
    }
    let sql = "SELECT idx FROM sqlite_stat1 WHERE tbl='job' ORDER BY 1";
    assert_eq!(read_rows(&node, sql).await, ["by_owner", "by_tenant"]);
}

#[tokio::test(start_paused = true)]
async fn schema_change_abandons_the_remaining_analyses() {
    let insert = "INSERT INTO job(owner, tenant) SELECT zeroblob(800), zeroblob(800) FROM n";
    let (_cluster, node) = form_cluster_without_budget(SECOND, insert).await;
    let sql = "SELECT tbl FROM sqlite_stat1 WHERE idx NOT NULL ORDER BY rowid";
    sleep(200 * SECOND).await;
    assert_eq!(read_rows(&node, sql).await, ["job"]);
    execute_ok(&node, &["CREATE TABLE small(a UNIQUE); INSERT INTO small VALUES(1)"]).await;
    sleep(600 * SECOND).await;
    assert_eq!(read_rows(&node, sql).await, ["job", "small", "job"]);
}

#[tokio::test(start_paused = true)]
async fn waiting_analysis_does_not_replace_a_manual_analysis() {
    // The budget suffices again after 10 seconds.
    let (_cluster, node) = form_cluster_without_budget(Duration::from_millis(770), INSERT_JOBS).await;
    let begun = node
        .transactions()
        .begin(TransactionMode::Write, SessionCounters::default(), TIMEOUT);
    let mut transaction = begun.await.unwrap();
    let analysis = transaction.run(vec![Statement::new("ANALYZE")], RequestKind::Request, TIMEOUT);
    analysis.await.unwrap();
    sleep(12 * SECOND).await;
    transaction.commit(make_commit_key("a"), TIMEOUT).await.unwrap();
    sleep(10 * SECOND).await;
    let sql = "SELECT DISTINCT idx FROM sqlite_stat4 ORDER BY 1";
    assert_eq!(read_rows(&node, sql).await, ["by_owner", "by_tenant"]);
}
