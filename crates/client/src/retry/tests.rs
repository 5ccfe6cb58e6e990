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
