//! Tests that an entry stays blocked for as long as a request to skip it may still be committed.

use std::sync::Arc;

use futures_util::FutureExt;
use tokio::sync::oneshot;

use super::Skips;

#[tokio::test]
async fn entry_stays_blocked_after_caller_is_canceled_until_skip_is_decided() {
    let skips = Arc::<Skips>::default();
    let (decide, decided) = oneshot::channel::<()>();
    let block = skips
        .block(3)
        .expect("entry 3 should be blockable, because it has not been applied");
    let canceled = block.release_after(decided).now_or_never();
    assert!(canceled.is_none(), "the skip is still pending");
    assert!(!skips.seal(3, |_| false), "the skip may still be committed");

    decide
        .send(())
        .expect("the skip request should still be waiting for the decision");
    // A spawned task releases the block, so yield until it has run.
    while !skips.seal(3, |_| false) {
        tokio::task::yield_now().await;
    }
}
