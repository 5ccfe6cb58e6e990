//! Tests how the pauses of several CPUs are combined.

use std::ops::Range;
use std::time::{Duration, Instant};

use super::merge_overlapping;

#[test]
fn simultaneous_pauses_count_once() {
    let origin = Instant::now();
    let period = |ms: Range<u64>| origin + Duration::from_millis(ms.start)..origin + Duration::from_millis(ms.end);
    let observed = [10..20, 40..45, 0..2, 12..15, 18..25].map(period);
    assert_eq!(merge_overlapping(observed.to_vec()), [0..2, 10..25, 40..45].map(period));
}
