//! Tests the cleanup after snapshot transfers. The transfers themselves are tested in `tests/store/transfers.rs`.

use std::time::Duration;

use crate::raft::tests::members::{TIMEOUT, start_single_node};

#[tokio::test]
async fn shutdown_keeps_the_directory_locked_until_pending_generations_are_removed() {
    let (_dir, node) = start_single_node().await;
    let pending = node.storage().databases.begin_generation().expect("a directory");
    let dir = pending.dir().to_owned();
    let mut closing = node.shutdown();
    let closed = tokio::time::timeout(Duration::from_millis(300), &mut closing).await;
    assert!(closed.is_err() && node.storage().is_locked());
    drop(pending);
    tokio::time::timeout(TIMEOUT, closing).await.expect("closed");
    assert!(!node.storage().is_locked() && !dir.exists());
}
