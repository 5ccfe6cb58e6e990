//! Tests replication, read levels, membership, leadership transfer and catch-up in a three-node cluster.

use protocol::request::ReadLevel;
use store::Error;
use store::error::MembershipError;
use store::member::{AddMemberOutcome, Leadership, MemberKind, RemovalPolicy};

use crate::support::{
    Cluster, TIMEOUT, config, execute, execute_ok, installed_snapshots, open, query, remove_member_ok, reopen,
    transfer_leadership_ok, wait_for,
};

#[tokio::test(flavor = "multi_thread")]
async fn writes_reach_every_node() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(
        &leader,
        &["CREATE TABLE t(id INTEGER PRIMARY KEY, r, at DEFAULT CURRENT_TIMESTAMP)"],
    )
    .await;
    let mut index = 0;
    for id in 1..=100 {
        index = execute_ok(&leader, &[&format!("INSERT INTO t(id, r) VALUES({id}, random())")])
            .await
            .index;
    }
    cluster.assert_converged(index).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_rejects_writes_but_serves_linearizable_reads() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    execute_ok(
        &leader,
        &["CREATE TABLE t(id INTEGER PRIMARY KEY)", "INSERT INTO t VALUES(1)"],
    )
    .await;
    // The leader and the other follower form a quorum, so `follower` may not have received a message from the leader
    // yet.
    wait_for("a known leader", || follower.leader()).await;
    let Err(Error::NotLeader { leader: Some(reported) }) = execute(&follower, &["INSERT INTO t VALUES(2)"]).await
    else {
        panic!("a follower accepted a write");
    };
    assert_eq!(&reported, leader.peer());
    for id in 2..=20 {
        execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
        let rows = query(&follower, "SELECT max(id) FROM t", ReadLevel::Linearizable)
            .await
            .expect("allowed");
        assert_eq!(rows, [id.to_string()]);
    }
    assert!(matches!(
        query(&follower, "SELECT 1", ReadLevel::Weak).await,
        Err(Error::NotLeader { .. })
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn new_node_joins_as_learner_and_is_promoted() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let node = open(config(dir.path(), "d", true), &cluster.network)
        .await
        .expect("a new node");
    assert_eq!(
        leader
            .membership()
            .add_member(node.peer().clone(), MemberKind::Voter)
            .await
            .expect("added"),
        AddMemberOutcome::Added
    );
    assert_eq!(
        leader
            .membership()
            .add_member(node.peer().clone(), MemberKind::Voter)
            .await
            .expect("a member"),
        AddMemberOutcome::Unchanged
    );
    wait_for("promotion", || {
        leader
            .membership()
            .members()
            .iter()
            .any(|m| m.peer.name == "d" && m.voter && !m.catching_up)
            .then_some(())
    })
    .await;
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.nodes.push(node);
    cluster.dirs.push(dir);
    cluster.assert_converged(index).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_replica_does_not_vote_and_serves_auto_reads_locally() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let replica = open(config(dir.path(), "r", false), &cluster.network)
        .await
        .expect("a new node");
    leader
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .expect("added");
    let index = execute_ok(
        &leader,
        &["CREATE TABLE t(id INTEGER PRIMARY KEY)", "INSERT INTO t VALUES(7)"],
    )
    .await
    .index;
    replica.wait_applied(index, TIMEOUT).await.expect("replicated");
    assert_eq!(
        query(&replica, "SELECT id FROM t", ReadLevel::Auto)
            .await
            .expect("local"),
        ["7"]
    );
    assert!(!replica.status().voter);
    assert!(
        leader
            .membership()
            .members()
            .iter()
            .any(|m| m.peer.name == "r" && !m.voter)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_but_the_last_voter_can_be_removed() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    leader
        .membership()
        .remove_member("nobody", RemovalPolicy::PreserveQuorum)
        .await
        .expect("removing an unknown node succeeds");
    let others: Vec<String> = cluster
        .nodes
        .iter()
        .map(|n| n.peer().name.clone())
        .filter(|n| *n != leader.peer().name)
        .collect();
    for name in others {
        remove_member_ok(&leader, &name).await;
    }
    assert_eq!(leader.membership().members().len(), 1);
    let error = leader
        .membership()
        .remove_member(&leader.peer().name.clone(), RemovalPolicy::PreserveQuorum)
        .await
        .expect_err("the last voter");
    assert!(error.to_string().starts_with("need at least one voter"), "{error}");
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_is_transferred_on_request() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    // Wait until every follower has responded to the new leader.
    cluster.assert_converged(leader.applied()).await;
    assert!(matches!(
        leader.handover().transfer_leadership(Some("zz"), TIMEOUT).await,
        Err(Error::Membership(MembershipError::UnknownNode))
    ));
    assert!(matches!(
        leader
            .handover()
            .transfer_leadership(Some(&leader.peer().name), TIMEOUT)
            .await,
        Err(Error::Membership(MembershipError::AlreadyLeader))
    ));
    transfer_leadership_ok(&leader, &follower).await;
    wait_for("the new leader", || {
        follower.is_leader(Leadership::Elected).then_some(())
    })
    .await;
    let single = Cluster::form(&["x"]).await;
    assert!(matches!(
        single
            .leader()
            .await
            .handover()
            .transfer_leadership(None, TIMEOUT)
            .await,
        Err(Error::Membership(MembershipError::NoPeer))
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_behind_purged_log_receives_snapshot() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB)"]).await;
    let lost = cluster
        .nodes
        .iter()
        .position(|n| n.peer() != leader.peer())
        .expect("a follower");
    let node = cluster.nodes.remove(lost);
    let name = node.peer().name.clone();
    let address = node.peer().address.clone();
    cluster.network.unregister(&address);
    node.shutdown().await;
    drop(node);
    for id in 1..=200 {
        execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id}, randomblob(2000))")]).await;
    }
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || (leader.status().purged > 150).then_some(())).await;

    let restarted = reopen(config(cluster.dirs[lost].path(), &name, true), &cluster.network).await;
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1000, 'last')"]).await.index;
    restarted.wait_applied(index, TIMEOUT).await.expect("caught up");
    assert_eq!(installed_snapshots(&restarted), 1);
    cluster.nodes.push(restarted);
    cluster.assert_converged(index).await;
}

#[tokio::test(start_paused = true)]
async fn cluster_fails_over_when_leader_stops() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    wait_for("a leader with quorum contact", || leader.expects_leader().then_some(())).await;
    cluster.network.unregister(&leader.peer().address);
    cluster.nodes.retain(|node| node.peer() != leader.peer());
    leader.shutdown().await;
    let next = cluster.leader().await;
    let index = execute_ok(&next, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(index).await;
}
