//! Tests that the stored rules give the same offsets as the zone that they were read from.

use super::*;

#[test]
fn periods_have_the_offsets_of_their_zone_at_every_time() {
    for rule in [
        "JST-9",
        "EST5EDT,M3.2.0,M11.1.0",
        "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0",
    ] {
        let zone = tz::TimeZone::posix(rule).unwrap();
        let stored = list_periods(rule, &zone);
        let starts = stored.period_starts_s.iter().copied();
        let boundaries = starts.flat_map(|start| [start.saturating_sub(1), start]);
        for time_s in boundaries
            .chain((0..=TimeZone::END_S).step_by(1_000_003))
            .map(i64::from)
        {
            let expected = zone.to_offset(Timestamp::from_second(time_s).unwrap()).seconds();
            assert_eq!(stored.find_offset_s(time_s), expected, "{rule} at {time_s}");
        }
    }
}

#[test]
fn only_the_names_of_zones_are_accepted() {
    assert_eq!(read_named_zone("utc").unwrap().name, "UTC");
    // As a POSIX rule, `UTC+9` would mean nine hours behind UTC.
    for name in ["", "UTC+9", "Asia/Nowhere", "Etc/Unknown", "../../etc/passwd"] {
        assert!(read_named_zone(name).is_err(), "{name}");
    }
}
