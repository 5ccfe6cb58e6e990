//! Tests the stall timeout for request bodies.

use std::time::Duration;

use crate::request::StallTimer;

const STALL_TIMEOUT: Duration = Duration::from_secs(30);

fn new_stall_timer() -> StallTimer {
    StallTimer {
        stall_max: STALL_TIMEOUT,
        waited: Duration::ZERO,
        bytes: 0,
    }
}

#[test]
fn slow_but_steady_upload_never_times_out() {
    let mut timer = new_stall_timer();
    let second = Duration::from_secs(1);
    // One gigabyte at 2 kB/s.
    for _ in 0..500_000 {
        timer.record_progress(2048, second);
        assert!(timer.time_left() >= STALL_TIMEOUT - 2 * second);
    }
}

#[test]
fn body_sent_at_one_byte_per_second_times_out() {
    let mut timer = new_stall_timer();
    let received = (0..).take_while(|_| {
        timer.record_progress(1, Duration::from_secs(1));
        !timer.time_left().is_zero()
    });
    assert_eq!(received.count(), 29);
}
