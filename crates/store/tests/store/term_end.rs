//! Deposes the leader during each wait that makes sense only on a leader, in virtual time.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::pin::pin;
use std::time::Duration;

use protocol::request::{ReadLevel, RequestKind, Statement};
use store::error::TransactionError;
use store::member::Leadership;
use store::node::ReadRequest;
use store::node::transaction::{BeginOptions, InteractiveTransaction, RequestOptions, TransactionMode};
use store::{Error, Node};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{Cluster, TIMEOUT, execute, execute_ok, make_read_request, transfer_leadership_ok};
use crate::transactions::{begin_transaction, create_stock_table, run_ok};

const UPDATE: &str = "UPDATE stock SET n = n + 1";
const MOMENT: Duration = Duration::from_millis(100);

async fn form_cluster() -> (Cluster, Node) {
    create_stock_table(Cluster::form_inline(&["a", "b", "c"]).await).await
}

/// Partitions `leader` while `request` is waiting, and returns the request's result. The request must end within two
/// election timeouts after the term.
async fn depose_during<T>(cluster: &Cluster, leader: &Node, request: impl Future<Output = T>) -> T {
    let mut request = pin!(request);
    assert!(
        timeout(MOMENT, &mut request).await.is_err(),
        "the request does not wait"
    );
    cluster.network.conditions.lock().partitioned = [leader.peer().name.clone()].into();
    let expired = async {
        while leader.is_leader(Leadership::Elected) {
            sleep(MOMENT / 10).await;
        }
        sleep(2 * leader.membership().election_timeout()).await;
    };
    let result = tokio::select! {
        biased;
        () = expired => None,
        result = request => Some(result),
    };
    result.expect("the request ends with the term")
}

async fn hold_write_lock(leader: &Node) -> InteractiveTransaction {
    let mut holder = begin_transaction(leader, TransactionMode::Write).await;
    run_ok(&mut holder, "SELECT 1").await;
    holder
}

/// Keeps the followers from acknowledging entries. They still confirm reads.
fn hang_follower_disks(cluster: &Cluster, leader: &Node) {
    let followers = cluster.nodes.iter().filter(|node| node.peer() != leader.peer());
    let hung = followers.map(|node| (node.peer().name.clone(), Instant::now() + TIMEOUT));
    cluster.network.conditions.lock().hung_disks = hung.collect();
}

#[tokio::test(start_paused = true)]
async fn waits_for_the_write_lock_end() {
    let (cluster, leader) = form_cluster().await;
    let _holder = hold_write_lock(&leader).await;
    let mut deferred = begin_transaction(&leader, TransactionMode::Deferred).await;
    let waits = async {
        let immediate = leader
            .transactions()
            .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT);
        let first_write = deferred.run(
            vec![Statement::new(UPDATE)],
            RequestOptions::new(RequestKind::Request, TIMEOUT),
        );
        let (write, immediate, first_write) = tokio::join!(execute(&leader, &[UPDATE]), immediate, first_write);
        [write.err(), immediate.err(), first_write.err()]
    };
    for error in depose_during(&cluster, &leader, waits).await {
        assert!(matches!(error, Some(Error::NotLeader { .. })), "{error:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn write_lock_does_not_outlive_its_term() {
    let (cluster, leader) = form_cluster().await;
    let mut holder = hold_write_lock(&leader).await;
    let term = leader.leader_term(Leadership::Active).unwrap();
    depose_during(&cluster, &leader, term.wait_for_end()).await;
    cluster.network.conditions.lock().partitioned.clear();
    let successor = cluster.leader().await;
    if successor.peer() != leader.peer() {
        transfer_leadership_ok(&successor, &leader).await;
    }
    run_ok(&mut holder, "SELECT n FROM stock").await;
    let started_at = Instant::now();
    execute_ok(&leader, &[UPDATE]).await;
    assert!(term.has_ended() && started_at.elapsed() < leader.membership().election_timeout());
}

#[tokio::test(start_paused = true)]
async fn wait_for_unpublished_rows_ends_and_their_write_keeps_its_outcome() {
    let (cluster, leader) = form_cluster().await;
    hang_follower_disks(&cluster, &leader);
    let read = async {
        let mut holder = begin_transaction(&leader, TransactionMode::Write).await;
        let select = vec![Statement::new("SELECT n FROM stock")];
        holder
            .run(select, RequestOptions::new(RequestKind::Request, TIMEOUT))
            .await
    };
    let both = async { tokio::join!(execute(&leader, &[UPDATE]), read) };
    let (write, read) = depose_during(&cluster, &leader, both).await;
    assert!(matches!(write, Err(Error::LeadershipLost)), "{write:?}");
    assert!(
        matches!(read, Err(Error::Transaction(TransactionError::Lost(_)))),
        "{read:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn lock_holder_that_is_deposed_after_its_read_confirmation_continues() {
    let (cluster, leader) = form_cluster().await;
    hang_follower_disks(&cluster, &leader);
    // The leader does not execute this entry in advance, so the holder has to wait until it is applied.
    assert!(timeout(MOMENT, leader.integrity().verify(TIMEOUT)).await.is_err());
    let mut holder = begin_transaction(&leader, TransactionMode::Write).await;
    depose_during(&cluster, &leader, run_ok(&mut holder, "SELECT n FROM stock")).await;
}

#[tokio::test(start_paused = true)]
async fn weak_read_stops_waiting_for_its_index() {
    let (cluster, leader) = form_cluster().await;
    let read = ReadRequest {
        min_index: leader.applied() + 100,
        ..make_read_request(ReadLevel::Weak)
    };
    let confirmed = depose_during(&cluster, &leader, leader.reader().confirm_read(read)).await;
    assert!(matches!(confirmed, Err(Error::NotLeader { .. })), "{confirmed:?}");
}

#[tokio::test(start_paused = true)]
async fn weak_read_stops_waiting_for_earlier_terms() {
    let (cluster, leader) = form_cluster().await;
    let successor = cluster.follower().await;
    successor.wait_ready(TIMEOUT).await.unwrap();
    cluster.network.conditions.lock().slow_appliers =
        [(successor.peer().name.clone(), Instant::now() + TIMEOUT)].into();
    execute_ok(&leader, &[UPDATE]).await;
    transfer_leadership_ok(&leader, &successor).await;
    assert_eq!(cluster.leader().await.peer(), successor.peer());
    let read = successor.reader().confirm_read(make_read_request(ReadLevel::Weak));
    let confirmed = depose_during(&cluster, &successor, read).await;
    assert!(matches!(confirmed, Err(Error::NotLeader { .. })), "{confirmed:?}");
}

#[tokio::test(start_paused = true)]
async fn read_confirmations_end() {
    for level in [ReadLevel::Linearizable, ReadLevel::Strong] {
        let (cluster, leader) = form_cluster().await;
        cluster.network.conditions.lock().partitioned = [leader.peer().name.clone()].into();
        let read = leader.reader().confirm_read(make_read_request(level));
        assert!(depose_during(&cluster, &leader, read).await.is_err());
    }
}
