//! Tests the retention of row changes for the change feed, and their transfer with a Raft snapshot.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::time::Duration;

use apply::changes::reader::{ChangeItem, WithoutValues};
use protocol::entry::SettingsChange;
use store::Node;
use store::config::Config;
use store::environment::Runner;

use crate::support::{
    Cluster, TIMEOUT, config, execute_ok, installed_snapshots, list_problems, open_with_runner, reopen, wait_for,
};

/// Returns the indexes of the row changes that `node` retains beyond the log index `after`, and the ranges of any gaps.
pub fn read_retained_changes(node: &Node, after: u64) -> (Vec<u64>, Vec<(u64, u64)>) {
    let mut reader = node.change_capture().log().read_after(after);
    let mut indexes = Vec::new();
    let mut gaps = Vec::new();
    while let Some(retained) = reader.read_next(&WithoutValues).expect("readable") {
        match retained {
            ChangeItem::Group(group) => indexes.push(group.index),
            ChangeItem::Gap { from, to } => gaps.push((from, to)),
        }
    }
    (indexes, gaps)
}

pub async fn set_change_capture(node: &Node, enabled: bool) {
    let change = SettingsChange {
        captures_changes: Some(enabled),
        ..SettingsChange::default()
    };
    node.writer().change_settings(change, TIMEOUT).await.expect("changed");
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_transfers_captured_changes_and_their_gaps() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    leader.change_capture().enable(TIMEOUT).await.expect("captured");
    let insert = "INSERT INTO t(v) VALUES(randomblob(2000))";
    let created = execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY, v)"])
        .await
        .index;
    for _ in 0..20 {
        execute_ok(&leader, &[insert]).await;
    }
    cluster.assert_converged(leader.applied()).await;
    let config = cluster.stop_a_follower(&leader).await;
    for _ in 0..100 {
        execute_ok(&leader, &[insert]).await;
    }
    set_change_capture(&leader, false).await;
    let missed = execute_ok(&leader, &[insert]).await.index;
    set_change_capture(&leader, true).await;
    execute_ok(&leader, &[insert]).await;
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || {
        (leader.status().purged > created + 100).then_some(())
    })
    .await;

    let restarted = reopen(config.clone(), &cluster.network).await;
    restarted
        .wait_applied(leader.applied(), TIMEOUT)
        .await
        .expect("caught up");
    assert_eq!(installed_snapshots(&restarted), 1);
    let (indexes, gaps) = read_retained_changes(&leader, created);
    assert_eq!(indexes.len(), 121);
    assert_eq!(gaps, [(missed, missed + 1)]);
    // When a node applies an entry itself, its changes are readable before `wait_applied` returns. Changes that arrive
    // in a snapshot may become readable later, so poll for them.
    wait_for("the changes", || {
        (read_retained_changes(&restarted, created) == (indexes.clone(), gaps.clone())).then_some(())
    })
    .await;

    let next = execute_ok(&leader, &[insert]).await.index;
    restarted.wait_applied(next, TIMEOUT).await.expect("applied");
    cluster.network.unregister(&restarted.peer().address);
    restarted.shutdown().await;
    drop(restarted);
    let restarted_again = reopen(config, &cluster.network).await;
    assert_eq!(
        read_retained_changes(&restarted_again, created),
        read_retained_changes(&leader, created)
    );
    assert_eq!(
        restarted_again
            .change_capture()
            .log()
            .count_after(created)
            .expect("countable"),
        leader.change_capture().log().count_after(created).expect("countable")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_transfers_only_the_newest_changes_that_the_receiver_can_retain() {
    // A segment is an eighth of the limit, so the leader's segments have a few entries each.
    let mut cluster = Cluster::form_with(&["a", "b", "c"], |config| config.changes_bytes_max = 80_000).await;
    let leader = cluster.leader().await;
    leader.change_capture().enable(TIMEOUT).await.expect("captured");
    let created = execute_ok(&leader, &["CREATE TABLE t(v)"]).await.index;
    let mut config = cluster.stop_a_follower(&leader).await;
    config.changes_bytes_max = 25_000;
    for _ in 0..30 {
        execute_ok(&leader, &["INSERT INTO t VALUES(randomblob(2000))"]).await;
    }
    let last = leader.applied();
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || (leader.status().purged >= last).then_some(())).await;

    let restarted = reopen(config, &cluster.network).await;
    let (indexes, gaps) = wait_for("the changes", || {
        Some(read_retained_changes(&restarted, created)).filter(|(indexes, _)| indexes.last() == Some(&last))
    })
    .await;
    assert!((5..=12).contains(&indexes.len()), "{indexes:?}");
    assert_eq!(gaps, [(created + 1, indexes[0] - 1)]);
}

/// Forms a single-node cluster, and writes 40 changes of 1 kB. Returns the log index that precedes the changes.
pub async fn write_changes(change: impl Fn(&mut Config)) -> (Cluster, u64) {
    let cluster = Cluster::form_with_runner(Runner::Inline, &["a"], change).await;
    let node = cluster.leader().await;
    node.change_capture().enable(TIMEOUT).await.expect("captured");
    let created = execute_ok(&node, &["CREATE TABLE t(v)"]).await.index;
    for _ in 0..40 {
        execute_ok(&node, &["INSERT INTO t VALUES(randomblob(1000))"]).await;
    }
    tokio::time::sleep(Duration::from_secs(5)).await;
    (cluster, created)
}

#[tokio::test(start_paused = true)]
async fn default_size_limit_keeps_undelivered_changes_and_reports_a_problem() {
    let with_cdc = |config: &mut Config| {
        config.changes_bytes_max = 16_000;
        config.delivers_changes = true;
    };
    let (mut cluster, created) = write_changes(with_cdc).await;
    cluster.nodes.remove(0).shutdown().await;
    cluster.network.unregister("a:4002");
    let mut config = config(cluster.dirs[0].path(), "a", true);
    with_cdc(&mut config);
    let node = open_with_runner(Runner::Inline, config, &cluster.network)
        .await
        .unwrap();
    tokio::time::sleep(Duration::from_secs(5)).await;
    let (indexes, gaps) = read_retained_changes(&node, created);
    assert_eq!((indexes.len(), gaps), (40, Vec::new()));
    assert_eq!(list_problems(&node), ["a: cdc_backlog"]);

    node.change_capture().log().set_delivered(node.applied());
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(read_retained_changes(&node, created).0.len() < 16);
    assert_eq!(node.monitor().list_problems(), []);
}

#[tokio::test(start_paused = true)]
async fn size_limit_deletes_changes_without_cdc_or_if_it_is_explicit() {
    for has_cdc in [false, true] {
        let (cluster, created) = write_changes(|config| {
            config.changes_bytes_max = 16_000;
            config.delivers_changes = has_cdc;
            config.discards_undelivered_changes = has_cdc;
        })
        .await;
        let (indexes, gaps) = read_retained_changes(&cluster.nodes[0], created);
        assert!(indexes.len() < 16 && gaps.len() == 1, "{indexes:?} {gaps:?}");
        assert_eq!(cluster.nodes[0].monitor().list_problems(), []);
    }
}
