//! Tests the kept row changes of a node that gets another's database.
#![expect(clippy::expect_used, reason = "a test's own scaffolding may fail the test")]

use command::entry::SettingsChange;
use sqlite::limits::HeldMemory;
use store::Node;
use store::apply::changes::reader::{Kept, WithoutValues};

use crate::support::{Cluster, PATIENCE, reopen, succeed, until};

/// Returns what a node keeps after entry `after`: the indexes of writes, and gaps as pairs.
fn kept(node: &Node, after: u64) -> (Vec<u64>, Vec<(u64, u64)>) {
    let mut reader = node.changes().read_after(after);
    let (mut indexes, mut gaps) = (Vec::new(), Vec::new());
    while let Some(kept) = reader
        .read_next(&WithoutValues, &mut HeldMemory::default())
        .expect("readable")
    {
        match kept {
            Kept::Group(group) => indexes.push(group.index),
            Kept::Gap { from, to } => gaps.push((from, to)),
        }
    }
    (indexes, gaps)
}

async fn capture(node: &Node, is_on: bool) {
    let change = SettingsChange {
        captures_changes: Some(is_on),
        ..SettingsChange::default()
    };
    node.change_settings(change, PATIENCE).await.expect("changed");
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_come_with_the_database_and_what_nobody_has_is_a_gap() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    leader.capture_changes(PATIENCE).await.expect("captured");
    let insert = "INSERT INTO t(v) VALUES(randomblob(2000))";
    let created = succeed(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY, v)"])
        .await
        .index;
    for _ in 0..20 {
        succeed(&leader, &[insert]).await;
    }
    cluster.converged(leader.applied()).await;
    let config = cluster.stop_a_follower(&leader).await;
    for _ in 0..100 {
        succeed(&leader, &[insert]).await;
    }
    capture(&leader, false).await;
    let missed = succeed(&leader, &[insert]).await.index;
    capture(&leader, true).await;
    succeed(&leader, &[insert]).await;
    leader.snapshot(Some(0)).await.expect("a snapshot");
    until("a purged log", || {
        (leader.status().purged > created + 100).then_some(())
    })
    .await;

    let back = reopen(config.clone(), &cluster.board).await;
    back.wait_applied(leader.applied(), PATIENCE).await.expect("caught up");
    assert_eq!(back.status().restores, 1);
    let (indexes, gaps) = kept(&leader, created);
    assert_eq!(indexes.len(), 121);
    assert_eq!(gaps, [(missed, missed + 1)]);
    // Readers see an entry before `wait_applied` does, if it was applied here.
    until("the changes", || {
        (kept(&back, created) == (indexes.clone(), gaps.clone())).then_some(())
    })
    .await;

    let next = succeed(&leader, &[insert]).await.index;
    back.wait_applied(next, PATIENCE).await.expect("applied");
    cluster.board.unplug(&back.peer().address);
    back.shutdown().await;
    drop(back);
    let again = reopen(config, &cluster.board).await;
    assert_eq!(kept(&again, created), kept(&leader, created));
    assert_eq!(
        again.changes().count_after(created).expect("countable"),
        leader.changes().count_after(created).expect("countable")
    );
}
