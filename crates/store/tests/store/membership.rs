//! Tests membership changes and the behavior of removed nodes.

#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::sync::Arc;

use protocol::request::ReadLevel;
use store::Error;
use store::config::Config;
use store::error::MembershipError;
use store::member::{AddMemberOutcome, Leadership, MemberKind, NodeId, Peer, RemovalPolicy};
use store::node::Node;
use store::recovery::new_membership;
use test_wait::Wait;

use crate::crashes::copy_dir;
use crate::support::{
    Cluster, Fault, TIMEOUT, TestNetwork, config, execute, execute_ok, open, query, remove_member_ok, reopen, wait_for,
};

#[tokio::test(flavor = "multi_thread")]
async fn removed_leader_steps_down_and_rejects_weak_reads() {
    let mut cluster = Cluster::form_with_elections(&["a", "b", "c"]).await;
    let removed = cluster.leader().await;
    execute_ok(&removed, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    cluster.remove_leader(&removed).await;
    cluster.nodes.retain(|node| node.peer() != removed.peer());
    let next = cluster.leader().await;
    let index = execute_ok(&next, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(index).await;
    assert_eq!(next.membership().members().len(), 2);

    wait_for("the end of its leadership", || {
        (!removed.is_leader(Leadership::Elected)).then_some(())
    })
    .await;
    let read = query(&removed, "SELECT count(*) FROM t", ReadLevel::Weak).await;
    assert!(matches!(read, Err(Error::NotLeader { .. })), "{read:?}");
    assert_ne!(removed.leader().as_ref(), Some(removed.peer()));
    assert!(execute(&removed, &["INSERT INTO t VALUES(2)"]).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_that_would_lose_quorum_is_rejected() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let dead = cluster.stop_a_follower(&leader).await;
    let live = cluster.follower().await.peer().name.clone();
    let rejected = leader
        .membership()
        .remove_member(&live, RemovalPolicy::PreserveQuorum)
        .await
        .expect_err("only the leader would be left");
    let text = rejected.to_string();
    assert!(
        text.contains(&format!("cannot remove {live} without losing quorum")),
        "{text}"
    );
    assert!(text.contains(&dead.name), "{text}");
    execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await;
    // After the stopped node has been removed, a running node can be removed without losing the quorum.
    remove_member_ok(&leader, &dead.name).await;
    remove_member_ok(&leader, &live).await;
    execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await;
    assert_eq!(leader.membership().members().len(), 1);
}

/// Quarantines `follower`, which cannot resync until the fault at the leader's address is cleared.
async fn quarantine_follower(cluster: &Cluster, leader: &Node, follower: &Node) {
    cluster
        .network
        .set_fault(&leader.peer().address, Some(Fault::RejectsTransfers));
    follower
        .integrity()
        .request_resync()
        .await
        .expect("a peer to resync from");
}

#[tokio::test(start_paused = true)]
async fn last_voter_outside_quarantine_is_not_removed() {
    let cluster = Cluster::form_inline(&["a", "b"]).await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    let index = execute_ok(&leader, &["CREATE TABLE t(id)"]).await.index;
    cluster.assert_converged(index).await;

    // No time passes, so the leader's periodic health reports do not show the quarantine yet.
    quarantine_follower(&cluster, &leader, &follower).await;
    let removal = leader
        .membership()
        .remove_member(&leader.peer().name, RemovalPolicy::PreserveQuorum);
    let rejected = removal.await.expect_err("no usable database would remain");
    assert!(
        matches!(&rejected, Error::Membership(MembershipError::Rejected(text)) if text.contains("no other voter is up to date")),
        "{rejected}"
    );
    assert_eq!(leader.membership().members().len(), 2);

    // The quarantined node itself can be removed.
    remove_member_ok(&leader, &follower.peer().name).await;
    execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await;
}

#[tokio::test(start_paused = true)]
async fn voter_is_removed_if_another_voter_is_outside_quarantine() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    quarantine_follower(&cluster, &leader, &follower).await;
    let successor = cluster.remove_leader(&leader).await;
    assert_eq!(successor.membership().members().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_rejoins_during_its_removal_remains_a_member() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    // The removal cannot commit while one of the two remaining voters is stopped.
    let stopped = cluster.stop_a_follower(&leader).await;
    let peer = cluster.follower().await.peer().clone();
    tokio::select! {
        removed = leader.membership().remove_member(&peer.name, RemovalPolicy::Force) => panic!("unexpected result: {removed:?}"),
        () = wait_for("the start of the removal", || leader.status().is_changing_membership.then_some(())) => {}
    }
    let rejoin = async {
        let wait = Wait::start();
        while cluster
            .leader()
            .await
            .membership()
            .add_member(peer.clone(), MemberKind::Voter)
            .await
            .is_err()
        {
            wait.pause("the rejoin").await;
        }
    };
    let (outcome, restarted) = tokio::join!(tokio::time::timeout(TIMEOUT, rejoin), reopen(stopped, &cluster.network));
    outcome.expect("joined in time");
    cluster.nodes.push(restarted);

    let leader = cluster.leader().await;
    let settled = || Some(leader.status()).filter(|status| !status.is_changing_membership);
    let members = wait_for("the end of the removal", settled).await.members;
    assert!(members.iter().any(|member| member.peer == peer), "{members:?}");
}

/// A join can still take effect after its caller has given up, e.g. after a timeout.
#[tokio::test(start_paused = true)]
async fn abandoned_join_and_later_join_do_not_add_two_members_with_one_name() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let make_peer = |id| Peer {
        id: NodeId(id),
        name: "d".to_owned(),
        address: format!("d{id}:4002"),
    };
    let membership = leader.membership();
    tokio::select! {
        biased;
        added = membership.add_member(make_peer(1), MemberKind::ReadReplica) => panic!("unexpected result: {added:?}"),
        () = std::future::ready(()) => {}
    }
    let outcome = membership.add_member(make_peer(2), MemberKind::ReadReplica).await;

    let peers = membership.members().into_iter().map(|member| member.peer);
    assert_eq!(Vec::from_iter(peers.filter(|peer| peer.name == "d")), [make_peer(1)]);
    assert!(matches!(outcome, Err(Error::Overloaded(_))), "{outcome:?}");
}

/// A leader that has lost its quorum cannot know whether another leader has removed the member in the meantime.
#[tokio::test(start_paused = true)]
async fn leader_without_a_quorum_does_not_accept_the_join_of_a_member() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let peer = cluster.follower().await.peer().clone();
    cluster.stop_a_follower(&leader).await;
    cluster.stop_a_follower(&leader).await;
    let outcome = leader.membership().add_member(peer, MemberKind::Voter).await;
    assert!(matches!(outcome, Err(Error::NotLeader { .. })), "{outcome:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn node_is_not_leader_after_shutdown() {
    let mut cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    cluster.stop(&node).await;
    assert!(!node.is_leader(Leadership::Elected));
    assert_eq!(node.leader(), None);
    assert!(query(&node, "SELECT 1", ReadLevel::Weak).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_moved_is_reached_at_its_new_address() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let mut moved = cluster.stop_a_follower(&leader).await;
    let moved_name = moved.name.clone();
    moved.address = "elsewhere:4002".to_owned();
    let restarted = reopen(moved, &cluster.network).await;
    assert_eq!(
        leader
            .membership()
            .add_member(restarted.peer().clone(), MemberKind::Voter)
            .await
            .expect("known"),
        AddMemberOutcome::Replaced
    );
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    restarted.wait_applied(index, TIMEOUT).await.expect("reached");
    let members = leader.membership().members();
    let member = members
        .iter()
        .find(|m| m.peer.id == restarted.peer().id)
        .expect("a member");
    assert_eq!(member.peer.address, "elsewhere:4002");
    assert!(member.voter, "{moved_name} was a voter");
    cluster.nodes.push(restarted);
    cluster.assert_converged(index).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_node_rejoins_with_same_name_and_new_id() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let before: Vec<_> = leader.membership().members().iter().map(|m| m.peer.id).collect();
    let wiped = cluster.stop_a_follower(&leader).await;
    let name = wiped.name.clone();
    let dir = tempfile::tempdir().expect("a temporary directory");
    let wiped = Config {
        dir: dir.path().to_owned(),
        ..wiped
    };
    let restarted = open(wiped, &cluster.network).await.expect("an empty directory");
    assert!(!before.contains(&restarted.peer().id), "an identity was reused");
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    assert_eq!(restarted.applied(), 0, "received entries under its old identity");
    assert_eq!(
        leader
            .membership()
            .add_member(restarted.peer().clone(), MemberKind::Voter)
            .await
            .expect("admitted"),
        AddMemberOutcome::Replaced
    );
    wait_for("promotion", || {
        let members = leader.membership().members();
        (members.len() == 3 && members.iter().any(|m| m.peer.name == name && !m.catching_up)).then_some(())
    })
    .await;
    cluster.nodes.push(restarted);
    cluster.assert_converged(index).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_bootstraps_form_one_cluster() {
    let network = Arc::new(TestNetwork::default());
    let mut nodes = Vec::new();
    let mut dirs = Vec::new();
    for name in ["a", "b", "c"] {
        let dir = tempfile::tempdir().expect("a temporary directory");
        nodes.push(
            open(config(dir.path(), name, true), &network)
                .await
                .expect("a new node"),
        );
        dirs.push(dir);
    }
    let voters: Vec<_> = nodes.iter().map(|node| node.peer().clone()).collect();
    let (first, second) = tokio::join!(
        nodes[0].membership().initialize(voters.clone()),
        nodes[1].membership().initialize(voters.clone())
    );
    // One `initialize` call may fail, because a node that was already contacted by the other node is a cluster member
    // and rejects bootstrapping.
    assert!(first.is_ok() || second.is_ok(), "{first:?} {second:?}");
    let cluster = Cluster { network, nodes, dirs };
    let leader = cluster.leader().await;
    let index = execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"])
        .await
        .index;
    cluster.assert_converged(index).await;
    assert!(nodes_agree_on_membership(&cluster));
    let again = cluster.nodes[2].membership().initialize(voters).await;
    assert!(
        matches!(again, Err(Error::Membership(MembershipError::Rejected(_)))),
        "{again:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrently_joining_nodes_all_become_voters() {
    let mut cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    for name in ["b", "c", "d", "e"] {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let node = open(config(dir.path(), name, true), &cluster.network)
            .await
            .expect("a new node");
        cluster.nodes.push(node);
        cluster.dirs.push(dir);
    }
    let joins = cluster.nodes[1..].iter().map(|node| {
        let leader = leader.clone();
        let peer = node.peer().clone();
        tokio::spawn(async move {
            // Retry, since another membership change may be in progress.
            while leader
                .membership()
                .add_member(peer.clone(), MemberKind::Voter)
                .await
                .is_err()
            {
                tokio::task::yield_now().await;
            }
        })
    });
    for join in joins.collect::<Vec<_>>() {
        join.await.expect("joined");
    }
    wait_for("five voters", || {
        let members = leader.membership().members();
        (members.len() == 5 && members.iter().all(|m| m.voter && !m.catching_up)).then_some(())
    })
    .await;
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(index).await;
}

fn nodes_agree_on_membership(cluster: &Cluster) -> bool {
    let first = cluster.nodes[0].membership().members();
    cluster.nodes.iter().all(|node| node.membership().members() == first)
}

#[tokio::test(flavor = "multi_thread")]
async fn membership_of_stopped_node_is_read_from_its_log() {
    let mut cluster = Cluster::form(&["a"]).await;
    let first = cluster.leader().await;
    execute_ok(&first, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let config = cluster.stop(&first).await;
    let db = config.dir.join("db");
    let old = config.dir.join("old");
    copy_dir(&db, &old);
    let restarted = reopen(config.clone(), &cluster.network).await;
    wait_for("leadership", || restarted.is_leader(Leadership::Active).then_some(())).await;
    let mut joiner = restarted.peer().clone();
    joiner.id = NodeId(7);
    joiner.name = "b".to_owned();
    joiner.address = "b:4002".to_owned();
    restarted
        .membership()
        .add_member(joiner, MemberKind::ReadReplica)
        .await
        .expect("a learner");
    restarted.shutdown().await;
    // Simulate a power failure after which the database is older than the log.
    std::fs::remove_dir_all(&db).expect("removed");
    std::fs::rename(&old, &db).expect("renamed");
    let new_membership::RecoveryPreview { node, members, .. } =
        new_membership::preview_recovery(&config.dir, None).expect("a stopped node");
    let names: Vec<&str> = members.iter().map(|member| member.peer.name.as_str()).collect();
    assert_eq!((node.id, names), (first.peer().id, vec!["a", "b"]));
}
