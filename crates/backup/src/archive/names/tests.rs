//! Tests that object names round-trip and sort in log order.

use store::history::{Origin, Point, Repair, Timeline};

use crate::archive::names::{BaseBackup, LogSegment, Record, listing_offset_after};

#[test]
fn names_round_trip_and_unrelated_names_are_rejected() {
    let base = BaseBackup {
        timeline: 0x00c0_ffee,
        index: 100,
        time_us: 1_798_230_000_000_001,
    };
    assert_eq!(
        base.name(),
        "0000000000c0ffee-00000000000000000100-20261225T202000000001.gz"
    );
    assert_eq!(BaseBackup::parse(&base.name()), Some(base));
    let segment = LogSegment {
        timeline: 1,
        last: 230,
        first: 101,
        time_us: 0,
    };
    assert_eq!(
        segment.name(),
        "00000000000000000230-00000000000000000101-19700101T000000000000.gz"
    );
    assert_eq!(LogSegment::parse(1, &segment.name()), Some(segment));
    for name in [
        "",
        "main.sqlite",
        "1-2.gz",
        "1-2-3.gz",
        "1-2-19700101T000000000000-4.gz",
        "x-2-19700101T000000000000.gz",
    ] {
        assert_eq!(LogSegment::parse(1, name), None, "{name}");
    }
}

#[test]
fn listing_offset_sorts_between_segments() {
    let segment = |last| {
        LogSegment {
            timeline: 1,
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

#[test]
fn record_names_round_trip() {
    let after = Point { timeline: 7, index: 40 };
    let founding = Timeline {
        id: u64::MAX,
        cluster: 2,
        node: 3,
        term: u64::MAX,
        origin: Origin::Founding.into(),
        parent: None,
        started_us: 1_798_230_000_000_001,
    };
    let restore = Timeline {
        origin: Origin::Restore.into(),
        parent: Some(after),
        ..founding
    };
    let repair = Repair {
        node: 3,
        after,
        index: 50,
    };
    for record in [
        Record::Timeline(founding),
        Record::Timeline(restore),
        Record::Repair(repair),
        Record::Heartbeat(7),
    ] {
        assert_eq!(Record::parse(&record.name()), Some(record));
    }
    assert_eq!(Record::parse("7-repair-3-x-50"), None);
}
