//! Tests for the leader's handling of a request to reset the change feed.

use crate::raft::control::propose_feed_reset;
use crate::raft::tests::members::start_single_node;

#[tokio::test(flavor = "multi_thread")]
async fn leader_that_lags_behind_the_requesting_node_does_not_skip_the_reset() {
    let (_dir, node) = start_single_node().await;
    let (raft_node, applied) = (&node.inner.raft_node, node.applied());
    assert!(!node.captures_changes());
    // One of the entries that only the requesting node has applied may enable change capture.
    let error = propose_feed_reset(raft_node, applied + 1000)
        .await
        .expect_err("a lagging leader");
    assert!(error.to_string().contains("has not applied entry"), "{error}");
    propose_feed_reset(raft_node, applied).await.expect("nothing to reset");
}
