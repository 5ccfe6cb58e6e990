//! Tests how the reply to the final entry of a restore is reported.

use protocol::request::{KEY_EXPIRED, REPLY_NOT_KEPT, ResultSummary, WriteReply};
use service::FailureKind;

use crate::operations::check_load_reply;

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
