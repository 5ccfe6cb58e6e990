//! Tests the ages of objects after a clock jump.

use crate::storage::clock::ages_us;

#[test]
fn ages_ignore_clock_jumps() {
    assert_eq!(ages_us(&[1, 3, 100, 4, 6], 10), [4, 2, 2, 2, 0]);
    assert!(ages_us(&[], 10).is_empty());
}
