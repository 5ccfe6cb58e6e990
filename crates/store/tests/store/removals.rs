//! Tests that the removal or resync of a node has no side effects on the quorum, the priorities or the writes.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use protocol::request::ReadLevel;
use store::environment::Runner;
use store::member::{Leadership, MemberKind, RemovalPolicy};
use store::{Error, Node};
use test_wait::wait_until;
use tokio::time::{Instant, sleep};

use crate::support::{Cluster, TIMEOUT, execute, execute_ok, query, remove_member_ok};

const SECOND: Duration = Duration::from_secs(1);

async fn remove(leader: &Node, name: &str) -> Result<(), Error> {
    let membership = leader.membership();
    membership.remove_member(name, RemovalPolicy::PreserveQuorum).await
}

fn is_rejected(result: &Result<(), Error>, reason: &str) -> bool {
    result.as_ref().is_err_and(|error| error.to_string().contains(reason))
}

#[tokio::test(start_paused = true)]
async fn preferred_leader_takes_over_again_only_after_its_removal() {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a", "b", "c"], |config| {
        config.leader_priority = i64::from(config.name == "a");
    })
    .await;
    let preferred = &cluster.nodes[0];
    sleep(70 * SECOND).await;
    let handed_over = remove(preferred, "a").await;
    assert!(matches!(handed_over, Err(Error::NotLeader { .. })), "{handed_over:?}");
    let successor = cluster.leader().await;
    sleep(70 * SECOND).await;
    assert!(successor.is_leader(Leadership::Current) && !preferred.is_leader(Leadership::Elected));

    // The node returns with the same identity, before any background task can notice that it was gone.
    remove_member_ok(&successor, "a").await;
    let membership = successor.membership();
    let joined = membership.add_member(preferred.peer().clone(), MemberKind::Voter).await;
    joined.unwrap();
    wait_until("the takeover", || preferred.is_leader(Leadership::Current)).await;
}

#[tokio::test(start_paused = true)]
async fn removal_of_a_third_node_does_not_undo_a_manual_transfer() {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a", "b", "c"], |config| {
        config.leader_priority = i64::from(config.name == "a");
    })
    .await;
    sleep(SECOND).await;
    let transferred = cluster.nodes[0].handover().transfer_leadership(Some("b"), TIMEOUT);
    transferred.await.unwrap();
    let chosen = cluster.leader().await;
    remove_member_ok(&chosen, "c").await;
    sleep(90 * SECOND).await;
    assert!(cluster.nodes[1].is_leader(Leadership::Current));
}

#[tokio::test(start_paused = true)]
async fn simultaneous_removals_preserve_the_quorum() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c", "d"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    cluster.stop(&cluster.nodes[3].clone()).await;
    let results: [_; 2] = tokio::join!(remove(&leader, "b"), remove(&leader, "c")).into();
    assert!(results.iter().any(Result::is_ok), "{results:?}");
    let is_any_rejected = results
        .iter()
        .any(|result| is_rejected(result, "without losing quorum"));
    assert!(is_any_rejected, "{results:?}");
    execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await;
}

#[tokio::test(start_paused = true)]
async fn simultaneous_removals_succeed_if_a_quorum_remains() {
    let cluster = Cluster::form_inline(&["a", "b", "c", "d"]).await;
    let leader = cluster.leader().await;
    let results: [_; 2] = tokio::join!(remove(&leader, "b"), remove(&leader, "c")).into();
    assert!(results.iter().all(Result::is_ok), "{results:?}");
    assert_eq!(leader.membership().members().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn removal_that_coincides_with_a_handover_does_not_blame_healthy_voters() {
    let cluster = Cluster::form_inline(&["a", "b", "c", "d"]).await;
    sleep(2 * SECOND).await;
    let leader = &cluster.nodes[0];
    let later_removal = async {
        sleep(SECOND / 10).await;
        remove(leader, "b").await
    };
    let results: [_; 2] = tokio::join!(remove(leader, "a"), later_removal).into();
    // A client sends such a request to the next leader.
    let can_continue = |result: &Result<(), Error>| matches!(result, Ok(()) | Err(Error::NotLeader { .. }));
    assert!(results.iter().all(can_continue), "{results:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_removal_does_not_restart_the_running_write() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    cluster.stop_a_follower(&leader).await;
    let follower = cluster.follower().await;
    // An instrumented SQLite is about ten times slower.
    let steps = if cfg!(sanitizers) { 500_000 } else { 5_000_000 };
    // Each attempt to execute a write receives a new timestamp.
    let slow_insert = format!(
        "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT {steps}) \
         SELECT unixepoch('subsec') FROM (SELECT max(x) FROM c)"
    );
    let statements = [slow_insert.as_str()];
    let removal = async {
        let queue = leader.proposal_queue();
        wait_until("the write", || {
            queue.active_writes().iter().any(|write| write.is_running)
        })
        .await;
        // Leave a gap on both sides, because a timestamp has a resolution of a millisecond.
        sleep(SECOND / 100).await;
        let requested_at = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        sleep(SECOND / 100).await;
        let removed = remove(&leader, &follower.peer().name).await;
        assert!(is_rejected(&removed, "without losing quorum"), "{removed:?}");
        requested_at.as_secs_f64()
    };
    let (_, requested_at) = tokio::join!(execute_ok(&leader, &statements), removal);
    let earlier = format!("SELECT count(*) FROM t WHERE id < {requested_at}");
    assert_eq!(query(&leader, &earlier, ReadLevel::Weak).await.unwrap(), ["1"]);
}

/// Inserts rows on the leader `a` for as long as it leads, while the other nodes need `batch_time` for each batch of
/// entries. Never returns.
pub async fn overload_followers(cluster: &Cluster, batch_time: Duration) {
    loop {
        let leader = cluster.nodes.iter().find(|node| node.peer().name == "a");
        let leader = leader.filter(|node| node.is_leader(Leadership::Active));
        let Some(leader) = leader else {
            cluster.network.conditions.lock().slow_appliers.clear();
            return std::future::pending().await;
        };
        let delays = ["b", "c"].map(|name| (name.to_owned(), Instant::now() + batch_time));
        cluster.network.conditions.lock().slow_appliers = delays.into();
        // The write fails if it coincides with a handover.
        execute(
            leader,
            &["CREATE TABLE IF NOT EXISTS load(id)", "INSERT INTO load VALUES(1)"],
        )
        .await
        .ok();
        sleep(SECOND / 10).await;
    }
}

/// Sends `request` to the leader `a` after it has [overloaded](overload_followers) its followers for a while.
async fn request_under_load<T>(cluster: &Cluster, batch_time: Duration, request: impl Future<Output = T>) -> T {
    let request = async {
        sleep(10 * SECOND).await;
        request.await
    };
    tokio::select! {
        result = request => result,
        () = overload_followers(cluster, batch_time) => unreachable!("the load never ends"),
    }
}

#[tokio::test(start_paused = true)]
async fn leader_is_neither_removed_nor_resynced_if_its_voters_stay_far_behind() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = &cluster.nodes[0];
    let term = leader.status().term;
    let removed = request_under_load(&cluster, 6 * SECOND, remove(leader, "a")).await;
    assert!(is_rejected(&removed, "reduce the write load"), "{removed:?}");
    let resynced = request_under_load(&cluster, 6 * SECOND, leader.integrity().request_resync()).await;
    assert!(is_rejected(&resynced, "reduce the write load"), "{resynced:?}");
    assert!(leader.is_leader(Leadership::Current) && leader.status().term == term);
}

#[tokio::test(start_paused = true)]
async fn leader_is_removed_if_its_voters_stay_slightly_behind() {
    for names in [&["a", "b"][..], &["a", "b", "c"]] {
        let cluster = Cluster::form_inline(names).await;
        let removal = cluster.remove_leader(&cluster.nodes[0]);
        let successor = request_under_load(&cluster, 3 * SECOND / 2, removal).await;
        assert_eq!(successor.membership().members().len(), names.len() - 1);
    }
}
