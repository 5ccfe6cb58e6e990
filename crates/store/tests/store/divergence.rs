//! Tests quarantines, resyncs and verifications. `logged_results.rs` tests nodes that compute another result for an
//! entry.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::path::Path;
use std::time::Duration;

use protocol::request::ReadLevel;
use store::config::Config;
use store::recovery::check::{CheckSeverity, CheckedComponent};
use store::{Error, Node};

use crate::check::run_check;
use crate::logged_results::has_feed_reset;
use crate::mismatches::{confirm_database, modify_database};
use crate::support::{Cluster, Fault, TIMEOUT, execute, execute_ok, make_read_request, query, reopen, wait_for};

fn compare_often(config: &mut Config) {
    config.compare_interval = Duration::from_millis(50);
}

/// Forms a cluster that captures changes and has the table `t`. Returns the index of the entry that has created the
/// table.
async fn form_cluster() -> (Cluster, u64) {
    let cluster = Cluster::form_with(&["a", "b", "c"], compare_often).await;
    let leader = cluster.leader().await;
    leader.change_capture().enable(TIMEOUT).await.expect("captured");
    let created_at = execute_ok(&leader, &["CREATE TABLE t(id)"]).await.index;
    cluster.assert_converged(created_at).await;
    (cluster, created_at)
}

fn node_named(cluster: &Cluster, name: &str) -> Node {
    match cluster.nodes.iter().find(|node| node.peer().name == name) {
        Some(node) => node.clone(),
        None => panic!("no node is called {name}"),
    }
}

/// Transfers leadership until the leader is node c (if `elect_node_c` is true) or any other node (if it is false).
/// Returns that leader.
async fn elect_leader(cluster: &Cluster, elect_node_c: bool) -> Node {
    let deadline = tokio::time::Instant::now() + TIMEOUT;
    loop {
        let leader = cluster.leader().await;
        if (leader.peer().name == "c") == elect_node_c {
            return leader;
        }
        // The transfer can time out on a busy machine. The loop retries it.
        leader
            .handover()
            .transfer_leadership(elect_node_c.then_some("c"), TIMEOUT)
            .await
            .ok();
        assert!(tokio::time::Instant::now() < deadline, "leadership transfer timed out");
    }
}

/// Inserts eight rows, and returns the index of the last insert.
async fn insert_rows(cluster: &Cluster) -> u64 {
    let mut last = 0;
    for id in 0..8 {
        let leader = elect_leader(cluster, false).await;
        last = execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")])
            .await
            .index;
    }
    last
}

/// Returns the detail of the latest event in which `node` has reported a divergence or its repair.
fn find_divergence_event(node: &Node) -> Option<String> {
    let mut events = node.events().list().into_iter();
    let event = events.rfind(|event| event.is_warning && event.summary.contains("(replica_"))?;
    Some(event.detail)
}

async fn wait_for_resync(node: &Node) {
    wait_for("resync", || (node.status().health.resyncs == 1).then_some(())).await;
    assert_eq!(node.status().health.quarantine, None);
}

async fn request_resync(node: &Node) {
    node.integrity().request_resync().await.expect("a peer to resync from");
}

async fn wait_for_feed_reset(node: &Node, after: u64) {
    wait_for("a reset", || has_feed_reset(node, after).then_some(())).await;
}

/// Writes until a write fails, and returns the error.
async fn write_until_error(node: Node, nth: u64) -> Error {
    for id in 0_u64.. {
        if let Err(error) = execute(&node, &[&format!("INSERT INTO t VALUES({nth}{id})")]).await {
            return error;
        }
    }
    unreachable!("the IDs do not run out")
}

#[tokio::test(flavor = "multi_thread")]
async fn quarantine_does_not_fail_in_flight_writes_with_stopped_error() {
    let (cluster, created_at) = form_cluster().await;
    let leader = elect_leader(&cluster, true).await;
    let writers: Vec<_> = (1..=32)
        .map(|nth| tokio::spawn(write_until_error(leader.clone(), nth)))
        .collect();
    leader.wait_applied(created_at + 64, TIMEOUT).await.expect("writes");
    request_resync(&leader).await;
    for writer in writers {
        let error = writer.await.expect("no panic");
        // Quarantine must not be reported as a stopped node.
        assert!(!matches!(error, Error::Stopped(_)), "{error}");
    }
    wait_for_resync(&leader).await;
    cluster.assert_converged(insert_rows(&cluster).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn quarantine_rejects_requests_and_survives_restart() {
    let (mut cluster, _) = form_cluster().await;
    // Prevent the resync, so that node c stays in quarantine.
    for name in ["a", "b"] {
        cluster
            .network
            .set_fault(&format!("{name}:4002"), Some(Fault::RejectsTransfers));
    }
    let node_c = node_named(&cluster, "c");
    request_resync(&node_c).await;
    let last = insert_rows(&cluster).await;
    let reason = wait_for("quarantine", || node_c.status().health.quarantine).await;
    let rejected = node_c.reader().confirm_read(make_read_request(ReadLevel::None)).await;
    assert!(matches!(rejected, Err(Error::Quarantined(_))), "{rejected:?}");
    for level in [ReadLevel::Weak, ReadLevel::Linearizable, ReadLevel::Strong] {
        let redirected = node_c.reader().confirm_read(make_read_request(level)).await;
        assert!(
            matches!(redirected, Err(Error::NotLeader { leader: Some(_) })),
            "{redirected:?}"
        );
    }
    let rejected = execute(&node_c, &["INSERT INTO t VALUES(9)"]).await;
    assert!(matches!(rejected, Err(Error::NotLeader { .. })), "{rejected:?}");

    let mut restart_config = cluster.stop(&node_c).await;
    compare_often(&mut restart_config);
    drop(node_c);
    assert!(Path::new(&restart_config.dir).join("quarantine").is_file());
    let found = run_check(&restart_config.dir).expect("checkable");
    let quarantine_finding = found
        .iter()
        .find(|finding| finding.component == CheckedComponent::Quarantine);
    assert!(
        quarantine_finding.is_some_and(|quarantine_finding| quarantine_finding.severity == CheckSeverity::Note
            && quarantine_finding.text.contains(&reason)),
        "{found:?}"
    );
    let node_c = reopen(restart_config.clone(), &cluster.network).await;
    assert!(node_c.status().health.quarantine.is_some());
    cluster.nodes.push(node_c.clone());
    for name in ["a", "b"] {
        cluster.network.set_fault(&format!("{name}:4002"), None);
    }
    wait_for_resync(&node_c).await;
    cluster.assert_converged(last).await;
    assert!(!Path::new(&restart_config.dir).join("quarantine").exists());
    assert_eq!(
        query(&node_c, "SELECT count(*) FROM t", ReadLevel::None)
            .await
            .expect("served"),
        ["8"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_verify_at_the_same_index_and_agree() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.compare_interval = Duration::from_millis(50);
    })
    .await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)", "INSERT INTO t VALUES(random())"]).await;
    let index = leader
        .integrity()
        .verify(TIMEOUT)
        .await
        .expect("verification started")
        .index;
    execute_ok(&leader, &["INSERT INTO t VALUES(random())"]).await;
    let mut hashes = Vec::new();
    for node in &cluster.nodes {
        let state_hash = wait_for("a verification", || {
            let health = node.status().health;
            health.integrity_check.and(health.content)
        })
        .await;
        assert_eq!(state_hash.index, index);
        hashes.push(state_hash.hash);
    }
    assert!(hashes.windows(2).all(|pair| pair[0] == pair[1]), "{hashes:x?}");
    assert_ne!(
        leader.integrity().content_hash().await.expect("hashable").hash,
        hashes[0]
    );
    assert!(cluster.nodes.iter().all(|node| find_divergence_event(node).is_none()));
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_starts_verification_on_schedule() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.compare_interval = Duration::from_millis(50);
        config.verify_interval = Duration::from_millis(200);
    })
    .await;
    for node in &cluster.nodes {
        let first = wait_for("a verification", || node.status().health.content).await;
        wait_for("another", || {
            let state_hash = node.status().health.content;
            state_hash.filter(|state_hash| state_hash.index > first.index)
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_resyncs_if_an_entry_never_finishes_on_its_database() {
    let (mut cluster, _) = form_cluster().await;
    let leader = elect_leader(&cluster, false).await;
    let inserted_at = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(inserted_at).await;
    let mut config = cluster.stop(&node_named(&cluster, "c")).await;
    modify_database(&config.dir, "DELETE FROM t");
    confirm_database(&config.dir);
    compare_often(&mut config);
    config.slow_apply_time_min = Duration::from_secs(1);
    let restarted = reopen(config, &cluster.network).await;
    cluster.nodes.push(restarted);
    // This statement recurses for as long as the table is empty, and therefore never finishes on node c.
    let recursion = "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c \
                     WHERE NOT EXISTS (SELECT 1 FROM t)) SELECT max(x) FROM c";
    let last = execute_ok(&leader, &[recursion]).await.index;
    // Node c gives up on the entry only after ten times the duration of the slowest batch on another node. That can
    // take long on a busy machine, so use a generous deadline.
    let node_c = node_named(&cluster, "c");
    let deadline = tokio::time::Instant::now() + 3 * TIMEOUT;
    let mut poll = tokio::time::interval(std::time::Duration::from_millis(100));
    while node_c.applied() < last {
        assert!(poll.tick().await < deadline, "{:?}", node_c.status());
    }
    // The applied index advances when the received database is opened, shortly before the quarantine ends.
    wait_for_resync(&node_c).await;
    let reason = node_c.status().health.last_quarantine;
    assert!(reason.contains("far longer than on the other voters"), "{reason}");
    cluster.assert_converged(last).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resync_resets_the_change_feed_on_every_node() {
    let (cluster, created_at) = form_cluster().await;
    // A consumer may have received wrong rows from node c, and can reconnect to any node.
    request_resync(&node_named(&cluster, "c")).await;
    for node in &cluster.nodes {
        wait_for_feed_reset(node, created_at).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn change_feed_is_reset_later_if_the_request_fails_during_a_resync() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |_| {}).await;
    let leader = elect_leader(&cluster, false).await;
    leader.change_capture().enable(TIMEOUT).await.expect("captured");
    let created_at = execute_ok(&leader, &["CREATE TABLE t(id)"]).await.index;
    cluster.assert_converged(created_at).await;

    let leader_address = format!("{}:4002", leader.peer().name);
    // The request needs the leader's health report, so only the copy is held back at first.
    cluster
        .network
        .set_fault(&leader_address, Some(Fault::RejectsTransfers));
    let node_c = node_named(&cluster, "c");
    request_resync(&node_c).await;
    cluster.network.set_fault(&leader_address, Some(Fault::RejectsControl));
    wait_for_resync(&node_c).await;

    cluster.network.set_fault(&leader_address, None);
    wait_for_feed_reset(&leader, created_at).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn change_feed_is_reset_later_if_a_snapshot_ends_a_quarantine() {
    let mut cluster = Cluster::form_with(&["a", "b", "c"], |_| {}).await;
    let leader = elect_leader(&cluster, false).await;
    leader.change_capture().enable(TIMEOUT).await.expect("captured");
    let created_at = execute_ok(&leader, &["CREATE TABLE t(id)"]).await.index;
    cluster.assert_converged(created_at).await;

    let leader_address = format!("{}:4002", leader.peer().name);
    cluster
        .network
        .set_fault(&leader_address, Some(Fault::RejectsTransfers));
    let node_c = node_named(&cluster, "c");
    request_resync(&node_c).await;
    // After its restart, node c cannot connect to the leader, so it can neither resync nor request a reset.
    cluster.network.set_fault(&leader_address, Some(Fault::Hangs));
    let restart_config = cluster.stop(&node_c).await;
    drop(node_c);
    let last = insert_rows(&cluster).await;
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || (leader.status().purged >= last).then_some(())).await;

    // The leader can still connect to node c, and sends it a snapshot.
    let node_c = reopen(restart_config.clone(), &cluster.network).await;
    wait_for("a database", || (node_c.applied() >= last).then_some(())).await;
    assert_eq!(node_c.status().health.quarantine, None);
    cluster.network.unregister("c:4002");
    node_c.shutdown().await;
    drop(node_c);

    // Node c requests the reset even after a restart.
    cluster.network.set_fault(&leader_address, None);
    let reminder = restart_config.dir.join("feed-reset");
    cluster.nodes.push(reopen(restart_config, &cluster.network).await);
    wait_for_feed_reset(&leader, created_at).await;
    wait_for("removal of the reminder", || (!reminder.exists()).then_some(())).await;
}
