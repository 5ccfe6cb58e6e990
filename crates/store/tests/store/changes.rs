//! Tests that a Raft snapshot also transfers the row changes that are retained for the change feed.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use protocol::entry::SettingsChange;
use store::Node;
use store::apply::changes::reader::{ChangeItem, WithoutValues};

use crate::support::{Cluster, TIMEOUT, execute_ok, reopen, wait_for};

/// Returns the indexes of the row changes that `node` retains beyond the log index `after`, and the ranges of any gaps.
fn read_retained_changes(node: &Node, after: u64) -> (Vec<u64>, Vec<(u64, u64)>) {
    let mut reader = node.changes().read_after(after);
    let (mut indexes, mut gaps) = (Vec::new(), Vec::new());
    while let Some(retained) = reader.read_next(&WithoutValues).expect("readable") {
        match retained {
            ChangeItem::Group(group) => indexes.push(group.index),
            ChangeItem::Gap { from, to } => gaps.push((from, to)),
        }
    }
    (indexes, gaps)
}

async fn set_change_capture(node: &Node, enabled: bool) {
    let change = SettingsChange {
        captures_changes: Some(enabled),
        ..SettingsChange::default()
    };
    node.change_settings(change, TIMEOUT).await.expect("changed");
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_transfers_captured_changes_and_their_gaps() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    leader.enable_change_capture(TIMEOUT).await.expect("captured");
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
    leader.take_snapshot(Some(0)).await.expect("a snapshot");
    wait_for("a purged log", || {
        (leader.status().purged > created + 100).then_some(())
    })
    .await;

    let restarted = reopen(config.clone(), &cluster.network).await;
    restarted
        .wait_applied(leader.applied(), TIMEOUT)
        .await
        .expect("caught up");
    assert_eq!(restarted.status().restores, 1);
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
        restarted_again.changes().count_after(created).expect("countable"),
        leader.changes().count_after(created).expect("countable")
    );
}
