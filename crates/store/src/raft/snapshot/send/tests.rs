//! Tests the detection of a receiver that makes no progress.

use super::{Instant, PROGRESS_TIMEOUT, ReceiverProgress, StallDetector, io};

#[test]
fn only_unchanged_progress_times_out() {
    let mut detector = StallDetector::default();
    let start = Instant::now();
    let mut observe = |steps: u64, timeouts: u32| {
        let progress = ReceiverProgress {
            steps,
            ..ReceiverProgress::default()
        };
        let observed = detector.observe(progress, start + PROGRESS_TIMEOUT * timeouts);
        observed.map_err(|error| error.kind())
    };
    assert_eq!(observe(1, 0), Ok(()));
    assert_eq!(observe(2, 1), Ok(()));
    assert_eq!(observe(2, 1), Ok(()));
    assert_eq!(observe(2, 2), Err(io::ErrorKind::TimedOut));
}
