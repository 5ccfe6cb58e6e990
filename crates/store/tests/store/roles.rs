//! Tests promotions, demotions, and the joins that would change a role.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::time::Duration;

use protocol::version::ClusterVersion;
use store::config::Config;
use store::environment::Runner;
use store::error::MembershipError;
use store::member::MemberKind::{ReadReplica, Voter};
use store::member::{Leadership, NodeId, Peer};
use store::{Error, Node};
use tokio::time::{Instant, sleep};

use crate::support::{Cluster, TIMEOUT, config, execute_ok, reopen_with_runner, transfer_leadership_ok, wait_for};

/// Forms a cluster of `voters` with the read replica `r`, which is its last node. Returns the leader too.
async fn form_with_replica(voters: &[&str], change_voter: impl Fn(&mut Config)) -> (Cluster, Node) {
    let mut cluster = Cluster::form_with_runner(Runner::Inline, voters, change_voter).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(v)"]).await;
    let dir = tempfile::tempdir().unwrap();
    let replica = reopen_with_runner(Runner::Inline, config(dir.path(), "r", false), &cluster.network).await;
    leader
        .membership()
        .add_member(replica.peer().clone(), ReadReplica)
        .await
        .unwrap();
    replica.wait_ready(TIMEOUT).await.unwrap();
    cluster.nodes.push(replica);
    cluster.dirs.push(dir);
    (cluster, leader)
}

fn list_voters(node: &Node) -> Vec<String> {
    let members = node.membership().committed_members().into_iter();
    members
        .filter(|member| member.voter)
        .map(|member| member.peer.name)
        .collect()
}

#[tokio::test(start_paused = true)]
async fn promotion_waits_for_a_lagging_replica_which_can_then_be_the_leader() {
    let (cluster, leader) = form_with_replica(&["a"], |_| {}).await;
    let resumes_at = Instant::now() + Duration::from_secs(3);
    cluster
        .network
        .conditions
        .lock()
        .slow_appliers
        .insert("r".to_owned(), resumes_at);
    execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await;
    leader.membership().change_role("r", Voter).await.unwrap();
    assert!(Instant::now() >= resumes_at);
    leader.membership().change_role("r", Voter).await.unwrap();

    let promoted = &cluster.nodes[1];
    transfer_leadership_ok(&leader, promoted).await;
    let index = execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(2)"])
        .await
        .index;
    cluster.assert_converged(index).await;
}

#[tokio::test(start_paused = true)]
async fn unreachable_replica_is_not_promoted() {
    let (mut cluster, leader) = form_with_replica(&["a"], |_| {}).await;
    cluster.stop_a_follower(&leader).await;
    let error = leader.membership().change_role("r", Voter).await.unwrap_err();
    assert!(error.to_string().ends_with("it remains a read replica"), "{error}");
    assert_eq!(list_voters(&leader), ["a"]);
    execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await;
}

#[tokio::test(start_paused = true)]
async fn replica_that_would_stop_the_webhook_is_not_promoted() {
    let (_cluster, leader) = form_with_replica(&["a"], |config| config.delivers_changes = true).await;
    let error = leader.membership().change_role("r", Voter).await.unwrap_err();
    assert!(error.to_string().contains("-cdc-config"), "{error}");
    assert_eq!(list_voters(&leader), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn demoted_leader_hands_over_and_stays_a_read_replica() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let demoted = cluster.leader().await;
    let name = &demoted.peer().name;
    let result = demoted.membership().change_role(name, ReadReplica).await;
    assert!(matches!(result, Err(Error::NotLeader { .. })), "{result:?}");
    let is_successor = |node: &&Node| node.is_leader(Leadership::Active) && node.peer() != demoted.peer();
    let leader = wait_for("a successor", || cluster.nodes.iter().find(is_successor)).await;
    leader.membership().change_role(name, ReadReplica).await.unwrap();

    // The leader promotes a member that is recorded as a voter within seconds.
    sleep(Duration::from_secs(30)).await;
    assert!(demoted.membership().is_read_replica());
    assert!(!list_voters(leader).contains(name));
    cluster
        .assert_converged(execute_ok(leader, &["CREATE TABLE t(v)"]).await.index)
        .await;
}

#[tokio::test(start_paused = true)]
async fn demotion_keeps_a_quorum_and_one_voter() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let membership = leader.membership();
    let stopped = cluster.stop_a_follower(&leader).await.name;
    let running = cluster.follower().await.peer().name.clone();
    let error = membership.change_role(&running, ReadReplica).await.unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with(&format!("cannot demote {running} without losing quorum")),
        "{error}"
    );

    membership.change_role(&stopped, ReadReplica).await.unwrap();
    membership.change_role(&running, ReadReplica).await.unwrap();
    let error = membership
        .change_role(&leader.peer().name, ReadReplica)
        .await
        .unwrap_err();
    assert!(error.to_string().starts_with("need at least one voter"), "{error}");
    let result = membership.change_role("nobody", ReadReplica).await;
    assert!(
        matches!(result, Err(Error::Membership(MembershipError::UnknownNode))),
        "{result:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn roles_are_fixed_before_version_9() {
    let (cluster, leader) =
        form_with_replica(&["a", "b"], |config| config.cluster_version_max = ClusterVersion::V8).await;
    let follower = cluster.follower().await;
    for (name, kind) in [("r", Voter), (follower.peer().name.as_str(), ReadReplica)] {
        let error = leader.membership().change_role(name, kind).await.unwrap_err();
        assert!(error.to_string().contains("upgraded to 0.4.0"), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn join_replaces_neither_the_other_role_nor_two_members() {
    let (cluster, leader) = form_with_replica(&["a", "b", "c"], |_| {}).await;
    let members = leader.membership().members();
    let mut followers = members
        .iter()
        .filter(|member| member.voter && member.peer != *leader.peer());
    let (first, second) = (&followers.next().unwrap().peer, &followers.next().unwrap().peer);
    let replica = cluster.nodes[3].peer();
    for (name, address, kind, former, reason) in [
        (first.name.as_str(), "new:4002", ReadReplica, None, "different suffrage"),
        ("new", first.address.as_str(), ReadReplica, None, "different suffrage"),
        ("new", "new:4002", ReadReplica, Some(first.id), "different suffrage"),
        (replica.name.as_str(), "new:4002", Voter, None, "different suffrage"),
        (
            first.name.as_str(),
            second.address.as_str(),
            Voter,
            None,
            "more than one node",
        ),
    ] {
        let (name, address) = (name.to_owned(), address.to_owned());
        let joiner = Peer {
            id: NodeId(7),
            name,
            address,
        };
        let error = leader
            .membership()
            .add_returning_member(joiner, kind, former)
            .await
            .unwrap_err();
        assert!(error.to_string().contains(reason), "{error}");
        assert_eq!(leader.membership().members(), members);
    }
}
