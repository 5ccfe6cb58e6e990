//! Tests what a cluster does when its nodes compute different results for a write, or find a corrupt full-text index.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::path::Path;
use std::time::Duration;

use protocol::request::ReadLevel;
use store::Node;
use store::config::Config;
use store::environment::Runner;
use store::member::Leadership;
use store::problems::{Problem, ProblemKind};
use test_wait::wait_until;
use tokio::time::{Instant, sleep};

use crate::support::{
    Cluster, TIMEOUT, config, execute, execute_ok, open_with_runner, query, reopen_with_runner, transfer_leadership_ok,
    wait_for,
};
use crate::verification::{configure_small_ranges, form_cluster};

/// Its row count and IDs do not depend on the value that it copies. Both tables are in the last range of a pass.
const COPY_PRICE: &str = "INSERT INTO y_order SELECT amount FROM z_price";

const CORRUPT_INDEX: &str = "UPDATE notes_data SET block = zeroblob(length(block)) WHERE id > 10";

fn find_node(cluster: &Cluster, name: &str) -> Node {
    let node = cluster.nodes.iter().find(|node| node.peer().name == name);
    node.unwrap().clone()
}

fn find_problem(node: &Node, kind: ProblemKind) -> Option<Problem> {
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

/// Stops the nodes `names`, runs `sql` on their databases with plain SQLite, calls `before_start` with each data
/// directory, and starts them again.
async fn tamper(cluster: &mut Cluster, names: &[&str], sql: &str, before_start: fn(&Path)) {
    let mut stopped: Vec<Config> = Vec::new();
    for name in names {
        let node = find_node(cluster, name);
        stopped.push(cluster.stop(&node).await);
    }
    for mut config in stopped {
        let (current, _) = sqlite::GenerationStore::inspect(&config.dir).unwrap();
        let connection = rusqlite::Connection::open(current.unwrap().database()).unwrap();
        connection.execute_batch(sql).unwrap();
        drop(connection);
        before_start(&config.dir);
        configure_small_ranges(&mut config);
        let node = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
        cluster.nodes.push(node);
    }
}

/// Hides that another program has changed the database in `dir`, as if the node itself had computed another result.
fn confirm_database(dir: &Path) {
    let generations = sqlite::GenerationStore::open(dir).unwrap();
    let current = generations.current();
    sqlite::DatabaseWriter::open(&current.database(), &sqlite::DatabaseOptions::default()).unwrap();
    current.checksums().set_unconfirmed(false).unwrap();
}

/// Returns a cluster in which only node c has another price, and in which the node `leader` leads.
async fn form_diverged_cluster(leader: &str) -> Cluster {
    let (mut cluster, first_leader) = form_cluster(&["a", "b", "c"]).await;
    let schema = "CREATE TABLE y_order(amount); CREATE TABLE z_price AS SELECT 10 AS amount";
    let last = execute_ok(&first_leader, &[schema]).await.index;
    cluster.assert_converged(last).await;
    drop(first_leader);
    tamper(&mut cluster, &["c"], "UPDATE z_price SET amount = 11", confirm_database).await;
    let current = cluster.leader().await;
    if current.peer().name != leader {
        transfer_leadership_ok(&current, &find_node(&cluster, leader)).await;
    }
    cluster
}

#[tokio::test(start_paused = true)]
async fn outvoted_leader_gives_way_long_before_the_verification_ends() {
    let cluster = form_diverged_cluster("c").await;
    let leader = find_node(&cluster, "c");
    let index = execute_ok(&leader, &[COPY_PRICE]).await.index;
    let written_at = Instant::now();
    wait_for("a transfer", || (!leader.is_leader(Leadership::Elected)).then_some(())).await;
    assert!(written_at.elapsed() < Duration::from_secs(5));
    assert_eq!(leader.status().health.quarantines, 0);

    wait_until_verified(&cluster, index).await;
    assert_eq!(leader.status().health.resyncs, 1);
    cluster.assert_converged(index).await;
    for name in ["a", "b"] {
        let node = find_node(&cluster, name);
        assert_eq!(node.status().health.quarantines, 0);
        let problem = find_problem(&node, ProblemKind::CommitNotReproduced).unwrap();
        assert!(problem.description.contains(&format!("entry {index} ")), "{problem:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn one_follower_starts_a_verification_but_does_not_depose_the_leader() {
    let cluster = form_diverged_cluster("a").await;
    let (leader, follower) = (find_node(&cluster, "a"), find_node(&cluster, "c"));
    let index = execute_ok(&leader, &[COPY_PRICE]).await.index;
    sleep(Duration::from_secs(5)).await;
    assert!(leader.status().health.verification.pass_index > index);
    assert!(find_problem(&follower, ProblemKind::CommitNotReproduced).is_some());
    assert_eq!(follower.status().health.quarantines, 0);

    wait_until_verified(&cluster, index).await;
    assert!(leader.is_leader(Leadership::Active));
    assert_eq!(follower.status().health.resyncs, 1);
    assert_eq!(find_problem(&follower, ProblemKind::CommitNotReproduced), None);
}

#[tokio::test(start_paused = true)]
async fn different_row_count_is_decided_in_the_first_range() {
    let cluster = form_diverged_cluster("a").await;
    execute_ok(&find_node(&cluster, "a"), &["DELETE FROM z_price WHERE amount = 10"]).await;
    sleep(Duration::from_secs(8)).await;
    let reason = find_node(&cluster, "c").status().health.last_quarantine;
    assert!(reason.starts_with("the effect hash"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn new_node_ends_the_problem_of_a_settled_dispute() {
    let cluster = form_diverged_cluster("c").await;
    let index = execute_ok(&find_node(&cluster, "c"), &[COPY_PRICE]).await.index;
    wait_until_verified(&cluster, index).await;

    let dir = tempfile::tempdir().unwrap();
    let mut config = config(dir.path(), "d", false);
    configure_small_ranges(&mut config);
    let joined = open_with_runner(Runner::Inline, config, &cluster.network)
        .await
        .unwrap();
    let leader = cluster.leader().await;
    leader
        .membership()
        .add_member(joined.peer().clone(), false)
        .await
        .unwrap();
    let has_problem = || find_problem(&joined, ProblemKind::CommitNotReproduced).is_some();
    wait_until("the problem", has_problem).await;
    wait_until("the end of the problem", || !has_problem()).await;
    assert!(!dir.path().join("unreproduced").exists());
    assert_eq!(joined.status().health.quarantines, 0);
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
async fn corrupt_full_text_indexes_do_not_outvote_an_intact_copy() {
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

#[tokio::test(start_paused = true)]
async fn outvoted_leader_of_a_large_database_stops_acknowledging_within_seconds() {
    let cluster = form_diverged_cluster("c").await;
    let leader = find_node(&cluster, "c");
    let grow = format!(
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {}) \
         INSERT INTO t(v) SELECT zeroblob(10000) FROM n",
        test_size::choose(200, 5000)
    );
    execute_ok(&leader, &[&grow, COPY_PRICE]).await;
    let written_at = Instant::now();
    while execute(&leader, &["INSERT INTO t(v) VALUES(1)"]).await.is_ok() {
        assert!(written_at.elapsed() < Duration::from_secs(10));
        sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(leader.status().health.quarantines, 0);
}
