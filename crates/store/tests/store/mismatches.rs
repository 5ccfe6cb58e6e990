//! Tests what a cluster does when the content of its nodes differs, or when they find a corrupt full-text index.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::path::Path;
use std::time::Duration;

use protocol::request::ReadLevel;
use store::Node;
use store::config::Config;
use store::environment::Runner;
use store::problems::{Problem, ProblemKind};
use test_wait::wait_until;
use tokio::time::sleep;

use crate::availability::add_replica;
use crate::support::{Cluster, TIMEOUT, execute_ok, query, reopen_with_runner, transfer_leadership_ok, wait_for};
use crate::verification::{configure_small_ranges, form_cluster};

/// Its row count and IDs do not depend on the value that it copies. Both tables are in the last range of a pass.
const COPY_PRICE: &str = "INSERT INTO y_order SELECT amount FROM z_price";

const CORRUPT_INDEX: &str = "UPDATE notes_data SET block = zeroblob(length(block)) WHERE id > 10";

fn find_node(cluster: &Cluster, name: &str) -> Node {
    let node = cluster.nodes.iter().find(|node| node.peer().name == name);
    node.unwrap().clone()
}

pub fn find_problem(node: &Node, kind: ProblemKind) -> Option<Problem> {
    let mut problems = node.monitor().list_problems().into_iter();
    problems.find(|problem| problem.name == kind.name())
}

/// Waits until no node is in quarantine, and all nodes have completed a pass with the same result after the entry `index`.
async fn wait_until_verified(cluster: &Cluster, index: u64) {
    wait_for("a verification", || {
        let results = cluster.nodes.iter().map(|node| {
            let health = node.status().health;
            let is_current = health.quarantine.is_none() && health.verification.pass_index > index;
            health
                .verification
                .last
                .filter(|last| is_current && last.index >= health.verification.pass_index)
        });
        results.reduce(|one, other| if one == other { one } else { None })?
    })
    .await;
    // The nodes compare their results, and list their problems.
    sleep(Duration::from_secs(5)).await;
}

/// Runs `sql` with plain SQLite on the database in the data directory `dir` of a stopped node.
pub fn modify_database(dir: &Path, sql: &str) {
    let (current, _) = sqlite::GenerationStore::inspect(dir).unwrap();
    let connection = rusqlite::Connection::open(current.unwrap().database()).unwrap();
    connection.execute_batch(sql).unwrap();
}

/// Stops the nodes `names`, runs `sql` on their databases with plain SQLite, calls `before_start` with each data
/// directory, and starts them again.
async fn tamper(cluster: &mut Cluster, names: &[&str], sql: &str, before_start: fn(&Path)) {
    let mut stopped: Vec<Config> = Vec::new();
    for name in names {
        let node = find_node(cluster, name);
        stopped.push(cluster.stop(&node).await);
    }
    for mut config in stopped {
        modify_database(&config.dir, sql);
        before_start(&config.dir);
        configure_small_ranges(&mut config);
        let node = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
        cluster.nodes.push(node);
    }
}

/// Hides that another program has changed the database in `dir`, as if the node itself had computed another result.
pub fn confirm_database(dir: &Path) {
    let generations = sqlite::GenerationStore::open(dir).unwrap();
    let current = generations.current();
    sqlite::DatabaseWriter::open(&current.database(), &sqlite::DatabaseOptions::default()).unwrap();
    current.checksums().set_unconfirmed(false).unwrap();
}

const CREATE_PRICE: &str = "CREATE TABLE y_order(amount); CREATE TABLE z_price AS SELECT 10 AS amount";
const CHANGE_PRICE: &str = "UPDATE z_price SET amount = 11";

/// Returns a cluster in which only node c has another price, and in which the node `leader` leads.
async fn form_diverged_cluster(leader: &str) -> Cluster {
    let (mut cluster, first_leader) = form_cluster(&["a", "b", "c"]).await;
    let last = execute_ok(&first_leader, &[CREATE_PRICE]).await.index;
    cluster.assert_converged(last).await;
    drop(first_leader);
    tamper(&mut cluster, &["c"], CHANGE_PRICE, confirm_database).await;
    let current = cluster.leader().await;
    if current.peer().name != leader {
        transfer_leadership_ok(&current, &find_node(&cluster, leader)).await;
    }
    cluster
}

async fn read_price(node: &Node) -> Vec<String> {
    query(node, "SELECT amount FROM z_price", ReadLevel::None)
        .await
        .unwrap()
}

#[tokio::test(start_paused = true)]
async fn result_of_the_leader_wins_if_only_the_stored_values_differ() {
    for (leader, price, resyncs) in [("a", "10", [0, 0, 1]), ("c", "11", [1, 1, 0])] {
        let cluster = form_diverged_cluster(leader).await;
        let index = execute_ok(&find_node(&cluster, leader), &[COPY_PRICE]).await.index;
        cluster.assert_converged(index).await;
        for (node, resyncs) in cluster.nodes.iter().zip(resyncs) {
            let orders = query(node, "SELECT amount FROM y_order", ReadLevel::None).await;
            assert_eq!(orders.unwrap(), [price]);
            wait_until("a resync", || node.status().health.resyncs == resyncs).await;
            assert_eq!(node.status().health.quarantines, 0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn verification_reports_different_content_until_the_operator_resyncs_a_node() {
    let mut cluster = form_diverged_cluster("a").await;
    let has_problem = |node: &Node| find_problem(node, ProblemKind::ReplicaDiverged).is_some();
    find_node(&cluster, "a").integrity().verify(TIMEOUT).await.unwrap();
    wait_until("the problem", || cluster.nodes.iter().all(has_problem)).await;
    sleep(Duration::from_secs(10)).await;
    assert!(cluster.nodes.iter().all(|node| node.status().health.quarantines == 0));

    tamper(&mut cluster, &["a", "b", "c"], "", confirm_database).await;
    wait_until("the problem after a restart", || cluster.nodes.iter().all(has_problem)).await;
    assert!(cluster.nodes.iter().all(|node| node.status().health.quarantines == 0));
    let odd_node = find_node(&cluster, "c");
    assert_eq!(read_price(&odd_node).await, ["11"]);

    odd_node.integrity().request_resync().await.unwrap();
    wait_until("a resync", || odd_node.status().health.resyncs == 1).await;
    wait_until("the end of the problem", || !cluster.nodes.iter().any(has_problem)).await;
    assert_eq!(read_price(&odd_node).await, ["10"]);
}

#[tokio::test(start_paused = true)]
async fn read_replica_resyncs_if_its_content_differs_from_all_voters() {
    let (mut cluster, leader) = form_cluster(&["a", "b"]).await;
    let (replica, dir) = add_replica(&cluster, &leader).await;
    cluster.nodes.push(replica);
    cluster.dirs.push(dir);
    let last = execute_ok(&leader, &[CREATE_PRICE]).await.index;
    cluster.assert_converged(last).await;
    let mut config = cluster.stop(&find_node(&cluster, "r")).await;
    config.voter = false;
    modify_database(&config.dir, CHANGE_PRICE);
    confirm_database(&config.dir);
    let replica = reopen_with_runner(Runner::Inline, config, &cluster.network).await;

    leader.integrity().verify(TIMEOUT).await.unwrap();
    wait_until("a resync", || replica.status().health.resyncs == 1).await;
    assert_eq!(read_price(&replica).await, ["10"]);
    assert!(cluster.nodes.iter().all(|node| node.status().health.quarantines == 0));
}

/// Returns a settled cluster in which the full-text index was corrupted on the nodes `names`.
async fn corrupt_full_text_index(names: &[&str]) -> Cluster {
    let (mut cluster, leader) = form_cluster(&["a", "b", "c"]).await;
    let schema = "CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES('red green')";
    let last = execute_ok(&leader, &[schema]).await.index;
    cluster.assert_converged(last).await;
    drop(leader);
    tamper(&mut cluster, names, CORRUPT_INDEX, |_| ()).await;
    wait_until_verified(&cluster, last).await;
    cluster
}

#[tokio::test(start_paused = true)]
async fn nodes_with_a_corrupt_full_text_index_copy_the_only_intact_node() {
    let cluster = corrupt_full_text_index(&["a", "b"]).await;
    assert_eq!(find_node(&cluster, "c").status().health.quarantines, 0);
    for node in &cluster.nodes {
        let matches = query(node, "SELECT count(*) FROM notes('red')", ReadLevel::None).await;
        assert_eq!(matches.unwrap(), ["1"]);
        assert_eq!(find_problem(node, ProblemKind::DatabaseCorrupt), None);
    }
}

#[tokio::test(start_paused = true)]
async fn full_text_index_that_is_corrupt_everywhere_is_reported_until_it_is_rebuilt() {
    let cluster = corrupt_full_text_index(&["a", "b", "c"]).await;
    for node in &cluster.nodes {
        assert_eq!(node.status().health.quarantines, 0);
        let problem = find_problem(node, ProblemKind::DatabaseCorrupt).unwrap();
        assert!(problem.description.contains("index of notes is corrupt"), "{problem:?}");
        assert!(problem.description.contains("'rebuild'"), "{problem:?}");
    }
    let leader = cluster.leader().await;
    let index = execute_ok(&leader, &["INSERT INTO notes(notes) VALUES('rebuild')"])
        .await
        .index;
    leader.integrity().verify(TIMEOUT).await.unwrap();
    wait_until_verified(&cluster, index).await;
    for node in &cluster.nodes {
        assert_eq!(find_problem(node, ProblemKind::DatabaseCorrupt), None);
    }
}
