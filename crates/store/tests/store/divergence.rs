//! Tests that diverged replicas are detected, reported, quarantined and resynced.

use std::path::Path;
use std::time::Duration;

use apply::changes::reader::{ChangeItem, WithoutValues};
use protocol::request::ReadLevel;
use store::config::Config;
use store::environment::Runner;
use store::problems::Problem;
use store::recovery::check::{CheckSeverity, CheckedComponent};
use store::{Error, Node};

use crate::check::run_check;
use crate::support::{
    Cluster, Fault, TIMEOUT, config, execute, execute_ok, installed_snapshots, make_read_request, query, reopen,
    wait_for,
};

/// A write that exceeds node c's limit on the size of a value. It fails on node c and succeeds on the other nodes.
const DIVERGING_INSERT: &str = "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 100000 UNION ALL SELECT x+1 FROM c LIMIT 20000) \
     SELECT x FROM c WHERE x > 100000 OR length(hex(zeroblob(x))) > 0";

/// Lowers node c's limit on the size of a value, so that [`DIVERGING_INSERT`] makes node c diverge. In production, all
/// nodes have the same limits.
fn configure_divergence(config: &mut Config) {
    config.effect_hash_entries = 4;
    config.compare_interval = Duration::from_millis(50);
    if config.name == "c" {
        config.limits.length_max = 100_000;
    }
}

async fn form_diverging_cluster() -> Cluster {
    let cluster = Cluster::form_with(&["a", "b", "c"], configure_divergence).await;
    execute_ok(&cluster.leader().await, &["CREATE TABLE t(id)"]).await;
    cluster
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
            .membership()
            .transfer_leadership(elect_node_c.then_some("c"), TIMEOUT)
            .await
            .ok();
        assert!(tokio::time::Instant::now() < deadline, "leadership transfer timed out");
    }
}

/// Inserts enough rows to pass the next log index at which the nodes record a state hash. Returns the index of the last
/// insert.
async fn write_past_next_state_hash(cluster: &Cluster) -> u64 {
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

#[tokio::test(flavor = "multi_thread")]
async fn diverged_node_is_reported_and_resyncs() {
    let cluster = form_diverging_cluster().await;
    execute_ok(&elect_leader(&cluster, false).await, &[DIVERGING_INSERT]).await;
    let last = write_past_next_state_hash(&cluster).await;
    let node_c = node_named(&cluster, "c");
    wait_for_resync(&node_c).await;
    cluster.assert_converged(last).await;
    let event = wait_for("an event", || find_divergence_event(&node_c)).await;
    assert!(event.contains("the majority (a, b)"), "{event}");
    // The resynced node keeps replicating normally.
    let last = write_past_next_state_hash(&cluster).await;
    cluster.assert_converged(last).await;
    assert_eq!(node_c.status().health.resyncs, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn diverged_leader_steps_down_before_resync() {
    let cluster = form_diverging_cluster().await;
    let diverged = elect_leader(&cluster, true).await;
    // The divergence has not been detected yet, so the leader returns its own result.
    let reply = execute(&diverged, &[DIVERGING_INSERT]).await.expect("a reply");
    assert!(!reply.outcomes.is_empty() || reply.error.is_some(), "{reply:?}");
    for id in 0..8 {
        // These writes are rejected once the divergence is detected.
        execute(&diverged, &[&format!("INSERT INTO t VALUES({id})")]).await.ok();
    }
    wait_for_resync(&diverged).await;
    let last = write_past_next_state_hash(&cluster).await;
    cluster.assert_converged(last).await;
}

/// Makes node c diverge, and returns the index of the diverging entry and the description of the repair.
async fn diverge_and_repair(cluster: &Cluster, leader: &Node) -> (u64, String) {
    let node_c = node_named(cluster, "c");
    let file = format!("corrupt-{}/db.sqlite", node_c.status().health.resyncs + 1);
    execute_ok(leader, &["INSERT INTO t VALUES('acknowledged')"]).await;
    let reply = execute(leader, &[DIVERGING_INSERT]).await;
    let index = reply.unwrap_or_else(|error| panic!("{error}")).index;
    for _ in 0..4 {
        // A diverged leader rejects these writes once it is outvoted.
        execute(leader, &["INSERT INTO t VALUES(0)"]).await.ok();
    }
    let find_description = || {
        let mut descriptions = node_c
            .monitor()
            .list_problems()
            .into_iter()
            .map(|problem| problem.description);
        descriptions.find(|description| description.contains(&file))
    };
    (index, wait_for("a repair", find_description).await)
}

#[tokio::test(start_paused = true)]
async fn outvoted_node_keeps_its_newest_former_database_until_the_disk_is_full() {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a", "b", "c"], configure_divergence).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    let last = write_past_next_state_hash(&cluster).await;
    cluster.assert_converged(last).await;
    let (index, description) = diverge_and_repair(&cluster, &leader).await;
    let first_index = (index - 1) / 4 * 4 + 1;
    assert!(
        description.contains(&format!("entries {first_index} to ")),
        "{description}"
    );
    assert!(!description.contains("acknowledged writes"), "{description}");

    let node_c = node_named(&cluster, "c");
    wait_for("a verification", || node_c.status().health.content).await;
    let (_, description) = diverge_and_repair(&cluster, &elect_leader(&cluster, true).await).await;
    assert!(
        description.contains("acknowledged writes may exist only there"),
        "{description}"
    );
    let dir = cluster.dirs[2].path().join("db");
    assert!(!dir.join("corrupt-1").exists());
    let kept = rusqlite::Connection::open(dir.join("corrupt-2/db.sqlite")).expect("a database");
    let count = |condition| {
        kept.query_row(&format!("SELECT count(*) FROM t WHERE {condition}"), [], |row| {
            row.get::<_, i64>(0)
        })
    };
    assert_eq!(count("id = 'acknowledged'"), Ok(2));
    assert_eq!(count("id = 100001"), Ok(1), "the majority has two such rows");
    drop(kept);

    cluster
        .network
        .conditions
        .lock()
        .log_capacities
        .insert("c".to_owned(), 64 << 20);
    wait_for("the deletion", || (!dir.join("corrupt-2").exists()).then_some(())).await;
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
    let cluster = form_diverging_cluster().await;
    let diverged = elect_leader(&cluster, true).await;
    let writers: Vec<_> = (1..=32)
        .map(|nth| tokio::spawn(write_until_error(diverged.clone(), nth)))
        .collect();
    execute(&diverged, &[DIVERGING_INSERT]).await.ok();
    for writer in writers {
        let error = writer.await.expect("no panic");
        // Quarantine must not be reported as a stopped node.
        assert!(!matches!(error, Error::Stopped(_)), "{error}");
    }
    wait_for_resync(&diverged).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn quarantine_rejects_requests_and_survives_restart() {
    let mut cluster = form_diverging_cluster().await;
    let current_leader = elect_leader(&cluster, false).await;
    // Prevent the resync, so that node c stays in quarantine.
    for name in ["a", "b"] {
        cluster
            .network
            .set_fault(&format!("{name}:4002"), Some(Fault::RejectsTransfers));
    }
    execute_ok(&current_leader, &[DIVERGING_INSERT]).await;
    let last = write_past_next_state_hash(&cluster).await;
    let node_c = node_named(&cluster, "c");
    let reason = wait_for("quarantine", || node_c.status().health.quarantine).await;
    assert!(reason.contains("differs from the majority (a, b)"), "{reason}");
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

    let position = cluster
        .nodes
        .iter()
        .position(|node| node.peer() == node_c.peer())
        .expect("there");
    let mut restart_config = config(cluster.dirs[position].path(), "c", true);
    configure_divergence(&mut restart_config);
    cluster.nodes.remove(position);
    cluster.network.unregister("c:4002");
    node_c.shutdown().await;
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
        ["20008"]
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
async fn diverged_leader_and_its_copy_do_not_outvote_third_node() {
    let mut cluster = form_diverging_cluster().await;
    let diverged = elect_leader(&cluster, true).await;
    let intact = node_named(&cluster, "b");

    // Node a is down while nodes b and c diverge from each other. When node a returns, it receives a snapshot of the
    // database of node c, the diverged leader.
    let position = cluster
        .nodes
        .iter()
        .position(|node| node.peer().name == "a")
        .expect("there");
    let mut restart_config = config(cluster.dirs[position].path(), "a", true);
    configure_divergence(&mut restart_config);
    let stopped = cluster.nodes.remove(position);
    cluster.network.unregister("a:4002");
    stopped.shutdown().await;
    drop(stopped);
    execute(&diverged, &[DIVERGING_INSERT]).await.ok();
    for id in 0..8 {
        execute_ok(&diverged, &[&format!("INSERT INTO t VALUES({id})")]).await;
    }
    let all = diverged.applied();
    diverged.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || (diverged.status().purged >= all).then_some(())).await;
    let copy = reopen(restart_config, &cluster.network).await;
    cluster.nodes.push(copy.clone());
    wait_for("a database", || (installed_snapshots(&copy) == 1).then_some(())).await;

    // Node a received its database from the leader, so their matching hashes count only once in the comparison. There
    // is no majority, and no node is quarantined, even after a verification.
    diverged
        .integrity()
        .verify(TIMEOUT)
        .await
        .expect("verification started");
    for node in &cluster.nodes {
        wait_for("a verification", || node.status().health.content).await;
        let is_tie = |problem: &Problem| problem.description.contains("a received its database from c");
        let tie = wait_for("a tie", || node.monitor().list_problems().into_iter().find(is_tie)).await;
        assert!(tie.description.contains("there is no majority"), "{tie:?}");
    }
    for node in &cluster.nodes {
        assert_eq!(node.status().health.quarantines, 0);
    }

    // Resolve the tie as an operator would, by requesting a resync of both diverged nodes.
    for node in [&diverged, &copy] {
        node.integrity().request_resync().expect("a peer to resync from");
    }
    for node in [&diverged, &copy] {
        wait_for_resync(node).await;
    }
    let last = write_past_next_state_hash(&cluster).await;
    cluster.assert_converged(last).await;
    assert_eq!(
        query(&intact, "SELECT count(*) FROM t", ReadLevel::None)
            .await
            .expect("served"),
        ["20016"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_resyncs_if_an_entry_never_finishes_on_its_database() {
    let configure = |config: &mut Config| {
        config.compare_interval = Duration::from_millis(50);
        if config.name == "c" {
            config.limits.length_max = 100_000;
            config.slow_apply_time_min = Duration::from_secs(1);
        }
    };
    let cluster = Cluster::form_with(&["a", "b", "c"], configure).await;
    let leader = elect_leader(&cluster, false).await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    // This insert exceeds node c's value size limit, so the table stays empty there. The next statement recurses for as
    // long as the table is empty, and therefore never finishes on node c.
    execute_ok(&leader, &["INSERT INTO t VALUES(length(hex(zeroblob(100000))))"]).await;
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
    let cluster = form_diverging_cluster().await;
    let leader = elect_leader(&cluster, false).await;
    leader.change_capture().enable(TIMEOUT).await.expect("captured");
    // This insert fails on node c, so a change feed consumer on node c misses its rows. The consumer can reconnect to
    // any node, so every node's feed must report a reset.
    let diverged_at = execute_ok(&leader, &[DIVERGING_INSERT]).await.index;
    write_past_next_state_hash(&cluster).await;
    wait_for_resync(&node_named(&cluster, "c")).await;
    for node in &cluster.nodes {
        let mut reader = node.change_capture().log().read_after(diverged_at);
        wait_for("a reset", || {
            let item = reader.read_next(&WithoutValues);
            matches!(item.expect("readable"), Some(ChangeItem::Group(group)) if group.is_reset).then_some(())
        })
        .await;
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
    cluster.network.set_fault(&leader_address, Some(Fault::RejectsControl));
    let node_c = node_named(&cluster, "c");
    node_c.integrity().request_resync().expect("a peer to resync from");
    wait_for_resync(&node_c).await;

    cluster.network.set_fault(&leader_address, None);
    let mut reader = leader.change_capture().log().read_after(created_at);
    wait_for("a reset", || {
        let item = reader.read_next(&WithoutValues);
        matches!(item.expect("readable"), Some(ChangeItem::Group(group)) if group.is_reset).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn change_feed_is_reset_later_if_a_snapshot_ends_a_quarantine() {
    let mut cluster = Cluster::form_with(&["a", "b", "c"], |_| {}).await;
    let leader = elect_leader(&cluster, false).await;
    leader.change_capture().enable(TIMEOUT).await.expect("captured");
    let created_at = execute_ok(&leader, &["CREATE TABLE t(id)"]).await.index;
    cluster.assert_converged(created_at).await;

    // Node c cannot connect to the leader, so it can neither resync nor request a reset.
    let leader_address = format!("{}:4002", leader.peer().name);
    cluster.network.set_fault(&leader_address, Some(Fault::Hangs));
    let node_c = node_named(&cluster, "c");
    node_c.integrity().request_resync().expect("a peer to resync from");
    let restart_config = cluster.stop(&node_c).await;
    drop(node_c);
    let last = write_past_next_state_hash(&cluster).await;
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
    let mut reader = leader.change_capture().log().read_after(created_at);
    wait_for("a reset", || {
        let item = reader.read_next(&WithoutValues);
        matches!(item.expect("readable"), Some(ChangeItem::Group(group)) if group.is_reset).then_some(())
    })
    .await;
    wait_for("removal of the reminder", || (!reminder.exists()).then_some(())).await;
}
