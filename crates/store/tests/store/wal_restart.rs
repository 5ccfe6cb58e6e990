//! Tests how overlapping transactions let the WAL restart, in virtual time.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::time::Duration;

use futures_util::future::join_all;
use protocol::request::{ReadLevel, RequestKind, SessionCounters, Statement};
use store::config::Config;
use store::environment::Runner;
use store::node::transaction::{CommitOutcome, InteractiveTransaction, TransactionMode};
use store::{Error, Node};
use tokio::time::{Instant, sleep};

use crate::support::{Cluster, TIMEOUT, execute_ok, query};
use crate::transactions::make_commit_key;

/// A sixteenth of the default checkpoint threshold. The writes in these tests are scaled down with it.
const THRESHOLD_BYTES: u64 = 256 * 1024;

/// Old transactions are aborted when the WAL reaches this size.
const ABORT_WAL_BYTES: u64 = 16 * THRESHOLD_BYTES;

/// Adds about a quarter of the threshold to the WAL.
const LARGE_WRITE: &str = "REPLACE INTO t VALUES(1, randomblob(60000))";

async fn form_node() -> (Cluster, Node) {
    let configure = |config: &mut Config| config.snapshot_wal_bytes = THRESHOLD_BYTES;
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
        .run(vec![Statement::new(sql)], RequestKind::Request, TIMEOUT)
        .await?;
    assert_eq!(results[0].error(), None);
    Ok(())
}

/// Begins a transaction, and takes its snapshot.
async fn open_transaction(node: &Node, mode: TransactionMode) -> InteractiveTransaction {
    let begun = node
        .transactions()
        .begin(mode, SessionCounters::default(), TIMEOUT)
        .await;
    let mut transaction = begun.expect("a leader");
    run(&mut transaction, "SELECT 1").await.expect("a new transaction");
    transaction
}

#[tokio::test(start_paused = true)]
async fn short_overlapping_transactions_succeed_and_keep_the_wal_small() {
    use TransactionMode::{Concurrent, Deferred, Read, Write};
    // In the second workload, the queue for the write lock takes longer than a pause.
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
async fn transaction_that_outlasts_the_pause_is_aborted_only_after_ten_seconds() {
    let (cluster, node) = form_node().await;
    let mut long = open_transaction(&node, TransactionMode::Read).await;
    let mut delays = Vec::new();
    while wal_file_bytes(&cluster) < ABORT_WAL_BYTES + 2 * THRESHOLD_BYTES {
        execute_ok(&node, &[LARGE_WRITE]).await;
        let started_at = Instant::now();
        query(&node, "SELECT 1", ReadLevel::None).await.expect("a read");
        assert_eq!(started_at.elapsed(), Duration::ZERO, "a read was delayed");
        open_transaction(&node, TransactionMode::Read).await;
        delays.push(started_at.elapsed().as_millis());
    }
    // Timers are rounded up to the next millisecond.
    delays.retain(|delay| *delay > 50);
    assert!(matches!(delays[..], [..=101]), "{delays:?}");
    run(&mut long, "SELECT count(*) FROM t")
        .await
        .expect("a short transaction");

    sleep(Duration::from_secs(10)).await;
    let mut short = open_transaction(&node, TransactionMode::Read).await;
    for _ in 0..4 {
        execute_ok(&node, &[LARGE_WRITE]).await;
    }
    let aborted = run(&mut long, "SELECT 1").await;
    assert!(matches!(aborted, Err(Error::TransactionAborted(_))), "{aborted:?}");
    run(&mut short, "SELECT count(*) FROM t")
        .await
        .expect("a short transaction");
}
