//! Tests how the outcome of a write is resolved.

use futures_util::future::try_join_all;
use protocol::request::{ForwardKey, IdempotencyKey, KeyOrigin};

use super::Outcome;
use crate::Caller;
use crate::testing::{SingleNode, TEST_TIMEOUT, test_options};

#[tokio::test]
async fn aborted_write_is_not_reported_as_applied_after_its_reply_is_evicted() {
    let single = SingleNode::start(test_options()).await;
    let make_key = |series_id, sequence| IdempotencyKey {
        origin: Some(KeyOrigin::Forward(ForwardKey {
            series_id,
            sequence,
            ..ForwardKey::default()
        })),
    };
    let caller = Caller::internal(TEST_TIMEOUT);
    let resolved = single.service.resolve_write(&caller, make_key(1, 1)).await;
    assert_eq!(resolved, Ok(Outcome::NoEffect));
    let others = (1..=1024).map(|sequence| single.service.resolve_write(&caller, make_key(2, sequence)));
    try_join_all(others).await.unwrap();
    let resolved = single.service.resolve_write(&caller, make_key(1, 1)).await;
    assert!(matches!(resolved, Ok(Outcome::Undeterminable(_))), "{resolved:?}");
}
