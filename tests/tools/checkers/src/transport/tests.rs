//! Tests what each HTTP response proves about a write.

use super::{AttemptResult, WriteAttempt};

fn interpret_error_code(code: &str) -> AttemptResult {
    let body = format!(r#"{{"results":[],"error":"failed","code":"{code}"}}"#);
    let result = WriteAttempt::new(&[]).interpret_status_and_body(200, None, body.as_bytes());
    result.unwrap()
}

#[test]
fn only_a_first_attempt_may_be_rejected_with_status_503() {
    let first = WriteAttempt::new(&[]);
    let resend = WriteAttempt {
        is_resend: true,
        ..first
    };
    let interpret =
        |attempt: WriteAttempt<'_>| [503, 504, 500].map(|status| attempt.interpret_status_and_body(status, None, b""));
    assert_eq!(interpret(first), [Some(AttemptResult::Rejected), None, None]);
    assert_eq!(interpret(resend), [None, Some(AttemptResult::Unknown), None]);
}

#[test]
fn only_two_error_codes_leave_the_outcome_unknown() {
    for code in ["outcome_unknown", "key_expired"] {
        assert_eq!(interpret_error_code(code), AttemptResult::Unknown);
    }
    for code in ["not_appended", "write_discarded"] {
        assert_eq!(interpret_error_code(code), AttemptResult::Rejected);
    }
    assert!(matches!(
        interpret_error_code("reply_not_kept"),
        AttemptResult::Untrusted { has_error: false, .. }
    ));
    assert!(
        matches!(interpret_error_code("other"), AttemptResult::Completed { results, .. } if results.error.is_some())
    );
}

#[test]
fn the_next_step_must_agree_with_the_body() {
    let body = br#"{"results":[],"error":"lost","code":"outcome_unknown"}"#;
    let interpret = |step| WriteAttempt::new(&[]).interpret_http_response(200, |_| step, body);
    assert_eq!(interpret(Some("resend-here")), Some(AttemptResult::Unknown));
    assert_eq!([Some("done"), Some("retry"), None].map(interpret), [None, None, None]);
}
