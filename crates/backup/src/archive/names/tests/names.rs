//! Tests that object names round-trip and sort in log order.

use crate::archive::names::{BaseBackup, LogSegment, listing_offset_after};

#[test]
fn names_round_trip_and_unrelated_names_are_rejected() {
    let base = BaseBackup {
        cluster: 0x00c0_ffee,
        index: 100,
        time_us: 1_798_230_000_000_001,
    };
    assert_eq!(
        base.name(),
        "0000000000c0ffee-00000000000000000100-20261225T202000000001.gz"
    );
    assert_eq!(BaseBackup::parse(&base.name()), Some(base));
    let segment = LogSegment {
        last: 230,
        first: 101,
        time_us: 0,
    };
    assert_eq!(
        segment.name(),
        "00000000000000000230-00000000000000000101-19700101T000000000000.gz"
    );
    assert_eq!(LogSegment::parse(&segment.name()), Some(segment));
    for name in [
        "",
        "main.sqlite",
        "1-2.gz",
        "1-2-3.gz",
        "1-2-19700101T000000000000-4.gz",
        "x-2-19700101T000000000000.gz",
    ] {
        assert_eq!(LogSegment::parse(name), None, "{name}");
    }
}

#[test]
fn listing_offset_sorts_between_segments() {
    let segment = |last| {
        LogSegment {
            last,
            first: 1,
            time_us: 7,
        }
        .name()
    };
    assert!(
        segment(99) < listing_offset_after(99)
            && listing_offset_after(99) < segment(100)
            && segment(100) < segment(1000)
    );
}
