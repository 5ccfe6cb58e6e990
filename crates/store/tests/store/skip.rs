//! Tests skipping a log entry before it is applied, while it is being applied, and after it has been applied.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use command::request::{ReadLevel, RequestKind, Statement, WriteReply};
use store::member::SkipCheck;
use store::{Error, Node};

use crate::support::{Cluster, TIMEOUT, execute, execute_ok, open, query, reopen, wait_for};

pub const ENDLESS_INSERT: &str =
    "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT max(x) FROM c";
/// An entry that has run for this long is assumed to be endless.
const LONG_RUNNING_TIME: Duration = Duration::from_millis(200);

async fn form_cluster_with_limited_node_c() -> Cluster {
    Cluster::form_with(&["a", "b", "c"], |config| {
        // Node c has a lower step limit, so the endless write fails there quickly. Node c has therefore applied the
        // entry before a skip can reach it.
        config.limits.steps_max = if config.name == "c" { 10_000 } else { u64::MAX };
    })
    .await
}

/// Returns the leader, first transferring leadership away from node c if necessary.
async fn elect_leader_other_than_c(cluster: &Cluster) -> Node {
    for _ in 0..100 {
        let leader = cluster.leader().await;
        if leader.peer().name != "c" {
            return leader;
        }
        // The transfer can time out on a busy machine. The loop retries it.
        leader.transfer_leadership(None, TIMEOUT).await.ok();
    }
    panic!("node c never transferred leadership");
}

/// Starts an endless write on `node`, and waits until an entry after index `after` has been running for a while.
/// Returns the task that awaits the reply, and the entry's index.
pub async fn start_endless_write(node: &Node, after: u64) -> (tokio::task::JoinHandle<Result<WriteReply, Error>>, u64) {
    let writer = node.clone();
    let waiting = tokio::spawn(async move { execute(&writer, &[ENDLESS_INSERT]).await });
    let index = wait_for("a running entry", || {
        let running = node.status().applying;
        running.and_then(|(index, since)| (index > after && since > LONG_RUNNING_TIME).then_some(index))
    })
    .await;
    (waiting, index)
}

fn error_code(reply: &WriteReply) -> &str {
    reply.error.as_ref().map_or("", |error| &error.code)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_is_skipped_while_all_nodes_run_it() {
    let mut cluster = Cluster::form_with(&["a", "b", "c"], |config| config.limits.steps_max = u64::MAX).await;
    let leader = cluster.leader().await;
    let after = execute_ok(&leader, &["CREATE TABLE t(id)"]).await.index;
    let mut down = cluster.stop_a_follower(&leader).await;
    down.limits.steps_max = u64::MAX;
    let (waiting, index) = start_endless_write(&leader, after).await;
    let early = leader.skip_entry(index + 1, SkipCheck::CheckVoters, TIMEOUT).await;
    assert!(matches!(early, Err(Error::Unskippable { .. })), "{early:?}");

    let running_for = || leader.status().applying.map(|(_, time)| time);
    let before = running_for();
    let rejected = leader.skip_entry(index, SkipCheck::CheckVoters, TIMEOUT).await;
    assert!(running_for() >= before, "a rejected skip must not restart the entry");
    let message = rejected.expect_err("one is down").to_string();
    assert!(message.contains(&format!("{} is unreachable", down.name)), "{message}");
    let skipped = leader
        .skip_entry(index, SkipCheck::Force, TIMEOUT)
        .await
        .expect("skipped");
    assert!(skipped.index > index);
    let reply = waiting.await.expect("no panic").expect("a reply");
    assert_eq!(error_code(&reply), "skipped", "{reply:?}");
    let late = leader.skip_entry(index, SkipCheck::Force, TIMEOUT).await;
    assert!(matches!(late, Err(Error::Unskippable { .. })), "{late:?}");

    let last = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(last).await;
    // The node that was down receives the skip command before it starts to apply the endless entry.
    let returned = open(down, &cluster.network).await.expect("opens again");
    cluster.nodes.push(returned);
    cluster.assert_converged(last).await;
    assert_eq!(
        query(&leader, "SELECT id FROM t", ReadLevel::Strong)
            .await
            .expect("allowed"),
        ["1"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn write_that_times_out_behind_slow_entry_never_runs() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| config.limits.steps_max = u64::MAX).await;
    let leader = cluster.leader().await;
    let after = execute_ok(&leader, &["CREATE TABLE t(id)"]).await.index;
    let (waiting, index) = start_endless_write(&leader, after).await;
    wait_for("an entry that takes long", || {
        let running = leader.status().applying;
        running.filter(|(_, time)| *time > Duration::from_millis(1100))
    })
    .await;
    let insert = leader.stamp(
        vec![Statement::new("INSERT INTO t VALUES(1)")],
        RequestKind::Execute,
        false,
    );
    let timed_out = leader.write(insert, LONG_RUNNING_TIME).await;
    assert!(matches!(timed_out, Err(Error::EnqueueTimeout)), "{timed_out:?}");

    leader
        .skip_entry(index, SkipCheck::Force, TIMEOUT)
        .await
        .expect("skipped");
    assert_eq!(
        error_code(&waiting.await.expect("no panic").expect("a reply")),
        "skipped"
    );
    execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await;
    let rows = query(&leader, "SELECT id FROM t", ReadLevel::Strong).await;
    assert_eq!(rows.expect("allowed"), ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn fast_write_is_admitted_first_after_slow_entry() {
    let cluster = Cluster::form_with(&["a"], |config| config.limits.steps_max = u64::MAX).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    // A node classifies a write's fingerprint (the SQL without its literals) as fast only if the write completes within
    // a second. Repeat the write until it is that fast.
    let after = loop {
        let started = Instant::now();
        let reply = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await;
        if started.elapsed() < Duration::from_secs(1) {
            break reply.index;
        }
    };
    let (_endless, index) = start_endless_write(&leader, after).await;
    wait_for("an entry that takes long", || {
        let running = leader.status().applying;
        running.filter(|(_, time)| *time > Duration::from_millis(1100))
    })
    .await;
    let (unknown, fast, skipped) = tokio::join!(
        biased;
        execute_ok(&leader, &["INSERT INTO t SELECT 2"]),
        execute_ok(&leader, &["INSERT INTO t VALUES(3)"]),
        leader.skip_entry(index, SkipCheck::Force, TIMEOUT),
    );
    skipped.expect("skipped");
    assert!(fast.index < unknown.index, "{} {}", fast.index, unknown.index);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_applied_a_skipped_entry_resyncs() {
    let cluster = form_cluster_with_limited_node_c().await;
    let leader = elect_leader_other_than_c(&cluster).await;
    let after = execute_ok(&leader, &["CREATE TABLE t(id)"]).await.index;
    let (waiting, index) = start_endless_write(&leader, after).await;
    let ahead = cluster
        .nodes
        .iter()
        .find(|node| node.peer().name == "c")
        .expect("a third node");
    ahead.wait_applied(index, TIMEOUT).await.expect("applied on node c");

    let rejected = leader.skip_entry(index, SkipCheck::CheckVoters, TIMEOUT).await;
    let message = rejected.expect_err("already applied on node c").to_string();
    assert!(message.contains("c has applied it"), "{message}");
    leader
        .skip_entry(index, SkipCheck::Force, TIMEOUT)
        .await
        .expect("skipped");
    assert_eq!(
        error_code(&waiting.await.expect("no panic").expect("a reply")),
        "skipped"
    );
    let health = wait_for("resync", || {
        let health = ahead.status().health;
        (health.resyncs == 1).then_some(health)
    })
    .await;
    let reason = health.last_quarantine;
    assert!(reason.contains(&format!("skip entry {index}")), "{reason}");
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(last).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_virtual_table_statement_is_skipped_automatically() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.limits.entry_time_max = LONG_RUNNING_TIME;
    })
    .await;
    let leader = cluster.leader().await;
    let tables = ["CREATE TABLE t(id)", "CREATE VIRTUAL TABLE f USING fts5(x)"];
    execute_ok(&leader, &tables).await;
    let endless = format!("{ENDLESS_INSERT}, (SELECT count(*) FROM f)");
    let reply = execute(&leader, &[&endless]).await.expect("a reply");
    assert_eq!(error_code(&reply), "skipped", "{reply:?}");
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(last).await;
}

/// Creates a full-text table with a token of two million characters. Returns a statement whose full-text search copies
/// that token once per search term, and therefore needs a lot of memory.
async fn prepare_large_search(leader: &Node) -> &'static str {
    execute_ok(leader, &["CREATE TABLE t(id)", "CREATE VIRTUAL TABLE f USING fts4(x)"]).await;
    // Use separate transactions, so that FTS4 stores the long token in the root node of its own index segment.
    execute_ok(leader, &["INSERT INTO f VALUES('red fox')"]).await;
    execute_ok(leader, &["INSERT INTO f VALUES(hex(zeroblob(1000000)))"]).await;
    "INSERT INTO t SELECT count(*) FROM f WHERE f MATCH (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 64) \
     SELECT group_concat('red', ' OR ') FROM c)"
}

#[tokio::test(flavor = "multi_thread")]
async fn write_exceeding_memory_on_all_voters_is_skipped_automatically() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.limits.entry_time_max = LONG_RUNNING_TIME;
        config.limits.entry_memory_max = 64 << 20;
    })
    .await;
    let search = prepare_large_search(&cluster.leader().await).await;
    // If the leader changes during the write, the client does not learn the outcome.
    let leader = cluster.leader().await;
    let write = leader.stamp(vec![Statement::new(search)], RequestKind::Execute, false);
    if let Ok(reply) = leader.write(write, 20 * LONG_RUNNING_TIME).await {
        assert_eq!(error_code(&reply), "skipped", "{reply:?}");
    }
    wait_for("a leader that applies", || {
        cluster
            .nodes
            .iter()
            .all(|node| node.status().apply_wait_reason.is_none())
            .then_some(())
    })
    .await;
    let last = execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(1)"])
        .await
        .index;
    cluster.assert_converged(last).await;
    let rows = query(&cluster.nodes[0], "SELECT id FROM t", ReadLevel::None).await;
    assert_eq!(rows.expect("allowed"), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn possibly_acknowledged_write_is_not_skipped_automatically() {
    let copy = |from: &Path, to: &Path| {
        let _ = std::fs::remove_dir_all(to);
        let copied = Command::new("cp").arg("-a").args([from, to]).status();
        assert!(copied.expect("cp").success());
    };
    let mut cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    let search = prepare_large_search(&node).await;
    let config = cluster.stop(&node).await;
    let (database, before) = (config.dir.join("db"), config.dir.join("db.before"));
    copy(&database, &before);
    cluster.nodes.push(reopen(config.clone(), &cluster.network).await);
    let node = cluster.leader().await;
    let index = execute_ok(&node, &[search]).await.index;
    cluster.stop(&node).await;

    // Simulate a power failure that loses SQLite's unsynced writes, then restart the node with less memory.
    copy(&before, &database);
    let mut small = config.clone();
    (small.limits.entry_time_max, small.limits.entry_memory_max) = (LONG_RUNNING_TIME, 64 << 20);
    let node = reopen(small, &cluster.network).await;
    cluster.nodes.push(node.clone());
    wait_for("a write that has waited far beyond the automatic skip deadline", || {
        assert!(node.applied() < index, "it was skipped");
        node.status()
            .applying
            .filter(|(_, time)| *time > 20 * LONG_RUNNING_TIME)
    })
    .await;
    cluster.stop(&node).await;
    cluster.nodes.push(reopen(config, &cluster.network).await);
    let rows = query(&cluster.leader().await, "SELECT id FROM t", ReadLevel::Strong).await;
    assert_eq!(rows.expect("allowed"), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_out_of_memory_resyncs_from_node_that_applied_the_write() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        if config.name != "c" {
            config.limits.entry_memory_max = 64 << 20;
        }
    })
    .await;
    let search = prepare_large_search(&cluster.leader().await).await;
    // Ignore the client's result, which depends on which node is the leader. Only node c has enough memory to apply the
    // write.
    let _ = execute(&cluster.leader().await, &[search]).await;
    wait_for("two resyncs", || {
        let resyncs = cluster.nodes.iter().map(|node| node.status().health.resyncs);
        (resyncs.sum::<u64>() == 2).then_some(())
    })
    .await;
    let last = execute_ok(&cluster.leader().await, &["INSERT INTO t VALUES(2)"])
        .await
        .index;
    cluster.assert_converged(last).await;
    for node in &cluster.nodes {
        let rows = query(node, "SELECT id FROM t", ReadLevel::None).await;
        assert_eq!(rows.expect("allowed"), ["1", "2"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_write_with_few_steps_is_skipped_automatically() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.limits.entry_time_max = LONG_RUNNING_TIME;
        config.limits.steps_max = 10_000_000;
    })
    .await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    let slow = "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 100000) \
                SELECT sum(length(hex(zeroblob(20000000+x)))) FROM c";
    let reply = execute(&leader, &[slow]).await.expect("a reply");
    assert_eq!(error_code(&reply), "skipped", "{reply:?}");
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(last).await;
}
