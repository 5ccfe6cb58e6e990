//! Tests when backups are due, and since when changes count as not backed up.

use std::time::{Duration, SystemTime};

use store::history::Lineage;
use store::node::backup::Revision;

use crate::storage::object::{BackupMetadata, StoredBackup};
use crate::uploader::schedule::Schedule;

const MINUTE: Duration = Duration::from_secs(60);

fn at_minute(minute: u32) -> SystemTime {
    SystemTime::UNIX_EPOCH + minute * MINUTE
}

/// Returns an hourly schedule whose latest backup was stored at `minute`, with index 7 and the tag `stored`.
fn make_schedule_with_backup(minute: u32) -> Schedule {
    let mut schedule = Schedule::new(60 * MINUTE, at_minute(0));
    let metadata = BackupMetadata {
        index: 7,
        revision: "stored".to_owned(),
    };
    let time = at_minute(minute);
    schedule.latest = Some(StoredBackup { metadata, time });
    schedule
}

#[test]
fn first_backup_is_due_after_one_interval_or_five_minutes() {
    for (interval, now, remaining) in [(60, 1, 4), (3, 1, 2), (60, 9, 0)] {
        let schedule = Schedule::new(interval * MINUTE, at_minute(0));
        assert_eq!(schedule.time_until_due(at_minute(now)), remaining * MINUTE);
    }
}

#[test]
fn next_backup_is_due_one_interval_after_the_stored_backup() {
    // In the last case, the backup's time is in the future.
    for (now, remaining) in [(100, 60), (150, 10), (999, 0), (50, 0)] {
        let schedule = make_schedule_with_backup(100);
        assert_eq!(schedule.time_until_due(at_minute(now)), remaining * MINUTE);
    }
}

#[test]
fn idle_time_does_not_count_as_time_without_a_backup() {
    let mut schedule = make_schedule_with_backup(100);
    let mut observe = |index, tag: &str, minute| {
        let revision = Revision {
            index,
            id: tag.to_owned(),
            generation: 1,
            is_pristine: false,
            clock_us: 1,
            cluster_id: 1,
            lineage: Lineage::default(),
        };
        schedule.observe_revision(&revision, tag, at_minute(minute))
    };
    assert_eq!(observe(9, "newer", 200), Some(at_minute(100)));
    assert_eq!(observe(6, "older", 300), None);
    assert_eq!(observe(8, "stored", 900), None);
    assert_eq!(observe(9, "newer", 901), Some(at_minute(900)));
    assert_eq!(observe(10, "newest", 999), Some(at_minute(900)));
}
