//! Tests how the leader enforces the setting `writes`. The tests of `service` cover the steps around the setting.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::time::Duration;

use common::responses::cluster::WriteMode;
use protocol::entry::{LoadChunk, SettingsChange};
use protocol::request::{ReadLevel, RequestKind, Statement};
use store::environment::Runner;
use store::member::MemberKind;
use store::node::transaction::{BeginOptions, CommitOutcome, RequestOptions, TransactionMode};
use store::{Error, Node};
use tokio::time::{Instant, sleep};

use crate::support::{Cluster, TIMEOUT, config, execute, open_with_runner, query, wait_for};
use crate::transactions::{begin_transaction, create_stock_table, make_commit_key, run_ok};

const UPDATE: &str = "UPDATE stock SET n = n + 1";

/// Changes only the setting, and returns the index of its entry.
pub async fn set_writes(leader: &Node, mode: WriteMode) -> u64 {
    let change = SettingsChange {
        pauses_writes: Some(mode == WriteMode::Paused),
        ..SettingsChange::default()
    };
    let changed = leader.writer().change_settings(change, TIMEOUT).await;
    changed.expect("a leader with a quorum").index
}

#[tokio::test(start_paused = true)]
async fn write_that_is_queued_behind_the_pause_is_rejected() {
    let (_cluster, leader) = create_stock_table(Cluster::form_inline(&["a", "b", "c"]).await).await;
    let (before, index, after) = tokio::join!(
        execute(&leader, &[UPDATE]),
        set_writes(&leader, WriteMode::Paused),
        execute(&leader, &[UPDATE])
    );
    assert!(before.unwrap().index < index);
    assert!(matches!(after, Err(Error::WritesPaused)), "{after:?}");
    assert_eq!(leader.status().last_log.index, index);
}

#[tokio::test(start_paused = true)]
async fn pause_rejects_only_sql_and_loads() {
    let (_cluster, leader) = create_stock_table(Cluster::form_inline(&["a"]).await).await;
    let mut open = begin_transaction(&leader, TransactionMode::Write).await;
    run_ok(&mut open, UPDATE).await;
    set_writes(&leader, WriteMode::Paused).await;
    let write = leader
        .writer()
        .stamp(vec![Statement::new(UPDATE)], RequestKind::Execute, true);
    leader
        .transactions()
        .dry_run(write.clone(), None, TIMEOUT, TIMEOUT)
        .await
        .unwrap();
    let begin = |mode| leader.transactions().begin(mode, BeginOptions::default(), TIMEOUT);
    for error in [
        // This write does not wait for the lock of the open transaction.
        leader.writer().write(write, Duration::from_secs(1)).await.err(),
        open.commit(make_commit_key("open"), TIMEOUT).await.err(),
        begin(TransactionMode::Write).await.err(),
        begin(TransactionMode::Concurrent).await.err(),
        execute(&leader, &["VACUUM"]).await.err(),
        leader.loader().append_chunk(LoadChunk::default(), TIMEOUT).await.err(),
        leader.loader().begin_boot().err(),
    ] {
        assert!(matches!(error, Some(Error::WritesPaused)), "{error:?}");
    }
    let aborted = leader.transactions().abort(make_commit_key("open"), TIMEOUT).await;
    assert_eq!(aborted.unwrap(), CommitOutcome::Aborted);
    leader.integrity().verify(TIMEOUT).await.unwrap();
    assert_eq!(
        query(&leader, "SELECT n FROM stock", ReadLevel::Strong).await.unwrap(),
        ["5"]
    );
}

#[tokio::test(start_paused = true)]
async fn deferred_transaction_reads_during_the_pause_and_can_retry_its_first_write() {
    let (_cluster, leader) = create_stock_table(Cluster::form_inline(&["a"]).await).await;
    set_writes(&leader, WriteMode::Paused).await;
    let mut transaction = begin_transaction(&leader, TransactionMode::Deferred).await;
    for _ in 0..2 {
        let rejected = transaction
            .run(
                vec![Statement::new(UPDATE)],
                RequestOptions::new(RequestKind::Request, TIMEOUT),
            )
            .await;
        assert!(matches!(rejected, Err(Error::WritesPaused)), "{rejected:?}");
        run_ok(&mut transaction, "SELECT n FROM stock").await;
    }
    set_writes(&leader, WriteMode::On).await;
    run_ok(&mut transaction, UPDATE).await;
    transaction.commit(make_commit_key("retried"), TIMEOUT).await.unwrap();
    assert_eq!(
        query(&leader, "SELECT n FROM stock", ReadLevel::Weak).await.unwrap(),
        ["6"]
    );
}

#[tokio::test(start_paused = true)]
async fn scheduled_vacuum_waits_for_the_end_of_the_pause() {
    let interval = Duration::from_secs(20);
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a"], |config| {
        config.vacuum_interval = interval;
        config.verify_interval = Duration::ZERO;
    });
    let (_cluster, leader) = create_stock_table(cluster.await).await;
    let paused_index = set_writes(&leader, WriteMode::Paused).await;
    sleep(interval * 5 / 4).await;
    let resumed_index = set_writes(&leader, WriteMode::On).await;
    assert_eq!(resumed_index, paused_index + 1);
    let vacuumed = wait_for("the VACUUM", || (leader.applied() > resumed_index).then_some(()));
    tokio::time::timeout(interval / 4, vacuumed).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn stalled_replica_does_not_delay_the_purge() {
    let (cluster, leader) = create_stock_table(Cluster::form_inline(&["a"]).await).await;
    let dir = tempfile::tempdir().unwrap();
    let replica = open_with_runner(Runner::Inline, config(dir.path(), "r", false), &cluster.network)
        .await
        .unwrap();
    leader
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .unwrap();
    replica.wait_ready(TIMEOUT).await.unwrap();
    cluster.network.conditions.lock().hung_disks = [("r".to_owned(), Instant::now() + TIMEOUT)].into();
    execute(&leader, &[UPDATE]).await.unwrap();
    let purged = leader
        .snapshots()
        .discard_through(set_writes(&leader, WriteMode::Paused).await);
    tokio::time::timeout(Duration::from_secs(2), purged)
        .await
        .unwrap()
        .unwrap();
}
