//! Tests the retention policy for timestamped backups.

use chrono::{DateTime, Utc};

use crate::retention::{Retention, days_to_us, parse_timestamp, timestamped_name};
use crate::storage::clock::ClockSource;
use crate::storage::object::ListedObject;

fn parse_utc(text: &str) -> DateTime<Utc> {
    text.parse().unwrap()
}

/// Returns a listed backup with two independent times. The timestamp in its name is January `day`, 2026, and its
/// modification time is `stored_day` days after the Unix epoch.
fn make_backup(day: u32, stored_day: u64) -> ListedObject {
    ListedObject {
        bytes: 0,
        modified_us: days_to_us(stored_day),
        name: format!("202601{day:02}000000_db.sqlite"),
    }
}

/// Applies the retention policy as if the last backup in `found` had just been uploaded. Returns the day of the month
/// from the name of each expired backup.
fn select_expired_backup_days(
    found: &[ListedObject],
    last: Option<u64>,
    days: Option<u64>,
    clock: ClockSource,
) -> Vec<u32> {
    let mut listed = found.to_vec();
    for name in ["20260101000000_other.sqlite", "2026010100000x_db.sqlite", "db.sqlite"] {
        listed.insert(
            0,
            ListedObject {
                modified_us: 0,
                bytes: 0,
                name: name.to_owned(),
            },
        );
    }
    let expired = Retention { last, days }.select_expired("db.sqlite", listed, &found.last().unwrap().name, clock);
    expired.iter().map(|name| name[6..8].parse().unwrap()).collect()
}

#[test]
fn timestamped_name_round_trips_and_other_names_are_rejected() {
    let name = timestamped_name("main.sqlite", parse_utc("2026-07-31T23:59:59Z"));
    assert_eq!(name, "20260731235959_main.sqlite");
    assert_eq!(
        parse_timestamp("main.sqlite", &name).unwrap().and_utc(),
        parse_utc("2026-07-31T23:59:59Z")
    );
    assert_eq!(parse_timestamp("sqlite", &name), None);
    assert_eq!(parse_timestamp("main.sqlite", "main.sqlite"), None);
    assert_eq!(parse_timestamp("é", "2026073123595é_é"), None);
}

#[test]
fn either_rule_retains_a_backup_and_the_latest_never_expires() {
    let found = [1, 3, 4, 5].map(|day| make_backup(day, day.into()));
    for (last, days, expired) in [
        (None, None, &[][..]),
        (Some(3), None, &[1]),
        (Some(4), None, &[]),
        (None, Some(1), &[1, 3]),
        (None, Some(0), &[1, 3, 4]),
        (None, Some(u64::MAX), &[]),
        (Some(3), Some(1), &[1]),
        (Some(1), Some(3), &[1]),
    ] {
        assert_eq!(
            select_expired_backup_days(&found, last, days, ClockSource::Bucket),
            expired,
            "{last:?} {days:?}"
        );
    }
}

#[test]
fn expiry_uses_bucket_modification_times_instead_of_names() {
    // The backup dated January 30 in its name was stored before the backup dated January 3.
    let found = [make_backup(1, 1), make_backup(30, 2), make_backup(3, 3)];
    assert_eq!(
        select_expired_backup_days(&found, Some(1), None, ClockSource::Bucket),
        [1, 30]
    );
    assert_eq!(
        select_expired_backup_days(&found, None, Some(1), ClockSource::Bucket),
        [1]
    );
    // The leader's clock is ahead, so the name of the latest backup contains a future date.
    let found = [make_backup(1, 1), make_backup(2, 2), make_backup(30, 3)];
    assert_eq!(
        select_expired_backup_days(&found, None, Some(1), ClockSource::Bucket),
        [1]
    );
}

#[test]
fn clock_jump_does_not_expire_backups_in_a_directory() {
    // The machine's clock was ahead when it wrote the latest backup, so all other backups appear old.
    let found = [make_backup(1, 1), make_backup(2, 2), make_backup(30, 400)];
    assert_eq!(
        select_expired_backup_days(&found, None, Some(7), ClockSource::Machine),
        [0; 0]
    );
    // A bucket's clock is trusted, so the long interval before the latest backup counts toward the ages of the older
    // backups.
    assert_eq!(
        select_expired_backup_days(&found, None, Some(7), ClockSource::Bucket),
        [1, 2]
    );
    // The clock has been corrected. Both the new backup and the future-dated backup are kept.
    let found = [
        make_backup(1, 1),
        make_backup(2, 2),
        make_backup(30, 400),
        make_backup(3, 3),
    ];
    assert_eq!(
        select_expired_backup_days(&found, Some(1), None, ClockSource::Machine),
        [1, 2]
    );
    assert_eq!(
        select_expired_backup_days(&found, None, Some(7), ClockSource::Machine),
        [0; 0]
    );
    // Enough time has passed since the clock jump for the first backups to expire.
    let found = [
        make_backup(1, 1),
        make_backup(2, 400),
        make_backup(3, 404),
        make_backup(4, 408),
    ];
    assert_eq!(
        select_expired_backup_days(&found, None, Some(7), ClockSource::Machine),
        [1, 2]
    );
}

#[test]
fn nothing_expires_until_the_new_backup_is_listed() {
    let found = vec![make_backup(1, 1), make_backup(2, 2)];
    let keep = Retention {
        last: Some(1),
        days: None,
    };
    assert!(
        keep.select_expired("db.sqlite", found, "20260103000000_db.sqlite", ClockSource::Bucket)
            .is_empty()
    );
}
