//! Tests that nodes record elections, membership changes, transfers, quarantines and problems as events.

use std::time::Duration;

use store::Node;
use store::environment::Runner;
use store::member::MemberKind;
use tokio::time::sleep;

use crate::support::{Cluster, TIMEOUT, config, execute_ok, open_with_runner, remove_member_ok, wait_for};

/// Longer than the interval at which an idle node observes its state.
const OBSERVATION_TIME: Duration = Duration::from_secs(1);

/// Forms a cluster in which `a` is the leader, and returns it with its nodes.
async fn form_cluster() -> (Cluster, [Node; 3]) {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    execute_ok(&cluster.nodes[0], &["CREATE TABLE t(a)"]).await;
    sleep(OBSERVATION_TIME).await;
    let nodes = std::array::from_fn(|position| cluster.nodes[position].clone());
    (cluster, nodes)
}

/// Returns the events of `kind` in the form `summary / detail`.
fn list_events(node: &Node, kind: &str) -> Vec<String> {
    let events = node.events().list().into_iter().filter(|event| event.kind == kind);
    events
        .map(|event| format!("{} / {}", event.summary, event.detail))
        .collect()
}

async fn wait_for_event(node: &Node, kind: &str, text: &str) {
    let find = || list_events(node, kind).into_iter().find(|event| event.contains(text));
    wait_for(text, find).await;
}

#[tokio::test(start_paused = true)]
async fn every_voter_knows_the_reason_for_an_election() {
    let (mut cluster, [a, b, c]) = form_cluster().await;
    wait_for_event(&a, "election", "a was elected leader in term 1 / no leader was known").await;
    a.handover().transfer_leadership(Some("b"), TIMEOUT).await.unwrap();
    for node in [&a, &b, &c] {
        let text = "b was elected leader in term 2 / a transferred leadership because an operator requested it";
        wait_for_event(node, "election", text).await;
    }
    b.handover().hand_over_leadership(TIMEOUT).await.unwrap();
    for node in [&a, &b, &c] {
        let text = "term 3 / b transferred leadership because b is shutting down";
        wait_for_event(node, "election", text).await;
    }
    let leader = cluster.leader().await;
    cluster.stop(&leader).await;
    let name = &leader.peer().name;
    wait_for_event(
        &b,
        "election",
        &format!("lost contact with the previous leader, {name}"),
    )
    .await;
    wait_for_event(&b, "problem", &format!("{name}: node is unreachable")).await;

    let leader = cluster.leader().await;
    cluster.stop_a_follower(&leader).await;
    wait_for_event(&leader, "election", "a quorum of voters is not responding").await;
}

#[tokio::test(start_paused = true)]
async fn restarted_node_reports_only_new_membership_changes() {
    let (mut cluster, [a, b, c]) = form_cluster().await;
    let dir = tempfile::tempdir().unwrap();
    let d = open_with_runner(Runner::Inline, config(dir.path(), "d", false), &cluster.network)
        .await
        .unwrap();
    a.membership()
        .add_member(d.peer().clone(), MemberKind::ReadReplica)
        .await
        .unwrap();
    for node in [&a, &b] {
        wait_for_event(node, "membership", "joined the cluster as a read replica").await;
        assert_eq!(list_events(node, "membership").len(), 1);
    }
    let b_config = cluster.stop(&b).await;
    drop(b);
    let b = open_with_runner(Runner::Inline, b_config, &cluster.network)
        .await
        .unwrap();
    b.wait_ready(TIMEOUT).await.unwrap();
    sleep(OBSERVATION_TIME).await;
    remove_member_ok(&a, &c.peer().name).await;
    wait_for_event(&b, "membership", "c was removed").await;
    assert_eq!(list_events(&b, "membership"), ["c was removed from the cluster / "]);
    assert!(
        !list_events(&d, "membership")
            .iter()
            .any(|event| event.starts_with(['a', 'b']))
    );
    assert_eq!(list_events(&b, "election"), [""; 0]);
    assert_eq!(list_events(&b, "startup"), ["b started / "]);
}

#[tokio::test(start_paused = true)]
async fn resync_is_recorded_as_a_quarantine_and_a_transfer() {
    let (_cluster, [a, b, _]) = form_cluster().await;
    b.integrity().request_resync().await.unwrap();
    wait_for_event(&b, "quarantine", "b left quarantine").await;
    let quarantine = list_events(&b, "quarantine");
    assert!(quarantine[0].starts_with("b entered quarantine / "), "{quarantine:?}");
    assert_eq!(quarantine.len(), 2, "{quarantine:?}");
    wait_for_event(&a, "transfer", "started to send the database to b").await;
    wait_for_event(&b, "transfer", "b installed a copy of the database").await;
}
