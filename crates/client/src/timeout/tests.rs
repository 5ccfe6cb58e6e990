//! Tests how a timeout follows the measured latency.

use std::time::Duration;

use super::AdaptiveTimeout;

#[test]
fn timeout_grows_up_to_its_limit_and_shrinks_after_fast_responses() {
    let mut timeout = AdaptiveTimeout::new(Duration::from_secs(1), Duration::from_secs(8));
    for expected_s in [1, 4, 8, 8] {
        assert_eq!(timeout.current().as_secs(), expected_s);
        timeout.record_latency(timeout.current());
    }
    timeout.record_latency(Duration::ZERO);
    assert_eq!(timeout.current().as_secs(), 8, "one fast response is not enough");
    (0..12).for_each(|_| timeout.record_latency(Duration::ZERO));
    assert_eq!(timeout.current().as_secs(), 1);
}
