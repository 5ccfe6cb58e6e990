//! Tests that a multi-node bootstrap forms exactly one cluster and that reservations are enforced.

use std::sync::Arc;
use std::time::Duration;

use net::NodeSecrets;
use service::peers::PeerRecord;
use service::testing::TEST_TIMEOUT;

use super::{TestNode, make_peer, wait_until, with_timeout};
use crate::message::{BootstrapAttempt, NotifyRequest};
use crate::secret::SecretRecord;
use crate::{Bootstrap, Error, FormationPlan, SecretFile, bootstrap};

pub(super) async fn run_bootstrap(
    node: &TestNode,
    voter: bool,
    nodes: &[&TestNode],
    timeout: Duration,
) -> Result<(), Error> {
    let targets: Vec<String> = nodes.iter().map(|node| node.address().to_owned()).collect();
    let plan = FormationPlan::Bootstrap {
        targets: Arc::new(targets),
        timeout,
    };
    with_timeout(node.make_formation(voter).run(plan)).await
}

#[tokio::test]
async fn three_nodes_form_one_cluster_and_a_fourth_joins_it() {
    let nodes = [
        TestNode::start_with_bootstrap_expect("n1", 3).await,
        TestNode::start_with_bootstrap_expect("n2", 3).await,
        TestNode::start_with_bootstrap_expect("n3", 3).await,
    ];
    let [n1, n2, n3] = nodes.each_ref();
    let all = [n1, n2, n3];
    let form = |node| run_bootstrap(node, true, &all, TEST_TIMEOUT);
    let (r1, r2, r3) = tokio::join!(form(n1), form(n2), form(n3));
    r1.and(r2).and(r3).unwrap();
    for node in all {
        wait_until(|| node.node.membership().members().len() == 3 && node.node.leader() == n1.node.leader()).await;
        assert_eq!(node.bootstrap.secret(), n1.bootstrap.secret());
    }
    let late = TestNode::start_with_bootstrap_expect("n4", 3).await;
    run_bootstrap(&late, true, &[n1, n2, n3, &late], TEST_TIMEOUT)
        .await
        .unwrap();
    wait_until(|| n1.node.membership().members().len() == 4).await;
}

#[tokio::test]
async fn bootstrap_times_out_with_two_of_three_nodes() {
    let n1 = TestNode::start_with_bootstrap_expect("n1", 3).await;
    let n2 = TestNode::start_with_bootstrap_expect("n2", 3).await;
    let n3 = TestNode::start_with_bootstrap_expect("n3", 3).await;
    let all = [&n1, &n2, &n3];
    n3.serving.abort();
    // Announce n2 in advance, because n1 may time out before it receives the announcement from n2's own search.
    let notify = NotifyRequest {
        peer: Some(n2.peer().into()),
        expect: 3,
    };
    n2.client.notify(n1.address(), notify, TEST_TIMEOUT).await.unwrap();
    let form = |node| run_bootstrap(node, true, &all, Duration::from_millis(300));
    let (first, second) = tokio::join!(form(&n1), form(&n2));
    let error = first.unwrap_err().to_string();
    assert!(error.contains("2 of 3 nodes announced themselves"), "{error}");
    assert!(second.is_err() && !n1.node.membership().is_initialized());
}

#[tokio::test]
async fn empty_nodes_do_not_bootstrap_next_to_a_cluster_without_a_leader() {
    let survivor = TestNode::start("n1").await;
    let voters = vec![
        survivor.peer().clone(),
        make_peer(2, "n2", "127.0.0.1:1"),
        make_peer(3, "n3", "127.0.0.1:2"),
    ];
    survivor.node.membership().initialize(voters).await.unwrap();
    let n2 = TestNode::start_with_bootstrap_expect("n2", 2).await;
    let n3 = TestNode::start_with_bootstrap_expect("n3", 2).await;
    let all = [&survivor, &n2, &n3];
    let form = |node| run_bootstrap(node, true, &all, Duration::from_millis(300));
    // The nodes remember the cluster while its member is unreachable.
    for is_reachable in [true, false] {
        if !is_reachable {
            survivor.serving.abort();
        }
        let (second, third) = tokio::join!(form(&n2), form(&n3));
        for error in [second.unwrap_err(), third.unwrap_err()] {
            assert!(error.to_string().contains("quorlited recover"), "{error}");
        }
    }
    // A coordinator that has not found the cluster gets no reservation either.
    let error = n2
        .bootstrap
        .reserve(&n2.node, make_bootstrap_attempt(&[&n2, &n3]))
        .await
        .unwrap_err();
    assert!(error.contains("existing cluster"), "{error}");
    assert!(!n2.node.membership().is_initialized() && !n3.node.membership().is_initialized());
}

#[tokio::test]
async fn read_replica_does_not_take_part_in_bootstrap() {
    let n1 = TestNode::start_with_bootstrap_expect("n1", 1).await;
    let replica = TestNode::start_with_bootstrap_expect("n2", 1).await;
    let formed = run_bootstrap(&replica, false, &[&n1, &replica], Duration::from_millis(50)).await;
    assert!(matches!(formed, Err(Error::FormationTimeout { .. })));
    assert_eq!(n1.count_received("notify"), 0);
}

#[tokio::test]
async fn incompatible_announcements_are_rejected() {
    let n1 = TestNode::start_with_bootstrap_expect("n1", 2).await;
    let n2 = TestNode::start_with_bootstrap_expect("n2", 3).await;
    let twin = TestNode::start_with_bootstrap_expect("n1", 2).await;
    for (from, to, why) in [
        (&n1, &n2, "-bootstrap-expect is 2 on the sender but 3 on the receiver"),
        (&twin, &n1, "each node needs a unique ID and address"),
    ] {
        let notify = NotifyRequest {
            peer: Some(from.peer().into()),
            expect: 2,
        };
        let error = from
            .client
            .notify(to.address(), notify, TEST_TIMEOUT)
            .await
            .unwrap_err();
        assert!(error.to_string().contains(why), "{error}");
    }
}

fn make_bootstrap_attempt(voters: &[&TestNode]) -> BootstrapAttempt {
    let mut voters: Vec<PeerRecord> = voters.iter().map(|node| node.peer().into()).collect();
    voters.sort();
    BootstrapAttempt {
        coordinator: voters[0].id,
        number: 1,
        voters,
        secret: Some(SecretRecord::generate().unwrap()),
    }
}

/// Starts two nodes, ordered by incarnation. The first is therefore the coordinator.
async fn start_ordered_pair() -> (TestNode, TestNode) {
    let a = TestNode::start_with_bootstrap_expect("a", 3).await;
    let b = TestNode::start_with_bootstrap_expect("b", 3).await;
    if a.peer().id < b.peer().id { (a, b) } else { (b, a) }
}

#[tokio::test]
async fn reservation_survives_restart() {
    let (coordinator, reserved) = start_ordered_pair().await;
    let first = make_bootstrap_attempt(&[&coordinator, &reserved]);
    let request = coordinator.client.reserve(reserved.peer(), first.clone(), TEST_TIMEOUT);
    request.await.unwrap();
    let stored = bootstrap::read_reservation(&bootstrap::reservation_path(reserved.dir.path())).unwrap();
    assert_eq!(stored.reservation, Some(first.clone()));
    // The coordinator reserves itself and initializes a cluster, so it will not release the reservation. The other node
    // is therefore still reserved after a restart.
    coordinator.bootstrap.reserve(&coordinator.node, first).await.unwrap();
    let me = coordinator.peer().clone();
    coordinator.node.membership().initialize(vec![me]).await.unwrap();
    let dir = reserved.dir.path();
    let secret = SecretFile::open(dir, NodeSecrets::default()).unwrap();
    let restarted = Bootstrap::open(dir, reserved.peer().clone(), 3, reserved.client.clone(), secret).unwrap();
    let other = TestNode::start_with_bootstrap_expect("c", 3).await;
    let second = make_bootstrap_attempt(&[&reserved, &other]);
    let error = restarted.reserve(&reserved.node, second).await.unwrap_err();
    assert!(error.contains("whose attempt is still active"), "{error}");
}

#[tokio::test]
async fn reservation_is_released_when_coordinator_loses_its_data_directory() {
    let (smaller, larger) = start_ordered_pair().await;
    // The first attempt is coordinated by incarnation 1, whose address now belongs to another incarnation, as if its
    // data directory had been wiped.
    let fresh = TestNode::start_with_bootstrap_expect("c", 3).await;
    let mut first = make_bootstrap_attempt(&[&smaller, &larger]);
    first.voters.insert(0, (&make_peer(1, "c", fresh.address())).into());
    first.coordinator = 1;
    smaller.bootstrap.reserve(&smaller.node, first).await.unwrap();
    let second = make_bootstrap_attempt(&[&smaller, &larger, &fresh]);
    smaller.bootstrap.reserve(&smaller.node, second).await.unwrap();
}

#[tokio::test]
async fn search_ends_when_the_reservation_file_cannot_be_written() {
    let leader = TestNode::start_leader("a").await;
    let joiner = TestNode::start_with_bootstrap_expect("b", 3).await;
    let temporary_file = bootstrap::reservation_path(joiner.dir.path()).with_extension("new");
    std::fs::create_dir(temporary_file).unwrap();
    let error = run_bootstrap(&joiner, true, &[&leader], TEST_TIMEOUT)
        .await
        .unwrap_err();
    let Error::Io { source, .. } = error else {
        panic!("unexpected error: {error}");
    };
    assert!(source.to_string().contains("Is a directory"), "{source}");
}

#[tokio::test]
async fn reserved_node_cannot_form_or_join_another_cluster() {
    let (coordinator, reserved) = start_ordered_pair().await;
    let attempt = make_bootstrap_attempt(&[&coordinator, &reserved]);
    reserved.bootstrap.reserve(&reserved.node, attempt).await.unwrap();
    let address = coordinator.address().to_owned();
    coordinator.stop().await;
    let error = reserved
        .bootstrap
        .initialize_single_node(&reserved.node)
        .await
        .unwrap_err()
        .to_string();
    let file = bootstrap::reservation_path(reserved.dir.path()).display().to_string();
    assert!(error.contains(&address) && error.contains(&file), "{error}");
    let joining = reserved.bootstrap.begin_join(&reserved.node).await;
    assert!(matches!(joining, Err(Error::Reserved { .. })));
    assert!(!reserved.node.membership().is_initialized());
}

#[tokio::test]
async fn coordinator_abandons_attempt_when_reserved_voter_begins_a_join() {
    let (coordinator, reserved) = start_ordered_pair().await;
    let attempt = make_bootstrap_attempt(&[&coordinator, &reserved]);
    for node in [&coordinator, &reserved] {
        node.bootstrap.reserve(&node.node, attempt.clone()).await.unwrap();
    }
    reserved.bootstrap.begin_join(&reserved.node).await.unwrap();
    assert!(
        !coordinator
            .bootstrap
            .initialize(&coordinator.node, &attempt)
            .await
            .unwrap()
    );
    let error = reserved.bootstrap.reserve(&reserved.node, attempt).await.unwrap_err();
    assert_eq!(error, "joining a cluster");
}
