//! Tests for the leader's handling of a request to reset the change feed.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;

use apply::changes::reader::{ChangeItem, WithoutValues};
use futures_util::FutureExt as _;
use openraft::EntryPayload;
use protocol::entry::{Command, CommandAction, SettingsChange};
use tokio::time::Instant;

use crate::raft::RaftNode;
use crate::raft::control::propose_feed_reset;
use crate::raft::proposal::{MemberRecord, Membership, Proposal};
use crate::raft::tests::members::{TIMEOUT, start_single_node};

/// Adds a read replica to a single-node cluster. A replica may apply a committed entry before the leader does.
async fn add_read_replica(raft_node: &RaftNode) {
    let me = raft_node.id().0;
    let own = raft_node.with_metrics(|metrics| metrics.membership_config.membership().get_node(&me).cloned());
    let own = own.expect("a member");
    let replica = MemberRecord {
        name: "b".to_owned(),
        address: "b:4002".to_owned(),
        voter: false,
        cluster: own.cluster,
    };
    let nodes = BTreeMap::from([(me, own), (me.wrapping_add(1), replica)]);
    let members = Membership::new(vec![BTreeSet::from([me])], nodes).expect("valid");
    let appended = raft_node.raft.append_membership(members, EntryPayload::Blank, []);
    appended.await.expect("a new membership");
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_that_has_not_applied_the_start_of_change_capture_does_not_skip_the_reset() {
    let (_dir, node) = start_single_node().await;
    let raft_node = node.raft_node();
    let initialized = node.writer().change_settings(SettingsChange::default(), TIMEOUT).await;
    initialized.expect("initial settings");
    add_read_replica(raft_node).await;
    propose_feed_reset(raft_node, Some(1)).await.expect("nothing to reset");

    // Pause the applier, and then commit the entry that enables change capture.
    let (resume, resumed) = std::sync::mpsc::channel::<()>();
    let (paused_tx, paused) = tokio::sync::oneshot::channel();
    let executor = node.storage().executor.clone();
    tokio::spawn(async move {
        let pause = executor.run(move |_| {
            paused_tx.send(()).ok();
            resumed.recv().ok();
        });
        pause.await
    });
    paused.await.expect("a paused applier");
    let enable = Command::new(Some(CommandAction::ChangeSettings(SettingsChange {
        captures_changes: Some(true),
        ..SettingsChange::default()
    })));
    let before = raft_node.log_check.flushed_index();
    let proposal = Proposal::new(Arc::new(enable), Instant::now());
    let _results = raft_node.propose_batch(vec![proposal]).await;
    let committed = raft_node.wait_for_metrics(|metrics| {
        let index = metrics.cluster_committed.as_ref()?.index;
        (index > before).then_some(index)
    });
    let committed = tokio::time::timeout(TIMEOUT, committed).await;
    let enabled_at = committed.expect("committed in time").expect("a running node");
    assert!(!node.change_capture().is_enabled());

    let mut reset = pin!(propose_feed_reset(raft_node, Some(1)));
    assert!(reset.as_mut().now_or_never().is_none(), "the reset was skipped");
    drop(resume);
    node.wait_applied(enabled_at, TIMEOUT).await.expect("applied");
    reset.await.expect("a reset");
    let item = node
        .change_capture()
        .log()
        .read_after(enabled_at)
        .read_next(&WithoutValues);
    assert!(matches!(item.expect("readable"), Some(ChangeItem::Group(group)) if group.is_reset));
}
