//! Tests the threshold for low disk space.

use super::choose_low_bytes;

const MIB: u64 = 1024 * 1024;

#[test]
fn small_volume_is_low_only_below_twice_the_watermark() {
    assert_eq!(choose_low_bytes(64 * MIB, 256_000_000), 128 * MIB);
    assert_eq!(choose_low_bytes(64 * MIB, 1024 * MIB), 256 * MIB);
    // Some file systems report no size.
    assert_eq!(choose_low_bytes(64 * MIB, 0), 256 * MIB);
}
