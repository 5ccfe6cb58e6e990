//! Tests which failures each policy retries.

use super::AttemptFailure::{Gateway, Lost, NoEffect, Timeout};
use super::*;

#[test]
fn each_policy_stops_at_the_first_unsafe_retry() {
    let failures = [NoEffect, NoEffect, Timeout, Timeout, Lost, NoEffect, Lost, Lost];
    for (policy, retries) in [
        (RetryPolicy::IfNoEffect, 2),
        (RetryPolicy::Always, 6),
        (RetryPolicy::WithIdempotencyKey, 6),
        (RetryPolicy::WithPrivateKey, 8),
    ] {
        let mut retry = Retry::new(policy, Duration::MAX);
        let delays = failures.iter().map_while(|failure| retry.next_delay(*failure));
        assert_eq!(delays.count(), retries, "{policy:?}");
        assert_eq!(retry.must_only_look_up_outcome(), policy != RetryPolicy::IfNoEffect);
        assert_eq!(retry.may_have_taken_effect(), policy != RetryPolicy::Always);
    }
}

#[test]
fn nothing_is_retried_after_the_timeout() {
    let mut retry = Retry::new(RetryPolicy::WithPrivateKey, Duration::ZERO);
    assert_eq!(retry.next_delay(NoEffect), None);
    assert!(!retry.may_have_taken_effect());
}

#[test]
fn gateway_errors_count_as_node_failures_but_failed_probes_do_not() {
    let mut retry = Retry::new(RetryPolicy::WithPrivateKey, Duration::MAX);
    retry.next_delay(Gateway).unwrap();
    for _ in 0..10 {
        retry.next_probe_delay().unwrap();
    }
    assert!(retry.may_have_taken_effect() && !retry.must_only_look_up_outcome());
    assert_eq!(retry.failed_attempts(), 1);
    retry.next_delay(Gateway).unwrap();
    assert!(retry.must_only_look_up_outcome());
    assert_eq!(
        Retry::new(RetryPolicy::IfNoEffect, Duration::MAX).next_delay(Gateway),
        None
    );
}

#[test]
fn only_a_response_without_a_next_step_is_classified_by_its_status() {
    let stated = |step| Some(("x-quorlite-next", step));
    for (status, header, expected) in [
        (503, stated("done"), NextStep::Done),
        (200, stated("retry"), NextStep::Repeat(NoEffect)),
        (200, stated("resend"), NextStep::Repeat(Timeout)),
        (200, stated("resend-here"), NextStep::Repeat(Lost)),
        (412, stated("refresh"), NextStep::Refresh),
        (503, stated("from-a-later-version"), NextStep::Unknown),
        (503, Some((VERSION_HEADER, "v8.0.0")), NextStep::Repeat(NoEffect)),
        (503, None, NextStep::Repeat(Gateway)),
        (429, None, NextStep::Unknown),
    ] {
        let mut headers = HeaderMap::new();
        if let Some((name, value)) = header {
            headers.insert(name, HeaderValue::from_static(value));
        }
        let step = NextStep::for_response(StatusCode::from_u16(status).unwrap(), &headers);
        assert_eq!(step, expected, "{status} {header:?}");
    }
}
