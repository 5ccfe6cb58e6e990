//! Tests that the leader overlaps the replication of writes and transactions, and never reveals an unreplicated write.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::time::Duration;

use futures_util::future::join_all;
use protocol::request::{ReadLevel, RequestKind, Statement, StatementResult, WriteReply};
use store::error::TransactionError;
use store::member::Leadership;
use store::node::transaction::{BeginOptions, CommitOutcome, InteractiveTransaction, RequestOptions, TransactionMode};
use store::{Error, Node};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::availability::{partition, set_latencies};
use crate::support::{Cluster, TIMEOUT, execute, execute_ok, query, remove_member_ok, wait_for};
use crate::transactions::make_commit_key;

const ROUND_TRIP: Duration = Duration::from_millis(100);
/// Each row has a page of its own.
const CREATE_TABLE: &str = "CREATE TABLE t(id INTEGER PRIMARY KEY, n, padding);
    INSERT INTO t WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c LIMIT 100) SELECT i, 10, zeroblob(3000) FROM c";

async fn form_distant_cluster() -> (Cluster, Node) {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &[CREATE_TABLE]).await;
    set_latencies(&cluster, ROUND_TRIP.as_millis() as u64, 0);
    (cluster, leader)
}

/// Runs `operation` four times in each of eight staggered clients. Returns how many round trips a call took on average.
async fn measure_round_trips(operation: impl AsyncFn(u32)) -> f64 {
    let operation = &operation;
    let clients = (0..8).map(|client| async move {
        sleep(ROUND_TRIP * client / 8).await;
        let started_at = Instant::now();
        for round in 0..4 {
            operation(1 + client * 4 + round).await;
        }
        started_at.elapsed()
    });
    let total: Duration = join_all(clients).await.into_iter().sum();
    total.div_duration_f64(32 * ROUND_TRIP)
}

async fn begin_immediate(node: &Node) -> InteractiveTransaction {
    let begun = node
        .transactions()
        .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT);
    begun.await.unwrap()
}

async fn run(transaction: &mut InteractiveTransaction, sql: &str) -> Result<Vec<StatementResult>, Error> {
    transaction
        .run(
            vec![Statement::new(sql)],
            RequestOptions::new(RequestKind::Request, TIMEOUT),
        )
        .await
}

/// Starts a write, and returns once it is in the leader's log.
async fn start_write(leader: &Node, sql: &'static str) -> JoinHandle<Result<WriteReply, Error>> {
    let node = leader.clone();
    let before = leader.status().last_log.index;
    let write = tokio::spawn(async move { execute(&node, &[sql]).await });
    wait_for("an appended entry", || {
        (leader.status().last_log.index > before).then_some(())
    })
    .await;
    write
}

#[tokio::test(start_paused = true)]
async fn concurrent_writes_take_one_round_trip_for_every_schema_and_size() {
    let (cluster, leader) = form_distant_cluster().await;
    let large = format!("INSERT INTO t(n) VALUES('{}')", "x".repeat(100_000));
    for (schema, sql) in [
        ("SELECT 1", "INSERT INTO t(n) VALUES(1)"),
        ("SELECT 1", &large),
        ("CREATE VIRTUAL TABLE f USING fts4(body)", "INSERT INTO t(n) VALUES(1)"),
    ] {
        execute_ok(&leader, &[schema]).await;
        let round_trips = measure_round_trips(async |_| drop(execute_ok(&leader, &[sql]).await)).await;
        assert!(round_trips < 1.3, "{schema}, {} bytes: {round_trips}", sql.len());
    }
    cluster.assert_converged(leader.applied()).await;
    assert_eq!(
        leader
            .metrics()
            .value("quorlite_mispredicted_batches_total", &[])
            .unwrap(),
        0
    );
}

#[tokio::test(start_paused = true)]
async fn transactions_on_unrelated_rows_take_one_round_trip() {
    let (cluster, leader) = form_distant_cluster().await;
    let round_trips = measure_round_trips(async |id| {
        let mut transaction = begin_immediate(&leader).await;
        let sql = format!("UPDATE t SET n=n+1 WHERE id={id}");
        run(&mut transaction, &sql).await.unwrap();
        let outcome = transaction.commit(make_commit_key(&sql), TIMEOUT).await;
        assert!(matches!(outcome, Ok(CommitOutcome::Committed(_))), "{outcome:?}");
    });
    let round_trips = round_trips.await;
    assert!(round_trips < 1.3, "{round_trips}");
    cluster.assert_converged(leader.applied()).await;
}

#[tokio::test(start_paused = true)]
async fn transactions_on_the_same_row_never_conflict() {
    let (_cluster, leader) = form_distant_cluster().await;
    measure_round_trips(async |id| {
        let mut transaction = begin_immediate(&leader).await;
        run(&mut transaction, "SELECT n FROM t WHERE id=1").await.unwrap();
        run(&mut transaction, "UPDATE t SET n=n+1 WHERE id=1").await.unwrap();
        let outcome = transaction.commit(make_commit_key(&id.to_string()), TIMEOUT).await;
        assert!(matches!(outcome, Ok(CommitOutcome::Committed(_))), "{outcome:?}");
    })
    .await;
    let n = query(&leader, "SELECT n FROM t WHERE id=1", ReadLevel::None).await;
    assert_eq!(n.unwrap(), ["42"]);
}

#[tokio::test(start_paused = true)]
async fn statement_that_depends_on_a_pending_write_waits_until_it_is_published() {
    let (_cluster, leader) = form_distant_cluster().await;
    let grow = "INSERT INTO t(padding) VALUES(zeroblob(10000))";
    for (write, sql, must_wait) in [
        ("UPDATE t SET n=11 WHERE id=1", "SELECT n FROM t WHERE id=1", true),
        ("UPDATE t SET n=12 WHERE id=1", "SELECT n FROM t WHERE id=50", false),
        ("INSERT INTO t(id) VALUES(500)", "INSERT INTO t(id) VALUES(500)", true),
        (grow, "PRAGMA page_count", true),
        (grow, "SELECT 1", false),
        ("PRAGMA user_version=7", "PRAGMA user_version", true),
        ("CREATE TABLE u(a)", "SELECT * FROM u", true),
    ] {
        let applied_before = leader.applied();
        let pending = start_write(&leader, write).await;
        let mut transaction = begin_immediate(&leader).await;
        assert_eq!(
            leader.applied(),
            applied_before,
            "the lock is free after `{write}` has executed"
        );
        run(&mut transaction, sql).await.unwrap();
        assert_eq!(leader.applied() > applied_before, must_wait, "{write}; {sql}");
        transaction.rollback(TIMEOUT).await.unwrap();
        pending.await.unwrap().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn write_that_a_failover_loses_is_never_visible() {
    let (cluster, old) = form_distant_cluster().await;
    partition(&cluster, &[&old]);
    let lost = start_write(&old, "UPDATE t SET n='lost' WHERE id=1").await;
    let mut transaction = begin_immediate(&old).await;
    let seen = run(&mut transaction, "SELECT n FROM t WHERE id=1").await;
    assert!(
        matches!(seen, Err(Error::Transaction(TransactionError::Lost(_)))),
        "{seen:?}"
    );
    let read = async || {
        query(&old, "SELECT n FROM t WHERE id=1", ReadLevel::None)
            .await
            .unwrap()
    };
    assert_eq!(read().await, ["10"]);

    let is_successor = |node: &&Node| node.is_leader(Leadership::Active) && node.peer() != old.peer();
    let new = wait_for("a new leader", || cluster.nodes.iter().find(is_successor)).await;
    let last = execute_ok(new, &["UPDATE t SET n=n+1 WHERE id=1"]).await;
    partition(&cluster, &[]);
    cluster.assert_converged(last.index).await;
    assert!(lost.await.unwrap().is_err());
    assert_eq!(read().await, ["11"]);
    assert_eq!(
        old.metrics().value("quorlite_mispredicted_batches_total", &[]).unwrap(),
        1
    );
}

/// Commits `sql` while another transaction waits for the write lock. Returns the COMMIT and that transaction, as soon as
/// the lock has passed to it.
async fn pass_lock(
    leader: &Node,
    sql: &'static str,
) -> (JoinHandle<Result<CommitOutcome, Error>>, InteractiveTransaction) {
    let mut first = begin_immediate(leader).await;
    run(&mut first, sql).await.unwrap();
    let last_index = leader.status().last_log.index;
    let commit = tokio::spawn(async move { first.commit(make_commit_key(sql), TIMEOUT).await });
    let next = begin_immediate(leader).await;
    assert_eq!(
        leader.status().last_log.index,
        last_index,
        "the COMMIT is not proposed yet"
    );
    (commit, next)
}

fn count_mispredictions(node: &Node) -> u64 {
    node.metrics()
        .value("quorlite_mispredicted_batches_total", &[])
        .unwrap()
}

#[tokio::test(start_paused = true)]
async fn commits_of_consecutive_lock_holders_share_a_proposal() {
    let (cluster, leader) = form_distant_cluster().await;
    let last_index = leader.status().last_log.index;
    let (first, mut next) = pass_lock(&leader, "UPDATE t SET n=11 WHERE id=1").await;
    run(&mut next, "UPDATE t SET n=12 WHERE id=50").await.unwrap();
    assert_eq!(leader.status().last_log.index, last_index);
    let started_at = Instant::now();
    let outcome = next.commit(make_commit_key("next"), TIMEOUT).await;
    assert_eq!(outcome.unwrap(), CommitOutcome::Committed(last_index + 2));
    assert_eq!(first.await.unwrap().unwrap(), CommitOutcome::Committed(last_index + 1));
    assert!(started_at.elapsed() < ROUND_TRIP + Duration::from_millis(2));
    cluster.assert_converged(last_index + 2).await;
    assert_eq!(count_mispredictions(&leader), 0);
}

#[tokio::test(start_paused = true)]
async fn holder_that_depends_on_an_unproposed_commit_waits_for_it_and_never_conflicts() {
    for (write, sql, delay_ms_max) in [
        ("UPDATE t SET n=11 WHERE id=1", "UPDATE t SET n=n+1 WHERE id=1", 1),
        // After a schema change, the holder confirms the leadership before it waits for the entry.
        ("CREATE TABLE u(a)", "INSERT INTO u VALUES(1)", 3),
    ] {
        let (_cluster, leader) = form_distant_cluster().await;
        let (first, mut next) = pass_lock(&leader, write).await;
        let started_at = Instant::now();
        let results = run(&mut next, sql).await.unwrap();
        assert_eq!(results[0].error(), None);
        assert!(started_at.elapsed() >= ROUND_TRIP && first.is_finished(), "{write}");
        assert!(
            started_at.elapsed() <= ROUND_TRIP + Duration::from_millis(delay_ms_max),
            "{write}"
        );
        let outcome = next.commit(make_commit_key(sql), TIMEOUT).await;
        assert!(matches!(outcome, Ok(CommitOutcome::Committed(_))), "{outcome:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn unproposed_commit_runs_again_after_a_membership_entry_takes_its_position() {
    let (cluster, leader) = form_distant_cluster().await;
    set_latencies(&cluster, 0, 0);
    *cluster.network.apply_delay.lock() = Duration::from_millis(500);
    let (first, mut next) = pass_lock(&leader, "UPDATE t SET n=n+1 WHERE id=1").await;
    let removed = cluster.follower().await;
    let (seen, ()) = tokio::join!(
        run(&mut next, "SELECT n FROM t WHERE id=1"),
        remove_member_ok(&leader, &removed.peer().name)
    );
    assert!(
        matches!(seen, Err(Error::Transaction(TransactionError::Lost(_)))),
        "{seen:?}"
    );
    let outcome = first.await.unwrap();
    assert!(matches!(outcome, Ok(CommitOutcome::Committed(_))), "{outcome:?}");
    let n = query(&leader, "SELECT n FROM t WHERE id=1", ReadLevel::Linearizable).await;
    assert_eq!(n.unwrap(), ["11"]);
}

#[tokio::test(start_paused = true)]
async fn unproposed_commit_is_never_visible_after_its_term_ends() {
    let (cluster, old) = form_distant_cluster().await;
    partition(&cluster, &[&old]);
    *cluster.network.apply_delay.lock() = TIMEOUT / 2;
    let (first, mut next) = pass_lock(&old, "UPDATE t SET n='lost' WHERE id=1").await;
    *cluster.network.apply_delay.lock() = Duration::ZERO;
    let seen = run(&mut next, "SELECT n FROM t WHERE id=1").await;
    assert!(
        matches!(seen, Err(Error::Transaction(TransactionError::Lost(_)))),
        "{seen:?}"
    );
    assert!(first.await.unwrap().is_err());

    let is_successor = |node: &&Node| node.is_leader(Leadership::Active) && node.peer() != old.peer();
    let new = wait_for("a new leader", || cluster.nodes.iter().find(is_successor)).await;
    let last = execute_ok(new, &["UPDATE t SET n=n+1 WHERE id=1"]).await;
    partition(&cluster, &[]);
    cluster.assert_converged(last.index).await;
    let n = query(&old, "SELECT n FROM t WHERE id=1", ReadLevel::None).await;
    assert_eq!(n.unwrap(), ["11"]);
}
