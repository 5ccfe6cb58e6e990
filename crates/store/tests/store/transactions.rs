//! Tests interactive transactions on a three-node cluster.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::time::Duration;

use futures_util::FutureExt;
use protocol::entry::ConflictCause;
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, OutcomeKind, ReadLevel, RequestKind, Statement};
use store::error::{DiscardedWrite, TransactionError, WriteOutcome};
use store::member::Leadership;
use store::node::proposal_queue::WriteOptions;
use store::node::transaction::{BeginOptions, CommitOutcome, InteractiveTransaction, RequestOptions, TransactionMode};
use store::{Error, Node};
use tokio::time::Instant;

use crate::support::{Cluster, Fault, TIMEOUT, execute, execute_ok, query, transfer_leadership_ok, wait_for};

/// Returns an idempotency key for a COMMIT.
pub fn make_commit_key(name: &str) -> IdempotencyKey {
    let key = ClientKey {
        key: name.to_owned(),
        ..ClientKey::default()
    };
    IdempotencyKey {
        origin: Some(KeyOrigin::Client(key)),
    }
}

pub async fn begin_transaction(node: &Node, mode: TransactionMode) -> InteractiveTransaction {
    let result = node.transactions().begin(mode, BeginOptions::default(), TIMEOUT).await;
    result.unwrap_or_else(|error| panic!("begin: {error}"))
}

/// Runs a statement that must not fail.
pub async fn run_ok(transaction: &mut InteractiveTransaction, sql: &str) {
    let result = transaction
        .run(
            vec![Statement::new(sql)],
            RequestOptions::new(RequestKind::Request, TIMEOUT),
        )
        .await;
    let results = result.expect("an open transaction");
    assert!(!matches!(results[0].kind, Some(OutcomeKind::Error(_))), "{results:?}");
}

async fn form_cluster_with_stock_table() -> (Cluster, Node) {
    create_stock_table(Cluster::form(&["a", "b", "c"]).await).await
}

pub async fn create_stock_table(cluster: Cluster) -> (Cluster, Node) {
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE stock(id INTEGER PRIMARY KEY, n)"]).await;
    execute_ok(&leader, &["INSERT INTO stock VALUES(1, 5)"]).await;
    (cluster, leader)
}

async fn read_stock(node: &Node) -> Vec<String> {
    let rows = query(node, "SELECT n FROM stock ORDER BY id", ReadLevel::Linearizable).await;
    rows.expect("allowed")
}

#[tokio::test(flavor = "multi_thread")]
async fn transaction_is_visible_only_after_commit() {
    let (_cluster, leader) = form_cluster_with_stock_table().await;
    for mode in [TransactionMode::Write, TransactionMode::Deferred] {
        let before = read_stock(&leader).await;
        let mut transaction = begin_transaction(&leader, mode).await;
        run_ok(&mut transaction, "SELECT n FROM stock").await;
        run_ok(&mut transaction, "UPDATE stock SET n = n - 1").await;
        assert_eq!(read_stock(&leader).await, before);
        let committed = transaction.commit(make_commit_key(&format!("{mode:?}")), TIMEOUT).await;
        assert!(matches!(committed, Ok(CommitOutcome::Committed(_))), "{committed:?}");
    }
    assert_eq!(read_stock(&leader).await, ["3"]);
    let mut rolled_back = begin_transaction(&leader, TransactionMode::Write).await;
    run_ok(&mut rolled_back, "DELETE FROM stock").await;
    rolled_back.rollback(TIMEOUT).await.expect("a leader with a quorum");
    assert_eq!(read_stock(&leader).await, ["3"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_runs_transactions_that_the_leader_commits() {
    let (cluster, leader) = form_cluster_with_stock_table().await;
    let follower = cluster
        .nodes
        .iter()
        .find(|node| !node.is_leader(Leadership::Elected))
        .expect("a follower");
    let rejected = follower
        .transactions()
        .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT)
        .await;
    assert!(matches!(rejected, Err(Error::NotLeader { .. })));
    let mut outcomes = Vec::new();
    let mut one = begin_transaction(follower, TransactionMode::Concurrent).await;
    let mut other = begin_transaction(follower, TransactionMode::Concurrent).await;
    for transaction in [&mut one, &mut other] {
        run_ok(transaction, "SELECT n FROM stock").await;
        run_ok(transaction, "UPDATE stock SET n = 4").await;
    }
    for (name, transaction) in [("one", &mut one), ("other", &mut other)] {
        let rejected = transaction.commit(make_commit_key(name), TIMEOUT).await;
        assert!(matches!(rejected, Err(Error::NotLeader { .. })), "{rejected:?}");
        let entry = transaction.take_entry().expect("not proposed");
        outcomes.push(
            leader
                .transactions()
                .commit(entry, None, TIMEOUT)
                .await
                .expect("decided"),
        );
    }
    assert!(matches!(
        outcomes[..],
        [
            CommitOutcome::Committed(_),
            CommitOutcome::Conflict(ConflictCause::ChangedData)
        ]
    ));
    // Aborting a transaction that has already committed has no effect, and reports that it committed.
    let outcome = leader
        .transactions()
        .abort(make_commit_key("one"), TIMEOUT)
        .await
        .expect("decided");
    assert!(matches!(outcome, CommitOutcome::Committed(_)), "{outcome:?}");
    assert_eq!(read_stock(follower).await, ["4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_transaction_detects_conflicts_at_first_write() {
    let (_cluster, leader) = form_cluster_with_stock_table().await;
    let mut unaffected = begin_transaction(&leader, TransactionMode::Deferred).await;
    run_ok(&mut unaffected, "SELECT n FROM stock WHERE id = 1").await;
    execute_ok(&leader, &["INSERT INTO stock VALUES(2, 7)"]).await;
    run_ok(&mut unaffected, "UPDATE stock SET n = n + 1").await;
    let committed = unaffected.commit(make_commit_key("unharmed"), TIMEOUT).await;
    assert!(matches!(committed, Ok(CommitOutcome::Committed(_))), "{committed:?}");
    assert_eq!(read_stock(&leader).await, ["6", "8"]);

    let mut late = begin_transaction(&leader, TransactionMode::Deferred).await;
    run_ok(&mut late, "SELECT n FROM stock").await;
    execute_ok(&leader, &["UPDATE stock SET n = 0"]).await;
    let write = vec![Statement::new("UPDATE stock SET n = 9")];
    let rejected = late
        .run(write.clone(), RequestOptions::new(RequestKind::Execute, TIMEOUT))
        .await;
    assert!(
        matches!(rejected, Err(Error::Transaction(TransactionError::Conflict))),
        "{rejected:?}"
    );
    // The statement must not run in autocommit mode after the transaction has ended.
    let aborted = late
        .run(write, RequestOptions::new(RequestKind::Execute, TIMEOUT))
        .await;
    assert!(
        matches!(aborted, Err(Error::Transaction(TransactionError::Aborted(_)))),
        "{aborted:?}"
    );
    assert_eq!(read_stock(&leader).await, ["0", "0"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_transaction_rejects_writes_but_can_commit() {
    let (_cluster, leader) = form_cluster_with_stock_table().await;
    let mut reading = begin_transaction(&leader, TransactionMode::Read).await;
    let write = vec![Statement::new("UPDATE stock SET n = 9")];
    let rejected = reading
        .run(write, RequestOptions::new(RequestKind::Execute, TIMEOUT))
        .await
        .expect("open");
    assert!(
        matches!(&rejected[0].kind, Some(OutcomeKind::Error(error)) if error.code == protocol::error::SQLITE_READONLY),
        "{rejected:?}"
    );
    let committed = reading.commit(make_commit_key("reading"), TIMEOUT).await;
    assert!(matches!(committed, Ok(CommitOutcome::Committed(_))), "{committed:?}");
    assert_eq!(read_stock(&leader).await, ["5"]);
}

#[tokio::test(start_paused = true)]
async fn idle_transaction_loses_the_write_lock_to_a_waiting_write() {
    let (_cluster, leader) = create_stock_table(Cluster::form_inline(&["a", "b", "c"]).await).await;
    let mut idle = begin_transaction(&leader, TransactionMode::Write).await;
    run_ok(&mut idle, "SELECT n FROM stock").await;
    let late = tokio::time::timeout(
        Duration::from_secs(60),
        execute_ok(&leader, &["UPDATE stock SET n = 1"]),
    );
    late.await.expect("the write proceeds");
    run_ok(&mut idle, "UPDATE stock SET n = 2").await;
    let committed = idle.commit(make_commit_key("idle"), TIMEOUT).await;
    assert_eq!(
        committed.expect("decided"),
        CommitOutcome::Conflict(ConflictCause::ChangedData)
    );
}

/// The transaction reads the schema table, so it would conflict with any concurrent write, even to another table. A
/// successful commit therefore shows that the competing write had to wait for the write lock.
#[tokio::test(flavor = "multi_thread")]
async fn active_transaction_keeps_the_write_lock_until_it_commits() {
    let (_cluster, leader) = form_cluster_with_stock_table().await;
    let mut holder = begin_transaction(&leader, TransactionMode::Write).await;
    // `holder` has not run a statement yet, so this write takes the write lock from it. `holder` reacquires the lock
    // with its first statement.
    execute_ok(&leader, &["UPDATE stock SET n = 6"]).await;
    run_ok(&mut holder, "SELECT * FROM sqlite_schema; UPDATE stock SET n = n * 2").await;
    let holding = async {
        let started = tokio::time::Instant::now();
        while started.elapsed() < Duration::from_millis(1500) {
            run_ok(&mut holder, "SELECT n FROM stock").await;
        }
        holder.commit(make_commit_key("holder"), TIMEOUT).await
    };
    let (committed, _) = tokio::join!(holding, execute_ok(&leader, &["UPDATE stock SET n = n + 1"]));
    assert!(matches!(committed, Ok(CommitOutcome::Committed(_))), "{committed:?}");
    assert_eq!(read_stock(&leader).await, ["13"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoned_write_keeps_waiting_for_the_write_lock_only_if_it_has_a_key() {
    let cluster = Cluster::form_with(&["a"], |config| {
        config.transactions.write_lock_hold_max = 100 * TIMEOUT;
        config.transactions.write_lock_idle_max = 100 * TIMEOUT;
    })
    .await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE stock(id INTEGER PRIMARY KEY, n)"]).await;
    let mut transaction = begin_transaction(&leader, TransactionMode::Write).await;
    run_ok(&mut transaction, "DELETE FROM stock").await;
    for (n, key) in [(1, None), (2, Some(make_commit_key("key")))] {
        let insert = Statement::new(format!("INSERT INTO stock(n) VALUES({n})"));
        let mut write = leader.writer().stamp(vec![insert], RequestKind::Execute, true);
        write.key = key;
        // Poll the write once, and then drop the future to simulate a client that disconnects.
        let pending = leader
            .writer()
            .write_with_options(write, None, WriteOptions::default(), TIMEOUT);
        assert!(pending.now_or_never().is_none());
    }
    let find_waiting = || leader.proposal_queue().active_writes().pop();
    assert!(
        wait_for("a waiting write", find_waiting)
            .await
            .sql
            .ends_with("VALUES(2)")
    );
    let applied = leader.applied();
    transaction.rollback(TIMEOUT).await.expect("a leader with a quorum");
    wait_for("the write with a key", || (leader.applied() > applied).then_some(())).await;
    assert_eq!(read_stock(&leader).await, ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn running_statement_and_the_write_that_waits_for_its_lock_can_be_canceled() {
    let cluster = Cluster::form_with(&["a"], |config| config.transactions.write_lock_hold_max = 100 * TIMEOUT).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE stock(id INTEGER PRIMARY KEY, n)"]).await;
    let mut transaction = begin_transaction(&leader, TransactionMode::Write).await;
    let endless =
        "INSERT INTO stock(n) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT max(x) FROM c";
    let find_write = async |is_running| {
        let find = || {
            leader
                .proposal_queue()
                .active_writes()
                .into_iter()
                .find(|write| write.is_running == is_running)
        };
        wait_for("a listed write", find).await
    };
    let cancel_both = async {
        let running = find_write(true).await;
        assert_eq!(running.sql, endless);
        let cancel = async { assert!(leader.proposal_queue().cancel_write(find_write(false).await.id)) };
        let (waiting, ()) = tokio::join!(execute(&leader, &["INSERT INTO stock VALUES(1, 1)"]), cancel);
        assert!(
            matches!(waiting, Err(Error::Discarded(DiscardedWrite::Canceled))),
            "{waiting:?}"
        );
        assert!(leader.proposal_queue().cancel_write(running.id));
    };
    let run = transaction.run(
        vec![Statement::new(endless)],
        RequestOptions::new(RequestKind::Request, TIMEOUT),
    );
    let (result, ()) = tokio::join!(run, cancel_both);
    assert!(
        matches!(result, Err(Error::Transaction(TransactionError::Aborted(_)))),
        "{result:?}"
    );
    execute_ok(&leader, &["INSERT INTO stock VALUES(1, 2)"]).await;
    assert_eq!(read_stock(&leader).await, ["2"]);
    assert!(leader.proposal_queue().active_writes().is_empty());
}

#[tokio::test(start_paused = true)]
async fn lock_holder_that_commits_no_write_confirms_leadership_at_its_end() {
    for is_commit in [true, false] {
        let (mut cluster, leader) = create_stock_table(Cluster::form_inline(&["a", "b", "c"]).await).await;
        let mut transaction = begin_transaction(&leader, TransactionMode::Write).await;
        cluster.stop_a_follower(&leader).await;
        cluster.stop_a_follower(&leader).await;
        // The first statement needs no quorum.
        run_ok(&mut transaction, "SELECT n FROM stock").await;
        let ended = if is_commit {
            transaction.commit(make_commit_key("read"), TIMEOUT).await.map(drop)
        } else {
            transaction.rollback(TIMEOUT).await
        };
        assert!(
            matches!(ended, Err(Error::Transaction(TransactionError::Lost(_)))),
            "{ended:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn pragma_write_lock_reacquires_a_lock_that_was_revoked() {
    let (_cluster, leader) = create_stock_table(Cluster::form_inline(&["a"]).await).await;
    let mut transaction = begin_transaction(&leader, TransactionMode::Write).await;
    run_ok(&mut transaction, "SELECT 1").await;
    // This write revokes the lock after the idle timeout.
    execute_ok(&leader, &["UPDATE stock SET n = 6"]).await;
    run_ok(
        &mut transaction,
        "PRAGMA write_lock; UPDATE stock SET n = n + 1 RETURNING n",
    )
    .await;
    let write = leader
        .writer()
        .stamp(vec![Statement::new("DELETE FROM stock")], RequestKind::Execute, true);
    let blocked = leader.writer().write(write, Duration::from_secs(1)).await;
    assert!(matches!(blocked, Err(Error::Overloaded(_))), "{blocked:?}");
    let committed = transaction.commit(make_commit_key("locked"), TIMEOUT).await;
    assert!(matches!(committed, Ok(CommitOutcome::Committed(_))), "{committed:?}");
    assert_eq!(read_stock(&leader).await, ["7"]);
}

/// Forms a cluster and transfers its leadership. Returns the successor when it has won its election, but no follower has
/// acknowledged it yet.
async fn form_cluster_with_inactive_leader() -> (Cluster, Node) {
    let (cluster, leader) = create_stock_table(Cluster::form_inline(&["a", "b", "c"]).await).await;
    let successor = cluster.follower().await;
    cluster.network.conditions.lock().round_trip = Duration::from_millis(200);
    tokio::select! {
        () = transfer_leadership_ok(&leader, &successor) => {}
        _ = wait_for("the election", || successor.leader_term(Leadership::Elected)) => {}
    }
    assert!(successor.is_leader(Leadership::Elected) && !successor.is_leader(Leadership::Active));
    (cluster, successor)
}

#[tokio::test(start_paused = true)]
async fn new_leader_rejects_begin_until_it_can_grant_the_write_lock() {
    let (_cluster, successor) = form_cluster_with_inactive_leader().await;
    for mode in [TransactionMode::Write, TransactionMode::Deferred] {
        let begun = successor
            .transactions()
            .begin(mode, BeginOptions::default(), TIMEOUT)
            .await;
        assert!(matches!(begun, Err(Error::NotLeader { leader: None })), "{mode:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn first_statement_waits_for_an_election() {
    for mode in [TransactionMode::Read, TransactionMode::Concurrent] {
        let (_cluster, successor) = form_cluster_with_inactive_leader().await;
        let mut transaction = begin_transaction(&successor, mode).await;
        run_ok(&mut transaction, "SELECT n FROM stock").await;
    }
}

#[tokio::test(start_paused = true)]
async fn first_write_on_a_former_leader_waits_for_its_successor() {
    let (cluster, leader) = create_stock_table(Cluster::form_inline(&["a", "b", "c"]).await).await;
    let successor = cluster.follower().await;
    let mut transaction = begin_transaction(&leader, TransactionMode::Deferred).await;
    run_ok(&mut transaction, "SELECT n FROM stock").await;
    cluster.network.conditions.lock().round_trip = Duration::from_millis(200);
    let write = async {
        wait_for("the election", || leader.leader().is_none().then_some(())).await;
        run_ok(&mut transaction, "UPDATE stock SET n = n - 1").await;
    };
    tokio::join!(transfer_leadership_ok(&leader, &successor), write);
}

#[tokio::test(start_paused = true)]
async fn first_statement_stops_waiting_if_no_election_can_succeed() {
    let (cluster, leader) = create_stock_table(Cluster::form_inline(&["a", "b", "c"]).await).await;
    for node in [cluster.follower().await, leader] {
        let mut transaction = begin_transaction(&node, TransactionMode::Concurrent).await;
        cluster.network.conditions.lock().partitioned = [node.peer().name.clone()].into();
        let started_at = Instant::now();
        let failed = transaction
            .run(
                vec![Statement::new("SELECT 1")],
                RequestOptions::new(RequestKind::Request, TIMEOUT),
            )
            .await;
        assert_eq!(failed.map_err(|error| error.outcome()), Err(WriteOutcome::NotAppended));
        assert!(started_at.elapsed() < Duration::from_secs(5));

        cluster.network.conditions.lock().partitioned.clear();
        wait_for("a leader", || node.leader()).await;
        run_ok(&mut transaction, "SELECT 1").await;
    }
}

#[tokio::test(start_paused = true)]
async fn lock_holder_does_not_wait_for_entries_that_a_new_leader_has_truncated() {
    let (cluster, leader) = create_stock_table(Cluster::form_inline(&["a", "b", "c"]).await).await;
    let follower = cluster.follower().await;
    cluster.network.conditions.lock().partitioned = [leader.peer().name.clone()].into();
    for _ in 0..6 {
        let write = execute(&leader, &["UPDATE stock SET n = n + 1"]);
        assert!(tokio::time::timeout(Duration::from_millis(50), write).await.is_err());
    }
    let mut transaction = begin_transaction(&leader, TransactionMode::Write).await;
    let find_successor = |node: &Node| node.leader().filter(|peer| peer != leader.peer());
    wait_for("an election", || find_successor(&follower)).await;

    // Let the former leader learn of its successor before it receives any entries.
    let address = &leader.peer().address;
    cluster.network.set_fault(address, Some(Fault::RejectsAppends));
    cluster.network.conditions.lock().partitioned.clear();
    wait_for("contact with the successor", || find_successor(&leader)).await;
    cluster.network.set_fault(address, None);
    assert!(leader.status().last_log.index > follower.status().last_log.index);
    run_ok(&mut transaction, "SELECT n FROM stock").await;
}
