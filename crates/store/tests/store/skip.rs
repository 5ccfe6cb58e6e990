//! Tests skipping an entry: while it runs, before it runs, and where it has run already.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use command::request::{Kind, ReadLevel, Statement, WriteReply};
use store::member::SkipCheck;
use store::{Error, Node};

use crate::support::{Cluster, PATIENCE, execute, open, query, reopen, succeed, until};

pub const ENDLESS: &str =
    "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT max(x) FROM c";
/// Time after which an entry counts as endless.
const LONG: Duration = Duration::from_millis(200);

async fn form() -> Cluster {
    Cluster::form_with(&["a", "b", "c"], |config| {
        // The one that has another limit ends the entry at once: it has run it before it can hear otherwise.
        config.limits.steps_max = if config.name == "c" { 10_000 } else { u64::MAX };
    })
    .await
}

/// Returns the leader, after a hand-over if that was "c".
async fn leader(cluster: &Cluster) -> Node {
    for _ in 0..100 {
        let leader = cluster.leader().await;
        if leader.peer().name != "c" {
            return leader;
        }
        // Refused while nobody answers in time, on a busy machine: then it is asked again.
        leader.transfer(None, PATIENCE).await.ok();
    }
    panic!("\"c\" never hands over");
}

/// Makes `node` run an entry that never ends. Returns the task that waits for the reply, and the index of the entry.
pub async fn run_endless(node: &Node, after: u64) -> (tokio::task::JoinHandle<Result<WriteReply, Error>>, u64) {
    let writer = node.clone();
    let waiting = tokio::spawn(async move { execute(&writer, &[ENDLESS]).await });
    let index = until("a running entry", || {
        let running = node.status().applying;
        running.and_then(|(index, since)| (index > after && since > LONG).then_some(index))
    })
    .await;
    (waiting, index)
}

fn code(reply: &WriteReply) -> &str {
    reply.error.as_ref().map_or("", |error| &error.code)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_is_skipped_while_all_nodes_run_it() {
    let mut cluster = Cluster::form_with(&["a", "b", "c"], |config| config.limits.steps_max = u64::MAX).await;
    let leader = cluster.leader().await;
    let after = succeed(&leader, &["CREATE TABLE t(id)"]).await.index;
    let mut down = cluster.stop_a_follower(&leader).await;
    down.limits.steps_max = u64::MAX;
    let (waiting, index) = run_endless(&leader, after).await;
    let early = leader.skip(index + 1, SkipCheck::AskVoters, PATIENCE).await;
    assert!(matches!(early, Err(Error::Unskippable { .. })), "{early:?}");

    let running_for = || leader.status().applying.map(|(_, time)| time);
    let before = running_for();
    let doubtful = leader.skip(index, SkipCheck::AskVoters, PATIENCE).await;
    assert!(
        running_for() >= before,
        "a skip that is refused must not make the entry begin anew"
    );
    let told = doubtful.expect_err("one is down").to_string();
    assert!(told.contains(&format!("{} does not answer", down.name)), "{told}");
    let skipped = leader.skip(index, SkipCheck::Force, PATIENCE).await.expect("skipped");
    assert!(skipped.index > index);
    let reply = waiting.await.expect("no panic").expect("answered");
    assert_eq!(code(&reply), "skipped", "{reply:?}");
    let late = leader.skip(index, SkipCheck::Force, PATIENCE).await;
    assert!(matches!(late, Err(Error::Unskippable { .. })), "{late:?}");

    let last = succeed(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.converged(last).await;
    // One that was down meanwhile hears of the skip before it gets to the entry.
    let returned = open(down, &cluster.board).await.expect("opens again");
    cluster.nodes.push(returned);
    cluster.converged(last).await;
    assert_eq!(
        query(&leader, "SELECT id FROM t", ReadLevel::Strong)
            .await
            .expect("allowed"),
        ["1"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_gives_up_behind_a_long_entry_never_runs() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| config.limits.steps_max = u64::MAX).await;
    let leader = cluster.leader().await;
    let after = succeed(&leader, &["CREATE TABLE t(id)"]).await.index;
    let (waiting, index) = run_endless(&leader, after).await;
    until("an entry that takes long", || {
        let running = leader.status().applying;
        running.filter(|(_, time)| *time > Duration::from_millis(1100))
    })
    .await;
    let insert = leader.stamp(vec![Statement::new("INSERT INTO t VALUES(1)")], Kind::Execute, false);
    let given_up = leader.write(insert, LONG).await;
    assert!(matches!(given_up, Err(Error::Enqueue)), "{given_up:?}");

    leader.skip(index, SkipCheck::Force, PATIENCE).await.expect("skipped");
    assert_eq!(code(&waiting.await.expect("no panic").expect("answered")), "skipped");
    succeed(&leader, &["INSERT INTO t VALUES(2)"]).await;
    let rows = query(&leader, "SELECT id FROM t", ReadLevel::Strong).await;
    assert_eq!(rows.expect("allowed"), ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_was_quick_before_goes_first_after_a_long_entry() {
    let cluster = Cluster::form_with(&["a"], |config| config.limits.steps_max = u64::MAX).await;
    let leader = cluster.leader().await;
    succeed(&leader, &["CREATE TABLE t(id)"]).await;
    // The node learns the shape from a reply within a second.
    let after = loop {
        let began = Instant::now();
        let reply = succeed(&leader, &["INSERT INTO t VALUES(1)"]).await;
        if began.elapsed() < Duration::from_secs(1) {
            break reply.index;
        }
    };
    let (_endless, index) = run_endless(&leader, after).await;
    until("an entry that takes long", || {
        let running = leader.status().applying;
        running.filter(|(_, time)| *time > Duration::from_millis(1100))
    })
    .await;
    let (unknown, quick, skipped) = tokio::join!(
        biased;
        succeed(&leader, &["INSERT INTO t SELECT 2"]),
        succeed(&leader, &["INSERT INTO t VALUES(3)"]),
        leader.skip(index, SkipCheck::Force, PATIENCE),
    );
    skipped.expect("skipped");
    assert!(quick.index < unknown.index, "{} {}", quick.index, unknown.index);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_run_a_skipped_entry_is_reseeded() {
    let cluster = form().await;
    let leader = leader(&cluster).await;
    let after = succeed(&leader, &["CREATE TABLE t(id)"]).await.index;
    let (waiting, index) = run_endless(&leader, after).await;
    let ahead = cluster
        .nodes
        .iter()
        .find(|node| node.peer().name == "c")
        .expect("a third node");
    ahead.wait_applied(index, PATIENCE).await.expect("run there");

    let doubtful = leader.skip(index, SkipCheck::AskVoters, PATIENCE).await;
    let told = doubtful.expect_err("it has run there").to_string();
    assert!(told.contains("c has applied it"), "{told}");
    leader.skip(index, SkipCheck::Force, PATIENCE).await.expect("skipped");
    assert_eq!(code(&waiting.await.expect("no panic").expect("answered")), "skipped");
    let soundness = until("re-seeding", || {
        let soundness = ahead.status().soundness;
        (soundness.reseeds == 1).then_some(soundness)
    })
    .await;
    let reason = soundness.last_quarantine;
    assert!(reason.contains(&format!("skip entry {index}")), "{reason}");
    let last = succeed(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.converged(last).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_on_a_virtual_table_that_does_not_end_is_skipped_by_itself() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.limits.entry_time_max = LONG;
    })
    .await;
    let leader = cluster.leader().await;
    let tables = ["CREATE TABLE t(id)", "CREATE VIRTUAL TABLE f USING fts5(x)"];
    succeed(&leader, &tables).await;
    let endless = format!("{ENDLESS}, (SELECT count(*) FROM f)");
    let reply = execute(&leader, &[&endless]).await.expect("answered");
    assert_eq!(code(&reply), "skipped", "{reply:?}");
    let last = succeed(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.converged(last).await;
}

/// Makes a full-text table with a word of two million letters, and returns a search that copies it for each of its own words.
async fn make_searchable(leader: &Node) -> &'static str {
    succeed(leader, &["CREATE TABLE t(id)", "CREATE VIRTUAL TABLE f USING fts4(x)"]).await;
    // Each in a transaction of its own, so that the long word is the root of a tree of its own.
    succeed(leader, &["INSERT INTO f VALUES('red fox')"]).await;
    succeed(leader, &["INSERT INTO f VALUES(hex(zeroblob(1000000)))"]).await;
    "INSERT INTO t SELECT count(*) FROM f WHERE f MATCH (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 64) \
     SELECT group_concat('red', ' OR ') FROM c)"
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_for_which_no_voter_has_the_memory_is_skipped_by_itself() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.limits.entry_time_max = LONG;
        config.limits.entry_memory_max = 64 << 20;
    })
    .await;
    let search = make_searchable(&cluster.leader().await).await;
    // Leadership may change hands meanwhile: then the client does not learn the outcome.
    let leader = cluster.leader().await;
    let write = leader.stamp(vec![Statement::new(search)], Kind::Execute, false);
    if let Ok(reply) = leader.write(write, 20 * LONG).await {
        assert_eq!(code(&reply), "skipped", "{reply:?}");
    }
    until("a leader that applies", || {
        cluster
            .nodes
            .iter()
            .all(|node| node.status().waiting.is_none())
            .then_some(())
    })
    .await;
    let last = succeed(&cluster.leader().await, &["INSERT INTO t VALUES(1)"])
        .await
        .index;
    cluster.converged(last).await;
    let rows = query(&cluster.nodes[0], "SELECT id FROM t", ReadLevel::None).await;
    assert_eq!(rows.expect("allowed"), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_may_have_been_acknowledged_is_not_skipped_by_itself() {
    let copy = |from: &Path, to: &Path| {
        let _ = std::fs::remove_dir_all(to);
        let copied = Command::new("cp").arg("-a").args([from, to]).status();
        assert!(copied.expect("cp").success());
    };
    let mut cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    let search = make_searchable(&node).await;
    let config = cluster.stop(&node).await;
    let (database, before) = (config.dir.join("db"), config.dir.join("db.before"));
    copy(&database, &before);
    cluster.nodes.push(reopen(config.clone(), &cluster.board).await);
    let node = cluster.leader().await;
    let index = succeed(&node, &[search]).await.index;
    cluster.stop(&node).await;

    // A power cut takes what SQLite had not flushed, and the node returns with less memory.
    copy(&before, &database);
    let mut small = config.clone();
    (small.limits.entry_time_max, small.limits.entry_memory_max) = (LONG, 64 << 20);
    let node = reopen(small, &cluster.board).await;
    cluster.nodes.push(node.clone());
    until("a wait that is long overdue", || {
        assert!(node.applied() < index, "it was skipped");
        node.status().applying.filter(|(_, time)| *time > 20 * LONG)
    })
    .await;
    cluster.stop(&node).await;
    cluster.nodes.push(reopen(config, &cluster.board).await);
    let rows = query(&cluster.leader().await, "SELECT id FROM t", ReadLevel::Strong).await;
    assert_eq!(rows.expect("allowed"), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_the_memory_for_a_write_gets_the_database_of_one_that_has_it() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        if config.name != "c" {
            config.limits.entry_memory_max = 64 << 20;
        }
    })
    .await;
    let search = make_searchable(&cluster.leader().await).await;
    // Whether it is told depends on who leads: only one node can apply it.
    let _ = execute(&cluster.leader().await, &[search]).await;
    until("two databases", || {
        let reseeds = cluster.nodes.iter().map(|node| node.status().soundness.reseeds);
        (reseeds.sum::<u64>() == 2).then_some(())
    })
    .await;
    let last = succeed(&cluster.leader().await, &["INSERT INTO t VALUES(2)"])
        .await
        .index;
    cluster.converged(last).await;
    for node in &cluster.nodes {
        let rows = query(node, "SELECT id FROM t", ReadLevel::None).await;
        assert_eq!(rows.expect("allowed"), ["1", "2"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_whose_few_steps_take_long_is_skipped_by_itself() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.limits.entry_time_max = LONG;
        config.limits.steps_max = 10_000_000;
    })
    .await;
    let leader = cluster.leader().await;
    succeed(&leader, &["CREATE TABLE t(id)"]).await;
    let slow = "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 100000) \
                SELECT sum(length(hex(zeroblob(20000000+x)))) FROM c";
    let reply = execute(&leader, &[slow]).await.expect("answered");
    assert_eq!(code(&reply), "skipped", "{reply:?}");
    let last = succeed(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.converged(last).await;
}
