//! Tests how overlapping queries and transactions let the WAL restart, in virtual time.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::time::Duration;

use futures_util::future::join_all;
use protocol::request::{RequestKind, Statement};
use sqlite::{ContentSnapshot, QueryCancelToken, ReaderLease, SnapshotLimits};
use store::config::Config;
use store::environment::Runner;
use store::error::TransactionError;
use store::node::transaction::{BeginOptions, CommitOutcome, InteractiveTransaction, RequestOptions, TransactionMode};
use store::{Error, Node, ReadLength};
use tokio::time::{Instant, sleep};

use crate::support::{Cluster, TIMEOUT, execute_ok};
use crate::transactions::make_commit_key;

/// A sixteenth of the default checkpoint threshold. The writes in these tests are scaled down with it.
const THRESHOLD_BYTES: u64 = 256 * 1024;

/// The disk budget in the tests of the hard limit.
const ABORT_WAL_BYTES: u64 = 16 * THRESHOLD_BYTES;

/// Adds about a quarter of the threshold to the WAL.
const LARGE_WRITE: &str = "REPLACE INTO t VALUES(1, randomblob(60000))";

async fn form_node() -> (Cluster, Node) {
    form_node_with_budget(0).await
}

async fn form_node_with_budget(disk_budget: u64) -> (Cluster, Node) {
    let configure = |config: &mut Config| {
        config.snapshot_wal_bytes = THRESHOLD_BYTES;
        config.disk_budget = disk_budget;
    };
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a"], configure).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY, v)"]).await;
    (cluster, node)
}

fn wal_file_bytes(cluster: &Cluster) -> u64 {
    let wal = cluster.dirs[0].path().join("db/1/db.sqlite-wal");
    wal.metadata().expect("a WAL file").len()
}

async fn run(transaction: &mut InteractiveTransaction, sql: &str) -> Result<(), Error> {
    let results = transaction
        .run(
            vec![Statement::new(sql)],
            RequestOptions::new(RequestKind::Request, TIMEOUT),
        )
        .await?;
    assert_eq!(results[0].error(), None);
    Ok(())
}

/// Begins a transaction, and takes its snapshot.
async fn open_transaction(node: &Node, mode: TransactionMode) -> InteractiveTransaction {
    let begun = node.transactions().begin(mode, BeginOptions::default(), TIMEOUT).await;
    let mut transaction = begun.expect("a leader");
    run(&mut transaction, "SELECT 1").await.expect("a new transaction");
    transaction
}

#[tokio::test(start_paused = true)]
async fn short_overlapping_transactions_succeed_and_keep_the_wal_small() {
    use TransactionMode::{Concurrent, Deferred, Read, Write};
    // In the second workload, transactions queue for the write lock.
    for modes in [[Concurrent, Concurrent, Read, Read], [Deferred, Deferred, Read, Write]] {
        let (cluster, node) = form_node().await;
        let run_client = async |client: usize| {
            for round in 0..20 {
                let mode = modes[client % modes.len()];
                let mut transaction = open_transaction(&node, mode).await;
                sleep(Duration::from_millis(5 + client as u64)).await;
                if mode != Read {
                    let write = format!("REPLACE INTO t VALUES({client}, randomblob(30000))");
                    run(&mut transaction, &write).await.expect("an open transaction");
                }
                sleep(Duration::from_millis(20)).await;
                let committed = transaction
                    .commit(make_commit_key(&format!("{client} {round}")), TIMEOUT)
                    .await;
                assert!(matches!(committed, Ok(CommitOutcome::Committed(_))), "{committed:?}");
                let wal_bytes = wal_file_bytes(&cluster);
                assert!(wal_bytes < ABORT_WAL_BYTES, "{modes:?}: {wal_bytes} bytes");
            }
        };
        join_all((0..16).map(run_client)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn transaction_that_outlasts_the_pause_is_aborted_only_at_the_hard_limit() {
    let (cluster, node) = form_node_with_budget(ABORT_WAL_BYTES).await;
    let mut long = open_transaction(&node, TransactionMode::Read).await;
    let mut delays = Vec::new();
    while wal_file_bytes(&cluster) < ABORT_WAL_BYTES - THRESHOLD_BYTES {
        execute_ok(&node, &[LARGE_WRITE]).await;
        let started_at = Instant::now();
        node.storage().wait_for_read_pause(ReadLength::Inline, TIMEOUT).await;
        assert_eq!(started_at.elapsed(), Duration::ZERO, "an inline query was delayed");
        open_transaction(&node, TransactionMode::Read).await;
        delays.push(started_at.elapsed().as_millis());
    }
    // Timers are rounded up to the next millisecond.
    delays.retain(|delay| *delay > 50);
    assert!(matches!(delays[..], [..=1001]), "{delays:?}");
    sleep(Duration::from_secs(20)).await;
    run(&mut long, "SELECT count(*) FROM t")
        .await
        .expect("a WAL below the limit");

    for _ in 0..8 {
        execute_ok(&node, &[LARGE_WRITE]).await;
    }
    let delay = node.storage().wait_for_read_pause(ReadLength::Unbounded, TIMEOUT).await;
    assert!(delay < Duration::from_secs(1), "{delay:?}");
    let aborted = run(&mut long, "SELECT 1").await;
    assert!(
        matches!(aborted, Err(Error::Transaction(TransactionError::Aborted(_)))),
        "{aborted:?}"
    );
    assert!(wal_file_bytes(&cluster) <= 8 * THRESHOLD_BYTES);
}

#[tokio::test(start_paused = true)]
async fn lock_holder_is_exempt_from_the_hard_limit_until_it_loses_the_lock() {
    let (cluster, node) = form_node_with_budget(ABORT_WAL_BYTES).await;
    let mut reader = open_transaction(&node, TransactionMode::Read).await;
    execute_ok(&node, &["INSERT INTO t VALUES(2, zeroblob(5000000))"]).await;
    let mut holder = open_transaction(&node, TransactionMode::Write).await;
    sleep(Duration::from_secs(4)).await;
    run(&mut reader, "SELECT 1").await.expect_err("an aborted transaction");
    run(&mut holder, "SELECT count(*) FROM t")
        .await
        .expect("the lock holder");

    // This write revokes the idle lock.
    execute_ok(&node, &[LARGE_WRITE]).await;
    sleep(Duration::from_secs(20)).await;
    run(&mut holder, "SELECT 1").await.expect_err("an aborted transaction");
    assert!(wal_file_bytes(&cluster) <= 8 * THRESHOLD_BYTES);
}

#[tokio::test(start_paused = true)]
async fn transactions_that_wait_for_a_paused_query_do_not_defeat_the_hard_limit() {
    let (cluster, node) = form_node_with_budget(ABORT_WAL_BYTES).await;
    let run_client = async |client: u64| {
        sleep(Duration::from_millis(30 * client)).await;
        loop {
            let _transaction = open_transaction(&node, TransactionMode::Read).await;
            sleep(Duration::from_millis(100 + 7 * client)).await;
            start_query(&node).await;
            sleep(Duration::from_millis(1)).await;
        }
    };
    let observed = tokio::select! {
        observed = write_during_queries(&cluster, &node, Duration::from_millis(300)) => observed,
        _ = join_all((0..3).map(run_client)) => unreachable!("the clients never end"),
    };
    assert!(observed.wal_bytes_max < ABORT_WAL_BYTES * 3 / 2, "{observed:?}");
}

/// Acts like a query that runs until the result is dropped. A real query would take no virtual time.
async fn start_query(node: &Node) -> (ContentSnapshot, ReaderLease) {
    node.storage().wait_for_read_pause(ReadLength::Unbounded, TIMEOUT).await;
    let reader = node.reader().pool().check_out(TIMEOUT).expect("a reader");
    let limits = SnapshotLimits {
        age_max: Duration::MAX,
        cancel: QueryCancelToken::new(),
    };
    (node.reader().pool().pin_content(limits).expect("a snapshot"), reader)
}

/// Runs three clients that repeat queries of the given `duration` without a gap.
async fn repeat_queries(node: &Node, duration: Duration) {
    let run_client = async |client: u32| {
        sleep(duration * client / 3).await;
        loop {
            let _query = start_query(node).await;
            sleep(duration).await;
        }
    };
    join_all((0..3).map(run_client)).await;
}

/// What happened during [`write_during_queries`].
#[derive(Debug, Default)]
struct Observed {
    wal_bytes_max: u64,
    pauses: usize,
}

/// Writes ten times per second for half a minute, while queries of the given `duration` overlap.
async fn write_during_queries(cluster: &Cluster, node: &Node, duration: Duration) -> Observed {
    let mut observed = Observed::default();
    let write = async {
        for _ in 0..300 {
            let started_at = Instant::now();
            execute_ok(node, &[LARGE_WRITE]).await;
            assert!(started_at.elapsed() < Duration::from_millis(50), "a write was delayed");
            observed.wal_bytes_max = observed.wal_bytes_max.max(wal_file_bytes(cluster));
            sleep(Duration::from_millis(100)).await;
        }
    };
    let count_pauses = async {
        loop {
            let delay = node.storage().wait_for_read_pause(ReadLength::Unbounded, TIMEOUT).await;
            assert!(delay <= Duration::from_millis(1001), "{delay:?}");
            observed.pauses += usize::from(!delay.is_zero());
            sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        biased;
        () = write => {}
        () = count_pauses => {}
        () = repeat_queries(node, duration) => {}
    }
    observed
}

#[tokio::test(start_paused = true)]
async fn short_overlapping_queries_keep_the_wal_small() {
    let (cluster, node) = form_node().await;
    let observed = write_during_queries(&cluster, &node, Duration::from_millis(300)).await;
    assert!(observed.wal_bytes_max < 11 * THRESHOLD_BYTES, "{observed:?}");
    assert_eq!(node.monitor().list_problems(), []);
}

#[tokio::test(start_paused = true)]
async fn pauses_back_off_while_the_queries_outlast_them() {
    let (cluster, node) = form_node().await;
    let observed = write_during_queries(&cluster, &node, Duration::from_secs(3)).await;
    assert!((2..=4).contains(&observed.pauses), "{observed:?}");
}

#[tokio::test(start_paused = true)]
async fn long_query_causes_one_pause_and_a_problem() {
    let (cluster, node) = form_node().await;
    let long = start_query(&node).await;
    let observed = write_during_queries(&cluster, &node, Duration::from_millis(300)).await;
    assert_eq!(observed.pauses, 1);
    let problems = node.monitor().list_problems();
    assert!(
        problems[0].description.ends_with("held by a running query"),
        "{problems:?}"
    );

    drop(long);
    sleep(Duration::from_secs(30)).await;
    assert!(wal_file_bytes(&cluster) <= 8 * THRESHOLD_BYTES);
    assert_eq!(node.monitor().list_problems(), []);
}

#[tokio::test(start_paused = true)]
async fn snapshot_of_a_backup_causes_one_pause() {
    let (cluster, node) = form_node().await;
    // Unlike a query, a backup has no lease.
    let (_snapshot, lease) = start_query(&node).await;
    drop(lease);
    let observed = write_during_queries(&cluster, &node, Duration::from_millis(300)).await;
    assert_eq!(observed.pauses, 1);
}
