//! Tests the time zone of `'localtime'` and `'utc'` in writes.

use protocol::time_zone::TimeZone;

use super::Fixture;
use crate::callbacks::time_zone::SharedTimeZone;
use crate::connection::open::DatabaseOptions;
use crate::write::transaction::WriteTransaction;

/// Returns a zone that is one hour ahead of UTC until 2023-03-26 01:00 UTC, and two hours ahead afterward.
fn make_zone() -> TimeZone {
    TimeZone {
        name: "Test/Spring".to_owned(),
        period_starts_s: vec![0, 1_679_792_400],
        period_offsets_s: vec![3600, 7200],
    }
}

#[test]
fn write_uses_the_offset_that_applies_to_each_time() {
    let mut db = Fixture::new();
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    transaction.set_time_zone(Some(make_zone()));
    transaction.commit_and_publish().unwrap().unwrap();

    for (arguments, expected) in [
        ("'now', 'localtime'", "2023-11-15 00:13:20"),
        ("'2023-03-26 00:59:59', 'localtime'", "2023-03-26 01:59:59"),
        ("'2023-03-26 01:00:00', 'localtime'", "2023-03-26 03:00:00"),
        ("'2023-03-26 03:00:00', 'utc'", "2023-03-26 01:00:00"),
        ("'1900-01-01 00:00:00', 'localtime'", "1900-01-01 01:00:00"),
    ] {
        let result = db.request(&format!("SELECT datetime({arguments}) AS t"));
        assert_eq!(result, format!("[t: {expected}]"), "{arguments}");
    }
}

#[test]
fn write_ignores_the_zone_of_its_node() {
    let mut db = Fixture::with_options(DatabaseOptions {
        time_zone: SharedTimeZone::new(make_zone()),
        ..DatabaseOptions::default()
    });
    assert_eq!(db.request("SELECT time('12:00', 'localtime') AS t"), "[t: 12:00:00]");
}
