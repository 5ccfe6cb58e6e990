//! Tests how a restore waits for a leader, and how the reply to its final entry is reported.

use std::time::Duration;

use protocol::request::{KEY_EXPIRED, REPLY_NOT_KEPT, ResultSummary, WriteReply};
use service::FailureKind;
use service::testing::cluster::InlineCluster;
use service::testing::test_options;
use tokio::time::Instant;

use crate::operations::{Backups, check_load_reply};

#[test]
fn restore_is_rejected_only_if_no_attempt_took_effect() {
    for (code, kind) in [
        (REPLY_NOT_KEPT, FailureKind::Unknown),
        (KEY_EXPIRED, FailureKind::Unknown),
        ("", FailureKind::Rejected),
    ] {
        let error = check_load_reply(&WriteReply::failed("message", code)).unwrap_err();
        assert_eq!(error.kind(), kind, "{code}");
    }
}

#[test]
fn summarized_reply_reports_whether_a_statement_failed() {
    let mut summary = ResultSummary::default();
    assert!(check_load_reply(&WriteReply::summarized("message", summary.clone())).is_ok());
    summary.first_error.get_or_insert_default();
    assert!(check_load_reply(&WriteReply::summarized("message", summary)).is_err());
}

#[tokio::test(start_paused = true)]
async fn restore_waits_for_a_slow_election_but_not_without_a_quorum() {
    let cluster = InlineCluster::form(test_options()).await;
    let [other, backups] = ["b", "c"].map(|name| Backups::new(None, cluster.service(name)));
    cluster.faults.lock().fsync_time = Duration::from_millis(800);
    cluster.stop("a").await;
    let started_at = Instant::now();
    let confirmed = tokio::join!(other.catch_up(), backups.catch_up());
    assert!(matches!(confirmed, (Some(_), Some(_))), "{confirmed:?}");
    assert!(
        started_at.elapsed() > Duration::from_secs(3),
        "the election was not slow"
    );

    cluster.stop("b").await;
    let started_at = Instant::now();
    assert_eq!(backups.catch_up().await, None);
    assert!(started_at.elapsed() < Duration::from_secs(4));
}
