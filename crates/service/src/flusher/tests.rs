//! Tests what a waiting client learns from a reply that has lost its results.

use auth::CallerIdentity;
use protocol::error::SqlError;
use protocol::request::{OutcomeKind, REPLY_NOT_KEPT, StatementResult, WriteCounters, WriteReply};
use tokio::time::Instant;

use super::{BatchOrigin, reply_to_batch_result};
use crate::queue::QueueResult;

#[tokio::test]
async fn a_batch_without_results_is_confirmed_only_if_no_statement_has_failed() {
    let origin = BatchOrigin {
        identity: CallerIdentity::default(),
        queued_at: Instant::now(),
        is_atomic: false,
    };
    let summarize = |kind| {
        let reply = WriteReply {
            outcomes: vec![StatementResult::new(kind)],
            index: 7,
            ..WriteReply::default()
        };
        reply_to_batch_result(reply.without_results("its results were not kept"), &origin)
    };
    let succeeded = summarize(OutcomeKind::Changes(WriteCounters::default()));
    assert!(matches!(succeeded, QueueResult::Applied(7)));
    let failed = summarize(OutcomeKind::Error(SqlError::new("no such table: t")));
    assert!(matches!(failed, QueueResult::ResultsLost(7)));
    let evicted = reply_to_batch_result(WriteReply::failed("evicted", REPLY_NOT_KEPT), &origin);
    assert!(matches!(evicted, QueueResult::ResultsLost(_)));
}
